//! Runs unmodified kubeadm, parses its output and diagnoses its failures.
//!
//! Secrets are passed to kubeadm only in files, never as arguments. Every line of its output is
//! redacted before further processing.

mod adopt;
mod advice;
mod argv;
mod ca_bundles;
mod call;
mod cause;
mod certificates;
mod changes;
mod configuration;
mod control_plane;
mod drift;
mod executor;
mod existing_cluster;
#[cfg(test)]
mod field;
mod image_pulls;
mod inspect;
mod join;
mod kubelet_certificate;
mod logs;
mod manifests;
mod membership;
mod output;
mod patches;
mod preflight;
mod preserved_files;
mod probe;
mod reboot;
mod renew;
mod reset;
mod scrub;
mod tunnel_targets;
mod upgrade;

pub use argv::{init_remainder, join_arguments};
pub use cause::{Cause, Diagnosis, diagnose};
pub use configuration::{mask, skip_phases};
pub use executor::Kubeadm;
pub use output::phase_of;
pub use scrub::Scrubber;
pub(crate) use tunnel_targets::etcd_address;

/// The Node annotation in which kubeadm before 1.34 stores the container runtime's socket.
const CRI_SOCKET_ANNOTATION: &str = "kubeadm.alpha.kubernetes.io/cri-socket";
