//! Size limits for batching commands into one Raft log entry (group commit).
//!
//! Each entry has a fixed overhead, so commands that arrive while an entry is being committed share
//! the next entry. Under load, [`super::proposer`] also waits briefly for more commands. A single
//! command is sent at once.

use muster_storage::record::PAYLOAD_BYTES_MAX;

use super::codec;

/// Maximum commands per entry. The state is locked once to apply them all; for 256 commands that
/// takes about a millisecond.
pub const ENTRY_COMMANDS_MAX: usize = 256;

/// Maximum number of proposals (batches of commands from one server) in one Raft log entry.
pub const ENTRY_PROPOSALS_MAX: usize = 64;

/// Target size of a Raft log entry in bytes; no commands are added beyond it. An entry of this size
/// can be written and replicated without delaying a heartbeat.
pub const ENTRY_BYTES_TARGET: usize = 256 * 1024;

/// Maximum size of a command in bytes. An entry with only that command still fits in one storage
/// record.
pub const COMMAND_BYTES_MAX: usize = PAYLOAD_BYTES_MAX - codec::BATCH_OVERHEAD_BYTES;

/// Capacity of the command queue in bytes; commands beyond it are rejected at once. Each command
/// counts as at least [`QUEUE_UNIT_BYTES`], so the queue holds at most 4,096 commands, about a
/// second of work on a small machine.
pub const QUEUE_BYTES_MAX: usize = 16 * 1024 * 1024;

/// Every queued command counts as at least this many bytes.
pub const QUEUE_UNIT_BYTES: usize = 4 * 1024;

/// Returns how much of the command queue's capacity a command of `bytes` bytes occupies, in units
/// of [`QUEUE_UNIT_BYTES`].
pub(super) fn queue_units(bytes: usize) -> u32 {
    u32::try_from(bytes.div_ceil(QUEUE_UNIT_BYTES)).unwrap_or(u32::MAX)
}

/// The running size of an entry or proposal that is being assembled.
#[derive(Debug, Default)]
pub(super) struct EntrySize {
    proposals: usize,
    commands: usize,
    bytes: usize,
}

impl EntrySize {
    /// Adds the given numbers of proposals, commands and bytes if the log entry stays within its
    /// limits, and returns whether they were added. An empty entry accepts any size.
    pub(super) fn add(&mut self, proposals: usize, commands: usize, bytes: usize) -> bool {
        let fits = self.proposals + proposals <= ENTRY_PROPOSALS_MAX
            && self.commands + commands <= ENTRY_COMMANDS_MAX
            && self.bytes + bytes <= ENTRY_BYTES_TARGET;
        if !fits && self.commands > 0 {
            return false;
        }
        self.proposals += proposals;
        self.commands += commands;
        self.bytes += bytes;
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn log_entry_accepts_no_more_commands_once_it_reaches_a_count_or_size_limit() {
        for (proposals, commands, bytes, fit) in [
            (1, 1, 1, ENTRY_PROPOSALS_MAX),
            (0, 1, 1, ENTRY_COMMANDS_MAX),
            (0, 1, ENTRY_BYTES_TARGET / 4, 4),
            (1, ENTRY_COMMANDS_MAX, 1, 1),
        ] {
            let mut size = EntrySize::default();
            assert_eq!((0..1000).take_while(|_| size.add(proposals, commands, bytes)).count(), fit);
        }
    }

    #[test]
    fn command_of_the_maximum_size_does_not_share_its_log_entry() {
        let mut size = EntrySize::default();
        assert!(size.add(1, 1, COMMAND_BYTES_MAX));
        assert!(!size.add(1, 1, 1));
    }

    #[test]
    fn log_entry_with_the_maximum_number_of_proposals_stays_within_the_record_size_limit() {
        let headers = ENTRY_PROPOSALS_MAX * codec::BATCH_OVERHEAD_BYTES;
        assert!(ENTRY_BYTES_TARGET + headers <= PAYLOAD_BYTES_MAX);
    }
}
