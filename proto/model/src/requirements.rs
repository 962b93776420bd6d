//! A cluster's requirements for a joining machine. The server sends them to the machine's agent, so
//! that preflight checks use the same settings as kubeadm. They contain no secrets and are not
//! stored in the replicated state.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::{Role, is_default};

/// The resolver file that kubeadm configures for the kubelet when systemd-resolved is running.
pub const SYSTEMD_RESOLV_CONF: &str = "/run/systemd/resolve/resolv.conf";

/// The name of the [finding](crate::facts::Finding::check) that marks a preflight report as
/// incomplete. An agent adds it until it has received the cluster's [`Requirements`]. The server
/// does not evaluate an incomplete report.
pub const NOT_CHECKED: &str = "NotChecked";

/// The cluster settings that a machine's preflight checks test against. An empty field means that
/// the setting is unknown or imposes no requirement.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
#[expect(clippy::struct_excessive_bools, reason = "the flags are independent settings")]
pub struct Requirements {
    /// The machine's intended role, or `None` if no cluster has admitted it.
    pub role: Option<Role>,
    /// The cluster's Kubernetes version, such as `v1.36.2`.
    pub kubernetes_version: String,
    /// The Service CIDR, or two comma-separated CIDRs for dual-stack.
    pub service_subnet: String,
    /// The address that the machine's API server will advertise.
    #[serde(skip_serializing_if = "is_default")]
    pub api_address: String,
    /// The port of the machine's API server.
    #[serde(skip_serializing_if = "is_default")]
    pub api_port: u16,
    /// The etcd data directory. Empty if the machine will not run etcd.
    #[serde(skip_serializing_if = "is_default")]
    pub etcd_dir: String,
    /// The path of the container runtime socket, if the cluster file sets one.
    #[serde(skip_serializing_if = "is_default")]
    pub cri_socket: String,
    /// The cluster file's `ignorePreflightErrors`.
    #[serde(skip_serializing_if = "is_default")]
    pub ignored: Vec<String>,
    /// The flags that Muster will pass to the kubelet to identify the node, such as
    /// `hostname-override` and `node-ip`. The keys have no leading dashes.
    pub kubelet_flags: BTreeMap<String, String>,
    /// Whether the kubelet will refuse to start while swap is enabled.
    #[serde(skip_serializing_if = "is_default")]
    pub refuses_swap: bool,
    /// Whether the kubelet will use the systemd cgroup driver.
    #[serde(skip_serializing_if = "is_default")]
    pub systemd_cgroups: bool,
    /// Whether `kubeadm join` will accept this worker without IP forwarding.
    #[serde(skip_serializing_if = "is_default")]
    pub forwarding_is_optional: bool,
    /// Files and directories referenced by the cluster file that must exist on the machine.
    #[serde(skip_serializing_if = "is_default")]
    pub paths: Vec<String>,
    /// The volume plugin directory, which the controller manager's Pod will create.
    #[serde(skip_serializing_if = "is_default")]
    pub volume_plugin_dir: String,
    /// Whether the kubelet will use the `cgroupfs` cgroup driver.
    #[serde(skip_serializing_if = "is_default")]
    pub cgroupfs: bool,
    /// The control plane endpoint as `HOST:PORT`.
    #[serde(skip_serializing_if = "is_default")]
    pub endpoint: String,
    /// Whether the cluster is already running, will be initialised by this machine, or is waiting
    /// for another machine. Preflight checks use this to decide how to test the control plane
    /// endpoint.
    #[serde(skip_serializing_if = "is_default")]
    pub stage: Stage,
    /// The Pod CIDR, or two comma-separated CIDRs for dual-stack.
    #[serde(skip_serializing_if = "is_default")]
    pub pod_subnet: String,
    /// The etcd addresses on other machines that this machine must be able to reach, each as
    /// `HOST:PORT`.
    #[serde(skip_serializing_if = "is_default")]
    pub etcd: Vec<String>,
    /// The repository of the Kubernetes images. Empty if kubeadm should not pull images.
    #[serde(skip_serializing_if = "is_default")]
    pub image_repository: String,
    /// The components, such as `kube-proxy`, that the machine will run from kubeadm's default image.
    #[serde(skip_serializing_if = "is_default")]
    pub components: Vec<String>,
    /// The images from the cluster's manifests that the machine will run.
    #[serde(skip_serializing_if = "is_default")]
    pub images: Vec<String>,
    /// The resolver configuration file for Pods, if the cluster sets one.
    #[serde(skip_serializing_if = "is_default")]
    pub resolv_conf: String,
    /// The `sha256:…` public key hashes of the cluster's CA, used to detect that a machine is
    /// already a member of the cluster.
    #[serde(skip_serializing_if = "is_default")]
    pub ca_pins: Vec<String>,
    /// The virtual IP that this control plane must be able to hold, if the cluster has one.
    #[serde(skip_serializing_if = "is_default")]
    pub virtual_ip: Option<crate::virtual_ip::Requirement>,
}

/// The bootstrap stage of the cluster at the time a machine joins.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub enum Stage {
    /// The cluster is not initialised and this machine may become its first control plane node, so
    /// the control plane endpoint must route to this machine.
    First,
    /// The cluster is already running, so its control plane endpoint must respond.
    Later,
    /// The machine is waiting for another machine to become the first control plane node.
    #[default]
    #[serde(other)]
    Waiting,
}

impl Requirements {
    /// Returns whether the cluster file downgrades `check` to a warning. Matching is
    /// case-insensitive, as in kubeadm.
    #[must_use]
    pub fn ignores(&self, check: &str) -> bool {
        self.ignored.iter().any(|name| name.eq_ignore_ascii_case(check) || name.eq_ignore_ascii_case("all"))
    }

    /// Returns whether the machine will be a control plane node.
    #[must_use]
    pub fn is_control_plane(&self) -> bool {
        self.role == Some(Role::ControlPlane)
    }
}
