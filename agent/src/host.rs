//! The agent's interface to the machine: files, processes, sockets, the clock and the container runtime.
//!
//! This is the lowest layer: it imports nothing from the rest of the agent.

pub(crate) mod boot;
pub mod clock;
pub(crate) mod commands;
pub(crate) mod confinement;
pub(crate) mod content;
mod disk;
pub(crate) mod machine;
pub(crate) mod manifests;
pub(crate) mod network_files;
pub(crate) mod network_manager;
mod output_cache;
mod pod_network;
mod process;
pub(crate) mod service;
pub(crate) mod sockets;
pub(crate) mod static_pods;
pub(crate) mod virtual_ips;

use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher, Hash};
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;
use std::time::Duration;

use async_trait::async_trait;
use tokio_util::sync::CancellationToken;
use zeroize::Zeroizing;

pub(crate) use disk::volume;
pub use machine::RealHost;
pub use muster_dial::Proxy;

/// The maximum number of output lines kept for a process. The last lines are kept, because they
/// contain the errors.
pub const LINES_MAX: usize = 4_000;

/// The maximum length of an output line, in bytes. kubeadm's longest lines are lists of SANs.
pub const LINE_BYTES_MAX: usize = 8 * 1024;

/// The file with the proxy of the host settings, as `NAME=VALUE` lines. containerd and the programs that
/// download files get these variables. kubeadm does not, because it would copy them into static Pods.
pub(crate) const PROXY_FILE: &str = "/etc/muster/proxy.env";

/// A command to run on the machine.
#[derive(Clone)]
pub struct Call {
    /// The executable's name, looked up in the machine's search path.
    pub program: &'static str,
    /// The command-line arguments. They must never contain secrets.
    pub arguments: Vec<String>,
    /// The data for standard input, or `None` for empty input.
    pub stdin: Option<Zeroizing<Vec<u8>>>,
    /// The timeout after which the process and all its children are killed.
    pub limit: Duration,
    /// The token that terminates the process early, for example on agent shutdown.
    pub stop: CancellationToken,
}

impl Call {
    /// Creates a call that has no input and cannot be stopped before `limit`.
    pub(crate) fn new(program: &'static str, arguments: &[&str], limit: Duration) -> Self {
        let arguments = arguments.iter().map(|argument| (*argument).to_owned()).collect();
        Self { program, arguments, stdin: None, limit, stop: CancellationToken::new() }
    }

    /// Returns whether this command runs kubeadm or a package manager. Killing such a command would
    /// leave the machine partially modified.
    fn is_critical(&self) -> bool {
        matches!(self.name(), Some("kubeadm" | "apt-get" | "apt-mark" | "dpkg" | "dnf" | "yum" | "zypper"))
    }

    /// Checks whether the command may need the locks of apt or dpkg.
    fn takes_apt_locks(&self) -> bool {
        matches!(self.name(), Some("apt-get" | "apt-mark" | "dpkg"))
    }

    /// Checks whether the command may download files.
    fn downloads(&self) -> bool {
        matches!(self.name(), Some("apt-get" | "dnf" | "yum" | "zypper" | "curl" | "wget"))
    }

    /// Returns the file name of the program that does the work.
    fn name(&self) -> Option<&str> {
        let behind_env = self.arguments.iter().find(|word| self.program == "env" && !word.contains('='));
        behind_env.map_or(self.program, String::as_str).rsplit('/').next()
    }
}

/// The way in which a process terminated.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Exit {
    /// The process exited with this code, or was killed by a signal (`None`).
    Code(Option<i32>),
    /// The process was killed after its timeout.
    TimedOut,
    /// The process was cancelled through [`Call::stop`], or interrupted while the agent was
    /// stopping.
    Stopped,
}

/// The exit status and output of a finished process.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Output {
    /// The exit status.
    pub exit: Exit,
    /// The lines of standard output only, for parsing.
    pub stdout: Vec<String>,
    /// The lines of standard output and standard error, in order of arrival.
    pub lines: Vec<String>,
}

impl Output {
    /// Returns whether the process exited with code 0.
    pub const fn succeeded(&self) -> bool {
        matches!(self.exit, Exit::Code(Some(0)))
    }

    /// Returns the line that explains a failure: the last one of standard error, or else of standard output.
    /// The order in which the two pipes were read does not matter.
    pub(crate) fn error_line(&self) -> Option<&String> {
        // kubeadm before 1.34 and `apt-get update` print these after the cause.
        let is_summary =
            |line: &str| ["To see the stack trace", "E: Some index files failed"].iter().any(|it| line.starts_with(it));
        let lines = self.lines.iter().filter(|line| !line.trim().is_empty() && !is_summary(line));
        lines.max_by_key(|line| !self.stdout.contains(line))
    }
}

/// A directory entry.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Entry {
    /// The file name, without the directory.
    pub name: String,
    /// The type of the entry.
    pub kind: EntryKind,
}

/// The type of an [`Entry`]. Sockets, pipes and devices are not listed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum EntryKind {
    /// A regular file, or a symlink to anything.
    File,
    /// A directory.
    Directory,
    /// A directory on a different file system than its parent.
    MountPoint,
}

/// The last lines of a log file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Tail {
    /// Complete lines, at most 64 KiB in total.
    pub lines: Vec<String>,
    /// The file's modification time, in milliseconds since the Unix epoch.
    pub written_ms: u64,
}

/// The mount options and free space of a file system.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Volume {
    /// Whether the file system is mounted read-only.
    pub read_only: bool,
    /// Whether the file system is mounted with `noexec`.
    pub no_exec: bool,
    /// The percentage of free space, rounded down and excluding blocks reserved for root. `None` if
    /// the file system reports no size.
    pub free_space_percent: Option<u64>,
    /// The percentage of free inodes, rounded down. `None` if the file system reports no inode
    /// count.
    pub free_inodes_percent: Option<u64>,
    /// The free and total size in bytes. `None` if the file system reports no size.
    pub free_and_total_bytes: Option<(u64, u64)>,
}

/// The availability of an image in the container runtime.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ImageState {
    /// The image is not present.
    Absent,
    /// The image is present, and its architecture matches this machine or is not reported.
    Present,
    /// The image is present but built for another architecture, such as `arm64`.
    WrongArchitecture(String),
}

/// Whether the kubelet's garbage collection must keep an image.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ImagePin {
    /// The runtime's ID of the image, such as `sha256:…`. Empty if the image is absent.
    pub id: String,
    /// Whether the runtime reports the image as pinned.
    pub is_pinned: bool,
}

/// A running container of a Pod.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Container {
    /// The runtime's ID.
    pub id: String,
    /// The Pod, as `namespace/name`.
    pub pod: String,
    /// The container's name in its Pod.
    pub name: String,
    /// The creation time, in milliseconds since the Unix epoch.
    pub created_ms: u64,
}

/// The process of one of kubeadm's static Pods.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PodProcess {
    /// The executable's name, such as `kube-scheduler`.
    pub program: &'static str,
    /// The process ID.
    pub pid: i32,
    /// The start time, in milliseconds since the Unix epoch.
    pub started_ms: u64,
}

/// A request that is sent from the network namespace of a Pod.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PodRequest {
    /// A DNS query over UDP, which must be answered without an error.
    Lookup {
        /// The DNS server.
        server: IpAddr,
        /// The fully qualified name, without the final dot.
        name: String,
    },
    /// A TCP connection, on which nothing is sent.
    Connect(SocketAddr),
    /// A TCP connection that must arrive in another Pod of this machine, at the same port.
    ConnectToPeer {
        /// The address to connect to.
        address: SocketAddr,
        /// A process of the other Pod.
        peer_pid: i32,
    },
}

/// A callback for each output line of a running process. The callback must redact secrets itself.
pub type OnLine<'a> = &'a mut (dyn FnMut(&str) + Send);

/// Access to the machine that the agent manages.
///
/// All paths are absolute paths as seen on that machine. The default method implementations are
/// intended for test fakes.
#[async_trait]
pub trait Host: Send + Sync + 'static {
    /// Reads the content of a file.
    fn read(&self, path: &str) -> io::Result<Vec<u8>>;

    /// Opens a regular file for reading, following symlinks. Fails with `NotFound` if `path` is
    /// another kind of file.
    fn open_regular(&self, _path: &str) -> io::Result<std::fs::File> {
        Err(io::ErrorKind::Unsupported.into())
    }

    /// Checks whether anything exists at `path`.
    fn exists(&self, path: &str) -> bool;

    /// Checks whether `path` is a non-empty directory.
    fn is_nonempty_dir(&self, path: &str) -> bool;

    /// Lists the names of the files in a directory. Returns an empty list if the directory does not
    /// exist.
    fn files(&self, dir: &str) -> io::Result<Vec<String>>;

    /// Lists all entries of a directory, sorted by name. Returns an empty list if the directory
    /// does not exist.
    fn entries(&self, dir: &str) -> io::Result<Vec<Entry>> {
        Ok(self.files(dir)?.into_iter().map(|name| Entry { name, kind: EntryKind::File }).collect())
    }

    /// Copies one file, symlink or directory, preserving its owner and permissions. A directory's
    /// contents are not copied. Files are copied atomically and durably.
    fn copy(&self, from: &str, to: &str, kind: EntryKind) -> io::Result<()> {
        if kind == EntryKind::File { self.write_atomic(to, 0o600, &self.read(from)?) } else { Ok(()) }
    }

    /// Creates a directory with mode 0700, and its missing parents.
    fn make_private_dir(&self, _path: &str) -> io::Result<()> {
        Ok(())
    }

    /// Sets the mode of a regular file to 0600. Does nothing if `path` is missing or a symlink.
    fn make_file_private(&self, _path: &str) -> io::Result<()> {
        Ok(())
    }

    /// Deletes a file, or a directory recursively. A missing path is not an error.
    fn remove_all(&self, path: &str) -> io::Result<()> {
        self.entries(path)?.iter().try_for_each(|entry| self.remove_all(&format!("{path}/{}", entry.name)))?;
        self.remove(path)
    }

    /// Renames a file or directory atomically and durably, creating the target's parents.
    fn rename(&self, _from: &str, _to: &str) -> io::Result<()> {
        Err(io::ErrorKind::CrossesDevices.into())
    }

    /// Swaps two existing paths of any type, atomically and durably.
    fn exchange(&self, _one: &str, _other: &str) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }

    /// Makes `path` a symlink to `target`, atomically and durably. Replaces a file or another symlink.
    fn write_link(&self, _path: &str, _target: &str) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }

    /// Returns the path at which the agent's own process finds the machine's `path`.
    fn real_path(&self, path: &str) -> PathBuf {
        path.into()
    }

    /// Returns the target of a symlink, or `None` if `path` is not a symlink.
    fn link_target(&self, _path: &str) -> Option<String> {
        None
    }

    /// Reads the last lines of a log file.
    fn tail(&self, path: &str) -> io::Result<Tail> {
        let lines = String::from_utf8_lossy(&self.read(path)?).lines().map(str::to_owned).collect();
        Ok(Tail { lines, written_ms: self.unix_ms() })
    }

    /// Returns the size of a file in bytes, or 0 if it does not exist.
    fn size(&self, path: &str) -> u64 {
        self.read(path).map_or(0, |content| content.len() as u64)
    }

    /// Returns the mount options and free space of the file system that contains the given path.
    /// The path need not exist.
    fn volume(&self, _path: &str) -> Volume {
        Volume::default()
    }

    /// Checks whether the gRPC server at the Unix socket `path` reports the CRI as unimplemented.
    async fn is_cri_unimplemented(&self, _path: &str) -> bool {
        false
    }

    /// Describes the process that listens on this TCP port. This scans all processes.
    fn listener(&self, _port: u16) -> Option<String> {
        None
    }

    /// Checks whether the address is assigned to one of the machine's interfaces.
    fn has_address(&self, _address: IpAddr) -> bool {
        true
    }

    /// Returns the source address that the machine would use to reach the given address, or `None`
    /// if there is no route.
    fn source_towards(&self, _address: IpAddr) -> Option<IpAddr> {
        None
    }

    /// Returns the HTTPS proxy settings that child processes inherit.
    fn proxy(&self) -> Option<Proxy> {
        None
    }

    /// Lists the tags of the images of the container runtime at this socket.
    async fn images(&self, _socket: &str) -> io::Result<Vec<String>> {
        Err(io::ErrorKind::Unsupported.into())
    }

    /// Lists the images of the container runtime at this socket, each as `NAME@DIGEST`.
    async fn image_digests(&self, _socket: &str) -> io::Result<Vec<String>> {
        Err(io::ErrorKind::Unsupported.into())
    }

    /// Lists the running containers of the container runtime at this socket.
    async fn running_containers(&self, _socket: &str) -> io::Result<Vec<Container>> {
        Err(io::ErrorKind::Unsupported.into())
    }

    /// Stops a container with SIGTERM, and after 30 seconds with SIGKILL.
    async fn stop_container(&self, _socket: &str, _id: &str) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }

    /// Returns a process of the container with this ID, unless it is on the host's network. This scans all processes.
    fn container_pid(&self, _id: &str) -> Option<i32> {
        None
    }

    /// Sends `request` from the network namespace of the process `pid`.
    async fn send_from_pod(&self, _pid: i32, _request: PodRequest) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }

    /// Returns the directories in which the container runtime at this socket stores images.
    async fn image_directories(&self, _socket: &str) -> io::Result<Vec<String>> {
        Ok(Vec::new())
    }

    /// Removes an image from the container runtime at this socket. An absent image is not an error.
    async fn remove_image(&self, _socket: &str, _image: &str) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }

    /// Checks whether the Unix socket `path` accepts connections.
    async fn answers(&self, path: &str) -> bool;

    /// Writes a file atomically and durably. Missing parent directories are created with mode 0755.
    fn write_atomic(&self, path: &str, mode: u32, content: &[u8]) -> io::Result<()>;

    /// Flushes the file systems of these directories to disk, including other programs' writes.
    /// Missing directories are ignored.
    fn sync_dirs(&self, dirs: &[&str]) -> io::Result<()>;

    /// Deletes a file. A missing file is not an error.
    fn remove(&self, path: &str) -> io::Result<()>;

    /// Moves the regular file `path` to `name` in the same directory, and leaves a symlink to it at
    /// `path`. Does nothing if `path` is not a regular file.
    ///
    /// The default implementation is a no-op for test fakes.
    fn replace_with_symlink(&self, _path: &str, _name: &str) -> io::Result<()> {
        Ok(())
    }

    /// Lists the processes of kubeadm's static Pods that run one of these executables.
    fn pod_processes(&self, _programs: &[&'static str]) -> Vec<PodProcess> {
        Vec::new()
    }

    /// Returns the words of a process's `/proc/PID/{name}`, such as `cmdline` or `environ`. Returns `None` if the
    /// process has exited.
    fn process_words(&self, _pid: i32, _name: &str) -> Option<Zeroizing<Vec<String>>> {
        None
    }

    /// Sends SIGTERM to a static Pod's process, or SIGKILL if `kill` is set. A process that has
    /// already exited is not an error.
    fn end_pod_process(&self, _process: &PodProcess, _kill: bool) -> io::Result<()> {
        Ok(())
    }

    /// Checks whether an executable with this name is in the search path.
    /// An absolute path is checked as it is.
    fn has_program(&self, program: &str) -> bool;

    /// Returns the path of the executable with this name.
    fn program_path(&self, program: &str) -> Option<String> {
        self.has_program(program).then(|| format!("/usr/bin/{program}"))
    }

    /// Computes the hex-encoded SHA-256 of a file of any size.
    async fn sha256(&self, path: &str) -> io::Result<String> {
        disk::sha256(self.read(path)?.as_slice())
    }

    /// Checks whether the container runtime at this socket has the image for this machine's
    /// architecture.
    async fn image_state(&self, _socket: &str, _image: &str) -> io::Result<ImageState> {
        Err(io::ErrorKind::Unsupported.into())
    }

    /// Asks the container runtime at this socket whether the image is pinned.
    async fn image_pin(&self, _socket: &str, _image: &str) -> io::Result<ImagePin> {
        Err(io::ErrorKind::Unsupported.into())
    }

    /// Pulls an image through the container runtime at this socket, as the kubelet would.
    async fn pull_image(&self, _socket: &str, _image: &str) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }

    /// Stops all Pods of the container runtime at this socket, and releases their networks.
    async fn stop_pod_sandboxes(&self, _socket: &str) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }

    /// Returns a hash that changes when the file is modified or replaced. Cheap enough to call
    /// every few seconds.
    fn stamp(&self, path: &str) -> u64 {
        change_hash(&self.read(path).ok())
    }

    /// Returns a file's modification time in milliseconds since the Unix epoch, or 0 if it does not
    /// exist.
    fn written_ms(&self, _path: &str) -> u64 {
        0
    }

    /// Lists the names of the subdirectories of a directory.
    fn directories(&self, _dir: &str) -> Vec<String> {
        Vec::new()
    }

    /// Returns a hash that changes when the executable with this name is modified or replaced.
    fn program_stamp(&self, program: &str) -> u64 {
        u64::from(self.has_program(program))
    }

    /// Checks whether this executable is running as root in the host's PID namespace. This scans
    /// all processes.
    fn is_running(&self, _program: &str) -> bool {
        false
    }

    /// Returns the ID of the process that [`Self::is_running`] finds.
    fn process_id(&self, _program: &str) -> Option<i32> {
        None
    }

    /// Returns the arguments of the process that [`Self::is_running`] finds, separated by spaces.
    fn command_line(&self, _program: &str) -> Option<String> {
        None
    }

    /// Checks whether another process holds an `fcntl` write lock on the file.
    fn is_locked(&self, _path: &str) -> bool {
        false
    }

    /// Checks whether any process listens on this TCP port.
    fn port_in_use(&self, port: u16) -> bool;

    /// Returns the current time in milliseconds since the Unix epoch.
    fn unix_ms(&self) -> u64;

    /// Runs a command to completion. On timeout or cancellation, its whole process group is killed.
    async fn run(&self, call: Call, on_line: OnLine<'_>) -> io::Result<Output>;

    /// Runs a command whose output depends only on its binary, such as `kubeadm version`, or returns
    /// the output of an earlier run of the same binary.
    async fn run_cached(&self, call: Call) -> io::Result<Output> {
        self.run(call, &mut |_| {}).await
    }

    /// Returns whether a kubeadm or package manager process started by [`Self::run`] is still
    /// running.
    fn has_critical_child(&self) -> bool {
        false
    }

    /// Terminates the kubeadm processes left by an earlier run of this agent, and waits
    /// for them to exit.
    async fn end_orphans(&self);
}

/// Moves a file or directory. Across file systems, removes the source only after the copy is durable.
pub(crate) fn relocate(host: &dyn Host, from: &str, to: &str, kind: EntryKind) -> io::Result<()> {
    match host.rename(from, to) {
        Err(error) if error.kind() == io::ErrorKind::CrossesDevices => {
            copy_tree(host, from, to, kind)?;
            host.sync_dirs(&[to])?;
            host.remove_all(from)
        }
        renamed => renamed,
    }
}

fn copy_tree(host: &dyn Host, from: &str, to: &str, kind: EntryKind) -> io::Result<()> {
    host.copy(from, to, kind)?;
    let entries = if kind == EntryKind::File { Vec::new() } else { host.entries(from)? };
    entries
        .iter()
        .try_for_each(|it| copy_tree(host, &format!("{from}/{}", it.name), &format!("{to}/{}", it.name), it.kind))
}

/// Hashes `value` for change detection. Hashes are comparable only within one run of the agent.
pub fn change_hash(value: &impl Hash) -> u64 {
    BuildHasherDefault::<DefaultHasher>::default().hash_one(value)
}

#[cfg(test)]
mod tests {
    use super::{Exit, Output};

    #[test]
    fn error_line_does_not_depend_on_the_order_of_the_pipes() {
        let (header, error) = ("Content-Length: 335", "curl: (22) The requested URL returned error: 404");
        for (lines, expected) in [([header, error], error), ([error, header], error), ([header, ""], header)] {
            let output = Output {
                exit: Exit::Code(Some(22)),
                stdout: vec![header.into()],
                lines: lines.map(String::from).into(),
            };
            assert_eq!(output.error_line().unwrap(), expected);
        }
    }
}
