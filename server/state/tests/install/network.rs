//! Tests of `host.network`: its place in an install, and the addresses of joined nodes.

use muster_model::{NamedNode, configuration::Settings};
use muster_state::record::{ClusterSpec, Generation};
use serde_json::json;

use super::*;

/// Returns an update that gives the workers a network, and lists the node `name` with `address`.
fn with_network(world: &World, name: &str, address: &str) -> UpdateCluster {
    let cluster = world::cluster(world);
    let mut spec: ClusterSpec = cluster.spec.clone();
    spec.pools[1].host.network = json!({ "ethernets": { "eth0": { "addresses": ["{address}/24"] } } });
    spec.pools[1].host.packages = vec!["jq".into()];
    spec.pools[1].nodes = [NamedNode { address: address.into(), ..NamedNode::new(world::name(name)) }].into();
    let (number, settings) = (cluster.configuration.desired().number + 1, Settings::from_spec(&spec, |_| 0));
    let generation = Generation { number, settings, files: None, encryption_keys: None, started: false };
    UpdateCluster { generations: vec![generation], ..UpdateCluster::new("c1".into(), cluster.revision, spec) }
}

#[test]
fn machine_gets_its_network_before_its_os_and_its_other_host_settings_after_it() {
    let (mut world, node) = with_worker(&os());
    world.done(add(os_image("debian")));
    world.done(with_network(&world, "w9", "192.0.2.9"));
    let settings = &world::cluster(&world).configuration.published.settings;
    let (_, host_digest) = settings.for_host("workers", "w9", &[]).before_os_install();
    let hello = |facts, boot_id: &str| RecordHello {
        simulated: false,
        boot_id: boot_id.into(),
        preflight: Preflight { host_digest: host_digest.clone(), ..Preflight::default() },
        ..world::hello(&node, facts)
    };
    let next = |world: &mut World| world.install_job(&node).map(|job| job.kind);
    assert_eq!(next(&mut world), Some(JobKind::PrepareHost));
    world.done(hello(in_memory(9), "boot-9"));
    world.end_install(&node, done(None));
    assert_eq!(next(&mut world), Some(JobKind::InstallOs));
    world.end_install(&node, done(None));
    assert_eq!(next(&mut world), None);
    world.done(hello(on_disk(9), "from-disk"));
    assert_eq!(next(&mut world), Some(JobKind::PrepareHost));
}

#[test]
fn address_of_a_joined_node_cannot_change() {
    let mut world = World::new();
    world.control_plane(1, "cp1");
    let node = world.worker(9);
    world.settle();
    let (name, facts) = (world.node(&node).label(), world.node(&node).facts.clone());
    assert!(world.node(&node).has_joined());
    world.done(world::hello(&node, Facts { addresses: vec!["192.0.2.9".into()], ..facts }));
    let refusal = |world: &World, name: &str, address: &str| {
        with_network(world, name, address).check(&world.state).err().map(|it| it.to_string()).unwrap_or_default()
    };
    assert!(refusal(&world, "another", "192.0.2.10").contains("list that node with its address"));
    assert!(refusal(&world, &name, "192.0.2.10").contains("has joined with another address"));
    world.done(with_network(&world, &name, "192.0.2.9"));
    assert!(refusal(&world, &name, "192.0.2.10").contains("has joined with another address"));
    assert_eq!(refusal(&world, &name, "192.0.2.9,2001:db8::9"), "");
}
