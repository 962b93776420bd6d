//! The operator's command line: a client of `muster.admin.v1`, and the program that starts the
//! server itself.
//!
//! In reading order: [`args`] is what can be typed; [`run`] picks the command; `command` holds one
//! file per command; `client` and [`context`] reach a server; `console` and `show` decide how
//! answers look; [`exit`] says how it ended. Data goes to standard output, words to standard error.
//! There is no state here and no decision about a cluster.

pub mod args;
pub mod client;
pub mod cluster_file;
mod command;
mod console;
pub mod context;
pub mod dashboard;
pub mod doctor;
mod environment;
pub mod exit;
pub mod inventory;
pub mod muster_token;
mod new_file;
mod show;
mod support;
pub mod time_limit;
mod verdict;

use std::future::Future;
use std::io::Write as _;
use std::pin::Pin;
use std::process::ExitCode;
use std::time::Duration;

use muster_secrets::backup::{Archive, Contents};
use muster_trust::sealing::SealingPublicKey;
use tokio::runtime::Builder;

use crate::args::{
    Cli, Command, DoctorArgs, InitServerArgs, JoinServerArgs, RehearseArgs, RestoreArgs, ServeArgs, ServerCommand,
    StoppedArgs, StorageCommand,
};
use crate::console::Console;
use crate::context::Context;
use crate::doctor::host::HostLook;
use crate::environment::Environment;
use crate::exit::{Exit, Failure};

/// The backup of a stopped server, and the files of the snapshots of etcd that belong to it.
pub type StoppedBackup = (Archive, Vec<std::path::PathBuf>);

/// What a runner returns; its error may be a [`Failure`], whose exit code is then kept.
pub type Task<T = ()> = Pin<Box<dyn Future<Output = anyhow::Result<T>>>>;

/// The commands that are not API clients. `main` supplies them, so that this crate does not depend
/// on the server's crates.
#[derive(Debug, Clone, Copy)]
pub struct Runners {
    /// Runs a server until it is told to end.
    pub serve: fn(ServeArgs) -> Task,
    /// Brings rehearsed machines to Ready, on the fleet of a context if there is one.
    pub rehearse: fn(RehearseArgs, Option<Context>) -> Task,
    /// Initialises and starts the packaged service.
    pub init: fn(&InitServerArgs) -> Result<(), Failure>,
    /// Asks a fleet to take this host in as a server.
    pub join: fn(JoinServerArgs) -> Task,
    /// Works on the disk of a server that does not run.
    pub storage: fn(StorageCommand) -> Task,
    /// Encrypts all data of a stopped server to an operator's key, and names the files of the
    /// snapshots of etcd that belong to it.
    pub backup: fn(StoppedArgs, SealingPublicKey) -> Task<StoppedBackup>,
    /// Inspects this host as a server's host. The flag says whether a context file exists.
    pub look: fn(&DoctorArgs, bool) -> HostLook,
    /// Fills the data directory of a stopped server from a decrypted backup.
    pub restore: fn(RestoreArgs, Contents) -> Task,
    /// The command line of `muster-agent`, for its manual pages.
    pub agent: fn() -> clap::Command,
}

/// Runs one command line to its end.
pub fn run(cli: Cli, runners: Runners) -> ExitCode {
    let environment = Environment::of_process();
    let mut console = Console::of_process(&cli.globals, &environment);
    let limit = cli.globals.timeout;
    if let Some(limit) = limit.filter(|_| !matches!(cli.command, Command::Rehearse(_))) {
        time_limit::end_process_after(limit);
    }
    let outcome = match cli.command {
        Command::Serve(args) => {
            // This thread serves the log and the peers. The server starts more threads for the
            // rest.
            done(block_on(Builder::new_multi_thread().worker_threads(1), (runners.serve)(args)))
        }
        Command::Rehearse(args) => {
            let args = RehearseArgs { timeout: limit, ..args };
            let fleet = args.on_fleet.then(|| context::choose(&cli.globals, &environment)).transpose();
            // An agent blocks its thread while it writes files, and here thousands of agents share
            // the threads.
            let mut threads = Builder::new_multi_thread();
            fleet.and_then(|fleet| done(block_on(threads.worker_threads(64), (runners.rehearse)(args, fleet))))
        }
        Command::Server(ServerCommand::Init(args)) => done((runners.init)(&args)),
        Command::Server(ServerCommand::Join(args)) => done(block_on_all_cores((runners.join)(args))),
        Command::Storage(StorageCommand::Backup(args)) => command::backup::of_stopped(&args, &mut console, |public| {
            block_on_all_cores((runners.backup)(args.server.clone(), public))
        }),
        Command::Storage(command) => done(block_on_all_cores((runners.storage)(command))),
        Command::Restore(args) => command::backup::contents(&args, &mut console)
            .and_then(|contents| done(block_on_all_cores((runners.restore)(args, contents)))),
        Command::Doctor(args) => {
            let look = (runners.look)(&args, context::is_there(&cli.globals, &environment));
            block_on_client(limit, doctor::run(&look, &cli.globals, &environment, &mut console))
        }
        Command::Support(args) => {
            let look = (runners.look)(&args.host, context::is_there(&cli.globals, &environment));
            block_on_client(limit, support::run(&args, &look, &cli.globals, &environment, &mut console))
        }
        Command::Manual(args) => command::manual(&args, (runners.agent)()),
        command => block_on_client(limit, command::run(command, &cli.globals, &environment, &mut console)),
    };
    let exit = match outcome {
        Ok(exit) => exit,
        Err(failure) => {
            console.failure(&failure);
            failure.exit
        }
    };
    // If the pipe was closed, there is nobody left to report the error to.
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

/// Runs a client's command on this thread, and its connections on another one. A question or a full
/// pipe blocks this thread, and a server closes a connection that does not answer its pings.
fn block_on_client(
    limit: Option<Duration>,
    task: impl Future<Output = Result<Exit, Failure>>,
) -> Result<Exit, Failure> {
    let runtime = Builder::new_multi_thread().worker_threads(1).enable_all().build();
    let runtime = runtime.map_err(|error| Failure::new(Exit::Failed, format!("cannot start: {error}")))?;
    let outcome = runtime.block_on(time_limit::within(limit, Box::pin(task)));
    // Do not wait for a name server that is still being asked.
    runtime.shutdown_background();
    outcome
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn connections_are_served_while_a_command_waits_for_an_answer() {
        let outcome = block_on_client(None, async {
            let (served, heard) = std::sync::mpsc::channel();
            tokio::spawn(async move { served.send(()) });
            // Blocks the thread, as a question does.
            heard.recv_timeout(Duration::from_secs(60)).unwrap();
            Ok(Exit::Done)
        });
        assert_eq!(outcome, Ok(Exit::Done));
    }
}
