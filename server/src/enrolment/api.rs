//! The enrolment service, through which a new machine proves its identity and receives a
//! certificate. The [`server`] module handles servers that join the fleet.

mod server;
pub(crate) mod tokens;
mod unapproved_limits;

use std::{ops::RangeInclusive, sync::Arc, time::Duration};

use std::sync::atomic::{AtomicBool, Ordering};

use muster_proto::enrolment::v1::{
    Challenge, EnrolRequest, EnrolResponse, Hello, Issued, JoinServerResponse, Pending, Proof, Refused, Superseded,
    enrol_request::Message as RequestMessage, enrol_response::Message as ResponseMessage,
    enrolment_service_server::EnrolmentService, refused::Reason,
};
use muster_state::{
    Digest, NodeId, Refusal,
    record::{ApprovalStatus, Certificate},
};
use tokio::{
    sync::mpsc,
    time::{Instant, timeout_at},
};
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Request, Response, Status, Streaming};

use self::unapproved_limits::UnapprovedLimits;
use super::signing;
use super::{machine, wire};
use crate::api::admin::{RpcResult, stream::ResponseStream};
use crate::api::caller;
use crate::{
    context::Server,
    peers::backend::SignError,
    store::Stopped,
    telemetry::metrics::{self, AuthenticationFailure},
};

/// The timeout for an enrolling machine to send its opening message and its signed response to the
/// challenge. Most machines sign within 1 s, and 60 s covers the slowest.
const PROOF_TIMEOUT: Duration = Duration::from_secs(60);
/// How long the stream of a machine awaiting approval stays open. The machine then reconnects. This
/// limits the cost of machines that nobody approves.
const PENDING_TIMEOUT: Duration = Duration::from_secs(3600);
/// The capacity of an enrolment stream's response queue, which carries the challenge, status
/// updates while approval is pending, and the final decision.
const RESPONSE_QUEUE_CAPACITY: usize = 4;
/// The enrolment protocol versions that this server supports.
const PROTOCOLS: RangeInclusive<u32> = 2..=2;

/// The implementation of the `EnrolmentService` gRPC service.
pub struct Enrolment {
    server: Server,
    unapproved_limits: Arc<UnapprovedLimits>,
}

impl Enrolment {
    /// Creates the enrolment service for `server`.
    #[must_use]
    pub fn new(server: Server) -> Self {
        Self { server, unapproved_limits: Arc::default() }
    }
}

type EnrolSender = mpsc::Sender<Result<EnrolResponse, Status>>;

muster_proto::impl_service!(
    /// Calls from machines and servers without a certificate.
    impl EnrolmentService for Enrolment {
        type EnrolStream = ResponseStream<EnrolResponse>;
        type JoinServerStream = ResponseStream<JoinServerResponse>;

        async fn enrol(&self, request: Request<Streaming<EnrolRequest>>) -> RpcResult<ResponseStream<EnrolResponse>> {
            let from = caller::address(&request).map(|address| address.to_string()).unwrap_or_default();
            let (responses, stream) = mpsc::channel(RESPONSE_QUEUE_CAPACITY);
            let (server, unapproved_limits) = (self.server.clone(), self.unapproved_limits.clone());
            tokio::spawn(async move {
                let issued = run_enrolment(&server, &unapproved_limits, &from, request.into_inner(), &responses).await;
                send_final_response(issued.map(ResponseMessage::Issued).map(answer), &from, responses, |refused| {
                    answer(ResponseMessage::Refused(refused))
                })
                .await;
            });
            Ok(Response::new(Box::pin(ReceiverStream::new(stream))))
        }

        async fn join_server(
            &self,
            request: Request<Streaming<EnrolRequest>>,
        ) -> RpcResult<ResponseStream<JoinServerResponse>> {
            let from = caller::address(&request).map(|address| address.to_string()).unwrap_or_default();
            let (responses, stream) = mpsc::channel(RESPONSE_QUEUE_CAPACITY);
            let (server, unapproved_limits) = (self.server.clone(), self.unapproved_limits.clone());
            tokio::spawn(async move {
                let admitted =
                    server::run_join(&server, &unapproved_limits, &from, request.into_inner(), &responses).await;
                send_final_response(admitted, &from, responses, server::refusal).await;
            });
            Ok(Response::new(Box::pin(ReceiverStream::new(stream))))
        }
    }
);

/// Increments the authentication failure metric if an enrolment was rejected for a bad token, a bad
/// signed request or a quarantined node. Ignores other reasons.
fn count_authentication_failure(reason: Reason) {
    let failure = match reason {
        Reason::TokenUnknown
        | Reason::TokenSpent
        | Reason::TokenExpired
        | Reason::TokenRevoked
        | Reason::TokenNodeMismatch => AuthenticationFailure::Token,
        Reason::ServerTokenUnknown | Reason::ServerTokenSpent | Reason::ServerTokenExpired => {
            AuthenticationFailure::Token
        }
        Reason::BadStatement | Reason::BadCertificateRequest => AuthenticationFailure::Proof,
        Reason::Locked => AuthenticationFailure::Locked,
        _ => return,
    };
    metrics::authentication_failed(failure);
}

/// The reason why an enrolment ends without a certificate.
enum EnrolError {
    Refused(Refused),
    Failed(Status),
    Disconnected,
}

impl From<Refusal> for EnrolError {
    fn from(refusal: Refusal) -> Self {
        let reason = Reason::from_str_name(refusal.reason_code()).unwrap_or(Reason::Other);
        refused(reason, refusal.to_string(), false)
    }
}

impl From<SignError> for EnrolError {
    fn from(error: SignError) -> Self {
        match error {
            SignError::Refused(refusal) => refusal.into(),
            SignError::Statement(message) => refused(Reason::BadStatement, message, false),
            SignError::Token(message) => refused(Reason::TokenUnknown, message, false),
            SignError::Request(message) => refused(Reason::BadCertificateRequest, message, false),
            other => retry_later(&other.to_string()),
        }
    }
}

/// Sends the final response: the result, a rejection or an error.
async fn send_final_response<A>(
    outcome: Result<A, EnrolError>,
    from: &str,
    responses: mpsc::Sender<Result<A, Status>>,
    refuse: impl FnOnce(Refused) -> A,
) {
    let last = match outcome {
        Ok(last) => Ok(last),
        Err(EnrolError::Refused(refused)) => {
            tracing::info!(reason = refused.reason().as_str_name(), from, "enrolment refused");
            count_authentication_failure(refused.reason());
            Ok(refuse(refused))
        }
        Err(EnrolError::Failed(status)) => Err(status),
        Err(EnrolError::Disconnected) => return,
    };
    let _ = responses.send(last).await;
}

async fn run_enrolment(
    server: &Server,
    unapproved_limits: &UnapprovedLimits,
    from: &str,
    requests: Streaming<EnrolRequest>,
    responses: &EnrolSender,
) -> Result<Issued, EnrolError> {
    let challenged = |challenge| answer(ResponseMessage::Challenge(challenge));
    let (nonce, proof) = handshake(server, requests, responses, challenged).await?;
    let claims = wire::parse_machine(&proof.statement).map_err(SignError::Statement)?;
    unapproved_limits.count_machine(server, from, &proof, &claims)?;
    let csr = claims.csr_der.clone();
    // An old control plane must stop even if its machine is denied or the queue is full.
    let is_told = AtomicBool::new(false);
    let tell_if_superseded = |key: &Digest| {
        let superseded = server.store.read(|state| state.superseded_node(key));
        if let Some((node, removed_ms)) = superseded.filter(|_| !is_told.load(Ordering::Relaxed)) {
            tracing::warn!(%node, from, "a control plane from before a restore is running; telling it to stop");
            let superseded = Superseded { node_id: node.to_string(), removed_ms };
            let sent = responses.try_send(Ok(answer(ResponseMessage::Superseded(superseded))));
            is_told.store(sent.is_ok(), Ordering::Relaxed);
        }
    };
    let enrolled = machine::run(server, &nonce, claims, wire::proof(proof, from), tell_if_superseded).await?;
    if let Some(certificate) = enrolled.certificate.filter(|stored| !signing::is_postdated(server, stored)) {
        return Ok(issued(server, &enrolled.node, certificate));
    }
    let _stream = unapproved_limits.reserve_machine_stream(server, &enrolled.node)?;
    let mut watch = server.store.watch_node(&enrolled.node);
    let closing = Instant::now() + PENDING_TIMEOUT;
    let node = loop {
        if let Some(node) = is_admitted(server, &enrolled.node, &csr)? {
            break node;
        }
        // A machine that boots while a restore is being prepared is superseded only later.
        let key = server.store.read(|state| Some(state.nodes.get(&enrolled.node)?.identity.key));
        key.iter().for_each(tell_if_superseded);
        responses
            .send(Ok(answer(ResponseMessage::Pending(pending(server, &enrolled.node)))))
            .await
            .map_err(|_| EnrolError::Disconnected)?;
        wait_for_change(server, responses, closing, watch.changed()).await?;
    };
    let (_, certificate) = signing::certify(server, node.clone(), None).await?;
    Ok(issued(server, &node, certificate))
}

/// Waits for `changed`, which signals an update to a pending enrolment. Fails if the client
/// disconnects, this server stops or the `closing` deadline passes.
async fn wait_for_change<A>(
    server: &Server,
    responses: &mpsc::Sender<A>,
    closing: Instant,
    changed: impl Future<Output = Result<(), Stopped>>,
) -> Result<(), EnrolError> {
    tokio::select! {
        () = responses.closed() => Err(EnrolError::Disconnected),
        () = server.stopping.cancelled() => Err(EnrolError::Failed(Status::unavailable("the server is stopping"))),
        changed = timeout_at(closing, changed) => match changed {
            Err(_) => Err(retry_later("still pending approval; reconnect to keep waiting")),
            Ok(changed) => changed.map_err(|_stopped| EnrolError::Disconnected),
        },
    }
}

/// Runs the handshake that starts every enrolment: the client sends `Hello`, the server sends a
/// challenge, and the client answers with a signed `Proof`. Drops `requests` afterwards, so later
/// messages are discarded.
async fn handshake<A>(
    server: &Server,
    mut requests: Streaming<EnrolRequest>,
    responses: &mpsc::Sender<Result<A, Status>>,
    challenged: impl FnOnce(Challenge) -> A,
) -> Result<([u8; 32], Proof), EnrolError> {
    let deadline = Instant::now() + PROOF_TIMEOUT;
    let RequestMessage::Hello(Hello { protocol, .. }) = next(&mut requests, deadline).await? else {
        return Err(EnrolError::Failed(Status::invalid_argument("the first enrolment message must be Hello")));
    };
    if !PROTOCOLS.contains(&protocol) {
        let (oldest, newest) = PROTOCOLS.into_inner();
        let next = if protocol > newest { "upgrade the servers first" } else { "install a newer binary on the client" };
        let message = format!(
            "this server supports enrolment protocols {oldest} to {newest}, but the client uses {protocol}: \
                 {next}"
        );
        return Err(refused(Reason::BadStatement, message, false));
    }
    server.require_voter().map_err(SignError::from)?;
    let nonce = machine::nonce().map_err(|err| EnrolError::Failed(Status::internal(err.to_string())))?;
    let challenge = Challenge { nonce: nonce.to_vec(), fleet: server.fleet.to_string() };
    responses.send(Ok(challenged(challenge))).await.map_err(|_| EnrolError::Disconnected)?;
    match next(&mut requests, deadline).await? {
        RequestMessage::Proof(proof) => Ok((nonce, proof)),
        RequestMessage::Hello(_) => {
            Err(EnrolError::Failed(Status::invalid_argument("expected a Proof in reply to the challenge")))
        }
    }
}

async fn next(requests: &mut Streaming<EnrolRequest>, deadline: Instant) -> Result<RequestMessage, EnrolError> {
    match timeout_at(deadline, requests.message()).await {
        Err(_) => Err(EnrolError::Failed(Status::deadline_exceeded("the enrolling machine took too long to answer"))),
        Ok(Err(status)) => Err(EnrolError::Failed(status)),
        Ok(Ok(None)) => Err(EnrolError::Disconnected),
        Ok(Ok(Some(EnrolRequest { message: None }))) => {
            Err(EnrolError::Failed(Status::invalid_argument("the enrolment request is an empty message")))
        }
        Ok(Ok(Some(EnrolRequest { message: Some(message) }))) => Ok(message),
    }
}

/// Returns the node ID of an enrolling machine once it is approved, or `None` while approval is
/// pending. If node `id` no longer exists, looks the machine up by the public key in `csr`. Fails
/// if the machine was denied, quarantined or removed.
fn is_admitted(server: &Server, id: &NodeId, csr: &[u8]) -> Result<Option<NodeId>, EnrolError> {
    server.store.read(|state| {
        // A returning worker continues on this stream, so that its TPM does not have to sign again.
        let worker = || {
            let key = unapproved_limits::key_of(csr)?;
            state.node_of_key(&key).filter(|node| node.is_returning() && node.identity.key == key)
        };
        let Some(node) = state.nodes.get(id).or_else(worker) else {
            let text = "the approval request no longer exists: a user removed it, or the machine continues as another \
                 node; retrying";
            return Err(retry_later(text));
        };
        let refusal = match (&node.locked, &node.approval_status) {
            (Some(reason), _) => Refusal::Locked(reason.clone()),
            (None, ApprovalStatus::Denied(reason)) => Refusal::Denied(reason.clone()),
            (None, ApprovalStatus::Pending { .. }) if node.probed_ms.is_some() => {
                return Err(refused(Reason::Probe, "reconnect immediately to stay in the approval queue".into(), true));
            }
            (None, ApprovalStatus::Pending { .. }) => return Ok(None),
            (None, ApprovalStatus::Admitted(_)) => return Ok(Some(node.id.clone())),
        };
        Err(refusal.into())
    })
}

fn pending(server: &Server, id: &NodeId) -> Pending {
    let (key_fingerprint, message) = server.store.read(|state| {
        state.nodes.get(id).map(|node| (node.identity.key.to_string(), node.message.to_string())).unwrap_or_default()
    });
    Pending { node_id: id.to_string(), key_fingerprint, message }
}

fn issued(server: &Server, id: &NodeId, certificate: Certificate) -> Issued {
    let generation = server.store.read(|state| state.nodes.get(id).map_or(1, |node| node.identity.generation));
    let (urls, anchors) = (server.urls(), server.anchors.get());
    Issued {
        node_id: id.to_string(),
        fleet: server.fleet.to_string(),
        certificate_chain: certificate.chain.into_iter().map(|der| der.0).collect(),
        fleet_root: anchors.root().to_vec(),
        previous_root: anchors.former().map(|former| former.root().to_vec()).unwrap_or_default(),
        node_urls: urls.nodes,
        generation,
        enrolment_urls: urls.enrolment,
    }
}

fn refused(reason: Reason, message: String, retryable: bool) -> EnrolError {
    EnrolError::Refused(Refused { reason: reason.into(), message, retryable })
}

fn retry_later(message: &str) -> EnrolError {
    refused(Reason::Unavailable, message.to_owned(), true)
}

fn answer(message: ResponseMessage) -> EnrolResponse {
    EnrolResponse { message: Some(message) }
}
