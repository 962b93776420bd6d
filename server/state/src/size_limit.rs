//! Limits the size of the state. A snapshot holds the whole state, and servers do not read or write
//! snapshots above a size limit. A larger state would stop every server at the same log entry, and
//! again at each restart. Commands that grow the state are therefore rejected well below that
//! limit, and commands that shrink it never are.
//!
//! The size is measured at points that depend only on the log, and is itself part of the state, so
//! all replicas reject the same commands.

mod json_length;

use serde::{Deserialize, Serialize};

use self::json_length::bytes_of;
use crate::{Command, Refusal, State, limits, state::Context};

/// The last measurement of the state's size.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct StateSize {
    /// The size at the last measurement, in bytes.
    bytes: u64,
    /// When the size was last measured, in Unix milliseconds.
    at_ms: u64,
    /// The total size of the commands that have changed the state since then, as counted by
    /// [`State::counted_bytes`].
    since: u64,
}

/// A command's effect on the state size, which determines up to which size the command is accepted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Effect {
    /// The command adds a record for an unknown machine without a token.
    Unasked,
    /// The command adds records.
    Adds,
    /// The command changes existing records, which may grow slightly.
    Changes,
    /// The command removes something, revokes access, or concerns the few servers. It is always
    /// accepted.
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
            return if bytes_of(&update.spec) <= present { Self::Spares } else { Self::Adds };
        }
        command.effect()
    }
}

impl State {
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
        if bytes > limit { Err(Refusal::NoRoom { bytes, limit }) } else { Ok(()) }
    }

    /// Returns how many bytes a command counts towards the next measurement. A command that adds no
    /// record counts a quarter of its size, as long as the state is below all limits.
    pub(crate) fn counted_bytes(&self, command: &Command, Context { room, .. }: Context) -> u64 {
        let has_room = self.weight.bytes <= Effect::Unasked.limit(room);
        let adds = matches!(command.effect(), Effect::Unasked | Effect::Adds);
        if has_room && !adds { bytes_of(command) / 4 } else { bytes_of(command) }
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn change_is_discounted_only_below_all_limits() {
        let command = Command::from(crate::command::LockNode { node: "n".into(), reason: "x".repeat(400) });
        let (mut state, context) = (State::default(), Context { now_ms: 0, room: 128 * 1024 });
        assert_eq!(state.counted_bytes(&command, context), bytes_of(&command) / 4);
        state.weight.bytes = Effect::Unasked.limit(context.room) + 1;
        assert_eq!(state.counted_bytes(&command, context), bytes_of(&command));
    }
}
