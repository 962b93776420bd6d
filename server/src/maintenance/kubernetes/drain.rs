//! Runs one sync of cordons, evictions and health checks. A sync does not wait for Pods;
//! `maintenance` repeats it. See docs/reference/maintenance.md for the rules.

pub(crate) mod cordon;
mod nodes;
pub(crate) mod pods;

use std::time::Duration;

use futures_util::future::try_join_all;
use http::Method;
use k8s_openapi::api::core::v1::{Node, Pod};
use kube::Client;
use muster_model::maintenance::drain::{Drain, DrainOptions, Drained, DrainedNode, NAMES_MAX, PodsLeft};
use serde_json::json;
use tokio::{sync::Mutex, time::Instant};

use self::cordon::Owner;
pub(crate) use self::nodes::NodeReader;
use self::pods::{BlockReason, DrainAction};
use super::gates;
use super::pod::{self, CACHED};
use crate::clock::now_ms;
use crate::kubernetes::http_calls::{full_name, get, list, or_empty, parse, send};
use crate::kubernetes::{error::LinkError, health::read_leases, nodes::UnavailableNodes};

/// The number of Nodes processed concurrently, with one request in flight for each.
const CONCURRENCY: usize = 16;
/// The soft time limit for the evictions in one pass over the draining Nodes, so that drain
/// progress is recorded regularly.
const SYNC_TIME_LIMIT: Duration = Duration::from_secs(10);
/// The number of attempts to patch a cordon. The patch is conditional on the resourceVersion, so it
/// can conflict with kubelet status updates.
const PATCH_ATTEMPTS: usize = 3;
/// The query string for a consistent (uncached) list of a Node's Pods. Setting a limit makes the
/// API server read etcd in pages; no Node has this many Pods.
const CURRENT: &str = "limit=5000";

/// The result of patching a Node: the updated Node, `None` if it no longer exists, or the API
/// server's reason for rejecting the patch.
type Patched = Result<Option<Box<Node>>, String>;

/// Evicts Pods during one pass over the Nodes that are being drained.
struct Evictor<'a> {
    api: &'a Client,
    /// Whether this pass over the draining Nodes has evicted a DNS Pod. Nodes are drained
    /// concurrently, so the mutex is held while the other DNS replicas are checked and the Pod is
    /// evicted.
    has_evicted_dns: Mutex<bool>,
}

/// Runs one node sync: uncordons and cordons Nodes, evicts Pods, lists the Pods that remain, and
/// observes the health gates.
///
/// `leaving` has the names of the Nodes that are being removed.
pub(crate) async fn sync(
    api: &Client,
    drain: &Drain,
    leaving: &[String],
    reader: &mut NodeReader<'_>,
) -> Result<Drained, LinkError> {
    let mut drained = Drained::default();
    // Uncordon first, so that evicted Pods can be scheduled on these Nodes.
    for names in drain.uncordon.chunks(CONCURRENCY) {
        let lifting: Vec<_> = names.iter().map(|name| patch(api, name, None)).collect();
        for (name, node) in names.iter().zip(try_join_all(lifting).await?) {
            match node {
                Ok(node) => {
                    drained
                        .still_cordoned
                        .extend(node.as_deref().filter(|it| cordon::is_cordoned(it)).map(|_| name.clone()));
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
    let evictor = Evictor { api, has_evicted_dns: Mutex::new(false) };
    let until = Instant::now() + SYNC_TIME_LIMIT;
    for (nodes, objects) in drain.drain.chunks(CONCURRENCY).zip(cordoned.chunks(CONCURRENCY)) {
        // Slow evictions on the first Nodes must not starve the others.
        let until = until.max(Instant::now() + Duration::from_secs(1));
        let emptying: Vec<_> =
            nodes.iter().zip(objects).map(|(node, it)| evictor.drain_node(node, it, CACHED, until)).collect();
        drained.nodes.extend(try_join_all(emptying).await?);
    }
    // Only a consistent list proves that a Node is empty. Before Kubernetes 1.31, the API server
    // reads all Pods in the cluster for such a list, so these run one at a time.
    let until = Instant::now() + SYNC_TIME_LIMIT;
    for ((left, node), object) in drained.nodes.iter_mut().zip(&drain.drain).zip(&cordoned) {
        if left.pods == 0 && Instant::now() < until {
            *left = Box::pin(evictor.drain_node(node, object, CURRENT, until)).await?;
        } else if left.pods == 0 {
            (left.pods, left.waits_for) = (1, "the next sync will check for remaining Pods".to_owned());
        }
    }
    // Only a sync that will be repeated, because it waits for Pods, may use the watch.
    if drained.nodes.iter().all(|left| left.pods == 0) {
        reader.require_list();
    }
    let UnavailableNodes { not_ready, cordoned: owners } = Box::pin(reader.read(api)).await?;
    [drained.cordoned_by_muster, drained.cordoned_by_others] = [Owner::Muster, Owner::Other].map(|owner| {
        owners.iter().filter(|(_, by)| **by == owner).map(|(name, _)| name.clone()).take(NAMES_MAX).collect::<Vec<_>>()
    });
    if drain.reads_leases {
        drained.leases = Some(Box::pin(read_leases(api)).await.map_err(|error| error.to_string()));
    }
    // The maintenance of a Node without a network plugin may be its cure.
    let excused = gates::Excused { not_ready: &not_ready, without_plugin: &std::collections::BTreeSet::new(), leaving };
    drained.addons = Box::pin(gates::addons(api, &drain.workloads, excused)).await;
    drained.verified = Box::pin(gates::verify(api, &drain.verify)).await;
    drained.not_ready = not_ready.into_iter().take(NAMES_MAX).collect();
    Ok(drained)
}

impl Evictor<'_> {
    /// Evicts the evictable Pods from a Node and reports the Pods that remain.
    async fn drain_node(
        &self,
        node: &DrainedNode,
        object: &Patched,
        query: &str,
        until: Instant,
    ) -> Result<PodsLeft, LinkError> {
        let left = |pods, waits_for| PodsLeft { node: node.name.clone(), pods, waits_for, daemons: None };
        let object = match object {
            Ok(Some(object)) => object,
            Ok(None) => return Ok(left(0, String::new())),
            Err(why) => return Ok(left(1, format!("cannot cordon the Node: {why}"))),
        };
        let (options, mut blocked) = (&node.options, Vec::new());
        let all = list::<Pod>(self.api, &format!("{}&{query}", pod::on_node(&node.name))).await?;
        for pod in &all {
            let why = match pods::drain_action(pod, object, options, now_ms()) {
                DrainAction::Ignore => None,
                DrainAction::Blocked(why) => Some(why),
                DrainAction::DryRunEvict => evict(self.api, pod, options, true).await,
                DrainAction::Evict if Instant::now() >= until => Some(BlockReason::Deferred),
                DrainAction::Evict if pod::is_dns_replica(pod) => Box::pin(self.evict_dns(pod, options)).await?,
                DrainAction::Evict => evict(self.api, pod, options, false).await,
            };
            blocked.extend(why.map(|why| (why, full_name(&pod.metadata))));
        }
        let first = blocked.iter().min().map(|(why, pod)| muster_state::limits::clip(&why.describe(pod)));
        let lists_daemons = node.is_first_sync || blocked.is_empty();
        Ok(PodsLeft {
            daemons: lists_daemons.then(|| all.iter().filter_map(pod::of_daemon_set).collect()),
            ..left(u32::try_from(blocked.len()).unwrap_or(u32::MAX), first.unwrap_or_default())
        })
    }

    /// Evicts a DNS replica, unless that would interrupt DNS. kubeadm gives CoreDNS no
    /// PodDisruptionBudget.
    async fn evict_dns(&self, replica: &Pod, options: &DrainOptions) -> Result<Option<BlockReason>, LinkError> {
        let mut has_evicted = self.has_evicted_dns.lock().await;
        if *has_evicted {
            return Ok(Some(BlockReason::Deferred));
        }
        let replicas = list::<Pod>(self.api, &format!("{}&{CURRENT}", pod::dns_replicas())).await?;
        if let Some(awaited) = pods::awaited_dns_replica(replica, &replicas, now_ms()) {
            return Ok(Some(BlockReason::LastDnsReplica(awaited)));
        }
        let why = evict(self.api, replica, options, false).await;
        // A request that failed may still have taken effect.
        *has_evicted = !matches!(why, Some(BlockReason::Budget(_) | BlockReason::TwoBudgets));
        Ok(why)
    }
}

/// Evicts or deletes a Pod and returns why it still blocks the drain. Returns `None` if the Pod no
/// longer exists or a dry run succeeds.
pub(crate) async fn evict(api: &Client, pod: &Pod, options: &DrainOptions, dry_run: bool) -> Option<BlockReason> {
    let [namespace, name, uid] = [&pod.metadata.namespace, &pod.metadata.name, &pod.metadata.uid].map(or_empty);
    // A StatefulSet recreates the Pod with the same name on another Node.
    let mut delete = json!({ "apiVersion": "v1", "kind": "DeleteOptions", "preconditions": { "uid": uid } });
    if let Some(grace_period) = options.grace_period {
        delete["gracePeriodSeconds"] = grace_period.0.into();
    }
    let path = format!("/api/v1/namespaces/{namespace}/pods/{name}");
    let (method, path, body) = if options.disable_eviction == Some(true) && !dry_run {
        (Method::DELETE, path, delete)
    } else {
        let metadata = json!({ "name": name, "namespace": namespace });
        let eviction =
            json!({ "apiVersion": "policy/v1", "kind": "Eviction", "metadata": metadata, "deleteOptions": delete });
        (Method::POST, format!("{path}/eviction{}", if dry_run { "?dryRun=All" } else { "" }), eviction)
    };
    match send(api, method, &path, &body).await {
        Ok(answer) if answer.is_ok() && dry_run => None,
        Ok(answer) if answer.is_ok() => {
            let loses_empty_dir = pods::has_empty_dir(pod);
            tracing::info!(pod = ?full_name(&pod.metadata), loses_empty_dir, "evicted a Pod");
            Some(BlockReason::Terminating)
        }
        Ok(answer) => BlockReason::from_failed_eviction(&answer),
        // One slow webhook must not abort the sync. If the API server is down, a later request
        // aborts it.
        Err(error) => Some(BlockReason::Refused(error.to_string())),
    }
}

/// Cordons a Node with the reason `why`, or removes Muster's cordon if `why` is `None`.
async fn patch(api: &Client, name: &str, why: Option<&str>) -> Result<Patched, LinkError> {
    let (path, mut refusal) = (format!("/api/v1/nodes/{name}"), String::new());
    for _ in 0..PATCH_ATTEMPTS {
        let Some(node) = get::<Node>(api, &path).await? else { return Ok(Ok(None)) };
        let Some(patch) = cordon::patch(&node, why) else { return Ok(Ok(Some(node))) };
        let answer = send(api, Method::PATCH, &format!("{path}?fieldManager={}", cordon::MANAGER), &patch).await?;
        if answer.is_ok() && answer.body.is_object() {
            return Ok(Ok(Some(Box::new(parse(answer.body)?))));
        }
        refusal = answer.message();
    }
    Ok(Err(refusal))
}
