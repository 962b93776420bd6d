//! `muster node …`.

use std::net::IpAddr;
use std::path::PathBuf;

use clap::{Args, Subcommand};
use ipnet::IpNet;

use super::values::LabelQuery;

/// Commands on nodes.
#[derive(Debug, Subcommand)]
pub enum NodeCommand {
    /// List nodes, as `muster get nodes` does
    #[command(mut_arg("kind", super::help::of_nodes))]
    List(super::GetArgs),
    /// One node in full, as `muster describe node` shows it
    Describe {
        /// Name, host name, serial number, id, or the first 8 or more characters of the id
        node: String,
    },
    /// Let machines in, after comparing their key fingerprints with those on their consoles
    Approve(ApproveArgs),
    /// Reserve names and places for machines from an inventory. It admits nobody
    Import(ImportNodesArgs),
    /// Refuse a machine that waits for approval
    Deny(NodeArgs),
    /// Try a failed join, upgrade or reboot again. A machine that has joined is never reset
    Retry(NodeArgs),
    /// Cordon machines and evict their Pods, within their budgets. They stay so until `uncordon`
    Drain(super::DrainArgs),
    /// Drain machines, reboot them and uncordon them, as many at a time as their pools allow
    Reboot(super::DrainArgs),
    /// Lift Muster's cordon, or take back a drain or a reboot. Other cordons stay
    Uncordon(super::MaintainedNodes),
    /// Leave workers out of the upgrade that runs, so that it goes on without them
    Skip(super::MaintainedNodes),
    /// Forget a node; its certificate is void from then on. Or clear the queue of machines that
    /// wait
    Remove(RemoveNodeArgs),
    /// Stop a node: it gets no instruction and no secret until it is unlocked
    Lock(NodeArgs),
    /// Let a locked node go on
    Unlock(NodeArgs),
    /// Take a control plane that was restored by hand as joined
    Adopt {
        /// Name or id of a machine that was let in as a control plane
        node: String,
    },
}

/// The machine to let in, and the pool and name it gets.
#[derive(Debug, Args)]
pub struct ApproveArgs {
    /// Ids, or their first 8 or more characters. Host names too, unless --yes is all that
    /// confirms them
    #[arg(value_name = "NODE", required_unless_present_any = ["all", "selector", "matching", "returned"])]
    pub nodes: Vec<String>,
    /// All new machines that wait: it lists their keys and names, and asks once. --role or --pool
    /// is for those that no token or cluster file has a pool for
    #[arg(long, conflicts_with_all = ["nodes", "matching", "returned"])]
    pub all: bool,
    /// As --all, but only the machines that claim these labels, e.g. rack=r7
    #[arg(short = 'l', long, value_parser = LabelQuery::parse, conflicts_with_all = ["nodes", "matching", "returned"])]
    pub selector: Option<LabelQuery>,
    /// All machines that wait and are the ones that the cluster file names: it lists them, and in
    /// what each differs from the file
    #[arg(long, conflicts_with_all = ["nodes", "fingerprint", "role", "pool", "name", "replace", "beside"])]
    pub matching: bool,
    /// All workers that have lost their keys and are to be the nodes that they were: machines
    /// without a disk after a power cut, or a rack that was installed anew. It lists them, and in
    /// what each differs from what it was
    #[arg(long, conflicts_with_all = ["matching", "nodes", "fingerprint", "role", "pool", "name", "replace", "beside"])]
    pub returned: bool,
    /// The key fingerprint that the machine's console shows, in full, in place of the question
    #[arg(long, value_name = "sha256:HEX")]
    pub fingerprint: Option<String>,
    /// Lines of `NAME sha256:HEX`, read from the machines' consoles. A control plane that the
    /// command does not name is let in only with such a line, or with a token that was made for it.
    /// With --all or -l that holds for workers too
    #[arg(long, value_name = "FILE")]
    pub fingerprints: Option<PathBuf>,
    /// Role: picks the pool if the cluster has one pool of that role
    #[arg(long, value_parser = ["worker", "control-plane"], conflicts_with = "pool")]
    pub role: Option<String>,
    /// Pool
    #[arg(long)]
    pub pool: Option<String>,
    /// Name of the Kubernetes node [default: you are asked, and the host name is offered. Without a
    /// question: what the pool's `names:` gives, or one made from pool and id]
    #[arg(long)]
    pub name: Option<String>,
    /// The machine was re-imaged: its new keys replace those of the node with the same hardware
    #[arg(long)]
    pub replace: bool,
    /// It is another machine than the node of the same hardware, which stays: makers give one UUID
    /// or serial to many
    #[arg(long, conflicts_with = "replace")]
    pub beside: bool,
    /// It was removed by mistake and is unchanged: it goes on as the node that it was, without a
    /// new join
    #[arg(long, conflicts_with_all = ["matching", "returned", "replace", "beside"])]
    pub undo: bool,
    /// Replace even a node that answers: a working machine loses its place
    #[arg(long, conflicts_with_all = ["matching", "returned", "undo"])]
    pub force: bool,
    /// Approve what the server shows without comparing the fingerprint
    #[arg(short, long)]
    pub yes: bool,
}

/// An inventory.
#[derive(Debug, Args)]
pub struct ImportNodesArgs {
    /// CSV with a header, JSON or YAML; - for standard input. Columns: name, pool, address, and
    /// what tells the machine: mac, serial, uuid, hostname, asset, product, manufacturer,
    /// board-serial, label.NAME. Files of NetBox, MAAS, Ansible, Metal3, Tinkerbell and OpenStack
    /// are read as they are
    #[arg(value_name = "FILE")]
    pub file: PathBuf,
    /// Say what would change, and change nothing
    #[arg(long)]
    pub dry_run: bool,
    /// A machine that is listed already under another name gets the name in this file
    #[arg(long)]
    pub rename: bool,
}

/// Nodes, and why.
#[derive(Debug, Args)]
pub struct NodeArgs {
    /// Ids, their first 8 or more characters, or names
    #[arg(value_name = "NODE", required_unless_present = "selector")]
    pub nodes: Vec<String>,
    /// Those whose machines claim these labels, e.g. rack=r7. It lists them and asks
    #[arg(short = 'l', long, value_parser = LabelQuery::parse, conflicts_with = "nodes")]
    pub selector: Option<LabelQuery>,
    /// Why; kept with the event
    #[arg(long)]
    pub reason: Option<String>,
    /// Do not ask
    #[arg(short, long)]
    pub yes: bool,
}

/// Nodes, or machines that wait.
#[derive(Debug, Args)]
pub struct RemoveNodeArgs {
    /// Ids, their first 8 or more characters, or names
    #[arg(value_name = "NODE", required_unless_present_any = ["waiting", "selector"])]
    pub nodes: Vec<String>,
    /// Those whose machines claim these labels, e.g. rack=r7. It lists them and asks
    #[arg(short = 'l', long, value_parser = LabelQuery::parse, conflicts_with = "nodes")]
    pub selector: Option<LabelQuery>,
    /// All machines that wait for approval. Those that are still there ask again
    #[arg(long, conflicts_with_all = ["nodes", "selector", "reason", "force"])]
    pub waiting: bool,
    /// With --waiting: only those from this address or network, such as 192.0.2.0/24
    #[arg(long, conflicts_with_all = ["nodes", "selector"], value_name = "NETWORK", value_parser = network)]
    pub from: Option<IpNet>,
    /// Why; kept with the event
    #[arg(long)]
    pub reason: Option<String>,
    /// Even the only control plane of a cluster
    #[arg(long)]
    pub force: bool,
    /// Do not ask
    #[arg(short, long)]
    pub yes: bool,
}

fn network(text: &str) -> Result<IpNet, &'static str> {
    let network = text.parse().ok().or_else(|| text.parse::<IpAddr>().ok().map(IpNet::from));
    network.ok_or("give an IP address, or a network such as 192.0.2.0/24 or 2001:db8::/64")
}
