//! Checks the pools and nodes listed in a cluster file against each other, the subnets and the
//! control-plane endpoint.

use std::{collections::BTreeSet, net::IpAddr};

use ipnet::IpNet;
use muster_model::{ClusterSpec, NamedNode, NodeName, Pool, Role, names};

use super::{
    Findings, Severity,
    networks::{Networks, SUBNET_OVERLAP_HINT, family, is_ipv6},
};
use crate::{
    config::api_port,
    endpoint::Endpoint,
    node_specific_flags::{HOSTNAME_LABEL, is_local_host},
};

/// Checks that a Node can register with this name.
///
/// # Errors
/// Returns a message if the name exceeds 63 characters, the limit for the host name label.
pub fn check_node_name(name: &NodeName) -> Result<(), String> {
    if names::is_label_value(name.as_str()) {
        return Ok(());
    }
    let length = name.as_str().len();
    Err(format!(
        "{name} has {length} characters: the kubelet puts the name into the label {HOSTNAME_LABEL}, which allows \
         63, so the Node would never register; omit the domain"
    ))
}

pub(super) fn check(spec: &ClusterSpec, found: &mut Findings) {
    let networks = Networks::of(spec);
    let mut provider_ids = BTreeSet::new();
    for (number, pool) in spec.pools.iter().enumerate() {
        if pool.labels.contains_key(HOSTNAME_LABEL) {
            let problem = format!("{HOSTNAME_LABEL} differs from node to node, and the kubelet sets it: leave it out");
            found.add(Severity::Refused, &format!("pools[{number}].labels"), problem);
        }
        for (at, text) in pool.node_subnets.iter().enumerate() {
            if let Some((severity, problem)) = text.parse().ok().and_then(|it| subnet_finding(&networks, it)) {
                found.add(severity, &format!("pools[{number}].nodeSubnets[{at}]"), problem);
            }
        }
        if !pool.taints.is_empty() && !spec.kubeadm.join["nodeRegistration"]["taints"].is_null() {
            let problem =
                "kubeadm.join.nodeRegistration.taints overrides these taints when a Node registers: remove that field";
            found.add(Severity::Warning, &format!("pools[{number}].taints"), problem);
        }
        for (at, node) in pool.nodes.iter().enumerate() {
            let mut add = |name: &str, severity, problem: String| {
                found.add(severity, &format!("pools[{number}].nodes[{at}].{name}"), problem);
            };
            if let Err(problem) = check_node_name(&node.name).and_then(|()| spec.check_name_for(pool.role, &node.name))
            {
                add("name", Severity::Refused, problem);
            }
            if node.labels.contains_key(HOSTNAME_LABEL) {
                add("labels", Severity::Refused, format!("the kubelet sets {HOSTNAME_LABEL}: leave it out"));
            }
            if !node.provider_id.is_empty() && !provider_ids.insert(&node.provider_id) {
                add("providerID", Severity::Refused, format!("{} has the providerID of another node", node.name));
            }
            if let Some((severity, problem)) = address_finding(&networks, pool, node) {
                add("address", severity, problem);
            }
        }
    }
    if let Some(problem) = endpoint_warning(spec) {
        found.add(Severity::Warning, "kubernetes.endpoint", problem);
    }
}

fn subnet_finding(networks: &Networks, subnet: IpNet) -> Option<(Severity, String)> {
    if !networks.services.iter().chain(&networks.pods).any(|other| is_ipv6(other) == is_ipv6(&subnet)) {
        let family = family(is_ipv6(&subnet));
        return Some((
            Severity::Refused,
            format!("the cluster has no {family} Pod or service subnet: remove {subnet}"),
        ));
    }
    // A broader subnet still has addresses for the machines.
    let is_inside = networks.services.iter().chain(&networks.pods).any(|other| other.contains(&subnet));
    let (severity, problem) = networks.address_conflict(subnet.network()).filter(|_| is_inside)?;
    Some((severity, format!("{problem}: {SUBNET_OVERLAP_HINT}")))
}

fn address_finding(networks: &Networks, pool: &Pool, node: &NamedNode) -> Option<(Severity, String)> {
    let first = node.addresses().next()?;
    if let Some(address) = node.addresses().find(|address| !is_reachable(*address)) {
        return Some((
            Severity::Refused,
            format!("{address} can't be a node address: it is unreachable from other nodes"),
        ));
    }
    if let Some((severity, problem)) = node.addresses().find_map(|address| networks.address_conflict(address)) {
        return Some((severity, format!("{problem}: {SUBNET_OVERLAP_HINT}")));
    }
    let (name, wanted) = (&node.name, family(networks.is_ipv6()));
    let has = |of_ipv6: bool| node.addresses().any(|address| address.is_ipv6() == of_ipv6);
    if pool.role == Role::ControlPlane && !has(networks.is_ipv6()) {
        let subnet = networks.services.first().map(|subnet| format!(", {subnet}")).unwrap_or_default();
        let problem = format!(
            "{name} has {first} and no {wanted} address, but an API server needs an address in the family of the \
             first service subnet{subnet}: change the address or spec.kubernetes.serviceSubnet"
        );
        return Some((Severity::Refused, problem));
    }
    if let Some(subnet) = networks.services.iter().find(|subnet| !has(is_ipv6(subnet))) {
        let lacking = family(is_ipv6(subnet));
        let problem = format!("{name} registers without an {lacking} address, although Services use that family");
        return Some((Severity::Warning, problem));
    }
    (first.is_ipv6() != networks.is_ipv6()).then(|| {
        (
            Severity::Warning,
            format!("the service subnet lists {wanted} first: list the {wanted} address of {name} first too"),
        )
    })
}

/// Checks whether the kubelet accepts `address` for `--node-ip`.
fn is_reachable(address: IpAddr) -> bool {
    let is_link_local = match address {
        IpAddr::V4(address) => address.is_link_local(),
        IpAddr::V6(address) => address.is_unicast_link_local(),
    };
    !(address.is_loopback() || address.is_unspecified() || address.is_multicast() || is_link_local)
}

/// Returns a warning if the control-plane endpoint needs a load balancer, for example because it is
/// a loopback address or points to only one of several control-plane nodes.
fn endpoint_warning(spec: &ClusterSpec) -> Option<String> {
    let endpoint: Endpoint = spec.kubernetes.endpoint.parse().ok()?;
    let host = endpoint.host();
    if is_local_host(&host) {
        return Some(
            "is a node-local address: each machine needs its own load balancer there before it joins".to_owned(),
        );
    }
    let (pool, node) = spec.named_nodes().find(|(_, node)| node.name.as_str() == host || node.has_address(&host))?;
    let planes = spec.pools.iter().filter(|pool| pool.role == Role::ControlPlane);
    let planes: u64 = planes.map(|pool| u64::from(pool.count).max(pool.nodes.len() as u64)).sum();
    let (name, port) = (&node.name, api_port(&spec.kubeadm));
    if pool.role == Role::Worker {
        Some(format!("points to the worker {name}: a load balancer must run there before the cluster starts"))
    } else if endpoint.port() != port {
        Some(format!(
            "points to {name}, whose API server uses port {port}: a load balancer must listen on the endpoint's port"
        ))
    } else {
        (planes > 1).then(|| {
            format!(
                "points only to {name}: if it fails, nodes can't reach the other control planes; use a load \
                 balancer or a virtual IP"
            )
        })
    }
}
