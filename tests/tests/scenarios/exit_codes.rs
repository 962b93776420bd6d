//! Checks every row of the table in `muster help exit-codes` against the real binary.

use std::collections::BTreeSet;
use std::fs;

use anyhow::{Context as _, Result};
use muster_tests::{MEDIUM_TIMEOUT, Server, eventually};

/// Returns the exit codes that the help lists.
fn documented(server: &Server) -> Result<BTreeSet<i32>> {
    let table = server.done(&["help", "exit-codes"])?;
    Ok(table.lines().filter_map(|line| line.split_whitespace().next()?.parse().ok()).collect())
}

/// Writes a context for `server` that uses a client certificate from the fleet of `other`, and
/// returns its path.
fn foreign_context(server: &Server, other: &Server) -> Result<String> {
    let theirs = other.user_config();
    let directory = theirs.parent().context("a directory")?.display().to_string();
    let text = fs::read_to_string(server.user_config())?;
    let text = text.replace("\"local.", &format!("\"{directory}/local."));
    let path = server.home().join("stranger.toml");
    fs::write(&path, text)?;
    Ok(path.display().to_string())
}

#[test]
#[ignore = "e2e: slow"]
fn every_documented_exit_code_occurs_as_described() -> Result<()> {
    let (mut server, other) = (Server::bootstrap()?, Server::bootstrap()?);
    let mut left = documented(&server)?;
    let mut ends = |server: &Server, code: i32, args: &[&str], expected: &str| -> Result<()> {
        let output = server.muster(args)?;
        assert_eq!(output.code, code, "{args:?}: {output:?}");
        assert!(output.stderr.contains(expected), "{args:?} does not say {expected:?}: {output:?}");
        left.remove(&code);
        Ok(())
    };
    let settings = server.home().join("server.toml").display().to_string();
    let stranger = foreign_context(&server, &other)?;
    ends(&server, 0, &["status"], "")?;
    ends(&server, 1, &["server", "run", "--config", &settings], "can't be bound")?;
    ends(&server, 2, &["status", "--no-such-option"], "--no-such-option")?;
    ends(&server, 3, &["cluster", "create", "prod", "--endpoint", "nowhere", "--kubernetes", "v1.36.2"], "endpoint")?;
    ends(&server, 4, &["describe", "node", "nobody"], "no node")?;
    ends(&server, 7, &["wait", "node/n1", "--for", "phase=Ready", "--timeout", "1s"], "timed out")?;
    ends(&server, 8, &["status", "--config", &stranger], "the client certificate is for fleet")?;

    let mut machine = other.machine("new")?;
    machine.run(&other.endpoint()?, None, &[])?;
    eventually("a pending machine", MEDIUM_TIMEOUT, || {
        other.nodes().ok().filter(|nodes| nodes.len() == 1).ok_or_else(String::new)
    })?;
    ends(&other, 9, &["status"], "")?;

    server.kill()?;
    ends(&server, 5, &["status"], "--server https://HOST:9445")?;

    let (key, disconnected) = (server.seal_key(), server.home().join("key-elsewhere"));
    fs::rename(&key, &disconnected)?;
    server.start()?;
    eventually("a sealed server", MEDIUM_TIMEOUT, || match server.http("/readyz") {
        Ok((503, body)) if body.contains(&*key.to_string_lossy()) => Ok(()),
        other => Err(format!("{other:?}")),
    })?;
    ends(&server, 6, &["status"], &format!("the server is sealed: {}", key.display()))?;
    ends(&server, 6, &["get", "nodes"], "Next: restore the server's seal key")?;
    assert!(left.is_empty(), "documented and not seen: {left:?}");

    fs::rename(&disconnected, &key)?;
    server.wait_ready()?;
    assert_eq!(server.muster(&["status"])?.code, 0, "the server unseals automatically");
    Ok(())
}
