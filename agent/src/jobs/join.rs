//! Runs one step of `kubeadm init` or `kubeadm join`, and handles its failure.

mod adopt;
mod argv;
pub(crate) mod configuration;
mod existing_cluster;
mod prefetch;
mod probe;
pub(crate) mod readiness;

use std::time::Duration;

use muster_model::Cause;
use muster_model::configuration::APPLIED_PATH;
use muster_model::job::RESUME_CONFIG;
use muster_model::release::minor;
use tokio::time::{Instant, sleep, timeout_at};

use crate::clients::api;
use crate::host::static_pods::{API, ETCD};
use crate::host::{Entry, commands, manifests};
use crate::instruction::{JobKind, Mode, PayloadFile};
use crate::jobs::ca_rotation::files::DesiredPki;
use crate::jobs::configuration::baseline::Baseline;
use crate::jobs::configuration::render::ConfigMaps;
use crate::jobs::configuration::sans::configured_sans;
use crate::jobs::configuration::{BASELINE, documents};
use crate::jobs::kubeadm::call::{self, CallOutcome};
use crate::jobs::kubeadm::image_pulls::ImagePulls;
use crate::jobs::kubeadm::{
    CRI_SOCKET_ANNOTATION, Diagnosis, Kubeadm, LOG_LOOKBACK_MS, SHORT_TIMEOUT, Scrubber, change_detection, hints,
    kubelet_certificate, logs, membership,
};
use crate::jobs::reset::{pod_network, preserved_files};
use crate::jobs::{Job, JobReporter};
use crate::preflight::{JoinProgress, Requirements};
use crate::report::{EtcdMembers, Failure, JobResult, Observations, Tristate};
use argv::{init_remainder, join_arguments, join_remainder};
use configuration::skip_phases;

/// The kubelet's directory for each Pod's volumes.
const KUBELET_PODS: &str = "/var/lib/kubelet/pods";
/// The default timeout of a join step. It exceeds the sum of kubeadm's own timeouts, which is 23
/// minutes.
const JOIN_TIMEOUT: Duration = Duration::from_secs(30 * 60);

/// How long to wait for the local etcd member to confirm that it is a voter, after kubeadm has
/// promoted it.
const PROMOTION_TIMEOUT: Duration = Duration::from_secs(60);

/// The interval between polls of the local etcd.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// The interval between requests to a local API server that is starting.
const API_POLL_INTERVAL: Duration = Duration::from_millis(250);

/// The directories that kubeadm and the kubelet write to.
const WRITTEN: [&str; 2] = ["/etc/kubernetes", "/var/lib/kubelet"];

/// The path of the API server's static Pod manifest. Once it exists, kubeadm has finished pulling
/// images and writing certificates.
const API_SERVER_MANIFEST: &str = "/etc/kubernetes/manifests/kube-apiserver.yaml";

/// How often to check whether kubeadm has written a manifest.
const MANIFEST_POLL_INTERVAL: Duration = Duration::from_millis(50);

/// The number of bytes in a failed join's error message that are reserved for the result of the
/// cleanup, such as whether the machine was reset.
const OUTCOME_BYTES: usize = 384;
/// The number of bytes to leave unused in a failure message, so that the Muster server can add a
/// prefix without truncating the message.
const PREFIX_BYTES: usize = 128;

impl Kubeadm {
    pub(crate) async fn join(&self, job: &Job, reporter: &JobReporter) -> JobResult {
        drop(self.checking.lock().await);
        let scrubber = Scrubber::new(&job.payload.scrub);
        if job.mode == Mode::GiveUp {
            let message = "an earlier kubeadm call did not complete and cannot be resumed";
            return match self.undo(job, &scrubber, reporter).await {
                Ok(moved) => JobResult::Failed(Failure::untouched(
                    Cause::Interrupted,
                    format!("{message}; the machine was reset{moved}"),
                )),
                Err(_) if job.stop.is_cancelled() => JobResult::Stopped,
                Err(error) => JobResult::Failed(Failure::unclean(Cause::ResetFailed, format!("{message}; {error}"))),
            };
        }
        if let Some(failure) = existing_cluster::refusal(job).await {
            return JobResult::Failed(failure);
        }
        if is_first_call(job)
            && let Err(failure) = self.begin_join()
        {
            return JobResult::Failed(failure);
        }
        // Later join steps use the kubelet started by the first step, so include its earlier logs.
        let since_ms = self.host.unix_ms().saturating_sub(if job.kind.begins_join() { 0 } else { LOG_LOOKBACK_MS });
        let pulls = self.image_pulls().await;
        if is_first_call(job) || job.kind == JobKind::Init {
            // The repository is empty if kubeadm must not pull. The runtime chooses its own sandbox
            // image.
            let Requirements { image_repository: repository, images, .. } = self.requirements().unwrap_or_default();
            let is_of_kubernetes = |image: &str| image.starts_with(&repository) || image.contains("/pause:");
            // The runtime lists an image with its registry, and without the digest by which it was pulled.
            let is_of_manifests =
                |image: &str| images.iter().filter_map(|it| it.split('@').next()).any(|it| image.contains(it));
            let will_fetch =
                |image: &str| !repository.is_empty() && (is_of_kubernetes(image) || is_of_manifests(image));
            if is_first_call(job) {
                pulls.begin(will_fetch, reporter).await;
            } else if let Err(error) = pulls.remove_damaged(will_fetch, reporter).await {
                // An init can resume although the images of its add-ons are damaged.
                tracing::debug!(%error, "cannot remove images that a power loss may have damaged");
            }
        }
        let outcome = tokio::select! {
            outcome = self.run_step(job, &pulls, &scrubber, reporter) => outcome,
            never = self.sync_before_promotion(job, &pulls) => match never {},
            never = self.unblock_etcd_volumes(job, reporter) => match never {},
            never = self.end_kubelet_backoff(job, reporter) => match never {},
        };
        pulls.end(matches!(outcome, Ok(Some(_)))).await;
        match outcome {
            Ok(None) => JobResult::Stopped,
            Ok(Some(seen)) => {
                // The kubelet does not fsync. A power loss could truncate its certificate when
                // there is no longer a token to request another.
                self.sync_written();
                if job.kind.ends_join() {
                    preserved_files::delete_backup(self.host.as_ref());
                    Box::pin(self.record_join(reporter)).await;
                }
                JobResult::Succeeded(seen)
            }
            Err(diagnosis) => self.clean_up(job, (diagnosis, since_ms), &scrubber, reporter).await,
        }
    }

    /// Checks that the machine has no files from an earlier join, and backs up the files that a
    /// reset would delete.
    ///
    /// kubeadm has a similar check, but it runs only after the agent has written the join's files.
    /// Those could overwrite the keys of a node that has already joined.
    fn begin_join(&self) -> Result<(), Failure> {
        let traces = self.traces();
        if !traces.is_empty() {
            let is_member = kubelet_certificate::is_in_use(self.host.as_ref());
            let cause = if is_member { Cause::AlreadyJoined } else { Cause::Leftovers };
            let message = format!("the machine has files from an earlier join: {}", traces.join(", "));
            return Err(Failure::untouched(cause, hints::append_hint(cause, &message, 0)));
        }
        // `kubeadm reset` leaves these files, and they must not count as the user's.
        crate::jobs::configuration::remove(self.host.as_ref()).map_err(|error| {
            let message = format!("cannot delete the configuration of an earlier join: {error}");
            Failure::untouched(Cause::FilesNotWritten, message)
        })?;
        let recorded = pod_network::before_join(self.host.as_ref());
        recorded.and_then(|()| preserved_files::before_join(self.host.as_ref())).map_err(|error| {
            let message = format!("cannot back up the files that a reset would delete: {error}");
            Failure::untouched(Cause::FilesNotWritten, message)
        })
    }

    /// Runs the kubeadm commands of the init or join step `job`. Returns `None` if the agent is
    /// stopping.
    async fn run_step(
        &self,
        job: &Job,
        pulls: &ImagePulls<'_>,
        scrubber: &Scrubber,
        reporter: &JobReporter,
    ) -> Result<Option<Observations>, Diagnosis> {
        if (job.kind, job.mode) == (JobKind::JoinWorker, Mode::Remainder) {
            return self.finish_worker(job).await.map(|()| Some(Observations::default()));
        }
        let calls = self.prepare(job)?;
        self.validate_config(job, scrubber, reporter).await?;
        let deadline = Instant::now() + job.limit.unwrap_or(JOIN_TIMEOUT);
        let mut later = None;
        if job.kind == JobKind::Init && is_first_call(job) {
            let pulled = job.stop.run_until_cancelled(timeout_at(deadline, Box::pin(self.pull_for_init(job, pulls))));
            ((), later) = tokio::join!(self.certify_kubelet(job, scrubber, reporter), async { pulled.await?.ok()? });
        } else if job.payload.needs_kubelet_certificate && is_first_call(job) {
            self.request_kubelet_certificate(job, reporter).await?;
        }
        let pull_later = async {
            if let Some(images) = later {
                tokio::select! {
                    _ = Box::pin(self.pull_missing(pulls, images)) => drop(pulls.flush().await),
                    never = pulls.keep_flushing() => match never {},
                }
            }
            std::future::pending::<std::convert::Infallible>().await
        };
        tokio::select! {
            outcome = self.run_calls(job, calls, deadline, scrubber, reporter) => outcome,
            never = pull_later => match never {},
        }
    }

    async fn run_calls(
        &self,
        job: &Job,
        calls: Vec<Vec<String>>,
        deadline: Instant,
        scrubber: &Scrubber,
        reporter: &JobReporter,
    ) -> Result<Option<Observations>, Diagnosis> {
        // A resumed call may wait for the controller manager.
        self.complete_pki(job)?;
        for arguments in calls {
            let left = deadline.saturating_duration_since(Instant::now());
            match call::kubeadm(self.host.as_ref(), arguments, left, &job.stop, scrubber, reporter).await {
                CallOutcome::Done => {}
                CallOutcome::Stopped => return Ok(None),
                CallOutcome::Failed(diagnosis) => return Err(diagnosis),
            }
        }
        self.complete_pki(job)?;
        self.confirm_etcd_voter(job.kind).await.map(Some)
    }

    /// Adapts kubeadm's files to the CA rotation that the payload describes, if any.
    fn complete_pki(&self, job: &Job) -> Result<(), Diagnosis> {
        match DesiredPki::of(&job.payload).map(|pki| pki.complete_join(self.host.as_ref())) {
            Some(Err(JobResult::Failed(Failure { cause, message, .. }))) => {
                Err(Diagnosis { cause, message, phase: Some("control-plane-prepare".to_owned()) })
            }
            Some(_) | None => Ok(()),
        }
    }

    /// Finishes an interrupted worker join whose Node is already registered. Sets the Node's CRI
    /// socket annotation, which later upgrades need, and deletes the bootstrap kubeconfig.
    async fn finish_worker(&self, job: &Job) -> Result<(), Diagnosis> {
        let host = self.host.as_ref();
        let failure = |cause, message| Diagnosis { cause, message, phase: Some("kubelet-start".to_owned()) };
        let flags = host.read("/var/lib/kubelet/kubeadm-flags.env").unwrap_or_default();
        let flags = String::from_utf8_lossy(&flags);
        let socket = manifests::flag_values(&flags, "container-runtime-endpoint").last();
        if let Some(socket) = socket {
            let request = api::Request::annotate_node(&job.node_name, CRI_SOCKET_ANNOTATION, socket);
            let node = api::call(host, api::KUBELET, &request).await.map_err(|failure| failure.message);
            node.and_then(|node| node.ok_or_else(|| "it does not exist".to_owned())).map_err(|why| {
                failure(Cause::ApiServerUnreachable, format!("cannot annotate the Node with its CRI socket: {why}"))
            })?;
        }
        let path = kubelet_certificate::BOOTSTRAP;
        host.remove(path).map_err(|error| failure(Cause::FilesNotWritten, format!("cannot remove {path}: {error}")))
    }

    /// Flushes a control-plane node's files and images to disk while kubeadm runs, because neither
    /// kubeadm nor the kubelet calls fsync. Never returns.
    ///
    /// The node needs these files to recover from a power loss, either by restarting its etcd
    /// member or by removing that member. The flushes are not synchronised with kubeadm, but they
    /// happen seconds before the files become essential.
    async fn sync_before_promotion(&self, job: &Job, pulls: &ImagePulls<'_>) -> std::convert::Infallible {
        if matches!(job.kind, JobKind::Init | JobKind::JoinEtcd | JobKind::JoinWhole) {
            let is_written = |path| self.host.read(path).is_ok_and(|content| !content.is_empty());
            let can_etcd_start =
                || is_written(membership::MANIFEST) && self.host.exists(change_detection::KUBELET_CONFIG);
            poll_until(|| is_written(API_SERVER_MANIFEST) || can_etcd_start()).await;
            self.sync_written();
            // An init is still pulling the images of the add-ons, so the record must stay.
            if !pulls.may_be_damaged() {
                pulls.record_present().await;
            }
            poll_until(can_etcd_start).await;
            self.sync_written();
            poll_until(|| self.local_member().has_data).await;
            self.sync_written();
            if let Err(error) = pulls.flush().await {
                tracing::debug!(%error, "cannot flush the sandbox image");
            }
        }
        std::future::pending().await
    }

    /// Lets etcd start at once on a control plane that still has the volumes of earlier Pods, as after a restore.
    /// Never returns.
    ///
    /// Such a kubelet reads its Node before each attempt to mount a volume. While the machine waited for its turn,
    /// the local API server has begun to listen, but cannot answer without etcd, so each read takes 10 s (1.34:
    /// pkg/kubelet/volumemanager/reconciler/reconstruct.go). Without that server, the read fails immediately.
    pub(crate) async fn unblock_etcd_volumes(&self, job: &Job, reporter: &JobReporter) -> std::convert::Infallible {
        let host = self.host.as_ref();
        let has_volumes =
            |pod: &Entry| host.entries(&format!("{KUBELET_PODS}/{}/volumes", pod.name)).is_ok_and(|it| !it.is_empty());
        if job.kind == JobKind::JoinEtcd && host.entries(KUBELET_PODS).unwrap_or_default().iter().any(has_volumes) {
            while !host.exists(&ETCD.manifest()) {
                sleep(API_POLL_INTERVAL).await;
            }
            if let Some(server) = API.process(host).filter(|_| ETCD.process(host).is_none())
                && host.end_pod_process(&server, true).is_ok()
            {
                reporter.line("restarting the kubelet and the API server, so that etcd starts at once".to_owned());
                // A new kubelet starts the API server again without a backoff.
                commands::output(host, "systemctl", &["try-restart", "kubelet"]).await;
            }
        }
        std::future::pending().await
    }

    /// Restarts a joining control plane's kubelet as soon as the local API server responds. Never returns.
    ///
    /// The kubelet has been unable to reach that server since the first step. By now it waits up to 7 s
    /// between attempts to register, and up to a minute to list Services, without which it starts no Pod
    /// (1.34: pkg/kubelet/kubelet_node_status.go, and client-go tools/cache/reflector.go).
    pub(crate) async fn end_kubelet_backoff(&self, job: &Job, reporter: &JobReporter) -> std::convert::Infallible {
        if job.kind == JobKind::JoinFinish {
            loop {
                sleep(API_POLL_INTERVAL).await;
                if api::node_exists(self.host.as_ref(), &job.node_name).await != Tristate::Unknown {
                    break;
                }
            }
            reporter.line("restarting the kubelet, so that it connects to the new API server at once".to_owned());
            commands::output(self.host.as_ref(), "systemctl", &["try-restart", "kubelet"]).await;
        }
        std::future::pending().await
    }

    fn sync_written(&self) {
        if let Err(error) = self.host.sync_dirs(&WRITTEN) {
            tracing::error!(%error, "cannot flush kubeadm's files; a power loss may damage them");
        }
    }

    /// Writes the files that the server sent with `job`, and returns the arguments of each kubeadm
    /// command to run.
    fn prepare(&self, job: &Job) -> Result<Vec<Vec<String>>, Diagnosis> {
        self.write_atomic(&job.payload.files)?;
        self.start_baseline(&job.payload.files)?;
        let resume = job.payload.files.iter().map(|file| &file.path).find(|path| *path == RESUME_CONFIG);
        let config = resume.filter(|_| job.mode == Mode::Remainder).or(job.payload.config_path.as_ref());
        let config = config.or(job.config_path.as_ref());
        let config = config.ok_or_else(|| refuse("the server sent no kubeadm configuration for this step"))?;
        let text = self.host.read(config).map_err(|error| refuse(&format!("cannot read {config}: {error}")))?;
        let user_skips = skip_phases(&String::from_utf8_lossy(&text))
            .map_err(|_| refuse("the kubeadm configuration from the server is not valid YAML"))?;
        Ok(match (job.mode, job.kind) {
            (Mode::Remainder, JobKind::Init) => init_remainder(config, &user_skips),
            (Mode::Remainder, _) => vec![join_remainder(config, &user_skips, minor(&job.kubernetes_version))],
            (_, kind) => join_arguments(kind, config, &user_skips).into_iter().collect(),
        })
    }

    /// Records the digests of the managed files among `files`, for drift detection.
    pub(super) fn start_baseline(&self, files: &[PayloadFile]) -> Result<(), Diagnosis> {
        Baseline::start(self.host.as_ref(), files).map_err(|error| Diagnosis {
            cause: Cause::FilesNotWritten,
            message: format!("cannot write the baseline of the node's files: {error}"),
            phase: None,
        })
    }

    /// Runs `kubeadm config validate`, and fails if it reports an invalid configuration. Other
    /// errors are ignored, because some kubeadm versions lack this command.
    async fn validate_config(&self, job: &Job, scrubber: &Scrubber, reporter: &JobReporter) -> Result<(), Diagnosis> {
        let Some(config) = job.payload.config_path.as_ref().filter(|_| job.kind.begins_join()) else { return Ok(()) };
        if job.mode == Mode::Remainder {
            return Ok(());
        }
        let arguments = ["config", "validate", "--config", config].map(str::to_owned).to_vec();
        match call::kubeadm(self.host.as_ref(), arguments, SHORT_TIMEOUT, &job.stop, scrubber, reporter).await {
            CallOutcome::Failed(found) if found.cause == Cause::InvalidConfiguration => {
                Err(Diagnosis { phase: None, ..found })
            }
            CallOutcome::Failed(_) | CallOutcome::Done | CallOutcome::Stopped => Ok(()),
        }
    }

    /// Waits until the local etcd confirms that it is a voter, if the step added an etcd member.
    async fn confirm_etcd_voter(&self, kind: JobKind) -> Result<Observations, Diagnosis> {
        if !matches!(kind, JobKind::JoinEtcd | JobKind::JoinWhole) || !self.host.exists(membership::MANIFEST) {
            return Ok(Observations::default());
        }
        let deadline = Instant::now() + PROMOTION_TIMEOUT;
        loop {
            let answer = self.host.etcd_members(true).await;
            let why = match answer {
                Ok(members) if members.self_is_voter() => return Ok(seen(members)),
                Ok(_) => "the local etcd does not list this machine as a voter".to_owned(),
                Err(error) => error.to_string(),
            };
            if Instant::now() >= deadline {
                let message =
                    format!("kubeadm added this machine to etcd, but after {} s {why}", PROMOTION_TIMEOUT.as_secs());
                return Err(Diagnosis { cause: Cause::LearnerNotInSync, message, phase: Some("etcd-join".to_owned()) });
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Cleans up after a failed join step, and returns the failure with excerpts of the logs
    /// written since `since_ms`. If the step changed the machine and cannot be resumed, resets the
    /// machine when that is safe.
    async fn clean_up(
        &self,
        job: &Job,
        (diagnosis, since_ms): (Diagnosis, u64),
        scrubber: &Scrubber,
        reporter: &JobReporter,
    ) -> JobResult {
        let host = self.host.as_ref();
        let untouched = diagnosis.left_untouched() && is_first_call(job) && !self.local_member().exists();
        let mut message = diagnosis.message;
        if !untouched || matches!(diagnosis.cause, Cause::ContainerRuntime | Cause::ImagePull) {
            message = logs::explain(host, (&message, OUTCOME_BYTES), since_ms, scrubber, reporter).await;
        }
        let outcome = if untouched {
            self.remove_payload(job).map(|()| String::new()).map_err(|error| error.to_string())
        } else if self.should_resume(job).await {
            Err("the machine was not reset, because its control plane may be in use; a retry resumes the step"
                .to_owned())
        } else {
            self.undo(job, scrubber, reporter).await.map_err(|error| error.to_string())
        };
        // The next agent run finishes the cleanup.
        if outcome.is_err() && job.stop.is_cancelled() {
            return JobResult::Stopped;
        }
        let clean = outcome.is_ok();
        let state = outcome.unwrap_or_else(|why| format!("; {why}"));
        let message = hints::append_hint(diagnosis.cause, &message, state.len() + PREFIX_BYTES) + &state;
        JobResult::Failed(Failure { clean, ..Failure::untouched(diagnosis.cause, message) })
    }

    /// Checks whether a failed init or join step should be resumed later, instead of resetting the
    /// machine.
    ///
    /// A control-plane join is resumed if the local etcd member is already a voter and the kubelet
    /// has its client certificate. An init is resumed if `job` was itself resuming an interrupted
    /// init.
    async fn should_resume(&self, job: &Job) -> bool {
        match job.kind {
            JobKind::Init => job.mode == Mode::Remainder,
            JobKind::JoinEtcd | JobKind::JoinFinish | JobKind::JoinWhole => {
                kubelet_certificate::is_in_use(self.host.as_ref()) && self.local_voter().await.is_some()
            }
            _ => false,
        }
    }

    /// Deletes the files that the server sent with `job`. They may include CA keys, which must not
    /// remain on a machine that failed to join.
    fn remove_payload(&self, job: &Job) -> std::io::Result<()> {
        let mut written: Vec<String> = job.payload.files.iter().map(|file| file.path.clone()).collect();
        written.extend([kubelet_certificate::CURRENT, kubelet_certificate::WRITTEN].map(str::to_owned));
        self.sweep(&written);
        crate::jobs::configuration::remove(self.host.as_ref())?;
        preserved_files::restore(self.host.as_ref())?;
        preserved_files::delete_backup(self.host.as_ref());
        pod_network::delete_record(self.host.as_ref());
        Ok(())
    }
}

async fn poll_until(condition: impl Fn() -> bool) {
    while !condition() {
        sleep(MANIFEST_POLL_INTERVAL).await;
    }
}

/// Checks whether `job` starts a new join rather than continuing one.
fn is_first_call(job: &Job) -> bool {
    job.kind.begins_join() && job.mode == Mode::Fresh
}

fn refuse(message: &str) -> Diagnosis {
    Diagnosis { cause: Cause::PayloadUnreadable, message: message.to_owned(), phase: None }
}

pub(crate) fn seen(members: EtcdMembers) -> Observations {
    Observations { members: Some(Box::new(members)), ..Observations::default() }
}

impl Kubeadm {
    /// Records the files that kubeadm wrote during the join as the baseline for drift detection,
    /// and reports the node's configuration. If this fails, the preflight checks render the
    /// baseline later.
    pub(crate) async fn record_join(&self, reporter: &JobReporter) {
        let host = self.host.as_ref();
        if !host.exists(APPLIED_PATH) {
            return;
        }
        let mut baseline = Baseline::load(host);
        baseline.accept(host, documents().into_iter().map(|(_, path)| path));
        let [request, _] = ConfigMaps::requests();
        if host.exists(&API.manifest())
            && let Ok(map) = self.read_config_map(&request).await
        {
            baseline.sans = configured_sans(&ConfigMaps::cluster_configuration(&map));
        }
        if let Err(error) = baseline.save_as_current(host) {
            tracing::warn!(%error, "cannot write {BASELINE}");
        }
        reporter.send_preflight(Box::pin(self.preflight(JoinProgress { joined: true, begun: true })).await).await;
    }
}
