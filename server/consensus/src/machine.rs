//! The trait for the replicated state machine.

use std::collections::BTreeSet;

use muster_state::Stamp;
use muster_state::version::{self, Version};
use serde::Serialize;
use serde::de::DeserializeOwned;
use sha2::Sha256;

/// The result of applying one command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Applied<R, C> {
    /// The reply to the proposer. A rejection is also a reply.
    pub reply: R,
    /// The changes to deliver to watchers, in order.
    pub changes: Vec<C>,
}

/// A deterministic state machine: the same commands in the same order produce the same state, byte
/// for byte.
///
/// This is a trait so that tests can substitute a small state machine, and so that `muster-state`
/// does not depend on this crate.
pub trait ReplicatedState: Clone + Default + Send + Sync + 'static {
    /// A command and its arguments. Its JSON encoding must stay stable for years: see
    /// [`super::codec`].
    type Command: Clone + Serialize + DeserializeOwned + Send + Sync + 'static;
    /// The reply to a command.
    type Reply: Clone + Serialize + DeserializeOwned + Send + Sync + 'static;
    /// A change made by a command, delivered to watchers.
    type Change: Clone + Ord + Send + Sync + 'static;

    /// Applies one command of the entry at `index`. Must not use clocks, randomness or I/O: it runs
    /// on every server, and again at every start.
    fn apply(&mut self, index: u64, stamp: Stamp, command: Self::Command) -> Applied<Self::Reply, Self::Change>;

    /// Returns the state version that a binary must support to apply `command`. It is recorded in
    /// the log entry.
    fn needed(command: &Self::Command) -> Version {
        let _ = command;
        version::FIRST
    }

    /// Returns whether `command` may be delayed by tens of milliseconds under load, to be batched
    /// with other commands.
    fn can_wait(command: &Self::Command) -> bool {
        let _ = command;
        false
    }

    /// Checks that this binary supports the state's version. A command may have raised that version
    /// beyond what this binary supports.
    ///
    /// # Errors
    /// Returns a message that names the Muster release to install.
    fn check_version(&self) -> Result<(), String> {
        Ok(())
    }

    /// Returns the latest log entry timestamp that this state has seen, or zero if there is none.
    /// The value must be stored in the state, so that it survives log compaction.
    fn latest(&self) -> Stamp;

    /// Checks whether applying an entry, or waiting for a reader, can take long enough to delay Raft's
    /// heartbeats. Entries are then applied on another thread, which costs each write 2 thread switches.
    fn is_large(&self) -> bool;

    /// Adds the records named in `changes` to the hash that servers compare to detect diverged
    /// states. Equal states must add equal bytes. If an implementation hashes nothing, only the
    /// replies to commands are compared.
    fn hash_changed(&self, changes: &BTreeSet<Self::Change>, hash: &mut Sha256) {
        let _ = (changes, hash);
    }

    /// Adds the portion of the state selected by `part` to the hash that servers compare, whether
    /// or not that portion has changed. Successive values of `part` cover the whole state.
    fn hash_part(&self, part: u64, hash: &mut Sha256) {
        let _ = (part, hash);
    }

    /// Serializes the whole state.
    ///
    /// # Errors
    /// Returns a message, without secrets, if the state cannot be serialized.
    fn to_snapshot(&self) -> Result<Vec<u8>, String>;

    /// Restores a state from the output of [`ReplicatedState::to_snapshot`].
    ///
    /// # Errors
    /// Returns a message, without secrets, if the bytes are not a state that this binary supports.
    fn from_snapshot(bytes: &[u8]) -> Result<Self, String>;
}

#[cfg(any(test, feature = "testing"))]
#[allow(missing_docs, clippy::unwrap_used, reason = "used only by tests")]
pub mod test_machine;
