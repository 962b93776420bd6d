//! Probes a cluster's control plane endpoint and each of its API servers.

use std::{collections::BTreeMap, time::Instant};

use futures_util::future::join_all;
use kube::Client;
use muster_kubeadm::config::api_port;
use muster_model::{
    claim::word,
    condition::{
        CRASH_LOOPING,
        ClusterCondition::{ApiServersReady, EndpointReady},
        ConditionStatus::{False, NotApplicable, True, Unknown},
    },
};
use muster_proto::join::v1::TunnelTarget;
use muster_state::{
    State, limits,
    record::{Cluster, ClusterHealth, Condition, LinkCondition, Node},
};

use super::{caused_by, components::StaticPod, was_observed};
use crate::kubernetes::{
    access::{self, Access, Identity, RENEW_AFTER},
    error::LinkError,
    http_calls::{Readiness, find, readiness, text},
    route::{Destination, Target},
    task::Shared,
};

const COMPONENT: &str = "kube-apiserver";
/// The placeholder node name under which the Kubernetes version is recorded if no individual API
/// server can be queried.
const ANY_SERVER: &str = "endpoint";
/// The maximum number of API servers to probe.
const SERVERS_MAX: usize = limits::CONDITION_NODES_MAX;

/// The state that the API server probes keep between rounds.
#[derive(Default)]
pub(super) struct ApiServers {
    access: Option<(Access, Instant)>,
    inputs: (Option<u64>, String, bool, u64),
    clients: BTreeMap<Destination, Client>,
    /// Selects the agent through which the control plane endpoint is probed next. Incremented after
    /// each successful probe, so that the agents take turns.
    agent_index: usize,
    /// Whether any probe has had a conclusive result for the control plane endpoint. From then on,
    /// failing to reach the endpoint marks it as unhealthy.
    had_endpoint: bool,
    /// The API servers that were ready in the last round.
    pub(super) ready: Vec<ReadyServer>,
}

/// An API server that has passed `/readyz`.
#[derive(Clone)]
pub(super) struct ReadyServer {
    pub(super) node: String,
    pub(super) client: Client,
}

/// The result of probing one API server.
struct Probe {
    node: String,
    readiness: Result<Readiness, LinkError>,
    version: String,
}

impl ApiServers {
    /// Probes the cluster's API servers and its control plane endpoint. The mirror Pods in `pods`
    /// are used to find API servers on nodes that Muster does not manage.
    pub(super) async fn probe(&mut self, shared: &Shared, pods: &[StaticPod]) -> ClusterHealth {
        let found = shared.server.store.read(|state| {
            let cluster = state.clusters.get(&shared.id)?;
            let routes = (servers(state, cluster, pods), endpoints(state, cluster), agent_reports(state, cluster));
            Some((Box::new(cluster.clone()), access::inputs(state, cluster), routes))
        });
        let Some((cluster, inputs, (servers, endpoints, reports))) = found else { return ClusterHealth::default() };
        self.had_endpoint |= was_observed(&cluster.condition(EndpointReady));
        let access = match self.access(shared, &cluster, inputs) {
            Ok(access) => access,
            Err(error) => {
                let unknown = Condition::new(Unknown, "Unreachable", error.to_string());
                return ClusterHealth {
                    conditions: [(ApiServersReady, unknown.clone()), (EndpointReady, unknown)].into(),
                    ..Default::default()
                };
            }
        };
        let mut cached = std::mem::take(&mut self.clients);
        let asking = servers.into_iter().map(|it| probe_server(&access, cached.remove(&it), it));
        let (probe_results, endpoint) =
            tokio::join!(join_all(asking), Box::pin(self.probe_endpoint(&access, &cluster, endpoints)));
        let mut probes = Vec::new();
        for (probe, client) in probe_results {
            let ready = client.as_ref().filter(|_| probe.readiness == Ok(Readiness::Ready));
            self.ready
                .extend(ready.map(|(_, client)| ReadyServer { node: probe.node.clone(), client: client.clone() }));
            self.clients.extend(client);
            probes.push(probe);
        }
        let link = shared.client.lock().clone().filter(|_| probes.iter().all(|probe| probe.version.is_empty()));
        let mut versions: BTreeMap<_, _> = probes.iter().map(|it| (it.node.clone(), it.version.clone())).collect();
        if let Some(link) = link.filter(|_| cluster.credentials.is_some()) {
            let probe = probe_with_client(&link, ANY_SERVER.to_owned()).await;
            versions.insert(probe.node.clone(), probe.version.clone());
            probes.extend(probes.is_empty().then_some(probe));
        }
        if self.ready.is_empty() && cluster.is_connected() {
            // Without agents, only the endpoint may be reachable.
            let link = shared.client.lock().clone().filter(|_| reports.is_empty());
            self.ready.extend(link.map(|client| ReadyServer { node: ANY_SERVER.to_owned(), client }));
        }
        let conditions = [(ApiServersReady, combine_probes(&probes, pods, &reports)), (EndpointReady, endpoint)].into();
        ClusterHealth { conditions, api_server_versions: versions, ..ClusterHealth::default() }
    }

    /// Returns the cached [`Access`], recreating it before its certificate expires. Without
    /// credentials, the probes are anonymous, which Kubernetes allows by default.
    fn access(
        &mut self,
        shared: &Shared,
        cluster: &Cluster,
        inputs: (Option<u64>, String, bool, u64),
    ) -> Result<Access, LinkError> {
        if let Some((access, _)) =
            self.access.as_ref().filter(|(_, at)| at.elapsed() < RENEW_AFTER && inputs == self.inputs)
        {
            return Ok(access.clone());
        }
        let new = |identity| Access::new(&shared.server, cluster, identity);
        let access = new(Identity::Routine).or_else(|_| new(Identity::Anonymous))?;
        *self = Self {
            access: Some((access.clone(), Instant::now())),
            inputs,
            had_endpoint: self.had_endpoint,
            ..Self::default()
        };
        Ok(access)
    }

    /// Probes the control plane endpoint over a new connection. To see the endpoint as a kubelet
    /// would, connects through the agents on the control-plane nodes, taking them in turn.
    async fn probe_endpoint(&mut self, access: &Access, cluster: &Cluster, mut routes: Vec<Destination>) -> Condition {
        let endpoint = cluster.endpoint();
        let agents = routes.len().saturating_sub(1);
        routes[..agents].rotate_left(self.agent_index.checked_rem(agents).unwrap_or_default());
        let mut last = String::new();
        for route in routes {
            let answer = async { readiness(&access.client(route)?.client).await };
            match answer.await {
                Ok(Readiness::Ready) => {
                    self.agent_index = self.agent_index.wrapping_add(1);
                    return Condition::new(True, "Ready", format!("the API server behind {endpoint} is ready"));
                }
                Ok(Readiness::NotReady(checks)) => {
                    let message = format!("the API server behind {endpoint} fails its readiness checks: {checks}");
                    return Condition::new(False, "EndpointNotReady", message);
                }
                Err(
                    LinkError::NotServing(why)
                    | LinkError::Down { condition: LinkCondition::Untrusted, message: why, .. },
                ) => {
                    return Condition::new(False, "EndpointUnreachable", format!("{endpoint} is unavailable: {why}"));
                }
                Err(error) => last = error.to_link().1,
            }
        }
        let message = format!("{endpoint} cannot be probed: {last}");
        if agents > 0 || !cluster.is_connected() || cluster.credentials.is_none() {
            Condition::new(Unknown, "Unreachable", message)
        } else if self.had_endpoint {
            Condition::new(False, "EndpointUnreachable", format!("{endpoint} is unavailable: {last}"))
        } else {
            // The kubeconfig names another server, and no agent can probe from inside.
            Condition::new(NotApplicable, "NoAccess", message)
        }
    }
}

/// Lists the API servers to probe: first those on control-plane nodes that Muster manages, then any
/// others found in `pods`.
fn servers(state: &State, cluster: &Cluster, pods: &[StaticPod]) -> Vec<Destination> {
    let mut all: Vec<_> =
        state.joined_control_planes(&cluster.id).map(|node| access::api_server(cluster, node)).collect();
    let is_joining = |name: &str| {
        state.control_planes(&cluster.id).any(|node| !node.has_joined() && !node.has_stopped() && node.label() == name)
    };
    for pod in pods.iter().filter(|pod| pod.component == COMPONENT && !is_joining(&pod.node)) {
        if all.iter().all(|known| known.node_name != pod.node) {
            let port = pod
                .flag("secure-port")
                .and_then(|it| it.parse().ok())
                .unwrap_or_else(|| api_port(&cluster.spec.kubeadm));
            let direct = pod.address.iter().map(|address| Target { host: address.to_string(), port }).collect();
            all.push(Destination { node_name: pod.node.clone(), direct, ..Destination::default() });
        }
    }
    all.truncate(SERVERS_MAX);
    all
}

/// Whether each control-plane node's agent reports its API server as not ready, by node name. The
/// value is `false` for a disconnected agent.
type AgentReports = BTreeMap<String, bool>;

fn agent_reports(state: &State, cluster: &Cluster) -> AgentReports {
    let is_unready = |node: &Node| {
        node.attached.is_some() && node.preflight.iter().flat_map(|it| &it.unready_pods).any(|pod| pod == COMPONENT)
    };
    let planes = state.joined_control_planes(&cluster.id);
    let with_agent = planes.filter(|node| node.attached.is_some() || node.disconnection().is_some());
    with_agent.map(|node| (node.label(), is_unready(node))).collect()
}

/// Lists the ways to connect to the control plane endpoint: through the agent of each control-plane
/// node, and finally directly.
fn endpoints(state: &State, cluster: &Cluster) -> Vec<Destination> {
    let through = |node| {
        let destination = Destination::on(cluster, node, 0, TunnelTarget::Endpoint, cluster.endpoint_host());
        Some(Destination { direct: Vec::new(), ..destination }).filter(|it| it.tunnel.is_some())
    };
    let direct = Target::parse(cluster.endpoint()).map(Destination::at).unwrap_or_default();
    state.joined_control_planes(&cluster.id).filter_map(through).chain([direct]).collect()
}

/// Probes one API server. Also returns the client if it can be reused.
async fn probe_server(
    access: &Access,
    cached: Option<Client>,
    destination: Destination,
) -> (Probe, Option<(Destination, Client)>) {
    let node = destination.node_name.clone();
    match cached.map_or_else(|| access.client(destination.clone()).map(|api| api.client), Ok) {
        Ok(client) => {
            let probe = probe_with_client(&client, node).await;
            let cached = probe.readiness.is_ok().then_some((destination, client));
            (probe, cached)
        }
        Err(error) => (Probe { node, readiness: Err(error), version: String::new() }, None),
    }
}

async fn probe_with_client(client: &Client, node: String) -> Probe {
    let readiness = readiness(client).await;
    let info = if readiness.is_ok() { find(client, "/version").await.ok().flatten() } else { None };
    Probe { node, readiness, version: info.map(|info| word(text(&info["gitVersion"]))).unwrap_or_default() }
}

/// Combines the probe results into one condition, whose reason is that of the most severe failure.
fn combine_probes(probes: &[Probe], pods: &[StaticPod], agents: &AgentReports) -> Condition {
    let (mut failed, mut unknown) = (Vec::new(), Vec::new());
    for Probe { node, readiness, .. } in probes {
        let pod = pods.iter().find(|pod| pod.component == COMPONENT && pod.node == *node && pod.is_current);
        let mut fail = |reason, text: String| failed.push((reason, (node.clone(), text)));
        match (readiness, pod) {
            (Ok(Readiness::Ready), _) => {}
            (Err(LinkError::NotServing(why)), _) if why.contains(CRASH_LOOPING) => fail("CrashLoop", why.clone()),
            (Err(_), Some(pod)) if pod.is_crash_looping => {
                fail("CrashLoop", format!("{COMPONENT} on {node} {CRASH_LOOPING}"))
            }
            (Err(LinkError::NotServing(why)), _) => fail("NotRunning", why.clone()),
            (Ok(Readiness::NotReady(checks)), _) => {
                fail("NotReady", format!("{COMPONENT} on {node} fails its readiness checks: {checks}"));
            }
            (Err(LinkError::Down { condition: LinkCondition::Untrusted, message, .. }), _) => {
                fail("Untrusted", format!("the certificate of {COMPONENT} on {node} is rejected: {message}"));
            }
            (Err(_), _) if agents.get(node) == Some(&true) || pod.is_some_and(|pod| !pod.is_ready) => {
                fail("NotReady", format!("{COMPONENT} on {node} does not answer, and is reported as not ready"));
            }
            // Without an agent there may be no route, and the kubelet probes the same path. With one,
            // the machine may be cut off, and then its Pod's status is stale.
            (Err(_), Some(_)) if !agents.contains_key(node) => {}
            (Err(error), _) => unknown.push((node.clone(), format!("{COMPONENT} on {node}: {}", error.to_link().1))),
        }
    }
    failed.sort_by_key(|(reason, _)| {
        ["CrashLoop", "NotRunning", "Untrusted", "NotReady"].iter().position(|it| it == reason)
    });
    match failed.first().map(|(reason, _)| *reason) {
        Some(reason) => caused_by(reason, &failed.into_iter().map(|(_, it)| it).chain(unknown).collect::<Vec<_>>()),
        None if probes.is_empty() => Condition::new(Unknown, "APIUnavailable", "no API server is known"),
        None if unknown.is_empty() => Condition::new(True, "Ready", "every API server is ready"),
        None => Condition { status: Unknown, ..caused_by("Unreachable", &unknown) },
    }
}

#[cfg(test)]
mod tests;
