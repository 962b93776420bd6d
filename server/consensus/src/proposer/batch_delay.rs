//! Decides how long queued commands wait for more to join them in one log entry.
//!
//! An entry costs the same messages, fsyncs and wake-ups however many commands it holds. Callers
//! tend to send their next command right after a reply, so the proposer briefly waits for as many
//! commands as the previous entry had. A single caller never waits.
//!
//! When many agents connect at once, their commands arrive independently and can tolerate a delay.
//! During such a burst, batches are sent tens of milliseconds apart, both by followers and by the
//! leader.

use std::time::Duration;

use tokio::time::Instant;

/// The pause between batches of non-urgent commands, per command in the previous batch. The total
/// pause is clamped to a fixed range.
const BURST_FOR_EACH: Duration = Duration::from_millis(2);

/// The minimum pause between batches while many non-urgent commands are arriving.
const BURST_MIN: Duration = Duration::from_millis(25);
const BURST_MAX: Duration = Duration::from_millis(60);

/// The time that a batch waits for more commands, per command in the previous batch. The total wait
/// is clamped to a fixed range.
const WAIT_FOR_EACH: Duration = Duration::from_micros(250);

/// The minimum timeout for a batch that is waiting for more commands.
const WAIT_MIN: Duration = Duration::from_millis(2);
const WAIT_MAX: Duration = Duration::from_millis(8);

/// A period during which queued commands are held back so that more can join their batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Delay {
    /// When the commands are sent, even if no more arrive.
    pub(super) until: Instant,
    /// Whether this delay is a pause between batches of non-urgent commands. New non-urgent
    /// commands do not end such a delay early.
    pub(super) is_burst: bool,
}

/// Decides when enough commands are queued to send the next entry or proposal.
#[derive(Debug, Default)]
pub(super) struct BatchDelay {
    /// The number of commands in the previous batch.
    last: usize,
    last_at: Option<Instant>,
    until: Option<Instant>,
}

impl BatchDelay {
    /// Returns how long to delay the next batch, or `None` to send it now. `waiting` is the number
    /// of queued commands. `can_wait` is true if none of them is urgent and the batch is not full.
    pub(super) fn next_delay(&mut self, waiting: usize, can_wait: bool, now: Instant) -> Option<Delay> {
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
    pub(super) fn record_sent(&mut self, count: usize, now: Instant) {
        *self = Self { last: count, last_at: Some(now), until: None };
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::batcher::ENTRY_COMMANDS_MAX;

    #[test]
    fn commands_are_delayed_for_batching_only_if_the_previous_batch_was_larger() {
        let (mut batch_delay, now) = (BatchDelay::default(), Instant::now());
        assert_eq!(batch_delay.next_delay(1, false, now), None);
        batch_delay.record_sent(1, now);
        assert_eq!(batch_delay.next_delay(1, false, now), None);
        batch_delay.record_sent(20, now);
        let until = now + 20 * WAIT_FOR_EACH;
        assert_eq!(batch_delay.next_delay(3, false, now), Some(Delay { until, is_burst: false }));
        assert_eq!(batch_delay.next_delay(19, false, now + WAIT_MIN), Some(Delay { until, is_burst: false }));
        assert_eq!(batch_delay.next_delay(20, false, now + WAIT_MIN), None);
        assert_eq!(batch_delay.next_delay(3, false, now), Some(Delay { until, is_burst: false }));
        assert_eq!(batch_delay.next_delay(3, false, until), None, "the delay has expired");
        batch_delay.record_sent(3, now);
        assert_eq!(batch_delay.next_delay(3, false, until), None);
    }

    #[test]
    fn batch_delay_stays_between_its_minimum_and_maximum_duration() {
        let (mut batch_delay, now) = (BatchDelay::default(), Instant::now());
        for (last, wait) in [(2, WAIT_MIN), (ENTRY_COMMANDS_MAX, WAIT_MAX)] {
            batch_delay.record_sent(last, now);
            assert_eq!(batch_delay.next_delay(1, false, now).map(|delay| delay.until), Some(now + wait));
        }
    }

    #[test]
    fn urgent_commands_are_not_delayed_to_form_larger_batches_under_load() {
        let (mut batch_delay, now) = (BatchDelay::default(), Instant::now());
        batch_delay.record_sent(1, now);
        assert_eq!(batch_delay.next_delay(1, true, now), None, "there is no burst");
        batch_delay.record_sent(2, now);
        assert_eq!(batch_delay.next_delay(9, true, now), Some(Delay { until: now + BURST_MIN, is_burst: true }));
        assert_eq!(batch_delay.next_delay(9, false, now), None, "a user's command is among them");
        assert_eq!(batch_delay.next_delay(9, true, now + BURST_MIN), None);
    }

    #[test]
    fn delay_between_batches_under_load_grows_with_the_size_of_the_previous_batch() {
        let (mut batch_delay, now) = (BatchDelay::default(), Instant::now());
        for (last, interval) in [(20, 20 * BURST_FOR_EACH), (ENTRY_COMMANDS_MAX, BURST_MAX)] {
            batch_delay.record_sent(last, now);
            assert_eq!(batch_delay.next_delay(1, true, now), Some(Delay { until: now + interval, is_burst: true }));
        }
    }
}
