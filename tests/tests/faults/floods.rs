//! Checks that the memory and log writes caused by unapproved clients are bounded, and that all
//! limits together fit in the server's memory.

use std::fs;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, bail, ensure};
use hyper_util::rt::{TokioExecutor, TokioIo};
use muster_proto::enrolment::v1::Proof;
use muster_proto::join::v1::{AgentMessage, join_service_client::JoinServiceClient};
use muster_server::app::memory::{ENROLMENT_CONNECTION_BYTES, shares};
use muster_state::limits::{CSR_MAX, FACTS_MAX};
use muster_tests::raw::{Applicant, EnrolmentOutcome, EnrolmentStream, Listener};
use muster_tests::repository::root;
use muster_tests::{LONG_TIMEOUT, Server, eventually_async};
use muster_trust::{Anchor, TlsIdentity, client_config};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::{TlsConnector, client::TlsStream};

const KIB: usize = 1024;
/// HTTP/2 frame types.
const DATA: u8 = 0;
const HEADERS: u8 = 1;
const RST_STREAM: u8 = 3;
const SETTINGS: u8 = 4;
const PING: u8 = 6;
const GOAWAY: u8 = 7;
/// The HTTP/2 error code for a peer that generates excessive load.
const ENHANCE_YOUR_CALM: u32 = 11;

/// Parses the number between `before` and `after` on a line of a file.
fn number_in(path: &str, before: &str, after: &str) -> Result<u64> {
    let text = fs::read_to_string(root().join(path))?;
    let number = text.lines().find_map(|line| line.trim().strip_prefix(before)?.strip_suffix(after));
    Ok(number.with_context(|| format!("{path} has no {before}"))?.trim().parse()?)
}

#[test]
fn memory_budgets_of_the_server_add_up_to_less_than_its_deployment_memory_limit() -> Result<()> {
    let ceiling = number_in("deploy/systemd/muster.service", "MemoryMax=", "G")?;
    assert_eq!(number_in("deploy/kubernetes/fleet/servers.yaml", "limits: {memory:", "Gi}")?, ceiling);
    shares().iter().for_each(|(what, bytes)| println!("{:6} MiB  {what}", bytes >> 20));
    let sum: u64 = shares().iter().map(|(_, bytes)| bytes).sum();
    // Reserve 256 MiB for the binary and its caches.
    assert!(sum + (256 << 20) <= ceiling << 30, "{} MiB", sum >> 20);
    Ok(())
}

fn frame(kind: u8, flags: u8, stream: u32, body: &[u8]) -> Vec<u8> {
    [&(body.len() as u32).to_be_bytes()[1..], &[kind, flags], &stream.to_be_bytes(), body].concat()
}

fn connector(server: &Server, identity: Option<TlsIdentity>) -> Result<TlsConnector> {
    Ok(Arc::new(client_config(Anchor::Pin(server.endpoint()?.pin.parse()?), None, identity)?).into())
}

/// Opens a connection, sends `frames` and waits until the server has read them.
async fn send(server: &Server, to: Listener, tls: &TlsConnector, frames: &[u8]) -> Result<TlsStream<TcpStream>> {
    let socket = TcpStream::connect((server.address(), to.port())).await?;
    socket.set_nodelay(true)?;
    let mut stream = tls.connect("server.muster".try_into()?, socket).await?;
    let (settings, ping) = (frame(SETTINGS, 0, 0, &[]), frame(PING, 0, 0, &[0; 8]));
    stream.write_all(&[b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", &settings[..], frames, &ping].concat()).await?;
    stream.flush().await?;
    read_until(&mut stream, &[PING]).await?;
    Ok(stream)
}

/// Reads frames until one has a type in `kinds`, and returns its type and payload.
async fn read_until(stream: &mut TlsStream<TcpStream>, kinds: &[u8]) -> Result<(u8, Vec<u8>)> {
    loop {
        let mut head = [0; 9];
        timeout(LONG_TIMEOUT, stream.read_exact(&mut head)).await??;
        let mut payload = vec![0; usize::from(u16::from_be_bytes([head[1], head[2]]))];
        stream.read_exact(&mut payload).await?;
        if kinds.contains(&head[3]) {
            return Ok((head[3], payload));
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn connection_is_closed_after_too_many_malformed_requests() -> Result<()> {
    let server = Server::bootstrap()?;
    let mut stream = send(&server, Listener::Enrolment, &connector(&server, None)?, &[]).await?;
    for id in (1..).step_by(2).take(2_000) {
        // A complete request whose only header is `:scheme: https`.
        stream.write_all(&frame(HEADERS, 5, id, &[0x87])).await?;
        stream.flush().await?;
        if let (GOAWAY, payload) = read_until(&mut stream, &[RST_STREAM, GOAWAY]).await? {
            assert_eq!(payload[4..8], ENHANCE_YOUR_CALM.to_be_bytes());
            return Ok(());
        }
    }
    bail!("the connection is still open after 2,000 stream resets")
}

#[tokio::test(flavor = "multi_thread")]
async fn server_cancels_call_when_grpc_timeout_expires() -> Result<()> {
    const GRPC_TIMEOUT: Duration = Duration::from_millis(200);
    let (server, token) = Server::with_worker_token()?;
    let tls = connector(&server, Some(Applicant::new("silent")?.admitted(&server, &token).await?.tls()))?;
    let socket = TcpStream::connect((server.address(), Listener::Nodes.port())).await?;
    let stream = TokioIo::new(tls.connect("server.muster".try_into()?, socket).await?);
    // Use hyper directly, because tonic's channel would enforce the timeout on the client side.
    let (mut sender, connection) = hyper::client::conn::http2::handshake(TokioExecutor::new(), stream).await?;
    tokio::spawn(connection);
    let service = tower::service_fn(move |request: http::Request<tonic::body::Body>| sender.send_request(request));
    let mut client = JoinServiceClient::with_origin(service, "https://server.muster".parse()?);
    // The handler waits for a hello, which never arrives.
    let mut request = tonic::Request::new(tokio_stream::pending::<AgentMessage>());
    request.set_timeout(GRPC_TIMEOUT);
    let started_at = Instant::now();
    let status = timeout(LONG_TIMEOUT, client.attach(request)).await?.err().context("the call succeeded")?;
    assert_eq!((status.code(), status.message()), (tonic::Code::Cancelled, "Timeout expired"));
    assert!(started_at.elapsed() >= GRPC_TIMEOUT);
    Ok(())
}

/// Builds the frames of an incomplete call: large headers and most of a maximum-size message.
fn unfinished_call(stream: u32) -> Vec<u8> {
    let field = |name: &str, value: &str| {
        [&[0, name.len() as u8], name.as_bytes(), &[value.len() as u8], value.as_bytes()].concat()
    };
    let headers = [
        field(":method", "POST"),
        field(":scheme", "https"),
        field(":authority", "muster"),
        field(":path", "/muster.enrolment.v1.EnrolmentService/Enrol"),
        field("content-type", "application/grpc"),
        field("x", &"x".repeat(126)).repeat(48),
    ];
    let message = [&[0][..], &(32 * KIB as u32).to_be_bytes(), &[0; 31 * KIB]].concat();
    let data = message.chunks(16 * KIB).flat_map(|part| frame(DATA, 0, stream, part));
    frame(HEADERS, 4, stream, &headers.concat()).into_iter().chain(data).collect()
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: slow"]
async fn enrolment_connection_with_incomplete_requests_stays_within_its_memory_budget() -> Result<()> {
    const MEASURED: usize = 400;
    let server = Server::bootstrap()?;
    let (tls, calls) = (connector(&server, None)?, [1, 3].map(unfinished_call).concat());
    let status = format!("/proc/{}/status", server.process_id().context("the server is not running")?);
    let (mut held, mut kib) = (Vec::new(), Vec::new());
    // The first batch absorbs one-time allocations.
    for count in [50, MEASURED] {
        for _ in 0..count {
            let mut stream = send(&server, Listener::Enrolment, &tls, &calls).await?;
            stream.write_all(&frame(DATA, 0, 1, &[0; 16 * KIB])[..16 * KIB]).await?;
            stream.flush().await?;
            // Also leave a nearly complete TLS record in the server's buffer.
            stream.get_mut().0.write_all(&[&[23, 3, 3, 64, 0][..], &[0; 16 * KIB - 1]].concat()).await?;
            held.push(stream);
        }
        kib.push(number_in(&status, "RssAnon:", "kB")? as usize);
    }
    let each = kib[1].saturating_sub(kib[0]) / MEASURED;
    println!("{each} KiB for each connection, of {} KiB", ENROLMENT_CONNECTION_BYTES / KIB);
    assert!(each * KIB <= ENROLMENT_CONNECTION_BYTES);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn enrolment_reads_a_request_of_the_maximum_size_and_rejects_a_larger_one() -> Result<()> {
    let server = Server::bootstrap()?;
    let prove = async |bytes| {
        EnrolmentStream::open(&server).await?.prove(Proof { statement: vec![0; bytes], ..Proof::default() }).await
    };
    assert_eq!(prove(FACTS_MAX as usize + CSR_MAX + KIB).await?.word(), "BadStatement");
    let message = format!("{:?}", prove(33 * KIB).await);
    assert!(message.contains("too large"), "{message}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn pending_enrolment_streams_are_limited_to_two_per_key() -> Result<()> {
    let (server, machine) = (Server::bootstrap()?, Applicant::new("many")?);
    let mut held = Vec::new();
    for word in ["(pending)", "(pending)", "Unavailable"] {
        let mut stream = EnrolmentStream::open(&server).await?;
        assert_eq!(stream.prove(machine.proof(&stream.challenge, "")?).await?.word(), word);
        held.push(stream);
    }
    assert_eq!(Applicant::new("another")?.enrol(&server, "").await?.word(), "(pending)");
    held.remove(0);
    let waits = async || match machine.enrol(&server, "").await {
        Ok(EnrolmentOutcome::Pending(_)) => Ok(()),
        other => Err(format!("{other:?}")),
    };
    eventually_async("capacity for another stream", LONG_TIMEOUT, waits).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: slow"]
async fn single_node_cannot_exhaust_connection_slots() -> Result<()> {
    let (server, token) = Server::with_worker_token()?;
    let node = async |name| connector(&server, Some(Applicant::new(name)?.admitted(&server, &token).await?.tls()));
    let (greedy, other) = (node("greedy").await?, node("other").await?);
    let mut held = Vec::new();
    while let Ok(stream) = send(&server, Listener::Nodes, &greedy, &[]).await {
        held.push(stream);
        ensure!(held.len() < 200, "no connection is refused");
    }
    ensure!(held.len() >= 2, "a node needs two");
    send(&server, Listener::Nodes, &other, &[]).await.map(drop)
}

/// Returns a machine whose signed enrolment request is at least 14 KiB.
fn applicant_with_large_facts(name: &str) -> Result<Applicant> {
    let mut machine = Applicant::new(name)?;
    machine.facts.labels = (0..57).map(|number| (format!("l{number}"), "x".repeat(250))).collect();
    Ok(machine)
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: slow"]
async fn enrolment_is_rate_limited_only_for_machines_without_a_valid_token() -> Result<()> {
    let (server, token) = Server::with_worker_token()?;
    // The token ID is not secret.
    let guessed = format!("{}{}", &token[..13], "a".repeat(32));
    let (stranger, started_at, mut kib) = (applicant_with_large_facts("stranger")?, Instant::now(), 0);
    for shown in ["", &guessed] {
        loop {
            match stranger.enrol(&server, shown).await? {
                EnrolmentOutcome::Refused(refused)
                    if refused.retryable && refused.message.contains("from this network") =>
                {
                    break;
                }
                EnrolmentOutcome::Issued(_) => bail!("an unapproved client was admitted"),
                _ => kib += 14,
            }
            ensure!(kib <= 2_048 + 8 * (started_at.elapsed().as_secs() + 3), "{kib} KiB in {:?}", started_at.elapsed());
        }
    }
    for number in 0..10 {
        let machine = applicant_with_large_facts(&format!("good-{number}"))?;
        machine.admitted(&server, &token).await?;
        // Enrol again without a token, as after certificate expiry.
        machine.admitted(&server, "").await?;
    }
    Ok(())
}

#[test]
fn server_disables_transparent_huge_pages() -> Result<()> {
    let server = Server::bootstrap()?;
    let status = format!("/proc/{}/status", server.process_id().context("the server is not running")?);
    ensure!(number_in(&status, "THP_enabled:", "")? == 0);
    Ok(())
}
