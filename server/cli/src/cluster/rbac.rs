//! `muster cluster rbac`: prints the RBAC objects that an administrator must apply if an imported
//! cluster's kubeconfig lacks permission to create them.

use muster_kubeadm::{controller_rbac::Subject, group::GroupError, rbac::rights, version::KubernetesVersion};
use muster_proto::admin::v1::Cluster;
use serde_json::json;

use crate::client::Session;
use crate::console::Console;
use crate::exit::{Exit, Failure};
use crate::show;
use muster_kubeadm::controller_rbac;

pub(crate) async fn run(
    name: Option<&str>,
    link: Option<&Subject>,
    session: &Session,
    console: &mut Console,
) -> Result<(), Failure> {
    let cluster = session.chosen_cluster(name).await?;
    console.data(&manifests(&cluster, link)?)
}

/// Renders the RBAC objects that an imported cluster needs as a Kubernetes `List` in JSON, for
/// `kubectl apply`.
fn manifests(cluster: &Cluster, link: Option<&Subject>) -> Result<String, Failure> {
    let spec = show::spec(cluster);
    let approval = spec.csr_approval();
    let invalid = |error: GroupError| Failure::new(Exit::Invalid, error.to_string());
    let mut items = rights(&spec.name, cluster.workers_only.is_empty(), approval).map_err(invalid)?;
    if let Some(subject) = link {
        let version = KubernetesVersion::parse(&spec.kubernetes.version);
        if !version.is_ok_and(|version| controller_rbac::supports_admission_policies(&version)) {
            let problem = "--link requires Kubernetes 1.30 or later, for the admission policy that restricts Muster to its \
                 own Secrets";
            return Err(Failure::new(Exit::Invalid, problem));
        }
        items
            .extend(controller_rbac::objects_for(&spec.name, true, subject, &spec.gated_resources()).map_err(invalid)?);
    }
    let list = json!({ "apiVersion": "v1", "kind": "List", "items": items });
    Ok(format!("{list:#}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn names(workers_only: &str, csr_approval: &str) -> Vec<String> {
        let json = format!(r#"{{"name":"old","kubernetes":{{"csrApproval":"{csr_approval}"}}}}"#);
        let spec = serde_json::from_str(&json).unwrap();
        let cluster = Cluster { spec: Some(spec), workers_only: workers_only.into(), ..Cluster::default() };
        let list: serde_json::Value = serde_json::from_str(&manifests(&cluster, None).unwrap()).unwrap();
        let items = list["items"].as_array().unwrap();
        items.iter().map(|item| item["metadata"]["name"].as_str().unwrap().to_owned()).collect()
    }

    #[test]
    fn rbac_objects_depend_on_which_node_roles_can_join_and_on_the_csr_approval_mode() {
        assert_eq!(names("no keys", "muster").len(), 4);
        assert_eq!(names("", "muster").len(), 10);
        assert_eq!(names("", "strict"), names("", "muster"));
        assert!(names("", "auto").contains(&"muster:worker:node-autoapprove".to_owned()));
    }
}
