//! Serves one agent's gRPC stream: sends the jobs that the agent must run and records its reports.

mod safety;

use std::{
    hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher},
    sync::{Arc, atomic::AtomicU64},
    time::Duration,
};

use muster_proto::join::v1::{
    AgentMessage, Goodbye, Hello, LogLines, Probe, Report, ReportAck, ServerMessage, Welcome,
    agent_message::Message as FromAgent, server_message::Message as ToAgent,
};
use muster_state::{
    Refusal,
    command::{JobOutcome, RecordDisconnection, RecordHello},
    facts::Preflight,
    limits::{CLAIM_MAX, PROBE_MS, clip_to},
    record::{Attachment, Job, JobKind, StreamEnd},
};
use tokio::{
    sync::{mpsc, oneshot},
    time::{Instant, sleep_until},
};
use tonic::{Status, Streaming};

use super::instruction;
use crate::join::wire::report;
use crate::{
    api::{caller::NodeCaller, listener::LastActivity, status},
    clock::now_ms,
    context::{Server, urls::Urls},
    join::instruction::Instruction,
    peers::backend::SignError,
    sessions::Session,
    store::ProposeError,
    telemetry::metrics::{self, AuthenticationFailure},
};

/// The idle time after which a broken agent stream is recorded as "went silent" rather than "closed
/// by the agent". The server's ping timeout is twice as long.
const SILENT_AFTER: Duration = Duration::from_secs(5);

/// The state of one agent's stream.
pub(super) struct NodeStream {
    pub(super) server: Arc<Server>,
    pub(super) node: NodeCaller,
    pub(super) session: Session,
    /// The queue of messages to the agent. Sending an error ends the stream. Messages are boxed to
    /// keep the channel's preallocated buffer small.
    pub(super) out: mpsc::Sender<Result<Box<ServerMessage>, Status>>,
    /// The ID of the agent process, which changes each time the agent restarts.
    pub(super) instance: u64,
    pub(super) last_activity: LastActivity,
    /// The Raft log index that this server last sent to the agent.
    pub(super) sent_index: AtomicU64,
}

impl NodeStream {
    /// Confirms the agent's identity and records its connection. Both happen in a single Raft
    /// command, so a mass reconnect costs only one command per agent.
    async fn attach(&self, hello: Box<Hello>) -> Result<(), Status> {
        safety::check_position(self, &hello.log_position).await?;
        let command = RecordHello { key: Some(self.node.key), instance: self.instance, ..self.hello_command(*hello)? };
        self.server.store.propose(command).await.map_err(|error| super::identity_status(error.into()))?;
        // Recording the hello may have detected a copied key and locked the node.
        let refusal = self.server.store.read(|state| state.nodes.get(&self.node.id)?.check_unlocked().err());
        refusal.map_or(Ok(()), |refusal| Err(status::refusal_status(&refusal)))
    }

    fn hello_command(&self, hello: Hello) -> Result<RecordHello, Status> {
        let facts = hello.facts.unwrap_or_default().0.accepted().map_err(Status::invalid_argument)?;
        let preflight = hello.preflight.unwrap_or_default().0.accepted(self.server.store.clock_ms());
        Ok(RecordHello {
            node: self.node.id.clone(),
            boot_id: hello.boot_id,
            agent_version: hello.agent_version,
            facts,
            preflight,
            simulated: hello.simulated,
            // A newer agent may support job kinds that this server does not.
            job_kinds: hello.job_kinds.iter().filter_map(|word| word.parse::<JobKind>().ok()).collect(),
            stream: Some(self.attachment()),
            key: None,
            instance: 0,
            was_taken_over: hello.was_taken_over,
        })
    }

    /// Checks whether the state records this stream as the agent's current connection.
    fn is_recorded(&self) -> bool {
        let at = self.server.store.read(|state| state.nodes.get(&self.node.id)?.attached);
        at == Some(self.attachment())
    }

    /// Decides whether an agent's stream was closed or went silent, based on how long it was idle.
    /// Used when the agent gave no reason for disconnecting.
    fn classify_disconnect(&self) -> StreamEnd {
        if self.last_activity.silence() >= SILENT_AFTER { StreamEnd::Silent } else { StreamEnd::Closed }
    }

    fn attachment(&self) -> Attachment {
        Attachment { server: self.server.id, start: self.server.start, stream: self.session.number }
    }

    async fn send(&self, message: ToAgent) -> Result<(), Status> {
        let message = ServerMessage { message: Some(message) };
        self.out.send(Ok(Box::new(message))).await.map_err(|_| Status::cancelled("the agent disconnected"))
    }
}

/// The sender that reports whether the agent's connection was accepted and recorded.
type AttachResultSender = oneshot::Sender<Result<(), Status>>;

/// Records the agent's connection, serves the stream until it ends, and records the disconnection.
/// Sends the result of recording the connection to `attached_tx`.
///
/// Messages, and the futures that propose Raft commands, are boxed, so that an idle stream does not
/// hold their memory.
pub(super) async fn run(
    stream: NodeStream,
    hello: Box<Hello>,
    from_agent: Streaming<AgentMessage>,
    attached_tx: AttachResultSender,
) {
    let attached = Box::pin(stream.attach(hello)).await;
    let is_attached = attached.is_ok();
    let is_delivered = attached_tx.send(attached).is_ok();
    let mut how = StreamEnd::Unseen;
    if is_attached && is_delivered {
        stream.session.make_current();
        how = serve(&stream, from_agent).await;
    }
    // A stopping server skips this. It marks all its streams as ended at its next start, when most
    // of its agents have moved to other servers.
    if stream.is_recorded() && !stream.server.stopping.is_cancelled() {
        let ended = RecordDisconnection { node: stream.node.id.clone(), stream: stream.attachment(), how };
        if let Err(err) = Box::pin(stream.server.store.propose(ended)).await {
            tracing::debug!(node = %stream.node.id, %err, "failed to record the end of an agent stream");
        }
    }
}

/// Serves the stream until either side ends it, a newer stream of the node replaces it, or the
/// node's identity is no longer accepted.
async fn serve(stream: &NodeStream, mut from_agent: Streaming<AgentMessage>) -> StreamEnd {
    let NodeStream { server, node, session, out, .. } = stream;
    let mut watch = server.store.watch_node(&node.id);
    let (mut welcome_hash, mut sent, mut probe) = (None, None, SentProbe::default());
    loop {
        let up_to_date = Box::pin(async {
            probe.forward(stream).await?;
            reattach_if_lost(stream).await?;
            welcome(stream, &mut welcome_hash).await?;
            instruct(stream, &mut sent).await
        });
        if let Err(status) = up_to_date.await {
            let _ = out.send(Err(status)).await;
            return StreamEnd::Unseen;
        }
        tokio::select! {
            () = out.closed() => return stream.classify_disconnect(),
            () = server.stopping.cancelled() => {
                // The agent reconnects to another server, or to this one later.
                let _ = out.try_send(Err(Status::unavailable("the server is stopping")));
                return StreamEnd::Unseen;
            }
            () = session.replaced.cancelled() => {
                let _ = out.send(Err(status::superseded("stream"))).await;
                return StreamEnd::Unseen;
            }
            () = probe.timed_out() => {
                let _ = out.try_send(Err(Status::unavailable("the agent missed a liveness probe; reconnect")));
                return StreamEnd::Silent;
            }
            changed = watch.changed() => if changed.is_err() { return StreamEnd::Unseen },
            message = receive(&mut from_agent) => {
                let Some(message) = message else { return stream.classify_disconnect() };
                if let FromAgent::Goodbye(Goodbye { finished }) = *message {
                    return if finished { StreamEnd::Finished } else { StreamEnd::Stopped };
                }
                probe.deadline.take_if(|_| matches!(*message, FromAgent::Probe(_)));
                if let Err(status) = Box::pin(handle_message(stream, *message)).await {
                    let _ = out.send(Err(status)).await;
                    return StreamEnd::Unseen;
                }
            }
        }
    }
}

/// Returns the agent's next message, or `None` once the stream has ended. This function is cancel safe.
async fn receive(from_agent: &mut Streaming<AgentMessage>) -> Option<Box<FromAgent>> {
    loop {
        // A newer agent may send message types that this server does not support.
        if let Some(message) = from_agent.message().await.ok()??.message {
            return Some(Box::new(message));
        }
    }
}

/// The last liveness probe forwarded to the agent.
#[derive(Default)]
struct SentProbe {
    probed_ms: Option<u64>,
    /// The deadline for the agent's response, or `None` once it has responded.
    deadline: Option<Instant>,
}

impl SentProbe {
    /// Sends the agent a liveness probe if the replicated state requests a new one.
    async fn forward(&mut self, stream: &NodeStream) -> Result<(), Status> {
        let probed_ms = stream.server.store.read(|state| state.nodes.get(&stream.node.id)?.probed_ms);
        if std::mem::replace(&mut self.probed_ms, probed_ms) == probed_ms || probed_ms.is_none() {
            return Ok(());
        }
        self.deadline = Some(Instant::now() + Duration::from_millis(PROBE_MS));
        stream.send(ToAgent::Probe(Probe {})).await
    }

    /// Completes when the probe times out. Never completes if no probe is outstanding.
    async fn timed_out(&self) {
        match self.deadline {
            Some(deadline) => sleep_until(deadline).await,
            None => std::future::pending().await,
        }
    }
}

/// Sends the server URLs and the root CA pin to the agent, unless they are unchanged since the last
/// call. `welcome_hash` tracks the values that were last sent.
async fn welcome(stream: &NodeStream, welcome_hash: &mut Option<u64>) -> Result<(), Status> {
    let server = &stream.server;
    let (Urls { nodes: node_urls, enrolment: enrolment_urls, .. }, root_pin) = (server.urls(), server.root_pin());
    let now = BuildHasherDefault::<DefaultHasher>::default().hash_one((&node_urls, &enrolment_urls, &root_pin));
    if welcome_hash.replace(now) == Some(now) {
        return Ok(());
    }
    let server_unix_ms = server.store.clock_ms();
    stream.send(ToAgent::Welcome(Welcome { server_unix_ms, node_urls, enrolment_urls, root_pin })).await
}

/// Sends the agent its current job list, if that differs from the one sent last.
async fn instruct(stream: &NodeStream, sent: &mut Option<Instruction>) -> Result<(), Status> {
    let NodeStream { server, node, .. } = stream;
    let found = server.store.read(|state| {
        let instances = &state.nodes.get(&node.id)?.instances;
        let is_superseded = !instances.is_empty() && instances.last != stream.instance;
        Some((instruction::current(state, &node.id, &node.key)?, is_superseded))
    });
    let Some((current, is_superseded)) = found else {
        // An agent keeps its stream until it has opened one with its renewed key.
        let is_renewed = |state: &muster_state::State| state.node_of_key(&node.key).is_some_and(|it| it.id == node.id);
        if !server.store.read(is_renewed) {
            metrics::authentication_failed(AuthenticationFailure::Unknown);
        }
        return Err(Status::permission_denied("this node certificate is no longer accepted; see `muster get nodes`"));
    };
    if is_superseded {
        // The other agent may be connected to another server, and two agents must not run the same
        // step.
        return Err(status::superseded("agent"));
    }
    if sent.as_ref() == Some(&current.instruction) {
        return Ok(());
    }
    match instruction::finish(server, (&node.id, node.key), &current).await {
        Ok(message) => {
            safety::send_position(stream).await?;
            stream.send(ToAgent::Instruction(message)).await?;
            *sent = Some(current.instruction);
            Ok(())
        }
        // The state has changed in the meantime, and that change wakes this stream again.
        Err(SignError::Moved | SignError::Refused(_)) => Ok(()),
        Err(error) => Err(status::signing_status(error)),
    }
}

async fn handle_message(stream: &NodeStream, message: FromAgent) -> Result<(), Status> {
    let NodeStream { server, node, .. } = stream;
    // Waiting stops reading from the stream. Ending the stream would cost more writes, and would
    // interrupt an honest agent that only reports often.
    if matches!(message, FromAgent::Hello(_) | FromAgent::Preflight(_) | FromAgent::Probe(_)) {
        server.budgets.wait_for_node_write(&node.id).await;
    }
    match message {
        FromAgent::Hello(hello) => server.store.propose(stream.hello_command(hello)?).await.map_err(Status::from),
        FromAgent::Preflight(preflight) => fresh_preflight(stream, preflight.0).await,
        FromAgent::Probe(Probe {}) => match last_hello(stream) {
            Some(known) => server.store.propose(known).await.map_err(Status::from),
            None => Ok(()),
        },
        FromAgent::ClockUnixMs(agent_unix_ms) => safety::compare_clock(stream, agent_unix_ms).await,
        // `serve` has already ended the stream on a goodbye.
        FromAgent::Goodbye(_) => Ok(()),
        FromAgent::Log(LogLines { step, lines, .. }) => {
            let step = clip_to(&step, CLAIM_MAX);
            server.sessions.log(&node.id, &step, report::clip_lines(lines), now_ms());
            Ok(())
        }
        FromAgent::Report(report) => {
            let sequence = report.sequence;
            record_report(server, node, report).await?;
            stream.send(ToAgent::Ack(ReportAck { sequence })).await
        }
    }
}

async fn fresh_preflight(stream: &NodeStream, preflight: Preflight) -> Result<(), Status> {
    let Some(mut command) = last_hello(stream) else { return Ok(()) };
    command.preflight = preflight.accepted(stream.server.store.clock_ms());
    stream.server.store.propose(command).await.map_err(Status::from)
}

/// Marks the agent as connected again if the replicated state wrongly shows it as disconnected.
/// This can happen when the end of the agent's previous stream is recorded late.
async fn reattach_if_lost(stream: &NodeStream) -> Result<(), Status> {
    let is_forgotten = stream.server.store.read(|state| {
        let node = state.nodes.get(&stream.node.id);
        node.is_some_and(|node| node.attached.is_none() && node.locked.is_none())
    });
    let Some(known) = is_forgotten.then(|| last_hello(stream)).flatten() else { return Ok(()) };
    stream.server.store.propose(known).await.map_err(Status::from)
}

/// Builds a Raft command that marks the agent as connected through this stream. The agent's
/// details, such as its version, are copied from the node's existing record.
fn last_hello(stream: &NodeStream) -> Option<RecordHello> {
    stream.server.store.read(|state| {
        // Ignore a stream whose key was replaced when the machine re-enrolled.
        let node = state.nodes.get(&stream.node.id).filter(|node| node.owns_key(&stream.node.key))?;
        Some(RecordHello {
            node: node.id.clone(),
            boot_id: node.boot_id.clone(),
            agent_version: node.agent_version.clone(),
            facts: node.facts.clone(),
            preflight: node.preflight.clone().unwrap_or_default(),
            simulated: node.simulated,
            job_kinds: node.job_kinds,
            stream: Some(stream.attachment()),
            key: None,
            instance: 0,
            was_taken_over: false,
        })
    })
}

/// Commits an agent's job report to the Raft log. A rejected report is still acknowledged, because
/// resending it would not help.
///
/// If the node is quarantined (locked), the stream ends instead, and the agent keeps its report
/// until the node is unlocked.
async fn record_report(server: &Server, node: &NodeCaller, report: Report) -> Result<(), Status> {
    let report = report::parse(node.id.clone(), report).map_err(Status::invalid_argument)?;
    let job = report.job.clone();
    // Only a task's final report is written to the Raft log, except that users wait for an install.
    let is_background = |job: &Job| job.task().is_some() && !job.kind.is_install();
    let is_task = || server.store.read(|state| state.nodes.get(&node.id)?.job(&job).map(is_background)) == Some(true);
    if matches!(report.outcome, JobOutcome::Running { .. }) && is_task() {
        return Ok(());
    }
    server.budgets.wait_for_node_write(&node.id).await;
    match server.store.propose(report).await {
        Err(ProposeError::Refused(refusal)) if !matches!(refusal, Refusal::Locked(_) | Refusal::KeyCopied { .. }) => {
            tracing::warn!(node = %node.id, job = job.as_str(), why = %refusal, "agent report refused");
            Ok(())
        }
        other => other.map_err(Status::from),
    }
}

#[cfg(test)]
mod tests {
    fn size_of_output<A, B, C, D, T>(_: impl Fn(A, B, C, D) -> T) -> usize {
        size_of::<T>()
    }

    #[test]
    fn task_of_an_idle_stream_reserves_no_memory_for_messages() {
        let bytes = size_of_output(super::run);
        assert!(bytes <= 5 * 1024, "{bytes} bytes per connected agent");
    }
}
