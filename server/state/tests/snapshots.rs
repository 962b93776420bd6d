//! Tests of etcd snapshots: scheduling, validation and retention.

use muster_state::{
    ClusterId, JobId, NodeId, Refusal, SecretName,
    command::{
        AdoptNode, BeginSnapshot, PinSnapshot, RecordHello, RecordSnapshot, RecordSnapshotCopies, ReleaseSnapshot,
        Report,
    },
    record::{Attachment, JobKind, SnapshotContent, SnapshotKey},
};

use crate::world::{self, DAY_MS, World, cluster, digest, driver};

const HOUR_MS: u64 = 3_600_000;

pub(crate) fn id(number: u64) -> String {
    format!("{number:064x}")
}

pub(crate) fn begin(number: u64) -> BeginSnapshot {
    let key = SnapshotKey { id: id(number), secret: world::secret(9) };
    BeginSnapshot { cluster: "c1".into(), node: "01node".into(), key, without_quorum: false }
}

/// Returns the command that records a 100-byte etcd snapshot.
pub(crate) fn record(number: u64, ceiling_bytes: u64) -> RecordSnapshot {
    let content = SnapshotContent {
        bytes: 100,
        sha256: digest(5),
        revision: 77,
        kubernetes_version: "v1.34.3".into(),
        etcd_version: "3.6.5".into(),
        simulated: true,
        stale_pki: Vec::new(),
        identity: muster_model::etcd::DataIdentity::default(),
    };
    RecordSnapshot { node: "01node".into(), id: id(number), content, server: 1, ceiling_bytes }
}

/// Returns a fleet with 2 voters and a cluster whose control planes are connected.
pub(crate) fn formed() -> World {
    let mut world = World::busy();
    world.settle();
    world.done(world::record_server(1));
    world.voter(2);
    for node in ["01node", "02node", "03node"].map(NodeId::from) {
        let stream = Some(Attachment { server: 1, start: 9, stream: 9 });
        world.done(RecordHello { stream, ..world::hello(&node, world.node(&node).facts.clone()) });
    }
    world
}

pub(crate) fn kept(world: &World) -> Vec<u64> {
    cluster(world).snapshots.kept.iter().map(|snapshot| snapshot.number).collect()
}

pub(crate) fn is_due_after(world: &World, minutes: u64) -> bool {
    world.state.is_snapshot_due(cluster(world), world.now_ms + minutes * 60_000)
}

pub(crate) fn take(world: &mut World, number: u64, ceiling_bytes: u64) {
    world.done(begin(number));
    world.done(record(number, ceiling_bytes));
}

#[test]
fn snapshot_is_taken_hourly_and_a_failed_one_is_retried_on_another_control_plane() {
    let mut world = formed();
    assert_eq!([5, 11].map(|minutes| is_due_after(&world, minutes)), [false, true]);
    let events = world.state.last_event;
    take(&mut world, 1, 1_000);
    world.done(Report::new("01node".into(), JobId::numbered(world.state.last_job), driver::done(None)));
    assert_eq!([59, 61].map(|minutes| is_due_after(&world, minutes)), [false, true]);
    assert_eq!(world.state.last_event, events, "hourly work is no event");
    world.now_ms += HOUR_MS;
    world.done(begin(2));
    assert!(matches!(world.apply(begin(3)), Err(Refusal::Exists { .. })));
    assert_eq!([30, 61].map(|minutes| is_due_after(&world, minutes)), [false, true]);
    world.done(Report::new("01node".into(), JobId::numbered(world.state.last_job), driver::failed("no leader")));
    assert!(cluster(&world).snapshots.problem.to_string().contains("no leader"));
    assert_eq!([9, 11].map(|minutes| is_due_after(&world, minutes)), [false, true]);
    assert_eq!(world.state.snapshot_taker(cluster(&world)).unwrap().id.as_str(), "03node", "it was 02node's turn");
    assert!(world.apply(record(2, 1_000)).is_err(), "its key is gone");
}

#[test]
fn control_planes_take_etcd_snapshots_in_round_robin_order() {
    let mut world = formed();
    let takers = [1, 2, 3, 4].map(|number| {
        let node = world.state.snapshot_taker(cluster(&world)).unwrap().id.clone();
        world.done(BeginSnapshot { node: node.clone(), ..begin(number) });
        world.done(RecordSnapshot { node: node.clone(), ..record(number, 1_000) });
        node
    });
    assert_eq!(takers, ["01node", "02node", "03node", "01node"].map(NodeId::from));
}

#[test]
fn snapshot_is_recorded_once_and_only_from_the_node_that_was_asked_to_take_it() {
    let mut world = formed();
    assert!(world.apply(BeginSnapshot { node: "04node".into(), ..begin(1) }).is_err(), "a worker");
    world.done(begin(1));
    assert!(world.apply(RecordSnapshot { node: "02node".into(), ..record(1, 1_000) }).is_err());
    assert!(world.apply(record(2, 1_000)).is_err());
    assert!(world.apply(record(1, 399)).unwrap_err().to_string().contains("room for 99"));
    world.done(record(1, 400));
    assert!(world.apply(record(1, 400)).is_err());
}

#[test]
fn hourly_snapshots_are_kept_for_a_day_and_daily_snapshots_for_a_week() {
    let mut world = formed();
    world.now_ms = world.now_ms.next_multiple_of(DAY_MS) + HOUR_MS / 2;
    for number in 1..=240 {
        take(&mut world, number, 1_000_000);
        world.now_ms += HOUR_MS + 1;
    }
    assert_eq!(kept(&world), [96, 120, 144, 168, 192, 216].into_iter().chain(217..=240).collect::<Vec<_>>());
    world.now_ms += 90 * DAY_MS;
    take(&mut world, 241, 1_000_000);
    assert_eq!(kept(&world), (236..=241).collect::<Vec<_>>(), "a long pause leaves more than the new one");
}

#[test]
fn newest_replicated_etcd_snapshot_is_kept_when_snapshots_are_deleted_to_free_space() {
    let mut world = formed();
    take(&mut world, 1, 400);
    world.done(RecordSnapshotCopies { server: 2, copies: [(id(1), true)].into() });
    (2..=6).for_each(|number| take(&mut world, number, 400));
    assert_eq!(kept(&world), [1, 4, 5, 6]);
    world.done(RecordSnapshotCopies { server: 2, copies: [(id(6), true)].into() });
    take(&mut world, 7, 400);
    assert_eq!(kept(&world), [4, 5, 6, 7]);
    assert_eq!(world.state.secrets().filter(|(name, _)| name.to_string().contains("snapshot")).count(), 4);
}

pub(crate) fn pin(number: u64) -> PinSnapshot {
    PinSnapshot { cluster: "c1".into(), number, pinned: true, ceiling_bytes: 1_000_000 }
}

#[test]
fn pinned_snapshot_outlasts_both_retention_and_the_size_limit_until_it_is_unpinned() {
    let mut world = formed();
    take(&mut world, 1, 400);
    world.done(pin(1));
    world.now_ms += 90 * DAY_MS;
    (2..=9).for_each(|number| take(&mut world, number, 400));
    assert_eq!(kept(&world), [1, 7, 8, 9]);
    world.done(PinSnapshot { pinned: false, ..pin(1) });
    take(&mut world, 10, 400);
    assert_eq!(kept(&world), [7, 8, 9, 10]);
}

#[test]
fn pins_are_limited_in_number_and_size() {
    let mut world = formed();
    (1..=6).for_each(|number| take(&mut world, number, 1_000_000));
    assert!(matches!(world.apply(pin(7)), Err(Refusal::NotFound { .. })));
    (1..=4).for_each(|number| world.done(pin(number)));
    let refusal = world.apply(PinSnapshot { ceiling_bytes: 1_999, ..pin(5) }).unwrap_err();
    assert!(refusal.to_string().contains("500 bytes, and may have 499"), "{refusal}");
    world.done(pin(5));
    world.done(pin(5));
    assert!(world.apply(pin(6)).unwrap_err().to_string().contains("has 5 pinned snapshots"));
}

fn salvage(world: &mut World, number: u64, revision: u64) {
    world.done(BeginSnapshot { without_quorum: true, ..begin(number) });
    let mut command = record(number, 1_000_000);
    command.content.revision = revision;
    world.done(command);
}

#[test]
fn snapshot_without_quorum_is_kept_unless_its_revision_is_below_the_newest_snapshots() {
    let mut world = formed();
    take(&mut world, 1, 1_000_000);
    salvage(&mut world, 2, 76);
    let snapshots = &cluster(&world).snapshots;
    assert_eq!(snapshots.discarded.as_ref().map(|it| (it.id.clone(), it.revision)), Some((id(2), 76)));
    assert!(snapshots.pending.is_none() && kept(&world) == [1]);
    salvage(&mut world, 3, 77);
    assert_eq!(cluster(&world).snapshots.kept.iter().map(|it| it.without_quorum).collect::<Vec<_>>(), [false, true]);
}

#[test]
fn snapshots_without_quorum_never_displace_older_snapshots_by_age() {
    let mut world = formed();
    for number in 1..=8 {
        take(&mut world, number, 1_000_000);
        world.now_ms += HOUR_MS;
    }
    world.now_ms += 90 * DAY_MS;
    (9..=15).for_each(|number| salvage(&mut world, number, 80));
    assert_eq!(kept(&world), (1..=15).collect::<Vec<_>>());
    take(&mut world, 16, 1_000_000);
    assert_eq!(kept(&world), (4..=16).collect::<Vec<_>>());
}

#[test]
fn generation_is_retained_and_listed_for_resealing_while_a_snapshot_refers_to_it() {
    let mut world = formed();
    let publish = |world: &mut World, number| {
        let published = &mut world.state.clusters.get_mut(&ClusterId::from("c1")).unwrap().configuration.published;
        (published.number, published.files) = (number, Some(world::secret(11)));
    };
    let is_listed =
        |world: &World| world.state.secrets().any(|(name, _)| name == SecretName::SnapshotFiles("c1".into(), 7));
    publish(&mut world, 7);
    take(&mut world, 1, 1_000_000);
    publish(&mut world, 8);
    (2..=6).for_each(|number| take(&mut world, number, 1_000_000));
    let generation = cluster(&world).snapshot_generation(&cluster(&world).snapshots.kept[0]);
    assert!(generation.is_some_and(|it| it.number == 7) && is_listed(&world));
    world.now_ms += 90 * DAY_MS;
    take(&mut world, 7, 1_000_000);
    assert!(!is_listed(&world) && cluster(&world).snapshots.generations.len() == 1);
}

#[test]
fn snapshot_is_not_released_to_a_node_unless_it_is_the_target_of_a_restore() {
    let mut world = formed();
    take(&mut world, 1, 1_000);
    let node = Some("01node".into());
    let refused = world.apply(ReleaseSnapshot { cluster: "c1".into(), number: 1, caller: "node/01node".into(), node });
    assert!(refused.unwrap_err().to_string().contains("target of a running restore"));
}

#[test]
fn control_planes_and_workers_can_be_adopted_unless_they_have_started_joining() {
    let mut world = formed();
    let (new, worker) = (world.control_plane(7, "cp4"), world.worker(8));
    for node in [&new, &worker] {
        world.done(world::hello(node, world.node(node).facts.clone()));
    }
    assert!(matches!(world.apply(AdoptNode { node: "01node".into() }), Err(Refusal::WrongPhase { .. })));
    for node in [&new, &worker] {
        world.done(AdoptNode { node: node.clone() });
        assert!(!world.node(node).has_joined());
        world.done(driver::report(world.node(node), JobKind::Adopt, driver::done(None)));
        world.done(AdoptNode { node: node.clone() });
        assert!(world.node(node).has_joined(), "repeating the request does not restart the adoption");
    }
    assert!(world.state.joined_control_planes(&"c1".into()).any(|node| node.id == new));
}

#[test]
fn failed_adoption_is_not_retried_automatically_but_can_be_requested_again() {
    let mut world = formed();
    let node = world.worker(8);
    world.done(world::hello(&node, world.node(&node).facts.clone()));
    world.done(AdoptNode { node: node.clone() });
    world.done(driver::report(world.node(&node), JobKind::Adopt, driver::failure("ApiServerUnreachable", true)));
    assert_eq!(world.node(&node).failure.as_ref().map(|failure| failure.retry_at_ms), Some(0));
    world.done(AdoptNode { node: node.clone() });
    assert!(world.node(&node).failure.is_none() && !world.node(&node).has_stopped());
}

#[test]
fn real_control_plane_is_preferred_over_simulated_ones_for_taking_snapshots() {
    let mut world = formed();
    for node in world.state.nodes.values_mut() {
        node.simulated = node.id.as_str() != "03node";
    }
    assert_eq!(world.state.snapshot_taker(cluster(&world)).unwrap().id.as_str(), "03node");
}
