//! Watches a cluster's Nodes, records status changes of the Nodes that Muster manages, and
//! reconciles their pool labels and taints.

use std::{
    collections::{BTreeMap, BTreeSet},
    convert::Infallible,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use k8s_openapi::api::core::v1::Node;
use kube::{
    Api, Client, ResourceExt as _,
    api::{Patch, PatchParams},
};
use muster_model::labelling::is_set_by_leader;
use muster_state::{
    ClusterId, NodeId, NodeName,
    command::{ObserveNodes, RecordDriftCheck, RecordLabels},
    limits,
    record::{ApiNode, Node as Record, Relabel},
};
use parking_lot::Mutex;
use tokio_util::sync::CancellationToken;

use super::{
    access::is_simulated,
    error::{LinkError, optional},
    http_calls::with_timeout,
    watcher::{Event, LISTED_MAX, Watcher, too_many_objects},
};
use crate::{maintenance::kubernetes::drain::cordon, store::StateStore};

/// The least time between checks for changes to a pool's labels or taints that have not yet been
/// applied to its Nodes.
const RELABEL_INTERVAL: Duration = Duration::from_secs(2);
/// How often an unchanged cluster is searched for Nodes whose daily drift check is due.
const RELABEL_IDLE_INTERVAL: Duration = Duration::from_secs(30);
/// The label that kubeadm puts on control planes. Kubelets are not allowed to set it.
const CONTROL_PLANE: &str = "node-role.kubernetes.io/control-plane";

/// The key and the value of the taint of a fenced Node. The value distinguishes it from a user's.
pub(crate) const FENCE_TAINT: (&str, &str) = ("node.kubernetes.io/out-of-service", "muster");

type ApiNodes = BTreeMap<NodeName, Option<ApiNode>>;

/// The reason that containerd and CRI-O report while they have no network configuration. The
/// kubelet repeats it in the message of the Node's Ready condition.
pub(crate) const NO_NETWORK_PLUGIN: &str = "NetworkPluginNotReady";

/// The cached Nodes of a cluster, by name.
pub(super) type Nodes = BTreeMap<String, CachedNode>;

/// The cached fields of one Node.
pub(super) struct CachedNode {
    pub(crate) status: ApiNode,
    pub(crate) is_control_plane: bool,
    has_fence_taint: bool,
    pub(crate) cordon: Option<cordon::Owner>,
    pub(crate) pressures: BTreeSet<Pressure>,
}

/// The Node conditions with which a kubelet reports that it evicts Pods to reclaim a resource.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, strum::EnumString, strum::IntoStaticStr)]
pub(super) enum Pressure {
    #[strum(serialize = "DiskPressure")]
    Disk,
    #[strum(serialize = "MemoryPressure")]
    Memory,
    #[strum(serialize = "PIDPressure")]
    Pid,
}

/// The names of the Nodes that accept no Pods.
#[derive(PartialEq, Eq)]
pub(crate) struct UnavailableNodes {
    pub(crate) not_ready: BTreeSet<String>,
    pub(crate) cordoned: BTreeMap<String, cordon::Owner>,
}

/// The latest state of a cluster's Nodes, as reported by the watch.
#[derive(Default)]
pub(crate) struct NodeCache {
    nodes: Nodes,
    /// Whether the watch is open. `None` until the first list is complete.
    is_watching: Option<Arc<AtomicBool>>,
}

impl NodeCache {
    /// Returns the Nodes, unless the watch is down.
    pub(super) fn current(&self) -> Option<&Nodes> {
        self.is_watching.as_ref()?.load(Ordering::Relaxed).then_some(&self.nodes)
    }

    /// Returns the Nodes whose kubelet runs, but reports that it has no network plugin.
    pub(crate) fn without_network_plugin(&self) -> BTreeSet<String> {
        let nodes = self.nodes.iter().filter(|(_, node)| node.status.message.contains(NO_NETWORK_PLUGIN));
        nodes.map(|(name, _)| name.clone()).collect()
    }

    /// Returns the Nodes whose taint differs from `fenced`, and the fenced ones that still appear to be Ready.
    pub(crate) fn to_fence(&self, fenced: &BTreeSet<NodeName>) -> Vec<NodeName> {
        let nodes = self.current().into_iter().flatten().filter(|(_, it)| it.has_fence_taint || !fenced.is_empty());
        let nodes = nodes.filter_map(|(name, node)| Some((NodeName::parse(name).ok()?, node)));
        let is_due = |(name, node): &(NodeName, &CachedNode)| match fenced.contains(name) {
            true => !node.has_fence_taint || node.status.ready,
            false => node.has_fence_taint,
        };
        nodes.filter(is_due).map(|(name, _)| name).collect()
    }

    /// Returns the Nodes that are not Ready or are cordoned, unless the watch is down.
    pub(crate) fn unavailable(&self) -> Option<UnavailableNodes> {
        let nodes = self.current()?;
        Some(UnavailableNodes {
            not_ready: nodes.iter().filter(|(_, node)| !node.status.ready).map(|(name, _)| name.clone()).collect(),
            cordoned: nodes.iter().filter_map(|(name, node)| node.cordon.map(|owner| (name.clone(), owner))).collect(),
        })
    }
}

/// A watch of a cluster's Nodes. It persists across reconnects, so a route change does not require
/// a new list.
pub(super) struct NodeWatch<'a> {
    watcher: Watcher<Node>,
    cache: &'a Mutex<NodeCache>,
    /// The Nodes received so far while a list is in progress.
    listing: Option<Nodes>,
    /// The labels that Muster must add to each Node: those of the cluster file that the Node lacks,
    /// and that its kubelet does not set.
    missing_labels: BTreeMap<String, BTreeMap<String, String>>,
}

impl<'a> NodeWatch<'a> {
    /// Creates a watch that starts with a full list. `client` must always use the leader's current
    /// connection to the cluster, even after a reconnect.
    pub(crate) fn new(client: Client, cache: &'a Mutex<NodeCache>) -> Self {
        *cache.lock() = NodeCache::default();
        Self { watcher: Watcher::new(client), cache, listing: None, missing_labels: BTreeMap::new() }
    }

    /// Records the status of Nodes until an error occurs. Cancels `listed` to signal that the
    /// initial list has been committed.
    pub(super) async fn run(
        &mut self,
        client: Client,
        store: &StateStore,
        cluster: &ClusterId,
        listed: &CancellationToken,
    ) -> Result<Infallible, LinkError> {
        // The end of the previous connection surfaces as one error.
        let mut may_fail_once = self.listing.is_none() && self.cache.lock().is_watching.is_some();
        if may_fail_once {
            self.record_all(store, cluster).await?;
            listed.cancel();
        }
        let api = Api::all(client);
        loop {
            while let Some((node, labels)) = self.missing_labels.first_key_value().filter(|_| self.listing.is_none()) {
                patch(&api, node, serde_json::json!({ "metadata": { "labels": labels } })).await?;
                self.missing_labels.pop_first();
            }
            let event = match self.watcher.next().await {
                Err(_) if std::mem::take(&mut may_fail_once) => continue,
                event => event?,
            };
            match event {
                Event::Init => self.listing = Some(Nodes::new()),
                Event::InitApply(node) => {
                    self.missing_labels.extend(missing_labels(store, cluster, &node));
                    self.listing.get_or_insert_default().extend([cached(&node)]);
                }
                Event::InitDone => {
                    let (nodes, is_watching) = (self.listing.take().unwrap_or_default(), self.watcher.is_watching());
                    is_watching.store(true, Ordering::Relaxed);
                    *self.cache.lock() = NodeCache { nodes, is_watching: Some(is_watching) };
                    self.record_all(store, cluster).await?;
                    listed.cancel();
                }
                Event::Apply(node) => {
                    self.missing_labels.extend(missing_labels(store, cluster, &node));
                    self.cache.lock().nodes.extend([cached(&node)]);
                    if self.cache.lock().nodes.len() > LISTED_MAX {
                        return Err(too_many_objects(api.resource_url()));
                    }
                    record_changes(
                        store,
                        cluster,
                        name(&node).map(|it| (it, Some(read(&node)))).into_iter().collect(),
                        false,
                    )
                    .await?;
                }
                Event::Delete(node) => {
                    self.cache.lock().nodes.remove(&cached(&node).0);
                    record_changes(store, cluster, name(&node).map(|it| (it, None)).into_iter().collect(), false)
                        .await?;
                }
            }
        }
    }

    fn record_all<'b>(
        &self,
        store: &'b StateStore,
        cluster: &'b ClusterId,
    ) -> impl Future<Output = Result<(), LinkError>> + use<'b> {
        let cache = self.cache.lock();
        let seen =
            cache.nodes.iter().filter_map(|(name, it)| Some((NodeName::parse(name).ok()?, Some(it.status.clone()))));
        record_changes(store, cluster, seen.collect(), true)
    }
}

pub(super) fn cached(node: &Node) -> (String, CachedNode) {
    let conditions = node.status.iter().flat_map(|status| status.conditions.iter().flatten());
    let pressures = conditions.filter(|it| it.status == "True").filter_map(|it| it.type_.parse().ok());
    let mut taints = node.spec.iter().flat_map(|spec| spec.taints.iter().flatten());
    let cached = CachedNode {
        has_fence_taint: taints.any(|it| (it.key.as_str(), it.value.as_deref().unwrap_or_default()) == FENCE_TAINT),
        pressures: pressures.collect(),
        status: read(node),
        is_control_plane: node.labels().contains_key(CONTROL_PLANE),
        cordon: cordon::is_cordoned(node).then(|| cordon::owner(&node.metadata)),
    };
    (limits::clip_to(&node.name_any(), limits::CLAIM_MAX), cached)
}

/// Returns the labels that Muster must add to this Node: those of the cluster file that the Node
/// lacks, and that its kubelet does not set.
fn missing_labels(store: &StateStore, cluster: &ClusterId, node: &Node) -> Option<(String, BTreeMap<String, String>)> {
    let name = name(node)?;
    let wanted = store.read(|state| {
        // Until Muster's node starts to join or is adopted, the Node with this name may be another
        // machine.
        let owns_node = |it: &&Record| it.has_joined() || it.steps.iter().any(|step| step.kind.is_join_call());
        let record = state.node_named(cluster, &name).filter(owns_node)?;
        Some(state.clusters.get(cluster)?.labelling_of(record)?.labels)
    })?;
    let is_set = |key: &str, value: &str| node.labels().get(key).is_some_and(|is| is == value);
    let missing = wanted.into_iter().filter(|(key, value)| is_set_by_leader(key) && !is_set(key, value));
    let missing: BTreeMap<String, String> = missing.collect();
    (!missing.is_empty()).then(|| (node.name_any(), missing))
}

/// Applies changes to pool labels and taints to existing Nodes, until an error occurs.
///
/// `unfinished` holds a change that may have been applied to only some Nodes. It persists across
/// reconnects.
pub(crate) async fn relabel(
    client: Client,
    store: &StateStore,
    cluster: &ClusterId,
    unfinished: &mut Option<Relabel>,
) -> Result<Infallible, LinkError> {
    let (api, mut watch) = (Api::all(client), store.watch_cluster(cluster));
    loop {
        *unfinished = store.read(|state| state.relabel_next(state.clusters.get(cluster)?, unfinished.as_ref()));
        match unfinished.clone() {
            Some(relabel) if relabel_all(&api, &relabel, &mut Vec::new()).await? => {
                store.propose(RecordLabels { cluster: cluster.clone(), relabel }).await?;
                *unfinished = None;
            }
            Some(_) => tokio::time::sleep(RELABEL_INTERVAL).await,
            None => {
                let now_ms = store.now_ms();
                match store.read(|state| state.labels_due(state.clusters.get(cluster)?, now_ms)) {
                    Some(due) if restore_labels(&api, store, cluster, due.clone()).await? => {}
                    Some(_) => tokio::time::sleep(RELABEL_INTERVAL).await,
                    None => {
                        tokio::time::sleep(RELABEL_INTERVAL).await;
                        let _stopped = watch.changed_or_elapsed(RELABEL_IDLE_INTERVAL).await;
                    }
                }
            }
        }
    }
}

/// Reapplies missing pool labels and taints to the Nodes whose drift check is due. Returns `true`
/// if the check has completed.
async fn restore_labels(
    api: &Api<Node>,
    store: &StateStore,
    cluster: &ClusterId,
    relabel: Relabel,
) -> Result<bool, LinkError> {
    let mut changed = Vec::new();
    let is_done = relabel_all(api, &relabel, &mut changed).await?;
    let set_again =
        if changed.is_empty() { String::new() } else { format!("labels or taints of {}", changed.join(", ")) };
    let nodes =
        if is_done { relabel.nodes } else { changed.iter().filter_map(|name| NodeName::parse(name).ok()).collect() };
    if !nodes.is_empty() {
        store.propose(RecordDriftCheck { cluster: cluster.clone(), nodes, set_again }).await?;
    }
    Ok(is_done)
}

/// Applies the label and taint change `relabel` to the Nodes that it lists, skipping any that do
/// not exist. Adds the names of patched Nodes to `changed`. Returns `false` if a conflict requires
/// a retry.
async fn relabel_all(api: &Api<Node>, relabel: &Relabel, changed: &mut Vec<String>) -> Result<bool, LinkError> {
    for name in &relabel.nodes {
        let Some(node) = optional(with_timeout("get Node", api.get(name.as_str())).await)? else { continue };
        let Some(change) = relabel.patch(&serde_json::json!(node)) else { continue };
        if !patch(api, name.as_str(), change).await? {
            return Ok(false);
        }
        changed.push(name.to_string());
    }
    Ok(true)
}

/// Applies a merge patch to a Node. Returns `false` if a conflict requires a retry. A rejected
/// patch is only logged, because a retry would fail again and block all other Nodes.
async fn patch(api: &Api<Node>, name: &str, change: serde_json::Value) -> Result<bool, LinkError> {
    match with_timeout("patch Node labels", api.patch(name, &PatchParams::default(), &Patch::Merge(change))).await {
        Ok(_) | Err(LinkError::Absent) => Ok(true),
        Err(LinkError::Conflict) => Ok(false),
        Err(LinkError::Rejected(why)) => {
            tracing::warn!(node = %name, err = %why, "the API server rejected a Node's labels or taints");
            Ok(true)
        }
        Err(other) => Err(other),
    }
}

/// Looks up the Node with the name of a machine that is about to join, and records the result. The
/// result may be older than the latest watch event, so the caller must check again if the name is
/// taken.
pub(super) async fn check_name_taken(
    client: &Client,
    store: &StateStore,
    cluster: &ClusterId,
    id: &NodeId,
) -> Result<(), LinkError> {
    let name = store.read(|state| state.nodes.get(id)?.placement().map(|placement| placement.name.clone()));
    let Some(name) = name else { return Ok(()) };
    let seen = find(&Api::all(client.clone()), &name).await?;
    record_changes(store, cluster, [(name, seen)].into(), false).await
}

/// Gets the current status of the named Node, or `None` if it does not exist.
pub(crate) async fn find(api: &Api<Node>, name: &NodeName) -> Result<Option<ApiNode>, LinkError> {
    Ok(optional(with_timeout("get Node", api.get(name.as_str())).await)?.as_ref().map(read))
}

/// Records in the Raft log the observed Node statuses that differ from the stored ones. If `all` is
/// true, Nodes missing from `seen` are recorded as gone.
async fn record_changes(
    store: &StateStore,
    cluster: &ClusterId,
    mut seen: ApiNodes,
    all: bool,
) -> Result<(), LinkError> {
    let changes: Vec<(NodeName, Option<ApiNode>)> = store.read(|state| {
        // A simulated Node has no kubelet, so its status is no evidence about its machine.
        if state.clusters.get(cluster).is_none_or(|cluster| is_simulated(state, cluster)) {
            return Vec::new();
        }
        if all {
            let known = state.nodes_of(cluster).filter(|node| node.api.is_some()).filter_map(Record::placement);
            for placement in known {
                seen.entry(placement.name.clone()).or_insert(None);
            }
        }
        let is_changed = |name: &NodeName, now: &Option<ApiNode>| {
            let known = state.node_named(cluster, name);
            known.is_some_and(|node| match &node.api {
                None => now.is_some(),
                Some(before) => before.node != *now,
            })
        };
        seen.into_iter().filter(|(name, now)| is_changed(name, now)).collect()
    });
    for part in changes.chunks(limits::OBSERVED_MAX) {
        store.propose(ObserveNodes { cluster: cluster.clone(), nodes: part.iter().cloned().collect() }).await?;
    }
    Ok(())
}

/// Returns the Node's name, or `None` if it is not a valid Muster node name, in which case Muster
/// does not manage the Node.
fn name(node: &Node) -> Option<NodeName> {
    NodeName::parse(&node.name_any()).ok()
}

fn read(node: &Node) -> ApiNode {
    let status = node.status.as_ref();
    let conditions = status.and_then(|status| status.conditions.as_deref()).unwrap_or_default();
    let ready = conditions.iter().find(|condition| condition.type_ == "Ready");
    let message = match ready {
        None => "the kubelet has not reported a status yet".to_owned(),
        Some(condition) if condition.status == "True" => String::new(),
        Some(condition) => {
            let [reason, text] =
                [&condition.reason, &condition.message].map(|text| text.as_deref().unwrap_or_default());
            format!("{reason}: {text}")
        }
    };
    let clip = |text: &str| limits::clip_to(text, limits::CLAIM_MAX);
    let kubelet_version = status.and_then(|status| status.node_info.as_ref()).map(|info| clip(&info.kubelet_version));
    ApiNode {
        // Truncated as in the state, so that an unchanged Node compares equal.
        uid: clip(&node.uid().unwrap_or_default()),
        ready: ready.is_some_and(|condition| condition.status == "True"),
        message: limits::clip(&message),
        kubelet_version: kubelet_version.unwrap_or_default(),
    }
}
