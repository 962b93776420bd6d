//! Runs the commands with which the task pages start, and checks the output that the pages show.
//! The fixtures and rules are in `tests/manual`. `MANUAL_PAGES`, a regular expression, selects pages.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::symlink;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use muster_tests::repository::root;
use muster_tests::runbook::{Example, examples};
use muster_tests::{Server, Shell};
use regex::Regex;
use serde::Deserialize;

use super::{check_content, readme_and_task_pages};

/// The time for one example with its fixture. It ends a command that waits for ever.
const EXAMPLE_TIMEOUT: Duration = Duration::from_secs(300);

/// The content of `tests/manual/rules.toml`.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Rules {
    /// Regular expressions for the values that differ between runs.
    volatile: Vec<String>,
    /// The pages without generated output whose commands another test runs, with that test's file.
    run_elsewhere: BTreeMap<String, String>,
    /// The other pages without generated output, with the reason.
    exempt: BTreeMap<String, String>,
}

impl Rules {
    fn read() -> Result<Self> {
        Ok(toml::from_str(&fs::read_to_string(root().join("tests/manual/rules.toml"))?)?)
    }

    /// Returns the lines of `output` with `#` for each volatile value, and without the padding of
    /// columns, which depends on those values.
    fn stable_lines(&self, output: &str) -> Result<Vec<String>> {
        let mut lines: Vec<String> =
            output.lines().map(|line| line.split_whitespace().collect::<Vec<_>>().join(" ")).collect();
        for pattern in &self.volatile {
            let pattern = Regex::new(pattern)?;
            lines = lines.iter().map(|line| pattern.replace_all(line, "#").into_owned()).collect();
        }
        Ok(lines)
    }
}

/// Runs an example against a server of its own, and returns the lines to show.
fn run(example: &Example) -> Result<String> {
    let server = Server::bootstrap()?;
    let (home, shell) = (server.home(), Shell::at(server.home()));
    symlink(root(), home.join("repository"))?;
    fs::write(home.join("example.setup"), &example.setup)?;
    fs::write(home.join("example.commands"), shell.map_paths(&example.commands)? + "\n")?;
    let log = home.join("example.log");
    let code = shell.spawn_line(". repository/tests/manual/run.sh", &log)?.wait_for_exit(EXAMPLE_TIMEOUT)?;
    ensure!(code == 0, "the example exited with {code}:\n{}", fs::read_to_string(&log)?);
    let output = fs::read_to_string(home.join("example.output"))?;
    ensure!(!output.trim().is_empty(), "the example printed nothing");
    let indented = |line: &str| format!("{}{line}", example.indent).trim_end().to_owned() + "\n";
    Ok(output.lines().map(indented).collect())
}

/// Checks the examples of a page. Output that differs only in volatile values is current.
fn check_page(path: &Path, rules: &Rules) -> Result<()> {
    let current = fs::read_to_string(path)?;
    let mut expected = current.clone();
    // Replacing from the end keeps the earlier ranges valid.
    for example in examples(&current)?.iter().rev() {
        let printed = run(example)?;
        if rules.stable_lines(&printed)? != rules.stable_lines(&current[example.output.clone()])? {
            eprintln!("{} now prints:\n{printed}", path.display());
            expected.replace_range(example.output.clone(), &printed);
        }
    }
    check_content(path, &current, &expected)
}

/// Checks the pages whose paths in the repository match the regular expression `group`.
fn check_pages(group: &str) -> Result<()> {
    let (group, rules) = (Regex::new(group)?, Rules::read()?);
    let selected = Regex::new(&std::env::var("MANUAL_PAGES").unwrap_or_default())?;
    let mut failures = Vec::new();
    for path in readme_and_task_pages()? {
        let page = path.strip_prefix(root())?.display().to_string();
        if group.is_match(&page)
            && selected.is_match(&page)
            && let Err(error) = check_page(&path, &rules)
        {
            failures.push(format!("{page}: {error:#}"));
        }
    }
    ensure!(failures.is_empty(), "{}", failures.join("\n\n"));
    Ok(())
}

#[test]
#[ignore = "e2e: slow"]
fn readme_getting_started_and_troubleshooting_pages_show_current_output() -> Result<()> {
    check_pages("^(README|docs/getting-started/|docs/troubleshooting/)")
}

#[test]
#[ignore = "e2e: slow"]
fn provisioning_pages_show_current_output() -> Result<()> {
    check_pages("^docs/provisioning/")
}

#[test]
#[ignore = "e2e: slow"]
fn cluster_pages_from_a_to_l_show_current_output() -> Result<()> {
    check_pages("^docs/clusters/[a-l]")
}

#[test]
#[ignore = "e2e: slow"]
fn other_cluster_pages_show_current_output() -> Result<()> {
    check_pages("^docs/clusters/[^a-l]")
}

#[test]
#[ignore = "e2e: slow"]
fn admin_pages_show_current_output() -> Result<()> {
    check_pages("^docs/admin/")
}

#[test]
fn every_task_page_has_generated_output_or_a_reason() -> Result<()> {
    let rules = Rules::read()?;
    let mut without_output = Vec::new();
    for path in readme_and_task_pages()? {
        let page = path.strip_prefix(root())?.display().to_string();
        let found = examples(&fs::read_to_string(&path)?).with_context(|| page.clone())?;
        if found.iter().all(|example| example.output.is_empty()) {
            without_output.push(page);
        }
    }
    let listed: Vec<String> = rules.run_elsewhere.keys().chain(rules.exempt.keys()).cloned().collect();
    let missing: Vec<_> = without_output.iter().filter(|page| !listed.contains(page)).collect();
    ensure!(missing.is_empty(), "show output in {missing:?}, or give the reason in tests/manual/rules.toml");
    let obsolete: Vec<_> = listed.iter().filter(|page| !without_output.contains(page)).collect();
    ensure!(obsolete.is_empty(), "remove {obsolete:?} from tests/manual/rules.toml");
    for (page, test) in &rules.run_elsewhere {
        let source = fs::read_to_string(root().join(test)).with_context(|| test.clone())?;
        ensure!(source.contains(page.trim_start_matches("docs/")), "{test} does not read {page}");
    }
    Ok(())
}

#[test]
fn comparison_ignores_volatile_values_but_no_word_or_column() -> Result<()> {
    let rules = Rules::read()?;
    let shown = "NAME  PHASE  AGE\nw1    Ready  9s\n";
    assert_eq!(rules.stable_lines(shown)?, rules.stable_lines("NAME   PHASE   AGE\nw1     Ready   12s\n")?);
    for (old, new) in [("Ready", "Failed"), ("w1", "w2"), ("  AGE", ""), ("  9s", ""), ("9s\n", "9s\nw2\n")] {
        assert_ne!(rules.stable_lines(shown)?, rules.stable_lines(&shown.replace(old, new))?, "{old}");
    }
    Ok(())
}
