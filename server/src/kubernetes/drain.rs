//! Makes one round of cordons and evictions. It waits for no Pod; `maintenance` repeats it.
//! docs/maintenance.md has the rules.

mod cordon;
mod pods;

use std::time::Duration;

use futures_util::future::try_join_all;
use http::Method;
use kube::Client;
use muster_cluster::drain::{Drain, Drained, DrainedNode, PodsLeft};
use serde_json::{Value, json};
use tokio::time::Instant;

use self::pods::{Fate, Held};
use super::call::{METADATA, find, full_name, list, list_as, node_rows, send, text};
use super::trouble::Trouble;
use crate::clock::now_ms;

/// How many Nodes are worked on at once. Each has one request under way.
const AT_ONCE: usize = 16;
/// After this time a round ends its evictions soon, so that its results are recorded.
const ROUND: Duration = Duration::from_secs(10);
/// Tries for a cordon. It is written only at the version that was read, and the kubelet writes its
/// status in between now and then.
const TRIES: usize = 3;
/// A list from the API server's cache, which has an index by Node.
const CACHED: &str = "resourceVersion=0";
/// A current list. With a limit, which no Node's Pods reach, etcd is read in parts.
const CURRENT: &str = "limit=5000";
/// Of Pods that have ended a Node may have any number.
const NOT_ENDED: &str = "status.phase!%3DSucceeded,status.phase!%3DFailed";
/// The most names in one list of a result.
pub(super) const NAMES_MAX: usize = 1000;

/// A Node as it is after a patch, `None` if it is gone; or why the cluster refuses the patch.
type Patched = Result<Option<Value>, String>;

/// Lifts and sets the cordons, evicts Pods, and reads afresh what is left.
pub(super) async fn round(api: &Client, drain: &Drain) -> Result<Drained, Trouble> {
    let mut drained = Drained::default();
    // First, so that evicted Pods find a place there.
    for names in drain.uncordon.chunks(AT_ONCE) {
        let lifting: Vec<_> = names.iter().map(|name| patch(api, name, None)).collect();
        for (name, node) in names.iter().zip(try_join_all(lifting).await?) {
            match node {
                Ok(node) => {
                    drained.still_cordoned.extend(node.filter(cordon::is_cordoned).map(|_| name.clone()));
                    drained.uncordoned.push(name.clone());
                }
                Err(why) => tracing::warn!(node = %name, err = %why, "the cluster refuses to uncordon a Node"),
            }
        }
    }
    // All cordons before any eviction, so that no Pod moves to another Node of the same wave.
    let mut cordoned = Vec::new();
    for nodes in drain.drain.chunks(AT_ONCE) {
        let setting: Vec<_> = nodes.iter().map(|node| patch(api, &node.name, Some(&node.why))).collect();
        cordoned.extend(try_join_all(setting).await?);
    }
    let until = Instant::now() + ROUND;
    for (nodes, objects) in drain.drain.chunks(AT_ONCE).zip(cordoned.chunks(AT_ONCE)) {
        // Slow evictions on the first Nodes must not keep the others from ever having a turn.
        let until = until.max(Instant::now() + Duration::from_secs(1));
        let emptying: Vec<_> =
            nodes.iter().zip(objects).map(|(node, it)| empty(api, node, it, CACHED, until)).collect();
        drained.nodes.extend(try_join_all(emptying).await?);
    }
    // Only a list that is known to be current says that a Node is empty. Before 1.31 the API
    // server reads all Pods of the cluster for it, so these go one at a time.
    let until = Instant::now() + ROUND;
    for ((left, node), object) in drained.nodes.iter_mut().zip(&drain.drain).zip(&cordoned) {
        if left.pods == 0 && Instant::now() < until {
            *left = empty(api, node, object, CURRENT, until).await?;
        } else if left.pods == 0 {
            (left.pods, left.waits_for) = (1, "the next round looks whether it is empty".to_owned());
        }
    }
    drained.cordoned_by_others = cordoned_by_others(api).await?;
    let not_ready = node_rows(api).await?.into_iter().filter(|node| !node.ready);
    drained.not_ready = not_ready.map(|node| node.name).take(NAMES_MAX).collect();
    Ok(drained)
}

/// Evicts what may be evicted from a Node, and says what is left.
async fn empty(
    api: &Client,
    node: &DrainedNode,
    object: &Patched,
    query: &str,
    until: Instant,
) -> Result<PodsLeft, Trouble> {
    let left = |pods, waits_for| PodsLeft { node: node.name.clone(), pods, waits_for };
    let object = match object {
        Ok(Some(object)) => object,
        Ok(None) => return Ok(left(0, String::new())),
        Err(why) => return Ok(left(1, format!("the cluster refuses to cordon it: {why}"))),
    };
    let path = format!("/api/v1/pods?fieldSelector=spec.nodeName%3D{},{NOT_ENDED}&{query}", node.name);
    let mut held = Vec::new();
    for pod in list(api, &path).await? {
        let why = match pods::fate(&pod, object, node.force, now_ms()) {
            Fate::Stays => None,
            Fate::Waits(why) => Some(why),
            Fate::AskBudget => evict(api, &pod, true).await,
            Fate::Evict if Instant::now() < until => evict(api, &pod, false).await,
            Fate::Evict => Some(Held::Next),
        };
        held.extend(why.map(|why| (why, full_name(&pod))));
    }
    let first = held.iter().min().map(|(why, pod)| why.sentence(pod));
    Ok(left(u32::try_from(held.len()).unwrap_or(u32::MAX), muster_state::limits::clip(&first.unwrap_or_default())))
}

/// Why the Pod holds its Node afterwards; `None` if it is gone, or in a dry run might go.
async fn evict(api: &Client, pod: &Value, dry_run: bool) -> Option<Held> {
    let [namespace, name, uid] = ["namespace", "name", "uid"].map(|field| text(&pod["metadata"][field]));
    let eviction = json!({
        "apiVersion": "policy/v1",
        "kind": "Eviction",
        "metadata": { "name": name, "namespace": namespace },
        // A StatefulSet makes another Pod of the same name, on another Node.
        "deleteOptions": { "preconditions": { "uid": uid } },
    });
    let query = if dry_run { "?dryRun=All" } else { "" };
    let path = format!("/api/v1/namespaces/{namespace}/pods/{name}/eviction{query}");
    match send(api, Method::POST, &path, &eviction).await {
        Ok(answer) if answer.is_ok() && dry_run => None,
        Ok(answer) if answer.is_ok() => {
            let loses_empty_dir = pods::has_empty_dir(pod);
            tracing::info!(pod = ?full_name(pod), loses_empty_dir, "evicted a Pod");
            Some(Held::Ending)
        }
        Ok(answer) => Held::of_refusal(&answer),
        // One slow webhook must not end the round. An API server that is gone ends it later.
        Err(trouble) => Some(Held::Refused(trouble.to_string())),
    }
}

/// Sets Muster's cordon with that reason, or without one lifts it.
async fn patch(api: &Client, name: &str, why: Option<&str>) -> Result<Patched, Trouble> {
    let (path, mut refusal) = (format!("/api/v1/nodes/{name}"), String::new());
    for _ in 0..TRIES {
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

/// Lists the Nodes that have a cordon which Muster did not set.
async fn cordoned_by_others(api: &Client) -> Result<Vec<String>, Trouble> {
    let cordoned = list_as(api, "/api/v1/nodes?fieldSelector=spec.unschedulable%3Dtrue", METADATA).await?;
    let foreign = cordoned.iter().filter(|node| !cordon::is_musters(node));
    Ok(foreign
        .map(|node| muster_cluster::claim::clip_to(text(&node["metadata"]["name"]), muster_state::limits::CLAIM_MAX))
        .take(NAMES_MAX)
        .collect())
}
