//! Tests of drains and reboots, including diskless machines.

use muster_model::{enums::Reboot, facts::Finding, maintenance::drain::REBOOT_REQUIRED};
use muster_state::{
    command::{ApproveNode, Enrol, RemoveNode},
    facts::Facts,
    limits,
    record::VerifiedDeviceKey,
};

use super::*;

fn reboot_from(boot_id: &str) -> JobArgument {
    JobArgument::Reboot { boot_id: boot_id.into(), undrained: None }
}

#[test]
fn manually_drained_node_counts_towards_max_unavailable_until_it_is_uncordoned() {
    let mut fleet = Fleet::new();
    fleet.world.done(ask(NodeAction::Drain, &id(4)));
    fleet.run();
    fleet.world.done(MaintainNodes { nodes: [id(4), id(5)].into(), ..ask(NodeAction::Reboot, &id(4)) });
    fleet.run();
    assert_eq!((fleet.jobs(JobKind::Reboot), fleet.step(&id(4))), (vec![id(4)], Some(Step::Held)));
    assert_eq!(fleet.waits(), [Wait::Budget(1)]);
    fleet.world.done(ask(NodeAction::Uncordon, &id(4)));
    fleet.run();
    assert_eq!((fleet.jobs(JobKind::Reboot).len(), fleet.step(&id(4)), fleet.step(&id(5))), (2, None, None));
}

#[test]
fn drain_result_is_ignored_for_nodes_that_were_not_part_of_that_drain() {
    let mut fleet = Fleet::new();
    fleet.world.done(MaintainNodes { now: true, ..ask(NodeAction::Reboot, &id(4)) });
    fleet.begin_cycle(&id(4));
    let sync = fleet.sync();
    fleet.world.done(MaintainNodes { now: true, ..ask(NodeAction::Reboot, &id(5)) });
    fleet.advance();
    let other = PodsLeft { node: fleet.world.node(&id(5)).label(), ..PodsLeft::default() };
    let found = Drained { nodes: vec![other], not_ready: vec!["stranger".into()], ..Drained::default() };
    fleet.world.done(RecordDrain { result: Ok(found), ..sync });
    assert_eq!([4, 5].map(|it| fleet.step(&id(it))), [Some(Step::Draining); 2]);
    assert!(fleet.cluster().maintenance.unavailable.is_empty());
}

#[test]
fn failed_drain_or_cluster_inspection_is_retried_with_backoff() {
    let mut fleet = Fleet::new();
    fleet.world.done(ask(NodeAction::Reboot, &id(4)));
    fleet.begin_cycle(&id(4));
    assert!(fleet.due().0);
    fleet.world.done(RecordDrain { result: Err("403".into()), ..fleet.sync() });
    assert_eq!(
        (fleet.cluster().maintenance.problem.to_string().as_str(), fleet.due().0),
        ("the drain will be retried: 403", false)
    );
    fleet.world.done(RecordInspection { result: Err("timeout".into()), ..fleet.inspection() });
    let record = &fleet.cluster().maintenance;
    assert_eq!((record.failures, record.failed_ms, record.inspection_ms), (2, fleet.world.now_ms, 0));
    assert_eq!(fleet.step(&id(4)), Some(Step::Draining));
    fleet.run();
    assert_eq!(
        (fleet.cluster().maintenance.problem.to_string().as_str(), fleet.jobs(JobKind::Reboot)),
        ("", vec![id(4)])
    );
}

#[test]
fn outdated_drain_result_does_not_mark_a_node_as_drained() {
    let mut fleet = Fleet::new();
    fleet.world.done(ask(NodeAction::Drain, &id(4)));
    fleet.begin_cycle(&id(4));
    let early = fleet.sync();
    fleet.world.done(ask(NodeAction::Uncordon, &id(4)));
    fleet.run();
    fleet.world.done(ask(NodeAction::Reboot, &id(4)));
    fleet.begin_cycle(&id(4));
    fleet.world.done(early.clone());
    assert_eq!(fleet.step(&id(4)), Some(Step::Draining));
    fleet.world.done(RecordDrain { started_ms: fleet.world.now_ms, ..early });
    assert_eq!(fleet.step(&id(4)), Some(Step::Drained));
}

#[test]
fn readiness_observed_before_a_reboot_does_not_count_as_readiness_after_it() {
    let mut fleet = Fleet::new();
    fleet.world.done(ask(NodeAction::Reboot, &id(4)));
    let job = fleet.run_to(&id(4), JobKind::Reboot);
    let early = fleet.sync();
    fleet.world.now_ms += 1_000;
    fleet.execute(&job);
    fleet.world.done(early);
    fleet.advance();
    assert_eq!(fleet.step(&id(4)), Some(Step::Returning));
    fleet.run();
    assert_eq!(fleet.step(&id(4)), None);
}

#[test]
fn next_control_plane_is_not_rebooted_until_all_etcd_members_are_healthy() {
    let mut fleet = Fleet::new();
    fleet.world.done(MaintainNodes { nodes: [id(1), id(2)].into(), now: true, ..ask(NodeAction::Reboot, &id(1)) });
    fleet.etcd[0] = "";
    fleet.run();
    assert_eq!((fleet.jobs(JobKind::Reboot), fleet.step(&id(1))), (vec![id(1)], Some(Step::Returning)));
    assert!(fleet.world.state.etcd_join_blocker(&"c1".into(), fleet.world.node(&id(3))).is_some());
    fleet.etcd[0] = "3.7.0";
    fleet.run();
    assert_eq!((fleet.jobs(JobKind::Reboot), fleet.waits()), (vec![id(1), id(2)], vec![]));
}

#[test]
fn node_that_keeps_requiring_a_reboot_is_rebooted_at_most_every_12_hours() {
    let mut fleet = Fleet::new();
    let finding = Finding { check: REBOOT_REQUIRED.into(), message: String::new(), fatal: false, ..Finding::default() };
    fleet.send_hello(&id(4), OLD, |hello| hello.preflight.findings.push(finding));
    fleet.run();
    assert_eq!(fleet.done, []);
    fleet.configure(|spec| spec.pools[1].reboot = Reboot::WhenRequired);
    for reboots in [1, 2, 2] {
        fleet.run();
        assert_eq!(fleet.jobs(JobKind::Reboot).len(), reboots);
        fleet.world.now_ms += 12 * 3_600_000 / reboots as u64;
    }
}

#[test]
fn upgrade_of_a_diskless_node_fails_if_the_node_reboots_into_the_old_version() {
    let mut fleet = Fleet::new();
    fleet.send_hello(&id(4), OLD, |hello| hello.facts.ephemeral_state = true);
    fleet.world.done(upgrade(&[NEW, "v1.38.1"]));
    fleet.run();
    let own: Vec<_> = fleet.done.iter().filter(|(node, ..)| *node == id(4)).collect();
    assert_eq!(own, [&(id(4), JobKind::Reboot, reboot_from("boot-1"))]);
    let failure = fleet.world.node(&id(4)).maintenance.failure.clone().unwrap();
    assert!(
        failure.to_string().contains("rebooted with kubelet v1.36.2") && failure.to_string().contains("v1.38.1"),
        "{failure}"
    );
    fleet.send_hello(&id(4), OLD, |hello| hello.boot_id = "boot-2".into());
    fleet.world.done(RetryNode { node: id(4), automatic: false });
    let job = fleet.run_to(&id(4), JobKind::Reboot);
    assert_eq!(job.input, JobInput::Maintenance(reboot_from("boot-2")));
    fleet.send_hello(&id(4), "v1.38.1", |hello| hello.boot_id = "boot-3".into());
    fleet.run();
    assert_eq!((fleet.cluster().maintenance.running(), fleet.step(&id(4))), (None, None));
}

#[test]
fn diskless_node_that_enrols_again_after_a_planned_reboot_is_not_rebooted_a_second_time() {
    let mut fleet = Fleet::new();
    fleet.send_hello(&id(4), OLD, |hello| hello.facts.ephemeral_state = true);
    fleet.world.done(ask(NodeAction::Reboot, &id(4)));
    fleet.run_to(&id(4), JobKind::Reboot);
    let name = fleet.world.node(&id(4)).placement().map(|place| place.name.clone());
    fleet.world.done(RemoveNode { node: id(4), reason: String::new(), force: false });
    crate::operations::assert_failed(&fleet.world, muster_state::operation::Kind::Reboot, "its record was dropped");
    let back = fleet.world.pending(8);
    fleet.world.done(ApproveNode { name, pool: Some("workers".into()), ..fleet.world.approval(&back) });
    fleet.world.settle();
    fleet.send_hello(&back, OLD, |hello| (hello.boot_id, hello.facts.ephemeral_state) = ("boot-2".into(), true));
    fleet.run();
    // Given the previous boot ID, the agent only reports that it has already rebooted.
    assert_eq!(fleet.done, [(back.clone(), JobKind::Reboot, reboot_from("boot-1"))]);
    assert!(fleet.step(&back).is_none() && fleet.world.node(&back).maintenance.last.is_some());
}

#[test]
fn dead_etcd_member_that_matches_no_node_blocks_a_control_plane_reboot() {
    let mut fleet = Fleet::new();
    fleet.world.done(RemoveNode { node: id(1), reason: String::new(), force: false });
    fleet.etcd[0] = "";
    fleet.world.done(ask(NodeAction::Reboot, &id(2)));
    fleet.run();
    assert_eq!((fleet.waits(), fleet.done.len()), (vec![Wait::Etcd], 0));
    fleet.etcd = ["3.7.0", "", "3.7.0"];
    let job = fleet.run_to(&id(2), JobKind::Reboot);
    fleet.execute(&job);
    let urgent = fleet.world.state.job_blocker(
        fleet.world.node(&id(3)),
        JobKind::RenewCertificates,
        &[muster_state::disruption::Override::Expired],
        fleet.world.now_ms,
    );
    assert!(urgent.is_some(), "its agent is back, and its etcd is not");
}

#[test]
fn reboot_retry_does_not_deadlock_with_control_plane_join() {
    let mut fleet = Fleet::new();
    fleet.world.done(ask(NodeAction::Reboot, &id(1)));
    let job = fleet.run_to(&id(1), JobKind::Reboot);
    fleet.end(&job, failed("no systemctl"));
    let fourth = fleet.world.control_plane(7, "cp4");
    fleet.world.advance_to(&fourth, JobKind::JoinPrepare);
    fleet.world.done(RetryNode { node: id(1), automatic: false });
    fleet.run_to(&id(1), JobKind::Reboot);
}

#[test]
fn node_cordoned_outside_muster_counts_towards_max_unavailable() {
    for cordon_before_drain in [true, false] {
        let mut fleet = Fleet::new();
        let name = fleet.world.node(&id(4)).label();
        fleet.world.done(MaintainNodes { now: true, ..ask(NodeAction::Reboot, &id(4)) });
        if !cordon_before_drain {
            fleet.run_to(&id(4), JobKind::Reboot);
        }
        fleet.cordoned = vec![name];
        fleet.run();
        assert_eq!((fleet.jobs(JobKind::Reboot), fleet.step(&id(4))), (vec![id(4)], None));
        fleet.world.done(ask(NodeAction::Reboot, &id(5)));
        fleet.run();
        assert_eq!(fleet.waits(), [Wait::Budget(1)]);
    }
}

#[test]
fn reboot_does_not_complete_while_node_stays_not_ready() {
    let mut fleet = Fleet::new();
    fleet.not_ready = vec![fleet.world.node(&id(4)).label()];
    fleet.world.done(ask(NodeAction::Reboot, &id(4)));
    fleet.run();
    assert_eq!(fleet.step(&id(4)), Some(Step::Returning));
}

#[test]
fn node_not_ready_after_reboot_stays_cordoned() {
    let mut fleet = Fleet::new();
    fleet.world.done(ask(NodeAction::Reboot, &id(4)));
    fleet.run_to(&id(4), JobKind::Reboot);
    fleet.not_ready = vec![fleet.world.node(&id(4)).label()];
    fleet.run();
    assert_eq!(fleet.step(&id(4)), Some(Step::Returning));
    fleet.not_ready.clear();
    fleet.world.now_ms += 60_000;
    fleet.run();
    assert_eq!(fleet.step(&id(4)), None);
}

#[test]
fn user_can_cancel_an_automatic_reboot_and_skip_a_worker_that_is_stuck_rebooting() {
    let mut fleet = Fleet::new();
    fleet.configure(|spec| spec.pools[1].reboot = Reboot::WhenRequired);
    let finding = Finding { check: REBOOT_REQUIRED.into(), message: String::new(), fatal: false, ..Finding::default() };
    fleet.send_hello(&id(5), OLD, |hello| hello.preflight.findings.push(finding));
    fleet.begin_cycle(&id(5));
    fleet.world.done(ask(NodeAction::Uncordon, &id(5)));
    fleet.world.done(ask(NodeAction::Reboot, &id(4)));
    fleet.run_to(&id(4), JobKind::Reboot);
    fleet.disconnect(&id(4));
    fleet.world.done(upgrade(&[NEW]));
    fleet.world.done(ask(NodeAction::Skip, &id(4)));
    fleet.run();
    assert_eq!((fleet.cluster().maintenance.running(), fleet.waits()), (None, vec![]));
    assert_eq!((fleet.jobs(JobKind::Reboot), fleet.step(&id(4))), (vec![], Some(Step::Held)));
}

#[test]
fn node_is_drained_again_if_its_reboot_does_not_start_soon_after_the_drain() {
    let mut fleet = Fleet::new();
    fleet.world.done(MaintainNodes { now: true, ..ask(NodeAction::Reboot, &id(4)) });
    fleet.begin_cycle(&id(4));
    fleet.run_leader_work();
    assert_eq!(fleet.step(&id(4)), Some(Step::Drained));
    fleet.world.now_ms += 61_000;
    fleet.advance();
    assert_eq!(fleet.step(&id(4)), Some(Step::Draining));
}

#[test]
fn restore_from_backup_pauses_running_maintenance() {
    let mut fleet = Fleet::new();
    fleet.world.done(upgrade(&[NEW]));
    fleet.run_to(&id(1), JobKind::UpdateKubelet);
    crate::restoring::restore(&mut fleet.world);
    let cycles = fleet.world.state.nodes.values().filter_map(|node| node.maintenance.cycle.as_ref());
    assert_eq!(cycles.map(|cycle| cycle.step).collect::<Vec<_>>(), [Step::Held; 2]);
    assert!(fleet.cluster().maintenance.paused);
}

/// Returns the enrolment of machine 9 (diskless, with a TPM) after a boot, with new keys derived
/// from `keys`.
fn boot(keys: u8) -> Enrol {
    let device_key = Some(VerifiedDeviceKey { key: world::digest(200), in_firmware: false });
    Enrol { facts: Facts { ephemeral_state: true, ..world::facts(9) }, device_key, ..world::enrol(keys, None) }
}

fn with_device_key() -> (Fleet, NodeId) {
    let mut fleet = Fleet::new();
    let token = Some(fleet.world.token("t-pool", "workers", None, 1));
    let worker = fleet.world.done(Enrol { token, ..boot(9) }).node;
    fleet.world.settle();
    fleet.send_hello(&worker, OLD, |_| {});
    (fleet, worker)
}

fn boots_again(fleet: &mut Fleet, worker: &NodeId) {
    fleet.disconnect(worker);
    fleet.world.now_ms += limits::RETURN_AFTER_MS;
    assert_eq!(fleet.world.done(boot(20)).node, *worker);
}

#[test]
fn diskless_worker_with_a_device_key_is_upgraded_with_a_single_reboot() {
    let (mut fleet, worker) = with_device_key();
    fleet.world.done(upgrade(&[NEW]));
    let job = fleet.run_to(&worker, JobKind::Reboot);
    boots_again(&mut fleet, &worker);
    fleet.run();
    assert_eq!(fleet.step(&worker), Some(Step::Working));
    fleet.send_hello(&worker, NEW, |hello| hello.boot_id = "boot-2".into());
    fleet.world.advance_to(&worker, JobKind::WaitReady);
    // The agent's boot ID differs from the job's, so it only reports completion.
    assert_eq!(fleet.world.node(&worker).maintenance_job().map(|it| &it.input), Some(&job.input));
    fleet.run();
    assert_eq!(fleet.step(&worker), Some(Step::Returning), "it is not Ready yet");
    fleet.world.settle();
    fleet.run();
    assert_eq!((fleet.cluster().maintenance.running(), fleet.step(&worker)), (None, None));
    assert_eq!(fleet.jobs(JobKind::Reboot), [worker]);
}

#[test]
fn upgrade_waits_for_a_worker_that_is_rejoining_after_a_reboot() {
    let (mut fleet, worker) = with_device_key();
    boots_again(&mut fleet, &worker);
    fleet.world.done(upgrade(&[NEW]));
    fleet.run();
    assert!(fleet.waits().contains(&Wait::Budget(1)), "{:?}", fleet.waits());
    fleet.configure(|spec| spec.pools[1].max_unavailable = json!(2));
    fleet.run();
    assert!(matches!(fleet.waits()[..], [Wait::Unable(_)]), "{:?}", fleet.waits());
}
