//! Upgrades of Kubernetes, drains and reboots (docs/upgrade-kubernetes.md, docs/maintenance.md).
//!
//! In reading order: [`record::maintenance`](crate::record::maintenance), `view`, `planner`, then
//! `observe`, which makes the view of a cluster. The command `AdvanceMaintenance` makes the
//! planner's moves, and `reports` takes what the jobs have found.
//!
//! The planner runs when that command is applied, so no budget rests on an earlier state. A change
//! of its rules therefore needs a new version of the state.

mod observe;
mod planner;
mod reports;
mod view;

use muster_cluster::{
    release::{EtcdVerdict, Numbers},
    upgrade::Survey,
    words::Reboot,
};

pub use planner::plan;
pub use view::{Etcd, Machine, Move, Needs, Plan, View, Wait};

use crate::{
    State,
    record::{
        Cluster, Job, JobKind, Node,
        maintenance::{ClusterUpgrade, Step, Turn},
    },
};

/// The kinds of jobs that a machine's agent must know.
pub const KINDS: [JobKind; 7] = [
    JobKind::CheckUpgrade,
    JobKind::DrainNodes,
    JobKind::FetchPrograms,
    JobKind::UpgradeEtcd,
    JobKind::UpgradeControlPlane,
    JobKind::UpgradeKubelet,
    JobKind::Reboot,
];

/// A drain that takes longer is slow: it is told of, and another machine may be its pool's first.
pub(crate) const SLOW_MS: u64 = 30_000;
/// The pause between two rounds for a Node whose step has just begun.
const QUICK_PAUSE_MS: u64 = 500;
/// The shortest and the longest pause between two questions that wait for the same thing.
const PAUSE_MS: (u64, u64) = (5_000, 60_000);
/// After so many failed snapshots in a row, a person has to look.
const SNAPSHOT_FAILURES_MAX: u32 = 3;

/// A cluster as the planner sees it, and what it plans.
pub struct Outlook<'a> {
    /// The cluster's nodes by name, as the view has them.
    pub nodes: Vec<&'a Node>,
    /// What the planner was given.
    pub view: View,
    /// Its answer. A round or a survey is in it only if a custodian can be asked now.
    pub plan: Plan,
}

impl Outlook<'_> {
    /// The reason that does not end without a person, if there is one.
    pub fn stop(&self, cluster: &Cluster) -> Option<Wait> {
        let snapshots = &cluster.snapshots;
        let snapshots_fail =
            snapshots.failures >= SNAPSHOT_FAILURES_MAX && snapshots.asked_ms >= cluster.maintenance.stage_ms();
        let stops = |wait: &Wait| {
            matches!(wait, Wait::Failed(_) | Wait::EtcdTooOld)
                || (*wait == Wait::Snapshot && snapshots_fail && snapshots.pending.is_none())
        };
        self.plan.waits.iter().copied().find(stops)
    }

    /// Whether it waits for something that should happen soon, and not for an operator's time.
    pub fn should_move(&self) -> bool {
        self.plan.waits.iter().any(|wait| !matches!(wait, Wait::Paused | Wait::Hours | Wait::Round))
    }
}

impl Node {
    /// Its open job of an upgrade or a reboot.
    pub fn maintenance_job(&self) -> Option<&Job> {
        self.open_jobs().find(|job| job.is_maintenance())
    }

    /// Whether it has such a job, or is about to get one.
    pub(crate) fn is_in_maintenance(&self) -> bool {
        let has_work = |turn: &Turn| turn.step == Step::Drained || turn.is_at_work();
        self.maintenance.turn.as_ref().is_some_and(has_work) || self.maintenance_job().is_some()
    }

    /// Why a control plane without an open job still can't be relied on after its maintenance.
    pub(crate) fn why_not_back(&self) -> Option<String> {
        let turn = self.maintenance.turn.as_ref().filter(|turn| turn.is_at_work())?;
        Some(format!("its {} is not over", turn.purpose))
    }

    /// Why its agent can't be given a job of an upgrade or a reboot.
    pub fn why_unable(&self) -> Option<&'static str> {
        if !self.has_joined() {
            return Some("it has not joined yet");
        }
        KINDS.iter().find_map(|kind| crate::control_plane_permit::why_unable(self, *kind))
    }

    /// Whether it runs that version or a later one. Its report tells only what is on its disk, and
    /// somebody may have installed that ahead. So what its Node has said counts too.
    pub fn runs_at_least(&self, version: Option<Numbers>) -> bool {
        let Some(report) = &self.preflight else { return false };
        let is_on_disk = Numbers::of(&report.kubelet_version).is_some_and(|own| Some(own) >= version);
        let is_no_older = |own: Option<Numbers>| own.is_none() || own >= version;
        let running = || {
            let witnessed = self.api.as_ref().and_then(|it| it.node.as_ref()).map(|it| &it.kubelet_version);
            let said = self.observation.iter().map(|it| &it.kubelet_version).chain(witnessed);
            said.chain([&self.maintenance.upgraded_to]).filter_map(|text| Numbers::of(text)).max()
        };
        is_on_disk
            && (self.boots_its_version() || is_no_older(running()))
            && (!self.is_control_plane() || is_no_older(Numbers::of(&report.api_server_version)))
    }

    /// Whether it takes a new version by a reboot: a worker without a disk. A control plane would
    /// lose its member of etcd, and is upgraded in place.
    pub fn boots_its_version(&self) -> bool {
        self.facts.ephemeral_state && !self.is_control_plane()
    }

    /// While it is told to reboot: until when its agent is expected to be away at most.
    pub fn back_by_ms(&self) -> Option<u64> {
        let own = &self.maintenance;
        let reboots = own.turn.as_ref().is_some_and(|turn| turn.is_at_work() && turn.boot_id.is_some());
        (reboots && own.failure.is_none()).then(|| own.rebooted_ms + JobKind::Reboot.limit_ms())
    }

    pub(crate) fn has_done(&self, upgrade: &ClusterUpgrade, kind: JobKind) -> bool {
        self.maintenance.run == upgrade.run && self.maintenance.done.contains(&kind)
    }
}

impl Turn {
    pub(crate) fn is_slow(&self, now_ms: u64) -> bool {
        self.step == Step::Draining && now_ms.saturating_sub(self.step_ms) >= SLOW_MS
    }

    pub(crate) fn is_round_due(&self, now_ms: u64) -> bool {
        let pause_ms = pause_ms(now_ms.saturating_sub(self.step_ms));
        matches!(self.step, Step::Draining | Step::Uncordoning) && now_ms.saturating_sub(self.round_ms) >= pause_ms
    }
}

/// The pause before the next round, after a wait of that length. It grows, since each question
/// lists all Nodes and goes through the log.
fn pause_ms(waited_ms: u64) -> u64 {
    if waited_ms < SLOW_MS { QUICK_PAUSE_MS } else { (waited_ms / 30).clamp(PAUSE_MS.0, PAUSE_MS.1) }
}

impl Cluster {
    /// Its last survey, if that was asked for at this time or later.
    pub fn survey_since(&self, from_ms: u64) -> Option<Survey> {
        (self.maintenance.survey_ms >= from_ms).then(|| serde_json::from_str(&self.maintenance.survey).ok()).flatten()
    }

    /// Whether its etcd can go to the version that is worked on; `None` while that is not known.
    pub fn etcd_verdict(&self) -> Option<EtcdVerdict> {
        let upgrade = self.maintenance.running()?;
        if self.spec.has_external_etcd() {
            return Some(EtcdVerdict::Fit);
        }
        Some(self.survey_since(upgrade.survey_from_ms)?.etcd_verdict(upgrade.version()))
    }
}

impl State {
    /// What the cluster's maintenance does next, and what it waits for; `None` if it has none.
    pub fn outlook<'a>(&'a self, cluster: &'a Cluster, now_ms: u64) -> Option<Outlook<'a>> {
        let reboots = cluster.spec.pools.iter().any(|pool| pool.reboot == Reboot::WhenRequired);
        let pool_of = |node: &Node| cluster.spec.pool(&node.placement()?.pool);
        let has_work = |node: &Node| {
            let own = &node.maintenance;
            own.turn.is_some() || own.asked.is_some() || (reboots && node.wants_reboot(pool_of(node), now_ms))
        };
        if cluster.maintenance.running().is_none() && !self.nodes_of(&cluster.id).any(has_work) {
            return None;
        }
        let mut nodes: Vec<&Node> = self.nodes_of(&cluster.id).collect();
        nodes.sort_by_cached_key(|node| node.placement().map(|place| &place.name));
        let view = self.view_of(cluster, &nodes, now_ms);
        let mut plan = plan(&view);
        let record = &cluster.maintenance;
        let may_ask = |kind| {
            now_ms >= record.retry_at_ms
                && !self.tasks(&cluster.id).any(|(job, _)| job.kind == kind && job.is_open())
                && self.custodian_for(&cluster.id, kind, |node| node.attached.is_some()).is_some()
        };
        let is_outdated = record.running().is_some_and(|upgrade| record.survey_ms < upgrade.survey_from_ms);
        let pause_ms = pause_ms(now_ms.saturating_sub(record.moved_ms));
        let is_round_due =
            now_ms.saturating_sub(record.round_ms) >= pause_ms || view.machines.iter().any(|it| it.round_due);
        let is_survey_due = is_outdated
            || record.survey_ms < record.moved_ms.min(now_ms.saturating_sub(QUICK_PAUSE_MS))
            || now_ms.saturating_sub(record.survey_ms) >= pause_ms.max(PAUSE_MS.0);
        plan.round = plan.round && is_round_due && may_ask(JobKind::DrainNodes);
        plan.survey = plan.survey && is_survey_due && may_ask(JobKind::CheckUpgrade);
        Some(Outlook { nodes, view, plan })
    }

    /// Whether a node can go on with the turn of the record that it has replaced.
    pub fn has_turn_to_pass_on(&self, cluster: &Cluster) -> bool {
        cluster.maintenance.left_turns.keys().any(|name| self.node_named(&cluster.id, name).is_some())
    }
}
