//! The checks that the agent repeats on a joined node. They send no packets, and compare the machine
//! with the kubelet's own files, because the cluster's settings may have changed since the join.

use std::net::IpAddr;

use muster_model::Role;
use muster_model::facts::{DISK_DEGRADED, KUBELET_CERTIFICATE};

use super::checks::Checks;
use crate::clients::api;
use crate::host::content::read_text;
use crate::host::static_pods::{API, PODS, Pod};
use crate::host::{Host, manifests};
use crate::jobs::configuration::host::HostRecord;
use crate::jobs::configuration::{manifest, running};
use crate::jobs::kubeadm::change_detection::{KUBELET_CONFIG, kubelet_flag};
use crate::jobs::kubeadm::existing_node::pins;
use crate::jobs::kubeadm::kubelet_certificate;
use crate::preflight::{Finding, Preflight, Requirements};

/// The time in which a kubelet replaces a static Pod whose manifest has changed, in milliseconds.
const RELOAD_MS: u64 = 3 * 60_000;

/// Runs the checks. `joined_with` holds the cluster's settings at the time of the join. Of `report`,
/// only the container runtime and the swap status are read.
pub(super) async fn findings(host: &dyn Host, joined_with: &Requirements, report: &Preflight) -> Vec<Finding> {
    let requirements = &current_requirements(host, joined_with);
    let mut checks = Checks { host, requirements, report, findings: Vec::new() };
    checks.node_addresses();
    checks.other_distributions();
    checks.kubelet();
    checks.storage();
    checks.raid_arrays();
    checks.serving_certificate();
    checks.resolver_file();
    checks.static_pod_flags();
    checks.host_settings();
    checks.name_servers();
    checks.proxies();
    checks.system();
    let firewalls = checks.read_firewalls().await;
    checks.incoming_traffic(&firewalls);
    checks.pod_network(&firewalls);
    checks.network_manager_interfaces().await;
    checks.automatic_updates().await;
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
    Some(Finding::fatal(KUBELET_CERTIFICATE, seen, "wait until Muster has replaced it"))
}

/// Adds the CAs that the kubelet trusts to `report`, and whether its certificate is from another. That is no
/// finding by itself, because a cluster may have a separate signer for kubelets.
pub(super) fn add_kubelet_trust_to(host: &dyn Host, report: &mut Preflight) {
    let Ok((cas, _)) = api::certificates(host, api::KUBELET) else { return };
    report.ca_pins = pins(&cas);
    report.has_foreign_kubelet_certificate = kubelet_certificate::is_foreign(host, &cas);
}

/// Describes each array in `mdstat`, the content of /proc/mdstat, that lacks a disk.
fn degraded_arrays(mdstat: &str) -> Vec<String> {
    let describe = |(at, line): (usize, &str)| {
        let (name, members) = line.split_once(" : active ")?;
        // As in `1046528 blocks super 1.0 [2/1] [U_]`.
        let slots = mdstat.lines().nth(at + 1)?.rsplit_once('[')?.1.trim().strip_suffix(']')?;
        let missing = slots.matches('_').count();
        let is_rebuilding = mdstat.lines().nth(at + 2).is_some_and(|line| line.contains("recovery"));
        let failed = members.split(' ').filter(|it| it.ends_with("(F)")).filter_map(|it| it.split('[').next());
        let failed = failed.flat_map(|device| [", ", device, " has failed"]).collect::<String>();
        let rebuild = if is_rebuilding { ", and a rebuild is running" } else { "" };
        (missing > 0)
            .then(|| format!("the RAID array {name} lacks {missing} of its {} disks{failed}{rebuild}", slots.len()))
    };
    mdstat.lines().enumerate().filter_map(describe).collect()
}

impl Checks<'_> {
    fn raid_arrays(&mut self) {
        let degraded = degraded_arrays(&read_text(self.host, "/proc/mdstat"));
        if !degraded.is_empty() {
            let fix = "replace the disk, and add the new one to the array. On the reference image, run `boot-mirror add \
                       DISK`";
            self.warn(DISK_DEGRADED, &degraded.join("; "), fix);
        }
    }

    fn serving_certificate(&mut self) {
        let lacked_for = kubelet_certificate::time_without_serving_certificate(self.host);
        if lacked_for.is_some_and(|time| time > kubelet_certificate::SERVING_TIMEOUT) {
            let seen = "the kubelet has serverTLSBootstrap, but its request for a serving certificate was not approved";
            let fix = "declare the node's address in the cluster file, or approve the request that `kubectl get csr` \
                       lists";
            self.warn("ServingCertificate", seen, fix);
        }
    }

    /// Checks the file that the kubelet reads for each Pod sandbox.
    fn resolver_file(&mut self) {
        let file = &self.requirements.resolv_conf;
        if file.starts_with('/') && self.host.read(file).is_err() {
            let seen = format!("the kubelet's resolvConf is {file}, which this machine lacks");
            let fix = "create that file, or set kubelet.resolvConf for this node's pool in the cluster file";
            self.warn("ResolverFile", &seen, fix);
        }
    }

    fn static_pod_flags(&mut self) {
        let host = self.host;
        let is_settled = |pod: &Pod| host.written_ms(&pod.manifest()) + RELOAD_MS < host.unix_ms();
        if let Some(seen) = PODS.into_iter().filter(is_settled).find_map(|pod| running::outdated_flag(host, pod)) {
            self.warn("StaticPodOutdated", &seen, running::STATIC_POD_FIX);
        }
    }

    fn host_settings(&mut self) {
        let record = HostRecord::load(self.host);
        let settings = (!record.is_unfinished).then_some(&record.applied.settings);
        let seen =
            settings.and_then(|it| running::lost_at_boot(self.host, it).or_else(|| running::missing_proxy(self.host)));
        if let Some(seen) = seen {
            self.warn("HostSettingOverridden", &seen, running::HOST_FIX);
        }
    }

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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_arrays_that_lack_a_disk_are_degraded() {
        let mdstat = "Personalities : [raid0] [raid1]
md0 : active raid1 sdb2[1] sda2[0]
      1046528 blocks super 1.0 [2/2] [UU]
      [=>...................]  check =  5.0% (52326/1046528) finish=1.0min speed=16000K/sec

md1 : active raid0 sdd[1] sdc[0]
      2093056 blocks super 1.2 512k chunks

md2 : active raid1 sdf2[1](F) sde2[0]
      1046528 blocks super 1.0 [2/1] [U_]
      bitmap: 1/1 pages [4KB], 65536KB chunk

md3 : active raid1 sdh2[2] sdg2[1]
      1046528 blocks super 1.0 [2/1] [_U]
      [=>...................]  recovery =  5.0% (52326/1046528) finish=1.0min speed=16000K/sec

unused devices: <none>
";
        assert_eq!(
            degraded_arrays(mdstat),
            [
                "the RAID array md2 lacks 1 of its 2 disks, sdf2 has failed",
                "the RAID array md3 lacks 1 of its 2 disks, and a rebuild is running"
            ]
        );
    }
}
