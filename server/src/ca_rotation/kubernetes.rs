//! The leader's part of each pass: it updates the cluster's objects, restarts Pods, and verifies the keys.
//! It repeats the first two after a restore, which brings back objects with retired CAs.

mod deployments;
mod objects;
mod pods;
mod proof;

use std::{collections::BTreeSet, convert::Infallible, time::Duration};

use kube::Client;
use muster_model::ca_rotation::SigningKey;
use muster_state::{
    ClusterId, NodeName, State,
    ca_rotation::record::{RotationOptions, RotationPass},
    disruption::{Disruption, rules},
    record::{Cluster, JobKind, JobState, RestoreStage},
};
use tokio::time::sleep;

use self::pods::{Outages, Outdated};
use crate::{
    context::Server,
    kubernetes::{
        access::{self, Identity, is_simulated},
        error::LinkError,
        http_calls::{NodeRow, node_rows},
    },
    maintenance::kubernetes::publish::Interruption,
};

/// The maximum number of names in one message.
const LISTED_MAX: usize = 20;
/// How long after a restore the leader looks for Pods with a retired CA. It covers a kubelet's longest backoff.
const AFTER_RESTORE_MS: u64 = 10 * 60 * 1000;
/// The interval between those checks while no Pod is restarting.
const AFTER_RESTORE_INTERVAL: Duration = Duration::from_secs(10);
const ADMINISTRATOR: Identity = Identity::Administrator("rotating the CAs");

/// The Nodes whose kubelets lack a certificate from the new CA, by reason.
#[derive(Default)]
pub struct StrandedNodes {
    /// The workers that are disconnected, skipped or in other maintenance.
    pub(super) absent: Vec<String>,
    /// The Nodes without an agent.
    pub(super) unmanaged: Vec<String>,
    /// The locked and removed nodes, which need no confirmation.
    pub(super) excluded: Vec<String>,
}

/// What still depends on the old keys. Objects are named `namespace/name`.
#[derive(Default)]
pub(super) struct Remaining {
    pub(super) nodes: StrandedNodes,
    pub(super) token_secrets: Vec<String>,
    pub(super) restartable_pods: Vec<String>,
    pub(super) other_pods: Vec<String>,
    pub(super) outages: Outages,
}

/// Joins the first names with commas, and counts the rest.
pub(super) fn list_names(names: &[String]) -> String {
    let (listed, rest) = names.split_at(names.len().min(LISTED_MAX));
    listed.join(", ") + &if rest.is_empty() { String::new() } else { format!(" and {} more", rest.len()) }
}

fn into_message(interruption: impl Into<Interruption>) -> String {
    let (Interruption::Waiting(why) | Interruption::Failed(why)) = interruption.into();
    why
}

impl StrandedNodes {
    /// Finds the Nodes that would be cut off by the final pass `until`.
    pub fn find(state: &State, cluster: &Cluster, names: &[String], until: RotationPass) -> Self {
        let (mut found, kind) = (Self::default(), JobKind::UpdateKubeletPki);
        for name in names.iter().flat_map(|name| NodeName::parse(name)) {
            let list = match state.node_named(&cluster.id, &name).filter(|node| !node.steps.is_empty()) {
                None if cluster.past_names.revoked.contains_key(&name) => &mut found.excluded,
                None => &mut found.unmanaged,
                Some(node) if node.locked.is_some() || node.maintenance.removal.is_some() => &mut found.excluded,
                Some(node) if (until == RotationPass::Replace || !node.has_joined()) && node.attached.is_none() => {
                    &mut found.absent
                }
                Some(node) if cluster.lacks_keys(node, kind) && !cluster.needs_of(node).contains(kind) => {
                    &mut found.absent
                }
                Some(_) => continue,
            };
            list.push(name.to_string());
        }
        found
    }

    /// Returns the names that a user must confirm.
    pub fn into_names(self) -> Vec<String> {
        [self.absent, self.unmanaged].concat()
    }

    /// Fails with the names that a user has not confirmed.
    pub fn check_confirmed(self, options: &RotationOptions) -> Result<(), String> {
        let mut names = self.into_names();
        names.retain(|name| !NodeName::parse(name).is_ok_and(|name| options.stranded.contains(&name)));
        if names.is_empty() {
            return Ok(());
        }
        Err(format!(
            "these Nodes lacked the new keys when they were checked, and were not confirmed: {}",
            list_names(&names)
        ))
    }
}

const fn affects_kubelets(key: SigningKey) -> bool {
    matches!(key, SigningKey::Cluster | SigningKey::ServiceAccount)
}

fn names_of(rows: Vec<NodeRow>) -> Vec<String> {
    rows.into_iter().map(|row| row.name).collect()
}

/// Returns why [`publish`] must wait. Its evictions are disruptions, and its end begins the next pass.
pub fn why_publication_waits(state: &State, id: &ClusterId, now_ms: u64) -> Option<String> {
    let cluster = state.clusters.get(id)?;
    let mut rules = rules(Disruption::Evict, cluster.maintenance.running()?.overrides());
    rules.find_map(|rule| state.violation(rule, cluster, None, now_ms)).map(|why| why.to_string())
}

/// Checks that every control plane has an agent, and that the leader can verify `keys` on it.
pub(super) async fn check_start(server: &Server, cluster: &Cluster, keys: &BTreeSet<SigningKey>) -> Result<(), String> {
    let client = access::connect(server, cluster, ADMINISTRATOR).await.map_err(into_message)?;
    let mut rows = node_rows(&client).await.map_err(into_message)?;
    rows.retain(|row| row.control_plane);
    let found = server.store.read(|state| StrandedNodes::find(state, cluster, &names_of(rows), RotationPass::Distrust));
    if !found.unmanaged.is_empty() {
        return Err(format!("these control planes have no agent: {}; adopt them", list_names(&found.unmanaged)));
    }
    Box::pin(proof::verify(server, cluster, keys)).await
}

/// Finds the Pods that were created by `created_by_ms`, and their Deployments.
async fn outdated_pods(client: &Client, cluster: &Cluster, created_by_ms: u64) -> Result<Outdated, LinkError> {
    let pods = Box::pin(Outdated::find(client, cluster, created_by_ms, 0)).await?;
    Box::pin(pods.with_deployments(client, cluster)).await
}

/// Lists the workloads that will be down when a rotation that begins now restarts their Pods.
pub(super) async fn outages(server: &Server, cluster: &Cluster) -> Result<Outages, String> {
    let client = access::connect(server, cluster, ADMINISTRATOR).await.map_err(into_message)?;
    let pods = outdated_pods(&client, cluster, u64::MAX).await.map_err(into_message)?;
    Box::pin(pods.outages(&client)).await.map_err(into_message)
}

/// Lists what the final pass `until` cannot renew.
pub(super) async fn remaining(
    server: &Server,
    cluster: &Cluster,
    keys: &BTreeSet<SigningKey>,
    until: RotationPass,
) -> Result<Remaining, String> {
    let (client, mut found) =
        (access::connect(server, cluster, ADMINISTRATOR).await.map_err(into_message)?, Remaining::default());
    if keys.contains(&SigningKey::ServiceAccount) {
        found.token_secrets = objects::token_secrets(&client).await.map_err(into_message)?;
    }
    if keys.iter().copied().any(affects_kubelets) {
        let rows = node_rows(&client).await.map_err(into_message)?;
        found.nodes = server.store.read(|state| StrandedNodes::find(state, cluster, &names_of(rows), until));
    }
    if keys.contains(&SigningKey::Cluster) {
        let created_by_ms = match (until, &cluster.pki.rotation) {
            (RotationPass::Replace, _) => u64::MAX,
            (_, Some(rotation)) if rotation.is_undone => return Ok(found),
            _ => pods::ca_published_ms(&client, cluster).await.map_err(into_message)?,
        };
        let pods = outdated_pods(&client, cluster, created_by_ms).await.map_err(into_message)?;
        found.outages = Box::pin(pods.outages(&client)).await.map_err(into_message)?;
        (found.restartable_pods, found.other_pods) = pods.names();
    }
    Ok(found)
}

/// Runs the next step of the current pass, after the nodes have loaded its keys.
pub(crate) async fn publish(client: &Client, server: &Server, cluster: &Cluster) -> Result<(), Interruption> {
    let Some((rotation, options)) = cluster.pki.rotation.as_ref().zip(cluster.rolling_rotation()) else {
        return Ok(());
    };
    let now_ms = server.store.now_ms();
    if let Some(why) = server.store.read(|state| why_publication_waits(state, &cluster.id, now_ms)) {
        return Err(Interruption::Waiting(why));
    }
    Box::pin(objects::update(client, server, cluster)).await?;
    let distrusts_next = (rotation.pass, options.until) == (RotationPass::Reissue, RotationPass::Distrust);
    if cluster.is_rotating(SigningKey::Cluster) {
        let published_ms = pods::ca_published_ms(client, cluster).await?;
        if options.restarts_pods && !rotation.is_undone && (distrusts_next || rotation.pass == RotationPass::Replace) {
            let pods = outdated_pods(client, cluster, published_ms).await?;
            Box::pin(pods.restart(client)).await?;
        }
    }
    if distrusts_next && rotation.keys.keys().copied().any(affects_kubelets) {
        let rows = node_rows(client).await?;
        let found = server.store.read(|state| StrandedNodes::find(state, cluster, &names_of(rows), options.until));
        found.check_confirmed(options).map_err(Interruption::Failed)?;
    }
    Box::pin(proof::verify(server, cluster, &rotation.keys.keys().copied().collect()))
        .await
        .map_err(Interruption::Waiting)
}

/// Returns when a kubelet last got its keys, or 0, if the cluster's keys come from its last restore. The Pods of
/// a worker can be restarted only after that.
fn last_kubelet_update_ms(state: &State, id: &ClusterId) -> Option<u64> {
    state.clusters.get(id).filter(|cluster| cluster.has_keys_from_restore())?;
    let updates = state.nodes_of(id).flat_map(|node| &node.jobs).filter(|job| job.kind == JobKind::UpdateKubeletPki);
    Some(updates.filter(|job| job.state == JobState::Done).map(|job| job.finished_ms).max().unwrap_or(0))
}

/// Returns when the cluster's last restore began, if its data is running and may hold a retired CA.
fn restore_began_ms(state: &State, cluster: &Cluster, now_ms: u64) -> Option<u64> {
    let restore =
        cluster.restore.as_ref().filter(|it| (1..=it.target.id).contains(&cluster.pki.revisions.control_plane))?;
    let ended_ms = restore.stage_ms.max(last_kubelet_update_ms(state, &cluster.id).unwrap_or(0));
    let is_recent = matches!(restore.stage, RestoreStage::Start | RestoreStage::Rejoin)
        || (restore.stage == RestoreStage::Done && now_ms < ended_ms + AFTER_RESTORE_MS);
    (is_recent && !is_simulated(state, cluster)).then(|| state.wall_ms(restore.target.id))
}

/// Removes retired credentials as soon as the API returns from a restore, or from a rotation without an
/// overlap. No node may join before this has succeeded.
pub(crate) async fn on_connect(server: &Server, cluster: &Cluster) -> Result<(), String> {
    let now_ms = server.store.now_ms();
    let is_restored = server.store.read(|state| restore_began_ms(state, cluster, now_ms)).is_some();
    let is_replaced = objects::replaces_ca(cluster) && !server.store.read(|state| is_simulated(state, cluster));
    if !is_restored && !is_replaced {
        return Ok(());
    }
    let client = access::connect(server, cluster, ADMINISTRATOR).await.map_err(into_message)?;
    if is_restored {
        Box::pin(objects::update(&client, server, cluster)).await.map_err(into_message)
    } else {
        Box::pin(objects::revoke_credentials(&client, server, cluster)).await.map_err(into_message)
    }
}

/// Restarts the Pods that started after a restore, while `kube-root-ca.crt` still had the snapshot's CA. If
/// the restore has replaced the keys, also restarts the Pods that were running before it.
pub(crate) async fn restart_restored_pods(server: &Server, id: &ClusterId) -> Result<Infallible, LinkError> {
    loop {
        let (now_ms, updated_ms) =
            (server.store.now_ms(), server.store.read(|state| last_kubelet_update_ms(state, id)));
        let due = server.store.read(|state| {
            let cluster = state.clusters.get(id).filter(|it| it.pki.rotated.contains(&SigningKey::Cluster))?;
            Some((restore_began_ms(state, cluster, now_ms)?, Box::new(cluster.clone())))
        });
        let Some((began_ms, cluster)) = due else {
            let is_updated = |state: &State| (last_kubelet_update_ms(state, id) > updated_ms).then_some(());
            if updated_ms.is_some() && server.store.until_in_cluster(id, is_updated).await.is_ok() {
                continue;
            }
            // The link reconnects after each restore.
            return std::future::pending().await;
        };
        let started_from_ms = if cluster.has_keys_from_restore() { 0 } else { began_ms };
        let step = async {
            let client = access::connect(server, &cluster, ADMINISTRATOR).await?;
            let published_ms = pods::ca_published_ms(&client, &cluster).await?;
            if published_ms < began_ms {
                Ok(())
            } else {
                // Evict Deployments too: this loop could end before a stalled rollout times out.
                let pods = Box::pin(Outdated::find(&client, &cluster, published_ms, started_from_ms)).await?;
                pods.restart(&client).await
            }
        };
        match Box::pin(step).await.map_err(into_message) {
            Ok(()) => sleep(AFTER_RESTORE_INTERVAL).await,
            Err(why) => {
                tracing::debug!(cluster = %id, why, "restarting the Pods that have a retired CA");
                sleep(pods::SETTLE_TIME).await;
            }
        }
    }
}
