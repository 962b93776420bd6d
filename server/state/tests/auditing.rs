//! Tests of the audit log: which commands are recorded, flood protection, and the hash chain.

use muster_state::{
    CommandEnvelope, Digest, Refusal, Request,
    command::{CreateEnrolmentToken, RemoveNode, RevokeToken},
    limits,
    record::{AuditExport, AuditRecord},
};

use crate::world::{self, World, digest, enrol, facts};

fn by_ann(id: &str, command: impl Into<muster_state::Command>) -> CommandEnvelope {
    let caller = "spiffe://muster/fleet/user/ann".to_owned();
    CommandEnvelope {
        request: Some(Request {
            caller,
            id: id.into(),
            digest: digest(1),
            scope: muster_state::record::UserScope::Fleet,
        }),
        command: command.into(),
    }
}

fn latest(world: &World) -> (u64, String) {
    let log = &world.state.audit;
    let words = |record: &AuditRecord| format!("{}: {} {}", record.by, record.action, record.what);
    (log.last, log.latest.back().map(words).unwrap_or_default())
}

#[test]
fn successful_user_action_is_audited_once_and_a_rejected_one_is_not_audited() {
    let mut world = World::new();
    let node = world.worker(1);
    let before = latest(&world).0;
    let command = by_ann("r1", RemoveNode { node: node.clone(), reason: String::new(), force: false });
    for _ in 0..2 {
        world.command(command.clone()).reply.unwrap();
    }
    let (count, words) = latest(&world);
    assert_eq!(count, before + 1, "{words}");
    assert_eq!(words, "spiffe://muster/fleet/user/ann: RemoveNode node workers-n01node (01node)");
    let refused = world.command(by_ann("r2", RevokeToken { id: "none".into() })).reply.unwrap_err();
    assert!(matches!(refused, Refusal::NotFound { .. }), "{refused}");
    assert_eq!(latest(&world).0, count);
}

/// Each record contains the hash of the previous record's line.
#[test]
fn audit_records_form_hash_chain() {
    let mut world = World::busy();
    for number in 0..limits::AUDIT_RECORDS_IN_STATE {
        world.state.apply(
            muster_state::Stamp { now_ms: world.now_ms },
            by_ann(&format!("r{number}"), token(&format!("k{number}"))),
        );
    }
    let log = &world.state.audit;
    assert_eq!(log.latest.len(), limits::AUDIT_RECORDS_IN_STATE, "older records exist only on the servers' disks");
    let mut previous: Option<&AuditRecord> = None;
    for record in &log.latest {
        if let Some(previous) = previous {
            assert_eq!((record.sequence, record.previous), (previous.sequence + 1, previous.digest()));
        }
        previous = Some(record);
    }
    assert_eq!(previous.map(|last| (last.sequence, last.digest())), Some((log.last, log.head)));
}

#[test]
fn editing_a_stored_audit_record_breaks_the_hash_chain_of_the_export() {
    let stored = Vec::from(World::busy().state.audit.latest);
    let export = |records: &[AuditRecord]| {
        let mut export = AuditExport::default();
        let lines: Vec<_> = records.iter().map(|record| export.render(record)).collect();
        (lines, export.head())
    };
    let breaks = |lines: &[AuditRecord]| lines.windows(2).filter(|pair| pair[1].previous != pair[0].digest()).count();
    let (lines, head) = export(&stored);
    assert!(stored[1].line().contains(r#""what":["cluster",["c1"]]"#), "{}", stored[1].line());
    assert!(lines[1].line().contains(r#""what":"cluster c1""#), "{}", lines[1].line());
    assert_eq!((breaks(&lines), Some(head)), (0, lines.last().map(|last| (last.sequence, last.digest()))));

    let mut edited = stored;
    edited[1].by = "mallory".into();
    assert_eq!(breaks(&export(&edited).0), 1, "an edit on the server's disk must break the exported chain");
}

fn token(id: &str) -> CreateEnrolmentToken {
    world::token(id, "c1", "workers", None, 1)
}

#[test]
fn unapproved_machines_add_no_audit_records() {
    let mut world = World::new();
    let waits = world.token("q", "queue", None, 3);
    let before = latest(&world);
    for round in 0..6 {
        let mut stranger = enrol(9, (round % 2 == 0).then(|| waits.clone()));
        stranger.facts = facts(20 + round % 3);
        assert!(!world.done(stranger).admitted);
        let guess = ("q".into(), Digest([0; 32]));
        assert_eq!(world.apply(enrol(10 + round, Some(guess))), Err(Refusal::TokenUnknown));
    }
    assert_eq!(latest(&world), before);
    let token = world.token("t", "workers", None, 1);
    for _ in 0..3 {
        assert!(world.enrol(1, Some(token.clone())).unwrap().admitted);
    }
    let (count, words) = latest(&world);
    assert_eq!(count, before.0 + 2, "the token, and its use");
    assert!(words.starts_with("a machine at 192.0.2.7 with key sha256:01"), "{words}");
}

#[test]
fn filler_fields_neither_hide_a_new_package_repository_nor_inflate_the_audit_record() {
    let mut world = World::new();
    let mut spec = world::spec("c1");
    let filler = (0..64).map(|number| (format!("{number}{}", "k".repeat(170)), "a".repeat(200)));
    spec.kubeadm.cluster = filler.collect();
    let repository = serde_json::json!({ "url": "https://packages.example.org/deb" });
    spec.kubernetes.package_repository = Some(serde_json::from_value(repository).unwrap());
    world.done(muster_state::command::UpdateCluster::new("c1".into(), 1, spec));
    let words = latest(&world).1;
    assert!(words.contains("cluster c1: spec.kubernetes.packageRepository.url: (none) → https://"), "{words}");
    assert!(words.contains(" more in the spec with digest sha256:"), "{words}");
    assert!(world.state.audit.latest.back().unwrap().line().len() < 2_560);
}
