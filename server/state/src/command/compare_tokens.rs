use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::{
    ClusterId, NodeId, Reason, Refusal, State, TokenId, limits,
    message::msg,
    record::{BootstrapToken, BootstrapTokenState, TokenDifference},
    state::{Change, Context},
};

/// Records drift between a cluster's bootstrap token Secrets and Muster's records. Only new
/// differences cause an event. A difference that is inconsistent with the token's current state is
/// ignored.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CompareTokens {
    /// The cluster.
    pub cluster: ClusterId,
    /// The difference for each token, or `None` if its Secret matches the record.
    pub tokens: BTreeMap<TokenId, Option<TokenDifference>>,
}

impl CompareTokens {
    pub(super) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        state.cluster(&self.cluster)?;
        if self.tokens.len() > limits::COMMAND_TOKENS_MAX {
            return Err(Refusal::full(msg::tokens_per_command(), limits::COMMAND_TOKENS_MAX));
        }
        for (id, differs) in self.tokens {
            let Some(token) = state.bootstrap_tokens.get_mut(&id).filter(|token| token.cluster == self.cluster) else {
                continue;
            };
            if token.differs == differs || !is_possible(token, differs, context.now_ms) {
                continue;
            }
            // A left-over Secret has just been deleted, so it no longer differs.
            token.differs = differs.filter(|differs| *differs != TokenDifference::LeftOver);
            let owner = token.purpose.node().cloned();
            let (reason, text) = match differs {
                Some(differs) => (Reason::TokenDrifted, differs.description()),
                None => (Reason::TokenInSync, msg::token_secret_matches()),
            };
            let text = msg::bootstrap_token_status(&id, &text);
            state.event(differs.is_some(), reason, text, Some(self.cluster.clone()), owner.clone());
            discard_unusable_token(state, owner.as_ref(), &id, context);
        }
        state.changes.push(Change::Other);
        state.refresh_cluster(&self.cluster);
        Ok(())
    }
}

/// Checks whether a difference is possible in the token's current state.
fn is_possible(token: &BootstrapToken, differs: Option<TokenDifference>, now_ms: u64) -> bool {
    match differs {
        None => token.state == BootstrapTokenState::Present,
        Some(TokenDifference::Missing) => token.is_live(now_ms),
        Some(TokenDifference::Foreign) => token.state == BootstrapTokenState::Minted || token.is_live(now_ms),
        Some(TokenDifference::Unsigned | TokenDifference::Unreadable) => token.state == BootstrapTokenState::Minted,
        Some(TokenDifference::LeftOver) => token.state == BootstrapTokenState::Deleted,
    }
}

/// Discards an unusable token if its node has not been instructed to join with it, so that the node
/// gets a new one. A node that was already instructed must continue with its token.
fn discard_unusable_token(state: &mut State, node: Option<&NodeId>, id: &TokenId, context: Context) {
    let waits = node.and_then(|id| state.nodes.get(id)).is_some_and(|node| node.steps.is_empty());
    let Some(token) = state.bootstrap_tokens.get_mut(id) else { return };
    let is_useless = match token.differs {
        Some(TokenDifference::Foreign) => waits || token.state == BootstrapTokenState::Minted,
        Some(TokenDifference::Missing) => waits,
        Some(TokenDifference::Unsigned | TokenDifference::Unreadable | TokenDifference::LeftOver) | None => false,
    };
    if is_useless {
        token.state = BootstrapTokenState::Deleted;
        token.differs = None;
        token.deleted_ms = context.now_ms;
    }
}
