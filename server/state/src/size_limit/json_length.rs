//! Computes the exact length of a value's JSON, as serde_json would write it.
//!
//! serde_json processes strings byte by byte, most of the state is long strings, and no log entry
//! is applied while the state is measured. This module therefore counts the types that records use
//! directly, and falls back to serde_json for any others.

use serde::{
    Serialize, Serializer,
    ser::{self, Error as _},
};
use serde_json::{Error, Result};

/// Returns the length of a value's JSON in bytes, which is its size in the log and in snapshots.
pub(super) fn bytes_of(what: &impl Serialize) -> u64 {
    // A record that can't be serialised would have stopped the log earlier.
    let written = || serde_json::to_vec(what).map_or(0, |json| json.len());
    what.serialize(Counter).map_or_else(|_| written(), |length| length.bytes) as u64
}

struct Length {
    bytes: usize,
    /// Whether the value is quoted. An unquoted value gets quotes when it is used as a map key.
    has_quotes: bool,
}

const fn unquoted(bytes: usize) -> Result<Length> {
    Ok(Length { bytes, has_quotes: false })
}

/// Returns the length of a JSON string, including quotes and escapes (RFC 8259, section 7).
#[inline]
fn text_bytes(text: &str) -> usize {
    let added = |byte| match byte {
        b'"' | b'\\' | b'\x08' | b'\x0c' | b'\n' | b'\r' | b'\t' => 1,
        ..0x20 => 5,
        _ => 0,
    };
    // The fold does not short-circuit, so the compiler can vectorise it.
    let has_escapes = text.bytes().fold(false, |found, byte| found | (byte < 0x20) | (byte == b'"') | (byte == b'\\'));
    2 + text.len() + if has_escapes { text.bytes().map(added).sum() } else { 0 }
}

fn digits(number: u64) -> usize {
    number.checked_ilog10().map_or(1, |log| log as usize + 1)
}

/// Returns the length of `{"variant":}`.
fn variant_bytes(variant: &str) -> usize {
    text_bytes(variant) + 3
}

fn not_counted<T>() -> Result<T> {
    Err(Error::custom("left to serde_json"))
}

struct Counter;

/// Defines [`Serializer`] methods, one per line.
macro_rules! methods {
    ($($name:ident($($argument:tt: $kind:ty),*) -> $gives:ty = $body:expr;)*) => {
        $(fn $name(self, $($argument: $kind),*) -> Result<$gives> { $body })*
    };
}

impl Serializer for Counter {
    type Ok = Length;
    type Error = Error;
    type SerializeSeq = Items;
    type SerializeTuple = Items;
    type SerializeTupleStruct = Items;
    type SerializeTupleVariant = Items;
    type SerializeMap = Items;
    type SerializeStruct = Items;
    type SerializeStructVariant = Items;

    methods! {
        serialize_bool(value: bool) -> Length = unquoted(if value { "true" } else { "false" }.len());
        serialize_i8(value: i8) -> Length = Self.serialize_i64(value.into());
        serialize_i16(value: i16) -> Length = Self.serialize_i64(value.into());
        serialize_i32(value: i32) -> Length = Self.serialize_i64(value.into());
        serialize_i64(value: i64) -> Length = unquoted(usize::from(value < 0) + digits(value.unsigned_abs()));
        serialize_u8(value: u8) -> Length = Self.serialize_u64(value.into());
        serialize_u16(value: u16) -> Length = Self.serialize_u64(value.into());
        serialize_u32(value: u32) -> Length = Self.serialize_u64(value.into());
        serialize_u64(value: u64) -> Length = unquoted(digits(value));
        serialize_f32(_: f32) -> Length = not_counted();
        serialize_f64(_: f64) -> Length = not_counted();
        serialize_char(_: char) -> Length = not_counted();
        serialize_bytes(_: &[u8]) -> Length = not_counted();
        serialize_str(text: &str) -> Length = Ok(Length { bytes: text_bytes(text), has_quotes: true });
        serialize_unit() -> Length = unquoted("null".len());
        serialize_none() -> Length = Self.serialize_unit();
        serialize_unit_struct(_: &str) -> Length = Self.serialize_unit();
        serialize_unit_variant(_: &str, _: u32, variant: &str) -> Length = Self.serialize_str(variant);
        serialize_seq(_: Option<usize>) -> Items = Items::within(0);
        serialize_tuple(_: usize) -> Items = Items::within(0);
        serialize_tuple_struct(_: &str, _: usize) -> Items = Items::within(0);
        serialize_tuple_variant(_: &str, _: u32, name: &str, _: usize) -> Items = Items::within(variant_bytes(name));
        serialize_struct_variant(_: &str, _: u32, name: &str, _: usize) -> Items = Items::within(variant_bytes(name));
        serialize_map(_: Option<usize>) -> Items = Items::within(0);
    }

    fn serialize_struct(self, name: &str, _: usize) -> Result<Items> {
        // serde_json marks its raw values with such names.
        if name.starts_with('$') { not_counted() } else { Items::within(0) }
    }

    fn serialize_some<T: Serialize + ?Sized>(self, value: &T) -> Result<Length> {
        value.serialize(self)
    }

    fn serialize_newtype_struct<T: Serialize + ?Sized>(self, _: &str, value: &T) -> Result<Length> {
        value.serialize(self)
    }

    fn serialize_newtype_variant<T: Serialize + ?Sized>(
        self,
        _: &str,
        _: u32,
        name: &str,
        value: &T,
    ) -> Result<Length> {
        unquoted(variant_bytes(name) + value.serialize(self)?.bytes)
    }
}

/// The running length of a JSON array or object.
struct Items {
    /// The length of the items, without brackets and commas.
    bytes: usize,
    count: usize,
}

impl Items {
    /// Starts an empty array or object, with `bytes` additional bytes outside its brackets.
    const fn within(bytes: usize) -> Result<Self> {
        Ok(Self { bytes, count: 0 })
    }
}

/// Implements one of serde's compound serializer traits for [`Items`], given the name of its method
/// that adds a value.
macro_rules! items {
    ($kind:ident, $add:ident($($key:ident)?) $(, $more:item)?) => {
        impl ser::$kind for Items {
            type Ok = Length;
            type Error = Error;

            #[inline]
            fn $add<T: Serialize + ?Sized>(&mut self, $($key: &'static str,)? value: &T) -> Result<()> {
                self.bytes += $(text_bytes($key) + ":".len() +)? value.serialize(Counter)?.bytes;
                self.count += 1;
                Ok(())
            }

            $($more)?

            fn end(self) -> Result<Length> {
                unquoted(self.bytes + "[]".len() + self.count.saturating_sub(1))
            }
        }
    };
}

items!(SerializeSeq, serialize_element());
items!(SerializeTuple, serialize_element());
items!(SerializeTupleStruct, serialize_field());
items!(SerializeTupleVariant, serialize_field());
items!(SerializeStruct, serialize_field(key));
items!(SerializeStructVariant, serialize_field(key));
items!(
    SerializeMap,
    serialize_value(),
    fn serialize_key<T: Serialize + ?Sized>(&mut self, key: &T) -> Result<()> {
        let Length { bytes, has_quotes } = key.serialize(Counter)?;
        self.bytes += bytes + ":".len() + if has_quotes { 0 } else { 2 };
        Ok(())
    }
);

#[cfg(test)]
mod tests;
