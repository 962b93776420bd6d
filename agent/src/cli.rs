//! The `muster-agent` command line. Settings are resolved in [`sources`].

mod commands;
mod console;
mod environment;
pub mod firmware;
pub(crate) mod install;
mod root;
#[cfg(feature = "simulator")]
mod simulation;
mod sources;
mod trial;

use std::io::{IsTerminal, Write};
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use clap::{Args, CommandFactory, Parser, Subcommand, ValueEnum};
use tracing::Level;
use tracing_subscriber::filter::Targets;
use tracing_subscriber::layer::SubscriberExt as _;
use tracing_subscriber::util::SubscriberInitExt as _;

use crate::session::error::Error;
use crate::settings::Build;

pub use sources::{SettingsError, SettingsSources};

/// Join this machine to a Kubernetes cluster managed by Muster
#[derive(Debug, Parser)]
#[command(name = "muster-agent", version, propagate_version = true, after_help = EXIT_CODES)]
pub struct Cli {
    #[command(subcommand)]
    command: Command,
    /// Increase verbosity: -v shows kubeadm's output, -vv shows all debug logs
    #[arg(short, action = clap::ArgAction::Count, global = true)]
    verbose: u8,
    /// Format of the logs on standard error
    #[arg(long, value_enum, default_value = "text", global = true, env = "MUSTER_AGENT_LOG_FORMAT")]
    log_format: LogFormat,
}

const EXIT_CODES: &str = "Exit codes: 0 success (for a join: recorded by the server), 1 failure, 2 usage error, 3 failed check or \
     invalid input, 5 no server reachable before the timeout, 8 rejected by the fleet (with --once).\n\nWithout \
     --once, the agent keeps retrying after errors that an administrator can fix. It keeps running when the \
     terminal closes. After a reboot, muster-agent.service resumes the work if it is enabled.";

#[derive(Debug, Clone, Copy, ValueEnum)]
enum LogFormat {
    /// Human-readable text
    Text,
    /// One JSON object per line
    Json,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum OutputFormat {
    /// Human-readable text
    Text,
    /// Machine-readable JSON
    Json,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
enum VirtualIpHook {
    /// Exit with 0 if this control plane may hold the virtual IP
    Check,
    /// Wait up to 1 minute after a boot for a server to confirm that this control plane is current
    Wait,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Join the cluster, then stay connected to run maintenance jobs
    Run(Box<RunArgs>),
    /// Print this machine's hardware identifiers and addresses, and any ignored placeholder values
    Identify {
        #[command(flatten)]
        place: DirectoryArgs,
        #[arg(short, value_enum, default_value = "text")]
        output: OutputFormat,
    },
    /// Check that this machine meets kubeadm's requirements, without changing it
    Preflight {
        #[command(flatten)]
        place: DirectoryArgs,
        #[arg(short, value_enum, default_value = "text")]
        output: OutputFormat,
    },
    /// Show the pending steps and the kubeadm configuration, with secrets redacted
    ///
    /// Changes nothing. An agent that is running on this machine is briefly disconnected from its
    /// server.
    Plan(Box<RunArgs>),
    /// Install the agent as a systemd service, on this machine or in a mounted image
    Install(InstallArgs),
    /// Display this machine's identity, key fingerprint and join status
    Console {
        #[command(flatten)]
        place: DirectoryArgs,
    },
    /// Exit with 0 if a server address is configured (for systemd units)
    ///
    /// Checks the kernel command line, systemd credentials, the firmware and the settings file.
    #[command(hide = true)]
    Configured {
        #[command(flatten)]
        place: DirectoryArgs,
    },
    /// Remove this machine's etcd member, run `kubeadm reset`, and delete agent state
    ///
    /// The agent's state consists of its keys and its job history.
    Reset {
        #[command(flatten)]
        place: DirectoryArgs,
        /// Skip the confirmation prompt
        #[arg(long)]
        yes: bool,
        /// Reset even if the etcd member cannot be removed
        ///
        /// The cluster can lose its etcd quorum. etcd's data is moved to
        /// /var/lib/muster-etcd-backup. The file audit.log in that directory records who forced the
        /// reset.
        #[arg(long)]
        force: bool,
    },
    /// Run a hook of muster-virtual-ip.service
    #[command(hide = true)]
    VirtualIp {
        #[arg(value_enum)]
        hook: VirtualIpHook,
    },
    /// Run many simulated machines in one process, for benchmarks
    ///
    /// Each line of standard input starts a machine, and holds its options for `run --simulate`,
    /// separated by spaces. Exits when the input ends or an agent stops.
    #[cfg(feature = "simulator")]
    #[command(hide = true)]
    Simulate,
    /// Print a shell completion script
    Completion {
        /// Shell to generate the script for
        shell: clap_complete::Shell,
    },
    /// Print the version
    Version,
}

/// Directories that the agent uses on this machine.
#[derive(Debug, Clone, Args)]
struct DirectoryArgs {
    /// Directory for the agent's keys and job history
    #[arg(long, default_value = "/var/lib/muster-agent", env = "MUSTER_AGENT_STATE_DIR")]
    state_dir: PathBuf,
    /// Mount point of the machine's root file system
    #[arg(long, default_value = "/", env = "MUSTER_AGENT_ROOT")]
    root: PathBuf,
    /// Directory with the SMBIOS (DMI) fields
    #[arg(long, default_value = "/sys/class/dmi/id", env = "MUSTER_AGENT_DMI_DIR")]
    dmi_dir: PathBuf,
}

/// Options for enrolling this machine: how to reach a server, and which role, node name and labels
/// to request.
// These flags take precedence. `sources` then checks the environment, the kernel command line,
// systemd credentials and the settings file, in that order.
#[derive(Debug, Clone, Default, Args)]
struct EnrolmentArgs {
    /// Address of a server's enrolment listener (repeatable, or comma-separated)
    #[arg(long, value_delimiter = ',')]
    server: Vec<String>,
    /// SHA-256 pin of the fleet's root CA key, as printed by `muster cluster ca-pin`: sha256:<hex>
    #[arg(long)]
    ca_hash: Option<String>,
    /// Requested role: auto, worker or control-plane (the server decides)
    #[arg(long)]
    role: Option<String>,
    /// Requested node name (the server decides)
    #[arg(long)]
    node: Option<String>,
    /// Labels to request for this machine: k=v,…
    #[arg(long)]
    labels: Option<String>,
    /// Do not let Muster servers connect to this machine's etcd through the agent
    ///
    /// Muster still monitors etcd, but can remove members only if a server reaches etcd directly.
    /// Can also be set with MUSTER_AGENT_NO_ETCD_TUNNEL=true, muster.no-etcd-tunnel=true on the
    /// kernel command line, or no_etcd_tunnel = true in /etc/muster/agent.toml.
    #[arg(long)]
    no_etcd_tunnel: bool,
    /// Refuse the host settings that amount to root access
    ///
    /// These are sshKeys, packages, sysctls, kernelModules, trustedCAs and network. Can also be set with
    /// MUSTER_AGENT_NO_PRIVILEGED_SETTINGS=true, muster.no-privileged-settings=true on the kernel
    /// command line, or no_privileged_settings = true in /etc/muster/agent.toml.
    #[arg(long)]
    no_privileged_settings: bool,
    /// Refuse `muster fleet agent upgrade`
    ///
    /// Can also be set with MUSTER_AGENT_NO_SELF_UPDATE=true, muster.no-self-update=true on the kernel
    /// command line, or no_self_update = true in /etc/muster/agent.toml.
    #[arg(long)]
    no_self_update: bool,
    /// File that contains the enrolment token, or `-` for standard input
    #[arg(long, value_name = "FILE")]
    token_file: Option<PathBuf>,
    /// Not supported, because every local user can read process arguments; use --token-file
    #[arg(long, hide = true, value_name = "TOKEN")]
    token: Option<String>,
}

#[derive(Debug, Clone, Args)]
struct RunArgs {
    #[command(flatten)]
    place: DirectoryArgs,
    #[command(flatten)]
    enrolment: EnrolmentArgs,
    /// Exit once the server has recorded that the node is Ready
    #[arg(long)]
    once: bool,
    /// Exit if no server is reachable for this many seconds (default: never; 600 with --once)
    #[arg(long, value_name = "SECONDS")]
    connect_timeout: Option<u64>,
    /// TPM that holds the device key: a device, a swtpm socket, or `none`
    ///
    /// The device key identifies this machine after a reboot. Diskless machines use /dev/tpmrm0 by
    /// default.
    #[arg(long, value_name = "PATH")]
    tpm: Option<String>,
    /// Simulate kubeadm instead of running it
    #[cfg_attr(feature = "simulator", arg(long, hide = true))]
    #[cfg_attr(not(feature = "simulator"), arg(skip))]
    simulate: bool,
    /// With --simulate, derive fake hardware facts from this name, so that agents can share a host
    #[cfg_attr(feature = "simulator", arg(long, hide = true, requires = "simulate", value_name = "NAME"))]
    #[cfg_attr(not(feature = "simulator"), arg(skip))]
    simulate_as: Option<String>,
    /// With --simulate, report the layout of a machine that this tool has installed
    #[cfg(feature = "simulator")]
    #[arg(long, hide = true, requires = "simulate", value_name = "TOOL")]
    simulate_layout: Option<crate::executor::simulator::Installer>,
}

/// The target system and the settings for the installed agent.
#[derive(Debug, Clone, Args)]
struct InstallArgs {
    #[command(flatten)]
    enrolment: EnrolmentArgs,
    /// Mount point of the target system's root file system
    #[arg(long, default_value = "/", value_name = "DIR")]
    root: PathBuf,
    /// Directory for the binary on the target system
    ///
    /// Default: /usr/local/bin, or /opt/bin if /usr/local/bin is read-only or noexec.
    #[arg(long, value_name = "DIR")]
    bin_dir: Option<String>,
    /// Install from an initramfs into /run, which the booted system inherits
    #[arg(long, hide = true, conflicts_with = "root")]
    next_root: bool,
}

/// Parses the command line, runs the command and returns the process exit code.
pub fn main(build: Build) -> ExitCode {
    let changed = muster_common::text::suspicious_character_hint(std::env::args_os());
    let cli = match Cli::try_parse() {
        Ok(cli) => cli,
        Err(error) => match changed.filter(|_| error.use_stderr()) {
            Some(message) => return exit_with_message(2, &message),
            None => error.exit(),
        },
    };
    set_up_log(cli.verbose, cli.log_format);
    let runtime = match tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build() {
        Ok(runtime) => runtime,
        Err(error) => return exit_with_message(1, &format!("cannot start: {error}")),
    };
    let code = runtime.block_on(Box::pin(dispatch(cli.command, build)));
    // A blocked read of standard input must not keep the process from exiting.
    runtime.shutdown_timeout(Duration::from_secs(1));
    if let Some(message) = changed.filter(|_| code != ExitCode::SUCCESS) {
        print_error(&message);
    }
    code
}

async fn dispatch(command: Command, build: Build) -> ExitCode {
    let has_variables = !environment::Environment::from_process().settings.is_empty();
    if let Some(message) = root::missing_root_error(&command, rustix::process::geteuid().is_root(), has_variables) {
        return exit_with_message(2, &message);
    }
    match command {
        Command::Run(args) => commands::run(*args, build).await,
        Command::Identify { place: dirs, output } => commands::identify(&dirs, output),
        Command::Preflight { place: dirs, output } => commands::preflight(&dirs, output).await,
        Command::Plan(args) => commands::plan(*args, build).await,
        Command::Install(args) => install::run(&args),
        Command::Console { place: dirs } => console::run(&dirs).await,
        Command::Configured { place: dirs } => commands::configured(&dirs),
        Command::Reset { place: dirs, yes, force } => commands::reset(&dirs, yes, force).await,
        Command::VirtualIp { hook } => Box::pin(commands::virtual_ip(hook)).await,
        #[cfg(feature = "simulator")]
        Command::Simulate => Box::pin(simulation::run_many()).await,
        Command::Completion { shell } => {
            let mut script = Vec::new();
            clap_complete::generate(shell, &mut Cli::command(), "muster-agent", &mut script);
            print(&String::from_utf8_lossy(&script));
            ExitCode::SUCCESS
        }
        Command::Version => {
            print(&format!("muster-agent {}\n", build.version));
            ExitCode::SUCCESS
        }
    }
}

fn set_up_log(verbose: u8, format: LogFormat) {
    let default = match verbose {
        0 => Targets::new().with_default(Level::INFO),
        1 => Targets::new().with_default(Level::INFO).with_target("muster_agent", Level::DEBUG),
        _ => Targets::new().with_default(Level::DEBUG),
    };
    // `EnvFilter` would link a regex engine, only to filter by the fields of spans.
    let filter = environment::Environment::from_process().log.and_then(|text| text.parse::<Targets>().ok());
    let registry = tracing_subscriber::registry().with(filter.unwrap_or(default));
    let log = tracing_subscriber::fmt::layer()
        .with_writer(std::io::stderr)
        .with_target(false)
        // Colour codes would make a journal or log file harder to search.
        .with_ansi(std::io::stderr().is_terminal())
        // Otherwise it would report a closed standard error on standard error, and panic.
        .log_internal_errors(false);
    // An error means that a logger is already installed.
    drop(match format {
        LogFormat::Text => registry.with(log).try_init(),
        LogFormat::Json => registry.with(log.json().flatten_event(true)).try_init(),
    });
}

/// Writes to standard output. Ignores errors, because the reader may have closed the pipe.
fn print(text: &str) {
    let _ignored = std::io::stdout().write_all(text.as_bytes());
}

/// Prints a final message to standard error and returns `code` as the exit code.
fn exit_with_message(code: u8, message: &str) -> ExitCode {
    print_error(message);
    ExitCode::from(code)
}

fn print_error(message: &str) {
    let _ignored = writeln!(std::io::stderr(), "muster-agent: {message}");
}

fn exit_with_error(error: &Error) -> ExitCode {
    exit_with_message(error.exit_code(), &error.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cli_definition_is_valid() {
        Cli::command().debug_assert();
    }

    #[test]
    fn join_command_printed_by_server_parses() {
        let line = "muster-agent run --server https://boot.prod:9443 --server 10.0.0.6:9443,10.0.0.7:9443 --ca-hash sha256:ab \
                    --token-file - --labels rack=r1 --once";
        let cli = Cli::try_parse_from(line.split_whitespace()).unwrap();
        let Command::Run(args) = cli.command else { panic!("not run") };
        assert_eq!(args.enrolment.server, ["https://boot.prod:9443", "10.0.0.6:9443", "10.0.0.7:9443"]);
        assert!(args.once && args.enrolment.token_file.is_some());
    }
}
