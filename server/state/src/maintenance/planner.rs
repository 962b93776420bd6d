//! The maintenance planner: a pure function that chooses a cluster's next moves. It runs on the leader,
//! never while a command is applied.
//!
//! It proposes only what the disruption policy allows, and adds these health gates:
//!
//! - Control planes that are down are repaired before anything else starts.
//! - A failure stops all new maintenance, unless the pool tolerates it.
//! - In each pool, a canary is updated before the other machines.
//! - No drain starts and no control plane restarts until the cluster gate holds.

mod rollout;

use std::collections::BTreeSet;

use super::{
    Activity, Agent, Exemption, Health, Leaving, Machine, Move, Plan, PoolView, Progress, Task, UpdateResult, View,
    Wait,
    record::{Purpose, Step},
};
use crate::{
    disruption::{Disruption, Override, Rule, rules},
    record::JobKind,
    removal::RemovalStep,
};

/// How far the first machine of a pool has come in the rollout.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Canary {
    /// No machine is being updated, except those whose drain is slow.
    None,
    /// A machine is being drained.
    Draining,
    /// A machine has been given its job.
    Updating,
    /// A machine has been updated and has passed its health gates, so the others can follow in batches.
    Passed,
}

impl Canary {
    fn of(machine: &Machine) -> Self {
        match (machine.is_updating(), machine.result == UpdateResult::Updated) {
            (false, true) => Self::Passed,
            (true, is_updated) if is_updated || machine.is_at_work() => Self::Updating,
            (true, _) if !machine.has(Progress::Slow) => Self::Draining,
            _ => Self::None,
        }
    }
}

/// What the plan so far does to the control planes.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Restart {
    None,
    /// One restarts once the current drains have ended, so no other drain may start.
    Reserved,
    Planned,
}

struct Planner<'a> {
    view: &'a View,
    plan: Plan,
    /// The pools as they are after the moves so far.
    pools: Vec<PoolView>,
    /// The maintenance domains that have a machine in maintenance after the moves so far.
    busy_domains: BTreeSet<usize>,
    canaries: Vec<Canary>,
    restart: Restart,
    has_failure: bool,
    /// Whether a control plane is in a cycle that will finish without user action.
    has_control_plane_cycle: bool,
    /// For each machine, by index: whether this plan already has a move for it.
    moved: Vec<bool>,
}

/// Plans the next maintenance moves. The state machine checks each one again, so any of them can be
/// applied late, twice or not at all.
pub fn plan(view: &View) -> Plan {
    let mut planner = Planner::new(view);
    planner.start_tasks();
    if view.violations.contains(&Rule::DataChanged) {
        // Not even a cordon changes, because the Nodes may not be those of the records.
        planner.recover_data();
        return planner.plan;
    }
    // Watch the Leases even before anything waits for them, so that the wait overlaps with others.
    planner.plan.sync = !view.leases_renewed;
    planner.tolerate_failures();
    let is_recovering = planner.recover();
    (0..view.machines.len()).for_each(|at| planner.continue_machine(at));
    if !is_recovering {
        let next = view.rollout.as_ref().and_then(|rollout| planner.roll_out(rollout));
        // When a rollout ends, skipped machines count against their budgets again.
        if next != Some(rollout::Next::Move(Move::EndRun)) {
            planner.start_requested_cycles();
        }
        match next {
            Some(rollout::Next::Cycles(pass)) => planner.start_update_cycles(pass),
            // This comes last, because the other moves are valid only in the current stage.
            Some(rollout::Next::Move(next)) => planner.plan.moves.push(next),
            None => {}
        }
    }
    planner.plan.waits.sort_unstable();
    planner.plan.waits.dedup();
    planner.plan
}

impl<'a> Planner<'a> {
    fn new(view: &'a View) -> Self {
        let mut canaries = vec![Canary::None; view.pools.len()];
        for machine in &view.machines {
            canaries[machine.pool] = canaries[machine.pool].max(Canary::of(machine));
        }
        let busy = view.machines.iter().filter(|it| it.availability.holds_slot());
        Self {
            view,
            busy_domains: busy.map(|it| it.domain).collect(),
            plan: Plan::default(),
            pools: view.pools.clone(),
            canaries,
            restart: Restart::None,
            has_failure: false,
            has_control_plane_cycle: view.machines.iter().any(|it| it.is_control_plane() && it.is_in_cycle()),
            moved: vec![false; view.machines.len()],
        }
    }

    fn wait(&mut self, why: Wait) {
        self.plan.waits.push(why);
    }

    fn push(&mut self, at: usize, next: Move) {
        self.moved[at] = true;
        self.plan.moves.push(next);
    }

    fn machines(&self) -> impl Iterator<Item = (usize, &'a Machine)> + use<'a> {
        self.view.machines.iter().enumerate()
    }

    /// Returns the first rule of the policy that `disruption` would violate on the machine at index
    /// `at`, after the moves so far.
    fn violation(&self, at: usize, disruption: Disruption, overrides: &[Override]) -> Option<Rule> {
        let (view, machine) = (self.view, &self.view.machines[at]);
        let is_violated = |rule: Rule| match (rule, machine.is_control_plane()) {
            (Rule::Domain, _) => self.busy_domains.iter().any(|domain| *domain != machine.domain),
            (Rule::LastNode, _) => {
                self.pools[machine.pool].usage.is_last(machine.availability)
                    && self.pools.iter().any(|pool| pool.usage.is_emptied())
            }
            (Rule::Budget, true) => self.has_control_plane_cycle,
            (Rule::Exclusion, true) => self.restart == Restart::Planned,
            (Rule::Drains, true) => {
                view.machines.iter().any(|it| it.has(Progress::Evicting))
                    || self.plan.moves.iter().any(|it| matches!(it, Move::DrainAgain(_) | Move::StartCycle(..)))
            }
            (_, true) => false,
            (_, false) => self.pools[machine.pool].usage.violates(rule, machine.availability),
        };
        rules(disruption, &machine.readiness.overrides(disruption, overrides))
            .find(|rule| view.violations.contains(rule) || machine.violations.contains(rule) || is_violated(*rule))
    }

    /// Records that the machine at index `at` waits for `rule`.
    fn wait_for(&mut self, rule: Rule, at: usize) {
        let machine = &self.view.machines[at];
        self.wait(match rule {
            Rule::Restore | Rule::DataChanged | Rule::Pause => Wait::Paused,
            Rule::Window => Wait::Window,
            Rule::Concurrency | Rule::Budget if !machine.is_control_plane() => Wait::Budget(machine.pool),
            Rule::Concurrency | Rule::Budget | Rule::Exclusion | Rule::Quorum => Wait::ControlPlanes(at),
            Rule::LastNode => Wait::LastNode(at),
            Rule::Domain => Wait::Domain(at),
            Rule::EtcdMember => Wait::Removal(at),
            Rule::Drains => Wait::Drains(at),
        });
    }

    /// Checks that neither a pause, a window nor a failure holds back new maintenance, and records the
    /// reason for waiting otherwise.
    fn is_scheduled(&mut self, overrides: &[Override]) -> bool {
        match rules(Disruption::Evict, overrides).find(|rule| self.view.violations.contains(rule)) {
            Some(Rule::Window) => self.wait(Wait::Window),
            Some(_) => self.wait(Wait::Paused),
            None => return !self.has_failure || overrides.contains(&Override::Now),
        }
        false
    }

    /// Checks the cluster gate for work with this purpose, and records the reason for waiting if it is closed.
    fn passes_gate(&mut self, purpose: Purpose, exemption: Exemption) -> bool {
        let is_held = purpose == Purpose::Update && self.view.rollout.as_ref().is_some_and(|it| it.has_unready_addon);
        if self.restart != Restart::None || !(self.view.leases_renewed || exemption == Exemption::All) {
            self.wait(Wait::Leases);
        } else if exemption == Exemption::None && (is_held || !self.view.addons_ready) {
            self.plan.sync = true;
            self.wait(Wait::Addons);
        } else {
            return true;
        }
        false
    }

    /// Leaves failed workers behind while their pools tolerate that. Any other failure stops new maintenance.
    fn tolerate_failures(&mut self) {
        for (at, machine) in self.machines().filter(|(_, it)| it.activity == Activity::Failed) {
            let tolerance = &mut self.pools[machine.pool].tolerance;
            let is_preparing = machine.needs.contains(JobKind::PrepareUpdate) && !machine.is_in_cycle();
            let is_tolerable =
                (machine.is_updating() || is_preparing) && !machine.is_control_plane() && machine.leaving.is_none();
            if is_tolerable && self.canaries[machine.pool] == Canary::Passed && *tolerance > 0 {
                *tolerance -= 1;
                self.push(at, Move::LeaveBehind(at));
            } else {
                self.has_failure = true;
            }
        }
    }

    /// Starts the jobs outside the rollout that the policy allows. Neither the rollout's failures nor a
    /// health gate hold them back, because they may be the cure.
    fn start_tasks(&mut self) {
        let mut due: Vec<(usize, &Task)> =
            self.machines().filter_map(|(at, it)| Some((at, it.task.as_ref()?))).collect();
        due.sort_by_key(|(_, task)| task.deadline_ms);
        for (at, task) in due {
            let is_allowed = task.pass.disruption.is_none_or(|it| self.violation(at, it, &task.overrides).is_none());
            if let Some(kind) = task.pass.job.filter(|_| is_allowed && !self.moved[at]) {
                self.occupy(at, kind);
                self.push(at, Move::StartJob(at, kind));
            }
        }
    }

    /// Counts a job that this plan starts.
    fn occupy(&mut self, at: usize, kind: JobKind) {
        let machine = &self.view.machines[at];
        if Disruption::of(kind).is_some() {
            self.pools[machine.pool].usage.occupy(machine.availability);
            self.busy_domains.insert(machine.domain);
        }
        if machine.is_control_plane() && kind.lock().is_some() {
            self.restart = Restart::Planned;
        }
    }

    /// Plans a job of this kind for the machine at index `at` if it may start now. Otherwise records the
    /// reason for waiting.
    fn start_job(&mut self, at: usize, kind: JobKind, overrides: &[Override]) {
        let machine = &self.view.machines[at];
        let cycle = machine.cycle.filter(|cycle| cycle.job == Some(kind));
        // The rollout continues once a leaving machine is gone.
        if machine.activity != Activity::Idle || self.moved[at] || (machine.leaving.is_some() && cycle.is_none()) {
            return;
        } else if machine.agent != Agent::Ready {
            return self.wait(Wait::Unable(at));
        }
        let violation = Disruption::of(kind).and_then(|it| self.violation(at, it, overrides));
        let restarts = machine.is_control_plane() && kind.lock().is_some();
        let is_exempt = machine.cycle.is_some_and(|it| it.is_urgent) || machine.exemption == Exemption::All;
        if let Some(rule) = violation.filter(|rule| *rule != Rule::Drains) {
            self.wait_for(rule, at);
        } else if restarts && !(self.view.leases_renewed || is_exempt || machine.is_at_work()) {
            self.wait(Wait::Leases);
        } else if cycle.is_some() && machine.has(Progress::Stale) {
            self.push(at, Move::DrainAgain(at));
        } else if cycle.is_some() && machine.has(Progress::AwaitsEtcd) {
            self.plan.inspection = true;
            self.wait(Wait::Etcd);
        } else if violation.is_some() {
            self.restart = Restart::Reserved;
            self.wait(Wait::Drains(at));
        } else if kind == JobKind::UpdateControlPlane && machine.needs_key_check {
            // This comes last, so that nothing else delays the job after the check.
            (self.restart, self.plan.key_check) = (Restart::Reserved, Some(at));
            self.wait(Wait::KeyCheck(at));
        } else {
            if machine.is_updating() {
                self.canaries[machine.pool] = self.canaries[machine.pool].max(Canary::Updating);
            }
            self.occupy(at, kind);
            self.push(at, Move::StartJob(at, kind));
        }
    }

    /// Plans the repair or reboot of one control plane that is down. Returns `true` if any needs one,
    /// in which case nothing else starts.
    fn recover(&mut self) -> bool {
        let idle = self.machines().filter(|(_, it)| it.activity == Activity::Idle);
        for (at, recovery) in idle.filter_map(|(at, it)| Some((at, it.recovery?))) {
            match Disruption::of(recovery.job).and_then(|it| self.violation(at, it, recovery.overrides)) {
                Some(Rule::Restore | Rule::DataChanged | Rule::Pause) => self.wait(Wait::Paused),
                None if !recovery.must_wait && !self.moved[at] => {
                    self.occupy(at, recovery.job);
                    let is_reboot = recovery.job == JobKind::Reboot;
                    self.push(at, if is_reboot { Move::RebootUndrained(at) } else { Move::StartJob(at, recovery.job) });
                }
                Some(_) | None => self.wait(Wait::Recovery(at)),
            }
        }
        self.machines().any(|(_, it)| it.recovery.is_some())
    }

    /// Plans the only work that can bring back etcd's data: the repair or reboot of a control plane.
    fn recover_data(&mut self) {
        self.recover();
        for (at, machine) in self.machines().filter(|(_, it)| it.is_control_plane()) {
            if machine.cycle.is_some_and(|it| it.step == Step::Returning && it.progress == Progress::Ready) {
                self.push(at, Move::Return(at));
            }
        }
        self.wait(Wait::Paused);
        self.plan.waits.dedup();
    }

    /// Continues the maintenance that has already started on one machine.
    fn continue_machine(&mut self, at: usize) {
        let machine = &self.view.machines[at];
        if self.moved[at] {
            return;
        }
        match machine.activity {
            Activity::Failed => self.wait(Wait::Failed(at)),
            Activity::Running(_) => self.wait(Wait::Job(at)),
            Activity::Idle => {}
        }
        match &machine.leaving {
            Some(Leaving::Due(RemovalStep::RemoveMember(_))) if self.disrupts_etcd() => {
                return self.wait(Wait::Removal(at));
            }
            Some(Leaving::Due(step)) => return self.push(at, Move::Remove(at, step.clone())),
            Some(Leaving::ResetDue) => return self.push(at, Move::StartJob(at, JobKind::Decommission)),
            Some(Leaving::Waiting) if machine.activity == Activity::Idle => self.wait(Wait::Removal(at)),
            Some(Leaving::Waiting | Leaving::Allowed) | None => {}
        }
        let Some(cycle) = machine.cycle else { return };
        let awaits_canary = machine.is_updating() && self.canaries[machine.pool] == Canary::Updating;
        match cycle.step {
            Step::Draining if machine.activity == Activity::Failed => {}
            Step::Draining if self.view.violations.contains(&Rule::Restore) => self.wait(Wait::Paused),
            Step::Draining if cycle.progress == Progress::Pending => self.wait(Wait::Leases),
            Step::Draining => self.wait(Wait::Pods(at)),
            Step::Drained if self.has_failure && !cycle.is_urgent => {}
            Step::Drained if awaits_canary => self.wait(Wait::Canary(machine.pool)),
            Step::Drained if cycle.progress == Progress::AwaitsProbe => self.wait(Wait::Verify(at)),
            Step::Drained | Step::Working => {
                let is_allowed = cycle.purpose != Purpose::Remove || machine.leaving == Some(Leaving::Allowed);
                cycle
                    .job
                    .into_iter()
                    .filter(|_| is_allowed)
                    .for_each(|it| self.start_job(at, it, &[Override::Started]));
            }
            Step::Returning if cycle.progress == Progress::Ready => self.push(at, Move::Return(at)),
            Step::Returning => {
                self.plan.inspection |= machine.is_control_plane();
                self.wait(Wait::Return(at));
            }
            Step::Uncordoning => self.wait(Wait::Uncordon(at)),
            Step::Verifying => self.wait(Wait::Verify(at)),
            Step::Held => {}
        }
    }

    /// Checks whether the moves so far restart a control plane or remove an etcd member.
    fn disrupts_etcd(&self) -> bool {
        self.restart == Restart::Planned
            || self.plan.moves.iter().any(|planned| matches!(planned, Move::Remove(_, RemovalStep::RemoveMember(_))))
    }

    /// Returns the machines that could start a maintenance cycle.
    fn idle_machines(&self) -> impl Iterator<Item = (usize, &'a Machine)> + use<'a> {
        self.machines().filter(|(_, it)| !it.is_in_cycle() && it.activity == Activity::Idle)
    }

    /// Plans the drains, reboots and removals that wait to begin. Those of users come first.
    fn start_requested_cycles(&mut self) {
        let mut requests: Vec<_> = self.idle_machines().filter_map(|(at, it)| Some((at, it.request?))).collect();
        requests.sort_by_key(|(_, request)| request.overrides.is_empty());
        for (at, request) in requests {
            if self.is_scheduled(request.overrides) {
                self.start_cycle(at, request.purpose, request.overrides);
            }
        }
    }

    /// Starts a maintenance cycle on the machine at index `at` if the policy and the health gates allow
    /// it. Otherwise records the reason for waiting.
    fn start_cycle(&mut self, at: usize, purpose: Purpose, overrides: &[Override]) {
        let machine = &self.view.machines[at];
        let (is_urgent, has_job) = (overrides.contains(&Override::Now), purpose != Purpose::Drain);
        let (is_update, is_worker) = (purpose == Purpose::Update, !machine.is_control_plane());
        if self.moved[at] || machine.leaving == Some(Leaving::Waiting) {
            return;
        } else if has_job && machine.agent != Agent::Ready {
            return self.wait(Wait::Unable(at));
        } else if machine.health != Health::Healthy && !is_urgent {
            return self.wait(Wait::Unhealthy(at));
        } else if is_update && is_worker && matches!(self.canaries[machine.pool], Canary::Draining | Canary::Updating) {
            return self.wait(Wait::Canary(machine.pool));
        }
        let awaits_peers = machine.violations.iter().any(|rule| matches!(rule, Rule::Exclusion | Rule::Quorum));
        let needs_sync = is_worker && !self.view.has_fresh_sync && !is_urgent;
        self.plan.sync |= needs_sync;
        if let Some(rule) = self.violation(at, Disruption::Evict, overrides) {
            return self.wait_for(rule, at);
        } else if needs_sync {
            return self.wait(Wait::Sync);
        } else if has_job && !is_urgent && awaits_peers {
            // The machine would stay drained until its job is allowed.
            return self.wait(Wait::ControlPlanes(at));
        } else if is_update && !is_worker && machine.exemption != Exemption::All && self.workers_go_first() {
            return self.wait(Wait::Workers(at));
        } else if !is_urgent && !self.passes_gate(purpose, machine.exemption) {
            return;
        }
        self.has_control_plane_cycle |= !is_worker;
        self.pools[machine.pool].usage.drain(machine.availability);
        self.busy_domains.insert(machine.domain);
        if is_update {
            self.canaries[machine.pool] = self.canaries[machine.pool].max(Canary::Draining);
        }
        self.push(at, Move::StartCycle(at, purpose));
    }

    /// Checks whether the workers must be updated first. This applies if the cluster has only one
    /// control-plane node, because evicted Pods cannot be replaced while that node restarts.
    fn workers_go_first(&self) -> bool {
        let is_pending = |it: &Machine| it.needs.contains(JobKind::UpdateKubelet) || it.is_updating();
        let control_planes = self.machines().filter(|(_, it)| it.is_control_plane() && it.agent != Agent::Joining);
        control_planes.count() == 1 && self.machines().any(|(_, it)| !it.is_control_plane() && is_pending(it))
    }
}
