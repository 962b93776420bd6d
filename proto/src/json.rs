//! Protobuf messages that carry a `muster-cluster` type as JSON in their only field, `string json =
//! 1`. When such a message is serialised with serde, the value appears as an object, not as a
//! string.

use std::ops::{Deref, DerefMut};

use prost::bytes::{Buf, BufMut};
use prost::encoding::{DecodeContext, WireType, skip_field, string};
use prost::{DecodeError, Message};
use serde::{Deserialize, Serialize, de::DeserializeOwned};

/// The field number of `json`.
const FIELD: u32 = 1;

/// Wraps a serde value as a protobuf message. Decoding ignores unknown fields, because the sender
/// may be newer.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Json<T>(pub T);

/// The `muster.enrolment.v1.Facts` message.
pub type FactsJson = Json<muster_cluster::Facts>;
/// The `muster.join.v1.Preflight` message.
pub type PreflightJson = Json<muster_cluster::Preflight>;

impl<T: Serialize> Json<T> {
    fn text(&self) -> String {
        // Cannot fail: these types contain only strings, numbers, lists and string-keyed maps.
        serde_json::to_string(&self.0).unwrap_or_default()
    }
}

impl<T> Deref for Json<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.0
    }
}

impl<T> DerefMut for Json<T> {
    fn deref_mut(&mut self) -> &mut T {
        &mut self.0
    }
}

impl<T> From<T> for Json<T> {
    fn from(value: T) -> Self {
        Self(value)
    }
}

impl<T: Default + Serialize + DeserializeOwned + Send + Sync> Message for Json<T> {
    fn encode_raw(&self, buf: &mut impl BufMut) {
        string::encode(FIELD, &self.text(), buf);
    }

    #[expect(deprecated, reason = "prost has no other way to construct a DecodeError")]
    fn merge_field(
        &mut self,
        tag: u32,
        wire_type: WireType,
        buf: &mut impl Buf,
        context: DecodeContext,
    ) -> Result<(), DecodeError> {
        if tag != FIELD {
            return skip_field(wire_type, tag, buf, context);
        }
        let mut text = String::new();
        string::merge(wire_type, &mut text, buf, context)?;
        // Discard serde's error message, which would echo untrusted input.
        self.0 = muster_cluster::json::from_newer(&text)
            .map_err(|_| DecodeError::new("JSON does not match the expected schema"))?;
        Ok(())
    }

    fn encoded_len(&self) -> usize {
        string::encoded_len(FIELD, &self.text())
    }

    fn clear(&mut self) {
        self.0 = T::default();
    }
}
