//! Commands that mostly run without a server: serve, demo, storage, pin, snippet, completion,
//! manual, version, help.

use std::path::PathBuf;

use clap::{Args, Subcommand, ValueEnum};
use clap_complete::Shell;

use super::BackupKeyArgs;

/// A server.
#[derive(Debug, Clone, Args)]
pub struct ServeArgs {
    /// Settings of the server [default: /etc/muster/server.toml, if it is there]
    // The same id as the global `--config`, which it takes the place of here.
    #[arg(long, value_name = "FILE")]
    pub config: Option<PathBuf>,
    /// Print the settings in force, every default included, and end
    #[arg(long)]
    pub print_config: bool,
}

/// Machines that are not there.
#[derive(Debug, Clone, Args)]
pub struct RehearseArgs {
    /// Machines
    #[arg(long, default_value_t = 11, value_parser = clap::value_parser!(u32).range(1..=20_000), value_name = "N")]
    pub nodes: u32,
    /// Control planes among them, unless there are fewer machines
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u32).range(1..=9), value_name = "N")]
    pub control_planes: u32,
    /// Servers, which are started for it and listen on loopback
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u32).range(1..=7), value_name = "N")]
    pub servers: u32,
    /// What goes wrong half-way [default: leader-killed, if others can take over]
    #[arg(long)]
    pub fault: Option<Fault>,
    /// Then upgrade Kubernetes on all of them. The fault comes half-way through that; a job fails
    /// too, and a Pod's budget holds a machine
    #[arg(long)]
    pub upgrade: bool,
    /// Start no servers: run the demo on the context's fleet, in a cluster of its own that is
    /// deleted at the end
    #[arg(long, conflicts_with_all = ["servers", "keep"])]
    pub on_fleet: bool,
    /// Keep its directory, and go on until interrupted, also without a terminal
    #[arg(long)]
    pub keep: bool,
    /// The global `--timeout`. A rehearsal applies it itself, because it has servers to stop.
    #[arg(skip)]
    pub timeout: Option<std::time::Duration>,
}

/// What goes wrong in a rehearsal when half of the machines have begun to join.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Fault {
    /// Nothing
    None,
    /// The server that leads ends without a last word, and stays away
    LeaderKilled,
    /// The server that leads stands still until another one leads
    LeaderFrozen,
    /// The agents of all machines end and start again
    MachinesRestart,
}

/// What can be done to the disk of a server that does not run.
#[derive(Debug, Clone, Subcommand)]
pub enum StorageCommand {
    /// A backup by a server that does not run, when a majority is lost for good and `muster backup`
    /// finds no leader
    Backup(StoppedBackupArgs),
    /// Make this server the only one of its fleet, when a majority is lost for good
    LeadAlone(LeadAloneArgs),
}

/// A server that does not run.
#[derive(Debug, Clone, Args)]
pub struct StoppedArgs {
    /// Settings of the server [default: /etc/muster/server.toml, if it is there]
    // As for `serve`.
    #[arg(long, value_name = "FILE")]
    pub config: Option<PathBuf>,
    /// Its data directory, instead of the one that the settings name
    #[arg(long, value_name = "DIR")]
    pub data_dir: Option<PathBuf>,
}

/// A backup to make without a leader.
#[derive(Debug, Clone, Args)]
pub struct StoppedBackupArgs {
    /// File to make; one that is there is never overwritten
    #[arg(value_name = "FILE")]
    pub file: PathBuf,
    /// What will open it.
    #[command(flatten)]
    pub key: BackupKeyArgs,
    /// Whose state it is.
    #[command(flatten)]
    pub server: StoppedArgs,
}

/// The survivor.
#[derive(Debug, Clone, Args)]
pub struct LeadAloneArgs {
    /// The server that survived, by its settings file.
    #[command(flatten)]
    pub server: StoppedArgs,
    /// Do it; without this the command only says what it would do
    #[arg(long)]
    pub yes: bool,
}

/// Pins of certificates.
#[derive(Debug, Args)]
pub struct PinArgs {
    /// PEM file with one or more certificates; - for standard input
    #[arg(value_name = "FILE.crt")]
    pub file: PathBuf,
}

/// The kinds of configuration that `muster snippet` prints.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum SnippetKind {
    /// One shell line that installs the agent on a machine that already runs Linux
    Shell,
    /// Parameters for the kernel command line, of an image that has the agent
    KernelArgs,
    /// Lines for an iPXE script
    Ipxe,
    /// Lines for a menu entry of GRUB that boots over the network
    Grub,
    /// A cloud-config: NoCloud, the user data of MAAS and of Metal3
    CloudInit,
    /// A configuration for Ignition
    Ignition,
    /// Commands that build an initramfs with the agent in it
    Dracut,
    /// Options of QEMU that tell a virtual machine by its firmware
    Credentials,
    /// Tasks for a playbook
    Ansible,
    /// A profile of matchbox
    Matchbox,
    /// What a Hardware of Tinkerbell gets
    Tinkerbell,
    /// A provisioning snippet of Foreman
    Foreman,
    /// Values for whatever boots machines in Terraform
    Terraform,
}

/// Lines to paste.
#[derive(Debug, Args)]
pub struct SnippetArgs {
    /// What to print
    #[arg(value_enum)]
    pub kind: SnippetKind,
    /// File with an enrolment token to put in; - for standard input. Without one, machines wait for
    /// approval
    #[arg(long, value_name = "FILE")]
    pub token_file: Option<PathBuf>,
    /// Refused: an argument can be read by everyone on this machine
    #[arg(long, hide = true, value_name = "TOKEN")]
    pub token: Option<String>,
    /// Role that the machine asks for; it grants nothing
    #[arg(long, value_parser = ["worker", "control-plane"])]
    pub role: Option<String>,
}

/// The fleet in a terminal or a browser.
#[derive(Debug, Args)]
pub struct DashboardArgs {
    /// As pages for a browser on this machine
    #[arg(long)]
    pub web: bool,
    /// Port of the pages on 127.0.0.1; 0 takes a free one
    #[arg(long, default_value_t = 0, requires = "web")]
    pub port: u16,
    /// Print a link that opens them on another device, a telephone for instance: once, within ten
    /// minutes, from a server that has [dashboard] in its settings
    #[arg(long, conflicts_with_all = ["web", "port"])]
    pub link: bool,
}

/// A completion script.
#[derive(Debug, Args)]
pub struct CompletionArgs {
    /// bash, zsh or fish
    #[arg(value_parser = shell)]
    pub shell: Shell,
    /// For the script: print the names that can end this command line
    #[arg(long, hide = true, value_name = "LINE")]
    pub names: Option<String>,
}

fn shell(text: &str) -> Result<Shell, String> {
    match text {
        "bash" => Ok(Shell::Bash),
        "zsh" => Ok(Shell::Zsh),
        "fish" => Ok(Shell::Fish),
        _ => Err("one of bash, zsh, fish".to_owned()),
    }
}

/// Manual pages.
#[derive(Debug, Args)]
pub struct ManualArgs {
    /// Folder to write them to, one page for each command
    #[arg(value_name = "DIR")]
    pub folder: PathBuf,
}

/// Versions.
#[derive(Debug, Args)]
pub struct VersionArgs {
    /// Only this program's; call no server
    #[arg(long)]
    pub client: bool,
}

/// Help.
#[derive(Debug, Args)]
pub struct HelpArgs {
    /// A command, options, or exit-codes
    #[arg(value_name = "COMMAND")]
    pub topic: Vec<String>,
}
