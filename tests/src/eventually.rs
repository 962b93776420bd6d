//! Polling with a timeout. Tests wait for conditions with these helpers instead of sleeping.

use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Result, bail};

/// Timeout for operations that take milliseconds on an idle machine.
pub const SHORT_TIMEOUT: Duration = Duration::from_secs(10);
/// Timeout for operations that take 1 or 2 seconds, such as an enrolment or a server start.
pub const MEDIUM_TIMEOUT: Duration = Duration::from_secs(30);
/// Timeout for operations that involve several backoffs, such as recovery from repeated kills.
pub const LONG_TIMEOUT: Duration = Duration::from_secs(120);

const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// Maximum interval between blocking polls. Most of them start a `muster` process, which takes
/// about 30 ms of CPU time.
const POLL_INTERVAL_MAX: Duration = Duration::from_millis(250);

thread_local! {
    /// Whether a wait on this test's thread has timed out. Its processes then print their logs when they end.
    pub(crate) static HAS_TIMED_OUT: std::cell::Cell<bool> = const { std::cell::Cell::new(false) };
}

fn time_out<T>(what: &str, within: Duration, status: &str) -> Result<T> {
    HAS_TIMED_OUT.set(true);
    bail!("{what}: not within {within:?}; last seen: {status}")
}

/// Polls `probe` until it returns `Ok`. An `Err` from `probe` describes the current status.
///
/// # Errors
/// Fails with the last status if `within` elapses first.
pub fn eventually<T>(what: &str, within: Duration, mut probe: impl FnMut() -> Result<T, String>) -> Result<T> {
    let start = Instant::now();
    loop {
        match probe() {
            Ok(value) => return Ok(value),
            Err(status) if start.elapsed() >= within => return time_out(what, within, &status),
            Err(_) => sleep((start.elapsed() / 4).clamp(POLL_INTERVAL, POLL_INTERVAL_MAX)),
        }
    }
}

/// Polls the async closure `probe` until it returns `Ok`, like [`eventually`].
///
/// # Errors
/// Fails with the last status if `within` elapses first.
pub async fn eventually_async<T>(
    what: &str,
    within: Duration,
    mut probe: impl AsyncFnMut() -> Result<T, String>,
) -> Result<T> {
    let start = Instant::now();
    loop {
        match probe().await {
            Ok(value) => return Ok(value),
            Err(status) if start.elapsed() >= within => return time_out(what, within, &status),
            Err(_) => tokio::time::sleep(POLL_INTERVAL).await,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn polling_returns_the_first_success_or_times_out_with_the_last_error() {
        let mut attempts = 0;
        let value = eventually("it", SHORT_TIMEOUT, || {
            attempts += 1;
            if attempts < 3 { Err(format!("look {attempts}")) } else { Ok(attempts) }
        });
        assert_eq!(value.unwrap(), 3);
        let error = eventually("the door", Duration::ZERO, || Err::<(), _>("shut".to_owned())).unwrap_err();
        assert_eq!(error.to_string(), "the door: not within 0ns; last seen: shut");
    }
}
