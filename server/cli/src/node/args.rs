//! Arguments of `muster node`.

use std::net::IpAddr;
use std::path::PathBuf;

use clap::{Args, Subcommand};
use ipnet::IpNet;

use crate::common_args::values::LabelQuery;

const FORCE_HELP: &str =
    "Also evict Pods that are not managed by a controller; with --forget, allow the only control plane";

/// Subcommands of `muster node`.
#[derive(Debug, Subcommand)]
pub enum NodeCommand {
    /// Run the preflight checks on a joined node again
    Inspect {
        /// Node name, ID, or ID prefix of at least 8 characters
        node: String,
    },
    /// Approve machines after comparing their key fingerprints with their consoles
    Approve(ApproveArgs),
    /// Reserve node names and pools from an inventory, without approving machines
    Import(ImportNodesArgs),
    /// Deny a machine that is pending approval
    Deny(NodeArgs),
    /// Retry failed installs, joins, updates, drains or reboots; a joined node is never reset
    Retry(RetryArgs),
    /// The maintenance commands.
    #[command(flatten)]
    Maintain(crate::maintenance::args::MaintenanceCommand),
    /// Remove nodes from their cluster: drain, leave etcd, reset the machine, delete the Node
    ///
    /// Prints a plan first. `muster node uncordon` cancels a removal until its drain has ended.
    #[command(mut_arg("force", |arg| arg.help(FORCE_HELP).long_help(None)))]
    Remove(RemoveNodeArgs),
    /// Remove a control plane, then join a machine that is pending approval in its place
    Replace(ReplaceNodeArgs),
    /// The commands that use BMCs.
    #[command(flatten)]
    Machine(crate::power::args::MachineCommand),
    /// Quarantine a node so that it receives no work or secrets until unlocked
    Lock(NodeArgs),
    /// Unlock a locked node, or let a node receive the secrets that Muster withholds
    Unlock(UnlockArgs),
    /// Manage machines that already run Nodes of their cluster, without restarting anything
    ///
    /// Use this after importing a cluster, or after restoring a control plane by hand. Each machine
    /// must be approved under the name of its Node.
    Adopt(AdoptArgs),
    /// Allow the installation of the pool's OS image to destroy the data on a disk
    ///
    /// The consent applies to the named disks of a machine, which its disk selector must match. It
    /// ends when the installation succeeds. It is refused for a machine that may be an etcd member.
    WipeDisk(WipeDiskArgs),
    /// Print a kubeadm join command for a machine without an agent (contains a secret)
    JoinCommand(super::join_command::JoinCommandArgs),
    /// Force-release a cluster's lock that a permanently unreachable node holds
    ///
    /// Prints the etcd members for review first. `muster get locks` shows the holders.
    ReleaseLock(crate::job::args::ReleaseLockArgs),
}

/// Arguments of `muster node wipe-disk`.
#[derive(Debug, Args)]
pub struct WipeDiskArgs {
    /// Node name, ID, or ID prefix of at least 8 characters
    #[arg(required_unless_present = "pool")]
    pub node: Option<String>,
    /// IDs of the disks, as shown by `muster describe node`
    #[arg(value_name = "DISK", required_unless_present_any = ["cancel", "pool"])]
    pub disks: Vec<String>,
    /// List the selected disks of all machines that wait for their installation in this pool
    #[arg(long, conflicts_with = "node")]
    pub pool: Option<String>,
    /// Cancel the consent, and stop an installation that uses it
    #[arg(long, conflicts_with = "disks")]
    pub cancel: bool,
    /// Do not ask for confirmation
    #[arg(long, short)]
    pub yes: bool,
    /// Print what would happen and what would block it, without changing anything
    #[arg(long, conflicts_with = "cancel")]
    pub dry_run: bool,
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
    /// outage, for a reinstalled rack, or after restoring the fleet from a backup. Lists the machines and how each differs from its former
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
    ///
    /// For a control plane that still has an etcd member, use `muster node replace`.
    #[arg(long)]
    pub replace: bool,
    /// Approve as a separate node, although another node reports the same hardware
    ///
    /// Some vendors assign the same UUID or serial number to many machines. The existing node is
    /// kept.
    #[arg(long, conflicts_with = "replace")]
    pub alongside: bool,
    /// Replace a node even if its current machine still responds
    #[arg(long, conflicts_with_all = ["matching", "returned"])]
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
    /// hostname, asset, product, manufacturer, board-serial, label.NAME. The columns rack, zone,
    /// region and nodeLabel.KEY become labels of the Node, and diskSerial selects the disk for the OS
    /// image. Files from NetBox, MAAS, Ansible, Metal3, Tinkerbell and OpenStack are accepted unmodified.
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

/// Arguments of `muster node unlock`.
#[derive(Debug, Args)]
pub struct UnlockArgs {
    /// The nodes.
    #[command(flatten)]
    pub nodes: NodeArgs,
    /// If 2 machines hold the node's keys: the fingerprint from the real machine's console
    #[arg(long, value_name = "sha256:HEX", conflicts_with = "selector")]
    pub fingerprint: Option<String>,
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
    #[arg(long, conflicts_with_all = ["nodes", "selector", "reason", "force", "powered_off", "dry_run"])]
    pub waiting: bool,
    /// Limit --waiting to this source address or network, e.g. 192.0.2.0/24
    #[arg(long, conflicts_with_all = ["nodes", "selector"], value_name = "NETWORK", value_parser = parse_network)]
    pub from: Option<IpNet>,
    /// Only drop Muster's record, and leave the machine, its Node and its etcd member as they are
    ///
    /// The machine requests approval again, which restores a control plane. A worker joins as a new node.
    #[arg(long, conflicts_with_all = ["waiting", "powered_off", "dry_run"])]
    pub forget: bool,
    /// Skip the named nodes that do not exist
    #[arg(long, conflicts_with_all = ["waiting", "selector"])]
    pub ignore_not_found: bool,
    /// The options of the removal.
    #[command(flatten)]
    pub removal: RemovalArgs,
}

/// Arguments of `muster node replace`.
#[derive(Debug, Args)]
pub struct ReplaceNodeArgs {
    /// Name, ID, or ID prefix of the control plane to remove
    pub node: String,
    /// ID or hostname of the new machine [default: the only one that is pending approval]
    ///
    /// With --yes, a hostname or the default is accepted only together with --fingerprint.
    #[arg(long, value_name = "MACHINE")]
    pub with: Option<String>,
    /// Full key fingerprint from the new machine's console
    #[arg(long, value_name = "sha256:HEX")]
    pub fingerprint: Option<String>,
    /// Name of the new Kubernetes node, which may be the old one's [default: as for `node approve`]
    #[arg(long)]
    pub name: Option<String>,
    /// The options of the removal.
    #[command(flatten)]
    pub removal: RemovalArgs,
}

/// The options that `muster node remove` and `muster node replace` share.
#[derive(Debug, Args)]
pub struct RemovalArgs {
    /// Confirm that each machine to remove is powered off, so that it is neither drained nor reset
    ///
    /// --yes does not confirm this. Also continues a removal whose machine has failed.
    #[arg(long)]
    pub powered_off: bool,
    /// Reason to record in the event
    #[arg(long)]
    pub reason: Option<String>,
    /// Print the plan without changing anything
    #[arg(long)]
    pub dry_run: bool,
    /// Start even if the pool's maxUnavailable is reached, the cluster is paused or other nodes
    /// have failed
    #[arg(long)]
    pub now: bool,
    /// Return immediately; the operation continues on the servers
    #[arg(long)]
    pub no_wait: bool,
    /// Skip the confirmation prompt
    #[arg(short, long)]
    pub yes: bool,
    /// The options of the drain.
    #[command(flatten)]
    pub drain: crate::maintenance::args::DrainOptionArgs,
}

fn parse_network(text: &str) -> Result<IpNet, &'static str> {
    let network = text.parse().ok().or_else(|| text.parse::<IpAddr>().ok().map(IpNet::from));
    network.ok_or("expected an IP address, or a network such as 192.0.2.0/24 or 2001:db8::/64")
}
