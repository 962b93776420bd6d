//! Runs the agent's real logic for choosing and executing join steps on a simulated machine,
//! without a network session.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use muster_agent::Kubeadm;
use muster_agent::clients::kubelet_signer::KubeletSigner;
use muster_agent::instruction::{Instruction, JobKind, Key, Mode, Payload, PayloadFile};
use muster_agent::jobs::{Job, JobEvent, JobReporter};
use muster_agent::report::Report;
use muster_agent::session::journal::Journal;
use muster_agent::session::phase::{Action, Decider, Input};
use muster_model::job::{JobArgument, RESUME_CONFIG};
use muster_state::command::IssueKubeletCertificate;
use muster_state::{Digest, NodeId};
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tonic::Status;

use super::Shared;
use super::machine::Machine;
use crate::api::status;
use crate::join::instruction;
use crate::join::{self, wire::report};

const CONFIG: &str = "/run/muster/join.yaml";

pub(super) struct Agent {
    machine: Machine,
    /// The agent's journal of join steps, as last saved to the simulated disk.
    saved: Journal,
    process: Option<Process>,
}

/// The agent's in-memory state, which is lost in a crash.
struct Process {
    decider: Decider,
    executor: Kubeadm,
    job_events: (mpsc::Sender<JobEvent>, mpsc::Receiver<JobEvent>),
    tasks: JoinSet<()>,
    /// The revision of the node's record when the server last sent the agent an instruction, or
    /// `None` while the agent is disconnected.
    revision: Option<u64>,
    payload: Payload,
}

impl Agent {
    pub(super) fn new(model: &Shared, at: usize) -> Self {
        Self { machine: Machine { model: model.clone(), at }, saved: Journal::default(), process: None }
    }

    pub(super) async fn tick(&mut self) {
        let (model, id) = (self.machine.model.clone(), self.machine.node());
        let (is_up, server_is_up) = {
            let model = model.lock();
            (model.agent_is_up(self.machine.at), model.server_is_up())
        };
        model.lock().world.attached.remove(&id);
        if !is_up {
            self.process = None;
            return;
        }
        if self.process.is_none() {
            let executor = Kubeadm::new(Arc::new(self.machine.clone()));
            executor.take_over().await;
            let (decider, job_events, tasks) = (Decider::new(self.saved.clone()), mpsc::channel(64), JoinSet::new());
            self.process =
                Some(Process { decider, executor, job_events, tasks, revision: None, payload: Payload::default() });
        }
        if !server_is_up && self.process().revision.take().is_some() {
            self.step(Input::Detached);
        }
        while let Ok(job_events) = self.process().job_events.1.try_recv() {
            match job_events {
                JobEvent::Progress(key, progress, elapsed_ms) => self.step(Input::Progress(key, progress, elapsed_ms)),
                JobEvent::Ended(key, ended, elapsed_ms) => {
                    model.lock().log(self.machine.at, format_args!("{key} {ended:?}"));
                    self.step(Input::Ended(key, ended, elapsed_ms));
                }
                JobEvent::Probed(evidence) => self.step(Input::Probed(evidence)),
                JobEvent::Line(..) | JobEvent::Inspected(_) | JobEvent::Reconnect(_) | JobEvent::UpdateStaged(_) => {}
            }
        }
        if server_is_up {
            model.lock().world.attached.insert(id);
            self.receive_instruction();
        }
    }

    fn process(&mut self) -> &mut Process {
        self.process.as_mut().unwrap()
    }

    fn receive_instruction(&mut self) {
        let (model, id) = (self.machine.model.clone(), self.machine.node());
        let revision = model.lock().world.state.nodes[&id].revision;
        match self.process().revision.replace(revision) {
            None => self.step(Input::Attached),
            Some(last) if last == revision => return,
            Some(_) => {}
        }
        let current = instruction::for_node(&model.lock().world.state, &id).unwrap();
        let mut received: Instruction =
            muster_agent::session::wire::instruction(join::wire::render(&current, revision)).unwrap();
        // Only the steps of a join are modelled.
        received.steps.retain(|step| step.kind.is_step());
        self.process().executor.require(received.requirements.as_deref().cloned());
        self.step(Input::Instruction(received));
    }

    fn step(&mut self, input: Input) {
        let (decider, actions) = std::mem::take(&mut self.process().decider).on(input);
        self.process().decider = decider;
        let mut next = Vec::new();
        for action in actions {
            match action {
                Action::Save => self.saved = self.process().decider.journal().clone(),
                Action::Probe { again, .. } => self.probe(again),
                Action::Open(key) => next.push(self.open(&key)),
                Action::Run { key, kind, mode } => self.call(key, kind, mode),
                Action::Send(report) => next.push(self.send(report)),
                Action::Sweep(paths) => self.process().executor.sweep(&paths),
                Action::Cancel(_) => {}
            }
        }
        next.into_iter().for_each(|input| self.step(input));
    }

    fn probe(&mut self, again: bool) {
        let Process { executor, job_events, tasks, .. } = self.process();
        let (executor, job_events) = (executor.clone(), job_events.0.clone());
        tasks.spawn(async move {
            tokio::time::sleep(Duration::from_secs(if again { 5 } else { 0 })).await;
            drop(job_events.send(JobEvent::Probed(executor.evidence("node").await)).await);
        });
    }

    /// Builds a simulated payload (configuration files) for the join step `key`. As in production,
    /// it contains the bootstrap token only if the step begins the join.
    fn open(&mut self, key: &Key) -> Input {
        let kind = self.process().decider.instruction().unwrap().step(key).unwrap().kind;
        let token = {
            let state = &self.machine.model.lock().world.state;
            let id = state.nodes[&self.machine.node()].bootstrap_token.as_ref().filter(|_| kind.begins_join());
            id.and_then(|id| state.bootstrap_tokens.get(id)).cloned()
        };
        let file = |path: &str, token: &str| {
            let content = format!("token: t{token}").into_bytes().into();
            PayloadFile { path: path.to_owned(), mode: 0o600, content, transient: true }
        };
        let payload = Payload {
            files: vec![file(CONFIG, token.as_ref().map_or("", |token| token.id.as_str())), file(RESUME_CONFIG, "")],
            config_path: Some(CONFIG.to_owned()),
            needs_kubelet_certificate: token.is_some_and(|token| token.kubelet_certificates.is_some()),
            ..Payload::default()
        };
        let opened = Input::Opened { config_path: payload.config_path.clone(), transient: payload.transient_paths() };
        self.process().payload = payload;
        opened
    }

    fn call(&mut self, key: Key, kind: JobKind, mode: Mode) {
        let signer = Arc::new(self.machine.clone());
        let Process { executor, job_events, tasks, payload, .. } = self.process();
        let feed = JobReporter::new(key.clone(), job_events.0.clone()).with_signer(Some(signer));
        let job = Job {
            key,
            kind,
            mode,
            node_name: "node".to_owned(),
            kubernetes_version: "v1.34.3".to_owned(),
            payload: std::mem::take(payload),
            argument: JobArgument::None,
            config_path: None,
            limit: None,
            state_dir: "/nowhere".into(),
            stop: tokio_util::sync::CancellationToken::new(),
        };
        let executor = executor.clone();
        tasks.spawn(async move {
            let ended = Box::pin(executor.execute(job, &feed)).await;
            feed.ended(ended).await;
        });
    }

    /// Applies an agent's report to the state. The server acknowledges the report even if the state
    /// machine rejects it.
    fn send(&self, report: Report) -> Input {
        let acknowledged = Input::Acknowledged(report.sequence);
        let command = report::parse(self.machine.node(), muster_agent::session::wire::report(report)).unwrap();
        let world = &mut self.machine.model.lock().world;
        drop(world.state.apply_command(world.now_ms, command));
        acknowledged
    }
}

impl Machine {
    fn node(&self) -> NodeId {
        NodeId::from(format!("id-cp{}", self.at))
    }
}

impl fmt::Debug for Machine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "cp{}", self.at)
    }
}

#[async_trait::async_trait]
impl KubeletSigner for Machine {
    async fn sign(&self, attempt: u32, _: Vec<u8>) -> Result<Vec<u8>, Status> {
        self.agent_point("the kubelet's certificate is requested").await;
        let mut model = self.model.lock();
        if !model.server_is_up() {
            return Err(Status::unavailable("connection refused"));
        }
        let (world, node) = (&mut model.world, self.node());
        let (identity_key, kubelet_key) = (world.state.nodes[&node].identity.key, Digest([9; 32]));
        let command = IssueKubeletCertificate {
            node,
            attempt,
            identity_key,
            kubelet_key,
            not_after_ms: 0,
            caller: String::new(),
        };
        world
            .state
            .apply_command(world.now_ms, command)
            .map(|_| vec![0; 3])
            .map_err(|refusal| status::refusal_status(&refusal))
    }
}
