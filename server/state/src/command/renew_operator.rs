use serde::{Deserialize, Serialize};

use crate::{
    Digest, Reason, Refusal, State,
    state::{Change, Context},
};

/// Authorises and audits the renewal of a user's certificate. A voter signs only after this command
/// is committed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RenewOperator {
    /// The user's name.
    pub name: String,
    /// The SHA-256 of the SPKI of the key to certify.
    pub key: Digest,
}

impl RenewOperator {
    pub(super) fn apply(self, state: &mut State, _: Context) -> Result<(), Refusal> {
        let Self { name, key } = self;
        if state.role_of_operator(&name, &key).is_none() {
            let problem = "is not this user's registered key; to register another key, run `muster operator add`";
            return Err(Refusal::invalid("key", problem));
        }
        state.event(
            false,
            Reason::OperatorRenewed,
            format!("the certificate of user {name} was renewed for key {key}"),
            None,
            None,
        );
        state.changes.push(Change::Fleet);
        Ok(())
    }
}
