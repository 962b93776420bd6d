//! The certificates of a simulated control-plane node. Only their expiry dates are modelled.

use muster_common::files;
use muster_model::certificates::{CertificateKind, CertificateValidity, DEFAULT_LIFETIME_MS};
use muster_model::{Cause, JobArgument};

use super::{SimulatedMachine, Simulator};
use crate::host::clock::unix_ms;
use crate::instruction::JobKind;
use crate::jobs::{Job, JobReporter};
use crate::preflight::ControlPlane;
use crate::report::Failure;

/// The names of the simulated certificates, a subset of those on a real control-plane node.
const NAMES: [&str; 3] = ["apiserver.crt", "etcd/peer.crt", "admin.conf"];

impl Simulator {
    /// Returns the certificates and stopped Pods of a simulated control-plane node. Its API server
    /// counts as stopped once a certificate has expired.
    pub(crate) fn control_plane(&self) -> ControlPlane {
        let stored = self.options.certificates.as_ref().and_then(|file| std::fs::read(file).ok());
        let certificates: Vec<CertificateValidity> =
            stored.and_then(|json| serde_json::from_slice(&json).ok()).unwrap_or_default();
        let is_down = certificates.iter().any(|it| it.ends_ms <= unix_ms() || self.has_fault("ApiServerDown"));
        ControlPlane { certificates, stopped_pods: is_down.then(|| "kube-apiserver".to_owned()).into_iter().collect() }
    }

    /// Creates new simulated certificates if the job is a control-plane join or a renewal.
    pub(super) async fn create_certificates(&self, job: &Job, reporter: &JobReporter) -> Result<(), Failure> {
        let is_renewal = job.kind == JobKind::RenewCertificates;
        let is_join = job.kind.ends_join() && job.kind != JobKind::JoinWorker;
        let Some(file) = self.options.certificates.as_ref().filter(|_| is_renewal || is_join) else { return Ok(()) };
        if is_renewal && self.has_fault("RenewalFails") {
            return Err(Failure::untouched(Cause::DiskFull, "simulated failure: no space left on device"));
        }
        let life_ms = if let JobArgument::Renewal(settings) = &job.argument { settings.life_ms } else { None };
        let life_ms = life_ms.unwrap_or(DEFAULT_LIFETIME_MS);
        let (kind, ends_ms) = (CertificateKind::Renewable, unix_ms().saturating_add(life_ms));
        let created = NAMES.map(|name| CertificateValidity { name: name.to_owned(), kind, ends_ms, life_ms });
        files::replace(file, 0o600, serde_json::json!(created).to_string().as_bytes()).map_err(|error| {
            Failure::unclean(Cause::FilesNotWritten, format!("cannot write {}: {error}", file.display()))
        })?;
        if is_renewal {
            reporter.send_preflight(self.preflight(true, Some(&job.kubernetes_version))).await;
        }
        Ok(())
    }
}
