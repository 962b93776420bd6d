//! The peer client's implementation of the Raft [`Transport`].

use std::time::Duration;

use muster_consensus::transport::{
    AppendRequest, AppendResponse, SnapshotChunk, TransferLeaderRequest, VoteRequest, VoteResponse,
};
use muster_consensus::{
    ForwardError, Forwarded, Peer, Proposal, ReadError, ReplicatedState, ServerId, Transport, TransportError, codec,
};

use super::{Client, Lane, lane};
use crate::peers::rpc::{self, PeerRequest, RaftRequest};
use crate::telemetry::metrics::PeerCall;

#[async_trait::async_trait]
impl<M: ReplicatedState> Transport<M> for Client {
    async fn until_open(&self) {
        self.inner.access.until_allowed().await;
    }

    async fn append_entries(
        &self,
        to: ServerId,
        peer: &Peer,
        rpc: AppendRequest<M>,
        within: Duration,
    ) -> Result<AppendResponse, TransportError> {
        let (vote, last) = (rpc.vote, rpc.last_log_id());
        let (request, entries) = rpc::render_append::<M>(&rpc);
        let response: AppendResponse = self.invoke((to, peer, within), &request, entries).await?;
        let memory = &self.inner.memory;
        match response.validate(|| self.is_to_voter((to, peer), PeerCall::Append))? {
            AppendResponse::Success => memory.acknowledged(to, vote, last.map(|id| id.index)),
            AppendResponse::Conflict => memory.voted(to, vote),
            AppendResponse::HigherVote(vote) => memory.voted(to, vote),
        }
        Ok(response)
    }

    async fn vote(
        &self,
        to: ServerId,
        peer: &Peer,
        rpc: VoteRequest,
        within: Duration,
    ) -> Result<VoteResponse, TransportError> {
        let voted: VoteResponse =
            self.invoke((to, peer, within), &PeerRequest::Raft(RaftRequest::Vote(rpc)), Vec::new()).await?;
        self.inner.memory.voted(to, voted.vote);
        Ok(voted)
    }

    async fn pre_vote(
        &self,
        to: ServerId,
        peer: &Peer,
        rpc: VoteRequest,
        within: Duration,
    ) -> Result<VoteResponse, TransportError> {
        self.invoke((to, peer, within), &PeerRequest::Raft(RaftRequest::PreVote(rpc)), Vec::new()).await
    }

    async fn install_snapshot(
        &self,
        to: ServerId,
        peer: &Peer,
        rpc: SnapshotChunk,
        within: Duration,
    ) -> Result<AppendResponse, TransportError> {
        let (vote, last, done) = (rpc.vote, rpc.meta.last_log_id, rpc.done);
        let (request, attachments) = rpc::render_chunk(rpc);
        let response: AppendResponse = self.invoke((to, peer, within), &request, attachments).await?;
        if done && response == AppendResponse::Success {
            self.inner.memory.acknowledged(to, vote, last.map(|id| id.index));
        }
        response.validate(|| self.is_to_voter((to, peer), PeerCall::InstallSnapshot))
    }

    async fn forward(
        &self,
        to: ServerId,
        peer: &Peer,
        proposal: Proposal<M>,
        within: Duration,
    ) -> Result<Result<Forwarded, ForwardError>, TransportError> {
        let proposal = codec::render_proposal(&proposal);
        self.invoke((to, peer, within), &PeerRequest::Raft(RaftRequest::Forward), vec![proposal]).await
    }

    async fn read_index(
        &self,
        to: ServerId,
        peer: &Peer,
        within: Duration,
    ) -> Result<Result<u64, ReadError>, TransportError> {
        self.invoke((to, peer, within), &PeerRequest::Raft(RaftRequest::ReadIndex), Vec::new()).await
    }

    async fn transfer_leader(
        &self,
        to: ServerId,
        peer: &Peer,
        rpc: TransferLeaderRequest,
        within: Duration,
    ) -> Result<(), TransportError> {
        self.invoke((to, peer, within), &PeerRequest::Raft(RaftRequest::TransferLeader(rpc)), Vec::new()).await
    }

    async fn read_clock(&self, to: ServerId, peer: &Peer, within: Duration) -> Result<u64, TransportError> {
        self.invoke((to, peer, within), &PeerRequest::ReadClock, Vec::new()).await
    }
}

impl Client {
    /// Returns whether the server that responded to this call presented a voter's certificate. If
    /// not, drops the connection, so that the next connection picks up a newer certificate if the
    /// server has been promoted.
    fn is_to_voter(&self, (to, peer): (ServerId, &Peer), call: PeerCall) -> bool {
        let key = (to, lane(call), self.inner.addresses.resolve(to, peer).address);
        let is_to_voter = self.is_connection_to_voter(&key);
        if !is_to_voter {
            self.inner.connections.lock().remove(&key);
        }
        is_to_voter
    }

    pub(super) fn is_connection_to_voter(&self, key: &(ServerId, Lane, String)) -> bool {
        let connections = self.inner.connections.lock();
        connections.get(key).is_some_and(|cached| cached.connection.is_to_voter())
    }
}
