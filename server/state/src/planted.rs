//! Deliberate bugs, to check that the tests would catch them. Each is one line at the place where
//! somebody might make it.
//!
//! Without the feature `planted-bugs` [`is_planted`] is `false` and the lines are gone from the
//! program. With it one bug at a time is chosen, for the whole process. Never enable it in a build
//! that is kept.

use std::sync::atomic::{AtomicU8, Ordering};

/// A bug.
#[derive(Clone, Copy, Debug, PartialEq, Eq, strum::VariantArray)]
pub enum Bug {
    /// Log: acknowledges what is written, before it is synchronised.
    EarlyAck = 1,
    /// Log: of several records appended at once the first is not written.
    AppendLeavesHole,
    /// Log: entries that were truncated stay in memory and are read from there.
    StaleCache,
    /// Log: at a start everything in the log is taken for committed.
    CommittedTooFar,
    /// Snapshots: the log is purged while the snapshot that replaces it is still being saved.
    PurgeBeforeSnapshot,
    /// Snapshots: one that came from the leader is used and never saved.
    InstalledNotSaved,
    /// Snapshots: the stored replies are not part of them.
    RepliesNotInSnapshot,
    /// Reads: this server's local state is returned as if it were the latest.
    LocalRead,
    /// Applying: reads the clock of the server that applies.
    ClockInApply,
    /// Applying: uses a random number.
    ChanceInApply,
    /// Applying: the replies of one entry go to the wrong callers.
    AnswersMixedUp,
    /// Tokens: redeemed by reading first and writing after.
    SplitRedemption,
    /// Permits: granted without a look at who holds it.
    PermitGivenTwice,
    /// Requests: one that comes again is carried out again.
    RequestRepeated,
    /// Reads: the leader does not confirm its leadership with a majority.
    ReadWithoutMajority,
    /// Proposals: one whose outcome is unknown is reported as not made.
    UnknownTakenForNothing,
    /// Proposals: one that was carried out before is carried out again.
    ProposalRepeated,
    /// Proposals: a server that starts again counts from one again, as if it were its first start.
    GenerationForgotten,
    /// Proposals: what was meant for one term is carried out in another.
    FenceIgnored,
    /// Stamps: only the leader's clock is used.
    LeadersClock,
    /// Log: a leader applies entries, and says that they are committed, before they are on its own
    /// disk.
    NotOnOwnDisk,
}

static CHOSEN: AtomicU8 = AtomicU8::new(0);

/// Chooses the bug of this process, or none. Has no effect without the feature `planted-bugs`.
pub fn plant(bug: Option<Bug>) {
    CHOSEN.store(bug.map_or(0, |bug| bug as u8), Ordering::Relaxed);
}

/// Returns whether `bug` is planted: never, in a normal build.
#[inline]
#[must_use]
pub fn is_planted(bug: Bug) -> bool {
    cfg!(feature = "planted-bugs") && CHOSEN.load(Ordering::Relaxed) == bug as u8
}
