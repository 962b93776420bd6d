//! What the machine looks like before anything is done to it. No secret leaves a server before this
//! has passed.

pub use muster_cluster::facts::{Finding, KUBELET_DOWN, Preflight};

/// The finding of a member whose kubelet does not run.
pub(crate) fn kubelet_down() -> Finding {
    let message = "its kubelet does not run: journalctl -u kubelet -n 50 says why".to_owned();
    Finding { check: KUBELET_DOWN.to_owned(), message, fatal: false }
}

/// How far this machine's join has come, according to its journal.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Standing {
    /// It is a member.
    pub joined: bool,
    /// A join has changed the machine and was not reset, so kubeadm's files on it belong to this
    /// join.
    pub begun: bool,
}
