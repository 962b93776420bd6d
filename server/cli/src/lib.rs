//! The `muster` command-line interface: a client of the `muster.admin.v1` gRPC API, and the entry
//! point for running a server.
//!
//! [`args`] defines the command line, and [`run`] dispatches a parsed command. API commands live in
//! `command`, one file each. They select a fleet through [`context`] and call it through a
//! [`client::Session`], which fails over between servers. Commands that need server code, such as
//! `server run`, are supplied by the binary as [`Runners`], so this crate does not depend on the
//! server's crates.
//!
//! `console` and `show` format the output: data goes to stdout and messages to stderr. Errors are
//! reported as a [`Failure`] with one of the exit codes in [`exit`]. [`doctor`]
//! presents the fleet's health, and [`cluster_file`] and [`inventory`] parse input files.
//!
//! The crate holds no fleet state and makes no decisions about clusters.
//!
//! # Examples
//!
//! Parse a command line:
//!
//! ```
//! use clap::Parser as _;
//! use muster_cli::args::Cli;
//!
//! let cli = Cli::try_parse_from(["muster", "status", "--context", "prod"])?;
//! assert_eq!(cli.globals.context.as_deref(), Some("prod"));
//! # Ok::<(), clap::Error>(())
//! ```

mod agent;
pub mod args;
mod artifact;
pub mod audit;
mod backup;
mod bundle;
mod ca_rotation;
pub mod certificate_renewal;
pub mod client;
pub mod cluster;
mod command;
pub mod common_args;
pub mod console;
pub mod context;
pub mod doctor;
mod download;
pub mod enrolment;
pub mod environment;
mod escape;
pub mod etcd;
pub mod etcd_backup;
pub mod exit;
mod fingerprint;
pub mod inventory;
mod job;
pub mod kubeconfig;
pub mod login;
pub mod maintenance;
pub mod muster_token;
mod new_file;
pub mod node;
pub mod operation;
mod os_image;
mod power;
mod selection;
mod server;
pub mod show;
mod snippet;
mod support;
pub mod time_limit;
pub mod token;
pub mod verdict;

use std::future::Future;
use std::io::Write as _;
use std::pin::Pin;
use std::process::ExitCode;
use std::time::Duration;

use muster_secrets::backup::{Archive, BackupError, BackupFile, Counts, Recipient};
use tokio::runtime::Builder;

use crate::args::{
    Cli, ClusterCommand, Command, DashboardArgs, DemoArgs, DoctorArgs, FleetCommand, HelpArgs, InitServerArgs,
    JoinServerArgs, RestoreArgs, ServeArgs, ServerCommand, StorageCommand,
};
pub use crate::backup::OpenedBackup;
use crate::backup::args::StoppedArgs;
use crate::common_args::{Format, Globals};
use crate::console::Console;
use crate::context::Context;
use crate::doctor::host::HostInspection;
use crate::environment::Environment;
use crate::exit::{Exit, Failure};

/// The backup of a stopped server, and the paths of the etcd snapshot files that belong to it.
pub type StoppedBackup = (Archive, Vec<std::path::PathBuf>);

/// A function that decodes and checks the state in a backup, and counts its objects.
pub type CountBackup = fn(&BackupFile) -> Result<Counts, BackupError>;

/// A function that serves the dashboard until it fails.
pub type ServeDashboard = for<'a> fn(
    &'a DashboardArgs,
    &'a Globals,
    &'a Environment,
    &'a mut Console,
) -> Pin<Box<dyn Future<Output = Result<Exit, Failure>> + 'a>>;

/// The future returned by a function in [`Runners`]. If it fails with a [`Failure`], the process
/// exits with that failure's code.
pub type Task<T = ()> = Pin<Box<dyn Future<Output = anyhow::Result<T>>>>;

/// Implementations of the commands that do not just call the admin API, such as `muster server run`.
/// `main` supplies them, so that this crate does not depend on the server's crates.
#[derive(Debug, Clone, Copy)]
pub struct Runners {
    /// Runs a server until it is shut down.
    pub serve: fn(ServeArgs) -> Task,
    /// Runs `muster demo`, which joins simulated machines to a cluster. If a context is given, the
    /// demo uses that context's fleet.
    pub demo: fn(DemoArgs, Option<Context>) -> Task,
    /// Runs `muster dashboard`, which serves the web pages on loopback.
    pub dashboard: ServeDashboard,
    /// Runs `muster server init`, which initialises and starts the `muster.service` systemd unit,
    /// from a decrypted backup if one is given.
    pub init: fn(&InitServerArgs, Option<OpenedBackup>) -> Result<(), Failure>,
    /// Requests that this host join a fleet as a server.
    pub join: fn(JoinServerArgs) -> Task,
    /// Runs an offline command on the data directory of a stopped server.
    pub storage: fn(StorageCommand) -> Task,
    /// Creates a backup of a stopped server, encrypted with the given recipient's public key, and
    /// lists the etcd snapshot files that belong to the backup.
    pub backup: fn(StoppedArgs, Recipient) -> Task<StoppedBackup>,
    /// Inspects this host for `muster doctor`. The `bool` argument is whether a client
    /// configuration file exists.
    pub inspect_host: fn(&DoctorArgs, bool) -> HostInspection,
    /// Restores the data directory of a stopped server from a decrypted backup.
    pub restore: fn(RestoreArgs, OpenedBackup) -> Task,
    /// Decodes a backup for `muster fleet backup verify`.
    pub count_backup: CountBackup,
    /// Returns the command-line definition of `muster-agent`, for generating its manual pages.
    pub agent: fn() -> clap::Command,
}

/// Runs a parsed command line and returns its exit code.
pub fn run(cli: Cli, runners: Runners) -> ExitCode {
    let environment = Environment::from_process();
    let mut console = Console::from_stdio(&cli.globals, &environment);
    let limit = cli.globals.timeout;
    if let Some(limit) = limit.filter(|_| !matches!(cli.command, Command::Demo(_))) {
        time_limit::end_process_after(limit);
    }
    let is_diff = matches!(cli.command, Command::Cluster(ClusterCommand::Diff(_)));
    let outcome = match cli.command {
        Command::Server(ServerCommand::Run(args)) => {
            // This thread serves the Raft log and the peers. The server starts more threads for
            // everything else.
            done(block_on(Builder::new_multi_thread().worker_threads(1), (runners.serve)(args)))
        }
        Command::Demo(args) => {
            let args = DemoArgs { timeout: limit, ..args };
            let fleet = args.on_fleet.then(|| context::choose(&cli.globals, &environment)).transpose();
            // An agent blocks its thread while it writes files, and here thousands of agents share
            // the threads.
            let mut threads = Builder::new_multi_thread();
            fleet.and_then(|fleet| done(block_on(threads.worker_threads(64), (runners.demo)(args, fleet))))
        }
        Command::Server(ServerCommand::Init(args)) => server::backup_for_init(&args, &environment, &mut console)
            .and_then(|backup| done((runners.init)(&args, backup))),
        Command::Server(ServerCommand::Join(args)) => {
            done(block_on_all_cores((runners.join)(JoinServerArgs { json: console.format == Format::Json, ..args })))
        }
        Command::Fleet(FleetCommand::Storage(StorageCommand::Backup(args))) => {
            backup::back_up_stopped_server(&args, &mut console, |recipient| {
                block_on_all_cores((runners.backup)(args.server.clone(), recipient))
            })
        }
        Command::Fleet(FleetCommand::Storage(command)) => done(block_on_all_cores((runners.storage)(command))),
        Command::Fleet(FleetCommand::Restore(args)) => {
            backup::for_restore(&args.source, &args.open, &environment, &mut console)
                .and_then(|backup| done(block_on_all_cores((runners.restore)(args, backup))))
        }
        Command::Doctor(args) => {
            let inspection = (runners.inspect_host)(&args, context::config_exists(&cli.globals, &environment));
            block_on_client(limit, doctor::run(&inspection, &cli.globals, &environment, &mut console))
        }
        Command::Fleet(FleetCommand::Support(args)) => {
            let inspection = (runners.inspect_host)(&args.host, context::config_exists(&cli.globals, &environment));
            block_on_client(limit, support::run(&args, &inspection, &cli.globals, &environment, &mut console))
        }
        Command::Dashboard(args) if !args.link => {
            block_on_client(limit, (runners.dashboard)(&args, &cli.globals, &environment, &mut console))
        }
        Command::Help(HelpArgs { man_pages: Some(directory), .. }) => command::manual(&directory, (runners.agent)()),
        command => block_on_client(
            limit,
            command::run(command, runners.count_backup, &cli.globals, &environment, &mut console),
        ),
    };
    report(outcome, is_diff, &mut console)
}

/// Prints a command's failure, and returns its exit code.
fn report(outcome: Result<Exit, Failure>, is_diff: bool, console: &mut Console) -> ExitCode {
    let exit = match outcome {
        Ok(exit) => exit,
        Err(mut failure) => {
            // As in `kubectl diff`, 1 means that there are differences.
            if is_diff && failure.exit == Exit::Failed {
                failure.exit = Exit::Invalid;
            }
            console.failure(&failure);
            failure.exit
        }
    };
    // If the pipe was closed, the error cannot be reported anyway.
    let _ = std::io::stdout().flush();
    exit.into()
}

fn done(outcome: Result<(), Failure>) -> Result<Exit, Failure> {
    outcome.map(|()| Exit::Done)
}

fn block_on_all_cores<T>(task: Task<T>) -> Result<T, Failure> {
    block_on(&mut Builder::new_multi_thread(), task)
}

fn block_on<T>(threads: &mut Builder, task: Task<T>) -> Result<T, Failure> {
    match threads.enable_all().build().map_err(anyhow::Error::from).and_then(|runtime| runtime.block_on(task)) {
        Ok(done) => Ok(done),
        Err(error) => Err(match error.downcast::<Failure>() {
            Ok(failure) => failure,
            Err(error) => Failure::new(Exit::Failed, format!("{error:#}")),
        }),
    }
}

/// Runs a client command on this thread, and drives its connections on a worker thread. This keeps
/// the connections alive while the command is blocked, for example at a prompt.
fn block_on_client<T>(limit: Option<Duration>, task: impl Future<Output = Result<T, Failure>>) -> Result<T, Failure> {
    let runtime = Builder::new_multi_thread().worker_threads(1).enable_all().build();
    let runtime = runtime.map_err(|error| Failure::new(Exit::Failed, format!("cannot start threads: {error}")))?;
    let outcome = runtime.block_on(time_limit::with_timeout(limit, Box::pin(task)));
    // Do not wait for DNS lookups that are still in progress.
    runtime.shutdown_background();
    outcome
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn connections_stay_responsive_while_the_command_blocks_on_a_prompt() {
        let outcome = block_on_client(None, async {
            let (served, heard) = std::sync::mpsc::channel();
            tokio::spawn(async move { served.send(()) });
            // Block the thread, as a prompt does.
            heard.recv_timeout(Duration::from_secs(60)).unwrap();
            Ok(Exit::Done)
        });
        assert_eq!(outcome, Ok(Exit::Done));
    }
}
