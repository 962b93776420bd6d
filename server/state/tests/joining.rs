//! Tests of node joins: locks, etcd observations, step reports and bootstrap tokens.

mod resuming;

use muster_state::{
    NodeId, Phase, Reason, Refusal,
    command::{
        AdvanceTokens, EvaluatePreflight, GrantLock, Instruct, JobOutcome, LockNode, MintBootstrapToken, ReleaseLock,
        RemoveNode, Report, RetryNode, RevokeToken, TokenStep,
    },
    join::failure::Rule,
    limits,
    record::{BootstrapTokenState, ClusterLock, EtcdMember, JobKind, JobState, LockKind, Purpose},
};

use crate::world::driver::done;
use crate::world::{
    HOUR_MS, World, c1,
    driver::{failure, member, observe_etcd},
    hello, secret,
};

fn lock(world: &World, kind: LockKind) -> ClusterLock {
    world.state.clusters[&c1()].lock(kind)
}

fn grant(kind: LockKind, node: &NodeId) -> GrantLock {
    GrantLock { cluster: c1(), kind, node: node.clone() }
}

/// Returns a cluster with one control plane and 2 more at their etcd join step. The first of these
/// holds the lock.
fn two_at_etcd() -> (World, NodeId, NodeId) {
    let mut world = World::new();
    world.control_plane(1, "cp1");
    world.settle();
    let (holder, waiting) = (world.control_plane(2, "cp2"), world.control_plane(3, "cp3"));
    world.advance_to(&holder, JobKind::JoinEtcd);
    while world.node(&waiting).phase != Phase::WaitingForEtcdLock {
        for command in crate::world::driver::next(&world.state) {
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
fn cluster_lock_cannot_be_acquired_while_a_node_holds_it() {
    let (mut world, holder, waiting) = two_at_etcd();
    let refused = world.apply(grant(LockKind::EtcdJoin, &waiting)).unwrap_err();
    assert_eq!(refused, Refusal::LockHeld { kind: "etcd-join".into(), holder: holder.to_string() });
    assert_eq!(world.apply(grant(LockKind::EtcdJoin, &holder)).unwrap_err().reason_code(), "LockHeld");
    assert_eq!(world.apply(grant(LockKind::Init, &waiting)).unwrap_err().reason_code(), "LockHeld", "init never moves");
    assert!(world.node(&waiting).message.to_string().contains("cp2"), "{}", world.node(&waiting).message);
}

#[test]
fn etcd_join_lock_is_released_as_soon_as_the_new_member_is_a_voter() {
    let (mut world, holder, waiting) = two_at_etcd();
    let members = Some(vec![member("cp1", false), member("cp2", false)]);
    world.report(&holder, done(members));
    assert_eq!(lock(&world, LockKind::EtcdJoin).holder, None);
    world.done(grant(LockKind::EtcdJoin, &waiting));
    assert_eq!(world.node(&waiting).phase, Phase::JoiningEtcd);
}

#[test]
fn etcd_join_lock_is_not_released_while_etcd_may_still_have_a_learner() {
    for outcome in [
        done(None),
        done(Some(vec![member("cp2", true)])),
        failure("LearnerNotInSync", true),
        failure("Timeout", false),
    ] {
        let (mut world, holder, waiting) = two_at_etcd();
        world.report(&holder, outcome);
        assert!(lock(&world, LockKind::EtcdJoin).etcd_check_requested);
        assert_eq!(world.apply(grant(LockKind::EtcdJoin, &waiting)).unwrap_err().reason_code(), "LockHeld");
        list(&mut world, vec![member("cp1", false), member("", true)]);
        assert!(world.apply(observe_etcd(&world.state, &c1(), Vec::new())).is_err());
        assert_eq!(lock(&world, LockKind::EtcdJoin).holder.as_ref(), Some(&holder), "a learner is left, or no list");
        list(&mut world, vec![member("cp1", false)]);
        world.done(grant(LockKind::EtcdJoin, &waiting));
    }
}

#[test]
fn etcd_join_lock_held_by_a_removed_node_is_released_only_after_checking_etcd_membership() {
    let (mut world, holder, waiting) = two_at_etcd();
    world.done(RemoveNode { node: holder.clone(), reason: String::new(), force: false });
    assert!(world.node(&waiting).message.to_string().contains(holder.as_str()));
    assert_eq!(world.apply(grant(LockKind::EtcdJoin, &waiting)).unwrap_err().reason_code(), "LockHeld");
    list(&mut world, vec![member("cp1", false)]);
    world.done(grant(LockKind::EtcdJoin, &waiting));
    world.settle();
    assert_eq!(world.node(&waiting).phase, Phase::Ready);
}

#[test]
fn outdated_etcd_member_list_does_not_release_the_etcd_join_lock() {
    let (mut world, holder, _) = two_at_etcd();
    let early = observe_etcd(&world.state, &c1(), vec![member("cp1", false)]);
    world.report(&holder, failure("Timeout", false));
    world.done(early);
    assert_eq!(lock(&world, LockKind::EtcdJoin).holder, Some(holder));
}

#[test]
fn cluster_lock_never_expires_but_a_user_can_release_it() {
    let (mut world, holder, waiting) = two_at_etcd();
    world.now_ms += 1_000 * HOUR_MS;
    assert_eq!(world.apply(grant(LockKind::EtcdJoin, &waiting)).unwrap_err().reason_code(), "LockHeld");
    let free = ReleaseLock { cluster: c1(), kind: LockKind::EtcdJoin, holder: waiting.clone(), reason: String::new() };
    assert_eq!(world.apply(free.clone()).unwrap_err().reason_code(), "FactsChanged");
    world.done(ReleaseLock { holder, ..free.clone() });
    world.done(grant(LockKind::EtcdJoin, &waiting));
    let init = ReleaseLock { kind: LockKind::Init, holder: "01node".into(), ..free };
    assert_eq!(world.apply(init).unwrap_err().reason_code(), "NoEvidence", "init has succeeded and never moves");
}

#[test]
fn former_lock_holder_can_report_its_join_result_without_affecting_the_new_holder() {
    let (mut world, holder, waiting) = two_at_etcd();
    world.report(&holder, JobOutcome::Running { phase: "etcd-join".into(), observation: None });
    let reason = "it looked dead".into();
    world.done(ReleaseLock { cluster: c1(), kind: LockKind::EtcdJoin, holder: holder.clone(), reason });
    world.done(grant(LockKind::EtcdJoin, &waiting));
    world.report(&holder, failure("Timeout", true));
    assert_eq!(lock(&world, LockKind::EtcdJoin).holder, Some(waiting), "another's lock is not touched");
}

#[test]
fn node_that_fails_kubeadm_init_keeps_the_init_lock_until_it_has_been_reset() {
    let mut world = World::new();
    let (one, two) = (world.control_plane(1, "cp1"), world.control_plane(2, "cp2"));
    world.advance_to(&one, JobKind::Init);
    world.done(hello(&two, crate::world::facts(2)));
    world.done(EvaluatePreflight { node: two.clone(), revision: 1, problem: String::new() });
    assert_eq!(world.apply(grant(LockKind::Init, &two)).unwrap_err().reason_code(), "LockHeld");
    world.report(&one, failure("Timeout", false));
    assert_eq!(world.node(&one).failure.as_ref().unwrap().rule, Rule::RetryAsIs);
    assert_eq!(world.apply(grant(LockKind::Init, &two)).unwrap_err().reason_code(), "LockHeld");
    world.done(RetryNode { node: one.clone(), automatic: false });
    assert_eq!(world.node(&one).attempt, 2);
    world.report(&one, failure("Timeout", true));
    world.done(grant(LockKind::Init, &two));
}

#[test]
fn node_cannot_report_a_result_for_a_join_step_that_it_has_not_reached() {
    let (mut world, holder, waiting) = two_at_etcd();
    let early = Report {
        node: waiting.clone(),
        attempt: world.node(&waiting).attempt,
        job: "etcd-join".into(),
        outcome: done(None),
        elapsed_ms: 0,
    };
    assert_eq!(world.apply(early.clone()).unwrap_err().reason_code(), "WrongPhase", "it holds no lock");
    let skips =
        Report { node: holder.clone(), attempt: world.node(&holder).attempt, job: "finish".into(), ..early.clone() };
    assert_eq!(world.apply(skips.clone()).unwrap_err().reason_code(), "WrongPhase", "etcd comes first");
    let before = world.state.clone();
    world.done(Report { attempt: 0, ..skips });
    assert_eq!(world.state, before, "a report from an earlier attempt is ignored");
    world.done(LockNode { node: waiting, reason: String::new() });
    assert_eq!(world.apply(early).unwrap_err().reason_code(), "Locked");
}

#[test]
fn failed_join_is_retried_with_backoff_up_to_limit() {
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
        assert_eq!(world.apply(retry.clone()).unwrap_err().reason_code(), "WrongPhase", "not before its time");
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
fn node_that_fails_while_waiting_to_become_ready_retries_only_that_step() {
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
    assert!(lock(&world, LockKind::Init).holder.is_some(), "init never moves once it has succeeded");
    world.now_ms = noted.retry_at_ms;
    world.done(RetryNode { node: node.clone(), automatic: true });
    assert_eq!((world.node(&node).attempt, world.node(&node).current_step().unwrap().kind), (2, kind));
    world.settle();
    assert_eq!(world.node(&node).phase, Phase::Ready);
}

#[test]
fn node_gets_one_bootstrap_token_which_is_deleted_after_the_join() {
    let mut world = World::new();
    world.done(crate::world::create("c2"));
    world.control_plane(1, "cp1");
    world.settle();
    let node = world.worker(2);
    let purpose = Purpose::Node(node.clone());
    let mint = MintBootstrapToken { id: "b1".into(), cluster: c1(), purpose, secret: secret(1), ttl_ms: HOUR_MS };
    let elsewhere = MintBootstrapToken { cluster: "c2".into(), ..mint.clone() };
    assert_eq!(world.apply(elsewhere).unwrap_err().reason_code(), "WrongPhase");
    world.done(mint.clone());
    assert_eq!(world.apply(mint.clone()).unwrap_err().reason_code(), "Exists");
    let second = MintBootstrapToken { id: "b2".into(), ..mint };
    assert_eq!(world.apply(second).unwrap_err().reason_code(), "WrongPhase");
    let early = Instruct {
        node: node.clone(),
        steps: vec![JobKind::JoinWorker],
        token: Some("b1".into()),
        certify_kubelet: false,
    };
    assert_eq!(world.apply(early).unwrap_err().reason_code(), "WrongPhase");
    world.settle();
    assert!(world.node(&node).has_joined());
    assert_eq!(world.state.bootstrap_tokens[&"b1".into()].state, BootstrapTokenState::Deleted);
}

#[test]
fn invalid_sequences_of_join_steps_are_rejected() {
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
        assert_eq!(refused.reason_code(), "WrongPhase");
    }
}

#[test]
fn token_revoked_while_its_secret_is_being_created_is_deleted_afterwards() {
    let mut world = World::new();
    world.control_plane(1, "cp1");
    world.settle();
    let purpose = Purpose::JoinCommand(muster_state::record::Role::Worker);
    world.done(MintBootstrapToken { id: "b".into(), cluster: c1(), purpose, secret: secret(1), ttl_ms: HOUR_MS });
    let step = |to| AdvanceTokens { cluster: c1(), tokens: vec!["b".into()], to };
    world.done(step(TokenStep::Offered));
    world.done(RevokeToken { id: "b".into() });
    world.done(step(TokenStep::Present));
    assert_eq!(world.state.bootstrap_tokens[&"b".into()].state, BootstrapTokenState::Ending);
    world.settle();
    assert_eq!(world.state.bootstrap_tokens[&"b".into()].state, BootstrapTokenState::Deleted);
}

/// Returns a cluster with 3 joined control planes.
fn three() -> World {
    let mut world = World::new();
    for (machine, name) in [(1, "cp1"), (2, "cp2"), (3, "cp3")] {
        world.control_plane(machine, name);
    }
    world.settle();
    world
}

#[test]
fn join_progress_of_one_worker_does_not_modify_the_record_of_another_worker() {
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
fn preflight_checks_cannot_be_evaluated_before_the_agent_has_reported_their_results() {
    let mut world = World::new();
    let node = world.control_plane(1, "cp1");
    let verdict = EvaluatePreflight { node: node.clone(), revision: 1, problem: "kubelet v1.40 is too new".into() };
    assert_eq!(world.apply(verdict.clone()).unwrap_err().reason_code(), "FactsChanged", "there is no report yet");
    world.done(hello(&node, crate::world::facts(1)));
    world.done(verdict.clone());
    assert!(world.node(&node).message.to_string().contains("too new"));
    assert_eq!(world.apply(grant(LockKind::Init, &node)).unwrap_err().reason_code(), "WrongPhase");
    let again = world.command(muster_state::CommandEnvelope { request: None, command: verdict.into() });
    assert_eq!(again.changes, vec![]);
    world.done(EvaluatePreflight { node: node.clone(), revision: 1, problem: String::new() });
    assert!(world.node(&node).preflight_passed);
}

#[test]
fn configuration_error_that_fails_several_nodes_emits_only_one_event() {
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
