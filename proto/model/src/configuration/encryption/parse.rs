//! Parses an `EncryptionConfiguration` with the API server's validation rules.

use serde_json::{Value, json};

use super::{API_VERSION, Encryption, KIND, Pattern, Provider, fingerprint};

/// The resources that the API server refuses to encrypt, because they have no REST API.
const INTERNAL_RESOURCES: [&str; 3] = ["apiserveripinfo", "serviceipallocations", "servicenodeportallocations"];

impl Encryption {
    /// Parses and validates a configuration.
    ///
    /// # Errors
    /// Returns the first problem, with the path of its field. The message never contains a secret.
    pub fn parse(config: &Value) -> Result<Self, String> {
        // The API server still accepts the type that early documentation used.
        let types = [(API_VERSION, KIND), ("v1", "EncryptionConfig")];
        if !types.iter().any(|(version, kind)| config["apiVersion"] == *version && config["kind"] == *kind) {
            return Err(format!("apiVersion must be {API_VERSION}, and kind must be {KIND}"));
        }
        let mut encryption = Self::default();
        let mut kms_providers: Vec<Provider> = Vec::new();
        for (field, entry) in items(&config["resources"], "resources")? {
            let keys = parse_providers(&entry["providers"], &format!("{field}.providers"))?;
            for key in keys.iter().filter(|key| key.kind.starts_with("kms")) {
                if kms_providers.iter().any(|it| it.name == key.name && (it.kind == "kms:v2" || key.kind == "kms:v2")) {
                    return Err(format!("{field}.providers: the KMS provider name {:?} must be unique", key.name));
                }
                kms_providers.push(key.clone());
            }
            for pattern in parse_patterns(&entry["resources"], &format!("{field}.resources"))? {
                let is_repeated_wildcard = |it: &Pattern| *it == pattern && it.resource == "*";
                if let Some(wildcard) = encryption.0.keys().find(|it| it.masks(&pattern) || is_repeated_wildcard(it)) {
                    return Err(format!("{field}.resources: {pattern} is masked by {wildcard} in an earlier entry"));
                }
                // The API server concatenates the providers of a resource that has several entries.
                encryption.0.entry(pattern).or_default().extend(keys.iter().cloned());
            }
        }
        Ok(encryption)
    }
}

/// Returns the items of the non-empty list at `field`, each with its own path.
fn items<'a>(list: &'a Value, field: &str) -> Result<Vec<(String, &'a Value)>, String> {
    let list = list.as_array().filter(|list| !list.is_empty());
    let list = list.ok_or_else(|| format!("{field} must be a list with at least 1 entry"))?;
    Ok(list.iter().enumerate().map(|(at, item)| (format!("{field}[{at}]"), item)).collect())
}

fn text<'a>(object: &'a Value, field: &str, name: &str) -> Result<&'a str, String> {
    let text = object[name].as_str().filter(|text| !text.is_empty());
    text.ok_or_else(|| format!("{field}.{name} must be a non-empty string"))
}

fn parse_patterns(list: &Value, field: &str) -> Result<Vec<Pattern>, String> {
    let is_allowed = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || b"-.*".contains(&byte);
    let mut patterns: Vec<Pattern> = Vec::new();
    for (field, item) in items(list, field)? {
        let name = item.as_str().filter(|name| !["", "*"].contains(name) && name.bytes().all(is_allowed));
        let Some(pattern) = name.map(Pattern::new).filter(|it| it.group != "*" || it.resource == "*") else {
            return Err(format!("{field} must be a lower-case name such as secrets, jobs.batch, *.apps, *. or *.*"));
        };
        if ["events.k8s.io", "extensions"].contains(&pattern.group.as_str()) {
            return Err(format!("{field}: no objects are stored under the group {}", pattern.group));
        }
        if INTERNAL_RESOURCES.contains(&pattern.resource.as_str()) {
            return Err(format!("{field}: {pattern} cannot be encrypted"));
        }
        if let Some(other) = patterns.iter().find(|it| **it == pattern || it.masks(&pattern) || pattern.masks(it)) {
            return Err(format!("{field}: {pattern} overlaps with {other} in the same list"));
        }
        patterns.push(pattern);
    }
    Ok(patterns)
}

fn parse_providers(list: &Value, field: &str) -> Result<Vec<Provider>, String> {
    let mut keys: Vec<Provider> = Vec::new();
    for (field, item) in items(list, field)? {
        let set: Vec<(&String, &Value)> = item.as_object().into_iter().flatten().filter(|it| !it.1.is_null()).collect();
        let invalid = || format!("{field} must have exactly one of aescbc, aesgcm, secretbox, kms or identity: {{}}");
        let [(kind, config)] = set[..] else { return Err(invalid()) };
        let parsed = match kind.as_str() {
            "identity" if config.is_object() => vec![Provider::identity()],
            "aescbc" => parse_keys("aescbc", config, &field)?,
            "aesgcm" => parse_keys("aesgcm", config, &field)?,
            "secretbox" => parse_keys("secretbox", config, &field)?,
            "kms" => vec![parse_kms(config, &format!("{field}.kms"))?],
            _ => return Err(invalid()),
        };
        for key in parsed {
            // Stored values name their key, so a repeated name would be ambiguous.
            if !key.fingerprint.is_empty() && keys.iter().any(|it| it.kind == key.kind && it.name == key.name) {
                return Err(format!("{field}: the {} key name {:?} must be unique", key.kind, key.name));
            }
            keys.push(key);
        }
    }
    Ok(keys)
}

fn parse_keys(kind: &'static str, config: &Value, field: &str) -> Result<Vec<Provider>, String> {
    let (lengths, expected): (&[usize], &str) =
        if kind == "secretbox" { (&[32], "32") } else { (&[16, 24, 32], "16, 24 or 32") };
    let mut keys = Vec::new();
    for (field, key) in items(&config["keys"], &format!("{field}.{kind}.keys"))? {
        let name = text(key, &field, "name")?.to_owned();
        // Go's base64 decoder ignores line breaks.
        let secret = text(key, &field, "secret")?.replace(['\r', '\n'], "");
        if !decoded_length(&secret).is_some_and(|length| lengths.contains(&length)) {
            return Err(format!(
                "{field}.secret must be {expected} bytes in base64: generate a key with `openssl rand -base64 32`"
            ));
        }
        let config = json!({ kind: { "keys": [{ "name": name, "secret": secret }] } });
        keys.push(Provider { kind, name, fingerprint: fingerprint::of_secret(&secret), config });
    }
    Ok(keys)
}

/// Returns the number of bytes that padded base64 encodes, or `None` if `text` is invalid.
fn decoded_length(text: &str) -> Option<usize> {
    let digits = text.trim_end_matches('=');
    let is_valid = text.len().is_multiple_of(4)
        && text.len() - digits.len() <= 2
        && digits.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"+/".contains(&byte));
    is_valid.then_some(digits.len() * 3 / 4)
}

fn parse_kms(config: &Value, field: &str) -> Result<Provider, String> {
    let kind = match config["apiVersion"].as_str() {
        None | Some("" | "v1") => "kms:v1",
        Some("v2") => "kms:v2",
        Some(_) => return Err(format!("{field}.apiVersion must be v1 or v2")),
    };
    let name = text(config, field, "name")?.to_owned();
    if !text(config, field, "endpoint")?.starts_with("unix:") {
        return Err(format!("{field}.endpoint must be a Unix socket, such as unix:///run/kms.sock"));
    }
    if kind == "kms:v2" && (name.contains(':') || !config["cachesize"].is_null()) {
        return Err(format!("{field}: a KMS v2 provider cannot have a cachesize, or a colon in its name"));
    }
    Ok(Provider { kind, name, fingerprint: String::new(), config: json!({ "kms": config }) })
}
