//! Tracks the credentials and accounts that each user has created, which stay valid after the user
//! is revoked. They are recorded as commands are applied, and queried when a user is revoked.

use std::collections::BTreeSet;

use crate::{
    ClusterId, Command, NodeTokens, Request, State, TokenId,
    record::{BootstrapToken, BootstrapTokenState, IssuedCredentials, TokenStatus},
};

/// A credential or account that a user created and that is still valid.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Grant {
    /// The name of a user account that was added by another user and is not revoked.
    User(String),
    /// An enrolment token.
    Token(TokenId),
    /// A token with which a server can request to join.
    ServerToken(TokenId),
    /// The ID of the bootstrap token in a join command that the user created. The token is valid
    /// now or will become valid.
    JoinLine(TokenId),
    /// A server that is a member of the fleet.
    Server(u64),
    /// The number of backups that the user took. Each contains all keys that existed at the time.
    Backups(u64),
}

/// Returns the user who issued a command, and what the command creates if it succeeds.
#[expect(clippy::wildcard_enum_match_arm, reason = "most commands grant nothing; the audit log lists every command")]
pub(crate) fn created_by_command(request: Option<&Request>, command: &Command) -> Option<(String, IssuedCredentials)> {
    let token = |id: &TokenId| IssuedCredentials { tokens: [id.clone()].into(), ..IssuedCredentials::default() };
    let tokens = |all: &NodeTokens| IssuedCredentials {
        tokens: all.tokens.iter().map(|it| it.id.clone()).collect(),
        ..IssuedCredentials::default()
    };
    let server = |id: u64| IssuedCredentials { servers: [id].into(), ..IssuedCredentials::default() };
    let (caller, made) = match command {
        Command::CreateEnrolmentToken(it) => (&request?.caller, token(&it.id)),
        Command::RenewEnrolmentToken(it) => (&request?.caller, token(&it.id)),
        Command::CreateServerToken(it) => (&request?.caller, token(&it.id)),
        Command::CreateCluster(it) => (&request?.caller, tokens(&it.tokens)),
        Command::UpdateCluster(it) => (&request?.caller, tokens(&it.tokens)),
        Command::ApproveServer(it) => (&request?.caller, server(it.server)),
        Command::PromoteServer(it) => (&request?.caller, server(it.server)),
        Command::AddUser(it) => {
            (&request?.caller, IssuedCredentials { users: [it.name.clone()].into(), ..IssuedCredentials::default() })
        }
        Command::ReleaseJoinCommand(it) => (&it.caller, token(&it.token)),
        Command::ReleaseBackup(it) => (&it.caller, IssuedCredentials { backups: 1, ..IssuedCredentials::default() }),
        // An exported etcd snapshot contains one cluster's keys, so it counts as a backup.
        Command::ReleaseSnapshot(it) => (&it.caller, IssuedCredentials { backups: 1, ..IssuedCredentials::default() }),
        _ => return None,
    };
    Some((user_of(caller)?.to_owned(), made))
}

/// Returns the user name in a caller's SPIFFE ID.
pub(super) fn user_of(caller: &str) -> Option<&str> {
    Some(caller.split_once("/user/")?.1)
}

impl State {
    pub(crate) fn record_grants(&mut self, user: &str, mut new: IssuedCredentials) {
        // Of the tokens that come with a cluster file, only the needed ones were stored.
        new.tokens.retain(|id| self.is_token_id_taken(id));
        let Some(made) = self.users.get_mut(user).map(|user| &mut user.made) else { return };
        made.extend(new);
    }

    /// Removes tokens and servers that no longer exist from their creators' records.
    pub(crate) fn prune_grants(&mut self) {
        let mut users = std::mem::take(&mut self.users);
        for user in users.values_mut() {
            user.made.tokens.retain(|id| self.is_token_id_taken(id));
            user.made.servers.retain(|id| self.servers.contains_key(id));
        }
        self.users = users;
    }

    /// Returns the valid credentials and accounts that user `name` created, directly or through
    /// users that `name` added. Each is paired with its creator. The search does not descend into
    /// the user `asker`, who requested the list.
    pub fn grants_of(&self, name: &str, asker: &str, now_ms: u64) -> Vec<(Grant, String)> {
        let (mut open, mut found) = (self.same_principal(name), Vec::new());
        let mut seen: BTreeSet<&str> = open.iter().copied().chain([asker]).collect();
        while let Some(maker) = open.pop() {
            let Some(made) = self.users.get(maker).map(|user| &user.made) else { continue };
            let added: Vec<&str> = made.users.iter().map(String::as_str).filter(|name| seen.insert(name)).collect();
            open.extend(&added);
            let commands = |name: &&str| self.users.get(*name).is_some_and(|it| it.revoked_ms.is_none());
            let is_member = |id: &u64| self.servers.get(id).is_some_and(|server| server.approval_status.is_member());
            let grants = (added.into_iter().filter(commands).map(|name| Grant::User(name.to_owned())))
                .chain(made.tokens.iter().filter_map(|id| self.grant_of_token(id, now_ms)))
                .chain(made.servers.iter().copied().filter(is_member).map(Grant::Server))
                .chain((made.backups > 0).then_some(Grant::Backups(made.backups)));
            found.extend(grants.map(|grant| (grant, maker.to_owned())));
        }
        found.sort();
        found
    }

    /// Returns the unexpired Kubernetes client certificates of user `name`, as `(user, cluster,
    /// expiry in Unix milliseconds)`. Also includes those of revoked users that `name` added,
    /// directly or indirectly.
    pub fn live_certificates<'a>(&'a self, name: &'a str, now_ms: u64) -> Vec<(&'a str, &'a ClusterId, u64)> {
        let (mut open, mut found) = (self.same_principal(name), Vec::new());
        let mut seen: BTreeSet<&str> = open.iter().copied().collect();
        while let Some(holder) = open.pop() {
            let Some(user) = self.users.get(holder) else { continue };
            open.extend(user.made.users.iter().map(String::as_str).filter(|added| seen.insert(added)));
            if holder == name || user.revoked_ms.is_some() {
                let live = user.made.certified_until_ms.iter().filter(|(_, end_ms)| **end_ms > now_ms);
                found.extend(live.map(|(cluster, end_ms)| (holder, cluster, *end_ms)));
            }
        }
        found
    }

    /// Returns `name`, and the other sign-ins of the same person or pipeline.
    pub(super) fn same_principal<'a>(&'a self, name: &'a str) -> Vec<&'a str> {
        match self.users.get(name).and_then(|user| user.oidc_identity()) {
            Some(identity) => self.sign_ins_of(identity).map(|(name, _)| name.as_str()).collect(),
            None => vec![name],
        }
    }

    fn grant_of_token(&self, id: &TokenId, now_ms: u64) -> Option<Grant> {
        let works = |token: &BootstrapToken| token.state == BootstrapTokenState::Minted || token.is_live(now_ms);
        if self.enrolment_tokens.get(id).is_some_and(|token| token.approval_status(now_ms) == TokenStatus::Live) {
            Some(Grant::Token(id.clone()))
        } else if self.server_tokens.get(id).is_some_and(|token| token.is_live(now_ms)) {
            Some(Grant::ServerToken(id.clone()))
        } else {
            self.bootstrap_tokens.get(id).is_some_and(works).then(|| Grant::JoinLine(id.clone()))
        }
    }
}
