//! Checks that the kubelet accepts the containerd that a job installs or keeps. A containerd whose
//! version cannot be read passes.

use muster_model::enums::SoftwareSource;
use muster_model::release::versions::{Series, containerd_refusal};
use muster_model::{Cause, artifact};

use super::{Runtime, STAGED_CONTAINERD};
use crate::host::commands::first_line;
use crate::jobs::failed;
use crate::jobs::update::Upgrade;
use crate::report::JobResult;

impl Upgrade<'_> {
    /// Returns the version of the installed containerd.
    pub(in crate::jobs) async fn containerd_version(&self) -> Option<Series> {
        self.version_of("containerd").await
    }

    async fn version_of(&self, program: &'static str) -> Option<Series> {
        first_line(self.host, program, &["--version"]).await.split_whitespace().find_map(Series::of)
    }

    /// Fails if the kubelet refuses `containerd`, which is what `origin` has.
    fn check_series(&self, containerd: Option<Series>, origin: &str, fix: &str) -> Result<(), JobResult> {
        // A patch has no target version, and keeps the cluster's.
        let kubernetes =
            if self.target.version.is_empty() { &self.job.kubernetes_version } else { &self.target.version };
        let Some(containerd) = containerd else { return Ok(()) };
        let Some(refusal) = containerd_refusal(kubernetes, containerd) else { return Ok(()) };
        Err(failed(Cause::PreflightFailed, format!("{refusal}, but {origin} has {containerd}: {fix}")))
    }

    /// Checks the containerd that is installed now.
    pub(in crate::jobs::update) async fn check_installed_containerd(&self) -> Result<(), JobResult> {
        self.check_series(self.containerd_version().await, "this machine", "upgrade containerd on it first")
    }

    /// Checks the containerd that the job has unpacked from `file`.
    pub(super) async fn check_staged_containerd(&self, file: &str) -> Result<(), JobResult> {
        let fix = "provide a newer one, as with `muster fleet bundle create --containerd-version`";
        self.check_series(self.version_of(STAGED_CONTAINERD).await, file, fix)
    }

    /// Checks the containerd that the machine will have: its package manager's, or the installed one.
    /// One from the target's files can be checked only when it is staged.
    pub(super) async fn check_next_containerd(&self, runtime: Runtime) -> Result<(), JobResult> {
        match runtime {
            Runtime::Other => Ok(()),
            Runtime::Managed(SoftwareSource::Bundle) if self.files().any(|it| it.provides(artifact::CONTAINERD)) => {
                Ok(())
            }
            _ if self.uses_runtime_packages(runtime) => {
                if self.host.has_program("containerd") && self.check_installed_containerd().await.is_ok() {
                    return Ok(());
                }
                let fix =
                    "add a repository with a newer containerd package, or set up the machine with `software: bundle`";
                self.check_series(Box::pin(self.containerd_candidate()).await?, "the package manager", fix)
            }
            Runtime::Managed(_) | Runtime::Containerd => self.check_installed_containerd().await,
        }
    }

    /// Checks, without downloading it, that an upgrade would replace a containerd that the target refuses.
    pub(in crate::jobs::update) async fn check_containerd_for_plan(&self) -> Result<(), JobResult> {
        let runtime = self.runtime().await;
        if runtime == Runtime::Other || self.check_installed_containerd().await.is_ok() {
            return Ok(());
        }
        if self.uses_runtime_packages(runtime) {
            Box::pin(self.refresh_runtime_lists()).await?;
        }
        self.check_next_containerd(runtime).await
    }

    /// Checks whether the job takes containerd from the machine's own repositories.
    pub(super) fn uses_runtime_packages(&self, runtime: Runtime) -> bool {
        runtime == Runtime::Managed(SoftwareSource::Packages) && self.target.software == Some(SoftwareSource::Packages)
    }
}
