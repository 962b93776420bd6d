//! A property test of the state machine with lagging servers, lost reports, broken streams and
//! agent crashes. Invariants are checked after each input. Finally all faults stop, and the join
//! must complete.

use std::collections::{BTreeMap, BTreeSet};

use proptest::prelude::*;

use super::*;
use crate::report::Report;

#[derive(Debug, Clone)]
enum Event {
    Attach,
    Detach,
    Instruct,
    InstructFromThePast,
    Hold(bool),
    Acknowledge,
    Answer,
    Succeed,
    Fail,
    Crash { done: bool },
    NewAttempt,
}

/// The model of the server and the machine, against which the agent's actions are checked.
#[derive(Default)]
struct World {
    phase: Decider,
    disk: Journal,
    attempt: u32,
    hold: bool,
    /// Whether the last instruction that the agent accepted had `hold` set.
    held: bool,
    recorded: BTreeSet<Key>,
    past: Vec<Instruction>,
    reports: BTreeMap<u64, Report>,
    /// Whether the agent is waiting for a payload to be decrypted.
    opening: bool,
    probing: Option<Key>,
    running: Option<(Key, JobKind)>,
    watching: Option<Key>,
    /// Whether the running job only resets the machine and then fails.
    resetting: bool,
    /// The jobs that were started and have not finished or been probed since.
    begun: BTreeSet<Key>,
    /// The jobs whose changes are complete on the machine.
    done: BTreeSet<Key>,
    trace: Vec<String>,
}

const STEPS: [(&str, JobKind); 4] = [
    ("prepare", JobKind::JoinPrepare),
    ("etcd-join", JobKind::JoinEtcd),
    ("finish", JobKind::JoinFinish),
    ("ready", JobKind::WaitReady),
];

impl World {
    fn new() -> Self {
        Self { attempt: 1, ..Self::default() }
    }

    fn instruction(&self) -> Instruction {
        let step = |(id, kind): (&str, JobKind)| {
            let done = self.recorded.contains(&key(self.attempt, id));
            AssignedJob { done, ..mk_step(id, kind) }
        };
        Instruction { hold: self.hold, ..mk_instruction(self.attempt, STEPS.map(step).to_vec()) }
    }

    fn apply_input(&mut self, input: Input) {
        self.trace.push(format!("{input:?}"));
        if let Input::Instruction(instruction) = &input
            && instruction.attempt >= self.disk.attempt
        {
            self.held = instruction.hold;
        }
        let (phase, actions) = std::mem::take(&mut self.phase).on(input);
        self.phase = phase;
        let mut saved = false;
        for action in actions {
            self.trace.push(format!("    {action:?}"));
            match action {
                Action::Save => {
                    self.disk = self.phase.journal().clone();
                    saved = true;
                }
                Action::Open(key) => {
                    self.check_wanted(&key);
                    self.opening = true;
                }
                Action::Probe { key, again, .. } => {
                    if !again {
                        self.check_wanted(&key);
                    }
                    self.probing = Some(key);
                }
                Action::Run { key, kind, mode } => self.begin(key, kind, mode, saved),
                Action::Send(report) => {
                    self.reports.insert(report.sequence, report);
                }
                Action::Cancel(key) => {
                    assert_eq!(self.watching.take(), Some(key));
                }
                Action::Sweep(_) => {}
            }
        }
    }

    fn check_wanted(&self, key: &Key) {
        let trace = self.trace.join("\n");
        assert!(!self.held, "job started while on hold\n{trace}");
        let ended = self.disk.entries.get(key).is_some_and(|entry| entry.state.is_terminal());
        assert!(!ended, "finished job started again\n{trace}");
    }

    fn begin(&mut self, key: Key, kind: JobKind, mode: Mode, saved: bool) {
        let trace = self.trace.join("\n");
        assert!(saved, "job ran before it was journalled\n{trace}");
        assert!(matches!(self.disk.entries[&key].state, State::Started { .. }), "{trace}");
        if kind.is_read_only() {
            assert_eq!(self.watching.replace(key), None, "two watches\n{trace}");
            return;
        }
        assert_eq!(self.running, None, "two calls at once\n{trace}");
        // On a machine that has joined, the executor refuses a join before it changes anything.
        if mode == Mode::Fresh && !self.disk.joined {
            assert!(!self.begun.contains(&key), "job ran again without a probe\n{trace}");
            assert!(!self.done.contains(&key), "job ran twice\n{trace}");
        }
        self.resetting = mode == Mode::GiveUp;
        self.begun.insert(key.clone());
        self.running = Some((key, kind));
    }

    fn evidence(&self, key: &Key) -> Evidence {
        let done = self.done.contains(key);
        let prepared = self.done.iter().any(|key| key.step == "prepare");
        Evidence {
            admin_conf: prepared,
            manifests: prepared,
            traces: prepared || done,
            membership: if done && key.step == "etcd-join" { Membership::Voter } else { Membership::Absent },
            ..Evidence::default()
        }
    }

    fn act(&mut self, event: &Event) {
        match event {
            Event::Attach => {
                self.reports.clear();
                self.apply_input(Input::Attached);
            }
            Event::Detach => {
                self.reports.clear();
                self.apply_input(Input::Detached);
            }
            Event::Instruct => {
                let instruction = self.instruction();
                self.past.push(instruction.clone());
                self.apply_input(Input::Instruction(instruction));
            }
            Event::InstructFromThePast => {
                if let Some(instruction) = self.past.first().cloned() {
                    self.apply_input(Input::Instruction(instruction));
                }
            }
            Event::Hold(hold) => self.hold = *hold,
            Event::Acknowledge => self.acknowledge(),
            Event::Answer => self.answer(),
            Event::Succeed => self.end(true),
            Event::Fail => self.end(false),
            Event::Crash { done } => self.crash(*done),
            Event::NewAttempt => self.attempt += 1,
        }
    }

    fn acknowledge(&mut self) {
        if let Some((sequence, report)) = self.reports.pop_first() {
            if matches!(report.outcome, Outcome::Succeeded(_)) {
                self.recorded.insert(report.key);
            }
            self.apply_input(Input::Acknowledged(sequence));
        }
    }

    fn answer(&mut self) {
        if std::mem::take(&mut self.opening) {
            self.apply_input(Input::Opened { config_path: Some("/k".to_owned()), transient: vec!["/k".to_owned()] });
        } else if let Some(key) = self.probing.take() {
            let evidence = self.evidence(&key);
            // Once probed, an idempotent job may run again.
            self.begun.remove(&key);
            if !self.done.contains(&key) || key.step == "finish" {
                self.done.remove(&key);
            }
            self.apply_input(Input::Probed(evidence));
        }
    }

    fn end(&mut self, good: bool) {
        let good = good && !(self.resetting && self.running.is_some());
        let running = self.running.take().map(|(key, _)| key);
        // A readiness wait ends only on success.
        let ended = running.or_else(|| if good { self.watching.take() } else { None });
        let Some(key) = ended else { return };
        self.begun.remove(&key);
        if good {
            self.done.insert(key.clone());
            self.apply_input(Input::Ended(key, JobResult::Succeeded(Observations::default()), 1));
        } else {
            // The machine was reset after the failure.
            self.done.clear();
            self.apply_input(Input::Ended(key, JobResult::Failed(Failure::untouched(Cause::Unknown, "x")), 1));
        }
    }

    fn crash(&mut self, done: bool) {
        self.trace.push("--- crash".to_owned());
        if let Some((key, _)) = self.running.take()
            && done
            && !self.resetting
        {
            self.done.insert(key);
        }
        (self.opening, self.probing, self.watching) = (false, None, None);
        self.reports.clear();
        self.phase = Decider::new(self.disk.clone());
    }

    /// Stops injecting faults and drives the join to completion.
    fn heal(&mut self) {
        self.hold = false;
        // A failed attempt is final, so the server starts a new one.
        self.attempt += 1;
        self.act(&Event::Attach);
        for _ in 0..40 {
            let failed = |(key, entry): (&Key, &Entry)| {
                key.attempt == self.attempt && matches!(entry.state, State::Failed { .. })
            };
            self.attempt += u32::from(self.disk.entries.iter().any(failed));
            self.act(&Event::Instruct);
            self.act(&Event::Answer);
            self.act(&Event::Answer);
            self.act(&Event::Answer);
            self.act(&Event::Succeed);
            while !self.reports.is_empty() {
                self.act(&Event::Acknowledge);
            }
        }
    }
}

fn event() -> impl Strategy<Value = Event> {
    prop_oneof![
        3 => Just(Event::Attach),
        2 => Just(Event::Detach),
        8 => Just(Event::Instruct),
        1 => Just(Event::InstructFromThePast),
        1 => any::<bool>().prop_map(Event::Hold),
        6 => Just(Event::Acknowledge),
        8 => Just(Event::Answer),
        6 => Just(Event::Succeed),
        1 => Just(Event::Fail),
        3 => any::<bool>().prop_map(|done| Event::Crash { done }),
        1 => Just(Event::NewAttempt),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 400, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    #[ignore = "e2e: slow"]
    fn join_eventually_completes_after_any_sequence_of_events(events in prop::collection::vec(event(), 1..80)) {
        let mut world = World::new();
        for event in &events {
            world.act(event);
        }
        world.heal();
        let attempt = world.attempt;
        for (id, _) in STEPS {
            let wanted = key(attempt, id);
            prop_assert!(world.recorded.contains(&wanted), "{id} was never recorded\n{}", world.trace.join("\n"));
        }
        prop_assert!(world.phase.is_fully_reported() && world.phase.is_idle());
    }
}
