//! State machine commands for users.

pub(crate) mod scope;

use std::collections::{BTreeMap, BTreeSet};

use muster_model::names::check_user_name;
use serde::{Deserialize, Serialize};

use super::{
    grants::{Grant, Granting, user_of},
    settings::{Owner, SettingId, SettingKind, Settings, changed},
};
use crate::{
    ClusterId, Command, Digest, Reason, Refusal, Request, State, TokenId,
    audit::commands::Action,
    command::RevokeToken,
    limits,
    message::{Message, ToMessage as _, msg},
    record::{HOST_USER_PREFIX, IssuedCredentials, OIDC_USER_PREFIX, Origin, User, UserRole, UserScope, host_user},
    state::{Change, Context},
};

/// Adds a user account to the fleet.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AddUser {
    /// The user's name: a DNS-1123 subdomain, such as `ann.miller`. The name of a revoked user can
    /// be reused with a different key.
    pub name: String,
    /// The SHA-256 of the SPKI of the user's key.
    pub key: Digest,
    /// The user's role.
    pub role: UserRole,
    /// The ID of the server whose host's root account is being registered, or `None` for an
    /// ordinary user. The account is named `server-<number>` and replaces any user of that name.
    pub server: Option<u64>,
    /// What the role applies to.
    pub scope: UserScope,
    /// When the user's access ends, in Unix milliseconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expires_ms: Option<u64>,
}

impl AddUser {
    /// Creates the command for an ordinary user of the whole fleet, whose access does not expire.
    pub fn new(name: String, key: Digest, role: UserRole) -> Self {
        Self { name, key, role, server: None, scope: UserScope::Fleet, expires_ms: None }
    }

    /// Describes the user for the audit log.
    pub(crate) fn describe(&self, state: &State) -> Message {
        let user = msg::user_with_role(&self.name, &self.role, &self.key);
        let seconds = self.expires_ms.map(|at| at.saturating_sub(state.now_ms).div_ceil(1000));
        let user = seconds.into_iter().fold(user, |user, seconds| msg::with_lifetime(&user, &seconds));
        self.scope.qualify(state, user)
    }

    pub(crate) fn into_record(self, context: Context) -> User {
        let Self { key, role, scope, expires_ms, .. } = self;
        User {
            key,
            role,
            scope,
            expires_ms,
            added_ms: context.now_ms,
            revoked_ms: None,
            made: IssuedCredentials::default(),
            sign_in: None,
            kubectl_clusters: BTreeSet::new(),
        }
    }

    pub(crate) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        let Self { name, key, role, server, scope, expires_ms } = self.clone();
        check_user_name(&name).map_err(|_| Refusal::invalid("name", msg::invalid_user_name(&name)))?;
        match server {
            Some(server) if name != host_user(server) => {
                return Err(Refusal::invalid("name", msg::host_user_name_mismatch()));
            }
            None if name.starts_with(HOST_USER_PREFIX) => {
                return Err(Refusal::invalid("name", msg::host_user_prefix_reserved()));
            }
            None if name.starts_with(OIDC_USER_PREFIX) => {
                return Err(Refusal::invalid("name", msg::oidc_user_prefix_reserved()));
            }
            _ => {}
        }
        let has_limits = |user: &User| user.scope == scope && user.expires_ms == expires_ms;
        if state.role_of_user(&name, &key) == Some(role) && state.users.get(&name).is_some_and(has_limits) {
            return Ok(());
        }
        state.check_unused_key(&key)?;
        let is_taken = state.users.get(&name).is_some_and(|user| user.revoked_ms.is_none());
        if is_taken && server.is_none() {
            return Err(Refusal::Exists { kind: "user".into(), name });
        }
        let added = state.users.values().filter(|user| user.sign_in.is_none());
        if added.count() >= limits::USERS_MAX && !state.users.contains_key(&name) {
            return Err(Refusal::full("users", limits::USERS_MAX));
        }
        let text = msg::user_added(&name, &role, &key);
        // Keep the user's `made` record across key changes: a server host's user gets a new key at
        // each boot.
        let made = state.users.remove(&name).map(|before| before.made).unwrap_or_default();
        state.users.insert(name, User { made, ..self.into_record(context) });
        state.event(false, Reason::UserAdded, text, None, None);
        state.changes.push(Change::Fleet);
        Ok(())
    }
}

/// Authorises the issuance of one Kubernetes client certificate to a user, and records it in the
/// audit log. A voter decrypts the cluster's CA key only after this command is committed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ReleaseClusterCertificate {
    /// The cluster.
    pub cluster: ClusterId,
    /// The SPIFFE ID of the user.
    pub caller: String,
    /// The user's name.
    pub user: String,
    /// The SHA-256 of the SPKI of the key with which the user authenticated.
    pub user_key: Digest,
    /// The role that the user gets in the cluster. The command is rejected unless the user
    /// currently has this role.
    pub role: UserRole,
    /// The SHA-256 of the SPKI of the key to certify.
    pub key: Digest,
    /// The certificate's expiry, in Unix milliseconds.
    pub not_after_ms: u64,
}

impl ReleaseClusterCertificate {
    pub(crate) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        if !state.cluster(&self.cluster)?.issues_certificates() {
            return Err(Refusal::invalid("cluster", msg::cannot_issue_api_certificate()));
        }
        // The call was checked when it arrived, but a revocation may have been committed since.
        if state.role_of_user(&self.user, &self.user_key) != Some(self.role) {
            return Err(Refusal::not_found(msg::kind_user_with_key(), self.user));
        }
        let cluster = state.cluster_mut(&self.cluster)?;
        // Only an administrator may grant Muster's users access to an imported cluster.
        cluster.users_bound |= self.role == UserRole::Admin || cluster.origin == Origin::Created;
        if let Some(user) = state.users.get_mut(&self.user) {
            if user.kubectl_clusters.insert(self.cluster.clone()) {
                state.changes.push(Change::Cluster(self.cluster.clone()));
            }
            let ends = &mut user.made.certified_until_ms;
            ends.retain(|_, end_ms| *end_ms > context.now_ms);
            let end_ms = ends.entry(self.cluster).or_default();
            *end_ms = self.not_after_ms.max(*end_ms);
        }
        // Not `Change::Fleet`, which wakes every machine's stream.
        state.changes.push(Change::Other);
        Ok(())
    }

    /// Describes the certificate for the audit log. `cluster` is the cluster's name.
    pub(crate) fn describe(&self, cluster: &str, now_ms: u64) -> Message {
        let Self { role, key, .. } = self;
        let seconds = self.not_after_ms.saturating_sub(now_ms).div_ceil(1000);

        msg::api_certificate(&cluster, &role, &seconds, &key)
    }
}

/// Authorises and audits the renewal of a user's certificate. A voter signs only after this command
/// is committed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RenewUser {
    /// The user's name.
    pub name: String,
    /// The SHA-256 of the SPKI of the key to certify.
    pub key: Digest,
}

impl RenewUser {
    pub(crate) fn apply(self, state: &mut State, _: Context) -> Result<(), Refusal> {
        let Self { name, key } = self;
        if state.role_of_user(&name, &key).is_none() {
            let problem = msg::user_key_mismatch();
            return Err(Refusal::invalid("key", problem));
        }
        if state.users.get(&name).is_some_and(|user| user.sign_in.is_some()) {
            return Err(Refusal::invalid("user", msg::sign_in_not_renewable()));
        }
        state.event(false, Reason::UserRenewed, msg::user_renewed(&name, &key), None, None);
        state.changes.push(Change::Fleet);
        Ok(())
    }
}

/// Revokes a user permanently, with all other sign-ins of the same person or pipeline.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RevokeUser {
    /// The user's name.
    pub name: String,
    /// If set, also revokes the users, tokens and join commands that the revoked user created, and
    /// disables its issuers and rules (see [`State::grants_of`]). The value is the name of the requesting user, who is exempt.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub with_all_but: Option<String>,
}

/// What a [`RevokeUser`] ends.
#[derive(Default)]
struct Revoked {
    users: BTreeSet<String>,
    tokens: BTreeSet<TokenId>,
    /// The settings to disable, by the name of their issuer.
    issuers: BTreeMap<String, BTreeSet<SettingId>>,
}

impl RevokeUser {
    pub(crate) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        let Revoked { users, tokens, issuers } = self.revoked_by_command(state);
        let name = self.name;
        if !state.users.contains_key(&name) {
            return Err(Refusal::not_found("user", name));
        }
        if state.are_last_administrators(|name| users.contains(name)) {
            let problem = msg::last_administrator();
            return Err(Refusal::invalid("user", problem));
        }
        users.iter().for_each(|name| state.revoke_user(name, context));
        issuers.iter().for_each(|(issuer, settings)| state.disable_rules(issuer, settings, &name, context));
        // Every token exists, so this cannot be refused.
        tokens.into_iter().try_for_each(|id| RevokeToken { id }.apply(state, context))
    }

    fn revoked_by_command(&self, state: &State) -> Revoked {
        let users = state.same_principal(&self.name).into_iter().map(str::to_owned).collect();
        let mut revoked = Revoked { users, ..Revoked::default() };
        let grants = self.with_all_but.iter().flat_map(|asker| state.grants_of(&self.name, asker, state.now_ms));
        for (grant, _) in grants.filter(|(grant, _)| grant.is_revocable()) {
            match grant {
                Grant::User(name) => revoked.users.extend([name]),
                Grant::Token(id) | Grant::ServerToken(id) | Grant::JoinLine(id) => revoked.tokens.extend([id]),
                Grant::Setting { owner: Owner::Issuer(name), id, .. } => {
                    revoked.issuers.entry(name).or_default().extend([id])
                }
                Grant::Setting { .. }
                | Grant::Server(_)
                | Grant::Backups(_)
                | Grant::Tokens(_)
                | Grant::ClusterKeys(_) => {}
            }
        }
        revoked
    }

    /// Checks whether the command disables a rule of the issuer through which `user` has signed in, which
    /// signs `user` out.
    pub fn signs_out(&self, state: &State, user: &str) -> bool {
        let identity = state.users.get(user).and_then(User::oidc_identity);
        identity.is_some_and(|it| self.revoked_by_command(state).issuers.contains_key(&it.issuer))
    }

    /// Describes what the command revokes, for the audit log.
    pub(crate) fn describe(&self, state: &State) -> Message {
        let Revoked { users, tokens, issuers } = self.revoked_by_command(state);
        let others = users.iter().filter(|name| **name != self.name).map(|name| msg::user(name));
        let issuers = issuers.keys().map(|name| msg::rules_of_issuer(name));
        let all = [msg::user(&self.name)].into_iter().chain(issuers).chain(others);
        Message::list(all.chain(tokens.iter().map(|id| msg::token(id))))
    }
}

impl State {
    /// Checks whether the named user is the only remaining administrator of the whole fleet whose access
    /// does not expire.
    pub fn is_last_administrator(&self, name: &str) -> bool {
        self.are_last_administrators(|other| other == name)
    }

    pub(crate) fn check_unused_key(&self, key: &Digest) -> Result<(), Refusal> {
        let holder = self.users.iter().find(|(_, user)| user.key == *key);
        holder.map_or(Ok(()), |(name, _)| Err(Refusal::invalid("key", msg::key_used_by_user(name))))
    }

    fn are_last_administrators(&self, goes: impl Fn(&str) -> bool) -> bool {
        let administers = |user: &User| {
            user.role == UserRole::Admin
                && user.scope.is_fleet()
                && user.expires_ms.is_none()
                && user.revoked_ms.is_none()
        };
        let mut all = self.users.iter().filter(|(_, user)| administers(user)).peekable();
        all.peek().is_some() && all.all(|(name, _)| goes(name))
    }

    /// Revokes a user, unless the user is unknown or already revoked.
    pub(crate) fn revoke_user(&mut self, name: &str, context: Context) {
        let Some(user) = self.users.get_mut(name).filter(|user| user.revoked_ms.is_none()) else {
            return;
        };
        user.revoked_ms = Some(context.now_ms);
        let text = msg::user_revoked(&name, &user.key);
        self.event(true, Reason::UserRevoked, text, None, None);
        self.request_backup();
        self.changes.push(Change::Fleet);
    }

    /// Returns the names of the users that are due for deletion.
    pub(crate) fn expired_users(&self, now_ms: u64) -> impl Iterator<Item = &String> {
        let cutoff_ms = self.wall_ms(now_ms).saturating_sub(limits::EXPIRED_USER_KEPT_MS);
        let is_due = move |user: &User| {
            user.expires_ms.is_some_and(|at| at <= cutoff_ms)
                && user.sign_in.as_ref().is_none_or(|it| it.token_expires_ms <= cutoff_ms)
        };
        self.users.iter().filter(move |(_, user)| is_due(user)).map(|(name, _)| name)
    }

    pub(crate) fn delete_expired_users(&mut self, context: Context) {
        for name in self.expired_users(context.now_ms).cloned().collect::<Vec<_>>() {
            let Some(User { made, .. }) = self.users.remove(&name) else { continue };
            // The lifetime of a join command starts only when its cluster exists.
            made.tokens.iter().for_each(|id| self.revoke_bootstrap_token(id));
            // Whoever added the user remains accountable for its servers, backups and settings.
            let mut heir = None;
            for (adder, user) in &mut self.users {
                if user.made.users.remove(&name) {
                    user.made.extend(made.clone());
                    heir = Some(adder.clone());
                }
            }
            if let Some(heir) = heir {
                self.replace_author(&name, &heir);
            }
            self.changes.push(Change::UserGone(name));
        }
    }

    /// Records what a command has granted, and by whom.
    pub(crate) fn record_grants(&mut self, Granting { caller, mut credentials, before }: Granting) {
        let user = caller.as_deref().and_then(user_of);
        let by: Message = caller.as_deref().unwrap_or("muster").to_message();
        for (owner, settings) in &before {
            self.record_settings(owner, settings, user, &by);
        }
        // Of the tokens that come with a cluster file, only the needed ones were stored.
        credentials.tokens.retain(|id| self.is_token_id_taken(id));
        if let Some(user) = user.and_then(|name| self.users.get_mut(name)) {
            user.made.extend(credentials);
        }
    }

    /// Forgets who created the tokens, servers and settings that no longer exist.
    pub(crate) fn prune_grants(&mut self) {
        let mut users = std::mem::take(&mut self.users);
        for user in users.values_mut() {
            user.made.tokens.retain(|id| self.is_token_id_taken(id));
            user.made.servers.retain(|id| self.servers.contains_key(id));
        }
        self.users = users;
        self.prune_authors();
    }

    /// Audits the settings of `owner` that differ from those `before` a command, and records `user` as
    /// their author. `by` is the caller as the audit log names it.
    pub(crate) fn record_settings(&mut self, owner: &Owner, before: &Settings, user: Option<&str>, by: &Message) {
        let (after, author) = (self.settings_of(owner), user.map(|user| self.author(user)));
        let mut all = self.authors.remove(&owner.key()).unwrap_or_default();
        let kept: BTreeSet<String> = after.keys().filter(|id| before.contains_key(id)).map(SettingId::key).collect();
        all.retain(|key, _| kept.contains(key));
        for (id, setting) in changed(before, &after) {
            if id.kind.has_audit_record() {
                let what = msg::setting(&id.kind.to_string(), &setting.description);
                self.add_audit_record(Action::new(by.clone(), "GrantAccess", what));
            }
            let Some(author) = &author else { continue };
            let authors = all.entry(id.key()).or_default();
            authors.retain(|earlier| !id.kind.is_replaced_whole() && !earlier.is_same_as(author));
            authors.push(author.clone());
            if authors.len() > AUTHORS_MAX {
                authors.remove(0);
            }
        }
        if !all.is_empty() {
            self.authors.insert(owner.key(), all);
        }
    }

    /// Makes `heir` accountable for the settings of the deleted user `name`.
    pub(crate) fn replace_author(&mut self, name: &str, heir: &str) {
        let heir = self.author(heir);
        let all = self.authors.values_mut().flat_map(BTreeMap::values_mut).flatten();
        all.filter(|author| author.user == name).for_each(|author| author.clone_from(&heir));
    }

    /// Forgets the authors of the records that no longer exist.
    pub(crate) fn prune_authors(&mut self) {
        let owners: BTreeSet<String> = self.owners().map(|owner| owner.key()).collect();
        self.authors.retain(|key, _| owners.contains(key));
    }

    /// Shortens the tokens that `command` creates or renews to the remaining access of its caller.
    #[expect(clippy::wildcard_enum_match_arm, reason = "most commands create no token")]
    pub(crate) fn limit_token_lifetimes(&self, request: Option<&Request>, command: &mut Command) {
        let Some(mut limit_ms) = request.and_then(|it| self.remaining_access_ms(&it.caller, self.now_ms)) else {
            return;
        };
        let ttl_ms = match command {
            Command::CreateEnrolmentToken(it) => &mut it.ttl_ms,
            Command::CreateServerToken(it) => &mut it.ttl_ms,
            Command::CreateCluster(it) => &mut it.tokens.ttl_ms,
            Command::UpdateCluster(it) => &mut it.tokens.ttl_ms,
            Command::RenewEnrolmentToken(it) => {
                // The limit must not turn a renewal into a reduction.
                let expires_ms = self.enrolment_tokens.get(&it.id).map_or(0, |token| token.expires_ms);
                limit_ms = limit_ms.max(expires_ms.saturating_sub(self.now_ms));
                &mut it.ttl_ms
            }
            _ => return,
        };
        *ttl_ms = limit_ms.min(*ttl_ms);
    }
}

/// The maximum number of authors that are kept for one setting. Earlier ones are only in the audit log.
const AUTHORS_MAX: usize = 32;

impl SettingKind {
    /// Checks whether a change leaves nothing of what earlier authors set or knew.
    const fn is_replaced_whole(self) -> bool {
        matches!(self, Self::Artifact | Self::ClientSecret | Self::Password | Self::BmcPassword | Self::Kubeconfig)
    }
}
