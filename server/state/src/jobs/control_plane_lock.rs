//! The control plane lock, which lets only one control-plane node at a time run a disruptive job. A
//! job kind opts in by requiring [`LockKind::ControlPlane`].
//!
//! The lock is not stored: a node holds it while it has an unfinished job of such a kind.
//! Quarantining (`LockNode`) or removing the node also releases the lock.

use std::fmt;

use muster_cluster::claim;

use crate::{
    ClusterId, NodeId, State,
    message::{Message, ToMessage, msg},
    nodes::derive_phase::lost_membership,
    record::{Cluster, ClusterLock, Job, JobKind, LockKind, Node},
};

/// The reason why a control-plane node cannot start an exclusive job (one that needs the control
/// plane lock) now. Each variant holds the name of the node concerned.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Blocker {
    /// A control-plane node is running a job that needs the control plane lock. This resolves
    /// without intervention.
    Busy(String, JobKind),
    /// Another control-plane node is joining.
    Joining(String),
    /// Another control-plane node is down, for the given reason.
    Down(String, Message),
    /// This control-plane node cannot run the job, for the given reason.
    Unable(String, Message),
}

impl fmt::Display for Blocker {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.to_message().fmt(f)
    }
}

impl ToMessage for Blocker {
    fn to_message(&self) -> Message {
        match self {
            Self::Busy(name, kind) => msg::blocked_by_job(&name, &kind),
            Self::Joining(name) => msg::blocked_by_join(&name),
            Self::Down(name, why) => msg::blocked_by_outage(&name, &why),
            Self::Unable(name, why) => msg::cannot_run_job(&name, &why),
        }
    }
}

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

    /// Returns what prevents this node from starting a job that needs the control plane lock, if
    /// anything. If `is_urgent` is set, the job may start even while other control-plane nodes are
    /// down.
    pub fn blocker(&self, node: &Node, kind: JobKind, is_urgent: bool) -> Option<Blocker> {
        let unable = |why| Some(Blocker::Unable(node.label(), why));
        let place = node.placement().filter(|_| node.is_control_plane());
        let Some(cluster) = place.and_then(|place| self.clusters.get(&place.cluster)) else {
            return unable(msg::not_a_control_plane());
        };
        if let Some(why) = why_unable(node, kind) {
            return unable(why);
        }
        // These jobs would start the static Pods that a removal has stopped.
        let is_repair = matches!(kind, JobKind::RenewCertificates | JobKind::ReconcileControlPlane);
        if is_repair && node.maintenance.removal.as_ref().is_some_and(|removal| removal.is_final) {
            return unable(msg::node_is_being_removed());
        }
        if let Some(job) = self.exclusive_job(&cluster.id) {
            let holder = self.nodes.get(&job.node)?;
            return Some(match holder.attached {
                Some(_) => Blocker::Busy(holder.label(), job.kind),
                None => Blocker::Down(holder.label(), msg::disconnected_during_job(&job.id, &job.kind)),
            });
        }
        let mut others = self.control_planes(&cluster.id).filter(|other| other.id != node.id);
        let etcd_joiner = cluster.lock(LockKind::EtcdJoin).holder;
        if is_urgent {
            let joins_etcd = |other: &&Node| {
                etcd_joiner.as_ref() == Some(&other.id) && other.attached.is_some() && !other.has_stopped()
            };
            // A reboot job ends when the agent starts, which may be before the node's etcd does.
            let reboots = |other: &&Node| other.attached.is_some() && other.reconnect_deadline_ms() > Some(self.now_ms);
            let other = others.find(|other| joins_etcd(other) || reboots(other))?;
            let name = other.label();
            return Some(if joins_etcd(&other) {
                Blocker::Joining(name)
            } else {
                Blocker::Busy(name, JobKind::Reboot)
            });
        }
        // Unlike an upgrade, a configuration change renews no certificates, so it must not delay them.
        let installs_release = cluster.maintenance.running().is_some_and(|rollout| rollout.release().is_some());
        if kind == JobKind::RenewCertificates && installs_release && cluster.maintenance.changes_control_planes() {
            return unable(msg::upgrade_renews_certificates());
        }
        let joiner = etcd_joiner.map(|id| self.nodes.get(&id).map_or_else(|| id.to_string(), Node::label));
        let of_nodes = others.find_map(|other| match other.has_joined() {
            true => why_down_except(other, node.stopped_pods())
                .or_else(|| other.why_not_back())
                .map(|why| Blocker::Down(other.label(), why)),
            // No node joins etcd until this one is back, so it must not wait for joining nodes.
            false => (!other.has_stopped() && node.why_not_back().is_none()).then(|| Blocker::Joining(other.label())),
        });
        of_nodes.or(joiner.map(Blocker::Joining)).or_else(|| self.unhealthy_etcd_member(cluster, node))
    }

    /// Recomputes the status of all nodes in a cluster after a job has started or ended on `node`.
    /// Does nothing unless `node` is a control-plane node and the job needs a lock.
    pub(crate) fn refresh_if_exclusive(&mut self, kind: JobKind, node: &NodeId) {
        let node = self.nodes.get(node).filter(|node| node.is_control_plane());
        let place = node.and_then(Node::placement).filter(|_| kind.lock().is_some());
        if let Some(cluster) = place.map(|place| place.cluster.clone()) {
            self.refresh_cluster(&cluster);
        }
    }

    /// Returns [`Blocker::Down`] if an etcd member other than the node's own is unhealthy or not a
    /// voter. The member need not be on one of Muster's nodes.
    fn unhealthy_etcd_member(&self, cluster: &Cluster, node: &Node) -> Option<Blocker> {
        let own = self.member_of(node).map(|own| &own.member.id);
        let members = &cluster.etcd.as_ref().filter(|view| view.is_current())?.members;
        let member = &members.iter().find(|it| !it.counts_towards_quorum() && Some(&it.member.id) != own)?.member;
        let name = claim::word(if member.name.is_empty() { &member.id } else { &member.name });
        Some(Blocker::Down(name, msg::etcd_member_unhealthy()))
    }
}

/// Returns why the node's agent cannot be given this kind of job now, if there is a reason.
pub(crate) fn why_unable(node: &Node, kind: JobKind) -> Option<Message> {
    if node.locked.is_some() || !node.has_verified_key() {
        return Some(msg::locked_or_unverified());
    }
    if node.attached.is_none() {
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
fn why_down_except(node: &Node, ignored: &[String]) -> Option<Message> {
    if node.locked.is_some() || !node.has_verified_key() {
        return Some(msg::locked_or_unverified());
    }
    if node.disconnection().is_some() {
        return Some(msg::agent_disconnected());
    }
    if node.lacks_kubelet() || lost_membership(node).is_some() {
        return Some(msg::kubelet_not_running());
    }
    let stopped = node.preflight.as_ref()?.stopped_pods.iter().find(|pod| !ignored.contains(pod))?;
    Some(msg::static_pod_not_running(&claim::word(stopped)))
}
