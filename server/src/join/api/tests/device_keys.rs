//! Checks that a device key's signature cannot be replayed or precomputed.

use aws_lc_rs::{
    rand::SystemRandom,
    signature::{ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair, KeyPair as _},
};
use muster_proto::enrolment::v1::DeviceKeyProof as WireProof;
use muster_trust::device_key::Subject;

use super::*;
use crate::enrolment::{self, signing};

fn mk_key() -> EcdsaKeyPair {
    EcdsaKeyPair::generate(&ECDSA_P256_SHA256_FIXED_SIGNING).unwrap()
}

fn sign(key: &EcdsaKeyPair, subject: Subject<'_>) -> WireProof {
    let signature = key.sign(&SystemRandom::new(), &subject.to_bytes()).unwrap().as_ref().to_vec();
    WireProof { public_key: key.public_key().as_ref().to_vec(), signature, in_firmware: false }
}

/// Builds an enrolment proof for the challenge `nonce`, whose device key signature covers `signed`.
fn enrolment(
    server: &Server,
    machine: &Machine,
    key: &EcdsaKeyPair,
    [nonce, signed]: [[u8; 32]; 2],
) -> SignedJoinRequest {
    let plain = Statement::decode(machine.statement(server).as_slice()).unwrap();
    let Statement { fleet, csr_der: csr, sealing_public_key: sealing_key, .. } = &plain;
    let device_key = Some(sign(key, Subject::Enrolment { fleet, nonce: &signed, csr, sealing_key }));
    let statement = Statement { nonce: nonce.to_vec(), device_key, ..plain }.encode_to_vec();
    let token = Some(TokenProof::new(TOKEN, Purpose::Machine, &statement));
    let signature = machine.sign(Purpose::Machine, &statement);
    SignedJoinRequest { statement: Bytes(statement), signature, token, from: "192.0.2.7".into() }
}

#[tokio::test]
async fn replayed_device_key_signature_is_rejected() {
    let test_server = fleet_with_a_token().await;
    let (server, machine, next, key) = (&test_server.server, Machine::new(), Machine::new(), mk_key());
    let earlier = [8; 32];
    for nonces in [[earlier; 2], [NONCE, earlier]] {
        let replayed = enrol(server, enrolment(server, &machine, &key, nonces)).await;
        assert!(matches!(replayed, Err(SignError::Statement(_))), "{replayed:?}");
    }
    let node = enrol(server, enrolment(server, &machine, &key, [NONCE; 2])).await.unwrap().node;

    let (_, issued) = signing::certify(server, node.clone(), None).await.unwrap();
    let (csr, leaf) = (Bytes(next.request()), issued.chain[0].0.as_slice());
    let sealing_key = Bytes(vec![9; 32]);
    let renew = |certificate: &[u8]| {
        let subject = Subject::Renewal { certificate, csr: &csr.0, sealing_key: &sealing_key.0 };
        let proof = enrolment::wire::device_key_proof(sign(&key, subject));
        let key = server.store.read(|state| state.nodes[&node].identity.key);
        let renewal =
            Renewal { key, generation: 1, csr: csr.clone(), sealing_key: sealing_key.clone(), device_key: Some(proof) };
        signing::certify(server, node.clone(), Some(renewal))
    };
    assert!(matches!(renew(b"an earlier certificate").await, Err(SignError::Statement(_))));
    assert_eq!(renew(leaf).await.unwrap().0, 2);
    test_server.stop().await;
}
