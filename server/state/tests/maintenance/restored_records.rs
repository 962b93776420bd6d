//! Tests of maintenance with records that are older than the cluster.

use muster_state::{
    Command, Digest,
    command::{LockNode, RecordBackupSchedule, RemoveNode, RevokeToken, RevokeUser},
    maintenance::record::{CordonCheck, Restored},
    record::{BackupSchedule, UserRole},
};

use super::configuration::{configured, with_max_pods, with_verbosity};
use super::*;

fn report_later_generation(fleet: &mut Fleet, machine: u8) {
    fleet.send_hello(&id(machine), OLD, |RecordHello { preflight, .. }| {
        (preflight.generation, preflight.kubelet_digest) = (9, "later".into());
    });
}

#[test]
fn node_that_is_ahead_of_the_records_blocks_every_rollout_until_a_later_generation_is_applied() {
    let mut fleet = configured();
    report_later_generation(&mut fleet, 1);
    fleet.run();
    assert_eq!((fleet.reason().as_str(), fleet.take_jobs()), ("NodesAhead", vec![]));
    assert!(fleet.world.state.why_control_planes_wait(fleet.cluster()).is_some());
    let mut update = fleet.update(&[with_verbosity(2)]);
    for refusal in [fleet.world.apply(upgrade(&[NEW])).unwrap_err(), fleet.world.apply(update.clone()).unwrap_err()] {
        assert!(refusal.to_string().contains("the backup is older than the cluster"), "{refusal}");
    }
    update.generations[0].number = 10;
    fleet.world.done(update);
    fleet.run();
    assert_eq!(fleet.reason(), "Applied");
}

#[test]
fn running_rollout_stops_when_a_node_turns_out_to_be_ahead() {
    let mut fleet = configured();
    fleet.roll_out(&[with_max_pods("workers", 50)]);
    report_later_generation(&mut fleet, 5);
    fleet.run();
    assert_eq!((fleet.waits(), fleet.take_jobs()), (vec![Wait::NodeAhead], vec![]));
}

#[test]
fn upgrade_from_a_backup_leaves_nodes_alone_that_run_a_later_version() {
    let mut fleet = Fleet::new();
    fleet.world.done(upgrade(&[NEW]));
    let job = fleet.run_to(&id(1), JobKind::UpdateControlPlane);
    fleet.execute(&job);
    for machine in 1..=3 {
        fleet.send_hello(&id(machine), "v1.38.0", |hello| hello.preflight.api_server_version = "v1.38.0".into());
        fleet.api_server_reports(&id(machine), "v1.38.0");
    }
    fleet.run();
    assert_eq!(
        (fleet.jobs(JobKind::UpdateControlPlane), fleet.jobs(JobKind::UpdateKubelet)),
        (vec![id(1)], vec![id(4), id(5)])
    );
}

#[test]
fn cordons_and_records_agree_again_after_either_was_restored() {
    for (restored, expected) in [
        (Restored::Cluster, [Some(Step::Draining), Some(Step::Uncordoning)]),
        (Restored::Records, [None, Some(Step::Held)]),
    ] {
        let mut fleet = Fleet::new();
        fleet.world.done(ask(NodeAction::Drain, &id(4)));
        fleet.run();
        let check = CordonCheck { restored, since_ms: fleet.world.now_ms };
        fleet.world.state.clusters.get_mut(&"c1".into()).unwrap().maintenance.cordon_check = Some(check);
        assert!(fleet.due().0);
        let mut sync = fleet.sync();
        sync.result.as_mut().unwrap().cordoned_by_muster = vec![fleet.world.node(&id(5)).label()];
        fleet.world.done(RecordDrain { started_ms: check.since_ms - 1, ..sync.clone() });
        assert_eq!([4, 5].map(|it| fleet.step(&id(it))), [Some(Step::Held), None], "that list is too old");
        fleet.world.done(sync);
        assert_eq!([4, 5].map(|it| fleet.step(&id(it))), expected);
    }
}

#[test]
fn rollout_requests_a_backup_when_it_completes_fails_or_is_cancelled() {
    let mut fleet = configured();
    fleet.world.done(world::record_server(1));
    let schedule = Some(BackupSchedule { settings: Digest([1; 32]), interval_ms: 3_600_000 });
    fleet.world.done(RecordBackupSchedule { server: 1, schedule });
    fleet.roll_out(&[with_verbosity(2)]);
    fleet.run();
    assert_eq!(fleet.world.state.backups.requested, 1);
    fleet.roll_out(&[with_verbosity(3)]);
    let job = fleet.run_to(&id(2), JobKind::UpdateControlPlane);
    fleet.end(&job, failed("unknown flag"));
    assert_eq!(fleet.world.state.backups.requested, 2);
    fleet.world.done(muster_state::testing::cancellation(&fleet.world.state, &"c1".into()));
    assert_eq!(fleet.world.state.backups.requested, 3);
}

#[test]
fn withdrawal_of_access_requests_a_backup_unless_the_machine_had_none() {
    let mut fleet = configured();
    fleet.world.done(world::record_server(1));
    let schedule = Some(BackupSchedule { settings: Digest([1; 32]), interval_ms: 3_600_000 });
    fleet.world.done(RecordBackupSchedule { server: 1, schedule });
    fleet.world.done(crate::users::add("root", 70, UserRole::Admin));
    fleet.world.done(crate::users::add("ann", 71, UserRole::Viewer));
    let (token, _) = fleet.world.token("spare1", "workers", None, 1);
    let pending = fleet.world.pending(30);
    let lock = |node| Command::from(LockNode { node, reason: String::new() });
    let remove = |node| Command::from(RemoveNode { node, reason: String::new(), force: false });
    for (command, backups) in [
        (lock(id(4)), 1),
        (lock(id(4)), 0),
        (remove(id(5)), 1),
        (RevokeToken { id: token }.into(), 1),
        (RevokeUser { name: "ann".into(), with_all_but: None }.into(), 1),
        (lock(pending.clone()), 0),
        (remove(pending), 0),
    ] {
        let before = fleet.world.state.backups.requested;
        fleet.world.done(command.clone());
        assert_eq!(fleet.world.state.backups.requested - before, backups, "{command:?}");
    }
}
