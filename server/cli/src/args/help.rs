//! Help layout: grouped commands, examples for each command, and a single page for global options.
//!
//! Every new command needs an entry in [`GROUPS`] and a line in `examples.txt`. Tests enforce both
//! and parse every example.

use clap::{Arg, Command, CommandFactory as _};

use super::Cli;

/// All visible commands, grouped and ordered as they appear in the help.
const GROUPS: &[(&str, &[&str])] = &[
    ("Try it", &["demo"]),
    ("Clusters", &["cluster", "kubeconfig", "operation"]),
    ("Machines", &["node", "token", "snippet"]),
    ("Inspect", &["status", "get", "describe", "dashboard", "wait"]),
    ("Troubleshoot", &["events", "logs", "doctor"]),
    ("Muster itself", &["server", "fleet"]),
    ("Access", &["login", "logout", "user", "context"]),
    ("Other", &["completion", "version", "help"]),
];

/// Example command lines, one per line and at most 78 columns wide. Each command's help shows the
/// examples that start with its name.
const EXAMPLES: &str = include_str!("examples.txt");
/// Maximum number of examples on one help page. A command's page also shows the examples of its
/// subcommands, so there can be many.
const EXAMPLES_MAX: usize = 4;

const HELP_FOOTER: &str = "Help on a command:        muster help COMMAND
Global options:           muster help options
Exit codes:               muster help exit-codes";

/// Returns the clap command with the custom help layout. `muster -h` fits in 24 lines, and `muster
/// --help` adds a description of each command.
pub fn definition() -> Command {
    let command = with_examples().mut_args(|option| if option.is_global_set() { option.hide(true) } else { option });
    let names = GROUPS.iter().map(|(title, names)| format!("{:<16}{}\n", format!("{title}:"), names.join(", ")));
    let described =
        GROUPS.iter().map(|(title, names)| format!("{title}:\n{}\n\n", render_command_list(&command, names)));
    let (short, long) =
        (format!("{}\n{HELP_FOOTER}", names.collect::<String>()), described.collect::<String>() + HELP_FOOTER);
    let command = command.help_template("{about}\n\n{usage-heading} {usage}{after-help}");
    command.after_help(short).after_long_help(long).mut_subcommands(point_to_options)
}

/// Returns the clap command with examples and with global options visible, for man pages.
pub(crate) fn with_examples() -> Command {
    Cli::command().mut_subcommands(|command| {
        let command = add_examples(command, "muster");
        if matches!(command.get_name(), "cluster" | "kubeconfig") {
            describe_cluster_argument(command)
        } else {
            command
        }
    })
}

/// Gives the argument that names an existing cluster the same name and help in all commands.
fn describe_cluster_argument(command: Command) -> Command {
    if matches!(command.get_name(), "create" | "import") {
        return command;
    }
    let describe = |argument: Arg| {
        if !argument.is_positional() || argument.get_id() != "name" {
            return argument;
        }
        let help = if argument.is_required_set() {
            "Cluster name or ID, here or as --cluster"
        } else {
            "Cluster name or ID, here or as --cluster; optional if there is only one cluster"
        };
        argument.value_name("CLUSTER").help(help)
    };
    command.mut_args(describe).mut_subcommands(describe_cluster_argument)
}

/// Returns the text of `muster help options`.
pub(crate) fn options() -> String {
    let all = Cli::command();
    let globals = all.get_arguments().filter(|option| option.is_global_set()).cloned();
    let page = Command::new("muster").disable_help_flag(true).args(globals).help_template("{all-args}");
    page.next_line_help(false).render_help().to_string()
}

fn add_examples(command: Command, parent: &str) -> Command {
    let path = format!("{parent} {}", command.get_name());
    let is_own = |line: &&str| line.strip_prefix(&path).is_some_and(|rest| rest.is_empty() || rest.starts_with(' '));
    let own: Vec<&str> = EXAMPLES.lines().filter(is_own).take(EXAMPLES_MAX).collect();
    let command =
        if own.is_empty() { command } else { command.after_help(format!("Examples:\n  {}", own.join("\n  "))) };
    command.mut_subcommands(|below| add_examples(below, &path))
}

fn point_to_options(command: Command) -> Command {
    let examples = command.get_after_help().map(|examples| format!("{examples}\n\n")).unwrap_or_default();
    command.after_help(examples + "Global options: muster help options").mut_subcommands(point_to_options)
}

/// Renders the named commands and their descriptions in clap's column layout.
fn render_command_list(all: &Command, names: &[&'static str]) -> String {
    let about = |name| all.find_subcommand(name).and_then(Command::get_about).cloned().unwrap_or_default();
    let commands = names.iter().map(|name| Command::new(*name).about(about(*name)));
    let mut page = Command::new("muster").disable_help_subcommand(true).subcommands(commands);
    page = page.help_template("{subcommands}");
    format!("  {}", page.render_help().to_string().trim())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns all visible descendants of `command`, each with its full command path.
    fn visible_subcommands(command: &Command, path: &str) -> Vec<(String, Command)> {
        let with_its_own = |command: &Command| {
            let path = format!("{path} {}", command.get_name());
            [visible_subcommands(command, &path), vec![(path, command.clone())]].concat()
        };
        command.get_subcommands().filter(|command| !command.is_hide_set()).flat_map(with_its_own).collect()
    }

    /// Returns the help output for `line` at a terminal width of 80 columns.
    fn help(line: &str) -> String {
        definition().term_width(80).try_get_matches_from(line.split(' ')).unwrap_err().to_string()
    }

    #[test]
    fn every_command_is_listed_in_a_help_group() {
        let grouped: Vec<&str> = GROUPS.iter().flat_map(|(_, names)| names.iter().copied()).collect();
        let all = definition();
        let shown: Vec<&Command> = all.get_subcommands().filter(|command| !command.is_hide_set()).collect();
        for name in shown.iter().map(|command| command.get_name()) {
            assert!(grouped.contains(&name), "add {name:?} to GROUPS in server/cli/src/args/help.rs");
        }
        assert_eq!(grouped.len(), shown.len(), "GROUPS names a command twice, or one that does not exist");
        assert!(all.get_subcommands().count() <= 24, "put the new command below an existing one");
    }

    #[test]
    fn every_command_has_example_and_all_examples_parse() {
        for (path, _) in visible_subcommands(&definition(), "muster") {
            let help = help(&format!("{path} --help"));
            let examples: Vec<&str> = help.lines().skip_while(|line| *line != "Examples:").skip(1).collect();
            assert!(!examples.is_empty(), "add a line that begins with `{path}` to server/cli/src/args/examples.txt");
            for example in examples.iter().take_while(|line| !line.is_empty()) {
                assert!(example.starts_with(&format!("  {path}")), "an example of {path} is too long:\n{help}");
            }
        }
        for example in EXAMPLES.lines() {
            let words = example.split_whitespace().take_while(|word| !["|", ">", "#"].contains(word));
            crate::args::parse(words).unwrap_or_else(|error| panic!("{example}: {error}"));
        }
    }

    #[test]
    fn every_cluster_command_takes_its_cluster_as_first_argument_or_as_option() {
        let (mut checked, mut required) = (0, Vec::new());
        for (path, command) in visible_subcommands(&definition(), "muster") {
            let is_cluster = |argument: &Arg| argument.get_value_names().is_some_and(|names| names[0] == "CLUSTER");
            let position = command.get_positionals().position(is_cluster);
            let is_of_cluster = path == "muster kubeconfig" || path.starts_with("muster cluster ");
            let needs_none = ["create", "import", "apply", "diff", "validate", "schema", "ca-pin"];
            if !is_of_cluster || command.has_subcommands() || needs_none.contains(&command.get_name()) {
                assert_eq!(position, None, "{path} must take a cluster only as --cluster");
                continue;
            }
            assert_eq!(position, Some(0), "the first argument of {path} must be the cluster");
            let mut arguments = EXAMPLES.lines().filter_map(|line| line.strip_prefix(&format!("{path} ")));
            let arguments = arguments.find(|arguments| !arguments.starts_with('-')).expect(&path);
            let mut words = arguments.split_whitespace().take_while(|word| !["|", ">", "#"].contains(word));
            let (name, rest) = (words.next().unwrap(), words.collect::<Vec<_>>().join(" "));
            let parsed =
                |line: String| crate::args::parse(line.split_whitespace()).map(|it| format!("{:?}", it.command));
            let as_argument = parsed(format!("{path} {name} {rest}")).unwrap();
            // A command whose argument is absent reads the option itself.
            let expected = [as_argument.replacen(&format!("Some({name:?})"), "None", 1), as_argument];
            let as_option = parsed(format!("{path} {rest} --cluster {name}")).unwrap();
            assert!(expected.contains(&as_option), "{path}: {as_option}");
            assert!(parsed(format!("{path} {name} {rest} --cluster other")).is_err(), "{path} ignores --cluster");
            if parsed(format!("{path} {rest}")).is_err() {
                required.push(command.get_name().to_owned());
            }
            checked += 1;
        }
        assert!(checked > 20, "the rule is blind");
        // These discard data, or have a second argument that could be mistaken for the cluster.
        required.sort();
        assert_eq!(required, ["accept-data", "delete", "export", "open", "pin", "remove", "restore", "unpin"]);
    }

    #[test]
    fn short_help_fits_on_one_screen_and_long_help_describes_each_command() {
        for line in ["muster", "muster -h"] {
            let short = help(line);
            assert!(short.lines().count() < 24 && short.contains("\nMachines:       node, token"), "{short}");
        }
        let long = help("muster --help");
        assert!(long.contains("\nTroubleshoot:\n  events  List or watch"), "{long}");
    }

    #[test]
    fn help_pages_refer_to_a_separate_page_for_the_global_options() {
        for line in ["muster --help", "muster status --help", "muster server token create -h"] {
            let help = help(line);
            assert!(!help.contains("--no-color") && help.contains("muster help options"), "{help}");
        }
        assert!(options().contains("--no-color") && options().contains("--timeout"), "{}", options());
        assert!(help("muster server run -h").contains("--config"), "the command's own --config stays visible");
    }
}
