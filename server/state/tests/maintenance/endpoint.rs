//! Tests of rolling out a new control plane endpoint.

use muster_model::configuration::Settings;
use muster_state::record::Generation;

use super::configuration::{configured, pass};
use super::*;
use JobKind::{PrepareUpdate, UpdateControlPlane, UpdateKubeconfigs};

const NEXT: &str = "next.site.example:6443";

/// Returns a cluster whose nodes all use its endpoint, and that endpoint.
fn running() -> (Fleet, String) {
    let mut fleet = configured();
    (1..=5).for_each(|machine| fleet.apply_generation(&id(machine), UpdateKubeconfigs, 1));
    let endpoint = fleet.cluster().endpoint().to_owned();
    (fleet, endpoint)
}

impl Fleet {
    /// Starts the move from the endpoint `from` to `to`. If `adds_name` is set, a first generation
    /// adds the new host to the certificates.
    fn move_endpoint(&mut self, from: &str, to: &str, adds_name: bool) {
        let (mut spec, stored) = (self.cluster().spec.clone(), &self.cluster().configuration);
        spec.kubernetes.endpoint = to.into();
        let last = Settings::from_spec(&spec, |_| 0).with_former_endpoints(&[from.to_owned()].into());
        let first = adds_name.then(|| last.clone().with_endpoint_of(&stored.published.settings));
        let generation =
            |(settings, number)| Generation { number, settings, files: None, encryption_keys: None, started: false };
        let generations = first.into_iter().chain([last]).zip(stored.desired().number + 1..).map(generation).collect();
        let update = UpdateCluster::new("c1".into(), self.cluster().revision, spec);
        self.world.done(UpdateCluster { generations, rollout: Some(upgrade(&[])), ..update });
    }
}

#[test]
fn nodes_switch_without_drains_after_all_certificates_have_the_name_and_all_nodes_have_checked_it() {
    let (mut fleet, old) = running();
    fleet.has_budget = true;
    fleet.move_endpoint(&old, NEXT, true);
    let job = fleet.run_to(&id(5), UpdateKubeconfigs);
    assert_eq!(fleet.cluster().endpoint(), old);
    assert!(fleet.world.state.why_control_planes_wait(fleet.cluster()).is_some());
    fleet.execute(&job);
    fleet.run();
    let expected = [pass(&[1, 2, 3], UpdateControlPlane, 2), pass(&[1, 2, 3, 4, 5], UpdateKubeconfigs, 3)];
    assert_eq!(fleet.take_jobs(), expected.concat());
    assert_eq!((fleet.cluster().endpoint(), fleet.reason().as_str()), (NEXT, "Applied"));
    assert_eq!(fleet.world.state.why_control_planes_wait(fleet.cluster()), None);
    assert!(fleet.cluster().configuration.published.settings.certifies(&old));
}

#[test]
fn no_node_switches_if_one_cannot_reach_the_new_endpoint() {
    let (mut fleet, old) = running();
    fleet.move_endpoint(&old, NEXT, true);
    let job = fleet.run_to(&id(5), PrepareUpdate);
    fleet.end(&job, failed("no route to host"));
    fleet.run();
    assert_eq!((fleet.jobs(UpdateKubeconfigs), fleet.reason().as_str()), (vec![], "RolloutStopped"));
    assert_eq!(fleet.cluster().endpoint(), old);
}

#[test]
fn reverting_a_cancelled_change_switches_back_only_the_nodes_that_had_switched() {
    let (mut fleet, old) = running();
    fleet.move_endpoint(&old, NEXT, true);
    let job = fleet.run_to(&id(2), UpdateKubeconfigs);
    fleet.world.done(muster_state::testing::cancellation(&fleet.world.state, &"c1".into()));
    fleet.execute(&job);
    fleet.run();
    fleet.take_jobs();
    assert_eq!(fleet.cluster().endpoint(), old);
    assert!(fleet.world.state.why_control_planes_wait(fleet.cluster()).is_some());
    fleet.move_endpoint(NEXT, &old, false);
    fleet.run();
    assert_eq!(fleet.take_jobs(), pass(&[1, 2], UpdateKubeconfigs, 4));
    assert_eq!(
        (fleet.reason().as_str(), fleet.world.state.why_control_planes_wait(fleet.cluster())),
        ("Applied", None)
    );
}

#[test]
fn skipped_worker_and_worker_that_joined_through_the_old_endpoint_catch_up() {
    let (mut fleet, old) = running();
    fleet.move_endpoint(&old, NEXT, true);
    fleet.world.done(ask(NodeAction::Skip, &id(5)));
    fleet.run();
    fleet.take_jobs();
    assert_eq!((fleet.cluster().endpoint(), fleet.reason().as_str()), (NEXT, "NodesLeftBehind"));
    let late = fleet.world.worker(7);
    fleet.world.settle();
    fleet.apply_generation(&late, UpdateKubeconfigs, 3);
    fleet.send_hello(&late, OLD, |hello| hello.preflight.api_endpoints = vec![old]);
    fleet.run();
    assert_eq!(fleet.take_jobs(), pass(&[7], UpdateKubeconfigs, 3));
    fleet.world.done(upgrade(&[]));
    fleet.run();
    assert_eq!((fleet.take_jobs(), fleet.reason().as_str()), (pass(&[5], UpdateKubeconfigs, 3), "Applied"));
}

#[test]
fn endpoint_of_a_running_cluster_cannot_change_without_a_generation() {
    let (fleet, _) = running();
    let mut spec = fleet.cluster().spec.clone();
    spec.kubernetes.endpoint = NEXT.into();
    let refusal = UpdateCluster::new("c1".into(), fleet.cluster().revision, spec).check(&fleet.world.state);
    assert!(refusal.unwrap_err().to_string().contains("spec.kubernetes.endpoint"));
}

#[test]
fn etcd_snapshot_is_due_as_soon_as_a_rollout_ends() {
    let (mut fleet, old) = running();
    fleet.move_endpoint(&old, NEXT, true);
    let is_due = |fleet: &Fleet| fleet.world.state.is_snapshot_due(fleet.cluster(), fleet.world.now_ms);
    let job = fleet.run_to(&id(5), UpdateKubeconfigs);
    assert!(!is_due(&fleet));
    fleet.execute(&job);
    fleet.run();
    assert!(is_due(&fleet));
}

#[test]
fn kubelets_switch_only_after_dns_is_spread() {
    let (mut fleet, old) = running();
    fleet.connect();
    fleet.dns_nodes = vec![id(1)];
    fleet.dns_wait = Some("a DNS replica is moving".into());
    fleet.move_endpoint(&old, NEXT, false);
    fleet.run();
    assert_eq!((fleet.jobs(UpdateKubeconfigs), fleet.waits()), (vec![], vec![Wait::Dns]));
    fleet.dns_wait = None;
    fleet.run();
    assert_eq!(fleet.jobs(UpdateKubeconfigs).len(), 5);
}
