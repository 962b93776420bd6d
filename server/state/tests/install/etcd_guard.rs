//! Tests that no disk is written on a machine that may hold the data of an etcd member.

use muster_state::{
    Refusal,
    command::{EtcdObserved, ObserveEtcd},
};

use super::*;

fn observe(world: &mut World, names: &[&str]) {
    let members = names.iter().map(|name| driver::member(name, false)).collect();
    world.done(driver::observe_etcd(&world.state, &"c1".into(), members));
}

fn lose_etcd(world: &mut World) {
    world.done(ObserveEtcd { cluster: "c1".into(), after: 0, seen: EtcdObserved::Nothing("timeout".into()) });
}

/// Returns a cluster with the control planes cp1 to cp3 on machines 1 to 3.
fn running() -> World {
    let mut world = World::busy();
    world.settle();
    world.done(world::record_server(1));
    world.done(add(os_image("debian")));
    world.set_install(&os());
    observe(&mut world, &["cp1", "cp2", "cp3"]);
    world
}

#[track_caller]
fn assert_guarded(world: &mut World, node: &NodeId, part: &str) {
    world.assert_install_fails(node, part);
    assert!(matches!(world.apply(world.wipe(node, DISK)), Err(Refusal::Etcd(_))));
}

#[test]
fn machine_of_a_control_plane_is_guarded_until_etcd_is_observed_without_it() {
    for is_forgotten in [false, true] {
        let mut world = running();
        if is_forgotten {
            world.done(forget(&"03node".into()));
        }
        let node = world.boot_with_new_keys(3, 20, false);
        assert_guarded(&mut world, &node, "muster cluster etcd remove c1 id-cp3");
        lose_etcd(&mut world);
        assert_guarded(&mut world, &node, "may be the etcd member cp3");
        observe(&mut world, &["cp1", "cp2"]);
        assert!(world.install_job(&node).is_some());
        world.done(world.wipe(&node, DISK));
        assert_eq!(world.state.clusters[&"c1".into()].removed_members, []);
    }
}

#[test]
fn guard_applies_across_clusters_and_not_to_other_machines() {
    let mut world = running();
    let mut other = world::create("c2");
    other.spec.pools.iter_mut().for_each(|pool| pool.install = os());
    world.done(other);
    world.done(forget(&"03node".into()));
    let node = world.done(Enrol { facts: in_memory(3), ..world::enrol(20, None) }).node;
    let (cluster, pool, name) = (Some("c2".into()), Some("workers".into()), Some(world::name("w1")));
    world.done(ApproveNode { cluster, pool, name, ..world.approval(&node) });
    world.boot(&node, in_memory(3), "b");
    lose_etcd(&mut world);
    assert_guarded(&mut world, &node, "cp3 of cluster c1");
    let unrelated = world.boot_with_new_keys(9, 9, false);
    assert!(world.install_job(&unrelated).is_some());
    let refusal = world.apply(world.wipe(&unrelated, DISK)).unwrap_err().to_string();
    assert!(refusal.contains("members of cluster c1 are unknown"), "{refusal}");
}

#[test]
fn member_without_a_node_record_is_recognised_by_name_and_its_running_job_is_withdrawn() {
    let mut world = running();
    let node = world.boot_with_new_keys(9, 9, false);
    world.done(world.wipe(&node, DISK));
    assert!(world.install_job(&node).is_some());
    observe(&mut world, &["cp1", "cp2", "cp3", "w9"]);
    assert_guarded(&mut world, &node, "etcd member w9");
}

#[test]
fn control_plane_that_was_forgotten_during_its_etcd_join_is_guarded_until_a_later_observation() {
    let mut world = World::with_approval();
    world.done(world::record_server(1));
    world.done(add(os_image("debian")));
    let first = world.control_plane(1, "cp1");
    world.advance_to(&first, JobKind::WaitReady);
    let joining = world.control_plane(2, "cp2");
    world.advance_to(&joining, JobKind::JoinEtcd);
    observe(&mut world, &["cp1"]);
    world.done(forget(&joining));
    world.set_install(&os());
    let node = world.boot_with_new_keys(2, 20, false);
    assert_guarded(&mut world, &node, "may be the etcd member cp2");
    observe(&mut world, &["cp1"]);
    assert!(world.install_job(&node).is_some());
}

#[test]
fn proposed_install_is_refused_if_the_guard_has_begun_to_apply() {
    let mut world = running();
    observe(&mut world, &["cp1", "cp2"]);
    let node = world.boot_with_new_keys(3, 20, false);
    let planned = muster_planner::install::plan(&world.state, world.node(&node), world.now_ms).unwrap();
    assert!(matches!(planned.action, muster_state::install::InstallAction::Open(JobKind::InstallOs, _)));
    observe(&mut world, &["cp1", "cp2", "cp3"]);
    assert!(world.apply(planned).is_err());
}
