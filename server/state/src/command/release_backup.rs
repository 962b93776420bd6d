use serde::{Deserialize, Serialize};

use crate::{Digest, Reason, Refusal, State, state::Context};

/// Authorises sending all of the fleet's data, keys included, to an operator, sealed to the key of
/// one backup. A voter builds the backup only after this has committed. It is also the audit
/// record.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ReleaseBackup {
    /// SHA-256 of the public key that the backup is sealed to.
    pub key: Digest,
    /// SPIFFE id of the operator.
    pub caller: String,
    /// SPIFFE id of the server that sends it.
    pub server: String,
}

impl ReleaseBackup {
    pub(super) fn apply(self, state: &mut State, _: Context) -> Result<(), Refusal> {
        if state.fleet.is_none() {
            return Err(Refusal::Fleet("there is no fleet to back up yet".into()));
        }
        let text =
            format!("a backup of everything, sealed to key {}, goes to {} by {}", self.key, self.caller, self.server);
        state.event(true, Reason::BackupReleased, text, None, None);
        Ok(())
    }
}
