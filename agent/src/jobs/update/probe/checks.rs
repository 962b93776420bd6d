//! The checks of the probe gate. They connect only to Muster's own Pod, the cluster's DNS and its API.

use std::collections::BTreeMap;
use std::fmt;
use std::net::{IpAddr, SocketAddr};

use muster_model::drift::DNS_NAMES;
use muster_model::maintenance::gates::{KUBELET_ERRORS_ANNOTATION, PEER_PORT, PROBE_NAMESPACE, peer_service};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{Pods, Upgrade};
use crate::clients::api::{self, Request};
use crate::host::PodRequest;
use crate::host::content::read_text;
use crate::jobs::configuration::manifest;
use crate::jobs::kubeadm::change_detection::{KUBELET_CONFIG, kubelet_flag};
use crate::jobs::preflight::network::resolver_fault;

/// Something that works on a healthy node.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) enum Check {
    RemotePod,
    ApiService,
    LocalService,
    Dns,
    UpstreamResolver,
    Kubelet { api_server: String },
}

/// The result of a [`Check`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Outcome {
    Passed,
    Failed(String),
    /// The cluster lacks what the check needs.
    Impossible(String),
}

impl fmt::Display for Check {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::RemotePod => f.write_str("a request from a Pod to a DNS Pod on another node"),
            Self::ApiService => f.write_str("a connection from a Pod to the Service kubernetes"),
            Self::LocalService => f.write_str("a connection from a Pod to a Service with an endpoint on the same node"),
            Self::Dns => f.write_str("a DNS lookup from a Pod"),
            Self::UpstreamResolver => f.write_str("the check of the resolver file that the kubelet gives to CoreDNS"),
            Self::Kubelet { api_server } => write!(f, "a request from the API server on {api_server} to the kubelet"),
        }
    }
}

impl Check {
    /// Describes the `outcome` of a check that passed before the update, unless it has passed again.
    pub(super) fn failure(&self, outcome: Option<&Outcome>) -> Option<String> {
        match outcome {
            Some(Outcome::Passed) => None,
            Some(Outcome::Failed(why)) => Some(format!("{self} fails: {why}")),
            // The scheduler may have moved the other nodes' replicas here, which says nothing about this node.
            Some(Outcome::Impossible(_)) => None,
            None => Some(format!("{self} cannot be tested, because Muster's leader does not reach that API server")),
        }
    }
}

/// The DNS settings that the kubelet has given a Pod.
struct Resolver {
    server: IpAddr,
    /// The name of the Service `kubernetes`, which every cluster has.
    known_name: String,
}

impl Resolver {
    /// Reads a Pod's `resolv.conf`. Returns `None` if it does not lead to the cluster's DNS.
    fn parse(text: &str) -> Option<Self> {
        let values = |key| text.lines().find_map(|line| line.strip_prefix(key)).unwrap_or_default().split_whitespace();
        let services = values("search").find(|domain| domain.starts_with("svc."))?.trim_end_matches('.');
        Some(Self {
            server: values("nameserver").next()?.parse().ok()?,
            known_name: format!("kubernetes.default.{services}"),
        })
    }

    fn lookup_at(&self, server: IpAddr) -> PodRequest {
        PodRequest::Lookup { server, name: self.known_name.clone() }
    }
}

impl Upgrade<'_> {
    /// Runs every check once. Omits the API servers that the leader has not asked.
    pub(super) async fn run_checks(&self, pods: &Pods) -> BTreeMap<Check, Outcome> {
        let pid = self.pid_of(&pods.client, "the probe Pod");
        let resolver = pid.clone().and_then(|pid| {
            let resolver = Resolver::parse(&read_text(self.host, &format!("/proc/{pid}/root/etc/resolv.conf")));
            resolver.ok_or_else(|| Outcome::Failed("the Pod's resolv.conf names no cluster DNS".to_owned()))
        });
        let resolver = resolver.as_ref().map_err(Outcome::clone);
        let requests = [
            (Check::RemotePod, self.remote_pod_request(resolver.clone()).await),
            (Check::ApiService, self.service_address("default", "kubernetes").await.map(PodRequest::Connect)),
            (Check::LocalService, self.local_service_request(&pods.peer).await),
            (Check::Dns, resolver.map(|it| it.lookup_at(it.server))),
        ];
        let sent = requests.map(async |(check, request)| {
            let outcome = match (pid.clone(), request) {
                (Ok(pid), Ok(request)) => self.send_from_pod(pid, request).await,
                (Err(outcome), _) | (_, Err(outcome)) => outcome,
            };
            (check, outcome)
        });
        let outcomes = futures_util::future::join_all(sent).await.into_iter().chain(kubelet_outcomes(&pods.client));
        outcomes.chain([(Check::UpstreamResolver, self.upstream_resolver())]).collect()
    }

    /// Checks the file itself, because the drain has moved CoreDNS to other nodes.
    fn upstream_resolver(&self) -> Outcome {
        let config = manifest::parse(&read_text(self.host, KUBELET_CONFIG));
        let configured = config["resolvConf"].as_str().unwrap_or("/etc/resolv.conf");
        let file = kubelet_flag(self.host, "--resolv-conf").unwrap_or_else(|| configured.to_owned());
        let text = if file.is_empty() { String::new() } else { read_text(self.host, &file).to_string() };
        resolver_fault(&text).map_or(Outcome::Passed, |fault| Outcome::Failed(format!("resolvConf {file:?} {fault}")))
    }

    async fn send_from_pod(&self, pid: i32, request: PodRequest) -> Outcome {
        let target = match &request {
            PodRequest::Lookup { server, name } => format!("{name} at {server}"),
            PodRequest::Connect(address) | PodRequest::ConnectToPeer { address, .. } => address.to_string(),
        };
        let sent = self.host.send_from_pod(pid, request).await;
        sent.map_or_else(|error| Outcome::Failed(format!("{target}: {error}")), |()| Outcome::Passed)
    }

    fn pid_of(&self, pod: &Value, description: &str) -> Result<i32, Outcome> {
        // As in `containerd://ID`.
        let id = pod["status"]["containerStatuses"][0]["containerID"].as_str().and_then(|it| it.split_once("://"));
        let pid = id.and_then(|(_, id)| self.host.container_pid(id));
        pid.ok_or_else(|| Outcome::Failed(format!("{description} has no process")))
    }

    /// Reads an object that a kubelet may read. An error is a failure, because it hides the check's result.
    async fn probed_object(&self, namespace: &str, resource: &str, name: &str) -> Result<Option<Value>, Outcome> {
        let request = Request::get(format!("/api/v1/namespaces/{namespace}/{resource}/{name}"));
        api::call(self.host, api::KUBELET, &request).await.map_err(|failure| Outcome::Failed(failure.message))
    }

    async fn service_address(&self, namespace: &str, name: &str) -> Result<SocketAddr, Outcome> {
        let service = self.probed_object(namespace, "services", name).await?.unwrap_or_default();
        let address = service["spec"]["clusterIP"].as_str().and_then(|it| it.parse::<IpAddr>().ok());
        let port = service["spec"]["ports"][0]["port"].as_u64().and_then(|it| u16::try_from(it).ok());
        let missing = || Outcome::Failed(format!("the Service {namespace}/{name} does not exist"));
        address.zip(port).map(SocketAddr::from).ok_or_else(missing)
    }

    async fn local_service_request(&self, peer: &Value) -> Result<PodRequest, Outcome> {
        let peer_pid = self.pid_of(peer, "the probe Pod's peer")?;
        let service =
            self.service_address(PROBE_NAMESPACE, &peer_service(&api::text(&peer["metadata"]["uid"]))).await?;
        Ok(PodRequest::ConnectToPeer { address: SocketAddr::new(service.ip(), PEER_PORT), peer_pid })
    }

    /// Addresses an endpoint of the DNS Service directly, because the Service may choose one on this node.
    async fn remote_pod_request(&self, resolver: Result<&Resolver, Outcome>) -> Result<PodRequest, Outcome> {
        // A kubelet may not read EndpointSlices.
        let mut endpoints = None;
        for name in DNS_NAMES {
            if endpoints.is_none() {
                endpoints = self.probed_object("kube-system", "endpoints", name).await?;
            }
        }
        let endpoints = endpoints.unwrap_or_default();
        let remote = |list: &str| {
            let mut all = api::items(&endpoints["subsets"]).iter().flat_map(|subset| api::items(&subset[list]));
            all.find(|it| it["nodeName"] != *self.job.node_name).and_then(|it| it["ip"].as_str()?.parse().ok())
        };
        match (remote("addresses"), remote("notReadyAddresses")) {
            (Some(address), _) => Ok(resolver?.lookup_at(address)),
            (None, Some(_)) => Err(Outcome::Failed("no DNS Pod on another node is Ready".to_owned())),
            (None, None) => Err(Outcome::Impossible("no other node has a DNS Pod".to_owned())),
        }
    }
}

/// Reads the results that the leader has written into a probe Pod.
fn kubelet_outcomes(pod: &Value) -> impl Iterator<Item = (Check, Outcome)> {
    let text = pod["metadata"]["annotations"][KUBELET_ERRORS_ANNOTATION].as_str().unwrap_or_default();
    let errors: BTreeMap<String, Option<String>> = serde_json::from_str(text).unwrap_or_default();
    errors
        .into_iter()
        .map(|(api_server, error)| (Check::Kubelet { api_server }, error.map_or(Outcome::Passed, Outcome::Failed)))
}
