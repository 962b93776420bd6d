//! Exponential backoff from 0.5 to 5 seconds. Jitter keeps the links to many clusters from
//! reconnecting at the same time.

use std::time::{Duration, Instant};

use backon::{BackoffBuilder as _, ExponentialBackoff, ExponentialBuilder};

/// The initial delay.
const FIRST: Duration = Duration::from_millis(500);
/// The maximum delay, before jitter.
const LONGEST: Duration = Duration::from_secs(5);
/// The time without a failure after which the backoff is reset.
const GOOD_AFTER: Duration = Duration::from_secs(60);
/// The longest `Retry-After` that is honoured.
const ASKED_MAX: Duration = Duration::from_secs(120);

/// The backoff state of one retried operation.
pub(super) struct Pace {
    pauses: ExponentialBackoff,
    begun: Instant,
}

impl Pace {
    /// Creates a backoff at its initial delay.
    pub(super) fn new() -> Self {
        Self { pauses: pauses(), begun: Instant::now() }
    }

    /// Sleeps before the next attempt, for at least the `Retry-After` value `asked` (capped at
    /// `ASKED_MAX`).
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
    fn backoff_grows_to_limit_and_never_ends() {
        let all: Vec<Duration> = pauses().take(1_000).collect();
        assert_eq!(all.len(), 1_000);
        assert!(all[0] >= FIRST && all[0] <= 2 * FIRST);
        assert!(all.iter().skip(8).all(|pause| *pause >= LONGEST && *pause <= 2 * LONGEST));
    }
}
