//! Safety pauses: while a cluster's records or the clock may be wrong, Muster starts no reboot,
//! renewal, upgrade, drift correction or `kubeadm init` in that cluster
//! (docs/clusters/drain-reboot.md).
//!
//! Joins, CSR approval and etcd snapshots continue, because they do not disrupt running workloads.

use serde::{Deserialize, Serialize};

use crate::{
    Change, ClusterId, NodeId, Reason, Refusal, State,
    facts::Preflight,
    message::{Message, msg},
    record::{Cluster, JobKind, Node, Origin, Restore, RestoreStage},
};

/// Clocks that differ by less than this many milliseconds count as equal. Certificates are
/// backdated by the same amount.
pub const CLOCK_TOLERANCE_MS: u64 = muster_model::certificates::BACKDATED_MS;

/// The reason why Muster has paused a cluster automatically. `muster cluster resume` ends any such
/// pause, except [`Self::Restoring`] and [`Self::DataChanged`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, strum::Display)]
pub enum PauseReason {
    /// The cluster is being restored from an etcd snapshot. Only the restore ends this pause.
    Restoring,
    /// `kubeadm init` may already have run, although Muster has no record of it. The cluster stays
    /// paused until a control-plane node is adopted or reports a successful init.
    MayExist,
    /// Muster's replicated state has reverted to an older copy, so the cluster's records may be
    /// outdated.
    RolledBack,
    /// The cluster's records were restored from a backup. The pause ends when a user applies the
    /// cluster file.
    Restored,
    /// The clocks of most connected control-plane nodes differ from the Muster servers' clock. The
    /// cluster stays paused until the clocks agree.
    ClockMismatch,
    /// The servers' clock is behind the latest timestamp in the replicated state. The pause ends
    /// when the clock has caught up.
    ClockMovedBackwards,
    /// The cluster's etcd holds other or older data than before. This pause also blocks joins and
    /// urgent requests. It ends with a restore, or when a user accepts the data.
    DataChanged,
}

impl PauseReason {
    /// Returns a short message that tells the user why the cluster is paused.
    pub fn cause(self) -> Message {
        match self {
            Self::Restoring => msg::cluster_is_restored(),
            Self::MayExist => msg::pause_cluster_may_exist(),
            Self::RolledBack => msg::pause_rolled_back(),
            Self::Restored => msg::pause_restored(),
            Self::ClockMismatch => msg::pause_clock_mismatch(),
            Self::ClockMovedBackwards => msg::pause_clock_moved_backwards(),
            Self::DataChanged => msg::pause_data_changed(),
        }
    }

    /// Returns a message that tells the user which operations the pause blocks.
    pub fn effect(self) -> Message {
        match self {
            Self::MayExist => msg::init_paused(),
            Self::DataChanged => msg::only_restore_runs(),
            Self::Restoring | Self::RolledBack | Self::Restored | Self::ClockMismatch | Self::ClockMovedBackwards => {
                msg::disruptions_paused()
            }
        }
    }
}

impl Cluster {
    /// Returns the most important reason for which Muster has paused the cluster, if any.
    pub fn safety_pause(&self) -> Option<PauseReason> {
        self.maintenance.safety_pauses.first().copied()
    }

    /// Checks whether the cluster is paused for this reason.
    pub fn is_paused_for(&self, reason: PauseReason) -> bool {
        self.maintenance.safety_pauses.contains(&reason)
    }

    /// Checks whether the cluster's spec and add-ons may be older than what a user last applied.
    /// If so, Muster also delays pending changes to labels, taints and add-ons.
    pub fn may_be_outdated(&self) -> bool {
        self.is_paused_for(PauseReason::Restored) || self.is_paused_for(PauseReason::RolledBack)
    }
}

impl State {
    /// Converts a timestamp of the replicated state to wall-clock time, both in Unix milliseconds.
    /// The two differ after a clock that was ahead is corrected, because state timestamps never
    /// decrease. Use the result for certificate dates and maintenance windows.
    pub const fn wall_ms(&self, state_ms: u64) -> u64 {
        state_ms.saturating_sub(self.clock_lead_ms)
    }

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

    /// Rejects the command if any machine shows signs that the cluster already exists, such as a
    /// kube-apiserver manifest. Called before `kubeadm init` is unblocked.
    pub(crate) fn check_no_member(&self, cluster: &Cluster) -> Result<(), Refusal> {
        let runs_api = |report: &Preflight| report.leftovers.iter().any(|path| path.ends_with("/kube-apiserver.yaml"));
        let is_member = |node: &&Node| {
            node.steps.iter().any(|step| step.kind == JobKind::Adopt)
                || node.preflight.as_ref().is_some_and(|it| it.joined || (node.is_control_plane() && runs_api(it)))
        };
        let is_forgotten = |node: &&Node| {
            let was = NodeId::from(node.facts.was_node.as_str());
            !node.facts.was_node.is_empty() && !self.nodes.contains_key(&was) && !self.removed_nodes.contains_key(&was)
        };
        let problem = if let Some(node) = self.nodes_of(&cluster.id).find(is_member) {
            msg::node_reports_membership(&node.label())
        } else if let Some(node) = self.pending_machines().find(is_forgotten) {
            msg::unknown_former_node(&node.id)
        } else {
            return Ok(());
        };
        let fix = msg::advice_to_adopt();
        Err(Refusal::invalid("cluster", msg::cluster_may_exist(&problem, &fix)))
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
