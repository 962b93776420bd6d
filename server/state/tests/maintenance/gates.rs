//! Tests of the health gates and the drain options.

use muster_model::maintenance::{gates::DaemonPod, seconds::Seconds};
use muster_state::command::AcceptEtcdData;

use super::*;

fn reboot(machines: &[u8]) -> MaintainNodes {
    MaintainNodes { nodes: machines.iter().copied().map(id).collect(), ..ask(NodeAction::Reboot, &id(1)) }
}

fn with_timeout(seconds: u32) -> DrainOptions {
    DrainOptions { timeout: Some(Seconds(seconds)), ..DrainOptions::default() }
}

#[test]
fn next_node_reboots_only_after_the_pods_of_the_previous_node_are_ready_and_the_delay_has_passed() {
    let mut fleet = Fleet { unready_pod: Some("storage/disk".into()), ..Fleet::new() };
    fleet.configure(|spec| spec.pools[1].health_gate.delay = Seconds(120));
    fleet.world.done(reboot(&[4, 5]));
    fleet.run();
    let [first] = &fleet.jobs(JobKind::Reboot)[..] else { panic!("{:?}", fleet.done) };
    let waits_for = |fleet: &Fleet| fleet.world.node(first).maintenance.cycle.as_ref().unwrap().waits_for.to_string();
    assert!(waits_for(&fleet).ends_with("storage/disk") && fleet.waits().contains(&Wait::Budget(1)));
    fleet.world.now_ms += 600_000;
    fleet.unready_pod = None;
    fleet.run();
    assert!(waits_for(&fleet).contains("delay of 2m"), "the delay starts when the Pods are Ready");
    fleet.world.now_ms += 120_000;
    fleet.run();
    assert_eq!((fleet.step(first), fleet.jobs(JobKind::Reboot).len()), (None, 2));
}

#[test]
fn uncordoning_or_skipping_a_rebooted_node_stops_waiting_for_its_pods_to_become_ready() {
    for action in [NodeAction::Uncordon, NodeAction::Skip] {
        let mut fleet = Fleet { unready_pod: Some("storage/disk".into()), ..Fleet::new() };
        fleet.world.done(reboot(&[4]));
        fleet.run();
        assert_eq!(fleet.step(&id(4)), Some(Step::Verifying));
        fleet.world.done(ask(action, &id(4)));
        fleet.run();
        assert_eq!(fleet.step(&id(4)), None);
    }
}

#[test]
fn health_check_after_a_reboot_covers_only_daemon_set_pods_that_were_ready_before_the_drain() {
    let mut fleet = Fleet { has_budget: true, unready_pod: Some("ns/a".into()), ..Fleet::new() };
    let pod = |set: &str, container: &str, is_ready| DaemonPod {
        daemon_set: set.into(),
        container: container.into(),
        is_ready,
    };
    fleet.world.done(reboot(&[4]));
    fleet.begin_cycle(&id(4));
    for daemons in
        [[pod("ns/a", "1", true), pod("ns/b", "1", false)], [pod("ns/a", "2", false), pod("ns/b", "2", true)]]
    {
        let mut sync = fleet.sync();
        sync.result.as_mut().unwrap().nodes[0].daemons = Some(daemons.into());
        fleet.world.done(sync);
        fleet.world.now_ms += 1_000;
    }
    fleet.has_budget = false;
    fleet.run();
    fleet.world.now_ms += 60_000;
    let check = fleet.sync().sync.verify.remove(0);
    assert_eq!((check.daemons, check.has_rebooted), (Some(vec![pod("ns/a", "2", true)]), true));
}

#[test]
fn next_control_plane_is_upgraded_only_after_the_leader_election_leases_have_been_renewed() {
    let mut fleet = Fleet::new();
    fleet.world.done(upgrade(&[NEW]));
    for lease in [Lease::Held("before-the-restart".into()), Lease::Free] {
        fleet.lease = Some(lease);
        fleet.run();
        assert_eq!((fleet.jobs(JobKind::UpdateControlPlane), fleet.waits()), (vec![id(1)], vec![Wait::Leases]));
    }
    fleet.lease = Some(Lease::NotUsed);
    fleet.run();
    assert_eq!(fleet.cluster().maintenance.running(), None, "{:?}", fleet.waits());
}

#[test]
fn unhealthy_addon_blocks_a_drain_unless_the_drain_is_urgent_or_the_addon_is_failing_on_that_node() {
    let mut fleet = Fleet::new();
    fleet.addons = Some(AddonProblem { message: "kube-proxy".into(), ..AddonProblem::default() });
    fleet.world.done(upgrade(&[NEW]));
    fleet.run();
    assert_eq!((fleet.jobs(JobKind::UpdateKubelet), fleet.waits()), (vec![], vec![Wait::Addons]));
    fleet.world.done(MaintainNodes { now: true, ..ask(NodeAction::Drain, &id(1)) });
    fleet.addons = Some(AddonProblem {
        message: "kube-proxy".into(),
        node: fleet.world.node(&id(5)).label(),
        ..AddonProblem::default()
    });
    fleet.run();
    assert_eq!([1, 4, 5].map(|it| fleet.step(&id(it))), [Some(Step::Held), None, Some(Step::Verifying)]);
}

#[test]
fn addon_that_fails_on_a_node_before_its_update_does_not_hold_the_updated_node() {
    let mut fleet = Fleet::new();
    let failing_on = |fleet: &Fleet, machine| {
        let node = fleet.world.node(&id(machine)).label();
        Some(AddonProblem { message: "coredns".into(), node, is_failing: true, ..AddonProblem::default() })
    };
    fleet.world.done(upgrade(&[NEW]));
    fleet.addons = failing_on(&fleet, 5);
    fleet.run();
    assert_eq!(fleet.step(&id(5)), Some(Step::Verifying));
    // The drain has moved the Pod to a node that still has the harmful setting.
    fleet.addons = failing_on(&fleet, 4);
    fleet.run();
    assert_eq!([5, 4].map(|it| fleet.step(&id(it))), [None, Some(Step::Verifying)]);
    fleet.addons = failing_on(&fleet, 5);
    fleet.run();
    assert_eq!(fleet.step(&id(4)), Some(Step::Verifying), "a failure on an updated node holds the rollout");
}

#[test]
fn control_plane_reboot_waits_briefly_for_a_running_drain_and_then_suspends_that_drain() {
    let mut fleet = Fleet { has_budget: true, ..Fleet::new() };
    fleet.world.done(MaintainNodes { drain: with_timeout(120), ..reboot(&[4]) });
    let drain = DrainOptions { disable_eviction: Some(true), ..DrainOptions::default() };
    fleet.world.done(MaintainNodes { drain, ..reboot(&[1]) });
    fleet.run();
    assert!(fleet.waits().contains(&Wait::Drains(0)), "{:?}", fleet.waits());
    fleet.world.now_ms += 30_000;
    let job = fleet.run_to(&id(1), JobKind::Reboot);
    fleet.world.now_ms += 300_000;
    assert_eq!(fleet.sync().sync.drain, []);
    fleet.execute(&job);
    assert_eq!(fleet.sync().sync.drain, [], "the Leases have not been renewed yet");
    fleet.run();
    assert_eq!(fleet.world.node(&id(4)).maintenance.failure, None, "the suspension does not count for the timeout");
    fleet.has_budget = false;
    fleet.world.now_ms += 10_000;
    fleet.run();
    assert_eq!((fleet.jobs(JobKind::Reboot), fleet.waits()), (vec![id(1), id(4)], vec![]));
}

fn change_etcd_data(fleet: &mut Fleet) {
    for uid in ["old", "new"] {
        let observed = crate::etcd_data::probe(&fleet.world, (uid, "e1", 1_000));
        fleet.world.done(observed);
    }
}

#[test]
fn time_with_changed_etcd_data_does_not_count_towards_the_drain_timeout() {
    let mut fleet = Fleet { has_budget: true, ..Fleet::new() };
    fleet.world.done(MaintainNodes { drain: with_timeout(120), ..reboot(&[4]) });
    fleet.begin_cycle(&id(4));
    let late = fleet.sync();
    change_etcd_data(&mut fleet);
    fleet.world.now_ms += 300_000;
    fleet.world.done(late);
    fleet.world.done(AcceptEtcdData { cluster: "c1".into() });
    for (wait_ms, has_failed) in [(110_000, false), (10_000, true)] {
        fleet.world.now_ms += wait_ms;
        fleet.world.done(fleet.sync());
        assert_eq!(fleet.world.node(&id(4)).maintenance.failure.is_some(), has_failed);
    }
}

#[test]
fn time_in_a_cancelled_restore_does_not_count_towards_the_drain_timeout() {
    let mut fleet = Fleet { world: crate::etcd_restore::with_snapshot(), has_budget: true, ..Fleet::new() };
    fleet.world.done(healthy());
    fleet.world.done(MaintainNodes { drain: with_timeout(120), ..reboot(&[4]) });
    fleet.begin_cycle(&id(4));
    fleet.world.done(crate::etcd_restore::restore(&[]));
    fleet.world.now_ms += 300_000;
    fleet.world.done(crate::operations::cancel(&fleet.world, muster_state::operation::Kind::Restore));
    for (wait_ms, has_failed) in [(110_000, false), (10_000, true)] {
        fleet.world.now_ms += wait_ms;
        fleet.world.done(fleet.sync());
        assert_eq!(fleet.world.node(&id(4)).maintenance.failure.is_some(), has_failed);
    }
}

#[test]
fn overlapping_suspensions_of_a_drain_are_discounted_once() {
    let mut fleet = Fleet { has_budget: true, ..Fleet::new() };
    fleet.world.done(reboot(&[4]));
    let drain = DrainOptions { disable_eviction: Some(true), ..DrainOptions::default() };
    fleet.world.done(MaintainNodes { drain, ..reboot(&[1]) });
    fleet.run();
    fleet.world.now_ms += 30_000;
    let job = fleet.run_to(&id(1), JobKind::Reboot);
    let age_ms =
        |fleet: &Fleet| fleet.world.now_ms - fleet.world.node(&id(4)).maintenance.cycle.as_ref().unwrap().step_ms;
    let before_ms = age_ms(&fleet);
    fleet.world.now_ms += 100_000;
    fleet.execute(&job);
    change_etcd_data(&mut fleet);
    fleet.world.now_ms += 100_000;
    fleet.lease = Some(Lease::NotUsed);
    fleet.world.done(fleet.sync());
    fleet.world.now_ms += 100_000;
    fleet.world.done(AcceptEtcdData { cluster: "c1".into() });
    assert_eq!(age_ms(&fleet), before_ms);
}

#[test]
fn timed_out_drain_stays_failed_until_a_user_retries_it() {
    let mut fleet = Fleet { has_budget: true, ..Fleet::new() };
    fleet.configure(|spec| (spec.pools[1].drain, spec.pools[1].max_unavailable) = (with_timeout(3), json!(2)));
    let retry = MaintainNodes { action: NodeAction::Retry, ..reboot(&[4, 5]) };
    assert!(fleet.world.apply(retry.clone()).is_err());
    fleet.world.done(reboot(&[4, 5]));
    fleet.run();
    let failure = fleet.world.node(&id(4)).maintenance.failure.as_ref().unwrap().to_string();
    assert!(failure.contains("within 3s") && failure.ends_with("shop/db"), "{failure}");
    fleet.has_budget = false;
    fleet.run();
    assert!(matches!(fleet.waits()[..], [Wait::Failed(_), Wait::Failed(_)]), "{:?}", fleet.waits());
    fleet.world.done(retry);
    fleet.run();
    assert_eq!((fleet.jobs(JobKind::Reboot).len(), fleet.waits()), (2, vec![]));
}

#[test]
fn repeating_an_upgrade_with_other_drain_options_unblocks_its_drains() {
    let mut fleet = Fleet { has_budget: true, ..Fleet::new() };
    fleet.world.done(upgrade(&[NEW]));
    fleet.run();
    assert_eq!(fleet.jobs(JobKind::UpdateKubelet), []);
    let mut repeated = upgrade(&[NEW]);
    repeated.options.drain.disable_eviction = Some(true);
    fleet.world.done(repeated);
    fleet.run();
    assert_eq!(fleet.cluster().maintenance.running(), None, "{:?}", fleet.waits());
}

#[test]
fn plan_gives_the_time_until_the_next_sync_of_a_drain() {
    let mut fleet = Fleet { has_budget: true, ..Fleet::new() };
    fleet.world.done(reboot(&[4]));
    fleet.begin_cycle(&id(4));
    fleet.world.done(fleet.sync());
    let now_ms = fleet.world.now_ms + 120;
    let planned = muster_planner::maintenance::plan(&fleet.world.state, fleet.cluster(), now_ms).unwrap();
    let due_ms = now_ms + planned.next_poll_in_ms(fleet.cluster(), now_ms);
    for (at_ms, is_due) in [(due_ms - 1, false), (due_ms, true)] {
        fleet.world.now_ms = at_ms;
        assert_eq!(fleet.due().0, is_due);
    }
}

#[test]
fn addon_of_the_cluster_file_holds_up_a_rollout_but_not_a_reboot() {
    let mut fleet = Fleet::new();
    fleet.addons = Some(AddonProblem { message: "cni".into(), is_of_rollout: true, ..AddonProblem::default() });
    fleet.world.done(upgrade(&[NEW]));
    fleet.run();
    assert_eq!(fleet.jobs(JobKind::UpdateKubelet), []);
    fleet.world.done(ask(NodeAction::Reboot, &id(4)));
    fleet.run();
    assert_eq!((fleet.jobs(JobKind::Reboot), fleet.jobs(JobKind::UpdateKubelet)), (vec![id(4)], vec![]));
    fleet.addons = None;
    fleet.run();
    assert_eq!(fleet.jobs(JobKind::UpdateKubelet).len(), 5);
}

#[test]
fn leases_are_awaited_after_a_kubelet_update_unless_the_static_pods_kept_running() {
    let kept = JobOutcome::Succeeded {
        members: None,
        observation: None,
        summary: String::new(),
        patch: None,
        kept_static_pods: true,
    };
    for (outcome, is_open) in [(kept, true), (done(None), false), (failed("no space left"), false)] {
        let mut fleet = Fleet::new();
        fleet.world.done(upgrade(&[NEW]));
        let job = fleet.run_until(|job| job.kind == JobKind::UpdateKubelet && job.node == id(1)).unwrap();
        fleet.end(&job, outcome);
        assert_eq!(fleet.world.state.are_leases_renewed(fleet.cluster()), is_open);
    }
}

#[test]
fn nodes_with_a_dns_replica_are_drained_last() {
    let mut fleet = Fleet { dns_nodes: vec![id(1), id(4)], ..Fleet::new() };
    fleet.world.done(upgrade(&[NEW]));
    fleet.run();
    let (control_planes, workers): (Vec<_>, Vec<_>) =
        fleet.jobs(JobKind::UpdateKubelet).into_iter().partition(|node| *node <= id(3));
    assert_eq!((control_planes, workers), ([2, 3, 1].map(id).into(), [5, 4].map(id).into()));
}
