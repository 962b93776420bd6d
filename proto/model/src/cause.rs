//! Causes of failed join steps and jobs.

use serde::{Deserialize, Serialize};
use strum::{Display, EnumString, VariantArray};

/// The cause of a failed join step or job. The agent diagnoses the cause, the server uses it to
/// choose the next action, and the CLI displays it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize, Display, EnumString, VariantArray)]
pub enum Cause {
    /// The bootstrap token has expired or is unknown to the API server.
    TokenExpired,
    /// The bootstrap token ID exists, but the secret is wrong or the token lacks the required usage
    /// (signing or authentication).
    TokenRejected,
    /// The bootstrap token is malformed.
    MalformedToken,
    /// The CA public key hash (kubeadm's `--discovery-token-ca-cert-hash`) is malformed.
    MalformedPin,
    /// The cluster's CA does not match the expected public key hash (kubeadm's
    /// `--discovery-token-ca-cert-hash`).
    PinMismatch,
    /// An update would discard local changes to the node's files.
    LocalChanges,
    /// The control plane endpoint is unreachable.
    ApiServerUnreachable,
    /// The control plane endpoint is reachable, but its certificate fails verification.
    ApiServerUntrusted,
    /// The `kubeadm-certs` Secret no longer exists.
    CertificateKeyGone,
    /// The `kubeadm-certs` Secret cannot be decrypted with the certificate key that the joining
    /// node was given.
    CertificateKeyMismatch,
    /// The certificate key is not 32 bytes in hexadecimal.
    MalformedCertificateKey,
    /// The cluster has no `controlPlaneEndpoint`, so a second control plane node cannot join.
    NoStableEndpoint,
    /// The shared control plane certificates are missing from the machine.
    CertificatesMissing,
    /// kubeadm rejected its configuration.
    InvalidConfiguration,
    /// The version skew between kubeadm and the cluster is unsupported.
    UnsupportedVersion,
    /// The kubelet is newer than the control plane.
    KubeletTooNew,
    /// The kubelet's certificate signing request was not signed in time.
    CsrNotApproved,
    /// The kubelet did not become healthy.
    KubeletUnhealthy,
    /// The API server, controller manager or scheduler did not become healthy.
    ControlPlaneUnhealthy,
    /// A Ready Node with the same name already exists.
    NameTaken,
    /// The etcd learner did not catch up with the leader. This often means that a member from an
    /// earlier installation is still registered.
    LearnerNotInSync,
    /// etcd has reached its limit on learners.
    TooManyLearners,
    /// etcd has lost quorum or is unreachable.
    EtcdUnhealthy,
    /// An image could not be pulled.
    ImagePull,
    /// The machine has already joined a cluster.
    AlreadyJoined,
    /// `kubeadm init` was not run because the cluster already exists: its control plane endpoint
    /// presented a certificate signed by the cluster's CA.
    ClusterExists,
    /// Files from an earlier installation block the join.
    Leftovers,
    /// A port that Kubernetes needs is in use.
    PortInUse,
    /// The kernel or cgroup configuration is unsupported.
    SystemVerification,
    /// Swap is enabled.
    Swap,
    /// The container runtime is not responding.
    ContainerRuntime,
    /// A kubeadm preflight check failed, and no more specific cause applies.
    PreflightFailed,
    /// kubeadm cannot upload the CA key to the `kubeadm-certs` Secret, because the cluster uses an
    /// external CA.
    ExternalCa,
    /// kubeadm is not installed.
    KubeadmMissing,
    /// The kubelet is not installed.
    KubeletMissing,
    /// The API server denied the request because of missing permissions.
    Forbidden,
    /// The disk is full.
    DiskFull,
    /// The job exceeded its timeout.
    TimedOut,
    /// The agent exited during the job, and the job could not be resumed.
    Interrupted,
    /// `kubeadm reset` failed.
    ResetFailed,
    /// The agent cannot read the job's input data. The data is malformed, or was meant for another
    /// machine or join step.
    PayloadUnreadable,
    /// A file could not be written.
    FilesNotWritten,
    /// The Node did not become Ready before the timeout.
    NotReady,
    /// An etcd snapshot is damaged, or the etcd or the API server of its copy rejects its data or settings.
    CopyFailed,
    /// An unclassified failure. The message contains kubeadm's last error.
    Unknown,
}
