//! The requested and current state of Kubernetes upgrades, drains and reboots. Times are in Unix
//! milliseconds, and 0 means never.

use std::collections::{BTreeMap, BTreeSet};

use muster_model::{
    condition::ClusterCondition,
    configuration::encryption::Key,
    maintenance::{
        drain::DrainOptions,
        gates::{AddonProblem, DaemonPod, Lease},
    },
    release::Release,
};
use serde::{Deserialize, Serialize};
use strum::Display;

use crate::{
    NodeId, NodeName, PauseReason,
    ca_rotation::record::{RotationOptions, RotationPass},
    message::Message,
    operation::{Kind, steps::CycleWork},
    order::record::{Soak, WithheldUpdate},
    record::JobKind,
};

/// The maintenance state of one cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ClusterMaintenance {
    /// Whether maintenance is paused, so that no new work starts.
    pub paused: bool,
    /// The reasons for which Muster has paused the cluster automatically.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub safety_pauses: BTreeSet<PauseReason>,
    /// The running rollout, or else the last one.
    pub rollout: Option<Rollout>,
    /// The last [`Inspection`](muster_model::maintenance::upgrade::Inspection) as JSON, truncated to the storage
    /// limits.
    pub inspection: String,
    /// When the last inspection of the cluster started.
    pub inspection_ms: u64,
    /// The nodes that were NotReady, or cordoned by someone other than Muster, when the leader last
    /// drained Nodes.
    pub unavailable: BTreeSet<NodeName>,
    /// When the leader last started a node sync, in Unix milliseconds.
    pub sync_started_ms: u64,
    /// When the leader's last node sync ended.
    pub sync_ms: u64,
    /// The error from the last try to inspect the cluster or drain Nodes. Empty if it succeeded.
    pub problem: Message,
    /// The number of consecutive failures to inspect the cluster or drain Nodes.
    pub failures: u32,
    /// When the last of these failures was recorded.
    pub failed_ms: u64,
    /// When the cluster's maintenance last made progress, in Unix milliseconds. User actions count
    /// as progress.
    pub moved_ms: u64,
    /// The unfinished maintenance operations of removed nodes, by node name. Their Node objects are
    /// still cordoned, so the next node with the same name completes the operation.
    pub left_cycles: BTreeMap<NodeName, Cycle>,
    /// The leader's observations of the controller manager and scheduler Leases, and of kube-proxy
    /// and CoreDNS.
    pub gate: ClusterGate,
    /// Why the leader could not delete a Node. Empty if its last attempt had no problem.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub deletion_problem: Message,
    /// What blocked the last plan to update outdated nodes automatically. Empty if nothing did.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub automatic_blocker: String,
    /// The comparison of the Nodes' cordons with the records that is due after a restore.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub cordon_check: Option<CordonCheck>,
    /// When Muster last started a patch for the pools' `osUpdates`.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub patched_ms: u64,
    /// How long the cluster has run its versions. `None` unless another cluster follows it.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub soak: Option<Box<Soak>>,
    /// The updates that the cluster's `after` withholds from automatic patches, by `NAME:ARCHITECTURE`.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub withheld: BTreeMap<String, WithheldUpdate>,
    /// The last duration of each step that the cluster has completed.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub history: Vec<super::history::Timing>,
}

/// A pending comparison of the Nodes' cordons with the records.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CordonCheck {
    /// Which side was restored, and is corrected.
    pub restored: Restored,
    /// Only a list of the Nodes that began at or after this time counts.
    pub since_ms: u64,
}

/// What a restore has returned to an earlier time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Restored {
    /// The cluster's objects.
    Cluster,
    /// Muster's records.
    Records,
}

/// The state of the cluster-wide health checks that must pass before maintenance continues.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ClusterGate {
    /// The end time of the last job that may have restarted a control plane, in Unix milliseconds.
    pub restarted_ms: u64,
    /// The controller manager and scheduler Leases that must still be renewed after the last
    /// control plane restart. Each value is the Lease as first observed after that restart, for
    /// comparison.
    pub leases: BTreeMap<ClusterCondition, Option<Lease>>,
    /// The error from the last attempt to read the controller manager and scheduler Leases. Empty
    /// if it succeeded.
    pub lease_error: Message,
    /// The problem with an add-on that the leader's last check found, if any.
    pub addons: Option<AddonProblem>,
    /// While kubelets restart without a drain, the names of the Nodes that run a DNS replica.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub dns_nodes: Vec<String>,
    /// What those restarts wait for until the replicas are spread. Empty if nothing.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub dns_wait: Message,
    /// The last readings of the pools' gates on objects, by pool. Empty while a node of such a pool is in maintenance.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub objects: BTreeMap<String, super::object_gates::ObjectReading>,
}

impl ClusterMaintenance {
    /// Returns how far the publication is, once the running rollout has reached that stage.
    pub fn publication(&self) -> Option<&Publication> {
        (self.stage() == Some(Stage::Publish)).then_some(&self.running()?.publication)
    }

    /// Returns the running rollout, if any.
    pub fn running(&self) -> Option<&Rollout> {
        self.rollout.as_ref().filter(|rollout| rollout.ended_ms == 0)
    }

    pub(crate) fn running_mut(&mut self) -> Option<&mut Rollout> {
        self.rollout.as_mut().filter(|rollout| rollout.ended_ms == 0)
    }

    /// Returns the stage of the running upgrade, if any.
    pub fn stage(&self) -> Option<Stage> {
        Some(self.running()?.stages.last()?.stage)
    }

    /// Returns when the current upgrade stage began, or 0 if no upgrade is running.
    pub fn stage_ms(&self) -> u64 {
        self.running().and_then(|upgrade| upgrade.stages.last()).map_or(0, |entry| entry.at_ms)
    }

    /// Returns where the running rollout is, if one is running.
    pub fn position(&self) -> Option<Position> {
        Some(Position { run: self.running()?.run, stage: self.stage()?, since_ms: self.stage_ms() })
    }

    /// Checks whether the control-plane nodes are being updated. No control-plane node joins during
    /// that time.
    pub fn changes_control_planes(&self) -> bool {
        !self.paused && matches!(self.stage(), Some(Stage::Etcd | Stage::ControlPlanes))
    }
}

/// The point that a rollout has reached.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Position {
    /// The [`Rollout::run`].
    pub run: u64,
    /// The stage.
    pub stage: Stage,
    /// When the stage was entered. A run can return to a stage.
    pub since_ms: u64,
}

/// The options of a rollout.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RolloutOptions {
    /// Whether the rollout also runs outside the cluster's maintenance windows, and regardless of its `after`.
    pub ignores_window: bool,
    /// Whether a user has asked with `--now` not to wait for the gates on the cluster's objects.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub skips_object_gates: bool,
    /// Whether to skip the etcd snapshot before the control planes change.
    pub no_snapshot: bool,
    /// Whether to skip the trial start of the new API server.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub no_trial_start: bool,
    /// Whether to discard local changes to the nodes' files and to kubeadm's ConfigMaps.
    pub overwrite_drift: bool,
    /// Whether the rollout may upgrade to a minor version that Muster does not know.
    pub allow_unknown_version: bool,
    /// Whether the repairs that are due may restart an etcd member that the quorum needs. It lasts until the
    /// rollout's next stage.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub allows_quorum_loss: bool,
    /// The drain options, which override those of the pools.
    pub drain: DrainOptions,
}

impl RolloutOptions {
    /// Returns these options, using the value from `earlier` for each option that is not set. A loss of
    /// quorum is not inherited: each command must allow it.
    #[must_use]
    pub fn or(&self, earlier: &Self) -> Self {
        Self {
            ignores_window: self.ignores_window || earlier.ignores_window,
            skips_object_gates: self.skips_object_gates || earlier.skips_object_gates,
            no_snapshot: self.no_snapshot || earlier.no_snapshot,
            no_trial_start: self.no_trial_start || earlier.no_trial_start,
            overwrite_drift: self.overwrite_drift || earlier.overwrite_drift,
            allow_unknown_version: self.allow_unknown_version || earlier.allow_unknown_version,
            allows_quorum_loss: self.allows_quorum_loss,
            drain: self.drain.or(&earlier.drain),
        }
    }
}

/// A configuration change or Kubernetes upgrade of a running cluster. It makes one *run* through its
/// passes for each configuration generation, and then one for each Kubernetes version.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Rollout {
    /// The version of the oldest API server when the upgrade began.
    pub from: String,
    /// The configuration generations that are still to be applied, starting with the current one.
    pub generations: Vec<u64>,
    /// The last configuration generation that the rollout applies, or 0 if it applies none.
    pub last_generation: u64,
    /// The progress of writing the new configuration to kubeadm's ConfigMaps, during
    /// [`Stage::Publish`].
    pub publication: Publication,
    /// The releases to upgrade through, in order. Empty if only the configuration changes.
    pub releases: Vec<Release>,
    /// The index of the current release in `releases`.
    pub at: usize,
    /// The ID of this rollout: the sequence number of its first event.
    pub number: u64,
    /// The ID of the rollout's current run. It is the sequence number of that run's first event.
    pub run: u64,
    /// The stages that have begun, oldest first.
    pub stages: Vec<StageEntry>,
    /// The options.
    pub options: RolloutOptions,
    /// The names of the etcd members that must be upgraded to an intermediate etcd version before
    /// the current Kubernetes version is rolled out.
    pub old_members: Vec<String>,
    /// The upgrade ignores cluster inspections that started before this time, in Unix milliseconds.
    pub inspection_from_ms: u64,
    /// When the upgrade began.
    pub began_ms: u64,
    /// When the upgrade completed or was cancelled.
    pub ended_ms: u64,
    /// Whether a user cancelled the upgrade.
    pub cancelled: bool,
    /// The names of the managed add-ons that were ready when the rollout began.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub addons: Vec<String>,
    /// The permission to change the encryption keys of the next control plane, until its job uses it.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub key_clearance: Option<KeyClearance>,
    /// The options of the CA rotation that the rollout applies, with one run for each of its passes.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub rotation: Option<RotationOptions>,
    /// Whether the rollout converts the cluster to kubeadm's layout with its first generation.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub is_conversion: bool,
    /// The measurement of the current stage. `None` once something has failed in it.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub stopwatch: Option<super::history::Stopwatch>,
}

/// The proof that one control plane can change its encryption keys without making data unreadable.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct KeyClearance {
    /// The control plane.
    pub node: NodeId,
    /// The keys that it may remove.
    pub keys: Vec<Key>,
    /// When the check was recorded.
    pub at_ms: u64,
}

impl Rollout {
    /// Returns the kind of the operation that the rollout belongs to.
    pub fn kind(&self) -> Kind {
        if self.rotation.is_some() {
            Kind::CaRotation
        } else if self.is_conversion {
            Kind::Conversion
        } else if self.releases.is_empty() {
            Kind::ConfigurationChange
        } else {
            Kind::Upgrade
        }
    }

    /// Creates a rollout that applies nothing yet. `number` is the sequence number of its first event.
    pub(crate) fn new(from: &str, number: u64, now_ms: u64) -> Self {
        Self { from: muster_model::claim::word(from), number, run: number, began_ms: now_ms, ..Self::default() }
    }

    /// Checks whether the rollout replaces the cluster's keys without an overlap. The control planes are then
    /// unhealthy until most of them have the new keys.
    pub const fn expects_outage(&self) -> bool {
        matches!(self.rotation, Some(RotationOptions { until: RotationPass::Replace, .. }))
    }

    /// Returns the configuration generation that is being rolled out now, or `None` if a Kubernetes
    /// version is being rolled out.
    pub fn generation(&self) -> Option<u64> {
        self.generations.first().copied()
    }

    /// Returns the Kubernetes release that is being rolled out now, or `None` if a configuration
    /// change is being rolled out.
    pub fn release(&self) -> Option<&Release> {
        self.releases.get(self.at).filter(|_| self.generations.is_empty())
    }

    /// Returns the Kubernetes version that the cluster will run after the rollout's current run.
    pub fn version(&self) -> &str {
        self.release().map_or(&self.from, |release| &release.version)
    }

    /// Returns the Kubernetes version that the cluster runs after the rollout.
    pub fn to(&self) -> &str {
        self.releases.last().map_or(&self.from, |release| &release.version)
    }
}

/// The stages of rolling out one Kubernetes version or configuration generation, in order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, Display)]
#[strum(serialize_all = "kebab-case")]
pub enum Stage {
    /// The versions of the etcd members are checked.
    Check,
    /// The machines get their host settings, which later stages may need to pull images. Only
    /// configuration changes have this stage.
    Hosts,
    /// The affected machines check that they can apply the update, and download binaries and
    /// images.
    Prepare,
    /// An etcd snapshot is taken.
    Snapshot,
    /// Old etcd members are upgraded to an intermediate version, and all members must be healthy.
    Etcd,
    /// The static Pods of the control-plane nodes are upgraded, one control-plane node at a time.
    ControlPlanes,
    /// Cluster settings that kubeadm has reverted are restored.
    Settings,
    /// Each machine is drained and its kubelet is updated.
    Kubelets,
    /// kubeadm's ConfigMaps and kube-proxy are updated. Only configuration changes have this stage.
    /// It comes last, so that joining nodes never inherit a change that failed.
    Publish,
}

/// An upgrade stage and its start time.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct StageEntry {
    /// The version of Kubernetes that the stage leads to, or the pass of a CA rotation.
    pub version: String,
    /// The configuration generation that the stage applies, or 0 if it upgrades Kubernetes.
    pub generation: u64,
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
    pub request: Option<MaintenanceRequest>,
    /// The machine's current maintenance operation, from the cordon until its health gates pass.
    pub cycle: Option<Cycle>,
    /// The error of the last maintenance job, if it failed. No new maintenance starts in the
    /// cluster until a user intervenes.
    pub failure: Option<Message>,
    /// The ID of the Kubernetes version rollout that `done` refers to (see
    /// [`Rollout::run`]).
    pub run: u64,
    /// The upgrade jobs that have succeeded on this machine. Valid only for the Kubernetes version
    /// rollout whose ID is in `run`.
    pub done: Vec<JobKind>,
    /// The [`Rollout::number`] of the rollout that continued without the machine, because a user skipped
    /// it or its pool tolerated its failure.
    pub skipped_in: u64,
    /// The failure for which the rollout `skipped_in` left the machine behind. `None` if a user skipped it.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub tolerated_failure: Option<Message>,
    /// The version that the kubelet was last upgraded to. Empty if it was never upgraded.
    pub upgraded_to: String,
    /// The machine's last completed maintenance operation. Its `sync_ms` is the end time.
    pub last: Option<Cycle>,
    /// When Muster last instructed the machine to reboot.
    pub rebooted_ms: u64,
    /// The machine's removal from its cluster, if a user has requested it.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub removal: Option<Box<crate::record::Removal>>,
    /// The agent's stream at the last power-off request to its BMC. The servers notice its end only later.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub switched_off: Option<crate::record::Attachment>,
}

/// A user's request to drain or reboot one machine.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct MaintenanceRequest {
    /// Whether a drain or a reboot is requested.
    pub purpose: Purpose,
    /// The drain options, which override those of the pool.
    pub drain: DrainOptions,
    /// Whether to start immediately, even if the cluster is paused, another machine has failed, or
    /// the pool's limit of unavailable nodes is reached.
    pub now: bool,
    /// Whether this is the reboot of a control plane that was requested while the API was down. For as
    /// long as it stays down, the node needs no drain.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub skips_drain: bool,
    /// Whether the reboot without a drain may stop an etcd member that the quorum needs.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub allows_quorum_loss: bool,
}

/// The reason why a machine is drained.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, Display)]
#[strum(serialize_all = "lowercase")]
pub enum Purpose {
    /// An update of the kubelet's version or configuration.
    Update,
    /// A reboot.
    Reboot,
    /// A drain that a user requested for manual work.
    Drain,
    /// The machine's removal from its cluster.
    Remove,
    /// The last step of an operation of this kind, such as a patch.
    #[strum(to_string = "{0}")]
    Operation(Kind),
    /// The health gates of a node that is Ready again after a power cut, a reinstall or a replacement.
    Return,
}

/// One maintenance operation on a machine: cordon and drain it, run its job, uncordon it, and wait
/// for the health gates.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Cycle {
    /// The reason for the maintenance.
    pub purpose: Purpose,
    /// The current step of the maintenance operation.
    pub step: Step,
    /// The drain options, which override those of the rollout and the pool.
    pub drain: DrainOptions,
    /// What `drain` returns to if the user's drain that is queued behind this work is cancelled.
    /// `None` unless such a drain has added its options.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub own_drain: Option<DrainOptions>,
    /// Whether this machine's drain and job proceed even if another machine has failed or the
    /// cluster-wide health checks have not passed.
    pub now: bool,
    /// Set if the machine stays cordoned after the work, for example because a user has drained it.
    pub hold: Option<Hold>,
    /// When the maintenance operation began, before the drain.
    pub began_ms: u64,
    /// When the last Pod was evicted.
    pub drained_ms: u64,
    /// When the current maintenance step began, in Unix milliseconds. When a suspended drain resumes,
    /// the suspended time is added.
    pub step_ms: u64,
    /// Since when the drain may not evict, in Unix milliseconds. `None` unless it is suspended.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub suspended_ms: Option<u64>,
    /// When the leader last tried to drain or uncordon this machine, in Unix milliseconds. Only
    /// tries during the current maintenance step count.
    pub sync_ms: u64,
    /// A description of the Pod or object that blocks the current step, and why.
    pub waits_for: Message,
    /// Whether an event has already been emitted to report that the current step is blocked.
    pub is_wait_reported: bool,
    /// The machine's boot ID when it was instructed to reboot.
    pub boot_id: Option<String>,
    /// The DaemonSet Pods that were Ready when the drain began. `None` until they have been listed.
    pub daemons: Option<Vec<DaemonPod>>,
    /// Whether the node must pass its health checks after it is uncordoned.
    pub verifies: bool,
    /// When the node passed its health checks after maintenance, in Unix milliseconds. The pool's
    /// `healthGate.delay` is counted from this time.
    pub healthy_ms: Option<u64>,
    /// Whether the Node stayed unschedulable after the uncordon, because someone else cordoned it.
    pub still_cordoned: bool,
    /// The result of the probe before the update. `None` unless the node is its pool's canary.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub probe: Option<super::probe::Probe>,
    /// The progress of the operation's step for which the cycle began, if it did.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub work: Option<Box<CycleWork>>,
    /// The pool that the machine has left in this cycle. It uses that pool's budget while the cycle is active.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub former_pool: Option<String>,
}

/// A cordon that lasts until a user removes it, whatever other work starts, ends or is cancelled meanwhile.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Hold {
    /// When the hold began, in Unix milliseconds.
    pub since_ms: u64,
    /// The options of the user's drain, with which the machine is drained again after a restore.
    pub drain: DrainOptions,
    /// The unfinished work that may have left the machine partly changed. `None` if a user has drained it.
    #[serde(default, skip_serializing_if = "crate::is_default")]
    pub interrupted: Option<Purpose>,
}

impl Hold {
    /// Creates the hold of a user's drain.
    pub(crate) const fn requested(drain: DrainOptions, since_ms: u64) -> Self {
        Self { since_ms, drain, interrupted: None }
    }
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
    /// The machine is uncordoned, and counts as unavailable until the health gates pass.
    Verifying,
    /// The machine stays cordoned until a user uncordons it.
    Held,
}

impl NodeMaintenance {
    /// Begins `cycle`. The hold of the previous cycle continues.
    pub(crate) fn replace_cycle(&mut self, cycle: Cycle) {
        let hold = self.cycle.take().and_then(|previous| previous.hold).or(cycle.hold);
        self.cycle = Some(Cycle { hold, ..cycle });
    }
}

impl Cycle {
    /// Creates a maintenance operation that starts at the given step.
    pub fn new(purpose: Purpose, step: Step, now_ms: u64) -> Self {
        Self {
            purpose,
            step,
            drain: DrainOptions::default(),
            own_drain: None,
            now: false,
            hold: (step == Step::Held).then(|| Hold::requested(DrainOptions::default(), now_ms)),
            began_ms: now_ms,
            drained_ms: 0,
            step_ms: now_ms,
            suspended_ms: None,
            sync_ms: 0,
            waits_for: Message::default(),
            is_wait_reported: false,
            boot_id: None,
            daemons: None,
            verifies: false,
            healthy_ms: None,
            still_cordoned: false,
            probe: None,
            work: None,
            former_pool: None,
        }
    }

    pub(crate) fn enter(&mut self, step: Step, now_ms: u64) {
        (self.step, self.step_ms, self.suspended_ms, self.sync_ms) = (step, now_ms, None, 0);
        (self.waits_for, self.healthy_ms) = (Message::default(), None);
        self.is_wait_reported &= step != Step::Verifying;
        if step == Step::Held {
            let interrupted = Some(self.purpose).filter(|purpose| *purpose != Purpose::Drain);
            // The options of the work that has ended must not apply to a later drain.
            let unrequested = Hold { since_ms: now_ms, drain: DrainOptions::default(), interrupted };
            let drain = self.hold.get_or_insert(unrequested).drain.clone();
            (self.purpose, self.drain, self.own_drain, self.now) = (Purpose::Drain, drain, None, false);
        }
    }

    /// Overrides the drain options with those of a request that has the given `purpose`.
    pub(crate) fn override_drain(&mut self, options: &DrainOptions, purpose: Purpose) {
        if purpose == self.purpose {
            self.own_drain.iter_mut().for_each(|own| *own = options.or(own));
        } else {
            self.own_drain.get_or_insert_with(|| self.drain.clone());
        }
        self.drain = options.or(&self.drain);
    }

    /// Begins a hold with these options, unless the machine has one.
    pub(crate) fn keep_cordon(&mut self, drain: &DrainOptions, now_ms: u64) {
        self.hold.get_or_insert_with(|| Hold::requested(drain.clone(), now_ms));
    }

    /// Advances to the final maintenance step: the machine is uncordoned, or stays cordoned if a
    /// user has drained it.
    pub(crate) fn leave(&mut self, now_ms: u64) {
        self.verifies |= self.is_at_work();
        self.enter(if self.hold.is_some() { Step::Held } else { Step::Uncordoning }, now_ms);
    }

    /// Lets the maintenance operation end without waiting for the health gates.
    pub(crate) fn skip_verification(&mut self, now_ms: u64) {
        self.verifies = false;
        if self.step == Step::Verifying {
            self.enter(Step::Uncordoning, now_ms);
        }
    }

    /// Checks whether the drain has begun, but no sync has reported on the Node yet.
    pub(crate) fn may_lack_cordon(&self) -> bool {
        self.step == Step::Draining && self.waits_for.is_empty() && self.drained_ms == 0
    }

    /// Checks whether this is a user's cordon, which evicts no Pod.
    pub fn only_cordons(&self) -> bool {
        self.purpose == Purpose::Drain && self.drain.skip == Some(true)
    }

    /// Checks whether the cycle will finish without user action.
    pub fn is_active(&self) -> bool {
        self.step != Step::Held
    }

    /// Checks whether the maintenance work is done, and the node only needs to be uncordoned or to
    /// pass its health checks.
    pub fn is_ending(&self) -> bool {
        matches!(self.step, Step::Uncordoning | Step::Verifying)
    }

    /// Checks whether the machine is possibly down for its maintenance job, or is not yet known to
    /// be healthy again.
    pub fn is_at_work(&self) -> bool {
        matches!(self.step, Step::Working | Step::Returning)
    }
}

/// The progress of writing a cluster's new configuration to kubeadm's ConfigMaps.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Publication {
    /// The ConfigMap update has not finished. Contains a description of what it is waiting for,
    /// which is initially empty.
    Waiting(String),
    /// kubeadm's ConfigMaps contain the new configuration, and kube-proxy is running with it.
    Done,
    /// The update failed with this error, and kubeadm's ConfigMaps keep the previous configuration.
    Failed(String),
}

impl Default for Publication {
    fn default() -> Self {
        Self::Waiting(String::new())
    }
}
