//! The canary and the failure allowance of every pass.
//!
//! No canary is chosen in advance. It is the first node of its group that can begin, so a node that is away holds
//! back no other. The rest of the group follows once one node has passed, and only then are failures tolerated.

use std::collections::BTreeMap;

use muster_state::{
    maintenance::{CycleView, Progress, record::Step},
    record::OperationStep,
};

use super::Agent;

/// Nodes that get the same change, and share a canary. Pools are indexes into the cluster's spec.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum CanaryGroup {
    /// The kubelets of a pool, or their conversion, in the rollout's current run.
    Kubelets(usize),
    /// The host settings of a pool, in the rollout's current run.
    HostSettings(usize),
    /// One step of a group of an operation's targets.
    Step {
        /// The operation's number.
        operation: u64,
        /// The index of the group.
        group: usize,
        /// The step.
        step: OperationStep,
    },
}

/// How far a group's canary has come.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Trial {
    /// No node has begun, except those that are stuck before their job.
    #[default]
    Untried,
    /// A node is being drained.
    Draining,
    /// A node has been given its job, which may have failed.
    Running,
    /// A node has completed the change and its health gates.
    Passed,
}

impl Trial {
    /// Returns how far a node has come whose change is made in `cycle`.
    #[must_use]
    pub fn of_cycle(cycle: CycleView, agent: Agent) -> Self {
        if !matches!(cycle.step, Step::Draining | Step::Drained) {
            Self::Running
        } else if cycle.progress == Progress::Slow || agent != Agent::Ready {
            Self::Untried
        } else {
            Self::Draining
        }
    }

    /// Checks whether another node of the group may begin.
    #[must_use]
    pub const fn admits_node(self) -> bool {
        matches!(self, Self::Untried | Self::Passed)
    }

    /// Uses one of the failures that a pool's `maxFailed` still allows, if the canary has passed and one is left.
    pub const fn tolerates_failure(self, allowance: &mut u32) -> bool {
        let is_tolerated = matches!(self, Self::Passed) && *allowance > 0;
        if is_tolerated {
            *allowance -= 1;
        }
        is_tolerated
    }
}

/// A node's part in a group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Membership {
    /// The group.
    pub group: CanaryGroup,
    /// Whether the node may be the canary. Otherwise a better one is available.
    pub is_candidate: bool,
}

/// The trials of all groups.
#[derive(Clone, Debug, Default)]
pub struct Canaries(BTreeMap<CanaryGroup, Trial>);

impl Canaries {
    /// Records that a node of `group` has come this far.
    pub fn observe(&mut self, group: CanaryGroup, trial: Trial) {
        let furthest = self.0.entry(group).or_default();
        *furthest = trial.max(*furthest);
    }

    /// Returns how far the canary of `group` has come.
    #[must_use]
    pub fn trial(&self, group: CanaryGroup) -> Trial {
        self.0.get(&group).copied().unwrap_or_default()
    }

    /// Checks whether a node may begin.
    #[must_use]
    pub fn admit(&self, member: Membership) -> bool {
        let trial = self.trial(member.group);
        trial.admits_node() && (member.is_candidate || trial == Trial::Passed)
    }
}
