//! A voter, and a relay that tries what its place allows: it has the whole state, its own
//! certificate, and all that ever passed through it.

mod kubelet_certificates;
mod lasting_keys;
mod snapshots;

use std::time::Duration;

use muster_proto::enrolment::v1::Statement;
use muster_state::{
    Digest, Request,
    command::CreateEnrolmentToken,
    facts::Facts,
    fixture::{mk_hello, mk_spec},
    record::Attachment,
};
use muster_trust::{
    Anchor, ServerVerifier, TokenProof, sealing::SealingPrivateKey, signed::ServerSignature, statement::sign_for,
    token_key_sha256,
};
use rcgen::{CertificateParams, DistinguishedName, KeyPair};
use rustls_pki_types::UnixTime;

use super::*;
use crate::{
    clock::now_ms,
    operations::{
        create_cluster::{self, Pki},
        founded::Founded,
        urls::UrlSettings,
    },
    peers::backend::Renewal,
};

const RELAY: u64 = 2;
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
            nonce: vec![7; 32],
            fleet: server.fleet.to_string(),
            csr_der: self.request(),
            sealing_public_key: self.sealing.public().as_bytes().to_vec(),
            facts: None,
            lasting_key: None,
        }
        .encode_to_vec()
    }

    fn sign(&self, purpose: Purpose, statement: &[u8]) -> Bytes {
        Bytes(sign_for(purpose, self.key.serialized_der(), statement).unwrap())
    }

    fn proof(&self, server: &Server, token: impl FnOnce(&[u8]) -> TokenProof) -> ProofAsk {
        let statement = self.statement(server);
        let (signature, token) = (self.sign(Purpose::Machine, &statement), Some(token(&statement)));
        ProofAsk { statement: Bytes(statement), signature, token, from: "192.0.2.7".into() }
    }

    /// What its agent says first on its so-and-so-many-th stream, to that server.
    fn hello(&self, server: &Server, node: &NodeId, (to, streams): (u64, u64)) -> AttachmentAsk {
        let key = server.ledger.read(|state| state.nodes[node].identity.key);
        let at = Attachment { server: to, start: 1, stream: streams };
        let hello = mk_hello(node, Facts::default(), Some(at));
        let hello = RecordHello { key: Some(key), instance: 9, streams, ..hello };
        let statement = attachment(server.fleet.as_str(), node.as_str(), &to.to_string(), 9, streams);
        AttachmentAsk { hello, signature: self.sign(Purpose::Attachment, &statement) }
    }
}

async fn fleet_with_a_token() -> Founded {
    let founded = Founded::start(UrlSettings::default()).await;
    let server = &founded.server;
    let request = Request { caller: "a test".into(), id: "1".into(), digest: Digest([0; 32]) };
    let cluster = create_cluster::run(server, request, mk_spec(), Default::default(), Pki::Made).await.unwrap();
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
    server.ledger.propose(create).await.unwrap();
    founded
}

#[tokio::test]
async fn a_relay_lets_in_whom_a_token_lets_in_and_can_do_nothing_with_what_it_saw_of_the_token() {
    let founded = fleet_with_a_token().await;
    let (server, machine, own) = (&founded.server, Machine::new(), Machine::new());
    let honest = machine.proof(server, |statement| TokenProof::new(TOKEN, Purpose::Machine, statement));
    let seen = honest.token.clone().unwrap();
    assert!(server.enrol(RELAY, honest).await.unwrap().admitted);
    // Its own machine, with the proof of another; with the public key and a signature of its own;
    // with a token that it made up.
    let replayed = own.proof(server, |_| seen.clone());
    let made_up = own.proof(server, |statement| TokenProof {
        public_key: seen.public_key.clone(),
        ..TokenProof::new("x", Purpose::Machine, statement)
    });
    for proof in [replayed, made_up] {
        assert!(matches!(server.enrol(RELAY, proof).await, Err(SignError::Token(_))));
    }
    let other_secret = TOKEN.replace('a', "b").replace("bbcd", "abcd");
    let guessed = own.proof(server, |statement| TokenProof::new(&other_secret, Purpose::Machine, statement));
    let refused = server.enrol(RELAY, guessed).await;
    assert_eq!(refused, Err(SignError::Refused(Refusal::TokenUnknown)));
    founded.stop().await;
}

#[tokio::test]
async fn a_relay_speaks_only_for_machines_that_are_attached_to_it() {
    let founded = fleet_with_a_token().await;
    let (server, machine, own) = (&founded.server, Machine::new(), Machine::new());
    let proof = machine.proof(server, |statement| TokenProof::new(TOKEN, Purpose::Machine, statement));
    let node = server.enrol(RELAY, proof).await.unwrap().node;
    let key = server.ledger.read(|state| state.nodes[&node].identity.key);
    let ask = || InstructionAsk { node: node.clone(), key };
    assert_eq!(server.instruct(RELAY, ask()).await, Err(SignError::Moved));
    // What the machine has signed for another server, and what the relay signs itself.
    let to_another = machine.hello(server, &node, (1, 1));
    let claimed = RecordHello { stream: Some(Attachment { server: RELAY, start: 1, stream: 1 }), ..to_another.hello };
    let not_signed =
        [AttachmentAsk { hello: claimed, signature: to_another.signature }, own.hello(server, &node, (RELAY, 1))];
    for ask in not_signed {
        assert!(matches!(server.attach(RELAY, ask).await, Err(SignError::Statement(_))));
    }
    assert!(!server.is_attached(RELAY, &node).await);
    let old = machine.hello(server, &node, (RELAY, 1));
    server.attach(RELAY, old.clone()).await.unwrap();
    assert!(server.is_attached(RELAY, &node).await && !server.is_attached(3, &node).await);
    assert!(server.instruct(RELAY, ask()).await.is_ok());
    // The machine has gone to the voter since, and the relay says again that it is there.
    server.ledger.propose(machine.hello(server, &node, (1, 2)).hello).await.unwrap();
    assert!(matches!(server.attach(RELAY, old).await, Err(SignError::Refused(_))));
    assert!(!server.is_attached(RELAY, &node).await);
    founded.stop().await;
}

#[tokio::test]
async fn a_relay_renews_no_certificate_by_itself() {
    let founded = fleet_with_a_token().await;
    let (server, machine, own) = (&founded.server, Machine::new(), Machine::new());
    let proof = machine.proof(server, |statement| TokenProof::new(TOKEN, Purpose::Machine, statement));
    let node = server.enrol(RELAY, proof).await.unwrap().node;
    let key = server.ledger.read(|state| state.nodes[&node].identity.key);
    let csr = Bytes(own.request());
    let ask = |signature| CertificateAsk {
        node: node.clone(),
        renewal: Some(Renewal { key, generation: 1, csr: csr.clone(), signature, lasting_key: None }),
    };
    let stolen = server.certify(RELAY, ask(own.sign(Purpose::Renewal, &csr.0))).await;
    assert!(matches!(stolen, Err(SignError::Statement(_))), "{stolen:?}");
    assert_eq!(server.ledger.read(|state| state.nodes[&node].identity.next.clone()), None);
    let old = machine.hello(server, &node, (RELAY, 1));
    let (generation, _) = server.certify(RELAY, ask(machine.sign(Purpose::Renewal, &csr.0))).await.unwrap();
    assert_eq!(generation, 2);
    // The next key is used, and with that the one before is over.
    let key = server.ledger.read(|state| state.nodes[&node].identity.next.as_ref().unwrap().key);
    let facts = server.ledger.read(|state| state.nodes[&node].facts.clone());
    server
        .ledger
        .propose(RecordHello { key: Some(key), ..muster_state::fixture::mk_hello(&node, facts, None) })
        .await
        .unwrap();
    let refused = server.attach(RELAY, old).await;
    assert!(matches!(refused, Err(SignError::Refused(Refusal::NotFound { .. }))), "{refused:?}");
    founded.stop().await;
}

#[tokio::test]
async fn what_a_machine_does_is_signed_by_a_voter_for_that_machine() {
    let founded = fleet_with_a_token().await;
    let (server, machine) = (&founded.server, Machine::new());
    let proof = machine.proof(server, |statement| TokenProof::new(TOKEN, Purpose::Machine, statement));
    let node = server.enrol(RELAY, proof).await.unwrap().node;
    server.attach(RELAY, machine.hello(server, &node, (RELAY, 1))).await.unwrap();
    let key = server.ledger.read(|state| state.nodes[&node].identity.key);
    let SignedInstruction { instruction, by } =
        server.instruct(RELAY, InstructionAsk { node: node.clone(), key }).await.unwrap();
    let root = Anchor::Root(server.anchors.get().root().clone());
    let verifier = ServerVerifier::new(root).expecting_fleet(server.fleet.as_str());
    let now = UnixTime::since_unix_epoch(Duration::from_millis(now_ms()));
    let check = |node: &str, instruction: &[u8], by: &ServerSignature| {
        verifier.check_instruction((server.fleet.as_str(), node), instruction, by, now).is_ok()
    };
    assert!(check(node.as_str(), &instruction.0, &by));
    assert!(!check("another", &instruction.0, &by) && !check(node.as_str(), b"", &by));
    founded.stop().await;
}
