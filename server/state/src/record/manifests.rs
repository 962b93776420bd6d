//! Kubernetes objects that Muster applies to a cluster.

use serde::{Deserialize, Serialize};

use super::{Cluster, SealedSecret};

/// A cluster's manifests, and what became of them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Manifests {
    /// Names of the files, in their order. Empty once an operator has taken them away.
    pub files: Vec<String>,
    /// How many objects they hold.
    pub objects: u32,
    /// The objects, compressed and sealed. Its revision grows with each change.
    pub secret: SealedSecret,
    /// What became of this revision.
    pub outcome: ManifestsOutcome,
    /// When they were stored, applied, or first refused, in milliseconds since 1970.
    pub since_ms: u64,
}

/// What became of one revision of a cluster's manifests.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ManifestsOutcome {
    /// Not tried yet.
    Waiting,
    /// The API server has taken every object. They are not applied again.
    Applied,
    /// The last try failed, for this reason. They are tried again.
    Failed(String),
}

impl Cluster {
    /// Its manifests, if it has any.
    pub fn manifests(&self) -> Option<&Manifests> {
        self.manifests.as_ref().filter(|manifests| !manifests.files.is_empty())
    }

    /// The revision of its manifests, while that has not been applied.
    pub fn manifests_due(&self) -> Option<u64> {
        let due = self.manifests().filter(|manifests| manifests.outcome != ManifestsOutcome::Applied);
        due.map(|manifests| manifests.secret.revision)
    }
}
