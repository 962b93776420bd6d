//! The requests between servers and their wire format: JSON, with binary attachments for stored
//! data.

use muster_consensus::transport::{AppendRequest, SnapshotChunk, TransferLeaderRequest, VoteRequest};
use muster_consensus::types::{Entry, LogId, SnapshotMeta, Vote};
use muster_consensus::{Peer, Proposal, ReplicatedState, ServerId, codec};
use muster_proto::internal::raft::v1::{Envelope, InvokeRequest, Start as WireStart};
use muster_state::Digest;
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use super::agent_logs::LogRequest;
use super::backend::FileRequest;
use super::start_check::{Announcement, StartId};
use crate::telemetry::metrics::PeerCall;

/// A request from one server to another. The variant determines which servers may send it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum PeerRequest {
    /// A Raft request. It is allowed only after each of the two servers has verified that the other
    /// lost no data across its last restart.
    Raft(RaftRequest),
    /// A request from any member of the group.
    Member(MemberRequest),
    /// Reads the recipient's clock. The servers derive a common time from the clocks of a quorum of
    /// voters.
    ReadClock,
    /// Reports the log position and vote of a server that has just started. The recipient rejects
    /// the sender if the sender has lost entries or votes that it acknowledged earlier.
    AnnounceStart(Announcement),
    /// Asks whether the recipient is the process with the given start id and address. Used to
    /// detect a second process that runs on a copy of a server's data.
    ConfirmStart(StartId, Peer),
}

/// A Raft request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RaftRequest {
    /// `AppendEntries`. The attached entries follow `previous`; without entries it is a heartbeat.
    Append {
        /// The leader's vote.
        vote: Vote,
        /// The id of the entry just before these entries.
        previous: Option<LogId>,
        /// The id of the last committed entry.
        committed: Option<LogId>,
    },
    /// A candidate's vote request.
    Vote(VoteRequest),
    /// A snapshot chunk. The attachments are the snapshot's metadata and the chunk.
    InstallSnapshot {
        /// The leader's vote.
        vote: Vote,
        /// The byte offset of the chunk in the snapshot.
        offset: u64,
        /// Whether this is the last chunk.
        done: bool,
        /// Checksum of the chunk's offset, `done` flag, metadata and data. Detects corruption in
        /// memory, which TLS does not cover.
        sha256: Digest,
    },
    /// Forwards the attached commands to the leader. They are never forwarded a second time.
    Forward,
    /// Asks the leader for the index that a linearizable read must wait for.
    ReadIndex,
    /// A leader's notice of a leadership transfer.
    TransferLeader(TransferLeaderRequest),
    /// A candidate's pre-vote request.
    PreVote(VoteRequest),
}

/// A request that any member of the group may send.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum MemberRequest {
    /// Requests the members' replication status, which only the leader has.
    Progress,
    /// Asks the leader to transfer leadership to the given voter, on behalf of a user who called
    /// another voter.
    HandOver(ServerId),
    /// Reads the log lines of a node's agent, on behalf of a user who called another server.
    ReadLog(LogRequest),
    /// Reads the audit records after this sequence number, so that a server can fetch those that it
    /// missed while it was down.
    ReadAudit(u64),
    /// Reads a chunk of a stored file. The response carries it as its attachment.
    ReadFile(FileRequest),
}

impl PeerRequest {
    /// Returns the request's label in metrics.
    pub(super) fn call(&self) -> PeerCall {
        match self {
            Self::Raft(RaftRequest::Append { .. }) => PeerCall::Append,
            Self::Raft(RaftRequest::Vote(_)) => PeerCall::Vote,
            Self::Raft(RaftRequest::PreVote(_)) => PeerCall::PreVote,
            Self::Raft(RaftRequest::InstallSnapshot { .. }) => PeerCall::InstallSnapshot,
            Self::Raft(RaftRequest::Forward) => PeerCall::Forward,
            Self::Raft(RaftRequest::ReadIndex) => PeerCall::ReadIndex,
            Self::Raft(RaftRequest::TransferLeader(_)) => PeerCall::TransferLeader,
            Self::Member(MemberRequest::Progress) => PeerCall::Progress,
            Self::Member(MemberRequest::HandOver(_)) => PeerCall::HandOver,
            Self::Member(MemberRequest::ReadLog(_)) => PeerCall::ReadLog,
            Self::Member(MemberRequest::ReadAudit(_)) => PeerCall::ReadAudit,
            Self::Member(MemberRequest::ReadFile(FileRequest::EtcdSnapshot { .. })) => PeerCall::EtcdSnapshot,
            Self::Member(MemberRequest::ReadFile(FileRequest::Artifact { .. })) => PeerCall::Artifact,
            Self::ReadClock => PeerCall::ReadClock,
            Self::AnnounceStart(_) => PeerCall::AnnounceStart,
            Self::ConfirmStart(..) => PeerCall::ConfirmStart,
        }
    }

    /// Encodes the request as its wire message.
    pub(super) fn to_wire(&self, envelope: Envelope, attachments: Vec<Vec<u8>>) -> InvokeRequest {
        // Cannot fail: requests contain only numbers and text.
        let json = serde_json::to_vec(self).unwrap_or_default();
        InvokeRequest { envelope: Some(envelope), json, attachments }
    }
}

/// An invalid message from a peer. The error never quotes it: it may contain secrets.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{what} of a peer's message {problem}")]
pub struct Malformed {
    what: &'static str,
    problem: String,
}

impl Malformed {
    /// Returns the error for an unknown request from a newer release.
    pub(super) fn unknown() -> Self {
        Self::wrong("the request", "is not supported by this version")
    }

    pub(super) fn wrong(what: &'static str, problem: impl ToString) -> Self {
        Self { what, problem: problem.to_string() }
    }
}

/// Converts a `StartId`, which identifies one run of a server process, to its protobuf message.
pub fn render_start(start: StartId) -> WireStart {
    WireStart { generation: start.generation, number: start.number }
}

/// Encodes an `AppendEntries` request, with the entries as attachments.
pub fn render_append<M: ReplicatedState>(rpc: &AppendRequest<M>) -> (PeerRequest, Vec<Vec<u8>>) {
    let (vote, previous, committed) = (rpc.vote, rpc.prev_log_id, rpc.leader_commit);
    (
        PeerRequest::Raft(RaftRequest::Append { vote, previous, committed }),
        rpc.entries.iter().map(codec::render_entry).collect(),
    )
}

/// Parses the entries attached to [`RaftRequest::Append`].
///
/// # Errors
/// Fails if an entry cannot be decoded, or if a term decreases, which openraft does not check.
pub fn parse_entries<M: ReplicatedState>(
    previous: Option<LogId>,
    stored: &[Vec<u8>],
) -> Result<Vec<Entry<M>>, Malformed> {
    let (mut before, mut entries) = (previous, Vec::with_capacity(stored.len()));
    for bytes in stored {
        let index = before.map_or(0, |before| before.index.saturating_add(1));
        let entry = codec::parse_entry::<M>(index, bytes).map_err(|error| Malformed::wrong("an entry", error))?;
        if before.is_some_and(|before| entry.log_id < before) {
            return Err(Malformed::wrong("an entry", "has a lower term than the previous entry"));
        }
        before = Some(entry.log_id);
        entries.push(entry);
    }
    Ok(entries)
}

/// Encodes a Raft snapshot chunk, with its metadata and data as attachments.
pub fn render_chunk(chunk: SnapshotChunk) -> (PeerRequest, Vec<Vec<u8>>) {
    let SnapshotChunk { vote, meta, offset, data, done } = chunk;
    let meta = codec::render_meta(&meta);
    let sha256 = checksum(offset, done, &meta, &data);
    (PeerRequest::Raft(RaftRequest::InstallSnapshot { vote, offset, done, sha256 }), vec![meta, data])
}

/// Parses the attachments of [`RaftRequest::InstallSnapshot`]: the snapshot's metadata and the chunk.
///
/// # Errors
/// Fails if the checksum does not match or the metadata cannot be decoded.
pub fn parse_chunk(
    (offset, done, sha256): (u64, bool, Digest),
    attachments: Vec<Vec<u8>>,
) -> Result<(SnapshotMeta, Vec<u8>), Malformed> {
    let damaged = || Malformed::wrong("the snapshot chunk", "is corrupt: checksum mismatch");
    let [meta, data] = attachments.try_into().map_err(|_| damaged())?;
    if checksum(offset, done, &meta, &data) != sha256 {
        return Err(damaged());
    }
    let meta = codec::parse_meta(&meta).map_err(|error| Malformed::wrong("the snapshot metadata", error))?;
    Ok((meta, data))
}

fn checksum(offset: u64, done: bool, meta: &[u8], data: &[u8]) -> Digest {
    let mut hash = Sha256::new();
    hash.update(offset.to_be_bytes());
    hash.update([u8::from(done)]);
    hash.update((meta.len() as u64).to_be_bytes());
    hash.update(meta);
    hash.update(data);
    Digest(hash.finalize().into())
}

/// Parses the proposal attached to [`RaftRequest::Forward`].
///
/// # Errors
/// Fails if the proposal is missing or malformed, or contains an unknown command.
pub fn parse_proposal<M: ReplicatedState>(attachments: &[Vec<u8>]) -> Result<Proposal<M>, Malformed> {
    let [proposal] = attachments else { return Err(Malformed::wrong("the proposal", "is missing")) };
    codec::parse_proposal(proposal).map_err(|error| Malformed::wrong("the proposal", error))
}

#[cfg(test)]
mod tests;
