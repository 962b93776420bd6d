//! Kubernetes upgrades, drains and reboots (docs/clusters/upgrade-kubernetes.md,
//! docs/clusters/drain-reboot.md).
//!
//! A *cycle* is the maintenance of one node, from its cordon until its health gates (`gates`) pass. In a
//! *sync*, the leader cordons, drains and uncordons Nodes, and checks those gates. An *inspection* reads
//! the state of the cluster and its etcd.
//!
//! Start with [`record`] and [`passes`], then read `view`, `planner` and `observe`, which builds the
//! planner's view of a cluster. The leader proposes each planned move (`actions`) as an
//! `AdvanceMaintenance` command, and `reports` records the results of jobs, syncs and inspections.
//!
//! No command calls the planner, so its rules can change without a new state version.

mod actions;
pub(crate) mod commands;
mod cordons;
mod gates;
pub(crate) mod messages;
mod observe;
pub(crate) mod operation;
pub mod passes;
pub mod patch;
mod planner;
pub mod probe;
pub mod record;
mod recovery;
mod reports;
mod tasks;
mod view;

use muster_cluster::{
    enums::Reboot,
    maintenance::upgrade::Inspection,
    release::{EtcdVerdict, VersionNumbers},
};

pub use planner::plan;
pub use view::{
    Activity, Agent, CycleView, Etcd, Exemption, Health, Leaving, Machine, Move, Plan, PoolView, Progress, Recovery,
    Request, RolloutView, Task, UpdateResult, View, Wait,
};

use crate::{
    State,
    message::{Message, msg},
    record::{Cluster, Job, JobKind, Node},
};
use record::{Cycle, Rollout, Step};

/// The kinds of jobs that an agent must support to take part in maintenance.
pub const MAINTENANCE_JOB_KINDS: [JobKind; 8] = [
    JobKind::UpdateHost,
    JobKind::PrepareImages,
    JobKind::PrepareUpdate,
    JobKind::UpgradeEtcd,
    JobKind::UpdateControlPlane,
    JobKind::UpdateKubeconfigs,
    JobKind::UpdateKubelet,
    JobKind::Reboot,
];

/// The duration after which a drain counts as slow, in milliseconds. A slow drain causes an event.
pub(crate) const SLOW_MS: u64 = 30_000;
/// The interval at which the leader polls a Node that has just begun a maintenance step, such as
/// draining.
const FAST_POLL_INTERVAL_MS: u64 = 500;
/// The minimum and maximum interval between polls during a long wait.
const POLL_INTERVAL_RANGE_MS: (u64, u64) = (5_000, 60_000);
/// The number of consecutive failed etcd snapshots after which a user must intervene.
const SNAPSHOT_FAILURES_MAX: u32 = 3;

/// The planner's view of a cluster, and the resulting plan.
pub struct MaintenancePlan<'a> {
    /// The cluster's nodes sorted by maintenance domain and name, in the same order as `view.machines`.
    pub nodes: Vec<&'a Node>,
    /// The planner's input.
    pub view: View,
    /// The planner's output. Requests to drain Nodes or inspect the cluster are included only if
    /// they are due now.
    pub plan: Plan,
}

impl MaintenancePlan<'_> {
    /// Returns the reason why maintenance cannot continue until a user intervenes, if there is one.
    pub fn blocking_wait(&self, cluster: &Cluster) -> Option<Wait> {
        let snapshots = &cluster.snapshots;
        let snapshots_fail =
            snapshots.failures >= SNAPSHOT_FAILURES_MAX && snapshots.requested_ms >= cluster.maintenance.stage_ms();
        let stops = |wait: &Wait| {
            matches!(wait, Wait::Failed(_) | Wait::PublicationFailed | Wait::EtcdTooOld | Wait::NodeAhead)
                || matches!(wait, Wait::LeftBehind(_))
                || (*wait == Wait::Snapshot && snapshots_fail && snapshots.pending.is_none())
        };
        self.plan.waits.iter().copied().find(stops)
    }

    /// Returns the time after which a sync or an inspection can become due without a change of the
    /// state, in milliseconds. It is at most the shortest polling interval.
    pub fn next_poll_in_ms(&self, cluster: &Cluster, now_ms: u64) -> u64 {
        let record = &cluster.maintenance;
        let of_nodes = self.nodes.iter().filter_map(|node| node.maintenance.cycle.as_ref()).map(|cycle| cycle.sync_ms);
        let last_polls = of_nodes.chain([record.sync_ms, record.inspection_ms.saturating_add(1)]);
        let due = last_polls.map(|at_ms| at_ms.saturating_add(FAST_POLL_INTERVAL_MS)).chain([record.retry_at_ms]);
        due.filter(|at_ms| *at_ms > now_ms).map(|at_ms| at_ms - now_ms).fold(FAST_POLL_INTERVAL_MS, u64::min)
    }

    /// Checks whether maintenance is expected to progress soon, as opposed to being paused or
    /// waiting for a maintenance window.
    pub fn expects_progress(&self) -> bool {
        self.plan.waits.iter().any(|wait| !matches!(wait, Wait::Paused | Wait::Window | Wait::Sync))
    }
}

impl Node {
    /// Returns the node's open upgrade or reboot job, if any.
    pub fn maintenance_job(&self) -> Option<&Job> {
        self.open_jobs().find(|job| job.is_maintenance())
    }

    /// Checks whether the node has, or is about to get, an upgrade or reboot job.
    pub(crate) fn is_in_maintenance(&self) -> bool {
        let has_work = |cycle: &Cycle| cycle.step == Step::Drained || cycle.is_at_work();
        self.maintenance.cycle.as_ref().is_some_and(has_work) || self.maintenance_job().is_some()
    }

    /// Returns why a control-plane node still counts as down although its maintenance job has
    /// finished, or `None` if it is back.
    pub(crate) fn why_not_back(&self) -> Option<Message> {
        let cycle = self.maintenance.cycle.as_ref().filter(|cycle| cycle.is_at_work())?;
        let is_removed = cycle.purpose == record::Purpose::Remove;
        Some(if is_removed { msg::node_is_being_removed() } else { msg::maintenance_unfinished(&cycle.purpose) })
    }

    /// Returns why the node's agent cannot be given an upgrade or reboot job, if there is a reason.
    pub fn why_unable(&self) -> Option<Message> {
        if !self.has_joined() {
            return Some(msg::not_joined_yet());
        }
        MAINTENANCE_JOB_KINDS.iter().find_map(|kind| crate::disruption::control_planes::why_unable(self, *kind))
    }

    /// Checks whether the node runs Kubernetes `version` or later. Both the installed version and
    /// the running version are checked.
    pub fn runs_at_least(&self, version: Option<VersionNumbers>) -> bool {
        let Some(report) = &self.preflight else { return false };
        let is_on_disk = VersionNumbers::of(&report.kubelet_version).is_some_and(|own| Some(own) >= version);
        let is_no_older = |own: Option<VersionNumbers>| own.is_none() || own >= version;
        let running = || {
            let witnessed = self.api.as_ref().and_then(|it| it.node.as_ref()).map(|it| &it.kubelet_version);
            let said = self.observation.iter().map(|it| &it.kubelet_version).chain(witnessed);
            said.chain([&self.maintenance.upgraded_to]).filter_map(|text| VersionNumbers::of(text)).max()
        };
        is_on_disk
            && (self.upgrades_by_reboot() || is_no_older(running()))
            && (!self.is_control_plane() || is_no_older(VersionNumbers::of(&report.api_server_version)))
    }

    /// Checks whether the node is upgraded by rebooting into a new image, which applies to diskless
    /// workers. A diskless control-plane node would lose its etcd member, so it is upgraded in
    /// place.
    pub fn upgrades_by_reboot(&self) -> bool {
        self.facts.ephemeral_state && !self.is_control_plane()
    }

    /// Returns the deadline by which the agent of a rebooting node should reconnect, in Unix
    /// milliseconds. Returns `None` if the node is not rebooting.
    pub fn reconnect_deadline_ms(&self) -> Option<u64> {
        let own = &self.maintenance;
        let reboots = own.cycle.as_ref().is_some_and(|cycle| cycle.is_at_work() && cycle.boot_id.is_some());
        (reboots && own.failure.is_none()).then(|| own.rebooted_ms + JobKind::Reboot.limit_ms())
    }

    /// Returns the boot ID that a reboot job leaves. A reopened job keeps it, so the machine reboots only once.
    fn boot_to_leave(&self) -> &str {
        self.maintenance.cycle.as_ref().and_then(|cycle| cycle.boot_id.as_ref()).unwrap_or(&self.boot_id)
    }

    pub(crate) fn has_done(&self, upgrade: &Rollout, kind: JobKind) -> bool {
        self.maintenance.run == upgrade.run && self.maintenance.done.contains(&kind)
    }
}

impl Cycle {
    /// Returns how long the current step has lasted, without suspensions, in milliseconds.
    fn elapsed_ms(&self, now_ms: u64) -> u64 {
        self.suspended_ms.unwrap_or(now_ms).saturating_sub(self.step_ms)
    }

    pub(crate) fn is_slow(&self, now_ms: u64) -> bool {
        self.step == Step::Draining && self.elapsed_ms(now_ms) >= SLOW_MS
    }

    pub(crate) fn is_sync_due(&self, now_ms: u64) -> bool {
        let pause_ms = poll_interval_ms(self.elapsed_ms(now_ms));
        (self.step == Step::Draining || self.is_ending()) && now_ms.saturating_sub(self.sync_ms) >= pause_ms
    }
}

/// Returns the interval before the next poll, after waiting for `waited_ms`. The interval grows,
/// because each poll lists all Nodes and adds a log entry.
fn poll_interval_ms(waited_ms: u64) -> u64 {
    if waited_ms < SLOW_MS {
        FAST_POLL_INTERVAL_MS
    } else {
        (waited_ms / 30).clamp(POLL_INTERVAL_RANGE_MS.0, POLL_INTERVAL_RANGE_MS.1)
    }
}

impl Cluster {
    /// Returns the result of the leader's last inspection of the cluster and its etcd, if that
    /// inspection started at or after `from_ms`.
    pub fn inspection_since(&self, from_ms: u64) -> Option<Inspection> {
        (self.maintenance.inspection_ms >= from_ms)
            .then(|| serde_json::from_str(&self.maintenance.inspection).ok())
            .flatten()
    }

    /// Returns whether the cluster's etcd is compatible with the Kubernetes version being rolled
    /// out, or `None` while that is unknown.
    pub fn etcd_verdict(&self) -> Option<EtcdVerdict> {
        let upgrade = self.maintenance.running()?;
        if self.spec.has_external_etcd() || upgrade.release().is_none() {
            return Some(EtcdVerdict::Fit);
        }
        Some(self.inspection_since(upgrade.inspection_from_ms)?.etcd_verdict(upgrade.version()))
    }
}

impl State {
    /// Plans the cluster's upgrade, drains and reboots: the actions to take now and the reasons for
    /// waiting. Returns `None` if no maintenance is pending.
    pub fn plan_maintenance<'a>(&'a self, cluster: &'a Cluster, now_ms: u64) -> Option<MaintenancePlan<'a>> {
        let reboots = cluster.spec.pools.iter().any(|pool| pool.reboot == Reboot::WhenRequired);
        let pool_of = |node: &Node| cluster.spec.pool(&node.placement()?.pool);
        let has_work = |node: &Node| {
            let own = &node.maintenance;
            own.cycle.is_some() || own.request.is_some() || (reboots && node.wants_reboot(pool_of(node), now_ms))
        };
        let record = &cluster.maintenance;
        let counts_budget = self.awaits_power_cut(cluster);
        let has_task = self.open_operations(&cluster.id).any(|it| it.kind.job().is_some() || it.patch.is_some())
            || counts_budget
            || self.has_task(cluster, now_ms);
        let restored = self.restore_key_check(cluster, now_ms);
        if record.running().is_none()
            && restored.is_none()
            && record.cordon_check.is_none()
            && !has_task
            && !self.nodes_of(&cluster.id).any(has_work)
        {
            return None;
        }
        let mut nodes: Vec<&Node> = self.nodes_of(&cluster.id).collect();
        // The planner takes the machines in order, so it finishes one domain before the next.
        nodes.sort_by_cached_key(|node| (cluster.domain_of(node), node.placement().map(|place| &place.name)));
        let view = self.view_of(cluster, &nodes, now_ms);
        let mut plan = plan(&view);
        let has_due_node = nodes.iter().any(|node| self.awaits_sync(cluster, node, now_ms));
        plan.sync |= (has_due_node || counts_budget || record.cordon_check.is_some()) && !cluster.has_changed_data();
        let may_ask = now_ms >= record.retry_at_ms;
        let is_outdated = record.running().is_some_and(|upgrade| record.inspection_ms < upgrade.inspection_from_ms);
        let pause_ms = poll_interval_ms(now_ms.saturating_sub(record.moved_ms));
        // The cluster gate cannot open while a control plane restarts, so it is not polled.
        let is_poll_due =
            now_ms.saturating_sub(record.sync_ms) >= pause_ms && self.exclusive_job(&cluster.id).is_none();
        let is_sync_due = is_poll_due || has_due_node;
        let is_inspection_due = is_outdated
            || record.inspection_ms < record.moved_ms.min(now_ms.saturating_sub(FAST_POLL_INTERVAL_MS))
            || now_ms.saturating_sub(record.inspection_ms) >= pause_ms.max(POLL_INTERVAL_RANGE_MS.0);
        plan.sync = plan.sync && is_sync_due && may_ask;
        plan.inspection = plan.inspection && is_inspection_due && may_ask;
        plan.key_check =
            plan.key_check.or_else(|| nodes.iter().position(|node| restored.is_some_and(|it| it.id == node.id)));
        plan.key_check = plan.key_check.filter(|_| may_ask);
        Some(MaintenancePlan { nodes, view, plan })
    }

    /// Checks whether a node's cycle needs the next sync, which also shows whether it is Ready after a reboot.
    fn awaits_sync(&self, cluster: &Cluster, node: &Node, now_ms: u64) -> bool {
        let is_returning = |cycle: &Cycle| {
            let pause_ms = poll_interval_ms(now_ms.saturating_sub(cycle.step_ms));
            cycle.step == Step::Returning && now_ms.saturating_sub(cluster.maintenance.sync_ms) >= pause_ms
        };
        self.is_in_sync(cluster, node, now_ms)
            || (node.maintenance.cycle.as_ref().is_some_and(is_returning) && !self.is_back(cluster, node, now_ms))
    }
}
