use serde::{Deserialize, Serialize};

use crate::{Digest, Reason, Refusal, State, message::msg, state::Context};

/// Authorises and audits sending a backup of all the fleet's data, including its keys, to a user. A
/// voter builds the backup only after this command is committed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ReleaseBackup {
    /// The SHA-256 of the age recipient that the backup is encrypted to.
    pub key: Digest,
    /// The SPIFFE ID of the user.
    pub caller: String,
    /// The SPIFFE ID of the server that sends the backup.
    pub server: String,
}

impl ReleaseBackup {
    pub(super) fn apply(self, state: &mut State, _: Context) -> Result<(), Refusal> {
        if state.fleet.is_none() {
            return Err(Refusal::Fleet(msg::no_fleet_to_back_up()));
        }
        let text = msg::backup_exported(&self.key, &self.caller, &self.server);
        state.event(true, Reason::BackupExported, text, None, None);
        Ok(())
    }
}
