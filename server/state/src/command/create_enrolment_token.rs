use serde::{Deserialize, Serialize};

use crate::{
    ClusterId, Digest, NodeName, Reason, Refusal, State, TokenId,
    facts::Selector,
    limits,
    message::msg,
    record::EnrolmentToken,
    state::{Change, Context},
};

/// Registers an enrolment token by its public key. The token's secret never leaves the user's CLI.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CreateEnrolmentToken {
    /// The token's public ID.
    pub id: TokenId,
    /// The SHA-256 of the token's public key.
    pub key_sha256: Digest,
    /// The cluster that the token enrols machines into.
    pub cluster: ClusterId,
    /// The pool. May be empty if `node_name` determines it or the cluster has only one pool.
    pub pool: String,
    /// The node name that the token is bound to, if any.
    pub node_name: Option<NodeName>,
    /// The selector that a machine must match to use the token.
    pub selector: Selector,
    /// The token's lifetime, in milliseconds.
    pub ttl_ms: u64,
    /// The number of machines that the token admits. A token that is bound to a node uses one each
    /// time that machine enrols again after losing its keys.
    pub uses: u32,
}

impl CreateEnrolmentToken {
    pub(super) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        let cluster = state.cluster(&self.cluster)?;
        let named = self.node_name.as_ref().and_then(|name| cluster.spec.named_node(name));
        let pool = match (&self.pool, named) {
            (pool, Some((of_name, _))) if pool.is_empty() || *pool == of_name.name => of_name.name.clone(),
            (pool, Some((of_name, node))) => {
                let problem = msg::node_in_other_pool(&node.name, &of_name.name, &pool);
                return Err(Refusal::invalid("pool", problem));
            }
            (pool, None) if pool.is_empty() && cluster.spec.pools.len() == 1 => cluster.spec.pools[0].name.clone(),
            (pool, None) if pool.is_empty() => {
                return Err(Refusal::invalid("pool", msg::token_pool_required()));
            }
            (pool, None) => pool.clone(),
        };
        let Some(role) = cluster.spec.pool(&pool).map(|pool| pool.role) else {
            return Err(Refusal::not_found("pool", pool));
        };
        if let Some(name) = &self.node_name {
            cluster
                .spec
                .check_name_for(role, name)
                .map_err(|_| Refusal::invalid("node_name", msg::api_server_name(name)))?;
        }
        if self.uses == 0 {
            return Err(Refusal::invalid("uses", msg::at_least_one()));
        }
        if self.uses > limits::TOKEN_USES_MAX {
            return Err(Refusal::invalid("uses", msg::at_most(&limits::TOKEN_USES_MAX)));
        }
        // All kinds of tokens share one namespace, because `muster token revoke` takes any kind.
        if state.is_token_id_taken(&self.id) {
            return Err(Refusal::Exists { kind: "token".into(), name: self.id.to_string() });
        }
        if state.enrolment_tokens.len() >= limits::ENROLMENT_TOKENS_MAX {
            return Err(Refusal::full(msg::enrolment_tokens(), limits::ENROLMENT_TOKENS_MAX));
        }
        self.insert(pool, state, context);
        Ok(())
    }

    /// Stores the token. The caller must have validated the command.
    pub(crate) fn insert(self, pool: String, state: &mut State, context: Context) {
        let whom = self.node_name.as_ref().map_or_else(|| msg::pool(&pool), |name| msg::node(&name));
        state.event(
            false,
            Reason::TokenCreated,
            msg::enrolment_token_created(&self.id, &whom),
            Some(self.cluster.clone()),
            None,
        );
        let token = EnrolmentToken {
            id: self.id.clone(),
            key_sha256: self.key_sha256,
            cluster: self.cluster,
            pool,
            node_name: self.node_name,
            selector: self.selector,
            created_ms: context.now_ms,
            expires_ms: context.now_ms.saturating_add(self.ttl_ms),
            uses: self.uses,
            used_by: Vec::new(),
            revoked_ms: None,
            misuses: 0,
        };
        state.enrolment_tokens.insert(self.id, token);
        state.changes.push(Change::Other);
    }
}
