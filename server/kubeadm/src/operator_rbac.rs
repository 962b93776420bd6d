//! Who operators are in a cluster, and what they may do there.
//!
//! A certificate names one of two groups, and a ClusterRoleBinding of the same name gives that
//! group its rights. Kubernetes can't revoke a certificate, but a binding can be deleted. That is
//! why `system:masters`, which needs no binding, is never used.

use muster_state::record::OperatorRole;
use serde_json::{Value, json};

const RBAC: &str = "rbac.authorization.k8s.io";

/// A group of operators in a cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Group {
    /// Its name, and that of its ClusterRoleBinding.
    pub name: &'static str,
    /// The ClusterRole that it is bound to; Kubernetes brings both.
    pub cluster_role: &'static str,
}

/// Operators with the role `administer`.
pub const ADMINISTRATORS: Group = Group { name: "muster:operators:admin", cluster_role: "cluster-admin" };
/// All other operators.
pub const VIEWERS: Group = Group { name: "muster:operators:view", cluster_role: "view" };

/// The group of an operator with that role.
#[must_use]
pub const fn group(role: OperatorRole) -> Group {
    match role {
        OperatorRole::Look | OperatorRole::Approve => VIEWERS,
        OperatorRole::Administer => ADMINISTRATORS,
    }
}

/// An operator's user name. The prefix keeps it apart from all users of Kubernetes and kubeadm.
#[must_use]
pub fn user(operator: &str) -> String {
    format!("muster:operator:{operator}")
}

/// The ClusterRoleBindings of both groups.
#[must_use]
pub fn bindings() -> Vec<Value> {
    let binding = |Group { name, cluster_role }| {
        json!({
            "apiVersion": format!("{RBAC}/v1"),
            "kind": "ClusterRoleBinding",
            "metadata": { "name": name },
            "roleRef": { "apiGroup": RBAC, "kind": "ClusterRole", "name": cluster_role },
            "subjects": [{ "apiGroup": RBAC, "kind": "Group", "name": name }],
        })
    };
    [ADMINISTRATORS, VIEWERS].map(binding).into()
}

/// The command by which the cluster's own administrator makes the binding of a group.
#[must_use]
pub fn binding_command(group: &str, cluster_role: &str) -> String {
    format!("kubectl create clusterrolebinding {group} --clusterrole={cluster_role} --group={group}")
}
