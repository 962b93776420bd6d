//! The local TLS certificate and key, which can be replaced at run time.

use std::fmt;
use std::sync::{Arc, PoisonError, RwLock};

use rustls::client::ResolvesClientCert;
use rustls::server::{ClientHello, ResolvesServerCert};
use rustls::sign::CertifiedKey;
use rustls_pki_types::{CertificateDer, PrivateKeyDer};

use crate::config::provider;
use crate::peer::{Fingerprint, Peer};
use crate::verify::VerifyError;

/// A certificate chain, leaf first, and the leaf's private key.
///
/// A server's chain must include the fleet's root CA certificate, because a new machine may know
/// only the hash of the root's public key. A client's chain is the leaf, optionally followed by its
/// intermediate CA.
pub struct TlsIdentity {
    /// The certificate chain, leaf first.
    pub chain: Vec<CertificateDer<'static>>,
    /// The leaf's private key. rustls does not zero its copies, so avoid cloning it.
    pub key: PrivateKeyDer<'static>,
}

impl Clone for TlsIdentity {
    fn clone(&self) -> Self {
        Self { chain: self.chain.clone(), key: self.key.clone_key() }
    }
}

impl fmt::Debug for TlsIdentity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("TlsIdentity").field("chain", &self.chain.len()).field("key", &"[redacted]").finish()
    }
}

/// The error returned when a certificate chain and key are not a usable identity.
#[derive(Debug, thiserror::Error)]
pub enum IdentityError {
    /// The key is invalid or does not match the certificate.
    #[error("certificate and private key do not match: {0}")]
    Key(#[source] rustls::Error),
    /// The leaf certificate has no valid SPIFFE ID.
    #[error("the certificate has no valid SPIFFE ID")]
    Leaf(#[from] VerifyError),
}

/// Holds the current TLS identity. [`IdentityCell::replace`] changes it for new handshakes without
/// affecting existing connections.
pub struct IdentityCell {
    // The lock is never held across an await or any computation.
    current: RwLock<Current>,
}

struct Current {
    key: Arc<CertifiedKey>,
    peer: Peer,
}

impl IdentityCell {
    /// Creates an [`IdentityCell`] whose initial TLS certificate and key are `identity`.
    ///
    /// # Errors
    /// Fails if the key does not match the leaf certificate, or the leaf has no SPIFFE ID.
    pub fn new(identity: TlsIdentity) -> Result<Self, IdentityError> {
        Ok(Self { current: RwLock::new(Current::new(identity)?) })
    }

    /// Presents `identity` in all subsequent handshakes. On error, the old identity is kept.
    ///
    /// # Errors
    /// See [`IdentityCell::new`].
    pub fn replace(&self, identity: TlsIdentity) -> Result<(), IdentityError> {
        let next = Current::new(identity)?;
        *self.current.write().unwrap_or_else(PoisonError::into_inner) = next;
        Ok(())
    }

    /// Returns the SPIFFE ID, fingerprints and validity period of the current certificate.
    pub fn peer(&self) -> Peer {
        self.current.read().unwrap_or_else(PoisonError::into_inner).peer.clone()
    }

    /// Returns the fingerprint of the current certificate. This is a cheaper way to detect a
    /// replacement than [`IdentityCell::peer`].
    pub fn fingerprint(&self) -> Fingerprint {
        self.current.read().unwrap_or_else(PoisonError::into_inner).peer.certificate_fingerprint
    }

    pub(crate) fn certified_key(&self) -> Arc<CertifiedKey> {
        Arc::clone(&self.current.read().unwrap_or_else(PoisonError::into_inner).key)
    }
}

impl Current {
    fn new(identity: TlsIdentity) -> Result<Self, IdentityError> {
        let peer = Peer::from_certificates(&identity.chain)?;
        let key = CertifiedKey::from_der(identity.chain, identity.key, &provider()).map_err(IdentityError::Key)?;
        Ok(Self { key: Arc::new(key), peer })
    }
}

impl fmt::Debug for IdentityCell {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("IdentityCell").field(&self.peer().spiffe).finish()
    }
}

impl ResolvesServerCert for IdentityCell {
    fn resolve(&self, _: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        Some(self.certified_key())
    }
}

impl ResolvesClientCert for IdentityCell {
    fn resolve(&self, _: &[&[u8]], _: &[rustls::SignatureScheme]) -> Option<Arc<CertifiedKey>> {
        Some(self.certified_key())
    }

    fn has_certs(&self) -> bool {
        true
    }
}
