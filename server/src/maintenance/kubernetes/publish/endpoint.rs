//! Writes a new control plane endpoint to `kubeadm-config`, `cluster-info` and kube-proxy's
//! ConfigMap. A write returns [`Interruption::Waiting`], so that the next step reads it back.

use k8s_openapi::api::core::v1::{ConfigMap, Secret};
use kube::Client;
use muster_kubeadm::{
    discovery::{self, CLUSTER_INFO, CLUSTER_INFO_KEY, CLUSTER_INFO_NAMESPACE},
    jws,
    token::BootstrapToken,
};
use muster_model::configuration::{Settings, config_map::ConfigMapChange};
use serde_json::{Value, json};
use zeroize::Zeroizing;

use super::{Interruption, KUBEADM, entry, patch};
use crate::kubernetes::http_calls::{for_each, get, text};

/// The key of the kubeconfig in kube-proxy's ConfigMap.
const PROXY_KUBECONFIG: &str = "kubeconfig.conf";
/// The path that lists the Secrets of all bootstrap tokens.
pub(crate) const TOKENS: &str =
    "/api/v1/namespaces/kube-system/secrets?fieldSelector=type%3Dbootstrap.kubernetes.io%2Ftoken";

fn with_endpoint(kubeconfig: &str, endpoint: &str, config_map: &str) -> Result<String, Interruption> {
    discovery::with_endpoint(kubeconfig, endpoint).ok_or_else(|| {
        Interruption::Failed(format!("ConfigMap {config_map} has no valid kubeconfig: repair it with `kubectl edit`"))
    })
}

/// Replaces a former endpoint in `data`, the entries of kube-proxy's ConfigMap. Keeps any other
/// address, such as that of a proxy on each node.
pub(super) fn switch_proxy(data: &mut Value, settings: &Settings) -> Result<(), Interruption> {
    let kubeconfig = text(&data[PROXY_KUBECONFIG]);
    if discovery::endpoint_of(kubeconfig).is_some_and(|it| settings.former_endpoints.contains(&it)) {
        data[PROXY_KUBECONFIG] = with_endpoint(kubeconfig, &settings.endpoint, "kube-proxy")?.into();
    }
    Ok(())
}

/// Sets `controlPlaneEndpoint` in `kubeadm-config`, also if the cluster had none.
pub(super) async fn update_kubeadm_config(client: &Client, endpoint: &str) -> Result<(), Interruption> {
    let missing = || Interruption::Failed(format!("ConfigMap {} does not exist", KUBEADM.name));
    let object = KUBEADM.read(client).await?.ok_or_else(missing)?;
    let desired = json!({ "controlPlaneEndpoint": endpoint });
    let change = ConfigMapChange { previous: vec![Value::Null], desired, overwrite: false };
    let Some(document) = KUBEADM.changed(&object, &change)? else { return Ok(()) };
    KUBEADM.write(client, &object, &json!({ KUBEADM.key: document }), None).await?;
    Err(Interruption::Waiting(format!("{} is updated to {endpoint}", KUBEADM.name)))
}

/// Sets the server in `cluster-info`, if that ConfigMap exists.
pub(super) async fn switch_cluster_info(client: &Client, endpoint: &str) -> Result<(), Interruption> {
    let is_changed = update_cluster_info(client, &|current| with_endpoint(current, endpoint, CLUSTER_INFO)).await?;
    if is_changed { Err(Interruption::Waiting(format!("{CLUSTER_INFO} is updated to {endpoint}"))) } else { Ok(()) }
}

/// Applies `edit` to the kubeconfig in `cluster-info`, if that ConfigMap exists. Returns whether it changed.
///
/// The same write replaces the token signatures. kube-controller-manager would do so a moment later,
/// but a `kubeadm join` that reads an outdated signature fails without a retry.
pub(crate) async fn update_cluster_info(
    client: &Client,
    edit: &(dyn Fn(&str) -> Result<String, Interruption> + Sync),
) -> Result<bool, Interruption> {
    let path = format!("/api/v1/namespaces/{CLUSTER_INFO_NAMESPACE}/configmaps/{CLUSTER_INFO}");
    let Some(object) = get::<ConfigMap>(client, &path).await? else { return Ok(false) };
    let current = entry(&object, CLUSTER_INFO_KEY).unwrap_or_default();
    let kubeconfig = edit(current)?;
    if kubeconfig == current {
        return Ok(false);
    }
    // A signature whose token no longer exists is deleted.
    let (keys, prefix) = (object.data.iter().flat_map(|data| data.keys()), jws::data_key(""));
    let mut data: serde_json::Map<String, Value> =
        keys.filter(|key| key.starts_with(&prefix)).map(|key| (key.clone(), Value::Null)).collect();
    for_each(client, TOKENS, |secret: &Secret| {
        if let Some(token) = token_of(secret)
            && let Some(signature) = data.get_mut(&jws::data_key(token.id()))
        {
            *signature = jws::sign_detached(&kubeconfig, &token).into();
        }
    })
    .await?;
    data.insert(CLUSTER_INFO_KEY.to_owned(), kubeconfig.into());
    let metadata = json!({ "resourceVersion": object.metadata.resource_version });
    patch(client, &path, &json!({ "metadata": metadata, "data": data })).await?;
    Ok(true)
}

fn token_of(secret: &Secret) -> Option<BootstrapToken> {
    let [id, key] =
        ["token-id", "token-secret"].map(|name| std::str::from_utf8(&secret.data.as_ref()?.get(name)?.0).ok());
    BootstrapToken::parse(&Zeroizing::new(format!("{}.{}", id?, key?))).ok()
}
