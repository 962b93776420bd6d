//! `muster`: parse, run, exit.

use std::process::ExitCode;

use clap::{CommandFactory as _, FromArgMatches as _};
use muster_cli::{Runners, args};
use muster_server::{app, foreground, host, joining, offline, rehearse};

/// The C library's allocator took a tenth of a server's processor time.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    app::install_crypto_provider();
    let runners = Runners {
        serve: |args| Box::pin(foreground::run(args)),
        rehearse: |args, fleet| Box::pin(rehearse::run(args, fleet)),
        join: |args| Box::pin(joining::run(args)),
        storage: |command| Box::pin(offline::storage(command)),
        backup: |args, public| Box::pin(offline::backup(args, public)),
        look: host::look,
        restore: |args, contents| Box::pin(offline::restore(args, contents)),
        agent: muster_agent::cli::Cli::command,
    };
    let cli = args::Cli::from_arg_matches(&args::definition().get_matches());
    muster_cli::run(cli.unwrap_or_else(|error| error.exit()), runners)
}
