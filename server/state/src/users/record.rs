//! The fleet's user accounts and their roles.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::{ClusterId, Digest, State, TokenId};

/// A user's role. Each role includes the permissions of the roles before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum UserRole {
    /// A viewer can read and watch resources.
    Viewer,
    /// An approver has a viewer's permissions, and can also approve, deny, retry and lock machines.
    Approver,
    /// Has full access.
    Admin,
}

/// A user account for a person or a pipeline, identified by name and key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct User {
    /// The SHA-256 of the SPKI of the user's only valid key.
    pub key: Digest,
    /// The user's role.
    pub role: UserRole,
    /// When the user was added, in Unix milliseconds.
    pub added_ms: u64,
    /// When the user was revoked, in Unix milliseconds.
    pub revoked_ms: Option<u64>,
    /// The credentials and accounts that were created under this user name, with the current or an
    /// earlier key.
    #[serde(default, skip_serializing_if = "IssuedCredentials::is_empty")]
    pub made: IssuedCredentials,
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
    /// Returns the role of the user with this name and key, or `None` if the user is unknown, has
    /// another key or is revoked.
    pub fn role_of_user(&self, name: &str, key: &Digest) -> Option<UserRole> {
        let user = self.users.get(name).filter(|user| user.key == *key)?;
        user.revoked_ms.is_none().then_some(user.role)
    }
}
