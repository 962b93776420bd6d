use serde::{Deserialize, Serialize};

use crate::{
    Reason, Refusal, State,
    message::msg,
    state::{Change, Context},
    version::{Upgrade, Version},
};

/// Activates the newest state version that all servers support, after which no server can be
/// downgraded. Replies with the active version.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct FinishServerUpgrade {}

impl FinishServerUpgrade {
    pub(super) fn apply(self, state: &mut State, _: Context) -> Result<Version, Refusal> {
        match state.upgrade() {
            Upgrade::None => {}
            Upgrade::Waits(servers) => return Err(Refusal::UpgradeBlocked(servers)),
            Upgrade::Ready(version) => {
                state.version = version;
                let text = msg::state_version_activated(&version);
                state.event(false, Reason::ServerUpgradeFinished, text, None, None);
                state.changes.push(Change::Fleet);
            }
        }
        Ok(state.version)
    }
}
