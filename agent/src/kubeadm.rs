//! Runs unmodified kubeadm, parses its output and diagnoses its failures.
//!
//! Secrets are passed to kubeadm only in files, never as arguments. Every line of its output is
//! redacted before further processing.

pub(crate) mod adopt;
mod argv;
pub(crate) mod ca_bundles;
pub(crate) mod call;
mod cause;
pub(crate) mod change_detection;
mod configuration;
pub(crate) mod control_plane;
mod executor;
mod existing_cluster;
mod hints;
mod image_pulls;
mod inspect;
mod join;
pub(crate) mod kubelet_certificate;
pub(crate) mod logs;
pub(crate) mod manifests;
mod membership;
mod output;
pub(crate) mod pod_network;
mod prefetch;
pub(crate) mod preflight;
pub(crate) mod preserved_files;
mod probe;
mod reset;
mod scrub;
#[cfg(test)]
mod tests;
mod tunnel_targets;

pub use argv::{init_remainder, join_arguments};
pub use cause::{Cause, Diagnosis, diagnose};
pub use configuration::{mask, skip_phases};
pub use executor::Kubeadm;
pub use output::phase_of;
pub use scrub::Scrubber;
pub(crate) use tunnel_targets::{api_server_address, etcd_address};

/// The Node annotation in which kubeadm before 1.34 stores the container runtime's socket.
pub(crate) const CRI_SOCKET_ANNOTATION: &str = "kubeadm.alpha.kubernetes.io/cri-socket";
