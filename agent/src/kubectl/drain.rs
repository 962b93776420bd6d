//! The job `drain-nodes`: one round of cordons and evictions. It waits for no Pod; the servers
//! order the next round. docs/maintenance.md has the rules.

mod cordon;
mod pods;

use std::time::Duration;

use futures_util::future::try_join_all;
use muster_cluster::NodeName;
use muster_cluster::drain::{Drain, Drained, DrainedNode, PodsLeft};
use serde_json::{Value, json};
use tokio::time::Instant;

use self::pods::{Fate, Held};
use super::Kubectl;
use super::proxy::{Api, Away, METADATA, NAMES_MAX, full_name, text};
use crate::kubeadm::Cause;
use crate::report::{Ended, Failure, Seen};

/// How many Nodes are worked on at once. Each has one request under way.
const AT_ONCE: usize = 16;
/// After this time a round ends its evictions soon: the custodian has other jobs.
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

/// A Node as it is after a patch, `None` if it is gone; or why the cluster refuses the patch.
type Patched = Result<Option<Value>, String>;

impl Kubectl<'_> {
    /// The argument is a [`Drain`] and the result a [`Drained`], both as JSON.
    pub async fn drain_nodes(&self, argument: &str) -> Ended {
        let has_names = |drain: &Drain| {
            drain.drain.iter().map(|node| &node.name).chain(&drain.uncordon).all(|name| NodeName::parse(name).is_ok())
        };
        let Some(drain) = serde_json::from_str(argument).ok().filter(has_names) else {
            return Ended::Failed(Failure::untouched(Cause::PayloadUnreadable, "the Nodes to drain can't be read"));
        };
        self.with_api(|| self.round(&drain)).await.map_or_else(|ended| ended, Ended::Succeeded)
    }

    async fn round(&self, drain: &Drain) -> Result<Seen, Away> {
        let (api, mut drained, mut refused) = (Api { host: self.host }, Drained::default(), String::new());
        // First, so that evicted Pods find a place there.
        for names in drain.uncordon.chunks(AT_ONCE) {
            let lifting: Vec<_> = names.iter().map(|name| patch(api, name, None)).collect();
            for (name, node) in names.iter().zip(try_join_all(lifting).await?) {
                match node {
                    Ok(node) => {
                        drained.still_cordoned.extend(node.filter(cordon::is_cordoned).map(|_| name.clone()));
                        drained.uncordoned.push(name.clone());
                    }
                    Err(why) => refused = format!("; the cordon of {name} can't be lifted: {why}"),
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
                nodes.iter().zip(objects).map(|(node, it)| self.empty(node, it, CACHED, until)).collect();
            drained.nodes.extend(try_join_all(emptying).await?);
        }
        // Only a list that is known to be current says that a Node is empty. Before 1.31 the API
        // server reads all Pods of the cluster for it, so these go one at a time.
        let until = Instant::now() + ROUND;
        for ((left, node), object) in drained.nodes.iter_mut().zip(&drain.drain).zip(&cordoned) {
            if left.pods == 0 && Instant::now() < until {
                *left = self.empty(node, object, CURRENT, until).await?;
            } else if left.pods == 0 {
                (left.pods, left.waits_for) = (1, "the next round looks whether it is empty".to_owned());
            }
        }
        drained.cordoned_by_others = cordoned_by_others(api).await?;
        let not_ready = api.nodes().await?.into_iter().filter(|node| !node.ready);
        drained.not_ready = not_ready.map(|node| node.name).take(NAMES_MAX).collect();
        let (left, empty) = drained
            .nodes
            .iter()
            .fold((0, 0), |(left, empty), node| (left + node.pods, empty + usize::from(node.pods == 0)));
        let (all, lifted) = (drained.nodes.len(), drained.uncordoned.len());
        let summary = format!("drained: {empty} of {all}, Pods left: {left}, uncordoned: {lifted}{refused}");
        Ok(Seen { summary, result_json: json!(drained).to_string(), ..Seen::default() })
    }

    /// Evicts what may be evicted from a Node, and says what is left.
    async fn empty(&self, node: &DrainedNode, object: &Patched, list: &str, until: Instant) -> Result<PodsLeft, Away> {
        let left = |pods, waits_for| PodsLeft { node: node.name.clone(), pods, waits_for };
        let object = match object {
            Ok(Some(object)) => object,
            Ok(None) => return Ok(left(0, String::new())),
            Err(why) => return Ok(left(1, format!("the cluster refuses to cordon it: {why}"))),
        };
        let path = format!("/api/v1/pods?fieldSelector=spec.nodeName%3D{},{NOT_ENDED}&{list}", node.name);
        let mut held = Vec::new();
        for pod in (Api { host: self.host }).list(&path).await? {
            let why = match pods::fate(&pod, object, node.force, self.host.unix_ms()) {
                Fate::Stays => None,
                Fate::Waits(why) => Some(why),
                Fate::AskBudget => self.evict(&pod, true).await,
                Fate::Evict if Instant::now() < until => self.evict(&pod, false).await,
                Fate::Evict => Some(Held::Next),
            };
            held.extend(why.map(|why| (why, full_name(&pod))));
        }
        let first = held.iter().min().map(|(why, pod)| why.sentence(pod));
        Ok(left(u32::try_from(held.len()).unwrap_or(u32::MAX), first.unwrap_or_default()))
    }

    /// Why the Pod holds its Node afterwards; `None` if it is gone, or in a dry run might go.
    async fn evict(&self, pod: &Value, dry_run: bool) -> Option<Held> {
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
        match (Api { host: self.host }).send("POST", &path, &eviction).await {
            Ok(answer) if answer.is_ok() && dry_run => None,
            Ok(answer) if answer.is_ok() => {
                let lost = if pods::has_empty_dir(pod) { "; what it has in an emptyDir is lost" } else { "" };
                self.feed.line(format!("evicted {namespace}/{name}{lost}"));
                Some(Held::Ending)
            }
            Ok(answer) => Held::of_refusal(&answer),
            // One slow webhook must not end the round. An API server that is gone ends it later.
            Err(Away(why)) => Some(Held::Refused(why)),
        }
    }
}

/// Sets Muster's cordon with that reason, or without one lifts it.
async fn patch(api: Api<'_>, name: &str, why: Option<&str>) -> Result<Patched, Away> {
    let (path, mut refusal) = (format!("/api/v1/nodes/{name}"), String::new());
    for _ in 0..TRIES {
        let Some(node) = api.get(&path).await? else { return Ok(Ok(None)) };
        let Some(patch) = cordon::patch(&node, why) else { return Ok(Ok(Some(node))) };
        let answer = api.send("PATCH", &format!("{path}?fieldManager={}", cordon::MANAGER), &patch).await?;
        if answer.is_ok() && answer.body.is_object() {
            return Ok(Ok(Some(answer.body)));
        }
        refusal = answer.message();
    }
    Ok(Err(refusal))
}

/// Lists the Nodes that have a cordon which Muster did not set.
async fn cordoned_by_others(api: Api<'_>) -> Result<Vec<String>, Away> {
    let cordoned = api.list_as("/api/v1/nodes?fieldSelector=spec.unschedulable%3Dtrue", METADATA).await?;
    let foreign = cordoned.iter().filter(|node| !cordon::is_musters(node));
    Ok(foreign.map(|node| text(&node["metadata"]["name"]).to_owned()).take(NAMES_MAX).collect())
}
