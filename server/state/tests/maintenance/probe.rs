//! Tests of the probe gate, and of the snapshot that an upgrade pins.

use muster_state::{command::RecordProbe, maintenance::probe::ProbePod, record::Pin};

use super::configuration::{configured, with_max_pods};
use super::*;
use crate::snapshots;

impl Fleet {
    fn probes(&self) -> Vec<ProbePod> {
        self.world.state.probe_pods(self.cluster())
    }

    /// Records `result` for the only probe Pod, and returns its node.
    fn end_probe(&mut self, result: Result<(), String>) -> NodeId {
        let [ProbePod { node, id, is_pending: true, .. }] = &self.probes()[..] else { panic!("{:?}", self.probes()) };
        self.world.done(RecordProbe { node: node.clone(), id: *id, result });
        node.clone()
    }

    /// Returns for each completed `update-kubelet` job whether it had to start a Pod.
    fn probed(&self) -> Vec<bool> {
        let jobs = self.done.iter().filter(|(_, kind, _)| *kind == JobKind::UpdateKubelet);
        jobs.map(|(.., argument)| argument.update_target().unwrap().probe).collect()
    }
}

/// Runs a rollout to both workers as far as it gets without the result of a probe.
fn begin_rollout(probe: Option<bool>) -> Fleet {
    let (mut fleet, mut spec) = (configured(), with_max_pods("workers", 50));
    for machine in [4, 5] {
        fleet.send_hello(&id(machine), OLD, |hello| hello.preflight.sandbox_image = "r/pause:3".into());
    }
    spec.pools[1].health_gate.probe = probe;
    fleet.roll_out(&[spec]);
    fleet.run();
    fleet
}

#[test]
fn only_the_first_node_of_a_pool_must_start_a_pod_before_and_after_its_update() {
    let mut fleet = begin_rollout(None);
    assert!(fleet.probed().is_empty());
    let stale = RecordProbe { node: fleet.probes()[0].node.clone(), id: 1, result: Ok(()) };
    fleet.world.done(stale);
    let first = fleet.end_probe(Ok(()));
    let job = fleet.run_to(&first, JobKind::UpdateKubelet);
    assert!(matches!(&fleet.probes()[..], [ProbePod { is_pending: false, image, .. }] if image == "r/pause:3"));
    fleet.execute(&job);
    fleet.run();
    assert_eq!((fleet.probed(), fleet.probes(), fleet.reason().as_str()), (vec![true, false], Vec::new(), "Applied"));
    assert_eq!(fleet.world.state.probe_warning(fleet.cluster()), None);
}

#[test]
fn failed_probe_stops_the_rollout_and_a_retry_is_probed_again() {
    let mut fleet = begin_rollout(None);
    let first = fleet.end_probe(Ok(()));
    let job = fleet.run_to(&first, JobKind::UpdateKubelet);
    fleet.end(&job, failed("a new Pod does not start"));
    fleet.run();
    assert_eq!((fleet.probed(), fleet.probes(), fleet.reason().as_str()), (vec![], Vec::new(), "RolloutStopped"));
    fleet.world.done(ask(NodeAction::Retry, &first));
    fleet.run();
    assert_eq!(fleet.probed(), [true, false]);
}

#[test]
fn rollout_continues_with_a_warning_if_the_probe_before_the_update_fails() {
    let mut fleet = begin_rollout(None);
    fleet.end_probe(Err("denied by policy".into()));
    fleet.run();
    assert_eq!((fleet.probed(), fleet.reason().as_str()), (vec![false, false], "Applied"));
    let warning = fleet.world.state.probe_warning(fleet.cluster()).unwrap().to_string();
    assert!(warning.contains("gate cannot run") && warning.ends_with("denied by policy"), "{warning}");
}

#[test]
fn pool_can_turn_the_probe_off() {
    assert_eq!(begin_rollout(Some(false)).probed(), [false, false]);
}

#[test]
fn snapshot_before_an_upgrade_is_pinned_until_the_next_upgrade() {
    let (mut fleet, mut taken) = (Fleet::new(), 0);
    fleet.world.done(world::record_server(1));
    for (versions, expected) in [(&[NEW, "v1.38.1"][..], 1), (&["v1.39.0"][..], 3)] {
        fleet.world.done(StartRollout { options: Default::default(), ..upgrade(versions) });
        for _ in versions {
            fleet.run();
            assert_eq!(fleet.waits(), [Wait::Snapshot]);
            taken += 1;
            fleet.world.done(snapshots::begin(taken));
            fleet.world.done(snapshots::record(taken, 1_000_000));
        }
        fleet.run();
        let pinned = fleet.cluster().snapshots.kept.iter().filter(|it| it.pins.contains(&Pin::Upgrade));
        assert_eq!(pinned.map(|it| it.number).collect::<Vec<_>>(), [expected]);
    }
}

#[test]
fn only_the_first_node_that_gets_new_host_settings_is_probed() {
    for (probe, expected) in [(None, [true, false]), (Some(false), [false, false])] {
        let mut fleet = configured();
        for machine in [4, 5] {
            fleet.send_hello(&id(machine), OLD, |hello| hello.preflight.sandbox_image = "r/pause:3".into());
        }
        let mut spec = fleet.cluster().spec.clone();
        spec.pools[1].host =
            serde_json::from_value(serde_json::json!({ "sysctls": { "vm.swappiness": "1" } })).unwrap();
        spec.pools[1].health_gate.probe = probe;
        fleet.roll_out(&[spec]);
        fleet.run();
        let jobs = fleet.done.iter().filter(|(_, kind, _)| *kind == JobKind::UpdateHost);
        let probed: Vec<bool> = jobs.map(|(.., argument)| argument.update_target().unwrap().probe).collect();
        assert_eq!((probed, fleet.probes()), (expected.to_vec(), Vec::new()));
    }
}
