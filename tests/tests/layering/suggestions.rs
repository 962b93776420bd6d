//! Checks that the CLI accepts every `muster` command that a message, a help text or a comment suggests,
//! and that the manual, the scripts and the tests name only commands that exist.

use std::fs;
use std::sync::LazyLock;

use clap::{
    CommandFactory as _, ValueEnum as _,
    error::{ContextKind, ContextValue, ErrorKind},
};
use muster_cli::args::{Cli, Kind, parse};
use muster_tests::repository::{SourceFile, all, root};
use regex::Regex;

use super::{assert_none, production_sources};

/// What follows `muster` in the string literals that begin with it, but suggest no command.
const NOT_COMMANDS: [&str; 5] = ["could not ", "data ", "encryption key", "fleet root", "generation "];

/// A command without its `muster`. Each placeholder is a word in upper case.
struct Suggestion {
    line: String,
    /// Whether words of a sentence may follow the command, because no backticks enclose it.
    is_in_prose: bool,
}

/// Returns the commands in Rust source: those in backticks or in a `fix!`, and those of string literals that begin with one.
fn suggestions_in(source: &str) -> Vec<Suggestion> {
    let regex = |pattern| Regex::new(pattern).unwrap();
    let production = source.split("#[cfg(test)]\nmod tests {").next().unwrap_or_default();
    let joined = regex(r"\\\n\s*").replace_all(production, "");
    let joined = regex(r"\n\s*//[/!]? ").replace_all(&joined, " ");
    // Of adjacent placeholders, only the first is a value. The others are optional flags.
    let (placeholders, in_prose) = (regex(r"(\{[^{}]*\})+"), regex(r"\bmuster ([a-z].*?)(?:[,;:] |$)"));
    let new =
        |line: &str, is_in_prose| Suggestion { line: placeholders.replace_all(line, "VALUE").into(), is_in_prose };
    let mut all = Vec::new();
    for found in regex(r#"`muster ([^`]+)`|"(muster [a-z][^"`]*)"|" +=> "muster ([^"]+)""#).captures_iter(&joined) {
        all.extend(found.get(1).or(found.get(3)).map(|line| new(line.as_str(), false)));
        let literal = found.get(2).map_or("", |literal| literal.as_str());
        all.extend(in_prose.captures_iter(literal).map(|command| new(&command[1], true)));
    }
    all.retain(|suggestion| !NOT_COMMANDS.iter().any(|start| suggestion.line.starts_with(start)));
    all
}

fn is_placeholder(word: &str) -> bool {
    word.contains(|letter: char| letter.is_ascii_uppercase())
}

/// Returns the parser's error for a suggestion, unless it concerns a placeholder or the surrounding sentence.
fn refusal(cli: &mut clap::Command, Suggestion { line, is_in_prose }: &Suggestion) -> Option<String> {
    let words: Vec<&str> = line.split_whitespace().take_while(|word| !["|", ">", "&&", "…"].contains(word)).collect();
    let error = cli.try_get_matches_from_mut(["muster"].iter().chain(&words)).err()?;
    let refused = |kind| if let Some(ContextValue::String(word)) = error.get(kind) { word.as_str() } else { "" };
    // A sentence may name a command or an option without its arguments.
    let is_only_named = line.ends_with('…') || !words.iter().any(|word| is_placeholder(word));
    let is_accepted = match error.kind() {
        ErrorKind::DisplayHelp | ErrorKind::DisplayVersion => true,
        ErrorKind::MissingRequiredArgument
        | ErrorKind::MissingSubcommand
        | ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand => is_only_named,
        ErrorKind::InvalidValue if refused(ContextKind::InvalidValue).is_empty() => is_only_named,
        ErrorKind::UnknownArgument => *is_in_prose && !refused(ContextKind::InvalidArg).starts_with('-'),
        _ => {
            is_placeholder(refused(ContextKind::InvalidValue))
                || is_placeholder(refused(ContextKind::InvalidSubcommand))
        }
    };
    (!is_accepted).then(|| error.to_string().lines().take(2).collect::<Vec<_>>().join(" "))
}

#[test]
fn parser_accepts_every_suggested_command() {
    let (mut cli, mut offenders, mut checked) = (Cli::command(), Vec::new(), 0);
    for file in production_sources().iter().filter(|file| file.text.contains("muster ")) {
        for suggestion in suggestions_in(&file.text) {
            checked += 1;
            let describe = |why| format!("{}: muster {}: {why}", file.path, suggestion.line);
            offenders.extend(refusal(&mut cli, &suggestion).map(describe));
        }
    }
    assert!(checked > 300, "the rule is blind");
    assert_none("suggested commands that the CLI refuses", offenders);
}

#[test]
fn deleted_commands_unknown_flags_and_missing_arguments_are_found() {
    let source = r#"("`muster cluster cancel {name}`", "muster status shows it; then: muster node retry {} --undo",
        "`muster cluster \
        credentials {name}`", "`muster node reboot {name}`")"#;
    let is_refused = |suggestion: &Suggestion| refusal(&mut Cli::command(), suggestion).is_some();
    assert_eq!(Vec::from_iter(suggestions_in(source).iter().map(is_refused)), [true, false, true, true, false]);
}

/// Matches `muster` and the lower-case words after it. The first group is what precedes it.
static MENTION: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r#"(?m)(`|\$\(|-[ncu] |^|[ "'(]|bin/|BIN/|\\n)muster(?:-on-disk)?"?((?: [a-z][a-z-]*)+)"#).unwrap()
});

/// Matches the leading literals of a call with which a test runs `muster`.
static CALL: LazyLock<Regex> = LazyLock::new(|| {
    let methods = "done|run_ok|muster|muster_with|muster_json|json|wait_for_output";
    Regex::new(&format!(r#"\.(?:{methods})\((?:&\[\s*)?((?:"[a-z][a-z-]*"[,\s]*)+)"#)).unwrap()
});

/// Checks whether `words` begin with a command, or with a part of its name, and whether a kind after `get` exists.
fn names_a_command(cli: &clap::Command, words: &[&str]) -> bool {
    if let ["get", kind, ..] = words {
        return Kind::from_str(kind, false).is_ok();
    }
    let mut command = cli;
    for word in words {
        match command.find_subcommand(word) {
            Some(below) => command = below,
            None => return !command.has_subcommands() || command.get_positionals().next().is_some(),
        }
    }
    true
}

/// Checks whether `line` is one of the phrases after `muster` that only resemble a command.
fn is_no_path(line: &str) -> bool {
    line.starts_with("fleet root") || ["node appr", "on each server", "release"].contains(&line)
}

/// Returns the commands in `text` that do not exist.
fn unknown_commands(cli: &clap::Command, text: &str) -> Vec<String> {
    let joined = text.split(" \\\n").map(str::trim_start).collect::<Vec<_>>().join(" ");
    let mut unknown = Vec::new();
    for found in MENTION.captures_iter(&joined) {
        let (before, line) = (&found[1], found[2].trim());
        let words: Vec<&str> = line.split(' ').collect();
        // After an option, `muster` is a namespace, a container or a user.
        if before.starts_with('-') || is_no_path(line) || names_a_command(cli, &words) {
            continue;
        }
        // In a sentence, only a word that the CLI knows or has a hint for is meant as a command.
        let has_hint = || parse(["muster", words[0]]).is_err_and(|error| error.to_string().contains("no command"));
        if ["`", "$("].contains(&before) || cli.find_subcommand(words[0]).is_some() || has_hint() {
            unknown.push(line.to_owned());
        }
    }
    unknown
}

/// Returns the commands that do not exist among those that a test runs with a list of arguments.
fn unknown_calls(cli: &clap::Command, source: &str) -> Vec<String> {
    let mut unknown = Vec::new();
    for found in CALL.captures_iter(source) {
        let words: Vec<&str> = found[1].split('"').skip(1).step_by(2).collect();
        if !names_a_command(cli, &words) {
            unknown.push(words.join(" "));
        }
    }
    unknown
}

/// Returns the files that users read or run and that [`all`] omits. Decision records may name former commands.
fn manual_and_examples() -> Vec<SourceFile> {
    let root = root();
    let starts = ["README.md", "CONTRIBUTING.md", "ARCHITECTURE.md", "SECURITY.md", "docs", "examples", ".github"];
    let (mut paths, mut files) = (Vec::from(starts.map(|name| root.join(name))), Vec::new());
    while let Some(path) = paths.pop() {
        if path.is_file() {
            let text = fs::read_to_string(&path).unwrap_or_default();
            files.push(SourceFile { path: path.strip_prefix(&root).unwrap().display().to_string(), text });
        } else if path.is_dir() && !path.ends_with("decisions") {
            paths.extend(fs::read_dir(path).unwrap().map(|entry| entry.unwrap().path()));
        }
    }
    files
}

#[test]
fn manual_scripts_and_tests_name_only_commands_that_exist() {
    let (cli, mut offenders) = (Cli::command(), Vec::new());
    // The first two test unknown commands, and the third has `muster pin:` in a file format.
    let exempt = ["args/hints.rs", "layering/suggestions.rs", "secrets/src/backup/key.rs"];
    let mut files = [all(), manual_and_examples()].concat();
    files.retain(|file| !exempt.iter().any(|end| file.path.ends_with(end)));
    for file in &files {
        let mut unknown = if file.text.contains("muster") { unknown_commands(&cli, &file.text) } else { Vec::new() };
        if file.path.starts_with("tests/") {
            unknown.extend(unknown_calls(&cli, &file.text));
        }
        offenders.extend(unknown.iter().map(|line| format!("{}: muster {line}", file.path)));
    }
    assert!(files.iter().any(|file| file.path == "README.md"), "the rule is blind");
    assert_none("commands that do not exist", offenders);
}

#[test]
fn unknown_commands_are_found_in_prose_scripts_and_calls() {
    let text = r#"Run `muster frobnicate`, or `muster fleet backup verify`. The user muster and its group.
        retry 30 muster etcd remove lab; muster cluster \
            list; "$BIN/muster" serve --config x; kubectl -n muster get pods; muster get pods
        fleet.run_ok(&["job", "list", "-o"])?; fleet.run_ok(&["get", "jobs"])?"#;
    let expected = ["frobnicate", "etcd remove lab", "cluster list", "serve", "get pods"];
    assert_eq!(unknown_calls(&Cli::command(), text), ["job list"]);
    assert_eq!(unknown_commands(&Cli::command(), text), expected);
}
