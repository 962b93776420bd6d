//! Applies manifests and the operators' bindings in an imported cluster that has no custodian. The
//! link does it with the rights of its kubeconfig. A failure is recorded and does not end the link.

use std::{collections::BTreeMap, convert::Infallible, time::Duration};

use kube::Client;
use muster_cluster::job::APPLIED_FIRST;
use muster_kubeadm::operator_rbac;
use muster_state::{
    ClusterId,
    command::RecordTask,
    record::{Cluster, LinkCondition, Task},
};
use serde_json::Value;
use tokio::time::{Instant, sleep};

use super::{call::object, link::connect, pace::Pace, rights::put, trouble::Trouble};
use crate::operations::{Server, manifests};

/// How often the state is looked at for manifests that are due.
const TICK: Duration = Duration::from_secs(2);
/// How long the API server may take to serve the kinds of new CustomResourceDefinitions.
const SERVED_WITHIN: Duration = Duration::from_secs(15);
/// The pause between two questions for such a kind.
const ASK_AGAIN: Duration = Duration::from_millis(250);

/// Applies the cluster's manifests whenever they are due, until the log takes no record of it.
pub(super) async fn keep(client: Client, server: &Server, id: &ClusterId) -> Result<Infallible, Trouble> {
    let mut pace = Pace::new();
    loop {
        let due = server.ledger.read(|state| {
            let cluster = state.clusters.get(id).filter(|cluster| state.applies_through_link(cluster))?;
            Some((cluster.manifests_due().filter(|_| !cluster.may_be_outdated())?, Box::new(cluster.clone())))
        });
        let Some((revision, cluster)) = due else {
            sleep(TICK).await;
            continue;
        };
        let problem = apply_manifests(&client, server, &cluster).await.err();
        let has_failed = problem.is_some();
        server
            .ledger
            .propose(RecordTask { cluster: id.clone(), task: Task::ApplyManifests(revision), problem })
            .await?;
        if has_failed {
            pace.wait(None).await;
        }
    }
}

/// Makes the bindings of the operators' groups, and records that.
///
/// # Errors
/// A sentence on why they could not be made.
pub async fn bind_operators(server: &Server, cluster: &Cluster) -> Result<(), String> {
    let (client, _) = connect(server, cluster).map_err(|trouble| trouble.to_string())?;
    apply(&client, &operator_rbac::bindings()).await?;
    let done = RecordTask { cluster: cluster.id.clone(), task: Task::BindOperators, problem: None };
    server.ledger.propose(done).await.map_err(|err| err.to_string())
}

async fn apply_manifests(client: &Client, server: &Server, cluster: &Cluster) -> Result<(), String> {
    let objects = manifests::open(server, cluster).map_err(|err| format!("{err:#}"))?;
    apply(client, objects.expose()).await.map_err(|problem| {
        let secrets = objects.secret_values();
        secrets.iter().filter(|value| !value.is_empty()).fold(problem, |text, value| redact(&text, value))
    })
}

/// Takes a secret out of a text, also one of which only the beginning is left after clipping.
fn redact(text: &str, secret: &str) -> String {
    let text = text.replace(secret, "[redacted]");
    let beginning = secret.char_indices().nth(8).map_or(secret, |(end, _)| &secret[..end]);
    match text.split_once(beginning).filter(|_| beginning != secret) {
        Some((before, _)) => format!("{before}[redacted]"),
        None => text,
    }
}

/// Applies all objects, as kubectl does also after one was refused. Returns the first problem.
async fn apply(client: &Client, objects: &[Value]) -> Result<(), String> {
    let (first, rest): (Vec<&Value>, Vec<&Value>) =
        objects.iter().partition(|one| APPLIED_FIRST.iter().any(|kind| one["kind"] == *kind));
    let (mut kinds, mut outcome) = (BTreeMap::new(), Ok(()));
    for group in [first, rest] {
        let deadline = Instant::now() + SERVED_WITHIN;
        for one in group {
            let Err(trouble) = apply_one(client, one, &mut kinds, deadline).await else { continue };
            let [kind, name] = [&one["kind"], &one["metadata"]["name"]].map(|text| text.as_str().unwrap_or_default());
            outcome = outcome.and(Err(format!("{kind} {name}: {trouble}")));
            if matches!(trouble, Trouble::Down { condition: LinkCondition::Unreachable, .. }) {
                return outcome;
            }
        }
    }
    outcome
}

/// `kinds` keeps what the API server has listed, by the path of each API version.
async fn apply_one(
    client: &Client,
    one: &Value,
    kinds: &mut BTreeMap<String, Value>,
    deadline: Instant,
) -> Result<(), Trouble> {
    let version = one["apiVersion"].as_str().unwrap_or_default();
    let api = if version.contains('/') { format!("/apis/{version}") } else { format!("/api/{version}") };
    loop {
        if let Some(path) = kinds.get(&api).and_then(|listed| path(&api, listed, one)) {
            return put(client, &path, one).await;
        }
        if kinds.contains_key(&api) {
            if Instant::now() >= deadline {
                return Err(Trouble::Rejected(format!("{version} has no such kind")));
            }
            sleep(ASK_AGAIN).await;
        }
        let listed = match object(client, &api).await {
            Err(Trouble::Absent) => Value::Null,
            listed => listed?,
        };
        kinds.insert(api.clone(), listed);
    }
}

/// The path of an object; `None` if its kind is not among the listed ones.
fn path(api: &str, listed: &Value, one: &Value) -> Option<String> {
    // A name with a slash is a subresource, such as `pods/status`.
    let is_meant = |resource: &&Value| {
        resource["kind"] == one["kind"] && resource["name"].as_str().is_some_and(|name| !name.contains('/'))
    };
    let resource = listed["resources"].as_array()?.iter().find(is_meant)?;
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
    fn a_secret_that_was_cut_off_with_the_message_is_taken_out_too() {
        assert_eq!(redact("403 not hunter2, sorry", "hunter2"), "403 not [redacted], sorry");
        assert_eq!(redact("403 not correct horse bat…", "correct horse battery staple"), "403 not [redacted]");
    }
}
