//! Reads the local files listed under `files` in a cluster file. The server stores them encrypted.

use std::path::Path;

use muster_cluster::configuration::files::{FILES_BYTES_MAX, ManagedFile, STORED_SOURCE};
use muster_proto::admin::v1::FileContent;

use crate::command::pin::read_file;
use crate::console::{Console, plain};
use crate::exit::{Exit, Failure};

/// Reads the content of each file from its source, which is relative to `directory`. The content
/// may be secret, so no error quotes it. Omits the files whose stored content is kept: those with
/// [`STORED_SOURCE`] and, with `skips_missing`, those whose source does not exist.
pub(super) fn read(
    directory: &Path,
    files: &[ManagedFile],
    skips_missing: bool,
    console: &mut Console,
) -> Result<Vec<FileContent>, Failure> {
    let (mut contents, mut bytes) = (Vec::new(), 0);
    for (at, file) in files.iter().enumerate() {
        let invalid = |why: &str| Failure::new(Exit::Invalid, plain(&format!("spec.files[{at}].source: {why}")));
        if file.source == STORED_SOURCE {
            continue;
        } else if file.source.contains("://") {
            return Err(invalid("URLs are not supported; download the file and use its local path"));
        }
        if skips_missing && directory.join(&file.source).try_exists().is_ok_and(|exists| !exists) {
            console.warn(&plain(&format!("warning: {} does not exist, so its content is not checked", file.source)));
            continue;
        }
        let content = read_file(&directory.join(&file.source), FILES_BYTES_MAX as u64, console);
        let content = content.map_err(|failure| invalid(&failure.message))?;
        bytes += content.len();
        if bytes > FILES_BYTES_MAX {
            return Err(invalid(&format!("the files exceed {} KiB in total", FILES_BYTES_MAX / 1024)));
        }
        let content = String::from_utf8(content)
            .map_err(|_| invalid(&format!("{} is not UTF-8 text; convert it to UTF-8", file.source)))?;
        contents.push(FileContent { name: file.path.clone(), content });
    }
    Ok(contents)
}
