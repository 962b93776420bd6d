//! Simulates the API servers and etcd of a cluster whose control planes are all simulated, as in
//! `muster demo`. The real clients and controllers run against the simulator.
//!
//! The simulator derives its objects from the replicated state, and injects the faults that the
//! control planes report in `Preflight::simulated_faults`: `ApiServerDown`, `EtcdNoQuorum`,
//! `DnsDown`, `Approves` (kubeadm's auto-approval binding exists again), `Blocks=NODE` (a Pod that
//! cannot be evicted), `Unavailable=NODE`, `NoNode=NAME` (an etcd member without a Node),
//! `Volume=ROBUSTNESS` (one attached Longhorn volume), `OldEtcd=…` and `Etcd=VERSION`.

use std::{
    collections::{BTreeMap, BTreeSet},
    convert::Infallible,
    sync::Arc,
    time::Duration,
};

use axum::body::Body;
use base64::{Engine as _, engine::general_purpose::STANDARD};
use futures_util::StreamExt as _;
use http::{Method, Request, Response};
use muster_kubeadm::{jws, token::BootstrapToken};
use muster_model::etcd::{EtcdReport, MemberReport, MemberStatus};
use muster_model::maintenance::drain::CORDONED_BY;
use muster_state::{
    ClusterId, NodeName, State,
    record::{BootstrapTokenState, Cluster, Node},
};
use parking_lot::Mutex;
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};

use crate::kubernetes::{error::LinkError, http_calls::text};
use crate::{
    context::{ClusterSimulator, Server, SimulatedApi},
    telemetry::metrics::simulator_cpu,
};

/// The content of the simulated `cluster-info`.
const KUBECONFIG: &str = "simulated";
/// The minimum interval between batches of watch events. Each batch reads all nodes.
const WATCH_INTERVAL: Duration = Duration::from_millis(250);

/// The simulator of all simulated clusters.
pub struct Clusters;

impl ClusterSimulator for Clusters {
    fn api(&self, server: &Server, cluster: &ClusterId, is_anonymous: bool) -> SimulatedApi {
        let simulator = Simulator::new(server, cluster, is_anonymous);
        Arc::new(move |node_name, request| Ok(simulator_cpu(|| simulator.serve(node_name, request))?))
    }

    fn etcd_report(&self, state: &State, cluster: &Cluster) -> EtcdReport {
        simulator_cpu(|| etcd_report(state, cluster))
    }
}

/// Counts the CPU time that it takes to produce a streamed `body` as the simulator's.
fn metered(body: Body) -> Body {
    let mut data = body.into_data_stream();
    Body::from_stream(futures_util::stream::poll_fn(move |context| simulator_cpu(|| data.poll_next_unpin(context))))
}

fn planes<'a>(state: &'a State, cluster: &'a Cluster) -> impl Iterator<Item = &'a Node> {
    state.control_planes(&cluster.id).filter(|node| node.has_joined())
}

/// Finds the simulated faults of `planes` (control planes) that start with `key`, and returns the
/// rest of each. For example, the key `Blocks=` yields `NODE` for the fault `Blocks=NODE`.
fn faults<'a>(planes: impl IntoIterator<Item = &'a Node>, key: &'a str) -> impl Iterator<Item = &'a str> {
    let reports = planes.into_iter().flat_map(|node| &node.preflight);
    reports.flat_map(|report| report.simulated_faults.split(' ')).filter_map(move |fault| fault.strip_prefix(key))
}

/// Returns a simulated etcd report with one member per control plane.
fn etcd_report(state: &State, cluster: &Cluster) -> EtcdReport {
    let member = |name: &str, version: &str| MemberReport {
        id: hex::encode(&Sha256::digest(name)[..8]),
        name: name.to_owned(),
        peer_urls: vec![format!("https://{name}:2380")],
        status: Some(MemberStatus { version: version.to_owned(), has_leader: true, ..MemberStatus::default() }),
        ..MemberReport::default()
    };
    // A member is gone from the moment that its removal is scheduled.
    let is_listed = |node: &&Node| {
        let id = member(&node.label(), "").id;
        !node.has_left()
            || cluster.etcd.as_ref().is_some_and(|it| it.member(&id).is_some() && it.removal(&id).is_none())
    };
    let own = planes(state, cluster).filter(is_listed).map(|node| {
        let old = faults([node], "OldEtcd=").next().map(|_| "3.6.5");
        member(&node.label(), old.or_else(|| faults([node], "Etcd=").next()).unwrap_or("3.6.11"))
    });
    let others = faults(planes(state, cluster), "NoNode=").map(|name| member(name, "3.6.11"));
    let members: BTreeMap<String, MemberReport> = own.chain(others).map(|it| (it.name.clone(), it)).collect();
    let has_quorum = faults(planes(state, cluster), "EtcdNoQuorum").next().is_none();
    EtcdReport { has_quorum, members: members.into_values().collect() }
}

/// The simulated API of one cluster. Clones share the same objects.
#[derive(Clone)]
struct Simulator(Arc<Inner>);

struct Inner {
    server: Server,
    id: ClusterId,
    is_anonymous: bool,
    /// The Nodes that were patched, by name. They are JSON text, because a `Value` allocates room for 11
    /// fields in each object.
    patched: Mutex<BTreeMap<String, String>>,
    /// The signatures in `cluster-info`, by token ID.
    signatures: Mutex<BTreeMap<String, String>>,
    /// The API paths of objects that clients have deleted, and that the simulator must no longer
    /// serve.
    deleted: Mutex<BTreeSet<String>>,
}

/// A status code and a JSON body.
type Answer = (u16, Value);

fn status(code: u16, message: &str) -> Answer {
    let causes = [json!({ "reason": if code == 429 { "DisruptionBudget" } else { "" }, "message": message })];
    (code, json!({ "kind": "Status", "code": code, "message": message, "details": { "causes": causes } }))
}

fn list(items: impl IntoIterator<Item = Value>) -> Answer {
    (200, json!({ "metadata": { "resourceVersion": "1" }, "items": Vec::from_iter(items) }))
}

fn longhorn_volume(robustness: &str) -> Value {
    let metadata = json!({ "namespace": "longhorn-system", "name": "pvc-1" });
    json!({ "metadata": metadata, "status": { "state": "attached", "robustness": robustness } })
}

impl Simulator {
    fn new(server: &Server, id: &ClusterId, is_anonymous: bool) -> Self {
        let (patched, signatures, deleted) = Default::default();
        Self(Arc::new(Inner { server: server.clone(), id: id.clone(), is_anonymous, patched, signatures, deleted }))
    }

    fn serve(&self, node_name: &str, request: &Request<Value>) -> Result<Response<Body>, LinkError> {
        let (path, query) = (request.uri().path(), request.uri().query().unwrap_or_default());
        if query.contains("watch=true") {
            let pending_body = || Body::from_stream(futures_util::stream::pending::<Result<String, Infallible>>());
            return Ok(Response::new(if path == "/api/v1/nodes" {
                metered(self.watch_nodes())
            } else {
                pending_body()
            }));
        }
        let now_ms = self.0.server.store.clock_ms();
        let (code, body) = self.0.server.store.read(|state| {
            let cluster = state.clusters.get(&self.0.id).ok_or(LinkError::Absent)?;
            let is_up = |node: &&Node| !node.has_left() && faults([*node], "ApiServerDown").next().is_none();
            let mut up = planes(state, cluster).filter(is_up);
            let own = up.find(|node| node_name.is_empty() || node.label() == node_name);
            let own =
                own.ok_or_else(|| LinkError::NotServing(format!("on {node_name}: kube-apiserver is not running")))?;
            Ok::<_, LinkError>(self.answer(state, cluster, own, request, now_ms))
        })?;
        let mut response = Response::new(Body::from(body.to_string()));
        *response.status_mut() = code.try_into().unwrap_or_default();
        Ok(response)
    }

    fn answer(&self, state: &State, cluster: &Cluster, own: &Node, request: &Request<Value>, now_ms: u64) -> Answer {
        let (path, query) = (request.uri().path(), request.uri().query().unwrap_or_default());
        let (parent, name) = path.rsplit_once('/').unwrap_or_default();
        let fault = |key| faults(planes(state, cluster), key);
        match (request.method(), parent.rsplit('/').next().unwrap_or_default(), name) {
            (_, _, "readyz" | "metrics") => (200, json!("ok")),
            (_, _, "version") => {
                let reported = own.preflight.iter().map(|it| &it.api_server_version).find(|it| !it.is_empty());
                (200, json!({ "gitVersion": reported.unwrap_or(&cluster.spec.kubernetes.version) }))
            }
            (_, "v1", "nodes") => self.list_nodes(state, cluster, query),
            (&Method::DELETE, "nodes", _) => {
                self.0.patched.lock().remove(name);
                self.0.deleted.lock().extend(Self::deletion_key(state, cluster, name));
                (200, json!({}))
            }
            (_, "nodes", _) if Self::deletion_key(state, cluster, name).is_some_and(|it| self.0.deleted.lock().contains(&it)) => {
                status(404, "not found")
            }
            (method, "nodes", _) => self.serve_node(state, cluster, name, (method == Method::PATCH).then(|| request.body())),
            (_, _, "secrets") | (_, "secrets", _) => self.serve_secret(state, name, request),
            (_, _, "cluster-info") if self.0.is_anonymous && cluster.spec.has_closed_cluster_info() => status(403, "closed"),
            (_, _, "cluster-info") => {
                let mut data: BTreeMap<_, _> = self.0.signatures.lock().iter().map(|(id, it)| (jws::data_key(id), it.clone())).collect();
                data.insert("kubeconfig".to_owned(), KUBECONFIG.to_owned());
                (200, json!({ "data": data }))
            }
            (&Method::PATCH, ..) => (200, request.body().clone()),
            (_, "leases", _) => {
                let now = jiff::Timestamp::from_millisecond(now_ms.try_into().unwrap_or_default());
                (200, json!({ "spec": { "holderIdentity": "simulated", "renewTime": now.unwrap_or_default().to_string() } }))
            }
            (_, "kube-system", "endpointslices") => {
                list([json!({ "endpoints": [{ "conditions": { "ready": fault("DnsDown").next().is_none() } }] })])
            }
            (_, "v1", "pods") => self.list_blocked_pods(fault("Blocks=").collect(), query),
            // Every selector of a pool's health gate matches one Ready Pod.
            (_, _, "pods") if query.contains("limit=") => {
                list([json!({ "status": { "conditions": [{ "type": "Ready", "status": "True" }] } })])
            }
            (&Method::DELETE, "pods", _) => {
                self.0.deleted.lock().insert(path.to_owned());
                (200, json!({}))
            }
            (_, _, "eviction") => status(429, "budget simulated/db allows no eviction"),
            (_, _, "poddisruptionbudgets") => list(fault("Blocks=").next().map(|_| {
                json!({ "metadata": { "namespace": "simulated", "name": "db" }, "spec": { "selector": {} }, "status": { "disruptionsAllowed": 0 } })
            })),
            (_, _, "certificatesigningrequests") => list([]),
            (_, "apis", "longhorn.io") => (200, json!({ "versions": [{ "version": "v1beta2" }] })),
            (_, "longhorn-system", "volumes") => list(fault("Volume=").map(longhorn_volume)),
            (method, "clusterrolebindings", _) if fault("Approves").next().is_some() && !self.0.deleted.lock().contains(path) => {
                self.0.deleted.lock().extend((method == Method::DELETE).then(|| path.to_owned()));
                (200, json!({}))
            }
            _ => status(404, "not found"),
        }
    }

    /// Lists one simulated Pod that refuses eviction for each of `nodes`. Omits Pods that a client
    /// has deleted.
    fn list_blocked_pods(&self, mut nodes: BTreeSet<&str>, query: &str) -> Answer {
        let is_deleted = self.0.deleted.lock().contains("/api/v1/namespaces/simulated/pods/db-0");
        nodes.retain(|node| !is_deleted && (!query.contains("nodeName") || query.contains(&format!("%3D{node},"))));
        let owners = [json!({ "kind": "StatefulSet", "controller": true })];
        let metadata = json!({ "namespace": "simulated", "name": "db-0", "ownerReferences": owners });
        list(nodes.iter().map(|node| json!({ "metadata": metadata, "spec": { "nodeName": node } })))
    }

    fn serve_secret(&self, state: &State, name: &str, request: &Request<Value>) -> Answer {
        if request.method() == Method::DELETE {
            let token = name.strip_prefix("bootstrap-token-").and_then(|id| state.bootstrap_tokens.get(&id.into()));
            let token = token.filter(|token| token.state != BootstrapTokenState::Deleted);
            if let Some(token) = token.filter(|token| token.state == BootstrapTokenState::Ending) {
                self.0.signatures.lock().remove(token.id.as_str());
            }
            return token.map_or_else(|| status(404, "not found"), |_| (200, json!({})));
        }
        let field = |key| String::from_utf8(STANDARD.decode(text(&request.body()["data"][key])).ok()?).ok();
        let whole = field("token-id").zip(field("token-secret")).map(|(id, secret)| format!("{id}.{secret}"));
        if let Some(token) = whole.and_then(|whole| BootstrapToken::parse(&whole).ok()) {
            self.0.signatures.lock().insert(token.id().to_owned(), jws::sign_detached(KUBECONFIG, &token));
        }
        (200, json!({ "metadata": { "uid": "simulated" } }))
    }

    /// Identifies the Node `name` in `deleted`. A later machine with the same name gets another key.
    fn deletion_key(state: &State, cluster: &Cluster, name: &str) -> Option<String> {
        let node = state.node_named(&cluster.id, &NodeName::parse(name).ok()?)?;
        Some(format!("/api/v1/nodes/{name}/{}/{}", node.id, node.attempt))
    }

    /// Returns the readiness of each Node by name.
    fn nodes(state: &State, cluster: &Cluster) -> BTreeMap<String, bool> {
        let joined = state.nodes_of(&cluster.id).filter(|node| node.has_joined());
        let mut nodes: BTreeMap<String, bool> = joined.map(|node| (node.label(), true)).collect();
        for name in faults(planes(state, cluster), "Unavailable=") {
            nodes.entry(name.to_owned()).and_modify(|is_ready| *is_ready = false);
        }
        for name in faults(planes(state, cluster), "NoNode=") {
            nodes.remove(name);
        }
        nodes
    }

    fn node(&self, name: &str, is_ready: bool) -> Value {
        let patched = self.0.patched.lock().get(name).and_then(|it| serde_json::from_str::<Value>(it).ok());
        let mut node = patched.unwrap_or_default();
        let conditions = [json!({ "type": "Ready", "status": if is_ready { "True" } else { "False" } })];
        let metadata = json!({ "name": name, "resourceVersion": "1" });
        json_patch::merge(&mut node, &json!({ "metadata": metadata, "status": { "conditions": conditions } }));
        node
    }

    fn list_nodes(&self, state: &State, cluster: &Cluster, query: &str) -> Answer {
        if query.contains("fieldSelector") {
            // No simulated Node is cordoned by anyone but Muster.
            let is_cordoned = |node: &&Node| node.maintenance.cycle.as_ref().is_some_and(|turn| !turn.is_ending());
            let object =
                |node: &Node| json!({ "metadata": { "name": node.label(), "annotations": { CORDONED_BY: "" } } });
            return list(state.active_nodes_of(&cluster.id).filter(is_cordoned).map(object));
        } else if !query.contains("includeObject") {
            return list(Self::nodes(state, cluster).iter().map(|(name, is_ready)| self.node(name, *is_ready)));
        }
        let row = |(name, is_ready): (String, bool)| {
            let node = state.node_named(&cluster.id, &NodeName::parse(&name).ok()?)?;
            let role = if node.is_control_plane() { "control-plane" } else { "" };
            let version = &node.preflight.as_ref()?.kubelet_version;
            Some(json!({ "cells": [name, if is_ready { "Ready" } else { "NotReady" }, role, version] }))
        };
        let columns = ["Name", "Status", "Roles", "Version"].map(|name| json!({ "name": name }));
        let rows: Vec<Value> = Self::nodes(state, cluster).into_iter().filter_map(row).collect();
        (200, json!({ "columnDefinitions": columns, "rows": rows }))
    }

    fn serve_node(&self, state: &State, cluster: &Cluster, name: &str, patch: Option<&Value>) -> Answer {
        let found = NodeName::parse(name).ok().and_then(|name| state.node_named(&cluster.id, &name));
        let Some(record) = found.filter(|node| node.has_joined()) else { return status(404, "not found") };
        // A simulated Node starts with its pool's labels and taints.
        let mut node = self.node(name, true);
        let initial = record.labelling.restoring().and_then(|relabel| relabel.patch(&node));
        for patch in initial.iter().chain(patch) {
            json_patch::merge(&mut node, patch);
        }
        self.0.patched.lock().extend(patch.map(|_| (name.to_owned(), node.to_string())));
        (200, node)
    }

    fn watch_nodes(&self) -> Body {
        let start = (self.clone(), self.0.server.store.watch_cluster(&self.0.id), BTreeMap::new());
        Body::from_stream(futures_util::stream::unfold(start, |(simulator, mut watch, sent)| async move {
            loop {
                let Inner { server, id, .. } = &*simulator.0;
                let nodes = server.store.read(|state| Some(Self::nodes(state, state.clusters.get(id)?)))?;
                let changed = nodes
                    .iter()
                    .filter(|(name, is_ready)| sent.get(*name) != Some(*is_ready))
                    .map(|it| ("MODIFIED", it));
                let deleted = sent.iter().filter(|(name, _)| !nodes.contains_key(*name)).map(|it| ("DELETED", it));
                let event = |(kind, (name, is_ready)): (&str, (&String, &bool))| {
                    format!("{}\n", json!({ "type": kind, "object": simulator.node(name, *is_ready) }))
                };
                let lines: String = changed.chain(deleted).map(event).collect();
                if !lines.is_empty() {
                    return Some((Ok::<_, Infallible>(lines), (simulator, watch, nodes)));
                }
                watch.changed().await.ok()?;
                tokio::time::sleep(WATCH_INTERVAL).await;
            }
        }))
    }
}
