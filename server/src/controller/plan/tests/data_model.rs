//! A model-based test that interleaves `apply`, key rotation, drains, snapshots, and restores of the
//! cluster and of the fleet.
//!
//! It runs the real replicated state, planners and checks of encryption keys. `cluster` models the
//! machines and etcd, `user` the commands, and only `leader` knows how maintenance is scheduled.
//!
//! Invariants:
//!
//! - Every running API server can read every stored object.
//! - If `ConfigurationApplied` is `True`, every node has the content of the last accepted file.
//! - The file that describes what runs is accepted, and changes nothing on the nodes.
//! - Once no node is drained, no Node is cordoned.

mod agent;
mod cluster;
mod leader;
mod user;

use muster_cluster::condition::ConditionStatus;
use muster_secrets::seal::{DataKey, Sealer};
use muster_state::record::Cluster;
use proptest::{prelude::*, test_runner::RngSeed};
use std::sync::Arc;

use self::cluster::{ClusterFile, Data, Machine};
use self::user::{Edit, Op};
use super::*;

const VERSION: &str = "v1.36.2";
const CONTROL_PLANES: usize = 3;
const MACHINES: usize = CONTROL_PLANES + 1;
/// The number of random histories, unless `PROPTEST_CASES` asks for new ones.
const CASES: u32 = 24;
const PROPTEST_DEFAULT_CASES: u32 = 256;

#[derive(Clone)]
struct Model {
    world: World,
    sealer: Arc<Sealer>,
    machines: Vec<Machine>,
    data: Data,
    /// etcd's data and the files of the machine that took each snapshot, by snapshot ID.
    snapshots: BTreeMap<String, (Data, Machine)>,
    /// Every file that the user has applied, oldest first.
    files: Vec<ClusterFile>,
    /// The last accepted file, according to the records. A fleet restore reverts it.
    accepted: ClusterFile,
    backup: Option<(State, ClusterFile)>,
    /// The last number that was used for a key, a snapshot or an enrolment.
    serial: u8,
}

impl Model {
    /// Returns a running cluster that encrypts its Secrets.
    fn new() -> Self {
        let mut model = Self {
            world: World::new(VERSION, CONTROL_PLANES, MACHINES - CONTROL_PLANES),
            sealer: Arc::new(Sealer::new("fleet", [DataKey::generate(1).unwrap()]).unwrap()),
            machines: Vec::new(),
            data: Data::default(),
            snapshots: BTreeMap::new(),
            files: Vec::new(),
            accepted: ClusterFile::default(),
            backup: None,
            serial: 100,
        };
        model.machines = model.world.state.nodes.values().map(Machine::new).collect();
        model.start_server();
        let key = crate::maintenance::generations::new_hash_key(&model.sealer, &model.world.cluster).unwrap();
        model.world.state.clusters.get_mut(&model.world.cluster).unwrap().file_hash_key = key;
        model.apply(&ClusterFile::default().with_new_key(0)).unwrap();
        model.settle();
        assert!(model.is_applied() && model.world.all_ready(), "{}", model.describe());
        model
    }

    fn cluster(&self) -> &Cluster {
        &self.world.state.clusters[&self.world.cluster]
    }

    fn next_serial(&mut self) -> u8 {
        self.serial += 1;
        self.serial
    }

    /// Applies `command`, and returns whether it was accepted.
    fn propose(&mut self, command: impl Into<Command>) -> bool {
        self.world.state.apply_command(self.world.now_ms, command.into()).is_ok()
    }

    fn is_applied(&self) -> bool {
        self.world.state.configuration_condition(self.cluster()).status == ConditionStatus::True
    }

    fn describe(&self) -> String {
        let (state, cluster) = (&self.world.state, self.cluster());
        let events = state.events.iter().rev().take(12).rev().map(|event| format!("\n  {}", event.message));
        let machines = self.machines.iter().map(|it| format!("\n{} {:?}", state.nodes[&it.id].phase, it.content));
        let condition = state.configuration_condition(cluster);
        format!("{condition:?}\n{:?}{}", self.data, machines.chain(events).collect::<String>())
    }

    fn tick(&mut self) {
        self.world.now_ms += 4_000;
        (0..MACHINES).for_each(|at| self.report(at));
        self.lead();
        for at in 0..MACHINES {
            self.work(at);
            self.data.objects.extend(self.machines[at].write_key());
            self.check();
        }
    }

    /// Runs until no job has been done for longer than any of Muster's delays in a healthy cluster.
    fn settle(&mut self) {
        let mut idle = 0;
        for _ in 0..1_000 {
            let before = (self.world.state.last_event, self.world.state.last_job);
            self.tick();
            idle = if before == (self.world.state.last_event, self.world.state.last_job) { idle + 1 } else { 0 };
            if idle == 8 {
                return;
            }
        }
        panic!("the cluster never settles: {}", self.describe());
    }

    fn check(&self) {
        assert!(self.machines.iter().all(|it| it.can_read(&self.data)), "objects are unreadable: {}", self.describe());
        let differs = |it: &Machine| self.world.state.nodes[&it.id].has_joined() && !it.has(&self.accepted);
        assert!(!self.machines.iter().any(differs) || !self.is_applied(), "false success: {}", self.describe());
    }

    /// Ends all faults, and checks that the user can make the records match the cluster.
    fn check_recovery(mut self) {
        [Op::Connect, Op::Settle].into_iter().for_each(|op| self.run_op(op));
        let running = || self.machines.iter().filter(|it| it.is_running);
        let first = running().next().expect("a control plane runs").content.clone();
        if running().any(|it| !it.has(&first)) {
            return;
        }
        let restarts: Vec<(usize, u32)> =
            self.machines.iter().enumerate().filter(|(_, it)| it.is_running).map(|(at, it)| (at, it.updates)).collect();
        if let Err(why) = self.apply(&first) {
            panic!("the file that describes what runs is refused: {why}\n{}", self.describe());
        }
        [Op::Resume, Op::Settle].into_iter().chain((0..MACHINES).map(Op::Uncordon)).for_each(|op| self.run_op(op));
        self.settle();
        assert!(self.is_applied() && self.machines.iter().all(|it| it.is_running), "{}", self.describe());
        assert!(restarts.iter().all(|(at, updates)| self.machines[*at].updates == *updates), "{}", self.describe());
        assert!(self.data.cordons.is_empty(), "{}", self.describe());
    }
}

/// Runs `history`, and returns the model as it is before the final recovery.
fn run(history: &[Op]) -> Model {
    let mut model = Model::new();
    history.iter().for_each(|op| model.run_op(*op));
    model.clone().check_recovery();
    model
}

const ADD_KEY: [Op; 2] = [Op::Apply(Edit::AddKey), Op::Settle];
const REMOVE_KEY: [Op; 3] = [Op::Rewrite, Op::Apply(Edit::RemoveKey), Op::Settle];

#[test]
fn key_rotation_completes() {
    let model = run(&[&ADD_KEY[..], &REMOVE_KEY].concat());
    assert!(model.is_applied() && model.files.len() == 3 && model.accepted == model.files[2]);
}

#[test]
fn key_stays_if_a_restore_brings_back_its_objects_after_the_removal_was_accepted() {
    for restore in [Op::RestoreCluster(0), Op::RestoreByHand(0)] {
        let removal = [Op::Snapshot, Op::Rewrite, Op::Pause, Op::Apply(Edit::RemoveKey)];
        let model = run(&[&ADD_KEY[..], &removal, &[restore, Op::Settle, Op::Resume, Op::Roll, Op::Settle]].concat());
        assert!(model.accepted == model.files[2] && model.machines[0].has(&model.files[1]), "{}", model.describe());
    }
}

#[test]
fn fleet_restored_from_an_old_backup_leaves_the_cluster_alone() {
    let later = [&ADD_KEY[..], &REMOVE_KEY, &[Op::Apply(Edit::Kubelet), Op::Settle]].concat();
    let model = run(&[&[Op::Backup], &later[..], &[Op::RestoreFleet, Op::Settle, Op::Resume, Op::Settle]].concat());
    assert!(model.machines.iter().all(|it| it.has(&model.files[3])) && !model.is_applied(), "{}", model.describe());
}

#[test]
fn other_content_with_the_number_of_a_lost_generation_is_rolled_out() {
    let lost = [Op::Backup, Op::Apply(Edit::AddReadKey), Op::Settle, Op::RestoreFleet, Op::Settle];
    let model = run(&[&lost[..], &[Op::Apply(Edit::AddReadKey), Op::Resume, Op::Settle]].concat());
    assert!(model.is_applied() && model.accepted == model.files[2], "{}", model.describe());
}

#[test]
fn snapshot_from_before_a_rotation_is_restored_with_its_keys_and_todays_cordons() {
    let before = [Op::Drain(CONTROL_PLANES), Op::Settle, Op::Snapshot, Op::Uncordon(CONTROL_PLANES)];
    let model = run(&[&before[..], &ADD_KEY, &REMOVE_KEY, &[Op::RestoreCluster(usize::MAX), Op::Settle]].concat());
    assert!(model.machines.iter().all(|it| it.is_running && it.has(&model.files[0])), "{}", model.describe());
    assert!(model.data.cordons.is_empty());
}

fn any_ops() -> impl Strategy<Value = Vec<Op>> {
    let (machine, earlier) = (|| 0..MACHINES, || 0..4_usize);
    let edit = prop_oneof![
        3 => Just(Edit::AddKey),
        3 => Just(Edit::RemoveKey),
        1 => Just(Edit::AddReadKey),
        1 => Just(Edit::ApiServer),
        1 => Just(Edit::Kubelet),
        2 => earlier().prop_map(Edit::Revert),
    ];
    let op = prop_oneof![
        8 => edit.prop_map(Op::Apply),
        3 => Just(Op::Snapshot),
        3 => Just(Op::Backup),
        3 => Just(Op::RestoreFleet),
        3 => earlier().prop_map(Op::RestoreCluster),
        1 => earlier().prop_map(Op::RestoreByHand),
        3 => Just(Op::Rewrite),
        3 => Just(Op::Resume),
        4 => proptest::sample::select(&[Op::Pause, Op::Cancel, Op::Roll, Op::Connect][..]),
        2 => prop_oneof![machine().prop_map(Op::Drain), machine().prop_map(Op::Uncordon)],
        1 => machine().prop_map(Op::Disconnect),
    ];
    let wait = prop_oneof![2 => Just(Op::Settle), 1 => Just(Op::Tick(0)), 2 => (1..30_u8).prop_map(Op::Tick)];
    proptest::collection::vec((op, wait), 4..20).prop_map(|ops| ops.into_iter().flat_map(<[Op; 2]>::from).collect())
}

fn config() -> ProptestConfig {
    let config = ProptestConfig { failure_persistence: None, max_shrink_time: 60_000, ..ProptestConfig::default() };
    let is_default = config.cases == PROPTEST_DEFAULT_CASES;
    if is_default { ProptestConfig { cases: CASES, rng_seed: RngSeed::Fixed(1), ..config } } else { config }
}

proptest! {
    #![proptest_config(config())]

    #[test]
    fn no_history_loses_data_or_reports_false_success(history in any_ops()) {
        run(&history);
    }
}
