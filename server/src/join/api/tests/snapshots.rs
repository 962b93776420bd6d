//! Tests of etcd snapshot uploads from control-plane nodes.

use muster_state::{
    command::{ApproveNode, BeginSnapshot, Enrol, EvaluatePreflight, GrantLock, Instruct, Report},
    record::{JobKind, LockKind, SnapshotKey},
    testing::{done, mk_approval, mk_enrol},
};
use muster_trust::snapshot::{CHUNK_BYTES, HostFile, Preamble, encrypt_chunk, encrypted_bytes};
use sha2::{Digest as _, Sha256};

use super::*;
use crate::{
    context::sealed_secret::Secret,
    etcd_backup::{Download, Export, SnapshotChunk, check_restorable, receive},
    peers::backend::{Backend as _, FileRequest},
};

/// The private key of the requested snapshot.
const KEY: [u8; 32] = [7; 32];
const INFO: &str = r#"{"kubernetesVersion": "v1.33.4", "etcdVersion": "3.5.21 is wrong", "revision": 7}"#;

/// Builds a snapshot's archive, with the SHA-256 of `hashed` as the database's trailing checksum.
fn archive(preamble: &Preamble, hashed: &[u8]) -> Vec<u8> {
    let preamble = Preamble { database_bytes: database().len() as u64 + 32, info: INFO.into(), ..preamble.clone() };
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
    store.propose(BeginSnapshot { cluster, node: node.clone(), key, without_quorum: false }).await.unwrap();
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
    assert!(!server.snapshots.path(&id).unwrap().exists());
    put(honest.clone()).await.unwrap();
    assert!(matches!(put(honest).await, Err(SignError::Refused(_))), "twice");
    let stored = server.store.read(|state| state.cluster_named("prod").unwrap().snapshots.kept[0].clone());
    assert!(server.snapshots.is_intact(&stored));
    for sha256 in [id.clone(), hex::encode(stored.content.sha256.0)] {
        let read = server.read_file(server.id, FileRequest::Artifact { sha256, offset: 0 }).await;
        assert!(read.is_err(), "a snapshot is no artifact");
    }
    assert!(
        server.read_file(2, FileRequest::EtcdSnapshot { id, offset: 0 }).await.is_err(),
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
    assert!(!server.snapshots.path(&id).unwrap().exists());
    test_server.stop().await;
}

#[tokio::test]
async fn chunk_that_does_not_continue_an_upload_discards_it() {
    let test_server = fleet_with_a_token().await;
    let (server, machine, id) = (&test_server.server, Machine::new(), "a".repeat(64));
    let node = request_snapshot(server, &machine, &id).await;
    let (plain, public) =
        (archive(&Preamble::default(), &database()), SealingPrivateKey::from_bytes(&KEY).unwrap().public());
    let total_bytes = encrypted_bytes(plain.len() as u64);
    let first = encrypt_chunk(&public, (0, total_bytes), &plain[..CHUNK_BYTES as usize]).unwrap();
    let next = first.len() as u64;
    let rest = (total_bytes - next) as usize;
    let partial = server.snapshots.path(&id).unwrap().with_extension("partial");
    for (offset, length, expected) in [(next + 1, 1, "out of order"), (next, rest + 1, "size"), (next, 0, "size")] {
        receive(server, SnapshotChunk { total_bytes, ..mk_piece(server, &node, &id, first.clone()) }).await.unwrap();
        assert!(partial.exists());
        let piece = SnapshotChunk { offset, total_bytes, ..mk_piece(server, &node, &id, vec![0; length]) };
        let refused = receive(server, piece).await.unwrap_err();
        assert!(refused.to_string().contains(expected) && !partial.exists(), "{refused}");
    }
    test_server.stop().await;
}

/// Uploads a snapshot with these files and `ClusterConfiguration`, in several chunks.
async fn upload(server: &Server, node: &NodeId, files: &[(&str, &str)], cluster_configuration: &str) {
    let file = |content: &str| HostFile { mode: 0o600, content: content.as_bytes().to_vec().into() };
    let preamble = Preamble {
        files: files.iter().map(|(path, content)| ((*path).to_owned(), file(content))).collect(),
        cluster_configuration: cluster_configuration.as_bytes().to_vec().into(),
        ..Preamble::default()
    };
    let (plain, public) = (archive(&preamble, &database()), SealingPrivateKey::from_bytes(&KEY).unwrap().public());
    let (total_bytes, mut offset) = (encrypted_bytes(plain.len() as u64), 0);
    for chunk in plain.chunks(CHUNK_BYTES as usize) {
        let data = encrypt_chunk(&public, (offset, total_bytes), chunk).unwrap();
        let (next, piece) = (offset + data.len() as u64, mk_piece(server, node, &"a".repeat(64), data));
        receive(server, SnapshotChunk { offset, total_bytes, ..piece }).await.unwrap();
        offset = next;
    }
}

#[tokio::test]
async fn export_has_the_keys_and_configuration_that_ran_instead_of_the_stored_ones() {
    let test_server = fleet_with_a_token().await;
    let (server, machine) = (&test_server.server, Machine::new());
    let node = request_snapshot(server, &machine, &"a".repeat(64)).await;
    let cluster = server.store.read(|state| Box::new(state.cluster_named("prod").unwrap().clone()));
    let stored = |name| cluster.certificates.iter().find(|ca| ca.name == name).unwrap().pem.as_str();
    let (rotated, large) = (machine.key.public_key_pem(), "#".repeat(600_000));
    let files = [
        ("/etc/kubernetes/pki/ca.crt", stored("ca.crt")),
        ("/etc/kubernetes/pki/front-proxy-ca.crt", stored("front-proxy-ca.crt")),
        ("/etc/kubernetes/pki/etcd/ca.crt", stored("etcd/ca.crt")),
        ("/etc/kubernetes/pki/sa.pub", &rotated),
        ("/etc/kubernetes/manifests/etcd.yaml", "kind: Pod"),
        ("/srv/audit-policy.yaml", &large),
    ];
    let configuration = "kind: ClusterConfiguration\napiServer: {extraArgs: [{name: oidc-client-id, value: a}]}\n";
    upload(server, &node, &files, configuration).await;
    assert_eq!(Box::pin(check_restorable(server, &cluster.id, 1)).await.unwrap().number, 1);
    let mut export = Box::pin(Export::begin(server, &cluster.id, 1, "ann".to_owned())).await.unwrap();
    let content = &export.snapshot.content;
    assert_eq!(content.stale_pki, ["sa.pub"]);
    assert_eq!((content.revision, content.kubernetes_version.as_str()), (7, "v1.33.4"));
    assert!(!content.etcd_version.contains(' '));
    let mut archive = Vec::new();
    while !export.is_finished() {
        archive.extend(export.next_chunk().await.unwrap());
    }
    let mut entries = std::collections::BTreeMap::new();
    for entry in tar::Archive::new(archive.as_slice()).entries().unwrap() {
        let (mut entry, mut content) = (entry.unwrap(), Vec::new());
        std::io::Read::read_to_end(&mut entry, &mut content).unwrap();
        entries.insert(entry.path().unwrap().display().to_string(), content);
    }
    assert_eq!(entries["files/etc/kubernetes/pki/sa.pub"], rotated.as_bytes());
    assert_eq!(entries["files/srv/audit-policy.yaml"], large.as_bytes());
    assert_eq!(entries["reference/etc/kubernetes/manifests/etcd.yaml"], b"kind: Pod");
    assert_eq!(entries["etcd.db"], [database().as_slice(), &Sha256::digest(database())].concat());
    assert_eq!(entries.len(), files.len() + 3);
    let yaml = String::from_utf8_lossy(&entries["kubeadm.yaml"]);
    assert!(yaml.contains("InitConfiguration") && yaml.ends_with(&format!("\n---\n{configuration}")), "{yaml}");
    assert_eq!(yaml.matches("ClusterConfiguration").count(), 1, "{yaml}");
    test_server.stop().await;
}

#[tokio::test]
async fn snapshot_that_is_missing_foreign_or_damaged_is_not_restorable() {
    let test_server = fleet_with_a_token().await;
    let (server, machine, id) = (&test_server.server, Machine::new(), "a".repeat(64));
    let node = request_snapshot(server, &machine, &id).await;
    let (cluster, key) =
        server.store.read(|state| (state.cluster_named("prod").unwrap().id.clone(), state.nodes[&node].identity.key));
    let problem = async || Box::pin(check_restorable(server, &cluster, 1)).await.unwrap_err().to_string();
    assert!(problem().await.contains("no such snapshot"));
    upload(server, &node, &[("/etc/kubernetes/pki/ca.crt", &machine.key.public_key_pem())], "").await;
    assert!(problem().await.contains("from another cluster"));
    let refused = Box::pin(Download::begin(server, node, key)).await.err().unwrap().to_string();
    assert!(refused.contains("target of a running restore"), "{refused}");
    let path = server.snapshots.path(&id).unwrap();
    std::fs::write(&path, &std::fs::read(&path).unwrap()[1..]).unwrap();
    let stored = server.store.read(|state| state.clusters[&cluster].snapshots.kept[0].clone());
    assert!(!server.snapshots.is_intact(&stored));
    assert!(problem().await.contains("intact copy"));
    test_server.stop().await;
}
