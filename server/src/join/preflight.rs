//! Server-side preflight checks, which a machine cannot run itself: version skew with its cluster,
//! clock offset from the server, and address conflicts with the cluster's subnets or other
//! machines.

use std::net::IpAddr;

use muster_kubeadm::{
    cross_field_validation::unusable_address,
    version::{KubernetesVersion, SkewError, check_skew},
};
use muster_state::{
    facts::Preflight,
    record::{Cluster, ClusterSpec, Node},
};

use super::{payload::NodeSettings, requirements};
use crate::maintenance::cluster_version::FIELD;

/// The `ignorePreflightErrors` name that disables the checks in [`address_problem`].
const ADDRESS_CHECK: &str = "NodeAddress";

/// Maximum clock offset, in milliseconds. kubelet certificates are backdated by 5 minutes; with a
/// larger offset, a new one is not yet valid on the machine.
const CLOCK_OFFSET_MAX_MS: i64 = 4 * 60 * 1000;

/// The names of the preflight findings that an agent reports when it cannot determine the kubeadm
/// or kubelet version.
const NO_VERSION: [&str; 3] = ["KubeadmMissing", "KubeletMissing", "VersionUnknown"];

/// Returns the clock or version problem that blocks a machine from joining, or an empty string if
/// there is none.
pub fn problem(spec: &ClusterSpec, report: &Preflight) -> String {
    if report.clock_offset_ms.abs() > CLOCK_OFFSET_MAX_MS {
        let (seconds, how) = (report.clock_offset_ms / 1000, "`timedatectl set-ntp true`, or chrony");
        return format!(
            "its clock is {seconds} s off the server's: certificates would not be valid; set up time \
             synchronisation ({how}) on the host whose `date -u` is wrong"
        );
    }
    // The agent's own finding already blocks the machine, and is more specific.
    if NO_VERSION.iter().any(|check| report.finding(check).is_some_and(|finding| finding.fatal)) {
        return String::new();
    }
    skew(spec, report).err().unwrap_or_default()
}

/// Returns a message if a joining machine's address conflicts with the cluster's subnets or with
/// one of the nodes in `attached`.
///
/// Pass only nodes whose agent is connected. A disconnected node may be a stale record of the
/// joining machine itself.
pub fn address_problem<'a>(cluster: &Cluster, node: &Node, attached: impl Iterator<Item = &'a Node>) -> Option<String> {
    // A simulated machine may have fake addresses.
    let placement = node.placement().filter(|_| !node.simulated && !node.has_joined())?;
    let (spec, pool) = (&cluster.spec, cluster.pool_of(node));
    if let Some(family) = (NodeSettings { spec, pool, name: &placement.name, machine: Some(node) }).missing_family() {
        return Some(format!(
            "it has no {family} address in the nodeSubnets of pool {}: give it one and restart its agent, or change \
             them in the cluster file",
            placement.pool
        ));
    }
    let required = requirements::for_node(cluster, node, placement);
    if required.ignores(ADDRESS_CHECK) {
        return None;
    }
    let problem = subnet_overlap_problem(cluster, node)
        .or_else(|| duplicate_address_problem(node, required.api_address.parse().ok()?, attached))?;
    Some(format!("{problem}. If this is intended, add {ADDRESS_CHECK} to ignorePreflightErrors"))
}

fn claimed(node: &Node) -> Vec<IpAddr> {
    node.facts.addresses.iter().filter_map(|address| address.parse().ok()).collect()
}

/// Reports a machine address that lies inside the cluster's Pod or Service subnets. Applies only
/// before the cluster is initialised, while the subnets can still be changed.
fn subnet_overlap_problem(cluster: &Cluster, node: &Node) -> Option<String> {
    // The first address is that of the default route. Later ones may belong to the network plugin.
    let address = claimed(node).first().copied().filter(|_| !cluster.initialised)?;
    let problem = unusable_address(&cluster.spec, address)?;
    Some(format!(
        "its address {problem}: choose another subnet in the cluster file, outside of the machines' networks, and \
         `muster cluster apply` it"
    ))
}

/// Returns a message if another machine also has `address`, which `node` would use for etcd and its
/// API server. This is typical of virtual machines with a NAT adapter. The conflict is reported
/// only if each of the two machines also has an address of its own.
///
/// Nothing is reported unless each of the two machines also has an address that the other lacks.
fn duplicate_address_problem<'a>(
    node: &Node,
    address: IpAddr,
    attached: impl Iterator<Item = &'a Node>,
) -> Option<String> {
    let own = claimed(node);
    let only_in = |one: &[IpAddr], other: &[IpAddr]| {
        one.iter().copied().find(|it| it.is_ipv6() == address.is_ipv6() && !other.contains(it))
    };
    attached.filter(|other| other.id != node.id).find_map(|other| {
        let other_addresses = claimed(other);
        let is_shared = other_addresses.contains(&address) && only_in(&other_addresses, &own).is_some();
        let better = only_in(&own, &other_addresses).filter(|_| is_shared)?;
        Some(format!(
            "its etcd and API server would use {address}, and {} has that address too: list each control plane \
             under `nodes` of its pool in the cluster file, with its `name` and an `address` of its own (here \
             perhaps {better}), and `muster cluster apply` it. A node that has joined with {address} must be set up \
             again",
            other.label()
        ))
    })
}

fn skew(spec: &ClusterSpec, report: &Preflight) -> Result<(), String> {
    let parse = |what: &str, text: &str| {
        let text = muster_model::claim::word(text);
        KubernetesVersion::parse(&text).map_err(|err| format!("{what} version {text:?}: {err}"))
    };
    let cluster = parse("cluster", &spec.kubernetes.version)?;
    let kubeadm = parse("kubeadm", &report.kubeadm_version)?;
    let kubelet = parse("kubelet", &report.kubelet_version)?;
    // This kubeadm could not parse the configuration that Muster writes for the cluster.
    if kubeadm.minor() < cluster.config_api().first_minor() {
        return Err(format!("kubeadm {kubeadm} is too old: install the cluster's version, {cluster}"));
    }
    check_skew(&cluster, &kubeadm, &kubelet).map(|_| ()).map_err(|err| match err {
        SkewError::KubeletNewer { .. } | SkewError::ClusterTooOld { .. } => format!(
            "{err}; install kubeadm and the kubelet in {cluster}, or wait until all control planes are upgraded. \
             If they already are, set {FIELD} of the cluster file and `muster cluster apply --already-applied` it"
        ),
        SkewError::KubeletTooOld { .. } => format!("{err}: install both in the cluster's version, {cluster}"),
    })
}

#[cfg(test)]
mod tests {
    use muster_state::facts::Finding;

    use super::*;

    #[test]
    fn version_skew_error_says_which_version_to_install() {
        let mut spec = ClusterSpec::default();
        spec.kubernetes.version = "v1.34.3".into();
        for (kubeadm, kubelet) in [("v1.30.1", "v1.30.1"), ("v1.34.3", "v1.30.1"), ("v1.36.2", "v1.36.2")] {
            let report =
                Preflight { kubeadm_version: kubeadm.into(), kubelet_version: kubelet.into(), ..Preflight::default() };
            let message = problem(&spec, &report);
            assert!([kubelet, "v1.34.3", "install"].iter().all(|word| message.contains(word)), "{message}");
        }
    }

    #[test]
    fn missing_kubeadm_is_not_reported_again_if_the_agent_already_reported_it_as_fatal() {
        let mut spec = ClusterSpec::default();
        spec.kubernetes.version = "v1.36.2".into();
        let mut report = Preflight { kubelet_version: "v1.36.2".into(), ..Preflight::default() };
        report.findings.push(Finding {
            check: "KubeadmMissing".into(),
            message: String::new(),
            fatal: false,
            ..Finding::default()
        });
        assert!(problem(&spec, &report).starts_with("kubeadm version"));
        report.findings[0].fatal = true;
        assert_eq!(problem(&spec, &report), "");
    }
}
