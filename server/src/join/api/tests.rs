//! Tests of enrolment, renewal and other node requests against a real server.

mod device_keys;
mod kubelet_certificates;
mod snapshots;
mod tunnels;

use muster_proto::enrolment::v1::Statement;
use muster_secrets::seal::{OwnKeys, SealKey};
use muster_state::{
    Bytes, Digest, NodeId, Request,
    command::{CreateEnrolmentToken, Enrolled, RecordHello},
    facts::Facts,
    record::Attachment,
    testing::{mk_hello, mk_spec},
};
use muster_trust::{
    TokenProof,
    sealing::SealingPrivateKey,
    statement::{Purpose, sign_for},
    token_key_sha256,
};
use prost::Message as _;
use rcgen::{CertificateParams, DistinguishedName, KeyPair};

use super::*;
use crate::{
    clusters::create,
    enrolment::{self, machine, signing},
};
use crate::{
    clusters::create::PkiSource,
    context::{keyring::Keyring, testing::TestServer, urls::UrlSettings},
    enrolment::proof::SignedJoinRequest,
};

/// The challenge nonce of every enrolment in these tests.
const NONCE: [u8; 32] = [7; 32];
const TOKEN: &str = "mst-abcd1234-aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa";

struct Machine {
    key: KeyPair,
    sealing: SealingPrivateKey,
}

impl Machine {
    fn new() -> Self {
        let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
        Self { key, sealing: SealingPrivateKey::generate().unwrap() }
    }

    fn request(&self) -> Vec<u8> {
        let mut params = CertificateParams::default();
        params.distinguished_name = DistinguishedName::new();
        params.serialize_request(&self.key).unwrap().der().to_vec()
    }

    fn statement(&self, server: &Server) -> Vec<u8> {
        Statement {
            certificate: Vec::new(),
            nonce: NONCE.to_vec(),
            fleet: server.fleet.to_string(),
            csr_der: self.request(),
            sealing_public_key: self.sealing.public().as_bytes().to_vec(),
            facts: None,
            device_key: None,
        }
        .encode_to_vec()
    }

    fn sign(&self, purpose: Purpose, statement: &[u8]) -> Bytes {
        Bytes(sign_for(purpose, self.key.serialized_der(), statement).unwrap())
    }

    fn proof(&self, server: &Server, token: impl FnOnce(&[u8]) -> TokenProof) -> SignedJoinRequest {
        let statement = self.statement(server);
        let (signature, token) = (self.sign(Purpose::Machine, &statement), Some(token(&statement)));
        SignedJoinRequest { statement: Bytes(statement), signature, token, from: "192.0.2.7".into() }
    }
}

/// Builds the first hello of a node's agent.
fn hello(server: &Server, node: &NodeId) -> RecordHello {
    let key = server.store.read(|state| state.nodes[node].identity.key);
    let at = Attachment { server: 1, start: 1, stream: 1 };
    RecordHello { key: Some(key), instance: 9, ..mk_hello(node, Facts::default(), Some(at)) }
}

async fn enrol(server: &Server, proof: SignedJoinRequest) -> Result<Enrolled, SignError> {
    machine::run(server, &NONCE, enrolment::wire::parse_machine(&proof.statement.0).unwrap(), proof, |_| {}).await
}

async fn fleet_with_a_token() -> TestServer {
    let test_server = TestServer::start(UrlSettings::default()).await;
    let server = &test_server.server;
    let request = Request {
        caller: "a test".into(),
        id: "1".into(),
        digest: Digest([0; 32]),
        scope: muster_state::record::UserScope::Fleet,
    };
    let cluster = create::run(server, request, mk_spec(), Default::default(), PkiSource::Generated).await.unwrap();
    let create = CreateEnrolmentToken {
        id: "abcd1234".into(),
        key_sha256: Digest(token_key_sha256(TOKEN)),
        cluster,
        pool: "worker".into(),
        node_name: None,
        selector: Default::default(),
        ttl_ms: 3_600_000,
        uses: 10,
    };
    server.store.propose(create).await.unwrap();
    test_server
}

#[tokio::test]
async fn proof_of_enrolment_token_cannot_be_reused_by_another_machine() {
    let test_server = fleet_with_a_token().await;
    let (server, machine, own) = (&test_server.server, Machine::new(), Machine::new());
    let honest = machine.proof(server, |statement| TokenProof::new(TOKEN, Purpose::Machine, statement));
    let seen = honest.token.clone().unwrap();
    assert!(enrol(server, honest).await.unwrap().admitted);
    // The attacker tries a replayed proof, the real public key with its own signature, and a
    // guessed token.
    let replayed = own.proof(server, |_| seen.clone());
    let forged = own.proof(server, |statement| TokenProof {
        public_key: seen.public_key.clone(),
        ..TokenProof::new("x", Purpose::Machine, statement)
    });
    for proof in [replayed, forged] {
        assert!(matches!(enrol(server, proof).await, Err(SignError::Token(_))));
    }
    let other_secret = TOKEN.replace('a', "b").replace("bbcd", "abcd");
    let guessed = own.proof(server, |statement| TokenProof::new(&other_secret, Purpose::Machine, statement));
    let refused = enrol(server, guessed).await;
    assert_eq!(refused, Err(SignError::Refused(Refusal::TokenUnknown)));
    test_server.stop().await;
}

#[tokio::test]
async fn certificate_renewal_requires_current_node_key() {
    let test_server = fleet_with_a_token().await;
    let (server, machine, next) = (&test_server.server, Machine::new(), Machine::new());
    let proof = machine.proof(server, |statement| TokenProof::new(TOKEN, Purpose::Machine, statement));
    let node = enrol(server, proof).await.unwrap().node;
    let renew = |key| {
        let sealing_key = Bytes(next.sealing.public().as_bytes().to_vec());
        let renewal = Renewal { key, generation: 1, csr: Bytes(next.request()), sealing_key, device_key: None };
        signing::certify(server, node.clone(), Some(renewal))
    };
    let refused = renew(Digest([9; 32])).await;
    assert!(matches!(refused, Err(SignError::Refused(Refusal::FactsChanged { .. }))), "{refused:?}");
    assert_eq!(server.store.read(|state| state.nodes[&node].identity.next.clone()), None);
    assert_eq!(renew(server.store.read(|state| state.nodes[&node].identity.key)).await.unwrap().0, 2);
    test_server.stop().await;
}

#[tokio::test]
async fn certificate_renewal_returns_unavailable_if_the_server_cannot_decrypt_the_ca_key() {
    let test_server = fleet_with_a_token().await;
    let own = OwnKeys { seal: SealKey::from_bytes(&[7; 32]).unwrap(), before: None, sealing: Machine::new().sealing };
    let keyring = Keyring::new(9, Arc::new(own));
    let learner = Join { server: Arc::new(Server { keyring, ..test_server.server.clone() }) };
    let refused = learner.renew(tonic::Request::new(RenewRequest::default())).await.unwrap_err();
    assert_eq!(refused.code(), tonic::Code::Unavailable, "{refused}");
    test_server.stop().await;
}
