//! Decides with which overrides of the disruption policy certificates are renewed, and what blocks that.

use muster_model::{JobArgument, certificates::BACKDATED_MS};

use super::kubelet::KIND;
use crate::{
    Blocker, PauseReason, State,
    disruption::Override,
    maintenance::policy::TaskNeed,
    message::msg,
    nodes::control_planes::why_unable,
    record::{Cluster, JobKind, Node},
};

impl State {
    /// Returns the overrides of the disruption policy for the renewal of this node's certificates.
    pub(crate) fn renewal_overrides(&self, node: &Node, now_ms: u64) -> Vec<Override> {
        let cluster = node.placement().and_then(|place| self.clusters.get(&place.cluster));
        // The pause holds if the clock may be why the certificates seem to have expired.
        let is_clock_suspect = cluster.is_some_and(|it| it.is_paused_for(PauseReason::ClockMismatch));
        let expired = if is_clock_suspect { Override::Repair } else { Override::Expired };
        let renewal = self.renewal(node);
        let all = [
            node.has_due_certificates(self.wall_ms(now_ms)).then_some(Override::Expiring),
            self.has_expired(node, now_ms).then_some(expired),
            renewal.is_some_and(|it| it.requested).then_some(Override::Now),
            renewal.is_some_and(|it| now_ms < it.forced_until_ms).then_some(Override::Forced),
        ];
        all.into_iter().flatten().collect()
    }

    /// Returns what currently blocks a control-plane node's certificate renewal, if anything.
    pub fn renewal_blocker(&self, node: &Node, now_ms: u64) -> Option<Blocker> {
        self.renewal_blocker_with(node, &self.renewal_overrides(node, now_ms), now_ms)
    }

    pub(crate) fn renewal_blocker_with(&self, node: &Node, overrides: &[Override], now_ms: u64) -> Option<Blocker> {
        let (kind, unable) = (JobKind::RenewCertificates, |why| Blocker::Unable(node.label(), why));
        let place = node.placement().filter(|_| node.is_control_plane());
        let Some(cluster) = place.and_then(|place| self.clusters.get(&place.cluster)) else {
            return Some(unable(msg::not_a_control_plane()));
        };
        let blocker = self.job_blocker(node, kind, overrides, now_ms);
        if matches!(blocker, Some(Blocker::Paused(_))) {
            return blocker;
        }
        // The job would start the static Pods that a removal has stopped. But a removal that has yet to
        // stop them may need this etcd member for the quorum.
        let is_leaving = node.maintenance.removal.as_ref().is_some_and(|removal| removal.is_final)
            && (node.has_left() || !self.has_expired(node, now_ms));
        let own = why_unable(node, kind).or_else(|| is_leaving.then(msg::node_is_being_removed));
        let is_urgent = self.has_expired(node, now_ms) || overrides.contains(&Override::Forced);
        // Unlike an upgrade, a configuration change renews no certificates, so it must not delay them.
        let is_upgraded = cluster.maintenance.running().is_some_and(|rollout| rollout.release().is_some())
            && cluster.maintenance.changes_control_planes();
        let offset_ms = node.preflight.as_ref().map_or(0, |report| report.clock_offset_ms);
        let is_ahead = u64::try_from(offset_ms).is_ok_and(|ahead_ms| ahead_ms >= BACKDATED_MS);
        let delay = is_upgraded.then(msg::upgrade_renews_certificates).or_else(|| is_ahead.then(msg::clock_ahead));
        own.map(unable).or(blocker).or_else(|| delay.filter(|_| !is_urgent).map(unable))
    }

    /// Returns the need for the renewal of a control plane's certificates, if nothing blocks it.
    pub(crate) fn renewal_need<'a>(&self, node: &'a Node, now_ms: u64) -> Option<TaskNeed<'a>> {
        let is_due = node.is_control_plane() && self.needs_renewal(node, now_ms);
        (is_due && self.renewal_blocker(node, now_ms).is_none()).then(|| TaskNeed {
            overrides: self.renewal_overrides(node, now_ms),
            previous: self.failed_renewal(node),
            ..TaskNeed::default()
        })
    }

    /// Returns the need for the job that replaces the certificate of the node's kubelet.
    pub(crate) fn kubelet_repair_need<'a>(&self, cluster: &Cluster, node: &'a Node) -> Option<TaskNeed<'a>> {
        // A repair that fails after writing the certificate ends the finding, but has not restarted the kubelet.
        let is_needed = self.lacks_kubelet_certificate(node) || node.failed_job(KIND).is_some();
        (is_needed && self.why_kubelet_is_not_repaired(node).is_none()).then(|| TaskNeed {
            argument: JobArgument::Text(cluster.endpoint().to_owned()),
            previous: node.jobs.iter().rfind(|job| job.kind == KIND),
            ..TaskNeed::default()
        })
    }
}
