//! Limits the size of the state. Servers do not read or write snapshots above a size limit, and a
//! snapshot holds the whole state. A state above that limit would therefore stop every server, even
//! after a restart. To prevent this, commands that grow the state are rejected well below the
//! limit. Commands that shrink the state are always accepted.
//!
//! The size is measured at points that depend only on the log, and is itself part of the state, so
//! all replicas reject the same commands.

use std::io;

use serde::{Deserialize, Serialize};

use crate::{State, limits};

/// The last measurement of the state's size.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct StateSize {
    /// The size at the last measurement, in bytes.
    pub(crate) bytes: u64,
    /// When the size was last measured, in Unix milliseconds.
    pub(crate) at_ms: u64,
    /// The total size of the commands that have changed the state since the last measurement, in
    /// bytes.
    pub(crate) since: u64,
}

impl State {
    /// Estimates the size of the state's JSON in bytes, up to the limit.
    #[must_use]
    pub fn estimated_bytes(&self) -> u64 {
        self.weight.bytes.saturating_add(self.weight.since).min(limits::STATE_BYTES_MAX)
    }
}

/// Returns the length of a value's JSON in bytes, which is its size in the log and in snapshots.
pub(crate) fn bytes_of(value: &impl Serialize) -> u64 {
    let mut counter = ByteCounter(0);
    // Commands and records are stored as JSON, so serialisation cannot fail.
    let _ = serde_json::to_writer(&mut counter, value);
    counter.0
}

/// A writer that counts its input and discards it.
struct ByteCounter(u64);

impl io::Write for ByteCounter {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0 += bytes.len() as u64;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
