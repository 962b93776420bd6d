//! A raw client for a node's `Attach` stream.

use std::time::{SystemTime, UNIX_EPOCH};

use anyhow::{Result, anyhow};
use muster_proto::join::v1::agent_message::Message as Outgoing;
use muster_proto::join::v1::join_service_client::JoinServiceClient;
use muster_proto::join::v1::server_message::Message as Incoming;
use muster_proto::join::v1::{AgentMessage, Hello, Instruction, Report, ServerMessage};
use muster_state::facts::Preflight;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Status, Streaming};

use super::{Applicant, Certified, Listener, connect, with_timeout};
use crate::Server;

/// An open `Attach` stream of a node.
pub struct Attached {
    tx: mpsc::Sender<AgentMessage>,
    inbound: Streaming<ServerMessage>,
}

impl Attached {
    /// Opens a stream with the node's certificate and sends the hello of a healthy simulated
    /// machine.
    ///
    /// # Errors
    /// Fails if the server is unreachable or rejects the stream. The error wraps the gRPC status.
    pub async fn open(server: &Server, node: &Certified, machine: &Applicant) -> Result<Self> {
        let channel = connect(server, Listener::Nodes, Some(node.tls())).await?;
        let (tx, rx) = mpsc::channel(8);
        let version = || "v1.36.2".to_owned();
        let preflight = Preflight {
            kubeadm_version: version(),
            kubelet_version: version(),
            kubectl_version: version(),
            container_runtime: "simulator 1.0.0".to_owned(),
            agent_unix_ms: u64::try_from(SystemTime::now().duration_since(UNIX_EPOCH)?.as_millis())?,
            ..Preflight::default()
        };
        // A new instance number makes each stream look like a freshly started agent.
        let instance = u64::try_from(SystemTime::now().duration_since(UNIX_EPOCH)?.as_nanos())?;
        let hello = Hello {
            agent_version: "0.0.0".to_owned(),
            boot_id: "00000000-0000-4000-8000-000000000000".to_owned(),
            facts: Some(machine.facts.clone().into()),
            preflight: Some(preflight.into()),
            generation: node.generation,
            simulated: true,
            job_kinds: machine.job_kinds.iter().map(ToString::to_string).collect(),
            instance,
            ..Hello::default()
        };
        tx.send(AgentMessage { message: Some(Outgoing::Hello(hello)) }).await?;
        let mut client = JoinServiceClient::new(channel);
        let inbound = with_timeout("a stream", client.attach(ReceiverStream::new(rx))).await??.into_inner();
        Ok(Self { tx, inbound })
    }

    /// Sends a message without waiting for a response.
    ///
    /// # Errors
    /// Fails if the stream has ended.
    pub async fn send(&self, message: Outgoing) -> Result<()> {
        Ok(self.tx.send(AgentMessage { message: Some(message) }).await?)
    }

    /// Sends a report and waits until the server acknowledges it.
    ///
    /// # Errors
    /// Fails if the stream ends, fails or times out.
    pub async fn report(&mut self, report: Report) -> Result<()> {
        let sequence = report.sequence;
        self.tx.send(AgentMessage { message: Some(Outgoing::Report(report)) }).await?;
        loop {
            if let Incoming::Ack(ack) = self.next().await?
                && ack.sequence == sequence
            {
                return Ok(());
            }
        }
    }

    /// Waits for the next instruction.
    ///
    /// # Errors
    /// Fails if the stream ends, fails or times out. The error wraps any gRPC status.
    pub async fn instruction(&mut self) -> Result<Instruction> {
        loop {
            if let Incoming::Instruction(instruction) = self.next().await? {
                return Ok(instruction);
            }
        }
    }

    async fn next(&mut self) -> Result<Incoming> {
        let message = with_timeout("a message", self.inbound.message())
            .await??
            .ok_or_else(|| anyhow!("the server closed the stream"))?;
        message.message.ok_or_else(|| anyhow!("the server sent an empty message"))
    }

    /// Reads until the server closes the stream and returns its error status.
    ///
    /// # Errors
    /// Fails if the stream ends without an error status or times out.
    pub async fn end(&mut self) -> Result<Status> {
        loop {
            match with_timeout("the end of the stream", self.inbound.message()).await? {
                Ok(Some(_)) => {}
                Ok(None) => return Err(anyhow!("the stream ended without a status")),
                Err(status) => return Ok(status),
            }
        }
    }
}

/// Formats an error and its causes with both `Display` and `Debug`, for substring assertions.
pub fn full_error_text(error: &anyhow::Error) -> String {
    format!("{error:#} / {error:?}")
}
