//! Arguments of commands that mostly run without a server: demo, fleet storage, completion, version
//! and help.

use std::path::PathBuf;

use clap::{Args, Subcommand, ValueEnum};
use clap_complete::Shell;

use crate::backup::args::{StoppedArgs, StoppedBackupArgs};

/// Arguments of `muster demo`.
#[derive(Debug, Clone, Args)]
pub struct DemoArgs {
    /// Number of simulated machines
    #[arg(long, default_value_t = 11, value_parser = clap::value_parser!(u32).range(1..=20_000), value_name = "N")]
    pub nodes: u32,
    /// Number of control-plane nodes, capped at the number of machines
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u32).range(1..=9), value_name = "N")]
    pub control_planes: u32,
    /// Number of servers to start on the loopback interface
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u32).range(1..=7), value_name = "N")]
    pub servers: u32,
    /// Fault to inject once half of the machines have started to join [default: leader-killed, if
    /// failover is possible]
    #[arg(long)]
    pub fault: Option<Fault>,
    /// Also upgrade Kubernetes on all machines
    ///
    /// With this flag, --fault takes effect halfway through the upgrade. The demo also makes one
    /// upgrade job fail, and delays one machine with a PodDisruptionBudget.
    #[arg(long)]
    pub upgrade: bool,
    /// Run the demo on the current context's fleet instead of starting local servers
    ///
    /// The demo creates a separate cluster and deletes it at the end.
    #[arg(long, conflicts_with_all = ["servers", "keep"])]
    pub on_fleet: bool,
    /// Keep the demo directory and run until interrupted, even without a terminal
    #[arg(long)]
    pub keep: bool,
    /// The value of the global `--timeout`. The demo enforces this limit itself, so that it can
    /// stop its servers before it exits.
    #[arg(skip)]
    pub timeout: Option<std::time::Duration>,
}

/// A fault that the demo injects once half of the machines have started to join.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Fault {
    /// Inject no fault
    None,
    /// Kill the leader abruptly and do not restart it
    LeaderKilled,
    /// Freeze the leader until a new leader is elected
    LeaderFrozen,
    /// Restart the agents on all machines
    MachinesRestart,
}

/// Subcommands of `muster fleet storage`, which operate on a stopped server's data directory.
#[derive(Debug, Clone, Subcommand)]
pub enum StorageCommand {
    /// Back up a stopped server after permanent loss of quorum
    ///
    /// Use this when `muster fleet backup` fails because there is no leader.
    Backup(StoppedBackupArgs),
    /// Make this server the fleet's only member after permanent loss of quorum
    ForceNewCluster(ForceNewClusterArgs),
}

/// Arguments of `muster fleet storage force-new-cluster`.
#[derive(Debug, Clone, Args)]
pub struct ForceNewClusterArgs {
    /// The stopped server that becomes the fleet's only member.
    #[command(flatten)]
    pub server: StoppedArgs,
    /// Apply the change; without this flag the command is a dry run
    #[arg(long)]
    pub yes: bool,
}

/// Arguments of `muster completion`.
#[derive(Debug, Args)]
pub struct CompletionArgs {
    /// Shell to print the completion script for: bash, zsh or fish
    #[arg(value_parser = shell)]
    pub shell: Shell,
    /// Print the node and cluster names that complete this command line (used by the completion
    /// script)
    #[arg(long, hide = true, value_name = "LINE")]
    pub names: Option<String>,
}

fn shell(text: &str) -> Result<Shell, String> {
    match text {
        "bash" => Ok(Shell::Bash),
        "zsh" => Ok(Shell::Zsh),
        "fish" => Ok(Shell::Fish),
        _ => Err("expected one of bash, zsh, fish".to_owned()),
    }
}

/// Arguments of `muster version`.
#[derive(Debug, Args)]
pub struct VersionArgs {
    /// Print only the client version, without contacting a server
    #[arg(long)]
    pub client: bool,
}

/// Arguments of `muster help`.
#[derive(Debug, Args)]
pub struct HelpArgs {
    /// Command name, `options` or `exit-codes`
    #[arg(value_name = "COMMAND")]
    pub topic: Vec<String>,
    /// Write the man pages of muster and muster-agent to this directory, one per command
    #[arg(long, value_name = "DIR", conflicts_with = "topic")]
    pub man_pages: Option<PathBuf>,
}
