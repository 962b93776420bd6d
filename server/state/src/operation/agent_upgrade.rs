//! The state of an agent's upgrade (docs/admin/upgrade-agents.md). The agents verify the release, so nothing here vouches for it.

use super::Kind;
use crate::{
    State,
    record::{JobKind, Node, Operation},
};

impl Node {
    /// Checks whether the agent is replacing itself. It disconnects before and after the new agent's trial.
    pub fn is_upgrading_agent(&self) -> bool {
        self.open_jobs().any(|job| job.kind == JobKind::UpgradeAgent)
    }
}

impl Operation {
    /// Returns the version that the operation installs, if it is an open upgrade of agents.
    pub(crate) fn agent_version(&self) -> Option<&str> {
        self.groups.first().filter(|_| self.kind == Kind::AgentUpgrade).map(|group| group.input.version.as_str())
    }
}

impl State {
    /// Returns the open operation that installs this version of the agent, if any.
    pub(crate) fn agent_upgrade_to(&self, version: &str) -> Option<&Operation> {
        self.operations.values().flatten().find(|operation| operation.agent_version() == Some(version))
    }
}
