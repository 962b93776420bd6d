//! Builds a cluster's kubeadm discovery file. If the caller presents the bootstrap token of a join
//! command, the file includes that token. Otherwise it contains only what the public `cluster-info`
//! ConfigMap does.

use std::{
    collections::BTreeMap,
    net::{IpAddr, Ipv4Addr},
    time::Duration,
};

use anyhow::anyhow;
use muster_kubeadm::{discovery, endpoint::Endpoint, token::BootstrapToken};
use muster_secrets::seal::SecretText;
use muster_state::{
    ClusterId, TokenId,
    command::ReleaseJoinCommand,
    limits::network,
    record::{BootstrapToken as Record, Role},
};
use parking_lot::Mutex;
use tokio::time::Instant;

use super::payload::open_token;
use crate::store::ProposeError;
use crate::{
    clusters::client_identity,
    context::{NotAVoter, Server},
};

/// The deduplication window for discovery file downloads. Within it, downloads with the same token
/// from the same network produce only one event.
const DEDUP_WINDOW: Duration = Duration::from_secs(60);
/// Maximum number of recent discovery file downloads that are remembered for deduplication. Once it
/// is reached, further downloads are rejected until older entries expire.
const RECORDED_MAX: usize = 16_384;
/// Maximum number of recent downloads tracked per token. Enough for one join command run on a whole
/// rack.
const RECORDED_PER_TOKEN_MAX: usize = 128;

/// An error serving a discovery file. The caller is unauthenticated, so the error does not reveal
/// which clusters or tokens exist.
#[derive(Debug, thiserror::Error)]
pub enum DiscoveryFileError {
    /// The cluster does not exist, or the token is not a valid join command token of that cluster.
    #[error("unknown cluster or invalid token")]
    Unknown,
    /// This server has no data keys with which to decrypt the token.
    #[error(transparent)]
    NotAVoter(#[from] NotAVoter),
    /// The limit on downloads per minute has been reached.
    #[error("too many discovery requests; try again in a minute")]
    Busy,
    /// The record of the download could not be committed.
    #[error("cannot record the download of the discovery file: {0}")]
    Record(ProposeError),
    /// Stored data is corrupt. The details are in the server's log.
    #[error("internal error")]
    Internal,
}

/// A service that builds discovery files and records downloads that include a token.
pub struct DiscoveryFiles {
    server: Server,
    // Locked only for a map operation, never across an await.
    recorded: Mutex<BTreeMap<(TokenId, IpAddr), Instant>>,
}

impl DiscoveryFiles {
    /// Creates the discovery file service for `server`'s clusters.
    #[must_use]
    pub fn new(server: Server) -> Self {
        Self { server, recorded: Mutex::default() }
    }

    /// Returns the discovery file of `cluster`. If the caller presents a token (`presented`), the file
    /// includes it and the download is recorded with the address `from`.
    ///
    /// # Errors
    /// Returns [`DiscoveryFileError::Unknown`] for both an unknown cluster and an invalid token, or another
    /// [`DiscoveryFileError`] if the server cannot serve the file.
    pub async fn serve(
        &self,
        cluster: &str,
        presented: Option<&BootstrapToken>,
        from: IpAddr,
    ) -> Result<SecretText, DiscoveryFileError> {
        let found = self.server.store.read(|state| {
            let cluster = state.cluster_named(cluster)?;
            Some((cluster.id.clone(), cluster.endpoint().to_owned(), client_identity::ca(cluster)?.to_owned()))
        });
        let (cluster, endpoint, ca_pem) = found.ok_or(DiscoveryFileError::Unknown)?;
        let endpoint: Endpoint =
            endpoint.parse().map_err(|err| damaged(&anyhow!("invalid stored cluster endpoint: {err}")))?;
        let file = discovery::Discovery { ca_pem: &ca_pem, endpoint: &endpoint };
        let Some(presented) = presented else { return Ok(SecretText::from(file.cluster_info())) };
        let (token, role) = self.verify_token(&cluster, presented)?;
        self.record(token, role, from).await?;
        Ok(file.file_with_token(presented))
    }

    /// Checks that `presented` is a valid join command token of `cluster`. The check writes nothing
    /// to the Raft log, so that unauthenticated clients cannot fill the log by guessing tokens.
    fn verify_token(
        &self,
        cluster: &ClusterId,
        presented: &BootstrapToken,
    ) -> Result<(TokenId, Role), DiscoveryFileError> {
        // Check this first, so that a server without keys gives every caller the same response.
        self.server.keys()?;
        let id = TokenId(presented.id().to_owned());
        let now_ms = self.server.store.now_ms();
        let is_held = |record: &&Record| record.cluster == *cluster && record.is_live(now_ms);
        let record = self.server.store.read(|state| state.bootstrap_tokens.get(&id).filter(is_held).cloned());
        let record = record.ok_or(DiscoveryFileError::Unknown)?;
        let role = record.purpose.join_command_role().ok_or(DiscoveryFileError::Unknown)?;
        // Compared in constant time.
        if open_token(&self.server, &record).map_err(|err| damaged(&err))? != *presented {
            return Err(DiscoveryFileError::Unknown);
        }
        Ok((id, role))
    }

    /// Records the client's address in the Raft log before the token is sent to that client.
    async fn record(&self, token: TokenId, role: Role, from: IpAddr) -> Result<(), DiscoveryFileError> {
        let key = (token, network(from));
        if self.is_recorded(&key)? {
            return Ok(());
        }
        let caller = format!("{from}, as a discovery file");
        let release = ReleaseJoinCommand { token: key.0.clone(), role, caller };
        match self.server.store.propose(release).await {
            Ok(()) => {}
            // The token has expired or was revoked in the meantime.
            Err(ProposeError::Refused(_)) => return Err(DiscoveryFileError::Unknown),
            Err(err) => return Err(DiscoveryFileError::Record(err)),
        }
        self.recorded.lock().insert(key, Instant::now());
        Ok(())
    }

    fn is_recorded(&self, key: &(TokenId, IpAddr)) -> Result<bool, DiscoveryFileError> {
        let mut recorded = self.recorded.lock();
        if recorded.get(key).is_some_and(|since| since.elapsed() < DEDUP_WINDOW) {
            return Ok(true);
        }
        if recorded.len() >= RECORDED_MAX {
            recorded.retain(|_, since| since.elapsed() < DEDUP_WINDOW);
        }
        let of_one = recorded.range((key.0.clone(), LOWEST)..).take_while(|((token, _), _)| *token == key.0);
        let of_one = of_one.filter(|(_, since)| since.elapsed() < DEDUP_WINDOW).count();
        let is_full = recorded.len() >= RECORDED_MAX || of_one >= RECORDED_PER_TOKEN_MAX;
        if is_full { Err(DiscoveryFileError::Busy) } else { Ok(false) }
    }
}

/// The IP address that sorts first, used as the lower bound of range queries.
const LOWEST: IpAddr = IpAddr::V4(Ipv4Addr::UNSPECIFIED);

fn damaged(err: &anyhow::Error) -> DiscoveryFileError {
    tracing::error!(err = %format!("{err:#}"), "failed to build a discovery file");
    DiscoveryFileError::Internal
}
