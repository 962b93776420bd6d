//! Plans a rollout from its list of passes.

use std::collections::BTreeMap;

use muster_state::{
    disruption::{Disruption, Override, Rule},
    maintenance::record::{Purpose, Stage, Step},
    record::JobKind,
};

use super::Scheduler;
use crate::maintenance::{
    Activity, Agent, DnsView, Etcd, Exemption, Health, Move, NodeView, RolloutView, UpdateResult, Wait,
    canary::{CanaryGroup, Trial},
    passes::{Gate, Nodes, Pass, WORKER_KEYS},
};

/// The number of batches of `maxUnavailable` workers that a pool prepares ahead of its drains. With 2,
/// a download can take longer than a maintenance cycle without delaying the rollout.
pub(in crate::maintenance) const BATCHES_AHEAD: u32 = 2;

/// What a rollout does after the users' requests have been planned.
#[derive(PartialEq)]
pub(super) enum Next {
    /// Start the maintenance cycles of this pass.
    Cycles(Pass),
    /// Change the stage.
    Move(Move),
}

/// The result of checking a gate.
enum Verdict {
    Open,
    Closed,
    /// The rollout must return to this stage.
    Repeat(Stage),
}

impl Pass {
    fn includes(&self, machine: &NodeView) -> bool {
        self.job.is_some_and(|job| machine.needs.contains(job))
            && match self.nodes {
                Nodes::ControlPlanes => machine.is_control_plane(),
                Nodes::Workers => !machine.is_control_plane(),
                Nodes::All | Nodes::CanariesFirst => true,
            }
    }
}

impl<'a> Scheduler<'a> {
    /// Plans the jobs of the current stage's passes, and those that late nodes have missed.
    pub(super) fn roll_out(&mut self, rollout: &RolloutView) -> Option<Next> {
        if rollout.has_node_ahead {
            self.wait(Wait::NodeAhead);
            return None;
        } else if rollout.awaits_order && self.machines().any(|(_, it)| it.needs != Default::default()) {
            // The downloads and the snapshot wait too, because they would be days old.
            self.wait(Wait::Order);
            return None;
        }
        let (earlier, rest) = rollout.passes.split_at(rollout.passes.partition_point(|(it, _)| *it < rollout.stage));
        for (_, pass) in earlier.iter().filter(|(_, pass)| pass.includes_late_nodes) {
            // Only a node's own jobs wait for its download.
            if !self.run_pass(pass, rollout) && pass.disruption.is_some() {
                return None;
            }
        }
        // A member that joins after the gate has opened may be too old as well.
        if let Some((stage, _)) = earlier.last().filter(|(_, pass)| pass.gate == Some(Gate::Etcd))
            && !matches!(rollout.etcd, Etcd::Fit | Etcd::Unhealthy)
        {
            return Some(Next::Move(Move::EnterStage(*stage)));
        }
        for (stage, pass) in rest {
            if *stage == Stage::Hosts && self.pending(pass).next().is_none() {
                // Most changes have no host settings, and show no such stage.
                continue;
            } else if *stage != rollout.stage {
                return Some(Next::Move(Move::EnterStage(*stage)));
            } else if pass.disruption == Some(Disruption::Evict)
                && self.machines().any(|(_, it)| pass.includes(it) || it.is_updating())
            {
                return Some(Next::Cycles(*pass));
            } else if !self.run_pass(pass, rollout) {
                // A control plane is planned first, so that the workers' jobs cannot starve it.
                if rollout.workers_overlap && *stage == Stage::ControlPlanes {
                    self.run_pass(&WORKER_KEYS, rollout);
                }
                return None;
            }
            match pass.gate.map_or(Verdict::Open, |gate| self.check_gate(gate, rollout)) {
                Verdict::Open => {}
                Verdict::Closed => return None,
                Verdict::Repeat(stage) => return Some(Next::Move(Move::EnterStage(stage))),
            }
        }
        self.passes_gate(Purpose::Update, Exemption::None).then_some(Next::Move(Move::EndRun))
    }

    fn pending(&self, pass: &Pass) -> impl Iterator<Item = (usize, &'a NodeView)> + use<'a> {
        let pass = *pass;
        self.machines().filter(move |(_, it)| pass.includes(it))
    }

    /// Returns for each machine, by index, whether its binaries wait for the rollout to come closer.
    fn deferred_downloads(&self) -> Vec<bool> {
        let mut queues = BTreeMap::new();
        let is_deferred = |it: &NodeView| {
            let may_wait = it.may_download_late && it.activity == Activity::Idle && !it.is_updating();
            let is_busy = it.is_in_cycle() || it.request.is_some() || it.leaving.is_some();
            if is_busy || it.agent != Agent::Ready || !it.needs.contains(JobKind::UpdateKubelet) {
                return may_wait;
            }
            // Machines that `start_cycle` treats differently queue separately. Otherwise the only one
            // that may start, such as the one that is down, could wait behind those that may not.
            let class = (it.pool, it.availability as u8, it.health as u8, it.exemption as u8);
            let place = queues.entry(class).or_insert(0_u32);
            *place += 1;
            may_wait && *place > self.view.pools[it.pool].usage.budget.max(1).saturating_mul(BATCHES_AHEAD)
        };
        self.view.nodes.iter().map(is_deferred).collect()
    }

    /// Plans the jobs of a pass that drains no node. Returns `true` if no node needs the job now.
    fn run_pass(&mut self, pass: &Pass, rollout: &RolloutView) -> bool {
        let Some(job) = pass.job.filter(|_| self.pending(pass).next().is_some()) else { return true };
        if pass.disruption.is_none() {
            // Such a job may start outside a window, and after a failure.
            let is_paused = self.view.violations.iter().any(|rule| *rule != Rule::Window);
            let deferred = self.deferred_downloads();
            let mut is_done = true;
            for (at, machine) in self.pending(pass) {
                // Images cannot wait: kubeadm upgrades the add-ons on all Nodes with the last control plane.
                let job = if deferred[at] { JobKind::PrepareImages } else { job };
                let is_due = machine.needs.contains(job);
                is_done &= !is_due || machine.agent == Agent::Joining;
                if is_due && !machine.is_at_work() {
                    if is_paused { self.wait(Wait::Paused) } else { self.start_job(at, job, &[]) }
                }
            }
            return is_done;
        }
        if pass.nodes == Nodes::CanariesFirst {
            if self.is_scheduled(rollout.overrides) {
                self.run_canaries_first(pass, job, rollout.overrides);
            }
            return false;
        }
        let is_sequential = pass.nodes == Nodes::ControlPlanes;
        let is_running = self.machines().any(|(_, it)| it.activity == Activity::Running(job));
        // A control plane that joined late must accept a new configuration before another runs it.
        let is_unchecked = |it: &NodeView| it.is_control_plane() && it.needs.contains(JobKind::PrepareUpdate);
        let is_held = rollout.publishes() && self.machines().any(|(_, it)| is_unchecked(it));
        if (is_sequential && (is_running || is_held)) || !self.is_scheduled(rollout.overrides) {
            return false;
        }
        let next = self.pending(pass).take(if is_sequential { 1 } else { usize::MAX });
        // Without an overlap, a machine's cycle cannot end before it has the new keys.
        let is_free = |it: &NodeView| !it.is_at_work() || (job.updates_pki() && it.exemption == Exemption::All);
        for (at, machine) in next.filter(|(_, it)| !it.needs.contains(JobKind::PrepareUpdate) && is_free(it)) {
            if machine.health == Health::BlocksAll && pass.disruption == Some(Disruption::RestartControlPlane) {
                self.wait(Wait::Unhealthy(at));
            } else {
                self.start_job(at, job, rollout.overrides);
            }
        }
        false
    }

    /// Plans the jobs of a pass with [`Nodes::CanariesFirst`].
    fn run_canaries_first(&mut self, pass: &Pass, job: JobKind, overrides: &[Override]) {
        // Host settings come first, because the check of an update may need them.
        let is_prepared = |it: &NodeView| job == JobKind::UpdateHost || !it.needs.contains(JobKind::PrepareUpdate);
        let is_free = |it: &NodeView| it.activity == Activity::Idle && !it.is_at_work() && is_prepared(it);
        let mut pending: Vec<_> = self.pending(pass).filter(|(_, it)| is_free(it)).collect();
        let group_of: fn(usize) -> CanaryGroup =
            if job == JobKind::UpdateHost { CanaryGroup::HostSettings } else { CanaryGroup::Kubelets };
        // The settings may be what an unhealthy control plane lacks, and the others wait for its etcd member.
        pending.sort_by_key(|(_, it)| (it.is_control_plane(), it.exemption != Exemption::All));
        for (at, machine) in pending {
            let group = group_of(machine.pool);
            // Pools may have the same settings, so their canaries take turns.
            let is_admitted = |pool| self.canaries.trial(group_of(pool)).admits_node();
            if self.canaries.trial(group) != Trial::Passed && !(0..self.pools.len()).all(is_admitted) {
                self.wait(Wait::Canary(machine.pool));
            } else if !self.moved[at] {
                self.start_job(at, job, overrides);
                if self.moved[at] {
                    self.canaries.observe(group, Trial::Running);
                }
            }
        }
    }

    /// Plans the maintenance cycles of a pass that drains its nodes.
    pub(super) fn start_update_cycles(&mut self, pass: Pass) {
        let overrides: &[Override] = self.view.rollout.as_ref().map_or(&[], |rollout| rollout.overrides);
        let is_ready = |it: &NodeView| it.request.is_none() && !it.needs.contains(JobKind::PrepareUpdate);
        let mut pending: Vec<_> = self.idle_machines().filter(|(_, it)| pass.includes(it) && is_ready(it)).collect();
        // A DNS replica that is evicted last lands on an updated node, and so moves only once.
        pending.sort_by_key(|(_, it)| (it.domain, it.serves_dns));
        for (at, _) in pending {
            if self.is_scheduled(overrides) {
                self.start_cycle(at, Purpose::Update, overrides);
            }
        }
        for (at, pool) in self.view.pools.iter().enumerate() {
            let is_left = |it: &&NodeView| it.result == UpdateResult::LeftBehind && it.step() == Some(Step::Held);
            let left = self.view.nodes.iter().filter(|it| it.pool == at).filter(is_left);
            if self.plan.waits.contains(&Wait::Budget(at)) && left.count() >= pool.usage.budget as usize {
                self.wait(Wait::LeftBehind(at));
            }
        }
    }

    /// Checks a gate, and records the reason for waiting if it is closed.
    fn check_gate(&mut self, gate: Gate, rollout: &RolloutView) -> Verdict {
        let wait = match gate {
            Gate::Preconditions if rollout.awaits_virtual_ip => Wait::VirtualIp,
            Gate::Preconditions | Gate::Etcd => match rollout.etcd {
                Etcd::Fit => return Verdict::Open,
                Etcd::Old | Etcd::OldAndListed if gate == Gate::Preconditions => return Verdict::Open,
                Etcd::Old => return Verdict::Repeat(Stage::Check),
                Etcd::OldAndListed | Etcd::TooOld => Wait::EtcdTooOld,
                Etcd::Unknown | Etcd::Unhealthy => Wait::Etcd,
            },
            Gate::Schedule if self.is_scheduled(rollout.overrides) => return Verdict::Open,
            Gate::Schedule => return Verdict::Closed,
            Gate::Cluster => {
                if !self.is_scheduled(rollout.overrides) || !self.passes_gate(Purpose::Update, Exemption::None) {
                    return Verdict::Closed;
                } else if self.view.dns == DnsView::Spread {
                    return Verdict::Open;
                }
                self.plan.sync = true;
                Wait::Dns
            }
            Gate::Snapshot if rollout.has_snapshot => return Verdict::Open,
            Gate::Snapshot => Wait::Snapshot,
            Gate::Settings if rollout.settings_kept => return Verdict::Open,
            Gate::Settings => Wait::Settings,
            Gate::Published => {
                // The next generation may rely on this one, so a control plane that joins now must get it.
                let joining = self.machines().find(|(_, it)| it.is_control_plane() && it.agent == Agent::Joining);
                match (joining, rollout.publication) {
                    (Some((at, _)), _) => Wait::Unable(at),
                    (None, Some(true)) => return Verdict::Open,
                    (None, Some(false)) => Wait::PublicationFailed,
                    (None, None) if self.is_scheduled(rollout.overrides) => Wait::Publication,
                    (None, None) => return Verdict::Closed,
                }
            }
        };
        self.plan.inspection |= matches!(wait, Wait::Etcd | Wait::EtcdTooOld);
        self.wait(wait);
        Verdict::Closed
    }
}

impl RolloutView {
    /// Checks whether the current run applies a configuration generation, which ends with its publication.
    #[must_use]
    pub fn publishes(&self) -> bool {
        self.passes.iter().any(|(_, pass)| pass.gate == Some(Gate::Published))
    }
}
