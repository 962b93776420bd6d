//! Encrypts secrets to one machine with HPKE (RFC 9180): base mode, X25519, HKDF-SHA256 and
//! AES-256-GCM.
//!
//! The server encrypts to the public key that the machine sent at enrolment. Base mode does not
//! authenticate the sender; the TLS connection does.

use std::fmt;

use aws_lc_rs::agreement;
use rustls::crypto::aws_lc_rs::hpke::DH_KEM_X25519_HKDF_SHA256_AES_256 as SUITE;
use rustls::crypto::hpke::{EncapsulatedSecret, Hpke, HpkePrivateKey, HpkePublicKey};
use zeroize::Zeroizing;

/// The HPKE domain separator for secrets encrypted to a machine. It prevents a ciphertext from
/// being decrypted for another purpose.
const DOMAIN: &[u8] = b"muster/seal-to-node/v1\0";

/// The X25519 public key with which servers encrypt secrets for one machine.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct SealingPublicKey([u8; 32]);

impl SealingPublicKey {
    /// Creates a public key from its raw bytes.
    ///
    /// # Errors
    /// Fails if `bytes` is not 32 bytes long.
    pub fn from_bytes(bytes: &[u8]) -> Result<Self, SealingError> {
        bytes.try_into().map(Self).map_err(|_| SealingError::Key)
    }

    /// Returns the raw X25519 public key.
    pub const fn as_bytes(&self) -> &[u8; 32] {
        &self.0
    }
}

impl fmt::Debug for SealingPublicKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "SealingPublicKey({})", hex::encode(self.0))
    }
}

/// The X25519 private key with which a machine decrypts the secrets sent to it. The key never
/// leaves the machine.
pub struct SealingPrivateKey {
    secret: Zeroizing<[u8; 32]>,
    public: SealingPublicKey,
}

impl SealingPrivateKey {
    /// Generates a new key.
    ///
    /// # Errors
    /// Fails if the system's random number generator fails.
    pub fn generate() -> Result<Self, SealingError> {
        let (_, secret) = SUITE.generate_key_pair().map_err(|_| SealingError::Key)?;
        Self::from_bytes(secret.secret_bytes())
    }

    /// Restores a key from the output of [`SealingPrivateKey::to_bytes`].
    ///
    /// # Errors
    /// Fails if `bytes` is not 32 bytes long.
    pub fn from_bytes(bytes: &[u8]) -> Result<Self, SealingError> {
        let mut secret = Zeroizing::new([0; 32]);
        if bytes.len() != secret.len() {
            return Err(SealingError::Key);
        }
        secret.copy_from_slice(bytes);
        let key = agreement::PrivateKey::from_private_key(&agreement::X25519, secret.as_ref())
            .map_err(|_| SealingError::Key)?;
        let public = key.compute_public_key().map_err(|_| SealingError::Key)?;
        let public = SealingPublicKey::from_bytes(public.as_ref())?;
        Ok(Self { secret, public })
    }

    /// Returns the raw X25519 private key, for storage on the machine's own disk.
    pub fn to_bytes(&self) -> Zeroizing<[u8; 32]> {
        self.secret.clone()
    }

    /// Returns the public key.
    pub const fn public(&self) -> SealingPublicKey {
        self.public
    }
}

impl fmt::Debug for SealingPrivateKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SealingPrivateKey([redacted])")
    }
}

/// A secret encrypted to one machine. The ciphertext itself is not sensitive.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SealedToNode {
    /// The HPKE encapsulated key, 32 bytes.
    pub enc: Vec<u8>,
    /// The ciphertext and tag, 16 bytes longer than the plaintext.
    pub ciphertext: Vec<u8>,
}

/// Encrypts `plaintext` to `public`. `context` binds the ciphertext to its purpose and recipient,
/// and decryption needs the same bytes.
///
/// # Errors
/// Fails if key agreement with the public key fails.
pub fn seal_to(public: &SealingPublicKey, context: &[u8], plaintext: &[u8]) -> Result<SealedToNode, SealingError> {
    let bound = [DOMAIN, context].concat();
    let (enc, ciphertext) =
        SUITE.seal(&bound, &bound, plaintext, &HpkePublicKey(public.0.to_vec())).map_err(|_| SealingError::Key)?;
    Ok(SealedToNode { enc: enc.0, ciphertext })
}

/// Decrypts the output of [`seal_to`] for this key and `context`.
///
/// # Errors
/// Returns [`SealingError::Open`] if the key or context is wrong or the ciphertext was modified.
/// These cases are indistinguishable.
pub fn open(
    private: &SealingPrivateKey,
    context: &[u8],
    sealed: &SealedToNode,
) -> Result<Zeroizing<Vec<u8>>, SealingError> {
    let bound = [DOMAIN, context].concat();
    let secret = HpkePrivateKey::from(private.secret.to_vec());
    SUITE
        .open(&EncapsulatedSecret(sealed.enc.clone()), &bound, &bound, &sealed.ciphertext, &secret)
        .map(Zeroizing::new)
        .map_err(|_| SealingError::Open)
}

/// An encryption or decryption error.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum SealingError {
    /// A key is not a usable X25519 key.
    #[error("the encryption key is not a valid 32-byte X25519 key")]
    Key,
    /// Decryption failed because of a wrong key, a wrong context or a modified ciphertext.
    #[error("cannot decrypt the secret: it was encrypted for another machine or purpose, or was altered")]
    Open,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn encrypted_secret_decrypts_to_the_original_plaintext() {
        let key = SealingPrivateKey::generate().unwrap();
        let sealed = seal_to(&key.public(), b"node-1/7", b"secret").unwrap();
        assert_eq!(sealed.ciphertext.len(), 6 + 16);
        assert_eq!(open(&key, b"node-1/7", &sealed).unwrap().as_slice(), b"secret");
    }

    #[test]
    fn private_key_round_trips_through_bytes() {
        let key = SealingPrivateKey::generate().unwrap();
        let again = SealingPrivateKey::from_bytes(key.to_bytes().as_ref()).unwrap();
        assert_eq!(again.public(), key.public());
        let sealed = seal_to(&key.public(), b"", b"").unwrap();
        assert!(open(&again, b"", &sealed).unwrap().is_empty());
    }

    #[test]
    fn decryption_fails_with_a_wrong_context_a_wrong_key_or_a_modified_ciphertext() {
        let key = SealingPrivateKey::generate().unwrap();
        let other = SealingPrivateKey::generate().unwrap();
        let sealed = seal_to(&key.public(), b"node-1/7", b"secret").unwrap();
        assert_eq!(open(&key, b"node-1/8", &sealed).unwrap_err(), SealingError::Open);
        assert_eq!(open(&key, b"", &sealed).unwrap_err(), SealingError::Open);
        assert_eq!(open(&other, b"node-1/7", &sealed).unwrap_err(), SealingError::Open);
        for i in 0..sealed.ciphertext.len() {
            let mut altered = sealed.clone();
            altered.ciphertext[i] ^= 1;
            assert_eq!(open(&key, b"node-1/7", &altered).unwrap_err(), SealingError::Open);
        }
        let mut altered = sealed.clone();
        altered.enc[0] ^= 1;
        assert_eq!(open(&key, b"node-1/7", &altered).unwrap_err(), SealingError::Open);
        altered.enc.clear();
        assert_eq!(open(&key, b"node-1/7", &altered).unwrap_err(), SealingError::Open);
    }

    #[test]
    fn ciphertext_made_without_the_domain_separator_cannot_be_decrypted() {
        let key = SealingPrivateKey::generate().unwrap();
        let public = HpkePublicKey(key.public().as_bytes().to_vec());
        let (enc, ciphertext) = SUITE.seal(b"c", b"c", b"secret", &public).unwrap();
        let sealed = SealedToNode { enc: enc.0, ciphertext };
        assert_eq!(open(&key, b"c", &sealed).unwrap_err(), SealingError::Open);
    }

    #[test]
    fn encrypting_the_same_secret_twice_gives_different_ciphertexts() {
        let key = SealingPrivateKey::generate().unwrap();
        let seal = || seal_to(&key.public(), b"c", b"secret").unwrap();
        assert_ne!(seal(), seal());
    }

    #[test]
    fn wrong_length_or_low_order_key_is_rejected() {
        assert_eq!(SealingPublicKey::from_bytes(&[9; 31]).unwrap_err(), SealingError::Key);
        assert_eq!(SealingPrivateKey::from_bytes(&[9; 33]).unwrap_err(), SealingError::Key);
        // A low-order point would give every sender the same shared secret.
        let zero = SealingPublicKey::from_bytes(&[0; 32]).unwrap();
        assert_eq!(seal_to(&zero, b"c", b"secret").unwrap_err(), SealingError::Key);
    }

    #[test]
    fn debug_output_of_a_private_key_is_redacted() {
        let key = SealingPrivateKey::generate().unwrap();
        assert_eq!(format!("{key:?}"), "SealingPrivateKey([redacted])");
    }
}
