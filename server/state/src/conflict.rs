//! The conflict table, which says what new work does beside each kind of open work
//! (docs/development/conflicts.md). The disruption policy then decides when each of its steps may start.

use strum::{Display, VariantArray};

use crate::{
    PauseReason,
    message::{Message, msg},
    operation::Kind,
    record::{Cluster, Node},
};

/// Work that a user requests, or that Muster starts by itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Display, VariantArray)]
#[strum(serialize_all = "kebab-case")]
pub enum NewWork {
    /// An upgrade or a configuration change that a user requests.
    Rollout,
    /// The rollout with which Muster updates outdated nodes.
    AutomaticRollout,
    /// A pass of a CA rotation.
    CaRotation,
    /// A drain or a reboot that a user requests.
    Drain,
    /// A reboot that a node reports as required, or the start of an automatic patch.
    AutomaticDrain,
    /// An operation's disruptive job without a drain, such as a kubelet restart or an agent upgrade.
    NodeJob,
    /// An operation's job that prepares a drain, such as the download of a patch.
    Download,
    /// An operation's drain and the job that follows it, such as the installation of a patch.
    DrainedJob,
    /// The removal of a node.
    Removal,
    /// The reinstall of a node.
    Reinstall,
    /// The renewal of certificates that a user requests.
    Renewal,
    /// The update of a node that has missed a pass of a CA rotation.
    KeyUpdate,
    /// The replacement of a kubelet's invalid certificate.
    KubeletRepair,
    /// The repair of kubeconfigs from which kubeadm has dropped a CA.
    CaRepair,
    /// The import of a replaced bundle's images.
    ImageImport,
    /// The correction of a cluster's settings, labels and taints.
    DriftCorrection,
    /// The start of a machine's join.
    Join,
    /// The installation of an operating system, of the node software or of its images.
    Install,
    /// A node's part in a rollout, including its repair and a request to skip it.
    NodeUpdate,
    /// The jobs with which a plan checks an upgrade on the nodes.
    UpdateCheck,
    /// The leader's requests about Nodes: cordons, evictions, health gates, the taints of fences, and deletions.
    NodeSync,
    /// The update of add-ons, and of the labels and taints of pools.
    ObjectUpdate,
    /// The deletion of good snapshots because of their age.
    SnapshotExpiry,
    /// The acceptance of etcd's data, by a probe or by a user.
    DataAcceptance,
    /// A user's request to resume the cluster.
    Resumption,
    /// A user's request to cancel a rollout.
    RolloutCancellation,
}

/// Work that has begun and has not ended. A pause that Muster has set counts as work.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Display, VariantArray)]
#[strum(serialize_all = "kebab-case")]
pub enum OpenWork {
    /// A restore whose control plane is not up yet.
    Restore,
    /// The pause while etcd holds other data than before.
    ChangedData,
    /// The pause after a restore or a rollback of Muster's own records.
    OutdatedRecords,
    /// Any other pause that Muster has set.
    SafetyPause,
    /// A running upgrade, or a conversion to kubeadm's layout.
    Upgrade,
    /// A running configuration change.
    ConfigurationChange,
    /// A running pass of a CA rotation.
    RotationPass,
    /// An unfinished CA rotation that waits for a user.
    StoppedRotation,
    /// The removal of the node that the new work is for.
    Removal,
}

/// What new work does beside open work.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Display)]
#[strum(serialize_all = "lowercase")]
pub enum Conflict {
    /// It runs beside the open work.
    Runs,
    /// It is accepted, and a rule of the disruption policy holds back its disruptions unless they have an override.
    Policy,
    /// It is accepted, and waits until the open work has ended.
    Waits,
    /// It ends the open work.
    Replaces,
    /// It is refused. If it was accepted earlier, it waits.
    Refused,
}

impl Conflict {
    /// Checks whether the table itself keeps the new work from starting.
    pub const fn forbids(self) -> bool {
        matches!(self, Self::Waits | Self::Refused)
    }
}

impl NewWork {
    /// Returns the cell of the conflict table.
    pub fn beside(self, open: OpenWork) -> Conflict {
        use Conflict::{Policy, Refused, Replaces, Runs, Waits};
        #[cfg(feature = "testing")]
        if crate::testing::Safeguard::Conflict(self, open).is_removed() {
            return Runs;
        }
        // The columns are in the order of `OpenWork`.
        let row: [Conflict; OpenWork::VARIANTS.len()] = match self {
            Self::Rollout => [Refused, Policy, Policy, Policy, Refused, Replaces, Refused, Refused, Runs],
            Self::AutomaticRollout => [Waits, Waits, Waits, Waits, Waits, Waits, Waits, Waits, Runs],
            Self::CaRotation => [Refused, Policy, Policy, Policy, Refused, Refused, Runs, Runs, Runs],
            Self::Drain | Self::NodeJob => [Refused, Policy, Policy, Policy, Runs, Runs, Runs, Runs, Refused],
            Self::AutomaticDrain => [Policy, Policy, Policy, Policy, Waits, Waits, Waits, Runs, Waits],
            Self::Download => [Refused, Waits, Waits, Waits, Waits, Waits, Waits, Runs, Refused],
            Self::DrainedJob => [Refused, Policy, Policy, Policy, Waits, Waits, Waits, Runs, Refused],
            Self::Removal => [Refused, Refused, Policy, Policy, Runs, Runs, Runs, Runs, Runs],
            Self::Reinstall => [Refused, Refused, Policy, Policy, Runs, Runs, Runs, Runs, Refused],
            Self::Renewal => [Refused, Policy, Policy, Policy, Runs, Runs, Runs, Runs, Runs],
            Self::KeyUpdate => [Policy, Policy, Policy, Policy, Runs, Runs, Waits, Runs, Waits],
            Self::KubeletRepair => [Waits, Runs, Runs, Runs, Runs, Runs, Runs, Runs, Waits],
            Self::CaRepair => [Policy, Policy, Policy, Policy, Waits, Waits, Waits, Runs, Waits],
            Self::ImageImport => [Waits, Waits, Waits, Waits, Runs, Runs, Runs, Runs, Waits],
            Self::DriftCorrection => [Waits, Waits, Waits, Waits, Runs, Runs, Runs, Runs, Runs],
            Self::Join => [Waits, Waits, Runs, Runs, Runs, Runs, Runs, Runs, Runs],
            Self::Install => [Runs, Runs, Runs, Runs, Runs, Runs, Runs, Runs, Waits],
            Self::NodeUpdate => [Policy, Policy, Policy, Policy, Runs, Runs, Runs, Runs, Refused],
            Self::UpdateCheck => [Waits, Waits, Waits, Waits, Runs, Runs, Runs, Runs, Runs],
            Self::NodeSync | Self::SnapshotExpiry => [Runs, Waits, Runs, Runs, Runs, Runs, Runs, Runs, Runs],
            Self::ObjectUpdate => [Runs, Waits, Waits, Runs, Runs, Runs, Runs, Runs, Runs],
            Self::Resumption => [Runs, Refused, Runs, Runs, Runs, Runs, Runs, Runs, Runs],
            Self::DataAcceptance | Self::RolloutCancellation => {
                [Refused, Runs, Runs, Runs, Runs, Runs, Runs, Runs, Runs]
            }
        };
        row[open as usize]
    }

    /// Returns the first open work in `cluster`, or on `node`, with which this work has one of these conflicts.
    fn meets(self, conflicts: &[Conflict], cluster: &Cluster, node: Option<&Node>) -> Option<OpenWork> {
        let mut all = OpenWork::VARIANTS.iter().copied();
        all.find(|open| conflicts.contains(&self.beside(*open)) && open.is_open(cluster, node))
    }

    /// Returns why a request for this work is refused, if it is.
    pub fn refusal(self, cluster: &Cluster, node: Option<&Node>) -> Option<Message> {
        Some(match self.meets(&[Conflict::Refused], cluster, node)? {
            OpenWork::Removal => msg::removal_excludes_action(),
            open @ (OpenWork::Restore
            | OpenWork::ChangedData
            | OpenWork::OutdatedRecords
            | OpenWork::SafetyPause
            | OpenWork::Upgrade
            | OpenWork::ConfigurationChange
            | OpenWork::RotationPass
            | OpenWork::StoppedRotation) => open.describe(cluster),
        })
    }

    /// Returns the open work that this work must wait for, if any.
    pub fn holder(self, cluster: &Cluster, node: Option<&Node>) -> Option<OpenWork> {
        self.meets(&[Conflict::Waits, Conflict::Refused], cluster, node)
    }

    /// Describes the open work that this work must wait for, if any.
    pub fn why_held(self, cluster: &Cluster, node: Option<&Node>) -> Option<Message> {
        self.holder(cluster, node).map(|open| open.describe(cluster))
    }

    /// Checks whether `open` is among the work in `cluster` that holds this work back.
    pub fn is_held_by(self, open: OpenWork, cluster: &Cluster) -> bool {
        self.beside(open).forbids() && open.is_open(cluster, None)
    }

    /// Checks whether no open work holds this work back.
    pub fn may_start(self, cluster: &Cluster, node: Option<&Node>) -> bool {
        self.holder(cluster, node).is_none()
    }
}

impl OpenWork {
    /// Checks whether `cluster`, or `node`, has such work.
    pub fn is_open(self, cluster: &Cluster, node: Option<&Node>) -> bool {
        let rollout = cluster.maintenance.running().filter(|rollout| rollout.rotation.is_none());
        match self {
            Self::Restore => cluster.is_restoring(),
            Self::ChangedData => cluster.has_changed_data(),
            Self::OutdatedRecords | Self::SafetyPause => self.pause(cluster).is_some(),
            Self::Upgrade => rollout.is_some_and(|rollout| rollout.kind() != Kind::ConfigurationChange),
            Self::ConfigurationChange => rollout.is_some_and(|rollout| rollout.kind() == Kind::ConfigurationChange),
            Self::RotationPass => cluster.rolling_rotation().is_some(),
            Self::StoppedRotation => cluster.pki.rotation.is_some() && cluster.rolling_rotation().is_none(),
            Self::Removal => node.is_some_and(|node| node.maintenance.removal.is_some()),
        }
    }

    /// Describes this work in `cluster`, with the command that ends it if a user must do that.
    pub fn describe(self, cluster: &Cluster) -> Message {
        match self {
            Self::Restore => msg::cluster_is_restored(),
            Self::ChangedData => msg::restore_or_accept_data(&cluster.spec.name),
            Self::OutdatedRecords | Self::SafetyPause => {
                self.pause(cluster).map(PauseReason::cause).unwrap_or_default()
            }
            Self::Upgrade | Self::ConfigurationChange => {
                msg::rollout_in_progress(&cluster.maintenance.running().map(|rollout| rollout.target()))
            }
            Self::RotationPass | Self::StoppedRotation => msg::rotation_unfinished(&cluster.spec.name),
            Self::Removal => msg::node_is_being_removed(),
        }
    }

    /// Returns the cluster's first pause that belongs to this column.
    fn pause(self, cluster: &Cluster) -> Option<PauseReason> {
        let column = |reason: &PauseReason| match reason {
            PauseReason::Restoring => Self::Restore,
            PauseReason::DataChanged => Self::ChangedData,
            PauseReason::RolledBack | PauseReason::Restored => Self::OutdatedRecords,
            PauseReason::MayExist | PauseReason::ClockMismatch | PauseReason::ClockMovedBackwards => Self::SafetyPause,
        };
        cluster.maintenance.safety_pauses.iter().copied().find(|reason| column(reason) == self)
    }
}
