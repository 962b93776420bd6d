//! Snapshots of a cluster's etcd. Their bytes lie on the servers' disks, never in the state.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::SealedSecret;
use crate::{Digest, NodeName};

/// The snapshots of one cluster. Times are milliseconds since 1970.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Snapshots {
    /// Oldest first.
    pub kept: Vec<Snapshot>,
    /// The key of the one that a control plane was asked for, until it has come or failed.
    pub pending: Option<SnapshotKey>,
    /// When a control plane was last asked for one; 0: never.
    pub asked_ms: u64,
    /// How many in a row have not come.
    pub failures: u32,
    /// Why the last one has not come; empty if it has.
    pub problem: String,
}

/// The key pair of one snapshot.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SnapshotKey {
    /// The X25519 public key, as 64 hexadecimal digits. It also names the snapshot's file.
    pub id: String,
    /// The private key.
    pub secret: SealedSecret,
}

/// A snapshot that has come.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Snapshot {
    /// Counts the snapshots of its cluster, from 1.
    pub number: u64,
    /// The key that decrypts its file, sealed with a data key of the fleet.
    pub key: SnapshotKey,
    /// When it was asked for, in milliseconds since 1970. It has all that was written before.
    pub taken_ms: u64,
    /// The control plane that took it.
    pub node: NodeName,
    /// Its size, checksum and revision.
    pub content: SnapshotContent,
    /// The servers that have said that they have a copy. Some may be removed by now: read them
    /// with [`State::holders`](crate::State::holders).
    pub servers: BTreeSet<u64>,
}

/// What a control plane has sent, and signed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SnapshotContent {
    /// The size of the encrypted file.
    pub bytes: u64,
    /// The SHA-256 of the encrypted file.
    pub sha256: Digest,
    /// The revision of etcd in it.
    pub revision: u64,
    /// A rehearsed machine made it up.
    pub rehearsed: bool,
    /// The cluster's stored PKI files, such as `ca.crt`, whose keys differ from those that the
    /// control plane had. An export has the stored ones.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub stale_pki: Vec<String>,
}

impl Snapshots {
    /// The keys of all snapshots, the pending one included.
    pub fn keys(&self) -> impl Iterator<Item = &SnapshotKey> {
        self.kept.iter().map(|snapshot| &snapshot.key).chain(&self.pending)
    }

    pub(crate) fn secret_mut(&mut self, id: &str) -> Option<&mut SealedSecret> {
        let mut keys = self.kept.iter_mut().map(|snapshot| &mut snapshot.key).chain(&mut self.pending);
        keys.find(|key| key.id == id).map(|key| &mut key.secret)
    }
}
