//! Deliberate bugs, used to verify that the tests can detect such faults. Each bug is one line,
//! placed where a real mistake of that kind could be made.
//!
//! Without the `planted-bugs` feature, [`is_planted`] returns `false` and the lines are compiled
//! out. With it, one bug at a time is enabled for the whole process. The environment variable
//! `PLANTED_BUG` names it, so that child processes have it too.

use std::sync::LazyLock;
use std::sync::atomic::{AtomicU8, Ordering};

#[cfg(all(feature = "planted-bugs", not(debug_assertions)))]
compile_error!("a release build must not have the feature planted-bugs");

/// A deliberate bug that a test can enable.
#[derive(Clone, Copy, Debug, PartialEq, Eq, strum::EnumString, strum::VariantArray)]
pub enum Bug {
    /// Injected bug: the log acknowledges a write before it is synced to disk.
    EarlyAck = 1,
    /// Injected bug: the log skips the first of several records that are appended together.
    AppendLeavesHole,
    /// Injected bug: truncated log entries stay in the cache and are read from there.
    StaleCache,
    /// Injected bug: at startup, every log entry is treated as committed.
    CommittedTooFar,
    /// Injected bug: the log is purged while the snapshot that replaces it is still being saved.
    PurgeBeforeSnapshot,
    /// Injected bug: a snapshot received from the leader is used but never saved.
    InstalledNotSaved,
    /// Injected bug: loading a snapshot loses the stored replies that deduplicate retried requests.
    RepliesNotInSnapshot,
    /// Injected bug: a read returns the server's local, possibly stale state as if it were the
    /// latest.
    LocalRead,
    /// Injected bug: applying a command reads the local clock, so replicas can diverge.
    ClockInApply,
    /// Injected bug: applying a command uses a random number, so replicas can diverge.
    ChanceInApply,
    /// Injected bug: the replies to the commands in one log entry go to the wrong callers.
    AnswersMixedUp,
    /// Injected bug: an enrolment token is checked and consumed in separate steps, so it can be
    /// used too many times.
    SplitRedemption,
    /// Injected bug: a lock is granted without checking whether it is already held.
    LockGivenTwice,
    /// Injected bug: a retried request is executed again instead of being deduplicated.
    RequestRepeated,
    /// Injected bug: the leader serves a read without confirming its leadership with a quorum.
    ReadWithoutQuorum,
    /// Injected bug: a proposal whose outcome is unknown is reported as not applied.
    UnknownTakenForNothing,
    /// Injected bug: a proposal that was already applied is applied again.
    ProposalRepeated,
    /// Injected bug: a restarted server reuses the proposal IDs of its first run.
    GenerationForgotten,
    /// Injected bug: a proposal that is restricted to one Raft term is applied in another.
    FenceIgnored,
    /// Injected bug: command timestamps come from the leader's clock alone, instead of from the
    /// clocks of a quorum.
    LeadersClock,
    /// Injected bug: a leader applies entries, and reports them as committed, before they are on
    /// its own disk.
    NotOnOwnDisk,
    /// Injected bug: the log is never synced.
    NoFsync,
    /// Injected bug: the log's directories are never synced.
    NoDirectoryFsync,
    /// Injected bug: a failed fsync is retried.
    FsyncRetried,
    /// Injected bug: the log's high-water mark is not updated.
    NoWitness,
    /// Injected bug: secrets are stored in plaintext.
    NoSeal,
    /// Injected bug: an approval can replace a node outside the user's clusters.
    NoScopeCheck,
    /// Injected bug: the agent resets a machine without checking its etcd membership.
    NoResetGuard,
}

static CHOSEN: LazyLock<AtomicU8> = LazyLock::new(|| AtomicU8::new(requested().map_or(0, |bug| bug as u8)));

/// Returns the bug that `PLANTED_BUG` names.
///
/// # Panics
/// Panics if there is no bug of that name.
#[expect(clippy::disallowed_methods, reason = "only a build with planted bugs reads the variable")]
#[must_use]
pub fn requested() -> Option<Bug> {
    std::env::var("PLANTED_BUG").ok().map(|name| name.parse().expect("PLANTED_BUG names a variant of Bug"))
}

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
