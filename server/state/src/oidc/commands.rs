//! State machine commands for issuers and sign-ins.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::record::{AccessRule, Issuer, IssuerSpec, OidcIdentity, SignInRecord};
use crate::{
    Reason, Refusal, State,
    command::AddUser,
    limits,
    message::{LIST_MAX, Message, msg},
    record::{SealedSecret, User},
    state::{Change, Context},
    users::settings::{self, Owner, SettingId},
};

/// Creates or replaces an issuer. Revokes its users if they might not get the same access again.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SetIssuer {
    /// The issuer's name.
    pub name: String,
    /// Its settings.
    pub spec: IssuerSpec,
    /// A new client secret. `None` keeps the stored one, unless the URL or the client ID changes.
    pub client_secret: Option<SealedSecret>,
}

impl SetIssuer {
    pub(crate) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        self.check_auditable(state)?;
        let event = msg::issuer_applied(&self.describe());
        let Self { name, spec, client_secret } = self;
        state.check_sealed(&client_secret)?;
        let old = state.issuers.get(&name);
        if old.is_none() && state.issuers.len() >= limits::ISSUERS_MAX {
            return Err(Refusal::full("issuers", limits::ISSUERS_MAX));
        }
        if client_secret.is_none() && old.is_some_and(|old| old.spec == spec && old.disabled_rules.is_empty()) {
            return Ok(());
        }
        let same_client = old.filter(|old| old.spec.url == spec.url && old.spec.client_id == spec.client_id);
        let client_secret = client_secret.or_else(|| same_client?.client_secret.clone());
        if !same_client.is_some_and(|old| old.spec.scopes == spec.scopes && spec.rules.starts_with(&old.spec.rules)) {
            state.revoke_sign_ins(context, |identity, _| identity.issuer == name);
        }
        // Each change is audited, so the audit log's sequence number never repeats.
        let issuer = Issuer { spec, disabled_rules: Vec::new(), client_secret, revision: state.audit.last };
        state.issuers.insert(name, issuer);
        state.event(true, Reason::IssuerChanged, event, None, None);
        state.changes.push(Change::Other);
        Ok(())
    }

    fn check_auditable(&self, state: &State) -> Result<(), Refusal> {
        if self.spec.rules.iter().any(|rule| rule.scope.clusters().count() > LIST_MAX) {
            return Err(Refusal::invalid("spec.rules", msg::rule_with_too_many_clusters(&LIST_MAX)));
        }
        let before = state.settings_of(&Owner::Issuer(self.name.clone()));
        settings::check_auditable(
            &before,
            &settings::of_issuer(state, &self.name, &self.spec),
            limits::ISSUER_GRANTS_MAX,
        )
    }

    /// Describes the issuer for the audit log. Each new rule has a record of its own.
    pub(crate) fn describe(&self) -> Message {
        msg::issuer_with_rules(&self.name, &self.spec.url, &self.spec.rules.len())
    }
}

impl AccessRule {
    /// Describes the rule for the audit log.
    pub(crate) fn describe(&self, state: &State) -> Message {
        let claims = Message::list(self.claims.iter().map(|(name, value)| msg::required_claim(name, value)));
        self.scope.qualify(state, msg::access_rule(&self.role, &claims))
    }
}

/// Deletes an issuer, and revokes its users.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DeleteIssuer {
    /// The issuer's name.
    pub name: String,
}

impl DeleteIssuer {
    pub(crate) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        state.issuers.remove(&self.name).ok_or_else(|| Refusal::not_found("issuer", &self.name))?;
        state.revoke_sign_ins(context, |identity, _| identity.issuer == self.name);
        state.event(true, Reason::IssuerChanged, msg::issuer_deleted(&self.name), None, None);
        state.changes.push(Change::Other);
        Ok(())
    }
}

/// Consumes a verified token, and adds its user. Revokes a person's earlier users if they have more
/// access.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SignIn {
    /// The user, with the access that the issuer's rules give it.
    pub user: AddUser,
    /// The identity and its token.
    pub record: SignInRecord,
    /// The revision of the issuer against which the token was verified.
    pub issuer_revision: u64,
}

impl SignIn {
    pub(crate) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        let Self { user, record, issuer_revision } = self;
        let identity = &record.identity;
        let issuer = state.issuers.get(&identity.issuer).filter(|it| it.revision == issuer_revision);
        let issuer = issuer.ok_or_else(|| Refusal::invalid("issuer", msg::issuer_changed()))?;
        let has_token = |user: &&User| user.sign_in.as_ref().is_some_and(|it| it.token == record.token);
        if let Some(holder) = state.users.values().find(has_token) {
            let is_retry =
                holder.key == user.key && holder.revoked_ms.is_none() && holder.expires_ms >= user.expires_ms;
            return if is_retry { Ok(()) } else { Err(Self::token_reused()) };
        }
        state.check_unused_key(&user.key)?;
        if state.users.contains_key(&user.name) {
            return Err(Refusal::Exists { kind: "user".into(), name: user.name });
        }
        let is_person = issuer.spec.client_id.is_some();
        state.make_room_for(&record)?;
        // The jobs of a pipeline share a subject, but may match different rules.
        if is_person {
            let has_more = |earlier: &User| earlier.role > user.role || !user.scope.covers(&earlier.scope);
            state.revoke_sign_ins(context, |other, earlier| other == identity && has_more(earlier));
        }
        state.users.insert(user.name.clone(), User { sign_in: Some(record), ..user.into_record(context) });
        // Not `Change::Fleet`, which wakes every machine's stream.
        state.changes.push(Change::Other);
        Ok(())
    }

    /// Returns the refusal of a token that was already exchanged.
    pub fn token_reused() -> Refusal {
        Refusal::invalid("token", msg::identity_token_reused())
    }
}

/// Records in the audit log that a token with a valid signature was refused.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RefuseSignIn {
    /// Who tried to sign in.
    pub identity: OidcIdentity,
    /// The reason code, such as `WrongAudience`.
    pub reason: String,
    /// Whether the token proves that the person has lost access, so that their users are revoked.
    pub revokes: bool,
}

impl RefuseSignIn {
    #[expect(clippy::unnecessary_wraps, reason = "all commands share one signature")]
    pub(crate) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        state.revoke_sign_ins(context, |identity, _| self.revokes && *identity == self.identity);
        state.changes.push(Change::Other);
        Ok(())
    }
}

/// Revokes one sign-in at the request of its user.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SignOut {
    /// The caller's user name.
    pub name: String,
}

impl SignOut {
    pub(crate) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        let user = state.users.get_mut(&self.name).filter(|user| user.sign_in.is_some());
        let user = user.ok_or_else(|| Refusal::invalid("user", msg::not_signed_in()))?;
        // Unlike a revocation, this is routine and deserves no warning event.
        user.revoked_ms.get_or_insert(context.now_ms);
        state.changes.push(Change::Fleet);
        Ok(())
    }
}

impl OidcIdentity {
    /// Describes the identity for the audit log.
    pub(crate) fn describe(&self) -> Message {
        msg::oidc_identity(&self.subject, &self.issuer)
    }
}

impl State {
    /// Disables the rules of issuer `name` that are among `revoked`, or all if the issuer itself is, and
    /// revokes its users. `user` is the user whose revocation causes this.
    pub(crate) fn disable_rules(&mut self, name: &str, revoked: &BTreeSet<SettingId>, user: &str, context: Context) {
        let Some(issuer) = self.issuers.get_mut(name) else { return };
        let is_revoked = |rule: &mut AccessRule| {
            revoked.contains(&SettingId::of_issuer()) || revoked.contains(&SettingId::of_rule(rule))
        };
        let disabled: Vec<AccessRule> = issuer.spec.rules.extract_if(.., is_revoked).collect();
        let event = msg::issuer_rules_disabled(&name, &disabled.len(), &user);
        issuer.disabled_rules.extend(disabled);
        // A sign-in that was verified against the earlier rules must fail.
        issuer.revision = self.audit.last;
        self.revoke_sign_ins(context, |identity, _| identity.issuer == name);
        self.event(true, Reason::IssuerChanged, event, None, None);
    }

    /// Checks the limits on sign-ins. A person who has reached theirs loses the oldest one instead, so
    /// that nobody can lock them out by making their browser sign in.
    fn make_room_for(&mut self, record: &SignInRecord) -> Result<(), Refusal> {
        let SignInRecord { identity, rule, .. } = record;
        let sign_ins = self.users.values().filter_map(|user| user.sign_in.as_ref());
        let of_issuer: Vec<_> = sign_ins.filter(|it| it.identity.issuer == identity.issuer).collect();
        if rule.is_some() && of_issuer.iter().filter(|it| it.rule == *rule).count() >= limits::SIGN_INS_PER_RULE_MAX {
            let owner = msg::this_rule(&identity.issuer);
            return Err(Refusal::full(msg::sign_ins_per_hour(&owner), limits::SIGN_INS_PER_RULE_MAX));
        }
        if rule.is_none() && self.sign_ins_of(identity).count() >= limits::SIGN_INS_PER_PERSON_MAX {
            let oldest = self.sign_ins_of(identity).min_by_key(|(_, user)| (user.revoked_ms.is_none(), user.added_ms));
            if let Some(name) = oldest.map(|(name, _)| name.clone()) {
                self.replace_sign_in(name);
            }
        } else if of_issuer.len() >= limits::USERS_MAX {
            return Err(Refusal::full(msg::sign_ins_per_hour(&msg::issuer(&identity.issuer)), limits::USERS_MAX));
        }
        Ok(())
    }

    /// Deletes a person's sign-in. Another one takes over what it has created, so that a revocation of
    /// the person still finds that. Its token need not be remembered: no caller can present it.
    fn replace_sign_in(&mut self, name: String) {
        let Some(replaced) = self.users.remove(&name) else { return };
        let others = self.users.values_mut().filter(|user| user.oidc_identity() == replaced.oidc_identity());
        if let Some(newest) = others.max_by_key(|user| user.expires_ms) {
            newest.made.extend(replaced.made);
        }
        self.changes.extend([Change::UserGone(name), Change::Fleet]);
    }

    /// Revokes sign-ins and the users that they added. There can be thousands, so it adds no events.
    fn revoke_sign_ins(&mut self, context: Context, matches: impl Fn(&OidcIdentity, &User) -> bool) {
        let matching = self.users.iter().filter(|(_, user)| user.oidc_identity().is_some_and(|it| matches(it, user)));
        let mut open: Vec<String> = matching.map(|(name, _)| name.clone()).collect();
        let mut seen = BTreeSet::new();
        while let Some(name) = open.pop() {
            // A user that does not expire has only taken over the name of an added one.
            let Some(user) = self.users.get_mut(&name).filter(|it| it.expires_ms.is_some()) else { continue };
            if seen.insert(name) {
                user.revoked_ms.get_or_insert(context.now_ms);
                open.extend(user.made.users.iter().cloned());
            }
        }
        self.changes.extend((!seen.is_empty()).then_some(Change::Fleet));
    }
}
