//! Verifies what a machine's lasting key has signed, and that it did so just now.
//!
//! A lasting key lets a machine in without a person, so an old signature must be worthless, also to
//! a relay. The nonce is therefore a voter's: the time, chance, and a MAC by a key that only this
//! process has. Nothing is kept for each nonce.

use std::{sync::LazyLock, time::Instant};

use aws_lc_rs::{hmac, rand};
use muster_secrets::pki::CertificateRequest;
use muster_state::{Digest, NodeId, record::ProvedKey};
use muster_trust::{
    lasting::{LastingKeyProof, Subject},
    statement::{Purpose, verify_for},
};

use super::{Server, enrol_machine::Claims, signing};
use crate::peers::{
    ask::MemberAsk,
    backend::{Renewal, SignError},
};

/// Seconds for which a nonce is good. A machine has a minute to answer, and a relay may have to try
/// several voters.
const NONCE_LIFE_S: u64 = 90;

/// `None` if the system has no randomness.
static NONCES: LazyLock<Option<Nonces>> = LazyLock::new(Nonces::new);

struct Nonces {
    key: hmac::Key,
    began: Instant,
}

impl Nonces {
    fn new() -> Option<Self> {
        let key = hmac::Key::generate(hmac::HMAC_SHA256, &rand::SystemRandom::new()).ok()?;
        Some(Self { key, began: Instant::now() })
    }

    fn seconds(&self) -> u64 {
        self.began.elapsed().as_secs()
    }

    /// Eight bytes of time, eight of chance, and sixteen of their MAC.
    fn make(&self, now_s: u64) -> Option<[u8; 32]> {
        let mut nonce = [0; 32];
        nonce[..8].copy_from_slice(&now_s.to_be_bytes());
        rand::fill(&mut nonce[8..16]).ok()?;
        let mac = hmac::sign(&self.key, &nonce[..16]);
        nonce[16..].copy_from_slice(&mac.as_ref()[..16]);
        Some(nonce)
    }

    fn is_fresh(&self, nonce: &[u8], now_s: u64) -> bool {
        let (Some((signed, mac)), Some(made_s)) = (nonce.split_at_checked(16), nonce.first_chunk()) else {
            return false;
        };
        let expected = hmac::sign(&self.key, signed);
        aws_lc_rs::constant_time::verify_slices_are_equal(&expected.as_ref()[..16], mac).is_ok()
            && now_s.saturating_sub(u64::from_be_bytes(*made_s)) <= NONCE_LIFE_S
    }
}

/// A nonce that this process knows again.
///
/// # Errors
/// [`SignError::Unavailable`] without randomness.
pub fn own_nonce() -> Result<[u8; 32], SignError> {
    let nonce = NONCES.as_ref().and_then(|nonces| nonces.make(nonces.seconds()));
    nonce.ok_or_else(|| SignError::Unavailable("no randomness".to_owned()))
}

/// The nonce for a machine that may prove a lasting key. A relay gets it from a voter.
///
/// # Errors
/// [`SignError::Unavailable`].
pub async fn nonce(server: &Server) -> Result<[u8; 32], SignError> {
    if server.keys().is_ok() {
        return own_nonce();
    }
    signing::ask_voters(server, MemberAsk::Nonce).await
}

/// The lasting key that has signed the keys of a machine that enrols.
pub(super) fn of_enrolment(server: &Server, claims: &Claims) -> Result<Option<ProvedKey>, SignError> {
    let Claims { nonce, fleet, csr_der, sealing_key, lasting_key, .. } = claims;
    let Some(proof) = lasting_key.as_ref() else { return Ok(None) };
    if !NONCES.as_ref().is_some_and(|nonces| nonces.is_fresh(nonce, nonces.seconds())) {
        // A relay then asks the next voter, who may have made it.
        return Err(SignError::Unavailable("the challenge is old, or of another server; asking again".to_owned()));
    }
    verify(proof, Subject::Enrolment { fleet, nonce, csr: csr_der, sealing_key }).map(Some)
}

/// The lasting key that has signed a node's next key. `present` is the request of its present key.
pub(super) fn of_renewal(
    server: &Server,
    node: &NodeId,
    present: &CertificateRequest,
    renewal: &Renewal,
) -> Result<Option<ProvedKey>, SignError> {
    let Some((proof, is_mine)) = renewal.lasting_key.as_ref() else { return Ok(None) };
    verify_for(Purpose::LastingKeyIsMine, present.spki_der(), &proof.public_key, &is_mine.0)
        .map_err(|_| SignError::Statement("the node's present key has not signed that lasting key".to_owned()))?;
    let leaf = server.ledger.read(|state| state.nodes.get(node)?.identity.certificate.as_ref()?.chain.first().cloned());
    let Some(leaf) = leaf else { return Ok(None) };
    verify(proof, Subject::Renewal { certificate: &leaf.0, csr: &renewal.csr.0 }).map(Some)
}

fn verify(proof: &LastingKeyProof, subject: Subject<'_>) -> Result<ProvedKey, SignError> {
    let key =
        proof.verify(subject).map_err(|_| SignError::Statement("the lasting key has not signed this".to_owned()))?;
    Ok(ProvedKey { key: Digest(*key.as_bytes()), in_firmware: proof.in_firmware })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_nonce_is_good_for_a_short_time_and_only_where_it_was_made() {
        let (own, other) = (Nonces::new().unwrap(), Nonces::new().unwrap());
        let nonce = own.make(7).unwrap();
        assert_ne!(Some(nonce), own.make(7));
        assert!(own.is_fresh(&nonce, 7 + NONCE_LIFE_S));
        assert!(!own.is_fresh(&nonce, 8 + NONCE_LIFE_S) && !other.is_fresh(&nonce, 7));
        let mut later = nonce;
        later[7] = 200;
        assert!(!own.is_fresh(&later, 200) && !own.is_fresh(&nonce[..16], 7) && !own.is_fresh(&[], 7));
    }
}
