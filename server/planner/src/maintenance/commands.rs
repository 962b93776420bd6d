//! Turns the scheduler's moves into the commands that the leader proposes, with their job inputs.

use std::collections::BTreeSet;

use muster_model::{
    enums::OsUpdates,
    job::{JobArgument, UndrainedReboot},
    maintenance::upgrade::Target,
    release::EtcdStep,
};
use muster_state::{
    NodeId, State,
    command::{AdvanceMaintenance, MaintenanceMove},
    maintenance::probe::Probe,
    record::{Cluster, JobKind, Node, Origin},
};

use super::{MaintenancePlan, Move, TaskOrigin, observe::proves_host_settings};

/// The maximum number of moves that are proposed together, so that they do not delay other commands.
/// The next plan has the rest.
const MOVES_MAX: usize = 500;
/// The minimum time between a cluster's automatic patches, in milliseconds. It is less than a day, so that a daily
/// maintenance window never comes too early.
const AUTOMATIC_PATCH_INTERVAL_MS: u64 = 20 * 3_600_000;

/// Returns the commands for a cluster's `plan`, which was made at `now_ms`.
#[must_use]
pub fn commands(
    state: &State,
    cluster: &Cluster,
    plan: Option<&MaintenancePlan<'_>>,
    now_ms: u64,
) -> Vec<AdvanceMaintenance> {
    let command =
        |next| AdvanceMaintenance { cluster: cluster.id.clone(), position: cluster.maintenance.position(), next };
    // The plan does not know these cycles yet.
    let heirs = cluster.maintenance.left_cycles.keys().filter_map(|name| state.node_named(&cluster.id, name));
    let inherited: Vec<_> = heirs.map(|node| command(MaintenanceMove::InheritCycle(node.id.clone()))).collect();
    if !inherited.is_empty() {
        return inherited;
    }
    let mut all = Vec::from_iter(state.is_soak_outdated(cluster, now_ms).then_some(MaintenanceMove::ObserveSoak));
    all.extend(crate::defragmentation::is_due(state, cluster, now_ms).then_some(MaintenanceMove::StartDefragmentation));
    let unpatched = due_patches(state, cluster, now_ms);
    if !unpatched.is_empty() {
        all.push(MaintenanceMove::StartPatch(unpatched));
    } else if let Some(plan) = plan {
        let moves = plan.plan.moves.iter().take(MOVES_MAX);
        all.extend(moves.filter_map(|next| explicit_move(state, cluster, plan, next, now_ms)));
    }
    all.into_iter().map(command).collect()
}

/// Returns the nodes whose automatic patch must start now.
fn due_patches(state: &State, cluster: &Cluster, now_ms: u64) -> BTreeSet<NodeId> {
    let record = &cluster.maintenance;
    let is_time = record.patched_ms == 0 || now_ms.saturating_sub(record.patched_ms) >= AUTOMATIC_PATCH_INTERVAL_MS;
    let is_wanted = cluster.spec.pools.iter().any(|pool| pool.os_updates != OsUpdates::None);
    if !is_time || !is_wanted || !state.may_drain_automatically(cluster, now_ms) {
        return BTreeSet::new();
    }
    let due = state.nodes_of(&cluster.id).filter(|node| state.may_patch_automatically(cluster, node));
    due.map(|node| node.id.clone()).collect()
}

fn explicit_move(
    state: &State,
    cluster: &Cluster,
    MaintenancePlan { nodes, view, .. }: &MaintenancePlan<'_>,
    next: &Move,
    now_ms: u64,
) -> Option<MaintenanceMove> {
    let id = |at: usize| nodes[at].id.clone();
    Some(match *next {
        Move::EnterStage(stage) => MaintenanceMove::EnterStage(stage),
        Move::EndRun => MaintenanceMove::EndRun,
        Move::StartJob(at, kind) => {
            let argument = job_argument(state, cluster, nodes[at], kind, now_ms);
            MaintenanceMove::StartJob { node: id(at), kind, argument }
        }
        Move::StartTask(at) => {
            let task = view.nodes[at].task.as_ref()?;
            match task.origin {
                TaskOrigin::Background { failures } => {
                    MaintenanceMove::StartTask { node: id(at), kind: task.job, failures }
                }
                TaskOrigin::Step => MaintenanceMove::StartStep { node: id(at), kind: task.job },
            }
        }
        Move::LeaveOut(at) => {
            let (operation, why) = view.nodes[at].left_out.clone()?;
            MaintenanceMove::LeaveOut { operation, node: id(at), why }
        }
        Move::RebootUndrained(at) => {
            let is_forced = nodes[at].maintenance.request.as_ref().is_some_and(|it| it.allows_quorum_loss);
            let mode = if is_forced { UndrainedReboot::Force } else { UndrainedReboot::KeepQuorum };
            let argument = JobArgument::Reboot { boot_id: nodes[at].boot_id.clone(), undrained: Some(mode) };
            MaintenanceMove::StartJob { node: id(at), kind: JobKind::Reboot, argument }
        }
        Move::StartCycle(at, purpose) => MaintenanceMove::StartCycle { node: id(at), purpose },
        Move::DrainAgain(at) => MaintenanceMove::DrainAgain(id(at)),
        Move::Return(at) => MaintenanceMove::Return(id(at)),
        Move::LeaveBehind(at) => MaintenanceMove::LeaveBehind(id(at)),
        Move::Remove(at, ref step) => MaintenanceMove::Remove { node: id(at), step: step.clone() },
    })
}

fn job_argument(state: &State, cluster: &Cluster, node: &Node, kind: JobKind, now_ms: u64) -> JobArgument {
    let of_step = node.maintenance.cycle.as_ref().and_then(|cycle| cycle.work.as_ref()).filter(|work| work.job == kind);
    if kind == JobKind::Reboot {
        JobArgument::Reboot { boot_id: node.boot_to_leave().to_owned(), undrained: None }
    } else if let Some(work) = of_step {
        work.argument.clone()
    } else if kind.removes_node() {
        cluster.removal_argument(kind)
    } else if kind.updates_pki() {
        JobArgument::None
    } else {
        target(state, cluster, node, kind, now_ms).map(|it| JobArgument::Update(Box::new(it))).unwrap_or_default()
    }
}

/// Checks whether the job `kind` of `node` must pass the probe gate, because the node is its pool's canary.
fn is_probed(state: &State, cluster: &Cluster, node: &Node, kind: JobKind) -> bool {
    if kind != JobKind::UpdateHost {
        let has_started_pod = node.maintenance.cycle.as_ref().is_some_and(|it| it.probe == Some(Probe::Passed));
        return kind == JobKind::UpdateKubelet && has_started_pod;
    }
    let Some(pool) = cluster.pool_of(node).filter(|pool| pool.health_gate.probe != Some(false)) else { return false };
    let mut members = state.nodes_of(&cluster.id).filter(|it| it.placement().is_some_and(|it| it.pool == pool.name));
    !node.sandbox_image().is_empty() && !members.any(|member| proves_host_settings(cluster, member))
}

/// Builds the input for a node's update job. The version to install comes from the cluster's
/// latest rollout, even if that rollout was cancelled.
fn target(state: &State, cluster: &Cluster, node: &Node, kind: JobKind, now_ms: u64) -> Option<Target> {
    let upgrade = cluster.maintenance.rollout.as_ref()?;
    let is_first = matches!(kind, JobKind::UpgradeEtcd | JobKind::UpdateControlPlane)
        && !state.control_planes(&cluster.id).any(|other| other.has_done(upgrade, kind));
    let etcd_step = EtcdStep::before(upgrade.version()).filter(|_| !upgrade.old_members.is_empty());
    let is_repair = kind == JobKind::RepairControlPlane;
    // A repair gets the managed files that the node last applied, if they are still stored.
    let applied =
        || cluster.configuration.generation(cluster.generation_of(node)).unwrap_or(&cluster.configuration.published);
    let generation = if is_repair { Some(applied().number) } else { upgrade.generation() };
    let clearance = cluster.key_clearance(node, now_ms).filter(|_| kind == JobKind::UpdateControlPlane);
    Some(Target {
        cleared_keys: clearance.map(|it| it.keys.clone()).unwrap_or_default(),
        version: upgrade.version().to_owned(),
        generation: generation.unwrap_or_default(),
        force: is_repair && upgrade.options.allows_quorum_loss,
        overwrite_drift: upgrade.options.overwrite_drift,
        etcd_tag: etcd_step.map(EtcdStep::image_tag).unwrap_or_default(),
        first: is_first,
        patches: cluster.patches_of(node),
        imported: cluster.origin != Origin::Created,
        ignored_checks: cluster.ignored_checks(node).into_iter().map(str::to_owned).collect(),
        probe: is_probed(state, cluster, node, kind),
        trial_start: kind == JobKind::PrepareUpdate
            && node.is_control_plane()
            && state.due_trial_start(cluster, now_ms).is_some_and(|host| host.id == node.id),
        ..state.software_target(cluster, node, upgrade.release())
    })
}
