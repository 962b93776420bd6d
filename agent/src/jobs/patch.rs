//! The jobs `prepare-patch` and `patch`, which download and install OS updates and the runtime of a
//! replaced bundle. See docs/clusters/os-updates.md.

use muster_model::enums::OsUpdates;
use muster_model::maintenance::drain::REBOOT_REQUIRED;
use muster_model::maintenance::patch::{Package, Patch, PatchResult, WITHHELD_MAX};
use muster_model::maintenance::upgrade::Target;
use muster_model::{Cause, JobArgument};

use crate::host::Host;
use crate::instruction::JobKind;
use crate::jobs::kubeadm::Kubeadm;
use crate::jobs::os_updates::{DOWNLOADS, Packages, has_others};
use crate::jobs::reboot::{self, kernel, services};
use crate::jobs::update::checkpoint::STAGE;
use crate::jobs::update::effects::Goal;
use crate::jobs::update::{Upgrade, check_files};
use crate::jobs::{Job, JobReporter, failed, write_failure};
use crate::report::{JobResult, Observations};

/// The [`Target`] of the last `prepare-patch`, with only the packages that this machine needs. It is
/// written once the downloads are on disk, and outlasts them, so that `patch` can be repeated.
const PREPARED: &str = "/var/lib/muster-patch/prepared.json";

fn parse_packages(patch: &Patch) -> Result<Vec<Package>, JobResult> {
    let message = "the list of packages is invalid or too long: update some of them by hand";
    Package::parse_all(&patch.packages).ok_or_else(|| failed(Cause::PayloadUnreadable, message))
}

fn texts(packages: &[Package]) -> Vec<String> {
    packages.iter().map(Package::to_string).collect()
}

fn describe(packages: usize, has_runtime: bool) -> String {
    let runtime = if has_runtime { " and the bundle's runtime" } else { "" };
    format!("{packages} package{}{runtime}", if packages == 1 { "" } else { "s" })
}

/// Returns the soaked versions that this machine can get, and notes the other updates in `result`.
async fn resolve_soaked(
    manager: &Packages<'_>,
    patch: &Patch,
    result: &mut PatchResult,
) -> Result<Vec<Package>, JobResult> {
    let invalid = || failed(Cause::PayloadUnreadable, "the list of soaked packages is invalid or too long");
    let soaked = Package::parse_all(&patch.soaked).ok_or_else(invalid)?;
    let updates = Box::pin(manager.resolve_soaked(patch.updates, &soaked)).await?;
    result.withheld = texts(&updates.withheld);
    result.withheld.truncate(WITHHELD_MAX);
    Ok(updates.versions)
}

/// Returns the versions that this machine chooses for its group, and adds them and its other findings to `result`.
async fn resolve_as_canary(
    manager: &Packages<'_>,
    patch: &Patch,
    result: &mut PatchResult,
) -> Result<Vec<String>, JobResult> {
    let versions = if patch.only_soaked {
        Box::pin(manager.refresh()).await?;
        Box::pin(resolve_soaked(manager, patch, result)).await?
    } else {
        Box::pin(manager.resolve(patch.updates)).await?
    };
    if patch.reports_installed {
        let installed = texts(&Box::pin(manager.installed()).await?);
        // Without this list, followers still get the versions that patches install.
        result.installed = if Package::parse_all(&installed).is_some() { installed } else { Vec::new() };
    }
    result.packages = texts(&versions);
    Ok(result.packages.clone())
}

/// Downloads the canary's versions that this machine needs, and returns them. Returns `None` if it needs
/// updates of further packages.
async fn follow_canary(
    host: &dyn Host,
    manager: &Packages<'_>,
    patch: &Patch,
    result: &mut PatchResult,
) -> Result<Option<Vec<Package>>, JobResult> {
    let (versions, refreshed) = (parse_packages(patch)?, Box::pin(manager.refresh()).await);
    match &refreshed {
        Ok(()) => {}
        // The reachable repositories may have the canary's versions.
        Err(JobResult::Failed(failure)) => manager.log(&format!("warning: {}", failure.message)),
        Err(stopped) => return Err(stopped.clone()),
    }
    let has_other_updates = if patch.only_soaked {
        let own = Box::pin(resolve_soaked(manager, patch, result)).await?;
        // dnf has downloaded these versions, which may not be the canary's.
        host.remove_all(DOWNLOADS).map_err(write_failure(DOWNLOADS))?;
        has_others(&own, &versions)
    } else {
        Box::pin(manager.has_other_updates(patch.updates, &versions)).await?
    };
    if has_other_updates {
        return Ok(None);
    }
    let needed = Box::pin(manager.download(&versions)).await?;
    if needed.is_empty() {
        // Only fresh lists show that there is nothing to install.
        refreshed?;
    }
    Ok(Some(needed))
}

impl Kubeadm {
    /// Runs `reboot`. The canary of a patch must then pass the probe gate.
    pub(crate) async fn reboot(&self, job: &Job, reporter: &JobReporter) -> JobResult {
        let outcome = Box::pin(reboot::reboot(self.host.as_ref(), &self.reboot_cache, job, reporter)).await;
        let is_drained = matches!(job.argument, JobArgument::Reboot { undrained: None, .. });
        match outcome {
            JobResult::Succeeded(seen) if is_drained => {
                let upgrade = Upgrade::new(self, job, reporter, Target::default());
                JobResult::of(Box::pin(upgrade.pass_probe_gate_after_reboot()).await.map(|()| seen))
            }
            other => other,
        }
    }

    /// Runs `prepare-patch` or `patch`.
    pub(crate) async fn patch(&self, job: &Job, reporter: &JobReporter) -> JobResult {
        let host = self.host.as_ref();
        let requested = job.argument.update_target().and_then(|it| Some((it.clone(), it.patch.clone()?)));
        let Some((mut target, mut patch)) = requested else { return JobResult::Failed(job.wrong_argument()) };
        if job.kind == JobKind::Patch {
            let prepared: Target = serde_json::from_slice(&host.read(PREPARED).unwrap_or_default()).unwrap_or_default();
            target = Target { probe: target.probe, ..prepared };
            let Some(prepared) = target.patch.clone().filter(|it| it.operation == patch.operation) else {
                let message = "the downloads are gone: run `muster node uncordon`, and patch the node again";
                return failed(Cause::PreflightFailed, message);
            };
            patch = prepared;
        }
        if let Err(why) = check_files(&target) {
            return failed(Cause::PayloadUnreadable, format!("invalid patch request: {why}"));
        }
        let upgrade = Upgrade::new(self, job, reporter, target);
        if job.kind == JobKind::PreparePatch {
            return JobResult::of(Box::pin(upgrade.prepare_patch(patch)).await);
        }
        upgrade.conclude(Box::pin(upgrade.install_patch(&patch)).await).await
    }
}

impl Upgrade<'_> {
    fn package_manager(&self) -> Result<Packages<'_>, JobResult> {
        if let Some(partition) = kernel::unmounted_boot_partition(self.host) {
            let message = format!("{partition} is not mounted, so a new kernel would not boot: `mount {partition}`");
            return Err(failed(Cause::PreflightFailed, message));
        }
        Packages::new(self.host, &self.job.stop, self.reporter)
    }

    async fn prepare_patch(&self, mut patch: Patch) -> Result<Observations, JobResult> {
        let removed = self.host.remove(PREPARED).and_then(|()| self.host.remove_all(DOWNLOADS));
        removed.map_err(write_failure(DOWNLOADS))?;
        let (mut needed, mut result) = (Vec::new(), PatchResult::default());
        if patch.updates != OsUpdates::None {
            let manager = self.package_manager()?;
            if patch.canary {
                patch.packages = Box::pin(resolve_as_canary(&manager, &patch, &mut result)).await?;
                needed = Box::pin(manager.download(&parse_packages(&patch)?)).await?;
            } else if let Some(downloaded) = Box::pin(follow_canary(self.host, &manager, &patch, &mut result)).await? {
                needed = downloaded;
            } else {
                let result = PatchResult { has_other_updates: true, ..result };
                let summary = "the canary's versions lack some of this node's updates".to_owned();
                // The node gets its versions in a second job.
                let observed = Box::pin(self.observe(Goal::Packages { versions: &[], downloaded: None })).await?;
                return Ok(Observations { patch: Some(Box::new(result)), ..observed.done(summary) });
            }
            let finding = Box::pin(reboot::finding(self.host, &self.kubeadm.reboot_cache)).await;
            result.needs_reboot = finding.is_some_and(|finding| finding.check == REBOOT_REQUIRED);
        }
        let versions = if patch.updates == OsUpdates::None { Vec::new() } else { parse_packages(&patch)? };
        let observed =
            Box::pin(self.observe(Goal::Packages { versions: &versions, downloaded: Some(&needed) })).await?;
        let has_runtime = Box::pin(self.stage_replaced_runtime()).await?.is_some();
        result.has_downloads = has_runtime || !needed.is_empty();
        let files = if has_runtime { self.target.files.clone() } else { Vec::new() };
        let prepared = Target {
            files,
            patch: Some(Patch { packages: texts(&needed), soaked: Vec::new(), ..patch }),
            ..self.target.clone()
        };
        let save = || {
            if needed.is_empty() { self.host.remove_all(DOWNLOADS) } else { self.host.sync_dirs(&[DOWNLOADS]) }?;
            self.host.write_atomic(PREPARED, 0o600, &serde_json::to_vec(&prepared)?)
        };
        save().map_err(write_failure(PREPARED))?;
        let summary = format!("downloaded {}", describe(needed.len(), has_runtime));
        Ok(Observations { patch: Some(Box::new(result)), ..observed.done(summary) })
    }

    async fn install_patch(&self, patch: &Patch) -> Result<Observations, JobResult> {
        let (packages, has_runtime) = (parse_packages(patch)?, !self.target.files.is_empty());
        Box::pin(self.record_probe_baseline()).await?;
        let files = self.kubeadm.drift.files.lock().await;
        Box::pin(self.recover_runtime()).await?;
        let has_downloads = !packages.is_empty() && self.host.exists(DOWNLOADS);
        if has_downloads {
            self.phase("packages");
            Box::pin(self.package_manager()?.install(&packages)).await?;
        }
        let observed = Box::pin(self.observe(Goal::Packages { versions: &packages, downloaded: None })).await?;
        if has_downloads {
            // rpm and the packages' scripts do not flush their files.
            let flushed = self.host.sync_dirs(&["/usr", "/etc", "/var/lib", "/boot", "/boot/efi"]);
            let removed = || {
                let installed = format!("{DOWNLOADS}.installed");
                self.host.remove_all(&installed)?;
                self.host.rename(DOWNLOADS, &installed)?;
                self.host.remove_all(&installed)
            };
            flushed.and_then(|()| removed()).map_err(write_failure(DOWNLOADS))?;
        }
        if let Some(change) = Box::pin(self.stage_replaced_runtime()).await? {
            self.phase("runtime");
            Box::pin(self.install_runtime(&change)).await?;
            // Otherwise it also holds the files of an upgrade.
            if self.read_checkpoint("version").is_none() {
                self.host.remove_all(STAGE).map_err(write_failure(STAGE))?;
            }
        }
        drop(files);
        let mut summary = format!("installed {}", describe(packages.len(), has_runtime));
        let why = if patch.updates == OsUpdates::None { None } else { Box::pin(self.reboot_reason()).await? };
        if let Some(why) = &why {
            summary += &format!("; reason for the reboot: {why}");
        } else {
            self.phase("verify");
            Box::pin(self.await_runtime()).await?;
            self.await_heartbeat("the kubelet does not renew its Lease: see `journalctl -u kubelet`").await?;
            Box::pin(self.pass_probe_gate()).await?;
        }
        let kernel = kernel::pending(self.host).unwrap_or_default();
        let result = PatchResult { needs_reboot: why.is_some(), kernel, ..PatchResult::default() };
        Ok(Observations { patch: Some(Box::new(result)), ..observed.done(summary) })
    }

    /// Returns why the machine must reboot. Fails if its newest kernel does not boot, so that a retry does not
    /// pass that kernel on to other machines.
    async fn reboot_reason(&self) -> Result<Option<String>, JobResult> {
        if let Some(finding) = kernel::failed_boot(self.host) {
            return Err(failed(Cause::PreflightFailed, finding.to_string()));
        }
        let reason = reboot::reason(self.host, &self.kubeadm.reboot_cache).await;
        Ok(reason.or_else(|| services::outdated(self.host, services::Code::All)))
    }
}
