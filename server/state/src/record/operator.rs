//! Who commands the fleet.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::{ClusterId, Digest, State, TokenId};

/// What an operator may do. Each role may do all that the ones before it may.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum OperatorRole {
    /// Read and watch.
    Look,
    /// Decide about machines, too: let them in or not, try them again, lock them.
    Approve,
    /// All.
    Administer,
}

/// A person or a pipeline, by name and key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Operator {
    /// SHA-256 of the SPKI of the one key that counts.
    pub key: Digest,
    /// What the operator may do.
    pub role: OperatorRole,
    /// Milliseconds since 1970.
    pub added_ms: u64,
    /// Milliseconds since 1970.
    pub revoked_ms: Option<u64>,
    /// What was made under this name, with this key or an earlier one.
    #[serde(default, skip_serializing_if = "Made::is_empty")]
    pub made: Made,
}

/// What an operator has made or was given that outlives a revocation.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Made {
    /// Tokens of all kinds, for as long as the state has them.
    pub tokens: BTreeSet<TokenId>,
    /// Names of operators that were added.
    pub operators: BTreeSet<String>,
    /// Servers that were approved or promoted.
    pub servers: BTreeSet<u64>,
    /// How many backups were taken.
    pub backups: u64,
    /// For each cluster, when the last certificate for its API ends, in milliseconds since 1970.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub certified_until_ms: BTreeMap<ClusterId, u64>,
}

impl Made {
    pub(crate) fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

/// The name prefix of the operators that stand for root on a voter's host.
pub const OF_HOSTS: &str = "server-";

/// The name of the operator that stands for root on that voter's host.
#[must_use]
pub fn operator_of_host(server: u64) -> String {
    format!("{OF_HOSTS}{server}")
}

impl State {
    /// The role of an operator with this key; `None` if the name or key is unknown or revoked.
    pub fn role_of_operator(&self, name: &str, key: &Digest) -> Option<OperatorRole> {
        let operator = self.operators.get(name).filter(|operator| operator.key == *key)?;
        operator.revoked_ms.is_none().then_some(operator.role)
    }
}
