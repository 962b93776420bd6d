//! Tests of the replica consistency check: a quorum identifies the diverged replica, and the hash
//! covers the whole state.

use std::collections::BTreeSet;

use muster_state::{Change, CommandEnvelope, Reason, State, limits};
use sha2::{Digest as _, Sha256};

use crate::world::{self, World, servers::compare};

fn voters(count: u8) -> World {
    let mut world = World::busy();
    world.done(world::record_server(1));
    for server in 2..=count {
        world.voter(server);
    }
    world
}

fn divergence_events(world: &World) -> Vec<Option<u64>> {
    world.state.events.iter().filter(|event| event.reason == Reason::StateDiverged).map(|event| event.server).collect()
}

fn report_digest(server: u64, digest: u8) -> muster_state::command::CompareState {
    compare(server, 256, digest)
}

#[test]
fn state_hash_report_wakes_no_cluster() {
    let changes = voters(3).command(CommandEnvelope { request: None, command: report_digest(1, 7).into() }).changes;
    assert_eq!(changes, [Change::StateHash]);
    assert!(!changes.iter().any(Change::affects_all_clusters));
}

#[test]
fn replica_that_differs_from_the_majority_is_flagged_regardless_of_report_order() {
    for (first, second, third) in [(1, 2, 3), (3, 1, 2), (2, 3, 1)] {
        let mut world = voters(3);
        // Server 3 diverges; it may or may not be the leader.
        let say = |server: u64| report_digest(server, if server == 3 { 8 } else { 7 });
        world.done(say(first));
        assert_eq!(divergence_events(&world), []);
        world.done(say(second));
        world.done(say(third));
        assert_eq!(divergence_events(&world), [Some(3)], "{first} {second} {third}");
        let comparison = &world.state.comparisons[&256];
        assert!(comparison.contradicts(&world::digest(8)) && !comparison.contradicts(&world::digest(7)));
        assert!(!comparison.disputed);
        world.done(say(third));
        assert_eq!(divergence_events(&world).len(), 1, "the event was emitted twice");
    }
}

#[test]
fn consistency_check_is_marked_disputed_if_no_majority_reports_the_same_state_hash() {
    let mut world = voters(3);
    world.done(report_digest(1, 1));
    world.done(report_digest(2, 2));
    assert!(!world.state.comparisons[&256].disputed, "one may still agree with either");
    world.done(report_digest(3, 3));
    assert!(world.state.comparisons[&256].disputed);
    assert_eq!(divergence_events(&world), [None]);
    // A restarted server reports a new digest, which forms a quorum.
    world.done(report_digest(3, 2));
    let comparison = &world.state.comparisons[&256];
    assert!(!comparison.disputed && comparison.contradicts(&world::digest(1)));
    assert_eq!(divergence_events(&world), [None, Some(1)]);
}

#[test]
fn only_voters_may_report_state_hashes() {
    let mut world = voters(2);
    world.learner(3);
    assert_eq!(world.apply(report_digest(3, 7)).unwrap_err().reason_code(), "ServerStatus");
    assert_eq!(world.apply(report_digest(9, 7)).unwrap_err().reason_code(), "NotFound");
    for window in 1..=limits::COMPARISONS_KEPT as u64 + 2 {
        world.done(compare(1, window * 256, 7));
    }
    assert_eq!(world.state.comparisons.len(), limits::COMPARISONS_KEPT);
    world.done(compare(2, 256, 7));
    assert!(!world.state.comparisons.contains_key(&256), "a late report does not reopen an old window");
}

fn sampled(state: &State) -> Vec<[u8; 32]> {
    let part = |part| {
        let mut hash = Sha256::new();
        state.hash_part(part, &mut hash);
        hash.finalize().into()
    };
    (0..64).map(part).collect()
}

#[test]
fn changing_any_kind_of_record_changes_the_state_hash() {
    let world = voters(3);
    let before = sampled(&world.state);
    assert_eq!(sampled(&world.state.clone()), before);
    let spoil: [fn(&mut State); 6] = [
        |state| state.nodes.values_mut().next_back().unwrap().attempt += 1,
        |state| state.clusters.values_mut().last().unwrap().initialised ^= true,
        |state| state.enrolment_tokens.values_mut().last().unwrap().uses += 1,
        |state| state.servers.values_mut().last().unwrap().generation += 1,
        |state| state.events.back_mut().unwrap().warning ^= true,
        |state| state.fleet.as_mut().unwrap().created_ms += 1,
    ];
    for (at, spoil) in spoil.into_iter().enumerate() {
        let mut spoilt = world.state.clone();
        spoil(&mut spoilt);
        assert_ne!(sampled(&spoilt), before, "{at}");
    }
}

#[test]
fn replicas_compute_different_hashes_if_they_update_a_record_differently() {
    let world = voters(1);
    let node = world.state.nodes.keys().next().unwrap().clone();
    let traced = |state: &State| {
        let mut hash = Sha256::new();
        state.hash_changed(&BTreeSet::from([Change::Node(node.clone())]), &mut hash);
        hash.finalize()
    };
    let mut spoilt = world.state.clone();
    spoilt.nodes.get_mut(&node).unwrap().failures += 1;
    assert_ne!(traced(&spoilt), traced(&world.state));
    assert_eq!(traced(&world.state), traced(&world.state.clone()));
}

#[test]
fn clone_of_the_state_shares_a_node_until_it_changes() {
    let state = voters(1).state.clone();
    let (mut copy, id) = (state.clone(), state.nodes.keys().next().unwrap());
    assert!(std::ptr::eq(state.nodes.get(id).unwrap(), copy.nodes.get(id).unwrap()));
    copy.nodes.get_mut(id).unwrap().failures += 1;
    assert_eq!(state.nodes[id].failures + 1, copy.nodes[id].failures);
}
