//! Arguments of `muster node`.

use std::net::IpAddr;
use std::path::PathBuf;

use clap::{Args, Subcommand};
use ipnet::IpNet;

use crate::args::help;
use crate::args::values::LabelQuery;

/// Subcommands of `muster node`.
#[derive(Debug, Subcommand)]
pub enum NodeCommand {
    /// List nodes (same as `muster get nodes`)
    #[command(mut_arg("kind", help::default_to_nodes))]
    List(crate::args::GetArgs),
    /// Show details of a node (same as `muster describe node`)
    Describe {
        /// Name, hostname, serial number, ID, or ID prefix of at least 8 characters
        node: String,
    },
    /// Approve machines after comparing their key fingerprints with their consoles
    Approve(ApproveArgs),
    /// Reserve node names and pools from an inventory, without approving machines
    Import(ImportNodesArgs),
    /// Deny a machine that is pending approval
    Deny(NodeArgs),
    /// Retry failed joins, updates, drains or reboots; a joined node is never reset
    Retry(RetryArgs),
    /// Cordon nodes and evict their Pods, respecting PodDisruptionBudgets
    ///
    /// The nodes stay cordoned until you run `muster node uncordon`.
    #[command(mut_arg("skip_drain", |arg| arg.hide(true)))]
    Drain(crate::args::DrainArgs),
    /// Drain, reboot and uncordon nodes, as many at a time as their pools allow
    Reboot(crate::args::DrainArgs),
    /// Remove Muster's cordon, or cancel a drain or reboot; other cordons remain
    Uncordon(crate::args::MaintainedNodes),
    /// Exclude workers from the running rollout so that it continues without them
    Skip(crate::args::MaintainedNodes),
    /// Remove nodes and invalidate their certificates, or clear the approval queue
    Remove(RemoveNodeArgs),
    /// Quarantine a node so that it receives no work or secrets until unlocked
    Lock(NodeArgs),
    /// Unlock a locked node
    Unlock(NodeArgs),
    /// Manage machines that already run Nodes of their cluster, without restarting anything
    ///
    /// Use this after importing a cluster, or after restoring a control plane by hand. Each machine
    /// must be approved under the name of its Node.
    Adopt(AdoptArgs),
}

/// Arguments of `muster node adopt`.
#[derive(Debug, Args)]
pub struct AdoptArgs {
    /// Node names, IDs, or ID prefixes of at least 8 characters
    #[arg(value_name = "NODE", required_unless_present = "all")]
    pub nodes: Vec<String>,
    /// Adopt every approved machine that already runs a Node of its cluster
    #[arg(long, conflicts_with = "nodes")]
    pub all: bool,
}

/// Arguments of `muster node approve`.
#[derive(Debug, Args)]
pub struct ApproveArgs {
    /// Node IDs, ID prefixes of at least 8 characters, or hostnames
    ///
    /// With --yes, a hostname is accepted only together with --fingerprint.
    #[arg(value_name = "NODE", required_unless_present_any = ["all", "selector", "matching", "returned"])]
    pub nodes: Vec<String>,
    /// Approve all new pending machines after a single confirmation
    ///
    /// Lists their keys and names first. --role or --pool applies to machines that have no pool
    /// assigned by a token or the cluster file.
    #[arg(long, conflicts_with_all = ["nodes", "matching", "returned"])]
    pub all: bool,
    /// Like --all, but only for machines that report these labels, e.g. rack=r7
    #[arg(short = 'l', long, value_parser = LabelQuery::parse, conflicts_with_all = ["nodes", "matching", "returned"])]
    pub selector: Option<LabelQuery>,
    /// Approve all pending machines that match a node listed in the cluster file
    ///
    /// Lists the machines and how each differs from the file.
    #[arg(long, conflicts_with_all = ["nodes", "fingerprint", "role", "pool", "name", "replace", "alongside"])]
    pub matching: bool,
    /// Approve all workers that re-enrolled after losing their keys
    ///
    /// Each machine takes over its former node. Use this for diskless machines after a power
    /// outage, or for a reinstalled rack. Lists the machines and how each differs from its former
    /// node.
    #[arg(long, conflicts_with_all = ["matching", "nodes", "fingerprint", "role", "pool", "name", "replace", "alongside"])]
    pub returned: bool,
    /// Full key fingerprint from the machine's console; skips the confirmation prompt
    #[arg(long, value_name = "sha256:HEX")]
    pub fingerprint: Option<String>,
    /// File of `NAME sha256:HEX` lines, read from the machines' consoles
    ///
    /// Bulk approval skips a control plane node unless this file lists it, the command line names
    /// it, or its token is bound to its node name. If you pass this file with --all or -l, workers
    /// must meet the same requirement.
    #[arg(long, value_name = "FILE")]
    pub fingerprints: Option<PathBuf>,
    /// Role to assign; the cluster must have exactly one pool with this role
    #[arg(long, value_parser = ["worker", "control-plane"], conflicts_with = "pool")]
    pub role: Option<String>,
    /// Pool to assign
    #[arg(long)]
    pub pool: Option<String>,
    /// Name of the Kubernetes node
    ///
    /// By default, the command prompts for a name and suggests the hostname. Without a prompt, the
    /// name comes from the pool's `names:` pattern, or else from the pool name and node ID.
    #[arg(long)]
    pub name: Option<String>,
    /// Let a re-imaged machine take over the existing node with the same hardware
    #[arg(long)]
    pub replace: bool,
    /// Approve as a separate node, although another node reports the same hardware
    ///
    /// Some vendors assign the same UUID or serial number to many machines. The existing node is
    /// kept.
    #[arg(long, conflicts_with = "replace")]
    pub alongside: bool,
    /// Restore a node that was removed by mistake, without rejoining; its machine must be unchanged
    #[arg(long, conflicts_with_all = ["matching", "returned", "replace", "alongside"])]
    pub undo: bool,
    /// Replace a node even if its current machine still responds
    #[arg(long, conflicts_with_all = ["matching", "returned", "undo"])]
    pub force: bool,
    /// Approve without comparing the fingerprint
    #[arg(short, long)]
    pub yes: bool,
}

/// Arguments of `muster node import`.
#[derive(Debug, Args)]
pub struct ImportNodesArgs {
    /// Inventory as CSV with a header, JSON or YAML; - for standard input
    ///
    /// The columns are name, pool, address, and these machine identifiers: mac, serial, uuid,
    /// hostname, asset, product, manufacturer, board-serial, label.NAME. Files from NetBox, MAAS,
    /// Ansible, Metal3, Tinkerbell and OpenStack are accepted unmodified.
    #[arg(value_name = "FILE")]
    pub file: PathBuf,
    /// Print the changes without applying them
    #[arg(long)]
    pub dry_run: bool,
    /// Rename machines that are already listed under a different name
    #[arg(long)]
    pub rename: bool,
}

/// Arguments of `muster node retry`.
#[derive(Debug, Args)]
pub struct RetryArgs {
    /// Node names, IDs, or ID prefixes of at least 8 characters
    #[arg(value_name = "NODE", required_unless_present_any = ["all", "pool", "selector"])]
    pub nodes: Vec<String>,
    /// Retry all failed nodes of the cluster
    #[arg(long, conflicts_with = "nodes")]
    pub all: bool,
    /// Retry the failed nodes of this pool
    #[arg(long, conflicts_with = "nodes")]
    pub pool: Option<String>,
    /// Select failed nodes by self-reported labels, e.g. rack=r7, and confirm the list
    #[arg(short = 'l', long, value_parser = LabelQuery::parse, conflicts_with = "nodes")]
    pub selector: Option<LabelQuery>,
    /// Skip the confirmation prompt
    #[arg(short, long)]
    pub yes: bool,
}

/// Arguments of `muster node deny`, `lock` and `unlock`.
#[derive(Debug, Args)]
pub struct NodeArgs {
    /// Node names, IDs, or ID prefixes of at least 8 characters
    #[arg(value_name = "NODE", required_unless_present = "selector")]
    pub nodes: Vec<String>,
    /// Select nodes by self-reported labels, e.g. rack=r7, and confirm the list
    #[arg(short = 'l', long, value_parser = LabelQuery::parse, conflicts_with = "nodes")]
    pub selector: Option<LabelQuery>,
    /// Reason to record in the event
    #[arg(long)]
    pub reason: Option<String>,
    /// Skip the confirmation prompt
    #[arg(short, long)]
    pub yes: bool,
}

/// Arguments of `muster node remove`.
#[derive(Debug, Args)]
pub struct RemoveNodeArgs {
    /// Node names, IDs, or ID prefixes of at least 8 characters
    #[arg(value_name = "NODE", required_unless_present_any = ["waiting", "selector"])]
    pub nodes: Vec<String>,
    /// Select nodes by self-reported labels, e.g. rack=r7, and confirm the list
    #[arg(short = 'l', long, value_parser = LabelQuery::parse, conflicts_with = "nodes")]
    pub selector: Option<LabelQuery>,
    /// Remove all machines pending approval; those still running will enrol again
    #[arg(long, conflicts_with_all = ["nodes", "selector", "reason", "force"])]
    pub waiting: bool,
    /// Limit --waiting to this source address or network, e.g. 192.0.2.0/24
    #[arg(long, conflicts_with_all = ["nodes", "selector"], value_name = "NETWORK", value_parser = parse_network)]
    pub from: Option<IpNet>,
    /// Reason to record in the event
    #[arg(long)]
    pub reason: Option<String>,
    /// Remove the node even if it is the cluster's only control plane node
    #[arg(long)]
    pub force: bool,
    /// Skip the confirmation prompt
    #[arg(short, long)]
    pub yes: bool,
}

fn parse_network(text: &str) -> Result<IpNet, &'static str> {
    let network = text.parse().ok().or_else(|| text.parse::<IpAddr>().ok().map(IpNet::from));
    network.ok_or("expected an IP address, or a network such as 192.0.2.0/24 or 2001:db8::/64")
}
