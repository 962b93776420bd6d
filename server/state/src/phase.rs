//! The words for where a node is, shown everywhere alike.

use serde::{Deserialize, Serialize};
use strum::{Display, IntoStaticStr, VariantArray};

/// Where a node is on its way into its cluster: the phases in the order in which it passes them,
/// side states last.
#[derive(
    Clone,
    Copy,
    Debug,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Hash,
    Serialize,
    Deserialize,
    Display,
    IntoStaticStr,
    VariantArray,
)]
pub enum Phase {
    /// Seen, not yet decided upon.
    Discovered,
    /// An operator must approve it.
    PendingApproval,
    /// An operator said no.
    Denied,
    /// Admitted; its agent has not yet attached.
    Approved,
    /// Its preflight report is being judged or holds it back.
    Preflight,
    /// Its cluster has no control plane yet.
    WaitingForInit,
    /// It is the first control plane and runs `kubeadm init`.
    Initialising,
    /// Its bootstrap token is not in the cluster yet, or its join is held back.
    WaitingForToken,
    /// It writes certificates and manifests and starts its kubelet (control planes).
    Preparing,
    /// It waits for its turn to join etcd.
    WaitingForEtcdPermit,
    /// It runs the `etcd-join` phase of kubeadm, until its etcd member votes.
    JoiningEtcd,
    /// It runs `kubeadm join`, or the last part of it.
    Joining,
    /// Joined; its Node is not Ready yet.
    WaitingForNodeReady,
    /// Its Node is Ready.
    Ready,
    /// A step failed; see its cause, rule and time of the next attempt.
    Failed,
    /// Its key was copied, or an operator locked it. It gets no instructions.
    Locked,
}
