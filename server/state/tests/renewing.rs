//! Tests of renewing bootstrap tokens that would expire while still needed.

use muster_state::{
    NodeId, TokenId,
    command::{AdvanceTokens, RevokeToken, TokenStep},
    limits,
    record::{BootstrapToken, BootstrapTokenState},
};

use crate::world::{HOUR_MS, World, with_joining_worker};

/// Returns a joining worker whose bootstrap token is valid for 1 hour.
fn mk_joining() -> (World, NodeId, TokenId) {
    let (mut world, id, token) = with_joining_worker(World::new());
    let (now_ms, record) = (world.now_ms, world.state.bootstrap_tokens.get_mut(&token).unwrap());
    (record.ttl_ms, record.expires_ms) = (HOUR_MS, now_ms + HOUR_MS);
    (world, id, token)
}

fn due(world: &World, is_there: bool) -> Vec<TokenId> {
    world.state.tokens_to_renew(&"c1".into(), world.now_ms, |_| is_there).cloned().collect()
}

fn record<'a>(world: &'a World, token: &TokenId) -> &'a BootstrapToken {
    &world.state.bootstrap_tokens[token]
}

fn move_token(world: &mut World, token: &TokenId, to: TokenStep) {
    world.done(AdvanceTokens { cluster: "c1".into(), tokens: vec![token.clone()], to });
}

#[test]
fn token_is_renewed_when_too_little_time_remains_to_join() {
    let (mut world, _, token) = mk_joining();
    assert_eq!(due(&world, true), []);
    world.now_ms = record(&world, &token).expires_ms - limits::JOIN_DURATION_MAX_MS;
    assert_eq!(due(&world, true), []);
    world.now_ms += 1;
    assert_eq!(due(&world, true), std::slice::from_ref(&token));
    assert_eq!(due(&world, false), [], "a disconnected machine gets a new token when it reconnects");
    world.now_ms = record(&world, &token).expires_ms;
    assert_eq!(due(&world, true), [], "it is too late");
}

#[test]
fn recorded_token_expiry_matches_the_token_secret_throughout_a_renewal() {
    let (mut world, _, token) = mk_joining();
    let first_ms = record(&world, &token).expires_ms;
    world.now_ms = first_ms - 1_000;
    move_token(&mut world, &token, TokenStep::Renewing);
    assert_eq!(
        (record(&world, &token).expires_ms, record(&world, &token).secret_expiry_ms()),
        (first_ms, world.now_ms + HOUR_MS)
    );
    assert_eq!(due(&world, false), std::slice::from_ref(&token), "an interrupted renewal is resumed");
    move_token(&mut world, &token, TokenStep::Renewed);
    assert_eq!((record(&world, &token).expires_ms, record(&world, &token).renewal_ms), (world.now_ms + HOUR_MS, 0));
    assert_eq!(due(&world, true), []);
    move_token(&mut world, &token, TokenStep::Renewed);
    assert_eq!(record(&world, &token).expires_ms, world.now_ms + HOUR_MS, "a late or repeated command has no effect");
}

#[test]
fn token_is_not_renewed_once_it_is_revoked_or_its_node_has_joined_or_failed() {
    let (mut world, id, token) = mk_joining();
    world.now_ms = record(&world, &token).expires_ms - 1_000;
    let mut done = World { state: world.state.clone(), now_ms: world.now_ms };
    done.state
        .nodes
        .get_mut(&id)
        .unwrap()
        .steps
        .iter_mut()
        .for_each(|step| step.state = muster_state::record::JobState::Done);
    assert_eq!(due(&done, true), []);
    let mut failed = World { state: world.state.clone(), now_ms: world.now_ms };
    failed.state.nodes.get_mut(&id).unwrap().steps[0].state = muster_state::record::JobState::Failed;
    assert_eq!(due(&failed, true), []);
    world.done(RevokeToken { id: token.clone() });
    assert_eq!(due(&world, true), []);
    move_token(&mut world, &token, TokenStep::Renewing);
    move_token(&mut world, &token, TokenStep::Renewed);
    assert_eq!((record(&world, &token).state, record(&world, &token).renewal_ms), (BootstrapTokenState::Ending, 0));
}
