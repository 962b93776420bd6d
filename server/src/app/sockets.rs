//! Binds the server's listening sockets at the start of the process.

use std::{io, net::SocketAddr};

use anyhow::Context as _;
use tokio::net::{TcpListener, TcpSocket};

use crate::config::{Config, Ports};

/// The listen backlog, which `net.core.somaxconn` may lower. After a power failure many machines
/// connect within milliseconds, and the kernel resets some connections if the backlog overflows.
const LISTEN_BACKLOG: u32 = 4096;

/// The server's listening sockets. They are bound first, so that a port conflict fails startup
/// immediately.
pub struct Sockets {
    pub(super) enrolment: TcpListener,
    pub(super) nodes: TcpListener,
    pub(super) users: TcpListener,
    pub(super) peers: TcpListener,
    pub(super) http: TcpListener,
    pub(super) discovery: Option<TcpListener>,
    pub(super) dashboard: Option<TcpListener>,
}

/// Binds a listener like [`TcpListener::bind`], but with a larger backlog.
fn listen(address: SocketAddr) -> io::Result<TcpListener> {
    let socket = if address.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() }?;
    // Lets a restarted server bind its port while old connections are still closing.
    socket.set_reuseaddr(true)?;
    socket.bind(address)?;
    socket.listen(LISTEN_BACKLOG)
}

impl Sockets {
    /// Binds all configured listeners. For port 0, the kernel chooses a free port.
    pub fn bind(config: &Config) -> anyhow::Result<Self> {
        // Destructure without `..`, so that adding a port without binding it fails to compile.
        let Ports { enrolment, nodes, users, peers, http } = config.server.ports;
        let bind = |what: &str, port: u16| {
            let address = config.server.socket(port);
            listen(address).with_context(|| format!("{what} listener: {address} can't be bound"))
        };
        let bind_if = |what: &str, port: Option<u16>| port.map(|port| bind(what, port)).transpose();
        Ok(Self {
            enrolment: bind("enrolment", enrolment)?,
            nodes: bind("node", nodes)?,
            users: bind("user", users)?,
            peers: bind("peer", peers)?,
            http: bind("HTTP", http)?,
            discovery: bind_if("discovery", config.discovery.port)?,
            dashboard: bind_if("dashboard", config.dashboard.port)?,
        })
    }

    /// Returns `config` updated with the ports that were actually bound.
    pub fn with_bound_ports(&self, mut config: Config) -> anyhow::Result<Config> {
        let ports = &mut config.server.ports;
        ports.enrolment = self.enrolment.local_addr()?.port();
        ports.nodes = self.nodes.local_addr()?.port();
        ports.users = self.users.local_addr()?.port();
        ports.peers = self.peers.local_addr()?.port();
        ports.http = self.http.local_addr()?.port();
        for (socket, https) in [(&self.discovery, &mut config.discovery), (&self.dashboard, &mut config.dashboard)] {
            if let Some(socket) = socket {
                https.port = Some(socket.local_addr()?.port());
            }
        }
        Ok(config)
    }
}
