//! Arguments of `muster job` and `muster lock`.

use clap::{Args, Subcommand};

/// Subcommands of `muster job`.
#[derive(Debug, Subcommand)]
pub enum JobCommand {
    /// List pending, running and recently finished jobs
    List {
        /// Show only this node's jobs, including its join steps
        node: Option<String>,
    },
}

/// Subcommands of `muster lock`.
#[derive(Debug, Subcommand)]
pub enum LockCommand {
    /// List the holder and waiters of each lock (same as `muster get locks`)
    List,
    /// Force-release a lock held by a permanently unreachable node, after reviewing the etcd
    /// members
    Release(ReleaseLockArgs),
}

/// Arguments of `muster lock release`.
#[derive(Debug, Args)]
pub struct ReleaseLockArgs {
    /// Lock to release
    #[arg(value_parser = ["init", "etcd-join", "control-plane"])]
    pub kind: String,
    /// Reason to record in the event
    #[arg(long)]
    pub reason: Option<String>,
    /// Skip the confirmation prompt
    #[arg(short, long)]
    pub yes: bool,
    /// Print what would happen and what would block it, without changing anything
    #[arg(long)]
    pub dry_run: bool,
}
