//! Tests of a pool's `maxFailed`.

use super::*;

const WORKERS: [u8; 5] = [4, 5, 7, 8, 9];

/// Returns a cluster with 5 workers whose upgrade has begun.
fn upgrading(max_unavailable: u32, max_failed: u32) -> Fleet {
    let mut world = World::busy();
    WORKERS[2..].iter().for_each(|machine| _ = world.worker(*machine));
    let mut fleet = Fleet::from_world(world);
    fleet.configure(|spec| {
        let pool = spec.pools.iter_mut().find(|pool| pool.name == "workers").unwrap();
        (pool.max_unavailable, pool.max_failed) = (json!(max_unavailable), max_failed);
    });
    fleet.world.done(upgrade(&[NEW]));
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

    fn is_stopped_by(&self) -> Option<Wait> {
        self.world.state.plan_maintenance(self.cluster(), self.world.now_ms)?.blocking_wait(self.cluster())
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
