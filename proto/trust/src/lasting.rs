//! What a machine's lasting key signs. That key outlives the power, in a TPM or in the firmware's
//! variables, and vouches for the keys that do not
//! (docs/decisions/0019-a-lasting-key-brings-a-worker-back.md).
//!
//! The signed bytes are `"muster/lasting-key/v1\0"`, then the parts of a [`Subject`], each after
//! its length in eight bytes, big-endian.

use aws_lc_rs::signature::{ECDSA_P256_SHA256_FIXED, UnparsedPublicKey};

use crate::Pin;
use crate::statement::{P256_SPKI_PREFIX, StatementError};

/// Bytes of an uncompressed point of P-256.
const POINT_BYTES: usize = 65;

/// What a lasting key vouches for. Each has a part that a voter has made and nobody can foresee. So
/// who has the use of a TPM today can't sign for later.
#[derive(Clone, Copy, Debug)]
pub enum Subject<'a> {
    /// The keys of a machine that enrols.
    Enrolment {
        /// The fleet's id.
        fleet: &'a str,
        /// The nonce of this stream.
        nonce: &'a [u8],
        /// PKCS#10 of the identity key, DER.
        csr: &'a [u8],
        /// HPKE public key.
        sealing_key: &'a [u8],
    },
    /// The next identity key of a node.
    Renewal {
        /// The present certificate, DER. It names the fleet and the node.
        certificate: &'a [u8],
        /// PKCS#10 of the next key, DER.
        csr: &'a [u8],
    },
}

impl Subject<'_> {
    /// The bytes that are signed.
    pub fn to_bytes(self) -> Vec<u8> {
        let parts: Vec<&[u8]> = match self {
            Self::Enrolment { fleet, nonce, csr, sealing_key } => {
                vec![b"enrolment", fleet.as_bytes(), nonce, csr, sealing_key]
            }
            Self::Renewal { certificate, csr } => vec![b"renewal", certificate, csr],
        };
        let mut bytes = b"muster/lasting-key/v1\0".to_vec();
        for part in parts {
            bytes.extend((part.len() as u64).to_be_bytes());
            bytes.extend(part);
        }
        bytes
    }
}

/// A lasting key, and its signature of a [`Subject`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LastingKeyProof {
    /// P-256, an uncompressed point.
    pub public_key: Vec<u8>,
    /// ECDSA with SHA-256: r and s, 32 bytes each.
    pub signature: Vec<u8>,
    /// The machine says that the key is in the firmware's variables, and not in a TPM.
    pub in_firmware: bool,
}

impl LastingKeyProof {
    /// SHA-256 of the key's SPKI. Nothing is verified.
    pub fn fingerprint(&self) -> Pin {
        // The prefix ends with the first byte of the point.
        Pin::of_spki(&[&P256_SPKI_PREFIX[..P256_SPKI_PREFIX.len() - 1], &self.public_key].concat())
    }

    /// Verifies the signature, and returns the key's fingerprint.
    ///
    /// # Errors
    /// [`StatementError::PublicKey`] unless the point is uncompressed, so that one key has one
    /// fingerprint; [`StatementError::Signature`].
    pub fn verify(&self, subject: Subject<'_>) -> Result<Pin, StatementError> {
        if self.public_key.len() != POINT_BYTES || self.public_key.first() != P256_SPKI_PREFIX.last() {
            return Err(StatementError::PublicKey);
        }
        let key = UnparsedPublicKey::new(&ECDSA_P256_SHA256_FIXED, &self.public_key);
        key.verify(&subject.to_bytes(), &self.signature).map_err(|_| StatementError::Signature)?;
        Ok(self.fingerprint())
    }
}

#[cfg(test)]
mod tests {
    use aws_lc_rs::encoding::AsDer as _;
    use aws_lc_rs::rand::SystemRandom;
    use aws_lc_rs::signature::{ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair, KeyPair as _};

    use super::*;

    #[test]
    fn a_proof_is_good_for_one_fleet_nonce_and_pair_of_keys() {
        let of = |[fleet, nonce, csr, sealing_key]: [&'static str; 4]| Subject::Enrolment {
            fleet,
            nonce: nonce.as_bytes(),
            csr: csr.as_bytes(),
            sealing_key: sealing_key.as_bytes(),
        };
        let key = EcdsaKeyPair::generate(&ECDSA_P256_SHA256_FIXED_SIGNING).unwrap();
        let signed = of(["f", "n", "c", "s"]);
        let signature = key.sign(&SystemRandom::new(), &signed.to_bytes()).unwrap().as_ref().to_vec();
        let proof = LastingKeyProof { public_key: key.public_key().as_ref().to_vec(), signature, in_firmware: false };
        assert_eq!(proof.verify(signed), Ok(Pin::of_spki(key.public_key().as_der().unwrap().as_ref())));
        let others = [["F", "n", "c", "s"], ["f", "N", "c", "s"], ["f", "n", "C", "s"], ["f", "n", "c", "S"]];
        for other in others.into_iter().chain([["fn", "", "c", "s"]]) {
            assert_eq!(proof.verify(of(other)), Err(StatementError::Signature), "{other:?}");
        }
        let as_spki = LastingKeyProof { public_key: key.public_key().as_der().unwrap().as_ref().to_vec(), ..proof };
        assert_eq!(as_spki.verify(signed), Err(StatementError::PublicKey));
    }
}
