//! The gRPC service for requests from other Muster servers. It authorises each request, then passes
//! it to Raft or to the rest of the server.

use std::collections::BTreeMap;
use std::sync::Arc;

use muster_consensus::transport::{AppendRequest, SnapshotChunk};
use muster_consensus::{
    ForwardError, Forwarded, Peer, PeerError, PeerHandle, ReplicatedState, Sender, ServerId, codec,
};
use muster_proto::internal::raft::v1::{
    Envelope, InvokeRequest, InvokeResponse, TunnelRequest,
    peer_service_server::{PeerService, PeerServiceServer},
};
use muster_proto::join::v1::TunnelFrame;
use muster_proto::tunnel::{self, Tunnel};
use muster_state::Refusal;
use muster_state::version::FIRST;
use muster_storage::process;
use muster_trust::Role;
use prost::Message as _;
use serde::Serialize;
use tokio::sync::mpsc;
use tokio_stream::StreamExt as _;
use tokio_util::sync::CancellationToken;
use tonic::{Request, Response, Status, Streaming};

use super::agent_logs;
use super::backend::{Backend, ServerInfo};
use super::client::Client;
use super::exchange::{ResponseStream, serve_stream};
use super::raft_access::RaftAccess;
use super::rpc::{self, Malformed, MemberRequest, PeerRequest, RaftRequest};
use super::start_check::{Announcement, PeerHistories, StartAnswer, StartId, StartRejection};
use super::{MESSAGE_BYTES_MAX, PROCESS_REPLACED, TUNNEL_REQUEST};
use crate::sessions::Sessions;

/// The caller, as authenticated by TLS. The listener adds it to each request; requests without it
/// are refused.
#[derive(Clone, Debug)]
pub struct Caller(pub Arc<muster_trust::Peer>);

/// The gRPC service that handles requests from other servers.
#[derive(Clone)]
pub struct PeerServer<M: ReplicatedState> {
    /// The fleet's id.
    pub fleet: String,
    /// This server's id.
    pub id: ServerId,
    /// The handler for Raft messages.
    pub consensus: PeerHandle<M>,
    /// The client for calls to other servers.
    pub client: Client,
    /// The peers with which Raft messages may be exchanged.
    pub access: RaftAccess,
    /// The Raft votes and log entries that each peer has acknowledged. Used to detect data loss
    /// when a peer restarts.
    pub memory: PeerHistories,
    /// The handler for requests outside Raft.
    pub backend: Arc<dyn Backend>,
    /// Decides whether a server may forward a command, given its id and whether it is a voter. See
    /// [`super::forwarding::may_forward`].
    pub may_forward: fn(ServerId, bool, &M::Command) -> bool,
    /// The sessions of the agents connected to this server, with their logs and tunnels.
    pub sessions: Sessions,
    /// Identifies this run of the server process.
    pub start: StartId,
    /// Receives the id and address of any second process that claims to be an already running
    /// server.
    pub copies: mpsc::Sender<(ServerId, Peer)>,
    /// Ends all open streams when cancelled.
    pub stop: CancellationToken,
}

/// Builds the gRPC service for the peer listener, with its message size limits.
pub fn service<M: ReplicatedState>(server: PeerServer<M>) -> PeerServiceServer<impl PeerService> {
    PeerServiceServer::new(server)
        .max_decoding_message_size(MESSAGE_BYTES_MAX)
        .max_encoding_message_size(MESSAGE_BYTES_MAX)
}

muster_proto::impl_service!(
    /// Calls from other servers.
    impl<M: ReplicatedState> PeerService for PeerServer<M> {
        type InvokeStreamStream = ResponseStream<InvokeResponse>;
        type TunnelStream = ResponseStream<TunnelFrame>;

        async fn tunnel(
            &self,
            request: Request<Streaming<TunnelFrame>>,
        ) -> Result<Response<ResponseStream<TunnelFrame>>, Status> {
            let encoded = request.metadata().get_bin(TUNNEL_REQUEST).and_then(|value| value.to_bytes().ok());
            let tunnel_request = encoded.and_then(|bytes| TunnelRequest::decode(bytes).ok()).unwrap_or_default();
            let caller = request.extensions().get::<Caller>();
            let member = self.member(self.sender(caller, tunnel_request.envelope.as_ref())?)?;
            if !member.votes || !caller.is_some_and(|caller| caller.0.votes) {
                return Err(Status::permission_denied("only a voter may use an agent's tunnel"));
            }
            let idle = self.sessions.claim_tunnel(&tunnel_request.node.as_str().into()).await;
            let idle = idle.ok_or_else(|| Status::not_found("the node's agent has no unused tunnel to this server"))?;
            let (sender, frames) = tunnel::channel();
            tokio::spawn(
                self.stop.clone().run_until_cancelled_owned(idle.splice(Tunnel::new(sender, request.into_inner()))),
            );
            Ok(Response::new(Box::pin(frames.map(Ok))))
        }

        async fn invoke(&self, request: Request<InvokeRequest>) -> Result<Response<InvokeResponse>, Status> {
            let caller = request.extensions().get::<Caller>().cloned();
            self.answer(caller, request.into_inner()).await.map(Response::new)
        }

        async fn invoke_stream(
            &self,
            request: Request<Streaming<InvokeRequest>>,
        ) -> Result<Response<ResponseStream<InvokeResponse>>, Status> {
            let server = Arc::new(self.clone());
            let answer = move |caller, question| {
                let server = server.clone();
                async move { server.answer(caller, question).await }
            };
            Ok(serve_stream(request, self.stop.clone(), answer))
        }
    }
);

impl<M: ReplicatedState> PeerServer<M> {
    async fn answer(&self, caller: Option<Caller>, question: InvokeRequest) -> Result<InvokeResponse, Status> {
        let InvokeRequest { envelope, json, attachments } = question;
        let (caller, envelope) = (caller.as_ref(), envelope.as_ref());
        let from = self.sender(caller, envelope)?;
        let peer_request = serde_json::from_slice(&json);
        match peer_request.map_err(|_| malformed(Malformed::unknown()))? {
            PeerRequest::Raft(peer_request) => {
                self.check_raft_sender(from, envelope)?;
                let votes = caller.is_some_and(|caller| caller.0.votes);
                if votes {
                    self.check_unknown_voter(from)?;
                }
                self.handle_raft(Sender { id: from, votes }, peer_request, attachments).await
            }
            PeerRequest::Member(peer_request) => self.handle_member(from, peer_request).await,
            PeerRequest::ReadClock => json_response(&self.consensus.clock(from).map_err(refused)?),
            PeerRequest::AnnounceStart(announcement) => {
                let advertised = address(envelope);
                let verdict = self.check_start(from, &announcement, &advertised).await;
                let generation = announcement.start.generation;
                tracing::info!(from, at = advertised.address, generation, ?verdict, "peer announced its start");
                json_response(&(verdict, self.member_addresses()))
            }
            PeerRequest::ConfirmStart(start, at) => {
                let own = start == self.start;
                if !own && !self.backend.approval_status(from).removed {
                    self.report_duplicate(self.id, at);
                }
                json_response(&own)
            }
        }
    }

    async fn handle_raft(
        &self,
        from: Sender,
        peer_request: RaftRequest,
        attachments: Vec<Vec<u8>>,
    ) -> Result<InvokeResponse, Status> {
        match peer_request {
            RaftRequest::Append { vote, previous, committed } => {
                // The entries need a newer binary: the upgrade was finished while this server ran
                // an older one. Exit only if a voter sent them, so that a learner cannot stop a
                // voter this way.
                if let (true, Err(newer)) = (from.votes, codec::check_versions(&attachments)) {
                    process::end(&newer.to_string());
                }
                let entries = rpc::parse_entries::<M>(previous, &attachments).map_err(malformed)?;
                let (prev_log_id, leader_commit) = (previous, committed);
                let rpc = AppendRequest::<M> { vote, prev_log_id, entries, leader_commit };
                let appended = self.consensus.append_entries(from, rpc).await.map_err(refused)?;
                self.memory.voted(from.id, vote);
                json_response(&appended)
            }
            RaftRequest::Vote(rpc) => {
                let vote = rpc.vote;
                let voted = self.consensus.vote(from, rpc).await.map_err(refused)?;
                self.memory.voted(from.id, vote);
                json_response(&voted)
            }
            // The sender has not stored this vote, so it is not recorded.
            RaftRequest::PreVote(rpc) => json_response(&self.consensus.pre_vote(from, rpc).await.map_err(refused)?),
            RaftRequest::InstallSnapshot { vote, offset, done, sha256 } => {
                // Report data loss, not a bad request: a retry may arrive intact.
                let chunk = rpc::parse_chunk((offset, done, sha256), attachments);
                let (meta, data) = chunk.map_err(|error| Status::data_loss(error.to_string()))?;
                let chunk = SnapshotChunk { vote, meta, offset, data, done };
                json_response(&self.consensus.install_snapshot(from, chunk).await.map_err(refused)?)
            }
            RaftRequest::Forward => json_response(&self.handle_forward(from.id, &attachments).await?),
            RaftRequest::ReadIndex => json_response(&self.consensus.read_index(from.id).await.map_err(refused)?),
            RaftRequest::TransferLeader(rpc) => {
                json_response(&self.consensus.transfer_leader(from, rpc).await.map_err(refused)?)
            }
        }
    }

    async fn handle_forward(
        &self,
        from: ServerId,
        attachments: &[Vec<u8>],
    ) -> Result<Result<Forwarded, ForwardError>, Status> {
        let proposal = rpc::parse_proposal::<M>(attachments).map_err(malformed)?;
        let ServerInfo { votes, state_version: in_force, .. } = self.member(from)?;
        if proposal.id.server != from {
            return Err(Status::permission_denied("a server may forward only its own Raft proposals"));
        }
        if !proposal.commands().iter().all(|command| (self.may_forward)(from, votes, command)) {
            tracing::warn!(from, votes, "refused a command that this server may not forward");
            // Unlike other rejections this one is final, so that the sender does not retry until
            // its callers time out.
            return Ok(Err(ForwardError::Malformed));
        }
        // Commands of a newer version would stop servers that do not support them. The sender may
        // just have learned of a finished upgrade first, so it may retry.
        let needed = proposal.commands().iter().map(M::needed).max().unwrap_or(FIRST);
        if needed > in_force.max(FIRST) {
            return Err(Status::unavailable(Refusal::NotYet { needed, in_force }.to_string()));
        }
        self.consensus.forward(from, proposal).await.map_err(refused)
    }

    async fn handle_member(&self, from: ServerId, peer_request: MemberRequest) -> Result<InvokeResponse, Status> {
        let votes = self.member(from)?.votes;
        // Only users trigger these requests, and a learner serves no users.
        if !votes && matches!(peer_request, MemberRequest::HandOver(_) | MemberRequest::ReadLog(_)) {
            return Err(Status::permission_denied(format!(
                "server {from} is not a voter, so it cannot send requests on behalf of users"
            )));
        }
        match peer_request {
            MemberRequest::ReadFile(peer_request) => {
                let (outcome, attachment) = match self.backend.read_file(from, peer_request).await {
                    Ok(chunk) => (Ok(()), chunk.0),
                    Err(error) => (Err(error), Vec::new()),
                };
                Ok(InvokeResponse { attachment, ..json_response(&outcome)? })
            }
            MemberRequest::Progress => json_response(&self.backend.progress()),
            MemberRequest::HandOver(next) => {
                tracing::info!(from, next, "peer requested a leadership transfer");
                json_response(&self.backend.request_leader_transfer(next).await)
            }
            MemberRequest::ReadAudit(after) => match self.backend.audit_records(after).await {
                Ok(records) => json_response(&records),
                // Not an empty list: the caller would conclude that the records are lost.
                Err(error) => Err(Status::unavailable(error.to_string())),
            },
            MemberRequest::ReadLog(peer_request) => {
                json_response(&agent_logs::read(&self.sessions, self.start.generation, &peer_request).await)
            }
        }
    }

    /// Rejects Raft messages from a peer that has not yet verified that this server lost no data
    /// across its restart. Also rejects them from a process whose server id another process has
    /// taken over.
    fn check_raft_sender(&self, from: ServerId, envelope: Option<&Envelope>) -> Result<(), Status> {
        if !self.access.allows(from) {
            // A removed server is not asked to accept this server's start.
            if !self.backend.approval_status(from).removed {
                self.client.addresses().hint(from, address(envelope));
                self.access.called_by(from);
            }
            return Err(Status::unavailable("this server is starting and has not been accepted by its peers yet"));
        }
        let start = envelope.and_then(|envelope| envelope.start);
        let start = start.ok_or_else(|| malformed(Malformed::wrong("the start", "is missing")))?;
        if !self.memory.accept_message_from(from, StartId { generation: start.generation, number: start.number }) {
            self.report_duplicate(from, address(envelope));
            return Err(Status::new(
                PROCESS_REPLACED,
                format!("another process has replaced this one as server {from}"),
            ));
        }
        Ok(())
    }

    /// Rejects a sender from outside the Raft group while this server knows a leader.
    ///
    /// A server without a leader may be lagging, and must be able to follow a leader that it does
    /// not know yet. At other times, unknown senders are a risk: a removed voter could issue itself
    /// a certificate for any unused id.
    fn check_unknown_voter(&self, from: ServerId) -> Result<(), Status> {
        if !self.consensus.members().contains_key(&from) && self.backend.has_known_leader() {
            return Err(refused(PeerError::NotAMember { from }));
        }
        Ok(())
    }

    /// Decides whether a starting peer may take part in Raft. The peer is rejected if it has lost
    /// acknowledged data, or if another process is still running with its id.
    async fn check_start(&self, from: ServerId, announcement: &Announcement, advertised: &Peer) -> StartAnswer {
        let logged = self.consensus.members().remove(&from).map(|member| member.peer);
        if let Some(logged) = logged.as_ref().filter(|_| !self.memory.is_current_start(from, announcement.start)) {
            let before = self.client.addresses().resolve(from, logged);
            if let Ok(false) = self.client.confirm_start(from, &before, (announcement.start, advertised)).await {
                return StartAnswer::Refused(StartRejection::Running { address: before.address });
            }
            // A sole voter sends no acknowledgements, so compare with the committed entries that
            // this learner has received from it.
            let log_end = announcement.last_index.unwrap_or(0);
            if let Some(acknowledged) = self.consensus.committed_alone_by(from).filter(|index| *index > log_end) {
                return StartAnswer::Refused(StartRejection::LostLog { log_end, acknowledged });
            }
        }
        let verdict = self.memory.check_announcement(from, announcement, self.backend.approval_status(from));
        if verdict == StartAnswer::Accepted {
            self.client.addresses().confirm(from, logged.as_ref(), advertised);
        }
        verdict
    }

    fn report_duplicate(&self, server: ServerId, at: Peer) {
        // If the queue is full, a report is already pending, and the copy will call again.
        let _ = self.copies.try_send((server, at));
    }

    /// Returns the best known address of each member.
    fn member_addresses(&self) -> BTreeMap<ServerId, Peer> {
        let members = self.consensus.members().into_iter();
        members.map(|(id, member)| (id, self.client.addresses().resolve(id, &member.peer))).collect()
    }

    /// Checks that the fleet, sender and recipient named in a message match the caller's
    /// certificate and this server. Returns the sender's id.
    fn sender(&self, caller: Option<&Caller>, envelope: Option<&Envelope>) -> Result<ServerId, Status> {
        let caller = caller.filter(|caller| caller.0.spiffe.role() == Role::Server);
        let caller = &caller.ok_or_else(|| Status::unauthenticated("this call needs a server's certificate"))?.0.spiffe;
        let envelope =
            envelope.ok_or_else(|| Status::invalid_argument("the peer's message has no `envelope` field"))?;
        let Envelope { fleet, from, to, .. } = envelope;
        if *fleet != self.fleet || caller.fleet() != self.fleet {
            return Err(Status::permission_denied("the peer's message is for another fleet"));
        }
        if caller.id() != from.to_string() {
            let why = format!(
                "the certificate is for server {}, but the message claims to be from server {from}",
                caller.id()
            );
            return Err(Status::permission_denied(why));
        }
        if *to != self.id {
            let why = format!("the message is for server {to}, but this is server {}", self.id);
            return Err(Status::failed_precondition(why));
        }
        Ok(*from)
    }

    /// Rejects a server that is not a member of the group, or is being removed.
    fn member(&self, from: ServerId) -> Result<ServerInfo, Status> {
        let approval_status = self.backend.approval_status(from);
        if approval_status.member && !approval_status.removed {
            return Ok(approval_status);
        }
        Err(Status::permission_denied(format!("server {from} is not a member of this fleet's Raft group")))
    }
}

/// Returns the peer address that the sender included in its message's `Envelope` header.
fn address(envelope: Option<&Envelope>) -> Peer {
    Peer { address: envelope.map(|envelope| envelope.address.clone()).unwrap_or_default() }
}

fn json_response(answer: &impl Serialize) -> Result<InvokeResponse, Status> {
    let json = serde_json::to_vec(answer).map_err(|error| Status::internal(error.to_string()))?;
    Ok(InvokeResponse { json, attachment: Vec::new() })
}

fn malformed(error: Malformed) -> Status {
    Status::invalid_argument(error.to_string())
}

fn refused(error: PeerError) -> Status {
    match error {
        PeerError::NotAMember { .. } | PeerError::NotAVoter { .. } | PeerError::NotItsOwn { .. } => {
            Status::permission_denied(error.to_string())
        }
        PeerError::Gap { .. } | PeerError::MalformedSnapshot => Status::invalid_argument(error.to_string()),
        PeerError::Stopped => Status::unavailable(error.to_string()),
    }
}
