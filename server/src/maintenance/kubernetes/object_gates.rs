//! Reads the objects of a cluster's gates, and evaluates their expressions (docs/clusters/protect-storage.md).
//!
//! Each cluster has its own loop, which parses and evaluates one page at a time on a blocking thread. Its gates can
//! therefore delay neither another cluster nor its own drains.

use std::{
    collections::{BTreeMap, BTreeSet},
    convert::Infallible,
    time::{Duration, Instant},
};

use http::Method;
use kube::Client;
use muster_kubeadm::gate_expression::GateExpression;
use muster_model::{ClusterSpec, claim::word, maintenance::object_gate::ObjectGate, names::check_label};
use muster_state::{ClusterId, command::RecordObjects, record::Cluster};
use serde_json::Value;
use tokio::time::{sleep, timeout, timeout_at};

use crate::context::Server;
use crate::kubernetes::{
    access::{self, Identity},
    error::{LinkError, optional},
    http_calls::{discover, items, percent_encode, raw, text},
};
use crate::store::FullScans;

/// The pause between two readings.
const READ_INTERVAL: Duration = Duration::from_secs(3);
/// The time limit of one reading of all gates. With the pause, it is below the time for which a reading counts.
const READ_TIMEOUT: Duration = Duration::from_secs(10);
/// The time that one reading may spend on parsing and evaluating objects.
const EVALUATION_TIME_MAX: Duration = Duration::from_secs(2);
/// The number of objects in one page.
const PAGE_SIZE: usize = 250;
/// The maximum number of pages of one gate, which allows 5,000 objects.
const PAGES_MAX: usize = 20;
/// The maximum number of an API group's versions in which a resource is looked for.
const VERSIONS_MAX: usize = 4;

/// Reads the gates whenever work waits for them. Returns only if a reading cannot be committed to the Raft log.
pub(crate) async fn reconcile(client: &Client, server: &Server, id: &ClusterId) -> Result<Infallible, LinkError> {
    let (store, mut scans) = (&server.store, FullScans::default());
    loop {
        let started_ms = store.now_ms();
        let due = store.read(|state| {
            let cluster = state.clusters.get(id).filter(|cluster| cluster.has_object_gates())?;
            let coverage = scans.next(state.node_count(id));
            let planned = muster_planner::maintenance::plan_covering(state, cluster, coverage, started_ms)?;
            planned.plan.reads_objects.then(|| (cluster.revision, gates_by_pool(&cluster.spec)))
        });
        if let Some((revision, gates)) = due {
            let problems = Box::pin(read(client, &gates)).await;
            let command = RecordObjects { cluster: id.clone(), revision, started_ms, problems };
            if store.read(|state| command.changes_state(state)) {
                store.propose(command).await?;
            }
        }
        sleep(READ_INTERVAL).await;
    }
}

/// Evaluates the gates of `spec` once, and describes each pool whose gates do not hold. `spec` need not be the one that
/// is stored for `cluster`, but must be valid.
pub(crate) async fn closed_gates(server: &Server, cluster: &Cluster, spec: &ClusterSpec) -> Vec<String> {
    let gates = gates_by_pool(spec);
    if gates.is_empty() {
        return Vec::new();
    }
    // The routine identity may read a resource only once the spec is stored.
    let stored = server.store.read(|state| state.clusters.get(&cluster.id).map(|it| it.spec.gated_resources()));
    let is_granted = stored.is_some_and(|stored| stored.is_superset(&spec.gated_resources()));
    let identity = if is_granted { Identity::Routine } else { Identity::Administrator("evaluating a new health gate") };
    let client = match timeout(READ_TIMEOUT, Box::pin(access::connect(server, cluster, identity))).await {
        Ok(Ok(client)) => client,
        Ok(Err(error)) => return vec![format!("the health gates cannot be evaluated: {}", error.to_link().1)],
        Err(_) => return vec!["the health gates cannot be evaluated: the API does not answer".to_owned()],
    };
    let problems = Box::pin(read(&client, &gates)).await.into_iter();
    problems
        .filter_map(|(pool, problem)| Some(format!("the health gate of pool {pool} is closed: {}", problem?)))
        .collect()
}

fn gates_by_pool(spec: &ClusterSpec) -> BTreeMap<String, Vec<ObjectGate>> {
    let gated = spec.pools.iter().filter(|pool| pool.health_gate.has_objects());
    gated.map(|pool| (pool.name.clone(), pool.health_gate.objects.clone())).collect()
}

/// Maps each pool to the problem of its first gate that does not hold. Pools share the result of equal gates.
async fn read(client: &Client, gates: &BTreeMap<String, Vec<ObjectGate>>) -> BTreeMap<String, Option<String>> {
    let deadline = tokio::time::Instant::now() + READ_TIMEOUT;
    let mut reader = Reader { client, time_left: EVALUATION_TIME_MAX };
    let mut results: BTreeMap<&ObjectGate, Option<String>> = BTreeMap::new();
    let different: BTreeSet<&ObjectGate> = gates.values().flatten().collect();
    for gate in different {
        let result = timeout_at(deadline, Box::pin(reader.check(gate))).await;
        results.insert(gate, result.unwrap_or_else(|_| Err(format!("listing {} has timed out", gate.resource))).err());
    }
    let mut problems = BTreeMap::new();
    for (pool, own) in gates {
        problems.insert(pool.clone(), own.iter().find_map(|gate| results.get(gate)?.clone()));
    }
    problems
}

/// One reading of a cluster's gates. Its errors are the texts that keep a gate closed.
struct Reader<'a> {
    client: &'a Client,
    /// What remains of [`EVALUATION_TIME_MAX`].
    time_left: Duration,
}

/// A page of a list in which every object passes.
struct Page {
    objects: usize,
    /// The token of the next page. Empty if this is the last.
    next: String,
}

impl Reader<'_> {
    async fn check(&mut self, gate: &ObjectGate) -> Result<(), String> {
        let ObjectGate { resource, namespace, .. } = gate;
        let (scope, place) = if namespace.is_empty() {
            (String::new(), String::new())
        } else {
            (format!("namespaces/{namespace}/"), format!(" in namespace {namespace}"))
        };
        for version in self.version_paths(gate).await? {
            match self.check_list(gate, &format!("{version}/{scope}{}", gate.plural_and_group().0)).await? {
                None => {}
                Some(0) => return Err(format!("there are no {resource}{place}")),
                Some(_) => return Ok(()),
            }
        }
        Err(format!("the cluster does not serve {resource}{place}"))
    }

    /// Returns the paths of the versions of the gate's API group. Discovery lists the preferred one first.
    async fn version_paths(&self, gate: &ObjectGate) -> Result<Vec<String>, String> {
        let path = match gate.plural_and_group() {
            (_, "") => return Ok(vec!["/api/v1".to_owned()]),
            (_, group) => format!("/apis/{group}"),
        };
        let group = discover(self.client, &path).await.map_err(|error| unreadable(gate, &error))?.unwrap_or_default();
        let versions = items(&group["versions"]).iter().map(|it| text(&it["version"]));
        let valid = versions.filter(|version| check_label(version).is_ok());
        Ok(valid.take(VERSIONS_MAX).map(|version| format!("{path}/{version}")).collect())
    }

    /// Checks each object at `path`, with a consistent read. Returns their number, or `None` if the path is not served.
    async fn check_list(&mut self, gate: &ObjectGate, path: &str) -> Result<Option<usize>, String> {
        let (mut objects, mut query) = (0, format!("limit={PAGE_SIZE}"));
        for _ in 0..PAGES_MAX {
            let answer = optional(raw(self.client, Method::GET, &format!("{path}?{query}"), None).await);
            let Some(list) = answer.map_err(|error| unreadable(gate, &error))? else { return Ok(None) };
            let (own, started) = (gate.clone(), Instant::now());
            let deadline = started + self.time_left;
            let page = tokio::task::spawn_blocking(move || check_page(&own, &list, deadline)).await;
            self.time_left = self.time_left.saturating_sub(started.elapsed());
            let page = page.map_err(|_| format!("the evaluation of {} was interrupted", gate.resource))??;
            objects += page.objects;
            if page.next.is_empty() {
                return Ok(Some(objects));
            }
            query = format!("limit={PAGE_SIZE}&continue={}", percent_encode(&page.next));
        }
        Err(format!("there are more than {} {}: name a namespace", PAGES_MAX * PAGE_SIZE, gate.resource))
    }
}

fn unreadable(gate: &ObjectGate, error: &LinkError) -> String {
    format!("{} cannot be listed: {}", gate.resource, error.to_link().1)
}

/// Evaluates the gate for each object of `list`, the JSON text of one page. This blocks.
fn check_page(gate: &ObjectGate, list: &str, deadline: Instant) -> Result<Page, String> {
    let resource = &gate.resource;
    let expression = GateExpression::parse(&gate.all).map_err(|why| format!("the expression for {resource} {why}"))?;
    // The parser's error may quote the response.
    let list: Value = serde_json::from_str(list).map_err(|_| format!("the list of {resource} cannot be parsed"))?;
    let objects = items(&list["items"]);
    for object in objects {
        if let Err(failure) = expression.evaluate(object, deadline) {
            let name = word(text(&object["metadata"]["name"]));
            return Err(match text(&object["metadata"]["namespace"]) {
                "" => format!("{resource} {name} {failure}"),
                namespace => format!("{resource} {}/{name} {failure}", word(namespace)),
            });
        }
    }
    Ok(Page { objects: objects.len(), next: text(&list["metadata"]["continue"]).to_owned() })
}

#[cfg(test)]
mod tests {
    use http::{Request, Response};
    use serde_json::json;

    use super::*;

    const PATH: &str = "/apis/example.com/v1/namespaces/storage/volumes";

    /// Reads one gate from an API server that answers each query for its resource with `answer`. The preferred version
    /// of the group lacks that resource.
    async fn problem(answer: fn(&str) -> (u16, Value)) -> Option<String> {
        let service = tower::service_fn(move |request: Request<kube::client::Body>| async move {
            let (code, body) = match request.uri().path() {
                "/apis/example.com" => (200, json!({ "versions": [{ "version": "v2" }, { "version": "v1" }] })),
                PATH => answer(request.uri().query().unwrap()),
                _ => status(404),
            };
            let body = axum::body::Body::from(body.to_string());
            Ok::<_, Infallible>(Response::builder().status(code).body(body).unwrap())
        });
        let gate =
            ObjectGate { resource: "volumes.example.com".into(), namespace: "storage".into(), all: "status.ok".into() };
        let gates = BTreeMap::from([("w".to_owned(), vec![gate])]);
        read(&Client::new(service, ""), &gates).await.remove("w").unwrap()
    }

    fn status(code: u16) -> (u16, Value) {
        (code, json!({ "kind": "Status", "status": "Failure", "code": code, "message": "no", "reason": "No" }))
    }

    fn page(volumes: &[(&str, bool)], next: &str) -> (u16, Value) {
        let object = |(name, ok): &(&str, bool)| {
            let metadata = json!({ "namespace": "storage", "name": name });
            json!({ "metadata": metadata, "status": { "ok": ok } })
        };
        (200, json!({ "metadata": { "continue": next }, "items": Vec::from_iter(volumes.iter().map(object)) }))
    }

    #[tokio::test]
    async fn gate_holds_only_if_the_objects_of_all_pages_pass() {
        assert_eq!(problem(|_| page(&[("a", true)], "")).await, None);
        let two_pages = |query: &str| {
            if query.ends_with("continue=t") {
                page(&[("b", false), ("c", false)], "")
            } else {
                page(&[("a", true)], "t")
            }
        };
        assert_eq!(problem(two_pages).await.unwrap(), "volumes.example.com storage/b does not satisfy the expression");
    }

    #[tokio::test]
    async fn empty_missing_forbidden_and_endless_lists_close_the_gate() {
        assert_eq!(problem(|_| page(&[], "")).await.unwrap(), "there are no volumes.example.com in namespace storage");
        assert!(problem(|_| status(404)).await.unwrap().starts_with("the cluster does not serve volumes.example.com"));
        assert_eq!(problem(|_| status(403)).await.unwrap(), "volumes.example.com cannot be listed: 403 no");
        assert!(problem(|_| page(&[("a", true)], "t")).await.unwrap().contains("more than 5000"));
    }
}
