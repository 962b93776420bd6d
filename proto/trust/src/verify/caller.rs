//! Client certificate verification for a listener.

use std::fmt;
use std::sync::Arc;

use rustls::crypto::CryptoProvider;
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::{DistinguishedName, Error};
use rustls_pki_types::{CertificateDer, UnixTime};

use crate::config::provider;
use crate::peer::Peer;
use crate::verify::chain;
use crate::verify::error::VerifyError;
use crate::verify::role::RoleVerifier;
use crate::verify::tls13_signatures;

type Check = dyn Fn(&CertificateDer<'_>, &[CertificateDer<'_>], UnixTime) -> Result<Peer, VerifyError> + Send + Sync;

/// Verifies client certificates. The check is a callback that runs at each handshake, because CAs
/// may be rotated while the listener runs.
#[derive(Clone)]
pub struct CallerVerifier {
    check: Arc<Check>,
    provider: Arc<CryptoProvider>,
}

impl CallerVerifier {
    /// Creates a verifier that accepts a client if `check` succeeds. `check` receives the leaf, the
    /// rest of the chain and the current time.
    pub fn new(
        check: impl Fn(&CertificateDer<'_>, &[CertificateDer<'_>], UnixTime) -> Result<Peer, VerifyError>
        + Send
        + Sync
        + 'static,
    ) -> Self {
        Self { check: Arc::new(check), provider: provider() }
    }
}

impl From<RoleVerifier> for CallerVerifier {
    fn from(verifier: RoleVerifier) -> Self {
        Self::new(move |leaf, _, now| verifier.check(leaf, now))
    }
}

impl fmt::Debug for CallerVerifier {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("CallerVerifier").finish_non_exhaustive()
    }
}

impl ClientCertVerifier for CallerVerifier {
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        // Our clients have only one certificate, so CA hints would only leak information.
        &[]
    }

    fn verify_client_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        chain::check_length(intermediates.len().saturating_add(1))?;
        (self.check)(end_entity, intermediates, now)?;
        Ok(ClientCertVerified::assertion())
    }

    tls13_signatures!();
}
