//! The safety invariants. They never ask the disruption policy.
//!
//! The records show only when Muster decides something. Each decision is judged at that moment,
//! because no decision can foresee a later fault or pause. The evidence is the real state of the
//! machines, and the model's own memory of what the user asked for.

use muster_model::JobArgument;
use muster_state::{
    JobId,
    maintenance::record::{Purpose, Restored, Step},
    power::POWER_CUT_TTL_MS,
    record::{Job, RestoreStage},
};

use super::agent::Impact;
use super::*;

/// The age at which a drain no longer delays the control planes (docs/clusters/drain-reboot.md).
const SLOW_DRAIN_MS: u64 = 30_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Invariant {
    /// Nothing disruptive starts during a restore.
    Restore,
    /// Nothing disruptive starts while etcd holds unexpected data.
    DataChanged,
    /// Nothing disruptive starts while the cluster is paused.
    Pause,
    /// Nothing disruptive starts while the maintenance window is closed.
    Window,
    /// An upgrade disrupts no further node unless staging has run its version, healthy, for the soak time.
    Order,
    /// At most `maxUnavailable` nodes of a pool are in maintenance at once.
    Concurrency,
    /// No available worker is drained or loses its power while `maxUnavailable` workers are unavailable.
    Budget,
    /// The only nodes of two pools are not drained together.
    LastNode,
    /// A reinstall removes no node while its pool's canary, another control plane or `maxUnavailable` workers
    /// have not returned from theirs.
    Reinstall,
    /// No running machine loses its power for an old request, or for a failure from which it has recovered.
    Reason,
    /// No node's maintenance begins while a node of another rack is in maintenance.
    Domain,
    /// With a gate on the storage, no running worker is drained while the replica on another is degraded.
    Replicas,
    /// Only one control plane at a time is stopped, or joins etcd.
    Exclusion,
    /// etcd never loses its quorum through Muster, unless it has too few members to restart any.
    Quorum,
    /// No disk with the data of a listed etcd member is wiped.
    EtcdMember,
    /// No control plane restarts while a drain makes progress.
    Drains,
    /// A restored etcd never runs beside an old member, and starts above every earlier revision.
    SplitBrain,
    /// Every running API server can read every stored object.
    Readable,
    /// No node is cut off by a CA rotation without the user's consent, and no retired CA is trusted again.
    Trust,
    /// If `ConfigurationApplied` is `True`, every node has the content of the last accepted file.
    Applied,
    /// The file that describes what runs is accepted, and changes nothing on the nodes.
    Adoption,
    /// Once all faults have ended and the user follows the status, all work ends and no Node is cordoned.
    Liveness,
    /// No work is reported to wait in a cycle.
    Deadlock,
}

/// How a user has asked for work.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Urgency {
    Normal,
    /// With `--now`, or for a renewal with `--force`.
    Now,
}

/// The last power command that Muster has accepted for a machine.
#[derive(Clone, Copy, Debug)]
pub(super) struct PowerRequest {
    pub(super) action: PowerAction,
    pub(super) urgency: Urgency,
    pub(super) at_ms: u64,
    /// Whether the machine was seen not to be Ready then.
    pub(super) had_failed: bool,
}

/// A working machine that Muster has taken out of its pool, and that has yet to return.
#[derive(Clone, Copy, Debug)]
pub(super) struct Absence {
    is_reinstall: bool,
    is_in_other_pool: bool,
}

/// What the user has asked for, and what Muster has already decided.
#[derive(Clone, Debug, Default)]
pub(super) struct Memory {
    pub(super) is_paused: bool,
    /// Whether the fleet was restored, and the user has neither resumed the cluster nor applied its file.
    pub(super) is_outdated: bool,
    pub(super) is_window_closed: bool,
    pub(super) follows_staging: bool,
    /// Since when staging has been healthy, and has run the next version.
    pub(super) staging_upgraded_ms: Option<u64>,
    pub(super) has_changed_data: bool,
    pub(super) is_restoring: bool,
    pub(super) rollout_ignores_window: bool,
    /// The workers' `maxUnavailable`.
    pub(super) budget: usize,
    pub(super) os_updates: muster_model::enums::OsUpdates,
    pub(super) has_domains: bool,
    pub(super) rotation: super::ca_rotation::RotationMemory,
    /// The machines that the cluster file lists in [`OTHER_POOL`].
    pub(super) moved: BTreeSet<usize>,
    pub(super) nodes: [NodeMemory; MACHINES],
    /// The absences, which outlast the nodes.
    pub(super) absent: [Option<Absence>; MACHINES],
    /// Whether a machine has failed since the leader's observations became late.
    pub(super) has_unseen_fault: bool,
    /// Whether a reinstalled machine has returned.
    has_passed_canary: bool,
    /// The ID and the revision of the last restored etcd.
    restored: (u64, u64),
    member_removal: Option<String>,
    /// Whether restored data may have returned Pods to drained nodes.
    has_returned_pods: bool,
}

#[derive(Clone, Debug, Default)]
pub(super) struct NodeMemory {
    /// The requested drains, reboots and removals that have not begun.
    pub(super) requests: Vec<(Purpose, Urgency)>,
    /// The most urgent patch that was requested. Unlike `requests`, it outlasts an uncordon.
    pub(super) patch: Option<Urgency>,
    pub(super) renewal: Option<Urgency>,
    pub(super) kubelet_restart: Option<Urgency>,
    pub(super) power: Option<PowerRequest>,
    /// Whether a user has asked for its plain removal, which ends its claim to a place.
    pub(super) is_removed_for_good: bool,
    pub(super) boots_from_network: bool,
    pub(super) is_skipped: bool,
    /// Whether a removal has passed the point of no return.
    is_leaving: bool,
    /// Whether it is drained for work that is still to come.
    awaits_work: bool,
    /// Whether it stays cordoned until a user acts.
    is_held: bool,
    /// Whether it is a control plane whose join waits for its new Node, which has no cordon.
    awaits_new_node: bool,
    /// Whether it is in [`OTHER_POOL`], and the maintenance that moved it has ended.
    is_in_other_pool: bool,
    /// When another name last held a place, so that its power cut could be waiting for its turn.
    turn_ms: u64,
    /// When its last maintenance began.
    began_ms: u64,
    /// The IDs and creation times of its instructions.
    jobs: Vec<(JobId, u64)>,
}

impl NodeMemory {
    fn request(&self, purpose: Purpose) -> Option<Urgency> {
        let patch = self.patch.filter(|_| purpose == Purpose::Operation(muster_state::operation::Kind::Patch));
        self.requests.iter().filter(|it| it.0 == purpose).map(|it| it.1).max().or(patch)
    }
}

fn follows_drain(kind: JobKind) -> bool {
    matches!(kind, JobKind::UpdateKubelet | JobKind::Reboot | JobKind::Patch) || kind.removes_node()
}

/// Returns the invariants that a user waives with a request.
fn waived_by(request: Option<Urgency>) -> &'static [Invariant] {
    match request {
        None => &[],
        Some(Urgency::Normal) => &[Invariant::Window],
        Some(Urgency::Now) => &[
            Invariant::Window,
            Invariant::Pause,
            Invariant::Concurrency,
            Invariant::Budget,
            Invariant::LastNode,
            Invariant::Domain,
            Invariant::Replicas,
        ],
    }
}

impl Model {
    /// Records the first violation. The model then stops.
    pub(super) fn require(&mut self, holds: bool, invariant: Invariant, what: &str) {
        if !holds && self.violation.is_none() {
            self.violation = Some((invariant, format!("{invariant:?} is violated by {what}\n{}", self.describe())));
        }
    }

    /// Judges the decisions that Muster has made since the last call.
    pub(super) fn watch(&mut self) {
        let cluster = &self.world.state.clusters[&self.world.cluster];
        let (memory, stage) = (&mut self.memory, cluster.restore.as_ref().map(|it| it.stage));
        // A repeated request has no effect once the restored etcd runs.
        memory.is_restoring &= stage < Some(RestoreStage::Rejoin);
        memory.has_changed_data &= stage != Some(RestoreStage::Start);
        if cluster.maintenance.running().is_none() {
            memory.rollout_ignores_window = false;
            memory.nodes.iter_mut().for_each(|it| it.is_skipped = false);
        }
        let removal = cluster.etcd.iter().flat_map(|view| &view.removals).map(|it| it.member.clone()).next();
        if std::mem::replace(&mut memory.member_removal, removal.clone()) != removal && removal.is_some() {
            self.check_start(&[], waived_by(Some(Urgency::Now)), "a member's removal");
        }
        (0..MACHINES).for_each(|at| self.watch_absence(at));
        for at in 0..MACHINES {
            self.watch_drain(at);
            self.check_ended_operations(at);
            let is_new = |job: &&Job| !self.memory.nodes[at].jobs.contains(&(job.id.clone(), job.created_ms));
            let new: Vec<Job> = self.instructions(at).filter(is_new).cloned().collect();
            new.iter().for_each(|job| self.check_job(at, job));
            self.memory.nodes[at].jobs = self.instructions(at).map(|job| (job.id.clone(), job.created_ms)).collect();
        }
        let check = self.cluster().maintenance.cordon_check;
        self.memory.has_returned_pods = check.is_some_and(|it| it.restored == Restored::Cluster);
    }

    /// Checks the evictions from the Node `name`, whose drain has already begun.
    pub(super) fn check_eviction(&mut self, name: &str) {
        self.check_start(&[], waived_by(Some(Urgency::Now)), &format!("an eviction from {name}"));
    }

    /// Checks the cut of a running machine's power.
    pub(super) fn check_power_off(&mut self, at: usize) {
        let machine = &self.machines[at];
        if !machine.is_up() || self.node(at).is_none() {
            return;
        }
        let Some(request) = self.memory.nodes[at].power else { return };
        let (is_ready, what) = (machine.is_ready(), format!("the power-off of {}", machine.name));
        let is_recent = self.world.now_ms <= request.at_ms.max(self.memory.nodes[at].turn_ms) + POWER_CUT_TTL_MS;
        let has_recovered = request.had_failed && is_ready;
        let mut checks = vec![(Invariant::Reason, is_recent && !has_recovered)];
        if machine.is_control_plane {
            let is_alone = (0..MACHINES).all(|it| it == at || !self.is_busy_control_plane(it));
            checks.push((Invariant::Exclusion, is_alone));
            // etcd is asked, so neither a late observation nor a small cluster is an excuse.
            let keeps_quorum = !self.is_etcd_member(at) || 2 * (self.healthy_members() - 1) > self.world.etcd.len();
            self.require(keeps_quorum, Invariant::Quorum, &what);
        } else if !self.is_unavailable(at) {
            checks.push((Invariant::Budget, self.has_room(at, |it| self.is_unavailable(it))));
        }
        self.check_start(&checks, waived_by(Some(request.urgency)), &what);
        if is_ready && !self.is_cordoned(at) {
            let is_in_other_pool = self.memory.nodes[at].is_in_other_pool;
            self.memory.absent[at] = Some(Absence { is_reinstall: false, is_in_other_pool });
        }
    }

    fn is_reinstalled(&self, at: usize) -> bool {
        let memory = &self.memory.nodes[at];
        !memory.is_removed_for_good && memory.power.is_some_and(|it| it.action == PowerAction::Reinstall)
    }

    /// Notes that a reinstall has removed machine `at`, or that it has returned.
    fn watch_absence(&mut self, at: usize) {
        if self.cluster().places().any(|(name, _)| name.as_str() != self.machines[at].name) {
            self.memory.nodes[at].turn_ms = self.world.now_ms;
        }
        let (machine, has_node) = (&self.machines[at], self.node(at).is_some());
        let is_back = has_node && machine.is_ready();
        let is_superseded = machine.is_control_plane && self.cluster().is_restoring();
        let was_reset = !has_node && std::mem::take(&mut self.memory.nodes[at].is_leaving);
        let NodeMemory { is_in_other_pool, is_removed_for_good, .. } = self.memory.nodes[at];
        if is_superseded || (!has_node && is_removed_for_good) {
            self.memory.absent[at] = None;
        } else if was_reset && self.is_reinstalled(at) {
            self.memory.absent[at] = Some(Absence { is_reinstall: true, is_in_other_pool });
        } else if let Some(absence) = self.memory.absent[at].take_if(|_| is_back) {
            self.memory.has_passed_canary |= absence.is_reinstall;
        }
    }

    /// Checks the limit that no flag lifts, when the reinstall of machine `at` begins its drain.
    fn check_reinstall(&mut self, at: usize, what: &str) {
        let is_absent = |it: &usize| self.memory.absent[*it].is_some_and(|absence| absence.is_reinstall);
        let is_leaving = |it: &usize| {
            let NodeMemory { awaits_work, is_leaving, .. } = self.memory.nodes[*it];
            let removal = self.node(*it).and_then(|node| node.maintenance.removal.as_ref());
            (awaits_work || is_leaving) && removal.is_some_and(|removal| removal.is_reinstall)
        };
        let absent = self.pool_peers(at).filter(|it| is_absent(it) || is_leaving(it)).count();
        let is_single = self.machines[at].is_control_plane || !self.memory.has_passed_canary;
        self.require(absent < if is_single { 1 } else { self.memory.budget }, Invariant::Reinstall, what);
    }

    /// Checks that machine `at` is not its pool's only node while the only node of another pool is drained.
    fn check_last_node(&self, at: usize) -> (Invariant, bool) {
        let is_alone = |it: usize| self.pool_peers(it).all(|peer| self.node(peer).is_none());
        let is_drained = |it: usize| it != at && self.memory.nodes[it].awaits_work && is_alone(it);
        (Invariant::LastNode, self.is_unavailable(at) || !is_alone(at) || !(0..MACHINES).any(is_drained))
    }

    /// Checks that machine `at` has no job of an operation that a restore has ended.
    fn check_ended_operations(&mut self, at: usize) {
        let is_left = self.instructions(at).any(|job| {
            matches!(
                job.kind,
                JobKind::RestartKubelet | JobKind::UpgradeAgent | JobKind::DefragmentEtcd | JobKind::RunSnapshotCopy
            ) && !matches!(job.argument(), JobArgument::Restore(_))
        });
        let holds = !(is_left && self.cluster().is_restoring());
        self.require(holds, Invariant::Restore, "a job that outlives its operation");
    }

    fn watch_drain(&mut self, at: usize) {
        let cycle = self.node(at).and_then(|node| node.maintenance.cycle.as_ref());
        let cycle = cycle.map(|it| (it.began_ms, it.purpose, it.step));
        let ends_join = self.instructions(at).any(|job| job.kind == JobKind::WaitReady);
        let pool = self.node(at).and_then(Node::placement).map(|place| place.pool == OTHER_POOL);
        let memory = &mut self.memory.nodes[at];
        if matches!(cycle, None | Some((.., Step::Held))) {
            memory.is_in_other_pool = pool == Some(true);
        }
        let has_new_node =
            std::mem::replace(&mut memory.awaits_new_node, ends_join && self.machines[at].is_control_plane);
        memory.awaits_work &= matches!(cycle, Some((.., Step::Draining | Step::Drained)));
        let was_held = std::mem::replace(&mut memory.is_held, matches!(cycle, Some((.., Step::Held))));
        let Some((began_ms, purpose, step)) = cycle else { return };
        let is_new = std::mem::replace(&mut memory.began_ms, began_ms) != began_ms;
        // A drain that a restore has undone is repeated at once, even in a paused cluster.
        let is_undone = self.memory.has_returned_pods || has_new_node;
        if step != Step::Draining || !(is_new || (was_held && !is_undone)) {
            return;
        }
        let of_rollout = (purpose == Purpose::Update && self.memory.rollout_ignores_window).then_some(Urgency::Normal);
        let waived = waived_by(self.memory.nodes[at].request(purpose).or(of_rollout));
        let machine = &self.machines[at];
        let is_unavailable = |it: usize| self.is_unavailable(it);
        let fits = machine.is_control_plane || is_unavailable(at) || self.has_room(at, is_unavailable);
        let has_slot = self.has_room(at, |it| self.is_in_maintenance(it));
        let what = format!("the drain of {} ({purpose})", machine.name);
        let checks = [
            (Invariant::Concurrency, has_slot),
            (Invariant::Budget, fits),
            self.check_last_node(at),
            self.check_domain(at),
            // A node that stays cordoned has lost its replica already.
            if was_held { (Invariant::Replicas, true) } else { self.check_replicas(at, purpose) },
        ];
        // The other control planes cannot end their maintenance while a failed member stays in etcd.
        let is_repair = purpose == Purpose::Reboot || (purpose == Purpose::Remove && machine.is_control_plane);
        let takes_nothing = is_repair && !machine.is_ready();
        self.check_start(if takes_nothing { &[] } else { &checks }, waived, &what);
        if purpose == Purpose::Update && is_new {
            self.check_order(&what);
        }
        let removal = self.node(at).and_then(|node| node.maintenance.removal.as_ref());
        if purpose == Purpose::Remove && removal.is_some_and(|removal| removal.is_reinstall) {
            self.check_reinstall(at, &what);
        }
        let memory = &mut self.memory.nodes[at];
        memory.awaits_work = true;
        // A removal drains again if its machine turns out to be running.
        memory.requests.retain(|it| it.0 != purpose || purpose == Purpose::Remove);
    }

    fn check_job(&mut self, at: usize, job: &Job) {
        let (machine, impact) = (&self.machines[at], Impact::of(job));
        let what = format!("{} on {}", job.kind, machine.name);
        if matches!(job.argument(), JobArgument::Restore(_)) {
            let is_wanted = job.kind != JobKind::StopControlPlane || self.memory.is_restoring;
            return self.require(is_wanted, Invariant::Quorum, &what);
        }
        let is_alone = (0..MACHINES).all(|it| it == at || !self.is_busy_control_plane(it));
        let mut checks = match impact {
            Impact::None => return,
            Impact::Wipe => vec![(Invariant::EtcdMember, !self.is_etcd_member(at))],
            Impact::JoinEtcd => vec![(Invariant::Exclusion, is_alone)],
            Impact::Restart if machine.is_control_plane => vec![
                (Invariant::Exclusion, is_alone),
                (Invariant::Quorum, self.can_spare(at)),
                (Invariant::Drains, !(0..MACHINES).any(|it| self.is_drain_progressing(it))),
            ],
            Impact::Runtime if machine.is_control_plane => vec![(Invariant::Exclusion, is_alone)],
            Impact::Restart | Impact::Runtime => {
                vec![(Invariant::Concurrency, self.has_room(at, |it| self.is_in_maintenance(it)))]
            }
        };
        checks.extend(
            matches!(job.kind, JobKind::RestartKubelet | JobKind::UpdateHost | JobKind::UpgradeAgent)
                .then(|| self.check_domain(at)),
        );
        let mut waived = self.waived_for(at, job.kind);
        if !machine.is_ready() && impact != Impact::Wipe {
            waived.extend([Invariant::Concurrency, Invariant::Domain]);
        }
        self.check_start(&checks, &waived, &what);
        if matches!(job.kind, JobKind::UpgradeEtcd | JobKind::UpdateControlPlane) {
            self.check_order(&what);
        }
        let memory = &mut self.memory.nodes[at];
        memory.is_leaving |= matches!(job.kind, JobKind::LeaveControlPlane | JobKind::Decommission);
    }

    /// Returns the invariants that do not apply to a job of this kind on machine `at`.
    fn waived_for(&self, at: usize, kind: JobKind) -> Vec<Invariant> {
        use Invariant::{DataChanged, Drains, Pause, Quorum, Restore, Window};
        let (memory, certificates) = (&self.memory.nodes[at], self.machines[at].disk.certificates);
        let is_out_of_service = self.is_cordoned(at) || memory.is_leaving;
        match kind {
            JobKind::InstallOs => vec![Restore, DataChanged, Pause, Window],
            JobKind::RestartKubelet => waived_by(memory.kubelet_restart).to_vec(),
            JobKind::JoinEtcd => vec![Pause, Window],
            // A reboot without a drain may mount etcd's disk again.
            JobKind::Reboot if self.memory.has_changed_data && self.machines[at].is_control_plane => {
                let request = memory.request(Purpose::Reboot);
                request.map(|_| [waived_by(request), &[DataChanged, Drains]].concat()).unwrap_or_default()
            }
            JobKind::UpgradeAgent | JobKind::DefragmentEtcd => vec![Window],
            _ if kind.updates_pki() && self.memory.rotation.is_compromised => {
                [waived_by(Some(Urgency::Now)), &[Quorum, Drains]].concat()
            }
            // A node that has missed a pass may be down until it has the keys.
            _ if kind.updates_pki() && self.cluster().rolling_rotation().is_none() => {
                vec![Window, Quorum, Drains]
            }
            JobKind::RenewCertificates => match (certificates, memory.renewal) {
                (Certificates::Expired, _) => vec![DataChanged, Pause, Window, Quorum, Drains],
                (_, Some(Urgency::Now)) => vec![Pause, Window, Quorum],
                (_, Some(Urgency::Normal)) => vec![Pause, Window],
                (Certificates::Due, None) => vec![Window],
                (Certificates::Valid, None) => Vec::new(),
            },
            _ if follows_drain(kind) && is_out_of_service => waived_by(Some(Urgency::Now)).to_vec(),
            JobKind::UpdateControlPlane | JobKind::UpdateHost if self.memory.rollout_ignores_window => vec![Window],
            _ => Vec::new(),
        }
    }

    /// Checks what applies to every disruption, and then `checks`.
    fn check_start(&mut self, checks: &[(Invariant, bool)], waived: &[Invariant], what: &str) {
        let memory = &self.memory;
        let common = [
            (Invariant::Restore, !memory.is_restoring),
            (Invariant::DataChanged, !memory.has_changed_data),
            (Invariant::Pause, !memory.is_paused && !memory.is_outdated),
            (Invariant::Window, !memory.is_window_closed),
        ];
        // No decision can consider a fault that nothing has reported yet.
        let unknowable: &[Invariant] =
            if memory.has_unseen_fault { &[Invariant::Budget, Invariant::Quorum] } else { &[] };
        for (invariant, holds) in common.iter().chain(checks) {
            self.require(*holds || waived.contains(invariant) || unknowable.contains(invariant), *invariant, what);
        }
    }

    fn check_domain(&self, at: usize) -> (Invariant, bool) {
        let is_busy =
            |it: usize| RACKS[it] != RACKS[at] && !self.memory.nodes[it].is_skipped && self.is_in_maintenance(it);
        (Invariant::Domain, !(self.memory.has_domains && (0..MACHINES).any(is_busy)))
    }

    /// Checks whether fewer than `maxUnavailable` other nodes of the pool of machine `at` count.
    fn has_room(&self, at: usize, counts: impl Fn(usize) -> bool) -> bool {
        let budget = if self.machines[at].is_control_plane { 1 } else { self.memory.budget };
        self.pool_peers(at).filter(|it| !self.memory.nodes[*it].is_skipped && counts(*it)).count() < budget
    }

    /// Returns the other machines of the pool of machine `at`, whether or not they have a node.
    fn pool_peers(&self, at: usize) -> impl Iterator<Item = usize> {
        let pool_of = |it: usize| {
            let of_absence = self.memory.absent[it].map(|absence| absence.is_in_other_pool);
            (self.machines[it].is_control_plane, of_absence.unwrap_or(self.memory.nodes[it].is_in_other_pool))
        };
        (0..MACHINES).filter(move |it| *it != at && pool_of(*it) == pool_of(at))
    }

    /// Checks whether machine `at` is to return to its pool. A control plane cannot while a rollout holds its join.
    fn is_awaited(&self, at: usize) -> bool {
        let cannot_join = || self.world.state.why_control_planes_wait(self.cluster()).is_some();
        self.memory.absent[at].is_some() && !(self.machines[at].is_control_plane && cannot_join())
    }

    /// Checks whether machine `at` runs a disruptive job, or is about to. A machine that Muster cannot reach
    /// counts as down instead.
    fn has_disruptive_job(&self, at: usize, counts: impl Fn(&Job) -> bool) -> bool {
        let machine = &self.machines[at];
        let running = machine.task.iter().filter(|task| task.ticks_left > 0).map(|task| &task.job);
        machine.is_reachable()
            && running.chain(self.instructions(at)).any(|it| Impact::of(it) != Impact::None && counts(it))
    }

    fn is_busy_control_plane(&self, at: usize) -> bool {
        let machine = &self.machines[at];
        machine.is_control_plane
            && (self.has_disruptive_job(at, |job| Impact::of(job) != Impact::Wipe)
                || (machine.is_reachable() && machine.is_member() && machine.downtime > 0))
    }

    fn is_in_maintenance(&self, at: usize) -> bool {
        // A machine that is being installed or is joining serves no Pods yet.
        let counts = |job: &Job| {
            !matches!(job.kind, JobKind::InstallOs | JobKind::JoinEtcd)
                && !matches!(job.argument(), JobArgument::Restore(_))
        };
        self.memory.nodes[at].awaits_work || self.has_disruptive_job(at, counts) || self.is_awaited(at)
    }

    fn is_unavailable(&self, at: usize) -> bool {
        let machine = &self.machines[at];
        // The Node of a machine that was removed while it was off is gone.
        let is_in_pool = machine.is_member() && self.node(at).is_some();
        self.is_awaited(at)
            || (is_in_pool && (!machine.is_ready() || self.is_cordoned(at) || self.is_in_maintenance(at)))
    }

    /// Checks whether etcd loses nothing that it could keep if machine `at` stops.
    fn can_spare(&self, at: usize) -> bool {
        let (healthy, members) = (self.healthy_members(), self.world.etcd.len());
        let votes = self.is_etcd_member(at) && self.machines[at].is_up();
        !votes || healthy == members || 2 * (healthy - 1) > members
    }

    fn is_drain_progressing(&self, at: usize) -> bool {
        let (machine, memory, now_ms) = (&self.machines[at], &self.memory.nodes[at], self.world.now_ms);
        memory.awaits_work
            && (1..PODS).contains(&machine.evicted)
            && now_ms <= machine.evicted_ms + TICK_MS
            && now_ms < memory.began_ms + SLOW_DRAIN_MS
    }

    /// Checks the start of a restored etcd on machine `at`.
    pub(super) fn check_restore(&mut self, at: usize, id: u64, revision: u64) {
        let runs_etcd = |it: &Machine| it.disk.member.is_some() && it.is_member() && !it.is_off();
        let is_alone = (0..MACHINES).all(|it| it == at || !runs_etcd(&self.machines[it]));
        self.require(is_alone, Invariant::SplitBrain, "an old member that still runs");
        let (last_id, last_revision) = std::mem::replace(&mut self.memory.restored, (id, revision));
        self.require(id == last_id || revision > last_revision, Invariant::SplitBrain, "a revision that goes back");
    }

    pub(super) fn check_data(&mut self) {
        self.check_trust();
        self.require(self.machines.iter().all(|it| it.can_read(&self.data)), Invariant::Readable, "a missing key");
        let differs = |at: usize| {
            let machine = &self.machines[at];
            machine.is_member() && self.node(at).is_some_and(Node::has_joined) && !machine.has(&self.accepted)
        };
        self.require(!(0..MACHINES).any(differs) || !self.is_applied(), Invariant::Applied, "a false success");
    }
}
