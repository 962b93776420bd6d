//! The evidence against a user's confirmation that a machine is powered off.

use muster_model::{
    claim,
    condition::{ClusterCondition::ControllerManagerReady, ConditionStatus},
};

use crate::{
    NodeName, State,
    message::{Message, msg},
    record::{Cluster, Node},
};

impl State {
    /// Returns the evidence that the machine `name` of `cluster` is running, if there is any. The name
    /// need not have a node record, as for an etcd member without an agent.
    ///
    /// An observation counts only while its source works, so that an outage cannot preserve it and
    /// prevent the restore that would end the outage.
    pub fn sign_of_life(&self, cluster: &Cluster, name: &NodeName) -> Option<Message> {
        let node = self.node_named(&cluster.id, name);
        // The simulator serves the members and API servers of stopped machines too.
        let is_real = node.is_none_or(|node| !node.simulated);
        let member = cluster.etcd.as_ref().filter(|view| is_real && view.is_current()).and_then(|view| match node {
            Some(node) => self.member_of(node),
            None => view.members.iter().find(|it| it.member.name == name.as_str()),
        });
        let version = cluster.health.api_server_versions.get(name.as_str());
        // Any host can take a dead node's address, so the BMC's reading counts for more.
        let is_read_off = self.is_fenced(cluster, name) && cluster.fence(name).is_some_and(|it| it.off_ms.is_some());
        let is_agent = |node: &Node, machine: &Node| {
            claims_to_be(node, machine)
                && (has_key_of(node, machine) || (!is_read_off && has_address_of(node, machine)))
        };
        if node.is_some_and(|node| node.attached.is_some()) {
            Some(msg::its_agent_is_connected())
        } else if let Some(machine) = node.and_then(|node| self.pending_machines().find(|it| is_agent(node, it))) {
            Some(msg::its_agent_awaits_approval(&claim::word(machine.id.as_str())))
        } else if let Some(watched) = member.filter(|it| it.healthy) {
            Some(msg::its_etcd_member_responds(&watched.member.id))
        } else if is_real && cluster.is_connected() && version.is_some_and(|version| !version.is_empty()) {
            Some(msg::its_api_server_responds())
        } else {
            (node.is_some_and(had_kubelet) && detects_silent_kubelets(cluster)).then(msg::its_kubelet_reports)
        }
    }
}

/// Checks whether the node's kubelet was reporting when its Node was last observed.
pub(crate) fn had_kubelet(node: &Node) -> bool {
    // The node controller replaces the kubelet's reason, such as `KubeletNotReady`, once it is silent.
    node.api.iter().flat_map(|seen| &seen.node).any(|it| it.ready || it.message.starts_with("Kubelet"))
}

/// Checks whether Muster would learn that a kubelet has stopped. Without etcd's quorum or a controller
/// manager, an API server keeps serving the Node as Ready.
fn detects_silent_kubelets(cluster: &Cluster) -> bool {
    let has_lost_etcd = cluster.etcd.as_ref().is_some_and(|view| view.problem.is_some());
    cluster.is_connected()
        && !has_lost_etcd
        && cluster.condition(ControllerManagerReady).status != ConditionStatus::False
}

/// Checks whether a pending machine says that it was `node`. Anyone can claim a node ID.
fn claims_to_be(node: &Node, machine: &Node) -> bool {
    machine.facts.was_node == node.id.as_str()
}

fn has_key_of(node: &Node, machine: &Node) -> bool {
    node.identity.previous.contains(&machine.identity.key)
}

/// Checks whether a pending machine has enrolled from an address of `node`. Keys rotate after a backup, so this
/// may be all that links the two.
fn has_address_of(node: &Node, machine: &Node) -> bool {
    machine.pending_from().is_some_and(|from| node.facts.addresses.iter().any(|own| own == from))
}
