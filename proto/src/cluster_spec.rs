//! Conversions for the `ClusterSpec` protobuf message, which holds the spec as a JSON string. When
//! the message itself is serialised to JSON, the spec appears as an object, not as a string.

use serde::{Deserialize, Deserializer, Serialize, Serializer, ser::Error as _};
use serde_json::Value;

use crate::admin::v1::ClusterSpec;

impl From<&muster_cluster::ClusterSpec> for ClusterSpec {
    fn from(spec: &muster_cluster::ClusterSpec) -> Self {
        Self { json: spec.to_json().to_string() }
    }
}

impl ClusterSpec {
    /// Parses a spec from a server's response, ignoring unknown fields. Returns an empty spec if it
    /// cannot be parsed.
    #[must_use]
    pub fn read(&self) -> muster_cluster::ClusterSpec {
        muster_cluster::ClusterSpec::from_response(&self.json).unwrap_or_default()
    }
}

impl Serialize for ClusterSpec {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serde_json::from_str::<Value>(&self.json).map_err(S::Error::custom)?.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for ClusterSpec {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Value::deserialize(deserializer).map(|value| Self { json: value.to_string() })
    }
}
