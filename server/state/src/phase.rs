//! The phases of a node's lifecycle.

use serde::{Deserialize, Serialize};
use strum::{Display, IntoStaticStr, VariantArray};

/// A node's progress towards joining its cluster. The phases are in lifecycle order, with the
/// exceptional ones last.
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
    /// The machine is known to Muster, but has been neither approved nor denied.
    Discovered,
    /// A user must approve the machine.
    PendingApproval,
    /// A user has denied the machine.
    Denied,
    /// The machine is approved, but its agent has not connected yet.
    Approved,
    /// The machine needs an operating system or the node software before its preflight checks.
    Installing,
    /// The node's preflight report is being evaluated, or blocks the join.
    Preflight,
    /// The node's cluster has no control-plane node yet.
    WaitingForInit,
    /// The node is the first control-plane node and is running `kubeadm init`.
    Initialising,
    /// The node is waiting for its bootstrap token to be created in the cluster, or for another
    /// precondition of joining.
    WaitingForToken,
    /// The control-plane node is writing certificates and manifests, and starting its kubelet.
    Preparing,
    /// The control-plane node is waiting for the `etcd-join` lock, which lets only one node join
    /// etcd at a time.
    WaitingForEtcdLock,
    /// The control-plane node is running kubeadm's `etcd-join` phase, until its etcd member is a
    /// voter.
    JoiningEtcd,
    /// The node is running `kubeadm join`, or the phases of it that remain after the etcd join.
    Joining,
    /// The node has joined, but its Node is not Ready yet.
    WaitingForNodeReady,
    /// The node has joined and its Node is Ready.
    Ready,
    /// A join step has failed. The node's record has the cause, the retry policy and the time of
    /// the next join attempt.
    Failed,
    /// The node is quarantined, because its key was copied or a user has locked it. Its agent is
    /// given no work.
    Locked,
}
