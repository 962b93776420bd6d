//! Suspends the binding of a BMC whose machine may no longer be its cluster's (docs/provisioning/power.md).
//!
//! A machine's report can suspend a binding, but never proves ownership. Only a fleet administrator resumes
//! one, by binding the BMC again.

use super::record::SystemIdentity;
use crate::{
    NodeName, State,
    message::{Message, msg},
    record::{Cluster, Node},
};

impl Cluster {
    /// Returns why no request may be sent to the BMC of the machine `name`, if its binding is suspended.
    pub fn why_bmc_is_suspended(&self, name: &NodeName) -> Option<Message> {
        let why = self.machines.get(name)?.suspension.as_ref()?;
        Some(msg::bmc_is_suspended(why, name))
    }
}

impl SystemIdentity {
    pub(crate) fn is_node(&self, Node { facts, .. }: &Node) -> bool {
        self.is_machine(&facts.uuid, [&facts.serial, &facts.board_serial]) == Some(true)
    }
}

impl State {
    /// Returns the node that `system` has become, if the name for which it is being bound is not that machine.
    pub(super) fn other_node_of(&self, cluster: &Cluster, name: &NodeName, system: &SystemIdentity) -> Option<&Node> {
        let own = self.node_named(&cluster.id, name);
        let mut approved = self.index.approved_as(system).filter_map(|id| self.nodes.get(id));
        approved.find(|node| !self.has_own_bmc(node)).filter(|_| !own.is_some_and(|own| system.is_node(own)))
    }

    /// Checks whether a fleet administrator has bound `node` to a system of its own. Another system with its
    /// identifiers then only has the same firmware.
    pub(crate) fn has_own_bmc(&self, node: &Node) -> bool {
        let machine = node.placement().and_then(|it| self.clusters.get(&it.cluster)?.machines.get(&it.name));
        machine.is_some_and(|it| it.suspension.is_none() && it.bmc.as_ref().is_some_and(|it| it.identity.is_node(node)))
    }
}
