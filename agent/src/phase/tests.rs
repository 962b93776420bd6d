use std::time::Duration;

use super::*;
use crate::kubeadm::Cause;
use crate::report::{EtcdMember, EtcdMembers, NodeObservation};

mod on_demand_jobs;
mod properties;
mod reporting;

fn mk_step(id: &str, kind: JobKind) -> Step {
    Step {
        id: id.to_owned(),
        kind,
        open: true,
        done: false,
        payload: None,
        limit: Some(Duration::from_secs(60)),
        argument: String::new(),
    }
}

fn mk_instruction(attempt: u32, steps: Vec<Step>) -> Instruction {
    Instruction {
        revision: 1,
        attempt,
        node_name: "n1".to_owned(),
        cluster: "prod".to_owned(),
        phase: "Joining".to_owned(),
        has_failed: false,
        message: String::new(),
        hold: false,
        steps,
        complete: false,
        kubernetes_version: "v1.36.2".to_owned(),
        requirements: None,
    }
}

fn key(attempt: u32, step: &str) -> Key {
    Key { attempt, step: step.to_owned() }
}

/// A test driver for the state machine that keeps the actions of the last input.
struct Driver {
    phase: Decider,
    actions: Vec<Action>,
}

impl Driver {
    fn new(journal: Journal) -> Self {
        Self { phase: Decider::new(journal), actions: Vec::new() }
    }

    /// Creates a driver that is connected and has received `instruction`.
    fn instructed(journal: Journal, instruction: Instruction) -> Self {
        let mut driver = Self::new(journal);
        driver.on(Input::Attached);
        driver.on(Input::Instruction(instruction));
        driver
    }

    fn on(&mut self, input: Input) -> &[Action] {
        let (phase, actions) = std::mem::take(&mut self.phase).on(input);
        (self.phase, self.actions) = (phase, actions);
        &self.actions
    }

    fn opened(&mut self) -> &[Action] {
        self.on(Input::Opened { config_path: Some("/k.yaml".to_owned()), transient: vec!["/k.yaml".to_owned()] })
    }

    fn succeed(&mut self, key: &Key) -> &[Action] {
        self.on(Input::Ended(key.clone(), JobResult::Succeeded(Observations::default()), 5))
    }

    fn fail(&mut self, key: &Key, clean: bool) -> &[Action] {
        let failure = Failure { clean, ..Failure::untouched(Cause::TokenExpired, "x") };
        self.on(Input::Ended(key.clone(), JobResult::Failed(failure), 5))
    }

    fn ran(&self) -> Vec<(String, Mode)> {
        let run = |action: &Action| match action {
            Action::Run { key, mode, .. } => Some((key.step.clone(), *mode)),
            _ => None,
        };
        self.actions.iter().filter_map(run).collect()
    }

    fn outcomes(&self) -> Vec<Outcome> {
        let sent = |action: &Action| match action {
            Action::Send(report) => Some(report.outcome.clone()),
            _ => None,
        };
        self.actions.iter().filter_map(sent).collect()
    }
}

/// Returns the journal left by an agent that crashed during a job of `kind`.
fn interrupted(attempt: u32, step: &str, kind: JobKind) -> Journal {
    let mut driver = Driver::instructed(Journal::default(), mk_instruction(attempt, vec![mk_step(step, kind)]));
    driver.opened();
    driver.phase.journal().clone()
}

#[test]
fn step_is_decrypted_and_journalled_before_it_runs() {
    let mut driver =
        Driver::instructed(Journal::default(), mk_instruction(1, vec![mk_step("join", JobKind::JoinWorker)]));
    assert_eq!(driver.actions.last(), Some(&Action::Open(key(1, "join"))));
    driver.opened();
    let [Action::Save, Action::Send(started), Action::Run { mode: Mode::Fresh, .. }] = &driver.actions[..] else {
        panic!("{:?}", driver.actions)
    };
    assert_eq!(started.outcome, Outcome::Started);
    let journal = driver.phase.journal();
    assert_eq!(journal.changed_by, Some(1));
    assert_eq!((journal.config_path.as_deref(), journal.transient_files.len()), (Some("/k.yaml"), 1));
    assert!(matches!(journal.entries[&key(1, "join")].state, State::Started { .. }));
}

#[test]
fn step_waits_until_previous_step_is_recorded() {
    let steps = vec![mk_step("prepare", JobKind::JoinPrepare), mk_step("etcd-join", JobKind::JoinEtcd)];
    let mut instruction = mk_instruction(1, steps);
    let mut driver = Driver::instructed(Journal::default(), instruction.clone());
    driver.opened();
    driver.succeed(&key(1, "prepare"));
    assert!(driver.ran().is_empty() && driver.phase.is_idle(), "{:?}", driver.actions);
    instruction.steps[0].done = true;
    driver.on(Input::Instruction(instruction));
    assert_eq!(driver.actions.last(), Some(&Action::Open(key(1, "etcd-join"))));
}

#[test]
fn gated_or_held_step_does_not_run() {
    let gated = Step { open: false, ..mk_step("etcd-join", JobKind::JoinEtcd) };
    assert!(!has_open(&Driver::instructed(Journal::default(), mk_instruction(1, vec![gated])).actions));
    let held = Instruction { hold: true, ..mk_instruction(1, vec![mk_step("join", JobKind::JoinWorker)]) };
    let mut driver = Driver::instructed(Journal::default(), held.clone());
    assert!(!has_open(&driver.actions));
    driver.on(Input::Instruction(Instruction { hold: false, ..held }));
    assert!(has_open(&driver.actions));
}

fn has_open(actions: &[Action]) -> bool {
    actions.iter().any(|action| matches!(action, Action::Open(_) | Action::Run { .. } | Action::Probe { .. }))
}

#[test]
fn failed_step_is_retried_only_in_new_attempt() {
    let instruction = mk_instruction(1, vec![mk_step("join", JobKind::JoinWorker)]);
    let mut driver = Driver::instructed(Journal::default(), instruction.clone());
    driver.opened();
    driver.fail(&key(1, "join"), true);
    assert!(driver.actions.contains(&Action::Sweep(vec!["/k.yaml".to_owned()])));
    assert!(matches!(driver.outcomes()[..], [Outcome::Failed(_)]));
    driver.on(Input::Instruction(instruction));
    assert!(!has_open(&driver.actions));
    driver.on(Input::Instruction(mk_instruction(2, vec![mk_step("join", JobKind::JoinWorker)])));
    driver.opened();
    assert_eq!(driver.ran(), [("join".to_owned(), Mode::Fresh)]);
}

#[test]
fn new_attempt_resets_partially_joined_machine() {
    let journal = interrupted(1, "prepare", JobKind::JoinPrepare);
    let mut driver = Driver::instructed(journal, mk_instruction(2, vec![mk_step("prepare", JobKind::JoinPrepare)]));
    assert!(driver.actions.contains(&Action::Sweep(vec!["/k.yaml".to_owned()])), "{:?}", driver.actions);
    driver.on(Input::Probed(Evidence { traces: true, ..Evidence::default() }));
    driver.opened();
    assert_eq!(driver.ran(), [("prepare".to_owned(), Mode::GiveUp)]);
}

#[test]
fn join_starts_fresh_after_requested_reset() {
    let journal = interrupted(1, "prepare", JobKind::JoinPrepare);
    let mut steps = vec![mk_step("reset", JobKind::Reset), mk_step("prepare", JobKind::JoinPrepare)];
    let mut driver = Driver::instructed(journal, mk_instruction(2, steps.clone()));
    driver.on(Input::Opened { config_path: None, transient: Vec::new() });
    driver.succeed(&key(2, "reset"));
    steps[0].done = true;
    driver.on(Input::Instruction(mk_instruction(2, steps)));
    driver.opened();
    assert_eq!(driver.ran(), [("prepare".to_owned(), Mode::Fresh)]);
}

#[test]
fn new_attempt_does_not_reset_cluster_member() {
    let instruction = |attempt| mk_instruction(attempt, vec![mk_step("join", JobKind::JoinWorker)]);
    let mut driver = Driver::instructed(Journal::default(), instruction(1));
    driver.opened();
    driver.succeed(&key(1, "join"));
    assert!(driver.phase.journal().joined);
    driver.on(Input::Instruction(instruction(2)));
    driver.opened();
    assert_eq!(driver.ran(), [("join".to_owned(), Mode::Fresh)]);
}

#[test]
fn instruction_for_earlier_attempt_is_ignored() {
    let mut driver = Driver::instructed(Journal::default(), mk_instruction(3, Vec::new()));
    assert_eq!(driver.on(Input::Instruction(mk_instruction(2, vec![mk_step("join", JobKind::JoinWorker)]))), []);
}

#[test]
fn interrupted_step_is_probed_first() {
    let journal = interrupted(1, "join", JobKind::JoinWorker);
    let mut driver = Driver::instructed(journal, mk_instruction(1, vec![mk_step("join", JobKind::JoinWorker)]));
    let probe = Action::Probe { key: key(1, "join"), kind: JobKind::JoinWorker, again: false };
    assert_eq!(driver.actions, [probe]);
    let evidence = Evidence { traces: true, kubelet_conf: true, node: Tristate::Yes, ..Evidence::default() };
    driver.on(Input::Probed(evidence));
    assert!(matches!(driver.outcomes()[..], [Outcome::Succeeded(_)]), "{:?}", driver.actions);
    assert!(driver.ran().is_empty() && driver.phase.journal().joined);
}

#[test]
fn recovered_etcd_join_reports_member_list() {
    let journal = interrupted(1, "etcd-join", JobKind::JoinEtcd);
    let mut driver = Driver::instructed(journal, mk_instruction(1, vec![mk_step("etcd-join", JobKind::JoinEtcd)]));
    let own = EtcdMember { id: "a".to_owned(), name: "n1".to_owned(), peer_urls: Vec::new(), learner: false };
    let members = EtcdMembers { members: vec![own], self_id: "a".to_owned() };
    let prepared = Evidence { admin_conf: true, manifests: true, ..Evidence::default() };
    let evidence = Evidence { membership: Membership::Voter, members: Some(members.clone()), ..prepared };
    driver.on(Input::Probed(evidence));
    assert_eq!(
        driver.outcomes(),
        [Outcome::Succeeded(Observations { members: Some(Box::new(members)), ..Observations::default() })]
    );
}

#[test]
fn inconclusive_probes_eventually_trigger_reset() {
    let journal = interrupted(1, "join", JobKind::JoinWorker);
    let mut driver = Driver::instructed(journal, mk_instruction(1, vec![mk_step("join", JobKind::JoinWorker)]));
    let unclear = Evidence { traces: true, kubelet_conf: true, ..Evidence::default() };
    for _ in 1..PROBES_MAX {
        driver.on(Input::Probed(unclear.clone()));
        assert!(matches!(driver.actions[..], [Action::Probe { again: true, .. }]), "{:?}", driver.actions);
    }
    driver.on(Input::Probed(unclear));
    driver.opened();
    assert_eq!(driver.ran(), [("join".to_owned(), Mode::GiveUp)]);
}

#[test]
fn unclean_failure_is_probed_in_next_attempt() {
    let instruction = |attempt| mk_instruction(attempt, vec![mk_step("join", JobKind::JoinWhole)]);
    let mut driver = Driver::instructed(Journal::default(), instruction(1));
    driver.opened();
    driver.fail(&key(1, "join"), false);
    driver.on(Input::Instruction(instruction(2)));
    assert!(matches!(driver.actions.last(), Some(Action::Probe { .. })), "{:?}", driver.actions);
}

#[test]
fn unreadable_payload_does_not_mark_partial_join_clean() {
    let journal = interrupted(1, "prepare", JobKind::JoinPrepare);
    let mut driver = Driver::instructed(journal, mk_instruction(1, vec![mk_step("etcd-join", JobKind::JoinEtcd)]));
    driver.fail(&key(1, "etcd-join"), true);
    assert!(matches!(driver.outcomes()[..], [Outcome::Failed(Failure { clean: false, .. })]));
    assert!(driver.phase.journal().join_progress().begun);
}

#[test]
fn step_held_during_probe_does_not_run() {
    let journal = interrupted(1, "join", JobKind::JoinWorker);
    let mut driver = Driver::instructed(journal, mk_instruction(1, vec![mk_step("join", JobKind::JoinWorker)]));
    let held = Instruction { hold: true, ..mk_instruction(1, vec![mk_step("join", JobKind::JoinWorker)]) };
    driver.on(Input::Instruction(held));
    assert_eq!(driver.on(Input::Probed(Evidence::default())), []);
    assert!(driver.phase.is_idle());
}

#[test]
fn stopping_agent_reports_results_but_starts_no_jobs() {
    let steps = vec![mk_step("join", JobKind::JoinWorker), mk_step("job-1", JobKind::ReconcileWorker)];
    let mut driver = Driver::instructed(Journal::default(), mk_instruction(1, steps));
    driver.opened();
    driver.on(Input::Stopping);
    driver.succeed(&key(1, "join"));
    assert!(matches!(driver.outcomes()[..], [Outcome::Succeeded(_)]));
    assert!(!has_open(&driver.actions) && driver.phase.is_idle());
}

#[test]
fn waiting_for_node_readiness_does_not_block_tasks() {
    let steps = vec![
        mk_step("ready", JobKind::WaitReady),
        mk_step("job-1", JobKind::ReconcileWorker),
        mk_step("job-2", JobKind::ReconcileControlPlane),
    ];
    let mut driver = Driver::instructed(Journal::default(), mk_instruction(1, steps));
    assert_eq!(driver.ran(), [("ready".to_owned(), Mode::Fresh)]);
    assert_eq!(driver.actions.last(), Some(&Action::Open(key(1, "job-1"))));
    driver.opened();
    driver.succeed(&key(1, "job-1"));
    assert_eq!(driver.actions.last(), Some(&Action::Open(key(1, "job-2"))));
    let node = NodeObservation { found: true, ..NodeObservation::default() };
    driver.on(Input::Progress(key(1, "ready"), Progress::Node(node.clone()), 7));
    assert_eq!(driver.outcomes(), [Outcome::Progress(Progress::Node(node))]);
}

#[test]
fn join_runs_before_tasks() {
    let steps = vec![mk_step("job-1", JobKind::ReconcileWorker), mk_step("join", JobKind::JoinWorker)];
    let driver = Driver::instructed(Journal::default(), mk_instruction(1, steps));
    assert_eq!(driver.actions.last(), Some(&Action::Open(key(1, "join"))));
}

#[test]
fn new_attempt_cancels_previous_readiness_wait() {
    let mut driver =
        Driver::instructed(Journal::default(), mk_instruction(1, vec![mk_step("ready", JobKind::WaitReady)]));
    driver.on(Input::Instruction(mk_instruction(2, vec![mk_step("ready", JobKind::WaitReady)])));
    assert!(driver.actions.contains(&Action::Cancel(key(1, "ready"))));
    assert_eq!(driver.ran(), [("ready".to_owned(), Mode::Fresh)]);
    driver.on(Input::Ended(key(1, "ready"), JobResult::Stopped, 1));
    assert_eq!(driver.actions, []);
}

#[test]
fn running_step_progress_is_resent_after_reconnect() {
    let mut driver =
        Driver::instructed(Journal::default(), mk_instruction(1, vec![mk_step("join", JobKind::JoinWorker)]));
    driver.opened();
    let phase = Progress::Phase("kubelet-start".to_owned());
    driver.on(Input::Progress(key(1, "join"), phase.clone(), 7));
    assert_eq!(driver.on(Input::Progress(key(1, "join"), phase.clone(), 9)), []);
    driver.on(Input::Detached);
    driver.on(Input::Attached);
    assert_eq!(driver.outcomes(), [Outcome::Started, Outcome::Progress(phase)]);
}

#[test]
fn undecryptable_payload_fails_step_without_changes() {
    let mut driver =
        Driver::instructed(Journal::default(), mk_instruction(1, vec![mk_step("join", JobKind::JoinWorker)]));
    let failure = Failure::untouched(Cause::PayloadUnreadable, "x");
    driver.on(Input::Ended(key(1, "join"), JobResult::Failed(failure.clone()), 0));
    assert_eq!(driver.outcomes(), [Outcome::Failed(failure)]);
    assert_eq!(driver.phase.journal().changed_by, None);
}

#[test]
fn credentials_are_deleted_only_after_whole_join_is_recorded() {
    let steps = vec![
        mk_step("prepare", JobKind::JoinPrepare),
        mk_step("etcd-join", JobKind::JoinEtcd),
        mk_step("job-1", JobKind::ReconcileWorker),
    ];
    let mut instruction = mk_instruction(1, steps);
    instruction.steps[1].open = false;
    let mut driver = Driver::instructed(Journal::default(), instruction.clone());
    driver.opened();
    driver.succeed(&key(1, "prepare"));
    driver.on(Input::Opened { config_path: None, transient: vec!["/task".to_owned()] });
    driver.succeed(&key(1, "job-1"));
    assert_eq!(driver.phase.journal().transient_files, ["/k.yaml", "/task"]);
    instruction.steps.iter_mut().for_each(|step| step.done = true);
    driver.on(Input::Instruction(instruction));
    assert!(driver.actions.contains(&Action::Sweep(vec!["/k.yaml".to_owned(), "/task".to_owned()])));
    assert_eq!(driver.phase.journal().transient_files, Vec::<String>::new());
}

#[test]
fn acknowledged_task_is_pruned_from_journal_once_withdrawn() {
    let mut driver =
        Driver::instructed(Journal::default(), mk_instruction(1, vec![mk_step("job-1", JobKind::ReconcileWorker)]));
    driver.opened();
    driver.succeed(&key(1, "job-1"));
    driver.on(Input::Acknowledged(2));
    driver.on(Input::Instruction(mk_instruction(1, Vec::new())));
    assert!(driver.phase.journal().entries.is_empty());
}

#[test]
fn completion_requires_all_results_acknowledged() {
    let complete =
        Instruction { complete: true, ..mk_instruction(1, vec![mk_step("job-1", JobKind::ReconcileWorker)]) };
    let mut driver = Driver::instructed(Journal::default(), complete);
    assert!(!driver.phase.is_complete());
    driver.opened();
    driver.succeed(&key(1, "job-1"));
    assert!(!driver.phase.is_complete());
    driver.on(Input::Acknowledged(2));
    assert!(driver.phase.is_complete());
}
