//! State machine commands for jobs and locks.

pub(crate) mod report;

use muster_model::JobArgument;
use serde::{Deserialize, Serialize};

use crate::{
    Change, ClusterId, JobId, NodeId, PauseReason, Reason, Refusal, State,
    disruption::{Override, Permit},
    etcd, limits,
    message::{Message, msg},
    planted::{Bug, is_planted},
    record::{ClusterLock, Job, JobInput, JobKind, JobState, LockKind, Node, Relabel, Role},
    state::Context,
};

/// Grants a free cluster lock to a node for one join attempt. The `init` lock is granted for the
/// node's next attempt, and the `etcd-join` lock for its current one. A node that already holds the
/// lock can be granted it again for a later attempt.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct GrantLock {
    /// The cluster.
    pub cluster: ClusterId,
    /// The kind of lock to grant.
    pub kind: LockKind,
    /// The node that receives the lock.
    pub node: NodeId,
}

impl GrantLock {
    pub(crate) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        let lock = state.cluster(&self.cluster)?.lock(self.kind);
        let node = state.node(&self.node)?;
        let attempt = match self.kind {
            LockKind::Init => node.attempt + 1,
            LockKind::EtcdJoin => node.attempt,
            LockKind::ControlPlane => {
                return Err(Refusal::invalid("kind", msg::lock_not_grantable()));
            }
        };
        let is_own = lock.holder.as_ref() == Some(&self.node) && lock.attempt < attempt;
        if let Some(holder) = lock.holder.filter(|_| !is_own && !is_planted(Bug::LockGivenTwice)) {
            return Err(Refusal::LockHeld { kind: self.kind.to_string(), holder: holder.to_string() });
        }
        if let Some(problem) = self.problem(state, node) {
            return Err(Refusal::WrongPhase { phase: node.phase, problem });
        }
        let holder = Some(self.node.clone());
        let (since_ms, grants) = (context.now_ms, lock.grants + 1);
        let mut addresses = match self.kind {
            LockKind::Init | LockKind::ControlPlane => Vec::new(),
            LockKind::EtcdJoin => etcd::addresses(state.cluster(&self.cluster)?, node),
        };
        addresses.truncate(limits::ETCD_ADDRESSES_MAX);
        let lock = ClusterLock { holder, attempt, since_ms, grants, addresses, ..ClusterLock::default() };
        state.cluster_mut(&self.cluster)?.locks.insert(self.kind, lock);
        state.node_event(false, Reason::LockGranted, msg::lock(&self.kind), &self.node);
        state.refresh_node(&self.node);
        state.refresh_cluster(&self.cluster);
        Ok(())
    }

    /// Returns why the node cannot be granted the lock now, if there is a reason.
    fn problem(&self, state: &State, node: &Node) -> Option<Message> {
        let is_candidate =
            node.placement().is_some_and(|place| place.cluster == self.cluster && place.role == Role::ControlPlane);
        if node.locked.is_some() || !node.has_verified_key() || !is_candidate {
            return Some(msg::not_eligible_for_lock());
        }
        match self.kind {
            LockKind::Init if state.clusters.get(&self.cluster).is_none_or(|cluster| cluster.initialised) => {
                Some(msg::cluster_already_initialised())
            }
            LockKind::Init if state.cluster(&self.cluster).is_ok_and(|it| it.is_paused_for(PauseReason::MayExist)) => {
                Some(PauseReason::MayExist.cause())
            }
            LockKind::Init if !node.steps.is_empty() || node.failure.is_some() || !node.preflight_passed => {
                Some(msg::not_ready_for_init())
            }
            LockKind::Init if state.is_installing(node) => Some(msg::not_ready_for_init()),
            LockKind::Init | LockKind::ControlPlane => None,
            LockKind::EtcdJoin => {
                let step = node.current_step().filter(|step| step.state == JobState::Waiting);
                let at_etcd = step.is_some_and(|step| step.kind.lock() == Some(LockKind::EtcdJoin));
                if at_etcd { state.etcd_join_blocker(&self.cluster, node) } else { Some(msg::not_waiting_for_etcd()) }
            }
        }
    }
}

/// Force-releases a lock that is held by a permanently unreachable node. Rejected while the
/// holder's agent is connected, or if the holder has changed. Work that is running on the holder's
/// machine is not stopped.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ReleaseLock {
    /// The cluster.
    pub cluster: ClusterId,
    /// The kind of lock to release.
    pub kind: LockKind,
    /// The node that the user expects to hold the lock.
    pub holder: NodeId,
    /// The reason, which is recorded in an event.
    pub reason: String,
}

impl ReleaseLock {
    /// Checks whether the command would be accepted now, without changing the state.
    pub fn check(&self, state: &State) -> Result<(), Refusal> {
        let cluster = state.cluster(&self.cluster)?;
        if state.lock(cluster, self.kind).holder.as_ref() != Some(&self.holder) {
            return Err(Refusal::FactsChanged { what: msg::lock_holder(&self.kind) });
        }
        if self.kind == LockKind::Init && cluster.initialised {
            let problem = msg::init_already_succeeded();
            return Err(Refusal::NoEvidence { kind: self.kind.to_string(), problem });
        }
        if let Some(node) = state.nodes.get(&self.holder).filter(|node| node.attached.is_some()) {
            let problem = msg::lock_holder_connected(&node.label());
            return Err(Refusal::NoEvidence { kind: self.kind.to_string(), problem });
        }
        Ok(())
    }

    pub(crate) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        self.check(state)?;
        let record = state.clusters.get_mut(&self.cluster);
        if let Some(lock) = record.and_then(|record| record.locks.get_mut(&self.kind)) {
            lock.holder = None;
            lock.etcd_check_requested = false;
        }
        if self.kind == LockKind::Init {
            withdraw_init(state, &self.holder);
        }
        if let Some(node) = state.nodes.get_mut(&self.holder).filter(|_| self.kind == LockKind::ControlPlane) {
            let why = msg::job_lock_force_released();
            node.withdraw_jobs(|job| job.kind.lock() == Some(self.kind), why, context.now_ms);
        }
        let reason = Message::user_reason_or(&self.reason, msg::no_reason_given());
        let text = msg::lock_force_released(&self.kind, &self.holder, &reason);
        state.event(true, Reason::LockForceReleased, text, Some(self.cluster.clone()), Some(self.holder.clone()));
        state.refresh_node(&self.holder);
        state.refresh_cluster(&self.cluster);
        Ok(())
    }
}

/// Withdraws the `kubeadm init` step of a node that has lost the init lock, because the step would
/// wait for the lock forever. A step that is already running is left to finish.
fn withdraw_init(state: &mut State, holder: &NodeId) {
    let Some(node) = state.nodes.get_mut(holder) else { return };
    if node.current_step().is_some_and(|step| step.kind == JobKind::Init && step.state == JobState::Waiting) {
        node.steps.clear();
    }
}

/// Creates a user-requested job on a joined node, and replies with the job number. The same rules
/// apply to all kinds of jobs; [`JobKind`] defines the differences.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SubmitJob {
    /// The node.
    pub node: NodeId,
    /// The kind of job.
    pub kind: JobKind,
    /// Whether the user has the role `admin`.
    pub by_administrator: bool,
}

impl SubmitJob {
    pub(crate) fn apply(self, state: &mut State, _: Context) -> Result<u64, Refusal> {
        let node = state.node(&self.node)?;
        if self.kind.submission_rules().is_none() {
            return Err(Refusal::invalid("kind", msg::job_kind_reserved(&self.kind)));
        }
        check_role(node, self.kind, self.by_administrator)?;
        node.check_unlocked()?;
        if !node.has_joined() || !node.has_verified_key() {
            return Err(Refusal::WrongPhase { phase: node.phase, problem: msg::job_needs_joined_node() });
        }
        check_agent_supports(node, self.kind)?;
        if let Some(same) = node.open_jobs().find(|job| job.kind == self.kind) {
            return Err(Refusal::Exists { kind: msg::kind_identical_job(), name: same.id.to_string() });
        }
        if self.kind == JobKind::RenewCertificates {
            let number = state.start_renewal(&self.node, &[Override::Now])?;
            state.request_node_operations(crate::operation::Kind::CertificateRenewal, &[self.node].into());
            return Ok(number);
        }
        let permit = state.permit(&self.node, self.kind, &[Override::Now])?;
        let number = state.add_job(permit, |job| Job { input: JobInput::Order(JobArgument::None), ..job });
        let text = msg::job_requested(&JobId::numbered(number), &self.kind);
        state.node_event(false, Reason::JobSubmitted, text, &self.node);
        Ok(number)
    }
}

/// Checks that the user's role allows creating this kind of job on the node.
pub(crate) fn check_role(node: &Node, kind: JobKind, is_administrator: bool) -> Result<(), Refusal> {
    let is_for_approvers = kind.submission_rules().is_some_and(|rules| !rules.needs_administrator);
    if is_administrator || (is_for_approvers && !node.is_control_plane()) {
        return Ok(());
    }
    let what = if is_for_approvers { msg::job_on_control_plane() } else { msg::job_of_kind(&kind) };
    Err(Refusal::NeedsAdministrator(what))
}

/// Checks that the node's agent has announced support for this kind of job.
pub(crate) fn check_agent_supports(node: &Node, kind: JobKind) -> Result<(), Refusal> {
    if node.job_kinds.contains(kind) {
        return Ok(());
    }
    let problem = msg::agent_lacks_job_kind(&kind);
    Err(Refusal::WrongPhase { phase: node.phase, problem })
}

impl State {
    /// Adds the job that `permit` allows, and returns the job number. `fill` sets the job's remaining
    /// fields before it is added.
    pub(crate) fn add_job(&mut self, permit: Permit, fill: impl FnOnce(Job) -> Job) -> u64 {
        let (ref node, kind) = permit.into_parts();
        self.preempt_copy(node, kind);
        self.last_job += 1;
        let job = fill(Job::new(JobId::numbered(self.last_job), node, kind, self.now_ms));
        if let Some(node) = self.nodes.get_mut(node) {
            // Spare capacity would add up over all nodes.
            node.jobs.reserve_exact(1);
            node.jobs.push(job);
        }
        self.refresh_node(node);
        self.last_job
    }

    /// Drops the cluster's tasks (jobs planned by the leader) for which `is_moot` returns `true`,
    /// and notifies their nodes. Later reports on those tasks are ignored.
    pub(crate) fn drop_tasks(&mut self, cluster: &ClusterId, is_moot: impl Fn(&Job, &JobArgument) -> bool) {
        let moot = self.tasks(cluster).filter(|(job, task)| is_moot(job, task));
        for (owner, id) in moot.map(|(job, _)| (job.node.clone(), job.id.clone())).collect::<Vec<_>>() {
            if let Some(node) = self.nodes.get_mut(&owner) {
                node.jobs.retain(|job| job.id != id);
            }
            self.refresh_node(&owner);
        }
    }

    /// Records that the labels and taints of these Nodes were updated.
    pub(crate) fn record_relabelled(&mut self, cluster: &ClusterId, relabel: &Relabel) {
        let snapshots = self.clusters.get(cluster).map_or(&[][..], |it| it.snapshots.kept.as_slice());
        for name in &relabel.nodes {
            let node = self.index.by_name(cluster, name).and_then(|id| self.nodes.get_mut(id));
            if let Some(node) = node.filter(|node| node.labelling == relabel.from) {
                let former = std::mem::replace(&mut node.labelling, relabel.to.clone());
                node.former_labellings.push((self.now_ms, former));
                let mut since_ms = 0;
                node.former_labellings.retain(|(until_ms, _)| {
                    let span = std::mem::replace(&mut since_ms, *until_ms)..*until_ms;
                    snapshots.iter().any(|snapshot| span.contains(&snapshot.taken_ms))
                });
                self.changes.push(Change::Node(node.id.clone()));
            }
        }
    }

    /// Records that a restore has returned the workers' Nodes to their labels and taints of `taken_ms`, so
    /// that the leader repeats the later changes. Control planes register new Nodes.
    pub(crate) fn revert_labellings(&mut self, cluster: &ClusterId, taken_ms: u64) {
        let reverted = |node: &Node| {
            let (_, former) = node.former_labellings.iter().find(|(until_ms, _)| *until_ms > taken_ms)?;
            let nodes = vec![node.placement()?.name.clone()];
            Some(Relabel { nodes, from: node.labelling.clone(), to: former.clone() })
        };
        let workers = self.nodes_of(cluster).filter(|node| node.has_joined() && !node.is_control_plane());
        for relabel in workers.filter_map(reverted).collect::<Vec<Relabel>>() {
            self.record_relabelled(cluster, &relabel);
        }
    }
}
