//! A node's operations that need a voter: its certificate, its sealed payloads, and its signed
//! instruction. A server with the fleet's keys does them itself; a relay asks the voters.

use std::time::Duration;

use anyhow::Context as _;
use muster_cluster::Cause;
use muster_proto::join::v1::{File as WireFile, SealContext, StepPayload};
use muster_secrets::pki::{CertificateRequest, LeafTerms};
use muster_state::{
    Bytes, Digest, JobId, NodeId, Refusal,
    command::{IssueCertificate, JobOutcome, RenewIdentity, Report},
    record::{Certificate, Job, JobKind, JobState},
};
use muster_trust::{
    Peer, Role, SpiffeId,
    sealing::{SealedToNode, SealingPublicKey, seal_to},
    statement::{self, Purpose},
};
use prost::Message as _;
use serde::de::DeserializeOwned;
use zeroize::Zeroizing;

use super::{
    NotAVoter, Server,
    instruction::JobOf,
    payload::{self, File, Payload},
};
use crate::{
    ledger::ProposeError,
    peers::{
        ask::MemberAsk,
        backend::{AttachmentAsk, CertificateAsk, InstructionAsk, Renewal, SignError, SignedInstruction},
    },
};

/// Making a payload takes milliseconds, a commit behind a slow disk a second.
const ANSWER_WITHIN: Duration = Duration::from_secs(5);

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

/// Issues a node's certificate, and returns it with the generation of its key. The log keeps the
/// first one, so that two servers signing at once return the same.
///
/// # Errors
/// [`SignError`].
pub async fn certify(server: &Server, ask: CertificateAsk) -> Result<(u64, Certificate), SignError> {
    if server.keys().is_err() {
        return ask_voters(server, MemberAsk::Certify(ask)).await;
    }
    let CertificateAsk { node, renewal } = ask;
    let (generation, key, csr) = match renewal {
        Some(renewal) => bind_next(server, &node, renewal).await?,
        None => server.ledger.read(|state| {
            let identity = &state.node(&node)?.identity;
            Ok::<_, Refusal>((identity.generation, identity.key, identity.csr.clone()))
        })?,
    };
    let request = CertificateRequest::parse(&csr.0).map_err(wrong)?;
    let terms = LeafTerms::node(node.as_str());
    let certified = server.keys()?.pki.certify(&request, &terms, server.ledger.clock_ms()).map_err(wrong)?;
    let chain = certified.chain.iter().map(|der| Bytes(der.to_vec())).collect();
    let certificate = Certificate { chain, not_after_ms: certified.not_after_ms };
    Ok((generation, server.ledger.propose(IssueCertificate { node, key, certificate }).await?))
}

/// Checks whether a certificate is not valid yet, because the clock was ahead when it was issued.
pub fn is_postdated(server: &Server, certificate: &Certificate) -> bool {
    let leaf = certificate.chain.first().and_then(|leaf| Peer::of_certificate(&leaf.0.as_slice().into()).ok());
    leaf.is_some_and(|leaf| server.ledger.clock_ms() < leaf.not_before_ms)
}

fn wrong(error: impl std::fmt::Display) -> SignError {
    SignError::Request(error.to_string())
}

/// Binds a node's next key.
async fn bind_next(server: &Server, node: &NodeId, renewal: Renewal) -> Result<(u64, Digest, Bytes), SignError> {
    let Renewal { key, generation, ref csr, ref signature, .. } = renewal;
    let request = CertificateRequest::parse(&csr.0).map_err(wrong)?;
    let present = server.ledger.read(|state| Ok::<_, Refusal>(state.node(node)?.identity.request_of(&key).cloned()))?;
    // If the key is not the node's, the command below refuses it.
    let mut lasting_key = None;
    if let Some(present) = present {
        let present = CertificateRequest::parse(&present.0).map_err(wrong)?;
        let signed = statement::verify_for(Purpose::Renewal, present.spki_der(), &csr.0, &signature.0);
        signed.map_err(|_| SignError::Statement("the renewal is not signed by the node's present key".to_owned()))?;
        lasting_key = super::lasting_key::of_renewal(server, node, &present, &renewal)?;
    }
    // Check before binding the key: a bound key that cannot be certified would block all others.
    let identity = SpiffeId::new(server.fleet.as_str(), Role::Node, node.as_str()).map_err(wrong)?;
    request.check_names(&identity).map_err(wrong)?;
    let new_key = Digest(*request.pin().as_bytes());
    let command = RenewIdentity { node: node.clone(), key, generation, new_key, csr: csr.clone(), lasting_key };
    match server.ledger.propose(command).await? {
        0 => Err(Refusal::Locked("two different keys asked to succeed one generation".into()).into()),
        next => Ok((next, new_key, renewal.csr)),
    }
}

/// A step's payload, sealed to its node. Call it only after the release has committed. Returns
/// `None` if the payload cannot be built; the step is then recorded as failed, with the reason.
///
/// # Errors
/// [`SignError::Unavailable`] if this server has no keys, or the failure could not be recorded.
pub async fn payload(
    server: &Server,
    node: &NodeId,
    (attempt, step): (u32, &JobOf),
    sealing_key: &Bytes,
) -> Result<Option<SealedToNode>, SignError> {
    server.keys()?;
    let why = match sealed(server, node, (attempt, &step.id), sealing_key) {
        Ok(sealed) => return Ok(Some(sealed)),
        Err(err) => format!("what this step needs can't be made: {err:#}"),
    };
    tracing::error!(%node, step = %step.id, %why, "a step has failed");
    // The machine has received nothing, so it is as its earlier steps left it.
    let has_run = |job: &Job| job.failures > 0 || job.state != JobState::Waiting;
    let is_resumed = step.kind.is_resumable()
        && server.ledger.read(|state| state.nodes.get(node)?.job(&step.id).map(has_run)) == Some(true);
    let clean = !is_resumed && !matches!(step.kind, JobKind::JoinEtcd | JobKind::JoinFinish);
    let outcome = JobOutcome::Failed { cause: Cause::InvalidConfiguration.to_string(), message: why, clean };
    server.ledger.propose(Report { attempt, ..Report::new(node.clone(), step.id.clone(), outcome) }).await?;
    Ok(None)
}

fn sealed(
    server: &Server,
    node: &NodeId,
    (attempt, step): (u32, &JobId),
    sealing_key: &Bytes,
) -> anyhow::Result<SealedToNode> {
    let payload = encode(payload::render(server, node, step)?);
    let (fleet, node_id) = (server.fleet.to_string(), node.to_string());
    let context = SealContext { fleet, node_id, attempt, step: step.to_string() };
    let key = SealingPublicKey::from_bytes(&sealing_key.0)?;
    seal_to(&key, &context.encode_to_vec(), &payload).context("sealing a payload")
}

/// The bytes that are sealed. The message is wiped with them as far as prost lets it.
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

/// Tells a voter that a machine has attached here. Only a relay does.
///
/// # Errors
/// [`SignError`].
pub async fn attach(server: &Server, ask: AttachmentAsk) -> Result<(), SignError> {
    ask_voters::<()>(server, MemberAsk::Attach(Box::new(ask))).await?;
    catch_up(server).await
}

/// The instruction of a node that is attached here, as a voter says it. Only a relay asks.
///
/// # Errors
/// [`SignError`].
pub async fn instruction(server: &Server, ask: InstructionAsk) -> Result<SignedInstruction, SignError> {
    ask_voters(server, MemberAsk::Instruct(ask)).await
}

/// Asks the leader, then the other voters, until one succeeds or gives a final error. `T` is the
/// result type of the matching [`Backend`](crate::peers::backend::Backend) method.
pub(super) async fn ask_voters<T: DeserializeOwned>(server: &Server, ask: MemberAsk) -> Result<T, SignError> {
    let status = server.ledger.status();
    let voters = status.members.iter().filter(|(id, member)| member.voter && **id != status.id);
    let mut voters: Vec<_> = voters.collect();
    voters.sort_by_key(|(id, _)| Some(**id) != status.leader);
    let mut last = "no voter is known".to_owned();
    for (id, member) in voters {
        match server.peers.ask_voter(*id, &member.peer, &ask, ANSWER_WITHIN).await {
            Ok(Err(SignError::Unavailable(why))) => last = format!("server {id}: {why}"),
            Ok(answer) => return answer,
            Err(error) => last = format!("server {id}: {error}"),
        }
    }
    Err(SignError::Unavailable(format!("no voter could do it; {last}")))
}

/// Waits until the local state contains what the voter has just committed.
pub(super) async fn catch_up(server: &Server) -> Result<(), SignError> {
    server.ledger.confirm().await.map_err(|error| SignError::Unavailable(error.to_string()))
}
