//! The upgrade of agents (docs/admin/upgrade-agents.md). The agents verify the release, so nothing here vouches for it.

use std::{
    cmp::Ordering,
    collections::{BTreeMap, BTreeSet},
};

use muster_cluster::{
    JobArgument,
    agent_release::{self, SelfUpdate},
    artifact::ArtifactKind,
    maintenance::upgrade::Target,
};
use serde::{Deserialize, Serialize};

use super::{
    Kind,
    job_work::{JobWork, why_not_ready, why_refused},
};
use crate::{
    ClusterId, NodeId, Reason, Refusal, State,
    maintenance::passes::{Nodes, Pass},
    message::{Message, msg},
    record::{self, JobKind, Node, Operation, Outcome},
    state::Context,
};

pub(super) const WORK: JobWork = JobWork(Pass::new(Nodes::All, JobKind::UpgradeAgent));

/// The record of an open upgrade of agents.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AgentUpgrade {
    /// The version to install.
    pub version: String,
    /// One target of each architecture. The others wait until these have succeeded.
    pub canaries: BTreeSet<NodeId>,
}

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
        msg::agents_to_version(&self.nodes.len(), &muster_cluster::claim::word(&self.version))
    }

    pub(crate) fn apply(self, state: &mut State, _: Context) -> Result<(), Refusal> {
        agent_release::check_version(&self.version).map_err(|_| Refusal::invalid("version", msg::invalid_value()))?;
        for id in &self.nodes {
            let node = state.node(id)?;
            if let Some(problem) = self.problem(state, node) {
                return Err(Refusal::WrongPhase { phase: node.phase, problem: msg::detail(&node.label(), &problem) });
            }
        }
        for (cluster, nodes) in state.by_cluster(&self.nodes) {
            let (last, text) = (state.last_operation, msg::agents_to_version(&nodes.len(), &self.version));
            state.request_operation(Kind::AgentUpgrade, &cluster, nodes);
            if state.last_operation > last {
                self.begin(state, &cluster);
            }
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
        if let Some((operation, upgrade)) = state.pending_agent_upgrade(node) {
            return (upgrade.version != self.version)
                .then(|| msg::other_agent_upgrade(&upgrade.version, &operation.id()));
        }
        let is_current = agent_release::compare(&node.agent_version, &self.version).is_some_and(Ordering::is_ge);
        let is_missing = state.artifact(ArtifactKind::Agent, &self.version, &node.facts.architecture).is_none();
        why_refused(cluster, node, JobKind::UpgradeAgent)
            .or_else(|| (SelfUpdate::of(&node.facts) != SelfUpdate::Enabled).then(msg::self_update_disabled))
            .or_else(|| is_current.then(|| msg::agent_not_older(&self.version)))
            .or_else(|| is_missing.then(|| msg::agent_release_missing(&self.version)))
    }

    /// Completes the record of the cluster's newest operation.
    fn begin(&self, state: &mut State, cluster: &ClusterId) -> Option<()> {
        let mut nodes = Vec::from_iter(state.pending_nodes(state.operations.get(cluster)?.last()?));
        nodes.sort_by_cached_key(|it| {
            (it.is_control_plane(), why_not_ready(it, JobKind::UpgradeAgent).is_some(), it.label())
        });
        let first: BTreeMap<_, _> = nodes.iter().rev().map(|it| (&it.facts.architecture, it.id.clone())).collect();
        let upgrade = AgentUpgrade { version: self.version.clone(), canaries: first.into_values().collect() };
        state.operations.get_mut(cluster)?.last_mut()?.agent_upgrade = Some(Box::new(upgrade));
        Some(())
    }
}

impl Node {
    /// Checks whether the agent is replacing itself. It disconnects before and after the new agent's trial.
    pub fn is_upgrading_agent(&self) -> bool {
        self.open_jobs().any(|job| job.kind == JobKind::UpgradeAgent)
    }
}

impl Operation {
    fn canaries(&self) -> impl Iterator<Item = &record::Target> {
        self.agent_upgrade.iter().flat_map(|it| &it.canaries).filter_map(|id| self.targets.get(id))
    }

    /// Returns why `node` waits for a canary, if it does.
    pub(super) fn canary_wait(&self, node: &Node) -> Option<Message> {
        self.agent_upgrade.as_ref().filter(|it| !it.canaries.contains(&node.id))?;
        self.canaries().find(|it| it.outcome.is_none()).map(|it| msg::agent_canary_pending(&it.name))
    }

    /// Returns the operation's outcome if a canary can no longer succeed.
    pub(super) fn canary_failure(&self) -> Option<Outcome> {
        let lost = self.canaries().find(|it| !matches!(it.outcome, None | Some(Outcome::Succeeded(_))))?;
        Some(Outcome::Failed(msg::agent_canary_lost(&lost.name)))
    }
}

impl State {
    /// Returns why `operation` waits for the canary of an earlier upgrade to the same version, if it does.
    /// Otherwise a repeated request would try a failed release on further nodes.
    pub(super) fn earlier_canary_wait(&self, operation: &Operation) -> Option<Message> {
        let version = &operation.agent_upgrade.as_ref()?.version;
        let earlier = self.open_operations(&operation.cluster).filter(|it| it.number < operation.number);
        let same = earlier.filter(|it| it.agent_upgrade.as_ref().is_some_and(|it| it.version == *version));
        same.flat_map(Operation::canaries).find(|it| it.outcome.is_none()).map(|it| msg::agent_canary_pending(&it.name))
    }

    fn pending_agent_upgrade<'a>(&'a self, node: &'a Node) -> Option<(&'a Operation, &'a AgentUpgrade)> {
        self.pending_operations(node).find_map(|it| Some((it, it.agent_upgrade.as_deref()?)))
    }

    /// Returns the open operation that installs this version of the agent, if any.
    pub(crate) fn agent_upgrade_to(&self, version: &str) -> Option<&Operation> {
        self.operations.values().flatten().find(|it| it.agent_upgrade.as_ref().is_some_and(|it| it.version == version))
    }

    /// Returns the argument of the job that upgrades the agent of `node`.
    pub(super) fn agent_upgrade_argument(&self, node: &Node) -> Option<JobArgument> {
        let version = self.pending_agent_upgrade(node)?.1.version.clone();
        let files = self.artifact(ArtifactKind::Agent, &version, &node.facts.architecture)?.named_files();
        Some(JobArgument::Update(Box::new(Target { version, files, ..Target::default() })))
    }
}
