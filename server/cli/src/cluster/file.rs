//! Reads and writes `cluster.yaml`, the cluster definition that users keep in version control.
//!
//! Reading fails on invalid values and on unknown keys, except for keys in embedded kubeadm
//! configuration. Each error shows its position and source line.

mod fault;
mod spans;

use std::collections::BTreeMap;

use muster_kubeadm::{cluster_spec, kubeadm_file::is_kubeadm_file, spec_secrets};
use muster_model::{ClusterSpec, Fault, check::Faults};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::console::plain;
use crate::exit::{Exit, Failure};

/// Maximum size of a cluster file in bytes. A file that lists 1,000 nodes uses about a tenth of
/// this.
pub(crate) const BYTES_MAX: u64 = 4 << 20;

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
struct ClusterFile {
    api_version: String,
    kind: String,
    metadata: Metadata,
    spec: ClusterSpec,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct Metadata {
    name: String,
    #[serde(default)]
    labels: BTreeMap<String, String>,
}

/// Parses and validates a cluster file. `file` is the name used in error messages.
///
/// # Errors
/// Fails if `text` is not a cluster file or contains invalid values. All validation errors are
/// reported together.
pub fn read(text: &str, file: &str) -> Result<ClusterSpec, Failure> {
    if is_kubeadm_file(text) {
        let message =
            format!("{file} is a kubeadm configuration, not a cluster file (apiVersion: muster/v1, kind: Cluster)");
        let next = format!("muster cluster import --kubeadm {file} converts it to a cluster file");
        return Err(Failure::new(Exit::Invalid, message).with_next(next));
    }
    let source = fault::Source { text, file };
    let options = serde_saphyr::options! { with_snippet: false };
    let document = serde_saphyr::from_str_with_options(text, options);
    let ClusterFile { api_version, kind, metadata, mut spec } = document
        .map_err(|error| kubernetes_manifest_error(text, file).unwrap_or_else(|| source.parse_failure(&error)))?;
    let mut faults = Faults::default();
    faults.check("apiVersion", require_value(&api_version, "apiVersion", "muster/v1"));
    faults.check("kind", require_value(&kind, "kind", "Cluster"));
    if !spec.name.is_empty() {
        faults.add("spec.name", "the cluster name belongs in metadata.name");
    }
    if !spec.labels.is_empty() {
        faults.add("spec.labels", "the cluster's labels belong in metadata.labels");
    }
    (spec.name, spec.labels) = (metadata.name, metadata.labels);
    faults.0.extend(cluster_spec::faults(&spec));
    reject(&faults.0, text, file).map(|()| spec)
}

/// Fails with each of `faults` and its position in `text`, if there are any.
pub(super) fn reject(faults: &[Fault], text: &str, file: &str) -> Result<(), Failure> {
    if faults.is_empty() {
        return Ok(());
    }
    let key_spans = spans::parse_spans(text);
    // Do not show source lines: any of them may hold the secret, and CI pipelines keep their
    // output.
    let has_secret = faults.iter().any(|fault| fault.problem == spec_secrets::PROBLEM);
    let source = fault::Source { text: if has_secret { "" } else { text }, file };
    let all: Vec<String> =
        faults.iter().map(|fault| source.format_error(key_spans.find(&fault.field), &fault.problem)).collect();
    Err(Failure::new(Exit::Invalid, all.join("\n")))
}

/// Returns a specific error if `text` is a Kubernetes manifest instead of a cluster file.
fn kubernetes_manifest_error(text: &str, file: &str) -> Option<Failure> {
    let value = |key| {
        Some(text.lines().find_map(|line| line.strip_prefix(key))?.split_whitespace().next()?.trim_matches(['"', '\'']))
    };
    let kind = value("kind:").filter(|_| value("apiVersion:").is_some_and(|api| !api.starts_with("muster")))?;
    let message =
        format!("{file} is a Kubernetes {}, not a cluster file (apiVersion: muster/v1, kind: Cluster)", plain(kind));
    Some(Failure::new(Exit::Invalid, message).with_next(format!("kubectl apply -f {file}")))
}

/// Serializes `spec` as a cluster file.
///
/// # Errors
/// Fails if a value cannot be represented in YAML.
pub fn write(spec: &ClusterSpec) -> Result<String, Failure> {
    let mut of_spec = spec.clone();
    let mut metadata = json!({ "name": std::mem::take(&mut of_spec.name) });
    if !of_spec.labels.is_empty() {
        metadata["labels"] = json!(std::mem::take(&mut of_spec.labels));
    }
    let file = [
        ("apiVersion", "muster/v1".into()),
        ("kind", "Cluster".into()),
        ("metadata", metadata),
        ("spec", of_spec.to_json()),
    ];
    let parts = file.into_iter().map(|(key, value): (_, Value)| {
        let options = serde_saphyr::ser_options! { prefer_block_scalars: false };
        serde_saphyr::to_string_with_options(&BTreeMap::from([(key, value)]), options)
    });
    let parts: Result<String, _> = parts.collect();
    parts.map_err(|error| Failure::new(Exit::Invalid, error.to_string()))
}

fn require_value(value: &str, key: &str, wanted: &str) -> Result<(), String> {
    if value == wanted { Ok(()) } else { Err(format!("{key} is {value:?}, only {wanted} is supported")) }
}

#[cfg(test)]
mod tests;
