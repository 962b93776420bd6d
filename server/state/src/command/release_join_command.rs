use serde::{Deserialize, Serialize};

use crate::{
    Reason, Refusal, State, TokenId,
    message::msg,
    record::{BootstrapTokenState, Role},
    state::Context,
};

/// Authorises and audits giving a user a join command with this token and, for control planes, the
/// certificate key. A voter decrypts them only after this command is committed. Downloads of a
/// discovery file with such a token are recorded in the same way.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ReleaseJoinCommand {
    /// The token's public ID.
    pub token: TokenId,
    /// The role that the machine joins with.
    pub role: Role,
    /// The SPIFFE ID of the user, or the address from which the discovery file was downloaded.
    pub caller: String,
}

impl ReleaseJoinCommand {
    pub(super) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        let token = state.bootstrap_tokens.get(&self.token);
        let token = token.filter(|token| {
            token.purpose.join_command_role() == Some(self.role)
                && (token.is_live(context.now_ms) || token.state == BootstrapTokenState::Minted)
        });
        let Some(token) = token else { return Err(Refusal::not_found(msg::kind_join_command_token(), self.token)) };
        let cluster = token.cluster.clone();
        let name = token.purpose.join_command_name().map(|name| msg::for_node(&name)).unwrap_or_default();
        let text = msg::join_command_released(&self.role, &name, &self.token, &self.caller);
        state.event(false, Reason::SecretsReleased, text, Some(cluster), None);
        Ok(())
    }
}
