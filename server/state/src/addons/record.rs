//! The record of an add-on. Times are in Unix milliseconds, and 0 means never.

use muster_model::{addon::ObjectId, enums::AddonMode};
use serde::{Deserialize, Serialize};

use crate::{Digest, record::SealedSecret};

/// A set of Kubernetes objects that Muster applies to a cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Addon {
    /// The name, which is unique in the cluster.
    pub name: String,
    /// The current revision.
    pub content: AddonContent,
    /// The phase as last recorded. Read it with [`Cluster::addon_phase`](crate::record::Cluster::addon_phase).
    pub phase: AddonPhase,
    /// The reason why the add-on is not ready. It may contain text from the cluster.
    pub message: String,
    /// When the phase began.
    pub since_ms: u64,
    /// The inputs of the last attempt to apply the add-on.
    pub inputs: AddonInputs,
    /// When a revision was first applied completely.
    pub installed_ms: u64,
    /// When a revision was last applied completely.
    pub applied_ms: u64,
    /// Whether this is a bootstrap add-on that has been ready. Muster no longer changes its objects.
    pub is_handed_over: bool,
    /// Whether the cluster may have a later revision, because Muster's records have been restored. The
    /// leader then compares the objects, and overwrites none.
    pub may_be_outdated: bool,
}

/// One revision of an add-on.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AddonContent {
    /// The namespace of the objects that name none.
    pub namespace: String,
    /// Who maintains the add-on.
    pub mode: AddonMode,
    /// The names of the files, or of the chart.
    pub sources: Vec<String>,
    /// Whether the objects were rendered from a Helm chart.
    pub is_chart: bool,
    /// A keyed hash of the objects, or of the chart, its values and the custom kinds that it renders.
    pub digest: Digest,
    /// The number of objects.
    pub objects: u32,
    /// Whether the objects have a placeholder for the control plane endpoint.
    pub uses_endpoint: bool,
    /// The objects whose Pods determine whether the add-on is ready.
    pub workloads: Vec<ObjectId>,
    /// The objects that kubeadm also writes.
    pub kubeadm_objects: Vec<ObjectId>,
    /// The fully qualified images of all containers.
    pub images: Vec<String>,
    /// The images that run on every node, as the objects name them.
    pub node_images: Vec<String>,
    /// The objects of earlier revisions that a user has agreed to delete. Like `recreate`, it is emptied
    /// once the revision has been applied, because the consent is not for later objects of that name.
    pub prune: Vec<ObjectId>,
    /// The objects that a user has agreed to delete and create again, because immutable fields change.
    pub recreate: Vec<ObjectId>,
    /// The objects, compressed and encrypted. The secret's revision is that of the add-on.
    pub secret: SealedSecret,
}

/// The values outside an add-on whose change makes Muster apply it again.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AddonInputs {
    /// The control plane endpoint. Empty if the add-on has no placeholder for it.
    pub endpoint: String,
    /// When kubeadm may last have replaced kube-proxy and CoreDNS. 0 unless the add-on changes them.
    pub kubeadm_changed_ms: u64,
}

/// The state of an add-on's revision, from worst to best.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, strum::IntoStaticStr)]
pub enum AddonPhase {
    /// The API server has refused an object. The leader retries.
    Failed,
    /// The revision is applied, and a container or a Job has failed since it was last ready.
    Degraded,
    /// The revision has not been applied yet, or waits for a hook.
    Pending,
    /// The revision is applied, and its workloads are rolling out.
    Progressing,
    /// All workloads have rolled out.
    Ready,
}

impl Addon {
    /// Returns the number of the current revision.
    pub const fn revision(&self) -> u64 {
        self.content.secret.revision
    }

    /// Checks whether Muster keeps maintaining the add-on after its installation.
    pub fn is_managed(&self) -> bool {
        self.content.mode == AddonMode::Managed
    }

    pub(super) fn enter(&mut self, phase: AddonPhase, message: String, now_ms: u64) {
        if self.phase != phase {
            self.since_ms = now_ms;
        }
        (self.phase, self.message) = (phase, message);
    }
}
