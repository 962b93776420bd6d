//! While agents attach in a burst, the work threads look for events at intervals, and not at once.
//!
//! An attachment takes several round trips, each through other code. A thread that wakes for each
//! packet runs that code with cold caches. One that finds ten packets runs it ten times in a row.
//! See docs/decisions/0025-agents-in-a-burst-are-served-in-batches.md.

use std::time::{Duration, Instant};

/// The time from one batch to the next. A thread whose batch takes longer does not pause.
const INTERVAL: Duration = Duration::from_millis(20);
/// A burst is so many agents within [`WINDOW`]: two for each batch.
const BURST_AGENTS: u64 = 25;
/// A burst ends this long after its last [`BURST_AGENTS`].
const WINDOW: Duration = Duration::from_millis(250);

/// Decides whether a thread that has run out of work pauses. All work threads share one.
#[derive(Debug)]
pub(super) struct Pace {
    /// When the present window began, and how many agents had attached by then.
    window: (Instant, u64),
    burst_until: Instant,
    /// When the latest batch began, or begins.
    batch: Instant,
}

impl Pace {
    /// For a server at which no agent has attached yet.
    pub(super) const fn new(now: Instant) -> Self {
        Self { window: (now, 0), burst_until: now, batch: now }
    }

    /// How long to pause, if so many agents have `attached` since the start. At most
    /// [`INTERVAL`], and zero outside a burst.
    pub(super) fn pause(&mut self, attached: u64, now: Instant) -> Duration {
        let (began, before) = self.window;
        if now > began + WINDOW {
            self.window = (now, attached);
        } else if attached >= before + BURST_AGENTS {
            (self.window, self.burst_until) = ((now, attached), now + WINDOW);
        }
        if now >= self.burst_until {
            return Duration::ZERO;
        }
        if now >= self.batch {
            self.batch = now.max(self.batch + INTERVAL);
        }
        self.batch - now
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MS: Duration = Duration::from_millis(1);

    /// The pauses of a thread in two seconds, with their times in milliseconds. Each of its batches
    /// takes `work`, and `attached` gives the number of agents at a time.
    fn pauses(work: Duration, attached: impl Fn(u64) -> u64) -> Vec<(u64, Duration)> {
        let start = Instant::now();
        let (mut pace, mut since, mut pauses) = (Pace::new(start), Duration::ZERO, Vec::new());
        while since < 2000 * MS {
            let ms = u64::try_from(since.as_millis()).unwrap();
            let pause = pace.pause(attached(ms), start + since);
            pauses.extend((!pause.is_zero()).then_some((ms, pause)));
            since += pause + work;
        }
        pauses
    }

    #[test]
    fn nobody_waits_while_fewer_than_a_hundred_agents_attach_each_second() {
        assert_eq!(pauses(MS, |ms| ms / 11), []);
    }

    #[test]
    fn in_a_burst_work_and_pause_together_take_one_interval() {
        let pauses = pauses(5 * MS, |ms| ms / 4);
        assert!(pauses.len() > 90 && pauses.iter().all(|(_, pause)| *pause == 15 * MS), "{pauses:?}");
    }

    #[test]
    fn a_thread_that_has_no_time_to_spare_does_not_pause() {
        assert_eq!(pauses(INTERVAL, |ms| ms), []);
    }

    #[test]
    fn pauses_end_a_quarter_of_a_second_after_the_burst() {
        let (last, _) = pauses(MS, |ms| ms.min(1000)).pop().unwrap();
        assert!((1000..1270).contains(&last), "{last}");
    }

    #[test]
    fn threads_wake_together_and_do_not_add_up_their_pauses() {
        let start = Instant::now();
        let mut pace = Pace::new(start);
        assert_eq!([1, 2, 3].map(|ms| pace.pause(100, start + ms * MS)), [19 * MS, 18 * MS, 17 * MS]);
    }
}
