//! The events that the state records for users.

use serde::{Deserialize, Serialize};

use crate::{ClusterId, NodeId, Reason, message::Message};

/// A notable occurrence in the fleet. An event never contains a secret.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Event {
    /// The sequence number, which increases by 1 with each event in the fleet.
    pub sequence: u64,
    /// The timestamp of the command that caused the event, in Unix milliseconds.
    pub at_ms: u64,
    /// Whether the event is a warning that needs a user's attention.
    pub warning: bool,
    /// The machine-readable reason code.
    pub reason: Reason,
    /// The human-readable message.
    pub message: Message,
    /// The cluster that the event concerns, if any.
    pub cluster: Option<ClusterId>,
    /// The node that the event concerns, if any.
    pub node: Option<NodeId>,
    /// The server that the event concerns, if any.
    pub server: Option<u64>,
}
