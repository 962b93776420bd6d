//! Tests of request deduplication and of the state's clock.

use muster_state::{
    CommandEnvelope, Refusal, Reply, Request, Stamp, State,
    command::{LockNode, Sweep, UnlockNode},
    limits,
};

use crate::world::{self, DAY_MS, World, digest};

fn request(id: &str, body: u8) -> Request {
    Request {
        caller: "spiffe://fleet/user/anna".into(),
        id: id.into(),
        digest: digest(body),
        scope: muster_state::record::UserScope::Fleet,
    }
}

fn create(id: &str, body: u8, cluster: &str) -> CommandEnvelope {
    CommandEnvelope { request: Some(request(id, body)), command: world::create(cluster).into() }
}

#[test]
fn repeated_request_is_applied_once_with_same_reply() {
    let mut world = World::new();
    let first = world.command(create("r1", 1, "c2")).reply;
    assert_eq!(first, Ok(Reply::CreateCluster("c2".into())));
    let events = world.state.last_event;
    let again = world.command(create("r1", 1, "c2"));
    assert_eq!((again.reply, again.changes), (first.clone(), vec![]));
    assert_eq!(world.state.last_event, events);
    world.state = State::from_snapshot(&world.state.to_snapshot().unwrap()).unwrap();
    assert_eq!(world.command(create("r1", 1, "c2")).reply, first, "also across a snapshot");
    assert_eq!(world.state.clusters.len(), 2);
}

#[test]
fn request_id_reuse_with_different_content_is_rejected() {
    let mut world = World::new();
    world.command(create("r1", 1, "c2")).reply.unwrap();
    assert_eq!(world.command(create("r1", 2, "c3")).reply, Err(Refusal::RequestReused("r1".into())));
    let other = CommandEnvelope { request: Some(request("r1", 1)), command: Sweep {}.into() };
    assert_eq!(world.command(other).reply, Err(Refusal::RequestReused("r1".into())));
    let mut elsewhere = create("r1", 2, "c3");
    elsewhere.request.as_mut().unwrap().caller = "spiffe://fleet/user/bert".into();
    assert!(world.command(elsewhere).reply.is_ok(), "request IDs are scoped to the caller");
}

#[test]
fn repeating_a_rejected_request_returns_the_stored_rejection() {
    let mut world = World::new();
    let node = "01node".into();
    let lock =
        || CommandEnvelope { request: Some(request("r1", 1)), command: UnlockNode { node: "01node".into() }.into() };
    let refused = world.command(lock()).reply;
    assert_eq!(refused, Err(Refusal::not_found("node", "01node")));
    world.worker(1);
    world.done(LockNode { node, reason: String::new() });
    assert_eq!(world.command(lock()).reply, refused);
}

#[test]
fn malformed_request_id_is_rejected() {
    let mut world = World::new();
    for bad in ["", "a\nb", "a\0", &"a".repeat(limits::REQUEST_TEXT_MAX + 1)] {
        let refused = world.command(create(bad, 1, "c2")).reply.unwrap_err();
        assert_eq!(refused.reason_code(), "Invalid", "{bad:?}");
    }
}

#[test]
fn stored_replies_are_evicted_by_age_and_count() {
    let mut state = World::new().state;
    let mut now_ms = world::START_MS;
    let ask = |state: &mut State, id: u64, now_ms| {
        let command = CommandEnvelope { request: Some(request(&id.to_string(), 1)), command: Sweep {}.into() };
        state.apply(Stamp { now_ms }, command).reply.unwrap();
    };
    let kept = |state: &State| {
        let value = serde_json::to_value(state).unwrap();
        value["replies"].as_object().unwrap().len()
    };
    for id in 0..limits::REPLIES_MAX as u64 + 50 {
        ask(&mut state, id, now_ms);
    }
    assert_eq!(kept(&state), limits::REPLIES_MAX);
    now_ms += limits::REPLY_KEPT_MS;
    ask(&mut state, 7, now_ms);
    assert_eq!(kept(&state), 1);
}

#[test]
fn state_time_is_monotonic() {
    let mut world = World::new();
    world.now_ms -= DAY_MS;
    world.done(Sweep {});
    assert_eq!(world.state.now_ms, world::START_MS);
}

#[test]
fn state_accepts_a_command_timestamp_that_is_years_ahead() {
    let mut world = World::new();
    world.now_ms += 3 * 365 * DAY_MS;
    world.done(Sweep {});
    assert_eq!(world.state.now_ms, world.now_ms);
}

#[test]
fn unsupported_or_malformed_snapshot_is_rejected() {
    let text = String::from_utf8(World::new().state.to_snapshot().unwrap()).unwrap();
    for bad in [
        text.replacen(&format!("\"version\":{}", muster_state::version::newest()), "\"version\":200", 1),
        text.replacen("\"now_ms\"", "\"now_ms\":0,\"extra\"", 1),
        text[..text.len() / 2].to_owned(),
        String::new(),
    ] {
        assert!(State::from_snapshot(bad.as_bytes()).is_err());
    }
}
