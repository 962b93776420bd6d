//! Takes an etcd snapshot that stays on this machine.

use std::fs::File;
use std::io;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;

use muster_common::files::{make_directory, parent_dir};
use muster_model::restore::{DATABASE, SnapshotInfo};

use super::download::write_entries;
use super::{Downloaded, capture, invalid, unwritten};
use crate::clients::ClusterHost;
use crate::report::Failure;

/// Takes a snapshot, and leaves it in `directory` as [`download()`](super::download()) would. The parent of `directory` must exist.
///
/// # Errors
/// Fails if etcd has no quorum, a file of the control plane is unreadable, or the disk has too little space.
pub(crate) async fn take_locally(
    host: &dyn ClusterHost,
    node_name: &str,
    directory: &Path,
) -> Result<Downloaded, Failure> {
    // The state directory's temporary file may belong to a `take-snapshot` job.
    let (preamble, mut database) = Box::pin(capture(host, node_name, parent_dir(directory), false)).await?;
    let info: SnapshotInfo = serde_json::from_slice(&preamble.info).map_err(|error| invalid(error.to_string()))?;
    let files = preamble.files.iter().map(|(path, file)| (path.clone(), file.mode)).collect();
    // The blocking thread outlives a cancellation, so it must create no file.
    make_directory(directory, 0o700).map_err(|error| unwritten(directory, &error))?;
    let path = directory.join(DATABASE);
    let target = File::options().write(true).create_new(true).mode(0o600).open(path);
    let mut target = target.map_err(|error| unwritten(directory, &error))?;
    write_entries(&preamble, directory).map_err(|error| unwritten(directory, &error))?;
    let copied = tokio::task::spawn_blocking(move || io::copy(&mut database, &mut target)).await;
    copied.unwrap_or_else(|error| Err(io::Error::other(error))).map_err(|error| unwritten(directory, &error))?;
    let (revision, etcd_version) = (info.revision, info.etcd_version.clone());
    Ok(Downloaded { directory: directory.to_owned(), info, files, revision, etcd_version })
}
