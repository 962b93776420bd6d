//! Rejects the commands that would grow the state beyond its size limit.

use crate::{
    Command, Refusal, State, limits,
    size_limit::{StateSize, bytes_of},
    state::Context,
};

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
