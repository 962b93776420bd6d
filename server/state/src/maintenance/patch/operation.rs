//! The outcomes of a patch.

use super::PatchStage;
use crate::{
    NodeId, Refusal, State,
    disruption::control_planes::why_unable,
    maintenance::{
        operation::cancel,
        record::{Cycle, Purpose},
    },
    message::{Message, msg},
    operation::Work,
    record::{Cluster, Job, JobKind, Node, Operation, Outcome, Target},
    state::Context,
};

pub(crate) struct PatchWork;

/// Returns the outcome for a node whose cycle for operation `number` has begun, or `None` while it continues.
fn outcome_of_cycle(node: &Node, number: u64) -> Option<Outcome> {
    let own = &node.maintenance;
    let is_own = |cycle: &&Cycle| cycle.patch.as_ref().is_some_and(|it| it.operation == number);
    if own.cycle.as_ref().filter(is_own).is_some_and(|cycle| cycle.purpose == Purpose::Patch) {
        return None;
    }
    let summary = own.cycle.iter().chain(&own.last).find(is_own).and_then(|cycle| {
        let installed = cycle.patch.as_ref().filter(|it| it.reboot_to.is_none())?.installed.as_ref()?;
        Some(msg::target_patched(&cycle.boot_id.as_ref().map(|_| msg::and_rebooted()), &installed.quoted_text()))
    });
    Some(summary.map_or_else(|| Outcome::Failed(msg::target_withdrawn()), Outcome::Succeeded))
}

impl Work for PatchWork {
    fn target_outcome(&self, state: &State, cluster: &Cluster, node: &Node, _: &Target) -> Option<Outcome> {
        let member = state.patch_member(node)?;
        let own_outcome = |node: &Node| match member.patch.nodes.get(&node.id)?.1 {
            PatchStage::Begun => outcome_of_cycle(node, member.operation.number),
            PatchStage::Download | PatchStage::Queued => {
                (cluster.is_restoring() || node.has_left()).then(|| Outcome::Failed(msg::target_withdrawn()))
            }
        };
        own_outcome(node).or_else(|| {
            let (id, canary) = member.awaited_canary(&node.id)?;
            // The canary's outcome may be recorded by the same command.
            let current = || state.nodes.get(id).map_or(Some(Outcome::Failed(msg::target_gone())), own_outcome);
            let has_failed = !matches!(canary.outcome.clone().or_else(current)?, Outcome::Succeeded(_));
            has_failed.then(|| Outcome::Failed(msg::canary_not_patched(&canary.name)))
        })
    }

    fn status(&self, state: &State, operation: &Operation, node: &Node) -> Option<(Message, bool)> {
        let member = state.patch_member(node).filter(|it| it.stage != PatchStage::Begun)?;
        let why = if state.clusters.get(&operation.cluster)?.maintenance.running().is_some() {
            msg::patch_awaits_rollout()
        } else if let Some(why) = why_unable(node, JobKind::PreparePatch) {
            why
        } else if node.is_downloading_patch() {
            msg::target_job_running(&JobKind::PreparePatch)
        } else if member.patch.is_automatic && node.maintenance.cycle.is_some() {
            msg::target_in_maintenance()
        } else {
            // One node says this for its group.
            let (_, canary) = member.awaited_canary(&node.id)?;
            let is_other = |id: &&NodeId| member.group.canary.as_ref() != Some(id) && operation.is_pending(id);
            (member.group.candidates.iter().find(is_other) == Some(&node.id))
                .then(|| msg::patch_awaits_canary(&canary.name))?
        };
        Some((why, false))
    }

    fn cancel(&self, state: &mut State, operation: &Operation, context: Context) -> Result<(), Refusal> {
        for id in state.pending_nodes(operation).map(|node| node.id.clone()).collect::<Vec<NodeId>>() {
            let is_download = |job: &Job| job.kind == JobKind::PreparePatch;
            let node = state.nodes.get_mut(&id);
            node.into_iter().for_each(|node| node.withdraw_jobs(is_download, msg::cancelled(), context.now_ms));
        }
        cancel(Purpose::Patch, state, operation, context)
    }
}
