//! Simulates kubeadm without modifying the machine.
//!
//! The simulator records each finished join step in `<state>/simulator.log`, so that tests can
//! check that no step ran twice. A line has one of these forms:
//!
//! - `<attempt> <step>`: the step finished.
//! - `<attempt> <step> reset`: the machine was reset instead of finishing the step.
//! - `reset`: an administrator cleaned the machine so that it can join as another node.
//!
//! To inject a fault, write its keyword to the file [`Options::faults`]. The fault lasts until the
//! keyword is removed.
//!
//! - `KubeadmMissing`, `KubeletDown`, `ApiServerDown` and `RenewalFails` do what their names say.
//! - `Runs=v1.37.0` simulates a manual upgrade to that version.
//! - `EtcdNoQuorum` fails etcd's readiness check.
//!
//! The modules `maintenance` and `restore` list the keywords for their jobs. The server simulates other
//! faults, such as `Blocks=NODE` and `DnsDown`, so a joined machine reports its keywords to it.

mod certificates;
mod configuration;
mod layout;
mod maintenance;
mod restore;
mod snapshot_copy;
mod trial_start;

use std::fs::OpenOptions;
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use muster_common::files;
use muster_model::Cause;
use sha2::{Digest, Sha256};
use tokio::time::sleep;

use super::{Executor, SimulatedMachine};
use crate::host::{self, clock};
use crate::instruction::{JobKind, Key, Mode};
use crate::jobs::{Job, JobReporter, etcd_backup};
use crate::preflight::{ControlPlane, Finding, KUBELET_DOWN, Preflight, kubelet_down};
use crate::report::{
    EtcdMember, EtcdMembers, Evidence, Failure, JobResult, Membership, NodeObservation, Observations, Progress,
    Tristate,
};

pub use layout::Installer;

/// The line in `simulator.log` that records a manual cleanup of the machine. The simulator ignores
/// all lines before it.
const CLEANED: &str = "reset";

/// A failure to simulate.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Injection {
    /// The join attempt in which the failure occurs.
    pub attempt: u32,
    /// The ID of the step that fails.
    pub step: String,
    /// The cause to report.
    pub cause: Cause,
    /// Whether the simulated failure reports that the machine was reset successfully.
    pub clean: bool,
}

/// The timing and fault injection options of a simulated machine.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Options {
    /// The Kubernetes version to report until the cluster's version is known.
    pub kubernetes_version: String,
    /// The minimum and maximum duration of a simulated kubeadm phase.
    pub phase: (Duration, Duration),
    /// The seed for deterministic phase durations, usually the node's name or ID.
    pub seed: String,
    /// The failures to simulate.
    pub failures: Vec<Injection>,
    /// The file that lists the faults to inject. It need not exist.
    pub faults: Option<PathBuf>,
    /// The file in which a simulated control-plane node stores its certificate expiry dates. If
    /// `None`, the node has no certificates.
    pub certificates: Option<PathBuf>,
    /// The file that stores the component versions after simulated upgrades. If unset, upgrades are
    /// not persisted, and the applied configuration is kept in memory instead of next to this file.
    pub versions: Option<PathBuf>,
    /// The tool whose layout the machine reports once it has joined.
    pub layout: Installer,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            kubernetes_version: "v1.36.2".to_owned(),
            phase: (Duration::from_millis(100), Duration::from_millis(400)),
            seed: String::new(),
            failures: Vec::new(),
            faults: None,
            certificates: None,
            versions: None,
            layout: Installer::Kubeadm,
        }
    }
}

/// A simulated kubeadm.
#[derive(Debug, Clone)]
pub struct Simulator {
    options: Arc<Options>,
    /// The configuration that the machine has applied, if any.
    applied: Arc<Mutex<Option<configuration::Applied>>>,
}

impl From<Simulator> for Executor {
    fn from(machine: Simulator) -> Self {
        Self::Simulated(Arc::new(machine))
    }
}

#[async_trait::async_trait]
impl SimulatedMachine for Simulator {
    fn cluster_faults(&self) -> String {
        self.reported_faults()
    }

    fn control_plane(&self) -> ControlPlane {
        self.control_plane()
    }

    fn has_fault(&self, check: &str) -> bool {
        self.faults().is_some_and(|text| text.split_whitespace().any(|word| word == check))
    }

    /// Simulates an administrator cleaning the machine before it joins as another node.
    fn clean(&self, state_dir: &Path) {
        for (what, file) in [("certificates", &self.options.certificates), ("versions", &self.options.versions)] {
            if let Some(Err(error)) = file.as_deref().map(files::remove) {
                tracing::warn!(%error, "cannot delete the simulated {what}");
            }
        }
        if let Err(failure) = self.store_configuration(None).and(log(state_dir, CLEANED)) {
            tracing::warn!("{}", failure.message);
        }
    }

    /// Returns the preflight report of a simulated machine whose binaries match the cluster's
    /// version.
    fn preflight(&self, joined: bool, kubernetes_version: Option<&str>) -> Preflight {
        let known = kubernetes_version.filter(|version| !version.is_empty());
        let runs = self.fault_value("Runs=");
        let version = runs.as_deref().or(known).unwrap_or(&self.options.kubernetes_version).to_owned();
        let mut report = Preflight {
            api_server_version: runs.filter(|_| joined).unwrap_or_default(),
            kubeadm_version: version.clone(),
            kubelet_version: version.clone(),
            kubectl_version: version,
            container_runtime: "simulator 1.0.0".to_owned(),
            cri_socket: "/run/containerd/containerd.sock".to_owned(),
            os: "Simulator".to_owned(),
            kernel: "simulator".to_owned(),
            agent_unix_ms: clock::unix_ms(),
            joined,
            join_phases: vec!["etcd-join".to_owned()],
            host_digest: self.host_digest(),
            ..Preflight::default()
        };
        if joined {
            self.control_plane().add_to(&mut report);
            self.add_upgrades_to(&mut report);
            self.add_configuration_to(&mut report);
            report.simulated_faults = self.reported_faults();
        }
        let check = Cause::KubeadmMissing.to_string();
        if self.has_fault(&check) {
            report.kubeadm_version.clear();
            let message = "kubeadm is not on this machine: install it".to_owned();
            report.findings.push(Finding { check, message, fatal: true, ..Finding::default() });
        }
        if joined && self.has_fault(KUBELET_DOWN) {
            report.findings.push(kubelet_down());
        }
        report
    }

    /// Returns a hash of the file [`Options::faults`], for detecting changes to the injected
    /// faults. Returns 0 if the file does not exist.
    fn stamp(&self) -> u64 {
        self.faults().map_or(0, |text| host::change_hash(&text))
    }

    /// Determines from the simulation log how far an interrupted job got.
    fn evidence(&self, key: &Key, kind: JobKind, state_dir: &Path) -> Evidence {
        let done = is_logged(state_dir, &log_line(key));
        let prepared = done || matches!(kind, JobKind::JoinEtcd | JobKind::JoinFinish);
        let answer = if done { Tristate::Yes } else { Tristate::No };
        Evidence {
            admin_conf: prepared,
            kubelet_conf: done,
            bootstrap_conf: false,
            manifests: prepared,
            traces: prepared,
            api_ready: answer,
            node: answer,
            membership: if done { Membership::Voter } else { Membership::Absent },
            members: done.then(|| members(&self.options.seed)),
        }
    }

    /// Simulates a job.
    async fn execute(&self, job: Job, reporter: &JobReporter) -> JobResult {
        if job.kind == JobKind::TakeSnapshot {
            let version = self.api_server_version().unwrap_or_else(|| job.kubernetes_version.clone());
            return etcd_backup::take(etcd_backup::Source::Simulated(&version), &job, reporter).await;
        }
        if job.kind == JobKind::RunSnapshotCopy {
            return Box::pin(self.run_snapshot_copy(&job, reporter)).await;
        }
        if job.mode == Mode::GiveUp {
            let interrupted = Failure::untouched(Cause::Interrupted, "simulated: interrupted and reset");
            let logged = log(&job.state_dir, &format!("{} reset", log_line(&job.key)));
            return JobResult::Failed(logged.err().unwrap_or(interrupted));
        }
        let phases = phases(job.kind);
        let failure = self.options.failures.iter().find(|f| f.attempt == job.key.attempt && f.step == job.key.step);
        for (at, phase) in phases.iter().enumerate() {
            self.enter(phase, &job, reporter);
            tokio::select! {
                () = sleep(self.phase_duration(&job.key, phase)) => {}
                () = job.stop.cancelled() => return JobResult::Stopped,
            }
            if let Some(failure) = failure
                && at >= phases.len() / 2
            {
                let message = format!("simulated failure: {}", failure.cause);
                return JobResult::Failed(Failure {
                    clean: failure.clean,
                    ..Failure::untouched(failure.cause, message)
                });
            }
        }
        match self.restore(&job, reporter).await {
            Ok(()) => {}
            Err(_) if job.stop.is_cancelled() => return JobResult::Stopped,
            Err(failure) => return JobResult::Failed(failure),
        }
        let effects = async {
            self.create_certificates(&job, reporter).await?;
            self.maintain(&job, reporter).await?;
            self.configure(&job, reporter).await
        };
        let result = effects.await.map_or_else(JobResult::Failed, |()| self.finish(&job));
        self.try_api_server(&job, reporter, result).await
    }
}

impl Simulator {
    /// Creates a simulated kubeadm with these options.
    pub fn new(options: Options) -> Self {
        Self { options: Arc::new(options), applied: Arc::default() }
    }

    fn faults(&self) -> Option<String> {
        self.options.faults.as_ref().and_then(|file| std::fs::read_to_string(file).ok())
    }

    /// Returns the text after the prefix `key` (such as `Runs=`) in the first matching word of the
    /// fault injection file.
    fn fault_value(&self, key: &str) -> Option<String> {
        self.faults()?.split_whitespace().find_map(|word| word.strip_prefix(key)).map(str::to_owned)
    }

    fn enter(&self, phase: &str, job: &Job, reporter: &JobReporter) {
        reporter.line(format!("[{phase}] simulated"));
        if job.kind != JobKind::WaitReady {
            return reporter.progress(Progress::Phase(phase.to_owned()));
        }
        reporter.progress(Progress::Node(NodeObservation {
            found: true,
            reason: "KubeletNotReady".to_owned(),
            message: "simulated: network plugin not initialized".to_owned(),
            ..node(&self.options.seed)
        }));
    }

    /// Records the simulated job as done in `simulator.log`, and returns its result.
    fn finish(&self, job: &Job) -> JobResult {
        let line = log_line(&job.key);
        // A repeatable step is logged once. Any other is logged each time, so that tests see a
        // repeat.
        let repeatable = job.mode == Mode::Remainder || !job.kind.is_join_call();
        let is_written = repeatable && is_logged(&job.state_dir, &line);
        if !is_written && let Err(failure) = log(&job.state_dir, &line) {
            return JobResult::Failed(failure);
        }
        JobResult::Succeeded(match job.kind {
            JobKind::JoinEtcd | JobKind::JoinWhole | JobKind::Restore => {
                Observations { members: Some(Box::new(members(&self.options.seed))), ..Observations::default() }
            }
            JobKind::WaitReady => Observations {
                node: Some(Box::new(NodeObservation { found: true, ready: true, ..node(&self.options.seed) })),
                ..Observations::default()
            },
            JobKind::DefragmentEtcd => crate::jobs::done("simulated: defragmented the etcd member".to_owned()),
            _ => Observations::default(),
        })
    }

    fn phase_duration(&self, key: &Key, phase: &str) -> Duration {
        let (shortest, longest) = self.options.phase;
        let digest = Sha256::digest(format!("{} {key} {phase}", self.options.seed).as_bytes());
        let share = u32::from(u16::from_be_bytes([digest[0], digest[1]]));
        shortest + longest.saturating_sub(shortest) * share / u32::from(u16::MAX)
    }
}

fn phases(kind: JobKind) -> &'static [&'static str] {
    match kind {
        JobKind::Init => {
            &["preflight", "certs", "kubeconfig", "etcd", "control-plane", "wait-control-plane", "upload-certs"]
        }
        JobKind::JoinPrepare => &["preflight", "download-certs", "certs", "kubeconfig", "kubelet-start"],
        JobKind::JoinEtcd => &["etcd"],
        JobKind::JoinFinish => &["kubelet-start", "mark-control-plane"],
        JobKind::JoinWhole => &["preflight", "certs", "kubelet-start", "etcd", "mark-control-plane"],
        JobKind::JoinWorker => &["preflight", "kubelet-start"],
        JobKind::WaitReady => &["wait"],
        JobKind::Reset => &["reset"],
        // All other kinds have one short phase.
        _ => &["work"],
    }
}

fn node(seed: &str) -> NodeObservation {
    let digest = hex::encode(Sha256::digest(seed.as_bytes()));
    NodeObservation {
        uid: digest[..16].to_owned(),
        kubelet_version: "simulated".to_owned(),
        ..NodeObservation::default()
    }
}

/// Returns an etcd member list in which this machine is the only voter.
fn members(seed: &str) -> EtcdMembers {
    let id = hex::encode(&Sha256::digest(seed.as_bytes())[..8]);
    let own = EtcdMember {
        id: id.clone(),
        name: seed.to_owned(),
        peer_urls: vec![format!("https://{seed}:2380")],
        learner: false,
    };
    EtcdMembers { members: vec![own], self_id: id }
}

fn log_line(key: &Key) -> String {
    format!("{} {}", key.attempt, key.step)
}

fn is_logged(state_dir: &Path, line: &str) -> bool {
    let text = std::fs::read_to_string(state_dir.join("simulator.log")).unwrap_or_default();
    text.lines().rev().take_while(|logged| *logged != CLEANED).any(|logged| logged == line)
}

fn log(state_dir: &Path, line: &str) -> Result<(), Failure> {
    let append = || -> io::Result<()> {
        let mut file = OpenOptions::new().create(true).append(true).open(state_dir.join("simulator.log"))?;
        file.write_all(format!("{line}\n").as_bytes())?;
        file.sync_all()
    };
    append().map_err(|error| Failure::unclean(Cause::FilesNotWritten, format!("cannot write simulator.log: {error}")))
}

#[cfg(test)]
mod tests;
