//! Decides whether a control plane that is down may be repaired or rebooted. Both need only its agent, and
//! use no disruption budget.

use muster_model::configuration::difference::Component;

use super::record::{Cycle, MaintenanceRequest, Purpose, Rollout, Step};
use crate::{
    State,
    conflict::NewWork,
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
            && NewWork::NodeUpdate.may_start(cluster, Some(self))
            && (!self.stopped_pods().is_empty()
                || (is_unready && self.local_changes().iter().any(|it| it.component != Component::Host)))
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

    /// Checks whether `node` is a control plane that can be rebooted only without a drain: the API is down,
    /// or serves other data than before.
    pub(super) fn cannot_be_drained(&self, cluster: &Cluster, node: &Node) -> bool {
        let is_able = node.is_control_plane() && node.has_joined() && node.attached.is_some();
        (is_able && !NewWork::NodeSync.may_start(cluster, None)) || self.is_api_down(cluster, node)
    }

    /// Returns why the control plane `node` must not stop its etcd member for the reboot `request`.
    pub fn why_etcd_must_run(&self, cluster: &Cluster, node: &Node, request: &MaintenanceRequest) -> Option<Message> {
        let is_stopped = node.stopped_pods().iter().any(|pod| pod == "etcd");
        if is_stopped || !self.may_run_etcd(cluster, node) || request.allows_quorum_loss {
            return None;
        }
        let members = cluster.etcd.as_ref().filter(|view| view.is_current()).map_or(&[][..], |view| &view.members);
        let own = self.member_of(node).map(|own| &own.member.id);
        let is_safe = members.iter().filter(|it| it.is_voter()).count() >= 3
            && members.iter().all(|it| it.counts_towards_quorum() || Some(&it.member.id) == own);
        (!is_safe).then(msg::reboot_needs_quorum)
    }

    /// Returns the request to reboot `node` without a drain, for as long as no drain is possible.
    pub fn undrained_reboot_request<'a>(&self, cluster: &Cluster, node: &'a Node) -> Option<&'a MaintenanceRequest> {
        let own = &node.maintenance;
        let request = own.request.as_ref().filter(|it| it.skips_drain)?;
        (own.cycle.as_ref().is_none_or(Cycle::yields_to_reboot) && self.cannot_be_drained(cluster, node))
            .then_some(request)
    }
}

impl Cluster {
    /// Checks whether the running rollout discards local changes, and has yet to repair `node`.
    pub fn is_repair_due(&self, rollout: &Rollout, node: &Node) -> bool {
        rollout.options.overwrite_drift
            && node.may_need_repair(self)
            && !node.has_done(rollout, JobKind::RepairControlPlane)
    }
}

impl Cycle {
    /// Checks whether a reboot without a drain may replace this operation.
    pub(super) fn yields_to_reboot(&self) -> bool {
        self.purpose == Purpose::Reboot || self.step == Step::Held || self.is_ending()
    }
}
