//! How and when the stream of a node's agent ended.

use serde::{Deserialize, Serialize};

/// What a server saw of the end of an agent's stream.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum StreamEnd {
    /// Nothing that tells of the machine: the server ended the stream, stopped, or was lost.
    #[default]
    Unseen,
    /// Nothing came any more. A machine without power and a cut network both look like this.
    Silent,
    /// The connection was closed without a word: the agent was killed, or crashed.
    Closed,
    /// The agent said that it was told to stop.
    Stopped,
    /// The agent said that it was started only to join its machine, and has done that.
    Finished,
}

/// The end of a node's last stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Departure {
    /// How the stream ended, as far as its server could tell.
    pub how: StreamEnd,
    /// When it was recorded, milliseconds since the Unix epoch.
    pub at_ms: u64,
}
