//! The format of a server's data key in the replicated state: either wrapped with that server's
//! seal key, or encrypted to its public key by another voter.

use muster_trust::sealing::{SealedToNode, SealingPrivateKey};

use super::data_key::{DataKey, UnwrapError, WrapContext, WrappedDataKey};
use super::handover::receive;
use super::seal_key::SealKey;

/// The first byte of a serialized [`StoredDataKey::Wrapped`]. It equals the format number at the
/// start of every [`WrappedDataKey`].
const WRAPPED: u8 = 1;
/// The first byte of a serialized [`StoredDataKey::HandedOver`], which is a data key received from
/// another voter.
const HANDED_OVER: u8 = 2;
/// The size of HPKE's encapsulated key (X25519) in bytes.
const ENCAPSULATED_BYTES: usize = 32;

/// A server's private keys for decrypting the data keys stored for it. They never leave the server.
#[derive(Debug)]
pub struct OwnKeys {
    /// The seal key, loaded from the server's key source.
    pub seal: SealKey,
    /// The server's previous seal key. It is needed until all data has been re-encrypted with the
    /// current seal key.
    pub before: Option<SealKey>,
    /// The private key that decrypts data keys transferred from other voters.
    pub sealing: SealingPrivateKey,
}

/// A data key encrypted for one server. It contains no plaintext secrets.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum StoredDataKey {
    /// A data key that the server encrypted with its own seal key.
    Wrapped(WrappedDataKey),
    /// A data key that another voter encrypted to this server's public key, using
    /// [`super::seal_for_voter`].
    HandedOver(SealedToNode),
}

impl StoredDataKey {
    /// Serializes the key for the replicated state. The first byte identifies the variant.
    pub fn to_bytes(&self) -> Vec<u8> {
        match self {
            Self::Wrapped(wrapped) => wrapped.bytes.clone(),
            Self::HandedOver(sealed) => [&[HANDED_OVER], sealed.enc.as_slice(), &sealed.ciphertext].concat(),
        }
    }

    /// Parses the output of [`StoredDataKey::to_bytes`].
    ///
    /// # Errors
    /// Returns [`UnwrapError::Format`] if the first byte is unknown or the input is too short.
    pub fn from_bytes(bytes: &[u8]) -> Result<Self, UnwrapError> {
        match bytes.split_first() {
            Some((&WRAPPED, _)) => Ok(Self::Wrapped(WrappedDataKey { bytes: bytes.to_vec() })),
            Some((&HANDED_OVER, rest)) => {
                let (enc, ciphertext) = rest.split_at_checked(ENCAPSULATED_BYTES).ok_or(UnwrapError::Format)?;
                Ok(Self::HandedOver(SealedToNode { enc: enc.to_vec(), ciphertext: ciphertext.to_vec() }))
            }
            _ => Err(UnwrapError::Format),
        }
    }

    /// Decrypts the data key. If the server's seal key is a passphrase, this may block for about
    /// 0.3 s.
    ///
    /// # Errors
    /// Returns an [`UnwrapError`] if the data key was stored for another server, fleet or key
    /// version, or if `keys` cannot decrypt it.
    pub fn open(&self, keys: &OwnKeys, own: &WrapContext<'_>, epoch: u32) -> Result<DataKey, UnwrapError> {
        match self {
            Self::Wrapped(wrapped) => match (DataKey::unwrap(&keys.seal, own, epoch, wrapped), &keys.before) {
                (Err(UnwrapError::WrongKey), Some(before)) => DataKey::unwrap(before, own, epoch, wrapped),
                (opened, _) => opened,
            },
            Self::HandedOver(sealed) => receive(sealed, own, epoch, &keys.sealing),
        }
    }

    /// Returns `true` if the server's current seal key cannot decrypt this data key and a previous
    /// seal key is configured.
    pub fn needs_previous_seal_key(&self, keys: &OwnKeys, own: &WrapContext<'_>, epoch: u32) -> bool {
        match self {
            Self::Wrapped(wrapped) => {
                keys.before.is_some() && DataKey::unwrap(&keys.seal, own, epoch, wrapped).is_err()
            }
            Self::HandedOver(_) => false,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::seal::seal_for_voter;

    const OWN: WrapContext<'_> = WrapContext { fleet: "f", server: "2" };

    fn mk_keys() -> OwnKeys {
        OwnKeys {
            seal: SealKey::from_bytes(&[7; 32]).unwrap(),
            before: None,
            sealing: SealingPrivateKey::generate().unwrap(),
        }
    }

    #[test]
    fn stored_data_key_decrypts_to_the_original_key_after_serialization() {
        let (key, own) = (DataKey::generate(3).unwrap(), mk_keys());
        let wrapped = StoredDataKey::Wrapped(key.wrap(&own.seal, &OWN).unwrap());
        let handed = StoredDataKey::HandedOver(seal_for_voter(&key, &OWN, &own.sealing.public()).unwrap());
        for (stored, form) in [(wrapped, 1), (handed, 2)] {
            let bytes = stored.to_bytes();
            assert_eq!(bytes[0], form);
            let again = StoredDataKey::from_bytes(&bytes).unwrap();
            assert_eq!(again, stored);
            assert_eq!(again.open(&own, &OWN, 3).unwrap().key(), key.key());
        }
    }

    #[test]
    fn previous_seal_key_is_needed_only_for_data_keys_wrapped_before_the_seal_key_changed() {
        let (key, old) = (DataKey::generate(3).unwrap(), mk_keys());
        let wrapped = StoredDataKey::Wrapped(key.wrap(&old.seal, &OWN).unwrap());
        let other = || SealKey::from_bytes(&[8; 32]).unwrap();
        let new = OwnKeys { seal: other(), before: Some(old.seal), sealing: SealingPrivateKey::generate().unwrap() };
        assert_eq!(wrapped.open(&new, &OWN, 3).unwrap().key(), key.key());
        assert!(wrapped.needs_previous_seal_key(&new, &OWN, 3));
        let again = StoredDataKey::Wrapped(key.wrap(&new.seal, &OWN).unwrap());
        let handed = StoredDataKey::HandedOver(seal_for_voter(&key, &OWN, &new.sealing.public()).unwrap());
        assert!(!again.needs_previous_seal_key(&new, &OWN, 3) && !handed.needs_previous_seal_key(&new, &OWN, 3));
        let without = OwnKeys { before: None, ..new };
        assert!(wrapped.open(&without, &OWN, 3).is_err());
        assert_eq!(again.open(&without, &OWN, 3).unwrap().key(), key.key());
    }

    #[test]
    fn stored_data_key_cannot_be_decrypted_with_the_wrong_server_id_or_key_version() {
        let (key, own) = (DataKey::generate(3).unwrap(), mk_keys());
        let handed = StoredDataKey::HandedOver(seal_for_voter(&key, &OWN, &own.sealing.public()).unwrap());
        assert_eq!(handed.open(&own, &OWN, 4).unwrap_err(), UnwrapError::Altered);
        assert_eq!(handed.open(&mk_keys(), &OWN, 3).unwrap_err(), UnwrapError::Altered);
        assert_eq!(handed.open(&own, &WrapContext { server: "3", ..OWN }, 3).unwrap_err(), UnwrapError::Altered);
        for bytes in [&[][..], &[0], &[3, 1, 2], &[HANDED_OVER, 1, 2, 3]] {
            assert_eq!(StoredDataKey::from_bytes(bytes).unwrap_err(), UnwrapError::Format);
        }
    }
}
