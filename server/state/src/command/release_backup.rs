use serde::{Deserialize, Serialize};

use crate::{Digest, Reason, Refusal, State, state::Context};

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
            return Err(Refusal::Fleet("there is no fleet to back up yet".into()));
        }
        let text =
            format!("a full backup, sealed to key {}, was released to {} by {}", self.key, self.caller, self.server);
        state.event(true, Reason::BackupReleased, text, None, None);
        Ok(())
    }
}
