//! Collects the information needed to import a cluster: kubeadm's stored configuration and the
//! running components.

use k8s_openapi::api::core::v1::{ConfigMap, Service};
use kube::{Client, core::PartialObjectMeta};
use muster_kubeadm::{
    cluster_configuration::{CONFIG_MAP, ClusterConfiguration, KEY, NAMESPACE},
    endpoint::Endpoint,
    import_compatibility::{Lookup, REQUIRED_OBJECTS, Survey},
    version::KubernetesVersion,
};
use muster_secrets::pki::kubeconfig::ClusterLogin;
use muster_state::{
    limits::NAMED_NODES_MAX,
    record::{LinkCondition, Role},
};
use serde_json::Value;

use super::{
    cluster_info,
    error::LinkError,
    http_calls::{object, or_empty, parse, parse_list, with_timeout},
    route::{Destination, Target},
    transport::Transport,
};
use crate::clusters::client_identity;

/// The path that lists a sample of Nodes, used only to detect the cluster's installer and subnets.
const NODES: &str = "/api/v1/nodes?limit=20";
/// The path that lists all Nodes, in pages of a few MiB.
const NODE_PAGE: &str = "/api/v1/nodes?limit=200";
/// The label that kubeadm puts on control plane Nodes.
const CONTROL_PLANE_LABEL: &str = "node-role.kubernetes.io/control-plane";
/// The path that lists control plane Nodes by kubeadm's label.
const CONTROL_PLANES: &str = "/api/v1/nodes?limit=20&labelSelector=node-role.kubernetes.io%2Fcontrol-plane";
/// The path that lists API server Pods by kubeadm's label.
const API_SERVERS: &str = "/api/v1/namespaces/kube-system/pods?limit=20&labelSelector=component%3Dkube-apiserver";
/// The path that lists all of kubeadm's static Pods by label.
const STATIC_PODS: &str = "/api/v1/namespaces/kube-system/pods?limit=40&labelSelector=tier%3Dcontrol-plane";
/// The first minor version in which the kubelet ConfigMap has no version in its name.
const UNVERSIONED_KUBELET_CONFIG_MINOR: u32 = 24;

/// Inspects a cluster for import. Only the requests for its version and `kubeadm-config` are
/// required; anything else that cannot be read is left empty.
///
/// # Errors
/// Returns a message if the kubeconfig is invalid, a required request fails, or the kubeadm
/// configuration cannot be parsed.
pub async fn survey(kubeconfig: &ClusterLogin) -> Result<Survey, String> {
    let failed = |error: LinkError| format!("{}: {error}{}", kubeconfig.server, advice(&error));
    Box::pin(survey_with(connect(kubeconfig)?, &failed)).await
}

/// Inspects a cluster like [`survey`], through `client`. `failed` describes the failure of a required request.
pub(crate) async fn survey_with(
    client: Client,
    failed: &(dyn Fn(LinkError) -> String + Sync),
) -> Result<Survey, String> {
    let version = with_timeout("version", client.apiserver_version()).await.map_err(failed)?.git_version;
    let configuration = match entry(&client, CONFIG_MAP, KEY).await {
        Ok(text) => Lookup::Found(ClusterConfiguration::parse(&text).map_err(|err| err.to_string())?),
        Err(LinkError::Absent) => Lookup::Absent,
        Err(error) if error.is_forbidden() => Lookup::Hidden,
        Err(error) => return Err(failed(error)),
    };
    let node_roles = Box::pin(list_node_roles(&client)).await.ok();
    let proxy = entry(&client, "kube-proxy", "config.conf").await.unwrap_or_default();
    Ok(Survey { configuration, proxy, node_roles, ..Box::pin(inspect_components(&client, version)).await })
}

/// Returns advice on how to fix a kubeconfig with which this server failed to connect, or an empty
/// string if there is none.
const fn advice(error: &LinkError) -> &'static str {
    match error {
        LinkError::Down { condition: LinkCondition::Unreachable, .. } => {
            ". Fix: set `server` to an address that Muster's servers can reach without your tunnel or /etc/hosts"
        }
        LinkError::Down { condition: LinkCondition::Untrusted, .. } => {
            ". Fix: set `server` to a name in the API server's certificate, and run `kubeadm certs \
             check-expiration` on that host"
        }
        LinkError::Down { condition: LinkCondition::Unauthorized, .. } => {
            ". Fix: use a new admin.conf or token; a load balancer must pass TLS through"
        }
        _ => "",
    }
}

/// Returns the paths of required kubeadm objects that are missing from the cluster.
async fn absent(client: &Client) -> Vec<&'static str> {
    let mut absent = Vec::new();
    for (path, _) in REQUIRED_OBJECTS {
        if matches!(object(client, path).await, Err(LinkError::Absent)) {
            absent.push(path);
        }
    }
    absent
}

/// Returns the name and role of each Node. Stops fetching pages once it has more Nodes than a pool
/// in a cluster file may list.
async fn list_node_roles(client: &Client) -> Result<Vec<(String, Role)>, LinkError> {
    let (mut roles, mut path) = (Vec::new(), NODE_PAGE.to_owned());
    loop {
        let (nodes, list) = parse_list::<PartialObjectMeta>(object(client, &path).await?)?;
        roles.extend(nodes.iter().map(|node| {
            let is_worker = node.metadata.labels.as_ref().is_none_or(|all| !all.contains_key(CONTROL_PLANE_LABEL));
            (or_empty(&node.metadata.name).to_owned(), if is_worker { Role::Worker } else { Role::ControlPlane })
        }));
        // The token is URL-safe base64.
        let token = or_empty(&list.continue_);
        if token.is_empty() || nodes.is_empty() || roles.len() > NAMED_NODES_MAX {
            return Ok(roles);
        }
        path = format!("{NODE_PAGE}&continue={token}");
    }
}

async fn inspect_components(client: &Client, version: String) -> Survey {
    let kubelet_config = match KubernetesVersion::parse(&version).map(|version| version.minor()) {
        Ok(minor) if minor < UNVERSIONED_KUBELET_CONFIG_MINOR => format!("kubelet-config-1.{minor}"),
        _ => "kubelet-config".to_owned(),
    };
    let read = |path: String| async move { object(client, &path).await.unwrap_or_default() };
    let (kubelet, proxy, front_proxy, info, nodes, control_planes, pods, service, keys, static_pods, absent) = tokio::join!(
        entry(client, &kubelet_config, "kubelet"),
        entry(client, "kube-proxy", "kubeconfig.conf"),
        entry(client, "extension-apiserver-authentication", "requestheader-client-ca-file"),
        read(cluster_info::object()),
        read(NODES.to_owned()),
        read(CONTROL_PLANES.to_owned()),
        read(API_SERVERS.to_owned()),
        read("/api/v1/namespaces/default/services/kubernetes".to_owned()),
        read("/openid/v1/jwks".to_owned()),
        read(STATIC_PODS.to_owned()),
        absent(client),
    );
    let items = |list: &Value| list["items"].as_array().cloned();
    let keys = keys["keys"].as_array().into_iter().flatten();
    Survey {
        version,
        kubelet: match kubelet {
            Ok(text) => Lookup::Found(text),
            Err(LinkError::Absent) => Lookup::Absent,
            Err(_) => Lookup::Hidden,
        },
        proxy_kubeconfig: proxy.unwrap_or_default(),
        cluster_info: parse::<ConfigMap>(info).ok().and_then(|it| it.data?.remove("kubeconfig")).unwrap_or_default(),
        nodes: items(&nodes).unwrap_or_default(),
        control_planes: items(&control_planes),
        api_servers: items(&pods).unwrap_or_default(),
        static_pods: items(&static_pods).unwrap_or_default(),
        absent,
        api_service: parse::<Service>(service).ok().and_then(|it| it.spec?.cluster_ip?.parse().ok()),
        signing_keys: keys.filter_map(|key| key["kid"].as_str()).map(str::to_owned).collect(),
        front_proxy_ca: front_proxy.unwrap_or_default(),
        ..Survey::default()
    }
}

fn connect(kubeconfig: &ClusterLogin) -> Result<Client, String> {
    let server: Endpoint = kubeconfig.server.parse().map_err(|err| format!("server {err}"))?;
    let credential = client_identity::from_login(&kubeconfig.login).map_err(|err| err.to_string())?;
    let api = Transport::new(None, &kubeconfig.ca, Some(credential));
    let api = api.and_then(|transport| transport.client(Destination::at(Target::from_endpoint(&server))));
    Ok(api.map_err(|error| error.to_string())?.client)
}

/// Returns one entry of a ConfigMap in `kube-system`.
async fn entry(client: &Client, name: &str, key: &str) -> Result<String, LinkError> {
    let path = format!("/api/v1/namespaces/{NAMESPACE}/configmaps/{name}");
    let map: ConfigMap = parse(object(client, &path).await?)?;
    map.data.and_then(|mut data| data.remove(key)).ok_or(LinkError::Absent)
}
