use muster_model::{claim, release::Release};
use serde::{Deserialize, Serialize};

use super::advance_maintenance::enter_stage;
use crate::{
    ClusterId, NodeId, Reason, Refusal, State,
    conflict::{NewWork, OpenWork},
    limits,
    maintenance::record::{Purpose, Rollout, RolloutOptions, Stage},
    message::{Message, ToMessage, msg},
    operation::Kind,
    record::{Cluster, JobKind, Node, Outcome},
    state::Context,
};

/// How long a cluster inspection stays recent enough to be reused when a rollout starts, in
/// milliseconds.
const INSPECTION_AGE_MAX_MS: u64 = 120_000;

/// Starts a rollout of the cluster's pending configuration, followed by a Kubernetes upgrade
/// through `releases`. If that rollout is already running, only updates its options.
///
/// The server that submits this command has validated the versions against those that the cluster
/// runs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct StartRollout {
    /// The cluster.
    pub cluster: ClusterId,
    /// The version of the cluster's oldest API server.
    pub from: String,
    /// The releases to upgrade through, in order. Empty if only the configuration changes.
    pub releases: Vec<Release>,
    /// The options.
    pub options: RolloutOptions,
}

impl StartRollout {
    pub(crate) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        self.check(state, state.cluster(&self.cluster)?)?;
        self.start(state, context.now_ms);
        Ok(())
    }

    /// Returns the configuration generations that the rollout applies, in order.
    pub fn generations(&self, state: &State, cluster: &Cluster) -> Vec<u64> {
        // An upgrade rewrites the nodes' files anyway, but not the ConfigMaps.
        let needs_own_run = self.releases.is_empty() || !cluster.configuration.config_map_drift.is_empty();
        state.generations_due(cluster, self.options.overwrite_drift && needs_own_run)
    }

    /// Checks whether the cluster's running rollout already does what this command asks for.
    pub fn is_running(&self, cluster: &Cluster) -> bool {
        let Some(running) = cluster.maintenance.running().filter(|it| it.kind() != Kind::CaRotation) else {
            return false;
        };
        let has_generations = cluster.configuration.pending.iter().all(|it| running.generations.contains(&it.number));
        let has_release = self.releases.last().is_none_or(|own| {
            let is_same = |other: &Release| own.version == other.version && (own.files.is_empty() || own == other);
            running.releases.last().is_some_and(is_same)
        });
        has_generations && has_release
    }

    /// Checks whether the command would be accepted for `cluster`, without changing the state.
    pub fn check(&self, state: &State, cluster: &Cluster) -> Result<(), Refusal> {
        if self.releases.len() > limits::RELEASES_MAX {
            return Err(Refusal::invalid("releases", msg::invalid_release_count(&limits::RELEASES_MAX)));
        }
        // The API validates the releases first, and reports the details.
        if let Some(release) = self.releases.iter().find(|release| !release.faults().is_empty()) {
            return Err(Refusal::invalid("releases", msg::invalid_release(&claim::word(&release.version))));
        }
        let conflict = NewWork::Rollout.holder(cluster, None);
        let refusal = |open: OpenWork| Err(Refusal::invalid("cluster", open.describe(cluster)));
        if conflict == Some(OpenWork::Restore) {
            return refusal(OpenWork::Restore);
        } else if let Some(why) = cluster.unfinished_conversion().filter(|_| !self.releases.is_empty()) {
            return Err(Refusal::invalid("cluster", why));
        } else if cluster.configuration.rolled_back {
            return Err(Refusal::invalid("cluster", msg::apply_after_restore()));
        } else if let Some(node) = state.nodes_ahead(cluster).next() {
            return Err(Refusal::invalid("cluster", msg::records_older_than_cluster(&node.label())));
        }
        // kubeadm would render a controller manager that cannot sign with a bundle.
        if let Some(rotation @ (OpenWork::RotationPass | OpenWork::StoppedRotation)) = conflict {
            let is_empty = self.releases.is_empty() && self.generations(state, cluster).is_empty();
            return if is_empty { Ok(()) } else { refusal(rotation) };
        } else if self.is_running(cluster) {
            return Ok(());
        }
        // A replacement waits for a rollout, and a rollout waits for a node that is being removed.
        let awaits_replacement =
            |node: &&Node| node.maintenance.removal.as_ref().is_some_and(|it| it.replacement.is_some() && !it.is_final);
        if let Some(node) = state.control_planes(&cluster.id).find(awaits_replacement) {
            return Err(Refusal::invalid("cluster", msg::rollout_during_replacement(&node.label())));
        }
        // The result of a job from an earlier rollout must not count for the new one.
        let is_at_work = |node: &&Node| {
            let own = &node.maintenance;
            let has_update = own.cycle.as_ref().is_some_and(|it| it.purpose == Purpose::Update && it.is_at_work());
            let is_of_rollout = |kind: JobKind| kind != JobKind::Reboot && !node.has_step_cycle_for(kind);
            node.maintenance_job().is_some_and(|job| is_of_rollout(job.kind) && !job.kind.prepares_update())
                || (has_update && own.failure.is_none())
        };
        match (state.nodes_of(&cluster.id).find(is_at_work), cluster.maintenance.running()) {
            (Some(_), Some(running)) => Err(Refusal::invalid("cluster", msg::rollout_in_progress(&running.target()))),
            (Some(node), None) => {
                let problem = msg::cancelled_upgrade_still_running(&node.label());
                Err(Refusal::WrongPhase { phase: node.phase, problem })
            }
            // Another rollout may be the fix for an upgrade that has failed.
            (None, _) => conflict.filter(|_| !state.has_failed_rollout(cluster)).map_or(Ok(()), refusal),
        }
    }

    /// Starts the rollout. Call this only after [`Self::check`] has succeeded.
    pub(crate) fn start(self, state: &mut State, now_ms: u64) {
        let Ok(cluster) = state.cluster(&self.cluster) else { return };
        if matches!(NewWork::Rollout.holder(cluster, None), Some(OpenWork::RotationPass | OpenWork::StoppedRotation)) {
            return;
        } else if self.is_running(cluster) {
            state.request_rollout_operation(&self.cluster);
            let id = self.cluster.clone();
            self.update_options(state);
            return state.withdraw_unwanted_trial_start(&id);
        }
        let (generations, is_conversion) =
            (self.generations(state, cluster), cluster.configuration.conversion.is_some());
        let Self { cluster: id, from, releases, options } = self;
        end_running_rollout(state, &id);
        if let Some(cluster) = state.clusters.get_mut(&id) {
            cluster.configuration.is_deferred = false;
            // The rollout may make the API servers write with these keys.
            cluster.restore.iter_mut().for_each(|restore| restore.unused_keys = None);
        }
        let last_generation = generations.last().copied().unwrap_or_default();
        let text = match releases.last() {
            Some(last) => msg::upgrade_started(&claim::word(&from), &last.version),
            None if generations.is_empty() => return,
            None if is_conversion => msg::conversion_started(),
            None => msg::configuration_rollout_started(&last_generation),
        };
        let number = state.last_event + 1;
        let ready = state.clusters.get(&id).into_iter().flat_map(|cluster| {
            cluster
                .addons
                .iter()
                .filter(|it| it.is_managed() && cluster.addon_phase(it) == crate::record::AddonPhase::Ready)
        });
        let rollout = Rollout {
            generations,
            last_generation,
            releases,
            options,
            is_conversion,
            inspection_from_ms: now_ms.saturating_sub(INSPECTION_AGE_MAX_MS),
            addons: ready.map(|addon| addon.name.clone()).collect(),
            ..Rollout::new(&from, number, now_ms)
        };
        state.event(false, Reason::RolloutStarted, text, Some(id.clone()), None);
        begin_rollout(state, &id, rollout);
    }

    fn update_options(self, state: &mut State) {
        let id = &self.cluster;
        if self.options.overwrite_drift {
            repeat_repairs(state, id);
        }
        let Some(running) = state.clusters.get_mut(id).and_then(|it| it.maintenance.running_mut()) else { return };
        let options = self.options.or(&running.options);
        if std::mem::replace(&mut running.options, options) == running.options {
            return;
        }
        state.event(false, Reason::RolloutAdvanced, msg::rollout_options_changed(), Some(id.clone()), None);
        // The new options may be the fix for the failure.
        let failed = state.nodes_of(id).filter(|node| node.maintenance.failure.is_some());
        for node in failed.map(|node| node.id.clone()).collect::<Vec<NodeId>>() {
            state.retry_maintenance(&node);
        }
        state.record_maintenance_progress(id);
    }

    /// Describes the rollout for the audit log: the target versions, the digests of their files,
    /// and whether local changes on the nodes are discarded.
    pub(crate) fn describe(&self) -> Message {
        let of_release = |release: &Release| {
            let files = Message::list(release.files.iter().map(|file| msg::release_file(&file.name, &file.sha256)));
            let files = if release.files.is_empty() { msg::packages() } else { files };
            msg::release(&release.version, &files)
        };
        let releases = self.releases.iter().map(of_release).reduce(|first, next| msg::then(&first, &next));
        let target = releases.unwrap_or_else(msg::cluster_file_settings);
        msg::concat(&target, &self.options.overwrite_drift.then(msg::overwriting_drift))
    }
}

/// Makes `rollout` the cluster's running one, and begins a run.
pub(crate) fn begin_rollout(state: &mut State, id: &ClusterId, rollout: Rollout) {
    if let Some(cluster) = state.clusters.get_mut(id) {
        cluster.maintenance.rollout = Some(rollout);
        cluster.maintenance.automatic_blocker.clear();
    }
    state.request_rollout_operation(id);
    enter_stage(state, id, Stage::Check);
    state.record_maintenance_progress(id);
}

/// Lets the running rollout repair the control planes that are down, also after an earlier repair or a
/// failed job.
fn repeat_repairs(state: &mut State, id: &ClusterId) {
    let Ok(cluster) = state.cluster(id) else { return };
    let down = state.control_planes(id).filter(|node| node.may_need_repair(cluster));
    for id in down.map(|node| node.id.clone()).collect::<Vec<NodeId>>() {
        let Some(node) = state.nodes.get_mut(&id) else { continue };
        node.maintenance.done.retain(|kind| *kind != JobKind::RepairControlPlane);
        if node.maintenance.failure.is_some() {
            state.retry_maintenance(&id);
        }
    }
    state.record_maintenance_progress(id);
}

/// Ends the cluster's running rollout, if any, so that a new one can take its place.
fn end_running_rollout(state: &mut State, id: &ClusterId) {
    let now_ms = state.now_ms;
    let Some(running) = state.clusters.get_mut(id).and_then(|it| it.maintenance.running_mut()) else { return };
    running.ended_ms = now_ms;
    let (kind, text) = (running.kind(), msg::rollout_replaced(&running.target()));
    state.end_operations(id, |operation| operation.kind == kind, &Outcome::Failed(text.clone()));
    for id in state.nodes_of(id).map(|node| node.id.clone()).collect::<Vec<NodeId>>() {
        let Some(node) = state.nodes.get_mut(&id) else { continue };
        node.abandon_update(now_ms);
    }
    state.event(false, Reason::RolloutEnded, text, Some(id.clone()), None);
    state.refresh_cluster(id);
}

impl Rollout {
    /// Names the version or the configuration generation that the rollout leads to.
    pub fn target(&self) -> Message {
        if let Some(options) = &self.rotation {
            msg::rotation_up_to(&options.until)
        } else if self.is_conversion {
            msg::kubeadms_layout()
        } else if self.releases.is_empty() {
            msg::generation(&self.last_generation)
        } else {
            self.to().to_message()
        }
    }
}

impl State {
    /// Returns the cluster's running upgrade, unless a failure or a restore has stopped it. A cluster file
    /// must not end such an upgrade.
    pub(crate) fn protected_upgrade<'a>(&self, cluster: &'a Cluster) -> Option<&'a Rollout> {
        let upgrade = cluster.maintenance.running().filter(|rollout| !rollout.releases.is_empty());
        upgrade
            .filter(|_| !NewWork::Rollout.is_held_by(OpenWork::Restore, cluster) && !self.has_failed_rollout(cluster))
    }

    /// Records that the cluster's new generations wait for their rollout, and cancels that of the former ones.
    pub(crate) fn defer_rollout(&mut self, id: &ClusterId) {
        let Some(cluster) = self.clusters.get_mut(id) else { return };
        cluster.maintenance.automatic_blocker.clear();
        let text = msg::rollout_deferred(&cluster.configuration.desired().number);
        if cluster.rolling_rotation().is_none() {
            self.cancel_rollout(id);
        }
        self.event(true, Reason::ClusterConfigured, text, Some(id.clone()), None);
    }

    /// Stops the cluster's running rollout, if any, in its current state.
    pub(crate) fn cancel_rollout(&mut self, id: &ClusterId) {
        let now_ms = self.now_ms;
        let Some(rollout) = self.clusters.get_mut(id).and_then(|it| it.maintenance.running_mut()) else { return };
        (rollout.ended_ms, rollout.cancelled) = (now_ms, true);
        let text = msg::rollout_cancelled(&rollout.target());
        self.clusters.get_mut(id).into_iter().for_each(|cluster| cluster.configuration.withdraw_conversion());
        for node in self.nodes_of(id).map(|node| node.id.clone()).collect::<Vec<NodeId>>() {
            self.nodes.get_mut(&node).into_iter().for_each(|it| it.leave_upgrade(msg::cancelled(), now_ms));
        }
        self.request_backup();
        self.event(true, Reason::RolloutEnded, text, Some(id.clone()), None);
        self.record_maintenance_progress(id);
        self.touch_cluster(id);
    }
}
