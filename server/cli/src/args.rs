//! Command-line argument definitions. The `command` module executes the parsed commands.

mod dashboard;
mod fleet;
pub(crate) mod help;
pub(crate) mod hints;
mod local;
mod options;
mod read;

#[cfg(test)]
mod tests;

use clap::{Parser, Subcommand};

pub use crate::agent::{AgentCommand, AgentUpgradeArgs};
pub use crate::artifact::DeleteOptions;
pub use crate::audit::args::{AuditCommand, ListAuditArgs, VerifyAuditArgs};
pub use crate::backup::args::{
    BackupArgs, BackupCommand, BackupKeyArgs, CreateBackupKeyArgs, ListBackupsArgs, OpenBackupArgs, RestoreArgs,
    S3Args, StoppedArgs, StoppedBackupArgs, VerifyBackupArgs,
};
pub use crate::bundle::{BundleCommand, create::Args as CreateBundleArgs};
pub use crate::cluster::args::{
    ApplyArgs, ClusterCommand, CreateArgs, CredentialsArgs, DeleteClusterArgs, DiffArgs, ImportArgs,
};
pub use crate::common_args::values::{Condition, LabelQuery, Since, Subject};
pub use crate::common_args::{Format, GetArgs, Globals, Kind};
pub use crate::context::args::ContextCommand;
pub use crate::doctor::args::{DoctorArgs, SupportArgs};
pub use crate::etcd::args::{DefragmentArgs, EtcdCommand, RemoveEtcdMemberArgs};
pub use crate::etcd_backup::args::SnapshotCommand;
pub use crate::job::args::ReleaseLockArgs;
pub use crate::kubeconfig::args::KubeconfigArgs;
pub use crate::login::{LoginArgs, issuer::IssuerCommand};
pub use crate::maintenance::args::{
    DrainArgs, DrainOptionArgs, MaintainedNodes, MaintenanceCommand, RolloutArgs, StartArgs, UpgradeArgs,
};
pub use crate::node::args::{
    ApproveArgs, ImportNodesArgs, NodeArgs, NodeCommand, RemovalArgs, RemoveNodeArgs, ReplaceNodeArgs, RetryArgs,
};
pub use crate::node::join_command::JoinCommandArgs;
pub use crate::operation::OperationCommand;
pub use crate::os_image::OsImageCommand;
pub use crate::selection::{ChangeArgs, Selection};
pub use crate::server::args::{
    AddUserArgs, ApproveServerArgs, CaCommand, CreateServerTokenArgs, FinishCaRotationArgs, FinishServerUpgradeArgs,
    InitServerArgs, JoinServerArgs, RemoveServerArgs, RevokeUserArgs, SealCommand, ServeArgs, ServerArgs,
    ServerCommand, ServerTokenCommand, TransferLeaderArgs, UserCommand, UserRole,
};
pub use crate::snippet::args::{SnippetArgs, SnippetKind};
pub use crate::snippet::dnsmasq::DnsmasqArgs;
pub use crate::token::args::{CreateTokenArgs, RenewTokenArgs, RevokeTokenArgs, TokenCommand};
pub use dashboard::DashboardArgs;
pub use fleet::FleetCommand;
pub use help::definition;
pub use local::{CompletionArgs, DemoArgs, Fault, ForceNewClusterArgs, HelpArgs, StorageCommand, VersionArgs};
pub use options::parse;
pub use read::{DescribeArgs, EventsArgs, LogsArgs, StatusArgs, WaitArgs};

/// Provision and maintain Kubernetes clusters on bare metal
#[derive(Debug, Parser)]
#[command(name = "muster", version, disable_help_subcommand = true, arg_required_else_help = true)]
pub struct Cli {
    /// The global options.
    #[command(flatten)]
    pub globals: Globals,
    /// The subcommand and its options.
    #[command(subcommand)]
    pub command: Command,
}

/// A top-level command or command group.
#[derive(Debug, Subcommand)]
pub enum Command {
    /// Watch simulated machines form a cluster; needs no hardware or root access
    Demo(DemoArgs),
    /// Create, import, upgrade, patch, snapshot and restore Kubernetes clusters
    #[command(subcommand)]
    Cluster(ClusterCommand),
    /// Configure kubectl for a cluster, with automatically renewed certificates
    Kubeconfig(KubeconfigArgs),
    /// Follow, cancel and retry upgrades, reboots and other long-running work
    #[command(subcommand)]
    Operation(OperationCommand),
    /// Approve, drain, reboot, patch, remove and manage nodes
    #[command(subcommand)]
    Node(NodeCommand),
    /// Create, revoke and renew the tokens that add machines to a cluster
    #[command(subcommand)]
    Token(TokenCommand),
    /// Print boot or provisioning configuration that enrols machines
    Snippet(SnippetArgs),
    /// Show a fleet health summary; exits with 9 if manual action is needed
    Status(StatusArgs),
    /// List nodes, clusters, operations, snapshots, add-ons, users and other resources
    Get(GetArgs),
    /// Show details of a node, a cluster, an operation or any other resource
    Describe(DescribeArgs),
    /// List or watch events
    Events(EventsArgs),
    /// Print a node's kubeadm output, or the log of its kubelet, runtime, kernel or static Pods
    Logs(LogsArgs),
    /// Wait until a node or cluster meets a condition
    Wait(WaitArgs),
    /// Serve the web dashboard and print its link
    Dashboard(DashboardArgs),
    /// Diagnose problems on this host and in its fleet, and suggest fixes
    Doctor(DoctorArgs),
    /// Set up or run this host's Muster server; add, promote and remove servers
    #[command(subcommand)]
    Server(ServerCommand),
    /// Manage Muster's own backups, keys, audit log, single sign-on, images and agents
    #[command(subcommand)]
    Fleet(FleetCommand),
    /// Sign in with single sign-on, or with a pipeline's identity token
    Login(LoginArgs),
    /// End your sign-in, including its kubectl access
    Logout,
    /// Add and revoke users, or renew your own certificate
    #[command(subcommand)]
    User(UserCommand),
    /// Import, list and switch client contexts
    #[command(subcommand)]
    Context(ContextCommand),
    /// Print a shell completion script
    Completion(CompletionArgs),
    /// Print the client and server versions
    Version(VersionArgs),
    /// Show help for a command, or for the topics `options` and `exit-codes`
    Help(HelpArgs),
}
