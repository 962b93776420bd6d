//! The certificate key, which encrypts the `kubeadm-certs` Secret: 32 random bytes, written as 64
//! hex digits.

use std::fmt;

use muster_secrets::seal::SecretText;
use zeroize::{Zeroize, ZeroizeOnDrop};

use super::token::EntropyError;

/// Length of a certificate key in bytes (kubeadm's `CertificateKeySize`, an AES-256 key).
pub const LENGTH: usize = 32;

/// The key that encrypts the `kubeadm-certs` Secret. Together with read access to that Secret, it
/// exposes the cluster's CA keys.
#[derive(Clone, PartialEq, Eq, Zeroize, ZeroizeOnDrop)]
pub struct CertificateKey([u8; LENGTH]);

/// An error parsing a certificate key. The messages never include any part of the input.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum CertificateKeyError {
    /// The input is not 64 characters long.
    #[error("the certificate key has {found} characters, not {}", LENGTH * 2)]
    Length {
        /// The number of characters in the input.
        found: usize,
    },
    /// The input contains a character that is not a hex digit.
    #[error("character {position} of the certificate key is not a hex digit")]
    Digit {
        /// The 1-based position of the invalid character.
        position: usize,
    },
}

impl CertificateKey {
    /// Parses a key from 64 hex digits in upper or lower case.
    pub fn parse(text: &str) -> Result<Self, CertificateKeyError> {
        let found = text.chars().count();
        if found != LENGTH * 2 {
            return Err(CertificateKeyError::Length { found });
        }
        if let Some(index) = text.chars().position(|c| !c.is_ascii_hexdigit()) {
            return Err(CertificateKeyError::Digit { position: index + 1 });
        }
        let mut key = Self([0; LENGTH]);
        hex::decode_to_slice(text, &mut key.0).expect("the input was validated as 64 hex digits");
        Ok(key)
    }

    /// Generates a key from the system's random number generator.
    pub fn generate() -> Result<Self, EntropyError> {
        let mut key = Self([0; LENGTH]);
        aws_lc_rs::rand::fill(&mut key.0).map_err(|_| EntropyError)?;
        Ok(key)
    }

    /// Returns the raw bytes of the certificate key. The bytes are secret.
    pub fn expose_bytes(&self) -> &[u8; LENGTH] {
        &self.0
    }

    /// Returns the key as 64 lower-case hex digits. The type does not implement `Display`, which
    /// prevents accidental printing.
    pub fn expose(&self) -> SecretText {
        SecretText::from(hex::encode(self.0))
    }
}

impl fmt::Debug for CertificateKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("CertificateKey([redacted])")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing;
    use proptest::prelude::*;

    #[test]
    fn kubeadm_generated_keys_round_trip() {
        let text = testing::text("tokens/certificate-key-10.txt");
        assert_eq!(text.lines().count(), 10);
        for line in text.lines() {
            assert_eq!(CertificateKey::parse(line).unwrap().expose().expose(), line);
        }
    }

    #[test]
    fn wrong_length_and_non_hex_keys_are_rejected() {
        assert_eq!(CertificateKey::parse("abcd").unwrap_err(), CertificateKeyError::Length { found: 4 });
        let text = format!("{}z", "0".repeat(63));
        assert_eq!(CertificateKey::parse(&text).unwrap_err(), CertificateKeyError::Digit { position: 64 });
    }

    #[test]
    fn generated_keys_differ_and_are_redacted_in_debug() {
        let key = CertificateKey::generate().unwrap();
        assert_ne!(key, CertificateKey::generate().unwrap());
        assert_eq!(format!("{key:?}"), "CertificateKey([redacted])");
    }

    proptest! {
        #[test]
        fn any_key_round_trips_through_hex(bytes: [u8; LENGTH]) {
            let key = CertificateKey(bytes);
            prop_assert_eq!(&CertificateKey::parse(key.expose().expose()).unwrap(), &key);
            prop_assert_eq!(&CertificateKey::parse(&key.expose().expose().to_uppercase()).unwrap(), &key);
        }
    }
}
