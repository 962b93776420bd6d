//! The gRPC stream by which a node's agent is connected, and how and when that stream ended.

use serde::{Deserialize, Serialize};

/// The server and stream by which an agent is connected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Attachment {
    /// The ID of the server.
    pub server: u64,
    /// The server's start counter, which distinguishes streams from before and after a restart.
    pub start: u64,
    /// The stream's sequence number among the streams opened since the server last started.
    pub stream: u64,
}

impl Attachment {
    /// Checks whether this stream started before `other`, within the same run of the same server.
    pub fn is_older_than(&self, other: &Self) -> bool {
        (self.server, self.start) == (other.server, other.start) && self.stream < other.stream
    }
}

/// How an agent's stream ended, as observed by its server.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum StreamEnd {
    /// The server closed the stream, stopped or failed, so nothing is known about the state of the
    /// machine.
    #[default]
    Unseen,
    /// The agent stopped responding, as after a power loss or a network failure.
    Silent,
    /// The connection was closed without notice: the agent was killed or crashed.
    Closed,
    /// The agent reported that it was asked to stop.
    Stopped,
    /// The agent reported that it ran only to join its machine, and has finished.
    Finished,
}

/// How and when a node's last stream ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Disconnection {
    /// How the stream ended, as far as its server could tell.
    pub how: StreamEnd,
    /// When the end was recorded, in Unix milliseconds.
    pub at_ms: u64,
}
