//! Installs the RBAC objects for bootstrap token groups and for Muster's own API client.
//!
//! If Muster connects with a kubeconfig, its client has the permissions of that kubeconfig's user
//! instead.

use std::time::Duration;

use futures_util::future::join_all;
use http::Method;
use kube::Client;
use muster_kubeadm::{rbac, version::KubernetesVersion};
use muster_model::drift::ClusterSettings;
use muster_state::{
    command::{Applied, RecordApplied},
    record::{Cluster, LinkCondition},
};
use serde_json::Value;
use zeroize::Zeroizing;

use super::{
    access::{Access, Connected, Identity},
    error::LinkError,
    http_calls::{find, object, raw, text},
    settings,
};
use crate::context::Server;
use muster_kubeadm::controller_rbac;

/// The polling interval and number of attempts while waiting for new bindings to take effect. An
/// API server receives them asynchronously through a watch.
const PROPAGATION: (Duration, usize) = (Duration::from_millis(100), 50);

/// The query parameters that set the field manager for server-side apply.
pub(super) const OWNER: &str = "fieldManager=muster&force=true";

/// Returns the RBAC objects that grant the cluster's bootstrap tokens their permissions.
///
/// # Errors
/// Returns an error if the cluster's name is not valid in a group name.
fn wanted(cluster: &Cluster) -> Result<Vec<Value>, LinkError> {
    rbac::rights(&cluster.spec.name, cluster.workers_only.is_empty(), cluster.spec.csr_approval())
        .map_err(|err| LinkError::failing(err.to_string()))
}

/// Returns the objects that Muster installs with the CA key: those of its own client, of the bootstrap
/// tokens, of the API servers that it adds, and of the agents.
fn all_objects(cluster: &Cluster) -> Result<Vec<Value>, LinkError> {
    let own = controller_rbac::objects(&cluster.spec.name, has_policies(cluster), &cluster.spec.gated_resources());
    let own = own.map_err(|err| LinkError::failing(err.to_string()))?;
    Ok([own, wanted(cluster)?, vec![rbac::kubelet_client_binding()], rbac::kubelet_configuration_access().into()]
        .concat())
}

/// Checks whether the cluster's version supports the admission policies that restrict Muster's
/// writes to Secrets.
pub(super) fn has_policies(cluster: &Cluster) -> bool {
    KubernetesVersion::parse(&cluster.spec.kubernetes.version)
        .is_ok_and(|version| controller_rbac::supports_admission_policies(&version))
}

/// Checks that the API server can read from etcd, and that `client` has the basic permissions that
/// Muster needs.
pub(super) async fn check(client: &Client) -> Result<(), LinkError> {
    find(client, "/api/v1/nodes/muster-access-check").await.map(drop)
}

/// Returns the first of the objects that [`install_all`] applies that is missing or was changed.
pub(super) async fn find_drift(client: &Client, cluster: &Cluster) -> Result<Option<String>, LinkError> {
    for wanted in all_objects(cluster)? {
        if !find(client, &path(&wanted)).await?.is_some_and(|found| contains(&found, &wanted)) {
            return Ok(Some(format!("{} {}", text(&wanted["kind"]), text(&wanted["metadata"]["name"]))));
        }
    }
    Ok(None)
}

/// Compares two objects, ignoring fields that only `found` has, such as the API server's defaults.
fn contains(found: &Value, wanted: &Value) -> bool {
    match (found, wanted) {
        (_, Value::Object(fields)) => fields.iter().all(|(name, value)| contains(&found[name], value)),
        (Value::Array(found), Value::Array(wanted)) => {
            found.len() == wanted.len() && found.iter().zip(wanted).all(|(found, wanted)| contains(found, wanted))
        }
        _ => found == wanted,
    }
}

/// Applies all of Muster's RBAC as an administrator, and deletes the kubeadm bindings that the
/// cluster file excludes. Then waits until the client `link` has its new permissions.
pub(super) async fn install_all(server: &Server, cluster: &Cluster, link: &Connected) -> Result<(), LinkError> {
    let failing = |message: String| LinkError::failing(format!("installing RBAC: {message}"));
    let access = Access::new(server, cluster, Identity::Administrator("installing RBAC"))?;
    let client = access.client(link.destination.clone())?.client;
    let objects = all_objects(cluster)?;
    let (no_approvals, closed) = (cluster.needs_muster_for_renewals(), cluster.spec.has_closed_cluster_info());
    let unwanted = ClusterSettings { no_approvals, closed, ..ClusterSettings::default() };
    settings::delete_bindings(&client, &unwanted, &mut Vec::new()).await?;
    put_all(&client, &objects).await.map_err(failing)?;
    server.store.propose(RecordApplied { cluster: cluster.id.clone(), applied: Applied::Rbac }).await?;
    for _ in 0..PROPAGATION.1 {
        if !check(&link.api.client).await.is_err_and(|error| error.is_forbidden()) {
            break;
        }
        tokio::time::sleep(PROPAGATION.0).await;
    }
    Ok(())
}

/// Applies RBAC objects concurrently, because none depends on another and every join waits for all of them.
pub(super) async fn put_all(client: &Client, objects: &[Value]) -> Result<(), String> {
    let applied = objects.iter().map(|object| async {
        let named = |error| format!("{} {}: {error}", text(&object["kind"]), text(&object["metadata"]["name"]));
        put(client, &path(object), object).await.map_err(named)
    });
    join_all(applied).await.into_iter().collect()
}

/// Applies the RBAC objects that bootstrap tokens need. Skips objects that are already correct.
pub(super) async fn install(client: &Client, cluster: &Cluster) -> Result<(), LinkError> {
    for binding in wanted(cluster)? {
        let path = path(&binding);
        // A user who may not read the binding may still be allowed to write it.
        let exists = match object(client, &path).await {
            Ok(found) => ["roleRef", "subjects", "rules"].iter().all(|field| found[*field] == binding[*field]),
            Err(LinkError::Absent) => false,
            Err(error) if error.is_forbidden() => false,
            Err(other) => return Err(other),
        };
        if exists {
            continue;
        }
        match put(client, &path, &binding).await {
            // kubeadm also creates this Role when it uploads kubeadm-certs, so a 403 is not an
            // error.
            Err(error) if error.is_forbidden() && binding["kind"] == "Role" => {}
            outcome => outcome.map_err(|error| with_hint(error, cluster, &binding))?,
        }
    }
    Ok(())
}

pub(super) fn path(object: &Value) -> String {
    let (metadata, version) = (&object["metadata"], text(&object["apiVersion"]));
    let resource = format!("{}s", text(&object["kind"]).to_lowercase()).replace("policys", "policies");
    let scope = metadata["namespace"].as_str().map(|namespace| format!("namespaces/{namespace}/"));
    format!("/apis/{version}/{}{resource}/{}", scope.unwrap_or_default(), text(&metadata["name"]))
}

/// Applies an object with server-side apply.
async fn put(client: &Client, path: &str, object: &Value) -> Result<(), LinkError> {
    let body = Zeroizing::new(object.to_string().into_bytes());
    raw(client, Method::PATCH, &format!("{path}?{OWNER}"), Some(("application/apply-patch+yaml", body))).await.map(drop)
}

/// Adds a suggested fix to an error from applying `binding`.
fn with_hint(error: LinkError, cluster: &Cluster, binding: &Value) -> LinkError {
    let (object, name) = (binding["metadata"]["name"].as_str().unwrap_or_default(), &cluster.spec.name);
    let apply = format!("ask an administrator to apply the output of `muster cluster rbac {name}`");
    match error {
        LinkError::Down { condition: LinkCondition::Forbidden, wait, .. } => LinkError::Down {
            condition: LinkCondition::Forbidden,
            message: format!(
                "the kubeconfig's user is not allowed to create {object}, which joining nodes need: {apply}"
            ),
            wait,
        },
        LinkError::Rejected(why) => {
            let message = format!("{object} already exists and binds another role ({why}): delete it");
            LinkError::failing(message)
        }
        other => other,
    }
}
