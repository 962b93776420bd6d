//! Why a machine does not get into its cluster.

use serde::{Deserialize, Serialize};
use strum::{Display, EnumString, VariantArray};

/// Why a step failed on a machine. The agent diagnoses it, the server decides from it what to do
/// next, and operators see it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize, Display, EnumString, VariantArray)]
pub enum Cause {
    /// The API server knows no such token, or no longer.
    TokenExpired,
    /// The API server knows the token's id, but the secret is wrong or the token may not be used
    /// for this.
    TokenRejected,
    /// The token has not the form of a token.
    MalformedToken,
    /// The CA pin has not the form of a pin.
    MalformedPin,
    /// The cluster's CA is not the pinned one.
    PinMismatch,
    /// Nobody answers at the control-plane endpoint.
    ApiServerUnreachable,
    /// The endpoint answers, but its certificate fails verification.
    ApiServerUntrusted,
    /// The `kubeadm-certs` Secret is gone.
    CertificateKeyGone,
    /// `kubeadm-certs` was encrypted with another key.
    CertificateKeyMismatch,
    /// The certificate key is not 32 bytes in hexadecimal.
    MalformedCertificateKey,
    /// The cluster has no `controlPlaneEndpoint`, so it takes no second control plane.
    NoStableEndpoint,
    /// The certificates that control planes share are not on the machine.
    CertificatesMissing,
    /// kubeadm does not accept its configuration.
    InvalidConfiguration,
    /// kubeadm and the cluster are too far apart.
    UnsupportedVersion,
    /// The kubelet is newer than the control plane.
    KubeletTooNew,
    /// Nobody signed the kubelet's certificate request in time.
    CsrNotApproved,
    /// The kubelet did not come up.
    KubeletUnhealthy,
    /// The API server, controller manager or scheduler did not come up.
    ControlPlaneUnhealthy,
    /// A Ready Node of this name exists.
    NameTaken,
    /// etcd's learner never caught up. Often a member from an earlier installation is still listed.
    LearnerNotInSync,
    /// etcd takes no further learner now.
    TooManyLearners,
    /// etcd has no quorum or answers no one.
    EtcdUnhealthy,
    /// An image could not be pulled.
    ImagePull,
    /// The machine is a member already.
    AlreadyJoined,
    /// The endpoint already serves this cluster, so `kubeadm init` was not run.
    ClusterExists,
    /// Files from an earlier installation are in the way.
    Leftovers,
    /// A port of Kubernetes is taken.
    PortInUse,
    /// The kernel or its cgroups do not suit.
    SystemVerification,
    /// Swap is on.
    Swap,
    /// The container runtime does not answer.
    ContainerRuntime,
    /// Another check of kubeadm's preflight.
    PreflightFailed,
    /// The cluster's CA has no key here, so there is nothing to upload.
    ExternalCa,
    /// There is no kubeadm on the machine.
    KubeadmMissing,
    /// There is no kubelet on the machine.
    KubeletMissing,
    /// There is no kubectl on the machine.
    KubectlMissing,
    /// The API server refused for lack of rights.
    Forbidden,
    /// The disk is full.
    DiskFull,
    /// The call took longer than its limit.
    TimedOut,
    /// The agent died during the call, and what it left could not be continued.
    Interrupted,
    /// `kubeadm reset` itself failed.
    ResetFailed,
    /// The payload was not for this machine and step, or made no sense.
    PayloadUnreadable,
    /// A file could not be written.
    FilesNotWritten,
    /// The Node did not become Ready within the limit.
    NotReady,
    /// None of these; the message has kubeadm's last error.
    Unknown,
}
