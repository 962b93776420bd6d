//! Makes the calls on a real machine.

use std::time::Duration;

use tokio::time::{Instant, sleep};

use crate::executor::{Feed, Job};
use crate::host::SharedHost;
use crate::instruction::{FileToLay, JobKind};
use crate::kubeadm::call::{self, CallEnd};
use crate::kubeadm::{
    Cause, Diagnosis, Scrubber, init_remainder, join_arguments, kubelet_certificate, manifests, skip_phases,
    upload_certs,
};
use crate::kubectl::{self, Kubectl};
use crate::phase::Mode;
use crate::report::{Ended, EtcdMembers, Failure, Progress, Seen, clip};

/// Slowest success seen: a control plane with one dead etcd member, 247 s. kubeadm's own limits add
/// up to 23 min.
const JOIN_LIMIT: Duration = Duration::from_secs(30 * 60);

/// Reset waits for the runtime to remove pods.
const RESET_LIMIT: Duration = Duration::from_secs(5 * 60);

/// Uploading and the custodian's calls take a second.
const SHORT_LIMIT: Duration = Duration::from_secs(2 * 60);

/// How long the local etcd may take to show the promotion that kubeadm reported. It applies its log
/// within seconds.
const VOTE_LIMIT: Duration = Duration::from_secs(60);

/// The polling interval.
const LOOK_AGAIN: Duration = Duration::from_secs(1);

/// The files, other than static Pods, that kubeadm and the kubelet leave on a machine. The
/// preflight check looks for them.
pub(super) const TRACES: &[&str] = &[
    "/etc/kubernetes/admin.conf",
    "/etc/kubernetes/kubelet.conf",
    "/etc/kubernetes/bootstrap-kubelet.conf",
    "/etc/kubernetes/pki/ca.crt",
    "/var/lib/etcd/member",
    kubelet_certificate::CURRENT,
];

/// Where kubeadm and the kubelet write.
const WRITTEN: [&str; 2] = ["/etc/kubernetes", "/var/lib/kubelet"];

/// Stock kubeadm and kubectl on a machine.
#[derive(Clone)]
pub struct Kubeadm {
    pub(super) host: SharedHost,
}

impl Kubeadm {
    /// On this machine.
    pub fn new(host: SharedHost) -> Self {
        Self { host }
    }

    /// Does a job and, where a join failed half-way, cleans up after it.
    pub async fn execute(&self, job: Job, feed: &Feed) -> Ended {
        let kubectl = Kubectl {
            host: self.host.as_ref(),
            scrubber: Scrubber::new(&job.payload.scrub),
            limit: job.limit.unwrap_or(SHORT_LIMIT),
            stop: job.stop.clone(),
            feed,
        };
        match job.kind {
            JobKind::Init
            | JobKind::JoinPrepare
            | JobKind::JoinEtcd
            | JobKind::JoinFinish
            | JobKind::JoinWhole
            | JobKind::JoinWorker => self.join(job, feed).await,
            JobKind::WaitReady => kubectl::wait_ready(self.host.as_ref(), &job, feed).await,
            JobKind::Reset => self.reset_on_demand(&job, feed).await,
            JobKind::Custodian | JobKind::ApplyTokens | JobKind::RestoreRenewals | JobKind::BindOperators => {
                kubectl.apply(&job.payload).await
            }
            JobKind::ApplyManifests => kubectl.apply_manifests(&job.payload.manifest).await,
            JobKind::DeleteTokens => kubectl.delete(&job.payload.delete).await,
            JobKind::UploadCertificates => self.upload_certs(&job, feed).await,
            JobKind::ListEtcdMembers => self.list_members().await,
            JobKind::ObserveRequests => kubectl.observe_requests(&job.requests).await,
            JobKind::ConcludeRequests => kubectl.conclude_requests(&job.requests.verdicts).await,
            JobKind::ConfirmEndpoint => kubectl.confirm_endpoint(&job.argument).await,
            JobKind::LabelNodes => kubectl.label_nodes(&job.argument).await,
            JobKind::Inspect => self.inspect(feed).await,
        }
    }

    /// Ends the processes that an earlier run left behind, and repairs what a power cut left half
    /// written.
    pub async fn take_over(&self) {
        self.host.end_orphans().await;
        match kubelet_certificate::mend(self.host.as_ref()) {
            Ok(None) => {}
            Ok(Some(mended)) => {
                tracing::warn!("the kubelet's certificate was empty or half written, as after a power cut: {mended}");
            }
            Err(error) => tracing::error!(%error, "the kubelet's certificate is useless, and was not mended"),
        }
    }

    /// Removes files with credentials. A failure is logged; nothing more can be done about it.
    pub fn sweep(&self, paths: &[String]) {
        for path in paths {
            if let Err(error) = self.host.remove(path) {
                tracing::error!(%path, %error, "a file with a credential could not be removed; remove it by hand");
            }
        }
    }

    async fn join(&self, job: Job, feed: &Feed) -> Ended {
        let scrubber = Scrubber::new(&job.payload.scrub);
        if matches!(job.mode, Mode::ResetFirst | Mode::GiveUp) && !self.undo(&job, &scrubber, feed).await {
            if job.stop.is_cancelled() {
                return Ended::Stopped;
            }
            let message =
                "what an interrupted call left could not be reset; run `kubeadm reset -f` on the machine and look why";
            return Ended::Failed(Failure::unclean(Cause::ResetFailed, message));
        }
        if job.mode == Mode::GiveUp {
            let message = "the agent was ended during the call, and what it rests on is gone; the machine was reset";
            return Ended::Failed(Failure::untouched(Cause::Interrupted, message));
        }
        let prepared = match self.prepare(&job) {
            Ok(calls) => self.judge(&job, &scrubber, feed).await.map(|()| calls),
            Err(diagnosis) => Err(diagnosis),
        };
        let calls = match prepared {
            Ok(calls) => calls,
            Err(diagnosis) => return self.clean_up(&job, diagnosis, &scrubber, feed).await,
        };
        if job.kind == JobKind::Init && job.mode != Mode::Remainder {
            self.certify_kubelet(&job, &scrubber, feed).await;
        }
        let deadline = Instant::now() + job.limit.unwrap_or(JOIN_LIMIT);
        for arguments in calls {
            let left = deadline.saturating_duration_since(Instant::now());
            match call::kubeadm(self.host.as_ref(), arguments, left, &job.stop, &scrubber, feed).await {
                CallEnd::Done => {}
                CallEnd::Stopped => return Ended::Stopped,
                CallEnd::Failed(diagnosis) => {
                    return self.clean_up(&job, diagnosis, &scrubber, feed).await;
                }
            }
        }
        match self.evidence_of_success(job.kind).await {
            Ok(seen) => {
                // The kubelet does not fsync. After a power cut its certificate could be half
                // written, and by then there is no token to get another.
                if let Err(error) = self.host.synchronise(&WRITTEN) {
                    tracing::error!(%error, "what kubeadm has written may not outlive a power cut");
                }
                Ended::Succeeded(seen)
            }
            Err(diagnosis) => self.clean_up(&job, diagnosis, &scrubber, feed).await,
        }
    }

    /// Writes the files and builds the arguments of the calls.
    fn prepare(&self, job: &Job) -> Result<Vec<Vec<String>>, Diagnosis> {
        self.lay(&job.payload.files)?;
        let config = job.payload.config_path.as_ref().or(job.config_path.as_ref());
        let config = config.ok_or_else(|| refuse("the server sent no kubeadm configuration for this step"))?;
        let text = self.host.read(config).map_err(|error| refuse(&format!("cannot read {config}: {error}")))?;
        let theirs = skip_phases(&String::from_utf8_lossy(&text))
            .map_err(|_| refuse("the kubeadm configuration from the server is no YAML"))?;
        Ok(match (job.mode, job.kind) {
            (Mode::Remainder, JobKind::Init) => init_remainder(config, &theirs),
            // All but the last part is done, and that may be repeated.
            (Mode::Remainder, _) => join_arguments(JobKind::JoinFinish, config, &theirs).into_iter().collect(),
            (_, kind) => join_arguments(kind, config, &theirs).into_iter().collect(),
        })
    }

    /// Runs `kubeadm config validate` before anything is changed. Only "invalid configuration"
    /// counts as a failure: a kubeadm without that command validates when it starts.
    async fn judge(&self, job: &Job, scrubber: &Scrubber, feed: &Feed) -> Result<(), Diagnosis> {
        let Some(config) = job.payload.config_path.as_ref().filter(|_| job.kind.begins_join()) else { return Ok(()) };
        if job.mode == Mode::Remainder {
            return Ok(());
        }
        let arguments = ["config", "validate", "--config", config].map(str::to_owned).to_vec();
        match call::kubeadm(self.host.as_ref(), arguments, SHORT_LIMIT, &job.stop, scrubber, feed).await {
            CallEnd::Failed(found) if found.cause == Cause::InvalidConfiguration => {
                Err(Diagnosis { phase: None, ..found })
            }
            CallEnd::Failed(_) | CallEnd::Done | CallEnd::Stopped => Ok(()),
        }
    }

    fn lay(&self, files: &[FileToLay]) -> Result<(), Diagnosis> {
        for file in files {
            self.host.lay(&file.path, file.mode, &file.content).map_err(|error| Diagnosis {
                cause: Cause::FilesNotWritten,
                message: format!("cannot write {}: {error}", file.path),
                phase: None,
            })?;
        }
        Ok(())
    }

    /// After kubeadm reported success for an etcd join, waits until etcd confirms it.
    async fn evidence_of_success(&self, kind: JobKind) -> Result<Seen, Diagnosis> {
        if !matches!(kind, JobKind::JoinEtcd | JobKind::JoinWhole)
            || !self.host.exists("/etc/kubernetes/manifests/etcd.yaml")
        {
            return Ok(Seen::default());
        }
        let deadline = Instant::now() + VOTE_LIMIT;
        loop {
            let answer = self.host.etcd_members(true).await;
            let why = match answer {
                Ok(members) if members.self_votes() => return Ok(seen(members)),
                Ok(_) => "the own etcd does not list this machine as a voter".to_owned(),
                Err(error) => error.to_string(),
            };
            if Instant::now() >= deadline {
                let message = format!("kubeadm joined etcd, but after {} s {why}", VOTE_LIMIT.as_secs());
                return Err(Diagnosis { cause: Cause::LearnerNotInSync, message, phase: Some("etcd-join".to_owned()) });
            }
            sleep(LOOK_AGAIN).await;
        }
    }

    /// After a failure: leaves the machine as it was before the join, where that can be done.
    async fn clean_up(&self, job: &Job, diagnosis: Diagnosis, scrubber: &Scrubber, feed: &Feed) -> Ended {
        let untouched = diagnosis.left_untouched() && job.kind.begins_join() && job.mode != Mode::Remainder;
        let clean = if untouched {
            // The files may include CA keys, which must not stay on a machine that is not a control
            // plane.
            let mut laid: Vec<String> = job.payload.files.iter().map(|file| file.path.clone()).collect();
            laid.extend((job.kind == JobKind::Init).then(|| kubelet_certificate::CURRENT.to_owned()));
            self.sweep(&laid);
            true
        } else {
            self.undo(job, scrubber, feed).await
        };
        // The agent's next run resets what this one could not.
        if !clean && job.stop.is_cancelled() {
            return Ended::Stopped;
        }
        // An operator has to clean up what is left, so it is named.
        let left = self.traces().join(", ");
        let left = match left.as_str() {
            _ if clean => String::new(),
            "" => "; `kubeadm reset -f` failed: run it on the machine and look why".to_owned(),
            _ => format!("; after `kubeadm reset -f` these are still there: {left}"),
        };
        let message = clip(&diagnosis.message, crate::report::MESSAGE_BYTES_MAX.saturating_sub(left.len()));
        Ended::Failed(Failure { cause: diagnosis.cause, message: message + &left, clean })
    }

    /// Runs `kubeadm reset`, twice if needed, and returns whether the machine is clean. A process
    /// that an interrupted call started may write again during the first reset.
    async fn undo(&self, job: &Job, scrubber: &Scrubber, feed: &Feed) -> bool {
        self.reset(job, scrubber, feed).await || (!job.stop.is_cancelled() && self.reset(job, scrubber, feed).await)
    }

    /// Whether the machine is clean after `kubeadm reset`.
    async fn reset(&self, job: &Job, scrubber: &Scrubber, feed: &Feed) -> bool {
        feed.progress(Progress::Phase("reset".to_owned()));
        if let Err(error) = manifests::keep(self.host.as_ref()) {
            tracing::error!(%error, "static Pods that are not kubeadm's could not be kept, so the machine is not reset");
            return false;
        }
        let arguments = vec!["reset".to_owned(), "-f".to_owned()];
        let end = call::kubeadm(self.host.as_ref(), arguments, RESET_LIMIT, &job.stop, scrubber, feed).await;
        let laid: Vec<String> = job.payload.files.iter().map(|file| file.path.clone()).collect();
        self.sweep(&laid);
        let put_back = manifests::put_back(self.host.as_ref());
        if let Err(error) = &put_back {
            tracing::error!(%error, "static Pods that were here before Kubernetes could not be put back");
        }
        end == CallEnd::Done && put_back.is_ok() && self.traces().is_empty()
    }

    /// The files of kubeadm that exist on the machine.
    pub(super) fn traces(&self) -> Vec<String> {
        let exists = |path: &&&str| self.host.exists(path);
        let mut traces: Vec<String> = TRACES.iter().filter(exists).map(|path| (*path).to_owned()).collect();
        traces.extend(manifests::of_kubeadm(self.host.as_ref()));
        traces
    }

    async fn reset_on_demand(&self, job: &Job, feed: &Feed) -> Ended {
        let scrubber = Scrubber::new(&job.payload.scrub);
        if !self.host.has_program("kubeadm") {
            let message = "there is no kubeadm on this machine to reset it with";
            return Ended::Failed(Failure {
                clean: self.traces().is_empty(),
                ..Failure::untouched(Cause::KubeadmMissing, message)
            });
        }
        if self.reset(job, &scrubber, feed).await {
            return Ended::Succeeded(Seen::default());
        }
        if job.stop.is_cancelled() {
            return Ended::Stopped;
        }
        let message = format!("after `kubeadm reset -f` these are still there: {}", self.traces().join(", "));
        Ended::Failed(Failure::unclean(Cause::ResetFailed, message))
    }

    async fn upload_certs(&self, job: &Job, feed: &Feed) -> Ended {
        let scrubber = Scrubber::new(&job.payload.scrub);
        if let Err(diagnosis) = self.lay(&job.payload.files) {
            return Ended::Failed(Failure::untouched(diagnosis.cause, diagnosis.message));
        }
        let Some(config) = &job.payload.config_path else {
            return Ended::Failed(Failure::untouched(
                Cause::PayloadUnreadable,
                "the server sent no kubeadm configuration",
            ));
        };
        let limit = job.limit.unwrap_or(SHORT_LIMIT);
        match call::kubeadm(self.host.as_ref(), upload_certs(config), limit, &job.stop, &scrubber, feed).await {
            CallEnd::Done => Ended::Succeeded(Seen::default()),
            CallEnd::Stopped => Ended::Stopped,
            CallEnd::Failed(diagnosis) => Ended::Failed(Failure::untouched(diagnosis.cause, diagnosis.message)),
        }
    }

    async fn list_members(&self) -> Ended {
        match self.host.etcd_members(true).await {
            Ok(members) => Ended::Succeeded(seen(members)),
            Err(error) => Ended::Failed(Failure::untouched(Cause::EtcdUnhealthy, error.to_string())),
        }
    }
}

fn seen(members: EtcdMembers) -> Seen {
    Seen { members: Some(members), ..Seen::default() }
}

fn refuse(message: &str) -> Diagnosis {
    Diagnosis { cause: Cause::PayloadUnreadable, message: message.to_owned(), phase: None }
}

#[cfg(test)]
mod tests;
