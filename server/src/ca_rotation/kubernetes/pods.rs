//! Finds and restarts the Pods that may have loaded an older cluster CA. client-go reads it only once.

use std::{collections::BTreeMap, time::Duration};

use k8s_openapi::{
    api::core::v1::{ConfigMap, Pod},
    apimachinery::pkg::apis::meta::v1::{ObjectMeta, Time},
};
use kube::{Client, ResourceExt as _};
use muster_cluster::maintenance::drain::DrainOptions;
use muster_state::record::Cluster;
use tokio::time::sleep;

use crate::{
    clusters::client_identity,
    kubernetes::{
        error::LinkError,
        http_calls::{find, for_each, full_name, node_rows, or_empty, percent_encode, since_epoch},
    },
    maintenance::kubernetes::{
        drain::{
            evict,
            pods::{BlockReason, has_empty_dir},
        },
        pod,
        publish::Interruption,
    },
};

/// The ConfigMap through which the controller manager gives each namespace the cluster's CAs.
const ROOT_CA: &str = "kube-root-ca.crt";
/// The time that controllers get to react to an eviction.
pub(super) const SETTLE_TIME: Duration = Duration::from_secs(2);
/// The maximum number of evictions in one step, which limits the load of starting Pods.
const EVICTIONS_MAX: usize = 16;

/// A Pod to evict.
struct Candidate {
    /// `namespace/name`.
    name: String,
    uid: String,
    is_serving: bool,
}

/// The Pods of one controller.
#[derive(Default)]
struct Workload {
    /// The API path of the controller, if it is in `apps/v1`.
    path: Option<String>,
    /// The number of Pods that serve, or that cannot because their Node is down.
    settled: u64,
    /// A Pod that is terminating, or is new and not ready.
    unsettled: Option<String>,
    outdated: Vec<Candidate>,
}

/// The Pods that may have an older CA.
#[derive(Default)]
pub(super) struct Outdated {
    /// The workloads, by their controller's UID.
    workloads: BTreeMap<String, Workload>,
    /// The Pods that an eviction would not replace, or whose data it must not delete.
    others: Vec<String>,
}

fn millis(time: Option<&Time>) -> u64 {
    time.and_then(|at| u64::try_from(since_epoch(at.0)?.as_millis()).ok()).unwrap_or_default()
}

/// Returns when the last namespace got the cluster's current CAs, in Unix milliseconds of the cluster's clock.
pub(super) async fn ca_published_ms(client: &Client, cluster: &Cluster) -> Result<u64, Interruption> {
    let (bundle, mut last_ms, mut pending) = (client_identity::ca(cluster).unwrap_or_default().trim(), 0, None);
    let visit = |map: &ConfigMap| {
        if map.data.as_ref().and_then(|data| data.get("ca.crt")).is_none_or(|pem| pem.trim() != bundle) {
            pending = Some(full_name(&map.metadata));
        }
        let writes = map.managed_fields().iter().filter(|it| or_empty(&it.manager) == "kube-controller-manager");
        // A namespace that was created with these CAs has no older Pods.
        let updates = writes
            .map(|it| millis(it.time.as_ref()))
            .filter(|at_ms| *at_ms > millis(map.metadata.creation_timestamp.as_ref()));
        last_ms = updates.fold(last_ms, u64::max);
    };
    for_each(client, &format!("/api/v1/configmaps?fieldSelector=metadata.name%3D{ROOT_CA}"), visit).await?;
    pending.map_or(Ok(last_ms), |name| {
        Err(Interruption::Waiting(format!("the controller manager has not updated {name}")))
    })
}

fn mounts_ca(pod: &Pod) -> bool {
    pod.spec.iter().flat_map(|spec| spec.volumes.iter().flatten()).any(|volume| {
        let mut sources = volume.projected.iter().flat_map(|it| it.sources.iter().flatten());
        volume.config_map.as_ref().is_some_and(|it| it.name == ROOT_CA)
            || sources.any(|source| source.config_map.as_ref().is_some_and(|it| it.name == ROOT_CA))
    })
}

/// Returns when the newest running container of the Pod started, in Unix milliseconds.
fn started_ms(pod: &Pod) -> Option<u64> {
    let running = pod::container_statuses(pod).iter().filter_map(|it| it.state.as_ref()?.running.as_ref());
    running.map(|state| millis(state.started_at.as_ref())).max()
}

impl Outdated {
    /// Lists the Pods that were created by `created_by_ms`, and run a container that started from `started_from_ms` on.
    pub(super) async fn find(
        client: &Client,
        cluster: &Cluster,
        created_by_ms: u64,
        started_from_ms: u64,
    ) -> Result<Self, LinkError> {
        let down = Vec::from_iter(node_rows(client).await?.into_iter().filter(|row| !row.ready).map(|row| row.name));
        let keeps_data = cluster.spec.pools.iter().any(|pool| pool.drain.delete_emptydir_data == Some(false));
        let mut found = Self::default();
        let visit = |it: &Pod| {
            let is_old = millis(it.metadata.creation_timestamp.as_ref()) <= created_by_ms && !pod::is_terminating(it);
            let is_outdated = is_old && started_ms(it).is_some_and(|at_ms| at_ms >= started_from_ms);
            let is_down = down.iter().any(|name| name == pod::node_name(it));
            let has_data = keeps_data && has_empty_dir(it);
            let name = full_name(&it.metadata);
            let Some(owner) = pod::controller(it).filter(|owner| mounts_ca(it) && owner.kind != "Job" && !has_data)
            else {
                return found.others.extend((is_outdated && mounts_ca(it) && !is_down).then_some(name));
            };
            let workload = found.workloads.entry(owner.uid.clone()).or_default();
            let [namespace, kind, owner_name] =
                [or_empty(&it.metadata.namespace), &owner.kind.to_lowercase(), &owner.name].map(percent_encode);
            workload.path = (owner.api_version == "apps/v1")
                .then(|| format!("/apis/apps/v1/namespaces/{namespace}/{kind}s/{owner_name}"));
            if is_down || is_old || pod::is_ready(it) {
                workload.settled += 1;
            } else {
                workload.unsettled = Some(name.clone());
            }
            // Kubernetes evicts all other Pods from a Node that stays down.
            if is_outdated && (!is_down || owner.kind == "DaemonSet") {
                workload.outdated.push(Candidate {
                    name,
                    uid: it.uid().unwrap_or_default(),
                    is_serving: pod::is_ready(it) && !is_down,
                });
            }
        };
        for_each(client, &format!("/api/v1/pods?fieldSelector={}", pod::NOT_TERMINATED), visit).await?;
        found.workloads.retain(|_, workload| !workload.outdated.is_empty());
        Ok(found)
    }

    /// Returns the sorted names of the Pods that [`restart`] evicts, and those of the others.
    pub(super) fn names(self) -> (Vec<String>, Vec<String>) {
        let mut names = Vec::from_iter(self.workloads.into_values().flat_map(|it| it.outdated).map(|pod| pod.name));
        names.sort();
        (names, self.others)
    }
}

impl Workload {
    /// Evicts one Pod, unless that would be the second to stop serving. Returns why it did not.
    async fn evict_next(&self, client: &Client) -> Result<Option<String>, LinkError> {
        let Some(pod) = self.outdated.iter().min_by_key(|pod| pod.is_serving) else { return Ok(None) };
        if let Some(other) = self.unsettled.as_ref().filter(|_| pod.is_serving) {
            return Ok(Some(format!("Pod {other} is not ready")));
        } else if let Some(path) = self.path.as_ref().filter(|_| pod.is_serving) {
            let owner = find(client, path).await?.unwrap_or_default();
            if owner["spec"]["replicas"].as_u64().or(owner["status"]["desiredNumberScheduled"].as_u64())
                > Some(self.settled)
            {
                return Ok(Some(format!("the controller of Pod {} lacks a replica", pod.name)));
            }
        }
        let (namespace, name) = pod.name.split_once('/').unwrap_or_default();
        let [namespace, name, uid] = [namespace, name, &pod.uid].map(|it| Some(it.to_owned()));
        let object =
            Box::new(Pod { metadata: ObjectMeta { name, namespace, uid, ..ObjectMeta::default() }, ..Pod::default() });
        let obstacle = evict(client, &object, &DrainOptions::default(), false).await;
        Ok(obstacle.filter(|why| *why != BlockReason::Terminating).map(|why| why.describe(&pod.name)))
    }
}

/// Evicts the next outdated Pod of each controller. Succeeds once none is left. The times are those of
/// [`Outdated::find`].
pub(super) async fn restart(
    client: &Client,
    cluster: &Cluster,
    created_by_ms: u64,
    started_from_ms: u64,
) -> Result<(), Interruption> {
    let found = Box::pin(Outdated::find(client, cluster, created_by_ms, started_from_ms)).await?;
    let left: usize = found.workloads.values().map(|workload| workload.outdated.len()).sum();
    if left == 0 {
        return Ok(());
    }
    let (mut evicted, mut obstacle) = (0, String::new());
    for workload in found.workloads.values() {
        match workload.evict_next(client).await? {
            Some(why) => obstacle = format!("; {why}"),
            None if evicted + 1 == EVICTIONS_MAX => break,
            None => evicted += 1,
        }
    }
    sleep(SETTLE_TIME).await;
    Err(Interruption::Waiting(format!("restarting the Pods that predate the new CA: {left} left{obstacle}")))
}
