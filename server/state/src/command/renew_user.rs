use serde::{Deserialize, Serialize};

use crate::{
    Digest, Reason, Refusal, State,
    message::msg,
    state::{Change, Context},
};

/// Authorises and audits the renewal of a user's certificate. A voter signs only after this command
/// is committed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RenewUser {
    /// The user's name.
    pub name: String,
    /// The SHA-256 of the SPKI of the key to certify.
    pub key: Digest,
}

impl RenewUser {
    pub(super) fn apply(self, state: &mut State, _: Context) -> Result<(), Refusal> {
        let Self { name, key } = self;
        if state.role_of_user(&name, &key).is_none() {
            let problem = msg::user_key_mismatch();
            return Err(Refusal::invalid("key", problem));
        }
        state.event(false, Reason::UserRenewed, msg::user_renewed(&name, &key), None, None);
        state.changes.push(Change::Fleet);
        Ok(())
    }
}
