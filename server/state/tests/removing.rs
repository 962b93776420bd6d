//! Tests of removed or denied machines that try to enrol again.

use muster_state::{
    Digest, TokenId,
    command::{ApproveNode, DenyNode, Enrol, RemoveNode},
};

use crate::world::{World, digest, enrol, facts};

/// The machine is recognized by its old key or its hardware. A thief may have either, and a pool
/// token is readable in `/proc/cmdline`.
#[test]
fn removed_machine_cannot_rejoin_with_a_token_unless_it_is_a_new_token_for_that_node() {
    let mut world = World::new();
    let token = world.token("t", "workers", None, 9);
    let early = world.token("early", "workers", Some("w1"), 1);
    let node = world.enrol(1, Some(token.clone())).unwrap().node;
    world.done(RemoveNode { node, reason: "scrapped".into(), force: false });
    let come = |world: &mut World, id: &str, token: &(TokenId, Digest), change: &dyn Fn(&mut Enrol)| {
        let mut again = Enrol { candidate: id.into(), ..enrol(1, Some(token.clone())) };
        change(&mut again);
        let enrolled = world.done(again);
        (enrolled.admitted, enrolled.message)
    };
    let (same_key, same_hardware) =
        (|again: &mut Enrol| again.facts = facts(7), |again: &mut Enrol| again.key = digest(77));
    world.now_ms += 1;
    for (id, token) in [("by-pool", &token), ("by-name", &early)] {
        let (admitted, message) = come(&mut world, id, token, &same_key);
        assert!(!admitted && message.to_string().contains("it was removed as workers-"), "{message}");
        world.done(RemoveNode { node: id.into(), reason: "scrapped".into(), force: false });
    }
    assert!(!come(&mut world, "other-key", &token, &same_hardware).0);
    world.done(RemoveNode { node: "other-key".into(), reason: "scrapped".into(), force: false });
    world.now_ms += 1;
    let later = world.token("later", "workers", Some("w1"), 1);
    assert!(come(&mut world, "w1", &later, &|_| ()).0);
    assert!(world.state.removed_nodes.is_empty(), "{:?}", world.state.removed_nodes);
}

#[test]
fn denied_machine_still_needs_approval_if_it_returns_with_a_new_key_and_a_valid_token() {
    let mut world = World::new();
    let node = world.enrol(1, None).unwrap().node;
    world.done(DenyNode { node, reason: "not ours".into() });
    let token = world.token("t", "workers", None, 9);
    let again = Enrol { candidate: "again".into(), key: digest(77), ..enrol(1, Some(token)) };
    let enrolled = world.done(again);
    assert!(!enrolled.admitted);
    assert!(
        !enrolled.message.to_string().contains("not ours"),
        "the denial reason must not leak: {}",
        enrolled.message
    );
    assert_eq!(world.state.removed_like(&digest(77), &facts(1)).unwrap().reason.to_string(), "not ours");
    let (cluster, pool) = (Some("c1".into()), Some("workers".into()));
    world.done(ApproveNode { cluster, pool, ..world.approval(&enrolled.node) });
    assert!(world.state.removed_nodes.is_empty());
}
