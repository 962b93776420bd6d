//! Upgrades and reboots of a simulated machine.
//!
//! Fault keywords: `Fails=KIND` fails each job of that kind, `RebootRequired` reports that a reboot
//! is needed, and `Boots=v1.37.0` sets the Kubernetes version that runs after a reboot.

use muster_common::files;
use muster_model::Cause;
use muster_model::ca_rotation::Revisions;
use muster_model::maintenance::drain::REBOOT_REQUIRED;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::{SimulatedMachine, Simulator};
use crate::instruction::JobKind;
use crate::jobs::ca_rotation::files::DesiredPki;
use crate::jobs::{Job, JobReporter};
use crate::preflight::{Finding, Preflight};
use crate::report::Failure;

/// The component versions set by simulated upgrades. Empty before the first upgrade.
#[derive(Default, Serialize, Deserialize)]
struct Versions {
    kubelet: String,
    api_server: String,
    has_new_etcd: bool,
    pki: Revisions,
}

impl Simulator {
    fn versions(&self) -> Versions {
        let stored = self.options.versions.as_ref().and_then(|file| std::fs::read(file).ok());
        stored.and_then(|json| serde_json::from_slice(&json).ok()).unwrap_or_default()
    }

    /// Returns the faults injected into this simulated machine, as space-separated keywords.
    /// `OldEtcd=`, which simulates an outdated etcd, is omitted after etcd has been upgraded.
    pub(crate) fn reported_faults(&self) -> String {
        let faults = self.faults().unwrap_or_default();
        let applies = |word: &&str| !(word.starts_with("OldEtcd=") && self.versions().has_new_etcd);
        faults.split_whitespace().filter(applies).collect::<Vec<_>>().join(" ")
    }

    /// Returns the API server's version, or `None` before the first simulated upgrade.
    pub(super) fn api_server_version(&self) -> Option<String> {
        Some(self.versions().api_server).filter(|version| !version.is_empty())
    }

    pub(super) fn add_upgrades_to(&self, report: &mut Preflight) {
        let Versions { kubelet, api_server, pki, .. } = self.versions();
        (report.control_plane_pki, report.kubelet_pki) = (pki.control_plane, pki.kubelet);
        if !kubelet.is_empty() {
            (report.kubeadm_version, report.kubectl_version) = (kubelet.clone(), kubelet.clone());
            (report.kubelet_version, report.api_server_version) = (kubelet, api_server);
        }
        if self.has_fault(REBOOT_REQUIRED) {
            let (check, message) = (REBOOT_REQUIRED.to_owned(), "a simulated update needs a reboot".to_owned());
            report.findings.push(Finding { check, message, fatal: false, ..Finding::default() });
        }
    }

    /// Simulates the job if it is an upgrade or a reboot.
    pub(super) async fn maintain(&self, job: &Job, reporter: &JobReporter) -> Result<(), Failure> {
        if self.fault_value("Fails=").is_some_and(|kind| kind == job.kind.to_string()) {
            return Err(Failure::untouched(Cause::DiskFull, "simulated failure: no space left on device"));
        }
        let target = || job.argument.update_target().cloned().unwrap_or_default();
        let pki = || DesiredPki::of(&job.payload).map(|pki| pki.update).unwrap_or_default();
        let mut versions = self.versions();
        match (job.kind, self.fault_value("Boots=")) {
            // A configuration change keeps all versions.
            _ if target().generation != 0 => return Ok(()),
            // Pin the versions, so that they stop following the cluster's version.
            (JobKind::PrepareImages | JobKind::PrepareUpdate, _) if versions.kubelet.is_empty() => {
                versions.kubelet = self.fault_value("Runs=").unwrap_or_else(|| job.kubernetes_version.clone());
                versions.api_server = if target().control_plane { versions.kubelet.clone() } else { String::new() };
            }
            (JobKind::UpdateControlPlanePki, _) if pki().includes_kubelet => versions.pki = pki().revisions,
            (JobKind::UpdateControlPlanePki, _) => versions.pki.control_plane = pki().revisions.control_plane,
            (JobKind::UpdateKubeletPki, _) => versions.pki.kubelet = pki().revisions.kubelet,
            (JobKind::UpgradeEtcd, _) => versions.has_new_etcd = true,
            (JobKind::UpdateControlPlane, _) => versions.api_server = target().version,
            (JobKind::UpdateKubelet, _) => versions.kubelet = target().version,
            (JobKind::Reboot, Some(version)) => versions.kubelet = version,
            _ => return Ok(()),
        }
        let Some(file) = &self.options.versions else { return Ok(()) };
        files::replace(file, 0o600, json!(versions).to_string().as_bytes()).map_err(|error| {
            Failure::unclean(Cause::FilesNotWritten, format!("cannot write {}: {error}", file.display()))
        })?;
        reporter.send_preflight(self.preflight(true, Some(&job.kubernetes_version))).await;
        Ok(())
    }
}
