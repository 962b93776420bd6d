//! Upgrades of Kubernetes, drains and reboots: what was asked for, and how far it is. Times are
//! milliseconds since 1970; 0: never.

use std::collections::{BTreeMap, BTreeSet};

use muster_cluster::release::Release;
use serde::{Deserialize, Serialize};
use strum::Display;

use super::JobKind;
use crate::{NodeName, PauseReason};

/// The maintenance of one cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ClusterMaintenance {
    /// Nothing new begins.
    pub paused: bool,
    /// The reasons for which Muster has paused the cluster by itself.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub safety_pauses: BTreeSet<PauseReason>,
    /// The upgrade that runs, or else the last one.
    pub upgrade: Option<ClusterUpgrade>,
    /// JSON of the last [`Survey`](muster_cluster::upgrade::Survey), cut to its limits.
    pub survey: String,
    /// When that was asked for.
    pub survey_ms: u64,
    /// The nodes that were not Ready in the last round of evictions, and those without a [`Turn`] that were cordoned.
    pub unavailable: BTreeSet<NodeName>,
    /// When that round started. It is no evidence for steps that began later.
    pub round_started_ms: u64,
    /// When that round ended.
    pub round_ms: u64,
    /// Why the last survey or round failed; empty if it did not.
    pub problem: String,
    /// Such failures in a row.
    pub failures: u32,
    /// No survey or round starts before this time.
    pub retry_at_ms: u64,
    /// When an operator last decided something, or a job or a turn began or ended.
    pub moved_ms: u64,
    /// The turns of machines whose records were removed meanwhile. Their Nodes are still cordoned,
    /// so the next node of that name ends the turn.
    pub left_turns: BTreeMap<NodeName, Turn>,
}

impl ClusterMaintenance {
    /// The upgrade, unless it has ended.
    pub fn running(&self) -> Option<&ClusterUpgrade> {
        self.upgrade.as_ref().filter(|upgrade| upgrade.ended_ms == 0)
    }

    pub(crate) fn running_mut(&mut self) -> Option<&mut ClusterUpgrade> {
        self.upgrade.as_mut().filter(|upgrade| upgrade.ended_ms == 0)
    }

    /// The stage of the upgrade that runs.
    pub fn stage(&self) -> Option<Stage> {
        Some(self.running()?.stages.last()?.stage)
    }

    /// When that stage began; 0 without one.
    pub fn stage_ms(&self) -> u64 {
        self.running().and_then(|upgrade| upgrade.stages.last()).map_or(0, |entry| entry.at_ms)
    }

    /// Whether control planes get another version now. None joins or is renewed meanwhile.
    pub fn changes_control_planes(&self) -> bool {
        !self.paused && matches!(self.stage(), Some(Stage::Etcd | Stage::ControlPlanes))
    }
}

/// An upgrade of Kubernetes, through one version or several.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ClusterUpgrade {
    /// The version of the oldest API server when it began.
    pub from: String,
    /// The versions in their order; never empty.
    pub releases: Vec<Release>,
    /// The place of the one that is worked on.
    pub at: usize,
    /// Tells this upgrade from others: the sequence of its first event.
    pub number: u64,
    /// Tells the work on one version from that on others, in the same way.
    pub run: u64,
    /// The stages that have begun, oldest first.
    pub stages: Vec<StageEntry>,
    /// It does not keep to the maintenance hours.
    pub any_hour: bool,
    /// No snapshot of etcd is taken before a version.
    pub no_snapshot: bool,
    /// The members of etcd that need the step before this version.
    pub old_members: Vec<String>,
    /// A survey counts if it was asked for at this time or later.
    pub survey_from_ms: u64,
    /// When an operator began it.
    pub began_ms: u64,
    /// When it was done or cancelled.
    pub ended_ms: u64,
    /// An operator ended it early.
    pub cancelled: bool,
}

impl ClusterUpgrade {
    /// The version that is worked on.
    pub fn version(&self) -> &str {
        self.releases.get(self.at).map_or("", |release| &release.version)
    }

    /// The version that it ends with.
    pub fn to(&self) -> &str {
        self.releases.last().map_or("", |release| &release.version)
    }
}

/// The stages of each version, in their order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, Display)]
#[strum(serialize_all = "kebab-case")]
pub enum Stage {
    /// The members of etcd are asked for their versions.
    Check,
    /// All machines get programs and images.
    Fetch,
    /// A snapshot of etcd is taken.
    Snapshot,
    /// Old members of etcd take their step, and all must say that they are fit.
    Etcd,
    /// The static Pods of one control plane after the other.
    ControlPlanes,
    /// What kubeadm has undone in the cluster is set again.
    Settings,
    /// Each machine is drained and gets its kubelet.
    Kubelets,
}

/// A stage, and when it began.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct StageEntry {
    /// The version of Kubernetes that the stage leads to.
    pub version: String,
    /// The stage.
    pub stage: Stage,
    /// When the upgrade entered this stage.
    pub at_ms: u64,
}

/// The maintenance of one machine.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct NodeMaintenance {
    /// What an operator has asked for, until its turn begins.
    pub asked: Option<Asked>,
    /// From its cordon until that is lifted.
    pub turn: Option<Turn>,
    /// Why its last job failed. Nothing new begins in its cluster until an operator decides.
    pub failure: Option<String>,
    /// The [`ClusterUpgrade::run`] that `done` belongs to.
    pub run: u64,
    /// The jobs of that run that have succeeded.
    pub done: Vec<JobKind>,
    /// The [`ClusterUpgrade::number`] that an operator has left it out of.
    pub skipped_in: u64,
    /// The version that its kubelet has last been upgraded to; empty if none.
    pub upgraded_to: String,
    /// Its last turn, which ended at its `round_ms`.
    pub last: Option<Turn>,
    /// When Muster last told it to reboot.
    pub rebooted_ms: u64,
}

/// An operator's wish for one machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Asked {
    /// A drain or a reboot.
    pub purpose: Purpose,
    /// Pods without a controller are evicted too.
    pub force: bool,
    /// It waits for no budget, pause or failure of another machine.
    pub now: bool,
}

/// Why a machine is drained.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, Display)]
#[strum(serialize_all = "lowercase")]
pub enum Purpose {
    /// For a new kubelet.
    Upgrade,
    /// For a reboot.
    Reboot,
    /// For whatever an operator does with it.
    Drain,
}

/// The time in which a machine is cordoned.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Turn {
    /// What it is for.
    pub purpose: Purpose,
    /// How far it is.
    pub step: Step,
    /// Pods without a controller are evicted too.
    pub force: bool,
    /// It goes on beside a failure of another machine.
    pub now: bool,
    /// An operator has drained it, so the cordon stays after the work.
    pub stays: bool,
    /// When the machine got this turn, before its drain.
    pub began_ms: u64,
    /// When its last Pod left.
    pub drained_ms: u64,
    /// When its step began.
    pub step_ms: u64,
    /// When the last round of this step ended that had the machine in it.
    pub round_ms: u64,
    /// Which Pod does not leave, and why.
    pub waits_for: String,
    /// An event has told of that.
    pub wait_told: bool,
    /// The boot id that the machine had when it was told to reboot.
    pub boot_id: Option<String>,
}

/// The steps of a turn.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Step {
    /// Its Pods are evicted.
    Draining,
    /// It is empty, and waits for its job.
    Drained,
    /// Its job was opened, and has not succeeded yet.
    Working,
    /// It has rebooted, and is not known to be well yet.
    Returning,
    /// Its cordon is to be lifted.
    Uncordoning,
    /// It stays cordoned until an operator says otherwise.
    Held,
}

impl Turn {
    /// A turn that begins at that step.
    pub fn new(purpose: Purpose, step: Step, now_ms: u64) -> Self {
        Self {
            purpose,
            step,
            force: false,
            now: false,
            stays: false,
            began_ms: now_ms,
            drained_ms: 0,
            step_ms: now_ms,
            round_ms: 0,
            waits_for: String::new(),
            wait_told: false,
            boot_id: None,
        }
    }

    pub(crate) fn enter(&mut self, step: Step, now_ms: u64) {
        (self.step, self.step_ms, self.round_ms) = (step, now_ms, 0);
        self.waits_for.clear();
        if step == Step::Held {
            (self.purpose, self.stays) = (Purpose::Drain, true);
        }
    }

    /// Goes on after its work, or without it.
    pub(crate) fn leave(&mut self, now_ms: u64) {
        self.enter(if self.stays { Step::Held } else { Step::Uncordoning }, now_ms);
    }

    /// Whether the machine may be stopped, or is not known to run well again.
    pub fn is_at_work(&self) -> bool {
        matches!(self.step, Step::Working | Step::Returning)
    }
}
