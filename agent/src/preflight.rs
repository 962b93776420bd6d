//! What the machine looks like before anything is done to it. No secret leaves a server before this
//! has passed.

pub use muster_cluster::facts::{Finding, Preflight};

/// How far this machine is on its way, as its journal says.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Standing {
    /// It is a member.
    pub joined: bool,
    /// A join has changed it and was not undone, so what lies on it is this join's own.
    pub begun: bool,
}
