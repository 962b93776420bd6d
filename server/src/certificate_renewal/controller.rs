//! Plans the next renewal of a control-plane node's certificates.

use muster_cluster::certificates::CertificateKind;
use muster_state::{
    command::SubmitJob,
    record::{Cluster, JobKind, Node},
};

use crate::controller::plan::{PlanInput, PlannedAction};

/// Plans a renewal for the eligible control-plane node whose certificates expire first.
pub(crate) fn plan(view: PlanInput<'_>, cluster: &Cluster) -> Option<PlannedAction> {
    let PlanInput { state, now_ms, .. } = view;
    let may_begin = |node: &&Node| {
        state.needs_renewal(node, now_ms)
            && !state.is_renewal_paused(node, now_ms)
            && (view.is_attached)(node)
            && state.renewal(node).is_none_or(|renewal| renewal.retry_at_ms <= now_ms)
            && state.renewal_blocker(node, now_ms).is_none()
            && (state.has_expired(node, now_ms) || !state.is_evicting(cluster, now_ms))
    };
    let ends_ms = |node: &&Node| node.first_to_expire(CertificateKind::Renewable).map(|first| first.ends_ms);
    let node = state.control_planes(&cluster.id).filter(may_begin).min_by_key(ends_ms)?.id.clone();
    let kind = JobKind::RenewCertificates;
    Some(PlannedAction::propose(SubmitJob { node, kind, argument: String::new(), after: None, by_administrator: true }))
}
