//! Tests of repairing and rebooting control planes that are down.

use muster_model::{configuration::difference::Difference, job::UndrainedReboot};
use muster_state::{maintenance::record::RolloutOptions, record::LinkCondition};

use super::configuration::{configured, with_verbosity};
use super::*;
use crate::conditions::link;
use JobKind::{Reboot, RepairControlPlane, UpdateControlPlane};

fn stop(fleet: &mut Fleet, machines: &[u8], pods: &[&str]) {
    for machine in machines {
        fleet.send_hello(&id(*machine), OLD, |it| {
            it.preflight.stopped_pods = pods.iter().map(|it| (*it).into()).collect()
        });
    }
}

fn without_api() -> Fleet {
    let mut fleet = configured();
    stop(&mut fleet, &[1, 2, 3], &["kube-apiserver"]);
    let members = ["cp1", "cp2", "cp3"].map(|name| world::driver::member(name, false));
    fleet.world.done(world::driver::observe_etcd(&fleet.world.state, &"c1".into(), members.into()));
    fleet.world.done(link(LinkCondition::Unreachable, "refused"));
    fleet
}

fn open_jobs(fleet: &Fleet) -> Vec<Job> {
    fleet.world.state.nodes.values().filter_map(|node| node.maintenance_job()).cloned().collect()
}

#[test]
fn overwriting_drift_repairs_every_stopped_control_plane_one_at_a_time_without_the_api() {
    let mut fleet = without_api();
    let options = RolloutOptions { overwrite_drift: true, ..RolloutOptions::default() };
    fleet.world.done(steer(MaintenanceAction::Pause));
    fleet.world.done(StartRollout { options, ..upgrade(&[]) });
    fleet.advance();
    assert_eq!((open_jobs(&fleet), fleet.waits()), (vec![], vec![Wait::Paused]));
    fleet.world.done(steer(MaintenanceAction::Resume));
    fleet.world.state.clusters.get_mut(&"c1".into()).unwrap().maintenance.gate.restarted_ms = fleet.world.now_ms;
    fleet.advance();
    assert_eq!(open_jobs(&fleet), [], "no job that needs the API starts while a restart may explain the outage");
    fleet.world.now_ms += 30_000;
    for machine in 1..=3 {
        fleet.advance();
        fleet.advance();
        let [job] = &open_jobs(&fleet)[..] else { panic!("{:?}", fleet.waits()) };
        assert_eq!((&job.node, job.kind), (&id(machine), RepairControlPlane));
        fleet.end(job, done(None));
    }
    fleet.advance();
    assert_eq!(open_jobs(&fleet), [], "a repair that did not help is not repeated");
}

#[test]
fn repeating_the_request_repairs_a_control_plane_whose_job_has_failed() {
    let mut fleet = without_api();
    let request =
        StartRollout { options: RolloutOptions { overwrite_drift: true, ..Default::default() }, ..upgrade(&[]) };
    for _ in 0..2 {
        fleet.world.done(request.clone());
        let job = fleet.run_until(|job| job.node == id(1) && job.kind == RepairControlPlane).unwrap();
        fleet.end(&job, failed("no space"));
        fleet.world.now_ms += 30_000;
    }
}

#[test]
fn edited_control_plane_is_repaired_before_its_agent_reports_the_outage() {
    let mut fleet = configured();
    fleet.world.done(link(LinkCondition::Connected, ""));
    fleet.send_hello(&id(1), OLD, |it| it.preflight.drift = vec![Difference::of_file("/etc/kubernetes/audit.yaml")]);
    assert!(!fleet.world.node(&id(1)).may_need_repair(fleet.cluster()));
    fleet.world.done(link(LinkCondition::Unreachable, "refused"));
    assert_eq!([1, 2].map(|it| fleet.world.node(&id(it)).may_need_repair(fleet.cluster())), [true, false]);
}

#[test]
fn component_that_is_stopped_on_two_control_planes_does_not_block_their_updates() {
    let mut fleet = configured();
    stop(&mut fleet, &[1, 2], &["kube-scheduler"]);
    fleet.roll_out(&[with_verbosity(2)]);
    fleet.run();
    assert_eq!(fleet.jobs(UpdateControlPlane), [1, 2, 3].map(id));

    stop(&mut fleet, &[2], &["kube-scheduler"]);
    let blocker = fleet.world.state.job_blocker(fleet.world.node(&id(1)), UpdateControlPlane, &[], fleet.world.now_ms);
    assert!(blocker.is_some(), "a healthy control plane still waits");
}

#[test]
fn control_plane_reboots_without_a_drain_while_the_api_is_down_if_etcd_keeps_quorum_or_it_is_forced() {
    let argument = |fleet: &mut Fleet, request: MaintainNodes| {
        fleet.world.apply(request).map_err(|refusal| refusal.to_string())?;
        fleet.advance();
        let [job] = &open_jobs(fleet)[..] else { panic!("{:?}", fleet.waits()) };
        let (Reboot, JobArgument::Reboot { undrained: Some(mode), .. }) = (job.kind, job.argument()) else {
            panic!("{job:?}")
        };
        Ok::<_, String>(*mode)
    };
    let reboot = || ask(NodeAction::Reboot, &id(1));
    assert_eq!(argument(&mut without_api(), reboot()).unwrap(), UndrainedReboot::KeepQuorum);

    let degraded = || {
        let mut fleet = without_api();
        let view = fleet.world.state.clusters.get_mut(&"c1".into()).unwrap().etcd.as_mut().unwrap();
        view.members.iter_mut().filter(|it| it.member.name == "cp3").for_each(|it| it.healthy = false);
        fleet
    };
    let mut fleet = degraded();
    assert!(argument(&mut fleet, reboot()).unwrap_err().contains("--allow-quorum-loss"));
    let drain = DrainOptions { force: Some(true), ..DrainOptions::default() };
    assert!(argument(&mut fleet, MaintainNodes { drain, ..reboot() }).unwrap_err().contains("--allow-quorum-loss"));
    let allowed = MaintainNodes { allows_quorum_loss: true, ..reboot() };
    assert_eq!(argument(&mut fleet, allowed).unwrap(), UndrainedReboot::Force);

    let mut fleet = degraded();
    stop(&mut fleet, &[1], &["etcd", "kube-apiserver"]);
    assert_eq!(argument(&mut fleet, reboot()).unwrap(), UndrainedReboot::KeepQuorum, "its member is not running");
}

#[test]
fn control_plane_is_not_rebooted_without_a_drain_if_only_the_leader_cannot_reach_the_api() {
    let mut fleet = without_api();
    stop(&mut fleet, &[3], &[]);
    fleet.world.done(MaintainNodes { now: true, ..ask(NodeAction::Reboot, &id(1)) });
    fleet.advance();
    assert_eq!(open_jobs(&fleet), []);
}

fn with_changed_data() -> Fleet {
    let mut fleet = configured();
    let members = ["cp1", "cp2", "cp3"].map(|name| world::driver::member(name, false));
    fleet.world.done(world::driver::observe_etcd(&fleet.world.state, &"c1".into(), members.into()));
    for data in [("uid", "e1", 1_000), ("new", "e1", 381)] {
        fleet.world.done(crate::etcd_data::probe(&fleet.world, data));
    }
    fleet
}

#[test]
fn only_a_control_plane_is_rebooted_while_etcd_holds_other_data_and_no_node_is_drained() {
    let mut fleet = with_changed_data();
    fleet.world.done(MaintainNodes { now: true, ..ask(NodeAction::Reboot, &id(4)) });
    fleet.world.done(ask(NodeAction::Reboot, &id(1)));
    fleet.advance();
    let [job] = &open_jobs(&fleet)[..] else { panic!("{:?}", fleet.waits()) };
    assert!(job.node == id(1) && matches!(job.argument(), JobArgument::Reboot { undrained: Some(_), .. }), "{job:?}");
    fleet.run();
    assert_eq!(crate::operations::outcome(&fleet.world, muster_state::operation::Kind::Reboot), "Succeeded");
    assert_eq!((fleet.jobs(Reboot), fleet.step(&id(4)), fleet.due().0), (vec![id(1)], None, false));

    fleet.world.done(muster_state::command::AcceptEtcdData { cluster: "c1".into() });
    fleet.run();
    assert_eq!((fleet.jobs(Reboot), fleet.step(&id(1))), (vec![id(1), id(4)], None));
}

#[test]
fn control_plane_is_repaired_while_etcd_holds_other_data_unless_a_user_has_paused_the_cluster() {
    for (is_paused, repaired) in [(false, vec![id(2)]), (true, vec![])] {
        let mut fleet = with_changed_data();
        stop(&mut fleet, &[2], &["kube-apiserver"]);
        if is_paused {
            fleet.world.done(steer(MaintenanceAction::Pause));
        }
        let options = RolloutOptions { overwrite_drift: true, ..RolloutOptions::default() };
        fleet.world.done(StartRollout { options, ..upgrade(&[]) });
        fleet.run();
        assert_eq!((fleet.done.len(), fleet.jobs(RepairControlPlane)), (repaired.len(), repaired));
    }
}
