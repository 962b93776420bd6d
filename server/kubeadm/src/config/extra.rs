//! Reads and validates the kubeadm fields of a cluster file.

mod feature_gates;

pub use feature_gates::removed_gate_error;

use muster_model::KubeadmFields;
pub(crate) use muster_model::duration::go_duration;
use muster_model::release::versions::{MINOR_VERSIONS, Source};
use serde_json::{Map, Value};
use std::{collections::BTreeSet, net::IpAddr, time::Duration};

use super::schema::{self, Field, Shape};
use crate::certs_secret::EtcdTopology;
use crate::endpoint::DEFAULT_PORT;
use crate::version::{ConfigApi, KubernetesVersion};

/// The kubelet flag that sets the node's IP addresses.
pub(super) const NODE_IP: &str = "node-ip";

/// Returns the port that the API servers listen on. This can differ from the port of the
/// control-plane endpoint.
#[must_use]
pub fn api_port(fields: &KubeadmFields) -> u16 {
    let port = fields.init["localAPIEndpoint"]["bindPort"].as_u64();
    port.and_then(|port| port.try_into().ok()).unwrap_or(DEFAULT_PORT)
}

/// Returns the configured CA lifetime for a new cluster, or `None` for kubeadm's default of 10
/// years.
#[must_use]
pub fn ca_lifetime(fields: &KubeadmFields) -> Option<Duration> {
    fields.cluster["caCertificateValidityPeriod"].as_str().and_then(go_duration)
}

/// Returns the configured lifetime of certificates that kubeadm signs, or `None` for its default of
/// 1 year.
#[must_use]
pub fn certificate_lifetime(fields: &KubeadmFields) -> Option<Duration> {
    fields.cluster["certificateValidityPeriod"].as_str().and_then(go_duration)
}

/// The controller manager's default for `--cluster-signing-duration`.
const SIGNING_DURATION: Duration = Duration::from_secs(365 * 24 * 3600);

/// Returns the lifetime of the certificates that the controller manager signs: its
/// `--cluster-signing-duration` in `fields`, or the default.
#[must_use]
pub fn signing_duration(fields: &KubeadmFields) -> Duration {
    let value = flag(&fields.cluster["controllerManager"]["extraArgs"], "cluster-signing-duration");
    value.as_deref().and_then(parse_signing_duration).unwrap_or(SIGNING_DURATION)
}

/// Parses a value of `--cluster-signing-duration`, a Go duration such as `720h`. Returns `None` if
/// it is invalid or zero.
#[must_use]
pub fn parse_signing_duration(text: &str) -> Option<Duration> {
    go_duration(text).filter(|duration| !duration.is_zero())
}

/// Returns the comma-separated paths of the TLS files that control-plane nodes use to connect to
/// external etcd, or `None` if none are configured.
#[must_use]
pub fn external_etcd_files(fields: &KubeadmFields) -> Option<String> {
    let external = &fields.cluster["etcd"]["external"];
    let files: Vec<&str> =
        ["caFile", "certFile", "keyFile"].iter().filter_map(|file| external[file].as_str()).collect();
    (!files.is_empty()).then(|| files.join(", "))
}

/// Checks whether the given kubeadm version has the kubeadm feature gate `name`. Returns `true` if
/// Muster has no data on the gate in that version.
#[must_use]
pub fn has_feature_gate(version: &KubernetesVersion, name: &str) -> bool {
    feature_gates::unknown_kubeadm_gate_error(name, version.minor()).is_none()
}

/// Checks whether kubelets wait for a cloud controller manager to initialise their Nodes
/// (`cloud-provider: external`).
#[must_use]
pub fn has_cloud_provider(fields: &KubeadmFields) -> bool {
    let args = |tree: &Value| read_args(&tree["nodeRegistration"]["kubeletExtraArgs"]).unwrap_or_default();
    args(&fields.join)
        .iter()
        .chain(&args(&fields.init))
        .any(|arg| arg.name == "cloud-provider" && arg.value == "external")
}

/// Returns the value of a flag in `extraArgs` or `kubeletExtraArgs`. If the flag is repeated, the
/// last value wins.
#[must_use]
pub fn flag(args: &Value, name: &str) -> Option<String> {
    read_args(args)?.into_iter().rfind(|arg| arg.name == name).map(|arg| arg.value)
}

/// Returns the etcd topology that these fields configure.
#[must_use]
pub fn etcd_topology(fields: &KubeadmFields) -> EtcdTopology {
    if fields.has_external_etcd() { EtcdTopology::External } else { EtcdTopology::Stacked }
}

/// A validation error for one kubeadm field of a cluster file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ExtraProblem {
    /// The field's path below `kubeadm:`, such as `init.nodeRegistration.name`.
    pub path: String,
    /// The error message, without a trailing period.
    pub reason: String,
}

/// All validation errors in the kubeadm fields of a cluster file.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{}", .0.iter().map(|one| format!("kubeadm.{}: {}", one.path, one.reason)).collect::<Vec<_>>().join("; "))]
pub struct ExtraProblems(pub Vec<ExtraProblem>);

/// Validates the kubeadm fields of a cluster file for a Kubernetes version. Reports all unknown
/// fields, fields of other API versions, wrong types and Muster-managed fields at once. For a version that
/// is newer than Muster's schemas, [`unknown_fields`] reports the unknown fields instead.
pub fn validate_extra(version: &KubernetesVersion, extra: &KubeadmFields) -> Result<(), ExtraProblems> {
    check(version.config_api(), version, extra)
}

/// Returns the fields that Muster passes to kubeadm without validation, because `version` is newer
/// than Muster's schemas.
pub(crate) fn unknown_fields(version: &KubernetesVersion, extra: &KubeadmFields) -> Vec<ExtraProblem> {
    run_checks(version.config_api(), version, extra).unknown
}

/// Validates the cluster file's kubeadm fields against kubeadm API version `api` and the Kubernetes
/// `version`.
pub(super) fn check(api: ConfigApi, version: &KubernetesVersion, extra: &KubeadmFields) -> Result<(), ExtraProblems> {
    let problems = run_checks(api, version, extra).problems;
    if problems.is_empty() { Ok(()) } else { Err(ExtraProblems(problems)) }
}

fn run_checks<'a>(api: ConfigApi, version: &'a KubernetesVersion, extra: &KubeadmFields) -> Check<'a> {
    let mut check = Check { api, version, problems: Vec::new(), unknown: Vec::new() };
    for (section, tree, fields) in [
        ("init", &extra.init, schema::INIT),
        ("cluster", &extra.cluster, schema::CLUSTER),
        ("join", &extra.join, schema::JOIN),
        ("kubelet", &extra.kubelet, schema::KUBELET),
        ("proxy", &extra.proxy, schema::PROXY_CONFIGURATION),
    ] {
        check.tree(section, tree, fields);
    }
    check.etcd(&extra.cluster["etcd"]);
    check
}

struct Check<'a> {
    api: ConfigApi,
    version: &'a KubernetesVersion,
    problems: Vec<ExtraProblem>,
    /// The unknown fields that are accepted because the version is newer than the schemas.
    unknown: Vec<ExtraProblem>,
}

impl Check<'_> {
    fn problem(&mut self, path: &str, reason: impl Into<String>) {
        self.problems.push(ExtraProblem { path: path.to_owned(), reason: reason.into() });
    }

    fn tree(&mut self, path: &str, value: &Value, fields: &'static [Field]) {
        match value {
            Value::Null => {}
            Value::Object(tree) => self.fields(path, tree, fields),
            _ => self.problem(path, "must be an object"),
        }
    }

    fn fields(&mut self, path: &str, tree: &Map<String, Value>, fields: &'static [Field]) {
        for (name, value) in tree {
            let path = format!("{path}.{name}");
            match schema::find(fields, name) {
                None => self.unknown_field(path, fields, name),
                Some(field) => match self.availability(field) {
                    Some(reason) => self.problem(&path, reason),
                    // As in kubeadm's own files, null is the same as absent.
                    None if value.is_null() => {}
                    None => self.shape(&path, value, field.shape),
                },
            }
        }
    }

    fn unknown_field(&mut self, path: String, fields: &[Field], name: &str) {
        let with_schemas = MINOR_VERSIONS.iter().rfind(|row| row.source == Source::Code).map_or(0, |row| row.minor);
        match fields.iter().find(|field| field.name.eq_ignore_ascii_case(name)) {
            Some(field) => self.problem(&path, format!("unknown field, did you mean {}?", field.name)),
            None if self.version.minor() > with_schemas => {
                let reason = format!(
                    "Muster knows only the fields of Kubernetes 1.{with_schemas} and earlier, so it passes this one to \
                     kubeadm unchecked"
                );
                self.unknown.push(ExtraProblem { path, reason });
            }
            None => self.problem(&path, "unknown field"),
        }
    }

    /// Returns an error message if the field does not exist in the target kubeadm API version or
    /// Kubernetes version.
    fn availability(&self, field: &Field) -> Option<String> {
        let target = format!("{} (Kubernetes {})", self.api.api_version(), self.version);
        if matches!(field.shape, Shape::Owned(_)) {
            return None;
        }
        if self.api < field.from {
            let first = field.from.first_minor();
            return Some(format!("{target} has no such field, it was added in Kubernetes 1.{first}"));
        }
        if self.version.minor() < field.since_minor {
            return Some(format!("{target} has no such field, it was added in Kubernetes 1.{}", field.since_minor));
        }
        (self.api > field.until)
            .then(|| format!("{target} has no such field, it was removed after {}", field.until.api_version()))
    }

    fn shape(&mut self, path: &str, value: &Value, shape: Shape) {
        match shape {
            Shape::Owned(reason) => self.problem(path, format!("cannot be set here: {reason}")),
            Shape::Open => {}
            Shape::Text => self.expect(path, value.is_string(), "a string (put it in quotes)"),
            Shape::Flag => self.expect(path, value.is_boolean(), "true or false"),
            Shape::Checked(check, expected) => self.expect(path, value.as_str().is_some_and(check), expected),
            Shape::Names => {
                let is_name = |name: &Value| name.as_str().is_some_and(schema::is_certificate_name);
                let fits = value.as_array().is_some_and(|list| list.iter().all(is_name));
                self.expect(path, fits, "a list of DNS names (the first part may be *) and IP addresses");
            }
            Shape::Number => self.expect(path, value.is_number(), "a number (without quotes)"),
            Shape::TextMap => {
                let texts = value.as_object().is_some_and(|map| map.values().all(Value::is_string));
                self.expect(path, texts, "a map of strings (put numbers in quotes)");
            }
            Shape::Port => {
                let fits = value.as_u64().is_some_and(|port| (1..=u64::from(u16::MAX)).contains(&port));
                self.expect(path, fits, "a port, 1 to 65535");
            }
            Shape::Duration => {
                let fits = value.as_str().and_then(go_duration).is_some();
                self.expect(path, fits, "a duration such as 1h30m0s");
            }
            Shape::Texts | Shape::Union => {
                let texts = value.as_array().is_some_and(|list| list.iter().all(Value::is_string));
                self.expect(path, texts, "a list of strings");
            }
            Shape::Gates => {
                let gates = value.as_object().is_some_and(|map| map.values().all(Value::is_boolean));
                self.expect(path, gates, "a map of names to true or false");
                let why_not = if path.starts_with("cluster.") {
                    feature_gates::unknown_kubeadm_gate_error
                } else {
                    feature_gates::removed_gate_error
                };
                for name in value.as_object().filter(|_| gates).into_iter().flat_map(Map::keys) {
                    self.gate(path, name, why_not);
                }
            }
            Shape::Args(owned) => self.args(path, value, owned),
            Shape::Tree(fields) => self.tree(path, value, fields),
            Shape::Trees(fields) => match value.as_array() {
                None => self.problem(path, "must be a list"),
                Some(items) => items.iter().enumerate().for_each(|(index, item)| {
                    let path = format!("{path}[{index}]");
                    match item.is_object() {
                        true => self.tree(&path, item, fields),
                        false => self.problem(&path, "must be an object"),
                    }
                }),
            },
        }
    }

    /// Checks etcd fields that are mutually exclusive or depend on each other (kubeadm's
    /// `ValidateEtcd`).
    fn etcd(&mut self, etcd: &Value) {
        let external = &etcd["external"];
        if !external.is_null() && !etcd["local"].is_null() {
            self.problem("cluster.etcd", "local and external are mutually exclusive");
        }
        let [ca, certificate, key] = ["caFile", "certFile", "keyFile"].map(|file| !external[file].is_null());
        if certificate != key {
            self.problem("cluster.etcd.external", "certFile and keyFile must be set together");
        } else if certificate && !ca {
            self.problem("cluster.etcd.external", "certFile and keyFile need caFile");
        }
        let is_plain = |url: &Value| url.as_str().is_some_and(|url| !url.starts_with("https://"));
        if ca && external["endpoints"].as_array().is_some_and(|urls| urls.iter().any(is_plain)) {
            self.problem("cluster.etcd.external.endpoints", "must begin with https://, because caFile is set");
        }
    }

    fn gate(&mut self, path: &str, name: &str, why_not: fn(&str, u32) -> Option<String>) {
        if let Some(reason) = why_not(name, self.version.minor()) {
            self.problem(&format!("{path}.{name}"), reason);
        }
    }

    fn expect(&mut self, path: &str, fits: bool, what: &str) {
        if !fits {
            self.problem(path, format!("must be {what}"));
        }
    }

    fn args(&mut self, path: &str, value: &Value, owned: &[(&str, &str)]) {
        let Some(args) = read_args(value) else {
            return self.problem(path, "must be a list of {name, value} or a map, with string values");
        };
        let mut seen = BTreeSet::new();
        for arg in &args {
            let name = arg.name.trim_start_matches('-');
            if name == "feature-gates" {
                let gates = arg.value.split(',').filter_map(|gate| gate.split_once('='));
                for (gate, _) in gates {
                    if let Some(reason) = feature_gates::removed_gate_error(gate.trim(), self.version.minor()) {
                        self.problem(&format!("{path}.{name}"), format!("{}: {reason}", gate.trim()));
                    }
                }
            }
            if name.is_empty() || name.len() != arg.name.len() {
                self.problem(path, format!("{:?} must be a flag name without leading dashes", arg.name));
            } else if let Some((_, reason)) = owned.iter().find(|(owned, _)| *owned == name && !arg.is_for_all_nodes())
            {
                self.problem(&format!("{path}.{name}"), format!("cannot be set here: {reason}"));
            } else if !seen.insert(name) && self.api < ConfigApi::V1Beta4 {
                let (api, version) = (self.api.api_version(), self.version);
                let reason =
                    format!("{name:?} is given more than once, which {api} (Kubernetes {version}) can't express");
                self.problem(&format!("{path}.{name}"), reason);
            }
        }
    }
}

/// A command-line flag of a component.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Arg {
    pub(crate) name: String,
    pub(crate) value: String,
}

impl Arg {
    /// Returns whether this flag is `--node-ip=0.0.0.0` or `--node-ip=::`. These values select only
    /// an IP family, so all nodes can share them.
    fn is_for_all_nodes(&self) -> bool {
        self.name == NODE_IP && self.value.parse().is_ok_and(|address: IpAddr| address.is_unspecified())
    }
}

/// Parses a component's `extraArgs`, which may be a list of `{name, value}` or a map. Converts
/// integer and boolean values to strings. Returns `None` if the input is malformed or a value is a
/// float.
pub(crate) fn read_args(value: &Value) -> Option<Vec<Arg>> {
    let text = |value: &Value| match value {
        Value::String(text) => Some(text.clone()),
        Value::Bool(flag) => Some(flag.to_string()),
        Value::Number(number) if !number.is_f64() => Some(number.to_string()),
        _ => None,
    };
    match value {
        Value::Object(map) => {
            map.iter().map(|(name, value)| Some(Arg { name: name.clone(), value: text(value)? })).collect()
        }
        Value::Array(list) => list
            .iter()
            .map(|item| match item.as_object() {
                Some(item) if item.len() == 2 => {
                    Some(Arg { name: item.get("name")?.as_str()?.to_owned(), value: text(item.get("value")?)? })
                }
                _ => None,
            })
            .collect(),
        _ => None,
    }
}

#[cfg(test)]
mod tests;
