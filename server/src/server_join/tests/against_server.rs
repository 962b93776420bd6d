//! Tests of server joins against a single-server fleet with a real enrolment listener.

use std::{net::Ipv4Addr, sync::Arc};

use muster_proto::enrolment::v1::enrolment_service_server::EnrolmentServiceServer;
use muster_secrets::pki::LeafParams;
use muster_secrets::seal::{OwnKeys, SealKey};
use muster_state::{
    Bytes, Digest, Reason,
    command::{ApproveServer, CreateServerToken, RemoveServer},
};
use muster_trust::{
    IdentityCell, TokenProof, sealing::SealingPrivateKey, server_config_with, statement::Purpose, token_key_sha256,
};
use tokio::net::TcpListener;

use super::super::*;
use crate::{
    api::listener::{Limits, accept},
    clock::now_ms,
    context::{
        Server,
        keyring::{Keyring, Keys},
        testing::TestServer,
        urls,
    },
    enrolment::{api::Enrolment, proof::SignedJoinRequest},
    identity::{Membership, keys::IdentityKey},
    peers::backend::SignError,
};

const JOIN_TIMEOUT: Duration = Duration::from_secs(20);

struct TestFleet {
    server: Server,
    url: Uri,
    test_server: TestServer,
}

impl TestFleet {
    async fn start() -> Self {
        let test_server = TestServer::start(urls::UrlSettings::default()).await;
        let server = test_server.server.clone();
        let url = listen(&server, &server.keys().unwrap()).await;
        Self { server, url, test_server }
    }

    async fn stop(self) {
        self.test_server.stop().await;
    }

    async fn token(&self, id: &str) -> Zeroizing<String> {
        let text = format!("mst-{id}-{}", "a".repeat(32));
        let key_sha256 = Digest(token_key_sha256(&text));
        self.server.store.propose(CreateServerToken { id: id.into(), key_sha256, ttl_ms: 60_000 }).await.unwrap();
        Zeroizing::new(text)
    }
}

fn mk_own() -> OwnKeys {
    OwnKeys {
        seal: SealKey::from_bytes(&[7; 32]).unwrap(),
        before: None,
        sealing: SealingPrivateKey::generate().unwrap(),
    }
}

async fn listen(server: &Server, keys: &Keys) -> Uri {
    let socket = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
    let url = format!("https://{}/", socket.local_addr().unwrap()).parse().unwrap();
    let tls_identity = keys.pki.issue(&LeafParams::voter("1", vec!["127.0.0.1".into()]), now_ms()).unwrap().to_tls();
    let tls = Arc::new(server_config_with(Arc::new(IdentityCell::new(tls_identity).unwrap()), None).unwrap());
    let limits = Limits { connections: 16, per_network: 16, idle: None };
    let incoming = accept(socket, tls, limits, server.stopping.clone());
    let service = EnrolmentServiceServer::new(Enrolment::new(server.clone()));
    let stop = server.stopping.clone().cancelled_owned();
    tokio::spawn(tonic::transport::Server::builder().add_service(service).serve_with_incoming_shutdown(incoming, stop));
    url
}

struct Host {
    key: IdentityKey,
    sealing: SealingPrivateKey,
}

impl Host {
    fn new() -> Self {
        Self { key: IdentityKey::generate().unwrap(), sealing: SealingPrivateKey::generate().unwrap() }
    }

    fn applicant(&self, served: &TestFleet, token: Option<&Zeroizing<String>>) -> Applicant<'_> {
        Applicant {
            pin: served.server.anchors.get().pin(),
            key: &self.key,
            sealing: self.sealing.public(),
            token: token.cloned(),
            address: "192.0.2.7:9446".into(),
            urls: muster_state::record::ServerUrls {
                enrolment: vec!["https://192.0.2.7:9443".into()],
                nodes: Vec::new(),
                users: Vec::new(),
            },
        }
    }

    /// Requests to join and approves the request once it is pending.
    async fn join(&self, served: &TestFleet, token: Option<&Zeroizing<String>>) -> Result<Membership, JoinError> {
        let (store, key) = (served.server.store.clone(), self.key.fingerprint());
        let mut approve = |seen: Pending| {
            assert_eq!(seen.fingerprint, key.to_string());
            let store = store.clone();
            tokio::spawn(async move {
                store.propose(ApproveServer { server: seen.server, fingerprint: key }).await.unwrap();
            });
        };
        let candidate = self.applicant(served, token);
        tokio::time::timeout(JOIN_TIMEOUT, candidate.request_join(&served.url, &mut approve))
            .await
            .expect("the join request timed out")
    }
}

fn reason(outcome: Result<Membership, JoinError>) -> String {
    match outcome {
        Err(JoinError::Refused { reason, .. }) => reason,
        other => panic!("{other:?}"),
    }
}

#[tokio::test]
async fn approved_server_gets_the_same_certificate_when_it_repeats_its_join_request() {
    let served = TestFleet::start().await;
    let (host, token) = (Host::new(), served.token("aaaaaaaa").await);
    let membership = host.join(&served, Some(&token)).await.unwrap();
    assert_eq!((membership.server, membership.fleet.as_str()), (2, served.server.fleet.as_str()));
    assert_eq!(membership.anchors().unwrap(), *served.server.anchors.get());
    let record = served.server.store.read(|state| state.server(2).cloned()).unwrap();
    assert_eq!(record.sealing_key.0, host.sealing.public().as_bytes());
    assert_eq!((record.address.as_str(), record.key), ("192.0.2.7:9446", host.key.fingerprint()));
    // No token is needed: it is spent, and the keys identify the server.
    let again = host.join(&served, None).await.unwrap();
    assert_eq!(again.chain, membership.chain);
    served.stop().await;
}

#[tokio::test]
async fn server_token_is_single_use_and_reuse_raises_event() {
    let served = TestFleet::start().await;
    let token = served.token("aaaaaaaa").await;
    assert_eq!(reason(Host::new().join(&served, None).await), "ServerTokenUnknown");
    Host::new().join(&served, Some(&token)).await.unwrap();
    assert_eq!(reason(Host::new().join(&served, Some(&token)).await), "ServerTokenSpent");
    let alarms = served
        .server
        .store
        .read(|state| state.events.iter().filter(|event| event.reason == Reason::TokenMisused).count());
    assert_eq!(alarms, 1);
    served.stop().await;
}

#[tokio::test]
async fn join_with_a_missing_or_guessed_token_writes_nothing_to_the_raft_log() {
    let served = TestFleet::start().await;
    served.token("aaaaaaaa").await;
    let last_index = async || served.server.store.peer().last_index_and_vote().await.unwrap().0;
    let before = last_index().await;
    let guessed = Zeroizing::new(format!("mst-aaaaaaaa-{}", "b".repeat(32)));
    for token in [None, Some(&guessed)] {
        assert_eq!(reason(Host::new().join(&served, token).await), "ServerTokenUnknown");
    }
    assert_eq!(last_index().await, before);
    served.stop().await;
}

#[tokio::test]
async fn join_fails_if_the_server_was_removed_or_the_root_ca_pin_is_wrong() {
    let served = TestFleet::start().await;
    let (host, token) = (Host::new(), served.token("aaaaaaaa").await);
    host.join(&served, Some(&token)).await.unwrap();
    let remove = RemoveServer { server: 2, force: false, reason: String::new() };
    served.server.store.propose(remove).await.unwrap();
    assert_eq!(reason(host.join(&served, None).await), "ServerRemoved");
    let other_host = Host::new();
    let mut applicant = other_host.applicant(&served, Some(&token));
    applicant.pin = Pin::from_spki(b"another");
    let outcome = applicant.request_join(&served.url, &mut |_| {}).await;
    assert!(matches!(outcome, Err(JoinError::Untrusted { .. })), "{outcome:?}");
    served.stop().await;
}

#[tokio::test]
async fn join_fails_with_a_retryable_error_if_the_contacted_server_cannot_decrypt_the_ca_key() {
    let served = TestFleet::start().await;
    let (host, token) = (Host::new(), served.token("aaaaaaaa").await);
    let keys = served.server.keys().unwrap();
    let learner = Server { keyring: Keyring::new(9, Arc::new(mk_own())), ..served.server.clone() };
    let learner = TestFleet { url: listen(&learner, &keys).await, server: learner, ..served };
    match host.join(&learner, Some(&token)).await {
        Err(JoinError::Refused { reason, retryable: true, .. }) => assert_eq!(reason, "Unavailable"),
        other => panic!("{other:?}"),
    }
    learner.stop().await;
}

#[tokio::test]
async fn server_join_request_with_an_invalid_signature_is_rejected() {
    use crate::servers::admit::{Claims, request};
    let served = TestFleet::start().await;
    let (host, other, token) = (Host::new(), Host::new(), served.token("aaaaaaaa").await);
    let machines = muster_trust::statement::sign(host.key.pkcs8(), b"signed").unwrap();
    for (signature, good) in
        [(machines, false), (other.key.sign(b"signed").unwrap(), false), (host.key.sign(b"signed").unwrap(), true)]
    {
        let claims = Claims {
            nonce: vec![5; 32],
            fleet: served.server.fleet.to_string(),
            csr_der: host.key.request_der().unwrap(),
            sealing_key: host.sealing.public().as_bytes().to_vec(),
            address: "192.0.2.7:9446".into(),
            urls: Default::default(),
            version: "1".into(),
            knows: muster_state::version::newest(),
        };
        let proof = SignedJoinRequest {
            statement: Bytes(b"signed".to_vec()),
            signature: Bytes(signature),
            token: Some(TokenProof::new(&token, Purpose::Server, b"signed")),
            from: "192.0.2.7".into(),
        };
        match request(&served.server, &[5; 32], claims, proof).await {
            Ok(_) => assert!(good),
            Err(SignError::Statement(_)) => assert!(!good),
            Err(err) => panic!("{err}"),
        }
    }
    served.stop().await;
}
