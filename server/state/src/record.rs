//! The record types that the state stores. They are plain data with simple accessors.

mod attachment;
pub mod audit;
pub mod cluster;
pub mod comparison;
pub mod condition;
pub mod credential;
pub mod departure;
pub mod etcd;
mod etcd_snapshot;
pub mod event;
pub mod fleet;
pub mod job;
mod lasting_key;
pub mod link;
pub mod maintenance;
pub mod manifests;
pub mod node;
pub mod observation;
pub mod operator;
pub mod removed_node;
pub mod server;
pub mod task;
pub mod upkeep;

pub use attachment::Attachment;
pub use audit::{AuditLog, AuditRecord};
pub use cluster::{CaCertificate, Cluster, Credentials, Origin, PastNames, Permit, Renewal, CsrEventCounter};
pub use comparison::Comparison;
pub use condition::{ClusterHealth, Condition};
pub use credential::{BootstrapToken, BootstrapTokenState, EnrolmentToken, Purpose, TokenDifference, TokenStatus};
pub use departure::{Disconnection, StreamEnd};
pub use etcd::{EtcdProblem, EtcdRemoval, EtcdView, WatchedMember};
pub use etcd_snapshot::{Snapshot, SnapshotContent, SnapshotKey, Snapshots};
pub use event::Event;
pub use fleet::{Fleet, FormerAuthorities, Rollback, SealedSecret};
pub use job::{Evidence, Job, JobInput, JobState};
pub use lasting_key::{DeviceKey, VerifiedDeviceKey};
pub use link::{Hold, JudgedRequest, LinkCondition, LinkStatus};
pub use manifests::{Manifests, ManifestsOutcome};
pub use muster_cluster::{
    Admission, Certificates, ClusterInfo, ClusterSpec, CsrApproval, Discovery, JobKind, JobKinds, KeyAlgorithm,
    Kubernetes, Labelling, NamedNode, PermitKind, Pool, Relabel, Role,
};
pub use node::{
    Assurance, Certificate, EtcdMember, Identity, Instances, LastFailure, NextIdentity, Node, PhaseEntry, Placement,
    ApprovalStatus, Suggestion,
};
pub use observation::{ApiNode, Observation, ApiObservation};
pub use operator::{IssuedCredentials, HOST_USER_PREFIX, Operator, OperatorRole, operator_of_host};
pub use removed_node::RemovedNode;
pub use server::{ServerRecord, ServerStanding, ServerToken, ServerUrls};
pub use task::Task;
pub use upkeep::{DriftCheck, ClusterUpkeep, NodeUpkeep};
