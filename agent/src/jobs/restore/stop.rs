//! Stops a control plane that a restore supersedes, and moves its data and files aside.
//!
//! `kubeadm reset` is not used, because it deletes the data and empties directories that also hold
//! the user's files.

use std::collections::BTreeSet;
use std::io;
use std::time::Duration;

use muster_model::Cause;
use muster_model::configuration::APPLIED_PATH;
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;

use super::{EtcdDirectories, ROOT, discard_other_restores, run};
use crate::host::content::read_text;
use crate::host::manifests::kubeadm_manifests;
use crate::host::static_pods::{API, ETCD, PODS, Pod};
use crate::host::{EntryKind, Host, relocate};
use crate::jobs::configuration::{self, manifest};
use crate::jobs::kubeadm::Kubeadm;
use crate::jobs::kubeadm::certificates::PKI;
use crate::jobs::kubeadm::change_detection::{KUBELET_CONFIG, KUBELET_FLAGS};
use crate::jobs::kubeadm::membership::ETCD_DIR;
use crate::jobs::reset::pod_network;
use crate::jobs::reset::preserved_files::is_kubeadm_pki_file;
use crate::jobs::{JobReporter, failed, virtual_ip, write_failure};
use crate::report::JobResult;

/// The directory, in a restore's directory, that holds replaced data and files at their host paths.
const REPLACED: &str = "replaced";
/// The marker, in a restore's directory, that exists once the old control plane was moved aside.
const STOPPED: &str = "stopped";
/// The name prefix of the agent's files in the PKI directory. Some are checkpoints from which the
/// agent restores manifests and certificates when it starts.
const CHECKPOINT: &str = "muster-";
const KUBECONFIGS: [&str; 6] =
    ["admin", "super-admin", "controller-manager", "scheduler", "bootstrap-kubelet", "kubelet"];
const KUBELET_PKI: &str = "/var/lib/kubelet/pki";
const KUBELET_INSTANCE_CONFIG: &str = "/var/lib/kubelet/instance-config.yaml";

/// The ports of etcd, the kubelet, the controller manager and the scheduler.
const PORTS: [u16; 5] = [2379, 2380, 10250, 10257, 10259];
/// The time between SIGTERM and SIGKILL. An API server without etcd does not exit by itself.
const GRACE: Duration = Duration::from_secs(5);
/// How long the components may take to exit.
const EXIT_TIMEOUT: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// Returns the directory into which the restore `name` moves replaced data and files.
pub(super) fn replaced_dir(name: &str) -> String {
    format!("{ROOT}/{name}/{REPLACED}")
}

impl Kubeadm {
    /// Stops this machine's control plane permanently, and leaves a machine that can join again.
    /// Returns a summary. Does nothing if it has already completed for the restore `name`, because
    /// the machine may run a new control plane by then.
    pub(crate) async fn stop_control_plane(&self, name: &str, reporter: &JobReporter) -> Result<String, JobResult> {
        let host = self.host.as_ref();
        if !host.exists(&format!("{ROOT}/{name}/{STOPPED}")) {
            let released = Box::pin(virtual_ip::remove(host)).await;
            // The old etcd must stop even if the address cannot be removed.
            Box::pin(self.move_control_plane_aside(name)).await?;
            released.map_err(|why| failed(Cause::Unknown, why))?;
            self.stop_other_pods(reporter).await;
            mark_stopped(host, name)?;
        }
        let replaced = replaced_dir(name);
        Ok(if host.exists(&replaced) {
            format!("stopped the control plane; its etcd data and files were moved to {replaced}")
        } else {
            "this machine had no control plane".to_owned()
        })
    }

    /// Moves aside whatever a `stop-control-plane` job has not, before the restore `name` installs
    /// its control plane.
    pub(super) async fn make_room(&self, name: &str) -> Result<(), JobResult> {
        if !self.host.exists(&format!("{ROOT}/{name}/{STOPPED}")) {
            Box::pin(self.move_control_plane_aside(name)).await?;
        }
        pod_network::before_join(self.host.as_ref()).map_err(write_failure("the list of CNI files"))?;
        mark_stopped(self.host.as_ref(), name)
    }

    async fn move_control_plane_aside(&self, name: &str) -> Result<(), JobResult> {
        let _files = self.drift.files.lock().await;
        let (host, replaced) = (self.host.as_ref(), replaced_dir(name));
        host.make_private_dir(ROOT).map_err(write_failure(ROOT))?;
        // After these moves, neither a reboot nor a restart of the agent starts the old Pods.
        let checkpoints = list(host, PKI, |name| name.starts_with(CHECKPOINT)).map_err(write_failure(PKI))?;
        move_aside(host, &replaced, &[checkpoints, kubeadm_manifests(host)].concat())?;
        let moved = |pod: Pod| manifest::parse(&read_text(host, &format!("{replaced}{}", pod.manifest())));
        let api_port = manifest::flag(&moved(API), "secure-port").and_then(|port| port.parse().ok());
        stop_components(host, api_port.unwrap_or(API.port)).await?;

        let (own, configured) = (EtcdDirectories::of(&moved(ETCD)), self.requirements().unwrap_or_default().etcd_dir);
        let dirs = own.iter().map(|own| own.data.as_str()).chain([ETCD_DIR, configured.trim_end_matches('/')]);
        for dir in dirs.filter(|dir| dir.starts_with('/')).collect::<BTreeSet<_>>() {
            // The prefix also covers the directories that an interrupted reset has renamed.
            move_aside(
                host,
                &replaced,
                &list(host, dir, |name| name.starts_with("member")).map_err(write_failure(dir))?,
            )?;
            discard_other_restores(host, name, dir).map_err(write_failure(dir))?;
        }
        if let Some(wal) = own.and_then(|own| own.wal) {
            move_aside(host, &replaced, &list(host, &wal, |name| name != "lost+found").map_err(write_failure(&wal))?)?;
        }
        let kept: Vec<String> = PODS.into_iter().flat_map(|pod| settings_files(&moved(pod))).collect();
        let delivered = configuration::delivered_files(host);
        let mut files = node_files(host).map_err(write_failure("/etc/kubernetes"))?;
        files.retain(|path| !(delivered.contains(path) && kept.contains(path)));
        move_aside(host, &replaced, &files)?;
        match self.traces().join(", ") {
            left if left.is_empty() => Ok(()),
            left => Err(failed(Cause::Leftovers, format!("files remain after the control plane stopped: {left}"))),
        }
    }

    /// Stops the machine's remaining Pods, such as a static Pod that announces the endpoint's address.
    /// Then deletes the Pod network's state, because the node may get another Pod CIDR.
    ///
    /// A failure is only logged, because a network plugin may need the API to release an address.
    async fn stop_other_pods(&self, reporter: &JobReporter) {
        let socket = self.image_pulls().await.socket;
        if let Err(error) = self.host.stop_pod_sandboxes(&socket).await {
            tracing::warn!(%error, "cannot stop all Pods of the old control-plane node");
        }
        let left = Box::pin(self.clean_pod_network(reporter)).await;
        if !left.is_empty() {
            tracing::warn!("the Pod network was not removed completely: {left}");
        }
    }
}

fn mark_stopped(host: &dyn Host, name: &str) -> Result<(), JobResult> {
    let path = format!("{ROOT}/{name}/{STOPPED}");
    host.write_atomic(&path, 0o600, b"").map_err(write_failure(&path))
}

/// Returns the paths of the entries of `directory` whose names match.
pub(super) fn list(host: &dyn Host, directory: &str, matches: impl Fn(&str) -> bool) -> io::Result<Vec<String>> {
    let entries = host.entries(directory)?.into_iter().filter(|entry| matches(&entry.name));
    Ok(entries.map(|entry| format!("{directory}/{}", entry.name)).collect())
}

/// Returns the host paths that the flags of `pod` name. A restored configuration may be from before Muster delivered
/// such a file, and rely on the machine's own. Encryption keys are left out, because they must be the snapshot's.
fn settings_files(pod: &serde_json::Value) -> Vec<String> {
    let flags = manifest::flags(pod).into_iter().filter(|(name, _)| *name != "encryption-provider-config");
    flags.filter_map(|(_, value)| manifest::path_on_host(pod, value)).collect()
}

/// Returns the existing files, other than static Pods, that kubeadm, the kubelet and Muster wrote
/// for this node. The applied configuration comes last, because it lists the managed files.
pub(super) fn node_files(host: &dyn Host) -> io::Result<Vec<String>> {
    let mut paths = [KUBELET_CONFIG, KUBELET_FLAGS, KUBELET_INSTANCE_CONFIG].map(str::to_owned).to_vec();
    paths.extend(KUBECONFIGS.map(|name| format!("/etc/kubernetes/{name}.conf")));
    paths.extend(list(host, KUBELET_PKI, |name| name.starts_with("kubelet-client-"))?);
    paths.extend(list(host, PKI, is_kubeadm_pki_file)?);
    paths.extend(list(host, &format!("{PKI}/etcd"), is_kubeadm_pki_file)?);
    paths.extend(configuration::delivered_files(host));
    paths.retain(|path| !manifest::is_within(path, configuration::DIRECTORY));
    paths.extend(list(host, configuration::DIRECTORY, |name| !APPLIED_PATH.ends_with(&format!("/{name}")))?);
    paths.push(APPLIED_PATH.to_owned());
    paths.retain(|path| host.exists(path));
    Ok(paths)
}

/// Moves the existing files and directories among `paths` to the same paths below `replaced`.
pub(super) fn move_aside(host: &dyn Host, replaced: &str, paths: &[String]) -> Result<(), JobResult> {
    for path in paths.iter().filter(|path| host.exists(path)) {
        let (parent, name) = path.rsplit_once('/').unwrap_or_default();
        let entry = host.entries(parent).unwrap_or_default().into_iter().find(|entry| entry.name == name);
        let to = format!("{replaced}{path}");
        relocate(host, path, &to, entry.map_or(EntryKind::File, |entry| entry.kind)).map_err(write_failure(&to))?;
    }
    Ok(())
}

/// Stops the kubelet and terminates the control plane's processes. Succeeds only when none of them
/// runs and their ports are closed. `api_port` is the API server's port.
pub(super) async fn stop_components(host: &dyn Host, api_port: u16) -> Result<(), JobResult> {
    // The unit may not exist. The kubelet's port shows whether it has stopped.
    drop(run(host, "systemctl", &["stop", "kubelet"], &CancellationToken::new()).await);
    // A load balancer may listen on the same port. A listener that the agent cannot see may be
    // anything.
    let is_component = |name: String| name.starts_with("etcd") || name.starts_with("kube");
    let is_open = |port: &u16| host.port_in_use(*port) && host.listener(*port).is_none_or(is_component);
    let started_at = Instant::now();
    loop {
        let processes = host.pod_processes(&PODS.map(|pod| pod.name));
        let running = match (processes.first(), PORTS.into_iter().chain([api_port]).find(is_open)) {
            (None, None) => return Ok(()),
            (Some(process), _) => format!("{} still runs as process {}", process.program, process.pid),
            (None, Some(port)) => format!("port {port} is still in use"),
        };
        if started_at.elapsed() >= EXIT_TIMEOUT {
            let message = format!("the control plane did not stop: {running}. End that process, or reboot the machine");
            return Err(failed(Cause::ControlPlaneUnhealthy, message));
        }
        for process in &processes {
            // The next check shows whether the signal had an effect.
            drop(host.end_pod_process(process, started_at.elapsed() >= GRACE));
        }
        sleep(POLL_INTERVAL).await;
    }
}
