//! Exponential backoff from 0.5 to 5 seconds. Jitter keeps the leader from reconnecting to many
//! clusters at the same time.

use std::time::{Duration, Instant};

use backon::{BackoffBuilder as _, ExponentialBackoff, ExponentialBuilder};

/// The initial delay.
const INITIAL_DELAY: Duration = Duration::from_millis(500);
/// The maximum delay, before jitter.
const MAX_DELAY: Duration = Duration::from_secs(5);
/// The time without a failure after which the backoff is reset.
const RESET_AFTER: Duration = Duration::from_secs(60);
/// The longest `Retry-After` that is honoured.
const RETRY_AFTER_MAX: Duration = Duration::from_secs(120);

/// The backoff state of one retried operation.
pub(super) struct Backoff {
    pauses: ExponentialBackoff,
    started: Instant,
}

impl Backoff {
    /// Creates a backoff at its initial delay.
    pub(crate) fn new() -> Self {
        Self { pauses: pauses(), started: Instant::now() }
    }

    /// Sleeps before the next attempt, for at least the `Retry-After` value `retry_after` (capped at
    /// `RETRY_AFTER_MAX`).
    pub(super) async fn wait(&mut self, retry_after: Option<Duration>) {
        if self.started.elapsed() >= RESET_AFTER {
            self.pauses = pauses();
        }
        let own = self.pauses.next().unwrap_or(MAX_DELAY);
        tokio::time::sleep(own.max(retry_after.unwrap_or_default().min(RETRY_AFTER_MAX))).await;
        self.started = Instant::now();
    }
}

fn pauses() -> ExponentialBackoff {
    ExponentialBuilder::default()
        .with_min_delay(INITIAL_DELAY)
        .with_max_delay(MAX_DELAY)
        .without_max_times()
        .with_jitter()
        .build()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn backoff_delay_grows_to_its_maximum_and_retries_never_run_out() {
        let all: Vec<Duration> = pauses().take(1_000).collect();
        assert_eq!(all.len(), 1_000);
        assert!(all[0] >= INITIAL_DELAY && all[0] <= 2 * INITIAL_DELAY);
        assert!(all.iter().skip(8).all(|pause| *pause >= MAX_DELAY && *pause <= 2 * MAX_DELAY));
    }
}
