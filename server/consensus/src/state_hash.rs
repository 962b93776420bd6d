//! State hashes, which servers compare to detect divergence. Servers with the same log must compute
//! the same hashes, even if they run different Muster versions.
//!
//! The Raft log is divided into windows with a fixed number of entries, and each window gets one
//! hash. The hash covers the replies to the window's commands and the records that they changed
//! ([`ReplicatedState::hash_changed`]). It also covers one part of the state, whether changed or not
//! ([`ReplicatedState::hash_part`]).
//!
//! Hashes are kept only in memory. A server that starts from a snapshot in the middle of a window
//! has no hash for that window.

use std::collections::{BTreeSet, VecDeque};

use serde::Serialize;
use sha2::{Digest as _, Sha256};

use super::machine::ReplicatedState;

/// The number of log entries covered by each state hash. Servers compare these hashes to detect
/// divergence.
pub(super) const WINDOW_ENTRIES: u64 = 256;

/// The number of recent state hashes to keep, so that this server's state can still be compared
/// with that of lagging servers.
const CHECKPOINTS_MAX: usize = 8;

/// The state hash for one fixed-size range of log entries. Servers compare these hashes to detect
/// divergence.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Checkpoint {
    /// The index of the last log entry that the hash covers.
    pub index: u64,
    /// The SHA-256 digest.
    pub digest: [u8; 32],
}

/// The state hashes that this server has computed since it started.
#[derive(Clone)]
pub(super) struct StateHashes<M: ReplicatedState> {
    /// The hash input for the current range (window) of log entries. `None` if the server started
    /// in the middle of that range.
    open: Option<Window<M>>,
    closed: VecDeque<Checkpoint>,
}

/// The input collected so far for the state hash of the current range of log entries.
#[derive(Clone)]
struct Window<M: ReplicatedState> {
    replies: Sha256,
    /// The records changed by the current range of log entries. Each record is hashed once, however
    /// often it changed.
    changed: BTreeSet<M::Change>,
}

impl<M: ReplicatedState> Window<M> {
    fn new() -> Self {
        Self { replies: Sha256::new(), changed: BTreeSet::new() }
    }

    fn close(self, index: u64, machine: &M) -> Checkpoint {
        let mut hash = self.replies;
        machine.hash_changed(&self.changed, &mut hash);
        machine.hash_part(index / WINDOW_ENTRIES, &mut hash);
        Checkpoint { index, digest: hash.finalize().into() }
    }
}

impl<M: ReplicatedState> StateHashes<M> {
    /// Creates the hasher for a state that has applied the log up to `index`.
    pub(super) fn after(index: Option<u64>) -> Self {
        let is_at_an_end = index.is_none_or(|index| index % WINDOW_ENTRIES == 0);
        Self { open: is_at_an_end.then(Window::new), closed: VecDeque::new() }
    }

    /// Returns the most recent hashes, oldest first.
    pub(super) fn closed(&self) -> Vec<Checkpoint> {
        self.closed.iter().copied().collect()
    }

    /// Adds a command's reply to the state hash that is being computed.
    pub(super) fn record_reply(&mut self, reply: &impl Serialize) {
        let Some(window) = &mut self.open else { return };
        // Replies are stored for retries, so they serialise. A failure would add the same empty
        // bytes on every server.
        window.replies.update(serde_json::to_vec(reply).unwrap_or_default());
        window.replies.update([0]);
    }

    /// Adds an applied log entry and its changes to the current state hash. Returns true if the
    /// entry is the last one that this hash covers.
    pub(super) fn applied(&mut self, index: u64, term: u64, machine: &M, changes: &[M::Change]) -> bool {
        if let Some(window) = &mut self.open {
            window.replies.update(index.to_be_bytes());
            window.replies.update(term.to_be_bytes());
            window.changed.extend(changes.iter().cloned());
        }
        if !index.is_multiple_of(WINDOW_ENTRIES) {
            return false;
        }
        let ended = self.open.replace(Window::new()).map(|window| window.close(index, machine));
        self.closed.extend(ended);
        while self.closed.len() > CHECKPOINTS_MAX {
            self.closed.pop_front();
        }
        ended.is_some()
    }
}

#[cfg(test)]
mod tests {
    use muster_state::Stamp;

    use super::*;
    use crate::machine::test_machine::{TestMachine, Write};

    /// Returns the checkpoints of a server that applies `entries`, with its state corrupted before
    /// the entry `tampered_before`.
    fn windows(entries: std::ops::RangeInclusive<u64>, tampered_before: Option<u64>) -> Vec<Checkpoint> {
        let (mut machine, mut hashes) = (TestMachine::default(), StateHashes::after(entries.start().checked_sub(1)));
        for index in entries {
            if tampered_before == Some(index) {
                machine.notes[0].text = "another".into();
            }
            let applied = machine.apply(index, Stamp { now_ms: index }, Write::new(format!("note {index}")));
            hashes.record_reply(&applied.reply);
            hashes.applied(index, 1, &machine, &applied.changes);
        }
        hashes.closed()
    }

    #[test]
    fn state_hash_changes_when_the_state_is_corrupted() {
        let same = windows(1..=1000, None);
        assert_eq!(same.iter().map(|window| window.index).collect::<Vec<_>>(), [256, 512, 768]);
        assert_eq!(windows(1..=1000, None), same);
        let other = windows(1..=1000, Some(300));
        assert_eq!(other[0], same[0], "it was the same until then");
        assert_ne!(other[1], same[1], "corruption is detected even if no command touches the record");
        assert_ne!(other[2], same[2], "later windows differ too");
    }

    #[test]
    fn state_hash_matches_a_fixed_value_so_that_muster_versions_agree() {
        let second = windows(1..=512, None)[1];
        assert_eq!(hex::encode(second.digest), "f7c23f9691ea56c1d32af52fdb2acd4697cd19ad65c39e769dee1b51f37cd046");
    }

    #[test]
    fn range_of_log_entries_is_not_hashed_if_the_server_started_partway_through_it() {
        let whole = windows(1..=1024, None);
        let part = |from| {
            // Simulate starting from a snapshot at `from`: hash only the entries after it.
            let (mut machine, mut hashes) = (TestMachine::default(), StateHashes::after(Some(from)));
            for index in 1..=1024 {
                let applied = machine.apply(index, Stamp { now_ms: index }, Write::new(format!("note {index}")));
                if index > from {
                    hashes.record_reply(&applied.reply);
                    hashes.applied(index, 1, &machine, &applied.changes);
                }
            }
            hashes.closed()
        };
        assert_eq!(part(300), whole[2..]);
        assert_eq!(part(512), whole[2..]);
    }

    #[test]
    fn only_recent_hashes_are_kept() {
        let windows = windows(1..=20 * WINDOW_ENTRIES, None);
        assert_eq!((windows.len(), windows[CHECKPOINTS_MAX - 1].index), (CHECKPOINTS_MAX, 20 * WINDOW_ENTRIES));
    }
}
