//! Suspends the binding of a BMC whose machine may no longer be its cluster's (docs/provisioning/power.md).
//!
//! A machine's report can suspend a binding, but never proves ownership. Only a fleet administrator resumes
//! one, by binding the BMC again.

use super::record::{Absence, SystemIdentity};
use crate::{
    ClusterId, NodeId, NodeName, Reason, State,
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
    fn is_node(&self, Node { facts, .. }: &Node) -> bool {
        self.is_machine(&facts.uuid, [&facts.serial, &facts.board_serial]) == Some(true)
    }
}

impl State {
    /// Suspends the binding of the node `id`, which is being removed, unless a reinstall or a fence still needs it.
    pub(crate) fn suspend_own_binding(&mut self, id: &NodeId) {
        let Some(own) = self.nodes.get(id).and_then(Node::placement).cloned() else { return };
        let Some(cluster) = self.clusters.get(&own.cluster) else { return };
        let is_reinstalled = cluster.place(&own.name).is_some_and(|place| place.cause == Absence::Reinstall);
        if !is_reinstalled && !self.is_fenced(cluster, &own.name) {
            self.suspend_binding(&own.cluster, &own.name, msg::its_node_was_removed());
        }
    }

    /// Suspends the bindings that other names have to the hardware of the node `id`, which was just approved.
    pub(crate) fn suspend_other_bindings(&mut self, id: &NodeId) {
        let Some(node) = self.nodes.get(id).filter(|node| node.placement().is_some() && !self.has_own_bmc(node)) else {
            return;
        };
        let mut others: Vec<(ClusterId, NodeName)> = Vec::new();
        for cluster in self.clusters.values() {
            let bound =
                cluster.machines.iter().filter(|(_, it)| it.bmc.as_ref().is_some_and(|it| it.identity.is_node(node)));
            let is_other =
                |name: &&NodeName| node.placement().is_some_and(|it| it.cluster != cluster.id || it.name != **name);
            others.extend(bound.map(|(name, _)| name).filter(is_other).map(|name| (cluster.id.clone(), name.clone())));
        }
        for (cluster, name) in others {
            self.suspend_binding(&cluster, &name, msg::its_hardware_is_another_node());
        }
    }

    /// Returns the node that `system` has become, if the name for which it is being bound is not that machine.
    pub(super) fn other_node_of(&self, cluster: &Cluster, name: &NodeName, system: &SystemIdentity) -> Option<&Node> {
        let own = self.node_named(&cluster.id, name);
        let mut approved = self.index.approved_as(system).filter_map(|id| self.nodes.get(id));
        approved.find(|node| !self.has_own_bmc(node)).filter(|_| !own.is_some_and(|own| system.is_node(own)))
    }

    /// Checks whether a fleet administrator has bound `node` to a system of its own. Another system with its
    /// identifiers then only has the same firmware.
    fn has_own_bmc(&self, node: &Node) -> bool {
        let machine = node.placement().and_then(|it| self.clusters.get(&it.cluster)?.machines.get(&it.name));
        machine.is_some_and(|it| it.suspension.is_none() && it.bmc.as_ref().is_some_and(|it| it.identity.is_node(node)))
    }

    fn suspend_binding(&mut self, cluster: &ClusterId, name: &NodeName, why: Message) {
        let machine = self.clusters.get(cluster).and_then(|it| it.machines.get(name));
        if machine.is_some_and(|it| it.bmc.is_some() && it.suspension.is_none()) {
            let text = msg::bmc_is_suspended(&why, name);
            self.change_machine(cluster, name, |machine| machine.suspension = Some(why));
            self.machine_event(Reason::BmcChanged, &text, cluster, name);
        }
    }
}
