//! Job queries and updates that span more than one node's record.

pub(crate) mod commands;
pub(crate) mod messages;
pub mod record;

use muster_model::JobArgument;

use crate::{
    ClusterId, JobId, NodeName, State,
    conflict::NewWork,
    limits,
    record::{Cluster, Job, JobKind, Labelling, LockKind, Node, Relabel},
};

impl State {
    /// Finds a job by ID, excluding join steps. This scans all nodes.
    pub fn job(&self, id: &JobId) -> Option<&Job> {
        self.nodes.values().flat_map(|node| &node.jobs).find(|job| job.id == *id)
    }

    /// Checks whether the node holds the lock that this kind of job needs, or the job needs none.
    pub fn may_run(&self, node: &Node, kind: JobKind) -> bool {
        // The control plane lock is held implicitly by the job itself.
        let Some(kind) = kind.lock().filter(|kind| *kind != LockKind::ControlPlane) else { return true };
        let Some(cluster) = node.placement().and_then(|place| self.clusters.get(&place.cluster)) else { return false };
        let lock = cluster.lock(kind);
        lock.holder.as_ref() == Some(&node.id) && lock.attempt == node.attempt
    }

    /// Checks whether the job may run now: the node is not locked (quarantined), and the job is not
    /// waiting for another job or for a cluster lock.
    pub fn is_due(&self, node: &Node, job: &Job) -> bool {
        // A re-enrolled worker keeps its jobs, but must join first.
        let joins_first = node.is_returning() && !job.kind.is_step() && !job.kind.is_install() && !node.has_joined();
        !joins_first && node.locked.is_none() && node.is_unblocked(job) && self.may_run(node, job.kind)
    }

    /// Returns the tasks (jobs planned by the leader) of a cluster's control-plane nodes, each with
    /// its job record.
    pub fn tasks<'a>(&'a self, cluster: &'a ClusterId) -> impl Iterator<Item = (&'a Job, &'a JobArgument)> {
        let control_planes = self.index.control_planes(cluster).filter_map(|id| self.nodes.get(id));
        control_planes.flat_map(|node| &node.jobs).filter_map(|job| Some((job, job.task()?)))
    }

    /// Returns the next batch of Nodes whose labels or taints differ from the cluster file's, if any.
    pub fn relabel_due(&self, cluster: &Cluster) -> Option<Relabel> {
        let mut due = wanted_labels(cluster, self.nodes_of(&cluster.id))
            .filter(|(node, _, to)| node.labelling != *to && node.may_be_labelled());
        let (node, first, to) = due.next()?;
        let alike = due.filter(|other| other.0.labelling == node.labelling && other.2 == to).map(|other| other.1);
        let nodes = [first].into_iter().chain(alike).take(limits::RELABELLED_MAX).cloned().collect();
        Some(Relabel { nodes, from: node.labelling.clone(), to })
    }

    /// Returns the next update of Node labels and taints.
    ///
    /// An interrupted update (`unfinished`) is retried first, using the current labels and
    /// taints. Otherwise the result is that of [`State::relabel_due`].
    pub fn relabel_next(&self, cluster: &Cluster, unfinished: Option<&Relabel>) -> Option<Relabel> {
        if !NewWork::ObjectUpdate.may_start(cluster, None) {
            return None;
        }
        let again = unfinished.and_then(|unfinished| {
            let nodes = unfinished.nodes.iter().filter_map(|name| self.node_named(&cluster.id, name));
            let mut wanted = wanted_labels(cluster, nodes);
            let (_, first, to) = wanted.next()?;
            let from = if to == unfinished.to { &unfinished.from } else { &unfinished.to };
            let alike = wanted.filter(|other| other.2 == to).map(|other| other.1);
            let nodes = [first].into_iter().chain(alike).cloned().collect();
            Some(Relabel { nodes, from: from.clone(), to })
        });
        again.or_else(|| self.relabel_due(cluster))
    }
}

/// Returns each of `nodes` with its name, and the labels and taints that the cluster file gives it.
fn wanted_labels<'a>(
    cluster: &'a Cluster,
    nodes: impl Iterator<Item = &'a Node>,
) -> impl Iterator<Item = (&'a Node, &'a NodeName, Labelling)> {
    let named = cluster.spec.nodes_by_name();
    nodes.filter_map(move |node| {
        let name = &node.placement()?.name;
        Some((node, name, Labelling::of(cluster.pool_of(node)?, named.get(name).map(|(_, entry)| *entry))))
    })
}
