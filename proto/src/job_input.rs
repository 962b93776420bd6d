//! Converts between job inputs and their protobuf messages. The messages are generated from the types
//! in `muster-cluster` (proto/cluster/tests/spec_proto.rs), so both have the same JSON form.

use serde::{Serialize, de::DeserializeOwned};
use serde_json::{Value, json};

use crate::join::v1::step::Argument;

/// Converts a job input to its message in `muster.job.v1`, or a message without 64-bit fields back.
/// Returns `None` if a value is invalid for the other type.
pub fn convert<T: DeserializeOwned>(value: &impl Serialize) -> Option<T> {
    serde_json::from_value(json!(value)).ok()
}

impl Argument {
    /// Returns plain text unchanged, and a message as the JSON of its type in `muster-cluster`.
    #[must_use]
    pub fn into_text(self) -> String {
        let (mut fields, wide): (_, &[&str]) = match self {
            Self::Text(text) => return text,
            Self::Update(it) => (json!(it), &["generation", "size"]),
            Self::OsInstall(it) => (json!(it), &["size"]),
            Self::Restore(it) => (json!(it), &["id", "snapshot", "revision"]),
            Self::Renewal(it) => (json!(it), &["lifeMs"]),
            Self::Snapshot(it) => (json!(it), &[]),
            Self::VirtualIp(it) => (json!(it), &[]),
        };
        parse_integers(&mut fields, wide);
        fields.to_string()
    }
}

/// Converts the fields in `names` to numbers, at any depth. Protobuf's JSON mapping writes 64-bit
/// integers as strings.
fn parse_integers(value: &mut Value, names: &[&str]) {
    match value {
        Value::Array(items) => items.iter_mut().for_each(|item| parse_integers(item, names)),
        Value::Object(fields) => {
            for (name, field) in fields {
                match field.as_str().and_then(|text| text.parse::<u64>().ok()) {
                    Some(number) if names.contains(&name.as_str()) => *field = number.into(),
                    _ => parse_integers(field, names),
                }
            }
        }
        _ => {}
    }
}
