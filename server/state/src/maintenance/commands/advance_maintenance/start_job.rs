//! Checks and applies [`MaintenanceMove::StartJob`](super::MaintenanceMove::StartJob).

use muster_model::job::{JobArgument, UndrainedReboot};

use super::require;
use crate::{
    Change, ClusterId, NodeId, Reason, Refusal, State,
    disruption::{Disruption, Override},
    maintenance::{
        Progress,
        policy::REPAIR_OVERRIDES,
        record::{Cycle, Purpose, Stage, Step},
    },
    message::msg,
    nodes::control_planes::why_unable,
    record::{Cluster, Job, JobInput, JobKind, Node},
};

pub(super) fn apply(
    state: &mut State,
    cluster_id: &ClusterId,
    id: &NodeId,
    kind: JobKind,
    argument: JobArgument,
) -> Result<(), Refusal> {
    let (cluster, node, now_ms) = (state.cluster(cluster_id)?, state.node(id)?, state.now_ms);
    require(why_unable(node, kind).is_none())?;
    if kind.updates_pki() {
        return state.start_rotation_job(cluster_id, id, kind);
    }
    require(node.maintenance_job().is_none() && node.maintenance.failure.is_none())?;
    let Some(overrides) = check(state, cluster, node, kind, &argument) else { return require(false) };
    let permit = state.permit(id, kind, overrides)?;
    let is_of_cycle = cluster.cycle_job(node) == Some(kind);
    if let Some(rollout) = state.clusters.get_mut(cluster_id).and_then(|it| it.maintenance.running_mut()) {
        let used = rollout.key_clearance.take_if(|_| kind == JobKind::UpdateControlPlane);
        state.changes.extend(used.map(|_| Change::Cluster(cluster_id.clone())));
    }
    if kind.removes_node() {
        state.prepare_removal_job(id, kind);
    }
    let Some(own) = state.nodes.get_mut(id).map(|node| &mut node.maintenance) else { return Ok(()) };
    let is_undrained = matches!(argument, JobArgument::Reboot { undrained: Some(_), .. });
    if is_undrained {
        own.replace_cycle(Cycle { now: true, ..Cycle::new(Purpose::Reboot, Step::Working, now_ms) });
        own.request = None;
    } else if is_of_cycle || kind.removes_node() {
        own.cycle.iter_mut().for_each(|cycle| cycle.enter(Step::Working, now_ms));
    }
    if let JobArgument::Reboot { boot_id, .. } = &argument {
        own.cycle.iter_mut().for_each(|cycle| cycle.boot_id = Some(boot_id.clone()));
        own.rebooted_ms = now_ms;
    }
    state.add_job(permit, |job| Job { input: JobInput::Maintenance(argument), ..job });
    if is_undrained {
        state.node_event(true, Reason::MaintenanceStarted, msg::rebooting_without_drain(), id);
    }
    state.refresh_if_exclusive(kind, id);
    Ok(())
}

/// Returns the job's overrides of the disruption policy, or `None` if a precondition does not hold.
fn check(
    state: &State,
    cluster: &Cluster,
    node: &Node,
    kind: JobKind,
    argument: &JobArgument,
) -> Option<&'static [Override]> {
    let now_ms = state.now_ms;
    let cycle = state.cycle_view(cluster, node, now_ms).filter(|cycle| cycle.job == Some(kind));
    let is_drained =
        cycle.is_some_and(|it| matches!(it.step, Step::Drained | Step::Working) && it.progress == Progress::Ready);
    let started = |precondition: bool| precondition.then_some(&[Override::Started][..]);
    if let JobArgument::Reboot { boot_id, undrained } = argument {
        let Some(mode) = undrained else {
            return started(is_drained && kind == JobKind::Reboot && boot_id == node.boot_to_leave());
        };
        let request = state.undrained_reboot_request(cluster, node).filter(|_| kind == JobKind::Reboot)?;
        let is_safe = state.why_etcd_must_run(cluster, node, request).is_none()
            && (*mode == UndrainedReboot::KeepQuorum || request.allows_quorum_loss);
        return (is_safe && *boot_id == node.boot_id).then(|| request.repair_overrides());
    } else if kind.removes_node() {
        return started(
            *argument == cluster.removal_argument(kind) && state.may_run_removal_job(cluster, node, kind, is_drained),
        );
    }
    if let Some(work) = node.maintenance.cycle.as_ref().and_then(|it| it.work.as_ref()).filter(|it| it.job == kind) {
        return started(is_drained && *argument == work.argument);
    }
    let target = argument.update_target()?;
    if cycle.is_some() {
        return started(is_drained && kind != JobKind::Reboot);
    }
    let rollout = cluster.maintenance.running().filter(|_| !state.rollout_awaits_removal(cluster, node))?;
    if kind == JobKind::RepairControlPlane {
        return cluster.is_repair_due(rollout, node).then_some(REPAIR_OVERRIDES);
    }
    let needs = cluster.needs_of(node);
    // Everything else follows the download and the snapshot, and the kubelet's update needs a drain.
    let is_prepared = !needs.contains(JobKind::PrepareUpdate) && cluster.maintenance.stage() > Some(Stage::Snapshot);
    let is_in_order =
        kind.prepares_update() || kind == JobKind::UpdateHost || (is_prepared && kind != JobKind::UpdateKubelet);
    // The API server would be pointed to a local member that it has no client certificate for.
    let is_in_order = is_in_order && !(kind == JobKind::UpdateControlPlane && needs.contains(JobKind::ConvertEtcd));
    let cleared = cluster.key_clearance(node, now_ms).map_or(&[][..], |clearance| &clearance.keys);
    let keeps_data_readable = kind != JobKind::UpdateControlPlane
        || (!cluster.needs_key_check(node, now_ms) && target.cleared_keys == cleared);
    let has_soaked = Disruption::of(kind).is_none() || state.order_blocker(cluster, now_ms).is_none();
    (needs.contains(kind) && is_in_order && keeps_data_readable && has_soaked).then(|| rollout.overrides())
}
