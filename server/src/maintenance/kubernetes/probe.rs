//! Creates and deletes probe Pods, and records whether the one before an update starts. The rules
//! are in [`muster_state::maintenance::probe`].
//!
//! Muster's routine identity may not create Pods, so each one is created with a short-lived
//! administrator certificate.

use std::{collections::BTreeMap, convert::Infallible, time::Duration};

use http::Method;
use k8s_openapi::api::core::v1::{Node, Pod};
use kube::Client;
use muster_model::maintenance::gates::{PROBE_LABEL, PROBE_NAMESPACE, ProbeStatus};
use muster_state::{ClusterId, NodeId, command::RecordProbe, maintenance::probe::ProbePod, operation::Kind};
use serde_json::{Value, json};
use tokio::time::{Instant, sleep, timeout};

use super::{IDLE_INTERVAL, pod};
use crate::context::Server;
use crate::kubernetes::{
    access::{self, Identity},
    error::LinkError,
    http_calls::{get, list, or_empty, percent_encode, send},
};

/// The polling interval while a probe Pod is needed.
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// The minimum interval between attempts to create a node's probe Pod.
const CREATE_INTERVAL: Duration = Duration::from_secs(2);
/// The time after which the gate is given up if the Pod before the update has not started.
const START_TIMEOUT: Duration = Duration::from_secs(90);
/// The user of the sandbox image, `pause`.
const USER: u32 = 65_535;

/// The leader's attempts to start one probe Pod.
struct Attempts {
    since: Instant,
    created: Option<Instant>,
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
        let new = || Attempts { since: Instant::now(), created: None };
        let own = attempts.entry((probe.node.clone(), probe.id)).or_insert_with(new);
        let status = match pods.iter().find(|object| is_pod_of(object, probe)) {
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

/// Creates a probe Pod. The status is `Failed` if authorisation or admission refuses it.
async fn create(client: &Client, server: &Server, id: &ClusterId, probe: &ProbePod) -> Result<ProbeStatus, LinkError> {
    let node = get::<Node>(client, &format!("/api/v1/nodes/{}", probe.node_name)).await?;
    let Some(node) = node else { return Ok(ProbeStatus::Failed("the Node does not exist".to_owned())) };
    let cluster = server.store.read(|state| state.clusters.get(id).cloned().map(Box::new)).ok_or(LinkError::Absent)?;
    let creator = Box::pin(access::connect(server, &cluster, Identity::Administrator("creating a probe Pod"))).await?;
    let path = format!("/api/v1/namespaces/{PROBE_NAMESPACE}/pods");
    let answer = send(&creator, Method::POST, &path, &manifest(probe, node.metadata.uid.as_deref())).await?;
    Ok(match answer.code {
        _ if answer.is_ok() => ProbeStatus::of(&answer.body),
        400 | 403 | 422 => ProbeStatus::Failed(answer.message()),
        _ => ProbeStatus::Pending(answer.message()),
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
