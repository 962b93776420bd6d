//! `google.protobuf.Struct`, and the messages that carry a `muster-model` type in such a field.

use std::ops::{Deref, DerefMut};

use muster_model::document::{Document, Limits};
use prost::bytes::{Buf, BufMut};
use prost::encoding::{DecodeContext, WireType, message, skip_field};
use prost::{DecodeError, Message};
use prost_types::{ListValue, value::Kind};
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use serde_json::{Map, Value};

/// The number of the only field of a [`Json`] message.
const FIELD: u32 = 1;

/// A `google.protobuf.Struct`, as a JSON object. Its numbers are doubles on the wire, so whole
/// numbers are decoded as integers.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Struct(pub Map<String, Value>);

fn encode_object(fields: Map<String, Value>) -> prost_types::Struct {
    prost_types::Struct { fields: fields.into_iter().map(|(name, value)| (name, encode_value(value))).collect() }
}

fn encode_value(value: Value) -> prost_types::Value {
    let kind = match value {
        Value::Null => Kind::NullValue(0),
        Value::Bool(value) => Kind::BoolValue(value),
        Value::Number(number) => Kind::NumberValue(number.as_f64().unwrap_or_default()),
        Value::String(text) => Kind::StringValue(text),
        Value::Array(items) => Kind::ListValue(ListValue { values: items.into_iter().map(encode_value).collect() }),
        Value::Object(fields) => Kind::StructValue(encode_object(fields)),
    };
    prost_types::Value { kind: Some(kind) }
}

fn decode_object(wire: prost_types::Struct) -> Map<String, Value> {
    wire.fields.into_iter().map(|(name, value)| (name, decode_value(value))).collect()
}

fn decode_value(wire: prost_types::Value) -> Value {
    match wire.kind {
        None | Some(Kind::NullValue(_)) => Value::Null,
        Some(Kind::BoolValue(value)) => value.into(),
        Some(Kind::NumberValue(number)) if number == number as u64 as f64 => (number as u64).into(),
        Some(Kind::NumberValue(number)) if number == number as i64 as f64 => (number as i64).into(),
        Some(Kind::NumberValue(number)) => number.into(),
        Some(Kind::StringValue(text)) => text.into(),
        Some(Kind::ListValue(list)) => list.values.into_iter().map(decode_value).collect(),
        Some(Kind::StructValue(fields)) => decode_object(fields).into(),
    }
}

impl Message for Struct {
    fn encode_raw(&self, buf: &mut impl BufMut) {
        encode_object(self.0.clone()).encode_raw(buf);
    }

    fn merge_field(
        &mut self,
        tag: u32,
        wire_type: WireType,
        buf: &mut impl Buf,
        context: DecodeContext,
    ) -> Result<(), DecodeError> {
        let mut entry = prost_types::Struct::default();
        entry.merge_field(tag, wire_type, buf, context)?;
        self.0.extend(decode_object(entry));
        Ok(())
    }

    fn encoded_len(&self) -> usize {
        encode_object(self.0.clone()).encoded_len()
    }

    fn clear(&mut self) {
        self.0.clear();
    }
}

/// Wraps a serde value as a message whose only field is a `Struct`. Decoding ignores unknown fields,
/// because the sender may be newer. The JSON form is that of the value itself.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Json<T>(pub T);

/// The `muster.enrolment.v1.Facts` message.
pub type FactsJson = Json<muster_model::Facts>;
/// The `muster.join.v1.Preflight` message.
pub type PreflightJson = Json<muster_model::Preflight>;

impl<T: Serialize> Json<T> {
    fn fields(&self) -> prost_types::Struct {
        // Cannot fail: these types contain only strings, numbers, lists and string-keyed maps.
        let Ok(Value::Object(fields)) = serde_json::to_value(&self.0) else { return prost_types::Struct::default() };
        encode_object(fields)
    }
}

impl<T: Serialize + DeserializeOwned> Json<T> {
    /// Wraps a stored value for a response. One value that a client cannot decode would fail the whole
    /// response.
    ///
    /// # Errors
    /// Returns the error that a client would get.
    pub fn decodable(value: T) -> Result<Self, String> {
        let message = Self(value);
        decode_report::<T>(message.fields()).map(|_| message)
    }
}

fn decode_report<T: DeserializeOwned>(fields: prost_types::Struct) -> Result<T, String> {
    let document = Document::new("fields", decode_object(fields).into(), Limits::REPORT);
    let document = document.map_err(|fault| format!("{}: {}", fault.field.escape_debug(), fault.problem))?;
    // Discard serde's error message, which would echo untrusted input.
    muster_model::json::from_newer_value(document.into_value())
        .map_err(|_| "the fields do not match the expected schema".to_owned())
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
        message::encode(FIELD, &self.fields(), buf);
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
        let mut fields = prost_types::Struct::default();
        message::merge(wire_type, &mut fields, buf, context)?;
        self.0 = decode_report(fields).map_err(DecodeError::new)?;
        Ok(())
    }

    fn encoded_len(&self) -> usize {
        message::encoded_len(FIELD, &self.fields())
    }

    fn clear(&mut self) {
        self.0 = T::default();
    }
}
