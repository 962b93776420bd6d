//! A cluster's virtual IP: an address that one control plane node at a time holds.
//!
//! keepalived elects the holder with VRRP, so the address works without Muster. A server sends each
//! control plane an [`Instance`], and the agent answers with a [`Status`]. See
//! docs/decisions/0032-virtual-ip-with-keepalived.md.

use std::net::{IpAddr, SocketAddr};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::{ClusterSpec, check::Faults, is_default};

/// The path of the field in the cluster file.
pub const FIELD: &str = "spec.kubernetes.virtualIP";
/// The VRRP priority of a cluster's first control plane. 255 is reserved for an address's owner.
pub const PRIORITY_MAX: u8 = 250;
/// kubeadm's default API server port.
const DEFAULT_API_PORT: u16 = 6443;

/// The desired VRRP configuration of one virtual IP on one control plane node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(rename = "VirtualIp")]
pub struct Instance {
    /// The virtual IP.
    pub address: IpAddr,
    /// The [`Status::source`] addresses of the other control planes, sorted.
    pub peers: Vec<IpAddr>,
    /// The addresses of control planes that are being removed and have stopped keepalived for good,
    /// so that they need no more advertisements.
    pub stopped_peers: Vec<IpAddr>,
    /// The VRRP priority, from 1 to 254. It only breaks ties, because no node preempts the holder.
    pub priority: u8,
    /// Whether all other control planes already send their advertisements to this node. A node that
    /// starts earlier receives none, and takes an address that is in use.
    pub may_start: bool,
}

/// The observed state of one virtual IP on one control plane node.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
pub struct Status {
    /// The virtual IP.
    pub address: IpAddr,
    /// The node's own address in the subnet of the virtual IP, or `None` if it has none.
    #[serde(default, skip_serializing_if = "is_default")]
    pub source: Option<IpAddr>,
    /// The MAC address of the interface that has `source`, in lower case.
    #[serde(default, skip_serializing_if = "is_default")]
    pub mac: String,
    /// The [`Instance::peers`] that the node has applied.
    #[serde(default, skip_serializing_if = "is_default")]
    pub peers: Vec<IpAddr>,
    /// Whether keepalived runs with this address in its configuration.
    #[serde(default, skip_serializing_if = "is_default")]
    pub running: bool,
    /// Whether the address is assigned to one of the node's interfaces.
    #[serde(default, skip_serializing_if = "is_default")]
    pub held: bool,
    /// Whether the endpoint in the node's `admin.conf` resolves to this address. A failed lookup
    /// leaves the value unchanged.
    #[serde(default, skip_serializing_if = "is_default")]
    pub is_endpoint: bool,
    /// Why the node cannot apply its configuration. Empty if it can.
    #[serde(default, skip_serializing_if = "is_default")]
    pub problem: String,
}

impl Status {
    /// Creates the status of a node that has applied nothing.
    #[must_use]
    pub const fn new(address: IpAddr) -> Self {
        Self {
            address,
            source: None,
            mac: String::new(),
            peers: Vec::new(),
            running: false,
            held: false,
            is_endpoint: false,
            problem: String::new(),
        }
    }
}

/// The input of the checks that a machine must pass before it may hold a virtual IP.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
#[schemars(rename = "VirtualIpRequirement")]
pub struct Requirement {
    /// The virtual IP.
    pub address: IpAddr,
    /// The MAC addresses that may answer for it, in lower case: those of the cluster's control
    /// planes.
    pub macs: Vec<String>,
    /// A `HOST:PORT` that must resolve to the address. Empty if there is none.
    pub endpoint: String,
}

impl ClusterSpec {
    /// Returns the cluster's virtual IP, or `None` if the field is empty or invalid.
    #[must_use]
    pub fn virtual_ip(&self) -> Option<IpAddr> {
        self.kubernetes.virtual_ip.parse().ok()
    }

    /// Returns the virtual IP with the port on which the API servers listen.
    fn virtual_endpoint(&self) -> Option<SocketAddr> {
        let port = self.kubeadm.init["localAPIEndpoint"]["bindPort"].as_u64().and_then(|port| port.try_into().ok());
        Some(SocketAddr::new(self.virtual_ip()?, port.unwrap_or(DEFAULT_API_PORT)))
    }

    /// Normalises the virtual IP, and makes it the endpoint if the spec has none.
    pub(crate) fn complete_virtual_ip(&mut self) {
        let Some(endpoint) = self.virtual_endpoint() else { return };
        self.kubernetes.virtual_ip = endpoint.ip().to_string();
        if self.kubernetes.endpoint.is_empty() {
            self.kubernetes.endpoint = endpoint.to_string();
        }
    }

    pub(crate) fn check_virtual_ip(&self, faults: &mut Faults) {
        let (text, endpoint) = (&self.kubernetes.virtual_ip, &self.kubernetes.endpoint);
        let Some(expected) = self.virtual_endpoint() else {
            if !text.is_empty() {
                faults.add(FIELD, format!("{text:?} is not an IP address: write it without a port or prefix length"));
            }
            return;
        };
        let (address, port) = (expected.ip(), expected.port());
        if !is_assignable(address) {
            faults.add(FIELD, format!("{address} cannot be shared: use a free address of the control planes' subnet"));
        }
        if let Some((_, node)) = self.named_nodes().find(|(_, node)| node.has_address(text)) {
            faults.add(FIELD, format!("{address} is the address of node {}: use a free address", node.name));
        }
        let has_other_host = self.endpoint_host().parse().is_ok_and(|host: IpAddr| host != address);
        if !endpoint.is_empty() && (has_other_host || !endpoint.ends_with(&format!(":{port}"))) {
            let problem = format!(
                "{endpoint:?} does not lead to virtualIP, where the API servers listen at {expected}: remove this \
                 field, or use a DNS name of {address} with port {port}"
            );
            faults.add("spec.kubernetes.endpoint", problem);
        }
    }
}

/// Checks whether `address` is a unicast address that is valid beyond one link.
fn is_assignable(address: IpAddr) -> bool {
    let is_special = match address {
        IpAddr::V4(v4) => v4.is_link_local() || v4.is_broadcast(),
        IpAddr::V6(v6) => v6.is_unicast_link_local() || v6.to_ipv4_mapped().is_some(),
    };
    !(is_special || address.is_loopback() || address.is_unspecified() || address.is_multicast())
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn mk_spec(kubernetes: &Value) -> ClusterSpec {
        let pool =
            json!({ "name": "c", "role": "control-plane", "nodes": [{ "name": "c1", "address": "192.0.2.11" }] });
        ClusterSpec::from_json(&json!({ "name": "p", "kubernetes": kubernetes, "pools": [pool] }).to_string()).unwrap()
    }

    #[test]
    fn endpoint_defaults_to_the_virtual_ip_and_the_bind_port() {
        let mut v4 = mk_spec(&json!({ "virtualIP": "192.0.2.100" }));
        let mut v6 = mk_spec(&json!({ "virtualIP": "2001:DB8:0::100" }));
        v6.kubeadm.init = json!({ "localAPIEndpoint": { "bindPort": 8443 } });
        let mut named = mk_spec(&json!({ "virtualIP": "192.0.2.100", "endpoint": "k8s.prod:6443" }));
        for (spec, endpoint) in
            [(&mut v4, "192.0.2.100:6443"), (&mut v6, "[2001:db8::100]:8443"), (&mut named, "k8s.prod:6443")]
        {
            spec.complete();
            assert_eq!((spec.kubernetes.endpoint.as_str(), spec.faults()), (endpoint, Vec::new()));
        }
        assert_eq!(v6.kubernetes.virtual_ip, "2001:db8::100");
    }

    #[test]
    fn virtual_ip_must_be_a_unicast_address_that_no_listed_node_has() {
        for text in ["192.0.2.100/24", "vip", "127.0.0.1", "0.0.0.0", "224.0.0.18", "fe80::1", "192.0.2.11"] {
            let fields: Vec<_> =
                mk_spec(&json!({ "virtualIP": text })).faults().into_iter().map(|it| it.field).collect();
            assert_eq!(fields, [FIELD], "{text}");
        }
    }

    #[test]
    fn endpoint_with_another_address_or_port_than_the_virtual_ip_is_refused() {
        for endpoint in ["192.0.2.11:6443", "192.0.2.100:443", "k8s.prod:16443"] {
            let faults = mk_spec(&json!({ "virtualIP": "192.0.2.100", "endpoint": endpoint })).faults();
            assert_eq!(faults.iter().map(|it| it.field.as_str()).collect::<Vec<_>>(), ["spec.kubernetes.endpoint"]);
        }
    }
}
