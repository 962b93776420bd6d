use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::{
    NodeId, Reason, Refusal, State, TokenId,
    conflict::NewWork,
    message::{Message, msg},
    record::{Job, JobKind, Labelling, LockKind, Node, Placement, Purpose, Role},
    state::Context,
};

/// Starts a node's next join attempt with the given steps. Replies with the attempt number.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Instruct {
    /// The node.
    pub node: NodeId,
    /// The steps of the join attempt, in order.
    pub steps: Vec<JobKind>,
    /// The bootstrap token that was created for the node. `None` for the first control-plane node.
    pub token: Option<TokenId>,
    /// Whether a voter issues the kubelet's client certificate before the join.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub certify_kubelet: bool,
}

impl Instruct {
    pub(crate) fn apply(self, state: &mut State, context: Context) -> Result<u32, Refusal> {
        let node = state.node(&self.node)?;
        node.check_unlocked()?;
        self.problem(state, node, context)
            .map_or(Ok(()), |problem| Err(Refusal::WrongPhase { phase: node.phase, problem }))?;
        // A token created before the node was chosen as the first control plane is no longer
        // needed.
        let idle = node.bootstrap_token.clone().filter(|token| self.token.as_ref() != Some(token));
        let labelling = node.placement().and_then(|place| state.clusters.get(&place.cluster)?.labelling_of(node));
        let labelling = labelling.map(Labelling::at_registration).unwrap_or_default();
        if let Some(token) = self.token.as_ref().and_then(|id| state.bootstrap_tokens.get_mut(id)) {
            token.kubelet_certificates = self.certify_kubelet.then_some(0);
        }
        let Some(node) = state.nodes.get_mut(&self.node) else { return Err(Refusal::not_found("node", self.node)) };
        // A kubelet whose Node already exists does not change the Node's labels and taints.
        if !node.is_returning() || node.attempt == 0 {
            node.labelling = labelling;
        }
        node.attempt += 1;
        node.steps = Job::steps(&self.node, &self.steps, context.now_ms);
        node.bootstrap_token = self.token;
        node.observation = None;
        let attempt = node.attempt;
        let begins = node.placement().filter(|place| place.role == Role::ControlPlane && attempt == 1);
        let begins_in = begins.map(|place| place.cluster.clone());
        idle.iter().for_each(|token| state.revoke_bootstrap_token(token));
        state.node_event(false, Reason::JoinStarted, msg::attempt_started(&attempt), &self.node);
        state.refresh_node(&self.node);
        // Waiting nodes may still show the message that no control plane is left, so refresh them.
        begins_in.iter().for_each(|cluster| state.refresh_cluster(cluster));
        Ok(attempt)
    }

    /// Returns why the node cannot start a join attempt now, or `None` if it can.
    fn problem(&self, state: &State, node: &Node, context: Context) -> Option<Message> {
        let Some(place) = node.placement() else { return Some(msg::node_not_approved()) };
        if !node.steps.is_empty() || node.failure.is_some() || !node.preflight_passed || !node.has_verified_key() {
            return Some(msg::not_ready_to_join());
        }
        if node.has_name_conflict() {
            return Some(msg::name_has_ready_node());
        }
        if let Some(why) = state.join_blocker(node) {
            return Some(why);
        }
        if !self.fits_role(place.role) {
            return Some(msg::steps_do_not_match_role());
        }
        let Some(cluster) = state.clusters.get(&place.cluster) else { return Some(msg::cluster_gone()) };
        if let Some(why) = NewWork::Join.why_held(cluster, Some(node)) {
            return Some(why);
        }
        if place.role == Role::ControlPlane && !cluster.workers_only.is_empty() {
            return Some(msg::workers_only(&cluster.workers_only));
        }
        if self.steps.contains(&JobKind::Init) {
            let lock = cluster.lock(LockKind::Init);
            let holds = lock.holder.as_ref() == Some(&node.id) && lock.attempt == node.attempt + 1;
            return if cluster.initialised || !holds {
                Some(msg::init_lock_not_held())
            } else if cluster.is_paused_for(crate::PauseReason::MayExist) {
                Some(crate::PauseReason::MayExist.cause())
            } else if self.token.is_some() {
                Some(msg::init_with_bootstrap_token())
            } else {
                None
            };
        }
        let fits = cluster.initialised && self.has_token(state, node, place, context);
        (!fits).then(msg::bootstrap_token_not_in_cluster)
    }

    fn has_token(&self, state: &State, node: &Node, place: &Placement, context: Context) -> bool {
        let token = self.token.as_ref().filter(|token| node.bootstrap_token.as_ref() == Some(token));
        token.and_then(|id| state.bootstrap_tokens.get(id)).is_some_and(|token| {
            token.is_live(context.now_ms)
                && token.cluster == place.cluster
                && token.purpose == Purpose::Node(node.id.clone())
        })
    }

    /// Checks whether the steps form a complete join for the role, and have unique IDs.
    fn fits_role(&self, role: Role) -> bool {
        let for_role = |kind: &JobKind| {
            let is_for_any = matches!(kind, JobKind::WaitReady | JobKind::Reset);
            kind.is_step()
                && *kind != JobKind::Restore
                && (is_for_any || (*kind == JobKind::JoinWorker) == (role == Role::Worker))
        };
        let ids: BTreeSet<&str> = self.steps.iter().map(|kind| kind.step_id()).collect();
        self.steps.iter().all(for_role)
            && ids.len() == self.steps.len()
            && self.steps.iter().any(|kind| kind.ends_join())
    }
}
