//! Creates and deletes probe Pods, and records whether the one before an update starts. The rules
//! are in [`muster_state::maintenance::probe`].
//!
//! Muster's routine identity may neither create Pods nor reach kubelets, so both are done with a short-lived
//! administrator certificate.

use std::{collections::BTreeMap, convert::Infallible, time::Duration};

use futures_util::future::join_all;
use http::Method;
use k8s_openapi::api::core::v1::{Node, Pod};
use kube::Client;
use muster_model::maintenance::gates::{
    KUBELET_ERRORS_ANNOTATION, PEER_LABEL, PEER_PORT, PROBE_LABEL, PROBE_NAMESPACE, ProbeStatus, peer_service,
};
use muster_state::{ClusterId, NodeId, command::RecordProbe, maintenance::probe::ProbePod, operation::Kind};
use serde_json::{Value, json};
use tokio::time::{Instant, sleep, timeout};

use super::{IDLE_INTERVAL, pod};
use crate::context::Server;
use crate::kubernetes::{
    access::{self, Access, Identity},
    error::LinkError,
    http_calls::{JsonResponse, get, list, object, or_empty, percent_encode, raw, send},
    route::Destination,
};

/// The polling interval while a probe Pod is needed.
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// The minimum interval between attempts to create a node's probe Pod.
const CREATE_INTERVAL: Duration = Duration::from_secs(2);
/// The time after which the gate is given up if the Pod before the update has not started.
const START_TIMEOUT: Duration = Duration::from_secs(90);
/// The time in which an API server must answer the leader, to be asked for the kubelet.
const VERSION_TIMEOUT: Duration = Duration::from_secs(5);
/// The user of the sandbox image, `pause`.
const USER: u32 = 65_535;

/// The leader's attempts to start one probe Pod.
struct Attempts {
    since: Instant,
    created: Option<Instant>,
    /// When the peer or its Service was last created.
    peer_created: Option<Instant>,
    /// The UID of the peer whose Service exists, or is refused.
    served_peer: Option<String>,
}

/// Keeps exactly the needed probe Pods in the cluster. Returns only if a result cannot be committed
/// to the Raft log.
pub(crate) async fn reconcile(client: &Client, server: &Server, id: &ClusterId) -> Result<Infallible, LinkError> {
    let mut watch = server.store.watch_cluster_record(id);
    // An earlier leader may have left Pods behind.
    let (mut attempts, mut may_have_pods) = (BTreeMap::new(), true);
    loop {
        let wanted = server.store.read(|state| {
            let has_patch = state.operations.get(id).into_iter().flatten().any(|it| it.kind == Kind::Patch);
            state
                .clusters
                .get(id)
                .filter(|it| has_patch || it.maintenance.rollout.is_some())
                .map(|it| state.probe_pods(it))
        });
        if let Some(wanted) = wanted.filter(|wanted| may_have_pods || !wanted.is_empty()) {
            attempts.retain(|key, _| wanted.iter().any(|probe| *key == (probe.node.clone(), probe.id)));
            match Box::pin(prune(client, &wanted)).await {
                Ok(pods) => {
                    may_have_pods = !wanted.is_empty();
                    Box::pin(advance(client, (server, id), &wanted, &pods, &mut attempts)).await?;
                }
                // An outage of the API must not count as a Pod that does not start.
                Err(err) => {
                    tracing::debug!(cluster = %id, %err, "failed to list or delete probe Pods");
                    attempts.clear();
                }
            }
        }
        if attempts.is_empty() {
            let _ = timeout(IDLE_INTERVAL, watch.changed()).await;
        }
        sleep(POLL_INTERVAL).await;
    }
}

fn is_pod_of(object: &Pod, probe: &ProbePod) -> bool {
    pod::node_name(object) == probe.node_name && pod::label(object, PROBE_LABEL) == probe.id.to_string()
}

/// Deletes the probe Pods that are not `wanted`, and returns the others.
async fn prune(client: &Client, wanted: &[ProbePod]) -> Result<Vec<Pod>, LinkError> {
    let (path, label) = (format!("/api/v1/namespaces/{PROBE_NAMESPACE}/pods"), percent_encode(PROBE_LABEL));
    let all = list::<Pod>(client, &format!("{path}?labelSelector={label}&{}", pod::CACHED)).await?;
    let (kept, stale): (Vec<_>, Vec<_>) =
        all.into_iter().partition(|it| wanted.iter().any(|probe| is_pod_of(it, probe)));
    for object in &stale {
        let (name, uid) = (or_empty(&object.metadata.name), &object.metadata.uid);
        let options = json!({ "apiVersion": "v1", "kind": "DeleteOptions", "preconditions": { "uid": uid } });
        send(client, Method::DELETE, &format!("{path}/{name}"), &options).await?;
    }
    Ok(kept)
}

/// Creates the `wanted` Pods that are not among `pods`, and records the results that updates wait for.
async fn advance(
    client: &Client,
    (server, id): (&Server, &ClusterId),
    wanted: &[ProbePod],
    pods: &[Pod],
    attempts: &mut BTreeMap<(NodeId, u64), Attempts>,
) -> Result<(), LinkError> {
    for probe in wanted {
        let new = || Attempts { since: Instant::now(), created: None, peer_created: None, served_peer: None };
        let own = attempts.entry((probe.node.clone(), probe.id)).or_insert_with(new);
        let (peers, clients): (Vec<&Pod>, Vec<&Pod>) =
            pods.iter().filter(|it| is_pod_of(it, probe)).partition(|it| !pod::label(it, PEER_LABEL).is_empty());
        if probe.tests_network && !clients.is_empty() {
            Box::pin(own.provide_peer(client, (server, id), probe, peers.first().copied())).await;
        }
        let status = match clients.first() {
            Some(object) => ProbeStatus::of(&json!({ "status": object.status })),
            None if own.created.is_some_and(|at| at.elapsed() < CREATE_INTERVAL) => continue,
            None => {
                own.created = Some(Instant::now());
                let created = Box::pin(create(client, server, id, probe)).await;
                created.unwrap_or_else(|error| ProbeStatus::Pending(error.to_string()))
            }
        };
        let result = match status {
            ProbeStatus::Running => Ok(()),
            ProbeStatus::Failed(why) => Err(format!("the Pod before the update failed: {why}")),
            ProbeStatus::Pending(why) if own.since.elapsed() >= START_TIMEOUT => {
                Err(format!("the Pod before the update did not start in {} s: {why}", START_TIMEOUT.as_secs()))
            }
            ProbeStatus::Pending(_) => continue,
        };
        if probe.is_pending {
            server.store.propose(RecordProbe { node: probe.node.clone(), id: probe.id, result }).await?;
        }
    }
    Ok(())
}

impl Attempts {
    /// Creates the probe's peer if it does not exist, or else its Service. The agent reports what is still missing.
    async fn provide_peer(
        &mut self,
        client: &Client,
        (server, id): (&Server, &ClusterId),
        probe: &ProbePod,
        peer: Option<&Pod>,
    ) {
        let uid = peer.and_then(|it| it.metadata.uid.clone());
        let is_complete = uid.is_some() && uid == self.served_peer;
        if is_complete || self.peer_created.is_some_and(|at| at.elapsed() < CREATE_INTERVAL) {
            return;
        }
        let created = async {
            let creator = Creator::connect(server, id).await?;
            let Some(peer) = peer else {
                let owner = node_uid(client, probe).await?;
                return creator.post("pods", &peer_manifest(probe, owner.as_deref())).await;
            };
            creator.post("services", &service_manifest(probe, peer)).await
        };
        match Box::pin(created).await {
            // Only the Service remains to be created.
            Ok(answer) if answer.is_ok() && peer.is_none() => {}
            Ok(answer) if peer.is_some() && answer.code < 500 && answer.code != 429 => self.served_peer = uid,
            Ok(_) | Err(_) => self.peer_created = Some(Instant::now()),
        }
    }
}

/// An administrator's access to a cluster.
struct Creator {
    access: Access,
    client: Client,
    /// The API server of each control plane.
    api_servers: Vec<Destination>,
}

impl Creator {
    async fn connect(server: &Server, id: &ClusterId) -> Result<Self, LinkError> {
        let found = server.store.read(|state| {
            let cluster = state.clusters.get(id)?;
            let api_servers = state.joined_control_planes(id).map(|node| access::api_server(cluster, node)).collect();
            Some((Box::new(cluster.clone()), access::destinations(state, cluster), api_servers))
        });
        let (cluster, destinations, api_servers) = found.ok_or(LinkError::Absent)?;
        let access = Access::new(server, &cluster, Identity::Administrator("creating a probe Pod"))?;
        let client = Box::pin(access.connect(destinations)).await?.api.client;
        Ok(Self { access, client, api_servers })
    }

    async fn post(&self, resource: &str, manifest: &Value) -> Result<JsonResponse, LinkError> {
        send(&self.client, Method::POST, &format!("/api/v1/namespaces/{PROBE_NAMESPACE}/{resource}"), manifest).await
    }

    /// Asks each API server to reach the kubelet of `node_name`, as `kubectl logs` does. Returns the error of each,
    /// if any. An API server that the leader cannot reach is omitted.
    async fn kubelet_errors(&self, node_name: &str) -> BTreeMap<String, Option<String>> {
        let path = format!("/api/v1/nodes/{node_name}/proxy/healthz");
        let ask = async |destination: &Destination| {
            let client = self.access.client(destination.clone()).ok()?.client;
            timeout(VERSION_TIMEOUT, object(&client, "/version")).await.ok()?.ok()?;
            let error = raw(&client, Method::GET, &path, None).await.err();
            Some((destination.node_name.clone(), error.map(|error| error.to_link().1)))
        };
        join_all(self.api_servers.iter().map(|it| Box::pin(ask(it)))).await.into_iter().flatten().collect()
    }
}

/// Returns the UID of the probe's Node, or `None` if it does not exist.
async fn node_uid(client: &Client, probe: &ProbePod) -> Result<Option<String>, LinkError> {
    let node = get::<Node>(client, &format!("/api/v1/nodes/{}", probe.node_name)).await?;
    Ok(node.map(|node| node.metadata.uid.unwrap_or_default()))
}

/// Creates a probe Pod. The status is `Failed` if authorisation or admission refuses it.
async fn create(client: &Client, server: &Server, id: &ClusterId, probe: &ProbePod) -> Result<ProbeStatus, LinkError> {
    let Some(owner) = node_uid(client, probe).await? else {
        return Ok(ProbeStatus::Failed("the Node does not exist".to_owned()));
    };
    let creator = Box::pin(Creator::connect(server, id)).await?;
    let mut manifest = manifest(probe, Some(&owner));
    if probe.tests_network {
        let errors = json!(Box::pin(creator.kubelet_errors(&probe.node_name)).await);
        manifest["metadata"]["annotations"] = json!({ KUBELET_ERRORS_ANNOTATION: errors.to_string() });
    }
    let answer = creator.post("pods", &manifest).await?;
    Ok(match answer.code {
        _ if answer.is_ok() => ProbeStatus::of(&answer.body),
        400 | 403 | 422 => ProbeStatus::Failed(answer.message()),
        _ => ProbeStatus::Pending(answer.message()),
    })
}

/// Builds the peer. It stays during the update, in which the kubelet may restart its container.
fn peer_manifest(probe: &ProbePod, node_uid: Option<&str>) -> Value {
    let mut peer = manifest(probe, node_uid);
    peer["metadata"]["name"] = format!("muster-peer-{}", probe.node_name).into();
    peer["metadata"]["labels"][PEER_LABEL] = probe.node.as_str().into();
    peer["spec"]["restartPolicy"] = "Always".into();
    peer
}

/// Builds the Service of `peer`, which Kubernetes deletes with it.
fn service_manifest(probe: &ProbePod, peer: &Pod) -> Value {
    let (name, uid) = (or_empty(&peer.metadata.name), or_empty(&peer.metadata.uid));
    json!({
        "apiVersion": "v1",
        "kind": "Service",
        "metadata": {
            "name": peer_service(uid),
            "ownerReferences": [{ "apiVersion": "v1", "kind": "Pod", "name": name, "uid": uid }],
        },
        "spec": {
            "selector": { PEER_LABEL: probe.node.as_str() },
            "ports": [{ "port": PEER_PORT }],
            // A Node that is briefly not Ready must not take the endpoint away.
            "publishNotReadyAddresses": true,
        },
    })
}

/// Builds a Pod that meets the `restricted` Pod Security Standard, and runs on a cordoned Node. The
/// Node is its controller, so that it blocks no drain and is deleted with the Node.
fn manifest(probe: &ProbePod, node_uid: Option<&str>) -> Value {
    let owner =
        json!({ "apiVersion": "v1", "kind": "Node", "name": probe.node_name, "uid": node_uid, "controller": true });
    json!({
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {
            "name": format!("muster-probe-{}", probe.node_name),
            "labels": { PROBE_LABEL: probe.id.to_string() },
            "ownerReferences": [owner],
        },
        "spec": {
            "nodeName": probe.node_name,
            "tolerations": [{ "operator": "Exists" }],
            "restartPolicy": "Never",
            "terminationGracePeriodSeconds": 0,
            "automountServiceAccountToken": false,
            "enableServiceLinks": false,
            "securityContext": { "runAsNonRoot": true, "runAsUser": USER, "seccompProfile": { "type": "RuntimeDefault" } },
            "containers": [{
                "name": "probe",
                "image": probe.image,
                "imagePullPolicy": "IfNotPresent",
                "securityContext": {
                    "allowPrivilegeEscalation": false,
                    "readOnlyRootFilesystem": true,
                    "capabilities": { "drop": ["ALL"] },
                },
            }],
        },
    })
}
