//! The types and statuses of conditions. docs/conditions.md describes them for users.

use serde::{Deserialize, Serialize};
use strum::{Display, EnumString, IntoStaticStr, VariantArray};

/// The status of a condition.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, Display, IntoStaticStr, VariantArray)]
pub enum ConditionStatus {
    /// It was observed to be healthy.
    True,
    /// It was observed to be unhealthy.
    False,
    /// It could not be observed recently.
    Unknown,
    /// The component is absent by design.
    NotApplicable,
}

impl ConditionStatus {
    /// Returns whether nothing is wrong. `Unknown` is never healthy.
    #[must_use]
    pub const fn is_healthy(self) -> bool {
        matches!(self, Self::True | Self::NotApplicable)
    }
}

/// The types of a cluster's conditions. Causes come before their effects.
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
    /// No certificate of a control plane has expired or needs a user's attention.
    CertificatesValid,
    /// etcd serves linearizable reads.
    EtcdQuorum,
    /// etcd has no active alarm.
    EtcdWritable,
    /// Every member of etcd answers, knows a leader and has a Node.
    EtcdMembersReady,
    /// Every member's database is well below its quota.
    EtcdSpaceAvailable,
    /// Every API server passes `/readyz`.
    #[strum(serialize = "APIServersReady")]
    ApiServersReady,
    /// The leader can use the cluster's API, by any route.
    #[strum(serialize = "APIAccess")]
    ApiAccess,
    /// The control plane endpoint leads to a ready API server.
    EndpointReady,
    /// A controller manager renews its Lease.
    ControllerManagerReady,
    /// A scheduler renews its Lease.
    SchedulerReady,
    /// Every Node is Ready, and every joined machine has a Node.
    NodesReady,
    /// The cluster's DNS Service has a ready endpoint.
    #[strum(serialize = "DNSReady")]
    DnsReady,
    /// A recent snapshot of etcd exists.
    SnapshotRecent,
}

impl ClusterCondition {
    /// Returns whether the leader probes the cluster for it. The others follow from other records.
    #[must_use]
    pub const fn is_probed(self) -> bool {
        !matches!(self, Self::CertificatesValid | Self::ApiAccess | Self::SnapshotRecent)
    }

    /// Returns whether the control plane is degraded while it is unhealthy.
    #[must_use]
    pub const fn is_of_control_plane(self) -> bool {
        self.is_probed() && !matches!(self, Self::EtcdSpaceAvailable | Self::NodesReady | Self::DnsReady)
    }
}

/// The types of a node's conditions.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Display, EnumString, IntoStaticStr, VariantArray)]
pub enum NodeCondition {
    /// Its agent is connected to a server.
    AgentConnected,
    /// Its Node exists and is Ready.
    NodeReady,
    /// On a control plane: its agent finds all static Pods running and ready.
    StaticPodsReady,
    /// On a control plane: its API server passes `/readyz`.
    #[strum(serialize = "APIServerReady")]
    ApiServerReady,
    /// On a control plane: its etcd member answers and knows a leader.
    EtcdMemberReady,
}
