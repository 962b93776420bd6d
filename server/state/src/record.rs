//! The record types that the state stores. They are plain data with simple accessors.

pub mod event;

pub use crate::addons::record::{Addon, AddonContent, AddonInputs, AddonPhase};
pub use crate::artifacts::StoredArtifact;
pub use crate::audit::record::{AuditExport, AuditLog, AuditRecord};
pub use crate::clusters::record::api_access::{CsrRecord, Hold, LinkCondition, LinkStatus};
pub use crate::clusters::record::condition::{ClusterHealth, Condition};
pub use crate::clusters::record::{
    CaCertificate, Cluster, ClusterLock, Credentials, CsrEventCounter, Origin, PastNames, Renewal,
};
pub use crate::configuration::record::{Configuration, Generation};
pub use crate::drift::record::{ClusterDrift, DriftCheck, NodeDrift};
pub use crate::enrolment::record::device_key::{DeviceKey, VerifiedDeviceKey};
pub use crate::enrolment::record::removed_node::RemovedNode;
pub use crate::enrolment::record::{
    BootstrapToken, BootstrapTokenState, EnrolmentToken, Purpose, TokenDifference, TokenStatus,
};
pub use crate::etcd::record::{EtcdProblem, EtcdRemoval, EtcdView, WatchedMember};
pub use crate::etcd_backup::identity::{DataMismatch, EtcdData};
pub use crate::etcd_backup::record::Pin;
pub use crate::etcd_backup::record::{DiscardedSnapshot, Snapshot, SnapshotContent, SnapshotKey, Snapshots};
pub use crate::fleet::backups::{BackupSchedule, Backups, StoredBackup};
pub use crate::fleet::record::{Fleet, PreviousCas, Rollback, SealedSecret};
pub use crate::install::record::{NodeInstall, PossibleMember};
pub use crate::jobs::record::{Evidence, Job, JobInput, JobState};
pub use crate::nodes::forced_renewal::ForcedRenewal;
pub use crate::nodes::record::connection::Attachment;
pub use crate::nodes::record::connection::{Disconnection, StreamEnd};
pub use crate::nodes::record::observation::{ApiNode, ApiObservation, Observation};
pub use crate::nodes::record::{
    ApprovalStatus, Assurance, Certificate, EtcdMember, Identity, Instances, LastFailure, NextIdentity, Node,
    PhaseEntry, Placement, Suggestion,
};
pub use crate::nodes::release::Recipient;
pub use crate::oidc::record::{AccessRule, Issuer, IssuerSpec, OIDC_USER_PREFIX, OidcIdentity, SignInRecord};
pub use crate::operation::record::{Group, Operation, OperationStep, Outcome, StepProgress, Target};
pub use crate::removal::record::{Removal, RemovalStage, Replacement};
pub use crate::restore::record::{Restore, RestoreKeys, RestoreStage};
pub use crate::servers::record::Comparison;
pub use crate::servers::record::{ServerRecord, ServerStatus, ServerToken, ServerUrls};
pub use crate::snapshot_copy::record::Drill;
pub use crate::users::record::{HOST_USER_PREFIX, IssuedCredentials, User, UserRole, UserScope, host_user};
pub use event::Event;
pub use muster_model::{
    Admission, Certificates, ClusterInfo, ClusterSpec, CsrApproval, Discovery, JobKind, JobKinds, KeyAlgorithm,
    Kubernetes, Labelling, LockKind, NamedNode, Pool, Relabel, Role,
};
