//! Reads the test vectors recorded from real kubeadm (`tests/vectors/README.md`).

use serde_json::Value;
use std::path::PathBuf;

/// Returns the path of the test vector `name`, which is relative to `tests/vectors`.
pub(crate) fn path(name: &str) -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("../../tests/vectors").join(name)
}

/// Reads a test vector as bytes.
pub(crate) fn bytes(name: &str) -> Vec<u8> {
    let path = path(name);
    std::fs::read(&path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}

/// Reads a test vector as UTF-8 text.
pub(crate) fn text(name: &str) -> String {
    String::from_utf8(bytes(name)).expect("vectors are UTF-8")
}

/// Parses a single-document YAML test vector.
pub(crate) fn yaml(name: &str) -> Value {
    serde_saphyr::from_str(&text(name)).unwrap_or_else(|error| panic!("{name}: {error}"))
}

/// Parses a JSON test vector.
pub(crate) fn json(name: &str) -> Value {
    serde_json::from_slice(&bytes(name)).unwrap_or_else(|error| panic!("{name}: {error}"))
}
