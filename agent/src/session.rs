//! The agent's event loop. It connects to a server, drives the state machine, executes its actions
//! and sends reports. On a connection error it backs off and tries the next server.

mod actions;
mod backoff;
mod downloads;
mod enrol;
pub mod error;
pub mod journal;
mod kubelet;
pub(crate) mod lifecycle;
mod link;
mod os_install;
pub mod phase;
mod prefetch;
mod readiness;
mod renew;
mod rollback_detection;
mod self_update;
mod server_updates;
pub mod state_lock;
pub mod status;
mod stop;
mod tick;
mod tunnel;
mod virtual_ip;
pub mod wire;

use std::collections::BTreeMap;
use std::future::pending;
use std::sync::Arc;
use std::time::Duration;

use muster_trust::sealing::SealingPrivateKey;
use tokio::sync::{mpsc, oneshot};
use tokio::time::{Instant, sleep_until};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use crate::device_key::DeviceKey;
use crate::executor::Executor;
use crate::facts::Facts;
use crate::identity::{Identity, Keyring};
use crate::instruction::{self, Key, Payload};
use crate::jobs::{JOB_EVENT_CAPACITY, JobEvent};
use crate::preflight::{Finding, Preflight};
use crate::report::JobResult;
use crate::settings::Settings;
use backoff::random_byte;
use error::{Error, LinkError, Outcome};
use journal::JournalFile;
use link::{Dialled, Incoming, ServerStream};
use phase::{Decider, Input};
use status::StatusFile;

pub use lifecycle::run;
pub(crate) use link::first_instruction;

/// The minimum time that the agent waits before it reconnects to verify a newly announced root CA.
/// The delay gives the server time to start presenting that CA.
const ROOT_CHECK_DELAY: Duration = Duration::from_secs(2);
const ROOT_CHECK_JITTER: Duration = Duration::from_secs(20);

/// The state that all sessions of one agent run share.
#[derive(Clone)]
pub(super) struct Agent {
    pub(super) settings: Arc<Settings>,
    pub(super) executor: Executor,
    pub(super) keyring: Keyring,
    pub(super) device_key: DeviceKey,
    pub(super) facts: Facts,
    /// The status shown on the local console.
    pub(super) status: StatusFile,
    /// A random ID for this run of the agent.
    pub(super) instance: u64,
}

/// The result of one of the session's background tasks.
enum Event {
    Preflight(Box<Preflight>),
    /// The warning about this node's kubelet, if it is down.
    KubeletDown(Option<Finding>),
    /// The last preflight report no longer describes the operating system.
    HostChanged,
    /// The IDs of the disks that now hold the root file system.
    RootDisks(Vec<String>),
    /// The static Pods that have failed a readiness check.
    Unready(Vec<String>),
    Renewed(Result<Identity, String>),
    /// The state of the virtual IPs after a reconciliation.
    VirtualIps(Vec<muster_model::virtual_ip::Status>),
}

/// The reason why a session ended without an error.
enum SessionEnd {
    /// The agent has finished its work or was asked to stop.
    Of(Outcome),
    /// The Muster servers no longer recognise this machine under its stored node ID.
    NotThisNode,
    /// The agent's keys are in use by another machine, from which this machine's disk was cloned.
    ClonedIdentity,
    /// Another machine holds the agent's keys, and a user must decide which of the two is the node.
    KeyCopied,
}

/// The state of the agent while it runs under one node ID.
struct Session {
    agent: Agent,
    /// The key that opens the payloads of the current instruction.
    sealing: SealingPrivateKey,
    /// The key that replaces `sealing` with the first instruction after a renewal.
    renewed_sealing: Option<SealingPrivateKey>,
    identity: Identity,
    /// A copy of `identity` for the downloads of running jobs.
    shared_identity: tokio::sync::watch::Sender<Identity>,
    phase: Decider,
    journal: JournalFile,
    preflight: Preflight,
    link: Option<ServerStream>,
    /// The stream from before a renewal. It stays open until the next attempt to connect has ended, so that the
    /// node does not count as disconnected meanwhile.
    former_link: Option<ServerStream>,
    /// Notifies the job that waits for a new session.
    reconnected: Option<oneshot::Sender<()>>,
    job_events: (mpsc::Sender<JobEvent>, mpsc::Receiver<JobEvent>),
    events: (mpsc::Sender<Event>, mpsc::Receiver<Event>),
    tasks: TaskTracker,
    /// The cancellation tokens of the running jobs.
    stops: BTreeMap<Key, CancellationToken>,
    /// The last job that excludes other jobs, and the token that ends its trial start or its probe gate.
    preemptible: Option<(Key, CancellationToken)>,
    /// The decrypted input (such as files and secrets) of a job that has not started yet.
    opened: Option<(Key, Payload)>,
    lines: link::Lines,
    clocks: Timers,
    kubelet: kubelet::KubeletWatch,
    readiness: readiness::Readiness,
    /// Whether the server currently asks this machine to create a device key in its firmware. A
    /// device key identifies a diskless machine across reboots.
    wants_firmware_key: bool,
    /// Stops the pulling of images when dropped. Set for as long as the machine waits to join.
    prefetch: Option<tokio_util::sync::DropGuard>,
    stopping: Option<stop::Stopping>,
    tunnels: tunnel::Tunnels,
    update: self_update::UpdateStage,
    virtual_ips: virtual_ip::VirtualIps,
}

/// The session's deadlines and timestamps.
struct Timers {
    unreachable_since: Option<Instant>,
    last_error: String,
    failed_since: Option<Instant>,
    preflight_at: Instant,
    clock_report_at: Instant,
    /// The time at which to reconnect to verify a newly announced root CA.
    root_check_at: Option<Instant>,
    /// The earliest time at which to request a reboot into an installed system.
    reboot_at: Instant,
    renew: renew::Schedule,
}

impl Session {
    fn new(agent: Agent, identity: Identity) -> Result<Self, Error> {
        let journal = JournalFile::in_dir(&agent.settings.state_dir);
        let phase = Decider::new(agent.load_journal(&journal, &identity)?);
        let renew = renew::Schedule::new(&identity, 0)?;
        // A new node ID may come with a different role, so earlier requirements no longer apply.
        agent.executor.require(None);
        Ok(Self {
            sealing: agent.keyring.sealing(identity.key)?,
            renewed_sealing: None,
            agent,
            shared_identity: tokio::sync::watch::Sender::new(identity.clone()),
            identity,
            phase,
            journal,
            preflight: Preflight::default(),
            link: None,
            former_link: None,
            reconnected: None,
            job_events: mpsc::channel(JOB_EVENT_CAPACITY),
            events: mpsc::channel(8),
            tasks: TaskTracker::new(),
            stops: BTreeMap::new(),
            preemptible: None,
            opened: None,
            lines: link::Lines::default(),
            kubelet: kubelet::KubeletWatch::default(),
            readiness: readiness::Readiness::default(),
            wants_firmware_key: false,
            prefetch: None,
            stopping: None,
            tunnels: tunnel::Tunnels::default(),
            update: self_update::UpdateStage::None,
            virtual_ips: virtual_ip::VirtualIps::default(),
            clocks: Timers {
                unreachable_since: Some(Instant::now()),
                last_error: String::new(),
                failed_since: None,
                preflight_at: Instant::now() + tick::PREFLIGHT_INTERVAL,
                clock_report_at: Instant::now(),
                root_check_at: None,
                reboot_at: Instant::now(),
                renew,
            },
        })
    }

    async fn run(mut self, shutdown: &CancellationToken) -> Result<SessionEnd, Error> {
        let mut ticked = Instant::now();
        let mut dialler = link::Dialler::default();
        let mut dialling = Some(dialler.dial(&self));
        loop {
            let tick = self.next_tick(ticked);
            tokio::select! {
                () = shutdown.cancelled(), if self.stopping.is_none() => self.begin_stop()?,
                Some(job_events) = self.job_events.1.recv() => {
                    if matches!(job_events, JobEvent::Reconnect(_)) {
                        // An attempt in progress may have begun on the previous network.
                        (dialling, dialler) = (None, link::Dialler::default());
                    }
                    self.on_job_event(job_events)?;
                }
                Some(event) = self.events.1.recv() => self.on_event(event)?,
                incoming = next_server_message(&mut self.link) => match incoming {
                    Ok(incoming) => {
                        dialler.record_success();
                        self.on_server_message(incoming)?;
                    }
                    Err(error) => {
                        self.on_disconnect(&error)?;
                        dialler.record_failure(&error);
                    }
                },
                dialled = finished(&mut dialling) => {
                    dialling = None;
                    if let Some(error) = self.on_dialled(dialled?)? {
                        if let Some(end) = session_end_for(&error) {
                            self.cancel_tasks().await;
                            return Ok(end);
                        }
                        dialler.record_failure(&error);
                    }
                }
                () = sleep_until(tick) => {
                    ticked = Instant::now();
                    self.on_tick()?;
                }
            }
            self.share_identity();
            if let Some(outcome) = self.may_exit().then_some(Outcome::Stopped).or_else(|| self.update_outcome()) {
                self.cancel_tasks().await;
                self.send_goodbye_and_wait(false).await;
                return Ok(SessionEnd::Of(outcome));
            }
            if self.link.is_none() && dialling.is_none() {
                self.tunnels.withdraw();
                dialling = Some(dialler.dial(&self));
            }
            if self.agent.settings.once && self.phase.is_complete() {
                let node_name = self.node_name();
                self.cancel_tasks().await;
                self.send_goodbye_and_wait(true).await;
                return Ok(SessionEnd::Of(Outcome::Ready { node_name }));
            }
        }
    }

    fn on_dialled(&mut self, dialled: Dialled) -> Result<Option<LinkError>, Error> {
        self.former_link = None;
        if let Some(identity) = dialled.identity {
            self.update_identity(identity)?;
        }
        match dialled.link {
            Ok((link, preflight)) => {
                tracing::info!(server = %link.server, "attached");
                if let Some(root) = &link.next_root {
                    tracing::info!("the fleet's root CA was rotated");
                    self.update_identity(self.identity.with_root(root)?)?;
                }
                self.preflight = preflight;
                self.clocks.unreachable_since = None;
                self.link = Some(link);
                self.step(Input::Attached).map(|()| None)
            }
            Err(LinkError::Refused { reason, message, passes: false }) if self.agent.settings.once => {
                Err(Error::Refused { reason, message })
            }
            Err(error) => {
                // Log every failure, so that a stuck machine shows the cause. The backoff grows to
                // 30 s, which limits the log volume.
                tracing::warn!(%error, "cannot attach to a server; retrying");
                self.agent.status.update(|now| now.message = format!("cannot attach to a server yet: {error}"));
                self.clocks.last_error = error.to_string();
                Ok(Some(error))
            }
        }
    }

    fn on_disconnect(&mut self, error: &LinkError) -> Result<(), Error> {
        if let Some(link) = self.link.take() {
            tracing::warn!(server = %link.server, %error, "lost the server connection; trying the next server");
            self.clocks.last_error = error.to_string();
            self.clocks.unreachable_since = Some(Instant::now());
        }
        self.step(Input::Detached)
    }

    fn on_server_message(&mut self, incoming: Incoming) -> Result<(), Error> {
        match incoming {
            Incoming::Welcome { node_urls, enrolment_urls, offset_ms, root_pin } => {
                if let Some(job) = self.reconnected.take() {
                    // The job may have timed out.
                    let _notified = job.send(());
                }
                // The announced root is not trusted yet. The next TLS handshake proves it.
                let is_new_root = !root_pin.is_empty() && self.identity.pin()?.to_string() != root_pin;
                self.clocks.root_check_at = is_new_root
                    .then(|| Instant::now() + ROOT_CHECK_DELAY + ROOT_CHECK_JITTER / 255 * u32::from(random_byte()));
                self.clocks.renew.set_offset(offset_ms);
                if offset_ms.abs() > 30_000 {
                    tracing::warn!(
                        offset_ms,
                        "this machine's clock differs from the server's; certificates and tokens depend on it"
                    );
                }
                // The stream is open, so the certificate in use was accepted.
                self.agent.keyring.delete_keys_before(self.identity.key);
                self.update_server_urls(node_urls, enrolment_urls)
            }
            Incoming::LogPosition(position) => {
                self.store_position(&position);
                Ok(())
            }
            Incoming::Ack(sequence) => self.step(Input::Acknowledged(sequence)),
            Incoming::Instruction(message) => {
                self.update_removed_servers(&message.removed_servers)?;
                self.update_firmware_key_request(message.wants_firmware_key);
                self.reconcile_tunnels(message.wants_tunnel)?;
                if message.wants_new_keys {
                    self.renew_now();
                }
                let virtual_ips = muster_proto::convert(&message.virtual_ips);
                match wire::instruction(*message) {
                    Ok(mut instruction) => {
                        if let Some(renewed) = self.renewed_sealing.take() {
                            self.sealing = renewed;
                        }
                        self.hold_during_trial(&mut instruction);
                        self.update_virtual_ips(virtual_ips, &instruction);
                        self.update_requirements(&instruction);
                        self.update_prefetch(&instruction);
                        self.show(&instruction);
                        self.step(Input::Instruction(instruction))
                    }
                    Err(error) => {
                        tracing::error!(%error, "ignoring an invalid instruction");
                        Ok(())
                    }
                }
            }
        }
    }

    /// Logs the node's phase and message from the server's update `next`, and shows them on the
    /// local console. Also updates the session's timers.
    fn show(&mut self, next: &instruction::Instruction) {
        let done = self.phase.journal().attempt;
        if next.attempt < done {
            tracing::warn!(attempt = next.attempt, done, "ignoring an instruction for an earlier attempt");
            return;
        }
        let last = self.phase.instruction();
        if last.is_none_or(|last| (&last.phase, &last.message) != (&next.phase, &next.message)) {
            tracing::info!(phase = %next.phase, cluster = %next.cluster, name = %next.node_name, attempt = next.attempt, "{}", next.message);
            self.agent.status.update(|now| {
                (now.phase, now.message) = (next.phase.clone(), next.message.clone());
                (now.cluster, now.node) = (next.cluster.clone(), next.node_name.clone());
            });
        }
        if last.is_none_or(|last| last.kubernetes_version != next.kubernetes_version) {
            // Repeat the preflight checks, because a simulated machine adopts the cluster's
            // version.
            self.clocks.preflight_at = Instant::now();
        }
        if !next.has_failed {
            self.clocks.failed_since = None;
        } else if self.clocks.failed_since.is_none() {
            self.clocks.failed_since = Some(Instant::now());
        }
    }

    pub(super) fn on_job_event(&mut self, job_events: JobEvent) -> Result<(), Error> {
        match job_events {
            JobEvent::Line(key, line) => {
                tracing::debug!(step = %key, "{line}");
                self.lines.push(key, line);
                Ok(())
            }
            JobEvent::Progress(key, progress, elapsed_ms) => self.step(Input::Progress(key, progress, elapsed_ms)),
            JobEvent::Inspected(report) => self.on_event(Event::Preflight(report)),
            JobEvent::Reconnect(notify) => {
                tracing::info!("opening a new session, to test the network");
                (self.reconnected, self.link) = (Some(notify), None);
                self.step(Input::Detached)
            }
            JobEvent::UpdateStaged(key) => {
                self.update = self_update::UpdateStage::Staged(key);
                Ok(())
            }
            JobEvent::Probed(evidence) => self.step(Input::Probed(evidence)),
            JobEvent::Ended(key, outcome, elapsed_ms) => {
                self.stops.remove(&key);
                self.update.end_job(&key);
                let mut outcome = self.unless_interrupted(&key, outcome);
                if let JobResult::Succeeded(seen) = &mut outcome {
                    seen.effect.take().into_iter().for_each(|effect| self.on_effect(effect));
                }
                // Send the step's output before its result.
                if let Some(link) = &self.link {
                    self.lines.send(link);
                }
                match &outcome {
                    JobResult::Failed(failure) => {
                        // Refresh the preflight report, because the next attempt depends on the
                        // machine's current state.
                        self.clocks.preflight_at = Instant::now();
                        tracing::error!(step = %key, cause = %failure.cause, clean = failure.clean, elapsed_ms, "step failed: {}", failure.message);
                    }
                    _ => tracing::info!(step = %key, elapsed_ms, "step ended"),
                }
                self.step(Input::Ended(key, outcome, elapsed_ms))
            }
        }
    }

    fn on_event(&mut self, event: Event) -> Result<(), Error> {
        match event {
            Event::Preflight(report) => {
                let report = self.mask_partial_upgrade(*report);
                self.send_preflight(report);
            }
            Event::Unready(failed) => self.on_readiness(failed),
            Event::VirtualIps(statuses) => self.on_virtual_ips(statuses),
            Event::HostChanged => self.spawn_preflight(),
            Event::RootDisks(ids) => self.on_root_disks(&ids),
            Event::KubeletDown(down) => self.on_kubelet(down),
            Event::Renewed(Ok(identity)) => self.on_renewed(identity)?,
            Event::Renewed(Err(error)) => {
                tracing::warn!(error, "the certificate could not be renewed; trying again");
                self.clocks.renew.mark_failed();
            }
        }
        Ok(())
    }

    fn update_identity(&mut self, mut identity: Identity) -> Result<(), Error> {
        identity.removed_servers.extend(&self.identity.removed_servers);
        self.agent.keyring.save_identity(&identity)?;
        self.clocks.renew = renew::Schedule::new(&identity, self.clocks.renew.offset_ms())?;
        self.identity = identity;
        Ok(())
    }
}

/// Returns a [`SessionEnd`] if `error` means that the server rejected this machine's identity.
/// Returns `None` for other errors.
fn session_end_for(error: &LinkError) -> Option<SessionEnd> {
    match error {
        LinkError::NotThisNode => Some(SessionEnd::NotThisNode),
        error if error.has_reason("KeyInUse") => Some(SessionEnd::ClonedIdentity),
        LinkError::Refused { reason, .. } if reason == "KeyCopied" => Some(SessionEnd::KeyCopied),
        error if error.has_reason("KeyCopied") => Some(SessionEnd::KeyCopied),
        _ => None,
    }
}

async fn next_server_message(link: &mut Option<ServerStream>) -> Result<Incoming, LinkError> {
    match link {
        Some(link) => link.next().await,
        None => pending().await,
    }
}

async fn finished(dialling: &mut Option<link::Dialling>) -> Result<Dialled, Error> {
    match dialling {
        Some(dialling) => dialling.await,
        None => pending().await,
    }
}
