//! Tracks the credentials, accounts and settings that each user has created, which stay valid after the
//! user is revoked. They are recorded as commands are applied, and listed when a user is revoked or the
//! fleet's CAs are replaced.

mod commands;

use std::collections::BTreeSet;

use super::settings::{Author, Owner, SettingId, SettingKind, Settings};
use crate::{
    ClusterId, State, TokenId,
    record::{BootstrapToken, BootstrapTokenState, IssuedCredentials, TokenStatus},
};

/// A credential, account or setting that is still valid.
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
    /// A setting that gives access, or a secret that its author knows.
    Setting {
        /// The record that has the setting.
        owner: Owner,
        /// The setting.
        id: SettingId,
        /// The setting's value and place, for display.
        description: String,
    },
    /// The number of valid tokens of all kinds. Only the list of the whole fleet has it.
    Tokens(usize),
    /// The name of a cluster whose CA keys the servers hold. Only the list of the whole fleet has it.
    ClusterKeys(String),
}

impl Grant {
    /// Checks whether the grant can be revoked together with its creator.
    pub const fn is_revocable(&self) -> bool {
        match self {
            Self::User(_) | Self::Token(_) | Self::ServerToken(_) | Self::JoinLine(_) => true,
            // Any other setting needs a rollout, or a new secret.
            Self::Setting { id, .. } => matches!(id.kind, SettingKind::Issuer | SettingKind::IssuerRule),
            // A server may be needed for the quorum, and a backup cannot be revoked.
            Self::Server(_) | Self::Backups(_) | Self::Tokens(_) | Self::ClusterKeys(_) => false,
        }
    }
}

/// A command that lets a user create access that outlasts the user.
pub(crate) trait GrantsAccess {
    /// Returns what the command creates if it succeeds.
    fn granted(&self) -> Granted;
}

/// What a command creates.
#[derive(Default)]
pub(crate) struct Granted {
    /// The SPIFFE ID of the user, for a command that has no [`Request`].
    caller: Option<String>,
    credentials: IssuedCredentials,
    /// The records whose settings the command may change.
    owners: Vec<Owner>,
}

/// What a command is about to grant, and the settings before it.
pub(crate) struct Granting {
    pub(crate) caller: Option<String>,
    pub(crate) credentials: IssuedCredentials,
    pub(crate) before: Vec<(Owner, Settings)>,
}

/// A user, and those who have their access from that user, directly or not.
struct Lineage<'a> {
    state: &'a State,
    /// The user who requested the list. The search does not descend into this user.
    asker: Author,
    /// The user's own sign-ins, and the users that anyone in the lineage has added.
    users: BTreeSet<&'a str>,
    /// The issuers of which someone in the lineage has set the URL, the CA or a rule.
    issuers: BTreeSet<&'a str>,
    root: Author,
}

impl<'a> Lineage<'a> {
    fn of(state: &'a State, name: &'a str, asker: &str) -> Self {
        let (asker, root) = (state.author(asker), state.author(name));
        let mut lineage = Self { state, asker, root, users: BTreeSet::new(), issuers: BTreeSet::new() };
        let mut open = state.same_principal(name);
        while !open.is_empty() {
            while let Some(user) = open.pop() {
                if lineage.users.insert(user) {
                    open.extend(lineage.added_by(user));
                }
            }
            for issuer in state.issuers.keys() {
                let is_theirs = state.authors_of_issuer(issuer).any(|author| lineage.includes(author));
                if is_theirs && lineage.issuers.insert(issuer) {
                    let sign_ins = state.users.iter().filter(|(_, user)| user.sign_in.is_some());
                    open.extend(
                        sign_ins.map(|(name, _)| name.as_str()).filter(|name| lineage.includes(&state.author(name))),
                    );
                }
            }
        }
        lineage
    }

    fn added_by(&self, user: &str) -> Vec<&'a str> {
        let added = self.state.users.get(user).into_iter().flat_map(|user| &user.made.users);
        added.map(String::as_str).filter(|added| *added != self.asker.user).collect()
    }

    fn includes(&self, author: &Author) -> bool {
        let has_signed_in = author.identity.as_ref().is_some_and(|it| self.issuers.contains(it.issuer.as_str()));
        self.users.contains(author.user.as_str())
            || author.is_same_as(&self.root)
            || (has_signed_in && !author.is_same_as(&self.asker))
    }
}

/// Returns the user name in a caller's SPIFFE ID.
pub(super) fn user_of(caller: &str) -> Option<&str> {
    Some(caller.split_once("/user/")?.1)
}

impl State {
    /// Returns what user `name` has created and is still valid, each with its creator. It includes the
    /// grants of the users that `name` added, and of those who signed in through an issuer that `name`
    /// changed. The search does not descend into the user `asker`, who requested the list.
    pub fn grants_of(&self, name: &str, asker: &str, now_ms: u64) -> Vec<(Grant, String)> {
        let (lineage, mut found) = (Lineage::of(self, name, asker), Vec::new());
        for maker in &lineage.users {
            let Some(made) = self.users.get(*maker).map(|user| &user.made) else { continue };
            let added = lineage.added_by(maker).into_iter().filter(|added| *added != name && self.is_active(added));
            let grants = (added.map(|name| Grant::User(name.to_owned())))
                .chain(made.tokens.iter().filter_map(|id| self.grant_of_token(id, now_ms)))
                .chain(made.servers.iter().copied().filter(|id| self.is_member(*id)).map(Grant::Server))
                .chain((made.backups > 0).then_some(Grant::Backups(made.backups)));
            found.extend(grants.map(|grant| (grant, (*maker).to_owned())));
        }
        for (grant, authors) in self.setting_grants() {
            found.extend(authors.iter().filter(|it| lineage.includes(it)).map(|it| (grant.clone(), it.name())));
        }
        found.sort();
        found
    }

    /// Returns all access and all secrets that new CAs of the fleet leave valid, each with its creator.
    /// The creator is empty if it is unknown. A voter can name any creator, so nothing depends on it.
    pub fn all_grants(&self, now_ms: u64) -> Vec<(Grant, String)> {
        // A sign-in cannot renew its certificate, so it ends with the old CAs.
        let users = self.users.iter().filter(|(name, user)| user.sign_in.is_none() && self.is_active(name));
        let servers = self.servers.keys().copied().filter(|id| self.is_member(*id));
        let mut unclaimed: BTreeSet<Grant> =
            users.map(|(name, _)| Grant::User(name.clone())).chain(servers.map(Grant::Server)).collect();
        let (all, mut found) = (unclaimed.clone(), Vec::new());
        for (maker, user) in &self.users {
            let made = user.made.users.iter().cloned().map(Grant::User);
            for grant in made.chain(user.made.servers.iter().copied().map(Grant::Server)).filter(|it| all.contains(it))
            {
                unclaimed.remove(&grant);
                found.push((grant, maker.clone()));
            }
        }
        let tokens = self.enrolment_tokens.keys().chain(self.server_tokens.keys()).chain(self.bootstrap_tokens.keys());
        let tokens = tokens.filter(|id| self.grant_of_token(id, now_ms).is_some()).count();
        unclaimed.extend((tokens > 0).then_some(Grant::Tokens(tokens)));
        let with_keys = self.clusters.values().filter(|cluster| !cluster.keys.is_empty());
        unclaimed.extend(with_keys.map(|cluster| Grant::ClusterKeys(cluster.spec.name.clone())));
        for (grant, authors) in self.setting_grants() {
            found.extend(authors.iter().map(|author| (grant.clone(), author.name())));
            unclaimed.extend(authors.is_empty().then_some(grant));
        }
        found.extend(unclaimed.into_iter().map(|grant| (grant, String::new())));
        found.sort();
        found
    }

    /// Returns every setting of the fleet with its authors.
    fn setting_grants(&self) -> impl Iterator<Item = (Grant, &[Author])> {
        self.owners().flat_map(move |owner| {
            self.settings_of(&owner).into_iter().map(move |(id, setting)| {
                let authors = self.authors_of(&owner, &id);
                (Grant::Setting { owner: owner.clone(), id, description: setting.description.to_string() }, authors)
            })
        })
    }

    fn is_active(&self, user: &str) -> bool {
        self.users.get(user).is_some_and(|user| user.revoked_ms.is_none())
    }

    fn is_member(&self, server: u64) -> bool {
        self.servers.get(&server).is_some_and(|server| server.approval_status.is_member())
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
