//! Checks that 1,000 idle connections from one address do not lock out other clients, including
//! clients behind the same address.

use std::net::Ipv4Addr;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use muster_tests::raw::{Applicant, Listener};
use muster_tests::{LONG_TIMEOUT, Server, eventually_async};
use muster_trust::{Anchor, client_config};
use rustls::{ClientConfig, ClientConnection};
use rustls_pki_types::ServerName;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpSocket, TcpStream};
use tokio::task::JoinSet;
use tokio::time::timeout;
use tokio_rustls::TlsConnector;

/// Number of idle connections opened from one attacking address.
const CONNECTIONS: usize = 1_000;
/// Number of idle connections when legitimate clients share the attacker's address.
const SAME_ADDRESS_CONNECTIONS: usize = 400;
/// Minimum number of machines from another address that must connect during the attack.
const MACHINES: usize = 40;
/// Timeout after which a machine retries, as agents do.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// Maximum extra latency for a legitimate client. The attackers run on the same 2 CPUs.
const EXTRA_LATENCY_MAX: Duration = Duration::from_secs(3);
/// The HTTP/2 connection preface and an empty SETTINGS frame.
const HTTP2: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0";

/// The stage at which an attacking connection goes idle.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum StallStage {
    Connected,
    PartialHello,
    HandshakeStarted,
    HandshakeDone,
    HttpStarted,
}

/// Attacking clients at one address. Each reconnects when its connection is closed.
struct IdleFlood {
    held: Arc<AtomicUsize>,
    /// Number of connections that the server has closed.
    closed: Arc<AtomicUsize>,
    _tasks: JoinSet<()>,
}

impl IdleFlood {
    fn begin(from: Ipv4Addr, server: &Server, listener: Listener, until: StallStage, count: usize) -> Result<Self> {
        let pin = server.endpoint()?.pin.parse()?;
        let tls = Arc::new(client_config(Anchor::Pin(pin), None, None)?);
        let (held, closed) = (Arc::<AtomicUsize>::default(), Arc::<AtomicUsize>::default());
        let to = (server.address(), listener.port());
        let mut at_work = JoinSet::new();
        for _ in 0..count {
            let (held, closed, tls) = (held.clone(), closed.clone(), tls.clone());
            at_work.spawn(async move {
                loop {
                    // Reconnect regardless of the result.
                    let _ = hold(from, to, until, &tls, &held).await;
                    closed.fetch_add(1, Ordering::Relaxed);
                    tokio::time::sleep(Duration::from_millis(50)).await;
                }
            });
        }
        Ok(Self { held, closed, _tasks: at_work })
    }

    /// Waits until a quarter of `CONNECTIONS` are open and the count has stopped growing.
    async fn settle(&self) -> Result<()> {
        let mut before = 0;
        let most = async || {
            let held = self.held.load(Ordering::Relaxed);
            let grows = held > std::mem::replace(&mut before, held);
            if held >= CONNECTIONS / 4 && !grows { Ok(()) } else { Err(format!("{held} connections")) }
        };
        eventually_async("the unauthenticated connections", LONG_TIMEOUT, most).await
    }

    /// Waits until the server has closed `count` connections.
    async fn until_closed(&self, count: usize) -> Result<()> {
        let closed = async || {
            let closed = self.closed.load(Ordering::Relaxed);
            if closed >= count { Ok(()) } else { Err(format!("{closed} were closed")) }
        };
        eventually_async("idle connections to be closed", LONG_TIMEOUT, closed).await
    }
}

async fn hold(
    from: Ipv4Addr,
    to: (Ipv4Addr, u16),
    until: StallStage,
    tls: &Arc<ClientConfig>,
    held: &AtomicUsize,
) -> Result<()> {
    let socket = TcpSocket::new_v4()?;
    socket.bind((from, 0).into())?;
    let mut stream = socket.connect(to.into()).await?;
    match until {
        StallStage::Connected => stay_idle(stream, held).await,
        StallStage::PartialHello | StallStage::HandshakeStarted => {
            let (mut client, mut hello) = (ClientConnection::new(tls.clone(), name()?)?, Vec::new());
            client.write_tls(&mut hello)?;
            let sent_bytes = if until == StallStage::PartialHello { hello.len() / 2 } else { hello.len() };
            stream.write_all(&hello[..sent_bytes]).await?;
            stay_idle(stream, held).await
        }
        StallStage::HandshakeDone => stay_idle(tls_handshake(stream, tls).await?, held).await,
        StallStage::HttpStarted => {
            let mut stream = tls_handshake(stream, tls).await?;
            stream.write_all(HTTP2).await?;
            stream.flush().await?;
            stay_idle(stream, held).await
        }
    }
}

fn name() -> Result<ServerName<'static>> {
    Ok(ServerName::try_from("server.muster")?)
}

async fn tls_handshake(
    stream: TcpStream,
    tls: &Arc<ClientConfig>,
) -> Result<tokio_rustls::client::TlsStream<TcpStream>> {
    Ok(TlsConnector::from(tls.clone()).connect(name()?, stream).await?)
}

/// Keeps the connection idle until the server closes it.
async fn stay_idle(mut stream: impl AsyncRead + Unpin, held: &AtomicUsize) -> Result<()> {
    held.fetch_add(1, Ordering::Relaxed);
    let mut ignored = [0; 4096];
    while matches!(stream.read(&mut ignored).await, Ok(1..)) {}
    held.fetch_sub(1, Ordering::Relaxed);
    Ok(())
}

/// Connects repeatedly from one address until the future is dropped. Increments `connected` for each
/// connection on which the server responds.
async fn connect_repeatedly(from: Ipv4Addr, to: (Ipv4Addr, u16), tls: &Arc<ClientConfig>, connected: &AtomicUsize) {
    let machine = async || {
        let socket = TcpSocket::new_v4()?;
        socket.bind((from, 0).into())?;
        let mut stream = tls_handshake(socket.connect(to.into()).await?, tls).await?;
        stream.write_all(HTTP2).await?;
        stream.flush().await?;
        ensure!(stream.read(&mut [0; 64]).await? > 0, "the server closed the connection");
        Ok(())
    };
    loop {
        if timeout(CONNECT_TIMEOUT, machine()).await.is_ok_and(|outcome| outcome.is_ok()) {
            connected.fetch_add(1, Ordering::Relaxed);
        }
    }
}

/// Returns how many machines connect from `from` and from `other` over the full lifetime of the
/// attacking connections.
///
/// Attacking connections arrive in bursts, so a shorter sample could be skewed. Both addresses
/// share the same CPUs, so host load affects them equally.
async fn count_connections_during_flood(
    from: Ipv4Addr,
    other: Ipv4Addr,
    server: &Server,
    flood: &IdleFlood,
) -> Result<(usize, usize)> {
    let tls = Arc::new(client_config(Anchor::Pin(server.endpoint()?.pin.parse()?), None, None)?);
    let to = (server.address(), Listener::Enrolment.port());
    let (here, there) = (AtomicUsize::new(0), AtomicUsize::new(0));
    let all = async || {
        let there = there.load(Ordering::Relaxed);
        if there >= MACHINES { Ok(()) } else { Err(format!("{there} machines of the other address")) }
    };
    let enough = async {
        flood.until_closed(SAME_ADDRESS_CONNECTIONS).await?;
        eventually_async("the machines of another address", LONG_TIMEOUT, all).await
    };
    tokio::select! {
        () = connect_repeatedly(from, to, &tls, &here) => {}
        () = connect_repeatedly(other, to, &tls, &there) => {}
        done = enough => done?,
    }
    Ok((here.load(Ordering::Relaxed), there.load(Ordering::Relaxed)))
}

/// Enrols a legitimate machine and returns the time it took to get its certificate.
async fn time_enrolment(server: &Server, token: &str, name: &str) -> Result<Duration> {
    let (machine, started_at) = (Applicant::new(name)?, Instant::now());
    machine.admitted(server, token).await?;
    Ok(started_at.elapsed())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "e2e: slow"]
async fn enrolment_is_unaffected_by_idle_connection_flood() -> Result<()> {
    let (server, token) = Server::with_worker_token()?;
    let usual = time_enrolment(&server, &token, "usual").await?;
    let stages =
        [StallStage::Connected, StallStage::HandshakeStarted, StallStage::HandshakeDone, StallStage::HttpStarted];
    for (number, until) in (1..).zip(stages) {
        // Use a new address for each stage, so that server state from the previous stage has no
        // effect.
        let from = Ipv4Addr::new(127, 66, 0, number);
        let flood = IdleFlood::begin(from, &server, Listener::Enrolment, until, CONNECTIONS)?;
        flood.settle().await?;
        let took =
            time_enrolment(&server, &token, &format!("beside-{number}")).await.with_context(|| format!("{until:?}"))?;
        println!("{took:?} instead of {usual:?} with {CONNECTIONS} connections stalled at {until:?}");
        ensure!(
            took < usual + EXTRA_LATENCY_MAX,
            "{took:?} instead of {usual:?} with unauthenticated clients stalled at {until:?}"
        );
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "e2e: slow"]
async fn machines_connect_despite_stalled_handshakes_from_same_address() -> Result<()> {
    let (server, token) = Server::with_worker_token()?;
    for (number, until) in (1..).zip([StallStage::Connected, StallStage::PartialHello, StallStage::HandshakeStarted]) {
        // Use the host's default source address, as an agent does.
        let from = Ipv4Addr::UNSPECIFIED;
        let flood = IdleFlood::begin(from, &server, Listener::Enrolment, until, SAME_ADDRESS_CONNECTIONS)?;
        flood.settle().await?;
        let (connected, elsewhere) =
            count_connections_during_flood(from, Ipv4Addr::new(127, 66, 2, number), &server, &flood).await?;
        println!(
            "{connected} enrolled with {SAME_ADDRESS_CONNECTIONS} connections from their address stalled at {until:?}, {elsewhere} elsewhere"
        );
        ensure!(
            connected >= elsewhere / 2,
            "{connected} instead of {elsewhere} with unauthenticated clients stalled at {until:?}"
        );
        time_enrolment(&server, &token, &format!("behind-{number}")).await.with_context(|| format!("{until:?}"))?;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "e2e: slow"]
async fn admin_api_responds_during_unauthenticated_connection_flood() -> Result<()> {
    let (server, _) = Server::with_worker_token()?;
    let hostile = |from| IdleFlood::begin(from, &server, Listener::Users, StallStage::Connected, CONNECTIONS);
    let both = [hostile(Ipv4Addr::UNSPECIFIED)?, hostile(Ipv4Addr::new(127, 66, 1, 1))?];
    for flood in &both {
        flood.settle().await?;
    }
    for _ in 0..3 {
        let started_at = Instant::now();
        tokio::task::block_in_place(|| server.json(&["status"]))?;
        ensure!(started_at.elapsed() < EXTRA_LATENCY_MAX, "a user waited for {:?}", started_at.elapsed());
    }
    Ok(())
}
