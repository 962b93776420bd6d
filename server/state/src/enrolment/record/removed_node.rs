//! The records of machines that were removed or denied.

use serde::{Deserialize, Serialize};

use crate::{ClusterId, Digest, NodeName, facts::Facts, message::Message};

/// A machine that was removed or denied. A pool's enrolment token cannot admit the machine again.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RemovedNode {
    /// The node's name, or its ID if it had no name.
    pub label: String,
    /// When the machine was removed, in Unix milliseconds.
    pub removed_ms: u64,
    /// The reason for the removal.
    pub reason: Message,
    /// The SHA-256 of the SPKI of each key that the machine had.
    pub keys: Vec<Digest>,
    /// The machine's hardware identifiers. Its other facts are not kept.
    pub hardware: Facts,
    /// The cluster that the machine belonged to, as a node or through its token.
    pub cluster: Option<ClusterId>,
    /// The removed node's cluster and name. Cleared when another machine takes that name.
    pub name: Option<(ClusterId, NodeName)>,
    /// Whether the machine was an unreachable control plane when its cluster was restored. If it
    /// enrols again, it is told to stop its control plane.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub superseded: bool,
    /// The node's full record, if it was only forgotten, so that its machine is unchanged.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub record: Option<Box<crate::record::Node>>,
}
