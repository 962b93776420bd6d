//! Whether a cluster's networks have the size that Kubernetes needs.
//!
//! Source: `ValidateNetworking` in kubeadm's `apis/kubeadm/validation/validation.go` of 1.36.

use std::net::IpAddr;

use muster_cluster::{ClusterSpec, KubeadmFields, check::Faults, names::check_subnets};

use crate::config::controller_manager_flag;

/// Services where the file says nothing (kubeadm's `DefaultServicesSubnet`).
const DEFAULT_OF_SERVICES: &str = "10.96.0.0/12";
/// Minimum host bits: kubeadm requires at least 10 service addresses.
const SERVICE_BITS_MIN: u8 = 4;
/// The API server holds a bitmap of all services.
const SERVICE_BITS_MAX: u8 = 20;
/// Minimum host bits: kubeadm requires at least 50 pod addresses.
const POD_BITS_MIN: u8 = 6;
/// The controller manager holds a bitmap of the nodes' parts of the pods' subnet.
const NODE_BITS_MAX: u8 = 16;

/// A network of one family.
struct Subnet<'a> {
    text: &'a str,
    is_ipv6: bool,
    /// Length of its prefix.
    prefix: u8,
}

impl<'a> Subnet<'a> {
    fn parse(text: &'a str) -> Option<Self> {
        let (address, prefix) = text.split_once('/')?;
        Some(Self { text, is_ipv6: address.parse::<IpAddr>().ok()?.is_ipv6(), prefix: prefix.parse().ok()? })
    }

    /// Bits that are left for addresses in it.
    const fn bits(&self) -> u8 {
        let all: u8 = if self.is_ipv6 { 128 } else { 32 };
        all.saturating_sub(self.prefix)
    }
}

/// The subnets of services, with a comma between two.
#[must_use]
pub fn of_services(spec: &ClusterSpec) -> &str {
    let [_, services] = written(spec);
    services.map_or(DEFAULT_OF_SERVICES, |(_, text)| text)
}

/// The pod and service subnets in the file, each with its field. kubeadm's own fields take
/// precedence.
fn written(spec: &ClusterSpec) -> [Option<(&'static str, &str)>; 2] {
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

/// Adds a fault for each subnet that is too small or too large.
pub(crate) fn check(spec: &ClusterSpec, faults: &mut Faults) {
    let mut look = |written: Option<(&str, &str)>, problem: &dyn Fn(&Subnet<'_>) -> Option<String>| {
        let Some((field, text)) = written else { return };
        match check_subnets(text) {
            Ok(()) => {
                let problems = text.split(',').filter_map(Subnet::parse).filter_map(|subnet| problem(&subnet));
                problems.for_each(|why| faults.add(field, why));
            }
            // A malformed value in Muster's own fields is reported with the file's other faults.
            Err(malformed) if field.starts_with("spec.kubeadm.") => faults.add(field, malformed),
            Err(_) => {}
        }
    };
    let [pods, services] = written(spec);
    look(pods, &|subnet| problem_of_pods(subnet, &spec.kubeadm));
    look(services, &problem_of_services);
}

fn problem_of_services(subnet: &Subnet<'_>) -> Option<String> {
    let text = subnet.text;
    match subnet.bits() {
        ..SERVICE_BITS_MIN => Some(format!("{text} is too small for services: they need 10 addresses")),
        SERVICE_BITS_MIN..=SERVICE_BITS_MAX => None,
        _ => {
            let largest = subnet.prefix + subnet.bits() - SERVICE_BITS_MAX;
            Some(format!("{text} is too large for services: /{largest} is the largest"))
        }
    }
}

/// Each node gets a part of the pods' subnet, /24 or /64 unless a flag of the controller manager
/// says otherwise.
fn problem_of_pods(subnet: &Subnet<'_>, fields: &KubeadmFields) -> Option<String> {
    let Subnet { text, is_ipv6, prefix } = *subnet;
    if subnet.bits() < POD_BITS_MIN {
        return Some(format!("{text} is too small for pods: they need 50 addresses"));
    }
    if controller_manager_flag(fields, "allocate-node-cidrs").as_deref() == Some("false") {
        return None;
    }
    let (flag, usual) = if is_ipv6 { ("node-cidr-mask-size-ipv6", 64) } else { ("node-cidr-mask-size-ipv4", 24) };
    let place = "spec.kubeadm.cluster.controllerManager.extraArgs";
    let node: u8 = match controller_manager_flag(fields, flag).filter(|value| !value.is_empty()) {
        None => usual,
        Some(value) => match value.parse() {
            Ok(node) => node,
            Err(_) => return Some(format!("{flag} in {place} is {value:?}, which is no length of a prefix")),
        },
    };
    if prefix > node {
        return Some(format!(
            "{text} is smaller than one node's part of it, /{node}: write a larger one, or set {flag} in {place}"
        ));
    }
    (node - prefix > NODE_BITS_MAX).then(|| {
        format!(
            "{text} is too large for nodes' parts of /{node}: at most {NODE_BITS_MAX} bits may lie between; write /{} or set {flag} in {place}",
            node - NODE_BITS_MAX
        )
    })
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn said(kubernetes: Value, cluster: Value) -> String {
        let spec = json!({ "name": "prod", "kubernetes": kubernetes, "kubeadm": { "cluster": cluster } });
        let mut faults = Faults::default();
        check(&ClusterSpec::from_json(&spec.to_string()).unwrap(), &mut faults);
        faults.0.iter().map(ToString::to_string).collect::<Vec<_>>().join("\n")
    }

    #[test]
    fn a_subnet_of_pods_holds_the_parts_of_its_nodes() {
        for good in [
            "10.244.0.0/16",
            "10.244.7.0/24",
            "10.0.0.0/8",
            "fd00:10:244::/56",
            "fd00::/48",
            "10.244.0.0/16,fd00:10:244::/56",
        ] {
            assert_eq!(said(json!({ "podSubnet": good }), json!({})), "", "{good}");
        }
        for (bad, why) in [
            ("10.244.7.0/25", "smaller than one node's part"),
            ("fd00:10:244::/80", "smaller than one node's part"),
            ("fd00:10::/40", "write /48"),
            ("10.244.7.0/27", "50 addresses"),
            ("10.244.0.0/16,fd00:10::/40", "write /48"),
        ] {
            let said = said(json!({ "podSubnet": bad }), json!({}));
            assert!(said.starts_with("spec.kubernetes.podSubnet: ") && said.contains(why), "{bad}: {said}");
        }
    }

    #[test]
    fn the_part_of_a_node_is_what_the_controller_manager_is_told() {
        let small = json!({ "podSubnet": "fd00:10:244::/80" });
        let with = |flag: &str, value: &str| json!({ "controllerManager": { "extraArgs": [{ "name": flag, "value": value }] } });
        assert_eq!(said(small.clone(), with("node-cidr-mask-size-ipv6", "96")), "");
        assert_eq!(said(small.clone(), with("allocate-node-cidrs", "false")), "");
        assert!(said(small.clone(), with("node-cidr-mask-size-ipv4", "96")).contains("/64"));
        assert!(said(small, with("node-cidr-mask-size-ipv6", "wide")).contains("\"wide\""));
    }

    #[test]
    fn services_need_ten_addresses_and_may_have_a_million() {
        for good in ["10.96.0.0/12", "10.96.0.0/28", "fd00:10:96::/112", "fd00:10:96::/108"] {
            assert_eq!(said(json!({ "serviceSubnet": good }), json!({})), "", "{good}");
        }
        assert!(said(json!({ "serviceSubnet": "10.96.0.0/29" }), json!({})).contains("10 addresses"));
        assert!(said(json!({ "serviceSubnet": "fd00:10:96::/64" }), json!({})).contains("/108 is the largest"));
    }

    #[test]
    fn kubeadms_own_field_counts_and_is_named() {
        let networking = |pods: &str| json!({ "networking": { "podSubnet": pods } });
        let good = json!({ "podSubnet": "10.244.0.0/16" });
        assert!(
            said(good.clone(), networking("10.1.0.0/30")).starts_with("spec.kubeadm.cluster.networking.podSubnet: ")
        );
        assert!(said(good, networking("10.1.0.0")).contains("is no subnet"));
        let spec = ClusterSpec::from_json(r#"{"name":"p","kubernetes":{"serviceSubnet":"fd00::/108"}}"#).unwrap();
        assert_eq!((of_services(&spec), of_services(&ClusterSpec::default())), ("fd00::/108", DEFAULT_OF_SERVICES));
    }
}
