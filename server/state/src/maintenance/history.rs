//! Records how long the steps of a cluster's maintenance took, by the log's timestamps. The planner derives its
//! estimates from these records, and no decision depends on them.

use std::collections::BTreeSet;

use muster_model::JobKinds;
use serde::{Deserialize, Serialize};

use super::record::{ClusterMaintenance, Cycle, Publication, Purpose, Stage};
use crate::{
    Change, ClusterId, NodeId, State,
    ca_rotation::record::RotationPass,
    disruption::{Disruption, Rule, rules},
    record::{Cluster, JobKind, JobState, Node, Role},
};

/// Work that takes about as long whenever a cluster repeats it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum TimedStep {
    /// A stage of an upgrade.
    Upgrade(Stage),
    /// A stage of a configuration change, except for the next two.
    Configuration(Stage),
    /// The stage `kubelets` of a switch to another endpoint.
    KubeconfigSwitch,
    /// The stage `publish` of a change that restarts kube-proxy.
    ProxyRestart,
    /// A stage of a pass of a CA rotation.
    Rotation(RotationPass, Stage),
    /// A reboot or a patch, from the node's cordon until its health gates pass.
    Cycle(Purpose),
}

/// The duration of one step.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Timing {
    /// The step.
    pub step: TimedStep,
    /// The number of batches of nodes that the step handled one after another.
    pub batches: u32,
    /// The duration without pauses and closed windows, in milliseconds.
    pub active_ms: u64,
}

/// The measurement of a rollout's current stage.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Stopwatch {
    /// The measurement until the stopwatch last stopped.
    pub timing: Timing,
    /// Since when it has been running, in Unix milliseconds. `None` while the rollout is held.
    pub running_since_ms: Option<u64>,
}

impl Stopwatch {
    /// Returns the measurement at `now_ms`.
    pub fn read(&self, now_ms: u64) -> Timing {
        let running_ms = self.running_since_ms.map_or(0, |since_ms| now_ms.saturating_sub(since_ms));
        Timing { active_ms: self.timing.active_ms.saturating_add(running_ms), ..self.timing }
    }
}

impl TimedStep {
    /// Checks whether a node that needs these jobs has work in the step.
    pub fn concerns(self, needs: JobKinds) -> bool {
        needs.contains(match self {
            Self::Upgrade(Stage::Hosts) | Self::Configuration(Stage::Hosts) => JobKind::UpdateHost,
            Self::Upgrade(Stage::Etcd) | Self::Configuration(Stage::Etcd) => JobKind::UpgradeEtcd,
            Self::Upgrade(Stage::Kubelets) | Self::Configuration(Stage::Kubelets) => JobKind::UpdateKubelet,
            Self::Upgrade(_) | Self::Configuration(_) => JobKind::UpdateControlPlane,
            Self::KubeconfigSwitch => JobKind::UpdateKubeconfigs,
            Self::Rotation(_, Stage::Kubelets) => JobKind::UpdateKubeletPki,
            Self::Rotation(..) => JobKind::UpdateControlPlanePki,
            Self::ProxyRestart | Self::Cycle(_) => return true,
        })
    }
}

impl ClusterMaintenance {
    /// Returns the last measurement of `step`, if the cluster has completed it before.
    pub fn last_timing(&self, step: TimedStep) -> Option<&Timing> {
        self.history.iter().find(|timing| timing.step == step)
    }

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

impl Cluster {
    /// Returns the step that `stage` is in the current run of the rollout.
    pub fn timed_step(&self, stage: Stage) -> TimedStep {
        if let Some(pass) = self.rolling_rotation().and(self.rotation_pass()) {
            return TimedStep::Rotation(pass, stage);
        }
        let Some(generation) = self.rolling_generation() else { return TimedStep::Upgrade(stage) };
        let switches_endpoint = self.configuration.switches_endpoint(generation);
        let changes_proxy = generation.settings.proxy != self.configuration.published.settings.proxy;
        if stage == Stage::Kubelets && switches_endpoint {
            TimedStep::KubeconfigSwitch
        } else if stage == Stage::Publish && (switches_endpoint || changes_proxy) {
            TimedStep::ProxyRestart
        } else {
            TimedStep::Configuration(stage)
        }
    }
}

/// The nodes of one pool, or all control planes, that a step affects.
#[derive(Clone, Copy)]
struct Group {
    affected: u32,
    budget: u32,
}

impl Group {
    const fn batches(self) -> u32 {
        self.affected.div_ceil(self.budget)
    }

    fn batches_with_canary(self) -> u32 {
        self.affected.checked_sub(1).map_or(0, |affected| 1 + Self { affected, ..self }.batches())
    }
}

impl State {
    /// Counts the batches in which `step` handles the joined nodes that it affects, within their pools' budgets.
    pub fn batches(&self, cluster: &Cluster, step: TimedStep, is_affected: impl Fn(&Node) -> bool) -> u32 {
        let mut counts = vec![(0_u32, 0_u32); cluster.spec.pools.len()];
        for node in self.nodes_of(&cluster.id).filter(|node| node.has_joined()) {
            if let Some((size, affected)) = counts.get_mut(cluster.pool_index(node)) {
                (*size, *affected) = (*size + 1, *affected + u32::from(is_affected(node)));
            }
        }
        let (mut control_planes, mut workers) = (0, Vec::new());
        for (pool, (size, affected)) in cluster.spec.pools.iter().zip(&counts) {
            match pool.role {
                Role::ControlPlane => control_planes += affected,
                Role::Worker => workers.push(Group { affected: *affected, budget: pool.budget(*size).max(1) }),
            }
        }
        let longest = |batches: fn(Group) -> u32| workers.iter().copied().map(batches).max().unwrap_or(0);
        match step {
            TimedStep::ProxyRestart => counts.iter().map(|(size, _)| size).sum(),
            TimedStep::KubeconfigSwitch => control_planes + longest(Group::batches),
            TimedStep::Rotation(_, Stage::Kubelets) | TimedStep::Cycle(Purpose::Reboot) => {
                control_planes.max(longest(Group::batches))
            }
            TimedStep::Cycle(_) => control_planes.max(longest(Group::batches_with_canary)),
            TimedStep::Upgrade(stage) | TimedStep::Configuration(stage) | TimedStep::Rotation(_, stage) => {
                match stage {
                    Stage::Check | Stage::Prepare | Stage::Settings | Stage::Publish => 1,
                    Stage::Snapshot => control_planes.min(1),
                    Stage::Etcd | Stage::ControlPlanes => control_planes,
                    Stage::Hosts => control_planes + workers.iter().map(|it| it.batches_with_canary()).sum::<u32>(),
                    // The only control plane goes last.
                    Stage::Kubelets if self.control_planes(&cluster.id).count() == 1 => {
                        control_planes + longest(Group::batches_with_canary)
                    }
                    Stage::Kubelets => control_planes.max(longest(Group::batches_with_canary)),
                }
            }
        }
    }

    /// Counts the batches of a stage that the current run of the rollout has yet to begin.
    pub fn batches_of_stage(&self, cluster: &Cluster, stage: Stage) -> u32 {
        let (step, needs) = (cluster.timed_step(stage), cluster.needs());
        let skips_snapshot = cluster.maintenance.running().is_some_and(|rollout| rollout.options.no_snapshot);
        if stage == Stage::Snapshot && (skips_snapshot || cluster.spec.has_external_etcd()) {
            return 0;
        }
        // The stages of a rotation may overlap, so each is measured against all nodes.
        if matches!(step, TimedStep::Rotation(..)) {
            let updates_kubelets = cluster.pki.revisions.kubelet == cluster.pki.revisions.control_plane;
            return self.batches(cluster, step, |_| stage != Stage::Kubelets || updates_kubelets);
        }
        self.batches(cluster, step, |node| step.concerns(needs(node)))
    }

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

    /// Checks whether a pause or a closed window holds back the rollout, and the work that had begun has ended.
    fn is_rollout_held(&self, cluster: &Cluster) -> bool {
        let overrides = cluster.maintenance.running().map_or(&[][..], |rollout| rollout.overrides());
        let mut of_cluster = rules(Disruption::Evict, overrides)
            .filter(|rule| matches!(rule, Rule::Restore | Rule::DataChanged | Rule::Pause | Rule::Window));
        let is_updating = |cycle: &Cycle| cycle.purpose == Purpose::Update && cycle.suspended_ms.is_none();
        let is_busy =
            |node: &Node| node.maintenance_job().is_some() || node.maintenance.cycle.as_ref().is_some_and(is_updating);
        of_cluster.any(|rule| self.violation(rule, cluster, None, self.now_ms).is_some())
            && !self.nodes_of(&cluster.id).any(is_busy)
    }
}
