//! `muster node …`.

use std::net::IpAddr;
use std::path::PathBuf;

use clap::{Args, Subcommand};
use ipnet::IpNet;

/// Commands on nodes.
#[derive(Debug, Subcommand)]
pub enum NodeCommand {
    /// List nodes, as `muster get nodes` does
    #[command(mut_arg("kind", super::help::of_nodes))]
    List(super::GetArgs),
    /// One node in full, as `muster describe node` shows it
    Describe {
        /// Name, host name, serial number, id, or a unique prefix of the id
        node: String,
    },
    /// Let a machine in, after comparing its key fingerprint with the one on its console; or all
    /// that the cluster file knows
    Approve(ApproveArgs),
    /// Reserve names and places for machines from an inventory. It admits nobody
    Import(ImportNodesArgs),
    /// Refuse a machine that waits for approval
    Deny(NodeArgs),
    /// Try a failed node again
    Retry(NodeArgs),
    /// Forget a node; its certificate is void from then on. Or clear the queue of machines that
    /// wait
    Remove(RemoveNodeArgs),
    /// Stop a node: it gets no instruction and no secret until it is unlocked
    Lock(NodeArgs),
    /// Let a locked node go on
    Unlock(NodeArgs),
}

/// The machine to let in, and the pool and name it gets.
#[derive(Debug, Args)]
pub struct ApproveArgs {
    /// Id, unique prefix of it, or name
    #[arg(required_unless_present_any = ["matching", "returned"])]
    pub node: Option<String>,
    /// All machines that wait and are the ones that the cluster file names: it lists them, and in
    /// what each differs from the file
    #[arg(long, conflicts_with_all = ["node", "fingerprint", "role", "pool", "name", "replace", "beside"])]
    pub matching: bool,
    /// All workers that have lost their keys and are to be the nodes that they were: machines
    /// without a disk after a power cut, or a rack that was installed anew. It lists them, and in
    /// what each differs from what it was
    #[arg(long, conflicts_with_all = ["matching", "node", "fingerprint", "role", "pool", "name", "replace", "beside"])]
    pub returned: bool,
    /// The key fingerprint that the machine's console shows, in full; no question is asked then
    #[arg(long, value_name = "sha256:HEX")]
    pub fingerprint: Option<String>,
    /// With --matching or --returned: lines of `NAME sha256:HEX`, read from the machines' consoles.
    /// A control plane is let in only with such a line, or with a token that was made for it
    #[arg(long, value_name = "FILE", conflicts_with = "node")]
    pub fingerprints: Option<PathBuf>,
    /// Role: picks the pool if the cluster has one pool of that role
    #[arg(long, value_parser = ["worker", "control-plane"], conflicts_with = "pool")]
    pub role: Option<String>,
    /// Pool
    #[arg(long)]
    pub pool: Option<String>,
    /// Name of the Kubernetes node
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
    /// CSV with a header, or a JSON list of objects; - for standard input. Columns: name, pool,
    /// address, and what tells the machine: mac, serial, uuid, hostname, asset, product,
    /// manufacturer, board-serial, label.NAME
    #[arg(value_name = "FILE")]
    pub file: PathBuf,
    /// Say what would change, and change nothing
    #[arg(long)]
    pub dry_run: bool,
}

/// A node and why.
#[derive(Debug, Args)]
pub struct NodeArgs {
    /// Id, unique prefix of it, or name
    pub node: String,
    /// Why; kept with the event
    #[arg(long)]
    pub reason: Option<String>,
    /// Do not ask
    #[arg(short, long)]
    pub yes: bool,
}

/// One node, or machines that wait.
#[derive(Debug, Args)]
pub struct RemoveNodeArgs {
    /// Id, unique prefix of it, or name
    #[arg(required_unless_present = "waiting")]
    pub node: Option<String>,
    /// All machines that wait for approval. Those that are still there ask again
    #[arg(long, conflicts_with_all = ["node", "reason", "force"])]
    pub waiting: bool,
    /// With --waiting: only those from this address or network, such as 192.0.2.0/24
    #[arg(long, conflicts_with = "node", value_name = "NETWORK", value_parser = network)]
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
