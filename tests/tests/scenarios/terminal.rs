//! Tests the terminal dashboard in a real pseudo-terminal.

use anyhow::{Context as _, Result, ensure};
use muster_tests::{ClusterFile, LONG_TIMEOUT, MEDIUM_TIMEOUT, SHORT_TIMEOUT, Server, Terminal};

#[test]
#[ignore = "e2e: slow"]
fn terminal_dashboard_shows_a_machine_joining_and_restores_the_terminal_on_exit() -> Result<()> {
    let server = Server::bootstrap()?;
    ClusterFile::new("prod").pool("cp", "control-plane", "approve", &[]).apply(&server)?;
    let mut terminal = Terminal::of(&server, &["dashboard"])?;
    terminal
        .wait_for_screen(LONG_TIMEOUT, &["prod v1.36.2 (desired)", "1 of 1 servers, server 1 leads", "0 machines"])?;

    let mut machine = server.machine("host-1")?;
    machine.run(&server.endpoint()?, None, &[])?;
    terminal.wait_for_screen(LONG_TIMEOUT, &["Needs action", "host-1", "PendingApproval"])?;
    let id = server.nodes()?[0]["id"].as_str().context("it has an id")?.to_owned();
    server.done(&["node", "approve", &id, "--pool", "cp", "--yes"])?;
    terminal.wait_for_screen(LONG_TIMEOUT, &["✓ Ready", "control planes █████ 1 of 1"])?;
    terminal.press("\r")?;
    terminal.wait_for_screen(SHORT_TIMEOUT, &["Steps", "Done", "Time"])?;
    terminal.press("q")?;
    terminal.expect_clean_exit(MEDIUM_TIMEOUT)?;

    // Ctrl-C exits from any view.
    let mut terminal = Terminal::of(&server, &["dashboard"])?;
    terminal.wait_for_screen(LONG_TIMEOUT, &["Ready"])?;
    terminal.press("?")?;
    terminal.wait_for_screen(SHORT_TIMEOUT, &[" Keys "])?;
    terminal.press("\u{3}")?;
    terminal.expect_clean_exit(MEDIUM_TIMEOUT)
}

#[test]
fn dashboard_without_terminal_suggests_alternatives() -> Result<()> {
    let refused = Server::prepared("info")?.muster(&["dashboard"])?;
    ensure!(refused.code == 2, "{refused:?}");
    let names = ["muster dashboard --web", "muster status"];
    ensure!(names.iter().all(|name| refused.stderr.contains(name)), "{refused:?}");
    Ok(())
}
