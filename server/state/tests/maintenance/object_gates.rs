//! Tests of the gates on the cluster's own objects.

use muster_model::maintenance::{object_gate::ObjectGate, seconds::Seconds};
use muster_state::{
    command::RecordObjects,
    disruption::{Disruption, Override},
};

use super::*;

const DEGRADED: Option<&str> = Some("volumes.example.com a/b is degraded");

/// Returns a fleet whose 2 workers may be down together, but have a gate that settles in 30 seconds.
fn gated_fleet() -> Fleet {
    let mut fleet = Fleet::new();
    fleet.configure(|spec| {
        let gate =
            ObjectGate { resource: "volumes.example.com".into(), namespace: String::new(), all: "status.ok".into() };
        let pool = &mut spec.pools[1];
        (pool.health_gate.objects, pool.health_gate.settle) = (vec![gate], Some(Seconds(30)));
        pool.max_unavailable = 2.into();
    });
    fleet
}

impl Fleet {
    /// Returns a reading that starts now.
    fn reading(&self, problem: Option<&str>) -> RecordObjects {
        let problems = [(self.cluster().spec.pools[1].name.clone(), problem.map(str::to_owned))].into();
        RecordObjects {
            cluster: "c1".into(),
            revision: self.cluster().revision,
            started_ms: self.world.now_ms,
            problems,
        }
    }

    /// Records this many readings, 5 seconds apart.
    fn read_objects(&mut self, count: u32, problem: Option<&str>) {
        for _ in 0..count {
            self.world.now_ms += 5_000;
            self.world.done(self.reading(problem));
        }
    }

    /// Returns why the gate is closed, or nothing if it is open.
    fn closed_gate(&self) -> String {
        let why = self.world.state.why_objects_wait(self.cluster(), &self.cluster().spec.pools[1], self.world.now_ms);
        why.map(|why| why.to_string()).unwrap_or_default()
    }
}

#[test]
fn each_drain_waits_for_readings_that_follow_the_previous_one() {
    let mut fleet = gated_fleet();
    fleet.world.done(MaintainNodes { nodes: [id(4), id(5)].into(), ..ask(NodeAction::Reboot, &id(4)) });
    fleet.read_objects(1, DEGRADED);
    fleet.run();
    assert!(fleet.jobs(JobKind::Reboot).is_empty() && fleet.waits().contains(&Wait::Objects(1)));
    assert!(fleet.closed_gate().ends_with("a/b is degraded"), "{}", fleet.closed_gate());

    fleet.read_objects(8, None);
    let before_drain = fleet.reading(None);
    fleet.run();
    assert_eq!(fleet.jobs(JobKind::Reboot).len(), 1, "{:?}", fleet.waits());
    fleet.world.done(before_drain);
    fleet.read_objects(1, None);
    assert!(fleet.closed_gate().contains("must stay so for 30s"), "{}", fleet.closed_gate());
    fleet.read_objects(8, None);
    fleet.run();
    assert_eq!(fleet.jobs(JobKind::Reboot).len(), 2, "{:?}", fleet.waits());
}

#[test]
fn failure_gap_or_new_spec_restarts_the_settling_time() {
    let interruptions: [fn(&mut Fleet); 3] = [
        |fleet| fleet.read_objects(1, DEGRADED),
        |fleet| fleet.world.now_ms += 16_000,
        |fleet| fleet.configure(|spec| spec.pools[1].health_gate.objects[0].all = "status.fine".into()),
    ];
    for interrupt in interruptions {
        let mut fleet = gated_fleet();
        fleet.read_objects(8, None);
        assert_eq!(fleet.closed_gate(), "");
        interrupt(&mut fleet);
        assert_ne!(fleet.closed_gate(), "");
        fleet.read_objects(5, None);
        assert!(fleet.closed_gate().contains("must stay so"), "{}", fleet.closed_gate());
        fleet.read_objects(3, None);
        assert_eq!(fleet.closed_gate(), "");
    }
}

#[test]
fn gate_that_stays_closed_adds_nothing_to_the_log() {
    let mut fleet = gated_fleet();
    fleet.read_objects(1, DEGRADED);
    fleet.world.now_ms += 5_000;
    assert!(!fleet.reading(DEGRADED).changes_state(&fleet.world.state));
    assert!(fleet.reading(None).changes_state(&fleet.world.state));
}

#[test]
fn closed_gate_holds_back_a_power_cut_unless_the_machine_is_down() {
    let mut fleet = gated_fleet();
    fleet.read_objects(1, DEGRADED);
    fleet.world.done(fleet.sync());
    let is_held = |given| {
        let node = fleet.world.node(&id(4));
        fleet.world.state.blocker(node, Disruption::PowerOff, &[given], fleet.world.now_ms).is_some()
    };
    assert_eq!([Override::Requested, Override::Down, Override::Now].map(is_held), [true, false, false]);
}

#[test]
fn now_skips_a_closed_gate() {
    let mut fleet = gated_fleet();
    fleet.read_objects(1, DEGRADED);
    fleet.world.done(MaintainNodes { now: true, ..ask(NodeAction::Reboot, &id(4)) });
    fleet.run();
    assert_eq!(fleet.jobs(JobKind::Reboot), [id(4)]);

    let mut request = upgrade(&[NEW]);
    (request.options.ignores_window, request.options.skips_object_gates) = (true, true);
    fleet.world.done(request);
    fleet.run();
    assert_eq!(fleet.jobs(JobKind::UpdateKubelet).len(), 5, "{:?}", fleet.waits());
}
