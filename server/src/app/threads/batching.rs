//! Batches work while agents attach in a burst: the work threads poll for events at intervals
//! instead of immediately.
//!
//! An attachment takes several round trips, each through different code. A thread that wakes for
//! every packet runs that code with cold caches, whereas one that finds 10 packets runs it 10 times
//! in a row. See docs/decisions/0025-agents-in-a-burst-are-served-in-batches.md.

use std::time::{Duration, Instant};

/// The interval between batches. A thread whose batch takes longer does not pause.
const INTERVAL: Duration = Duration::from_millis(20);
/// The number of attachments within [`WINDOW`] that counts as a burst, which is 2 per batch.
const BURST_AGENTS: u64 = 25;
/// The window for detecting a burst. A burst ends this long after its last [`BURST_AGENTS`]
/// attachments.
const WINDOW: Duration = Duration::from_millis(250);

/// Decides whether an idle thread pauses before it polls again. Shared by all work threads.
#[derive(Debug)]
pub(super) struct Pace {
    /// The start of the current window, and the attachment count at that time.
    window: (Instant, u64),
    burst_until: Instant,
    /// The start time of the latest batch, which may be in the future.
    batch: Instant,
}

impl Pace {
    /// Creates the initial state, with no attachments.
    pub(super) const fn new(now: Instant) -> Self {
        Self { window: (now, 0), burst_until: now, batch: now }
    }

    /// Returns how long to pause, given the total number of agents `attached` since startup. The
    /// result is at most [`INTERVAL`], and zero outside a burst.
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

    /// Simulates one thread for 2 seconds and returns its pauses with their start times in
    /// milliseconds. Each batch takes `work`, and `attached` returns the attachment count at a
    /// given time.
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
    fn no_pause_below_100_attachments_per_second() {
        assert_eq!(pauses(MS, |ms| ms / 11), []);
    }

    #[test]
    fn work_plus_pause_equals_interval_during_burst() {
        let pauses = pauses(5 * MS, |ms| ms / 4);
        assert!(pauses.len() > 90 && pauses.iter().all(|(_, pause)| *pause == 15 * MS), "{pauses:?}");
    }

    #[test]
    fn saturated_thread_does_not_pause() {
        assert_eq!(pauses(INTERVAL, |ms| ms), []);
    }

    #[test]
    fn pauses_end_250_ms_after_burst() {
        let (last, _) = pauses(MS, |ms| ms.min(1000)).pop().unwrap();
        assert!((1000..1270).contains(&last), "{last}");
    }

    #[test]
    fn threads_wake_at_same_time() {
        let start = Instant::now();
        let mut pace = Pace::new(start);
        assert_eq!([1, 2, 3].map(|ms| pace.pause(100, start + ms * MS)), [19 * MS, 18 * MS, 17 * MS]);
    }
}
