//! Runs quick commands for their output.

use std::time::Duration;

use tokio_util::sync::CancellationToken;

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
    let arguments = arguments.iter().map(|argument| (*argument).to_owned()).collect();
    Call { program, arguments, stdin: None, limit: COMMAND_TIMEOUT, stop: CancellationToken::new() }
}
