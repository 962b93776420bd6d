//! The scheduler: a pure function that chooses a cluster's next moves.
//!
//! It proposes only what the disruption policy allows, and adds these rules for all work:
//!
//! - Control planes that are down are repaired before anything else starts.
//! - A failure stops all new maintenance, unless the pool tolerates it.
//! - In each group, a canary goes before the other machines.
//! - No drain starts and no control plane restarts until the cluster gate holds.
//! - No kubelet restarts without a drain until the DNS gate holds.

pub(super) mod rollout;

use std::collections::BTreeSet;

use muster_state::{
    command::RemovalStep,
    disruption::{Disruption, Override, Readiness, Rule, rules},
    maintenance::{
        Progress,
        record::{Purpose, Step},
    },
    record::JobKind,
    removal::Leaving,
};

use super::{
    Activity, Agent, DnsView, Exemption, Health, Move, NodeView, Plan, PoolView, Task, UpdateResult, View, Wait, Work,
    canary::{Canaries, CanaryGroup, Membership, Trial},
    dns,
};

impl NodeView {
    /// Returns the machine's part in the group of a cycle with this purpose, if that has a canary.
    fn canary(&self, purpose: Purpose) -> Option<Membership> {
        match purpose {
            Purpose::Update => Some(Membership { group: CanaryGroup::Kubelets(self.pool), is_candidate: true }),
            Purpose::Operation(_) => self.step_canary,
            Purpose::Reboot | Purpose::Drain | Purpose::Remove | Purpose::Return => None,
        }
    }

    /// Returns the group of the machine's current cycle, if that has a canary.
    fn cycle_group(&self) -> Option<CanaryGroup> {
        Some(self.canary(self.cycle?.purpose)?.group)
    }

    /// Returns the group of the rollout's pass that has failed on the machine, if its pool may tolerate that.
    fn failed_group(&self) -> Option<CanaryGroup> {
        let is_before = |job| self.needs.contains(job) && !self.is_in_cycle();
        if self.is_control_plane() || self.leaving.is_some() {
            None
        } else if is_before(JobKind::UpdateHost) {
            Some(CanaryGroup::HostSettings(self.pool))
        } else {
            (self.is_updating() || is_before(JobKind::PrepareUpdate)).then_some(CanaryGroup::Kubelets(self.pool))
        }
    }
}

/// Adds the canaries of the rollout to those of the operations.
fn observe_canaries(view: &View) -> Canaries {
    let mut canaries = view.canaries.clone();
    for node in &view.nodes {
        if let Some(cycle) = node.cycle.filter(|_| node.is_updating()) {
            canaries.observe(CanaryGroup::Kubelets(node.pool), Trial::of_cycle(cycle, node.agent));
        } else if node.result == UpdateResult::Updated {
            canaries.observe(CanaryGroup::Kubelets(node.pool), Trial::Passed);
        } else if node.activity == Activity::Running(JobKind::ConvertKubelet) {
            canaries.observe(CanaryGroup::Kubelets(node.pool), Trial::Running);
        }
        if node.proves_host_settings {
            canaries.observe(CanaryGroup::HostSettings(node.pool), Trial::Passed);
        } else if node.activity == Activity::Running(JobKind::UpdateHost) {
            canaries.observe(CanaryGroup::HostSettings(node.pool), Trial::Running);
        }
    }
    canaries
}

/// What the plan so far does to the control planes.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Restart {
    None,
    /// One restarts once the current drains have ended, so no other drain may start.
    Reserved,
    Planned,
}

struct Scheduler<'a> {
    view: &'a View,
    plan: Plan,
    /// The pools as they are after the moves so far.
    pools: Vec<PoolView>,
    /// The maintenance domains that have a machine in maintenance after the moves so far.
    busy_domains: BTreeSet<usize>,
    canaries: Canaries,
    restart: Restart,
    /// The machines whose kubelets the moves so far restart.
    kubelet_restarts: BTreeSet<usize>,
    has_failure: bool,
    /// Whether a control plane is in a cycle that will finish without user action.
    has_control_plane_cycle: bool,
    /// Whether the moves so far start a cycle in a pool with gates on objects, which closes those gates.
    starts_gated_cycle: bool,
    /// For each machine, by index: whether this plan already has a move for it.
    moved: Vec<bool>,
}

/// Plans the next maintenance moves. The state machine checks each one again, so any of them can be
/// applied late, twice or not at all.
#[must_use]
pub fn schedule(view: &View) -> Plan {
    let mut scheduler = Scheduler::new(view);
    scheduler.leave_out();
    scheduler.start_tasks();
    if view.violations.contains(&Rule::DataChanged) {
        // Not even a cordon changes, because the Nodes may not be those of the records.
        scheduler.plan.sync = false;
        scheduler.recover_data();
        return scheduler.plan;
    }
    // Watch the Leases even before anything waits for them, so that the wait overlaps with others.
    scheduler.plan.sync |= !view.leases_renewed;
    scheduler.tolerate_failures();
    let is_recovering = scheduler.recover();
    for at in 0..view.nodes.len() {
        scheduler.plan_work(Work::Machine(at), |it| it.continue_machine(at));
    }
    if !is_recovering {
        let next =
            view.rollout.as_ref().and_then(|rollout| scheduler.plan_work(Work::Rollout, |it| it.roll_out(rollout)));
        // When a rollout ends, skipped machines count against their budgets again.
        if next != Some(rollout::Next::Move(Move::EndRun)) {
            scheduler.start_requested_cycles();
        }
        match next {
            Some(rollout::Next::Cycles(pass)) => scheduler.plan_work(Work::Rollout, |it| it.start_update_cycles(pass)),
            // This comes last, because the other moves are valid only in the current stage.
            Some(rollout::Next::Move(next)) => scheduler.plan.moves.push(next),
            None => {}
        }
    }
    scheduler.plan.waits.sort_unstable();
    scheduler.plan.waits.dedup();
    scheduler.plan
}

impl<'a> Scheduler<'a> {
    fn new(view: &'a View) -> Self {
        let busy = view.nodes.iter().filter(|it| it.holds_domain);
        Self {
            view,
            busy_domains: busy.map(|it| it.domain).collect(),
            plan: Plan::default(),
            pools: view.pools.clone(),
            canaries: observe_canaries(view),
            restart: Restart::None,
            kubelet_restarts: BTreeSet::new(),
            has_failure: false,
            has_control_plane_cycle: view.nodes.iter().any(|it| it.is_control_plane() && it.is_in_cycle()),
            starts_gated_cycle: false,
            moved: vec![false; view.nodes.len()],
        }
    }

    fn wait(&mut self, why: Wait) {
        self.plan.waits.push(why);
    }

    /// Calls `plan`, and records that `work` has the waits that it adds.
    fn plan_work<T>(&mut self, work: Work, plan: impl FnOnce(&mut Self) -> T) -> T {
        let earlier = self.plan.waits.len();
        let result = plan(self);
        let Plan { waits, waiters, .. } = &mut self.plan;
        waiters.extend(waits[earlier..].iter().map(|wait| (work, *wait)));
        result
    }

    fn push(&mut self, at: usize, next: Move) {
        self.moved[at] = true;
        self.plan.moves.push(next);
    }

    fn machines(&self) -> impl Iterator<Item = (usize, &'a NodeView)> + use<'a> {
        self.view.nodes.iter().enumerate()
    }

    /// Returns the first rule of the policy that `disruption` would violate on the machine at index
    /// `at`, after the moves so far.
    fn violation(&self, at: usize, disruption: Disruption, overrides: &[Override]) -> Option<Rule> {
        let (view, machine) = (self.view, &self.view.nodes[at]);
        let is_violated = |rule: Rule| match (rule, machine.is_control_plane()) {
            (Rule::Domain, _) => self.busy_domains.iter().any(|domain| *domain != machine.domain),
            (Rule::LastNode, _) => {
                self.pools[machine.pool].usage.is_last(machine.availability)
                    && self.pools.iter().any(|pool| pool.usage.is_emptied())
            }
            (Rule::Objects, _) => self.starts_gated_cycle && machine.gated_pool.is_some(),
            (Rule::Budget, true) => self.has_control_plane_cycle,
            (Rule::Exclusion, true) => self.restart == Restart::Planned,
            (Rule::Drains, true) => {
                view.nodes.iter().any(|it| it.has(Progress::Evicting))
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
        let machine = &self.view.nodes[at];
        self.wait(match rule {
            Rule::Restore | Rule::DataChanged | Rule::Pause => Wait::Paused,
            Rule::Window => Wait::Window,
            Rule::Order => Wait::Order,
            Rule::Concurrency | Rule::Budget if !machine.is_control_plane() => Wait::Budget(machine.pool),
            Rule::Concurrency | Rule::Budget | Rule::Exclusion | Rule::Quorum => Wait::ControlPlanes(at),
            Rule::LastNode => Wait::LastNode(at),
            Rule::Domain => Wait::Domain(at),
            Rule::Objects => Wait::Objects(machine.gated_pool.unwrap_or(machine.pool)),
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

    /// Ends the work of operations on the machines that they continue without.
    fn leave_out(&mut self) {
        for (at, _) in self.machines().filter(|(_, machine)| machine.left_out.is_some()) {
            self.push(at, Move::LeaveOut(at));
        }
    }

    /// Leaves the rollout's failed workers behind while their pools tolerate that. Any other failure stops new
    /// maintenance.
    fn tolerate_failures(&mut self) {
        for (at, machine) in self.machines().filter(|(_, it)| it.activity == Activity::Failed && it.left_out.is_none())
        {
            let trial = machine.failed_group().map_or(Trial::Untried, |group| self.canaries.trial(group));
            if trial.tolerates_failure(&mut self.pools[machine.pool].tolerance) {
                self.push(at, Move::LeaveBehind(at));
            } else {
                self.has_failure = true;
            }
        }
    }

    /// Starts the jobs outside the rollout that the policy allows. Neither the rollout's failures nor the
    /// cluster gate hold them back, because they may be the cure.
    fn start_tasks(&mut self) {
        let mut due: Vec<(usize, &Task)> =
            self.machines().filter_map(|(at, it)| Some((at, it.task.as_ref()?))).collect();
        due.sort_by_key(|(_, task)| task.deadline_ms);
        for (at, task) in due {
            let violation = Disruption::of(task.job).and_then(|it| self.violation(at, it, &task.overrides));
            if !self.moved[at] && violation.is_none() && self.passes_dns_gate(at, task.job, &task.overrides) {
                self.occupy(at, task.job);
                self.push(at, Move::StartTask(at));
            }
        }
    }

    /// Checks whether the DNS gate applies to `job`. A control plane's job restarts its kubelet too, which matters
    /// once workers run beside it.
    fn restarts_kubelet(&self, job: JobKind) -> bool {
        let overlaps = self.view.rollout.as_ref().is_some_and(|rollout| rollout.workers_overlap);
        dns::concerns(job) || (job == JobKind::UpdateControlPlanePki && overlaps)
    }

    /// Checks the DNS gate for a job without a drain, and records the reason for waiting if it is closed.
    fn passes_dns_gate(&mut self, at: usize, job: JobKind, overrides: &[Override]) -> bool {
        let machine = &self.view.nodes[at];
        // A replica on a Node that is not Ready serves nobody.
        if !self.restarts_kubelet(job) || machine.readiness == Readiness::NotReady {
            return true;
        }
        let is_urgent = overrides.contains(&Override::Now) || overrides.contains(&Override::Repair);
        let must_wait = match self.view.dns {
            DnsView::Unknown => true,
            DnsView::Moving => machine.serves_dns,
            DnsView::Spread => false,
        };
        if must_wait && !is_urgent {
            self.plan.sync = true;
            self.wait(Wait::Dns);
        } else if let Some(other) = machine.serves_dns.then(|| self.restarting_dns_node()).flatten() {
            self.wait(Wait::Job(other));
        } else {
            return true;
        }
        false
    }

    /// Returns a machine that serves DNS, and whose kubelet restarts after the moves so far.
    fn restarting_dns_node(&self) -> Option<usize> {
        let restarts = |(at, machine): &(usize, &NodeView)| {
            machine.serves_dns
                && machine.agent == Agent::Ready
                && (machine.restarts_kubelet || self.kubelet_restarts.contains(at))
        };
        self.machines().find(restarts).map(|(at, _)| at)
    }

    /// Counts a job that this plan starts.
    fn occupy(&mut self, at: usize, kind: JobKind) {
        let machine = &self.view.nodes[at];
        if Disruption::of(kind).is_some() {
            self.pools[machine.pool].usage.occupy(machine.availability);
            self.busy_domains.insert(machine.domain);
        }
        if self.restarts_kubelet(kind) {
            self.kubelet_restarts.insert(at);
        }
        if machine.is_control_plane() && kind.lock().is_some() {
            self.restart = Restart::Planned;
        }
    }

    /// Plans a job of this kind for the machine at index `at` if it may start now. Otherwise records the
    /// reason for waiting.
    fn start_job(&mut self, at: usize, kind: JobKind, overrides: &[Override]) {
        let machine = &self.view.nodes[at];
        let cycle = machine.cycle.filter(|cycle| cycle.job == Some(kind));
        if machine.activity != Activity::Idle || self.moved[at] || (machine.leaves_rollout && cycle.is_none()) {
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
        } else if cycle.is_some() || self.passes_dns_gate(at, kind, overrides) {
            if let Some(group) = machine.cycle_group() {
                self.canaries.observe(group, Trial::Running);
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
        let machine = &self.view.nodes[at];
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
        let awaits_canary = machine.cycle_group().is_some_and(|group| self.canaries.trial(group) == Trial::Running);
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
    fn idle_machines(&self) -> impl Iterator<Item = (usize, &'a NodeView)> + use<'a> {
        self.machines().filter(|(_, it)| !it.is_in_cycle() && it.activity == Activity::Idle)
    }

    /// Plans the drains, reboots and removals that wait to begin. Those of users come first.
    fn start_requested_cycles(&mut self) {
        let mut requests: Vec<_> = self.idle_machines().filter_map(|(at, it)| Some((at, it.request?))).collect();
        requests.sort_by_key(|(_, request)| request.overrides.is_empty());
        for (at, request) in requests {
            self.plan_work(Work::Machine(at), |scheduler| {
                if scheduler.is_scheduled(request.overrides) {
                    scheduler.start_cycle(at, request.purpose, request.overrides);
                }
            });
        }
    }

    /// Starts a maintenance cycle on the machine at index `at` if the policy and the health gates allow
    /// it. Otherwise records the reason for waiting.
    fn start_cycle(&mut self, at: usize, purpose: Purpose, overrides: &[Override]) {
        let machine = &self.view.nodes[at];
        let is_urgent = overrides.contains(&Override::Now);
        if self.moved[at] || machine.leaving == Some(Leaving::Waiting) {
            return;
        } else if let Some(wait) = self.why_machine_cannot_begin(at, purpose, overrides) {
            return self.wait(wait);
        }
        let needs_sync = !machine.is_control_plane() && !self.view.has_fresh_sync && !is_urgent;
        self.plan.sync |= needs_sync;
        let violation = self.violation(at, Disruption::Evict, overrides);
        let is_gated = machine.gated_pool.is_some();
        // An open gate is read too, so that it stays open while the machine waits for something else.
        self.plan.reads_objects |= is_gated && violation.is_none_or(|rule| rule == Rule::Objects);
        if let Some(rule) = violation {
            self.wait_for(rule, at);
        } else if needs_sync {
            self.wait(Wait::Sync);
        } else if let Some(wait) = self.why_control_plane_waits(at, purpose, overrides) {
            self.wait(wait);
        } else if is_urgent || self.passes_gate(purpose, machine.exemption) {
            self.has_control_plane_cycle |= machine.is_control_plane();
            self.starts_gated_cycle |= is_gated;
            self.pools[machine.pool].usage.drain(machine.availability);
            self.busy_domains.insert(machine.domain);
            if let Some(member) = machine.canary(purpose) {
                self.canaries.observe(member.group, Trial::Draining);
            }
            self.push(at, Move::StartCycle(at, purpose));
        }
    }

    /// Returns why the machine's agent, its health or its canary holds back a cycle.
    fn why_machine_cannot_begin(&self, at: usize, purpose: Purpose, overrides: &[Override]) -> Option<Wait> {
        let machine = &self.view.nodes[at];
        // The policy already takes a rollout's control planes one at a time, and explains that better.
        let canary = machine.canary(purpose).filter(|_| purpose != Purpose::Update || !machine.is_control_plane());
        if purpose != Purpose::Drain && machine.agent != Agent::Ready {
            Some(Wait::Unable(at))
        } else if machine.health != Health::Healthy && !overrides.contains(&Override::Now) {
            Some(Wait::Unhealthy(at))
        } else {
            canary.filter(|member| !self.canaries.admit(*member)).map(|_| Wait::Canary(machine.pool))
        }
    }

    /// Returns why a control plane is not drained yet, although the policy allows it.
    fn why_control_plane_waits(&self, at: usize, purpose: Purpose, overrides: &[Override]) -> Option<Wait> {
        let machine = &self.view.nodes[at];
        let awaits_peers = machine.violations.iter().any(|rule| matches!(rule, Rule::Exclusion | Rule::Quorum));
        // The machine would stay drained until its job is allowed.
        if awaits_peers && purpose != Purpose::Drain && !overrides.contains(&Override::Now) {
            return Some(Wait::ControlPlanes(at));
        }
        let may_go_last =
            purpose == Purpose::Update && machine.is_control_plane() && machine.exemption != Exemption::All;
        (may_go_last && self.workers_go_first()).then_some(Wait::Workers(at))
    }

    /// Checks whether the workers must be updated first. This applies if the cluster has only one
    /// control-plane node, because evicted Pods cannot be replaced while that node restarts.
    fn workers_go_first(&self) -> bool {
        let is_pending = |it: &NodeView| it.needs.contains(JobKind::UpdateKubelet) || it.is_updating();
        let control_planes = self.machines().filter(|(_, it)| it.is_control_plane() && it.agent != Agent::Joining);
        control_planes.count() == 1 && self.machines().any(|(_, it)| !it.is_control_plane() && is_pending(it))
    }
}
