//! Tests of planning for imported clusters.

use muster_state::record::{Certificates, Credentials, Origin};

use super::{World, sealed};

#[test]
fn nodes_join_an_imported_cluster_once_the_leader_has_connected_to_its_api_server() {
    let mut world = World::new("v1.36.2", 1, 1);
    let cluster = world.state.clusters.get_mut(&world.cluster).unwrap();
    (cluster.origin, cluster.initialised) = (Origin::Imported, true);
    cluster.spec.pools[0].certificates = Certificates::Direct;
    cluster.credentials = Some(Credentials {
        secret: sealed(),
        server: String::new(),
        user: String::new(),
        not_after_ms: None,
        is_superseded: false,
    });
    world.reconcile();
    assert_eq!(world.minted, 0);
    world.run(30);
    assert!(world.all_ready(), "{:?} {:?}", world.node("w0").phase, world.node("cp0").phase);
    assert_eq!(world.minted, 2);
}

#[test]
fn control_plane_stays_in_preflight_if_the_cluster_accepts_only_workers() {
    let mut world = World::new("v1.36.2", 1, 1);
    let cluster = world.state.clusters.get_mut(&world.cluster).unwrap();
    (cluster.origin, cluster.initialised) = (Origin::Imported, true);
    cluster.workers_only = "its keys were not imported".into();
    world.run(5);
    let message = world.node("cp0").message.to_string();
    assert!(message.contains("no control plane can join: its keys were not imported"), "{message}");
    assert!(!world.node("cp0").preflight_passed && world.node("w0").preflight_passed);
}
