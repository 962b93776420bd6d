//! The jobs that upgrade Kubernetes on a machine and change its configuration. See
//! docs/concepts/upgrade-process.md for their behaviour and
//! docs/decisions/0020-replace-static-pods-together.md for the rationale.
//!
//! Both kinds of update take the same steps. [`render`] generates the new files, [`plan`] compares
//! them with the node's, and [`transaction`] installs them, waits for the restarted components and
//! rolls back if they fail. [`binaries`] and [`images`] fetch what a new version needs.
//!
//! The jobs of other features, such as installs, patches and CA rotations, take these steps through [`Upgrade`].

mod added_pods;
mod archives;
pub(in crate::jobs) mod binaries;
pub(crate) mod certificates;
pub(in crate::jobs) mod change;
mod check;
pub(crate) mod checkpoint;
mod control_plane;
mod conversion;
pub(super) mod credentials;
mod defragment;
pub(in crate::jobs) mod effects;
pub(crate) mod encryption;
mod etcd;
pub(in crate::jobs) mod health;
mod images;
mod installed;
pub(crate) mod kubeconfigs;
mod kubelet;
mod kubelet_flags;
pub(in crate::jobs) mod leases;
mod packages;
mod plan;
mod pod_readiness;
mod probe;
pub(super) mod renewal;
mod repair;
pub(crate) mod restart;
pub(in crate::jobs) mod runtime;
#[cfg(test)]
mod tests;
pub(crate) mod transaction;

use std::sync::atomic::AtomicU64;
use std::time::Duration;

use muster_model::Cause;
use muster_model::artifact::FROM_SERVERS;
use muster_model::maintenance::upgrade::Target;
use muster_model::release::VersionNumbers;
use serde_json::Value;
use tokio::sync::{MutexGuard, SetOnce};
use tokio::time::{Instant, sleep};

use crate::clients::ClusterHost;
use crate::clients::api::{self, Request};
use crate::host::commands::cached_output;
use crate::host::static_pods::PODS;
use crate::host::{Call, Host};
use crate::instruction::JobKind;
use crate::jobs::configuration::baseline::Baseline;
use crate::jobs::configuration::transaction::Transaction;
use crate::jobs::configuration::{self, BASELINE, Scope, layout, render};
use crate::jobs::deadline::Deadline;
use crate::jobs::kubeadm::call::{self, CallOutcome, run};
use crate::jobs::kubeadm::change_detection::{KUBELET_CONFIG, KUBELET_FLAGS};
use crate::jobs::kubeadm::{Kubeadm, Scrubber, logs};
use crate::jobs::preflight::join_phases;
use crate::jobs::{Job, JobReporter, failed, write_failure};
use crate::preflight::JoinProgress;
use crate::report::{JobResult, Observations, Progress};
use change::Change;
use checkpoint::KUBELET_FILES;
use credentials::HealthBefore;
use effects::{Goal, KubeletFiles};

/// The minimum and maximum interval between polls in an upgrade job. The interval grows during a
/// long wait, to limit the load on the API server.
const POLL_INTERVAL_RANGE: (Duration, Duration) = (Duration::from_millis(500), Duration::from_secs(5));
/// How long an upgrade job retries while the API server or etcd is unavailable, for example because
/// another control-plane node is restarting.
pub(in crate::jobs) const OUTAGE_TIMEOUT: Duration = Duration::from_secs(90);
/// The timeout for static Pods or a Node to become ready again. It matches kubeadm's.
pub(in crate::jobs) const READY_TIMEOUT: Duration = Duration::from_secs(5 * 60);
/// The timeout for a download, a package manager or `kubeadm upgrade`.
const COMMAND_TIMEOUT: Duration = Duration::from_secs(40 * 60);
/// The maximum number of attempts at `kubeadm upgrade` or an image pull.
const MAX_ATTEMPTS: u32 = 5;
/// The delay before retrying `kubeadm upgrade` or an image pull.
const RETRY_DELAY: Duration = Duration::from_secs(3);

/// The number of bytes that a failed update's error message reserves for describing whether the
/// update was rolled back successfully.
const ROLLBACK_RESULT_BYTES: usize = 256;

/// The context of a running update job.
pub(super) struct Upgrade<'a> {
    pub(super) kubeadm: &'a Kubeadm,
    pub(super) host: &'a dyn ClusterHost,
    pub(in crate::jobs) job: &'a Job,
    pub(in crate::jobs) reporter: &'a JobReporter,
    pub(super) scrubber: Scrubber,
    pub(in crate::jobs) target: Target,
    /// The job's start time in Unix milliseconds. Logs are read from this time on.
    started_at_ms: u64,
    /// When this job last stopped the kubelet, in Unix milliseconds. 0 if it has not.
    kubelet_stopped_ms: AtomicU64,
    /// The change to the static Pods, once `prepare-update` has planned it. A trial start waits for it.
    pub(super) control_plane_change: SetOnce<Box<Change>>,
}

/// Checks whether a string from the server is safe to use in a path or as a command argument.
pub(in crate::jobs) fn is_plain(word: &str) -> bool {
    word.starts_with(|c: char| c.is_ascii_alphanumeric())
        && word.bytes().all(|c| c.is_ascii_alphanumeric() || b"._+-".contains(&c))
}

fn check_target(target: &Target) -> Result<(), String> {
    let is_version = |text: &str| is_plain(text) && VersionNumbers::of(text).is_some();
    if (target.generation == 0 && !is_version(&target.version))
        || !(target.etcd_tag.is_empty() || is_version(&target.etcd_tag))
    {
        return Err("expected a version such as v1.34.3".to_owned());
    }
    check_files(target)
}

pub(in crate::jobs) fn check_files(target: &Target) -> Result<(), String> {
    let invalid = target.files.iter().find(|file| {
        let is_location =
            file.url == FROM_SERVERS || ["http://", "https://", "/"].iter().any(|start| file.url.starts_with(start));
        !(is_plain(&file.name) && is_location && hex::decode(&file.sha256).is_ok_and(|digest| digest.len() == 32))
    });
    match invalid {
        Some(file) => Err(format!("upgrade file {:?} needs a plain name, a URL or path, and a SHA-256", file.name)),
        None => Ok(()),
    }
}

/// Cleans up after an interrupted update or renewal: restores files, deletes temporary ones and starts a
/// stopped kubelet. Needs no server connection.
pub(crate) async fn take_over(host: &dyn Host) {
    // First, because the other records are in the PKI directory.
    Box::pin(conversion::take_over(host)).await;
    if let Err(error) = Transaction::for_credentials(host) {
        tracing::error!(%error, "cannot roll back an interrupted certificate renewal");
    }
    if let Err(error) = Transaction::repair(host) {
        tracing::error!(%error, "cannot restore files after an interrupted update");
    }
    // It may hold a copy of a CA's key.
    if let Err(error) = host.remove_all(render::WORK) {
        tracing::error!(%error, "cannot delete {}", render::WORK);
    }
    if let Err(error) = checkpoint::restore_kubelet_files(host) {
        tracing::error!(%error, "cannot restore files after an interrupted upgrade");
    }
    if host.exists(binaries::PARTIAL)
        && let Err(error) = host.remove(binaries::PARTIAL)
    {
        tracing::error!(%error, "an interrupted download could not be removed");
    }
    if let Err(error) = restart::take_over(host).await {
        tracing::error!(%error, "cannot start the kubelet that an interrupted upgrade stopped");
    }
}

impl Kubeadm {
    /// Runs a job of an upgrade or a configuration change. The job's argument is a [`Target`].
    pub(crate) async fn upgrade(&self, job: &Job, reporter: &JobReporter) -> JobResult {
        let upgrade = match Upgrade::for_target(self, job, reporter) {
            Ok(upgrade) => upgrade,
            Err(refused) => return refused,
        };
        let outcome = match job.kind {
            JobKind::CheckUpdate => return JobResult::of(Box::pin(upgrade.check_update()).await),
            JobKind::ImportImages => Box::pin(upgrade.import_images()).await,
            _ => Box::pin(upgrade.execute()).await,
        };
        upgrade.conclude(outcome).await
    }

    /// Restarts the static Pods that still use the credentials that `transaction` replaced, and
    /// returns their names. Does not restart the kubelet, and works while the API is down.
    pub(crate) async fn load_credentials(
        &self,
        transaction: Transaction,
        before: HealthBefore,
        job: &Job,
        reporter: &JobReporter,
    ) -> Result<Vec<&'static str>, JobResult> {
        let upgrade = Upgrade::new(self, job, reporter, Target::default());
        let restarted = Box::pin(upgrade.restart_stale(transaction, before)).await?;
        let stopped = Box::pin(upgrade.stop_outdated_containers()).await?;
        // Otherwise they may need an API that only the next nodes' renewals bring back.
        if matches!(before, HealthBefore::ApiReady) {
            Box::pin(upgrade.await_successors(&stopped)).await?;
        }
        Ok(restarted)
    }
}

impl<'a> Upgrade<'a> {
    /// Creates the context of a job that begins now.
    pub(super) fn new(kubeadm: &'a Kubeadm, job: &'a Job, reporter: &'a JobReporter, target: Target) -> Self {
        let (host, scrubber) = (kubeadm.host.as_ref(), Scrubber::new(&job.payload.scrub));
        Self {
            kubeadm,
            host,
            job,
            reporter,
            scrubber,
            target,
            started_at_ms: host.unix_ms(),
            kubelet_stopped_ms: AtomicU64::new(0),
            control_plane_change: SetOnce::new(),
        }
    }

    /// Creates the context of a job whose argument is a [`Target`]. Fails if that is missing or invalid.
    pub(super) fn for_target(kubeadm: &'a Kubeadm, job: &'a Job, reporter: &'a JobReporter) -> Result<Self, JobResult> {
        let mut target =
            job.argument.update_target().cloned().ok_or_else(|| JobResult::Failed(job.wrong_argument()))?;
        check_target(&target)
            .map_err(|why| failed(Cause::PayloadUnreadable, format!("invalid update request: {why}")))?;
        if let Some(applied) = configuration::applied(kubeadm.host.as_ref()) {
            // The cluster file may already name a directory that this node does not use yet.
            target.patches = applied.kubelet.patches;
        }
        Ok(Self::new(kubeadm, job, reporter, target))
    }

    /// Reports the machine's new state, and returns the job's result.
    pub(super) async fn conclude(&self, outcome: Result<Observations, JobResult>) -> JobResult {
        let kind = self.job.kind;
        let progress = if kind.is_install() {
            // The server would otherwise evaluate a preflight report from before the installation.
            (outcome.is_ok() || kind == JobKind::PrepareHost).then(JoinProgress::default)
        } else {
            // The server uses the versions and digests in this report to start the next job.
            let has_changed = !kind.prepares_update() && outcome != Err(JobResult::Stopped);
            has_changed.then_some(JoinProgress { joined: true, begun: true })
        };
        if let Some(progress) = progress {
            self.reporter.send_preflight(Box::pin(self.kubeadm.preflight(progress)).await).await;
        }
        JobResult::of(outcome)
    }

    /// Locks the node's files against the drift check, and waits until no kubeadm runs.
    pub(super) async fn lock_files(&self) -> Result<MutexGuard<'a, ()>, JobResult> {
        let files = self.kubeadm.drift.files.lock().await;
        // The agent's own preflight checks also run kubeadm briefly.
        let started_at = Instant::now();
        while self.kubeadm.is_kubeadm_running() {
            self.pause(
                started_at,
                OUTAGE_TIMEOUT,
                Cause::Interrupted,
                "another kubeadm process is running on this machine",
            )
            .await?;
        }
        Ok(files)
    }

    /// Completes or rolls back the work of an interrupted job.
    pub(super) async fn resume(&self) -> Result<(), JobResult> {
        Box::pin(self.recover_runtime()).await?;
        Box::pin(self.resume_restart()).await?;
        Box::pin(self.resume_transaction()).await
    }

    pub(super) async fn execute(&self) -> Result<Observations, JobResult> {
        let _files = self.lock_files().await?;
        take_over(self.host).await;
        // The staging directory may belong to a failed upgrade that is retried later.
        if self.is_upgrade() {
            self.open_stage()?;
        }
        if self.job.kind == JobKind::RepairControlPlane {
            return Box::pin(self.repair()).await;
        } else if !self.job.kind.prepares_update() {
            Box::pin(self.record_probe_baseline()).await?;
            self.resume().await?;
        }
        self.checkpoint_tmp_dirs()?;
        let outcome = match self.job.kind {
            JobKind::PrepareUpdate | JobKind::UpdateControlPlane | JobKind::UpdateKubelet if !self.is_upgrade() => {
                Box::pin(self.reconfigure()).await
            }
            JobKind::ConvertEtcd => Box::pin(self.convert_etcd()).await,
            JobKind::ConvertKubelet => Box::pin(self.convert_kubelet()).await,
            JobKind::UpdateKubeconfigs => Box::pin(self.update_kubeconfigs()).await,
            JobKind::PrepareImages | JobKind::PrepareUpdate => Box::pin(self.fetch()).await,
            JobKind::UpgradeEtcd => Box::pin(self.upgrade_etcd()).await,
            JobKind::UpdateControlPlane => Box::pin(self.upgrade_control_plane()).await,
            _ => Box::pin(self.upgrade_kubelet()).await,
        };
        if outcome.is_ok() && self.job.kind == JobKind::UpdateKubelet {
            layout::forget(self.host).map_err(write_failure(layout::RECORDS))?;
        }
        // A stopped job resumes, unless its timeout cancelled it.
        let has_timed_out = self.job.kind.prepares_update() && self.deadline().has_passed();
        if outcome != Err(JobResult::Stopped) || has_timed_out {
            self.clean_up(outcome.is_ok());
        }
        outcome
    }

    /// Checks whether the job prepares a machine that has not joined.
    fn is_install(&self) -> bool {
        self.job.kind == JobKind::InstallSoftware
    }

    /// Checks whether the job upgrades Kubernetes, as opposed to applying a configuration.
    fn is_upgrade(&self) -> bool {
        self.target.generation == 0
    }

    /// Runs a job that validates or applies a new version (generation) of the node's configuration.
    async fn reconfigure(&self) -> Result<Observations, JobResult> {
        let generation = self.target.generation;
        self.phase("plan");
        self.check_machine()?;
        let scope = match self.job.kind {
            JobKind::UpdateControlPlane => Scope::ControlPlane,
            JobKind::UpdateKubelet => Scope::Kubelet,
            _ => {
                Box::pin(self.plan_kubeconfigs()).await?;
                let mut images = Box::pin(self.prepare_conversion()).await?;
                for scope in Scope::of_node(self.target.control_plane) {
                    let change = Box::pin(self.plan_configuration(*scope)).await?;
                    images.extend(self.new_images(&change));
                    self.announce(change);
                }
                let observed = Box::pin(self.observe(Goal::Images(&images))).await?;
                return Ok(observed.done(format!("generation {generation} can be applied")));
            }
        };
        // A user may have edited the file to the new values, without restarting the kubelet.
        let mut before = KubeletFiles::read(self.host);
        let baseline = Some(Baseline::load(self.host)).filter(|baseline| baseline.is_current(self.host));
        before.config = baseline.and_then(|mut it| it.rendered.remove(KUBELET_CONFIG)).unwrap_or(before.config);
        let change = Box::pin(self.plan_configuration(scope)).await?;
        let restarted = change.describe_restarts();
        Box::pin(self.apply(change)).await?;
        let goal = if scope == Scope::Kubelet { Goal::KubeletSettings(&before) } else { Goal::StaticPods };
        let observed = Box::pin(self.observe(goal)).await?;
        if scope == Scope::Kubelet {
            self.delete_old_settings()?;
        }
        Ok(observed.done(format!("applied generation {generation}; restarted: {restarted}")))
    }

    /// Prepares an upgrade: downloads the target version's binaries and images, and checks the new
    /// files. `prepare-images` needs only kubeadm, which lists the images and renders the files.
    async fn fetch(&self) -> Result<Observations, JobResult> {
        self.phase("fetch");
        self.check_machine()?;
        let is_partial = self.job.kind == JobKind::PrepareImages && Box::pin(self.can_download_later()).await;
        if is_partial {
            self.stage_binaries(&[binaries::KUBEADM]).await?;
        } else {
            self.stage_binaries(&binaries::ALL).await?;
            self.check_kubelet().await?;
        }
        let maps = self.config_maps().await?;
        for scope in Scope::of_node(self.target.control_plane) {
            if let Some(change) = Box::pin(self.plan_upgrade(*scope, &maps)).await? {
                self.announce(change);
            }
        }
        if !is_partial {
            Box::pin(self.stage_runtime(&api::text(&maps.cluster["imageRepository"]))).await?;
        }
        let mut images = self.target_images(&maps.cluster, &self.unused_addons().await?).await?;
        images.extend(self.image_of_etcd_step());
        self.ensure_images(&images).await?;
        let programs = if is_partial { "kubeadm" } else { "the binaries" };
        let observed = Box::pin(self.observe(Goal::Images(&images))).await?;
        Ok(observed.done(format!("fetched {programs} and {} images for {}", images.len(), self.target.version)))
    }

    /// Passes a planned `change` of the static Pods on to the job's trial start.
    fn announce(&self, change: Change) {
        if change.scope == Scope::ControlPlane {
            drop(self.control_plane_change.set(Box::new(change)));
        }
    }

    /// Checks that nothing suggests a problem with the other binaries. Otherwise only their download
    /// shows whether the upgrade would fail.
    async fn can_download_later(&self) -> bool {
        !self.has_customised_runtime().await
            && Box::pin(self.check_update()).await.is_ok_and(|warnings| warnings.summary.is_empty())
    }

    /// Fails if a kubeadm patches directory is configured but missing.
    fn check_patches_exist(&self, directory: &str) -> Result<(), JobResult> {
        if directory.is_empty() || self.host.exists(directory) {
            return Ok(());
        }
        let message = format!("the kubeadm patches directory {directory} is missing: restore it");
        Err(failed(Cause::InvalidConfiguration, message))
    }

    /// Checks that this machine meets the prerequisites for an update.
    fn check_machine(&self) -> Result<(), JobResult> {
        if self.is_upgrade() {
            self.check_patches_exist(&self.target.patches)?;
            self.check_sources()?;
        }
        if !self.host.has_program("systemctl") {
            let message = "the agent needs systemctl to restart the kubelet: upgrade this machine manually";
            return Err(failed(Cause::PreflightFailed, message));
        }
        self.check_processes_visible(&PODS)
    }

    pub(in crate::jobs) fn deadline(&self) -> Deadline<'_> {
        Deadline::of(self.job, self.reporter)
    }

    pub(in crate::jobs) fn phase(&self, word: &str) {
        self.reporter.progress(Progress::Phase(word.to_owned()));
    }

    /// Sleeps for one polling interval. Fails with `problem` once `limit` has elapsed since
    /// `started_at`.
    pub(in crate::jobs) async fn pause(
        &self,
        started_at: Instant,
        limit: Duration,
        cause: Cause,
        problem: &str,
    ) -> Result<(), JobResult> {
        if started_at.elapsed() >= limit {
            return Err(failed(cause, format!("after {} s: {problem}", limit.as_secs())));
        }
        let moment = (started_at.elapsed() / 20).clamp(POLL_INTERVAL_RANGE.0, POLL_INTERVAL_RANGE.1);
        self.job.stop.run_until_cancelled(sleep(moment)).await.ok_or(JobResult::Stopped)
    }

    /// Appends the relevant log excerpts to `outcome` if it is a failure.
    async fn with_log_excerpts(&self, outcome: JobResult) -> JobResult {
        let JobResult::Failed(failure) = outcome else { return outcome };
        let scrubber = &self.scrubber;
        failed(
            failure.cause,
            logs::explain(
                self.host,
                (&failure.message, ROLLBACK_RESULT_BYTES),
                self.started_at_ms,
                scrubber,
                self.reporter,
            )
            .await,
        )
    }

    /// Runs `program` and returns its stdout.
    pub(super) async fn run(&self, program: &'static str, arguments: &[&str]) -> Result<Vec<String>, JobResult> {
        let call = Call { stop: self.job.stop.clone(), ..Call::new(program, arguments, COMMAND_TIMEOUT) };
        run(self.host, call, &self.scrubber).await
    }

    /// Sends an API request, retrying failures until a timeout. Returns `None` if the object does
    /// not exist.
    async fn request(&self, request: &Request) -> Result<Option<Value>, JobResult> {
        let kubeconfig = if self.target.control_plane { api::ADMIN } else { api::KUBELET };
        let started_at = Instant::now();
        loop {
            let response = self.job.stop.run_until_cancelled(api::call(self.host, kubeconfig, request)).await;
            match response.ok_or(JobResult::Stopped)? {
                Ok(object) => return Ok(object),
                Err(failure) => self.pause(started_at, OUTAGE_TIMEOUT, failure.cause, &failure.message).await?,
            }
        }
    }

    /// Sends an API request for an object that must exist.
    async fn request_existing(&self, request: &Request) -> Result<Value, JobResult> {
        let missing = || failed(Cause::InvalidConfiguration, format!("API object {} not found", request.path));
        self.request(request).await?.ok_or_else(missing)
    }

    /// Returns the phases that the installed kubeadm supports for `kubeadm upgrade {command}`,
    /// where `command` is `apply` or `node`.
    async fn phases(&self, command: &str) -> Vec<String> {
        join_phases(&cached_output(self.host, "kubeadm", &["upgrade", command, "--help"]).await)
    }

    /// Runs `kubeadm upgrade` with the machine's patches, skipping the `skipped` phases.
    ///
    /// Backs up the kubelet's files first, because kubeadm overwrites them in place. Afterwards,
    /// records the files that kubeadm wrote as the baseline for drift detection.
    async fn kubeadm_upgrade(&self, words: &[&str], skipped: &[String]) -> Result<(), JobResult> {
        let mut arguments: Vec<String> = ["upgrade"].iter().chain(words).map(|word| (*word).to_owned()).collect();
        arguments.extend((!skipped.is_empty()).then(|| format!("--skip-phases={}", skipped.join(","))));
        arguments.extend((!self.target.patches.is_empty()).then(|| format!("--patches={}", self.target.patches)));
        self.save_old_settings()?;
        self.keep_previous(&[KUBELET_CONFIG, KUBELET_FLAGS].map(str::to_owned))?;
        let baseline = Some(Baseline::load(self.host)).filter(|baseline| baseline.is_current(self.host));
        let before = checkpoint::manifest_stamps(self.host);
        let (started_at, mut tries) = (Instant::now(), 0);
        loop {
            self.preserve_cri_socket_annotation().await?;
            checkpoint::save_kubelet_files(self.host).map_err(write_failure(KUBELET_FILES))?;
            let (stop, scrubber) = (&self.job.stop, &self.scrubber);
            let end = call::kubeadm(self.host, arguments.clone(), COMMAND_TIMEOUT, stop, scrubber, self.reporter).await;
            if end == CallOutcome::Done {
                checkpoint::commit_kubelet_files(self.host).map_err(write_failure(KUBELET_FILES))?;
                let Some(mut baseline) = baseline else { return Ok(()) };
                let replaced = checkpoint::manifest_stamps(self.host).into_iter().filter(|it| !before.contains(it));
                baseline.accept(self.host, replaced.map(|(path, _)| path).chain([KUBELET_CONFIG.to_owned()]));
                return baseline.save_as_current(self.host).map_err(write_failure(BASELINE));
            }
            checkpoint::restore_kubelet_files(self.host).map_err(write_failure("the kubelet's files"))?;
            let CallOutcome::Failed(found) = end else { return Err(JobResult::Stopped) };
            tries += 1;
            if tries == MAX_ATTEMPTS || started_at.elapsed() >= OUTAGE_TIMEOUT {
                return Err(failed(found.cause, found.message));
            }
            stop.run_until_cancelled(sleep(RETRY_DELAY)).await.ok_or(JobResult::Stopped)?;
        }
    }
}
