//! Runs each command in its own process group, so that no child outlives its timeout, its job or
//! the agent.

use std::ffi::OsStr;
use std::fs;
use std::io;
use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process, kill_process_group};
use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::process::{Child, Command};
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep, timeout};

use super::{Call, Exit, LINE_BYTES_MAX, LINES_MAX, OnLine, Output};

/// The environment variable that tags the agent's child processes and their descendants.
pub(super) const TAG: &str = "MUSTER_AGENT_CALL";

/// The time between SIGTERM and SIGKILL. kubeadm has no state to save, so a short time is enough.
const GRACE: Duration = Duration::from_secs(5);

/// The capacity of the output queue, in lines. When it is full, the child process blocks on its
/// pipe.
const LINE_QUEUE_CAPACITY: usize = 64;

struct OutputLine {
    from_stdout: bool,
    text: String,
}

/// Runs the executable at `path` to completion, with `search` as its PATH. `variables` holds further
/// ones as `NAME=VALUE` lines.
pub(super) async fn run(
    path: &Path,
    arguments: &[String],
    (tag, search, variables): (&str, &OsStr, &str),
    mut call: Call,
    on_line: OnLine<'_>,
) -> io::Result<Output> {
    if call.stop.is_cancelled() {
        return Ok(Output { exit: Exit::Stopped, stdout: Vec::new(), lines: Vec::new() });
    }
    let mut child = Command::new(path)
        .args(arguments)
        .envs(variables.lines().filter_map(|line| line.split_once('=')))
        .env(TAG, tag)
        .env("PATH", search)
        // These variables are only for the agent, and one of them is a credential.
        .env_remove("MUSTER_AGENT_TOKEN")
        .env_remove("CREDENTIALS_DIRECTORY")
        .env_remove("NOTIFY_SOCKET")
        .stdin(if call.stdin.is_some() { Stdio::piped() } else { Stdio::null() })
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .process_group(0)
        .kill_on_drop(true)
        .spawn()?;
    let (lines, mut received) = mpsc::channel(LINE_QUEUE_CAPACITY);
    if let Some(stdout) = child.stdout.take() {
        tokio::spawn(read_lines(stdout, true, lines.clone()));
    }
    if let Some(stderr) = child.stderr.take() {
        tokio::spawn(read_lines(stderr, false, lines));
    }
    if let (Some(mut stdin), Some(content)) = (child.stdin.take(), call.stdin.take()) {
        tokio::spawn(async move {
            // If the program ends without reading, its exit code shows the failure.
            drop(stdin.write_all(&content).await);
        });
    }
    let group = child.id().and_then(|id| i32::try_from(id).ok()).and_then(Pid::from_raw);
    let mut output = Output { exit: Exit::Code(None), stdout: Vec::new(), lines: Vec::new() };
    let deadline = Instant::now() + call.limit;
    let mut printing = true;
    output.exit = loop {
        tokio::select! {
            biased;
            () = call.stop.cancelled() => break Exit::Stopped,
            () = tokio::time::sleep_until(deadline) => break Exit::TimedOut,
            line = received.recv(), if printing => match line {
                Some(line) => record_line(&mut output, line, on_line),
                None => printing = false,
            },
            // Do not wait for the pipes to close: a daemon started by the child may keep them open
            // forever. The child's own output is already buffered.
            status = child.wait() => break Exit::Code(status?.code()),
        }
    };
    if !matches!(output.exit, Exit::Code(_)) {
        terminate_group(group, &mut child).await;
    }
    drain(&mut received, &mut output, on_line).await;
    Ok(output)
}

fn record_line(output: &mut Output, line: OutputLine, on_line: OnLine<'_>) {
    on_line(&line.text);
    if line.from_stdout && output.stdout.len() < LINES_MAX {
        output.stdout.push(line.text.clone());
    }
    if output.lines.len() >= LINES_MAX {
        output.lines.remove(0);
    }
    output.lines.push(line.text);
}

/// Collects the output that is still buffered after the process has exited.
async fn drain(received: &mut mpsc::Receiver<OutputLine>, output: &mut Output, on_line: OnLine<'_>) {
    // Bound the wait, because a daemon started by the child may keep writing.
    let until = Instant::now() + Duration::from_secs(1);
    while let Ok(Some(line)) = tokio::time::timeout_at(until, received.recv()).await {
        record_line(output, line, on_line);
    }
}

async fn read_lines(stream: impl AsyncRead + Unpin, from_stdout: bool, lines: mpsc::Sender<OutputLine>) {
    let mut reader = BufReader::new(stream);
    let mut bytes = Vec::new();
    loop {
        bytes.clear();
        let limit = u64::try_from(LINE_BYTES_MAX).unwrap_or(u64::MAX);
        match (&mut reader).take(limit).read_until(b'\n', &mut bytes).await {
            Ok(0) | Err(_) => return,
            Ok(_) => {}
        }
        let text = String::from_utf8_lossy(&bytes).trim_end_matches(['\n', '\r']).to_owned();
        if lines.send(OutputLine { from_stdout, text }).await.is_err() {
            return;
        }
    }
}

/// Terminates a process group: SIGTERM, a grace period, then SIGKILL.
async fn terminate_group(group: Option<Pid>, child: &mut Child) {
    let Some(group) = group else { return };
    // An error means that the group is gone.
    if kill_process_group(group, Signal::TERM).is_err() {
        return;
    }
    let signalled_at = Instant::now();
    // Reap the child. The rest of its group can only be signalled, not waited for.
    drop(timeout(GRACE, child.wait()).await);
    while signalled_at.elapsed() < GRACE && kill_process_group(group, Signal::TERM).is_ok() {
        sleep(Duration::from_millis(20)).await;
    }
    let _ignored = kill_process_group(group, Signal::KILL);
    drop(child.wait().await);
}

/// Terminates processes left by an earlier run of the agent. A process matches if its name is in
/// `names` and its [`TAG`] environment variable equals `tag`.
///
/// The name filter spares daemons that inherited the variable, such as a kubelet that kubeadm
/// started.
pub(super) async fn terminate_tagged(tag: &str, names: &[&str]) {
    let env_entry = format!("{TAG}={tag}");
    let signalled_at = Instant::now();
    loop {
        let orphans = find_tagged(&env_entry, names);
        if orphans.is_empty() {
            return;
        }
        let signal = if signalled_at.elapsed() < GRACE { Signal::TERM } else { Signal::KILL };
        for pid in orphans {
            tracing::warn!(
                pid = pid.as_raw_nonzero().get(),
                "terminating a process left by an earlier run of this agent"
            );
            let _ignored = kill_process(pid, signal);
        }
        if signalled_at.elapsed() > GRACE * 4 {
            tracing::error!("cannot terminate a process left by an earlier run; continuing");
            return;
        }
        sleep(Duration::from_millis(100)).await;
    }
}

/// Lists the processes that have one of `names` and the environment entry `env_entry`.
pub(super) fn find_tagged(env_entry: &str, names: &[&str]) -> Vec<Pid> {
    let mut found = find_by_name(names);
    // The environment of other users' processes is unreadable.
    found.retain(|pid| {
        fs::read(format!("/proc/{}/environ", pid.as_raw_nonzero()))
            .is_ok_and(|environ| environ.split(|byte| *byte == 0).any(|pair| pair == env_entry.as_bytes()))
    });
    found
}

/// Returns a process with this name that is running as root in the host's PID namespace.
/// Non-root and containerised processes are ignored, so that a user or Pod cannot block the agent
/// by running a process with that name.
pub(super) fn find_on_host(name: &str) -> Option<Pid> {
    find_by_name(&[name]).into_iter().find(|pid| {
        let status = fs::read_to_string(format!("/proc/{}/status", pid.as_raw_nonzero())).unwrap_or_default();
        let values = |key| status.lines().find_map(|line| line.strip_prefix(key)).unwrap_or_default();
        // Check the real UID, because any user can run a setuid binary through a link with any
        // name. NSpid has one ID for each nested PID namespace.
        values("Uid:").split_whitespace().next() == Some("0") && values("NSpid:").split_whitespace().count() <= 1
    })
}

/// Lists the live processes that have one of `names`.
pub(super) fn find_by_name(names: &[&str]) -> Vec<Pid> {
    let Ok(entries) = fs::read_dir("/proc") else {
        return Vec::new();
    };
    entries
        .flatten()
        .filter_map(|entry| entry.file_name().to_str()?.parse::<i32>().ok())
        .filter(|pid| {
            let name = fs::read_to_string(format!("/proc/{pid}/comm")).unwrap_or_default();
            // Kernel threads and zombies have no command line.
            names.contains(&name.trim_end())
                && fs::read(format!("/proc/{pid}/cmdline")).is_ok_and(|line| !line.is_empty())
        })
        .filter_map(Pid::from_raw)
        .collect()
}
