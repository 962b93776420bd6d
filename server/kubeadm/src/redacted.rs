//! A wrapper for manifests that contain a secret. It has a redacted `Debug`, no `Display`, and is
//! zeroized on drop.

use serde_json::Value;
use std::fmt;
use zeroize::{Zeroize, Zeroizing};

/// A Kubernetes object that contains a secret, ready for `kubectl apply -f -` or an API client.
#[derive(Clone, PartialEq)]
pub struct SecretManifest(Value);

impl SecretManifest {
    pub(crate) fn new(object: Value) -> Self {
        Self(object)
    }

    /// Returns the object, including its secret. Never log it or pass it on a command line.
    pub fn expose(&self) -> &Value {
        &self.0
    }

    /// Serializes the object as a JSON request body.
    pub fn to_body(&self) -> Zeroizing<Vec<u8>> {
        Zeroizing::new(self.0.to_string().into_bytes())
    }

    /// Returns `metadata.name`, which is safe to include in messages.
    pub fn name(&self) -> &str {
        self.0["metadata"]["name"].as_str().unwrap_or_default()
    }
}

impl fmt::Debug for SecretManifest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "SecretManifest({}, [redacted])", self.name())
    }
}

impl Drop for SecretManifest {
    fn drop(&mut self) {
        wipe(&mut self.0);
    }
}

/// Zeroizes every string in a JSON tree. The recursion is shallow, because only manifests built by
/// this crate are passed in.
fn wipe(value: &mut Value) {
    match value {
        Value::String(text) => text.zeroize(),
        Value::Array(items) => items.iter_mut().for_each(wipe),
        Value::Object(fields) => fields.values_mut().for_each(wipe),
        Value::Null | Value::Bool(_) | Value::Number(_) => {}
    }
}

#[cfg(test)]
mod tests {
    use muster_secrets::seal::SecretText;
    use serde_json::json;

    use super::*;

    #[test]
    fn debug_output_redacts_secret() {
        let text = SecretText::from("s3cret".to_owned());
        let manifest = SecretManifest::new(json!({"metadata": {"name": "n"}, "data": {"k": "s3cret"}}));
        assert!(!format!("{text:?}{manifest:?}").contains("s3cret"));
        assert_eq!(manifest.name(), "n");
    }

    #[test]
    fn wipe_clears_all_nested_strings() {
        let mut tree = json!({"a": ["x", {"b": "y"}], "c": 1});
        wipe(&mut tree);
        assert_eq!(tree, json!({"a": ["", {"b": ""}], "c": 1}));
    }
}
