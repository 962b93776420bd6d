//! The demo's servers. They run as child processes of the current binary, so that one can really be
//! killed.

use std::{
    fs,
    os::unix::fs::OpenOptionsExt as _,
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
    time::Duration,
};

use anyhow::{Context as _, bail, ensure};
use muster_cli::{
    client::{Session, request_id},
    context::{self, Context},
    muster_token::MusterToken,
};
use muster_dial::ReservedPort;
use muster_proto::admin::v1::{
    ApproveServerRequest, CreateServerTokenRequest, GetStatusRequest, Kind, ListServersRequest, Server, ServerRequest,
    put::Item, server::State as ServerState,
};
use rustix::process::{Pid, Signal, kill_process};
use tokio::time::{Instant, sleep, timeout};

/// Timeout for a server to start or join. This takes 1 to 2 seconds on a laptop and longer on a
/// busy host.
const STEP_TIMEOUT: Duration = Duration::from_secs(60);
/// Poll interval for conditions that are expected to hold soon.
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// Timeout for a graceful server shutdown.
const STOP_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a Raft learner must keep up with the leader before it is promoted to voter. Shorter
/// than in production to keep the demo fast.
const PROMOTE_AFTER: &str = "500ms";

/// The servers started by the demo, numbered from 1. Empty when using an existing fleet. Kills any
/// remaining processes on drop.
pub(super) struct Servers {
    base_dir: PathBuf,
    program: PathBuf,
    processes: Vec<Process>,
    /// CPU time used by servers that were killed.
    killed_cpu_time: Duration,
}

/// Resource usage of the servers.
#[derive(Clone, Copy)]
pub(super) struct Usage {
    /// Total CPU time, including killed servers.
    pub(super) processor: Duration,
    /// Current resident memory in bytes, or `None` if a server was killed.
    pub(super) memory: Option<u64>,
}

/// Returns a process's resource usage, or `None` if it has exited or procfs cannot be read.
fn process_usage(process: &Child) -> Option<Usage> {
    let stat =
        procfs::process::Process::new(i32::try_from(process.id()).ok()?).and_then(|process| process.stat()).ok()?;
    let ticks = Duration::from_secs(stat.utime + stat.stime);
    let processor = ticks / u32::try_from(procfs::ticks_per_second()).ok()?;
    Some(Usage { processor, memory: Some(stat.rss * procfs::page_size()) })
}

/// A guard for a server process that is suspended with SIGSTOP. Dropping the guard resumes the
/// process.
pub(super) struct Frozen(Pid);

impl Drop for Frozen {
    fn drop(&mut self) {
        // The process may already have been killed.
        let _ = kill_process(self.0, Signal::CONT);
    }
}

struct Process {
    id: u64,
    ports: Ports,
    child: ChildGuard,
    killed: bool,
}

struct Ports {
    enrolment: ReservedPort,
    nodes: ReservedPort,
    users: ReservedPort,
    peers: ReservedPort,
    http: ReservedPort,
}

impl Servers {
    /// Creates an empty set of servers that store their files under `base_dir`.
    pub(super) fn new(base_dir: &Path) -> anyhow::Result<Self> {
        let program = std::env::current_exe().context("failed to get the path of the current binary")?;
        Ok(Self { base_dir: base_dir.to_owned(), program, processes: Vec::new(), killed_cpu_time: Duration::ZERO })
    }

    /// Starts a fleet of `count` voters and returns a client context that lists all of them.
    pub(super) async fn start_fleet(&mut self, count: u32) -> anyhow::Result<Context> {
        let first = self.start_first().await?;
        let session = Session::from_context(&first, None)?;
        let status = session.call(async |client| client.fleet().get_status(GetStatusRequest::default()).await).await?;
        for number in 2..=count {
            self.add(&session, &status.root_pin).await.with_context(|| format!("adding server {number}"))?;
        }
        self.write_full_context(&session, first).await
    }

    /// Starts the first server, which creates the fleet. Returns the administrator's CLI context
    /// once the server has written it.
    async fn start_first(&mut self) -> anyhow::Result<Context> {
        let (config, ports) = self.prepare(1)?;
        self.serve(1, &config, ports)?;
        let file = self.founder_context_file();
        // The certificate is written last.
        let written = || context::current(&file).ok().filter(|context| context.certificate.exists());
        self.until("the first server to start", written).await
    }

    /// Adds a server as an administrator would: creates a token, runs `muster server join`,
    /// approves the server's fingerprint and promotes it to voter.
    async fn add(&mut self, session: &Session, pin: &str) -> anyhow::Result<()> {
        let directory = self.base_dir.join(format!("server-{}", self.processes.len() + 1));
        let (config, ports) = self.prepare(self.processes.len() + 1)?;
        let token = server_token(session).await?;
        let file = directory.join("token");
        write_private(&file, token.expose())?;
        let endpoint = format!("https://127.0.0.1:{}", self.processes[0].ports.enrolment.number());
        let mut join = self.command(&directory);
        join.args(["server", "join", &endpoint, "--ca", pin, "--token-file"]).arg(&file).arg("--config").arg(&config);
        let mut join = ChildGuard(join.spawn().context("failed to start `muster server join`")?);
        let server =
            self.wait_for(session, "a server's join request", |server| server.state() == ServerState::Pending).await?;
        approve(session, &server).await?;
        let exit_status = self.until("`muster server join` to exit", || join.0.try_wait().ok().flatten()).await?;
        ensure!(
            exit_status.success(),
            "`muster server join` exited with {exit_status}; see {}",
            log(&directory).display()
        );
        self.serve(server.id, &config, ports)?;
        let promote = ServerRequest { request_id: request_id(), server: server.id };
        session.call(async |client| client.servers().promote_server(promote.clone()).await).await?;
        let is_voter = |other: &Server| other.id == server.id && other.role == "voter" && other.has_data_keys;
        self.wait_for(session, "the server to become a voter", is_voter).await?;
        Ok(())
    }

    /// Writes a client context that lists all servers.
    async fn write_full_context(&self, session: &Session, first: Context) -> anyhow::Result<Context> {
        let request = ListServersRequest::default();
        let servers = session.call(async |client| client.servers().list_servers(request).await).await?.items;
        let servers = servers.into_iter().flat_map(|server| server.user_urls).collect();
        let context = Context { servers, ..first };
        context::write_first_context(&self.context_file(), "demo", &context, None)?;
        Ok(context)
    }

    /// Returns the enrolment URLs of all servers.
    pub(super) fn enrolment_urls(&self) -> Vec<String> {
        self.processes.iter().map(|process| format!("https://127.0.0.1:{}", process.ports.enrolment.number())).collect()
    }

    /// Returns the path of the demo's client context file.
    pub(super) fn context_file(&self) -> PathBuf {
        self.base_dir.join("config.toml")
    }

    /// Returns the path of the CLI context file that the first server writes. This is not the
    /// demo's own context file, because the server overwrites it whenever another server joins.
    fn founder_context_file(&self) -> PathBuf {
        self.base_dir.join("founder.toml")
    }

    /// Returns the servers' resource usage, or `None` if no servers run on this host.
    pub(super) fn usage(&self) -> Option<Usage> {
        let running = self.processes.iter().filter(|process| !process.killed);
        let figures: Vec<Usage> = running.map(|process| process_usage(&process.child.0)).collect::<Option<_>>()?;
        let processor = figures.iter().map(|figures| figures.processor).sum::<Duration>() + self.killed_cpu_time;
        let all_run = figures.len() == self.processes.len();
        let memory = all_run.then(|| figures.iter().filter_map(|figures| figures.memory).sum());
        (!figures.is_empty()).then_some(Usage { processor, memory })
    }

    /// Suspends a server with SIGSTOP. Its connections stay open but silent.
    pub(super) fn freeze(&mut self, id: u64) -> anyhow::Result<Frozen> {
        let pid = Pid::from_child(&self.process(id)?.child.0);
        kill_process(pid, Signal::STOP)?;
        Ok(Frozen(pid))
    }

    fn process(&mut self, id: u64) -> anyhow::Result<&mut Process> {
        let process = self.processes.iter_mut().find(|process| process.id == id);
        process.with_context(|| format!("server {id} was not started by this demo"))
    }

    /// Kills a server with SIGKILL, so that it cannot clean up, as in a power cut.
    pub(super) fn kill(&mut self, id: u64) -> anyhow::Result<()> {
        let used = process_usage(&self.process(id)?.child.0);
        self.killed_cpu_time += used.map_or(Duration::ZERO, |figures| figures.processor);
        let process = self.process(id)?;
        process.child.0.kill()?;
        process.child.0.wait()?;
        process.killed = true;
        Ok(())
    }

    /// Returns an error if a server exited unexpectedly.
    pub(super) fn check(&mut self) -> anyhow::Result<()> {
        for process in self.processes.iter_mut().filter(|process| !process.killed) {
            if let Some(status) = process.child.0.try_wait()? {
                let log = log(&self.base_dir.join(format!("server-{}", process.id)));
                bail!("server {} exited with {status}; its log: {}", process.id, tail(&log));
            }
        }
        Ok(())
    }

    /// Gracefully stops all running servers.
    pub(super) async fn stop(&mut self) -> anyhow::Result<()> {
        for process in &mut self.processes {
            if process.child.0.try_wait()?.is_none() {
                kill_process(Pid::from_child(&process.child.0), Signal::TERM)?;
            }
        }
        let deadline = Instant::now() + STOP_TIMEOUT;
        for process in &mut self.processes {
            while process.child.0.try_wait()?.is_none() && Instant::now() < deadline {
                sleep(POLL_INTERVAL).await;
            }
        }
        Ok(())
    }

    /// Starts the server `id` with the settings file `config`, and logs to the same directory.
    fn serve(&mut self, id: u64, config: &Path, ports: Ports) -> anyhow::Result<()> {
        let mut serve = self.command(muster_common::files::parent_dir(config));
        serve.args(["server", "run"]).arg("--config").arg(config);
        let child = ChildGuard(serve.spawn().context("failed to start `muster server run`")?);
        self.processes.push(Process { id, ports, child, killed: false });
        Ok(())
    }

    /// Creates a server's directory and a configuration file with unused ports.
    fn prepare(&self, number: usize) -> anyhow::Result<(PathBuf, Ports)> {
        let directory = self.base_dir.join(format!("server-{number}"));
        fs::create_dir_all(&directory)?;
        let ports = Ports::reserve().context("failed to reserve ports")?;
        let [enrolment, nodes, users, peers, http] =
            [&ports.enrolment, &ports.nodes, &ports.users, &ports.peers, &ports.http].map(ReservedPort::number);
        let data = directory.join("data");
        let text = format!(
            "[server]\ndata_dir = \"{}\"\nlisten = \"127.0.0.1\"\nadvertise = \"127.0.0.1\"\npromote_after = \"{PROMOTE_AFTER}\"\n\
             [server.ports]\nenrolment = {enrolment}\nnodes = {nodes}\nusers = {users}\npeers = {peers}\nhttp = {http}\n",
            data.display(),
        );
        let config = directory.join("server.toml");
        fs::write(&config, text)?;
        Ok((config, ports))
    }

    /// Returns a command that runs the current binary. Its output goes to the log file in
    /// `directory`, and it inherits no `MUSTER_*` environment variables.
    #[expect(clippy::disallowed_methods, reason = "the child must not inherit the caller's settings")]
    fn command(&self, directory: &Path) -> Command {
        let mut command = Command::new(&self.program);
        for (name, _) in std::env::vars_os().filter(|(name, _)| name.to_string_lossy().starts_with("MUSTER_")) {
            command.env_remove(name);
        }
        command.env("MUSTER_CONFIG", self.founder_context_file()).stdin(Stdio::null());
        let log = fs::OpenOptions::new().create(true).append(true).open(log(directory));
        if let Some((out, err)) = log.ok().and_then(|out| Some((out.try_clone().ok()?, out))) {
            command.stdout(out).stderr(err);
        }
        command
    }

    async fn until<T>(&mut self, what: &str, mut check: impl FnMut() -> Option<T>) -> anyhow::Result<T> {
        let deadline = Instant::now() + STEP_TIMEOUT;
        loop {
            if let Some(found) = check() {
                return Ok(found);
            }
            self.check()?;
            ensure!(
                Instant::now() < deadline,
                super::timeout_failure(format!("timed out after {STEP_TIMEOUT:?} waiting for {what}"))
            );
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Waits until the fleet lists a server that satisfies `is`. Fails if a server exits first.
    async fn wait_for(
        &mut self,
        session: &Session,
        what: &str,
        is: impl Fn(&Server) -> bool,
    ) -> anyhow::Result<Server> {
        let pick = |item| if let Item::Server(server) = item { Some(server).filter(&is) } else { None };
        let mut watch = Box::pin(super::progress::watch_until(session, Kind::Server, what, pick));
        loop {
            match timeout(POLL_INTERVAL, &mut watch).await {
                Ok(result) => return result,
                Err(_) => self.check()?,
            }
        }
    }
}

/// A child process that is killed on drop.
struct ChildGuard(Child);

impl Drop for ChildGuard {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

impl Ports {
    fn reserve() -> std::io::Result<Self> {
        let port = ReservedPort::new;
        Ok(Self { enrolment: port()?, nodes: port()?, users: port()?, peers: port()?, http: port()? })
    }
}

async fn server_token(session: &Session) -> anyhow::Result<MusterToken> {
    let token = MusterToken::generate()?;
    let request = CreateServerTokenRequest {
        request_id: request_id(),
        id: token.id().to_owned(),
        key_sha256: token.key_sha256().to_vec(),
        ttl_seconds: 0,
    };
    session.call(async |client| client.tokens().create_server_token(request.clone()).await).await?;
    Ok(token)
}

/// Approves a pending server with the fingerprint that it reported.
async fn approve(session: &Session, server: &Server) -> anyhow::Result<()> {
    let request = ApproveServerRequest {
        request_id: request_id(),
        server: server.id,
        key_fingerprint: server.key_fingerprint.clone(),
    };
    session.call(async |client| client.servers().approve_server(request.clone()).await).await?;
    Ok(())
}

fn log(directory: &Path) -> PathBuf {
    directory.join("server.log")
}

/// Returns the last 10 lines of the log file at `path`, for use in an error message.
fn tail(path: &Path) -> String {
    let text = fs::read_to_string(path).unwrap_or_default();
    let lines: Vec<&str> = text.lines().collect();
    lines[lines.len().saturating_sub(10)..].join("\n")
}

fn write_private(path: &Path, text: &str) -> anyhow::Result<()> {
    use std::io::Write as _;
    let mut file = fs::OpenOptions::new().write(true).create_new(true).mode(0o600).open(path)?;
    file.write_all(text.as_bytes()).with_context(|| path.display().to_string())
}
