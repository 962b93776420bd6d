//! Hints that lead from the words of kubectl, kubeadm and talosctl to Muster's commands.

use std::ffi::OsString;

use clap::Command;
use clap::error::{ContextKind, ContextValue, ErrorKind};

use super::definition;

/// Paragraphs whose first line lists what users type, separated by commas. The other lines are the
/// commands to suggest, each with its purpose as a comment.
const HINTS: &str = include_str!("hints.txt");

/// Replaces clap's error about an unknown command or kind in `line` with a hint, if there is one.
pub(super) fn improve(error: clap::Error, line: &[OsString]) -> clap::Error {
    let context = match error.kind() {
        ErrorKind::InvalidSubcommand => ContextKind::InvalidSubcommand,
        ErrorKind::InvalidValue => ContextKind::InvalidValue,
        _ => return error,
    };
    let hint = match error.get(context) {
        Some(ContextValue::String(unknown)) => {
            let all = definition();
            for_words(&all, &words_of(&all, line, unknown))
        }
        _ => None,
    };
    hint.map_or(error, |hint| clap::Error::raw(ErrorKind::InvalidSubcommand, hint + "\n"))
}

/// Returns the names of the commands in `line`, followed by `unknown` and the word after it.
fn words_of<'a>(all: &Command, line: &'a [OsString], unknown: &str) -> Vec<&'a str> {
    let (mut command, mut words) = (all, Vec::new());
    let mut typed = line.iter().skip(1).filter_map(|word| word.to_str());
    while let Some(word) = typed.next() {
        if let Some(below) = command.find_subcommand(word) {
            command = below;
            words.push(word);
        } else if word == unknown {
            words.push(word);
            words.extend(typed.next());
            break;
        }
    }
    words
}

/// Returns a message with the commands that `words` may mean. Returns `None` if they name a command, or if
/// neither the table nor another group of commands has the first unknown word.
pub(crate) fn for_words(all: &Command, words: &[&str]) -> Option<String> {
    let (mut command, mut known) = (all, 0_usize);
    while let Some(below) = command.find_subcommand(words.get(known)?) {
        (command, known) = (below, known + 1);
    }
    let look_up = |length: usize| {
        let typed = words.get(..length)?.join(" ");
        in_table(&typed).map(|commands| (typed, commands))
    };
    let (typed, commands) = look_up(known + 2).or_else(|| look_up(known + 1)).or_else(|| {
        let word = command.has_subcommands().then_some(words[known])?;
        Some((words[..=known].join(" "), in_table(word).unwrap_or_else(|| commands_named(word, all, "muster"))))
    })?;
    let list = commands.join("\n  ");
    (!commands.is_empty()).then(|| format!("there is no command {typed:?}. Use:\n  {list}"))
}

/// Returns the entries of [`HINTS`], each as what users type and the lines to suggest.
fn entries() -> impl Iterator<Item = (Vec<&'static str>, Vec<&'static str>)> {
    HINTS.split("\n\n").map(|paragraph| {
        let mut lines = paragraph.lines().map(str::trim);
        (lines.next().unwrap_or_default().split(", ").collect(), lines.collect())
    })
}

fn in_table(typed: &str) -> Option<Vec<String>> {
    let (_, lines) = entries().find(|(keys, _)| keys.contains(&typed))?;
    Some(lines.into_iter().map(str::to_owned).collect())
}

/// Returns the full names of the commands below `command` that are called `name`.
fn commands_named(name: &str, command: &Command, path: &str) -> Vec<String> {
    let mut found = Vec::new();
    for below in command.get_subcommands() {
        let path = format!("{path} {}", below.get_name());
        found.extend(commands_named(name, below, &path));
        if below.get_name() == name {
            found.push(path);
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::args::parse;

    fn error_of(line: &str) -> String {
        let error = parse(line.split(' ')).err().unwrap_or_else(|| panic!("{line} was accepted"));
        assert_eq!(error.exit_code(), 2, "{line}");
        error.to_string()
    }

    #[test]
    fn every_word_of_the_table_gets_its_hint_and_every_suggested_command_parses() {
        for (keys, lines) in entries() {
            assert!(!lines.is_empty(), "{keys:?}");
            for key in keys {
                let error = error_of(&format!("muster {key} prod"));
                assert!(error.contains(&lines.join("\n  ")), "{key}: {error}");
            }
            for line in lines {
                let words = line.split_whitespace().take_while(|word| *word != "#").map(|word| match word {
                    "ID" => "2",
                    "KIND" => "nodes",
                    "VERSION" => "v1.36.3",
                    word => word,
                });
                parse(words).unwrap_or_else(|error| panic!("{line}: {error}"));
            }
        }
    }

    #[test]
    fn hint_is_found_among_options_and_in_other_groups() {
        for (line, expected) in [
            ("muster --context lab apply -f cluster.yaml", "muster cluster apply -f"),
            ("muster backup demo", "muster cluster snapshot take"),
            ("muster node upgrade w1", "muster cluster upgrade"),
            ("muster approve w1", "muster node approve\n  muster server approve"),
            ("muster cluster kubeconfig prod", "  muster kubeconfig"),
        ] {
            assert!(error_of(line).contains(expected), "{line}: {}", error_of(line));
        }
    }

    #[test]
    fn other_errors_are_unchanged() {
        assert!(error_of("muster clustr").contains("similar subcommands exist: 'user', 'cluster'"));
        assert!(error_of("muster get nodes -o delete").contains("possible values"));
    }
}
