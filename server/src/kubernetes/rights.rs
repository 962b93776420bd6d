//! Installs the RBAC for Muster's bootstrap groups in an imported cluster. In a cluster that Muster
//! created, the first control plane does that. The link's own rights are not installed: they come
//! with its kubeconfig.

use http::Method;
use kube::Client;
use muster_kubeadm::rbac;
use muster_state::record::{Cluster, LinkCondition};
use serde_json::Value;
use zeroize::Zeroizing;

use super::{
    call::{object, raw},
    trouble::Trouble,
};

/// The field manager for server-side apply.
const OWNER: &str = "fieldManager=muster&force=true";

/// The bindings of such a cluster's groups.
///
/// # Errors
/// If the cluster's name makes no group.
fn wanted(cluster: &Cluster) -> Result<Vec<Value>, Trouble> {
    rbac::rights(&cluster.spec.name, cluster.workers_only.is_empty(), cluster.spec.csr_approval())
        .map_err(|err| Trouble::down(LinkCondition::Failing, err.to_string()))
}

/// Applies the bindings that are missing or differ. Writes nothing if all are correct.
pub(super) async fn install(client: &Client, cluster: &Cluster) -> Result<(), Trouble> {
    for binding in wanted(cluster)? {
        let path = path(&binding);
        // A user who may not read the binding may still be allowed to write it.
        let is_there = match object(client, &path).await {
            Ok(found) => ["roleRef", "subjects", "rules"].iter().all(|field| found[*field] == binding[*field]),
            Err(Trouble::Absent) => false,
            Err(trouble) if trouble.is_forbidden() => false,
            Err(other) => return Err(other),
        };
        if is_there {
            continue;
        }
        match put(client, &path, &binding).await {
            // kubeadm also creates this Role when it uploads kubeadm-certs, so a refusal is not an
            // error.
            Err(trouble) if trouble.is_forbidden() && binding["kind"] == "Role" => {}
            outcome => outcome.map_err(|trouble| explained(trouble, cluster, &binding))?,
        }
    }
    Ok(())
}

fn path(binding: &Value) -> String {
    let metadata = &binding["metadata"];
    let name = metadata["name"].as_str().unwrap_or_default();
    let api = "/apis/rbac.authorization.k8s.io/v1";
    match (metadata["namespace"].as_str(), binding["kind"].as_str()) {
        (Some(namespace), Some("Role")) => format!("{api}/namespaces/{namespace}/roles/{name}"),
        (Some(namespace), _) => format!("{api}/namespaces/{namespace}/rolebindings/{name}"),
        (None, _) => format!("{api}/clusterrolebindings/{name}"),
    }
}

/// Applies an object server-side.
pub(super) async fn put(client: &Client, path: &str, object: &Value) -> Result<(), Trouble> {
    let body = Zeroizing::new(object.to_string().into_bytes());
    raw(client, Method::PATCH, &format!("{path}?{OWNER}"), Some(("application/apply-patch+yaml", body))).await.map(drop)
}

/// Adds advice for the operator to an error.
fn explained(trouble: Trouble, cluster: &Cluster, binding: &Value) -> Trouble {
    let (object, name) = (binding["metadata"]["name"].as_str().unwrap_or_default(), &cluster.spec.name);
    let apply = format!("have an administrator apply what `muster cluster rbac {name}` prints");
    match trouble {
        Trouble::Down { condition: LinkCondition::Forbidden, wait, .. } => Trouble::Down {
            condition: LinkCondition::Forbidden,
            message: format!("the kubeconfig's user may not make {object}, which joining nodes need: {apply}"),
            wait,
        },
        Trouble::Rejected(why) => {
            let message = format!("{object} is there and binds another role ({why}): delete it");
            Trouble::down(LinkCondition::Failing, message)
        }
        other => other,
    }
}
