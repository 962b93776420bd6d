//! Opens the connections over which jobs download the files of bundles and OS images. Each download
//! has its own connection, so that it neither delays the agent's stream nor ends with it.

use std::fmt;
use std::sync::Arc;

use futures_util::StreamExt as _;
use muster_proto::join::v1::GetArtifactFileRequest;
use muster_proto::join::v1::join_service_client::JoinServiceClient;
use tokio::sync::watch;
use tonic::Status;

use super::link::{node_urls, tls};
use super::{Agent, Session};
use crate::clients::connection;
use crate::clients::files::{Chunks, FileSource};
use crate::identity::Identity;

struct Servers {
    agent: Agent,
    /// The session's identity. Its key and its list of servers may change during a download.
    identity: watch::Receiver<Identity>,
    /// The index of the server that is tried first.
    first: usize,
}

impl fmt::Debug for Servers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Servers").finish_non_exhaustive()
    }
}

#[async_trait::async_trait]
impl FileSource for Servers {
    async fn open(&self, server: usize, sha256: &str, offset: u64) -> Result<Chunks, Status> {
        let identity = self.identity.borrow().clone();
        let urls = node_urls(&identity, &self.agent.settings);
        let url = urls.get((self.first + server) % urls.len().max(1));
        let url = url.ok_or_else(|| Status::unavailable("the agent knows no server address"))?;
        let config = tls(&identity, &self.agent.keyring).map_err(|error| Status::unavailable(error.to_string()))?;
        let channel =
            connection::connect_server(url, config).await.map_err(|error| Status::unavailable(error.to_string()));
        let mut client = JoinServiceClient::new(channel?);
        let response = client.get_artifact_file(GetArtifactFileRequest { sha256: sha256.to_owned(), offset }).await?;
        let chunks = response.into_inner().map(move |chunk| {
            // The connection must outlive the stream.
            let _client = &client;
            chunk.map(|chunk| chunk.data)
        });
        Ok(chunks.boxed())
    }
}

impl Session {
    /// Returns the source of downloads for a new job. It starts with the connected server, which is
    /// known to be reachable.
    pub(super) fn file_source(&self) -> Arc<dyn FileSource> {
        let identity = self.shared_identity.subscribe();
        self.share_identity();
        let urls = node_urls(&self.identity, &self.agent.settings);
        let first = self.link.as_ref().and_then(|link| urls.iter().position(|url| *url == link.server));
        Arc::new(Servers { agent: self.agent.clone(), identity, first: first.unwrap_or_default() })
    }

    /// Passes the current identity to the running jobs.
    pub(super) fn share_identity(&self) {
        if self.shared_identity.receiver_count() > 0 {
            self.shared_identity.send_replace(self.identity.clone());
        }
    }
}
