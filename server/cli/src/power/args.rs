//! Arguments of the `muster node` commands that use BMCs.

use std::path::PathBuf;

use clap::{Args, Subcommand};

/// The subcommands of `muster node` that use BMCs.
#[derive(Debug, Subcommand)]
pub enum MachineCommand {
    /// Bind Redfish BMCs to nodes and to rows of the cluster file
    #[command(subcommand)]
    Bmc(BmcCommand),
    /// Read or switch the power of machines through their BMCs
    #[command(subcommand)]
    Power(PowerCommand),
    /// Boot machines that are off from the network, and follow them until they are Ready
    Provision(ProvisionArgs),
    /// Remove nodes from their cluster, overwrite their system disks, and join them again
    ///
    /// The first node of each pool is its canary. The others follow within the pool's maxUnavailable, and
    /// control planes one at a time, even with --now.
    Reinstall(ReinstallArgs),
    /// Let a pool's maintenance continue without nodes that have not returned
    ///
    /// After a power cut, a reinstall or a replacement, a node's name counts against its pool's
    /// maxUnavailable until it is Ready again. This ends that, and the work that waits for its return.
    Release {
        /// Node names
        #[arg(value_name = "NODE", required = true)]
        names: Vec<String>,
    },
    /// Power failed nodes off, and let Kubernetes start their Pods elsewhere
    Fence(FenceArgs),
    /// Power fenced nodes on once their volumes are detached, and let them run Pods again
    Unfence(UnfenceArgs),
}

/// Subcommands of `muster node bmc`.
#[derive(Debug, Subcommand)]
pub enum BmcCommand {
    /// Verify a BMC, and bind it to a node name or resume its suspended binding
    Bind(BindArgs),
    /// Bind the BMCs that an inventory lists
    Import(ImportArgs),
    /// Unbind a BMC, and discard its credentials
    Unbind {
        /// Node name
        name: String,
    },
}

/// Arguments of `muster node bmc bind`.
#[derive(Debug, Args)]
pub struct BindArgs {
    /// Name of a node, or of a row of the cluster file
    pub name: String,
    /// Address of the BMC, or the https URL of one of its systems
    pub url: String,
    /// SHA-256 fingerprint of the BMC's certificate; skips the confirmation prompt
    #[arg(long, value_name = "sha256:HEX")]
    pub certificate: Option<String>,
    /// The credentials.
    #[command(flatten)]
    pub credentials: CredentialArgs,
}

/// Arguments of `muster node bmc import`.
#[derive(Debug, Args)]
pub struct ImportArgs {
    /// Inventory as for `muster node import`; - for standard input
    ///
    /// The columns are name and bmc, and optionally bmcCertificate, bmcUsername and bmcPassword.
    #[arg(value_name = "FILE")]
    pub file: PathBuf,
    /// The credentials of the rows that have none.
    #[command(flatten)]
    pub credentials: CredentialArgs,
}

/// The credentials of a BMC.
#[derive(Debug, Args)]
pub struct CredentialArgs {
    /// Name of a BMC account that may control power
    #[arg(long)]
    pub username: Option<String>,
    /// File with the account's password; - for standard input [default: prompt]
    #[arg(long, value_name = "FILE")]
    pub password_file: Option<PathBuf>,
    /// Pin the certificate that a BMC presents without comparing its fingerprint
    #[arg(short, long)]
    pub yes: bool,
}

/// Subcommands of `muster node power`.
#[derive(Debug, Subcommand)]
pub enum PowerCommand {
    /// Show the power state that each BMC reports
    Status {
        /// Node names [default: all that have a BMC]
        #[arg(value_name = "NODE")]
        names: Vec<String>,
    },
    /// Power machines on
    On(OnArgs),
    /// Cut the power of machines, without a drain or a shutdown
    Off(CutArgs),
    /// Cut the power of machines, power them on again, and wait until their nodes are Ready
    Cycle(CycleArgs),
}

/// The machines that a command disrupts.
#[derive(Debug, Args)]
pub struct Targets {
    /// Node names
    #[arg(value_name = "NODE", required = true)]
    pub names: Vec<String>,
    /// Start even if the pool's maxUnavailable is reached, or the cluster is paused or unreachable
    #[arg(long)]
    pub now: bool,
    /// Return immediately; the operation continues on the servers
    #[arg(long)]
    pub no_wait: bool,
    /// Skip the confirmation prompt
    #[arg(short, long)]
    pub yes: bool,
    /// Print what would happen and what would block it, without changing anything
    #[arg(long)]
    pub dry_run: bool,
}

/// The machines whose power a command cuts.
#[derive(Debug, Args)]
pub struct CutArgs {
    /// The machines.
    #[command(flatten)]
    pub targets: Targets,
    /// Cut the power of a running control plane even if etcd needs its member, or does not answer
    #[arg(long)]
    pub allow_quorum_loss: bool,
}

/// Arguments of `muster node power on`.
#[derive(Debug, Args)]
pub struct OnArgs {
    /// Node names
    #[arg(value_name = "NODE", required = true)]
    pub names: Vec<String>,
    /// Boot from the network once
    #[arg(long)]
    pub network_boot: bool,
    /// Return immediately; the operation continues on the servers
    #[arg(long)]
    pub no_wait: bool,
}

/// Arguments of `muster node power cycle`.
#[derive(Debug, Args)]
pub struct CycleArgs {
    /// The machines.
    #[command(flatten)]
    pub cut: CutArgs,
    /// Boot from the network once
    #[arg(long)]
    pub network_boot: bool,
}

/// Arguments of `muster node provision`.
#[derive(Debug, Args)]
pub struct ProvisionArgs {
    /// Names of rows of the cluster file
    #[arg(value_name = "NODE", required_unless_present_any = ["all", "pool"])]
    pub names: Vec<String>,
    /// Select all rows that have a BMC and no node
    #[arg(long, conflicts_with_all = ["names", "pool"])]
    pub all: bool,
    /// Select such rows of this pool
    #[arg(long, conflicts_with = "names")]
    pub pool: Option<String>,
    /// Maximum number of machines that boot at once
    #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u32).range(1..))]
    pub batch_size: u32,
    /// Approve the only machine that claims a row within 15 minutes of its power-on
    ///
    /// Any host that reaches the servers can claim a row, and a control plane receives the cluster's keys.
    #[arg(long)]
    pub trust_boot_network: bool,
    /// Return immediately; the operation continues on the servers
    #[arg(long)]
    pub no_wait: bool,
    /// Skip the confirmation prompt
    #[arg(short, long)]
    pub yes: bool,
    /// Print what would happen and what would block it, without changing anything
    #[arg(long)]
    pub dry_run: bool,
}

/// Arguments of `muster node reinstall`.
#[derive(Debug, Args)]
pub struct ReinstallArgs {
    /// The machines.
    #[command(flatten)]
    pub targets: Targets,
    /// Approve the only machine that claims a node within 15 minutes of its power-on
    ///
    /// Any host that reaches the servers can claim it, and a control plane receives the cluster's keys.
    #[arg(long)]
    pub trust_boot_network: bool,
    /// The options of the drain.
    #[command(flatten)]
    pub drain: crate::maintenance::args::DrainOptionArgs,
}

/// Arguments of `muster node fence`.
#[derive(Debug, Args)]
pub struct FenceArgs {
    /// The machines.
    #[command(flatten)]
    pub cut: CutArgs,
    /// Confirm that each machine is powered off, instead of using its BMC
    #[arg(long)]
    pub powered_off: bool,
}

/// Arguments of `muster node unfence`.
#[derive(Debug, Args)]
pub struct UnfenceArgs {
    /// Node names
    #[arg(value_name = "NODE", required = true)]
    pub names: Vec<String>,
    /// Do not wait for volumes to detach, as when the cluster's API is down
    #[arg(long)]
    pub now: bool,
    /// Return immediately; the operation continues on the servers
    #[arg(long)]
    pub no_wait: bool,
}
