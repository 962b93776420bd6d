//! Issues operator certificates: for a new operator, or as a renewal.

use muster_secrets::pki::{CertificateRequest, Certified, LeafTerms};
use muster_state::{
    Digest, Request,
    command::{AddOperator, RenewOperator},
    record::OperatorRole,
};

use super::{OperationError, Server};

/// Adds an operator and issues its certificate. A retry gets another certificate for the same key.
///
/// # Errors
/// [`OperationError::Invalid`] for a request that names somebody else,
/// [`OperationError::NotAVoter`] on a server that can't sign.
pub async fn add(
    server: &Server,
    request: Request,
    (name, role): (String, OperatorRole),
    csr: &[u8],
) -> Result<Certified, OperationError> {
    let (key, certified) = sign(server, &name, csr)?;
    server.ledger.propose_for(request, AddOperator { name, key, role, server: None }).await?;
    Ok(certified)
}

/// Renews the caller's own certificate, for the same key. The name comes from the certificate that
/// it presented.
///
/// # Errors
/// As [`add`].
pub async fn renew(server: &Server, request: Request, name: String, csr: &[u8]) -> Result<Certified, OperationError> {
    let (key, certified) = sign(server, &name, csr)?;
    server.ledger.propose_for(request, RenewOperator { name, key }).await?;
    Ok(certified)
}

/// Signs before the command is proposed, so that a signing failure is never recorded as success.
/// The certificate is returned to the caller only after the commit.
fn sign(server: &Server, name: &str, csr: &[u8]) -> Result<(Digest, Certified), OperationError> {
    let keys = server.keys()?;
    let invalid = |error: &dyn std::fmt::Display| OperationError::invalid("csr_der", error);
    let wanted = CertificateRequest::parse(csr).map_err(|error| invalid(&error))?;
    let terms = LeafTerms::operator(name);
    let certified = keys.pki.certify(&wanted, &terms, server.ledger.clock_ms()).map_err(|error| invalid(&error))?;
    Ok((Digest(*wanted.pin().as_bytes()), certified))
}
