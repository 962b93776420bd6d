//! Kubernetes upgrades, drains and reboots (docs/clusters/upgrade-kubernetes.md,
//! docs/clusters/drain-reboot.md).
//!
//! A *cycle* is the maintenance of one node, from its cordon until its health gates (`gates`) pass. In a
//! *sync*, the leader cordons, drains and uncordons Nodes, and checks those gates. An *inspection* reads
//! the state of the cluster and its etcd.
//!
//! Start with [`record`]. `needs` derives what a node still lacks. The crate `muster-planner` chooses the moves, the
//! leader proposes each as an `AdvanceMaintenance` command, and `reports` records the results of jobs, syncs and
//! inspections.

pub(crate) mod commands;
mod gates;
pub mod history;
pub(crate) mod messages;
mod needs;
pub mod object_gates;
pub(crate) mod patch;
pub mod policy;
pub mod probe;
pub mod record;
pub mod recovery;
mod reports;
mod trial_start;

use muster_model::{
    maintenance::upgrade::Inspection,
    release::{EtcdVerdict, VersionNumbers},
};

use crate::{
    message::{Message, msg},
    record::{Cluster, Job, JobKind, Node},
};
pub use needs::{CycleView, Progress};
pub use policy::Request;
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
pub const SLOW_MS: u64 = 30_000;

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
        MAINTENANCE_JOB_KINDS.iter().find_map(|kind| crate::nodes::control_planes::why_unable(self, *kind))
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
    pub fn boot_to_leave(&self) -> &str {
        self.maintenance.cycle.as_ref().and_then(|cycle| cycle.boot_id.as_ref()).unwrap_or(&self.boot_id)
    }

    /// Checks whether a job of this kind has succeeded on the node in the current run of `upgrade`.
    pub fn has_done(&self, upgrade: &Rollout, kind: JobKind) -> bool {
        self.maintenance.run == upgrade.run && self.maintenance.done.contains(&kind)
    }
}

impl Cycle {
    /// Returns how long the current step has lasted, without suspensions, in milliseconds.
    pub fn elapsed_ms(&self, now_ms: u64) -> u64 {
        self.suspended_ms.unwrap_or(now_ms).saturating_sub(self.step_ms)
    }

    pub(crate) fn is_slow(&self, now_ms: u64) -> bool {
        self.step == Step::Draining && self.elapsed_ms(now_ms) >= SLOW_MS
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
