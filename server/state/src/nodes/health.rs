//! Node health beyond the phase: whether the agent is unexpectedly disconnected, and why the node
//! is not Ready. Always derived from the records, never stored.

use muster_model::facts::KUBELET_DOWN;
use strum::{IntoStaticStr, VariantArray};

use crate::{
    Phase,
    record::{Disconnection, Node, StreamEnd},
};

/// A node problem that does not resolve without intervention.
#[derive(Clone, Copy, Debug, PartialEq, Eq, IntoStaticStr, VariantArray)]
pub enum NodeProblem {
    /// A preflight finding, or an existing Node with the same name, blocks the join.
    PreflightFailing,
    /// The node has joined, but its agent reports that the kubelet is not running.
    KubeletDown,
    /// The node was Ready and no longer is, for a reason other than a stopped kubelet.
    NotReady,
    /// An install job has failed, or cannot start until a user acts.
    InstallFailing,
}

impl Node {
    /// Returns how and when the node's agent disconnected, if the disconnection is unexpected.
    /// Returns `None` if the agent has never connected or ran only to join its machine, or if the
    /// node is denied or locked (quarantined).
    pub fn disconnection(&self) -> Option<Disconnection> {
        let is_expected = !matches!(
            self.phase,
            Phase::Discovered | Phase::PendingApproval | Phase::Denied | Phase::Approved | Phase::Locked
        );
        let departure = self.departure.unwrap_or(Disconnection { how: StreamEnd::Unseen, at_ms: self.last_seen_ms });
        (is_expected && self.attached.is_none() && departure.how != StreamEnd::Finished).then_some(departure)
    }

    /// Checks whether the node is Ready, its agent is not unexpectedly disconnected, and its
    /// kubelet is running.
    pub fn counts_as_ready(&self) -> bool {
        self.phase == Phase::Ready && self.disconnection().is_none() && !self.lacks_kubelet()
    }

    pub(crate) fn lacks_kubelet(&self) -> bool {
        self.preflight.as_ref().is_some_and(|report| report.finding(KUBELET_DOWN).is_some())
    }
}
