use serde::{Deserialize, Serialize};

use crate::{
    ClusterId, Refusal, State, TokenId, limits,
    message::msg,
    record::{BootstrapToken, BootstrapTokenState},
    state::{Change, Context},
};

/// Records a lifecycle step of bootstrap tokens in a cluster. The leader commits this before it
/// creates a Secret, after it creates one, and after it deletes one. Tokens that have since moved
/// to another state are skipped.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AdvanceTokens {
    /// The cluster.
    pub cluster: ClusterId,
    /// The public IDs of the bootstrap tokens.
    pub tokens: Vec<TokenId>,
    /// The step that the tokens have reached.
    pub to: TokenStep,
}

/// A step in the lifecycle of a bootstrap token's Secret.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum TokenStep {
    /// The Secret is about to be created, and the token's lifetime starts.
    Offered,
    /// The Secret was created.
    Present,
    /// The Secret was deleted.
    Deleted,
    /// The Secret's expiry is about to be extended.
    Renewing,
    /// The Secret's expiry was extended.
    Renewed,
}

impl AdvanceTokens {
    pub(super) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        state.cluster(&self.cluster)?;
        if self.tokens.len() > limits::COMMAND_TOKENS_MAX {
            return Err(Refusal::full(msg::tokens_per_command(), limits::COMMAND_TOKENS_MAX));
        }
        let of_cluster =
            |id: &TokenId| state.bootstrap_tokens.get(id).is_some_and(|token| token.cluster == self.cluster);
        let tokens: Vec<TokenId> = self.tokens.into_iter().filter(of_cluster).collect();
        match self.to {
            TokenStep::Offered => {
                for id in &tokens {
                    let token = state.bootstrap_tokens.get_mut(id);
                    if let Some(token) = token.filter(|token| token.state == BootstrapTokenState::Minted) {
                        token.expires_ms = context.now_ms.saturating_add(token.ttl_ms);
                    }
                }
            }
            TokenStep::Renewing => {
                update_each(state, &tokens, |token| token.begin_renewal(context.now_ms));
            }
            TokenStep::Renewed => update_each(state, &tokens, BootstrapToken::end_renewal),
            // A token that was revoked meanwhile stays revoked; its deletion follows.
            TokenStep::Present => update_each(state, &tokens, |token| {
                if token.state == BootstrapTokenState::Minted {
                    (token.state, token.differs) = (BootstrapTokenState::Present, None);
                }
            }),
            TokenStep::Deleted => update_each(state, &tokens, |token| {
                if token.state == BootstrapTokenState::Ending {
                    (token.state, token.differs, token.deleted_ms) =
                        (BootstrapTokenState::Deleted, None, context.now_ms);
                }
            }),
        }
        state.changes.push(Change::Other);
        state.refresh_cluster(&self.cluster);
        Ok(())
    }
}

fn update_each(state: &mut State, tokens: &[TokenId], change: impl Fn(&mut BootstrapToken)) {
    for id in tokens {
        state.bootstrap_tokens.get_mut(id).into_iter().for_each(&change);
    }
}
