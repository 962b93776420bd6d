//! Runs one kubeadm command, streams its redacted output and phases, and diagnoses a failure.

use std::io;
use std::time::Duration;

use muster_model::Cause;
use tokio_util::sync::CancellationToken;

use super::cause::{self, Diagnosis, diagnose};
use super::output::phase_of;
use super::scrub::Scrubber;
use crate::host::{Call, Exit, Host};
use crate::jobs::{JobReporter, failed};
use crate::report::{JobResult, Progress};

/// The outcome of a kubeadm command.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum CallOutcome {
    /// kubeadm exited with code 0.
    Done,
    /// kubeadm failed, timed out or could not be started.
    Failed(Diagnosis),
    /// The agent is shutting down.
    Stopped,
}

/// Runs kubeadm with `arguments` and the timeout `limit`, sending redacted output and phase
/// progress to `reporter`.
pub(crate) async fn kubeadm(
    host: &dyn Host,
    arguments: Vec<String>,
    limit: Duration,
    stop: &CancellationToken,
    scrubber: &Scrubber,
    reporter: &JobReporter,
) -> CallOutcome {
    reporter.line(format!("$ kubeadm {}", arguments.join(" ")));
    let call = Call { program: "kubeadm", arguments, stdin: None, limit, stop: stop.clone() };
    let mut phase = None;
    let outcome = host
        .run(call, &mut |line| {
            let line = scrubber.line(line);
            if let Some(word) = phase_of(&line) {
                phase = Some(word.to_owned());
                reporter.progress(Progress::Phase(word.to_owned()));
            }
            reporter.line(line);
        })
        .await;
    let output = match outcome {
        Ok(output) => output,
        Err(error) => return CallOutcome::Failed(diagnose_spawn_error(&error)),
    };
    match output.exit {
        Exit::Code(Some(0)) => CallOutcome::Done,
        Exit::Stopped => CallOutcome::Stopped,
        Exit::TimedOut => CallOutcome::Failed(diagnose_timeout(limit, phase)),
        Exit::Code(code) => {
            let lines: Vec<String> = output.lines.iter().map(|line| scrubber.line(line)).collect();
            let found = diagnose(lines.iter().map(String::as_str));
            let last = output.error_line().map(|line| scrubber.line(line)).unwrap_or_default();
            CallOutcome::Failed(found.unwrap_or_else(|| diagnose_unrecognised_exit(code, &last, phase)))
        }
    }
}

fn diagnose_spawn_error(error: &io::Error) -> Diagnosis {
    let cause = if error.kind() == io::ErrorKind::NotFound { Cause::KubeadmMissing } else { Cause::Unknown };
    Diagnosis { cause, message: format!("kubeadm could not be run: {error}"), phase: None }
}

fn diagnose_timeout(limit: Duration, phase: Option<String>) -> Diagnosis {
    let at = phase.as_deref().unwrap_or("its start");
    Diagnosis {
        cause: Cause::TimedOut,
        message: format!("kubeadm timed out after {} s, at {at}", limit.as_secs()),
        // kubeadm may have been writing files in any phase, so the machine counts as modified.
        phase: Some(at.to_owned()),
    }
}

fn diagnose_unrecognised_exit(code: Option<i32>, last: &str, phase: Option<String>) -> Diagnosis {
    let how = code.map_or_else(|| "was killed by a signal".to_owned(), |code| format!("exited with code {code}"));
    Diagnosis {
        cause: cause::cause_from_message(last),
        message: format!("kubeadm {how} without a recognised error; last line: {last}"),
        phase: Some(phase.unwrap_or_else(|| "unknown".to_owned())),
    }
}

/// Runs `call` and returns its stdout. On failure only the error line is reported, because other
/// output may contain secrets from patches or a mirror's URL.
pub(crate) async fn run(host: &dyn Host, call: Call, scrubber: &Scrubber) -> Result<Vec<String>, JobResult> {
    let program = call.program;
    let output = host.run(call, &mut |_| {}).await;
    let output = output.map_err(|error| failed(Cause::Unknown, format!("{program} could not be run: {error}")))?;
    match output.exit {
        Exit::Code(Some(0)) => Ok(output.stdout),
        Exit::Stopped => Err(JobResult::Stopped),
        Exit::TimedOut => Err(failed(Cause::TimedOut, format!("{program} timed out and was killed"))),
        Exit::Code(_) => {
            let mut lines: Vec<_> = output.lines.iter().map(|it| scrubber.foreign_line(it)).collect();
            lines.retain(|line| !line.trim().is_empty() && !line.starts_with("To see the stack trace"));
            let found = diagnose(lines.iter().map(String::as_str)).map(|found| (found.cause, found.message));
            let last = output.error_line().map(|line| scrubber.foreign_line(line)).unwrap_or_default();
            let (cause, message) = found.unwrap_or((Cause::Unknown, last));
            Err(failed(cause, message))
        }
    }
}
