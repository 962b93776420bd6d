//! Reads and hashes files that may contain secrets.

use sha2::{Digest as _, Sha256};
use zeroize::Zeroizing;

use super::Host;

/// Reads a file as text. Returns an empty string if it cannot be read.
pub(crate) fn read_text(host: &dyn Host, path: &str) -> Zeroizing<String> {
    Zeroizing::new(String::from_utf8_lossy(&Zeroizing::new(host.read(path).unwrap_or_default())).into_owned())
}

/// The content of a file. It may contain secrets.
pub(crate) type Content = Zeroizing<Vec<u8>>;

/// Reads a file. Returns `None` if it cannot be read.
pub(crate) fn read_content(host: &dyn Host, path: &str) -> Option<Content> {
    host.read(path).ok().map(Zeroizing::new)
}

/// Returns the SHA-256 of `content` in hexadecimal.
pub(crate) fn sha256(content: &[u8]) -> String {
    hex::encode(Sha256::digest(content))
}

/// Returns the SHA-256 of a file, or `None` if it cannot be read.
pub(crate) fn file_sha256(host: &dyn Host, path: &str) -> Option<String> {
    host.read(path).ok().map(|content| sha256(&Zeroizing::new(content)))
}
