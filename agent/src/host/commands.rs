//! Runs quick commands for their output.

use std::time::Duration;

use super::{Call, Host};
use crate::host;

/// The timeout for quick commands, such as printing a version.
const COMMAND_TIMEOUT: Duration = Duration::from_secs(20);

pub(crate) async fn first_line(host: &dyn Host, program: &'static str, arguments: &[&str]) -> String {
    output(host, program, arguments).await.first().map(|line| line.trim().to_owned()).unwrap_or_default()
}

/// Runs `program` and returns its stdout lines, or no lines if it fails.
pub(crate) async fn output(host: &dyn Host, program: &'static str, arguments: &[&str]) -> Vec<String> {
    match host.run(mk_call(program, arguments), &mut |_| {}).await {
        Ok(output) if output.succeeded() => output.stdout,
        _ => Vec::new(),
    }
}

/// Returns what [`output`] would, for a command whose output depends only on the binary.
pub(crate) async fn cached_output(host: &dyn Host, program: &'static str, arguments: &[&str]) -> Vec<String> {
    let output = host.run_cached(mk_call(program, arguments)).await;
    output.ok().filter(host::Output::succeeded).map(|output| output.stdout).unwrap_or_default()
}

pub(crate) async fn version_line(host: &dyn Host, program: &'static str, arguments: &[&str]) -> String {
    cached_output(host, program, arguments).await.first().map(|line| line.trim().to_owned()).unwrap_or_default()
}

pub(crate) fn mk_call(program: &'static str, arguments: &[&str]) -> Call {
    Call::new(program, arguments, COMMAND_TIMEOUT)
}

/// Runs a command that must succeed, and returns its standard output. The error names the command
/// and quotes its last line.
pub(crate) async fn run_checked(host: &dyn Host, call: Call) -> Result<String, String> {
    let command = format!("{} {}", call.program, call.arguments.join(" "));
    let why = match host.run(call, &mut |_| {}).await {
        Ok(output) if output.succeeded() => return Ok(output.stdout.join("\n")),
        Ok(output) => output.error_line().cloned().unwrap_or_default(),
        Err(error) => error.to_string(),
    };
    Err(format!("`{command}` failed: {why}"))
}
