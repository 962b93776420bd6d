//! Types for the preflight checks, which inspect the machine before it is modified. A server sends
//! no secrets to the machine until the checks pass.

use std::path::Path;

use muster_cluster::certificates::CertificateValidity;
use muster_common::files;

pub use muster_cluster::facts::{Finding, KUBELET_DOWN, Preflight};
pub use muster_cluster::requirements::{NOT_CHECKED, Requirements};

/// The file in the state directory that caches the preflight requirements last received from a
/// server. Interactive commands use this cache. An agent that has not joined yet waits for a server
/// to send current requirements instead.
const REQUIREMENTS: &str = "requirements.json";

/// Loads the last received preflight requirements, or the defaults if there are none.
pub(crate) fn load_requirements(state_dir: &Path) -> Requirements {
    let bytes = std::fs::read(state_dir.join(REQUIREMENTS)).unwrap_or_default();
    serde_json::from_slice(&bytes).unwrap_or_default()
}

/// Stores the requirements for [`load_requirements`].
pub(crate) fn save_requirements(state_dir: &Path, requirements: &Requirements) {
    let json = serde_json::json!(requirements).to_string();
    if let Err(error) = files::replace(&state_dir.join(REQUIREMENTS), 0o600, json.as_bytes()) {
        tracing::warn!(%error, "cannot save the cluster's requirements; `muster-agent preflight` will not use them");
    }
}

/// Returns the finding for a cluster member whose kubelet is not running.
pub(crate) fn kubelet_down() -> Finding {
    let message = "the kubelet is not running: see journalctl -u kubelet -n 50".to_owned();
    Finding { check: KUBELET_DOWN.to_owned(), message, fatal: false }
}

/// The progress of this machine's join, according to its journal.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct JoinProgress {
    /// Whether the machine has joined its cluster.
    pub joined: bool,
    /// Whether a join has modified the machine and no reset has undone the changes. If so, existing
    /// kubeadm files belong to that join.
    pub begun: bool,
}

/// The fields of the preflight report that apply only to a joined control-plane node.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ControlPlane {
    /// The expiry of each certificate, kubeconfig and CA. See [`Preflight::certificates`].
    pub certificates: Vec<CertificateValidity>,
    /// kubeadm's static Pods that are not running. See [`Preflight::stopped_pods`].
    pub stopped_pods: Vec<String>,
}

impl ControlPlane {
    pub(crate) fn add_to(self, report: &mut Preflight) {
        (report.certificates, report.stopped_pods) = (self.certificates, self.stopped_pods);
    }

    pub(crate) fn is_in(&self, report: &Preflight) -> bool {
        self.certificates == report.certificates && self.stopped_pods == report.stopped_pods
    }
}
