//! Runs one round of cordons and evictions. A round does not wait for Pods to terminate;
//! `maintenance` repeats it. See docs/clusters/drain-reboot.md for the rules.

mod cordon;
mod pods;

use std::time::Duration;

use futures_util::future::try_join_all;
use http::Method;
use kube::Client;
use muster_cluster::maintenance::drain::{Drain, Drained, DrainedNode, PodsLeft};
use serde_json::{Value, json};
use tokio::time::Instant;

use self::pods::{BlockReason, DrainAction};
use crate::clock::now_ms;
use crate::kubernetes::error::LinkError;
use crate::kubernetes::http_calls::{METADATA, find, full_name, list, list_as, node_rows, send, text};

/// The number of Nodes processed concurrently, with one request in flight for each.
const CONCURRENCY: usize = 16;
/// The soft time limit for the evictions in one pass over the draining Nodes, so that drain
/// progress is recorded regularly.
const ROUND_TIME_LIMIT: Duration = Duration::from_secs(10);
/// The number of attempts to patch a cordon. The patch is conditional on the resourceVersion, so it
/// can conflict with kubelet status updates.
const PATCH_ATTEMPTS: usize = 3;
/// The query for a list from the API server's cache, which is indexed by Node.
const CACHED: &str = "resourceVersion=0";
/// The query string for a consistent (uncached) list of a Node's Pods. Setting a limit makes the
/// API server read etcd in pages; no Node has this many Pods.
const CURRENT: &str = "limit=5000";
/// The field selector that excludes terminated Pods, of which a Node may have any number.
const NOT_TERMINATED: &str = "status.phase!%3DSucceeded,status.phase!%3DFailed";
/// The maximum number of Node names in each list of a drain's progress report, such as the list of
/// NotReady Nodes.
pub(super) const NAMES_MAX: usize = 1000;

/// The result of patching a Node: the updated Node, `None` if it no longer exists, or the API
/// server's reason for rejecting the patch.
type Patched = Result<Option<Value>, String>;

/// Runs one drain round: uncordons and cordons Nodes, evicts Pods, and lists the Pods that remain.
pub(crate) async fn round(api: &Client, drain: &Drain) -> Result<Drained, LinkError> {
    let mut drained = Drained::default();
    // Uncordon first, so that evicted Pods can be scheduled on these Nodes.
    for names in drain.uncordon.chunks(CONCURRENCY) {
        let lifting: Vec<_> = names.iter().map(|name| patch(api, name, None)).collect();
        for (name, node) in names.iter().zip(try_join_all(lifting).await?) {
            match node {
                Ok(node) => {
                    drained.still_cordoned.extend(node.filter(cordon::is_cordoned).map(|_| name.clone()));
                    drained.uncordoned.push(name.clone());
                }
                Err(why) => tracing::warn!(node = %name, err = %why, "failed to uncordon a Node"),
            }
        }
    }
    // Cordon all Nodes before any eviction, so that no Pod moves to another Node in the same wave.
    let mut cordoned = Vec::new();
    for nodes in drain.drain.chunks(CONCURRENCY) {
        let setting: Vec<_> = nodes.iter().map(|node| patch(api, &node.name, Some(&node.why))).collect();
        cordoned.extend(try_join_all(setting).await?);
    }
    let until = Instant::now() + ROUND_TIME_LIMIT;
    for (nodes, objects) in drain.drain.chunks(CONCURRENCY).zip(cordoned.chunks(CONCURRENCY)) {
        // Slow evictions on the first Nodes must not starve the others.
        let until = until.max(Instant::now() + Duration::from_secs(1));
        let emptying: Vec<_> =
            nodes.iter().zip(objects).map(|(node, it)| evict_pods(api, node, it, CACHED, until)).collect();
        drained.nodes.extend(try_join_all(emptying).await?);
    }
    // Only a consistent list proves that a Node is empty. Before Kubernetes 1.31, the API server
    // reads all Pods in the cluster for such a list, so these run one at a time.
    let until = Instant::now() + ROUND_TIME_LIMIT;
    for ((left, node), object) in drained.nodes.iter_mut().zip(&drain.drain).zip(&cordoned) {
        if left.pods == 0 && Instant::now() < until {
            *left = evict_pods(api, node, object, CURRENT, until).await?;
        } else if left.pods == 0 {
            (left.pods, left.waits_for) = (1, "the next round will check for remaining Pods".to_owned());
        }
    }
    drained.cordoned_by_others = cordoned_by_others(api).await?;
    let not_ready = node_rows(api).await?.into_iter().filter(|node| !node.ready);
    drained.not_ready = not_ready.map(|node| node.name).take(NAMES_MAX).collect();
    Ok(drained)
}

/// Evicts the evictable Pods from a Node and reports the Pods that remain.
async fn evict_pods(
    api: &Client,
    node: &DrainedNode,
    object: &Patched,
    query: &str,
    until: Instant,
) -> Result<PodsLeft, LinkError> {
    let left = |pods, waits_for| PodsLeft { node: node.name.clone(), pods, waits_for };
    let object = match object {
        Ok(Some(object)) => object,
        Ok(None) => return Ok(left(0, String::new())),
        Err(why) => return Ok(left(1, format!("cannot cordon the Node: {why}"))),
    };
    let path = format!("/api/v1/pods?fieldSelector=spec.nodeName%3D{},{NOT_TERMINATED}&{query}", node.name);
    let mut blocked = Vec::new();
    for pod in list(api, &path).await? {
        let why = match pods::drain_action(&pod, object, node.force, now_ms()) {
            DrainAction::Ignore => None,
            DrainAction::Blocked(why) => Some(why),
            DrainAction::DryRunEvict => evict(api, &pod, true).await,
            DrainAction::Evict if Instant::now() < until => evict(api, &pod, false).await,
            DrainAction::Evict => Some(BlockReason::Deferred),
        };
        blocked.extend(why.map(|why| (why, full_name(&pod))));
    }
    let first = blocked.iter().min().map(|(why, pod)| why.describe(pod));
    Ok(left(u32::try_from(blocked.len()).unwrap_or(u32::MAX), muster_state::limits::clip(&first.unwrap_or_default())))
}

/// Evicts a Pod and returns why it still blocks the drain. Returns `None` if the Pod no longer
/// exists or a dry run succeeds.
async fn evict(api: &Client, pod: &Value, dry_run: bool) -> Option<BlockReason> {
    let [namespace, name, uid] = ["namespace", "name", "uid"].map(|field| text(&pod["metadata"][field]));
    let eviction = json!({
        "apiVersion": "policy/v1",
        "kind": "Eviction",
        "metadata": { "name": name, "namespace": namespace },
        // A StatefulSet recreates the Pod with the same name on another Node.
        "deleteOptions": { "preconditions": { "uid": uid } },
    });
    let query = if dry_run { "?dryRun=All" } else { "" };
    let path = format!("/api/v1/namespaces/{namespace}/pods/{name}/eviction{query}");
    match send(api, Method::POST, &path, &eviction).await {
        Ok(answer) if answer.is_ok() && dry_run => None,
        Ok(answer) if answer.is_ok() => {
            let loses_empty_dir = pods::has_empty_dir(pod);
            tracing::info!(pod = ?full_name(pod), loses_empty_dir, "evicted a Pod");
            Some(BlockReason::Terminating)
        }
        Ok(answer) => BlockReason::from_failed_eviction(&answer),
        // One slow webhook must not abort the round. If the API server is down, a later request
        // aborts it.
        Err(error) => Some(BlockReason::Refused(error.to_string())),
    }
}

/// Cordons a Node with the reason `why`, or removes Muster's cordon if `why` is `None`.
async fn patch(api: &Client, name: &str, why: Option<&str>) -> Result<Patched, LinkError> {
    let (path, mut refusal) = (format!("/api/v1/nodes/{name}"), String::new());
    for _ in 0..PATCH_ATTEMPTS {
        let Some(node) = find(api, &path).await? else { return Ok(Ok(None)) };
        let Some(patch) = cordon::patch(&node, why) else { return Ok(Ok(Some(node))) };
        let answer = send(api, Method::PATCH, &format!("{path}?fieldManager={}", cordon::MANAGER), &patch).await?;
        if answer.is_ok() && answer.body.is_object() {
            return Ok(Ok(Some(answer.body)));
        }
        refusal = answer.message();
    }
    Ok(Err(refusal))
}

/// Lists the cordoned Nodes that Muster did not cordon.
async fn cordoned_by_others(api: &Client) -> Result<Vec<String>, LinkError> {
    let cordoned = list_as(api, "/api/v1/nodes?fieldSelector=spec.unschedulable%3Dtrue", METADATA).await?;
    let foreign = cordoned.iter().filter(|node| !cordon::is_owned_by_muster(node));
    Ok(foreign
        .map(|node| muster_cluster::claim::clip_to(text(&node["metadata"]["name"]), muster_state::limits::CLAIM_MAX))
        .take(NAMES_MAX)
        .collect())
}
