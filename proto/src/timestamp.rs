//! `google.protobuf.Timestamp` with its JSON mapping. pbjson-types provides the same type, but runs
//! a code generator in every build.

use chrono::DateTime;
use serde::{Deserialize, Deserializer, Serialize, Serializer, de, ser};

/// A point in time. Its JSON form is an RFC 3339 string in UTC.
#[derive(Clone, Copy, PartialEq, Eq, Hash, prost::Message)]
pub struct Timestamp {
    /// Seconds since the Unix epoch.
    #[prost(int64, tag = "1")]
    pub seconds: i64,
    /// The fraction of a second in nanoseconds, from 0 to 999,999,999.
    #[prost(int32, tag = "2")]
    pub nanos: i32,
}

impl Serialize for Timestamp {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let time = u32::try_from(self.nanos).ok().and_then(|nanos| DateTime::from_timestamp(self.seconds, nanos));
        serializer.serialize_str(&time.ok_or_else(|| ser::Error::custom("timestamp is out of range"))?.to_rfc3339())
    }
}

impl<'de> Deserialize<'de> for Timestamp {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let time = DateTime::parse_from_rfc3339(&String::deserialize(deserializer)?).map_err(de::Error::custom)?;
        Ok(Self { seconds: time.timestamp(), nanos: time.timestamp_subsec_nanos().cast_signed() })
    }
}
