//! Deliberate bugs, used to verify that the tests can detect such faults. Each bug is one line,
//! placed where a real mistake of that kind could be made.
//!
//! Without the `planted-bugs` feature, [`is_planted`] returns `false` and the lines are compiled
//! out. With it, one bug at a time is enabled for the whole process. Never enable the feature in a
//! release build.

use std::sync::atomic::{AtomicU8, Ordering};

/// A deliberate bug that a test can enable.
#[derive(Clone, Copy, Debug, PartialEq, Eq, strum::VariantArray)]
pub enum Bug {
    /// The log acknowledges a write before it is synced to disk.
    EarlyAck = 1,
    /// The log skips the first of several records that are appended together.
    AppendLeavesHole,
    /// Truncated log entries stay in the cache and are read from there.
    StaleCache,
    /// At startup, every log entry is treated as committed.
    CommittedTooFar,
    /// The log is purged while the snapshot that replaces it is still being saved.
    PurgeBeforeSnapshot,
    /// A snapshot received from the leader is used but never saved.
    InstalledNotSaved,
    /// The stored replies are omitted from snapshots.
    RepliesNotInSnapshot,
    /// A read returns the server's local state as if it were the latest.
    LocalRead,
    /// Applying a command reads the local clock.
    ClockInApply,
    /// Applying a command uses a random number.
    ChanceInApply,
    /// The replies of one log entry go to the wrong callers.
    AnswersMixedUp,
    /// A token is redeemed with a separate read and write.
    SplitRedemption,
    /// A lock is granted without checking whether it is already held.
    LockGivenTwice,
    /// A retried request is executed again.
    RequestRepeated,
    /// The leader serves a read without confirming its leadership with a quorum.
    ReadWithoutQuorum,
    /// A proposal whose outcome is unknown is reported as not applied.
    UnknownTakenForNothing,
    /// A proposal that was already applied is applied again.
    ProposalRepeated,
    /// A restarted server numbers its proposals from 1 again, as if it were its first start.
    GenerationForgotten,
    /// A proposal that is restricted to one Raft term is applied in another.
    FenceIgnored,
    /// Timestamps use only the leader's clock.
    LeadersClock,
    /// A leader applies entries, and reports them as committed, before they are on its own disk.
    NotOnOwnDisk,
}

static CHOSEN: AtomicU8 = AtomicU8::new(0);

/// Enables one bug, or none, for this process. Has no effect without the `planted-bugs` feature.
pub fn plant(bug: Option<Bug>) {
    CHOSEN.store(bug.map_or(0, |bug| bug as u8), Ordering::Relaxed);
}

/// Checks whether `bug` is enabled. Always returns `false` in a normal build.
#[inline]
#[must_use]
pub fn is_planted(bug: Bug) -> bool {
    cfg!(feature = "planted-bugs") && CHOSEN.load(Ordering::Relaxed) == bug as u8
}
