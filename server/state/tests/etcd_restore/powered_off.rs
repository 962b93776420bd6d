//! Tests that removals and restores use the same evidence that a machine is running.

use muster_model::condition::{ClusterCondition::ControllerManagerReady, ConditionStatus};
use muster_state::{
    Digest, Refusal,
    command::{
        AdvancePower, EtcdObserved, ObserveEtcd, ObserveNodes, PowerAction, PowerEvent, RequestPower, SetBmc,
        StartRemoval,
    },
    power::record::{Bmc, SystemIdentity},
    record::{ApiNode, LinkCondition, WatchedMember},
};

use super::{JobKind, RestoreStage, connect, disconnect, end_job, id, link_up, record, restore, with_snapshot};
use crate::conditions::{healthy, link, observed};
use crate::world::{self, World, c1, cluster, driver};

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

/// Lets time pass, applies the planner's moves, and returns whether cp3 is fenced.
fn is_fenced_after(world: &mut World, elapsed_ms: u64) -> bool {
    world.now_ms += elapsed_ms;
    while let Some(command) = muster_planner::power::plan(&world.state, cluster(world), world.now_ms).pop() {
        world.done(command);
    }
    world.state.is_node_fenced(world.node(&id(3)))
}

fn request(action: PowerAction) -> RequestPower {
    RequestPower { now: true, ..RequestPower::new(c1(), [world::name("cp3")].into(), action) }
}

fn with_fenced_cp3() -> World {
    let mut world = with_silent_cp3();
    world.done(request(PowerAction::FencePoweredOff));
    assert!(is_fenced_after(&mut world, 0) && is_fenced_after(&mut world, 600_000));
    world
}

#[test]
fn ready_node_ends_a_fence_only_if_the_node_controller_could_have_noticed_its_silence() {
    let mut world = with_fenced_cp3();
    kubelet_reports(&mut world);
    assert!(!is_fenced_after(&mut world, 0));

    let mut world = with_fenced_cp3();
    lose_api(&mut world);
    kubelet_reports(&mut world);
    world.done(link_up());
    assert!(is_fenced_after(&mut world, 60_000), "the Node may come from a snapshot");
    assert!(!is_fenced_after(&mut world, 180_000));
}

fn with_bmc_of_silent_cp3() -> World {
    let mut world = with_silent_cp3();
    let facts = &world.node(&id(3)).facts;
    let identity = SystemIdentity { uuid: facts.uuid.clone(), serial: facts.serial.clone(), sku: String::new() };
    let (address, system, credentials) = (String::new(), String::new(), world::secret(1));
    let bmc = Some(Bmc { address, system, certificate: Digest([1; 32]), identity, credentials });
    world.done(SetBmc { cluster: c1(), name: world::name("cp3"), bmc });
    world
}

/// Returns the command that precedes the next request to the BMC of cp3.
fn send(world: &World) -> AdvancePower {
    let name = world::name("cp3");
    let position = Some(world.state.power_task(&c1(), &name).unwrap().position());
    AdvancePower { cluster: c1(), name, position, event: PowerEvent::Send }
}

#[test]
fn restore_refuses_a_confirmation_that_may_precede_a_power_on() {
    let mut world = with_bmc_of_silent_cp3();
    world.done(request(PowerAction::On));
    world.done(send(&world));
    for event in [PowerEvent::Answered, PowerEvent::Done] {
        world.done(AdvancePower { event, ..send(&world) });
        let refusal = restore(&["cp3"]).preview(&world.state).err();
        assert!(matches!(refusal, Some(Refusal::Invalid { .. })), "{refusal:?}");
    }
    assert!(!is_fenced_after(&mut world, 60_000));
    assert_eq!(refusals(&world)[1], None);
}

#[test]
fn machine_is_not_powered_on_while_its_removal_relies_on_it_being_off() {
    let mut world = with_bmc_of_silent_cp3();
    world.done(request(PowerAction::On));
    let needs_bmc = |world: &World| {
        world.state.needs_bmc(world.state.power_task(&c1(), &world::name("cp3")).unwrap(), world.now_ms)
    };
    assert!(needs_bmc(&world));
    world.done(StartRemoval { nodes: [id(3)].into(), powered_off: [id(3)].into(), ..StartRemoval::default() });
    assert!(!needs_bmc(&world));
}

#[test]
fn restore_waits_for_an_unanswered_power_on_of_a_fenced_machine() {
    let mut world = with_bmc_of_silent_cp3();
    world.done(request(PowerAction::FencePoweredOff));
    assert!(is_fenced_after(&mut world, 0));
    world.done(request(PowerAction::Unfence));
    world.done(send(&world));

    world.done(restore(&["cp3"]));
    end_job(&mut world, 1, JobKind::PrepareRestore, driver::done(None));
    (1..=2).for_each(|machine| end_job(&mut world, machine, JobKind::StopControlPlane, driver::done(None)));
    assert_eq!(record(&world).stage, RestoreStage::Stop);
}
