//! The bytes of segments: see [`super`]. Pure.

use std::ops::Range;

use super::Batch;

const MAGIC: &[u8; 8] = b"MUSTSEGM";

/// Bytes before the first frame.
pub(super) const HEADER_BYTES: usize = 8 + 8 + 4;
/// Length and checksum.
const HEAD_BYTES: usize = 4 + 4;
/// In place of a value's length where the key is removed.
const REMOVED: u32 = u32::MAX;

/// The beginning of a segment whose first frame has this sequence.
pub(super) fn header(first: u64) -> Vec<u8> {
    let mut bytes = [&MAGIC[..], &first.to_be_bytes()].concat();
    bytes.extend_from_slice(&crc32fast::hash(&bytes).to_be_bytes());
    bytes
}

/// The sequence of the first frame; nothing if this is no whole header.
pub(super) fn parse_header(bytes: &[u8]) -> Option<u64> {
    let first = u64::from_be_bytes(*bytes.get(MAGIC.len()..)?.first_chunk()?);
    bytes.starts_with(&header(first)).then_some(first)
}

/// Where in the frame the value of a key lies; `None` where the key is removed.
pub(super) type Value = Option<Range<usize>>;

/// A whole frame.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Frame<'a> {
    /// Its length.
    pub(super) bytes: usize,
    /// Keys, and where their values lie.
    pub(super) pairs: Vec<(&'a [u8], Value)>,
}

/// A batch as a frame, and where each value lies, in the batch's order.
pub(super) fn render(sequence: u64, batch: &Batch) -> (Vec<u8>, Vec<Value>) {
    let mut bytes = vec![0; HEAD_BYTES];
    bytes.extend_from_slice(&sequence.to_be_bytes());
    let mut values = Vec::new();
    for (key, value) in batch.iter() {
        // Keys are a few bytes, and records have a limit: see `record::PAYLOAD_BYTES_MAX`.
        let key_bytes = u16::try_from(key.len()).unwrap_or(u16::MAX);
        let value_bytes = value.map_or(REMOVED, |value| u32::try_from(value.len()).unwrap_or(REMOVED));
        bytes.extend_from_slice(&key_bytes.to_be_bytes());
        bytes.extend_from_slice(&value_bytes.to_be_bytes());
        bytes.extend_from_slice(key);
        let start = bytes.len();
        bytes.extend_from_slice(value.unwrap_or_default());
        values.push(value.map(|_| start..bytes.len()));
    }
    let body = &bytes[HEAD_BYTES..];
    let (length, crc) = (u32::try_from(body.len()).unwrap_or(u32::MAX), crc32fast::hash(body));
    bytes[..4].copy_from_slice(&length.to_be_bytes());
    bytes[4..HEAD_BYTES].copy_from_slice(&crc.to_be_bytes());
    (bytes, values)
}

impl<'a> Frame<'a> {
    /// The frame at the beginning of `bytes`; nothing if it is not whole, or not the one with this
    /// sequence.
    pub(super) fn parse(bytes: &'a [u8], sequence: u64) -> Option<Self> {
        let (head, rest) = bytes.split_first_chunk::<HEAD_BYTES>()?;
        let [a, b, c, d, crc @ ..] = *head;
        let body = rest.get(..usize::try_from(u32::from_be_bytes([a, b, c, d])).ok()?)?;
        let found = u64::from_be_bytes(*body.first_chunk()?);
        if crc32fast::hash(body) != u32::from_be_bytes(crc) || found != sequence {
            return None;
        }
        let (mut pairs, mut at) = (Vec::new(), HEAD_BYTES + 8);
        let end = HEAD_BYTES + body.len();
        while at < end {
            let (key_bytes, lengths) = bytes[at..end].split_first_chunk::<2>()?;
            let value_bytes = u32::from_be_bytes(*lengths.first_chunk()?);
            let key = at + 6..at + 6 + usize::from(u16::from_be_bytes(*key_bytes));
            let value =
                key.end..key.end + if value_bytes == REMOVED { 0 } else { usize::try_from(value_bytes).ok()? };
            at = value.end;
            pairs.push((bytes[..end].get(key)?, (value_bytes != REMOVED).then_some(value)));
        }
        (at == end).then_some(Self { bytes: end, pairs })
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn mk_batch() -> Batch {
        let mut batch = Batch::default();
        batch.put(b"a".to_vec(), b"one".to_vec());
        batch.delete(b"b".to_vec());
        batch.put(b"c".to_vec(), Vec::new());
        batch
    }

    #[test]
    fn the_stored_bytes_never_change() {
        assert_eq!(hex::encode(header(0x0102)), "4d5553545345474d0000000000000102ac9c835b");
        let (bytes, values) = render(7, &mk_batch());
        let pairs = "000100000003616f6e65".to_owned() + "0001ffffffff62" + "00010000000063";
        assert_eq!(hex::encode(&bytes), "00000020ee6efbc2".to_owned() + "0000000000000007" + &pairs);
        assert_eq!(values, [Some(23..26), None, Some(40..40)]);
    }

    #[test]
    fn a_frame_comes_back_whole_and_in_its_turn_or_not_at_all() {
        let (bytes, values) = render(7, &mk_batch());
        let longer = [&bytes[..], b"what follows"].concat();
        let frame = Frame::parse(&longer, 7).unwrap();
        assert_eq!(frame.bytes, bytes.len());
        assert_eq!(frame.pairs.iter().map(|(key, _)| *key).collect::<Vec<_>>(), [b"a", b"b", b"c"]);
        assert_eq!(frame.pairs.into_iter().map(|(_, value)| value).collect::<Vec<_>>(), values);
        assert_eq!(Frame::parse(&bytes, 8), None);
        for at in 0..bytes.len() {
            assert_eq!(Frame::parse(&bytes[..at], 7), None, "cut at {at}");
            let mut damaged = bytes.clone();
            damaged[at] ^= 1;
            assert_eq!(Frame::parse(&damaged, 7), None, "damaged at {at}");
        }
    }

    proptest! {
        #[test]
        fn arbitrary_bytes_are_no_frame_and_no_panic(bytes: Vec<u8>) {
            prop_assert_eq!(Frame::parse(&bytes, 0), None);
            prop_assert_eq!(parse_header(&bytes), None);
        }
    }
}
