//! Stores objects as files in a directory.

use std::collections::BTreeMap;
use std::io::{self, ErrorKind};
use std::path::PathBuf;

use anyhow::anyhow;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use tokio::fs::{self, File};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

use crate::{Chunks, Objects};

/// The size of one read, in bytes.
const CHUNK_BYTES: usize = 256 * 1024;

/// A directory that must already exist. Creating it would hide a file system that is not mounted.
pub(crate) struct Directory(pub(crate) PathBuf);

impl Directory {
    /// Returns the path of an object while it is being written.
    fn partial(&self, name: &str) -> PathBuf {
        self.0.join(format!(".{name}.partial"))
    }

    fn write_error(&self, error: io::Error) -> anyhow::Error {
        let path = self.0.display();
        let fix = match error.kind() {
            ErrorKind::NotFound => "; create or mount the directory, outside /home and /tmp".to_owned(),
            ErrorKind::PermissionDenied => "; make the server's user, muster, its owner".to_owned(),
            ErrorKind::ReadOnlyFilesystem => format!(
                "; add ReadWritePaths={path} under [Service] with `systemctl edit muster`, and restart the server"
            ),
            _ => String::new(),
        };
        anyhow!("cannot write to {path}: {error}{fix}")
    }
}

#[async_trait::async_trait]
impl Objects for Directory {
    async fn list(&self) -> anyhow::Result<BTreeMap<String, u64>> {
        let (mut entries, mut sizes) = (fs::read_dir(&self.0).await?, BTreeMap::new());
        while let Some(entry) = entries.next_entry().await? {
            // Opening a named pipe would block, so only regular files count.
            if let Some(metadata) = unless_absent(entry.metadata().await)?.filter(std::fs::Metadata::is_file)
                && let Ok(name) = entry.file_name().into_string()
            {
                sizes.insert(name, metadata.len());
            }
        }
        Ok(sizes)
    }

    async fn get(&self, name: &str) -> anyhow::Result<Option<Chunks<'static>>> {
        let Some(file) = unless_absent(File::open(self.0.join(name)).await)? else { return Ok(None) };
        let chunks = stream::try_unfold(file, |mut file| async move {
            let mut chunk = Vec::with_capacity(CHUNK_BYTES);
            anyhow::Ok((file.read_buf(&mut chunk).await? > 0).then_some((chunk, file)))
        });
        Ok(Some(chunks.boxed()))
    }

    async fn put(&self, name: &str, mut content: Chunks<'_>) -> anyhow::Result<()> {
        let (partial, failed) = (self.partial(name), |error| self.write_error(error));
        let mut file = File::options().write(true).create_new(true).mode(0o600).open(&partial).await.map_err(failed)?;
        while let Some(chunk) = content.try_next().await? {
            file.write_all(&chunk).await.map_err(failed)?;
        }
        // `sync_all` does not report the error of a buffered write.
        file.flush().await.map_err(failed)?;
        file.sync_all().await.map_err(failed)?;
        fs::rename(&partial, self.0.join(name)).await.map_err(failed)?;
        let directory = self.0.clone();
        tokio::task::spawn_blocking(move || muster_common::files::sync_directory(&directory)).await?.map_err(failed)
    }

    async fn delete(&self, name: &str) -> anyhow::Result<()> {
        for path in [self.partial(name), self.0.join(name)] {
            unless_absent(fs::remove_file(path).await).map_err(|error| self.write_error(error))?;
        }
        Ok(())
    }
}

fn unless_absent<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        result => result.map(Some),
    }
}
