use serde::{Deserialize, Serialize};

use crate::{
    Digest, Reason, Refusal, State,
    message::msg,
    record::ServerStanding,
    state::{Change, Context},
};

/// Approves a pending server as a learner, if its key matches the fingerprint that the user
/// verified.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ApproveServer {
    /// The ID of the server.
    pub server: u64,
    /// The key fingerprint that the user verified.
    pub fingerprint: Digest,
}

impl ApproveServer {
    pub(super) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        let server = state.server(self.server)?;
        if server.key != self.fingerprint {
            return Err(Refusal::FingerprintDiffers { server: self.server });
        }
        match server.standing {
            ServerStanding::Removed { .. } => return Err(Refusal::ServerRemoved(self.server)),
            ServerStanding::Learner | ServerStanding::Voter => return Ok(()),
            ServerStanding::Pending => {}
        }
        state.set_standing(self.server, ServerStanding::Learner, context);
        let text = msg::server_approved(&self.server, &self.fingerprint);
        state.server_event(false, Reason::ServerApproved, text, self.server);
        state.changes.push(Change::Server(self.server));
        Ok(())
    }
}
