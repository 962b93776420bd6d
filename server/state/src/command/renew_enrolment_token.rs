use serde::{Deserialize, Serialize};

use crate::{
    Refusal, State, TokenId,
    message::msg,
    record::TokenStatus,
    state::{Change, Context},
};

/// Extends an enrolment token that is not spent or revoked. Replies with its new expiry, in Unix
/// milliseconds.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RenewEnrolmentToken {
    /// The token's public ID.
    pub id: TokenId,
    /// The new lifetime in milliseconds, counted from now.
    pub ttl_ms: u64,
}

impl RenewEnrolmentToken {
    pub(super) fn apply(self, state: &mut State, context: Context) -> Result<u64, Refusal> {
        let Some(token) = state.enrolment_tokens.get_mut(&self.id) else {
            return Err(Refusal::not_found(msg::kind_enrolment_token(), self.id));
        };
        match token.approval_status(context.now_ms) {
            TokenStatus::Revoked => return Err(Refusal::TokenRevoked(self.id)),
            TokenStatus::Spent => return Err(Refusal::TokenSpent(self.id)),
            TokenStatus::Live | TokenStatus::Expired => {}
        }
        token.expires_ms = context.now_ms.saturating_add(self.ttl_ms);
        let expires_ms = token.expires_ms;
        state.changes.push(Change::Other);
        Ok(expires_ms)
    }
}
