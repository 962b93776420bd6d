//! Tests of removing and replacing nodes, against a model of etcd and of the Node objects.

mod histories;

use std::collections::{BTreeMap, BTreeSet};

use muster_model::job::RemovalMode;
use muster_state::{
    command::{
        ApproveNode, EtcdObserved, EvaluatePreflight, LockNode, ObserveEtcd, ObserveNodes, RecordNodeDeletion,
        StartRemoval,
    },
    etcd::quorum,
    operation::Kind,
    record::{ApiNode, EtcdMember, LinkCondition, RemovalStage, WatchedMember},
};

use super::*;
use crate::operations::{assert_failed, cancel, outcome, retry};

/// A fleet together with the real state of its cluster.
struct Model {
    fleet: Fleet,
    /// etcd's voters by name, each with whether it is running.
    voters: BTreeMap<String, bool>,
    /// The names of the Node objects.
    objects: BTreeSet<String>,
    /// The names of the machines that were reset.
    reset: Vec<String>,
}

fn removal(machines: &[u8]) -> StartRemoval {
    StartRemoval { nodes: machines.iter().map(|machine| id(*machine)).collect(), ..StartRemoval::default() }
}

fn removal_of_dead(machine: u8) -> StartRemoval {
    StartRemoval { powered_off: [id(machine)].into(), ..removal(&[machine]) }
}

impl Model {
    fn new() -> Self {
        Self::from_world(World::busy())
    }

    fn from_world(world: World) -> Self {
        let mut fleet = Fleet::from_world(world);
        fleet.connect();
        let nodes = || fleet.world.state.nodes.values().filter(|node| node.has_joined());
        let voters = nodes().filter(|node| node.is_control_plane()).map(|node| (node.label(), true)).collect();
        let objects = nodes().map(|node| node.label()).collect();
        let ids: Vec<NodeId> = nodes().map(|node| node.id.clone()).collect();
        let mut model = Self { fleet, voters, objects, reset: Vec::new() };
        ids.iter().for_each(|node| model.connect(node));
        model.observe();
        model
    }

    fn connect(&mut self, node: &NodeId) {
        self.fleet.send_hello(node, OLD, |hello| hello.simulated = false);
        self.voters.entry(self.fleet.world.node(node).label()).and_modify(|runs| *runs = true);
    }

    fn power_off(&mut self, node: &NodeId) {
        self.fleet.disconnect(node);
        self.voters.entry(self.fleet.world.node(node).label()).and_modify(|runs| *runs = false);
    }

    fn has_quorum(&self) -> bool {
        self.voters.values().filter(|runs| **runs).count() >= quorum(self.voters.len())
    }

    fn observe(&mut self) {
        let member = |(name, runs): (&String, &bool)| WatchedMember {
            member: EtcdMember { id: format!("id-{name}"), name: name.clone(), peer_urls: Vec::new(), learner: false },
            healthy: *runs,
            version: String::new(),
        };
        let seen = match self.has_quorum() {
            true => EtcdObserved::Members(self.voters.iter().map(member).collect()),
            false => EtcdObserved::Nothing("timeout".into()),
        };
        self.fleet.world.done(ObserveEtcd { cluster: "c1".into(), after: self.fleet.world.state.last_event, seen });
    }

    fn remove_member(&mut self, name: &str) {
        self.voters.remove(name);
        assert!(self.has_quorum(), "etcd lost quorum without {name}: {:?}", self.voters);
    }

    /// Does the leader's work on etcd and on the cluster's API once.
    fn run_leader(&mut self) {
        self.observe();
        if !self.has_quorum() {
            return;
        }
        for removal in self.fleet.cluster().etcd.clone().unwrap_or_default().removals {
            self.remove_member(removal.member.trim_start_matches("id-"));
        }
        let (sync, inspection) = self.fleet.due();
        if sync {
            self.fleet.world.done(self.fleet.sync());
        }
        if inspection {
            let status = |(name, runs): (&String, &bool)| EtcdStatus {
                name: name.clone(),
                version: if *runs { "3.7.0" } else { "" }.into(),
                ..EtcdStatus::default()
            };
            let result = Ok(Inspection { etcd: self.voters.iter().map(status).collect(), ..Inspection::default() });
            self.fleet.world.done(RecordInspection { result, ..self.fleet.inspection() });
        }
        let gone = self.fleet.cluster().nodes_to_delete.clone();
        for name in &gone {
            assert!(!self.voters.contains_key(name.as_str()), "the Node of voter {name} is deleted");
            self.objects.remove(name.as_str());
        }
        if !gone.is_empty() {
            self.fleet.world.done(RecordNodeDeletion { cluster: "c1".into(), gone, problem: String::new() });
        }
    }

    fn open_jobs(&self) -> Vec<Job> {
        let attached = self.fleet.world.state.nodes.values().filter(|node| node.attached.is_some());
        attached.flat_map(|node| node.open_jobs()).cloned().collect()
    }

    fn execute(&mut self, job: &Job) {
        let name = self.fleet.world.node(&job.node).label();
        if job.kind == JobKind::Decommission {
            assert!(!self.voters.contains_key(&name), "voter {name} is reset");
            self.reset.push(name);
        } else if job.input == JobInput::Maintenance(JobArgument::Removal(RemovalMode::RemoveMember)) {
            self.remove_member(&name);
        }
        self.fleet.execute(job);
    }

    /// Runs for a minute, or until an open job has this kind.
    fn run_until(&mut self, kind: Option<JobKind>) -> Option<Job> {
        for _ in 0..30 {
            self.fleet.world.now_ms += 2_000;
            self.fleet.advance();
            if let Some(job) = self.open_jobs().into_iter().find(|job| Some(job.kind) == kind) {
                return Some(job);
            }
            self.run_leader();
            self.open_jobs().iter().for_each(|job| self.execute(job));
        }
        None
    }

    fn run(&mut self) {
        self.run_until(None);
    }

    #[track_caller]
    fn assert_refused(&mut self, command: StartRemoval, text: &str) {
        let refusal = self.fleet.world.apply(command).expect_err("the removal is refused").to_string();
        assert!(refusal.contains(text), "{refusal}");
    }

    fn stage(&self, machine: u8) -> Option<RemovalStage> {
        Some(self.fleet.world.node(&id(machine)).maintenance.removal.as_ref()?.stage)
    }

    fn is_gone(&self, machine: u8) -> bool {
        !self.fleet.world.state.nodes.contains_key(&id(machine))
    }

    fn voter_names(&self) -> Vec<&str> {
        self.voters.keys().map(String::as_str).collect()
    }

    fn replacement(&self, name: &str) -> Option<ApproveNode> {
        Some(ApproveNode { name: Some(world::name(name)), ..self.fleet.world.approval(&id(6)) })
    }
}

#[test]
fn worker_is_drained_and_reset_before_its_node_is_deleted() {
    let mut model = Model::new();
    let name = model.fleet.world.node(&id(4)).label();
    model.fleet.has_budget = true;
    model.fleet.world.done(removal(&[4]));
    model.run();
    assert_eq!((model.fleet.step(&id(4)), model.reset.len()), (Some(Step::Draining), 0));
    let drain = DrainOptions { disable_eviction: Some(true), ..DrainOptions::default() };
    model.fleet.world.done(StartRemoval { drain, ..removal(&[4]) });
    let job = model.run_until(Some(JobKind::Decommission)).unwrap();
    assert!(model.objects.contains(&name));
    model.fleet.end(&job, failed("busy"));
    model.run();
    assert_eq!(model.stage(4), Some(RemovalStage::Reset));
    model.fleet.world.done(removal(&[4]));
    model.run();
    assert!(model.is_gone(4) && !model.objects.contains(&name) && model.reset == [name]);
    assert!(model.fleet.cluster().maintenance.left_cycles.is_empty());
}

#[test]
fn two_of_three_control_planes_are_removed_one_at_a_time() {
    let mut model = Model::new();
    let plan = removal(&[2, 3]).plan(&model.fleet.world.state).unwrap();
    let last = plan.steps.last().unwrap().to_string();
    assert!(last.contains("before: 2 voters, 2 healthy, 2 needed for quorum; after: 1 voters, 1 healthy"), "{last}");
    model.fleet.world.done(removal(&[2, 3]));
    model.run_until(Some(JobKind::Decommission)).unwrap();
    assert_eq!((model.voter_names(), model.fleet.step(&id(3))), (vec!["cp1", "cp3"], None));
    model.run();
    assert!(model.is_gone(2) && model.is_gone(3));
    assert_eq!(model.voter_names(), ["cp1"]);
    model.assert_refused(removal(&[1]), "no control plane would remain");
}

#[test]
fn removal_that_would_lose_quorum_is_refused_with_the_numbers() {
    let mut model = Model::new();
    model.assert_refused(removal(&[1, 2, 3]), "no control plane would remain");
    model.power_off(&id(3));
    model.observe();
    let numbers = "before: 3 voters, 2 healthy, 2 needed for quorum; after: 2 voters, 1 healthy, 2 needed";
    model.assert_refused(removal(&[2]), numbers);
    model.power_off(&id(2));
    model.observe();
    model.assert_refused(removal_of_dead(3), "etcd did not return its members");
}

#[test]
fn dead_voter_is_removed_although_every_gate_is_closed() {
    let mut model = Model::new();
    model.fleet.world.done(ask(NodeAction::Reboot, &id(3)));
    model.run_until(Some(JobKind::Reboot)).unwrap();
    model.power_off(&id(3));
    model.fleet.world.done(steer(MaintenanceAction::Pause));
    model.fleet.lease = Some(Lease::Free);
    model.observe();
    model.assert_refused(removal(&[3]), "--powered-off");
    model.fleet.world.done(removal_of_dead(3));
    model.run();
    assert!(model.is_gone(3) && model.reset.is_empty() && !model.objects.contains("cp3"));
    assert_eq!(model.voter_names(), ["cp1", "cp2"]);
}

#[test]
fn control_plane_whose_member_has_stopped_is_removed_at_any_step_of_a_peers_reboot() {
    for step in [Step::Drained, Step::Returning] {
        let mut model = Model::new();
        model.fleet.world.done(ask(NodeAction::Reboot, &id(1)));
        if step == Step::Drained {
            model.fleet.begin_cycle(&id(1));
        } else {
            let reboot = model.run_until(Some(JobKind::Reboot)).unwrap();
            model.execute(&reboot);
        }
        model.voters.insert("cp3".into(), false);
        model.observe();
        model.run();
        assert_eq!(model.fleet.step(&id(1)), Some(step));
        model.fleet.world.done(removal(&[3]));
        model.run();
        assert!(model.is_gone(3) && model.fleet.step(&id(1)).is_none(), "{step:?}: {:?}", model.fleet.waits());
        assert_eq!((model.voter_names(), model.fleet.jobs(JobKind::Reboot)), (vec!["cp1", "cp2"], vec![id(1)]));
    }
}

#[test]
fn unfinished_reboot_does_not_wait_for_a_leaving_peer_unless_its_etcd_is_stopped() {
    for (pod, is_retried) in [("kube-scheduler", true), ("etcd", false)] {
        let mut model = Model::new();
        model.fleet.world.done(ask(NodeAction::Reboot, &id(1)));
        let reboot = model.run_until(Some(JobKind::Reboot)).unwrap();
        model.fleet.end(&reboot, failed("busy"));
        model.fleet.world.done(removal(&[3]));
        model.fleet.send_hello(&id(3), OLD, |hello| {
            hello.simulated = false;
            hello.preflight.stopped_pods = vec![pod.into()];
        });
        model.fleet.world.done(muster_state::command::RetryNode { node: id(1), automatic: false });
        model.run();
        let has_ended = model.fleet.step(&id(1)).is_none() && model.is_gone(3);
        assert_eq!(has_ended, is_retried, "{pod}: {:?}", model.fleet.waits());
    }
}

#[test]
fn machine_that_shows_a_sign_of_life_cannot_be_confirmed_to_be_off() {
    let mut model = Model::new();
    model.assert_refused(removal_of_dead(3), "its agent is connected");
    model.fleet.disconnect(&id(3));
    model.assert_refused(removal_of_dead(3), "its etcd member id-cp3 responds");
    model.power_off(&id(3));
    model.observe();
    for (ready, message) in [(true, ""), (false, "KubeletNotReady: cni"), (false, "NodeStatusUnknown: silent")] {
        let node = ApiNode { uid: "u".into(), ready, message: message.into(), kubelet_version: OLD.into() };
        model.fleet.world.done(ObserveNodes { cluster: "c1".into(), nodes: [(world::name("cp3"), Some(node))].into() });
        assert_eq!(removal_of_dead(3).plan(&model.fleet.world.state).is_ok(), message.contains("Unknown"), "{message}");
    }
}

#[test]
fn removal_continues_when_its_machine_dies_and_restarts_when_a_dead_machine_returns() {
    let mut model = Model::new();
    model.fleet.world.done(removal(&[3]));
    model.run_until(Some(JobKind::LeaveControlPlane)).unwrap();
    model.power_off(&id(3));
    model.run();
    assert_eq!((model.stage(3), model.voters.len()), (Some(RemovalStage::Stop), 3));
    model.fleet.world.done(removal_of_dead(3));
    model.connect(&id(3));
    model.run();
    assert!(model.is_gone(3) && model.reset == ["cp3"]);
}

#[test]
fn node_that_alone_serves_the_endpoint_is_not_removed() {
    let mut model = Model::new();
    for machine in [1, 2] {
        let addresses = vec![format!("192.0.2.{machine}")];
        model.fleet.send_hello(&id(machine), OLD, |hello| hello.facts.addresses = addresses);
    }
    let resolved = |last: &[u8]| [("c1".into(), last.iter().map(|it| [192, 0, 2, *it].into()).collect())].into();
    model.assert_refused(
        StartRemoval { endpoint_addresses: resolved(&[1]), ..removal(&[1]) },
        "resolves only to this node",
    );
    model.assert_refused(StartRemoval { endpoint_addresses: resolved(&[1, 2]), ..removal(&[1, 2]) }, "c1.example:6443");
    model.fleet.world.done(StartRemoval { endpoint_addresses: resolved(&[1, 2]), ..removal(&[1]) });
}

#[test]
fn removal_can_be_cancelled_until_its_first_job() {
    let mut model = Model::new();
    model.fleet.has_budget = true;
    model.fleet.world.done(removal(&[3]));
    model.run();
    assert!(model.fleet.world.apply(ask(NodeAction::Reboot, &id(3))).is_err());
    model.fleet.world.done(ask(NodeAction::Uncordon, &id(3)));
    model.fleet.has_budget = false;
    model.run();
    assert_eq!((model.stage(3), model.fleet.step(&id(3)), model.voters.len()), (None, None, 3));
    model.fleet.world.done(removal(&[3]));
    model.run_until(Some(JobKind::LeaveControlPlane)).unwrap();
    let refusal = model.fleet.world.apply(ask(NodeAction::Uncordon, &id(3))).unwrap_err();
    assert!(refusal.to_string().contains("can no longer be cancelled"), "{refusal}");
}

#[test]
fn locked_node_is_refused_and_a_machine_that_never_joined_is_removed_immediately() {
    let mut model = Model::new();
    model.fleet.world.done(LockNode { node: id(4), reason: String::new() });
    model.assert_refused(removal(&[4, 6]), "muster node unlock");
    assert!(!model.is_gone(6));
    model.fleet.world.done(removal(&[6]));
    assert!(model.is_gone(6));
}

#[test]
fn without_the_etcd_ca_key_the_agent_removes_its_own_member() {
    let mut model = Model::new();
    model.fleet.world.state.clusters.values_mut().for_each(|cluster| drop(cluster.keys.remove("etcd/ca.key")));
    model.power_off(&id(3));
    model.observe();
    model.assert_refused(removal_of_dead(3), "etcdctl member remove id-cp3");
    model.connect(&id(3));
    model.observe();
    model.fleet.world.done(removal(&[3]));
    model.run();
    assert!(model.is_gone(3) && model.voters.len() == 2);
}

#[test]
fn control_plane_with_external_etcd_is_removed_without_a_member_list() {
    let mut model = Model::new();
    model.voters = [("external".to_owned(), true)].into();
    for cluster in model.fleet.world.state.clusters.values_mut() {
        cluster.spec.kubeadm.cluster = json!({ "etcd": { "external": { "endpoints": ["https://192.0.2.9:2379"] } } });
        cluster.etcd = None;
    }
    model.fleet.world.done(removal(&[3]));
    model.run();
    assert!(model.is_gone(3) && model.reset == ["cp3"]);
}

#[test]
fn running_control_plane_is_replaced_only_after_the_new_machine_has_passed_preflight() {
    let mut model = Model::new();
    model.assert_refused(
        StartRemoval { replacement: model.replacement("cp1"), ..removal(&[3]) },
        "name or the hardware",
    );
    model.assert_refused(StartRemoval { replacement: model.replacement("w"), ..removal(&[4]) }, "one control plane");
    model.fleet.world.done(StartRemoval { replacement: model.replacement("cp4"), ..removal(&[3]) });
    model.run();
    assert_eq!((model.stage(3), model.fleet.step(&id(3))), (Some(RemovalStage::Drain), None));
    model.connect(&id(6));
    let revision = model.fleet.world.node(&id(6)).preflight_revision;
    model.fleet.world.done(EvaluatePreflight { node: id(6), revision, problem: String::new() });
    model.run_until(Some(JobKind::Decommission)).unwrap();
    assert_eq!(model.fleet.world.node(&id(6)).message.to_string(), "it joins when cp3 has been removed");
    model.run();
    model.fleet.world.settle();
    assert!(model.is_gone(3) && model.fleet.world.node(&id(6)).has_joined());
}

#[test]
fn replacement_takes_the_name_of_a_dead_control_plane_after_its_node_is_gone() {
    let mut model = Model::new();
    model.power_off(&id(3));
    model.observe();
    model.fleet.world.done(StartRemoval { replacement: model.replacement("cp3"), ..removal_of_dead(3) });
    assert_eq!(model.fleet.world.node(&id(6)).phase, Phase::PendingApproval);
    model.run();
    let machine = model.fleet.world.node(&id(6));
    assert!(model.is_gone(3) && machine.is_control_plane() && machine.label() == "cp3");
}

#[test]
fn cancelling_a_replacement_withdraws_the_approval_of_the_new_machine() {
    let mut model = Model::new();
    model.fleet.world.done(StartRemoval { replacement: model.replacement("cp4"), ..removal(&[3]) });
    model.fleet.world.done(ask(NodeAction::Uncordon, &id(3)));
    assert!(model.is_gone(6) && model.stage(3).is_none());
}

#[test]
fn plan_warns_if_the_servers_cannot_resolve_the_endpoint() {
    let model = Model::new();
    let warns = |addresses| {
        let command = StartRemoval { endpoint_addresses: [("c1".into(), addresses)].into(), ..removal(&[3]) };
        command.plan(&model.fleet.world.state).unwrap().warnings.iter().any(|it| it.to_string().contains("resolve"))
    };
    assert_eq!([warns(Vec::new()), warns(vec![[192, 0, 2, 9].into()])], [true, false]);
}

#[test]
fn control_plane_is_not_removed_while_a_worker_uses_its_address_as_the_endpoint() {
    let mut model = Model::new();
    model.fleet.send_hello(&id(1), OLD, |hello| hello.facts.addresses = vec!["192.0.2.201".into()]);
    let report = model.fleet.world.state.nodes.get_mut(&id(4)).unwrap().preflight.as_mut().unwrap();
    report.api_endpoints = vec!["192.0.2.201:6443".into()];
    model.assert_refused(removal(&[1]), "still uses 192.0.2.201:6443");
    model.fleet.world.done(removal(&[2]));
}

#[test]
fn node_of_a_kubelet_that_was_last_seen_running_is_not_deleted_while_the_api_is_unavailable() {
    let mut model = Model::new();
    let name = model.fleet.world.node(&id(4)).label();
    let node = ApiNode { uid: "u".into(), ready: true, message: String::new(), kubelet_version: OLD.into() };
    model.fleet.world.done(ObserveNodes { cluster: "c1".into(), nodes: [(world::name(&name), Some(node))].into() });
    model.fleet.disconnect(&id(4));
    model.fleet.world.done(crate::conditions::link(LinkCondition::Unreachable, "timeout"));
    model.fleet.world.done(removal_of_dead(4));
    model.run();
    model.fleet.connect();
    model.run();
    assert!(model.objects.contains(&name) && !model.is_gone(4));
}

#[test]
fn worker_that_is_joining_is_not_merely_forgotten() {
    let mut model = Model::new();
    let steps = &mut model.fleet.world.state.nodes.get_mut(&id(4)).unwrap().steps;
    steps.iter_mut().for_each(|step| step.state = muster_state::record::JobState::Waiting);
    let refusal = removal(&[4]).plan(&model.fleet.world.state).unwrap_err().to_string();
    assert!(refusal.contains("its join has not finished"), "{refusal}");
}

#[test]
fn replacement_of_a_running_control_plane_and_a_rollout_exclude_each_other() {
    let mut model = Model::new();
    let replace = StartRemoval { replacement: model.replacement("cp4"), ..removal(&[3]) };
    model.fleet.world.done(upgrade(&[NEW]));
    model.assert_refused(replace.clone(), "no control plane can join now");

    let mut model = Model::new();
    model.fleet.world.done(replace);
    let refusal = model.fleet.world.apply(upgrade(&[NEW])).unwrap_err().to_string();
    assert!(refusal.contains("cp3 is being replaced"), "{refusal}");
}

#[test]
fn removal_succeeds_only_if_it_removed_the_node_itself() {
    let mut model = Model::new();
    model.fleet.world.done(removal(&[4]));
    let job = model.run_until(Some(JobKind::Decommission)).unwrap();
    model.fleet.end(&job, failed("busy"));
    assert!(model.fleet.world.apply(cancel(&model.fleet.world, Kind::Removal)).is_err());
    model.fleet.world.done(retry(&model.fleet.world, Kind::Removal));
    model.run();
    assert_eq!(outcome(&model.fleet.world, Kind::Removal), "Succeeded");

    model.fleet.has_budget = true;
    model.fleet.world.done(removal(&[5]));
    model.run();
    model.fleet.world.done(muster_state::command::RemoveNode { node: id(5), reason: String::new(), force: false });
    assert_failed(&model.fleet.world, Kind::Removal, "its record was dropped");
}

#[test]
fn replacement_succeeds_when_its_machine_is_ready_and_fails_if_the_removal_is_cancelled() {
    let mut model = Model::new();
    model.power_off(&id(3));
    model.observe();
    model.fleet.world.done(StartRemoval { replacement: model.replacement("cp3"), ..removal_of_dead(3) });
    model.run();
    assert_eq!([Kind::Removal, Kind::Replacement].map(|it| outcome(&model.fleet.world, it)), ["Succeeded", "open"]);
    model.fleet.world.settle();
    assert_eq!(outcome(&model.fleet.world, Kind::Replacement), "Succeeded");

    let mut model = Model::new();
    model.fleet.world.done(StartRemoval { replacement: model.replacement("cp4"), ..removal(&[3]) });
    model.fleet.world.done(cancel(&model.fleet.world, Kind::Removal));
    assert_eq!(outcome(&model.fleet.world, Kind::Removal), "Cancelled");
    assert_failed(&model.fleet.world, Kind::Replacement, "its record was dropped");
}
