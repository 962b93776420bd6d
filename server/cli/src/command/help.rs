//! `muster help`, including the topics `options` and `exit-codes`, and `muster manual`.

use clap::Command;
use strum::VariantArray as _;

use crate::args::{HelpArgs, ManualArgs, help};
use crate::console::{Console, Table};
use crate::exit::{Exit, Failure};

pub(crate) fn run(args: &HelpArgs, console: &mut Console) -> Result<Exit, Failure> {
    if args.topic == ["exit-codes"] {
        return console.data(&exit_codes()).map(|()| Exit::Done);
    }
    if args.topic == ["options"] {
        return console.data(&help::options()).map(|()| Exit::Done);
    }
    let mut command = help::definition();
    command.build();
    for word in &args.topic {
        command = command.find_subcommand(word).cloned().ok_or_else(|| {
            Failure::new(Exit::Usage, format!("no help on {:?}", args.topic.join(" "))).with_next("muster help")
        })?;
    }
    console.data(&command.render_long_help().to_string())?;
    Ok(Exit::Done)
}

/// Writes the man pages of `muster` and `muster-agent` (`muster manual`).
pub(crate) fn manual(args: &ManualArgs, agent: Command) -> Result<Exit, Failure> {
    let write = |command: Command| clap_mangen::generate_to(command, &args.directory);
    std::fs::create_dir_all(&args.directory)
        .and_then(|()| write(help::with_examples()))
        .and_then(|()| write(agent))
        .map_err(|error| Failure::new(Exit::Failed, format!("{}: {error}", args.directory.display())))?;
    Ok(Exit::Done)
}

fn exit_codes() -> String {
    let mut table = Table::new(["CODE", "MEANING"]);
    for exit in Exit::VARIANTS {
        table.row([exit.code().to_string(), exit.meaning().to_owned()]);
    }
    table.render(false)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::common_args::Format;
    use crate::console::testing::mk_console;

    fn help(topic: &[&str]) -> Result<String, Failure> {
        let (mut console, written) = mk_console(Format::Table);
        let topic = topic.iter().map(|word| (*word).to_owned()).collect();
        run(&HelpArgs { topic }, &mut console).map(|_| written.out())
    }

    #[test]
    fn help_lists_documented_exit_codes() {
        assert_eq!(
            help(&["exit-codes"]).unwrap(),
            "CODE   MEANING\n0      success, or healthy\n1      failed; cluster diff: there are differences\n\
             2      usage error\n3      a check failed, or \
             the input is invalid\n4      not found, or in conflict with the current state\n5      no leader, no \
             quorum, or no server reached\n6      the server is sealed\n7      timed out waiting\n8      not \
             allowed\n9      status: the fleet is reachable but needs attention\n"
        );
    }

    #[test]
    fn man_pages_are_generated_for_both_muster_and_the_agent() {
        let directory = tempfile::tempdir().unwrap();
        let args = ManualArgs { directory: directory.path().join("man1") };
        manual(&args, <muster_agent::cli::Cli as clap::CommandFactory>::command()).unwrap();
        let page = |name: &str| std::fs::read_to_string(args.directory.join(name)).unwrap();
        assert!(page("muster-node-approve.1").contains("fingerprint"));
        assert!(page("muster-agent-run.1").contains("token\\-file"));
        assert!(page("muster.1").contains("muster\\-node(1)"));
        let blocked = ManualArgs { directory: args.directory.join("muster.1") };
        assert_eq!(manual(&blocked, Command::new("x")).unwrap_err().exit, Exit::Failed);
    }

    #[test]
    fn help_command_finds_the_page_for_a_command_subcommand_or_topic() {
        assert!(help(&[]).unwrap().contains("join-command"));
        assert!(help(&["node", "approve"]).unwrap().contains("--fingerprint"));
        assert!(help(&["options"]).unwrap().contains("--context"));
        assert_eq!(help(&["nonsense"]).unwrap_err().exit, Exit::Usage);
    }
}
