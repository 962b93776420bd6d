//! The private key that authenticates a server.

use std::fmt;

use muster_state::Digest;
use muster_trust::{Pin, TlsIdentity, statement};
use rcgen::{CertificateParams, DistinguishedName, KeyPair, PublicKeyData as _};
use rustls_pki_types::{CertificateDer, PrivateKeyDer, PrivatePkcs8KeyDer};
use zeroize::Zeroizing;

use muster_secrets::pki::{CertificateRequest, PkiError};
use muster_secrets::seal::SecretBytes;

/// A server's P-256 identity key. Its `Debug` output shows only the fingerprint.
pub struct IdentityKey {
    pair: KeyPair,
    pkcs8: SecretBytes,
}

impl IdentityKey {
    /// Generates a new identity key.
    ///
    /// # Errors
    /// Returns an error if the random number generator fails.
    pub fn generate() -> Result<Self, PkiError> {
        let pair = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?;
        let pkcs8 = SecretBytes::from(Zeroizing::new(pair.serialize_der()));
        Ok(Self { pair, pkcs8 })
    }

    /// Parses an identity key from PKCS#8 DER.
    ///
    /// # Errors
    /// Returns an error if `pkcs8` is not a valid P-256 key.
    pub fn from_pkcs8(pkcs8: SecretBytes) -> Result<Self, PkiError> {
        let der = PrivatePkcs8KeyDer::from(pkcs8.expose());
        let pair = KeyPair::from_pkcs8_der_and_sign_algo(&der, &rcgen::PKCS_ECDSA_P256_SHA256)?;
        Ok(Self { pair, pkcs8 })
    }

    /// Returns the private key in PKCS#8 DER.
    pub fn pkcs8(&self) -> &[u8] {
        self.pkcs8.expose()
    }

    /// Returns the SHA-256 of the key's SPKI. An administrator checks this fingerprint when
    /// approving the server.
    pub fn fingerprint(&self) -> Digest {
        Digest(*Pin::from_spki(&self.pair.subject_public_key_info()).as_bytes())
    }

    /// Creates a certificate signing request with an empty subject, in PKCS#10 DER.
    ///
    /// # Errors
    /// Returns an error if signing fails.
    pub fn request_der(&self) -> Result<Vec<u8>, PkiError> {
        let mut params = CertificateParams::default();
        params.distinguished_name = DistinguishedName::new();
        Ok(params.serialize_request(&self.pair)?.der().to_vec())
    }

    /// Creates a certificate signing request like [`IdentityKey::request_der`], parsed and
    /// validated for issuance.
    ///
    /// # Errors
    /// Returns an error if signing or validation fails.
    pub fn request(&self) -> Result<CertificateRequest, PkiError> {
        Ok(CertificateRequest::parse(&self.request_der()?)?)
    }

    /// Signs the bytes of `statement` with the identity key, to prove that they come from this
    /// server.
    ///
    /// # Errors
    /// Returns an error if signing fails.
    pub fn sign(&self, statement: &[u8]) -> Result<Vec<u8>, statement::StatementError> {
        statement::sign_for(statement::Purpose::Server, self.pkcs8(), statement)
    }

    /// Builds a TLS identity from this key and the certificate `chain`.
    pub fn with_chain(&self, chain: Vec<CertificateDer<'static>>) -> TlsIdentity {
        TlsIdentity { chain, key: PrivateKeyDer::Pkcs8(PrivatePkcs8KeyDer::from(self.pkcs8().to_vec())) }
    }
}

impl fmt::Debug for IdentityKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "IdentityKey({})", self.fingerprint())
    }
}
