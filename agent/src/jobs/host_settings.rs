//! The jobs that apply a cluster's host settings. See docs/clusters/host-settings.md.
//!
//! A job makes the machine converge to its settings, one subsystem after another. Each step compares
//! before it writes, so a job resumes by running again, and a rollback converges to the previous settings.

mod kernel;
pub(crate) mod network;
mod registries;
mod runtime_config;
mod services;

use std::time::Duration;

use muster_model::configuration::APPLIED_PATH;
use muster_model::host::network::{check_complete, placeholder};
use muster_model::host::{HOST_PATH, HostConfiguration};
use muster_model::maintenance::upgrade::Target;
use muster_model::{Cause, Faults};
use tokio::time::Instant;
use zeroize::Zeroizing;

use crate::clients::api::{self, Request};
use crate::host::content::{file_sha256, read_text, sha256};
use crate::instruction::JobKind;
use crate::jobs::configuration::host::{HostRecord, OwnFile, OwnSysctl, RECORD, SYSCTL_FILE, Subsystem};
use crate::jobs::configuration::host::{missing_packages, read_sysctl, sysctl_path};
use crate::jobs::kubeadm::Kubeadm;
use crate::jobs::update::Upgrade;
use crate::jobs::update::effects::Goal;
use crate::jobs::update::runtime::SOCKET;
use crate::jobs::{Job, JobReporter, configuration, failed, map_failure_message, write_failure};
use crate::report::{JobResult, MESSAGE_BYTES_MAX, Observations, clip};

const MODULES_FILE: &str = "/etc/modules-load.d/muster-host.conf";
/// The prefixes of the sysctls that exist only while a module is loaded, each with that module.
const MODULES_OF_SYSCTLS: [(&str, &str); 3] =
    [("net.bridge.", "br_netfilter"), ("net.netfilter.nf_conntrack", "nf_conntrack"), ("net.ipv4.vs.", "ip_vs")];
/// The first line of each file that allows comments.
const HEADER: &str = "# Written by Muster from the host settings of the cluster file.\n";
/// How long a node that reached its API server before a change may fail to reach it afterwards.
const API_TIMEOUT: Duration = Duration::from_secs(30);
const OVERWRITE: &str = "apply the cluster file with --overwrite-drift";

/// A file that the settings need.
struct File {
    path: String,
    mode: u32,
    content: Zeroizing<String>,
}

impl File {
    fn new(path: impl Into<String>, mode: u32, content: String) -> Self {
        Self { path: path.into(), mode, content: content.into() }
    }

    /// Creates a public file with the [`HEADER`] and `lines`, or returns `None` if there are no lines.
    fn with_lines(path: &str, lines: impl IntoIterator<Item = String>) -> Option<Self> {
        let body: String = lines.into_iter().map(|line| line + "\n").collect();
        (!body.is_empty()).then(|| Self::new(path, 0o644, format!("{HEADER}{body}")))
    }
}

/// Why the machine converges to some settings.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Direction {
    /// The settings are new. Their packages are installed, and their effect is checked.
    Forward,
    /// The machine had these settings before.
    Back,
    /// The machine had these settings before, and its runtime still runs with them.
    BackWithoutRestart,
}

/// One run from whatever the machine has to the `desired` settings.
struct Convergence<'a> {
    job: &'a Upgrade<'a>,
    record: &'a mut HostRecord,
    desired: &'a HostConfiguration,
    direction: Direction,
}

fn cannot_apply(message: impl Into<String>) -> JobResult {
    failed(Cause::InvalidConfiguration, message)
}

impl Kubeadm {
    /// Runs `prepare-host` or `update-host`.
    pub(crate) async fn update_host(&self, job: &Job, reporter: &JobReporter) -> JobResult {
        match Upgrade::for_target(self, job, reporter) {
            Ok(upgrade) => upgrade.conclude(Box::pin(upgrade.configure_host()).await).await,
            Err(refused) => refused,
        }
    }

    /// Removes the passwords, keys and other host settings of the cluster that the machine has left. `seen`
    /// is the result of its reset.
    pub(crate) async fn remove_host_settings(
        &self,
        job: &Job,
        reporter: &JobReporter,
        mut seen: Observations,
    ) -> JobResult {
        let (host, upgrade) = (self.host.as_ref(), Upgrade::new(self, job, reporter, Target::default()));
        if !host.exists(RECORD) {
            return JobResult::Succeeded(seen);
        }
        match upgrade.converge(&mut HostRecord::load(host), &HostConfiguration::default(), Direction::Back).await {
            Ok(()) => {}
            // The machine has left, which must not be undone. Its next cluster replaces the settings.
            Err(JobResult::Failed(failure)) => {
                seen.summary += &format!("; some host settings remain: {}", failure.message)
            }
            Err(stopped) => return stopped,
        }
        JobResult::Succeeded(seen)
    }
}

impl Upgrade<'_> {
    async fn configure_host(&self) -> Result<Observations, JobResult> {
        let (desired, mut record) = (self.desired_host()?, HostRecord::load(self.host));
        if self.job.kind == JobKind::UpdateHost && !self.target.overwrite_drift && !record.is_unfinished {
            self.check_host_drift(&record, &desired)?;
        }
        services::check_chrony(self.host, &desired.settings.time_servers)?;
        let had_api = self.job.kind == JobKind::UpdateHost && self.reach_api().await.is_ok();
        Box::pin(self.record_probe_baseline()).await?;
        self.phase("host");
        let (previous, was_interrupted) = (record.applied.clone(), record.is_unfinished);
        let outcome = async {
            Box::pin(self.converge(&mut record, &desired, Direction::Forward)).await?;
            let observed = Box::pin(self.observe(Goal::HostSettings(&desired.settings))).await?;
            if had_api {
                self.await_api().await?;
            }
            Box::pin(self.pass_probe_gate()).await.map(|()| observed)
        };
        let outcome = Box::pin(outcome).await;
        if let Err(JobResult::Failed(failure)) = outcome {
            self.reporter.line("[host] rolling back".to_owned());
            let is_untouched = !was_interrupted && record.needs_runtime_restart && self.serves_cri().await;
            let direction = if is_untouched { Direction::BackWithoutRestart } else { Direction::Back };
            let state = match Box::pin(self.converge(&mut record, &previous, direction)).await {
                Ok(()) => "the machine has its previous settings".to_owned(),
                Err(JobResult::Failed(failure)) => format!("the rollback has failed too: {}", failure.message),
                Err(stopped) => return Err(stopped),
            };
            // A program has refused a setting.
            let cause = if failure.cause == Cause::Unknown { Cause::InvalidConfiguration } else { failure.cause };
            return Err(failed(cause, format!("{}; {state}", clip(&failure.message, MESSAGE_BYTES_MAX * 3 / 4))));
        }
        let observed = outcome?;
        // A server that was restored from an older backup must see that the node is ahead of it.
        if let Some(mut node) = configuration::applied(self.host).filter(|_| self.job.kind == JobKind::UpdateHost) {
            node.host_generation = self.target.generation;
            let write = || self.host.write_atomic(APPLIED_PATH, 0o600, &serde_json::to_vec(&node)?);
            write().map_err(write_failure(APPLIED_PATH))?;
        }
        self.commit_host(&mut record, &desired)?;
        Ok(observed.done(format!("applied the host settings of generation {}", self.target.generation)))
    }

    /// Reads the settings from the payload, and checks that this machine may apply them.
    fn desired_host(&self) -> Result<HostConfiguration, JobResult> {
        let file = self.job.payload.files.iter().find(|file| file.path == HOST_PATH);
        // The parser's error could quote a password.
        let desired: Option<HostConfiguration> = file.and_then(|file| serde_json::from_slice(&file.content).ok());
        let desired = desired.ok_or_else(|| {
            failed(Cause::PayloadUnreadable, "the host settings are missing, or newer than this agent")
        })?;
        let (mut faults, privileged) = (Faults::default(), desired.settings.privileged_fields());
        desired.settings.check("host", &mut faults);
        check_complete("host.network", &desired.settings.network, &mut faults);
        if let Some(name) = placeholder(&desired.settings.network) {
            faults.add("host.network", format!("has {name}: list this node with its address in the cluster file"));
        }
        for source in desired.settings.sources("host") {
            faults.check(&source.field, source.kind.check(desired.content(&source.path)));
        }
        if let Some(fault) = faults.0.first() {
            return Err(cannot_apply(fault.to_string()));
        } else if self.kubeadm.no_privileged_settings && !privileged.is_empty() {
            return Err(cannot_apply(format!(
                "this machine refuses {}, because its agent has --no-privileged-settings: set them only for other \
                 pools or nodes, or remove that option",
                privileged.join(", ")
            )));
        }
        Ok(desired)
    }

    /// Fails if the settings would discard a local change.
    fn check_host_drift(&self, record: &HostRecord, desired: &HostConfiguration) -> Result<(), JobResult> {
        let is_kept = |key: &String, value: &String| {
            !self.host.exists(&sysctl_path(key))
                || desired.settings.sysctl_values().any(|it| it.0 == key && it.1 == *value)
        };
        let sysctls = record.changed_sysctls(self.host).filter(|(key, value)| !is_kept(key, value)).map(|(key, _)| key);
        let Some(name) = record.edited_files(self.host).chain(sysctls).next() else { return Ok(()) };
        Err(cannot_apply(format!("{name} was changed on this machine: to discard that, {OVERWRITE}")))
    }

    async fn reach_api(&self) -> Result<(), String> {
        let answer = api::call(self.host, api::KUBELET, &Request::get_node(&self.job.node_name)).await;
        answer.map(drop).map_err(|failure| failure.message)
    }

    async fn await_api(&self) -> Result<(), JobResult> {
        let started_at = Instant::now();
        while let Err(why) = self.reach_api().await {
            let problem = format!("with the new settings, the node no longer reaches its API server: {why}");
            self.pause(started_at, API_TIMEOUT, Cause::ApiServerUnreachable, &problem).await?;
        }
        Ok(())
    }

    /// Changes the machine to `desired`. New settings stay unfinished until [`Self::commit_host`].
    async fn converge(
        &self,
        record: &mut HostRecord,
        desired: &HostConfiguration,
        direction: Direction,
    ) -> Result<(), JobResult> {
        Convergence { job: self, record, desired, direction }.run().await?;
        if direction == Direction::Forward { Ok(()) } else { self.commit_host(record, desired) }
    }

    fn commit_host(&self, record: &mut HostRecord, applied: &HostConfiguration) -> Result<(), JobResult> {
        (record.applied, record.is_unfinished) = (applied.clone(), false);
        record.working_pulls.clear();
        record.save(self.host).map_err(write_failure(RECORD))
    }
}

impl Convergence<'_> {
    /// Changes each subsystem. A rollback continues after an error, so that as little as possible remains.
    async fn run(&mut self) -> Result<(), JobResult> {
        let was_interrupted = std::mem::replace(&mut self.record.is_unfinished, true);
        self.save()?;
        let mut first_error = Ok(());
        // Packages may need the network, the proxy and the CAs, and may provide what the later subsystems configure.
        for subsystem in [
            Subsystem::Network,
            Subsystem::Proxy,
            Subsystem::TrustStore,
            Subsystem::Kernel,
            Subsystem::Time,
            Subsystem::Ssh,
            Subsystem::Registries,
        ] {
            let outcome = match subsystem {
                Subsystem::Network => Box::pin(self.network()).await,
                Subsystem::Proxy => Box::pin(self.proxy()).await,
                Subsystem::TrustStore => Box::pin(self.trust_store()).await,
                Subsystem::Kernel => {
                    Box::pin(self.packages(was_interrupted)).await?;
                    Box::pin(self.kernel()).await
                }
                Subsystem::Time => Box::pin(self.time_servers()).await,
                Subsystem::Ssh => Box::pin(self.ssh_keys()).await,
                Subsystem::Registries => Box::pin(self.registries()).await,
            };
            match outcome {
                // Only writing its files makes the network current.
                Ok(()) if subsystem == Subsystem::Network => {}
                Ok(()) => self.record.stale.retain(|it| *it != subsystem),
                Err(JobResult::Failed(_)) if self.direction != Direction::Forward => {
                    first_error = first_error.and(outcome)
                }
                Err(_) => return outcome,
            }
        }
        self.save().and(first_error)
    }

    fn save(&self) -> Result<(), JobResult> {
        self.record.save(self.job.host).map_err(write_failure(RECORD))
    }

    /// Makes `files`, in their order, the only ones that the agent has for `subsystem`. Returns whether the
    /// subsystem must load them, which may also be due to an interrupted job.
    fn sync(&mut self, subsystem: Subsystem, files: &[File]) -> Result<bool, JobResult> {
        let host = self.job.host;
        for File { path, mode, content } in files {
            let (digest, current) = (sha256(content.as_bytes()), file_sha256(host, path));
            let known = self.record.files.get(path);
            let is_same = current.as_ref() == Some(&digest);
            // All other paths have Muster's name in them.
            let is_shared = path.ends_with("/hosts.toml") && known.is_none() && current.is_some();
            let is_foreign = is_shared && !read_text(host, path).starts_with(HEADER);
            if is_foreign && !self.job.target.overwrite_drift {
                let fix = if self.job.job.kind == JobKind::UpdateHost {
                    format!("remove it, or {OVERWRITE}")
                } else {
                    "remove it".to_owned()
                };
                return Err(cannot_apply(format!("{path} exists, and Muster did not write it: {fix}")));
            }
            let replaced = if is_foreign {
                Some(read_text(host, path).to_string())
            } else {
                known.and_then(|it| it.replaced.clone())
            };
            self.record.files.insert(path.clone(), OwnFile { subsystem, sha256: digest, replaced });
            if !is_same {
                self.begin_change(subsystem, &format!("[host] writing {path}"))?;
                host.write_atomic(path, *mode, content.as_bytes()).map_err(write_failure(path))?;
            }
        }
        let mut unwanted = self.record.files.clone();
        unwanted.retain(|path, own| own.subsystem == subsystem && files.iter().all(|file| file.path != *path));
        // In reverse, so that a registry's hosts.toml goes before the CA that it names.
        for (path, own) in unwanted.iter().rev() {
            self.begin_change(subsystem, &format!("[host] removing {path}"))?;
            let restored = own
                .replaced
                .as_ref()
                .map_or_else(|| host.remove(path), |it| host.write_atomic(path, 0o600, it.as_bytes()));
            restored.map_err(write_failure(path))?;
            // An empty directory would hide containerd's default mirror.
            let directory = path.rsplit_once('/').map_or("", |(directory, _)| directory);
            if subsystem == Subsystem::Registries && !host.is_nonempty_dir(directory) {
                host.remove_all(directory).map_err(write_failure(directory))?;
            }
            self.record.files.remove(path);
        }
        Ok(self.record.stale.contains(&subsystem))
    }

    /// Records what must follow a change of the subsystem's files, before that change.
    fn begin_change(&mut self, subsystem: Subsystem, line: &str) -> Result<(), JobResult> {
        self.job.reporter.line(line.to_owned());
        self.record.stale.insert(subsystem);
        // Go reads the environment and the system's CAs only once.
        self.record.needs_runtime_restart |= matches!(subsystem, Subsystem::Proxy | Subsystem::TrustStore);
        self.save()
    }

    async fn packages(&mut self, was_interrupted: bool) -> Result<(), JobResult> {
        let (job, wanted) = (self.job, &self.desired.settings.packages);
        let missing =
            if self.direction == Direction::Forward { missing_packages(job.host, wanted).await } else { Vec::new() };
        if missing.is_empty() {
            return Ok(());
        } else if was_interrupted && job.host.exists("/etc/debian_version") {
            job.configure_pending_packages().await?;
        }
        let clock = Box::pin(self.set_clock()).await?.map(|why| format!("; {why}")).unwrap_or_default();
        job.deadline().check_before("installing packages")?;
        let describe = |why| format!("cannot install {}: {why}{clock}", missing.join(", "));
        job.install_own_packages(&missing).await.map_err(|outcome| map_failure_message(outcome, describe))?;
        let Some(name) = missing_packages(job.host, wanted).await.pop() else { return Ok(()) };
        Err(cannot_apply(format!("{name} is a virtual package: name the package that provides it")))
    }

    /// Loads the modules and sets the sysctls. They are made permanent only once they have worked.
    async fn kernel(&mut self) -> Result<(), JobResult> {
        let (job, settings) = (self.job, &self.desired.settings);
        for module in settings.kernel_modules.iter().filter(|_| self.direction == Direction::Forward) {
            job.load_module(module).await?;
        }
        let mut unwanted = self.record.sysctls.clone();
        unwanted.retain(|key, _| settings.sysctl_values().all(|(wanted, _)| wanted != key));
        for (key, own) in unwanted {
            if job.host.exists(&sysctl_path(&key)) && read_sysctl(job.host, &key) != own.original {
                // The kernel refuses to lift some restrictions, and a new setting must not fail for that.
                if let Err(JobResult::Failed(failure)) = job.set_sysctl(&key, &own.original).await {
                    job.reporter.line(format!("[host] warning: {}; the next boot resets it", failure.message));
                }
            }
            self.record.sysctls.remove(&key);
        }
        for (key, value) in settings.sysctl_values() {
            if !job.host.exists(&sysctl_path(key)) {
                return Err(cannot_apply(format!(
                    "the kernel has no sysctl {key}: correct it, or add its module to kernelModules"
                )));
            }
            let current = read_sysctl(job.host, key);
            let own = OwnSysctl { original: current.clone(), expected: current.clone() };
            self.record.sysctls.entry(key.to_owned()).or_insert(own);
            if current != value {
                self.save()?;
                job.reporter.line(format!("[host] {key} = {value}"));
                job.set_sysctl(key, &value).await?;
            }
            self.record.sysctls.entry(key.to_owned()).and_modify(|own| own.expected = read_sysctl(job.host, key));
        }
        // Otherwise such a module is loaded only after the boot has set the sysctls, as by kube-proxy.
        let is_needed = |(prefix, module): &(&str, &str)| {
            settings.sysctl_values().any(|(key, _)| key.starts_with(prefix))
                && job.host.exists(&format!("/sys/module/{module}/initstate"))
                && !settings.kernel_modules.iter().any(|it| it == module)
        };
        let implied = MODULES_OF_SYSCTLS.into_iter().filter(is_needed).map(|(_, module)| module.to_owned());
        let files = [
            File::with_lines(MODULES_FILE, settings.kernel_modules.iter().cloned().chain(implied)),
            File::with_lines(SYSCTL_FILE, settings.sysctl_values().map(|(key, value)| format!("{key} = {value}"))),
        ];
        self.sync(Subsystem::Kernel, &Vec::from_iter(files.into_iter().flatten())).map(drop)
    }

    /// Restarts a running containerd if its proxy, its configuration or the trust store has changed.
    async fn restart_runtime(&mut self) -> Result<(), JobResult> {
        let (job, is_node) = (self.job, self.job.job.kind == JobKind::UpdateHost);
        if !self.record.needs_runtime_restart {
            return Ok(());
        }
        let is_running = job.host.answers(SOCKET).await;
        if is_running && is_node && self.direction == Direction::Forward {
            job.check_kill_mode().await?;
            // Static Pods should outlive the restart, but etcd's quorum must not depend on that.
            if job.target.control_plane {
                job.await_other_members().await?;
            }
        }
        // A rollback also starts a containerd that the new settings have stopped.
        let is_needed = is_running || (is_node && job.host.has_program("containerd") && job.uses_containerd().await);
        if is_needed && self.direction != Direction::BackWithoutRestart {
            job.restart_containerd().await?;
        }
        self.record.needs_runtime_restart = false;
        self.save()
    }
}
