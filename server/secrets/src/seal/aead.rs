//! AES-256-GCM-SIV with random nonces, and an unambiguous encoding of associated data.
//!
//! With GCM-SIV, a repeated nonce reveals only whether two plaintexts are equal. With plain GCM it
//! would reveal the authentication key.

use aws_lc_rs::aead::{AES_256_GCM_SIV, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use zeroize::Zeroizing;

pub(super) const KEY_BYTES: usize = 32;
const TAG_BYTES: usize = 16;
/// The number of bytes that encryption adds to a plaintext: the nonce and the authentication tag.
pub(super) const OVERHEAD_BYTES: usize = NONCE_LEN + TAG_BYTES;

pub(super) type Key = Zeroizing<[u8; KEY_BYTES]>;

/// An opaque error from the random number generator or the cipher.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Failed;

/// Encrypts `plaintext` and returns the nonce, ciphertext and tag, concatenated.
pub(super) fn seal(key: &Key, aad: &[u8], plaintext: &[u8]) -> Result<Vec<u8>, Failed> {
    let nonce: [u8; NONCE_LEN] = random()?;
    // Reserve space for the tag, so that a reallocation cannot leave a plaintext copy behind.
    let mut buffer = Zeroizing::new(Vec::with_capacity(plaintext.len() + TAG_BYTES));
    buffer.extend_from_slice(plaintext);
    cipher(key)?
        .seal_in_place_append_tag(Nonce::assume_unique_for_key(nonce), Aad::from(aad), &mut *buffer)
        .map_err(|_| Failed)?;
    Ok([nonce.as_slice(), &buffer].concat())
}

/// Decrypts the output of [`seal`]. Fails if the key or the associated data differ, or any byte was
/// changed.
pub(super) fn open(key: &Key, aad: &[u8], sealed: &[u8]) -> Result<Zeroizing<Vec<u8>>, Failed> {
    let (nonce, ciphertext) = sealed.split_at_checked(NONCE_LEN).ok_or(Failed)?;
    let nonce = Nonce::try_assume_unique_for_key(nonce).map_err(|_| Failed)?;
    let mut buffer = Zeroizing::new(ciphertext.to_vec());
    let length = cipher(key)?.open_in_place(nonce, Aad::from(aad), &mut buffer).map_err(|_| Failed)?.len();
    buffer.truncate(length);
    Ok(buffer)
}

fn cipher(key: &Key) -> Result<LessSafeKey, Failed> {
    let key = UnboundKey::new(&AES_256_GCM_SIV, key.as_slice()).map_err(|_| Failed)?;
    Ok(LessSafeKey::new(key))
}

pub(super) fn random<const N: usize>() -> Result<[u8; N], Failed> {
    let mut bytes = [0; N];
    aws_lc_rs::rand::fill(&mut bytes).map_err(|_| Failed)?;
    Ok(bytes)
}

/// A builder for AEAD associated data. It encodes a domain separation string followed by
/// length-prefixed fields, so that different field lists never encode to the same bytes.
pub(crate) struct AssociatedData(Vec<u8>);

impl AssociatedData {
    pub(crate) fn new(domain: &str) -> Self {
        Self(Vec::new()).text(domain)
    }

    pub(crate) fn text(self, field: &str) -> Self {
        self.bytes(field.as_bytes())
    }

    pub(crate) fn bytes(mut self, field: &[u8]) -> Self {
        // usize has at most 64 bits on all supported targets.
        self.0.extend_from_slice(&(field.len() as u64).to_be_bytes());
        self.0.extend_from_slice(field);
        self
    }

    pub(crate) fn into_bytes(self) -> Vec<u8> {
        self.0
    }
}
