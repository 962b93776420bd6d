//! Tests of machines that return without their keys, as diskless ones do after every reboot.
//! Workers are readmitted by one approval or by their own token; control planes need individual
//! approval.

use muster_state::{
    Command, CommandEnvelope, NodeId, Refusal,
    command::{ApproveNode, Enrol, LockNode, RecordDisconnection, RecordHello, RemoveNode, RevokeToken, Sweep},
    limits,
    record::{Attachment, EtcdMember, JobKind, LockKind, Node, StreamEnd},
};

use crate::world::{
    self, World,
    driver::{self, member},
    enrol, hello, name,
};

const STREAM: Attachment = Attachment { server: 1, start: 1, stream: 1 };

/// Returns an enrolment with the hardware of `machine` and new keys.
fn back(machine: u8, new_keys: u8, token: Option<(muster_state::TokenId, muster_state::Digest)>) -> Enrol {
    Enrol { facts: world::facts(machine), ..enrol(new_keys, token) }
}

/// Returns the approval that lets the machine replace its previous node.
fn replacing(world: &World, machine: &NodeId) -> ApproveNode {
    ApproveNode { replace: true, ..world.approval(machine) }
}

fn previous_name(world: &World, id: &NodeId) -> Option<String> {
    world.state.previous_name(world.node(id)).map(Node::label)
}

#[test]
fn worker_that_enrols_again_with_a_new_key_is_recognised_as_the_same_node() {
    let mut world = World::busy();
    world.settle();
    let was = world.node(&"04node".into()).placement().expect("a worker").clone();
    let machine = world.done(back(4, 20, None)).node;
    assert_eq!(previous_name(&world, &machine), Some(was.name.to_string()));
    world.done(replacing(&world, &machine));
    let is = world.node(&machine).placement().expect("it was let in");
    assert_eq!((&is.name, &is.pool), (&was.name, &was.pool));
    assert!(!world.state.nodes.contains_key(&"04node".into()), "its record from before is gone");
    assert_eq!(previous_name(&world, &machine), None, "it waits no more");
}

#[test]
fn new_machine_is_never_offered_the_name_of_a_control_plane_or_a_connected_or_quarantined_node() {
    let mut world = World::busy();
    world.settle();
    let control_plane = world.done(back(2, 20, None)).node;
    assert_eq!(previous_name(&world, &control_plane), None);

    let worker = world.done(back(4, 21, None)).node;
    let facts = world.node(&"04node".into()).facts.clone();
    world.done(RecordHello { stream: Some(STREAM), ..hello(&"04node".into(), facts) });
    assert_eq!(previous_name(&world, &worker), None, "its agent is attached");

    let other = world.done(back(5, 22, None)).node;
    assert!(previous_name(&world, &other).is_some());
    let rival = world.done(back(5, 23, None)).node;
    assert_eq!(previous_name(&world, &other), previous_name(&world, &rival), "both are shown, as rivals for one name");
    world.done(muster_state::command::RemoveNode { node: rival, reason: String::new(), force: false });
    assert!(previous_name(&world, &other).is_some());
    world.done(LockNode { node: "05node".into(), reason: "looked at".into() });
    assert_eq!(previous_name(&world, &other), None, "somebody has locked it");
}

#[test]
fn node_specific_token_readmits_its_machine_after_each_reboot() {
    let mut world = World::new();
    let token = world.token("t-diskless", "workers", Some("w-9"), 3);
    let first = world.done(back(9, 1, Some(token.clone()))).node;
    assert_eq!(world.node(&first).placement().expect("admitted").name, name("w-9"));
    let again = world.done(back(9, 2, Some(token.clone())));
    assert!(again.admitted && again.node != first, "{}", again.message);
    assert_eq!(world.node(&again.node).placement().expect("admitted").name, name("w-9"));
    assert!(!world.state.nodes.contains_key(&first));

    let thief = world.apply(enrol(3, Some(token.clone())));
    assert!(matches!(thief, Err(Refusal::NameTaken { .. })), "other hardware: {thief:?}");
    world.done(RecordHello { stream: Some(STREAM), ..hello(&again.node, world::facts(9)) });
    let duplicate = world.done(back(9, 4, Some(token.clone())));
    assert!(!duplicate.admitted, "approval is required while the node is connected");
    assert_eq!(world.apply(back(9, 5, Some(token))), Err(Refusal::TokenSpent("t-diskless".into())));
}

/// Re-enrols a machine with its own token and new keys while its node still counts as connected.
fn mk_back_early() -> (World, NodeId, NodeId) {
    let mut world = World::new();
    let token = world.token("t-diskless", "workers", Some("w-9"), 3);
    let node = world.done(back(9, 1, Some(token.clone()))).node;
    attach(&mut world, &node);
    let machine = world.done(back(9, 2, Some(token))).node;
    assert!(world.node(&machine).placement().is_none(), "an agent is attached as that node");
    (world, node, machine)
}

fn attach(world: &mut World, node: &NodeId) {
    let hello = hello(node, world::facts(9));
    world.done(RecordHello { stream: Some(STREAM), ..hello });
}

#[test]
fn reenrolled_machine_is_admitted_once_its_old_node_has_been_disconnected_long_enough() {
    let (mut world, node, machine) = mk_back_early();
    assert!(!Sweep::is_due(&world.state, world.now_ms), "the node may still answer");
    world.now_ms += limits::NODE_DISCONNECTED_MS;
    world.done(Sweep {});
    assert!(!Sweep::is_due(&world.state, world.now_ms), "it may only be changing servers");
    world.now_ms += limits::NODE_DISCONNECTED_MS;
    assert!(Sweep::is_due(&world.state, world.now_ms));
    world.done(Sweep {});
    assert_eq!(world.node(&machine).placement().expect("it was let in").name, name("w-9"));
    assert!(!world.state.nodes.contains_key(&node));
    assert!(!Sweep::is_due(&world.state, world.now_ms), "once");
}

#[test]
fn pending_clone_does_not_replace_reconnecting_node() {
    let (mut world, node, machine) = mk_back_early();
    world.now_ms += limits::NODE_DISCONNECTED_MS;
    world.done(RecordDisconnection { node: node.clone(), stream: STREAM, how: StreamEnd::Unseen });
    world.now_ms += limits::NODE_DISCONNECTED_MS / 2;
    attach(&mut world, &node);
    world.now_ms += limits::NODE_DISCONNECTED_MS;
    assert!(!Sweep::is_due(&world.state, world.now_ms));
    assert!(world.node(&machine).placement().is_none());
}

#[test]
fn clone_that_enrols_while_the_original_node_is_reconnecting_stays_pending() {
    let mut world = World::new();
    let token = world.token("t-diskless", "workers", Some("w-9"), 3);
    let node = world.done(back(9, 1, Some(token.clone()))).node;
    attach(&mut world, &node);
    world.done(RecordDisconnection { node: node.clone(), stream: STREAM, how: StreamEnd::Unseen });
    let copy = world.done(back(9, 2, Some(token)));
    assert!(!copy.admitted, "its node was there a moment ago");
    attach(&mut world, &node);
    world.now_ms += limits::NODE_DISCONNECTED_MS;
    assert!(!Sweep::is_due(&world.state, world.now_ms));
    assert!(world.state.nodes.contains_key(&node));
}

#[test]
fn pending_machine_with_revoked_token_is_not_admitted() {
    let (mut world, node, _) = mk_back_early();
    world.done(RevokeToken { id: "t-diskless".into() });
    world.done(RecordDisconnection { node, stream: STREAM, how: StreamEnd::Unseen });
    world.now_ms += limits::NODE_DISCONNECTED_MS;
    assert!(!Sweep::is_due(&world.state, world.now_ms));
}

#[test]
fn control_plane_needs_approval_to_enrol_again_even_with_a_token_for_its_node_name() {
    let mut world = World::new();
    let token = world.token("t-cp", "control", Some("cp9"), 3);
    assert!(world.done(back(9, 1, Some(token.clone()))).admitted);
    assert!(!world.done(back(9, 2, Some(token))).admitted, "etcd has a member of it");
}

#[test]
fn control_plane_that_lost_its_state_before_joining_etcd_can_enrol_again_under_its_name() {
    let mut world = World::new();
    world.control_plane(1, "cp1");
    world.settle();
    let old = world.control_plane(2, "cp2");
    world.advance_to(&old, JobKind::JoinPrepare);
    let node = world.done(back(2, 20, None)).node;
    world.done(replacing(&world, &node));
    assert!(!world.state.nodes.contains_key(&old));
    assert_eq!(world.node(&node).placement().expect("it was let in").name, name("cp2"));
}

#[test]
fn control_plane_that_reboots_while_joining_etcd_reuses_its_existing_learner_member() {
    for (name, address, is_free) in [("", "192.0.2.2", true), ("", "192.0.2.3", false), ("cp2", "192.0.2.2", false)] {
        let mut world = World::new();
        world.control_plane(1, "cp1");
        world.settle();
        let old = world.control_plane(2, "cp2");
        world.state.nodes.get_mut(&old).expect("it is there").facts.addresses = vec!["192.0.2.2".into()];
        world.advance_to(&old, JobKind::JoinEtcd);
        let node = world.done(back(2, 20, None)).node;
        let refused = world.apply(replacing(&world, &node)).unwrap_err().to_string();
        assert!(refused.contains("`muster node replace cp2`"), "{refused}");
        world.done(RemoveNode { node: old.clone(), reason: String::new(), force: false });
        world.done(ApproveNode {
            name: Some(crate::world::name("cp2")),
            pool: Some("control".into()),
            ..replacing(&world, &node)
        });
        // etcd is observed only after the machine has come back.
        for _ in 0..20 {
            let is_observation = |command: &Command| matches!(command, Command::ObserveEtcd(_));
            for command in driver::next(&world.state).into_iter().filter(|command| !is_observation(command)) {
                let _ = world.command(CommandEnvelope { request: None, command });
            }
        }
        world.state.nodes.get_mut(&node).expect("it is there").facts.addresses = vec!["192.0.2.2".into()];
        assert!(
            world.node(&node).message.to_string().contains("left by removed node"),
            "{}",
            world.node(&node).message
        );

        let learner = EtcdMember { peer_urls: vec![format!("https://{address}:2380")], ..member(name, true) };
        world.done(driver::observe_etcd(&world.state, &"c1".into(), vec![member("cp1", false), learner]));
        let lock = world.state.clusters[&"c1".into()].lock(LockKind::EtcdJoin);
        assert_eq!(lock.holder.is_none(), is_free, "{name:?} at {address}");
    }
}
