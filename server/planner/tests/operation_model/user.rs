//! The operations of a history. Muster may refuse any of them.
//!
//! To add a kind of operation, add a variant to [`Op`], its arm to [`Model::run_op`], and a line to
//! [`operations`]. The pairwise test and the random histories then include it. If its job may bypass a
//! rule, say so in `Model::waived_for`.

use muster_model::{
    NamedNode, Pool, Role,
    artifact::{Artifact, ArtifactFile, ArtifactKind},
    configuration::encryption::Key,
    enums::OsUpdates,
    maintenance::drain::DrainOptions,
    release::Release,
};
use muster_proto::admin::v1::RotateClusterCaRequest;
use muster_state::{
    NewFleet,
    command::{
        AcceptEtcdData, AddArtifact, CancelOperation, ControlMaintenance, MaintainNodes, MaintenanceAction, NodeAction,
        OpenSnapshot, RecordServer, RecordSnapshotCopies, RemoveEtcdMember, RemoveNode, RenewCertificates,
        RestoreCluster, RetryNode, RetryOperation, StartRemoval, StartRollout, UpdateCluster, UpgradeAgents, WipeDisk,
    },
    maintenance::record::Purpose,
    record::ServerUrls,
    testing::{cancellation, mk_state},
    version,
};

use super::agent::DISK;
use super::ca_rotation::rotations;
use super::cluster::new_key;
use super::order::{after_staging, ordered_upgrades};
use super::trial_start::failed_trial_starts;
use super::*;
use muster_server::maintenance::generations::{self, Observed};

pub(super) const NEXT_VERSION: &str = "v1.36.3";
const OS_IMAGE: &str = "debian";
/// A maintenance window that no history reaches: the model's clock starts on a Thursday.
const LATER_WINDOW: &str = "Tue 00:00-01:00";
/// The duration of a slow boot: 2 minutes.
const SLOW_BOOT_TICKS: u8 = 30;
/// The delay of late observations: 24 seconds. The servers notice a silent agent within 30.
const LAG_TICKS: u8 = 6;

/// A change to the file that the user last applied.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Edit {
    /// Lists a new key first.
    AddKey,
    /// Lists a new key last.
    AddReadKey,
    /// Removes the last key.
    RemoveKey,
    ApiServer,
    Kubelet,
    Host,
    /// Returns to an earlier file.
    Revert(usize),
}

/// How the batches of a former leader arrive.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Delivery {
    InOrder,
    Reversed,
    Twice,
}

/// A user's command, or an event. Each `usize` is the index of a machine, or the age of a snapshot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Op {
    Apply(Edit),
    /// Rolls out what is pending without applying a file, as `muster cluster upgrade` does.
    Roll,
    Upgrade(Urgency),
    /// Starts a conversion to kubeadm's layout, or continues one.
    Convert,
    /// Writes every stored object again.
    Rewrite,
    /// Starts a restore drill on the newest snapshot.
    Drill,
    Cordon(usize),
    Drain(usize, Urgency),
    Reboot(usize, Urgency),
    RestartKubelet(usize, Urgency),
    /// Defragments the etcd members of all joined control planes, of which the first leads etcd.
    Defragment,
    /// Upgrades the agents of a machine and of the next one.
    UpgradeAgents(usize),
    /// Patches a machine and the next one, which waits for the canary if it is of the same pool.
    Patch(usize, Urgency),
    /// Sets `osUpdates` in all pools.
    EnableOsUpdates,
    Remove(usize, Urgency),
    RemovePoweredOff(usize),
    /// Removes the machine's member from etcd, as `muster cluster etcd remove` does.
    RemoveMember(usize),
    Uncordon(usize),
    Skip(usize),
    Retry(usize),
    /// Retries the operation with this number.
    RetryOperation(u64),
    /// Approves a machine that has an operating system and no node record.
    Join(usize),
    /// Boots a machine from the network, forgets its node, and approves it again.
    NetworkBoot(usize),
    /// Consents to the wipe of a machine's disk.
    Wipe(usize),
    Power(usize, PowerAction, Urgency),
    /// Requests the action with one command for the first 3 machines of a machine's role.
    PowerAll(usize, PowerAction, Urgency),
    Renew(Urgency),
    /// Starts the next passes of a CA rotation, and confirms the plan.
    RotateCa(Mode),
    /// Starts or continues a CA rotation, and confirms all its passes in advance.
    RotateCaUnattended,
    /// Ages the certificates of one control plane, or of all.
    Age(Option<usize>, Certificates),
    LoseCa(usize),
    /// Lets the client certificate of a machine's kubelet expire.
    ExpireKubelet(usize),
    Pause,
    Resume,
    Cancel,
    /// Cancels the newest open operation of any kind.
    CancelOperation,
    CloseWindow,
    OpenWindow,
    /// Makes the cluster follow a staging cluster, and brings that into this state.
    Follow(Staging),
    /// Raises the workers' `maxUnavailable` to 2, and their `maxFailed` to 1.
    RelaxLimits,
    /// Labels the machines with their [`RACKS`], and makes that label the `maintenanceDomain`.
    SetDomains,
    /// Gives the pools of workers a gate on the objects of a storage system.
    SetGate,
    /// Applies a file that lists a worker in [`OTHER_POOL`].
    Move(usize),
    Snapshot,
    /// Opens the newest snapshot for a user.
    OpenSnapshot,
    RestoreCluster(usize),
    /// Returns etcd to a snapshot that the API servers can read, without telling Muster.
    RestoreByHand(usize),
    /// Gives etcd the data of another cluster.
    ChangeData,
    AcceptData,
    Backup,
    RestoreFleet,
    Inject(usize, Fault),
    /// Ends the faults of all machines that have a node record.
    Heal,
    /// Makes every later boot take [`SLOW_BOOT_TICKS`].
    SlowBoots,
    /// Keeps all observations from the leader for [`LAG_TICKS`], except those that it asks for.
    DelayObservations,
    /// Holds back the leader's next batch, and a copy of its last one.
    ChangeLeader,
    /// Applies the batches that were held back.
    Deliver(Delivery),
    Tick(u8),
    Settle,
}

/// Returns every kind of operation and fault, aimed at the machines `control_plane` and `worker`.
pub(super) fn operations(control_plane: usize, worker: usize) -> Vec<Vec<Op>> {
    use Urgency::{Normal, Now};
    let of_node = |at| {
        [
            vec![Op::Cordon(at)],
            vec![Op::Drain(at, Normal)],
            vec![Op::Reboot(at, Normal)],
            vec![Op::Reboot(at, Now)],
            vec![Op::RestartKubelet(at, Normal)],
            vec![Op::UpgradeAgents(at)],
            vec![Op::Patch(at, Normal)],
            vec![Op::Inject(at, Fault::FailingJob), Op::Patch(at, Now)],
            vec![Op::Remove(at, Normal)],
            vec![Op::Remove(at, Now)],
            vec![Op::Inject(at, Fault::PoweredOff), Op::RemovePoweredOff(at)],
            vec![Op::Uncordon(at)],
            vec![Op::Skip(at)],
            vec![Op::Retry(at)],
            vec![Op::Inject(at, Fault::PoweredOff)],
            vec![Op::Inject(at, Fault::Disconnected)],
            vec![Op::Inject(at, Fault::FailingJob)],
            vec![Op::Inject(at, Fault::FailingJob), Op::Reboot(at, Normal)],
            vec![Op::Inject(at, Fault::FailingJob), Op::Upgrade(Normal)],
        ]
    };
    let others = [
        vec![Op::Upgrade(Normal)],
        vec![Op::CloseWindow, Op::Upgrade(Now)],
        vec![Op::RelaxLimits, Op::Inject(worker, Fault::FailingJob), Op::Apply(Edit::Kubelet)],
        vec![Op::Apply(Edit::Kubelet)],
        vec![Op::Apply(Edit::Host)],
        vec![Op::Inject(worker, Fault::FailingJob), Op::Apply(Edit::Host)],
        vec![Op::Apply(Edit::AddKey)],
        vec![Op::RelaxLimits, Op::SetDomains, Op::Apply(Edit::Kubelet)],
        vec![Op::RelaxLimits, Op::SetDomains, Op::Reboot(worker, Normal)],
        vec![Op::RelaxLimits, Op::SetDomains, Op::Apply(Edit::Host)],
        vec![Op::Move(worker)],
        vec![Op::Join(SPARE_CONTROL_PLANE)],
        vec![Op::NetworkBoot(SPARE_WORKER)],
        vec![Op::Inject(SPARE_WORKER, Fault::PoweredOff), Op::Power(SPARE_WORKER, PowerAction::Provision, Normal)],
        vec![Op::NetworkBoot(control_plane), Op::Wipe(control_plane)],
        vec![Op::NetworkBoot(control_plane), Op::RemoveMember(control_plane), Op::Tick(1), Op::Wipe(control_plane)],
        vec![Op::EnableOsUpdates],
        vec![Op::Renew(Normal)],
        vec![Op::Renew(Now)],
        vec![Op::Age(None, Certificates::Due)],
        vec![Op::Age(Some(control_plane), Certificates::Expired)],
        vec![Op::Age(None, Certificates::Expired)],
        vec![Op::LoseCa(control_plane)],
        vec![Op::ExpireKubelet(worker)],
        vec![Op::RestoreCluster(0)],
        vec![Op::Inject(control_plane, Fault::PoweredOff), Op::RestoreCluster(0)],
        vec![Op::Pause],
        vec![Op::Resume],
        vec![Op::Cancel],
        vec![Op::CancelOperation],
        vec![Op::CloseWindow],
        vec![Op::OpenWindow],
        vec![Op::ChangeData],
        vec![Op::AcceptData],
        vec![Op::Inject(worker, Fault::NotReady)],
        vec![Op::Inject(worker, Fault::Disconnected), Op::Drain(worker, Normal)],
        vec![Op::Inject(worker, Fault::BlockedDrain), Op::Reboot(worker, Normal)],
    ];
    let of_nodes =
        [control_plane, worker].into_iter().flat_map(|at| of_node(at).into_iter().chain(power_operations(at)));
    let held_back = gated_operations(worker).into_iter().chain(ordered_upgrades()).chain(failed_trial_starts());
    let of_cluster = rotations().into_iter().chain(conversions(control_plane)).chain(etcd_operations());
    of_nodes.chain(others).chain(failures_and_repairs(worker)).chain(of_cluster).chain(held_back).collect()
}

/// Returns the operations on etcd's database and its snapshots.
fn etcd_operations() -> [Vec<Op>; 3] {
    [vec![Op::Defragment], vec![Op::Drill], vec![Op::OpenSnapshot]]
}

/// Returns a conversion, and one that fails on machine `at`.
fn conversions(at: usize) -> [Vec<Op>; 2] {
    [vec![Op::Convert], vec![Op::Inject(at, Fault::FailingJob), Op::Convert]]
}

/// Returns the operations that use the BMC of machine `at`.
fn power_operations(at: usize) -> [Vec<Op>; 8] {
    use Urgency::Normal;
    [
        vec![Op::Power(at, PowerAction::Cycle, Normal)],
        vec![Op::Power(at, PowerAction::Fence, Normal), Op::Tick(3), Op::Power(at, PowerAction::Unfence, Normal)],
        vec![Op::Inject(at, Fault::PoweredOff), Op::Power(at, PowerAction::Fence, Normal)],
        vec![Op::Power(at, PowerAction::Reinstall, Normal)],
        vec![Op::SlowBoots, Op::PowerAll(at, PowerAction::Cycle, Normal)],
        vec![Op::PowerAll(at, PowerAction::Reinstall, Normal)],
        vec![Op::PowerAll(at, PowerAction::Off, Normal)],
        vec![Op::DelayObservations, Op::PowerAll(at, PowerAction::Cycle, Normal)],
    ]
}

/// Returns the operations that wait for a gate on the cluster's objects.
fn gated_operations(worker: usize) -> [Vec<Op>; 2] {
    [
        vec![Op::SetGate, Op::RelaxLimits, Op::Apply(Edit::Kubelet)],
        vec![Op::SetGate, Op::Patch(worker, Urgency::Normal)],
    ]
}

/// Returns the operations in which a worker's failure or recovery meets other work.
fn failures_and_repairs(worker: usize) -> [Vec<Op>; 3] {
    let (next, normal) = (WORKER + (worker + 1) % 3, Urgency::Normal);
    let fence = Op::Power(worker, PowerAction::Fence, normal);
    [
        vec![
            Op::Inject(worker, Fault::NeedsNextNode),
            Op::Reboot(worker, normal),
            Op::Tick(2),
            Op::Inject(next, Fault::HungKubelet),
            Op::RestartKubelet(next, normal),
        ],
        vec![Op::Pause, Op::Inject(worker, Fault::NotReady), fence, Op::Tick(2), Op::Heal, Op::Tick(2), Op::Resume],
        vec![Op::Inject(worker, Fault::NoNetworkBoot), Op::PowerAll(worker, PowerAction::Reinstall, normal)],
    ]
}

/// Returns the item that is `age` places before the last, or the first if there are too few.
fn pick<T>(items: &[T], age: usize) -> Option<&T> {
    items.iter().rev().nth(age).or(items.first())
}

impl Model {
    pub(super) fn run_op(&mut self, op: Op) {
        if self.violation.is_some() {
            return;
        }
        self.history.push(op);
        self.catch_up(op);
        self.dispatch(op);
        self.configure();
        self.check_data();
    }

    fn dispatch(&mut self, op: Op) {
        let cluster = self.world.cluster.clone();
        match op {
            Op::Apply(edit) => self.apply_edit(edit),
            Op::Roll => self.start_rollout(&[], Urgency::Normal),
            Op::Upgrade(urgency) => self.start_rollout(&[NEXT_VERSION], urgency),
            Op::Rewrite => self.rewrite(),
            Op::Convert => self.convert(),
            Op::Cordon(at) => self.maintain_node(at, NodeAction::Cordon, Urgency::Normal),
            Op::Drain(at, urgency) => self.maintain_node(at, NodeAction::Drain, urgency),
            Op::Reboot(at, urgency) => self.maintain_node(at, NodeAction::Reboot, urgency),
            Op::RestartKubelet(at, urgency) => self.maintain_node(at, NodeAction::RestartKubelet, urgency),
            Op::Defragment => self.defragment(),
            Op::Patch(at, urgency) => self.patch([at, (at + 1) % MACHINES], urgency),
            Op::UpgradeAgents(at) => self.upgrade_agents([at, (at + 1) % MACHINES]),
            Op::EnableOsUpdates => self.memory.os_updates = OsUpdates::All,
            Op::Remove(at, urgency) => self.remove(at, urgency, BTreeSet::new()),
            Op::RemovePoweredOff(at) if !self.machines[at].is_off() => {}
            Op::RemovePoweredOff(at) => self.remove(at, Urgency::Normal, [self.machines[at].id.clone()].into()),
            Op::RemoveMember(at) => self.remove_etcd_member(at),
            Op::Uncordon(at) => self.maintain_node(at, NodeAction::Uncordon, Urgency::Normal),
            Op::Skip(at) => self.maintain_node(at, NodeAction::Skip, Urgency::Normal),
            Op::Retry(at) => _ = self.propose(RetryNode { node: self.machines[at].id.clone(), automatic: false }),
            Op::RetryOperation(operation) => _ = self.propose(RetryOperation { operation, by_administrator: true }),
            Op::Join(at) => self.add_machine(at),
            Op::NetworkBoot(at) => self.boot_from_network(at),
            Op::Wipe(at) => self.consent_to_wipe(at),
            Op::Power(at, action, urgency) => self.request_power(&[at], action, urgency),
            Op::PowerAll(at, action, urgency) => {
                self.request_power(&[0, 1, 2].map(|it| at / WORKER * WORKER + it), action, urgency)
            }
            Op::SlowBoots => self.boot_ticks = SLOW_BOOT_TICKS,
            Op::DelayObservations => self.observation_lag = LAG_TICKS,
            Op::Renew(urgency) => self.renew(urgency),
            Op::RotateCa(mode) => self.rotate_ca(&RotateClusterCaRequest { mode: mode.into(), ..Default::default() }),
            Op::RotateCaUnattended => {
                self.rotate_ca(&RotateClusterCaRequest { confirm_all_passes: true, ..Default::default() })
            }
            Op::Age(only, certificates) => self.age(only, certificates),
            Op::ExpireKubelet(at) => self.machines[at].disk.kubelet_expired = self.machines[at].disk.has_joined,
            Op::LoseCa(at) => self.machines[at].disk.lacks_ca = self.machines[at].disk.has_joined,
            Op::Pause => self.control(MaintenanceAction::Pause),
            Op::Resume => self.control(MaintenanceAction::Resume),
            Op::Cancel => self.request(cancellation(&self.world.state, &cluster), |_| {}),
            Op::CancelOperation => self.cancel_operation(),
            Op::CloseWindow | Op::OpenWindow => self.memory.is_window_closed = matches!(op, Op::CloseWindow),
            Op::Follow(staging) => self.follow(staging),
            Op::RelaxLimits => self.memory.budget = 2,
            Op::SetDomains => self.memory.has_domains = true,
            Op::SetGate => self.storage.has_gate = true,
            Op::Move(at) => self.move_worker(at),
            Op::Snapshot => self.snapshot(),
            Op::Drill => self.drill(),
            Op::RestoreCluster(age) => {
                self.restore_cluster(pick(&self.cluster().snapshots.kept, age).map_or(0, |it| it.number))
            }
            Op::OpenSnapshot => self.request(OpenSnapshot { cluster, number: 0 }, |_| ()),
            Op::RestoreByHand(age) => self.restore_by_hand(age),
            Op::ChangeData if !self.world.api_is_up || self.memory.is_restoring => {}
            Op::ChangeData => (self.data.uid, self.memory.has_changed_data) = (self.next_serial(), true),
            Op::AcceptData => self.memory.has_changed_data &= !self.propose(AcceptEtcdData { cluster }),
            // The model has no agent that notices whether its machine has joined.
            Op::Backup | Op::RestoreFleet if !self.has_all_members() => {}
            Op::Backup => self.backup = Some((self.world.state.clone(), self.accepted.clone())),
            Op::RestoreFleet => self.restore_fleet(),
            Op::Inject(at, fault) => self.inject(at, fault),
            Op::Heal => self.heal(),
            Op::ChangeLeader => self.change_leader(),
            Op::Deliver(delivery) => self.deliver(delivery),
            Op::Tick(ticks) => (0..ticks).for_each(|_| self.tick()),
            Op::Settle => self.settle(),
        }
    }

    /// Delivers the observations that precede `op`. They stay late only for faults and for power commands.
    fn catch_up(&mut self, op: Op) {
        if !matches!(op, Op::Tick(_) | Op::Settle | Op::Inject(..) | Op::Power(..) | Op::PowerAll(..)) {
            self.observation_lag = 0;
        }
        if !matches!(op, Op::Tick(_) | Op::Settle) {
            self.observe();
        }
    }

    /// Writes the window and the pools' settings into the spec. Like the clock's passing the end of a window,
    /// this is no command, so nothing tells a plan that it is stale.
    pub(super) fn configure(&mut self) {
        let (spec, memory) = (&mut self.world.state.clusters.get_mut(&self.world.cluster).unwrap().spec, &self.memory);
        spec.maintenance = Vec::from_iter(memory.is_window_closed.then(|| LATER_WINDOW.to_owned()));
        spec.after = memory.follows_staging.then(after_staging);
        let labels = [(OTHER_POOL.to_owned(), String::new())].into();
        spec.pools.resize(3, Pool { labels, ..Pool::new(OTHER_POOL, Role::Worker) });
        spec.pools.iter_mut().for_each(|pool| pool.nodes.clear());
        for (at, machine) in self.machines.iter().enumerate() {
            let labels = memory.has_domains.then(|| ("rack".to_owned(), RACKS[at].to_owned())).into_iter().collect();
            let pool = if memory.moved.contains(&at) { 2 } else { usize::from(!machine.is_control_plane) };
            spec.pools[pool]
                .nodes
                .push(NamedNode { labels, ..NamedNode::new(NodeName::parse(&machine.name).unwrap()) });
        }
        spec.maintenance_domain = if memory.has_domains { "rack".to_owned() } else { String::new() };
        spec.pools.iter_mut().for_each(|pool| pool.install.os_image = OS_IMAGE.into());
        spec.pools.iter_mut().for_each(|pool| pool.os_updates = memory.os_updates);
        spec.pools[1..].iter_mut().for_each(|pool| pool.health_gate = self.storage.health_gate());
        spec.pools[1].max_unavailable = memory.budget.into();
        spec.pools[1].max_failed = u32::from(memory.budget > 1);
    }

    fn rewrite(&mut self) {
        let key = self.machines.iter().find_map(Machine::write_key);
        key.into_iter().for_each(|key| self.data.objects = [key].into());
    }

    fn remove_etcd_member(&mut self, at: usize) {
        let member = self.machines[at].disk.member.clone().unwrap_or_default();
        self.propose(RemoveEtcdMember { cluster: self.world.cluster.clone(), member, reason: String::new() });
    }

    fn consent_to_wipe(&mut self, at: usize) {
        let (node, facts_revision) = (self.machines[at].id.clone(), self.node(at).map_or(0, |it| it.facts_revision));
        self.request(WipeDisk { node, disks: [DISK.into()].into(), facts_revision }, |_| ());
    }

    fn move_worker(&mut self, at: usize) {
        let before = self.memory.moved.clone();
        self.memory.moved.insert(at);
        self.configure();
        if let Err(why) = self.apply(&self.accepted.clone()) {
            (self.memory.moved, self.last_refusal) = (before, why);
        }
    }

    /// Checks whether the nodes are exactly the machines that have joined, and no restore runs.
    pub(super) fn has_all_members(&self) -> bool {
        let has_joined = |at: usize| {
            let machine = &self.machines[at];
            self.node(at).is_none_or(|node| node.has_joined() && machine.is_member() && !machine.disk.has_left)
        };
        (0..MACHINES).all(has_joined) && !self.cluster().is_restoring()
    }

    fn apply_edit(&mut self, edit: Edit) {
        let file = self.edit(edit);
        _ = self.apply(&file);
    }

    fn edit(&mut self, edit: Edit) -> ClusterFile {
        let (serial, last) = (self.next_serial(), self.files.last().unwrap());
        let keys = last.keys();
        match edit {
            Edit::AddKey => last.with_new_key(serial),
            Edit::AddReadKey => last.with_keys(&[keys, vec![new_key(serial)]].concat()),
            Edit::RemoveKey => last.with_keys(&keys[..keys.len().max(2) - 1]),
            Edit::ApiServer => ClusterFile { verbosity: u64::from(serial), ..last.clone() },
            Edit::Kubelet => ClusterFile { max_pods: u64::from(serial), ..last.clone() },
            Edit::Host => ClusterFile { sysctl: u64::from(serial), ..last.clone() },
            Edit::Revert(at) => pick(&self.files, at).unwrap().clone(),
        }
    }

    /// Applies `file` in the steps of `muster_server::clusters::api::apply`.
    pub(super) fn apply(&mut self, file: &ClusterFile) -> Result<(), String> {
        let (state, cluster) = (&self.world.state, self.cluster());
        let mut spec = cluster.spec.clone();
        let contents = file.render(&mut spec);
        let observed = Observed::new(state, cluster, &spec);
        let next = generations::next(&self.sealer, (cluster, &observed), &spec, contents, false);
        let next = next.map_err(|error| error.to_string())?;
        let update = UpdateCluster::new(cluster.id.clone(), cluster.revision, spec);
        let mut update = UpdateCluster { generations: next.generations, ..update };
        let preview = update.preview(state).unwrap();
        let request = StartRollout::automatic(&preview);
        if preview.initialised && !update.defers_rollout(state, &request) {
            update.rollout = self.plan_rollout(request, preview, &next.removed_keys)?;
        }
        self.world.state.apply_command(self.world.now_ms, update).map_err(|refusal| refusal.to_string())?;
        self.memory.is_outdated = false;
        self.watch();
        self.files.push(file.clone());
        self.accepted = file.clone();
        Ok(())
    }

    pub(super) fn plan_rollout(
        &mut self,
        request: StartRollout,
        cluster: Cluster,
        removed: &[Key],
    ) -> Result<Option<StartRollout>, String> {
        let is_running = request.is_running(&cluster);
        let plan = self.inspect_and_plan(cluster, &request, removed);
        if !plan.blockers.is_empty() {
            return Err(muster_server::maintenance::rollout_plan::refusal(&plan.blockers));
        }
        Ok((!plan.unchanged || is_running).then_some(StartRollout { from: plan.from, ..request }))
    }

    pub(super) fn start_rollout(&mut self, versions: &[&str], urgency: Urgency) {
        let mut request = StartRollout::automatic(self.cluster());
        request.releases = versions.iter().map(|it| Release { version: (*it).into(), files: Vec::new() }).collect();
        request.options.ignores_window = urgency == Urgency::Now;
        request.options.skips_object_gates = urgency == Urgency::Now;
        if let Ok(Some(rollout)) = self.plan_rollout(request, self.cluster().clone(), &[]) {
            self.request(rollout, |memory| memory.rollout_ignores_window |= urgency == Urgency::Now);
        }
    }

    /// Applies a user's command, and remembers it if Muster accepts it.
    pub(super) fn request(&mut self, command: impl Into<Command>, remember: impl FnOnce(&mut Memory)) {
        match self.world.state.apply_command(self.world.now_ms, command.into()) {
            Ok(_) => remember(&mut self.memory),
            Err(refusal) => self.last_refusal = refusal.to_string(),
        }
        self.watch();
    }

    fn maintain_node(&mut self, at: usize, action: NodeAction, urgency: Urgency) {
        let (nodes, now) = ([self.machines[at].id.clone()].into(), urgency == Urgency::Now);
        self.request(
            MaintainNodes { nodes, action, drain: DrainOptions::default(), now, allows_quorum_loss: false },
            |memory| {
                let memory = &mut memory.nodes[at];
                match action {
                    NodeAction::Cordon | NodeAction::Drain => memory.requests.push((Purpose::Drain, urgency)),
                    NodeAction::Reboot => memory.requests.push((Purpose::Reboot, urgency)),
                    NodeAction::RestartKubelet => memory.kubelet_restart = memory.kubelet_restart.max(Some(urgency)),
                    NodeAction::Uncordon => memory.requests.clear(),
                    _ => memory.is_skipped |= action == NodeAction::Skip,
                }
            },
        );
    }

    fn defragment(&mut self) {
        use muster_state::{
            command::{EtcdObserved, ObserveEtcd},
            etcd::record::EtcdDatabases,
        };
        let cluster = self.world.cluster.clone();
        let joined = self.world.state.control_planes(&cluster).filter(|node| node.has_joined());
        let nodes: BTreeSet<NodeId> = joined.map(|node| node.id.clone()).collect();
        let databases = EtcdDatabases { leader: self.machines[0].disk.member.clone(), ..EtcdDatabases::default() };
        self.propose(ObserveEtcd { cluster, after: 0, seen: EtcdObserved::Databases(databases) });
        let (action, drain) = (NodeAction::Defragment, DrainOptions::default());
        self.request(MaintainNodes { nodes, action, drain, now: false, allows_quorum_loss: false }, |_| ());
    }

    fn patch(&mut self, machines: [usize; 2], urgency: Urgency) {
        let nodes = machines.iter().filter_map(|at| self.node(*at)).map(|node| node.id.clone()).collect();
        let (action, drain, now) = (NodeAction::Patch, DrainOptions::default(), urgency == Urgency::Now);
        let request = MaintainNodes { nodes, action, drain, now, allows_quorum_loss: false };
        self.request(request, |memory| {
            machines.iter().for_each(|at| memory.nodes[*at].patch = memory.nodes[*at].patch.max(Some(urgency)))
        });
    }

    fn remove(&mut self, at: usize, urgency: Urgency, powered_off: BTreeSet<NodeId>) {
        let (nodes, now) = ([self.machines[at].id.clone()].into(), urgency == Urgency::Now);
        let removal = StartRemoval { nodes, powered_off, now, ..StartRemoval::default() };
        self.request(removal, |memory| {
            memory.nodes[at].requests.push((Purpose::Remove, urgency));
            (memory.nodes[at].is_removed_for_good, memory.absent[at]) = (true, None);
        });
    }

    fn renew(&mut self, urgency: Urgency) {
        let renewal = RenewCertificates { cluster: self.world.cluster.clone(), force: urgency == Urgency::Now };
        self.request(renewal, |memory| memory.nodes.iter_mut().for_each(|it| it.renewal = Some(urgency)));
    }

    fn control(&mut self, action: MaintenanceAction) {
        self.request(ControlMaintenance { cluster: self.world.cluster.clone(), action }, |memory| match action {
            MaintenanceAction::Pause => memory.is_paused = true,
            MaintenanceAction::Resume => (memory.is_paused, memory.is_outdated) = (false, false),
        });
    }

    fn cancel_operation(&mut self) {
        if let Some(operation) = self.world.state.open_operations(&self.world.cluster).last().map(|it| it.number) {
            self.request(CancelOperation { operation }, |_| {});
        }
    }

    fn add_machine(&mut self, at: usize) {
        if self.node(at).is_none() && !self.is_etcd_member(at) {
            let machine = &mut self.machines[at];
            (machine.disk, machine.faults, machine.task, machine.runs_from_memory) = Default::default();
            self.memory.nodes[at] = Default::default();
            self.enrol(at);
        }
    }

    fn boot_from_network(&mut self, at: usize) {
        // Without a quorum, only a snapshot would bring the cluster back, and there may be none.
        let others = (0..MACHINES).filter(|it| *it != at && self.is_etcd_member(*it) && self.machines[*it].is_member());
        if self.is_etcd_member(at) && 2 * others.count() <= self.world.etcd.len() {
            return;
        }
        self.inject(at, Fault::PoweredOff);
        self.observe();
        let machine = &mut self.machines[at];
        (machine.runs_from_memory, machine.faults) = (true, BTreeSet::new());
        let node = machine.id.clone();
        self.propose(RemoveNode { node, reason: String::new(), force: true });
        (self.memory.nodes[at], self.memory.absent[at]) = Default::default();
        self.enrol(at);
    }

    fn age(&mut self, only: Option<usize>, certificates: Certificates) {
        let aged = self.machines.iter_mut().enumerate().filter(|(at, _)| only.is_none_or(|only| only == *at));
        // Certificates do not age in the seconds of their renewal.
        let is_renewed =
            |it: &Machine| it.task.as_ref().is_some_and(|task| task.job.kind == JobKind::RenewCertificates);
        aged.filter(|(_, it)| it.disk.member.is_some() && !is_renewed(it))
            .for_each(|(_, it)| it.disk.certificates = certificates);
    }

    pub(super) fn inject(&mut self, at: usize, fault: Fault) {
        self.memory.has_unseen_fault |= self.observation_lag > 0;
        match fault {
            Fault::PoweredOff => self.machines[at].lose_power(),
            _ => _ = self.machines[at].faults.insert(fault),
        }
    }

    pub(super) fn heal(&mut self) {
        self.restart_hung_kubelets();
        let nodes = &self.world.state.nodes;
        for machine in &mut self.machines {
            machine.faults.retain(|fault| match fault {
                // Nobody powers on a machine that was removed, but Muster may provision it again.
                Fault::PoweredOff => !nodes.contains_key(&machine.id),
                Fault::NeedsNextNode | Fault::HungKubelet => true,
                _ => false,
            });
        }
    }

    /// Restarts by hand the hung kubelets that Muster is not asked to restart.
    fn restart_hung_kubelets(&mut self) {
        for at in 0..MACHINES {
            let is_asked = |node: &Node| {
                self.world.state.pending_operations(node).any(|it| it.kind.job() == Some(JobKind::RestartKubelet))
            };
            if !self.node(at).is_some_and(is_asked) {
                self.machines[at].faults.remove(&Fault::HungKubelet);
            }
        }
    }

    fn change_leader(&mut self) {
        let (pending, batches) = (self.world.plan(), &mut self.batches);
        batches.holds_next = true;
        batches.held.extend(batches.last.drain(..).chain(pending));
    }

    fn deliver(&mut self, delivery: Delivery) {
        let Batches { mut held, .. } = std::mem::take(&mut self.batches);
        match delivery {
            Delivery::InOrder => {}
            Delivery::Reversed => held.reverse(),
            Delivery::Twice => held.extend(held.clone()),
        }
        self.execute_batch(held);
    }

    fn snapshot(&mut self) {
        let taker = self.world.state.snapshot_taker(self.cluster()).map(|node| node.id.clone());
        taker.into_iter().for_each(|node| self.begin_snapshot(node));
        (0..2).for_each(|_| self.tick());
    }

    /// Requests a restore, and confirms only the machines that are really off.
    pub(super) fn restore_cluster(&mut self, snapshot: u64) {
        let is_off = |name: &NodeName| {
            self.machines.iter().any(|it| it.name == name.as_str() && (it.is_off() || it.runs_from_memory))
        };
        let powered_off =
            self.world.state.unreachable_control_planes(self.cluster()).into_iter().filter(is_off).collect();
        let cluster = self.world.cluster.clone();
        let restore = RestoreCluster { cluster, snapshot, machines: Vec::new(), powered_off, new_keys: None };
        let replaces_keys = restore.should_replace_keys(&self.world.state, self.cluster());
        let new_keys = replaces_keys.then(|| self.keys_for_restore());
        self.request(RestoreCluster { new_keys, ..restore }, |memory| {
            memory.is_restoring = true;
            memory.rotation.is_compromised |= replaces_keys;
        });
    }

    fn restore_by_hand(&mut self, at: usize) {
        let snapshot = pick(&self.cluster().snapshots.kept, at).map(|it| &self.snapshots[&it.key.id].0);
        // Nothing can protect data that is replaced in the seconds between a scan and the job that follows it.
        let is_quiet = self.cluster().maintenance.running().is_none() || self.cluster().maintenance.paused;
        let is_quiet = is_quiet && self.world.state.nodes.values().all(|node| node.open_jobs().next().is_none());
        let is_quiet = is_quiet && self.has_all_members();
        if let Some(data) = snapshot.filter(|data| is_quiet && self.machines.iter().all(|it| it.can_read(data))) {
            self.data.objects = data.objects.clone();
            self.world.now_ms += 60_000;
        }
    }

    /// Registers the fleet's only server, which stores every snapshot.
    pub(super) fn start_server(&mut self) {
        // The model has one data key, which a real restore would replace.
        self.world.state.fleet = mk_state().fleet;
        let url = |port: u16| vec![format!("https://192.0.2.1:{port}")];
        let server = RecordServer {
            server: 1,
            key: Digest([1; 32]),
            sealing_key: Bytes(vec![1; 32]),
            address: "192.0.2.1:9446".into(),
            urls: ServerUrls { enrolment: url(9443), nodes: url(9444), users: url(9445) },
            version: "0.1.0".into(),
            knows: version::newest(),
            generation: 1,
        };
        self.world.state.apply_command(self.world.now_ms, server).unwrap();
        let copies = self.snapshots.keys().map(|id| (id.clone(), true)).collect();
        self.propose(RecordSnapshotCopies { server: 1, copies });
        self.upload(ArtifactKind::OsImage, OS_IMAGE.to_owned());
    }

    fn upgrade_agents(&mut self, machines: [usize; 2]) {
        let nodes = machines.iter().filter_map(|at| self.node(*at)).map(|node| node.id.clone()).collect();
        self.upload(ArtifactKind::Agent, "0.2.0".into());
        self.request(UpgradeAgents { nodes, version: "0.2.0".into() }, |_| ());
    }

    pub(super) fn upload(&mut self, kind: ArtifactKind, name: String) {
        let file = |name: &&str| ArtifactFile {
            name: (*name).into(),
            sha256: "0".repeat(64),
            size: 7,
            uncompressed_sha256: if kind == ArtifactKind::Bundle && name.ends_with(".zst") {
                "1".repeat(64)
            } else {
                String::new()
            },
            uncompressed_size: if kind == ArtifactKind::Bundle && name.ends_with(".zst") { 9 } else { 0 },
        };
        let files = kind.file_names().iter().map(file).collect();
        let artifact = Artifact { kind, name, images: Vec::new(), architecture: "x86_64".into(), files };
        assert!(self.propose(AddArtifact { artifact, replace: false, server: 1 }));
    }

    fn restore_fleet(&mut self) {
        let has_same_nodes = |backup: &(State, ClusterFile)| backup.0.nodes.keys().eq(self.world.state.nodes.keys());
        let Some((state, accepted)) = self.backup.clone().filter(has_same_nodes) else { return };
        let (intermediates, keys, wrapped) = Default::default();
        let new = NewFleet { fleet: "new".into(), intermediates, keys, epoch: 2, wrapped, now_ms: self.world.now_ms };
        self.world.state = state.restore_as_new(new, |_, secret| Ok::<_, String>(secret.clone())).unwrap();
        self.world.attached.clear();
        // Restoring the servers and approving the machines takes longer than a job or a restart.
        for machine in &mut self.machines {
            (machine.downtime, machine.booting) = (0, 0);
            machine.task.iter_mut().for_each(|task| task.ticks_left = 0);
        }
        (self.accepted, self.batches) = (accepted, Batches::default());
        (self.memory.is_paused, self.memory.is_outdated) = (false, true);
        self.memory.absent = Default::default();
        self.configure();
        self.start_server();
    }
}
