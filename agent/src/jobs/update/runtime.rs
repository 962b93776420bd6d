//! Installs and upgrades containerd, runc, the CNI plugins and crictl. The `install-software` and
//! `update-kubelet` jobs both stage a [`RuntimeChange`] and then install it.

mod config;
mod version;

use std::collections::BTreeMap;

use muster_model::enums::SoftwareSource;
use muster_model::maintenance::upgrade::NamedFile;
use muster_model::{Cause, artifact};
use tokio::time::Instant;

use super::checkpoint::STAGE;
use super::installed::{Binaries, Installed};
use super::{OUTAGE_TIMEOUT, Upgrade};
use crate::host::EntryKind;
use crate::host::commands::first_line;
use crate::host::content::read_text;
use crate::jobs::configuration::registry_hosts::CONFIG;
use crate::jobs::kubeadm::logs;
use crate::jobs::{failed, map_failure_message, write_failure};
use crate::report::JobResult;

/// The directory in which network plugins expect the CNI plugins.
pub(in crate::jobs) const CNI_DIR: &str = "/opt/cni/bin";
/// The name of the checkpoint that lists the files in [`PREVIOUS`]. It exists while the runtime is
/// being changed.
pub(super) const CHANGING: &str = "runtime";

pub(in crate::jobs) const SOCKET: &str = "/run/containerd/containerd.sock";
/// The directory with the state of each running container.
const TASKS: &str = "/run/containerd/io.containerd.runtime.v2.task/k8s.io";
/// The directory with the runtime's previous binaries and configuration, for rollback.
const PREVIOUS: &str = "/var/lib/muster-upgrade/old/runtime";
/// The binaries that a rollback restores.
const PROGRAMS: [&str; 4] = ["ctr", "runc", "containerd-shim-runc-v2", "containerd"];
/// The image whose status tests the CRI. Unlike the version call, that call fails until the runtime
/// has loaded its state. The image need not exist.
const ANY_IMAGE: &str = "pause";
const STAGED_CONTAINERD: &str = "/var/lib/muster-upgrade/containerd/bin/containerd";

/// A downloadable file with binaries of the runtime.
struct Component {
    file: &'static str,
    /// The directory into which the archive is unpacked, or `None` if the file is the binary itself.
    unpacked: Option<&'static str>,
    /// The entries to install, in order. Others are ignored.
    entries: &'static [&'static str],
    /// The staged binary that must run on this machine, and its arguments.
    probe: Option<(&'static str, &'static [&'static str])>,
}

/// The components in the order of their installation. containerd is last, so that it never starts
/// with an older shim.
static COMPONENTS: [Component; 4] = [
    Component {
        file: artifact::CNI_PLUGINS,
        unpacked: Some("/var/lib/muster-upgrade/cni"),
        entries: &[
            "bandwidth",
            "bridge",
            "dhcp",
            "dummy",
            "firewall",
            "host-device",
            "host-local",
            "ipvlan",
            "loopback",
            "macvlan",
            "portmap",
            "ptp",
            "sbr",
            "static",
            "tap",
            "tuning",
            "vlan",
            "vrf",
        ],
        probe: Some(("/var/lib/muster-upgrade/cni/loopback", &[])),
    },
    Component {
        file: artifact::CRICTL,
        unpacked: Some("/var/lib/muster-upgrade/crictl"),
        entries: &["crictl"],
        probe: None,
    },
    Component {
        file: artifact::RUNC,
        unpacked: None,
        entries: &["runc"],
        probe: Some(("/var/lib/muster-upgrade/runc", &["--version"])),
    },
    Component {
        file: artifact::CONTAINERD,
        unpacked: Some("/var/lib/muster-upgrade/containerd"),
        entries: &["bin/ctr", "bin/containerd-shim-runc-v2", "bin/containerd"],
        probe: Some((STAGED_CONTAINERD, &["--version"])),
    },
];

/// The container runtime of a machine.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(in crate::jobs) enum Runtime {
    /// containerd, which the agent has installed or will install from this source.
    Managed(SoftwareSource),
    /// containerd, which the agent did not install. The agent may only configure it.
    Containerd,
    /// Another runtime, such as CRI-O, which the agent does not change.
    Other,
}

/// The verified files and settings that a job will install.
#[derive(Default)]
pub(in crate::jobs) struct RuntimeChange {
    /// The source of containerd, if the agent manages it.
    source: Option<SoftwareSource>,
    /// The staged path and the destination of each binary that differs from the installed one.
    copies: Vec<(String, String)>,
    /// The records to write once the binaries are installed.
    records: BTreeMap<String, Binaries>,
    /// Whether to install or upgrade the distribution's packages.
    has_packages: bool,
    /// The new content of containerd's configuration file.
    config: Option<String>,
    /// The sandbox image that `config` names.
    sandbox_image: Option<String>,
}

fn file_name(path: &str) -> &str {
    path.rsplit('/').next().unwrap_or(path)
}

fn previous(path: &str) -> String {
    format!("{PREVIOUS}/{}", file_name(path))
}

impl Upgrade<'_> {
    /// Determines which runtime the machine has, and whether the agent may replace it.
    pub(in crate::jobs) async fn runtime(&self) -> Runtime {
        let named = self.kubeadm.requirements().unwrap_or_default().cri_socket;
        let has_another = ["crio", "cri-dockerd"].iter().any(|program| self.host.has_program(program));
        let source = Installed::load(self.host).runtime;
        // The suffix also matches the path through /var/run.
        let uses_another = if named.is_empty() { has_another && source.is_none() } else { !named.ends_with(SOCKET) };
        if uses_another {
            return Runtime::Other;
        }
        match (self.host.program_path("containerd"), source) {
            (None, _) if !self.is_install() || self.host.answers(SOCKET).await => Runtime::Other,
            (None, _) => self.target.software.map_or(Runtime::Other, Runtime::Managed),
            (Some(path), Some(SoftwareSource::Bundle)) if !path.starts_with(self.bin_dir()) => Runtime::Containerd,
            (Some(_), source) => source.map_or(Runtime::Containerd, Runtime::Managed),
        }
    }

    /// Downloads, unpacks and checks what the runtime lacks for the target version. Changes nothing
    /// outside the staging directory. `repository` holds the sandbox image; empty selects the default.
    pub(in crate::jobs) async fn stage_runtime(&self, repository: &str) -> Result<RuntimeChange, JobResult> {
        let (runtime, mut change) = (self.runtime().await, RuntimeChange::default());
        if let Runtime::Managed(source) = runtime {
            change.source = Some(source);
        } else if self.target.software.is_some() {
            self.reporter.line("[runtime] keeping the container runtime, which Muster did not install".to_owned());
        }
        for component in &COMPONENTS {
            let is_runtime_component = [artifact::CONTAINERD, artifact::RUNC].contains(&component.file);
            let Some(file) = self.files().find(|file| file.provides(component.file)) else { continue };
            if is_runtime_component && change.source != Some(SoftwareSource::Bundle) {
                self.reporter.line(format!("[runtime] ignoring {}: the runtime is not from a bundle", file.name));
            } else if !self.is_in_place(file).await {
                Box::pin(self.stage_component(component, file, &mut change)).await?;
            } else if component.file == artifact::CONTAINERD {
                self.check_installed_containerd().await?;
            }
        }
        if self.uses_runtime_packages(runtime) {
            change.has_packages = Box::pin(self.stage_runtime_packages()).await?;
        }
        Box::pin(self.check_next_containerd(runtime)).await?;
        if runtime != Runtime::Other {
            Box::pin(self.plan_config(repository, &mut change)).await?;
        }
        if !self.is_install() && (change.has_packages || change.config.is_some() || change.has_containerd()) {
            self.check_kill_mode().await?;
        }
        Ok(change)
    }

    /// Stages the target's files that replace those of an earlier bundle. Returns `None` if there are none.
    pub(in crate::jobs) async fn stage_replaced_runtime(&self) -> Result<Option<RuntimeChange>, JobResult> {
        let installed = Installed::load(self.host).binaries;
        let is_replaced =
            |file: &&NamedFile| installed.get(&file.name).is_some_and(|it| it.bundled && it.source != file.sha256);
        let replaced = |component: &Component| self.files().filter(is_replaced).find(|it| it.provides(component.file));
        let files: Vec<_> = COMPONENTS.iter().filter_map(|component| Some((component, replaced(component)?))).collect();
        if files.is_empty() {
            return Ok(None);
        } else if self.runtime().await != Runtime::Managed(SoftwareSource::Bundle) {
            let message = "the containerd in use is no longer the bundle's: remove it, or the pool's install.software";
            return Err(failed(Cause::PreflightFailed, message));
        }
        self.check_kill_mode().await?;
        self.host.make_private_dir(STAGE).map_err(write_failure(STAGE))?;
        let mut change = RuntimeChange::default();
        for (component, file) in files {
            Box::pin(self.stage_component(component, file, &mut change)).await?;
        }
        Ok(Some(change))
    }

    /// Checks whether the binaries of `file` are installed and unchanged.
    async fn is_in_place(&self, file: &NamedFile) -> bool {
        let recorded = Installed::load(self.host).binaries.remove(&file.name);
        let Some(recorded) = recorded.filter(|recorded| recorded.source == file.sha256) else { return false };
        for (path, digest) in &recorded.digests {
            if self.host.sha256(path).await.ok().as_ref() != Some(digest) {
                return false;
            }
        }
        true
    }

    async fn stage_component(
        &self,
        component: &Component,
        file: &NamedFile,
        change: &mut RuntimeChange,
    ) -> Result<(), JobResult> {
        let staged = self.unpack(component, file).await?;
        let paths: Vec<&str> = staged.iter().map(String::as_str).collect();
        self.run("chmod", &[&["755"], &paths[..]].concat()).await?;
        if let Some((program, arguments)) = component.probe {
            self.run(program, arguments).await.map_err(|outcome| {
                let fix = "provide a file that is built for this machine";
                map_failure_message(outcome, |why| {
                    format!("{} from {} does not run ({why}): {fix}", file_name(program), file.name)
                })
            })?;
        }
        if component.file == artifact::CONTAINERD {
            self.check_staged_containerd(&file.name).await?;
        }
        // A large file is installed as a hard link, which does not flush its content.
        self.host.sync_dirs(&[STAGE]).map_err(write_failure(STAGE))?;
        let directory = if component.file == artifact::CNI_PLUGINS { CNI_DIR } else { self.bin_dir() };
        let bundled = file.url == artifact::FROM_SERVERS;
        let mut record = Binaries { source: file.sha256.clone(), bundled, digests: BTreeMap::new() };
        for from in staged {
            let to = format!("{directory}/{}", file_name(&from));
            let digest = self.host.sha256(&from).await.map_err(write_failure(&from))?;
            if self.host.sha256(&to).await.ok().as_ref() != Some(&digest) {
                self.check_writable(directory)?;
                change.copies.push((from, to.clone()));
            }
            record.digests.insert(to, digest);
        }
        change.records.insert(file.name.clone(), record);
        Ok(())
    }

    /// Downloads and unpacks `file`, and returns the paths of its expected binaries.
    async fn unpack(&self, component: &Component, file: &NamedFile) -> Result<Vec<String>, JobResult> {
        let download = format!("{STAGE}/{}", file.name);
        self.download(file, &download).await?;
        if let Some(directory) = component.unpacked {
            // An earlier run may have been interrupted, or may have linked these files into place.
            let emptied = self.host.remove_all(directory).and_then(|()| self.host.make_private_dir(directory));
            emptied.map_err(write_failure(directory))?;
            let mode = if file.name.ends_with(".gz") { "-xzf" } else { "-xf" };
            let unpacked = self.run("tar", &["--no-same-owner", mode, &download, "-C", directory]).await;
            unpacked.map_err(|it| map_failure_message(it, |why| format!("cannot unpack {}: {why}", file.name)))?;
        }
        let paths = component.entries.iter().map(|entry| format!("{}/{entry}", component.unpacked.unwrap_or(STAGE)));
        let (present, absent): (Vec<String>, Vec<String>) =
            paths.partition(|path| self.host.exists(path) && self.host.link_target(path).is_none());
        // The set of CNI plugins differs between releases.
        let is_required = |path: &&String| component.file != artifact::CNI_PLUGINS || path.ends_with("/loopback");
        let Some(path) = absent.iter().find(is_required) else { return Ok(present) };
        let message = format!("{} has no {}: provide the project's release archive", file.name, file_name(path));
        Err(failed(Cause::PreflightFailed, message))
    }

    /// Fails if a restart of containerd would kill the node's containers.
    pub(in crate::jobs) async fn check_kill_mode(&self) -> Result<(), JobResult> {
        let mode = first_line(self.host, "systemctl", &["show", "containerd", "--property=KillMode", "--value"]).await;
        if ["process", "none"].contains(&mode.as_str()) {
            return Ok(());
        }
        let message = "a restart of containerd would kill all containers: set KillMode=process in containerd.service";
        Err(failed(Cause::PreflightFailed, message))
    }

    /// Installs `change`, and restarts containerd if its binary or configuration has changed. Rolls
    /// back if it does not serve the CRI afterwards.
    pub(in crate::jobs) async fn install_runtime(&self, change: &RuntimeChange) -> Result<(), JobResult> {
        if !self.is_install()
            && let Some(image) = &change.sandbox_image
        {
            Box::pin(self.ensure_images(std::slice::from_ref(image))).await?;
        }
        let has_changes = change.has_packages || change.config.is_some() || !change.copies.is_empty();
        if has_changes || self.read_checkpoint(CHANGING).is_some() {
            if self.read_checkpoint(CHANGING).is_none() {
                self.deadline().check_before("changing the container runtime")?;
            }
            self.save_previous_runtime()?;
            match Box::pin(self.change_runtime(change)).await {
                Err(failure @ JobResult::Failed(_)) if self.host.exists(&previous("containerd")) => {
                    let state = match Box::pin(self.roll_back_runtime()).await {
                        Ok(()) => "is running again",
                        Err(JobResult::Stopped) => return Err(JobResult::Stopped),
                        Err(_) => "does not start either",
                    };
                    return Err(map_failure_message(failure, |why| format!("{why}; the previous containerd {state}")));
                }
                outcome => outcome?,
            }
            self.delete_checkpoint(CHANGING)?;
        }
        Installed::update(self.host, |installed| installed.binaries.extend(change.records.clone()))
    }

    /// Copies the runtime's files to [`PREVIOUS`], unless an interrupted job already did.
    fn save_previous_runtime(&self) -> Result<(), JobResult> {
        if self.read_checkpoint(CHANGING).is_some() {
            return Ok(());
        }
        let mut paths: Vec<String> = PROGRAMS.iter().filter_map(|program| self.host.program_path(program)).collect();
        paths.extend(self.host.exists(CONFIG).then(|| CONFIG.to_owned()));
        self.host.remove_all(PREVIOUS).map_err(write_failure(PREVIOUS))?;
        for path in &paths {
            self.host.copy(path, &previous(path), EntryKind::File).map_err(write_failure(PREVIOUS))?;
        }
        self.write_checkpoint(CHANGING, &paths)
    }

    async fn change_runtime(&self, change: &RuntimeChange) -> Result<(), JobResult> {
        // Record this first, or a resumed job would treat its containerd as unmanaged.
        Installed::update(self.host, |installed| installed.runtime = change.source.or(installed.runtime))?;
        // A package manager keeps an existing file, so its default never looks like a user's.
        self.write_runtime_config(change)?;
        for (from, to) in &change.copies {
            self.install_file(from, to).await?;
        }
        if change.has_packages {
            Box::pin(self.install_runtime_packages()).await?;
            // An excluded or locked package stays at its version, whatever the repositories offer.
            self.check_installed_containerd().await?;
            self.write_runtime_config(change)?;
        }
        self.update_config_format().await?;
        if self.has_containerd_changed().await { self.restart_containerd().await } else { Ok(()) }
    }

    /// Checks whether containerd's binary or configuration differs from the saved one. It needs no
    /// restart to use the other binaries.
    async fn has_containerd_changed(&self) -> bool {
        let Some(binary) = self.host.program_path("containerd") else { return false };
        self.differs_from_previous(&binary).await || self.differs_from_previous(CONFIG).await
    }

    async fn differs_from_previous(&self, path: &str) -> bool {
        self.host.sha256(path).await.ok() != self.host.sha256(&previous(path)).await.ok()
    }

    /// Runs `systemctl VERB UNIT`, after clearing the unit's start counter. By default systemd refuses a sixth
    /// start within 10 s and leaves the unit stopped, which a few attempts with their rollbacks can reach.
    pub(in crate::jobs) async fn restart_unit(&self, verb: &str, unit: &str) -> Result<(), JobResult> {
        // This fails for a unit that is not loaded, and so has no counter.
        drop(self.run("systemctl", &["reset-failed", unit]).await);
        self.run("systemctl", &[verb, unit]).await.map(drop)
    }

    pub(in crate::jobs) async fn restart_containerd(&self) -> Result<(), JobResult> {
        self.reporter.line("[restart] containerd".to_owned());
        self.run("systemctl", &["daemon-reload"]).await?;
        self.repair_device_cgroups().await;
        match self.restart_unit("restart", "containerd").await {
            Err(JobResult::Failed(failure)) => {
                let log = logs::last_runtime_error(self.host).await;
                let why = if log.is_empty() { format!(": {}", failure.message) } else { log };
                Err(failed(Cause::ContainerRuntime, format!("containerd does not start{why}")))
            }
            Err(stopped) => Err(stopped),
            Ok(()) => self.await_runtime().await,
        }
    }

    /// Returns each container's first process to its own `devices` cgroup. With cgroup v1, systemd 257 can
    /// move it to its Pod's. A starting containerd 1.7.24 then finds the container empty, and drops it as
    /// leaked, so that the kubelet restarts the whole Pod.
    async fn repair_device_cgroups(&self) {
        for task in self.host.directories(TASKS) {
            let pid = read_text(self.host, &format!("{TASKS}/{task}/init.pid"));
            let cgroups = read_text(self.host, &format!("/proc/{}/cgroup", pid.trim()));
            let path = |controller: &str| cgroups.lines().find_map(|line| Some(line.split_once(controller)?.1));
            // The PID of a container that has exited may belong to another process.
            if let Some(own) =
                path(":pids:").filter(|own| own.contains(&task) && path(":devices:").is_some_and(|it| it != *own))
            {
                let members = format!("/sys/fs/cgroup/devices{own}/cgroup.procs");
                drop(self.run("sh", &["-c", r#"echo "$1" >"$2""#, "sh", pid.trim(), &members]).await);
            }
        }
    }

    /// Checks whether containerd serves the CRI. Its socket also answers if that plugin has failed.
    pub(in crate::jobs) async fn serves_cri(&self) -> bool {
        self.host.image_state(SOCKET, ANY_IMAGE).await.is_ok()
    }

    /// Waits until the runtime serves the CRI.
    pub(in crate::jobs) async fn await_runtime(&self) -> Result<(), JobResult> {
        let started_at = Instant::now();
        loop {
            let socket = self.kubeadm.image_pulls().await.socket;
            let Err(error) = self.host.image_state(&socket, ANY_IMAGE).await else { return Ok(()) };
            let why = if socket.is_empty() { "it is not running".to_owned() } else { error.to_string() };
            let problem = format!("the container runtime does not serve the CRI: {}", self.scrubber.foreign_line(&why));
            if let Err(outcome) = self.pause(started_at, OUTAGE_TIMEOUT, Cause::ContainerRuntime, &problem).await {
                let log = logs::last_runtime_error(self.host).await;
                return Err(map_failure_message(outcome, |why| why + &log));
            }
        }
    }

    /// Restores the previous binaries and configuration, and restarts containerd.
    async fn roll_back_runtime(&self) -> Result<(), JobResult> {
        let has_changed = self.has_containerd_changed().await;
        let paths = self.read_checkpoint(CHANGING).unwrap_or_default();
        for path in &paths {
            if self.differs_from_previous(path).await {
                self.install_file(&previous(path), path).await?;
            }
        }
        if !paths.iter().any(|path| path == CONFIG) {
            self.host.remove(CONFIG).map_err(write_failure(CONFIG))?;
        }
        if has_changed || !self.serves_cri().await {
            self.restart_containerd().await?;
        }
        self.delete_checkpoint(CHANGING)
    }

    /// Rolls back an interrupted change of the runtime, if it has left the runtime down. Needs no API
    /// server, which may be down for the same reason.
    pub(in crate::jobs) async fn recover_runtime(&self) -> Result<(), JobResult> {
        if self.read_checkpoint(CHANGING).is_none() {
            return Ok(());
        }
        self.finish_interrupted_dpkg().await?;
        match self.await_runtime().await {
            Err(JobResult::Failed(_)) => Box::pin(self.roll_back_runtime()).await,
            outcome => outcome,
        }
    }
}

impl RuntimeChange {
    /// Checks whether the change has a new containerd binary in the staging directory.
    fn has_containerd(&self) -> bool {
        self.copies.iter().any(|(from, _)| from == STAGED_CONTAINERD)
    }
}
