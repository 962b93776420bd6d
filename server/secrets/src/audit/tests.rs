use muster_trust::Role;

use super::*;
use crate::pki::{FleetPki, LeafParams};

const NOW_MS: u64 = 1_795_305_600_000;

struct Fleet {
    pki: FleetPki,
    lines: Vec<String>,
}

/// Builds an export of 5 records, signed with a certificate issued for `terms`.
fn mk_fleet(terms: &LeafParams) -> Fleet {
    let pki = FleetPki::generate("fleet", NOW_MS).unwrap().pki;
    let (mut previous, mut lines) = (Digest([0; 32]), Vec::new());
    for sequence in 1..=5 {
        let (by, action) = ("ann".into(), "ApproveNode".to_owned());
        let record = AuditRecord { sequence, at_ms: NOW_MS, by, action, what: format!("node n{sequence}"), previous };
        previous = record.digest();
        lines.push(record.line());
    }
    let identity = IdentityCell::new(pki.issue(terms, NOW_MS).unwrap().to_tls()).unwrap();
    lines.push(SignedHead::sign(&identity, "fleet", (5, previous), NOW_MS).unwrap().line());
    Fleet { pki, lines }
}

fn check(fleet: &Fleet, lines: &[String]) -> Result<Verified, AuditError> {
    verify((lines.join("\n") + "\n").as_bytes(), fleet.pki.anchors().unwrap().pin())
}

type Edit = fn(&mut Vec<String>);

#[test]
fn tampered_or_truncated_export_is_detected() {
    let fleet = mk_fleet(&LeafParams::voter("2", Vec::new()));
    let whole = check(&fleet, &fleet.lines).unwrap();
    assert_eq!((whole.head.last, whole.server.as_str()), (5, "2"));
    let changed = |change: fn(&mut Vec<String>)| {
        let mut lines = fleet.lines.clone();
        change(&mut lines);
        check(&fleet, &lines).unwrap_err().to_string()
    };
    let cases: [(&str, Edit); 11] = [
        ("line 4 does not follow", |lines| lines[2] = lines[2].replace("node n3", "node n9")),
        ("line 3 does not follow", |lines| drop(lines.remove(2))),
        ("line 1 does not follow", |lines| drop(lines.remove(0))),
        ("line 2 does not follow", |lines| lines.swap(1, 2)),
        ("line 3 does not follow", |lines| lines.insert(2, lines[1].clone())),
        ("line 2 does not follow", |lines| lines[1].push(' ')),
        ("truncated", |lines| drop(lines.pop())),
        ("there are 4", |lines| drop(lines.remove(4))),
        ("comes after", |lines| lines.push(lines[4].clone())),
        ("line 2 is not an audit record", |lines| lines[1] = "{}".to_owned()),
        ("not signed by a voter", |lines| lines[5] = lines[5].replace("1795305600000", "1795305600001")),
    ];
    for (expected, change) in cases {
        let error = changed(change);
        assert!(error.contains(expected), "{expected}: {error}");
    }
}

#[test]
fn audit_export_is_rejected_unless_it_is_signed_by_a_voter_of_the_same_fleet() {
    let other = mk_fleet(&LeafParams::voter("2", Vec::new()));
    let learner = mk_fleet(&LeafParams::server("3", Vec::new()));
    let node = mk_fleet(&LeafParams { votes: true, role: Role::Node, ..LeafParams::node("4") });
    for (pins, lines) in [(&learner, &learner.lines), (&node, &node.lines), (&learner, &other.lines)] {
        assert!(matches!(check(pins, lines), Err(AuditError::Signature(_))));
    }
}
