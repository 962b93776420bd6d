//! The configuration that Muster has applied to this node, and the node's drift from it. See
//! docs/clusters/change-configuration.md.
//!
//! The [`baseline`] records what kubeadm rendered and Muster delivered. [`report`] compares the
//! node's files with it. The jobs that change the configuration are in `jobs::update`.

pub(crate) mod baseline;
pub(super) mod encryption;
pub(super) mod host;
pub(super) mod kubeconfigs;
pub(super) mod kubelet_overrides;
pub(super) mod layout;
pub(crate) mod manifest;
pub(crate) mod registry_hosts;
pub(super) mod render;
pub(crate) mod report;
pub(super) mod running;
pub(super) mod sans;
pub(super) mod transaction;

use std::io;

use muster_model::configuration::difference::Component;
use muster_model::configuration::{APPLIED_PATH, NodeConfiguration, Part};
use serde::{Deserialize, Serialize};

use crate::host::Host;
use crate::host::static_pods::{API, CONTROLLER_MANAGER, ETCD, SCHEDULER};
use crate::jobs::kubeadm::change_detection::KUBELET_CONFIG;

/// The directory for the node's applied configuration, its expected file contents (the baseline),
/// and backups of the files that updates replaced.
pub(crate) const DIRECTORY: &str = "/etc/kubernetes/muster";

/// The file that stores the expected content of the node's files, for drift detection. It includes
/// manifests, which may contain secrets, so only root can read it.
pub(crate) const BASELINE: &str = "/etc/kubernetes/muster/baseline.json";
/// The placeholder that is reported as a digest after an interrupted update. It matches no real digest,
/// so the server updates the node again.
const UNFINISHED: &str = "unfinished";

/// The group of components on a node that one update job changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Scope {
    /// The static Pods and their certificates.
    ControlPlane,
    /// The kubelet.
    Kubelet,
}

impl Scope {
    /// Returns the scopes that a node has, in the order in which they are updated.
    pub(crate) fn of_node(is_control_plane: bool) -> &'static [Self] {
        if is_control_plane { &[Self::ControlPlane, Self::Kubelet] } else { &[Self::Kubelet] }
    }

    /// Returns the settings in `node` for this scope: the control plane's or the kubelet's.
    pub(crate) fn part(self, node: &NodeConfiguration) -> &Part {
        match self {
            Self::ControlPlane => &node.control_plane,
            Self::Kubelet => &node.kubelet,
        }
    }

    /// Returns a mutable reference to the control plane's or the kubelet's settings in `node`.
    pub(crate) fn part_mut(self, node: &mut NodeConfiguration) -> &mut Part {
        match self {
            Self::ControlPlane => &mut node.control_plane,
            Self::Kubelet => &mut node.kubelet,
        }
    }

    /// Returns the component and path of each file that kubeadm renders for this scope.
    pub(crate) fn documents(self) -> Vec<(Component, String)> {
        match self {
            Self::ControlPlane => vec![
                (Component::Etcd, ETCD.manifest()),
                (Component::ApiServer, API.manifest()),
                (Component::ControllerManager, CONTROLLER_MANAGER.manifest()),
                (Component::Scheduler, SCHEDULER.manifest()),
            ],
            Self::Kubelet => vec![(Component::Kubelet, KUBELET_CONFIG.to_owned())],
        }
    }
}

/// Returns the component and path of each file that kubeadm renders on a control plane node.
pub(crate) fn documents() -> Vec<(Component, String)> {
    [Scope::ControlPlane.documents(), Scope::Kubelet.documents()].concat()
}

/// Reads the configuration that Muster last applied to this node. Returns `None` if it is missing
/// or invalid.
pub(crate) fn applied(host: &dyn Host) -> Option<NodeConfiguration> {
    serde_json::from_slice(&host.read(APPLIED_PATH).ok()?).ok()
}

/// Returns the paths of the files that Muster delivers for `node`. Omits paths outside
/// `/etc/kubernetes`, because callers delete these files.
pub(crate) fn managed_files(node: &NodeConfiguration) -> Vec<String> {
    let is_allowed = |path: &&String| path.starts_with("/etc/kubernetes/") && !path.contains("/../");
    node.control_plane.files.iter().chain(&node.kubelet.files).filter(is_allowed).cloned().collect()
}

/// Returns the paths of the files that Muster has delivered to this node.
pub(crate) fn delivered_files(host: &dyn Host) -> Vec<String> {
    applied(host).as_ref().map(managed_files).unwrap_or_default()
}

/// Deletes the files that Muster delivered to this node, Muster's records of the node's
/// configuration, and its backups of replaced files. They may contain keys of the cluster that the
/// machine has left.
pub(crate) fn remove(host: &dyn Host) -> io::Result<()> {
    delivered_files(host).iter().try_for_each(|path| host.remove(path))?;
    layout::remove_etcd_keys(host)?;
    host.remove_all(DIRECTORY)
}
