//! The job `inspect`. An agent leaves a machine alone once it has joined, so the fleet learns of a
//! new kubelet or kernel only when the agent attaches again, or by this job.

use super::Kubeadm;
use crate::executor::Feed;
use crate::preflight::Standing;
use crate::report::{Ended, Seen};

impl Kubeadm {
    /// Runs the preflight checks, and hands their report on.
    pub(super) async fn inspect(&self, feed: &Feed) -> Ended {
        let report = self.preflight(Standing { joined: true, begun: true }).await;
        let (kubelet, kubeadm, findings) = (&report.kubelet_version, &report.kubeadm_version, report.findings.len());
        let summary = format!("kubelet {kubelet}, kubeadm {kubeadm}, findings: {findings}");
        feed.inspected(report).await;
        Ended::Succeeded(Seen { summary, ..Seen::default() })
    }
}
