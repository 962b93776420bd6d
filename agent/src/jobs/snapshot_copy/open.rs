//! Keeps a copy running for `muster cluster snapshot open`.

use muster_model::open_snapshot::Query;
use tonic::body::Body;
use tonic::codegen::http::Response;

use super::{CopyError, SnapshotCopy};
use crate::clients::open_copy::CopyApi;
use crate::clients::snapshot_copy::CopyClient;

#[async_trait::async_trait]
impl CopyApi for CopyClient {
    async fn answer(&self, query: &Query) -> Result<Response<Body>, String> {
        Ok(Box::pin(self.get(&query.path, &query.accept)).await?.map(Body::new))
    }
}

impl SnapshotCopy<'_> {
    /// Starts the snapshot's API server, and answers its user's requests. Returns why the copy was closed.
    pub(super) async fn open(&self) -> Result<String, CopyError> {
        let api = Box::pin(self.start_api_server(&self.settings()?)).await?;
        tokio::select! {
            error = api.exited() => Err(error),
            summary = Box::pin(self.reporter.hold_open(&api.client)) => Ok(summary),
        }
    }
}
