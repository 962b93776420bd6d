use serde::{Deserialize, Serialize};

use crate::{
    ClusterId, Reason, Refusal, State, limits,
    message::msg,
    record::{Manifests, ManifestsOutcome, SealedSecret},
    state::Context,
};

/// Replaces a cluster's manifests. They are applied once the cluster is up.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SetManifests {
    /// The cluster.
    pub cluster: ClusterId,
    /// The names of the manifest files. If empty, nothing is applied any more.
    pub files: Vec<String>,
    /// The number of objects in the files.
    pub objects: u32,
    /// The sealed objects, with the next revision.
    pub secret: SealedSecret,
}

impl SetManifests {
    pub(super) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        let Self { cluster: id, files, objects, secret } = self;
        let cluster = state.cluster(&id)?;
        let now = cluster.manifests.as_ref().map_or(0, |manifests| manifests.secret.revision);
        if secret.revision != now + 1 {
            let name = cluster.spec.name.clone();
            return Err(Refusal::Changed { kind: msg::kind_manifests(), name, now });
        }
        state.check_sealed([&secret])?;
        if files.len() > limits::MANIFEST_FILES_MAX || files.iter().any(|name| name.len() > limits::CLAIM_MAX) {
            return Err(Refusal::invalid("spec.manifests", msg::manifests_too_large()));
        }
        let text = msg::manifests_changed(&objects, &files.len());
        let manifests =
            Manifests { files, objects, secret, outcome: ManifestsOutcome::Waiting, since_ms: context.now_ms };
        if let Some(cluster) = state.clusters.get_mut(&id) {
            cluster.manifests = Some(manifests);
        }
        state.event(false, Reason::ClusterConfigured, text, Some(id.clone()), None);
        state.touch_cluster(&id);
        Ok(())
    }
}
