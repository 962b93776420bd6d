//! Builds the maintenance planner's input from the records of a cluster and its nodes.

use std::collections::BTreeSet;

use muster_cluster::{
    JobKinds,
    enums::Reboot,
    maintenance::{drain::REBOOT_REQUIRED, upgrade::Inspection},
    release::{EtcdVerdict, VersionNumbers},
};

use super::{
    Activity, Agent, CycleView, Etcd, Exemption, Health, Machine, PoolView, Progress, Request, RolloutView,
    UpdateResult, View,
    passes::{CA_ROTATION, CONFIGURATION, UPGRADE},
    record::{ClusterMaintenance, Purpose, Rollout, Stage, Step},
};
use crate::{
    State,
    ca_rotation::record::RotationPass,
    command::Publication,
    configuration::Expected,
    disruption::{Override, Readiness, Rule, control_planes::why_down},
    record::{Cluster, JobKind, Node, Pool, Role},
    topology::Domain,
};

/// How long the list of unavailable Nodes, which the leader collects while draining, is considered
/// current.
const SYNC_FRESH_MS: u64 = 15_000;
/// How long Muster assumes that a drained Node is still empty, or that etcd members that responded
/// are still healthy.
const TRUSTED_MS: u64 = 60_000;
/// The minimum time between reboots of a machine that still reports that it needs one.
const REBOOT_INTERVAL_MIN_MS: u64 = 12 * 3_600_000;

fn jobs<const N: usize>(all: [(JobKind, bool); N]) -> JobKinds {
    all.into_iter().filter_map(|(kind, is_needed)| is_needed.then_some(kind)).collect()
}

/// Marks the workers that are like an earlier one in what only the new kubelet and runtime can check.
fn allow_late_downloads(nodes: &[&Node], machines: &mut [Machine]) {
    let mut seen = BTreeSet::new();
    for (node, machine) in nodes.iter().zip(machines) {
        let downloads = machine.needs.contains(JobKind::UpdateKubelet) && !node.upgrades_by_reboot();
        let is_eligible = downloads && !machine.is_control_plane() && machine.agent == Agent::Ready;
        let Some(report) = node.preflight.as_ref().filter(|_| is_eligible) else { continue };
        let software = [&report.kubelet_version, &report.kubelet_flags_digest, &report.container_runtime];
        machine.may_download_late = !seen.insert((machine.pool, &node.facts.architecture, &report.kernel, software));
    }
}

impl ClusterMaintenance {
    /// Checks whether the leader has recently listed which Nodes are unavailable.
    pub(crate) fn has_fresh_sync(&self, now_ms: u64) -> bool {
        now_ms.saturating_sub(self.sync_ms) < SYNC_FRESH_MS
    }
}

impl Node {
    pub(super) fn wants_reboot(&self, pool: Option<&Pool>, now_ms: u64) -> bool {
        pool.is_some_and(|pool| pool.reboot == Reboot::WhenRequired)
            && self.has_joined()
            && self.preflight.as_ref().is_some_and(|report| report.finding(REBOOT_REQUIRED).is_some())
            && now_ms.saturating_sub(self.maintenance.rebooted_ms) >= REBOOT_INTERVAL_MIN_MS
            && !(self.facts.ephemeral_state && self.is_control_plane())
    }

    /// Returns the jobs that the node still needs to reach the configuration generation `expected`.
    fn configuration_needs(&self, rollout: &Rollout, expected: &Expected<'_>) -> JobKinds {
        if self.maintenance.skipped_in == rollout.number {
            return JobKinds::default();
        }
        let outdated = expected.outdated(self, rollout.options.overwrite_drift);
        // The agent reports its new configuration before the result of its job.
        let has_job = |kind| self.maintenance_job().is_some_and(|job| job.kind == kind);
        let needs = |is_outdated: bool, kind| (is_outdated || has_job(kind)) && !self.has_done(rollout, kind);
        let control_plane = needs(outdated.control_plane, JobKind::UpdateControlPlane);
        let kubelet = needs(outdated.kubelet, JobKind::UpdateKubelet);
        let kubeconfigs = needs(outdated.kubeconfigs, JobKind::UpdateKubeconfigs);
        let fetch = needs(control_plane || kubeconfigs || kubelet, JobKind::PrepareUpdate);
        jobs([
            (JobKind::UpdateHost, needs(outdated.host, JobKind::UpdateHost)),
            (JobKind::PrepareUpdate, fetch),
            (JobKind::UpdateControlPlane, control_plane),
            (JobKind::UpdateKubeconfigs, kubeconfigs),
            (JobKind::UpdateKubelet, kubelet),
        ])
    }

    /// Checks whether an upgrade to `version` would downgrade the node. A backup can hold an upgrade
    /// that others have followed since.
    fn runs_later_than(&self, version: Option<VersionNumbers>) -> bool {
        let Some(report) = &self.preflight else { return false };
        if self.is_control_plane() {
            VersionNumbers::of(&report.api_server_version) > version
        } else {
            VersionNumbers::of(&report.kubelet_version) > version && self.runs_at_least(version)
        }
    }

    /// Returns the jobs that the node still needs to reach `version`, the Kubernetes version being
    /// rolled out.
    fn needs(&self, upgrade: &Rollout, version: Option<VersionNumbers>) -> JobKinds {
        let is_diskless = self.upgrades_by_reboot();
        // A diskless machine's image has only one version: the upgrade's last.
        let is_left_out = self.maintenance.skipped_in == upgrade.number
            || (is_diskless && upgrade.at + 1 < upgrade.releases.len())
            || (!self.has_joined() && self.has_stopped() && !self.is_returning());
        let lacks = |kind| !self.has_done(upgrade, kind);
        // During the node's cycle, the new kubelet may be installed but not running yet.
        let is_in_cycle = self.maintenance.cycle.as_ref().is_some_and(|cycle| cycle.purpose == Purpose::Update);
        let lacks_images = lacks(JobKind::PrepareImages) && lacks(JobKind::PrepareUpdate);
        let was_there = self.runs_at_least(version) && lacks_images && !is_in_cycle;
        if is_left_out || was_there || self.runs_later_than(version) || !lacks(JobKind::UpdateKubelet) {
            return JobKinds::default();
        }
        let is_old_member = |name: &String| self.placement().is_some_and(|place| place.name.as_str() == name);
        let is_old = self.is_control_plane() && upgrade.old_members.iter().any(is_old_member);
        jobs([
            (JobKind::PrepareImages, !is_diskless && lacks_images),
            (JobKind::PrepareUpdate, !is_diskless && lacks(JobKind::PrepareUpdate)),
            (JobKind::UpgradeEtcd, is_old && lacks(JobKind::UpgradeEtcd)),
            (JobKind::UpdateControlPlane, self.is_control_plane() && lacks(JobKind::UpdateControlPlane)),
            (JobKind::UpdateKubelet, true),
        ])
    }

    fn is_left_behind(&self, rollout: &Rollout) -> bool {
        self.maintenance.skipped_in == rollout.number && self.maintenance.tolerated_failure.is_some()
    }
}

impl Cluster {
    /// Checks whether a pass of a CA rotation has yet to restart its first node, and first spreads the DNS replicas.
    pub fn spreads_dns(&self) -> bool {
        let is_planned = self.pki.rotation.as_ref().is_some_and(|it| it.pass != RotationPass::Replace && !it.is_undone);
        is_planned && self.rolling_rotation().is_some() && self.maintenance.stage() == Some(Stage::Check)
    }

    /// Returns a function that gives the jobs that a node still needs in the rollout's current run.
    fn needs(&self) -> impl Fn(&Node) -> JobKinds {
        let rollout = self.maintenance.running();
        let version = rollout.and_then(|rollout| VersionNumbers::of(rollout.version()));
        let expected = self.rolling_generation().map(|generation| Expected::new(self, generation));
        move |node| match (rollout, &expected) {
            (Some(rollout), _) if rollout.rotation.is_some() => self.rotation_needs(node),
            (Some(rollout), Some(expected)) => node.configuration_needs(rollout, expected),
            (Some(rollout), None) => node.needs(rollout, version),
            (None, _) => JobKinds::default(),
        }
    }

    /// Returns the jobs that `node` still needs in the rollout's current run.
    pub(super) fn needs_of(&self, node: &Node) -> JobKinds {
        self.needs()(node)
    }

    /// Returns the job that follows the drain in the node's maintenance cycle, if any.
    pub(super) fn cycle_job(&self, node: &Node) -> Option<JobKind> {
        let cycle = node.maintenance.cycle.as_ref()?;
        match cycle.purpose {
            Purpose::Patch => Some(cycle.patch_job()),
            // A diskless machine changes its configuration in place.
            Purpose::Update if node.upgrades_by_reboot() && self.rolling_generation().is_none() => {
                Some(JobKind::Reboot)
            }
            Purpose::Update => Some(JobKind::UpdateKubelet),
            Purpose::Reboot => Some(JobKind::Reboot),
            Purpose::Remove if node.is_control_plane() => Some(JobKind::LeaveControlPlane),
            Purpose::Remove => Some(JobKind::Decommission),
            Purpose::Drain | Purpose::Return => None,
        }
    }

    /// Checks whether all etcd members except those named in `but` responded, in a cluster
    /// inspection that started at or after `from_ms`.
    fn are_etcd_members_healthy(&self, from_ms: u64, but: &[String]) -> bool {
        let answer = |mut inspection: Inspection| {
            let had_members = !inspection.etcd.is_empty();
            inspection.etcd.retain(|member| !but.contains(&member.name));
            (had_members && inspection.etcd.is_empty()) || inspection.etcd_problem().is_none()
        };
        self.inspection_since(from_ms).is_some_and(|inspection| self.spec.has_external_etcd() || answer(inspection))
    }
}

impl State {
    /// Returns the drain, reboot, removal or patch that waits to begin on `node`, if any.
    pub(super) fn request_of(&self, cluster: &Cluster, node: &Node, now_ms: u64) -> Option<Request> {
        if let Some(request) = &node.maintenance.request {
            let overrides: &[Override] = if request.now {
                &[Override::Now]
            } else if self.takes_no_capacity(cluster, node, request.purpose) {
                &[Override::Requested, Override::NotReady]
            } else {
                &[Override::Requested]
            };
            return Some(Request { purpose: request.purpose, overrides });
        }
        let is_idle = cluster.maintenance.running().is_none() && node.maintenance.cycle.is_none();
        self.patch_request(cluster, node).or_else(|| {
            (is_idle && node.wants_reboot(cluster.pool_of(node), now_ms))
                .then_some(Request { purpose: Purpose::Reboot, overrides: &[] })
        })
    }

    /// Checks whether a drain with this purpose leaves the cluster all the capacity that it has now.
    fn takes_no_capacity(&self, cluster: &Cluster, node: &Node, purpose: Purpose) -> bool {
        // The others cannot restart until a failed member is gone. Its removal has etcd's own limit.
        let frees_peers = || node.is_control_plane() && self.absent_control_plane(cluster, node).is_none();
        (purpose == Purpose::Reboot || (purpose == Purpose::Remove && frees_peers()))
            && self.readiness(cluster, node) == Readiness::NotReady
    }

    /// Checks that no control plane's components still need the rollout's current run.
    pub(crate) fn are_control_planes_updated(&self, cluster: &Cluster) -> bool {
        let needs = cluster.needs();
        let is_outdated = |jobs: JobKinds| {
            jobs.contains(JobKind::UpdateControlPlane) || jobs.contains(JobKind::UpdateControlPlanePki)
        };
        !self.control_planes(&cluster.id).map(needs).any(is_outdated)
    }

    /// Returns how many more workers of `pool` the running rollout may leave behind.
    pub(super) fn failure_tolerance(&self, cluster: &Cluster, pool: &Pool) -> u32 {
        let Some(rollout) = cluster.maintenance.running().filter(|_| pool.max_failed > 0) else { return 0 };
        let of_pool = self.nodes_of(&cluster.id).filter(|it| it.placement().is_some_and(|it| it.pool == pool.name));
        of_pool.filter(|node| node.is_left_behind(rollout)).fold(pool.max_failed, |left, _| left.saturating_sub(1))
    }

    fn member_name(&self, node: &Node) -> String {
        self.member_of(node).map_or_else(|| node.label(), |own| own.member.name.clone())
    }

    /// Checks whether `node` is healthy again after its reboot.
    pub(super) fn is_back(&self, cluster: &Cluster, node: &Node, now_ms: u64) -> bool {
        let Some(cycle) = node.maintenance.cycle.as_ref().filter(|it| it.step == Step::Returning) else { return false };
        let record = &cluster.maintenance;
        let is_ready = node.counts_as_ready()
            && record.sync_started_ms >= cycle.step_ms
            && !node.placement().is_some_and(|place| record.unavailable.contains(&place.name));
        let is_well = || {
            // A removal waits for this node, so this node must not wait for the member that is to be removed.
            let is_leaving = |it: &&Node| it.id != node.id && it.maintenance.removal.is_some();
            let leaving = self.control_planes(&cluster.id).filter(is_leaving).map(|it| self.member_name(it));
            why_down(node).is_none() && cluster.are_etcd_members_healthy(cycle.step_ms, &Vec::from_iter(leaving))
        };
        // If the reboot has not restored the API, it must not hold up the repair of other nodes.
        let was_in_vain = || {
            cycle.purpose == Purpose::Reboot && cycle.step_ms + TRUSTED_MS <= now_ms && self.is_api_down(cluster, node)
        };
        // No Node is read while etcd holds other data.
        let is_up_again = || {
            cycle.purpose == Purpose::Reboot
                && cluster.has_changed_data()
                && node.is_control_plane()
                && why_down(node).is_none()
        };
        node.why_unable().is_none()
            && ((is_ready && (!node.is_control_plane() || is_well())) || was_in_vain() || is_up_again())
    }

    /// Describes the node's maintenance cycle, if it has one.
    pub(super) fn cycle_view(&self, cluster: &Cluster, node: &Node, now_ms: u64) -> Option<CycleView> {
        let (cycle, job) = (node.maintenance.cycle.as_ref()?, cluster.cycle_job(node));
        let trusted_from_ms = now_ms.saturating_sub(TRUSTED_MS);
        // Update jobs check the other etcd members themselves.
        let awaits_etcd = || {
            node.is_control_plane()
                && job != Some(JobKind::UpdateKubelet)
                && !cluster.are_etcd_members_healthy(cycle.step_ms.max(trusted_from_ms), &[self.member_name(node)])
        };
        let progress = match cycle.step {
            Step::Draining if !self.may_evict(cluster, node, now_ms) => Progress::Pending,
            Step::Draining if cycle.is_slow(now_ms) => Progress::Slow,
            Step::Draining => Progress::Evicting,
            Step::Drained if cycle.awaits_probe() => Progress::AwaitsProbe,
            Step::Drained if cycle.step_ms < trusted_from_ms => Progress::Stale,
            Step::Drained | Step::Working if awaits_etcd() => Progress::AwaitsEtcd,
            Step::Drained | Step::Working => Progress::Ready,
            Step::Returning if self.is_back(cluster, node, now_ms) => Progress::Ready,
            Step::Returning | Step::Uncordoning | Step::Verifying | Step::Held => Progress::Pending,
        };
        Some(CycleView { purpose: cycle.purpose, job, step: cycle.step, progress, is_urgent: cycle.now })
    }

    fn violations(&self, rules: &[Rule], cluster: &Cluster, node: Option<&Node>, now_ms: u64) -> Vec<Rule> {
        rules.iter().copied().filter(|rule| self.violation(*rule, cluster, node, now_ms).is_some()).collect()
    }

    /// Builds the view of `nodes`, which must be sorted by maintenance domain.
    pub(super) fn view_of(&self, cluster: &Cluster, nodes: &[&Node], now_ms: u64) -> View {
        let (record, needs) = (&cluster.maintenance, cluster.needs());
        let mut machines: Vec<Machine> =
            nodes.iter().map(|node| self.machine(cluster, node, needs(node), now_ms)).collect();
        for operation in self.open_operations(&cluster.id).filter(|it| self.starts_jobs(it)) {
            for (node, machine) in nodes.iter().zip(&mut machines).filter(|(_, it)| it.task.is_none()) {
                machine.task = operation.task(node);
            }
        }
        for at in 1..nodes.len() {
            let is_next = cluster.domain_of(nodes[at]) != cluster.domain_of(nodes[at - 1]);
            machines[at].domain = machines[at - 1].domain + usize::from(is_next);
        }
        let vacant: Vec<Domain<'_>> = self.vacant_places(cluster).map(|(_, place)| place.domain()).collect();
        for (node, machine) in nodes.iter().zip(&mut machines) {
            let own = cluster.domain_of(node);
            let awaits_domain = own != Domain::Cluster && vacant.iter().any(|domain| *domain != own);
            let awaits_peer = node.is_control_plane() && self.absent_control_plane(cluster, node).is_some();
            machine.violations.extend(awaits_domain.then_some(Rule::Domain));
            machine.violations.extend(awaits_peer.then_some(Rule::Budget));
        }
        if record.running().is_some_and(|it| it.generation().is_none()) {
            allow_late_downloads(nodes, &mut machines);
        }
        let pools = self.pool_usage(cluster).into_iter().zip(&cluster.spec.pools);
        let of_cluster = [Rule::Restore, Rule::DataChanged, Rule::Pause, Rule::Window];
        View {
            rollout: self.rollout_view(cluster, &machines),
            violations: self.violations(&of_cluster, cluster, None, now_ms),
            has_fresh_sync: record.has_fresh_sync(now_ms),
            leases_renewed: self.are_leases_renewed(cluster),
            addons_ready: record.has_fresh_sync(now_ms) && record.has_seen_addons_ready(),
            pools: pools
                .map(|(usage, pool)| PoolView { usage, tolerance: self.failure_tolerance(cluster, pool) })
                .collect(),
            machines,
        }
    }

    fn rollout_view(&self, cluster: &Cluster, machines: &[Machine]) -> Option<RolloutView> {
        let (record, drift, generation) = (&cluster.maintenance, &cluster.drift, cluster.rolling_generation());
        let (rollout, stage) = record.running().zip(record.stage())?;
        let version = VersionNumbers::of(rollout.version());
        // A control plane that joined late is upgraded before any kubelet.
        let reports_version = |node: &Node| {
            cluster.health.api_server_versions.get(&node.label()).and_then(|text| VersionNumbers::of(text)) >= version
                || node.needs(rollout, version).contains(JobKind::UpdateControlPlane)
        };
        Some(RolloutView {
            passes: if cluster.spreads_dns() {
                CA_ROTATION
            } else if rollout.rotation.is_some() {
                &CA_ROTATION[1..]
            } else if generation.is_some() {
                CONFIGURATION
            } else {
                UPGRADE
            },
            stage,
            overrides: rollout.overrides(),
            has_unready_addon: record.gate.addons.is_some(),
            has_node_ahead: match rollout.rotation {
                Some(_) => self.why_keys_are_stale(cluster).is_some(),
                None => self.nodes_ahead(cluster).next().is_some(),
            },
            etcd: match cluster.etcd_verdict() {
                None => Etcd::Unknown,
                Some(EtcdVerdict::Unhealthy(_)) => Etcd::Unhealthy,
                Some(EtcdVerdict::TooOld(_)) => Etcd::TooOld,
                Some(EtcdVerdict::Old(old)) if old.iter().all(|it| rollout.old_members.contains(it)) => {
                    Etcd::OldAndListed
                }
                Some(EtcdVerdict::Old(_)) => Etcd::Old,
                Some(EtcdVerdict::Fit) => Etcd::Fit,
            },
            awaits_virtual_ip: generation.is_some_and(|it| cluster.configuration.switches_endpoint(it))
                && !cluster.spec.kubernetes.virtual_ip.is_empty()
                && !self.is_virtual_ip_applied(cluster),
            publication: match rollout.publication {
                Publication::Waiting(_) => None,
                Publication::Done => Some(true),
                Publication::Failed(_) => Some(false),
            },
            has_snapshot: rollout.options.no_snapshot
                || (generation.is_some() && !machines.iter().any(|it| it.needs.contains(JobKind::UpdateControlPlane)))
                || cluster.spec.has_external_etcd()
                || self.newest_snapshot(cluster).is_some_and(|snapshot| snapshot.taken_ms >= record.stage_ms()),
            settings_kept: generation.is_some()
                || ((drift.upgraded_ms == 0 || drift.settings.checked_ms > drift.upgraded_ms)
                    && self.joined_control_planes(&cluster.id).all(reports_version)),
        })
    }

    fn machine(&self, cluster: &Cluster, node: &Node, needs: JobKinds, now_ms: u64) -> Machine {
        let (own, rollout) = (&node.maintenance, cluster.maintenance.running());
        let name = node.placement().map_or("", |place| place.name.as_str());
        let expects_outage = rollout.is_some_and(Rollout::expects_outage) && needs != JobKinds::default();
        let is_held_back = |evicts| !expects_outage && cluster.blocking_condition(name, evicts).is_some();
        Machine {
            pool: cluster.pool_index(node),
            domain: 0,
            role: node.placement().map_or(Role::Worker, |place| place.role),
            agent: match node.why_unable() {
                None => Agent::Ready,
                Some(_) if !node.has_joined() && (!node.has_stopped() || node.is_returning()) => Agent::Joining,
                Some(_) => Agent::Unable,
            },
            availability: cluster.availability(node),
            readiness: self.readiness(cluster, node),
            violations: self.violations(&[Rule::Exclusion, Rule::Quorum], cluster, Some(node), now_ms),
            // A failed job may be the cause of a condition that names no node, and its retry the repair.
            health: if node.is_control_plane() && is_held_back(false) && !node.has_failed_restart() {
                Health::BlocksAll
            // A node that is already drained has no Pods to evict, and may be where DNS ran.
            } else if is_held_back(own.cycle.is_none()) {
                Health::BlocksDrain
            } else {
                Health::Healthy
            },
            exemption: match (expects_outage || self.may_repair(cluster, node, now_ms), cluster.ignores_addons(node)) {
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
                Some(rollout) if node.is_left_behind(rollout) => UpdateResult::LeftBehind,
                Some(_) | None => UpdateResult::None,
            },
            proves_host_settings: rollout.is_some_and(|it| node.has_done(it, JobKind::UpdateHost))
                && cluster.destination_of(node).is_none()
                && cluster.rolling_generation().is_some_and(|it| !it.settings.has_own_host_settings(name)),
            needs_key_check: cluster.needs_key_check(node, now_ms),
            may_download_late: false,
            serves_dns: cluster.maintenance.gate.dns_nodes.iter().any(|it| it == name),
            request: self.request_of(cluster, node, now_ms),
            cycle: self.cycle_view(cluster, node, now_ms),
            task: self.task(node, now_ms),
            recovery: self.recovery(cluster, node, now_ms),
            leaving: self.leaving(cluster, node, now_ms),
        }
    }
}
