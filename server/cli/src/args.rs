//! Command-line argument definitions. The `command` module executes the parsed commands.

mod dashboard;
pub(crate) mod help;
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
    ApplyArgs, ClusterCommand, CreateArgs, CredentialsArgs, DeleteClusterArgs, DiffArgs, ImportArgs, JoinCommandArgs,
};
pub use crate::common_args::values::{Condition, LabelQuery, Since, Subject};
pub use crate::common_args::{Format, GetArgs, Globals, Kind};
pub use crate::context::args::ContextCommand;
pub use crate::doctor::args::{DoctorArgs, SupportArgs};
pub use crate::etcd::args::{DefragmentArgs, EtcdArgs, EtcdCommand, RemoveEtcdMemberArgs};
pub use crate::etcd_backup::args::SnapshotCommand;
pub use crate::job::args::{JobCommand, LockCommand, ReleaseLockArgs};
pub use crate::kubeconfig::args::KubeconfigArgs;
pub use crate::login::{LoginArgs, issuer::IssuerCommand};
pub use crate::maintenance::args::{
    DrainArgs, DrainOptionArgs, MaintainedNodes, MaintenanceCommand, RolloutArgs, StartArgs, UpgradeArgs,
};
pub use crate::node::args::{
    ApproveArgs, ImportNodesArgs, NodeArgs, NodeCommand, RemovalArgs, RemoveNodeArgs, ReplaceNodeArgs, RetryArgs,
};
pub use crate::operation::OperationCommand;
pub use crate::os_image::OsImageCommand;
pub use crate::selection::{ChangeArgs, Selection};
pub use crate::server::args::{
    AddUserArgs, ApproveServerArgs, CaCommand, CreateServerTokenArgs, FinishCaRotationArgs, FinishServerUpgradeArgs,
    InitServerArgs, JoinServerArgs, ListServersArgs, RemoveServerArgs, RevokeUserArgs, SealCommand, ServerArgs,
    ServerCommand, ServerTokenCommand, TransferLeaderArgs, UserCommand, UserRole,
};
pub use crate::snippet::args::{SnippetArgs, SnippetKind};
pub use crate::snippet::dnsmasq::DnsmasqArgs;
pub use crate::token::args::{CreateTokenArgs, RenewTokenArgs, RevokeTokenArgs, TokenCommand};
pub use dashboard::DashboardArgs;
pub use help::definition;
pub use local::{
    CompletionArgs, DemoArgs, Fault, ForceNewClusterArgs, HelpArgs, ManualArgs, PinArgs, ServeArgs, StorageCommand,
    VersionArgs,
};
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
    /// Run a server in the foreground; for the packaged service, use `server init`
    Serve(ServeArgs),
    /// Watch simulated machines form a cluster; needs no hardware or root access
    #[command(name = "demo")]
    Demo(DemoArgs),
    /// Back up or recover a stopped server from its data directory
    #[command(subcommand)]
    Storage(StorageCommand),
    /// Create, list or verify encrypted backups of the fleet
    Backup(BackupArgs),
    /// Restore a backup into an empty data directory, under a new fleet ID
    Restore(RestoreArgs),
    /// List, export and verify the audit log
    #[command(subcommand)]
    Audit(AuditCommand),
    /// Create, import, upgrade and manage clusters
    #[command(subcommand)]
    Cluster(ClusterCommand),
    /// Configure kubectl for a cluster, with automatically renewed certificates
    Kubeconfig(KubeconfigArgs),
    /// List, defragment and remove members of a cluster's etcd
    #[command(subcommand)]
    Etcd(EtcdCommand),
    /// Show or rotate the data keys that encrypt secrets
    #[command(subcommand)]
    Seal(SealCommand),
    /// Show or rotate the fleet's root and intermediate CAs
    #[command(subcommand)]
    Ca(CaCommand),
    /// List, add and revoke users, or renew your own certificate
    #[command(subcommand)]
    User(UserCommand),
    /// Sign in with single sign-on, or with a pipeline's identity token
    Login(LoginArgs),
    /// End your sign-in, including its kubectl access
    Logout,
    /// Apply, list and delete OpenID Connect issuers
    #[command(subcommand)]
    Issuer(IssuerCommand),
    /// Import, list and switch client contexts
    #[command(subcommand)]
    Context(ContextCommand),
    /// Set up this host's server; add, list, approve, promote and remove servers
    #[command(subcommand)]
    Server(ServerCommand),
    /// Print a kubeadm join command for a machine without an agent (contains a secret)
    JoinCommand(JoinCommandArgs),
    /// Print the kubeadm CA pin (sha256:…) of each certificate in a file
    Pin(PinArgs),
    /// Create, list, revoke and renew enrolment tokens
    #[command(subcommand)]
    Token(TokenCommand),
    /// List nodes, clusters, pools, tokens, locks, servers or events
    Get(GetArgs),
    /// List nodes (same as `muster get nodes`)
    #[command(hide = true, mut_arg("kind", crate::common_args::default_to_nodes))]
    Nodes(GetArgs),
    /// Show details, recent events and the next step for a node, cluster or server
    Describe(DescribeArgs),
    /// Serve the web dashboard and print its link
    Dashboard(DashboardArgs),
    /// Show a fleet health summary; exits with 9 if manual action is needed
    Status(StatusArgs),
    /// Diagnose problems on this host and in its fleet, and suggest fixes
    Doctor(DoctorArgs),
    /// Create a support bundle with secrets redacted
    Support(SupportArgs),
    /// Wait until a node or cluster meets a condition
    Wait(WaitArgs),
    /// List or watch events
    Events(EventsArgs),
    /// Print a node's kubeadm output, or the log of its kubelet, runtime, kernel or static Pods
    Logs(LogsArgs),
    /// List, approve, drain, remove and manage nodes
    #[command(subcommand)]
    Node(NodeCommand),
    /// List the jobs of nodes
    #[command(subcommand)]
    Job(JobCommand),
    /// List, follow, cancel and retry upgrades, reboots and other long-running work
    #[command(subcommand)]
    Operation(OperationCommand),
    /// List maintenance locks, or force-release one
    #[command(subcommand)]
    Lock(LockCommand),
    /// Print boot or provisioning configuration that enrols machines
    Snippet(SnippetArgs),
    /// Create, upload, list and delete bundles of Kubernetes binaries and images
    #[command(subcommand)]
    Bundle(BundleCommand),
    /// Upload, list and delete OS images for network boot and disk installation
    #[command(subcommand)]
    OsImage(OsImageCommand),
    /// Upgrade the agents on the machines
    #[command(subcommand)]
    Agent(AgentCommand),
    /// Print a shell completion script
    Completion(CompletionArgs),
    /// Generate the man pages for muster and muster-agent
    Manual(ManualArgs),
    /// Print the client and server versions
    Version(VersionArgs),
    /// Show help for a command, or for the topics `options` and `exit-codes`
    Help(HelpArgs),
}
