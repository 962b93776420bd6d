//! State machine commands for certificate renewal.

use serde::{Deserialize, Serialize};

use crate::{
    ClusterId, NodeId, Reason, Refusal, State,
    conflict::NewWork,
    limits,
    message::msg,
    operation::Kind,
    record::{JobKind, Renewal},
    state::Context,
};

/// Requests certificate renewal on all joined control-plane nodes of a cluster, and resets any
/// backoff. The controller then runs the renewals one at a time.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RenewCertificates {
    /// The cluster.
    pub cluster: ClusterId,
    /// Whether to allow certificate renewals for the next hour even if other control-plane nodes
    /// are down or joining. A renewal in progress on a disconnected node is cancelled, and runs
    /// again when that node reconnects.
    pub force: bool,
}

impl RenewCertificates {
    pub(crate) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        if let Some(why) = NewWork::Renewal.refusal(state.cluster(&self.cluster)?, None) {
            return Err(Refusal::invalid("cluster", why));
        }
        let joined = state.control_planes(&self.cluster).filter(|node| node.has_joined());
        let joined: Vec<NodeId> = joined.map(|node| node.id.clone()).collect();
        if joined.is_empty() {
            let problem = msg::no_control_plane_to_renew();
            return Err(Refusal::invalid("cluster", problem));
        }
        let forced_until_ms = if self.force { context.now_ms.saturating_add(limits::JOB_START_TIMEOUT_MS) } else { 0 };
        for id in &joined {
            if let Some(renewal) = state.renewal_mut(id) {
                *renewal = Renewal { requested: true, requested_ms: context.now_ms, forced_until_ms };
            }
            if let Some(node) = state.nodes.get_mut(id).filter(|node| self.force && node.attached.is_none()) {
                let why = msg::disconnected_during_forced_renewal();
                node.withdraw_jobs(|job| job.kind == JobKind::RenewCertificates, why, context.now_ms);
                state.refresh_node(id);
            }
        }
        state.request_operation(Kind::CertificateRenewal, &self.cluster, joined.into_iter().collect());
        let how = self.force.then(msg::even_while_down);
        let text = msg::renewal_requested(&how);
        state.event(false, Reason::JobSubmitted, text, Some(self.cluster.clone()), None);
        state.refresh_cluster(&self.cluster);
        Ok(())
    }
}
