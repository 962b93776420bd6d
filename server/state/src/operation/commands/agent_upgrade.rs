//! The command that upgrades agents.

use std::{cmp::Ordering, collections::BTreeSet};

use muster_model::{
    agent_release::{self, SelfUpdate},
    artifact::ArtifactKind,
    maintenance::{drain::DrainOptions, upgrade::Target},
};
use serde::{Deserialize, Serialize};

use crate::{
    NodeId, Reason, Refusal, State,
    message::{Message, msg},
    operation::{Kind, policy::why_refused},
    record::Node,
    state::Context,
};

/// Upgrades the agents of nodes to an uploaded release. The command applies to all given nodes or to none.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct UpgradeAgents {
    /// The target nodes, which may be of several clusters.
    pub nodes: BTreeSet<NodeId>,
    /// The name of the release's artifacts.
    pub version: String,
}

impl UpgradeAgents {
    pub(crate) fn describe(&self) -> Message {
        msg::agents_to_version(&self.nodes.len(), &muster_model::claim::word(&self.version))
    }

    pub(crate) fn apply(self, state: &mut State, _: Context) -> Result<(), Refusal> {
        agent_release::check_version(&self.version).map_err(|_| Refusal::invalid("version", msg::invalid_value()))?;
        for id in &self.nodes {
            let node = state.node(id)?;
            if let Some(problem) = self.problem(state, node) {
                return Err(Refusal::WrongPhase { phase: node.phase, problem: msg::detail(&node.label(), &problem) });
            }
        }
        state.request_steps(Kind::AgentUpgrade, &self.nodes, &DrainOptions::default(), |state, _, node| {
            let architecture = &node.facts.architecture;
            let release = state.artifact(ArtifactKind::Agent, &self.version, architecture);
            let files = release.map(|release| release.named_files()).unwrap_or_default();
            (architecture.clone(), Target { version: self.version.clone(), files, ..Target::default() })
        });
        for (cluster, nodes) in state.by_cluster(&self.nodes) {
            let text = msg::agents_to_version(&nodes.len(), &self.version);
            state.event(
                false,
                Reason::MaintenanceRequested,
                msg::maintenance_requested(&text),
                Some(cluster.clone()),
                None,
            );
            state.record_maintenance_progress(&cluster);
            state.refresh_cluster(&cluster);
        }
        Ok(())
    }

    fn problem(&self, state: &State, node: &Node) -> Option<Message> {
        let Some(cluster) = node.placement().and_then(|place| state.clusters.get(&place.cluster)) else {
            return Some(msg::node_has_no_cluster());
        };
        if let Some((operation, version)) =
            state.pending_operations(node).find_map(|it| Some((it, it.agent_version()?)))
        {
            return (version != self.version).then(|| msg::other_agent_upgrade(&version, &operation.id()));
        }
        let is_current = agent_release::compare(&node.agent_version, &self.version).is_some_and(Ordering::is_ge);
        let is_missing = state.artifact(ArtifactKind::Agent, &self.version, &node.facts.architecture).is_none();
        why_refused(cluster, node, Kind::AgentUpgrade)
            .or_else(|| (SelfUpdate::of(&node.facts) != SelfUpdate::Enabled).then(msg::self_update_disabled))
            .or_else(|| is_current.then(|| msg::agent_not_older(&self.version)))
            .or_else(|| is_missing.then(|| msg::agent_release_missing(&self.version)))
    }
}
