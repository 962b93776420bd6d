//! Publishes a new cluster configuration: writes it to kubeadm's ConfigMaps and restarts
//! kube-proxy. Also detects manual edits of those ConfigMaps.
//!
//! The progress of a kube-proxy restart is stored in the cluster, so that another leader can
//! continue it or roll it back.

pub(crate) mod endpoint;

use std::{convert::Infallible, time::Duration};

use http::Method;
use k8s_openapi::api::{
    apps::v1::DaemonSet,
    core::v1::{self, ContainerStatus, Pod},
};
use kube::{Client, ResourceExt as _};
use muster_model::{
    claim,
    configuration::{
        Settings,
        config_map::{self, ConfigMapChange},
        difference::{Component, Difference},
    },
    conversion::LayoutChange,
    facts::LIST_MAX,
};
use muster_planner::maintenance::Wait;
use muster_state::{
    ClusterId, State,
    command::{RecordConfigMapDrift, RecordPublication},
    maintenance::record::Publication,
    maintenance::record::{Rollout, Stage},
    record::Cluster,
};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};
use tokio::time::{Instant, sleep, timeout_at};

use super::pod;
use crate::context::Server;
use crate::kubernetes::{
    access::{self, Identity},
    error::LinkError,
    http_calls::{count, for_each, get, node_rows, or_empty, raw, send},
};

/// The interval between checks of the ConfigMaps for manual edits.
const DRIFT_INTERVAL: Duration = Duration::from_secs(20);
/// The interval between progress checks while kubeadm's ConfigMaps and kube-proxy are updated.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// How long the first restarted kube-proxy Pod must stay up before the next one restarts.
/// kube-proxy has no readiness probe, so a Pod that is about to crash counts as Ready.
const CANARY_SECONDS: u64 = 5;
/// The ConfigMap annotation that holds a [`ProxyRestart`], and the Pod label that identifies the
/// Pods of that restart.
pub(super) const MARKER: &str = "muster/rollout";
const DAEMON_SET: &str = "/apis/apps/v1/namespaces/kube-system/daemonsets/kube-proxy";
const PODS: &str = "/api/v1/namespaces/kube-system/pods";

/// One of the ConfigMaps in which kubeadm stores a cluster's configuration.
struct ConfigMap {
    name: &'static str,
    key: &'static str,
    component: Component,
    fields: fn(&Settings) -> &Value,
}

const KUBEADM: ConfigMap = ConfigMap {
    name: "kubeadm-config",
    key: "ClusterConfiguration",
    component: Component::KubeadmConfig,
    fields: |settings| &settings.cluster,
};
const KUBELET: ConfigMap = ConfigMap {
    name: "kubelet-config",
    key: "kubelet",
    component: Component::KubeletConfig,
    fields: |settings| &settings.kubelet,
};
const PROXY: ConfigMap = ConfigMap {
    name: "kube-proxy",
    key: "config.conf",
    component: Component::ProxyConfig,
    fields: |settings| &settings.proxy,
};

/// A restart of kube-proxy, with everything needed to roll it back.
#[derive(Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct ProxyRestart {
    /// The ID of the rollout step that started this kube-proxy restart.
    run: String,
    /// The SHA-256 of the `data` that the restarted Pods read.
    data_sha256: String,
    /// The previous `data` of kube-proxy's ConfigMap.
    previous_data: Value,
    /// The previous value of the Pods' [`MARKER`] label.
    previous_label: Option<String>,
    previous_min_ready_seconds: u64,
    /// The error with which kube-proxy crashed, if any. If it is set, the previous ConfigMap has
    /// been restored.
    failure: String,
}

impl ProxyRestart {
    /// Returns the ID of the rollout's current pass. It includes the time, because a fleet that is
    /// restored from a backup numbers its passes again.
    fn id(rollout: &Rollout) -> String {
        format!("{}-{}", rollout.run, rollout.began_ms)
    }

    /// Reads the last restart from kube-proxy's ConfigMap.
    fn last(object: &v1::ConfigMap) -> Option<Self> {
        serde_json::from_str(object.annotations().get(MARKER)?).ok()
    }

    /// Reads the restart of the rollout pass `run` from kube-proxy's ConfigMap.
    fn from_config_map(object: &v1::ConfigMap, run: &str) -> Option<Self> {
        Self::last(object).filter(|restart| restart.run == run)
    }
}

/// The reason why an update of kubeadm's ConfigMaps or of kube-proxy did not complete.
pub(crate) enum Interruption {
    /// The step will be repeated. Contains what it waits for.
    Waiting(String),
    /// The new configuration cannot be applied. Contains the error.
    Failed(String),
}

impl From<LinkError> for Interruption {
    fn from(error: LinkError) -> Self {
        Self::Waiting(error.to_string())
    }
}

impl ConfigMap {
    fn path(&self) -> String {
        format!("/api/v1/namespaces/kube-system/configmaps/{}", self.name)
    }

    async fn read(&self, client: &Client) -> Result<Option<Box<v1::ConfigMap>>, LinkError> {
        get(client, &self.path()).await
    }

    fn document(&self, object: &v1::ConfigMap) -> Result<muster_model::document::Document, muster_model::Fault> {
        muster_kubeadm::live_document::parse(self.key, entry(object, self.key).unwrap_or_default())
    }

    /// Returns the manual edits in the ConfigMap `object`. A document that cannot be compared counts
    /// as one edit, whose name gives the reason.
    fn drift(&self, object: &v1::ConfigMap, settings: &Settings) -> Vec<Difference> {
        match self.document(object) {
            Ok(live) => config_map::drift(self.component, &live, (self.fields)(settings)),
            Err(_) if entry(object, self.key).is_none() => Vec::new(),
            Err(fault) => vec![Difference::of_unreadable(self.component, &fault)],
        }
    }

    /// Returns the ConfigMap's document with `change` applied, or `None` if it is already up to
    /// date.
    fn changed(&self, object: &v1::ConfigMap, change: &ConfigMapChange) -> Result<Option<String>, Interruption> {
        self.converted(object, change, None)
    }

    /// Returns the document like [`Self::changed`], but first gives it the new `layout`, if there is one.
    fn converted(
        &self,
        object: &v1::ConfigMap,
        change: &ConfigMapChange,
        layout: Option<&LayoutChange>,
    ) -> Result<Option<String>, Interruption> {
        let unreadable = || Interruption::Failed(format!("ConfigMap {} has no valid {}", self.name, self.key));
        let document =
            self.document(object).map_err(|fault| Interruption::Failed(format!("ConfigMap {}: {fault}", self.name)))?;
        let before = document.into_value();
        let mut document = before.clone();
        match layout {
            Some(layout) if self.component == Component::KubeadmConfig => layout.edit_cluster(&mut document),
            Some(_) => LayoutChange::edit_kubelet(&mut document),
            None => {}
        }
        change.apply(&mut document);
        let options = serde_saphyr::ser_options! { prefer_block_scalars: false };
        let changed = (document != before).then(|| serde_saphyr::to_string_with_options(&document, options));
        changed.transpose().map_err(|_| unreadable())
    }

    /// Replaces the entries in `data`, unless the ConfigMap has changed since `object` was read.
    async fn write(
        &self,
        client: &Client,
        object: &v1::ConfigMap,
        data: &Value,
        restart: Option<&ProxyRestart>,
    ) -> Result<(), Interruption> {
        let mut metadata = json!({ "resourceVersion": object.metadata.resource_version });
        if let Some(restart) = restart {
            metadata["annotations"] = json!({ MARKER: json!(restart).to_string() });
        }
        patch(client, &self.path(), &json!({ "metadata": metadata, "data": data })).await
    }
}

/// Updates kubeadm's ConfigMaps when a rollout requires it, and otherwise checks them for drift.
/// Returns only if a result cannot be committed to the Raft log.
pub(crate) async fn reconcile(client: &Client, server: &Server, id: &ClusterId) -> Result<Infallible, LinkError> {
    let store = &server.store;
    let (mut watch, mut next_check) = (store.watch_cluster_record(id), Instant::now());
    loop {
        let now_ms = store.now_ms();
        let due = store.read(|state| state.clusters.get(id).filter(|it| is_due(state, it, now_ms)).cloned());
        if let Some(cluster) = due.map(Box::new) {
            Box::pin(publish(server, &cluster)).await?;
            next_check = Instant::now();
        } else if Instant::now() >= next_check {
            if let Err(Interruption::Waiting(why) | Interruption::Failed(why)) =
                Box::pin(roll_back_cancelled(client, server, id)).await
            {
                tracing::warn!(cluster = %id, err = %why, "failed to roll back kube-proxy's configuration");
            }
            Box::pin(check_drift(client, server, id)).await?;
            next_check = Instant::now() + DRIFT_INTERVAL;
        } else if let Ok(changed) = timeout_at(next_check, watch.changed()).await {
            changed?;
            sleep(super::BUSY_INTERVAL).await;
        }
    }
}

fn is_due(state: &State, cluster: &Cluster, now_ms: u64) -> bool {
    cluster.maintenance.stage() == Some(Stage::Publish)
        && muster_planner::maintenance::plan(state, cluster, now_ms)
            .is_some_and(|it| it.plan.waits.contains(&Wait::Publication))
}

/// Writes the running rollout's configuration to kubeadm's ConfigMaps, and records the progress.
/// This continues during a pause and outside maintenance windows, because kube-proxy may need a
/// rollback.
async fn publish(server: &Server, cluster: &Cluster) -> Result<(), LinkError> {
    let Some(rollout) = cluster.maintenance.running() else { return Ok(()) };
    let (store, run) = (&server.store, rollout.run);
    let recorded = |state: &State| {
        let running = state.clusters.get(&cluster.id)?.maintenance.running()?;
        (running.run == run).then(|| running.publication.clone())
    };
    let client = access::connect(server, cluster, Identity::Administrator("publishing the configuration")).await?;
    // An administrator's certificate is short-lived, so the caller must start again with a new one.
    let until = Instant::now() + Duration::from_secs(120);
    while let Some(before @ Publication::Waiting(_)) = store.read(recorded).filter(|_| Instant::now() < until) {
        let is_simulated = store.read(|state| access::is_simulated(state, cluster));
        let addons =
            store.read(|state| state.clusters.get(&cluster.id).and_then(|it| state.why_endpoint_waits_for_addons(it)));
        let outcome = match addons {
            Some(why) => Err(Interruption::Waiting(why)),
            None if is_simulated => Ok(()),
            None if rollout.rotation.is_some() => {
                Box::pin(crate::ca_rotation::kubernetes::publish(&client, server, cluster)).await
            }
            None => Box::pin(step(&client, cluster)).await,
        };
        let result = match outcome {
            Ok(()) => Publication::Done,
            Err(Interruption::Waiting(what)) => Publication::Waiting(muster_state::limits::clip(&what)),
            Err(Interruption::Failed(why)) => Publication::Failed(why),
        };
        if result == before {
            sleep(POLL_INTERVAL).await;
        } else {
            store.propose(RecordPublication { cluster: cluster.id.clone(), run, result }).await?;
        }
    }
    Ok(())
}

/// Runs the next step of updating kubeadm's ConfigMaps. kube-proxy's is updated first, because it
/// is the only update that may have to be rolled back.
async fn step(client: &Client, cluster: &Cluster) -> Result<(), Interruption> {
    let configuration = &cluster.configuration;
    let Some((rollout, generation)) = cluster.maintenance.running().zip(cluster.rolling_generation()) else {
        return Ok(());
    };
    let switch = configuration.retires_address(generation).then_some(&generation.settings);
    let layout = configuration.conversion_in(generation.number).map(|conversion| &conversion.layout);
    for map in [PROXY, KUBEADM, KUBELET] {
        let change = configuration.change(generation, map.fields, rollout.options.overwrite_drift);
        let has_other_change = if map.component == PROXY.component { switch.is_some() } else { layout.is_some() };
        if change.previous.is_empty() && !change.overwrite && !has_other_change {
            continue;
        }
        match (map.read(client).await?, map.component) {
            // The cluster's network plugin replaces kube-proxy.
            (None, Component::ProxyConfig) => {}
            (None, _) => return Err(Interruption::Failed(format!("ConfigMap {} does not exist", map.name))),
            (Some(object), Component::ProxyConfig) => {
                Box::pin(restart_proxy(client, &object, &change, switch, ProxyRestart::id(rollout))).await?;
            }
            (Some(object), _) => {
                if let Some(document) = map.converted(&object, &change, layout)? {
                    map.write(client, &object, &json!({ map.key: document }), None).await?;
                }
            }
        }
    }
    if let Some(settings) = switch {
        Box::pin(endpoint::update_kubeadm_config(client, &settings.endpoint)).await?;
        Box::pin(endpoint::switch_cluster_info(client, &settings.endpoint)).await?;
    }
    Ok(())
}

/// Runs the next step of updating kube-proxy's ConfigMap `object` and restarting its Pods. `switch`
/// holds the new settings if they change the control plane endpoint.
async fn restart_proxy(
    client: &Client,
    object: &v1::ConfigMap,
    change: &ConfigMapChange,
    switch: Option<&Settings>,
    run: String,
) -> Result<(), Interruption> {
    let set = get::<DaemonSet>(client, DAEMON_SET).await?;
    let label = set.as_deref().and_then(marker);
    let min_ready = count(set.as_ref().and_then(|it| it.spec.as_ref()?.min_ready_seconds));
    let waiting = |what: &str| Interruption::Waiting(what.into());
    let Some(mut restart) = ProxyRestart::from_config_map(object, &run) else {
        let previous_data = json!(object.data);
        let mut data = previous_data.clone();
        PROXY.changed(object, change)?.into_iter().for_each(|document| data[PROXY.key] = document.into());
        switch.map_or(Ok(()), |settings| endpoint::switch_proxy(&mut data, settings))?;
        let data_sha256 = hex::encode(Sha256::digest(data.to_string()));
        let has_completed = |last: ProxyRestart| {
            last.data_sha256 == data_sha256
                && label == Some(last.run.as_str())
                && last.previous_min_ready_seconds == min_ready
        };
        if data == previous_data
            && (change.previous.is_empty() || ProxyRestart::last(object).is_some_and(has_completed))
        {
            return Ok(());
        }
        let (previous_label, failure) = (label.map(str::to_owned), String::new());
        let restart = ProxyRestart {
            run,
            data_sha256,
            previous_data,
            previous_label,
            previous_min_ready_seconds: min_ready,
            failure,
        };
        PROXY.write(client, object, &data, Some(&restart)).await?;
        return Err(waiting("kube-proxy's ConfigMap is updated"));
    };
    let Some(set) = set.as_deref() else { return Ok(()) };
    if !restart.failure.is_empty() {
        update_daemon_set(client, restart.previous_label.as_deref(), restart.previous_min_ready_seconds).await?;
        return Err(Interruption::Failed(format!("kube-proxy's configuration was rolled back: {}", restart.failure)));
    } else if label != Some(run.as_str()) {
        update_daemon_set(client, Some(run.as_str()), min_ready.max(CANARY_SECONDS)).await?;
        return Err(waiting("kube-proxy is restarting"));
    }
    if let Some(failure) = crash(client, &run).await? {
        restart.failure = failure;
        PROXY.write(client, object, &restart.previous_data, Some(&restart)).await?;
        return Err(waiting("kube-proxy is being rolled back"));
    }
    let [desired, updated, available] = pod_counts(set);
    let is_observed = set.status.as_ref().and_then(|it| it.observed_generation) == set.metadata.generation;
    let is_complete = updated == desired && available == desired;
    let down = if is_complete { Vec::new() } else { nodes_down(client).await? };
    // The DaemonSet controller updates the Pod of a Node that is not Ready when the Node returns.
    let is_done = is_observed && (is_complete || are_ready_nodes_updated(client, &run, &down, set).await?);
    if is_observed && (is_done || updated > 1) && min_ready != restart.previous_min_ready_seconds {
        update_daemon_set(client, label, restart.previous_min_ready_seconds).await?;
    }
    let progress = format!("kube-proxy is restarting: {updated} of {desired} Pods updated, {available} available");
    match down.first() {
        _ if is_done => Ok(()),
        None => Err(Interruption::Waiting(progress)),
        Some(node) => Err(Interruption::Waiting(format!(
            "{progress}; Node {node} is not Ready, and counts against the DaemonSet's maxUnavailable: repair or remove it"
        ))),
    }
}

/// Returns the names of the Nodes that are not Ready.
async fn nodes_down(client: &Client) -> Result<Vec<String>, LinkError> {
    Ok(node_rows(client).await?.into_iter().filter(|row| !row.ready).map(|row| row.name).collect())
}

/// Checks whether only the Nodes in `down` lack an updated and available Pod of the DaemonSet `set`.
pub(crate) async fn are_ready_nodes_updated(
    client: &Client,
    run: &str,
    down: &[String],
    set: &DaemonSet,
) -> Result<bool, LinkError> {
    if down.is_empty() {
        return Ok(false);
    }
    let (mut pods, mut up, mut updated) = (0, 0, 0);
    let tally = |it: &Pod| {
        let is_up = !down.iter().any(|node| pod::node_name(it) == node.as_str());
        pods += 1;
        up += u64::from(is_up);
        updated += u64::from(is_up && pod::label(it, MARKER) == run && pod::has_ready_condition(it));
    };
    for_each(client, &format!("{PODS}?labelSelector=k8s-app%3Dkube-proxy"), tally).await?;
    let [desired, _, available] = pod_counts(set);
    Ok(pods >= desired && (1..=available).contains(&up) && updated == up)
}

/// Returns the numbers of desired, updated and available Pods.
fn pod_counts(set: &DaemonSet) -> [u64; 3] {
    let status = set.status.clone().unwrap_or_default();
    [Some(status.desired_number_scheduled), status.updated_number_scheduled, status.number_available].map(count)
}

/// Returns the [`MARKER`] label of the Pod template.
fn marker(set: &DaemonSet) -> Option<&str> {
    set.spec.as_ref()?.template.metadata.as_ref()?.labels.as_ref()?.get(MARKER).map(String::as_str)
}

/// Sets the [`MARKER`] label of kube-proxy's Pods, which restarts them, and `minReadySeconds`.
async fn update_daemon_set(client: &Client, label: Option<&str>, min_ready: u64) -> Result<(), Interruption> {
    let template = json!({ "metadata": { "labels": { MARKER: label } } });
    patch(client, DAEMON_SET, &json!({ "spec": { "minReadySeconds": min_ready, "template": template } })).await
}

/// Restores kube-proxy's previous configuration if the rollout was cancelled during its restart.
async fn roll_back_cancelled(client: &Client, server: &Server, id: &ClusterId) -> Result<(), Interruption> {
    let cancelled = |state: &State| {
        let cluster = state.clusters.get(id).filter(|cluster| !access::is_simulated(state, cluster))?;
        let rollout = cluster.maintenance.rollout.as_ref().filter(|rollout| rollout.cancelled)?;
        (rollout.publication != Publication::Done).then(|| (Box::new(cluster.clone()), ProxyRestart::id(rollout)))
    };
    let Some((cluster, run)) = server.store.read(cancelled) else { return Ok(()) };
    let Some(object) = PROXY.read(client).await? else { return Ok(()) };
    let Some(mut restart) = ProxyRestart::from_config_map(&object, &run) else { return Ok(()) };
    let set = get::<DaemonSet>(client, DAEMON_SET).await?;
    let is_restarting = set.as_deref().and_then(marker) == Some(run.as_str());
    if !restart.failure.is_empty() && !is_restarting {
        return Ok(());
    }
    let client = access::connect(server, &cluster, Identity::Administrator("rolling back kube-proxy")).await?;
    if restart.failure.is_empty() {
        "the rollout was cancelled".clone_into(&mut restart.failure);
        PROXY.write(&client, &object, &restart.previous_data, Some(&restart)).await?;
    }
    if is_restarting {
        update_daemon_set(&client, restart.previous_label.as_deref(), restart.previous_min_ready_seconds).await?;
    }
    Ok(())
}

/// Returns the error of a restarted kube-proxy Pod that has crashed twice, if there is one.
pub(crate) async fn crash(client: &Client, run: &str) -> Result<Option<String>, LinkError> {
    let selector = format!("k8s-app%3Dkube-proxy,{}%3D{run}", MARKER.replace('/', "%2F"));
    let has_crashed_twice = |status: &ContainerStatus| {
        count(status.restart_count) + u64::from(status.state.as_ref().is_none_or(|it| it.running.is_none())) >= 2
    };
    let mut crashed = None;
    let find = |it: &Pod| {
        if pod::container_statuses(it).iter().any(has_crashed_twice) {
            crashed = Some((claim::word(or_empty(&it.metadata.name)), claim::word(pod::node_name(it))));
        }
    };
    for_each(client, &format!("{PODS}?labelSelector={selector}"), find).await?;
    let Some((name, node)) = crashed else { return Ok(None) };
    // The log is unavailable if the API server cannot reach the kubelet.
    let log = raw(client, Method::GET, &format!("{PODS}/{name}/log?tailLines=1&limitBytes=400"), None).await;
    let error = log.map_or_else(|_| "its log is unavailable".to_owned(), |line| line.trim().to_owned());
    Ok(Some(format!("Pod {name} on {node} crashed twice: {error}")))
}

fn entry<'a>(object: &'a v1::ConfigMap, key: &str) -> Option<&'a str> {
    object.data.as_ref()?.get(key).map(String::as_str)
}

/// Sends a merge patch.
pub(crate) async fn patch(client: &Client, path: &str, body: &Value) -> Result<(), Interruption> {
    let response = send(client, Method::PATCH, &format!("{path}?fieldManager=muster"), body).await?;
    if response.is_ok() { Ok(()) } else { Err(Interruption::Waiting(format!("PATCH {path}: {}", response.message()))) }
}

/// Records how kubeadm's ConfigMaps differ from the configuration that was last rolled out. If a
/// ConfigMap cannot be read, the previous result is kept.
async fn check_drift(client: &Client, server: &Server, id: &ClusterId) -> Result<(), LinkError> {
    let stored = |state: &State| {
        let cluster = state.clusters.get(id).filter(|it| it.maintenance.stage() != Some(Stage::Publish))?;
        let configuration = &cluster.configuration;
        let published = (configuration.published.number, configuration.published.settings.clone());
        (!access::is_simulated(state, cluster)).then(|| (published, configuration.config_map_drift.clone()))
    };
    let Some(((generation, settings), before)) = server.store.read(stored) else { return Ok(()) };
    let mut drift = Vec::new();
    for map in [KUBEADM, KUBELET, PROXY] {
        match map.read(client).await {
            Ok(object) => drift.extend(object.iter().flat_map(|object| map.drift(object, &settings))),
            Err(error) => {
                tracing::debug!(cluster = %id, err = %error, "failed to read ConfigMap {}", map.name);
                return Ok(());
            }
        }
    }
    let extended =
        server.store.read(|state| Some(state.clusters.get(id)?.extended_kubeadm_objects())).unwrap_or_default();
    let Ok(changes) = Box::pin(super::addon_changes::find(client, &extended)).await else { return Ok(()) };
    drift.extend(changes.iter().flat_map(|it| it.fields.iter().map(|path| Difference::of_addon(it.addon, path))));
    drift.truncate(LIST_MAX);
    if drift != before {
        server.store.propose(RecordConfigMapDrift { cluster: id.clone(), generation, drift }).await?;
    }
    Ok(())
}
