//! Admits a new server: verifies that it holds its key and token, records its join request through
//! Raft, and issues its certificate once an administrator has approved it.

use muster_secrets::pki::{CertificateRequest, LeafParams};
use muster_state::{
    Bytes, Refusal, State,
    command::{IssueServerCertificate, RequestServer, ServerRequested},
    record::{Certificate, ServerRecord, ServerStatus, ServerUrls},
    version::Version,
};
use muster_trust::{Peer, statement::Purpose};
use rustls_pki_types::CertificateDer;

use crate::peers::backend::SignError;
use crate::{
    context::Server,
    enrolment::proof::{self, SignedJoinRequest},
};

/// The contents of a joining server's signed request.
pub struct Claims {
    /// The challenge nonce that the signed request responds to.
    pub nonce: Vec<u8>,
    /// ID of the fleet that the server wants to join.
    pub fleet: String,
    /// Certificate signing request, in PKCS#10 DER.
    pub csr_der: Vec<u8>,
    /// The server's HPKE public key.
    pub sealing_key: Vec<u8>,
    /// `host:port` of the server's peer listener.
    pub address: String,
    /// URLs of the server's other listeners.
    pub urls: ServerUrls,
    /// Version of the server's binary.
    pub version: String,
    /// The newest version of the replicated state's format that the server's binary supports.
    pub knows: Version,
}

/// Verifies a server's signed join request, which must contain the challenge `nonce` sent on this
/// stream. Then redeems the token and records the server's ID and keys in one Raft command.
///
/// # Errors
/// Returns a [`SignError`] if the nonce, signature or token is invalid, or the Raft command fails.
pub async fn request(
    server: &Server,
    nonce: &[u8; 32],
    claims: Claims,
    proof: SignedJoinRequest,
) -> Result<ServerRequested, SignError> {
    proof::check_nonce(&claims.nonce, nonce)?;
    let Claims { nonce: _, fleet, csr_der, sealing_key, address, urls, version, knows } = claims;
    let fields = proof::StatementFields { fleet: &fleet, csr_der: &csr_der, sealing_key: &sealing_key };
    let proved = proof::verify(server, Purpose::Server, &fields, &proof)?;
    let is_known = |state: &State| {
        let token = proved.token.as_ref().and_then(|(id, key)| Some((state.server_tokens.get(id)?, key)));
        state.server_by_key(&proved.key).is_some() || token.is_some_and(|(token, key)| token.key_sha256 == *key)
    };
    proof::check_known(server, is_known, Refusal::ServerTokenUnknown).await?;
    let command = RequestServer {
        token: proved.token.clone(),
        key: proved.key,
        csr: Bytes(csr_der),
        sealing_key: Bytes(sealing_key),
        address,
        urls,
        version,
        knows,
        from: proof.from.clone(),
    };
    let requested = server.store.propose(command).await.map_err(SignError::from);
    if let Err(SignError::Refused(Refusal::ServerTokenSpent(_) | Refusal::ServerTokenExpired(_))) = &requested {
        proof::record_token_misuse(server, proved, proof.from).await;
    }
    requested
}

/// Returns the certificate of an approved server, issuing one if necessary.
///
/// The first certificate is committed to the Raft log, so that concurrent requests get the same
/// one. Once two thirds of its lifetime have passed, a new certificate is signed for the same key.
///
/// # Errors
/// Returns [`SignError::Unavailable`] if this server cannot sign, or another [`SignError`] if the
/// server is unknown or not approved.
pub async fn certificate(server: &Server, id: u64) -> Result<Certificate, SignError> {
    let record = server.store.read(|state| state.server(id).cloned())?;
    let now_ms = server.store.clock_ms();
    if let Some(stored) = record.certificate.clone().filter(|stored| !is_due(stored, now_ms)) {
        return Ok(stored);
    }
    let signed = sign(server, &record)?;
    if record.certificate.is_some_and(|stored| now_ms < stored.not_after_ms) {
        return Ok(signed);
    }
    let command = IssueServerCertificate { server: id, key: record.key, certificate: signed };
    Ok(server.store.propose(command).await?)
}

fn sign(server: &Server, record: &ServerRecord) -> Result<Certificate, SignError> {
    if !record.approval_status.is_member() {
        return Err(Refusal::not_approved(record.id).into());
    }
    let wrong = |err: &dyn std::fmt::Display| SignError::Request(err.to_string());
    let request = CertificateRequest::parse(&record.csr.0).map_err(|err| wrong(&err))?;
    let host = record.address.rsplit_once(':').map_or("", |(host, _)| host.trim_matches(['[', ']']));
    let (id, names) = (record.id.to_string(), vec![host.to_owned()]);
    let is_voter = record.approval_status == ServerStatus::Voter;
    let terms = if is_voter { LeafParams::voter(&id, names) } else { LeafParams::server(&id, names) };
    let certified = server.keys()?.pki.certify(&request, &terms, server.store.clock_ms()).map_err(|err| wrong(&err))?;
    let chain = certified.chain.iter().map(|der| Bytes(der.to_vec())).collect();
    Ok(Certificate { chain, not_after_ms: certified.not_after_ms })
}

fn is_due(certificate: &Certificate, now_ms: u64) -> bool {
    let leaf = certificate.chain.first().map(|leaf| CertificateDer::from(leaf.0.as_slice()));
    leaf.and_then(|leaf| Peer::of_certificate(&leaf).ok())
        .is_none_or(|peer| !(peer.not_before_ms..peer.renew_at_ms()).contains(&now_ms))
}
