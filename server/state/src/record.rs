//! The record types that the state stores. They are plain data with simple accessors.

mod attachment;
pub mod audit;
pub mod cluster;
pub mod comparison;
pub mod condition;
pub mod credential;
pub mod departure;
mod device_key;
pub mod drift;
pub mod etcd;
mod etcd_snapshot;
pub mod event;
pub mod fleet;
pub mod job;
pub mod link;
pub mod maintenance;
pub mod manifests;
pub mod node;
pub mod observation;
pub mod removed_node;
pub mod server;
pub mod task;
pub mod user;

pub use attachment::Attachment;
pub use audit::{AuditExport, AuditLog, AuditRecord};
pub use cluster::{CaCertificate, Cluster, ClusterLock, Credentials, CsrEventCounter, Origin, PastNames, Renewal};
pub use comparison::Comparison;
pub use condition::{ClusterHealth, Condition};
pub use credential::{BootstrapToken, BootstrapTokenState, EnrolmentToken, Purpose, TokenDifference, TokenStatus};
pub use departure::{Disconnection, StreamEnd};
pub use device_key::{DeviceKey, VerifiedDeviceKey};
pub use drift::{ClusterDrift, DriftCheck, NodeDrift};
pub use etcd::{EtcdProblem, EtcdRemoval, EtcdView, WatchedMember};
pub use etcd_snapshot::{Snapshot, SnapshotContent, SnapshotKey, Snapshots};
pub use event::Event;
pub use fleet::{Fleet, PreviousCas, Rollback, SealedSecret};
pub use job::{Evidence, Job, JobInput, JobState};
pub use link::{CsrRecord, Hold, LinkCondition, LinkStatus};
pub use manifests::{Manifests, ManifestsOutcome};
pub use muster_cluster::{
    Admission, Certificates, ClusterInfo, ClusterSpec, CsrApproval, Discovery, JobKind, JobKinds, KeyAlgorithm,
    Kubernetes, Labelling, LockKind, NamedNode, Pool, Relabel, Role,
};
pub use node::{
    ApprovalStatus, Assurance, Certificate, EtcdMember, Identity, Instances, LastFailure, NextIdentity, Node,
    PhaseEntry, Placement, Suggestion,
};
pub use observation::{ApiNode, ApiObservation, Observation};
pub use removed_node::RemovedNode;
pub use server::{ServerRecord, ServerStatus, ServerToken, ServerUrls};
pub use task::Task;
pub use user::{HOST_USER_PREFIX, IssuedCredentials, User, UserRole, host_user};
