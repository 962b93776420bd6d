//! Runs the agents of many hollow workers in one process, for `tests/lab/bench/join-storm.sh`.
//!
//! The agents, their jobs and their secrets are real. Each machine is simulated: it keeps its files in
//! memory, passes every check, and hands `kubeadm join` to `hollow_kubelets.py`.

use std::collections::BTreeMap;
use std::io;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use anyhow::Result;
use async_trait::async_trait;
use base64::{Engine as _, engine::general_purpose::STANDARD};
use clap::Parser;
use muster_agent::clients::ClusterHost;
use muster_agent::clients::api::{KUBELET, Request, Response};
use muster_agent::clients::etcd::EtcdError;
use muster_agent::host::{Call, Exit, Host, OnLine, Output};
use muster_agent::report::{EtcdMembers, Failure};
use muster_agent::{Executor, FactSource, Facts, ServerUrl, Settings};
use muster_trust::Pin;
use serde_json::json;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

const HOLLOW_KUBELETS: &str = "127.0.0.1:7000";
const CERTIFICATE: &str = "/var/lib/kubelet/pki/kubelet-client-current.pem";

/// Run the agents of the hollow workers w0, w1 and so on
#[derive(Parser)]
struct Arguments {
    /// The enrolment URL of a server
    server: ServerUrl,
    /// The pin of the fleet's root CA
    pin: Pin,
    /// The Kubernetes version that the machines report, such as v1.34.3
    kubernetes: String,
    /// The number of machines
    count: u32,
    /// The directory for the agents' state
    state: PathBuf,
}

struct HollowMachine {
    name: String,
    version: String,
    files: Mutex<BTreeMap<String, Vec<u8>>>,
}

impl HollowMachine {
    fn lock(&self) -> MutexGuard<'_, BTreeMap<String, Vec<u8>>> {
        self.files.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Has a hollow kubelet join with the kubeadm configuration at `path`, and returns whether it did.
    async fn join(&self, path: &str) -> io::Result<bool> {
        let config = String::from_utf8_lossy(&self.read(path)?).into_owned();
        let certificate = STANDARD.encode(self.read(CERTIFICATE).unwrap_or_default());
        let request = json!({ "name": self.name, "config": config, "certificate": certificate });
        let mut stream = tokio::net::TcpStream::connect(HOLLOW_KUBELETS).await?;
        stream.write_all(format!("{request}\n").as_bytes()).await?;
        let mut outcome = String::new();
        stream.read_to_string(&mut outcome).await?;
        if outcome == "ok" {
            self.write_atomic(KUBELET, 0o600, b"")?;
        }
        Ok(outcome == "ok")
    }
}

#[async_trait]
impl Host for HollowMachine {
    fn read(&self, path: &str) -> io::Result<Vec<u8>> {
        self.lock().get(path).cloned().ok_or_else(|| io::ErrorKind::NotFound.into())
    }

    fn exists(&self, path: &str) -> bool {
        self.lock().contains_key(path) || self.is_nonempty_dir(path)
    }

    fn is_nonempty_dir(&self, path: &str) -> bool {
        self.lock().keys().any(|file| file.strip_prefix(path).is_some_and(|rest| rest.starts_with('/')))
    }

    fn files(&self, dir: &str) -> io::Result<Vec<String>> {
        let name = |file: &String| file.rsplit_once('/').filter(|(parent, _)| *parent == dir).map(|it| it.1.to_owned());
        Ok(self.lock().keys().filter_map(name).collect())
    }

    fn write_atomic(&self, path: &str, _: u32, content: &[u8]) -> io::Result<()> {
        self.lock().insert(path.to_owned(), content.to_vec());
        Ok(())
    }

    fn remove(&self, path: &str) -> io::Result<()> {
        self.lock().remove(path);
        Ok(())
    }

    fn sync_dirs(&self, _: &[&str]) -> io::Result<()> {
        Ok(())
    }

    async fn answers(&self, path: &str) -> bool {
        path.ends_with("/containerd.sock") || (path.ends_with("/kubelet.sock") && self.exists(KUBELET))
    }

    async fn images(&self, _: &str) -> io::Result<Vec<String>> {
        Ok(["pause", "kube-proxy"].map(|name| format!("registry.k8s.io/{name}:{}", self.version)).into())
    }

    fn has_program(&self, program: &str) -> bool {
        ["kubeadm", "kubelet", "containerd"].contains(&program)
    }

    fn port_in_use(&self, _: u16) -> bool {
        false
    }

    fn unix_ms(&self) -> u64 {
        muster_agent::host::clock::unix_ms()
    }

    async fn run(&self, call: Call, _: OnLine<'_>) -> io::Result<Output> {
        let arguments: Vec<&str> = call.arguments.iter().map(String::as_str).collect();
        let (succeeded, line) = match (call.program, &arguments[..]) {
            ("kubeadm", ["join", "--config", path]) => (self.join(path).await?, String::new()),
            ("kubeadm", ["version", ..]) | ("kubelet", _) => (true, self.version.clone()),
            ("containerd", _) => (true, "containerd v2.1.9".to_owned()),
            ("kubeadm", _) => (true, String::new()),
            _ => return Err(io::ErrorKind::NotFound.into()),
        };
        Ok(Output { exit: Exit::Code(Some(i32::from(!succeeded))), stdout: vec![line.clone()], lines: vec![line] })
    }

    async fn end_orphans(&self) {}
}

#[async_trait]
impl ClusterHost for HollowMachine {
    async fn api_request(&self, _: &str, _: &Request) -> Result<Response, Failure> {
        let node = json!({ "status": { "conditions": [{ "type": "Ready", "status": "True" }] } });
        Ok(Response { status: 200, body: node.to_string().into_bytes() })
    }

    async fn etcd_members(&self, _: bool) -> Result<EtcdMembers, EtcdError> {
        Err(EtcdError::Unreachable("a worker has no etcd".to_owned()))
    }
}

#[tokio::main]
async fn main() -> Result<()> {
    let Arguments { server, pin, kubernetes, count, state } = Arguments::parse();
    let mut agents = JoinSet::new();
    for number in 0..count {
        let name = format!("w{number}");
        let mut settings = Settings::new(vec![server.clone()], pin, state.join(&name));
        std::fs::create_dir_all(&settings.state_dir)?;
        settings.exclusive = false;
        settings.facts = FactSource::Given(Box::new(Facts {
            uuid: format!("5701a000-0000-4000-8000-{number:012x}"),
            serial: format!("STORM-{number}"),
            hostname: name.clone(),
            ..Facts::default()
        }));
        let machine = HollowMachine { name, version: kubernetes.clone(), files: Mutex::default() };
        agents.spawn(muster_agent::run(settings, Executor::kubeadm(Arc::new(machine)), CancellationToken::new()));
    }
    while let Some(agent) = agents.join_next().await {
        agent??;
    }
    Ok(())
}
