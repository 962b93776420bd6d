//! Verifies a machine's enrolment proof and commits the enrolment to the state store.

use std::time::Duration;

use anyhow::anyhow;
use aws_lc_rs::rand;
use muster_state::{
    Bytes, Digest, NodeId, Refusal, State,
    command::{Enrol, Enrolled, RecordRollback},
    facts::Facts,
};
use muster_trust::{Peer, Role, device_key::DeviceKeyProof, statement::Purpose};
use rustls_pki_types::{CertificateDer, UnixTime};

use super::{
    device_key,
    proof::{self, SignedJoinRequest},
};
use crate::context::Server;
use crate::peers::backend::SignError;

/// The fields of a machine's signed enrolment request.
pub struct Claims {
    /// The server's challenge nonce, as echoed by the machine.
    pub nonce: Vec<u8>,
    /// ID of the fleet that the machine wants to enrol in.
    pub fleet: String,
    /// Certificate signing request, in PKCS#10 DER.
    pub csr_der: Vec<u8>,
    /// The machine's HPKE public key.
    pub sealing_key: Vec<u8>,
    /// The machine's hardware facts.
    pub facts: Facts,
    /// The last certificate issued for the machine's key, in DER, or empty if it has none.
    pub certificate: Vec<u8>,
    /// The machine's device key (in its TPM or firmware), and that key's signature over the CSR and
    /// HPKE public key in this request.
    pub device_key: Option<DeviceKeyProof>,
}

/// Generates a random 32-byte challenge for a machine to sign.
pub fn nonce() -> anyhow::Result<[u8; 32]> {
    let mut nonce = [0; 32];
    rand::fill(&mut nonce).map_err(|_| anyhow!("the random number generator failed"))?;
    Ok(nonce)
}

/// Verifies a machine's signed enrolment request, then redeems its token and registers its key in
/// one Raft command. The request must contain this stream's `nonce`, so that a device key's
/// signature cannot be replayed. Calls `on_proved` with the machine's key once the signature is
/// verified, even if the enrolment is then rejected.
///
/// # Errors
/// Returns a [`SignError`] if the nonce, signature or token is invalid, or the Raft proposal fails.
pub async fn run(
    server: &Server,
    nonce: &[u8; 32],
    claims: Claims,
    proof: SignedJoinRequest,
    on_proved: impl FnOnce(&Digest),
) -> Result<Enrolled, SignError> {
    proof::check_nonce(&claims.nonce, nonce)?;
    let device_key = device_key::verify_for_enrolment(&claims)?;
    let Claims { fleet, csr_der, sealing_key, facts, certificate, .. } = claims;
    let fields = proof::StatementFields { fleet: &fleet, csr_der: &csr_der, sealing_key: &sealing_key };
    let proved = proof::verify(server, Purpose::Machine, &fields, &proof)?;
    on_proved(&proved.key);
    check_token_is_known(server, &proved).await?;
    // A node's key is exempt from the rate limit of its network. Only a verified key may use the
    // node's budget, or anyone could exhaust it.
    let node = server.store.read(|state| state.node_of_key(&proved.key).map(|node| node.id.clone()));
    if let Some(node) = node {
        server.budgets.wait_for_node_write(&node).await;
    }
    notice_rollback(server, proved.key, certificate).await?;
    let command = Enrol {
        candidate: NodeId::from(uuid::Uuid::new_v4().to_string()),
        token: proved.token.clone(),
        key: proved.key,
        csr: Bytes(csr_der),
        sealing_key: Bytes(sealing_key),
        facts,
        from: proof.from.clone(),
        device_key,
    };
    let enrolled = server.store.propose(command).await.map_err(SignError::from);
    if let Err(SignError::Refused(Refusal::TokenSpent(_) | Refusal::TokenExpired(_) | Refusal::TokenRevoked(_))) =
        &enrolled
    {
        proof::record_token_misuse(server, proved, proof.from).await;
    }
    enrolled
}

/// Rejects an unknown token before anything is written to the Raft log, so that made-up tokens
/// cannot grow the log.
async fn check_token_is_known(server: &Server, proved: &proof::ProvenIdentity) -> Result<(), SignError> {
    let Some((id, key_sha256)) = &proved.token else { return Ok(()) };
    let is_for_log = |state: &State| {
        // The token is irrelevant for a machine that has already been admitted or denied.
        state.node_of_key(&proved.key).is_some_and(|node| node.pending_from().is_none())
            || state.enrolment_tokens.get(id).is_some_and(|token| token.key_sha256 == *key_sha256)
    };
    proof::check_known(server, is_for_log, Refusal::TokenUnknown).await
}

/// Detects and records that the replicated state was rolled back to an older copy. A rollback is
/// detected when a machine presents a `certificate`, even an expired one, that this fleet issued
/// but has no record of.
async fn notice_rollback(server: &Server, key: Digest, certificate: Vec<u8>) -> Result<(), SignError> {
    let leaf = CertificateDer::from(certificate);
    let Ok(presented) = Peer::of_certificate(&leaf) else { return Ok(()) };
    let command = RecordRollback { node: presented.spiffe.id().into(), key, not_after_ms: presented.not_after_ms };
    let then = UnixTime::since_unix_epoch(Duration::from_millis(presented.not_before_ms));
    let is_proof = presented.spki_fingerprint.as_bytes() == &key.0
        && server.store.read(|state| command.is_proof(state))
        && server.anchors.get().role_verifier(Role::Node).and_then(|verifier| verifier.check(&leaf, then)).is_ok();
    if is_proof {
        server.store.propose(command).await?;
        let now_ms = server.store.now_ms();
        if let Some(warning) = server.store.read(|state| state.rollback_warning(now_ms)) {
            tracing::error!(node = presented.spiffe.id(), "{warning}");
        }
    }
    Ok(())
}
