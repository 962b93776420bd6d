//! Builds the scheduler's input from the records of a cluster and its nodes.

use std::collections::{BTreeMap, BTreeSet};

use muster_model::{
    JobKinds,
    release::{EtcdVerdict, VersionNumbers},
};
use muster_state::{
    State,
    disruption::Rule,
    maintenance::record::Publication,
    maintenance::{
        SLOW_MS,
        policy::REPAIR_OVERRIDES,
        record::{Purpose, Rollout},
    },
    nodes::control_planes::why_unable,
    record::{Cluster, JobKind, Node, Role},
    removal::Leaving,
    topology::Domain,
};

use super::{
    Activity, Agent, Etcd, Exemption, Health, NodeView, PoolView, Recovery, RolloutView, UpdateResult, View, dns,
    passes::{CA_ROTATION, CONFIGURATION, CONVERSION, UPGRADE},
    steps::{self, Steps},
    tasks,
};
use crate::removal;

/// Marks the workers that are like an earlier one in what only the new kubelet and runtime can check.
fn allow_late_downloads(nodes: &[&Node], machines: &mut [NodeView]) {
    let mut seen = BTreeSet::new();
    for (node, machine) in nodes.iter().zip(machines) {
        let downloads = machine.needs.contains(JobKind::UpdateKubelet) && !node.upgrades_by_reboot();
        let is_eligible = downloads && !machine.is_control_plane() && machine.agent == Agent::Ready;
        let Some(report) = node.preflight.as_ref().filter(|_| is_eligible) else { continue };
        let software = [&report.kubelet_version, &report.kubelet_flags_digest, &report.container_runtime];
        machine.may_download_late = !seen.insert((machine.pool, &node.facts.architecture, &report.kernel, software));
    }
}

/// Adds what the operations with steps want of each node.
fn add_steps(steps: &Steps<'_>, nodes: &[&Node], machines: &mut [NodeView]) {
    let left_out: BTreeMap<_, _> = steps.left_out.iter().map(|((number, id), why)| (id, (*number, why))).collect();
    for (node, machine) in nodes.iter().zip(machines) {
        machine.left_out = left_out.get(&node.id).map(|(number, why)| (*number, (*why).clone()));
        machine.task = machine.task.take().or_else(|| steps.task(node));
        let current = machine.cycle.filter(|_| machine.is_in_cycle()).map(|cycle| cycle.purpose);
        if let Some(Purpose::Operation(kind)) = current.or(machine.request.map(|request| request.purpose)) {
            machine.step_canary = steps.cycle_membership(node, kind);
        }
    }
}

fn violations(state: &State, rules: &[Rule], cluster: &Cluster, node: Option<&Node>, now_ms: u64) -> Vec<Rule> {
    rules.iter().copied().filter(|rule| state.violation(*rule, cluster, node, now_ms).is_some()).collect()
}

/// Builds the view of `nodes`, which must be sorted by maintenance domain.
pub(super) fn view_of(state: &State, cluster: &Cluster, nodes: &[&Node], now_ms: u64) -> View {
    let (record, needs) = (&cluster.maintenance, cluster.needs());
    let mut machines: Vec<NodeView> =
        nodes.iter().map(|node| node_view(state, cluster, node, needs(node), now_ms)).collect();
    let steps = Steps::new(state, cluster, now_ms);
    if steps::are_open(state, cluster) {
        add_steps(&steps, nodes, &mut machines);
    }
    for at in 1..nodes.len() {
        let is_next = cluster.domain_of(nodes[at]) != cluster.domain_of(nodes[at - 1]);
        machines[at].domain = machines[at - 1].domain + usize::from(is_next);
    }
    let vacant: Vec<Domain<'_>> = state.vacant_domains(cluster).map(|(_, domain)| domain).collect();
    for (node, machine) in nodes.iter().zip(&mut machines) {
        let own = cluster.domain_of(node);
        let awaits_domain = own != Domain::Cluster && vacant.iter().any(|domain| *domain != own);
        let awaits_peer = node.is_control_plane() && state.absent_control_plane(cluster, node).is_some();
        machine.violations.extend(awaits_domain.then_some(Rule::Domain));
        machine.violations.extend(awaits_peer.then_some(Rule::Budget));
    }
    if record.running().and_then(|it| it.release()).is_some() {
        allow_late_downloads(nodes, &mut machines);
    }
    let pools = state.pool_usage(cluster).into_iter().zip(&cluster.spec.pools);
    let of_cluster = [Rule::Restore, Rule::DataChanged, Rule::Pause, Rule::Window];
    View {
        rollout: rollout_view(state, cluster, &machines, now_ms),
        violations: violations(state, &of_cluster, cluster, None, now_ms),
        has_fresh_sync: record.has_fresh_sync(now_ms),
        leases_renewed: state.are_leases_renewed(cluster),
        addons_ready: record.has_fresh_sync(now_ms) && record.has_seen_addons_ready(),
        pools: pools
            .map(|(usage, pool)| PoolView { usage, tolerance: state.failure_tolerance(cluster, pool) })
            .collect(),
        nodes: machines,
        canaries: steps.canaries,
        dns: dns::view(state, cluster, now_ms),
    }
}

fn rollout_view(state: &State, cluster: &Cluster, machines: &[NodeView], now_ms: u64) -> Option<RolloutView> {
    let (record, drift, generation) = (&cluster.maintenance, &cluster.drift, cluster.rolling_generation());
    let (rollout, stage) = record.running().zip(record.stage())?;
    let version = VersionNumbers::of(rollout.version());
    // A control plane that joined late is upgraded before any kubelet.
    let reports_version = |node: &Node| {
        cluster.health.api_server_versions.get(&node.label()).and_then(|text| VersionNumbers::of(text)) >= version
            || node.upgrade_needs(rollout, version).contains(JobKind::UpdateControlPlane)
    };
    Some(RolloutView {
        passes: if dns::precedes_rotation(cluster) {
            CA_ROTATION
        } else if cluster.rolling_rotation().is_some() {
            &CA_ROTATION[1..]
        } else if cluster.rolling_conversion().is_some() {
            CONVERSION
        } else if generation.is_some() {
            CONFIGURATION
        } else {
            UPGRADE
        },
        stage,
        overrides: rollout.overrides(),
        awaits_order: state.order_blocker(cluster, now_ms).is_some(),
        workers_overlap: state.may_workers_rotate_early(cluster),
        has_unready_addon: record.gate.addons.is_some(),
        has_node_ahead: match rollout.rotation {
            Some(_) => state.why_keys_are_stale(cluster).is_some(),
            None => state.has_node_ahead(cluster),
        },
        etcd: match cluster.etcd_verdict() {
            None => Etcd::Unknown,
            Some(EtcdVerdict::Unhealthy(_)) => Etcd::Unhealthy,
            Some(EtcdVerdict::TooOld(_)) => Etcd::TooOld,
            Some(EtcdVerdict::Old(old)) if old.iter().all(|it| rollout.old_members.contains(it)) => Etcd::OldAndListed,
            Some(EtcdVerdict::Old(_)) => Etcd::Old,
            Some(EtcdVerdict::Fit) => Etcd::Fit,
        },
        awaits_virtual_ip: generation.is_some_and(|it| cluster.configuration.switches_endpoint(it))
            && !cluster.spec.kubernetes.virtual_ip.is_empty()
            && !state.is_virtual_ip_applied(cluster),
        publication: match rollout.publication {
            Publication::Waiting(_) => None,
            Publication::Done => Some(true),
            Publication::Failed(_) => Some(false),
        },
        has_snapshot: rollout.options.no_snapshot
            || (generation.is_some() && !machines.iter().any(|it| it.needs.contains(JobKind::UpdateControlPlane)))
            || state.newest_snapshot(cluster).is_some_and(|snapshot| snapshot.taken_ms >= record.stage_ms()),
        settings_kept: generation.is_some()
            || ((drift.upgraded_ms == 0 || drift.settings.checked_ms > drift.upgraded_ms)
                && state.joined_control_planes(&cluster.id).all(reports_version)),
    })
}

fn node_view(state: &State, cluster: &Cluster, node: &Node, needs: JobKinds, now_ms: u64) -> NodeView {
    let (own, rollout) = (&node.maintenance, cluster.maintenance.running());
    let name = node.placement().map_or("", |place| place.name.as_str());
    let expects_outage = rollout.is_some_and(Rollout::expects_outage) && needs != JobKinds::default();
    let is_held_back = |evicts| !expects_outage && cluster.blocking_condition(name, evicts).is_some();
    NodeView {
        pool: cluster.pool_index(node),
        gated_pool: cluster.gated_pool(node).and_then(|pool| cluster.spec.pools.element_offset(pool)),
        domain: 0,
        holds_domain: state.holds_domain(cluster, node),
        role: node.placement().map_or(Role::Worker, |place| place.role),
        agent: Agent::of(node),
        availability: cluster.availability(node),
        readiness: state.readiness(cluster, node),
        violations: violations(state, &[Rule::Objects, Rule::Exclusion, Rule::Quorum], cluster, Some(node), now_ms),
        // A failed job may be the cause of a condition that names no node, and its retry the repair.
        health: if node.is_control_plane() && is_held_back(false) && !node.has_failed_restart() {
            Health::BlocksAll
        // A node that is already drained has no Pods to evict, and may be where DNS ran.
        } else if is_held_back(own.cycle.is_none()) {
            Health::BlocksDrain
        } else {
            Health::Healthy
        },
        exemption: match (expects_outage || state.may_repair(cluster, node, now_ms), cluster.ignores_addons(node)) {
            (true, _) => Exemption::All,
            (false, true) => Exemption::Addons,
            (false, false) => Exemption::None,
        },
        activity: match (&own.failure, node.maintenance_job()) {
            (Some(_), _) => Activity::Failed,
            (None, Some(job)) => Activity::Running(job.kind),
            (None, None) => Activity::Idle,
        },
        needs,
        result: match rollout {
            Some(rollout) if node.has_done(rollout, JobKind::UpdateKubelet) => UpdateResult::Updated,
            Some(rollout) if node.has_done(rollout, JobKind::ConvertKubelet) => UpdateResult::Updated,
            Some(rollout) if node.is_left_behind(rollout) => UpdateResult::LeftBehind,
            Some(_) | None => UpdateResult::None,
        },
        proves_host_settings: proves_host_settings(cluster, node),
        needs_key_check: cluster.needs_key_check(node, now_ms),
        may_download_late: false,
        serves_dns: cluster.maintenance.gate.dns_nodes.iter().any(|it| it == name),
        request: state.request_of(cluster, node, now_ms),
        cycle: state.cycle_view(cluster, node, now_ms),
        restarts_kubelet: node
            .open_jobs()
            .any(|job| dns::concerns(job.kind) || job.kind == JobKind::UpdateControlPlanePki),
        step_canary: None,
        left_out: None,
        task: tasks::due(state, cluster, node, now_ms),
        leaves_rollout: state.rollout_awaits_removal(cluster, node),
        recovery: recovery(state, cluster, node, now_ms),
        leaving: removal::plan(state, node, now_ms).map(|due| due.unwrap_or(Leaving::Waiting)),
    }
}

/// Returns the repair or reboot that `node` needs.
fn recovery(state: &State, cluster: &Cluster, node: &Node, now_ms: u64) -> Option<Recovery> {
    let (job, overrides, must_wait) = if let Some(request) = state.undrained_reboot_request(cluster, node) {
        (JobKind::Reboot, request.repair_overrides(), state.why_etcd_must_run(cluster, node, request).is_some())
    } else {
        let rollout = cluster.maintenance.running().filter(|rollout| cluster.is_repair_due(rollout, node))?;
        // For a few seconds after a restart, reports still show its downtime.
        let is_settled = now_ms.saturating_sub(cluster.maintenance.gate.restarted_ms) >= SLOW_MS
            || state.control_planes(&cluster.id).any(|it| it.has_done(rollout, JobKind::RepairControlPlane));
        (JobKind::RepairControlPlane, REPAIR_OVERRIDES, !is_settled)
    };
    Some(Recovery { job, overrides, must_wait: must_wait || why_unable(node, job).is_some() })
}

/// Checks whether `node` has applied its pool's new host settings in the running rollout.
pub(super) fn proves_host_settings(cluster: &Cluster, node: &Node) -> bool {
    let name = node.placement().map_or("", |place| place.name.as_str());
    cluster.maintenance.running().is_some_and(|it| node.has_done(it, JobKind::UpdateHost))
        && cluster.destination_of(node).is_none()
        && cluster.rolling_generation().is_some_and(|it| !it.settings.has_own_host_settings(name))
}
