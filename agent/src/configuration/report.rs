//! Adds the applied configuration and the drift to the preflight report.

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use muster_cluster::configuration::difference::Difference;
use muster_cluster::configuration::{APPLIED_PATH, NodeConfiguration, encryption};
use muster_cluster::facts::LIST_MAX;
use serde_json::Value;
use tokio::time::{Instant, timeout};
use tokio_util::sync::CancellationToken;

use super::baseline::{BASELINE, Baseline, patch_files};
use super::{Scope, applied, delivered_files, documents, manifest};
use crate::api::{self, Request};
use crate::executor::JobReporter;
use crate::host::change_hash;
use crate::kubeadm::control_plane::API;
use crate::kubeadm::{Kubeadm, Scrubber};
use crate::maintenance::update::certificates::configured_sans;
use crate::maintenance::update::checkpoint::read;
use crate::maintenance::update::encryption::fingerprints;
use crate::maintenance::update::kubeconfigs;
use crate::maintenance::update::render::{ConfigMaps, Renderer};
use crate::maintenance::update::transaction::{TRANSACTION, Transaction};
use crate::preflight::{JoinProgress, Preflight};
use crate::report::JobResult;

/// The delay before the agent retries rendering the node's expected files for drift detection.
const RETRY_INTERVAL: Duration = Duration::from_secs(30);
/// The timeout for reading a ConfigMap. It is short, because the agent connects to a server only
/// after the preflight checks.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
/// The placeholder that is reported as the digest of the control plane's or the kubelet's
/// configuration after an interrupted update. It matches no real digest, so the server updates the
/// node again.
const UNFINISHED: &str = "unfinished";

/// The state of drift detection.
#[derive(Default)]
pub(crate) struct DriftMonitor {
    /// The lock on the node's configuration files and the record of their expected content. Update
    /// jobs hold it while they run.
    pub(crate) files: tokio::sync::Mutex<()>,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// Whether this process may render and save the node's expected files. `muster-agent preflight`
    /// must not, because it does not share a lock with the running agent.
    may_render: bool,
    drift: Vec<Difference>,
    error: String,
    /// The number of drift checks that have failed.
    failures: u64,
    retry_at: Option<Instant>,
}

impl DriftMonitor {
    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Allows the preflight checks to render the node's expected files, for drift detection, if
    /// those are missing or outdated.
    pub(crate) fn allow_rendering(&self) {
        self.state().may_render = true;
    }

    fn record(&self, outcome: Result<Vec<Difference>, String>) {
        let mut state = self.state();
        state.failures += u64::from(outcome.is_err());
        state.retry_at = outcome.is_err().then(|| Instant::now() + RETRY_INTERVAL);
        (state.drift, state.error) = match outcome {
            Ok(drift) => (drift, String::new()),
            Err(error) => (Vec::new(), error),
        };
    }
}

impl Kubeadm {
    /// Adds this node's applied configuration (its generation number and digests) and its drift to
    /// `report`. While an update job is changing files, reports the last known drift.
    pub(crate) async fn add_configuration_to(&self, report: &mut Preflight) {
        let host = self.host.as_ref();
        let mut node = applied(host).unwrap_or_default();
        if let Some((scope, before)) = Transaction::load(host).ok().flatten().and_then(|it| it.applied_before(host)) {
            node = before;
            UNFINISHED.clone_into(&mut scope.part_mut(&mut node).digest);
        }
        report.generation = node.control_plane.generation.max(node.kubelet.generation);
        (report.control_plane_digest, report.kubelet_digest) = (node.control_plane.digest, node.kubelet.digest);
        report.api_endpoints = kubeconfigs::endpoints(host);
        let api_server = manifest::parse(&read(host, &API.manifest()));
        report.has_encryption_config = manifest::flag(&api_server, encryption::FLAG).is_some();
        report.encryption_keys = fingerprints(host);
        if let Ok(_files) = self.drift.files.try_lock() {
            self.drift.record(Box::pin(self.detect_drift()).await);
        }
        let state = self.drift.state();
        (report.drift, report.drift_error) = (state.drift.clone(), state.error.clone());
    }

    async fn detect_drift(&self) -> Result<Vec<Difference>, String> {
        let host = self.host.as_ref();
        let node = applied(host).ok_or_else(|| format!("{APPLIED_PATH} is missing or invalid"))?;
        let mut baseline = Baseline::load(host);
        if !baseline.is_current(host) {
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

    async fn read_config_map(&self, request: &Request) -> Result<Value, String> {
        let response = timeout(REQUEST_TIMEOUT, api::call(self.host.as_ref(), api::KUBELET, request)).await;
        let response = response.map_err(|_| format!("no response to GET {}", request.path))?;
        response.map_err(|failure| failure.message)?.ok_or_else(|| format!("API object {} not found", request.path))
    }

    /// Records the files that kubeadm wrote during the join as the baseline for drift detection,
    /// and reports the node's configuration. If this fails, the preflight checks render the
    /// baseline later.
    pub(crate) async fn record_join(&self, reporter: &JobReporter) {
        let host = self.host.as_ref();
        if !host.exists(APPLIED_PATH) {
            return;
        }
        let mut baseline = Baseline::load(host);
        baseline.accept(host, documents().into_iter().map(|(_, path)| path));
        let [request, _] = ConfigMaps::requests();
        if host.exists(&API.manifest())
            && let Ok(map) = self.read_config_map(&request).await
        {
            baseline.sans = configured_sans(&ConfigMaps::cluster_configuration(&map));
        }
        if let Err(error) = baseline.save_as_current(host) {
            tracing::warn!(%error, "cannot write {BASELINE}");
        }
        reporter.send_preflight(Box::pin(self.preflight(JoinProgress { joined: true, begun: true })).await).await;
    }

    /// Returns a fingerprint that changes when the applied configuration, a kubeconfig, a managed
    /// file or a patch changes, and when a failed drift check is due for a retry.
    pub(crate) fn configuration_stamp(&self) -> u64 {
        let host = self.host.as_ref();
        let own = [APPLIED_PATH, BASELINE, TRANSACTION].map(str::to_owned).to_vec();
        let paths =
            [own, kubeconfigs::paths().map(str::to_owned).collect(), delivered_files(host), patch_files(host)].concat();
        let files: Vec<u64> = paths.iter().map(|path| host.stamp(path)).collect();
        let state = self.drift.state();
        // The sum stays the same when a retry fails, so each retry causes only one check.
        let attempts = state.failures + u64::from(state.retry_at.is_some_and(|at| at <= Instant::now()));
        change_hash(&(files, attempts))
    }
}
