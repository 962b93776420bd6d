//! How long the first commands of an entry wait for more.
//!
//! An entry costs the same messages, fsyncs and wake-ups on every server, however many commands it
//! holds. Callers tend to send their next command right after a reply, so the proposer briefly
//! waits for as many commands as the previous entry had. A single caller never waits.

use std::time::Duration;

use tokio::time::Instant;

/// How long the first of them waits at most.
const WAIT_MAX: Duration = Duration::from_millis(2);

/// Decides when enough is there for the next entry or proposal.
#[derive(Debug, Default)]
pub(super) struct BatchDelay {
    /// The number of commands in the previous batch.
    last: usize,
    until: Option<Instant>,
}

impl BatchDelay {
    /// Until when to wait for more commands, given that `waiting` are queued. `None` means send
    /// now.
    pub(super) fn until(&mut self, waiting: usize, now: Instant) -> Option<Instant> {
        if waiting == 0 || waiting >= self.last {
            self.until = None;
            return None;
        }
        let until = *self.until.get_or_insert(now + WAIT_MAX);
        (until > now).then_some(until)
    }

    /// Records the size of the batch that was just sent.
    pub(super) fn sent(&mut self, count: usize) {
        (self.last, self.until) = (count, None);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lone_command_never_waits_and_others_wait_shortly_for_as_many_as_went_before() {
        let (mut batch_delay, now) = (BatchDelay::default(), Instant::now());
        assert_eq!(batch_delay.until(1, now), None);
        batch_delay.sent(1);
        assert_eq!(batch_delay.until(1, now), None);
        batch_delay.sent(20);
        let until = now + WAIT_MAX;
        assert_eq!(batch_delay.until(3, now), Some(until));
        assert_eq!(batch_delay.until(19, now + WAIT_MAX / 2), Some(until));
        assert_eq!(batch_delay.until(20, now + WAIT_MAX / 2), None);
        assert_eq!(batch_delay.until(3, now), Some(until));
        assert_eq!(batch_delay.until(3, until), None, "those who were expected did not come");
        batch_delay.sent(3);
        assert_eq!(batch_delay.until(3, until), None);
    }
}
