//! The restore jobs of a simulated machine. The snapshot is really downloaded and verified.
//!
//! The fault keywords `RestoreRefused`, `StopFails` and `RestoreFails` make the jobs
//! `prepare-restore`, `stop-control-plane` and `restore` fail.

use muster_model::Cause;

use super::{SimulatedMachine, Simulator};
use crate::instruction::JobKind;
use crate::jobs::{Job, JobReporter, etcd_backup};
use crate::report::Failure;

impl Simulator {
    /// Applies the effects of a restore job. Does nothing for other kinds of job.
    pub(super) async fn restore(&self, job: &Job, reporter: &JobReporter) -> Result<(), Failure> {
        match job.kind {
            JobKind::PrepareRestore if self.has_fault("RestoreRefused") => {
                Err(Failure::untouched(Cause::DiskFull, "simulated failure: no space for the snapshot"))
            }
            JobKind::PrepareRestore => {
                let directory = job.state_dir.join("restore");
                Box::pin(etcd_backup::download(job, reporter, &directory)).await?;
                std::fs::remove_dir_all(&directory).map_err(|error| {
                    Failure::untouched(
                        Cause::FilesNotWritten,
                        format!("cannot delete {}: {error}", directory.display()),
                    )
                })
            }
            JobKind::StopControlPlane if self.has_fault("StopFails") => {
                Err(Failure::unclean(Cause::ControlPlaneUnhealthy, "simulated failure: etcd still runs"))
            }
            JobKind::StopControlPlane => {
                self.clean(&job.state_dir);
                reporter.send_preflight(self.preflight(false, Some(&job.kubernetes_version))).await;
                Ok(())
            }
            JobKind::Restore if self.has_fault("RestoreFails") => {
                Err(Failure::unclean(Cause::ControlPlaneUnhealthy, "simulated failure: the API server is not ready"))
            }
            _ => Ok(()),
        }
    }
}
