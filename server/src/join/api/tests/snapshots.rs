//! Tests of etcd snapshot uploads from control-plane nodes.

use muster_state::{
    command::{ApproveNode, BeginSnapshot, Enrol, EvaluatePreflight, GrantLock, Instruct, Report},
    record::{JobKind, LockKind, SnapshotKey},
    testing::{done, mk_approval, mk_enrol},
};
use muster_trust::snapshot::{CHUNK_BYTES, Preamble, encrypt_chunk, encrypted_bytes, public_keys_digest};
use sha2::{Digest as _, Sha256};

use super::*;
use crate::{
    context::sealed_secret::Secret,
    etcd_backup::{Export, SnapshotChunk, receive},
    peers::backend::{Backend as _, SnapshotRequest},
};

/// The private key of the requested snapshot.
const KEY: [u8; 32] = [7; 32];

/// Builds a snapshot's archive, with the SHA-256 of `hashed` as the database's trailing checksum.
fn archive(preamble: &Preamble, hashed: &[u8]) -> Vec<u8> {
    let preamble = Preamble { database_bytes: database().len() as u64 + 32, ..preamble.clone() };
    [preamble.encode().unwrap().as_slice(), &database(), &Sha256::digest(hashed), &preamble.trailer()].concat()
}

/// Encrypts `plain` for `key` as an upload of a single chunk.
fn encrypted(key: [u8; 32], plain: &[u8]) -> Vec<u8> {
    let public = SealingPrivateKey::from_bytes(&key).unwrap().public();
    encrypt_chunk(&public, (0, plain.len() as u64 + encrypted_bytes(1) - 1), plain).unwrap()
}

/// Returns a database that spans several chunks.
fn database() -> Vec<u8> {
    vec![1; 400_000]
}

/// Builds a snapshot upload that consists of a single piece.
fn mk_piece(server: &Server, node: &NodeId, id: &str, data: Vec<u8>) -> SnapshotChunk {
    SnapshotChunk {
        key: server.store.read(|state| state.nodes[node].identity.key),
        node: node.clone(),
        id: id.to_owned(),
        offset: 0,
        total_bytes: data.len() as u64,
        revision: 7,
        simulated: false,
        data: Bytes(data),
    }
}

/// Joins the machine as a connected control-plane node and requests snapshot `id` from it.
async fn request_snapshot(server: &Server, machine: &Machine, id: &str) -> NodeId {
    let store = &server.store;
    let node = store.propose(Enrol { csr: Bytes(machine.request()), ..mk_enrol("cp1", None) }).await.unwrap().node;
    let cluster = store.read(|state| state.cluster_named("prod").unwrap().id.clone());
    let approval = store.read(|state| mk_approval(state, &node, "cp", "cp1"));
    store.propose(ApproveNode { cluster: Some(cluster.clone()), ..approval }).await.unwrap();
    store.propose(hello(server, &node)).await.unwrap();
    let revision = store.read(|state| state.nodes[&node].preflight_revision);
    store.propose(EvaluatePreflight { node: node.clone(), revision, problem: String::new() }).await.unwrap();
    store.propose(GrantLock { cluster: cluster.clone(), kind: LockKind::Init, node: node.clone() }).await.unwrap();
    let attempt = store
        .propose(Instruct { node: node.clone(), steps: vec![JobKind::Init], token: None, certify_kubelet: false })
        .await
        .unwrap();
    store.propose(Report { attempt, ..Report::new(node.clone(), "init".into(), done(None)) }).await.unwrap();
    let secret = Secret::SnapshotKey(&cluster, id).seal(&server.keys().unwrap().sealer, 1, &KEY).unwrap();
    let key = SnapshotKey { id: id.to_owned(), secret };
    store.propose(BeginSnapshot { cluster, node: node.clone(), key }).await.unwrap();
    node
}

#[tokio::test]
async fn tampered_or_forged_etcd_snapshot_is_rejected() {
    let test_server = fleet_with_a_token().await;
    let (server, machine, id) = (&test_server.server, Machine::new(), "a".repeat(64));
    let node = request_snapshot(server, &machine, &id).await;
    let data = || encrypted(KEY, &archive(&Preamble::default(), &database()));
    let honest = mk_piece(server, &node, &id, data());
    let put = |piece| receive(server, piece);
    let forged = put(SnapshotChunk { key: Digest([9; 32]), ..honest.clone() }).await;
    assert!(matches!(forged, Err(SignError::Refused(Refusal::NotFound { .. }))), "{forged:?}");
    let mut changed = honest.clone();
    changed.data.0[100_000] ^= 1;
    assert!(put(changed).await.is_err());
    assert!(!server.snapshots.disk().path(&id).unwrap().exists());
    put(honest.clone()).await.unwrap();
    assert!(matches!(put(honest).await, Err(SignError::Refused(_))), "twice");
    assert!(
        server.snapshot(2, SnapshotRequest::Read { id, offset: 0 }).await.is_err(),
        "server 2 does not store this snapshot"
    );
    test_server.stop().await;
}

#[tokio::test]
async fn etcd_snapshot_with_wrong_key_or_checksum_is_rejected() {
    let test_server = fleet_with_a_token().await;
    let (server, machine, id) = (&test_server.server, Machine::new(), "a".repeat(64));
    let node = request_snapshot(server, &machine, &id).await;
    let valid = archive(&Preamble::default(), &database());
    for (data, expected) in [
        (encrypted([8; 32], &valid), "another key"),
        (encrypted(KEY, &archive(&Preamble::default(), b"other")), "checksum"),
        (encrypted(KEY, &valid[..valid.len() - 1]), "checksum"),
        (encrypted(KEY, &valid.repeat(2)), "expected files"),
    ] {
        let refused = receive(server, mk_piece(server, &node, &id, data)).await.unwrap_err();
        assert!(refused.to_string().contains(expected), "{refused}");
    }
    assert!(!server.snapshots.disk().path(&id).unwrap().exists());
    test_server.stop().await;
}

#[tokio::test]
async fn snapshot_export_reports_stored_pki_files_that_differ_from_those_the_cluster_uses() {
    let test_server = fleet_with_a_token().await;
    let (server, machine, id) = (&test_server.server, Machine::new(), "a".repeat(64));
    let node = request_snapshot(server, &machine, &id).await;
    let cluster = server.store.read(|state| state.cluster_named("prod").unwrap().clone());
    let stored = |name| cluster.certificates.iter().find(|ca| ca.name == name).unwrap().pem.clone();
    let in_use = [stored("ca.crt"), stored("front-proxy-ca.crt"), stored("etcd/ca.crt"), machine.key.public_key_pem()];
    let key_digests = in_use.map(|pem| public_keys_digest(pem.as_bytes())).into();
    let preamble = Preamble { encryption_configuration: b"keys".to_vec().into(), key_digests, ..Preamble::default() };
    let (plain, public) = (archive(&preamble, &database()), SealingPrivateKey::from_bytes(&KEY).unwrap().public());
    let (total_bytes, mut offset) = (encrypted_bytes(plain.len() as u64), 0);
    for chunk in plain.chunks(CHUNK_BYTES as usize) {
        let data = encrypt_chunk(&public, (offset, total_bytes), chunk).unwrap();
        let next = offset + data.len() as u64;
        receive(server, SnapshotChunk { offset, total_bytes, ..mk_piece(server, &node, &id, data) }).await.unwrap();
        offset = next;
    }
    let mut export = Box::pin(Export::begin(server, &cluster.id, 1, "ann".to_owned())).await.unwrap();
    assert_eq!(export.snapshot.content.stale_pki, ["sa.pub"]);
    let mut archive = Vec::new();
    while !export.is_finished() {
        archive.extend(export.next_chunk().await.unwrap());
    }
    assert!(archive.ends_with(&plain[preamble.encode().unwrap().len()..]));
    let mut archive = tar::Archive::new(archive.as_slice());
    let paths = archive.entries().unwrap().map(|entry| entry.unwrap().path().unwrap().display().to_string());
    let others: Vec<_> = paths.filter(|path| !path.starts_with("files/etc/kubernetes/pki/")).collect();
    assert_eq!(others, ["kubeadm.yaml", "encryption-configuration.yaml", "etcd.db"]);
    test_server.stop().await;
}
