//! Tests of rolling out configuration generations.

use muster_model::{NamedNode, configuration::Settings};
use muster_state::{maintenance::record::RolloutOptions, record::Generation};

use super::*;
use JobKind::{PrepareUpdate, UpdateControlPlane, UpdateKubelet};

/// Returns a cluster whose nodes all report generation 1.
pub(super) fn configured() -> Fleet {
    let mut fleet = Fleet::new();
    (1..=5).for_each(|machine| fleet.apply_generation(&id(machine), UpdateKubelet, 1));
    fleet
}

/// Returns the cluster's initial spec with an API server flag.
pub(super) fn with_verbosity(level: u8) -> ClusterSpec {
    let mut spec = world::spec("c1");
    spec.kubeadm.cluster = json!({ "apiServer": { "extraArgs": [{ "name": "v", "value": level.to_string() }] } });
    spec
}

/// Returns the cluster's initial spec with a kubelet setting for one pool.
pub(super) fn with_max_pods(pool: &str, pods: u8) -> ClusterSpec {
    let mut spec = world::spec("c1");
    spec.pools.iter_mut().find(|it| it.name == pool).unwrap().kubelet = json!({ "maxPods": pods });
    spec
}

impl Fleet {
    /// Returns the command that rolls out one generation for each spec, in order.
    pub(super) fn update(&self, specs: &[ClusterSpec]) -> UpdateCluster {
        let generation = |(spec, number)| Generation {
            number,
            settings: Settings::from_spec(spec, |_| 0),
            files: None,
            encryption_keys: None,
            started: false,
        };
        let numbers = self.cluster().configuration.desired().number + 1..;
        UpdateCluster {
            generations: specs.iter().zip(numbers).map(generation).collect(),
            rollout: Some(upgrade(&[])),
            ..UpdateCluster::new("c1".into(), self.cluster().revision, specs.last().unwrap().clone())
        }
    }

    pub(super) fn roll_out(&mut self, specs: &[ClusterSpec]) {
        self.world.done(self.update(specs));
    }

    /// Returns the command that lists only this machine in the last pool, and rolls that out.
    fn list_in_last_pool(&self, machine: Option<u8>) -> UpdateCluster {
        let entry = |machine| NamedNode::new(self.world.node(&id(machine)).placement().unwrap().name.clone());
        let mut spec = self.cluster().spec.clone();
        spec.pools.last_mut().unwrap().nodes = machine.map(entry).into_iter().collect();
        UpdateCluster { rollout: Some(upgrade(&[])), ..UpdateCluster::new("c1".into(), self.cluster().revision, spec) }
    }

    fn published(&self) -> u64 {
        self.cluster().configuration.published.number
    }

    /// Returns the reason of the cluster's `ConfigurationApplied` condition.
    pub(super) fn reason(&self) -> String {
        self.world.state.configuration_condition(self.cluster()).reason
    }

    /// Returns and forgets the completed jobs, each with its node and the generation that it applied.
    pub(super) fn take_jobs(&mut self) -> Vec<(NodeId, JobKind, u64)> {
        let generation = |argument: &JobArgument| argument.update_target().unwrap().generation;
        self.done.drain(..).map(|(node, kind, argument)| (node, kind, generation(&argument))).collect()
    }

    /// Joins a worker that has the settings of generation 1.
    fn join_outdated_worker(&mut self, machine: u8) {
        let node = self.world.worker(machine);
        self.world.settle();
        self.send_hello(&node, OLD, |hello| hello.preflight.generation = 1);
    }
}

/// Returns the jobs that check `generation` on all `machines`, and then apply it on each in cycle.
pub(super) fn pass(machines: &[u8], kind: JobKind, generation: u64) -> Vec<(NodeId, JobKind, u64)> {
    let jobs = |kind| machines.iter().map(move |machine| (id(*machine), kind, generation));
    jobs(PrepareUpdate).chain(jobs(kind)).collect()
}

#[test]
fn rollout_updates_only_nodes_whose_configuration_differs_and_is_marked_applied_after_the_last_one() {
    for (spec, expected) in [
        (with_verbosity(2), pass(&[1, 2, 3], UpdateControlPlane, 2)),
        (with_max_pods("workers", 50), pass(&[4, 5], UpdateKubelet, 2)),
    ] {
        let mut fleet = configured();
        fleet.roll_out(&[spec]);
        let (last, kind, _) = expected.last().unwrap();
        let job = fleet.run_to(last, *kind);
        assert_eq!((fleet.published(), fleet.reason().as_str()), (1, "RollingOut"));
        fleet.execute(&job);
        fleet.run();
        assert_eq!(fleet.take_jobs(), expected);
        assert_eq!((fleet.published(), fleet.reason().as_str()), (2, "Applied"), "{:?}", fleet.waits());
        assert!(fleet.world.state.nodes_of(&"c1".into()).all(|node| fleet.cluster().generation_of(node) == 2));
    }
}

#[test]
fn control_planes_get_the_next_configuration_only_after_the_previous_one_is_published_to_the_cluster() {
    let mut fleet = configured();
    fleet.publication = Publication::default();
    fleet.roll_out(&[with_verbosity(2), with_verbosity(3)]);
    fleet.run();
    assert_eq!(fleet.take_jobs(), pass(&[1, 2, 3], UpdateControlPlane, 2));
    assert_eq!((fleet.published(), fleet.waits()), (1, vec![Wait::Publication]));
    fleet.publication = Publication::Done;
    let job = fleet.run_to(&id(1), UpdateControlPlane);
    assert_eq!(fleet.published(), 2);
    fleet.execute(&job);
    fleet.run();
    assert_eq!(fleet.take_jobs(), pass(&[1, 2, 3], UpdateControlPlane, 3));
    assert_eq!((fleet.published(), fleet.reason().as_str()), (3, "Applied"));
}

#[test]
fn failed_node_update_stops_the_rollout_and_the_new_configuration_is_not_published_to_the_cluster() {
    let mut fleet = configured();
    fleet.roll_out(&[with_verbosity(2)]);
    let job = fleet.run_to(&id(2), UpdateControlPlane);
    fleet.end(&job, failed("unknown flag"));
    fleet.run();
    assert_eq!((fleet.jobs(UpdateControlPlane), fleet.waits()), (vec![id(1)], vec![Wait::Failed(1)]));
    assert_eq!((fleet.published(), fleet.reason().as_str()), (1, "RolloutStopped"));
}

#[test]
fn stopped_configuration_rollout_does_not_block_certificate_renewal() {
    let mut fleet = configured();
    fleet.roll_out(&[with_verbosity(2)]);
    let job = fleet.run_to(&id(2), UpdateControlPlane);
    let blocker = |fleet: &Fleet| fleet.world.state.renewal_blocker(fleet.world.node(&id(3)), fleet.world.now_ms);
    assert!(blocker(&fleet).is_some(), "only one control plane restarts at a time");
    fleet.end(&job, failed("unknown flag"));
    assert_eq!(blocker(&fleet), None);
}

#[test]
fn new_configuration_is_refused_while_a_node_is_updating_but_replaces_a_stopped_rollout() {
    let mut fleet = configured();
    fleet.roll_out(&[with_max_pods("workers", 1)]);
    let job = fleet.run_to(&id(4), UpdateKubelet);
    let corrected = fleet.update(&[with_max_pods("workers", 50)]);
    assert!(matches!(fleet.world.apply(corrected.clone()), Err(Refusal::Invalid { .. })));
    fleet.end(&job, failed("the kubelet is unhealthy"));
    fleet.run();
    assert_eq!(fleet.step(&id(4)), Some(Step::Working));
    fleet.take_jobs();
    fleet.world.done(corrected);
    assert_eq!(fleet.step(&id(4)), Some(Step::Uncordoning));
    fleet.run();
    assert_eq!(fleet.take_jobs(), pass(&[4, 5], UpdateKubelet, 3));
    assert_eq!((fleet.published(), fleet.step(&id(4)), fleet.waits()), (3, None, vec![]));
    assert_eq!(fleet.cluster().configuration.superseded, []);
}

#[test]
fn reverting_a_failed_configuration_rollout_updates_only_the_nodes_that_it_had_changed() {
    let mut fleet = configured();
    fleet.roll_out(&[with_verbosity(2)]);
    let job = fleet.run_to(&id(2), UpdateControlPlane);
    fleet.end(&job, failed("unknown flag"));
    fleet.take_jobs();
    fleet.roll_out(&[world::spec("c1")]);
    fleet.run();
    assert_eq!(fleet.take_jobs(), pass(&[1], UpdateControlPlane, 3));
    assert_eq!((fleet.published(), fleet.reason().as_str()), (3, "Applied"));
}

#[test]
fn requesting_a_rollout_that_is_already_running_only_updates_its_options() {
    let mut fleet = configured();
    fleet.roll_out(&[with_verbosity(2)]);
    fleet.run_to(&id(2), UpdateControlPlane);
    let before = fleet.world.state.clone();
    fleet.world.done(upgrade(&[]));
    assert_eq!((&fleet.world.state.clusters, &fleet.world.state.nodes), (&before.clusters, &before.nodes));
    let options = RolloutOptions { ignores_window: true, ..RolloutOptions::default() };
    fleet.world.done(StartRollout { options, ..upgrade(&[]) });
    let mut expected = before.clusters[&"c1".into()].maintenance.rollout.clone().unwrap();
    expected.options = RolloutOptions { ignores_window: true, no_snapshot: true, ..RolloutOptions::default() };
    assert_eq!(fleet.cluster().maintenance.running(), Some(&expected));
}

#[test]
fn configuration_change_that_affects_no_joined_node_and_no_config_map_completes_without_a_rollout() {
    let mut fleet = configured();
    let mut spec = with_max_pods("queue", 50);
    fleet.roll_out(std::slice::from_ref(&spec));
    assert_eq!((fleet.published(), &fleet.cluster().maintenance.rollout), (2, &None));
    spec.kubeadm.proxy = json!({ "mode": "nftables" });
    fleet.roll_out(&[spec]);
    assert_eq!(fleet.published(), 2, "the ConfigMap of kube-proxy must change first");
    fleet.run();
    assert_eq!((fleet.published(), fleet.take_jobs()), (3, vec![]));
}

#[test]
fn node_with_an_outdated_configuration_is_updated_automatically_but_only_once() {
    let mut fleet = configured();
    fleet.roll_out(&[with_max_pods("workers", 50)]);
    fleet.run();
    fleet.take_jobs();
    fleet.join_outdated_worker(7);
    assert_eq!(fleet.reason(), "NodesOutdated");
    fleet.blockers = vec!["local changes".into()];
    fleet.run();
    let condition = fleet.world.state.configuration_condition(fleet.cluster());
    assert!(fleet.take_jobs().is_empty() && condition.message.ends_with("blocked: local changes"), "{condition:?}");
    fleet.blockers.clear();
    fleet.run();
    assert_eq!((fleet.take_jobs(), fleet.reason().as_str()), (pass(&[7], UpdateKubelet, 2), "Applied"));
    // The update had no effect.
    fleet.send_hello(&id(7), OLD, |hello| hello.preflight.kubelet_digest.clear());
    fleet.run();
    assert_eq!((fleet.take_jobs(), fleet.reason().as_str()), (vec![], "NodesOutdated"));
}

#[test]
fn node_that_was_skipped_in_a_rollout_is_updated_only_when_a_user_requests_it() {
    let mut fleet = configured();
    fleet.roll_out(&[with_max_pods("workers", 50)]);
    fleet.world.done(ask(NodeAction::Skip, &id(5)));
    fleet.run();
    assert_eq!((fleet.published(), fleet.take_jobs()), (2, pass(&[4], UpdateKubelet, 2)));
    fleet.join_outdated_worker(7);
    fleet.run();
    assert_eq!(fleet.take_jobs(), pass(&[7], UpdateKubelet, 2));
    fleet.world.done(upgrade(&[]));
    fleet.run();
    assert_eq!((fleet.take_jobs(), fleet.reason().as_str()), (pass(&[5], UpdateKubelet, 2), "Applied"));
}

#[test]
fn failure_to_update_the_cluster_config_maps_stops_the_rollout_until_a_new_configuration_is_applied() {
    let mut fleet = configured();
    fleet.publication = Publication::Failed("kube-proxy crashes".into());
    let mut spec = world::spec("c1");
    spec.kubeadm.proxy = json!({ "mode": "ipvs" });
    fleet.roll_out(&[spec]);
    fleet.run();
    fleet.publication = Publication::Done;
    fleet.run();
    assert_eq!(fleet.waits(), [Wait::PublicationFailed]);
    assert_eq!((fleet.published(), fleet.reason().as_str()), (1, "RolloutStopped"));
    fleet.roll_out(&[world::spec("c1")]);
    fleet.run();
    assert_eq!((fleet.published(), fleet.reason().as_str()), (3, "Applied"));
}

#[test]
fn configuration_change_is_rolled_out_before_a_version_upgrade_that_was_requested_with_it() {
    let mut fleet = configured();
    fleet.world.done(UpdateCluster { rollout: Some(upgrade(&[NEW])), ..fleet.update(&[with_verbosity(2)]) });
    fleet.run_to(&id(4), PrepareUpdate);
    assert!(fleet.done.iter().all(|(.., argument)| argument.update_target().unwrap().version == OLD));
    assert_eq!((fleet.published(), fleet.take_jobs()), (2, pass(&[1, 2, 3], UpdateControlPlane, 2)));
    fleet.run();
    assert!(fleet.done.iter().all(|(.., argument)| argument.update_target().unwrap().version == NEW));
    assert_eq!((fleet.jobs(UpdateControlPlane).len(), fleet.jobs(UpdateKubelet).len()), (3, 5));
    assert_eq!(fleet.reason(), "Applied");
}

#[test]
fn move_waits_for_the_gate_of_the_new_pool_if_the_old_one_has_none() {
    let mut fleet = configured();
    let (mut update, last) = (fleet.list_in_last_pool(Some(4)), fleet.cluster().spec.pools.len() - 1);
    let gate = json!({ "resource": "volumes.example.com", "all": "status.ok" });
    update.spec.pools[last].health_gate.objects = vec![serde_json::from_value(gate).unwrap()];
    fleet.world.done(update);
    fleet.run();
    assert!(fleet.step(&id(4)).is_none() && fleet.waits().contains(&Wait::Objects(last)), "{:?}", fleet.waits());
}

#[test]
fn move_that_is_withdrawn_during_its_drain_reverts_the_host_settings() {
    let mut fleet = configured();
    fleet.has_budget = true;
    fleet.send_hello(&id(4), OLD, |hello| hello.preflight.host_digest = "before".into());
    fleet.world.done(fleet.list_in_last_pool(Some(4)));
    fleet.run();
    assert_eq!((fleet.jobs(JobKind::UpdateHost), fleet.step(&id(4))), (vec![id(4)], Some(Step::Draining)));
    fleet.send_hello(&id(4), OLD, |hello| hello.preflight.host_digest = "moved".into());
    fleet.world.done(fleet.list_in_last_pool(None));
    fleet.run();
    assert_eq!((fleet.jobs(JobKind::UpdateHost), fleet.step(&id(4))), (vec![id(4), id(4)], None));
    assert_eq!(fleet.reason(), "Applied");
}

#[test]
fn move_can_be_withdrawn_once_its_job_has_failed_which_ends_the_rollout() {
    let mut fleet = configured();
    fleet.world.done(fleet.list_in_last_pool(Some(4)));
    let job = fleet.run_to(&id(4), UpdateKubelet);
    assert!(fleet.world.apply(fleet.list_in_last_pool(None)).is_err());
    fleet.end(&job, failed("unknown cipher"));
    fleet.world.done(fleet.list_in_last_pool(None));
    fleet.run();
    assert_eq!((fleet.reason().as_str(), fleet.step(&id(4))), ("Applied", None));
    assert_eq!(fleet.world.node(&id(4)).placement().unwrap().pool, "workers");
}

#[test]
fn join_that_exceeds_the_etcd_quota_starts_again_after_the_rollout_that_raises_it() {
    use muster_model::condition::{ClusterCondition::EtcdSpaceAvailable, ConditionStatus::False};
    use muster_state::{command::Sweep, etcd::JOIN_QUOTA_TOO_SMALL};

    let mut fleet = configured();
    let fourth = fleet.world.control_plane(7, "cp4");
    fleet.world.advance_to(&fourth, JobKind::JoinPrepare);
    fleet.world.done(crate::conditions::observed(EtcdSpaceAvailable, False, JOIN_QUOTA_TOO_SMALL, &[]));
    fleet.world.done(Sweep {});
    assert!(!fleet.world.node(&fourth).has_stopped(), "a running step is not interrupted");
    fleet.world.report(&fourth, done(None));
    fleet.roll_out(&[with_verbosity(2)]);
    fleet.world.done(Sweep {});
    fleet.run();
    assert_eq!(fleet.published(), 2, "{:?}", fleet.waits());

    fleet.world.done(healthy());
    fleet.world.settle();
    let node = fleet.world.node(&fourth);
    assert_eq!((node.attempt, node.phase), (2, Phase::Ready));
}
