//! Durations in Go's notation, which kubeadm and the Kubernetes components use. Muster's own options add days.

use std::fmt::Write as _;
use std::time::Duration;

/// The units and their lengths in seconds. If two share a prefix, the longer name comes first.
const UNITS: [(&str, f64); 8] =
    [("d", 86_400.0), ("ns", 1e-9), ("us", 1e-6), ("µs", 1e-6), ("ms", 1e-3), ("h", 3600.0), ("m", 60.0), ("s", 1.0)];

/// Parses a duration such as `500ms`, `1h30m` or `7d`. Returns `None` if it is malformed or negative.
#[must_use]
pub fn parse(text: &str) -> Option<Duration> {
    if text == "0" {
        return Some(Duration::ZERO);
    }
    let (mut rest, mut seconds) = (text, None);
    while !rest.is_empty() {
        let number = rest.len() - rest.trim_start_matches(|c: char| c.is_ascii_digit() || c == '.').len();
        let (digits, after) = rest.split_at(number);
        let (unit, factor) = UNITS.iter().find(|(unit, _)| after.starts_with(unit))?;
        seconds = Some(seconds.unwrap_or(0.0) + digits.parse::<f64>().ok()? * factor);
        rest = &after[unit.len()..];
    }
    Duration::try_from_secs_f64(seconds?).ok()
}

/// Parses a duration like Go's `time.ParseDuration`, which knows no days. Rejects negative values.
#[must_use]
pub fn go_duration(text: &str) -> Option<Duration> {
    parse(text).filter(|_| !text.contains('d'))
}

/// Formats a duration in Go's notation, to the millisecond and without zero parts: `1h5s`, `500ms` or `0s`.
#[must_use]
pub fn format(duration: Duration) -> String {
    let (mut text, mut rest_ms) = (String::new(), duration.as_millis());
    for (unit, length_ms) in [("h", 3_600_000), ("m", 60_000), ("s", 1000), ("ms", 1)] {
        if rest_ms >= length_ms {
            _ = write!(text, "{}{unit}", rest_ms / length_ms);
            rest_ms %= length_ms;
        }
    }
    if text.is_empty() { "0s".to_owned() } else { text }
}
