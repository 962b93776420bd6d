use serde::{Deserialize, Serialize};

use crate::{
    ClusterId, NodeId, Reason, Refusal, State, limits,
    record::{JobKind, Renewal},
    state::Context,
};

/// Requests certificate renewal on all joined control planes of a cluster, and resets any backoff.
/// The controller then runs the renewals one at a time.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RenewCertificates {
    /// The cluster.
    pub cluster: ClusterId,
    /// Whether to proceed for the next hour even if other control planes are down or joining. The
    /// renewal of a control plane that disconnected part-way is cancelled, and repeated when it
    /// reconnects.
    pub force: bool,
}

impl RenewCertificates {
    pub(super) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        state.cluster(&self.cluster)?;
        let joined = state.control_planes(&self.cluster).filter(|node| node.has_joined());
        let joined: Vec<NodeId> = joined.map(|node| node.id.clone()).collect();
        if joined.is_empty() {
            let problem = "has no control plane that was joined by Muster; on other control planes, run `kubeadm certs renew \
                 all`";
            return Err(Refusal::invalid("cluster", problem));
        }
        let forced_until_ms = if self.force { context.now_ms.saturating_add(limits::JOB_START_TIMEOUT_MS) } else { 0 };
        for id in &joined {
            if let Some(renewal) = state.renewal_mut(id) {
                *renewal = Renewal { requested: true, forced_until_ms, ..Renewal::default() };
            }
            if let Some(node) = state.nodes.get_mut(id).filter(|node| self.force && node.attached.is_none()) {
                let why = "the machine was disconnected when a user forced the renewal of the others";
                node.withdraw_jobs(|job| job.kind == JobKind::RenewCertificates, why, context.now_ms);
                state.refresh_node(id);
            }
        }
        let how = if self.force { ", even while some are down" } else { "" };
        let text = format!("a user requested certificate renewal on all control planes{how}");
        state.event(false, Reason::JobOrdered, text, Some(self.cluster.clone()), None);
        state.refresh_cluster(&self.cluster);
        Ok(())
    }
}
