//! Tests of safety pauses: their triggers, the work that they block, and how they end.

use muster_state::{
    NodeId, PauseReason, Refusal,
    command::{AdoptNode, GrantLock, MaintenanceAction, RecordClock, RecordHello, RecordLostEntries, UpdateCluster},
    record::{JobKind, LockKind},
};

use crate::{
    certificates,
    maintenance::steer,
    world::{self, DAY_MS, World, cluster, driver},
};

/// Makes a machine report its clock offset and certificates that are due for renewal.
fn report(world: &mut World, machine: u8, clock_offset_ms: i64) {
    let id = NodeId::from(format!("{machine:02}node"));
    let mut hello = certificates::hello(&id, world::facts(machine), world.now_ms + 80 * DAY_MS, &[]);
    hello.preflight.clock_offset_ms = clock_offset_ms;
    world.done(hello);
}

/// Returns a cluster in which a renewal, a settings check, a label check and a label change are
/// due.
fn with_work_due() -> World {
    let mut world = World::busy();
    world.settle();
    world.now_ms += DAY_MS;
    (1..=3).for_each(|machine| report(&mut world, machine, 0));
    world.state.nodes.get_mut(&"04node".into()).unwrap().labelling.labels.insert("rack".into(), "7".into());
    assert_eq!(may_start(&world), [true; 4]);
    world
}

fn is_renewal_paused(world: &World, now_ms: u64) -> bool {
    matches!(world.state.renewal_blocker(world.node(&"01node".into()), now_ms), Some(muster_state::Blocker::Paused(_)))
}

/// Returns whether the renewal, the settings check, the label check and the label change may start.
fn may_start(world: &World) -> [bool; 4] {
    let (state, cluster, now_ms) = (&world.state, cluster(world), world.now_ms);
    [
        !is_renewal_paused(world, now_ms),
        state.settings_due(cluster, now_ms).is_some(),
        state.labels_due(cluster, now_ms).is_some(),
        state.relabel_next(cluster, None).is_some(),
    ]
}

#[test]
fn restoring_a_backup_pauses_maintenance_until_the_cluster_spec_is_applied_again() {
    let mut world = with_work_due();
    crate::restoring::restore(&mut world);
    assert_eq!(may_start(&world), [false; 4]);
    world.done(UpdateCluster::new("c1".into(), cluster(&world).revision, cluster(&world).spec.clone()));
    assert_eq!(may_start(&world), [true; 4]);
}

#[test]
fn maintenance_is_paused_when_the_server_data_is_found_to_have_been_rolled_back() {
    let mut world = with_work_due();
    let order = world.done(certificates::renew(&"01node".into()));
    let proof = RecordLostEntries { node: "04node".into(), issued_ms: world.now_ms };
    world.done(proof.clone());
    assert!(may_start(&world) == [false; 4] && !world.job(order).is_open());
    world.done(steer(MaintenanceAction::Resume));
    world.done(proof.clone());
    assert_eq!(may_start(&world), [true; 4]);
    world.done(RecordLostEntries { issued_ms: world.state.now_ms + 1, ..proof });
    assert_eq!(cluster(&world).safety_pause(), Some(PauseReason::RolledBack));
}

#[test]
fn maintenance_is_paused_when_the_server_clock_jumps_backwards() {
    let mut world = with_work_due();
    assert_eq!(RecordClock::due(&world.state, world.now_ms, world.now_ms - 59_000), None);
    world.done(RecordClock::due(&world.state, world.now_ms, world.now_ms - DAY_MS).unwrap());
    assert_eq!(may_start(&world), [false, false, false, true]);
    world.done(RecordClock::due(&world.state, world.now_ms, world.now_ms).unwrap());
    assert_eq!(may_start(&world), [true; 4]);

    world.done(RecordClock { lead_ms: 400 * DAY_MS });
    world.done(steer(MaintenanceAction::Resume));
    world.done(RecordClock { lead_ms: 399 * DAY_MS });
    assert_eq!(cluster(&world).safety_pause(), None);
    assert!(!world.state.needs_renewal(world.node(&"01node".into()), world.now_ms), "not due by the true date");
}

#[test]
fn maintenance_is_paused_if_most_control_planes_disagree_with_the_server_clock() {
    let mut world = with_work_due();
    [1, 4, 5].into_iter().for_each(|machine| report(&mut world, machine, -3_600_000));
    assert_eq!(cluster(&world).safety_pause(), None);
    report(&mut world, 2, -3_600_000);
    assert_eq!(cluster(&world).safety_pause(), Some(PauseReason::ClockMismatch));
    assert!(is_renewal_paused(&world, world.now_ms + 400 * DAY_MS));
    report(&mut world, 1, 0);
    assert_eq!(cluster(&world).safety_pause(), None);
}

#[test]
fn paused_cluster_renews_certificates_only_on_request_or_once_they_have_expired() {
    let mut world = with_work_due();
    world.done(steer(MaintenanceAction::Pause));
    assert!(!may_start(&world)[0]);
    assert!(!is_renewal_paused(&world, world.now_ms + 80 * DAY_MS));
    world.done(certificates::ask(false));
    assert!(may_start(&world)[0]);
}

#[test]
fn kubeadm_init_is_refused_if_one_of_the_machines_already_belongs_to_a_cluster() {
    let (mut world, second) = (World::busy(), NodeId::from("02node"));
    let mut hello: RecordHello = world::hello(&second, world::facts(2));
    hello.preflight.joined = true;
    world.done(hello);
    let init = GrantLock { cluster: "c1".into(), kind: LockKind::Init, node: "01node".into() };
    assert!(
        matches!(world.apply(init), Err(Refusal::WrongPhase { problem, .. }) if problem.to_string().contains("already exist"))
    );
    assert!(world.apply(steer(MaintenanceAction::Resume)).is_err());
    world.done(AdoptNode { node: second.clone() });
    world.done(driver::report(world.node(&second), JobKind::Adopt, driver::done(None)));
    assert!(cluster(&world).initialised && cluster(&world).safety_pause().is_none());
}

#[test]
fn kubeadm_init_is_paused_if_an_agent_finds_that_the_cluster_already_exists() {
    let (mut world, first) = (World::busy(), NodeId::from("01node"));
    world.advance_to(&first, JobKind::Init);
    world.report(&first, driver::failure("ClusterExists", true));
    assert_eq!(cluster(&world).safety_pause(), Some(PauseReason::MayExist));
    world.done(steer(MaintenanceAction::Resume));
    assert_eq!(cluster(&world).safety_pause(), None);
}
