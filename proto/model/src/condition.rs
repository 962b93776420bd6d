//! The types and statuses of conditions. docs/reference/conditions.md describes them for users.

use serde::{Deserialize, Serialize};
use strum::{Display, EnumString, IntoStaticStr, VariantArray};

/// Follows a static Pod's name in an agent's explanation of an outage, if its container keeps exiting.
pub const CRASH_LOOPING: &str = "is crash-looping";

/// The time for which conditions may still report the downtime of a successful restart, in milliseconds. The agent
/// ends its job as soon as the components are ready, but the leader probes them only every few seconds.
pub const RESTART_GRACE_MS: u32 = 10_000;

/// The status of a condition.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, Display, IntoStaticStr, VariantArray)]
pub enum ConditionStatus {
    /// The component was observed to be healthy.
    True,
    /// The component was observed to be unhealthy.
    False,
    /// The component's health is unknown, because it has not been observed recently.
    Unknown,
    /// The condition does not apply, because the component that it describes is intentionally
    /// absent.
    NotApplicable,
}

impl ConditionStatus {
    /// Returns whether the status is `True` or `NotApplicable`. `Unknown` is never healthy.
    #[must_use]
    pub const fn is_healthy(self) -> bool {
        matches!(self, Self::True | Self::NotApplicable)
    }
}

/// The types of a cluster's health conditions. A condition is listed before the conditions that its
/// failure can affect.
#[derive(
    Clone,
    Copy,
    Debug,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Serialize,
    Deserialize,
    Display,
    EnumString,
    IntoStaticStr,
    VariantArray,
)]
pub enum ClusterCondition {
    /// No control plane certificate has expired, and no certificate renewal has failed or is
    /// overdue.
    CertificatesValid,
    /// etcd holds the data that Muster saw before, or newer data of the same cluster. Omitted while
    /// Muster does not know the data's identity.
    EtcdDataIntact,
    /// etcd serves linearizable reads.
    EtcdQuorum,
    /// etcd has no active alarm.
    EtcdWritable,
    /// Every etcd member responds, has a leader and has a corresponding Kubernetes Node.
    EtcdMembersReady,
    /// Every etcd member's database is well below its quota.
    EtcdSpaceAvailable,
    /// Every API server passes `/readyz`.
    #[strum(serialize = "APIServersReady")]
    ApiServersReady,
    /// Muster's leader can reach and use the cluster's Kubernetes API.
    #[strum(serialize = "APIAccess")]
    ApiAccess,
    /// Every control plane runs keepalived, and exactly one holds the virtual IP. Omitted if the
    /// cluster has no virtual IP.
    #[strum(serialize = "VirtualIPReady")]
    VirtualIpReady,
    /// The control plane endpoint routes to a ready API server.
    EndpointReady,
    /// A kube-controller-manager instance is renewing its leader election Lease.
    ControllerManagerReady,
    /// A kube-scheduler instance is renewing its leader election Lease.
    SchedulerReady,
    /// Every Node is Ready, and every joined machine has a Node.
    NodesReady,
    /// No kubelet reports that its Node is short of disk space, memory or process IDs.
    NodeResourcesAvailable,
    /// Each API server reaches the kubelets, as it must for `kubectl logs` and `exec`.
    KubeletsReachable,
    /// No kubelet keeps failing to create the sandboxes of Pods.
    PodSandboxesReady,
    /// The cluster's DNS Service has a ready endpoint.
    #[strum(serialize = "DNSReady")]
    DnsReady,
    /// Every add-on is applied, and its workloads have rolled out. Omitted if the cluster has none.
    AddonsReady,
    /// A recent etcd snapshot exists.
    SnapshotRecent,
    /// The last restore drill has passed. Omitted until a drill has a result or is overdue.
    RestoreVerified,
    /// No rollout is pending, and every node reports the current generation of the configuration.
    ConfigurationApplied,
    /// A node or a ConfigMap differs from what Muster rendered. Unlike the other conditions, this
    /// one is unhealthy when it is `True`, and is omitted when there is no drift.
    Drifted,
}

impl ClusterCondition {
    /// Returns whether Muster's leader determines this condition by probing the cluster. The other
    /// conditions are derived from stored records.
    #[must_use]
    pub const fn is_probed(self) -> bool {
        !matches!(
            self,
            Self::CertificatesValid
                | Self::EtcdDataIntact
                | Self::ApiAccess
                | Self::VirtualIpReady
                | Self::AddonsReady
                | Self::SnapshotRecent
                | Self::RestoreVerified
                | Self::ConfigurationApplied
                | Self::Drifted
        )
    }

    /// Returns whether the control plane counts as degraded while this condition is unhealthy.
    #[must_use]
    pub const fn affects_control_plane(self) -> bool {
        self.is_probed()
            && !matches!(
                self,
                Self::EtcdSpaceAvailable
                    | Self::NodesReady
                    | Self::NodeResourcesAvailable
                    | Self::KubeletsReachable
                    | Self::PodSandboxesReady
                    | Self::DnsReady
            )
    }
}

/// The types of a node's conditions.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Display, EnumString, IntoStaticStr, VariantArray)]
pub enum NodeCondition {
    /// The node's agent is connected to a server.
    AgentConnected,
    /// The Kubernetes Node exists and is Ready.
    NodeReady,
    /// Control plane only: the agent reports all static Pods as running and ready.
    StaticPodsReady,
    /// Control plane only: the node's API server passes `/readyz`.
    #[strum(serialize = "APIServerReady")]
    ApiServerReady,
    /// Control plane only: the node's etcd member responds and has a leader.
    EtcdMemberReady,
    /// The node reports the current generation of the configuration.
    ConfigurationApplied,
    /// The node's files differ from what Muster rendered. Unlike most conditions, this one is
    /// unhealthy when it is `True`, and is omitted when there is no drift.
    Drifted,
    /// A software RAID array of the machine lacks a disk. This condition is unhealthy when it is
    /// `True`, and is omitted otherwise.
    DiskDegraded,
}
