//! Tests a verified update in a child process, and installs it only if it connects.
//!
//! The installed binary is therefore always one that has worked on this machine. Neither a revert nor the
//! recovery from a power cut depends on the update, a server or systemd.

use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::{Command, ExitCode, Stdio};
use std::time::Duration;

use muster_common::files;
use muster_model::Cause;
use tokio::time::{Instant, timeout};
use tokio_util::sync::CancellationToken;

use super::{exit_with_error, exit_with_message};
use crate::instruction::{JobKind, Key};
use crate::report::Failure;
use crate::session::error::Error;
use crate::session::journal::{Entry, JournalFile, State};
use crate::settings::{Build, Settings};

/// The exit code of an agent that has passed its trial. It is not 0, because a stopped agent exits with that.
pub(super) const PASSED: u8 = 10;
const TIMEOUT: Duration = Duration::from_secs(60);

/// Returns a command that repeats this process's arguments and environment, and with them its restrictions.
fn command(program: &Path) -> Command {
    let mut command = Command::new(program);
    command.args(std::env::args_os().skip(1)).stdin(Stdio::null());
    command
}

async fn passes_health_check(program: &Path) -> bool {
    let mut check = tokio::process::Command::new(program);
    let status = check.args(["virtual-ip", "check"]).stdin(Stdio::null()).kill_on_drop(true).status();
    timeout(TIMEOUT, status).await.is_ok_and(|status| status.is_ok_and(|it| it.success()))
}

async fn test_and_install(build: &Build) -> Result<(), String> {
    let mut trial = tokio::process::Command::from(command(&build.trial_path()));
    let child = trial.env("MUSTER_AGENT_TRIAL", "1").kill_on_drop(true).spawn();
    let mut child = child.map_err(|error| format!("does not start: {error}"))?;
    let Ok(status) = timeout(TIMEOUT, child.wait()).await else {
        // It may have exited in the meantime.
        drop(child.kill().await);
        return Err(format!("did not connect within {} s", TIMEOUT.as_secs()));
    };
    let status = status.map_err(|error| format!("cannot be observed: {error}"))?;
    if status.code() != Some(PASSED.into()) {
        return Err(format!("ended during its trial ({status})"));
    }
    // keepalived runs the installed binary, and gives up the virtual IP if it fails. While the node's API server is
    // down, the check proves nothing about the update, so that also ends the trial.
    if !passes_health_check(&build.trial_path()).await {
        return Err("fails the health check of the virtual IP".to_owned());
    }
    std::fs::rename(build.trial_path(), &build.path).map_err(|error| format!("cannot be installed: {error}"))
}

/// Runs the trial for `job`, and then executes whichever agent is installed. That agent reports the job's result.
pub(super) async fn run(settings: &Settings, job: Key, shutdown: &CancellationToken) -> ExitCode {
    let (build, started_at) = (&settings.build, Instant::now());
    // The new agent may leave a journal that this one cannot read.
    let file = JournalFile::in_dir(&settings.state_dir);
    let journal = file.load();
    tracing::info!("starting the trial of the new agent");
    let outcome = shutdown.run_until_cancelled(test_and_install(build)).await;
    // The next upgrade replaces a file that remains.
    drop(files::remove(&build.trial_path()));
    let Some(outcome) = outcome.filter(|_| !shutdown.is_cancelled()) else {
        return exit_with_message(0, "stopped; start the agent again to resume");
    };
    if let Err(why) = outcome {
        let message = format!("the new agent {why}, so {} runs again: see `journalctl -u muster-agent`", build.version);
        tracing::error!("{message}");
        let elapsed_ms = u64::try_from(started_at.elapsed().as_millis()).unwrap_or(u64::MAX);
        let state = State::Failed { failure: Failure::untouched(Cause::Unknown, message), elapsed_ms, reported: false };
        let saved = settings.save().map_err(Error::from).and_then(|()| Ok(journal?)).and_then(|mut journal| {
            journal.entries.insert(job, Entry { kind: JobKind::UpgradeAgent, state });
            Ok(file.save(&journal)?)
        });
        if let Err(error) = saved {
            return exit_with_error(&error);
        }
    }
    let error = command(&build.path).exec();
    exit_with_message(1, &format!("cannot run {}: {error}", build.path.display()))
}
