//! The checks that the agent repeats on a joined node. They send no packets, and compare the machine
//! with the kubelet's own files, because the cluster's settings may have changed since the join.

use std::net::IpAddr;

use muster_cluster::Role;
use muster_cluster::facts::KUBELET_CERTIFICATE;

use super::checks::Checks;
use crate::clients::api;
use crate::host::content::read_text;
use crate::host::static_pods::API;
use crate::host::{Host, manifests};
use crate::jobs::configuration::manifest;
use crate::jobs::kubeadm::change_detection::{KUBELET_CONFIG, kubelet_flag};
use crate::jobs::kubeadm::kubelet_certificate;
use crate::preflight::{Finding, Preflight, Requirements};

/// Runs the checks. `joined_with` holds the cluster's settings at the time of the join. Of `report`,
/// only the container runtime and the swap status are read.
pub(super) async fn findings(host: &dyn Host, joined_with: &Requirements, report: &Preflight) -> Vec<Finding> {
    let requirements = &current_requirements(host, joined_with);
    let mut checks = Checks { host, requirements, report, findings: Vec::new() };
    checks.node_addresses();
    checks.other_distributions();
    checks.kubelet();
    checks.storage();
    checks.name_servers();
    checks.proxies();
    checks.system();
    checks.pod_network().await;
    let warnings = checks.findings.into_iter().map(|finding| Finding { fatal: false, ..finding });
    certificate_finding(host).into_iter().chain(warnings).collect()
}

fn current_requirements(host: &dyn Host, joined_with: &Requirements) -> Requirements {
    let config = manifest::parse(&read_text(host, KUBELET_CONFIG));
    let setting = |flag, field: &str| kubelet_flag(host, flag).unwrap_or_else(|| api::text(&config[field]));
    let driver = setting("--cgroup-driver", "cgroupDriver");
    let is_swap_allowed =
        config["failSwapOn"] == false || kubelet_flag(host, "--fail-swap-on").is_some_and(|it| it == "false");
    Requirements {
        role: joined_with.role.or(Some(Role::Worker)),
        refuses_swap: config.is_object() && !is_swap_allowed,
        systemd_cgroups: driver == "systemd",
        cgroupfs: driver == "cgroupfs",
        resolv_conf: setting("--resolv-conf", "resolvConf"),
        endpoint: api::server_address(host, api::KUBELET).unwrap_or_default(),
        // The server applies the current list.
        ignored: Vec::new(),
        kubelet_flags: [].into(),
        ..joined_with.clone()
    }
}

fn certificate_finding(host: &dyn Host) -> Option<Finding> {
    let seen = kubelet_certificate::fault(host)?;
    Some(Finding { fatal: true, ..Finding::warning(KUBELET_CERTIFICATE, seen, "wait until Muster has replaced it") })
}

impl Checks<'_> {
    fn node_addresses(&mut self) {
        let (host, manifest) = (self.host, self.settings_in(&API.manifest()));
        let advertised = manifests::flag_values(&manifest, "advertise-address").last().unwrap_or_default();
        let node_ips = kubelet_flag(host, "--node-ip").unwrap_or_default();
        let is_lost = |text: &&str| text.parse().is_ok_and(|it: IpAddr| !it.is_unspecified() && !host.has_address(it));
        // With an external etcd, the advertised address may belong to a NAT gateway.
        let of_control_plane = super::holds_etcd(host).then_some(advertised);
        if let Some(address) = of_control_plane.into_iter().chain(node_ips.split(',')).find(is_lost) {
            let seen = format!("the node joined with the address {address}, which no interface has now");
            let fix = "give the machine that address again, and reserve it in DHCP. To keep the new address, remove the \
                       node and join it again";
            self.warn("AddressChanged", &seen, fix);
        }
    }
}
