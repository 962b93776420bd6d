use serde::{Deserialize, Serialize};

use crate::{
    Reason, Refusal, State, TokenId,
    message::msg,
    record::BootstrapTokenState,
    state::{Change, Context},
};

/// Revokes a token. An enrolment or server token becomes invalid; a bootstrap token is deleted from
/// its cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RevokeToken {
    /// The public ID of a token of any kind.
    pub id: TokenId,
}

impl RevokeToken {
    pub(super) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        if state.server_tokens.remove(&self.id).is_some() {
            // A server token grants no access by itself, so it is simply deleted.
            state.event(false, Reason::TokenRevoked, msg::server_token_revoked(&self.id), None, None);
            state.changes.push(Change::TokenGone(self.id));
            return Ok(());
        }
        let cluster = if let Some(token) = state.enrolment_tokens.get_mut(&self.id) {
            if token.revoked_ms.is_some() {
                return Ok(());
            }
            token.revoked_ms = Some(context.now_ms);
            token.cluster.clone()
        } else if let Some(token) = state.bootstrap_tokens.get(&self.id) {
            let (cluster, now) = (token.cluster.clone(), token.state);
            let was_held = state.end_holds(&self.id);
            match now {
                BootstrapTokenState::Minted | BootstrapTokenState::Present => state.revoke_bootstrap_token(&self.id),
                BootstrapTokenState::Ending | BootstrapTokenState::Deleted if was_held => {}
                BootstrapTokenState::Ending | BootstrapTokenState::Deleted => return Ok(()),
            }
            cluster
        } else {
            return Err(Refusal::not_found("token", self.id));
        };
        state.event(false, Reason::TokenRevoked, msg::token_revoked(&self.id), Some(cluster), None);
        state.changes.push(Change::Other);
        Ok(())
    }
}
