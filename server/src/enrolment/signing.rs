//! Issues a node's certificate, and encrypts the payloads of its join steps so that only that node
//! can read them. Both need the fleet's keys.

use anyhow::Context as _;
use muster_model::Cause;
use muster_proto::join::v1::{File as WireFile, SealContext, StepPayload};
use muster_secrets::pki::{CertificateRequest, LeafParams};
use muster_state::{
    Bytes, Digest, JobId, NodeId, Refusal,
    command::{IssueCertificate, JobOutcome, RenewIdentity, Report},
    record::{Certificate, Job, JobKind, JobState, Recipient},
};
use muster_trust::{
    Peer, Role, SpiffeId,
    device_key::DeviceKeyProof,
    sealing::{SealedToNode, SealingPublicKey, seal_to},
};
use prost::Message as _;
use zeroize::Zeroizing;

use crate::{
    context::{NotAVoter, Server},
    join::{
        instruction::InstructionJob,
        payload::{self, File, Payload},
    },
};
use crate::{peers::backend::SignError, store::ProposeError};

/// A node's request to replace its current key.
pub struct Renewal {
    /// Fingerprint of the identity key that the node presented in TLS.
    pub key: Digest,
    /// The generation of the identity key being replaced: a counter that increases with each
    /// renewal.
    pub generation: u64,
    /// Certificate signing request for the new key, in PKCS#10 DER.
    pub csr: Bytes,
    /// The new HPKE public key.
    pub sealing_key: Bytes,
    /// A signature over the new key's CSR, made with the node's device key (in its TPM or
    /// firmware).
    pub device_key: Option<DeviceKeyProof>,
}

impl From<ProposeError> for SignError {
    fn from(error: ProposeError) -> Self {
        match error {
            ProposeError::Refused(refusal) => Self::Refused(refusal),
            error @ ProposeError::Consensus(_) => Self::Unavailable(error.to_string()),
        }
    }
}

impl From<NotAVoter> for SignError {
    fn from(error: NotAVoter) -> Self {
        Self::Unavailable(error.to_string())
    }
}

/// Issues a node's certificate, and returns it with the generation (version number) of the node's
/// key. If two servers sign concurrently, both return the certificate that was committed first.
///
/// # Errors
/// Returns a [`SignError`] if the request is invalid or refused, or this server cannot sign.
pub async fn certify(server: &Server, node: NodeId, renewal: Option<Renewal>) -> Result<(u64, Certificate), SignError> {
    let (generation, key, csr) = match renewal {
        Some(renewal) => bind_next(server, &node, renewal).await?,
        None => server.store.read(|state| {
            let identity = &state.node(&node)?.identity;
            Ok::<_, Refusal>((identity.generation, identity.key, identity.csr.clone()))
        })?,
    };
    let request = CertificateRequest::parse(&csr.0).map_err(invalid_request)?;
    let terms = LeafParams::node(node.as_str());
    let certified = server.keys()?.pki.certify(&request, &terms, server.store.clock_ms()).map_err(invalid_request)?;
    let chain = certified.chain.iter().map(|der| Bytes(der.to_vec())).collect();
    let certificate = Certificate { chain, not_after_ms: certified.not_after_ms };
    Ok((generation, server.store.propose(IssueCertificate { node, key, certificate }).await?))
}

/// Checks whether a certificate is not valid yet, because the clock was ahead when it was issued.
pub fn is_postdated(server: &Server, certificate: &Certificate) -> bool {
    let leaf = certificate.chain.first().and_then(|leaf| Peer::of_certificate(&leaf.0.as_slice().into()).ok());
    leaf.is_some_and(|leaf| server.store.clock_ms() < leaf.not_before_ms)
}

fn invalid_request(error: impl std::fmt::Display) -> SignError {
    SignError::Request(error.to_string())
}

/// Registers the new identity key from a node's renewal request. Returns the new key's generation
/// (version number), fingerprint and CSR.
async fn bind_next(server: &Server, node: &NodeId, renewal: Renewal) -> Result<(u64, Digest, Bytes), SignError> {
    let Renewal { key, generation, ref csr, .. } = renewal;
    let request = CertificateRequest::parse(&csr.0).map_err(invalid_request)?;
    let has_key = server.store.read(|state| Ok::<_, Refusal>(state.node(node)?.identity.request_of(&key).is_some()))?;
    // If the key does not belong to the node, the command below is refused.
    let device_key = if has_key { super::device_key::verify_for_renewal(server, node, &renewal)? } else { None };
    // Check before binding the key: a bound key that cannot be certified would block all others.
    let identity = SpiffeId::new(server.fleet.as_str(), Role::Node, node.as_str()).map_err(invalid_request)?;
    request.check_names(&identity).map_err(invalid_request)?;
    let new_key = Digest(*request.pin().as_bytes());
    SealingPublicKey::from_bytes(&renewal.sealing_key.0).map_err(invalid_request)?;
    let (csr, sealing_key) = (csr.clone(), renewal.sealing_key);
    let command = RenewIdentity { node: node.clone(), key, generation, new_key, csr, sealing_key, device_key };
    match server.store.propose(command).await? {
        0 => Err(Refusal::Locked("the node's key was renewed twice with different new keys".into()).into()),
        next => Ok((next, new_key, renewal.csr)),
    }
}

/// Builds the files and secrets that a join step needs, and encrypts them for the node. If they
/// cannot be built, marks the step as failed and returns `None`.
///
/// The caller must first record in the Raft log that the node receives these secrets.
///
/// # Errors
/// Returns [`SignError::Unavailable`] if this server has no keys, or the failure could not be
/// recorded.
pub async fn payload(
    server: &Server,
    node: &NodeId,
    (attempt, step): (u32, &InstructionJob),
    recipient: &Recipient,
) -> Result<Option<SealedToNode>, SignError> {
    server.keys()?;
    let why = match sealed(server, node, (attempt, &step.id), recipient) {
        Ok(sealed) => return Ok(Some(sealed)),
        Err(err) => format!("cannot build this step's payload: {err:#}"),
    };
    tracing::error!(%node, step = %step.id, %why, "a step has failed");
    // The machine has received nothing, so it is still in the state that earlier steps left.
    let has_run = |job: &Job| job.failures > 0 || job.state != JobState::Waiting;
    let is_resumed = step.kind.is_resumable()
        && server.store.read(|state| state.nodes.get(node)?.job(&step.id).map(has_run)) == Some(true);
    let clean = !is_resumed && !matches!(step.kind, JobKind::JoinEtcd | JobKind::JoinFinish);
    let outcome = JobOutcome::Failed { cause: Cause::InvalidConfiguration.to_string(), message: why, clean };
    server.store.propose(Report { attempt, ..Report::new(node.clone(), step.id.clone(), outcome) }).await?;
    Ok(None)
}

fn sealed(
    server: &Server,
    node: &NodeId,
    (attempt, step): (u32, &JobId),
    recipient: &Recipient,
) -> anyhow::Result<SealedToNode> {
    let payload = encode(payload::render(server, node, step)?);
    let (fleet, node_id) = (server.fleet.to_string(), node.to_string());
    let context = SealContext { fleet, node_id, attempt, step: step.to_string() };
    let key = SealingPublicKey::from_bytes(recipient.sealing_key())?;
    seal_to(&key, &context.encode_to_vec(), &payload).context("encrypting a job's payload for its node")
}

/// Serialises a job payload before it is encrypted. The returned buffer is zeroed on drop; the
/// intermediate prost message is not.
fn encode(payload: Payload) -> Zeroizing<Vec<u8>> {
    let file = |file: File| WireFile {
        path: file.path,
        mode: file.mode,
        content: file.content.to_vec(),
        transient: file.transient,
    };
    let message = StepPayload {
        files: payload.files.into_iter().map(file).collect(),
        config_path: payload.config_path,
        scrub: payload.scrub.into_iter().map(|text| text.to_string()).collect(),
        needs_kubelet_certificate: payload.needs_kubelet_certificate,
    };
    Zeroizing::new(message.encode_to_vec())
}
