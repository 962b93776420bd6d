//! Reads a downloaded zstd file as a [`FileSource`], so that its content is subject to the same limits
//! and verification as a download.

use std::fs::File;
use std::io::{self, Read as _};
use std::path::PathBuf;

use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use tokio::task::spawn_blocking;
use tonic::Status;

use super::download_limit::MIB;
use crate::clients::files::{Chunks, FileSource};

/// The content of the zstd file at this path. The decoder refuses a window of more than 128 MiB.
#[derive(Debug)]
pub(super) struct Decompressed(pub(super) PathBuf);

#[async_trait::async_trait]
impl FileSource for Decompressed {
    async fn open(&self, _: usize, _: &str, offset: u64) -> Result<Chunks, Status> {
        let damaged = |error: io::Error| Status::data_loss(format!("cannot decompress the file: {error}"));
        let decoder = File::open(&self.0).and_then(zstd::Decoder::new).map_err(damaged)?;
        Ok(stream::try_unfold(Reader { decoder, skip: offset }, Reader::next_chunk).map_err(damaged).boxed())
    }
}

struct Reader {
    decoder: zstd::Decoder<'static, io::BufReader<File>>,
    /// The number of bytes to discard before the next chunk.
    skip: u64,
}

impl Reader {
    /// Returns the next chunk. The caller stops at the declared size, so the end of the file is an error.
    async fn next_chunk(self) -> io::Result<Option<(Vec<u8>, Self)>> {
        let Self { mut decoder, skip } = self;
        let read = move || -> io::Result<_> {
            io::copy(&mut decoder.by_ref().take(skip), &mut io::sink())?;
            let mut chunk = Vec::new();
            if decoder.by_ref().take(MIB).read_to_end(&mut chunk)? == 0 {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
            Ok(Some((chunk, Self { decoder, skip: 0 })))
        };
        spawn_blocking(read).await?
    }
}
