//! Manages bootstrap token Secrets: creates each one when its node is ready to join, and deletes it
//! after the node has joined. Muster never reads a Secret; it identifies its own by name.

use std::{
    convert::Infallible,
    time::{Duration, Instant},
};

use futures_util::{StreamExt as _, stream};
use http::Method;
use kube::Client;
use muster_kubeadm::token_secret::object_name;
use muster_state::{
    ClusterId, NodeId, State, TokenId,
    command::{AdvanceTokens, CompareTokens, TokenStep},
    limits,
    record::{BootstrapToken, BootstrapTokenState, Node, TokenDifference},
};
use zeroize::Zeroizing;

use super::{
    error::LinkError,
    nodes,
    secrets::{self, call},
    signatures::Unsigned,
};
use crate::join::token_secret;
use crate::{context::Server, join::token_secret::TokenObject};

/// The maximum number of token Secrets processed in one batch, so that the first nodes can start
/// joining while more Secrets are created.
const BATCH_SIZE: usize = 64;
/// The maximum number of requests in flight. Concurrent writes share etcd's fsync, and this is a small
/// part of the 200 mutating requests that an API server executes by default.
const CONCURRENCY: usize = 8;
/// The polling interval, used in addition to watching state changes.
const POLL_INTERVAL: Duration = Duration::from_secs(5);

/// Creates, renews and deletes bootstrap token Secrets until an error occurs.
pub(crate) async fn reconcile(client: Client, server: &Server, cluster: &ClusterId) -> Result<Infallible, LinkError> {
    let (mut watch, mut unsigned) = (server.store.watch_cluster(cluster), Unsigned::default());
    let mut last_checked = Instant::now();
    loop {
        if last_checked.elapsed() >= POLL_INTERVAL {
            recheck_taken_names(&client, server, cluster).await?;
            last_checked = Instant::now();
        }
        let created = create_secrets(&client, server, cluster, &mut unsigned).await?;
        let deleted = delete(&client, server, cluster).await?;
        let renewed = renew(&client, server, cluster).await?;
        let signed = unsigned.check_signatures(&client, server, cluster).await?;
        record_step(server, cluster, &signed, TokenStep::Present).await?;
        if created + deleted + renewed + signed.len() > 0 {
            continue;
        }
        server.store.pause_between_scans(cluster).await;
        watch.changed_or_elapsed(unsigned.pause().unwrap_or(POLL_INTERVAL).min(POLL_INTERVAL)).await?;
    }
}

/// Returns up to `BATCH_SIZE` tokens whose Secrets must be created. Skips tokens for which the
/// predicate `also` returns false.
fn tokens_to_create(state: &State, cluster: &ClusterId, now_ms: u64, also: impl Fn(&TokenId) -> bool) -> Vec<TokenId> {
    let cluster = state.clusters.get(cluster).into_iter();
    let tokens = cluster.flat_map(|cluster| state.tokens_to_create(cluster, now_ms));
    tokens.filter(|id| also(id)).take(BATCH_SIZE).cloned().collect()
}

/// Rechecks whether the Node names that blocked a join are still in use in the cluster.
async fn recheck_taken_names(client: &Client, server: &Server, cluster: &ClusterId) -> Result<(), LinkError> {
    let now_ms = server.store.now_ms();
    let taken = |state: &State| {
        let waits = |id: &TokenId| holder(state, id).is_some_and(Node::has_name_conflict);
        holders(state, &tokens_to_create(state, cluster, now_ms, waits))
    };
    for id in server.store.read(taken) {
        nodes::check_name_taken(client, &server.store, cluster, &id).await?;
    }
    Ok(())
}

fn holders(state: &State, tokens: &[TokenId]) -> Vec<NodeId> {
    tokens.iter().filter_map(|token| holder(state, token)).map(|node| node.id.clone()).collect()
}

/// Returns the node for which the token was issued.
fn holder<'a>(state: &'a State, token: &TokenId) -> Option<&'a Node> {
    state.nodes.get(state.bootstrap_tokens.get(token)?.purpose.node()?)
}

async fn record_step(server: &Server, cluster: &ClusterId, tokens: &[TokenId], to: TokenStep) -> Result<(), LinkError> {
    for part in tokens.chunks(limits::COMMAND_TOKENS_MAX) {
        server.store.propose(AdvanceTokens { cluster: cluster.clone(), tokens: part.to_vec(), to }).await?;
    }
    Ok(())
}

/// Records in the Raft log that a bootstrap token's Secret differs from what Muster expects.
async fn record_drift(
    server: &Server,
    cluster: &ClusterId,
    id: &TokenId,
    difference: TokenDifference,
) -> Result<(), LinkError> {
    let tokens = [(id.clone(), Some(difference))].into();
    Ok(server.store.propose(CompareTokens { cluster: cluster.clone(), tokens }).await?)
}

/// Creates one batch of token Secrets and returns how many were created. Records each token as
/// present in the cluster, except those that still need a signature in `cluster-info`, which are
/// added to `unsigned`.
async fn create_secrets(
    client: &Client,
    server: &Server,
    cluster: &ClusterId,
    unsigned: &mut Unsigned,
) -> Result<usize, LinkError> {
    let now_ms = server.store.now_ms();
    let minted = |state: &State| {
        let waits = |id: &TokenId| !unsigned.has(id) && !holder(state, id).is_some_and(Node::has_name_conflict);
        tokens_to_create(state, cluster, now_ms, waits)
    };
    let tokens = server.store.read(minted);
    let check =
        |id: NodeId| async move { nodes::check_name_taken(client, &server.store, cluster, &id).await.map(Some) };
    concurrently(server.store.read(|state| holders(state, &tokens)), check).await.1?;
    // Skip nodes whose name turned out to be taken.
    let still_minted = server.store.read(minted);
    let tokens: Vec<TokenId> = tokens.into_iter().filter(|id| still_minted.contains(id)).collect();
    record_step(server, cluster, &tokens, TokenStep::Offered).await?;
    let create = |id: TokenId| async move {
        // Skip a token that was revoked in the meantime.
        let object = object(server, cluster, &id, |token| token.state == BootstrapTokenState::Minted)?;
        let Some(object) = object else { return Ok(None) };
        match put(client, &id, object.secret.to_body()).await {
            // A Secret with this name exists and does not belong to Muster, so it is not modified.
            Err(LinkError::Conflict) => {
                record_drift(server, cluster, &id, TokenDifference::Foreign).await.map(|()| None)
            }
            outcome => outcome.map(|()| Some((id, object))),
        }
    };
    let (secrets, outcome) = concurrently(tokens, create).await;
    let (created, mut present) = (secrets.len(), Vec::new());
    for (id, object) in secrets {
        if object.signing {
            unsigned.add(id, object.token);
        } else {
            present.push(id);
        }
    }
    // Record the created Secrets even if a later one failed.
    record_step(server, cluster, &present, TokenStep::Present).await?;
    outcome.map(|()| created)
}

/// Extends the expiry of Secrets whose nodes have not finished joining.
async fn renew(client: &Client, server: &Server, cluster: &ClusterId) -> Result<usize, LinkError> {
    let (is_attached, now_ms) = (|node: &Node| node.attached.is_some(), server.store.now_ms());
    let due = |state: &State| -> Vec<TokenId> {
        state.tokens_to_renew(cluster, now_ms, is_attached).take(BATCH_SIZE).cloned().collect()
    };
    let tokens = server.store.read(due);
    record_step(server, cluster, &tokens, TokenStep::Renewing).await?;
    let replace = |id: TokenId| async move {
        let Some(object) = object(server, cluster, &id, |token| token.renewal_ms != 0)? else { return Ok(None) };
        let difference = match call(client, Method::PUT, &token_secret_path(&id), object.secret.to_body()).await {
            Err(LinkError::Absent) => TokenDifference::Missing,
            Err(LinkError::Rejected(_)) => TokenDifference::Foreign,
            outcome => return outcome.map(|_| Some(id)),
        };
        record_drift(server, cluster, &id, difference).await.map(|()| None)
    };
    let (renewed, outcome) = concurrently(tokens, replace).await;
    record_step(server, cluster, &renewed, TokenStep::Renewed).await?;
    outcome.map(|()| renewed.len())
}

/// Renders a token's Secret, including its expiry, from the current state. Returns `None` if the
/// token no longer exists or the predicate `is_due` returns false for it.
fn object(
    server: &Server,
    cluster: &ClusterId,
    id: &TokenId,
    is_due: impl Fn(&BootstrapToken) -> bool,
) -> Result<Option<TokenObject>, LinkError> {
    let record = server.store.read(|state| {
        let token = state.bootstrap_tokens.get(id).filter(|token| is_due(token))?;
        Some((token.clone(), state.clusters.get(cluster)?.spec.name.clone()))
    });
    let object = record.map(|(record, name)| token_secret::render(server, &name, &record)).transpose();
    object.map_err(|err| LinkError::failing(format!("bootstrap token {id}: {err:#}")))
}

/// Creates a bootstrap token's Secret, or replaces it if it exists. If the API server rejects the
/// replacement, the Secret is not Muster's, and a conflict error is returned.
async fn put(client: &Client, id: &TokenId, body: Zeroizing<Vec<u8>>) -> Result<(), LinkError> {
    match call(client, Method::POST, &secrets::collection_path(), body.clone()).await {
        Err(LinkError::Conflict) => match call(client, Method::PUT, &token_secret_path(id), body).await {
            Err(LinkError::Rejected(_)) => Err(LinkError::Conflict),
            other => other.map(drop),
        },
        other => other.map(drop),
    }
}

async fn delete(client: &Client, server: &Server, cluster: &ClusterId) -> Result<usize, LinkError> {
    let ending = |state: &State| -> Vec<TokenId> {
        let cluster = state.clusters.get(cluster).into_iter();
        cluster.flat_map(|cluster| state.tokens_to_delete(cluster)).take(BATCH_SIZE).cloned().collect()
    };
    let tokens = server.store.read(ending);
    let delete = |id: TokenId| async move {
        match call(client, Method::DELETE, &token_secret_path(&id), Zeroizing::default()).await {
            // The Secret is already deleted, or does not belong to Muster.
            Ok(_) | Err(LinkError::Absent | LinkError::Rejected(_)) => Ok(Some(id)),
            Err(error) => Err(error),
        }
    };
    let (gone, outcome) = concurrently(tokens, delete).await;
    record_step(server, cluster, &gone, TokenStep::Deleted).await?;
    outcome.map(|()| gone.len())
}

/// Runs `request` for each item, [`CONCURRENCY`] at a time, until one fails. Returns the results up to
/// then, and that error. Requests in flight are abandoned, so they must be safe to repeat.
async fn concurrently<I, T, F: Future<Output = Result<Option<T>, LinkError>>>(
    items: Vec<I>,
    request: impl FnMut(I) -> F,
) -> (Vec<T>, Result<(), LinkError>) {
    let (mut requests, mut done) = (stream::iter(items).map(request).buffered(CONCURRENCY), Vec::new());
    while let Some(result) = requests.next().await {
        match result {
            Ok(value) => done.extend(value),
            Err(error) => return (done, Err(error)),
        }
    }
    (done, Ok(()))
}

/// Returns the API path of a token's Secret.
pub(super) fn token_secret_path(id: &TokenId) -> String {
    secrets::secret_path(&object_name(id.as_str()))
}
