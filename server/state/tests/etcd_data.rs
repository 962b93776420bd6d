//! Tests of the identity of a cluster's etcd data, and of suspect snapshots.

use muster_model::etcd::DataIdentity;
use muster_state::{
    PauseReason,
    command::{
        AcceptEtcdData, BeginSnapshot, MaintainNodes, MaintenanceAction, NodeAction, ObserveEtcdData, RecordDrain,
    },
    maintenance::record::{Cycle, Purpose, Step},
};

use crate::maintenance::{ask, steer};
use crate::snapshots::{self, begin, formed, is_due_after, kept};
use crate::world::{DAY_MS, World, cluster};

/// The UID of `kube-system`, etcd's cluster ID and the revision.
type Data = (&'static str, &'static str, u64);

const GOOD: Data = ("uid", "e1", 1_000);
const EMPTY: Data = ("new", "e1", 381);

fn identity((uid, id, _): Data) -> DataIdentity {
    DataIdentity { kube_system_uid: uid.into(), etcd_cluster_id: id.into() }
}

/// Returns the result of a probe that begins now.
pub(crate) fn probe(world: &World, data: Data) -> ObserveEtcdData {
    let known = &cluster(world).etcd_data;
    ObserveEtcdData {
        cluster: "c1".into(),
        resets: known.resets,
        identity: identity(data),
        revision: data.2,
        floor: known.revision,
    }
}

fn finish(world: &mut World, number: u64, data: Data, ceiling_bytes: u64) {
    let mut command = snapshots::record(number, ceiling_bytes);
    (command.content.identity, command.content.revision, command.content.simulated) = (identity(data), data.2, false);
    world.done(command);
}

fn take(world: &mut World, number: u64, data: Data) {
    world.now_ms += 1_000;
    world.done(begin(number));
    finish(world, number, data, 1_000_000);
}

fn salvage(world: &mut World, number: u64, data: Data) {
    world.done(BeginSnapshot { without_quorum: true, ..begin(number) });
    finish(world, number, data, 1_000_000);
}

fn with_good_snapshot() -> World {
    let mut world = formed();
    take(&mut world, 1, GOOD);
    world
}

fn reason(world: &World) -> String {
    world.state.etcd_data_condition(cluster(world)).map(|it| it.reason).unwrap_or_default()
}

fn default_snapshot(world: &World) -> u64 {
    world.state.newest_snapshot(cluster(world)).unwrap().number
}

#[test]
fn other_or_older_data_pauses_the_cluster_whether_a_probe_or_a_snapshot_finds_it() {
    for (data, expected) in [
        (EMPTY, "OtherData"),
        (("new", "", 5_000), "OtherData"),
        (("", "", 999), "OlderData"),
        (("uid", "e2", 5_000), "OtherEtcdCluster"),
        (("uid", "e1", 1_000), "Unchanged"),
        (("", "", 1_001), "Unchanged"),
    ] {
        let (mut probed, mut copied) = (with_good_snapshot(), with_good_snapshot());
        probed.done(probe(&probed, data));
        take(&mut copied, 2, data);
        let is_changed = expected != "Unchanged";
        for world in [&probed, &copied] {
            assert_eq!(
                (reason(world).as_str(), cluster(world).is_paused_for(PauseReason::DataChanged)),
                (expected, is_changed)
            );
            let message = world.state.etcd_data_condition(cluster(world)).unwrap().message;
            assert_eq!(message.ends_with("The last good snapshot is 1"), is_changed, "{message}");
        }
        assert_eq!(default_snapshot(&copied), if is_changed { 1 } else { 2 });
    }
}

#[test]
fn changed_cluster_id_is_reported_as_lost_data_once_an_api_server_shows_that() {
    let mut world = with_good_snapshot();
    world.done(probe(&world, ("", "e2", 0)));
    world.done(probe(&world, ("new", "", 381)));
    assert_eq!(reason(&world), "OtherData");
    assert!([("", "e2", 0), GOOD].iter().all(|data| !probe(&world, *data).is_due(&world.state, world.now_ms + DAY_MS)));
}

#[test]
fn probes_of_unchanged_data_are_recorded_only_if_no_snapshot_records_the_revision() {
    let mut world = formed();
    assert!(reason(&world).is_empty() && probe(&world, GOOD).is_due(&world.state, world.now_ms));
    take(&mut world, 1, GOOD);
    let is_due = |minutes: u64| probe(&world, ("uid", "", 2_000)).is_due(&world.state, world.now_ms + minutes * 60_000);
    assert_eq!([70, 91].map(is_due), [false, true]);
}

#[test]
fn revision_that_rises_during_a_probe_or_a_snapshot_is_no_mismatch() {
    let mut world = with_good_snapshot();
    let slow = probe(&world, ("uid", "", 1_100));
    world.done(begin(2));
    world.done(probe(&world, ("uid", "", 1_300)));
    finish(&mut world, 2, ("uid", "e1", 1_200), 1_000_000);
    world.done(slow);
    assert_eq!((reason(&world).as_str(), default_snapshot(&world)), ("Unchanged", 2));
}

#[test]
fn member_without_quorum_pauses_nothing_and_is_suspect_only_if_it_has_other_data() {
    let mut world = with_good_snapshot();
    world.done(probe(&world, ("uid", "", 2_000)));
    salvage(&mut world, 2, ("uid", "", 1_500));
    salvage(&mut world, 3, EMPTY);
    assert_eq!((reason(&world).as_str(), kept(&world), default_snapshot(&world)), ("Unchanged", vec![1, 2, 3], 2));
}

#[test]
fn snapshot_stays_suspect_after_the_revision_catches_up_but_another_member_can_hold_good_data() {
    let mut world = with_good_snapshot();
    world.done(probe(&world, ("uid", "", 900)));
    take(&mut world, 2, ("uid", "e1", 5_000));
    assert_eq!(default_snapshot(&world), 1);

    let mut world = with_good_snapshot();
    world.done(probe(&world, EMPTY));
    salvage(&mut world, 2, ("uid", "", 1_500));
    salvage(&mut world, 3, ("", "", 5_000));
    assert_eq!(default_snapshot(&world), 2);
}

#[test]
fn suspect_snapshots_never_displace_good_ones() {
    let mut world = formed();
    (1..=3).for_each(|number| take(&mut world, number, GOOD));
    for number in 4..=20 {
        world.now_ms += 30 * DAY_MS;
        take(&mut world, number, EMPTY);
    }
    assert_eq!(kept(&world), [1, 2, 3, 15, 16, 17, 18, 19, 20]);
    assert!(!is_due_after(&world, 59));
    world.done(begin(21));
    finish(&mut world, 21, EMPTY, 400);
    assert_eq!(kept(&world), [1, 2, 3, 21]);
}

#[test]
fn nothing_starts_until_the_data_is_accepted_and_then_drained_nodes_are_drained_again() {
    let mut world = with_good_snapshot();
    let step = |world: &World, node: &str| world.node(&node.into()).maintenance.cycle.as_ref().map(|cycle| cycle.step);
    let held = Cycle::new(Purpose::Drain, Step::Held, world.now_ms);
    world.state.nodes.get_mut(&"05node".into()).unwrap().maintenance.cycle = Some(held);
    take(&mut world, 2, ("uid", "e1", 500));
    let late = probe(&world, ("uid", "", 500));
    world.done(MaintainNodes { now: true, ..ask(NodeAction::Drain, &"04node".into()) });
    world.advance_maintenance();
    assert_eq!(step(&world, "04node"), None);
    assert!(world.apply(steer(MaintenanceAction::Resume)).unwrap_err().to_string().contains("accept-data"));

    world.now_ms += 1_000;
    world.done(AcceptEtcdData { cluster: "c1".into() });
    world.done(late);
    let (sync, started_ms) = (Default::default(), world.now_ms);
    world.done(RecordDrain { cluster: "c1".into(), sync, started_ms, result: Ok(Default::default()) });
    world.advance_maintenance();
    assert_eq!([step(&world, "04node"), step(&world, "05node")], [Some(Step::Draining); 2]);
    assert!(cluster(&world).safety_pause().is_none() && is_due_after(&world, 0));
    assert_eq!(default_snapshot(&world), 1);
    take(&mut world, 3, ("uid", "e1", 510));
    assert_eq!((reason(&world).as_str(), default_snapshot(&world)), ("Unchanged", 3));
}

#[test]
fn fleet_from_a_backup_accepts_a_later_restore_by_muster_but_not_an_empty_etcd() {
    let mut world = with_good_snapshot();
    crate::restoring::restore(&mut world);
    world.done(probe(&world, ("uid", "e2", 1 << 50)));
    assert_eq!(reason(&world), "Unchanged");
    world.done(probe(&world, EMPTY));
    assert_eq!(reason(&world), "OtherData");
}
