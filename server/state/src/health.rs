//! What a node's phase does not tell: whether its agent is missed, and what keeps it from being
//! Ready. Derived from the records each time, and never stored.

use muster_cluster::facts::KUBELET_DOWN;
use strum::{IntoStaticStr, VariantArray};

use crate::{
    Phase, State,
    node_phase::is_no_member,
    record::{Departure, Node, StreamEnd},
};

/// Something about a node that does not end by itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq, IntoStaticStr, VariantArray)]
pub enum Trouble {
    /// A finding of its preflight report, or a Node of its name, holds its join back.
    Unfit,
    /// It has joined, and its agent says that its kubelet does not run.
    KubeletDown,
    /// It had been Ready and is not any more, for another reason.
    NotReady,
}

impl Node {
    /// How and since when its agent is missed. Nobody misses an agent that has never attached, that
    /// is locked out, or that was started only to join its machine.
    pub fn away(&self) -> Option<Departure> {
        let is_expected = !matches!(
            self.phase,
            Phase::Discovered | Phase::PendingApproval | Phase::Denied | Phase::Approved | Phase::Locked
        );
        let departure = self.departure.unwrap_or(Departure { how: StreamEnd::Unseen, at_ms: self.last_seen_ms });
        (is_expected && self.attached.is_none() && departure.how != StreamEnd::Finished).then_some(departure)
    }

    /// Whether it is Ready, and nothing makes that doubtful.
    pub fn counts_as_ready(&self) -> bool {
        self.phase == Phase::Ready && self.away().is_none() && !self.lacks_kubelet()
    }

    pub(crate) fn lacks_kubelet(&self) -> bool {
        self.preflight.as_ref().is_some_and(|report| report.finding(KUBELET_DOWN).is_some())
    }
}

impl State {
    /// What is wrong with a node, beyond what its phase says.
    pub fn trouble(&self, node: &Node) -> Option<Trouble> {
        if node.phase == Phase::Preflight {
            let has_finding = !node.preflight_passed && node.preflight.as_ref().is_some_and(|report| !report.passes());
            return (has_finding || node.finds_its_name_taken()).then_some(Trouble::Unfit);
        }
        let was_ready =
            matches!(node.phase, Phase::Ready | Phase::WaitingForNodeReady) && node.current_step().is_none();
        if was_ready && node.lacks_kubelet() && is_no_member(node).is_none() {
            return Some(Trouble::KubeletDown);
        }
        (was_ready && node.phase != Phase::Ready).then_some(Trouble::NotReady)
    }
}
