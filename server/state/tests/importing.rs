//! Tests of imported clusters: which pools can be added, and how credentials are replaced.

use muster_state::{
    ClusterId,
    command::{CreateCluster, SetCredentials, UpdateCluster},
    limits,
    record::{ClusterSpec, Credentials, Origin},
};

use crate::world::{self, World};

fn id() -> ClusterId {
    "c7".into()
}

#[track_caller]
fn refused(world: &mut World, create: CreateCluster) -> String {
    world.apply(create).unwrap_err().to_string()
}

#[test]
fn kubeconfig_can_be_supplied_only_for_an_imported_cluster() {
    let mut world = World::new();
    let made = CreateCluster { origin: Origin::Created, ..world::import_cluster("c7") };
    assert!(refused(&mut world, made).contains("only allowed for an imported cluster"));
    world.done(world::import_cluster("c7"));
    let cluster = &world.state.clusters[&id()];
    assert!(cluster.initialised && cluster.credentials.is_some());
}

#[test]
fn cluster_imported_for_adding_workers_only_can_have_a_control_plane_pool() {
    let mut world = World::new();
    let imported = CreateCluster { workers_only: "its keys are not here".into(), ..world::import_cluster("c7") };
    let spec = ClusterSpec { pools: world::spec("c7").pools, ..imported.spec.clone() };
    world.done(imported);
    assert_eq!(world.done(UpdateCluster::new(id(), 1, spec)), 2);
}

#[test]
fn updating_cluster_credentials_fails_if_they_are_invalid_or_have_the_wrong_revision() {
    let mut world = World::new();
    world.done(world::import_cluster("c7"));
    let set = |revision| SetCredentials { cluster: id(), credentials: world::credentials(revision) };
    assert_eq!(world.apply(set(1)).unwrap_err().reason_code(), "Changed");
    assert_eq!(world.apply(set(3)).unwrap_err().reason_code(), "Changed");
    world.done(set(2));
    assert_eq!(world.apply(set(2)).unwrap_err().reason_code(), "Changed", "the same again, by somebody else");
    assert_eq!(world.state.clusters[&id()].credentials, Some(world::credentials(2)));
    let cluster = "c1".into();
    let refused = world.apply(SetCredentials { cluster, credentials: world::credentials(1) }).unwrap_err();
    assert!(refused.to_string().contains("Muster created this cluster"), "{refused}");
    let mut long = world::credentials(3);
    long.secret.sealed.bytes.0 = vec![0; limits::CREDENTIALS_MAX + 1];
    assert!(world.apply(SetCredentials { cluster: id(), credentials: long }).is_err());
    let mut gone = world::credentials(3);
    gone.secret.sealed.epoch = 9;
    assert_eq!(world.apply(SetCredentials { cluster: id(), credentials: gone }).unwrap_err().reason_code(), "Epoch");
    let server = "x".repeat(limits::CLAIM_MAX + 1);
    let named = Credentials { server, ..world::credentials(3) };
    assert!(world.apply(SetCredentials { cluster: id(), credentials: named }).is_err());
}

#[test]
fn adding_a_kubeconfig_to_an_imported_cluster_keeps_the_spec_revision() {
    let mut world = World::new();
    world.done(CreateCluster { credentials: None, keys: world::create("c7").keys, ..world::import_cluster("c7") });
    world.done(SetCredentials { cluster: id(), credentials: world::credentials(1) });
    let cluster = &world.state.clusters[&id()];
    assert_eq!((&cluster.credentials, cluster.revision), (&Some(world::credentials(1)), 1));
}
