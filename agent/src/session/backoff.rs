//! Exponential backoff with jitter for connections to servers.

use std::time::Duration;

/// The initial backoff.
const INITIAL_BACKOFF: Duration = Duration::from_millis(250);

/// The maximum backoff, which bounds how long an agent takes to notice that servers are reachable
/// again.
const MAX_BACKOFF: Duration = Duration::from_secs(30);

/// Returns the delay before the next connection attempt, given the number of earlier `tries`. The
/// delay doubles each time that all `servers` have been tried.
///
/// `share` is a random byte for jitter. It scales the delay to between 50% and 100%.
pub(super) fn backoff_delay(tries: u32, servers: usize, share: u8) -> Duration {
    let Some(before) = tries.checked_sub(1) else {
        return Duration::ZERO;
    };
    let rounds = before / u32::try_from(servers.max(1)).unwrap_or(u32::MAX);
    let whole = INITIAL_BACKOFF.saturating_mul(1_u32 << rounds.min(10)).min(MAX_BACKOFF);
    whole / 2 + whole / 2 * u32::from(share) / 255
}

/// Returns a random byte, or 128 if the random number generator fails.
pub(super) fn random_byte() -> u8 {
    let mut byte = [128];
    // Without jitter, agents reconnect simultaneously, which is slower but still correct.
    let _ignored = aws_lc_rs::rand::fill(&mut byte);
    byte[0]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reconnect_delay_doubles_only_after_every_server_has_been_tried() {
        assert_eq!(backoff_delay(0, 3, 255), Duration::ZERO);
        assert_eq!([1, 2, 3].map(|tries| backoff_delay(tries, 3, 255)), [INITIAL_BACKOFF; 3]);
        assert_eq!(backoff_delay(4, 3, 255), INITIAL_BACKOFF * 2);
    }

    #[test]
    fn retry_delay_stays_between_half_the_initial_backoff_and_the_maximum_backoff() {
        for tries in [1, 5, 100, u32::MAX] {
            for share in [0, 7, 255] {
                let pause = backoff_delay(tries, 1, share);
                assert!(pause >= INITIAL_BACKOFF / 2 && pause <= MAX_BACKOFF, "{tries} {share}: {pause:?}");
            }
        }
        assert_eq!(backoff_delay(u32::MAX, 0, 255), MAX_BACKOFF);
    }
}
