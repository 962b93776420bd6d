//! State machine commands for Muster's servers.

pub(crate) mod record_server;
pub(crate) mod request_server;

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::{
    Bytes, Digest, Reason, Refusal, State, TokenId, limits,
    message::{Message, msg},
    nodes::commands::forget_streams,
    record::{Certificate, Comparison, ServerStatus, ServerToken, host_user},
    state::{Change, Context},
    version::{Upgrade, Version},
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
    pub(crate) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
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

/// Records a voter's hash of the state changes made by one range of Raft log entries. Once a quorum
/// has reported the same hash, any server with a different hash stops, because its state has
/// diverged.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CompareState {
    /// The ID of the reporting voter.
    pub server: u64,
    /// The index of the last entry in the range of Raft log entries that was hashed.
    pub index: u64,
    /// The hash of the state changes made by the range of Raft log entries that ends at `index`.
    pub seen: Digest,
}

impl CompareState {
    pub(crate) fn apply(self, state: &mut State, _: Context) -> Result<(), Refusal> {
        if state.server(self.server)?.approval_status != ServerStatus::Voter {
            let problem = msg::only_voters_report_hashes();
            return Err(Refusal::ServerStatus { server: self.server, problem });
        }
        let oldest = state.comparisons.keys().next().copied();
        let is_full = state.comparisons.len() >= limits::COMPARISONS_KEPT;
        if is_full && oldest.is_some_and(|oldest| self.index < oldest) {
            // This voter is several windows behind. Once it has caught up, it compares itself with
            // the retained windows.
            return Ok(());
        }
        let voters: BTreeSet<u64> =
            state.servers_with_approval_status(ServerStatus::Voter).map(|server| server.id).collect();
        let comparison = state.comparisons.entry(self.index).or_default();
        let before = comparison.clone();
        comparison.seen.insert(self.server, self.seen);
        comparison.decide(&voters);
        let (after, index) = (comparison.clone(), self.index);
        while state.comparisons.len() > limits::COMPARISONS_KEPT {
            state.comparisons.pop_first();
        }
        emit_divergence_events(state, index, &before, &after);
        state.changes.push(Change::StateHash);
        Ok(())
    }
}

/// Emits an event when a server's state hash is first found to differ from the quorum's, or when
/// the voters fail to agree on a hash.
fn emit_divergence_events(state: &mut State, index: u64, before: &Comparison, after: &Comparison) {
    if after.disputed && !before.disputed {
        let text = msg::states_disputed(&index);
        state.event(true, Reason::StateDiverged, text, None, None);
    }
    let wrong = |comparison: &Comparison, server: &u64| {
        comparison.seen.get(server).is_some_and(|seen| comparison.contradicts(seen))
    };
    for server in after.seen.keys().filter(|server| wrong(after, server) && !wrong(before, server)) {
        let text = msg::server_diverged(&server, &index);
        state.server_event(true, Reason::StateDiverged, text, *server);
    }
}

/// Registers the public key of a token with which one server can request to join. The token's
/// secret never leaves the user's CLI. The token alone grants no access: a user must still approve
/// the server.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CreateServerToken {
    /// The token's public ID.
    pub id: TokenId,
    /// The SHA-256 of the token's public key.
    pub key_sha256: Digest,
    /// The token's lifetime, in milliseconds.
    pub ttl_ms: u64,
}

impl CreateServerToken {
    pub(crate) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        if self.ttl_ms == 0 {
            return Err(Refusal::invalid("ttl", msg::greater_than_zero()));
        }
        // All kinds of tokens share one namespace, because `muster token revoke` takes any kind.
        if state.is_token_id_taken(&self.id) {
            return Err(Refusal::Exists { kind: "token".into(), name: self.id.to_string() });
        }
        if state.server_tokens.len() >= limits::SERVER_TOKENS_MAX {
            return Err(Refusal::full(msg::server_tokens(), limits::SERVER_TOKENS_MAX));
        }
        let token = ServerToken {
            id: self.id.clone(),
            key_sha256: self.key_sha256,
            created_ms: context.now_ms,
            expires_ms: context.now_ms.saturating_add(self.ttl_ms),
            used_by: None,
            misuses: 0,
        };
        state.event(false, Reason::ServerTokenCreated, msg::server_token_created(&self.id), None, None);
        state.server_tokens.insert(self.id, token);
        state.changes.push(Change::Other);
        Ok(())
    }
}

/// Activates the newest state version that all servers support, after which no server can be
/// downgraded. Replies with the active version.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct FinishServerUpgrade {}

impl FinishServerUpgrade {
    pub(crate) fn apply(self, state: &mut State, _: Context) -> Result<Version, Refusal> {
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

/// Stores the certificate of an approved server, unless an unexpired one is already stored. Replies
/// with the stored certificate, which is the one to send to the server.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct IssueServerCertificate {
    /// The ID of the server.
    pub server: u64,
    /// The digest of the server identity key that the certificate was issued for.
    pub key: Digest,
    /// The signed certificate.
    pub certificate: Certificate,
}

impl IssueServerCertificate {
    pub(crate) fn apply(self, state: &mut State, context: Context) -> Result<Certificate, Refusal> {
        let id = self.server;
        let Some(server) = state.servers.get_mut(&id) else { return Err(Refusal::not_found("server", id)) };
        match server.approval_status {
            ServerStatus::Removed { .. } => return Err(Refusal::ServerRemoved(id)),
            ServerStatus::Pending => return Err(Refusal::not_approved(id)),
            ServerStatus::Learner | ServerStatus::Voter => {}
        }
        if server.key != self.key {
            return Err(Refusal::FingerprintMismatch { server: id });
        }
        server.certificate.take_if(|stored| stored.not_after_ms <= context.now_ms);
        let stored = server.certificate.get_or_insert(self.certificate).clone();
        state.changes.push(Change::Server(id));
        Ok(stored)
    }
}

/// Marks a learner for promotion. The leader gives it the data keys and makes it a voter once it
/// has kept up with the log for a while.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PromoteServer {
    /// The ID of the server.
    pub server: u64,
}

impl PromoteServer {
    pub(crate) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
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

/// Emits a warning that a server's machine was cloned: a second process has appeared with the
/// identity of a running server. Submitted by the server that rejected the clone, or by the cloned
/// server itself.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RecordCopy {
    /// The ID of the server that was cloned.
    pub server: u64,
    /// The `host:port` that the rejected process advertised.
    pub address: String,
}

impl RecordCopy {
    pub(crate) fn apply(self, state: &mut State, _: Context) -> Result<(), Refusal> {
        let Self { server, address } = self;
        state.server(server)?;
        let address = limits::clip_to(&address, limits::CLAIM_MAX);
        let text = msg::server_copy_rejected(&address, &server);
        state.server_event(true, Reason::ServerCopied, text, server);
        state.changes.push(Change::Other);
        Ok(())
    }
}

/// Permanently removes a server from the fleet, or rejects a pending one. The leader then removes
/// it from the Raft group, and rotates the data key if the server had the current one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RemoveServer {
    /// The ID of the server.
    pub server: u64,
    /// Whether to remove the server even if the remaining voters may not form a quorum.
    pub force: bool,
    /// The reason for removing the server, which is recorded in an event.
    pub reason: String,
}

impl RemoveServer {
    pub(crate) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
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

/// Revokes the user account that represents root on the host of server `id`. If that account is the
/// last administrator, keeps it and emits a warning.
fn revoke_host_user(state: &mut State, id: u64, context: Context) {
    let name = host_user(id);
    if state.is_last_administrator(&name) {
        let text = msg::last_administrator_kept(&name);
        state.server_event(true, Reason::LastAdminRetained, text, id);
    } else {
        state.revoke_user(&name, context);
    }
}

/// Checks that a voter other than server `id` holds all data keys. Even a forced removal must pass
/// this check, because the fleet's secrets would otherwise be lost.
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

/// Deletes the oldest records of removed servers if there are too many. Always keeps the record of
/// the server with the ID `newest`.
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

impl State {
    /// Adds an event about a server.
    pub(crate) fn server_event(&mut self, warning: bool, reason: Reason, message: Message, server: u64) {
        self.event(warning, reason, message, None, None);
        if let Some(event) = self.events.back_mut() {
            event.server = Some(server);
        }
    }
}
