//! Permits, evidence, reports and bootstrap tokens.

mod resuming;

use muster_state::{
    ClusterId, NodeId, Phase, Reason, Refusal,
    command::{
        FreePermit, GrantPermit, Instruct, JobOutcome, JudgePreflight, LockNode, MintBootstrapToken, MoveTokens,
        RemoveNode, Report, RetryNode, RevokeToken, TokenStep,
    },
    failure::Rule,
    limits,
    record::{BootstrapTokenState, EtcdMember, JobKind, JobState, Permit, PermitKind, Purpose},
};

use crate::world::friendly::done;
use crate::world::{
    HOUR_MS, World,
    friendly::{failure, member, observe_etcd},
    hello, secret,
};

fn c1() -> ClusterId {
    "c1".into()
}

fn permit(world: &World, kind: PermitKind) -> Permit {
    world.state.clusters[&c1()].permit(kind)
}

fn grant(kind: PermitKind, node: &NodeId) -> GrantPermit {
    GrantPermit { cluster: c1(), kind, node: node.clone() }
}

/// A cluster with its first control plane, and two more at their etcd step, the first of them with
/// the permit.
fn two_at_etcd() -> (World, NodeId, NodeId) {
    let mut world = World::new();
    world.control_plane(1, "cp1");
    world.settle();
    let (holder, waiting) = (world.control_plane(2, "cp2"), world.control_plane(3, "cp3"));
    world.advance_to(&holder, JobKind::JoinEtcd);
    while world.node(&waiting).phase != Phase::WaitingForEtcdPermit {
        for command in crate::world::friendly::next(&world.state) {
            if !matches!(&command, muster_state::Command::Report(report) if report.node == holder) {
                let _ = world.command(muster_state::CommandEnvelope { request: None, command });
            }
        }
    }
    (world, holder, waiting)
}

fn list(world: &mut World, members: Vec<EtcdMember>) {
    world.done(observe_etcd(&world.state, &c1(), members));
}

#[test]
fn a_permit_is_granted_once() {
    let (mut world, holder, waiting) = two_at_etcd();
    let refused = world.apply(grant(PermitKind::EtcdJoin, &waiting)).unwrap_err();
    assert_eq!(refused, Refusal::PermitHeld { kind: "etcd-join".into(), holder: holder.to_string() });
    assert_eq!(world.apply(grant(PermitKind::EtcdJoin, &holder)).unwrap_err().word(), "PermitHeld");
    assert_eq!(world.apply(grant(PermitKind::Init, &waiting)).unwrap_err().word(), "PermitHeld", "init never moves");
    assert!(world.node(&waiting).message.contains("cp2"), "{}", world.node(&waiting).message);
}

#[test]
fn a_voter_passes_the_permit_on_at_once() {
    let (mut world, holder, waiting) = two_at_etcd();
    let members = Some(vec![member("cp1", false), member("cp2", false)]);
    world.report(&holder, done(members));
    assert_eq!(permit(&world, PermitKind::EtcdJoin).holder, None);
    world.done(grant(PermitKind::EtcdJoin, &waiting));
    assert_eq!(world.node(&waiting).phase, Phase::JoiningEtcd);
}

#[test]
fn success_without_evidence_and_failure_keep_the_permit_until_etcd_shows_no_learner() {
    for outcome in [
        done(None),
        done(Some(vec![member("cp2", true)])),
        failure("LearnerNotInSync", true),
        failure("Timeout", false),
    ] {
        let (mut world, holder, waiting) = two_at_etcd();
        world.report(&holder, outcome);
        assert!(permit(&world, PermitKind::EtcdJoin).evidence_wanted);
        assert_eq!(world.apply(grant(PermitKind::EtcdJoin, &waiting)).unwrap_err().word(), "PermitHeld");
        list(&mut world, vec![member("cp1", false), member("", true)]);
        assert!(world.apply(observe_etcd(&world.state, &c1(), Vec::new())).is_err());
        assert_eq!(
            permit(&world, PermitKind::EtcdJoin).holder.as_ref(),
            Some(&holder),
            "a learner is left, or no list"
        );
        list(&mut world, vec![member("cp1", false)]);
        world.done(grant(PermitKind::EtcdJoin, &waiting));
    }
}

#[test]
fn the_permit_of_a_removed_holder_waits_for_evidence_about_it() {
    let (mut world, holder, waiting) = two_at_etcd();
    world.done(RemoveNode { node: holder.clone(), reason: String::new(), force: false });
    assert!(world.node(&waiting).message.contains(holder.as_str()));
    assert_eq!(world.apply(grant(PermitKind::EtcdJoin, &waiting)).unwrap_err().word(), "PermitHeld");
    list(&mut world, vec![member("cp1", false)]);
    world.done(grant(PermitKind::EtcdJoin, &waiting));
    world.settle();
    assert_eq!(world.node(&waiting).phase, Phase::Ready);
}

#[test]
fn a_list_that_was_asked_for_before_the_end_is_no_evidence() {
    let (mut world, holder, _) = two_at_etcd();
    let early = observe_etcd(&world.state, &c1(), vec![member("cp1", false)]);
    world.report(&holder, failure("Timeout", false));
    world.done(early);
    assert_eq!(permit(&world, PermitKind::EtcdJoin).holder, Some(holder));
}

#[test]
fn silence_never_passes_a_permit_on_but_an_operator_may() {
    let (mut world, holder, waiting) = two_at_etcd();
    world.now_ms += 1_000 * HOUR_MS;
    assert_eq!(world.apply(grant(PermitKind::EtcdJoin, &waiting)).unwrap_err().word(), "PermitHeld");
    let free = FreePermit { cluster: c1(), kind: PermitKind::EtcdJoin, holder: waiting.clone(), reason: String::new() };
    assert_eq!(world.apply(free.clone()).unwrap_err().word(), "SeenDiffers");
    world.done(FreePermit { holder, ..free.clone() });
    world.done(grant(PermitKind::EtcdJoin, &waiting));
    let init = FreePermit { kind: PermitKind::Init, holder: "01node".into(), ..free };
    assert_eq!(world.apply(init).unwrap_err().word(), "NoEvidence", "init has succeeded and never moves");
}

#[test]
fn what_ran_under_a_permit_may_still_be_reported_without_it() {
    let (mut world, holder, waiting) = two_at_etcd();
    world.report(&holder, JobOutcome::Running { phase: "etcd-join".into(), observation: None });
    let reason = "it looked dead".into();
    world.done(FreePermit { cluster: c1(), kind: PermitKind::EtcdJoin, holder: holder.clone(), reason });
    world.done(grant(PermitKind::EtcdJoin, &waiting));
    world.report(&holder, failure("Timeout", true));
    assert_eq!(permit(&world, PermitKind::EtcdJoin).holder, Some(waiting), "another's permit is not touched");
}

#[test]
fn init_moves_on_after_a_reported_reset_only() {
    let mut world = World::new();
    let (one, two) = (world.control_plane(1, "cp1"), world.control_plane(2, "cp2"));
    world.advance_to(&one, JobKind::Init);
    world.done(hello(&two, crate::world::facts(2)));
    world.done(JudgePreflight { node: two.clone(), revision: 1, problem: String::new() });
    assert_eq!(world.apply(grant(PermitKind::Init, &two)).unwrap_err().word(), "PermitHeld");
    world.report(&one, failure("Timeout", false));
    assert_eq!(world.node(&one).failure.as_ref().unwrap().rule, Rule::RetryAsIs);
    assert_eq!(world.apply(grant(PermitKind::Init, &two)).unwrap_err().word(), "PermitHeld");
    world.done(RetryNode { node: one.clone(), automatic: false });
    assert_eq!(world.node(&one).attempt, 2);
    world.report(&one, failure("Timeout", true));
    world.done(grant(PermitKind::Init, &two));
}

#[test]
fn a_step_that_is_not_open_is_not_reported_on() {
    let (mut world, holder, waiting) = two_at_etcd();
    let early = Report {
        node: waiting.clone(),
        attempt: world.node(&waiting).attempt,
        job: "etcd-join".into(),
        outcome: done(None),
        elapsed_ms: 0,
    };
    assert_eq!(world.apply(early.clone()).unwrap_err().word(), "WrongPhase", "it holds no permit");
    let skips =
        Report { node: holder.clone(), attempt: world.node(&holder).attempt, job: "finish".into(), ..early.clone() };
    assert_eq!(world.apply(skips.clone()).unwrap_err().word(), "WrongPhase", "etcd comes first");
    let before = world.state.clone();
    world.done(Report { attempt: 0, ..skips });
    assert_eq!(world.state, before, "a report of an earlier attempt says nothing");
    world.done(LockNode { node: waiting, reason: String::new() });
    assert_eq!(world.apply(early).unwrap_err().word(), "Locked");
}

#[test]
fn a_failed_join_is_retried_after_its_pause_and_not_for_ever() {
    let mut world = World::new();
    world.control_plane(1, "cp1");
    world.settle();
    let node = world.worker(2);
    for count in 1..=limits::ATTEMPTS_MAX {
        world.advance_to(&node, JobKind::JoinWorker);
        world.report(&node, failure("ApiServerUnreachable", true));
        let noted = world.node(&node).failure.clone().unwrap();
        assert_eq!((noted.count, world.node(&node).phase), (count, Phase::Failed));
        let retry = RetryNode { node: node.clone(), automatic: true };
        assert_eq!(world.apply(retry.clone()).unwrap_err().word(), "WrongPhase", "not before its time");
        if count == limits::ATTEMPTS_MAX {
            assert_eq!((noted.rule, noted.retry_at_ms), (Rule::StopAndAsk, 0));
            return;
        }
        assert_eq!(noted.rule, Rule::ResetThenRetry);
        world.now_ms = noted.retry_at_ms;
        world.done(retry);
    }
}

#[test]
fn a_failure_after_the_join_undoes_nothing() {
    let (step, kind) = ("ready", JobKind::WaitReady);
    let mut world = World::new();
    let node = world.control_plane(1, "cp1");
    world.advance_to(&node, kind);
    world.report(&node, failure("Unknown", true));
    let noted = world.node(&node).failure.clone().unwrap();
    assert_eq!((noted.rule, noted.step.as_str()), (Rule::RetryAsIs, step));
    assert_eq!(world.node(&node).phase, Phase::Failed);
    assert_eq!(world.node(&node).steps[0].state, JobState::Done);
    assert_eq!(world.state.joined_control_planes(&c1()).count(), 1);
    assert!(permit(&world, PermitKind::Init).holder.is_some(), "init never moves once it has succeeded");
    world.now_ms = noted.retry_at_ms;
    world.done(RetryNode { node: node.clone(), automatic: true });
    assert_eq!((world.node(&node).attempt, world.node(&node).current_step().unwrap().kind), (2, kind));
    world.settle();
    assert_eq!(world.node(&node).phase, Phase::Ready);
}

#[test]
fn a_node_gets_one_token_of_its_own_cluster_and_it_is_deleted_after_the_join() {
    let mut world = World::new();
    world.done(crate::world::create("c2"));
    world.control_plane(1, "cp1");
    world.settle();
    let node = world.worker(2);
    let purpose = Purpose::Node(node.clone());
    let mint = MintBootstrapToken { id: "b1".into(), cluster: c1(), purpose, secret: secret(1), ttl_ms: HOUR_MS };
    let elsewhere = MintBootstrapToken { cluster: "c2".into(), ..mint.clone() };
    assert_eq!(world.apply(elsewhere).unwrap_err().word(), "WrongPhase");
    world.done(mint.clone());
    assert_eq!(world.apply(mint.clone()).unwrap_err().word(), "Exists");
    let second = MintBootstrapToken { id: "b2".into(), ..mint };
    assert_eq!(world.apply(second).unwrap_err().word(), "WrongPhase");
    let early = Instruct {
        node: node.clone(),
        steps: vec![JobKind::JoinWorker],
        token: Some("b1".into()),
        certify_kubelet: false,
    };
    assert_eq!(world.apply(early).unwrap_err().word(), "WrongPhase");
    world.settle();
    assert!(world.node(&node).has_joined());
    assert_eq!(world.state.bootstrap_tokens[&"b1".into()].state, BootstrapTokenState::Deleted);
}

#[test]
fn steps_that_do_not_fit_are_not_instructed() {
    let mut world = World::new();
    world.control_plane(1, "cp1");
    world.settle();
    let node = world.worker(2);
    world.advance_to(&node, JobKind::JoinWorker);
    world.report(&node, failure("Timeout", true));
    world.done(RetryNode { node: node.clone(), automatic: false });
    for steps in [
        vec![],
        vec![JobKind::WaitReady],
        vec![JobKind::Reset],
        vec![JobKind::Init, JobKind::WaitReady],
        vec![JobKind::JoinWhole],
        vec![JobKind::JoinWorker, JobKind::JoinWorker],
    ] {
        let refused =
            world.apply(Instruct { node: node.clone(), steps, token: None, certify_kubelet: false }).unwrap_err();
        assert_eq!(refused.word(), "WrongPhase");
    }
}

#[test]
fn a_token_that_ends_while_it_is_applied_is_deleted_after() {
    let mut world = World::new();
    world.control_plane(1, "cp1");
    world.settle();
    let purpose = Purpose::JoinCommand(muster_state::record::Role::Worker);
    world.done(MintBootstrapToken { id: "b".into(), cluster: c1(), purpose, secret: secret(1), ttl_ms: HOUR_MS });
    let step = |to| MoveTokens { cluster: c1(), tokens: vec!["b".into()], to };
    world.done(step(TokenStep::Offered));
    world.done(RevokeToken { id: "b".into() });
    world.done(step(TokenStep::Present));
    assert_eq!(world.state.bootstrap_tokens[&"b".into()].state, BootstrapTokenState::Ending);
    world.settle();
    assert_eq!(world.state.bootstrap_tokens[&"b".into()].state, BootstrapTokenState::Deleted);
}

/// Three control planes that have joined.
fn three() -> World {
    let mut world = World::new();
    for (machine, name) in [(1, "cp1"), (2, "cp2"), (3, "cp3")] {
        world.control_plane(machine, name);
    }
    world.settle();
    world
}

#[test]
fn one_worker_that_gets_further_wakes_no_other() {
    let mut world = three();
    let (one, two) = (world.worker(4), world.worker(5));
    world.advance_to(&one, JobKind::JoinWorker);
    world.advance_to(&two, JobKind::JoinWorker);
    let revision = world.node(&two).revision;
    world.report(&one, JobOutcome::Running { phase: "kubelet-start".into(), observation: None });
    world.report(&one, done(None));
    assert_eq!(world.node(&two).revision, revision);
}

#[test]
fn a_verdict_is_on_the_report_that_was_seen_and_said_once() {
    let mut world = World::new();
    let node = world.control_plane(1, "cp1");
    let verdict = JudgePreflight { node: node.clone(), revision: 1, problem: "kubelet v1.40 is too new".into() };
    assert_eq!(world.apply(verdict.clone()).unwrap_err().word(), "SeenDiffers", "there is no report yet");
    world.done(hello(&node, crate::world::facts(1)));
    world.done(verdict.clone());
    assert!(world.node(&node).message.contains("too new"));
    assert_eq!(world.apply(grant(PermitKind::Init, &node)).unwrap_err().word(), "WrongPhase");
    let again = world.command(muster_state::CommandEnvelope { request: None, command: verdict.into() });
    assert_eq!(again.changes, vec![]);
    world.done(JudgePreflight { node: node.clone(), revision: 1, problem: String::new() });
    assert!(world.node(&node).preflight_passed);
}

#[test]
fn what_the_cluster_file_is_to_blame_for_is_told_once_for_a_pool_and_stands_in_each_record() {
    let (mut world, _, _) = two_at_etcd();
    let workers = [world.worker(7), world.worker(8)];
    for worker in &workers {
        world.advance_to(worker, JobKind::JoinWorker);
        world.report(worker, failure("InvalidConfiguration", true));
    }
    let told = world.state.events.iter().filter(|event| event.reason == Reason::StepFailed).count();
    assert_eq!(told, 1);
    for worker in &workers {
        assert_eq!(world.node(worker).failure.as_ref().map(|failure| failure.rule), Some(Rule::StopAndAsk));
    }
}
