//! Finds and restarts the Pods that may have loaded an older cluster CA. client-go reads it only once.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use k8s_openapi::{
    api::core::v1::{ConfigMap, Pod},
    apimachinery::pkg::apis::meta::v1::{ObjectMeta, Time},
};
use kube::{Client, ResourceExt as _};
use muster_model::{ca_rotation::mounted_credentials, claim::word, maintenance::drain::DrainOptions};
use muster_state::record::Cluster;
use tokio::time::sleep;

use super::deployments::{self, FULL_QUOTA, Phase, ReplicaSet, Restart};
use crate::{
    clock::now_ms,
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
/// The time that controllers get to react to an eviction or a restart.
pub(super) const SETTLE_TIME: Duration = Duration::from_secs(1);
/// The maximum number of evictions in one step, which limits the load of starting Pods.
const EVICTIONS_MAX: usize = 16;
/// The maximum number of Deployments that restart at once, which limits the room that their extra Pods take.
const RESTARTS_MAX: usize = 16;

/// A Pod that is not terminating.
struct Candidate {
    /// `namespace/name`.
    name: String,
    uid: String,
    is_serving: bool,
    is_outdated: bool,
}

/// The Pods of one controller.
#[derive(Default)]
struct Workload {
    /// The controller, as `Kind namespace/name`.
    name: String,
    /// The API path of the controller, if it is in `apps/v1`.
    path: Option<String>,
    /// The number of Pods that serve, or that cannot because their Node is down.
    settled: u64,
    /// A Pod that is terminating, or is new and not ready.
    unsettled: Option<String>,
    has_unschedulable_pod: bool,
    pods: Vec<Candidate>,
    /// The controller, if it belongs to a Deployment that may be restarted by a rollout.
    replica_set: Option<ReplicaSet>,
}

/// The totals of the workloads of one Deployment, which has several during a rollout.
#[derive(Clone, Copy, Default)]
struct DeploymentPods {
    settled: u64,
    has_unschedulable_pod: bool,
}

/// The workloads that are down while their Pod restarts, each as `Kind namespace/name`. A Deployment also has the reason.
#[derive(Default)]
pub(crate) struct Outages {
    pub(crate) certain: Vec<String>,
    /// The Deployments that are down unless another Node can run their new Pod.
    pub(crate) possible: Vec<String>,
}

/// The Pods that may have an older CA.
#[derive(Default)]
pub(super) struct Outdated {
    /// The workloads, by their controller's UID.
    workloads: BTreeMap<String, Workload>,
    /// The totals of each Deployment, by its UID.
    deployments: BTreeMap<String, DeploymentPods>,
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
    // Its agent restarts a static Pod. An eviction would delete only the mirror Pod.
    if pod.annotations().contains_key("kubernetes.io/config.mirror") {
        return false;
    }
    pod.spec.iter().flat_map(|spec| spec.volumes.iter().flatten()).any(|volume| {
        let mut sources = volume.projected.iter().flat_map(|it| it.sources.iter().flatten());
        volume.config_map.as_ref().is_some_and(|it| it.name == ROOT_CA)
            || sources.any(|source| source.config_map.as_ref().is_some_and(|it| it.name == ROOT_CA))
            || volume.host_path.as_ref().is_some_and(|it| !mounted_credentials(&it.path).is_empty())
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
            workload.name =
                format!("{} {}/{}", word(&owner.kind), word(or_empty(&it.metadata.namespace)), word(&owner.name));
            workload.has_unschedulable_pod |= pod::is_unschedulable(it);
            if is_down || is_old || pod::is_ready(it) {
                workload.settled += 1;
            } else {
                workload.unsettled = Some(name.clone());
            }
            if !pod::is_terminating(it) {
                workload.pods.push(Candidate {
                    name,
                    uid: it.uid().unwrap_or_default(),
                    is_serving: pod::is_ready(it) && !is_down,
                    // Kubernetes evicts all other Pods from a Node that stays down.
                    is_outdated: is_outdated && (!is_down || owner.kind == "DaemonSet"),
                });
            }
        };
        for_each(client, &format!("/api/v1/pods?fieldSelector={}", pod::NOT_TERMINATED), visit).await?;
        Ok(found)
    }

    /// Adds the ReplicaSets of Deployments to their workloads, so that those can be restarted by a rollout.
    pub(super) async fn with_deployments(mut self, client: &Client, cluster: &Cluster) -> Result<Self, LinkError> {
        let is_wanted = |uid: &str| self.workloads.contains_key(uid);
        let mut sets = deployments::replica_sets(client, cluster.pki.revisions.control_plane, is_wanted).await?;
        for (uid, workload) in &mut self.workloads {
            let Some(set) = sets.remove(uid) else { continue };
            let all = self.deployments.entry(set.deployment_uid().to_owned()).or_default();
            all.settled += workload.settled;
            all.has_unschedulable_pod |= workload.has_unschedulable_pod;
            workload.replica_set = Some(set);
        }
        Ok(self)
    }

    fn pods_of_deployment(&self, set: &ReplicaSet) -> DeploymentPods {
        self.deployments.get(set.deployment_uid()).copied().unwrap_or_default()
    }

    fn phase(&self, set: &ReplicaSet) -> Phase {
        set.phase(self.pods_of_deployment(set).has_unschedulable_pod, now_ms())
    }

    fn may_release_quota(&self, namespace: &str) -> bool {
        let mut sets = self.workloads.values().filter_map(|workload| workload.replica_set.as_ref());
        sets.any(|set| set.namespace() == namespace && set.may_release_quota(now_ms()))
    }

    /// Returns the sorted names of the Pods that [`Self::restart`] replaces, and those of the others.
    pub(super) fn names(self) -> (Vec<String>, Vec<String>) {
        let mut names = Vec::from_iter(self.workloads.values().flat_map(Workload::left).map(|pod| pod.name.clone()));
        names.sort();
        (names, self.others)
    }

    /// Lists the workloads whose only serving Pod [`Self::restart`] stops before its replacement is ready.
    pub(super) async fn outages(&self, client: &Client) -> Result<Outages, LinkError> {
        let mut found = Outages::default();
        for workload in self.workloads.values().filter(|it| it.serving() == 1 && it.left().any(|pod| pod.is_serving)) {
            let Some(set) = &workload.replica_set else {
                found.certain.push(workload.name.clone());
                continue;
            };
            let why_evicted = match self.phase(set) {
                Phase::Kept => set.why_evicted(client, workload.serving()).await?,
                Phase::Replacing => None,
                Phase::RestartStalled | Phase::RolloutStalled => Some("its rollout has stalled"),
            };
            let describe = |why| format!("{} ({why})", set.deployment_name());
            match why_evicted {
                Some(why) => found.certain.push(describe(why)),
                None => found.possible.extend(set.why_second_node_is_needed().map(describe)),
            }
        }
        found.certain.sort();
        found.possible.sort();
        Ok(found)
    }

    /// Takes the next step for each workload. Succeeds once no outdated Pod is left.
    pub(super) async fn restart(&self, client: &Client) -> Result<(), Interruption> {
        let left = self.workloads.values().flat_map(Workload::left).count();
        if left == 0 {
            return Ok(());
        }
        let (mut step, mut obstacle) = (WorkloadPass::new(client, self), None);
        let restarts_before = step.restarts;
        for workload in self.workloads.values() {
            obstacle = Box::pin(step.advance(workload)).await?.or(obstacle);
            if step.evictions == EVICTIONS_MAX {
                break;
            }
        }
        // An obstacle may need the user, whereas a rollout ends or times out.
        let rollout = step.awaited_rollout.map(|set| format!("{} is rolling out", set.deployment_name()));
        let obstacle = obstacle.or(rollout).map(|why| format!("; {why}")).unwrap_or_default();
        // The caller waits between steps that change nothing.
        if step.evictions > 0 || step.restarts > restarts_before || step.has_scaled_down {
            sleep(SETTLE_TIME).await;
        }
        Err(Interruption::Waiting(format!("restarting the Pods that predate the new CA: {left} left{obstacle}")))
    }
}

impl Workload {
    fn serving(&self) -> u64 {
        self.pods.iter().filter(|pod| pod.is_serving).count() as u64
    }

    /// Returns the Pods that must still be replaced. Muster completes each restart that it has begun.
    fn left(&self) -> impl Iterator<Item = &Candidate> {
        let is_restarting = self.replica_set.as_ref().is_some_and(ReplicaSet::is_restarting);
        self.pods.iter().filter(move |pod| pod.is_outdated || is_restarting)
    }

    /// Returns why `pod`, which serves, would be the second to stop serving, if it would.
    async fn why_unsettled(&self, client: &Client, pod: &Candidate) -> Result<Option<String>, LinkError> {
        if let Some(other) = &self.unsettled {
            return Ok(Some(format!("Pod {other} is not ready")));
        }
        let Some(path) = &self.path else { return Ok(None) };
        let owner = find(client, path).await?.unwrap_or_default();
        let wanted = owner["spec"]["replicas"].as_u64().or(owner["status"]["desiredNumberScheduled"].as_u64());
        Ok((wanted > Some(self.settled)).then(|| format!("the controller of Pod {} lacks a replica", pod.name)))
    }
}

impl Candidate {
    /// Returns a Pod with the metadata that an eviction needs.
    fn object(&self) -> Box<Pod> {
        let (namespace, name) = self.name.split_once('/').unwrap_or_default();
        let [namespace, name, uid] = [namespace, name, &self.uid].map(|it| Some(it.to_owned()));
        Box::new(Pod { metadata: ObjectMeta { name, namespace, uid, ..ObjectMeta::default() }, ..Pod::default() })
    }
}

/// One pass over the workloads. Its methods return the obstacle that holds a workload, if there is one.
struct WorkloadPass<'a> {
    client: &'a Client,
    found: &'a Outdated,
    evictions: usize,
    /// The number of Deployments that are restarting.
    restarts: usize,
    /// The namespaces in which a restart has an extra Pod, which may be terminating.
    surging_namespaces: BTreeSet<&'a str>,
    /// Whether a ReplicaSet was scaled down. A dry run does not use up a budget, which two Deployments may share.
    has_scaled_down: bool,
    awaited_rollout: Option<&'a ReplicaSet>,
}

impl<'a> WorkloadPass<'a> {
    fn new(client: &'a Client, found: &'a Outdated) -> Self {
        let sets = found.workloads.values().filter_map(|workload| workload.replica_set.as_ref());
        let restarting = Vec::from_iter(sets.filter(|set| set.is_restarting()));
        Self {
            client,
            found,
            evictions: 0,
            restarts: restarting.iter().filter(|set| set.replicas() > 0).count(),
            surging_namespaces: restarting.into_iter().map(ReplicaSet::namespace).collect(),
            has_scaled_down: false,
            awaited_rollout: None,
        }
    }

    async fn advance(&mut self, workload: &'a Workload) -> Result<Option<String>, LinkError> {
        let Some(pod) = workload.left().min_by_key(|pod| pod.is_serving) else { return Ok(None) };
        let mut restartable = None;
        if let Some(set) = &workload.replica_set {
            match self.found.phase(set) {
                Phase::Replacing => {
                    self.awaited_rollout = Some(set);
                    return Ok(None);
                }
                Phase::RestartStalled => return Ok(self.scale_down(workload, set, pod).await),
                Phase::Kept if pod.is_serving => restartable = Some(set),
                Phase::Kept | Phase::RolloutStalled => {}
            }
        }
        if pod.is_serving
            && let Some(why) = workload.why_unsettled(self.client, pod).await?
        {
            return Ok(Some(why));
        }
        match restartable {
            Some(set) => self.restart_or_evict(workload, set, pod).await,
            None => Ok(self.evict(pod).await),
        }
    }

    async fn restart_or_evict(
        &mut self,
        workload: &Workload,
        set: &'a ReplicaSet,
        pod: &Candidate,
    ) -> Result<Option<String>, LinkError> {
        // The quota may have room for only one extra Pod.
        if self.surging_namespaces.contains(set.namespace()) && set.has_quota(self.client).await? {
            return Ok(None);
        }
        match set.why_evicted(self.client, workload.serving()).await? {
            Some(FULL_QUOTA) if self.found.may_release_quota(set.namespace()) => {
                return Ok(Some(format!("{} waits for room in its quota", set.deployment_name())));
            }
            Some(_) => return Ok(self.evict(pod).await),
            None => {}
        }
        if self.restarts >= RESTARTS_MAX {
            return Ok(None);
        }
        Ok(match set.restart(self.client, now_ms()).await {
            Restart::Started => {
                self.restarts += 1;
                self.surging_namespaces.insert(set.namespace());
                None
            }
            Restart::Refused => self.evict(pod).await,
            Restart::Failed(why) => Some(format!("failed to restart {}: {why}", set.deployment_name())),
        })
    }

    async fn evict(&mut self, pod: &Candidate) -> Option<String> {
        let obstacle = evict(self.client, &pod.object(), &DrainOptions::default(), false).await;
        let obstacle = obstacle.filter(|why| *why != BlockReason::Terminating);
        self.evictions += usize::from(obstacle.is_none());
        obstacle.map(|why| why.cause(&pod.name))
    }

    /// Removes an old Pod of a stalled restart, under the conditions for an eviction of `pod`.
    async fn scale_down(&mut self, workload: &Workload, set: &ReplicaSet, pod: &Candidate) -> Option<String> {
        let name = set.deployment_name();
        let is_scaling_down = workload.pods.len() as u64 > set.replicas();
        let lacks_replica = self.found.pods_of_deployment(set).settled < set.deployment_replicas();
        if self.has_scaled_down || is_scaling_down || (pod.is_serving && lacks_replica) {
            return Some(format!("the new Pod of {name} is not ready"));
        }
        if let Some(why) = evict(self.client, &pod.object(), &DrainOptions::default(), true).await {
            return Some(why.cause(&pod.name));
        }
        let result = set.scale_down(self.client).await;
        self.has_scaled_down = result.is_ok();
        result.err().map(|why| format!("failed to remove an old Pod of {name}: {why}"))
    }
}
