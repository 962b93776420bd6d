//! Probes whether each API server reaches the kubelets, by asking it for an empty part of a system Pod's log.
//!
//! That is the path of `kubectl logs`, and needs no `nodes/proxy`. A round asks for one Node in turn, and again for
//! those that have failed, so its cost does not grow with the cluster.

use std::collections::BTreeMap;

use futures_util::future::join_all;
use k8s_openapi::api::core::v1::Pod;
use kube::Client;
use muster_model::{
    claim::word,
    condition::ConditionStatus::{NotApplicable, True},
    facts::KUBELET_DOWN,
};
use muster_state::{
    NodeName, State,
    record::{Condition, LinkCondition},
};

use super::{ReadyServer, api_unavailable, caused_by, components::unreadable, is_in_service};
use crate::kubernetes::{
    error::LinkError,
    http_calls::{JsonResponse, list, or_empty, percent_encode, probe},
    task::Shared,
};

/// The maximum number of failing Nodes that are remembered, and asked again in each round.
const FAILING_MAX: usize = 3;
const PODS: &str = "/api/v1/namespaces/kube-system/pods";
/// The part of an API server's refusal that distinguishes it from a kubelet's, which it passes on.
const OWN_REFUSAL: &str = "cannot get resource \"pods/log\"";

/// The state that the probe keeps between rounds.
#[derive(Default)]
pub(super) struct Kubelets {
    /// The Node whose turn it was last.
    last: String,
    /// The Nodes that an API server has failed to reach, each with the first error.
    failing: BTreeMap<String, String>,
    /// Whether any kubelet has answered.
    has_answer: bool,
}

/// The result of asking the API servers for one kubelet.
enum Outcome {
    Reached,
    Failed(String),
    /// The Node runs no system Pod, or the Pod has just ended.
    NoPod,
}

impl Kubelets {
    /// Runs one round, and returns the condition `KubeletsReachable`.
    pub(super) async fn probe(&mut self, shared: &Shared, client: &Client, servers: &[ReadyServer]) -> Condition {
        let Some(names) = self.select(shared).filter(|_| !servers.is_empty()) else { return api_unavailable() };
        let outcomes = join_all(names.iter().map(|name| Box::pin(ask(client, servers, name)))).await;
        for (name, outcome) in names.into_iter().zip(outcomes) {
            // Its maintenance may have begun during the request.
            let is_expected = || shared.server.store.read(|state| should_answer(state, shared, &name));
            match outcome {
                Err(error) => return unreadable(&error),
                Ok(Outcome::Failed(why)) if is_expected() => {
                    if self.failing.len() < FAILING_MAX {
                        self.failing.entry(name).or_insert(why);
                    }
                }
                Ok(outcome) => {
                    self.has_answer |= matches!(outcome, Outcome::Reached);
                    self.failing.remove(&name);
                }
            }
        }
        match (self.failing.is_empty(), self.has_answer) {
            (false, _) => caused_by("Failing", &Vec::from_iter(self.failing.clone())),
            (true, true) => Condition::new(True, "Reachable", "the API servers reach the kubelets"),
            (true, false) => Condition::new(NotApplicable, "NoPods", "no Ready Node was seen to run a system Pod yet"),
        }
    }

    /// Returns the Nodes of this round, or `None` while the Nodes are unknown.
    fn select(&mut self, shared: &Shared) -> Option<Vec<String>> {
        let cache = shared.nodes.lock();
        let nodes = cache.current()?;
        shared.server.store.read(|state| {
            let is_due = |name: &String| {
                nodes.get(name).is_some_and(|node| node.status.ready) && should_answer(state, shared, name)
            };
            // A new leader continues with the failures that the previous one has recorded.
            let recorded = state.clusters.get(&shared.id)?.condition(super::KubeletsReachable);
            let mut names = Vec::from_iter(recorded.nodes.into_iter().filter(|_| self.last.is_empty()));
            self.failing.retain(|name, _| is_due(name));
            names.extend(self.failing.keys().cloned());
            let later = nodes.range(self.last.clone()..).map(|(name, _)| name).filter(|name| **name != self.last);
            if let Some(next) = later.chain(nodes.keys()).find(|name| is_due(name)).cloned() {
                names.extend((!names.contains(&next)).then(|| next.clone()));
                self.last = next;
            }
            names.retain(is_due);
            Some(names)
        })
    }
}

/// Checks whether a kubelet should answer. Its Node stays Ready for most of a minute after the machine has failed.
fn should_answer(state: &State, shared: &Shared, name: &str) -> bool {
    let node = NodeName::parse(name).ok().and_then(|name| state.node_named(&shared.id, &name));
    let is_down = node.is_some_and(|node| {
        node.disconnection().is_some() || node.preflight.as_ref().is_some_and(|it| it.finding(KUBELET_DOWN).is_some())
    });
    !is_down && is_in_service(state, &shared.id, name)
}

async fn ask(client: &Client, servers: &[ReadyServer], node: &str) -> Result<Outcome, LinkError> {
    let selector = format!("spec.nodeName%3D{},status.phase%3DRunning", percent_encode(node));
    let pods = list::<Pod>(client, &format!("{PODS}?fieldSelector={selector}&resourceVersion=0")).await?;
    let Some(path) = pods.iter().find_map(log_path) else { return Ok(Outcome::NoPod) };
    let answers = join_all(servers.iter().map(|server| Box::pin(probe(&server.client, &path)))).await;
    let mut outcome = Outcome::NoPod;
    for (server, answer) in servers.iter().zip(answers) {
        let why = match answer {
            Ok(answer) if answer.is_ok() => {
                outcome = Outcome::Reached;
                continue;
            }
            Ok(answer) if answer.message().contains(OWN_REFUSAL) => {
                return Err(LinkError::down(LinkCondition::Forbidden, answer.message()));
            }
            Ok(JsonResponse { code: 400 | 404 | 429, .. }) => continue,
            Ok(answer) => answer.message(),
            // The API server itself may be restarting, which `APIServersReady` reports.
            Err(_) if !probe(&server.client, "/readyz").await.is_ok_and(|it| it.is_ok()) => continue,
            Err(error) => error.to_link().1,
        };
        let subject = format!("the API server on {} does not reach the kubelet of {}", server.node, word(node));
        return Ok(Outcome::Failed(format!("{subject}: {why}")));
    }
    Ok(outcome)
}

/// Returns the path of the empty end of a running container's log.
fn log_path(pod: &Pod) -> Option<String> {
    let statuses =
        pod.status.as_ref().filter(|_| pod.metadata.deletion_timestamp.is_none())?.container_statuses.as_ref();
    let running = statuses?.iter().find(|it| it.state.as_ref().is_some_and(|state| state.running.is_some()))?;
    let [name, container] = [or_empty(&pod.metadata.name), &running.name].map(percent_encode);
    Some(format!("{PODS}/{name}/log?container={container}&tailLines=0"))
}
