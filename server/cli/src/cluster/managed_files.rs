//! Reads the local files that `files` and `host` name in a cluster file. The server stores them encrypted.

use std::path::Path;

use muster_model::ClusterSpec;
use muster_model::configuration::files::{FILES_BYTES_MAX, STORED_SOURCE};
use muster_proto::admin::v1::FileContent;

use super::sources::Sources;
use crate::console::{Console, plain};
use crate::exit::{Exit, Failure};

/// Reads the content of each file from its source. The content
/// may be secret, so no error quotes it. Omits the files whose stored content is kept: those with
/// [`STORED_SOURCE`] and, with `skips_missing`, those whose source does not exist.
pub(super) fn read(
    sources: &Sources,
    spec: &ClusterSpec,
    skips_missing: bool,
    console: &mut Console,
) -> Result<Vec<FileContent>, Failure> {
    let (mut contents, mut bytes) = (Vec::<FileContent>::new(), 0);
    let files = spec.files.iter().enumerate().filter(|(_, file)| file.source != STORED_SOURCE);
    let files =
        files.map(|(at, file)| (format!("spec.files[{at}].source"), file.path.clone(), file.source.clone(), None));
    let of_hosts = spec.host_sources().into_iter().filter(|source| !source.path.starts_with(STORED_SOURCE));
    for (field, name, source, kind) in
        files.chain(of_hosts.map(|it| (it.field.clone(), it.key(), it.path, Some(it.kind))))
    {
        let invalid = |why: &str| Failure::new(Exit::Invalid, plain(&format!("{field}: {why}")));
        if source.contains("://") {
            return Err(invalid("URLs are not supported; download the file and use its local path"));
        } else if skips_missing && sources.is_missing(Path::new(&source)) {
            console.warn(&plain(&format!("warning: {source} does not exist, so its content is not checked")));
            continue;
        }
        let content = sources
            .read(Path::new(&source), FILES_BYTES_MAX as u64)
            .map_err(|failure| Failure { message: invalid(&failure.message).message, ..failure })?;
        let content = String::from_utf8(content.to_vec())
            .map_err(|_| invalid(&format!("{source} is not UTF-8 text; convert it to UTF-8")))?;
        kind.map_or(Ok(()), |kind| kind.check(&content)).map_err(|why| invalid(&why))?;
        // Several host settings may name one file.
        if contents.iter().all(|known| known.name != name) {
            bytes += content.len();
            contents.push(FileContent { name, content });
        }
        if bytes > FILES_BYTES_MAX {
            return Err(invalid(&format!("the files exceed {} KiB in total", FILES_BYTES_MAX / 1024)));
        }
    }
    Ok(contents)
}
