//! RBAC manifests for Muster's bootstrap groups.
//!
//! A node's token authenticates as `system:bootstrappers:muster:<cluster>:<role>`. That group gets
//! only what a join needs: it may submit a CSR, look up its Node by name and read two ConfigMaps.
//!
//! Muster does not use kubeadm's default group for nodes, because that group can read
//! `kubeadm-certs` and has its CSRs approved automatically.
//!
//! The Roles bound here are created by `kubeadm init`.

pub use muster_model::CsrApproval;
use muster_model::drift::{APPROVES_RENEWALS, APPROVES_TOKENS};
use serde_json::{Value, json};

use super::certs_secret;
use super::group::{BootstrapGroup, GroupError, Role};
use super::token_secret::NAMESPACE;

/// The ClusterRole that enables automatic approval of client CSRs from joining nodes.
const AUTO_APPROVAL: &str = "system:certificates.k8s.io:certificatesigningrequests:nodeclient";

/// Returns the RBAC bindings that let a node with `role` join the cluster using a bootstrap token.
/// Apply them after `kubeadm init`.
pub fn bindings(cluster: &str, role: Role, approval: CsrApproval) -> Result<Vec<Value>, GroupError> {
    let group = BootstrapGroup::for_cluster_role(cluster, role)?;
    let bind = |scope: Scope, purpose: &str, granted: &str| {
        scope.binding(&format!("muster:{role}:{purpose}"), granted, group_subject(group.as_str()))
    };
    let mut bindings = vec![
        bind(Scope::Cluster, "kubelet-bootstrap", "system:node-bootstrapper"),
        bind(Scope::Cluster, "get-nodes", "kubeadm:get-nodes"),
        bind(Scope::SYSTEM, "kubeadm-config", "kubeadm:nodes-kubeadm-config"),
        bind(Scope::SYSTEM, "kubelet-config", "kubeadm:kubelet-config"),
    ];
    if role == Role::ControlPlane {
        bindings.push(bind(Scope::SYSTEM, "kubeadm-certs", CERTIFICATES_ROLE));
    }
    if approval == CsrApproval::Auto {
        bindings.push(bind(Scope::Cluster, AUTO_APPROVAL_NAME, AUTO_APPROVAL));
    }
    Ok(bindings)
}

/// Returns the RBAC objects that let worker nodes join a cluster using Muster's bootstrap tokens.
/// If `control_planes` is set, also returns those for control-plane nodes, including the Role that
/// reads `kubeadm-certs`.
///
/// # Errors
/// Returns a [`GroupError`] if the cluster name is not valid in a bootstrap group name.
pub fn rights(cluster: &str, control_planes: bool, approval: CsrApproval) -> Result<Vec<Value>, GroupError> {
    let mut all = bindings(cluster, Role::Worker, approval)?;
    if control_planes {
        all.push(certificates_role());
        all.extend(bindings(cluster, Role::ControlPlane, approval)?);
    }
    Ok(all)
}

const AUTO_APPROVAL_NAME: &str = "node-autoapprove";

/// The names of kubeadm's two bindings that auto-approve kubelet CSRs: one for initial certificates
/// and one for renewals. Muster deletes them in clusters where CSRs must be approved explicitly.
///
/// Source: kubeadm `cmd/phases/bootstraptoken/node`.
pub const KUBEADM_APPROVAL_BINDINGS: [&str; 2] = [APPROVES_TOKENS, RENEWALS];

const RENEWALS: &str = APPROVES_RENEWALS;
const RENEWALS_ROLE: &str = "system:certificates.k8s.io:certificatesigningrequests:selfnodeclient";

/// The name of the binding that [`kubelet_client_binding`] returns.
pub(crate) const KUBELET_CLIENT_BINDING: &str = "kubeadm:apiserver-kubelet-client";

/// Returns kubeadm's binding that lets API servers use the kubelets' API, as for `kubectl logs`.
///
/// Since 1.33.12, 1.34.8, 1.35.5 and 1.36.1, kubeadm issues `apiserver-kubelet-client.crt` without the group
/// `kubeadm:cluster-admins`. Only `init` and `upgrade apply` create this binding in its place, so an older cluster
/// or snapshot lacks it (kubernetes/kubernetes#138957).
#[must_use]
pub fn kubelet_client_binding() -> Value {
    let user = json!({ "apiGroup": RBAC, "kind": "User", "name": "kube-apiserver-kubelet-client" });
    Scope::Cluster.binding(KUBELET_CLIENT_BINDING, "system:kubelet-api-admin", user)
}

/// The name of the objects that [`kubelet_configuration_access`] returns.
pub(crate) const KUBELET_CONFIGURATION: &str = "muster:kubelet-configuration";

/// Returns the role and the binding that let an agent read its kubelet's `/configz`, as the Node.
///
/// Kubelets check `nodes/configz` since 1.33 (KEP-2862). Unlike `nodes/proxy`, it allows nothing else.
#[must_use]
pub fn kubelet_configuration_access() -> [Value; 2] {
    let name = KUBELET_CONFIGURATION;
    let role = Scope::Cluster.role(name, &[rule("", &["nodes/configz"], &["get"])]);
    [role, Scope::Cluster.binding(name, name, group_subject("system:nodes"))]
}

/// Returns kubeadm's binding that automatically approves renewals of kubelet client certificates.
#[must_use]
pub fn renewals_binding() -> Value {
    Scope::Cluster.binding(RENEWALS, RENEWALS_ROLE, group_subject("system:nodes"))
}

/// Returns the kubectl command that creates the binding for auto-approving kubelet certificate
/// renewals ([`renewals_binding`]).
#[must_use]
pub fn renewals_command() -> String {
    format!("kubectl create clusterrolebinding {RENEWALS} --clusterrole={RENEWALS_ROLE} --group=system:nodes")
}

/// Returns the Role that grants read access to `kubeadm-certs`, as kubeadm creates it when it
/// uploads that Secret (kubeadm cmd/phases/copycerts).
fn certificates_role() -> Value {
    Scope::SYSTEM.role(CERTIFICATES_ROLE, &[named_rule("", &["secrets"], &[certs_secret::NAME], &["get"])])
}

const CERTIFICATES_ROLE: &str = "kubeadm:kubeadm-certs";

/// The API group of roles and bindings.
pub(crate) const RBAC: &str = "rbac.authorization.k8s.io";

/// The part of a cluster in which a role or binding applies.
#[derive(Clone, Copy)]
pub(crate) enum Scope {
    Cluster,
    Namespace(&'static str),
}

impl Scope {
    pub(crate) const SYSTEM: Self = Self::Namespace(NAMESPACE);

    /// Builds a ClusterRole or Role.
    pub(crate) fn role(self, name: &str, rules: &[Value]) -> Value {
        let (kind, metadata) = self.role_kind_and_metadata(name);
        json!({ "apiVersion": format!("{RBAC}/v1"), "kind": kind, "metadata": metadata, "rules": rules })
    }

    /// Builds a binding that grants `subject` a role of the same scope.
    pub(crate) fn binding(self, name: &str, role: &str, subject: Value) -> Value {
        let (kind, metadata) = self.role_kind_and_metadata(name);
        json!({
            "apiVersion": format!("{RBAC}/v1"),
            "kind": format!("{kind}Binding"),
            "metadata": metadata,
            "roleRef": { "apiGroup": RBAC, "kind": kind, "name": role },
            "subjects": [subject],
        })
    }

    fn role_kind_and_metadata(self, name: &str) -> (&'static str, Value) {
        match self {
            Self::Cluster => ("ClusterRole", json!({ "name": name })),
            Self::Namespace(namespace) => ("Role", json!({ "name": name, "namespace": namespace })),
        }
    }
}

pub(crate) fn group_subject(name: &str) -> Value {
    json!({ "apiGroup": RBAC, "kind": "Group", "name": name })
}

/// Builds a rule that applies to all objects of `resources`.
pub(crate) fn rule(api_group: &str, resources: &[&str], verbs: &[&str]) -> Value {
    json!({ "apiGroups": [api_group], "resources": resources, "verbs": verbs })
}

/// Builds a rule that applies only to the objects called `names`.
pub(crate) fn named_rule(api_group: &str, resources: &[&str], names: &[&str], verbs: &[&str]) -> Value {
    json!({ "apiGroups": [api_group], "resources": resources, "resourceNames": names, "verbs": verbs })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing;
    use std::collections::BTreeSet;

    /// Returns the RBAC objects recorded from a real kubeadm cluster.
    fn kubeadms_objects() -> Vec<Value> {
        let files = ["cluster-kubeadm", "kube-system", "referenced-clusterroles"];
        let lists = files.map(|file| testing::yaml(&format!("cluster-rsa/rbac-{file}.yaml")));
        lists.iter().flat_map(|list| list["items"].as_array().unwrap().clone()).collect()
    }

    /// Summarises a binding without its name and subjects, which differ between Muster and kubeadm.
    fn binding_summary(binding: &Value) -> String {
        format!("{} {} {}", binding["kind"], binding["metadata"]["namespace"], binding["roleRef"])
    }

    fn all(role: Role, approval: CsrApproval) -> Vec<Value> {
        bindings("prod", role, approval).unwrap()
    }

    #[test]
    fn bindings_refer_only_to_roles_that_kubeadm_creates() {
        let objects = kubeadms_objects();
        for binding in all(Role::ControlPlane, CsrApproval::Auto) {
            let role = &binding["roleRef"];
            let found = objects.iter().any(|object| {
                object["kind"] == role["kind"]
                    && object["metadata"]["name"] == role["name"]
                    && object["metadata"]["namespace"] == binding["metadata"]["namespace"]
            });
            assert!(found, "{role}");
        }
    }

    #[test]
    fn control_plane_group_matches_kubeadm_default_group_permissions() {
        let theirs: BTreeSet<String> = kubeadms_objects()
            .iter()
            .filter(|object| {
                let subjects = object["subjects"].as_array().cloned().unwrap_or_default();
                subjects.iter().any(|subject| subject["name"] == super::super::group::KUBEADM_DEFAULT)
            })
            .map(binding_summary)
            .collect();
        let ours: BTreeSet<String> = all(Role::ControlPlane, CsrApproval::Auto).iter().map(binding_summary).collect();
        assert_eq!(ours, theirs);
    }

    #[test]
    fn worker_bootstrap_group_cannot_read_the_kubeadm_certs_secret() {
        let roles: Vec<Value> =
            all(Role::Worker, CsrApproval::Muster).iter().map(|binding| binding["roleRef"]["name"].clone()).collect();
        assert_eq!(
            roles,
            ["system:node-bootstrapper", "kubeadm:get-nodes", "kubeadm:nodes-kubeadm-config", "kubeadm:kubelet-config"]
        );
    }

    #[test]
    fn rbac_definitions_copied_from_kubeadm_match_the_objects_that_kubeadm_creates() {
        let all = kubeadms_objects();
        for name in KUBEADM_APPROVAL_BINDINGS {
            assert!(
                all.iter().any(|object| object["kind"] == "ClusterRoleBinding" && object["metadata"]["name"] == name)
            );
        }
        let ours = certificates_role();
        let theirs =
            all.iter().find(|object| object["kind"] == "Role" && object["metadata"]["name"] == CERTIFICATES_ROLE);
        assert_eq!(ours["rules"], theirs.unwrap()["rules"]);
    }

    #[test]
    fn role_binding_names_are_unique_and_start_with_muster() {
        let mut names = BTreeSet::new();
        for role in [Role::ControlPlane, Role::Worker] {
            for binding in all(role, CsrApproval::Auto) {
                let name = binding["metadata"]["name"].as_str().unwrap().to_owned();
                assert!(name.starts_with("muster:"), "{name}");
                assert!(names.insert(name));
            }
        }
        assert_eq!(names.len(), 11);
    }

    #[test]
    fn cluster_name_is_rejected_if_it_is_not_valid_in_a_group_name() {
        assert!(bindings("Prod", Role::Worker, CsrApproval::Muster).is_err());
    }
}
