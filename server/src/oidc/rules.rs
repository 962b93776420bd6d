//! Validates an issuer's access rules, and maps claims to a role and clusters.

use std::collections::BTreeSet;

use muster_model::claim::clip_to;
use muster_state::{
    Digest,
    record::{AccessRule, IssuerSpec, UserRole, UserScope},
};
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};

use super::token::values;

/// The claims with the immutable ID of a repository, in the tokens of GitHub Actions and GitLab.
const REPOSITORY_IDS: [&str; 2] = ["repository_id", "project_id"];
/// The claims that many issuers let people choose or reuse.
const MUTABLE_CLAIMS: [&str; 5] = ["email", "name", "nickname", "preferred_username", "upn"];
/// The maximum number of claims, and of values of one claim, that a refusal lists.
const LISTED_MAX: usize = 8;
/// The maximum length of a listed value, in bytes.
const VALUE_BYTES_MAX: usize = 80;

/// Checks that a rule cannot match someone whom its author did not mean. Returns the problem otherwise.
pub(super) fn validate(spec: &IssuerSpec, rule: &AccessRule) -> Result<(), String> {
    let has = |name: &&str| rule.claims.contains_key(*name);
    if rule.claims.is_empty() || rule.claims.iter().any(|(name, value)| name.is_empty() || value.is_empty()) {
        return Err("needs at least one claim, and each claim needs a value, as in `groups: platform`".to_owned());
    }
    let is_mutable = |name: &&String| name.rsplit('.').next().is_some_and(|last| MUTABLE_CLAIMS.contains(&last));
    if let Some(name) = rule.claims.keys().find(is_mutable) {
        return Err(format!("{name} can change, so it identifies nobody; match a group or sub instead"));
    }
    let is_specific = if REPOSITORY_IDS.iter().any(has) {
        rule.claims.get("ref_protected").is_some_and(|value| value == "true")
    } else {
        has(&"sub")
    };
    if spec.client_id.is_none() && !is_specific {
        return Err(
            "a rule for pipelines needs `ref_protected: true` and repository_id (GitHub) or project_id (GitLab), \
                    or sub for other systems; for people, set spec.clientId"
                .to_owned(),
        );
    }
    if spec.client_id.is_none() && has(&"repository_id") && !has(&"event_name") {
        return Err("a rule for GitHub also needs event_name, such as `event_name: push`, because outsiders can \
                    trigger events such as pull_request_target on a protected branch"
            .to_owned());
    }
    Ok(())
}

/// The access that the rules give a token.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Access {
    pub(super) role: UserRole,
    pub(super) scope: UserScope,
    /// The SHA-256 of the claims of the rule that has decided the role.
    pub(super) rule: Digest,
}

/// Returns the access for `claims`, or `None` if no rule matches. A rule is void once none of its clusters `exists`.
pub(super) fn access(
    spec: &IssuerSpec,
    claims: &Value,
    exists: impl Fn(&muster_state::ClusterId) -> bool,
) -> Option<Access> {
    let grants = |rule: &&AccessRule| rule.scope.is_fleet() || rule.scope.clusters().any(&exists);
    let mut matching = spec.rules.iter().filter(grants).filter(|rule| matches(spec, rule, claims));
    let first = matching.next()?;
    let scopes: Vec<_> =
        matching.filter(|rule| rule.role >= first.role).chain([first]).map(|rule| &rule.scope).collect();
    let clusters = scopes.iter().flat_map(|scope| scope.clusters()).cloned().collect();
    let scope = if scopes.iter().any(|it| it.is_fleet()) { UserScope::Fleet } else { UserScope::Clusters(clusters) };
    Some(Access { role: first.role, scope, rule: Digest(Sha256::digest(json!(first.claims).to_string()).into()) })
}

fn matches(spec: &IssuerSpec, rule: &AccessRule, claims: &Value) -> bool {
    // The subject of such a token contains the repository's name, which someone else can take over.
    let ignores_id = |name: &&str| !claims[*name].is_null() && !rule.claims.contains_key(*name);
    if spec.client_id.is_none() && REPOSITORY_IDS.iter().any(ignores_id) {
        return false;
    }
    rule.claims.iter().all(|(name, wanted)| texts(find_claim(claims, name)).any(|value| value == *wanted))
}

/// Returns the claim with this name, or else the nested one with this path, such as Keycloak's
/// `realm_access.roles`. Returns null if there is neither.
pub(super) fn find_claim<'a>(claims: &'a Value, name: &str) -> &'a Value {
    if !claims[name].is_null() {
        return &claims[name];
    }
    // A key on the path can contain dots itself, as a client ID does.
    let splits = name.match_indices('.').map(|(at, _)| (&claims[&name[..at]], &name[at + 1..]));
    let mut nested = splits.filter(|(parent, _)| parent.is_object()).map(|(parent, rest)| find_claim(parent, rest));
    nested.find(|claim| !claim.is_null()).unwrap_or(&Value::Null)
}

/// Describes what a token has for the claims that the rules name. It omits the values that the rules require.
pub(super) fn describe_claims(spec: &IssuerSpec, claims: &Value) -> String {
    let names: BTreeSet<&String> = spec.rules.iter().flat_map(|rule| rule.claims.keys()).collect();
    let described: Vec<String> = names.into_iter().take(LISTED_MAX).map(|name| describe_claim(claims, name)).collect();
    if described.is_empty() { "the issuer has no rules".to_owned() } else { described.join("; ") }
}

fn describe_claim(claims: &Value, name: &str) -> String {
    let all: Vec<String> = texts(find_claim(claims, name)).collect();
    // This marks a distributed claim (OpenID Connect Core 1.0, section 5.6.2), as Entra sends for over 200 groups.
    if all.is_empty() && !claims["_claim_names"][name].is_null() {
        return format!(
            "the issuer has omitted {name} and sent _claim_names, as it does for too many groups: have it send only \
             the groups of Muster's client, or match an application role"
        );
    } else if all.is_empty() {
        return format!("your token has no {name}");
    }
    let listed: Vec<String> =
        all.iter().take(LISTED_MAX).map(|value| format!("{:?}", clip_to(value, VALUE_BYTES_MAX))).collect();
    let more = if all.len() > listed.len() { format!(" and {} more", all.len() - listed.len()) } else { String::new() };
    format!("your token has {name} {}{more}", listed.join(", "))
}

/// Returns the values of a claim that a rule can match.
fn texts(claim: &Value) -> impl Iterator<Item = String> {
    values(claim).iter().filter_map(text)
}

fn text(value: &Value) -> Option<String> {
    match value {
        Value::String(text) => Some(text.clone()),
        Value::Bool(_) | Value::Number(_) => Some(value.to_string()),
        Value::Null | Value::Array(_) | Value::Object(_) => None,
    }
}
