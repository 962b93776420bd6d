//! Updates the objects that hold a cluster's CAs, or that could turn an old credential into a new one.

use base64::{Engine as _, engine::general_purpose::STANDARD};
use http::Method;
use kube::{Client, ResourceExt as _, core::PartialObjectMeta};
use muster_kubeadm::token_secret::object_name;
use muster_model::{ca_rotation::SigningKey, drift::APPROVES_RENEWALS};
use muster_state::{ca_rotation::record::RotationPass, csr::CLIENT_SIGNER, record::Cluster};
use muster_trust::kubeconfig::Kubeconfig;
use serde_json::{Value, json};

use crate::{
    ca_rotation::keys::has_retired_ca,
    clusters::client_identity,
    context::Server,
    kubernetes::{
        error::{LinkError, optional},
        http_calls::{METADATA, find, for_each, for_each_as, full_name, percent_encode, raw, since_epoch, text},
    },
    maintenance::kubernetes::publish::{
        Interruption,
        endpoint::{TOKENS, update_cluster_info},
        patch,
    },
};

/// The API servers add their client CAs to this ConfigMap, and remove only expired ones.
const EXTENSION_CAS: &str = "/api/v1/namespaces/kube-system/configmaps/extension-apiserver-authentication";
const CSRS: &str = "/apis/certificates.k8s.io/v1/certificatesigningrequests";
/// The annotation that holds the subjects of kubeadm's binding for renewals while it is suspended.
const SUSPENDED: &str = "muster/suspended-subjects";

async fn delete(client: &Client, path: &str) -> Result<(), LinkError> {
    optional(raw(client, Method::DELETE, path, None).await).map(drop)
}

/// Makes the objects match the cluster's keys. Every API server must already have loaded those.
pub(super) async fn update(client: &Client, server: &Server, cluster: &Cluster) -> Result<(), Interruption> {
    if cluster.pki.rotated.contains(&SigningKey::Cluster) {
        revoke_credentials(client, server, cluster).await?;
        let bundle = STANDARD.encode(client_identity::ca(cluster).unwrap_or_default());
        Box::pin(update_cluster_info(client, &|kubeconfig| with_cas(kubeconfig, &bundle))).await?;
    }
    let waiting =
        || Interruption::Waiting("the API servers are recreating extension-apiserver-authentication".to_owned());
    let map = find(client, EXTENSION_CAS).await?.ok_or_else(waiting)?;
    let bundles = ["client-ca-file", "requestheader-client-ca-file"].map(|key| text(&map["data"][key]));
    if bundles.iter().any(|pem| has_retired_ca(cluster, pem.as_bytes())) {
        delete(client, EXTENSION_CAS).await?;
        return Err(waiting());
    }
    Ok(())
}

/// Checks whether the cluster CA is being replaced without an overlap.
pub(super) fn replaces_ca(cluster: &Cluster) -> bool {
    cluster.rotation_pass() == Some(RotationPass::Replace) && cluster.is_rotating(SigningKey::Cluster)
}

/// Keeps old bootstrap tokens and kubelet certificates from being exchanged for new certificates.
pub(super) async fn revoke_credentials(
    client: &Client,
    server: &Server,
    cluster: &Cluster,
) -> Result<(), Interruption> {
    delete_old_tokens(client, server, cluster).await?;
    update_renewals(client, cluster).await
}

fn with_cas(kubeconfig: &str, bundle: &str) -> Result<String, Interruption> {
    let parsed = Kubeconfig::parse(kubeconfig.as_bytes()).ok();
    let old = parsed.as_ref().and_then(|parsed| parsed.first_cluster()?.certificate_authority_data.as_deref());
    let invalid =
        || Interruption::Failed("ConfigMap cluster-info has no valid CA: repair it with `kubectl edit`".to_owned());
    Ok(kubeconfig.replacen(
        old.filter(|old| !old.is_empty() && kubeconfig.contains(old)).ok_or_else(invalid)?,
        bundle,
        1,
    ))
}

/// Deletes the bootstrap tokens from before the rotation, except those of running joins.
async fn delete_old_tokens(client: &Client, server: &Server, cluster: &Cluster) -> Result<(), LinkError> {
    let mut old = Vec::new();
    let visit = |secret: &PartialObjectMeta| {
        let created = secret.creation_timestamp().and_then(|at| since_epoch(at.0)).unwrap_or_default();
        // An attacker can create tokens until the last API server has restarted.
        let is_old = replaces_ca(cluster) || created.as_millis() <= u128::from(cluster.pki.tokens_from_ms);
        old.extend(is_old.then(|| secret.name_any()));
    };
    for_each_as(client, TOKENS, METADATA, visit).await?;
    let wanted: Vec<String> = server.store.read(|state| {
        let tokens = state.bootstrap_tokens_of(&cluster.id).filter(|token| token.state.is_wanted());
        tokens.map(|token| object_name(token.id.as_str())).collect()
    });
    old.retain(|name| !wanted.contains(name));
    for name in old {
        delete(client, &format!("/api/v1/namespaces/kube-system/secrets/{}", percent_encode(&name))).await?;
    }
    Ok(())
}

/// Suspends the automatic approval of kubelets' renewals while two CAs are trusted, and resumes it afterwards.
async fn update_renewals(client: &Client, cluster: &Cluster) -> Result<(), Interruption> {
    let path = format!("/apis/rbac.authorization.k8s.io/v1/clusterrolebindings/{APPROVES_RENEWALS}");
    let binding = find(client, &path).await?.unwrap_or_default();
    let is_rotating = cluster.is_rotating(SigningKey::Cluster);
    let has_overlap = is_rotating && cluster.rotation_pass().is_some_and(|pass| !pass.is_final());
    let saved = binding["metadata"]["annotations"][SUSPENDED].as_str();
    if !has_overlap && (is_rotating || saved.is_some()) {
        delete_pending_renewals(client, cluster).await?;
    }
    let (annotation, subjects) = match saved {
        _ if has_overlap && binding["subjects"].is_array() => (json!(binding["subjects"].to_string()), Value::Null),
        Some(saved) if !has_overlap => (Value::Null, serde_json::from_str(saved).unwrap_or_default()),
        _ => return Ok(()),
    };
    let metadata =
        json!({ "resourceVersion": binding["metadata"]["resourceVersion"], "annotations": { SUSPENDED: annotation } });
    patch(client, &path, &json!({ "metadata": metadata, "subjects": subjects })).await
}

/// Deletes the kubelets' unsigned requests, which an old credential may have authenticated.
async fn delete_pending_renewals(client: &Client, cluster: &Cluster) -> Result<(), LinkError> {
    let mut pending = Vec::new();
    let visit = |csr: &Value| {
        if csr["status"]["certificate"].is_null()
            && (replaces_ca(cluster) || text(&csr["spec"]["username"]).starts_with(muster_state::csr::NODE_USER))
        {
            pending.push(format!("{CSRS}/{}", percent_encode(text(&csr["metadata"]["name"]))));
        }
    };
    for_each(client, &format!("{CSRS}?fieldSelector=spec.signerName%3D{}", percent_encode(CLIENT_SIGNER)), visit)
        .await?;
    for path in pending {
        delete(client, &path).await?;
    }
    Ok(())
}

/// Lists the Secrets with a long-lived service account token, without reading their data.
pub(super) async fn token_secrets(client: &Client) -> Result<Vec<String>, LinkError> {
    let (path, mut names) = ("/api/v1/secrets?fieldSelector=type%3Dkubernetes.io%2Fservice-account-token", Vec::new());
    for_each_as(client, path, METADATA, |secret: &PartialObjectMeta| names.push(full_name(&secret.metadata))).await?;
    Ok(names)
}
