//! Tests of join commands bound to a node name: only the first CSR is approved, and only if it is
//! that kubelet's.

use muster_state::{
    Refusal, TokenId,
    command::{MintBootstrapToken, ReleaseJoinCommand, RevokeToken, Sweep},
    csr::{CLIENT_SIGNER, CsrClaim, CsrContent, CsrDecision, SERVING_SIGNER},
    record::{BootstrapTokenState, JobKind, Purpose, Role},
};

use crate::linking::{decide_csr, is_denied, set};
use crate::world::{HOUR_MS, World, events, name, secret};

fn mint(id: &str, role: Role, node: &str) -> MintBootstrapToken {
    let purpose = Purpose::NamedJoinCommand(role, name(node));
    MintBootstrapToken { id: id.into(), cluster: "c1".into(), purpose, secret: secret(9), ttl_ms: HOUR_MS }
}

/// Returns a running cluster with an issued join command for worker `w9`.
fn mk_printed() -> World {
    let mut world = World::with_approval();
    let first = world.control_plane(1, "cp1");
    world.advance_to(&first, JobKind::WaitReady);
    world.done(mint("line", Role::Worker, "w9"));
    world.state.bootstrap_tokens.get_mut(&TokenId::from("line")).unwrap().state = BootstrapTokenState::Present;
    world.done(ReleaseJoinCommand { token: "line".into(), role: Role::Worker, caller: "anna".into() });
    world
}

fn valid_csr() -> CsrClaim {
    let content = CsrContent {
        common_names: vec!["system:node:w9".into()],
        organizations: vec!["system:nodes".into()],
        ..CsrContent::default()
    };
    CsrClaim {
        signer: CLIENT_SIGNER.into(),
        user: "system:bootstrap:line".into(),
        groups: set(&["system:bootstrappers", "system:bootstrappers:muster:c1:worker", "system:authenticated"]),
        usages: set(&["digital signature", "client auth"]),
        content: Some(content),
        node_is_ready: false,
    }
}

#[test]
fn join_command_does_not_expire_while_the_cluster_is_not_initialised() {
    let mut world = World::with_approval();
    world.done(mint("line", Role::Worker, "w9"));
    world.now_ms += 30 * HOUR_MS;
    world.done(ReleaseJoinCommand { token: "line".into(), role: Role::Worker, caller: "anna".into() });
    world.done(Sweep {});
    assert_eq!(world.state.bootstrap_tokens[&TokenId::from("line")].state, BootstrapTokenState::Minted);
}

#[test]
fn first_csr_for_the_node_name_in_a_join_command_is_approved_automatically() {
    let mut world = mk_printed();
    assert_eq!(world.state.join_command_node_name(&"c1".into(), &valid_csr()), Some(&name("w9")));
    assert_eq!(world.state.join_command_node_name(&"c2".into(), &valid_csr()), None);
    assert_eq!(decide_csr(&mut world, "u1", &valid_csr()), CsrDecision::Approve);
    assert_eq!(decide_csr(&mut world, "u1", &valid_csr()), CsrDecision::Approve, "a new leader asks again");
    assert_eq!((events(&world, "CsrApproved"), events(&world, "CsrWaiting")), (1, 0));
    let judged = &world.state.bootstrap_tokens[&TokenId::from("line")].requests;
    assert!(judged.len() == 1 && judged[0].approved && judged[0].uid == "u1");
}

#[test]
fn second_csr_with_a_join_command_token_is_denied_and_the_token_is_revoked() {
    let mut world = mk_printed();
    assert_eq!(decide_csr(&mut world, "u1", &valid_csr()), CsrDecision::Approve);
    for uid in 2..50 {
        assert!(is_denied(&decide_csr(&mut world, &format!("u{uid}"), &valid_csr())));
    }
    let token = &world.state.bootstrap_tokens[&TokenId::from("line")];
    assert_eq!(token.state, BootstrapTokenState::Ending);
    assert!(token.requests.len() <= 4, "an attacker can grow the record without bound");
    assert_eq!(events(&world, "JoinCommandMisused"), 1);
    assert!(events(&world, "CsrDenied") <= 4, "an attacker can flood the events");
    assert!(is_denied(&decide_csr(&mut world, "u1", &valid_csr())), "the first CSR is now denied too");
}

#[test]
fn csr_is_denied_if_it_does_not_match_the_join_command_whose_token_it_uses() {
    let with = |change: &dyn Fn(&mut CsrContent)| {
        let mut claim = valid_csr();
        change(claim.content.as_mut().unwrap());
        claim
    };
    let plane = set(&["system:bootstrappers", "system:bootstrappers:muster:c1:control-plane", "system:authenticated"]);
    for (what, attack) in [
        ("another name", with(&|content| content.common_names = vec!["system:node:w8".into()])),
        ("a control plane's name", with(&|content| content.common_names = vec!["system:node:cp1".into()])),
        ("administrators", with(&|content| content.organizations = vec!["system:masters".into()])),
        ("an extra name", with(&|content| content.dns_names.push("kubernetes".into()))),
        ("an extra address", with(&|content| content.addresses.push("192.0.2.1".into()))),
        ("another role's group", CsrClaim { groups: plane, ..valid_csr() }),
        ("another signer", CsrClaim { signer: SERVING_SIGNER.into(), ..valid_csr() }),
        ("nothing readable", CsrClaim { content: None, ..valid_csr() }),
        ("the name of a Node that is Ready", CsrClaim { node_is_ready: true, ..valid_csr() }),
    ] {
        let mut world = mk_printed();
        assert!(is_denied(&decide_csr(&mut world, "thief", &attack)), "{what}");
        assert_eq!(events(&world, "CsrDenied"), 1, "{what}");
        assert!(is_denied(&decide_csr(&mut world, "own", &valid_csr())), "{what}: the token was used twice");
        assert_eq!(events(&world, "JoinCommandMisused"), 1, "{what}");
    }
}

#[test]
fn csr_is_denied_if_the_token_of_its_join_command_is_inactive_or_expired() {
    for state in [BootstrapTokenState::Minted, BootstrapTokenState::Ending, BootstrapTokenState::Deleted] {
        let mut world = mk_printed();
        world.state.bootstrap_tokens.get_mut(&TokenId::from("line")).unwrap().state = state;
        assert!(is_denied(&decide_csr(&mut world, "u1", &valid_csr())), "{state:?}");
    }
    let mut world = mk_printed();
    world.now_ms = world.state.bootstrap_tokens[&TokenId::from("line")].expires_ms;
    assert!(is_denied(&decide_csr(&mut world, "u1", &valid_csr())));
    let mut world = mk_printed();
    world.done(RevokeToken { id: "line".into() });
    assert!(is_denied(&decide_csr(&mut world, "u1", &valid_csr())));
}

#[test]
fn join_command_cannot_be_used_for_the_name_of_an_existing_node() {
    let mut world = mk_printed();
    let taken = world.apply(mint("other", Role::ControlPlane, "cp1")).unwrap_err();
    assert!(matches!(taken, Refusal::NameTaken { .. }), "{taken}");
    let token = world.token("t-w9", "workers", Some("w9"), 1);
    assert!(world.enrol(9, Some(token)).unwrap().admitted);
    assert!(
        is_denied(&decide_csr(&mut world, "u1", &valid_csr())),
        "a machine of Muster's has taken the name meanwhile"
    );
}

#[test]
fn new_join_command_revokes_previous_one_for_same_name() {
    let mut world = mk_printed();
    world.done(mint("line-2", Role::Worker, "w9"));
    let state = |id: &str| world.state.bootstrap_tokens[&TokenId::from(id)].state;
    assert_eq!((state("line"), state("line-2")), (BootstrapTokenState::Ending, BootstrapTokenState::Minted));
    assert!(is_denied(&decide_csr(&mut world, "u1", &valid_csr())));
}

#[test]
fn join_command_with_file_discovery_follows_the_same_csr_rules_as_token_discovery() {
    let mut world = mk_printed();
    let by_file = |id: &str, node: Option<&str>| {
        let purpose = Purpose::FileJoinCommand(Role::Worker, node.map(name));
        MintBootstrapToken { id: id.into(), cluster: "c1".into(), purpose, secret: secret(9), ttl_ms: HOUR_MS }
    };
    let state_of = |world: &World, id: &str| world.state.bootstrap_tokens[&TokenId::from(id)].state;
    world.done(by_file("file", Some("w9")));
    world.done(by_file("open", None));
    assert_eq!(state_of(&world, "line"), BootstrapTokenState::Ending);
    for id in ["file", "open"] {
        world.state.bootstrap_tokens.get_mut(&TokenId::from(id)).unwrap().state = BootstrapTokenState::Present;
    }
    world.done(ReleaseJoinCommand { token: "open".into(), role: Role::Worker, caller: "192.0.2.9".into() });
    let of = |token: &str| CsrClaim { user: format!("system:bootstrap:{token}"), ..valid_csr() };
    assert!(matches!(decide_csr(&mut world, "u0", &of("open")), CsrDecision::Wait(_)));
    assert!(is_denied(&decide_csr(&mut world, "u1", &of("line"))));
    assert_eq!(decide_csr(&mut world, "u2", &of("file")), CsrDecision::Approve);
    assert!(is_denied(&decide_csr(&mut world, "u3", &of("file"))));
    assert_eq!(state_of(&world, "file"), BootstrapTokenState::Ending, "the token was used twice");
}
