//! Deletes the Node objects of removed nodes, and records when they are gone.

use std::{collections::BTreeSet, convert::Infallible, time::Duration};

use http::Method;
use kube::{Client, core::PartialObjectMeta};
use muster_state::{ClusterId, NodeName, State, command::RecordNodeDeletion, conflict::NewWork};
use serde_json::json;
use tokio::time::sleep;

use super::{
    error::LinkError,
    http_calls::{get, send},
};
use crate::store::StateStore;

/// The maximum number of Nodes deleted before the result is recorded.
const BATCH_MAX: usize = 64;
/// The delay before another attempt to delete a Node that is still there.
const RETRY_DELAY: Duration = Duration::from_secs(3);

/// Deletes the Nodes that the state lists for deletion, until the connection to the API fails. A
/// request that the API server rejects is recorded and retried.
pub(super) async fn reconcile(client: &Client, store: &StateStore, id: &ClusterId) -> Result<Infallible, LinkError> {
    let mut recorded = None;
    loop {
        let due = |state: &State| {
            let names =
                &state.clusters.get(id).filter(|cluster| NewWork::NodeSync.may_start(cluster, None))?.nodes_to_delete;
            (!names.is_empty()).then(|| names.iter().take(BATCH_MAX).cloned().collect::<Vec<_>>())
        };
        let Ok(names) = store.until_in_cluster(id, due).await else {
            // The server is stopping, which will drop this future.
            return std::future::pending().await;
        };
        let (mut gone, mut problem) = (BTreeSet::new(), String::new());
        for name in names {
            match Box::pin(delete(client, store, id, &name)).await? {
                None => _ = gone.insert(name),
                Some(why) => problem = format!("{name}: {why}"),
            }
        }
        if !gone.is_empty() || recorded.as_ref() != Some(&problem) {
            store.propose(RecordNodeDeletion { cluster: id.clone(), gone, problem: problem.clone() }).await?;
        }
        if !recorded.insert(problem).is_empty() {
            sleep(RETRY_DELAY).await;
        }
    }
}

/// Deletes one Node. Returns `None` once the API server confirms that it is gone, and otherwise the
/// reason why it remains.
async fn delete(
    client: &Client,
    store: &StateStore,
    id: &ClusterId,
    name: &NodeName,
) -> Result<Option<String>, LinkError> {
    let path = format!("/api/v1/nodes/{name}");
    let Some(node) = get::<PartialObjectMeta>(client, &path).await? else { return Ok(None) };
    // A former leader must not delete the Node of a machine that has joined with this name since. If
    // the name is still listed after the Node was read, its UID is that of the old Node.
    let is_listed = |state: &State| state.clusters.get(id).is_some_and(|it| it.nodes_to_delete.contains(name));
    if !store.linearizable_read(is_listed).await.unwrap_or_default() {
        return Ok(Some("its deletion could not be confirmed with the other servers".to_owned()));
    }
    let options = json!({ "apiVersion": "v1", "kind": "DeleteOptions", "preconditions": { "uid": node.metadata.uid } });
    let answer = send(client, Method::DELETE, &path, &options).await?;
    Ok(get::<PartialObjectMeta>(client, &path).await?.map(|node| match &node.metadata.finalizers {
        _ if !answer.is_ok() => answer.message(),
        Some(finalizers) => format!("it still has the finalizers {}", json!(finalizers)),
        None => "its kubelet has registered it again".to_owned(),
    }))
}
