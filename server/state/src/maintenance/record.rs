//! The requested and current state of Kubernetes upgrades, drains and reboots. Times are in Unix
//! milliseconds, and 0 means never.

use std::collections::{BTreeMap, BTreeSet};

use muster_cluster::release::Release;
use serde::{Deserialize, Serialize};
use strum::Display;

use crate::record::JobKind;
use crate::{NodeName, PauseReason, message::Message};

/// The maintenance state of one cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ClusterMaintenance {
    /// Whether maintenance is paused, so that no new work starts.
    pub paused: bool,
    /// The reasons for which Muster has paused the cluster automatically.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub safety_pauses: BTreeSet<PauseReason>,
    /// The running upgrade, or else the last one.
    pub upgrade: Option<ClusterUpgrade>,
    /// The last [`Survey`](muster_cluster::maintenance::upgrade::Survey) as JSON, truncated to the storage
    /// limits.
    pub survey: String,
    /// When the last inspection of the cluster started.
    pub survey_ms: u64,
    /// The nodes that were NotReady, or cordoned by someone other than Muster, when the leader last
    /// drained Nodes.
    pub unavailable: BTreeSet<NodeName>,
    /// When the leader last started a pass of draining Nodes, in Unix milliseconds.
    pub round_started_ms: u64,
    /// When the leader's last pass of draining Nodes ended.
    pub round_ms: u64,
    /// The error from the last try to inspect the cluster or drain Nodes. Empty if it succeeded.
    pub problem: Message,
    /// The number of consecutive failures to inspect the cluster or drain Nodes.
    pub failures: u32,
    /// The earliest time at which the leader may again inspect the cluster or drain Nodes.
    pub retry_at_ms: u64,
    /// When the cluster's maintenance last made progress, in Unix milliseconds. User actions count
    /// as progress.
    pub moved_ms: u64,
    /// The unfinished maintenance operations of removed nodes, by node name. Their Node objects are
    /// still cordoned, so the next node with the same name completes the operation.
    pub left_turns: BTreeMap<NodeName, Turn>,
}

impl ClusterMaintenance {
    /// Returns the running upgrade, if any.
    pub fn running(&self) -> Option<&ClusterUpgrade> {
        self.upgrade.as_ref().filter(|upgrade| upgrade.ended_ms == 0)
    }

    pub(crate) fn running_mut(&mut self) -> Option<&mut ClusterUpgrade> {
        self.upgrade.as_mut().filter(|upgrade| upgrade.ended_ms == 0)
    }

    /// Returns the stage of the running upgrade, if any.
    pub fn stage(&self) -> Option<Stage> {
        Some(self.running()?.stages.last()?.stage)
    }

    /// Returns when the current upgrade stage began, or 0 if no upgrade is running.
    pub fn stage_ms(&self) -> u64 {
        self.running().and_then(|upgrade| upgrade.stages.last()).map_or(0, |entry| entry.at_ms)
    }

    /// Checks whether the control-plane nodes are being upgraded. No control-plane node joins or
    /// renews its certificates during that time.
    pub fn changes_control_planes(&self) -> bool {
        !self.paused && matches!(self.stage(), Some(Stage::Etcd | Stage::ControlPlanes))
    }
}

/// A Kubernetes upgrade through one or more versions.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ClusterUpgrade {
    /// The version of the oldest API server when the upgrade began.
    pub from: String,
    /// The releases to upgrade through, in order. Never empty.
    pub releases: Vec<Release>,
    /// The index of the current release in `releases`.
    pub at: usize,
    /// The ID of this upgrade: the sequence number of its first event.
    pub number: u64,
    /// The ID of the current version's rollout. An upgrade has one rollout for each Kubernetes
    /// version that it passes through. The ID is the sequence number of the rollout's first event.
    pub run: u64,
    /// The stages that have begun, oldest first.
    pub stages: Vec<StageEntry>,
    /// Whether the upgrade also runs outside the cluster's maintenance windows.
    pub any_hour: bool,
    /// Whether to skip the etcd snapshot before each version.
    pub no_snapshot: bool,
    /// The names of the etcd members that must be upgraded to an intermediate etcd version before
    /// the current Kubernetes version is rolled out.
    pub old_members: Vec<String>,
    /// The upgrade ignores cluster inspections that started before this time, in Unix milliseconds.
    pub survey_from_ms: u64,
    /// When the upgrade began.
    pub began_ms: u64,
    /// When the upgrade completed or was cancelled.
    pub ended_ms: u64,
    /// Whether a user cancelled the upgrade.
    pub cancelled: bool,
}

impl ClusterUpgrade {
    /// Returns the version that is currently being rolled out.
    pub fn version(&self) -> &str {
        self.releases.get(self.at).map_or("", |release| &release.version)
    }

    /// Returns the final version of the upgrade.
    pub fn to(&self) -> &str {
        self.releases.last().map_or("", |release| &release.version)
    }
}

/// The stages that an upgrade goes through for each version, in order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, Display)]
#[strum(serialize_all = "kebab-case")]
pub enum Stage {
    /// The versions of the etcd members are checked.
    Check,
    /// All machines download binaries and images.
    Fetch,
    /// An etcd snapshot is taken.
    Snapshot,
    /// Old etcd members are upgraded to an intermediate version, and all members must be healthy.
    Etcd,
    /// The static Pods of the control-plane nodes are upgraded, one control-plane node at a time.
    ControlPlanes,
    /// Cluster settings that kubeadm has reverted are restored.
    Settings,
    /// Each machine is drained and its kubelet is upgraded.
    Kubelets,
}

/// An upgrade stage and its start time.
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

/// The maintenance state of one machine.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct NodeMaintenance {
    /// The drain or reboot that a user has requested, until it starts.
    pub asked: Option<MaintenanceRequest>,
    /// The machine's current maintenance operation, which lasts from cordon to uncordon.
    pub turn: Option<Turn>,
    /// The error of the last maintenance job, if it failed. No new maintenance starts in the
    /// cluster until a user intervenes.
    pub failure: Option<Message>,
    /// The ID of the Kubernetes version rollout that `done` refers to (see
    /// [`ClusterUpgrade::run`]).
    pub run: u64,
    /// The upgrade jobs that have succeeded on this machine. Valid only for the Kubernetes version
    /// rollout whose ID is in `run`.
    pub done: Vec<JobKind>,
    /// The [`ClusterUpgrade::number`] of the upgrade from which a user has excluded the machine.
    pub skipped_in: u64,
    /// The version that the kubelet was last upgraded to. Empty if it was never upgraded.
    pub upgraded_to: String,
    /// The machine's last completed maintenance operation. Its `round_ms` is the end time.
    pub last: Option<Turn>,
    /// When Muster last instructed the machine to reboot.
    pub rebooted_ms: u64,
}

/// A user's request to drain or reboot one machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct MaintenanceRequest {
    /// Whether a drain or a reboot is requested.
    pub purpose: Purpose,
    /// Whether to also evict Pods that have no controller.
    pub force: bool,
    /// Whether to start immediately, even if the cluster is paused, another machine has failed, or
    /// the pool's limit of unavailable nodes is reached.
    pub now: bool,
}

/// The reason why a machine is drained.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, Display)]
#[strum(serialize_all = "lowercase")]
pub enum Purpose {
    /// A kubelet upgrade.
    Upgrade,
    /// A reboot.
    Reboot,
    /// A drain that a user requested for manual work.
    Drain,
}

/// One maintenance operation on a machine: cordon and drain it, run its job, and uncordon it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Turn {
    /// The reason for the maintenance.
    pub purpose: Purpose,
    /// The current step of the maintenance operation.
    pub step: Step,
    /// Whether to also evict Pods that have no controller.
    pub force: bool,
    /// Whether this machine's maintenance continues even if that of another machine has failed.
    pub now: bool,
    /// Whether the machine stays cordoned after the work, because a user has drained it.
    pub stays: bool,
    /// When the maintenance operation began, before the drain.
    pub began_ms: u64,
    /// When the last Pod was evicted.
    pub drained_ms: u64,
    /// When the current maintenance step began.
    pub step_ms: u64,
    /// When the leader last tried to drain or uncordon this machine, in Unix milliseconds. Only
    /// tries during the current maintenance step count.
    pub round_ms: u64,
    /// A description of the Pod that blocks the drain, and why.
    pub waits_for: Message,
    /// Whether an event has already been emitted to report that the machine's drain is blocked.
    pub wait_told: bool,
    /// The machine's boot ID when it was instructed to reboot.
    pub boot_id: Option<String>,
}

/// A step of a machine's maintenance operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Step {
    /// The machine's Pods are being evicted.
    Draining,
    /// The machine is drained and is waiting for its job.
    Drained,
    /// The machine's job was created and has not succeeded yet.
    Working,
    /// The machine has rebooted and is not yet known to be healthy.
    Returning,
    /// The machine is waiting to be uncordoned.
    Uncordoning,
    /// The machine stays cordoned until a user uncordons it.
    Held,
}

impl Turn {
    /// Creates a maintenance operation that starts at the given step.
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
            waits_for: Message::default(),
            wait_told: false,
            boot_id: None,
        }
    }

    pub(crate) fn enter(&mut self, step: Step, now_ms: u64) {
        (self.step, self.step_ms, self.round_ms) = (step, now_ms, 0);
        self.waits_for = Message::default();
        if step == Step::Held {
            (self.purpose, self.stays) = (Purpose::Drain, true);
        }
    }

    /// Advances to the final maintenance step: the machine is uncordoned, or stays cordoned if a
    /// user has drained it.
    pub(crate) fn leave(&mut self, now_ms: u64) {
        self.enter(if self.stays { Step::Held } else { Step::Uncordoning }, now_ms);
    }

    /// Checks whether the machine is possibly down for its maintenance job, or is not yet known to
    /// be healthy again.
    pub fn is_at_work(&self) -> bool {
        matches!(self.step, Step::Working | Step::Returning)
    }
}
