use std::collections::BTreeSet;

use muster_cluster::{
    job::{JobArgument, UndrainedReboot},
    maintenance::{
        drain::{Drain, DrainedNode},
        gates::NodeCheck,
        upgrade::Target,
    },
    release::{EtcdStep, EtcdVerdict, VersionNumbers},
};
use serde::{Deserialize, Serialize};

use crate::{
    Change, ClusterId, NodeId, Reason, Refusal, State,
    command::Publication,
    limits,
    maintenance::{
        Move,
        probe::Probe,
        record::{Cycle, Purpose, Stage, StageEntry, Step},
    },
    message::{Message, ToMessage, msg},
    record::{Cluster, Job, JobInput, JobKind, Node, Origin},
    state::Context,
};

/// The maximum number of planned maintenance actions that one command applies, so that it does not
/// delay other commands. The next command applies the rest.
const MOVES_MAX: usize = 500;
/// The maximum length of an upgrade's history of stages. It allows every stage to be entered twice
/// for each Kubernetes version.
const STAGES_KEPT: usize = 48;
/// The maximum age, in milliseconds, of the last etcd inspection when an upgrade starts to restart
/// control-plane nodes.
const ETCD_INSPECTION_AGE_MAX_MS: u64 = 60_000;

/// Runs the maintenance planner for a cluster and applies the planned actions, if any.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AdvanceMaintenance {
    /// The cluster.
    pub cluster: ClusterId,
}

impl AdvanceMaintenance {
    pub(crate) fn apply(self, state: &mut State, context: Context) -> Result<(), Refusal> {
        let id = &self.cluster;
        transfer_orphaned_cycles(state, id);
        let Some(outlook) = state.plan_maintenance(state.cluster(id)?, context.now_ms) else { return Ok(()) };
        let (nodes, plan): (Vec<NodeId>, _) =
            (outlook.nodes.iter().map(|node| node.id.clone()).collect(), outlook.plan);
        for next in plan.moves.iter().take(MOVES_MAX) {
            match *next {
                Move::Enter(stage) => enter_stage(state, id, stage),
                Move::EndVersion => end_version(state, id),
                Move::Open(at, kind) if kind.removes_node() => state.open_removal_job(&nodes[at], kind),
                Move::Remove(at) => state.advance_removal(id, &nodes[at], context),
                Move::Open(at, kind) => open_job(state, id, &nodes[at], kind),
                Move::Begin(at, purpose) => begin_cycle(state, id, &nodes[at], purpose),
                Move::DrainAgain(at) => {
                    let cycle = state.nodes.get_mut(&nodes[at]).and_then(|node| node.maintenance.cycle.as_mut());
                    cycle.into_iter().for_each(|cycle| cycle.enter(Step::Draining, context.now_ms));
                    state.refresh_node(&nodes[at]);
                }
                Move::RebootUndrained(at) => reboot_undrained(state, &nodes[at]),
                Move::Return(at) => {
                    state.note_return(&nodes[at]);
                    state.refresh_node(&nodes[at]);
                    state.refresh_if_exclusive(JobKind::Reboot, &nodes[at]);
                }
            }
        }
        if !plan.moves.is_empty() {
            state.record_maintenance_progress(id);
        }
        Ok(())
    }
}

fn transfer_orphaned_cycles(state: &mut State, id: &ClusterId) {
    let Some(cluster) = state.clusters.get_mut(id) else { return };
    cluster.maintenance.left_cycles.retain(|name, cycle| {
        let Some(node) = state.index.by_name(id, name).and_then(|node| state.nodes.get_mut(node)) else { return true };
        // Unless the node is returning from its reboot, only the uncordon remains to be done.
        if !(node.upgrades_by_reboot() && cycle.is_at_work() && cycle.boot_id.is_some()) {
            cycle.leave(state.now_ms);
        }
        node.maintenance.cycle.get_or_insert_with(|| cycle.clone());
        state.changes.extend([Change::Node(node.id.clone()), Change::Cluster(id.clone())]);
        false
    });
}

pub(super) fn enter_stage(state: &mut State, id: &ClusterId, stage: Stage) {
    let (now_ms, next_event) = (state.now_ms, state.last_event + 1);
    let Ok(cluster) = state.cluster(id) else { return };
    let (verdict, snapshot) =
        (cluster.etcd_verdict(), state.newest_snapshot(cluster).map(|it| (it.number, it.taken_ms)));
    let switch = describe_endpoint_switch(cluster);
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
    }
    let generation = upgrade.generation();
    // Only the snapshot before the first version is from before the upgrade.
    let begins_upgrade = upgrade.stages.last().is_some_and(|it| it.stage == Stage::Snapshot)
        && (generation, upgrade.at) == (None, 0)
        && newest < VersionNumbers::of(upgrade.version());
    let what = match stage {
        Stage::Check if generation.is_some() => msg::stage_check_configuration(),
        Stage::Prepare if generation.is_some() => msg::stage_prepare_configuration(),
        Stage::Snapshot if generation.is_some() => msg::stage_configuration_checked(),
        Stage::Etcd if generation.is_some() => {
            snapshot.map_or_else(msg::no_snapshot_taken, |(number, _)| msg::rollback_point(&number))
        }
        Stage::ControlPlanes if generation.is_some() => msg::stage_configure_control_planes(),
        Stage::Settings if generation.is_some() => msg::stage_control_planes_configured(),
        Stage::Kubelets if generation.is_some() => switch.unwrap_or_else(msg::stage_configure_kubelets),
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
        Stage::Etcd => {
            let back = match snapshot {
                _ if newest >= VersionNumbers::of(upgrade.version()) => msg::rollback_needs_earlier_snapshot(),
                Some((number, _)) => msg::rollback_point(&number),
                None => msg::no_snapshot_taken(),
            };
            let step = EtcdStep::before(upgrade.version()).filter(|_| !upgrade.old_members.is_empty());
            let step = step.map(|step| msg::etcd_upgraded_first(&step.image_tag()));
            msg::concat(&back, &step)
        }
        Stage::ControlPlanes => msg::stage_control_planes(),
        Stage::Settings => msg::stage_settings(),
        Stage::Kubelets => msg::stage_kubelets(),
    };
    let version = upgrade.version().to_owned();
    let text = msg::detail(&generation.map_or_else(|| version.to_message(), |number| msg::generation(&number)), &what);
    upgrade.stages.push(StageEntry { version, generation: generation.unwrap_or_default(), stage, at_ms: now_ms });
    upgrade.stages.drain(..upgrade.stages.len().saturating_sub(STAGES_KEPT));
    if let Some((cluster, number)) = state.clusters.get_mut(id).zip(generation).filter(|_| stage > Stage::Prepare) {
        cluster.configuration.generation_mut(number).into_iter().for_each(|generation| generation.started = true);
    }
    if begins_upgrade {
        state.pin_before_upgrade(id, snapshot.map(|(number, _)| number));
    }
    state.event(false, Reason::RolloutAdvanced, text, Some(id.clone()), None);
    state.refresh_cluster(id);
}

/// Describes the current pass of the cluster's rollout if it switches nodes to another endpoint.
fn describe_endpoint_switch(cluster: &Cluster) -> Option<Message> {
    let generation = cluster.rolling_generation()?;
    let switches = cluster.configuration.switches_endpoint(generation);
    switches.then(|| msg::stage_switch_endpoint(&generation.settings.endpoint))
}

fn end_version(state: &mut State, id: &ClusterId) {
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
    let done = if upgrade.releases.is_empty() {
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

fn open_job(state: &mut State, cluster_id: &ClusterId, id: &NodeId, kind: JobKind) {
    let now_ms = state.now_ms;
    let (Some(cluster), Some(node)) = (state.clusters.get(cluster_id), state.nodes.get(id)) else { return };
    let mut argument =
        target(state, cluster, node, kind).map(|it| JobArgument::Update(Box::new(it))).unwrap_or_default();
    let rollout = state.clusters.get_mut(cluster_id).and_then(|cluster| cluster.maintenance.running_mut());
    rollout.into_iter().filter(|_| kind == JobKind::UpdateControlPlane).for_each(|it| it.key_clearance = None);
    let Some(node) = state.nodes.get_mut(id) else { return };
    let is_of_cycle = matches!(kind, JobKind::UpdateKubelet | JobKind::Reboot);
    if let Some(cycle) = node.maintenance.cycle.as_mut().filter(|_| is_of_cycle) {
        cycle.enter(Step::Working, now_ms);
        // A reopened job keeps the same boot ID, so the machine reboots only once.
        if kind == JobKind::Reboot {
            let boot_id = cycle.boot_id.get_or_insert_with(|| node.boot_id.clone()).clone();
            argument = JobArgument::Reboot { boot_id, undrained: None };
            node.maintenance.rebooted_ms = now_ms;
        }
    }
    state.add_job(id, kind, |job| Job { input: JobInput::Maintenance(argument), ..job });
    state.refresh_if_exclusive(kind, id);
}

fn reboot_undrained(state: &mut State, id: &NodeId) {
    let Some(node) = state.nodes.get_mut(id) else { return };
    let own = &mut node.maintenance;
    let is_forced = own.request.take().is_some_and(|request| request.drain.force == Some(true));
    let (stays, boot_id) =
        (own.cycle.as_ref().is_some_and(|cycle| cycle.stays && !cycle.is_ending()), Some(node.boot_id.clone()));
    own.cycle = Some(Cycle { now: true, stays, boot_id, ..Cycle::new(Purpose::Reboot, Step::Working, state.now_ms) });
    own.rebooted_ms = state.now_ms;
    let mode = if is_forced { UndrainedReboot::Force } else { UndrainedReboot::KeepQuorum };
    let input = JobInput::Maintenance(JobArgument::Reboot { boot_id: node.boot_id.clone(), undrained: Some(mode) });
    state.add_job(id, JobKind::Reboot, |job| Job { input, ..job });
    state.node_event(true, Reason::MaintenanceStarted, msg::rebooting_without_drain(), id);
    state.refresh_if_exclusive(JobKind::Reboot, id);
}

/// Builds the input for a node's upgrade job. The version to install comes from the cluster's
/// latest upgrade, even if that upgrade was cancelled.
fn target(state: &State, cluster: &Cluster, node: &Node, kind: JobKind) -> Option<Target> {
    let upgrade = cluster.maintenance.rollout.as_ref()?;
    let fields = &cluster.spec.kubeadm;
    let sections = node.is_control_plane().then_some(&fields.init).into_iter().chain([&fields.join]);
    let ignored = sections.filter_map(|it| it["nodeRegistration"]["ignorePreflightErrors"].as_array()).flatten();
    let ignored: BTreeSet<&str> = ignored.filter_map(|check| check.as_str()).collect();
    let is_first = matches!(kind, JobKind::UpgradeEtcd | JobKind::UpdateControlPlane)
        && !state.control_planes(&cluster.id).any(|other| other.has_done(upgrade, kind));
    let etcd_step = EtcdStep::before(upgrade.version()).filter(|_| !upgrade.old_members.is_empty());
    let is_repair = kind == JobKind::RepairControlPlane;
    // A repair gets the managed files that the node last applied, if they are still stored.
    let applied =
        || cluster.configuration.generation(cluster.generation_of(node)).unwrap_or(&cluster.configuration.published);
    let generation = if is_repair { Some(applied().number) } else { upgrade.generation() };
    let clearance = cluster.key_clearance(node, state.now_ms).filter(|_| kind == JobKind::UpdateControlPlane);
    Some(Target {
        cleared_keys: clearance.map(|it| it.keys.clone()).unwrap_or_default(),
        version: upgrade.version().to_owned(),
        generation: generation.unwrap_or_default(),
        force: is_repair && upgrade.options.drain.force == Some(true),
        overwrite_drift: upgrade.options.overwrite_drift,
        etcd_tag: etcd_step.map(EtcdStep::image_tag).unwrap_or_default(),
        first: is_first,
        patches: cluster.patches_of(node),
        imported: cluster.origin != Origin::Created,
        ignored_checks: ignored.into_iter().map(str::to_owned).collect(),
        probe: kind == JobKind::UpdateKubelet
            && node.maintenance.cycle.as_ref().is_some_and(|cycle| cycle.probe == Some(Probe::Passed)),
        ..state.software_target(cluster, node, upgrade.release())
    })
}

fn begin_cycle(state: &mut State, cluster: &ClusterId, id: &NodeId, purpose: Purpose) {
    let (Some(cluster), Some(node)) = (state.clusters.get(cluster), state.nodes.get_mut(id)) else { return };
    let own = &mut node.maintenance;
    let (request, stays) = (own.request.take(), purpose == Purpose::Drain || own.cycle.is_some());
    let (drain, now) = request.as_ref().map(|request| (request.drain.clone(), request.now)).unwrap_or_default();
    own.cycle = Some(Cycle { drain, now, stays, ..Cycle::new(purpose, Step::Draining, state.now_ms) });
    let required = (purpose == Purpose::Reboot && request.is_none()).then(msg::reboot_required);
    let text = msg::drain_started(&describe_purpose(cluster, purpose), &required);
    state.node_event(false, Reason::MaintenanceStarted, text, id);
    if purpose == Purpose::Update {
        state.begin_probe(id);
    }
    state.refresh_node(id);
}

/// Formats the maintenance purpose for the Node's annotation.
fn describe_purpose(cluster: &Cluster, purpose: Purpose) -> Message {
    let upgrade = cluster.maintenance.running().filter(|_| purpose == Purpose::Update);
    upgrade.map_or_else(
        || purpose.to_message(),
        |upgrade| upgrade.generation().map_or_else(|| msg::upgrade_to(&upgrade.version()), |it| msg::generation(&it)),
    )
}

impl State {
    /// Returns the Nodes to drain, uncordon and verify in a cluster's next node sync, longest
    /// waiting first.
    pub fn node_sync(&self, cluster: &Cluster, now_ms: u64) -> Drain {
        let cycles = self.nodes_of(&cluster.id).filter_map(|node| Some((node, node.maintenance.cycle.as_ref()?)));
        let mut due: Vec<(&Node, &Cycle)> = cycles.filter(|(node, _)| self.is_in_sync(cluster, node, now_ms)).collect();
        due.sort_by_key(|(_, cycle)| cycle.sync_ms.max(cycle.step_ms));
        let at = |step| due.iter().filter(move |(_, cycle)| cycle.step == step).take(limits::SYNC_NODES_MAX);
        let drained = |(node, cycle): &(&Node, &Cycle)| DrainedNode {
            name: node.label(),
            why: describe_purpose(cluster, cycle.purpose).to_string(),
            options: cluster.drain_options(node, cycle),
            is_first_sync: cycle.daemons.is_none(),
        };
        let check = |(node, cycle): &(&Node, &Cycle)| NodeCheck {
            name: node.label(),
            daemons: cycle.daemons.clone().unwrap_or_default(),
            has_rebooted: cycle.boot_id.is_some(),
            pods: cluster
                .pool_of(node)
                .into_iter()
                .flat_map(|pool| pool.health_gate.pods.clone())
                .chain(cycle.probe_selector())
                .collect(),
        };
        Drain {
            drain: at(Step::Draining).map(drained).collect(),
            uncordon: at(Step::Uncordoning).map(|(node, _)| node.label()).collect(),
            verify: at(Step::Verifying).map(check).collect(),
            reads_leases: !cluster.maintenance.gate.leases.is_empty(),
        }
    }
}
