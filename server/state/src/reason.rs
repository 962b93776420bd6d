//! The words for what happened.

use serde::{Deserialize, Serialize};
use strum::{IntoStaticStr, VariantArray};

/// The reason of an event. Each has a value of the same name in `Event.Reason` of `admin.proto`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, IntoStaticStr, VariantArray)]
pub enum Reason {
    /// A node entered another phase.
    PhaseChanged,
    /// An operator let a machine in.
    NodeApproved,
    /// An operator refused a machine.
    NodeDenied,
    /// A machine goes on as the node that it was.
    NodeCameBack,
    /// A node was locked.
    NodeLocked,
    /// An operator unlocked a node.
    NodeUnlocked,
    /// A node was removed.
    NodeRemoved,
    /// A node's machine has rebooted.
    NodeRebooted,
    /// A failed node starts a new attempt.
    NodeRetried,
    /// An operator took machines out of the queue.
    WaitingRemoved,
    /// A waiting machine has gone.
    QueueEntryExpired,
    /// Too many machines wait to tell of each.
    QueueEventsOmitted,
    /// A machine claims the hardware of a node.
    DuplicateHardware,
    /// A machine has the disk of another node.
    DiskOfAnother,
    /// Two agents seem to use one key.
    AgentsCollide,
    /// A node proved its key again.
    IdentityProved,
    /// A node has new keys.
    IdentityRenewed,
    /// A machine is fit to join.
    PreflightPassed,
    /// A machine is not fit to join.
    PreflightFailed,
    /// An attempt to join starts.
    Instructed,
    /// A step succeeded.
    StepDone,
    /// A step failed.
    StepFailed,
    /// A task or an order failed.
    JobFailed,
    /// An operator ordered a job.
    JobOrdered,
    /// A job that was ordered is done.
    JobDone,
    /// A job that was ordered was cancelled.
    JobCancelled,
    /// A condition of a cluster has become False, or is healthy again.
    ConditionChanged,
    /// Secrets were given to a machine or for a join line.
    SecretsReleased,
    /// A node was given a permit.
    PermitGranted,
    /// A permit is free again.
    PermitReleased,
    /// An operator freed a permit.
    PermitFreed,
    /// A permit is kept until etcd's members are seen.
    EvidenceWanted,
    /// A permit is kept: etcd's members do not show that it is safe to free.
    EvidenceMissing,
    /// A cluster was created or imported.
    ClusterCreated,
    /// A cluster file was applied.
    ClusterConfigured,
    /// A cluster's control planes run another version than before.
    VersionFollowed,
    /// Something that Muster had set was undone, and is set again.
    SetAgain,
    /// An operator began an upgrade of Kubernetes.
    ClusterUpgradeBegun,
    /// An upgrade of Kubernetes entered another stage.
    ClusterUpgradeAdvanced,
    /// An upgrade of Kubernetes is done, or was cancelled.
    ClusterUpgradeEnded,
    /// An operator paused the maintenance of a cluster.
    MaintenancePaused,
    /// An operator let it go on.
    MaintenanceResumed,
    /// An operator asked to drain, reboot, uncordon or skip machines.
    MaintenanceAsked,
    /// A machine's turn began.
    MaintenanceBegun,
    /// A Pod keeps a machine from being drained.
    MaintenanceWaits,
    /// A job of an upgrade or a reboot failed.
    MaintenanceFailed,
    /// A machine's turn is over, or it is drained as an operator asked.
    MaintenanceEnded,
    /// The first control plane is up.
    ClusterInitialised,
    /// A cluster was deleted.
    ClusterDeleted,
    /// A cluster's kubeconfig was replaced.
    CredentialsReplaced,
    /// A cluster's authorities were renewed.
    AuthoritiesRenewed,
    /// A cluster has a new certificate key.
    CertificateKeyReplaced,
    /// A cluster's `kubeadm-certs` Secret was written or deleted.
    CertificatesMoved,
    /// A certificate request that was approved may have been somebody else's.
    CertificateDoubted,
    /// The leader can work with a cluster's API.
    LinkUp,
    /// The leader can't work with a cluster's API.
    LinkDown,
    /// A kubelet's certificate request was approved.
    CsrApproved,
    /// A certificate request was denied.
    CsrDenied,
    /// A certificate request is held back for a while.
    CsrHeld,
    /// A certificate request can't be decided yet.
    CsrWaiting,
    /// There are too many certificate requests to tell of each.
    CsrFlood,
    /// The members of a cluster's etcd are seen again.
    EtcdSeen,
    /// The members of a cluster's etcd can't be seen.
    EtcdUnseen,
    /// A learner was taken out of etcd.
    EtcdLearnerDropped,
    /// An operator asked to take a member out of etcd.
    EtcdMemberRemoval,
    /// A member was taken out of etcd.
    EtcdMemberRemoved,
    /// A member was not taken out of etcd.
    EtcdMemberKept,
    /// An enrolment token was made.
    TokenCreated,
    /// A machine used a token.
    TokenUsed,
    /// A token was revoked.
    TokenRevoked,
    /// A token that was used up was shown again.
    TokenMisused,
    /// A cluster's copy of a bootstrap token differs from the record.
    TokenDiffers,
    /// A cluster's copy of a bootstrap token is right again.
    TokenAgrees,
    /// The leader has installed RBAC with administrator credentials.
    RbacInstalled,
    /// A join line was used twice.
    JoinLineStolen,
    /// The fleet was founded.
    FleetFounded,
    /// The fleet was restored from a backup.
    FleetRestored,
    /// A machine proved that the fleet's data was put back.
    DataWentBack,
    /// A backup was given to an operator.
    BackupReleased,
    /// A new version of the state is in force.
    UpgradeFinished,
    /// Servers hold different states.
    StatesDiffer,
    /// The fleet has a new root.
    AuthoritiesRotated,
    /// The previous root is no longer trusted.
    RotationFinished,
    /// Secrets are sealed with a new data key.
    EpochStarted,
    /// An old data key was forgotten.
    EpochEnded,
    /// A server was given the data keys.
    DataKeysHanded,
    /// A token for a server was made.
    ServerTokenCreated,
    /// A server asks to join.
    ServerRequested,
    /// A server that asked to join has gone.
    ServerRequestExpired,
    /// An operator let a server in.
    ServerApproved,
    /// A server is to vote.
    ServerPromoted,
    /// A server has started.
    ServerStarted,
    /// Two processes claim to be one server.
    ServerCopied,
    /// A server was removed.
    ServerRemoved,
    /// An operator was added.
    OperatorAdded,
    /// An operator has a new key.
    OperatorRenewed,
    /// An operator was revoked.
    OperatorRevoked,
    /// The operator of a removed server's host still counts.
    OperatorKept,
}

impl Reason {
    /// Its name, as tables and metrics show it.
    pub fn word(self) -> &'static str {
        self.into()
    }
}
