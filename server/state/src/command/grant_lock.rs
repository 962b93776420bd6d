use serde::{Deserialize, Serialize};

use crate::{
    ClusterId, NodeId, PauseReason, Reason, Refusal, State, etcd, limits,
    message::{Message, msg},
    planted::{Bug, is_planted},
    record::{ClusterLock, JobState, LockKind, Node, Role},
    state::Context,
};

/// Grants a free lock to a node for its next (`init`) or current (`etcd-join`) attempt. The
/// holder can be granted the lock again for a later attempt.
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
    pub(super) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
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
        let hindrance = || state.etcd_join_blocker(&self.cluster, node);
        if let Some(problem) = (self.kind == LockKind::EtcdJoin).then(hindrance).flatten() {
            return Err(Refusal::WrongPhase { phase: node.phase, problem });
        }
        let holder = Some(self.node.clone());
        let (since_ms, grants) = (context.now_ms, lock.grants + 1);
        let addresses = match self.kind {
            LockKind::Init | LockKind::ControlPlane => Vec::new(),
            LockKind::EtcdJoin => etcd_addresses(state, &self.cluster, node),
        };
        let lock = ClusterLock { holder, attempt, since_ms, grants, addresses, ..ClusterLock::default() };
        if let Some(cluster) = state.clusters.get_mut(&self.cluster) {
            cluster.locks.insert(self.kind, lock);
        }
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
            LockKind::Init | LockKind::ControlPlane => None,
            LockKind::EtcdJoin => {
                let step = node.current_step().filter(|step| step.state == JobState::Waiting);
                let at_etcd = step.is_some_and(|step| step.kind.lock() == Some(LockKind::EtcdJoin));
                (!at_etcd).then(msg::not_waiting_for_etcd)
            }
        }
    }
}

/// Returns the addresses on which the node's etcd would listen. They are stored in the lock in
/// case the node is removed.
fn etcd_addresses(state: &State, cluster: &ClusterId, node: &Node) -> Vec<String> {
    let addresses = state.clusters.get(cluster).map(|cluster| etcd::addresses(cluster, node)).unwrap_or_default();
    addresses.into_iter().take(limits::ETCD_ADDRESSES_MAX).collect()
}
