//! Inspects a cluster for problems that would block an upgrade. All requests are read-only.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::future::join_all;
use http::Method;
use k8s_openapi::{
    api::{
        admissionregistration::v1::{
            MutatingWebhookConfiguration, ValidatingWebhookConfiguration, WebhookClientConfig,
        },
        core::v1::Service,
        discovery::v1::EndpointSlice,
    },
    apimachinery::pkg::apis::meta::v1::APIGroup,
};
use kube::{Client, core::PartialObjectMeta};
use muster_model::claim::{clip_to, word};
use muster_model::maintenance::drain::NAMES_MAX;
use muster_model::maintenance::upgrade::{DeprecatedApi, EtcdStatus, Inspection, Kubelets, Webhook};
use muster_state::{ClusterId, command::RecordInspection, record::Cluster};

use super::{addon_changes, blocking_pods};
use crate::context::Server;
use crate::kubernetes::{
    access::{self, Access, Identity},
    error::LinkError,
    etcd::Observer,
    http_calls::{METADATA, NodeRow, endpoint_slices, get, is_ready_endpoint, list, list_as, node_rows, or_empty, raw},
    route::{Destination, Target},
};

/// The maximum number of entries in each list of the inspection result, except the list of NotReady
/// Nodes.
const ENTRIES_MAX: usize = 50;
/// The maximum number of example names in one entry.
const EXAMPLES_MAX: usize = 5;
/// The maximum number of API servers whose metrics are read. They are read concurrently.
const SERVERS_MAX: usize = 9;
/// The maximum number of webhook Services to inspect.
const SERVICES_MAX: usize = 200;
/// The length limit for a field manager name in `managedFields`. API clients can set the name to
/// anything.
const CLIENT_BYTES_MAX: usize = 64;
const ADMISSION: &str = "/apis/admissionregistration.k8s.io/v1";

/// An API group, version and resource name.
type Resource = [String; 3];

/// Deprecated API usage, parsed from an API server's metrics.
#[derive(Default)]
struct Metrics {
    /// The Kubernetes minor version that removes each deprecated resource.
    removed_in: BTreeMap<Resource, String>,
    requests: BTreeMap<Resource, u64>,
}

impl Metrics {
    fn read(&mut self, line: &str) {
        let Some((name, rest)) = line.split_once('{') else { return };
        let Some((labels, value)) = rest.rsplit_once("} ") else { return };
        let label = |name: &str| {
            let value = labels.split(',').find_map(|label| label.strip_prefix(name)?.strip_prefix('='));
            value.unwrap_or_default().trim_matches('"').chars().take(CLIENT_BYTES_MAX).collect::<String>()
        };
        let resource = || ["group", "version", "resource"].map(label);
        if name == "apiserver_request_total" {
            // Values of 1,000,000 and above use exponent notation.
            *self.requests.entry(resource()).or_default() += value.parse::<f64>().unwrap_or_default() as u64;
        } else if name == "apiserver_requested_deprecated_apis" && !label("removed_release").is_empty() {
            self.removed_in.insert(resource(), label("removed_release"));
        }
    }
}

/// Runs all upgrade preflight checks on a cluster with administrator credentials, and records the
/// result.
///
/// # Errors
/// Returns a message if the cluster is unknown or cannot be inspected, or if the result cannot be
/// committed.
pub async fn check_upgrade(server: &Server, id: &ClusterId) -> Result<(), String> {
    let started_ms = server.store.now_ms();
    let cluster = server.store.read(|state| state.cluster(id).cloned().map(Box::new)).map_err(|it| it.to_string())?;
    let inspection = Box::pin(full_inspection(server, &cluster)).await.map_err(|error| error.to_string())?;
    let command = RecordInspection { cluster: id.clone(), started_ms, result: Ok(inspection) };
    server.store.propose(command).await.map_err(|err| err.to_string())
}

/// Fetches the cluster's current etcd members and Nodes. This is the quick check that runs between
/// maintenance steps.
pub(crate) async fn inspect(api: &Client, etcd: &mut Observer<'_>) -> Result<Inspection, LinkError> {
    let members = Box::pin(etcd.members_with_quorum()).await?.into_iter().take(ENTRIES_MAX);
    let version = |status: muster_model::etcd::MemberStatus| word(&status.version);
    let etcd = members.map(|it| EtcdStatus {
        name: word(&it.name),
        version: it.status.map(version).unwrap_or_default(),
        learner: it.learner,
    });
    let nodes = node_rows(api).await?;
    let names = |wanted: fn(&NodeRow) -> bool, max| {
        nodes.iter().filter(|node| wanted(node)).take(max).map(|node| node.name.clone()).collect()
    };
    Ok(Inspection {
        etcd: etcd.collect(),
        kubelets: kubelets(&nodes),
        control_planes: names(|node| node.control_plane, ENTRIES_MAX),
        not_ready: names(|node| !node.ready, NAMES_MAX),
        ..Inspection::default()
    })
}

/// Finds the Pods that would block a drain, with administrator credentials. The result has nothing else.
pub(crate) async fn inspect_pods(server: &Server, cluster: &Cluster) -> Result<Inspection, LinkError> {
    let client = Box::pin(access::connect(server, cluster, Identity::Administrator("planning a drain"))).await?;
    Ok(Inspection { blocking_pods: Box::pin(blocking_pods::find(&client)).await?, ..Inspection::default() })
}

async fn full_inspection(server: &Server, cluster: &Cluster) -> Result<Inspection, LinkError> {
    let access = Access::new(server, cluster, Identity::Administrator("planning an upgrade"))?;
    let known = server.store.read(|state| access::destinations(state, cluster));
    let api = &access.connect(known.clone()).await?.api.client;
    let inspection = inspect(api, &mut Observer::new(server, &cluster.id)).await?;
    // Each API server counts only its own requests.
    let servers = api_servers(api, known).await?;
    let clients: Vec<Client> = servers.into_iter().filter_map(|it| Some(access.client(it).ok()?.client)).collect();
    let mut responses: Vec<Metrics> = join_all(clients.iter().map(metrics)).await.into_iter().flatten().collect();
    if responses.is_empty() {
        responses.extend(metrics(api).await);
    }
    Ok(Inspection {
        deprecated: deprecated(api, &responses).await?,
        webhooks: webhooks(api).await?,
        blocking_pods: Box::pin(blocking_pods::find(api)).await?,
        addon_changes: Box::pin(addon_changes::find(api, &cluster.extended_kubeadm_objects())).await?,
        unread_api_servers: u32::try_from(clients.len().max(1) - responses.len()).unwrap_or(u32::MAX),
        ..inspection
    })
}

/// Reads the metrics of one API server, or returns `None` if the request fails.
async fn metrics(api: &Client) -> Option<Metrics> {
    let mut metrics = Metrics::default();
    raw(api, Method::GET, "/metrics", None).await.ok()?.lines().for_each(|line| metrics.read(line));
    Some(metrics)
}

/// Lists the cluster's API servers: those in `known` that have a node name, plus any other
/// endpoints of the `kubernetes` Service.
async fn api_servers(api: &Client, mut known: Vec<Destination>) -> Result<Vec<Destination>, LinkError> {
    known.retain(|destination| !destination.node_name.is_empty());
    for slice in endpoint_slices(api, "default", "kubernetes").await? {
        let port = slice.ports.as_ref().and_then(|ports| u16::try_from(ports.first()?.port?).ok()).unwrap_or(6443);
        for endpoint in slice.endpoints.iter().take(SERVERS_MAX) {
            let target = Target { host: endpoint.addresses.first().cloned().unwrap_or_default(), port };
            if !known.iter().any(|destination| destination.direct.contains(&target)) {
                known.push(Destination::at(target));
            }
        }
    }
    known.truncate(SERVERS_MAX);
    Ok(known)
}

async fn deprecated(api: &Client, servers: &[Metrics]) -> Result<Vec<DeprecatedApi>, LinkError> {
    let all: BTreeMap<&Resource, &String> = servers.iter().flat_map(|server| &server.removed_in).collect();
    let mut found = Vec::new();
    for (key, removed_in) in all.into_iter().take(ENTRIES_MAX) {
        let [group, version, resource] = key;
        let form = if group.is_empty() { version.clone() } else { format!("{group}/{version}") };
        // Use the preferred version, so that this request does not count as a use of the deprecated
        // one.
        let served = if group.is_empty() { None } else { get::<APIGroup>(api, &format!("/apis/{group}")).await? };
        let preferred = served.and_then(|group| group.preferred_version).map(|it| it.group_version);
        let mut clients = BTreeSet::new();
        if let Some(preferred) = preferred {
            // Some resources can't be listed.
            let objects =
                list_as::<PartialObjectMeta>(api, &format!("/apis/{preferred}/{resource}?limit=500"), METADATA).await;
            let objects = objects.unwrap_or_default();
            let writers = objects.iter().flat_map(|object| object.metadata.managed_fields.iter().flatten());
            let writers = writers.filter(|writer| or_empty(&writer.api_version) == form);
            clients.extend(writers.map(|writer| clip_to(or_empty(&writer.manager), CLIENT_BYTES_MAX)));
        }
        found.push(DeprecatedApi {
            api: format!("{form} {resource}"),
            removed_in: removed_in.clone(),
            requests: servers.iter().filter_map(|server| server.requests.get(key)).sum(),
            clients: clients.into_iter().take(EXAMPLES_MAX).collect(),
        });
    }
    Ok(found)
}

async fn webhooks(api: &Client) -> Result<Vec<Webhook>, LinkError> {
    let mut by_service: BTreeMap<[String; 2], BTreeSet<String>> = BTreeMap::new();
    let mut add = |name: String, failure_policy: Option<String>, config: WebhookClientConfig| {
        let service = config.service.map(|it| [it.namespace, it.name]).unwrap_or_default();
        // The API server does not validate these names.
        let is_valid = service.iter().all(|word| muster_model::NodeName::parse(word).is_ok());
        if is_valid && or_empty(&failure_policy) != "Ignore" {
            by_service.entry(service).or_default().insert(clip_to(&name, 253));
        }
    };
    for all in list::<MutatingWebhookConfiguration>(api, &format!("{ADMISSION}/mutatingwebhookconfigurations")).await? {
        all.webhooks.into_iter().flatten().for_each(|it| add(it.name, it.failure_policy, it.client_config));
    }
    for all in
        list::<ValidatingWebhookConfiguration>(api, &format!("{ADMISSION}/validatingwebhookconfigurations")).await?
    {
        all.webhooks.into_iter().flatten().for_each(|it| add(it.name, it.failure_policy, it.client_config));
    }
    let mut found = Vec::new();
    for ([namespace, service], names) in by_service.into_iter().take(SERVICES_MAX) {
        let object = get::<Service>(api, &format!("/api/v1/namespaces/{namespace}/services/{service}")).await?;
        if object.and_then(|it| it.spec).is_some_and(|spec| or_empty(&spec.type_) == "ExternalName") {
            continue;
        }
        if let Some(node) = only_node(&endpoint_slices(api, &namespace, &service).await?) {
            found.extend(names.into_iter().map(|name| Webhook { name, node: clip_to(&node, 253) }));
        }
    }
    found.truncate(ENTRIES_MAX);
    Ok(found)
}

/// Checks whether a Service depends on a single Node, and if so returns that Node's name. Returns
/// an empty name if the Service has no ready endpoints.
fn only_node(slices: &[EndpointSlice]) -> Option<String> {
    let ready = slices.iter().flat_map(|it| &it.endpoints).filter(|it| is_ready_endpoint(it));
    let nodes: Option<BTreeSet<&str>> = ready.map(|endpoint| endpoint.node_name.as_deref()).collect();
    nodes.filter(|nodes| nodes.len() < 2).map(|nodes| nodes.into_iter().collect())
}

fn kubelets(nodes: &[NodeRow]) -> Vec<Kubelets> {
    let mut all: BTreeMap<&str, Kubelets> = BTreeMap::new();
    for node in nodes {
        let of_version = all.entry(&node.version).or_default();
        of_version.version = node.version.clone();
        of_version.count += 1;
        of_version.nodes.extend((of_version.nodes.len() < EXAMPLES_MAX).then(|| node.name.clone()));
    }
    all.into_values().take(ENTRIES_MAX).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::kubernetes::http_calls::parse;

    #[test]
    fn metrics_parser_finds_apis_scheduled_for_removal_and_sums_their_requests() {
        let mut metrics = Metrics::default();
        for line in [
            "# HELP apiserver_request_total [STABLE] Counter",
            r#"apiserver_request_total{code="200",group="a.io",resource="bs",subresource="",verb="LIST",version="v1beta3"} 1.5e+06"#,
            r#"apiserver_request_total{code="404",group="a.io",resource="bs",subresource="status",version="v1beta3"} 2"#,
            r#"apiserver_request_total{code="200",group="a.io",resource="bs",subresource="",version="v1"} 9"#,
            r#"apiserver_requested_deprecated_apis{group="a.io",removed_release="1.32",resource="bs",version="v1beta3"} 1"#,
            r#"apiserver_requested_deprecated_apis{group="",removed_release="",resource="endpoints",version="v1"} 1"#,
        ] {
            metrics.read(line);
        }
        let old = ["a.io", "v1beta3", "bs"].map(str::to_owned);
        assert_eq!(metrics.requests[&old], 1_500_002);
        assert_eq!(metrics.removed_in, [(old, "1.32".to_owned())].into());
    }

    #[test]
    fn webhook_is_flagged_if_its_ready_pods_run_on_fewer_than_two_nodes() {
        let on = |node: &str, ready| json!({ "nodeName": node, "conditions": { "ready": ready } });
        let of = |endpoints: Value| only_node(&[parse(json!({ "endpoints": endpoints })).unwrap()]);
        assert_eq!(of(json!([on("a", true), on("a", true), on("b", false)])).as_deref(), Some("a"));
        assert_eq!(of(json!(null)).as_deref(), Some(""));
        assert_eq!(of(json!([on("a", true), on("b", true)])), None);
        assert_eq!(of(json!([{ "addresses": ["192.0.2.9"] }])), None);
    }
}
