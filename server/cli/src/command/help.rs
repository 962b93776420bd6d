//! `muster help`, including the topics `options` and `exit-codes`, and the man pages.

use std::path::Path;

use clap::Command;
use strum::VariantArray as _;

use crate::args::{HelpArgs, help, hints};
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
        command = command.find_subcommand(word).cloned().ok_or_else(|| unknown_topic(&args.topic))?;
    }
    console.data(&command.render_long_help().to_string())?;
    Ok(Exit::Done)
}

fn unknown_topic(topic: &[String]) -> Failure {
    let words: Vec<&str> = topic.iter().map(String::as_str).collect();
    match hints::for_words(&help::definition(), &words) {
        Some(hint) => Failure::new(Exit::Usage, hint),
        None => Failure::new(Exit::Usage, format!("no help on {:?}", topic.join(" "))).with_next("muster help"),
    }
}

/// Writes the man pages of `muster` and `muster-agent` to `directory`.
pub(crate) fn manual(directory: &Path, agent: Command) -> Result<Exit, Failure> {
    let write = |command: Command| clap_mangen::generate_to(command, directory);
    std::fs::create_dir_all(directory)
        .and_then(|()| write(help::with_examples()))
        .and_then(|()| write(agent))
        .map_err(|error| Failure::new(Exit::Failed, format!("{}: {error}", directory.display())))?;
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
        run(&HelpArgs { topic, man_pages: None }, &mut console).map(|_| written.out())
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
        let pages = directory.path().join("man1");
        manual(&pages, <muster_agent::cli::Cli as clap::CommandFactory>::command()).unwrap();
        let page = |name: &str| std::fs::read_to_string(pages.join(name)).unwrap();
        assert!(page("muster-node-approve.1").contains("fingerprint"));
        assert!(page("muster-agent-run.1").contains("token\\-file"));
        assert!(page("muster.1").contains("muster\\-node(1)"));
        let blocked = pages.join("muster.1");
        assert_eq!(manual(&blocked, Command::new("x")).unwrap_err().exit, Exit::Failed);
    }

    #[test]
    fn help_command_finds_the_page_for_a_command_subcommand_or_topic() {
        assert!(help(&[]).unwrap().contains("kubeconfig"));
        assert!(help(&["drain"]).unwrap_err().message.contains("muster node drain NODE"));
        assert!(help(&["node", "approve"]).unwrap().contains("--fingerprint"));
        assert!(help(&["options"]).unwrap().contains("--context"));
        assert_eq!(help(&["nonsense"]).unwrap_err().exit, Exit::Usage);
    }
}
