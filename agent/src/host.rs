//! The machine, as far as the agent touches it: files, programs, sockets, clock, and the etcd on
//! it.

mod machine;
mod process;

use std::io;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use tokio_util::sync::CancellationToken;
use zeroize::Zeroizing;

use crate::etcd::EtcdError;
use crate::report::EtcdMembers;

pub use machine::Machine;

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

/// How a program ended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Exit {
    /// By itself, with this code; `None` if a signal ended it.
    Code(Option<i32>),
    /// It reached its time limit.
    TimedOut,
    /// By [`Call::stop`].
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

/// Receives each line of a running program. Lines are raw: the receiver must scrub them.
pub type OnLine<'a> = &'a mut (dyn FnMut(&str) + Send);

/// The machine. Paths are absolute paths on the machine; the implementation decides where its root
/// is mounted.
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

    /// Whether somebody listens on the Unix socket `path`.
    async fn answers(&self, path: &str) -> bool;

    /// Replaces a file by `content`; it is whole or absent after a power cut. Parents are made with
    /// mode 0755.
    fn lay(&self, path: &str, mode: u32, content: &[u8]) -> io::Result<()>;

    /// Flushes the file systems of these directories to disk, including other programs' writes.
    /// Missing directories are ignored.
    fn synchronise(&self, dirs: &[&str]) -> io::Result<()>;

    /// Removes a file; an absent one is fine.
    fn remove(&self, path: &str) -> io::Result<()>;

    /// Whether there is such a program.
    fn has_program(&self, program: &str) -> bool;

    /// Whether somebody listens on this TCP port.
    fn port_in_use(&self, port: u16) -> bool;

    /// The clock, milliseconds since the Unix epoch.
    fn unix_ms(&self) -> u64;

    /// Runs a program to its end. If it is cut short, its whole process group is killed.
    async fn run(&self, call: Call, on_line: OnLine<'_>) -> io::Result<Output>;

    /// Ends the kubeadm and kubectl processes that an earlier run of this agent left behind, and
    /// waits until they are gone.
    async fn end_orphans(&self);

    /// The members as the local etcd lists them. With `linearizable` it asks a quorum.
    async fn etcd_members(&self, linearizable: bool) -> Result<EtcdMembers, EtcdError>;
}

/// The machine, shared.
pub type SharedHost = Arc<dyn Host>;
