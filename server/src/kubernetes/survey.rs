//! Inspects a cluster before it is imported: whether its API accepts the kubeconfig's user, and its
//! `ClusterConfiguration`.

use kube::Client;
use muster_kubeadm::{
    cluster_configuration::{CONFIG_MAP, ClusterConfiguration, KEY, NAMESPACE},
    discovery,
    endpoint::Endpoint,
};
use muster_secrets::pki::kubeconfig::Kubeconfig;
use muster_state::record::Cluster;

use super::{
    call::{answer, object},
    cluster_info,
    transport::{self, Target},
    trouble::Trouble,
};
use crate::operations::{Server, link_identity};

/// What the cluster says of itself; `None` if the kubeconfig's user may not read it, or kubeadm has
/// not made the cluster.
///
/// # Errors
/// A sentence on why its API could not be spoken to.
pub async fn survey(kubeconfig: &Kubeconfig) -> Result<Option<ClusterConfiguration>, String> {
    let client = connect(kubeconfig)?;
    let failed = |trouble: Trouble| format!("{}: {trouble}", kubeconfig.server);
    answer("version", client.apiserver_version()).await.map_err(failed)?;
    match configuration(&client).await {
        Ok(text) => ClusterConfiguration::parse(&text).map(Some).map_err(|err| err.to_string()),
        Err(Trouble::Absent) => Ok(None),
        Err(trouble) if trouble.is_forbidden() => Ok(None),
        Err(trouble) => Err(failed(trouble)),
    }
}

/// Connects to `endpoint` and checks that the cluster's own configuration names it as the endpoint.
///
/// # Errors
/// A sentence: what it says instead, or why it could not be asked.
pub async fn confirm_endpoint(server: &Server, cluster: &Cluster, endpoint: &Endpoint) -> Result<(), String> {
    let shown = link_identity::issue(server, cluster).map_err(|err| format!("{err:#}"))?;
    let shown = shown.ok_or("the key of the cluster's authority is not here (external CA)")?;
    let authority = link_identity::authority(cluster).unwrap_or_default();
    let client =
        transport::client(vec![Target::of(endpoint)], authority, Some(shown)).map_err(|err| err.to_string())?;
    let failed = |trouble: Trouble| format!("{endpoint}: {trouble}");
    let configuration = ClusterConfiguration::parse(&configuration(&client).await.map_err(failed)?);
    let configured = configuration.map_err(|err| err.to_string())?.endpoint();
    let info = object(&client, &cluster_info::object()).await.map_err(failed)?;
    let info = info["data"]["kubeconfig"].as_str().and_then(discovery::endpoint_of);
    for (place, said) in [("kubeadm-config in kube-system", configured), ("cluster-info in kube-public", info)] {
        if said.as_deref() != Some(endpoint.to_string().as_str()) {
            let said = said.unwrap_or_else(|| "no endpoint that can be read".to_owned());
            return Err(format!("ConfigMap {place} names {said}, not {endpoint}"));
        }
    }
    Ok(())
}

fn connect(kubeconfig: &Kubeconfig) -> Result<Client, String> {
    let server: Endpoint = kubeconfig.server.parse().map_err(|err| format!("server {err}"))?;
    let shown = link_identity::shown(&kubeconfig.login).map_err(|err| err.to_string())?;
    let targets = vec![Target::of(&server)];
    transport::client(targets, &kubeconfig.authority, Some(shown)).map_err(|trouble| trouble.to_string())
}

async fn configuration(client: &Client) -> Result<String, Trouble> {
    let path = format!("/api/v1/namespaces/{NAMESPACE}/configmaps/{CONFIG_MAP}");
    object(client, &path).await?["data"][KEY].as_str().map(str::to_owned).ok_or(Trouble::Absent)
}
