//! Wrappers for `ip`, `tc` and `nft`.

use std::io::Write as _;
use std::path::Path;
use std::process::{Command, Stdio};

use anyhow::{Context as _, Result, ensure};

use crate::process::tool;

pub(super) fn ip(args: &[&str]) -> Result<()> {
    run("ip", args, "").map(drop)
}

pub(super) fn tc(args: &[&str]) -> Result<()> {
    run("tc", args, "").map(drop)
}

/// Loads nftables rules in a network namespace.
pub(super) fn nft(namespace: &str, rules: &str) -> Result<()> {
    let nft = tool("nft")?;
    run("ip", &["netns", "exec", namespace, &nft.to_string_lossy(), "-f", "-"], rules).map(drop)
}

/// Returns the names of all network namespaces.
pub(super) fn namespaces() -> Result<Vec<String>> {
    let listed = run("ip", &["netns", "list"], "")?;
    Ok(listed.lines().filter_map(|line| line.split_whitespace().next()).map(str::to_owned).collect())
}

/// Checks whether a process with this PID exists.
pub(super) fn process_exists(pid: u32) -> bool {
    Path::new("/proc").join(pid.to_string()).exists()
}

fn run(program: &str, args: &[&str], input: &str) -> Result<String> {
    let path = tool(program)?;
    let mut command = Command::new(path);
    command.args(args).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = command.spawn()?;
    child.stdin.take().context("no standard input")?.write_all(input.as_bytes())?;
    let output = child.wait_with_output()?;
    let stderr = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "{program} {args:?}: {}", stderr.trim());
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}
