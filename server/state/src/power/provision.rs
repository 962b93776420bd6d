//! Takes a machine from powered off to Ready.
//!
//! Any host on the boot network can report a row's identifiers, so a claimant is approved without a user
//! only if an administrator has waived the approval, and only while it is the row's sole claimant.

use super::{Evidence, PowerMove, Task, record::Provision};
use crate::{
    NodeName, Phase, State,
    command::WipeDisk,
    message::{Message, msg},
    record::{Cluster, Node},
};

/// How long after its power-on a machine can be approved without a user, in milliseconds. Large servers test
/// their memory for 10 minutes.
pub(super) const CLAIM_WINDOW_MS: u64 = 15 * 60_000;

fn fail(why: Message) -> Evidence {
    Evidence::Allows(PowerMove::Fail(why))
}

impl State {
    /// Returns the pending machines that report the hardware of the row `name`.
    pub(super) fn claimants<'a>(&'a self, cluster: &'a Cluster, name: &'a NodeName) -> Vec<&'a Node> {
        let row = cluster.spec.named_node(name).map(|(_, row)| &row.selector).filter(|it| !it.is_empty());
        let system = cluster.bmc(name).map(|bmc| &bmc.identity);
        let claims = |Node { facts, .. }: &&Node| {
            let is_system = system.and_then(|it| it.is_machine(&facts.uuid, [&facts.serial, &facts.board_serial]));
            is_system.unwrap_or_else(|| row.is_some_and(|row| facts.fit(row)))
        };
        self.pending_machines().filter(claims).collect()
    }

    pub(super) fn removal_evidence(&self, task: Task<'_>) -> Evidence {
        let former = task.work.provision.as_ref().and_then(|it| it.former.as_ref());
        match former.and_then(|id| self.nodes.get(id)) {
            Some(node) if node.maintenance.removal.is_none() => fail(msg::removal_cancelled()),
            Some(node) => Evidence::Waiting(match &node.maintenance.failure {
                Some(why) => msg::detail(&msg::node_is_being_removed(), why),
                None => self
                    .removal_move(node, self.now_ms)
                    .and_then(Result::err)
                    .unwrap_or_else(msg::node_is_being_removed),
            }),
            // A record that was only forgotten belongs to a machine that still runs, and may be an etcd member.
            None if former.and_then(|id| self.removed_nodes.get(id)).is_none_or(|it| it.record.is_some()) => {
                fail(msg::target_gone())
            }
            None => Evidence::Allows(PowerMove::Complete),
        }
    }

    pub(super) fn enrolment_evidence(&self, task: Task<'_>, now_ms: u64) -> Evidence {
        let Task { cluster, name, work, .. } = task;
        let Some(Provision { trusts_boot_network, off_ms, former, .. }) = &work.provision else {
            return Evidence::Allows(PowerMove::Complete);
        };
        if self.node_named(&cluster.id, name).is_some() {
            return Evidence::Allows(PowerMove::Complete);
        }
        let is_trusted = *trusts_boot_network && now_ms < off_ms + CLAIM_WINDOW_MS;
        match self.claimants(cluster, name)[..] {
            [] => Evidence::Waiting(msg::machine_is_booting()),
            [only] if former.is_some() && !only.facts.runs_from_memory => fail(msg::reinstall_booted_from_disk()),
            [only] if is_trusted && only.created_ms < *off_ms => fail(msg::claimant_before_power_on(&only.id)),
            [only] if is_trusted => Evidence::Allows(PowerMove::Approve(only.id.clone())),
            [first, second, ..] if *trusts_boot_network => fail(msg::row_has_two_claimants(&first.id, &second.id)),
            _ => Evidence::Allows(PowerMove::Complete),
        }
    }

    pub(super) fn join_evidence(&self, task: Task<'_>) -> Evidence {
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
    pub(super) fn reinstall_consent(&self, Task { cluster, name, work, .. }: Task<'_>) -> Option<WipeDisk> {
        let (node, former) = self.node_named(&cluster.id, name).zip(work.provision.as_ref())?;
        let disks = former.disks.iter().filter(|id| node.facts.disks.iter().any(|disk| disk.id == **id)).cloned();
        let consent = WipeDisk { node: node.id.clone(), disks: disks.collect(), facts_revision: node.facts_revision };
        let is_accepted = consent.disks.iter().all(|disk| consent.check(self, node, disk).is_ok());
        (is_accepted && !consent.disks.is_empty()).then_some(consent)
    }

    pub(super) fn claim_move(&self, cluster: &Cluster, name: &NodeName, now_ms: u64) -> Option<PowerMove> {
        let claim = cluster.machines.get(name)?.claim.as_ref()?;
        if now_ms >= claim.until_ms || !self.nodes.contains_key(&claim.node) {
            return Some(PowerMove::DropClaim);
        }
        self.claimants(cluster, name).first().map(|second| PowerMove::LockClaimant(second.id.clone()))
    }
}
