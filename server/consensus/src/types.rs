//! openraft's generic types, instantiated for Muster.

use std::collections::BTreeMap;
use std::fmt;
use std::io::Cursor;
use std::marker::PhantomData;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use muster_state::Stamp;
use openraft::RaftTypeConfig;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::codec;
use super::machine::Machine;
use super::proposal::ProposalHeader;
use super::runtime::Runtime;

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

impl<M: Machine> RaftTypeConfig for TypeConfig<M> {
    type D = Batch<M>;
    /// Replies do not go through openraft: see [`super::pending`].
    type R = ();
    type NodeId = ServerId;
    type Node = Peer;
    type Entry = openraft::Entry<Self>;
    type SnapshotData = Cursor<Vec<u8>>;
    type AsyncRuntime = Runtime;
    type Responder = openraft::impls::OneshotResponder<Self>;
}

/// An openraft instance for the state machine `M`.
pub type Raft<M> = openraft::Raft<TypeConfig<M>>;
/// A log entry.
pub type Entry<M> = openraft::Entry<TypeConfig<M>>;
/// A position in the log: term and index.
pub type LogId = openraft::LogId<ServerId>;
/// A Raft vote: a term and the server voted for.
pub type Vote = openraft::Vote<ServerId>;
/// The voters and learners of the Raft group.
pub type Membership = openraft::Membership<ServerId, Peer>;
/// A membership and the id of the log entry that introduced it.
pub type StoredMembership = openraft::StoredMembership<ServerId, Peer>;
/// The metadata of a Raft snapshot.
pub type SnapshotMeta = openraft::SnapshotMeta<ServerId, Peer>;
/// A Raft snapshot with its data.
pub type Snapshot<M> = openraft::Snapshot<TypeConfig<M>>;
/// openraft's metrics on the current leader and membership.
pub type ServerMetrics = openraft::metrics::RaftServerMetrics<ServerId, Peer>;
/// openraft's response to a submitted entry.
pub type WriteAnswer<M> = openraft::raft::ClientWriteResult<TypeConfig<M>>;
/// openraft's storage error. Returning one stops openraft's core.
pub type StorageError = openraft::StorageError<ServerId>;

/// The commands of one log entry, with their timestamp. Cheap to clone.
pub struct Batch<M: Machine> {
    stamp: Stamp,
    parts: Arc<[Part<M>]>,
    json: Arc<str>,
    appended: Arc<AtomicBool>,
}

/// The commands of one proposal.
pub struct Part<M: Machine> {
    /// The proposal's header; `None` for a batch that belongs to no client session.
    pub header: Option<ProposalHeader>,
    /// The commands, in the order in which they are applied.
    pub commands: Arc<[M::Command]>,
}

impl<M: Machine> Batch<M> {
    /// Creates a batch. `json` must be the [`codec::batch`] encoding of `stamp` and `parts`; only
    /// `codec` calls this.
    pub(super) fn from_parts(stamp: Stamp, parts: Arc<[Part<M>]>, json: &str) -> Self {
        Self { stamp, parts, json: json.into(), appended: Arc::default() }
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

    /// Records that the batch is in this server's log. From now on it may commit, whatever openraft
    /// returns to the proposer.
    pub(super) fn note_appended(&self) {
        self.appended.store(true, Ordering::Release);
    }

    /// Returns a flag, shared by all clones, that is set once the batch has been appended to this
    /// server's log.
    pub(super) fn appended(&self) -> Arc<AtomicBool> {
        self.appended.clone()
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

impl<M: Machine> Clone for Batch<M> {
    fn clone(&self) -> Self {
        Self { stamp: self.stamp, parts: self.parts.clone(), json: self.json.clone(), appended: self.appended.clone() }
    }
}

// Hides the commands: openraft logs entries, and a command may contain data that must not be
// logged.

impl<M: Machine> fmt::Debug for Batch<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let commands: usize = self.parts.iter().map(|part| part.commands.len()).sum();
        write!(f, "Batch({commands} commands)")
    }
}

// openraft's `serde` feature requires these impls. They use the encoding of `codec`.

impl<M: Machine> Serialize for Batch<M> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&self.json)
    }
}

impl<'de, M: Machine> Deserialize<'de> for Batch<M> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let json = String::deserialize(deserializer)?;
        codec::parse_batch(&json).map_err(D::Error::custom)
    }
}
