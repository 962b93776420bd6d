//! The job of `muster node restart-kubelet`.

use muster_cluster::maintenance::upgrade::Target;

use super::Upgrade;
use crate::jobs::kubeadm::{Kubeadm, Scrubber};
use crate::jobs::{Job, JobReporter, done};
use crate::report::JobResult;

impl Kubeadm {
    /// Restarts the kubelet, and waits until the cluster shows that it is running.
    pub(crate) async fn restart_kubelet(&self, job: &Job, reporter: &JobReporter) -> JobResult {
        let (host, scrubber, target) = (self.host.as_ref(), Scrubber::new(&job.payload.scrub), Target::default());
        let upgrade = Upgrade { kubeadm: self, host, job, reporter, scrubber, target, started_at_ms: host.unix_ms() };
        let restart = async {
            upgrade.run("systemctl", &["restart", "kubelet"]).await?;
            let problem = "the restarted kubelet does not renew its Lease: see `journalctl -u kubelet`";
            upgrade.await_heartbeat(problem).await
        };
        let outcome = Box::pin(restart).await;
        outcome.map_or_else(|outcome| outcome, |()| JobResult::Succeeded(done("the kubelet was restarted".to_owned())))
    }
}
