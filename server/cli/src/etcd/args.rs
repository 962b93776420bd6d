//! Arguments of `muster cluster etcd`.

use clap::{Args, Subcommand};

use crate::selection::ChangeArgs;

/// Subcommands of `muster cluster etcd`.
#[derive(Debug, Subcommand)]
pub enum EtcdCommand {
    /// Compact etcd and defragment its members one at a time, the leader last
    ///
    /// This also works while etcd is full, and clears its NOSPACE alarm once there is room.
    Defragment(DefragmentArgs),
    /// Remove an etcd voter or learner, unless etcd would lose quorum
    Remove(RemoveEtcdMemberArgs),
}

/// Arguments of `muster cluster etcd defragment`.
#[derive(Debug, Args)]
pub struct DefragmentArgs {
    /// The clusters.
    #[command(flatten)]
    pub change: ChangeArgs,
    /// Return immediately; the operation continues on the servers
    #[arg(long)]
    pub no_wait: bool,
    /// Start even if the cluster is paused
    #[arg(long)]
    pub now: bool,
}

/// Arguments of `muster cluster etcd remove`.
#[derive(Debug, Clone, Args)]
pub struct RemoveEtcdMemberArgs {
    /// Cluster name
    #[arg(value_name = "CLUSTER")]
    pub name: String,
    /// Member ID or a unique prefix, as shown by `muster get etcd-members`
    #[arg(value_name = "MEMBER")]
    pub member: String,
    /// Reason for the removal, recorded in the event log
    #[arg(long)]
    pub reason: Option<String>,
    /// Skip the confirmation prompt
    #[arg(short, long)]
    pub yes: bool,
    /// Succeed if the member does not exist
    #[arg(long)]
    pub ignore_not_found: bool,
    /// Print what would happen and what would block it, without changing anything
    #[arg(long)]
    pub dry_run: bool,
}
