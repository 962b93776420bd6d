//! Tests of node names derived from the facts that a machine reports. Such a name is granted only
//! if it cannot belong to another node.

use muster_state::{
    ClaimedName, NodeId,
    command::{ApproveNode, CreateCluster, Enrol, Enrolled, RemoveNode, UpdateCluster},
    facts::Facts,
    limits,
    record::ClusterSpec,
};

use crate::world::{self, DAY_MS, World, enrol, name, token_proof};

fn with_names(mut spec: ClusterSpec, names: &str) -> ClusterSpec {
    spec.pools.iter_mut().for_each(|pool| pool.names = names.into());
    spec
}

fn update(world: &World, names: &str) -> UpdateCluster {
    let revision = world.state.clusters[&"c1".into()].revision;
    UpdateCluster::new("c1".into(), revision, with_names(world::spec("c1"), names))
}

/// Returns a world in which all pools name nodes by host name, and token `t` admits 99 workers.
fn named() -> World {
    let mut world = World::new();
    world.done(update(&world, "hostname"));
    world.token("t", "workers", None, 99);
    world
}

fn claims(machine: u8, hostname: &str, token: Option<&str>) -> Enrol {
    Enrol {
        facts: Facts { hostname: hostname.into(), ..world::facts(machine) },
        ..enrol(machine, token.map(token_proof))
    }
}

fn enrol_with_hostname(world: &mut World, machine: u8, hostname: &str) -> Enrolled {
    world.done(claims(machine, hostname, Some("t")))
}

#[track_caller]
fn assert_pending(world: &mut World, machine: u8, hostname: &str, why: &str) {
    let Enrolled { admitted, message, node, .. } = enrol_with_hostname(world, machine, hostname);
    assert!(!admitted && message.to_string().contains(why), "{hostname}: {message}");
    assert!(message.to_string().ends_with(&format!("`muster node approve {node} --name NAME`")), "{message}");
}

fn remove(world: &mut World, node: &NodeId) {
    world.done(RemoveNode { node: node.clone(), reason: String::new(), force: false });
}

#[test]
fn machine_gets_its_hostname_as_node_name_only_if_that_name_is_free() {
    let mut world = named();
    world.control_plane(1, "cp1");
    world.token("t-w9", "workers", Some("w9"), 1);
    let first = enrol_with_hostname(&mut world, 2, "a1.dc1.example").node;
    assert_eq!(world.node(&first).label(), "a1");
    for (machine, (hostname, why)) in (3..).zip([
        ("a1", "the name a1 is taken"),
        ("cp1", "the name cp1 is taken"),
        ("w-listed", "reserved in the cluster file"),
        ("w9", "reserved by a token"),
        ("kubernetes", "reserved for the API server"),
        ("c1", "reserved for the API server"),
        ("localhost", "no host name of its own"),
        ("a2; approve it", "characters other than"),
    ]) {
        assert_pending(&mut world, machine, hostname, why);
    }
}

#[test]
fn name_from_the_cluster_file_overrides_the_hostname_of_the_machine() {
    let mut world = named();
    let mut machine = claims(1, "a1", Some("t"));
    machine.facts.serial = "rack-7".into();
    let node = world.done(machine).node;
    assert_eq!(world.node(&node).label(), "w-listed");
}

#[test]
fn machine_that_reports_its_hostname_late_is_admitted_if_its_token_is_still_valid() {
    let mut world = named();
    assert_pending(&mut world, 1, "localhost", "no host name");
    assert_pending(&mut world, 2, "localhost", "no host name");
    assert!(enrol_with_hostname(&mut world, 1, "a1").admitted);
    assert_eq!(world.state.enrolment_tokens[&"t".into()].used_by.len(), 2);
    world.now_ms += DAY_MS;
    assert!(!enrol_with_hostname(&mut world, 2, "a2").admitted);
}

#[test]
fn name_of_a_removed_node_stays_reserved_after_its_machine_enrols_again() {
    let mut world = named();
    let node = enrol_with_hostname(&mut world, 1, "a1").node;
    remove(&mut world, &node);
    let back = world.done(Enrol { candidate: "back".into(), ..claims(1, "a1", None) }).node;
    let (cluster, machine) = (&world.state.clusters[&"c1".into()], world.node(&back));
    let own = world.state.claimed_name(cluster, cluster.spec.pool("workers"), &machine.identity.key, &machine.facts);
    assert!(matches!(own, ClaimedName::Offered(..)), "{own:?}");
    world.done(ApproveNode { pool: Some("queue".into()), name: Some(name("b1")), ..world.approval(&back) });
    assert!(world.state.removed_nodes.is_empty());
    assert_pending(&mut world, 2, "a1", "was used by another node");
}

#[test]
fn new_machine_needs_approval_to_use_its_hostname_if_the_list_of_past_node_names_is_full() {
    let mut world = named();
    let node = enrol_with_hostname(&mut world, 1, "a1").node;
    let past = &mut world.state.clusters.get_mut(&"c1".into()).unwrap().past_names;
    past.names = (0..limits::PAST_NAMES_MAX).map(|number| name(&format!("n{number}"))).collect();
    remove(&mut world, &node);
    assert_eq!(world.state.clusters[&"c1".into()].past_names.names.len(), limits::PAST_NAMES_MAX);
    assert_pending(&mut world, 2, "a1", "past node names is incomplete");
}

#[test]
fn naming_a_node_by_hostname_needs_approval_in_an_imported_cluster() {
    let mut world = World::new();
    let brought = world::import_cluster("c7");
    world.done(CreateCluster { spec: with_names(brought.spec.clone(), "hostname"), ..brought });
    world.done(world::token("t", "c7", "workers", None, 9));
    assert_pending(&mut world, 1, "a1", "was imported");
}

#[test]
fn approved_machine_is_named_after_its_hostname_only_if_its_pool_uses_hostnames() {
    for (names, hostname, given) in [("hostname", "a1", "a1"), ("hostname", "localhost", ""), ("", "a1", "")] {
        let mut world = World::new();
        world.done(update(&world, names));
        let node = world.done(claims(1, hostname, None)).node;
        world.done(ApproveNode { pool: Some("control".into()), ..world.approval(&node) });
        assert_eq!(world.node(&node).label(), if given.is_empty() { "control-n01node" } else { given });
    }
}

#[test]
fn recorded_clock_error_of_a_machine_is_updated_when_the_machine_enrols_again() {
    let mut world = named();
    let node = enrol_with_hostname(&mut world, 1, "a1").node;
    for day in ["1970-01-01", ""] {
        let mut again = claims(1, "a1", None);
        again.facts.wrong_clock = day.into();
        world.done(again);
        assert_eq!(world.node(&node).facts.wrong_clock, day);
    }
}
