//! Runs the containers of a copy with the runtime's own CLI. They belong to no Pod, so the CRI does not list them, and
//! the kubelet neither restarts nor collects them.

use std::time::Duration;

use tokio::sync::watch;
use tokio::time::sleep;
use tokio_util::task::AbortOnDropHandle;

use super::{CopyError, ROOT};
use crate::clients::SharedHost;
use crate::host::commands::{mk_call, run_checked};
use crate::host::confinement;
use crate::host::content::read_text;
use crate::host::{Call, Exit, Output};
use crate::instruction::JobKind;
use crate::jobs::JobReporter;
use crate::jobs::kubeadm::Kubeadm;
use crate::jobs::kubeadm::image_pulls::other_loader;
use crate::jobs::restore::containerd_name;
use crate::report::clip;

pub(super) const API_SERVER: &str = "muster-copy-kube-apiserver";
pub(super) const ETCD: &str = "muster-copy-etcd";
pub(super) const ETCDUTL: &str = "muster-copy-etcdutl";
/// All containers, in the order of their removal.
pub(super) const NAMES: [&str; 3] = [API_SERVER, ETCD, ETCDUTL];

/// The rate at which each container may read from the disk, and write to it. The live etcd may share that disk.
const DISK_BYTES_PER_SECOND: u64 = 64 << 20;
/// The interval between checks for a container's process. Its disk I/O has no limit until it is found.
const START_INTERVAL: Duration = Duration::from_millis(20);
/// The maximum length of a quoted error, in bytes. It leaves room for context in the job's message.
const ERROR_BYTES_MAX: usize = 700;

/// A container to start.
pub(super) struct Spec<'a> {
    pub(super) name: &'static str,
    pub(super) image: &'a str,
    /// The program and its arguments.
    pub(super) command: Vec<String>,
    /// The bind mounts, as the source and the target.
    pub(super) mounts: Vec<(String, String)>,
    pub(super) memory_bytes: u64,
    /// The container whose network it joins. Without one, it gets a network with only a loopback interface.
    pub(super) network: Option<&'a Container>,
}

/// The machine's container runtime.
pub(super) struct Runtime {
    host: SharedHost,
    socket: String,
}

/// A container that has started. Only [`Runtime::remove`] ends it.
pub(super) struct Container {
    name: &'static str,
    /// The ID of its process, or 0 if it had ended before it was found.
    pub(super) pid: i32,
    progress: watch::Receiver<Progress>,
    _cli: AbortOnDropHandle<()>,
}

#[derive(Default)]
struct Progress {
    /// The last error that the container has logged.
    last_error: String,
    /// Set once the container has ended: why it failed, or `None` if it succeeded.
    end: Option<Option<Ending>>,
}

/// The reason why a container has failed.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Ending {
    /// Its program has exited with this error.
    Error(String),
    /// The runtime or the kernel has ended it.
    External(String),
}

impl Runtime {
    pub(super) async fn of(kubeadm: &Kubeadm) -> Self {
        Self { host: kubeadm.host.clone(), socket: kubeadm.image_pulls().await.socket }
    }

    fn call(&self, arguments: &[&str]) -> Call {
        match other_loader(&self.socket) {
            Some(program) => mk_call(program, arguments),
            None => mk_call("ctr", &[&["--address", self.socket.as_str(), "--namespace=k8s.io"], arguments].concat()),
        }
    }

    async fn run(&self, arguments: &[&str]) -> Result<String, String> {
        run_checked(self.host.as_ref(), self.call(arguments)).await
    }

    /// Kills and deletes the containers with these names, and checks that the runtime no longer lists them.
    pub(super) async fn remove(&self, names: &[&str]) -> Result<(), String> {
        let is_containerd = other_loader(&self.socket).is_none();
        let (list, removals): (&[&str], &[&[&str]]) = match is_containerd {
            true => (&["containers", "list", "--quiet"], &[&["tasks", "delete", "--force"], &["containers", "delete"]]),
            false => (&["ps", "--all", "--format={{.Names}}"], &[&["rm", "--force"]]),
        };
        let listed = self.run(list).await?;
        let present: Vec<&str> = names.iter().copied().filter(|name| listed.lines().any(|it| it == *name)).collect();
        for name in &present {
            for removal in removals {
                drop(self.run(&[*removal, &[*name]].concat()).await);
            }
        }
        if is_containerd {
            // A CLI that was killed may have created the root file system of a container, but not its record.
            for name in names {
                drop(self.run(&["snapshots", "delete", name]).await);
            }
        }
        let listed = if present.is_empty() { listed } else { self.run(list).await? };
        match names.iter().find(|name| listed.lines().any(|it| it == **name)) {
            Some(name) => Err(format!("the container runtime does not remove the container {name}")),
            None => Ok(()),
        }
    }

    /// Starts a container, and limits its memory, its CPU time and its disk I/O.
    pub(super) async fn start(&self, spec: &Spec<'_>, reporter: &JobReporter) -> Result<Container, CopyError> {
        let (name, memory_bytes, host) = (spec.name, spec.memory_bytes, self.host.clone());
        host.remove(&pid_file(name))?;
        let arguments = match other_loader(&self.socket) {
            Some(_) => docker_arguments(spec),
            None => {
                let stored = self.host.images(&self.socket).await.unwrap_or_default();
                ctr_arguments(spec, &containerd_name(spec.image, &stored))
            }
        };
        let limit = Duration::from_millis(JobKind::RunSnapshotCopy.limit_ms());
        let call = Call { limit, ..self.call(&arguments.iter().map(String::as_str).collect::<Vec<_>>()) };
        let (sender, progress) = watch::channel(Progress::default());
        let cli = AbortOnDropHandle::new(tokio::spawn(async move {
            let program = call.program;
            let mut on_line = |line: &str| {
                if is_logged_error(line) {
                    sender.send_modify(|progress| progress.last_error = clip(line, ERROR_BYTES_MAX));
                }
            };
            let end = match host.run(call, &mut on_line).await {
                Ok(output) => ending(program, &output, memory_bytes),
                Err(error) => Some(Ending::External(format!("{program} could not be run: {error}"))),
            };
            sender.send_modify(|progress| progress.end = Some(end));
        }));
        let mut container = Container { name, pid: 0, progress, _cli: cli };
        while container.pid == 0 && !container.has_ended() {
            sleep(START_INTERVAL).await;
            container.pid = self.pid(name).await.unwrap_or(0);
        }
        if container.pid > 0 {
            let limited = confinement::prefer_to_kill(container.pid).and_then(|()| {
                confinement::throttle_disk(container.pid, &self.host.real_path(ROOT), DISK_BYTES_PER_SECOND)
            });
            // ZFS and btrfs have no device that the kernel could throttle.
            if let Err(error) = limited {
                reporter.line(format!("warning: cannot limit the disk I/O of {name}: {error}"));
            }
        }
        Ok(container)
    }

    async fn pid(&self, name: &str) -> Option<i32> {
        match other_loader(&self.socket) {
            Some(_) => self.run(&["inspect", "--format={{.State.Pid}}", name]).await.ok()?.trim().parse().ok(),
            None => read_text(self.host.as_ref(), &pid_file(name)).trim().parse().ok(),
        }
    }
}

impl Container {
    fn has_ended(&self) -> bool {
        self.progress.borrow().end.is_some()
    }

    /// Returns the last error that the container has logged, if any.
    pub(super) fn last_error(&self) -> String {
        self.progress.borrow().last_error.clone()
    }

    /// Waits until the container has ended.
    pub(super) async fn wait(&self) -> Result<(), CopyError> {
        let mut progress = self.progress.clone();
        let end = progress.wait_for(|it| it.end.is_some()).await.ok().and_then(|it| it.end.clone());
        let component = self.name.trim_start_matches("muster-copy-");
        match end {
            Some(None) => Ok(()),
            Some(Some(Ending::Error(why))) => Err(CopyError::Failed(format!("{component}: {why}"))),
            Some(Some(Ending::External(why))) => Err(CopyError::Skipped(format!("{component}: {why}"))),
            None => Err(CopyError::Skipped(format!("{component} was stopped"))),
        }
    }

    /// Waits until a container that should keep running has ended.
    pub(super) async fn exited(&self) -> CopyError {
        self.wait().await.err().unwrap_or_else(|| CopyError::Skipped(format!("{} was stopped", self.name)))
    }
}

fn pid_file(name: &str) -> String {
    format!("{ROOT}/{name}.pid")
}

/// Returns the environment variable with which Go collects garbage before the kernel would kill the program.
fn go_memory_limit(spec: &Spec<'_>) -> String {
    format!("--env=GOMEMLIMIT={}", spec.memory_bytes / 10 * 8)
}

fn ctr_arguments(spec: &Spec<'_>, image: &str) -> Vec<String> {
    let mut words = ["run", "--read-only", "--cpus=1", "--cpu-shares=2"].map(String::from).to_vec();
    words.extend([format!("--memory-limit={}", spec.memory_bytes), go_memory_limit(spec)]);
    words.extend([format!("--pid-file={}", pid_file(spec.name)), format!("--fifo-dir={ROOT}/fifo")]);
    words.extend(spec.network.map(|other| format!("--with-ns=network:/proc/{}/ns/net", other.pid)));
    words
        .extend(spec.mounts.iter().map(|(from, to)| format!("--mount=type=bind,src={from},dst={to},options=rbind:rw")));
    words.extend([image, spec.name].map(String::from));
    words.extend(spec.command.iter().cloned());
    words
}

/// Returns the arguments for `docker` and `podman`.
fn docker_arguments(spec: &Spec<'_>) -> Vec<String> {
    let fixed =
        ["run", "--read-only", "--cpus=1", "--cpu-shares=2", "--security-opt=label=disable", "--name", spec.name];
    let mut words = fixed.map(String::from).to_vec();
    words.extend([format!("--memory={}", spec.memory_bytes), go_memory_limit(spec)]);
    words.push(
        spec.network.map_or_else(|| "--network=none".to_owned(), |it| format!("--network=container:{}", it.name)),
    );
    words.extend(spec.mounts.iter().map(|(from, to)| format!("--volume={from}:{to}")));
    words.extend(spec.command.first().map(|program| format!("--entrypoint={program}")));
    words.push(spec.image.to_owned());
    words.extend(spec.command.iter().skip(1).cloned());
    words
}

/// Checks whether klog or etcd has logged `line` as an error.
fn is_logged_error(line: &str) -> bool {
    let is_klog = line.starts_with(['E', 'F']) && line.get(1..5).is_some_and(|day| day.parse::<u16>().is_ok());
    is_klog || line.starts_with(r#"{"level":"error""#)
}

/// Returns why the container that the CLI `program` has run has failed, if it has.
fn ending(program: &str, output: &Output, memory_bytes: u64) -> Option<Ending> {
    let is_fatal = |line: &&String| {
        ["Error:", "error:", "panic:", "fatal error:", r#"{"level":"fatal""#, r#"{"level":"panic""#]
            .iter()
            .any(|start| line.starts_with(start))
            || (line.starts_with('F') && is_logged_error(line))
            || line.contains(r#""command failed""#)
    };
    let last = output.lines.iter().rfind(is_fatal).or_else(|| output.error_line()).map_or("", String::as_str);
    // klog's header ends with the source file. etcd's JSON ends with a stack trace.
    let last = last.split_once("] ").filter(|_| is_logged_error(last)).map_or(last, |(_, text)| text);
    let last = clip(last.split(r#","stacktrace""#).next().unwrap_or(last), ERROR_BYTES_MAX);
    Some(match output.exit {
        Exit::Code(Some(0)) => return None,
        Exit::Code(Some(137)) => {
            Ending::External(format!("killed, probably at its memory limit of {} MiB", memory_bytes >> 20))
        }
        // docker and podman report their own errors with these codes.
        Exit::Code(Some(125..=127)) => Ending::External(last),
        Exit::Code(Some(_))
            if last.starts_with(&format!("{program}: ")) || last.contains("no space left on device") =>
        {
            Ending::External(last)
        }
        // klog exits with 255 after a fatal error.
        Exit::Code(Some(..128 | 255)) => Ending::Error(last),
        Exit::Code(_) | Exit::Stopped | Exit::TimedOut => Ending::External("stopped by a signal".to_owned()),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn end(code: i32, lines: &[&str]) -> Option<Ending> {
        let lines = lines.iter().map(|line| (*line).to_owned()).collect();
        ending("ctr", &Output { exit: Exit::Code(Some(code)), stdout: Vec::new(), lines }, 512 << 20)
    }

    #[test]
    fn only_the_error_of_the_program_itself_counts_against_the_snapshot() {
        let fatal = r#"E0108 19:40:01.1 1 run.go:72] "command failed" err="bad key""#;
        assert_eq!(end(1, &[fatal, "I0108 stopped"]), Some(Ending::Error(r#""command failed" err="bad key""#.into())));
        assert_eq!(end(2, &["panic: page 7", "main.main()"]), Some(Ending::Error("panic: page 7".into())));
        assert_eq!(end(0, &[]), None);
        for (code, line) in
            [(1, "ctr: failed to create shim task"), (137, ""), (143, ""), (1, "no space left on device")]
        {
            assert!(matches!(end(code, &[line]), Some(Ending::External(_))), "{code} {line}");
        }
    }
}
