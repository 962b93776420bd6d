//! Tests of the outcomes of rollouts, drains and reboots.

use muster_model::{
    enums::Reboot,
    facts::Finding,
    maintenance::{drain::REBOOT_REQUIRED, seconds::Seconds},
};
use muster_state::{
    command::{ApproveNode, Enrol, RetryOperation, StartRemoval},
    operation::Kind,
};

use super::configuration::{configured, with_max_pods};
use super::*;
use crate::operations::{assert_failed, cancel, newest, outcome, retry};

fn removal(machine: u8) -> StartRemoval {
    StartRemoval { nodes: [id(machine)].into(), ..Default::default() }
}

/// Returns a fleet in which a user has drained machine 4 with these options, and whose further drains are blocked.
fn drained(drain: DrainOptions) -> Fleet {
    let mut fleet = Fleet::new();
    fleet.world.done(MaintainNodes { drain, ..ask(NodeAction::Drain, &id(4)) });
    fleet.run();
    Fleet { has_budget: true, ..fleet }
}

#[test]
fn failed_upgrade_stays_open_until_a_retry_completes_it() {
    let mut fleet = Fleet::new();
    fleet.world.done(upgrade(&[NEW]));
    assert!(fleet.world.apply(retry(&fleet.world, Kind::Upgrade)).is_err());
    let job = fleet.run_to(&id(2), JobKind::UpdateControlPlane);
    fleet.end(&job, failed("no space"));
    fleet.run();
    assert_eq!(outcome(&fleet.world, Kind::Upgrade), "open");
    assert_eq!(fleet.world.state.operation_retries(newest(&fleet.world, Kind::Upgrade)), 1);
    let by_approver = RetryOperation { by_administrator: false, ..retry(&fleet.world, Kind::Upgrade) };
    assert!(matches!(fleet.world.apply(by_approver), Err(Refusal::NeedsAdministrator(_))));
    fleet.world.done(retry(&fleet.world, Kind::Upgrade));
    fleet.run();
    assert_eq!(outcome(&fleet.world, Kind::Upgrade), "Succeeded");
    assert!(fleet.world.apply(cancel(&fleet.world, Kind::Upgrade)).is_err());
}

#[test]
fn upgrade_that_skips_a_node_fails_and_names_it() {
    let mut fleet = Fleet::new();
    fleet.world.done(upgrade(&[NEW]));
    fleet.world.done(ask(NodeAction::Skip, &id(5)));
    fleet.run();
    assert_failed(&fleet.world, Kind::Upgrade, &format!("{}: skipped", fleet.world.node(&id(5)).label()));
}

#[test]
fn configuration_change_is_replaced_cancelled_or_completed() {
    let mut fleet = configured();
    fleet.roll_out(&[with_max_pods("workers", 50)]);
    fleet.roll_out(&[with_max_pods("workers", 60)]);
    let first = fleet.world.state.operation(1).unwrap().outcome.as_ref().unwrap().message().to_string();
    assert!(first.contains("was replaced"), "{first}");
    fleet.world.done(cancel(&fleet.world, Kind::ConfigurationChange));
    assert_eq!(outcome(&fleet.world, Kind::ConfigurationChange), "Cancelled");
    assert_eq!(fleet.cluster().maintenance.running(), None);
    fleet.roll_out(&[with_max_pods("workers", 70)]);
    fleet.run();
    assert_eq!(outcome(&fleet.world, Kind::ConfigurationChange), "Succeeded");
}

#[test]
fn drain_reboot_and_uncordon_succeed_only_when_their_work_has_finished() {
    let mut fleet = Fleet::new();
    let (drain, reboot) = ((NodeAction::Drain, Kind::Drain), (NodeAction::Reboot, Kind::Reboot));
    for (action, kind) in [drain, reboot, (NodeAction::Uncordon, Kind::Uncordon), reboot] {
        fleet.world.done(ask(action, &id(4)));
        assert_eq!(outcome(&fleet.world, kind), "open", "{kind}");
        fleet.run();
        assert_eq!(outcome(&fleet.world, kind), "Succeeded", "{kind}");
    }
    assert_eq!(fleet.world.state.last_operation, 4);
}

/// Returns whether the maintenance of machine 4 skips its evictions, if it has any maintenance.
fn skips_evictions(fleet: &Fleet) -> Option<bool> {
    fleet.world.node(&id(4)).maintenance.cycle.as_ref().map(|cycle| cycle.drain.skip == Some(true))
}

#[test]
fn cordon_evicts_nothing_and_a_later_drain_does() {
    let mut fleet = Fleet::new();
    for (action, skips) in [(NodeAction::Cordon, true), (NodeAction::Drain, false), (NodeAction::Cordon, false)] {
        fleet.world.done(ask(action, &id(4)));
        fleet.run();
        assert_eq!((fleet.step(&id(4)), skips_evictions(&fleet)), (Some(Step::Held), Some(skips)), "{action}");
        assert_eq!(outcome(&fleet.world, Kind::Drain), "Succeeded", "{action}");
    }
    assert_eq!(fleet.world.state.last_operation, 2, "a drained node is cordoned already");
}

#[test]
fn cordon_lets_a_running_drain_or_reboot_evict_and_outlasts_it() {
    for action in [NodeAction::Drain, NodeAction::Reboot] {
        let mut fleet = Fleet { has_budget: true, ..Fleet::new() };
        fleet.world.done(ask(action, &id(4)));
        fleet.run();
        fleet.world.done(ask(NodeAction::Cordon, &id(4)));
        assert_eq!((fleet.step(&id(4)), skips_evictions(&fleet)), (Some(Step::Draining), Some(false)), "{action}");
        fleet.has_budget = false;
        fleet.run();
        assert_eq!(fleet.step(&id(4)), Some(Step::Held), "{action}");
        assert_eq!(outcome(&fleet.world, Kind::Drain), "Succeeded", "{action}");
    }
}

#[test]
fn reboot_or_drain_that_is_uncordoned_fails_despite_an_earlier_success() {
    for (action, kind) in [(NodeAction::Drain, Kind::Drain), (NodeAction::Reboot, Kind::Reboot)] {
        let mut fleet = Fleet::new();
        fleet.world.done(ask(action, &id(4)));
        fleet.run();
        fleet.has_budget = true;
        fleet.world.done(ask(action, &id(4)));
        fleet.run();
        fleet.world.done(ask(NodeAction::Uncordon, &id(4)));
        assert_failed(&fleet.world, kind, "an uncordon");
    }
}

#[test]
fn cancelling_a_queued_reboot_keeps_the_cordon_of_an_earlier_drain() {
    let mut fleet = Fleet::new();
    fleet.world.done(ask(NodeAction::Drain, &id(4)));
    fleet.run();
    fleet.world.done(ask(NodeAction::Reboot, &id(4)));
    fleet.world.done(cancel(&fleet.world, Kind::Reboot));
    fleet.run();
    assert_eq!(outcome(&fleet.world, Kind::Reboot), "Cancelled");
    assert_eq!((fleet.step(&id(4)), fleet.jobs(JobKind::Reboot)), (Some(Step::Held), vec![]));
}

#[test]
fn required_reboot_is_an_operation() {
    let mut fleet = Fleet::new();
    fleet.configure(|spec| spec.pools[1].reboot = Reboot::WhenRequired);
    let required =
        Finding { check: REBOOT_REQUIRED.into(), message: String::new(), fatal: false, ..Finding::default() };
    fleet.send_hello(&id(4), OLD, |hello| hello.preflight.findings.push(required));
    fleet.run_to(&id(4), JobKind::Reboot);
    assert!(newest(&fleet.world, Kind::Reboot).is_pending(&id(4)));
    fleet.run();
    assert_eq!(outcome(&fleet.world, Kind::Reboot), "Succeeded");
}

#[test]
fn reboot_of_a_diskless_worker_continues_on_the_node_that_replaces_it() {
    let mut fleet = Fleet::new();
    fleet.send_hello(&id(4), OLD, |hello| hello.facts.ephemeral_state = true);
    fleet.world.done(ask(NodeAction::Reboot, &id(4)));
    fleet.run_to(&id(4), JobKind::Reboot);
    fleet.disconnect(&id(4));
    let old = fleet.world.node(&id(4)).clone();
    let back = fleet.world.done(Enrol { facts: old.facts.clone(), ..world::enrol(8, None) }).node;
    let (name, pool) = (Some(world::name(&old.label())), Some("workers".into()));
    fleet.world.done(ApproveNode { name, pool, replace: true, force: true, ..fleet.world.approval(&back) });
    assert_eq!(outcome(&fleet.world, Kind::Reboot), "open");
    fleet.world.settle();
    fleet.send_hello(&back, OLD, |hello| hello.boot_id = "boot-2".into());
    fleet.run();
    assert_eq!((outcome(&fleet.world, Kind::Reboot).as_str(), fleet.world.state.last_operation), ("Succeeded", 1));
}

#[test]
fn cancelled_reboot_keeps_a_users_cordon_and_lets_a_rebooting_node_finish() {
    let mut fleet = Fleet::new();
    fleet.world.done(ask(NodeAction::Drain, &id(4)));
    fleet.run();
    fleet.world.done(ask(NodeAction::Reboot, &id(4)));
    fleet.begin_cycle(&id(4));
    fleet.world.done(cancel(&fleet.world, Kind::Reboot));
    fleet.run();
    assert_eq!((fleet.step(&id(4)), fleet.jobs(JobKind::Reboot)), (Some(Step::Held), vec![]));

    fleet.world.done(ask(NodeAction::Reboot, &id(2)));
    let job = fleet.run_to(&id(2), JobKind::Reboot);
    fleet.world.done(cancel(&fleet.world, Kind::Reboot));
    fleet.execute(&job);
    assert_eq!(fleet.step(&id(2)), Some(Step::Returning));
}

#[test]
fn cancelled_removal_or_second_drain_keeps_the_cordon_of_an_earlier_drain() {
    let mut fleet = Fleet::new();
    fleet.world.done(ask(NodeAction::Drain, &id(4)));
    fleet.run();
    fleet.has_budget = true;
    let removal = removal(4);
    let requests: [(Kind, muster_state::Command); 2] =
        [(Kind::Drain, ask(NodeAction::Drain, &id(4)).into()), (Kind::Removal, removal.into())];
    for (kind, request) in requests {
        fleet.world.done(request);
        fleet.run();
        assert_eq!(fleet.step(&id(4)), Some(Step::Draining), "{kind}");
        fleet.world.done(cancel(&fleet.world, kind));
        fleet.run();
        assert_eq!((fleet.step(&id(4)), &fleet.world.node(&id(4)).maintenance.removal), (Some(Step::Held), &None));
    }
}

#[test]
fn drain_and_reboot_do_not_displace_each_other_while_they_are_queued() {
    let mut fleet = Fleet::new();
    for (machine, first, second) in
        [(4, NodeAction::Reboot, NodeAction::Drain), (5, NodeAction::Drain, NodeAction::Reboot)]
    {
        fleet.world.done(ask(first, &id(machine)));
        assert!(fleet.world.apply(ask(second, &id(machine))).unwrap_err().to_string().contains("has not begun yet"));
    }
}

#[test]
fn options_of_completed_or_cancelled_work_do_not_apply_to_a_later_drain() {
    let forced = DrainOptions { force: Some(true), ..DrainOptions::default() };
    let options = |fleet: &Fleet| fleet.world.node(&id(4)).maintenance.cycle.as_ref().unwrap().drain.clone();
    for (action, kind) in [(NodeAction::Drain, Kind::Drain), (NodeAction::Reboot, Kind::Reboot)] {
        let mut fleet = drained(forced.clone());
        let drain = DrainOptions { grace_period: Some(Seconds(1)), ..DrainOptions::default() };
        fleet.world.done(MaintainNodes { drain: drain.clone(), ..ask(action, &id(4)) });
        fleet.run();
        assert_eq!(options(&fleet), drain, "{kind}");
        fleet.world.done(cancel(&fleet.world, kind));
        assert_eq!(options(&fleet), forced, "a restore repeats the completed drain, not the {kind}");
    }
}

#[test]
fn cancelled_drain_takes_only_its_own_options_from_the_reboot_that_it_has_joined() {
    let mut fleet = Fleet { has_budget: true, ..Fleet::new() };
    let timeout = |seconds| DrainOptions { timeout: Some(Seconds(seconds)), ..DrainOptions::default() };
    fleet.world.done(MaintainNodes { drain: timeout(600), ..ask(NodeAction::Reboot, &id(4)) });
    fleet.begin_cycle(&id(4));
    let drain = DrainOptions { disable_eviction: Some(true), ..timeout(700) };
    fleet.world.done(MaintainNodes { drain: drain.clone(), ..ask(NodeAction::Drain, &id(4)) });
    assert_eq!(fleet.sync().sync.drain[0].options, drain);
    fleet.world.done(MaintainNodes { drain: timeout(800), ..ask(NodeAction::Reboot, &id(4)) });
    fleet.world.done(cancel(&fleet.world, Kind::Drain));
    assert_eq!(fleet.sync().sync.drain[0].options, timeout(800));
}

#[test]
fn health_gate_leaves_the_budget_to_the_removal_that_would_repair_an_addon() {
    let mut fleet = Fleet::new();
    fleet.world.done(upgrade(&[NEW]));
    fleet.run_to(&id(4), JobKind::UpdateKubelet);
    let node = fleet.world.node(&id(5)).label();
    fleet.addons =
        Some(AddonProblem { message: "CoreDNS has no available replica".into(), node, ..AddonProblem::default() });
    fleet.run();
    assert_eq!(fleet.step(&id(4)), Some(Step::Verifying));
    fleet.has_budget = true;
    fleet.world.done(removal(5));
    fleet.world.now_ms += 60_000;
    fleet.run();
    assert_eq!([4, 5].map(|it| fleet.step(&id(it))), [None, Some(Step::Draining)], "{:?}", fleet.waits());
}

#[test]
fn drain_does_not_take_a_reboot_without_evictions_for_its_own_work() {
    let mut fleet = Fleet::new();
    let drain = DrainOptions { skip: Some(true), ..DrainOptions::default() };
    fleet.world.done(MaintainNodes { drain, ..ask(NodeAction::Reboot, &id(4)) });
    fleet.run_to(&id(4), JobKind::Reboot);
    fleet.has_budget = true;
    fleet.world.done(ask(NodeAction::Drain, &id(4)));
    fleet.run();
    assert_eq!([Kind::Reboot, Kind::Drain].map(|kind| outcome(&fleet.world, kind)), ["Succeeded", "open"]);
    assert_eq!(fleet.step(&id(4)), Some(Step::Draining));
}

#[test]
fn second_drain_that_never_ran_fails() {
    let mut fleet = drained(DrainOptions::default());
    fleet.world.done(ask(NodeAction::Drain, &id(4)));
    fleet.world.done(removal(4));
    assert_failed(&fleet.world, Kind::Drain, "an uncordon");
}

#[test]
fn cancelling_one_operation_of_a_node_keeps_only_the_cordon_of_an_earlier_drain() {
    let request = |kind| match kind {
        Kind::Drain => muster_state::Command::from(ask(NodeAction::Drain, &id(4))),
        Kind::Reboot => ask(NodeAction::Reboot, &id(4)).into(),
        _ => removal(4).into(),
    };
    let cases = [
        ([Kind::Reboot, Kind::Drain], Kind::Drain, 1),
        ([Kind::Drain, Kind::Reboot], Kind::Drain, 1),
        ([Kind::Reboot, Kind::Removal], Kind::Removal, 0),
    ];
    for (kinds, cancelled, reboots) in cases {
        for mut fleet in [drained(DrainOptions::default()), Fleet { has_budget: true, ..Fleet::new() }] {
            let before = fleet.step(&id(4));
            for kind in kinds {
                fleet.world.done(request(kind));
                fleet.run();
            }
            let last = fleet.world.state.last_operation;
            fleet.world.done(cancel(&fleet.world, cancelled));
            fleet.has_budget = false;
            fleet.world.now_ms += 60_000;
            fleet.run();
            let found = (fleet.step(&id(4)), fleet.jobs(JobKind::Reboot).len(), fleet.world.state.last_operation);
            assert_eq!(found, (before, reboots, last), "{kinds:?}");
        }
    }
}

#[test]
fn cancelled_rollout_does_not_restart_a_reboot_whose_drain_has_timed_out() {
    let mut fleet = Fleet { has_budget: true, ..Fleet::new() };
    let drain = DrainOptions { timeout: Some(Seconds(60)), ..DrainOptions::default() };
    fleet.world.done(MaintainNodes { drain, ..ask(NodeAction::Reboot, &id(4)) });
    fleet.begin_cycle(&id(4));
    fleet.world.done(upgrade(&[NEW]));
    fleet.world.now_ms += 61_000;
    fleet.world.done(fleet.sync());
    fleet.world.done(cancel(&fleet.world, Kind::Upgrade));
    fleet.has_budget = false;
    fleet.run();
    assert_eq!(fleet.jobs(JobKind::Reboot), []);
    assert!(fleet.world.node(&id(4)).maintenance.failure.is_some());
}
