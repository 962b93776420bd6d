//! The `Host` implementation for the real machine, whose root may be mounted at any path.

mod apt_locks;

use std::fs;
use std::io;
use std::net::IpAddr;
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::time::Duration;

use async_trait::async_trait;
use muster_common::files;
use rustix::fs::{CWD, RenameFlags, renameat_with};
use tokio::net::UnixStream;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;
use zeroize::Zeroizing;

use super::output_cache::{OutputCache, is_cacheable};
use super::{
    Call, Container, Entry, EntryKind, Exit, Host, ImagePin, ImageState, OnLine, Output, PROXY_FILE, PodProcess,
    PodRequest, Proxy, Tail, Volume, change_hash, clock, disk, pod_network, process, sockets, static_pods,
};

/// Directories searched for executables after the agent's PATH, because systemd's PATH may lack
/// some of them.
const FALLBACK_PATH_DIRS: &[&str] = &[
    "/usr/local/sbin",
    "/usr/local/bin",
    "/usr/sbin",
    "/usr/bin",
    "/sbin",
    "/bin",
    "/opt/bin",
    "/run/current-system/sw/bin",
    "/snap/bin",
];

/// How long to wait, after a signal kills a child process, to see whether the agent is also asked
/// to stop. A system shutdown may signal the child first, which must not count as a job failure.
const SIGNAL_DELAY: Duration = Duration::from_millis(500);

/// The real machine that the agent runs on.
#[derive(Debug, Clone)]
pub struct RealHost {
    root: PathBuf,
    dirs: Vec<PathBuf>,
    /// The value of the environment variable that marks this agent's child processes.
    tag: String,
    proxy: Option<Proxy>,
    /// The token that is cancelled when the agent is asked to stop.
    shutdown: CancellationToken,
    /// Counts the running kubeadm and package manager calls.
    critical: TaskTracker,
    outputs: OutputCache,
}

impl RealHost {
    /// Creates a handle to the machine whose root file system is mounted at `root`. `search` is a
    /// PATH value. `tag` distinguishes this agent's child processes from those of other agents.
    pub fn new(root: PathBuf, search: &str, tag: String) -> Self {
        let named = search.split(':').filter(|dir| dir.starts_with('/'));
        let dirs = named.chain(FALLBACK_PATH_DIRS.iter().copied()).map(PathBuf::from).collect();
        let (shutdown, critical) = (CancellationToken::new(), TaskTracker::new());
        Self { root, dirs, tag, proxy: None, shutdown, critical, outputs: OutputCache::default() }
    }

    /// Sets the token that is cancelled when the agent is asked to stop.
    #[must_use]
    pub fn with_shutdown(self, shutdown: CancellationToken) -> Self {
        Self { shutdown, ..self }
    }

    /// Returns whether a child process may have exited because the agent is shutting down.
    /// Normally, only a child that was killed by a signal qualifies. If `is_critical` is set
    /// (kubeadm or a package manager), a non-zero exit code also qualifies.
    async fn is_interrupted(&self, exit: &Exit, is_critical: bool) -> bool {
        match exit {
            Exit::Code(None) => timeout(SIGNAL_DELAY, self.shutdown.cancelled()).await.is_ok(),
            Exit::Code(Some(code)) => *code != 0 && is_critical && self.shutdown.is_cancelled(),
            Exit::TimedOut | Exit::Stopped => false,
        }
    }

    /// Records the HTTPS proxy that is set in the agent's environment, and that child processes
    /// therefore use.
    #[must_use]
    pub fn with_proxy(self, proxy: Option<Proxy>) -> Self {
        Self { proxy, ..self }
    }

    /// Prefixes `path` with the mount point of the machine's root file system.
    fn resolve(&self, path: &str) -> PathBuf {
        self.root.join(path.trim_start_matches('/'))
    }

    /// Resolves `path` like [`Self::resolve`] for writing, and creates its parent directories.
    fn resolve_for_write(&self, path: &str) -> io::Result<PathBuf> {
        let path = self.resolve(path);
        if let Some(dir) = path.parent() {
            files::make_directory(dir, 0o755)?;
            // A symlink in the mounted root must not lead to this host's own files.
            if !fs::canonicalize(dir)?.starts_with(fs::canonicalize(&self.root)?) {
                let why = format!("{} resolves to a path outside {}", dir.display(), self.root.display());
                return Err(io::Error::new(io::ErrorKind::PermissionDenied, why));
            }
        }
        Ok(path)
    }

    fn needs_chroot(&self) -> bool {
        self.root != Path::new("/")
    }

    /// Returns the path of an executable on the machine.
    fn find(&self, program: &str) -> Option<PathBuf> {
        // A snap's kubelet is a different service from the one that kubeadm starts.
        let is_usable = |dir: &&PathBuf| !dir.ends_with("snap/bin") || !matches!(program, "kubeadm" | "kubelet");
        self.dirs.iter().filter(is_usable).map(|dir| dir.join(program)).find(|path| {
            let host_path = self.root.join(path.strip_prefix("/").unwrap_or(path));
            fs::metadata(host_path).is_ok_and(|meta| meta.is_file() && meta.permissions().mode() & 0o111 != 0)
        })
    }

    /// Returns the executable and arguments for `call`, wrapped in `chroot` if the machine's root
    /// is not `/`.
    fn command(&self, call: &Call) -> io::Result<(PathBuf, Vec<String>)> {
        let path = self.find(call.program).ok_or_else(|| {
            io::Error::new(io::ErrorKind::NotFound, format!("{} is not installed on this machine", call.program))
        })?;
        if !self.needs_chroot() {
            return Ok((path, call.arguments.clone()));
        }
        let mut arguments = vec![self.root.display().to_string(), path.display().to_string()];
        arguments.extend(call.arguments.iter().cloned());
        Ok((PathBuf::from("chroot"), arguments))
    }

    async fn run_once(&self, call: Call, on_line: OnLine<'_>) -> io::Result<Output> {
        let (path, arguments) = self.command(&call)?;
        // kubeadm finds the kubelet and other tools through PATH. A service's PATH lacks /opt/bin,
        // and that of `su` lacks /usr/sbin.
        let search = std::env::join_paths(&self.dirs).map_err(io::Error::other)?;
        let (critical, stop) = (call.is_critical().then(|| self.critical.token()), call.stop.clone());
        let mut variables =
            if call.downloads() { super::content::read_text(self, PROXY_FILE) } else { String::new().into() };
        // apt's errors are matched by their words.
        variables.insert_str(0, if call.takes_apt_locks() { "LC_ALL=C\n" } else { "" });
        let mut output = process::run(&path, &arguments, (&self.tag, &search, &variables), call, on_line).await?;
        if self.is_interrupted(&output.exit, critical.is_some()).await {
            // Cancel the whole job, so that it neither cleans up nor reports a failure.
            stop.cancel();
            output.exit = Exit::Stopped;
        }
        Ok(output)
    }
}

#[async_trait]
impl Host for RealHost {
    fn read(&self, path: &str) -> io::Result<Vec<u8>> {
        fs::read(self.resolve(path))
    }

    fn open_regular(&self, path: &str) -> io::Result<fs::File> {
        // Check first, because opening a FIFO would block.
        let path = self.resolve(path);
        if fs::metadata(&path)?.is_file() { fs::File::open(path) } else { Err(io::ErrorKind::NotFound.into()) }
    }

    fn exists(&self, path: &str) -> bool {
        fs::symlink_metadata(self.resolve(path)).is_ok()
    }

    fn is_nonempty_dir(&self, path: &str) -> bool {
        fs::read_dir(self.resolve(path)).is_ok_and(|mut entries| entries.next().is_some())
    }

    fn files(&self, dir: &str) -> io::Result<Vec<String>> {
        let entries = match fs::read_dir(self.resolve(dir)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
            entries => entries?,
        };
        let mut names = Vec::new();
        for entry in entries {
            let entry = entry?;
            if entry.path().is_file() {
                names.extend(entry.file_name().into_string());
            }
        }
        Ok(names)
    }

    async fn answers(&self, path: &str) -> bool {
        // This does not block on a hung listener: a full backlog is an error.
        UnixStream::connect(self.resolve(path)).await.is_ok()
    }

    fn write_atomic(&self, path: &str, mode: u32, content: &[u8]) -> io::Result<()> {
        let resolved = self.resolve(path);
        let missing: Vec<&Path> = resolved.ancestors().skip(1).take_while(|dir| !dir.exists()).collect();
        let path = self.resolve_for_write(path)?;
        // The agent's umask would hide a public file from services such as systemd-networkd.
        for dir in missing.into_iter().filter(|_| mode & 0o004 != 0) {
            fs::set_permissions(dir, fs::Permissions::from_mode(0o755))?;
        }
        files::replace(&path, mode, content)
    }

    fn entries(&self, dir: &str) -> io::Result<Vec<Entry>> {
        if self.needs_chroot() {
            disk::refuse_absolute_links(&self.root, &self.resolve(dir))?;
        }
        disk::entries(&self.resolve(dir))
    }

    fn copy(&self, from: &str, to: &str, kind: EntryKind) -> io::Result<()> {
        disk::copy(&self.resolve(from), &self.resolve_for_write(to)?, kind)
    }

    fn make_private_dir(&self, path: &str) -> io::Result<()> {
        files::make_directory(&self.resolve_for_write(path)?, 0o700)
    }

    fn make_file_private(&self, path: &str) -> io::Result<()> {
        let is_shared = |meta: fs::Metadata| meta.is_file() && meta.permissions().mode() & 0o077 != 0;
        if !fs::symlink_metadata(self.resolve(path)).is_ok_and(is_shared) {
            return Ok(());
        }
        fs::set_permissions(self.resolve_for_write(path)?, fs::Permissions::from_mode(0o600))
    }

    fn remove_all(&self, path: &str) -> io::Result<()> {
        files::remove_all(&self.resolve(path))
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        let (from, to) = (self.resolve(from), self.resolve_for_write(to)?);
        fs::rename(&from, &to)?;
        [to, from].iter().try_for_each(|path| files::sync_directory(files::parent_dir(path)))
    }

    fn exchange(&self, one: &str, other: &str) -> io::Result<()> {
        let (one, other) = (self.resolve_for_write(one)?, self.resolve_for_write(other)?);
        renameat_with(CWD, &one, CWD, &other, RenameFlags::EXCHANGE)?;
        [one, other].iter().try_for_each(|path| files::sync_directory(files::parent_dir(path)))
    }

    fn write_link(&self, path: &str, target: &str) -> io::Result<()> {
        let path = self.resolve_for_write(path)?;
        let link = path.with_file_name(".muster-copy.link");
        files::remove(&link)?;
        std::os::unix::fs::symlink(target, &link)?;
        fs::rename(link, &path)?;
        files::sync_directory(files::parent_dir(&path))
    }

    fn real_path(&self, path: &str) -> PathBuf {
        self.resolve(path)
    }

    fn link_target(&self, path: &str) -> Option<String> {
        fs::read_link(self.resolve(path)).ok().map(|target| target.display().to_string())
    }

    fn tail(&self, path: &str) -> io::Result<Tail> {
        disk::tail(&self.resolve(path))
    }

    fn size(&self, path: &str) -> u64 {
        fs::metadata(self.resolve(path)).map_or(0, |file| file.len())
    }

    fn volume(&self, path: &str) -> Volume {
        disk::volume(&self.resolve(path))
    }

    async fn is_cri_unimplemented(&self, path: &str) -> bool {
        sockets::is_cri_unimplemented(&self.resolve(path)).await
    }

    fn sync_dirs(&self, dirs: &[&str]) -> io::Result<()> {
        for dir in dirs {
            match fs::File::open(self.resolve(dir)) {
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                opened => rustix::fs::syncfs(opened?)?,
            }
        }
        Ok(())
    }

    fn remove(&self, path: &str) -> io::Result<()> {
        files::remove(&self.resolve(path))
    }

    fn replace_with_symlink(&self, path: &str, name: &str) -> io::Result<()> {
        let at = self.resolve(path);
        if !fs::symlink_metadata(&at).is_ok_and(|meta| meta.is_file()) {
            return Ok(());
        }
        files::replace(&at.with_file_name(name), 0o600, &zeroize::Zeroizing::new(fs::read(&at)?))?;
        self.write_link(path, name)
    }

    fn pod_processes(&self, programs: &[&'static str]) -> Vec<PodProcess> {
        static_pods::find(programs)
    }

    fn process_words(&self, pid: i32, name: &str) -> Option<Zeroizing<Vec<String>>> {
        let content = Zeroizing::new(fs::read(format!("/proc/{pid}/{name}")).ok().filter(|it| !it.is_empty())?);
        Some(Zeroizing::new(content.split(|byte| *byte == 0).map(|it| String::from_utf8_lossy(it).into()).collect()))
    }

    fn end_pod_process(&self, process: &PodProcess, kill: bool) -> io::Result<()> {
        static_pods::terminate(process, kill)
    }

    fn has_program(&self, program: &str) -> bool {
        self.find(program).is_some()
    }

    fn program_path(&self, program: &str) -> Option<String> {
        self.find(program).map(|path| path.display().to_string())
    }

    async fn sha256(&self, path: &str) -> io::Result<String> {
        let file = fs::File::open(self.resolve(path))?;
        tokio::task::spawn_blocking(|| disk::sha256(file)).await?
    }

    async fn image_state(&self, socket: &str, image: &str) -> io::Result<ImageState> {
        sockets::image_state(&self.resolve(socket), image).await
    }

    async fn image_pin(&self, socket: &str, image: &str) -> io::Result<ImagePin> {
        sockets::image_pin(&self.resolve(socket), image).await
    }

    async fn pull_image(&self, socket: &str, image: &str) -> io::Result<()> {
        sockets::pull_image(&self.resolve(socket), image).await
    }

    async fn stop_pod_sandboxes(&self, socket: &str) -> io::Result<()> {
        sockets::stop_pod_sandboxes(&self.resolve(socket)).await
    }

    fn stamp(&self, path: &str) -> u64 {
        // Use ctime, because package managers set mtime to the build time.
        let file = fs::metadata(self.resolve(path)).ok();
        change_hash(&file.map(|file| (file.ino(), file.size(), file.ctime(), file.ctime_nsec())))
    }

    fn written_ms(&self, path: &str) -> u64 {
        let written = fs::metadata(self.resolve(path)).and_then(|file| file.modified()).ok();
        let since = written.and_then(|at| at.duration_since(std::time::UNIX_EPOCH).ok());
        since.and_then(|since| u64::try_from(since.as_millis()).ok()).unwrap_or_default()
    }

    fn directories(&self, dir: &str) -> Vec<String> {
        let entries = fs::read_dir(self.resolve(dir)).into_iter().flatten().flatten();
        entries.filter(|entry| entry.path().is_dir()).filter_map(|entry| entry.file_name().into_string().ok()).collect()
    }

    fn program_stamp(&self, program: &str) -> u64 {
        self.find(program).map_or(0, |path| self.stamp(&path.to_string_lossy()))
    }

    fn is_running(&self, program: &str) -> bool {
        process::find_on_host(program).is_some()
    }

    fn process_id(&self, program: &str) -> Option<i32> {
        process::find_on_host(program).map(|pid| pid.as_raw_nonzero().get())
    }

    fn command_line(&self, program: &str) -> Option<String> {
        let arguments = fs::read(format!("/proc/{}/cmdline", self.process_id(program)?)).ok()?;
        Some(String::from_utf8_lossy(&arguments).replace('\0', " "))
    }

    fn is_locked(&self, path: &str) -> bool {
        // Only a write lock conflicts with this probe. Read locks are ignored, because any reader
        // of the file can take one.
        let lock_type = rustix::process::FlockType::ReadLock.into();
        fs::File::open(self.resolve(path))
            .is_ok_and(|file| matches!(rustix::process::fcntl_getlk(file, &lock_type), Ok(Some(_))))
    }

    fn port_in_use(&self, port: u16) -> bool {
        sockets::listening(port).is_some()
    }

    fn listener(&self, port: u16) -> Option<String> {
        sockets::listener(port)
    }

    fn has_address(&self, address: IpAddr) -> bool {
        sockets::is_assigned(address)
    }

    fn source_towards(&self, address: IpAddr) -> Option<IpAddr> {
        sockets::source_towards(address)
    }

    fn proxy(&self) -> Option<Proxy> {
        self.proxy.clone()
    }

    async fn images(&self, socket: &str) -> io::Result<Vec<String>> {
        sockets::images(&self.resolve(socket)).await
    }

    async fn image_digests(&self, socket: &str) -> io::Result<Vec<String>> {
        sockets::image_digests(&self.resolve(socket)).await
    }

    async fn running_containers(&self, socket: &str) -> io::Result<Vec<Container>> {
        sockets::running_containers(&self.resolve(socket)).await
    }

    async fn stop_container(&self, socket: &str, id: &str) -> io::Result<()> {
        sockets::stop_container(&self.resolve(socket), id).await
    }

    fn container_pid(&self, id: &str) -> Option<i32> {
        pod_network::container_pid(id)
    }

    async fn send_from_pod(&self, pid: i32, request: PodRequest) -> io::Result<()> {
        tokio::task::spawn_blocking(move || pod_network::send(pid, &request)).await?
    }

    async fn image_directories(&self, socket: &str) -> io::Result<Vec<String>> {
        sockets::image_directories(&self.resolve(socket)).await
    }

    async fn remove_image(&self, socket: &str, image: &str) -> io::Result<()> {
        sockets::remove_image(&self.resolve(socket), image).await
    }

    fn unix_ms(&self) -> u64 {
        clock::unix_ms()
    }

    async fn run(&self, call: Call, on_line: OnLine<'_>) -> io::Result<Output> {
        if call.takes_apt_locks() {
            self.run_when_unlocked(call, on_line).await
        } else {
            self.run_once(call, on_line).await
        }
    }

    async fn run_cached(&self, call: Call) -> io::Result<Output> {
        let run = |call| async move { self.run(call, &mut |_| {}).await };
        if !self.find(call.program).is_some_and(|path| is_cacheable(&self.resolve(&path.to_string_lossy()))) {
            return run(call).await;
        }
        let stamp = self.program_stamp(call.program);
        self.outputs.get_or_run(call, stamp, run).await
    }

    fn has_critical_child(&self) -> bool {
        !self.critical.is_empty()
    }

    async fn end_orphans(&self) {
        process::terminate_tagged(&self.tag, &["kubeadm"]).await;
    }
}

#[cfg(test)]
mod tests;
