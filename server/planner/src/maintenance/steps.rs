//! Summarises the operations that take their targets through steps: their canaries, their failures, and the steps
//! that could start.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet, btree_map::Entry},
};

use muster_state::{
    Blocker, Message, NodeId, State,
    conflict::OpenWork,
    disruption::{Disruption, PoolUsage, Rule, rules},
    message::{ToMessage as _, msg},
    nodes::control_planes::why_unable,
    operation::Kind,
    record::{Cluster, Node, Operation, OperationStep, Outcome, StepProgress, Target},
};

use super::canary::{Canaries, CanaryGroup, Membership, Trial};
use super::{Agent, DnsView, Task, TaskOrigin, dns};

/// Checks whether the cluster has an open operation that takes its targets through steps.
pub(super) fn are_open(state: &State, cluster: &Cluster) -> bool {
    state.open_operations(&cluster.id).any(|operation| !operation.kind.steps().is_empty())
}

/// The order in which nodes are asked to be the canary. The least goes first.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Rank {
    /// The node that has resolved the versions installs all of them.
    is_not_resolver: bool,
    is_control_plane: bool,
    is_in_maintenance: bool,
    /// The versions that the most outdated node resolves cover the other nodes best.
    pending_updates: Reverse<u32>,
    name: String,
}

impl Rank {
    fn of(operation: &Operation, node: &Node) -> Self {
        let group = operation.group_of(&node.id);
        let updates = group.and_then(|group| group.input.patch.as_ref()).map(|patch| patch.updates);
        let pending =
            updates.zip(node.preflight.as_ref()).and_then(|(it, report)| report.pending_updates.get(it.word()));
        Self {
            is_not_resolver: group.is_none_or(|group| group.resolved_by.as_ref() != Some(&node.id)),
            is_control_plane: node.is_control_plane(),
            is_in_maintenance: node.maintenance.cycle.is_some(),
            pending_updates: Reverse(pending.copied().unwrap_or(0)),
            name: node.label(),
        }
    }
}

/// The state of the steps of a cluster's open operations.
pub struct Steps<'a> {
    state: &'a State,
    cluster: &'a Cluster,
    now_ms: u64,
    /// The group of each operation's group, by number and index. Operations that install one release share theirs.
    origins: BTreeMap<(u64, usize), (u64, usize)>,
    pub(super) canaries: Canaries,
    /// The node that is, or is to be, the canary of each group that has not passed.
    leaders: BTreeMap<CanaryGroup, (Option<Rank>, &'a Node)>,
    /// The targets that their operations continue without, each with its outcome.
    pub(super) left_out: BTreeMap<(u64, NodeId), Message>,
    /// The operations that a failed job has stopped.
    stopped: BTreeSet<u64>,
}

impl<'a> Steps<'a> {
    /// Summarises the cluster's operations at `now_ms`.
    #[must_use]
    pub fn new(state: &'a State, cluster: &'a Cluster, now_ms: u64) -> Self {
        let operations: Vec<&Operation> =
            state.open_operations(&cluster.id).filter(|it| !it.groups.is_empty()).collect();
        let mut steps = Self {
            state,
            cluster,
            now_ms,
            origins: shared_groups(&operations),
            canaries: Canaries::default(),
            leaders: BTreeMap::new(),
            left_out: BTreeMap::new(),
            stopped: BTreeSet::new(),
        };
        for operation in &operations {
            operation.targets.iter().for_each(|(id, target)| steps.observe(operation, id, target));
        }
        for operation in &operations {
            steps.end_groups_without_canary(operation);
            steps.end_unsoaked_groups(operation);
            steps.tolerate_failures(operation);
            steps.choose_canaries(operation);
        }
        steps
    }

    /// Returns the group in which `target` takes `step`, or `None` if the operation has no canaries.
    fn group(&self, operation: &Operation, target: &Target, step: OperationStep) -> Option<CanaryGroup> {
        // A restart changes nothing, and is often meant to repair several nodes at once.
        if operation.kind == Kind::KubeletRestart {
            return None;
        }
        let own = (operation.number, target.group);
        let (operation, group) = self.origins.get(&own).copied().unwrap_or(own);
        Some(CanaryGroup::Step { operation, group, step })
    }

    fn trial(&self, operation: &Operation, target: &Target) -> Trial {
        let group = target.step().and_then(|step| self.group(operation, target, step));
        group.map_or(Trial::Passed, |group| self.canaries.trial(group))
    }

    fn observe(&mut self, operation: &Operation, id: &NodeId, target: &Target) {
        for done in operation.kind.steps().iter().filter(|step| !target.steps.contains(step)) {
            if let Some(group) = self.group(operation, target, *done) {
                self.canaries.observe(group, Trial::Passed);
            }
        }
        let Some(step) = target.step().filter(|_| target.progress != StepProgress::Queued) else { return };
        let Some(group) = self.group(operation, target, step) else { return };
        let node = self.state.nodes.get(id).filter(|_| target.outcome.is_none());
        let trial = match (node, step) {
            (None, _) if matches!(target.outcome, Some(Outcome::Succeeded(_))) => Trial::Passed,
            (None, _) => Trial::Untried,
            // Another node can download instead of one that has disconnected.
            (Some(node), OperationStep::Job(job)) if Disruption::of(job).is_none() => {
                let is_running = why_unable(node, job).is_none() && node.open_jobs().any(|it| it.is_step_job(job));
                if is_running { Trial::Running } else { Trial::Untried }
            }
            (Some(_), OperationStep::Job(_)) => Trial::Running,
            (Some(node), OperationStep::Cycle(_)) => {
                let cycle = self.state.cycle_view(self.cluster, node, self.now_ms);
                cycle.map_or(Trial::Untried, |cycle| Trial::of_cycle(cycle, Agent::of(node)))
            }
        };
        self.canaries.observe(group, trial);
        if let Some(node) = node.filter(|_| trial != Trial::Untried) {
            self.leaders.entry(group).or_insert((None, node));
        }
    }

    /// Leaves out the nodes whose canary has begun a disruptive step, and can no longer complete it.
    fn end_groups_without_canary(&mut self, operation: &'a Operation) {
        let is_lost = |target: &&Target| {
            matches!(target.outcome, Some(Outcome::Failed(_)))
                && target.progress != StepProgress::Queued
                && target.step().is_some_and(is_disruptive)
                && self.trial(operation, target) != Trial::Passed
        };
        let lost: BTreeMap<usize, &String> =
            operation.targets.values().filter(is_lost).map(|canary| (canary.group, &canary.name)).collect();
        for (id, target) in &operation.targets {
            let has_begun = target.progress != StepProgress::Queued && target.step().is_some_and(is_disruptive);
            if let Some(canary) = lost.get(&target.group).filter(|_| target.outcome.is_none() && !has_begun) {
                self.left_out.insert((operation.number, id.clone()), msg::canary_failed(canary));
            }
        }
    }

    /// Leaves out the nodes of an automatic patch that have not begun, once their versions no longer count as soaked.
    /// A wait might never end, and would hold back the next patch.
    fn end_unsoaked_groups(&mut self, operation: &Operation) {
        for (index, group) in operation.groups.iter().enumerate() {
            let Some(why) = self.state.why_patch_is_unsoaked(operation, group, self.now_ms) else { continue };
            for (id, target) in operation.targets.iter().filter(|(_, it)| it.group == index && it.outcome.is_none()) {
                if target.progress == StepProgress::Queued || !target.step().is_some_and(is_disruptive) {
                    self.left_out.insert((operation.number, id.clone()), why.clone());
                }
            }
        }
    }

    /// Leaves out the failed workers that their pools' `maxFailed` allows. Any other failure stops the operation.
    fn tolerate_failures(&mut self, operation: &'a Operation) {
        let mut allowances: Vec<u32> = self.cluster.spec.pools.iter().map(|pool| pool.max_failed).collect();
        let is_left_out =
            |target: &Target| target.outcome.is_some() && matches!(target.progress, StepProgress::Failed(_));
        for (id, _) in operation.targets.iter().filter(|(_, target)| is_left_out(target)) {
            let pool = self.state.nodes.get(id).and_then(|node| allowances.get_mut(self.cluster.pool_index(node)));
            pool.into_iter().for_each(|allowance| *allowance = allowance.saturating_sub(1));
        }
        for node in self.state.pending_nodes(operation) {
            let Some(target) = operation.targets.get(&node.id) else { continue };
            let of_job = if let StepProgress::Failed(why) = &target.progress { Some(why) } else { None };
            let Some(why) = of_job.or_else(|| node.failure_in_cycle_of(operation.number)) else { continue };
            let allowance = allowances.get_mut(self.cluster.pool_index(node)).filter(|_| !node.is_control_plane());
            if allowance.is_some_and(|allowance| self.trial(operation, target).tolerates_failure(allowance)) {
                self.left_out.insert((operation.number, node.id.clone()), why.clone());
            } else if of_job.is_some() {
                self.stopped.insert(operation.number);
            }
        }
    }

    /// Finds the best node that could begin in each group that has no canary.
    fn choose_canaries(&mut self, operation: &'a Operation) {
        for node in self.state.pending_nodes(operation) {
            let Some(target) = operation.targets.get(&node.id) else { continue };
            if self.trial(operation, target) != Trial::Untried {
                continue;
            }
            let Some(group) = self.startable(operation, node).and_then(|step| self.group(operation, target, step))
            else {
                continue;
            };
            let candidate = (Some(Rank::of(operation, node)), node);
            match self.leaders.entry(group) {
                Entry::Vacant(free) => _ = free.insert(candidate),
                Entry::Occupied(mut best) if candidate.0 < best.get().0 => _ = best.insert(candidate),
                Entry::Occupied(_) => {}
            }
        }
    }

    fn startable(&self, operation: &Operation, node: &Node) -> Option<OperationStep> {
        let is_held = self.stopped.contains(&operation.number) || self.is_left_out(operation, node);
        self.state.startable_step(self.cluster, operation, node).filter(|_| !is_held)
    }

    fn is_left_out(&self, operation: &Operation, node: &Node) -> bool {
        self.left_out.contains_key(&(operation.number, node.id.clone()))
    }

    /// Returns the node's part in the group of its current step. `None` if no canary can hold it back.
    fn membership(&self, operation: &Operation, node: &Node) -> Option<Membership> {
        let target = operation.targets.get(&node.id)?;
        let group = self.group(operation, target, target.step()?)?;
        // The canary itself repeats a job that was withdrawn or retried.
        let is_leader = self.leaders.get(&group).is_some_and(|(_, leader)| leader.id == node.id);
        let repeats_job = is_leader && matches!(target.step()?, OperationStep::Job(_));
        (!repeats_job).then_some(Membership { group, is_candidate: is_leader })
    }

    /// Returns the job of the oldest operation that could start on `node`.
    pub(super) fn task(&self, node: &Node) -> Option<Task> {
        self.state.pending_operations(node).find_map(|operation| {
            let OperationStep::Job(job) = self.startable(operation, node)? else { return None };
            self.membership(operation, node).is_none_or(|member| self.canaries.admit(member)).then_some(Task {
                job,
                origin: TaskOrigin::Step,
                overrides: operation.overrides(operation.targets.get(&node.id)?).to_vec(),
                deadline_ms: u64::MAX,
            })
        })
    }

    /// Returns the node's part in the group of its cycle for an operation of this kind, which may not have begun.
    pub(super) fn cycle_membership(&self, node: &Node, kind: Kind) -> Option<Membership> {
        let operation = self.state.pending_operations(node).find(|operation| operation.kind == kind)?;
        self.membership(operation, node)
    }

    /// Returns what a pending node of `operation` is doing, and whether that is a failure that stops the operation.
    #[must_use]
    pub fn status(&self, operation: &Operation, node: &Node) -> Option<(Message, bool)> {
        let Some((target, step)) = operation.targets.get(&node.id).zip(operation.step_of(&node.id)) else {
            return self.state.target_status(operation, node);
        };
        let job = step.job();
        let why = match (&target.progress, step) {
            (StepProgress::Failed(why), _) => return Some((why.clone(), !self.is_left_out(operation, node))),
            // The cycle describes itself.
            (StepProgress::Started, OperationStep::Cycle(_)) => return None,
            _ if node.open_jobs().any(|open| open.is_step_job(job)) => {
                why_unable(node, job).unwrap_or_else(|| msg::target_job_running(&job))
            }
            _ => (self.state.why_step_waits(self.cluster, operation, node))
                .or_else(|| self.canary_wait(operation, node))
                .or_else(|| self.job_wait(operation, target, node))?,
        };
        Some((why, false))
    }

    /// Checks whether `operation` can continue only after a running rollout has ended, or after a user has dealt with
    /// the failed maintenance of other nodes.
    #[must_use]
    pub fn is_held_back(&self, operation: &Operation) -> bool {
        let has_failed = |node: &&Node| node.maintenance.failure.is_some();
        let failed: Vec<&Node> = self.state.nodes_of(&self.cluster.id).filter(has_failed).collect();
        let pools = self.state.pool_usage(self.cluster);
        let mut is_held_back = false;
        for node in self.state.pending_nodes(operation) {
            let Some(step) = operation.step_of(&node.id) else { return false };
            if node.open_jobs().any(|job| job.is_step_job(step.job())) {
                return false;
            }
            let awaits_rollout = matches!(
                step.work().holder(self.cluster, Some(node)),
                Some(OpenWork::Upgrade | OpenWork::ConfigurationChange | OpenWork::RotationPass)
            );
            if awaits_rollout || self.awaits_failed_node(operation, node, &failed, &pools) {
                is_held_back = true;
            } else if self.canary_wait(operation, node).is_none() {
                return false;
            }
        }
        is_held_back
    }

    /// Checks whether the `failed` nodes alone make the policy hold back the next job of `operation` on `node`.
    fn awaits_failed_node(&self, operation: &Operation, node: &Node, failed: &[&Node], pools: &[PoolUsage]) -> bool {
        let Self { state, cluster, now_ms, .. } = *self;
        let Some(target) = operation.targets.get(&node.id) else { return false };
        let Some(OperationStep::Job(job)) = target.step() else { return false };
        let Some(disruption) = Disruption::of(job) else { return false };
        let overrides = state.readiness(cluster, node).overrides(disruption, operation.overrides(target));
        let others = || failed.iter().filter(|other| other.id != node.id);
        let pool = cluster.pool_index(node);
        rules(disruption, &overrides).any(|rule| match rule {
            Rule::Concurrency if !node.is_control_plane() => {
                let mut usage = PoolUsage { budget: pools.get(pool).map_or(0, |it| it.budget), ..PoolUsage::default() };
                for other in others().filter(|other| cluster.pool_index(other) == pool) {
                    usage.add(cluster.availability(other));
                }
                usage.in_maintenance >= usage.budget
            }
            Rule::Domain => others()
                .any(|other| cluster.domain_of(other) != cluster.domain_of(node) && state.holds_domain(cluster, other)),
            Rule::Quorum => match state.violation(rule, cluster, Some(node), now_ms) {
                Some(Blocker::Busy(name, _) | Blocker::Down(name, _)) => others().any(|other| other.label() == name),
                _ => false,
            },
            _ => false,
        })
    }

    fn canary_wait(&self, operation: &Operation, node: &Node) -> Option<Message> {
        let member = self.membership(operation, node).filter(|member| !self.canaries.admit(*member))?;
        self.leaders.get(&member.group).map(|(_, canary)| msg::canary_pending(&canary.label()))
    }

    fn job_wait(&self, operation: &Operation, target: &Target, node: &Node) -> Option<Message> {
        let OperationStep::Job(job) = target.step()? else { return None };
        let blocker = self.state.job_blocker(node, job, operation.overrides(target), self.now_ms);
        let of_dns = || match dns::view(self.state, self.cluster, self.now_ms) {
            DnsView::Unknown => Some(msg::dns_not_observed()),
            DnsView::Moving => Some(msg::dns_not_spread(&self.cluster.maintenance.gate.dns_wait)),
            DnsView::Spread => None,
        };
        blocker.map(|blocker| blocker.to_message()).or_else(|| dns::concerns(job).then(of_dns)?)
    }
}

fn is_disruptive(step: OperationStep) -> bool {
    matches!(step, OperationStep::Cycle(_)) || Disruption::of(step.job()).is_some()
}

/// Maps each group of an agent upgrade to the oldest with the same release. Otherwise a repeated request would try a
/// failed release on further nodes.
fn shared_groups(operations: &[&Operation]) -> BTreeMap<(u64, usize), (u64, usize)> {
    let mut all = Vec::new();
    for operation in operations.iter().filter(|operation| operation.kind == Kind::AgentUpgrade) {
        all.extend(operation.groups.iter().enumerate().map(|(index, group)| ((operation.number, index), group)));
    }
    let origin = |group| all.iter().find(|(_, other)| *other == group).map(|(key, _)| *key);
    all.iter().filter_map(|(key, group)| Some((*key, origin(*group)?))).collect()
}
