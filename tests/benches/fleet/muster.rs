//! The benchmark adapter for Muster: servers, admin clients and agents.

use std::net::Ipv4Addr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result};
use muster_agent::clients::connection::connect;
use muster_proto::AdminClient;
use muster_proto::admin::v1::{CreateTokenRequest, NodeRequest};
use muster_tests::raw::{self, Listener};
use muster_tests::{ClusterFile, Fleet, Server, ServerSettings};
use muster_trust::{Anchor, client_config};
use prost::Message as _;
use rustls::ClientConfig;

use crate::agents::{Agent, Identity, enrol};
use crate::measurements::{FailOver, MAX_CONCURRENT_ATTACHES, attach, prepare};
use crate::system::{COMMAND_BYTES, System, Writer, change_text, cpu};

/// Maximum number of agents that reconnect concurrently after a failover.
const MAX_CONCURRENT_RECONNECTS: usize = 1024;
/// Maximum number of agents that a server accepts from one source address.
const FROM_ONE_ADDRESS_MAX: usize = 8_000;
/// Lifetime of the tokens that the benchmark creates.
const TTL: Duration = Duration::from_secs(3600);

/// A running fleet with enrolled machines.
pub(crate) struct Muster {
    fleet: Fleet,
    /// Server addresses, with the leader first.
    addresses: Vec<Ipv4Addr>,
    user: Arc<ClientConfig>,
    machines: Vec<Identity>,
    nodes: Arc<[String]>,
    /// Counter shared by all writers and measurements, to keep request IDs unique.
    next: Arc<AtomicU64>,
}

impl Muster {
    /// Starts a fleet of `servers` servers and enrols `machines` workers, without connecting their
    /// agents.
    pub(crate) async fn bootstrap(servers: usize, settings: &ServerSettings, machines: usize) -> Result<Self> {
        let fleet = Arc::new(Fleet::with(servers, settings)?);
        let founder = &fleet.servers[0];
        ClusterFile::new("bench").pool("worker", "worker", "token", &[]).apply(founder)?;
        let pin = founder.endpoint()?.pin.parse()?;
        let user = Arc::new(client_config(Anchor::Pin(pin), None, Some(raw::user(founder)?))?);
        let machines = enrol(&fleet, machines).await?;
        let mut fleet = Arc::into_inner(fleet).context("somebody still enrols")?;
        restart(&mut fleet)?;
        let leader = fleet.leader()?;
        let mut addresses: Vec<Ipv4Addr> = fleet.servers.iter().map(Server::address).collect();
        addresses.swap(0, leader);
        let nodes = machines.iter().map(|machine| machine.node_id().to_owned()).collect();
        Ok(Self { fleet, addresses, user, machines, nodes, next: Arc::default() })
    }

    /// Returns the server that initialized the fleet.
    pub(crate) fn founder(&self) -> &Server {
        &self.fleet.servers[0]
    }

    /// Connects `count` agents to the leader, kills the leader, and measures their reconnection to
    /// the other servers. Agents do not retry.
    pub(crate) async fn fail_over(&mut self, count: usize) -> Result<FailOver> {
        let leader = self.fleet.leader()?;
        let address = self.fleet.servers[leader].address();
        let all = std::mem::replace(&mut self.addresses, vec![address]);
        let (agents, _) = attach(&self.processes(), prepare(self, count)?, MAX_CONCURRENT_ATTACHES).await?;
        self.addresses = all.iter().copied().filter(|other| *other != address).collect();
        let prepared = prepare(self, count)?;
        let own = [std::process::id()];
        let (started_at, used) = (Instant::now(), cpu(&own)?);
        self.fleet.servers[leader].kill()?;
        drop(agents);
        let (_agents, back) = attach(&self.processes(), prepared, MAX_CONCURRENT_RECONNECTS).await?;
        let (servers_cpu, agents_cpu) = (back.cpu.mul_f64(count as f64), cpu(&own)? - used);
        self.addresses = all;
        self.fleet.servers[leader].start()?;
        self.fleet.servers[leader].wait_ready()?;
        Ok(FailOver { took: back.ended - started_at, servers_cpu, agents_cpu })
    }

    /// Shuts down all servers gracefully, which also verifies that they survived the load.
    pub(crate) fn stop(mut self) -> Result<()> {
        self.fleet.servers.iter_mut().try_for_each(Server::stop)
    }

    fn url(&self, number: usize, listener: Listener) -> String {
        format!("{}:{}", self.addresses[number % self.addresses.len()], listener.port())
    }
}

/// Restarts all servers, so that memory freed after the enrolments does not hide the memory cost of
/// agents.
fn restart(fleet: &mut Fleet) -> Result<()> {
    fleet.servers.iter_mut().try_for_each(Server::stop)?;
    fleet.servers.iter_mut().try_for_each(Server::start)?;
    fleet.servers.iter_mut().try_for_each(Server::wait_ready)
}

impl System for Muster {
    type Writer = User;
    type Watcher = Agent;

    async fn writer(&self, number: usize) -> Result<User> {
        // Connect like the CLI rather than like an agent: the CLI and etcd's client both compress
        // headers.
        let address = self.url(number, Listener::Users);
        let channel = Box::pin(connect(&address, "muster".try_into()?, self.user.clone())).await?;
        let client = AdminClient::new(channel);
        Ok(User { client, next: self.next.clone(), nodes: self.nodes.clone() })
    }

    fn attach(&self, number: usize) -> Result<impl Future<Output = Result<Agent>> + Send + 'static> {
        let machine = self.machines.get(number).context("no such machine")?;
        let full_addresses = u8::try_from(number / self.addresses.len() / FROM_ONE_ADDRESS_MAX)?;
        let from = (full_addresses > 0).then(|| Ipv4Addr::new(127, 0, full_addresses, 1));
        Agent::prepared(&self.url(number, Listener::Nodes), machine, from)
    }

    fn processes(&self) -> Vec<u32> {
        self.fleet.servers.iter().filter_map(Server::process_id).collect()
    }
}

/// A user's connection to the admin API.
#[derive(Clone)]
pub(crate) struct User {
    client: AdminClient,
    next: Arc<AtomicU64>,
    nodes: Arc<[String]>,
}

impl User {
    fn request_id(&self) -> (u64, String) {
        let number = self.next.fetch_add(1, Ordering::Relaxed);
        (number, format!("00000000-0000-4000-8000-{number:012}"))
    }

    fn node(&self, watcher: usize, reason: String) -> Result<NodeRequest> {
        let node = self.nodes.get(watcher).context("no such node")?.clone();
        Ok(NodeRequest { request_id: self.request_id().1, node, reason, ..NodeRequest::default() })
    }
}

impl Writer for User {
    async fn command(&self) -> Result<()> {
        let (number, request_id) = self.request_id();
        let mut request = CreateTokenRequest {
            request_id,
            id: format!("{number:08}"),
            key_sha256: vec![7; 32],
            cluster: "bench".to_owned(),
            pool: "worker".to_owned(),
            ttl_seconds: TTL.as_secs(),
            uses: 1,
            ..CreateTokenRequest::default()
        };
        let filling = COMMAND_BYTES.saturating_sub(request.encoded_len());
        let label = |number: u8| format!("label.label-{number}={}", "x".repeat(filling / 2 - 20));
        request.selector = vec![label(0), label(1)];
        self.client.clone().tokens().create_token(request).await?;
        Ok(())
    }

    async fn replace(&self, number: usize, turn: usize) -> Result<()> {
        if turn.is_multiple_of(2) {
            self.client.clone().nodes().lock_node(self.node(number, "x".repeat(COMMAND_BYTES))?).await?;
            return Ok(());
        }
        self.restore(number).await
    }

    async fn change(&self, watcher: usize, round: usize) -> Result<()> {
        self.client.clone().nodes().lock_node(self.node(watcher, change_text(round))?).await?;
        Ok(())
    }

    async fn restore(&self, watcher: usize) -> Result<()> {
        self.client.clone().nodes().unlock_node(self.node(watcher, String::new())?).await?;
        Ok(())
    }
}
