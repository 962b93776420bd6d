//! Tests of cluster deletion: all records are removed, the name and machines can be reused, and
//! late enrolments are rejected.

use muster_state::{
    Command, CommandEnvelope, Phase, Reason, Refusal,
    command::{DeleteCluster, RecordHello, RemoveNode},
    record::{ApprovalStatus, Attachment},
};

use crate::world::{self, World, create, driver, enrol, hello};

fn delete(cluster: &str, force: bool) -> DeleteCluster {
    DeleteCluster { id: cluster.into(), force, reason: "built anew".into() }
}

#[test]
fn deleting_a_cluster_removes_its_records_and_frees_its_name() {
    let mut world = World::busy();
    world.settle();
    world.done(create("c2"));
    let token = world.token("t-late", "workers", None, 3);
    world.done(delete("c1", false));
    let state = &world.state;
    assert!(state.clusters.keys().all(|id| id.as_str() == "c2") && state.tasks(&"c1".into()).next().is_none());
    assert!(state.nodes_of(&"c1".into()).next().is_none() && state.nodes.len() == 1, "one waits for a user");
    let keys_of = |secret: &str| secret.contains("c1");
    assert!(state.secrets().all(|(name, _)| !keys_of(&name.to_string())), "a CA key of the deleted cluster remains");
    let told = state.events.iter().find(|event| event.reason == Reason::ClusterDeleted).expect("an event");
    assert!(
        told.warning
            && told.message.to_string().contains("5 nodes")
            && told.message.to_string().ends_with("built anew"),
        "{told:?}"
    );
    assert_eq!(world.enrol(9, Some(token)), Err(Refusal::TokenRevoked("t-late".into())));

    // The cluster name, machines and node names can all be reused.
    let again = muster_state::command::CreateCluster { id: "c1-again".into(), ..create("c1") };
    world.done(muster_state::command::CreateCluster { first_token: None, ..again });
    world.done(world::token("t-again", "c1-again", "control", Some("cp1"), 1));
    let enrolled = world.apply(enrol(1, Some(world::token_proof("t-again")))).expect("it may enrol again");
    assert!(enrolled.admitted, "{}", enrolled.message);
}

#[test]
fn deleting_cluster_with_connected_agents_requires_force() {
    let mut world = World::busy();
    let stream = Some(Attachment { server: 1, start: 1, stream: 1 });
    for node in ["01node", "04node"] {
        let id = node.into();
        let facts = world.node(&id).facts.clone();
        world.done(RecordHello { stream, ..hello(&id, facts) });
    }
    let refused = world.apply(delete("c1", false)).expect_err("the cluster is in use");
    assert_eq!(refused, Refusal::ClusterInUse { name: "c1".into(), node: "cp1".into(), attached: 2 });
    assert!(refused.to_string().contains("(cp1 and 1 more)"), "{refused}");
    world.done(delete("c1", true));
    assert_eq!(world.apply(delete("c1", true)), Err(Refusal::not_found("cluster", "c1")));
}

#[test]
fn deleted_cluster_is_no_longer_suggested_for_machines_that_await_approval() {
    let mut world = World::busy();
    world.settle();
    // One machine has a worker's hardware but new keys; another is queued for the cluster by its
    // token.
    let duplicate = muster_state::command::Enrol { facts: world::facts(4), ..enrol(20, None) };
    let duplicate = world.done(duplicate).node;
    let token = world.token("t-queue", "queue", None, 1);
    let queued = world.enrol(21, Some(token)).expect("queued").node;
    let waits = |world: &World, id| match &world.node(id).approval_status {
        ApprovalStatus::Pending { suggested, conflict, .. } => (suggested.is_some(), conflict.is_some()),
        other => panic!("{other:?}"),
    };
    assert_eq!((waits(&world, &duplicate), waits(&world, &queued)), ((true, true), (true, false)));
    world.done(delete("c1", false));
    assert_eq!((waits(&world, &duplicate), waits(&world, &queued)), ((false, false), (false, false)));
}

#[test]
fn node_status_suggests_deleting_a_cluster_that_has_no_control_planes_left() {
    let mut world = World::new();
    let old = world.control_plane(1, "cp1");
    world.settle();
    world.done(RemoveNode { node: old, reason: String::new(), force: true });
    let new = world.control_plane(2, "cp2");
    world.settle();
    let node = world.node(&new);
    assert_eq!(node.phase, Phase::WaitingForToken);
    assert!(node.message.to_string().contains("muster cluster delete c1"), "{}", node.message);
}

#[test]
fn hint_to_delete_the_cluster_disappears_when_a_new_control_plane_starts_joining() {
    let mut world = World::new();
    let old = world.control_plane(1, "cp1");
    world.settle();
    let (new, worker) = (world.control_plane(2, "cp2"), world.worker(3));
    let instruct = (0..100).find_map(|_| match driver::next_for(&world.state, world.node(&new)) {
        Some(instruct @ Command::Instruct(_)) => Some(instruct),
        own => {
            let others = driver::next(&world.state).into_iter();
            let background = others.filter(world::driver::is_background);
            own.into_iter()
                .chain(background)
                .for_each(|command| drop(world.command(CommandEnvelope { request: None, command })));
            None
        }
    });
    world.done(RemoveNode { node: old, reason: String::new(), force: true });
    while world.node(&worker).phase != Phase::WaitingForToken {
        let command = driver::next_for(&world.state, world.node(&worker)).expect("it has something to do");
        world.command(CommandEnvelope { request: None, command }).reply.expect("it may");
    }
    let is_told_to_delete =
        |world: &World| world.node(&worker).message.to_string().contains("muster cluster delete c1");
    assert!(is_told_to_delete(&world), "{}", world.node(&worker).message);
    let command = instruct.expect("its token is in the cluster");
    world.command(CommandEnvelope { request: None, command }).reply.expect("its token is still there");
    assert!(!is_told_to_delete(&world), "a control plane is on its way");
}
