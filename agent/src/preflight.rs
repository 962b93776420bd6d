//! Types for the preflight checks, which inspect the machine before it is modified. A server sends
//! no secrets to the machine until the checks pass.

use std::path::Path;

use muster_common::files;
use muster_model::certificates::CertificateValidity;

pub use muster_model::facts::{Finding, KUBELET_DOWN, Preflight};
pub use muster_model::requirements::{NOT_CHECKED, Requirements};

/// The name of the file that caches the last preflight check settings received from a server.
/// Interactive commands, such as `muster-agent preflight`, read this file.
const REQUIREMENTS: &str = "requirements.json";

/// Loads the cached settings for the preflight checks, or the defaults if none are cached.
pub(crate) fn load_requirements(state_dir: &Path) -> Requirements {
    let bytes = std::fs::read(state_dir.join(REQUIREMENTS)).unwrap_or_default();
    serde_json::from_slice(&bytes).unwrap_or_default()
}

/// Caches the preflight check settings received from a server, for [`load_requirements`] to read.
pub(crate) fn save_requirements(state_dir: &Path, requirements: &Requirements) {
    let json = serde_json::json!(requirements).to_string();
    if let Err(error) = files::replace(&state_dir.join(REQUIREMENTS), 0o600, json.as_bytes()) {
        tracing::warn!(%error, "cannot save the cluster's requirements; `muster-agent preflight` will not use them");
    }
}

/// Returns the preflight warning that a joined node's kubelet is not running.
pub(crate) fn kubelet_down() -> Finding {
    let message = "the kubelet is not running".to_owned();
    Finding { check: KUBELET_DOWN.to_owned(), message, fatal: false, ..Finding::default() }
}

/// The progress of this machine's join, according to its journal.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct JoinProgress {
    /// Whether the machine has joined its cluster.
    pub joined: bool,
    /// Whether the machine has changes from a Muster join that `kubeadm reset` has not undone.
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
