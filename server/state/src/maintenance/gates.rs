//! The health gates: checks that keep workloads available during maintenance.
//!
//! The *cluster gate* holds if the controller manager and the scheduler have renewed their Leases
//! since Muster last restarted a control plane, and kube-proxy and CoreDNS have rolled out. A rollout
//! also needs the add-ons that were ready when it began. A node in [`Step::Verifying`] also waits
//! for its DaemonSet Pods and for its pool's health gate.
//!
//! Evictions and control plane restarts never overlap: without a controller manager, evicted Pods
//! are neither replaced nor removed from EndpointSlices.

use muster_model::{
    condition::ClusterCondition::{self, DnsReady, SchedulerReady},
    maintenance::{drain::DrainOptions, gates::DaemonPod},
};

use super::{
    SLOW_MS,
    record::{ClusterMaintenance, Cycle, Purpose, Stage},
};
use crate::{
    State,
    message::{Message, msg},
    record::{Cluster, JobState, Node, Pool},
};

/// The maximum number of DaemonSet Pods whose readiness Muster waits for after a node's
/// maintenance. The list is stored in the node's record.
const DAEMONS_MAX: usize = 64;

impl Cluster {
    /// Returns the effective options for a drain of `node`. In order of precedence, each option
    /// comes from the node's maintenance operation, the running rollout (if it updates the node),
    /// or the node's pool.
    pub fn drain_options(&self, node: &Node, cycle: &Cycle) -> DrainOptions {
        let rollout = self.maintenance.running().filter(|_| cycle.purpose == Purpose::Update);
        let fallbacks = rollout.map(|it| &it.options.drain).into_iter().chain(self.pool_of(node).map(|it| &it.drain));
        fallbacks.fold(cycle.drain.clone(), |options, fallback| options.or(fallback))
    }

    /// Returns the pool of `node`.
    pub fn pool_of(&self, node: &Node) -> Option<&Pool> {
        self.spec.pool(&node.placement()?.pool)
    }

    /// Checks whether maintenance of `node` may start while kube-proxy or CoreDNS is not ready. It
    /// may if the node has no Pods left to evict, or if the add-on's failing Pod is on this node.
    pub fn ignores_addons(&self, node: &Node) -> bool {
        let dns = self.health.conditions.get(&DnsReady);
        node.maintenance.cycle.is_some()
            || dns.is_some_and(|it| !it.status.is_healthy() && it.nodes.contains(node.label().as_str()))
            || self.maintenance.gate.addons.as_ref().is_some_and(|problem| problem.node == node.label())
    }
}

impl ClusterMaintenance {
    /// Checks whether kube-proxy and CoreDNS were ready when the leader last checked them. A check
    /// counts only if it started after the rollout last changed these add-ons.
    pub fn has_seen_addons_ready(&self) -> bool {
        let changed_ms = if self.stage() == Some(Stage::Publish) { self.moved_ms } else { self.stage_ms() };
        self.gate.addons.as_ref().is_none_or(|it| it.is_of_rollout) && self.sync_started_ms >= changed_ms
    }
}

impl Node {
    /// Checks whether the node's last maintenance job failed, and may have stopped its components.
    pub fn has_failed_restart(&self) -> bool {
        let last = self.jobs.iter().rfind(|job| job.is_maintenance());
        last.is_some_and(|job| job.state == JobState::Failed && job.kind.lock().is_some())
    }
}

impl Cycle {
    /// Records the node's DaemonSet Pods that are Ready when its drain begins. Later calls only
    /// update their container IDs, so that a container that restarts before the node reboots is not
    /// mistaken for one that started after the reboot.
    pub(super) fn note_daemons(&mut self, found: &[DaemonPod]) {
        let ready = || found.iter().filter(|pod| pod.is_ready).take(DAEMONS_MAX).cloned().collect::<Vec<_>>();
        for known in self.daemons.get_or_insert_with(ready) {
            if let Some(pod) = found.iter().find(|pod| pod.daemon_set == known.daemon_set) {
                known.container.clone_from(&pod.container);
            }
        }
    }
}

impl State {
    /// Checks whether the controller manager and the scheduler have renewed their Leases since the
    /// last control plane restart. Returns `false` while a restart is in progress.
    pub fn are_leases_renewed(&self, cluster: &Cluster) -> bool {
        cluster.maintenance.gate.leases.is_empty() && self.exclusive_job(&cluster.id).is_none()
    }

    /// Checks whether maintenance of `node` might fix an unhealthy control plane. If so, it starts
    /// without waiting for the cluster to become healthy.
    pub fn may_repair(&self, cluster: &Cluster, node: &Node, now_ms: u64) -> bool {
        if !node.is_control_plane() || self.exclusive_job(&cluster.id).is_some() {
            return false;
        }
        // For a few seconds after a successful restart, conditions still report its downtime.
        let is_settled = now_ms.saturating_sub(cluster.maintenance.gate.restarted_ms) >= SLOW_MS;
        let name = node.label();
        let is_named = cluster.health.conditions.iter().any(|(kind, condition)| {
            kind.affects_control_plane() && !condition.status.is_healthy() && condition.nodes.contains(name.as_str())
        });
        node.has_failed_restart() || (is_settled && is_named)
    }

    /// Returns a message that explains why maintenance is waiting: a control plane is restarting,
    /// or the controller manager or the scheduler has not renewed its Lease.
    pub fn lease_wait(&self, cluster: &Cluster) -> Message {
        let gate = &cluster.maintenance.gate;
        if let Some(job) = self.exclusive_job(&cluster.id) {
            return msg::control_plane_restarting(&self.nodes.get(&job.node).map(Node::label), &job.kind);
        }
        let component = |kind: &ClusterCondition| {
            if *kind == SchedulerReady { "kube-scheduler" } else { "kube-controller-manager" }
        };
        match (gate.leases.is_empty(), gate.lease_error.is_empty()) {
            (true, _) => msg::control_plane_restarts_next(),
            (false, true) => msg::leases_not_renewed(&Message::list(gate.leases.keys().map(component))),
            (false, false) => msg::leases_unreadable(&gate.lease_error),
        }
    }
}
