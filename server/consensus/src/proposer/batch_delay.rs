//! How long the first commands of an entry wait for more.
//!
//! An entry costs the same messages, fsyncs and wake-ups on every server, however many commands it
//! holds. Callers tend to send their next command right after a reply, so the proposer briefly
//! waits for as many commands as the previous entry had. A single caller never waits.
//!
//! Agents that attach do not wait for each other's replies, so they come one by one. While many of
//! them come, and nothing else, batches are some tens of milliseconds apart: on a follower, and
//! again on the leader.

use std::time::Duration;

use tokio::time::Instant;

/// The time between two batches of commands that can wait, for each command of the first batch.
/// There is none after a batch of one.
const BURST_FOR_EACH: Duration = Duration::from_millis(2);

/// The bounds of that time.
const BURST_MIN: Duration = Duration::from_millis(25);
const BURST_MAX: Duration = Duration::from_millis(60);

/// The wait for more commands is this long for each command of the previous batch.
const WAIT_FOR_EACH: Duration = Duration::from_micros(250);

/// The bounds of that wait.
const WAIT_MIN: Duration = Duration::from_millis(2);
const WAIT_MAX: Duration = Duration::from_millis(8);

/// A wait for more commands.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Delay {
    /// When the commands are sent, even if no more arrive.
    pub(super) until: Instant,
    /// More commands that can wait do not end it.
    pub(super) is_burst: bool,
}

/// Decides when enough is there for the next entry or proposal.
#[derive(Debug, Default)]
pub(super) struct BatchDelay {
    /// The number of commands in the previous batch.
    last: usize,
    last_at: Option<Instant>,
    until: Option<Instant>,
}

impl BatchDelay {
    /// How to wait for more commands, given that `waiting` are queued, and whether all of
    /// them can wait and leave room for more. `None` means send now.
    pub(super) fn of(&mut self, waiting: usize, can_wait: bool, now: Instant) -> Option<Delay> {
        let for_last = |each: Duration| each.saturating_mul(u32::try_from(self.last).unwrap_or(u32::MAX));
        let interval = for_last(BURST_FOR_EACH).clamp(BURST_MIN, BURST_MAX);
        let next = self.last_at.map(|at| at + interval).filter(|next| *next > now);
        if can_wait && next.is_some() && self.last > 1 && waiting > 0 {
            return next.map(|until| Delay { until, is_burst: true });
        }
        if waiting == 0 || waiting >= self.last {
            self.until = None;
            return None;
        }
        let wait = for_last(WAIT_FOR_EACH).clamp(WAIT_MIN, WAIT_MAX);
        let until = *self.until.get_or_insert(now + wait);
        (until > now).then_some(Delay { until, is_burst: false })
    }

    /// Records the size of the batch that was just sent.
    pub(super) fn sent(&mut self, count: usize, now: Instant) {
        *self = Self { last: count, last_at: Some(now), until: None };
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::batcher::ENTRY_COMMANDS_MAX;

    #[test]
    fn a_lone_command_never_waits_and_others_wait_shortly_for_as_many_as_went_before() {
        let (mut batch_delay, now) = (BatchDelay::default(), Instant::now());
        assert_eq!(batch_delay.of(1, false, now), None);
        batch_delay.sent(1, now);
        assert_eq!(batch_delay.of(1, false, now), None);
        batch_delay.sent(20, now);
        let until = now + 20 * WAIT_FOR_EACH;
        assert_eq!(batch_delay.of(3, false, now), Some(Delay { until, is_burst: false }));
        assert_eq!(batch_delay.of(19, false, now + WAIT_MIN), Some(Delay { until, is_burst: false }));
        assert_eq!(batch_delay.of(20, false, now + WAIT_MIN), None);
        assert_eq!(batch_delay.of(3, false, now), Some(Delay { until, is_burst: false }));
        assert_eq!(batch_delay.of(3, false, until), None, "those who were expected did not come");
        batch_delay.sent(3, now);
        assert_eq!(batch_delay.of(3, false, until), None);
    }

    #[test]
    fn the_wait_is_bounded_however_many_went_before() {
        let (mut batch_delay, now) = (BatchDelay::default(), Instant::now());
        for (last, wait) in [(2, WAIT_MIN), (ENTRY_COMMANDS_MAX, WAIT_MAX)] {
            batch_delay.sent(last, now);
            assert_eq!(batch_delay.of(1, false, now).map(|delay| delay.until), Some(now + wait));
        }
    }

    #[test]
    fn commands_that_can_wait_do_so_only_in_a_burst_and_never_hold_up_another() {
        let (mut batch_delay, now) = (BatchDelay::default(), Instant::now());
        batch_delay.sent(1, now);
        assert_eq!(batch_delay.of(1, true, now), None, "there is no burst");
        batch_delay.sent(2, now);
        assert_eq!(batch_delay.of(9, true, now), Some(Delay { until: now + BURST_MIN, is_burst: true }));
        assert_eq!(batch_delay.of(9, false, now), None, "an operator's command is among them");
        assert_eq!(batch_delay.of(9, true, now + BURST_MIN), None);
    }

    #[test]
    fn batches_of_a_larger_burst_are_further_apart_up_to_a_bound() {
        let (mut batch_delay, now) = (BatchDelay::default(), Instant::now());
        for (last, interval) in [(20, 20 * BURST_FOR_EACH), (ENTRY_COMMANDS_MAX, BURST_MAX)] {
            batch_delay.sent(last, now);
            assert_eq!(batch_delay.of(1, true, now), Some(Delay { until: now + interval, is_burst: true }));
        }
    }
}
