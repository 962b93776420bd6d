//! The `adopt` step, which verifies a manually restored control plane without modifying it.

use rustls_pki_types::CertificateDer;
use rustls_pki_types::pem::PemObject as _;

use super::control_plane::ETCD;
use super::{Cause, Kubeadm};
use crate::etcd::alarm;
use crate::executor::{Job, JobReporter};
use crate::preflight::JoinProgress;
use crate::report::{Failure, JobResult, Observations};

/// Files that `kubeadm init` creates on every control-plane node.
const REQUIRED_FILES: [&str; 3] =
    ["/etc/kubernetes/admin.conf", "/etc/kubernetes/kubelet.conf", "/etc/kubernetes/manifests/kube-apiserver.yaml"];

impl Kubeadm {
    /// Verifies that this machine runs a control plane with the cluster's CA, and that the local
    /// etcd has no active alarm.
    pub(super) async fn adopt(&self, job: &Job, reporter: &JobReporter) -> JobResult {
        let refuse = |why: String| JobResult::Failed(Failure::untouched(Cause::InvalidConfiguration, why));
        if let Some(path) = REQUIRED_FILES.iter().find(|path| !self.host.exists(path)) {
            return refuse(format!("no control plane runs on this machine: there is no {path}"));
        }
        for file in &job.payload.files {
            let own = certificates(&self.host.read(&file.path).unwrap_or_default());
            if !certificates(&file.content).iter().any(|expected| own.contains(expected)) {
                return refuse(format!("this control plane belongs to another cluster: {} differs", file.path));
            }
        }
        if let Some(problem) = self.etcd_alarm().await {
            return JobResult::Failed(Failure::untouched(Cause::EtcdUnhealthy, problem));
        }
        reporter.send_preflight(self.preflight(JoinProgress { joined: true, begun: true }).await).await;
        JobResult::Succeeded(Observations::default())
    }

    /// Returns an error message if the local etcd has an alarm or cannot be queried. Alarms survive
    /// an etcd snapshot restore, and a member with an alarm rejects writes.
    async fn etcd_alarm(&self) -> Option<String> {
        if !self.host.exists(&ETCD.manifest()) {
            return None;
        }
        let fix = "for NOSPACE, run `etcdctl defrag` and `etcdctl alarm disarm`; for CORRUPT, restore another snapshot";
        match self.host.etcd_report().await {
            Ok(report) if report.members.iter().all(|it| it.status.is_none()) => {
                Some("no etcd member returned its status".to_owned())
            }
            Ok(report) => alarm(&report).map(|alarm| format!("etcd has the alarm {alarm} and refuses writes: {fix}")),
            Err(error) => Some(error.to_string()),
        }
    }
}

fn certificates(pem: &[u8]) -> Vec<CertificateDer<'static>> {
    CertificateDer::pem_slice_iter(pem).flatten().collect()
}
