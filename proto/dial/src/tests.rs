//! Tests each failure mode with real loopback sockets, both alone and next to a working address.

use std::any::Any;
use std::sync::{Arc, LazyLock};

use rustls::{ClientConfig, RootCertStore, ServerConfig};
use rustls_pki_types::{CertificateDer, PrivateKeyDer};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpSocket};
use tokio_rustls::TlsAcceptor;

use super::testing::{BlackHole, name};
use super::*;

/// The timeout for calls that must succeed, even on a busy machine.
const LONG: Duration = Duration::from_secs(60);
/// The timeout for calls that are expected to time out.
const SHORT: Duration = Duration::from_secs(1);

type Identity = (CertificateDer<'static>, PrivateKeyDer<'static>);

static TRUSTED: LazyLock<Identity> = LazyLock::new(mk_identity);

fn mk_identity() -> Identity {
    let generated = rcgen::generate_simple_self_signed(["server.test".to_owned()]).unwrap();
    (generated.cert.der().clone(), PrivateKeyDer::try_from(generated.signing_key.serialize_der()).unwrap())
}

fn any_port() -> SocketAddr {
    ([127, 0, 0, 1], 0).into()
}

/// The behaviour of a simulated peer.
#[derive(Clone, Copy, Debug)]
enum FakePeer {
    Server,
    BlackHole,
    ClosedPort,
    Unresponsive,
    HangsUp,
    Http,
    OtherProtocol,
    Untrusted,
}

const BAD: [(FakePeer, &str); 7] = [
    (FakePeer::BlackHole, "connection timed out"),
    (FakePeer::ClosedPort, "connection refused"),
    (FakePeer::Unresponsive, "connected, but the TLS handshake timed out. The usual reason is the MTU"),
    (FakePeer::HangsUp, "closed the connection during the TLS handshake"),
    (FakePeer::Http, "response is not TLS"),
    (FakePeer::OtherProtocol, "peer is another service"),
    (FakePeer::Untrusted, "invalid peer certificate"),
];

impl FakePeer {
    /// Starts the peer. Returns its address and a guard that keeps the address bound.
    async fn start(self) -> (SocketAddr, Box<dyn Any>) {
        match self {
            Self::BlackHole => {
                let hole = BlackHole::at(any_port()).unwrap();
                (hole.address, Box::new(hole))
            }
            Self::ClosedPort => {
                let socket = TcpSocket::new_v4().unwrap();
                socket.bind(any_port()).unwrap();
                (socket.local_addr().unwrap(), Box::new(socket))
            }
            _ => {
                let listener = TcpListener::bind(any_port()).await.unwrap();
                let address = listener.local_addr().unwrap();
                tokio::spawn(async move {
                    while let Ok((stream, _)) = listener.accept().await {
                        tokio::spawn(self.serve(stream));
                    }
                });
                (address, Box::new(()))
            }
        }
    }

    async fn serve(self, mut stream: TcpStream) -> std::io::Result<()> {
        let (identity, protocol) = match self {
            Self::Server => (&*TRUSTED, "h2"),
            Self::OtherProtocol => (&*TRUSTED, "imap"),
            Self::Untrusted => (&mk_identity(), "h2"),
            Self::Http | Self::Unresponsive => {
                let response = if matches!(self, Self::Http) { "HTTP/1.1 400 Bad Request\r\n\r\n" } else { "" };
                stream.write_all(response.as_bytes()).await?;
                return stream.read_to_end(&mut Vec::new()).await.map(drop);
            }
            _ => return Ok(()),
        };
        let config = ServerConfig::builder_with_provider(muster_trust::provider());
        let config = config.with_safe_default_protocol_versions().unwrap().with_no_client_auth();
        let mut config = config.with_single_cert(vec![identity.0.clone()], identity.1.clone_key()).unwrap();
        config.alpn_protocols = vec![protocol.into()];
        TlsAcceptor::from(Arc::new(config)).accept(stream).await?.read_to_end(&mut Vec::new()).await.map(drop)
    }
}

/// Connects with TLS and returns the address that was used.
async fn call(authority: &str, within: Duration) -> Result<SocketAddr, Error> {
    let mut roots = RootCertStore::empty();
    roots.add(TRUSTED.0.clone()).unwrap();
    let config = ClientConfig::builder_with_provider(muster_trust::provider());
    let config = config.with_safe_default_protocol_versions().unwrap();
    let mut config = config.with_root_certificates(roots).with_no_client_auth();
    config.alpn_protocols = vec![b"h2".into()];
    let connector = TlsConnector::from(Arc::new(config));
    let stream = tls(authority, "server.test".try_into().unwrap(), &connector, within).await?;
    Ok(stream.get_ref().0.peer_addr().unwrap())
}

fn order(authority: &str) -> Vec<SocketAddr> {
    address_cache::in_order(authority, address_cache::addresses(authority))
}

#[tokio::test]
async fn each_kind_of_connection_failure_has_its_own_error_message() {
    for (peer, expected) in BAD {
        let (address, _guard) = peer.start().await;
        let within = if matches!(peer, FakePeer::BlackHole | FakePeer::Unresponsive) { SHORT } else { LONG };
        let response = call(&address.to_string(), within).await.unwrap_err().to_string();
        let fitting: Vec<&str> =
            BAD.iter().map(|(_, expected)| *expected).filter(|expected| response.contains(expected)).collect();
        assert_eq!(fitting, [expected], "{peer:?}: {response}");
    }
    // TCP has no route to a multicast address, and resolvers reject a label of 64 characters.
    let response = call("224.0.0.1:1", LONG).await.unwrap_err().to_string();
    assert!(response.starts_with("no route"), "{response}");
    let response = call(&format!("{}:1", "x".repeat(64)), LONG).await.unwrap_err().to_string();
    assert!(response.starts_with("the name does not resolve ("), "{response}");
}

#[tokio::test]
async fn address_that_fails_to_connect_is_tried_last_on_the_next_connection() {
    let (good, _guard) = FakePeer::Server.start().await;
    for (peer, _) in BAD {
        let ((bad, _guard), authority) = (peer.start().await, format!("{peer:?}.test:1"));
        name(&authority, &[bad, good]);
        assert_eq!(call(&authority, LONG).await.unwrap(), good, "{peer:?}");
        assert_eq!(order(&authority), [good, bad], "{peer:?}");
    }
}

#[tokio::test]
async fn all_addresses_are_tried_before_deadline() {
    let holes: Vec<BlackHole> = (0..8).map(|_| BlackHole::at(any_port()).unwrap()).collect();
    name("many.test:1", &holes.iter().map(|hole| hole.address).collect::<Vec<_>>());
    assert_eq!(tcp("many.test:1", SHORT).await.unwrap_err().faults.len(), 8);
}

#[tokio::test]
#[ignore = "e2e: slow"]
async fn connection_error_lists_why_each_address_failed() {
    let ((hole, _guard), (untrusted, _other_guard)) =
        (FakePeer::BlackHole.start().await, FakePeer::Untrusted.start().await);
    name("none.test:1", &[hole, untrusted, "224.0.0.1:1".parse().unwrap(), "224.0.0.2:1".parse().unwrap()]);
    let error = call("none.test:1", 3 * SHORT).await.unwrap_err();
    let response = error.to_string();
    assert!(response.starts_with("at 127.0.0.1: connection timed out"), "{response}");
    assert!(response.contains("; at 224.0.0.1, 224.0.0.2: no route"), "{response}");
    assert!(std::error::Error::source(&error).unwrap().to_string().contains("certificate"));
}

#[tokio::test]
async fn deprioritised_address_is_tried_after_healthy_addresses_but_before_failed_ones() {
    let ((dead, _guard), (one, _), (two, _)) =
        (FakePeer::ClosedPort.start().await, FakePeer::Server.start().await, FakePeer::Server.start().await);
    name("three.test:1", &[dead, one, two]);
    assert_eq!(call("three.test:1", LONG).await.unwrap(), one);
    deprioritise_last_address("three.test:1");
    assert_eq!(order("three.test:1"), [two, one, dead]);
}

#[tokio::test]
async fn cached_addresses_are_used_when_dns_fails() {
    let ((good, _), authority) = (FakePeer::Server.start().await, format!("{}:1", "y".repeat(64)));
    name(&authority, &[good]);
    assert_eq!(call(&authority, LONG).await.unwrap(), good);
    name(&authority, &[]);
    assert!(resolve(&authority, LONG).await.is_err());
    assert_eq!(call(&authority, LONG).await.unwrap(), good);
}

#[test]
fn addresses_are_interleaved_by_family_and_deduplicated() {
    let all = |text: &str| text.split(' ').map(|host| authority(host, 1).parse().unwrap()).collect::<Vec<SocketAddr>>();
    let found = all("::1 ::2 ::3 ::3 10.0.0.1 10.0.0.2");
    assert_eq!(address_cache::resolved("turns.test:1", found), all("::1 10.0.0.1 ::2 10.0.0.2 ::3"));
}
