//! Tests of the planner against the state machine, with simulated machines and no real clock or
//! I/O.

use std::collections::BTreeMap;

use muster_state::{
    Command, NodeId, Phase,
    command::{JobOutcome, Report},
    record::{ClusterSpec, CsrApproval, EtcdMember, JobKind, JobState, LockKind, Node, Observation, Role},
    testing::done,
};

use super::testing::{World, leader, mk_pool, plan, sealed};
use super::{PlanInput, PlannedAction};

mod etcd;
mod imported;
mod join_model;
mod joins;
mod preflight;

fn command(planned: &PlannedAction) -> Option<&Command> {
    if let PlannedAction::Propose(command) = planned { Some(command) } else { None }
}

impl World {
    /// Makes every machine's kubeadm unable to run join phases separately.
    fn with_whole_joins(mut self) -> Self {
        for node in self.state.nodes.values_mut() {
            node.preflight.as_mut().expect("a report").join_phases.clear();
        }
        self
    }

    /// Runs the next pending join step on every connected machine, and then runs the leader's
    /// simulated controllers once.
    fn machines_act(&mut self) {
        for id in &self.attached.clone() {
            self.step(id);
        }
        self.lead();
    }

    fn step(&mut self, id: &NodeId) {
        let Some(node) = self.state.nodes.get(id) else { return };
        let Some(step) = node.current_step().filter(|step| step.is_open() && self.state.may_run(node, step.kind))
        else {
            return;
        };
        let (kind, attempt, name) = (step.kind, node.attempt, node.label());
        let (report, fails) = match self.fails.remove(&(id.clone(), kind.step_id())) {
            Some(clean) => {
                let (cause, message) = ("ApiServerUnreachable".into(), "no answer".into());
                (JobOutcome::Failed { cause, message, clean }, true)
            }
            None => (done(None), false),
        };
        let joins_etcd = matches!(kind, JobKind::Init | JobKind::JoinEtcd | JobKind::JoinWhole) && !fails;
        if joins_etcd {
            self.etcd.push(EtcdMember {
                id: (self.etcd.len() + 1).to_string(),
                name,
                peer_urls: Vec::new(),
                learner: false,
            });
        }
        let report = match report {
            JobOutcome::Succeeded { .. } => JobOutcome::Succeeded {
                kept_static_pods: false,
                patch: None,
                members: joins_etcd.then(|| self.etcd.clone()),
                observation: (kind == JobKind::WaitReady).then(|| Observation {
                    found: true,
                    ready: true,
                    ..Observation::default()
                }),
                summary: String::new(),
            },
            other => other,
        };
        let (node, step) = (id.clone(), kind.step_id().into());
        let command = Report { node, attempt, job: step, outcome: report, elapsed_ms: 5 };
        self.state.apply_command(self.now_ms, command).expect("a report");
    }

    fn run(&mut self, rounds: usize) {
        for _ in 0..rounds {
            self.now_ms += 1_000;
            self.reconcile();
            self.check();
            self.machines_act();
            self.check();
        }
    }

    fn check(&self) {
        let joining = self.state.nodes.values().filter(|node| node.phase == Phase::JoiningEtcd).count();
        assert!(joining <= 1, "{joining} nodes join etcd at once");
        let inits =
            self.state.nodes.values().flat_map(|node| &node.steps).filter(|step| step.kind == JobKind::Init).count();
        assert!(inits <= 1, "{inits} nodes were told to init");
    }
}

#[test]
fn fleet_becomes_ready_with_single_init_and_serial_etcd_joins() {
    let mut world = World::new("v1.36.2", 3, 8);
    world.run(30);
    assert!(world.all_ready(), "{:?}", world.state.nodes.values().map(|n| (n.label(), n.phase)).collect::<Vec<_>>());
    let lock = world.state.clusters[&world.cluster].lock(LockKind::EtcdJoin);
    assert_eq!((lock.holder, lock.grants), (None, 2));
    // Every token that was created for a node has been deleted from the cluster.
    assert!(world.state.bootstrap_tokens.values().all(|token| {
        token.id.as_str() == "first0" || token.state == muster_state::record::BootstrapTokenState::Deleted
    }));
}

#[test]
fn another_node_runs_kubeadm_init_if_the_first_fails_without_leaving_partial_state() {
    let mut world = World::new("v1.36.2", 2, 0);
    world.fails.insert((NodeId::from("id-cp0"), "init"), true);
    world.run(30);
    assert!(world.all_ready());
    let cluster = &world.state.clusters[&world.cluster];
    assert_eq!(cluster.lock(LockKind::Init).grants, 2);
}

#[test]
fn kubeadm_init_is_retried_on_the_same_node_if_its_failure_left_partial_state() {
    let mut world = World::new("v1.36.2", 2, 1);
    for _ in 0..120 {
        world.fails.insert((NodeId::from("id-cp0"), "init"), false);
        world.run(1);
    }
    assert_eq!((world.node("cp0").phase, world.node("cp0").attempt), (Phase::Failed, 5));
    assert_eq!(world.node("cp1").phase, Phase::WaitingForInit);
    world.fails.clear();
    let retry = muster_state::command::RetryNode { node: NodeId::from("id-cp0"), automatic: false };
    world.state.apply_command(world.now_ms, retry).expect("a retry");
    world.run(30);
    assert!(world.all_ready());
    assert!(world.node("cp0").job(&"init".into()).is_some(), "init stays with its first holder");
}

#[test]
fn worker_retries_a_failed_join_with_a_new_bootstrap_token() {
    let mut world = World::new("v1.36.2", 1, 1);
    world.fails.insert((NodeId::from("id-w0"), "join"), true);
    world.run(30);
    assert!(world.all_ready());
    assert_eq!((world.node("w0").attempt, world.minted), (2, 2));
}

#[test]
fn joins_wait_while_cluster_api_is_unreachable() {
    let mut world = World::new("v1.36.2", 1, 1);
    world.api_is_up = false;
    world.run(14);
    assert_eq!(world.node("w0").phase, Phase::WaitingForToken);
    assert!(world.node("w0").steps.is_empty());
    world.api_is_up = true;
    world.run(20);
    assert!(world.all_ready());
}

#[test]
fn kubelet_newer_than_control_plane_fails_preflight() {
    let mut world = World::new("v1.35.0", 1, 0);
    world.enrol_versioned("late", "v1.36.2");
    world.run(5);
    let late = world.node("late");
    assert_eq!(late.phase, Phase::Preflight);
    assert!(late.message.to_string().contains("1.36"), "{}", late.message);
}

impl World {
    fn enrol_versioned(&mut self, name: &str, version: &str) {
        let cluster = &self.state.clusters[&self.cluster];
        let mut spec = cluster.spec.clone();
        spec.pools.push(mk_pool("late", Role::Worker, &[name.to_owned()]));
        let update = muster_state::command::UpdateCluster::new(self.cluster.clone(), cluster.revision, spec);
        self.state.apply_command(self.now_ms, update).expect("an update");
        self.enrol(name, version);
    }
}

#[test]
fn failed_step_after_kubeadm_init_is_retried_without_running_init_again() {
    let mut world = World::new("v1.36.2", 1, 1);
    world.fails.insert((NodeId::from("id-cp0"), JobKind::WaitReady.step_id()), true);
    world.run(60);
    assert!(world.all_ready());
    assert_eq!(world.node("cp0").attempt, 2);
    assert_eq!(world.state.clusters[&world.cluster].lock(LockKind::Init).grants, 1);
}

#[test]
fn no_work_is_planned_for_nodes_whose_identity_is_unverified_after_a_restore() {
    for rounds in 0..12 {
        let mut world = World::new("v1.36.2", 3, 2);
        world.fails.insert((NodeId::from("id-w0"), "join"), true);
        world.run(rounds);
        world.state.nodes.values_mut().for_each(|node| node.identity.generation = 0);
        world.now_ms += 3_600_000;
        let is_attached = |node: &Node| world.attached.contains(&node.id);
        let view = PlanInput { state: &world.state, now_ms: world.now_ms, is_attached: &is_attached };
        let planned = plan(view);
        let idle =
            |one: &PlannedAction| matches!(command(one), Some(Command::Sweep(_) | Command::EvaluatePreflight(_)));
        assert!(planned.iter().all(idle), "after {rounds} rounds: {planned:?}");
    }
}

#[test]
fn node_gets_no_lock_token_or_step_until_its_software_is_installed() {
    let mut world = World::new("v1.36.2", 1, 1);
    let pools = &mut world.state.clusters.get_mut(&world.cluster).expect("a cluster").spec.pools;
    pools.iter_mut().for_each(|pool| pool.install.software = Some(muster_model::enums::SoftwareSource::Packages));
    world.run(5);
    let install = |world: &mut World, name: &str| {
        let node = world.node(name);
        assert_eq!((node.phase, node.preflight_passed, &node.bootstrap_token), (Phase::Installing, false, &None));
        let job = node.open_jobs().find(|job| job.kind == JobKind::InstallSoftware).expect("a job");
        let report = Report::new(node.id.clone(), job.id.clone(), done(None));
        world.state.apply_command(world.now_ms, report).expect("a report");
        world.run(20);
    };
    assert_eq!(world.state.clusters[&world.cluster].lock(LockKind::Init).grants, 0);
    install(&mut world, "cp0");
    assert_eq!((world.node("cp0").phase, world.minted), (Phase::Ready, 0));
    install(&mut world, "w0");
    assert!(world.all_ready());
}
