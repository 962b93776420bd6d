//! The agent's periodic work: sending job output, repeating the preflight checks, renewing its
//! certificate and enforcing timeouts.

use std::time::Duration;

use tokio::time::Instant;
use tracing::Instrument;

use super::error::Error;
use super::{Event, Session};
use crate::executor::Executor;
use crate::host::clock::unix_ms;
use crate::preflight::Preflight;

/// The tick interval while the agent is busy or disconnected.
const TICK: Duration = Duration::from_millis(500);
/// The tick interval while the agent is idle, which is most of the time. It is longer to keep the
/// load low.
const IDLE_TICK: Duration = Duration::from_secs(5);

/// The interval of the preflight checks on a machine that has not joined, so that fixes are
/// detected.
pub(super) const PREFLIGHT_INTERVAL: Duration = Duration::from_secs(30);

/// How long an agent started with `--once` waits for a failed join to be retried before it exits.
/// The server retries within 5 minutes; a join that stays failed for longer needs an administrator.
const FAILED_JOIN_TIMEOUT: Duration = Duration::from_secs(6 * 60);

impl Session {
    /// Returns the time at which [`Self::on_tick`] should run next.
    pub(super) fn next_tick(&self, ticked: Instant) -> Instant {
        let is_quiet = self.link.is_some() && self.phase.is_idle() && self.stops.is_empty();
        if !is_quiet || self.agent.settings.once {
            return ticked + TICK;
        }
        let idle = ticked + IDLE_TICK;
        if self.phase.journal().joined { idle } else { idle.min(self.clocks.preflight_at) }
    }

    pub(super) fn on_tick(&mut self) -> Result<(), Error> {
        let now = Instant::now();
        if let Some(link) = &mut self.link {
            self.lines.send(link);
            if self.clocks.root_check_at.take_if(|at| *at <= now).is_some() {
                link.close();
            }
        }
        let is_due = now >= self.clocks.preflight_at && self.phase.is_idle();
        if is_due && !(self.phase.journal().joined && self.agent.executor.is_member()) {
            self.clocks.preflight_at = now + PREFLIGHT_INTERVAL;
            self.spawn_preflight();
        }
        self.check_node(now);
        self.check_readiness(now);
        self.reconcile_virtual_ips(now);
        self.report_simulated_faults();
        self.report_clock(now);
        self.reboot_into_installed_system(now);
        if !self.agent.settings.is_trial {
            self.renew_if_due();
        }
        let waited = |since: Option<Instant>| since.map(|since| now.saturating_duration_since(since));
        if let (Some(limit), Some(after)) = (self.agent.settings.connect_timeout, waited(self.clocks.unreachable_since))
            && after >= limit
        {
            return Err(Error::Unreachable { after, last: self.clocks.last_error.clone() });
        }
        let failed = waited(self.clocks.failed_since).is_some_and(|after| after >= FAILED_JOIN_TIMEOUT);
        if self.agent.settings.once && failed && self.phase.is_idle() && self.phase.is_fully_reported() {
            let message = self.phase.instruction().map(|instruction| instruction.message.clone()).unwrap_or_default();
            return Err(Error::Failed { message });
        }
        Ok(())
    }

    /// Reports a change in the faults injected into a simulated machine, even while a job is
    /// running.
    fn report_simulated_faults(&mut self) {
        let Executor::Simulated(machine) = &self.agent.executor else { return };
        let simulated_faults = machine.cluster_faults();
        if self.phase.journal().joined && simulated_faults != self.preflight.simulated_faults {
            self.send_preflight(Preflight { simulated_faults, agent_unix_ms: unix_ms(), ..self.preflight.clone() });
        }
    }

    pub(super) fn spawn_preflight(&self) {
        let (executor, events) = (self.agent.executor.clone(), self.events.0.clone());
        let progress = self.phase.journal().join_progress();
        let version = self.phase.instruction().map(|instruction| instruction.kubernetes_version.clone());
        let task = async move {
            let report = executor.preflight(progress, version.as_deref()).await;
            drop(events.send(Event::Preflight(Box::new(report))).await);
        };
        self.tasks.spawn(task.in_current_span());
    }
}
