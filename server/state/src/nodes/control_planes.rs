//! Finds a cluster's control planes, whether they are up, and the holder of their lock.
//!
//! The control plane lock is not stored: a node holds it while it has an unfinished job of a kind that
//! requires [`LockKind::ControlPlane`]. Quarantining (`LockNode`) or removing the node also releases it.

use muster_model::claim;

use super::derive_phase::lost_membership;
use crate::{
    ClusterId, State,
    message::{Message, msg},
    record::{Cluster, ClusterLock, Job, JobKind, LockKind, Node},
};

impl State {
    /// Returns all nodes of a cluster that were approved as control-plane nodes.
    pub fn control_planes<'a>(&'a self, cluster: &'a ClusterId) -> impl Iterator<Item = &'a Node> {
        self.index.control_planes(cluster).filter_map(|id| self.nodes.get(id))
    }

    /// Returns the open job that holds the cluster's control plane lock, if any.
    pub fn exclusive_job<'a>(&'a self, cluster: &'a ClusterId) -> Option<&'a Job> {
        let mut open = self.control_planes(cluster).flat_map(Node::open_jobs);
        open.find(|job| job.kind.lock() == Some(LockKind::ControlPlane))
    }

    /// Returns a cluster's lock of any kind, including the control plane lock, which is derived
    /// from open jobs.
    pub fn lock(&self, cluster: &Cluster, kind: LockKind) -> ClusterLock {
        match self.exclusive_job(&cluster.id).filter(|_| kind == LockKind::ControlPlane) {
            Some(job) => {
                ClusterLock { holder: Some(job.node.clone()), since_ms: job.created_ms, ..ClusterLock::default() }
            }
            None => cluster.lock(kind),
        }
    }
}

/// Returns why the node's agent cannot be given this kind of job now, if there is a reason.
pub fn why_unable(node: &Node, kind: JobKind) -> Option<Message> {
    if node.locked.is_some() || !node.has_verified_key() {
        return Some(msg::locked_or_unverified());
    }
    if node.attached.is_none() || node.is_switched_off() {
        return Some(msg::agent_not_connected());
    }
    (!node.job_kinds.contains(kind)).then(msg::agent_too_old)
}

/// Returns why a joined control-plane node counts as down, or `None` if it is up. A NotReady Node
/// alone does not mean down, because static Pods run without a network plugin.
pub(crate) fn why_down(node: &Node) -> Option<Message> {
    why_down_except(node, &[])
}

/// Like [`why_down`], but ignores the static Pods in `ignored`. A component that is stopped on 2 nodes
/// must not make each block the other's fix.
pub(crate) fn why_down_except(node: &Node, ignored: &[String]) -> Option<Message> {
    if node.locked.is_some() || !node.has_verified_key() {
        return Some(msg::locked_or_unverified());
    }
    if node.disconnection().is_some() || node.is_switched_off() {
        return Some(msg::agent_disconnected());
    }
    if node.lacks_kubelet() || lost_membership(node).is_some() {
        return Some(msg::kubelet_not_running());
    }
    let stopped = node.preflight.as_ref()?.stopped_pods.iter().find(|pod| !ignored.contains(pod))?;
    Some(msg::static_pod_not_running(&claim::word(stopped)))
}
