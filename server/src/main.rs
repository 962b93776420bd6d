//! Entry point of the `muster` binary.

use std::io::Write as _;
use std::process::ExitCode;

use clap::CommandFactory as _;
use muster_cli::{Runners, args, exit::Exit};
use muster_server::offline::Contents;
use muster_server::server_join;
use muster_server::{app, demo, foreground, host, offline};

/// The global allocator. The C library's allocator used 10% of a server's CPU time.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    app::install_crypto_provider();
    let runners = Runners {
        serve: |args| Box::pin(foreground::run(args)),
        demo: |args, fleet| Box::pin(demo::run(args, fleet)),
        dashboard: |args, globals, environment, console| {
            Box::pin(muster_dashboard::run(args, globals, environment, console))
        },
        init: |args, backup| host::init::run(args, backup.map(|it| it.decode(Contents::parse)).transpose()?),
        join: |args| Box::pin(server_join::run(args)),
        storage: |command| Box::pin(offline::storage(command)),
        backup: |args, recipient| Box::pin(offline::backup(args, recipient)),
        inspect_host: host::inspect,
        restore: |args, backup| {
            Box::pin(async move { Box::pin(offline::restore(args, backup.decode(Contents::parse)?)).await })
        },
        count_backup: |backup| Contents::parse(backup).map(|contents| contents.counts()),
        agent: muster_agent::cli::Cli::command,
    };
    let changed = muster_common::text::suspicious_character_hint(std::env::args_os());
    let code = match args::parse(std::env::args_os()) {
        Ok(cli) => muster_cli::run(cli, runners),
        Err(error) if error.use_stderr() && changed.is_some() => Exit::Usage.into(),
        Err(error) => error.exit(),
    };
    if let Some(message) = changed.filter(|_| code != ExitCode::SUCCESS) {
        let _ignored = writeln!(std::io::stderr(), "muster: {message}");
    }
    code
}
