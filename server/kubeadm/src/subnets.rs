//! Validates the sizes of a cluster's Pod and Service subnets.
//!
//! Source: `ValidateNetworking` in `apis/kubeadm/validation/validation.go` of kubeadm 1.36.

use std::net::{IpAddr, Ipv4Addr};

use ipnet::{IpNet, Ipv4Net};
use muster_model::{ClusterSpec, KubeadmFields, check::Faults, names::check_subnets};

use crate::flags::{CONTROLLER_MANAGER, Flags};

/// The default Pod subnet of a new cluster. kubeadm has no default, so Muster uses Flannel's.
const DEFAULT_POD_SUBNET: Ipv4Net = Ipv4Net::new_assert(Ipv4Addr::new(10, 244, 0, 0), 16);
/// The minimum number of host bits in a Service subnet. kubeadm requires at least 10 addresses.
const SERVICE_BITS_MIN: u8 = 4;
/// Maximum host bits of a Service subnet, because the API server tracks its addresses in a bitmap.
const SERVICE_BITS_MAX: u8 = 20;
/// The minimum number of host bits in a Pod subnet. kubeadm requires at least 50 addresses.
const POD_BITS_MIN: u8 = 6;
/// Maximum difference between the prefix lengths of the node CIDRs and the Pod subnet, because the
/// controller manager tracks node CIDRs in a bitmap.
pub(crate) const NODE_BITS_MAX: u8 = 16;
/// The controller manager flag for the node CIDR prefix length in a single-stack cluster.
pub(crate) const MASK: &str = "node-cidr-mask-size";

/// An IPv4 or IPv6 subnet.
struct Subnet<'a> {
    text: &'a str,
    is_ipv6: bool,
    /// The prefix length.
    prefix: u8,
}

impl<'a> Subnet<'a> {
    fn parse(text: &'a str) -> Option<Self> {
        let (address, prefix) = text.split_once('/')?;
        Some(Self { text, is_ipv6: address.parse::<IpAddr>().ok()?.is_ipv6(), prefix: prefix.parse().ok()? })
    }

    /// Returns the number of host bits.
    const fn bits(&self) -> u8 {
        let all: u8 = if self.is_ipv6 { 128 } else { 32 };
        all.saturating_sub(self.prefix)
    }
}

/// Returns the controller manager flag for the node CIDR prefix length of an address family, and
/// its default value.
const fn mask_flag(is_ipv6: bool) -> (&'static str, u8) {
    if is_ipv6 { ("node-cidr-mask-size-ipv6", 64) } else { ("node-cidr-mask-size-ipv4", 24) }
}

/// Parses a comma-separated list of subnets and clears their host bits. Malformed entries are
/// skipped.
pub(crate) fn parse(text: &str) -> Vec<IpNet> {
    text.split(',').filter_map(|one| one.trim().parse::<IpNet>().ok()).map(|subnet| subnet.trunc()).collect()
}

/// Returns the Pod subnets that the controller manager is configured with.
pub(crate) fn pod_subnets(spec: &ClusterSpec) -> Vec<IpNet> {
    let flags = Flags::for_component(&spec.kubeadm, CONTROLLER_MANAGER);
    parse(flags.get("cluster-cidr").or(configured_subnets(spec)[0].map(|(_, text)| text)).unwrap_or_default())
}

/// Checks whether the controller manager allocates node CIDRs from the Pod subnet.
pub(crate) fn allocates_node_cidrs(spec: &ClusterSpec) -> bool {
    let configured = Flags::for_component(&spec.kubeadm, CONTROLLER_MANAGER)
        .get("allocate-node-cidrs")
        .map(|value| value != "false");
    configured.unwrap_or(configured_subnets(spec)[0].is_some()) && !pod_subnets(spec).is_empty()
}

/// Returns each Pod subnet that node CIDRs are allocated from, with the node CIDR prefix length.
pub(crate) fn node_cidr_masks(spec: &ClusterSpec) -> Vec<(IpNet, u8)> {
    let flags = Flags::for_component(&spec.kubeadm, CONTROLLER_MANAGER);
    let with_mask = |subnet: IpNet| {
        let (flag, default_mask) = mask_flag(subnet.addr().is_ipv6());
        (subnet, flags.get(flag).or(flags.get(MASK)).and_then(|value| value.parse().ok()).unwrap_or(default_mask))
    };
    if allocates_node_cidrs(spec) { pod_subnets(spec).into_iter().map(with_mask).collect() } else { Vec::new() }
}

/// Sets the Pod subnet to the default if the spec has none. Leaves it unset if the Service subnet
/// is IPv6 or dual-stack, if the default would overlap other addresses in the spec, or if the
/// default is too small for the cluster.
pub fn apply_default_pod_subnet(spec: &mut ClusterSpec) {
    let default = IpNet::V4(DEFAULT_POD_SUBNET);
    let is_apart = |other: Ipv4Net| !other.contains(&DEFAULT_POD_SUBNET) && !DEFAULT_POD_SUBNET.contains(&other);
    let named = spec.named_nodes().flat_map(|(_, node)| node.addresses());
    let is_used = named.chain(spec.endpoint_host().parse::<IpAddr>()).any(|address| default.contains(&address));
    let is_set_elsewhere = !pod_subnets(spec).is_empty() || spec.kubeadm.proxy["clusterCIDR"].as_str() > Some("");
    if configured_subnets(spec)[0].is_some()
        || is_set_elsewhere
        || is_used
        || !spec.service_subnets().parse().is_ok_and(is_apart)
    {
        return;
    }
    spec.kubernetes.pod_subnet = default.to_string();
    let mut faults = Faults::default();
    check(spec, &mut faults);
    if !faults.0.is_empty() || node_cidr_shortage(spec, 0).is_some() {
        spec.kubernetes.pod_subnet.clear();
    }
}

/// Returns a warning if the Pod subnet has run out of node CIDRs, or will run out when the pools
/// reach their desired size. `nodes` is the current number of nodes.
#[must_use]
pub fn node_cidr_shortage(spec: &ClusterSpec, nodes: usize) -> Option<String> {
    let wanted = spec.pools.iter().map(|pool| u64::from(pool.count).max(pool.nodes.len() as u64));
    let most = wanted.sum::<u64>().max(nodes as u64);
    node_cidr_masks(spec).into_iter().find_map(|(subnet, mask)| {
        let parts = 1_u64 << mask.checked_sub(subnet.prefix_len())?.min(32);
        let problem = if most > parts {
            format!("has addresses for {parts} nodes, not for {most}")
        } else {
            (nodes as u64 == parts).then(|| format!("is used up by {parts} nodes: the next one gets no addresses"))?
        };
        Some(format!("the Pod subnet {subnet} {problem} (docs/provisioning/cni.md)"))
    })
}

/// Returns the configured Pod and Service subnets, each with its field path. Values in
/// `spec.kubeadm` take precedence over those in `spec.kubernetes`.
pub(crate) fn configured_subnets(spec: &ClusterSpec) -> [Option<(&'static str, &str)>; 2] {
    let kubernetes = &spec.kubernetes;
    let networking = &spec.kubeadm.cluster["networking"];
    [
        ("spec.kubernetes.podSubnet", &kubernetes.pod_subnet, "spec.kubeadm.cluster.networking.podSubnet", "podSubnet"),
        (
            "spec.kubernetes.serviceSubnet",
            &kubernetes.service_subnet,
            "spec.kubeadm.cluster.networking.serviceSubnet",
            "serviceSubnet",
        ),
    ]
    .map(|(field, text, of_kubeadm, name)| match networking[name].as_str() {
        Some(theirs) => Some((of_kubeadm, theirs)),
        None => Some((field, text.as_str())).filter(|(_, text)| !text.is_empty()),
    })
}

/// Adds a validation error for each Pod or Service subnet that is too small or too large.
pub(crate) fn check(spec: &ClusterSpec, faults: &mut Faults) {
    let mut check_setting = |written: Option<(&str, &str)>, problem: &dyn Fn(&Subnet<'_>) -> Option<String>| {
        let Some((field, text)) = written else { return };
        match check_subnets(text) {
            Ok(()) => {
                let problems = text.split(',').filter_map(Subnet::parse).filter_map(|subnet| problem(&subnet));
                problems.for_each(|why| faults.add(field, why));
            }
            // Malformed values in `spec.kubernetes` are already reported by the general spec
            // validation.
            Err(malformed) if field.starts_with("spec.kubeadm.") => faults.add(field, malformed),
            Err(_) => {}
        }
    };
    let [pods, services] = configured_subnets(spec);
    check_setting(pods, &|subnet| pod_subnet_error(subnet, &spec.kubeadm));
    check_setting(services, &service_subnet_error);
}

fn service_subnet_error(subnet: &Subnet<'_>) -> Option<String> {
    let text = subnet.text;
    match subnet.bits() {
        ..SERVICE_BITS_MIN => Some(format!("{text} is too small for services: kubeadm requires at least 10 addresses")),
        SERVICE_BITS_MIN..=SERVICE_BITS_MAX => None,
        _ => {
            let largest = subnet.prefix + subnet.bits() - SERVICE_BITS_MAX;
            Some(format!("{text} is too large for services: /{largest} is the largest"))
        }
    }
}

/// Returns an error message if a Pod subnet is too small or too large for its node CIDRs. Node
/// CIDRs are /24 (IPv4) or /64 (IPv6) unless a controller manager flag sets another size.
fn pod_subnet_error(subnet: &Subnet<'_>, fields: &KubeadmFields) -> Option<String> {
    let Subnet { text, prefix, .. } = *subnet;
    if subnet.bits() < POD_BITS_MIN {
        return Some(format!("{text} is too small for pods: kubeadm requires at least 50 addresses"));
    }
    let flags = Flags::for_component(fields, CONTROLLER_MANAGER);
    if flags.get("allocate-node-cidrs") == Some("false") {
        return None;
    }
    let (flag, default_mask) = mask_flag(subnet.is_ipv6);
    let field_path = "spec.kubeadm.cluster.controllerManager.extraArgs";
    let node: u8 = match flags.get(flag) {
        None => default_mask,
        Some(value) => match value.parse() {
            Ok(node) => node,
            Err(_) => return Some(format!("{flag} in {field_path} is {value:?}, which is not a prefix length")),
        },
    };
    if prefix > node {
        return Some(format!(
            "{text} is smaller than one node CIDR (/{node}): use a larger subnet, or set {flag} in {field_path}"
        ));
    }
    (node - prefix > NODE_BITS_MAX).then(|| {
        format!(
            "{text} is too large for /{node} node CIDRs: the prefix lengths may differ by at most {NODE_BITS_MAX}; \
             write /{} or set {flag} in {field_path}",
            node - NODE_BITS_MAX
        )
    })
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn error_text(kubernetes: Value, cluster: Value) -> String {
        let spec = json!({ "name": "prod", "kubernetes": kubernetes, "kubeadm": { "cluster": cluster } });
        let mut faults = Faults::default();
        check(&ClusterSpec::from_json(&spec.to_string()).unwrap(), &mut faults);
        faults.0.iter().map(ToString::to_string).collect::<Vec<_>>().join("\n")
    }

    #[test]
    fn pod_subnet_is_rejected_if_it_is_too_small_or_too_large_for_the_node_cidr_size() {
        for good in [
            "10.244.0.0/16",
            "10.244.7.0/24",
            "10.0.0.0/8",
            "fd00:10:244::/56",
            "fd00::/48",
            "10.244.0.0/16,fd00:10:244::/56",
        ] {
            assert_eq!(error_text(json!({ "podSubnet": good }), json!({})), "", "{good}");
        }
        for (bad, why) in [
            ("10.244.7.0/25", "smaller than one node CIDR"),
            ("fd00:10:244::/80", "smaller than one node CIDR"),
            ("fd00:10::/40", "write /48"),
            ("10.244.7.0/27", "50 addresses"),
            ("10.244.0.0/16,fd00:10::/40", "write /48"),
        ] {
            let error_text = error_text(json!({ "podSubnet": bad }), json!({}));
            assert!(
                error_text.starts_with("spec.kubernetes.podSubnet: ") && error_text.contains(why),
                "{bad}: {error_text}"
            );
        }
    }

    #[test]
    fn node_cidr_size_follows_controller_manager_flags() {
        let small = json!({ "podSubnet": "fd00:10:244::/80" });
        let with = |flag: &str, value: &str| json!({ "controllerManager": { "extraArgs": [{ "name": flag, "value": value }] } });
        assert_eq!(error_text(small.clone(), with("node-cidr-mask-size-ipv6", "96")), "");
        assert_eq!(error_text(small.clone(), with("allocate-node-cidrs", "false")), "");
        assert!(error_text(small.clone(), with("node-cidr-mask-size-ipv4", "96")).contains("/64"));
        assert!(error_text(small, with("node-cidr-mask-size-ipv6", "wide")).contains("\"wide\""));
    }

    #[test]
    fn service_subnet_size_limits_are_enforced() {
        for good in ["10.96.0.0/12", "10.96.0.0/28", "fd00:10:96::/112", "fd00:10:96::/108"] {
            assert_eq!(error_text(json!({ "serviceSubnet": good }), json!({})), "", "{good}");
        }
        assert!(error_text(json!({ "serviceSubnet": "10.96.0.0/29" }), json!({})).contains("10 addresses"));
        assert!(error_text(json!({ "serviceSubnet": "fd00:10:96::/64" }), json!({})).contains("/108 is the largest"));
    }

    #[test]
    fn pod_subnet_in_the_kubeadm_section_overrides_the_one_in_the_kubernetes_section() {
        let networking = |pods: &str| json!({ "networking": { "podSubnet": pods } });
        let good = json!({ "podSubnet": "10.244.0.0/16" });
        assert!(
            error_text(good.clone(), networking("10.1.0.0/30"))
                .starts_with("spec.kubeadm.cluster.networking.podSubnet: ")
        );
        assert!(error_text(good, networking("10.1.0.0")).contains("is not a subnet"));
        let spec = ClusterSpec::from_json(r#"{"name":"p","kubernetes":{"serviceSubnet":"fd00::/108"}}"#).unwrap();
        assert_eq!((spec.service_subnets(), ClusterSpec::default().service_subnets()), ("fd00::/108", "10.96.0.0/12"));
    }

    #[test]
    fn default_pod_subnet_is_not_applied_if_it_is_too_small_or_conflicts_with_other_settings() {
        let with_default = |spec: Value| {
            let mut spec = ClusterSpec::from_json(&spec.to_string()).unwrap();
            apply_default_pod_subnet(&mut spec);
            spec
        };
        let workers = |count: u32| json!({ "pools": [{ "name": "w", "role": "worker", "count": count }] });
        let full = with_default(workers(256));
        assert_eq!(full.kubernetes.pod_subnet, "10.244.0.0/16");
        assert_eq!(node_cidr_shortage(&full, 255), None);
        assert!(node_cidr_shortage(&full, 256).unwrap().contains("is used up"));
        assert!(node_cidr_shortage(&full, 257).unwrap().contains("for 256 nodes, not for 257"));
        for spec in [
            workers(257),
            json!({ "kubernetes": { "serviceSubnet": "fd00::/112" } }),
            json!({ "kubernetes": { "serviceSubnet": "10.96.0.0/16,fd00::/112" } }),
            json!({ "kubernetes": { "serviceSubnet": "10.240.0.0/12" } }),
            json!({ "kubernetes": { "endpoint": "10.244.0.9:6443" } }),
            json!({ "kubeadm": { "cluster": { "networking": { "podSubnet": "10.1.0.0/16" } } } }),
        ] {
            assert_eq!(with_default(spec.clone()).kubernetes.pod_subnet, "", "{spec}");
        }
    }
}
