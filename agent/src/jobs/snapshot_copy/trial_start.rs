//! The trial start, in which `prepare-update` runs the new API server on a copy of the live etcd. See
//! docs/concepts/trial-start.md.
//!
//! A false failure would block every rollout, so the job fails only if nothing but the change explains the error.

use std::time::Duration;

use futures_util::future::join;
use muster_model::Cause;
use muster_model::maintenance::trial_start::{FAILED, PHASE, TrialStart};
use serde_json::Value;
use tokio::time::{Instant, sleep, timeout};
use tokio_util::sync::CancellationToken;

use super::containers::Runtime;
use super::limits::Limits;
use super::{ApiServerSettings, CopyError, ROOT, SNAPSHOT, SnapshotCopy, flags, remove, start};
use crate::clients::api::items;
use crate::host::Host;
use crate::host::static_pods::{API, PODS, Pod};
use crate::instruction::Mode;
use crate::jobs::configuration::manifest;
use crate::jobs::kubeadm::Kubeadm;
use crate::jobs::kubeadm::certificates::PKI;
use crate::jobs::update::Upgrade;
use crate::jobs::update::change::Change;
use crate::jobs::{Job, JobReporter, etcd_backup, failed};
use crate::report::{JobResult, Observations};

/// The reason why a trial start has ended early for other work.
pub(crate) const PREEMPTED: &str = "another job needs the machine";
/// The directory that holds the files of the new API server.
const NEW_FILES: &str = "/var/lib/muster-copy/trial";
/// The time limit for the start of etcd, and again for the two API servers, each of which may take 4 minutes.
const TIME_LIMIT: Duration = Duration::from_secs(10 * 60);
/// The interval between checks that the live control plane still runs.
const WATCH_INTERVAL: Duration = Duration::from_secs(1);
/// The parts of errors that the isolation or the limits of a copy can cause: Go's for connections, and those for waits.
const ISOLATION_ERRORS: [&str; 8] = [
    "dial tcp",
    "dial udp",
    "dial unix",
    "network is unreachable",
    "connection refused",
    "context deadline exceeded",
    "timed out waiting",
    "read-only file system",
];

/// Returns the failure of a job whose new API server has failed with `error`.
pub(crate) fn rejected(error: &str) -> JobResult {
    failed(Cause::InvalidConfiguration, format!("{FAILED}{error}"))
}

/// The trial start of one job. It runs beside the job's other steps.
struct Trial<'a> {
    upgrade: &'a Upgrade<'a>,
    /// Cancelled once the other steps have succeeded, so that the machine has the new image.
    prepared: CancellationToken,
    /// Cancelled once they have ended without a change to try.
    abandoned: CancellationToken,
}

impl Kubeadm {
    /// Runs a `prepare-update` job with a trial start.
    pub(crate) async fn prepare_with_trial_start(&self, job: &Job, reporter: &JobReporter) -> JobResult {
        let upgrade = match Upgrade::for_target(self, job, reporter) {
            Ok(upgrade) => upgrade,
            Err(refused) => return refused,
        };
        let trial =
            Trial { upgrade: &upgrade, prepared: CancellationToken::new(), abandoned: CancellationToken::new() };
        let prepare = async {
            let outcome = Box::pin(upgrade.execute()).await;
            let is_planned = outcome.is_ok() && upgrade.control_plane_change.get().is_some();
            if is_planned {
                trial.prepared.cancel()
            } else {
                trial.abandoned.cancel()
            }
            outcome
        };
        let (outcome, tried) = join(Box::pin(prepare), Box::pin(trial.run())).await;
        Box::pin(upgrade.conclude(outcome.and_then(|seen| trial.conclude(seen, tried)))).await
    }
}

impl Trial<'_> {
    fn log(&self, text: &str) {
        self.upgrade.reporter.line(format!("[{PHASE}] {}", self.upgrade.scrubber.foreign_line(text)));
    }

    /// Adds the result of [`Self::run`] to that of the job's other steps.
    fn conclude(&self, seen: Observations, tried: Option<Result<(), CopyError>>) -> Result<Observations, JobResult> {
        let Upgrade { job, scrubber, .. } = self.upgrade;
        let result = match tried {
            None => return Ok(seen),
            Some(Ok(())) => TrialStart::Passed,
            Some(Err(CopyError::Failed(error))) => return Err(rejected(&scrubber.foreign_line(&error))),
            Some(Err(_)) if job.stop.is_cancelled() && !self.upgrade.deadline().has_passed() => {
                return Err(JobResult::Stopped);
            }
            Some(Err(CopyError::Skipped(why))) => TrialStart::Inconclusive(scrubber.foreign_line(&why)),
        };
        Ok(Observations { summary: result.append_to(&seen.summary), ..seen })
    }

    /// Tries the change once it is planned, and removes the copy. Returns `None` if the API server does not change.
    async fn run(&self) -> Option<Result<(), CopyError>> {
        let Upgrade { kubeadm, job, reporter, .. } = *self.upgrade;
        let skipped = |why: &str| Err(CopyError::Skipped(why.to_owned()));
        let Some(change) = self.abandoned.run_until_cancelled(self.upgrade.control_plane_change.wait()).await else {
            return Some(skipped("kubeadm cannot render the new manifest in advance"));
        };
        if !change.pods.contains(&API) {
            return None;
        } else if job.mode != Mode::Fresh {
            // The copy may be what made the machine restart.
            return Some(skipped("the agent or its machine restarted during the job"));
        }
        let _running = kubeadm.snapshot_copy.lock().await;
        let (host, runtime) = (kubeadm.host.as_ref(), Runtime::of(kubeadm).await);
        let outcome = tokio::select! {
            biased;
            () = self.abandoned.cancelled() => skipped("the update cannot be prepared"),
            () = job.stop.cancelled() => skipped("the job has exceeded its timeout"),
            () = reporter.preempted() => skipped(PREEMPTED),
            name = Box::pin(await_stopped_pod(host)) => skipped(&format!("{name} is not running on this machine")),
            outcome = Box::pin(self.start_and_try(change, &runtime)) => outcome,
        };
        if let Err(why) = Box::pin(remove(host, &runtime)).await {
            self.log(&format!("warning: {why}"));
        }
        Some(outcome)
    }

    /// Starts the copy's etcd while the job still downloads, and then the API server.
    async fn start_and_try(&self, change: &Change, runtime: &Runtime) -> Result<(), CopyError> {
        let minutes = TIME_LIMIT.as_secs() / 60;
        let late = |what: &str| CopyError::Skipped(format!("{what} has exceeded its time limit of {minutes} min"));
        let started_at = Instant::now();
        let started = timeout(TIME_LIMIT, Box::pin(self.start_etcd(runtime))).await;
        let copy = started.map_err(|_| late("the start of etcd"))?.map_err(CopyError::inconclusive)?;
        self.log(&format!("etcd serves a new snapshot after {:.1} s", started_at.elapsed().as_secs_f32()));
        self.prepared.cancelled().await;
        tokio::select! {
            biased;
            error = copy.etcd.exited() => Err(error.inconclusive()),
            tried = timeout(TIME_LIMIT, Box::pin(self.try_change(&copy, change))) => {
                tried.map_err(|_| late("the start of kube-apiserver"))?
            }
        }
    }

    async fn start_etcd<'a>(&'a self, runtime: &'a Runtime) -> Result<SnapshotCopy<'a>, CopyError> {
        let Upgrade { kubeadm, host, job, reporter, .. } = *self.upgrade;
        Box::pin(remove(host, runtime)).await.map_err(CopyError::Skipped)?;
        let report = host.etcd_report().await.map_err(|error| CopyError::Skipped(error.to_string()))?;
        let bytes = report.members.iter().flat_map(|member| &member.status).map(|status| status.db_bytes).max();
        let limits = Limits::of_machine(host, bytes.unwrap_or_default()).map_err(CopyError::Skipped)?;
        host.make_private_dir(ROOT)?;
        let snapshot = Box::pin(etcd_backup::take_locally(host, &job.node_name, &host.real_path(SNAPSHOT))).await;
        let snapshot = snapshot.map_err(|failure| CopyError::Skipped(failure.message))?;
        let etcd = Box::pin(start::etcd(kubeadm, runtime, reporter, &snapshot, limits)).await?;
        Ok(SnapshotCopy { kubeadm, job, reporter, runtime, limits, etcd })
    }

    /// Starts the API server that `change` leads to. If that fails, starts the current one for comparison.
    async fn try_change(&self, copy: &SnapshotCopy<'_>, change: &Change) -> Result<(), CopyError> {
        let (host, started_at) = (self.upgrade.host, Instant::now());
        let settings = new_settings(host, change)?;
        let error = match Box::pin(copy.start_api_server(&settings)).await {
            Ok(_) => {
                self.log(&format!("the new API server is ready after {:.1} s", started_at.elapsed().as_secs_f32()));
                return Ok(());
            }
            Err(CopyError::Failed(error)) => error,
            Err(skipped) => return Err(skipped),
        };
        self.log(&format!("the new API server has failed: {error}"));
        let is_left_out = |path: &str| {
            let exists = change.files.get(path).map_or_else(|| host.exists(path), Option::is_some);
            exists && !host.exists(&format!("{NEW_FILES}{path}"))
        };
        if let Some(need) = unmet_need(&settings.pod, &error, is_left_out) {
            return Err(CopyError::Skipped(format!("the new API server may need {need}, which a copy lacks: {error}")));
        }
        let current = copy.settings().map_err(CopyError::inconclusive)?;
        match Box::pin(copy.start_api_server(&current)).await {
            Ok(_) => Err(CopyError::Failed(error)),
            Err(CopyError::Failed(why) | CopyError::Skipped(why)) => {
                Err(CopyError::Skipped(format!("the current API server fails on the snapshot too: {why}")))
            }
        }
    }
}

impl CopyError {
    /// Converts an error that the change cannot have caused.
    fn inconclusive(self) -> Self {
        let (Self::Failed(why) | Self::Skipped(why)) = self;
        Self::Skipped(why)
    }
}

/// Returns one of the machine's static Pods that has no process.
fn stopped_pod(host: &dyn Host) -> Option<Pod> {
    let running = host.pod_processes(&PODS.map(|pod| pod.name));
    PODS.into_iter().find(|pod| host.exists(&pod.manifest()) && running.iter().all(|it| it.program != pod.name))
}

/// Waits until one of the machine's static Pods has no process, and returns its name. A repair may then be due.
async fn await_stopped_pod(host: &dyn Host) -> &'static str {
    loop {
        match stopped_pod(host) {
            Some(pod) => return pod.name,
            None => sleep(WATCH_INTERVAL).await,
        }
    }
}

/// Writes the files that the API server reads after `change` to [`NEW_FILES`], and returns its settings.
fn new_settings(host: &dyn Host, change: &Change) -> Result<ApiServerSettings, CopyError> {
    let pod = manifest::parse(&String::from_utf8_lossy(&change.read(host, &API.manifest()).unwrap_or_default()));
    let mut files = etcd_backup::files_named_by(host, &pod, &change.files).map_err(CopyError::Skipped)?;
    files.retain(|path, _| start::LIVE_KEYS.iter().all(|key| *path != format!("{PKI}/{key}")));
    for (path, file) in &files {
        host.write_atomic(&format!("{NEW_FILES}{path}"), file.mode, &file.content)?;
    }
    Ok(ApiServerSettings { pod, files: NEW_FILES.to_owned() })
}

/// Returns what the API server of `pod` has on the machine but not in a copy, if that may explain its `error`.
/// `is_left_out` tells whether a path on the machine has no counterpart in the copy.
fn unmet_need(pod: &Value, error: &str, is_left_out: impl Fn(&str) -> bool) -> Option<String> {
    let (spec, container) = (&pod["spec"], flags::container(pod, API));
    let words = error.split(|c: char| c.is_whitespace() || "\"'\\:,".contains(c));
    let mut paths = words.filter(|word| word.starts_with('/'));
    let has_helpers = items(&spec["containers"]).len() > 1 || !items(&spec["initContainers"]).is_empty();
    let mut command = items(&container["command"]).iter().chain(items(&container["args"])).filter_map(Value::as_str);
    if ISOLATION_ERRORS.iter().any(|part| error.contains(part)) {
        Some("the network or other resources".to_owned())
    } else if let Some(path) = paths.find(|path| manifest::path_on_host(pod, path).is_some_and(|it| is_left_out(&it))) {
        Some(path.to_owned())
    } else if has_helpers && error.contains("no such file or directory") {
        Some("a file of its Pod's other containers".to_owned())
    } else {
        command.any(|word| word.contains("$(")).then(|| "the variables in its flags".to_owned())
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::host::RealHost;
    use crate::jobs::configuration::Scope;

    fn pod(flags: &[&str]) -> Value {
        let command = [&["kube-apiserver"], flags].concat();
        let mounts = json!([{ "name": "a", "mountPath": "/etc" }]);
        json!({ "spec": {
            "containers": [{ "name": "kube-apiserver", "command": command, "volumeMounts": mounts }],
            "volumes": [{ "name": "a", "hostPath": { "path": "/etc" } }],
        } })
    }

    #[test]
    fn only_an_error_that_the_copy_cannot_explain_counts_against_the_change() {
        let need =
            |flags: &[&str], error: &str| unmet_need(&pod(flags), error, |path| path == "/etc/ssl/ca-bundle.crt");
        assert_eq!(need(&[], "Error: unrecognized feature gate: PodDisruptionConditions"), None);
        assert_eq!(need(&[], "open /etc/typo.yaml: no such file or directory"), None);
        let left_out = need(&[], "open /etc/ssl/ca-bundle.crt: no such file or directory");
        assert_eq!(left_out.as_deref(), Some("/etc/ssl/ca-bundle.crt"));
        assert!(
            need(&[], r#"Get "https://192.0.2.9/": dial tcp 192.0.2.9:443: connect: network is unreachable"#).is_some()
        );
        assert!(need(&["--v=$(LEVEL)"], r#"Error: invalid argument "$(LEVEL)""#).is_some());
    }

    #[test]
    fn new_api_server_gets_the_files_of_the_change_and_no_signing_key_of_the_cluster() {
        let root = tempfile::tempdir().unwrap();
        let host = RealHost::new(root.path().to_owned(), "", String::new());
        let paths = ["/etc/kept", "/etc/changed", "/etc/added", "/etc/deleted", "/etc/kubernetes/pki/sa.key"];
        for path in paths.into_iter().filter(|path| *path != "/etc/added") {
            host.write_atomic(path, 0o600, b"old").unwrap();
        }
        let flags = paths.map(|path| format!("--file={path}"));
        let mut change = Change::keeping_baseline(&host, Scope::ControlPlane);
        change.write(&API.manifest(), 0o600, pod(&flags.each_ref().map(String::as_str)).to_string().as_bytes());
        change.write("/etc/changed", 0o600, b"new");
        change.write("/etc/added", 0o600, b"new");
        change.files.insert("/etc/deleted".to_owned(), None);

        let settings = new_settings(&host, &change).unwrap();
        let content =
            |path: &str| String::from_utf8(host.read(&format!("{}{path}", settings.files)).unwrap_or_default());
        assert_eq!(paths.map(|path| content(path).unwrap()), ["old", "new", "new", "", ""]);
        assert_eq!(host.read("/etc/changed").unwrap(), b"old");
    }
}
