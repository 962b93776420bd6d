//! Metadata of a cluster's etcd snapshots. The snapshot files are on the servers' disks, never in
//! the state.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::record::SealedSecret;
use crate::{Digest, NodeName, message::Message};

/// The etcd snapshots of one cluster. Times are in Unix milliseconds.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Snapshots {
    /// The retained snapshots, oldest first.
    pub kept: Vec<Snapshot>,
    /// The encryption key pair of the etcd snapshot that is in progress, if any.
    pub pending: Option<SnapshotKey>,
    /// When a snapshot was last requested, or 0 if never.
    pub asked_ms: u64,
    /// The number of consecutive failed snapshots.
    pub failures: u32,
    /// The error of the last snapshot. Empty if it succeeded.
    pub problem: Message,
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
    /// written before that.
    pub taken_ms: u64,
    /// The control-plane node that took the snapshot.
    pub node: NodeName,
    /// The snapshot's size, checksum and etcd revision.
    pub content: SnapshotContent,
    /// The servers that have reported having a copy. Some may have been removed since, so read this
    /// with [`State::holders`](crate::State::holders).
    pub servers: BTreeSet<u64>,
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
    /// Whether the snapshot is a fake one from a simulated machine.
    pub simulated: bool,
    /// The names of the PKI files, such as `ca.crt`, for which Muster stores a different key than
    /// the node that took the snapshot. An exported snapshot includes Muster's versions of these
    /// files.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub stale_pki: Vec<String>,
}

impl Snapshots {
    /// Returns the keys of all snapshots, including the pending one.
    pub fn keys(&self) -> impl Iterator<Item = &SnapshotKey> {
        self.kept.iter().map(|snapshot| &snapshot.key).chain(&self.pending)
    }

    pub(crate) fn secret_mut(&mut self, id: &str) -> Option<&mut SealedSecret> {
        let mut keys = self.kept.iter_mut().map(|snapshot| &mut snapshot.key).chain(&mut self.pending);
        keys.find(|key| key.id == id).map(|key| &mut key.secret)
    }
}
