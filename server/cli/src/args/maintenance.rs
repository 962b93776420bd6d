//! `muster cluster upgrade`, and `muster node drain`, `reboot`, `uncordon` and `skip`.

use std::path::PathBuf;

use clap::Args;

use super::values::LabelQuery;

/// Arguments of `muster cluster upgrade`.
#[derive(Debug, Args)]
pub struct UpgradeArgs {
    /// Name or id; may be left out if there is one cluster
    pub name: Option<String>,
    /// The wanted version, e.g. v1.34.3
    #[arg(long, value_name = "VERSION", required_unless_present = "cancel")]
    pub to: Option<String>,
    /// A version on the way, one for each minor version between [default: those in --files]
    #[arg(long, value_name = "VERSION")]
    pub via: Vec<String>,
    /// YAML that names programs and images by URL and digest, for each version [default: each
    /// machine's own packages and registry]
    #[arg(long, value_name = "FILE")]
    pub files: Option<PathBuf>,
    /// Say the plan, change nothing
    #[arg(long)]
    pub dry_run: bool,
    /// Also outside of the cluster's maintenance hours
    #[arg(long)]
    pub now: bool,
    /// Take no snapshot of etcd before; there is no way back then
    #[arg(long)]
    pub no_snapshot: bool,
    /// End the upgrade that runs. Each machine keeps what it has
    #[arg(long, conflicts_with_all = ["to", "via", "files", "dry_run", "now", "no_snapshot"])]
    pub cancel: bool,
    /// Do not ask
    #[arg(short, long)]
    pub yes: bool,
}

/// The machines that are meant.
#[derive(Debug, Args)]
pub struct MaintainedNodes {
    /// Ids, their first 8 or more characters, or names
    #[arg(value_name = "NODE", required_unless_present_any = ["selector", "pool"])]
    pub nodes: Vec<String>,
    /// Those whose machines claim these labels, e.g. rack=r7. It lists them and asks
    #[arg(short = 'l', long, value_parser = LabelQuery::parse, conflicts_with = "nodes")]
    pub selector: Option<LabelQuery>,
    /// Those of this pool. It lists them and asks
    #[arg(long, conflicts_with = "nodes")]
    pub pool: Option<String>,
    /// Return at once; the servers go on
    #[arg(long)]
    pub no_wait: bool,
    /// Do not ask
    #[arg(short, long)]
    pub yes: bool,
}

/// Machines to drain, and how.
#[derive(Debug, Args)]
pub struct DrainArgs {
    /// The machines, by name, label or pool.
    #[command(flatten)]
    pub which: MaintainedNodes,
    /// Evict also Pods that no controller makes again
    #[arg(long)]
    pub force: bool,
    /// Wait for no pool's maxUnavailable, no pause and no failure of another machine
    #[arg(long)]
    pub now: bool,
}
