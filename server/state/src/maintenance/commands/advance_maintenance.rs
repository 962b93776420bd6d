mod start_job;

use std::collections::BTreeSet;

use muster_model::{
    job::JobArgument,
    release::{EtcdStep, EtcdVerdict, VersionNumbers},
};
use serde::{Deserialize, Serialize};

use crate::{
    Change, ClusterId, NodeId, Reason, Refusal, State,
    command::RemovalStep,
    disruption::Disruption,
    maintenance::record::Publication,
    maintenance::record::Rollout,
    maintenance::record::{Cycle, Hold, Position, Purpose, Stage, StageEntry, Step},
    message::{Message, ToMessage, msg},
    operation::Kind,
    record::{Cluster, JobKind, JobKinds},
    state::Context,
};

/// The maximum length of an upgrade's history of stages. It allows every stage to be entered twice
/// for each Kubernetes version.
const STAGES_KEPT: usize = 48;
/// The maximum age, in milliseconds, of the last etcd inspection when an upgrade starts to restart
/// control-plane nodes.
const ETCD_INSPECTION_AGE_MAX_MS: u64 = 60_000;

/// Applies one move that the leader has planned for a cluster's maintenance.
///
/// The command chooses nothing. It is rejected unless the node belongs to the cluster, the rollout is
/// still at `position`, the move's preconditions hold, and the disruption policy allows it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AdvanceMaintenance {
    /// The cluster.
    pub cluster: ClusterId,
    /// The position of the running rollout when the move was planned. `None` if none was running.
    pub position: Option<Position>,
    /// The move.
    pub next: MaintenanceMove,
}

/// A change that advances a cluster's maintenance.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub enum MaintenanceMove {
    /// The rollout enters this stage.
    EnterStage(Stage),
    /// The rollout moves to its next generation or version, or ends.
    EndRun,
    /// A node is given a job.
    StartJob {
        /// The node.
        node: NodeId,
        /// The kind of job.
        kind: JobKind,
        /// The job's input.
        argument: JobArgument,
    },
    /// A node is given a job that Muster schedules by itself.
    StartTask {
        /// The node.
        node: NodeId,
        /// The kind of job.
        kind: JobKind,
        /// The number of earlier attempts that count towards the backoff of the next.
        failures: u32,
    },
    /// A node is given the job that is its current step in an operation.
    StartStep {
        /// The node.
        node: NodeId,
        /// The kind of job.
        kind: JobKind,
    },
    /// An operation continues without a node whose step has failed, or whose canary has.
    LeaveOut {
        /// The operation's number.
        operation: u64,
        /// The node.
        node: NodeId,
        /// The node's outcome.
        why: Message,
    },
    /// A node's maintenance cycle starts with a drain.
    StartCycle {
        /// The node.
        node: NodeId,
        /// The reason for the cycle.
        purpose: Purpose,
    },
    /// The drained node is drained again.
    DrainAgain(NodeId),
    /// The node is back from its reboot.
    Return(NodeId),
    /// The rollout continues without this failed worker.
    LeaveBehind(NodeId),
    /// The node takes over the unfinished cycle of a removed node that had its name.
    InheritCycle(NodeId),
    /// These nodes get the OS updates of their pools.
    StartPatch(BTreeSet<NodeId>),
    /// The record of a cluster that others follow gets the cluster's current health and version.
    ObserveSoak,
    /// A node's removal takes a step.
    Remove {
        /// The node.
        node: NodeId,
        /// The step.
        step: RemovalStep,
    },
    /// The etcd members whose databases are large and mostly free are defragmented.
    StartDefragmentation,
}

impl MaintenanceMove {
    /// Returns the node that the move concerns, if any.
    pub const fn node(&self) -> Option<&NodeId> {
        match self {
            Self::EnterStage(_) | Self::EndRun | Self::StartPatch(_) | Self::ObserveSoak => None,
            Self::StartDefragmentation => None,
            Self::StartTask { node, .. } | Self::StartStep { node, .. } | Self::LeaveOut { node, .. } => Some(node),
            Self::StartJob { node, .. } | Self::StartCycle { node, .. } | Self::Remove { node, .. } => Some(node),
            Self::DrainAgain(node) | Self::Return(node) | Self::LeaveBehind(node) | Self::InheritCycle(node) => {
                Some(node)
            }
        }
    }
}

/// Rejects a move whose precondition does not hold.
pub(crate) fn require(precondition: bool) -> Result<(), Refusal> {
    if precondition { Ok(()) } else { Err(Refusal::FactsChanged { what: msg::planned_move_preconditions() }) }
}

impl AdvanceMaintenance {
    pub(crate) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        let (id, cluster) = (&self.cluster, state.cluster(&self.cluster)?);
        if let Some(node) = self.next.node() {
            require(state.node(node)?.placement().is_some_and(|place| place.cluster == *id))?;
        }
        require(cluster.maintenance.position() == self.position)?;
        match self.next {
            MaintenanceMove::EnterStage(stage) => {
                require(self.position.is_some_and(|it| it.stage != stage))?;
                if self.position.is_some_and(|it| it.stage < stage) {
                    state.cluster_mut(id)?.maintenance.complete_stage_timing(context.now_ms);
                }
                enter_stage(state, id, stage);
            }
            MaintenanceMove::EndRun => {
                require(cluster.maintenance.running().is_some_and(|rollout| is_run_complete(state, cluster, rollout)))?;
                state.cluster_mut(id)?.maintenance.complete_stage_timing(context.now_ms);
                end_run(state, id);
            }
            MaintenanceMove::StartJob { node, kind, argument } => start_job::apply(state, id, &node, kind, argument)?,
            MaintenanceMove::StartCycle { node, purpose } => start_cycle(state, id, &node, purpose)?,
            MaintenanceMove::DrainAgain(node) => {
                let cycle = state.nodes.get_mut(&node).and_then(|node| node.maintenance.cycle.as_mut());
                let cycle = cycle.filter(|cycle| cycle.step == Step::Drained);
                require(cycle.map(|cycle| cycle.enter(Step::Draining, context.now_ms)).is_some())?;
                state.refresh_node(&node);
            }
            MaintenanceMove::Return(node) => {
                require(state.is_back(cluster, state.node(&node)?, context.now_ms))?;
                state.note_return(&node);
                state.refresh_node(&node);
                state.refresh_if_exclusive(JobKind::Reboot, &node);
            }
            MaintenanceMove::LeaveBehind(node) => leave_behind(state, id, &node)?,
            MaintenanceMove::InheritCycle(node) => inherit_cycle(state, id, &node)?,
            MaintenanceMove::StartTask { node, kind, failures } => state.start_task(&node, kind, failures)?,
            MaintenanceMove::StartStep { node, kind } => state.start_step_job(id, &node, kind)?,
            MaintenanceMove::LeaveOut { operation, node, why } => state.leave_out(id, operation, &node, why)?,
            MaintenanceMove::StartPatch(nodes) => state.start_automatic_patch(id, &nodes)?,
            MaintenanceMove::StartDefragmentation => state.start_automatic_defragmentation(id)?,
            MaintenanceMove::ObserveSoak => {
                // This is no progress, so it must not hide stalled work.
                state.observe_soak(id);
                return Ok(());
            }
            MaintenanceMove::Remove { node, step } => state.advance_removal(id, &node, step, context)?,
        }
        // The moves of a batch have one timestamp, and a change of the cluster settles all its operations.
        if state.cluster(id).is_ok_and(|cluster| cluster.maintenance.moved_ms != context.now_ms) {
            state.record_maintenance_progress(id);
        }
        Ok(())
    }
}

fn inherit_cycle(state: &mut State, cluster: &ClusterId, id: &NodeId) -> Result<(), Refusal> {
    let (Some(cluster), Some(node)) = (state.clusters.get_mut(cluster), state.nodes.get_mut(id)) else { return Ok(()) };
    let left = node.placement().and_then(|place| cluster.maintenance.left_cycles.remove(&place.name));
    let Some(mut cycle) = left else { return require(false) };
    // Unless the node is returning from its reboot, only the uncordon remains to be done.
    if !(node.upgrades_by_reboot() && cycle.is_at_work() && cycle.boot_id.is_some()) {
        cycle.leave(state.now_ms);
    }
    node.maintenance.cycle.get_or_insert(cycle);
    state.changes.extend([Change::Node(id.clone()), Change::Cluster(cluster.id.clone())]);
    Ok(())
}

fn leave_behind(state: &mut State, cluster: &ClusterId, id: &NodeId) -> Result<(), Refusal> {
    let (cluster, node) = (state.cluster(cluster)?, state.node(id)?);
    let own = &node.maintenance;
    let is_updating = own.cycle.as_ref().is_some_and(|cycle| cycle.purpose == Purpose::Update);
    let (Some(rollout), Some(failure)) = (cluster.maintenance.running(), own.failure.clone()) else {
        return require(false);
    };
    let is_tolerated = cluster.pool_of(node).is_some_and(|pool| state.failure_tolerance(cluster, pool) > 0);
    let needs = cluster.needs_of(node);
    let is_before_drain = (needs.contains(JobKind::UpdateHost) || needs.contains(JobKind::PrepareUpdate))
        && !own.cycle.as_ref().is_some_and(Cycle::is_active);
    require((is_updating || is_before_drain) && is_tolerated && !node.is_control_plane())?;
    let number = rollout.number;
    let Some(node) = state.nodes.get_mut(id) else { return Ok(()) };
    (node.maintenance.skipped_in, node.maintenance.tolerated_failure) = (number, Some(failure));
    node.leave_upgrade(msg::skipped(), state.now_ms);
    state.node_event(true, Reason::MaintenanceEnded, msg::node_left_behind(), id);
    state.refresh_node(id);
    Ok(())
}

pub(super) fn enter_stage(state: &mut State, id: &ClusterId, stage: Stage) {
    let (now_ms, next_event) = (state.now_ms, state.last_event + 1);
    let Ok(cluster) = state.cluster(id) else { return };
    let (verdict, snapshot) =
        (cluster.etcd_verdict(), state.newest_snapshot(cluster).map(|it| (it.number, it.taken_ms)));
    let (switch, pass) = (describe_endpoint_switch(cluster), cluster.rotation_pass());
    let (converted, is_conversion) =
        (describe_conversion_stage(cluster, stage), cluster.rolling_conversion().is_some());
    let reports = state.control_planes(id).filter_map(|node| node.preflight.as_ref());
    let newest = reports.filter_map(|report| VersionNumbers::of(&report.api_server_version)).max();
    let Some(upgrade) = state.clusters.get_mut(id).and_then(|cluster| cluster.maintenance.running_mut()) else {
        return;
    };
    let since_ms = upgrade.stages.iter().rfind(|it| it.stage == Stage::Snapshot).map_or(now_ms, |entry| entry.at_ms);
    let snapshot = snapshot.filter(|(_, taken_ms)| *taken_ms >= since_ms);
    if stage == Stage::Check {
        (upgrade.run, upgrade.publication) = (next_event, Publication::default());
        upgrade.old_members.clear();
    } else {
        // The repairs precede every stage. A later outage needs its own consent.
        upgrade.options.allows_quorum_loss = false;
    }
    let generation = upgrade.generation();
    // Only the snapshot before the first version is from before the upgrade.
    let begins_upgrade = upgrade.stages.last().is_some_and(|it| it.stage == Stage::Snapshot)
        && (generation, upgrade.at) == (None, 0)
        && newest < VersionNumbers::of(upgrade.version());
    let what = match stage {
        _ if pass.is_some() => describe_rotation_stage(stage),
        _ if let Some(converted) = converted => converted,
        Stage::Check if generation.is_some() => msg::stage_check_configuration(),
        Stage::Prepare if generation.is_some() => msg::stage_prepare_configuration(),
        Stage::Snapshot if generation.is_some() => msg::stage_configuration_checked(),
        Stage::Etcd if generation.is_some() => {
            snapshot.map_or_else(msg::no_snapshot_taken, |(number, _)| msg::rollback_point(&number))
        }
        Stage::ControlPlanes if generation.is_some() => msg::stage_configure_control_planes(),
        Stage::Settings if generation.is_some() => msg::stage_control_planes_configured(),
        Stage::Kubelets if generation.is_some() => switch.unwrap_or_else(msg::stage_configure_kubelets),
        Stage::Hosts => msg::stage_hosts(),
        Stage::Publish => msg::stage_publish(),
        Stage::Check => msg::stage_check(),
        Stage::Prepare => {
            if let Some(EtcdVerdict::Old(members)) = verdict {
                upgrade.old_members = members;
            }
            msg::stage_fetch()
        }
        Stage::Snapshot => {
            upgrade.inspection_from_ms =
                upgrade.inspection_from_ms.max(now_ms.saturating_sub(ETCD_INSPECTION_AGE_MAX_MS));
            msg::stage_snapshot()
        }
        Stage::Etcd => describe_etcd_upgrade(upgrade, snapshot.map(|(number, _)| number), newest),
        Stage::ControlPlanes => msg::stage_control_planes(),
        Stage::Settings => msg::stage_settings(),
        Stage::Kubelets => msg::stage_kubelets(),
    };
    let version = pass.map_or_else(|| upgrade.version().to_owned(), |pass| pass.to_string());
    let text = msg::detail(&generation.map_or_else(|| version.to_message(), |number| msg::generation(&number)), &what);
    upgrade.stages.push(StageEntry { version, generation: generation.unwrap_or_default(), stage, at_ms: now_ms });
    upgrade.stages.drain(..upgrade.stages.len().saturating_sub(STAGES_KEPT));
    if let Some((cluster, number)) = state.clusters.get_mut(id).zip(generation).filter(|_| stage > Stage::Prepare) {
        cluster.configuration.generation_mut(number).into_iter().for_each(|generation| generation.started = true);
    }
    if begins_upgrade || (is_conversion && stage == Stage::Etcd && snapshot.is_some()) {
        state.pin_before_upgrade(id, snapshot.map(|(number, _)| number));
    }
    state.begin_stage_timing(id, stage);
    state.event(false, Reason::RolloutAdvanced, text, Some(id.clone()), None);
    state.refresh_cluster(id);
}

/// Describes the etcd stage of an upgrade. `newest` is the version of the newest API server.
fn describe_etcd_upgrade(upgrade: &Rollout, snapshot: Option<u64>, newest: Option<VersionNumbers>) -> Message {
    let back = match snapshot {
        _ if newest >= VersionNumbers::of(upgrade.version()) => msg::rollback_needs_earlier_snapshot(),
        Some(number) => msg::rollback_point(&number),
        None => msg::no_snapshot_taken(),
    };
    let step = EtcdStep::before(upgrade.version()).filter(|_| !upgrade.old_members.is_empty());
    let step = step.map(|step| msg::etcd_upgraded_first(&step.image_tag()));
    msg::concat(&back, &step)
}

fn describe_rotation_stage(stage: Stage) -> Message {
    match stage {
        Stage::ControlPlanes => msg::rotation_stage_control_planes(),
        Stage::Kubelets => msg::rotation_stage_kubelets(),
        Stage::Publish => msg::rotation_stage_publish(),
        Stage::Check | Stage::Hosts | Stage::Prepare | Stage::Snapshot | Stage::Etcd | Stage::Settings => {
            msg::stage_check_configuration()
        }
    }
}

/// Describes `stage` if the current run of the cluster's rollout is a conversion, and does other work in that stage.
fn describe_conversion_stage(cluster: &Cluster, stage: Stage) -> Option<Message> {
    let conversion = cluster.rolling_conversion()?;
    match stage {
        Stage::Etcd => conversion.layout.etcd.as_ref().map(|_| msg::stage_convert_etcd()),
        Stage::ControlPlanes => Some(msg::stage_convert_control_planes()),
        Stage::Kubelets => Some(msg::stage_convert_kubelets()),
        Stage::Check | Stage::Hosts | Stage::Prepare | Stage::Snapshot | Stage::Settings | Stage::Publish => None,
    }
}

/// Describes the current run of the cluster's rollout if it switches nodes to another endpoint.
fn describe_endpoint_switch(cluster: &Cluster) -> Option<Message> {
    let generation = cluster.rolling_generation()?;
    let switches = cluster.configuration.retires_address(generation);
    switches.then(|| msg::stage_switch_endpoint(&generation.settings.endpoint))
}

/// Checks whether the current run of `rollout` has updated all that it must.
fn is_run_complete(state: &State, cluster: &Cluster, rollout: &Rollout) -> bool {
    let nodes = || state.nodes_of(&cluster.id);
    // A generation's late workers are updated by the next rollout.
    let has_kubelets = cluster.rolling_generation().is_some()
        || nodes().all(|node| !cluster.needs_of(node).contains(JobKind::UpdateKubelet));
    let has_keys = rollout.kind() != Kind::CaRotation
        || (rollout.publication == Publication::Done
            && nodes().all(|node| cluster.rotation_needs(rollout, node) == JobKinds::default()));
    let is_converted = cluster.rolling_conversion().is_none();
    has_kubelets && has_keys && is_converted && state.are_control_planes_updated(cluster)
}

fn end_run(state: &mut State, id: &ClusterId) {
    if state.end_rotation_pass(id) {
        return enter_stage(state, id, Stage::Check);
    }
    let now_ms = state.now_ms;
    let Some(upgrade) = state.clusters.get_mut(id).and_then(|cluster| cluster.maintenance.running_mut()) else {
        return;
    };
    if upgrade.generation().is_some() {
        upgrade.generations.remove(0);
        if !(upgrade.generations.is_empty() && upgrade.releases.is_empty()) {
            upgrade.inspection_from_ms = now_ms;
            return enter_stage(state, id, Stage::Check);
        }
    } else if upgrade.at + 1 < upgrade.releases.len() {
        (upgrade.at, upgrade.inspection_from_ms) = (upgrade.at + 1, now_ms);
        return enter_stage(state, id, Stage::Check);
    }
    upgrade.ended_ms = now_ms;
    let (number, seconds) = (upgrade.number, (now_ms - upgrade.began_ms) / 1000);
    let done = if matches!(upgrade.kind(), Kind::CaRotation | Kind::Conversion) {
        msg::rollout_completed(&upgrade.target())
    } else if upgrade.releases.is_empty() {
        msg::configuration_rollout_completed(&upgrade.last_generation, &seconds)
    } else {
        msg::upgrade_completed(&upgrade.from, &upgrade.to(), &seconds)
    };
    let skipped = state.nodes_of(id).filter(|node| node.maintenance.skipped_in == number).count();
    let text = if skipped == 0 { done } else { msg::upgrade_completed_with_skips(&done, &skipped) };
    state.event(skipped > 0, Reason::RolloutEnded, text, Some(id.clone()), None);
    state.request_backup();
    // Control planes may have waited for the rollout.
    state.refresh_cluster(id);
}

fn start_cycle(state: &mut State, cluster_id: &ClusterId, id: &NodeId, purpose: Purpose) -> Result<(), Refusal> {
    let (cluster, node, now_ms) = (state.cluster(cluster_id)?, state.node(id)?, state.now_ms);
    let own = &node.maintenance;
    require(
        !own.cycle.as_ref().is_some_and(Cycle::is_active) && node.maintenance_job().is_none() && own.failure.is_none(),
    )?;
    let overrides = match (state.request_of(cluster, node, now_ms), cluster.maintenance.running()) {
        (Some(request), _) if request.purpose == purpose => request.overrides,
        (None, Some(rollout)) if purpose == Purpose::Update => {
            // A kubelet must not be newer than an API server.
            require(
                cluster.needs_of(node).contains(JobKind::UpdateKubelet) && state.are_control_planes_updated(cluster),
            )?;
            require(state.order_blocker(cluster, now_ms).is_none())?;
            rollout.overrides()
        }
        _ => return require(false),
    };
    if let Some(patch) = state.pending_patch(node).filter(|_| purpose == Purpose::Operation(Kind::Patch)) {
        require(patch.group_of(id).is_none_or(|group| state.why_patch_is_unsoaked(patch, group, now_ms).is_none()))?;
    }
    if let Some(blocker) = state.blocker(node, Disruption::Evict, overrides, now_ms) {
        return Err(blocker.refusal(node));
    }
    let (Some(cluster), Some(node)) = (state.clusters.get(cluster_id), state.nodes.get_mut(id)) else { return Ok(()) };
    let own = &mut node.maintenance;
    let request = own.request.take();
    let (drain, now) = request.as_ref().map(|request| (request.drain.clone(), request.now)).unwrap_or_default();
    let hold = (purpose == Purpose::Drain).then(|| Hold::requested(drain.clone(), now_ms));
    own.replace_cycle(Cycle { drain, now, hold, ..Cycle::new(purpose, Step::Draining, now_ms) });
    let required = (purpose == Purpose::Reboot && request.is_none()).then(msg::reboot_required);
    let text = if own.cycle.as_ref().is_some_and(Cycle::only_cordons) {
        msg::cordon_started()
    } else {
        msg::drain_started(&cluster.describe_purpose(purpose), &required)
    };
    state.node_event(false, Reason::MaintenanceStarted, text, id);
    if purpose == Purpose::Update {
        state.begin_probe(id);
    } else if let Purpose::Operation(kind) = purpose {
        state.begin_step_cycle(id, kind);
    }
    state.refresh_node(id);
    Ok(())
}

impl Cluster {
    /// Formats the maintenance purpose for the Node's annotation.
    pub fn describe_purpose(&self, purpose: Purpose) -> Message {
        let upgrade = self.maintenance.running().filter(|_| purpose == Purpose::Update);
        upgrade.map_or_else(
            || purpose.to_message(),
            |upgrade| {
                upgrade.generation().map_or_else(|| msg::upgrade_to(&upgrade.version()), |it| msg::generation(&it))
            },
        )
    }
}
