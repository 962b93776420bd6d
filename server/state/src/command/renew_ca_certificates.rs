use serde::{Deserialize, Serialize};

use crate::{
    ClusterId, Reason, Refusal, State,
    message::msg,
    record::{CaCertificate, JobState},
    state::Context,
};

/// Replaces a cluster's CA certificates with new ones for the same keys, before any machine has
/// received them. This is needed if they were dated by a wrong clock, or were unused for years.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RenewCaCertificates {
    /// The cluster.
    pub cluster: ClusterId,
    /// The new certificates for all of the cluster's CAs.
    pub certificates: Vec<CaCertificate>,
}

impl RenewCaCertificates {
    pub(super) fn apply(self, state: &mut State, _: Context) -> Result<(), Refusal> {
        let Self { cluster: id, certificates } = self;
        let runs = state.nodes_of(&id).any(|node| node.steps.iter().any(|step| step.state == JobState::Running));
        let cluster = state.clusters.get_mut(&id).ok_or_else(|| Refusal::not_found("cluster", &id))?;
        if cluster.initialised || runs {
            return Err(Refusal::invalid("cluster", msg::cas_already_distributed()));
        }
        let keys = |of: &[CaCertificate]| of.iter().map(|one| (one.name.clone(), one.pins.clone())).collect::<Vec<_>>();
        if keys(&certificates) != keys(&cluster.certificates) {
            return Err(Refusal::invalid("certificates", msg::ca_keys_mismatch()));
        }
        cluster.certificates = certificates;
        let message = msg::cluster_cas_renewed(&cluster.spec.name);
        state.event(false, Reason::CaCertificatesRenewed, message, Some(id.clone()), None);
        state.touch_cluster(&id);
        Ok(())
    }
}
