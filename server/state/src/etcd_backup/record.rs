//! Metadata of a cluster's etcd snapshots. The snapshot files are on the servers' disks, never in
//! the state.

use std::collections::BTreeSet;

use muster_model::etcd::DataIdentity;
use serde::{Deserialize, Serialize};

use crate::{
    Digest, NodeName,
    message::Message,
    record::{Cluster, Drill, Generation, SealedSecret},
};

/// The etcd snapshots of one cluster. Times are in Unix milliseconds.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Snapshots {
    /// The retained snapshots, oldest first.
    pub kept: Vec<Snapshot>,
    /// The encryption key pair of the etcd snapshot that is in progress, if any.
    pub pending: Option<SnapshotKey>,
    /// When a snapshot was last requested, or 0 if never.
    pub requested_ms: u64,
    /// The number of consecutive failed snapshots.
    pub failures: u32,
    /// The error of the last snapshot. Empty if it succeeded.
    pub problem: Message,
    /// Copies of the configuration generations that the retained snapshots refer to.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub generations: Vec<Generation>,
    /// The last snapshot without quorum that was not kept, because a newer one existed.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub discarded: Option<DiscardedSnapshot>,
    /// The last result for the newest snapshot that has had a restore drill. It outlasts that snapshot.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub last_drill: Option<Drill>,
    /// When the last restore drill was requested, or 0 if never.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub drill_started_ms: u64,
    /// The number of restore drills that were requested.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub drills_started: u32,
}

/// A snapshot without quorum whose revision was below that of the cluster's newest snapshot.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DiscardedSnapshot {
    /// The ID of the snapshot's key.
    pub id: String,
    /// The etcd revision of the snapshot.
    pub revision: u64,
}

/// The key pair that encrypts one etcd snapshot.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SnapshotKey {
    /// The X25519 public key, as 64 hexadecimal digits. It also names the snapshot's file.
    pub id: String,
    /// The private key, sealed.
    pub secret: SealedSecret,
}

/// An etcd snapshot that a server has received.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Snapshot {
    /// The snapshot's sequence number within its cluster, counted from 1.
    pub number: u64,
    /// The key that decrypts the snapshot file, sealed with a data key of the fleet.
    pub key: SnapshotKey,
    /// When the snapshot was requested, in Unix milliseconds. It contains everything that was
    /// written before that, unless `without_quorum` is set.
    pub taken_ms: u64,
    /// The control-plane node that took the snapshot.
    pub node: NodeName,
    /// The snapshot's size, checksum and etcd revision.
    pub content: SnapshotContent,
    /// The number of the configuration generation that was published when the snapshot was stored.
    /// See [`Cluster::snapshot_generation`].
    pub generation: u64,
    /// Whether the snapshot was taken without requiring that its etcd member had quorum.
    pub without_quorum: bool,
    /// The servers that have reported having a copy. Some may have been removed since, so read this
    /// with [`State::holders`](crate::State::holders).
    pub servers: BTreeSet<u64>,
    /// Whether the snapshot holds other or older data than the cluster had before it.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub suspect: bool,
    /// The reasons why the snapshot must not be pruned.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub pins: BTreeSet<Pin>,
    /// The result of its last restore drill.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub drill: Option<Drill>,
}

/// The snapshot metadata that a control-plane node has sent and signed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SnapshotContent {
    /// The size of the encrypted file, in bytes.
    pub bytes: u64,
    /// The SHA-256 of the encrypted file.
    pub sha256: Digest,
    /// The etcd revision of the snapshot.
    pub revision: u64,
    /// The version of the node's API server, such as `v1.36.2`.
    pub kubernetes_version: String,
    /// The etcd version of the data, such as `3.6.5`.
    pub etcd_version: String,
    /// Whether the snapshot is a fake one from a simulated machine.
    pub simulated: bool,
    /// The names of the PKI files, such as `ca.crt`, for which Muster stores a different key than
    /// the snapshot contains.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub stale_pki: Vec<String>,
    /// The identity of the snapshot's data.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub identity: DataIdentity,
}

impl Cluster {
    /// Returns the configuration generation that was published when `snapshot` was stored.
    pub fn snapshot_generation(&self, snapshot: &Snapshot) -> Option<&Generation> {
        self.snapshots.generations.iter().find(|generation| generation.number == snapshot.generation)
    }

    /// Returns why the nodes would no longer fit the ConfigMaps in `snapshot`, so that it cannot be restored.
    pub fn why_outdated(&self, snapshot: &Snapshot) -> Option<Message> {
        if snapshot.taken_ms < self.configuration.converted_ms {
            return Some(crate::message::msg::snapshot_precedes_conversion(&snapshot.number));
        }
        let endpoint = &self.snapshot_generation(snapshot)?.settings.endpoint;
        (*endpoint != self.configuration.published.settings.endpoint)
            .then(|| crate::message::msg::snapshot_has_other_endpoint(&snapshot.number, endpoint))
    }
}

impl Snapshots {
    /// Returns the snapshots that are not suspect, oldest first.
    pub fn good(&self) -> impl DoubleEndedIterator<Item = &Snapshot> {
        self.kept.iter().filter(|snapshot| !snapshot.suspect)
    }

    /// Drops the snapshots for which `should_keep` returns `false`, and the configuration
    /// generations that only they referred to.
    pub fn retain(&mut self, should_keep: impl FnMut(&Snapshot) -> bool) {
        self.kept.retain(should_keep);
        self.generations.retain(|generation| self.kept.iter().any(|it| it.generation == generation.number));
    }

    /// Returns the keys of all snapshots, including the pending one.
    pub fn keys(&self) -> impl Iterator<Item = &SnapshotKey> {
        self.kept.iter().map(|snapshot| &snapshot.key).chain(&self.pending)
    }

    pub(crate) fn secret_mut(&mut self, id: &str) -> Option<&mut SealedSecret> {
        let mut keys = self.kept.iter_mut().map(|snapshot| &mut snapshot.key).chain(&mut self.pending);
        keys.find(|key| key.id == id).map(|key| &mut key.secret)
    }
}

/// The reason why a snapshot is pinned.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, strum::Display)]
#[strum(serialize_all = "lowercase")]
pub enum Pin {
    /// A user has pinned it.
    User,
    /// It was taken before the cluster's last Kubernetes upgrade or conversion.
    Upgrade,
}
