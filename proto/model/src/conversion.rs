//! The conversion of a node's layout, such as Kubespray's, to kubeadm's own. See docs/reference/conversion.md.
//!
//! An agent reports the [`Layout`] that it found. The servers plan a configuration generation from these reports, and
//! the jobs that apply it also get a [`LayoutChange`].

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::configuration::config_map::Flag;
use crate::configuration::difference::{Component, Difference, Kind};
use crate::is_default;

/// kubeadm's directory for certificates and keys.
pub const PKI_DIRECTORY: &str = "/etc/kubernetes/pki";
/// The maximum size of [`KubeletLayout::configuration`], in bytes. Kubespray's default has about 1,200.
pub const KUBELET_CONFIGURATION_MAX: usize = 8 * 1024;
/// The fields of a `KubeletConfiguration` that may hold a node's own address or identity, each with the flag that
/// sets it. A conversion keeps such a value on the node, as that flag.
pub const NODE_FIELDS: [(&str, &str); 4] = [
    ("address", "address"),
    ("healthzBindAddress", "healthz-bind-address"),
    ("providerID", "provider-id"),
    ("containerRuntimeEndpoint", "container-runtime-endpoint"),
];

/// How a joined node differs, or differed before its conversion, from kubeadm's layout. The default is kubeadm's layout.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "camelCase", default)]
pub struct Layout {
    /// The directory to which [`PKI_DIRECTORY`] is a symlink, such as `/etc/kubernetes/ssl`. Empty if it is none.
    #[serde(skip_serializing_if = "is_default")]
    pub pki_directory: String,
    /// The kubelet's settings, if it does not read them from the files that kubeadm writes.
    #[serde(skip_serializing_if = "is_default")]
    pub kubelet: Option<Box<KubeletLayout>>,
    /// The etcd member on a control plane, if it is a systemd service.
    #[serde(skip_serializing_if = "is_default")]
    pub etcd: Option<Box<EtcdLayout>>,
    /// Why the node cannot be converted. Each entry names a problem and its fix, and has no secret.
    #[serde(skip_serializing_if = "is_default")]
    pub obstacles: Vec<String>,
}

/// The settings of a kubelet that has its own unit.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "camelCase", default)]
pub struct KubeletLayout {
    /// The fields of its `--config` file as a JSON object, without `apiVersion`, `kind` and the values of
    /// [`NODE_FIELDS`] that stay on the node.
    pub configuration: String,
    /// Its flags, without `--config`, `--kubeconfig`, `--bootstrap-kubeconfig` and those of [`NODE_FIELDS`].
    pub flags: Vec<Flag>,
}

/// An etcd member that runs as a systemd service.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "camelCase", default)]
pub struct EtcdLayout {
    /// The member's name, such as `etcd1`.
    pub name: String,
    /// The version, such as `3.5.26`.
    pub version: String,
    /// The absolute path of the data directory.
    pub data_directory: String,
    /// The advertised peer URL, such as `https://192.0.2.11:2380`.
    pub peer_url: String,
    /// The `sha256:…` pins of the CAs that the member trusts.
    pub ca_pins: Vec<String>,
    /// The settings that kubeadm does not set itself, as flags. `ETCD_LOG_LEVEL=info` is `log-level`.
    pub flags: Vec<Flag>,
}

/// What a conversion changes in addition to the settings of its configuration generation.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct LayoutChange {
    /// The static Pod that replaces each etcd service. `None` if etcd stays as it is.
    pub etcd: Option<EtcdPod>,
}

/// The static Pod that replaces an etcd service.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct EtcdPod {
    /// The version that the members run before and afterwards, such as `3.5.26`.
    pub version: String,
    /// The image's tag, such as `3.5.26-0`. kubeadm derives the repository from the `ClusterConfiguration`.
    pub tag: String,
    /// The absolute path of the data directory.
    pub data_directory: String,
}

impl Layout {
    /// Checks whether the node has had kubeadm's layout all along.
    #[must_use]
    pub fn is_kubeadms(&self) -> bool {
        *self == Self::default()
    }
}

impl LayoutChange {
    /// Gives the `ClusterConfiguration` in `document` kubeadm's paths and, if etcd is converted, a local etcd.
    pub fn edit_cluster(&self, document: &mut Value) {
        set(document, &["certificatesDir"], json!(PKI_DIRECTORY));
        if let Some(etcd) = &self.etcd {
            set(document, &["etcd", "local", "dataDir"], json!(etcd.data_directory));
            document.get_mut("etcd").and_then(Value::as_object_mut).and_then(|etcd| etcd.remove("external"));
        }
    }

    /// Gives the `KubeletConfiguration` in `document` kubeadm's path of the cluster's CA. Call this before the
    /// cluster file's fields are applied, which may name another CA.
    pub fn edit_kubelet(document: &mut Value) {
        set(document, &["authentication", "x509", "clientCAFile"], json!(format!("{PKI_DIRECTORY}/ca.crt")));
    }

    /// Checks whether the conversion replaces the setting that a local change concerns, so that nothing is lost.
    #[must_use]
    pub fn replaces(&self, change: &Difference) -> bool {
        let is_etcd_client = change.component == Component::ApiServer
            && change.kind == Kind::Flag
            && ["etcd-servers", "etcd-cafile", "etcd-certfile", "etcd-keyfile"].contains(&change.name.as_str());
        // A kubelet with its own unit has never read the file that kubeadm wrote.
        change.component == Component::Kubelet || (self.etcd.is_some() && is_etcd_client)
    }
}

/// Sets the field at `path`, and replaces each parent that is no object.
fn set(document: &mut Value, path: &[&str], value: Value) {
    let field = path.iter().fold(document, |parent, name| {
        if !parent.is_object() {
            *parent = json!({});
        }
        &mut parent[*name]
    });
    *field = value;
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn external_etcd_is_replaced_only_if_etcd_is_converted() {
        let before = json!({ "certificatesDir": "/etc/kubernetes/ssl", "etcd": { "external": { "caFile": "/ca" } } });
        let edited = |change: LayoutChange| {
            let mut document = before.clone();
            change.edit_cluster(&mut document);
            document
        };
        let pod = EtcdPod { data_directory: "/data".to_owned(), ..EtcdPod::default() };
        let local = json!({ "certificatesDir": PKI_DIRECTORY, "etcd": { "local": { "dataDir": "/data" } } });
        assert_eq!(edited(LayoutChange { etcd: Some(pod) }), local);
        assert_eq!(
            edited(LayoutChange::default()),
            json!({ "certificatesDir": PKI_DIRECTORY, "etcd": before["etcd"] })
        );
    }
}
