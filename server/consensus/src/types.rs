//! openraft's generic types, instantiated for Muster.

use std::collections::BTreeMap;
use std::fmt;
use std::marker::PhantomData;
use std::sync::Arc;

use muster_state::Stamp;
use openraft::RaftTypeConfig;
use openraft::impls::{BoxedErrorSource, InlineBatch, OneshotResponder};
use openraft::vote::leader_id_std;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::codec;
use super::machine::ReplicatedState;
use super::proposal::ProposalHeader;
use super::runtime::Runtime;
use super::state_machine::StateMachine;

/// A server's id in the Raft group. Ids are never reused: a server that lost its disk rejoins with
/// a new one.
pub type ServerId = u64;

/// The network address of a server in the Raft group.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Peer {
    /// The `host:port` of the server's peer listener.
    pub address: String,
}

/// The group's members, by server id.
pub type Peers = BTreeMap<ServerId, Peer>;

/// The openraft type configuration for the state machine `M`.
pub struct TypeConfig<M>(PhantomData<fn() -> M>);

impl<M: ReplicatedState> RaftTypeConfig for TypeConfig<M> {
    type D = Batch<M>;
    /// openraft's response type, which is unused. [`super::pending`] delivers command results to
    /// callers instead.
    type R = ();
    type NodeId = ServerId;
    type Node = Peer;
    type Term = u64;
    type LeaderId = LeaderId;
    type Vote = Vote;
    type Membership = Membership;
    type MembershipEdit = openraft::ChangeMembers<ServerId, Peer>;
    type Payload = Payload<M>;
    type Entry = Entry<M>;
    type Responder<T: Send + 'static> = OneshotResponder<Self, T>;
    type Batch<T: Send + 'static> = InlineBatch<T>;
    type AsyncRuntime = Runtime;
    type ErrorSource = BoxedErrorSource;
}

/// Standard Raft leader ids: each term has at most one leader.
type LeaderId = leader_id_std::LeaderId<u64, ServerId>;
/// The term in a log id.
type Term = leader_id_std::CommittedLeaderId<u64>;

/// An openraft instance for the state machine `M`.
pub type Raft<M> = openraft::Raft<TypeConfig<M>, StateMachine<M>>;
/// The contents of a log entry.
pub type Payload<M> = openraft::EntryPayload<Batch<M>, Membership>;
/// A log entry.
pub type Entry<M> = openraft::Entry<Term, Payload<M>>;
/// A position in the log: term and index.
pub type LogId = openraft::LogId<Term>;
/// A Raft vote: a term and the server voted for.
pub type Vote = openraft::Vote<LeaderId>;
/// The voters and learners of the Raft group.
pub type Membership = openraft::Membership<ServerId, Peer>;
/// A membership and the id of the log entry that introduced it.
pub type StoredMembership = openraft::StoredMembership<Term, Membership>;
/// The metadata of a Raft snapshot.
pub type SnapshotMeta = openraft::SnapshotMeta<Term, Membership>;
/// A Raft snapshot with its data.
pub type Snapshot = openraft::Snapshot<Term, Membership, Vec<u8>>;
/// A receiver of openraft's metrics on the current leader and membership.
pub type ServerMetricsReceiver<M> =
    openraft_rt_tokio::TokioWatchReceiver<openraft::metrics::RaftServerMetrics<TypeConfig<M>>>;
/// openraft's response to a submitted entry.
pub type WriteAnswer<M> = openraft::raft::ClientWriteResult<TypeConfig<M>>;

/// Returns the membership of a group whose only member is the voter `id`.
pub(super) fn single_voter(id: ServerId, peer: Peer) -> Membership {
    Membership::from(Peers::from([(id, peer)]))
}

/// The commands of one log entry, with their timestamp. Cheap to clone.
#[derive(Clone)]
pub struct Batch<M: ReplicatedState> {
    stamp: Stamp,
    parts: Arc<[Part<M>]>,
    json: Arc<str>,
}

/// The commands of one proposal.
pub struct Part<M: ReplicatedState> {
    /// The proposal's id and the Raft term to which it is restricted, if any. `None` if the log
    /// entry has no proposal headers.
    pub header: Option<ProposalHeader>,
    /// The commands, in the order in which they are applied.
    pub commands: Arc<[M::Command]>,
}

impl<M: ReplicatedState> Batch<M> {
    /// Creates a batch. `json` must be the [`codec::batch`] encoding of `stamp` and `parts`; only
    /// `codec` calls this.
    pub(super) fn from_parts(stamp: Stamp, parts: Arc<[Part<M>]>, json: &str) -> Self {
        Self { stamp, parts, json: json.into() }
    }

    /// Returns the timestamp that the leader assigned to the batch.
    #[must_use]
    pub fn stamp(&self) -> Stamp {
        self.stamp
    }

    /// Returns the commands grouped by proposal, in the order in which they are applied.
    #[must_use]
    pub fn parts(&self) -> &[Part<M>] {
        &self.parts
    }

    /// Returns the batch's stable JSON encoding.
    #[must_use]
    pub fn json(&self) -> &str {
        &self.json
    }
}

// Implemented by hand: a derive would require the same traits of `M`, which is only a marker here.

impl<M> Clone for TypeConfig<M> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<M> Copy for TypeConfig<M> {}

impl<M> Default for TypeConfig<M> {
    fn default() -> Self {
        Self(PhantomData)
    }
}

impl<M> PartialEq for TypeConfig<M> {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl<M> Eq for TypeConfig<M> {}

impl<M> PartialOrd for TypeConfig<M> {
    fn partial_cmp(&self, other: &Self) -> Option<std::cmp::Ordering> {
        Some(self.cmp(other))
    }
}

impl<M> Ord for TypeConfig<M> {
    fn cmp(&self, _: &Self) -> std::cmp::Ordering {
        std::cmp::Ordering::Equal
    }
}

impl<M> fmt::Debug for TypeConfig<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("TypeConfig")
    }
}

// Hides the commands: openraft logs entries, and a command may contain data that must not be
// logged.

impl<M: ReplicatedState> fmt::Debug for Batch<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let commands: usize = self.parts.iter().map(|part| part.commands.len()).sum();
        write!(f, "Batch({commands} commands)")
    }
}

impl<M: ReplicatedState> fmt::Display for Batch<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self, f)
    }
}

// openraft's `serde` feature requires these impls. They use the encoding of `codec`.

impl<M: ReplicatedState> Serialize for Batch<M> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&self.json)
    }
}

impl<'de, M: ReplicatedState> Deserialize<'de> for Batch<M> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let json = String::deserialize(deserializer)?;
        codec::parse_batch(&json).map_err(D::Error::custom)
    }
}
