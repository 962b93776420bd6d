//! Reads an agent's log lines from another server. The lines are kept by the server that holds the
//! agent's stream.

use serde::{Deserialize, Serialize};
use std::time::Duration;

use muster_state::NodeId;

use crate::sessions::{OutputLine, Sessions};

/// The longest that a request waits for a new line. The caller then asks again.
pub const WAIT_MAX: Duration = Duration::from_secs(20);
/// Lines of one answer, each of 1 KiB at most.
const LINES_MAX: usize = 500;

/// A reader's position in a server's log lines of one node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cursor {
    /// Which start of the server it read from.
    pub start: u64,
    /// The last line.
    pub sequence: u64,
}

/// A request for the lines after a cursor.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogAsk {
    /// The node.
    pub node: NodeId,
    /// After what.
    pub after: Cursor,
    /// How long the answer may wait for a line; at most [`WAIT_MAX`].
    pub wait: Duration,
}

/// Lines, oldest first.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogPart {
    /// The position after the last line.
    pub upto: Cursor,
    /// The lines; more may follow. Empty if none arrived during the wait.
    pub lines: Vec<OutputLine>,
}

/// Reads lines. `start` is this server's generation; a cursor from another generation starts at the
/// beginning.
pub async fn read(sessions: &Sessions, start: u64, ask: &LogAsk) -> LogPart {
    let after = if ask.after.start == start { ask.after.sequence } else { 0 };
    let mut lines = sessions.next_lines(&ask.node, after, ask.wait.min(WAIT_MAX)).await;
    lines.truncate(LINES_MAX);
    let sequence = lines.last().map_or(after, |line| line.sequence);
    LogPart { upto: Cursor { start, sequence }, lines }
}
