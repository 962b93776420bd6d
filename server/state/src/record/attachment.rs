//! Identifies the stream by which a node's agent is connected.

use serde::{Deserialize, Serialize};

/// The server and stream by which an agent is connected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Attachment {
    /// The ID of the server.
    pub server: u64,
    /// The server's start counter. No stream survives a restart.
    pub start: u64,
    /// The stream's sequence number within that run of the server.
    pub stream: u64,
}

impl Attachment {
    /// Checks whether this stream started before `other`, within the same run of the same server.
    pub fn is_older_than(&self, other: &Self) -> bool {
        (self.server, self.start) == (other.server, other.start) && self.stream < other.stream
    }
}
