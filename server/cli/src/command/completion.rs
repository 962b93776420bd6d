//! `muster completion`: shell completion scripts, and dynamic completion of node and cluster names.
//!
//! The script completes commands and options statically. For names it runs `muster completion SHELL
//! --names LINE`, where `LINE` is the command line up to the cursor. That command prints the names
//! it finds within [`NAMES_TIMEOUT`] and never prints an error.

use std::collections::BTreeSet;
use std::time::Duration;

use clap::{ArgMatches, Command, CommandFactory as _, FromArgMatches as _};
use clap_complete::Shell;

use crate::args::{Cli, CompletionArgs};
use crate::client::Session;
use crate::common_args::Globals;
use crate::console::Console;
use crate::environment::Environment;
use crate::exit::{Exit, Failure};
use crate::{context, show};

/// Timeout for fetching names.
const NAMES_TIMEOUT: Duration = Duration::from_secs(1);
/// A placeholder for the word at the cursor. The CLI parses the command line with this placeholder
/// to find out which argument is being completed. It is valid as both a node and a cluster
/// argument.
const CURSOR: &str = "node/\u{1}";

/// The first line of the completion function in the generated bash and zsh scripts.
const FUNCTION: &str = "_muster() {\n";
const BASH: &str = r#"    COMPREPLY=($(muster completion bash --names "${COMP_LINE:0:COMP_POINT}" 2>/dev/null </dev/null))
    [ "${#COMPREPLY[@]}" = 0 ] || return 0
"#;
const ZSH: &str = r#"    local -a names=($(muster completion zsh --names "${words[1,CURRENT-1]} $PREFIX" 2>/dev/null </dev/null))
    (( $#names )) && compadd -a names && return 0
"#;
const FISH: &str = "complete -c muster -a '(muster completion fish --names (commandline -cp | string collect) 2>/dev/null </dev/null)'\n";

pub(crate) fn run(args: &CompletionArgs, environment: &Environment, console: &mut Console) -> Result<Exit, Failure> {
    let Some(line) = &args.names else { return console.data(&script(args.shell)).map(|()| Exit::Done) };
    let Some(wanted) = NameCompletion::at_end_of(line) else { return Ok(Exit::Done) };
    // Use a thread, because reading a file or resolving a hostname can block.
    let (environment, (found, names)) = (environment.clone(), std::sync::mpsc::channel());
    std::thread::spawn(move || {
        crate::block_on_client(None, async {
            let context = context::choose(&wanted.globals, &environment)?;
            // The receiver is gone if the timeout has elapsed.
            let _ = found.send(wanted.names(&Session::from_context(&context, Some(NAMES_TIMEOUT))?).await?);
            Ok(Exit::Done)
        })
    });
    for name in names.recv_timeout(NAMES_TIMEOUT).unwrap_or_default() {
        console.data(&name)?;
    }
    Ok(Exit::Done)
}

fn script(shell: Shell) -> String {
    let mut script = Vec::new();
    clap_complete::generate(shell, &mut Cli::command(), "muster", &mut script);
    let script = String::from_utf8_lossy(&script);
    match shell {
        Shell::Bash => script.replacen(FUNCTION, &format!("{FUNCTION}{BASH}"), 1),
        Shell::Zsh => script.replacen(FUNCTION, &format!("{FUNCTION}{ZSH}"), 1),
        _ => format!("{script}{FISH}"),
    }
}

/// The kinds of names that can complete the word at the cursor.
#[derive(Debug)]
pub(super) struct NameCompletion {
    /// The text to prepend to each suggested node name, such as `node/`, or `None` if the argument
    /// takes no node name.
    nodes: Option<&'static str>,
    /// The text to prepend to each suggested cluster name, such as `cluster/`, or `None` if the
    /// argument takes no cluster name.
    clusters: Option<&'static str>,
    /// Whether the argument takes an operation ID.
    operations: bool,
    /// The part of the word typed so far.
    typed: String,
    /// The global options on the command line being completed, which select the fleet and the
    /// cluster.
    globals: Globals,
}

impl NameCompletion {
    /// Determines which argument the last word of `line` belongs to. Returns `None` if that
    /// argument takes no node, cluster or operation.
    pub(super) fn at_end_of(line: &str) -> Option<Self> {
        let (before, typed) = line.rsplit_once(' ').filter(|(_, typed)| !typed.starts_with('-'))?;
        let words = before.split_whitespace().chain([CURSOR]);
        let all = Cli::command().ignore_errors(true).try_get_matches_from(words).ok()?;
        let (mut path, mut own) = (Vec::new(), &all);
        while let Some((name, below)) = own.subcommand() {
            path.push(name);
            own = below;
        }
        let has = |id: &str, is: &dyn Fn(&str) -> bool| last_value(own, id).is_some_and(is);
        let argument = own.ids().map(clap::Id::as_str).find(|id| has(id, &|value| value == CURSOR))?;
        let operations = argument == "operation" || (argument == "id" && has("kind", &|kind| kind.starts_with("op")));
        let (nodes, clusters) = match (path.as_slice(), argument) {
            (["cluster", "create" | "import"], _) => return None,
            _ if operations => (None, None),
            (_, "node" | "nodes") => (Some(""), None),
            (_, "cluster") | (["cluster" | "kubeconfig", ..], "name") => (None, Some("")),
            (["wait"], "subject") => (Some("node/"), Some("cluster/")),
            (["describe"], "kind") if typed.contains('/') => (Some("node/"), Some("cluster/")),
            (["describe"], "kind") => (Some(""), Some("")),
            (_, "id") if has("kind", &|kind| kind.starts_with("no")) => (Some(""), None),
            (_, "id") if has("kind", &|kind| kind.starts_with("cluster")) => (None, Some("")),
            _ => return None,
        };
        Some(Self { nodes, clusters, operations, typed: typed.to_owned(), globals: globals_of(before)? })
    }

    /// Returns the names that start with the typed prefix. Unnamed machines are listed by ID.
    pub(crate) async fn names(&self, session: &Session) -> Result<BTreeSet<String>, Failure> {
        let mut names = BTreeSet::new();
        if let Some(kind) = self.clusters {
            let clusters = session.clusters("").await?;
            names.extend(clusters.iter().map(|cluster| format!("{kind}{}", show::cluster_name(cluster))));
        }
        if let Some(kind) = self.nodes {
            let nodes = session.nodes_in(self.globals.cluster.as_deref().unwrap_or_default()).await?;
            let name = |node: muster_proto::admin::v1::Node| if node.name.is_empty() { node.id } else { node.name };
            names.extend(nodes.into_iter().map(|node| format!("{kind}{}", name(node))));
        }
        if self.operations {
            names.extend(crate::operation::list("", session).await?.into_iter().map(|operation| operation.id));
        }
        // The shell inserts these names into its command line, so they must not contain shell
        // metacharacters.
        let is_harmless =
            |name: &str| name.chars().all(|letter| letter.is_ascii_alphanumeric() || "-./".contains(letter));
        names.retain(|name| name.starts_with(&self.typed) && is_harmless(name));
        Ok(names)
    }
}

fn last_value<'a>(matches: &'a ArgMatches, id: &str) -> Option<&'a str> {
    matches.try_get_raw(id).ok()??.next_back()?.to_str()
}

/// Extracts the options that select the fleet and the cluster from a partial command line.
fn globals_of(line: &str) -> Option<Globals> {
    let mut chosen = vec!["muster"];
    let mut words = line.split_whitespace();
    while let Some(word) = words.next() {
        let (name, has_value) = word.split_once('=').map_or((word, false), |(name, _)| (name, true));
        match (["--context", "--config", "--server", "--cluster"].contains(&name), has_value) {
            (true, true) => chosen.push(word),
            (true, false) => chosen.extend(words.next().into_iter().flat_map(|value| [word, value])),
            (false, _) => {}
        }
    }
    let parser = <Globals as clap::Args>::augment_args(Command::new("muster"));
    Globals::from_arg_matches(&parser.try_get_matches_from(chosen).ok()?).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_completion_script_calls_muster_to_complete_resource_names() {
        for shell in [Shell::Bash, Shell::Zsh, Shell::Fish] {
            assert!(script(shell).contains(&format!("muster completion {shell} --names ")), "{shell}");
        }
    }

    #[test]
    fn shell_completion_uses_the_context_and_cluster_flags_already_typed() {
        let wanted = NameCompletion::at_end_of("muster --context=lab node lock --cluster prod n").unwrap();
        assert_eq!((wanted.globals.context.as_deref(), wanted.globals.cluster.as_deref()), (Some("lab"), Some("prod")));
    }
}
