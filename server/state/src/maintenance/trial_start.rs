//! Decides whether a rollout has a trial start, and where (docs/concepts/trial-start.md). It is a part of one
//! control plane's `prepare-update`, so it runs beside the other machines' downloads.

use muster_model::maintenance::trial_start::{FAILED, TrialStart};

use super::record::{RolloutOptions, Stage};
use crate::{
    State,
    record::{Cluster, Job, JobKind, JobState, Node},
};

impl Job {
    /// Checks whether this open job includes a trial start.
    pub fn has_trial_start(&self) -> bool {
        self.argument().update_target().is_some_and(|target| target.trial_start)
    }

    /// Returns the result of the trial start of a job that has succeeded, if it had one.
    pub fn trial_start(&self) -> Option<TrialStart> {
        let is_prepared = self.kind == JobKind::PrepareUpdate && self.state == JobState::Done;
        self.evidence.message.quoted_text().filter(|_| is_prepared).and_then(TrialStart::of_summary)
    }
}

impl Node {
    /// Checks whether the node's last maintenance job has failed in its trial start.
    pub fn has_failed_trial_start(&self) -> bool {
        let last = self.jobs.iter().rfind(|job| job.is_maintenance());
        last.and_then(|job| job.evidence.message.quoted_text()).is_some_and(|error| error.starts_with(FAILED))
    }
}

impl State {
    /// Returns the control plane on which a rollout with these `options` tries the new API server: the first by name
    /// that is connected and `is_updated`. Returns `None` if the rollout must not wait for a trial start.
    pub fn trial_start_host<'a>(
        &'a self,
        cluster: &'a Cluster,
        options: &RolloutOptions,
        is_updated: impl Fn(&Node) -> bool,
        now_ms: u64,
    ) -> Option<&'a Node> {
        // The rollout may be what repairs such a control plane.
        let is_down = |node: &Node| {
            let is_unready = node.preflight.as_ref().is_some_and(|report| !report.unready_pods.is_empty());
            node.may_need_repair(cluster) || (is_unready && self.may_repair(cluster, node, now_ms))
        };
        let connected = || self.joined_control_planes(&cluster.id).filter(|node| node.attached.is_some());
        if options.no_trial_start || connected().any(is_down) {
            return None;
        }
        connected().filter(|node| is_updated(node)).min_by_key(|node| node.label())
    }

    /// Returns the control plane whose `prepare-update` includes the trial start of the running rollout, if it
    /// starts now.
    pub fn due_trial_start<'a>(&'a self, cluster: &'a Cluster, now_ms: u64) -> Option<&'a Node> {
        // Later, the other control planes have tried the change for a node that joins.
        let rollout = cluster.maintenance.running().filter(|_| cluster.maintenance.stage() == Some(Stage::Prepare))?;
        if self.control_planes(&cluster.id).any(|node| node.has_done(rollout, JobKind::RepairControlPlane)) {
            return None;
        }
        let needs = cluster.needs();
        let is_updated = |node: &Node| needs(node).contains(JobKind::UpdateControlPlane);
        self.trial_start_host(cluster, &rollout.options, is_updated, now_ms)
    }
}
