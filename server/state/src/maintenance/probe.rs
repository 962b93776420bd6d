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
    NodeId, State,
    conflict::NewWork,
    message::{Message, msg},
    record::{Cluster, Node},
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
    pub(crate) fn probe_id(&self) -> Option<u64> {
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
    pub(crate) fn sandbox_image(&self) -> &str {
        self.preflight.as_ref().map_or("", |report| &report.sandbox_image)
    }
}

impl State {
    /// Returns the probe Pods that must exist in the cluster now.
    pub fn probe_pods(&self, cluster: &Cluster) -> Vec<ProbePod> {
        let pod = |node: &Node| {
            let cycle = node.maintenance.cycle.as_ref().filter(|_| node.maintenance.failure.is_none())?;
            let (id, is_pending) = (cycle.probe_id()?, cycle.awaits_probe());
            let (node_name, image) = (node.label(), node.sandbox_image().to_owned());
            Some(ProbePod { node: node.id.clone(), node_name, image, id, is_pending })
        };
        self.nodes_of(&cluster.id).filter(|_| NewWork::NodeSync.may_start(cluster, None)).filter_map(pod).collect()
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
