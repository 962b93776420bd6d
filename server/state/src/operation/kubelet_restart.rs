//! The restart of kubelets on request (docs/clusters/drain-reboot.md).

use super::job_work::JobWork;
use crate::{
    maintenance::passes::{Nodes, Pass},
    record::JobKind,
};

/// Containers keep running while the kubelet restarts, so the pass drains no node.
pub(super) const WORK: JobWork = JobWork(Pass::new(Nodes::All, JobKind::RestartKubelet));
