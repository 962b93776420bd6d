//! Applies a cluster's manifests and the role bindings for Muster users, with administrator
//! credentials. A failure is recorded and does not close the leader's connection to the cluster.

use std::{collections::BTreeMap, convert::Infallible, time::Duration};

use kube::Client;
use muster_kubeadm::user_rbac;
use muster_state::{
    ClusterId, State,
    command::{Applied, RecordApplied},
    join::failure::backoff_ms,
    record::{Cluster, LinkCondition},
};
use serde_json::Value;
use tokio::time::{Instant, sleep, timeout};

use super::{
    access::{Identity, connect},
    error::{LinkError, optional},
    http_calls::object,
    rbac_install::put,
};
use crate::{clusters::manifests, context::Server};

/// The kinds that are applied first, because other objects may depend on them.
const APPLIED_FIRST: [&str; 2] = ["Namespace", "CustomResourceDefinition"];
/// The timeout for the API server to start serving the kinds of new CustomResourceDefinitions.
const DISCOVERY_TIMEOUT: Duration = Duration::from_secs(15);
/// The interval between discovery requests while waiting for a new kind.
const DISCOVERY_INTERVAL: Duration = Duration::from_millis(250);

/// Applies the cluster's manifests whenever they need applying. Returns only if a result cannot be
/// committed to the Raft log.
pub(crate) async fn reconcile(server: &Server, id: &ClusterId) -> Result<Infallible, LinkError> {
    let due = |state: &State| {
        let cluster =
            state.clusters.get(id).filter(|cluster| !cluster.may_be_outdated() && !cluster.has_changed_data())?;
        Some((cluster.manifests_due()?, Box::new(cluster.clone())))
    };
    let mut failures = 0;
    loop {
        let (revision, cluster) = server.store.until_in_cluster(id, due).await?;
        let problem = Box::pin(apply_manifests(server, &cluster)).await.err();
        failures = if problem.is_some() { failures + 1 } else { 0 };
        let applied = Applied::Manifests { revision, problem };
        server.store.propose(RecordApplied { cluster: id.clone(), applied }).await?;
        if failures > 0 {
            // Corrected manifests do not wait for the backoff.
            let is_replaced = |state: &State| due(state).is_none_or(|(next, _)| next != revision).then_some(());
            let backoff = Duration::from_millis(backoff_ms(failures));
            let _ = timeout(backoff, server.store.until_in_cluster(id, is_replaced)).await;
        }
    }
}

/// Applies the role bindings for the groups of Muster users, and records that in the state.
///
/// # Errors
/// Returns a message if connecting, applying the bindings or committing the result fails.
pub async fn bind_users(server: &Server, cluster: &Cluster) -> Result<(), String> {
    let identity = Identity::Administrator("binding the users' groups");
    let client = connect(server, cluster, identity).await.map_err(|error| error.to_string())?;
    apply(&client, user_rbac::bindings().into_iter()).await?;
    let done = RecordApplied { cluster: cluster.id.clone(), applied: Applied::UserBindings };
    server.store.propose(done).await.map_err(|err| err.to_string())
}

async fn apply_manifests(server: &Server, cluster: &Cluster) -> Result<(), String> {
    let identity = Identity::Administrator("applying manifests");
    let client = &connect(server, cluster, identity).await.map_err(|error| error.to_string())?;
    let objects = manifests::open(server, cluster).map_err(|err| format!("{err:#}"))?;
    apply(client, objects.expose()).await.map_err(|problem| {
        let secrets = objects.secret_values();
        secrets.iter().filter(|value| !value.is_empty()).fold(problem, |text, value| redact(&text, value))
    })
}

/// Redacts `secret` from `text`, even if truncation has left only a prefix of the secret.
fn redact(text: &str, secret: &str) -> String {
    let text = text.replace(secret, "[redacted]");
    let beginning = secret.char_indices().nth(8).map_or(secret, |(end, _)| &secret[..end]);
    match text.split_once(beginning).filter(|_| beginning != secret) {
        Some((before, _)) => format!("{before}[redacted]"),
        None => text,
    }
}

/// Applies all objects and, like kubectl, continues after one is rejected. Returns the first error.
pub(super) async fn apply(client: &Client, objects: impl Iterator<Item = Value> + Clone) -> Result<(), String> {
    let (mut kinds, mut outcome) = (BTreeMap::new(), Ok(()));
    for is_first_pass in [true, false] {
        let deadline = Instant::now() + DISCOVERY_TIMEOUT;
        for one in objects.clone() {
            if APPLIED_FIRST.iter().any(|kind| one["kind"] == *kind) != is_first_pass {
                continue;
            }
            let Err(error) = apply_one(client, &one, &mut kinds, deadline).await else { continue };
            let [kind, name] = [&one["kind"], &one["metadata"]["name"]].map(|text| text.as_str().unwrap_or_default());
            outcome = outcome.and(Err(format!("{kind} {name}: {error}")));
            if error.to_link().0 == LinkCondition::Unreachable {
                return outcome;
            }
        }
    }
    outcome
}

/// Applies one object, waiting until `deadline` for its kind to be served. `kinds` caches discovery
/// responses by API version path.
async fn apply_one(
    client: &Client,
    one: &Value,
    kinds: &mut BTreeMap<String, Value>,
    deadline: Instant,
) -> Result<(), LinkError> {
    let version = one["apiVersion"].as_str().unwrap_or_default();
    let api = if version.contains('/') { format!("/apis/{version}") } else { format!("/api/{version}") };
    loop {
        if let Some(path) = kinds.get(&api).and_then(|listed| path(&api, listed, one)) {
            return put(client, &path, one).await;
        }
        if kinds.contains_key(&api) {
            if Instant::now() >= deadline {
                return Err(LinkError::Rejected(format!("{version} has no such kind")));
            }
            sleep(DISCOVERY_INTERVAL).await;
        }
        let listed = optional(object(client, &api).await)?.unwrap_or_default();
        kinds.insert(api.clone(), listed);
    }
}

/// Returns the API path of an object, or `None` if the discovery response `listed` does not contain
/// its kind.
fn path(api: &str, listed: &Value, one: &Value) -> Option<String> {
    // A name with a slash is a subresource, such as `pods/status`.
    let is_match = |resource: &&Value| {
        resource["kind"] == one["kind"] && resource["name"].as_str().is_some_and(|name| !name.contains('/'))
    };
    let resource = listed["resources"].as_array()?.iter().find(is_match)?;
    let (plural, name) = (resource["name"].as_str()?, one["metadata"]["name"].as_str()?);
    if resource["namespaced"] != true {
        return Some(format!("{api}/{plural}/{name}"));
    }
    let namespace = one["metadata"]["namespace"].as_str().filter(|namespace| !namespace.is_empty());
    Some(format!("{api}/namespaces/{}/{plural}/{name}", namespace.unwrap_or("default")))
}

#[cfg(test)]
mod tests {
    use super::redact;

    #[test]
    fn secret_is_redacted_from_an_error_message_even_if_it_is_truncated() {
        assert_eq!(redact("403 not hunter2, sorry", "hunter2"), "403 not [redacted], sorry");
        assert_eq!(redact("403 not correct horse bat…", "correct horse battery staple"), "403 not [redacted]");
    }
}
