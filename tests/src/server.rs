//! A Muster server process under test, with an admin CLI configured for it.

mod commands;
mod settings;

use std::fs;
use std::io::{Read as _, Write as _};
use std::net::{Ipv4Addr, SocketAddr, TcpStream};
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use rustix::process::Signal;
use serde_json::Value;
use tempfile::TempDir;

use crate::disk::Variable;
use crate::loopback::Loopback;
use crate::machine::Machine;
use crate::process::{Output, Process, command, run, tail};
use crate::{Clock, MEDIUM_TIMEOUT, binaries, eventually};

pub(crate) use settings::INSTALLED;
pub use settings::{Background, Program, ServerSettings};

/// The address and CA pin that a machine needs to enrol.
#[derive(Clone, Debug)]
pub struct EnrolmentEndpoint {
    /// `host:port` of the enrolment listener.
    pub server: String,
    /// The pin of the fleet's root CA.
    pub pin: String,
}

/// A Muster server under test, with its own address. Its ports and data persist across restarts.
/// Dropping it kills the process and deletes its files. Set `MUSTER_TESTS_KEEP` to keep the files.
pub struct Server {
    home: PathBuf,
    address: Ipv4Addr,
    namespace: Option<String>,
    /// Directory of the CLI configuration and credentials.
    user: PathBuf,
    process: Option<Process>,
    clock: Option<Clock>,
    program: Program,
    environment: Vec<(&'static str, &'static str)>,
    disk: Vec<Variable>,
    /// Environment variables that [`Server::break_disk`] sets in addition to `disk`.
    fault: Vec<Variable>,
    loopback: Option<Loopback>,
    // Declared last, so that the process is killed before its files are deleted.
    _directory: Option<TempDir>,
}

impl Server {
    /// Starts a server that initializes a new fleet, and waits until it is ready.
    ///
    /// # Errors
    /// Fails if the server does not start or become ready.
    pub fn bootstrap() -> Result<Self> {
        Self::bootstrap_with_log("info")
    }

    /// Starts a server like [`Server::bootstrap`], with the given log level.
    ///
    /// # Errors
    /// See [`Server::bootstrap`].
    pub fn bootstrap_with_log(level: &str) -> Result<Self> {
        let mut server = Self::prepared(level)?;
        server.start()?;
        server.wait_ready()?;
        Ok(server)
    }

    /// Creates a server's directory and settings file without starting it.
    ///
    /// # Errors
    /// Fails if no address can be reserved or the files cannot be written.
    pub fn prepared(log_level: &str) -> Result<Self> {
        Self::prepared_with(&ServerSettings { log: log_level.to_owned(), ..ServerSettings::default() })
    }

    /// Creates a server with the given settings without starting it.
    ///
    /// # Errors
    /// See [`Server::prepared`].
    pub fn prepared_with(settings: &ServerSettings) -> Result<Self> {
        let directory = tempfile::Builder::new().prefix("muster-scenario-").tempdir()?;
        let (address, namespace, loopback) = match settings.network_host.clone() {
            Some(network_host) => (network_host.address, Some(network_host.namespace), None),
            None => {
                let loopback = Loopback::reserve()?;
                (loopback.address, None, Some(loopback))
            }
        };
        let (home, directory) = match std::env::var_os("MUSTER_TESTS_KEEP") {
            Some(_) => (directory.keep(), None),
            None => (directory.path().to_owned(), Some(directory)),
        };
        let server = Self {
            user: home.join("user"),
            home,
            address,
            namespace,
            process: None,
            clock: settings.clock.clone(),
            program: settings.program.clone(),
            environment: settings.environment.clone(),
            disk: Vec::new(),
            fault: Vec::new(),
            loopback,
            _directory: directory,
        };
        server.configure(&server.data_dir(), settings)?;
        Ok(server)
    }

    /// Creates a second server with a different address that is configured to use this server's
    /// data directory.
    ///
    /// # Errors
    /// See [`Server::prepared`].
    pub fn with_same_data_dir(&self) -> Result<Self> {
        let with_same_data_dir = Self::prepared("info")?;
        with_same_data_dir.configure(&self.data_dir(), &ServerSettings::default())?;
        Ok(with_same_data_dir)
    }

    /// Starts `muster server run` without waiting for it to become ready.
    ///
    /// # Errors
    /// Fails if the server is already running or cannot be spawned.
    pub fn start(&mut self) -> Result<()> {
        ensure!(self.process.is_none(), "the server is already running");
        let mut serve = self.command()?;
        serve.args(["server", "run"]).arg("--config").arg(self.settings_file());
        serve.env("MUSTER_CONFIG", self.user_config()).envs(self.environment.iter().copied());
        serve.envs(self.disk.iter().chain(&self.fault).map(|(name, value)| (name, value)));
        self.rule(&mut serve);
        self.process = Some(Process::start(serve, "", &self.log_file())?);
        Ok(())
    }

    /// Starts `muster server join` for this server with the extra `options`. Use
    /// [`Server::wait_for_exit`] to wait for it to exit.
    ///
    /// # Errors
    /// Fails if a process is already running or the command cannot be spawned.
    pub fn start_join(&mut self, endpoint: &EnrolmentEndpoint, token: &str, options: &[&str]) -> Result<()> {
        ensure!(self.process.is_none(), "the server is already running");
        let mut join = self.command()?;
        let url = format!("https://{}", endpoint.server);
        join.args(["server", "join", &url, "--ca", &endpoint.pin, "--token-file", "-"]);
        join.arg("--config").arg(self.settings_file()).args(options);
        self.rule(&mut join);
        self.process = Some(Process::start(join, token, &self.log_file())?);
        Ok(())
    }

    /// Drops the handle of an exited process, so that a new one can be started.
    pub fn forget_process(&mut self) {
        self.process = None;
    }

    /// Checks whether the server has been started and not stopped or killed since.
    pub fn runs(&self) -> bool {
        self.process.is_some()
    }

    /// Suspends the server with SIGSTOP. Its connections and locks stay open.
    ///
    /// # Errors
    /// Fails if the server is not running.
    pub fn pause(&mut self) -> Result<()> {
        self.process.as_mut().context("the server is not running")?.signal(Signal::STOP)
    }

    /// Resumes the server with SIGCONT.
    ///
    /// # Errors
    /// Fails if the server is not running.
    pub fn resume(&mut self) -> Result<()> {
        self.process.as_mut().context("the server is not running")?.signal(Signal::CONT)
    }

    /// Waits until `/readyz` reports that the server is ready.
    ///
    /// # Errors
    /// Fails if the server exits or is not ready within the timeout.
    pub fn wait_ready(&mut self) -> Result<()> {
        let log = self.log_file();
        let ready = eventually("the server's readiness", MEDIUM_TIMEOUT, || {
            match (self.try_wait(), self.http("/readyz?verbose")) {
                (Err(error), _) => Err(error.to_string()),
                (Ok(Some(code)), _) => Ok(Err(code)),
                (Ok(None), Ok((200, _))) => Ok(Ok(())),
                (Ok(None), Ok((code, body))) => Err(format!("{code}: {body}; its log ends with:\n{}", tail(&log))),
                (Ok(None), Err(error)) => Err(format!("{error:#}")),
            }
        })?;
        ready.or_else(|code| bail!("the server ended with {code}; its log ends with:\n{}", tail(&log)))
    }

    /// Returns the server's exit code, or `None` if it is still running.
    ///
    /// # Errors
    /// Fails if the server was not started.
    pub fn try_wait(&mut self) -> Result<Option<i32>> {
        self.process.as_mut().context("the server was not started")?.try_wait()
    }

    /// Waits for the server to exit and returns its exit code.
    ///
    /// # Errors
    /// Fails if the server was not started or does not exit in time.
    pub fn wait_for_exit(&mut self, within: Duration) -> Result<i32> {
        self.process.as_mut().context("the server was not started")?.wait(within)
    }

    /// Kills the server with SIGKILL, so that it takes no final Raft snapshot.
    ///
    /// # Errors
    /// Fails if the server is not running.
    pub fn kill(&mut self) -> Result<()> {
        self.process.take().context("the server is not running")?.kill()
    }

    /// Sends SIGKILL through a shared reference, without waiting. Call [`Server::kill_and_restart`]
    /// afterwards.
    ///
    /// # Errors
    /// Fails if the server is not running.
    pub fn kill_process(&self) -> Result<()> {
        self.process.as_ref().context("the server is not running")?.send_sigkill()
    }

    /// Kills the server with SIGKILL, restarts it with the same ports and data, and waits until it
    /// is ready.
    ///
    /// # Errors
    /// Fails if the server is not running or does not become ready again.
    pub fn kill_and_restart(&mut self) -> Result<()> {
        self.kill()?;
        self.start()?;
        self.wait_ready()
    }

    /// Shuts the server down gracefully with SIGTERM.
    ///
    /// # Errors
    /// Fails if the server is not running or does not exit with code 0 within the timeout.
    pub fn stop(&mut self) -> Result<()> {
        let mut process = self.process.take().context("the server is not running")?;
        process.terminate()?;
        let code = process.wait(MEDIUM_TIMEOUT)?;
        ensure!(code == 0, "the server stopped with {code}; its log ends with:\n{}", tail(&self.log_file()));
        Ok(())
    }

    /// Returns the server's PID, if it was started.
    pub fn process_id(&self) -> Option<u32> {
        self.process.as_ref().map(Process::id)
    }

    /// Returns the test's directory, which contains all files of this server.
    pub fn home(&self) -> &Path {
        &self.home
    }

    /// Returns the data directory, which holds the Raft log and snapshots.
    pub fn data_dir(&self) -> PathBuf {
        self.home.join("data")
    }

    /// Returns the path of the seal key that the server creates on its first start.
    pub fn seal_key(&self) -> PathBuf {
        self.home.join("data-seal/key")
    }

    /// Returns the path of the file that captures the server's standard output and error.
    pub fn log_file(&self) -> PathBuf {
        self.home.join("server.log")
    }

    /// Returns the contents of [`Server::log_file`].
    pub fn log(&self) -> String {
        fs::read(self.log_file()).map(|bytes| String::from_utf8_lossy(&bytes).into_owned()).unwrap_or_default()
    }

    /// Returns the path of the CLI configuration file.
    pub fn user_config(&self) -> PathBuf {
        self.user.join("config.toml")
    }

    /// Returns the address on which the server listens.
    pub fn address(&self) -> Ipv4Addr {
        self.address
    }

    /// Sends a GET request to the plain HTTP listener and returns the status code and body.
    ///
    /// # Errors
    /// Fails if the server does not send an HTTP response.
    pub fn http(&self, path: &str) -> Result<(u16, String)> {
        const WITHIN: Duration = Duration::from_secs(5);
        let address = SocketAddr::from((self.address, 9080));
        let mut stream = TcpStream::connect_timeout(&address, WITHIN)?;
        stream.set_read_timeout(Some(WITHIN))?;
        stream.write_all(format!("GET {path} HTTP/1.1\r\nHost: {address}\r\nConnection: close\r\n\r\n").as_bytes())?;
        let mut answer = String::new();
        stream.read_to_string(&mut answer)?;
        let code = answer.split(' ').nth(1).and_then(|code| code.parse().ok());
        let body = answer.split_once("\r\n\r\n").map(|(_, body)| body.to_owned());
        code.zip(body).with_context(|| format!("not an HTTP response: {answer:?}"))
    }

    /// Runs the `muster` CLI against this server.
    ///
    /// # Errors
    /// Fails if the CLI cannot be started. A non-zero exit code is not an error; see
    /// [`Output::code`].
    pub fn muster(&self, args: &[&str]) -> Result<Output> {
        self.muster_with(args, "")
    }

    /// Runs the `muster` CLI with `input` on its standard input.
    ///
    /// # Errors
    /// See [`Server::muster`].
    pub fn muster_with(&self, args: &[&str], input: &str) -> Result<Output> {
        let mut muster = command(&binaries()?.muster, &self.home);
        muster.args(args).env("MUSTER_CONFIG", self.user_config());
        self.rule(&mut muster);
        run(muster, input)
    }

    /// Runs the `muster` CLI, requires it to succeed and returns its standard output.
    ///
    /// # Errors
    /// Fails if [`Output::is_success`] is false.
    pub fn done(&self, args: &[&str]) -> Result<String> {
        let output = self.muster(args)?;
        ensure!(output.is_success(args), "muster {args:?} ended with {}: {}", output.code, output.stderr);
        Ok(output.stdout)
    }

    /// Runs the `muster` CLI with `-o json` and parses its output.
    ///
    /// # Errors
    /// Fails if [`Server::done`] fails or the output is not JSON.
    pub fn json(&self, args: &[&str]) -> Result<Value> {
        let text = self.done(&[args, &["-o", "json"]].concat())?;
        serde_json::from_str(&text).with_context(|| format!("muster {args:?} printed no JSON: {text}"))
    }

    /// Returns the items of `muster get nodes`.
    ///
    /// # Errors
    /// See [`Server::done`].
    pub fn nodes(&self) -> Result<Vec<Value>> {
        let nodes = self.json(&["get", "nodes"])?;
        Ok(nodes["items"].as_array().cloned().unwrap_or_default())
    }

    /// Returns the items of `muster get events`, oldest first.
    ///
    /// # Errors
    /// See [`Server::done`].
    pub fn events(&self) -> Result<Vec<Value>> {
        let events = self.json(&["get", "events"])?;
        Ok(events["items"].as_array().cloned().unwrap_or_default())
    }

    /// Returns the enrolment address and root CA pin from `muster status`.
    ///
    /// # Errors
    /// Fails if the command fails or either field is missing.
    pub fn endpoint(&self) -> Result<EnrolmentEndpoint> {
        let status = self.json(&["status"])?;
        let text = |value: &Value| value.as_str().map(str::to_owned).with_context(|| format!("no URL/pin in {status}"));
        let server = text(&status["enrolmentUrls"][0])?;
        Ok(EnrolmentEndpoint {
            server: server.trim_start_matches("https://").to_owned(),
            pin: text(&status["rootPin"])?,
        })
    }

    /// Creates a simulated machine that is not yet enrolled. Its fake hardware is derived from
    /// `name`.
    ///
    /// # Errors
    /// Fails if its directory cannot be created.
    pub fn machine(&self, name: &str) -> Result<Machine> {
        Machine::new(&self.home, name)
    }
}

/// Runs `muster demo` with `args` to completion, without a terminal.
///
/// # Errors
/// Fails if the command cannot be started.
pub fn simulate(args: &[&str]) -> Result<Output> {
    let home = tempfile::tempdir()?;
    let mut muster = command(&binaries()?.muster, home.path());
    muster.arg("demo").args(args);
    run(muster, "")
}
