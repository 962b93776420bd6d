//! The progress of a cluster's restore from an etcd snapshot. Times are in Unix milliseconds.

use std::collections::{BTreeMap, BTreeSet};

use muster_model::{ca_rotation::SigningKey, configuration::encryption::Key, restore::RestoreTarget};
use serde::{Deserialize, Serialize};
use strum::Display;

use crate::{NodeId, NodeName, ca_rotation::record::KeyPair, message::Message};

/// A cluster's running restore, or else its last one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Restore {
    /// The snapshot, and the identity of the etcd cluster that is created from it.
    pub target: RestoreTarget,
    /// The control-plane node that receives the data.
    pub node: NodeId,
    /// The current stage.
    pub stage: RestoreStage,
    /// When the current stage began.
    pub stage_ms: u64,
    /// The old control-plane nodes that must stop before the restored one starts, and have not yet
    /// reported that they did. Empty until [`RestoreStage::Stop`].
    pub stopping: BTreeSet<NodeId>,
    /// The former IDs of the control-plane nodes that a user has confirmed to be powered off. Their
    /// records are removed when the restore begins.
    pub powered_off: BTreeSet<NodeId>,
    /// The names of all control planes that are confirmed to be powered off, including etcd members
    /// that have no agent. Their Nodes are deleted from the restored cluster.
    pub powered_off_names: BTreeSet<NodeName>,
    /// Why the restore was aborted, or what it left undone. Empty if there is no problem.
    pub problem: Message,
    /// Whether control planes wait with their joins until a user resumes the cluster, because the
    /// restored one has keys or flags that they would not get.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub holds_joins: bool,
    /// The encryption keys of the restored control plane that a joining one would not get, and that no stored
    /// object needs. `None` until etcd has been scanned, and empty if one of the keys is needed.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub unused_keys: Option<Vec<Key>>,
    /// The signing keys of the restored cluster.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub keys: RestoreKeys,
}

/// The signing keys that a restore gives its cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum RestoreKeys {
    /// The cluster keeps the keys in its record.
    #[default]
    Kept,
    /// These keys replace the stale ones when [`RestoreStage::Start`] begins.
    Pending(PendingKeys),
    /// The cluster's record has the new keys.
    Replaced,
}

/// The keys that a restore has yet to put in place of the cluster's stale ones.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PendingKeys {
    /// A new version of each key that Muster can rotate.
    pub pairs: BTreeMap<SigningKey, KeyPair>,
    /// The pins of the CAs that the old control planes have and the records lack. They are retired too.
    pub lost_pins: Vec<String>,
}

/// The stages of a restore, in order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, Display)]
#[strum(serialize_all = "kebab-case")]
pub enum RestoreStage {
    /// The target verifies and stages the snapshot. Nothing that runs has changed yet.
    Prepare,
    /// The old control planes stop, and move their data aside.
    Stop,
    /// The target starts the control plane on the restored data.
    Start,
    /// The other control planes join, stale Nodes are deleted, and a new snapshot is taken.
    Rejoin,
    /// The restore has succeeded.
    Done,
    /// The restore was refused or cancelled.
    Aborted,
}
