//! Arguments of `muster cluster upgrade` and of `muster node drain`, `reboot`, `uncordon` and
//! `skip`.

use std::path::PathBuf;

use clap::Args;

use crate::args::values::LabelQuery;

/// Arguments of `muster cluster upgrade`.
#[derive(Debug, Args)]
pub struct UpgradeArgs {
    /// Cluster name or ID; optional if there is only one cluster
    pub name: Option<String>,
    /// Target Kubernetes version, e.g. v1.34.3
    #[arg(long, value_name = "VERSION", required_unless_present = "cancel")]
    pub to: Option<String>,
    /// Version to upgrade through; repeat for each intermediate minor version [default: from
    /// --files]
    #[arg(long, value_name = "VERSION")]
    pub via: Vec<String>,
    /// YAML file that lists each version's binaries and images by URL and digest
    ///
    /// By default, each machine uses its own package repositories and image registry.
    #[arg(long, value_name = "FILE")]
    pub files: Option<PathBuf>,
    /// Print the plan without changing anything
    #[arg(long)]
    pub dry_run: bool,
    /// Upgrade even outside the cluster's maintenance window
    #[arg(long)]
    pub now: bool,
    /// Skip the etcd snapshot before the upgrade; rollback is then impossible
    #[arg(long)]
    pub no_snapshot: bool,
    /// Cancel the running upgrade; each node keeps its current version
    #[arg(long, conflicts_with_all = ["to", "via", "files", "dry_run", "now", "no_snapshot"])]
    pub cancel: bool,
    /// Skip the confirmation prompt
    #[arg(short, long)]
    pub yes: bool,
}

/// Arguments that select the nodes for a maintenance command.
#[derive(Debug, Args)]
pub struct MaintainedNodes {
    /// Node names, IDs, or ID prefixes of at least 8 characters
    #[arg(value_name = "NODE", required_unless_present_any = ["selector", "pool"])]
    pub nodes: Vec<String>,
    /// Select nodes by self-reported labels, e.g. rack=r7, and confirm the list
    #[arg(short = 'l', long, value_parser = LabelQuery::parse, conflicts_with = "nodes")]
    pub selector: Option<LabelQuery>,
    /// Select the nodes of this pool, and confirm the list
    #[arg(long, conflicts_with = "nodes")]
    pub pool: Option<String>,
    /// Return immediately; the operation continues on the servers
    #[arg(long)]
    pub no_wait: bool,
    /// Skip the confirmation prompt
    #[arg(short, long)]
    pub yes: bool,
}

/// Arguments of `muster node drain` and `muster node reboot`.
#[derive(Debug, Args)]
pub struct DrainArgs {
    /// The nodes, selected by name, label or pool.
    #[command(flatten)]
    pub which: MaintainedNodes,
    /// Also evict Pods that are not managed by a controller
    #[arg(long)]
    pub force: bool,
    /// Start even if the pool's maxUnavailable is reached, the cluster is paused or other nodes
    /// have failed
    #[arg(long)]
    pub now: bool,
}
