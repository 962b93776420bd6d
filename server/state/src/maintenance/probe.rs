//! The probe gate: the first updated node of each pool must start a new Pod
//! (docs/clusters/drain-reboot.md).
//!
//! The leader creates a probe Pod on the drained node. If that Pod starts, the `update-kubelet` job
//! deletes it after the update, the leader creates it again, and the job rolls back unless it starts
//! again. A node that is patched or upgrades by a reboot has nothing to roll back to, so its health gates
//! wait for the second Pod instead.

use muster_model::maintenance::gates::{PROBE_LABEL, PROBE_NAMESPACE, PodSelector};
use serde::{Deserialize, Serialize};

use super::record::{Cycle, Purpose, Step};
use crate::{
    Change, NodeId, Reason, Refusal, State,
    message::{Message, msg},
    record::{Cluster, JobKind, Node},
    state::Context,
};

/// The result of the probe before a node's update.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Probe {
    /// The node has not started a probe Pod yet. Its update waits.
    Pending,
    /// The node has started a probe Pod, and must start another one after its update.
    Passed,
    /// The gate cannot run for this reason, so the update proceeds without it.
    Unavailable(Message),
}

/// A probe Pod that must exist now.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProbePod {
    /// The ID of the node.
    pub node: NodeId,
    /// The name of the node.
    pub node_name: String,
    /// The node's sandbox image.
    pub image: String,
    /// The value of the Pod's [`PROBE_LABEL`]. A Pod with another value is left from an earlier probe.
    pub id: u64,
    /// Whether the update waits for a [`RecordProbe`] with this Pod's result.
    pub is_pending: bool,
}

impl Cycle {
    /// Returns the [`ProbePod::id`] of the Pod that this step needs, if it needs one.
    fn probe_id(&self) -> Option<u64> {
        let is_step = matches!(self.purpose, Purpose::Operation(_));
        let is_verified_later = is_step || self.boot_id.is_some();
        match (self.probe.as_ref().filter(|_| is_step || self.purpose == Purpose::Update)?, self.step) {
            (Probe::Pending | Probe::Passed, Step::Drained) => Some(self.began_ms),
            (Probe::Passed, Step::Working) if !is_verified_later => Some(self.began_ms),
            (Probe::Passed, Step::Verifying) if is_verified_later => Some(self.step_ms),
            _ => None,
        }
    }

    /// Checks whether the node's update waits for the result of its first probe Pod.
    pub fn awaits_probe(&self) -> bool {
        self.probe == Some(Probe::Pending) && self.probe_id().is_some()
    }

    /// Returns the selector of the probe Pod that the node's health gates wait for, if there is one.
    pub fn probe_selector(&self) -> Option<PodSelector> {
        let selector = format!("{PROBE_LABEL}={}", self.probe_id()?).try_into().ok()?;
        Some(PodSelector { namespace: PROBE_NAMESPACE.to_owned(), selector })
    }
}

impl Node {
    fn sandbox_image(&self) -> &str {
        self.preflight.as_ref().map_or("", |report| &report.sandbox_image)
    }
}

impl State {
    /// Makes the update or patch that has just begun on node `id` wait for a probe, unless its pool has turned
    /// the gate off, or already has an updated node.
    pub(crate) fn begin_probe(&mut self, id: &NodeId) {
        let Some(node) = self.nodes.get(id) else { return };
        let Some(cluster) = node.placement().and_then(|place| self.clusters.get(&place.cluster)) else { return };
        let Some(pool) = cluster.pool_of(node) else { return };
        let is_updated = |other: &Node| {
            other.placement().is_some_and(|place| place.pool == pool.name)
                && cluster.maintenance.running().is_some_and(|it| other.has_done(it, JobKind::UpdateKubelet))
                && other.maintenance.cycle.as_ref().is_none_or(|cycle| cycle.purpose != Purpose::Update)
        };
        // A simulated machine has no container runtime.
        let is_simulated = node.simulated && node.sandbox_image().is_empty();
        if pool.health_gate.probe == Some(false) || is_simulated || self.nodes_of(&cluster.id).any(is_updated) {
            return;
        }
        let has_image = !node.sandbox_image().is_empty();
        self.set_probe(id, if has_image { Probe::Pending } else { Probe::Unavailable(msg::sandbox_image_unknown()) });
    }

    fn set_probe(&mut self, id: &NodeId, probe: Probe) {
        if let Probe::Unavailable(why) = &probe {
            self.node_event(true, Reason::MaintenanceWaiting, msg::probe_unavailable(why), id);
        }
        if let Some(cycle) = self.nodes.get_mut(id).and_then(|node| node.maintenance.cycle.as_mut()) {
            cycle.probe = Some(probe);
        }
        self.changes.push(Change::Node(id.clone()));
    }

    /// Returns the probe Pods that must exist in the cluster now.
    pub fn probe_pods(&self, cluster: &Cluster) -> Vec<ProbePod> {
        let pod = |node: &Node| {
            let cycle = node.maintenance.cycle.as_ref().filter(|_| node.maintenance.failure.is_none())?;
            let (id, is_pending) = (cycle.probe_id()?, cycle.awaits_probe());
            let (node_name, image) = (node.label(), node.sandbox_image().to_owned());
            Some(ProbePod { node: node.id.clone(), node_name, image, id, is_pending })
        };
        self.nodes_of(&cluster.id).filter(|_| !cluster.has_changed_data()).filter_map(pod).collect()
    }

    /// Returns a warning if the cluster's running or last rollout updated a node without the gate.
    pub fn probe_warning(&self, cluster: &Cluster) -> Option<Message> {
        let began_ms = cluster.maintenance.rollout.as_ref()?.began_ms;
        self.nodes_of(&cluster.id).find_map(|node| {
            let cycles = node.maintenance.cycle.iter().chain(&node.maintenance.last);
            cycles.filter(|cycle| cycle.began_ms >= began_ms).find_map(|cycle| match cycle.probe.as_ref()? {
                Probe::Unavailable(why) => Some(msg::detail(&node.label(), &msg::probe_unavailable(why))),
                Probe::Pending | Probe::Passed => None,
            })
        })
    }
}

/// Records the result of the probe before a node's update. Ignored unless the update waits for it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RecordProbe {
    /// The node.
    pub node: NodeId,
    /// The [`ProbePod::id`].
    pub id: u64,
    /// Success, or why the Pod could not be created or did not start.
    pub result: Result<(), String>,
}

impl RecordProbe {
    pub(crate) fn apply(self, state: &mut State, _: Context) -> Result<(), Refusal> {
        let node = state.node(&self.node)?;
        let is_awaited = |cycle: &Cycle| cycle.awaits_probe() && cycle.probe_id() == Some(self.id);
        let place = node.placement().filter(|_| node.maintenance.cycle.as_ref().is_some_and(is_awaited));
        let Some(cluster) = place.map(|place| place.cluster.clone()) else { return Ok(()) };
        let unavailable = |why: String| Probe::Unavailable(Message::from(why.as_str()));
        state.set_probe(&self.node, self.result.map_or_else(unavailable, |()| Probe::Passed));
        state.record_maintenance_progress(&cluster);
        Ok(())
    }
}
