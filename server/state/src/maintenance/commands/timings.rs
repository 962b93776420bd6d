//! Measures the steps of a cluster's maintenance, and adds the completed ones to its history.

use std::collections::BTreeSet;

use crate::{
    Change, ClusterId, NodeId, State,
    disruption::{Disruption, Rule, rules},
    maintenance::{
        history::{Stopwatch, TimedStep, Timing},
        record::{ClusterMaintenance, Cycle, Publication, Purpose, Stage},
    },
    record::{Cluster, JobState, Node},
};

impl ClusterMaintenance {
    fn remember(&mut self, timing: Timing) {
        if timing.batches > 0 {
            self.history.retain(|earlier| earlier.step != timing.step);
            self.history.push(timing);
        }
    }

    /// Adds the stage that the running rollout has just completed to the history.
    pub(crate) fn complete_stage_timing(&mut self, now_ms: u64) {
        if let Some(stopwatch) = self.running_mut().and_then(|rollout| rollout.stopwatch.take()) {
            self.remember(stopwatch.read(now_ms));
        }
    }

    /// Drops the measurement of the current stage, which now includes a failed attempt.
    pub(crate) fn discard_stage_timing(&mut self) {
        self.running_mut().into_iter().for_each(|rollout| rollout.stopwatch = None);
    }
}

impl State {
    /// Begins to measure the stage that the cluster's rollout has just entered.
    pub(crate) fn begin_stage_timing(&mut self, id: &ClusterId, stage: Stage) {
        let Some(cluster) = self.clusters.get(id) else { return };
        let timing =
            Timing { step: cluster.timed_step(stage), batches: self.batches_of_stage(cluster, stage), active_ms: 0 };
        if let Some(rollout) = self.clusters.get_mut(id).and_then(|cluster| cluster.maintenance.running_mut()) {
            rollout.stopwatch = Some(Stopwatch { timing, running_since_ms: Some(self.now_ms) });
        }
    }

    /// Adds the reboot or patch that a node has just completed to the history, unless one of its jobs has failed.
    pub(crate) fn complete_cycle_timing(&mut self, id: &NodeId, cycle: &Cycle) {
        let Some(node) = self.nodes.get(id) else { return };
        let has_failed = node.jobs.iter().any(|job| job.created_ms >= cycle.began_ms && job.state == JobState::Failed);
        let is_timed =
            matches!(cycle.purpose, Purpose::Reboot | Purpose::Operation(_)) && cycle.verifies && !has_failed;
        if let Some(cluster) = node.placement().and_then(|it| self.clusters.get_mut(&it.cluster)).filter(|_| is_timed) {
            let active_ms = self.now_ms.saturating_sub(cycle.began_ms);
            cluster.maintenance.remember(Timing { step: TimedStep::Cycle(cycle.purpose), batches: 1, active_ms });
        }
    }

    /// Stops, restarts or discards the stopwatch of each rollout that the current command has held, resumed or failed.
    pub(crate) fn track_stopwatches(&mut self) {
        let (mut changed, mut failed) = (BTreeSet::new(), BTreeSet::new());
        for change in &self.changes {
            if let Change::Cluster(id) = change {
                changed.insert(id);
            } else if let Change::Node(id) = change
                && let Some(node) = self.nodes.get(id).filter(|node| node.maintenance.failure.is_some())
            {
                failed.extend(node.placement().map(|place| &place.cluster));
            }
        }
        let mut updates = Vec::new();
        for cluster in changed.union(&failed).filter_map(|id| self.clusters.get(*id)) {
            let Some((rollout, stopwatch)) = cluster.maintenance.running().and_then(|it| Some((it, it.stopwatch?)))
            else {
                continue;
            };
            let is_held = self.is_rollout_held(cluster);
            if failed.contains(&cluster.id) || matches!(rollout.publication, Publication::Failed(_)) {
                updates.push((cluster.id.clone(), None));
            } else if is_held == stopwatch.running_since_ms.is_some() {
                let (timing, running_since_ms) = (stopwatch.read(self.now_ms), (!is_held).then_some(self.now_ms));
                updates.push((cluster.id.clone(), Some(Stopwatch { timing, running_since_ms })));
            }
        }
        for (id, stopwatch) in updates {
            let rollout = self.clusters.get_mut(&id).and_then(|cluster| cluster.maintenance.running_mut());
            rollout.into_iter().for_each(|rollout| rollout.stopwatch = stopwatch);
            self.changes.push(Change::Cluster(id));
        }
    }

    /// Checks whether a pause, a window or the order holds back the rollout, and the work that had begun has ended.
    fn is_rollout_held(&self, cluster: &Cluster) -> bool {
        let overrides = cluster.maintenance.running().map_or(&[][..], |rollout| rollout.overrides());
        let mut of_cluster = rules(Disruption::Evict, overrides)
            .filter(|rule| matches!(rule, Rule::Restore | Rule::DataChanged | Rule::Pause | Rule::Window));
        let is_updating = |cycle: &Cycle| cycle.purpose == Purpose::Update && cycle.suspended_ms.is_none();
        let is_busy =
            |node: &Node| node.maintenance_job().is_some() || node.maintenance.cycle.as_ref().is_some_and(is_updating);
        let awaits_order = self.order_blocker(cluster, self.now_ms).is_some();
        (awaits_order || of_cluster.any(|rule| self.violation(rule, cluster, None, self.now_ms).is_some()))
            && !self.active_nodes_of(&cluster.id).any(is_busy)
    }
}
