use proptest::prelude::*;

use super::*;

fn mk_snapshot(index: u64) -> Snapshot {
    Snapshot { index, meta: b"meta".to_vec(), state: format!("state at {index}").into_bytes() }
}

fn render(snapshot: &Snapshot) -> Result<Vec<u8>, Error> {
    frame(snapshot).map(|(head, digest)| [head, snapshot.state.clone(), digest.to_vec()].concat())
}

fn mk_saved(indices: &[u64]) -> (tempfile::TempDir, Snapshots) {
    let temp_dir = tempfile::tempdir().unwrap();
    let snapshots = Snapshots::open(temp_dir.path().to_owned()).unwrap();
    for index in indices {
        snapshots.save(&mk_snapshot(*index)).unwrap();
    }
    (temp_dir, snapshots)
}

fn damage(temp_dir: &tempfile::TempDir, index: u64) {
    let path = temp_dir.path().join(file_name(index));
    let mut bytes = fs::read(&path).unwrap();
    let middle = bytes.len() / 2;
    bytes[middle] ^= 1;
    fs::write(path, bytes).unwrap();
}

#[test]
fn two_newest_snapshots_are_kept_and_the_newest_one_is_loaded() {
    let (_temp_dir, snapshots) = mk_saved(&[10, 30, 20]);
    assert_eq!(snapshots.indices().unwrap(), [20, 30]);
    assert_eq!(snapshots.newest(Some(30)).unwrap(), Some(mk_snapshot(30)));
}

#[test]
fn concurrent_saves_do_not_conflict() {
    let (_temp_dir, snapshots) = mk_saved(&[]);
    let save = |index: u64| snapshots.save(&mk_snapshot(index)).unwrap();
    std::thread::scope(|scope| {
        for saver in 0..4 {
            // A local snapshot and one received from the leader may have the same index.
            scope.spawn(move || (0..50).for_each(|round| save(round * 2 + saver % 2)));
        }
    });
    assert_eq!(snapshots.newest(None).unwrap(), Some(mk_snapshot(99)));
}

#[test]
fn second_newest_snapshot_serves_as_the_fallback() {
    let (_temp_dir, snapshots) = mk_saved(&[10]);
    assert_eq!(snapshots.fallback().unwrap(), None);
    snapshots.save(&mk_snapshot(20)).unwrap();
    assert_eq!(snapshots.fallback().unwrap(), Some(10));
    snapshots.save(&mk_snapshot(30)).unwrap();
    assert_eq!(snapshots.fallback().unwrap(), Some(20));
}

#[test]
fn empty_directory_has_no_snapshot() {
    let (_temp_dir, snapshots) = mk_saved(&[]);
    assert_eq!(snapshots.newest(None).unwrap(), None);
}

#[test]
fn corrupt_snapshot_falls_back_to_older_one() {
    let (temp_dir, snapshots) = mk_saved(&[10, 20]);
    damage(&temp_dir, 20);
    assert_eq!(snapshots.newest(Some(10)).unwrap(), Some(mk_snapshot(10)));
    assert_eq!(snapshots.newest(None).unwrap(), Some(mk_snapshot(10)));
}

#[test]
fn corrupt_snapshot_without_usable_fallback_is_error() {
    let (temp_dir, snapshots) = mk_saved(&[10, 20]);
    damage(&temp_dir, 20);
    let refused = snapshots.newest(Some(15)).unwrap_err().to_string();
    assert!(refused.contains("begins after record 15") && refused.contains("checksum"), "{refused}");
}

#[test]
fn loading_fails_if_the_log_was_purged_and_no_snapshot_exists() {
    let (_temp_dir, snapshots) = mk_saved(&[]);
    let refused = snapshots.newest(Some(15)).unwrap_err().to_string();
    assert!(refused.contains("there is none"), "{refused}");
}

#[test]
fn snapshot_is_rejected_if_its_file_name_has_the_wrong_log_index() {
    let (temp_dir, snapshots) = mk_saved(&[10]);
    fs::rename(temp_dir.path().join(file_name(10)), temp_dir.path().join(file_name(99))).unwrap();
    assert!(snapshots.newest(Some(10)).is_err());
}

#[test]
fn open_removes_incomplete_files() {
    let (temp_dir, _) = mk_saved(&[10]);
    let unfinished = temp_dir.path().join("snapshot-00000000000000000020.muster.new");
    fs::write(&unfinished, b"torn").unwrap();
    let snapshots = Snapshots::open(temp_dir.path().to_owned()).unwrap();
    assert!(!unfinished.exists());
    assert_eq!(snapshots.newest(None).unwrap(), Some(mk_snapshot(10)));
}

#[test]
fn format_1_encoding_is_stable() {
    let bytes = render(&Snapshot { index: 0x0102, meta: b"m".to_vec(), state: b"st".to_vec() }).unwrap();
    assert_eq!(
        hex::encode(bytes),
        concat!(
            "4d555354534e4150",
            "00000001",
            "0000000000000102",
            "00000001",
            "0000000000000002",
            "6d",
            "7374",
            "68ca61c588581a827d1cd0d157287408415a736c551b9e31f98122b6d9307cac",
        ),
    );
}

#[test]
fn parsing_does_not_copy_the_state() {
    let bytes = render(&mk_snapshot(7)).unwrap();
    let buffer = bytes.as_ptr();
    let parsed = parse(Path::new("x"), 7, bytes).unwrap();
    assert_eq!(parsed.state.as_ptr(), buffer);
}

proptest! {
    #[test]
    fn snapshot_round_trips(index: u64, meta: Vec<u8>, state: Vec<u8>) {
        let snapshot = Snapshot { index, meta, state };
        let bytes = render(&snapshot).unwrap();
        prop_assert_eq!(parse(Path::new("x"), index, bytes).unwrap(), snapshot);
    }

    #[test]
    fn flipped_bit_or_truncation_is_detected(state: Vec<u8>, at: prop::sample::Index, bit in 0..8_u32) {
        let snapshot = Snapshot { index: 7, meta: b"meta".to_vec(), state };
        let mut bytes = render(&snapshot).unwrap();
        let at = at.index(bytes.len());
        let cut = bytes[..at].to_vec();
        bytes[at] ^= 1 << bit;
        prop_assert!(parse(Path::new("x"), 7, bytes).is_err());
        prop_assert!(parse(Path::new("x"), 7, cut).is_err());
    }
}
