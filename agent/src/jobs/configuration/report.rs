//! Adds the applied configuration and the drift to the preflight report.

use std::time::Duration;

use muster_model::configuration::difference::Difference;
use muster_model::configuration::{APPLIED_PATH, NodeConfiguration, encryption};
use muster_model::facts::LIST_MAX;
use muster_model::release::VersionNumbers;
use serde_json::Value;
use tokio::time::{Instant, timeout};
use tokio_util::sync::CancellationToken;

use super::baseline::{Baseline, patch_files};
use super::encryption::fingerprints;
use super::host::HostRecord;
use super::render::{ConfigMaps, Renderer};
use super::transaction::{TRANSACTION, Transaction};
use super::{
    BASELINE, Scope, UNFINISHED, applied, delivered_files, kubeconfigs, kubelet_overrides, layout, manifest,
    registry_hosts, running,
};
use crate::clients::api::{self, Request};
use crate::host::change_hash;
use crate::host::content::read_text;
use crate::host::static_pods::API;
use crate::jobs::kubeadm::change_detection::api_server_version;
use crate::jobs::kubeadm::{Kubeadm, Scrubber, certificates};
use crate::preflight::Preflight;
use crate::report::JobResult;

/// The timeout for reading a ConfigMap. It is short, because the agent connects to a server only
/// after the preflight checks.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);

/// Fails if kubeadm is of another minor version than the node's API server, as after a restore in the
/// middle of an upgrade. The manifests that it renders would then differ without any local change.
fn check_minor(kubeadm: &str, api_server: &str) -> Result<(), String> {
    match [kubeadm, api_server].map(VersionNumbers::of) {
        [Some(own), Some(running)] if own.minor != running.minor => Err(format!(
            "kubeadm {kubeadm} cannot render the manifests of Kubernetes {api_server}: install kubeadm {api_server}"
        )),
        _ => Ok(()),
    }
}

impl Kubeadm {
    /// Adds this node's generation, its configuration's digests and its key revisions to `report`.
    pub(crate) fn add_revisions_to(&self, report: &mut Preflight) {
        let host = self.host.as_ref();
        let mut node = applied(host).unwrap_or_default();
        if let Some((scope, before)) = Transaction::load(host).ok().flatten().and_then(|it| it.applied_before(host)) {
            node = before;
            UNFINISHED.clone_into(&mut scope.part_mut(&mut node).digest);
        }
        report.generation = node.control_plane.generation.max(node.kubelet.generation).max(node.host_generation);
        (report.control_plane_digest, report.kubelet_digest) = (node.control_plane.digest, node.kubelet.digest);
        let pki = certificates::revisions(host);
        (report.control_plane_pki, report.kubelet_pki) = (pki.control_plane, pki.kubelet);
    }

    /// Adds this node's applied configuration (its generation number and digests) and its drift to
    /// `report`. While an update job is changing files, reports the last known drift.
    pub(crate) async fn add_configuration_to(&self, report: &mut Preflight) {
        let host = self.host.as_ref();
        self.add_revisions_to(report);
        report.kubelet_overrides = kubelet_overrides::foreign(host);
        report.layout = Box::pin(layout::observe(host)).await;
        report.sysctl_overrides = running::sysctl_overrides(host);
        report.ignores_registries = registry_hosts::is_ignored(host, &report.container_runtime);
        report.api_endpoints = kubeconfigs::endpoints(host);
        let api_server = manifest::parse(&read_text(host, &API.manifest()));
        report.has_encryption_config = manifest::flag(&api_server, encryption::FLAG).is_some();
        report.encryption_keys = fingerprints(host);
        if let Ok(_files) = self.drift.files.try_lock() {
            self.drift.record(Box::pin(self.detect_drift(&report.kubeadm_version)).await);
        }
        let of_host = Box::pin(HostRecord::load(host).drift(host)).await;
        let state = self.drift.state();
        report.drift = state.drift.iter().cloned().chain(of_host).take(LIST_MAX).collect();
        report.drift_error.clone_from(&state.error);
    }

    async fn detect_drift(&self, kubeadm_version: &str) -> Result<Vec<Difference>, String> {
        let host = self.host.as_ref();
        let node = applied(host).ok_or_else(|| format!("{APPLIED_PATH} is missing or invalid"))?;
        let mut baseline = Baseline::load(host);
        if !baseline.is_current(host) {
            check_minor(kubeadm_version, &api_server_version(host))?;
            self.render_baseline(&mut baseline, &node).await?;
        }
        let drift = Scope::of_node(true).iter().flat_map(|scope| baseline.drift(host, *scope, &node));
        Ok(drift.take(LIST_MAX).collect())
    }

    async fn render_baseline(&self, baseline: &mut Baseline, node: &NodeConfiguration) -> Result<(), String> {
        let host = self.host.as_ref();
        let may_render = self.drift.state().may_render;
        if !may_render {
            return Err("the agent has not rendered the node's expected files yet".to_owned());
        } else if Transaction::is_open(host) || self.is_kubeadm_running() {
            return Err("an update of the node has not finished".to_owned());
        }
        let [cluster, kubelet] = ConfigMaps::requests();
        let (cluster, kubelet) = (self.read_config_map(&cluster).await?, self.read_config_map(&kubelet).await?);
        let (stop, scrubber) = (CancellationToken::new(), Scrubber::default());
        let renderer =
            Renderer { host, kubeadm: "kubeadm", node_name: &node.node_name, stop: &stop, scrubber: &scrubber };
        let outcome = match ConfigMaps::parse(&cluster, &kubelet) {
            Ok(maps) => baseline.render(&renderer, &maps, node).await,
            Err(outcome) => Err(outcome),
        };
        outcome.map_err(|outcome| match outcome {
            JobResult::Failed(failure) => format!("cannot render the node's expected files: {}", failure.message),
            _ => "the agent is stopping".to_owned(),
        })
    }

    pub(crate) async fn read_config_map(&self, request: &Request) -> Result<Value, String> {
        let response = timeout(REQUEST_TIMEOUT, api::call(self.host.as_ref(), api::KUBELET, request)).await;
        let response = response.map_err(|_| format!("no response to GET {}", request.path))?;
        response.map_err(|failure| failure.message)?.ok_or_else(|| format!("API object {} not found", request.path))
    }

    /// Returns a fingerprint that changes when the applied configuration, a kubeconfig, a managed
    /// file or a patch changes, and when a failed drift check is due for a retry.
    pub(crate) fn configuration_stamp(&self) -> u64 {
        let host = self.host.as_ref();
        let own = [APPLIED_PATH, BASELINE, TRANSACTION, registry_hosts::CONFIG].map(str::to_owned).to_vec();
        let paths =
            [own, kubeconfigs::paths().map(str::to_owned).collect(), delivered_files(host), patch_files(host)].concat();
        let files: Vec<u64> = paths.iter().map(|path| host.stamp(path)).collect();
        let state = self.drift.state();
        // The sum stays the same when a retry fails, so each retry causes only one check.
        let attempts = state.failures + u64::from(state.retry_at.is_some_and(|at| at <= Instant::now()));
        let of_host = (HostRecord::load(host).stamp(host), running::sysctl_overrides(host));
        change_hash(&(files, attempts, of_host, layout::stamp(host)))
    }
}
