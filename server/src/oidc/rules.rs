//! Validates an issuer's access rules, and maps claims to a role and clusters.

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

/// Checks that a rule cannot match someone whom its author did not mean. Returns the problem otherwise.
pub(super) fn validate(spec: &IssuerSpec, rule: &AccessRule) -> Result<(), String> {
    let has = |name: &&str| rule.claims.contains_key(*name);
    if rule.claims.is_empty() || rule.claims.iter().any(|(name, value)| name.is_empty() || value.is_empty()) {
        return Err("needs at least one claim, and each claim needs a value, as in `groups: platform`".to_owned());
    }
    if let Some(name) = MUTABLE_CLAIMS.iter().find(|name| has(name)) {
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
    rule.claims
        .iter()
        .all(|(name, wanted)| values(&claims[name]).iter().any(|value| text(value).as_ref() == Some(wanted)))
}

fn text(value: &Value) -> Option<String> {
    match value {
        Value::String(text) => Some(text.clone()),
        Value::Bool(_) | Value::Number(_) => Some(value.to_string()),
        Value::Null | Value::Array(_) | Value::Object(_) => None,
    }
}
