//! Tests of machines that report an existing node's hardware identifiers: either the same machine
//! with new keys, or a different one.

use muster_state::{
    Likeness, NodeId, Refusal,
    command::{ApproveNode, Enrol, ObserveNodes, RecordApiAccess, RecordDisconnection, RecordHello, RemoveNode, Sweep},
    facts::Facts,
    limits,
    record::{ApiNode, Attachment, LinkCondition, StreamEnd},
};

use crate::world::{World, enrol, facts, hello, name};

const STREAM: Attachment = Attachment { server: 1, start: 1, stream: 1 };

fn send_hello(world: &mut World, node: &NodeId) {
    world.done(RecordHello { stream: Some(STREAM), ..hello(node, world.node(node).facts.clone()) });
}

fn enrol_with_facts(world: &mut World, keys: u8, facts: Facts) -> NodeId {
    world.done(Enrol { facts, ..enrol(keys, None) }).node
}

fn likeness(world: &World, machine: &NodeId) -> Option<Likeness> {
    world.state.hardware_match_of(world.node(machine)).map(|duplicate| duplicate.likeness)
}

fn wait_for_probes(world: &mut World) {
    world.now_ms += limits::PROBE_MS;
    world.done(Sweep {});
}

/// Returns the facts of a distinct machine that has the serial number of machine 1.
fn same_serial(machine: u8) -> Facts {
    Facts { serial: facts(1).serial, ..facts(machine) }
}

#[test]
fn new_machine_is_identified_as_a_disconnected_node_if_their_hardware_ids_match() {
    let mut world = World::new();
    let node = world.worker(1);
    send_hello(&mut world, &node);
    let machine = enrol_with_facts(&mut world, 2, facts(1));
    assert_eq!(likeness(&world, &machine), Some(Likeness::Probed));
    wait_for_probes(&mut world);
    assert_eq!(likeness(&world, &machine), Some(Likeness::Probed), "it may be its server that is silent");
    world.done(RecordDisconnection { node, stream: STREAM, how: StreamEnd::Unseen });
    assert_eq!(likeness(&world, &machine), Some(Likeness::Same));
}

#[test]
fn new_machine_is_not_mistaken_for_a_running_node_that_has_the_same_hardware_ids() {
    let mut world = World::new();
    let node = world.worker(1);
    send_hello(&mut world, &node);
    let other = Facts { macs: facts(2).macs, ..facts(1) };
    let duplicate = enrol_with_facts(&mut world, 2, other.clone());
    send_hello(&mut world, &node);
    wait_for_probes(&mut world);
    assert!(world.node(&node).attached.is_some());
    world.done(RecordDisconnection { node, stream: STREAM, how: StreamEnd::Unseen });
    assert_eq!(likeness(&world, &duplicate), Some(Likeness::Another));
    let (rebooted_duplicate, itself) =
        (enrol_with_facts(&mut world, 3, other), enrol_with_facts(&mut world, 4, facts(1)));
    assert_eq!(likeness(&world, &rebooted_duplicate), Some(Likeness::Another));
    assert_eq!(likeness(&world, &itself), Some(Likeness::Same));
}

#[test]
fn serial_number_shared_by_two_nodes_is_not_used_to_identify_a_machine() {
    let mut world = World::new();
    let first = world.worker(1);
    let second = enrol_with_facts(&mut world, 2, same_serial(2));
    assert_eq!(likeness(&world, &second), Some(Likeness::Unclear), "one identifier matches and two differ");
    world.done(ApproveNode { alongside: true, ..world.approval(&second) });
    let third = enrol_with_facts(&mut world, 3, same_serial(3));
    assert_eq!(likeness(&world, &third), None);
    let again = enrol_with_facts(&mut world, 4, same_serial(2));
    world.done(ApproveNode { replace: true, ..world.approval(&again) });
    assert!(world.state.nodes.contains_key(&first) && !world.state.nodes.contains_key(&second));
}

#[test]
fn replacing_two_nodes_with_one_machine_requires_the_force_option() {
    let mut world = World::new();
    let _nodes = [world.worker(1), world.worker(2)];
    let both =
        enrol_with_facts(&mut world, 3, Facts { macs: [facts(1).macs, facts(2).macs].concat(), ..Facts::default() });
    let refused = world.apply(ApproveNode { replace: true, ..world.approval(&both) });
    assert!(matches!(refused, Err(Refusal::NeedsForce(_))), "{refused:?}");
}

#[test]
fn pending_machine_with_spoofed_hardware_ids_does_not_block_or_evict_the_real_one() {
    let mut world = World::new();
    enrol_with_facts(&mut world, 9, facts(1));
    world.worker(1);
    let real = world.pending(2);
    enrol_with_facts(&mut world, 8, facts(2));
    world.pending(2);
    wait_for_probes(&mut world);
    assert!(world.state.nodes.contains_key(&real) && !world.state.nodes.contains_key(&"09node".into()));
}

#[test]
fn control_plane_that_was_forgotten_is_restored_only_for_the_machine_that_has_its_key() {
    let mut world = World::with_approval();
    let former = world.control_plane(1, "cp1");
    world.settle();
    world.done(RemoveNode { node: former.clone(), reason: String::new(), force: true });
    let remembers = Facts { was_node: former.to_string(), ..facts(1) };
    let impostor = enrol_with_facts(&mut world, 21, remembers.clone());
    assert!(world.state.restorable_node(world.node(&impostor)).is_none());
    world.done(ApproveNode { pool: Some("workers".into()), ..world.approval(&impostor) });
    let itself = world.done(Enrol { candidate: "again".into(), facts: remembers, ..enrol(1, None) }).node;
    world.done(world.approval(&itself));
    assert!(world.node(&former).has_joined());
}

/// The node's agent has stopped, but its kubelet is still running.
#[test]
fn disconnected_worker_is_not_replaced_while_its_kubernetes_node_is_ready() {
    let mut world = World::with_approval();
    world.control_plane(1, "cp1");
    let token = world.token("own", "workers", Some("w1"), 9);
    let node = world.enrol(2, Some(token.clone())).unwrap().node;
    world.settle();
    let see = |world: &mut World, condition, ready| {
        let (cluster, message) = (world.node(&node).placement().unwrap().cluster.clone(), String::new());
        let seen = ApiNode { uid: "u".into(), ready, message: String::new(), kubelet_version: "v1.36.2".into() };
        world.done(ObserveNodes { cluster: cluster.clone(), nodes: [(name("w1"), Some(seen))].into() });
        world.done(RecordApiAccess { cluster, condition, message, cluster_info_public: None });
    };
    see(&mut world, LinkCondition::Connected, true);
    assert!(world.node(&node).has_joined() && world.node(&node).attached.is_none());
    world.now_ms += limits::NODE_DISCONNECTED_MS;
    let copy = world.done(Enrol { facts: facts(2), ..enrol(3, Some(token)) });
    assert!(!copy.admitted, "the node's own token took its place");
    let returns = |world: &World| world.state.previous_name(world.node(&copy.node)).is_some();
    assert!(!returns(&world));
    let refused = world.apply(ApproveNode { replace: true, ..world.approval(&copy.node) });
    assert!(matches!(refused, Err(Refusal::NeedsForce(_))), "{refused:?}");
    see(&mut world, LinkCondition::Unreachable, true);
    assert!(returns(&world), "stale readiness from an unreachable API does not block a return");
    see(&mut world, LinkCondition::Connected, false);
    world.done(Sweep {});
    assert_eq!(world.node(&copy.node).label(), "w1");
}

#[test]
fn two_running_machines_with_the_same_hardware_ids_stay_distinct_after_one_is_approved() {
    let mut world = World::new();
    let (first, duplicate) = (world.pending(1), enrol_with_facts(&mut world, 2, facts(1)));
    assert_eq!(world.pending(1), first, "it answers the probe");
    world.done(ApproveNode { pool: Some("workers".into()), ..world.approval(&first) });
    assert_eq!(likeness(&world, &duplicate), Some(Likeness::Another));

    let (before_reboot, itself) = (world.pending(3), enrol_with_facts(&mut world, 4, facts(3)));
    world.done(ApproveNode { pool: Some("workers".into()), ..world.approval(&before_reboot) });
    assert_eq!(likeness(&world, &itself), Some(Likeness::Same));
}
