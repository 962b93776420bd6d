//! Model-based test of restores. The model tracks what really runs on each machine, while machines
//! lose power, agents disconnect, jobs fail, and a user repeats, cancels and redirects restores.

use std::collections::{BTreeMap, BTreeSet};

use muster_state::{
    Command, CommandEnvelope, NodeId,
    command::{JobOutcome, RecordNodeDeletion, RemoveNode, Report, RestoreCluster},
    record::{JobKind, RestoreStage},
    restore::{RestoreAction, RestoreProgress},
};
use proptest::{prelude::*, test_runner::RngSeed};

use super::{
    all_proposals, c1, cluster, connect, cordon_check, disconnect, id, link_up, on, planned, restore, with_snapshot,
};
use crate::properties::pick;
use crate::snapshots;
use crate::world::{World, driver};

/// The machines that can become control planes.
const MACHINES: [u8; 4] = [1, 2, 3, 6];
/// The default number of histories.
const CASES: u32 = 24;

struct Model {
    world: World,
    /// The etcd cluster that each machine's member belongs to: 0, or the ID of a restore.
    members: BTreeMap<NodeId, u64>,
    powered_off: BTreeSet<NodeId>,
    /// The revision at which the last restored etcd started.
    revision: u64,
}

impl Model {
    fn new() -> Self {
        let members = (1..=3).map(|machine| (id(machine), 0)).collect();
        Self { world: with_snapshot(), members, powered_off: BTreeSet::new(), revision: 0 }
    }

    /// Applies a command as its sender would, and records its effect on the machines.
    fn send(&mut self, command: Command) {
        if let Command::Report(report) = &command {
            let node = self.world.node(&report.node);
            if node.attached.is_none() {
                return;
            }
            let kind = node.job(&report.job).map(|job| job.kind);
            match (kind, &report.outcome) {
                (Some(JobKind::StopControlPlane), JobOutcome::Succeeded { .. }) => {
                    self.members.remove(&report.node);
                }
                // Even a failed step may have started etcd.
                (Some(JobKind::Restore), _) => self.start_restored_member(&report.node),
                (Some(JobKind::JoinEtcd), _) => {
                    let newest = self.members.values().copied().max().unwrap_or_default();
                    self.members.insert(report.node.clone(), newest);
                }
                _ => {}
            }
        }
        let _ = self.world.command(CommandEnvelope { request: None, command });
    }

    fn start_restored_member(&mut self, node: &NodeId) {
        let target = &cluster(&self.world).restore.as_ref().unwrap().target;
        let running = self.members.iter().filter(|(node, _)| !self.powered_off.contains(*node));
        let others: Vec<_> = running.filter(|(_, etcd)| **etcd != target.id).collect();
        assert!(others.is_empty(), "{node} starts a restored etcd while {others:?} still run");
        if self.members.insert(node.clone(), target.id) != Some(target.id) {
            assert!(target.revision > self.revision, "the revision goes back");
            self.revision = target.revision;
        }
    }

    /// Returns the request of a user who confirms only machines that are really off.
    fn request(&self) -> RestoreCluster {
        let state = &self.world.state;
        let name = |id: &NodeId| {
            state.nodes.get(id).map(|it| it.label()).or(state.removed_nodes.get(id).map(|it| it.label.clone()))
        };
        let off: Vec<String> = self.powered_off.iter().filter_map(name).collect();
        let unreachable = state.unreachable_control_planes(cluster(&self.world));
        let powered_off = unreachable.into_iter().filter(|name| off.contains(&name.to_string())).collect();
        RestoreCluster { powered_off, ..restore(&[]) }
    }

    /// Returns the request that a blocked restore asks for. It names another machine if the target is off.
    fn unblocking_request(&self) -> RestoreCluster {
        let target = &cluster(&self.world).restore.as_ref().unwrap().node;
        let is_usable = |machine: &u8| {
            let node = self.world.state.nodes.get(&id(*machine));
            node.is_some_and(|node| node.is_control_plane() && !self.powered_off.contains(&node.id))
        };
        match MACHINES.into_iter().find(is_usable).filter(|_| self.powered_off.contains(target)) {
            Some(machine) => on(&self.world, machine, self.request()),
            None => self.request(),
        }
    }

    /// Returns the commands of the leader and the agents that would make progress.
    fn progress(&self) -> Vec<Command> {
        let mut commands = driver::next(&self.world.state);
        commands.extend(planned(&self.world).map(Command::from));
        let connects = driver::has_api(&self.world.state, &c1()) && !cluster(&self.world).is_connected();
        commands.extend(connects.then(|| link_up().into()));
        commands.extend(cordon_check(&self.world).map(Command::from));
        let gone = cluster(&self.world).nodes_to_delete.clone();
        if !gone.is_empty() && cluster(&self.world).is_connected() {
            commands.push(RecordNodeDeletion { cluster: c1(), gone, problem: String::new() }.into());
        }
        commands
    }

    fn step(&mut self, [what, a, b]: [u8; 3]) {
        self.world.now_ms += 3_000;
        let machine = MACHINES[usize::from(a) % MACHINES.len()];
        let node = id(machine);
        let exists = self.world.state.nodes.contains_key(&node);
        match what % 24 {
            0 if b % 2 == 0 => {
                disconnect(&mut self.world, &node);
                self.powered_off.insert(node);
            }
            1 => disconnect(&mut self.world, &node),
            2 | 3 if exists && !self.powered_off.contains(&node) => connect(&mut self.world, &node),
            4 => self.send(self.request().into()),
            5 if exists => self.send(on(&self.world, machine, self.request()).into()),
            6 if b % 4 == 0 => {
                self.send(muster_state::testing::cancellation(&self.world.state, &c1()).into());
            }
            7 if b % 4 == 0 && cluster(&self.world).is_restoring() => {
                self.send(RemoveNode { node, reason: String::new(), force: true }.into());
            }
            9 => {
                // A faulty leader. An abort is always accepted, and would end most histories early.
                let mut proposals = all_proposals(&self.world);
                proposals.retain(|it| !matches!(it.action, RestoreAction::Enter(RestoreStage::Aborted, _)));
                let state = &self.world.state;
                proposals.retain(|it| state.clone().apply_command(self.world.now_ms, it.clone()).is_ok());
                if let Some(command) = pick(proposals, b) {
                    self.send(command.into());
                }
            }
            kind => match pick(self.progress(), b) {
                Some(Command::Report(report)) if kind == 8 => {
                    self.send(Report { outcome: driver::failure("TimedOut", false), ..*report }.into());
                }
                Some(command) => self.send(command),
                None => {}
            },
        }
    }

    fn has_control_plane(&self) -> bool {
        self.world.state.control_planes(&c1()).any(|node| !self.powered_off.contains(&node.id))
    }

    /// Ends all faults, and advances the last restore as far as it goes.
    fn recover(&mut self) {
        for round in 2..60 {
            self.world.now_ms += 10_000;
            let is_forgotten = |node: &NodeId| !self.world.state.nodes.contains_key(node);
            let forgotten: Vec<NodeId> = MACHINES.map(id).into_iter().filter(is_forgotten).collect();
            self.powered_off.extend(forgotten);
            if !self.has_control_plane() {
                return;
            }
            for node in MACHINES.map(id).iter().filter(|node| !self.powered_off.contains(*node)) {
                if self.world.node(node).attached.is_none() {
                    connect(&mut self.world, node);
                }
            }
            match muster_planner::restore::progress(&self.world.state, cluster(&self.world), self.world.now_ms) {
                None => return,
                Some(RestoreProgress::Blocked(_)) => self.send(self.unblocking_request().into()),
                Some(RestoreProgress::Snapshot) => {
                    let node = self.world.state.snapshot_taker(cluster(&self.world)).unwrap().id.clone();
                    self.send(
                        muster_state::command::BeginSnapshot { node: node.clone(), ..snapshots::begin(round) }.into(),
                    );
                    self.send(
                        muster_state::command::RecordSnapshot { node, ..snapshots::record(round, 10_000) }.into(),
                    );
                }
                Some(RestoreProgress::Due(_) | RestoreProgress::Waiting(_)) => {}
            }
            for command in self.progress() {
                self.send(command);
            }
        }
    }
}

/// Returns the configuration of the test. One case takes seconds, so shrinking is limited to a minute,
/// and only runs that set `PROPTEST_CASES` explore new histories.
fn config() -> ProptestConfig {
    let config = ProptestConfig { max_shrink_time: 60_000, ..crate::properties::config(CASES) };
    if config.cases == CASES { ProptestConfig { rng_seed: RngSeed::Fixed(1), ..config } } else { config }
}

proptest! {
    #![proptest_config(config())]

    #[test]
    #[ignore = "e2e: slow"]
    fn restored_etcd_never_runs_beside_an_old_member_and_every_restore_can_end(
        choices in prop::collection::vec(any::<[u8; 3]>(), 1..120),
    ) {
        let mut model = Model::new();
        model.send(model.request().into());
        choices.into_iter().for_each(|choice| model.step(choice));
        model.recover();
        let state = &model.world.state;
        let has_machine = model.has_control_plane();
        let restore = cluster(&model.world).restore.as_ref().unwrap();
        let progress = muster_planner::restore::progress(state, cluster(&model.world), model.world.now_ms);
        prop_assert!(restore.stage >= RestoreStage::Done || !has_machine, "stuck at {}: {progress:?}", restore.stage);
    }
}
