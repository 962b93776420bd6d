//! Builds the node-specific parts of the kubeadm configuration.

use std::net::IpAddr;

use muster_kubeadm::{
    config::{LocalApi, NodeInputs, Taint, Taints, api_port, has_cloud_provider},
    node_addresses::{AddressSelector, Family},
};
use muster_model::{ClusterSpec, Labelling, ProviderId, labelling::kubelet_may_set};
use muster_state::{
    NodeName,
    record::{NamedNode, Node, Pool, Role},
};

use super::Records;

/// The inputs that determine a node's kubeadm settings.
pub(crate) struct NodeSettings<'a> {
    /// The spec of the node's cluster.
    pub spec: &'a ClusterSpec,
    /// The node's pool, if any.
    pub pool: Option<&'a Pool>,
    /// The node's name.
    pub name: &'a NodeName,
    /// The machine's record. `None` if the settings are not for a known machine, as when generating
    /// a join command.
    pub machine: Option<&'a Node>,
}

impl Records {
    /// Returns the settings of the node that this payload is for.
    pub(super) fn node_settings(&self) -> NodeSettings<'_> {
        let spec = &self.cluster.spec;
        NodeSettings {
            spec,
            pool: spec.pool(&self.placement.pool),
            name: &self.placement.name,
            machine: Some(&self.node),
        }
    }
}

impl NodeSettings<'_> {
    /// Returns the node registration settings for kubeadm.
    pub(crate) fn node_inputs(&self) -> NodeInputs {
        let mut kubelet_args = Vec::new();
        if let Some(id) = self.provider_id() {
            kubelet_args.push(("provider-id".to_owned(), id));
        }
        kubelet_args.extend(node_ip(&self.configured_addresses()));
        let labelling = self.pool.map(|pool| Labelling::of(pool, self.named())).unwrap_or_default();
        // The leader labels only the Nodes that have an agent.
        let labelling = if self.machine.is_some() { labelling.at_registration() } else { labelling };
        let labels = labelling.labels.into_iter().filter(|(key, _)| kubelet_may_set(key));
        let labels: Vec<String> = labels.map(|(key, value)| format!("{key}={value}")).collect();
        if !labels.is_empty() {
            kubelet_args.push(("node-labels".to_owned(), labels.join(",")));
        }
        // kubeadm omits this flag if the hostname equals the node name. DHCP or cloud-init may
        // change the hostname at the next boot, and the kubelet would then be rejected as a
        // different node.
        if self.machine.is_some() {
            kubelet_args.push(("hostname-override".to_owned(), self.name.to_string()));
        }
        let socket = self.machine.and_then(|node| node.preflight.as_ref()).map(|report| report.cri_socket.clone());
        NodeInputs {
            name: self.name.to_string(),
            cri_socket: socket.filter(|socket| !socket.is_empty()).map(with_scheme),
            taints: taints(self.pool),
            kubelet_args,
        }
    }

    /// Returns the node registration settings for a kubeadm run by the agent.
    ///
    /// Sets `node-ip` unless it is already configured. A dual-stack node needs it, because a kubelet
    /// picks only one address. A control-plane node gets the API server's address if the kubelet might
    /// otherwise pick a virtual IP. That is the case if the node has several addresses or will get one,
    /// and with IPv6, where the kernel lists the newest first.
    pub(crate) fn own_inputs(&self) -> NodeInputs {
        let mut inputs = self.node_inputs();
        let fields = &self.spec.kubeadm;
        let is_configured = inputs.kubelet_args.iter().any(|(name, _)| name == "node-ip")
            || [&fields.init, &fields.join].iter().any(|tree| tree.to_string().contains("node-ip"))
            || has_cloud_provider(fields);
        let is_control_plane = self.pool.is_some_and(|pool| pool.role == Role::ControlPlane);
        let has_choice =
            self.spec.virtual_ip().is_some() || self.machine.is_some_and(|node| node.facts.addresses.len() > 1);
        let is_needed = |address: &IpAddr| is_control_plane && (has_choice || address.is_ipv6());
        let mut addresses = self.selected_addresses().unwrap_or_default();
        if addresses.len() < 2 {
            addresses = Vec::from_iter(self.local_api().advertise_address.filter(is_needed));
        }
        inputs.kubelet_args.extend(node_ip(&addresses).filter(|_| !is_configured));
        inputs
    }

    /// Returns the address and port that the node's API server advertises.
    ///
    /// The candidates are the addresses that the cluster file gives the node or, if there are none,
    /// those that the machine reports. An address in the same IP family as the first Service subnet is
    /// preferred, because the API server requires that.
    pub(crate) fn local_api(&self) -> LocalApi {
        let is_ipv6 = self.spec.service_subnets().split(',').next().is_some_and(|first| first.contains(':'));
        let named = self.configured_addresses();
        let claimed = self.machine.into_iter().flat_map(|node| &node.facts.addresses);
        let claimed = claimed.filter_map(|address| address.parse().ok()).collect();
        let addresses = if named.is_empty() { claimed } else { named };
        let fitting = addresses.iter().find(|address| address.is_ipv6() == is_ipv6).or(addresses.first());
        LocalApi { advertise_address: fitting.copied(), bind_port: api_port(&self.spec.kubeadm) }
    }

    /// Returns the node's `address`, or else what its pool's `nodeSubnets` select. Empty if the cluster
    /// file has neither.
    fn configured_addresses(&self) -> Vec<IpAddr> {
        let named: Vec<IpAddr> = self.named().into_iter().flat_map(NamedNode::addresses).collect();
        let selects = named.is_empty() && self.pool.is_some_and(|pool| !pool.node_subnets.is_empty());
        if selects { self.selected_addresses().unwrap_or_default() } else { named }
    }

    fn selected_addresses(&self) -> Result<Vec<IpAddr>, Family> {
        let Some((pool, machine)) = self.pool.zip(self.machine) else { return Ok(Vec::new()) };
        AddressSelector::new(self.spec).select(pool, &machine.facts.addresses)
    }

    /// Returns the IP family for which the node needs an address in its pool's `nodeSubnets`, and has none.
    pub(crate) fn missing_family(&self) -> Option<Family> {
        self.selected_addresses().err().filter(|_| self.named().is_none_or(|named| named.address.is_empty()))
    }

    fn named(&self) -> Option<&NamedNode> {
        self.spec.named_node(self.name).map(|(_, node)| node)
    }

    /// Returns the node's `providerID`. Uses the value in the cluster file if there is one.
    /// Otherwise returns `muster://<node ID>`, unless the pool disables that or a cloud provider
    /// sets the ID. The hardware UUID is not used, because vendors sometimes reuse it.
    fn provider_id(&self) -> Option<String> {
        if let Some(named) = self.named().filter(|named| !named.provider_id.is_empty()) {
            return Some(named.provider_id.clone());
        }
        let is_musters = match self.pool.and_then(|pool| pool.provider_id) {
            Some(who) => who == ProviderId::Muster,
            // A cloud controller manager sets its own `providerID`, and could not replace Muster's.
            None => !has_cloud_provider(&self.spec.kubeadm),
        };
        self.machine.filter(|_| is_musters).map(|node| format!("muster://{}", node.id))
    }
}

fn node_ip(addresses: &[IpAddr]) -> Option<(String, String)> {
    let list: Vec<String> = addresses.iter().map(IpAddr::to_string).collect();
    (!list.is_empty()).then(|| ("node-ip".to_owned(), list.join(",")))
}

/// Returns the pool's taints combined with kubeadm's default taints.
fn taints(pool: Option<&Pool>) -> Taints {
    let Some(pool) = pool.filter(|pool| !pool.taints.is_empty()) else { return Taints::Default };
    let kubeadms = (pool.role == Role::ControlPlane).then(Taint::control_plane_default);
    // Invalid taints were rejected when the cluster file was applied.
    let own: Vec<Taint> = pool.taints.iter().filter_map(|text| text.parse().ok()).collect();
    // The API server rejects a Node with two taints of the same key and effect.
    let kubeadms = kubeadms.filter(|it| !own.iter().any(|taint| taint.key == it.key && taint.effect == it.effect));
    Taints::Exactly(kubeadms.into_iter().chain(own).collect())
}

fn with_scheme(socket: String) -> String {
    if socket.contains("://") { socket } else { format!("unix://{socket}") }
}
