//! A fleet of fake servers on loopback, with real TLS (`muster-trust`), real gRPC and shared
//! in-memory state.

mod pki;
mod services;
mod tls;

use std::collections::{BTreeMap, BTreeSet};
use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use muster_agent::clients::SharedHost;
use muster_agent::{Error, Executor, FactSource, Injection, Outcome, Settings, Simulator, SimulatorOptions, Token};
use muster_model::JobKind;
use muster_proto::enrolment::v1::enrolment_service_server::EnrolmentServiceServer;
use muster_proto::join::v1 as join;
use muster_proto::join::v1::join_service_server::JoinServiceServer;
use muster_trust::sealing::SealingPublicKey;
use muster_trust::{Pin, Role, RoleVerifier, server_config};
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;
use tonic::transport::Server;

pub(crate) use pki::Pki;

/// The timeout for every wait, far longer than anything takes on loopback.
const TIMEOUT: Duration = Duration::from_secs(60);

/// A secret that is included in every payload and must never leak.
pub(crate) const SECRET: &str = "hunter2-hunter2-hunter2";

/// The fake fleet's record of an enrolled machine.
pub(crate) struct NodeRecord {
    pub(crate) fingerprint: String,
    pub(crate) sealing: SealingPublicKey,
    pub(crate) hostname: String,
    pub(crate) generation: u64,
    /// The number of streams that the machine has opened on a node listener.
    pub(crate) attached: u32,
    pub(crate) preflights: Vec<muster_proto::PreflightJson>,
}

/// The state that all fake servers share.
pub(crate) struct World {
    pub(crate) approved: bool,
    /// The required enrolment token. If set, machines without it are rejected permanently.
    pub(crate) token: Option<String>,
    pub(crate) tokens_seen: usize,
    pub(crate) nodes: BTreeMap<String, NodeRecord>,
    pub(crate) attempt: u32,
    pub(crate) steps: Vec<(&'static str, JobKind, bool)>,
    /// The argument of every step.
    pub(crate) argument: Option<join::step::Argument>,
    pub(crate) hold: bool,
    pub(crate) recorded: BTreeSet<(String, u32, String)>,
    pub(crate) reports: Vec<(String, join::Report)>,
    pub(crate) lines: Vec<String>,
    /// The number of job results to record without an acknowledgement, closing the stream instead.
    pub(crate) forgotten_acks: u32,
    /// The age and total lifetime of the certificates issued at enrolment.
    pub(crate) certificate_age: (Duration, Duration),
    /// Whether to issue certificates from an intermediate CA that the node listeners do not trust,
    /// as after a backup restore.
    pub(crate) stranger: bool,
    pub(crate) urls: Vec<String>,
    /// The number of times that all nodes were removed.
    pub(crate) removals: u32,
    /// The node that every enrolling machine is told is superseded.
    pub(crate) superseded: Option<String>,
    pub(crate) wants_tunnel: bool,
    /// The index of a server that closes and rejects `Attach` streams.
    pub(crate) drops_streams: Option<usize>,
    pub(crate) removed_servers: Vec<u64>,
    /// The `Tunnel` calls that no test has claimed yet, each with the index of its server.
    pub(crate) tunnels: Vec<(usize, muster_proto::tunnel::Tunnel)>,
}

impl World {
    /// Removes all nodes. A machine that enrols again gets a new node ID.
    pub(crate) fn remove_nodes(&mut self) {
        self.nodes.clear();
        self.recorded.clear();
        self.removals += 1;
    }

    pub(crate) fn ended(&self, step: &str) -> bool {
        self.recorded.iter().any(|(_, attempt, recorded)| *attempt == self.attempt && recorded == step)
    }

    pub(crate) fn reports_of(&self, step: &str, outcome: join::Outcome) -> Vec<&join::Report> {
        let of = |(_, report): &&(String, join::Report)| report.step == step && report.outcome() == outcome;
        self.reports.iter().filter(of).map(|(_, report)| report).collect()
    }
}

/// The state that the test shares with the gRPC services.
pub(crate) struct Shared {
    pub(crate) world: Mutex<World>,
    pub(crate) changed: watch::Sender<u64>,
    pub(crate) pki: Pki,
}

impl Shared {
    pub(crate) fn lock(&self) -> MutexGuard<'_, World> {
        self.world.lock().unwrap()
    }

    /// Modifies the shared state and notifies every stream.
    pub(crate) fn change<T>(&self, change: impl FnOnce(&mut World) -> T) -> T {
        let result = change(&mut self.lock());
        self.changed.send_modify(|revision| *revision += 1);
        result
    }
}

struct Running {
    enrolment: SocketAddr,
    node: SocketAddr,
    stop: CancellationToken,
    tasks: Vec<JoinHandle<()>>,
}

/// A running fleet of fake servers.
pub(crate) struct Fleet {
    pub(crate) shared: Arc<Shared>,
    servers: Vec<Running>,
}

impl Fleet {
    /// Starts a fleet of `servers` voters that approve machines automatically.
    pub(crate) async fn start(servers: usize) -> Self {
        Self::start_as(servers, true).await
    }

    /// Starts a fleet of voters, or of learners if `votes` is false. The learners behave like
    /// voters.
    pub(crate) async fn start_as(servers: usize, votes: bool) -> Self {
        let world = World {
            approved: true,
            token: None,
            tokens_seen: 0,
            nodes: BTreeMap::new(),
            attempt: 1,
            steps: vec![("join", JobKind::JoinWorker, true), ("ready", JobKind::WaitReady, true)],
            argument: None,
            hold: false,
            recorded: BTreeSet::new(),
            reports: Vec::new(),
            lines: Vec::new(),
            forgotten_acks: 0,
            certificate_age: (Duration::ZERO, Duration::from_secs(24 * 3600)),
            stranger: false,
            urls: Vec::new(),
            removals: 0,
            superseded: None,
            wants_tunnel: false,
            drops_streams: None,
            removed_servers: Vec::new(),
            tunnels: Vec::new(),
        };
        let shared = Arc::new(Shared { world: Mutex::new(world), changed: watch::channel(0).0, pki: Pki::new() });
        let mut fleet = Self { shared, servers: Vec::new() };
        for number in 0..servers {
            fleet.add(number, votes).await;
        }
        let urls = fleet.servers.iter().map(|server| format!("https://{}", server.node)).collect();
        fleet.shared.change(|world| world.urls = urls);
        fleet
    }

    async fn add(&mut self, number: usize, votes: bool) {
        let stop = CancellationToken::new();
        let identity = || self.shared.pki.server(&number.to_string(), votes);
        let nodes = RoleVerifier::new(Role::Node, pki::FLEET, vec![self.shared.pki.node_intermediate()]).unwrap();
        let enrolment = bind().await;
        let node = bind().await;
        let (enrolment_at, node_at) = (enrolment.local_addr().unwrap(), node.local_addr().unwrap());
        let enrolment = tls::incoming(enrolment, server_config(identity(), None).unwrap(), stop.clone());
        let node = tls::incoming(node, server_config(identity(), Some(nodes.into())).unwrap(), stop.clone());
        let service = services::Service { shared: Arc::clone(&self.shared), stop: stop.clone(), number };
        let enrol = Server::builder()
            .add_service(EnrolmentServiceServer::new(service.clone()))
            .serve_with_incoming_shutdown(enrolment, stop.clone().cancelled_owned());
        let join = Server::builder()
            .add_service(JoinServiceServer::new(service))
            .serve_with_incoming_shutdown(node, stop.clone().cancelled_owned());
        let tasks = vec![tokio::spawn(async { enrol.await.unwrap() }), tokio::spawn(async { join.await.unwrap() })];
        self.servers.push(Running { enrolment: enrolment_at, node: node_at, stop, tasks });
    }

    /// Stops one server and closes its streams.
    pub(crate) async fn stop(&mut self, number: usize) {
        let server = &mut self.servers[number];
        server.stop.cancel();
        for task in server.tasks.drain(..) {
            timeout(TIMEOUT, task).await.expect("a server stops").unwrap();
        }
    }

    pub(crate) fn world(&self) -> MutexGuard<'_, World> {
        self.shared.lock()
    }

    pub(crate) fn change<T>(&self, change: impl FnOnce(&mut World) -> T) -> T {
        self.shared.change(change)
    }

    /// Waits until the shared state satisfies `so`, and panics with `what` on timeout.
    pub(crate) async fn until(&self, what: &str, so: impl Fn(&World) -> bool) {
        let mut changed = self.shared.changed.subscribe();
        let wait = async {
            while !so(&self.world()) {
                changed.changed().await.unwrap();
            }
        };
        if timeout(TIMEOUT, wait).await.is_err() {
            let world = self.world();
            let last: Vec<_> = world.reports.iter().rev().take(5).collect();
            panic!("timed out waiting for: {what}; recorded {:?}, last reports {last:?}", world.recorded);
        }
    }

    /// Returns agent settings that list every server.
    pub(crate) fn settings(&self, dir: &Path, name: &str) -> Settings {
        let servers = self.servers.iter().map(|server| server.enrolment.to_string().parse().unwrap()).collect();
        Settings {
            once: true,
            facts: FactSource::Given(Box::new(muster_agent::facts::simulated(name))),
            token: Token::new("the-token"),
            grace: TIMEOUT,
            ..Settings::new(servers, self.shared.pki.pin(), dir.join(name))
        }
    }

    /// Spawns an agent that simulates kubeadm.
    pub(crate) fn agent(&self, settings: Settings, options: SimulatorOptions) -> Agent {
        Agent::start(settings, Simulator::new(options).into())
    }

    /// Spawns an agent that runs kubeadm on `machine`.
    pub(crate) fn agent_on(&self, settings: Settings, machine: SharedHost) -> Agent {
        Agent::start(settings, Executor::kubeadm(machine))
    }
}

async fn bind() -> TcpListener {
    TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap()
}

/// Returns simulation options whose phases take a few milliseconds.
pub(crate) fn quick(name: &str) -> SimulatorOptions {
    let phase = (Duration::from_millis(1), Duration::from_millis(5));
    SimulatorOptions { phase, seed: name.to_owned(), ..SimulatorOptions::default() }
}

/// Returns simulation options whose phases outlast the test.
pub(crate) fn endless(name: &str) -> SimulatorOptions {
    SimulatorOptions { phase: (TIMEOUT * 60, TIMEOUT * 60), ..quick(name) }
}

pub(crate) fn failing(name: &str, failure: Injection) -> SimulatorOptions {
    SimulatorOptions { failures: vec![failure], ..quick(name) }
}

/// A running agent.
pub(crate) struct Agent {
    task: JoinHandle<Result<Outcome, Error>>,
    pub(crate) shutdown: CancellationToken,
}

impl Agent {
    fn start(settings: Settings, executor: Executor) -> Self {
        let shutdown = CancellationToken::new();
        let task = tokio::spawn(muster_agent::run(settings, executor, shutdown.clone()));
        Self { task, shutdown }
    }

    pub(crate) async fn end(self) -> Result<Outcome, Error> {
        timeout(TIMEOUT, self.task).await.expect("the agent ends").expect("the agent does not panic")
    }

    /// Aborts the agent immediately, like a power loss. The session's tasks end when their channels
    /// close.
    pub(crate) async fn kill(self) {
        self.task.abort();
        drop(self.task.await);
    }
}

pub(crate) fn must_be_ready(end: Result<Outcome, Error>) {
    assert!(matches!(end, Ok(Outcome::Ready { .. })), "{end:?}");
}

/// Returns the lines of the simulated machine's step log.
pub(crate) fn log(dir: &Path, name: &str) -> Vec<String> {
    let text = std::fs::read_to_string(dir.join(name).join("simulator.log")).unwrap_or_default();
    text.lines().map(str::to_owned).collect()
}

pub(crate) fn pin_of_another_fleet() -> Pin {
    Pki::new().pin()
}
