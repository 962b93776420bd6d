//! Checks the readiness of etcd and the API server on a control-plane node. The checks continue
//! while a job runs, because a job can hang when etcd loses quorum.

use std::time::Duration;

use muster_model::job::Effect;
use tokio::time::Instant;
use tokio_util::task::AbortOnDropHandle;

use super::{Event, Session};
use crate::host::clock::unix_ms;
use crate::preflight::Preflight;

/// The minimum interval between readiness checks while etcd and the API server are ready.
const INTERVAL: Duration = Duration::from_secs(9);
/// The minimum interval between readiness checks after one has failed.
const RETRY_INTERVAL: Duration = Duration::from_secs(4);

/// The state of the periodic readiness checks of the local etcd and API server.
#[derive(Default)]
pub(super) struct Readiness {
    started: Option<Instant>,
    /// The running readiness check. It is aborted on drop, so that a hung check does not delay the
    /// agent's shutdown.
    check: Option<AbortOnDropHandle<()>>,
    failed_last: Vec<String>,
    /// The static Pods that failed two readiness checks in a row. A single failure is ignored,
    /// because a restart or an etcd leader election can cause it.
    pub(super) unready: Vec<String>,
}

impl Readiness {
    fn record(&mut self, failed: Vec<String>) {
        self.unready = failed.iter().filter(|pod| self.failed_last.contains(pod)).cloned().collect();
        self.failed_last = failed;
    }
}

impl Session {
    /// Starts a readiness check of the local etcd and API server, if one is due and none is
    /// running.
    pub(super) fn check_readiness(&mut self, now: Instant) {
        let Readiness { started, check, failed_last, .. } = &mut self.readiness;
        let interval = if failed_last.is_empty() { INTERVAL } else { RETRY_INTERVAL };
        if started.is_some_and(|at| now < at + interval) || check.as_ref().is_some_and(|task| !task.is_finished()) {
            return;
        }
        let (executor, events) = (self.agent.executor.clone(), self.events.0.clone());
        let task = async move { drop(events.send(Event::Unready(Box::pin(executor.unready_pods()).await)).await) };
        (*started, *check) = (Some(now), Some(AbortOnDropHandle::new(tokio::spawn(task))));
    }

    /// Records the static Pods that `failed` a readiness check, and notifies the server if the set
    /// of unready Pods has changed.
    pub(super) fn on_readiness(&mut self, failed: Vec<String>) {
        self.readiness.record(failed);
        if self.readiness.unready != self.preflight.unready_pods {
            // The other checks are not repeated, because a job may be changing the machine.
            self.send_preflight(Preflight { agent_unix_ms: unix_ms(), ..self.preflight.clone() });
        }
    }

    /// Drops the checks from during a job that has restarted the control plane, and has then seen it ready. They would
    /// look like a failure after the job. Repeats a failed check immediately after any other change, because a
    /// kubelet of a new minor version also restarts the control plane.
    pub(super) fn on_effect(&mut self, effect: Effect) {
        if matches!(effect, Effect::StaticPods | Effect::EtcdVersion | Effect::ControlPlaneKeys) {
            self.readiness = Readiness::default();
            self.on_readiness(Vec::new());
        } else if !self.readiness.failed_last.is_empty() {
            (self.readiness.started, self.readiness.check) = (None, None);
            self.check_readiness(Instant::now());
        }
    }

    /// Adds the unready static Pods and the virtual IPs to the preflight `report`, and sends the
    /// report to the server if it differs from the last one sent.
    pub(super) fn send_preflight(&mut self, report: Preflight) {
        let mut report = Preflight { unready_pods: self.readiness.unready.clone(), ..report };
        if let Some(statuses) = &self.virtual_ips.statuses {
            report.virtual_ips.clone_from(statuses);
        }
        if report.differs_from(&self.preflight) && self.link.as_ref().is_some_and(|link| link.send_preflight(&report)) {
            self.preflight = report;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pod_is_unready_after_two_failures_and_ready_after_one_success() {
        let mut readiness = Readiness::default();
        let unready = [true, false, true, true, true, false].map(|fails| {
            readiness.record(Vec::from_iter(fails.then(|| "etcd".to_owned())));
            !readiness.unready.is_empty()
        });
        assert_eq!(unready, [false, false, false, true, true, false]);
    }
}
