//! Tests of the `check-update` jobs that are started when an upgrade is planned.

use muster_state::{command::CheckUpdate, record::Task};

use super::*;

fn check(versions: &[&str]) -> CheckUpdate {
    let releases = versions.iter().map(|version| Release { version: (*version).into(), files: Vec::new() }).collect();
    CheckUpdate { cluster: "c1".into(), releases, package_repository: None }
}

fn checks(fleet: &Fleet, machine: u8) -> Vec<Job> {
    fleet.world.node(&id(machine)).jobs.iter().filter(|job| job.kind == JobKind::CheckUpdate).cloned().collect()
}

#[test]
fn update_check_runs_on_connected_nodes_that_need_the_release_and_takes_no_cluster_lock() {
    let mut fleet = Fleet::new();
    fleet.send_hello(&id(4), NEW, |_| {});
    fleet.disconnect(&id(5));
    let last_event = fleet.world.state.last_event;
    fleet.world.done(check(&["v1.38.1"]));
    fleet.world.done(check(&[OLD]));
    assert_eq!([1, 2, 3, 4, 5].map(|machine| checks(&fleet, machine).len()), [1, 1, 1, 1, 0]);
    assert!(fleet.world.state.exclusive_job(&"c1".into()).is_none());
    let job = checks(&fleet, 1).remove(0);
    fleet.end(&job, JobOutcome::Failed { cause: "PreflightFailed".into(), message: "missing".into(), clean: true });
    let ended = checks(&fleet, 1).remove(0);
    assert_eq!(ended.evidence.message.quoted_text(), Some("missing"));
    assert_eq!(ended.task(), Some(&Task::CheckUpdate(String::new())));
    assert_eq!(fleet.world.state.last_event, last_event);
}

#[test]
fn number_of_check_update_jobs_per_node_is_capped() {
    let mut fleet = Fleet::new();
    for _ in 0..10 {
        fleet.world.done(check(&[NEW]));
    }
    assert_eq!(checks(&fleet, 1).len(), 6);
    assert!(fleet.world.apply(check(&["latest"])).is_err());
}
