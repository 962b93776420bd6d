//! Checks that discovery tokens are signed in `cluster-info`. If a token's signature is missing,
//! kubeadm waits for 5 minutes without output. The controller manager's bootstrap signer creates
//! the signatures; this module only verifies them.

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use k8s_openapi::api::core::v1::ConfigMap;
use kube::{Api, Client};
use muster_kubeadm::{
    discovery::{CLUSTER_INFO, CLUSTER_INFO_KEY, CLUSTER_INFO_NAMESPACE},
    jws,
    token::BootstrapToken,
};
use muster_state::{
    ClusterId, TokenId,
    command::CompareTokens,
    limits,
    record::{BootstrapTokenState, TokenDifference},
};

use super::{error::LinkError, http_calls::with_timeout};
use crate::context::Server;

/// The time to wait for a bootstrap token's signature in `cluster-info` before reporting it as
/// missing. Signing normally takes less than a second.
const SIGNATURE_TIMEOUT: Duration = Duration::from_secs(5);
/// The interval between reads of `cluster-info` while a bootstrap token waits to be signed. One
/// read covers all tokens.
const POLL_INTERVAL: Duration = Duration::from_millis(300);
/// The interval between reads of `cluster-info` once every unsigned token has waited longer than
/// `SIGNATURE_TIMEOUT`.
const OVERDUE_POLL_INTERVAL: Duration = Duration::from_secs(5);

/// The bootstrap tokens that have a Secret but no signature in `cluster-info` yet.
#[derive(Default)]
pub(super) struct Unsigned {
    waiting: BTreeMap<TokenId, Waiting>,
    last_checked: Option<Instant>,
}

struct Waiting {
    token: BootstrapToken,
    created_at: Instant,
}

/// The result of reading the `cluster-info` ConfigMap.
enum ClusterInfoData {
    /// The ConfigMap's data.
    Data(BTreeMap<String, String>),
    /// The ConfigMap does not exist.
    Missing,
    /// Muster is not allowed to read the ConfigMap.
    Hidden,
}

impl Unsigned {
    /// Adds a token whose Secret has been created.
    pub(super) fn add(&mut self, id: TokenId, token: BootstrapToken) {
        if self.waiting.is_empty() {
            self.last_checked = Some(Instant::now());
        }
        self.waiting.insert(id, Waiting { token, created_at: Instant::now() });
    }

    /// Checks whether the token's Secret was already created and awaits its signature.
    pub(super) fn has(&self, id: &TokenId) -> bool {
        self.waiting.contains_key(id)
    }

    /// Returns the delay until the next check, or `None` if no token awaits a signature.
    pub(super) fn pause(&self) -> Option<Duration> {
        let youngest = self.waiting.values().map(|waiting| waiting.created_at).max()?;
        let pause = if youngest.elapsed() < SIGNATURE_TIMEOUT { POLL_INTERVAL } else { OVERDUE_POLL_INTERVAL };
        Some(self.last_checked.map_or(Duration::ZERO, |last_checked| pause.saturating_sub(last_checked.elapsed())))
    }

    /// Checks `cluster-info` for token signatures, if the polling interval has elapsed. Returns the
    /// newly signed tokens, and records in the Raft log those whose signature has timed out.
    pub(super) async fn check_signatures(
        &mut self,
        client: &Client,
        server: &Server,
        cluster: &ClusterId,
    ) -> Result<Vec<TokenId>, LinkError> {
        // Drop tokens that were revoked (they will be deleted) or have expired (they will be
        // recreated).
        let now_ms = server.store.now_ms();
        server.store.read(|state| {
            self.waiting.retain(|id, _| {
                let token = state.bootstrap_tokens.get(id);
                token.is_some_and(|token| token.state == BootstrapTokenState::Minted && now_ms < token.expires_ms)
            });
        });
        if self.pause() != Some(Duration::ZERO) {
            return Ok(Vec::new());
        }
        let cluster_info = read(client).await?;
        self.last_checked = Some(Instant::now());
        let signed: Vec<TokenId> = self
            .waiting
            .iter()
            .filter(|(_, waiting)| cluster_info.signs(&waiting.token))
            .map(|(id, _)| id.clone())
            .collect();
        self.waiting.retain(|id, _| !signed.contains(id));
        self.record_overdue(server, cluster, &cluster_info).await?;
        Ok(signed)
    }

    async fn record_overdue(
        &self,
        server: &Server,
        cluster: &ClusterId,
        cluster_info: &ClusterInfoData,
    ) -> Result<(), LinkError> {
        let difference = Some(match cluster_info {
            ClusterInfoData::Data(_) | ClusterInfoData::Missing => TokenDifference::Unsigned,
            ClusterInfoData::Hidden => TokenDifference::Unreadable,
        });
        let overdue = self.waiting.iter().filter(|(_, waiting)| waiting.created_at.elapsed() >= SIGNATURE_TIMEOUT);
        let changes: Vec<TokenId> = server.store.read(|state| {
            let is_changed =
                |id: &&TokenId| state.bootstrap_tokens.get(*id).is_some_and(|token| token.differs != difference);
            overdue.map(|(id, _)| id).filter(is_changed).cloned().collect()
        });
        for part in changes.chunks(limits::COMMAND_TOKENS_MAX) {
            let tokens = part.iter().map(|id| (id.clone(), difference)).collect();
            server.store.propose(CompareTokens { cluster: cluster.clone(), tokens }).await?;
        }
        Ok(())
    }
}

impl ClusterInfoData {
    fn signs(&self, token: &BootstrapToken) -> bool {
        let Self::Data(data) = self else { return false };
        let signature = data.get(&jws::data_key(token.id()));
        let content = data.get(CLUSTER_INFO_KEY);
        content.zip(signature).is_some_and(|(content, signature)| jws::verify_detached(signature, content, token))
    }
}

/// Reads `cluster-info`. A 403 is not an error, because older Muster releases may not have granted
/// themselves permission to read it.
async fn read(client: &Client) -> Result<ClusterInfoData, LinkError> {
    let all: Api<ConfigMap> = Api::namespaced(client.clone(), CLUSTER_INFO_NAMESPACE);
    match with_timeout(CLUSTER_INFO, all.get(CLUSTER_INFO)).await {
        Ok(object) => Ok(ClusterInfoData::Data(object.data.unwrap_or_default())),
        Err(LinkError::Absent) => Ok(ClusterInfoData::Missing),
        Err(error) if error.is_forbidden() => Ok(ClusterInfoData::Hidden),
        Err(other) => Err(other),
    }
}
