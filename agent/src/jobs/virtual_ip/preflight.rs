//! Checks that a control plane can hold a virtual IP: before its join, and before a running cluster
//! gets the address.

use std::net::{IpAddr, Ipv4Addr};

use muster_model::virtual_ip::Requirement;
use muster_model::{Cause, JobArgument};

use super::LOOKUP_TIMEOUT;
use super::files::{Programs, router_id};
use super::network::{self, Interfaces};
use crate::clients::api;
use crate::host::{Host, commands, virtual_ips};
use crate::jobs::Job;
use crate::report::{Failure, JobResult, Observations};

/// The files that may pass `--node-ip` to the kubelet.
const KUBELET_FLAG_FILES: [&str; 3] =
    ["/var/lib/kubelet/kubeadm-flags.env", "/etc/default/kubelet", "/etc/sysconfig/kubelet"];
const OTHER_ADDRESS: &str = "set spec.kubernetes.virtualIP to a free address of the control planes' subnet";

/// Runs the `check-virtual-ip` job, whose argument is a [`Requirement`].
pub(crate) async fn run_job(host: &dyn Host, job: &Job) -> JobResult {
    let JobArgument::VirtualIp(requirement) = &job.argument else { return JobResult::Failed(job.wrong_argument()) };
    match Box::pin(check(host, requirement)).await {
        Ok(()) => JobResult::Succeeded(Observations::default()),
        Err(problem) => JobResult::Failed(Failure::untouched(Cause::PreflightFailed, problem)),
    }
}

/// Fails if keepalived reports a version before 2.2, which lacks options that the configuration uses.
async fn check_keepalived_version(host: &dyn Host) -> Result<(), String> {
    // keepalived prints a line such as `Keepalived v2.2.7 (01/16,2022)` to stderr.
    let printed = commands::first_line(host, "sh", &["-c", "keepalived --version 2>&1"]).await;
    match printed.split(' ').nth(1).and_then(muster_model::release::VersionNumbers::of) {
        Some(found) if (found.major, found.minor) < (2, 2) => {
            Err(format!("keepalived {}.{} is too old: install version 2.2 or later", found.major, found.minor))
        }
        Some(_) | None => Ok(()),
    }
}

/// Checks that the machine has keepalived, and that the address is in its subnet and is either free
/// or held by one of the cluster's control planes.
///
/// # Errors
/// Returns the first problem and its fix.
pub(crate) async fn check(host: &dyn Host, required: &Requirement) -> Result<(), String> {
    let Requirement { address, macs, endpoint } = required;
    Programs::find(host)?;
    check_keepalived_version(host).await?;
    let interfaces = Interfaces::read(host).await?;
    let is_holder = interfaces.has(*address);
    let stored: Vec<IpAddr> = virtual_ips::load(host).iter().map(|entry| entry.instance.address).collect();
    let collides = |old: &&IpAddr| old.is_ipv6() == address.is_ipv6() && router_id(**old) == router_id(*address);
    if let Some(old) = stored.iter().filter(|old| *old != address).find(collides) {
        return Err(format!("{address} has the same VRRP router ID as the current {old}: {OTHER_ADDRESS}"));
    }
    if is_holder && !stored.contains(address) {
        return Err(format!("{address} is already an address of this machine: {OTHER_ADDRESS}"));
    }
    let link = interfaces.link(*address, None).map_err(|problem| format!("{problem}: {OTHER_ADDRESS}"))?;
    if !is_holder
        && let Some(mac) =
            network::neighbour(host, *address, &link.interface, link.source).await?.filter(|it| !macs.contains(it))
    {
        return Err(format!("{address} is in use by the machine with the MAC address {mac}: {OTHER_ADDRESS}"));
    }
    if address.is_ipv6() && kubelet_may_choose_ipv6(host) {
        return Err(format!(
            "the kubelet could take {address} as its node IP: add --node-ip to {}, and restart the kubelet",
            KUBELET_FLAG_FILES[0]
        ));
    }
    if endpoint.is_empty() {
        return Ok(());
    }
    let fix = format!("point that name at {address}, or remove spec.kubernetes.endpoint");
    match muster_dial::resolve(endpoint, LOOKUP_TIMEOUT).await {
        Ok(found) if found.iter().any(|found| found.ip() == *address) => Ok(()),
        Ok(_) => Err(format!("the endpoint {endpoint} does not resolve to the virtual IP: {fix}")),
        Err(why) => Err(format!("the endpoint {endpoint} does not resolve ({why}): {fix}")),
    }
}

/// Checks whether the machine runs a kubelet that selects its node IP among the IPv6 addresses. It
/// would select the newest one.
fn kubelet_may_choose_ipv6(host: &dyn Host) -> bool {
    let has_flag = |path: &&str| host.read(path).is_ok_and(|text| String::from_utf8_lossy(&text).contains("node-ip"));
    let has_ipv4_route = host.source_towards(Ipv4Addr::new(203, 0, 113, 1).into()).is_some();
    host.exists(api::KUBELET) && !has_ipv4_route && !KUBELET_FLAG_FILES.iter().any(has_flag)
}
