use serde::{Deserialize, Serialize};

use crate::{
    Digest, Reason, Refusal, State,
    message::msg,
    record::ServerStatus,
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
            return Err(Refusal::FingerprintMismatch { server: self.server });
        }
        match server.approval_status {
            ServerStatus::Removed { .. } => return Err(Refusal::ServerRemoved(self.server)),
            ServerStatus::Learner | ServerStatus::Voter => return Ok(()),
            ServerStatus::Pending => {}
        }
        state.set_approval_status(self.server, ServerStatus::Learner, context);
        let text = msg::server_approved(&self.server, &self.fingerprint);
        state.server_event(false, Reason::ServerApproved, text, self.server);
        state.changes.push(Change::Server(self.server));
        Ok(())
    }
}
