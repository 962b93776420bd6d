//! Executes the actions that the agent's state machine returns, strictly in order.

use std::sync::Arc;
use std::time::Duration;

use muster_model::{Cause, JobArgument};
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;
use tracing::Instrument;

use super::error::Error;
use super::link::ServerStream;
use super::phase::{Action, Input};
use super::{Session, wire};
use crate::clients::upload::Upload;
use crate::instruction::{JobKind, Key, Mode, Payload};
use crate::jobs::{Job, JobEvent, JobReporter, failed};
use crate::report::{Failure, JobResult, Report};

/// The delay between inspections of the machine to determine how far an interrupted job got.
const PROBE_INTERVAL: Duration = Duration::from_secs(5);

impl Session {
    /// Feeds one input to the agent's state machine and executes all resulting actions.
    pub(super) fn step(&mut self, input: Input) -> Result<(), Error> {
        let mut next = Some(input);
        while let Some(input) = next.take() {
            let (phase, actions) = std::mem::take(&mut self.phase).on(input);
            self.phase = phase;
            for action in actions {
                match action {
                    Action::Save if self.agent.settings.is_trial => {}
                    Action::Save => self.journal.save(self.phase.journal())?,
                    Action::Probe { key, kind, again } => self.probe(key, kind, again),
                    // Always the last action of its step.
                    Action::Open(key) => next = Some(self.decrypt_payload(&key)),
                    Action::Run { key, kind, mode } => self.spawn_job(key, kind, mode),
                    Action::Send(report) => self.send_report(report),
                    Action::Cancel(key) => {
                        if let Some(stop) = self.stops.remove(&key) {
                            stop.cancel();
                        }
                    }
                    Action::Sweep(paths) => self.agent.executor.sweep(&paths),
                }
            }
        }
        if let Some((_, preemption)) = self.preemptible.take_if(|(key, _)| self.phase.must_yield(key)) {
            preemption.cancel();
        }
        Ok(())
    }

    fn send_report(&mut self, report: Report) {
        if self.link.as_ref().is_some_and(|link| !link.send_report(report)) {
            // The send queue is full. Unacknowledged reports are resent on the next stream.
            tracing::warn!("the server is not reading reports; trying the next server");
            self.link.as_mut().into_iter().for_each(ServerStream::close);
        }
    }

    pub(super) fn node_name(&self) -> String {
        self.phase.instruction().map(|instruction| instruction.node_name.clone()).unwrap_or_default()
    }

    fn probe(&self, key: Key, kind: JobKind, again: bool) {
        tracing::info!(step = %key, "checking the state of an interrupted job");
        let (executor, job_events, node_name) =
            (self.agent.executor.clone(), self.job_events.0.clone(), self.node_name());
        let state_dir = self.agent.settings.state_dir.clone();
        let task = async move {
            if again {
                sleep(PROBE_INTERVAL).await;
            }
            let evidence = executor.evidence(&key, kind, &node_name, &state_dir).await;
            drop(job_events.send(JobEvent::Probed(evidence)).await);
        };
        self.tasks.spawn(task.in_current_span());
    }

    fn decrypt_payload(&mut self, key: &Key) -> Input {
        let sealed = self
            .phase
            .instruction()
            .and_then(|instruction| instruction.step(key))
            .and_then(|step| step.payload.clone());
        let opened = match &sealed {
            None => Ok(Payload::default()),
            Some(sealed) => wire::payload(sealed, &self.sealing, &self.identity.fleet, &self.identity.node_id, key),
        };
        match opened {
            Ok(payload) => {
                let input =
                    Input::Opened { config_path: payload.config_path.clone(), transient: payload.transient_paths() };
                self.opened = Some((key.clone(), payload));
                input
            }
            Err(error) => {
                let failure = Failure::untouched(Cause::PayloadUnreadable, error.to_string());
                Input::Ended(key.clone(), JobResult::Failed(failure), 0)
            }
        }
    }

    /// Fails a job whose argument cannot be read, without running it.
    fn reject_argument(&self, key: Key, why: &str) {
        let message = format!("cannot read the job's argument: {why}; the agent may need an upgrade");
        let reporter = JobReporter::new(key, self.job_events.0.clone());
        self.tasks.spawn(reporter.ended(failed(Cause::PayloadUnreadable, message)));
    }

    fn upload(&self) -> Option<Upload> {
        let current = self.renewed_sealing.as_ref().unwrap_or(&self.sealing);
        let sealing = muster_trust::sealing::SealingPrivateKey::from_bytes(current.to_bytes().as_slice()).ok()?;
        Some(Upload { channel: self.link.as_ref()?.channel.clone(), sealing })
    }

    fn spawn_job(&mut self, key: Key, kind: JobKind, mode: Mode) {
        let payload = self.opened.take_if(|(opened, _)| *opened == key).map(|(_, payload)| payload).unwrap_or_default();
        let step = self.phase.instruction().and_then(|instruction| instruction.step(&key));
        let parameters = step.map(|step| (step.limit, step.argument.clone()));
        let (limit, argument) = parameters.unwrap_or((None, Ok(JobArgument::None)));
        let argument = match argument {
            Ok(argument) => argument,
            Err(why) => return self.reject_argument(key, &why),
        };
        let stop = CancellationToken::new();
        self.stops.insert(key.clone(), stop.clone());
        tracing::info!(step = %key, ?kind, ?mode, "step started");
        let job = Job {
            key: key.clone(),
            kind,
            mode,
            node_name: self.node_name(),
            kubernetes_version: self.phase.instruction().map(|it| it.kubernetes_version.clone()).unwrap_or_default(),
            payload,
            argument,
            config_path: self.phase.journal().config_path.clone(),
            limit,
            state_dir: self.agent.settings.state_dir.clone(),
            stop,
        };
        let (executor, reporter) = (self.agent.executor.clone(), JobReporter::new(key, self.job_events.0.clone()));
        let has_snapshot = matches!(
            kind,
            JobKind::TakeSnapshot | JobKind::PrepareRestore | JobKind::Restore | JobKind::RunSnapshotCopy
        );
        let reporter = reporter.with_upload(has_snapshot.then(|| self.upload()).flatten());
        let needs_signer = job.payload.needs_kubelet_certificate || kind == JobKind::ReissueKubeletCertificate;
        let signer = needs_signer.then(|| self.upload()).flatten();
        let reporter = reporter.with_signer(signer.map(|signer| Arc::new(signer) as _));
        let reporter = reporter.with_file_source(self.file_source());
        let reporter = reporter.with_open_copy(self.tunnels.open_copy.clone());
        if kind != JobKind::TakeSnapshot && !kind.is_read_only() {
            self.preemptible = Some((job.key.clone(), reporter.preemption()));
        }
        let settings = self.agent.settings.clone();
        let work = async move {
            let outcome = match kind {
                JobKind::UpgradeAgent => Box::pin(crate::jobs::self_update::run(&settings, &job, &reporter)).await,
                _ => executor.execute(job, &reporter).await,
            };
            reporter.ended(outcome).await;
        };
        self.tasks.spawn(work.in_current_span());
    }
}
