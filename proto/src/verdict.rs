//! Methods of the `Verdict` message.

use crate::admin::v1::{Node, Problem, Verdict, problem::Severity};
use crate::enrolment::v1::Phase;

/// The state of a machine, as shown on the dashboard.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum MachineState {
    /// The machine is pending approval, or has a problem other than being disconnected.
    NeedsAttention,
    /// The machine's agent is disconnected, even if only briefly.
    Disconnection,
    /// The machine is progressing towards Ready without intervention.
    Joining,
    /// The machine is Ready and its agent is connected.
    Ready,
    /// The machine was denied. It needs no attention and is not counted.
    Denied,
}

impl Verdict {
    /// Returns the severity of the worst problem, or `None` if the fleet is healthy.
    pub fn severity(&self) -> Option<Severity> {
        self.problems.first().map(Problem::severity)
    }

    /// Returns the problems that need attention, which excludes notices.
    pub fn needs(&self) -> impl Iterator<Item = &Problem> {
        self.problems.iter().filter(|problem| problem.severity() != Severity::Notice)
    }

    /// Returns the state of `node`.
    pub fn state(&self, node: &Node) -> MachineState {
        MachineState::of(node, &self.nodes_needing_attention)
    }
}

impl MachineState {
    /// Returns the state of `node`, given the sorted IDs of the machines that need attention.
    pub fn of(node: &Node, needing_attention: &[String]) -> Self {
        match node.phase() {
            _ if node.disconnected.is_some() => Self::Disconnection,
            _ if needing_attention.binary_search(&node.id).is_ok() => Self::NeedsAttention,
            Phase::Denied => Self::Denied,
            Phase::Ready => Self::Ready,
            _ => Self::Joining,
        }
    }
}
