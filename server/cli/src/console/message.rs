//! Machine-readable output: a protobuf message as canonical JSON or YAML, tagged with `apiVersion`
//! and `kind`.

use serde::Serialize;

use crate::exit::{Exit, Failure};

/// The `apiVersion` of `-o json` and `-o yaml` output.
const API_VERSION: &str = "muster/v1";

/// A protobuf message tagged with `apiVersion` and `kind` for output. A message with its own `kind`
/// field, such as a token, must be wrapped in a list to avoid a duplicate key.
#[derive(Debug, Serialize)]
pub(crate) struct Document<'a, T> {
    #[serde(rename = "apiVersion")]
    api_version: &'static str,
    kind: &'static str,
    #[serde(flatten)]
    message: &'a T,
}

impl<'a, T> Document<'a, T> {
    /// Wraps `message` in a document of the given `kind`.
    pub(crate) fn new(kind: &'static str, message: &'a T) -> Self {
        Self { api_version: API_VERSION, kind, message }
    }
}

/// Serialises a document as indented JSON.
pub(crate) fn json_pretty(document: &impl Serialize) -> Result<String, Failure> {
    serde_json::to_string_pretty(document).map_err(|error| serialisation_error(&error))
}

/// Serialises a document as a single line of JSON, for streaming.
pub(crate) fn json_line(document: &impl Serialize) -> Result<String, Failure> {
    serde_json::to_string(document).map_err(|error| serialisation_error(&error))
}

/// Serialises a document as YAML, with the same content as its JSON form.
pub(crate) fn yaml(document: &impl Serialize) -> Result<String, Failure> {
    // Convert through JSON, because the canonical protobuf mapping is defined only for JSON.
    let value: serde_json::Value =
        serde_json::from_str(&json_line(document)?).map_err(|error| serialisation_error(&error))?;
    serde_saphyr::to_string(&value).map_err(|error| serialisation_error(&error))
}

fn serialisation_error(error: &dyn std::fmt::Display) -> Failure {
    Failure::new(Exit::Failed, format!("cannot serialise the output: {error}"))
}

/// The body of a list document.
#[derive(Serialize)]
pub(crate) struct Items<'a, T> {
    pub(crate) items: &'a [T],
}

#[cfg(test)]
mod tests {
    use muster_proto::admin::v1::{Cluster, ClusterLock, LockList};

    use super::*;

    fn mk_locks() -> LockList {
        let lock = ClusterLock {
            cluster: "prod".into(),
            kind: "etcd-join".into(),
            waiting: vec!["cp2".into(), "on".into()],
            since: Some(muster_proto::Timestamp { seconds: 1_795_348_800, nanos: 0 }),
            grants: 2,
            ..ClusterLock::default()
        };
        LockList { items: vec![lock], ..LockList::default() }
    }

    #[test]
    fn json_output_starts_with_the_api_version_and_kind() {
        assert_eq!(
            json_line(&Document::new("LockList", &mk_locks())).unwrap(),
            concat!(
                r#"{"apiVersion":"muster/v1","kind":"LockList","items":[{"cluster":"prod","kind":"etcd-join","#,
                r#""holder":"","holderName":"","#,
                r#""since":"2026-11-22T12:00:00+00:00","waiting":["cp2","on"],"grants":"2"}],"nextPageToken":""}"#
            )
        );
    }

    #[test]
    fn default_values_are_present() {
        let cluster = serde_json::to_value(Document::new("Cluster", &Cluster::default())).unwrap();
        let values = ["workersReady", "initialised", "warnings"].map(|field| cluster[field].to_string());
        assert_eq!(values, ["0", "false", "[]"]);
    }

    #[test]
    fn yaml_round_trips_to_same_value_as_json() {
        let text = yaml(&Document::new("LockList", &mk_locks())).unwrap();
        let back: serde_json::Value = serde_saphyr::from_str(&text).unwrap();
        assert_eq!(back, serde_json::to_value(Document::new("LockList", &mk_locks())).unwrap());
        assert!(text.starts_with("apiVersion: muster/v1\n"), "{text}");
    }
}
