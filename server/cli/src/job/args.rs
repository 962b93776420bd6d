//! Arguments of `muster node release-lock`.

use clap::Args;

/// Arguments of `muster node release-lock`.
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
