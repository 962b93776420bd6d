//! The records of what was installed on a machine, and of what may be destroyed for it.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::{Digest, NodeId, facts::Facts, is_default, message::Message};

/// The progress of the jobs that precede a node's join.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct NodeInstall {
    /// The stable IDs of the disks whose data a user has agreed to destroy, until the install succeeds.
    #[serde(skip_serializing_if = "is_default")]
    pub wipe: BTreeSet<String>,
    /// The stable IDs of the disks that held the root file system when the machine last ran from disk.
    #[serde(skip_serializing_if = "is_default")]
    pub disks: BTreeSet<String>,
    /// The kernel boot ID under which `install-os` was recorded as successful. If set, the machine
    /// boots from its disk.
    #[serde(skip_serializing_if = "is_default")]
    pub os_boot_id: Option<String>,
    /// The digest of the argument and the boot ID of the last successful `install-software` job. A
    /// reboot may lose the software, so the job then runs again.
    #[serde(skip_serializing_if = "is_default")]
    pub software: Option<Digest>,
    /// The digest of the last job's argument. A job with another argument skips the backoff.
    #[serde(skip_serializing_if = "is_default")]
    pub argument: Option<Digest>,
    /// The error of the last job that has ended. Empty if it succeeded.
    #[serde(skip_serializing_if = "is_default")]
    pub error: Message,
}

/// A control plane machine whose disks may hold the data of an etcd member.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PossibleMember {
    /// The node's ID.
    pub node: NodeId,
    /// The node's name, which is also that of its member.
    pub name: String,
    /// The member's ID in hex, or empty if etcd has not listed it.
    pub id: String,
    /// The addresses on which the member may listen.
    pub addresses: Vec<String>,
    /// The machine's hardware identifiers. Its other facts are not kept.
    pub hardware: Facts,
    /// When the node's completed join began, in Unix milliseconds, or 0 if there is none. A member list
    /// that has not changed since then is outdated.
    pub joined_ms: u64,
}
