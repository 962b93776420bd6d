//! Decides which local values must not be stored or shown.

use serde_json::Value;

use super::Kind;
use crate::{configuration::config_map::leaves::List, duration::go_duration};

/// The parts of a name that suggest a secret. Matching ignores case and punctuation.
const NAME_PARTS: [&str; 9] =
    ["password", "passwd", "passphrase", "secret", "token", "credential", "cookie", "urlheader", "lastapplied"];
/// The endings of a name that suggest a secret. Elsewhere in a name, these words are harmless.
const NAME_ENDINGS: [&str; 2] = ["key", "authorization"];
/// The Pod fields with free-form content, such as a sidecar's command line.
const FREE_FORM_FIELDS: [&str; 4] = ["env", "command", "args", "httpHeaders"];
/// The parts of a value that suggest a secret, in lower case. `.eyj` starts the payload of a JWT.
const VALUE_PARTS: [&str; 7] = ["private key", "bearer ", ".eyj", "password=", "secret=", "token=", "apikey="];

/// Checks whether the leaf at `path` may contain a secret.
pub(super) fn may_be_secret(kind: Kind, path: &[String], leaf: &Value) -> bool {
    let text = leaf.to_string();
    let is_free_form = |field: &&str| path.iter().any(|it| it == field) || text.contains(&format!("\"{field}\":"));
    let by_name = || suggests_secret(path) && !is_harmless(leaf);
    let by_kind = match kind {
        Kind::Env => true,
        Kind::Volume => false,
        // A newline also cannot be told apart from the separator of a repeated flag's values.
        Kind::Flag => by_name() || text.contains("\\n"),
        Kind::Field if List::containing(path) == Some(List::Sans) => false,
        Kind::Field => by_name() || FREE_FORM_FIELDS.iter().any(is_free_form),
    };
    let lower = text.to_ascii_lowercase();
    by_kind || has_url_with_credentials(&text) || VALUE_PARTS.iter().any(|part| lower.contains(part))
}

fn suggests_secret(path: &[String]) -> bool {
    let name = path.concat().to_ascii_lowercase().replace(|ch: char| !ch.is_ascii_alphanumeric(), "");
    NAME_PARTS.iter().any(|part| name.contains(part)) || NAME_ENDINGS.iter().any(|ending| name.ends_with(ending))
}

/// Checks whether a value consists only of paths, booleans and durations.
fn is_harmless(value: &Value) -> bool {
    match value {
        Value::Bool(_) => true,
        Value::String(text) => {
            ["", "true", "false"].contains(&text.as_str()) || is_path(text) || go_duration(text).is_some()
        }
        Value::Array(items) => items.iter().all(is_harmless),
        _ => false,
    }
}

/// Checks for an absolute path. Base64 can also start with a slash, so the first directory must be
/// in lower case.
fn is_path(text: &str) -> bool {
    let Some((first, rest)) = text.strip_prefix('/').and_then(|text| text.split_once('/')) else { return false };
    first.len() > 1
        && first.bytes().all(|byte| byte.is_ascii_lowercase())
        && rest.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._-/".contains(&byte))
}

/// Checks for `@` anywhere in a URL, because a password may contain an unescaped slash.
fn has_url_with_credentials(text: &str) -> bool {
    text.split_once("://").is_some_and(|(_, rest)| rest.contains('@'))
}
