//! The gRPC API for node agents, which sends each agent the jobs to run and receives its reports.

mod instruction;
mod stream;

use std::{sync::Arc, time::Duration};

use futures_util::{StreamExt as _, TryStreamExt as _};
use muster_proto::join::v1::{
    AgentMessage, ArtifactChunk, GetArtifactFileRequest, GetSnapshotRequest, IssueKubeletCertificateRequest,
    IssueKubeletCertificateResponse, PutSnapshotResponse, RenewRequest, RenewResponse, ServerMessage, SnapshotChunk,
    SnapshotPart, TunnelFrame, agent_message::Message as FromAgent, join_service_server::JoinService,
};
use muster_proto::tunnel::{self, Tunnel};
use muster_state::{Refusal, State};
use tokio::{
    sync::{mpsc, oneshot},
    time::timeout,
};
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Request, Response, Status, Streaming};

use super::kubelet_certificate::{self, KubeletCertificateParams};
use crate::api::admin::{RpcResult, stream::ResponseStream};
use crate::api::{
    caller,
    listener::{Connection, LastActivity},
    status,
};
use crate::{artifacts, enrolment, etcd_backup};
use crate::{
    context::Server,
    enrolment::signing::{self, Renewal},
    peers::backend::SignError,
};

/// The timeout for an agent's first message (`Hello`), which can take seconds to arrive on a slow
/// network.
const HELLO_TIMEOUT: Duration = Duration::from_secs(30);
/// The capacity of the queue of messages to one agent. Each job list is built from the latest
/// state, so a slow agent skips intermediate versions.
const SEND_QUEUE_CAPACITY: usize = 8;

/// The implementation of the `JoinService` gRPC service.
pub struct Join {
    /// The server state, shared by all streams.
    pub server: Arc<Server>,
}

impl Join {
    /// Identifies the calling node. Fails if this server is a learner, so that the agent tries
    /// another server.
    fn caller<T>(&self, request: &Request<T>) -> Result<caller::NodeCaller, Status> {
        self.server.require_voter()?;
        caller::node(request)
    }

    /// Identifies the calling node like [`Self::caller`], for a call that writes to the Raft log. Fails
    /// if the node has used up its budget of writes.
    fn writer<T>(&self, request: &Request<T>) -> Result<caller::NodeCaller, Status> {
        let node = self.caller(request)?;
        // Agents retry after this code.
        let refuse = |_| Status::unavailable("this node has sent too many requests; retry later");
        self.server.budgets.node_writes.take(node.id.as_str(), std::time::Instant::now()).map_err(refuse)?;
        Ok(node)
    }
}

muster_proto::impl_service!(
    /// Calls from enrolled nodes.
    impl JoinService for Join {
        type AttachStream = ResponseStream<ServerMessage>;
        type TunnelStream = ResponseStream<TunnelFrame>;
        type GetSnapshotStream = ResponseStream<SnapshotPart>;
        type GetArtifactFileStream = ResponseStream<ArtifactChunk>;

        async fn tunnel(&self, request: Request<Streaming<TunnelFrame>>) -> RpcResult<ResponseStream<TunnelFrame>> {
            let (caller, server) = (self.caller(&request)?, Arc::clone(&self.server));
            let (id, mut watch) = (caller.id.clone(), server.store.watch_node(&caller.id));
            let is_allowed = move |state: &State| {
                state.nodes.get(&caller.id).is_some_and(|it| it.wants_tunnel() && it.owns_key(&caller.key))
            };
            if !server.store.read(&is_allowed) {
                return Err(Status::failed_precondition(
                    "only a joined control plane that is not locked may forward connections to its cluster",
                ));
            }
            let revoked = async move {
                let allowed = async { while server.store.read(&is_allowed) && watch.changed().await.is_ok() {} };
                server.stopping.run_until_cancelled(allowed).await;
            };
            let (revoked, (sender, frames)) = (futures_util::FutureExt::shared(revoked), tunnel::channel());
            self.server
                .sessions
                .offer_tunnel(&id, Tunnel::new(sender, request.into_inner().take_until(revoked.clone())));
            Ok(Response::new(Box::pin(frames.map(Ok).take_until(revoked))))
        }

        async fn attach(&self, request: Request<Streaming<AgentMessage>>) -> RpcResult<ResponseStream<ServerMessage>> {
            let node = self.writer(&request)?;
            let last_activity =
                request.extensions().get::<Connection>().map_or_else(LastActivity::now, |it| it.last_activity.clone());
            let mut from_agent = request.into_inner();
            let first = tokio::select! {
                () = self.server.stopping.cancelled() => return Err(Status::unavailable("the server is stopping")),
                first = timeout(HELLO_TIMEOUT, from_agent.message()) => {
                    first.map_err(|_| Status::deadline_exceeded("timed out waiting for the agent's Hello message"))??
                }
            };
            let Some(AgentMessage { message: Some(FromAgent::Hello(hello)) }) = first else {
                return Err(Status::invalid_argument("the agent's first message must be Hello"));
            };
            let (out, queued) = mpsc::channel(SEND_QUEUE_CAPACITY);
            let session = self.server.sessions.open(&node.id);
            let (server, instance) = (self.server.clone(), hello.instance);
            let line = stream::NodeStream { server, node, session, out, instance, last_activity, sent_index: 0.into() };
            let (attached_tx, attached_rx) = oneshot::channel();
            // Run in a separate task, because this future is cancelled when the client disconnects.
            // Once a connection is recorded, its end must be recorded too.
            tokio::spawn(stream::run(line, Box::new(hello), from_agent, attached_tx));
            attached_rx.await.map_err(|_| Status::internal("the server failed to record the agent's connection"))??;
            Ok(Response::new(Box::pin(ReceiverStream::new(queued).map_ok(|message| *message))))
        }

        async fn put_snapshot(&self, request: Request<SnapshotChunk>) -> RpcResult<PutSnapshotResponse> {
            let piece = etcd_backup::wire::parse_piece(self.caller(&request)?, request.into_inner());
            etcd_backup::receive(&self.server, piece).await.map_err(status::signing_status)?;
            Ok(Response::new(PutSnapshotResponse {}))
        }

        async fn get_snapshot(&self, request: Request<GetSnapshotRequest>) -> RpcResult<ResponseStream<SnapshotPart>> {
            Ok(etcd_backup::api::download(&self.server, self.writer(&request)?))
        }

        async fn get_artifact_file(
            &self,
            request: Request<GetArtifactFileRequest>,
        ) -> RpcResult<ResponseStream<ArtifactChunk>> {
            artifacts::api::download(&self.server, self.caller(&request)?, request.into_inner()).await
        }

        async fn issue_kubelet_certificate(
            &self,
            request: Request<IssueKubeletCertificateRequest>,
        ) -> RpcResult<IssueKubeletCertificateResponse> {
            let node = self.writer(&request)?;
            let IssueKubeletCertificateRequest { attempt, csr_der } = request.into_inner();
            let params = KubeletCertificateParams { node: node.id, key: node.key, attempt, csr: csr_der.into() };
            let certificate = kubelet_certificate::issue(&self.server, params).await.map_err(status::signing_status)?;
            Ok(Response::new(IssueKubeletCertificateResponse { certificate_der: certificate.0 }))
        }

        async fn renew(&self, request: Request<RenewRequest>) -> RpcResult<RenewResponse> {
            let node = self.writer(&request)?;
            let RenewRequest { csr_der, generation, device_key, sealing_public_key } = request.into_inner();
            let device_key = device_key.map(enrolment::wire::device_key_proof);
            let (csr, sealing_key) = (csr_der.into(), sealing_public_key.into());
            let renewal = Some(Renewal { key: node.key, generation, csr, sealing_key, device_key });
            let renewed = signing::certify(&self.server, node.id, renewal).await;
            let (generation, certificate) = renewed.map_err(identity_status)?;
            let certificate_chain = certificate.chain.into_iter().map(|der| der.0).collect();
            Ok(Response::new(RenewResponse { certificate_chain, generation }))
        }
    }
);

/// Converts a signing error to a status. A removed node gets `PERMISSION_DENIED`, which makes its
/// agent enrol again.
fn identity_status(error: SignError) -> Status {
    match error {
        SignError::Refused(Refusal::NotFound { .. }) => {
            Status::permission_denied("this node certificate is no longer accepted: the node was removed")
        }
        error => status::signing_status(error),
    }
}

#[cfg(test)]
mod tests;
