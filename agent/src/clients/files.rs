//! The interface through which jobs download the files of bundles and OS images from Muster's servers.

use std::fmt::Debug;

use futures_util::stream::BoxStream;
use tonic::Status;

/// The chunks of a file. The stream may end before the file does.
pub(crate) type Chunks = BoxStream<'static, Result<Vec<u8>, Status>>;

/// The servers from which a job downloads files.
#[async_trait::async_trait]
pub(crate) trait FileSource: Debug + Send + Sync {
    /// Requests the file with the digest `sha256` from the byte `offset`. Consecutive values of `server`
    /// select each server in turn.
    async fn open(&self, server: usize, sha256: &str, offset: u64) -> Result<Chunks, Status>;
}
