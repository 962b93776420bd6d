//! Graceful shutdown of a session.

use std::time::Duration;

use tokio::time::{Instant, timeout};

use super::Session;
use super::error::Error;
use super::phase::Input;
use crate::instruction::{JobKind, Key};
use crate::report::JobResult;

/// The maximum time that a shutdown waits for a job. It exceeds the timeout of any single kubeadm
/// or package manager call. `TimeoutStopSec` in `muster-agent.service` must be longer than this
/// value.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(45 * 60);
/// The timeout for cancelled tasks to finish.
const TASK_CANCEL_TIMEOUT: Duration = Duration::from_secs(15);
/// The timeout for the server to close the stream after a `Goodbye` message.
const GOODBYE_TIMEOUT: Duration = Duration::from_secs(1);

/// A graceful agent shutdown that is in progress. The session keeps running meanwhile, but starts
/// no new job.
pub(super) struct Stopping {
    started_at: Instant,
    /// The time at which the running job is cancelled. The agent resumes the job after a restart.
    cancel_at: Instant,
}

impl Session {
    /// Begins a graceful shutdown: no new job starts, and the running job gets a grace period to
    /// finish. A reboot job is cancelled immediately.
    pub(super) fn begin_stop(&mut self) -> Result<(), Error> {
        tracing::info!("stopping; a running kubeadm or package manager finishes first. A second signal exits at once");
        let started_at = Instant::now();
        self.stopping = Some(Stopping { started_at, cancel_at: started_at + self.agent.settings.grace });
        self.step(Input::Stopping)?;
        // A reboot job waits for this shutdown, so waiting for that job would only delay it.
        let entries = &self.phase.journal().entries;
        let reboots = |key| entries.get(key).is_some_and(|entry| entry.kind == JobKind::Reboot);
        self.stops.iter().filter(|(key, _)| reboots(*key)).for_each(|(_, stop)| stop.cancel());
        Ok(())
    }

    /// Returns whether a stopping agent may exit now. It may exit once it is idle or the running
    /// job's grace period has ended. The grace period is extended while kubeadm or a package
    /// manager runs.
    pub(super) fn may_exit(&mut self) -> bool {
        let Some(Stopping { started_at, cancel_at }) = &mut self.stopping else { return false };
        let now = Instant::now();
        if now >= *started_at + SHUTDOWN_TIMEOUT || self.phase.is_idle() {
            return true;
        }
        if self.agent.executor.has_critical_child() {
            *cancel_at = now + self.agent.settings.grace;
            return false;
        }
        now >= *cancel_at
    }

    /// Converts the failure of an idempotent job to [`JobResult::Stopped`] if the agent is
    /// stopping. The shutdown may have caused the failure: for example, systemd refuses to start
    /// the kubelet during a shutdown. A real fault will recur when the job runs again.
    pub(super) fn unless_interrupted(&self, key: &Key, outcome: JobResult) -> JobResult {
        let is_repeatable = self.phase.journal().entries.get(key).is_some_and(|entry| !entry.kind.is_join_call());
        match outcome {
            JobResult::Failed(failure) if self.stopping.is_some() && is_repeatable => {
                tracing::warn!(step = %key, "job failed during the stop, and runs again later: {}", failure.message);
                JobResult::Stopped
            }
            outcome => outcome,
        }
    }

    /// Notifies the server of an intentional disconnect, and waits for it to close the stream.
    pub(super) async fn send_goodbye_and_wait(&mut self, finished: bool) {
        let Some(mut link) = self.link.take().filter(|link| link.send_goodbye(finished)) else { return };
        // An unresponsive or older server must not delay the shutdown.
        let _ = timeout(GOODBYE_TIMEOUT, async { while link.next().await.is_ok() {} }).await;
    }

    pub(super) async fn cancel_tasks(&mut self) {
        self.prefetch = None;
        for stop in self.stops.values() {
            stop.cancel();
        }
        self.tasks.close();
        // Tasks that are blocked sending their result must not wait for ever.
        self.job_events.1.close();
        self.events.1.close();
        if timeout(TASK_CANCEL_TIMEOUT, self.tasks.wait()).await.is_err() {
            tracing::warn!("a task did not end in time");
        }
    }
}

/// Dropping the session cancels its jobs, as exiting the process would.
impl Drop for Session {
    fn drop(&mut self) {
        for stop in self.stops.values() {
            stop.cancel();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn systemd_unit_sends_sigterm_only_to_the_agent_and_allows_time_for_a_graceful_stop() {
        let unit = include_str!("../../../deploy/systemd/muster-agent.service");
        let value = |key| unit.lines().find_map(|line| line.strip_prefix(key)).unwrap();
        assert_eq!(value("KillMode="), "mixed");
        assert!(
            humantime::parse_duration(value("TimeoutStopSec=")).unwrap()
                > SHUTDOWN_TIMEOUT + TASK_CANCEL_TIMEOUT + GOODBYE_TIMEOUT
        );
        assert!(!value("After=").contains("kubelet"), "kubeadm's restart of the kubelet would wait for the stop");
    }
}
