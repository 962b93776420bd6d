//! Back-off between retries: half a second, doubling up to five seconds. Jitter keeps the links to
//! many clusters from reconnecting all at once.

use std::time::{Duration, Instant};

use backon::{BackoffBuilder as _, ExponentialBackoff, ExponentialBuilder};

/// The first pause.
const FIRST: Duration = Duration::from_millis(500);
/// The longest pause, before jitter.
const LONGEST: Duration = Duration::from_secs(5);
/// The back-off is reset after this long without a failure.
const GOOD_AFTER: Duration = Duration::from_secs(60);
/// The longest `Retry-After` that is honoured.
const ASKED_MAX: Duration = Duration::from_secs(120);

/// The pauses of one piece of work.
pub(super) struct Pace {
    pauses: ExponentialBackoff,
    begun: Instant,
}

impl Pace {
    /// From the first pause on; the work begins now.
    pub(super) fn new() -> Self {
        Self { pauses: pauses(), begun: Instant::now() }
    }

    /// Waits before the next try, at least as long as was asked for.
    pub(super) async fn wait(&mut self, asked: Option<Duration>) {
        if self.begun.elapsed() >= GOOD_AFTER {
            self.pauses = pauses();
        }
        let own = self.pauses.next().unwrap_or(LONGEST);
        tokio::time::sleep(own.max(asked.unwrap_or_default().min(ASKED_MAX))).await;
        self.begun = Instant::now();
    }
}

fn pauses() -> ExponentialBackoff {
    ExponentialBuilder::default()
        .with_min_delay(FIRST)
        .with_max_delay(LONGEST)
        .without_max_times()
        .with_jitter()
        .build()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pauses_grow_are_bounded_and_never_end() {
        let all: Vec<Duration> = pauses().take(1_000).collect();
        assert_eq!(all.len(), 1_000);
        assert!(all[0] >= FIRST && all[0] <= 2 * FIRST);
        assert!(all.iter().skip(8).all(|pause| *pause >= LONGEST && *pause <= 2 * LONGEST));
    }
}
