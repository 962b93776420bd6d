mod on_demand_jobs;
mod properties;
mod reporting;
mod restore;

use std::time::Duration;

use muster_model::{Cause, JobArgument};

use super::*;
use crate::report::{EtcdMember, EtcdMembers, Membership, NodeObservation, Tristate};

fn mk_step(id: &str, kind: JobKind) -> AssignedJob {
    AssignedJob {
        id: id.to_owned(),
        kind,
        open: true,
        done: false,
        payload: None,
        limit: Some(Duration::from_secs(60)),
        argument: Ok(JobArgument::None),
    }
}

fn mk_instruction(attempt: u32, steps: Vec<AssignedJob>) -> Instruction {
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
fn join_step_is_written_to_the_journal_before_it_runs() {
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
fn join_step_waits_until_the_server_has_recorded_the_previous_step() {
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
fn join_step_does_not_run_until_the_server_allows_it() {
    let gated = AssignedJob { open: false, ..mk_step("etcd-join", JobKind::JoinEtcd) };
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
fn failed_join_step_is_retried_only_in_a_new_join_attempt() {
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
fn new_join_attempt_resets_a_partially_joined_machine() {
    let journal = interrupted(1, "prepare", JobKind::JoinPrepare);
    let mut driver = Driver::instructed(journal, mk_instruction(2, vec![mk_step("prepare", JobKind::JoinPrepare)]));
    assert!(driver.actions.contains(&Action::Sweep(vec!["/k.yaml".to_owned()])), "{:?}", driver.actions);
    driver.on(Input::Probed(Evidence { traces: true, ..Evidence::default() }));
    driver.opened();
    assert_eq!(driver.ran(), [("prepare".to_owned(), Mode::GiveUp)]);
}

#[test]
fn interrupted_join_step_runs_from_the_start_after_a_reset_job() {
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
fn new_join_attempt_does_not_reset_a_machine_that_has_already_joined() {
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
fn server_instruction_for_an_earlier_join_attempt_is_ignored() {
    let mut driver = Driver::instructed(Journal::default(), mk_instruction(3, Vec::new()));
    assert_eq!(driver.on(Input::Instruction(mk_instruction(2, vec![mk_step("join", JobKind::JoinWorker)]))), []);
}

#[test]
fn machine_is_inspected_before_an_interrupted_join_step_is_resumed() {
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
fn interrupted_etcd_join_succeeds_if_the_member_is_already_a_voter() {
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
fn machine_is_reset_if_the_agent_cannot_tell_whether_an_interrupted_join_succeeded() {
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
fn machine_is_inspected_before_retrying_a_failed_join_that_left_it_modified() {
    let instruction = |attempt| mk_instruction(attempt, vec![mk_step("join", JobKind::JoinWhole)]);
    let mut driver = Driver::instructed(Journal::default(), instruction(1));
    driver.opened();
    driver.fail(&key(1, "join"), false);
    driver.on(Input::Instruction(instruction(2)));
    assert!(matches!(driver.actions.last(), Some(Action::Probe { .. })), "{:?}", driver.actions);
}

#[test]
fn failure_report_says_that_the_machine_is_modified_if_an_earlier_join_step_has_run() {
    let journal = interrupted(1, "prepare", JobKind::JoinPrepare);
    let mut driver = Driver::instructed(journal, mk_instruction(1, vec![mk_step("etcd-join", JobKind::JoinEtcd)]));
    driver.fail(&key(1, "etcd-join"), true);
    assert!(matches!(driver.outcomes()[..], [Outcome::Failed(Failure { clean: false, .. })]));
    assert!(driver.phase.journal().join_progress().begun);
}

#[test]
fn join_step_does_not_run_if_the_server_pauses_it_while_the_machine_is_inspected() {
    let journal = interrupted(1, "join", JobKind::JoinWorker);
    let mut driver = Driver::instructed(journal, mk_instruction(1, vec![mk_step("join", JobKind::JoinWorker)]));
    let held = Instruction { hold: true, ..mk_instruction(1, vec![mk_step("join", JobKind::JoinWorker)]) };
    driver.on(Input::Instruction(held));
    assert_eq!(driver.on(Input::Probed(Evidence::default())), []);
    assert!(driver.phase.is_idle());
}

#[test]
fn agent_reports_results_but_starts_no_new_jobs_while_it_is_shutting_down() {
    let steps = vec![mk_step("join", JobKind::JoinWorker), mk_step("job-1", JobKind::ReconcileControlPlane)];
    let mut driver = Driver::instructed(Journal::default(), mk_instruction(1, steps));
    driver.opened();
    driver.on(Input::Stopping);
    driver.succeed(&key(1, "join"));
    assert!(matches!(driver.outcomes()[..], [Outcome::Succeeded(_)]));
    assert!(!has_open(&driver.actions) && driver.phase.is_idle());
}

#[test]
fn waiting_for_node_readiness_does_not_block_other_jobs() {
    let steps = vec![
        mk_step("ready", JobKind::WaitReady),
        mk_step("job-1", JobKind::ReconcileControlPlane),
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
fn join_steps_run_before_other_jobs() {
    let steps = vec![mk_step("job-1", JobKind::ReconcileControlPlane), mk_step("join", JobKind::JoinWorker)];
    let driver = Driver::instructed(Journal::default(), mk_instruction(1, steps));
    assert_eq!(driver.actions.last(), Some(&Action::Open(key(1, "join"))));
}

#[test]
fn new_join_attempt_cancels_the_previous_wait_for_node_readiness() {
    let mut driver =
        Driver::instructed(Journal::default(), mk_instruction(1, vec![mk_step("ready", JobKind::WaitReady)]));
    driver.on(Input::Instruction(mk_instruction(2, vec![mk_step("ready", JobKind::WaitReady)])));
    assert!(driver.actions.contains(&Action::Cancel(key(1, "ready"))));
    assert_eq!(driver.ran(), [("ready".to_owned(), Mode::Fresh)]);
    driver.on(Input::Ended(key(1, "ready"), JobResult::Stopped, 1));
    assert_eq!(driver.actions, []);
}

#[test]
fn progress_of_a_running_job_is_resent_after_reconnecting() {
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
fn job_fails_without_changing_the_machine_if_its_payload_cannot_be_decrypted() {
    let mut driver =
        Driver::instructed(Journal::default(), mk_instruction(1, vec![mk_step("join", JobKind::JoinWorker)]));
    let failure = Failure::untouched(Cause::PayloadUnreadable, "x");
    driver.on(Input::Ended(key(1, "join"), JobResult::Failed(failure.clone()), 0));
    assert_eq!(driver.outcomes(), [Outcome::Failed(failure)]);
    assert_eq!(driver.phase.journal().changed_by, None);
}

#[test]
fn temporary_credentials_are_deleted_only_after_the_server_has_recorded_the_whole_join() {
    let steps = vec![
        mk_step("prepare", JobKind::JoinPrepare),
        mk_step("etcd-join", JobKind::JoinEtcd),
        mk_step("job-1", JobKind::ReconcileControlPlane),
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
fn acknowledged_job_is_removed_from_the_journal_once_the_server_stops_listing_it() {
    let mut driver = Driver::instructed(
        Journal::default(),
        mk_instruction(1, vec![mk_step("job-1", JobKind::ReconcileControlPlane)]),
    );
    driver.opened();
    driver.succeed(&key(1, "job-1"));
    driver.on(Input::Acknowledged(2));
    driver.on(Input::Instruction(mk_instruction(1, Vec::new())));
    assert!(driver.phase.journal().entries.is_empty());
}

#[test]
fn agent_is_finished_only_once_the_server_has_acknowledged_all_results() {
    let complete =
        Instruction { complete: true, ..mk_instruction(1, vec![mk_step("job-1", JobKind::ReconcileControlPlane)]) };
    let mut driver = Driver::instructed(Journal::default(), complete);
    assert!(!driver.phase.is_complete());
    driver.opened();
    driver.succeed(&key(1, "job-1"));
    assert!(!driver.phase.is_complete());
    driver.on(Input::Acknowledged(2));
    assert!(driver.phase.is_complete());
}
