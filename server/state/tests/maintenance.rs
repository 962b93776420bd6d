//! Tests of upgrades, drains and reboots through the real commands. `histories` tests the planner
//! in isolation.

mod agent_upgrades;
mod configuration;
mod defragmentation;
mod endpoint;
mod estimates;
mod gates;
mod health;
mod histories;
pub(crate) mod keys;
mod kubelet_restarts;
mod moves;
mod object_gates;
mod operations;
mod order;
mod patches;
mod probe;
mod reboots;
mod recovery;
mod removal;
mod restored_records;
mod sampling;
mod tasks;
mod tolerance;
mod trial_start;
mod update_checks;

use muster_model::{
    JobArgument,
    condition::ClusterCondition::{ControllerManagerReady, SchedulerReady},
    maintenance::{
        drain::{Drain, DrainOptions, Drained, DrainedNode, PodsLeft},
        gates::{AddonProblem, Lease},
        upgrade::{EtcdStatus, Inspection, Target},
    },
    release::Release,
};
use muster_planner::maintenance::Wait;
use muster_state::{
    NodeId, Phase, Reason, Refusal,
    command::{
        ControlMaintenance, GrantLock, JobOutcome, MaintainNodes, MaintenanceAction, NodeAction, RecordAutomaticPlan,
        RecordDisconnection, RecordDrain, RecordHealth, RecordHello, RecordInspection, RecordPublication, Report,
        RetryNode, StartRollout, UpdateCluster,
    },
    maintenance::record::Publication,
    maintenance::record::{Stage, Step},
    record::{Attachment, Cluster, ClusterSpec, Job, JobInput, JobKind, LockKind, StreamEnd},
};
use serde_json::json;

use crate::world::driver::{done, failed};
use crate::world::{self, World};
use crate::{
    conditions::healthy,
    drift_correction::{ca_lost, reconciled},
};

const STREAM: Attachment = Attachment { server: 1, start: 1, stream: 1 };
const OLD: &str = "v1.36.2";
const NEW: &str = "v1.37.0";

pub(crate) fn upgrade(versions: &[&str]) -> StartRollout {
    let releases = versions.iter().map(|version| Release { version: (*version).into(), files: Vec::new() }).collect();
    StartRollout {
        cluster: "c1".into(),
        from: OLD.into(),
        releases,
        options: muster_state::maintenance::record::RolloutOptions { no_snapshot: true, ..Default::default() },
    }
}

pub(crate) fn steer(action: MaintenanceAction) -> ControlMaintenance {
    ControlMaintenance { cluster: "c1".into(), action }
}

pub(crate) fn ask(action: NodeAction, node: &NodeId) -> MaintainNodes {
    MaintainNodes {
        nodes: [node.clone()].into(),
        action,
        drain: DrainOptions::default(),
        now: false,
        allows_quorum_loss: false,
    }
}

fn id(machine: u8) -> NodeId {
    NodeId::from(format!("{machine:02}node"))
}

/// A cluster of 3 control planes and 2 workers whose agents complete each job immediately.
struct Fleet {
    world: World,
    /// The version that each etcd member reports; empty if it does not respond.
    etcd: [&'static str; 3],
    /// The Nodes that are not Ready.
    not_ready: Vec<String>,
    /// The Nodes that have a cordon which Muster did not set.
    cordoned: Vec<String>,
    /// The completed maintenance jobs, with their arguments.
    done: Vec<(NodeId, JobKind, JobArgument)>,
    /// Whether an API server reports its new version after its upgrade.
    reports_versions: bool,
    /// The state of the Leases, or `None` if they are being renewed.
    lease: Option<Lease>,
    /// The add-on that has not rolled out, if any.
    addons: Option<AddonProblem>,
    /// The nodes that run a DNS replica.
    dns_nodes: Vec<NodeId>,
    /// Why the replicas are not spread yet, if they are not.
    dns_wait: Option<String>,
    /// The name of a Pod that is not Ready and fails the health check of every node, if any.
    unready_pod: Option<String>,
    /// Whether a PodDisruptionBudget protects a Pod on every Node.
    has_budget: bool,
    /// The result of writing a generation to kubeadm's ConfigMaps.
    publication: Publication,
    /// The blockers of the leader's plan to update outdated nodes.
    blockers: Vec<String>,
}

impl Fleet {
    fn new() -> Self {
        Self::from_world(World::busy())
    }

    fn from_world(mut world: World) -> Self {
        world.settle();
        world.done(healthy());
        let joined: Vec<NodeId> = world.state.nodes_of(&"c1".into()).map(|node| node.id.clone()).collect();
        let mut fleet = Self {
            world,
            etcd: ["3.7.0"; 3],
            not_ready: Vec::new(),
            cordoned: Vec::new(),
            done: Vec::new(),
            reports_versions: true,
            lease: None,
            addons: None,
            dns_nodes: Vec::new(),
            dns_wait: None,
            unready_pod: None,
            has_budget: false,
            publication: Publication::Done,
            blockers: Vec::new(),
        };
        joined.iter().for_each(|node| fleet.send_hello(node, OLD, |_| {}));
        fleet
    }

    fn send_hello(&mut self, node: &NodeId, version: &str, change: impl FnOnce(&mut RecordHello)) {
        let mut hello = RecordHello { stream: Some(STREAM), ..world::hello(node, self.world.node(node).facts.clone()) };
        hello.preflight.kubelet_version = version.into();
        if let Some(last) = self.world.node(node).preflight.clone() {
            hello.preflight.generation = last.generation;
            hello.preflight.control_plane_digest = last.control_plane_digest;
            hello.preflight.kubelet_digest = last.kubelet_digest;
            hello.preflight.api_endpoints = last.api_endpoints;
            hello.preflight.sandbox_image = last.sandbox_image;
        }
        change(&mut hello);
        self.world.done(hello);
    }

    fn disconnect(&mut self, node: &NodeId) {
        self.world.done(RecordDisconnection { node: node.clone(), stream: STREAM, how: StreamEnd::Silent });
    }

    fn cluster(&self) -> &Cluster {
        &self.world.state.clusters[&"c1".into()]
    }

    fn configure(&mut self, change: impl FnOnce(&mut ClusterSpec)) {
        let mut spec = self.cluster().spec.clone();
        change(&mut spec);
        self.world.done(UpdateCluster::new("c1".into(), self.cluster().revision, spec));
    }

    fn waits(&self) -> Vec<Wait> {
        muster_planner::maintenance::plan(&self.world.state, self.cluster(), self.world.now_ms)
            .map(|it| it.plan.waits)
            .unwrap_or_default()
    }

    fn step(&self, node: &NodeId) -> Option<Step> {
        self.world.node(node).maintenance.cycle.as_ref().map(|cycle| cycle.step)
    }

    fn jobs(&self, kind: JobKind) -> Vec<NodeId> {
        self.done.iter().filter(|(_, done, _)| *done == kind).map(|(node, ..)| node.clone()).collect()
    }

    fn end(&mut self, job: &Job, outcome: JobOutcome) {
        self.world.done(Report::new(job.node.clone(), job.id.clone(), outcome));
    }

    fn execute(&mut self, job: &Job) {
        if let JobInput::Maintenance(argument) = &job.input {
            self.done.push((job.node.clone(), job.kind, argument.clone()));
            let Target { version, generation, .. } = argument.update_target().cloned().unwrap_or_default();
            if generation > 0 {
                self.apply_generation(&job.node, job.kind, generation);
            } else if job.kind == JobKind::UpdateKubelet {
                self.send_hello(&job.node, &version, |_| {});
            } else if job.kind == JobKind::UpdateControlPlane && self.reports_versions {
                self.api_server_reports(&job.node, &version);
            }
        }
        self.end(job, done(None));
    }

    /// Makes `node` report the part of generation `number` that a job of this `kind` applies.
    fn apply_generation(&mut self, node: &NodeId, kind: JobKind, number: u64) {
        let generation = self.cluster().configuration.generation(number).unwrap();
        let applied = self.cluster().configuration_of(self.world.node(node), generation).unwrap();
        if kind != JobKind::PrepareUpdate {
            self.send_hello(node, OLD, |RecordHello { preflight, .. }| {
                preflight.generation = number;
                if kind == JobKind::UpdateKubelet {
                    preflight.kubelet_digest = applied.kubelet.digest;
                } else if kind == JobKind::UpdateKubeconfigs {
                    preflight.api_endpoints = vec![applied.endpoint];
                } else {
                    preflight.control_plane_digest = applied.control_plane.digest;
                }
            });
        }
    }

    fn api_server_reports(&mut self, node: &NodeId, version: &str) {
        let mut health = self.cluster().health.clone();
        health.api_server_versions.insert(self.world.node(node).label(), version.into());
        self.world.done(RecordHealth { cluster: "c1".into(), health });
    }

    /// Records that the leader reaches the cluster's API.
    fn connect(&mut self) {
        self.world.done(crate::conditions::link(muster_state::record::LinkCondition::Connected, "direct"));
    }

    fn advance(&mut self) {
        self.world.advance_maintenance();
    }

    /// Returns the result of a node sync that starts now and evicts every Pod that can be evicted.
    fn sync(&self) -> RecordDrain {
        let sync: Drain = muster_planner::maintenance::node_sync(&self.world.state, self.cluster(), self.world.now_ms);
        let left = |node: &DrainedNode| {
            let pods = u32::from(self.has_budget && node.options.disable_eviction != Some(true));
            PodsLeft { node: node.name.clone(), pods, waits_for: "shop/db".into(), daemons: None }
        };
        let lease = self.lease.clone().unwrap_or_else(|| Lease::Held(self.world.now_ms.to_string()));
        let leases = [(ControllerManagerReady, lease.clone()), (SchedulerReady, lease)];
        let found = Drained {
            nodes: sync.drain.iter().map(left).collect(),
            verified: sync.verify.iter().map(|check| (check.name.clone(), self.unready_pod.clone())).collect(),
            leases: sync.reads_leases.then(|| Ok(leases.into())),
            addons: self.addons.clone(),
            dns_nodes: self.dns_nodes.iter().map(|node| self.world.node(node).label()).collect(),
            dns_wait: self.dns_wait.clone(),
            uncordoned: sync.uncordon.clone(),
            not_ready: self.not_ready.clone(),
            cordoned_by_others: self.cordoned.clone(),
            ..Drained::default()
        };
        RecordDrain { cluster: "c1".into(), sync, started_ms: self.world.now_ms, result: Ok(found) }
    }

    /// Returns the result of a cluster inspection that starts now.
    fn inspection(&self) -> RecordInspection {
        let member = |(at, version): (usize, &str)| EtcdStatus {
            name: format!("cp{}", at + 1),
            version: version.into(),
            ..EtcdStatus::default()
        };
        let inspection =
            Inspection { etcd: self.etcd.into_iter().enumerate().map(member).collect(), ..Inspection::default() };
        RecordInspection { cluster: "c1".into(), started_ms: self.world.now_ms, result: Ok(inspection) }
    }

    /// Returns whether a node sync is due, and whether a cluster inspection is due.
    fn due(&self) -> (bool, bool) {
        let outlook = muster_planner::maintenance::plan(&self.world.state, self.cluster(), self.world.now_ms);
        outlook.map(|it| (it.plan.sync, it.plan.inspection)).unwrap_or_default()
    }

    /// Performs the leader's due work against the cluster's API.
    fn run_leader_work(&mut self) {
        let (revision, blockers) = (self.cluster().revision, self.blockers.clone());
        let automatic = RecordAutomaticPlan { cluster: "c1".into(), revision, blockers };
        if automatic.changes_state(&self.world.state) {
            self.world.done(automatic);
        }
        let (sync, inspection) = self.due();
        if sync {
            self.world.done(self.sync());
        }
        if inspection {
            self.world.done(self.inspection());
        }
        if self.waits().contains(&Wait::Publication) && self.publication != Publication::default() {
            let run = self.cluster().maintenance.running().unwrap().run;
            self.world.done(RecordPublication { cluster: "c1".into(), run, result: self.publication.clone() });
        }
        let is_due = self.world.state.settings_due(self.cluster(), self.world.now_ms).is_some();
        if is_due && self.cluster().maintenance.stage() == Some(Stage::Settings) {
            self.world.done(reconciled(self.world.now_ms, ""));
        }
    }

    /// Runs until an open job matches `stops`, or until there is no progress for 10 seconds.
    fn run_until(&mut self, stops: impl Fn(&Job) -> bool) -> Option<Job> {
        let mut moved_ms = self.world.now_ms;
        while self.world.now_ms < moved_ms.max(self.cluster().maintenance.moved_ms) + 10_000 {
            self.world.now_ms += 2_000;
            self.advance();
            let attached = self.world.state.nodes.values().filter(|node| node.attached.is_some());
            let open: Vec<Job> = attached.flat_map(|node| node.open_jobs()).cloned().collect();
            if let Some(job) = open.iter().find(|job| stops(job)) {
                return Some(job.clone());
            }
            self.run_leader_work();
            open.iter().for_each(|job| self.execute(job));
            moved_ms = if open.iter().any(Job::is_maintenance) { self.world.now_ms } else { moved_ms };
        }
        None
    }

    /// Starts the node's pending maintenance operation, without evicting its Pods.
    fn begin_cycle(&mut self, node: &NodeId) {
        self.world.done(self.sync());
        self.advance();
        assert_eq!(self.step(node), Some(Step::Draining), "{:?}", self.waits());
        self.world.now_ms += 1_000;
    }

    fn run(&mut self) {
        self.run_until(|_| false);
    }

    fn run_to(&mut self, node: &NodeId, kind: JobKind) -> Job {
        let job = self.run_until(|job| job.node == *node && job.kind == kind);
        job.unwrap_or_else(|| panic!("{node} gets no {kind}: {:?}", self.waits()))
    }
}

#[test]
fn upgrade_across_two_minor_versions_finishes_the_first_before_starting_the_second() {
    let mut fleet = Fleet::new();
    fleet.world.done(upgrade(&[NEW, "v1.38.1"]));
    let refusal = fleet.world.apply(upgrade(&[NEW])).unwrap_err();
    assert!(matches!(refusal, Refusal::Invalid { .. }) && refusal.to_string().contains("v1.38.1"), "{refusal}");
    fleet.run();
    assert_eq!(fleet.cluster().maintenance.running(), None, "{:?}", fleet.waits());
    let jobs = fleet.done.iter().map(|(_, kind, argument)| (*kind, argument.update_target().unwrap().clone()));
    let mut order: Vec<_> = jobs.map(|(kind, target)| (target.version, kind.to_string(), target.first)).collect();
    assert_eq!(order.len(), 2 * (5 + 3 + 5));
    order.dedup();
    let of = |version: &str| {
        let plane = "update-control-plane";
        [("prepare-update", false), (plane, true), (plane, false), ("update-kubelet", false)]
            .map(|(kind, first)| (version.to_owned(), kind.to_owned(), first))
    };
    assert_eq!(order, [of(NEW), of("v1.38.1")].concat());
}

#[test]
fn control_plane_upgrade_is_blocked_until_all_etcd_members_run_at_least_3_5_26() {
    let mut fleet = Fleet::new();
    fleet.etcd = ["3.6.8", "3.6.12", "3.6.5"];
    fleet.world.done(upgrade(&[NEW]));
    fleet.run();
    assert_eq!(fleet.jobs(JobKind::UpgradeEtcd), [id(1), id(3)]);
    assert!(fleet.done.iter().all(|(.., argument)| argument.update_target().unwrap().etcd_tag == "3.6.11-0"));
    assert_eq!((fleet.waits(), fleet.jobs(JobKind::UpdateControlPlane)), (vec![Wait::EtcdTooOld], vec![]));
    fleet.etcd = ["3.6.11", "", "3.6.11"];
    fleet.run();
    assert_eq!(fleet.waits(), [Wait::Etcd]);
    fleet.etcd[1] = "3.6.12";
    fleet.run_to(&id(1), JobKind::UpdateControlPlane);
}

#[test]
fn upgrade_halts_at_a_failed_job_until_a_user_retries_it() {
    let mut fleet = Fleet::new();
    fleet.world.done(upgrade(&[NEW]));
    let job = fleet.run_until(|job| job.kind == JobKind::UpdateKubelet && job.node > id(3)).unwrap();
    let (worker, steps) = (job.node.clone(), fleet.world.node(&job.node).steps.clone());
    // The new kubelet is installed but fails to start.
    fleet.send_hello(&worker, NEW, |_| {});
    fleet.end(&job, failed("no cgroups"));
    fleet.run();
    assert!(matches!(fleet.waits()[..], [Wait::Failed(_)]), "{:?}", fleet.waits());
    assert_eq!((fleet.jobs(JobKind::UpdateKubelet), fleet.step(&worker)), (vec![id(1)], Some(Step::Working)));
    fleet.world.done(RetryNode { node: worker.clone(), automatic: false });
    fleet.run();
    let node = fleet.world.node(&worker);
    assert_eq!((node.attempt, node.phase, &node.steps), (1, Phase::Ready, &steps));
    assert_eq!((fleet.jobs(JobKind::UpdateKubelet).len(), fleet.waits()), (5, vec![]));
}

#[test]
fn node_is_still_upgraded_if_the_new_version_is_installed_but_not_running() {
    let mut fleet = Fleet::new();
    for node in fleet.world.state.nodes.values_mut() {
        node.observation
            .iter_mut()
            .for_each(|seen| seen.kubelet_version = if node.id == id(5) { NEW } else { OLD }.into());
    }
    (1..=5).for_each(|machine| fleet.send_hello(&id(machine), NEW, |_| {}));
    fleet.world.done(upgrade(&[NEW]));
    fleet.run();
    assert_eq!(fleet.jobs(JobKind::PrepareUpdate), [1, 2, 3, 4].map(id), "only the last has joined with it");
    assert_eq!(fleet.jobs(JobKind::UpdateKubelet).len(), 4);
}

#[test]
fn control_plane_upgrade_never_overlaps_with_joins_renewals_or_drift_checks() {
    let mut fleet = Fleet::new();
    let fourth = fleet.world.control_plane(7, "cp4");
    fleet.world.advance_to(&fourth, JobKind::JoinPrepare);
    fleet.world.done(upgrade(&[NEW]));
    fleet.run();
    assert!(fleet.waits().contains(&Wait::ControlPlanes(0)), "{:?}", fleet.waits());
    fleet.world.report(&fourth, done(None));
    fleet.world.done(GrantLock { cluster: "c1".into(), kind: LockKind::EtcdJoin, node: fourth.clone() });
    fleet.world.settle();
    fleet.send_hello(&fourth, OLD, |_| {});
    let job = fleet.run_to(&id(1), JobKind::UpdateControlPlane);
    fleet.execute(&job);
    fleet.send_hello(&id(2), OLD, |hello| hello.preflight.findings.push(ca_lost()));
    let (state, later_ms) = (&fleet.world.state, fleet.world.now_ms + 3_600_000);
    assert!(state.renewal_blocker(fleet.world.node(&id(2)), later_ms).is_some());
    assert!(state.task_need(fleet.world.node(&id(2)), JobKind::ReconcileControlPlane, later_ms).is_none());
    fleet.run();
    assert_eq!(fleet.jobs(JobKind::UpdateControlPlane), [1, 2, 3, 7].map(id));
    fleet.send_hello(&id(2), NEW, |hello| hello.preflight.findings.push(ca_lost()));
    fleet.world.now_ms += 3_600_000;
    fleet.run_to(&id(2), JobKind::ReconcileControlPlane);
}

#[test]
fn upgrade_checks_etcd_versions_again_after_a_new_control_plane_joins() {
    let mut fleet = Fleet::new();
    let fourth = fleet.world.control_plane(7, "cp4");
    fleet.world.advance_to(&fourth, JobKind::JoinPrepare);
    fleet.world.done(upgrade(&[NEW]));
    fleet.run();
    assert_eq!(fleet.cluster().maintenance.stage(), Some(Stage::ControlPlanes));
    fleet.world.settle();
    fleet.send_hello(&fourth, OLD, |hello| hello.facts.ephemeral_state = true);
    fleet.etcd[2] = "3.6.8";
    let job = fleet.run_until(|job| job.kind.lock().is_some()).unwrap();
    assert_eq!(job.kind, JobKind::UpgradeEtcd);
    fleet.etcd[2] = "3.6.11";
    fleet.run_to(&fourth, JobKind::UpdateKubelet);
}

#[test]
fn user_can_exclude_a_disconnected_worker_from_an_upgrade_but_not_a_control_plane() {
    let mut fleet = Fleet::new();
    fleet.disconnect(&id(5));
    fleet.world.done(upgrade(&[NEW]));
    fleet.run();
    assert!(matches!(
        (fleet.cluster().maintenance.stage(), &fleet.waits()[..]),
        (Some(Stage::Prepare), [Wait::Unable(_)])
    ));
    assert!(fleet.world.apply(ask(NodeAction::Skip, &id(1))).is_err());
    fleet.world.done(ask(NodeAction::Skip, &id(5)));
    fleet.run();
    let last = fleet.world.state.events.back().unwrap();
    assert!(
        last.reason == Reason::RolloutEnded && last.message.to_string().ends_with("skipped machines: 1"),
        "{last:?}"
    );
}

#[test]
fn upgrade_respects_maintenance_window_and_pause() {
    let mut fleet = Fleet::new();
    let hour = (fleet.world.now_ms / 3_600_000 + 2) % 24;
    fleet.configure(|spec| spec.maintenance = vec![format!("{hour}:00-{}:00", hour + 1)]);
    fleet.world.done(upgrade(&[NEW]));
    fleet.run();
    assert_eq!((fleet.done.len(), fleet.waits()), (5, vec![Wait::Window]));
    fleet.world.done(steer(MaintenanceAction::Pause));
    fleet.world.now_ms += 2 * 3_600_000;
    fleet.run();
    assert_eq!((fleet.done.len(), fleet.waits()), (5, vec![Wait::Paused]));
    fleet.world.done(steer(MaintenanceAction::Resume));
    fleet.run_to(&id(1), JobKind::UpdateControlPlane);
}

#[test]
fn node_stays_cordoned_if_its_upgrade_job_fails_after_the_upgrade_was_cancelled() {
    let mut fleet = Fleet::new();
    fleet.world.done(upgrade(&[NEW]));
    let job = fleet.run_to(&id(1), JobKind::UpdateKubelet);
    fleet.world.done(muster_state::testing::cancellation(&fleet.world.state, &"c1".into()));
    assert!(fleet.world.apply(upgrade(&["v1.37.1"])).is_err(), "that job is of another version");
    fleet.end(&job, failed("no cgroups"));
    fleet.run();
    assert_eq!([1, 2, 3, 4, 5].map(|it| fleet.step(&id(it))), [Some(Step::Held), None, None, None, None]);
    fleet.world.done(upgrade(&[NEW]));
    fleet.run();
    assert_eq!((fleet.jobs(JobKind::UpdateKubelet).len(), fleet.step(&id(1))), (5, Some(Step::Held)));
}

#[test]
fn upgrade_emits_a_rollback_warning_if_an_api_server_already_runs_the_target_version() {
    for (runs, is_said) in [(OLD, false), (NEW, true)] {
        let mut fleet = Fleet::new();
        fleet.send_hello(&id(1), OLD, |hello| hello.preflight.api_server_version = runs.into());
        fleet.world.done(upgrade(&[NEW]));
        fleet.run();
        let mut events = fleet.world.state.events.iter();
        assert_eq!(events.any(|event| event.message.to_string().contains("needs an earlier etcd snapshot")), is_said);
    }
}
