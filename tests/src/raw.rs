//! Raw gRPC clients that bypass the CLI and agent, to send what an attacker, a clone or a faulty
//! agent could send.
//!
//! [`Applicant`] enrols step by step, [`Certified`] holds a node certificate, [`Attached`] is a
//! node's stream, and [`call`] sends an empty message to any RPC on any listener.

mod applicant;
mod attached;
pub mod call;
mod certified;

use std::net::Ipv4Addr;
use std::sync::Arc;

use anyhow::{Context as _, Result};
use muster_agent::clients::connection::connect_server;
use muster_proto::Connector;
use muster_trust::{Anchor, TlsIdentity, client_config};
use tokio::net::TcpSocket;
use tokio_rustls::TlsConnector;
use tonic::transport::{Channel, Endpoint};

use crate::{MEDIUM_TIMEOUT, Server};

pub use applicant::{Applicant, EnrolmentOutcome, EnrolmentStream};
pub use attached::{Attached, full_error_text};
pub use call::{Outcome, call, rpcs};
pub use certified::{Certified, user};

/// One of a server's gRPC listeners.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Listener {
    /// The enrolment listener, on port 9443.
    Enrolment,
    /// The listener for enrolled nodes, on port 9444.
    Nodes,
    /// The admin API listener, on port 9445.
    Users,
}

impl Listener {
    /// All listeners.
    pub const ALL: [Listener; 3] = [Listener::Enrolment, Listener::Nodes, Listener::Users];

    /// Returns the listener's TCP port.
    pub const fn port(self) -> u16 {
        match self {
            Listener::Enrolment => 9443,
            Listener::Nodes => 9444,
            Listener::Users => 9445,
        }
    }
}

/// Awaits a server response with a timeout, so that a test fails instead of hanging.
async fn with_timeout<T>(what: &str, answer: impl Future<Output = T>) -> Result<T> {
    tokio::time::timeout(MEDIUM_TIMEOUT, answer)
        .await
        .with_context(|| format!("{what}: no answer within {MEDIUM_TIMEOUT:?}"))
}

/// Connects to `listener` with an optional client identity. The server is verified against the
/// fleet's pin, as by a real client.
///
/// # Errors
/// Fails if the server is unreachable or rejects the identity during the handshake.
pub async fn connect(server: &Server, listener: Listener, identity: Option<TlsIdentity>) -> Result<Channel> {
    connect_to_port(server, listener.port(), identity).await
}

/// Returns a channel to `listener` from the loopback address `from`, which connects at its first call and
/// reconnects. `window` is the HTTP/2 window of each stream in bytes; with 0, no response's body arrives.
///
/// # Errors
/// Fails if the server's pin cannot be read, or `identity` is invalid.
pub fn channel_from(
    from: Ipv4Addr,
    server: &Server,
    listener: Listener,
    identity: Option<TlsIdentity>,
    window: u32,
) -> Result<Channel> {
    let tls = TlsConnector::from(Arc::new(client_config(Anchor::Pin(user_pin(server)?), None, identity)?));
    let (to, name) = ((server.address(), listener.port()), rustls_pki_types::ServerName::try_from("server.muster")?);
    let connector = Connector::new(move |_| {
        let (tls, name) = (tls.clone(), name.clone());
        async move {
            let socket = TcpSocket::new_v4()?;
            socket.bind((from, 0).into())?;
            let stream = socket.connect(to.into()).await?;
            stream.set_nodelay(true)?;
            tls.connect(name, stream).await
        }
    });
    Ok(connector.connect_lazy(&Endpoint::from_static("http://server.muster").initial_stream_window_size(window)))
}

/// Connects to the peer port of `server` with the key and certificate read from the disk of
/// `victim`.
///
/// # Errors
/// Fails if the credentials cannot be read, or as [`connect`] does.
pub async fn connect_as_peer(server: &Server, victim: &Server) -> Result<Channel> {
    connect_to_peers(server, crate::compromised_server::identity_of(victim)?).await
}

/// Connects to the peer port of `server` with `identity`.
///
/// # Errors
/// See [`connect`].
pub async fn connect_to_peers(server: &Server, identity: TlsIdentity) -> Result<Channel> {
    connect_to_port(server, 9446, Some(identity)).await
}

async fn connect_to_port(server: &Server, port: u16, identity: Option<TlsIdentity>) -> Result<Channel> {
    let pin = user_pin(server)?;
    let config = client_config(Anchor::Pin(pin), None, identity)?;
    let url = format!("{}:{port}", server.address()).parse()?;
    Ok(with_timeout("a connection", connect_server(&url, Arc::new(config))).await??)
}

/// Reads the root CA pin from the CLI configuration, which needs no RPC.
fn user_pin(server: &Server) -> Result<muster_trust::Pin> {
    let text = std::fs::read_to_string(server.user_config())?;
    let config: toml::Value = toml::from_str(&text)?;
    let pin = config["contexts"]["local"]["ca_hash"].as_str().context("no pin in the user's context")?;
    Ok(pin.parse()?)
}
