use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::{
    ClusterId, NodeId, Reason, Refusal, State,
    maintenance::MAINTENANCE_JOB_KINDS,
    record::{
        Node,
        maintenance::{MaintenanceRequest, Purpose, Step, Turn},
    },
    state::Context,
};

/// The maximum number of node names listed in an event or an audit record. The rest are only
/// counted.
const NAMES_MAX: usize = 20;

/// Drains, reboots or uncordons nodes, or excludes them from an upgrade. The command applies to all
/// given nodes or to none.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct MaintainNodes {
    /// The target nodes.
    pub nodes: BTreeSet<NodeId>,
    /// The action to perform on each node.
    pub action: NodeAction,
    /// Whether to also evict Pods that have no controller.
    pub force: bool,
    /// Whether to start immediately, ignoring the pool's budget, pauses and failures of other
    /// nodes.
    pub now: bool,
}

/// A maintenance action that a user can request for a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, strum::Display)]
#[strum(serialize_all = "lowercase")]
pub enum NodeAction {
    /// Cordons the node and evicts its Pods. The node stays cordoned.
    Drain,
    /// Drains and reboots the node, then uncordons it unless it was already drained.
    Reboot,
    /// Cancels a drain or a reboot, and removes Muster's cordon.
    Uncordon,
    /// Excludes a worker from the running upgrade, and from its pool's budget until the upgrade
    /// ends.
    Skip,
}

impl MaintainNodes {
    pub(super) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        for id in &self.nodes {
            let node = state.node(id)?;
            if let Some(problem) = self.problem(state, node) {
                return Err(Refusal::WrongPhase { phase: node.phase, problem: format!("{}: {problem}", node.label()) });
            }
        }
        let (text, mut clusters) =
            (format!("a user requested to {}", self.describe(state)), BTreeSet::<ClusterId>::new());
        for id in &self.nodes {
            let Some(node) = state.nodes.get_mut(id) else { continue };
            let Some(cluster) = node.placement().and_then(|place| state.clusters.get(&place.cluster)) else { continue };
            self.apply_to_node(node, cluster.maintenance.running().map_or(0, |upgrade| upgrade.number), context.now_ms);
            clusters.insert(cluster.id.clone());
            state.refresh_node(id);
        }
        let only = self.nodes.first().filter(|_| self.nodes.len() == 1);
        for cluster in clusters {
            state.event(false, Reason::MaintenanceAsked, text.clone(), Some(cluster.clone()), only.cloned());
            state.record_maintenance_progress(&cluster);
            state.refresh_cluster(&cluster);
        }
        Ok(())
    }

    fn problem(&self, state: &State, node: &Node) -> Option<&'static str> {
        let Some(cluster) = node.placement().and_then(|place| state.clusters.get(&place.cluster)) else {
            return Some("it does not belong to a cluster");
        };
        let (own, is_upgraded) = (&node.maintenance, cluster.maintenance.running().is_some());
        let is_at_job =
            node.attached.is_some() && node.maintenance_job().is_some_and(|job| job.kind.permit().is_some());
        let is_upgrades = |turn: &Turn| turn.purpose == Purpose::Upgrade && turn.step != Step::Uncordoning;
        let is_known = MAINTENANCE_JOB_KINDS.iter().all(|kind| node.job_kinds.contains(*kind));
        let problem = match self.action {
            NodeAction::Skip if !is_upgraded => "its cluster is not being upgraded",
            NodeAction::Skip if node.is_control_plane() => {
                "a control plane cannot be skipped: repair it, or remove it as described in \
                 docs/clusters/replace-control-plane.md"
            }
            NodeAction::Skip | NodeAction::Uncordon if is_at_job => "its job is running and cannot be interrupted",
            NodeAction::Skip => return None,
            NodeAction::Uncordon if is_upgraded && own.turn.as_ref().is_some_and(is_upgrades) => {
                "it is being upgraded: use `muster node skip` to exclude a worker"
            }
            _ if !node.has_joined() && own.turn.is_none() => "it has not joined",
            NodeAction::Reboot if !is_known => "its agent is too old: install a newer one",
            NodeAction::Reboot if node.facts.ephemeral_state && node.is_control_plane() => {
                "it is a diskless control plane and would lose its etcd member"
            }
            NodeAction::Reboot | NodeAction::Drain if own.failure.is_some() => {
                "its last job failed: run `muster node retry` first"
            }
            NodeAction::Drain | NodeAction::Reboot | NodeAction::Uncordon => return None,
        };
        Some(problem)
    }

    fn apply_to_node(&self, node: &mut Node, upgrade: u64, now_ms: u64) {
        let is_away = node.attached.is_none();
        let (own, force, now) = (&mut node.maintenance, self.force, self.now);
        let is_rebooting = |turn: &Turn| turn.purpose == Purpose::Reboot && turn.step != Step::Uncordoning;
        match (self.action, &mut own.turn) {
            (NodeAction::Drain, Some(turn)) if turn.step != Step::Uncordoning => {
                (turn.stays, turn.force) = (true, turn.force || force);
                // Drain again: new Pods may have arrived, or an earlier drain without `force` may
                // have left some.
                if turn.step == Step::Held {
                    turn.enter(Step::Draining, now_ms);
                }
            }
            (NodeAction::Drain, _) => own.asked = Some(MaintenanceRequest { purpose: Purpose::Drain, force, now }),
            (NodeAction::Reboot, Some(turn)) if is_rebooting(turn) => {
                (turn.force, turn.now) = (turn.force || force, turn.now || now);
            }
            (NodeAction::Reboot, _) => own.asked = Some(MaintenanceRequest { purpose: Purpose::Reboot, force, now }),
            (NodeAction::Uncordon, turn) => {
                let turn = turn.get_or_insert_with(|| Turn::new(Purpose::Drain, Step::Held, now_ms));
                let was_at_work = turn.is_at_work();
                // Prevent a reboot that the machine reports as required from starting again
                // immediately.
                own.rebooted_ms = if is_rebooting(turn) { now_ms } else { own.rebooted_ms };
                turn.purpose = if turn.step == Step::Uncordoning { turn.purpose } else { Purpose::Drain };
                turn.enter(Step::Uncordoning, now_ms);
                own.asked = None;
                if was_at_work {
                    own.failure = None;
                    node.withdraw_jobs(crate::record::Job::is_maintenance, "uncordoned", now_ms);
                }
            }
            (NodeAction::Skip, turn) => {
                let is_stuck =
                    turn.as_ref().is_some_and(|it| it.purpose != Purpose::Upgrade && (is_away || it.is_at_work()));
                own.skipped_in = upgrade;
                if is_stuck {
                    node.hold("skipped", now_ms);
                }
                node.leave_upgrade("skipped", now_ms);
            }
        }
    }

    /// Describes the action and its nodes, for events and the audit log.
    pub(crate) fn describe(&self, state: &State) -> String {
        let name = |id: &NodeId| state.nodes.get(id).map_or_else(|| id.to_string(), Node::label);
        let names: Vec<String> = self.nodes.iter().take(NAMES_MAX).map(name).collect();
        let more = (self.nodes.len() > NAMES_MAX).then(|| format!(" and {} more", self.nodes.len() - NAMES_MAX));
        let (force, now) = (if self.force { ", forced" } else { "" }, if self.now { ", immediately" } else { "" });
        format!("{} {}{}{force}{now}", self.action, names.join(", "), more.unwrap_or_default())
    }
}
