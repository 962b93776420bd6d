//! Starts and ends safety pauses.

use crate::{
    Change, ClusterId, NodeId, Reason, State,
    clusters::pause::{CLOCK_TOLERANCE_MS, PauseReason},
    facts::Preflight,
    message::msg,
    record::{Node, Origin, Restore, RestoreStage},
};

impl State {
    /// Starts a safety pause. Does nothing if the cluster already has one for this reason.
    pub(crate) fn pause(&mut self, id: &ClusterId, reason: PauseReason) {
        if self.clusters.get_mut(id).is_some_and(|cluster| cluster.maintenance.safety_pauses.insert(reason)) {
            let text = msg::detail(&reason.effect(), &reason.cause());
            self.event(true, Reason::MaintenancePaused, text, Some(id.clone()), None);
            self.refresh_cluster(id);
        }
    }

    /// Ends a safety pause because its cause is gone.
    pub(crate) fn end_pause(&mut self, id: &ClusterId, reason: PauseReason) {
        if self.clusters.get_mut(id).is_some_and(|cluster| cluster.maintenance.safety_pauses.remove(&reason)) {
            let text = msg::pause_ended(&reason);
            self.event(false, Reason::MaintenanceResumed, text, Some(id.clone()), None);
            self.record_maintenance_progress(id);
            self.refresh_cluster(id);
        }
    }

    /// Pauses all clusters after Muster's state was restored from a backup or reverted to an older
    /// copy. Also cancels unfinished jobs and pending user requests, because they may be based on
    /// outdated records.
    pub(crate) fn pause_outdated(&mut self, reason: PauseReason) {
        self.hold_maintenance();
        for node in self.nodes.values_mut().filter(|node| node.open_jobs().next().is_some()) {
            node.withdraw_jobs(|_| true, reason.cause(), self.now_ms);
            self.changes.push(Change::Node(node.id.clone()));
        }
        for id in self.clusters.keys().cloned().collect::<Vec<_>>() {
            self.abort_operations(&id, &reason.cause());
            for renewal in self.clusters.get_mut(&id).into_iter().flat_map(|cluster| cluster.renewals.values_mut()) {
                (renewal.requested, renewal.forced_until_ms) = (false, 0);
            }
            if let Some(cluster) = self.clusters.get_mut(&id) {
                cluster.etcd_data.forget_cluster_id();
                cluster.distrust_addons(self.now_ms);
            }
            // The restore may have finished since, and its next stage would stop a live cluster.
            if self.clusters.get(&id).and_then(|it| it.restore.as_ref()).is_some_and(Restore::is_running) {
                self.enter_restore_stage(&id, RestoreStage::Aborted, reason.cause());
            }
            self.pause(&id, reason);
            self.pause_init(&id);
            self.touch_cluster(&id);
        }
    }

    /// Blocks `kubeadm init` with a safety pause, if the cluster is not initialised yet.
    pub(crate) fn pause_init(&mut self, id: &ClusterId) {
        if self.clusters.get(id).is_some_and(|cluster| !cluster.initialised && cluster.origin == Origin::Created) {
            self.pause(id, PauseReason::MayExist);
        }
    }

    /// Pauses a node's cluster if the node's new preflight report shows a clock mismatch, or that
    /// `kubeadm init` may already have run. `before` is the node's previous report.
    pub(crate) fn pause_on_report(&mut self, id: &NodeId, before: Option<&Preflight>) {
        let Some(node) = self.nodes.get(id) else { return };
        let (Some(place), Some(report)) = (node.placement(), &node.preflight) else { return };
        let cluster = place.cluster.clone();
        // Only a change in the offset counts, so that a user's resume is not undone.
        let offset_ms = before.map_or(0, |before| before.clock_offset_ms);
        let has_jumped = node.is_control_plane() && offset_ms.abs_diff(report.clock_offset_ms) > CLOCK_TOLERANCE_MS;
        if report.joined && node.steps.is_empty() {
            self.pause_init(&cluster);
        }
        if has_jumped && self.clocks_agree(&cluster) == Some(false) {
            self.pause(&cluster, PauseReason::ClockMismatch);
        }
    }

    /// Resumes a cluster that was paused for a clock mismatch, if the clocks agree again. Does
    /// nothing unless `id` is a control-plane node.
    pub(crate) fn end_clock_mismatch(&mut self, id: &NodeId) {
        let place = self.nodes.get(id).filter(|node| node.is_control_plane()).and_then(Node::placement);
        if let Some(cluster) = place.map(|place| place.cluster.clone())
            && self.clocks_agree(&cluster) == Some(true)
        {
            self.end_pause(&cluster, PauseReason::ClockMismatch);
        }
    }

    /// Checks whether at least half of the connected control-plane nodes have the same time as the
    /// Muster servers, within a tolerance. Returns `None` if no such node is connected.
    fn clocks_agree(&self, cluster: &ClusterId) -> Option<bool> {
        let reports =
            self.joined_control_planes(cluster).filter(|node| node.attached.is_some()).flat_map(|node| &node.preflight);
        let (agree, differ): (Vec<_>, Vec<_>) =
            reports.partition(|report| report.clock_offset_ms.unsigned_abs() <= CLOCK_TOLERANCE_MS);
        (agree.len() + differ.len() > 0).then_some(agree.len() >= differ.len())
    }

    /// Marks a cluster as initialised because Muster has adopted one of its running control-plane
    /// nodes, which shows that `kubeadm init` has already run.
    pub(crate) fn note_adopted(&mut self, id: &ClusterId) {
        let Some(cluster) = self.clusters.get_mut(id).filter(|cluster| !cluster.initialised) else { return };
        cluster.initialised = true;
        // The unrecorded `kubeadm init` has created this token, with an unknown expiry.
        cluster.first_token.clone().iter().for_each(|token| self.revoke_bootstrap_token(token));
        self.event(false, Reason::ClusterInitialised, msg::control_plane_adopted(), Some(id.clone()), None);
        self.end_pause(id, PauseReason::MayExist);
        self.refresh_cluster(id);
    }
}
