//! Durations in the cluster file, such as `90s` or `1h30m`.

use std::fmt;
use std::time::Duration;

use serde::{Deserialize, Deserializer, Serialize, Serializer, de::Error as _};
use serde_json::Value;

use crate::duration;

/// A duration in whole seconds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Seconds(pub u32);

impl Seconds {
    /// Returns the duration in milliseconds.
    #[must_use]
    pub fn as_millis(self) -> u64 {
        u64::from(self.0) * 1000
    }

    fn parse(text: &str) -> Option<Self> {
        let whole = duration::go_duration(text).filter(|duration| duration.subsec_nanos() == 0)?;
        u32::try_from(whole.as_secs()).ok().map(Self)
    }
}

impl fmt::Display for Seconds {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&duration::format(Duration::from_secs(self.0.into())))
    }
}

impl Serialize for Seconds {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for Seconds {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let value = Value::deserialize(deserializer)?;
        let parsed = if value == 0 { Some(Self(0)) } else { value.as_str().and_then(Self::parse) };
        parsed.ok_or_else(|| D::Error::custom("must be a duration with a unit, such as 90s, 10m or 1h30m"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_must_have_a_unit_and_are_formatted_in_hours_minutes_and_seconds() {
        for (text, formatted) in [("0", "0s"), ("90s", "1m30s"), ("10m", "10m"), ("1h0m5s", "1h5s"), ("1.5h", "1h30m")]
        {
            assert_eq!(Seconds::parse(text).unwrap().to_string(), formatted);
        }
        for bad in ["", "10", "m", "-1s", "1.5s", "5ms", "1d", "9999999h", "é"] {
            assert_eq!(Seconds::parse(bad), None, "{bad}");
        }
    }
}
