//! Tests of strict CSR approval: no certificate is issued while another party could also use the
//! request's token.

use std::collections::BTreeSet;

use muster_state::{
    NodeId, Reason, TokenId,
    command::{
        AdvanceTokens, JobOutcome, LockNode, MintBootstrapToken, RemoveNode, Report, RevokeToken, Sweep, TokenStep,
        UpdateCluster,
    },
    csr::{CsrClaim, CsrContent, CsrDecision, NextAction},
    limits::{CSR_GRACE_PERIOD_MS, TOKEN_CACHE_TTL_MS},
    record::{BootstrapTokenState, CsrApproval, Hold, JobKind, Purpose, Role},
};
use proptest::prelude::*;

use crate::{
    linking::{attacks, decide_csr, is_denied, is_revoked_but_not_locked, node_name, valid_csr},
    world::{HOUR_MS, World, has_event, name, secret, with_joining_worker},
};

/// Returns a strict cluster with a joining worker, the worker's ID and its bootstrap token.
fn mk_joining() -> (World, NodeId, TokenId) {
    with_joining_worker(World::approving(CsrApproval::Strict))
}

/// Like `mk_joining`, but the kubelet is starting. Also returns its CSR.
fn mk_asking() -> (World, NodeId, TokenId, CsrClaim) {
    let (mut world, id, token) = mk_joining();
    report_phase(&mut world, &id, "join", "kubelet-start");
    let claim = valid_csr(&node_name(&world, &id), &token);
    (world, id, token, claim)
}

fn report_phase(world: &mut World, id: &NodeId, step: &str, phase: &str) {
    let outcome = JobOutcome::Running { phase: phase.into(), observation: None };
    report(world, id, step, outcome);
}

fn report(world: &mut World, id: &NodeId, step: &str, outcome: JobOutcome) {
    let attempt = world.node(id).attempt;
    let _ = world.apply(Report { node: id.clone(), attempt, job: step.into(), outcome, elapsed_ms: 1 });
}

fn fails(world: &mut World, id: &NodeId) {
    let outcome = JobOutcome::Failed { cause: "Timeout".into(), message: String::new(), clean: true };
    report(world, id, "join", outcome);
}

/// Simulates the leader deleting the Secrets of revoked tokens from the cluster.
fn delete(world: &mut World) {
    let ending = |state: &BootstrapTokenState| *state == BootstrapTokenState::Ending;
    let tokens = world.state.bootstrap_tokens.values().filter(|token| ending(&token.state));
    let tokens = tokens.map(|token| token.id.clone()).collect();
    world.done(AdvanceTokens { cluster: "c1".into(), tokens, to: TokenStep::Deleted });
}

fn state_of(world: &World, token: &TokenId) -> BootstrapTokenState {
    world.state.bootstrap_tokens[token].state
}

fn is_held(decision: &CsrDecision) -> bool {
    matches!(decision, CsrDecision::Hold(_))
}

fn next_action(world: &World, uid: &str, claim: &CsrClaim) -> NextAction {
    world.state.next_csr_action(&"c1".into(), uid, claim, world.now_ms)
}

/// Returns a held CSR whose token is revoked and deleted. Only the wait for API server caches
/// remains.
fn mk_almost() -> (World, NodeId, TokenId, CsrClaim) {
    let (mut world, id, token, claim) = mk_asking();
    assert!(is_held(&decide_csr(&mut world, "u1", &claim)));
    world.now_ms += CSR_GRACE_PERIOD_MS;
    assert!(is_held(&decide_csr(&mut world, "u1", &claim)));
    delete(&mut world);
    (world, id, token, claim)
}

#[test]
fn csr_is_approved_only_after_its_token_is_deleted_and_api_server_caches_have_expired() {
    let (mut world, id, token, claim) = mk_asking();
    assert_eq!(next_action(&world, "u1", &claim), NextAction::Decide);
    assert!(is_held(&decide_csr(&mut world, "u1", &claim)));
    assert_eq!(next_action(&world, "u1", &claim), NextAction::KeepWaiting);
    assert!(has_event(&world, "CsrHeld") && state_of(&world, &token) == BootstrapTokenState::Present);
    world.now_ms += CSR_GRACE_PERIOD_MS;
    assert_eq!(next_action(&world, "u1", &claim), NextAction::Decide);
    assert!(is_held(&decide_csr(&mut world, "u1", &claim)));
    assert_eq!(state_of(&world, &token), BootstrapTokenState::Ending);
    world.now_ms += HOUR_MS / 10;
    assert!(is_held(&decide_csr(&mut world, "u1", &claim)), "the link is down: the Secret is there still");
    delete(&mut world);
    assert!(is_held(&decide_csr(&mut world, "u1", &claim)), "API servers still cache the token");
    world.now_ms += TOKEN_CACHE_TTL_MS - 1;
    assert_eq!(next_action(&world, "u1", &claim), NextAction::AwaitCaches);
    assert!(is_held(&decide_csr(&mut world, "u1", &claim)));
    world.now_ms += 1;
    assert_eq!(next_action(&world, "u1", &claim), NextAction::CheckOtherRequests);
    assert_eq!(decide_csr(&mut world, "u1", &claim), CsrDecision::Approve);
    assert_eq!(next_action(&world, "u1", &claim), NextAction::Decide, "a decided CSR needs no further wait");
    assert_eq!(decide_csr(&mut world, "u1", &claim), CsrDecision::Approve, "a new leader asks again");
    let node = world.node(&id);
    assert!(node.requests.len() == 1 && node.requests[0].approved && node.requests[0].hold == Hold::Approved);
    assert!(node.locked.is_none() && has_event(&world, "CsrApproved"));
}

#[test]
fn reevaluating_a_csr_whose_approval_is_delayed_changes_nothing() {
    let (mut world, _, _, claim) = mk_asking();
    decide_csr(&mut world, "u1", &claim);
    let before = world.state.clone();
    world.now_ms += 1;
    decide_csr(&mut world, "u1", &claim);
    assert_eq!((world.state.last_event, &world.state.nodes), (before.last_event, &before.nodes));
}

#[test]
fn both_csrs_are_denied_if_two_are_submitted_with_the_same_token() {
    for wait_ms in [0, CSR_GRACE_PERIOD_MS, CSR_GRACE_PERIOD_MS + 9_000] {
        let (mut world, id, token, claim) = mk_asking();
        assert!(is_held(&decide_csr(&mut world, "first", &claim)));
        if wait_ms > 0 {
            world.now_ms += CSR_GRACE_PERIOD_MS;
            assert!(is_held(&decide_csr(&mut world, "first", &claim)));
            delete(&mut world);
            world.now_ms += wait_ms - CSR_GRACE_PERIOD_MS;
        }
        assert!(is_denied(&decide_csr(&mut world, "second", &claim)), "{wait_ms}");
        assert!(!state_of(&world, &token).is_wanted() && world.node(&id).locked.is_none());
        assert_eq!(next_action(&world, "first", &claim), NextAction::Decide);
        assert!(is_denied(&decide_csr(&mut world, "first", &claim)), "{wait_ms}");
        delete(&mut world);
        world.now_ms += HOUR_MS;
        for uid in ["first", "second", "third"] {
            assert!(is_denied(&decide_csr(&mut world, uid, &claim)), "{wait_ms}: {uid}");
        }
        assert!(world.node(&id).requests.iter().all(|seen| !seen.approved && !seen.hold.is_waiting()));
    }
}

#[test]
fn csr_submitted_before_the_kubelet_starts_stays_pending_and_the_token_stays_valid() {
    let (mut world, id, token) = mk_joining();
    let claim = valid_csr(&node_name(&world, &id), &token);
    report_phase(&mut world, &id, "join", "preflight");
    for _ in 0..20 {
        assert!(is_held(&decide_csr(&mut world, "thief", &claim)));
        world.now_ms += TOKEN_CACHE_TTL_MS;
    }
    assert_eq!(state_of(&world, &token), BootstrapTokenState::Present);
    assert!(is_denied(&decide_csr(&mut world, "own", &claim)));
    assert!(is_denied(&decide_csr(&mut world, "thief", &claim)) && is_revoked_but_not_locked(&world, &id));
}

#[test]
fn approval_delay_for_a_control_plane_csr_starts_when_the_node_begins_joining_etcd() {
    let (mut world, _, _) = mk_joining();
    let id = world.control_plane(3, "cp2");
    world.advance_to(&id, JobKind::JoinEtcd);
    let token = world.node(&id).bootstrap_token.clone().unwrap();
    let mut claim = valid_csr("cp2", &token);
    claim.groups.remove("system:bootstrappers:muster:c1:worker");
    claim.groups.insert("system:bootstrappers:muster:c1:control-plane".into());
    assert!(is_held(&decide_csr(&mut world, "u1", &claim)));
    assert_eq!(world.node(&id).requests[0].hold, Hold::AwaitingKubelet);
    report_phase(&mut world, &id, "etcd-join", "etcd");
    assert!(is_held(&decide_csr(&mut world, "u1", &claim)));
    assert_eq!(world.node(&id).requests[0].hold, Hold::GracePeriod);
    world.now_ms += CSR_GRACE_PERIOD_MS;
    decide_csr(&mut world, "u1", &claim);
    delete(&mut world);
    world.now_ms += TOKEN_CACHE_TTL_MS;
    assert_eq!(decide_csr(&mut world, "u1", &claim), CsrDecision::Approve);
}

#[test]
fn invalid_csr_is_denied_immediately_and_its_token_is_revoked() {
    let (world, id, _, claim) = mk_asking();
    for (what, attack) in attacks(&claim) {
        let mut world = World { state: world.state.clone(), now_ms: world.now_ms };
        assert!(is_denied(&decide_csr(&mut world, "thief", &attack)), "{what}");
        assert!(is_denied(&decide_csr(&mut world, "own", &claim)) && is_revoked_but_not_locked(&world, &id), "{what}");
        let mut world = World { state: world.state.clone(), now_ms: world.now_ms };
        assert!(is_denied(&decide_csr(&mut world, "own", &claim)), "{what}");
    }
}

#[test]
fn pending_csr_is_denied_when_its_node_is_no_longer_allowed_to_join() {
    let denied = |what: &str, change: &dyn Fn(&mut World, &NodeId, &TokenId)| {
        for almost in [false, true] {
            let (mut world, id, token, claim) = if almost { mk_almost() } else { mk_asking() };
            if !almost {
                assert!(is_held(&decide_csr(&mut world, "u1", &claim)));
            }
            change(&mut world, &id, &token);
            delete(&mut world);
            assert_eq!(next_action(&world, "u1", &claim), NextAction::Decide, "{what}");
            world.now_ms += TOKEN_CACHE_TTL_MS;
            assert!(is_denied(&decide_csr(&mut world, "u1", &claim)), "{what}");
        }
    };
    denied("locked", &|world, id, _| world.done(LockNode { node: id.clone(), reason: String::new() }));
    denied("removed", &|world, id, _| world.done(RemoveNode { node: id.clone(), reason: "gone".into(), force: false }));
    denied("its join has failed", &|world, id, _| fails(world, id));
    denied("its join begins anew", &|world, id, _| {
        fails(world, id);
        world.now_ms += HOUR_MS / 10;
        world.advance_to(id, JobKind::JoinWorker);
        report_phase(world, id, "join", "kubelet-start");
    });
    denied("the token is taken back", &|world, _, token| world.done(RevokeToken { id: token.clone() }));
}

#[test]
fn pending_csr_is_denied_if_its_token_expires() {
    let (mut world, _, token, claim) = mk_asking();
    decide_csr(&mut world, "u1", &claim);
    world.now_ms += CSR_GRACE_PERIOD_MS;
    decide_csr(&mut world, "u1", &claim);
    world.now_ms = world.state.bootstrap_tokens[&token].expires_ms;
    world.done(Sweep {});
    assert_eq!(state_of(&world, &token), BootstrapTokenState::Deleted);
    world.now_ms += HOUR_MS;
    assert!(is_denied(&decide_csr(&mut world, "u1", &claim)));
}

#[test]
fn join_failure_after_csr_approval_emits_warning() {
    let (mut world, id, _, claim) = mk_almost();
    world.now_ms += TOKEN_CACHE_TTL_MS;
    assert_eq!(decide_csr(&mut world, "u1", &claim), CsrDecision::Approve);
    assert!(!has_event(&world, "CertificateSuspicious"));
    fails(&mut world, &id);
    assert!(has_event(&world, "CertificateSuspicious") && world.node(&id).locked.is_none());
    let (mut world, id, ..) = mk_almost();
    fails(&mut world, &id);
    assert!(!has_event(&world, "CertificateSuspicious"), "no certificate was issued");
}

fn with(world: &World, csr_approval: CsrApproval) -> UpdateCluster {
    let cluster = &world.state.clusters[&"c1".into()];
    let spec = crate::world::approved_by(cluster.spec.clone(), csr_approval);
    UpdateCluster::new("c1".into(), cluster.revision, spec)
}

#[test]
fn csr_approval_mode_can_change_between_strict_and_muster_but_not_back_to_auto() {
    let (mut world, _, _, claim) = mk_asking();
    assert!(is_held(&decide_csr(&mut world, "u1", &claim)));
    assert_eq!(world.apply(with(&world, CsrApproval::Auto)).unwrap_err().reason_code(), "Invalid");
    world.done(with(&world, CsrApproval::Muster));
    assert_eq!(next_action(&world, "u1", &claim), NextAction::CheckOtherRequests);
    assert_eq!(decide_csr(&mut world, "u1", &claim), CsrDecision::Approve);
    world.done(with(&world, CsrApproval::Strict));
    assert_eq!(decide_csr(&mut world, "u1", &claim), CsrDecision::Approve, "it was decided");
}

#[test]
fn approved_csr_stays_approved_after_a_switch_to_strict_mode() {
    let (mut world, id, _, claim) = mk_asking();
    world.done(with(&world, CsrApproval::Muster));
    assert_eq!(decide_csr(&mut world, "u1", &claim), CsrDecision::Approve);
    world.done(with(&world, CsrApproval::Strict));
    assert_eq!(decide_csr(&mut world, "u1", &claim), CsrDecision::Approve);
    assert_eq!(world.node(&id).requests.len(), 1);
}

/// Returns a world with an active join command for `w9`, and the CSR of its kubelet.
fn mk_line() -> (World, CsrClaim) {
    let (mut world, _, _) = mk_joining();
    let purpose = Purpose::NamedJoinCommand(Role::Worker, name("w9"));
    let (id, cluster) = ("line".into(), "c1".into());
    world.done(MintBootstrapToken { id, cluster, purpose, secret: secret(9), ttl_ms: HOUR_MS });
    for to in [TokenStep::Offered, TokenStep::Present] {
        world.done(AdvanceTokens { cluster: "c1".into(), tokens: vec!["line".into()], to });
    }
    let claim = valid_csr("w9", &"line".into());
    (world, claim)
}

#[test]
fn strict_mode_delays_the_approval_of_a_csr_submitted_with_a_join_command_token() {
    let (mut world, claim) = mk_line();
    let line: TokenId = "line".into();
    assert!(is_held(&decide_csr(&mut world, "u1", &claim)));
    world.now_ms += CSR_GRACE_PERIOD_MS;
    assert!(is_held(&decide_csr(&mut world, "u1", &claim)));
    assert_eq!(state_of(&world, &line), BootstrapTokenState::Ending);
    delete(&mut world);
    world.now_ms += TOKEN_CACHE_TTL_MS;
    let taken = CsrClaim { node_is_ready: true, ..claim.clone() };
    assert_eq!(
        (next_action(&world, "u1", &claim), next_action(&world, "u1", &taken)),
        (NextAction::CheckOtherRequests, NextAction::Decide)
    );
    assert_eq!(decide_csr(&mut world, "u1", &claim), CsrDecision::Approve);
    assert!(is_denied(&decide_csr(&mut world, "late", &claim)));
}

#[test]
fn two_csrs_that_use_the_token_of_the_same_join_command_are_both_denied() {
    let (mut world, claim) = mk_line();
    assert!(is_held(&decide_csr(&mut world, "u1", &claim)));
    world.now_ms += CSR_GRACE_PERIOD_MS;
    assert!(is_held(&decide_csr(&mut world, "u1", &claim)));
    for uid in ["u2", "u3", "u1", "u2"] {
        assert!(is_denied(&decide_csr(&mut world, uid, &claim)));
    }
    let stolen: Vec<_> = world.state.events.iter().filter(|event| event.reason == Reason::JoinCommandMisused).collect();
    assert!(stolen.len() == 1 && stolen[0].message.to_string().contains("no certificate was issued"), "{stolen:?}");
    delete(&mut world);
    world.now_ms += TOKEN_CACHE_TTL_MS;
    assert!(is_denied(&decide_csr(&mut world, "u1", &claim)));
    let requests = &world.state.bootstrap_tokens[&TokenId::from("line")].requests;
    assert!(requests.len() == 3 && requests.iter().all(|seen| !seen.approved && !seen.hold.is_waiting()));
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 512, ..ProptestConfig::default() })]

    /// In any order of events, a CSR is approved only if it is the only one ever submitted with the
    /// token, and only after the token has become unusable.
    #[test]
    #[ignore = "e2e: slow"]
    fn no_csr_is_approved_while_someone_else_could_still_use_its_token(actions in prop::collection::vec((0_u8..20, 0_u64..16_000), 1..60)) {
        let (mut world, id, token) = mk_joining();
        let claim = valid_csr(&node_name(&world, &id), &token);
        let mut wrong = claim.clone();
        wrong.content = Some(CsrContent { common_names: vec!["system:node:cp1".into()], ..claim.content.clone().unwrap() });
        let (mut came, mut approved) = (BTreeSet::new(), BTreeSet::new());
        let (mut has_started, mut is_off) = (false, false);
        for (action, more) in actions {
            match action {
                0..8 => {
                    let (uid, claim) = if action == 7 { ("u2", &wrong) } else { (["u1", "u2"][usize::from(action == 6)], &claim) };
                    came.insert(uid);
                    if decide_csr(&mut world, uid, claim) == CsrDecision::Approve {
                        let record = &world.state.bootstrap_tokens[&token];
                        prop_assert!(came.len() == 1 && has_started && !is_off && world.node(&id).locked.is_none());
                        prop_assert_eq!(record.state, BootstrapTokenState::Deleted);
                        prop_assert!(world.now_ms >= record.deleted_ms + TOKEN_CACHE_TTL_MS);
                        approved.insert(uid);
                    }
                }
                8..12 => world.now_ms += more,
                12..15 => delete(&mut world),
                15 | 16 => {
                    report_phase(&mut world, &id, "join", "kubelet-start");
                    has_started |= !is_off;
                }
                17 if more > 15_000 => world.done(LockNode { node: id.clone(), reason: String::new() }),
                18 if more > 15_000 => (is_off, _) = (approved.is_empty(), world.done(RevokeToken { id: token.clone() })),
                19 if more > 15_000 => {
                    is_off |= world.node(&id).locked.is_none();
                    fails(&mut world, &id);
                }
                _ => {}
            }
        }
        prop_assert!(approved.len() <= 1);
    }
}
