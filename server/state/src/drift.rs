//! Schedules drift checks and records their results. The settings that Muster manages are checked
//! once a day, and whenever a machine reports a new version. See docs/concepts/drift-correction.md.

pub(crate) mod commands;
mod policy;
pub mod record;

use muster_model::drift::{CA_LOST, ClusterSettings};

use crate::{
    State,
    conflict::NewWork,
    facts::Preflight,
    limits,
    record::{Cluster, Node, Origin, Relabel},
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
}

fn lacks_ca(report: &Preflight) -> bool {
    report.finding(CA_LOST).is_some()
}
