//! Models the API server's `EncryptionConfiguration`, so that keys can be changed in a safe order.
//!
//! Each resource has an ordered list of keys. The API server writes with the first key and reads
//! with all of them. The `identity` provider, which does not encrypt, also counts as a key.

mod fingerprint;
mod parse;
mod stored;
#[cfg(test)]
mod tests;

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

pub use fingerprint::KeyFingerprint;
pub use stored::StoredResource;

/// The API server flag that names the configuration file.
pub const FLAG: &str = "encryption-provider-config";
const API_VERSION: &str = "apiserver.config.k8s.io/v1";
const KIND: &str = "EncryptionConfiguration";
const IDENTITY: &str = "identity";
/// The maximum number of keys that one error message names.
const NAMED_KEYS_MAX: usize = 5;

/// The encryption configuration of an API server. The default value encrypts nothing.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Encryption(BTreeMap<Pattern, Vec<Provider>>);

/// One entry of a `resources` list: `secrets`, `deployments.apps`, `*.apps`, `*.` or `*.*`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Pattern {
    resource: String,
    group: String,
}

/// A provider with a single key.
#[derive(Clone, PartialEq, Eq)]
struct Provider {
    /// See [`Key::provider`].
    kind: &'static str,
    name: String,
    /// See [`KeyFingerprint::fingerprint`].
    fingerprint: String,
    /// The entry for a `providers` list. Null if only the fingerprint is known.
    config: Value,
}

/// Identifies an encryption key and the resources that it applies to. Does not contain the secret.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
#[schemars(rename = "EncryptionKey")]
pub struct Key {
    /// The resources, as named in the configuration: for example `secrets` or `*.*`.
    pub resource: String,
    /// One of `aescbc`, `aesgcm`, `secretbox`, `kms:v1`, `kms:v2` or `identity`.
    pub provider: String,
    /// The name of the key or KMS provider. Empty for `identity`.
    pub name: String,
    /// The resources that match the wildcard `resource`, but are configured separately.
    pub except: Vec<String>,
}

impl Encryption {
    /// Returns the keys that this configuration encrypts with and that the configuration `reader`
    /// lacks.
    #[must_use]
    pub fn unreadable_writers(&self, reader: &Self) -> Vec<Key> {
        self.select_keys(reader, |at, key, others| at == 0 && !key.is_among(others))
    }

    /// Returns the keys that this configuration can decrypt with and that `next` no longer has.
    #[must_use]
    pub fn removed_in(&self, next: &Self) -> Vec<Key> {
        self.select_keys(next, |_, key, others| !key.is_among(others))
    }

    /// Returns the keys that this configuration uses to encrypt new data, except those that
    /// `previous` already uses for that.
    #[must_use]
    pub fn new_writers(&self, previous: &Self) -> Vec<Key> {
        self.select_keys(previous, |at, key, others| at == 0 && !key.is_among(others.iter().take(1)))
    }

    /// Checks that an API server may change from this configuration to `next`, and back again if it
    /// does not start. `cleared` lists the keys that no stored object needs.
    ///
    /// # Errors
    /// Returns the problem and its fix if the change could make stored objects unreadable.
    pub fn check_change(&self, next: &Self, cleared: &[Key]) -> Result<(), String> {
        let describe = |keys: &[Key]| Vec::from_iter(keys.iter().take(NAMED_KEYS_MAX).map(Key::to_string)).join(", ");
        let (mut removed, unreadable) = (self.removed_in(next), next.unreadable_writers(self));
        removed.retain(|key| !cleared.contains(key));
        if !removed.is_empty() {
            return Err(format!(
                "after this change, the API server could no longer read data that is stored with {}: keep \
                 --{FLAG} and these providers in the cluster file",
                describe(&removed)
            ));
        } else if !unreadable.is_empty() {
            return Err(format!(
                "the API server would store data with {}, which its current configuration lacks, so a rollback could \
                 not read that data: first apply a file that lists it after the current provider",
                describe(&unreadable)
            ));
        }
        Ok(())
    }

    /// Returns the intermediate `EncryptionConfiguration` for a key change. It has this
    /// configuration's keys, but keeps encrypting with the key of `current` wherever `current`
    /// lacks the new key. The result contains the secrets.
    #[must_use]
    pub fn reading_first(&self, current: &Self) -> Value {
        let mut reordered = Self::default();
        for pattern in self.patterns(current) {
            let (mut keys, readable) = (self.keys(pattern), current.keys(pattern));
            if let (Some(new), Some(old)) = (keys.first(), readable.first())
                && !new.is_among(&readable)
            {
                // Prefer the entry of this configuration, which may have a new KMS endpoint.
                let position = keys.iter().position(|key| key.is_among([old]));
                let writer = position.map_or_else(|| old.clone(), |at| keys.remove(at));
                keys.insert(0, writer);
            }
            if reordered.keys(pattern) != keys {
                reordered.0.insert(pattern.clone(), keys);
            }
        }
        reordered.to_document()
    }

    /// Returns the keys for which `is_selected` holds. It receives a key's position, the key, and
    /// the keys that `other` has for the same resources.
    fn select_keys(&self, other: &Self, is_selected: impl Fn(usize, &Provider, &[Provider]) -> bool) -> Vec<Key> {
        let patterns = self.patterns(other);
        let mut selected = BTreeSet::new();
        for &pattern in &patterns {
            let others = other.keys(pattern);
            let keys = self.keys(pattern).into_iter().enumerate().filter(|(at, key)| is_selected(*at, key, &others));
            selected.extend(keys.map(|(_, key)| Key {
                resource: pattern.to_string(),
                provider: key.kind.to_owned(),
                name: key.name,
                except: patterns.iter().filter(|it| pattern.masks(it)).map(ToString::to_string).collect(),
            }));
        }
        selected.into_iter().collect()
    }

    /// Returns the patterns of both configurations, broadest first.
    fn patterns<'a>(&'a self, other: &'a Self) -> Vec<&'a Pattern> {
        let mut all: Vec<&Pattern> = self.0.keys().chain(other.0.keys()).collect();
        all.sort_by_key(|pattern| (pattern.specificity(), *pattern));
        all.dedup();
        all
    }

    /// Returns the keys for the resources that match `pattern` and no more specific pattern. The
    /// API server requires specific patterns to come first, so this is also the first match.
    fn keys(&self, pattern: &Pattern) -> Vec<Provider> {
        let matching = self.0.iter().filter(|(own, _)| *own == pattern || own.masks(pattern));
        let best = matching.max_by_key(|(own, _)| own.specificity());
        best.map_or_else(|| vec![Provider::identity()], |(_, keys)| keys.clone())
    }

    /// Builds the document. Patterns with the same keys share an entry where their order allows it,
    /// because the name of a KMS provider may appear only once.
    fn to_document(&self) -> Value {
        let mut entries: Vec<(Vec<&Pattern>, Vec<Provider>)> = Vec::new();
        for pattern in self.patterns(self) {
            let keys = self.keys(pattern);
            let mut before_wildcards =
                entries.iter_mut().take_while(|(patterns, _)| !patterns.iter().any(|it| it.masks(pattern)));
            match before_wildcards.find(|(_, others)| *others == keys) {
                Some((patterns, _)) => patterns.push(pattern),
                None => entries.insert(0, (vec![pattern], keys)),
            }
        }
        if entries.is_empty() {
            // The API server rejects an empty list.
            let nothing = json!({ "resources": ["secrets"], "providers": [Provider::identity().config] });
            return json!({ "apiVersion": API_VERSION, "kind": KIND, "resources": [nothing] });
        }
        let entries = entries.into_iter().map(|(patterns, keys)| {
            let resources: Vec<String> = patterns.iter().map(ToString::to_string).collect();
            let providers: Vec<Value> = keys.into_iter().map(|key| key.config).collect();
            json!({ "resources": resources, "providers": providers })
        });
        json!({ "apiVersion": API_VERSION, "kind": KIND, "resources": entries.collect::<Value>() })
    }
}

/// Prints no keys.
impl fmt::Debug for Encryption {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Encryption { [redacted] }")
    }
}

impl Pattern {
    fn new(text: &str) -> Self {
        let (resource, group) = text.split_once('.').unwrap_or((text, ""));
        Self { resource: resource.to_owned(), group: group.to_owned() }
    }

    /// Checks whether this is a broader pattern that matches everything that `other` matches.
    fn masks(&self, other: &Self) -> bool {
        self != other && self.resource == "*" && (self.group == "*" || self.group == other.group)
    }

    fn specificity(&self) -> u8 {
        u8::from(self.resource != "*") + u8::from(self.group != "*")
    }
}

impl fmt::Display for Pattern {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { resource, group } = self;
        if group.is_empty() && resource != "*" { f.write_str(resource) } else { write!(f, "{resource}.{group}") }
    }
}

impl Provider {
    fn identity() -> Self {
        Self { kind: IDENTITY, name: String::new(), fingerprint: String::new(), config: json!({ "identity": {} }) }
    }

    /// Checks whether one of `keys` can decrypt what this key encrypts.
    fn is_among<'a>(&self, keys: impl IntoIterator<Item = &'a Self>) -> bool {
        keys.into_iter()
            .any(|key| key.kind == self.kind && key.name == self.name && key.fingerprint == self.fingerprint)
    }
}

impl Key {
    /// Checks whether this is the `identity` provider, which reads and writes unencrypted values.
    #[must_use]
    pub fn is_identity(&self) -> bool {
        self.provider == IDENTITY
    }

    /// Returns the shell command that re-encrypts all objects of this key's resources with the API
    /// server's current encryption key.
    #[must_use]
    pub fn rewrite_command(&self) -> String {
        let Pattern { resource, group } = Pattern::new(&self.resource);
        let list = "kubectl api-resources --verbs=list,update -o name";
        let resources = match (resource.as_str(), group.as_str()) {
            ("*", "*") => format!("\"$({list} | paste -sd, -)\""),
            ("*", _) => format!("\"$({list} --api-group={group} | paste -sd, -)\""),
            _ => self.resource.clone(),
        };
        format!("kubectl get {resources} --all-namespaces -o json | kubectl replace -f -")
    }
}

impl fmt::Display for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { resource, provider, name, .. } = self;
        if self.is_identity() {
            write!(f, "the identity provider for {resource}")
        } else {
            write!(f, "the {provider} key {name:?} for {resource}")
        }
    }
}
