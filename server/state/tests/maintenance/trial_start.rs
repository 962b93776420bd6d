//! Tests of which job has a rollout's trial start.

use muster_state::maintenance::record::RolloutOptions;

use super::configuration::{configured, with_verbosity};
use super::*;

/// Returns the nodes whose open job has a trial start.
fn hosts(fleet: &Fleet) -> Vec<NodeId> {
    let jobs = fleet.world.state.nodes.values().flat_map(|node| node.open_jobs());
    jobs.filter(|job| job.has_trial_start()).map(|job| job.node.clone()).collect()
}

fn stop_scheduler(fleet: &mut Fleet, machine: u8) {
    fleet.send_hello(&id(machine), OLD, |hello| hello.preflight.stopped_pods = vec!["kube-scheduler".to_owned()]);
}

#[test]
fn first_connected_control_plane_has_the_trial_start_while_the_others_download() {
    for (disconnected, host) in [(None, 1), (Some(1), 2)] {
        let mut fleet = Fleet::new();
        disconnected.into_iter().for_each(|machine| fleet.disconnect(&id(machine)));
        fleet.world.done(upgrade(&[NEW]));
        fleet.run_to(&id(host), JobKind::PrepareUpdate);
        assert_eq!(hosts(&fleet), [id(host)]);
        assert!([3, 4].iter().all(|machine| fleet.world.node(&id(*machine)).maintenance_job().is_some()));
    }
}

#[test]
fn option_replaces_the_job_whose_trial_start_runs() {
    let mut fleet = Fleet::new();
    fleet.world.done(upgrade(&[NEW]));
    let first = fleet.run_to(&id(1), JobKind::PrepareUpdate);
    fleet.world.done(upgrade(&[NEW]));
    assert_eq!(hosts(&fleet), [id(1)], "a repeated request changes nothing");

    let options = RolloutOptions { no_trial_start: true, ..RolloutOptions::default() };
    fleet.world.done(StartRollout { options, ..upgrade(&[NEW]) });
    let second = fleet.run_to(&id(1), JobKind::PrepareUpdate);
    assert!(second.id != first.id && hosts(&fleet).is_empty());
}

#[test]
fn rollout_that_may_repair_a_control_plane_has_no_trial_start() {
    let mut fleet = configured();
    stop_scheduler(&mut fleet, 2);
    fleet.roll_out(&[with_verbosity(3)]);
    fleet.run_to(&id(1), JobKind::PrepareUpdate);
    assert!(hosts(&fleet).is_empty());
}

#[test]
fn repair_does_not_wait_for_a_trial_start_on_its_machine() {
    let mut fleet = configured();
    fleet.roll_out(&[with_verbosity(3)]);
    fleet.run_to(&id(1), JobKind::PrepareUpdate);
    assert_eq!(hosts(&fleet), [id(1)]);

    stop_scheduler(&mut fleet, 1);
    fleet.world.now_ms += 30_000;
    let options = RolloutOptions { overwrite_drift: true, ..RolloutOptions::default() };
    fleet.world.done(StartRollout { options, ..upgrade(&[]) });
    fleet.advance();
    assert_eq!(fleet.world.node(&id(1)).maintenance_job().map(|job| job.kind), Some(JobKind::RepairControlPlane));
}
