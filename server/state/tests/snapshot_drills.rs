//! The schedule of restore drills, and the requests for them.

use muster_state::{
    JobId,
    command::{RecordSnapshot, Report, StartDrill},
    record::SnapshotContent,
};

use crate::snapshots::{begin, formed, record, take};
use crate::world::{DAY_MS, World, cluster, driver};

fn drill(snapshot: u64) -> StartDrill {
    StartDrill { cluster: "c1".into(), snapshot }
}

fn take_real(world: &mut World, number: u64) {
    world.done(begin(number));
    let (job, recorded) = (JobId::numbered(world.state.last_job), record(number, 1_000_000));
    let content = SnapshotContent { simulated: false, ..recorded.content.clone() };
    world.done(RecordSnapshot { content, ..recorded });
    world.done(Report::new("01node".into(), job, driver::done(None)));
}

#[test]
fn first_weekly_drill_is_due_after_a_day_and_never_for_simulated_snapshots() {
    let mut world = formed();
    take(&mut world, 1, 1_000_000);
    assert_eq!(cluster(&world).drill_due_ms(), None);
    let mut world = formed();
    take_real(&mut world, 1);
    assert_eq!(cluster(&world).drill_due_ms(), Some(cluster(&world).created_ms + DAY_MS));
    assert!(!world.state.is_drill_due(cluster(&world), world.now_ms));
    world.now_ms += DAY_MS;
    assert!(!world.state.is_drill_due(cluster(&world), world.now_ms), "the hourly snapshot would end it");
}

#[test]
fn snapshot_of_an_open_drill_is_not_pruned_and_a_repeated_request_joins_it() {
    let mut world = formed();
    assert!(world.apply(drill(0)).unwrap_err().to_string().contains("muster cluster snapshot take"));
    (1..=2).for_each(|number| take(&mut world, number, 1_000_000));
    assert!(world.apply(drill(9)).is_err());
    world.done(drill(1));
    world.done(drill(1));
    assert_eq!(cluster(&world).snapshots.drills_started, 1);
    assert!(world.apply(drill(2)).unwrap_err().to_string().contains("for snapshot 1"));
    (3..=12).for_each(|number| take(&mut world, number, 1_000_000));
    let kept: Vec<u64> = cluster(&world).snapshots.kept.iter().map(|snapshot| snapshot.number).collect();
    assert_eq!(kept[..2], [1, 7]);
}
