//! Ends or suspends a node's maintenance in its own record.

use super::record::{Cycle, Purpose, Step};
use crate::{
    message::{Message, msg},
    record::{Job, Node},
};

impl Node {
    /// Cancels the node's maintenance job and clears any maintenance failure. A node that was
    /// cordoned for maintenance stays cordoned.
    pub(crate) fn hold(&mut self, why: Message, now_ms: u64) {
        self.withdraw_jobs(Job::is_maintenance, why, now_ms);
        self.maintenance.failure = None;
        let cycle = self.maintenance.cycle.as_mut().filter(|cycle| !cycle.is_ending());
        cycle.into_iter().for_each(|cycle| cycle.enter(Step::Held, now_ms));
    }

    /// Ends the work of the node's cycle without its health gates. The node is uncordoned unless it has a hold.
    pub(crate) fn stop_cycle(&mut self, why: Message, now_ms: u64) {
        let own = &mut self.maintenance;
        let Some(cycle) = &mut own.cycle else { return };
        let was_at_work = cycle.is_at_work();
        own.failure.take_if(|_| was_at_work || cycle.step == Step::Draining);
        if !cycle.is_ending() && std::mem::replace(&mut cycle.purpose, Purpose::Drain) == Purpose::Reboot {
            // Otherwise a reboot that the machine reports as required would start again immediately.
            own.rebooted_ms = now_ms;
        }
        cycle.leave(now_ms);
        cycle.verifies = false;
        if was_at_work {
            self.withdraw_jobs(Job::is_maintenance, why, now_ms);
        }
    }

    /// Cancels the node's queued or running work of this purpose, and no other. A reboot or a patch that has
    /// begun finishes with its health gates, unless it has failed.
    pub(crate) fn cancel_work(&mut self, purpose: Purpose, now_ms: u64) {
        let own = &mut self.maintenance;
        own.request.take_if(|request| request.purpose == purpose);
        let Some(cycle) = own.cycle.as_mut().filter(|cycle| !cycle.is_ending()) else { return };
        if let Some(options) = cycle.own_drain.take_if(|_| purpose == Purpose::Drain) {
            cycle.drain = options;
        }
        let must_finish =
            matches!(purpose, Purpose::Reboot | Purpose::Operation(_)) && cycle.is_at_work() && own.failure.is_none();
        // A cordon without a hold only waits for the queued work.
        if (cycle.purpose == purpose && !must_finish) || (cycle.step == Step::Held && cycle.hold.is_none()) {
            self.stop_cycle(msg::cancelled(), now_ms);
        }
    }

    /// Ends the node's update, so that another can take its place.
    pub(crate) fn abandon_update(&mut self, now_ms: u64) {
        // A failed update was rolled back, so the node must not stay cordoned. If it is not Ready,
        // it still counts against its pool's budget.
        let cycle = self.maintenance.cycle.as_mut().filter(|it| it.purpose == Purpose::Update && it.is_at_work());
        cycle.into_iter().for_each(|cycle| cycle.leave(now_ms));
        self.leave_upgrade(msg::cancelled(), now_ms);
    }

    /// Removes the node from the upgrade. A node that may be partly upgraded stays cordoned, and a
    /// job that may be running is allowed to finish.
    pub(crate) fn leave_upgrade(&mut self, why: Message, now_ms: u64) {
        // The job and the failure of other work stay, so that it does not continue without a retry.
        let (own, is_other) = (&self.maintenance, |cycle: &&Cycle| cycle.purpose != Purpose::Update);
        let has_failed_drain = |cycle: &Cycle| cycle.step == Step::Draining && own.failure.is_some();
        if own.cycle.as_ref().filter(is_other).is_some_and(|cycle| cycle.is_at_work() || has_failed_drain(cycle)) {
            return;
        }
        let is_disconnected = self.attached.is_none();
        self.withdraw_jobs(|job| job.is_maintenance() && (is_disconnected || job.kind.prepares_update()), why, now_ms);
        let has_job = self.maintenance_job().is_some();
        self.maintenance.failure = None;
        let Some(cycle) = self.maintenance.cycle.as_mut().filter(|cycle| cycle.purpose == Purpose::Update) else {
            return;
        };
        match cycle.step {
            Step::Draining | Step::Drained => cycle.leave(now_ms),
            Step::Working | Step::Returning if !has_job => cycle.enter(Step::Held, now_ms),
            // A Pod that the update has broken must not block the rollout that repairs it.
            Step::Uncordoning | Step::Verifying => cycle.skip_verification(now_ms),
            Step::Working | Step::Returning | Step::Held => {}
        }
    }
}
