//! The nodes' API: an instruction reaches its node, and reports come back.

pub(in crate::api) mod instruction;
mod outbox;
mod stream;

use std::{pin::Pin, sync::Arc, time::Duration};

use futures_util::StreamExt as _;
use muster_proto::join::v1::{
    AgentMessage, IssueKubeletCertificateRequest, IssueKubeletCertificateResponse, PutSnapshotResponse, RenewRequest,
    RenewResponse, ServerMessage, SnapshotPiece, TunnelFrame, agent_message::Message as FromAgent, join_service_server::JoinService,
};
use muster_proto::tunnel::{self, Tunnel};
use muster_state::{NodeId, Refusal, State, record::Node};
use tokio::{sync::oneshot, time::timeout};
use tokio_stream::Stream;
use tonic::{Code, Request, Response, Status, Streaming};

use super::{
    caller,
    listener::{Connection, LastHeard},
    status, wire,
};
use crate::{
    operations::{Server, kubelet_certificate, signing, snapshots},
    peers::backend::{CertificateAsk, KubeletCertificateAsk, Renewal, SignError},
};

/// The time limit for an agent's hello. It is the first packet, but a slow link needs seconds.
const HELLO_WITHIN: Duration = Duration::from_secs(30);

/// Why a relay does not serve a control plane. Reports are not signed, and those of a control plane
/// decide which CSRs are approved.
pub(in crate::api) const VOTERS_ONLY: &str =
    "control planes attach to voters only, and this server is a relay: the machine must reach a voter's node port";

/// Checks whether the node was admitted as a control plane.
pub(in crate::api) fn is_control_plane(state: &State, node: &NodeId) -> bool {
    state.nodes.get(node).is_some_and(Node::is_control_plane)
}

/// Refuses a control plane unless this server is a voter. Its agent then tries the next server.
fn require_voter(server: &Server, node: &NodeId) -> Result<(), Status> {
    if server.speaks_to_machines() || !server.ledger.read(|state| is_control_plane(state, node)) {
        return Ok(());
    }
    Err(status::with_reason(Code::Unavailable, VOTERS_ONLY.to_owned(), "NotAVoter"))
}

/// The join service.
pub struct Join {
    /// What the server holds. All streams share it.
    pub server: Arc<Server>,
}

#[tonic::async_trait]
impl JoinService for Join {
    type AttachStream = Pin<Box<dyn Stream<Item = Result<ServerMessage, Status>> + Send>>;

    type TunnelStream = Pin<Box<dyn Stream<Item = Result<TunnelFrame, Status>> + Send>>;

    async fn tunnel(&self, request: Request<Streaming<TunnelFrame>>) -> Result<Response<Self::TunnelStream>, Status> {
        let (caller, server) = (caller::node(&request)?, Arc::clone(&self.server));
        let (id, mut watch) = (caller.id.clone(), server.ledger.watch_node(&caller.id));
        let is_allowed =
            move |state: &State| state.nodes.get(&caller.id).is_some_and(|it| it.may_tunnel() && it.owns_key(&caller.key));
        if server.keys().is_err() || !server.ledger.read(&is_allowed) {
            return Err(Status::failed_precondition("only a joined, unlocked control plane may offer a tunnel to a voter"));
        }
        let revoked = async move {
            let allowed = async { while server.ledger.read(&is_allowed) && watch.changed().await.is_ok() {} };
            server.stopping.run_until_cancelled(allowed).await;
        };
        let (revoked, (sender, frames)) = (futures_util::FutureExt::shared(revoked), tunnel::channel());
        self.server.sessions.offer_tunnel(&id, Tunnel::new(sender, request.into_inner().take_until(revoked.clone())));
        Ok(Response::new(Box::pin(frames.map(Ok).take_until(revoked))))
    }

    async fn attach(&self, request: Request<Streaming<AgentMessage>>) -> Result<Response<Self::AttachStream>, Status> {
        let node = caller::node(&request)?;
        require_voter(&self.server, &node.id)?;
        let heard = request.extensions().get::<Connection>().map_or_else(LastHeard::now, |it| it.heard.clone());
        let mut from_agent = Box::new(request.into_inner());
        let first = tokio::select! {
            () = self.server.stopping.cancelled() => return Err(Status::unavailable("the server is stopping")),
            first = timeout(HELLO_WITHIN, from_agent.message()) => {
                first.map_err(|_| Status::deadline_exceeded("the first message must be Hello, at once"))??
            }
        };
        let Some(AgentMessage { message: Some(FromAgent::Hello(hello)) }) = first else {
            return Err(Status::invalid_argument("the first message must be Hello"));
        };
        let (out, response) = outbox::Outbox::new();
        let session = self.server.sessions.open(&node.id);
        let (server, instance) = (self.server.clone(), hello.instance);
        let line = stream::NodeStream { server, node, session, out, instance, heard, sent_index: 0.into() };
        let (began, begun) = oneshot::channel();
        // In its own task, because this call is cancelled when the caller leaves. An attachment
        // that was recorded must also be recorded as ended.
        tokio::spawn(stream::run(Box::new(line), Box::new(hello), from_agent, began));
        begun.await.map_err(|_| Status::internal("the stream ended before it began"))??;
        Ok(Response::new(Box::pin(response)))
    }

    async fn put_snapshot(&self, request: Request<SnapshotPiece>) -> Result<Response<PutSnapshotResponse>, Status> {
        let piece = wire::snapshot::parse_piece(caller::node(&request)?, request.into_inner());
        snapshots::receive(&self.server, piece).await.map_err(status::of_signing)?;
        Ok(Response::new(PutSnapshotResponse {}))
    }

    async fn issue_kubelet_certificate(
        &self,
        request: Request<IssueKubeletCertificateRequest>,
    ) -> Result<Response<IssueKubeletCertificateResponse>, Status> {
        let node = caller::node(&request)?;
        let IssueKubeletCertificateRequest { attempt, csr_der, signature } = request.into_inner();
        let (csr, signature) = (csr_der.into(), signature.into());
        let ask = KubeletCertificateAsk { node: node.id, key: node.key, attempt, csr, signature };
        let certificate = kubelet_certificate::issue(&self.server, ask).await.map_err(status::of_signing)?;
        Ok(Response::new(IssueKubeletCertificateResponse { certificate_der: certificate.0 }))
    }

    async fn renew(&self, request: Request<RenewRequest>) -> Result<Response<RenewResponse>, Status> {
        let node = caller::node(&request)?;
        let RenewRequest { csr_der, generation, signature, lasting_key, lasting_key_is_mine } = request.into_inner();
        let lasting_key = lasting_key.map(|it| (wire::statement::lasting_key_proof(it), lasting_key_is_mine.into()));
        let (csr, signature) = (csr_der.into(), signature.into());
        let renewal = Some(Renewal { key: node.key, generation, csr, signature, lasting_key });
        let renewed = signing::certify(&self.server, CertificateAsk { node: node.id, renewal }).await;
        let (generation, certificate) = renewed.map_err(of_identity)?;
        let certificate_chain = certificate.chain.into_iter().map(|der| der.0).collect();
        Ok(Response::new(RenewResponse { certificate_chain, generation }))
    }
}

/// A node that was removed or has another key is told that its certificate is not accepted. Only
/// then does its agent enrol again.
fn of_identity(error: SignError) -> Status {
    match error {
        SignError::Refused(Refusal::NotFound { .. }) => {
            Status::permission_denied("this identity is no longer accepted: the node was removed, or has another key")
        }
        error => status::of_signing(error),
    }
}
