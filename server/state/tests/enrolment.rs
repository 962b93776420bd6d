//! Tests of which enrolment requests are accepted and which are rejected.

use muster_state::{
    Bytes, NodeToken, NodeTokens, Reason, Refusal,
    command::{
        DenyNode, Enrol, IssueCertificate, LockNode, RecordTokenMisuse, RemoveNode, RenewEnrolmentToken, RevokeToken,
        UpdateCluster,
    },
    facts::Selector,
    limits,
    record::{Admission, ApprovalStatus, Assurance, Certificate, NamedNode, Role, TokenStatus},
};

use crate::world::{self, DAY_MS, World, coded, enrol, facts, name, token_proof};

#[test]
fn used_up_token_is_rejected_when_presented_with_a_different_key() {
    let mut world = World::new();
    let token = world.token("t", "workers", None, 1);
    assert!(world.enrol(1, Some(token.clone())).unwrap().admitted);
    assert_eq!(world.enrol(2, Some(token)), Err(Refusal::TokenSpent("t".into())));
    assert_eq!(world.state.nodes.len(), 1);
}

/// Several servers redeem the same token concurrently: all commands are built before any is
/// applied, and only the first in the log succeeds. If redemption were a read followed by a write,
/// all would succeed, as they do with the planted bug `SplitRedemption`.
#[test]
fn redemption_is_one_step() {
    let mut world = World::new();
    let token = world.token("t", "workers", None, 1);
    let at_the_same_time: Vec<Enrol> = (1..=64).map(|machine| enrol(machine, Some(token.clone()))).collect();
    let replies: Vec<_> = at_the_same_time
        .into_iter()
        .map(|enrol| world.state.apply_command(world.now_ms, enrol).map(|enrolled| enrolled.admitted))
        .collect();
    assert_eq!(replies.iter().filter(|reply| **reply == Ok(true)).count(), 1, "exactly one machine wins");
    let losers = replies.iter().filter(|reply| **reply == Err(Refusal::TokenSpent("t".into())));
    assert_eq!(losers.count(), 63);
    assert_eq!(world.state.enrolment_tokens[&"t".into()].used_by.len(), 1);
}

/// Node IDs are random, so reusing one would be a bug in the ID generator.
#[test]
fn enrolment_that_reuses_the_id_of_a_removed_node_is_rejected() {
    let mut world = World::new();
    let token = world.token("t", "workers", None, 3);
    let node = world.enrol(1, Some(token.clone())).unwrap().node;
    world.done(RemoveNode { node: node.clone(), reason: String::new(), force: false });
    let again = world.enrol(1, Some(token.clone())).unwrap_err();
    assert_eq!(again, Refusal::Exists { kind: "node".into(), name: node.to_string() });
    let mut fresh = enrol(1, Some(token));
    fresh.candidate = "fresh".into();
    assert!(!world.done(fresh).admitted, "the machine itself may come again, and waits for a user");
    assert_eq!(world.state.enrolment_tokens[&"t".into()].used_by, [node, "fresh".into()]);
}

#[test]
fn rejected_enrolment_does_not_consume_token() {
    let mut world = World::new();
    let token = world.token("t", "queue", None, 1);
    for number in 0..limits::PENDING_PER_ADDRESS_MAX {
        let mut other = enrol(9, None);
        other.candidate = format!("flood-{number}").as_str().into();
        other.key.0[..8].copy_from_slice(&(number as u64 + 1_000_000).to_be_bytes());
        other.facts = muster_state::facts::Facts::default();
        world.state.apply_command(world.now_ms, other).unwrap();
    }
    let full = world.enrol(1, Some(token.clone())).unwrap_err();
    assert_eq!(full.reason_code(), "QueueFull");
    assert!(world.state.enrolment_tokens[&"t".into()].used_by.is_empty());
    let mut elsewhere = enrol(1, Some(token));
    elsewhere.from = "198.51.100.1".into();
    assert!(!world.done(elsewhere).admitted);
}

#[test]
fn pending_machines_are_limited_per_network() {
    let mut world = World::new();
    let from = |number: usize, from: String| {
        let mut other = enrol(9, None);
        other.candidate = format!("flood-{number}").as_str().into();
        other.key.0[..8].copy_from_slice(&(number as u64 + 1_000_000).to_be_bytes());
        other.facts = muster_state::facts::Facts::default();
        Enrol { from, ..other }
    };
    for number in 0..limits::PENDING_PER_ADDRESS_MAX {
        world.state.apply_command(world.now_ms, from(number, format!("2001:db8::{number:x}"))).unwrap();
    }
    let full = world.apply(from(9_000, "2001:db8::ffff:1".into())).unwrap_err();
    assert_eq!(full.reason_code(), "QueueFull", "all addresses of a /64 share one limit");
    assert!(!world.done(from(9_001, "2001:db8:0:1::1".into())).admitted);
}

#[test]
fn facts_exceeding_total_size_limit_are_rejected() {
    let mut world = World::new();
    let mut stuffed = enrol(1, None);
    // Each control character takes 6 bytes as JSON, in the log and in every snapshot.
    stuffed.facts.macs = (0..64).map(|mac| format!("{mac}{}", "\u{1}".repeat(250))).collect();
    assert_eq!(world.apply(stuffed).unwrap_err().reason_code(), "Invalid");
    let mut large = enrol(1, None);
    large.facts.macs = (0..64).map(|mac| format!("02:00:00:00:00:{mac:02x}")).collect();
    large.facts.labels = (0..64).map(|label| (format!("rack.example/{label}"), "a-value".into())).collect();
    assert!(!world.done(large).admitted);
}

#[test]
fn expired_token_is_rejected_until_renewed() {
    let mut world = World::new();
    let token = world.token("t", "workers", None, 1);
    world.now_ms += DAY_MS;
    assert_eq!(world.enrol(1, Some(token.clone())), Err(Refusal::TokenExpired("t".into())));
    world.done(RenewEnrolmentToken { id: "t".into(), ttl_ms: DAY_MS });
    assert!(world.enrol(1, Some(token)).unwrap().admitted);
}

#[test]
fn revoked_token_is_rejected_permanently() {
    let mut world = World::new();
    let token = world.token("t", "workers", None, 1);
    world.done(RevokeToken { id: "t".into() });
    assert_eq!(world.enrol(1, Some(token)), Err(Refusal::TokenRevoked("t".into())));
    let renewed = world.apply(RenewEnrolmentToken { id: "t".into(), ttl_ms: DAY_MS });
    assert_eq!(renewed, Err(Refusal::TokenRevoked("t".into())));
}

#[test]
fn unknown_token_and_wrong_secret_are_indistinguishable() {
    let mut world = World::new();
    let (id, _) = world.token("t", "workers", None, 1);
    assert_eq!(world.enrol(1, Some(token_proof("nobody-made-it"))), Err(Refusal::TokenUnknown));
    assert_eq!(world.enrol(1, Some((id, world::digest(99)))), Err(Refusal::TokenUnknown));
}

#[test]
fn token_admits_machines_only_to_its_own_cluster() {
    let mut world = World::new();
    world.done(world::create("c2"));
    world.done(world::token("t", "c2", "workers", None, 1));
    let node = world.enrol(1, Some(token_proof("t"))).unwrap().node;
    assert_eq!(world.node(&node).placement().unwrap().cluster, "c2".into());
    let elsewhere = world.apply(world::token("u", "c3", "workers", None, 1));
    assert_eq!(elsewhere, Err(Refusal::not_found("cluster", "c3")));
}

#[test]
fn worker_token_cannot_enrol_control_plane() {
    let mut world = World::new();
    let token = world.token("t", "workers", None, 1);
    let mut asks = enrol(1, Some(token.clone()));
    asks.facts.wanted_role = "control-plane".into();
    assert_eq!(world.apply(asks).unwrap_err().reason_code(), "TokenNodeMismatch");
    let node = world.enrol(1, Some(token)).unwrap().node;
    assert_eq!(world.node(&node).placement().unwrap().role, Role::Worker);
}

#[test]
fn control_plane_pool_cannot_be_configured_to_admit_any_machine_that_has_a_token() {
    let mut world = World::new();
    let mut spec = world::spec("c1");
    spec.pools[0].admission = Some(Admission::Token);
    assert!(spec.faults()[0].problem.contains("approve or bound"), "{:?}", spec.faults());
    let refused = world.apply(UpdateCluster::new("c1".into(), 1, spec));
    assert_eq!(refused, Err(Refusal::invalid("spec.pools[0].admission", coded("invalid_value", &[]))));
    let token = world.token("t", "control", None, 1);
    assert!(!world.enrol(1, Some(token)).unwrap().admitted, "an unbound token only leads into the queue");
}

#[test]
fn token_issued_for_one_node_is_rejected_if_the_name_or_hardware_does_not_match() {
    let mut world = World::new();
    let token = world.token("t", "workers", Some("w-listed"), 1);
    let mut wrong_machine = enrol(1, Some(token.clone()));
    assert_eq!(world.apply(wrong_machine.clone()).unwrap_err().reason_code(), "TokenNodeMismatch");
    wrong_machine.facts.serial = "rack-7".into();
    wrong_machine.facts.wanted_node_name = "w-other".into();
    assert_eq!(world.apply(wrong_machine.clone()).unwrap_err().reason_code(), "TokenNodeMismatch");
    wrong_machine.facts.wanted_node_name = String::new();
    let node = world.done(wrong_machine).node;
    let place = world.node(&node).placement().unwrap();
    assert_eq!((place.name.as_str(), place.assurance), ("w-listed", Assurance::Bound));
}

#[test]
fn enrolment_token_of_a_node_is_revoked_when_that_node_is_removed_from_the_spec() {
    let mut world = World::new();
    let named = |node: &str| {
        let mut spec = world::spec("c1");
        spec.pools[0].nodes = [NamedNode::new(name(node))].into();
        spec
    };
    world.done(UpdateCluster::new("c1".into(), 1, named("n2")));
    let (left, by_hand) = (world.token("t1", "control", Some("n2"), 1), world.token("t2", "control", Some("x"), 1));
    world.done(UpdateCluster::new("c1".into(), 2, named("m2")));
    assert_eq!(world.enrol(1, Some(left)), Err(Refusal::TokenRevoked("t1".into())));
    assert!(world.enrol(2, Some(by_hand)).expect("the file never named it").admitted);
}

/// Returns one token per node, with the ID `{mark}-{node}`.
fn node_tokens(mark: &str, nodes: &[&str]) -> NodeTokens {
    let token = |node: &&str| {
        let (id, key_sha256) = token_proof(&format!("{mark}-{node}"));
        NodeToken { node: name(node), id, key_sha256 }
    };
    NodeTokens { tokens: nodes.iter().map(token).collect(), ttl_ms: DAY_MS, replace: false }
}

#[test]
fn applying_a_spec_creates_no_token_for_a_node_that_is_enrolled_or_already_has_one() {
    let mut world = World::new();
    let mut spec = world::spec("c1");
    spec.pools[0].nodes = ["n1", "n2"].map(|node| NamedNode::new(name(node))).into();
    let apply = |world: &mut World, tokens| {
        let revision = world.state.clusters[&"c1".into()].revision;
        world.apply(UpdateCluster { tokens, ..UpdateCluster::new("c1".into(), revision, spec.clone()) })
    };
    let live = |world: &World| {
        let live = world.state.live_node_tokens(&"c1".into(), world.now_ms);
        live.into_iter().map(|(node, ids)| format!("{node} {ids:?}")).collect::<Vec<_>>()
    };
    apply(&mut world, node_tokens("a", &["n1", "n2"])).unwrap();
    assert_eq!(live(&world), ["n1 [a-n1]", "n2 [a-n2]"]);
    assert!(world.enrol(1, Some(token_proof("a-n1"))).unwrap().admitted);
    assert_eq!(apply(&mut world, node_tokens("b", &["n1", "n2"])), Ok(2), "the text is the same");
    assert_eq!(live(&world), ["n2 [a-n2]"], "n1 is enrolled and n2 already has a token");
    apply(&mut world, NodeTokens { replace: true, ..node_tokens("c", &["n1", "n2"]) }).unwrap();
    assert_eq!(live(&world), ["n2 [c-n2]"]);
    assert_eq!(world.enrol(2, Some(token_proof("a-n2"))), Err(Refusal::TokenRevoked("a-n2".into())));
}

#[test]
fn invalid_node_token_rejects_the_whole_spec_update() {
    let mut world = World::new();
    let mut spec = world::spec("c1");
    spec.pools[0].nodes = [NamedNode::new(name("n1"))].into();
    let before = world.state.clone();
    let twice = NodeTokens {
        tokens: [node_tokens("a", &["n1"]).tokens, node_tokens("b", &["n1"]).tokens].concat(),
        ..Default::default()
    };
    // A node that is not in the spec, a node whose pool uses another admission mode, and a node
    // with 2 tokens.
    for tokens in [node_tokens("a", &["n1", "n9"]), node_tokens("a", &["n1", "w-listed"]), twice] {
        assert!(world.apply(UpdateCluster { tokens, ..UpdateCluster::new("c1".into(), 1, spec.clone()) }).is_err());
        assert_eq!(
            (&world.state.clusters, &world.state.enrolment_tokens),
            (&before.clusters, &before.enrolment_tokens)
        );
    }
}

#[test]
fn token_with_a_hardware_selector_admits_only_matching_machines() {
    let mut world = World::new();
    let selector = Selector { uuid: "uuid-2".into(), ..Selector::default() };
    world.done(muster_state::command::CreateEnrolmentToken { selector, ..world::token("t", "c1", "workers", None, 1) });
    assert_eq!(world.enrol(1, Some(token_proof("t"))).unwrap_err().reason_code(), "TokenNodeMismatch");
    assert!(world.enrol(2, Some(token_proof("t"))).unwrap().admitted);
}

#[test]
fn enrolment_with_a_conflicting_node_name_is_rejected_without_consuming_the_token() {
    let mut world = World::new();
    world.control_plane(1, "cp1");
    let token = world.token("second", "control", Some("cp1"), 1);
    assert_eq!(world.enrol(2, Some(token)).unwrap_err().reason_code(), "NameTaken");
    assert_eq!(world.state.enrolment_tokens[&"second".into()].approval_status(world.now_ms), TokenStatus::Live);
}

#[test]
fn hostname_reported_by_a_machine_does_not_become_its_node_name() {
    let mut world = World::new();
    let token = world.token("t", "workers", None, 1);
    let mut claims = enrol(1, Some(token));
    (claims.facts.hostname, claims.facts.wanted_node_name) = ("cp1".into(), "cp1".into());
    let node = world.done(claims).node;
    assert_eq!(world.node(&node).placement().unwrap().name.as_str(), "workers-n01node");
}

#[test]
fn machine_with_a_duplicate_uuid_needs_approval_even_with_a_valid_token() {
    let mut world = World::new();
    let first = world.worker(1);
    let token = world.token("t", "workers", None, 1);
    let mut duplicate = enrol(2, Some(token));
    duplicate.facts.uuid = facts(1).uuid.to_uppercase();
    let enrolled = world.done(duplicate);
    assert!(!enrolled.admitted && enrolled.message.to_string().contains("UUID"), "{}", enrolled.message);
    assert!(world.node(&first).placement().is_some(), "the first node is unaffected");
    assert!(world.state.events.iter().any(|event| event.reason == Reason::DuplicateHardware && event.warning));
}

#[test]
fn uuid_in_the_other_byte_order_is_a_duplicate() {
    let mut world = World::new();
    let uuids = ["00112233-4455-6677-8899-aabbccddeeff", "33221100-5544-7766-8899-aabbccddeeff"];
    let admitted = [(1, uuids[0]), (2, uuids[1])].map(|(machine, uuid)| {
        let mut command = enrol(machine, Some(world.token(&format!("t{machine}"), "workers", None, 1)));
        command.facts.uuid = uuid.into();
        world.done(command).admitted
    });
    assert_eq!(admitted, [true, false]);
}

#[test]
fn reenrolling_with_the_same_key_returns_the_same_certificate_until_it_expires() {
    let mut world = World::new();
    let token = world.token("t", "workers", None, 1);
    let node = world.enrol(1, Some(token.clone())).unwrap().node;
    let certificate = Certificate { chain: vec![Bytes(vec![1])], not_after_ms: world.now_ms + DAY_MS };
    let key = world::digest(1);
    assert_eq!(world.done(IssueCertificate { node: node.clone(), key, certificate: certificate.clone() }), certificate);
    let other = Certificate { chain: vec![Bytes(vec![2])], ..certificate.clone() };
    assert_eq!(world.done(IssueCertificate { node: node.clone(), key, certificate: other.clone() }), certificate);
    for _ in 0..2 {
        assert_eq!(world.enrol(1, Some(token.clone())).unwrap().certificate, Some(certificate.clone()));
        world.done(world.confirmation(&node, key));
    }
    let mut other_seal = enrol(1, None);
    other_seal.sealing_key = Bytes(vec![77]);
    assert_eq!(world.apply(other_seal).unwrap_err().reason_code(), "Invalid");
    // A machine that was powered off until its certificate expired gets a new one.
    world.now_ms += DAY_MS;
    assert_eq!(world.enrol(1, None).unwrap().certificate, None);
    let fresh = Certificate { not_after_ms: world.now_ms + DAY_MS, ..other };
    assert_eq!(world.done(IssueCertificate { node: node.clone(), key, certificate: fresh.clone() }), fresh);
    assert!(
        world
            .state
            .events
            .iter()
            .any(|event| event.reason == Reason::IdentityVerified && event.node.as_ref() == Some(&node))
    );
    assert_eq!(world.enrol(1, Some(token)).unwrap().certificate, Some(fresh));
}

/// Denying a pending machine does not refund its token use; a refund would let an attacker with a
/// stolen token retry.
#[test]
fn denied_machine_cannot_enrol_again_and_its_token_stays_used_up() {
    let mut world = World::new();
    let token = world.token("t", "queue", None, 1);
    let node = world.enrol(1, Some(token.clone())).unwrap().node;
    world.done(DenyNode { node: node.clone(), reason: "not ours".into() });
    assert_eq!(world.enrol(1, Some(token.clone())), Err(Refusal::Denied("not ours".into())));
    assert_eq!(world.enrol(2, Some(token)), Err(Refusal::TokenSpent("t".into())));
    assert!(matches!(world.node(&node).approval_status, ApprovalStatus::Denied(_)));
    world.now_ms += limits::DENIED_KEPT_MS;
    world.done(muster_state::command::Sweep {});
    assert!(!world.state.nodes.contains_key(&node), "a denial is not remembered for ever");
}

#[test]
fn quarantined_node_cannot_enrol_or_get_a_certificate() {
    let mut world = World::new();
    let node = world.worker(1);
    world.done(LockNode { node: node.clone(), reason: String::new() });
    assert_eq!(world.enrol(1, None).unwrap_err().reason_code(), "Locked");
    let certificate = Certificate { chain: Vec::new(), not_after_ms: u64::MAX };
    let issued = world.apply(IssueCertificate { node, key: world::digest(1), certificate });
    assert_eq!(issued.unwrap_err().reason_code(), "Locked");
}

#[test]
fn enrolment_with_an_existing_node_id_does_not_overwrite_that_node() {
    let mut world = World::new();
    let first = world.worker(1);
    let token = world.token("t", "workers", None, 1);
    let mut thief = enrol(2, Some(token));
    thief.candidate = first.clone();
    assert_eq!(world.apply(thief).unwrap_err().reason_code(), "Exists");
    assert_eq!(world.node(&first).identity.key, world::digest(1));
}

#[test]
fn enrolling_the_same_machine_again_does_not_change_the_state() {
    let mut world = World::new();
    let node = world.pending(1);
    let revision = world.node(&node).revision;
    let again = muster_state::CommandEnvelope { request: None, command: enrol(1, None).into() };
    assert_eq!(world.command(again).changes, vec![]);
    assert_eq!(world.node(&node).revision, revision);
}

#[test]
fn repeated_reuse_of_a_single_use_token_emits_only_a_limited_number_of_events() {
    let mut world = World::new();
    let (id, key_sha256) = world.token("t", "workers", None, 1);
    let misuse = RecordTokenMisuse { token: id.clone(), key_sha256, key: world::digest(2), from: "192.0.2.66".into() };
    assert!(world.apply(misuse.clone()).is_err(), "it can still be used");
    let winner = world.enrol(1, Some((id, key_sha256))).unwrap().node;
    let guess = RecordTokenMisuse { key_sha256: world::digest(0), ..misuse.clone() };
    assert_eq!(world.apply(guess), Err(Refusal::TokenUnknown));
    for _ in 0..50 {
        world.done(misuse.clone());
    }
    let alarms = world.state.events.iter().filter(|event| event.reason == Reason::TokenMisused);
    let alarms: Vec<_> = alarms.inspect(|event| assert_eq!(event.node.as_ref(), Some(&winner))).collect();
    assert_eq!(alarms.len(), limits::MISUSE_EVENTS_MAX as usize);
    assert!(world.node(&winner).locked.is_none());
}
