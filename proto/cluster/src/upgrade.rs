//! What a machine is told for an upgrade of Kubernetes, and what the leader checks before one.
//! docs/upgrade-kubernetes.md has the rules.

use serde::{Deserialize, Serialize};

use crate::upkeep::Addon;

/// What a machine is to run. The argument of `fetch-programs`, `upgrade-etcd`,
/// `upgrade-control-plane` and `upgrade-kubelet`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Target {
    /// Such as `v1.34.3`.
    pub version: String,
    /// Files that an operator named. Empty: the machine's own packages and its registry.
    pub files: Vec<NamedFile>,
    /// The tag of etcd's image for `upgrade-etcd`, such as `3.5.26-0`; empty without that step.
    pub etcd_tag: String,
    /// The machine is a control plane.
    pub control_plane: bool,
    /// It is the first control plane of this version, which runs `kubeadm upgrade apply`.
    pub first: bool,
    /// The folder with kubeadm's patches on the machine; empty if it joined without.
    pub patches: String,
    /// The add-ons that `kubeadm init` left out.
    pub left_out: Vec<Addon>,
    /// The checks that the cluster file has kubeadm ignore.
    pub ignored_checks: Vec<String>,
}

/// A program or an archive of images. The digest is what is trusted, not the place.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "camelCase", default)]
pub struct NamedFile {
    /// `kubeadm`, `kubelet`, `kubectl`, or a name that ends in `.tar`: an archive of images.
    pub name: String,
    /// An `http://` or `https://` URL, or an absolute path on the machine.
    pub url: String,
    /// SHA-256 of its content, 64 hexadecimal digits.
    pub sha256: String,
    /// The machines that it is for, such as `x86_64`; empty: all.
    pub architecture: String,
    /// Only control planes need it.
    pub control_planes_only: bool,
}

/// The state of a cluster that matters before and during an upgrade.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Survey {
    /// Each member of etcd, as it answered itself. Empty with an external etcd that can't be asked.
    pub etcd: Vec<EtcdStatus>,
    /// Deprecated APIs that were asked for since the API servers started.
    pub deprecated: Vec<DeprecatedApi>,
    /// How many API servers gave no metrics. What they were asked is missing in `deprecated`.
    pub unread_api_servers: u32,
    /// Webhooks that refuse requests while they are away, and whose Pods all run on one Node.
    pub webhooks: Vec<Webhook>,
    /// PodDisruptionBudgets that allow no eviction now, as `namespace/name`.
    pub budgets: Vec<String>,
    /// Nodes by the version of their kubelet, also those that Muster has no record of.
    pub kubelets: Vec<Kubelets>,
    /// Names of all Nodes that are control planes.
    pub control_planes: Vec<String>,
    /// Names of Nodes that are not Ready.
    pub not_ready: Vec<String>,
}

/// One member of etcd.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct EtcdStatus {
    /// Its name, which kubeadm makes that of its Node.
    pub name: String,
    /// Such as `3.5.26`; empty if it did not answer.
    pub version: String,
    /// It does not vote.
    pub learner: bool,
}

/// A line of the API server's metric `apiserver_requested_deprecated_apis`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct DeprecatedApi {
    /// Such as `flowcontrol.apiserver.k8s.io/v1beta3 flowschemas`.
    pub api: String,
    /// The minor version that no longer serves it, such as `1.32`.
    pub removed_in: String,
    /// How many requests were counted.
    pub requests: u64,
    /// Who has written objects through it, by their `managedFields`. Readers leave no name.
    pub clients: Vec<String>,
}

/// An admission webhook that is away while one Node is drained.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Webhook {
    /// Its name in its configuration.
    pub name: String,
    /// That Node; empty if no Pod serves it now.
    pub node: String,
}

/// The Nodes whose kubelet has one version.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Kubelets {
    /// Such as `v1.33.4`.
    pub version: String,
    /// How many there are.
    pub count: u32,
    /// The first few names.
    pub nodes: Vec<String>,
}
