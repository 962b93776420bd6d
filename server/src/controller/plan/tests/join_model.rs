//! A model-based test of control-plane joins.
//!
//! It runs the real replicated state, planner, wire conversions, and the agent's decider, executor
//! and reset guard. It models etcd's membership, the kubelet, kubeadm, the disk and the leader's
//! link. Each run numbers the injection points that it passes, and injects each fault at the point
//! with the scheduled number.
//!
//! Invariants: no voter's data is deleted, no node is locked, and after the faults end the join
//! either completes or reports what a user must do.

mod agent;
mod cluster;
mod machine;

use std::sync::Arc;
use std::time::Duration;

use muster_state::command::{ObserveNodes, RetryNode};
use muster_state::record::ApiNode;
use parking_lot::Mutex;
use tokio::time::{Instant, sleep};

use self::agent::Agent;
use self::cluster::{Fault, Kubeadm, Model};
use super::*;

/// Virtual time between two rounds of the server and the agents.
const TICK: Duration = Duration::from_secs(3);
/// Virtual time after which a join that has neither completed nor stopped counts as stuck.
const DEADLINE: Duration = Duration::from_secs(3 * 3600);

type Shared = Arc<Mutex<Model>>;

#[derive(Clone, Copy, Debug)]
struct Scenario {
    /// The number of control planes before and after the joins.
    size: (usize, usize),
    kubeadm: Kubeadm,
    /// Whether Muster has the cluster's CA keys. If `false`, each kubelet submits a CSR, and the
    /// Muster leader cannot remove etcd learners.
    has_ca_key: bool,
}

impl Scenario {
    /// Returns a fleet whose initial control planes are Ready and whose other nodes are enrolled.
    fn initial_world(self) -> World {
        let mut world = World::new("v1.34.3", self.size.1, 0);
        world.attached = (0..self.size.0).map(|at| NodeId::from(format!("id-cp{at}"))).collect();
        world.run(20);
        if self.kubeadm != Kubeadm::Phased {
            world = world.with_whole_joins();
        }
        for (at, node) in world.state.nodes.values_mut().enumerate() {
            (node.facts.addresses, node.simulated) = (vec![cluster::address(at)], false);
        }
        let cluster = world.state.clusters.get_mut(&world.cluster).unwrap();
        cluster.spec.kubernetes.csr_approval = Some(CsrApproval::Muster);
        cluster.keys.extend(self.has_ca_key.then(|| ("ca.key".to_owned(), sealed())));
        if self.has_ca_key {
            world.add_etcd_key();
        }
        world
    }

    /// Runs the model with the scheduled `faults`, and returns the number of fault injection points
    /// that the run reached.
    fn check(self, initial: &World, faults: &[(usize, Fault)]) -> usize {
        let model = Arc::new(Mutex::new(Model::new(initial.clone(), self, faults)));
        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build().unwrap();
        let outcome = runtime.block_on(self.run(&model, faults.len()));
        let model = model.lock();
        assert!(outcome.is_ok(), "{outcome:?} in {self:?} with {faults:?}:\n{}", model.trace.join("\n"));
        model.points
    }

    async fn run(self, model: &Shared, faults: usize) -> Result<(), String> {
        let mut agents: Vec<Agent> = (self.size.0..self.size.1).map(|at| Agent::new(model, at)).collect();
        let (started, mut has_retried) = (Instant::now(), false);
        while started.elapsed() < DEADLINE {
            serve(&mut model.lock());
            for agent in &mut agents {
                agent.tick().await;
            }
            sleep(TICK).await;
            let mut model = model.lock();
            model.check_invariants()?;
            if model.has_active_fault() {
                continue;
            }
            if model.world.all_ready() {
                return model.check_complete();
            }
            // A voter whose files a power loss has destroyed blocks all other joins, so the advice
            // on its own node counts.
            let damaged = model.members.iter().find(|member| !member.learner && !model.is_running(member));
            let damaged = damaged.map(|member| NodeId::from(format!("id-cp{}", member.machine)));
            let mut nodes =
                model.world.state.nodes.values().filter(|it| damaged.as_ref().is_none_or(|id| it.id == *id));
            let Some(node) = nodes.find(|node| node.failure.as_ref().is_some_and(|it| it.retry_at_ms == 0)) else {
                continue;
            };
            let (node, message) = (node.id.clone(), node.message.clone());
            if faults < 2 || !message.to_string().contains("`muster node retry`") {
                return Err(format!("the join stopped: {message}"));
            }
            // The suggested retry must work, unless the voter is damaged.
            if std::mem::replace(&mut has_retried, true) {
                let is_explained = damaged.is_some() && message.to_string().contains("If the member is beyond repair");
                return if is_explained { Ok(()) } else { Err(format!("a retry did not help: {message}")) };
            }
            let now_ms = model.world.now_ms;
            model.world.state.apply_command(now_ms, RetryNode { node, automatic: false }).unwrap();
        }
        let model = model.lock();
        Err(format!("stuck: {:?}", model.world.state.nodes.values().map(|node| &node.message).collect::<Vec<_>>()))
    }
}

/// Runs the planner and the leader's simulated controllers once.
fn serve(model: &mut Model) {
    model.world.now_ms += u64::try_from(TICK.as_millis()).unwrap();
    model.advance();
    if !model.server_is_up() {
        return;
    }
    model.world.reconcile();
    model.world.api_is_up = model.has_quorum();
    if model.world.api_is_up {
        observe_nodes(model);
    }
    model.world.lead();
    let view = model.world.state.clusters[&model.world.cluster].etcd.as_ref().filter(|view| view.is_current());
    for removal in view.map(|view| view.removals.clone()).unwrap_or_default() {
        if model.members.iter().any(|member| !member.learner && member.id.to_string() == removal.member) {
            model.violation = Some(format!("the leader removed voter {}", removal.member));
        }
        model.remove_member(&removal.member);
    }
}

/// Records changes to the Node objects of the joining machines.
fn observe_nodes(model: &mut Model) {
    let changed = model.machines.iter().filter(|(_, machine)| machine.heartbeat_ms.is_some()).filter_map(|(at, _)| {
        let (name, ready) = (format!("cp{at}"), model.node_is_ready(*at));
        let known = model.world.node(&name).api.as_ref().and_then(|seen| seen.node.as_ref()).map(|node| node.ready);
        let node = ApiNode { uid: "u".into(), ready, message: String::new(), kubelet_version: String::new() };
        (known != Some(ready)).then(|| (name.try_into().unwrap(), Some(node)))
    });
    let command = ObserveNodes { cluster: model.world.cluster.clone(), nodes: changed.collect() };
    if !command.nodes.is_empty() {
        model.world.state.apply_command(model.world.now_ms, command).unwrap();
    }
}

/// Checks every fault at every injection point, and every 41st pair of faults. `TEST_SEED` shifts that sample.
/// `JOIN_MODEL_STRIDE=1` checks all pairs, which takes about 1 hour.
#[expect(clippy::disallowed_methods, reason = "the variable selects how much a test checks")]
fn explore(size: (usize, usize)) {
    let stride: usize = std::env::var("JOIN_MODEL_STRIDE").map_or(41, |text| text.parse().unwrap());
    let offset = usize::try_from(muster_state::testing::seed().unwrap_or(0)).unwrap() % stride;
    let faults_from = |first: usize, end: usize| (first..end).flat_map(|at| Fault::ALL.map(|fault| (at, fault)));
    for kubeadm in [Kubeadm::Phased, Kubeadm::Whole, Kubeadm::KubeletFirst] {
        for has_ca_key in [true, false] {
            let scenario = Scenario { size, kubeadm, has_ca_key };
            let initial = scenario.initial_world();
            let mut pairs = 0_usize;
            for first in faults_from(0, scenario.check(&initial, &[])) {
                // Recovery from the first fault passes additional injection points.
                for second in faults_from(first.0, scenario.check(&initial, &[first])) {
                    pairs += 1;
                    if pairs % stride == offset {
                        scenario.check(&initial, &[first, second]);
                    }
                }
            }
            println!("{scenario:?}: {} of {pairs} pairs", pairs / stride);
        }
    }
}

/// Crashes the agent as kubeadm starts, so that kubeadm continues alone, and cuts the power at each
/// of the next injection points.
fn cut_power_after_agent_crash(scenario: Scenario) {
    let initial = scenario.initial_world();
    // With the CA key, the request for the kubelet's certificate comes first.
    let start = usize::from(scenario.has_ca_key);
    for at in start..start + 8 {
        scenario.check(&initial, &[(start, Fault::AgentCrash), (at, Fault::PowerLoss)]);
    }
}

#[test]
fn restarted_agent_can_remove_its_learner_after_a_power_loss() {
    cut_power_after_agent_crash(Scenario { size: (1, 2), kubeadm: Kubeadm::KubeletFirst, has_ca_key: false });
}

#[test]
fn voter_that_lost_its_files_is_reported_while_another_node_tries_to_join() {
    cut_power_after_agent_crash(Scenario { size: (3, 5), kubeadm: Kubeadm::Whole, has_ca_key: true });
}

#[test]
fn scaling_from_1_to_2_control_planes_survives_faults() {
    explore((1, 2));
}

#[test]
#[ignore = "e2e: slow"]
fn scaling_from_2_to_3_control_planes_survives_faults() {
    explore((2, 3));
}

#[test]
#[ignore = "e2e: slow"]
fn scaling_from_3_to_5_control_planes_survives_faults() {
    explore((3, 5));
}
