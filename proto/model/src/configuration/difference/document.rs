//! Flattens static Pod manifests and kubelet configurations, so that they can be compared.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
};

use serde_json::{Map, Value, json};

use super::{Component, Difference, Kind};
use crate::configuration::config_map::{
    equivalence::{equivalent, is_blank},
    leaves::{List, leaves, push},
};

/// The etcd flags that differ between `kubeadm init`, `join` and `upgrade`. etcd ignores them once
/// it has data.
const BOOTSTRAP_FLAGS: [&str; 2] = ["initial-cluster", "initial-cluster-state"];
/// The CA directories that kubeadm mounts only if they exist, so that installing a package changes
/// the manifests that it renders.
const OPTIONAL_CA_DIRECTORIES: [&str; 6] = [
    "/etc/ca-certificates",
    "/etc/pki",
    "/etc/pki/ca-trust",
    "/etc/pki/tls/certs",
    "/usr/local/share/ca-certificates",
    "/usr/share/ca-certificates",
];

/// The kind and path of a setting.
type Setting = (Kind, Vec<String>);

/// A flattened static Pod manifest or kubelet configuration. Two documents are equal if they mean
/// the same.
#[derive(Clone)]
pub struct Document {
    component: Component,
    settings: BTreeMap<Setting, Value>,
}

impl Document {
    /// Flattens the static Pod manifest of `component`.
    #[must_use]
    pub fn of_manifest(component: Component, pod: &Value) -> Self {
        let mut document = Self { component, settings: BTreeMap::new() };
        let mut containers = by_name(&pod["spec"]["containers"]);
        let mut volumes = by_name(&pod["spec"]["volumes"]);
        let mut main_name = component.to_string();
        if !containers.contains_key(&main_name) {
            main_name = pod["spec"]["containers"][0]["name"].as_str().unwrap_or_default().to_owned();
        }
        if let Some(Value::Object(main)) = containers.get_mut(&main_name) {
            document.take_flags(main);
            document.take_volumes(main, &mut volumes);
            for (name, entry) in List::Envs.entries(&main.remove("env").unwrap_or_default()) {
                document.add(Kind::Env, name, entry);
            }
        }
        let mut spec = pod["spec"].as_object().cloned().unwrap_or_default();
        spec.insert("containers".to_owned(), Value::Object(containers));
        spec.insert("volumes".to_owned(), Value::Object(volumes));
        document.add_fields(&json!({ "metadata": pod["metadata"], "spec": spec }), |path, value| {
            path == ["metadata", "creationTimestamp"] || is_blank(value)
        });
        document
    }

    /// Flattens a `KubeletConfiguration`.
    #[must_use]
    pub fn of_kubelet(config: &Value) -> Self {
        let mut document = Self { component: Component::Kubelet, settings: BTreeMap::new() };
        document.add_fields(config, |path, value| match path.first().map(String::as_str) {
            // kubeadm takes the runtime's endpoint from the node, and not in all versions.
            Some("apiVersion" | "kind" | "containerRuntimeEndpoint") => true,
            // An empty path disables DNS lookups, unlike an absent one.
            Some("resolvConf") => false,
            // kubeadm writes the unset logging options as zeros.
            Some("logging") => is_blank(value) || equivalent(value, &json!(0)),
            _ => is_blank(value),
        });
        document
    }

    /// Returns the local changes in this live document, compared with what kubeadm rendered.
    #[must_use]
    pub fn changes_from(&self, baseline: &Self) -> Vec<Difference> {
        self.differing(baseline).map(|setting| self.difference(setting)).collect()
    }

    /// Returns the manual changes, relative to `baseline`, that would be lost if this document were
    /// replaced with `next`.
    #[must_use]
    pub fn dropped_by(&self, baseline: &Self, next: &Self) -> Vec<Difference> {
        let dropped = self.differing(baseline).filter(|setting| !self.agrees(next, setting));
        dropped.map(|setting| self.difference(setting)).collect()
    }

    fn differing<'a>(&'a self, other: &'a Self) -> impl Iterator<Item = &'a Setting> {
        let all: BTreeSet<&Setting> = self.settings.keys().chain(other.settings.keys()).collect();
        all.into_iter().filter(move |setting| !self.agrees(other, setting))
    }

    fn agrees(&self, other: &Self, setting: &Setting) -> bool {
        match (self.settings.get(setting), other.settings.get(setting)) {
            (Some(one), Some(other)) if setting.0 == Kind::Field => equivalent(one, other),
            (one, other) => one == other,
        }
    }

    fn difference(&self, setting: &Setting) -> Difference {
        Difference::new(self.component, setting.0, &setting.1, self.settings.get(setting))
    }

    fn add(&mut self, kind: Kind, name: String, entry: Value) {
        push(self.settings.entry((kind, vec![name])).or_default(), entry);
    }

    fn add_fields(&mut self, object: &Value, is_ignored: impl Fn(&[String], &Value) -> bool) {
        let fields = leaves(object).into_iter().filter(|(path, value)| !is_ignored(path, value));
        self.settings.extend(fields.map(|(path, value)| ((Kind::Field, path), value)));
    }

    /// Moves the flags out of a container's `command` and `args`. The other words stay in `command`.
    fn take_flags(&mut self, container: &mut Map<String, Value>) {
        let lists = ["command", "args"].map(|field| container.remove(field).unwrap_or_default());
        let text = |word: &Value| word.as_str().map_or_else(|| word.to_string(), str::to_owned);
        let mut words = lists.iter().filter_map(Value::as_array).flatten().map(text).peekable();
        let mut command = Vec::new();
        while let Some(word) = words.next() {
            if !word.starts_with('-') {
                command.push(Value::String(word));
                continue;
            }
            let flag = word.trim_start_matches('-');
            let (name, value) = match flag.split_once('=') {
                Some((name, value)) => (name, value.to_owned()),
                None => (flag, words.next_if(|next| !next.starts_with('-')).unwrap_or_else(|| "true".to_owned())),
            };
            if name.contains(char::is_whitespace) {
                // The word includes a value, which must not become part of a name: names are not
                // redacted.
                command.push(Value::String(word.clone()));
            } else if self.component != Component::Etcd || !BOOTSTRAP_FLAGS.contains(&name) {
                self.add(Kind::Flag, name.to_owned(), Value::String(value));
            }
        }
        container.insert("command".to_owned(), Value::Array(command));
    }

    /// Moves the volumes that kubeadm's `extraVolumes` can express out of `container` and `volumes`.
    fn take_volumes(&mut self, container: &mut Map<String, Value>, volumes: &mut Map<String, Value>) {
        let Some(Value::Array(mounts)) = container.get_mut("volumeMounts") else { return };
        let mut extra_volumes = Vec::new();
        mounts.retain(|mount| {
            let name = mount["name"].as_str().unwrap_or_default();
            let is_simple =
                mount.as_object().into_iter().flatten().all(|(field, value)| {
                    ["name", "mountPath", "readOnly"].contains(&field.as_str()) || is_blank(value)
                });
            let host_path = volumes.get(name).map(|volume| &volume["hostPath"]).filter(|it| it.is_object());
            let Some(host_path) = host_path.filter(|_| is_simple) else { return true };
            extra_volumes.push(json!({
                "name": name,
                "hostPath": host_path["path"],
                "pathType": host_path["type"],
                "mountPath": mount["mountPath"],
                "readOnly": mount["readOnly"],
            }));
            volumes.remove(name);
            false
        });
        for (name, entry) in List::Volumes.entries(&Value::Array(extra_volumes)) {
            if !OPTIONAL_CA_DIRECTORIES.iter().any(|directory| entry == ca_volume(directory)) {
                self.add(Kind::Volume, name, entry);
            }
        }
    }
}

/// Returns the volume with which kubeadm mounts a CA directory.
fn ca_volume(directory: &str) -> Value {
    json!({
        "name": directory.trim_start_matches('/').replace('/', "-"),
        "hostPath": directory,
        "pathType": "DirectoryOrCreate",
        "mountPath": directory,
        "readOnly": true,
    })
}

fn by_name(list: &Value) -> Map<String, Value> {
    let items = list.as_array().into_iter().flatten();
    items.map(|item| (item["name"].as_str().unwrap_or_default().to_owned(), item.clone())).collect()
}

impl PartialEq for Document {
    fn eq(&self, other: &Self) -> bool {
        self.component == other.component && self.differing(other).next().is_none()
    }
}

/// Lists the settings, and redacts values that may be secret.
impl fmt::Debug for Document {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.settings.keys().map(|setting| self.difference(setting).to_string())).finish()
    }
}
