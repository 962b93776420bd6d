//! Tests of server trust, client authentication and failover, using real TLS handshakes with
//! in-process servers.

use std::path::Path;
use std::sync::Arc;

use muster_proto::admin::services::routes;
use muster_proto::admin::v1::GetStatusRequest;
use muster_proto::admin::v1::{ListNodesRequest, Status};
use muster_secrets::pki::{FleetPki, LeafParams};
use muster_trust::Role;
use tokio::net::TcpListener;
use tokio_rustls::TlsAcceptor;
use tokio_stream::wrappers::ReceiverStream;

use super::Session;
use super::testing::{Fake, World};
use crate::common_args::Globals;
use crate::environment::Environment;
use crate::exit::{Exit, Failure};

/// Buffer size in bytes between a TLS connection and the service behind it.
const PIPE: usize = 64 << 10;

#[expect(clippy::disallowed_methods, reason = "the handshakes under test use the real clock")]
fn now_ms() -> u64 {
    jiff::Timestamp::now().as_millisecond().try_into().unwrap()
}

fn mk_fleet(name: &str) -> FleetPki {
    FleetPki::generate(name, now_ms()).unwrap().pki
}

/// Starts an admin API listener for `fleet` and returns its URL.
async fn serve(fleet: &FleetPki, fake: Fake) -> String {
    let identity = fleet.issue(&LeafParams::voter("1", vec!["127.0.0.1".into()]), now_ms()).unwrap();
    let verifier = fleet.anchors().unwrap().role_verifier(Role::User).unwrap();
    let acceptor =
        TlsAcceptor::from(Arc::new(muster_trust::server_config(identity.to_tls(), Some(verifier.into())).unwrap()));
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("https://{}", listener.local_addr().unwrap());
    let (accepted, incoming) = tokio::sync::mpsc::channel::<std::io::Result<_>>(4);
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            let Ok(mut stream) = acceptor.accept(stream).await else { continue };
            let (mut near, far) = tokio::io::duplex(PIPE);
            tokio::spawn(async move { tokio::io::copy_bidirectional(&mut stream, &mut near).await });
            if accepted.send(Ok(far)).await.is_err() {
                return;
            }
        }
    });
    let server = tonic::transport::Server::builder().add_routes(routes(fake, usize::MAX, usize::MAX));
    tokio::spawn(server.serve_with_incoming(ReceiverStream::new(incoming)));
    url
}

/// Returns the URL of a closed port.
async fn mk_dead_url() -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    format!("https://{}", listener.local_addr().unwrap())
}

/// Writes a certificate, key and context to `directory` and opens a session from them.
fn mk_session(directory: &Path, servers: &[&str], fleet: &FleetPki, role: Role) -> Result<Session, Failure> {
    let terms = LeafParams { role, ..LeafParams::user("alice") };
    let identity = fleet.issue(&terms, now_ms()).unwrap();
    let chain: Vec<String> = identity.certified.chain.iter().map(|der| mk_pem("CERTIFICATE", der)).collect();
    std::fs::write(directory.join("alice.crt"), chain.concat()).unwrap();
    std::fs::write(directory.join("alice.key"), mk_pem("PRIVATE KEY", identity.key.expose())).unwrap();
    let context = crate::context::Context {
        servers: servers.iter().map(|url| (*url).to_owned()).collect(),
        learned: Vec::new(),
        removed: [].into(),
        sign_in_servers: Vec::new(),
        issuer: None,
        ca_hash: fleet.anchors().unwrap().pin().to_string(),
        certificate: "alice.crt".into(),
        key: "alice.key".into(),
    };
    let path = directory.join("config.toml");
    crate::context::write_first_context(&path, "lab", &context, None).unwrap();
    Session::open(&Globals { config: Some(path), ..Globals::default() }, &Environment::default())
}

fn mk_pem(label: &str, der: &[u8]) -> String {
    use base64::Engine as _;
    let text = base64::engine::general_purpose::STANDARD.encode(der);
    format!("-----BEGIN {label}-----\n{text}\n-----END {label}-----\n")
}

fn mk_fake() -> Fake {
    Fake::new(World { status: Status { fleet: "f1".into(), ..Status::default() }, ..World::default() })
}

async fn status(session: &Session) -> Result<String, Failure> {
    session
        .call(async |client| client.fleet().get_status(GetStatusRequest::default()).await)
        .await
        .map(|status| status.fleet)
}

#[tokio::test]
async fn client_connects_to_a_server_whose_root_ca_matches_the_pin() {
    let (directory, fleet) = (tempfile::tempdir().unwrap(), mk_fleet("f1"));
    let url = serve(&fleet, mk_fake()).await;
    let session = mk_session(directory.path(), &[&url], &fleet, Role::User).unwrap();
    assert_eq!(status(&session).await, Ok("f1".to_owned()));
}

#[tokio::test]
async fn server_of_another_fleet_is_not_trusted_and_the_error_includes_the_pin() {
    let (directory, fleet, other) = (tempfile::tempdir().unwrap(), mk_fleet("f1"), mk_fleet("f2"));
    let url = serve(&other, mk_fake()).await;
    let session = mk_session(directory.path(), &[&url], &fleet, Role::User).unwrap();
    let failure = status(&session).await.unwrap_err();
    assert_eq!(failure.exit, Exit::Invalid);
    assert!(failure.message.contains(&other.anchors().unwrap().pin().to_string()), "{failure}");
    let next = failure.next.unwrap();
    assert!(next.contains("ca_hash") && next.contains("were rotated"), "{next}");
}

#[tokio::test]
async fn node_certificate_is_rejected_by_admin_api() {
    let (directory, fleet) = (tempfile::tempdir().unwrap(), mk_fleet("f1"));
    let url = serve(&fleet, mk_fake()).await;
    let session = mk_session(directory.path(), &[&url], &fleet, Role::Node).unwrap();
    let failure = status(&session).await.unwrap_err();
    assert_eq!(failure.exit, Exit::NotAllowed, "{failure}");
}

#[tokio::test]
async fn client_detects_that_the_server_rejects_its_certificate() {
    let fleet = mk_fleet("f1");
    let url = serve(&fleet, mk_fake()).await;
    for (role, refused) in [(Role::Node, Some(Exit::NotAllowed)), (Role::User, None)] {
        let directory = tempfile::tempdir().unwrap();
        drop(mk_session(directory.path(), &[&url], &fleet, role).unwrap());
        let context = crate::context::current(&directory.path().join("config.toml")).unwrap();
        let tls = super::connect::tls_for_context(&context).unwrap();
        let rejection = super::connect::probe_certificate_rejection(&super::address::parse(&url).unwrap(), tls).await;
        assert_eq!(rejection.map(|failure| failure.exit), refused, "{role:?}");
    }
}

#[tokio::test]
async fn unreachable_server_is_skipped() {
    let (directory, fleet) = (tempfile::tempdir().unwrap(), mk_fleet("f1"));
    let (dead, live) = (mk_dead_url().await, serve(&fleet, mk_fake()).await);
    let session = mk_session(directory.path(), &[&dead, &live], &fleet, Role::User).unwrap();
    assert_eq!(status(&session).await, Ok("f1".to_owned()));
}

#[tokio::test]
async fn untrusted_server_causes_an_error_only_if_no_other_server_works() {
    let (directory, fleet) = (tempfile::tempdir().unwrap(), mk_fleet("f1"));
    let (foreign, live) = (serve(&mk_fleet("f2"), mk_fake()).await, serve(&fleet, mk_fake()).await);
    let session = mk_session(directory.path(), &[&foreign, &live], &fleet, Role::User).unwrap();
    assert_eq!(status(&session).await, Ok("f1".to_owned()));
    assert!(session.server().starts_with(&live), "{}", session.server());

    let (directory, dead) = (tempfile::tempdir().unwrap(), mk_dead_url().await);
    let session = mk_session(directory.path(), &[&foreign, &dead], &fleet, Role::User).unwrap();
    let failure = status(&session).await.unwrap_err();
    assert!(failure.exit == Exit::Invalid && failure.message.contains("not trusted"), "{failure}");
    assert!(failure.message.contains(dead.trim_start_matches("https://")), "{failure}");
}

#[tokio::test]
async fn call_fails_over_to_the_next_server_when_one_is_unavailable() {
    let (directory, fleet) = (tempfile::tempdir().unwrap(), mk_fleet("f1"));
    let leaderless = Fake::new(World { refuse: Some(tonic::Status::unavailable("no leader")), ..World::default() });
    let (first, second) = (serve(&fleet, leaderless).await, serve(&fleet, mk_fake()).await);
    let session = mk_session(directory.path(), &[&first, &second], &fleet, Role::User).unwrap();
    assert_eq!(status(&session).await, Ok("f1".to_owned()));
    // The next call starts with the server that responded.
    assert!(session.server().starts_with(&second), "{}", session.server());
}

#[tokio::test]
async fn error_lists_each_server_when_all_fail() {
    let (directory, fleet) = (tempfile::tempdir().unwrap(), mk_fleet("f1"));
    let (one, two) = (mk_dead_url().await, mk_dead_url().await);
    let session = mk_session(directory.path(), &[&one, &two], &fleet, Role::User).unwrap();
    let failure = status(&session).await.unwrap_err();
    assert_eq!(failure.exit, Exit::Unreachable);
    for url in [&one, &two] {
        assert!(failure.message.contains(url.trim_start_matches("https://")), "{failure}");
    }
    assert!(failure.message.contains("refused"), "{failure}");
    assert!(failure.next.unwrap().contains("muster server run"));
}

#[tokio::test]
async fn unresponsive_server_times_out() {
    let fleet = mk_fleet("f1");
    let directory = tempfile::tempdir().unwrap();
    // The kernel accepts connections, but nothing ever responds.
    let silent = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("https://{}", silent.local_addr().unwrap());
    drop(mk_session(directory.path(), &[&url], &fleet, Role::User).unwrap());
    let globals = Globals {
        config: Some(directory.path().join("config.toml")),
        timeout: Some(std::time::Duration::from_millis(300)),
        ..Globals::default()
    };
    let session = Session::open(&globals, &Environment::default()).unwrap();
    assert_eq!(status(&session).await.unwrap_err().exit, Exit::Unreachable);
    drop(silent);
}

#[tokio::test]
async fn multi_megabyte_response_is_received() {
    let (directory, fleet) = (tempfile::tempdir().unwrap(), mk_fleet("f1"));
    let node =
        |n: u32| muster_proto::admin::v1::Node { id: n.to_string(), message: "x".repeat(1000), ..Default::default() };
    let fake = Fake::new(World { nodes: (0..10_000).map(node).collect(), ..World::default() });
    let url = serve(&fleet, fake).await;
    let session = mk_session(directory.path(), &[&url], &fleet, Role::User).unwrap();
    let request = ListNodesRequest::default();
    let nodes = session.call(async |client| client.nodes().list_nodes(request.clone()).await).await.unwrap();
    assert_eq!(nodes.items.len(), 10_000);
}

#[test]
fn invalid_context_is_rejected_before_connecting() {
    let (directory, fleet) = (tempfile::tempdir().unwrap(), mk_fleet("f1"));
    drop(mk_session(directory.path(), &["https://a"], &fleet, Role::User).unwrap());
    let path = directory.path().join("config.toml");
    let open = || Session::open(&Globals { config: Some(path.clone()), ..Globals::default() }, &Environment::default());
    let good = std::fs::read_to_string(&path).unwrap();
    for (from, to, expected) in
        [("sha256:", "sha1:", "ca_hash"), ("alice.crt", "bob.crt", "bob.crt"), ("https://a", "http://a", "only https")]
    {
        std::fs::write(&path, good.replace(from, to)).unwrap();
        let failure = open().err().unwrap();
        assert_eq!(failure.exit, Exit::Invalid, "{to}");
        assert!(failure.message.contains(expected), "{failure}");
    }
    std::fs::write(&path, good).unwrap();
    let other = mk_fleet("f2").issue(&LeafParams::user("alice"), now_ms()).unwrap();
    std::fs::write(directory.path().join("alice.key"), mk_pem("PRIVATE KEY", other.key.expose())).unwrap();
    assert!(open().err().unwrap().message.contains("do not match"));
}

#[tokio::test]
async fn list_is_read_to_its_last_page() {
    let node = |n: u32| muster_proto::admin::v1::Node { id: n.to_string(), ..Default::default() };
    let nodes: Vec<_> = (0..5).map(node).collect();
    let (session, fake) = super::testing::mk_session(World { nodes: nodes.clone(), ..World::default() }).await;
    assert_eq!(session.nodes(&ListNodesRequest { page_size: 2, ..Default::default() }).await.unwrap(), nodes);
    assert_eq!(fake.world().calls, 3);
}
