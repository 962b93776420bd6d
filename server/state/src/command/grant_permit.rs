use serde::{Deserialize, Serialize};

use crate::{
    ClusterId, NodeId, PauseReason, Reason, Refusal, State, etcd, limits,
    message::{Message, msg},
    planted::{Bug, is_planted},
    record::{JobState, Node, Permit, PermitKind, Role},
    state::Context,
};

/// Grants a free permit to a node for its next (`init`) or current (`etcd-join`) attempt. The
/// holder can be granted the permit again for a later attempt.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct GrantPermit {
    /// The cluster.
    pub cluster: ClusterId,
    /// The kind of permit to grant.
    pub kind: PermitKind,
    /// The node that receives the permit.
    pub node: NodeId,
}

impl GrantPermit {
    pub(super) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        let permit = state.cluster(&self.cluster)?.permit(self.kind);
        let node = state.node(&self.node)?;
        let attempt = match self.kind {
            PermitKind::Init => node.attempt + 1,
            PermitKind::EtcdJoin => node.attempt,
            PermitKind::ControlPlane => {
                return Err(Refusal::invalid("kind", msg::permit_not_grantable()));
            }
        };
        let is_own = permit.holder.as_ref() == Some(&self.node) && permit.attempt < attempt;
        if let Some(holder) = permit.holder.filter(|_| !is_own && !is_planted(Bug::PermitGivenTwice)) {
            return Err(Refusal::PermitHeld { kind: self.kind.to_string(), holder: holder.to_string() });
        }
        if let Some(problem) = self.problem(state, node) {
            return Err(Refusal::WrongPhase { phase: node.phase, problem });
        }
        let hindrance = || state.etcd_join_blocker(&self.cluster, node);
        if let Some(problem) = (self.kind == PermitKind::EtcdJoin).then(hindrance).flatten() {
            return Err(Refusal::WrongPhase { phase: node.phase, problem });
        }
        let holder = Some(self.node.clone());
        let (since_ms, grants) = (context.now_ms, permit.grants + 1);
        let addresses = match self.kind {
            PermitKind::Init | PermitKind::ControlPlane => Vec::new(),
            PermitKind::EtcdJoin => etcd_addresses(state, &self.cluster, node),
        };
        let permit = Permit { holder, attempt, since_ms, grants, addresses, ..Permit::default() };
        if let Some(cluster) = state.clusters.get_mut(&self.cluster) {
            cluster.permits.insert(self.kind, permit);
        }
        state.node_event(false, Reason::PermitGranted, msg::permit(&self.kind), &self.node);
        state.refresh_node(&self.node);
        state.refresh_cluster(&self.cluster);
        Ok(())
    }

    /// Returns why the node cannot be granted the permit now, if there is a reason.
    fn problem(&self, state: &State, node: &Node) -> Option<Message> {
        let is_candidate =
            node.placement().is_some_and(|place| place.cluster == self.cluster && place.role == Role::ControlPlane);
        if node.locked.is_some() || !node.has_verified_key() || !is_candidate {
            return Some(msg::not_eligible_for_permit());
        }
        match self.kind {
            PermitKind::Init if state.clusters.get(&self.cluster).is_none_or(|cluster| cluster.initialised) => {
                Some(msg::cluster_already_initialised())
            }
            PermitKind::Init
                if state.cluster(&self.cluster).is_ok_and(|it| it.is_paused_for(PauseReason::MayExist)) =>
            {
                Some(PauseReason::MayExist.cause())
            }
            PermitKind::Init if !node.steps.is_empty() || node.failure.is_some() || !node.preflight_passed => {
                Some(msg::not_ready_for_init())
            }
            PermitKind::Init | PermitKind::ControlPlane => None,
            PermitKind::EtcdJoin => {
                let step = node.current_step().filter(|step| step.state == JobState::Waiting);
                let at_etcd = step.is_some_and(|step| step.kind.permit() == Some(PermitKind::EtcdJoin));
                (!at_etcd).then(msg::not_waiting_for_etcd)
            }
        }
    }
}

/// Returns the addresses on which the node's etcd would listen. They are stored in the permit in
/// case the node is removed.
fn etcd_addresses(state: &State, cluster: &ClusterId, node: &Node) -> Vec<String> {
    let addresses = state.clusters.get(cluster).map(|cluster| etcd::addresses(cluster, node)).unwrap_or_default();
    addresses.into_iter().take(limits::ETCD_ADDRESSES_MAX).collect()
}
