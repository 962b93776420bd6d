//! Tests of the data that the leader reads from a cluster's API: node readiness and CSR approval,
//! including attacks.

use std::collections::{BTreeMap, BTreeSet};

use muster_state::{
    NodeId, Phase, Reason, TokenId,
    command::{
        AdvanceTokens, DecideCsr, Instruct, LockNode, ObserveNodes, RecordApiAccess, RemoveNode, RevokeToken, TokenStep,
    },
    csr::{CLIENT_SIGNER, CsrClaim, CsrContent, CsrDecision, SERVING_SIGNER},
    limits,
    record::{ApiNode, BootstrapTokenState, JobKind, LinkCondition, Purpose},
};
use proptest::prelude::*;

use crate::world::{self, World, digest, driver::failure, has_event};

pub(crate) fn set(texts: &[&str]) -> BTreeSet<String> {
    texts.iter().map(|text| (*text).to_owned()).collect()
}

/// Returns a world with a joining worker, the worker's ID and its bootstrap token.
pub(crate) fn mk_joining() -> (World, NodeId, TokenId) {
    world::with_joining_worker(World::with_approval())
}

pub(crate) fn node_name(world: &World, id: &NodeId) -> String {
    world.node(id).placement().unwrap().name.to_string()
}

/// Returns the CSR that the kubelet of node `name` submits with `token`.
pub(crate) fn valid_csr(name: &str, token: &TokenId) -> CsrClaim {
    let content = CsrContent {
        common_names: vec![format!("system:node:{name}")],
        organizations: vec!["system:nodes".into()],
        ..CsrContent::default()
    };
    CsrClaim {
        signer: CLIENT_SIGNER.into(),
        user: format!("system:bootstrap:{token}"),
        groups: set(&["system:bootstrappers", "system:bootstrappers:muster:c1:worker", "system:authenticated"]),
        usages: set(&["digital signature", "client auth"]),
        content: Some(content),
        node_is_ready: false,
    }
}

/// Returns whether the node's bootstrap token is revoked while the node may still retry.
pub(crate) fn is_revoked_but_not_locked(world: &World, id: &NodeId) -> bool {
    world.state.next_attempt_token(world.node(id)).is_none() && world.node(id).locked.is_none()
}

pub(crate) fn decide_csr(world: &mut World, uid: &str, claim: &CsrClaim) -> CsrDecision {
    let csr = DecideCsr {
        cluster: "c1".into(),
        uid: uid.into(),
        name: format!("csr-{uid}"),
        digest: digest(1),
        claim: claim.clone(),
    };
    world.done(csr)
}

pub(crate) fn is_denied(decision: &CsrDecision) -> bool {
    matches!(decision, CsrDecision::Deny(_))
}

#[test]
fn csr_of_a_joining_kubelet_is_approved_every_time_it_is_evaluated() {
    let (mut world, id, token) = mk_joining();
    let claim = valid_csr(&node_name(&world, &id), &token);
    assert_eq!(decide_csr(&mut world, "u1", &claim), CsrDecision::Approve);
    assert_eq!(decide_csr(&mut world, "u1", &claim), CsrDecision::Approve, "a new leader asks again");
    assert_eq!(world.node(&id).requests.len(), 1);
    let rsa = CsrClaim { usages: set(&["digital signature", "key encipherment", "client auth"]), ..claim };
    assert_eq!(decide_csr(&mut world, "u1", &rsa), CsrDecision::Approve);
    assert!(has_event(&world, "CsrApproved") && world.node(&id).locked.is_none());
}

/// Returns malicious variants of `claim` that differ from what a kubelet requests.
pub(crate) fn attacks(claim: &CsrClaim) -> Vec<(&'static str, CsrClaim)> {
    let content = claim.content.clone().unwrap();
    let with = |change: &dyn Fn(&mut CsrContent)| {
        let mut content = content.clone();
        change(&mut content);
        CsrClaim { content: Some(content), ..claim.clone() }
    };
    let group = |role: &str| format!("system:bootstrappers:muster:c1:{role}");
    let mut more = claim.groups.clone();
    more.insert("system:masters".into());
    let other = BTreeSet::from(["system:bootstrappers".into(), "system:authenticated".into(), group("control-plane")]);
    vec![
        ("an existing control plane's name", with(&|content| content.common_names = vec!["system:node:cp1".into()])),
        ("any other name", with(&|content| content.common_names = vec!["system:node:other".into()])),
        ("no name", with(&|content| content.common_names.clear())),
        ("two names", with(&|content| content.common_names.push("system:node:cp1".into()))),
        ("an administrator's group", with(&|content| content.organizations = vec!["system:masters".into()])),
        ("one group more", with(&|content| content.organizations.push("system:masters".into()))),
        ("a DNS name", with(&|content| content.dns_names.push("kubernetes".into()))),
        ("an address", with(&|content| content.addresses.push("192.0.2.1".into()))),
        ("something else", with(&|content| content.others.push("basicConstraints".into()))),
        ("the signer of servers", CsrClaim { signer: SERVING_SIGNER.into(), ..claim.clone() }),
        (
            "the signer of API clients",
            CsrClaim { signer: "kubernetes.io/kube-apiserver-client".into(), ..claim.clone() },
        ),
        ("server authentication", CsrClaim { usages: set(&["digital signature", "server auth"]), ..claim.clone() }),
        (
            "one usage more",
            CsrClaim { usages: set(&["digital signature", "client auth", "cert sign"]), ..claim.clone() },
        ),
        ("no usage", CsrClaim { usages: BTreeSet::new(), ..claim.clone() }),
        ("another role's group", CsrClaim { groups: other, ..claim.clone() }),
        ("a requester in more groups", CsrClaim { groups: more, ..claim.clone() }),
        ("nothing readable", CsrClaim { content: None, ..claim.clone() }),
        ("an oversized name", with(&|content| content.others.push("x".repeat(10_000)))),
    ]
}

#[test]
fn csr_is_denied_if_it_does_not_match_the_node_whose_token_it_uses() {
    let (world, id, token) = mk_joining();
    let claim = valid_csr(&node_name(&world, &id), &token);
    for (what, attack) in attacks(&claim) {
        let mut world = World { state: world.state.clone(), now_ms: world.now_ms };
        let decision = decide_csr(&mut world, "thief", &attack);
        assert!(is_denied(&decision), "{what}: {decision:?}");
        assert!(has_event(&world, "CsrDenied"), "{what}");
        // The machine's own request is now the second one for its token.
        assert!(is_denied(&decide_csr(&mut world, "own", &claim)), "{what}");
        assert!(is_revoked_but_not_locked(&world, &id), "{what}");
    }
}

#[test]
fn kubelet_csr_is_denied_if_muster_issues_the_kubelet_certificate_directly() {
    let (mut world, id, token) = mk_joining();
    let (steps, claim) = (vec![JobKind::JoinWorker], valid_csr(&node_name(&world, &id), &token));
    world.state.nodes.get_mut(&id).unwrap().steps.clear();
    world.done(Instruct { node: id.clone(), steps, token: Some(token.clone()), certify_kubelet: true });
    assert!(is_denied(&decide_csr(&mut world, "u1", &claim)) && is_denied(&decide_csr(&mut world, "u2", &claim)));
    // kubeadm still needs the token.
    assert!(world.state.bootstrap_tokens[&token].is_live(world.now_ms) && world.node(&id).locked.is_none());
}

#[test]
fn node_token_cannot_request_another_nodes_certificate() {
    let (mut world, a, token_a) = mk_joining();
    let b = world.worker(3);
    world.advance_to(&b, JobKind::JoinWorker);
    let name_b = node_name(&world, &b);
    assert!(is_denied(&decide_csr(&mut world, "u", &valid_csr(&name_b, &token_a))));
    assert!(world.node(&b).locked.is_none() && world.node(&b).requests.is_empty(), "{a}'s token must not affect {b}");
}

#[test]
fn bootstrap_token_is_revoked_when_it_is_used_for_a_second_csr() {
    let (mut world, id, token) = mk_joining();
    let claim = valid_csr(&node_name(&world, &id), &token);
    assert_eq!(decide_csr(&mut world, "u1", &claim), CsrDecision::Approve);
    assert!(is_denied(&decide_csr(&mut world, "u2", &claim)));
    assert_eq!(world.state.bootstrap_tokens[&token].state, BootstrapTokenState::Ending);
    assert!(is_revoked_but_not_locked(&world, &id) && has_event(&world, "CsrDenied"));
    // The first CSR is now denied too, if it is still pending.
    assert!(is_denied(&decide_csr(&mut world, "u1", &claim)));
    for uid in 3..200 {
        assert!(is_denied(&decide_csr(&mut world, &format!("u{uid}"), &claim)));
    }
    assert!(world.node(&id).requests.len() <= 4, "an attacker can grow the record without bound");
    assert!(
        world.state.events.iter().filter(|event| event.reason == Reason::CsrDenied).count() <= 4,
        "an attacker can flood the events"
    );
}

#[test]
fn csr_with_an_inactive_expired_or_orphaned_token_is_not_approved() {
    let (world, id, token) = mk_joining();
    let claim = valid_csr(&node_name(&world, &id), &token);
    let denied = |change: &dyn Fn(&mut World)| {
        let mut world = World { state: world.state.clone(), now_ms: world.now_ms };
        change(&mut world);
        assert!(is_denied(&decide_csr(&mut world, "u", &claim)));
    };
    let in_state = |wanted| {
        move |world: &mut World| {
            world.state.bootstrap_tokens.values_mut().for_each(|token| token.state = wanted);
        }
    };
    // A deleted token still authenticates for 10 seconds.
    denied(&in_state(BootstrapTokenState::Deleted));
    denied(&in_state(BootstrapTokenState::Ending));
    denied(&in_state(BootstrapTokenState::Minted));
    denied(&|world| world.now_ms = world.state.bootstrap_tokens[&token].expires_ms);
    denied(&|world| world.done(LockNode { node: id.clone(), reason: String::new() }));
    denied(&|world| {
        world.state.nodes.get_mut(&id).unwrap().steps.clear();
    });
    denied(&|world| {
        let token = world.state.bootstrap_tokens.get_mut(&token).unwrap();
        (token.purpose, token.state) = (Purpose::Node("gone".into()), BootstrapTokenState::Deleted);
    });
}

#[test]
fn csr_is_ignored_unless_it_was_submitted_with_a_token_that_muster_created() {
    let (mut world, id, token) = mk_joining();
    let name = node_name(&world, &id);
    let claim = valid_csr(&name, &token);
    let before = world.state.last_event;
    for user in ["system:bootstrap:foreign", "system:admin", "system:bootstrap:"] {
        let claim = CsrClaim { user: user.into(), ..claim.clone() };
        assert_eq!(decide_csr(&mut world, "u", &claim), CsrDecision::Ignore, "{user}");
    }
    assert_eq!(world.state.last_event, before);
    let line = CsrClaim { user: "system:bootstrap:first-c1".into(), ..claim };
    assert!(matches!(decide_csr(&mut world, "u", &line), CsrDecision::Wait(_)));
    assert!(has_event(&world, "CsrWaiting"));
}

#[test]
fn muster_ignores_csrs_when_the_cluster_approves_them_itself() {
    let mut world = World::new();
    assert_eq!(decide_csr(&mut world, "u", &valid_csr("w", &"first-c1".into())), CsrDecision::Ignore);
}

#[test]
fn csr_approval_is_withdrawn_when_the_node_is_no_longer_allowed_to_join() {
    let (mut world, id, token) = mk_joining();
    let claim = valid_csr(&node_name(&world, &id), &token);
    assert_eq!(decide_csr(&mut world, "u1", &claim), CsrDecision::Approve);
    let changes: [&dyn Fn(&mut World); 4] = [
        &|world| world.done(LockNode { node: id.clone(), reason: String::new() }),
        &|world| world.done(RemoveNode { node: id.clone(), reason: String::new(), force: false }),
        &|world| world.done(RevokeToken { id: token.clone() }),
        &|world| world.report(&id, failure("Timeout", true)),
    ];
    for change in changes {
        let mut world = World { state: world.state.clone(), now_ms: world.now_ms };
        change(&mut world);
        assert!(is_denied(&decide_csr(&mut world, "u1", &claim)));
    }
}

#[test]
fn events_about_csrs_that_await_manual_approval_are_rate_limited() {
    let (mut world, _, _) = mk_joining();
    let (claim, before) = (valid_csr("w9", &"first-c1".into()), world.state.last_event);
    for number in 0..3 * limits::CSR_EVENTS_MAX {
        decide_csr(&mut world, &format!("f{number}"), &claim);
    }
    let waiting = world.state.events.iter().filter(|event| event.reason == Reason::CsrWaiting).count();
    assert_eq!(waiting, limits::CSR_EVENTS_MAX as usize);
    assert_eq!(world.state.last_event - before, u64::from(limits::CSR_EVENTS_MAX) + 1, "one more reports the flood");
    world.now_ms += 60_000;
    decide_csr(&mut world, "later", &claim);
    assert_eq!(world.state.last_event - before, u64::from(limits::CSR_EVENTS_MAX) + 2);
}

#[test]
fn event_about_api_server_reachability_is_emitted_only_when_reachability_changes() {
    let mut world = World::with_approval();
    let mut record = |condition, message: &str| {
        world.done(RecordApiAccess {
            cluster: "c1".into(),
            condition,
            message: message.into(),
            cluster_info_public: None,
        });
        world.state.last_event
    };
    let first = record(LinkCondition::Unreachable, "refused");
    assert_eq!(record(LinkCondition::Unreachable, "refused again"), first);
    assert!(record(LinkCondition::Connected, "") > first);
}

#[test]
fn phase_of_a_joined_node_reflects_the_readiness_that_kubernetes_reports() {
    let (mut world, id, _) = mk_joining();
    let name = world.node(&id).placement().unwrap().name.clone();
    for _ in 0..20 {
        let Some(command) = world::driver::next_for(&world.state, world.node(&id)) else { break };
        world.command(muster_state::CommandEnvelope { request: None, command });
    }
    assert_eq!(world.node(&id).phase, Phase::Ready, "only the agent has reported so far");
    let seen = |ready: bool, uid: &str| {
        let message = if ready { "" } else { "KubeletNotReady: no network plugin" };
        Some(ApiNode { uid: uid.into(), ready, message: message.into(), kubelet_version: "v1.36.2".into() })
    };
    let observe = |world: &mut World, seen| {
        world.done(ObserveNodes { cluster: "c1".into(), nodes: BTreeMap::from([(name.clone(), seen)]) });
        let node = world.node(&id);
        (node.phase, node.message.clone())
    };
    assert_eq!(observe(&mut world, None).0, Phase::Ready, "a Node that was never observed does not count as deleted");
    assert_eq!(observe(&mut world, seen(true, "u1")).0, Phase::Ready);
    let (phase, message) = observe(&mut world, seen(false, "u1"));
    assert!(
        phase == Phase::WaitingForNodeReady && message.to_string().contains("no network plugin"),
        "{phase} {message}"
    );
    let (phase, message) = observe(&mut world, None);
    assert!(phase == Phase::WaitingForNodeReady && message.to_string().contains("gone"), "{phase} {message}");
    assert_eq!(observe(&mut world, seen(true, "u2")).0, Phase::Ready);
    assert_eq!(world.node(&id).api.as_ref().unwrap().node.as_ref().unwrap().uid, "u2");
}

#[test]
fn bootstrap_token_ttl_starts_when_muster_begins_creating_its_secret() {
    let (mut world, _, token) = mk_joining();
    let state = |world: &World| world.state.bootstrap_tokens[&token].state;
    world.state.bootstrap_tokens.get_mut(&token).unwrap().state = BootstrapTokenState::Minted;
    let go = |world: &mut World, to| {
        world.done(AdvanceTokens { cluster: "c1".into(), tokens: vec![token.clone(), "none".into()], to })
    };
    world.now_ms += 1_000_000;
    go(&mut world, TokenStep::Offered);
    let record = &world.state.bootstrap_tokens[&token];
    assert_eq!(record.expires_ms, world.now_ms + record.ttl_ms);
    go(&mut world, TokenStep::Present);
    assert_eq!(state(&world), BootstrapTokenState::Present);
    go(&mut world, TokenStep::Deleted);
    assert_eq!(state(&world), BootstrapTokenState::Present, "nobody has ended it");
    world.state.bootstrap_tokens.get_mut(&token).unwrap().state = BootstrapTokenState::Ending;
    go(&mut world, TokenStep::Present);
    assert_eq!(state(&world), BootstrapTokenState::Ending, "what has ended stays ended");
    go(&mut world, TokenStep::Deleted);
    assert_eq!(state(&world), BootstrapTokenState::Deleted);
}

fn texts() -> impl Strategy<Value = Vec<String>> {
    let word = prop_oneof![
        Just("system:nodes".to_owned()),
        Just("system:masters".to_owned()),
        Just("system:node:cp1".to_owned()),
        "system:node:[a-z0-9]{1,4}",
        Just("system:bootstrappers".to_owned()),
        Just("system:authenticated".to_owned()),
        Just("system:bootstrappers:muster:c1:worker".to_owned()),
        Just("digital signature".to_owned()),
        Just("client auth".to_owned()),
        Just("server auth".to_owned()),
    ];
    prop::collection::vec(word, 0..4)
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 512, ..ProptestConfig::default() })]

    /// Of all CSRs that a token's holder can submit, only the one that its kubelet would submit is
    /// approved.
    #[test]
    #[ignore = "e2e: slow"]
    fn csr_is_approved_only_if_it_has_exactly_the_form_that_a_kubelet_sends(
        names in texts(), organizations in texts(), groups in texts(), usages in texts(), dns in texts(), honest_parts in 0_u8..32,
    ) {
        let (mut world, id, token) = mk_joining();
        let own = valid_csr(&node_name(&world, &id), &token);
        let mut claim = own.clone();
        let content = claim.content.as_mut().unwrap();
        if honest_parts & 1 == 0 { content.common_names = names; }
        if honest_parts & 2 == 0 { content.organizations = organizations; }
        if honest_parts & 4 == 0 { content.dns_names = dns; }
        if honest_parts & 8 == 0 { claim.groups = groups.into_iter().collect(); }
        if honest_parts & 16 == 0 { claim.usages = usages.into_iter().collect(); }
        let approved = decide_csr(&mut world, "u", &claim) == CsrDecision::Approve;
        prop_assert_eq!(approved, claim == own);
    }
}
