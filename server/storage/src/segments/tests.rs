use tempfile::TempDir;

use super::*;

fn put(segments: &mut Segments, key: &str, value: &[u8]) {
    let mut batch = Batch::default();
    batch.put(key.as_bytes().to_vec(), value.to_vec());
    segments.write(&batch).unwrap();
    segments.sync().unwrap();
}

fn all(segments: &Segments) -> Vec<(String, Vec<u8>)> {
    let mut found = Vec::new();
    let mut visit = |key: &[u8], value: &[u8]| {
        found.push((String::from_utf8(key.to_vec()).unwrap(), value.to_vec()));
        Ok(())
    };
    segments.scan(&b""[..]..&b"~"[..], &mut visit).unwrap();
    found
}

fn opened(temp_dir: &TempDir) -> Segments {
    Segments::open(temp_dir.path()).unwrap()
}

fn refusal(temp_dir: &TempDir) -> String {
    Segments::open(temp_dir.path()).map(|_| ()).unwrap_err().to_string()
}

fn segments(temp_dir: &TempDir) -> Vec<PathBuf> {
    let mut found: Vec<_> = fs::read_dir(temp_dir.path()).unwrap().map(|entry| entry.unwrap().path()).collect();
    found.sort();
    found
}

/// Writes a vote and then `records` batches, of which only the last `kept` stay live.
fn fill(temp_dir: &TempDir, records: usize, kept: usize) {
    let mut segments = opened(temp_dir);
    put(&mut segments, "vote", b"for 2");
    for number in 0..records {
        let mut batch = Batch::default();
        for piece in 0..64 {
            batch.put(format!("{number:06} {piece}").into_bytes(), vec![7; 4096]);
            if let Some(old) = number.checked_sub(kept) {
                batch.delete(format!("{old:06} {piece}").into_bytes());
            }
        }
        segments.write(&batch).unwrap();
        segments.sync().unwrap();
    }
}

#[test]
fn purged_segments_are_deleted() {
    let temp_dir = tempfile::tempdir().unwrap();
    fill(&temp_dir, 300, 3);
    assert!(segments(&temp_dir).len() <= 2, "{:?}", segments(&temp_dir));
    let found = all(&opened(&temp_dir));
    assert_eq!(found.len(), 3 * 64 + 1);
    assert_eq!(found.last().unwrap(), &("vote".to_owned(), b"for 2".to_vec()), "it outlives its segment");
}

#[test]
fn torn_tail_is_truncated_before_next_write() {
    let temp_dir = tempfile::tempdir().unwrap();
    put(&mut opened(&temp_dir), "a", b"1");
    let path = segments(&temp_dir).remove(0);
    let end = fs::read(&path).unwrap().iter().rposition(|byte| *byte != 0).unwrap() + 1;
    put(&mut opened(&temp_dir), "b", b"2");
    put(&mut opened(&temp_dir), "c", b"3");
    // Simulate 2 frames of which only the second reached the disk.
    let mut torn = fs::read(&path).unwrap();
    torn[end] ^= 1;
    fs::write(&path, torn).unwrap();
    assert_eq!(all(&opened(&temp_dir)).len(), 1);
    put(&mut opened(&temp_dir), "d", b"4");
    let keys: Vec<_> = all(&opened(&temp_dir)).into_iter().map(|(key, _)| key).collect();
    assert_eq!(keys, ["a", "d"]);
}

#[test]
fn space_is_preallocated() {
    let temp_dir = tempfile::tempdir().unwrap();
    let mut written = opened(&temp_dir);
    let lengths = (0..200).map(|number: u32| {
        put(&mut written, &number.to_string(), &[7; 1000]);
        fs::metadata(&segments(&temp_dir)[0]).unwrap().len()
    });
    let lengths: std::collections::BTreeSet<_> = lengths.collect();
    assert_eq!(lengths.len(), 1, "each new length is one more write for fdatasync: {lengths:?}");
    drop(written);
    assert_eq!(all(&opened(&temp_dir)).len(), 200);
}

#[test]
fn segment_with_incomplete_header_is_discarded() {
    let temp_dir = tempfile::tempdir().unwrap();
    put(&mut opened(&temp_dir), "a", b"1");
    fs::write(temp_dir.path().join("00000002.segment"), b"MUST").unwrap();
    put(&mut opened(&temp_dir), "b", b"2");
    assert_eq!(all(&opened(&temp_dir)).len(), 2);
}

#[test]
fn last_segment_with_corrupt_header_is_rejected_and_kept() {
    let temp_dir = tempfile::tempdir().unwrap();
    put(&mut opened(&temp_dir), "a", b"1");
    let path = segments(&temp_dir).pop().unwrap();
    let mut bytes = fs::read(&path).unwrap();
    bytes[0] ^= 1;
    fs::write(&path, &bytes).unwrap();
    assert!(refusal(&temp_dir).contains("its header is corrupt"));
    assert_eq!(fs::read(&path).unwrap(), bytes);
}

#[test]
fn corruption_in_any_segment_but_the_last_fails_the_open() {
    let temp_dir = tempfile::tempdir().unwrap();
    fill(&temp_dir, 200, 200);
    let files = segments(&temp_dir);
    assert!(files.len() >= 3, "{files:?}");
    let whole = fs::read(&files[1]).unwrap();
    for length in [0, 10, frame::HEADER_BYTES, whole.len() - 1] {
        fs::write(&files[1], &whole[..length]).unwrap();
        let refused = refusal(&temp_dir);
        assert!(refused.contains("0000000") && refused.contains("damaged"), "{length}: {refused}");
    }
    fs::remove_file(&files[1]).unwrap();
    let refused = refusal(&temp_dir);
    assert!(refused.contains("segment 2 is missing"), "{refused}");
}
