//! The peer client's implementation of the Raft [`Transport`].

use std::time::Duration;

use muster_consensus::transport::{
    Append, Appended, Ballot, Installed, SnapshotChunk, Voted, validate_append_response, validate_snapshot_response,
};
use muster_consensus::types::LogId;
use muster_consensus::{
    ForwardError, Forwarded, Machine, Peer, PreVote, Proposal, ReadError, ServerId, Transport, TransportError, codec,
};
use openraft::error::{InstallSnapshotError, RaftError, SnapshotMismatch};
use openraft::raft::{AppendEntriesResponse, VoteResponse};

use super::{Client, Lane, lane};
use crate::peers::rpc::{self, Malformed, PeerRequest, RaftRequest};
use crate::peers::{APPEND_BYTES_MAX, CHUNK_BYTES_MAX};
use crate::web::metrics::PeerCall;

#[async_trait::async_trait]
impl<M: Machine> Transport<M> for Client {
    async fn until_open(&self) {
        self.inner.access.until_allowed().await;
    }

    async fn append_entries(
        &self,
        to: ServerId,
        peer: &Peer,
        rpc: Append<M>,
        within: Duration,
    ) -> Result<Appended, TransportError> {
        let fitting = fitting_entry_count(&rpc);
        if fitting < rpc.entries.len() {
            return Err(TransportError::TooLarge { entries_hint: fitting as u64 });
        }
        let (vote, last) = (rpc.vote, rpc.entries.last().map(|entry| entry.log_id).or(rpc.prev_log_id));
        let (ask, entries) = rpc::render_append::<M>(&rpc);
        let appended = self.ask((to, peer, within), &ask, entries).await?;
        if matches!(&appended, AppendEntriesResponse::PartialSuccess(upto) if *upto > last) {
            return Err(TransportError::Refused("it acknowledged more entries than were sent".to_owned()));
        }
        let appended = validate_append_response(Ok(appended), || self.is_to_voter((to, peer), PeerCall::Append))?;
        let memory = &self.inner.memory;
        match &appended {
            Ok(AppendEntriesResponse::Success) => memory.acknowledged(to, vote, last.map(|id| id.index)),
            Ok(AppendEntriesResponse::PartialSuccess(last)) => memory.acknowledged(to, vote, last.map(|id| id.index)),
            Ok(AppendEntriesResponse::Conflict) => memory.voted(to, vote),
            Ok(AppendEntriesResponse::HigherVote(vote)) => memory.voted(to, *vote),
            Err(_) => {}
        }
        Ok(appended)
    }

    async fn vote(&self, to: ServerId, peer: &Peer, rpc: Ballot, within: Duration) -> Result<Voted, TransportError> {
        let voted: VoteResponse<ServerId> =
            self.ask((to, peer, within), &PeerRequest::Raft(RaftRequest::Vote(rpc)), Vec::new()).await?;
        self.inner.memory.voted(to, voted.vote);
        Ok(Ok(voted))
    }

    async fn pre_vote(
        &self,
        to: ServerId,
        peer: &Peer,
        last: Option<LogId>,
        within: Duration,
    ) -> Result<PreVote, TransportError> {
        self.ask((to, peer, within), &PeerRequest::Raft(RaftRequest::PreVote { last }), Vec::new())
            .await
            .or_else(grant_if_unknown)
    }

    async fn install_snapshot(
        &self,
        to: ServerId,
        peer: &Peer,
        rpc: SnapshotChunk<M>,
        within: Duration,
    ) -> Result<Installed, TransportError> {
        if rpc.data.len() > CHUNK_BYTES_MAX {
            return Err(TransportError::TooLarge { entries_hint: 1 });
        }
        let (vote, last, done) = (rpc.vote, rpc.meta.last_log_id, rpc.done);
        let (ask, attachments) = rpc::render_chunk::<M>(rpc);
        let installed: Result<_, SnapshotMismatch> = self.ask((to, peer, within), &ask, attachments).await?;
        let installed = installed.map_err(|not| RaftError::APIError(InstallSnapshotError::SnapshotMismatch(not)));
        let installed =
            validate_snapshot_response(installed, vote, || self.is_to_voter((to, peer), PeerCall::InstallSnapshot))?;
        if done && installed.as_ref().is_ok_and(|installed| installed.vote == vote) {
            self.inner.memory.acknowledged(to, vote, last.map(|id| id.index));
        }
        Ok(installed)
    }

    async fn forward(
        &self,
        to: ServerId,
        peer: &Peer,
        proposal: Proposal<M>,
        within: Duration,
    ) -> Result<Result<Forwarded, ForwardError>, TransportError> {
        let proposal = codec::render_proposal(&proposal);
        self.ask((to, peer, within), &PeerRequest::Raft(RaftRequest::Forward), vec![proposal]).await
    }

    async fn read_index(
        &self,
        to: ServerId,
        peer: &Peer,
        within: Duration,
    ) -> Result<Result<u64, ReadError>, TransportError> {
        self.ask((to, peer, within), &PeerRequest::Raft(RaftRequest::ReadIndex), Vec::new()).await
    }

    async fn campaign(&self, to: ServerId, peer: &Peer, within: Duration) -> Result<(), TransportError> {
        self.ask((to, peer, within), &PeerRequest::Raft(RaftRequest::Campaign), Vec::new()).await
    }

    async fn read_clock(&self, to: ServerId, peer: &Peer, within: Duration) -> Result<u64, TransportError> {
        self.ask((to, peer, within), &PeerRequest::ReadClock, Vec::new()).await
    }
}

impl Client {
    /// Returns whether the server that responded to this call presented a voter's certificate. If
    /// not, drops the connection, so that the next one sees a new certificate if there is one.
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
        connections.get(key).is_some_and(|kept| kept.connection.is_to_voter())
    }
}

/// Treats a pre-vote as granted by a server that does not support it, so that it cannot prevent an
/// election. Its real vote decides.
fn grant_if_unknown(error: TransportError) -> Result<PreVote, TransportError> {
    if error == TransportError::Refused(Malformed::unknown().to_string()) { Ok(PreVote::Granted) } else { Err(error) }
}

/// Returns how many of the first entries fit in one message. The result is at least 1, even for an
/// entry of the maximum size.
fn fitting_entry_count<M: Machine>(rpc: &Append<M>) -> usize {
    let mut bytes = 0;
    let fits = |entry: &&muster_consensus::types::Entry<M>| {
        bytes += codec::entry_bytes(*entry);
        bytes <= APPEND_BYTES_MAX
    };
    rpc.entries.iter().take_while(fits).count().max(1)
}

#[cfg(test)]
mod tests {
    use tonic::Status;

    use super::*;
    use crate::peers::client::error_from_status;

    #[test]
    fn unsupported_pre_vote_counts_as_granted() {
        // The response of releases without pre-vote.
        let unknown = Status::invalid_argument("the request of a peer's message is not supported by this version");
        assert_eq!(grant_if_unknown(error_from_status(&unknown)), Ok(PreVote::Granted));
        assert!(
            grant_if_unknown(error_from_status(&Status::permission_denied(
                "server 2 is not a voter in this Raft group"
            )))
            .is_err()
        );
        assert!(grant_if_unknown(TransportError::TimedOut).is_err());
    }
}
