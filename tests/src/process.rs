//! Starts, monitors and kills child processes. Each runs in its own process group, so that signals
//! also reach its children, and is killed when its handle is dropped.

use std::fs::{File, OpenOptions};
use std::io::Write as _;
use std::os::unix::process::{CommandExt as _, ExitStatusExt as _};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use rustix::process::{Pid, Signal, kill_process_group};

use crate::eventually;

/// Number of log lines to show when a test fails.
const TAIL_LINES: usize = 40;

/// The exit code and output of a finished command.
#[derive(Clone, Debug)]
pub struct Output {
    /// The exit code, or 128 plus the signal number if a signal terminated the command.
    pub code: i32,
    /// Standard output.
    pub stdout: String,
    /// Standard error.
    pub stderr: String,
}

impl Output {
    /// Checks whether `muster` with `args` succeeded. For `status`, exit code 9 (attention needed)
    /// also counts as success.
    pub fn is_success(&self, args: &[&str]) -> bool {
        self.code == 0 || (self.code == 9 && args.first() == Some(&"status"))
    }
}

/// Finds an installed program. Also searches `sbin`, which is often not on `PATH`.
pub(crate) fn tool(name: &str) -> Result<PathBuf> {
    let path = std::env::var_os("PATH").unwrap_or_default();
    let directories = std::env::split_paths(&path).chain(["/usr/sbin", "/sbin"].map(PathBuf::from));
    let found = directories.map(|directory| directory.join(name)).find(|program| program.is_file());
    found.with_context(|| format!("`{name}` is not installed; run this test with `tests/run`, which installs it"))
}

/// Returns a command with a minimal environment and `HOME` set to `home`.
pub(crate) fn command(program: &Path, home: &Path) -> Command {
    let mut command = Command::new(program);
    command.env_clear().env("HOME", home);
    for name in ["PATH", "TMPDIR", "LD_LIBRARY_PATH", "LLVM_PROFILE_FILE", "RUST_BACKTRACE", "PLANTED_BUG"] {
        if let Some(value) = std::env::var_os(name) {
            command.env(name, value);
        }
    }
    command
}

/// Prepends `library` to the command's `LD_PRELOAD`.
pub(crate) fn preload(command: &mut Command, library: &Path) {
    let before = command.get_envs().find(|(name, _)| *name == "LD_PRELOAD").and_then(|(_, value)| value);
    let mut libraries = library.as_os_str().to_owned();
    for more in before.into_iter() {
        libraries.push(":");
        libraries.push(more);
    }
    command.env("LD_PRELOAD", libraries);
}

/// Compiles `src/NAME.c` into a shared library under `home` for [`preload`], and returns its path.
pub(crate) fn build_shim(home: &Path, name: &str) -> Result<PathBuf> {
    let source = Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("src/{name}.c"));
    let shim = home.join(format!("{name}.so"));
    let mut compiler = Command::new("cc");
    compiler.args(["-O2", "-Wall", "-Wextra", "-Werror", "-shared", "-fPIC", "-o"]).arg(&shim).arg(source);
    let compiled = compiler.args(["-ldl", "-lpthread"]).status().context("a C compiler is needed, as `cc`")?;
    ensure!(compiled.success(), "{name}.c does not compile");
    Ok(shim)
}

/// Runs a command to completion with `input` on its standard input.
pub(crate) fn run(mut command: Command, input: &str) -> Result<Output> {
    let program = command.get_program().to_owned();
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).process_group(0);
    let mut child = command.spawn().with_context(|| format!("{} can't be started", program.display()))?;
    feed(&mut child, input)?;
    let output = child.wait_with_output()?;
    Ok(Output {
        code: code_of(output.status),
        stdout: String::from_utf8_lossy(&output.stdout).into_owned(),
        stderr: String::from_utf8_lossy(&output.stderr).into_owned(),
    })
}

fn feed(child: &mut Child, input: &str) -> Result<()> {
    let mut stdin = child.stdin.take().context("no standard input")?;
    match stdin.write_all(input.as_bytes()) {
        // The child closed its standard input without reading it.
        Err(error) if error.kind() == std::io::ErrorKind::BrokenPipe => Ok(()),
        written => Ok(written?),
    }
}

fn code_of(status: ExitStatus) -> i32 {
    status.code().or_else(|| status.signal().map(|signal| 128 + signal)).unwrap_or(-1)
}

/// A background process whose output goes to a log file. It is killed on drop.
#[derive(Debug)]
pub(crate) struct Process {
    child: Child,
    log: PathBuf,
    code: Option<i32>,
}

impl Process {
    /// Spawns `command` with `input` on its standard input. Standard output and error are appended
    /// to `log`.
    pub(crate) fn start(mut command: Command, input: &str, log: &Path) -> Result<Self> {
        let program = command.get_program().to_owned();
        let file = open_log(log)?;
        command.stdin(Stdio::piped()).stdout(file.try_clone()?).stderr(file).process_group(0);
        let mut child = command.spawn().with_context(|| format!("{} can't be started", program.display()))?;
        feed(&mut child, input)?;
        Ok(Self { child, log: log.to_owned(), code: None })
    }

    /// Returns the PID.
    pub(crate) fn id(&self) -> u32 {
        self.child.id()
    }

    /// Returns the exit code, or `None` if the process is still running.
    pub(crate) fn try_wait(&mut self) -> Result<Option<i32>> {
        if self.code.is_none() {
            self.code = self.child.try_wait()?.map(code_of);
        }
        Ok(self.code)
    }

    /// Waits for the process to exit and returns its exit code.
    pub(crate) fn wait(&mut self, within: Duration) -> Result<i32> {
        let log = self.log.clone();
        eventually("the process to exit", within, || match self.try_wait() {
            Ok(Some(code)) => Ok(code),
            Ok(None) => Err(format!("still running; its log ends with:\n{}", tail(&log))),
            Err(error) => Err(error.to_string()),
        })
    }

    /// Sends SIGKILL to the process group and waits for the process to exit.
    pub(crate) fn kill(&mut self) -> Result<()> {
        self.signal(Signal::KILL)?;
        self.child.wait()?;
        Ok(())
    }

    /// Sends SIGKILL to the process group without waiting.
    pub(crate) fn send_sigkill(&self) -> Result<()> {
        Ok(kill_process_group(Pid::from_child(&self.child), Signal::KILL)?)
    }

    /// Sends SIGTERM to the process group. Use [`Process::wait`] to wait for the exit.
    pub(crate) fn terminate(&mut self) -> Result<()> {
        self.signal(Signal::TERM)
    }

    /// Sends `signal` to the process group, unless the process has exited.
    pub(crate) fn signal(&mut self, signal: Signal) -> Result<()> {
        if self.try_wait()?.is_some() {
            return Ok(());
        }
        match kill_process_group(Pid::from_child(&self.child), signal) {
            Ok(()) | Err(rustix::io::Errno::SRCH) => Ok(()),
            Err(error) => Err(error.into()),
        }
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        if std::thread::panicking() || crate::eventually::HAS_TIMED_OUT.get() {
            eprintln!("--- {} ends with:\n{}", self.log.display(), tail(&self.log));
        }
        let _ = self.kill();
    }
}

fn open_log(path: &Path) -> Result<File> {
    let file = OpenOptions::new().create(true).append(true).open(path);
    file.with_context(|| format!("{} can't be opened", path.display()))
}

/// Returns the last lines of a log file.
pub(crate) fn tail(log: &Path) -> String {
    let text = std::fs::read(log).map(|bytes| String::from_utf8_lossy(&bytes).into_owned()).unwrap_or_default();
    let lines: Vec<&str> = text.lines().collect();
    lines[lines.len().saturating_sub(TAIL_LINES)..].join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{MEDIUM_TIMEOUT, SHORT_TIMEOUT};

    fn mk_shell(home: &Path) -> Command {
        command(Path::new("/bin/sh"), home)
    }

    #[test]
    fn run_captures_output_and_exit_code() {
        let home = tempfile::tempdir().unwrap();
        let output = run(mk_shell(home.path()), "echo out; echo err >&2; exit 3").unwrap();
        assert_eq!((output.code, output.stdout.as_str(), output.stderr.as_str()), (3, "out\n", "err\n"));
        assert_eq!(run(mk_shell(home.path()), "kill -KILL $$").unwrap().code, 128 + 9);
    }

    #[test]
    fn kill_terminates_child_processes() {
        let home = tempfile::tempdir().unwrap();
        let (log, pid) = (home.path().join("log"), home.path().join("pid"));
        let script = format!("sleep 600 & echo $! > {0}.new && mv {0}.new {0}; wait", pid.display());
        let mut process = Process::start(mk_shell(home.path()), &script, &log).unwrap();
        let read = || std::fs::read_to_string(&pid).map_err(|error| error.to_string());
        let child = eventually("the child's pid", MEDIUM_TIMEOUT, read).unwrap();
        process.kill().unwrap();
        let state = || std::fs::read_to_string(format!("/proc/{}/stat", child.trim())).unwrap_or_default();
        // An unreaped zombie counts as terminated.
        let has_exited = || if state().is_empty() || state().contains(") Z ") { Ok(()) } else { Err(state()) };
        eventually("the child to exit", SHORT_TIMEOUT, has_exited).unwrap();
    }
}
