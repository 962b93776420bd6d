//! What a node shows to users. It includes the reasons why the disruption policy holds back its work.

pub(crate) mod phase;

use super::{derive_phase::lost_membership, health::NodeProblem};
use crate::{
    Phase, State,
    message::{Message, msg},
    record::Node,
};

impl State {
    /// Returns the node's health problem, if it has one that its phase does not show.
    pub fn node_problem(&self, node: &Node) -> Option<NodeProblem> {
        if node.maintenance.removal.as_ref().is_some_and(|removal| removal.is_final) {
            return None;
        }
        if node.phase == Phase::Installing {
            return self.install_status(node).is_some_and(|(_, fails)| fails).then_some(NodeProblem::InstallFailing);
        }
        if node.phase == Phase::Preflight {
            let has_finding = !node.preflight_passed && node.preflight.as_ref().is_some_and(|report| !report.passes());
            return (has_finding || node.has_name_conflict()).then_some(NodeProblem::PreflightFailing);
        }
        let was_ready =
            matches!(node.phase, Phase::Ready | Phase::WaitingForNodeReady) && node.current_step().is_none();
        if was_ready && node.lacks_kubelet() && lost_membership(node).is_none() {
            return Some(NodeProblem::KubeletDown);
        }
        (was_ready && node.phase != Phase::Ready).then_some(NodeProblem::NotReady)
    }

    /// Returns why an approved machine must not begin its join yet: it is being installed, an old Node
    /// with its name is still to be deleted, or the control-plane node that it replaces has not been
    /// removed.
    pub fn join_blocker(&self, node: &Node) -> Option<Message> {
        let place = node.placement()?;
        if let Some((why, _)) = self.install_status(node) {
            return Some(why);
        } else if node.has_left() {
            return Some(msg::node_is_being_removed());
        } else if self.clusters.get(&place.cluster)?.nodes_to_delete.contains(&place.name) {
            return Some(msg::join_waits_for_deletion());
        } else if self.clusters.get(&place.cluster)?.rotation_pass()
            == Some(crate::ca_rotation::record::RotationPass::Replace)
        {
            return self.clusters.get(&place.cluster)?.unfinished_rotation();
        }
        self.replaced_by(node).map(|old| msg::join_waits_for_removal(&old.label()))
    }
}
