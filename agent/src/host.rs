//! The machine, as far as the agent touches it: files, programs, sockets, clock, and the etcd on
//! it.

mod disk;
mod machine;
mod process;
mod proxy;
mod sockets;
mod static_pods;

use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher, Hash};
use std::io;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use muster_cluster::etcd::EtcdReport;
use tokio_util::sync::CancellationToken;
use zeroize::Zeroizing;

use crate::api::{Request, Response};
use crate::etcd::EtcdError;
use crate::kubeadm::Cause;
use crate::report::{EtcdMembers, Failure};

pub(crate) use disk::volume;
pub use machine::Machine;
pub use proxy::Proxy;

/// How many of a program's last output lines are kept. Errors come at the end.
pub const LINES_MAX: usize = 4_000;

/// Bytes kept of a line; kubeadm's longest are lists of SANs.
pub const LINE_BYTES_MAX: usize = 8 * 1024;

/// One run of a program.
pub struct Call {
    /// Its name, looked up on the machine.
    pub program: &'static str,
    /// No secret is ever among them.
    pub arguments: Vec<String>,
    /// Standard input of the program; `None` for an empty one.
    pub stdin: Option<Zeroizing<Vec<u8>>>,
    /// After this time it is killed, with all its child processes.
    pub limit: Duration,
    /// Ends it early, when the agent itself must end.
    pub stop: CancellationToken,
}

impl Call {
    /// Returns whether this runs kubeadm or a package manager, directly or through `env`. Killing
    /// one leaves the machine half changed.
    fn is_critical(&self) -> bool {
        let behind_env = self.arguments.iter().find(|word| self.program == "env" && !word.contains('='));
        let name = behind_env.map_or(self.program, String::as_str).rsplit('/').next();
        matches!(name, Some("kubeadm" | "apt-get" | "apt-mark" | "dpkg" | "dnf" | "yum" | "zypper"))
    }
}

/// How a program ended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Exit {
    /// By itself, with this code; `None` if a signal ended it.
    Code(Option<i32>),
    /// It reached its time limit.
    TimedOut,
    /// By [`Call::stop`], or it was interrupted while the agent was stopping.
    Stopped,
}

/// The result of a program.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Output {
    /// The exit code or signal.
    pub exit: Exit,
    /// Standard output alone, whole lines, for what is parsed.
    pub stdout: Vec<String>,
    /// Both streams, in the order in which they came.
    pub lines: Vec<String>,
}

impl Output {
    /// Whether it ended by itself with code 0.
    pub const fn succeeded(&self) -> bool {
        matches!(self.exit, Exit::Code(Some(0)))
    }
}

/// Something in a folder.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Entry {
    /// Its name, without the folder.
    pub name: String,
    /// File, folder or mount point.
    pub kind: EntryKind,
}

/// What an [`Entry`] is. Sockets, pipes and devices are not listed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum EntryKind {
    /// A regular file, or a symlink to anything.
    File,
    /// A folder.
    Folder,
    /// A folder on another file system.
    MountPoint,
}

/// The end of a log file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Tail {
    /// Whole lines, of at most 64 KiB together.
    pub lines: Vec<String>,
    /// When it was last written, milliseconds since the Unix epoch.
    pub written_ms: u64,
}

/// The state of a file system.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Volume {
    /// Nothing can be written.
    pub read_only: bool,
    /// No program on it can be run.
    pub no_exec: bool,
    /// Percent of its space that is free, rounded down. Blocks reserved for root are not free.
    /// `None` if the file system reports no size.
    pub free_space_percent: Option<u64>,
    /// The same for its inodes.
    pub free_inodes_percent: Option<u64>,
    /// Its free and its total bytes. `None` if it reports no size.
    pub free_and_total_bytes: Option<(u64, u64)>,
}

/// What a container runtime has under an image's name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ImageState {
    /// No image.
    Absent,
    /// An image for this machine's architecture, or one whose architecture is not reported.
    Present,
    /// An image for this other architecture, such as `arm64`.
    WrongArchitecture(String),
}

/// The process of one of kubeadm's static Pods.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PodProcess {
    /// The program, such as `kube-scheduler`.
    pub program: &'static str,
    /// Its process id.
    pub pid: i32,
    /// When it was started, in milliseconds since the Unix epoch.
    pub started_ms: u64,
}

/// Receives each line of a running program. Lines are raw: the receiver must scrub them.
pub type OnLine<'a> = &'a mut (dyn FnMut(&str) + Send);

/// The machine. Paths are absolute paths on the machine; the implementation decides where its root
/// is mounted. The default methods describe a machine with nothing but plain files.
#[async_trait]
pub trait Host: Send + Sync + 'static {
    /// The content of a file.
    fn read(&self, path: &str) -> io::Result<Vec<u8>>;

    /// Whether there is anything at `path`.
    fn exists(&self, path: &str) -> bool;

    /// Whether `path` is a directory with something in it.
    fn is_filled_dir(&self, path: &str) -> bool;

    /// Names of the files in a directory, none if there is no such directory.
    fn files(&self, dir: &str) -> io::Result<Vec<String>>;

    /// All in a directory, sorted by name; nothing if there is no such directory.
    fn entries(&self, dir: &str) -> io::Result<Vec<Entry>> {
        Ok(self.files(dir)?.into_iter().map(|name| Entry { name, kind: EntryKind::File }).collect())
    }

    /// Copies a file, a symlink, or a folder without its content. Owner and permissions stay. A
    /// file is whole or absent after a power cut.
    fn copy(&self, from: &str, to: &str, kind: EntryKind) -> io::Result<()> {
        if kind == EntryKind::File { self.lay(to, 0o600, &self.read(from)?) } else { Ok(()) }
    }

    /// Removes a file, or a folder with all in it; an absent one is fine.
    fn remove_all(&self, path: &str) -> io::Result<()> {
        self.entries(path)?.iter().try_for_each(|entry| self.remove_all(&format!("{path}/{}", entry.name)))?;
        self.remove(path)
    }

    /// Renames a file or directory atomically and durably, creating the target's parents.
    fn rename(&self, _from: &str, _to: &str) -> io::Result<()> {
        Err(io::ErrorKind::CrossesDevices.into())
    }

    /// Where a symlink leads; `None` if `path` is none.
    fn link_target(&self, _path: &str) -> Option<String> {
        None
    }

    /// The end of a log file.
    fn tail(&self, path: &str) -> io::Result<Tail> {
        let lines = String::from_utf8_lossy(&self.read(path)?).lines().map(str::to_owned).collect();
        Ok(Tail { lines, written_ms: self.unix_ms() })
    }

    /// Returns the size of a file in bytes; 0 if there is none.
    fn size(&self, path: &str) -> u64 {
        self.read(path).map_or(0, |content| content.len() as u64)
    }

    /// The file system on which `path` lies, or would be made.
    fn volume(&self, _path: &str) -> Volume {
        Volume::default()
    }

    /// Whether the server at the Unix socket `path` says that it has no CRI.
    async fn lacks_cri(&self, _path: &str) -> bool {
        false
    }

    /// Which program listens on this TCP port, in words. It reads the list of processes.
    fn listener(&self, _port: u16) -> Option<String> {
        None
    }

    /// Whether one of its interfaces has this address.
    fn has_address(&self, _address: IpAddr) -> bool {
        true
    }

    /// Its address from which it would send to that one; `None` without a route.
    fn source_towards(&self, _address: IpAddr) -> Option<IpAddr> {
        None
    }

    /// The proxy that the programs inherit which the agent runs.
    fn proxy(&self) -> Option<Proxy> {
        None
    }

    /// Lists the tags of the images of the container runtime at this socket.
    async fn images(&self, _socket: &str) -> io::Result<Vec<String>> {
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

    /// Whether somebody listens on the Unix socket `path`.
    async fn answers(&self, path: &str) -> bool;

    /// Sends a request to the API server that the kubeconfig at this path names, with its client
    /// certificate. Any HTTP status is a response. Takes at most 15 seconds.
    async fn api_request(&self, kubeconfig: &str, _request: &Request) -> Result<Response, Failure> {
        Err(Failure::untouched(Cause::ApiServerUnreachable, format!("no route to the server of {kubeconfig}")))
    }

    /// Replaces a file by `content`; it is whole or absent after a power cut. Parents are made with
    /// mode 0755.
    fn lay(&self, path: &str, mode: u32, content: &[u8]) -> io::Result<()>;

    /// Flushes the file systems of these directories to disk, including other programs' writes.
    /// Missing directories are ignored.
    fn synchronise(&self, dirs: &[&str]) -> io::Result<()>;

    /// Removes a file; an absent one is fine.
    fn remove(&self, path: &str) -> io::Result<()>;

    /// If `path` is a plain file, moves its content to the file `name` beside it, and makes `path`
    /// a symbolic link to that. A machine in memory has no links, and no Pods either.
    fn turn_into_link(&self, _path: &str, _name: &str) -> io::Result<()> {
        Ok(())
    }

    /// The processes of these programs that belong to kubeadm's static Pods.
    fn pod_processes(&self, _programs: &[&'static str]) -> Vec<PodProcess> {
        Vec::new()
    }

    /// Asks such a process to end, or with `kill` ends it. One that is gone is fine.
    fn end_pod_process(&self, _process: &PodProcess, _kill: bool) -> io::Result<()> {
        Ok(())
    }

    /// Whether there is such a program.
    fn has_program(&self, program: &str) -> bool;

    /// The path at which a program is found.
    fn program_path(&self, program: &str) -> Option<String> {
        self.has_program(program).then(|| format!("/usr/bin/{program}"))
    }

    /// SHA-256 of a file of any size, in hexadecimal.
    async fn sha256(&self, path: &str) -> io::Result<String> {
        disk::sha256(self.read(path)?.as_slice())
    }

    /// Asks the container runtime at this socket whether it has an image that this machine can run.
    async fn image_state(&self, _socket: &str, _image: &str) -> io::Result<ImageState> {
        Err(io::ErrorKind::Unsupported.into())
    }

    /// Has the container runtime at this socket pull an image, as it would for the kubelet.
    async fn pull_image(&self, _socket: &str, _image: &str) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }

    /// The names of the other voters of the local etcd's cluster that can't answer for a quorum.
    async fn silent_etcd_members(&self) -> Result<Vec<String>, EtcdError> {
        Ok(Vec::new())
    }

    /// Lists the members through the local etcd, and queries each for its status. Takes less than 8
    /// seconds, and fails only if the local member cannot be queried.
    async fn etcd_report(&self) -> Result<EtcdReport, EtcdError> {
        Err(EtcdError::Unreachable("this machine has no etcd".to_owned()))
    }

    /// A number that changes when the file is written or replaced. Cheap enough for every few
    /// seconds.
    fn stamp(&self, path: &str) -> u64 {
        stamp_of(&self.read(path).ok())
    }

    /// When a file was last written, in milliseconds since the Unix epoch; 0 if there is none.
    fn written_ms(&self, _path: &str) -> u64 {
        0
    }

    /// Names of the directories in a directory.
    fn folders(&self, _dir: &str) -> Vec<String> {
        Vec::new()
    }

    /// The stamp of a program's file.
    fn program_stamp(&self, program: &str) -> u64 {
        u64::from(self.has_program(program))
    }

    /// Whether root runs this program in the host's PID namespace. It reads the list of processes.
    fn is_running(&self, _program: &str) -> bool {
        false
    }

    /// Whether another process holds a write lock of `fcntl` on that file.
    fn is_locked(&self, _path: &str) -> bool {
        false
    }

    /// Whether somebody listens on this TCP port.
    fn port_in_use(&self, port: u16) -> bool;

    /// The clock, milliseconds since the Unix epoch.
    fn unix_ms(&self) -> u64;

    /// Runs a program to its end. If it is cut short, its whole process group is killed.
    async fn run(&self, call: Call, on_line: OnLine<'_>) -> io::Result<Output>;

    /// Returns whether a call of [`Self::run`] is running kubeadm or a package manager.
    fn has_critical_child(&self) -> bool {
        false
    }

    /// Ends the kubeadm and kubectl processes that an earlier run of this agent left behind, and
    /// waits until they are gone.
    async fn end_orphans(&self);

    /// The members as the local etcd lists them. With `linearizable` it asks a quorum.
    async fn etcd_members(&self, linearizable: bool) -> Result<EtcdMembers, EtcdError>;

    /// Lists the members through the etcd at `endpoint` (`HOST:PORT`), with a linearizable read.
    async fn etcd_members_at(&self, endpoint: &str) -> Result<EtcdMembers, EtcdError> {
        Err(EtcdError::Request(format!("no route to {endpoint}")))
    }

    /// Removes the member with this hexadecimal ID through the etcd at `endpoint`.
    async fn remove_etcd_member(&self, endpoint: &str, _id: &str) -> Result<(), EtcdError> {
        Err(EtcdError::Request(format!("no route to {endpoint}")))
    }
}

/// A hash of `value`, to compare with another one of the same run of the agent.
pub fn stamp_of(value: &impl Hash) -> u64 {
    BuildHasherDefault::<DefaultHasher>::default().hash_one(value)
}

/// The machine, shared.
pub type SharedHost = Arc<dyn Host>;
