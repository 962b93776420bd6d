//! The fleet's user accounts and their roles.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::{
    ClusterId, Digest, State, TokenId,
    message::{Message, msg},
    record::{ApprovalStatus, Node, SignInRecord},
};

/// A user's role. Each role includes the permissions of the roles before it.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, strum::Display, strum::EnumString,
)]
#[strum(serialize_all = "lowercase")]
pub enum UserRole {
    /// A viewer can read and watch resources.
    Viewer,
    /// An approver has a viewer's permissions, and can also approve, deny, retry and lock machines.
    Approver,
    /// Has full access.
    Admin,
}

/// What a user's role applies to. The default grants nothing.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum UserScope {
    /// The whole fleet.
    Fleet,
    /// Only these clusters. A deleted cluster stays in the set, so its users gain nothing, not even a
    /// new cluster of the same name.
    Clusters(BTreeSet<ClusterId>),
}

impl Default for UserScope {
    fn default() -> Self {
        Self::Clusters(BTreeSet::new())
    }
}

impl UserScope {
    /// Checks whether the scope is the whole fleet.
    pub fn is_fleet(&self) -> bool {
        *self == Self::Fleet
    }

    /// Returns the clusters that the scope is limited to. Yields nothing for the whole fleet.
    pub fn clusters(&self) -> impl Iterator<Item = &ClusterId> {
        match self {
            Self::Fleet => None,
            Self::Clusters(all) => Some(all),
        }
        .into_iter()
        .flatten()
    }

    /// Checks whether the scope includes `cluster`. `None` stands for what belongs to no cluster.
    pub fn includes(&self, cluster: Option<&ClusterId>) -> bool {
        match self {
            Self::Fleet => true,
            Self::Clusters(all) => cluster.is_some_and(|id| all.contains(id)),
        }
    }

    /// Checks whether the scope includes all of `other`.
    pub fn covers(&self, other: &Self) -> bool {
        self.is_fleet() || (!other.is_fleet() && other.clusters().all(|id| self.includes(Some(id))))
    }

    /// Appends the clusters to the description of a role, unless the scope is the whole fleet.
    pub(crate) fn qualify(&self, state: &State, role: Message) -> Message {
        if self.is_fleet() { role } else { msg::limited_to(&role, &Message::list(self.names(state))) }
    }

    /// Checks whether the scope includes a node or a pending machine.
    pub fn includes_node(&self, state: &State, node: &Node) -> bool {
        self.is_fleet() || self.includes(state.owner_of(node))
    }

    /// Checks whether the scope includes an enrolment token or a bootstrap token.
    pub fn includes_token(&self, state: &State, id: &TokenId) -> bool {
        let bootstrap = state.bootstrap_tokens.get(id).map(|token| &token.cluster);
        self.includes(state.enrolment_tokens.get(id).map(|token| &token.cluster).or(bootstrap))
    }

    /// Returns the names of the clusters, or the ID of one that was deleted.
    pub fn names(&self, state: &State) -> Vec<String> {
        let name = |id| state.clusters.get(id).map_or_else(|| ToString::to_string(id), |it| it.spec.name.clone());
        self.clusters().map(name).collect()
    }
}

/// A user account for a person or a pipeline, identified by name and key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct User {
    /// The SHA-256 of the SPKI of the user's only valid key.
    pub key: Digest,
    /// The user's role.
    pub role: UserRole,
    /// What the role applies to.
    pub scope: UserScope,
    /// When the user's last certificate expires, in Unix milliseconds. `None` if renewals extend it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expires_ms: Option<u64>,
    /// When the user was added, in Unix milliseconds.
    pub added_ms: u64,
    /// When the user was revoked, in Unix milliseconds.
    pub revoked_ms: Option<u64>,
    /// The credentials and accounts that were created under this user name, with the current or an
    /// earlier key.
    #[serde(default, skip_serializing_if = "IssuedCredentials::is_empty")]
    pub made: IssuedCredentials,
    /// The sign-in that created the user, or `None` for a user that was added.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sign_in: Option<SignInRecord>,
    /// The clusters for which this key has received a Kubernetes certificate.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub kubectl_clusters: BTreeSet<ClusterId>,
}

/// The credentials and accounts that a user has created or received, which stay valid after the
/// user is revoked.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct IssuedCredentials {
    /// The tokens of all kinds that the user created and that still exist in the state.
    pub tokens: BTreeSet<TokenId>,
    /// The names of the users that the user added.
    pub users: BTreeSet<String>,
    /// The servers that the user approved or promoted.
    pub servers: BTreeSet<u64>,
    /// The number of backups that the user took.
    pub backups: u64,
    /// The latest expiry of the user's API certificates for each cluster, in Unix milliseconds.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub certified_until_ms: BTreeMap<ClusterId, u64>,
}

impl IssuedCredentials {
    pub(crate) fn extend(&mut self, other: Self) {
        self.tokens.extend(other.tokens);
        self.users.extend(other.users);
        self.servers.extend(other.servers);
        self.backups = self.backups.saturating_add(other.backups);
    }

    pub(crate) fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

/// The name prefix of the users that represent root on a voter's host.
pub const HOST_USER_PREFIX: &str = "server-";

/// Returns the name of the user that represents root on the given voter's host.
#[must_use]
pub fn host_user(server: u64) -> String {
    format!("{HOST_USER_PREFIX}{server}")
}

impl State {
    /// Returns the scope of a user whom the caller has authenticated. An unknown user has no access.
    pub fn scope_of_user(&self, name: &str) -> UserScope {
        self.users.get(name).map(|user| user.scope.clone()).unwrap_or_default()
    }

    /// Returns the cluster that a machine belongs to. A pending machine belongs to the cluster whose
    /// token it presented. A selector does not count, because a cluster's administrator can write one
    /// that matches any machine.
    pub fn owner_of<'a>(&'a self, node: &'a Node) -> Option<&'a ClusterId> {
        match &node.approval_status {
            ApprovalStatus::Admitted(placement) => Some(&placement.cluster),
            ApprovalStatus::Pending { .. } | ApprovalStatus::Denied(_) => {
                // The ID of a forgotten token can be reused in another cluster.
                let token = self.enrolment_tokens.get(node.enrolment_token.as_ref()?)?;
                token.used_by.contains(&node.id).then_some(&token.cluster)
            }
        }
    }

    /// Returns the role of the user with this name and key, or `None` if the user is unknown, has
    /// another key or is revoked.
    pub fn role_of_user(&self, name: &str, key: &Digest) -> Option<UserRole> {
        let user = self.users.get(name).filter(|user| user.key == *key)?;
        user.revoked_ms.is_none().then_some(user.role)
    }
}
