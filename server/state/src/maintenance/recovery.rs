//! Decides when a control plane that is down is repaired or rebooted. Both need only its agent, and
//! use no disruption budget.

use super::{
    Recovery, SLOW_MS,
    record::{Cycle, MaintenanceRequest, Purpose, Step},
};
use crate::{
    State,
    message::{Message, msg},
    record::{Cluster, JobKind, Node},
};

impl Node {
    /// Returns the static Pods that a joined control plane reports as stopped.
    pub(crate) fn stopped_pods(&self) -> &[String] {
        self.preflight.as_ref().filter(|_| self.has_joined()).map_or(&[], |report| &report.stopped_pods)
    }

    fn reports_down(&self, pod: &str) -> bool {
        self.preflight.iter().flat_map(|it| it.stopped_pods.iter().chain(&it.unready_pods)).any(|it| it == pod)
    }

    /// Checks whether a local change may be why one of this control plane's components is down. A
    /// missing manifest is not reported as drift, so any stopped component counts.
    pub fn may_need_repair(&self, cluster: &Cluster) -> bool {
        // The leader may notice an outage before the agent reports it.
        let is_unready =
            !cluster.is_connected() || self.preflight.as_ref().is_some_and(|report| !report.unready_pods.is_empty());
        self.is_control_plane()
            && self.maintenance.removal.is_none()
            && (!self.stopped_pods().is_empty() || (is_unready && !self.local_changes().is_empty()))
    }
}

impl State {
    /// Checks whether `node` is a control plane of a cluster whose API is down. The agents must confirm
    /// that, because the leader may only be unable to reach it.
    pub(super) fn is_api_down(&self, cluster: &Cluster, node: &Node) -> bool {
        let mut connected = self.joined_control_planes(&cluster.id).filter(|it| it.attached.is_some());
        !cluster.is_connected()
            && node.is_control_plane()
            && node.has_joined()
            && node.attached.is_some()
            && self.exclusive_job(&cluster.id).is_none()
            && connected.all(|it| it.reports_down("kube-apiserver"))
    }

    /// Returns why the control plane `node` must not stop its etcd member for the reboot `request`.
    pub fn why_etcd_must_run(&self, cluster: &Cluster, node: &Node, request: &MaintenanceRequest) -> Option<Message> {
        let is_stopped = node.stopped_pods().iter().any(|pod| pod == "etcd");
        if is_stopped || cluster.spec.has_external_etcd() || request.drain.force == Some(true) {
            return None;
        }
        let members = cluster.etcd.as_ref().filter(|view| view.is_current()).map_or(&[][..], |view| &view.members);
        let own = self.member_of(node).map(|own| &own.member.id);
        let is_safe = members.iter().filter(|it| it.is_voter()).count() >= 3
            && members.iter().all(|it| it.counts_towards_quorum() || Some(&it.member.id) == own);
        (!is_safe).then(msg::reboot_needs_quorum)
    }

    /// Returns the repair or reboot that `node` needs, and whether it must wait.
    pub(super) fn recovery(&self, cluster: &Cluster, node: &Node, now_ms: u64) -> Option<(Recovery, bool)> {
        let own = &node.maintenance;
        let is_hindered = |kind| self.blocker(node, kind, true).is_some();
        let request =
            own.request.as_ref().filter(|it| it.skips_drain && own.cycle.as_ref().is_none_or(Cycle::yields_to_reboot));
        if let Some(request) = request.filter(|_| self.is_api_down(cluster, node)) {
            let must_wait = is_hindered(JobKind::Reboot) || self.why_etcd_must_run(cluster, node, request).is_some();
            return Some((Recovery::Reboot, must_wait));
        }
        let rollout = cluster.maintenance.running().filter(|rollout| rollout.options.overwrite_drift)?;
        // For a few seconds after a restart, reports still show its downtime.
        let is_settled = now_ms.saturating_sub(cluster.maintenance.gate.restarted_ms) >= SLOW_MS
            || self.control_planes(&cluster.id).any(|it| it.has_done(rollout, JobKind::RepairControlPlane));
        let is_due = node.may_need_repair(cluster) && !node.has_done(rollout, JobKind::RepairControlPlane);
        is_due.then(|| (Recovery::Repair, !is_settled || is_hindered(JobKind::RepairControlPlane)))
    }
}

impl Cycle {
    /// Checks whether a reboot without a drain may replace this operation.
    pub(super) fn yields_to_reboot(&self) -> bool {
        self.purpose == Purpose::Reboot || self.step == Step::Held || self.is_ending()
    }
}
