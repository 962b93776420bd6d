//! Derives from the records what a node still needs, and how far its maintenance cycle is.

use muster_model::{
    JobKinds,
    enums::Reboot,
    maintenance::{drain::REBOOT_REQUIRED, upgrade::Inspection},
    release::VersionNumbers,
};

use super::record::{ClusterMaintenance, Publication, Purpose, Rollout, Step};
use crate::{
    State,
    configuration::Expected,
    conflict::NewWork,
    message::{Message, msg},
    nodes::control_planes::why_down,
    operation::Kind,
    record::{Cluster, JobKind, Node, Pool},
};

/// How long the list of unavailable Nodes, which the leader collects while draining, is considered
/// current.
const SYNC_FRESH_MS: u64 = 15_000;
/// How long Muster assumes that a drained Node is still empty, or that etcd members that responded
/// are still healthy.
pub(crate) const TRUSTED_MS: u64 = 60_000;
/// The minimum time between reboots of a machine that still reports that it needs one.
const REBOOT_INTERVAL_MIN_MS: u64 = 12 * 3_600_000;

/// The state of a maintenance cycle.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CycleView {
    /// The reason for the cycle.
    pub purpose: Purpose,
    /// The job that follows the drain, if any.
    pub job: Option<JobKind>,
    /// The current step.
    pub step: Step,
    /// What the step has reached.
    pub progress: Progress,
    /// Whether the cycle continues even if another machine has failed or the cluster gate is closed.
    pub is_urgent: bool,
}

/// What the current step of a maintenance cycle has reached.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Progress {
    /// The step is in progress, or is suspended if it is a drain.
    Pending,
    /// Pods are being evicted.
    Evicting,
    /// Pods are being evicted, and that is taking unusually long.
    Slow,
    /// The update waits for the result of a probe Pod.
    AwaitsProbe,
    /// The machine was drained so long ago that it may have Pods again.
    Stale,
    /// The other etcd members have not all responded since this control plane was drained.
    AwaitsEtcd,
    /// The job may start, or the machine is healthy again after its reboot.
    Ready,
}

fn jobs<const N: usize>(all: [(JobKind, bool); N]) -> JobKinds {
    all.into_iter().filter_map(|(kind, is_needed)| is_needed.then_some(kind)).collect()
}

impl ClusterMaintenance {
    /// Checks whether the leader has recently listed which Nodes are unavailable.
    pub fn has_fresh_sync(&self, now_ms: u64) -> bool {
        now_ms.saturating_sub(self.sync_ms) < SYNC_FRESH_MS
    }
}

impl Node {
    /// Checks whether the node reports that it needs a reboot, and `pool` has Muster do that.
    pub fn wants_reboot(&self, pool: Option<&Pool>, now_ms: u64) -> bool {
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
    pub fn upgrade_needs(&self, upgrade: &Rollout, version: Option<VersionNumbers>) -> JobKinds {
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

    /// Checks whether `rollout` has tolerated the failure of the node.
    pub fn is_left_behind(&self, rollout: &Rollout) -> bool {
        self.maintenance.skipped_in == rollout.number && self.maintenance.tolerated_failure.is_some()
    }
}

impl Cluster {
    /// Returns a function that gives the jobs that a node still needs in the rollout's current run.
    pub fn needs(&self) -> impl Fn(&Node) -> JobKinds {
        let rollout = self.maintenance.running();
        let version = rollout.and_then(|rollout| VersionNumbers::of(rollout.version()));
        let expected = self.rolling_generation().map(|generation| Expected::new(self, generation));
        let conversion = self.rolling_conversion();
        move |node| match (rollout, &expected) {
            (Some(rollout), _) if rollout.kind() == Kind::CaRotation => self.rotation_needs(rollout, node),
            (Some(rollout), _) if let Some(conversion) = conversion => conversion.needs_of(rollout, node),
            (Some(rollout), Some(expected)) => node.configuration_needs(rollout, expected),
            (Some(rollout), None) => node.upgrade_needs(rollout, version),
            (None, _) => JobKinds::default(),
        }
    }

    /// Returns the jobs that `node` still needs in the rollout's current run.
    pub fn needs_of(&self, node: &Node) -> JobKinds {
        self.needs()(node)
    }

    /// Returns the job that follows the drain in the node's maintenance cycle, if any.
    pub(super) fn cycle_job(&self, node: &Node) -> Option<JobKind> {
        let cycle = node.maintenance.cycle.as_ref()?;
        match cycle.purpose {
            Purpose::Operation(_) => cycle.step_job(),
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

    /// Checks whether all etcd members except those of the nodes in `but` responded, in a cluster
    /// inspection that started at or after `from_ms`.
    pub(crate) fn are_etcd_members_healthy(&self, from_ms: u64, but: &[String]) -> bool {
        let answer = |mut inspection: Inspection| {
            let had_members = !inspection.etcd.is_empty();
            inspection.etcd.retain(|member| !but.contains(&member.name));
            (had_members && inspection.etcd.is_empty()) || inspection.etcd_problem().is_none()
        };
        // An inspection lists the members of an external etcd only if control planes run them.
        let is_elsewhere = |inspection: &Inspection| self.spec.has_external_etcd() && inspection.etcd.is_empty();
        self.inspection_since(from_ms).is_some_and(|inspection| is_elsewhere(&inspection) || answer(inspection))
    }
}

impl State {
    /// Checks that no control plane's components still need the rollout's current run.
    pub(crate) fn are_control_planes_updated(&self, cluster: &Cluster) -> bool {
        let needs = cluster.needs();
        let is_outdated = |jobs: JobKinds| {
            jobs.contains(JobKind::UpdateControlPlane) || jobs.contains(JobKind::UpdateControlPlanePki)
        };
        !self.control_planes(&cluster.id).map(needs).any(is_outdated)
    }

    /// Returns how many more workers of `pool` the running rollout may leave behind.
    pub fn failure_tolerance(&self, cluster: &Cluster, pool: &Pool) -> u32 {
        let Some(rollout) = cluster.maintenance.running().filter(|_| pool.max_failed > 0) else { return 0 };
        let of_pool =
            self.active_nodes_of(&cluster.id).filter(|it| it.placement().is_some_and(|it| it.pool == pool.name));
        of_pool.filter(|node| node.is_left_behind(rollout)).fold(pool.max_failed, |left, _| left.saturating_sub(1))
    }

    /// Checks whether `node` is healthy again after its reboot.
    pub fn is_back(&self, cluster: &Cluster, node: &Node, now_ms: u64) -> bool {
        let Some(cycle) = node.maintenance.cycle.as_ref().filter(|it| it.step == Step::Returning) else { return false };
        let record = &cluster.maintenance;
        let is_ready = node.counts_as_ready()
            && record.sync_started_ms >= cycle.step_ms
            && !node.placement().is_some_and(|place| record.unavailable.contains(&place.name));
        let is_well = || {
            // A removal waits for this node, so this node must not wait for the member that is to be removed.
            let is_leaving = |it: &&Node| it.id != node.id && it.maintenance.removal.is_some();
            let leaving = self.control_planes(&cluster.id).filter(is_leaving).map(Node::label);
            why_down(node).is_none() && cluster.are_etcd_members_healthy(cycle.step_ms, &Vec::from_iter(leaving))
        };
        // If the reboot has not restored the API, it must not hold up the repair of other nodes.
        let was_in_vain = || {
            cycle.purpose == Purpose::Reboot && cycle.step_ms + TRUSTED_MS <= now_ms && self.is_api_down(cluster, node)
        };
        // No Node is read while etcd holds other data.
        let is_up_again = || {
            cycle.purpose == Purpose::Reboot
                && !NewWork::NodeSync.may_start(cluster, None)
                && node.is_control_plane()
                && why_down(node).is_none()
        };
        node.why_unable().is_none()
            && ((is_ready && (!node.is_control_plane() || is_well())) || was_in_vain() || is_up_again())
    }

    /// Checks whether a failure has stopped the cluster's running rollout.
    pub fn has_failed_rollout(&self, cluster: &Cluster) -> bool {
        cluster.maintenance.running().is_some_and(|rollout| {
            matches!(rollout.publication, Publication::Failed(_))
                || self.active_nodes_of(&cluster.id).any(|node| node.maintenance.failure.is_some())
        })
    }

    /// Returns the nodes that the cluster's running or last rollout does not update, each with the reason.
    pub fn left_behind<'a>(&'a self, cluster: &'a Cluster) -> Vec<(&'a Node, Message)> {
        let Some(rollout) = &cluster.maintenance.rollout else { return Vec::new() };
        // A user may skip only the health gates of a node that is already updated.
        let is_outdated = |node: &Node| {
            cluster.generation_of(node) < rollout.last_generation
                || !(rollout.releases.is_empty() || node.runs_at_least(VersionNumbers::of(rollout.to())))
        };
        let skipped = self.active_nodes_of(&cluster.id).filter(|node| node.maintenance.skipped_in == rollout.number);
        let why =
            |node: &Node| node.maintenance.tolerated_failure.clone().or_else(|| is_outdated(node).then(msg::skipped));
        skipped.filter_map(|node| Some((node, why(node)?))).collect()
    }
}
