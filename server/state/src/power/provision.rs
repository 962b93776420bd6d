//! Takes a machine from powered off to Ready.
//!
//! Any host on the boot network can report a row's identifiers, so a claimant is approved without a user
//! only if an administrator has waived the approval, and only while it is the row's sole claimant.

use super::{Evidence, PowerMove, Task, record::Provision};
use crate::{
    NodeName, State,
    message::{Message, msg},
    record::{Cluster, Node},
};

/// How long after its power-on a machine can be approved without a user, in milliseconds. Large servers test
/// their memory for 10 minutes.
pub(super) const CLAIM_WINDOW_MS: u64 = 15 * 60_000;

pub(crate) fn fail(why: Message) -> Evidence {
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

    pub(super) fn claim_move(&self, cluster: &Cluster, name: &NodeName, now_ms: u64) -> Option<PowerMove> {
        let claim = cluster.machines.get(name)?.claim.as_ref()?;
        let Some(first) = self.nodes.get(&claim.node).filter(|_| now_ms < claim.until_ms) else {
            return Some(PowerMove::DropClaim);
        };
        // After a restore of the fleet, the first machine itself enrols again.
        let is_first = |it: &Node| !first.has_verified_key() && first.identity.previous.contains(&it.identity.key);
        let second = self.claimants(cluster, name).into_iter().find(|it| it.id != first.id && !is_first(it));
        second.map(|second| PowerMove::LockClaimant(second.id.clone()))
    }
}
