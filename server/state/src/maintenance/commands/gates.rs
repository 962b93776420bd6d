//! Records what the leader has observed of the health gates.

use std::collections::{BTreeMap, BTreeSet};

use muster_model::{
    JobKind,
    condition::{
        ClusterCondition::{self, ControllerManagerReady, DnsReady, SchedulerReady},
        ConditionStatus::NotApplicable,
    },
    maintenance::{
        drain::Drained,
        gates::{AddonProblem, Lease},
    },
};

use crate::{
    Change, ClusterId, NodeId, NodeName, Reason, State, limits,
    maintenance::{
        SLOW_MS,
        record::{Purpose, Step},
    },
    message::{Message, ToMessage, msg},
    record::{Cluster, Job, LockKind, Node},
};

/// The maximum number of stored Nodes with a DNS replica. One of them keeps serving, so more would only slow a rollout.
const DNS_NODES_MAX: usize = 4;

impl State {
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
    pub(crate) fn note_gate(&mut self, id: &ClusterId, found: &Drained, started_ms: u64) {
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
        let waiting = self.active_nodes_of(cluster).filter(|node| node.maintenance.cycle.is_some());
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
        let toggled = clusters.into_iter().flat_map(|id| self.active_nodes_of(id)).chain(workers).filter_map(|node| {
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

    /// Checks whether the add-on fails only on other nodes than `updated`, whose kubelets the rollout has yet to
    /// update. That update may be the repair, and needs this node's place in the budget.
    fn may_update_repair(&self, cluster: &Cluster, updated: &Node, problem: &AddonProblem) -> bool {
        let awaits_update = |name: &str| {
            let other = NodeName::parse(name).ok().and_then(|name| self.node_named(&cluster.id, &name));
            other.is_some_and(|it| it.id != updated.id && cluster.needs_of(it).contains(JobKind::UpdateKubelet))
        };
        let dns = cluster.health.conditions.get(&DnsReady).filter(|it| !it.status.is_healthy() && !it.nodes.is_empty());
        let is_dns_waiting = dns.is_some_and(|it| it.nodes.iter().all(|name| awaits_update(name)));
        problem.is_failing && (awaits_update(&problem.node) || is_dns_waiting)
    }

    /// Records the result of the health checks that follow a node's maintenance. `pod` names a Pod
    /// that is not Ready yet, if there is one.
    pub(crate) fn note_verification(&mut self, cluster: &ClusterId, id: &NodeId, pod: Option<&str>) {
        let now_ms = self.now_ms;
        let (Some(cluster), Some(node)) = (self.clusters.get(cluster), self.nodes.get(id)) else { return };
        let delay = cluster.pool_of(node).map(|pool| pool.health_gate.delay).unwrap_or_default();
        // The removal that would repair the add-on may need this node's place in the budget.
        let is_leaving = |name: &str| {
            let other = NodeName::parse(name).ok().and_then(|name| self.node_named(&cluster.id, &name));
            other.is_some_and(|other| other.maintenance.removal.is_some())
        };
        let is_updating = node.maintenance.cycle.as_ref().is_some_and(|cycle| cycle.purpose == Purpose::Update);
        let applies = |it: &&AddonProblem| {
            !is_leaving(&it.node) && (is_updating || !it.is_of_rollout) && !self.may_update_repair(cluster, node, it)
        };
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
