//! Runs keepalived for the cluster's virtual IP on a control plane node. See
//! docs/decisions/0032-virtual-ip-with-keepalived.md.
//!
//! keepalived runs as the unit `muster-virtual-ip.service` from files on disk, so it needs neither
//! a server nor a running agent. [`reconcile`] writes those files and corrects their drift.

mod files;
pub(crate) mod hooks;
mod network;
pub(crate) mod preflight;
mod state;

use std::net::IpAddr;
use std::time::Duration;

use muster_model::virtual_ip::{Instance, Status};
use tokio::sync::Mutex;
use tokio::time::Instant;

use crate::clients::api;
use crate::host::commands::run_checked;
use crate::host::static_pods::API;
use crate::host::virtual_ips::{self, Entry};
use crate::host::{Call, Host};
use crate::jobs::JobReporter;
use files::{CONFIG, CONFIRMED, DIRECTORY, LOADED, RELEASED, REMOVED, UNIT, UNIT_PATH};
use network::Interfaces;
pub(crate) use network::neighbour;

/// The timeout of `ip` and `systemctl`. keepalived needs about 1 second to stop.
const COMMAND_TIMEOUT: Duration = Duration::from_secs(60);
/// The timeout for resolving the endpoint's DNS name.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(2);
/// How long to wait for another control plane to take a released address. It needs under 1 second.
const HANDOVER_TIMEOUT: Duration = Duration::from_secs(5);

/// Serialises changes to the unit, because jobs run concurrently with [`reconcile`].
static CHANGING: Mutex<()> = Mutex::const_new(());

/// The part of a server's instruction that concerns the virtual IP.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Desired {
    /// The virtual IPs to configure.
    pub(crate) instances: Vec<Instance>,
    /// Whether the node is about to create a control plane, by `kubeadm init` or a restore.
    pub(crate) is_starting: bool,
    /// Whether a restore has superseded the node's control plane.
    pub(crate) is_stopping: bool,
}

/// Runs a command, and returns its standard output.
async fn run(host: &dyn Host, program: &'static str, arguments: &[&str]) -> Result<String, String> {
    run_checked(host, Call::new(program, arguments, COMMAND_TIMEOUT)).await
}

fn write(host: &dyn Host, path: &str, mode: u32, content: &str) -> Result<(), String> {
    host.write_atomic(path, mode, content.as_bytes()).map_err(|error| format!("cannot write {path}: {error}"))
}

/// Writes a file unless it already has `content`. Returns whether it did.
fn update(host: &dyn Host, path: &str, mode: u32, content: &str) -> Result<bool, String> {
    let differs = !host.read(path).is_ok_and(|found| found == content.as_bytes());
    if differs { write(host, path, mode, content).map(|()| true) } else { Ok(false) }
}

fn delete(host: &dyn Host, path: &str) -> Result<(), String> {
    if !host.exists(path) {
        return Ok(());
    }
    host.remove_all(path).map_err(|error| format!("cannot delete {path}: {error}"))
}

/// Makes the machine match `desired`, and returns the state of each virtual IP. If no server has
/// sent an instruction yet, pass `None`: the stored configuration then applies.
pub(crate) async fn reconcile(host: &dyn Host, desired: Option<&Desired>) -> Vec<Status> {
    let _guard = CHANGING.lock().await;
    let mut entries = virtual_ips::load(host);
    if let Some(desired) = desired {
        let is_withdrawn = desired.instances.is_empty();
        // Servers that were restored from an old backup may not know that this control plane runs.
        let is_needed = entries.iter().any(|entry| entry.is_endpoint) && host.exists(&API.manifest());
        if desired.is_stopping || (is_withdrawn && !is_needed) {
            let problem = uninstall(host).await.and_then(|()| delete(host, REMOVED)).err();
            return Box::pin(statuses(host, &virtual_ips::load(host), problem)).await;
        }
        if host.exists(REMOVED) || !(desired.is_starting || host.exists(api::KUBELET)) {
            return Vec::new();
        }
        if !is_withdrawn {
            entries = state::merge(&entries, &desired.instances);
        }
    }
    if entries.is_empty() {
        return Vec::new();
    }
    let problem = Box::pin(apply(host, &mut entries, desired.is_some())).await.err();
    Box::pin(statuses(host, &entries, problem)).await
}

/// Returns the state of each configured virtual IP, without changing anything.
pub(crate) async fn observe(host: &dyn Host) -> Vec<Status> {
    statuses(host, &virtual_ips::load(host), None).await
}

async fn apply(host: &dyn Host, entries: &mut [Entry], is_confirmed: bool) -> Result<(), String> {
    let interfaces = Interfaces::read(host).await?;
    let endpoint = match api::server_address(host, api::ADMIN) {
        Ok(endpoint) => muster_dial::resolve(&endpoint, LOOKUP_TIMEOUT).await.ok(),
        Err(_) => None,
    };
    for entry in entries.iter_mut() {
        let address = entry.instance.address;
        // While a link is down, keepalived must keep its configuration.
        entry.link = interfaces.link(address, entry.link.as_ref()).ok().or(entry.link.take());
        if let Some(endpoint) = &endpoint {
            entry.is_endpoint = endpoint.iter().any(|found| found.ip() == address);
        }
    }
    state::save(host, entries)?;
    if !entries.iter().any(Entry::is_started) {
        return remove_unit(host).await;
    }
    let programs = files::Programs::find(host)?;
    update(host, files::HOOK, 0o700, &files::hook(&programs, entries))?;
    if update(host, CONFIG, 0o644, &files::config(entries))? {
        delete(host, LOADED)?;
    }
    let is_new_unit = update(host, UNIT_PATH, 0o644, &files::unit(&programs))?;
    if is_confirmed {
        update(host, CONFIRMED, 0o600, "")?;
    }
    activate(host, is_new_unit).await
}

/// Returns the unit's systemd properties as `NAME=VALUE` lines.
async fn properties(host: &dyn Host) -> Result<String, String> {
    run(host, "systemctl", &["show", "--property=ActiveState,SubState,UnitFileState,NeedDaemonReload", UNIT]).await
}

fn is_loaded(host: &dyn Host) -> bool {
    host.read(LOADED).is_ok_and(|loaded| host.read(CONFIG).is_ok_and(|config| config == loaded))
}

/// Makes sure that the unit is enabled, and that keepalived runs the configuration on disk.
async fn activate(host: &dyn Host, is_new_unit: bool) -> Result<(), String> {
    let properties = properties(host).await?;
    let has = |property: &str| properties.lines().any(|line| line == property);
    if is_new_unit || has("NeedDaemonReload=yes") {
        run(host, "systemctl", &["daemon-reload"]).await?;
    }
    if !has("UnitFileState=enabled") {
        run(host, "systemctl", &["enable", UNIT]).await?;
        // systemd does not flush the link, which must survive a power loss.
        host.sync_dirs(&[DIRECTORY]).map_err(|error| format!("cannot flush {DIRECTORY}: {error}"))?;
    }
    if is_new_unit || has("ActiveState=inactive") || has("ActiveState=failed") {
        // Before a server has answered, the start waits at the boot gate.
        let wait = if host.exists(CONFIRMED) { "--quiet" } else { "--no-block" };
        run(host, "systemctl", &["restart", wait, UNIT]).await?;
    } else if has("SubState=auto-restart") {
        return Err(format!("keepalived has exited: see `journalctl -u {UNIT}`"));
    } else if has("ActiveState=active") && !is_loaded(host) {
        run(host, "systemctl", &["reload", UNIT]).await?;
        hooks::record_loaded(host)?;
    }
    Ok(())
}

async fn statuses(host: &dyn Host, entries: &[Entry], problem: Option<String>) -> Vec<Status> {
    if entries.is_empty() {
        return Vec::new();
    }
    let interfaces = Interfaces::read(host).await;
    let properties = properties(host).await.unwrap_or_default();
    let is_active = properties.lines().any(|line| line == "ActiveState=active");
    // A keepalived that is not active reads the current configuration when it starts.
    let is_applied = problem.is_none() && (!is_active || is_loaded(host));
    let status = |entry: &Entry| {
        let address = entry.instance.address;
        let link = interfaces.as_ref().map_err(String::clone).and_then(|all| all.link(address, entry.link.as_ref()));
        Status {
            address,
            source: entry.link.as_ref().map(|link| link.source),
            mac: entry.link.as_ref().map(|link| link.mac.clone()).unwrap_or_default(),
            peers: if is_applied { entry.instance.peers.clone() } else { Vec::new() },
            running: is_active && entry.is_started(),
            held: interfaces.as_ref().is_ok_and(|all| all.has(address)),
            is_endpoint: entry.is_endpoint,
            problem: problem.clone().or(link.err()).unwrap_or_default(),
        }
    };
    entries.iter().map(status).collect()
}

/// Moves the virtual IPs to another control plane before the local API server stops, and keeps
/// them away until [`resume`]. The node keeps an address that no other control plane takes.
pub(crate) async fn release(host: &dyn Host, reporter: &JobReporter) {
    let mut entries = virtual_ips::load(host);
    entries.retain(|entry| entry.is_started() && !entry.instance.peers.is_empty());
    if entries.is_empty() {
        return;
    }
    if let Err(why) = Box::pin(hand_over(host, &entries, reporter)).await {
        reporter.line(format!("[virtual-ip] not moved: {why}"));
        resume(host);
    }
}

async fn hand_over(host: &dyn Host, entries: &[Entry], reporter: &JobReporter) -> Result<(), String> {
    let before = Interfaces::read(host).await?;
    write(host, RELEASED, 0o600, "1\n")?;
    let deadline = Instant::now() + HANDOVER_TIMEOUT;
    for (address, link) in entries.iter().filter_map(|entry| Some((entry.instance.address, entry.link.as_ref()?))) {
        if !before.has(address) {
            continue;
        }
        while Interfaces::read(host).await?.has(address)
            || neighbour(host, address, &link.interface, link.source).await?.is_none()
        {
            if Instant::now() >= deadline {
                return Err(format!("no other control plane has taken {address}"));
            }
            tokio::time::sleep(network::POLL_INTERVAL).await;
        }
        close_connections(host, address).await;
        reporter.line(format!("[virtual-ip] moved {address} to another control plane"));
    }
    Ok(())
}

/// Aborts this machine's connections from an address that it no longer has. They can send nothing,
/// and the kubelet and kube-proxy would notice that only after 45 seconds.
async fn close_connections(host: &dyn Host, address: IpAddr) {
    let source = if address.is_ipv6() { format!("[{address}]") } else { address.to_string() };
    if let Err(error) = run(host, "ss", &["--kill", "--tcp", "--numeric", "src", &source]).await {
        tracing::debug!(error, "cannot close the connections of the virtual IP");
    }
}

/// Makes the node eligible for the virtual IPs again after [`release`].
pub(crate) fn resume(host: &dyn Host) {
    if let Err(error) = delete(host, RELEASED) {
        tracing::error!(error, "this node cannot take the virtual IP");
    }
}

/// Lets [`reconcile`] install keepalived again after [`remove`]. Call this when a join begins.
pub(crate) fn allow(host: &dyn Host) {
    if let Err(error) = delete(host, REMOVED) {
        tracing::error!(error, "this node cannot take the virtual IP");
    }
}

/// Stops keepalived, deletes its unit and configuration, and verifies that the machine no longer
/// has the virtual IPs. Does nothing if none is configured.
///
/// # Errors
/// Returns a message if the machine may still hold a virtual IP.
pub(crate) async fn remove(host: &dyn Host) -> Result<(), String> {
    let _guard = CHANGING.lock().await;
    if host.exists(DIRECTORY) {
        // The current instruction may still list the address.
        write(host, REMOVED, 0o600, "")?;
    }
    Box::pin(uninstall(host)).await
}

async fn uninstall(host: &dyn Host) -> Result<(), String> {
    remove_unit(host).await?;
    let entries = virtual_ips::load(host);
    for (address, link) in entries.iter().filter_map(|entry| Some((entry.instance.address, entry.link.as_ref()?))) {
        if Interfaces::read(host).await?.has(address) {
            run(host, "ip", &["address", "delete", &network::host_prefix(address), "dev", &link.interface]).await?;
        }
    }
    [DIRECTORY, LOADED, RELEASED].iter().try_for_each(|path| delete(host, path))
}

async fn remove_unit(host: &dyn Host) -> Result<(), String> {
    if !(host.exists(UNIT_PATH) || host.exists(CONFIG)) {
        return Ok(());
    }
    if !properties(host).await?.lines().any(|line| line == "ActiveState=inactive") {
        run(host, "systemctl", &["stop", UNIT]).await?;
    }
    if host.exists(UNIT_PATH) {
        run(host, "systemctl", &["disable", UNIT]).await?;
    }
    [UNIT_PATH, CONFIG].iter().try_for_each(|path| delete(host, path))?;
    run(host, "systemctl", &["daemon-reload"]).await.map(drop)
}
