//! The inputs that the checks share.

use crate::host::Host;
use crate::preflight::{Finding, Preflight, Requirements};

pub(super) const KUBELET_UNIT: &str = "/etc/systemd/system/kubelet.service";

/// The inputs and findings of one run of the agent's preflight checks.
pub(super) struct Checks<'a> {
    pub(super) host: &'a dyn Host,
    pub(super) requirements: &'a Requirements,
    pub(super) report: &'a Preflight,
    pub(super) findings: Vec<Finding>,
}
