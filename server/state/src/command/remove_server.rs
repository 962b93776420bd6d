use serde::{Deserialize, Serialize};

use super::record_disconnection::forget_streams;
use crate::{
    Bytes, Reason, Refusal, State, limits,
    message::{Message, msg},
    record::{ServerStatus, host_user},
    state::{Change, Context},
};

/// Permanently removes a server from the fleet, or rejects a pending one. The leader then removes
/// it from the Raft group, and starts a new epoch if the server had the current data key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RemoveServer {
    /// The ID of the server.
    pub server: u64,
    /// Whether to remove the server even if the remaining voters may not form a quorum.
    pub force: bool,
    /// The reason, which is recorded in an event.
    pub reason: String,
}

impl RemoveServer {
    pub(super) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        let (id, forced) = (self.server, self.force);
        let before = state.server(id)?.approval_status;
        if before == (ServerStatus::Removed { forced }) || before == (ServerStatus::Removed { forced: true }) {
            return Ok(());
        }
        if before == ServerStatus::Voter {
            check_key_holder_remains(state, id)?;
        }
        let reason = Message::user_reason_or(&self.reason, msg::by_user());
        let what = match before {
            ServerStatus::Pending => msg::was_rejected(),
            ServerStatus::Removed { .. } => msg::was_force_removed(),
            ServerStatus::Learner | ServerStatus::Voter => msg::was_removed(),
        };
        state.server_event(true, Reason::ServerRemoved, msg::server_removal(&id, &what, &reason), id);
        state.set_approval_status(id, ServerStatus::Removed { forced }, context);
        if let Some(server) = state.servers.get_mut(&id) {
            // Only a tombstone remains: the server's ID, its key, and the last data key epoch that
            // it had.
            server.csr = Bytes::default();
            server.certificate = None;
        }
        let copies = state.fleet.iter_mut().flat_map(|fleet| fleet.epochs.values_mut());
        copies.for_each(|copies| drop(copies.remove(&id)));
        forget_streams(state, id, u64::MAX, context);
        revoke_host_user(state, id, context);
        prune_tombstones(state, id);
        state.changes.push(Change::Server(id));
        Ok(())
    }
}

/// Revokes the user of the server's host, which existed only because the server was a voter.
fn revoke_host_user(state: &mut State, id: u64, context: Context) {
    let name = host_user(id);
    if state.is_last_administrator(&name) {
        let text = msg::last_administrator_kept(&name);
        state.server_event(true, Reason::LastAdminRetained, text, id);
    } else {
        state.revoke_user(&name, context);
    }
}

/// Checks that another voter remains that can decrypt every secret. Even `force` cannot remove the
/// last one, because that would destroy the fleet.
fn check_key_holder_remains(state: &State, id: u64) -> Result<(), Refusal> {
    let mut others =
        state.servers_with_approval_status(ServerStatus::Voter).filter(|server| server.id != id).peekable();
    let problem = if others.peek().is_none() {
        msg::only_voter()
    } else if others.all(|server| !state.holds_data_keys(server.id)) {
        msg::only_data_key_holder()
    } else {
        return Ok(());
    };
    Err(Refusal::ServerStatus { server: id, problem })
}

/// Prunes the oldest tombstones of removed servers if there are too many. Always keeps `newest`.
fn prune_tombstones(state: &mut State, newest: u64) {
    let mut removed: Vec<(u64, u64)> = state
        .servers
        .values()
        .filter(|server| server.approval_status.is_removed() && server.id != newest)
        .map(|server| (server.since_ms, server.id))
        .collect();
    removed.sort_unstable();
    let too_many = (removed.len() + 1).saturating_sub(limits::REMOVED_SERVERS_KEPT);
    for (_, id) in removed.into_iter().take(too_many) {
        state.servers.remove(&id);
    }
}
