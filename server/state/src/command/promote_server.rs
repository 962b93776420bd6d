use serde::{Deserialize, Serialize};

use crate::{
    Reason, Refusal, State, limits,
    message::msg,
    record::ServerStatus,
    state::{Change, Context},
};

/// Marks a learner for promotion. The leader gives it the data keys and makes it a voter once it
/// has kept up with the log for a while.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PromoteServer {
    /// The ID of the server.
    pub server: u64,
}

impl PromoteServer {
    pub(super) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        let id = self.server;
        match state.server(id)?.approval_status {
            ServerStatus::Removed { .. } => return Err(Refusal::ServerRemoved(id)),
            ServerStatus::Pending => return Err(Refusal::not_approved(id)),
            ServerStatus::Voter => return Ok(()),
            ServerStatus::Learner => {}
        }
        if state.servers_with_approval_status(ServerStatus::Voter).count() >= limits::VOTERS_MAX {
            return Err(Refusal::full("voters", limits::VOTERS_MAX));
        }
        state.set_approval_status(id, ServerStatus::Voter, context);
        let text = msg::server_promoted(&id);
        state.server_event(false, Reason::ServerPromoted, text, id);
        state.changes.push(Change::Server(id));
        Ok(())
    }
}
