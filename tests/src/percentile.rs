//! Percentiles for benchmark results.

use std::time::Duration;

/// Returns the nearest-rank percentile of the sorted durations in `ascending`, or zero if there are
/// none. `share` ranges from 0 to 1.
#[must_use]
pub fn percentile(ascending: &[Duration], share: f64) -> Duration {
    let rank = (ascending.len() as f64 * share).ceil() as usize;
    ascending.get(rank.saturating_sub(1)).copied().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn percentile_uses_nearest_rank() {
        let hundred: Vec<Duration> = (1..=100).map(Duration::from_millis).collect();
        let at = |share| percentile(&hundred, share).as_millis();
        assert_eq!([at(0.0), at(0.5), at(0.99), at(0.991), at(1.0)], [1, 50, 99, 100, 100]);
        assert_eq!(percentile(&hundred[..1], 0.5), hundred[0]);
        assert_eq!(percentile(&[], 0.5), Duration::ZERO);
    }
}
