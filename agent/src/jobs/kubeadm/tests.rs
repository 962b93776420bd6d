//! Regression tests for real-world machine setups, taken from public bug reports. Files and sockets
//! are real, in a temporary directory. Command output is scripted, except in `lab`, which runs real
//! kubeadm.

mod adoption;
mod checks;
mod failures;
mod habits;
mod hints;
mod joined;
mod network;
mod real_kubeadm;
mod reset_guard;

use std::net::IpAddr;
use std::path::PathBuf;
use std::sync::{Arc, Mutex};
use std::{fs, io};

use muster_model::etcd::{EtcdReport, MemberReport, MemberStatus};
use muster_model::{Cause, JobArgument, Role};
use tokio::net::UnixListener;

use super::Kubeadm;
use crate::clients::ClusterHost;
use crate::clients::api::{Request, Response};
use crate::clients::etcd::EtcdError;
use crate::host::{Call, Entry, EntryKind, Exit, Host, OnLine, Output, Proxy, RealHost, Tail, Volume};
use crate::preflight::{Finding, JoinProgress, Preflight, Requirements};
use crate::report::{EtcdMembers, Failure};

const CONTAINERD: &str = "/run/containerd/containerd.sock";
const CRIO: &str = "/run/crio/crio.sock";

/// A scripted command, which returns an exit code and its output.
type Program = Box<dyn Fn(&TestHost, &str) -> (i32, String) + Send + Sync>;

struct TestHost {
    root: tempfile::TempDir,
    machine: RealHost,
    /// Scripted commands by command-line prefix. The last match wins.
    programs: Mutex<Vec<(&'static str, Arc<Program>)>>,
    calls: Mutex<Vec<String>>,
    sockets: Mutex<Vec<UnixListener>>,
    /// Simulated ports in use, each backed by a real listener on another port.
    ports: Mutex<Vec<(u16, std::net::TcpListener)>>,
    /// File systems, each with its mount point.
    volumes: Mutex<Vec<(&'static str, Volume)>>,
    /// Names of running processes that the agent did not start.
    running: Mutex<Vec<&'static str>>,
    proxy: Mutex<Option<Proxy>>,
    /// The host's addresses, each in a /24. The first has the default route.
    sources: Mutex<Vec<IpAddr>>,
}

impl TestHost {
    /// Creates a host that passes all preflight checks.
    fn new() -> Arc<Self> {
        let root = tempfile::tempdir().unwrap();
        let machine = RealHost::new(root.path().to_owned(), "", String::new());
        let (programs, calls, sockets, ports, volumes, running, proxy, sources) = Default::default();
        let host = Self { root, machine, programs, calls, sockets, ports, volumes, running, proxy, sources };
        for program in ["kubeadm", "kubelet", "kubectl", "containerd", "crio", "runc", "journalctl"] {
            host.write_atomic(&format!("/usr/bin/{program}"), 0o755, b"").unwrap();
        }
        for start in ["kubeadm version", "kubelet --version", "kubectl version", "crio --version"] {
            host.stub(start, 0, "v1.34.3");
        }
        host.stub("containerd --version", 0, "containerd github.com/containerd/containerd v1.7.27");
        host.listen(CONTAINERD);
        Arc::new(host)
    }

    fn at(&self, path: &str) -> PathBuf {
        self.root.path().join(&path[1..])
    }

    fn write(&self, path: &str, text: &str) {
        self.write_atomic(path, 0o644, text.as_bytes()).unwrap();
    }

    fn text(&self, path: &str) -> String {
        fs::read_to_string(self.at(path)).unwrap_or_else(|error| panic!("{path}: {error}"))
    }

    fn stub_with(&self, start: &'static str, program: impl Fn(&Self, &str) -> (i32, String) + Send + Sync + 'static) {
        self.programs.lock().unwrap().push((start, Arc::new(Box::new(program))));
    }

    fn stub(&self, start: &'static str, code: i32, text: &str) {
        let text = text.to_owned();
        self.stub_with(start, move |_, _| (code, text.clone()));
    }

    fn bind(&self, path: &str) -> UnixListener {
        self.write(path, "");
        self.remove(path).unwrap();
        UnixListener::bind(self.at(path)).unwrap()
    }

    /// Binds a Unix socket at `path` that never responds.
    fn listen(&self, path: &str) {
        self.sockets.lock().unwrap().push(self.bind(path));
    }

    fn take_port(&self, port: u16) {
        self.ports.lock().unwrap().push((port, std::net::TcpListener::bind("127.0.0.1:0").unwrap()));
    }

    fn real_port(&self, port: u16) -> Option<u16> {
        let ports = self.ports.lock().unwrap();
        ports.iter().find(|(taken, _)| *taken == port).map(|(_, real)| real.local_addr().unwrap().port())
    }

    fn kubeadm(self: &Arc<Self>, requirements: &Requirements) -> Kubeadm {
        let kubeadm = Kubeadm::new(self.clone());
        kubeadm.require(Some(requirements.clone()));
        kubeadm
    }

    async fn preflight(self: &Arc<Self>, requirements: &Requirements) -> Preflight {
        self.kubeadm(requirements).preflight(JoinProgress::default()).await
    }
}

fn worker() -> Requirements {
    let flags = [("hostname-override", "n1"), ("provider-id", "muster://1")];
    Requirements {
        role: Some(Role::Worker),
        kubelet_flags: flags.map(|(name, value)| (name.to_owned(), value.to_owned())).into(),
        forwarding_is_optional: true,
        ..Requirements::default()
    }
}

fn control_plane() -> Requirements {
    Requirements {
        role: Some(Role::ControlPlane),
        api_port: 6443,
        etcd_dir: "/var/lib/etcd".to_owned(),
        forwarding_is_optional: false,
        ..worker()
    }
}

/// Returns the finding for `check` whose message and fix contain all `words`. Panics if there is none.
#[track_caller]
fn found<'a>(report: &'a Preflight, check: &str, words: &[&str]) -> &'a Finding {
    let has = |finding: &Finding, word: &str| finding.message.contains(word) || finding.fix.contains(word);
    let fits = |finding: &&Finding| finding.check == check && words.iter().all(|word| has(finding, word));
    report.findings.iter().find(fits).unwrap_or_else(|| panic!("no {check} with {words:?}: {:#?}", report.findings))
}

#[async_trait::async_trait]
impl Host for TestHost {
    fn read(&self, path: &str) -> io::Result<Vec<u8>> {
        self.machine.read(path)
    }
    fn exists(&self, path: &str) -> bool {
        self.machine.exists(path)
    }
    fn is_nonempty_dir(&self, path: &str) -> bool {
        self.machine.is_nonempty_dir(path)
    }
    fn files(&self, dir: &str) -> io::Result<Vec<String>> {
        self.machine.files(dir)
    }
    fn directories(&self, dir: &str) -> Vec<String> {
        self.machine.directories(dir)
    }
    fn entries(&self, dir: &str) -> io::Result<Vec<Entry>> {
        self.machine.entries(dir)
    }
    fn copy(&self, from: &str, to: &str, kind: EntryKind) -> io::Result<()> {
        self.machine.copy(from, to, kind)
    }
    fn remove_all(&self, path: &str) -> io::Result<()> {
        self.machine.remove_all(path)
    }
    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        let volume = |path: &str| self.volumes.lock().unwrap().iter().position(|(top, _)| path.starts_with(top));
        if volume(from) == volume(to) {
            self.machine.rename(from, to)
        } else {
            Err(io::ErrorKind::CrossesDevices.into())
        }
    }
    fn link_target(&self, path: &str) -> Option<String> {
        self.machine.link_target(path)
    }
    fn tail(&self, path: &str) -> io::Result<Tail> {
        self.machine.tail(path)
    }
    fn volume(&self, path: &str) -> Volume {
        let volumes = self.volumes.lock().unwrap();
        volumes.iter().find(|(top, _)| path.starts_with(top)).map(|(_, volume)| *volume).unwrap_or_default()
    }
    async fn is_cri_unimplemented(&self, path: &str) -> bool {
        // Those that say nothing would only cost their time limit.
        let at = self.at(path);
        let is_it = |socket: &UnixListener| socket.local_addr().unwrap().as_pathname() == Some(&at);
        let is_silent = self.sockets.lock().unwrap().iter().any(is_it);
        !is_silent && self.machine.is_cri_unimplemented(path).await
    }
    fn listener(&self, port: u16) -> Option<String> {
        self.machine.listener(self.real_port(port)?)
    }
    fn has_address(&self, address: IpAddr) -> bool {
        self.machine.has_address(address)
    }
    fn source_towards(&self, address: IpAddr) -> Option<IpAddr> {
        let sources = self.sources.lock().unwrap();
        let is_near = |own: &&IpAddr| ipnet::IpNet::new(**own, 24).unwrap().contains(&address);
        sources.iter().find(is_near).or(sources.first()).copied()
    }
    fn proxy(&self) -> Option<Proxy> {
        self.proxy.lock().unwrap().clone()
    }
    async fn answers(&self, path: &str) -> bool {
        self.machine.answers(path).await
    }
    fn write_atomic(&self, path: &str, mode: u32, content: &[u8]) -> io::Result<()> {
        self.machine.write_atomic(path, mode, content)
    }
    fn sync_dirs(&self, _: &[&str]) -> io::Result<()> {
        Ok(())
    }
    fn remove(&self, path: &str) -> io::Result<()> {
        self.machine.remove(path)
    }
    fn has_program(&self, program: &str) -> bool {
        self.machine.has_program(program)
    }
    fn is_running(&self, program: &str) -> bool {
        self.running.lock().unwrap().contains(&program)
    }
    fn port_in_use(&self, port: u16) -> bool {
        self.real_port(port).is_some()
    }
    fn unix_ms(&self) -> u64 {
        self.machine.unix_ms()
    }
    async fn run(&self, call: Call, on_line: OnLine<'_>) -> io::Result<Output> {
        if !self.has_program(call.program) {
            return Err(io::ErrorKind::NotFound.into());
        }
        let line = format!("{} {}", call.program, call.arguments.join(" "));
        self.calls.lock().unwrap().push(line.clone());
        let program = self.programs.lock().unwrap().iter().rfind(|(start, _)| line.starts_with(start)).cloned();
        let (code, text) = program.map(|(_, program)| program(self, &line)).unwrap_or_default();
        let lines: Vec<String> = text.lines().map(str::to_owned).collect();
        lines.iter().for_each(|line| on_line(line));
        Ok(Output { exit: Exit::Code(Some(code)), stdout: lines.clone(), lines })
    }
    async fn end_orphans(&self) {}
}

#[async_trait::async_trait]
impl ClusterHost for TestHost {
    async fn etcd_report(&self) -> Result<EtcdReport, EtcdError> {
        let alarms =
            fs::read_to_string(self.at("/alarms")).map_err(|error| EtcdError::Unreachable(error.to_string()))?;
        let status = Some(MemberStatus { alarms: alarms.lines().map(str::to_owned).collect(), ..Default::default() });
        Ok(EtcdReport { has_quorum: true, members: vec![MemberReport { status, ..Default::default() }] })
    }
    async fn api_request(&self, _: &str, request: &Request) -> Result<Response, Failure> {
        // A file at the request's path is the response.
        let body = self.read(&request.path).map_err(|_| Failure::untouched(Cause::ApiServerUnreachable, "no route"))?;
        Ok(Response { status: 200, body })
    }
    async fn etcd_members(&self, _: bool) -> Result<EtcdMembers, EtcdError> {
        Err(EtcdError::Unreachable("no etcd".to_owned()))
    }
}
