//! The commands that change the state. Each has its own file, with its input, its reply and its
//! logic.
//!
//! A command performs all checks before it changes anything, so a rejected command has no effect.
//! To add a command, add a file, a `mod` line, an entry in `commands!` with its effect on the state
//! size, and a golden encoding.

use serde::{Deserialize, Serialize};

use crate::{Digest, Refusal, State, limits, message::msg, size_limit::Effect, state::Context};

mod add_user;
mod adopt_node;
mod advance_certs_secret;
mod advance_maintenance;
mod advance_tokens;
mod approve_node;
mod approve_server;
mod begin_snapshot;
mod cancel_job;
mod compare_state;
mod compare_tokens;
mod control_maintenance;
mod create_cluster;
mod create_enrolment_token;
mod create_fleet;
mod create_server_token;
mod decide_csr;
mod delete_cluster;
mod deny_node;
mod distribute_data_keys;
mod drop_etcd_learner;
mod end_epoch;
mod end_etcd_removal;
mod enrol;
mod evaluate_preflight;
mod finish_ca_rotation;
mod finish_server_upgrade;
mod grant_lock;
mod instruct;
mod issue_certificate;
mod issue_kubelet_certificate;
mod issue_server_certificate;
mod lock_node;
mod maintain_nodes;
mod mint_bootstrap_token;
mod observe_etcd;
mod observe_nodes;
mod promote_server;
mod reconcile_machine;
mod record_api_access;
mod record_applied;
mod record_clock;
mod record_cluster_version;
mod record_copy;
mod record_disconnection;
mod record_drain;
mod record_drift_check;
mod record_health;
mod record_hello;
mod record_labels;
mod record_lost_entries;
mod record_rollback;
mod record_server;
mod record_settings;
mod record_snapshot;
mod record_snapshot_copies;
mod record_survey;
mod record_token_misuse;
mod release;
mod release_backup;
mod release_cluster_certificate;
mod release_join_command;
mod release_lock;
mod release_snapshot;
mod remove_etcd_member;
mod remove_node;
mod remove_pending_nodes;
mod remove_server;
mod renew_ca_certificates;
mod renew_certificates;
mod renew_enrolment_token;
mod renew_identity;
mod renew_user;
mod replace_certificate_key;
mod replace_data_key_copies;
mod report;
mod request_server;
mod reseal_secrets;
mod retry_node;
mod revoke_token;
mod revoke_user;
mod rotate_ca;
mod set_credentials;
mod set_manifests;
mod start_epoch;
mod submit_job;
mod sweep;
mod unlock_node;
mod update_cluster;
mod upgrade_cluster;

/// The idempotency key of a request, which distinguishes a retry from a new request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Request {
    /// The SPIFFE ID of the caller.
    pub caller: String,
    /// The request ID, chosen by the caller and unique per request.
    pub id: String,
    /// The SHA-256 of the request body.
    pub digest: Digest,
}

impl Request {
    /// Rejects a caller or ID that is too long, or that could make the keys of two requests
    /// collide.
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
    /// The reply that is returned to the proposer.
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

macro_rules! commands {
    ($($module:ident :: $command:ident: $effect:ident -> $reply:ty),* $(,)?) => {
        $(pub use $module::$command;)*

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
    create_fleet::CreateFleet: Spares -> (),
    create_cluster::CreateCluster: Adds -> crate::ClusterId,
    update_cluster::UpdateCluster: Adds -> u64,
    create_enrolment_token::CreateEnrolmentToken: Adds -> (),
    revoke_token::RevokeToken: Spares -> (),
    renew_enrolment_token::RenewEnrolmentToken: Changes -> u64,
    enrol::Enrol: Adds -> enrol::Enrolled,
    issue_certificate::IssueCertificate: Changes -> crate::record::Certificate,
    renew_identity::RenewIdentity: Changes -> u64,
    approve_node::ApproveNode: Changes -> (),
    deny_node::DenyNode: Spares -> (),
    retry_node::RetryNode: Changes -> (),
    remove_node::RemoveNode: Spares -> (),
    lock_node::LockNode: Spares -> (),
    unlock_node::UnlockNode: Changes -> (),
    record_hello::RecordHello: Changes -> (),
    record_disconnection::RecordDisconnection: Spares -> (),
    evaluate_preflight::EvaluatePreflight: Changes -> (),
    instruct::Instruct: Changes -> u32,
    grant_lock::GrantLock: Changes -> (),
    mint_bootstrap_token::MintBootstrapToken: Changes -> (),
    release::Release: Changes -> (),
    release_join_command::ReleaseJoinCommand: Changes -> (),
    release_backup::ReleaseBackup: Spares -> (),
    add_user::AddUser: Spares -> (),
    revoke_user::RevokeUser: Spares -> (),
    renew_user::RenewUser: Spares -> (),
    report::Report: Changes -> (),
    submit_job::SubmitJob: Changes -> u64,
    cancel_job::CancelJob: Spares -> (),
    renew_certificates::RenewCertificates: Changes -> (),
    record_labels::RecordLabels: Changes -> (),
    record_drift_check::RecordDriftCheck: Changes -> (),
    reconcile_machine::ReconcileMachine: Changes -> u64,
    record_cluster_version::RecordClusterVersion: Changes -> (),
    upgrade_cluster::UpgradeCluster: Changes -> (),
    control_maintenance::ControlMaintenance: Spares -> (),
    maintain_nodes::MaintainNodes: Changes -> (),
    advance_maintenance::AdvanceMaintenance: Changes -> (),
    replace_certificate_key::ReplaceCertificateKey: Changes -> (),
    release_lock::ReleaseLock: Spares -> (),
    record_token_misuse::RecordTokenMisuse: Spares -> (),
    sweep::Sweep: Spares -> (),
    create_server_token::CreateServerToken: Spares -> (),
    request_server::RequestServer: Spares -> request_server::ServerRequested,
    approve_server::ApproveServer: Spares -> (),
    issue_server_certificate::IssueServerCertificate: Spares -> crate::record::Certificate,
    promote_server::PromoteServer: Spares -> (),
    remove_server::RemoveServer: Spares -> (),
    record_server::RecordServer: Spares -> (),
    record_copy::RecordCopy: Spares -> (),
    distribute_data_keys::DistributeDataKeys: Spares -> (),
    start_epoch::StartEpoch: Spares -> (),
    compare_state::CompareState: Spares -> (),
    reseal_secrets::ResealSecrets: Spares -> u32,
    end_epoch::EndEpoch: Spares -> (),
    replace_data_key_copies::ReplaceDataKeyCopies: Spares -> (),
    record_api_access::RecordApiAccess: Changes -> (),
    observe_nodes::ObserveNodes: Changes -> (),
    decide_csr::DecideCsr: Changes -> crate::csr::CsrDecision,
    advance_tokens::AdvanceTokens: Changes -> (),
    observe_etcd::ObserveEtcd: Changes -> (),
    drop_etcd_learner::DropEtcdLearner: Changes -> (),
    remove_etcd_member::RemoveEtcdMember: Changes -> (),
    end_etcd_removal::EndEtcdRemoval: Changes -> (),
    compare_tokens::CompareTokens: Changes -> (),
    advance_certs_secret::AdvanceCertsSecret: Changes -> (),
    set_credentials::SetCredentials: Changes -> (),
    set_manifests::SetManifests: Adds -> (),
    record_applied::RecordApplied: Changes -> (),
    record_drain::RecordDrain: Changes -> (),
    record_health::RecordHealth: Changes -> (),
    record_settings::RecordSettings: Changes -> (),
    record_survey::RecordSurvey: Changes -> (),
    release_cluster_certificate::ReleaseClusterCertificate: Changes -> (),
    delete_cluster::DeleteCluster: Spares -> (),
    renew_ca_certificates::RenewCaCertificates: Changes -> (),
    rotate_ca::RotateCa: Spares -> (),
    finish_ca_rotation::FinishCaRotation: Spares -> (),
    finish_server_upgrade::FinishServerUpgrade: Spares -> crate::version::Version,
    remove_pending_nodes::RemovePendingNodes: Spares -> u32,
    record_rollback::RecordRollback: Spares -> (),
    begin_snapshot::BeginSnapshot: Changes -> (),
    record_snapshot::RecordSnapshot: Changes -> (),
    record_snapshot_copies::RecordSnapshotCopies: Spares -> (),
    release_snapshot::ReleaseSnapshot: Spares -> (),
    adopt_node::AdoptNode: Changes -> (),
    issue_kubelet_certificate::IssueKubeletCertificate: Changes -> crate::NodeName,
    record_clock::RecordClock: Spares -> (),
    record_lost_entries::RecordLostEntries: Spares -> (),
}

pub use advance_certs_secret::CertificatesStep;
pub use advance_tokens::TokenStep;
pub use control_maintenance::MaintenanceAction;
pub use enrol::Enrolled;
pub(crate) use evaluate_preflight::SERVER_CHECK;
pub use maintain_nodes::NodeAction;
pub use observe_etcd::EtcdObserved;
pub use record_applied::Applied;
pub use report::JobOutcome;
pub use request_server::ServerRequested;
pub use reseal_secrets::Resealed;
