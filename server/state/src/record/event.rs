//! What happened, in words with a fixed reason each.

use serde::{Deserialize, Serialize};

use crate::{ClusterId, NodeId, Reason};

/// Something that happened. Never holds a secret.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Event {
    /// Grows by one with each event of the fleet.
    pub sequence: u64,
    /// Stamp of the command that caused it.
    pub at_ms: u64,
    /// An operator should look.
    pub warning: bool,
    /// The reason of the event.
    pub reason: Reason,
    /// A sentence.
    pub message: String,
    /// The cluster it concerns.
    pub cluster: Option<ClusterId>,
    /// The node it concerns.
    pub node: Option<NodeId>,
    /// The server it concerns.
    pub server: Option<u64>,
}
