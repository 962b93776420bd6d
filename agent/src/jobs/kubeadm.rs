//! What all jobs share: [`Kubeadm`], the machine on which they run. Its modules run unmodified kubeadm,
//! diagnose its failures and read its files.
//!
//! Secrets are passed to kubeadm only in files, never as arguments. Every line of its output is
//! redacted before further processing.

pub(crate) mod ca_bundles;
pub(crate) mod caches;
pub(crate) mod call;
mod cause;
pub(super) mod certificates;
pub(crate) mod change_detection;
pub(crate) mod cni_state;
pub(crate) mod control_plane;
pub(crate) mod existing_node;
pub(super) mod hints;
pub(super) mod image_pulls;
pub(crate) mod kubelet_certificate;
pub(crate) mod logs;
pub(super) mod membership;
mod output;
pub(crate) mod resolver;
pub(super) mod runtime;
mod scrub;
#[cfg(test)]
mod tests;
pub(crate) mod traces;
pub(crate) mod units;

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use muster_model::Cause;

use crate::clients::SharedHost;
use crate::instruction::PayloadFile;
use crate::preflight::Requirements;
use caches::{DriftMonitor, NeedsRestartingCache};

pub use cause::{Diagnosis, diagnose};
pub use output::phase_of;
pub use scrub::Scrubber;

/// The Node annotation in which kubeadm before 1.34 stores the container runtime's socket.
pub(crate) const CRI_SOCKET_ANNOTATION: &str = "kubeadm.alpha.kubernetes.io/cri-socket";

/// The timeout for quick kubeadm commands, such as `kubeadm config validate`.
pub(super) const SHORT_TIMEOUT: Duration = Duration::from_secs(2 * 60);

/// How far back to read component logs when diagnosing a failure, in milliseconds.
pub(super) const LOG_LOOKBACK_MS: u64 = 5 * 60_000;

/// A machine on which jobs run unmodified kubeadm. Each feature adds its jobs as methods.
#[derive(Clone)]
pub struct Kubeadm {
    pub(crate) host: SharedHost,
    /// The cluster's requirements that the preflight checks verify on this machine. `None` until a
    /// Muster server has sent them.
    requirements: Arc<Mutex<Option<Requirements>>>,
    /// Serialises preflight runs. kubeadm's checks bind ports briefly, so concurrent runs could
    /// fail. Holds the part of a joined node's last report that describes the host.
    pub(super) checking: Arc<tokio::sync::Mutex<crate::preflight::Preflight>>,
    /// Held while images are pulled before a join. A job waits for it, because only one [`ImagePulls`]
    /// can track new images at a time.
    ///
    /// [`ImagePulls`]: super::image_pulls::ImagePulls
    pub(crate) prefetching: Arc<tokio::sync::Mutex<()>>,
    /// Held while the copy of an etcd snapshot runs or is removed.
    pub(crate) snapshot_copy: Arc<tokio::sync::Mutex<()>>,
    /// The cached result of the last check for a reboot required by package updates.
    pub(crate) reboot_cache: Arc<NeedsRestartingCache>,
    /// The last count of the pending OS updates.
    pub(crate) updates_cache: Arc<Mutex<caches::PendingUpdates>>,
    /// The state of drift detection, shared by the preflight checks and the update jobs.
    pub(crate) drift: Arc<DriftMonitor>,
    /// Since when the node has failed to connect to a Service.
    pub(super) services_failing_since: Arc<Mutex<Option<tokio::time::Instant>>>,
    /// Whether the machine refuses the host settings that amount to root access.
    pub(crate) no_privileged_settings: bool,
}

impl Kubeadm {
    /// Creates an executor for `host`.
    pub fn new(host: SharedHost) -> Self {
        Self {
            host,
            requirements: Arc::default(),
            checking: Arc::default(),
            prefetching: Arc::default(),
            snapshot_copy: Arc::default(),
            reboot_cache: Arc::default(),
            updates_cache: Arc::default(),
            drift: Arc::default(),
            services_failing_since: Arc::default(),
            no_privileged_settings: false,
        }
    }

    /// Sets the cluster's requirements that the preflight checks verify. Pass `None` if the server
    /// has not sent any yet.
    pub fn require(&self, requirements: Option<Requirements>) {
        *self.requirements.lock().unwrap_or_else(PoisonError::into_inner) = requirements;
    }

    pub(crate) fn requirements(&self) -> Option<Requirements> {
        self.requirements.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Deletes the credential files at `paths`. Failures are only logged.
    pub fn sweep(&self, paths: &[String]) {
        for path in paths {
            if let Err(error) = self.host.remove(path) {
                tracing::error!(%path, %error, "cannot delete a credential file; delete it manually");
            }
        }
    }

    pub(crate) fn write_atomic(&self, files: &[PayloadFile]) -> Result<(), Diagnosis> {
        for file in files {
            self.host.write_atomic(&file.path, file.mode, &file.content).map_err(|error| Diagnosis {
                cause: Cause::FilesNotWritten,
                message: format!("cannot write {}: {error}", file.path),
                phase: None,
            })?;
        }
        Ok(())
    }
}
