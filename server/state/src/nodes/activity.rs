//! Separates a cluster's active nodes from its steady ones, so that a step of maintenance need not read them all.
//!
//! Whether a node is steady depends only on its own record. See [`Node::is_steady`].

use std::collections::{BTreeMap, BTreeSet};

use crate::{
    ClusterId, NodeId, NodeName, State,
    record::{JobKind, Node},
};

impl Node {
    /// Checks whether the node is a Ready worker without a job, a request, a cycle or a failure.
    pub fn is_steady(&self) -> bool {
        let own = &self.maintenance;
        let has_maintenance = own.cycle.is_some()
            || own.request.is_some()
            || own.failure.is_some()
            || own.removal.is_some()
            || own.skipped_in != 0;
        let is_healthy = self.counts_as_ready() && !self.is_returning() && !self.is_switched_off();
        is_healthy
            && !has_maintenance
            && self.placement().is_some()
            && !self.is_control_plane()
            && self.has_joined()
            && self.failure.is_none()
            && self.locked.is_none()
            && self.open_jobs().next().is_none()
    }
}

/// What steady nodes share if a rollout is likely to treat them alike.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Class {
    pool: String,
    /// One of them may name the maintenance domain.
    labels: BTreeMap<String, String>,
    generation: u64,
    kubelet_version: String,
    run: u64,
    done: Vec<JobKind>,
}

impl Class {
    fn of(node: &Node, pool: &str) -> Self {
        Self {
            pool: pool.to_owned(),
            labels: node.labelling.labels.clone(),
            generation: node.reported_generation(),
            kubelet_version: node.preflight.as_ref().map(|report| report.kubelet_version.clone()).unwrap_or_default(),
            run: node.maintenance.run,
            done: node.maintenance.done.clone(),
        }
    }
}

#[derive(Clone, Default)]
struct Members {
    active: BTreeSet<NodeId>,
    steady: BTreeMap<Class, BTreeSet<(NodeName, NodeId)>>,
}

/// The active and the steady nodes of each cluster.
#[derive(Clone, Default)]
pub(super) struct ActivityIndex {
    clusters: BTreeMap<ClusterId, Members>,
    /// The nodes that may have changed since they were last indexed. They are not in `clusters`.
    changed: BTreeSet<NodeId>,
}

impl ActivityIndex {
    pub(super) fn add(&mut self, id: &NodeId, node: &Node) {
        let Some(place) = node.placement() else { return };
        let members = self.clusters.entry(place.cluster.clone()).or_default();
        if node.is_steady() {
            members.steady.entry(Class::of(node, &place.pool)).or_default().insert((place.name.clone(), id.clone()));
        } else {
            members.active.insert(id.clone());
        }
    }

    /// Takes a node out of the index before its record changes. `before` is `None` for a new node.
    pub(super) fn invalidate(&mut self, id: &NodeId, before: Option<&Node>) {
        if self.changed.contains(id) {
            return;
        }
        self.changed.insert(id.clone());
        let Some((node, place)) = before.and_then(|node| Some((node, node.placement()?))) else { return };
        let Some(members) = self.clusters.get_mut(&place.cluster) else { return };
        if !members.active.remove(id) {
            let class = Class::of(node, &place.pool);
            let alike = members.steady.get_mut(&class);
            if alike.is_some_and(|alike| alike.remove(&(place.name.clone(), id.clone())) && alike.is_empty()) {
                members.steady.remove(&class);
            }
        }
        if members.active.is_empty() && members.steady.is_empty() {
            self.clusters.remove(&place.cluster);
        }
    }

    pub(super) fn take_changed(&mut self) -> BTreeSet<NodeId> {
        std::mem::take(&mut self.changed)
    }

    fn classes(&self, cluster: &ClusterId) -> impl Iterator<Item = (&Class, &BTreeSet<(NodeName, NodeId)>)> {
        self.clusters.get(cluster).into_iter().flat_map(|members| &members.steady)
    }
}

impl State {
    /// Returns the nodes of a cluster that are not steady, ordered by ID.
    pub fn active_nodes_of<'a>(&'a self, cluster: &'a ClusterId) -> impl Iterator<Item = &'a Node> {
        let indexed = self.nodes.activity.clusters.get(cluster).into_iter().flat_map(|members| &members.active);
        let mut active: Vec<&Node> = indexed.filter_map(|id| self.nodes.get(id)).collect();
        let indexed_count = active.len();
        active.extend(self.changed_nodes_of(cluster).filter(|node| !node.is_steady()));
        if active.len() > indexed_count {
            active.sort_by_key(|node| &node.id);
        }
        active.into_iter()
    }

    /// Returns numbers of steady nodes, each with the name of their pool. A pool may occur several times.
    pub(crate) fn steady_counts<'a>(&'a self, cluster: &'a ClusterId) -> impl Iterator<Item = (&'a str, usize)> {
        let indexed = self.nodes.activity.classes(cluster).map(|(class, alike)| (class.pool.as_str(), alike.len()));
        let changed = self.changed_nodes_of(cluster).filter(|node| node.is_steady()).filter_map(Node::placement);
        indexed.chain(changed.map(|place| (place.pool.as_str(), 1)))
    }

    /// Returns the first steady nodes by name, of each set that shares its pool, labels, kubelet version, generation and
    /// progress in a rollout. `count` gives how many, for the name of a pool.
    pub fn steady_sample<'a>(
        &'a self,
        cluster: &'a ClusterId,
        count: impl Fn(&str) -> usize,
    ) -> impl Iterator<Item = &'a Node> {
        let classes = self.nodes.activity.classes(cluster);
        let first = classes.flat_map(move |(class, alike)| alike.iter().take(count(&class.pool)));
        let changed = self.changed_nodes_of(cluster).filter(|node| node.is_steady());
        first.filter_map(|(_, id)| self.nodes.get(id)).chain(changed)
    }

    fn changed_nodes_of<'a>(&'a self, cluster: &'a ClusterId) -> impl Iterator<Item = &'a Node> {
        let changed = self.nodes.activity.changed.iter().filter_map(|id| self.nodes.get(id));
        changed.filter(move |node| node.placement().is_some_and(|place| place.cluster == *cluster))
    }
}
