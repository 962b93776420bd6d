//! The health gates: checks that keep workloads available during maintenance.
//!
//! The *cluster gate* holds if the controller manager and the scheduler have renewed their Leases
//! since Muster last restarted a control plane, and kube-proxy and CoreDNS have rolled out. A rollout
//! also needs the add-ons that were ready when it began. A node in [`Step::Verifying`] also waits
//! for its DaemonSet Pods and for its pool's health gate.
//!
//! Evictions and control plane restarts never overlap: without a controller manager, evicted Pods
//! are neither replaced nor removed from EndpointSlices.

use std::collections::{BTreeMap, BTreeSet};

use muster_model::{
    condition::{
        ClusterCondition::{self, ControllerManagerReady, DnsReady, SchedulerReady},
        ConditionStatus::NotApplicable,
    },
    maintenance::{
        drain::{DrainOptions, Drained},
        gates::{AddonProblem, DaemonPod, Lease},
    },
};

use super::{
    SLOW_MS,
    record::{ClusterMaintenance, Cycle, Purpose, Stage, Step},
};
use crate::{
    Change, ClusterId, NodeId, NodeName, Reason, State,
    disruption::{Disruption, Override},
    limits,
    message::{Message, ToMessage, msg},
    record::{Cluster, Job, JobState, LockKind, Node, Pool},
};

/// The maximum number of DaemonSet Pods whose readiness Muster waits for after a node's
/// maintenance. The list is stored in the node's record.
const DAEMONS_MAX: usize = 64;
/// The maximum number of stored Nodes with a DNS replica. One of them keeps serving, so more would only slow a rollout.
const DNS_NODES_MAX: usize = 4;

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
        let name = node.label();
        let dns = self.health.conditions.get(&DnsReady);
        node.maintenance.cycle.is_some()
            || dns.is_some_and(|it| !it.status.is_healthy() && it.nodes.contains(name.as_str()))
            || self.maintenance.gate.addons.as_ref().is_some_and(|problem| problem.node == name)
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

    /// Checks whether `node` is being drained, and its Pods may be evicted now. Every eviction passes
    /// this check, however its cycle has returned to the drain.
    pub fn may_evict(&self, cluster: &Cluster, node: &Node, now_ms: u64) -> bool {
        let own = &node.maintenance;
        own.cycle.as_ref().is_some_and(|cycle| {
            cycle.step == Step::Draining
                && own.failure.is_none()
                && self.blocker(node, Disruption::Evict, &[Override::Started], now_ms).is_none()
                && (cycle.now || self.are_leases_renewed(cluster) || self.may_repair(cluster, node, now_ms))
        })
    }

    /// Checks whether a drain is making progress, so that no control plane should be restarted now.
    pub fn is_evicting(&self, cluster: &Cluster, now_ms: u64) -> bool {
        self.nodes_of(&cluster.id).any(|node| {
            self.may_evict(cluster, node, now_ms)
                && node.maintenance.cycle.as_ref().is_some_and(|it| !it.is_slow(now_ms))
        })
    }

    /// If the finished `job` may have restarted a control plane, blocks further maintenance until
    /// the controller manager and the scheduler have renewed their Leases.
    pub(crate) fn note_restart(&mut self, job: &Job) {
        let restarts = |node: &&Node| node.is_control_plane() && job.kind.lock() == Some(LockKind::ControlPlane);
        let place = self.nodes.get(&job.node).filter(restarts).and_then(Node::placement);
        if let Some(cluster) = place.map(|place| place.cluster.clone()) {
            self.await_leases(&cluster);
        }
    }

    /// Blocks further maintenance until the controller manager and the scheduler have renewed their Leases.
    pub(crate) fn await_leases(&mut self, id: &ClusterId) {
        let Some(cluster) = self.clusters.get_mut(id) else { return };
        let record = &mut cluster.maintenance;
        record.gate.restarted_ms = self.now_ms;
        record.gate.leases = [(ControllerManagerReady, None), (SchedulerReady, None)].into();
        // The restart explains the failed syncs, so their backoff would only delay the next node.
        record.failures = 0;
        self.changes.push(Change::Cluster(cluster.id.clone()));
    }

    /// Records the state of the add-ons and of the controller manager and scheduler Leases, as
    /// observed in a node sync that started at `started_ms`.
    pub(super) fn note_gate(&mut self, id: &ClusterId, found: &Drained, started_ms: u64) {
        let Some(cluster) = self.clusters.get_mut(id) else { return };
        let gate = &mut cluster.maintenance.gate;
        gate.dns_nodes =
            found.dns_nodes.iter().take(DNS_NODES_MAX).map(|it| limits::clip_to(it, limits::CLAIM_MAX)).collect();
        gate.dns_wait = found.dns_wait.as_deref().map(|why| Message::from(limits::clip(why))).unwrap_or_default();
        gate.addons = found.addons.as_ref().map(|problem| AddonProblem {
            message: limits::clip(&problem.message),
            node: limits::clip_to(&problem.node, limits::CLAIM_MAX),
            ..*problem
        });
        let Some(result) = found.leases.as_ref().filter(|_| started_ms >= gate.restarted_ms) else { return };
        gate.lease_error = result.as_ref().err().map(|why| Message::from(why.as_str())).unwrap_or_default();
        let before = gate.leases.clone();
        let conditions = &cluster.health.conditions;
        gate.leases.retain(|kind, _| conditions.get(kind).is_none_or(|it| it.status != NotApplicable));
        result.iter().for_each(|leases| remove_renewed(&mut gate.leases, leases));
        if gate.leases == before {
            return;
        }
        let is_renewed = gate.leases.is_empty();
        cluster.maintenance.moved_ms = self.now_ms;
        if is_renewed {
            self.resume_verifications(id);
        }
    }

    /// Makes the health checks due that have waited for the controller manager and the scheduler to
    /// renew their Leases.
    fn resume_verifications(&mut self, cluster: &ClusterId) {
        let waiting = self.nodes_of(cluster).filter(|node| node.maintenance.cycle.is_some());
        for id in waiting.map(|node| node.id.clone()).collect::<Vec<NodeId>>() {
            let cycle = self.nodes.get_mut(&id).and_then(|node| node.maintenance.cycle.as_mut());
            if let Some(cycle) = cycle.filter(|cycle| cycle.step == Step::Verifying) {
                cycle.sync_ms = 0;
                self.changes.push(Change::Node(id));
            }
        }
    }

    /// Stops or restarts the clock of each drain that the current command has suspended or resumed,
    /// according to [`Self::may_evict`]. Suspended time neither makes a drain slow nor counts towards
    /// its timeout.
    pub(crate) fn track_drain_suspensions(&mut self) {
        let (mut clusters, mut workers) = (BTreeSet::<&ClusterId>::new(), Vec::<&Node>::new());
        for change in &self.changes {
            if let Change::Cluster(id) = change {
                clusters.insert(id);
            } else if let Change::Node(id) = change
                && let Some(node) = self.nodes.get(id)
            {
                // A control plane's job can suspend the drains of other nodes.
                match node.placement().filter(|_| node.is_control_plane()) {
                    Some(place) => _ = clusters.insert(&place.cluster),
                    None => workers.push(node),
                }
            }
        }
        let toggled = clusters.into_iter().flat_map(|id| self.nodes_of(id)).chain(workers).filter_map(|node| {
            let cycle = node.maintenance.cycle.as_ref().filter(|cycle| cycle.step == Step::Draining)?;
            let is_suspended = !self.may_evict(self.clusters.get(&node.placement()?.cluster)?, node, self.now_ms);
            (is_suspended != cycle.suspended_ms.is_some()).then(|| node.id.clone())
        });
        let toggled: BTreeSet<NodeId> = toggled.collect();
        for id in toggled {
            if let Some(cycle) = self.nodes.get_mut(&id).and_then(|node| node.maintenance.cycle.as_mut()) {
                match cycle.suspended_ms.take() {
                    Some(since_ms) => cycle.step_ms += self.now_ms.saturating_sub(since_ms),
                    None => cycle.suspended_ms = Some(self.now_ms),
                }
                self.changes.push(Change::Node(id));
            }
        }
    }

    /// Records the result of the health checks that follow a node's maintenance. `pod` names a Pod
    /// that is not Ready yet, if there is one.
    pub(super) fn note_verification(&mut self, cluster: &ClusterId, id: &NodeId, pod: Option<&str>) {
        let now_ms = self.now_ms;
        let (Some(cluster), Some(node)) = (self.clusters.get(cluster), self.nodes.get(id)) else { return };
        let delay = cluster.pool_of(node).map(|pool| pool.health_gate.delay).unwrap_or_default();
        // The removal that would repair the add-on may need this node's place in the budget.
        let is_leaving = |name: &str| {
            let other = NodeName::parse(name).ok().and_then(|name| self.node_named(&cluster.id, &name));
            other.is_some_and(|other| other.maintenance.removal.is_some())
        };
        let is_updating = node.maintenance.cycle.as_ref().is_some_and(|cycle| cycle.purpose == Purpose::Update);
        let applies = |it: &&AddonProblem| !is_leaving(&it.node) && (is_updating || !it.is_of_rollout);
        let addons = cluster.maintenance.gate.addons.as_ref().filter(applies);
        let of_addons = addons.map(|problem| problem.message.to_message());
        let of_cluster = if self.are_leases_renewed(cluster) { of_addons } else { Some(self.lease_wait(cluster)) };
        let cycle = self.nodes.get_mut(id).and_then(|node| node.maintenance.cycle.as_mut());
        let Some(cycle) = cycle.filter(|cycle| cycle.step == Step::Verifying) else { return };
        self.changes.push(Change::Node(id.clone()));
        cycle.sync_ms = now_ms;
        // Only the node's own Pods restart the delay. Other nodes' maintenance closes the cluster gate.
        cycle.healthy_ms = cycle.healthy_ms.filter(|_| pod.is_none());
        if let Some(why) = pod.map(Message::from).or(of_cluster) {
            cycle.waits_for = msg::health_gate(&why);
            if now_ms.saturating_sub(cycle.step_ms) >= SLOW_MS && !std::mem::replace(&mut cycle.is_wait_reported, true)
            {
                let text = cycle.waits_for.clone();
                self.node_event(true, Reason::MaintenanceWaiting, text, id);
            }
        } else if now_ms.saturating_sub(*cycle.healthy_ms.get_or_insert(now_ms)) < delay.as_millis() {
            cycle.waits_for = msg::health_gate(&msg::health_gate_delay(&delay.to_string()));
        } else {
            self.end_cycle(id);
        }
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

/// Removes from `pending` each Lease that was renewed: it has a holder and has changed since it was
/// first observed. One observation is not enough, because it may show a renewal from before the
/// control plane restarted.
fn remove_renewed(pending: &mut BTreeMap<ClusterCondition, Option<Lease>>, found: &BTreeMap<ClusterCondition, Lease>) {
    pending.retain(|kind, first| {
        let Some(lease) = found.get(kind) else { return true };
        let has_changed = *first.get_or_insert_with(|| lease.clone()) != *lease;
        match lease {
            Lease::NotUsed => false,
            Lease::Free => true,
            Lease::Held(_) => !has_changed,
        }
    });
}
