use serde::{Deserialize, Serialize};

use crate::{
    Digest, Reason, Refusal, State, TokenId, limits,
    message::msg,
    record::TokenStatus,
    state::{Change, Context},
};

/// Emits a warning after an enrolment was rejected because its token is spent, revoked or expired,
/// which suggests that someone else holds the token.
///
/// The rejecting server proposes this, because a rejected command leaves no record. No node is
/// locked: someone who finds an old token must not be able to stop a healthy node with it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RecordTokenMisuse {
    /// The ID of the token.
    pub token: TokenId,
    /// The SHA-256 of the token's public key, as proved by the client. Only real holders of the
    /// token can trigger the warning.
    pub key_sha256: Digest,
    /// The fingerprint of the identity key that was presented with the token.
    pub key: Digest,
    /// The source address of the request.
    pub from: String,
}

impl RecordTokenMisuse {
    pub(super) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        if state.server_tokens.contains_key(&self.token) {
            return self.apply_to_server_token(state, context);
        }
        let Some(token) = state.enrolment_tokens.get(&self.token).filter(|token| token.key_sha256 == self.key_sha256)
        else {
            return Err(Refusal::TokenUnknown);
        };
        if token.approval_status(context.now_ms) == TokenStatus::Live {
            return Err(Refusal::invalid("token", msg::token_still_valid()));
        }
        let (cluster, winner) = (token.cluster.clone(), token.used_by.last().cloned());
        let Some(token) = state.enrolment_tokens.get_mut(&self.token) else { return Err(Refusal::TokenUnknown) };
        token.misuses = token.misuses.saturating_add(1);
        if token.misuses <= limits::MISUSE_EVENTS_MAX {
            let from = limits::clip_to(&self.from, limits::CLAIM_MAX);
            let text = msg::token_misused(&self.key, &from, &self.token);
            state.event(true, Reason::TokenMisused, text, Some(cluster), winner);
        }
        state.changes.push(Change::Other);
        Ok(())
    }

    fn apply_to_server_token(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        let token = state.server_tokens.get_mut(&self.token).filter(|token| token.key_sha256 == self.key_sha256);
        let Some(token) = token else { return Err(Refusal::ServerTokenUnknown) };
        if token.is_live(context.now_ms) {
            return Err(Refusal::invalid("token", msg::token_still_valid()));
        }
        token.misuses = token.misuses.saturating_add(1);
        let is_told = token.misuses <= limits::MISUSE_EVENTS_MAX;
        let winner = token.used_by.map(|server| msg::used_by_server(&server));
        if is_told {
            let from = limits::clip_to(&self.from, limits::CLAIM_MAX);
            let text = msg::server_token_misused(&self.key, &from, &self.token, &winner);
            state.event(true, Reason::TokenMisused, text, None, None);
        }
        state.changes.push(Change::Other);
        Ok(())
    }
}
