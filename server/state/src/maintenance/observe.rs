//! Builds the maintenance planner's input from the records of a cluster and its nodes.

use muster_cluster::{
    enums::Reboot,
    maintenance::{drain::REBOOT_REQUIRED, upgrade::Inspection},
    release::{EtcdVerdict, VersionNumbers},
};

use super::record::{Cycle, Purpose, Rollout, Step};
use super::{Etcd, Machine, Needs, Request, View, poll_interval_ms};
use crate::{
    State,
    command::Publication,
    configuration::Expected,
    jobs::control_plane_lock::why_down,
    record::{Cluster, JobKind, Node, Pool},
};

/// How long the list of unavailable Nodes, which the leader collects while draining, is considered
/// current.
const SYNC_FRESH_MS: u64 = 15_000;
/// How long Muster assumes that a drained Node is still empty, or that etcd members that responded
/// are still healthy.
const TRUSTED_MS: u64 = 60_000;
/// The minimum time between reboots of a machine that still reports that it needs one.
const REBOOT_INTERVAL_MIN_MS: u64 = 12 * 3_600_000;

impl Node {
    pub(super) fn wants_reboot(&self, pool: Option<&Pool>, now_ms: u64) -> bool {
        pool.is_some_and(|pool| pool.reboot == Reboot::WhenRequired)
            && self.has_joined()
            && self.preflight.as_ref().is_some_and(|report| report.finding(REBOOT_REQUIRED).is_some())
            && now_ms.saturating_sub(self.maintenance.rebooted_ms) >= REBOOT_INTERVAL_MIN_MS
            && !(self.facts.ephemeral_state && self.is_control_plane())
    }

    /// Returns the jobs that the node still needs to reach the configuration generation `expected`.
    fn configuration_needs(&self, rollout: &Rollout, expected: &Expected<'_>) -> Needs {
        if self.maintenance.skipped_in == rollout.number {
            return Needs::default();
        }
        let outdated = expected.outdated(self, rollout.options.overwrite_drift);
        // The agent reports its new configuration before the result of its job.
        let has_job = |kind| self.maintenance_job().is_some_and(|job| job.kind == kind);
        let needs = |is_outdated: bool, kind| (is_outdated || has_job(kind)) && !self.has_done(rollout, kind);
        let control_plane = needs(outdated.control_plane, JobKind::UpdateControlPlane);
        let kubelet = needs(outdated.kubelet, JobKind::UpdateKubelet);
        let kubeconfigs = needs(outdated.kubeconfigs, JobKind::UpdateKubeconfigs);
        let fetch = needs(control_plane || kubeconfigs || kubelet, JobKind::PrepareUpdate);
        Needs { fetch, etcd: false, control_plane, kubeconfigs, kubelet }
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
    fn needs(&self, upgrade: &Rollout, version: Option<VersionNumbers>) -> Needs {
        let is_diskless = self.upgrades_by_reboot();
        // A diskless machine's image has only one version: the upgrade's last.
        let is_left_out = self.maintenance.skipped_in == upgrade.number
            || (is_diskless && upgrade.at + 1 < upgrade.releases.len())
            || (!self.has_joined() && self.has_stopped() && !self.is_returning());
        let lacks = |kind| !self.has_done(upgrade, kind);
        // During the node's cycle, the new kubelet may be installed but not running yet.
        let is_in_cycle = self.maintenance.cycle.as_ref().is_some_and(|cycle| cycle.purpose == Purpose::Update);
        let was_there = self.runs_at_least(version) && lacks(JobKind::PrepareUpdate) && !is_in_cycle;
        if is_left_out || was_there || self.runs_later_than(version) || !lacks(JobKind::UpdateKubelet) {
            return Needs::default();
        }
        let is_old_member = |name: &String| self.placement().is_some_and(|place| place.name.as_str() == name);
        Needs {
            fetch: !is_diskless && lacks(JobKind::PrepareUpdate),
            etcd: self.is_control_plane()
                && lacks(JobKind::UpgradeEtcd)
                && upgrade.old_members.iter().any(is_old_member),
            control_plane: self.is_control_plane() && lacks(JobKind::UpdateControlPlane),
            kubeconfigs: false,
            kubelet: true,
        }
    }
}

impl Cluster {
    /// Checks whether all etcd members except the one named by `but` responded, in a cluster
    /// inspection that started at or after `from_ms`.
    fn are_etcd_members_healthy(&self, from_ms: u64, but: Option<&str>) -> bool {
        let answer = |mut inspection: Inspection| {
            let had_members = !inspection.etcd.is_empty();
            inspection.etcd.retain(|member| Some(member.name.as_str()) != but);
            (had_members && inspection.etcd.is_empty()) || inspection.etcd_problem().is_none()
        };
        self.inspection_since(from_ms).is_some_and(|inspection| self.spec.has_external_etcd() || answer(inspection))
    }
}

impl State {
    pub(super) fn view_of(&self, cluster: &Cluster, nodes: &[&Node], now_ms: u64) -> View {
        let (record, drift) = (&cluster.maintenance, &cluster.drift);
        let upgrade = record.running();
        let version = upgrade.and_then(|upgrade| VersionNumbers::of(upgrade.version()));
        let generation = cluster.rolling_generation();
        let expected = generation.map(|generation| Expected::new(cluster, generation));
        let machine = |node: &&Node| {
            let machine = self.machine(cluster, node, version, now_ms);
            let Some((rollout, expected)) = upgrade.zip(expected.as_ref()) else { return machine };
            // A diskless machine changes its configuration in place.
            Machine { needs: node.configuration_needs(rollout, expected), diskless: false, ..machine }
        };
        let machines: Vec<Machine> = nodes.iter().map(machine).collect();
        let configures = expected.is_some();
        let mut sizes = vec![0; cluster.spec.pools.len()];
        let members =
            machines.iter().zip(nodes).filter(|(machine, node)| node.has_joined() || machine.counts_as_down());
        members.for_each(|(machine, _)| sizes[machine.pool] += 1);
        let verdict = cluster.etcd_verdict();
        let is_sync_fresh = now_ms.saturating_sub(record.sync_ms) < SYNC_FRESH_MS;
        // A control plane that joined late is upgraded in the next stage, before any kubelet.
        let reports_version = |node: &Node| {
            cluster.health.api_server_versions.get(&node.label()).and_then(|text| VersionNumbers::of(text)) >= version
                || upgrade.is_some_and(|upgrade| node.needs(upgrade, version).control_plane)
        };
        View {
            stage: record.stage(),
            has_node_ahead: upgrade.is_some() && self.nodes_ahead(cluster).next().is_some(),
            paused: record.paused || cluster.safety_pause().is_some(),
            is_window_open: upgrade.is_some_and(|upgrade| upgrade.options.ignores_window)
                || cluster.spec.is_in_maintenance_window(self.wall_ms(now_ms)),
            etcd: match &verdict {
                None | Some(EtcdVerdict::Unhealthy(_)) => Etcd::Unknown,
                Some(EtcdVerdict::TooOld(_)) => Etcd::TooOld,
                Some(EtcdVerdict::Old(_)) => Etcd::Old,
                Some(EtcdVerdict::Fit) => Etcd::Fit,
            },
            has_etcd_step: matches!((&verdict, upgrade), (Some(EtcdVerdict::Old(old)), Some(upgrade))
                if old.iter().all(|member| upgrade.old_members.contains(member))),
            etcd_has_changed: verdict.is_none(),
            configures,
            awaits_virtual_ip: generation.is_some_and(|it| cluster.configuration.switches_endpoint(it))
                && !cluster.spec.kubernetes.virtual_ip.is_empty()
                && !self.is_virtual_ip_applied(cluster),
            publication: upgrade.and_then(|rollout| match rollout.publication {
                Publication::Waiting(_) => None,
                Publication::Done => Some(true),
                Publication::Failed(_) => Some(false),
            }),
            has_snapshot: upgrade.is_some_and(|upgrade| upgrade.options.no_snapshot)
                || (configures && !machines.iter().any(|machine| machine.needs.control_plane))
                || cluster.spec.has_external_etcd()
                || self.newest_snapshot(cluster).is_some_and(|snapshot| snapshot.taken_ms >= record.stage_ms()),
            settings_kept: configures
                || ((drift.upgraded_ms == 0 || drift.settings.checked_ms > drift.upgraded_ms)
                    && self.joined_control_planes(&cluster.id).all(reports_version)),
            knows_who_is_down: is_sync_fresh,
            leases_renewed: self.are_leases_renewed(cluster),
            addons_ready: is_sync_fresh && record.has_seen_addons_ready(),
            budgets: cluster.spec.pools.iter().zip(sizes).map(|(pool, size)| pool.budget(size)).collect(),
            machines,
        }
    }

    fn machine(&self, cluster: &Cluster, node: &Node, version: Option<VersionNumbers>, now_ms: u64) -> Machine {
        let (own, place, upgrade) = (&node.maintenance, node.placement(), cluster.maintenance.running());
        // A pool cannot be removed from the spec while it has a node.
        let pool = cluster.spec.pools.iter().position(|pool| place.is_some_and(|place| place.pool == pool.name));
        let (cycle, has_joined, control_plane) = (own.cycle.as_ref(), node.has_joined(), node.is_control_plane());
        let able = node.why_unable().is_none();
        let (record, name) = (&cluster.maintenance, place.map(|place| place.name.as_str()));
        let is_unavailable = place.is_some_and(|place| record.unavailable.contains(&place.name));
        let is_back = |cycle: &Cycle| {
            let is_ready = record.sync_started_ms >= cycle.step_ms && !is_unavailable;
            let is_well = || why_down(node).is_none() && cluster.are_etcd_members_healthy(cycle.step_ms, None);
            // If the reboot has not restored the API, it must not hold up the repair of other nodes.
            let was_in_vain = || {
                cycle.purpose == Purpose::Reboot
                    && cycle.step_ms + TRUSTED_MS <= now_ms
                    && self.is_api_down(cluster, node)
            };
            cycle.step == Step::Returning
                && able
                && ((node.counts_as_ready() && is_ready && (!control_plane || is_well())) || was_in_vain())
        };
        // A node sync also shows whether a machine is Ready after its reboot.
        let is_sync_due = |cycle: &Cycle| {
            let is_due =
                now_ms.saturating_sub(record.sync_ms) >= poll_interval_ms(now_ms.saturating_sub(cycle.step_ms));
            self.is_in_sync(cluster, node, now_ms) || (cycle.step == Step::Returning && is_due && !is_back(cycle))
        };
        let trusted_from_ms = now_ms.saturating_sub(TRUSTED_MS);
        let do_others_answer =
            |cycle: &Cycle| cluster.are_etcd_members_healthy(cycle.step_ms.max(trusted_from_ms), name);
        // A node that is already drained has no Pods to evict, and may be where DNS ran.
        let is_held_back = |evicts| cluster.blocking_condition(name.unwrap_or_default(), evicts).is_some();
        Machine {
            pool: pool.unwrap_or_default(),
            control_plane,
            diskless: node.upgrades_by_reboot(),
            joining: !has_joined && (!node.has_stopped() || node.is_returning()),
            able,
            down: (has_joined && !node.counts_as_ready()) || node.is_returning() || is_unavailable,
            hindered: control_plane && self.blocker(node, JobKind::UpdateControlPlane, false).is_some(),
            // A failed job may be the cause of a condition that names no node, and its retry the repair.
            degraded: control_plane && is_held_back(false) && !node.has_failed_restart(),
            may_repair: self.may_repair(cluster, node, now_ms),
            ignores_addons: cluster.ignores_addons(node),
            evicts: self.may_evict(cluster, node, now_ms),
            unsafe_to_drain: is_held_back(cycle.is_none()),
            skipped: upgrade.is_some_and(|upgrade| own.skipped_in == upgrade.number),
            needs: upgrade.map(|upgrade| node.needs(upgrade, version)).unwrap_or_default(),
            upgraded: upgrade.is_some_and(|upgrade| node.has_done(upgrade, JobKind::UpdateKubelet)),
            needs_key_check: cluster.needs_key_check(node, now_ms),
            request: own.request.as_ref().map(|request| Request { purpose: request.purpose, now: request.now }),
            wants_reboot: node.wants_reboot(pool.map(|at| &cluster.spec.pools[at]), now_ms),
            cycle: cycle.map(|cycle| (cycle.purpose, cycle.step)),
            urgent: cycle.is_some_and(|cycle| cycle.now),
            awaits_probe: cycle.is_some_and(Cycle::awaits_probe),
            slow: cycle.is_some_and(|cycle| cycle.is_slow(now_ms)),
            drained_long_ago: cycle.is_some_and(|cycle| cycle.step == Step::Drained && cycle.step_ms < trusted_from_ms),
            others_answer: control_plane && cycle.is_some_and(do_others_answer),
            sync_due: cycle.is_some_and(is_sync_due),
            is_back: cycle.is_some_and(is_back),
            job: node.maintenance_job().map(|job| job.kind),
            failed: own.failure.is_some(),
            recovery: self.recovery(cluster, node, now_ms),
            leaving: self.leaving(cluster, node, now_ms),
        }
    }
}
