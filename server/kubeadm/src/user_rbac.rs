//! The Kubernetes identities and permissions of Muster users.
//!
//! Kubernetes cannot revoke a certificate. Each user's certificate therefore names a group that only
//! this user's key has, and a revocation removes that group from its ClusterRoleBinding. Muster never
//! uses `system:masters`, because that group has no binding.

use serde_json::Value;

use crate::rbac::{Scope, group_subject};

/// A ClusterRoleBinding for Muster users.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Binding {
    /// The name of the ClusterRoleBinding.
    pub name: &'static str,
    /// The built-in ClusterRole that it grants.
    pub cluster_role: &'static str,
}

/// The binding for users with the role `admin`.
pub const ADMINISTRATORS: Binding = Binding { name: "muster:users:admin", cluster_role: "cluster-admin" };
/// The binding for users with any role other than `admin`.
pub const VIEWERS: Binding = Binding { name: "muster:users:view", cluster_role: "view" };

impl Binding {
    /// Returns the ClusterRoleBinding with exactly these groups as its subjects.
    pub fn object(self, groups: impl Iterator<Item = String>) -> Value {
        let mut object = Scope::Cluster.binding(self.name, self.cluster_role, Value::Null);
        object["subjects"] = groups.map(|group| group_subject(&group)).collect();
        object
    }
}

/// Returns the Kubernetes user name for a principal, such as `user:ann`. The name is prefixed so that it
/// cannot collide with a built-in user.
#[must_use]
pub fn user(principal: &str) -> String {
    format!("muster:{principal}")
}

/// Returns the group of a user's key, given the SHA-256 of its SPKI. Users' names can be reused, so the name
/// alone would restore the access of a revoked certificate.
#[must_use]
pub fn group(user: &str, key: &[u8; 32]) -> String {
    format!("muster:key:{user}:{}", hex::encode(&key[..12]))
}
