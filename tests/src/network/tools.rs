//! The programs that set a network up.

use std::io::Write as _;
use std::net::Ipv4Addr;
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::OnceLock;

use anyhow::{Context as _, Result, ensure};

use super::Faults;
use crate::process::tool;

/// Why this machine can't have a network of ours. Tried once: the tests of one process would meet
/// in the namespace.
pub(super) fn why_not() -> Option<String> {
    static TRIED: OnceLock<Option<String>> = OnceLock::new();
    TRIED.get_or_init(try_one).clone()
}

fn try_one() -> Option<String> {
    if let Some(missing) = ["ip", "nft", "tc"].into_iter().find(|name| tool(name).is_none()) {
        return Some(format!("`{missing}` is not installed"));
    }
    let probe = format!("muster-{}-probe", std::process::id());
    let tried = ip(&["netns", "add", &probe]).and_then(|()| {
        ip(&["-n", &probe, "link", "add", "probe", "type", "bridge"])?;
        nft(&probe, &Faults::default().loss(1).filter(0, &[0, 1].map(|last| Ipv4Addr::new(198, 18, 0, last))))
    });
    let _ = ip(&["netns", "delete", &probe]);
    tried.err().map(|error| format!("no network namespace of ours, or no packet filter in it: {error:#}"))
}

pub(super) fn ip(args: &[&str]) -> Result<()> {
    run("ip", args, "").map(drop)
}

pub(super) fn tc(args: &[&str]) -> Result<()> {
    run("tc", args, "").map(drop)
}

/// Loads rules in a namespace.
pub(super) fn nft(namespace: &str, rules: &str) -> Result<()> {
    let nft = tool("nft").context("no nft")?;
    run("ip", &["netns", "exec", namespace, &nft.to_string_lossy(), "-f", "-"], rules).map(drop)
}

/// Names of all network namespaces.
pub(super) fn namespaces() -> Result<Vec<String>> {
    let listed = run("ip", &["netns", "list"], "")?;
    Ok(listed.lines().filter_map(|line| line.split_whitespace().next()).map(str::to_owned).collect())
}

/// Whether a process with this id lives.
pub(super) fn is_process(pid: u32) -> bool {
    Path::new("/proc").join(pid.to_string()).exists()
}

fn run(program: &str, args: &[&str], input: &str) -> Result<String> {
    let path = tool(program).with_context(|| format!("no {program}"))?;
    let mut command = Command::new(path);
    command.args(args).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = command.spawn()?;
    child.stdin.take().context("no standard input")?.write_all(input.as_bytes())?;
    let output = child.wait_with_output()?;
    let words = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "{program} {args:?}: {}", words.trim());
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}
