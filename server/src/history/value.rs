//! The bytes of one value of the history: some records that follow each other.
//!
//! ```text
//! value = 01 length:u32le block    an LZ4 block that holds a JSON list of `length` bytes
//!       | list                     the JSON itself, before `version::COMPRESSED_HISTORY`
//! ```
//!
//! sled writes a value again each time its page is split or merged, so small values cost much less.

use muster_state::version::{COMPRESSED_HISTORY, Version};
use serde::{Serialize, de::DeserializeOwned};

const COMPRESSED: u8 = 1;

/// The value that holds these records, for programs that know this version of the state.
pub(super) fn render<T: Serialize>(records: &[T], version: Version) -> Vec<u8> {
    // Cannot fail: records are also serialised in snapshots.
    let json = serde_json::to_vec(records).unwrap_or_default();
    if version < COMPRESSED_HISTORY {
        return json;
    }
    [&[COMPRESSED], lz4_flex::compress_prepend_size(&json).as_slice()].concat()
}

/// The records of a value; none if it cannot be read. sled has checked it against its checksum.
pub(super) fn parse<T: DeserializeOwned>(value: &[u8]) -> Vec<T> {
    let records = match value {
        [COMPRESSED, block @ ..] => {
            serde_json::from_slice(&lz4_flex::decompress_size_prepended(block).unwrap_or_default())
        }
        json => serde_json::from_slice(json),
    };
    records.unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_is_smaller_than_its_json_and_gives_its_records_back() {
        let records: Vec<String> = (0..64).map(|number| format!("node worker-{number} is Ready")).collect();
        let value = render(&records, COMPRESSED_HISTORY);
        assert!(value.len() < serde_json::to_vec(&records).unwrap().len() / 2, "{} bytes", value.len());
        assert_eq!(parse::<String>(&value), records);
        assert_eq!(parse::<String>(&value[..value.len() / 2]), [""; 0]);
    }

    #[test]
    fn until_the_upgrade_is_finished_a_value_is_what_earlier_programs_read_and_write() {
        assert_eq!(render(&[1, 2], Version(COMPRESSED_HISTORY.0 - 1)), b"[1,2]");
        assert_eq!(parse::<u64>(b"[1,2]"), [1, 2]);
    }
}
