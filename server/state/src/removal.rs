//! Removes nodes from their clusters, and replaces control-plane nodes. See
//! docs/clusters/remove-node.md.
//!
//! A removal is a maintenance operation, so the maintenance planner decides when the node is
//! drained and when its control plane stops. This module decides the stages that follow. Each stage
//! ends only when the cluster shows its result, so a removal continues after any interruption.

mod checks;
pub(crate) mod commands;
pub(crate) mod messages;
pub(crate) mod operation;
pub mod record;

use muster_model::job::{JobArgument, RemovalMode};
use serde::{Deserialize, Serialize};

use crate::{
    ClusterId, NodeId, Reason, Refusal, State,
    command::ApproveNode,
    disruption::{Disruption, Override},
    etcd::{check_removal, commands::schedule_removal},
    maintenance::{
        commands::advance_maintenance::require,
        record::{MaintenanceRequest, Purpose, Step},
    },
    message::{Message, ToMessage, msg},
    nodes::commands::remove,
    power::record::Absence,
    record::{Cluster, Job, JobKind, Node, Removal, RemovalStage, Replacement},
    state::Context,
};

/// A step of a node's removal that needs no job.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RemovalStep {
    /// The removal starts again, because a machine that was confirmed to be off has reconnected.
    Restart,
    /// The etcd member with this ID is scheduled for removal.
    RemoveMember(String),
    /// The Node object is queued for deletion.
    DeleteNode,
    /// The node's record is dropped.
    Finish,
}

/// What a machine's removal allows now.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Leaving {
    /// The machine may be drained, and then be given the first job of its removal.
    Allowed,
    /// The removal cannot continue now.
    Waiting,
    /// The control plane has lost its etcd member, or the reset has failed before, so the reset is due.
    ResetDue,
    /// This step is due. No budget or health gate applies to it, because the machine is already down.
    Due(RemovalStep),
}

impl Node {
    /// Checks whether the node is being removed and no longer serves its cluster: its API server
    /// has stopped, its reset has begun, or its machine is powered off.
    pub fn has_left(&self) -> bool {
        self.maintenance.removal.as_ref().is_some_and(|removal| removal.stage > RemovalStage::Stop)
    }

    /// Returns the step that follows the node's reboot. The removal of a worker does not wait until it is
    /// Ready, which it may never be, because a CA rotation leaves it out.
    pub(crate) fn step_after_reboot(&self) -> Step {
        if self.maintenance.removal.is_some() && !self.is_control_plane() { Step::Held } else { Step::Returning }
    }

    /// Queues the drain with which the node's removal begins.
    pub(crate) fn queue_removal_drain(&mut self, now_ms: u64) {
        let after_reboot = self.step_after_reboot();
        let own = &mut self.maintenance;
        let Some(removal) = &own.removal else { return };
        own.request = Some(MaintenanceRequest {
            purpose: Purpose::Remove,
            drain: removal.drain.clone(),
            now: removal.now,
            skips_drain: false,
            allows_quorum_loss: false,
        });
        let has_failed = own.failure.take().is_some();
        match &mut own.cycle {
            Some(cycle) if cycle.is_ending() => cycle.skip_verification(now_ms),
            Some(cycle) if cycle.step == Step::Returning && after_reboot == Step::Held => {
                cycle.enter(Step::Held, now_ms);
            }
            // A reboot or an update that is under way finishes first.
            Some(cycle) if cycle.is_at_work() && !has_failed && cycle.purpose != Purpose::Remove => {}
            Some(cycle) => {
                // A node that Muster has only drained needs no cordon if the removal is cancelled.
                let is_released = cycle.hold.is_none() && !cycle.is_at_work();
                cycle.enter(Step::Held, now_ms);
                cycle.hold.take_if(|_| is_released);
            }
            None => {}
        }
    }
}

impl State {
    /// Returns the only move that the removal of `node` allows, or what it waits for. `None` if it is not being removed.
    pub fn removal_move(&self, node: &Node, now_ms: u64) -> Option<Result<Leaving, Message>> {
        let cluster = self.clusters.get(&node.placement()?.cluster)?;
        Some(self.safe_removal_move(cluster, node, node.maintenance.removal.as_ref()?, now_ms))
    }

    /// Checks whether the removal of `node` allows a job of this kind. `is_drained` tells whether its
    /// maintenance cycle is ready for that job.
    pub(crate) fn may_run_removal_job(&self, cluster: &Cluster, node: &Node, kind: JobKind, is_drained: bool) -> bool {
        let safe = node.maintenance.removal.as_ref().map(|it| self.safe_removal_move(cluster, node, it, self.now_ms));
        (safe == Some(Ok(Leaving::Allowed)) && is_drained)
            || (safe == Some(Ok(Leaving::ResetDue)) && kind == JobKind::Decommission)
    }

    /// Returns the only move that a removal's stage and its safety checks allow, or the check that fails.
    fn safe_removal_move(
        &self,
        cluster: &Cluster,
        node: &Node,
        removal: &Removal,
        now_ms: u64,
    ) -> Result<Leaving, Message> {
        let check_policy = |disruption| {
            self.blocker(node, disruption, &[Override::Started], now_ms).map_or(Ok(()), |it| Err(it.to_message()))
        };
        // A fenced machine's last stream ends only later. A new one ends the fence.
        if removal.powered_off && node.attached.is_some() && node.locked.is_none() && !self.is_node_fenced(node) {
            return Ok(Leaving::Due(RemovalStep::Restart));
        }
        match removal.stage {
            RemovalStage::Drain | RemovalStage::Stop => {
                self.check_may_stop(cluster, node, removal).map(|()| Leaving::Allowed)
            }
            RemovalStage::Etcd | RemovalStage::Reset => {
                if removal.powered_off {
                    self.check_powered_off(cluster, node)?;
                    node.placement().and_then(|it| self.why_not_off(cluster, &it.name, now_ms)).map_or(Ok(()), Err)?;
                }
                let is_listed = removal.stage == RemovalStage::Etcd;
                if is_listed && let Some(member) = self.own_member(cluster, node)? {
                    check_member_removal(cluster, &member.member.id)?;
                    check_policy(Disruption::ChangeEtcdMembership)?;
                    return Ok(Leaving::Due(RemovalStep::RemoveMember(member.member.id.clone())));
                }
                if removal.powered_off && crate::nodes::power::had_kubelet(node) {
                    // Only the API can show that the kubelet has stopped since.
                    Err(msg::removal_needs_api())
                } else if removal.powered_off {
                    Ok(Leaving::Due(RemovalStep::DeleteNode))
                } else if node.maintenance_job().is_some() || node.maintenance.failure.is_some() {
                    Err(msg::removal_resets_machine())
                } else {
                    checks::check_agent(node).and_then(|()| check_policy(Disruption::Wipe)).map(|()| Leaving::ResetDue)
                }
            }
            RemovalStage::Delete => {
                let is_queued = node.placement().is_some_and(|place| cluster.nodes_to_delete.contains(&place.name));
                let problem = &cluster.maintenance.deletion_problem;
                match (is_queued, problem.is_empty()) {
                    (false, _) => Ok(Leaving::Due(RemovalStep::Finish)),
                    (true, true) if cluster.is_connected() => Err(msg::removal_deletes_node()),
                    (true, true) => Err(msg::removal_needs_api()),
                    (true, false) => Err(problem.clone()),
                }
            }
        }
    }

    /// Applies a step of a node's removal, if its stage and its safety checks allow that step.
    pub(crate) fn advance_removal(
        &mut self,
        cluster: &ClusterId,
        id: &NodeId,
        step: RemovalStep,
        context: Context,
    ) -> Result<(), Refusal> {
        let (record, node) = (self.cluster(cluster)?, self.node(id)?);
        let safe = node.maintenance.removal.as_ref().map(|it| self.safe_removal_move(record, node, it, context.now_ms));
        require(safe == Some(Ok(Leaving::Due(step.clone()))))?;
        let (name, label) = (node.placement().map(|place| place.name.clone()), node.label());
        match step {
            RemovalStep::Restart => self.restart_removal(cluster, id),
            RemovalStep::RemoveMember(member) => {
                schedule_removal(self, cluster, &member, true, context);
                self.change_removal(id, |it| (it.is_final, it.member_requested_ms) = (true, context.now_ms));
                self.node_event(true, Reason::EtcdMemberRemoval, msg::removing_member_of(&member, &label), id);
            }
            RemovalStep::DeleteNode => {
                self.change_removal(id, |it| (it.is_final, it.stage) = (true, RemovalStage::Delete));
                self.clusters.get_mut(cluster).into_iter().for_each(|it| it.nodes_to_delete.extend(name.clone()));
            }
            RemovalStep::Finish => {
                self.finish_removal(id, context);
                return Ok(());
            }
        }
        self.refresh_node(id);
        self.refresh_cluster(cluster);
        Ok(())
    }

    fn change_removal(&mut self, id: &NodeId, change: impl FnOnce(&mut Removal)) {
        if let Some(removal) = self.nodes.get_mut(id).and_then(|node| node.maintenance.removal.as_mut()) {
            change(removal);
        }
    }

    /// Records that a node is given the job `LeaveControlPlane` or `Decommission`. Its removal can no
    /// longer be cancelled after this.
    pub(crate) fn prepare_removal_job(&mut self, id: &NodeId, kind: JobKind) {
        let Some(node) = self.nodes.get_mut(id) else { return };
        node.withdraw_jobs(|_| true, msg::node_is_being_removed(), self.now_ms);
        let stage = if kind == JobKind::Decommission { RemovalStage::Reset } else { RemovalStage::Stop };
        self.change_removal(id, |it| (it.is_final, it.stage) = (true, stage));
    }

    /// Advances a removal after its job `LeaveControlPlane` or `Decommission` has succeeded.
    pub(crate) fn note_removal_job(&mut self, job: &Job) {
        let Some(node) = self.nodes.get(&job.node).filter(|node| node.maintenance.removal.is_some()) else { return };
        let Some(place) = node.placement().cloned() else { return };
        if job.kind == JobKind::Decommission {
            self.change_removal(&job.node, |it| it.stage = RemovalStage::Delete);
            self.clusters
                .get_mut(&place.cluster)
                .into_iter()
                .for_each(|it| _ = it.nodes_to_delete.insert(place.name.clone()));
        } else {
            self.change_removal(&job.node, |it| it.stage = RemovalStage::Etcd);
        }
        let done = msg::maintenance_job_done(&job.id, &job.kind, &job.elapsed_ms);
        let text = if job.evidence.message.is_empty() { done } else { msg::detail(&done, &job.evidence.message) };
        self.node_event(false, Reason::JobDone, text, &job.node);
        self.touch_control_planes(&place.cluster);
    }

    /// Notifies the agents of a cluster's control-plane nodes, whose instructions list their peers.
    fn touch_control_planes(&mut self, cluster: &ClusterId) {
        let all: Vec<NodeId> = self.control_planes(cluster).map(|node| node.id.clone()).collect();
        all.iter().for_each(|id| self.refresh_node(id));
        self.refresh_cluster(cluster);
    }

    /// Restarts a removal from its drain, because a machine that was confirmed to be off is running.
    /// The stages that were already done have no effect when they are repeated.
    fn restart_removal(&mut self, cluster: &ClusterId, id: &NodeId) {
        self.unschedule_member_removal(cluster, id);
        self.change_removal(id, |it| (it.powered_off, it.stage) = (false, RemovalStage::Drain));
        let Some(node) = self.nodes.get_mut(id) else { return };
        let name = node.placement().map(|place| &place.name);
        self.clusters.get_mut(cluster).into_iter().zip(name).for_each(|(it, name)| _ = it.nodes_to_delete.remove(name));
        // A machine that was never drained serves Pods again, so its drain needs room in the budget.
        if node.maintenance.cycle.as_ref().is_some_and(|cycle| cycle.drained_ms == 0) {
            node.stop_cycle(msg::removed_machine_is_running(), self.now_ms);
        }
        node.queue_removal_drain(self.now_ms);
        self.node_event(true, Reason::MaintenanceWaiting, msg::removed_machine_is_running(), id);
        self.touch_control_planes(cluster);
    }

    fn unschedule_member_removal(&mut self, cluster: &ClusterId, id: &NodeId) {
        let member = self.nodes.get(id).and_then(|node| self.member_of(node)).map(|it| it.member.id.clone());
        if let Some(view) = self.clusters.get_mut(cluster).and_then(|cluster| cluster.etcd.as_mut()) {
            view.removals.retain(|removal| Some(&removal.member) != member.as_ref());
        }
    }

    /// Drops the record of a node whose Node object is gone, and approves its replacement if that
    /// had to wait for the node's name or hardware identifiers.
    fn finish_removal(&mut self, id: &NodeId, context: Context) {
        self.pass_place_on(id);
        let Some(node) = self.nodes.get_mut(id) else { return };
        // No Node is left that a later machine with this name would have to uncordon.
        node.maintenance.cycle = None;
        let Some((removal, place)) = node.maintenance.removal.take().zip(node.placement().cloned()) else { return };
        self.complete_target(crate::operation::Kind::Removal, &place.cluster, id, msg::target_removed());
        remove(self, id, removal.reason);
        if let Some(approval) = removal.replacement.and_then(|replacement| replacement.approval) {
            // The key identifies the machine. Facts such as its addresses may have changed since.
            let facts_revision = self.nodes.get(&approval.node).map_or(0, |machine| machine.facts_revision);
            let machine = approval.node.clone();
            if (ApproveNode { facts_revision, ..approval }).apply(self, context).is_err() {
                let text = msg::replacement_not_approved(&machine, &place.name);
                self.event(true, Reason::MaintenanceFailed, text, Some(place.cluster.clone()), None);
            }
        }
        if place.role == crate::record::Role::ControlPlane {
            self.note_new_member(&place.cluster);
            self.touch_control_planes(&place.cluster);
        }
    }

    /// Keeps the place of a removed node for its successor, or gives it up if it has none.
    fn pass_place_on(&mut self, id: &NodeId) {
        self.give_up_place(id);
        let Some(node) = self.nodes.get(id) else { return };
        let Some(removal) = &node.maintenance.removal else { return };
        let name_of = |node: &Node| node.placement().map(|it| it.name.clone());
        let (successor, cause) = match &removal.replacement {
            Some(Replacement { approval: Some(approval), .. }) => (approval.name.clone(), Absence::Replacement),
            Some(Replacement { node, .. }) => (self.nodes.get(node).and_then(name_of), Absence::Replacement),
            None => (name_of(node).filter(|_| removal.is_reinstall), Absence::Reinstall),
        };
        if let Some(successor) = successor {
            self.hold_place(id, &successor, cause);
        }
    }

    /// Cancels a node's removal, if it has one. A replacement that was approved for it, and has not
    /// begun to join, returns to the approval queue.
    pub(crate) fn cancel_removal(&mut self, id: &NodeId) {
        let Some(node) = self.nodes.get_mut(id) else { return };
        let Some(removal) = node.maintenance.removal.take() else { return };
        let early = removal.replacement.filter(|replacement| replacement.approval.is_none());
        if let Some(early) = early.filter(|it| self.nodes.get(&it.node).is_some_and(|machine| machine.attempt == 0)) {
            remove(self, &early.node, msg::replacement_cancelled());
        }
        self.node_event(true, Reason::MaintenanceEnded, msg::removal_cancelled(), id);
    }

    /// Ends the open removals of a cluster that is being restored, because they rely on the old
    /// etcd's membership. The removal of a worker whose reset has begun continues.
    pub(crate) fn abort_removals(&mut self, cluster: &ClusterId) {
        let is_aborted = |node: &&Node| {
            node.maintenance.removal.as_ref().is_some_and(|removal| node.is_control_plane() || !removal.is_final)
        };
        for id in self.nodes_of(cluster).filter(is_aborted).map(|node| node.id.clone()).collect::<Vec<_>>() {
            self.unschedule_member_removal(cluster, &id);
            let Some(node) = self.nodes.get_mut(&id) else { continue };
            node.maintenance.removal = None;
            node.cancel_work(Purpose::Remove, self.now_ms);
            self.node_event(true, Reason::MaintenanceEnded, msg::removal_cancelled(), &id);
            self.refresh_node(&id);
        }
        self.refresh_cluster(cluster);
    }

    /// Returns why an approved machine must not begin its join yet: it is being installed, an old Node
    /// with its name is still to be deleted, or the control-plane node that it replaces has not been
    /// removed.
    pub fn join_blocker(&self, node: &Node) -> Option<Message> {
        let place = node.placement()?;
        if let Some((why, _)) = self.install_status(node) {
            return Some(why);
        } else if node.has_left() {
            return Some(msg::node_is_being_removed());
        } else if self.clusters.get(&place.cluster)?.nodes_to_delete.contains(&place.name) {
            return Some(msg::join_waits_for_deletion());
        } else if self.clusters.get(&place.cluster)?.rotation_pass()
            == Some(crate::ca_rotation::record::RotationPass::Replace)
        {
            return self.clusters.get(&place.cluster)?.unfinished_rotation();
        }
        let is_replaced = |old: &&Node| {
            let replacement = old.maintenance.removal.as_ref().and_then(|removal| removal.replacement.as_ref());
            replacement.is_some_and(|replacement| replacement.node == node.id)
        };
        let old = self.control_planes(&place.cluster).find(is_replaced)?;
        Some(msg::join_waits_for_removal(&old.label()))
    }
}

impl Cluster {
    /// Returns the input of the job `LeaveControlPlane` or `Decommission`.
    pub fn removal_argument(&self, kind: JobKind) -> JobArgument {
        if self.spec.has_external_etcd() {
            JobArgument::Removal(RemovalMode::ExternalEtcd)
        } else if kind == JobKind::LeaveControlPlane && !checks::has_etcd_key(self) {
            // Only the agent can remove the member if Muster cannot issue itself an etcd certificate.
            JobArgument::Removal(RemovalMode::RemoveMember)
        } else {
            JobArgument::None
        }
    }
}

/// Checks that the leader can remove the listed etcd member `id` now.
fn check_member_removal(cluster: &Cluster, id: &str) -> Result<(), Message> {
    let view = cluster.etcd.as_ref().ok_or_else(msg::etcd_not_listed_yet)?;
    if !checks::has_etcd_key(cluster) {
        return Err(msg::member_needs_etcdctl(&id));
    } else if let Some(pending) = view.removals.first() {
        return Err(msg::etcd_join_waits_for_removal(&pending.member));
    }
    check_removal(&view.members, id).map_err(|why| msg::detail(&checks::arithmetic(&view.members, id), &why))
}
