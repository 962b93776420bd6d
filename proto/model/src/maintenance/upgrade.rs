//! Job arguments for Kubernetes upgrades, and the cluster state that the leader checks beforehand.
//! See docs/clusters/upgrade-kubernetes.md.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::configuration::encryption::Key;
use crate::drift::Addon;
use crate::enums::SoftwareSource;
use crate::release::repository::PackageRepository;

/// How long [`Target::cleared_keys`] are valid, in milliseconds. The servers send them for this long after
/// the scan, and an agent uses them for this long after it has started the job.
pub const CLEARED_KEYS_VALID_MS: u64 = 3 * 60_000;

/// The upgrade target for one machine. It is the argument of `prepare-update`, `upgrade-etcd`,
/// `update-control-plane`, `update-kubelet` and `install-software`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
#[schemars(rename = "UpdateTarget")]
pub struct Target {
    /// The Kubernetes version, such as `v1.34.3`.
    pub version: String,
    /// The user-supplied binaries and image archives to install. If empty, the machine uses its own
    /// packages and image registry.
    pub files: Vec<NamedFile>,
    /// The package repository from the cluster file. It is unused if `files` contains binaries.
    pub package_repository: Option<PackageRepository>,
    /// The etcd image tag that the `upgrade-etcd` job installs, such as `3.5.26-0`. Empty if etcd
    /// needs no separate upgrade.
    pub etcd_tag: String,
    /// The configuration generation to apply at the node's current Kubernetes version, or 0 if the
    /// job upgrades Kubernetes. If set, the job's payload holds a
    /// [`ConfigurationChange`](crate::configuration::ConfigurationChange).
    pub generation: u64,
    /// Whether the job may discard local changes to the node's files.
    pub overwrite_drift: bool,
    /// Whether the machine is a control plane node.
    pub control_plane: bool,
    /// Whether this is the first control plane node to be upgraded, which runs `kubeadm upgrade
    /// apply`.
    pub first: bool,
    /// The kubeadm patches directory on the machine. Empty if it joined without patches.
    pub patches: String,
    /// The add-ons that `kubeadm init` skipped.
    pub excluded: Vec<Addon>,
    /// Whether the cluster was imported, so that it may lack add-ons that `excluded` does not list.
    pub imported: bool,
    /// The preflight checks that kubeadm ignores, from the cluster file.
    pub ignored_checks: Vec<String>,
    /// The source of the node software, if the node's pool has the agent install it.
    pub software: Option<SoftwareSource>,
    /// Whether the job may replace a containerd configuration that the agent did not write.
    pub replace_runtime_config: bool,
    /// The repository of the Kubernetes images, for the runtime's sandbox image. Empty selects
    /// kubeadm's default.
    pub image_repository: String,
    /// The encryption keys that the job may remove from the API server, because a scan of etcd has
    /// just found no object that needs them.
    pub cleared_keys: Vec<Key>,
    /// Whether `repair-control-plane` may restart a running etcd member without which etcd has no
    /// quorum.
    pub force: bool,
    /// Whether `update-kubelet` or `update-host` must roll back unless the updated node passes the probe gate.
    #[serde(skip_serializing_if = "crate::is_default")]
    pub probe: bool,
    /// The container images that an add-on needs. If there are any, `check-update` only checks that the
    /// machine has them or reaches their registries.
    #[serde(skip_serializing_if = "crate::is_default")]
    pub images: Vec<String>,
    /// The OS updates of `prepare-patch` and `patch`. For these jobs, `files` has only the runtime.
    #[serde(skip_serializing_if = "crate::is_default")]
    pub patch: Option<super::patch::Patch>,
    /// Whether `prepare-update` must start the new API server on a snapshot, if the update changes it.
    #[serde(skip_serializing_if = "crate::is_default")]
    pub trial_start: bool,
}

/// A binary or image archive to download. The file is verified by its digest, so the URL need not
/// be trusted.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "camelCase", default)]
pub struct NamedFile {
    /// `kubeadm`, `kubelet`, `kubectl`, or the name of an image archive ending in `.tar`.
    pub name: String,
    /// An `http://` or `https://` URL, or an absolute path on the machine.
    pub url: String,
    /// The SHA-256 of the content, as 64 hexadecimal digits.
    pub sha256: String,
    /// The size in bytes, or 0 if it is unknown.
    #[serde(skip_serializing_if = "crate::is_default")]
    pub size: u64,
    /// The architecture that the file applies to, such as `x86_64`. Empty means all.
    pub architecture: String,
    /// Whether only control plane nodes need the file.
    pub control_planes_only: bool,
    /// The SHA-256 of the zstd file that the servers send instead of the content. Empty if there is none.
    #[serde(skip_serializing_if = "crate::is_default")]
    pub compressed_sha256: String,
    /// The size of that zstd file in bytes.
    #[serde(skip_serializing_if = "crate::is_default")]
    pub compressed_size: u64,
}

impl NamedFile {
    /// Checks whether this is the file `name`, with or without gzip compression.
    #[must_use]
    pub fn provides(&self, name: &str) -> bool {
        self.name.trim_end_matches(".gz") == name.trim_end_matches(".gz")
    }
}

/// A report on a cluster's health, versions and API usage. Muster uses it to decide whether a
/// Kubernetes upgrade can start or continue.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Inspection {
    /// The status reported by each etcd member. Empty if etcd is external and cannot be queried.
    pub etcd: Vec<EtcdStatus>,
    /// The deprecated APIs that were requested since the API servers started.
    pub deprecated: Vec<DeprecatedApi>,
    /// The number of API servers whose metrics could not be read. Their requests are missing from
    /// `deprecated`.
    pub unread_api_servers: u32,
    /// Fail-closed admission webhooks whose Pods all run on one Node.
    pub webhooks: Vec<Webhook>,
    /// The Pods that can block a drain.
    pub blocking_pods: Vec<super::drain::BlockingPod>,
    /// The Nodes grouped by kubelet version, including Nodes that Muster does not manage.
    pub kubelets: Vec<Kubelets>,
    /// The names of all control plane Nodes.
    pub control_planes: Vec<String>,
    /// The names of the Nodes that are not Ready.
    pub not_ready: Vec<String>,
    /// The add-ons of kubeadm that have been changed by something else.
    pub addon_changes: Vec<AddonChange>,
}

/// The changes to the DaemonSet of kube-proxy or the Deployment of CoreDNS.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AddonChange {
    /// The add-on.
    pub addon: crate::drift::Addon,
    /// The paths of the changed fields, such as `spec.template.spec.nodeSelector`. Values are left
    /// out, because they may be secret.
    pub fields: Vec<String>,
    /// The tool that has installed the workload instead of kubeadm, such as `helm`. `fields` is then empty.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub installer: Option<String>,
}

/// The status of one etcd member.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct EtcdStatus {
    /// The member name, which kubeadm sets to the Node name.
    pub name: String,
    /// The etcd version, such as `3.5.26`. Empty if the member did not respond.
    pub version: String,
    /// Whether the member is a non-voting learner.
    pub learner: bool,
}

/// One series of the API server metric `apiserver_requested_deprecated_apis`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct DeprecatedApi {
    /// The group, version and resource, such as `flowcontrol.apiserver.k8s.io/v1beta3 flowschemas`.
    pub api: String,
    /// The Kubernetes minor version that removes the API, such as `1.32`.
    pub removed_in: String,
    /// The number of requests that were made to the deprecated API.
    pub requests: u64,
    /// The field managers that wrote objects through this API, from `managedFields`. Read-only
    /// clients are not recorded.
    pub clients: Vec<String>,
}

/// An admission webhook that becomes unavailable when a single Node is drained.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Webhook {
    /// The webhook's name in its configuration.
    pub name: String,
    /// The Node that runs the webhook's Pods. Empty if no Pod currently serves it.
    pub node: String,
}

/// The Nodes that run one kubelet version.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Kubelets {
    /// The kubelet version, such as `v1.33.4`.
    pub version: String,
    /// The number of Nodes that run this kubelet version.
    pub count: u32,
    /// The names of the first few Nodes that run this kubelet version.
    pub nodes: Vec<String>,
}
