//! Tests of replacing a control plane whose machine was reinstalled.

use muster_state::command::{ApproveNode, Enrol};

use super::*;
use crate::world;

/// Enrols a machine with the hardware of `old` and new keys, and approves it as the replacement.
fn replace(world: &mut World, old: &NodeId) -> Result<(), Refusal> {
    let facts = world.node(old).facts.clone();
    let again = Enrol { facts, ..world::enrol(9, None) };
    let node = world.done(again).node;
    world.apply(ApproveNode { pool: Some("control".into()), replace: true, ..world.approval(&node) })
}

#[test]
fn replacing_control_plane_requires_etcd_member_removal() {
    let (mut world, old) = one_at_etcd();
    world.advance_to(&old, JobKind::WaitReady);
    for (members, problem) in [
        // Cases: no observation, a member with its address, a member with its name at another
        // address, and no member.
        (vec![], "may have an etcd member"),
        (
            vec![voter("a", 1), voter("b", 2)],
            "etcd still lists voter b (https://192.0.2.2:2380) of cp2: `muster node replace cp2`",
        ),
        (
            vec![
                voter("a", 1),
                WatchedMember {
                    member: EtcdMember { name: "cp2".into(), ..voter("c", 3).member },
                    healthy: false,
                    ..voter("c", 3)
                },
            ],
            "etcd still lists voter c",
        ),
        (vec![voter("a", 1)], ""),
    ] {
        let mut world = World { state: world.state.clone(), now_ms: world.now_ms };
        if !members.is_empty() {
            observe(&mut world, &members);
        }
        assert_eq!(world.state.why_not_replaceable(&old).is_some(), !problem.is_empty());
        match replace(&mut world, &old) {
            Ok(()) => assert_eq!(problem, ""),
            Err(refused) => assert!(!problem.is_empty() && refused.to_string().contains(problem), "{refused}"),
        }
        assert_eq!(world.state.nodes.contains_key(&old), !problem.is_empty());
    }
}

#[test]
fn machine_that_took_over_an_address_does_not_get_the_member_of_another_control_plane() {
    let (mut world, second) = one_at_etcd();
    let member = |world: &World| world.state.member_of(world.node(&second)).map(|it| it.member.id.clone());
    let named = |name: &str, mut watched: WatchedMember| {
        watched.member.name = name.into();
        watched
    };
    // cp2 reports 192.0.2.2, at which etcd lists the member of cp1.
    observe(&mut world, &[named("cp1", voter("a", 2)), named("cp2", voter("b", 9))]);
    assert_eq!(member(&world).as_deref(), Some("b"));
    observe(&mut world, &[named("cp1", voter("a", 2))]);
    assert_eq!(member(&world), None);
    observe(&mut world, &[voter("a", 1), named("etcd2", voter("c", 2))]);
    assert_eq!(member(&world).as_deref(), Some("c"), "no node has the member's name");
}
