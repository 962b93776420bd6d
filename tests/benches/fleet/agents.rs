//! Simulated agents, each with its own key, certificate and connection.

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::{SystemTime, UNIX_EPOCH};

use anyhow::{Context as _, Result, bail};
use muster_agent::clients::connection::connect_server;
use muster_proto::Connector;
use muster_proto::enrolment::v1::Issued;
use muster_proto::join::v1::agent_message::Message as Outgoing;
use muster_proto::join::v1::join_service_client::JoinServiceClient;
use muster_proto::join::v1::server_message::Message as Incoming;
use muster_proto::join::v1::{AgentMessage, Hello, Instruction, ServerMessage};
use muster_state::facts::Preflight;
use muster_tests::Fleet;
use muster_tests::raw::{Applicant, Certified, EnrolmentOutcome};
use muster_trust::{Anchor, client_config};
use rustls::ClientConfig;
use rustls_pki_types::CertificateDer;
use tokio::net::TcpSocket;
use tokio::sync::{Semaphore, mpsc};
use tokio::task::JoinSet;
use tokio_rustls::TlsConnector;
use tokio_stream::wrappers::ReceiverStream;
use tonic::Streaming;
use tonic::transport::Channel;

use crate::system::{CHANGE_BYTES, Watcher, round_mark};

/// Maximum number of concurrent enrolments.
const MAX_CONCURRENT_ENROLMENTS: usize = 64;

/// The credentials of an enrolled machine.
pub(crate) struct Identity {
    machine: Applicant,
    certified: Certified,
    issued: Issued,
}

impl Identity {
    pub(crate) fn node_id(&self) -> &str {
        &self.certified.node_id
    }
}

/// Enrols `count` machines with a shared token and returns their identities in index order.
pub(crate) async fn enrol(fleet: &Arc<Fleet>, count: usize) -> Result<Vec<Identity>> {
    if count == 0 {
        return Ok(Vec::new());
    }
    let uses = count.to_string();
    let created = fleet.json(&["token", "create", "--cluster", "bench", "--pool", "worker", "--uses", &uses])?;
    let token: Arc<str> = created["token"].as_str().context("no token was made")?.into();
    let semaphore = Arc::new(Semaphore::new(MAX_CONCURRENT_ENROLMENTS));
    let mut tasks = JoinSet::new();
    for number in 0..count {
        let (fleet, semaphore, token) = (fleet.clone(), semaphore.clone(), token.clone());
        tasks.spawn(async move {
            let _lock = semaphore.acquire().await?;
            let machine = Applicant::new(&format!("bench-{number}"))?;
            let issued = match machine.enrol(&fleet.servers[0], &token).await? {
                EnrolmentOutcome::Issued(issued) => issued,
                other => bail!("machine {number} is not in: {other:?}"),
            };
            Ok((number, Identity { certified: Certified::new(&machine.key, &issued), machine, issued }))
        });
    }
    let mut identities = Vec::new();
    while let Some(enrolled) = tasks.join_next().await {
        identities.push(enrolled??);
    }
    identities.sort_by_key(|(number, _)| *number);
    Ok(identities.into_iter().map(|(_, identity)| identity).collect())
}

/// A simulated agent with an open stream to a server.
pub(crate) struct Agent {
    // Dropping the sender would close the stream.
    _tx: mpsc::Sender<AgentMessage>,
    inbound: Streaming<ServerMessage>,
}

impl Agent {
    /// Returns a future that connects an agent to the node listener at `address`. `from` overrides
    /// the source address.
    pub(crate) fn prepared(
        address: &str,
        identity: &Identity,
        from: Option<Ipv4Addr>,
    ) -> Result<impl Future<Output = Result<Self>> + Send + 'static + use<>> {
        let (url, to) = (address.parse()?, address.parse()?);
        let Identity { machine, certified, issued } = identity;
        // An enrolled agent trusts the fleet's root CA.
        let root = Anchor::Root(CertificateDer::from(issued.fleet_root.clone()));
        // A real agent presents only its leaf certificate.
        let mut tls_identity = certified.tls();
        tls_identity.chain.truncate(1);
        let config = Arc::new(client_config(root, Some(&issued.fleet), Some(tls_identity))?);
        let hello = AgentMessage { message: Some(Outgoing::Hello(hello(machine, certified.generation)?)) };
        Ok(async move {
            let channel = match from {
                None => connect_server(&url, config).await?,
                Some(from) => Box::pin(connect_from(from, to, config)).await?,
            };
            let (tx, rx) = mpsc::channel(1);
            tx.send(hello).await?;
            let inbound = JoinServiceClient::new(channel).attach(ReceiverStream::new(rx)).await?.into_inner();
            let mut agent = Self { _tx: tx, inbound };
            agent.instruction().await?;
            Ok(agent)
        })
    }

    async fn instruction(&mut self) -> Result<Instruction> {
        while let Some(message) = self.inbound.message().await? {
            if let Some(Incoming::Instruction(instruction)) = message.message {
                return Ok(instruction);
            }
        }
        bail!("the server closed the stream")
    }
}

impl Watcher for Agent {
    async fn changed(&mut self, round: usize) -> Result<()> {
        let mark = round_mark(round);
        loop {
            let instruction = self.instruction().await?;
            if instruction.hold && instruction.message.len() >= CHANGE_BYTES && instruction.message.starts_with(&mark) {
                return Ok(());
            }
        }
    }
}

async fn connect_from(from: Ipv4Addr, to: SocketAddr, config: Arc<ClientConfig>) -> Result<Channel> {
    let socket = TcpSocket::new_v4()?;
    socket.bind((from, 0).into())?;
    socket.set_nodelay(true)?;
    let stream = TlsConnector::from(config).connect(to.ip().into(), socket.connect(to).await?).await?;
    Ok(Connector::once(stream, "not connected").connect(format!("http://{to}").parse()?).await?)
}

fn hello(machine: &Applicant, generation: u64) -> Result<Hello> {
    let version = || "v1.36.2".to_owned();
    let now = SystemTime::now().duration_since(UNIX_EPOCH)?;
    let preflight = Preflight {
        kubeadm_version: version(),
        kubelet_version: version(),
        kubectl_version: version(),
        container_runtime: "simulator 1.0.0".to_owned(),
        agent_unix_ms: u64::try_from(now.as_millis())?,
        ..Preflight::default()
    };
    Ok(Hello {
        agent_version: "0.0.0".to_owned(),
        boot_id: "00000000-0000-4000-8000-000000000000".to_owned(),
        facts: Some(machine.facts.clone().into()),
        preflight: Some(preflight.into()),
        generation,
        simulated: true,
        instance: u64::try_from(now.as_nanos())?,
        ..Hello::default()
    })
}
