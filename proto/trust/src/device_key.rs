//! Signatures made with a machine's device key, which is stored in a TPM or in firmware variables.
//! A diskless machine loses its other keys when it reboots, and uses the device key to prove that
//! it is the same machine (docs/decisions/0019-readmit-workers-by-device-key.md).
//!
//! The signed bytes are `"muster/device-key/v1\0"` followed by the fields of a [`Subject`], each
//! prefixed with its length as 8 big-endian bytes.

use aws_lc_rs::signature::{ECDSA_P256_SHA256_FIXED, UnparsedPublicKey};

use crate::Pin;
use crate::statement::{P256_SPKI_PREFIX, StatementError};

/// The length of an uncompressed P-256 point in bytes.
const POINT_BYTES: usize = 65;

/// The data that a machine signs with its device key, which is kept in a TPM or firmware. Each
/// variant includes an unpredictable value from a Muster server, so that temporary access to the
/// TPM cannot be used to precompute signatures.
#[derive(Clone, Copy, Debug)]
pub enum Subject<'a> {
    /// The data signed at enrolment, which ties the machine's CSR and encryption key to its device
    /// key.
    Enrolment {
        /// The fleet ID.
        fleet: &'a str,
        /// The random challenge that the server sent for this enrolment.
        nonce: &'a [u8],
        /// The DER-encoded CSR for the machine's TLS client certificate.
        csr: &'a [u8],
        /// The HPKE public key with which servers encrypt secrets for the machine.
        sealing_key: &'a [u8],
    },
    /// The data signed at certificate renewal, which ties the node's new TLS key to its device key.
    Renewal {
        /// The current DER certificate, which identifies the fleet and the node.
        certificate: &'a [u8],
        /// The DER-encoded CSR for the node's new TLS key.
        csr: &'a [u8],
        /// The node's new HPKE public key.
        sealing_key: &'a [u8],
    },
}

impl Subject<'_> {
    /// Returns the bytes to sign.
    pub fn to_bytes(self) -> Vec<u8> {
        let parts: Vec<&[u8]> = match self {
            Self::Enrolment { fleet, nonce, csr, sealing_key } => {
                vec![b"enrolment", fleet.as_bytes(), nonce, csr, sealing_key]
            }
            Self::Renewal { certificate, csr, sealing_key } => vec![b"renewal", certificate, csr, sealing_key],
        };
        let mut bytes = b"muster/device-key/v1\0".to_vec();
        for part in parts {
            bytes.extend((part.len() as u64).to_be_bytes());
            bytes.extend(part);
        }
        bytes
    }
}

/// A device key's public key and its signature over a [`Subject`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeviceKeyProof {
    /// The P-256 public key, as an uncompressed point.
    pub public_key: Vec<u8>,
    /// The ECDSA SHA-256 signature: r and s, 32 bytes each.
    pub signature: Vec<u8>,
    /// Whether the machine reports that the key is stored in firmware variables instead of a TPM.
    pub in_firmware: bool,
}

impl DeviceKeyProof {
    /// Returns the SHA-256 of the key's SPKI, without verifying the signature.
    pub fn fingerprint(&self) -> Pin {
        // The prefix ends with the first byte of the point.
        Pin::from_spki(&[&P256_SPKI_PREFIX[..P256_SPKI_PREFIX.len() - 1], &self.public_key].concat())
    }

    /// Verifies the device key's signature over `subject`, and returns the key's fingerprint.
    ///
    /// # Errors
    /// Returns [`StatementError::PublicKey`] unless the public key is an uncompressed P-256 point.
    /// Returns [`StatementError::Signature`] if the signature is invalid.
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
    fn device_key_signature_is_rejected_if_any_signed_enrolment_field_changes() {
        let of = |[fleet, nonce, csr, sealing_key]: [&'static str; 4]| Subject::Enrolment {
            fleet,
            nonce: nonce.as_bytes(),
            csr: csr.as_bytes(),
            sealing_key: sealing_key.as_bytes(),
        };
        let key = EcdsaKeyPair::generate(&ECDSA_P256_SHA256_FIXED_SIGNING).unwrap();
        let signed = of(["f", "n", "c", "s"]);
        let signature = key.sign(&SystemRandom::new(), &signed.to_bytes()).unwrap().as_ref().to_vec();
        let proof = DeviceKeyProof { public_key: key.public_key().as_ref().to_vec(), signature, in_firmware: false };
        assert_eq!(proof.verify(signed), Ok(Pin::from_spki(key.public_key().as_der().unwrap().as_ref())));
        let others = [["F", "n", "c", "s"], ["f", "N", "c", "s"], ["f", "n", "C", "s"], ["f", "n", "c", "S"]];
        for other in others.into_iter().chain([["fn", "", "c", "s"]]) {
            assert_eq!(proof.verify(of(other)), Err(StatementError::Signature), "{other:?}");
        }
        let as_spki = DeviceKeyProof { public_key: key.public_key().as_der().unwrap().as_ref().to_vec(), ..proof };
        assert_eq!(as_spki.verify(signed), Err(StatementError::PublicKey));
    }
}
