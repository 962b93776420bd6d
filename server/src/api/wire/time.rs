//! Converts between milliseconds since the Unix epoch and protobuf timestamps.

use muster_proto::Timestamp;

/// The end of the year 9999, the latest `google.protobuf.Timestamp`. Clients cannot print a later one.
const SECONDS_MAX: i64 = 253_402_300_799;

/// Converts Unix milliseconds to a timestamp, at most in the year 9999. Returns `None` for 0, which
/// means never.
pub fn timestamp(ms: u64) -> Option<Timestamp> {
    let seconds = i64::try_from(ms / 1000).ok()?.min(SECONDS_MAX);
    let nanos = i32::try_from(ms % 1000 * 1_000_000).ok()?;
    (ms != 0).then_some(Timestamp { seconds, nanos })
}

/// Converts a timestamp to Unix milliseconds. Returns 0 for `None` or a time before 1970.
pub fn millis(time: Option<Timestamp>) -> u64 {
    let Some(time) = time else { return 0 };
    let seconds = u64::try_from(time.seconds).unwrap_or_default();
    seconds.saturating_mul(1000).saturating_add(u64::try_from(time.nanos).unwrap_or_default() / 1_000_000)
}

/// Formats a duration in milliseconds for a message, such as `90 seconds` or `3 days`.
pub fn format_duration(ms: u64) -> String {
    let seconds = ms / 1000;
    match seconds {
        s if s < 2 * 60 => format!("{s} seconds"),
        s if s < 2 * 3600 => format!("{} minutes", s / 60),
        s if s < 2 * 86_400 => format!("{} hours", s / 3600),
        s => format!("{} days", s / 86_400),
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn any_time_that_a_machine_reports_can_be_printed() {
        let printed = serde_json::to_string(&super::timestamp(u64::MAX)).unwrap();
        assert!(printed.starts_with("\"9999-12-31T23:59:59"), "{printed}");
    }
}
