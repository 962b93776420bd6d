//! Transfers a data key to another voter that an administrator has approved.

use muster_trust::sealing::{self, SealedToNode, SealingPrivateKey, SealingPublicKey};

use super::aead::AssociatedData;
use super::data_key::{DataKey, UnwrapError, WrapContext};
use super::sealer::SealError;

const DOMAIN: &str = "muster/data-key-handover/v1";

/// Encrypts a data key with the public key of the server `to`. An administrator must have approved
/// that public key.
///
/// # Errors
/// Returns [`SealError::PublicKey`] if the public key is unusable.
pub fn seal_for_voter(
    key: &DataKey,
    to: &WrapContext<'_>,
    public: &SealingPublicKey,
) -> Result<SealedToNode, SealError> {
    sealing::seal_to(public, &context(to, key.epoch()), key.key().as_slice()).map_err(|_| SealError::PublicKey)
}

/// Decrypts a data key that [`seal_for_voter`] encrypted for this server.
///
/// # Errors
/// Returns [`UnwrapError::Altered`] if the data key was modified, or was encrypted for another
/// server, fleet or key version.
pub fn receive(
    sealed: &SealedToNode,
    own: &WrapContext<'_>,
    epoch: u32,
    private: &SealingPrivateKey,
) -> Result<DataKey, UnwrapError> {
    let bytes = sealing::open(private, &context(own, epoch), sealed).map_err(|_| UnwrapError::Altered)?;
    DataKey::from_bytes(epoch, &bytes).ok_or(UnwrapError::Altered)
}

fn context(server: &WrapContext<'_>, epoch: u32) -> Vec<u8> {
    AssociatedData::new(DOMAIN).text(server.fleet).text(server.server).bytes(&epoch.to_be_bytes()).into_bytes()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::seal::{Sealer, SecretContext};

    const TO: WrapContext<'_> = WrapContext { fleet: "f", server: "2" };

    #[test]
    fn transferred_data_key_decrypts_secrets_that_the_sending_server_encrypted() {
        let key = DataKey::generate(3).unwrap();
        let private = SealingPrivateKey::generate().unwrap();
        let sealed = seal_for_voter(&key, &TO, &private.public()).unwrap();
        let received = receive(&sealed, &TO, 3, &private).unwrap();
        let context = SecretContext { cluster: "", kind: "k", object: "o", revision: 1 };
        let secret = Sealer::new("f", [key]).unwrap().seal(&context, b"secret").unwrap();
        let opened = Sealer::new("f", [received]).unwrap().open(&context, &secret).unwrap();
        assert_eq!(opened.as_slice(), b"secret");
    }

    #[test]
    fn transferred_data_key_can_be_decrypted_only_by_its_intended_recipient() {
        let key = DataKey::generate(3).unwrap();
        let private = SealingPrivateKey::generate().unwrap();
        let sealed = seal_for_voter(&key, &TO, &private.public()).unwrap();
        for (own, epoch) in [(WrapContext { server: "3", ..TO }, 3), (WrapContext { fleet: "g", ..TO }, 3), (TO, 4)] {
            assert_eq!(receive(&sealed, &own, epoch, &private).unwrap_err(), UnwrapError::Altered);
        }
        let other = SealingPrivateKey::generate().unwrap();
        assert_eq!(receive(&sealed, &TO, 3, &other).unwrap_err(), UnwrapError::Altered);
    }
}
