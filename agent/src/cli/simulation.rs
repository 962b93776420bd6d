//! Runs simulated machines, for `run --simulate` and `simulate`.

use std::process::ExitCode;

use clap::Parser as _;
use tokio::io::{AsyncBufReadExt as _, BufReader};
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

use super::sources::{SettingsSources, settings};
use super::{Cli, Command, RunArgs, exit_with_message};
use crate::executor::Executor;
use crate::executor::simulator::{Options, Simulator};
use crate::session::{
    self,
    error::{Error, Outcome},
};
use crate::settings::Settings;

/// Creates a simulated machine whose files are in the state directory.
pub(super) fn executor(args: &RunArgs) -> Executor {
    let file = |name: &str| Some(args.place.state_dir.join(format!("simulator.{name}")));
    Simulator::new(Options {
        seed: args.simulate_as.clone().unwrap_or_default(),
        faults: file("faults"),
        certificates: file("certificates"),
        versions: file("versions"),
        layout: args.simulate_layout.unwrap_or_default(),
        ..Options::default()
    })
    .into()
}

/// Runs one machine for each line of standard input.
pub(super) async fn run_many() -> ExitCode {
    let mut lines = BufReader::new(tokio::io::stdin()).lines();
    let mut agents = JoinSet::<Result<Outcome, Error>>::new();
    loop {
        let line = tokio::select! {
            line = lines.next_line() => line,
            Some(end) = agents.join_next() => return exit_with_message(1, &format!("an agent stopped: {end:?}")),
        };
        let Ok(Some(line)) = line else { return ExitCode::from(u8::from(line.is_err())) };
        let words = ["muster-agent", "run", "--simulate"].into_iter().chain(line.split_whitespace());
        let Ok(Command::Run(args)) = Cli::try_parse_from(words).map(|cli| cli.command) else {
            return exit_with_message(2, "each line must hold valid options of `muster-agent run`");
        };
        let settings = match SettingsSources::from_process().and_then(|sources| settings(&args, &sources)) {
            Ok(settings) => Settings { exclusive: false, ..settings },
            Err(error) => return exit_with_message(error.exit_code(), &error.to_string()),
        };
        agents.spawn(session::run(settings, executor(&args), CancellationToken::new()));
    }
}
