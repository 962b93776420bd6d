//! The command-line arguments. Nothing here acts; the commands in `command` read these fields.

mod audit;
mod backup;
mod cluster;
mod context;
mod doctor;
pub(crate) mod help;
mod job;
mod kubeconfig;
mod local;
mod maintenance;
mod node;
mod options;
mod read;
mod server;
mod token;
mod values;

#[cfg(test)]
mod tests;

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, Parser, Subcommand, ValueEnum};

pub use audit::{AuditCommand, ListAuditArgs, VerifyAuditArgs};
pub use backup::{BackupArgs, BackupCommand, BackupKeyArgs, RestoreArgs, VerifyBackupArgs};
pub use cluster::{
    ApplyArgs, ClusterCommand, CreateArgs, CredentialsArgs, DeleteClusterArgs, EtcdArgs, EtcdCommand, ImportArgs,
    JoinCommandArgs, RemoveEtcdMemberArgs, SnapshotCommand,
};
pub use context::ContextCommand;
pub use doctor::{DoctorArgs, SupportArgs};
pub use help::definition;
pub use job::{FreePermitArgs, JobCommand, PermitCommand};
pub use kubeconfig::KubeconfigArgs;
pub use local::{
    CompletionArgs, DashboardArgs, Fault, HelpArgs, LeadAloneArgs, ManualArgs, PinArgs, RehearseArgs, ServeArgs,
    SnippetArgs, SnippetKind, StoppedArgs, StoppedBackupArgs, StorageCommand, VersionArgs,
};
pub use maintenance::{DrainArgs, MaintainedNodes, UpgradeArgs};
pub use node::{ApproveArgs, ImportNodesArgs, NodeArgs, NodeCommand, RemoveNodeArgs};
pub use options::parse;
pub use read::{DescribeArgs, EventsArgs, GetArgs, Kind, LogsArgs, WaitArgs};
pub use server::{
    AddOperatorArgs, ApproveServerArgs, AuthorityCommand, CreateServerTokenArgs, FinishRotationArgs, FinishUpgradeArgs,
    InitServerArgs, JoinServerArgs, ListServersArgs, OperatorCommand, OperatorRole, RemoveServerArgs,
    RevokeOperatorArgs, SealCommand, ServerArgs, ServerCommand, ServerTokenCommand, TransferLeaderArgs,
};
pub use token::{CreateTokenArgs, RenewTokenArgs, RevokeTokenArgs, TokenCommand};
pub use values::{Condition, LabelQuery, Since, Subject};

/// Muster brings fleets of bare machines into Kubernetes.
#[derive(Debug, Parser)]
#[command(name = "muster", version, disable_help_subcommand = true, arg_required_else_help = true)]
pub struct Cli {
    /// Options of every command.
    #[command(flatten)]
    pub globals: Globals,
    /// The command and its own options.
    #[command(subcommand)]
    pub command: Command,
}

/// Options that many commands share. `options.rs` lists which command accepts which.
#[derive(Debug, Clone, Default, Args)]
pub struct Globals {
    /// Context of the configuration file to use, instead of its current one
    #[arg(long, global = true, value_name = "NAME", help_heading = "Global options")]
    pub context: Option<String>,
    /// Cluster to act on; needed only when there is more than one
    #[arg(long, global = true, value_name = "CLUSTER", help_heading = "Global options")]
    pub cluster: Option<String>,
    /// Servers to call instead of those of the context, e.g. https://192.0.2.1:9445
    #[arg(
        long,
        global = true,
        env = "MUSTER_SERVER",
        value_name = "URL",
        value_delimiter = ',',
        help_heading = "Global options"
    )]
    pub server: Vec<String>,
    /// File with the contexts [env: MUSTER_CONFIG] [default: ~/.config/muster/config.toml]
    #[arg(long, global = true, value_name = "FILE", help_heading = "Global options")]
    pub config: Option<PathBuf>,
    /// How the answer looks
    #[arg(
        short,
        long,
        global = true,
        value_enum,
        default_value_t,
        value_name = "FORMAT",
        help_heading = "Global options"
    )]
    pub output: Format,
    /// No colours (also NO_COLOR, and whenever standard output is no terminal)
    #[arg(long, global = true, help_heading = "Global options")]
    pub no_color: bool,
    /// Only data and errors: no progress, no "Next:" lines
    #[arg(short, long, global = true, help_heading = "Global options")]
    pub quiet: bool,
    /// Say which server is called
    #[arg(short, long, global = true, conflicts_with = "quiet", help_heading = "Global options")]
    pub verbose: bool,
    /// End the whole command after this time, e.g. 30s [default: no limit, but 30s for each answer;
    /// 30m for `wait`]
    #[arg(long, global = true, value_parser = values::duration, value_name = "DURATION", help_heading = "Global options")]
    pub timeout: Option<Duration>,
}

/// How an answer is written to standard output.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, ValueEnum)]
pub enum Format {
    /// Columns for people.
    #[default]
    Table,
    /// More columns.
    Wide,
    /// The protobuf message in its canonical JSON, with apiVersion and kind.
    Json,
    /// The same as YAML.
    Yaml,
    /// kind/id, one per line.
    Name,
}

/// One command, or a group of them.
#[derive(Debug, Subcommand)]
pub enum Command {
    /// Run a server in the foreground; for the packaged service, use `server init`
    Serve(ServeArgs),
    /// Watch simulated machines form a cluster; needs no machines and no root
    #[command(name = "demo")]
    Rehearse(RehearseArgs),
    /// Work on the disk of a server that does not run
    #[command(subcommand)]
    Storage(StorageCommand),
    /// The whole fleet in one file, sealed to a key that stays here; or a look at such a file
    Backup(BackupArgs),
    /// Fill an empty data directory from a backup: the fleet goes on under a new id
    Restore(RestoreArgs),
    /// Who did what, and who was given which secret: list, export, and verify an export
    #[command(subcommand)]
    Audit(AuditCommand),
    /// Create, import, apply, list and describe clusters
    #[command(subcommand)]
    Cluster(ClusterCommand),
    /// Set kubectl up for a cluster; it then gets short-lived certificates by itself
    Kubeconfig(KubeconfigArgs),
    /// List the members of a cluster's etcd, and take one out
    #[command(subcommand)]
    Etcd(EtcdCommand),
    /// The keys that secrets are sealed with: look at them, start a new one
    #[command(subcommand)]
    Seal(SealCommand),
    /// The root by which machines know the fleet: exchange it and all below it, after a voter was
    /// broken into
    #[command(subcommand)]
    Authority(AuthorityCommand),
    /// Who commands the fleet: list, add and revoke operators; renew the own certificate
    #[command(subcommand)]
    Operator(OperatorCommand),
    /// The fleets that this machine commands: take an operator's folder in, list them, choose one
    #[command(subcommand)]
    Context(ContextCommand),
    /// Set up this host's server; add, list, approve, promote and remove servers
    #[command(subcommand)]
    Server(ServerCommand),
    /// A plain kubeadm join line that works now, for a machine without an agent (it holds a secret)
    JoinCommand(JoinCommandArgs),
    /// sha256:… of every certificate in a file, as kubeadm wants it
    Pin(PinArgs),
    /// Make, list, revoke and renew enrolment tokens
    #[command(subcommand)]
    Token(TokenCommand),
    /// List things
    Get(GetArgs),
    /// List nodes, as `muster get nodes` does
    #[command(hide = true, mut_arg("kind", help::of_nodes))]
    Nodes(GetArgs),
    /// One thing in full, with its last events and the next action
    Describe(DescribeArgs),
    /// Watch the fleet in this terminal, or watch and manage it in a browser
    Dashboard(DashboardArgs),
    /// Whether all is well, and one screen of the fleet; ends with 9 if something needs a person
    Status,
    /// What is wrong on this host and in its fleet, why it matters, and what mends it
    Doctor(DoctorArgs),
    /// An archive for somebody who is to help: how this host and the fleet are, without secrets
    Support(SupportArgs),
    /// Wait until a node or a cluster is as told
    Wait(WaitArgs),
    /// What happened
    Events(EventsArgs),
    /// What kubeadm said on a node
    Logs(LogsArgs),
    /// List, approve, deny, retry, remove, lock and unlock nodes
    #[command(subcommand)]
    Node(NodeCommand),
    /// Give a joined node a job; list jobs, and cancel one
    #[command(subcommand)]
    Job(JobCommand),
    /// List permits, and free one whose holder is gone
    #[command(subcommand)]
    Permit(PermitCommand),
    /// Lines to paste into what boots the machines
    Snippet(SnippetArgs),
    /// Completion script of a shell
    Completion(CompletionArgs),
    /// Write the manual pages of muster and of muster-agent
    Manual(ManualArgs),
    /// Version of this program and of the server
    Version(VersionArgs),
    /// Help on a command, on `options` or on `exit-codes`
    Help(HelpArgs),
}
