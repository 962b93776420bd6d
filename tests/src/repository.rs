//! Reads the source tree.

use std::fs;
use std::path::{Path, PathBuf};

/// A file of the source tree.
#[derive(Clone, Debug)]
pub struct SourceFile {
    /// The path relative to the repository root, with `/` separators.
    pub path: String,
    /// The file's contents, or an empty string if they are not UTF-8.
    pub text: String,
}

/// Returns the root of the repository. Prefers the `CARGO_MANIFEST_DIR` of the run to that of the
/// build, so that a test binary also works in another checkout.
pub fn root() -> PathBuf {
    let package = std::env::var_os("CARGO_MANIFEST_DIR").unwrap_or_else(|| env!("CARGO_MANIFEST_DIR").into());
    Path::new(&package).join("..").canonicalize().expect("the package that is being tested exists")
}

/// Returns the files of all packages and of `deploy/`, sorted by path. Does not need git.
pub fn all() -> Vec<SourceFile> {
    let root = root();
    let mut directories = Vec::from(["agent", "deploy", "proto", "server", "tests"].map(|name| root.join(name)));
    let mut files = Vec::new();
    while let Some(directory) = directories.pop() {
        for path in fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path()) {
            if path.is_dir() {
                directories.push(path);
            } else {
                let text = fs::read_to_string(&path).unwrap_or_default();
                files.push(SourceFile { path: path.strip_prefix(&root).unwrap().display().to_string(), text });
            }
        }
    }
    files.sort_unstable_by(|one, other| one.path.cmp(&other.path));
    files
}

/// Returns the Rust source files, excluding generated ones.
pub fn rust() -> Vec<SourceFile> {
    all().into_iter().filter(|file| file.path.ends_with(".rs") && !file.path.contains("zz_generated")).collect()
}
