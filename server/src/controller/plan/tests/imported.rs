//! Tests of planning for imported clusters.

use muster_state::record::{Certificates, Credentials, Origin};

use super::{World, sealed};

#[test]
fn nodes_join_an_imported_cluster_once_the_leader_has_connected_to_its_api_server() {
    let mut world = World::new("v1.36.2", 1, 1);
    let cluster = world.state.clusters.get_mut(&world.cluster).unwrap();
    (cluster.origin, cluster.initialised) = (Origin::Imported, true);
    cluster.spec.pools[0].certificates = Certificates::Direct;
    cluster.credentials =
        Some(Credentials { secret: sealed(), server: String::new(), user: String::new(), not_after_ms: None });
    world.reconcile();
    assert_eq!(world.minted, 0);
    world.run(30);
    assert!(world.all_ready(), "{:?} {:?}", world.node("w0").phase, world.node("cp0").phase);
    assert_eq!(world.minted, 2);
}
