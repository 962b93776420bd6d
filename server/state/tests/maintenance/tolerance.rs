//! Tests of a pool's `maxFailed`.

use muster_model::agent_release::SelfUpdate;
use muster_state::{command::UpgradeAgents, operation::Kind};

use super::patches::{LIBC, downloaded};
use super::*;
use crate::operations::{assert_failed, outcome};

const WORKERS: [u8; 5] = [4, 5, 7, 8, 9];

/// Returns a cluster with 5 workers.
fn with_limits(max_unavailable: u32, max_failed: u32) -> Fleet {
    let mut world = World::busy();
    WORKERS[2..].iter().for_each(|machine| _ = world.worker(*machine));
    let mut fleet = Fleet::from_world(world);
    fleet.configure(|spec| {
        let pool = spec.pools.iter_mut().find(|pool| pool.name == "workers").unwrap();
        (pool.max_unavailable, pool.max_failed) = (json!(max_unavailable), max_failed);
    });
    fleet
}

fn upgrading(max_unavailable: u32, max_failed: u32) -> Fleet {
    let mut fleet = with_limits(max_unavailable, max_failed);
    fleet.world.done(upgrade(&[NEW]));
    fleet
}

fn on_all_workers(action: NodeAction) -> MaintainNodes {
    MaintainNodes { nodes: WORKERS.map(id).into(), ..ask(action, &id(4)) }
}

/// Returns a cluster that allows one failure, with an operation of this kind on all its workers.
fn requested(kind: Kind) -> Fleet {
    let mut fleet = with_limits(2, 1).add_agent_release(SelfUpdate::Enabled);
    match kind {
        Kind::Patch => {
            fleet.world.done(on_all_workers(NodeAction::Patch));
            for _ in 0..2 {
                fleet.downloads().iter().for_each(|(job, _)| fleet.end(job, downloaded(LIBC)));
            }
        }
        Kind::KubeletRestart => fleet.world.done(on_all_workers(NodeAction::RestartKubelet)),
        _ => fleet.world.done(UpgradeAgents { nodes: WORKERS.map(id).into(), version: "0.2.0".into() }),
    }
    fleet
}

impl Fleet {
    fn next_worker_update(&mut self) -> Job {
        self.run_until(|job| job.kind == JobKind::UpdateKubelet && job.node > id(3)).expect("a worker is updated")
    }

    fn fail_next_worker(&mut self) -> NodeId {
        let job = self.next_worker_update();
        self.end(&job, failed("no cgroups"));
        job.node
    }

    fn pass_canary(&mut self) {
        let job = self.next_worker_update();
        self.execute(&job);
    }

    /// Ends the next jobs of this kind: with a failure for each `false`. Then completes all others, and counts them.
    fn run_with_results(&mut self, kind: JobKind, results: &[bool]) -> usize {
        for succeeds in results {
            let job = self.run_until(|job| job.kind == kind && job.node > id(3)).expect("a worker gets the job");
            if *succeeds { self.execute(&job) } else { self.end(&job, failed("no cgroups")) }
        }
        let mut others = 0;
        while let Some(job) = self.run_until(|job| job.kind == kind && job.node > id(3)) {
            self.execute(&job);
            others += 1;
        }
        others
    }

    fn is_stopped_by(&self) -> Option<Wait> {
        muster_planner::maintenance::plan(&self.world.state, self.cluster(), self.world.now_ms)?
            .blocking_wait(self.cluster())
    }
}

#[test]
fn upgrade_leaves_a_failed_worker_behind_and_keeps_it_cordoned() {
    let mut fleet = upgrading(2, 1);
    fleet.pass_canary();
    let left = fleet.fail_next_worker();
    assert_eq!(fleet.is_stopped_by(), None);
    fleet.run();
    assert_eq!((fleet.cluster().maintenance.running(), fleet.step(&left)), (None, Some(Step::Held)));
    assert_eq!(fleet.jobs(JobKind::UpdateKubelet).len(), 3 + 4);
}

#[test]
fn failed_canary_is_never_tolerated() {
    let mut fleet = upgrading(2, 5);
    fleet.fail_next_worker();
    fleet.run();
    assert!(matches!(fleet.is_stopped_by(), Some(Wait::Failed(_))), "{:?}", fleet.waits());
    assert!(fleet.jobs(JobKind::UpdateKubelet).iter().all(|node| *node <= id(3)));
}

#[test]
fn failure_beyond_the_allowance_stops_the_upgrade() {
    let mut fleet = upgrading(3, 1);
    fleet.pass_canary();
    let failed = [fleet.fail_next_worker(), fleet.fail_next_worker()];
    fleet.run();
    assert!(matches!(fleet.is_stopped_by(), Some(Wait::Failed(_))), "{:?}", fleet.waits());
    assert_eq!(failed.map(|node| fleet.step(&node)), [Some(Step::Held), Some(Step::Working)]);
}

#[test]
fn worker_that_was_left_behind_uses_the_budget_until_a_user_uncordons_it() {
    let mut fleet = upgrading(1, 3);
    fleet.pass_canary();
    let left = fleet.fail_next_worker();
    fleet.run();
    assert!(matches!(fleet.is_stopped_by(), Some(Wait::LeftBehind(_))), "{:?}", fleet.waits());
    assert_eq!(WORKERS.iter().filter(|machine| fleet.step(&id(**machine)).is_some()).count(), 1);
    fleet.world.done(ask(NodeAction::Uncordon, &left));
    fleet.run();
    assert_eq!(fleet.cluster().maintenance.running(), None, "{:?}", fleet.waits());
    assert!(!fleet.jobs(JobKind::UpdateKubelet).contains(&left));
}

#[test]
fn operation_with_steps_continues_after_a_tolerated_failure_and_names_the_node() {
    for kind in [Kind::Patch, Kind::AgentUpgrade, Kind::KubeletRestart] {
        let (mut fleet, job) = (requested(kind), kind.steps().last().unwrap().job());
        assert_eq!(fleet.run_with_results(job, &[true, false]), 3, "{kind}: {:?}", fleet.waits());
        assert_failed(&fleet.world, kind, "no cgroups");
        assert!(fleet.world.state.nodes.values().all(|node| node.maintenance.failure.is_none()), "{kind}");
    }
}

#[test]
fn operation_with_steps_stops_at_a_failure_beyond_the_allowance() {
    for kind in [Kind::Patch, Kind::AgentUpgrade, Kind::KubeletRestart] {
        let (mut fleet, job) = (requested(kind), kind.steps().last().unwrap().job());
        assert!(fleet.run_with_results(job, &[true, false, false]) < 2, "{kind}");
        assert_eq!(outcome(&fleet.world, kind), "open");
    }
}

#[test]
fn failed_canary_of_an_operation_is_never_tolerated() {
    for kind in [Kind::Patch, Kind::AgentUpgrade] {
        let (mut fleet, job) = (requested(kind), kind.steps().last().unwrap().job());
        assert_eq!((fleet.run_with_results(job, &[false]), outcome(&fleet.world, kind).as_str()), (0, "open"));
    }
}

#[test]
fn host_settings_continue_after_a_tolerated_failure_but_not_after_that_of_the_canary() {
    for (results, updated_later) in [(&[true, false][..], 3), (&[false], 0)] {
        let mut fleet = with_limits(1, 1);
        for machine in (1..=3).chain(WORKERS) {
            fleet.apply_generation(&id(machine), JobKind::UpdateKubelet, 1);
        }
        let mut spec = fleet.cluster().spec.clone();
        spec.pools[1].host = serde_json::from_value(json!({ "sysctls": { "vm.swappiness": "1" } })).unwrap();
        fleet.roll_out(&[spec]);
        assert_eq!(fleet.run_with_results(JobKind::UpdateHost, results), updated_later, "{:?}", fleet.waits());
        assert_eq!(fleet.cluster().maintenance.running().is_some(), updated_later == 0, "{:?}", fleet.waits());
    }
}
