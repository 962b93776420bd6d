//! The preflight checks that a machine cannot do itself: version skew with its cluster, clock
//! offset from the server, and its address against the cluster's subnets and other machines.

use std::net::IpAddr;

use muster_kubeadm::{
    together::unusable_address,
    version::{KubernetesVersion, SkewError, check_skew},
};
use muster_state::{
    facts::Preflight,
    record::{Cluster, ClusterSpec, Node},
};

use super::{cluster_version::FIELD, requirements};

/// The name by which `ignorePreflightErrors` switches the checks of [`address_problem`] off.
const ADDRESS_CHECK: &str = "NodeAddress";

/// kubelet certificates are backdated by five minutes; beyond that a new one is not valid yet on
/// the machine.
const CLOCK_OFFSET_MAX_MS: i64 = 4 * 60 * 1000;

/// The findings by which an agent says why it knows no version of kubeadm or the kubelet.
const NO_VERSION: [&str; 3] = ["KubeadmMissing", "KubeletMissing", "VersionUnknown"];

/// The problem that holds a machine back, or an empty text.
pub fn problem(spec: &ClusterSpec, report: &Preflight) -> String {
    if report.clock_offset_ms.abs() > CLOCK_OFFSET_MAX_MS {
        let (seconds, how) = (report.clock_offset_ms / 1000, "`timedatectl set-ntp true`, or chrony");
        return format!(
            "its clock is {seconds} s off the server's: certificates would not be valid; set up time synchronisation ({how}) on the \
             one whose `date -u` is wrong"
        );
    }
    // The agent's own finding holds the machine back, and says better why.
    if NO_VERSION.iter().any(|check| report.finding(check).is_some_and(|finding| finding.fatal)) {
        return String::new();
    }
    match skew(spec, report) {
        Ok(()) => String::new(),
        Err(problem) => problem,
    }
}

/// Why the address of a machine that has not joined can't work in its cluster. `attached` are the
/// cluster's nodes whose agents are there: the record of a dead one may be of this very machine.
pub fn address_problem<'a>(cluster: &Cluster, node: &Node, attached: impl Iterator<Item = &'a Node>) -> Option<String> {
    // A rehearsed machine may have invented addresses.
    let place = node.placement().filter(|_| !node.rehearsed && !node.has_joined())?;
    let needs = requirements::of(cluster, node, place);
    if needs.ignores(ADDRESS_CHECK) {
        return None;
    }
    let problem = in_a_subnet(cluster, node).or_else(|| shared(node, needs.api_address.parse().ok()?, attached))?;
    Some(format!("{problem}. If this is intended, name {ADDRESS_CHECK} in ignorePreflightErrors"))
}

fn claimed(node: &Node) -> Vec<IpAddr> {
    node.facts.addresses.iter().filter_map(|address| address.parse().ok()).collect()
}

/// Holds a machine back only as long as the subnets can be changed.
fn in_a_subnet(cluster: &Cluster, node: &Node) -> Option<String> {
    // The first is that of the default route. Later ones may be the network plugin's.
    let address = claimed(node).first().copied().filter(|_| !cluster.initialised)?;
    let problem = unusable_address(&cluster.spec, address)?;
    Some(format!(
        "its address {problem}: choose another subnet in the cluster file, outside of the machines' networks, and \
         `muster cluster apply` it"
    ))
}

/// Finds an address for etcd and the API server that another machine has too, while both have
/// one of their own. Virtual machines with a NAT adapter are like that.
fn shared<'a>(node: &Node, address: IpAddr, attached: impl Iterator<Item = &'a Node>) -> Option<String> {
    let own = claimed(node);
    let only_in = |one: &[IpAddr], other: &[IpAddr]| {
        one.iter().copied().find(|it| it.is_ipv6() == address.is_ipv6() && !other.contains(it))
    };
    attached.filter(|other| other.id != node.id).find_map(|other| {
        let theirs = claimed(other);
        let is_shared = theirs.contains(&address) && only_in(&theirs, &own).is_some();
        let better = only_in(&own, &theirs).filter(|_| is_shared)?;
        Some(format!(
            "its etcd and API server would use {address}, and {} has that address too: list each control plane under \
             `nodes` of its pool in the cluster file, with its `name` and an `address` of its own (here perhaps \
             {better}), and `muster cluster apply` it. One that has joined with {address} must be set up again",
            other.label()
        ))
    })
}

fn skew(spec: &ClusterSpec, report: &Preflight) -> Result<(), String> {
    let parse = |what: &str, text: &str| {
        let text = muster_cluster::claim::word(text);
        KubernetesVersion::parse(&text).map_err(|err| format!("{what} version {text:?}: {err}"))
    };
    let cluster = parse("cluster", &spec.kubernetes.version)?;
    let kubeadm = parse("kubeadm", &report.kubeadm_version)?;
    let kubelet = parse("kubelet", &report.kubelet_version)?;
    // It could not read the configuration that Muster writes for this cluster.
    if kubeadm.minor() < cluster.config_api().first_minor() {
        return Err(format!("kubeadm {kubeadm} is too old for the cluster's {cluster}: install that version"));
    }
    check_skew(&cluster, &kubeadm, &kubelet).map(|_| ()).map_err(|err| match err {
        SkewError::KubeletNewer { .. } | SkewError::ClusterTooOld { .. } => format!(
            "{err}; install kubeadm and the kubelet in {cluster}, or it joins once all control planes are upgraded. If they are, set {FIELD} of the cluster file and `muster cluster apply --already-applied` it"
        ),
        SkewError::KubeletTooOld { .. } => format!("{err}: install both in the cluster's version, {cluster}"),
    })
}

#[cfg(test)]
mod tests {
    use muster_state::facts::Finding;

    use super::*;

    #[test]
    fn a_version_that_does_not_fit_is_named_with_the_one_to_install() {
        let mut spec = ClusterSpec::default();
        spec.kubernetes.version = "v1.34.3".into();
        for (kubeadm, kubelet) in [("v1.30.1", "v1.30.1"), ("v1.34.3", "v1.30.1"), ("v1.36.2", "v1.36.2")] {
            let report =
                Preflight { kubeadm_version: kubeadm.into(), kubelet_version: kubelet.into(), ..Preflight::default() };
            let said = problem(&spec, &report);
            assert!([kubelet, "v1.34.3", "install"].iter().all(|word| said.contains(word)), "{said}");
        }
    }

    #[test]
    fn a_missing_version_is_left_to_the_agents_finding_and_holds_a_machine_back_without_one() {
        let mut spec = ClusterSpec::default();
        spec.kubernetes.version = "v1.36.2".into();
        let mut report = Preflight { kubelet_version: "v1.36.2".into(), ..Preflight::default() };
        report.findings.push(Finding { check: "KubeadmMissing".into(), message: String::new(), fatal: false });
        assert!(problem(&spec, &report).starts_with("kubeadm version"));
        report.findings[0].fatal = true;
        assert_eq!(problem(&spec, &report), "");
    }
}
