//! Limits the size of the state. Servers do not read or write snapshots above a size limit, and a
//! snapshot holds the whole state. A state above that limit would therefore stop every server, even
//! after a restart. To prevent this, commands that grow the state are rejected well below the
//! limit. Commands that shrink the state are always accepted.
//!
//! The size is measured at points that depend only on the log, and is itself part of the state, so
//! all replicas reject the same commands.

use std::io;

use serde::{Deserialize, Serialize};

use crate::{Command, Refusal, State, limits, state::Context};

/// The last measurement of the state's size.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct StateSize {
    /// The size at the last measurement, in bytes.
    bytes: u64,
    /// When the size was last measured, in Unix milliseconds.
    at_ms: u64,
    /// The total size of the commands that have changed the state since the last measurement, in
    /// bytes.
    since: u64,
}

/// How a command affects the size of the state. This determines the state size above which the
/// command is rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Effect {
    /// The command adds a record for an unknown machine that enrols without a token. Such commands
    /// are the first to be rejected as the state grows.
    Unasked,
    /// The command adds records.
    Adds,
    /// The command changes existing records, which may grow slightly.
    Changes,
    /// The command frees space, revokes access, or changes one of the few server records. Such
    /// commands are accepted regardless of the state's size.
    Spares,
}

impl Effect {
    /// Returns the largest state size at which the command is accepted, for a snapshot limit of
    /// `room` bytes.
    fn limit(self, room: u64) -> u64 {
        match self {
            Self::Unasked => room / 4,
            Self::Adds => room / 2,
            Self::Changes => room / 4 * 3,
            Self::Spares => u64::MAX,
        }
    }

    fn for_command(command: &Command, state: &State) -> Self {
        if let Command::Enrol(enrol) = command {
            let is_known = state.node_of_key(&enrol.key).is_some() || enrol.device_key_worker(state).is_some();
            return if is_known {
                Self::Changes
            } else if enrol.token.is_none() {
                Self::Unasked
            } else {
                Self::Adds
            };
        }
        if let Command::UpdateCluster(update) = command {
            let present = state.clusters.get(&update.id).map_or(0, |cluster| bytes_of(&cluster.spec));
            return if bytes_of(&update.spec) <= present && update.generations.is_empty() {
                Self::Spares
            } else {
                Self::Adds
            };
        }
        command.effect()
    }
}

impl State {
    /// Estimates the size of the state's JSON in bytes, up to the limit.
    #[must_use]
    pub fn estimated_bytes(&self) -> u64 {
        self.weight.bytes.saturating_add(self.weight.since).min(limits::STATE_BYTES_MAX)
    }

    /// Rejects a command if the state is too large for it.
    pub(crate) fn check_size_limit(
        &mut self,
        command: &Command,
        Context { now_ms, room }: Context,
    ) -> Result<(), Refusal> {
        if self.weight.bytes <= Effect::Unasked.limit(room) {
            return Ok(());
        }
        let limit = Effect::for_command(command, self).limit(room);
        // The state may have shrunk since the last measurement.
        if self.weight.bytes > limit && now_ms.saturating_sub(self.weight.at_ms) >= limits::SIZE_RECHECK_INTERVAL_MS {
            self.measure_size(now_ms);
        }
        let StateSize { bytes, .. } = self.weight;
        if bytes > limit { Err(Refusal::NoCapacity { bytes, limit }) } else { Ok(()) }
    }

    /// Records that a command of `bytes` bytes has changed the state, and measures the state again
    /// if that is due.
    pub(crate) fn note_change(&mut self, bytes: u64, Context { now_ms, room }: Context) {
        self.weight.since = self.weight.since.saturating_add(bytes);
        // Measure rarely enough that the cost is negligible compared with those commands.
        if self.weight.since >= (room / 64).max(self.weight.bytes / 16) {
            self.measure_size(now_ms);
        }
    }

    fn measure_size(&mut self, at_ms: u64) {
        self.weight = StateSize { bytes: bytes_of(self), at_ms, since: 0 };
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
