//! Reuses or creates the bootstrap token of a join command, and waits until it exists in the
//! cluster.

use std::time::Duration;

use muster_state::{
    ClusterId, State, TokenId,
    command::RevokeToken,
    record::{BootstrapToken as Record, BootstrapTokenState, Cluster, LinkCondition, Purpose, Role},
};
use tokio::time::timeout;

use crate::{
    context::{OperationError, Server},
    join::mint_token,
};

/// Timeout for the leader to create the token in the cluster. This normally takes 1 second,
/// including the signature in `cluster-info`, but longer with a busy API server.
const TOKEN_READY_TIMEOUT: Duration = Duration::from_secs(25);

/// The lifetime of a join command, which must not outlast its user.
#[derive(Clone, Copy)]
pub(super) struct Lifetime {
    /// The lifetime of a new token, in milliseconds.
    ttl_ms: u64,
    /// The longest remaining lifetime of a token that may be reused, in milliseconds.
    max_ms: u64,
}

impl Lifetime {
    /// Limits `ttl_ms` to the remaining access of `caller`, a SPIFFE ID.
    pub(super) fn for_caller(server: &Server, caller: &str, ttl_ms: u64) -> Self {
        let remaining_ms = server.remaining_access_ms(caller).unwrap_or(u64::MAX);
        // A token's lifetime starts when the leader creates it, and a retry must find it.
        Self {
            ttl_ms: ttl_ms.min(remaining_ms),
            max_ms: remaining_ms.saturating_add(TOKEN_READY_TIMEOUT.as_secs() * 1000),
        }
    }
}

/// Returns the IDs of the bootstrap tokens that were issued in join commands for the node named in
/// `purpose`. Omits tokens that are deleted or being deleted.
pub(super) fn tokens_for_same_node(server: &Server, cluster: &ClusterId, purpose: &Purpose) -> Vec<TokenId> {
    let Some(name) = purpose.join_command_name() else { return Vec::new() };
    let is_one = |token: &&Record| token.purpose.join_command_name() == Some(name) && token.state.is_wanted();
    let ids = |state: &State| state.bootstrap_tokens_of(cluster).filter(is_one).map(|token| token.id.clone()).collect();
    server.store.read(ids)
}

/// Returns a valid, unused bootstrap token for `purpose`, creating one if necessary. Waits until
/// kubeadm can use the token in the cluster. If that times out, the new token is revoked.
pub(super) async fn ensure_live_token(
    server: &Server,
    cluster: &Cluster,
    purpose: Purpose,
    lifetime: Lifetime,
) -> Result<TokenId, OperationError> {
    // Reuse a recent token, because the join command printed earlier may already be in use.
    let (Lifetime { ttl_ms, max_ms }, now_ms) = (lifetime, server.store.now_ms());
    let expiry = now_ms.saturating_add(ttl_ms / 2)..=now_ms.saturating_add(max_ms);
    let is_for_control_plane = purpose.join_command_role() == Some(Role::ControlPlane);
    let is_known = |token: &Record| token.state == BootstrapTokenState::Present && expiry.contains(&token.expires_ms);
    if let Some(token) = unused(server, &cluster.id, &purpose, is_known) {
        if is_for_control_plane {
            certificates(server, cluster).await?;
        }
        return Ok(token);
    }
    check_link(cluster)?;
    let token = mint_token::run(server, &cluster.id, purpose, ttl_ms).await?;
    let known = async {
        if is_for_control_plane {
            certificates(server, cluster).await?;
        }
        wait_until_present(server, &cluster.id, &token).await
    };
    let known = known.await;
    if known.is_err() {
        let taken_back = server.store.propose(RevokeToken { id: token.clone() }).await;
        taken_back.unwrap_or_else(|err| tracing::debug!(%token, %err, "failed to revoke an abandoned token"));
    }
    known.map(|()| token)
}

/// Returns an unused bootstrap token for a cluster that is not initialised yet, generating one if
/// necessary. The token's Secret is created later, once the cluster is up.
pub(super) async fn ensure_pending_token(
    server: &Server,
    cluster: &ClusterId,
    purpose: Purpose,
    lifetime: Lifetime,
) -> Result<TokenId, OperationError> {
    let Lifetime { ttl_ms, max_ms } = lifetime;
    match unused(server, cluster, &purpose, |token| {
        token.state == BootstrapTokenState::Minted && (ttl_ms..=max_ms).contains(&token.ttl_ms)
    }) {
        Some(token) => Ok(token),
        None => mint_token::run(server, cluster, purpose, ttl_ms).await,
    }
}

/// Waits until the `kubeadm-certs` Secret has been uploaded. The leader keeps the Secret in the
/// cluster for as long as a control plane join token is valid.
async fn certificates(server: &Server, cluster: &Cluster) -> Result<(), OperationError> {
    let mut watch = server.store.watch_cluster(&cluster.id);
    let uploaded = timeout(TOKEN_READY_TIMEOUT, async {
        while !server.cluster(&cluster.id)?.has_certificates(server.store.now_ms()) {
            watch.changed().await.map_err(|stopped| OperationError::FailedPrecondition(stopped.to_string()))?;
        }
        Ok(())
    });
    uploaded.await.unwrap_or_else(|_| {
        let name = &cluster.spec.name;
        let why = format!("kubeadm-certs of cluster {name} was not uploaded in time; see `muster events -w`");
        Err(OperationError::Timeout(why))
    })
}

/// Checks that the leader is connected to the cluster's API and can create a token there now.
fn check_link(cluster: &Cluster) -> Result<(), OperationError> {
    let name = &cluster.spec.name;
    match &cluster.link {
        // The link is still connecting, so the caller can wait for it.
        None => Ok(()),
        Some(link) if link.condition == LinkCondition::Connected => Ok(()),
        Some(link) => Err(OperationError::FailedPrecondition(format!(
            "the link to the API of cluster {name} is {:?}: {}; cannot create a bootstrap token",
            link.condition, link.message
        ))),
    }
}

/// Finds an unused bootstrap token for `purpose` that passes the `is_good` filter. If there are
/// several, returns the one that expires last.
fn unused(
    server: &Server,
    cluster: &ClusterId,
    purpose: &Purpose,
    is_good: impl Fn(&Record) -> bool,
) -> Option<TokenId> {
    let now_ms = server.store.now_ms();
    let fits = |token: &&Record| {
        token.purpose == *purpose
            && (token.is_live(now_ms) || token.state == BootstrapTokenState::Minted)
            && token.differs.is_none()
            && token.requests.is_empty()
            && is_good(token)
    };
    server.store.read(|state| {
        let tokens = state.bootstrap_tokens_of(cluster).filter(fits);
        tokens.max_by_key(|token| token.expires_ms).map(|token| token.id.clone())
    })
}

/// Waits until token `id` exists in the cluster.
async fn wait_until_present(server: &Server, cluster: &ClusterId, id: &TokenId) -> Result<(), OperationError> {
    let settled = |state: &State| match state.bootstrap_tokens.get(id).map(|token| token.state) {
        Some(BootstrapTokenState::Present) => Some(Ok(())),
        Some(BootstrapTokenState::Minted) => None,
        Some(BootstrapTokenState::Ending | BootstrapTokenState::Deleted) | None => {
            Some(Err(OperationError::FailedPrecondition(format!("token {id} was revoked during the request"))))
        }
    };
    if let Ok(outcome) = timeout(TOKEN_READY_TIMEOUT, server.store.until_in_cluster(cluster, settled)).await {
        return outcome.map_err(|stopped| OperationError::FailedPrecondition(stopped.to_string()))?;
    }
    let why = server.store.read(|state| {
        let differs = state.bootstrap_tokens.get(id).and_then(|token| token.differs);
        let link = state.clusters.get(cluster).and_then(|cluster| cluster.link.as_ref());
        let down = link.filter(|link| link.condition != LinkCondition::Connected);
        match (differs, down) {
            (Some(differs), _) => differs.description().to_string(),
            (None, Some(link)) => format!("the link is {:?}: {}", link.condition, link.message),
            (None, None) => "see `muster events -w`".to_owned(),
        }
    });
    Err(OperationError::Timeout(format!("token {id} was not created in the cluster in time: {why}")))
}
