//! Issues and renews users' client certificates for the Muster API.

use muster_secrets::pki::{CertificateRequest, IssuedCertificate, LeafParams};
use muster_state::{
    Digest, Request,
    command::{AddUser, RenewUser},
    record::{UserRole, UserScope},
};

use crate::context::{OperationError, Server};

/// Adds a user and issues their certificate. A retry gets another certificate for the same key.
/// With `ttl_ms`, no renewal extends that lifetime.
///
/// # Errors
/// Returns [`OperationError::Invalid`] if the CSR is malformed or names another identity, and
/// [`OperationError::NotAVoter`] if this server cannot sign.
pub async fn add(
    server: &Server,
    request: Request,
    (name, role, scope): (String, UserRole, UserScope),
    ttl_ms: Option<u64>,
    csr: &[u8],
) -> Result<IssuedCertificate, OperationError> {
    let (key, certified) = sign(server, &name, ttl_ms, csr)?;
    let expires_ms = ttl_ms.map(|_| certified.not_after_ms);
    server.store.propose_for(request, AddUser { scope, expires_ms, ..AddUser::new(name, key, role) }).await?;
    Ok(certified)
}

/// Renews the caller's own certificate for the same key. `name` comes from the certificate that the
/// caller presented.
///
/// # Errors
/// Returns the same errors as [`add`].
pub async fn renew(
    server: &Server,
    request: Request,
    name: String,
    csr: &[u8],
) -> Result<IssuedCertificate, OperationError> {
    let expires_ms = server.store.read(|state| state.users.get(&name)?.expires_ms);
    let left_ms = expires_ms.map(|end_ms| end_ms.saturating_sub(server.store.clock_ms()));
    let (key, certified) = sign(server, &name, left_ms, csr)?;
    server.store.propose_for(request, RenewUser { name, key }).await?;
    Ok(certified)
}

/// Signs a user's CSR. Called before the change is submitted to Raft, so that a signing failure is
/// never recorded as success. The client receives the certificate only after the change is
/// committed.
pub(crate) fn sign(
    server: &Server,
    name: &str,
    ttl_ms: Option<u64>,
    csr: &[u8],
) -> Result<(Digest, IssuedCertificate), OperationError> {
    let keys = server.keys()?;
    let invalid = |error: &dyn std::fmt::Display| OperationError::invalid("csr_der", error);
    let parsed_csr = CertificateRequest::parse(csr).map_err(|error| invalid(&error))?;
    let mut terms = LeafParams::user(name);
    terms.lifetime_ms = ttl_ms.unwrap_or(terms.lifetime_ms);
    let certified = keys.pki.certify(&parsed_csr, &terms, server.store.clock_ms()).map_err(|error| invalid(&error))?;
    Ok((Digest(*parsed_csr.pin().as_bytes()), certified))
}
