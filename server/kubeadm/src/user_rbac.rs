//! The Kubernetes identities and permissions of Muster users.
//!
//! A user's certificate names one of two groups, and a ClusterRoleBinding of the same name grants
//! that group its permissions. Kubernetes can't revoke a certificate, so deleting the binding is
//! the only way to revoke access. Muster never uses `system:masters`, because that group has no
//! binding to delete.

use serde_json::Value;

use crate::rbac::{Scope, group_subject};

/// A Kubernetes group for Muster users.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Group {
    /// The name of the group and of its ClusterRoleBinding.
    pub name: &'static str,
    /// The built-in ClusterRole that the group is bound to.
    pub cluster_role: &'static str,
}

/// The group for users with the role `admin`.
pub const ADMINISTRATORS: Group = Group { name: "muster:users:admin", cluster_role: "cluster-admin" };
/// The group for users with any role other than `admin`.
pub const VIEWERS: Group = Group { name: "muster:users:view", cluster_role: "view" };

/// Returns the Kubernetes user name for a Muster user. The name is prefixed so that it cannot
/// collide with a built-in user.
#[must_use]
pub fn user(user: &str) -> String {
    format!("muster:user:{user}")
}

/// Returns the ClusterRoleBindings of the administrator and viewer groups.
#[must_use]
pub fn bindings() -> Vec<Value> {
    let binding = |Group { name, cluster_role }| Scope::Cluster.binding(name, cluster_role, group_subject(name));
    [ADMINISTRATORS, VIEWERS].map(binding).into()
}

/// Returns the kubectl command with which a cluster administrator can create a group's binding.
#[must_use]
pub fn binding_command(group: &str, cluster_role: &str) -> String {
    format!("kubectl create clusterrolebinding {group} --clusterrole={cluster_role} --group={group}")
}
