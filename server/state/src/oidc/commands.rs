//! State machine commands for issuers and sign-ins.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::record::{AccessRule, Issuer, IssuerSpec, OidcIdentity, SignInRecord};
use crate::{
    Refusal, State,
    command::AddUser,
    limits,
    message::{Message, msg},
    record::{SealedSecret, User},
    state::{Change, Context},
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
        let Self { name, spec, client_secret } = self;
        state.check_sealed(&client_secret)?;
        let old = state.issuers.get(&name);
        if old.is_none() && state.issuers.len() >= limits::ISSUERS_MAX {
            return Err(Refusal::full("issuers", limits::ISSUERS_MAX));
        }
        if client_secret.is_none() && old.is_some_and(|old| old.spec == spec) {
            return Ok(());
        }
        let same_client = old.filter(|old| old.spec.url == spec.url && old.spec.client_id == spec.client_id);
        let client_secret = client_secret.or_else(|| same_client?.client_secret.clone());
        if !same_client.is_some_and(|old| old.spec.scopes == spec.scopes && spec.rules.starts_with(&old.spec.rules)) {
            state.revoke_sign_ins(context, |identity, _| identity.issuer == name);
        }
        // Each change is audited, so the audit log's sequence number never repeats.
        state.issuers.insert(name, Issuer { spec, client_secret, revision: state.audit.last });
        state.changes.push(Change::Other);
        Ok(())
    }

    /// Describes the issuer for the audit log.
    pub(crate) fn describe(&self, state: &State) -> Message {
        let rule = |AccessRule { claims, role, scope }: &AccessRule| {
            let claims = Message::list(claims.iter().map(|(name, value)| msg::required_claim(name, value)));
            scope.qualify(state, msg::access_rule(role, &claims))
        };
        msg::issuer_with_rules(&self.name, &self.spec.url, &Message::list(self.spec.rules.iter().map(rule)))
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
        let limit = if is_person { limits::SIGN_INS_PER_PERSON_MAX } else { limits::SIGN_INS_PER_PIPELINE_MAX };
        if state.sign_ins_of(identity).count() >= limit {
            return Err(Refusal::full(msg::sign_ins_per_hour(&identity.describe()), limit));
        }
        let of_issuer = state.users.values().filter_map(User::oidc_identity).filter(|it| it.issuer == identity.issuer);
        if of_issuer.count() >= limits::USERS_MAX {
            return Err(Refusal::full(msg::sign_ins_per_hour(&msg::issuer(&identity.issuer)), limits::USERS_MAX));
        }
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
