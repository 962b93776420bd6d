use serde::{Deserialize, Serialize};

use crate::{
    Digest, Reason, Refusal, State, TokenId, limits,
    message::msg,
    record::ServerToken,
    state::{Change, Context},
};

/// Registers a token, by its public key, with which one server can request to join. The token's
/// secret never leaves the user's CLI. The token alone grants no access: a user must still approve
/// the server.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CreateServerToken {
    /// The token's public ID.
    pub id: TokenId,
    /// The SHA-256 of the token's public key.
    pub key_sha256: Digest,
    /// The token's lifetime, in milliseconds.
    pub ttl_ms: u64,
}

impl CreateServerToken {
    pub(super) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        if self.ttl_ms == 0 {
            return Err(Refusal::invalid("ttl", msg::greater_than_zero()));
        }
        // All kinds of tokens share one namespace, because `muster token revoke` takes any kind.
        if state.is_token_id_taken(&self.id) {
            return Err(Refusal::Exists { kind: "token".into(), name: self.id.to_string() });
        }
        if state.server_tokens.len() >= limits::SERVER_TOKENS_MAX {
            return Err(Refusal::full(msg::server_tokens(), limits::SERVER_TOKENS_MAX));
        }
        let token = ServerToken {
            id: self.id.clone(),
            key_sha256: self.key_sha256,
            created_ms: context.now_ms,
            expires_ms: context.now_ms.saturating_add(self.ttl_ms),
            used_by: None,
            misuses: 0,
        };
        state.event(false, Reason::ServerTokenCreated, msg::server_token_created(&self.id), None, None);
        state.server_tokens.insert(self.id, token);
        state.changes.push(Change::Other);
        Ok(())
    }
}
