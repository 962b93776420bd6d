//! Tests that removals and restores use the same evidence that a machine is running.

use muster_cluster::condition::{ClusterCondition::ControllerManagerReady, ConditionStatus};
use muster_state::{
    command::{EtcdObserved, ObserveEtcd, ObserveNodes, StartRemoval},
    record::{ApiNode, LinkCondition, WatchedMember},
};

use super::{connect, disconnect, id, link_up, restore, with_snapshot};
use crate::conditions::{healthy, link, observed};
use crate::world::{self, World, c1, driver};

const ADDRESS: &str = "192.0.2.13";

type Change = fn(&mut World);

fn observe_members(world: &mut World, down: &str) {
    let member = |name: &str| WatchedMember {
        member: driver::member(name, false),
        healthy: name != down,
        version: String::new(),
    };
    let seen = EtcdObserved::Members(["cp1", "cp2", "cp3"].map(member).into());
    world.done(ObserveEtcd { cluster: c1(), after: world.state.last_event, seen });
}

/// Returns a working cluster whose real control plane cp3 shows no sign of life.
fn with_silent_cp3() -> World {
    let mut world = with_snapshot();
    let node = world.state.nodes.get_mut(&id(3)).unwrap();
    (node.simulated, node.facts.addresses) = (false, vec![ADDRESS.into()]);
    disconnect(&mut world, &id(3));
    world.done(link_up());
    observe_members(&mut world, "cp3");
    world
}

fn agent_enrols(world: &mut World) {
    let mut enrol = world::enrol(21, None);
    (enrol.facts.was_node, enrol.from) = (id(3).to_string(), ADDRESS.into());
    world.done(enrol);
}

fn member_responds(world: &mut World) {
    observe_members(world, "");
}

fn api_server_responds(world: &mut World) {
    let mut record = healthy();
    record.health.api_server_versions.insert("cp3".into(), "v1.36.2".into());
    world.done(record);
}

fn kubelet_reports(world: &mut World) {
    let node = ApiNode { uid: "u".into(), ready: true, message: String::new(), kubelet_version: "v1.36.2".into() };
    world.done(ObserveNodes { cluster: c1(), nodes: [(world::name("cp3"), Some(node))].into() });
}

fn lose_etcd(world: &mut World) {
    world.done(ObserveEtcd { cluster: c1(), after: 0, seen: EtcdObserved::Nothing("timeout".into()) });
}

fn lose_api(world: &mut World) {
    world.done(link(LinkCondition::Unreachable, "timeout"));
}

fn lose_controller_manager(world: &mut World) {
    world.done(observed(ControllerManagerReady, ConditionStatus::False, "LeaseExpired", &[]));
}

/// Returns the refusals of a removal and of a restore for which cp3 is confirmed to be off.
fn refusals(world: &World) -> [Option<String>; 2] {
    let removal = StartRemoval { nodes: [id(3)].into(), powered_off: [id(3)].into(), ..StartRemoval::default() };
    [removal.plan(&world.state).err(), restore(&["cp3"]).preview(&world.state).err()]
        .map(|refusal| refusal.map(|it| it.to_string()))
}

#[test]
fn each_sign_of_life_refuses_a_removal_and_a_restore() {
    assert_eq!(refusals(&with_silent_cp3()), [None, None]);
    let signs: [(Change, &str); 5] = [
        (|world| connect(world, &id(3)), "its agent is connected"),
        (agent_enrols, "its agent has enrolled again"),
        (member_responds, "its etcd member id-cp3 responds"),
        (api_server_responds, "its API server responds"),
        (kubelet_reports, "its kubelet has reported"),
    ];
    for (show, text) in signs {
        let mut world = with_silent_cp3();
        show(&mut world);
        for refusal in refusals(&world) {
            assert!(refusal.as_ref().is_some_and(|it| it.contains(text)), "{text}: {refusal:?}");
        }
    }
}

#[test]
fn observation_that_an_outage_has_preserved_does_not_refuse_a_restore() {
    let cases: [(Change, Change); 5] = [
        (member_responds, lose_etcd),
        (api_server_responds, lose_api),
        (kubelet_reports, lose_api),
        (kubelet_reports, lose_etcd),
        (kubelet_reports, lose_controller_manager),
    ];
    for (at, (show, outage)) in cases.into_iter().enumerate() {
        let mut world = with_silent_cp3();
        show(&mut world);
        outage(&mut world);
        assert_eq!(refusals(&world)[1], None, "case {at}");
    }
}
