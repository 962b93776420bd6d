//! Public key pins in kubeadm's format: `sha256:<64 hex digits>`.

use std::fmt;
use std::str::FromStr;

use rustls_pki_types::CertificateDer;
use sha2::{Digest, Sha256};
use subtle::ConstantTimeEq;

use crate::x509::{self, NotACertificate};

const PREFIX: &str = "sha256:";

/// The SHA-256 of a DER SubjectPublicKeyInfo. It stays the same when a certificate is renewed with
/// the same key.
///
/// Equality is compared in constant time.
#[derive(Clone, Copy, Eq)]
pub struct Pin([u8; 32]);

impl Pin {
    /// Computes the pin of a DER SubjectPublicKeyInfo, including its outer SEQUENCE.
    pub fn from_spki(spki_der: &[u8]) -> Self {
        Self(Sha256::digest(spki_der).into())
    }

    /// Computes the pin of a certificate's public key.
    ///
    /// # Errors
    /// Fails if `certificate` is not exactly one DER X.509 certificate.
    pub fn of_certificate(certificate: &CertificateDer<'_>) -> Result<Self, NotACertificate> {
        Ok(Self::from_spki(x509::parse(certificate)?.public_key().raw))
    }

    /// Creates a pin from its digest bytes.
    pub const fn from_bytes(bytes: [u8; 32]) -> Self {
        Self(bytes)
    }

    /// Returns the digest bytes.
    pub const fn as_bytes(&self) -> &[u8; 32] {
        &self.0
    }
}

impl PartialEq for Pin {
    fn eq(&self, other: &Self) -> bool {
        self.0.ct_eq(&other.0).into()
    }
}

impl fmt::Display for Pin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{PREFIX}{}", hex::encode(self.0))
    }
}

impl fmt::Debug for Pin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl FromStr for Pin {
    type Err = PinError;

    fn from_str(text: &str) -> Result<Self, PinError> {
        let digits = text.strip_prefix(PREFIX).ok_or(PinError::NoPrefix)?;
        if digits.chars().count() != 64 {
            return Err(PinError::Length { digits: digits.chars().count() });
        }
        let mut bytes = [0; 32];
        hex::decode_to_slice(digits, &mut bytes).map_err(|_| PinError::NotHex)?;
        Ok(Self(bytes))
    }
}

/// The error returned when a string is not a valid pin.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum PinError {
    /// The `sha256:` prefix is missing.
    #[error("a CA pin must start with \"sha256:\"; copy it whole, as `muster cluster ca-pin` prints it")]
    NoPrefix,
    /// The digest does not have 64 digits.
    #[error(
        "a CA pin must have 64 hexadecimal digits after \"sha256:\", but this one has {digits}; copy the entire pin"
    )]
    Length {
        /// The number of characters after the prefix.
        digits: usize,
    },
    /// The digest contains a non-hexadecimal character.
    #[error(
        "a CA pin must have only 0-9 and a-f after \"sha256:\"; copy it whole, as `muster cluster ca-pin` prints it"
    )]
    NotHex,
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str = "sha256:e1aa6649e300beb13400cdf1e600a2496462a09b52b6fe03417cdcf838b32d68";

    #[test]
    fn ca_pin_is_unchanged_after_formatting_and_parsing() {
        let pin: Pin = TEXT.parse().unwrap();
        assert_eq!(pin.to_string(), TEXT);
        assert_eq!(Pin::from_bytes(*pin.as_bytes()), pin);
    }

    #[test]
    fn pin_parsing_is_case_insensitive() {
        let upper = format!("sha256:{}", TEXT[7..].to_uppercase());
        assert_eq!(upper.parse::<Pin>().unwrap(), TEXT.parse::<Pin>().unwrap());
    }

    #[test]
    fn pins_differing_in_one_bit_are_unequal() {
        let pin: Pin = TEXT.parse().unwrap();
        let mut bytes = *pin.as_bytes();
        bytes[31] ^= 1;
        assert_ne!(Pin::from_bytes(bytes), pin);
    }

    #[test]
    fn malformed_pin_is_rejected_with_reason() {
        assert_eq!(TEXT[7..].parse::<Pin>(), Err(PinError::NoPrefix));
        assert_eq!("".parse::<Pin>(), Err(PinError::NoPrefix));
        assert_eq!(TEXT[..70].parse::<Pin>(), Err(PinError::Length { digits: 63 }));
        assert_eq!(format!("{TEXT}0").parse::<Pin>(), Err(PinError::Length { digits: 65 }));
        assert_eq!(format!("{}g", &TEXT[..70]).parse::<Pin>(), Err(PinError::NotHex));
        assert_eq!(format!("{}é", &TEXT[..70]).parse::<Pin>(), Err(PinError::NotHex));
    }

    #[test]
    fn pin_of_a_certificate_is_the_hash_of_its_public_key() {
        let key = rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
        let certificate = rcgen::CertificateParams::new(vec!["a".to_owned()]).unwrap().self_signed(&key).unwrap();
        let spki = rcgen::PublicKeyData::subject_public_key_info(&key);
        assert_eq!(Pin::of_certificate(certificate.der()).unwrap(), Pin::from_spki(&spki));
    }

    #[test]
    fn trailing_bytes_after_certificate_are_rejected() {
        let key = rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
        let certificate = rcgen::CertificateParams::new(vec!["a".to_owned()]).unwrap().self_signed(&key).unwrap();
        let mut der = certificate.der().to_vec();
        der.push(0);
        assert!(Pin::of_certificate(&der.into()).is_err());
    }
}
