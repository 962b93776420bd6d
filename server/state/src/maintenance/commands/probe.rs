//! Starts the probe gate, and records its result.

use muster_model::JobArgument;
use serde::{Deserialize, Serialize};

use crate::{
    Change, NodeId, Reason, Refusal, State,
    maintenance::{
        probe::Probe,
        record::{Cycle, Purpose},
    },
    message::{Message, msg},
    record::{JobKind, Node},
    state::Context,
};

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
            if let Some(JobArgument::Update(target)) = cycle.work.as_mut().map(|work| &mut work.argument) {
                target.probe = probe == Probe::Passed;
            }
            cycle.probe = Some(probe);
        }
        self.changes.push(Change::Node(id.clone()));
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
