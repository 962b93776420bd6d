//! Reconciles the virtual IP whenever the server changes it and every few seconds, also while a job
//! runs or no server is connected, and reports its state.

use std::net::{IpAddr, Ipv4Addr};
use std::time::Duration;

use muster_model::virtual_ip::{Instance, PRIORITY_MAX, Status};
use tokio::time::Instant;
use tokio_util::task::AbortOnDropHandle;

use super::{Event, Session};
use crate::executor::Executor;
use crate::host::clock::unix_ms;
use crate::instruction::{Instruction, JobKind};
use crate::jobs::virtual_ip::{self, Desired};
use crate::preflight::Preflight;

/// The minimum interval between runs. It is slightly shorter than an idle agent's tick.
const INTERVAL: Duration = Duration::from_secs(4);

/// The state of the periodic reconciliation.
#[derive(Default)]
pub(super) struct VirtualIps {
    /// The server's last instruction, or `None` if there has been none.
    desired: Option<Desired>,
    /// When the last run started. `None` if `desired` has changed since.
    started: Option<Instant>,
    /// The run in progress.
    task: Option<AbortOnDropHandle<()>>,
    /// The result of the last run, or `None` if none has ended.
    pub(super) statuses: Option<Vec<Status>>,
}

impl Session {
    /// Applies the virtual IPs that the server has sent with `instruction`. `None` means invalid.
    pub(super) fn update_virtual_ips(&mut self, instances: Option<Vec<Instance>>, instruction: &Instruction) {
        let Some(instances) = instances else { return tracing::error!("ignoring an invalid virtual IP configuration") };
        let has = |kind| instruction.steps.iter().any(|step| step.kind == kind && !step.done);
        let is_starting = has(JobKind::Init) || has(JobKind::Restore);
        let desired = Some(Desired { instances, is_starting, is_stopping: has(JobKind::StopControlPlane) });
        if self.virtual_ips.desired != desired {
            (self.virtual_ips.desired, self.virtual_ips.started) = (desired, None);
            self.reconcile_virtual_ips(Instant::now());
        }
    }

    /// Starts a run if one is due and none is in progress.
    pub(super) fn reconcile_virtual_ips(&mut self, now: Instant) {
        // keepalived must not depend on a binary that may be discarded.
        if self.agent.settings.is_trial {
            return;
        }
        let VirtualIps { desired, started, task, statuses } = &mut self.virtual_ips;
        let is_unused = statuses.as_ref().is_some_and(Vec::is_empty)
            && desired.as_ref().is_none_or(|desired| desired.instances.is_empty());
        // systemd refuses to start a unit during a shutdown.
        if task.is_some() || self.stopping.is_some() || started.is_some_and(|at| is_unused || now < at + INTERVAL) {
            return;
        }
        let (executor, desired, events) = (self.agent.executor.clone(), desired.clone(), self.events.0.clone());
        let source = self.agent.facts.addresses.first().and_then(|address| address.parse().ok());
        let work = async move {
            let statuses = match executor {
                Executor::Kubeadm(it) => Box::pin(virtual_ip::reconcile(it.host.as_ref(), desired.as_ref())).await,
                Executor::Simulated(_) => {
                    desired.into_iter().flat_map(|it| it.instances).map(|it| simulate(it, source)).collect()
                }
            };
            drop(events.send(Event::VirtualIps(statuses)).await);
        };
        (*started, *task) = (Some(now), Some(AbortOnDropHandle::new(tokio::spawn(work))));
    }

    /// Records the result of a run, and notifies the server if it has changed.
    pub(super) fn on_virtual_ips(&mut self, statuses: Vec<Status>) {
        let is_new = statuses != self.preflight.virtual_ips;
        (self.virtual_ips.statuses, self.virtual_ips.task) = (Some(statuses), None);
        if is_new {
            self.send_preflight(Preflight { agent_unix_ms: unix_ms(), ..self.preflight.clone() });
        }
        self.reconcile_virtual_ips(Instant::now());
    }
}

/// Returns the status of a simulated machine with the address `source` that has applied `instance`.
fn simulate(instance: Instance, source: Option<IpAddr>) -> Status {
    Status {
        source: source.or(Some(Ipv4Addr::LOCALHOST.into())),
        peers: instance.peers,
        running: true,
        held: instance.priority == PRIORITY_MAX,
        ..Status::new(instance.address)
    }
}
