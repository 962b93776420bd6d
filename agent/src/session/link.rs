//! The agent's stream to a server: connecting, receiving, sending and closing.

mod server_order;

use std::collections::VecDeque;
use std::future::Future;
use std::path::Path;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use muster_proto::join::v1 as proto;
use muster_proto::join::v1::agent_message::Message as AgentPayload;
use muster_proto::join::v1::join_service_client::JoinServiceClient;
use muster_proto::join::v1::server_message::Message as ServerPayload;
use muster_trust::{IdentityCell, Peer, client_config_with, successor};
use rustls::ClientConfig;
use rustls_pki_types::CertificateDer;
use tokio::sync::mpsc;
use tokio::time::{sleep, timeout};
use tokio_stream::wrappers::ReceiverStream;
use tonic::transport::Channel;
use tracing::Instrument;

use super::backoff::{backoff_delay, random_byte};
use super::enrol::{EnrolmentClient, EnrolmentOutcome};
use super::error::{Error, LinkError};
use super::state_lock::StateLock;
use super::{Agent, Session, wire};
use crate::clients::connection;
use crate::facts::Facts;
use crate::facts::disks::root_ids;
use crate::host::clock::unix_ms;
use crate::identity::{Identity, Keyring};
use crate::instruction::Key;
use crate::preflight::{JoinProgress, Preflight};
use crate::report::{Report, clip};
use crate::settings::Settings;
use crate::url::ServerUrl;
use server_order::ServerOrder;

pub(super) use server_order::node_urls;

/// The maximum number of messages queued for sending to a server. If the queue fills up, the agent
/// reconnects and resends its job reports.
const SEND_QUEUE_CAPACITY: usize = 256;

/// How long the agent waits, after connecting, for a server to accept its gRPC stream.
const ATTACH_TIMEOUT: Duration = Duration::from_secs(15);

/// The number of consecutive times that servers may reject the agent's certificate before the agent
/// enrols again to get a new one.
const REJECTIONS_MAX: u32 = 3;

/// How many times the agent tries every known server address before it enrols again to obtain the
/// current addresses.
const ROUNDS_MAX: usize = 3;

/// The extra backoff after another agent with the same node identity has replaced this agent's
/// stream. Without the delay, the 2 agents would keep displacing each other.
const TAKEOVER_BACKOFF: Duration = Duration::from_secs(5);

/// The maximum number of job output lines that a server accepts in one message.
const LINES_PER_MESSAGE: usize = 100;
const LINE_BYTES_MAX: usize = 1024;

/// The maximum number of job output lines that the agent buffers while disconnected. The most
/// recent lines are kept.
const BUFFERED_LINES_MAX: usize = 400;

pub(super) const POSITION_FILE: &str = "log-position";

/// A message received from the server.
pub(super) enum Incoming {
    Instruction(Box<proto::Instruction>),
    Ack(u64),
    LogPosition(Vec<u8>),
    Welcome { node_urls: Vec<String>, enrolment_urls: Vec<String>, offset_ms: i64, root_pin: String },
}

/// An open stream to a server.
pub(super) struct ServerStream {
    pub(super) server: ServerUrl,
    /// The server's ID.
    pub(super) number: String,
    /// The fleet's new root CA certificate, if the server presented one during a CA rotation.
    pub(super) next_root: Option<CertificateDer<'static>>,
    pub(super) channel: Channel,
    /// The IDs of the disks under the root file system, as the server has received them.
    pub(super) root_disks: Vec<String>,
    outgoing: mpsc::Sender<proto::AgentMessage>,
    stream: tonic::Streaming<proto::ServerMessage>,
    is_closed: bool,
}

impl ServerStream {
    /// Waits for the next message from the server. Liveness probes are answered internally.
    pub(super) async fn next(&mut self) -> Result<Incoming, LinkError> {
        loop {
            if self.is_closed {
                return Err(LinkError::Closed);
            }
            let message = self.stream.message().await?.ok_or(LinkError::Closed)?;
            match message.message {
                Some(ServerPayload::Instruction(instruction)) => {
                    return Ok(Incoming::Instruction(Box::new(instruction)));
                }
                Some(ServerPayload::Probe(probe)) => self.is_closed = !self.enqueue(AgentPayload::Probe(probe)),
                Some(ServerPayload::Ack(ack)) => return Ok(Incoming::Ack(ack.sequence)),
                Some(ServerPayload::LogPosition(position)) => return Ok(Incoming::LogPosition(position)),
                Some(ServerPayload::Welcome(welcome)) => {
                    let [own, server] =
                        [unix_ms(), welcome.server_unix_ms].map(|ms| i64::try_from(ms).unwrap_or(i64::MAX));
                    let offset_ms = own.saturating_sub(server);
                    let proto::Welcome { node_urls, enrolment_urls, root_pin, .. } = welcome;
                    return Ok(Incoming::Welcome { node_urls, enrolment_urls, offset_ms, root_pin });
                }
                // An unknown message from a newer server is ignored.
                None => {}
            }
        }
    }

    /// Queues a report. Returns `false` if the server is not reading.
    pub(super) fn send_report(&self, report: Report) -> bool {
        self.enqueue(AgentPayload::Report(wire::report(report)))
    }

    pub(super) fn send_preflight(&self, report: &Preflight) -> bool {
        self.enqueue(AgentPayload::Preflight(report.clone().into()))
    }

    pub(super) fn send_clock(&self) -> bool {
        self.enqueue(AgentPayload::ClockUnixMs(unix_ms()))
    }

    pub(super) fn send_goodbye(&self, finished: bool) -> bool {
        self.enqueue(AgentPayload::Goodbye(proto::Goodbye { finished }))
    }

    fn enqueue(&self, message: AgentPayload) -> bool {
        self.outgoing.try_send(proto::AgentMessage { message: Some(message) }).is_ok()
    }

    /// Marks the stream as closed, so that the next read fails.
    pub(super) const fn close(&mut self) {
        self.is_closed = true;
    }
}

/// A bounded buffer of job output lines to send to the server.
#[derive(Default)]
pub(super) struct Lines {
    waiting: VecDeque<(Key, String)>,
}

impl Lines {
    pub(super) fn push(&mut self, key: Key, line: String) {
        if self.waiting.len() >= BUFFERED_LINES_MAX {
            self.waiting.pop_front();
        }
        self.waiting.push_back((key, clip(&line, LINE_BYTES_MAX)));
    }

    /// Sends the buffered job output lines to the server. Lines are dropped if the send queue of
    /// `link` is full.
    pub(super) fn send(&mut self, link: &ServerStream) {
        while let Some((key, line)) = self.waiting.pop_front() {
            let mut lines = vec![line];
            while lines.len() < LINES_PER_MESSAGE && self.waiting.front().is_some_and(|(next, _)| *next == key) {
                lines.extend(self.waiting.pop_front().map(|(_, line)| line));
            }
            let message = proto::LogLines { attempt: key.attempt, step: key.step, lines };
            // Half of the queue is left for reports.
            if link.outgoing.capacity() > SEND_QUEUE_CAPACITY / 2 {
                link.enqueue(AgentPayload::Log(message));
            }
        }
    }
}

/// The result of a connection attempt.
pub(super) struct Dialled {
    /// The newly opened stream to a server and the preflight report sent over it, or the connection
    /// error.
    pub(super) link: Result<(ServerStream, Preflight), LinkError>,
    /// The machine's new identity, if it enrolled again before connecting. It is set even if the
    /// connection then failed.
    pub(super) identity: Option<Identity>,
}

/// A connection attempt in progress. An error from this future is fatal to the agent.
pub(super) type Dialling = Pin<Box<dyn Future<Output = Result<Dialled, Error>> + Send>>;

/// Chooses which server to dial, and when.
pub(super) struct Dialler {
    order: ServerOrder,
    /// The index of the server address to try first if the machine has to enrol again.
    offset: usize,
    tries: u32,
    rejections: u32,
    /// Whether the last attempt ended because another connection replaced the agent's.
    was_taken_over: bool,
    /// Whether that has happened since the agent last had a stream.
    reports_takeover: bool,
}

impl Default for Dialler {
    fn default() -> Self {
        // Start at random servers to spread the fleet's agents across them.
        let order = ServerOrder::new(random_byte(), random_byte());
        Self {
            order,
            offset: usize::from(random_byte()),
            tries: 0,
            rejections: 0,
            was_taken_over: false,
            reports_takeover: false,
        }
    }
}

impl Dialler {
    /// Resets the backoff after a message from a server.
    pub(super) fn record_success(&mut self) {
        self.order.record_success(random_byte());
        self.tries = 0;
        self.rejections = 0;
        self.reports_takeover = false;
    }

    /// Records a failed connection attempt or a lost connection.
    pub(super) fn record_failure(&mut self, error: &LinkError) {
        self.tries = self.tries.saturating_add(1);
        self.rejections = self.rejections.saturating_add(u32::from(error.is_rejection()));
        self.was_taken_over = error.has_reason("TakenOver");
        self.reports_takeover |= self.was_taken_over;
        tracing::debug!(%error, tries = self.tries, "connection attempt failed");
    }

    /// Starts a connection attempt to the next server, after the current backoff.
    pub(super) fn dial(&mut self, session: &Session) -> Dialling {
        let agent = session.agent.clone();
        let urls = node_urls(&session.identity, &agent.settings);
        let failed_tries = usize::try_from(self.tries).unwrap_or(usize::MAX);
        let is_lost = failed_tries > 0 && failed_tries.is_multiple_of(ROUNDS_MAX * urls.len().max(1));
        let needs_enrolment = is_lost || session.clocks.renew.has_expired() || self.rejections >= REJECTIONS_MAX;
        if needs_enrolment {
            self.rejections = 0;
            self.offset = self.offset.wrapping_add(1);
        }
        let call = Dial {
            wait: backoff_delay(self.tries, urls.len(), random_byte())
                + if self.was_taken_over { TAKEOVER_BACKOFF } else { Duration::ZERO },
            server: self.order.next(failed_tries, session.identity.node_urls.len(), urls.len()),
            offset: self.offset,
            needs_enrolment,
            was_taken_over: self.reports_takeover,
            identity: session.identity.clone(),
            progress: session.phase.journal().join_progress(),
            join_attempt: session.phase.journal().claimed_attempt(),
            kubernetes_version: session.phase.instruction().map(|instruction| instruction.kubernetes_version.clone()),
            unready_pods: session.readiness.unready.clone(),
            agent,
        };
        Box::pin(call.dial().in_current_span())
    }
}

struct Dial {
    wait: Duration,
    /// The index of the server to connect to, in the list of server addresses for enrolled nodes.
    server: usize,
    offset: usize,
    /// Whether to enrol again before connecting, to get a valid certificate and the current server
    /// addresses.
    needs_enrolment: bool,
    was_taken_over: bool,
    agent: Agent,
    identity: Identity,
    progress: JoinProgress,
    join_attempt: u16,
    kubernetes_version: Option<String>,
    unready_pods: Vec<String>,
}

impl Dial {
    async fn dial(mut self) -> Result<Dialled, Error> {
        sleep(self.wait).await;
        let mut identity = None;
        if self.needs_enrolment {
            match self.re_enrol().await? {
                Ok(found) => identity = Some(found),
                Err(error @ (LinkError::Refused { .. } | LinkError::NotThisNode)) => {
                    return Ok(Dialled { link: Err(error), identity });
                }
                // A node listener may still be reachable.
                Err(error) => tracing::warn!(%error, "no enrolment listener answers"),
            }
        }
        self.identity = identity.as_ref().unwrap_or(&self.identity).clone();
        let urls = node_urls(&self.identity, &self.agent.settings);
        let Some(server) = urls.get(self.server % urls.len().max(1)) else {
            let link = Err(LinkError::Protocol("the fleet provided no server address for enrolled nodes".to_owned()));
            return Ok(Dialled { link, identity });
        };
        let preflight = self.agent.executor.preflight(self.progress, self.kubernetes_version.as_deref()).await;
        let preflight = Preflight { unready_pods: self.unready_pods, ..preflight };
        let Agent { facts, executor, instance, keyring, .. } = &self.agent;
        let config = tls(&self.identity, keyring)?;
        let facts = Facts { join_attempt: self.join_attempt, ..self.agent.settings.refresh(facts.clone()) };
        let mut hello = hello(
            &self.agent.settings,
            &facts,
            &preflight,
            self.identity.generation,
            executor.is_simulated(),
            *instance,
        );
        hello.was_taken_over = self.was_taken_over;
        hello.log_position = stored_position(&self.agent.settings.state_dir);
        let link = attach(server, config, hello, &self.identity).await;
        Ok(Dialled {
            link: link.inspect_err(|_| connection::deprioritise_address(server)).map(|link| (link, preflight)),
            identity,
        })
    }

    /// Enrols again with the machine's existing key, to get a valid certificate and the current
    /// server addresses. This succeeds only if the servers still recognise the machine's node ID.
    async fn re_enrol(&self) -> Result<Result<Identity, LinkError>, Error> {
        tracing::info!("asking an enrolment listener for a certificate and the current server addresses");
        let applicant = EnrolmentClient::new(&self.agent, Some(&self.identity), None)?;
        Ok(match applicant.request_from_any(self.offset).await {
            Ok(EnrolmentOutcome::Issued(identity)) if identity.node_id == self.identity.node_id => Ok(*identity),
            Ok(EnrolmentOutcome::Issued(_) | EnrolmentOutcome::Pending) => Err(LinkError::NotThisNode),
            Ok(EnrolmentOutcome::Refused(refused)) => {
                let reason = refused.reason().as_str_name().to_owned();
                Err(LinkError::Refused { reason, message: refused.message, passes: refused.retryable })
            }
            Err(error) => Err(error),
        })
    }
}

/// Builds the TLS configuration with the machine's client certificate. The configuration trusts
/// only servers that are Raft voters in the machine's fleet.
pub(super) fn tls(identity: &Identity, keyring: &Keyring) -> Result<Arc<ClientConfig>, Error> {
    let presented = keyring.key(identity.key)?.with_chain(identity.chain()?);
    let verifier = identity.server_verifier()?;
    let config =
        IdentityCell::new(presented).and_then(|presented| client_config_with(verifier, Some(Arc::new(presented))));
    config.map(Arc::new).map_err(|error| Error::Identity(error.to_string()))
}

fn hello(
    settings: &Settings,
    facts: &Facts,
    preflight: &Preflight,
    generation: u64,
    simulated: bool,
    instance: u64,
) -> proto::Hello {
    let boot_id = std::fs::read_to_string("/proc/sys/kernel/random/boot_id").unwrap_or_default();
    proto::Hello {
        agent_version: settings.build.version.clone(),
        boot_id: boot_id.trim().to_owned(),
        facts: Some(facts.clone().into()),
        preflight: Some(preflight.clone().into()),
        generation,
        simulated,
        instance,
        job_kinds: muster_model::JobKind::ALL.iter().map(ToString::to_string).collect(),
        ..proto::Hello::default()
    }
}

async fn attach(
    server: &ServerUrl,
    config: Arc<ClientConfig>,
    hello: proto::Hello,
    identity: &Identity,
) -> Result<ServerStream, LinkError> {
    let (channel, presented) = Box::pin(connection::connect_and_identify(server, config)).await?;
    let own = |error: &dyn std::fmt::Display| LinkError::Protocol(error.to_string());
    let peer = Peer::from_certificates(&presented).map_err(|error| own(&error))?;
    let next_root = successor(identity.pin().map_err(|error| own(&error))?, &presented);
    let root_disks = hello.facts.as_ref().map(|facts| root_ids(&facts.0.disks)).unwrap_or_default();
    let (outgoing, outgoing_rx) = mpsc::channel(SEND_QUEUE_CAPACITY);
    outgoing
        .try_send(proto::AgentMessage { message: Some(AgentPayload::Hello(hello)) })
        .map_err(|_| LinkError::Closed)?;
    let mut client = JoinServiceClient::new(channel.clone());
    let answer = timeout(ATTACH_TIMEOUT, client.attach(ReceiverStream::new(outgoing_rx)));
    let stream = answer.await.map_err(|_| LinkError::Stalled)??.into_inner();
    let (server, number) = (server.clone(), peer.spiffe.id().to_owned());
    Ok(ServerStream { server, number, next_root, channel, root_disks, outgoing, stream, is_closed: false })
}

/// Connects as an enrolled machine and returns the jobs that the server assigns to it, without
/// running them. Used by `muster-agent plan`.
pub(crate) async fn first_instruction(
    settings: &Settings,
    keyring: &Keyring,
    identity: &Identity,
    preflight: &Preflight,
) -> Result<proto::Instruction, Error> {
    let config = tls(identity, keyring)?;
    // Reuse the running agent's instance ID, if any. That agent is then briefly disconnected, and
    // the server does not report a cloned identity.
    let instance = StateLock::instance(&settings.state_dir).unwrap_or_default();
    let hello = hello(settings, &settings.facts(), preflight, identity.generation, false, instance);
    let mut last = "no server is configured".to_owned();
    for server in node_urls(identity, settings) {
        let read = async {
            let mut link = attach(&server, Arc::clone(&config), hello.clone(), identity).await?;
            loop {
                if let Incoming::Instruction(instruction) = link.next().await? {
                    return Ok::<_, LinkError>(*instruction);
                }
            }
        };
        match timeout(ATTACH_TIMEOUT, read).await {
            Ok(Ok(instruction)) => return Ok(instruction),
            Ok(Err(error)) => last = error.to_string(),
            Err(_) => last = format!("{server} did not send this machine's job list in time"),
        }
    }
    Err(Error::Unreachable { after: ATTACH_TIMEOUT, last })
}

/// Reads the last log position received from a server. Returns an empty vector if there is none.
pub(super) fn stored_position(state_dir: &Path) -> Vec<u8> {
    std::fs::read(state_dir.join(POSITION_FILE)).unwrap_or_default()
}
