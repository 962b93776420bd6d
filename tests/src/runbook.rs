//! Parses a Markdown runbook into commands, the hosts to run them on, and their expected output.

use std::ops::Range;

use anyhow::{Context as _, Result, bail, ensure};
use regex::Regex;

/// The wildcard for text that varies between runs.
const WILDCARD: char = '…';

/// The start of the comment that precedes the generated output of an [`Example`].
const OUTPUT_MARKER: &str = "<!-- output: ";

/// One step of a runbook.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Step {
    /// The nearest heading above the step.
    pub section: String,
    /// The step's line number in the runbook.
    pub line: usize,
    /// The command to run, or the settings to write.
    pub does: Action,
}

/// The action of a runbook step.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Action {
    /// Runs a command.
    Command {
        /// The host to run the command on: the prompt before the `$`.
        host: String,
        /// The command line.
        text: String,
        /// The trailing `#` comment on the command line.
        comment: String,
        /// Lines that the output must contain, possibly among others.
        expected_output: Vec<String>,
    },
    /// Writes these settings, taken from a `toml` code block.
    Settings(String),
}

/// Parses the steps of a Markdown runbook, in order. Ignores `sh` blocks, which have no prompts, and
/// their generated output.
///
/// # Errors
/// Fails if a code block line appears before any command or settings block.
pub fn steps(page: &str) -> Result<Vec<Step>> {
    let (mut steps, mut section, mut block): (Vec<Step>, _, Option<&str>) = (Vec::new(), String::new(), None);
    let mut previous = "";
    for (line, text) in (1..).zip(page.lines()) {
        let follows_marker = previous.starts_with(OUTPUT_MARKER);
        previous = text;
        let step = |does| Step { section: section.clone(), line, does };
        match (block, text.strip_prefix("```")) {
            (None, Some(_)) if follows_marker => block = Some("output"),
            (None, Some(kind)) => {
                block = Some(kind);
                if kind == "toml" {
                    steps.push(step(Action::Settings(String::new())));
                }
            }
            (Some(_), Some(_)) => block = None,
            (None, None) => {
                if let Some(heading) = text.strip_prefix('#') {
                    heading.trim_start_matches('#').trim().clone_into(&mut section);
                }
            }
            (Some("sh" | "output"), None) => {}
            (Some(_), None) => match (split_prompt(text), steps.last_mut().map(|step| &mut step.does)) {
                (Some((host, text)), _) => {
                    let (text, comment) = text.split_once(" # ").unwrap_or((text, ""));
                    let [host, text, comment] = [host, text, comment].map(|part| part.trim().to_owned());
                    steps.push(step(Action::Command { host, text, comment, expected_output: Vec::new() }));
                }
                (None, Some(Action::Command { expected_output, .. })) => expected_output.push(text.to_owned()),
                (None, Some(Action::Settings(settings))) => settings.extend([text, "\n"]),
                (None, None) => bail!("line {line} is output, but no command precedes it: {text}"),
            },
        }
    }
    Ok(steps)
}

/// An `sh` block with generated output: a later `text` block, directly below a line
/// `<!-- output: SETUP -->`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Example {
    /// The shell commands in the comment, which run first and whose output is not shown.
    pub setup: String,
    /// The lines of the `sh` block.
    pub commands: String,
    /// The indentation of the `text` block, if it is in a list.
    pub indent: String,
    /// The bytes of the page that hold the lines of the `text` block.
    pub output: Range<usize>,
}

/// Parses the examples of a Markdown page, in order.
///
/// # Errors
/// Fails if a marker has no `sh` block above it, or no `text` block directly below it.
pub fn examples(page: &str) -> Result<Vec<Example>> {
    let pattern = Regex::new(&format!(r"(?m)^( *){OUTPUT_MARKER}(.+) -->\n *```text\n((?s:.*?))^ *```$"))?;
    let mut found = Vec::new();
    for captures in pattern.captures_iter(page) {
        let output = captures.get(3).context("the pattern has 3 groups")?.range();
        let (_, rest) = page[..output.start].rsplit_once("```sh\n").context("no sh block precedes the output")?;
        let (commands, _) = rest.split_once("```").context("the sh block has no end")?;
        let (indent, setup) = (captures[1].to_owned(), captures[2].to_owned());
        found.push(Example { setup, commands: commands.trim_end().to_owned(), indent, output });
    }
    ensure!(found.len() == page.matches(OUTPUT_MARKER).count(), "a text block must directly follow {OUTPUT_MARKER}");
    Ok(found)
}

/// Splits a `host$ command` line into host and command.
fn split_prompt(line: &str) -> Option<(&str, &str)> {
    let (host, text) = line.split_once("$ ")?;
    host.chars().all(|c| c.is_ascii_lowercase()).then_some((host, text))
}

/// Checks whether `printed` contains the lines in `expected_output`, in order. Whitespace is normalized and
/// `…` matches any text.
pub fn output_matches(printed: &str, expected_output: &[String]) -> bool {
    let mut lines = printed.lines();
    expected_output.iter().all(|wanted| lines.any(|line| matches_pattern(&words(line), &words(wanted))))
}

fn words(line: &str) -> String {
    line.split_whitespace().collect::<Vec<_>>().join(" ")
}

fn matches_pattern(line: &str, wanted: &str) -> bool {
    let (first, rest) = wanted.split_once(WILDCARD).unwrap_or((wanted, ""));
    if !wanted.contains(WILDCARD) {
        return line == wanted;
    }
    let Some(mut line) = line.strip_prefix(first) else { return false };
    let mut parts: Vec<&str> = rest.split(WILDCARD).collect();
    let last = parts.pop().unwrap_or_default();
    for part in parts {
        let Some((_, after)) = line.split_once(part) else { return false };
        line = after;
    }
    line.ends_with(last)
}

/// Completes each word of `command` that ends in `…` from earlier output. It uses the last word in
/// `printed` that has the same prefix and the same preceding word.
///
/// # Errors
/// Fails if `printed` contains no such word.
pub fn fill_placeholders(command: &str, printed: &str) -> Result<String> {
    let mut filled = command.to_owned();
    while let Some((before, after)) = filled.split_once(WILDCARD) {
        let start = before.rfind(char::is_whitespace).map_or(0, |blank| blank + 1);
        let (earlier, begun) = before.split_at(start);
        let follows = earlier.split_whitespace().next_back().context("the first word of a command cannot contain …")?;
        let printed: Vec<&str> = printed.split_whitespace().collect();
        let found = printed.windows(2).rev().find(|pair| pair[0] == follows && pair[1].starts_with(begun));
        let found = found.with_context(|| format!("no earlier output matches {follows} {begun}… in {command}"))?[1];
        ensure!(!found.contains(WILDCARD), "the match {found} for {follows} {begun}… is itself abbreviated");
        filled = format!("{earlier}{found}{after}");
    }
    Ok(filled)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn command(host: &str, text: &str, comment: &str, expected_output: &[&str]) -> Action {
        let [host, text, comment] = [host, text, comment].map(str::to_owned);
        Action::Command {
            host,
            text,
            comment,
            expected_output: expected_output.iter().map(|&line| line.to_owned()).collect(),
        }
    }

    #[test]
    fn runbook_parses_into_commands_output_and_settings() {
        let page = "# A\n```\nhere$ one   # why\nout $ 1\nnew$  two\n```\n## B\ntext$ no\n```toml\n[a]\nb = 1\n```\n\
                    ```sh\nignored\n```\n";
        let read = steps(page).unwrap();
        let seen: Vec<_> = read.iter().map(|step| (step.section.as_str(), step.line, step.does.clone())).collect();
        let settings = Action::Settings("[a]\nb = 1\n".to_owned());
        assert_eq!(
            seen,
            [
                ("A", 3, command("here", "one", "why", &["out $ 1"])),
                ("A", 5, command("new", "two", "", &[])),
                ("B", 9, settings)
            ]
        );
        assert!(steps("```\nout\n```").is_err());
    }

    #[test]
    fn example_has_setup_commands_and_output_and_is_no_runbook_step() {
        let page = "```sh\nold\n```\n```sh\none\ntwo\n```\n\n<!-- output: fixture -->\n```text\nout\n```\n";
        let found = examples(page).unwrap();
        let parts =
            |example: &Example| format!("{}|{}|{}", example.setup, example.commands, &page[example.output.clone()]);
        assert_eq!(found.iter().map(parts).collect::<Vec<_>>(), ["fixture|one\ntwo|out\n"]);
        assert!(steps(page).unwrap().is_empty());
        assert!(examples(&page.replace("-->\n", "-->\n\n")).is_err());
    }

    #[test]
    fn expected_output_lines_must_appear_in_order_and_may_contain_wildcards() {
        let printed = "ID   STATE\n1    up   voter\n2    down  voter\n";
        let shows =
            |lines: &[&str]| output_matches(printed, &lines.iter().map(|&line| line.to_owned()).collect::<Vec<_>>());
        assert!(shows(&[]) && shows(&["ID STATE", "2 … voter"]) && shows(&["… up …"]));
        for lines in [&["2 … voter", "ID STATE"][..], &["1 up"], &["1 … down …"], &["1 … learner"]] {
            assert!(!shows(lines), "{lines:?}");
        }
    }

    #[test]
    fn placeholders_in_a_runbook_command_are_filled_in_from_earlier_output() {
        let printed = "--ca sha256:1\njoin https://a --ca sha256:2\napprove 4 --fingerprint sha256:3";
        let filled = fill_placeholders("join https://… --ca sha256:… x", printed).unwrap();
        assert_eq!(filled, "join https://a --ca sha256:2 x");
        assert!(fill_placeholders("join http://…", printed).is_err());
    }
}
