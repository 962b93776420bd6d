//! Human-readable times: kubectl-style ages and UTC timestamps.

use jiff::Timestamp;
pub use muster_health::show::span;

/// Formats an estimated duration. The longer it is, the more it is rounded up.
pub fn about(seconds: u32) -> String {
    let unit = match seconds {
        0..=60 => 1,
        61..=300 => 10,
        _ => 60,
    };
    span(u64::from(seconds).next_multiple_of(unit))
}

/// Placeholder for an unknown time.
const UNKNOWN: &str = "<unknown>";

/// Formats the time elapsed since `at`. A future time, caused by clock skew, yields `0s`.
pub fn age(at: Option<&muster_proto::Timestamp>, now: Timestamp) -> String {
    match at {
        Some(at) => age_since(at.seconds, now),
        None => UNKNOWN.to_owned(),
    }
}

/// Formats the time elapsed since a Unix timestamp in seconds.
pub fn age_since(unix_s: i64, now: Timestamp) -> String {
    span(now.as_second().saturating_sub(unix_s).try_into().unwrap_or(0))
}

/// Converts Unix milliseconds to a timestamp with a precision of seconds.
pub fn timestamp(unix_ms: u64) -> muster_proto::Timestamp {
    muster_proto::Timestamp { seconds: i64::try_from(unix_ms / 1000).unwrap_or(i64::MAX), nanos: 0 }
}

/// Formats a time as RFC 3339 in UTC, with second precision.
pub fn format_timestamp(at: Option<&muster_proto::Timestamp>) -> String {
    match at.and_then(|at| Timestamp::from_second(at.seconds).ok()) {
        Some(at) => at.to_string(),
        None => UNKNOWN.to_owned(),
    }
}

/// Formats the time left until `at`, or returns "expired".
pub fn time_left(at: &muster_proto::Timestamp, now: Timestamp) -> String {
    match u64::try_from(at.seconds.saturating_sub(now.as_second())) {
        Ok(left) if left > 0 => span(left),
        _ => "expired".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::console::testing::noon;

    #[test]
    fn durations_are_formatted_like_kubectl() {
        let cases = [
            (0, "0s"),
            (119, "119s"),
            (120, "2m"),
            (330, "5m30s"),
            (600, "10m"),
            (10_799, "179m"),
            (12_000, "3h20m"),
            (86_400, "24h"),
            (2 * 86_400 + 4 * 3600, "2d4h"),
            (30 * 86_400, "30d"),
        ];
        for (seconds, text) in cases {
            assert_eq!(span(seconds), text);
        }
    }

    #[test]
    fn future_time_has_zero_age() {
        let at = muster_proto::Timestamp { seconds: noon().as_second() + 5, nanos: 0 };
        assert_eq!(age(Some(&at), noon()), "0s");
        assert_eq!(age(None, noon()), "<unknown>");
    }

    #[test]
    fn timestamps_are_formatted_in_utc() {
        let at = muster_proto::Timestamp { seconds: noon().as_second(), nanos: 5 };
        assert_eq!(format_timestamp(Some(&at)), "2026-11-22T12:00:00Z");
        assert_eq!(format_timestamp(None), "<unknown>");
    }
}
