//! Issues and renews users' client certificates for the Muster API.

use muster_secrets::pki::{CertificateRequest, IssuedCertificate, LeafParams};
use muster_state::{
    Digest, Request,
    command::{AddUser, RenewUser},
    record::UserRole,
};

use crate::context::{OperationError, Server};

/// Adds a user and issues their certificate. A retry gets another certificate for the same key.
///
/// # Errors
/// Returns [`OperationError::Invalid`] if the CSR is malformed or names another identity, and
/// [`OperationError::NotAVoter`] if this server cannot sign.
pub async fn add(
    server: &Server,
    request: Request,
    (name, role): (String, UserRole),
    csr: &[u8],
) -> Result<IssuedCertificate, OperationError> {
    let (key, certified) = sign(server, &name, csr)?;
    server.store.propose_for(request, AddUser { name, key, role, server: None }).await?;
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
    let (key, certified) = sign(server, &name, csr)?;
    server.store.propose_for(request, RenewUser { name, key }).await?;
    Ok(certified)
}

/// Signs a user's CSR. Called before the change is submitted to Raft, so that a signing failure is
/// never recorded as success. The client receives the certificate only after the change is
/// committed.
fn sign(server: &Server, name: &str, csr: &[u8]) -> Result<(Digest, IssuedCertificate), OperationError> {
    let keys = server.keys()?;
    let invalid = |error: &dyn std::fmt::Display| OperationError::invalid("csr_der", error);
    let parsed_csr = CertificateRequest::parse(csr).map_err(|error| invalid(&error))?;
    let terms = LeafParams::user(name);
    let certified = keys.pki.certify(&parsed_csr, &terms, server.store.clock_ms()).map_err(|error| invalid(&error))?;
    Ok((Digest(*parsed_csr.pin().as_bytes()), certified))
}
