//! Tests of the recorded durations, and of the estimates that the planner derives from them.

use muster_planner::estimate::{Estimate, Estimator};
use muster_state::maintenance::{history::TimedStep, record::Purpose};

use super::*;

const CONTROL_PLANES: TimedStep = TimedStep::Upgrade(Stage::ControlPlanes);
const HOUR_MS: u64 = 3_600_000;

impl Fleet {
    fn estimator(&self) -> Estimator<'_> {
        Estimator::new(&self.world.state, self.cluster())
    }

    fn remaining(&self) -> Estimate {
        self.estimator().rest_of_rollout(self.world.now_ms).unwrap()
    }

    fn recorded_ms(&self, step: TimedStep) -> Option<u64> {
        self.cluster().maintenance.last_timing(step).map(|timing| timing.active_ms)
    }

    /// Starts an upgrade, and returns the job of its second control plane.
    fn upgrade_one_control_plane(&mut self) -> Job {
        self.world.done(upgrade(&[NEW]));
        self.run_until(|job| job.kind == JobKind::UpdateControlPlane && job.node == id(2)).unwrap()
    }
}

#[test]
fn second_upgrade_is_estimated_from_the_first() {
    let mut fleet = Fleet::new();
    fleet.world.done(upgrade(&[NEW]));
    assert!(fleet.remaining().is_guess);
    fleet.run();
    fleet.world.done(StartRollout { from: NEW.into(), ..upgrade(&["v1.37.1"]) });
    let (began_ms, estimate) = (fleet.world.now_ms, fleet.remaining());
    fleet.run_until(|job| job.kind == JobKind::UpdateKubelet).unwrap();
    assert!(fleet.remaining().seconds() < estimate.seconds());
    fleet.run();
    let took_s = (fleet.cluster().maintenance.rollout.as_ref().unwrap().ended_ms - began_ms) / 1000;
    assert!(
        !estimate.is_guess && took_s.abs_diff(estimate.seconds().into()) <= took_s / 10,
        "{estimate:?}, {took_s} s"
    );
}

#[test]
fn pauses_and_closed_windows_are_not_measured() {
    let pause = |fleet: &mut Fleet| fleet.world.done(steer(MaintenanceAction::Pause));
    let resume = |fleet: &mut Fleet| fleet.world.done(steer(MaintenanceAction::Resume));
    let close = |fleet: &mut Fleet| {
        let hour = (fleet.world.state.wall_ms(fleet.world.now_ms) / HOUR_MS + 12) % 24;
        fleet.configure(|spec| spec.maintenance = vec![format!("{hour:02}:00-{hour:02}:30")]);
    };
    let open = |fleet: &mut Fleet| fleet.configure(|spec| spec.maintenance.clear());
    for [hold, release] in [[pause, resume], [close, open]] as [[fn(&mut Fleet); 2]; 2] {
        let mut fleet = Fleet::new();
        fleet.upgrade_one_control_plane();
        hold(&mut fleet);
        fleet.run();
        let remaining = fleet.remaining();
        fleet.world.now_ms += HOUR_MS;
        assert_eq!((fleet.jobs(JobKind::UpdateControlPlane).len(), fleet.remaining()), (2, remaining));
        release(&mut fleet);
        fleet.run();
        assert!(fleet.recorded_ms(CONTROL_PLANES).is_some_and(|ms| ms < 60_000), "{:?}", fleet.cluster().maintenance);
    }
}

#[test]
fn stage_with_a_failed_attempt_is_not_measured() {
    let mut fleet = Fleet::new();
    let job = fleet.upgrade_one_control_plane();
    fleet.end(&job, failed("no space left"));
    fleet.world.now_ms += HOUR_MS;
    fleet.world.done(ask(NodeAction::Retry, &id(2)));
    fleet.run();
    assert_eq!(fleet.recorded_ms(CONTROL_PLANES), None);
    assert!(fleet.recorded_ms(TimedStep::Upgrade(Stage::Kubelets)).is_some());
}

#[test]
fn estimate_follows_the_number_of_batches() {
    let mut fleet = Fleet::new();
    fleet.world.done(ask(NodeAction::Reboot, &id(4)));
    fleet.run();
    let step = TimedStep::Cycle(Purpose::Reboot);
    let (one, workers) =
        (fleet.estimator().batch(step), |fleet: &Fleet| fleet.estimator().step(step, |it| !it.is_control_plane()));
    assert!(!one.is_guess && one.seconds() > 0);
    assert_eq!(workers(&fleet), one + one);
    fleet.configure(|spec| spec.pools[1].max_unavailable = 2.into());
    assert_eq!(workers(&fleet), one);
}
