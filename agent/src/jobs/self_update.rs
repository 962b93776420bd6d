//! The job `upgrade-agent`, which downloads and verifies a release. It is the same on simulated machines.
//!
//! The job runs twice: in the old agent until the trial, and in the new one, which reports its success.

use std::cmp::Ordering;
use std::fs;

use muster_common::files;
use muster_model::Cause;
use muster_model::agent_release::{self, BINARY, BYTES_MAX, SIGNATURE, Statement};
use muster_model::maintenance::upgrade::Target;

use super::deadline::Deadline;
use super::{Job, JobEvent, JobReporter, artifact, done, failed, write_failure};
use crate::host::RealHost;
use crate::report::{JobResult, Progress};
use crate::settings::Settings;

fn refused(why: &str) -> JobResult {
    failed(Cause::UnsupportedVersion, format!("the release is refused: {why}"))
}

/// Stages the update and asks the session to end, unless this agent is that update.
pub(crate) async fn run(settings: &Settings, job: &Job, reporter: &JobReporter) -> JobResult {
    let Some(target) = job.argument.update_target() else { return JobResult::Failed(job.wrong_argument()) };
    let build = &settings.build;
    match agent_release::compare(&target.version, &build.version) {
        Some(Ordering::Equal) => {
            // Otherwise a power cut could undo the rename after the success was reported.
            return match files::sync_directory(files::parent_dir(&build.path)) {
                Ok(()) => JobResult::Succeeded(done(format!("runs agent {}", build.version))),
                Err(error) => write_failure(BINARY)(error),
            };
        }
        Some(Ordering::Greater) => {}
        Some(Ordering::Less) | None => return refused(&format!("it is not newer than {}", build.version)),
    }
    if let Some(why) = settings.self_update().refusal() {
        return refused(why);
    }
    let staging = Box::pin(stage(settings, target, job, reporter));
    let staged = Deadline::of(job, reporter).interrupt("downloading the agent", staging).await;
    if staged != Err(JobResult::Stopped) {
        // The next download verifies what remains.
        drop(files::remove_all(&job.state_dir.join(DIRECTORY)));
    }
    if let Err(outcome) = staged {
        return outcome;
    }
    reporter.progress(Progress::Phase("trial".to_owned()));
    drop(reporter.events.send(JobEvent::UpdateStaged(job.key.clone())).await);
    job.stop.cancelled().await;
    JobResult::Stopped
}

/// The directory of the downloads, in the agent's state directory. Its files are not executable.
const DIRECTORY: &str = "update";

async fn stage(settings: &Settings, target: &Target, job: &Job, reporter: &JobReporter) -> Result<(), JobResult> {
    let (signature, binary) =
        (fetch(SIGNATURE, target, job, reporter).await?, fetch(BINARY, target, job, reporter).await?);
    let expected = Statement { version: target.version.clone(), architecture: std::env::consts::ARCH.to_owned() };
    let verified = expected.verify(&binary, &String::from_utf8_lossy(&signature), &settings.build.release_keys);
    verified.map_err(|why| refused(&why))?;
    let path = settings.build.trial_path();
    files::replace(&path, 0o755, &binary).map_err(write_failure(&path.to_string_lossy()))
}

async fn fetch(name: &str, target: &Target, job: &Job, reporter: &JobReporter) -> Result<Vec<u8>, JobResult> {
    let file = target.files.iter().find(|file| file.name == name && file.size <= BYTES_MAX);
    let file = file.ok_or_else(|| refused(&format!("{name} is missing, or larger than {} MiB", BYTES_MAX >> 20)))?;
    let path = std::path::absolute(job.state_dir.join(DIRECTORY).join(name)).map_err(write_failure(name))?;
    let (host, path) = (RealHost::new("/".into(), "", String::new()), path.to_string_lossy());
    Box::pin(artifact::download(&host, file, &path, &job.stop, reporter)).await?;
    fs::read(&*path).map_err(|error| failed(Cause::FilesNotWritten, format!("cannot read {path}: {error}")))
}

#[cfg(test)]
mod tests {
    use muster_model::{JobArgument, JobKind};
    use tokio_util::sync::CancellationToken;

    use super::*;
    use crate::instruction::{Key, Mode, Payload};
    use crate::settings::Build;

    /// The CLI and the state machine ask for none of these, but a compromised server could.
    #[tokio::test]
    async fn agent_enforces_its_own_rules_before_any_download() {
        let directory = tempfile::tempdir().unwrap();
        let (own, packaged) = (directory.path().join(BINARY), "/usr/bin/muster-agent".into());
        let pin = format!("sha256:{}", "a".repeat(64)).parse().unwrap();
        let base = Settings::new(Vec::new(), pin, directory.path().into());
        for (version, keys, path, no_self_update, expected) in [
            ("0.1.9", "key", &own, false, "not newer"),
            ("latest", "key", &own, false, "not newer"),
            ("0.3.0", "", &own, false, "without a release key"),
            ("0.3.0", "key", &packaged, false, "a package owns"),
            ("0.3.0", "key", &own, true, "opted out"),
            ("0.3.0", "key", &own, false, "minisig is missing"),
        ] {
            let build = Build { version: "0.2.0".into(), release_keys: keys.into(), path: path.clone() };
            let job = Job {
                key: Key { attempt: 1, step: "job-1".into() },
                kind: JobKind::UpgradeAgent,
                argument: JobArgument::Update(Box::new(Target { version: version.into(), ..Target::default() })),
                mode: Mode::Fresh,
                state_dir: directory.path().into(),
                node_name: String::new(),
                kubernetes_version: String::new(),
                payload: Payload::default(),
                config_path: None,
                limit: None,
                stop: CancellationToken::new(),
            };
            let reporter = JobReporter::new(job.key.clone(), tokio::sync::mpsc::channel(1).0);
            let outcome = run(&Settings { no_self_update, build, ..base.clone() }, &job, &reporter).await;
            assert!(matches!(&outcome, JobResult::Failed(it) if it.message.contains(expected)), "{outcome:?}");
        }
    }
}
