//! The commands that change the state. Each is defined in its feature's `commands`
//! module, and listed here.
//!
//! A command performs all checks before it changes anything, so a rejected command has no effect.
//! To add a command, re-export it here, list it in `commands!` with its effect on the state size and
//! the access that it grants, and add a golden encoding.

pub(crate) mod apply;
pub(crate) mod size_limit;
pub(crate) mod sweep;

use serde::{Deserialize, Serialize};

pub use crate::addons::commands::{RecordAddon, SetAddons};
pub use crate::artifacts::commands::{AddArtifact, DeleteArtifact, RecordArtifactCopies};
pub use crate::ca_rotation::commands::{RotateClusterCa, RotationAction};
pub use crate::certificate_renewal::commands::RenewCertificates;
pub use crate::clusters::commands::Applied;
pub use crate::clusters::commands::DeleteCluster;
pub use crate::clusters::commands::RecordApiAccess;
pub use crate::clusters::commands::RecordApplied;
pub use crate::clusters::commands::RecordHealth;
pub use crate::clusters::commands::RenewCaCertificates;
pub use crate::clusters::commands::SetCredentials;
pub use crate::clusters::commands::create_cluster::CreateCluster;
pub use crate::clusters::commands::update_cluster::UpdateCluster;
pub use crate::configuration::commands::{RecordConfigMapDrift, RecordPublication};
pub use crate::conversion::commands::{ConvertCluster, EtcdCa};
pub use crate::csr::commands::decide_csr::DecideCsr;
pub use crate::drift::commands::RecordDriftCheck;
pub use crate::drift::commands::RecordSettings;
pub use crate::enrolment::commands::CreateEnrolmentToken;
pub use crate::enrolment::commands::DenyNode;
pub use crate::enrolment::commands::IssueCertificate;
pub use crate::enrolment::commands::RemovePendingNodes;
pub use crate::enrolment::commands::RenewEnrolmentToken;
pub use crate::enrolment::commands::RenewIdentity;
pub use crate::enrolment::commands::RevokeToken;
pub use crate::enrolment::commands::approve_node::ApproveNode;
pub use crate::enrolment::commands::approve_node::rebind::RebindNode;
pub use crate::enrolment::commands::enrol::Enrol;
pub use crate::enrolment::commands::enrol::Enrolled;
pub use crate::etcd::commands::DropEtcdLearner;
pub use crate::etcd::commands::EndEtcdRemoval;
pub use crate::etcd::commands::RemoveEtcdMember;
pub use crate::etcd::commands::observe_etcd::EtcdObserved;
pub use crate::etcd::commands::observe_etcd::ObserveEtcd;
pub use crate::etcd_backup::commands::BeginSnapshot;
pub use crate::etcd_backup::commands::RecordSnapshot;
pub use crate::etcd_backup::commands::RecordSnapshotCopies;
pub use crate::etcd_backup::commands::ReleaseSnapshot;
pub use crate::etcd_backup::commands::identity::{AcceptEtcdData, ObserveEtcdData};
pub use crate::etcd_backup::commands::pins::PinSnapshot;
pub use crate::fleet::commands::CreateFleet;
pub use crate::fleet::commands::DistributeDataKeys;
pub use crate::fleet::commands::EndEpoch;
pub use crate::fleet::commands::FinishCaRotation;
pub use crate::fleet::commands::RecordClock;
pub use crate::fleet::commands::RecordLostEntries;
pub use crate::fleet::commands::RecordRollback;
pub use crate::fleet::commands::ReleaseBackup;
pub use crate::fleet::commands::ReplaceDataKeyCopies;
pub use crate::fleet::commands::ResealSecrets;
pub use crate::fleet::commands::Resealed;
pub use crate::fleet::commands::RotateCa;
pub use crate::fleet::commands::StartEpoch;
pub use crate::fleet::commands::backups::{BeginBackup, RecordBackup, RecordBackupSchedule, RequestBackup};
pub use crate::install::commands::{AdvanceInstall, WipeDisk};
pub use crate::jobs::commands::GrantLock;
pub use crate::jobs::commands::ReleaseLock;
pub use crate::jobs::commands::SubmitJob;
pub use crate::jobs::commands::report::JobOutcome;
pub use crate::jobs::commands::report::Report;
pub use crate::join::commands::AdoptNode;
pub use crate::join::commands::AdvanceCertsSecret;
pub use crate::join::commands::AdvanceTokens;
pub use crate::join::commands::CertificatesStep;
pub use crate::join::commands::CompareTokens;
pub use crate::join::commands::EvaluatePreflight;
pub use crate::join::commands::IssueKubeletCertificate;
pub use crate::join::commands::MintBootstrapToken;
pub use crate::join::commands::RecordTokenMisuse;
pub use crate::join::commands::Release;
pub use crate::join::commands::ReleaseJoinCommand;
pub use crate::join::commands::ReplaceCertificateKey;
pub use crate::join::commands::TokenStep;
pub use crate::join::commands::instruct::Instruct;
pub use crate::maintenance::commands::ControlMaintenance;
pub use crate::maintenance::commands::MaintenanceAction;
pub use crate::maintenance::commands::RecordClusterVersion;
pub use crate::maintenance::commands::RecordDrain;
pub use crate::maintenance::commands::RecordInspection;
pub use crate::maintenance::commands::advance_maintenance::{AdvanceMaintenance, MaintenanceMove};
pub use crate::maintenance::commands::check_update::{CheckImages, CheckUpdate};
pub use crate::maintenance::commands::maintain_nodes::MaintainNodes;
pub use crate::maintenance::commands::maintain_nodes::NodeAction;
pub use crate::maintenance::commands::probe::RecordProbe;
pub use crate::maintenance::commands::record_automatic_plan::RecordAutomaticPlan;
pub use crate::maintenance::commands::record_key_check::{KeyCheck, RecordKeyCheck};
pub use crate::maintenance::commands::record_objects::RecordObjects;
pub use crate::maintenance::commands::start_rollout::StartRollout;
pub use crate::nodes::commands::LockNode;
pub use crate::nodes::commands::ObserveNodes;
pub use crate::nodes::commands::ReadUnitLog;
pub use crate::nodes::commands::RecordDisconnection;
pub use crate::nodes::commands::RecordLabels;
pub use crate::nodes::commands::RemoveNode;
pub use crate::nodes::commands::RetryNode;
pub use crate::nodes::commands::UnlockNode;
pub use crate::nodes::commands::record_hello::RecordHello;
pub use crate::oidc::commands::{DeleteIssuer, RefuseSignIn, SetIssuer, SignIn, SignOut};
pub use crate::operation::commands::agent_upgrade::UpgradeAgents;
pub use crate::operation::commands::{CancelOperation, RetryOperation};
pub use crate::power::commands::request::{PowerAction, RequestPower, SetBmc};
pub use crate::power::commands::{AdvancePower, PowerEvent};
pub use crate::removal::RemovalStep;
pub use crate::removal::commands::{RecordNodeDeletion, RemovalPlan, StartRemoval};
pub use crate::restore::commands::{AdvanceRestore, RestoreCluster, RestoreMachine};
pub use crate::restore::keys::NewKeys;
pub use crate::servers::commands::ApproveServer;
pub use crate::servers::commands::CompareState;
pub use crate::servers::commands::CreateServerToken;
pub use crate::servers::commands::FinishServerUpgrade;
pub use crate::servers::commands::IssueServerCertificate;
pub use crate::servers::commands::PromoteServer;
pub use crate::servers::commands::RecordCopy;
pub use crate::servers::commands::RemoveServer;
pub use crate::servers::commands::record_server::RecordServer;
pub use crate::servers::commands::request_server::RequestServer;
pub use crate::servers::commands::request_server::ServerRequested;
pub use crate::snapshot_copy::commands::StartDrill;
pub use crate::snapshot_copy::commands::open::OpenSnapshot;
pub use crate::users::commands::AddUser;
pub use crate::users::commands::ReleaseClusterCertificate;
pub use crate::users::commands::RenewUser;
pub use crate::users::commands::RevokeUser;
pub use crate::virtual_ip::commands::CheckVirtualIp;
use crate::{
    Digest, Refusal, State, limits,
    message::msg,
    state::Context,
    users::grants::{Granted, GrantsAccess},
};
use size_limit::Effect;
pub use sweep::Sweep;

/// A user's request: its caller, and the idempotency key that distinguishes a retry from a new request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Request {
    /// The SPIFFE ID of the caller.
    pub caller: String,
    /// The request ID, chosen by the caller and unique per request.
    pub id: String,
    /// The SHA-256 of the request body.
    pub digest: Digest,
    /// What the caller may act on.
    pub scope: crate::record::UserScope,
}

impl Request {
    /// Checks that the caller and request ID are within the length limit and form an unambiguous
    /// idempotency key.
    pub(crate) fn check(&self) -> Result<(), Refusal> {
        let is_fit = |text: &str| text.len() <= limits::REQUEST_TEXT_MAX && !text.contains(char::is_control);
        if is_fit(&self.caller) && is_fit(&self.id) && !self.id.is_empty() {
            return Ok(());
        }
        let problem = msg::invalid_request_id(&limits::REQUEST_TEXT_MAX);
        Err(Refusal::invalid("request_id", problem))
    }

    pub(crate) fn key(&self) -> String {
        format!("{}\n{}", self.caller, self.id)
    }
}

/// The payload of a log entry: a command and, optionally, the request that caused it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CommandEnvelope {
    /// The caller's request. `None` for Muster's internal commands, which are idempotent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub request: Option<Request>,
    /// The command to apply.
    #[serde(rename = "verb")]
    pub command: Command,
}

impl<V: TypedCommand> From<V> for CommandEnvelope {
    fn from(command: V) -> Self {
        Self { request: None, command: command.into() }
    }
}

/// A command with its typed reply.
pub trait TypedCommand: Into<Command> + Clone + Send + 'static {
    /// The reply that is returned to the caller that submitted the command.
    type Reply: Send + 'static;

    /// Returns the command's name, for logs and traces.
    fn name(&self) -> &'static str;

    /// Applies the command to the state.
    fn apply(self, state: &mut State, context: Context) -> Result<Self::Reply, Refusal>;

    /// Extracts the typed reply from a [`Reply`]. Returns `None` if the reply belongs to another
    /// command.
    fn reply(reply: Reply) -> Option<Self::Reply>;
}

/// Lets callers that do not need a typed reply submit any command.
impl TypedCommand for Command {
    type Reply = Reply;

    fn name(&self) -> &'static str {
        Command::name(self)
    }

    fn apply(self, state: &mut State, context: Context) -> Result<Reply, Refusal> {
        Command::apply(self, state, context)
    }

    fn reply(reply: Reply) -> Option<Reply> {
        Some(reply)
    }
}

/// Expands a command's answer to the question whether it lets a user create access that outlasts the user.
///
/// - `Grants`: it does, and implements [`GrantsAccess`], so `user revoke` and `fleet ca finish` list the result.
/// - `GrantsUnlisted`: it does, but only the audit log shows the result. It admits a machine, hands a
///   credential to one that is already entitled, or runs code of the user's choice.
/// - `NoGrant`: it does not.
macro_rules! granted {
    (Grants, $command:ident) => {
        Some(GrantsAccess::granted(&**$command))
    };
    (GrantsUnlisted, $command:ident) => {
        None
    };
    (NoGrant, $command:ident) => {
        None
    };
}

macro_rules! commands {
    ($($command:ident: $effect:ident, $access:ident -> $reply:ty),* $(,)?) => {
        /// A state machine command. Variant and field names are part of the stored format: add new
        /// ones, but never rename them. Variants are boxed because the largest is about 1 KiB and
        /// commands are moved often.
        #[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
        #[allow(missing_docs, reason = "each variant is documented at its type")]
        pub enum Command { $($command(Box<$command>)),* }

        /// The reply to a command.
        #[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
        #[allow(missing_docs, reason = "each variant is documented at its command")]
        pub enum Reply { $($command($reply)),* }

        impl Reply {
            /// Returns the name of the command that produced this reply.
            pub fn command_name(&self) -> &'static str {
                match self { $(Self::$command(_) => stringify!($command)),* }
            }
        }

        impl Command {
            /// The names of all commands, in declaration order.
            pub const NAMES: &[&str] = &[$(stringify!($command)),*];

            /// Returns the command's name, for logs and metrics.
            pub fn name(&self) -> &'static str {
                match self { $(Self::$command(_) => stringify!($command)),* }
            }

            /// Returns the command's effect on the state size.
            pub(crate) fn effect(&self) -> Effect {
                match self { $(Self::$command(_) => Effect::$effect),* }
            }

            /// Returns the lasting access that the command grants if it succeeds.
            pub(crate) fn granted(&self) -> Option<Granted> {
                match self { $(Self::$command(_command) => granted!($access, _command)),* }
            }

            pub(crate) fn apply(self, state: &mut State, context: Context) -> Result<Reply, Refusal> {
                match self { $(Self::$command(command) => TypedCommand::apply(*command, state, context).map(Reply::$command)),* }
            }
        }

        $(impl From<$command> for Command {
            fn from(command: $command) -> Self { Self::$command(Box::new(command)) }
        }

        impl TypedCommand for $command {
            type Reply = $reply;
            fn name(&self) -> &'static str { stringify!($command) }
            fn apply(self, state: &mut State, context: Context) -> Result<$reply, Refusal> {
                $command::apply(self, state, context)
            }
            fn reply(reply: Reply) -> Option<$reply> {
                if let Reply::$command(reply) = reply { Some(reply) } else { None }
            }
        })*
    };
}

commands! {
    CreateFleet: Spares, GrantsUnlisted -> (),
    CreateCluster: Adds, Grants -> crate::ClusterId,
    UpdateCluster: Adds, Grants -> u64,
    CreateEnrolmentToken: Adds, Grants -> (),
    RevokeToken: Spares, NoGrant -> (),
    RenewEnrolmentToken: Changes, Grants -> u64,
    Enrol: Adds, GrantsUnlisted -> Enrolled,
    IssueCertificate: Changes, NoGrant -> crate::record::Certificate,
    RenewIdentity: Changes, NoGrant -> u64,
    ApproveNode: Changes, GrantsUnlisted -> (),
    DenyNode: Spares, NoGrant -> (),
    RetryNode: Changes, NoGrant -> (),
    RemoveNode: Spares, NoGrant -> (),
    StartRemoval: Spares, GrantsUnlisted -> (),
    RecordNodeDeletion: Spares, NoGrant -> (),
    LockNode: Spares, NoGrant -> (),
    UnlockNode: Changes, GrantsUnlisted -> (),
    RebindNode: Changes, GrantsUnlisted -> (),
    RecordHello: Changes, NoGrant -> (),
    RecordDisconnection: Spares, NoGrant -> (),
    EvaluatePreflight: Changes, NoGrant -> (),
    Instruct: Changes, NoGrant -> u32,
    GrantLock: Changes, NoGrant -> (),
    MintBootstrapToken: Changes, NoGrant -> (),
    Release: Changes, GrantsUnlisted -> (),
    ReleaseJoinCommand: Changes, Grants -> (),
    ReleaseBackup: Spares, Grants -> (),
    RecordBackupSchedule: Spares, NoGrant -> (),
    RequestBackup: Spares, NoGrant -> u64,
    BeginBackup: Spares, GrantsUnlisted -> u64,
    RecordBackup: Spares, NoGrant -> (),
    AddUser: Spares, Grants -> (),
    RevokeUser: Spares, NoGrant -> (),
    RenewUser: Spares, GrantsUnlisted -> (),
    SetIssuer: Spares, Grants -> (),
    DeleteIssuer: Spares, NoGrant -> (),
    SignIn: Changes, NoGrant -> (),
    RefuseSignIn: Spares, NoGrant -> (),
    SignOut: Spares, NoGrant -> (),
    Report: Changes, NoGrant -> (),
    SubmitJob: Changes, NoGrant -> u64,
    CancelOperation: Spares, NoGrant -> (),
    RetryOperation: Changes, NoGrant -> (),
    RenewCertificates: Changes, NoGrant -> (),
    RecordLabels: Changes, NoGrant -> (),
    RecordDriftCheck: Changes, NoGrant -> (),
    RecordClusterVersion: Changes, NoGrant -> (),
    StartRollout: Changes, GrantsUnlisted -> (),
    ConvertCluster: Adds, GrantsUnlisted -> (),
    ControlMaintenance: Spares, NoGrant -> (),
    MaintainNodes: Changes, NoGrant -> (),
    UpgradeAgents: Changes, NoGrant -> (),
    AdvanceMaintenance: Changes, NoGrant -> (),
    CheckUpdate: Changes, NoGrant -> (u64, u64),
    CheckImages: Changes, NoGrant -> (u64, u64),
    CheckVirtualIp: Changes, NoGrant -> (u64, u64),
    ReplaceCertificateKey: Changes, NoGrant -> (),
    ReleaseLock: Spares, NoGrant -> (),
    RecordTokenMisuse: Spares, NoGrant -> (),
    Sweep: Spares, NoGrant -> (),
    CreateServerToken: Spares, Grants -> (),
    RequestServer: Spares, NoGrant -> ServerRequested,
    ApproveServer: Spares, Grants -> (),
    IssueServerCertificate: Spares, NoGrant -> crate::record::Certificate,
    PromoteServer: Spares, Grants -> (),
    RemoveServer: Spares, NoGrant -> (),
    RecordServer: Spares, NoGrant -> (),
    RecordCopy: Spares, NoGrant -> (),
    DistributeDataKeys: Spares, GrantsUnlisted -> (),
    StartEpoch: Spares, NoGrant -> (),
    CompareState: Spares, NoGrant -> (),
    ResealSecrets: Spares, NoGrant -> u32,
    EndEpoch: Spares, NoGrant -> (),
    ReplaceDataKeyCopies: Spares, NoGrant -> (),
    RecordApiAccess: Changes, NoGrant -> (),
    ObserveNodes: Changes, NoGrant -> (),
    DecideCsr: Changes, NoGrant -> crate::csr::CsrDecision,
    AdvanceTokens: Changes, NoGrant -> (),
    ObserveEtcd: Changes, NoGrant -> (),
    DropEtcdLearner: Changes, NoGrant -> (),
    RemoveEtcdMember: Changes, NoGrant -> (),
    EndEtcdRemoval: Changes, NoGrant -> (),
    CompareTokens: Changes, NoGrant -> (),
    AdvanceCertsSecret: Changes, NoGrant -> (),
    SetCredentials: Changes, Grants -> (),
    SetAddons: Adds, Grants -> (),
    RecordAddon: Changes, NoGrant -> (),
    RecordApplied: Changes, NoGrant -> (),
    RecordDrain: Changes, NoGrant -> (),
    RecordHealth: Changes, NoGrant -> (),
    RecordSettings: Changes, NoGrant -> (),
    RecordPublication: Changes, NoGrant -> (),
    RecordConfigMapDrift: Changes, NoGrant -> (),
    RecordInspection: Changes, NoGrant -> (),
    RecordKeyCheck: Changes, NoGrant -> (),
    RecordObjects: Changes, NoGrant -> (),
    RecordAutomaticPlan: Changes, NoGrant -> (),
    ReleaseClusterCertificate: Changes, GrantsUnlisted -> (),
    DeleteCluster: Spares, NoGrant -> (),
    RenewCaCertificates: Changes, NoGrant -> (),
    RotateCa: Spares, NoGrant -> (),
    FinishCaRotation: Spares, NoGrant -> (),
    FinishServerUpgrade: Spares, NoGrant -> crate::version::Version,
    RemovePendingNodes: Spares, NoGrant -> u32,
    RecordRollback: Spares, NoGrant -> (),
    BeginSnapshot: Changes, NoGrant -> (),
    RecordSnapshot: Changes, NoGrant -> (),
    RecordSnapshotCopies: Spares, NoGrant -> (),
    ReleaseSnapshot: Spares, Grants -> (),
    RestoreCluster: Spares, GrantsUnlisted -> (),
    AdvanceRestore: Spares, NoGrant -> (),
    AdoptNode: Changes, GrantsUnlisted -> (),
    IssueKubeletCertificate: Changes, GrantsUnlisted -> crate::NodeName,
    AdvanceInstall: Changes, NoGrant -> (),
    WipeDisk: Spares, NoGrant -> (),
    RecordClock: Spares, NoGrant -> (),
    RecordLostEntries: Spares, NoGrant -> (),
    AddArtifact: Adds, Grants -> (),
    DeleteArtifact: Spares, NoGrant -> (),
    ReadUnitLog: Changes, NoGrant -> (),
    RecordArtifactCopies: Spares, NoGrant -> (),
    ObserveEtcdData: Spares, NoGrant -> (),
    AcceptEtcdData: Spares, NoGrant -> (),
    PinSnapshot: Spares, NoGrant -> (),
    RecordProbe: Changes, NoGrant -> (),
    SetBmc: Adds, Grants -> (),
    RequestPower: Spares, GrantsUnlisted -> (),
    AdvancePower: Spares, NoGrant -> (),
    RotateClusterCa: Spares, NoGrant -> (),
    StartDrill: Spares, NoGrant -> (),
    OpenSnapshot: Spares, NoGrant -> (),
}
