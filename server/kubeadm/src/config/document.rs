//! Builds configuration documents and serializes them as YAML.

use std::time::Duration;

use muster_secrets::seal::SecretText;
use serde_json::{Map, Value, json};

use super::schema::Field;
use super::{ConfigError, Rendered, merge};
use crate::version::ConfigApi;

/// A YAML document under construction.
pub(super) struct Document {
    pub(super) tree: Map<String, Value>,
    section: &'static str,
    fields: &'static [Field],
}

impl Document {
    /// Creates a configuration document with only `apiVersion` and `kind` set. `section` names the
    /// matching section of the cluster file, such as `init`. `fields` is the document's schema.
    pub(super) fn new(section: &'static str, api_version: &str, kind: &str, fields: &'static [Field]) -> Self {
        let mut tree = Map::new();
        tree.insert("apiVersion".to_owned(), api_version.into());
        tree.insert("kind".to_owned(), kind.into());
        Self { tree, section, fields }
    }

    /// Sets a field, unless the value is `None`.
    pub(super) fn set(&mut self, name: &str, value: impl Into<Option<Value>>) {
        set(&mut self.tree, name, value);
    }

    /// Merges the user's kubeadm fields, `extra`, into the document. Returns the result, converted
    /// to kubeadm API version `api`.
    pub(super) fn finish(mut self, extra: &Value, api: ConfigApi) -> Result<Map<String, Value>, ConfigError> {
        merge::merge(&mut self.tree, extra, self.fields);
        merge::convert_to_api_version(&mut self.tree, self.fields, api, self.section)?;
        Ok(self.tree)
    }
}

/// Sets the field `name` of a JSON object, unless the value is `None`.
pub(super) fn set(tree: &mut Map<String, Value>, name: &str, value: impl Into<Option<Value>>) {
    if let Some(value) = value.into() {
        tree.insert(name.to_owned(), value);
    }
}

/// Returns the document's `skipPhases` list. Removes that field from the document if the list is
/// empty or `api` does not support it.
pub(super) fn finalize_skip_phases(tree: &mut Map<String, Value>, api: ConfigApi) -> Vec<String> {
    let phases = tree.remove("skipPhases").unwrap_or(Value::Null);
    let names = phases.as_array().into_iter().flatten().filter_map(Value::as_str);
    let names: Vec<String> = names.map(str::to_owned).collect();
    if api > ConfigApi::V1Beta2 && !names.is_empty() {
        tree.insert("skipPhases".to_owned(), json!(names));
    }
    names
}

/// Serializes the documents as one file.
pub(super) fn write(documents: Vec<Map<String, Value>>, skip_phases: Vec<String>) -> Result<Rendered, ConfigError> {
    let texts: Vec<String> = documents.iter().map(yaml).collect::<Result<_, _>>()?;
    Ok(Rendered { file: SecretText::from(texts.join("---\n")), skip_phases })
}

/// Serializes `tree` as YAML, with each value on one line. Quotes strings such as `yes`, which
/// Kubernetes' YAML 1.1 parser would otherwise read as another type.
fn yaml(tree: &Map<String, Value>) -> Result<String, ConfigError> {
    let options = serde_saphyr::ser_options! { prefer_block_scalars: false };
    serde_saphyr::to_string_with_options(tree, options).map_err(|error| ConfigError::Yaml(error.to_string()))
}

/// Formats a duration as Go and kubeadm do, such as `1h30m0s`. Fractional seconds are truncated.
pub(super) fn go_duration(duration: Duration) -> String {
    let seconds = duration.as_secs();
    let (hours, minutes, seconds) = (seconds / 3600, seconds / 60 % 60, seconds % 60);
    match (hours, minutes) {
        (0, 0) => format!("{seconds}s"),
        (0, _) => format!("{minutes}m{seconds}s"),
        _ => format!("{hours}h{minutes}m{seconds}s"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_use_go_format() {
        for (seconds, text) in [(0, "0s"), (59, "59s"), (240, "4m0s"), (5400, "1h30m0s"), (86_400, "24h0m0s")] {
            assert_eq!(go_duration(Duration::from_secs(seconds)), text);
        }
    }

    #[test]
    fn ambiguous_yaml_strings_are_quoted() {
        for text in [
            "123456.0123456789012345",
            "1e5",
            "yes",
            "on",
            "null",
            "0x1f",
            "012",
            "1_0",
            "2026-11-22",
            "12:30",
            "~",
            "",
        ] {
            let mut tree = Map::new();
            tree.insert("k".into(), text.into());
            let yaml = yaml(&tree).unwrap();
            assert!(yaml.starts_with("k: \"") || yaml.starts_with("k: '"), "{yaml}");
            let back: Value = serde_saphyr::from_str(&yaml).unwrap();
            assert_eq!(back["k"], text);
        }
    }

    #[test]
    fn skip_phases_field_is_omitted_from_v1beta2_config_files() {
        let tree = json!({ "skipPhases": ["preflight"] });
        for (api, kept) in [(ConfigApi::V1Beta2, false), (ConfigApi::V1Beta3, true)] {
            let mut tree = tree.as_object().unwrap().clone();
            assert_eq!(finalize_skip_phases(&mut tree, api), ["preflight"]);
            assert_eq!(tree.contains_key("skipPhases"), kept);
        }
    }
}
