//! Conformance tests for the on-disk backend.

use std::collections::BTreeMap;

use tempfile::TempDir;

use super::*;
use crate::segments::Segments;

type Pairs = BTreeMap<Vec<u8>, Vec<u8>>;

/// The longest value that the tests write, in bytes.
const VALUE_BYTES_MAX: usize = 4 * 1024;

fn open(temp_dir: &TempDir) -> Segments {
    Segments::open(temp_dir.path()).unwrap()
}

fn mk_key(number: u32) -> Vec<u8> {
    number.to_be_bytes().to_vec()
}

fn put(pairs: impl IntoIterator<Item = (u32, Vec<u8>)>) -> Batch {
    let mut batch = Batch::default();
    for (key, value) in pairs {
        batch.put(mk_key(key), value);
    }
    batch
}

fn all(backend: &Segments) -> Pairs {
    let mut found = Pairs::new();
    let (from, to) = (Vec::new(), vec![u8::MAX; 5]);
    let mut visit = |key: &[u8], value: &[u8]| {
        assert!(found.last_key_value().is_none_or(|(last, _)| last.as_slice() < key), "out of order");
        found.insert(key.to_vec(), value.to_vec());
        Ok(())
    };
    backend.scan(&from..&to, &mut visit).unwrap();
    found
}

#[test]
fn write_is_visible_immediately_and_durable_after_sync() {
    let temp_dir = tempfile::tempdir().unwrap();
    let mut backend = open(&temp_dir);
    backend.write(&put([(1, b"one".to_vec()), (2, b"two".to_vec())])).unwrap();
    assert_eq!(all(&backend).len(), 2, "before the sync");
    backend.sync().unwrap();
    let mut batch = put([(3, b"three".to_vec())]);
    batch.delete(mk_key(1));
    batch.delete(mk_key(9));
    backend.write(&batch).unwrap();
    backend.sync().unwrap();
    let expected = Pairs::from([(mk_key(2), b"two".to_vec()), (mk_key(3), b"three".to_vec())]);
    assert_eq!(all(&backend), expected);
    drop(backend);
    assert_eq!(all(&open(&temp_dir)), expected, "opened again");
}

#[test]
fn close_syncs_pending_writes() {
    let temp_dir = tempfile::tempdir().unwrap();
    let mut backend = open(&temp_dir);
    backend.write(&put([(1, b"one".to_vec())])).unwrap();
    backend.close().unwrap();
    drop(backend);
    assert_eq!(all(&open(&temp_dir)).len(), 1);
}

#[test]
fn operations_fail_after_close() {
    let temp_dir = tempfile::tempdir().unwrap();
    let mut backend = open(&temp_dir);
    backend.close().unwrap();
    assert!(backend.write(&put([(1, b"one".to_vec())])).is_err());
    assert!(backend.scan(&mk_key(0)..&mk_key(9), &mut |_, _| Ok(())).is_err());
}

#[test]
fn scan_visits_keys_in_order_and_stops_when_the_callback_fails() {
    let temp_dir = tempfile::tempdir().unwrap();
    let mut backend = open(&temp_dir);
    backend.write(&put((0..300).rev().map(|number| (number, vec![7; 100])))).unwrap();
    for _ in ["before the sync", "after it"] {
        let mut seen = Vec::new();
        let mut visit = |key: &[u8], _: &[u8]| {
            seen.push(key.to_vec());
            if seen.len() == 5 { Err(Error::Rule("enough".to_owned())) } else { Ok(()) }
        };
        let stopped = backend.scan(&mk_key(10)..&mk_key(20), &mut visit);
        assert!(matches!(stopped, Err(Error::Rule(_))), "{stopped:?}");
        assert_eq!(seen, (10..15).map(mk_key).collect::<Vec<_>>());
        backend.sync().unwrap();
    }
    let mut count = 0;
    let mut visit = |_: &[u8], _: &[u8]| {
        count += 1;
        Ok(())
    };
    backend.scan(&mk_key(10)..&mk_key(20), &mut visit).unwrap();
    assert_eq!(count, 10, "the end is not part of the range");
}

#[test]
fn random_writes_match_in_memory_model() {
    let temp_dir = tempfile::tempdir().unwrap();
    let mut expected = Pairs::new();
    let mut backend = open(&temp_dir);
    let mut rng_state = 7_u32;
    for round in 0..200_u32 {
        let mut batch = Batch::default();
        for _ in 0..20 {
            rng_state = rng_state.wrapping_mul(1_664_525).wrapping_add(1_013_904_223);
            let (key, bytes) = (mk_key((rng_state >> 8) % 500), (rng_state >> 20) as usize % VALUE_BYTES_MAX);
            if rng_state.is_multiple_of(3) {
                batch.delete(key);
            } else {
                batch.put(key, vec![u8::try_from(round % 256).unwrap(); bytes]);
            }
        }
        for (key, value) in batch.iter() {
            match value {
                Some(value) => expected.insert(key.to_vec(), value.to_vec()),
                None => expected.remove(key),
            };
        }
        backend.write(&batch).unwrap();
        if round % 3 == 0 {
            backend.sync().unwrap();
        }
        if round % 50 == 49 {
            backend.close().unwrap();
            drop(backend);
            backend = open(&temp_dir);
        }
        assert!(all(&backend) == expected, "round {round}");
    }
}

#[test]
fn opening_the_backend_fails_while_it_is_already_open() {
    let temp_dir = tempfile::tempdir().unwrap();
    let _first = open(&temp_dir);
    assert!(Segments::open(temp_dir.path()).is_err());
}
