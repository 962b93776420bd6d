//! Enforces a job's timeout at the points where the job can stop safely. See docs/concepts/jobs.md.
//!
//! A job that changes the machine is stopped only where it consults its [`Deadline`]. Rollbacks and
//! the steps that follow a commit never do, so they always finish. Join steps limit their own calls.

use std::time::Duration;

use muster_model::Cause;
use muster_model::release::problem::{Problem, ProblemKind};
use tokio::time::{Instant, timeout_at};
use tokio_util::sync::CancellationToken;

use super::{Job, JobReporter, failed, map_failure_message};
use crate::instruction::JobKind;
use crate::report::JobResult;

/// The time that restarted components get to become healthy, even after the deadline. Without it, a
/// good update that began late would be rolled back, at the cost of a second restart.
const RESTART_GRACE: Duration = Duration::from_secs(3 * 60);

/// The time at which one run of a job exceeds its timeout, on the monotonic clock.
#[derive(Clone, Copy)]
pub(crate) struct Deadline<'a> {
    kind: JobKind,
    limit: Duration,
    reporter: &'a JobReporter,
}

impl<'a> Deadline<'a> {
    /// Returns the deadline of `job`, which started when `reporter` was created.
    pub(crate) fn of(job: &Job, reporter: &'a JobReporter) -> Self {
        let limit = job.limit.unwrap_or(Duration::from_millis(job.kind.limit_ms()));
        Self { kind: job.kind, limit, reporter }
    }

    fn at(self) -> Instant {
        self.reporter.started_at + self.limit
    }

    /// Checks whether the job has exceeded its timeout.
    pub(crate) fn has_passed(self) -> bool {
        Instant::now() >= self.at()
    }

    /// Returns the job's failure. `when` completes the message, for example `while pulling pause`.
    fn failure(self, when: &str) -> JobResult {
        let minutes = self.limit.as_secs().div_ceil(60);
        failed(Cause::TimedOut, format!("{} exceeded its timeout of {minutes} min {when}", self.kind))
    }

    /// Returns the job's failure in the phase that it last reported.
    fn failure_in_phase(self) -> JobResult {
        let phase = self.reporter.phase.borrow().clone();
        let when = if phase.is_empty() { "while checking the machine".to_owned() } else { format!("in phase {phase}") };
        let failure = self.failure(&when);
        if self.kind != JobKind::CheckUpdate {
            return failure;
        }
        // An incomplete check must not block the upgrade.
        map_failure_message(failure, |text| Problem { kind: ProblemKind::Warning, text }.to_string())
    }

    /// Fails if the deadline has passed. Call it at a safe point, before the job begins `step`.
    pub(crate) fn check_before(self, step: &str) -> Result<(), JobResult> {
        if self.has_passed() { Err(self.failure(&format!("before {step}"))) } else { Ok(()) }
    }

    /// Awaits `work`, such as a download, and drops it at the deadline.
    pub(crate) async fn interrupt<T>(
        self,
        activity: &str,
        work: impl Future<Output = Result<T, JobResult>> + Unpin,
    ) -> Result<T, JobResult> {
        timeout_at(self.at(), work).await.unwrap_or_else(|_| Err(self.failure(&format!("while {activity}"))))
    }

    /// Awaits `wait`, which observes restarted components, and drops it once both the deadline and
    /// [`RESTART_GRACE`] have passed. The caller then rolls back.
    pub(crate) async fn interrupt_wait(
        self,
        subject: &str,
        wait: impl Future<Output = Result<(), JobResult>> + Unpin,
    ) -> Result<(), JobResult> {
        let until = self.at().max(Instant::now() + RESTART_GRACE);
        timeout_at(until, wait).await.unwrap_or_else(|_| Err(self.failure(&format!("while waiting for {subject}"))))
    }

    /// Awaits the whole `job`, whose token is `stop`. Ends it at the deadline if it only reads or
    /// stages files.
    pub(crate) async fn enforce(
        self,
        stop: &CancellationToken,
        job: impl Future<Output = JobResult> + Unpin,
    ) -> JobResult {
        match self.kind {
            JobKind::Inspect | JobKind::CheckVirtualIp | JobKind::ReissueKubeletCertificate => {
                timeout_at(self.at(), job).await.unwrap_or_else(|_| self.failure_in_phase())
            }
            JobKind::CheckUpdate
            | JobKind::ImportImages
            | JobKind::PrepareImages
            | JobKind::PreparePatch
            | JobKind::PrepareUpdate
            | JobKind::PrepareRestore => self.cancel(stop, job).await,
            _ => job.await,
        }
    }

    /// Cancels `job` at the deadline, and lets it end its child processes and delete its files.
    async fn cancel(self, stop: &CancellationToken, mut job: impl Future<Output = JobResult> + Unpin) -> JobResult {
        if let Ok(outcome) = timeout_at(self.at(), &mut job).await {
            return outcome;
        }
        if stop.is_cancelled() {
            return job.await;
        }
        let failure = self.failure_in_phase();
        stop.cancel();
        match job.await {
            succeeded @ JobResult::Succeeded(_) => succeeded,
            JobResult::Failed(_) | JobResult::Stopped => failure,
        }
    }
}
