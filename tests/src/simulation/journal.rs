//! The event log of a run: text lines for debugging, and a hash for checking that two runs are
//! identical.

use std::fmt::Write as _;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};

use tokio::time::Instant;

/// Maximum number of lines kept. The oldest are dropped first.
const LINES_MAX: usize = 20_000;

/// The event log of a run.
#[derive(Debug)]
pub struct Journal {
    started_at: Instant,
    moments: AtomicU64,
    notes: Mutex<Notes>,
}

#[derive(Debug)]
struct Notes {
    lines: std::collections::VecDeque<String>,
    hash: u64,
}

impl Journal {
    /// Creates an empty journal whose timestamps start now.
    #[must_use]
    pub fn new() -> Self {
        let notes = Notes { lines: std::collections::VecDeque::new(), hash: 0xcbf2_9ce4_8422_2325 };
        Self { started_at: Instant::now(), moments: AtomicU64::new(0), notes: Mutex::new(notes) }
    }

    /// Returns the next logical time, which is unique within the run.
    pub fn moment(&self) -> u64 {
        self.moments.fetch_add(1, Ordering::Relaxed) + 1
    }

    /// Appends a timestamped line and adds it to the hash.
    pub fn note(&self, what: std::fmt::Arguments<'_>) {
        let mut line = format!("{:>10.4} ", self.started_at.elapsed().as_secs_f64());
        // Writing to a string never fails.
        let _ = line.write_fmt(what);
        let mut notes = self.notes();
        notes.mix(line.as_bytes());
        if notes.lines.len() == LINES_MAX {
            notes.lines.pop_front();
        }
        notes.lines.push_back(line);
    }

    /// Adds values to the hash without logging a line, for high-volume events.
    pub fn count(&self, what: &[u64]) {
        let now = u64::try_from(self.started_at.elapsed().as_micros()).unwrap_or(u64::MAX);
        let mut notes = self.notes();
        notes.mix(&now.to_le_bytes());
        what.iter().for_each(|part| notes.mix(&part.to_le_bytes()));
    }

    /// Returns the hash of all events so far.
    #[must_use]
    pub fn hash(&self) -> u64 {
        self.notes().hash
    }

    /// Returns the logged lines, oldest first.
    #[must_use]
    pub fn lines(&self) -> Vec<String> {
        self.notes().lines.iter().cloned().collect()
    }

    fn notes(&self) -> MutexGuard<'_, Notes> {
        self.notes.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Default for Journal {
    fn default() -> Self {
        Self::new()
    }
}

impl Notes {
    /// Updates the hash with FNV-1a, which is stable across machines and Rust versions.
    fn mix(&mut self, bytes: &[u8]) {
        for byte in bytes {
            self.hash = (self.hash ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3);
        }
    }
}
