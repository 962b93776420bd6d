//! The encoding of segment headers and frames; see [`super`]. Performs no I/O.

use std::ops::Range;

use super::Batch;

const MAGIC: &[u8; 8] = b"MUSTSEGM";

/// The size of a segment header.
pub(super) const HEADER_BYTES: usize = 8 + 8 + 4;
/// The size of a frame's length and checksum.
const HEAD_BYTES: usize = 4 + 4;
/// The sentinel that is stored in place of a value's length to mark the key as deleted.
const REMOVED: u32 = u32::MAX;

/// Encodes the header of a segment whose first frame has the sequence number `first`.
pub(super) fn header(first: u64) -> Vec<u8> {
    let mut bytes = [&MAGIC[..], &first.to_be_bytes()].concat();
    bytes.extend_from_slice(&crc32fast::hash(&bytes).to_be_bytes());
    bytes
}

/// Returns the first frame's sequence number, or `None` if the header is incomplete or corrupt.
pub(super) fn parse_header(bytes: &[u8]) -> Option<u64> {
    let first = u64::from_be_bytes(*bytes.get(MAGIC.len()..)?.first_chunk()?);
    bytes.starts_with(&header(first)).then_some(first)
}

/// The byte range of a value within its frame (encoded write batch), or `None` for a deletion.
pub(super) type Value = Option<Range<usize>>;

/// A decoded and verified frame.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Frame<'a> {
    /// The frame's length in bytes.
    pub(super) bytes: usize,
    /// The frame's keys, each with the byte range of its value within the frame.
    pub(super) pairs: Vec<(&'a [u8], Value)>,
}

/// Encodes a batch as a frame. Also returns the range of each value, in batch order.
pub(super) fn render(sequence: u64, batch: &Batch) -> (Vec<u8>, Vec<Value>) {
    let mut bytes = vec![0; HEAD_BYTES];
    bytes.extend_from_slice(&sequence.to_be_bytes());
    let mut values = Vec::new();
    for (key, value) in batch.iter() {
        // These cannot overflow: keys are a few bytes, and `record::PAYLOAD_BYTES_MAX` limits
        // values.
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
    /// Parses the frame at the start of `bytes`. Returns `None` if it is incomplete, is corrupt or
    /// has another sequence number.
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
    fn frame_encoding_is_stable() {
        assert_eq!(hex::encode(header(0x0102)), "4d5553545345474d0000000000000102ac9c835b");
        let (bytes, values) = render(7, &mk_batch());
        let pairs = "000100000003616f6e65".to_owned() + "0001ffffffff62" + "00010000000063";
        assert_eq!(hex::encode(&bytes), "00000020ee6efbc2".to_owned() + "0000000000000007" + &pairs);
        assert_eq!(values, [Some(23..26), None, Some(40..40)]);
    }

    #[test]
    fn frame_is_rejected_if_it_is_damaged_or_has_the_wrong_sequence_number() {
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
        fn arbitrary_bytes_are_rejected_without_panic(bytes: Vec<u8>) {
            prop_assert_eq!(Frame::parse(&bytes, 0), None);
            prop_assert_eq!(parse_header(&bytes), None);
        }
    }
}
