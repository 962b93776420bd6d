//! Tests of drift between a cluster's bootstrap token Secrets and the state store.

use muster_state::{
    CommandEnvelope, NodeId, TokenId,
    command::{AdvanceTokens, CompareTokens, MintBootstrapToken, RevokeToken, Sweep, TokenStep},
    record::{BootstrapTokenState, JobKind, Purpose, Role, TokenDifference},
};

use crate::world::{HOUR_MS, World, driver, events, secret};

/// Returns a worker that awaits its join instruction, and its bootstrap token, which is present in
/// the cluster.
fn mk_waiting() -> (World, NodeId, TokenId) {
    let mut world = World::with_approval();
    let first = world.control_plane(1, "cp1");
    world.advance_to(&first, JobKind::WaitReady);
    let id = world.worker(2);
    for _ in 0..20 {
        let token = world.node(&id).bootstrap_token.clone();
        if let Some(token) = token.filter(|token| world.state.bootstrap_tokens[token].is_live(world.now_ms)) {
            return (world, id, token);
        }
        let next = driver::next_for(&world.state, world.node(&id)).into_iter();
        for command in next.chain(driver::api_work(&world.state, &"c1".into())).collect::<Vec<_>>() {
            let _ = world.command(CommandEnvelope { request: None, command });
        }
    }
    panic!("the worker got no bootstrap token");
}

fn report_drift(world: &mut World, token: &TokenId, differs: Option<TokenDifference>) {
    world.done(CompareTokens { cluster: "c1".into(), tokens: [(token.clone(), differs)].into() });
}

fn state(world: &World, token: &TokenId) -> BootstrapTokenState {
    world.state.bootstrap_tokens[token].state
}

fn mint_join_command_token(world: &mut World) -> TokenId {
    let purpose = Purpose::JoinCommand(Role::Worker);
    let (id, secret) = (TokenId::from("line"), secret(9));
    world.done(MintBootstrapToken { id: id.clone(), cluster: "c1".into(), purpose, secret, ttl_ms: HOUR_MS });
    id
}

#[test]
fn bootstrap_token_missing_from_the_cluster_is_replaced_unless_its_node_is_already_joining() {
    for word in [TokenDifference::Missing, TokenDifference::Foreign] {
        let (mut world, id, token) = mk_waiting();
        report_drift(&mut world, &token, Some(word));
        assert_eq!(state(&world, &token), BootstrapTokenState::Deleted);
        assert_eq!(events(&world, "TokenDrifted"), 1);
        world.advance_to(&id, JobKind::JoinWorker);
        let second = world.node(&id).bootstrap_token.clone().unwrap();
        assert_ne!(second, token);
        report_drift(&mut world, &second, Some(word));
        assert_eq!((state(&world, &second), events(&world, "TokenDrifted")), (BootstrapTokenState::Present, 2));
        assert_eq!(world.state.bootstrap_tokens[&second].differs, Some(word));
        report_drift(&mut world, &second, Some(word));
        assert_eq!(events(&world, "TokenDrifted"), 2, "a repeated report emits no event");
        report_drift(&mut world, &second, None);
        assert_eq!((world.state.bootstrap_tokens[&second].differs, events(&world, "TokenInSync")), (None, 1));
    }
}

#[test]
fn outdated_reports_of_a_changed_token_secret_are_ignored() {
    let (mut world, _, token) = mk_waiting();
    report_drift(&mut world, &token, Some(TokenDifference::Unsigned));
    report_drift(&mut world, &token, Some(TokenDifference::LeftOver));
    assert_eq!(state(&world, &token), BootstrapTokenState::Present);
    world.now_ms = world.state.bootstrap_tokens[&token].expires_ms;
    report_drift(&mut world, &token, Some(TokenDifference::Missing));
    world.done(RevokeToken { id: token.clone() });
    report_drift(&mut world, &token, Some(TokenDifference::Missing));
    report_drift(&mut world, &"none".into(), Some(TokenDifference::Missing));
    assert_eq!(state(&world, &token), BootstrapTokenState::Ending);
    assert_eq!(events(&world, "TokenDrifted"), 0);
}

#[test]
fn node_status_reports_when_cluster_info_has_no_signature_for_its_bootstrap_token() {
    let (mut world, id, token) = mk_waiting();
    world.state.bootstrap_tokens.get_mut(&token).unwrap().state = BootstrapTokenState::Minted;
    report_drift(&mut world, &token, Some(TokenDifference::Unsigned));
    assert!(world.node(&id).message.to_string().contains("bootstrapsigner"), "{}", world.node(&id).message);
    world.done(RevokeToken { id: token });
    assert!(!world.node(&id).message.to_string().contains("bootstrapsigner"), "{}", world.node(&id).message);
}

#[test]
fn event_is_emitted_each_time_the_secret_of_a_deleted_token_is_found_again() {
    let (mut world, _, _) = mk_waiting();
    let line = mint_join_command_token(&mut world);
    world.done(RevokeToken { id: line.clone() });
    world.done(AdvanceTokens { cluster: "c1".into(), tokens: vec![line.clone()], to: TokenStep::Deleted });
    assert_eq!(world.state.bootstrap_tokens[&line].deleted_ms, world.now_ms);
    report_drift(&mut world, &line, Some(TokenDifference::LeftOver));
    report_drift(&mut world, &line, Some(TokenDifference::LeftOver));
    assert_eq!((world.state.bootstrap_tokens[&line].differs, events(&world, "TokenDrifted")), (None, 2));
}

#[test]
fn bootstrap_token_is_no_longer_reported_as_missing_after_it_expires() {
    let (mut world, id, token) = mk_waiting();
    world.advance_to(&id, JobKind::JoinWorker);
    report_drift(&mut world, &token, Some(TokenDifference::Missing));
    world.now_ms = world.state.bootstrap_tokens[&token].expires_ms;
    world.done(Sweep {});
    let record = &world.state.bootstrap_tokens[&token];
    assert_eq!((record.state, record.differs, record.deleted_ms), (BootstrapTokenState::Deleted, None, world.now_ms));
}
