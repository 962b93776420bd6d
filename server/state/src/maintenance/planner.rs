//! The maintenance planner: a pure function that decides which upgrade, drain and reboot actions
//! may start now in a cluster.
//!
//! It enforces these rules:
//!
//! - Only one control-plane node is stopped at a time. Components that are already down are repaired
//!   first, also while others are down.
//! - No worker is taken down while its pool is at its limit of unavailable nodes.
//! - No kubelet is upgraded until all API servers have been upgraded.
//! - No control-plane node is restarted while a drain is making progress, and no drain starts until
//!   the cluster gate holds again.

use super::record::{Purpose, Stage, Step};
use super::{Etcd, Leaving, Machine, Move, Needs, Plan, Recovery, View, Wait};
use crate::record::JobKind;

/// The planner's counters for one pool.
#[derive(Clone, Copy, Default)]
struct PoolCounts {
    /// The number of machines that are down, including those in maintenance.
    down: u32,
    /// The number of machines in maintenance that will finish without user action.
    cycles: u32,
    /// Whether the pool's canary (its first machine) has been updated and has passed its health
    /// checks, so that the others can follow in batches.
    proved: bool,
    /// Whether one of the pool's machines has already started its upgrade. Machines whose drain is
    /// slow do not count.
    has_first: bool,
    /// Whether one of the pool's machines has been given its upgrade job.
    first_works: bool,
}

struct Planner<'a> {
    view: &'a View,
    plan: Plan,
    pools: Vec<PoolCounts>,
    has_failure: bool,
    /// The control-plane nodes that are stopped, or not yet known to be healthy again.
    stopped: Vec<usize>,
    /// Whether a control-plane node is in maintenance that will finish without user action.
    has_plane_cycle: bool,
    /// Whether this plan restarts a control plane, or will do so once the current drains have ended.
    restarts: bool,
    /// For each machine, by index: whether this plan already starts a job or a drain on it.
    moved: Vec<bool>,
}

/// Plans the next maintenance actions. It is safe to apply all of them, or to stop after any of
/// them.
pub fn plan(view: &View) -> Plan {
    let mut planner = Planner::new(view);
    // Watch the Leases even before anything waits for them, so that the wait overlaps with others.
    planner.plan.sync = !view.leases_renewed;
    let is_recovering = planner.recover();
    (0..view.machines.len()).for_each(|at| planner.continue_machine(at));
    view.stage.into_iter().filter(|_| !is_recovering).for_each(|stage| planner.upgrade(stage));
    // When an upgrade ends, skipped machines count against their budgets again.
    if !is_recovering && !planner.plan.moves.contains(&Move::EndVersion) {
        planner.begin_cycles();
    }
    planner.plan.waits.sort_unstable();
    planner.plan.waits.dedup();
    planner.plan
}

impl<'a> Planner<'a> {
    fn new(view: &'a View) -> Self {
        let (mut pools, mut stopped) = (vec![PoolCounts::default(); view.budgets.len()], Vec::new());
        let (mut has_failure, mut has_plane_cycle) = (false, false);
        for (at, machine) in view.machines.iter().enumerate() {
            let pool = &mut pools[machine.pool];
            pool.down += u32::from(machine.counts_as_down());
            pool.cycles += u32::from(machine.is_in_cycle());
            pool.proved |= machine.upgraded && !machine.is_in_upgrade();
            pool.has_first |= machine.is_in_upgrade() && !machine.slow;
            pool.first_works |= machine.is_in_upgrade() && (machine.is_at_work() || machine.upgraded);
            has_failure |= machine.failed;
            has_plane_cycle |= machine.control_plane && machine.is_in_cycle();
            if machine.control_plane && (machine.is_at_work() || machine.job.is_some_and(|job| job.lock().is_some())) {
                stopped.push(at);
            }
        }
        let moved = vec![false; view.machines.len()];
        Self { view, plan: Plan::default(), pools, has_failure, stopped, has_plane_cycle, restarts: false, moved }
    }

    fn wait(&mut self, why: Wait) {
        self.plan.waits.push(why);
    }

    fn machines(&self) -> impl Iterator<Item = (usize, &'a Machine)> + use<'a> {
        self.view.machines.iter().enumerate()
    }

    /// Checks whether new maintenance may start, and records the reason for waiting if not. If
    /// `keeps_hours` is set, it may start only within a maintenance window.
    fn may_begin(&mut self, keeps_hours: bool) -> bool {
        if self.view.paused {
            self.wait(Wait::Paused);
        } else if keeps_hours && !self.view.is_window_open {
            self.wait(Wait::Window);
        } else {
            return !self.has_failure;
        }
        false
    }

    /// Checks whether the cluster is healthy enough for maintenance, and records the reason for
    /// waiting if not. The controller manager and the scheduler must have renewed their Leases. If
    /// `needs_addons` is set, kube-proxy and CoreDNS must also be ready.
    fn passes_gate(&mut self, needs_addons: bool) -> bool {
        if self.restarts || !self.view.leases_renewed {
            self.wait(Wait::Leases);
        } else if needs_addons && !self.view.addons_ready {
            self.plan.sync = true;
            self.wait(Wait::Addons);
        } else {
            return true;
        }
        false
    }

    /// Ends the rollout of the current version or configuration generation, once the controller
    /// manager, the scheduler and the add-ons are healthy.
    fn end_pass(&mut self) {
        if self.passes_gate(true) {
            self.plan.moves.push(Move::EndVersion);
        }
    }

    /// Plans a job of this kind for the machine at index `at` if the machine can run it now.
    /// Otherwise records the reason for waiting.
    fn open(&mut self, at: usize, kind: JobKind) {
        let machine = &self.view.machines[at];
        let needs_lock = machine.control_plane && kind.lock().is_some();
        if machine.job.is_some() || machine.failed || self.moved[at] {
            return;
        }
        // The rollout continues once the machine is gone.
        let is_of_cycle = matches!(kind, JobKind::UpdateKubelet | JobKind::Reboot) || kind.removes_node();
        if machine.leaving.is_some() && !is_of_cycle {
            return;
        }
        if !machine.able {
            return self.wait(Wait::Unable(at));
        }
        if needs_lock && (machine.hindered || self.stopped.iter().any(|other| *other != at)) {
            return self.wait(Wait::Hindered(at));
        }
        if needs_lock && !(self.view.leases_renewed || machine.urgent || machine.may_repair || machine.is_at_work()) {
            return self.wait(Wait::Leases);
        }
        if machine.drained_long_ago && is_of_cycle {
            self.moved[at] = true;
            return self.plan.moves.push(Move::DrainAgain(at));
        }
        // Upgrade jobs check the other etcd members themselves.
        if needs_lock && matches!(kind, JobKind::Reboot | JobKind::LeaveControlPlane) && !machine.others_answer {
            self.plan.inspection = true;
            return self.wait(Wait::Etcd);
        }
        self.restarts |= needs_lock;
        // A suspended drain waits for the control plane, so the control plane must not wait for it.
        if needs_lock && self.machines().any(|(_, it)| it.evicts && !it.slow) {
            return self.wait(Wait::Drains(at));
        }
        // This comes last, so that nothing else delays the job after the check.
        if kind == JobKind::UpdateControlPlane && machine.needs_key_check {
            self.plan.key_check = Some(at);
            return self.wait(Wait::KeyCheck(at));
        }
        self.stopped.extend(needs_lock.then_some(at));
        self.pools[machine.pool].first_works |= machine.is_in_upgrade();
        self.moved[at] = true;
        self.plan.moves.push(Move::Open(at, kind));
    }

    /// Plans the repair or reboot of one control plane that is down. Returns `true` if any needs one,
    /// in which case nothing else starts.
    fn recover(&mut self) -> bool {
        let pending = self.machines().filter_map(|(at, it)| Some((at, it, it.recovery?)));
        let mut is_pending = false;
        for (at, machine, (recovery, must_wait)) in pending {
            is_pending = true;
            let ignores_pause = recovery == Recovery::Reboot && machine.request.is_some_and(|request| request.now);
            if machine.job.is_some() || machine.failed {
                continue;
            } else if self.view.paused && !ignores_pause {
                self.wait(Wait::Paused);
            } else if must_wait || self.restarts {
                self.wait(Wait::Recovery(at));
            } else {
                (self.restarts, self.moved[at]) = (true, true);
                self.stopped.push(at);
                self.plan.moves.push(match recovery {
                    Recovery::Repair => Move::Open(at, JobKind::RepairControlPlane),
                    Recovery::Reboot => Move::RebootUndrained(at),
                });
            }
        }
        is_pending
    }

    /// Continues the maintenance that has already started on one machine.
    fn continue_machine(&mut self, at: usize) {
        let machine = &self.view.machines[at];
        self.plan.sync |= machine.sync_due;
        if self.moved[at] {
            return;
        }
        if machine.failed {
            self.wait(Wait::Failed(at));
        } else if machine.job.is_some() {
            self.wait(Wait::Job(at));
        }
        match machine.leaving {
            Some(Leaving::Due) => {
                self.moved[at] = true;
                return self.plan.moves.push(Move::Remove(at));
            }
            Some(Leaving::Waiting) if machine.job.is_none() && !machine.failed => self.wait(Wait::Removal(at)),
            Some(Leaving::Waiting | Leaving::Allowed) | None => {}
        }
        let Some((purpose, step)) = machine.cycle else { return };
        let pool = self.pools[machine.pool];
        let is_upgrade = purpose == Purpose::Update;
        match step {
            Step::Draining if machine.failed => {}
            Step::Draining => self.wait(if machine.evicts { Wait::Pods(at) } else { Wait::Leases }),
            Step::Drained if self.has_failure && !machine.urgent => {}
            Step::Drained if is_upgrade && !pool.proved && pool.first_works => self.wait(Wait::Canary(machine.pool)),
            Step::Drained if machine.awaits_probe => self.wait(Wait::Verify(at)),
            Step::Drained | Step::Working if purpose == Purpose::Remove => {
                if machine.leaving == Some(Leaving::Allowed) {
                    self.open(
                        at,
                        if machine.control_plane { JobKind::LeaveControlPlane } else { JobKind::Decommission },
                    );
                }
            }
            Step::Drained | Step::Working => {
                self.open(at, if is_upgrade && !machine.diskless { JobKind::UpdateKubelet } else { JobKind::Reboot });
            }
            Step::Returning if machine.is_back => self.plan.moves.push(Move::Return(at)),
            Step::Returning => {
                self.plan.inspection |= machine.control_plane;
                self.wait(Wait::Return(at));
            }
            Step::Uncordoning => self.wait(Wait::Uncordon(at)),
            Step::Verifying => self.wait(Wait::Verify(at)),
            Step::Held => {}
        }
    }

    fn upgrade(&mut self, stage: Stage) {
        let view = self.view;
        if view.has_node_ahead {
            return self.wait(Wait::NodeAhead);
        }
        // A machine that joins later downloads immediately, regardless of the stage.
        for (at, _) in self.machines().filter(|(_, it)| stage > Stage::Check && it.needs.fetch && !it.is_at_work()) {
            if view.paused { self.wait(Wait::Paused) } else { self.open(at, JobKind::PrepareUpdate) }
        }
        let next = match stage {
            Stage::Check if view.awaits_virtual_ip => return self.wait(Wait::VirtualIp),
            Stage::Check => self.etcd(Stage::Prepare, Some(Stage::Prepare)),
            Stage::Prepare => {
                let is_fetched = self.machines().all(|(_, it)| !it.needs.fetch || it.joining);
                (is_fetched && self.may_begin(true)).then_some(Stage::Snapshot)
            }
            Stage::Snapshot if view.has_snapshot => Some(Stage::Etcd),
            Stage::Snapshot => return self.wait(Wait::Snapshot),
            Stage::Etcd if self.control_planes(JobKind::UpgradeEtcd) => {
                self.etcd(Stage::ControlPlanes, (!view.has_etcd_step).then_some(Stage::Check))
            }
            Stage::Etcd => None,
            Stage::ControlPlanes if view.etcd_has_changed || matches!(view.etcd, Etcd::Old | Etcd::TooOld) => {
                Some(Stage::Etcd)
            }
            Stage::ControlPlanes => self.control_planes(JobKind::UpdateControlPlane).then_some(Stage::Settings),
            Stage::Settings if view.settings_kept => Some(Stage::Kubelets),
            Stage::Settings => return self.wait(Wait::Settings),
            Stage::Kubelets => {
                let is_done = |it: &Machine| it.needs == Needs::default() && !it.is_in_upgrade();
                if self.control_planes(JobKind::UpdateControlPlane)
                    && self.kubeconfigs()
                    && view.machines.iter().all(is_done)
                {
                    if view.configures { self.plan.moves.push(Move::Enter(Stage::Publish)) } else { self.end_pass() }
                }
                None
            }
            Stage::Publish => return self.publish(),
        };
        self.plan.moves.extend(next.map(Move::Enter));
    }

    /// Ends the rollout of a configuration generation once it has been written to kubeadm's
    /// ConfigMaps.
    fn publish(&mut self) {
        // The next generation may rely on this one, so a control plane that joins now must get it.
        if let Some((at, _)) = self.machines().find(|(_, it)| it.control_plane && it.joining) {
            return self.wait(Wait::Unable(at));
        } else if !self.control_planes(JobKind::UpdateControlPlane) {
            return;
        }
        match self.view.publication {
            Some(true) => self.end_pass(),
            Some(false) => self.wait(Wait::PublicationFailed),
            None => {
                if self.may_begin(true) {
                    self.wait(Wait::Publication);
                }
            }
        }
    }

    /// Chooses the next upgrade stage by etcd's version: `if_fit` if it is compatible, or `if_old`
    /// if etcd must be upgraded first. If the upgrade cannot proceed, requests an inspection of
    /// etcd and returns `None`.
    fn etcd(&mut self, if_fit: Stage, if_old: Option<Stage>) -> Option<Stage> {
        match self.view.etcd {
            Etcd::Fit => return Some(if_fit),
            Etcd::Old if if_old.is_some() => return if_old,
            Etcd::Old | Etcd::TooOld => self.wait(Wait::EtcdTooOld),
            Etcd::Unknown => self.wait(Wait::Etcd),
        }
        self.plan.inspection = true;
        None
    }

    /// Plans an upgrade job of this kind for the next control-plane node that needs one. Returns
    /// `true` if no control-plane node still needs one.
    fn control_planes(&mut self, kind: JobKind) -> bool {
        let needs = |it: &Machine| if kind == JobKind::UpgradeEtcd { it.needs.etcd } else { it.needs.control_plane };
        // The order is stable, so an interrupted control plane is picked again.
        let Some((at, next)) = self.machines().find(|(_, it)| needs(it)) else { return true };
        // A control plane that joined late must accept a new configuration before another runs it.
        let is_unchecked = |it: &Machine| self.view.configures && it.control_plane && it.needs.fetch;
        let is_under_way = self.machines().any(|(_, it)| it.job == Some(kind) || is_unchecked(it));
        if !is_under_way && self.may_begin(true) && !next.needs.fetch && !next.is_at_work() {
            if next.degraded { self.wait(Wait::Unhealthy(at)) } else { self.open(at, kind) }
        }
        false
    }

    /// Plans the jobs that switch machines to a new control plane endpoint. They need no drain.
    /// Control planes go one at a time, and then workers within their pools' budgets. Returns `true`
    /// if no machine still needs one.
    fn kubeconfigs(&mut self) -> bool {
        let (view, kind) = (self.view, JobKind::UpdateKubeconfigs);
        let pending = || view.machines.iter().enumerate().filter(|(_, it)| it.needs.kubeconfigs);
        if pending().next().is_none() {
            return true;
        } else if !self.may_begin(true) {
            return false;
        }
        let mut running = vec![0; view.budgets.len()];
        pending().filter(|(_, it)| it.job == Some(kind)).for_each(|(_, it)| running[it.pool] += 1);
        let control_plane = pending().find(|(_, it)| it.control_plane).map(|(at, _)| at);
        for (at, machine) in pending().filter(|(at, _)| control_plane.is_none_or(|first| first == *at)) {
            let has_room = machine.control_plane || running[machine.pool] < view.budgets[machine.pool];
            if has_room && machine.job.is_none() && !machine.needs.fetch && !machine.is_at_work() {
                self.open(at, kind);
                running[machine.pool] += u32::from(self.moved[at]);
            }
        }
        false
    }

    /// Plans new drains, reboots and kubelet upgrades. User requests come first.
    fn begin_cycles(&mut self) {
        let view = self.view;
        let is_free = |it: &Machine| !it.is_in_cycle() && it.job.is_none() && !it.failed;
        for (at, machine) in self.machines().filter(|(_, it)| is_free(it)) {
            if let Some(request) = machine.request.filter(|request| request.now || self.may_begin(false)) {
                self.begin(at, request.purpose, request.now);
            }
        }
        let upgrades = view.stage == Some(Stage::Kubelets)
            && !view.has_node_ahead
            && view.machines.iter().all(|it| !it.needs.control_plane && !it.needs.kubeconfigs);
        for (at, machine) in self.machines().filter(|(_, it)| is_free(it) && it.request.is_none()) {
            if upgrades && machine.needs.kubelet && !machine.needs.fetch && self.may_begin(true) {
                self.begin(at, Purpose::Update, false);
            } else if view.stage.is_none() && machine.wants_reboot && machine.cycle.is_none() && self.may_begin(true) {
                self.begin(at, Purpose::Reboot, false);
            }
        }
    }

    /// Checks whether the workers' kubelets must be updated first. This applies if some workers
    /// still need the update and the cluster has only one control-plane node, because evicted Pods
    /// cannot be replaced while that node restarts.
    fn workers_go_first(&self) -> bool {
        let is_pending = |it: &Machine| !it.control_plane && (it.needs.kubelet || it.is_in_upgrade());
        let control_planes = self.machines().filter(|(_, it)| it.control_plane && !it.joining).count();
        control_planes == 1 && self.view.machines.iter().any(is_pending)
    }

    /// Starts maintenance on the machine at index `at`, unless its pool has too many unavailable
    /// machines. In that case, records the reason for waiting. If `now` is set, pool limits and
    /// cluster health are ignored.
    fn begin(&mut self, at: usize, purpose: Purpose, now: bool) {
        let machine = &self.view.machines[at];
        let (pool, budget) = (self.pools[machine.pool], self.view.budgets[machine.pool]);
        let (is_counted, has_job) = (machine.counts_as_down(), purpose != Purpose::Drain);
        if self.moved[at] || machine.leaving == Some(Leaving::Waiting) {
            return;
        } else if has_job && !machine.able {
            return self.wait(Wait::Unable(at));
        } else if machine.unsafe_to_drain && !now {
            return self.wait(Wait::Unhealthy(at));
        } else if machine.control_plane {
            if !now && (self.has_plane_cycle || (has_job && machine.hindered)) {
                return self.wait(Wait::Hindered(at));
            } else if purpose == Purpose::Update && !machine.may_repair && self.workers_go_first() {
                return self.wait(Wait::Workers(at));
            }
        } else if purpose == Purpose::Update && !pool.proved && pool.has_first {
            return self.wait(Wait::Canary(machine.pool));
        } else if !now {
            self.plan.sync |= !self.view.knows_who_is_down;
            // A machine that is already down uses no additional budget.
            if pool.cycles >= budget || (pool.down >= budget && !is_counted) {
                return self.wait(Wait::Budget(machine.pool));
            } else if !self.view.knows_who_is_down {
                return self.wait(Wait::Sync);
            }
        }
        let is_exempt = now || (machine.may_repair && !self.restarts);
        if !is_exempt && !self.passes_gate(!machine.ignores_addons) {
            return;
        }
        self.has_plane_cycle |= machine.control_plane;
        let pool = &mut self.pools[machine.pool];
        (pool.down, pool.cycles) = (pool.down + u32::from(!is_counted), pool.cycles + 1);
        pool.has_first |= purpose == Purpose::Update;
        self.moved[at] = true;
        self.plan.moves.push(Move::Begin(at, purpose));
    }
}
