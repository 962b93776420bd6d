//! Durations in Go's notation, which kubeadm and the Kubernetes components use.

use std::time::Duration;

/// Parses a duration like Go's `time.ParseDuration`, but rejects negative values.
#[must_use]
pub fn go_duration(text: &str) -> Option<Duration> {
    // Factors are in seconds. If two units share a prefix, the longer one must come first.
    const UNITS: [(&str, f64); 7] =
        [("ns", 1e-9), ("us", 1e-6), ("µs", 1e-6), ("ms", 1e-3), ("h", 3600.0), ("m", 60.0), ("s", 1.0)];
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
