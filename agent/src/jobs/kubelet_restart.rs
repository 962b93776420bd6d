//! The `restart-kubelet` job, which restarts the kubelet of a node that is not drained.

use muster_model::maintenance::upgrade::Target;

use crate::jobs::kubeadm::Kubeadm;
use crate::jobs::update::Upgrade;
use crate::jobs::{Job, JobReporter, done};
use crate::report::JobResult;

impl Kubeadm {
    /// Restarts the kubelet, and waits until the cluster shows that it is running.
    pub(crate) async fn restart_kubelet(&self, job: &Job, reporter: &JobReporter) -> JobResult {
        let upgrade = Upgrade::new(self, job, reporter, Target::default());
        let restart = async {
            upgrade.run("systemctl", &["restart", "kubelet"]).await?;
            let problem = "the restarted kubelet does not renew its Lease: see `journalctl -u kubelet`";
            upgrade.await_heartbeat(problem).await
        };
        let outcome = Box::pin(upgrade.awaiting_pods(Box::pin(restart))).await;
        JobResult::of(outcome.map(|()| done("the kubelet was restarted".to_owned())))
    }
}
