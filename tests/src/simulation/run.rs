//! Executes one simulation run, from empty disks to the final checks.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use muster_consensus::Peer;
use muster_state::{CommandEnvelope, State};
use tokio::task::JoinSet;
use tokio::time::Instant;

use super::client::Client;
use super::clock;
use super::commands;
use super::fault_injection;
use super::fencing;
use super::group::Group;
use super::history::History;
use super::journal::Journal;
use super::objects::{Object, Op};
use super::oracle;
use super::plan::{COUNTS, FAULT_PHASE_MS, Plan, Step, TOKENS};
use super::server::CallOutcome;

/// Timeout for a new group to become ready for its clients.
const SETUP_WITHIN: Duration = Duration::from_secs(60);

/// Time within which the group must recover after the last fault.
pub const HEALED_WITHIN: Duration = Duration::from_secs(10);

/// Timeout for a whole run, in virtual time.
const RUN_WITHIN: Duration = Duration::from_secs(600);

/// Timeout for each final operation after recovery, in milliseconds.
const LAST_WITHIN_MS: u64 = 5_000;

/// Tokio's `event_interval`: the number of task polls after which timers are checked even if tasks
/// are runnable.
const EVENTS: u32 = 1_000_000;

/// The result of a simulation run.
#[derive(Clone, Debug)]
pub struct Outcome {
    /// The plan of the run.
    pub plan: Plan,
    /// The invariant violations. Empty if the run passed.
    pub violations: Vec<String>,
    /// The operations of all clients and their outcomes.
    pub history: History,
    /// The journal lines, in order.
    pub lines: Vec<String>,
    /// A hash of all events, including messages. Identical runs have the same hash.
    pub trace: u64,
    /// Virtual time from the end of the last fault until the group had recovered.
    pub healed_after: Duration,
    /// Virtual duration of the whole run.
    pub lasted: Duration,
}

/// Runs `plan` on the current thread.
///
/// # Panics
/// Panics if the Tokio runtime cannot be created.
#[must_use]
pub fn run(plan: &Plan) -> Outcome {
    runtime().block_on(async { Run::new(plan).live(plan).await })
}

/// Sets up the group for `plan` and runs `script` on it instead of the plan's clients and faults.
///
/// # Panics
/// Panics if the Tokio runtime cannot be created or the group does not become ready.
pub fn script<T>(plan: &Plan, script: impl AsyncFnOnce(&Group) -> T) -> T {
    runtime().block_on(async {
        let run = Run::new(plan);
        tokio::spawn(run.group.task_order.clone().keep());
        assert!(run.set_up(plan).await, "the group is not ready after {SETUP_WITHIN:?}");
        script(&run.group).await
    })
}

fn runtime() -> tokio::runtime::Runtime {
    let mut builder = tokio::runtime::Builder::new_current_thread();
    // Poll the timer driver only when no task is runnable, so that scheduling does not depend on
    // the number of earlier polls.
    builder.enable_time().start_paused(true).event_interval(EVENTS).build().expect("a runtime")
}

struct Run {
    started_at: Instant,
    group: Arc<Group>,
    history: Arc<Mutex<History>>,
    healed_after: Duration,
}

impl Run {
    fn new(plan: &Plan) -> Self {
        let group = Group::new(plan, Arc::new(Journal::new()));
        Self { started_at: Instant::now(), group, history: Arc::default(), healed_after: Duration::ZERO }
    }

    async fn live(mut self, plan: &Plan) -> Outcome {
        let group = self.group.clone();
        tokio::spawn(group.task_order.clone().keep());
        let broken = async { group.broken.notified().await };
        tokio::select! {
            biased;
            () = broken => {}
            () = tokio::time::sleep(RUN_WITHIN) => group.violated(format!("the run does not end within {RUN_WITHIN:?}")),
            () = self.stages(plan) => {}
        }
        self.into_outcome(plan)
    }

    async fn stages(&mut self, plan: &Plan) {
        let mut watchers = JoinSet::new();
        if !self.set_up(plan).await {
            return self.group.violated(format!("the group is not ready after {SETUP_WITHIN:?}"));
        }
        watchers.spawn(self.group.clone().watch());
        watchers.spawn(self.group.clone().change_members());
        let clients = self.start_clients(plan);
        self.inject_faults(plan).await;
        // The clients may outlast the faults by many seconds, which must count towards the recovery.
        if self.heal().await {
            self.join(clients).await;
            self.final_reads(plan).await;
        }
    }

    /// Initializes the group on server 1, adds the other servers and creates the objects. Returns
    /// `false` on timeout.
    async fn set_up(&self, plan: &Plan) -> bool {
        let ready = async {
            for server in self.group.servers() {
                self.group.start(&server).await;
            }
            let first = self.group.at(0);
            self.group.network.certify([first.id]);
            let peer = Peer { address: "server-1.example:9446".to_owned() };
            first.ask(SETUP_WITHIN, |consensus| async move { consensus.initialize(peer).await.is_ok() }).await;
            let members = tokio::spawn(self.group.clone().change_members());
            while !self.group.has_converged() {
                tokio::time::sleep(Duration::from_millis(20)).await;
            }
            members.abort();
            for command in commands::setup(COUNTS) {
                let command = CommandEnvelope { request: None, command };
                let proposed = |command: CommandEnvelope| {
                    let within = Duration::from_secs(5);
                    first.ask(within, move |consensus| async move { consensus.propose(command, within).await })
                };
                while !matches!(proposed(command.clone()).await, CallOutcome::Answered(Ok(_))) {
                    tokio::time::sleep(Duration::from_millis(100)).await;
                }
            }
        };
        let within = tokio::time::timeout(SETUP_WITHIN, ready).await;
        self.group.journal.note(format_args!("{} voters and {} learners are ready", plan.voters, plan.learners));
        within.is_ok()
    }

    fn start_clients(&self, plan: &Plan) -> JoinSet<()> {
        let until = Instant::now() + Duration::from_millis(FAULT_PHASE_MS);
        let client = |number| Client::new(self.group.clone(), self.history.clone(), number);
        (0..).zip(&plan.clients).map(|(number, steps)| client(number).run(steps.clone(), until)).collect()
    }

    /// Injects all faults, and returns when the last one has ended.
    async fn inject_faults(&self, plan: &Plan) {
        let inject = |number, fault| fault_injection::inject(self.group.clone(), number, fault);
        self.join((0..).zip(&plan.faults).map(|(number, fault)| inject(number, fault.clone())).collect()).await;
    }

    /// Waits for `tasks`. A panic is a violation, because it skips operations or a fault.
    async fn join(&self, mut tasks: JoinSet<()>) {
        while let Some(result) = tasks.join_next().await {
            if let Err(error) = result {
                self.group.violated(format!("a client or a fault did not complete: {error}"));
            }
        }
    }

    /// Waits for the group to recover. Records a violation and returns `false` on timeout.
    async fn heal(&mut self) -> bool {
        self.group.network.clear_rules();
        let since = Instant::now();
        self.group.journal.note(format_args!("the last fault has ended"));
        while !self.group.has_converged() {
            if since.elapsed() > HEALED_WITHIN {
                let states: Vec<_> = self.group.servers().iter().map(|server| (server.id, server.status())).collect();
                self.group.violated(format!("the group has not recovered after {HEALED_WITHIN:?}: {states:?}"));
                return false;
            }
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
        self.healed_after = since.elapsed();
        self.group.journal.note(format_args!("the group has recovered"));
        true
    }

    /// Performs one write and reads every object on each server.
    async fn final_reads(&self, plan: &Plan) {
        let mut client = Client::new(self.group.clone(), self.history.clone(), u32::MAX);
        let objects = (0..TOKENS).map(Object::Token).chain((0..COUNTS.locks).map(Object::Lock));
        let registers = (0..COUNTS.registers).map(Object::Register);
        let objects: Vec<Object> = objects.chain(registers).chain((0..COUNTS.counters).map(Object::Counter)).collect();
        let serials = plan.clients.iter().map(Vec::len).sum::<usize>();
        for position in 0..self.group.servers().len() {
            let serial = u32::try_from(serials + position + 1).unwrap_or(u32::MAX);
            let step = |object, ask| Step {
                wait_ms: 0,
                object,
                ask,
                request: ask != Op::Look,
                echo: false,
                server: position,
                within_ms: LAST_WITHIN_MS,
            };
            client.take(&step(Object::Counter(0), Op::Add { serial })).await;
            for object in &objects {
                client.take(&step(*object, Op::Look)).await;
            }
        }
        while !self.group.has_converged() {
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    }

    fn into_outcome(self, plan: &Plan) -> Outcome {
        let history = self.history.lock().unwrap_or_else(PoisonError::into_inner).clone();
        let mut violations = self.group.violations();
        if violations.is_empty() {
            let states: BTreeMap<u64, State> = self
                .group
                .servers()
                .iter()
                .filter_map(|server| Some((server.id, server.consensus()?.read(State::clone))))
                .collect();
            violations = oracle::verify(&states, &history, clock::right_ms(self.started_at.elapsed()));
            let actions = self.group.actions.lock().unwrap_or_else(PoisonError::into_inner);
            violations.extend(states.values().next().map(|state| fencing::verify(state, &actions)).unwrap_or_default());
        } else if let Err(violation) = history.verify() {
            violations.push(violation.to_string());
        }
        let journal = self.group.journal.clone();
        Outcome {
            plan: plan.clone(),
            violations,
            history,
            lines: journal.lines(),
            trace: journal.hash(),
            healed_after: self.healed_after,
            lasted: self.started_at.elapsed(),
        }
    }
}
