use std::os::unix::fs::MetadataExt as _;
use std::os::unix::fs::PermissionsExt as _;

use super::*;

/// What a bad disk may give back.
const NO_TEXT: &[u8] = b"muster \xff\xfe 3\n";

fn make(path: &Path) -> Result<(), Error> {
    fs::write(path.join("content"), b"x").map_err(Error::io("write", path))
}

fn unwanted(_: &Path) -> Result<(), Error> {
    panic!("a log that is there was made anew")
}

#[test]
fn a_second_server_is_told_who_owns_the_directory() {
    let home = tempfile::tempdir().unwrap();
    let path = home.path().join("data");
    let _first = DataDirectory::open(&path).unwrap();
    let refused = DataDirectory::open(&path).unwrap_err().to_string();
    assert!(refused.contains(&path.display().to_string()), "{refused}");
    assert!(refused.contains(&format!("process {}", std::process::id())), "{refused}");
}

#[test]
fn the_directory_is_free_again_once_its_owner_is_gone() {
    let home = tempfile::tempdir().unwrap();
    drop(DataDirectory::open(home.path()).unwrap());
    DataDirectory::open(home.path()).unwrap();
}

#[test]
fn what_is_made_is_closed_to_others() {
    let home = tempfile::tempdir().unwrap();
    let path = home.path().join("data");
    let directory = DataDirectory::open(&path).unwrap();
    let log = directory.log(make).unwrap();
    for made in [path.clone(), log, directory.snapshots().unwrap()] {
        assert_eq!(fs::metadata(&made).unwrap().permissions().mode() & 0o777, 0o700, "{}", made.display());
    }
    assert_eq!(fs::metadata(path.join(MARKER)).unwrap().permissions().mode() & 0o777, 0o600);
}

#[test]
fn a_log_is_made_once() {
    let home = tempfile::tempdir().unwrap();
    let directory = DataDirectory::open(home.path()).unwrap();
    let log = directory.log(make).unwrap();
    assert_eq!(directory.log(unwanted).unwrap(), log);
    assert!(log.join("content").exists());
}

#[test]
fn a_creation_that_was_cut_short_starts_over() {
    let home = tempfile::tempdir().unwrap();
    let directory = DataDirectory::open(home.path()).unwrap();
    fs::create_dir(home.path().join("log.new")).unwrap();
    fs::write(home.path().join("log.new/torn"), b"").unwrap();
    let log = directory.log(make).unwrap();
    assert!(log.join("content").exists() && !log.join("torn").exists());
}

#[test]
fn a_creation_that_died_after_the_marker_is_completed() {
    let home = tempfile::tempdir().unwrap();
    let directory = DataDirectory::open(home.path()).unwrap();
    let log = directory.log(make).unwrap();
    fs::rename(&log, home.path().join("log.new")).unwrap();
    assert_eq!(directory.log(unwanted).unwrap(), log);
    assert!(log.join("content").exists());
}

#[test]
fn a_log_whose_marker_is_lost_is_refused_and_left_alone() {
    let home = tempfile::tempdir().unwrap();
    let directory = DataDirectory::open(home.path()).unwrap();
    let log = directory.log(make).unwrap();
    fs::remove_file(home.path().join(MARKER)).unwrap();
    let refused = directory.log(unwanted);
    assert!(matches!(refused, Err(Error::Damaged { .. })), "{refused:?}");
    assert!(log.join("content").exists());
}

#[test]
fn a_marker_that_says_nothing_or_of_another_layout_is_refused() {
    let home = tempfile::tempdir().unwrap();
    let directory = DataDirectory::open(home.path()).unwrap();
    let cases: [(&[u8], &str); _] = [
        (b"", "not a marker"),
        (b"muster data x\n", "not a marker"),
        (NO_TEXT, "not a marker"),
        (b"muster data 2\nlog log-000001\nengine sled\n", "pre-release build (format 2)"),
        (b"muster data 7\n", "format 7, this program knows 6"),
        (b"muster data 6\n", "the log beside it is missing"),
    ];
    for (text, named) in cases {
        fs::write(home.path().join(MARKER), text).unwrap();
        let refused = directory.log(unwanted).unwrap_err().to_string();
        assert!(refused.contains(named), "{text:?}: {refused}");
    }
}

#[test]
fn a_pre_release_directory_is_refused_with_advice_and_not_changed() {
    let home = tempfile::tempdir().unwrap();
    let directory = DataDirectory::open(home.path()).unwrap();
    let log = directory.log(make).unwrap();
    fs::write(home.path().join(MARKER), "muster data 5\n").unwrap();
    let refused = directory.log(unwanted).unwrap_err().to_string();
    assert!(refused.contains("pre-release build (format 5)") && refused.contains("muster cluster import"), "{refused}");
    assert_eq!(fs::read_to_string(home.path().join(MARKER)).unwrap(), "muster data 5\n");
    assert!(log.join("content").exists());
}

#[test]
fn the_stored_bytes_of_the_marker_never_change() {
    let home = tempfile::tempdir().unwrap();
    DataDirectory::open(home.path()).unwrap().log(make).unwrap();
    assert_eq!(fs::read_to_string(home.path().join(MARKER)).unwrap(), "muster data 6\n");
}

#[test]
fn starts_are_counted_and_no_number_comes_twice() {
    let home = tempfile::tempdir().unwrap();
    let count = |at_least| DataDirectory::open(home.path()).unwrap().next_generation(at_least);
    assert_eq!((count(0).unwrap(), count(0).unwrap(), count(7).unwrap(), count(2).unwrap()), (1, 2, 7, 8));
    let path = home.path().join("GENERATION");
    assert_eq!(fs::read_to_string(&path).unwrap(), "muster generation 8\n");
    for damaged in [b"", &b"muster generation 8"[..], b"muster generation x\n", b"8\n", NO_TEXT] {
        fs::write(&path, damaged).unwrap();
        assert!(matches!(count(0), Err(Error::Damaged { .. })), "{damaged:?}");
    }
}

#[test]
#[ignore = "e2e: needs root"]
fn what_root_makes_in_another_users_directory_belongs_to_that_user() {
    const NOBODY: u32 = 65_534;
    let home = tempfile::tempdir().unwrap();
    std::os::unix::fs::chown(home.path(), Some(NOBODY), Some(NOBODY)).unwrap();
    let directory = DataDirectory::open(home.path()).unwrap();
    replace_file(&home.path().join("identity.json"), b"x").unwrap();
    for made in fs::read_dir(home.path()).unwrap() {
        let made = made.unwrap();
        assert_eq!(made.metadata().unwrap().uid(), NOBODY, "{:?}", made.file_name());
    }
    drop(directory);
}
