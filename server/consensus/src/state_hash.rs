//! Hashes by which servers compare their replicated states, one for each window of the log: servers
//! with the same log must have the same hashes.
//!
//! A window is hashed when it ends. The hash covers the replies to its commands, the records they
//! changed, and one further part of the state; see [`Machine::hash_changed`] and
//! [`Machine::hash_part`]. Windows are counted in entries, so they are the same on every server. A
//! server that starts from a snapshot in the middle of a window has no hash for that window. Hashes
//! are never stored. Different revisions of the program compute the same hashes.

use std::collections::{BTreeSet, VecDeque};

use serde::Serialize;
use sha2::{Digest as _, Sha256};

use super::machine::Machine;

/// Entries of a window. Servers compare their states after each.
pub(super) const WINDOW_ENTRIES: u64 = 256;

/// Hashes that are kept, so that a server can still be compared with a slow majority.
const KEPT: usize = 8;

/// The hash of one window.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Checkpoint {
    /// Index of its last entry.
    pub index: u64,
    /// SHA-256.
    pub digest: [u8; 32],
}

/// The hashes that this server has made since it started.
#[derive(Clone)]
pub(super) struct StateHashes<M: Machine> {
    /// `None` until a window begins, if the server started in the middle of one.
    open: Option<Window<M>>,
    closed: VecDeque<Checkpoint>,
}

/// The window that has not ended yet.
#[derive(Clone)]
struct Window<M: Machine> {
    replies: Sha256,
    /// A record that many commands change is hashed once.
    changed: BTreeSet<M::Change>,
}

impl<M: Machine> Window<M> {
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

impl<M: Machine> StateHashes<M> {
    /// For a state that holds the log up to this entry.
    pub(super) fn after(index: Option<u64>) -> Self {
        let is_at_an_end = index.is_none_or(|index| index % WINDOW_ENTRIES == 0);
        Self { open: is_at_an_end.then(Window::new), closed: VecDeque::new() }
    }

    /// The newest hashes, oldest first.
    pub(super) fn closed(&self) -> Vec<Checkpoint> {
        self.closed.iter().copied().collect()
    }

    /// Notes the reply to a command.
    pub(super) fn answered(&mut self, reply: &impl Serialize) {
        let Some(window) = &mut self.open else { return };
        // Replies are stored for retries, so they serialise. A failure would add the same empty
        // bytes on every server.
        window.replies.update(serde_json::to_vec(reply).unwrap_or_default());
        window.replies.update([0]);
    }

    /// Notes an applied entry and what it changed. Returns whether that made a new hash.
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
        while self.closed.len() > KEPT {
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

    /// Windows of a server that applies these entries, and whose state is tampered with before one
    /// of them.
    fn windows(entries: std::ops::RangeInclusive<u64>, tampered_before: Option<u64>) -> Vec<Checkpoint> {
        let (mut machine, mut hashes) = (TestMachine::default(), StateHashes::after(entries.start().checked_sub(1)));
        for index in entries {
            if tampered_before == Some(index) {
                machine.notes[0].text = "another".into();
            }
            let applied = machine.apply(index, Stamp { now_ms: index }, Write::new(format!("note {index}")));
            hashes.answered(&applied.reply);
            hashes.applied(index, 1, &machine, &applied.changes);
        }
        hashes.closed()
    }

    #[test]
    fn the_same_history_makes_the_same_windows_and_another_does_not() {
        let same = windows(1..=1000, None);
        assert_eq!(same.iter().map(|window| window.index).collect::<Vec<_>>(), [256, 512, 768]);
        assert_eq!(windows(1..=1000, None), same);
        let other = windows(1..=1000, Some(300));
        assert_eq!(other[0], same[0], "it was the same until then");
        assert_ne!(other[1], same[1], "nobody touched what was tampered with, and it is seen within the window");
        assert_ne!(other[2], same[2], "and on and on");
    }

    #[test]
    fn servers_of_all_revisions_hash_a_window_alike() {
        let second = windows(1..=512, None)[1];
        assert_eq!(hex::encode(second.digest), "f7c23f9691ea56c1d32af52fdb2acd4697cd19ad65c39e769dee1b51f37cd046");
    }

    #[test]
    fn a_window_that_was_not_seen_from_its_beginning_is_not_told_and_the_next_one_is() {
        let whole = windows(1..=1024, None);
        let part = |from| {
            // The state of a snapshot, and the entries after it.
            let (mut machine, mut hashes) = (TestMachine::default(), StateHashes::after(Some(from)));
            for index in 1..=1024 {
                let applied = machine.apply(index, Stamp { now_ms: index }, Write::new(format!("note {index}")));
                if index > from {
                    hashes.answered(&applied.reply);
                    hashes.applied(index, 1, &machine, &applied.changes);
                }
            }
            hashes.closed()
        };
        assert_eq!(part(300), whole[2..]);
        assert_eq!(part(512), whole[2..]);
    }

    #[test]
    fn few_windows_are_remembered() {
        let windows = windows(1..=20 * WINDOW_ENTRIES, None);
        assert_eq!((windows.len(), windows[KEPT - 1].index), (KEPT, 20 * WINDOW_ENTRIES));
    }
}
