//! Reads an agent's log lines from another server. The lines are kept by the server that holds the
//! agent's stream.

use serde::{Deserialize, Serialize};
use std::time::Duration;

use muster_state::NodeId;

use crate::sessions::{OutputLine, Sessions};

/// The maximum time that a request waits for a new line. The caller then polls again.
pub const WAIT_MAX: Duration = Duration::from_secs(20);
/// Maximum lines per response. Each line is at most 1 KiB.
const LINES_MAX: usize = 500;

/// A reader's position in one node's agent log on one server.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cursor {
    /// The start count of the server that the lines were read from. A different count means that
    /// the server has restarted since.
    pub start: u64,
    /// The sequence number of the last line read.
    pub sequence: u64,
}

/// A request for the agent log lines after a cursor.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogRequest {
    /// The node whose agent log is read.
    pub node: NodeId,
    /// The position after which to read.
    pub after: Cursor,
    /// How long to wait for a new line; at most [`WAIT_MAX`].
    pub wait: Duration,
}

/// A batch of agent log lines, oldest first.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogPart {
    /// The position after the last line.
    pub upto: Cursor,
    /// The lines; more may follow. Empty if none arrived during the wait.
    pub lines: Vec<OutputLine>,
}

/// Reads the agent log lines requested by `request`. `start` is the number of times this server has
/// started. If the request's cursor predates the last restart, reads from the beginning.
pub async fn read(sessions: &Sessions, start: u64, request: &LogRequest) -> LogPart {
    let after = if request.after.start == start { request.after.sequence } else { 0 };
    let mut lines = sessions.next_lines(&request.node, after, request.wait.min(WAIT_MAX)).await;
    lines.truncate(LINES_MAX);
    let sequence = lines.last().map_or(after, |line| line.sequence);
    LogPart { upto: Cursor { start, sequence }, lines }
}
