//! The part of a cluster file that Muster rolls out to a running cluster. See
//! docs/clusters/change-configuration.md.
//!
//! A *generation* is one version of these [`Settings`]. A node applies a generation in 3 parts, its
//! host, its control plane and its kubelet, and reports a digest of each. It is updated only if a digest
//! differs.

pub mod config_map;
pub mod difference;
pub mod encryption;
pub mod endpoint;
pub mod files;
pub mod kubelet_overrides;

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};

use crate::conversion::LayoutChange;
use crate::host::HostLayers;
use crate::{ClusterSpec, KubeadmFields, Pool, Role, is_default};
use config_map::{ConfigMapChange, Flag, flags};
use files::ManagedFile;

/// The file in which a node stores the [`NodeConfiguration`] that it runs.
pub const APPLIED_PATH: &str = "/etc/kubernetes/muster/applied.json";
/// The name of the payload file that holds a [`ConfigurationChange`]. It is never written to disk.
pub const CHANGE_PATH: &str = "/run/muster/configuration.json";
/// The kubeadm patches directory of nodes whose pool has kubelet settings, unless the cluster file
/// names another one.
pub const DEFAULT_PATCHES: &str = "/etc/kubernetes/muster/patches";
/// The file name of the kubeadm patch with a pool's kubelet settings. kubeadm applies patches in
/// alphabetical order, so this one is applied after the user's patches.
pub const POOL_PATCH: &str = "kubeletconfigurationzz-muster+merge.json";

/// The `ClusterConfiguration` fields that kubeadm renders into static Pods and certificates.
pub const CONTROL_PLANE_FIELDS: [&str; 5] = ["apiServer", "controllerManager", "scheduler", "etcd", "imageRepository"];
/// The `ClusterConfiguration` fields that take effect only at the next join, certificate renewal or
/// upgrade.
pub const DEFERRED_FIELDS: [&str; 4] = ["featureGates", "certificateValidityPeriod", "dns", "proxy"];
/// The kubelet flags that take effect only when a Node registers, or that identify the Node.
pub const REGISTRATION_FLAGS: [&str; 6] =
    ["node-labels", "register-with-taints", "provider-id", "hostname-override", "node-ip", "cloud-provider"];

/// The settings that Muster rolls out. They contain no secrets.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Settings {
    /// The control plane endpoint as `HOST:PORT`, which kubeconfigs and kubeadm's ConfigMaps name.
    pub endpoint: String,
    /// The endpoints that the cluster used earlier. Their hosts stay in the API servers'
    /// certificates, and a node's kubeconfig that names one of them is outdated.
    #[serde(skip_serializing_if = "is_default")]
    pub former_endpoints: BTreeSet<String>,
    /// The virtual IP behind `endpoint`. Empty if there is none.
    #[serde(skip_serializing_if = "is_default")]
    pub virtual_ip: String,
    /// The mutable `ClusterConfiguration` fields: an object, or null if there are none.
    #[serde(skip_serializing_if = "is_default")]
    pub cluster: Value,
    /// The cluster-wide `KubeletConfiguration` fields: an object or null.
    #[serde(skip_serializing_if = "is_default")]
    pub kubelet: Value,
    /// The `KubeProxyConfiguration` fields: an object or null.
    #[serde(skip_serializing_if = "is_default")]
    pub proxy: Value,
    /// The settings of control-plane nodes.
    #[serde(skip_serializing_if = "is_default")]
    pub control_plane: LocalSettings,
    /// The settings of workers.
    #[serde(skip_serializing_if = "is_default")]
    pub worker: LocalSettings,
    /// The `KubeletConfiguration` fields of each pool that has any, by pool name.
    #[serde(skip_serializing_if = "is_default")]
    pub pools: BTreeMap<String, Value>,
    /// The managed files, sorted by path.
    #[serde(skip_serializing_if = "is_default")]
    pub files: Vec<FileVersion>,
    /// The settings of the machines' operating system and container runtime, if there are any.
    #[serde(skip_serializing_if = "is_default")]
    pub host: Option<Box<HostLayers>>,
}

/// The settings that kubeadm takes from a node's own configuration instead of a ConfigMap.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct LocalSettings {
    /// The kubeadm patches directory. Empty if there is none.
    pub patches: String,
    /// The kubelet's extra flags, without the [`REGISTRATION_FLAGS`].
    pub kubelet_flags: Vec<Flag>,
}

/// One version of a file that Muster delivers to nodes. The content is stored separately,
/// encrypted.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct FileVersion {
    /// The absolute path on the nodes.
    pub path: String,
    /// The Unix permission bits.
    pub mode: u32,
    /// The pools that get the file. Empty means all control plane pools.
    pub pools: Vec<String>,
    /// The first 8 bytes of an HMAC of the content. Only the servers have the key, so that users
    /// cannot check guesses of a secret file against it.
    pub content_hash: u64,
}

/// The configuration of one node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct NodeConfiguration {
    /// The Kubernetes node name.
    pub node_name: String,
    /// The control plane endpoint as `HOST:PORT`.
    pub endpoint: String,
    /// The static Pods and certificates. It is the default value on a worker.
    pub control_plane: Part,
    /// The kubelet.
    pub kubelet: Part,
    /// The generation of the last host settings that a rollout has applied, or 0.
    #[serde(skip_serializing_if = "is_default")]
    pub host_generation: u64,
}

/// The control plane part or the kubelet part of a node's configuration. One job applies one part.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Part {
    /// The configuration generation (version of the cluster's settings) that this part comes from.
    pub generation: u64,
    /// A digest of all settings that affect the part: 16 hexadecimal digits, or empty if there are
    /// no such settings.
    pub digest: String,
    /// The kubeadm patches directory. Empty if there is none.
    pub patches: String,
    /// The paths of the files that Muster delivers for the part.
    pub files: Vec<String>,
    /// The kubelet's extra flags. Empty for the control plane.
    pub flags: Vec<Flag>,
}

/// The input of a job that applies a new version of the cluster's configuration to a node. The
/// job's payload also holds the files to deliver.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct ConfigurationChange {
    /// The configuration that the node must reach.
    pub node: NodeConfiguration,
    /// The endpoints that must be replaced with `node.endpoint` in the node's kubeconfigs.
    pub former_endpoints: BTreeSet<String>,
    /// The change to `kubeadm-config`. Muster's leader makes it after all nodes are updated.
    pub cluster: ConfigMapChange,
    /// The change to `kubelet-config`. Muster's leader makes it after all nodes are updated.
    pub kubelet: ConfigMapChange,
    /// The change of the node's layout, if the generation is a conversion's.
    #[serde(skip_serializing_if = "is_default")]
    pub layout: Option<LayoutChange>,
}

impl ConfigurationChange {
    /// Applies the change to the documents of `kubeadm-config` and `kubelet-config`.
    pub fn apply(&self, cluster: &mut Value, kubelet: &mut Value) {
        if let Some(layout) = &self.layout {
            layout.edit_cluster(cluster);
            LayoutChange::edit_kubelet(kubelet);
        }
        self.cluster.apply(cluster);
        self.kubelet.apply(kubelet);
    }
}

impl LocalSettings {
    /// Returns the settings of the nodes with this role. Workers get those under `join`. Control planes
    /// get those under both `join` and `init`, which takes precedence, whichever command they ran.
    #[must_use]
    pub fn for_role(fields: &KubeadmFields, role: Role) -> Self {
        let mut settings = Self::from_fields(&fields.join);
        if role == Role::ControlPlane {
            let init = Self::from_fields(&fields.init);
            settings.kubelet_flags.retain(|flag| init.kubelet_flags.iter().all(|it| it.name != flag.name));
            settings.kubelet_flags.extend(init.kubelet_flags);
            if !init.patches.is_empty() {
                settings.patches = init.patches;
            }
        }
        settings
    }

    fn from_fields(fields: &Value) -> Self {
        let mut kubelet_flags = flags(&fields["nodeRegistration"]["kubeletExtraArgs"]);
        kubelet_flags.retain(|flag| !REGISTRATION_FLAGS.contains(&flag.name.as_str()));
        Self { patches: fields["patches"]["directory"].as_str().unwrap_or_default().to_owned(), kubelet_flags }
    }

    /// Writes these settings into the `init` or `join` fields of a cluster file.
    pub fn write_to(&self, fields: &mut Value) {
        let mut all = flags(&fields["nodeRegistration"]["kubeletExtraArgs"]);
        all.retain(|flag| REGISTRATION_FLAGS.contains(&flag.name.as_str()));
        all.extend(self.kubelet_flags.iter().cloned());
        if !all.is_empty() || !fields["nodeRegistration"]["kubeletExtraArgs"].is_null() {
            fields["nodeRegistration"]["kubeletExtraArgs"] = json!(all);
        }
        if !self.patches.is_empty() {
            fields["patches"] = json!({ "directory": self.patches });
        } else if let Some(fields) = fields.as_object_mut() {
            fields.remove("patches");
        }
    }
}

impl Settings {
    /// Extracts the settings from a valid spec. `hash` returns the [`FileVersion::content_hash`] of
    /// the content with one of the [`ClusterSpec::content_keys`].
    #[must_use]
    pub fn from_spec(spec: &ClusterSpec, hash: impl Fn(&str) -> u64) -> Self {
        let mut cluster = select(&spec.kubeadm.cluster, &[&CONTROL_PLANE_FIELDS[..], &DEFERRED_FIELDS].concat());
        // The location of the cluster's data is never rolled out.
        for (parent, name) in [("/etcd", "external"), ("/etcd/local", "dataDir")] {
            cluster.pointer_mut(parent).and_then(Value::as_object_mut).and_then(|fields| fields.remove(name));
        }
        let version = |file: &ManagedFile| FileVersion {
            path: file.path.clone(),
            mode: file.permissions(),
            pools: file.pools.clone(),
            content_hash: hash(&file.path),
        };
        let mut files: Vec<FileVersion> = spec.files.iter().map(version).collect();
        files.sort_by(|one, other| one.path.cmp(&other.path));
        let pools = spec.pools.iter().filter(|pool| !pool.kubelet.is_null());
        Self {
            endpoint: spec.kubernetes.endpoint.clone(),
            former_endpoints: BTreeSet::new(),
            virtual_ip: spec.kubernetes.virtual_ip.clone(),
            cluster: config_map::normalize(cluster),
            kubelet: spec.kubeadm.kubelet.clone(),
            proxy: spec.kubeadm.proxy.clone(),
            control_plane: LocalSettings::for_role(&spec.kubeadm, Role::ControlPlane),
            worker: LocalSettings::for_role(&spec.kubeadm, Role::Worker),
            pools: pools.map(|pool| (pool.name.clone(), pool.kubelet.clone())).collect(),
            files,
            host: HostLayers::from_spec(spec, hash),
        }
    }

    /// Checks whether `other` differs from these settings in nothing but the host settings.
    #[must_use]
    pub fn equals_except_host(&self, other: &Self) -> bool {
        Self { host: other.host.clone(), ..self.clone() } == *other
    }

    /// Returns the local settings that the cluster file gives to the nodes with this role.
    #[must_use]
    pub fn of_role(&self, role: Role) -> &LocalSettings {
        match role {
            Role::ControlPlane => &self.control_plane,
            Role::Worker => &self.worker,
        }
    }

    /// Returns the local settings of a node in `pool`.
    #[must_use]
    pub fn local(&self, pool: &Pool) -> LocalSettings {
        let mut local = self.of_role(pool.role).clone();
        if local.patches.is_empty() && self.pools.contains_key(&pool.name) {
            DEFAULT_PATCHES.clone_into(&mut local.patches);
        }
        local
    }

    /// Returns the path and content of the kubeadm patch with the kubelet settings of `pool`, or
    /// `None` if the pool has none.
    #[must_use]
    pub fn pool_patch(&self, pool: &Pool) -> Option<(String, String)> {
        let fields = self.pools.get(&pool.name)?;
        let directory = self.local(pool).patches;
        Some((format!("{}/{POOL_PATCH}", directory.trim_end_matches('/')), fields.to_string()))
    }

    /// Checks whether the kubelet, rather than a static Pod, uses the file on a node in `pool`.
    #[must_use]
    pub fn is_kubelet_file(&self, file: &FileVersion, pool: &Pool) -> bool {
        let is_patch = file.path.rsplit('/').next().is_some_and(|name| name.starts_with("kubeletconfiguration"));
        let mentions = || json!([self.kubelet, self.pools.get(&pool.name), self.control_plane]).to_string();
        pool.role == Role::Worker || is_patch || mentions().contains(&format!("\"{}\"", file.path))
    }

    /// Returns the configuration of a node in `pool` at `generation`, without the node's name.
    #[must_use]
    pub fn for_node(&self, generation: u64, pool: &Pool) -> NodeConfiguration {
        let LocalSettings { patches, kubelet_flags } = self.local(pool);
        let user_patches = &self.of_role(pool.role).patches;
        let files = self.files.iter().filter(|file| file.is_for(pool));
        let (of_kubelet, of_pods): (Vec<_>, Vec<_>) = files.partition(|file| self.is_kubelet_file(file, pool));
        let part = |fields: Value, files: &[&FileVersion]| Part {
            generation,
            digest: digest(json!({
                "fields": fields,
                "patches": user_patches,
                "files": files.iter().map(|file| json!([file.path, file.mode, file.content_hash])).collect::<Value>(),
            })),
            patches: patches.clone(),
            files: files.iter().map(|file| file.path.clone()).collect(),
            flags: Vec::new(),
        };
        let fields = json!({ "cluster": self.kubelet, "pool": self.pools.get(&pool.name), "flags": kubelet_flags });
        let mut kubelet = Part { flags: kubelet_flags, ..part(fields, &of_kubelet) };
        kubelet.files.extend(self.pool_patch(pool).map(|(path, _)| path));
        let control_plane = match pool.role {
            Role::ControlPlane => part(select(&self.cluster, &CONTROL_PLANE_FIELDS), &of_pods),
            Role::Worker => Part::default(),
        };
        NodeConfiguration {
            node_name: String::new(),
            endpoint: self.endpoint.clone(),
            control_plane,
            kubelet,
            host_generation: 0,
        }
    }
}

impl FileVersion {
    /// Checks whether the nodes of `pool` get this file.
    #[must_use]
    pub fn is_for(&self, pool: &Pool) -> bool {
        if self.pools.is_empty() { pool.role == Role::ControlPlane } else { self.pools.contains(&pool.name) }
    }
}

/// Returns an object with the named fields of `object`.
fn select(object: &Value, names: &[&str]) -> Value {
    let fields = object.as_object().into_iter().flatten().filter(|(name, _)| names.contains(&name.as_str()));
    fields.map(|(name, value)| (name.clone(), value.clone())).collect::<serde_json::Map<_, _>>().into()
}

pub(crate) fn digest(settings: Value) -> String {
    fn is_empty(value: &Value) -> bool {
        value.is_null()
            || value == ""
            || value.as_array().is_some_and(Vec::is_empty)
            || value.as_object().is_some_and(|fields| fields.values().all(is_empty))
    }
    if is_empty(&settings) {
        return String::new();
    }
    Sha256::digest(settings.to_string()).iter().take(8).map(|byte| format!("{byte:02x}")).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn control_planes_get_the_settings_of_init_and_join_and_workers_only_those_of_join() {
        let fields = |flags: Value| json!({ "nodeRegistration": { "kubeletExtraArgs": flags } });
        let mut kubeadm = KubeadmFields {
            init: fields(json!({ "v": "4", "system-reserved": "cpu=1", "node-ip": "::1" })),
            join: fields(json!({ "v": "2", "max-pods": "9" })),
            ..KubeadmFields::default()
        };
        kubeadm.join["patches"]["directory"] = "/p".into();
        let describe = |role| {
            let LocalSettings { patches, kubelet_flags } = LocalSettings::for_role(&kubeadm, role);
            kubelet_flags.iter().fold(patches, |text, flag| format!("{text} {}={}", flag.name, flag.value))
        };
        assert_eq!(describe(Role::ControlPlane), "/p max-pods=9 system-reserved=cpu=1 v=4");
        assert_eq!(describe(Role::Worker), "/p max-pods=9 v=2");
    }
}
