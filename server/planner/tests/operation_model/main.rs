//! A model-based test that starts every kind of operation at every stage of every other, with faults
//! and leader changes.
//!
//! It runs the real replicated state, planners and checks of encryption keys. `cluster` and `agent`
//! model the machines and etcd, `user` the operations, and only `leader` knows how maintenance is
//! scheduled. [`Invariant`] lists what is checked. `rules` shows that each rule of the disruption policy
//! is needed for one of them, and `conflicts` that each cell of the conflict table has its effect.

#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

mod agent;
mod ca_rotation;
mod cluster;
mod conflicts;
mod conversion;
mod deadlocks;
mod drill;
mod invariants;
mod leader;
mod order;
mod pairs;
mod power;
mod printed;
mod recovery;
mod restore;
mod rules;
mod stopped;
mod storage;
mod trial_start;
mod user;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, LazyLock};

use muster_model::condition::ConditionStatus;
use muster_proto::admin::v1::rotate_cluster_ca_request::Mode;
use muster_secrets::seal::{DataKey, Sealer};
use muster_server::controller::plan::{
    PlannedAction,
    testing::{World, sealed},
};
use muster_state::{
    Bytes, Command, Digest, NodeId, NodeName, Phase, State,
    command::{Enrol, JobOutcome, PowerAction, RecordHello, RemoveNode, Report},
    facts::{Facts, Preflight},
    record::{Cluster, ClusterSpec, EtcdMember, JobKind, JobState, Node, Observation},
};
use proptest::{prelude::*, test_runner::RngSeed};

use self::ca_rotation::Trust;
use self::cluster::{Certificates, ClusterFile, Data, Disk, Fault, Machine};
use self::invariants::{Invariant, Memory, Urgency};
use self::leader::Batches;
use self::order::Staging;
use self::storage::Storage;
use self::user::{Delivery, Edit, Op, operations};

const VERSION: &str = "v1.36.2";
/// The index of the first of 3 workers, which follow 3 control planes.
const WORKER: usize = 3;
/// The index of a machine that has not enrolled at first, as has the next.
const SPARE_CONTROL_PLANE: usize = 6;
const SPARE_WORKER: usize = 7;
const MACHINES: usize = 8;
/// The rack of each machine.
const RACKS: [&str; MACHINES] = ["a", "b", "c", "a", "b", "a", "c", "b"];
/// A second pool of workers, which is empty at first.
const OTHER_POOL: &str = "other";
/// The number of Pods on each Node. A drain evicts one in each tick.
const PODS: u32 = 3;
const TICK_MS: u64 = 4_000;
const DELIVERIES: [Delivery; 3] = [Delivery::InOrder, Delivery::Reversed, Delivery::Twice];
/// The number of random histories, unless `PROPTEST_CASES` asks for new ones.
const CASES: u32 = 24;
const PROPTEST_DEFAULT_CASES: u32 = 256;

/// The model at the start of every history.
static RUNNING: LazyLock<Model> = LazyLock::new(Model::new);

#[derive(Clone)]
struct Model {
    world: World,
    sealer: Arc<Sealer>,
    machines: Vec<Machine>,
    data: Data,
    storage: Storage,
    /// etcd's data and the disk of the machine that took each snapshot, by snapshot ID.
    snapshots: BTreeMap<String, (Data, Disk)>,
    /// Every file that the user has applied, oldest first.
    files: Vec<ClusterFile>,
    /// The last accepted file, according to the records. A fleet restore reverts it.
    accepted: ClusterFile,
    backup: Option<(State, ClusterFile)>,
    batches: Batches,
    /// The number of ticks that a boot takes, beyond a reboot's job.
    boot_ticks: u8,
    /// The number of ticks for which the leader receives no observation that it has not asked for.
    observation_lag: u8,
    memory: Memory,
    history: Vec<Op>,
    /// Why Muster last refused a user's request.
    last_refusal: String,
    /// The first invariant that was violated, with a description.
    violation: Option<(Invariant, String)>,
    /// The last number that was used for a key, a snapshot, an etcd member or an enrolment.
    serial: u32,
}

impl Model {
    /// Returns a running cluster that encrypts its Secrets.
    fn new() -> Self {
        let world = World::new(VERSION, 4, 4);
        let names = ["cp0", "cp1", "cp2", "w0", "w1", "w2", "cp3", "w3"].into_iter().zip(20..);
        let mut model = Self {
            machines: names.map(|(name, host)| Machine::new(world.node(name), format!("192.0.2.{host}"))).collect(),
            world,
            sealer: Arc::new(Sealer::new("fleet", [DataKey::generate(1).unwrap()]).unwrap()),
            data: Data::default(),
            storage: Storage::default(),
            snapshots: BTreeMap::new(),
            files: Vec::new(),
            accepted: ClusterFile::default(),
            backup: None,
            batches: Batches::default(),
            boot_ticks: 0,
            observation_lag: 0,
            memory: Memory::default(),
            history: Vec::new(),
            last_refusal: String::new(),
            violation: None,
            serial: 100,
        };
        for spare in [SPARE_CONTROL_PLANE, SPARE_WORKER] {
            model.propose(RemoveNode { node: model.machines[spare].id.clone(), reason: String::new(), force: true });
        }
        model.memory.budget = 1;
        model.configure();
        model.start_server();
        model.world.add_etcd_key();
        model.add_ca_key();
        let key = muster_server::maintenance::generations::new_hash_key(&model.sealer, &model.world.cluster).unwrap();
        model.world.state.clusters.get_mut(&model.world.cluster).unwrap().file_hash_key = key;
        model.apply(&ClusterFile::default().with_new_key(0)).unwrap();
        model.settle();
        model.assert_no_violation();
        assert!(model.is_applied() && model.world.all_ready(), "{}", model.describe());
        model.world.state.events.clear();
        model
    }

    fn after(history: &[Op]) -> Self {
        let mut model = RUNNING.clone();
        model.run_ops(history);
        model
    }

    fn run_ops(&mut self, ops: &[Op]) {
        ops.iter().for_each(|op| self.run_op(*op));
    }

    fn cluster(&self) -> &Cluster {
        &self.world.state.clusters[&self.world.cluster]
    }

    /// Returns the machines that have joined and have a node record.
    fn members(&self) -> impl Iterator<Item = &Machine> {
        self.machines.iter().filter(|it| it.is_member() && self.world.state.nodes.contains_key(&it.id))
    }

    fn next_serial(&mut self) -> u32 {
        self.serial += 1;
        self.serial
    }

    /// Applies `command`, and returns whether it was accepted.
    fn propose(&mut self, command: impl Into<Command>) -> bool {
        let is_accepted = self.world.state.apply_command(self.world.now_ms, command.into()).is_ok();
        self.watch();
        is_accepted
    }

    fn is_applied(&self) -> bool {
        self.world.state.configuration_condition(self.cluster()).status == ConditionStatus::True
    }

    fn describe(&self) -> String {
        let (state, cluster) = (&self.world.state, self.cluster());
        let machine = |(at, it): (usize, &Machine)| {
            let node = self.node(at)?;
            let (Disk { content, kubelet_version, certificates, member, .. }, work) = (&it.disk, self.work_of(at));
            let keys: Vec<String> = content.keys().into_iter().map(|key| key.0).collect();
            let files = (
                keys,
                content.verbosity,
                content.max_pods,
                it.disk.host.0,
                kubelet_version,
                certificates,
                member,
                &it.disk.trust,
            );
            let status = muster_planner::removal::wait(state, node)
                .map_or_else(|| node.message.to_string(), |why| why.to_string());
            Some(format!("\n{} {work:?} {:?} {files:?} {}: {status}", it.name, it.faults, node.phase))
        };
        let machines: String = self.machines.iter().enumerate().filter_map(machine).collect();
        let event = |it: &muster_state::record::Event| {
            let machine = self.machines.iter().find(|machine| it.node.as_ref() == Some(&machine.id));
            format!("\n  {} {}", machine.map_or("-", |it| &it.name), it.message)
        };
        let events: String = state.events.iter().rev().take(20).rev().map(event).collect();
        let waits = muster_planner::maintenance::plan(state, cluster, self.world.now_ms).map(|it| it.plan.waits);
        let (restore, condition) = (
            muster_planner::restore::progress(state, cluster, self.world.now_ms),
            state.configuration_condition(cluster).message,
        );
        let Self { history, last_refusal, data, .. } = self;
        format!(
            "{history:?}\n{condition}; {waits:?}; {restore:?}; last refusal: {last_refusal}\n{data:?}{machines}{events}"
        )
    }

    fn tick(&mut self) {
        if self.violation.is_some() {
            return;
        }
        self.world.now_ms += TICK_MS;
        self.observation_lag = self.observation_lag.saturating_sub(1);
        (0..MACHINES).for_each(|at| self.continue_boot(at));
        for machine in &mut self.machines {
            machine.downtime = machine.downtime.saturating_sub(1);
            machine.task.iter_mut().for_each(|task| task.ticks_left = task.ticks_left.saturating_sub(1));
            if !self.data.cordons.contains(&machine.name) {
                machine.evicted = 0;
            }
        }
        self.lead();
        self.data.objects.extend(self.machines.iter().filter_map(Machine::write_key));
        (0..MACHINES).for_each(|at| self.start_job(at));
        self.check_data();
    }

    /// Runs until nothing has happened for longer than any of Muster's delays in a healthy cluster, and
    /// calls `visit` after each tick.
    fn settle_with(&mut self, mut visit: impl FnMut(&Self)) {
        let mut idle = 0;
        for _ in 0..1_000 {
            let before = (self.world.state.last_event, self.world.state.last_job);
            self.tick();
            visit(self);
            let is_quiet = before == (self.world.state.last_event, self.world.state.last_job)
                && self.machines.iter().all(|it| it.booting == 0)
                && !self.storage.is_rebuilding(self.world.now_ms);
            idle = if is_quiet { idle + 1 } else { 0 };
            if idle == 8 {
                return;
            }
        }
        self.require(false, Invariant::Liveness, "a cluster that never settles");
    }

    fn settle(&mut self) {
        self.settle_with(|_| {});
    }

    #[track_caller]
    fn assert_no_violation(&self) {
        if let Some((_, description)) = &self.violation {
            panic!("{description}");
        }
    }
}

/// Runs `history`, checks all invariants, and returns the model as it is before the final recovery.
#[track_caller]
fn run(history: &[Op]) -> Model {
    let model = Model::after(history);
    model.clone().recover().assert_no_violation();
    model
}

const ADD_KEY: [Op; 2] = [Op::Apply(Edit::AddKey), Op::Settle];
const REMOVE_KEY: [Op; 3] = [Op::Rewrite, Op::Apply(Edit::RemoveKey), Op::Settle];

#[test]
fn expired_kubelets_return_during_a_pause_and_after_a_restore() {
    let expiry = [Op::ExpireKubelet(WORKER), Op::ExpireKubelet(0), Op::Settle];
    for before in [&[Op::Pause][..], &[Op::Snapshot, Op::Settle, Op::RestoreCluster(0), Op::Tick(3)]] {
        let model = run(&[before, &expiry].concat());
        assert!(model.members().all(Machine::is_ready), "{}", model.describe());
    }
}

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
    assert!(model.members().all(|it| it.has(&model.files[3])) && !model.is_applied(), "{}", model.describe());
}

#[test]
fn current_file_needs_the_snapshots_key_after_both_the_cluster_and_the_fleet_were_restored() {
    let rotation = [Op::Apply(Edit::AddKey), Op::Backup, Op::Settle, Op::RestoreByHand(0), Op::Settle];
    let restores = [Op::RestoreCluster(1), Op::Settle, Op::RestoreFleet, Op::Settle, Op::Resume];
    let mut model = run(&[&rotation[..], &REMOVE_KEY, &[Op::Apply(Edit::Kubelet), Op::Settle], &restores].concat());
    let files = model.files.clone();
    for (file, advice) in [(&files[1], "apply the current cluster file"), (&files[3], "list another key")] {
        let why = model.apply(file).unwrap_err();
        assert!(why.contains(advice), "{why}");
    }
    model.apply(&model.newest_file_with_running_keys()).unwrap();
    model.run_ops(&[&[Op::Settle], &REMOVE_KEY[..]].concat());
    model.assert_no_violation();
    assert!(model.is_applied() && model.members().all(|it| it.has(&files[3])), "{}", model.describe());
}

#[test]
fn rollout_whose_key_a_restore_has_lost_names_the_command_that_applies_the_file() {
    let keys = [Op::Apply(Edit::Kubelet), Op::Apply(Edit::AddKey), Op::Settle, Op::Snapshot, Op::Settle];
    let paused = [Op::Pause, Op::Settle, Op::Apply(Edit::AddReadKey), Op::Settle, Op::Backup, Op::Settle];
    run(&[&keys[..], &paused, &[Op::RestoreCluster(2), Op::Tick(17), Op::RestoreFleet, Op::Settle]].concat());
}

#[test]
fn other_content_with_the_number_of_a_lost_generation_is_rolled_out() {
    let lost = [Op::Backup, Op::Apply(Edit::AddReadKey), Op::Settle, Op::RestoreFleet, Op::Settle];
    let model = run(&[&lost[..], &[Op::Apply(Edit::AddReadKey), Op::Resume, Op::Settle]].concat());
    assert!(model.is_applied() && model.accepted == model.files[2], "{}", model.describe());
}

#[test]
fn snapshot_from_before_a_rotation_is_restored_with_its_keys_and_todays_cordons() {
    let before = [Op::Drain(WORKER, Urgency::Normal), Op::Settle, Op::Snapshot, Op::Uncordon(WORKER)];
    let model = run(&[&before[..], &ADD_KEY, &REMOVE_KEY, &[Op::RestoreCluster(usize::MAX), Op::Settle]].concat());
    assert!(model.has_all_members() && model.members().all(|it| it.has(&model.files[0])), "{}", model.describe());
    assert!(model.data.cordons.is_empty());
}

#[test]
fn each_operation_has_its_effect() {
    let after = |ops: &[Op]| run(&[&[Op::Snapshot], ops, &[Op::Settle]].concat());
    let normal = Urgency::Normal;
    assert!(after(&[Op::Upgrade(normal)]).members().all(|it| it.disk.kubelet_version != VERSION));
    let rebooted = after(&[Op::Reboot(0, normal), Op::Reboot(WORKER, normal)]);
    assert_eq!(rebooted.members().filter(|it| it.boots == 1).count(), 2);
    let off = [Op::Inject(WORKER + 1, Fault::PoweredOff), Op::RemovePoweredOff(WORKER + 1)];
    let removed = after(&[&off[..], &[Op::Remove(0, normal), Op::Remove(WORKER, normal)]].concat());
    assert_eq!((removed.members().count(), removed.world.etcd.len()), (3, 2));
    let grown = after(&[Op::Join(SPARE_CONTROL_PLANE), Op::NetworkBoot(SPARE_WORKER)]);
    assert_eq!((grown.members().count(), grown.world.etcd.len()), (MACHINES, 4));
    let reinstalled = after(&[Op::NetworkBoot(0), Op::RemoveMember(0), Op::Tick(1), Op::Wipe(0)]);
    assert!(reinstalled.machines[0].is_up() && reinstalled.is_etcd_member(0));
    let restored = after(&[Op::ChangeData, Op::Inject(0, Fault::PoweredOff), Op::RestoreCluster(0)]);
    assert_eq!((restored.data.uid, restored.healthy_members()), (0, 2));
}

#[test]
fn power_operations_have_their_effects() {
    let power = |at, action| Op::Power(at, action, Urgency::Normal);
    let fenced = Model::after(&[Op::Inject(0, Fault::Disconnected), power(0, PowerAction::Fence), Op::Settle]);
    assert!(fenced.machines[0].is_off() && fenced.world.state.is_node_fenced(fenced.node(0).unwrap()));
    let cycled = run(&[power(0, PowerAction::Cycle), power(1, PowerAction::Cycle), Op::Settle]);
    assert_eq!(cycled.members().filter(|it| it.boots == 1 && it.is_up()).count(), 2, "{}", cycled.describe());
    let spare = [Op::Inject(SPARE_WORKER, Fault::PoweredOff), power(SPARE_WORKER, PowerAction::Provision)];
    let grown = run(&[&spare[..], &[power(0, PowerAction::Reinstall), Op::Settle, Op::Settle]].concat());
    assert!(grown.members().count() == MACHINES - 1 && grown.machines[0].boots > 0, "{}", grown.describe());
    assert!(grown.is_etcd_member(0) && grown.world.etcd.len() == 3, "{}", grown.describe());
}

#[test]
fn machine_that_is_confirmed_to_be_off_is_not_powered_on_before_the_restored_etcd_runs() {
    let cycle = Op::Power(0, PowerAction::Cycle, Urgency::Normal);
    let restore = [Op::Inject(0, Fault::PoweredOff), Op::RestoreCluster(0)];
    run(&[&[Op::Snapshot][..], &restore, &[Op::Tick(1), cycle, Op::Settle]].concat());
    run(&[&[Op::Snapshot, cycle, Op::ChangeLeader][..], &restore, &[Op::Settle]].concat());
}

#[test]
fn control_plane_that_returns_after_one_restore_does_not_disturb_the_next() {
    let restore = [Op::Snapshot, Op::Inject(2, Fault::PoweredOff), Op::RestoreCluster(0), Op::Settle];
    let returned = [Op::Power(2, PowerAction::Cycle, Urgency::Normal), Op::Settle];
    let model = run(&[&restore[..], &returned, &[Op::RestoreCluster(0), Op::Settle]].concat());
    assert!(!model.machines[2].is_off() && model.has_quorum(), "{}", model.describe());
}

#[test]
fn restore_continues_if_an_unfenced_machine_has_lost_its_power_again() {
    let power = |action| Op::Power(0, action, Urgency::Normal);
    let unfenced = [Op::Snapshot, power(PowerAction::Fence), Op::Tick(3), power(PowerAction::Unfence), Op::Tick(2)];
    run(&[&unfenced[..], &[Op::Inject(0, Fault::PoweredOff), Op::RestoreCluster(0), Op::Settle]].concat());
}

#[test]
fn only_control_plane_with_valid_certificates_is_not_powered_off() {
    let renewing = [Op::Snapshot, Op::Age(None, Certificates::Expired), Op::Tick(1), Op::ChangeLeader];
    run(&[&renewing[..], &[Op::Power(0, PowerAction::Fence, Urgency::Normal), Op::Tick(3)]].concat());
}

#[test]
fn last_control_plane_is_not_rebooted_after_an_aborted_restore_has_dropped_the_others() {
    let drained = [Op::Snapshot, Op::Inject(1, Fault::FailingJob), Op::Reboot(1, Urgency::Normal), Op::Tick(5)];
    let restore = |at| [Op::Inject(at, Fault::PoweredOff), Op::RestoreCluster(0)];
    run(&[&drained[..], &restore(0), &restore(2), &[Op::Resume, Op::Tick(1)]].concat());
}

#[test]
fn cycle_that_began_without_a_slot_gives_none_to_a_rollout() {
    let rotation = [Op::Snapshot, Op::RotateCa(Mode::Unspecified)];
    run(&[&rotation[..], &[Op::Tick(40), Op::Uncordon(WORKER + 1), Op::Settle]].concat());
    let reboot = [Op::Reboot(WORKER + 1, Urgency::Now), Op::Tick(0), Op::Deliver(Delivery::Reversed), Op::Settle];
    run(&[&rotation[..], &[Op::Tick(13), Op::ChangeLeader], &reboot].concat());
}

#[test]
fn reinstall_ends_if_its_new_node_is_removed() {
    for (at, ticks) in [(0, 21), (WORKER, 14)] {
        let reinstall = Op::Power(at, PowerAction::Reinstall, Urgency::Normal);
        run(&[Op::Snapshot, reinstall, Op::Tick(ticks), Op::Remove(at, Urgency::Normal), Op::Settle]);
    }
}

#[test]
fn repeated_reinstall_does_not_claim_a_node_that_a_user_removes_for_good() {
    let reinstall = Op::PowerAll(WORKER, PowerAction::Reinstall, Urgency::Normal);
    let removal = [Op::Remove(WORKER + 2, Urgency::Normal), Op::Deliver(Delivery::InOrder), Op::Tick(1)];
    let repeated = [Op::Inject(WORKER + 2, Fault::NoNetworkBoot), reinstall, Op::ChangeLeader, Op::Tick(9)];
    run(&[&[Op::Snapshot, reinstall, Op::Tick(0), Op::Tick(0)][..], &removal, &repeated].concat());
}

#[test]
fn fence_spares_etcds_quorum_and_a_restore_waits_for_a_fenced_machine_that_runs() {
    let fence = |at| Op::Power(at, PowerAction::Fence, Urgency::Now);
    let model = Model::after(&[fence(0), fence(1), Op::Settle]);
    assert!(model.has_quorum() && model.machines[..2].iter().any(Machine::is_off), "{}", model.describe());

    let mut model = Model::after(&[Op::Snapshot, Op::Settle, fence(0), Op::Settle, Op::RestoreCluster(0)]);
    model.machines[0].faults.clear();
    model.run_op(Op::Settle);
    model.assert_no_violation();
    assert!(model.cluster().is_restoring(), "{}", model.describe());
    model.run_ops(&[fence(0), Op::Settle, Op::Settle]);
    model.assert_no_violation();
    assert!(!model.cluster().is_restoring() && model.has_quorum(), "{}", model.describe());
}

#[test]
fn rollout_finishes_one_rack_before_it_begins_the_next() {
    let mut model = Model::after(&[Op::RelaxLimits, Op::SetDomains, Op::Settle, Op::Apply(Edit::Kubelet)]);
    let (mut racks, mut most) = (Vec::new(), 0);
    model.settle_with(|model| {
        let cordoned: Vec<&str> = (0..MACHINES).filter(|at| model.is_cordoned(*at)).map(|at| RACKS[at]).collect();
        most = most.max(cordoned.len());
        racks.extend(cordoned);
    });
    model.assert_no_violation();
    racks.dedup();
    assert!(model.is_applied() && racks == ["a", "b", "c"] && most > 1, "{racks:?} {}", model.describe());
}

#[test]
fn etcd_majority_is_found_once_two_members_share_a_rack() {
    let mut model = Model::after(&[Op::SetDomains, Op::Settle]);
    let majority = |model: &Model| model.world.state.etcd_majority(model.cluster()).map(|it| (it.nodes, it.voters));
    assert_eq!(majority(&model), None);
    model.run_ops(&[Op::Join(SPARE_CONTROL_PLANE), Op::Settle]);
    assert_eq!(majority(&model), None, "2 of 4 are no majority");
    model.run_ops(&[Op::Remove(0, Urgency::Normal), Op::Settle]);
    assert_eq!(majority(&model), Some((vec!["cp2".to_owned(), "cp3".to_owned()], 3)), "{}", model.describe());
}

#[test]
fn moved_worker_is_drained_and_has_its_new_labels_before_it_is_uncordoned() {
    let mut model = Model::after(&[Op::Move(WORKER), Op::Move(WORKER + 1)]);
    assert!(model.last_refusal.contains("w1 cannot move to another pool during"), "{}", model.describe());
    let mut steps = Vec::new();
    model.settle_with(|model| {
        let node = model.node(WORKER).unwrap();
        let is_moved = node.placement().unwrap().pool == OTHER_POOL;
        steps.push((model.is_cordoned(WORKER), is_moved, node.labelling.labels.contains_key(OTHER_POOL)));
    });
    steps.dedup();
    let expected =
        [(false, false, false), (true, false, false), (true, true, false), (true, true, true), (false, true, true)];
    assert_eq!(steps, expected, "{}", model.describe());
    model.recover().assert_no_violation();
}

#[test]
fn worker_stays_in_its_pool_if_its_move_fails_or_is_cancelled() {
    for history in [[Op::Inject(WORKER, Fault::FailingJob), Op::Move(WORKER)], [Op::Move(WORKER), Op::Cancel]] {
        let model = run(&[&history[..], &[Op::Settle]].concat());
        let pool = &model.node(WORKER).unwrap().placement().unwrap().pool;
        assert!(pool == "w" && !model.is_applied(), "{}", model.describe());
    }
}

#[test]
fn failed_renewal_waits_for_the_window_once_no_certificate_is_due() {
    let failure = [Op::Inject(0, Fault::FailingJob), Op::Age(Some(0), Certificates::Due), Op::Tick(3)];
    run(&[&failure[..], &[Op::Age(Some(0), Certificates::Valid), Op::CloseWindow, Op::Settle]].concat());
}

#[test]
fn worker_that_only_seems_to_be_down_needs_room_in_the_budget() {
    let (other, drain) = (Op::Inject(WORKER + 1, Fault::NotReady), Op::Drain(WORKER, Urgency::Normal));
    run(&[other, Op::Inject(WORKER, Fault::Disconnected), drain, Op::Settle]);
    let listed = [Op::Inject(WORKER, Fault::NotReady), Op::Drain(WORKER + 1, Urgency::Now), Op::Tick(4)];
    run(&[&listed[..], &[Op::Heal, drain, Op::Settle]].concat());
    assert!(run(&[Op::Inject(WORKER, Fault::Disconnected), drain, Op::Settle]).is_cordoned(WORKER));
}

#[test]
fn worker_with_a_job_that_needs_no_drain_needs_room_in_the_budget() {
    let stalled = [Op::UpgradeAgents(WORKER), Op::Tick(1), Op::Inject(WORKER, Fault::Disconnected)];
    let drain = [Op::Inject(WORKER + 2, Fault::NotReady), Op::Drain(WORKER, Urgency::Normal), Op::Tick(9)];
    let model = run(&[&stalled[..], &drain].concat());
    assert_eq!(model.work_of(WORKER), ["requested drain", "upgrade-agent"], "{}", model.describe());
}

#[test]
fn restore_onto_the_disk_of_an_old_member_continues_once_the_user_has_erased_it() {
    let off = [Op::Inject(0, Fault::PoweredOff), Op::Inject(2, Fault::PoweredOff)];
    let model = run(&[&[Op::Snapshot, Op::NetworkBoot(1)][..], &off, &[Op::RestoreCluster(0), Op::Settle]].concat());
    assert!(model.cluster().is_restoring() && model.machines[1].disk.has_joined, "{}", model.describe());
}

#[test]
fn cluster_is_restored_if_the_certificates_of_a_stopped_control_plane_expire_before_its_member_is_removed() {
    let mut model = Model::after(&[Op::Snapshot, Op::Remove(2, Urgency::Normal), Op::Settle]);
    model.run_op(Op::Remove(1, Urgency::Normal));
    assert!((0..100).any(|_| {
        model.tick();
        model.machines[1].disk.has_left
    }));
    model.run_ops(&[Op::Age(Some(1), Certificates::Expired), Op::Settle]);
    assert!(!model.has_quorum(), "{}", model.describe());
    model.recover().assert_no_violation();
}

#[test]
fn only_voter_is_not_removed_after_the_user_has_removed_the_other_member() {
    let two = [Op::Snapshot, Op::Remove(1, Urgency::Normal), Op::Settle];
    let model = run(&[&two[..], &[Op::Remove(0, Urgency::Normal), Op::RemoveMember(2), Op::Settle]].concat());
    assert!(model.machines[0].has_api_server() && model.world.etcd.len() == 1, "{}", model.describe());
    let wait = muster_planner::removal::wait(&model.world.state, model.node(0).unwrap()).unwrap().to_string();
    assert!(
        wait.contains("join another control plane first, or cancel the removal with `muster node uncordon"),
        "{wait}"
    );
}

#[test]
fn removal_of_the_only_voter_continues_once_another_control_plane_has_joined() {
    let two = [Op::Snapshot, Op::Remove(1, Urgency::Normal), Op::Settle];
    let stuck = [Op::Remove(0, Urgency::Normal), Op::RemoveMember(2), Op::Settle];
    let model = run(&[&two[..], &stuck, &[Op::Remove(2, Urgency::Normal), Op::Join(1), Op::Settle]].concat());
    assert!(model.node(0).is_none() && model.is_etcd_member(1), "{}", model.describe());
}

#[test]
fn restore_prefers_a_running_control_plane_to_one_that_is_being_installed() {
    let model = run(&[Op::Snapshot, Op::NetworkBoot(0), Op::RestoreCluster(0)]);
    assert_ne!(model.cluster().restore.as_ref().unwrap().node, model.machines[0].id);
}

#[test]
fn cordoned_node_keeps_its_pods_until_it_is_drained() {
    let model = run(&[Op::Cordon(WORKER), Op::Settle]);
    assert_eq!((model.is_cordoned(WORKER), model.machines[WORKER].evicted), (true, 0));
    for ticks in 0..4 {
        let model = run(&[Op::Cordon(WORKER), Op::Tick(ticks), Op::Drain(WORKER, Urgency::Normal), Op::Settle]);
        assert_eq!((model.is_cordoned(WORKER), model.machines[WORKER].evicted), (true, PODS), "after {ticks} ticks");
    }
}

#[test]
fn second_drain_of_a_cordoned_node_waits_for_the_end_of_a_pause() {
    let drain = Op::Drain(WORKER, Urgency::Normal);
    let model = run(&[drain, Op::Settle, Op::Pause, drain, Op::Settle]);
    assert_eq!(model.work_of(WORKER), ["requested drain", "drain Held"]);
}

#[test]
fn restore_suspends_a_running_drain() {
    let stalled_restore = [Op::RestoreCluster(0), Op::Inject(2, Fault::Disconnected), Op::Settle];
    let blocked_drain = [Op::Inject(WORKER, Fault::BlockedDrain), Op::Drain(WORKER, Urgency::Now), Op::Tick(2)];
    let model = run(&[&[Op::Snapshot], &blocked_drain[..], &stalled_restore].concat());
    assert!(model.cluster().is_restoring() && model.is_cordoned(WORKER), "{}", model.describe());
}

#[test]
fn drained_node_is_drained_again_after_a_restore_of_a_paused_cluster() {
    let drained = [Op::Snapshot, Op::Drain(WORKER, Urgency::Normal), Op::Settle, Op::Pause, Op::CloseWindow];
    assert!(run(&[&drained[..], &[Op::RestoreCluster(0), Op::Settle]].concat()).is_cordoned(WORKER));
}

#[test]
fn drained_control_plane_is_drained_again_after_a_restore_of_a_paused_cluster() {
    for at in 0..WORKER {
        let drained = [Op::Snapshot, Op::Drain(at, Urgency::Normal), Op::Settle, Op::Pause, Op::CloseWindow];
        let model = run(&[&drained[..], &[Op::RestoreCluster(0), Op::Settle]].concat());
        let cordoned: Vec<usize> = (0..MACHINES).filter(|it| model.is_cordoned(*it)).collect();
        assert_eq!((cordoned, model.work_of(at)), (vec![at], vec!["drain Held".to_owned()]), "{}", model.describe());
    }
}

#[test]
fn removal_that_starts_again_survives_a_restore() {
    let removal = [Op::Snapshot, Op::Inject(WORKER, Fault::PoweredOff), Op::RemovePoweredOff(WORKER)];
    for before in 0..4 {
        for after in 0..4 {
            let returned = [Op::Tick(before), Op::Heal, Op::Tick(after), Op::RestoreCluster(0), Op::Settle];
            run(&[&removal[..], &returned].concat());
        }
    }
    let stalled = [Op::Snapshot, Op::Inject(0, Fault::FailingJob), Op::Tick(0), Op::Tick(0)];
    let restore = [Op::ChangeLeader, Op::Tick(0), Op::RestoreCluster(0), Op::Tick(0), Op::Tick(0)];
    run(&[&stalled[..], &removal[1..], &restore].concat());
}

#[test]
fn restore_starts_above_the_revisions_of_restores_that_the_fleet_has_forgotten() {
    let restore = [Op::RestoreCluster(0), Op::Settle];
    let fleet = [Op::RestoreFleet, Op::Settle];
    let model = run(&[&[Op::Snapshot, Op::Backup][..], &restore, &restore, &fleet, &restore].concat());
    assert!(model.cluster().restore.is_some(), "{}", model.describe());
}

#[test]
fn restore_that_ends_a_removal_keeps_the_cordon_of_an_earlier_drain() {
    let blocked =
        [Op::Snapshot, Op::Inject(WORKER, Fault::BlockedDrain), Op::Drain(WORKER, Urgency::Normal), Op::Tick(4)];
    let removal = [Op::Remove(WORKER, Urgency::Normal), Op::Tick(4), Op::RestoreCluster(0), Op::Settle];
    assert!(run(&[&blocked[..], &removal].concat()).is_cordoned(WORKER));
}

#[test]
fn upgrade_of_agents_takes_another_canary_if_the_first_is_removed_before_its_job() {
    let model = run(&[Op::UpgradeAgents(0), Op::Inject(0, Fault::PoweredOff), Op::RemovePoweredOff(0), Op::Settle]);
    assert!(model.node(1).unwrap().jobs.iter().any(|job| job.kind == JobKind::UpgradeAgent), "{}", model.describe());
}

#[test]
fn agents_are_upgraded_during_an_upgrade_of_kubernetes() {
    let model = Model::after(&[Op::Upgrade(Urgency::Normal), Op::Tick(3), Op::UpgradeAgents(0), Op::Settle]);
    model.assert_no_violation();
    let outcomes = model.world.state.operations.values().flatten().flat_map(|it| &it.outcome);
    let messages = Vec::from_iter(outcomes.map(|it| it.message().to_string()));
    assert!(messages.contains(&"the agent-upgrade has completed".to_owned()), "{}", model.describe());
}

#[test]
fn member_of_a_control_plane_that_died_during_its_job_can_be_removed() {
    // The first tick observes DNS.
    let mut model = Model::after(&[Op::RestartKubelet(0, Urgency::Normal), Op::Tick(2)]);
    model.run_ops(&[Op::Inject(0, Fault::PoweredOff), Op::Settle]);
    assert!(model.world.state.exclusive_job(&model.world.cluster).is_some(), "{}", model.describe());
    model.run_ops(&[Op::RemoveMember(0), Op::Settle]);
    model.assert_no_violation();
    assert!(!model.is_etcd_member(0), "{}", model.describe());
}

#[test]
fn worker_that_was_wrongly_confirmed_to_be_off_needs_room_in_the_budget() {
    let off = [Op::Inject(WORKER + 1, Fault::PoweredOff), Op::RemovePoweredOff(WORKER + 1), Op::Heal, Op::Settle];
    let model = run(&[&[Op::Drain(WORKER, Urgency::Normal), Op::Settle], &off[..]].concat());
    assert_eq!(model.work_of(WORKER + 1), ["requested remove", "removal drain"]);
}

#[test]
fn expired_control_plane_is_renewed_if_its_removal_needs_it_for_the_quorum() {
    let failed = [Op::Inject(0, Fault::FailingJob), Op::Remove(0, Urgency::Normal), Op::Settle];
    let model =
        run(&[&failed[..], &[Op::NetworkBoot(1), Op::Age(Some(0), Certificates::Expired), Op::Settle]].concat());
    assert!(model.has_quorum(), "{}", model.describe());
}

#[test]
fn key_that_is_added_during_a_restore_is_rolled_out() {
    for ticks in 0..10 {
        let restore = [Op::Snapshot, Op::Inject(2, Fault::PoweredOff), Op::RestoreCluster(0), Op::Tick(ticks)];
        run(&[&restore[..], &ADD_KEY].concat());
    }
}

#[test]
fn late_move_of_a_former_leader_drains_no_control_plane_while_another_restarts() {
    let planned = [Op::Snapshot, Op::Upgrade(Urgency::Normal), Op::Tick(19), Op::ChangeLeader];
    run(&[&planned[..], &[Op::Age(Some(1), Certificates::Expired), Op::Tick(3), Op::Deliver(Delivery::InOrder)]]
        .concat());
}

#[test]
fn ca_that_is_lost_before_a_join_ends_is_repaired() {
    run(&[Op::Snapshot, Op::NetworkBoot(0), Op::RemoveMember(0), Op::Tick(1), Op::Wipe(0), Op::Tick(9), Op::LoseCa(0)]);
}

#[test]
fn skipped_worker_moves_when_the_file_is_applied_again() {
    let stalled = [Op::Move(WORKER), Op::Pause, Op::Skip(WORKER)];
    let model = run(&stalled).recover();
    assert_eq!(model.node(WORKER).unwrap().placement().unwrap().pool, OTHER_POOL, "{}", model.describe());
}

#[test]
fn workers_that_are_down_after_failed_reboots_do_not_block_each_others_kubelet_restart_or_agent_upgrade() {
    let fail = |at| [Op::Inject(at, Fault::FailingJob), Op::Reboot(at, Urgency::Now)];
    let down = [Op::Tick(8), Op::Inject(WORKER, Fault::NotReady), Op::Inject(WORKER + 1, Fault::NotReady), Op::Tick(3)];
    let requests = [Op::RestartKubelet(WORKER, Urgency::Normal), Op::UpgradeAgents(WORKER), Op::Settle];
    let model = run(&[&fail(WORKER)[..], &fail(WORKER + 1), &down, &requests].concat());
    let open = model.world.state.open_operations(&model.world.cluster);
    assert_eq!(open.filter(|it| it.kind.job().is_some()).count(), 0, "{}", model.describe());
}

#[test]
fn removal_of_a_rebooting_worker_does_not_wait_for_the_keys_that_a_rotation_withholds_from_it() {
    let reboot = [Op::Snapshot, Op::Reboot(WORKER, Urgency::Normal), Op::Tick(0), Op::Tick(4)];
    let reinstall = [Op::PowerAll(WORKER, PowerAction::Reinstall, Urgency::Normal), Op::Tick(0)];
    let rotation = [Op::RotateCa(Mode::Compromised), Op::SlowBoots, Op::Tick(8), Op::Deliver(Delivery::InOrder)];
    for delay in 0..3 {
        run(&[&reboot[..], &reinstall, &[Op::Tick(delay)], &rotation].concat());
    }
}

#[test]
fn removal_needs_room_in_the_budget_if_an_earlier_drain_has_not_cordoned_the_node() {
    let outage = [Op::Snapshot, Op::Drain(WORKER, Urgency::Normal), Op::Tick(0), Op::Tick(0)];
    let outage = [&outage[..], &[Op::RotateCa(Mode::Compromised), Op::ChangeLeader, Op::Tick(5)]].concat();
    let removal = [Op::ChangeLeader, Op::Tick(9), Op::Remove(WORKER + 2, Urgency::Normal)];
    for earlier in [Op::Reboot(WORKER + 2, Urgency::Normal), Op::Drain(WORKER + 2, Urgency::Normal)] {
        let blocked = [Op::Inject(WORKER + 2, Fault::BlockedDrain), earlier];
        run(&[&outage[..], &blocked, &removal, &[Op::Deliver(Delivery::Twice), Op::Tick(6)]].concat());
    }
}

#[test]
fn nodes_are_reinstalled_and_power_cycled_one_at_a_time_although_boots_are_slow() {
    for action in [PowerAction::Reinstall, PowerAction::Cycle] {
        for first in [0, WORKER] {
            let mut model = Model::after(&[Op::SlowBoots, Op::PowerAll(first, action, Urgency::Normal)]);
            let mut fewest = usize::MAX;
            for _ in 0..3 {
                model.settle_with(|model| fewest = fewest.min(model.members().filter(|it| it.is_ready()).count()));
            }
            model.assert_no_violation();
            let rebooted = model.members().filter(|it| it.boots > 0).count();
            assert_eq!((fewest, rebooted), (5, 3), "{}", model.describe());
            model.recover().assert_no_violation();
        }
    }
}

#[test]
fn reinstall_into_another_pool_keeps_its_place_in_the_former_one() {
    let reinstall = Op::PowerAll(WORKER, PowerAction::Reinstall, Urgency::Normal);
    run(&[Op::Move(WORKER), Op::Cancel, Op::Settle, Op::SlowBoots, reinstall, Op::Settle]);
}

#[test]
fn reinstalled_node_needs_room_in_the_budget_for_its_next_drain() {
    let reinstall = [Op::Snapshot, Op::RelaxLimits, Op::PowerAll(WORKER, PowerAction::Reinstall, Urgency::Normal)];
    let mut model = Model::after(&reinstall);
    let is_installed = |model: &Model, at: usize| model.machines[at].boots > 0 && model.machines[at].is_ready();
    assert!((0..200).any(|_| {
        model.tick();
        is_installed(&model, WORKER + 1)
    }));
    let drains = [WORKER + 1, WORKER + 2].map(|at| Op::Drain(at, Urgency::Normal));
    model.run_ops(&[&[Op::Inject(WORKER, Fault::PoweredOff)], &drains[..], &[Op::Settle]].concat());
    model.recover().assert_no_violation();
}

#[test]
fn node_that_is_being_removed_is_not_reinstalled() {
    let reinstall = Op::PowerAll(WORKER, PowerAction::Reinstall, Urgency::Normal);
    let model = run(&[Op::Remove(WORKER + 1, Urgency::Normal), reinstall, Op::Settle]);
    assert!(model.last_refusal.contains("muster node provision w1"), "{}", model.describe());
}

#[test]
fn node_that_moves_to_another_pool_is_the_canary_of_both() {
    let reinstall = Op::PowerAll(WORKER, PowerAction::Reinstall, Urgency::Normal);
    run(&[Op::Pause, Op::Move(WORKER), Op::RelaxLimits, reinstall, Op::Resume, Op::Settle]);
}

#[test]
fn urgent_reinstall_still_has_a_canary() {
    run(&[Op::SlowBoots, Op::RelaxLimits, Op::PowerAll(WORKER, PowerAction::Reinstall, Urgency::Now), Op::Settle]);
    let reinstall = |at| Op::Power(at, PowerAction::Reinstall, Urgency::Now);
    run(&[Op::SlowBoots, reinstall(0), reinstall(1), Op::Settle]);
}

#[test]
fn failed_reinstall_spares_its_pool_and_keeps_its_place_until_a_user_releases_it() {
    let reinstall =
        [Op::Inject(WORKER, Fault::NoNetworkBoot), Op::PowerAll(WORKER, PowerAction::Reinstall, Urgency::Normal)];
    let mut model = Model::after(&[&reinstall[..], &[Op::Settle, Op::Reboot(WORKER + 1, Urgency::Normal)]].concat());
    model.world.now_ms += muster_planner::power::BOOT_TIMEOUT_MS;
    model.run_op(Op::Settle);
    model.assert_no_violation();
    assert_eq!(model.members().filter(|it| it.boots == 0 && it.is_ready()).count(), 5, "{}", model.describe());
    assert!(model.printed().contains("muster node release w0"), "{}", model.printed());
    let model = model.recover();
    model.assert_no_violation();
    assert_eq!((model.machines[WORKER + 1].boots, model.machines[WORKER + 2].boots), (1, 0), "{}", model.describe());
}

#[test]
fn power_is_not_cut_once_its_reason_has_passed() {
    let power = |action| Op::Power(WORKER, action, Urgency::Normal);
    let recovers = |action| [Op::Inject(WORKER, Fault::NotReady), power(action), Op::Tick(2), Op::Heal, Op::Tick(2)];
    for held in
        [&recovers(PowerAction::Fence)[..], &recovers(PowerAction::Off), &[power(PowerAction::Off), Op::Tick(80)]]
    {
        let model = run(&[&[Op::Pause], held, &[Op::Resume, Op::Settle]].concat());
        assert!(!model.machines[WORKER].is_off(), "{}", model.describe());
    }
    let dead = [Op::Pause, Op::Inject(WORKER, Fault::PoweredOff), power(PowerAction::Fence), Op::Tick(80)];
    let model = Model::after(&[&dead[..], &[Op::Resume, Op::Settle]].concat());
    assert!(model.world.state.is_node_fenced(model.node(WORKER).unwrap()), "{}", model.describe());
}

#[test]
fn fence_fails_if_its_node_has_failed_and_recovered_while_the_api_was_down() {
    let restore = [Op::Snapshot, Op::RestoreCluster(0), Op::Tick(3), Op::Inject(WORKER, Fault::NotReady)];
    let fence = [Op::Power(WORKER, PowerAction::Fence, Urgency::Normal), Op::Heal, Op::Settle];
    let model = run(&[&restore[..], &fence].concat());
    assert!(!model.machines[WORKER].is_off(), "{}", model.describe());
}

#[test]
fn power_cut_of_a_failed_worker_waits_while_the_api_cannot_show_its_recovery() {
    let failure = [Op::Inject(WORKER, Fault::NotReady), Op::Tick(1)];
    let outage = [Op::Inject(0, Fault::PoweredOff), Op::Inject(1, Fault::PoweredOff), Op::Tick(1), Op::Pause];
    for (before, action) in [
        ([&outage[..], &failure[..1]].concat(), PowerAction::Fence),
        ([&failure[..], &outage].concat(), PowerAction::Off),
    ] {
        let mut model =
            Model::after(&[&before[..], &[Op::Power(WORKER, action, Urgency::Normal), Op::Tick(2)]].concat());
        model.machines[WORKER].faults.clear();
        model.run_ops(&[Op::Resume, Op::Tick(6)]);
        assert!(!model.machines[WORKER].is_off(), "{}", model.describe());
        model.recover().assert_no_violation();
    }
}

#[test]
fn power_cut_of_a_worker_that_serves_again_needs_room_in_the_budget() {
    let cycle_all = Op::PowerAll(WORKER, PowerAction::Cycle, Urgency::Normal);
    let first = [Op::DelayObservations, cycle_all, Op::ChangeLeader, Op::Tick(4), Op::ExpireKubelet(WORKER + 2)];
    let during_health_gates = [Op::Tick(0), Op::Tick(1), Op::SlowBoots, cycle_all, Op::Tick(0), Op::Tick(0)];
    let removal = [Op::Snapshot, Op::Remove(WORKER, Urgency::Normal), Op::Tick(0), Op::Tick(6)];
    run(&[&removal[..], &first, &during_health_gates].concat());
}

#[test]
fn member_of_a_control_plane_that_has_booted_from_the_network_counts_as_down_while_etcd_does_not_answer() {
    let growth = [Op::Snapshot, Op::Join(SPARE_CONTROL_PLANE), Op::Tick(3)];
    let loss =
        [Op::NetworkBoot(0), Op::Wipe(0), Op::Tick(3), Op::Patch(WORKER, Urgency::Normal), Op::Heal, Op::Tick(9)];
    let outage = [Op::RotateCa(Mode::Compromised), Op::Tick(2), Op::Renew(Urgency::Normal), Op::Tick(5)];
    run(&[&growth[..], &loss, &outage].concat());
}

#[test]
fn power_cut_asks_etcd_although_the_leader_has_not_noticed_a_failed_member() {
    let cycle = Op::Power(0, PowerAction::Cycle, Urgency::Normal);
    let model = run(&[cycle, Op::DelayObservations, Op::Inject(1, Fault::PoweredOff), Op::Tick(3)]);
    assert!(model.has_quorum(), "{}", model.describe());
    let model = run(&[Op::Remove(2, Urgency::Normal), Op::Settle, cycle, Op::Settle]);
    assert!(model.last_refusal.contains("--allow-quorum-loss"), "{}", model.describe());
}

#[test]
fn repair_of_a_node_does_not_wait_for_the_drain_that_needs_it() {
    let drain = [Op::Inject(WORKER, Fault::NeedsNextNode), Op::Reboot(WORKER, Urgency::Normal), Op::Tick(2)];
    let blocked = [Op::Inject(WORKER + 1, Fault::HungKubelet), Op::Settle];
    for repair in [
        Op::RestartKubelet(WORKER + 1, Urgency::Normal),
        Op::Reboot(WORKER + 1, Urgency::Normal),
        Op::Power(WORKER + 1, PowerAction::Cycle, Urgency::Normal),
    ] {
        let mut model = Model::after(&[&drain[..], &blocked].concat());
        assert_eq!(model.work_of(WORKER), ["reboot Draining"]);
        model.run_ops(&[repair, Op::Settle, Op::Settle]);
        model.assert_no_violation();
        assert_eq!(model.machines[WORKER].boots, 1, "{}", model.describe());
    }
}

#[test]
fn kubelet_restart_does_not_wait_for_a_removal_that_waits_for_it() {
    let drain = [Op::Inject(WORKER, Fault::NeedsNextNode), Op::Reboot(WORKER, Urgency::Normal), Op::Tick(2)];
    let repair = [Op::Inject(WORKER + 1, Fault::HungKubelet), Op::RestartKubelet(WORKER + 1, Urgency::Normal)];
    run(&[&drain[..], &repair, &[Op::Remove(WORKER + 1, Urgency::Normal), Op::Settle]].concat());
}

#[test]
fn kubelet_restart_does_not_wait_for_the_health_gates_that_need_it() {
    let mut model = Model::after(&[Op::Reboot(WORKER, Urgency::Normal)]);
    assert!((0..100).any(|_| {
        model.tick();
        model.work_of(WORKER) == ["reboot Verifying"]
    }));
    model.run_ops(&[Op::Inject(WORKER, Fault::HungKubelet), Op::RestartKubelet(WORKER, Urgency::Normal), Op::Settle]);
    model.assert_no_violation();
    assert!(model.work_of(WORKER).is_empty(), "{}", model.describe());
}

/// Returns histories that concentrate on keys, snapshots and restores.
fn data_histories() -> impl Strategy<Value = Vec<Op>> {
    let (machine, earlier) = (|| 0..SPARE_CONTROL_PLANE, || 0..4_usize);
    let edit = prop_oneof![
        3 => Just(Edit::AddKey),
        3 => Just(Edit::RemoveKey),
        1 => Just(Edit::AddReadKey),
        1 => Just(Edit::ApiServer),
        1 => Just(Edit::Kubelet),
        2 => Just(Edit::Host),
        2 => earlier().prop_map(Edit::Revert),
    ];
    let op = prop_oneof![
        8 => edit.prop_map(Op::Apply),
        3 => Just(Op::Snapshot),
        3 => Just(Op::Backup),
        3 => Just(Op::RestoreFleet),
        3 => earlier().prop_map(Op::RestoreCluster),
        1 => earlier().prop_map(Op::RestoreByHand),
        3 => Just(Op::Rewrite), 2 => Just(Op::RotateCa(Mode::Unspecified)),
        3 => Just(Op::Resume),
        4 => proptest::sample::select(&[Op::Pause, Op::Cancel, Op::Roll, Op::Heal][..]),
        2 => prop_oneof![machine().prop_map(|at| Op::Drain(at, Urgency::Normal)), machine().prop_map(Op::Cordon), machine().prop_map(Op::Uncordon)],
        1 => machine().prop_map(|at| Op::Inject(at, Fault::Disconnected)),
    ];
    let wait = prop_oneof![2 => Just(Op::Settle), 1 => Just(Op::Tick(0)), 2 => (1..30_u8).prop_map(Op::Tick)];
    proptest::collection::vec((op, wait), 4..20).prop_map(|ops| ops.into_iter().flat_map(<[Op; 2]>::from).collect())
}

/// Returns histories of all operations, with leader changes.
fn mixed_histories() -> impl Strategy<Value = Vec<Op>> {
    let operation = (0..WORKER, WORKER..SPARE_CONTROL_PLANE)
        .prop_flat_map(|(control_plane, worker)| proptest::sample::select(operations(control_plane, worker)));
    let other = prop_oneof![
        6 => Just(Op::Tick(0)),
        2 => Just(Op::ChangeLeader),
        2 => proptest::sample::select(&DELIVERIES[..]).prop_map(Op::Deliver),
        2 => Just(Op::Heal),
        1 => proptest::sample::select(&[Op::SlowBoots, Op::DelayObservations][..]),
        1 => proptest::sample::select(&[Op::Resume, Op::OpenWindow, Op::Backup, Op::RestoreFleet][..]),
    ];
    let step =
        (operation, other, 0..10_u8).prop_map(|(ops, other, ticks)| [ops, vec![other, Op::Tick(ticks)]].concat());
    proptest::collection::vec(step, 3..12).prop_map(|steps| [vec![Op::Snapshot], steps.concat()].concat())
}

fn config() -> ProptestConfig {
    let config = ProptestConfig { failure_persistence: None, max_shrink_time: 60_000, ..ProptestConfig::default() };
    let is_default = config.cases == PROPTEST_DEFAULT_CASES;
    if is_default { ProptestConfig { cases: CASES, rng_seed: RngSeed::Fixed(1), ..config } } else { config }
}

proptest! {
    #![proptest_config(config())]

    #[test]
    fn no_history_loses_data_or_reports_false_success(history in data_histories()) {
        run(&history);
    }

    #[test]
    fn no_mix_of_operations_violates_an_invariant(history in mixed_histories()) {
        run(&history);
    }
}
