//! `muster-agent console`: a status page for the machine's local console, with its identity, key
//! fingerprint and join status.

use std::io::{IsTerminal, Write as _};
use std::process::ExitCode;
use std::time::Duration;

use super::{DirectoryArgs, print};
use crate::facts::{self, Facts, Sources};
use crate::host::clock::unix_ms;
use crate::session::status::Status;

/// The refresh interval.
const REFRESH_INTERVAL: Duration = Duration::from_secs(1);
/// The minimum console width, in characters.
const COLUMNS: usize = 80;
/// The column in which the values of all rows begin.
const INDENT: usize = 14;
/// The length of the first line of the key fingerprint on the console: `sha256:` plus 32 hex
/// digits.
const KEY_HALF: usize = 7 + 32;
/// Moves the cursor to the top left and clears the screen.
const CLEAR: &str = "\x1b[H\x1b[2J";

/// Prints the status page once, or keeps refreshing it if standard output is a terminal.
pub(super) async fn run(dirs: &DirectoryArgs) -> ExitCode {
    let sources = Sources::new(&dirs.root, &dirs.dmi_dir);
    let mut last_page = String::new();
    loop {
        let page = page(&facts::read(&sources), Status::read(&dirs.state_dir).as_ref(), unix_ms());
        if !std::io::stdout().is_terminal() {
            print(&page);
            return ExitCode::SUCCESS;
        }
        if page != last_page {
            print(&format!("{CLEAR}{page}"));
            drop(std::io::stdout().flush());
            last_page = page;
        }
        tokio::time::sleep(REFRESH_INTERVAL).await;
    }
}

fn page(facts: &Facts, status: Option<&Status>, now_ms: u64) -> String {
    // The host name is the heading.
    let mut rows = Facts { hostname: String::new(), ..facts.summary() }.rows();
    match status {
        None => rows.push((
            "State",
            "the agent has not run yet: it starts when a kernel argument, a credential or /etc/muster/agent.toml \
             names a server"
                .to_owned(),
        )),
        Some(status) => {
            let node = [&status.cluster, &status.node].map(String::as_str).join("/");
            // The fingerprint is wider than the console, so it is split across 2 lines for visual
            // comparison.
            let (key, rest) = status.key.split_at_checked(KEY_HALF).unwrap_or((status.key.as_str(), ""));
            rows.extend([
                ("Fleet", status.servers.join(", ")),
                ("Key", key.to_owned()),
                ("", rest.to_owned()),
                ("Node", node.trim_matches('/').to_owned()),
                ("State", format!("{}, {}", status.phase, format_duration(now_ms.saturating_sub(status.since_ms)))),
                ("", status.message.clone()),
            ]);
        }
    }
    let lines = rows.iter().filter(|(_, value)| !value.is_empty()).map(|(name, value)| row(name, value));
    format!("Muster, on {}\n\n{}", strip_control_chars(&facts.hostname), lines.collect::<String>())
}

/// Formats a duration with a resolution of at least 1 minute, so that the console does not flicker.
fn format_duration(ms: u64) -> String {
    match ms / 60_000 {
        0 => "for less than a minute".to_owned(),
        minutes @ 1..120 => format!("for {minutes} min"),
        minutes => format!("for {} h", minutes / 60),
    }
}

/// Formats a labelled row, wrapping the value to the console width.
fn row(name: &str, value: &str) -> String {
    let mut text = format!("{name:<INDENT$}");
    let mut column = INDENT;
    for word in strip_control_chars(value).split_whitespace() {
        let width = word.chars().count();
        if column > INDENT && column + 1 + width >= COLUMNS {
            text.push_str(&format!("\n{:INDENT$}", ""));
            column = INDENT;
        } else if column > INDENT {
            text.push(' ');
            column += 1;
        }
        text.push_str(word);
        column += width;
    }
    text.push('\n');
    text
}

/// Replaces control characters. Text from firmware and servers is untrusted, and a terminal would
/// execute escape sequences.
fn strip_control_chars(text: &str) -> String {
    text.chars().map(|ch| if ch.is_control() { ' ' } else { ch }).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn console_page_shows_the_hostname_key_fingerprint_and_node_phase() {
        let facts = Facts { serial: "CZ\x1b[2J1".into(), ..facts::simulated("rack7-3") };
        let status = Status {
            key: format!("sha256:{}", "ab".repeat(32)),
            servers: vec!["https://10.0.0.5:9443".into()],
            phase: "PendingApproval".into(),
            message:
                "compare the fingerprint, then `muster node approve 01JABCDEF` on a machine where somebody may do that"
                    .into(),
            since_ms: 1,
            ..Status::default()
        };
        let page = page(&facts, Some(&status), 180_001);
        assert!(page.starts_with("Muster, on rack7-3\n") && !page.contains('\x1b'), "{page}");
        let half = "ab".repeat(16);
        assert!(page.contains(&format!("Key           sha256:{half}\n              {half}\n")), "{page}");
        assert!(page.contains("PendingApproval, for 3 min"), "{page}");
        assert!(page.lines().all(|line| line.chars().count() < COLUMNS), "{page}");
        assert!(page.contains("\n              ") && page.contains("muster node approve"), "{page}");
    }

    #[test]
    fn status_page_explains_how_to_start_the_agent_if_it_has_never_run() {
        let page = page(&facts::simulated("a"), None, 0);
        let words: Vec<&str> = page.split_whitespace().collect();
        assert!(words.join(" ").contains("/etc/muster/agent.toml names a server"), "{page}");
    }
}
