//! The `inspect` job, which runs the preflight checks on demand. Otherwise the agent repeats them
//! on a joined machine only when it detects a change.

use tracing::Instrument as _;

use crate::jobs::kubeadm::Kubeadm;
use crate::jobs::{JobReporter, done};
use crate::preflight::JoinProgress;
use crate::report::JobResult;

impl Kubeadm {
    /// Runs the preflight checks and sends the report to `reporter`.
    pub(crate) async fn inspect(&self, reporter: &JobReporter) -> JobResult {
        // The checks outlive a job that times out, so that they delete kubeadm's temporary files.
        let kubeadm = self.clone();
        let checks = async move { Box::pin(kubeadm.preflight(JoinProgress { joined: true, begun: true })).await };
        let Ok(report) = tokio::spawn(checks.in_current_span()).await else { return JobResult::Stopped };
        let (kubelet, kubeadm, findings) = (&report.kubelet_version, &report.kubeadm_version, report.findings.len());
        let summary = format!("kubelet {kubelet}, kubeadm {kubeadm}, findings: {findings}");
        reporter.send_preflight(report).await;
        JobResult::Succeeded(done(summary))
    }
}
