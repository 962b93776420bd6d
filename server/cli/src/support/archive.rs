//! Writes the support bundle as a gzipped tar file that only its owner can read.

use std::io::{self, ErrorKind};
use std::path::Path;

use flate2::{Compression, write::GzEncoder};
use jiff::Timestamp;
use tempfile::NamedTempFile;

use super::{Bundle, WHAT};
use crate::exit::{Exit, Failure};
use crate::new_file;

/// The directory that the archive unpacks into.
const DIRECTORY: &str = "muster-support";

/// Writes the archive and returns its size in bytes.
///
/// # Errors
/// Fails if `path` already exists or cannot be written.
pub(super) fn write(path: &Path, bundle: &Bundle, now: Timestamp) -> Result<u64, Failure> {
    let written = new_file::create_temp(path).and_then(|file| fill(file, bundle, now)).and_then(|file| {
        let bytes = file.as_file().metadata()?.len();
        new_file::persist(file, path).map(|()| bytes)
    });
    written.map_err(|error| failed(path, &error))
}

fn fill(file: NamedTempFile, bundle: &Bundle, now: Timestamp) -> io::Result<NamedTempFile> {
    let mut archive = tar::Builder::new(GzEncoder::new(file, Compression::default()));
    for part in &bundle.files {
        let mut header = tar::Header::new_gnu();
        header.set_size(part.text.len() as u64);
        header.set_mode(0o600);
        header.set_mtime(u64::try_from(now.as_second()).unwrap_or_default());
        archive.append_data(&mut header, format!("{DIRECTORY}/{}", part.path), part.text.as_bytes())?;
    }
    archive.into_inner()?.finish()
}

fn failed(path: &Path, error: &io::Error) -> Failure {
    match error.kind() {
        ErrorKind::AlreadyExists => new_file::already_exists(path, WHAT),
        _ => Failure::new(Exit::Failed, format!("{}: {error}", path.display())),
    }
}
