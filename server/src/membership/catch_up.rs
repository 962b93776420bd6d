//! Tracks which servers are up to date with the leader, and for how long.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::{servers::remove::VOTER_UNREACHABLE_AFTER_MS, store::Status};

/// Maximum lag, in entries, of an up-to-date server. That many may be in flight on a busy leader.
const LAG_MAX: u64 = 256;

/// Tracks since when each server has been up to date with the leader. The tracker is reset at the
/// start of each leader's term.
#[derive(Debug, Default)]
pub struct CatchUpTracker {
    since: BTreeMap<u64, Duration>,
}

impl CatchUpTracker {
    /// Records the Raft group's status at `now`, which is read from any monotonic clock. A server's
    /// timer is reset if it lags or is unresponsive even once.
    pub fn observe(&mut self, status: &Status, now: Duration) {
        let keeps_up = |id: &u64| {
            status.members.get(id).is_some_and(|member| {
                member.lag_entries.is_some_and(|lag| lag <= LAG_MAX)
                    && member.last_contact_age_ms.is_some_and(|ms| ms <= VOTER_UNREACHABLE_AFTER_MS)
            })
        };
        self.since.retain(|id, _| keeps_up(id));
        for id in status.members.keys().filter(|id| keeps_up(id)) {
            self.since.entry(*id).or_insert(now);
        }
    }

    /// Returns the servers that have been up to date for at least `min_duration`.
    pub fn caught_up_for(&self, min_duration: Duration, now: Duration) -> BTreeSet<u64> {
        let long_enough = |since: &Duration| now.saturating_sub(*since) >= min_duration;
        self.since.iter().filter(|(_, since)| long_enough(since)).map(|(id, _)| *id).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::store::testing::{mk_member, mk_status};

    const TEN: Duration = Duration::from_secs(10);

    fn at(seconds: u64) -> Duration {
        Duration::from_secs(seconds)
    }

    fn observe_at(
        tracker: &mut CatchUpTracker,
        second: u64,
        lag: Option<u64>,
        last_contact_age_ms: Option<u64>,
    ) -> bool {
        tracker.observe(&mk_status(1, [mk_member(2, false, lag, last_contact_age_ms)]), at(second));
        tracker.caught_up_for(TEN, at(second)).contains(&2)
    }

    #[test]
    fn server_counts_as_caught_up_once_its_lag_has_stayed_low_for_the_minimum_duration() {
        let mut tracker = CatchUpTracker::default();
        for second in 0..10 {
            assert!(!observe_at(&mut tracker, second, Some(LAG_MAX), Some(100)), "{second}");
        }
        assert!(observe_at(&mut tracker, 10, Some(0), Some(100)));
    }

    #[test]
    fn catch_up_timer_is_reset_if_a_server_lags_or_is_unresponsive_even_once() {
        for (lag, silence) in
            [(Some(LAG_MAX + 1), Some(100)), (None, Some(100)), (Some(0), Some(9_000)), (Some(0), None)]
        {
            let mut tracker = CatchUpTracker::default();
            assert!(!observe_at(&mut tracker, 0, Some(0), Some(100)));
            assert!(!observe_at(&mut tracker, 9, lag, silence));
            assert!(!observe_at(&mut tracker, 10, Some(0), Some(100)));
            assert!(!observe_at(&mut tracker, 19, Some(0), Some(100)), "{lag:?} {silence:?}");
            assert!(observe_at(&mut tracker, 20, Some(0), Some(100)));
        }
    }

    #[test]
    fn catch_up_timer_is_reset_when_a_server_leaves_and_rejoins() {
        let mut tracker = CatchUpTracker::default();
        observe_at(&mut tracker, 0, Some(0), Some(0));
        tracker.observe(&mk_status(1, []), at(5));
        assert!(!observe_at(&mut tracker, 10, Some(0), Some(0)));
    }
}
