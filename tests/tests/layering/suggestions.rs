//! Checks that the CLI accepts every `muster` command that a message, a help text or a comment suggests.

use clap::{
    CommandFactory as _,
    error::{ContextKind, ContextValue, ErrorKind},
};
use muster_cli::args::Cli;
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
