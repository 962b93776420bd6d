//! The probe gate: the first updated node of each pool must start a new Pod
//! (docs/clusters/drain-reboot.md).
//!
//! The leader creates a probe Pod on the drained node. If that Pod starts, the `update-kubelet` job
//! deletes it after the update, the leader creates it again, and the job rolls back unless it starts
//! again. A patch's jobs run the same checks, but have nothing to roll back to. After a patch or an upgrade by a
//! reboot, the health gates wait for another Pod. New host settings need no drain, so their job waits for the first Pod itself.

use muster_model::maintenance::gates::{PROBE_LABEL, PROBE_NAMESPACE, PodSelector};
use serde::{Deserialize, Serialize};

use super::record::{Cycle, Purpose, Step};
use crate::{
    NodeId, State,
    conflict::NewWork,
    message::{Message, msg},
    record::{Cluster, JobKind, Node},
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
    /// Whether the node's job also tests the network, for which the Pod needs a peer.
    pub tests_network: bool,
}

impl Cycle {
    /// Returns the [`ProbePod::id`] of the Pod that this step needs, if it needs one.
    pub(crate) fn probe_id(&self) -> Option<u64> {
        let is_step = matches!(self.purpose, Purpose::Operation(_));
        let is_verified_later = is_step || self.boot_id.is_some();
        match (self.probe.as_ref().filter(|_| is_step || self.purpose == Purpose::Update)?, self.step) {
            (Probe::Pending | Probe::Passed, Step::Drained) => Some(self.began_ms),
            (Probe::Passed, Step::Working) if is_step || !is_verified_later => Some(self.began_ms),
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
    /// Returns the image of the node's Pod sandboxes, or an empty string if its agent has not reported one.
    pub fn sandbox_image(&self) -> &str {
        self.preflight.as_ref().map_or("", |report| &report.sandbox_image)
    }

    /// Returns the probe Pod that the node's cycle or its update of host settings needs now.
    fn probe_pod(&self) -> Option<ProbePod> {
        let pod = |id| ProbePod {
            node: self.id.clone(),
            node_name: self.label(),
            image: self.sandbox_image().to_owned(),
            id,
            is_pending: false,
            tests_network: true,
        };
        if let Some(job) = self.maintenance_job().filter(|job| job.kind == JobKind::UpdateHost) {
            return job.argument().update_target()?.probe.then(|| pod(job.created_ms));
        }
        let cycle = self.maintenance.cycle.as_ref().filter(|_| self.maintenance.failure.is_none())?;
        let tests_network = cycle.step != Step::Verifying;
        Some(ProbePod { is_pending: cycle.awaits_probe(), tests_network, ..pod(cycle.probe_id()?) })
    }
}

impl State {
    /// Returns the probe Pods that must exist in the cluster now.
    pub fn probe_pods(&self, cluster: &Cluster) -> Vec<ProbePod> {
        self.active_nodes_of(&cluster.id)
            .filter(|_| NewWork::NodeSync.may_start(cluster, None))
            .filter_map(Node::probe_pod)
            .collect()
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
