//! Human-readable durations such as `500ms`, `10s` or `5m`.

use std::fmt;
use std::time::Duration;

use muster_model::duration;
use serde::{Deserialize, Serialize};

/// The maximum duration of a setting. Anything longer than a day is probably a typo.
const MAX: Duration = Duration::from_secs(24 * 3600);

/// A duration in the configuration file, at most 1 day.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Span(Duration);

impl Span {
    /// Creates a duration of `seconds`, capped at 1 day.
    pub fn seconds(seconds: u64) -> Self {
        Self(Duration::from_secs(seconds).min(MAX))
    }

    /// Returns the value as a `Duration`.
    pub const fn duration(self) -> Duration {
        self.0
    }
}

impl TryFrom<String> for Span {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        let wrong = || format!("{text:?} is not a duration; write it like 500ms, 10s or 5m, at most 24h");
        let span = duration::parse(&text).filter(|span| *span <= MAX);
        span.map(Self).ok_or_else(wrong)
    }
}

impl From<Span> for String {
    fn from(span: Span) -> Self {
        span.to_string()
    }
}

impl fmt::Display for Span {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&duration::format(self.0))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn valid_durations_are_parsed_and_invalid_ones_are_rejected() {
        for (text, ms) in [("0s", 0), ("500ms", 500), ("10s", 10_000), ("5m", 300_000), ("24h", 86_400_000)] {
            let span = Span::try_from(text.to_owned()).unwrap();
            assert_eq!(span.duration(), Duration::from_millis(ms), "{text}");
            assert_eq!(Span::try_from(span.to_string()).unwrap(), span);
        }
        for text in ["", "10", "s", "-1s", "25h", "99999999999s", "2d"] {
            assert!(Span::try_from(text.to_owned()).is_err(), "{text:?}");
        }
    }
}
