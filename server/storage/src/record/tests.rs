use proptest::prelude::*;

use super::*;

proptest! {
    #[test]
    fn record_round_trips(index: u64, previous: [u8; 32], payload: Vec<u8>) {
        let (bytes, digest) = encode_record(index, &previous, &payload).unwrap();
        let opened = decode_record(index, &bytes).unwrap();
        prop_assert_eq!(opened, OpenedRecord { index, previous, digest, payload: &payload });
    }

    #[test]
    fn any_flipped_bit_is_detected(payload: Vec<u8>, at: prop::sample::Index, bit in 0..8_u32) {
        let (mut record, _) = encode_record(9, &[3; 32], &payload).unwrap();
        let mut value = encode_value(Kind::Vote, &payload).unwrap();
        let (in_record, in_value) = (at.index(record.len()), at.index(value.len()));
        record[in_record] ^= 1 << bit;
        value[in_value] ^= 1 << bit;
        let damaged = matches!(decode_record(9, &record), Err(Error::Damaged { .. }));
        prop_assert!(damaged);
        let damaged = matches!(decode_value(Kind::Vote, &value), Err(Error::Damaged { .. }));
        prop_assert!(damaged);
    }

    #[test]
    fn arbitrary_bytes_are_rejected_without_panic(bytes: Vec<u8>) {
        prop_assert!(decode_record(0, &bytes).is_err());
        prop_assert!(decode_value(Kind::Extent, &bytes).is_err());
        let _ = parse_record_key(&bytes);
    }

    #[test]
    fn keys_sort_in_index_order(a: u64, b: u64) {
        let (left, right) = (record_key(a), record_key(b));
        prop_assert_eq!(left.cmp(&right), a.cmp(&b));
        prop_assert_eq!(parse_record_key(&left).unwrap(), a);
    }
}

#[test]
fn format_1_encoding_is_stable() {
    let (record, _) = encode_record(0x0102, &[0xaa; 32], b"payload").unwrap();
    assert_eq!(
        hex::encode(&record),
        concat!(
            "0110",
            "0000000000000102",
            "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa",
            "00000007",
            "7061796c6f6164",
            "7be8a69984a3aed3bbfd36446d2f2d475f549f8a2be7b048333476b7031ee215",
        ),
    );
    let value = encode_value(Kind::Vote, b"vote").unwrap();
    assert_eq!(
        hex::encode(value),
        concat!("0102", "00000004", "766f7465", "27bb2d0ecd4196f6329e161c99c5697a84f761041cd4c5d8c9c986dc2eb2ef03"),
    );
    assert_eq!(hex::encode(record_key(0x0102)), "020000000000000102");
    let kinds = [Kind::Identity, Kind::Vote, Kind::Committed, Kind::Purged, Kind::Extent, Kind::Batch];
    assert_eq!(kinds.map(Kind::key), [[1, 1], [1, 2], [1, 3], [1, 4], [1, 5], [1, 6]].map(Vec::from));
}

#[test]
fn record_at_wrong_index_is_rejected() {
    let (record, _) = encode_record(5, &[0; 32], b"x").unwrap();
    assert!(matches!(decode_record(6, &record), Err(Error::Damaged { .. })));
}

#[test]
fn stored_value_is_rejected_if_it_is_decoded_as_a_different_record_kind() {
    let value = encode_value(Kind::Vote, b"x").unwrap();
    assert!(matches!(decode_value(Kind::Committed, &value), Err(Error::Damaged { .. })));
}

#[test]
fn record_in_a_newer_format_is_rejected_with_a_format_error() {
    let (mut record, _) = encode_record(5, &[0; 32], b"x").unwrap();
    record.truncate(record.len() - 32);
    record[0] = FORMAT + 1;
    finish(&mut record);
    let refused = decode_record(5, &record);
    assert!(matches!(refused, Err(Error::Format { found: 2, known: 1, .. })), "{refused:?}");
}

#[test]
fn oversized_payload_is_rejected() {
    let fits = vec![0; PAYLOAD_BYTES_MAX];
    assert!(encode_record(1, &[0; 32], &fits).is_ok());
    let refused = encode_record(1, &[0; 32], &[fits, vec![0]].concat());
    assert!(matches!(refused, Err(Error::TooLarge { .. })), "{refused:?}");
}
