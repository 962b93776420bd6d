//! Queries about Muster's own servers.

pub(crate) mod commands;
pub(crate) mod messages;
pub mod record;

use std::collections::BTreeSet;

use crate::{
    Digest, Refusal, State, TokenId,
    record::{ServerRecord, ServerStatus},
};

impl State {
    /// Returns the server with the given ID, or [`Refusal::NotFound`].
    pub fn server(&self, id: u64) -> Result<&ServerRecord, Refusal> {
        self.servers.get(&id).ok_or_else(|| Refusal::not_found("server", id))
    }

    /// Returns the server with this identity key, even if it was removed.
    pub fn server_by_key(&self, key: &Digest) -> Option<&ServerRecord> {
        self.servers.values().find(|server| server.key == *key)
    }

    /// Returns the servers with the given desired role, ordered by ID.
    pub fn servers_with_approval_status(&self, approval_status: ServerStatus) -> impl Iterator<Item = &ServerRecord> {
        self.servers.values().filter(move |server| server.approval_status == approval_status)
    }

    /// Returns the IDs of removed servers, which agents and CLIs must no longer contact.
    pub fn removed_servers(&self) -> impl Iterator<Item = u64> {
        self.servers.values().filter(|server| server.approval_status.is_removed()).map(|server| server.id)
    }

    /// Checks whether the server has a copy of every version of the data key.
    pub fn holds_data_keys(&self, server: u64) -> bool {
        self.fleet.as_ref().is_some_and(|fleet| fleet.epochs.values().all(|copies| copies.contains_key(&server)))
    }

    /// Checks whether the server has a copy of at least one data key.
    pub fn holds_any_data_key(&self, server: u64) -> bool {
        self.fleet.as_ref().is_some_and(|fleet| fleet.epochs.values().any(|copies| copies.contains_key(&server)))
    }

    /// Returns the servers that must receive the new data key in a rotation: all voters that have
    /// the current key.
    pub fn epoch_holders(&self) -> BTreeSet<u64> {
        let Some(copies) = self.fleet.as_ref().and_then(|fleet| fleet.epochs.get(&fleet.epoch)) else {
            return BTreeSet::new();
        };
        let votes = |id: &u64| self.servers.get(id).is_some_and(|server| server.approval_status == ServerStatus::Voter);
        copies.keys().copied().filter(votes).collect()
    }

    /// Checks whether the data key must be rotated because a removed server had the current one.
    pub fn is_epoch_due(&self) -> bool {
        let epoch = self.fleet.as_ref().map_or(u32::MAX, |fleet| fleet.epoch);
        self.servers.values().any(|server| server.approval_status.is_removed() && server.knew_epoch >= epoch)
    }

    /// Checks whether a token of any kind has this ID. All kinds share one namespace, so that
    /// `muster token revoke` accepts any of them.
    pub(crate) fn is_token_id_taken(&self, id: &TokenId) -> bool {
        self.server_tokens.contains_key(id)
            || self.enrolment_tokens.contains_key(id)
            || self.bootstrap_tokens.contains_key(id)
    }

    /// Returns a server ID that has never been assigned. The first server's ID counts as assigned
    /// even before that server registers.
    pub(crate) fn unused_server_id(&self) -> u64 {
        let founders = self.fleet.iter().flat_map(|fleet| fleet.epochs.values()).flat_map(|copies| copies.keys());
        founders.copied().fold(self.last_server, u64::max).saturating_add(1)
    }
}
