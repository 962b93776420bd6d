//! The `inspect` job, which runs the preflight checks on demand. Otherwise the agent repeats them
//! on a joined machine only when a binary or kubeadm file changes.

use super::Kubeadm;
use crate::executor::Feed;
use crate::preflight::Standing;
use crate::report::{Ended, Seen};

impl Kubeadm {
    /// Runs the preflight checks and sends the report to `feed`.
    pub(super) async fn inspect(&self, feed: &Feed) -> Ended {
        let report = self.preflight(Standing { joined: true, begun: true }).await;
        let (kubelet, kubeadm, findings) = (&report.kubelet_version, &report.kubeadm_version, report.findings.len());
        let summary = format!("kubelet {kubelet}, kubeadm {kubeadm}, findings: {findings}");
        feed.inspected(report).await;
        Ended::Succeeded(Seen { summary, ..Seen::default() })
    }
}
