//! The changes to the records that each stage of a removal makes.

use crate::{
    ClusterId, NodeId, Reason, Refusal, State,
    command::ApproveNode,
    etcd::commands::schedule_removal,
    maintenance::{
        commands::advance_maintenance::require,
        record::{MaintenanceRequest, Purpose, Step},
    },
    message::msg,
    nodes::commands::remove,
    power::record::Absence,
    record::{Job, JobKind, Node, Removal, RemovalStage, Replacement},
    removal::{Leaving, RemovalStep},
    state::Context,
};

impl Node {
    /// Returns the step that follows the node's reboot. The removal of a worker does not wait until it is
    /// Ready, which it may never be, because a CA rotation leaves it out.
    pub(crate) fn step_after_reboot(&self) -> Step {
        if self.maintenance.removal.is_some() && !self.is_control_plane() { Step::Held } else { Step::Returning }
    }

    /// Queues the drain with which the node's removal begins.
    pub(crate) fn queue_removal_drain(&mut self, now_ms: u64) {
        let (after_reboot, is_worker) = (self.step_after_reboot(), !self.is_control_plane());
        let own = &mut self.maintenance;
        let Some(removal) = &own.removal else { return };
        let needs_budget = is_worker && !removal.now;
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
            // A held node counts as cordoned, so its removal would need no room in the budget.
            Some(cycle) if needs_budget && !has_failed && cycle.may_lack_cordon() => {
                cycle.purpose = Purpose::Drain;
                if cycle.hold.is_none() {
                    cycle.leave(now_ms);
                }
            }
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
    pub(crate) fn touch_control_planes(&mut self, cluster: &ClusterId) {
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
}
