//! Encoding of one history value, which holds a batch of consecutive records.
//!
//! ```text
//! value = length:u32le block    an LZ4 block that holds a JSON list of `length` bytes
//! ```
//!
//! sled rewrites a value each time its page is split or merged, so compression saves a lot of I/O.

use serde::{Serialize, de::DeserializeOwned};

/// Serialises and compresses records.
pub(super) fn render<T: Serialize>(records: &[T]) -> Vec<u8> {
    // Cannot fail: records are also serialised in snapshots.
    lz4_flex::block::compress_prepend_size(&serde_json::to_vec(records).unwrap_or_default())
}

/// Decodes the records in `value`, or returns an empty list if it is malformed. sled has already
/// verified its checksum.
pub(super) fn parse<T: DeserializeOwned>(value: &[u8]) -> Vec<T> {
    serde_json::from_slice(&lz4_flex::block::decompress_size_prepended(value).unwrap_or_default()).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn value_is_compressed_and_round_trips() {
        let records: Vec<String> = (0..64).map(|number| format!("node worker-{number} is Ready")).collect();
        let value = render(&records);
        assert!(value.len() < serde_json::to_vec(&records).unwrap().len() / 2, "{} bytes", value.len());
        assert_eq!(parse::<String>(&value), records);
        assert_eq!(parse::<String>(&value[..value.len() / 2]), [""; 0]);
    }
}
