//! Kubernetes objects that Muster applies to a cluster.

use serde::{Deserialize, Serialize};

use crate::record::{Cluster, SealedSecret};

/// A cluster's manifests and the result of applying them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Manifests {
    /// The names of the files, in order. Empty once a user has removed the manifests.
    pub files: Vec<String>,
    /// The number of objects in the files.
    pub objects: u32,
    /// The images that the objects run on every node.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub images: Vec<String>,
    /// The Kubernetes objects from the manifest files, compressed and encrypted. The secret's
    /// revision increases each time the manifests change.
    pub secret: SealedSecret,
    /// The result of applying this revision.
    pub outcome: ManifestsOutcome,
    /// When the manifests were stored, applied or first rejected, in Unix milliseconds.
    pub since_ms: u64,
}

/// The result of applying one revision of a cluster's manifests.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ManifestsOutcome {
    /// Muster has not tried to apply the manifests yet.
    Waiting,
    /// The API server has accepted every object. The manifests are not applied again.
    Applied,
    /// Applying the manifests failed with this error, and will be retried.
    Failed(String),
}

impl Cluster {
    /// Returns the cluster's manifests, if it has any.
    pub fn manifests(&self) -> Option<&Manifests> {
        self.manifests.as_ref().filter(|manifests| !manifests.files.is_empty())
    }

    /// Returns the revision of the cluster's manifests, if it has not been applied yet.
    pub fn manifests_due(&self) -> Option<u64> {
        let due = self.manifests().filter(|manifests| manifests.outcome != ManifestsOutcome::Applied);
        due.map(|manifests| manifests.secret.revision)
    }
}
