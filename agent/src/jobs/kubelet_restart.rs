//! The `restart-kubelet` job, which restarts the kubelet of a node that is not drained.

use muster_model::maintenance::upgrade::Target;

use crate::jobs::kubeadm::Kubeadm;
use crate::jobs::update::Upgrade;
use crate::jobs::update::effects::Goal;
use crate::jobs::{Job, JobReporter};
use crate::report::JobResult;

impl Kubeadm {
    /// Restarts the kubelet, and waits until the cluster shows that it is running.
    pub(crate) async fn restart_kubelet(&self, job: &Job, reporter: &JobReporter) -> JobResult {
        let upgrade = Upgrade::new(self, job, reporter, Target::default());
        let old = self.host.process_id("kubelet");
        let restart = async {
            upgrade.run("systemctl", &["restart", "kubelet"]).await?;
            let problem = "the restarted kubelet does not renew its Lease: see `journalctl -u kubelet`";
            upgrade.await_heartbeat(problem).await?;
            Box::pin(upgrade.observe(Goal::KubeletRestart(old))).await
        };
        let outcome = Box::pin(upgrade.awaiting_pods(Box::pin(restart))).await;
        JobResult::of(outcome.map(|observed| observed.done("the kubelet was restarted".to_owned())))
    }
}
