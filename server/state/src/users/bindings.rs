//! Derives which users a cluster's role bindings must name.

use sha2::{Digest as _, Sha256};

use crate::{ClusterId, Digest, State, record::UserRole};

/// The name, key and role of each user with kubectl access to a cluster, sorted by name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BoundUsers(pub Vec<(String, Digest, UserRole)>);

impl BoundUsers {
    /// What a cluster records if its bindings differ and could not be written. No set of users has this digest.
    pub const FAILED: Digest = Digest([0; 32]);

    /// Returns a digest that changes whenever the bindings must.
    pub fn digest(&self) -> Digest {
        let lines = self.0.iter().map(|(name, key, role)| format!("{name} {key} {role}\n"));
        Digest(lines.fold(Sha256::new(), |hash, line| hash.chain_update(line)).finalize().into())
    }
}

impl State {
    /// Returns the users that the bindings of a cluster must name, or `None` if Muster manages none there.
    ///
    /// A user stays bound between certificates, so that a renewal needs no write to the cluster.
    pub fn bound_users(&self, cluster: &ClusterId) -> Option<BoundUsers> {
        self.clusters.get(cluster).filter(|it| it.users_bound)?;
        let users =
            self.users.iter().filter(|(_, it)| it.revoked_ms.is_none() && it.kubectl_clusters.contains(cluster));
        Some(BoundUsers(users.map(|(name, user)| (name.clone(), user.key, user.role)).collect()))
    }

    /// Checks whether the cluster last showed exactly the bindings that it must have.
    pub fn are_bindings_current(&self, cluster: &ClusterId) -> bool {
        let wanted = self.bound_users(cluster).map(|users| users.digest());
        self.clusters.get(cluster).is_some_and(|it| it.user_bindings == wanted)
    }
}
