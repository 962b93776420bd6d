//! Issuers, their access rules, and the identities of their users.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::{
    Digest, State,
    record::{SealedSecret, User, UserRole, UserScope},
};

/// The name prefix of the users who signed in through an issuer.
pub const OIDC_USER_PREFIX: &str = "oidc.";

/// An OpenID Connect provider, through which people or pipelines sign in.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Issuer {
    /// What an administrator has configured.
    pub spec: IssuerSpec,
    /// The rules that were taken out of `spec` when their author was revoked. They grant nothing, and
    /// are kept for review until the issuer is applied again.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub disabled_rules: Vec<AccessRule>,
    /// The OAuth client's secret, or `None` for a public client.
    pub client_secret: Option<SealedSecret>,
    /// A number that differs after each change, even if the issuer was deleted in between.
    pub revision: u64,
}

/// The settings of an issuer.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct IssuerSpec {
    /// The issuer identifier, which equals the `iss` claim.
    pub url: String,
    /// The CA certificates for its HTTPS servers, in PEM. `None` selects the host's bundle.
    pub certificate_authority: Option<String>,
    /// The ID of this fleet's OAuth client, or `None` for an issuer of pipelines' tokens.
    pub client_id: Option<String>,
    /// The scopes to request in addition to `openid`.
    pub scopes: Vec<String>,
    /// Whether people may sign in with the device flow, whose codes anyone can request and use for phishing.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub device_flow: bool,
    /// The access rules, in order of precedence.
    pub rules: Vec<AccessRule>,
}

/// The access for tokens with certain claims.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AccessRule {
    /// The required claims. Each must equal the value, or be a list that contains it.
    pub claims: BTreeMap<String, String>,
    /// The role.
    pub role: UserRole,
    /// What the role applies to.
    pub scope: UserScope,
}

/// A person or pipeline. Each of its sign-ins is a separate user.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct OidcIdentity {
    /// The issuer's name.
    pub issuer: String,
    /// The `sub` claim.
    pub subject: String,
}

/// The sign-in that created a user.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SignInRecord {
    /// The issuer and subject of the token.
    pub identity: OidcIdentity,
    /// For a pipeline, the SHA-256 of the claims of the rule that decided its role. Its limits count by
    /// this, because a pipeline can vary its subject.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rule: Option<Digest>,
    /// The SHA-256 of the signed part of the token.
    pub token: Digest,
    /// When servers stop accepting the token, in Unix milliseconds. The user is kept until then, so
    /// that the token cannot be used again.
    pub token_expires_ms: u64,
}

impl SignInRecord {
    /// Returns the name under which the sign-in counts against limits: `oidc:ISSUER:SUBJECT` for a
    /// person, and `rule:ISSUER:DIGEST` for a pipeline.
    pub fn limited_as(&self) -> String {
        let OidcIdentity { issuer, subject } = &self.identity;
        self.rule.map_or_else(|| format!("oidc:{issuer}:{subject}"), |rule| format!("rule:{issuer}:{rule}"))
    }
}

impl User {
    /// Returns who signed in as this user, or `None` for a user that was added.
    pub fn oidc_identity(&self) -> Option<&OidcIdentity> {
        self.sign_in.as_ref().map(|it| &it.identity)
    }
}

impl State {
    /// Returns the users of a person or pipeline, including revoked and expired ones.
    pub fn sign_ins_of<'a>(&'a self, identity: &'a OidcIdentity) -> impl Iterator<Item = (&'a String, &'a User)> {
        self.users.iter().filter(move |(_, user)| user.oidc_identity() == Some(identity))
    }

    /// Returns the name under which a user counts against limits. It is [`Self::principal_of`], except
    /// that the pipelines of one rule share it.
    pub fn limited_as(&self, user: &str) -> String {
        let sign_in = self.users.get(user).and_then(|it| it.sign_in.as_ref());
        sign_in.map_or_else(|| self.principal_of(user), SignInRecord::limited_as)
    }

    /// Returns a name that is the same for all sign-ins of a person or pipeline:
    /// `oidc:ISSUER:SUBJECT`, or `user:NAME` for a user that was added.
    pub fn principal_of(&self, user: &str) -> String {
        match self.users.get(user).and_then(User::oidc_identity) {
            Some(OidcIdentity { issuer, subject }) => format!("oidc:{issuer}:{subject}"),
            None => format!("user:{user}"),
        }
    }
}
