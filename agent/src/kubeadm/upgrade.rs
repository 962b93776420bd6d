//! The 4 jobs that upgrade Kubernetes on a machine. See docs/upgrade-machine.md for their behaviour
//! and docs/decisions/0020-static-pods-are-exchanged-together.md for the rationale.
//!
//! [`programs`] and [`images`] fetch binaries and images. [`control_plane`] and [`kubelet`]
//! implement the upgrades. [`restart`] and [`notes`] make them safe to interrupt.

mod control_plane;
mod download_limit;
mod images;
mod kubelet;
mod notes;
mod packages;
mod programs;
mod render;
mod restart;
#[cfg(test)]
mod tests;

use std::io;
use std::time::Duration;

use muster_cluster::release::Numbers;
use muster_cluster::upgrade::Target;
use serde_json::Value;
use tokio::time::{Instant, sleep};

use super::call::{self, CallEnd};
use super::preflight::{join_phases, output};
use super::{Cause, Kubeadm, Scrubber, diagnose, logs};
use crate::api::{self, Request};
use crate::executor::{Feed, Job};
use crate::host::{Call, Exit, Host};
use crate::instruction::JobKind;
use crate::preflight::Standing;
use crate::report::{Ended, Failure, Progress, Seen};

use notes::{KUBELET_FILES, STAGE};

/// The minimum and maximum polling interval. It grows with the wait, because a whole upgrade wave
/// may be polling the API.
const LOOK_AGAIN: (Duration, Duration) = (Duration::from_millis(500), Duration::from_secs(5));
/// How long to tolerate an outage caused by another control-plane node's restart.
const AWAY_LIMIT: Duration = Duration::from_secs(90);
/// The timeout for static Pods or a Node to become ready again. It matches kubeadm's.
const BACK_LIMIT: Duration = Duration::from_secs(5 * 60);
/// The timeout for a download, a package manager or `kubeadm upgrade`.
const PROGRAM_LIMIT: Duration = Duration::from_secs(40 * 60);
/// The maximum number of attempts at `kubeadm upgrade` or an image pull.
const TRIES: u32 = 5;
/// The delay between attempts.
const TRY_AGAIN: Duration = Duration::from_secs(3);

/// The context of a running upgrade job.
struct Upgrade<'a> {
    kubeadm: &'a Kubeadm,
    host: &'a dyn Host,
    job: &'a Job,
    feed: &'a Feed,
    scrubber: Scrubber,
    target: Target,
    /// The job's start time in Unix milliseconds. Logs are read from this time on.
    began_ms: u64,
}

fn failed(cause: Cause, message: impl Into<String>) -> Ended {
    Ended::Failed(Failure::untouched(cause, message))
}

/// Returns a `map_err` closure that converts a write error for `path` into a job failure.
fn unwritten(path: &str) -> impl Fn(io::Error) -> Ended {
    move |error| {
        let cause = if error.kind() == io::ErrorKind::StorageFull { Cause::DiskFull } else { Cause::FilesNotWritten };
        failed(cause, format!("cannot write {path}: {error}"))
    }
}

/// Transforms the message of `ended` with `words` if it is a failure.
fn reworded(ended: Ended, words: impl FnOnce(String) -> String) -> Ended {
    match ended {
        Ended::Failed(failure) => failed(failure.cause, words(failure.message)),
        other => other,
    }
}

fn done(summary: String) -> Seen {
    Seen { summary, ..Seen::default() }
}

/// Checks whether a string from the server is safe to use in a path or as a command argument.
fn is_plain(word: &str) -> bool {
    word.starts_with(|c: char| c.is_ascii_alphanumeric())
        && word.bytes().all(|c| c.is_ascii_alphanumeric() || b"._+-".contains(&c))
}

fn parse(argument: &str) -> Result<Target, String> {
    let target: Target = serde_json::from_str(argument).map_err(|error| error.to_string())?;
    let is_version = |text: &str| is_plain(text) && Numbers::of(text).is_some();
    if !is_version(&target.version) || !(target.etcd_tag.is_empty() || is_version(&target.etcd_tag)) {
        return Err("expected a version such as v1.34.3".to_owned());
    }
    let unfit = target.files.iter().find(|file| {
        let is_place = ["http://", "https://", "/"].iter().any(|start| file.url.starts_with(start));
        !(is_plain(&file.name) && is_place && hex::decode(&file.sha256).is_ok_and(|digest| digest.len() == 32))
    });
    match unfit {
        Some(file) => Err(format!("the file {:?} needs a plain name, a URL or a path, and a SHA-256", file.name)),
        None => Ok(target),
    }
}

/// Cleans up after an interrupted upgrade job: restores files, deletes a partial download and
/// starts a stopped kubelet. Needs no server connection.
pub(super) async fn take_over(host: &dyn Host) {
    if let Err(error) = notes::put_back_kubelet_files(host) {
        tracing::error!(%error, "cannot restore files after an interrupted upgrade");
    }
    if host.exists(programs::PARTIAL)
        && let Err(error) = host.remove(programs::PARTIAL)
    {
        tracing::error!(%error, "an interrupted download could not be removed");
    }
    if let Err(error) = restart::take_over(host).await {
        tracing::error!(%error, "cannot start the kubelet that an interrupted upgrade stopped");
    }
}

impl Kubeadm {
    /// Runs one of the 4 upgrade jobs. The job's argument is a JSON [`Target`].
    pub(super) async fn upgrade(&self, job: &Job, feed: &Feed) -> Ended {
        let target = match parse(&job.argument) {
            Ok(target) => target,
            Err(why) => return failed(Cause::PayloadUnreadable, format!("invalid upgrade request: {why}")),
        };
        let (host, scrubber) = (self.host.as_ref(), Scrubber::new(&job.payload.scrub));
        let upgrade = Upgrade { kubeadm: self, host, job, feed, scrubber, target, began_ms: host.unix_ms() };
        let ended = upgrade.execute().await;
        if job.kind != JobKind::FetchPrograms && ended != Err(Ended::Stopped) {
            // The server uses the versions in this report to start the next job.
            feed.inspected(Box::pin(self.preflight(Standing { joined: true, begun: true })).await).await;
        }
        ended.map_or_else(|ended| ended, Ended::Succeeded)
    }
}

impl Upgrade<'_> {
    async fn execute(&self) -> Result<Seen, Ended> {
        // The agent's own preflight checks also run kubeadm briefly.
        let began = Instant::now();
        while self.kubeadm.is_at_work() {
            self.pause(began, AWAY_LIMIT, Cause::Interrupted, "another kubeadm process is running on this machine")
                .await?;
        }
        take_over(self.host).await;
        self.open_stage()?;
        if self.job.kind != JobKind::FetchPrograms {
            Box::pin(self.restart_what_is_left()).await?;
        }
        self.note_folders()?;
        let ended = match self.job.kind {
            JobKind::FetchPrograms => Box::pin(self.fetch()).await,
            JobKind::UpgradeEtcd => Box::pin(self.upgrade_etcd()).await,
            JobKind::UpgradeControlPlane => Box::pin(self.upgrade_control_plane()).await,
            _ => Box::pin(self.upgrade_kubelet()).await,
        };
        if ended != Err(Ended::Stopped) {
            self.clean_up(ended.is_ok());
        }
        ended
    }

    /// Runs the `fetch-programs` job, which downloads the target version's binaries and images.
    async fn fetch(&self) -> Result<Seen, Ended> {
        self.phase("fetch");
        self.check_machine()?;
        self.get(&programs::ALL).await?;
        self.check_kubelet().await?;
        let cluster = self.cluster_configuration().await?;
        if self.target.control_plane {
            self.render(&cluster).await?;
        }
        let mut images = self.images_of_target(&cluster, &self.left_out().await?).await?;
        images.extend(self.image_of_etcd_step());
        self.get_images(&images).await?;
        Ok(done(format!("fetched the binaries and {} images for {}", images.len(), self.target.version)))
    }

    /// Checks the prerequisites of the later upgrade jobs on this machine.
    fn check_machine(&self) -> Result<(), Ended> {
        let patches = &self.target.patches;
        if !patches.is_empty() && !self.host.exists(patches) {
            let message = format!("the kubeadm patches directory {patches} is missing: restore it");
            return Err(failed(Cause::InvalidConfiguration, message));
        }
        if !self.host.has_program("systemctl") {
            let message = "the agent needs systemctl to restart the kubelet: upgrade this machine manually";
            return Err(failed(Cause::PreflightFailed, message));
        }
        self.check_processes_are_seen()
    }

    fn phase(&self, word: &str) {
        self.feed.progress(Progress::Phase(word.to_owned()));
    }

    /// Sleeps for one polling interval. Fails with `problem` once `limit` has elapsed since
    /// `began`.
    async fn pause(&self, began: Instant, limit: Duration, cause: Cause, problem: &str) -> Result<(), Ended> {
        if began.elapsed() >= limit {
            return Err(failed(cause, format!("after {} s: {problem}", limit.as_secs())));
        }
        let moment = (began.elapsed() / 20).clamp(LOOK_AGAIN.0, LOOK_AGAIN.1);
        self.job.stop.run_until_cancelled(sleep(moment)).await.ok_or(Ended::Stopped)
    }

    /// Appends the relevant log excerpts to `ended` if it is a failure.
    async fn explained(&self, ended: Ended) -> Ended {
        let Ended::Failed(failure) = ended else { return ended };
        let scrubber = &self.scrubber;
        failed(failure.cause, logs::explain(self.host, (&failure.message, 0), self.began_ms, scrubber, self.feed).await)
    }

    /// Runs `program` and returns its stdout. On failure only the error line is reported, because
    /// other output may contain secrets from patches or a mirror's URL.
    async fn run(&self, program: &'static str, arguments: &[&str]) -> Result<Vec<String>, Ended> {
        let owned = arguments.iter().map(|argument| (*argument).to_owned()).collect();
        let call = Call { program, arguments: owned, stdin: None, limit: PROGRAM_LIMIT, stop: self.job.stop.clone() };
        let output = self.host.run(call, &mut |_| {}).await;
        let output = output.map_err(|error| failed(Cause::Unknown, format!("{program} could not be run: {error}")))?;
        match output.exit {
            Exit::Code(Some(0)) => Ok(output.stdout),
            Exit::Stopped => Err(Ended::Stopped),
            Exit::TimedOut => Err(failed(Cause::TimedOut, format!("{program} timed out and was killed"))),
            Exit::Code(_) => {
                let mut lines: Vec<_> = output.lines.iter().map(|it| self.scrubber.foreign_line(it)).collect();
                lines.retain(|line| !line.trim().is_empty() && !line.starts_with("To see the stack trace"));
                let found = diagnose(lines.iter().map(String::as_str)).map(|found| (found.cause, found.message));
                let (cause, message) = found.unwrap_or_else(|| (Cause::Unknown, lines.pop().unwrap_or_default()));
                Err(failed(cause, message))
            }
        }
    }

    /// Sends an API request, retrying failures until a timeout. Returns `None` if the object does
    /// not exist.
    async fn request(&self, request: &Request) -> Result<Option<Value>, Ended> {
        let kubeconfig = if self.target.control_plane { api::ADMIN } else { api::KUBELET };
        let began = Instant::now();
        loop {
            let response = self.job.stop.run_until_cancelled(api::call(self.host, kubeconfig, request)).await;
            match response.ok_or(Ended::Stopped)? {
                Ok(object) => return Ok(object),
                Err(failure) => self.pause(began, AWAY_LIMIT, failure.cause, &failure.message).await?,
            }
        }
    }

    /// Sends an API request for an object that must exist.
    async fn request_existing(&self, request: &Request) -> Result<Value, Ended> {
        let missing = || failed(Cause::InvalidConfiguration, format!("the cluster has no {}", request.path));
        self.request(request).await?.ok_or_else(missing)
    }

    /// Returns the phases of `kubeadm upgrade apply` or `kubeadm upgrade node` in the installed
    /// kubeadm.
    async fn phases(&self, command: &str) -> Vec<String> {
        join_phases(&output(self.host, "kubeadm", &["upgrade", command, "--help"]).await)
    }

    /// Runs `kubeadm upgrade` with the machine's patches, skipping the `skipped` phases. Backs up
    /// the kubelet's files first, because kubeadm overwrites them in place.
    async fn kubeadm_upgrade(&self, words: &[&str], skipped: &[String]) -> Result<(), Ended> {
        let mut arguments: Vec<String> = ["upgrade"].iter().chain(words).map(|word| (*word).to_owned()).collect();
        arguments.extend((!skipped.is_empty()).then(|| format!("--skip-phases={}", skipped.join(","))));
        arguments.extend((!self.target.patches.is_empty()).then(|| format!("--patches={}", self.target.patches)));
        notes::save_old_settings(self.host).map_err(unwritten(STAGE))?;
        let (began, mut tries) = (Instant::now(), 0);
        loop {
            self.keep_socket().await?;
            notes::save_kubelet_files(self.host).map_err(unwritten(KUBELET_FILES))?;
            let (stop, scrubber) = (&self.job.stop, &self.scrubber);
            let end = call::kubeadm(self.host, arguments.clone(), PROGRAM_LIMIT, stop, scrubber, self.feed).await;
            if end == CallEnd::Done {
                return notes::keep_kubelet_files(self.host).map_err(unwritten(KUBELET_FILES));
            }
            notes::put_back_kubelet_files(self.host).map_err(unwritten("the kubelet's files"))?;
            let CallEnd::Failed(found) = end else { return Err(Ended::Stopped) };
            tries += 1;
            if tries == TRIES || began.elapsed() >= AWAY_LIMIT {
                return Err(failed(found.cause, found.message));
            }
            stop.run_until_cancelled(sleep(TRY_AGAIN)).await.ok_or(Ended::Stopped)?;
        }
    }
}
