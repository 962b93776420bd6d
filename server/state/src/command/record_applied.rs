use std::mem::discriminant;

use serde::{Deserialize, Serialize};

use crate::{
    ClusterId, Reason, Refusal, State, limits,
    message::msg,
    record::ManifestsOutcome,
    state::{Change, Context},
};

/// Records that a server has applied objects to a cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RecordApplied {
    /// The cluster.
    pub cluster: ClusterId,
    /// The set of objects that was applied.
    pub applied: Applied,
}

/// The sets of objects that servers apply.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub enum Applied {
    /// The RBAC objects for the leader and for joining nodes.
    Rbac,
    /// The role bindings for the groups in users' certificates.
    UserBindings,
    /// One revision of the cluster's manifests.
    Manifests {
        /// The revision. Any revision other than the pending one is ignored.
        revision: u64,
        /// The error if the manifests could not be applied, or `None` on success.
        problem: Option<String>,
    },
}

impl RecordApplied {
    pub(super) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        let id = self.cluster;
        let cluster = state.clusters.get_mut(&id).ok_or_else(|| Refusal::not_found("cluster", &id))?;
        state.changes.push(Change::Cluster(id.clone()));
        match self.applied {
            Applied::Rbac => {
                let again = std::mem::replace(&mut cluster.rbac_installed, true).then(msg::again);
                let text = msg::rbac_applied(&again);
                state.event(false, Reason::RbacInstalled, text, Some(id), None);
            }
            Applied::UserBindings => cluster.users_bound = true,
            Applied::Manifests { revision, problem } if cluster.manifests_due() == Some(revision) => {
                let outcome =
                    problem.map_or(ManifestsOutcome::Applied, |why| ManifestsOutcome::Failed(limits::clip(&why)));
                if let Some(manifests) = cluster.manifests.as_mut().filter(|manifests| manifests.outcome != outcome) {
                    // The error may differ between attempts. Keep the time of the first failure.
                    if discriminant(&manifests.outcome) != discriminant(&outcome) {
                        manifests.since_ms = context.now_ms;
                    }
                    manifests.outcome = outcome;
                    // The advice for a node without a network plugin depends on the outcome.
                    state.touch_cluster(&id);
                }
            }
            Applied::Manifests { .. } => {}
        }
        Ok(())
    }
}
