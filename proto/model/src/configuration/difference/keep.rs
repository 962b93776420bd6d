//! Finds the cluster file fields to set so that a rollout preserves a manual change.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};

use super::{Component, Difference, Kind, is_printable, join_path, split_path};
use crate::configuration::{
    Settings,
    config_map::leaves::{is_same, leaves, set},
};

/// The words that a YAML parser does not read as strings unless they are quoted.
const YAML_KEYWORDS: [&str; 12] =
    ["y", "n", "yes", "no", "on", "off", "true", "false", "null", "nan", "inf", "infinity"];

/// A part of the cluster file that holds the fields of one Kubernetes configuration type.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Section<'a> {
    /// The field of `spec.kubeadm` with this name.
    Kubeadm(&'static str),
    /// The `kubelet` field of the pool with this name.
    Pool(&'a str),
}

impl Difference {
    /// Checks whether `settings` keep this local change on a node in `pool`.
    ///
    /// Returns `true` if that depends on information that only the node has: a redacted value,
    /// kubeadm's defaults, or the effect of a patch. The agent checks again before it changes the
    /// node. An edited file is never kept, because `settings` do not include its content.
    #[must_use]
    pub fn is_kept_by(&self, settings: &Settings, pool: &str) -> bool {
        let Some((section, path)) = self.location(pool) else {
            return self.value.is_none() || self.may_be_patched(settings);
        };
        let fields = match section {
            Section::Kubeadm("cluster") => leaves(&settings.cluster),
            Section::Kubeadm("proxy") => leaves(&settings.proxy),
            Section::Kubeadm(_) => leaves(&settings.kubelet),
            Section::Pool(pool) => {
                let overrides = settings.pools.get(pool).map(leaves).unwrap_or_default();
                leaves(&settings.kubelet).into_iter().chain(overrides).collect()
            }
        };
        let configured = fields.get(&path);
        match self.leaf() {
            Some(local) => is_same(&path, Some(&local), configured),
            None => configured.is_some() == self.value.is_some(),
        }
    }

    /// Checks whether `settings` deliver a kubeadm patch for the component.
    fn may_be_patched(&self, settings: &Settings) -> bool {
        let directories = [&settings.control_plane.patches, &settings.worker.patches];
        let prefixes = directories.map(|it| format!("{}/{}", it.trim_end_matches('/'), self.component));
        self.component != Component::File
            && settings.files.iter().any(|file| prefixes.iter().any(|prefix| file.path.starts_with(prefix.as_str())))
    }

    /// Returns the section and path of the cluster file field that corresponds to this change, if
    /// any.
    fn location<'a>(&self, pool: &'a str) -> Option<(Section<'a>, Vec<String>)> {
        let list = match self.kind {
            Kind::Flag => Some("extraArgs"),
            Kind::Env => Some("extraEnvs"),
            Kind::Volume if self.component != Component::Etcd => Some("extraVolumes"),
            Kind::Volume | Kind::Field => None,
        };
        let cluster = Section::Kubeadm("cluster");
        let (section, parents) = match self.component {
            Component::Etcd => (cluster, vec!["etcd", "local", list?]),
            Component::ApiServer => (cluster, vec!["apiServer", list?]),
            Component::ControllerManager => (cluster, vec!["controllerManager", list?]),
            Component::Scheduler => (cluster, vec!["scheduler", list?]),
            Component::Kubelet if self.kind == Kind::Field => (Section::Pool(pool), Vec::new()),
            Component::KubeadmConfig => (cluster, Vec::new()),
            Component::KubeletConfig => (Section::Kubeadm("kubelet"), Vec::new()),
            Component::ProxyConfig => (Section::Kubeadm("proxy"), Vec::new()),
            Component::Kubelet | Component::File | Component::Host => return None,
            Component::ProxyDaemonSet | Component::DnsDeployment => return None,
        };
        Some((section, parents.into_iter().map(str::to_owned).chain(split_path(&self.name)).collect()))
    }

    /// Returns advice on how to preserve a manual change for which no cluster file YAML can be
    /// generated.
    fn advice(&self, pool: &str) -> String {
        let target = match self.component {
            Component::Kubelet => "kubeletconfiguration".to_owned(),
            other => other.to_string(),
        };
        let patch = format!(
            "deliver a kubeadm patch named {target}+json.yaml through spec.files, in the patches.directory of \
             spec.kubeadm.init and spec.kubeadm.join"
        );
        let field = self.location(pool).map(|(section, path)| match section {
            Section::Kubeadm(name) => format!("spec.kubeadm.{name}.{}", join_path(&path)),
            Section::Pool(pool) => format!("spec.pools[{pool}].kubelet.{}", join_path(&path)),
        });
        let is_config_map =
            matches!(self.component, Component::KubeadmConfig | Component::KubeletConfig | Component::ProxyConfig);
        match (field, &self.value) {
            _ if self.component.is_workload() => "declare it in an add-on (docs/clusters/add-ons.md)".to_owned(),
            _ if self.component == Component::Host => {
                "change the host settings accordingly (docs/clusters/host-settings.md)".to_owned()
            }
            (None, Some(_)) if self.component == Component::File => {
                "copy the file from the node to its source in spec.files".to_owned()
            }
            (None, None) if self.component == Component::File => "remove the file from spec.files".to_owned(),
            (None, _) => patch,
            (Some(field), Some(_)) => format!("set {field} to the local value, unless that is a secret"),
            (Some(field), None) if is_config_map => format!("remove {field}"),
            (Some(field), None) => format!("remove {field} or, if the cluster file does not set it, {patch}"),
        }
    }
}

/// Returns the YAML to merge into a cluster file to keep `differences`, each given with the pool of
/// its node. Comments explain the changes that need more than a field, and conflicts between nodes.
#[must_use]
pub fn keep_lines<'a>(differences: impl IntoIterator<Item = (&'a str, &'a Difference)>) -> String {
    let mut comments = BTreeSet::new();
    let mut fields: BTreeMap<(Section<'a>, Vec<String>), Value> = BTreeMap::new();
    for (pool, difference) in differences {
        let Some(((section, path), leaf)) = difference.location(pool).zip(difference.leaf()) else {
            comments.insert(format!("{difference}. To keep this, {}.", difference.advice(pool)));
            continue;
        };
        let first = fields.entry((section, path.clone())).or_insert_with(|| leaf.clone());
        if !is_same(&path, Some(&*first), Some(&leaf)) {
            comments.insert(format!("{difference}. This conflicts with the value below: choose one."));
        }
    }
    let mut sections: BTreeMap<Section<'a>, Value> = BTreeMap::new();
    for ((section, path), leaf) in &fields {
        set(sections.entry(*section).or_default(), path, Some(leaf), false);
    }
    let (mut spec, mut pools) = (Value::Null, Vec::new());
    for (section, fields) in sections {
        match section {
            Section::Kubeadm(name) => spec["kubeadm"][name] = fields,
            Section::Pool(name) => pools.push(json!({ "name": name, "kubelet": fields })),
        }
    }
    if !pools.is_empty() {
        spec["pools"] = Value::Array(pools);
    }
    let mut lines: Vec<String> = comments.iter().map(|comment| format!("# {comment}")).collect();
    if !spec.is_null() {
        lines.extend(block(&json!({ "spec": spec })).unwrap_or_default());
    }
    lines.iter().map(|line| escape(line) + "\n").collect()
}

/// Returns the lines of a non-empty object or list in YAML's block style, or `None` for other values.
fn block(value: &Value) -> Option<Vec<String>> {
    let mut lines = Vec::new();
    let mut fields: Vec<(&String, &Value)> = value.as_object().into_iter().flatten().collect();
    fields.sort_by_key(|(name, _)| name.as_str() != "name");
    for (name, field) in fields {
        let name = scalar(&Value::from(name.as_str()));
        match block(field) {
            Some(nested) => {
                lines.push(format!("{name}:"));
                lines.extend(nested.iter().map(|line| format!("  {line}")));
            }
            None => lines.push(format!("{name}: {}", scalar(field))),
        }
    }
    for item in value.as_array().into_iter().flatten() {
        let nested = block(item).unwrap_or_else(|| vec![scalar(item)]);
        lines.extend(nested.iter().enumerate().map(|(at, line)| format!("{} {line}", if at == 0 { '-' } else { ' ' })));
    }
    (!lines.is_empty()).then_some(lines)
}

/// Formats a value as JSON, which is valid YAML. Simple names and paths are not quoted.
fn scalar(value: &Value) -> String {
    let is_plain = |text: &&str| {
        text.starts_with(|ch: char| ch.is_ascii_alphabetic() || ch == '/')
            && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_./".contains(&byte))
            && !YAML_KEYWORDS.iter().any(|word| text.eq_ignore_ascii_case(word))
    };
    value.as_str().filter(is_plain).map_or_else(|| value.to_string(), str::to_owned)
}

/// Escapes the characters that YAML forbids. They occur only in quoted strings and comments.
fn escape(line: &str) -> String {
    line.chars().map(|ch| if is_printable(ch) { ch.to_string() } else { format!("\\u{:04x}", u32::from(ch)) }).collect()
}
