use std::os::unix::fs::MetadataExt as _;
use std::os::unix::fs::PermissionsExt as _;

use super::*;

/// Corrupt contents that are not valid UTF-8.
const NO_TEXT: &[u8] = b"muster \xff\xfe 3\n";

fn make(path: &Path) -> Result<(), Error> {
    fs::write(path.join("content"), b"x").map_err(Error::io("write", path))
}

fn unwanted(_: &Path) -> Result<(), Error> {
    panic!("an existing log was recreated")
}

#[test]
fn lock_error_names_the_directory_and_the_process_that_holds_the_lock() {
    let temp_dir = tempfile::tempdir().unwrap();
    let path = temp_dir.path().join("data");
    let _first = DataDirectory::open(&path).unwrap();
    let refused = DataDirectory::open(&path).unwrap_err().to_string();
    assert!(refused.contains(&path.display().to_string()), "{refused}");
    assert!(refused.contains(&format!("process {}", std::process::id())), "{refused}");
}

#[test]
fn lock_is_released_on_drop() {
    let temp_dir = tempfile::tempdir().unwrap();
    drop(DataDirectory::open(temp_dir.path()).unwrap());
    DataDirectory::open(temp_dir.path()).unwrap();
}

#[test]
fn created_files_are_private() {
    let temp_dir = tempfile::tempdir().unwrap();
    let path = temp_dir.path().join("data");
    let directory = DataDirectory::open(&path).unwrap();
    let log = directory.log(make).unwrap();
    for created in [path.clone(), log, directory.snapshots().unwrap()] {
        assert_eq!(fs::metadata(&created).unwrap().permissions().mode() & 0o777, 0o700, "{}", created.display());
    }
    assert_eq!(fs::metadata(path.join(MARKER)).unwrap().permissions().mode() & 0o777, 0o600);
}

#[test]
fn existing_log_is_reused_instead_of_being_created_again() {
    let temp_dir = tempfile::tempdir().unwrap();
    let directory = DataDirectory::open(temp_dir.path()).unwrap();
    let log = directory.log(make).unwrap();
    assert_eq!(directory.log(unwanted).unwrap(), log);
    assert!(log.join("content").exists());
}

#[test]
fn interrupted_log_creation_starts_over_on_the_next_open() {
    let temp_dir = tempfile::tempdir().unwrap();
    let directory = DataDirectory::open(temp_dir.path()).unwrap();
    fs::create_dir(temp_dir.path().join("log.new")).unwrap();
    fs::write(temp_dir.path().join("log.new/torn"), b"").unwrap();
    let log = directory.log(make).unwrap();
    assert!(log.join("content").exists() && !log.join("torn").exists());
}

#[test]
fn log_creation_interrupted_after_writing_the_format_marker_is_completed_on_next_open() {
    let temp_dir = tempfile::tempdir().unwrap();
    let directory = DataDirectory::open(temp_dir.path()).unwrap();
    let log = directory.log(make).unwrap();
    fs::rename(&log, temp_dir.path().join("log.new")).unwrap();
    assert_eq!(directory.log(unwanted).unwrap(), log);
    assert!(log.join("content").exists());
}

#[test]
fn log_without_a_format_marker_file_is_rejected_and_left_untouched() {
    let temp_dir = tempfile::tempdir().unwrap();
    let directory = DataDirectory::open(temp_dir.path()).unwrap();
    let log = directory.log(make).unwrap();
    fs::remove_file(temp_dir.path().join(MARKER)).unwrap();
    let refused = directory.log(unwanted);
    assert!(matches!(refused, Err(Error::Damaged { .. })), "{refused:?}");
    assert!(log.join("content").exists());
}

#[test]
fn malformed_or_unsupported_marker_is_rejected() {
    let temp_dir = tempfile::tempdir().unwrap();
    let directory = DataDirectory::open(temp_dir.path()).unwrap();
    let cases: [(&[u8], &str); _] = [
        (b"", "not a marker"),
        (b"muster data x\n", "not a marker"),
        (NO_TEXT, "not a marker"),
        (b"muster data 2\nlog log-000001\nengine sled\n", "pre-release build (format 2)"),
        (b"muster data 7\n", "format 7, but this binary supports 6"),
        (b"muster data 6\n", "the Raft log directory is missing"),
    ];
    for (text, named) in cases {
        fs::write(temp_dir.path().join(MARKER), text).unwrap();
        let refused = directory.log(unwanted).unwrap_err().to_string();
        assert!(refused.contains(named), "{text:?}: {refused}");
    }
}

#[test]
fn directory_written_by_a_pre_release_build_is_rejected_and_left_untouched() {
    let temp_dir = tempfile::tempdir().unwrap();
    let directory = DataDirectory::open(temp_dir.path()).unwrap();
    let log = directory.log(make).unwrap();
    fs::write(temp_dir.path().join(MARKER), "muster data 5\n").unwrap();
    let refused = directory.log(unwanted).unwrap_err().to_string();
    assert!(refused.contains("pre-release build (format 5)") && refused.contains("muster cluster import"), "{refused}");
    assert_eq!(fs::read_to_string(temp_dir.path().join(MARKER)).unwrap(), "muster data 5\n");
    assert!(log.join("content").exists());
}

#[test]
fn content_of_the_format_marker_file_is_stable() {
    let temp_dir = tempfile::tempdir().unwrap();
    DataDirectory::open(temp_dir.path()).unwrap().log(make).unwrap();
    assert_eq!(fs::read_to_string(temp_dir.path().join(MARKER)).unwrap(), "muster data 6\n");
}

#[test]
fn counter_of_server_starts_increases_on_every_start() {
    let temp_dir = tempfile::tempdir().unwrap();
    let count = |at_least| DataDirectory::open(temp_dir.path()).unwrap().next_generation(at_least);
    assert_eq!((count(0).unwrap(), count(0).unwrap(), count(7).unwrap(), count(2).unwrap()), (1, 2, 7, 8));
    let path = temp_dir.path().join("GENERATION");
    assert_eq!(fs::read_to_string(&path).unwrap(), "muster generation 8\n");
    for damaged in [b"", &b"muster generation 8"[..], b"muster generation x\n", b"8\n", NO_TEXT] {
        fs::write(&path, damaged).unwrap();
        assert!(matches!(count(0), Err(Error::Damaged { .. })), "{damaged:?}");
    }
}

#[test]
#[ignore = "e2e: needs root"]
fn files_created_by_root_inherit_directory_owner() {
    const NOBODY: u32 = 65_534;
    let temp_dir = tempfile::tempdir().unwrap();
    std::os::unix::fs::chown(temp_dir.path(), Some(NOBODY), Some(NOBODY)).unwrap();
    let directory = DataDirectory::open(temp_dir.path()).unwrap();
    replace_file(&temp_dir.path().join("identity.json"), b"x").unwrap();
    for created in fs::read_dir(temp_dir.path()).unwrap() {
        let created = created.unwrap();
        assert_eq!(created.metadata().unwrap().uid(), NOBODY, "{:?}", created.file_name());
    }
    drop(directory);
}
