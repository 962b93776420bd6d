//! openraft's network traits on top of any [`Transport`]: timeouts, snapshot chunks and conversion
//! of messages and errors.

use std::fmt::Display;
use std::sync::Arc;
use std::time::Duration;

use openraft::errors::{NetworkError, RPCError, ReplicationClosed, StreamingError, Unreachable};
use openraft::network::{RPCOption, RaftNetworkFactory, RaftNetworkV2};
use openraft::raft::{self, AppendError, AppendResult, SnapshotResponse};

use super::codec;
use super::log_progress::LogProgress;
use super::machine::ReplicatedState;
use super::options::SNAPSHOT_CHUNK_BYTES;
use super::peer_liveness::PeerLiveness;
use super::transport::{
    AppendRequest, AppendResponse, SnapshotChunk, TransferLeaderRequest, Transport, TransportError, with_timeout,
};
use super::types::{Peer, ServerId, Snapshot, TypeConfig, Vote};

/// The timeout of an `AppendEntries` request grows by one heartbeat interval per this many payload
/// bytes. With the default timings, this allows for networks as slow as about 10 Mbit/s.
const BYTES_PER_HEARTBEAT: usize = 128 * 1024;

type RpcError<M> = RPCError<TypeConfig<M>>;

/// The factory of openraft's network clients.
pub struct Network<M: ReplicatedState> {
    pub(super) transport: Arc<dyn Transport<M>>,
    pub(super) liveness: PeerLiveness,
    pub(super) log_progress: LogProgress,
}

impl<M: ReplicatedState> RaftNetworkFactory<TypeConfig<M>> for Network<M> {
    type Network = PeerClient<M>;

    async fn new_client(&mut self, to: ServerId, peer: &Peer) -> PeerClient<M> {
        PeerClient {
            to,
            peer: peer.clone(),
            transport: self.transport.clone(),
            liveness: self.liveness.clone(),
            log_progress: self.log_progress.clone(),
        }
    }
}

/// openraft's network client for one peer.
pub struct PeerClient<M: ReplicatedState> {
    to: ServerId,
    peer: Peer,
    transport: Arc<dyn Transport<M>>,
    liveness: PeerLiveness,
    log_progress: LogProgress,
}

impl<M: ReplicatedState> PeerClient<M> {
    /// Awaits `request` for up to `timeout`, and records the result in the peer liveness tracker.
    /// `is_ack` returns whether a response means that the peer accepts this server as leader or
    /// grants it a vote.
    async fn send<R>(
        &self,
        timeout: Duration,
        request: impl Future<Output = Result<R, TransportError>>,
        is_ack: impl FnOnce(&R) -> bool,
    ) -> Result<R, RpcError<M>> {
        let result = with_timeout(timeout, request).await;
        match &result {
            Ok(response) if is_ack(response) => self.liveness.record_ack(self.to),
            Ok(_) => {}
            Err(TransportError::TimedOut) => self.liveness.record_failure(self.to, None),
            Err(error) => self.liveness.record_failure(self.to, Some(error as &dyn Display)),
        }
        result.map_err(rpc_error)
    }

    /// Sends a snapshot chunk by chunk. After an error, openraft starts again from the first one.
    async fn send_snapshot(&self, vote: Vote, snapshot: Snapshot, timeout: Duration) -> Result<Vote, RpcError<M>> {
        let mut offset = 0;
        loop {
            let end = snapshot.snapshot.len().min(offset + SNAPSHOT_CHUNK_BYTES);
            let (data, done) = (snapshot.snapshot[offset..end].to_vec(), end == snapshot.snapshot.len());
            let chunk = SnapshotChunk { vote, meta: snapshot.meta.clone(), offset: offset as u64, data, done };
            let request = self.transport.install_snapshot(self.to, &self.peer, chunk, timeout);
            match self.send(timeout, request, AppendResponse::accepts_leader).await? {
                AppendResponse::Success if done => return Ok(vote),
                AppendResponse::Success => offset = end,
                // openraft would treat any other vote as proof that the snapshot was installed.
                AppendResponse::HigherVote(higher) if higher > vote => return Ok(higher),
                AppendResponse::HigherVote(_) | AppendResponse::Conflict => {
                    return Err(rpc_error(TransportError::Refused("unexpected snapshot chunk".to_owned())));
                }
            }
        }
    }
}

/// Converts a transport error to openraft's RPC error. A timeout becomes `Network`, which openraft
/// retries immediately at first. Any other error becomes `Unreachable`, which makes openraft back
/// off.
fn rpc_error<M: ReplicatedState>(error: TransportError) -> RpcError<M> {
    match error {
        TransportError::TimedOut => NetworkError::new(&error).into(),
        _ => Unreachable::new(&error).into(),
    }
}

impl<M: ReplicatedState> RaftNetworkV2<TypeConfig<M>> for PeerClient<M> {
    type SnapshotData = Vec<u8>;

    async fn append_entries(
        &mut self,
        rpc: AppendRequest<M>,
        option: RPCOption,
    ) -> Result<AppendResult<TypeConfig<M>>, RpcError<M>> {
        let bytes: usize = rpc.entries.iter().map(codec::entry_bytes).sum();
        let timeout = option.hard_ttl().saturating_mul(u32::try_from(1 + bytes / BYTES_PER_HEARTBEAT).unwrap_or(1));
        let (previous, last) = (rpc.prev_log_id, rpc.last_log_id());
        let request = async {
            if let Some(committed) = rpc.leader_commit {
                self.log_progress.wait_durable(committed.index).await;
            }
            // The commit index is not enough: it stays durable while only one follower keeps up.
            self.log_progress.wait_while_hung().await;
            self.transport.append_entries(self.to, &self.peer, rpc, timeout).await
        };
        match (self.send(timeout, request, AppendResponse::accepts_leader).await?, previous) {
            (AppendResponse::Success, _) => Ok(Ok(last)),
            (AppendResponse::HigherVote(vote), _) => Ok(Err(AppendError::HigherVote(vote))),
            (AppendResponse::Conflict, Some(log_id)) => Ok(Err(AppendError::Conflict { log_id, hint: None })),
            // Only a faulty peer responds like this, and openraft would panic.
            (AppendResponse::Conflict, None) => {
                Err(rpc_error(TransportError::Refused("invalid log conflict before the first entry".to_owned())))
            }
        }
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: Snapshot,
        cancel: impl Future<Output = ReplicationClosed> + Send + 'static,
        option: RPCOption,
    ) -> Result<SnapshotResponse<TypeConfig<M>>, StreamingError<TypeConfig<M>>> {
        tokio::select! {
            biased;
            closed = cancel => Err(closed.into()),
            vote = self.send_snapshot(vote, snapshot, option.hard_ttl()) => Ok(SnapshotResponse { vote: vote? }),
        }
    }

    async fn vote(
        &mut self,
        rpc: raft::VoteRequest<TypeConfig<M>>,
        option: RPCOption,
    ) -> Result<raft::VoteResponse<TypeConfig<M>>, RpcError<M>> {
        let request = self.transport.vote(self.to, &self.peer, rpc.into(), option.hard_ttl());
        self.send(option.hard_ttl(), request, |response| response.granted).await.map(Into::into)
    }

    async fn pre_vote(
        &mut self,
        rpc: raft::VoteRequest<TypeConfig<M>>,
        option: RPCOption,
    ) -> Result<raft::VoteResponse<TypeConfig<M>>, RpcError<M>> {
        // A granted pre-vote is not binding, so it does not count as an acknowledgement.
        let request = self.transport.pre_vote(self.to, &self.peer, rpc.into(), option.hard_ttl());
        with_timeout(option.hard_ttl(), request).await.map(Into::into).map_err(rpc_error)
    }

    async fn transfer_leader(
        &mut self,
        rpc: raft::TransferLeaderRequest<TypeConfig<M>>,
        option: RPCOption,
    ) -> Result<raft::TransferLeaderResponse<TypeConfig<M>>, RpcError<M>> {
        let rpc = TransferLeaderRequest {
            vote: *rpc.from_leader(),
            to: *rpc.to_node_id(),
            last_log_id: rpc.last_log_id().copied(),
        };
        let request = self.transport.transfer_leader(self.to, &self.peer, rpc, option.hard_ttl());
        with_timeout(option.hard_ttl(), request).await.map(Ok).map_err(rpc_error)
    }
}
