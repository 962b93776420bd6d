//! Schedules drift checks and records their results. The settings that Muster manages are checked
//! once a day, and whenever a machine reports a new version. See docs/concepts/drift-correction.md.

pub(crate) mod commands;
pub mod record;

use muster_model::drift::{CA_LOST, ClusterSettings};

use crate::{
    Change, ClusterId, NodeId, NodeName, Reason, State,
    conflict::NewWork,
    facts::Preflight,
    limits,
    maintenance::tasks::TaskNeed,
    message::{Message, msg},
    record::{Cluster, Job, JobKind, Node, Origin, Relabel},
};

const MINUTE_MS: u64 = 60_000;
const HOUR_MS: u64 = 60 * MINUTE_MS;
const DAY_MS: u64 = 24 * HOUR_MS;

impl State {
    /// Returns the cluster settings that the leader must check for drift through the Kubernetes
    /// API, or `None` if no check is due.
    pub fn settings_due(&self, cluster: &Cluster, now_ms: u64) -> Option<ClusterSettings> {
        let times = cluster.drift.settings;
        let is_old = now_ms.saturating_sub(times.checked_ms.max(cluster.created_ms)) >= DAY_MS;
        if !NewWork::DriftCorrection.may_start(cluster, None) {
            return None;
        }
        if !(times.is_outdated() || is_old) {
            return None;
        }
        Some(ClusterSettings {
            no_approvals: cluster.needs_muster_for_renewals(),
            closed: cluster.spec.has_closed_cluster_info(),
            excluded: if cluster.origin == Origin::Created { cluster.spec.excluded() } else { Vec::new() },
            upgraded: cluster.drift.upgraded_ms > times.checked_ms,
        })
    }

    /// Returns the next batch of Nodes whose labels and taints are due for a drift check, if any.
    /// Call [`State::relabel_due`] first, because changes to a pool take precedence.
    pub fn labels_due(&self, cluster: &Cluster, now_ms: u64) -> Option<Relabel> {
        if !NewWork::DriftCorrection.may_start(cluster, None) {
            return None;
        }
        let is_due = |node: &&Node| {
            let last_ms = node.drift.labels_ms.max(node.created_ms);
            let changed_ms = cluster.drift.settings.changed_ms.max(node.drift.settings.changed_ms);
            let is_due = changed_ms > last_ms || now_ms.saturating_sub(last_ms) >= DAY_MS;
            is_due && node.has_joined()
        };
        let due = || self.nodes_of(&cluster.id).filter(is_due);
        let relabel = due().find_map(|node| node.labelling.restoring())?;
        let alike = due().filter(|node| node.labelling == relabel.to).filter_map(Node::placement);
        let nodes = alike.map(|place| place.name.clone()).take(limits::RELABELLED_MAX).collect();
        Some(Relabel { nodes, ..relabel })
    }

    /// Returns the need for the job that restores a CA which kubeadm has dropped from a control plane's kubeconfigs.
    pub(crate) fn ca_repair_need<'a>(cluster: &Cluster, node: &'a Node) -> Option<TaskNeed<'a>> {
        (node.needs_ca_repair() && NewWork::CaRepair.may_start(cluster, Some(node)))
            .then(|| TaskNeed { previous: node.failed_job(JobKind::ReconcileControlPlane), ..TaskNeed::default() })
    }

    /// Schedules drift checks if a joined node's new preflight report shows a change, such as a new
    /// Kubernetes version.
    pub(crate) fn note_report(&mut self, id: &NodeId, new: &Preflight) {
        let now_ms = self.now_ms;
        let Some(node) = self.nodes.get_mut(id) else { return };
        // This includes the last steps of a join, because an agent does not repeat an unchanged report.
        if lacks_ca(new) {
            node.drift.settings.changed_ms = now_ms;
        }
        let Some(old) = node.preflight.as_ref().filter(|_| node.has_joined()) else { return };
        // An API server's version is first reported after the join, which has applied all settings.
        let is_upgraded = old.api_server_version != new.api_server_version && !old.api_server_version.is_empty();
        let has_changed = is_upgraded
            || new.upgraded_ms > old.upgraded_ms
            || old.kubelet_version != new.kubelet_version
            || old.kubeadm_version != new.kubeadm_version;
        if has_changed {
            node.drift.settings.changed_ms = now_ms;
        }
        // A worker's report triggers checks only for that worker.
        let place = node.placement().filter(|_| has_changed && node.is_control_plane());
        if let Some(cluster) = place.and_then(|place| self.clusters.get_mut(&place.cluster)) {
            cluster.drift.settings.changed_ms = now_ms;
            if is_upgraded {
                cluster.drift.upgraded_ms = now_ms;
            }
            self.changes.push(Change::Cluster(cluster.id.clone()));
        }
    }

    /// Records a machine's successful drift check, and emits an event if the check corrected a
    /// setting.
    pub(crate) fn record_machine_check(&mut self, id: &ClusterId, job: &Job, summary: &str) {
        let Some(node) = self.nodes.get_mut(&job.node) else { return };
        let last_ms = std::mem::replace(&mut node.drift.settings.checked_ms, job.created_ms).max(node.created_ms);
        if !summary.is_empty() {
            let text = msg::quote(&self.drift_corrected_message(last_ms), &summary);
            self.event(true, Reason::DriftCorrected, text, Some(id.clone()), Some(job.node.clone()));
        }
    }

    /// Records that the labels and taints of these Nodes were checked for drift at `at_ms`. Returns
    /// the time of the oldest previous check, using the creation time for a node that was never
    /// checked.
    pub(crate) fn note_labels_checked(&mut self, cluster: &ClusterId, names: &[NodeName], at_ms: u64) -> Option<u64> {
        let note = |name: &NodeName| {
            let node = self.nodes.get_mut(self.index.by_name(cluster, name)?)?;
            self.changes.push(Change::Node(node.id.clone()));
            Some(std::mem::replace(&mut node.drift.labels_ms, at_ms).max(node.created_ms))
        };
        names.iter().filter_map(note).min()
    }

    /// Returns the start of the event message for corrected drift, which says how long ago the
    /// setting was last known to be correct (`last_ms`).
    pub(crate) fn drift_corrected_message(&self, last_ms: u64) -> Message {
        let span = match self.now_ms.saturating_sub(last_ms).div_ceil(MINUTE_MS).max(1) {
            minutes @ ..120 => msg::minutes(&minutes),
            minutes => msg::hours(&minutes.div_ceil(60)),
        };
        msg::drift_corrected_after(&span)
    }
}

impl Node {
    fn needs_ca_repair(&self) -> bool {
        // A failed repair may have restored the files, with its restarts still pending.
        let has_work = self.failed_job(JobKind::ReconcileControlPlane).is_some()
            || (self.drift.settings.is_outdated() && self.preflight.as_ref().is_some_and(lacks_ca));
        has_work && self.is_control_plane() && self.has_joined() && !self.is_in_maintenance()
    }
}

fn lacks_ca(report: &Preflight) -> bool {
    report.finding(CA_LOST).is_some()
}
