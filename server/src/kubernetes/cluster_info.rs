//! Checks with an anonymous request whether `kube-public/cluster-info` is public, and revokes
//! public access if the cluster file requires it.

use std::{convert::Infallible, time::Duration};

use http::Method;
use kube::Client;
use muster_kubeadm::discovery::{CLUSTER_INFO, CLUSTER_INFO_BINDING, CLUSTER_INFO_NAMESPACE};
use muster_state::{
    ClusterId, State,
    command::RecordApiAccess,
    record::{Cluster, LinkCondition},
};

use super::{
    error::{LinkError, optional},
    http_calls::raw,
    settings,
};
use crate::context::Server;

/// The interval between checks of whether `cluster-info` is publicly readable.
const CHECK_INTERVAL: Duration = Duration::from_secs(600);
/// The interval between checks while public access is revoked. It is shorter because each `kubeadm
/// upgrade apply` restores access.
const CLOSED_CHECK_INTERVAL: Duration = Duration::from_secs(30);
/// How many times to check that `cluster-info` is no longer public after its RoleBinding is
/// deleted. The checks are `PROPAGATION_INTERVAL` apart (10 seconds in total). If it is still
/// public after that, another binding must be granting access.
const PROPAGATION_CHECKS: usize = 20;
const PROPAGATION_INTERVAL: Duration = Duration::from_millis(500);

/// Returns the API path of `cluster-info`.
pub(crate) fn object() -> String {
    format!("/api/v1/namespaces/{CLUSTER_INFO_NAMESPACE}/configmaps/{CLUSTER_INFO}")
}

/// Returns the API path of the RoleBinding that grants anonymous read access to `cluster-info`.
fn binding() -> String {
    format!(
        "/apis/rbac.authorization.k8s.io/v1/namespaces/{CLUSTER_INFO_NAMESPACE}/rolebindings/{CLUSTER_INFO_BINDING}"
    )
}

/// Periodically checks whether `cluster-info` is public, revokes that access if required, and
/// records the result, until an error occurs. `anonymous` is a client without credentials.
pub(crate) async fn reconcile(
    client: &Client,
    anonymous: &Client,
    server: &Server,
    id: &ClusterId,
) -> Result<Infallible, LinkError> {
    let mut was_closed = false;
    loop {
        let mut public = is_public(anonymous).await?;
        let closes = public && server.store.read(|state| is_to_be_closed(state, id));
        if closes {
            close(client).await?;
            public = is_still_public(anonymous).await?;
        }
        record_public_access(server, id, public).await?;
        if was_closed && closes && !public {
            let text = format!("cluster-info was public again, for at most {} s", CLOSED_CHECK_INTERVAL.as_secs());
            settings::record_correction(&server.store, id, text).await?;
        }
        was_closed = !public && server.store.read(|state| is_to_be_closed(state, id));
        tokio::select! {
            () = tokio::time::sleep(if was_closed { CLOSED_CHECK_INTERVAL } else { CHECK_INTERVAL }) => {}
            // If revoking has just failed because another binding grants access, wait for the next
            // tick.
            close_requested = until_close_requested(server, id), if public && !closes => close_requested?,
        }
    }
}

fn is_to_be_closed(state: &State, id: &ClusterId) -> bool {
    state.clusters.get(id).is_some_and(|cluster| cluster.spec.has_closed_cluster_info())
}

async fn until_close_requested(server: &Server, id: &ClusterId) -> Result<(), LinkError> {
    Ok(server.store.until_in_cluster(id, |state| is_to_be_closed(state, id).then_some(())).await?)
}

async fn is_public(anonymous: &Client) -> Result<bool, LinkError> {
    match raw(anonymous, Method::GET, &object(), None).await {
        Ok(_) => Ok(true),
        Err(
            LinkError::Absent
            | LinkError::Down { condition: LinkCondition::Unauthorized | LinkCondition::Forbidden, .. },
        ) => Ok(false),
        Err(other) => Err(other),
    }
}

/// Checks whether `cluster-info` stays public. Retries, because a busy API server takes time to
/// notice a deleted binding.
async fn is_still_public(anonymous: &Client) -> Result<bool, LinkError> {
    for _ in 0..PROPAGATION_CHECKS {
        if !is_public(anonymous).await? {
            return Ok(false);
        }
        tokio::time::sleep(PROPAGATION_INTERVAL).await;
    }
    is_public(anonymous).await
}

/// Deletes the binding that makes `cluster-info` public, and returns whether it existed.
pub(super) async fn close(client: &Client) -> Result<bool, LinkError> {
    Ok(optional(raw(client, Method::DELETE, &binding(), None).await)?.is_some())
}

async fn record_public_access(server: &Server, id: &ClusterId, public: bool) -> Result<(), LinkError> {
    let known = |cluster: &Cluster| cluster.link.as_ref().and_then(|link| link.cluster_info_public);
    if server.store.read(|state| state.clusters.get(id).and_then(known)) == Some(public) {
        return Ok(());
    }
    let (condition, message) = (LinkCondition::Connected, String::new());
    let command = RecordApiAccess { cluster: id.clone(), condition, message, cluster_info_public: Some(public) };
    Ok(server.store.propose(command).await?)
}
