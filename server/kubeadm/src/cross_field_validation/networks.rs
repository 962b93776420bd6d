//! Checks that the Pod and Service subnets are consistent with each other, with the control-plane
//! endpoint, and with component flags that specify a subnet or the node CIDR size.

use std::net::IpAddr;

use ipnet::IpNet;
use muster_model::ClusterSpec;

use super::{Findings, Severity};
use crate::{
    flags::{API_SERVER, CONTROLLER_MANAGER, Flags},
    subnets::{self, MASK, NODE_BITS_MAX, configured_subnets, parse},
};

/// A cluster's Pod and Service subnets, each in their configured order.
pub(super) struct Networks {
    /// The Pod subnets. Empty if none are configured.
    pub(super) pods: Vec<IpNet>,
    pub(super) services: Vec<IpNet>,
    /// Whether the controller manager allocates node CIDRs from the Pod subnet.
    pub(super) allocates_node_cidrs: bool,
}

impl Networks {
    pub(super) fn of(spec: &ClusterSpec) -> Self {
        let pods = subnets::pod_subnets(spec);
        Self {
            pods,
            services: parse(spec.service_subnets()),
            allocates_node_cidrs: subnets::allocates_node_cidrs(spec),
        }
    }

    /// Checks whether the first Service subnet is IPv6. That subnet determines the address family
    /// of the API servers.
    pub(super) fn is_ipv6(&self) -> bool {
        self.services.first().is_some_and(is_ipv6)
    }

    /// Returns a severity and a message if a machine's address is inside the Service or Pod subnet.
    pub(super) fn address_conflict(&self, address: IpAddr) -> Option<(Severity, String)> {
        let holds = |subnets: &[IpNet]| subnets.iter().find(|subnet| subnet.contains(&address)).copied();
        if let Some(subnet) = holds(&self.services) {
            let problem = format!("{address} lies in the service subnet {subnet}, so a Service can get that address");
            return Some((Severity::ErrorBeforeInit, problem));
        }
        // Some network plugins assign Pod addresses from the machines' own network.
        let severity = if self.allocates_node_cidrs { Severity::ErrorBeforeInit } else { Severity::Warning };
        let subnet = holds(&self.pods)?;
        Some((severity, format!("{address} lies in the Pod subnet {subnet}, so a Pod can get that address")))
    }
}

/// The advice shown when a machine's IP address is inside the Pod or Service subnet.
pub(super) const SUBNET_OVERLAP_HINT: &str = "the subnets must lie outside of the machines' networks";

pub(super) fn is_ipv6(subnet: &IpNet) -> bool {
    subnet.addr().is_ipv6()
}

pub(super) fn family(is_ipv6: bool) -> &'static str {
    if is_ipv6 { "IPv6" } else { "IPv4" }
}

/// Returns a warning for the first machine address that is inside the cluster's Pod or Service
/// subnet.
pub fn address_overlap_warning(spec: &ClusterSpec, addresses: impl IntoIterator<Item = IpAddr>) -> Option<String> {
    let networks = Networks::of(spec);
    let (_, problem) = addresses.into_iter().find_map(|address| networks.address_conflict(address))?;
    Some(format!("a machine's address {problem}: {SUBNET_OVERLAP_HINT}"))
}

/// Returns an error message if a machine cannot use `address` because a Pod or Service could be
/// assigned the same address.
#[must_use]
pub fn unusable_address(spec: &ClusterSpec, address: IpAddr) -> Option<String> {
    let (severity, problem) = Networks::of(spec).address_conflict(address)?;
    matches!(severity, Severity::ErrorBeforeInit).then_some(problem)
}

/// Checks that no Pod or Service can get the virtual IP, and that the API servers listen on it.
fn check_virtual_ip(spec: &ClusterSpec, networks: &Networks, found: &mut Findings) {
    let Some(address) = spec.virtual_ip() else { return };
    if let Some((severity, problem)) = networks.address_conflict(address) {
        // Unlike a machine's address, the virtual IP can still be changed after `kubeadm init`.
        let severity = if severity == Severity::Warning { severity } else { Severity::Refused };
        found.add(severity, "kubernetes.virtualIP", format!("{problem}: use an address outside of that subnet"));
    }
    let flags = Flags::for_component(&spec.kubeadm, API_SERVER);
    if flags.get("bind-address").is_some_and(|bound| !bound.parse().is_ok_and(|it: IpAddr| it.is_unspecified())) {
        found.refuse(&flags.path_of("bind-address"), "keeps the API servers from listening on virtualIP: remove it");
    }
}

pub(super) fn check(spec: &ClusterSpec, found: &mut Findings) {
    let networks = Networks::of(spec);
    let field =
        configured_subnets(spec)[0].map_or("kubernetes.podSubnet", |(field, _)| field.trim_start_matches("spec."));
    check_subnet_compatibility(&networks, field, found);
    check_virtual_ip(spec, &networks, found);
    if let Ok(address) = spec.endpoint_host().parse::<IpAddr>() {
        if let Some((severity, problem)) = networks.address_conflict(address).filter(|_| spec.virtual_ip().is_none()) {
            found.add(severity, "kubernetes.endpoint", format!("{problem}: {SUBNET_OVERLAP_HINT}"));
        }
        if networks.services.iter().all(|subnet| is_ipv6(subnet) != address.is_ipv6()) {
            let (own, other) = (family(address.is_ipv6()), family(!address.is_ipv6()));
            let problem = format!(
                "is {own}, but the service subnet is {other}: an API server starts only on a machine with an \
                 {other} address"
            );
            found.add(Severity::Warning, "kubernetes.endpoint", problem);
        }
    }
    for (field, subnets) in [(field, &networks.pods), ("kubernetes.serviceSubnet", &networks.services)] {
        if let Some(subnet) = subnets.iter().find(|subnet| !is_non_public(subnet)) {
            let problem = format!(
                "{subnet} is not a private range, so the cluster can't reach external hosts with these addresses: \
                 use a subnet of 10.0.0.0/8, 172.16.0.0/12 or 192.168.0.0/16"
            );
            found.add(Severity::Warning, field, problem);
        }
    }
    let domain = if spec.kubernetes.dns_domain.is_empty() { "cluster.local" } else { &spec.kubernetes.dns_domain };
    if spec.endpoint_host().ends_with(&format!(".{domain}")) {
        let problem =
            format!("lies in the cluster's own DNS domain {domain}, so Pods can't resolve it: change one of them");
        found.add(Severity::Warning, "kubernetes.endpoint", problem);
    }
    check_duplicate_settings(spec, &networks, found);
    masks(spec, &networks, found);
}

/// Checks whether a subnet is not publicly routable: private, shared (RFC 6598), for benchmarks
/// (RFC 2544) or documentation, or reserved. IPv6 subnets always pass, because Pods often have
/// public IPv6 addresses.
fn is_non_public(subnet: &IpNet) -> bool {
    let IpAddr::V4(address) = subnet.addr() else { return true };
    address.is_private()
        || address.is_documentation()
        || matches!(address.octets(), [100, 64..=127, ..] | [198, 18 | 19, ..] | [240..=255, ..])
}

fn check_subnet_compatibility(networks: &Networks, field: &str, found: &mut Findings) {
    let Networks { pods, services, .. } = networks;
    for (pods, services) in pods.iter().flat_map(|pods| services.iter().map(move |services| (pods, services))) {
        if pods.contains(services) || services.contains(pods) {
            let problem = format!("{pods} overlaps the service subnet {services}: give each its own addresses");
            found.add(Severity::ErrorBeforeInit, field, problem);
        }
    }
    let Some(first) = pods.first() else { return };
    let lacks = |subnet: &&IpNet| pods.iter().all(|own| is_ipv6(own) != is_ipv6(subnet));
    if let Some(subnet) = services.iter().find(lacks) {
        let severity = if services.first() == Some(subnet) { Severity::ErrorBeforeInit } else { Severity::Warning };
        let family = family(is_ipv6(subnet));
        let problem = format!(
            "has no {family} subnet, so Services in {subnet} can't reach any Pod: give podSubnet and serviceSubnet \
             the same families"
        );
        found.add(severity, field, problem);
    } else if is_ipv6(first) != networks.is_ipv6() {
        let (own, other) = (family(is_ipv6(first)), family(networks.is_ipv6()));
        let problem =
            format!("lists {own} first, but the service subnet lists {other} first: write both in the same order");
        found.add(Severity::Warning, field, problem);
    }
}

/// Checks that the kubeadm fields and component flags do not contradict the subnets and DNS domain
/// in `spec.kubernetes`.
fn check_duplicate_settings(spec: &ClusterSpec, networks: &Networks, found: &mut Findings) {
    let own = &spec.kubernetes;
    for (name, own) in
        [("podSubnet", &own.pod_subnet), ("serviceSubnet", &own.service_subnet), ("dnsDomain", &own.dns_domain)]
    {
        if spec.kubeadm.cluster["networking"][name]
            .as_str()
            .is_some_and(|kubeadm_value| !own.is_empty() && kubeadm_value != own)
        {
            let problem = format!("differs from spec.kubernetes.{name} and overrides it: set only one of them");
            found.warn(&format!("cluster.networking.{name}"), problem);
        }
    }
    for flags in [API_SERVER, CONTROLLER_MANAGER].map(|program| Flags::for_component(&spec.kubeadm, program)) {
        let name = "service-cluster-ip-range";
        if flags.get(name).is_some_and(|range| parse(range).first() != networks.services.first()) {
            let problem = "is not the service subnet, from which kubeadm derives the API and DNS Service addresses: \
                set it in spec.kubernetes.serviceSubnet";
            found.refuse(&flags.path_of(name), problem);
        }
    }
    let manager = Flags::for_component(&spec.kubeadm, CONTROLLER_MANAGER);
    let Some((_, pods)) = configured_subnets(spec)[0] else { return };
    for (path, value) in [
        (manager.path_of("cluster-cidr"), manager.get("cluster-cidr")),
        ("proxy.clusterCIDR".to_owned(), spec.kubeadm.proxy["clusterCIDR"].as_str()),
    ] {
        if value.is_some_and(|value| !value.is_empty() && parse(value) != parse(pods)) {
            found.warn(&path, format!("is not the Pod subnet {pods}: leave it out, and kubeadm sets it"));
        }
    }
}

/// Validates the controller manager's `node-cidr-mask-size` flags against each other and against
/// the Pod subnets. kubeadm checks them only in part.
fn masks(spec: &ClusterSpec, networks: &Networks, found: &mut Findings) {
    let flags = Flags::for_component(&spec.kubeadm, CONTROLLER_MANAGER);
    if networks.pods.is_empty() && flags.get("allocate-node-cidrs") == Some("true") {
        found.refuse(&flags.path_of("allocate-node-cidrs"), "needs a Pod subnet: write spec.kubernetes.podSubnet");
    }
    if !networks.allocates_node_cidrs {
        return;
    }
    let of_families = [(false, "node-cidr-mask-size-ipv4"), (true, "node-cidr-mask-size-ipv6")];
    let mut given = of_families.into_iter().filter(|(_, name)| flags.get(name).is_some());
    let Some(mask) = flags.get(MASK) else {
        for (of_ipv6, name) in given.filter(|(of_ipv6, _)| networks.pods.iter().all(|it| is_ipv6(it) != *of_ipv6)) {
            let problem =
                format!("the Pod subnet has no {} range, so the controller manager rejects this flag", family(of_ipv6));
            found.refuse(&flags.path_of(name), problem);
        }
        return;
    };
    let problem = match (networks.pods.as_slice(), mask.parse::<u8>()) {
        ([_, _], _) => format!("is not allowed with dual-stack: use {MASK}-ipv4 and {MASK}-ipv6"),
        _ if given.next().is_some() => {
            format!("can't be combined with {MASK}-ipv4 or {MASK}-ipv6: set only one of them")
        }
        ([pods], Ok(mask)) if mask < pods.prefix_len() || mask > pods.max_prefix_len() => {
            format!("a /{mask} node CIDR does not fit into the Pod subnet {pods}")
        }
        ([pods], Ok(mask)) if is_ipv6(pods) && mask - pods.prefix_len() > NODE_BITS_MAX => {
            format!(
                "/{mask} divides {pods} into too many node CIDRs: the prefix lengths may differ by at most \
                 {NODE_BITS_MAX}"
            )
        }
        (_, Ok(_)) => return,
        (_, Err(_)) => "must be a prefix length, such as 24".to_owned(),
    };
    found.refuse(&flags.path_of(MASK), problem);
}
