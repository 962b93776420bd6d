//! Rollouts, drains, reboots and uncordons as operations.

use std::collections::BTreeSet;

use muster_model::maintenance::drain::DrainOptions;

use crate::{
    ClusterId, NodeId, Refusal, State,
    command::{MaintainNodes, NodeAction},
    conflict::{NewWork, OpenWork},
    maintenance::record::{self, Cycle, Purpose, Step},
    message::{Message, msg},
    operation::commands::work::{Work, nothing_to_retry},
    record::{Cluster, Node, Operation, Outcome, Target},
    state::Context,
};

impl State {
    /// Records that the current command starts or continues the cluster's running rollout.
    pub(crate) fn request_rollout_operation(&mut self, id: &ClusterId) {
        if let Some(kind) = self.clusters.get(id).and_then(|it| it.maintenance.running()).map(record::Rollout::kind) {
            self.request_operation(kind, id, BTreeSet::new());
        }
    }
}

pub(crate) struct Rollout;

impl Work for Rollout {
    fn outcome(&self, state: &State, cluster: &Cluster) -> Option<Outcome> {
        let rollout = cluster.maintenance.rollout.as_ref().filter(|rollout| rollout.ended_ms != 0)?;
        let (target, behind) = (rollout.target(), state.left_behind(cluster));
        Some(if rollout.cancelled && NewWork::Rollout.is_held_by(OpenWork::Restore, cluster) {
            Outcome::Failed(msg::cluster_is_restored())
        } else if rollout.cancelled {
            Outcome::Cancelled(msg::rollout_cancelled(&target))
        } else if behind.is_empty() {
            Outcome::Succeeded(msg::rollout_completed(&target))
        } else {
            let nodes = Message::list(behind.iter().map(|(node, why)| msg::detail(&node.label(), why)));
            Outcome::Failed(msg::nodes_left_behind(&target, &nodes))
        })
    }

    fn cancel(&self, state: &mut State, operation: &Operation, _: Context) -> Result<(), Refusal> {
        if let Some(why) = NewWork::RolloutCancellation.refusal(state.cluster(&operation.cluster)?, None) {
            return Err(Refusal::invalid("operation", why));
        }
        state.cancel_rollout(&operation.cluster);
        Ok(())
    }
}

/// The rollouts of a CA rotation, and the waits for a user between them.
pub(crate) struct Rotation;

impl Work for Rotation {
    fn outcome(&self, state: &State, cluster: &Cluster) -> Option<Outcome> {
        let rollout = cluster.maintenance.rollout.as_ref().filter(|rollout| rollout.ended_ms != 0)?;
        if rollout.cancelled || rollout.rotation.as_ref().is_some_and(|options| options.until.is_final()) {
            return Rollout.outcome(state, cluster);
        }
        cluster.rotation_pass().is_none().then(|| Outcome::Failed(msg::target_withdrawn()))
    }

    fn cancel(&self, state: &mut State, operation: &Operation, context: Context) -> Result<(), Refusal> {
        if state.cluster(&operation.cluster)?.rolling_rotation().is_some() {
            return Rollout.cancel(state, operation, context);
        }
        state.record_maintenance_progress(&operation.cluster);
        Ok(())
    }
}

pub(crate) struct Drain;

impl Work for Drain {
    fn target_outcome(&self, _: &State, _: &Cluster, node: &Node, target: &Target) -> Option<Outcome> {
        match node.maintenance.cycle.as_ref().filter(|cycle| cycle.purpose == Purpose::Drain && !cycle.is_ending()) {
            _ if is_queued(node, Purpose::Drain) => None,
            Some(cycle) if cycle.step != Step::Held => None,
            Some(cycle) if cycle.drained_ms >= target.since_ms => Some(Outcome::Succeeded(if cycle.only_cordons() {
                msg::target_cordoned()
            } else {
                msg::target_drained()
            })),
            Some(_) | None => Some(Outcome::Failed(msg::target_withdrawn())),
        }
    }

    fn cancel(&self, state: &mut State, operation: &Operation, context: Context) -> Result<(), Refusal> {
        cancel(Purpose::Drain, state, operation, context)
    }
}

pub(crate) struct Reboot;

impl Work for Reboot {
    fn target_outcome(&self, _: &State, cluster: &Cluster, node: &Node, target: &Target) -> Option<Outcome> {
        let (own, is_reboot) = (&node.maintenance, |cycle: &Cycle| cycle.purpose == Purpose::Reboot);
        let inherited = node.placement().and_then(|place| cluster.maintenance.left_cycles.get(&place.name));
        let has_rebooted = |cycle: &Cycle| cycle.boot_id.is_some() && cycle.began_ms >= target.since_ms;
        let is_back = |cycle: &Cycle| is_reboot(cycle) && has_rebooted(cycle) && cycle.verifies && cycle.is_ending();
        if is_queued(node, Purpose::Reboot) {
            return None;
        } else if !NewWork::NodeSync.may_start(cluster, None)
            && node.is_control_plane()
            && own.cycle.as_ref().is_some_and(is_back)
        {
            // The rest of the cycle waits until the user has accepted the data.
            return Some(Outcome::Succeeded(msg::target_rebooted()));
        } else if own.cycle.iter().chain(inherited).any(is_reboot) {
            return None;
        }
        Some(match (&own.cycle, &own.last) {
            // `verifies` is set only once the machine has returned.
            (Some(held), _) if has_rebooted(held) && held.verifies && held.step == Step::Held => {
                Outcome::Succeeded(msg::target_rebooted_cordoned())
            }
            (_, Some(last)) if has_rebooted(last) && is_reboot(last) => Outcome::Succeeded(msg::target_rebooted()),
            _ => Outcome::Failed(msg::target_withdrawn()),
        })
    }

    fn has_started(&self, state: &State, node: &Node) -> bool {
        let is_new = |cycle: &Cycle| cycle.began_ms == state.now_ms && !cycle.is_ending();
        node.maintenance.cycle.as_ref().is_some_and(|cycle| cycle.purpose == Purpose::Reboot && is_new(cycle))
    }

    fn cancel(&self, state: &mut State, operation: &Operation, context: Context) -> Result<(), Refusal> {
        cancel(Purpose::Reboot, state, operation, context)
    }
}

pub(crate) struct Uncordon;

impl Work for Uncordon {
    fn target_outcome(&self, _: &State, _: &Cluster, node: &Node, _: &Target) -> Option<Outcome> {
        match &node.maintenance.cycle {
            None => Some(Outcome::Succeeded(msg::target_uncordoned())),
            Some(cycle) => (!cycle.is_ending()).then(|| Outcome::Failed(msg::target_withdrawn())),
        }
    }
}

fn is_queued(node: &Node, purpose: Purpose) -> bool {
    node.maintenance.request.as_ref().is_some_and(|request| request.purpose == purpose)
}

/// Withdraws the requests, and uncordons the nodes that are drained only for this work.
pub(crate) fn cancel(
    purpose: Purpose,
    state: &mut State,
    operation: &Operation,
    context: Context,
) -> Result<(), Refusal> {
    for id in &state.pending_nodes(operation).map(|node| node.id.clone()).collect::<Vec<NodeId>>() {
        let Some(node) = state.nodes.get_mut(id) else { continue };
        if let Some((cycle, target)) = node.maintenance.cycle.as_mut().zip(operation.targets.get(id)) {
            cycle.hold.take_if(|hold| purpose == Purpose::Drain && hold.since_ms >= target.since_ms);
        }
        node.cancel_work(purpose, context.now_ms);
        if purpose == Purpose::Remove {
            state.cancel_removal(id);
        }
        state.refresh_node(id);
    }
    state.record_maintenance_progress(&operation.cluster);
    state.refresh_cluster(&operation.cluster);
    Ok(())
}

/// Retries the failed maintenance of the operation's nodes.
pub(crate) fn retry_failed(state: &mut State, operation: &Operation, context: Context) -> Result<(), Refusal> {
    let failed = state.affected_nodes(operation).into_iter().filter(|node| node.maintenance.failure.is_some());
    let nodes = failed.map(|node| node.id.clone()).collect();
    let retry = MaintainNodes {
        nodes,
        action: NodeAction::Retry,
        drain: DrainOptions::default(),
        now: false,
        allows_quorum_loss: false,
    };
    if retry.nodes.is_empty() { Err(nothing_to_retry()) } else { retry.apply(state, context) }
}
