//! The applied configuration of a simulated machine.

use std::sync::{MutexGuard, PoisonError};

use muster_common::files;
use muster_model::Cause;
use muster_model::configuration::encryption::{Encryption, KeyFingerprint};
use muster_model::configuration::{APPLIED_PATH, CHANGE_PATH, ConfigurationChange, NodeConfiguration};
use muster_model::host::{HOST_PATH, HostConfiguration};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::layout::{Conversion, Installer};
use super::{SimulatedMachine, Simulator};
use crate::instruction::JobKind;
use crate::jobs::configuration::manifest;
use crate::jobs::{Job, JobReporter};
use crate::preflight::Preflight;
use crate::report::Failure;

/// The file extension for a simulated machine's applied configuration. The file is stored next to
/// the one that holds the machine's component versions.
const EXTENSION: &str = "configuration";

/// Parses the JSON file at `path` in the job's payload.
fn from_payload<T: DeserializeOwned>(job: &Job, path: &str) -> Option<T> {
    serde_json::from_slice(&job.payload.files.iter().find(|file| file.path == path)?.content).ok()
}

/// What a simulated machine runs.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Applied {
    node: NodeConfiguration,
    encryption_keys: Vec<KeyFingerprint>,
    host_digest: String,
    conversion: Conversion,
}

/// Returns the keys of the encryption configuration in the job's payload, if it has one.
fn encryption_keys(job: &Job) -> Vec<KeyFingerprint> {
    let documents = job.payload.files.iter().map(|file| manifest::parse(&String::from_utf8_lossy(&file.content)));
    documents.filter_map(|it| Encryption::parse(&it).ok()).flat_map(|it| it.fingerprints()).collect()
}

impl Simulator {
    /// Returns the simulated machine's applied configuration. The first call loads it from disk.
    fn applied(&self) -> MutexGuard<'_, Option<Applied>> {
        let mut applied = self.applied.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(versions) = self.options.versions.as_ref().filter(|_| applied.is_none()) {
            let stored = std::fs::read(versions.with_extension(EXTENSION)).unwrap_or_default();
            *applied = serde_json::from_slice(&stored).ok();
        }
        applied
    }

    /// Replaces the applied configuration. `None` deletes it.
    pub(super) fn store_configuration(&self, node: Option<Applied>) -> Result<(), Failure> {
        if let Some(file) = self.options.versions.as_ref().map(|versions| versions.with_extension(EXTENSION)) {
            let stored = match &node {
                Some(node) => files::replace(&file, 0o600, json!(node).to_string().as_bytes()),
                None => files::remove(&file),
            };
            let unwritten = |error| format!("cannot write {}: {error}", file.display());
            stored.map_err(|error| Failure::unclean(Cause::FilesNotWritten, unwritten(error)))?;
        }
        *self.applied() = node;
        Ok(())
    }

    pub(super) fn host_digest(&self) -> String {
        self.applied().as_ref().map(|applied| applied.host_digest.clone()).unwrap_or_default()
    }

    pub(super) fn add_configuration_to(&self, report: &mut Preflight) {
        let Applied { node, encryption_keys, conversion, .. } = self.applied().clone().unwrap_or_default();
        let NodeConfiguration { control_plane, kubelet, endpoint, host_generation, .. } = node.clone();
        (report.has_encryption_config, report.encryption_keys) = (!encryption_keys.is_empty(), encryption_keys);
        report.api_endpoints = Vec::from_iter((!endpoint.is_empty()).then_some(endpoint));
        report.generation = control_plane.generation.max(kubelet.generation).max(host_generation);
        (report.control_plane_digest, report.kubelet_digest) = (control_plane.digest, kubelet.digest);
        if self.options.layout == Installer::Kubespray {
            conversion.add_to(report, &node, &self.options.seed);
        }
    }

    /// Stores the node configuration that a join step or an update job delivers. Also reports it to
    /// the server after an update and at the end of a join.
    pub(super) async fn configure(&self, job: &Job, reporter: &JobReporter) -> Result<(), Failure> {
        let current = self.applied().clone();
        if let Some(host) = from_payload::<HostConfiguration>(job, HOST_PATH) {
            let (mut next, is_joined) = (current.unwrap_or_default(), job.kind == JobKind::UpdateHost);
            next.host_digest = host.digest;
            next.node.host_generation =
                job.argument.update_target().filter(|_| is_joined).map_or(0, |it| it.generation);
            self.store_configuration(Some(next))?;
            reporter.send_preflight(self.preflight(is_joined, Some(&job.kubernetes_version))).await;
            return Ok(());
        }
        let change = from_payload::<ConfigurationChange>(job, CHANGE_PATH).map(|change| change.node);
        let is_update = change.is_some();
        let mut next = match change {
            Some(change) => {
                let mut next = current.clone().unwrap_or_default();
                match job.kind {
                    JobKind::UpdateControlPlane => {
                        (next.node.control_plane, next.encryption_keys) = (change.control_plane, encryption_keys(job));
                    }
                    JobKind::UpdateKubelet | JobKind::ConvertKubelet => next.node.kubelet = change.kubelet,
                    JobKind::UpdateKubeconfigs => next.node.endpoint = change.endpoint,
                    _ => return Ok(()),
                }
                Some(next)
            }
            None => from_payload(job, APPLIED_PATH)
                .map(|node| Applied {
                    node,
                    encryption_keys: encryption_keys(job),
                    ..current.clone().unwrap_or_default()
                })
                .or_else(|| current.clone()),
        };
        if let Some(next) = &mut next {
            next.conversion.advance(job.kind);
        }
        let is_reported = next.is_some() && (is_update || job.kind.ends_join());
        if next != current {
            self.store_configuration(next)?;
        }
        if is_reported {
            reporter.send_preflight(self.preflight(true, Some(&job.kubernetes_version))).await;
        }
        Ok(())
    }
}
