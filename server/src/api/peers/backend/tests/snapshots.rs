//! Control planes, which no relay may speak for, and their snapshots of etcd.

use muster_state::{
    command::{ApproveNode, BeginSnapshot, Enrol, GrantPermit, Instruct, JudgePreflight, Report},
    fixture::{done, mk_approval, mk_enrol},
    record::{JobKind, PermitKind, SnapshotKey},
};
use muster_trust::snapshot::statement;
use sha2::{Digest as _, Sha256};

use super::*;
use crate::{
    operations::{sealed_secret::Secret, snapshots},
    peers::backend::SnapshotPiece,
};

/// Makes the machine a control plane that is attached to the voter, and asks it for that snapshot.
async fn asked(server: &Server, machine: &Machine, id: &str) -> NodeId {
    let ledger = &server.ledger;
    let node = ledger.propose(Enrol { csr: Bytes(machine.request()), ..mk_enrol("cp1", None) }).await.unwrap().node;
    let cluster = ledger.read(|state| state.cluster_named("prod").unwrap().id.clone());
    let approval = ledger.read(|state| mk_approval(state, &node, "cp", "cp1"));
    ledger.propose(ApproveNode { cluster: Some(cluster.clone()), ..approval }).await.unwrap();
    ledger.propose(machine.hello(server, &node, (1, 1)).hello).await.unwrap();
    let revision = ledger.read(|state| state.nodes[&node].preflight_revision);
    ledger.propose(JudgePreflight { node: node.clone(), revision, problem: String::new() }).await.unwrap();
    ledger.propose(GrantPermit { cluster: cluster.clone(), kind: PermitKind::Init, node: node.clone() }).await.unwrap();
    let attempt = ledger
        .propose(Instruct { node: node.clone(), steps: vec![JobKind::Init], token: None, certify_kubelet: false })
        .await
        .unwrap();
    ledger.propose(Report { attempt, ..Report::new(node.clone(), "init".into(), done(None)) }).await.unwrap();
    let secret = Secret::SnapshotKey(&cluster, id).seal(&server.keys().unwrap().sealer, 1, &[7; 32]).unwrap();
    let key = SnapshotKey { id: id.to_owned(), secret };
    ledger.propose(BeginSnapshot { cluster, custodian: node.clone(), key }).await.unwrap();
    node
}

#[tokio::test]
async fn a_voter_refuses_relayed_hellos_reports_and_instructions_of_a_control_plane() {
    let founded = fleet_with_a_token().await;
    let (server, machine) = (&founded.server, Machine::new());
    let node = asked(server, &machine, &"a".repeat(64)).await;
    let signed = machine.hello(server, &node, (RELAY, 2));
    assert_eq!(server.attach(RELAY, signed.clone()).await, Err(SignError::Request(VOTERS_ONLY.to_owned())));
    // As if it had attached while that server was still a voter.
    server.ledger.propose(signed.hello).await.unwrap();
    let (key, attached) = server.ledger.read(|state| (state.nodes[&node].identity.key, state.nodes[&node].attached));
    assert_eq!(attached.unwrap().server, RELAY);
    assert!(!server.is_attached(RELAY, &node).await, "its forwarded reports and hellos would be accepted");
    assert_eq!(server.instruct(RELAY, InstructionAsk { node, key }).await, Err(SignError::Moved));
    founded.stop().await;
}

#[tokio::test]
async fn a_snapshot_that_was_changed_or_forged_is_refused() {
    let founded = fleet_with_a_token().await;
    let (server, machine, id) = (&founded.server, Machine::new(), "a".repeat(64));
    let node = asked(server, &machine, &id).await;
    let signed = |by: &Machine| by.sign(Purpose::Snapshot, &statement(&id, &Sha256::digest(b"real").into(), 7, false));
    let honest = SnapshotPiece {
        key: server.ledger.read(|state| state.nodes[&node].identity.key),
        node,
        id: id.clone(),
        offset: 0,
        total_bytes: 4,
        data: Bytes(b"real".to_vec()),
        revision: 7,
        rehearsed: false,
        signature: signed(&machine),
    };
    let put = |piece| snapshots::receive(server, piece);
    for forged in [
        SnapshotPiece { data: Bytes(b"evil".to_vec()), ..honest.clone() },
        SnapshotPiece { revision: 8, ..honest.clone() },
        SnapshotPiece { signature: signed(&Machine::new()), ..honest.clone() },
    ] {
        assert!(matches!(put(forged).await, Err(SignError::Statement(_))));
    }
    assert!(!server.snapshots.disk().path(&id).unwrap().exists());
    put(honest.clone()).await.unwrap();
    assert!(matches!(put(honest).await, Err(SignError::Refused(_))), "twice");
    assert!(server.snapshot(RELAY, SnapshotAsk::Read { id, offset: 0 }).await.is_err(), "it is no keeper");
    founded.stop().await;
}
