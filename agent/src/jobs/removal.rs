//! The job that takes a control plane out of service before its etcd member is removed.

use muster_model::Cause;
use muster_model::job::{JobArgument, RemovalMode};
use muster_model::maintenance::upgrade::Target;
use tokio::time::Instant;

use crate::clients::etcd;
use crate::host::static_pods::{API, CONTROLLER_MANAGER, ETCD, PODS, Pod, SCHEDULER};
use crate::jobs::kubeadm::Kubeadm;
use crate::jobs::update::{OUTAGE_TIMEOUT, Upgrade, take_over};
use crate::jobs::{Job, JobReporter, done, failed, virtual_ip, write_failure};
use crate::report::{JobResult, Observations};

/// The static Pods that stop. etcd keeps its vote until its member is removed.
const STOPPED_PODS: [Pod; 3] = [SCHEDULER, CONTROLLER_MANAGER, API];

impl Kubeadm {
    /// Hands over the virtual IP and etcd's leadership, and stops this node's API server, controller
    /// manager and scheduler permanently. Also removes the etcd member if the job's argument says so.
    pub(crate) async fn leave_control_plane(&self, job: &Job, reporter: &JobReporter) -> JobResult {
        JobResult::of(Box::pin(Upgrade::new(self, job, reporter, Target::default()).leave()).await)
    }
}

impl Upgrade<'_> {
    async fn leave(&self) -> Result<Observations, JobResult> {
        self.kubeadm.check_no_external_member(self.job)?;
        let _files = self.kubeadm.drift.files.lock().await;
        take_over(self.host).await;
        self.check_processes_visible(&PODS)?;
        self.deadline().check_before("stopping the control plane")?;
        self.phase("hand-over");
        virtual_ip::release(self.host, self.reporter).await;
        if STOPPED_PODS.iter().any(|pod| self.host.exists(&pod.manifest()) || pod.process(self.host).is_some()) {
            // An API server removes itself from the `kubernetes` Service when it stops, which needs its etcd.
            let delete = |pod: &Pod| self.host.remove(&pod.manifest()).map_err(write_failure("a static Pod manifest"));
            let stopped =
                Box::pin(self.restart(&STOPPED_PODS, async { STOPPED_PODS.iter().try_for_each(delete) })).await?;
            self.releasing(stopped.leases, Box::pin(async { Ok(()) })).await?;
        }
        virtual_ip::remove(self.host).await.map_err(|why| failed(Cause::ResetFailed, why))?;
        self.hand_over_leadership().await?;
        if self.job.argument == JobArgument::Removal(RemovalMode::RemoveMember) {
            self.phase("etcd");
            let removed = Box::pin(self.kubeadm.remove_own_member(self.job, self.reporter)).await;
            removed.map_err(|why| {
                if self.job.stop.is_cancelled() { JobResult::Stopped } else { failed(Cause::EtcdUnhealthy, why) }
            })?;
        }
        Ok(done(String::new()))
    }

    /// Makes another member etcd's leader. Removing the leader would stall all writes until an
    /// election has ended.
    async fn hand_over_leadership(&self) -> Result<(), JobResult> {
        let started_at = Instant::now();
        while ETCD.process(self.host).is_some() {
            match self.host.move_etcd_leader().await {
                Ok(Some(name)) => self.reporter.line(format!("[hand-over] {name} is etcd's leader")),
                Ok(None) => {}
                // A member that does not answer is not a working leader.
                Err(etcd::EtcdError::Unreachable(_)) => {}
                Err(error) => {
                    let problem = format!("cannot move etcd's leadership: {error}");
                    self.pause(started_at, OUTAGE_TIMEOUT, Cause::EtcdUnhealthy, &problem).await?;
                    continue;
                }
            }
            break;
        }
        Ok(())
    }
}
