//! The reason codes of events.

use serde::{Deserialize, Serialize};
use strum::{IntoStaticStr, VariantArray};

/// The reason code of an event. Each variant has a value of the same name in `Event.Reason` in
/// `admin.proto`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, IntoStaticStr, VariantArray)]
pub enum Reason {
    /// A node entered another phase.
    PhaseChanged,
    /// A user approved a machine.
    NodeApproved,
    /// A user denied a machine.
    NodeDenied,
    /// A machine enrolled again and took over its former node record.
    NodeResumed,
    /// A node was locked (quarantined).
    NodeLocked,
    /// A user unlocked a node.
    NodeUnlocked,
    /// A node was removed.
    NodeRemoved,
    /// A node's machine has rebooted.
    NodeRebooted,
    /// A failed node started a new join attempt.
    NodeRetried,
    /// A user removed machines from the approval queue.
    PendingNodesRemoved,
    /// A pending machine became unreachable and was removed from the approval queue.
    QueueEntryExpired,
    /// Events about pending machines are being rate-limited.
    QueueEventsOmitted,
    /// Events about one node are being rate-limited.
    NodeEventsOmitted,
    /// An enrolling machine has the same hardware identifiers as an existing node.
    DuplicateHardware,
    /// An enrolling machine reports that its disk previously belonged to an existing node.
    DiskMoved,
    /// Two agents appear to be using the same node identity key.
    DuplicateAgent,
    /// A node proved again that it holds its identity key.
    IdentityVerified,
    /// A node renewed its identity key.
    IdentityRenewed,
    /// A machine passed its preflight checks.
    PreflightPassed,
    /// A machine failed its preflight checks.
    PreflightFailed,
    /// A join attempt started.
    JoinStarted,
    /// A join step succeeded.
    StepDone,
    /// A join step failed.
    StepFailed,
    /// A background task or a user-requested job failed.
    JobFailed,
    /// A user requested a job.
    JobSubmitted,
    /// A job succeeded.
    JobDone,
    /// A user-requested job was cancelled.
    JobCancelled,
    /// A condition of a cluster has become False, or is healthy again.
    ConditionChanged,
    /// Secrets were disclosed to a machine or to a user.
    SecretsReleased,
    /// A node was granted a cluster lock (`init` or `etcd-join`).
    LockGranted,
    /// A lock was released.
    LockReleased,
    /// A user force-released a lock.
    LockForceReleased,
    /// The `etcd-join` lock stays held after a join, until etcd's member list shows that releasing
    /// it is safe.
    EtcdCheckRequested,
    /// The `etcd-join` lock is still held, because the etcd member list does not show that
    /// releasing it is safe.
    EtcdCheckFailed,
    /// A cluster was created or imported.
    ClusterCreated,
    /// A cluster's configuration file was applied.
    ClusterConfigured,
    /// A cluster's spec was updated to the version that its control-plane nodes run.
    VersionChangeDetected,
    /// A setting that Muster manages had drifted and was corrected.
    DriftCorrected,
    /// A user started a Kubernetes upgrade.
    RolloutStarted,
    /// A Kubernetes upgrade entered another stage.
    RolloutAdvanced,
    /// A Kubernetes upgrade completed or was cancelled.
    RolloutEnded,
    /// A user started to restore a cluster from an etcd snapshot.
    RestoreStarted,
    /// A restore entered another stage, or stopped an old control plane.
    RestoreAdvanced,
    /// A restore completed or was aborted.
    RestoreEnded,
    /// A cluster's maintenance was paused.
    MaintenancePaused,
    /// A cluster's maintenance was resumed.
    MaintenanceResumed,
    /// A user requested to drain, reboot, uncordon or skip machines.
    MaintenanceRequested,
    /// A machine's maintenance started.
    MaintenanceStarted,
    /// A Pod is blocking a machine's drain.
    MaintenanceWaiting,
    /// An upgrade or reboot job failed.
    MaintenanceFailed,
    /// A machine's maintenance finished, or a requested drain completed.
    MaintenanceEnded,
    /// A BMC was bound or unbound.
    BmcChanged,
    /// A node's machine is known to be off, and Kubernetes may start its Pods elsewhere.
    NodeFenced,
    /// A node is no longer fenced.
    FenceEnded,
    /// The first control-plane node is up.
    ClusterInitialised,
    /// A cluster was deleted.
    ClusterDeleted,
    /// A cluster's kubeconfig was replaced.
    CredentialsReplaced,
    /// A cluster's CA certificates were renewed.
    CaCertificatesRenewed,
    /// A cluster's kubeadm certificate key, which encrypts the `kubeadm-certs` Secret, was
    /// replaced.
    CertificateKeyReplaced,
    /// A cluster's `kubeadm-certs` Secret was written or deleted.
    CertsSecretChanged,
    /// An approved CSR may have come from someone other than the node.
    CertificateSuspicious,
    /// Muster's leader can access a cluster's Kubernetes API.
    ApiAvailable,
    /// Muster's leader cannot access a cluster's Kubernetes API.
    ApiUnavailable,
    /// A kubelet's CSR was approved.
    CsrApproved,
    /// A CSR was denied.
    CsrDenied,
    /// The approval of a CSR is delayed until its bootstrap token can no longer be used (strict CSR
    /// approval mode).
    CsrHeld,
    /// A CSR needs manual approval.
    CsrWaiting,
    /// Events about CSRs are being rate-limited.
    CsrFlood,
    /// The members of a cluster's etcd can be listed again.
    EtcdObserved,
    /// The members of a cluster's etcd cannot be listed.
    EtcdUnreachable,
    /// A learner that a failed join left behind is being removed from etcd.
    EtcdLearnerDropped,
    /// A user requested the removal of an etcd member.
    EtcdMemberRemoval,
    /// A member was removed from etcd.
    EtcdMemberRemoved,
    /// A scheduled removal of an etcd member was abandoned.
    EtcdMemberRemovalAborted,
    /// An enrolment token was created.
    TokenCreated,
    /// A machine used a token.
    TokenUsed,
    /// A token was revoked.
    TokenRevoked,
    /// A spent, expired or revoked token was presented.
    TokenMisused,
    /// A bootstrap token's Secret differs from Muster's record.
    TokenDrifted,
    /// A bootstrap token's Secret matches Muster's record again.
    TokenInSync,
    /// The leader has installed RBAC with administrator credentials.
    RbacInstalled,
    /// A join command was used twice.
    JoinCommandMisused,
    /// The fleet was created.
    FleetCreated,
    /// The fleet was restored from a backup.
    FleetRestored,
    /// A machine presented evidence that the servers' data was rolled back to an earlier state.
    DataRolledBack,
    /// A backup was sent to a user.
    BackupExported,
    /// An upgrade of Muster's servers finished: a new version of the replicated state was
    /// activated.
    ServerUpgradeFinished,
    /// The replicated state differs between Muster's servers.
    StateDiverged,
    /// A CA rotation started, and the fleet has a new root CA.
    CaRotated,
    /// A CA rotation finished, and the previous root CA is no longer trusted.
    CaRotationFinished,
    /// The data key was rotated, and new secrets are encrypted with the new key.
    EpochStarted,
    /// An old data key was deleted.
    EpochEnded,
    /// A server was given the data keys, which encrypt the fleet's secrets.
    DataKeysDistributed,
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
    UserAdded,
    /// A user's certificate was renewed.
    UserRenewed,
    /// A user was revoked.
    UserRevoked,
    /// An issuer was applied or deleted, or some of its rules were disabled.
    IssuerChanged,
    /// A server was removed, but the user account of its host was not revoked, because that account
    /// is the last administrator.
    LastAdminRetained,
}

impl Reason {
    /// Returns the reason's name, as shown in tables and metrics.
    pub fn name(self) -> &'static str {
        self.into()
    }
}
