//! What the machine looks like before anything is done to it. No secret leaves a server before this
//! has passed.

pub use muster_cluster::facts::{Finding, Preflight};

/// How far this machine's join has come, according to its journal.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Standing {
    /// It is a member.
    pub joined: bool,
    /// A join has changed the machine and was not reset, so kubeadm's files on it belong to this
    /// join.
    pub begun: bool,
}
