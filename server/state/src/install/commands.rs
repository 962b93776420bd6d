//! State machine commands for the jobs that precede a join.

use std::collections::BTreeSet;

use muster_model::claim;
use serde::{Deserialize, Serialize};

use super::{InstallAction, digest};
use crate::{
    NodeId, Reason, Refusal, State,
    disruption::Override,
    message::{Message, msg},
    record::{Job, JobInput, Node},
    state::Context,
};

/// Applies an action that the leader has planned for a node's install. It is refused if it is
/// outdated or repeated, or if it is not safe now.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AdvanceInstall {
    /// The node.
    pub node: NodeId,
    /// The action.
    pub action: InstallAction,
}

impl AdvanceInstall {
    pub(crate) fn apply(self, state: &mut State, _: Context) -> Result<(), Refusal> {
        let node = state.node(&self.node)?;
        if !self.action.is_allowed(node, state.install_need(node).as_ref()) {
            return Err(Refusal::invalid("action", msg::install_action_not_allowed()));
        }
        let next = match self.action {
            InstallAction::Open(kind, argument) => {
                let failures = node.failed_install_job(&argument).map_or(0, |job| job.failures);
                let role = if state.is_restore_target(node) { Override::Restore } else { Override::Install };
                Some((state.permit(&self.node, kind, &[role])?, kind, argument, failures))
            }
            InstallAction::Withdraw => None,
        };
        let Some(node) = state.nodes.get_mut(&self.node) else { return Ok(()) };
        if node.steps.is_empty() {
            (node.preflight_passed, node.preflight_judged) = (false, 0);
        }
        node.jobs.retain(|job| !(job.kind.is_install() && job.is_open()));
        if let Some((permit, kind, argument, failures)) = next {
            // Retries would otherwise displace the records of other jobs.
            node.jobs.retain(|job| job.kind != kind);
            node.install.argument = Some(digest(&argument));
            let input = JobInput::Task(argument);
            state.add_job(permit, |job| Job { input, failures, ..job });
        }
        state.refresh_node(&self.node);
        Ok(())
    }
}

/// Records or cancels a user's consent that `install-os` destroys the data on disks of a machine.
///
/// The consent covers retries. It ends when the install succeeds, the node is removed, or its
/// OS image or selection of disks changes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct WipeDisk {
    /// The node.
    pub node: NodeId,
    /// The disks' stable IDs, from the node's facts. They replace an earlier consent, so an empty set
    /// cancels it.
    pub disks: BTreeSet<String>,
    /// The revision of the facts that the user reviewed. A cancellation ignores it.
    pub facts_revision: u64,
}

impl WipeDisk {
    pub(crate) fn apply(self, state: &mut State, _: Context) -> Result<(), Refusal> {
        let node = state.node(&self.node)?;
        for disk in &self.disks {
            self.check(state, node, disk)?;
        }
        let Some(node) = state.nodes.get_mut(&self.node).filter(|node| node.install.wipe != self.disks) else {
            return Ok(());
        };
        node.end_wipe_consent();
        node.install.wipe.clone_from(&self.disks);
        for disk in &self.disks {
            state.node_event(true, Reason::JobSubmitted, msg::wipe_allowed(disk), &self.node);
        }
        if self.disks.is_empty() {
            state.node_event(false, Reason::JobCancelled, msg::wipe_cancelled(), &self.node);
        }
        state.refresh_node(&self.node);
        Ok(())
    }

    pub(crate) fn check(&self, state: &State, node: &Node, disk: &str) -> Result<(), Refusal> {
        node.check_unlocked()?;
        let wrong = |problem: Message| Err(Refusal::WrongPhase { phase: node.phase, problem });
        let Some(place) = node.placement().filter(|_| node.has_verified_key()) else {
            return wrong(msg::node_not_approved());
        };
        if let Some(why) = state.unknown_members(node).or_else(|| state.why_not_wiped(node)) {
            return Err(Refusal::Etcd(why));
        }
        match state.pending_install(node) {
            None => wrong(msg::wipe_of_member()),
            Some((_, install)) if install.os_image.is_empty() => wrong(msg::wipe_without_os_image(&place.pool)),
            Some(_) if !node.facts.runs_from_memory => wrong(msg::wipe_needs_network_boot()),
            Some(_) if node.install.os_boot_id.is_some() => wrong(msg::wipe_after_install(&place.name)),
            Some(_) if disk.is_empty() || !node.facts.disks.iter().any(|own| own.id == disk) => {
                Err(Refusal::invalid("disk", msg::disk_unknown(&claim::word(disk), &place.name)))
            }
            Some(_) if node.facts_revision != self.facts_revision => {
                Err(Refusal::FactsChanged { what: msg::disks_of_machine() })
            }
            Some(_) => Ok(()),
        }
    }

    /// Describes the consent or its cancellation on `node` for the audit log.
    pub(crate) fn describe(&self, node: &Message) -> Message {
        let disks = Vec::from_iter(self.disks.iter().map(String::as_str)).join(",");
        if self.disks.is_empty() { msg::wipe_cancellation(node) } else { msg::disk_of_node(&disks, node) }
    }
}
