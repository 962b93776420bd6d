use serde::{Deserialize, Serialize};

use crate::{
    ClusterId, NodeId, NodeName, Refusal, State, TokenId, limits,
    message::msg,
    record::{BootstrapToken, BootstrapTokenState, Purpose, SealedSecret},
    state::{Change, Context},
};

/// Records a bootstrap token that the proposer generated. Each node, and each node name of a join
/// command, has at most one live token.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct MintBootstrapToken {
    /// The token's public ID.
    pub id: TokenId,
    /// The cluster that the token belongs to.
    pub cluster: ClusterId,
    /// The node or join command that the token is for.
    pub purpose: Purpose,
    /// The token's secret, sealed.
    pub secret: SealedSecret,
    /// The token's lifetime in milliseconds, counted from when its Secret is created.
    pub ttl_ms: u64,
}

impl MintBootstrapToken {
    pub(super) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        state.cluster(&self.cluster)?;
        state.check_sealed([&self.secret])?;
        if state.bootstrap_tokens.contains_key(&self.id) || state.enrolment_tokens.contains_key(&self.id) {
            return Err(Refusal::Exists { kind: msg::kind_bootstrap_token(), name: self.id.to_string() });
        }
        if state.bootstrap_tokens.len() >= limits::BOOTSTRAP_TOKENS_MAX {
            return Err(Refusal::full(msg::bootstrap_tokens(), limits::BOOTSTRAP_TOKENS_MAX));
        }
        if let Purpose::Node(id) = &self.purpose {
            self.check_node(state, id)?;
            if let Some(node) = state.nodes.get_mut(id) {
                node.bootstrap_token = Some(self.id.clone());
            }
            state.changes.push(Change::Node(id.clone()));
        }
        if let Some((name, role)) = self.purpose.join_command_name().zip(self.purpose.join_command_role()) {
            let spec = &state.cluster(&self.cluster)?.spec;
            spec.check_name_for(role, name).map_err(|_| Refusal::invalid("node_name", msg::api_server_name(name)))?;
            let holder = state.node_named(&self.cluster, name);
            if let Some(holder) = holder {
                return Err(Refusal::NameTaken { name: name.clone(), holder: holder.id.to_string() });
            }
            revoke_join_commands_for(state, &self.cluster, name);
            state.give_name(&self.cluster, name);
        }
        let token = BootstrapToken {
            id: self.id.clone(),
            cluster: self.cluster,
            purpose: self.purpose,
            secret: self.secret,
            created_ms: context.now_ms,
            ttl_ms: self.ttl_ms,
            expires_ms: context.now_ms.saturating_add(self.ttl_ms),
            state: BootstrapTokenState::Minted,
            differs: None,
            deleted_ms: 0,
            renewal_ms: 0,
            kubelet_certificates: None,
            requests: Vec::new(),
        };
        state.bootstrap_tokens.insert(self.id, token);
        state.changes.push(Change::Other);
        Ok(())
    }

    /// Checks that the node is waiting for a token of this cluster and does not have one yet.
    fn check_node(&self, state: &State, id: &NodeId) -> Result<(), Refusal> {
        let node = state.node(id)?;
        let is_there = node.placement().is_some_and(|place| place.cluster == self.cluster);
        let has_one = state.next_attempt_token(node).is_some();
        if !is_there || has_one || !node.steps.is_empty() || node.locked.is_some() || !node.has_verified_key() {
            let problem = msg::bootstrap_token_not_needed();
            return Err(Refusal::WrongPhase { phase: node.phase, problem });
        }
        Ok(())
    }
}

/// Revokes earlier join commands for the node name, because two tokens would let two machines get
/// certificates for it.
fn revoke_join_commands_for(state: &mut State, cluster: &ClusterId, name: &NodeName) {
    let earlier = state.bootstrap_tokens.values().filter(|token| {
        token.cluster == *cluster && token.purpose.join_command_name() == Some(name) && token.state.is_wanted()
    });
    let earlier: Vec<TokenId> = earlier.map(|token| token.id.clone()).collect();
    earlier.iter().for_each(|id| state.revoke_bootstrap_token(id));
}
