//! Limits the size of the state. A snapshot holds all of it, and no server reads or writes a
//! snapshot above a limit. A larger state would stop every server at the same log entry, and again
//! at each start. So commands that add to the state are refused long before that, and commands that
//! shrink it never are.
//!
//! The size is measured at points that depend only on the log, and is itself part of the state. So
//! all replicas refuse the same commands.

mod json_length;

use serde::{Deserialize, Serialize};

use self::json_length::bytes_of;
use crate::{Command, Refusal, State, limits, state::Context};

/// What is known of the size of the state.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Weight {
    /// Bytes that it had when it was weighed last.
    bytes: u64,
    /// Time at which it was weighed, milliseconds since 1970.
    at_ms: u64,
    /// Bytes of the commands that have changed something since, by [`State::counted_bytes`].
    since: u64,
}

/// What a command does to the size of the state. This decides up to which size it is accepted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Effect {
    /// It adds a record for an unknown machine without a token.
    Unasked,
    /// There will be more of something.
    Adds,
    /// What is there changes; it may become a little longer.
    Changes,
    /// It removes something, locks somebody out, or concerns the few servers. It is always
    /// accepted.
    Spares,
}

impl Effect {
    /// The largest state in which it is accepted, if a snapshot may have `room` bytes.
    fn limit(self, room: u64) -> u64 {
        match self {
            Self::Unasked => room / 4,
            Self::Adds => room / 2,
            Self::Changes => room / 4 * 3,
            Self::Spares => u64::MAX,
        }
    }

    fn of(command: &Command, state: &State) -> Self {
        if let Command::Enrol(enrol) = command {
            let is_known = state.node_of_key(&enrol.key).is_some() || enrol.worker(state).is_some();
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
    /// Refuses a command for which the state is too large.
    pub(crate) fn check_room(&mut self, command: &Command, Context { now_ms, room }: Context) -> Result<(), Refusal> {
        if self.weight.bytes <= Effect::Unasked.limit(room) {
            return Ok(());
        }
        let limit = Effect::of(command, self).limit(room);
        // Something may have been taken away since.
        if self.weight.bytes > limit && now_ms.saturating_sub(self.weight.at_ms) >= limits::WEIGHED_AGAIN_MS {
            self.weigh(now_ms);
        }
        let Weight { bytes, .. } = self.weight;
        if bytes > limit { Err(Refusal::NoRoom { bytes, limit }) } else { Ok(()) }
    }

    /// How much a command counts towards the next measurement. One that adds no record counts a
    /// quarter, as long as the state is below all limits.
    pub(crate) fn counted_bytes(&self, command: &Command, Context { room, .. }: Context) -> u64 {
        let has_room = self.weight.bytes <= Effect::Unasked.limit(room);
        let adds = matches!(command.effect(), Effect::Unasked | Effect::Adds);
        if has_room && !adds { bytes_of(command) / 4 } else { bytes_of(command) }
    }

    /// Notes that a command of so many bytes has changed something.
    pub(crate) fn note_change(&mut self, bytes: u64, Context { now_ms, room }: Context) {
        self.weight.since = self.weight.since.saturating_add(bytes);
        // Measured rarely enough that it costs almost nothing compared with those commands.
        if self.weight.since >= (room / 64).max(self.weight.bytes / 16) {
            self.weigh(now_ms);
        }
    }

    fn weigh(&mut self, at_ms: u64) {
        self.weight = Weight { bytes: bytes_of(self), at_ms, since: 0 };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_change_counts_less_only_while_no_limit_is_near() {
        let command = Command::from(crate::command::LockNode { node: "n".into(), reason: "x".repeat(400) });
        let (mut state, context) = (State::default(), Context { now_ms: 0, room: 128 * 1024 });
        assert_eq!(state.counted_bytes(&command, context), bytes_of(&command) / 4);
        state.weight.bytes = Effect::Unasked.limit(context.room) + 1;
        assert_eq!(state.counted_bytes(&command, context), bytes_of(&command));
    }
}
