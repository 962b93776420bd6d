//! What is replicated, as consensus sees it.

use std::collections::BTreeSet;

use muster_state::Stamp;
use muster_state::version::{self, Version};
use serde::Serialize;
use serde::de::DeserializeOwned;
use sha2::Sha256;

/// What one command did.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Applied<R, C> {
    /// The reply to the proposer. A refusal is also a reply.
    pub reply: R,
    /// What watchers are told, in order.
    pub changes: Vec<C>,
}

/// A deterministic state: equal commands in equal order make equal bytes.
///
/// It is a trait because the tests of consensus run over a small machine of their own, and because
/// `muster-state` may not know consensus.
pub trait Machine: Clone + Default + Send + Sync + 'static {
    /// One command with its input. Its JSON is stored for years: see [`super::codec`].
    type Command: Clone + Serialize + DeserializeOwned + Send + Sync + 'static;
    /// The answer to a command.
    type Reply: Clone + Serialize + DeserializeOwned + Send + Sync + 'static;
    /// What a command changed, for watchers.
    type Change: Clone + Ord + Send + Sync + 'static;

    /// Applies one command of the entry at `index`. No clock, no randomness, no I/O: it runs on
    /// every server and again at every start.
    fn apply(&mut self, index: u64, stamp: Stamp, command: Self::Command) -> Applied<Self::Reply, Self::Change>;

    /// The state version that a program must know to apply this command. It is recorded in the log
    /// entry.
    fn needed(command: &Self::Command) -> Version {
        let _ = command;
        version::FIRST
    }

    /// Whether the command may wait some tens of milliseconds for others, when many come at once.
    /// This changes when it is written, and nothing else.
    fn can_wait(command: &Self::Command) -> bool {
        let _ = command;
        false
    }

    /// Checks that this program supports the state's version. A command may have raised it to a
    /// version that only newer programs know.
    ///
    /// # Errors
    /// A sentence that says what to install.
    fn check_version(&self) -> Result<(), String> {
        Ok(())
    }

    /// The latest time the state has seen; zero at first. It is part of the state, so that it
    /// outlives the entry that brought it.
    fn latest(&self) -> Stamp;

    /// Adds the changed records to the hash by which servers compare their states. Equal states
    /// must add equal bytes. If a machine adds nothing, only its replies are compared.
    fn hash_changed(&self, changes: &BTreeSet<Self::Change>, hash: &mut Sha256) {
        let _ = (changes, hash);
    }

    /// Adds one part of the state to that hash, whether it changed or not. Successive values of
    /// `part` cover the whole state.
    fn hash_part(&self, part: u64, hash: &mut Sha256) {
        let _ = (part, hash);
    }

    /// The whole state as bytes.
    ///
    /// # Errors
    /// A message, without secrets, that says why the state cannot be serialised.
    fn to_snapshot(&self) -> Result<Vec<u8>, String>;

    /// The state that gave these bytes.
    ///
    /// # Errors
    /// A sentence, without secrets, why the bytes are not a state this program knows.
    fn from_snapshot(bytes: &[u8]) -> Result<Self, String>;
}

#[cfg(any(test, feature = "testing"))]
#[allow(missing_docs, clippy::unwrap_used, reason = "its readers are tests")]
pub mod test_machine;
