//! The reason codes of events.

use serde::{Deserialize, Serialize};
use strum::{IntoStaticStr, VariantArray};

/// The reason code of an event. Each variant has a value of the same name in `Event.Reason` in
/// `admin.proto`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, IntoStaticStr, VariantArray)]
pub enum Reason {
    /// A node entered another phase.
    PhaseChanged,
    /// A user approved a machine.
    NodeApproved,
    /// A user denied a machine.
    NodeDenied,
    /// A machine resumed as its former node.
    NodeCameBack,
    /// A node was locked.
    NodeLocked,
    /// A user unlocked a node.
    NodeUnlocked,
    /// A node was removed.
    NodeRemoved,
    /// A node's machine has rebooted.
    NodeRebooted,
    /// A failed node started a new attempt.
    NodeRetried,
    /// A user removed machines from the approval queue.
    WaitingRemoved,
    /// A pending machine became unreachable and was removed from the approval queue.
    QueueEntryExpired,
    /// Events about pending machines are being rate-limited.
    QueueEventsOmitted,
    /// A machine has the same hardware identity as a node.
    DuplicateHardware,
    /// A machine has the disk of another node.
    DiskOfAnother,
    /// Two agents seem to use one key.
    AgentsCollide,
    /// A node proved its key again.
    IdentityProved,
    /// A node renewed its identity key.
    IdentityRenewed,
    /// A machine passed its preflight checks.
    PreflightPassed,
    /// A machine failed its preflight checks.
    PreflightFailed,
    /// A join attempt started.
    Instructed,
    /// A join step succeeded.
    StepDone,
    /// A join step failed.
    StepFailed,
    /// A task or a user-requested job failed.
    JobFailed,
    /// A user requested a job.
    JobOrdered,
    /// A job succeeded.
    JobDone,
    /// A user-requested job was cancelled.
    JobCancelled,
    /// A condition of a cluster has become False, or is healthy again.
    ConditionChanged,
    /// Secrets were released to a machine or to a user.
    SecretsReleased,
    /// A node was granted a permit.
    PermitGranted,
    /// A permit was released.
    PermitReleased,
    /// A user force-released a permit.
    PermitFreed,
    /// A permit is held until the etcd members have been listed.
    EvidenceWanted,
    /// A permit is still held, because the etcd member list does not show that it is safe to
    /// release.
    EvidenceMissing,
    /// A cluster was created or imported.
    ClusterCreated,
    /// A cluster file was applied.
    ClusterConfigured,
    /// A cluster's spec was updated to the version that its control planes run.
    VersionFollowed,
    /// A setting that Muster manages had drifted and was corrected.
    SetAgain,
    /// A user started a Kubernetes upgrade.
    ClusterUpgradeBegun,
    /// A Kubernetes upgrade entered another stage.
    ClusterUpgradeAdvanced,
    /// A Kubernetes upgrade completed or was cancelled.
    ClusterUpgradeEnded,
    /// A cluster's maintenance was paused.
    MaintenancePaused,
    /// A cluster's maintenance was resumed.
    MaintenanceResumed,
    /// A user requested to drain, reboot, uncordon or skip machines.
    MaintenanceAsked,
    /// A machine's maintenance started.
    MaintenanceBegun,
    /// A Pod is blocking a machine's drain.
    MaintenanceWaits,
    /// An upgrade or reboot job failed.
    MaintenanceFailed,
    /// A machine's maintenance finished, or a requested drain completed.
    MaintenanceEnded,
    /// The first control plane is up.
    ClusterInitialised,
    /// A cluster was deleted.
    ClusterDeleted,
    /// A cluster's kubeconfig was replaced.
    CredentialsReplaced,
    /// A cluster's CA certificates were renewed.
    AuthoritiesRenewed,
    /// A cluster has a new certificate key.
    CertificateKeyReplaced,
    /// A cluster's `kubeadm-certs` Secret was written or deleted.
    CertificatesMoved,
    /// An approved CSR may have come from someone other than the node.
    CertificateDoubted,
    /// The leader can use a cluster's API.
    LinkUp,
    /// The leader cannot use a cluster's API.
    LinkDown,
    /// A kubelet's CSR was approved.
    CsrApproved,
    /// A CSR was denied.
    CsrDenied,
    /// A CSR is held temporarily in strict mode.
    CsrHeld,
    /// A CSR needs manual approval.
    CsrWaiting,
    /// Events about CSRs are being rate-limited.
    CsrFlood,
    /// The members of a cluster's etcd can be listed again.
    EtcdSeen,
    /// The members of a cluster's etcd cannot be listed.
    EtcdUnseen,
    /// A learner that a failed join left behind is being removed from etcd.
    EtcdLearnerDropped,
    /// A user requested the removal of an etcd member.
    EtcdMemberRemoval,
    /// A member was removed from etcd.
    EtcdMemberRemoved,
    /// A scheduled removal of an etcd member was abandoned.
    EtcdMemberKept,
    /// An enrolment token was created.
    TokenCreated,
    /// A machine used a token.
    TokenUsed,
    /// A token was revoked.
    TokenRevoked,
    /// A spent, expired or revoked token was presented.
    TokenMisused,
    /// A bootstrap token's Secret differs from Muster's record.
    TokenDiffers,
    /// A bootstrap token's Secret matches Muster's record again.
    TokenAgrees,
    /// The leader has installed RBAC with administrator credentials.
    RbacInstalled,
    /// A join command was used twice.
    JoinLineStolen,
    /// The fleet was created.
    FleetFounded,
    /// The fleet was restored from a backup.
    FleetRestored,
    /// A machine proved that the fleet's data was rolled back.
    DataWentBack,
    /// A backup was released to a user.
    BackupReleased,
    /// A new state version was activated.
    UpgradeFinished,
    /// The servers' states have diverged.
    StatesDiffer,
    /// A CA rotation started, and the fleet has a new root CA.
    AuthoritiesRotated,
    /// A CA rotation finished, and the previous root CA is no longer trusted.
    RotationFinished,
    /// Secrets are sealed with a new data key.
    EpochStarted,
    /// An old data key was deleted.
    EpochEnded,
    /// A server was given the data keys.
    DataKeysHanded,
    /// A server token was created.
    ServerTokenCreated,
    /// A server requested to join.
    ServerRequested,
    /// A server's join request expired.
    ServerRequestExpired,
    /// A user approved a server.
    ServerApproved,
    /// A server was marked for promotion to voter.
    ServerPromoted,
    /// A server has started.
    ServerStarted,
    /// Two processes claim to be the same server.
    ServerCopied,
    /// A server was removed.
    ServerRemoved,
    /// A user was added.
    OperatorAdded,
    /// A user's certificate was renewed.
    OperatorRenewed,
    /// A user was revoked.
    OperatorRevoked,
    /// The user of a removed server's host was not revoked, because it is the last administrator.
    OperatorKept,
}

impl Reason {
    /// Returns the reason's name, as shown in tables and metrics.
    pub fn name(self) -> &'static str {
        self.into()
    }
}
