//! Describes an encryption configuration without its secrets, so that agents can report it.

use serde::{Deserialize, Serialize};
use serde_json::Value;
use sha2::{Digest as _, Sha256};

use super::{Encryption, IDENTITY, Pattern, Provider};
use crate::{
    claim::{CLAIM_MAX, TEXT_MAX},
    facts::LIST_MAX,
};

/// The values of [`Key::provider`](super::Key::provider).
const PROVIDERS: [&str; 6] = ["aescbc", "aesgcm", "secretbox", "kms:v1", "kms:v2", IDENTITY];

/// One key of an encryption configuration, without its secret. In a list, the first key of each
/// resource encrypts.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct KeyFingerprint {
    /// The resources that the key is configured for, separated by commas.
    pub resources: String,
    /// See [`Key::provider`](super::Key::provider).
    pub provider: String,
    /// The name of the key or KMS provider. Empty for `identity`.
    pub name: String,
    /// A SHA-256 of the secret, truncated to 32 hexadecimal digits. Empty for KMS and `identity`.
    pub fingerprint: String,
}

impl KeyFingerprint {
    /// Checks whether a report stores these keys without truncating them.
    #[must_use]
    pub fn fit_in_report(keys: &[Self]) -> bool {
        keys.len() < LIST_MAX && keys.iter().all(|key| key.resources.len() < TEXT_MAX && key.name.len() < CLAIM_MAX)
    }
}

pub(super) fn of_secret(base64: &str) -> String {
    let digest = Sha256::new().chain_update("muster encryption key\0").chain_update(base64).finalize();
    digest.iter().take(16).map(|byte| format!("{byte:02x}")).collect()
}

impl Encryption {
    /// Lists the keys without their secrets. Configurations with the same keys for the same
    /// resources have the same list.
    #[must_use]
    pub fn fingerprints(&self) -> Vec<KeyFingerprint> {
        let mut groups: Vec<(Vec<String>, Vec<KeyFingerprint>)> = Vec::new();
        for (pattern, providers) in &self.0 {
            let describe = |key: &Provider| KeyFingerprint {
                resources: String::new(),
                provider: key.kind.to_owned(),
                name: key.name.clone(),
                fingerprint: key.fingerprint.clone(),
            };
            let keys: Vec<KeyFingerprint> = providers.iter().map(describe).collect();
            match groups.iter_mut().find(|(_, others)| *others == keys) {
                Some((patterns, _)) => patterns.push(pattern.to_string()),
                None => groups.push((vec![pattern.to_string()], keys)),
            }
        }
        let of_group = |(patterns, keys): (Vec<String>, Vec<KeyFingerprint>)| {
            keys.into_iter().map(move |key| KeyFingerprint { resources: patterns.join(","), ..key })
        };
        groups.into_iter().flat_map(of_group).collect()
    }

    /// Rebuilds a configuration from [`Self::fingerprints`]. The result can be compared with others,
    /// but has no secrets. Returns `None` if the list is invalid or may have been truncated.
    #[must_use]
    pub fn from_fingerprints(keys: &[KeyFingerprint]) -> Option<Self> {
        let mut encryption = KeyFingerprint::fit_in_report(keys).then(Self::default)?;
        for KeyFingerprint { resources, provider, name, fingerprint } in keys {
            let kind = PROVIDERS.into_iter().find(|kind| kind == provider)?;
            let key = Provider { kind, name: name.clone(), fingerprint: fingerprint.clone(), config: Value::Null };
            for resource in resources.split(',') {
                encryption.0.entry(Pattern::new(resource)).or_default().push(key.clone());
            }
        }
        // Comparisons are quadratic in the number of resources, which a machine could inflate.
        (encryption.0.len() <= 4 * LIST_MAX).then_some(encryption)
    }
}
