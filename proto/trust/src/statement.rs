//! Signs and verifies enrolment requests. A machine signs its request to prove that it holds the
//! key for which it wants a certificate. This module calls the encoded request a "statement" and
//! treats it as opaque bytes.
//!
//! Signatures are ECDSA P-256 with SHA-256, in ASN.1. The signed bytes are a prefix that names the
//! [`Purpose`], such as `"muster/enrolment/v1\0"`, followed by the statement.

use aws_lc_rs::rand::SystemRandom;
use aws_lc_rs::signature::{ECDSA_P256_SHA256_ASN1, ECDSA_P256_SHA256_ASN1_SIGNING, EcdsaKeyPair, UnparsedPublicKey};

/// Whether a signed request enrols a machine or a server. The purpose is part of the signed bytes,
/// so that a signature for one purpose is invalid for any other.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Purpose {
    /// The enrolment of a machine.
    Machine,
    /// A server's request to join the fleet.
    Server,
}

impl Purpose {
    const fn domain(self) -> &'static [u8] {
        match self {
            Self::Machine => b"muster/enrolment/v1\0",
            Self::Server => b"muster/server-join/v1\0",
        }
    }

    /// Returns the bytes to sign: this purpose's domain separator, followed by the encoded
    /// enrolment request `statement`.
    pub(crate) fn bound(self, statement: &[u8]) -> Vec<u8> {
        [self.domain(), statement].concat()
    }
}

/// The fixed prefix of a P-256 key's DER SubjectPublicKeyInfo: id-ecPublicKey, prime256v1, the
/// header of a 66-byte bit string, and the uncompressed point marker (RFC 5480).
pub(crate) const P256_SPKI_PREFIX: [u8; 27] = [
    0x30, 0x59, 0x30, 0x13, 0x06, 0x07, 0x2a, 0x86, 0x48, 0xce, 0x3d, 0x02, 0x01, 0x06, 0x08, 0x2a, 0x86, 0x48, 0xce,
    0x3d, 0x03, 0x01, 0x07, 0x03, 0x42, 0x00, 0x04,
];
const P256_SPKI_BYTES: usize = 91;

/// Signs `statement`, a machine's encoded enrolment request, with a P-256 key in PKCS#8 DER.
///
/// # Errors
/// Returns [`StatementError::PrivateKey`] if the key is not a P-256 key.
pub fn sign(key_pkcs8_der: &[u8], statement: &[u8]) -> Result<Vec<u8>, StatementError> {
    sign_for(Purpose::Machine, key_pkcs8_der, statement)
}

/// Signs the encoded enrolment request `statement` like [`sign`]. `purpose` selects whether the
/// signature is valid for enrolling a machine or a server.
///
/// # Errors
/// See [`sign`].
pub fn sign_for(purpose: Purpose, key_pkcs8_der: &[u8], statement: &[u8]) -> Result<Vec<u8>, StatementError> {
    let key = EcdsaKeyPair::from_pkcs8(&ECDSA_P256_SHA256_ASN1_SIGNING, key_pkcs8_der)
        .map_err(|_| StatementError::PrivateKey)?;
    let signature =
        key.sign(&SystemRandom::new(), &purpose.bound(statement)).map_err(|_| StatementError::PrivateKey)?;
    Ok(signature.as_ref().to_vec())
}

/// Verifies that the holder of the key `spki_der` signed `statement`, a machine's encoded enrolment
/// request.
///
/// # Errors
/// Returns [`StatementError::PublicKey`] if [`check_key`] rejects the key, or
/// [`StatementError::Signature`] if the signature is invalid.
pub fn verify(spki_der: &[u8], statement: &[u8], signature: &[u8]) -> Result<(), StatementError> {
    verify_for(Purpose::Machine, spki_der, statement, signature)
}

/// Verifies that the holder of the key `spki_der` signed the encoded enrolment request `statement`.
/// The signature must have been made for `purpose` (enrolling a machine or a server).
///
/// # Errors
/// See [`verify`].
pub fn verify_for(purpose: Purpose, spki_der: &[u8], statement: &[u8], signature: &[u8]) -> Result<(), StatementError> {
    let point = p256_point(spki_der)?;
    UnparsedPublicKey::new(&ECDSA_P256_SHA256_ASN1, point)
        .verify(&purpose.bound(statement), signature)
        .map_err(|_| StatementError::Signature)
}

/// Checks that `spki_der` is a P-256 key in canonical DER with an uncompressed point.
///
/// # Errors
/// Returns [`StatementError::PublicKey`] for any other key or encoding.
pub fn check_key(spki_der: &[u8]) -> Result<(), StatementError> {
    p256_point(spki_der).map(|_| ())
}

fn p256_point(spki_der: &[u8]) -> Result<&[u8], StatementError> {
    let good = spki_der.len() == P256_SPKI_BYTES && spki_der.starts_with(&P256_SPKI_PREFIX);
    // The uncompressed point marker is both the last byte of the prefix and the first byte of the
    // point.
    if good { Ok(&spki_der[P256_SPKI_PREFIX.len() - 1..]) } else { Err(StatementError::PublicKey) }
}

/// An error from signing or verifying an enrolment request.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum StatementError {
    /// The signing key is not a P-256 private key in PKCS#8 form.
    #[error("the identity key is not a P-256 key in PKCS#8 form")]
    PrivateKey,
    /// The public key is not a P-256 key with an uncompressed point.
    #[error("the identity key must be a P-256 key with an uncompressed point")]
    PublicKey,
    /// The signature is invalid.
    #[error("the enrolment request's signature does not match the public key in the request")]
    Signature,
    /// The signature made with the enrolment token or server token is invalid.
    #[error("the enrolment request's token signature is invalid")]
    Token,
}

#[cfg(test)]
mod tests {
    use rcgen::{KeyPair, PublicKeyData};

    use super::*;

    fn mk_key() -> (KeyPair, Vec<u8>) {
        let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
        let spki = key.subject_public_key_info();
        (key, spki)
    }

    #[test]
    fn signed_enrolment_request_passes_verification() {
        let (key, spki) = mk_key();
        let signature = sign(key.serialized_der(), b"statement").unwrap();
        verify(&spki, b"statement", &signature).unwrap();
    }

    #[test]
    fn verification_fails_with_a_wrong_request_key_or_signature() {
        let (key, spki) = mk_key();
        let (_, other) = mk_key();
        let signature = sign(key.serialized_der(), b"statement").unwrap();
        assert_eq!(verify(&spki, b"statemenT", &signature), Err(StatementError::Signature));
        assert_eq!(verify(&other, b"statement", &signature), Err(StatementError::Signature));
        assert_eq!(verify(&spki, b"statement", &signature[1..]), Err(StatementError::Signature));
        assert_eq!(verify(&spki, b"statement", b""), Err(StatementError::Signature));
    }

    #[test]
    fn signature_without_domain_separator_is_rejected() {
        let (key, spki) = mk_key();
        let pair = EcdsaKeyPair::from_pkcs8(&ECDSA_P256_SHA256_ASN1_SIGNING, key.serialized_der()).unwrap();
        let signature = pair.sign(&SystemRandom::new(), b"statement").unwrap();
        assert_eq!(verify(&spki, b"statement", signature.as_ref()), Err(StatementError::Signature));
    }

    #[test]
    fn machine_and_server_enrolment_signatures_are_not_interchangeable() {
        let (key, spki) = mk_key();
        for (signed, verified_as) in [(Purpose::Machine, Purpose::Server), (Purpose::Server, Purpose::Machine)] {
            let signature = sign_for(signed, key.serialized_der(), b"statement").unwrap();
            verify_for(signed, &spki, b"statement", &signature).unwrap();
            assert_eq!(verify_for(verified_as, &spki, b"statement", &signature), Err(StatementError::Signature));
        }
    }

    #[test]
    fn only_canonical_p256_keys_are_accepted() {
        let p384 = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P384_SHA384).unwrap();
        let ed25519 = KeyPair::generate_for(&rcgen::PKCS_ED25519).unwrap();
        assert_eq!(sign(p384.serialized_der(), b"s"), Err(StatementError::PrivateKey));
        assert_eq!(sign(ed25519.serialized_der(), b"s"), Err(StatementError::PrivateKey));
        assert_eq!(check_key(&p384.subject_public_key_info()), Err(StatementError::PublicKey));
        assert_eq!(check_key(&ed25519.subject_public_key_info()), Err(StatementError::PublicKey));

        let (_, mut spki) = mk_key();
        check_key(&spki).unwrap();
        spki.push(0);
        assert_eq!(check_key(&spki), Err(StatementError::PublicKey));
        // The compressed form of the same point would give the key a second fingerprint.
        let mut compressed = spki[..59].to_vec();
        (compressed[1], compressed[24], compressed[26]) = (0x39, 0x22, 0x02);
        assert_eq!(check_key(&compressed), Err(StatementError::PublicKey));
        assert_eq!(check_key(b""), Err(StatementError::PublicKey));
    }
}
