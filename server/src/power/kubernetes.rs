//! Keeps the `out-of-service` taint on exactly the Nodes that are fenced, also after a restore of the cluster.
//! See "Non-graceful node shutdown" in the Kubernetes documentation.

use std::{collections::BTreeSet, convert::Infallible, time::Duration};

use http::Method;
use kube::Client;
use muster_model::{Labelling, Relabel};
use muster_state::{
    ClusterId, NodeName, State,
    command::{AdvancePower, PowerEvent},
    conflict::NewWork,
    power::{Position, record::PowerStep},
};
use parking_lot::Mutex;
use serde_json::{Value, json};
use tokio::time::sleep;

use crate::{
    kubernetes::{
        error::LinkError,
        http_calls::{METADATA, find, items, list_as, send, text},
        nodes::{FENCE_TAINT, NodeCache},
    },
    store::StateStore,
};

const INTERVAL: Duration = Duration::from_secs(1);

/// Returns the names of the fenced Nodes, or `None` if the cluster must be left alone.
fn fenced(state: &State, id: &ClusterId) -> Option<BTreeSet<NodeName>> {
    let cluster = state.clusters.get(id).filter(|cluster| NewWork::NodeSync.may_start(cluster, None))?;
    let names = cluster.machines.iter().filter(|(name, it)| it.fence.is_some() && state.is_fenced(cluster, name));
    Some(names.map(|(name, _)| name.clone()).collect())
}

/// Returns the steps that wait for the cluster's API.
fn steps(state: &State, id: &ClusterId) -> Vec<(NodeName, Position, PowerStep)> {
    let tasks = state.clusters.get(id).into_iter().flat_map(|cluster| state.power_tasks(cluster));
    let all = tasks.filter_map(|task| Some((task, task.step().filter(|step| step.uses_api())?)));
    all.map(|(task, step)| (task.name.clone(), task.position(), step)).collect()
}

/// Reconciles the taints and reports the steps that wait for them, until the connection to the API fails.
pub(crate) async fn reconcile(
    client: &Client,
    store: &StateStore,
    id: &ClusterId,
    nodes: &Mutex<NodeCache>,
) -> Result<Infallible, LinkError> {
    loop {
        sleep(INTERVAL).await;
        let (wanted, steps) = store.read(|state| (fenced(state, id), steps(state, id)));
        let names = wanted.map(|wanted| nodes.lock().to_fence(&wanted)).unwrap_or_default();
        for name in names {
            Box::pin(update(client, store, id, &name)).await?;
        }
        for (name, position, step) in steps {
            let node = find(client, &format!("/api/v1/nodes/{name}")).await?;
            let is_done = node.is_none_or(|node| match step {
                PowerStep::AwaitDetach => items(&node["status"]["volumesAttached"]).is_empty(),
                _ => has_taint(&node) == (step == PowerStep::Taint),
            });
            // The cache may lag for minutes behind what was just read, if its watch has silently stalled.
            if !is_done && step != PowerStep::AwaitDetach {
                Box::pin(update(client, store, id, &name)).await?;
            }
            let done = AdvancePower { cluster: id.clone(), name, position: Some(position), event: PowerEvent::Done };
            // A refusal means that the work has changed, and any other error that the next round repeats this.
            if is_done && let Err(err) = store.propose(done).await {
                tracing::debug!(cluster = %id, err = %err, "failed to record a step of a fence");
            }
        }
    }
}

fn has_taint(node: &Value) -> bool {
    items(&node["spec"]["taints"]).iter().any(|it| it["key"] == FENCE_TAINT.0 && it["value"] == FENCE_TAINT.1)
}

/// Adds or removes the taint of one Node, and frees the Pods of a fenced one.
async fn update(client: &Client, store: &StateStore, id: &ClusterId, name: &NodeName) -> Result<(), LinkError> {
    let path = format!("/api/v1/nodes/{name}");
    let Some(node) = find(client, &path).await? else { return Ok(()) };
    let pods = format!("/api/v1/pods?fieldSelector=spec.nodeName%3D{name}");
    let pods: Vec<Value> = if has_taint(&node) { list_as(client, &pods, METADATA).await? } else { Vec::new() };
    // The objects were read first and are named by their versions, so a former leader changes nothing that is newer.
    let Ok(Some(fenced)) = store.linearizable_read(|state| fenced(state, id)).await else { return Ok(()) };
    let taint =
        Labelling { taints: vec![format!("{}={}:NoExecute", FENCE_TAINT.0, FENCE_TAINT.1)], ..Labelling::default() };
    let (from, to) = if fenced.contains(name) { (Labelling::default(), taint) } else { (taint, Labelling::default()) };
    if let Some(patch) = (Relabel { nodes: Vec::new(), from, to }).patch(&node) {
        let answer = send(client, Method::PATCH, &path, &patch).await?;
        if !answer.is_ok() && answer.code != 409 {
            tracing::warn!(node = %name, err = %answer.message(), "the API server rejected a Node's out-of-service taint");
        }
    }
    // Kubernetes does this too, but only once it has noticed by itself that the Node is not Ready.
    let evicted = pods.iter().map(|pod| &pod["metadata"]).filter(|pod| pod["deletionTimestamp"].is_string());
    for pod in evicted.filter(|_| fenced.contains(name)) {
        let path = format!("/api/v1/namespaces/{}/pods/{}", text(&pod["namespace"]), text(&pod["name"]));
        let options = json!({ "gracePeriodSeconds": 0, "preconditions": { "uid": pod["uid"] } });
        send(client, Method::DELETE, &path, &options).await?;
    }
    Ok(())
}
