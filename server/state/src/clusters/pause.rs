//! Safety pauses: while a cluster's records or the clock may be wrong, Muster starts no reboot,
//! renewal, upgrade, drift correction or `kubeadm init` in that cluster
//! (docs/clusters/drain-reboot.md).
//!
//! Joins, CSR approval and etcd snapshots continue, because they do not disrupt running workloads.

use serde::{Deserialize, Serialize};

use crate::{
    NodeId, Refusal, State,
    facts::Preflight,
    message::{Message, msg},
    record::{Cluster, JobKind, Node},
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
}
