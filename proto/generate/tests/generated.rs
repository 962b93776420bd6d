//! Checks that the code in `proto/src/generated` matches the .proto files. `MUSTER_BLESS=1`
//! regenerates it.

#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

/// The file name prefix that marks a file as generated.
const PREFIX: &str = "zz_generated.";

/// Returns the contents of each file in `directory`, keyed by `prefix` followed by the file name.
/// Returns an empty map if the directory does not exist.
fn files(directory: &Path, prefix: &str) -> BTreeMap<String, Vec<u8>> {
    let entries = fs::read_dir(directory).into_iter().flatten().map(Result::unwrap);
    entries.map(|entry| (format!("{prefix}{}", entry.file_name().display()), fs::read(entry.path()).unwrap())).collect()
}

#[test]
fn committed_generated_code_matches_the_proto_files() {
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("../src/generated");
    let (fresh, committed) = (files(Path::new(env!("OUT_DIR")), PREFIX), files(&directory, ""));
    assert!(!fresh.is_empty(), "the build script wrote nothing");
    let differing: BTreeSet<&String> =
        fresh.keys().chain(committed.keys()).filter(|name| fresh.get(*name) != committed.get(*name)).collect();
    if !is_blessed() {
        let command = "MUSTER_BLESS=1 cargo test --workspace --test generated";
        assert!(differing.is_empty(), "out of date, `{command}` writes them anew: {differing:#?}");
        return;
    }
    fs::create_dir_all(&directory).unwrap();
    for name in differing {
        match fresh.get(name) {
            Some(bytes) => fs::write(directory.join(name), bytes).unwrap(),
            None => fs::remove_file(directory.join(name)).unwrap(),
        }
    }
}

#[expect(clippy::disallowed_methods, reason = "the one word that lets a test write")]
fn is_blessed() -> bool {
    std::env::var_os("MUSTER_BLESS").is_some_and(|word| word == "1")
}
