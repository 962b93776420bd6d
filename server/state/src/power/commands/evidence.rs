//! Checks whether the records show that a machine's current step is complete.

use crate::{
    Phase, State,
    command::WipeDisk,
    message::{Message, msg},
    operation::Kind,
    power::{Evidence, PowerMove, Task, provision::fail, record::PowerStep},
};

impl State {
    /// Checks whether the task's current step needs the machine's BMC now.
    pub fn needs_bmc(&self, task: Task<'_>, now_ms: u64) -> bool {
        task.step().is_some_and(PowerStep::uses_bmc) && matches!(self.step_evidence(task, now_ms), Evidence::Bmc)
    }

    /// Returns what the records show about the task's current step.
    pub fn step_evidence(&self, task: Task<'_>, now_ms: u64) -> Evidence {
        let complete = Evidence::Allows(PowerMove::Complete);
        let Some(step) = task.step() else { return complete };
        let Task { cluster, name, work, .. } = task;
        if let Some(why) = step.uses_bmc().then(|| self.wrong_hardware(task)).flatten() {
            return Evidence::Allows(PowerMove::Fail(why));
        }
        let obsolete = if task.is_pending_cut() && !work.is_sent {
            self.why_cut_is_obsolete(task, now_ms)
        } else if step == PowerStep::AwaitSilence && !work.was_read_off {
            self.recovery_since_request(task)
        } else {
            None
        };
        if let Some(why) = obsolete {
            return Evidence::Allows(PowerMove::Fail(why));
        }
        match step {
            // A request that was sent is read back, whatever the policy says by then.
            PowerStep::Switch(_) if work.is_sent => Evidence::Bmc,
            PowerStep::Switch(_) | PowerStep::NetworkBoot => {
                self.bmc_blocker(task, now_ms).map_or(Evidence::Bmc, Evidence::Waiting)
            }
            // A restore has dropped the fenced node's record, and may have given its name to another machine.
            PowerStep::AwaitSilence if cluster.fence(name).is_some_and(|it| !self.nodes.contains_key(&it.node)) => {
                complete
            }
            PowerStep::AwaitSilence => match self.sign_of_life(cluster, name) {
                Some(sign) => Evidence::Waiting(msg::machine_is_not_off(&sign)),
                None if work.was_read_off => complete,
                None => self.policy_blocker(task, now_ms).map_or(complete, Evidence::Waiting),
            },
            PowerStep::Taint if cluster.fence(name).is_none_or(|it| it.ended.is_some()) => {
                Evidence::Allows(PowerMove::Fail(msg::fence_has_ended()))
            }
            // A restore may be needed to bring the API back, and it needs the fence first.
            PowerStep::Taint if !cluster.is_connected() || !self.is_fenced(cluster, name) => complete,
            PowerStep::Taint | PowerStep::Untaint => Evidence::Waiting(msg::changing_taint()),
            PowerStep::AwaitDetach => Evidence::Waiting(msg::detaching_volumes()),
            PowerStep::AwaitSlot => complete,
            PowerStep::AwaitTurn => self.turn_evidence(task),
            PowerStep::AwaitRemoval => self.removal_evidence(task),
            PowerStep::AwaitMachine => self.enrolment_evidence(task, now_ms),
            PowerStep::AwaitReady => self.join_evidence(task),
            PowerStep::AwaitReturn => self.return_evidence(task),
        }
    }

    fn return_evidence(&self, Task { cluster, name, .. }: Task<'_>) -> Evidence {
        let Some(node) = self.node_named(&cluster.id, name) else {
            return Evidence::Allows(PowerMove::Fail(msg::target_gone()));
        };
        match cluster.place(name) {
            // A restore frees the places of control planes that have not returned.
            None if node.counts_as_ready() => Evidence::Allows(PowerMove::Complete),
            None => Evidence::Allows(PowerMove::Fail(msg::target_withdrawn())),
            Some(_) => {
                let gate = node.maintenance.cycle.as_ref().map(|cycle| &cycle.waits_for).filter(|it| !it.is_empty());
                Evidence::Waiting(gate.cloned().unwrap_or_else(msg::awaiting_return))
            }
        }
    }

    fn wrong_hardware(&self, Task { cluster, operation, name, .. }: Task<'_>) -> Option<Message> {
        let Some(bmc) = cluster.bmc(name) else { return Some(msg::machine_has_no_bmc(name)) };
        if let Some(why) = cluster.why_bmc_is_suspended(name) {
            return Some(why);
        }
        // A machine that is locked must not be able to stay on by reporting other hardware.
        let is_distrusted = self.node_named(&cluster.id, name).is_some_and(|node| node.locked.is_some());
        let is_other = self.is_hardware_of(cluster, name, &bmc.identity) == Some(false);
        (is_other && !(is_distrusted && operation.kind == Kind::Power)).then(|| bmc.identity.mismatch(name))
    }

    pub(crate) fn join_evidence(&self, task: Task<'_>) -> Evidence {
        let Task { cluster, name, work, .. } = task;
        let Some(node) = self.node_named(&cluster.id, name) else {
            let pool = work.provision.as_ref().map(|it| it.pool.as_str());
            let awaits_approval = || Evidence::Waiting(msg::machine_awaits_approval(&pool, name));
            return self.why_new_node_is_gone(task).map_or_else(awaits_approval, fail);
        };
        let has_stopped = node.failure.as_ref().is_some_and(|it| it.retry_at_ms == 0);
        let is_from_disk = work.provision.as_ref().is_some_and(|it| it.former.is_some())
            && !node.facts.runs_from_memory
            && node.install.os_boot_id.is_none();
        if node.locked.is_some() || has_stopped {
            fail(node.message.clone())
        } else if is_from_disk {
            fail(msg::reinstall_booted_from_disk())
        } else if node.phase == Phase::Ready {
            Evidence::Allows(PowerMove::Complete)
        } else if self.reinstall_consent(task).is_some() {
            Evidence::Allows(PowerMove::ConsentToWipe)
        } else {
            Evidence::Waiting(node.message.clone())
        }
    }

    /// Returns why the task's new node was removed, if that has happened during the current step.
    fn why_new_node_is_gone(&self, Task { cluster, name, work, .. }: Task<'_>) -> Option<Message> {
        cluster.past_names.revoked.get(name).filter(|removed_ms| **removed_ms >= work.since_ms)?;
        Some(self.removed_as(&cluster.id, name.as_str()).map_or_else(msg::removed_by_user, |it| it.reason.clone()))
    }

    /// Returns the consent to overwrite the former node's system, if the new node may be given it now.
    pub(crate) fn reinstall_consent(&self, Task { cluster, name, work, .. }: Task<'_>) -> Option<WipeDisk> {
        let (node, former) = self.node_named(&cluster.id, name).zip(work.provision.as_ref())?;
        let disks = former.disks.iter().filter(|id| node.facts.disks.iter().any(|disk| disk.id == **id)).cloned();
        let consent = WipeDisk { node: node.id.clone(), disks: disks.collect(), facts_revision: node.facts_revision };
        let is_accepted = consent.disks.iter().all(|disk| consent.check(self, node, disk).is_ok());
        (is_accepted && !consent.disks.is_empty()).then_some(consent)
    }
}
