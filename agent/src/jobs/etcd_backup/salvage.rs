//! Copies the database of an etcd member that may have no quorum, or may not be running.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt as _;

use serde_json::Value;
use sha2::{Digest as _, Sha256};

use super::bolt::{self, Meta};
use crate::clients::ClusterHost;
use crate::jobs::configuration::manifest;

/// etcd's data directory, unless its manifest names another one.
const DEFAULT_DATA_DIR: &str = "/var/lib/etcd";
/// How often the database file is copied before giving up. A member without quorum rarely writes.
const ATTEMPTS: usize = 5;

/// Writes a snapshot of at most `size_limit` bytes to `file`. `pod` is etcd's manifest.
///
/// etcd's API is preferred, because the database file lacks the writes of the last 100 ms. A member
/// that starts without quorum runs, but does not serve its API.
///
/// # Errors
/// Returns a message if neither the API nor the data directory yields a copy.
pub(super) async fn copy(host: &dyn ClusterHost, pod: &Value, file: &File, size_limit: u64) -> Result<(), String> {
    if host.etcd_members(false).await.is_ok() && super::copy_through_api(host, file, size_limit).await.is_ok() {
        return Ok(());
    }
    let directory = manifest::flag(pod, "data-dir").unwrap_or(DEFAULT_DATA_DIR);
    let path = format!("{directory}/member/snap/db");
    let path = manifest::path_on_host(pod, &path).unwrap_or(path);
    let failed = |error: io::Error| format!("etcd does not answer, and {path} cannot be copied: {error}");
    let (from, to) = (host.open_regular(&path).map_err(failed)?, file.try_clone().map_err(failed)?);
    let copied = tokio::task::spawn_blocking(move || copy_file(&from, &to, size_limit)).await;
    copied.unwrap_or_else(|error| Err(io::Error::other(error))).map_err(failed)
}

/// Copies a bbolt database and appends its SHA-256, as etcd's snapshot API does.
///
/// A bbolt transaction writes only to free pages, and then commits by writing a meta page. The copy
/// is therefore consistent if the newest meta page is the same before and after it.
fn copy_file(from: &File, to: &File, size_limit: u64) -> io::Result<()> {
    for _ in 0..ATTEMPTS {
        let before = Meta::newest(from)?;
        let bytes = before.bytes();
        if bytes > size_limit {
            let why =
                format!("it has {bytes} bytes, but only {size_limit} are available in the agent's state directory");
            return Err(io::Error::new(io::ErrorKind::StorageFull, why));
        }
        to.set_len(0)?;
        let mut hash = Sha256::new();
        bolt::for_each_chunk(from, bytes, |at, chunk| {
            hash.update(chunk);
            to.write_all_at(chunk, at)
        })?;
        if Meta::newest(from)? == before {
            return to.write_all_at(&hash.finalize(), bytes);
        }
    }
    Err(io::Error::other("etcd keeps writing to it: try again, or stop etcd first"))
}
