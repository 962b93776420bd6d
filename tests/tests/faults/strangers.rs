//! One address that opens connections by the thousand and asks for nothing keeps nobody else out,
//! and nobody who is behind that address too.

use std::net::Ipv4Addr;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use muster_tests::raw::{Applicant, Listener};
use muster_tests::{ClusterFile, Server, WHILE, eventually_async};
use muster_trust::{Anchor, client_config};
use rustls::{ClientConfig, ClientConnection};
use rustls_pki_types::ServerName;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpSocket, TcpStream};
use tokio::task::JoinSet;
use tokio::time::timeout;
use tokio_rustls::TlsConnector;

/// What one address may hold against a server.
const CONNECTIONS: usize = 1_000;
/// What one address holds while others behind it want in.
const BESIDE: usize = 400;
/// Machines at another address that get in meanwhile, at least.
const MACHINES: usize = 40;
/// A machine that hears nothing for so long tries again, as agents do.
const GIVES_UP_AFTER: Duration = Duration::from_secs(10);
/// An honest machine may take so much longer than without them: the two processors also work for
/// the strangers.
const SLOWER_MAX: Duration = Duration::from_secs(3);
/// The first frames of HTTP/2: its greeting, and settings that say nothing.
const HTTP2: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0";

/// How far a stranger's connection goes before it falls silent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Until {
    Connected,
    HalfSaid,
    HandshakeBegun,
    HandshakeDone,
    HttpBegun,
}

/// Strangers at one address; each opens its connection anew when it is closed.
struct Strangers {
    held: Arc<AtomicUsize>,
    /// Connections that the server has closed.
    closed: Arc<AtomicUsize>,
    _at_work: JoinSet<()>,
}

impl Strangers {
    fn begin(from: Ipv4Addr, server: &Server, listener: Listener, until: Until, count: usize) -> Result<Self> {
        let pin = server.endpoint()?.pin.parse()?;
        let tls = Arc::new(client_config(Anchor::Pin(pin), None, None)?);
        let (held, closed) = (Arc::<AtomicUsize>::default(), Arc::<AtomicUsize>::default());
        let to = (server.address(), listener.port());
        let mut at_work = JoinSet::new();
        for _ in 0..count {
            let (held, closed, tls) = (held.clone(), closed.clone(), tls.clone());
            at_work.spawn(async move {
                loop {
                    // Whatever becomes of it, there is another one.
                    let _ = hold(from, to, until, &tls, &held).await;
                    closed.fetch_add(1, Ordering::Relaxed);
                    tokio::time::sleep(Duration::from_millis(50)).await;
                }
            });
        }
        Ok(Self { held, closed, _at_work: at_work })
    }

    /// Waits until most of them have their connection, as far as the server lets them.
    async fn settle(&self) -> Result<()> {
        let mut before = 0;
        let most = async || {
            let held = self.held.load(Ordering::Relaxed);
            let grows = held > std::mem::replace(&mut before, held);
            if held >= CONNECTIONS / 4 && !grows { Ok(()) } else { Err(format!("{held} connections")) }
        };
        eventually_async("the strangers' connections", WHILE, most).await
    }

    /// Waits until the server has closed so many of them.
    async fn until_closed(&self, count: usize) -> Result<()> {
        let closed = async || {
            let closed = self.closed.load(Ordering::Relaxed);
            if closed >= count { Ok(()) } else { Err(format!("{closed} were closed")) }
        };
        eventually_async("the end of silent connections", WHILE, closed).await
    }
}

async fn hold(
    from: Ipv4Addr,
    to: (Ipv4Addr, u16),
    until: Until,
    tls: &Arc<ClientConfig>,
    held: &AtomicUsize,
) -> Result<()> {
    let socket = TcpSocket::new_v4()?;
    socket.bind((from, 0).into())?;
    let mut stream = socket.connect(to.into()).await?;
    match until {
        Until::Connected => silent(stream, held).await,
        Until::HalfSaid | Until::HandshakeBegun => {
            let (mut client, mut hello) = (ClientConnection::new(tls.clone(), name()?)?, Vec::new());
            client.write_tls(&mut hello)?;
            let said = if until == Until::HalfSaid { hello.len() / 2 } else { hello.len() };
            stream.write_all(&hello[..said]).await?;
            silent(stream, held).await
        }
        Until::HandshakeDone => silent(secured(stream, tls).await?, held).await,
        Until::HttpBegun => {
            let mut stream = secured(stream, tls).await?;
            stream.write_all(HTTP2).await?;
            stream.flush().await?;
            silent(stream, held).await
        }
    }
}

fn name() -> Result<ServerName<'static>> {
    Ok(ServerName::try_from("server.muster")?)
}

async fn secured(stream: TcpStream, tls: &Arc<ClientConfig>) -> Result<tokio_rustls::client::TlsStream<TcpStream>> {
    Ok(TlsConnector::from(tls.clone()).connect(name()?, stream).await?)
}

/// Says nothing more until the other end has had enough.
async fn silent(mut stream: impl AsyncRead + Unpin, held: &AtomicUsize) -> Result<()> {
    held.fetch_add(1, Ordering::Relaxed);
    let mut ignored = [0; 4096];
    while matches!(stream.read(&mut ignored).await, Ok(1..)) {}
    held.fetch_sub(1, Ordering::Relaxed);
    Ok(())
}

/// A server, and a token for machines.
fn founded() -> Result<(Server, String)> {
    let server = Server::founded()?;
    ClusterFile::new("prod").pool("worker", "worker", "token", &[]).apply(&server)?;
    let made = server.json(&["token", "create", "--pool", "worker", "--uses", "100"])?;
    Ok((server, made["token"].as_str().context("no token was printed")?.to_owned()))
}

/// Machines of one address, one after the other, until the future is dropped: each makes its
/// connection and waits for the server's first word on it. Counts those that got in.
async fn come_from(from: Ipv4Addr, to: (Ipv4Addr, u16), tls: &Arc<ClientConfig>, got_in: &AtomicUsize) {
    let machine = async || {
        let socket = TcpSocket::new_v4()?;
        socket.bind((from, 0).into())?;
        let mut stream = secured(socket.connect(to.into()).await?, tls).await?;
        stream.write_all(HTTP2).await?;
        stream.flush().await?;
        ensure!(stream.read(&mut [0; 64]).await? > 0, "the server hung up");
        Ok(())
    };
    loop {
        if timeout(GIVES_UP_AFTER, machine()).await.is_ok_and(|outcome| outcome.is_ok()) {
            got_in.fetch_add(1, Ordering::Relaxed);
        }
    }
}

/// How many machines of an address get in, and how many of another one, during the whole life of
/// the strangers' connections: those come in bursts, and a shorter look may see nothing else. Both
/// addresses have the same processors, however busy those are.
async fn get_in_beside(
    from: Ipv4Addr,
    other: Ipv4Addr,
    server: &Server,
    strangers: &Strangers,
) -> Result<(usize, usize)> {
    let tls = Arc::new(client_config(Anchor::Pin(server.endpoint()?.pin.parse()?), None, None)?);
    let to = (server.address(), Listener::Enrolment.port());
    let (here, there) = (AtomicUsize::new(0), AtomicUsize::new(0));
    let all = async || {
        let there = there.load(Ordering::Relaxed);
        if there >= MACHINES { Ok(()) } else { Err(format!("{there} machines of the other address")) }
    };
    let enough = async {
        strangers.until_closed(BESIDE).await?;
        eventually_async("the machines of another address", WHILE, all).await
    };
    tokio::select! {
        () = come_from(from, to, &tls, &here) => {}
        () = come_from(other, to, &tls, &there) => {}
        done = enough => done?,
    }
    Ok((here.load(Ordering::Relaxed), there.load(Ordering::Relaxed)))
}

/// How long an honest machine takes to get its certificate.
async fn enrolled(server: &Server, token: &str, name: &str) -> Result<Duration> {
    let (machine, began) = (Applicant::new(name)?, Instant::now());
    machine.admitted(server, token).await?;
    Ok(began.elapsed())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "e2e: slow"]
async fn a_machine_enrols_as_usual_while_one_address_holds_a_thousand_connections_and_asks_for_nothing() -> Result<()> {
    let (server, token) = founded()?;
    let usual = enrolled(&server, &token, "usual").await?;
    let stages = [Until::Connected, Until::HandshakeBegun, Until::HandshakeDone, Until::HttpBegun];
    for (number, until) in (1..).zip(stages) {
        // One address after the other, so that none is remembered for what the one before did.
        let from = Ipv4Addr::new(127, 66, 0, number);
        let strangers = Strangers::begin(from, &server, Listener::Enrolment, until, CONNECTIONS)?;
        strangers.settle().await?;
        let took =
            enrolled(&server, &token, &format!("beside-{number}")).await.with_context(|| format!("{until:?}"))?;
        println!("{took:?} instead of {usual:?} beside {CONNECTIONS} that stop at {until:?}");
        ensure!(took < usual + SLOWER_MAX, "{took:?} instead of {usual:?} beside strangers that stop at {until:?}");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "e2e: slow"]
async fn machines_get_in_as_usual_although_their_own_address_holds_connections_that_stop_half_way() -> Result<()> {
    let (server, token) = founded()?;
    for (number, until) in (1..).zip([Until::Connected, Until::HalfSaid, Until::HandshakeBegun]) {
        // The address that this host takes by itself: an agent does, too.
        let from = Ipv4Addr::UNSPECIFIED;
        let strangers = Strangers::begin(from, &server, Listener::Enrolment, until, BESIDE)?;
        strangers.settle().await?;
        let (got_in, elsewhere) = get_in_beside(from, Ipv4Addr::new(127, 66, 2, number), &server, &strangers).await?;
        println!("{got_in} got in beside {BESIDE} of their address that stop at {until:?}, {elsewhere} elsewhere");
        ensure!(got_in >= elsewhere / 2, "{got_in} instead of {elsewhere} beside strangers that stop at {until:?}");
        enrolled(&server, &token, &format!("behind-{number}")).await.with_context(|| format!("{until:?}"))?;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "e2e: slow"]
async fn operators_are_served_while_their_own_address_and_another_hold_connections_without_a_certificate() -> Result<()>
{
    let (server, _) = founded()?;
    let hostile = |from| Strangers::begin(from, &server, Listener::Operators, Until::Connected, CONNECTIONS);
    let both = [hostile(Ipv4Addr::UNSPECIFIED)?, hostile(Ipv4Addr::new(127, 66, 1, 1))?];
    for strangers in &both {
        strangers.settle().await?;
    }
    for _ in 0..3 {
        let began = Instant::now();
        tokio::task::block_in_place(|| server.json(&["status"]))?;
        ensure!(began.elapsed() < SLOWER_MAX, "an operator waited for {:?}", began.elapsed());
    }
    Ok(())
}
