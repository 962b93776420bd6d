use std::time::Duration;

use muster_trust::{Anchor, Peer, Pin, ServerVerifier, VerifyError, successor};
use rcgen::{CertificateParams, DnType};
use rustls_pki_types::UnixTime;

use super::*;
use crate::pki::issue::{LeafParams, NODE_LIFETIME_MS, SERVER_LIFETIME_MS};
use crate::pki::request::RequestError;
use crate::pki::request::tests::{mk_plain, mk_request, uri};

const FLEET: &str = "4f1c9c5e-0b1c-4a57-9a0e-6a1f2f0d3b7c";
const NOW_MS: u64 = 1_800_000_000_999;
const NODE: &str = "node-7";

fn at(ms: u64) -> UnixTime {
    UnixTime::since_unix_epoch(Duration::from_millis(ms))
}

fn mk_fleet() -> FleetPki {
    FleetPki::generate(FLEET, NOW_MS).unwrap().pki
}

#[test]
fn server_certificate_verifies_against_root_pin() {
    let fleet = mk_fleet();
    let names = vec!["muster.example.org".to_owned(), "192.0.2.1".to_owned(), "2001:db8::1".to_owned()];
    let issued = fleet.issue(&LeafParams::server("1", names), NOW_MS).unwrap();
    let chain = &issued.certified.chain;
    let verifier = ServerVerifier::new(Anchor::Pin(fleet.anchors().unwrap().pin())).expecting_fleet(FLEET);
    let peer = verifier.check(&chain[0], &chain[1..], at(NOW_MS)).unwrap();
    assert_eq!(peer.spiffe.to_string(), format!("spiffe://{FLEET}/server/1"));
    assert_eq!(peer.not_before_ms, 1_800_000_000_000 - BACKDATE_MS);
    assert_eq!(peer.not_after_ms, 1_800_000_000_000 + SERVER_LIFETIME_MS);
    assert_eq!(
        (peer.not_before_ms, peer.not_after_ms),
        (issued.certified.not_before_ms, issued.certified.not_after_ms)
    );
    // The certificate is valid for both ends of a server-to-server connection.
    let admitted = fleet.anchors().unwrap().role_verifier(Role::Server).unwrap().check(&chain[0], at(NOW_MS)).unwrap();
    assert_eq!(admitted, peer);
    muster_trust::server_config(issued.to_tls(), None).unwrap();
    let parsed = certificate::parse(&chain[0]).unwrap();
    let names = parsed.subject_alternative_name().unwrap().unwrap();
    assert_eq!(names.value.general_names.len(), 4);
}

#[test]
fn server_certificate_records_voter_status() {
    let fleet = mk_fleet();
    let verifier = fleet.anchors().unwrap().role_verifier(Role::Server).unwrap();
    let votes =
        |terms| verifier.check(&fleet.issue(&terms, NOW_MS).unwrap().certified.chain[0], at(NOW_MS)).unwrap().votes;
    assert!(votes(LeafParams::voter("1", Vec::new())));
    assert!(!votes(LeafParams::server("1", Vec::new())));
}

#[test]
fn node_certificate_lasts_one_day_and_is_valid_only_for_the_node_role() {
    let fleet = mk_fleet();
    let request = mk_request(&mk_plain()).unwrap();
    let certified = fleet.certify(&request, &LeafParams::node(NODE), NOW_MS).unwrap();
    let verifier = fleet.anchors().unwrap().role_verifier(Role::Node).unwrap();
    let peer = verifier.check(&certified.chain[0], at(NOW_MS)).unwrap();
    assert_eq!(peer.spiffe.to_string(), format!("spiffe://{FLEET}/node/{NODE}"));
    assert_eq!(peer.spki_fingerprint, request.pin());
    assert_eq!(peer.not_after_ms, 1_800_000_000_000 + NODE_LIFETIME_MS);
    let late = verifier.check(&certified.chain[0], at(peer.not_after_ms + 1000));
    assert!(matches!(late, Err(VerifyError::Expired { .. })));
    for other in [Role::Server, Role::User] {
        assert!(fleet.anchors().unwrap().role_verifier(other).unwrap().check(&certified.chain[0], at(NOW_MS)).is_err());
    }
    let as_server = ServerVerifier::new(Anchor::Root(fleet.root().clone()));
    assert!(as_server.check(&certified.chain[0], &certified.chain[1..], at(NOW_MS)).is_err());
}

#[test]
fn user_certificate_lasts_one_year_and_is_valid_only_for_the_user_role() {
    let fleet = mk_fleet();
    let issued = fleet.issue(&LeafParams::user("admin"), NOW_MS).unwrap();
    let leaf = &issued.certified.chain[0];
    let peer = fleet.anchors().unwrap().role_verifier(Role::User).unwrap().check(leaf, at(NOW_MS)).unwrap();
    assert_eq!(peer.spiffe.role(), Role::User);
    assert_eq!(peer.not_after_ms - 1_800_000_000_000, 365 * 24 * 3600 * 1000);
    assert!(fleet.anchors().unwrap().role_verifier(Role::Node).unwrap().check(leaf, at(NOW_MS)).is_err());
}

#[test]
fn csr_may_contain_the_identity_of_its_requester() {
    let fleet = mk_fleet();
    let mut params = mk_plain();
    params.distinguished_name.push(DnType::CommonName, NODE);
    params.subject_alt_names = vec![uri(&format!("spiffe://{FLEET}/node/{NODE}"))];
    let request = mk_request(&params).unwrap();
    fleet.certify(&request, &LeafParams::node(NODE), NOW_MS).unwrap();
}

#[test]
fn csr_is_rejected_if_it_names_an_identity_other_than_its_requester() {
    let fleet = mk_fleet();
    let refused =
        |params: &CertificateParams| match fleet.certify(&mk_request(params).unwrap(), &LeafParams::node(NODE), NOW_MS)
        {
            Err(PkiError::Request(error)) => error,
            other => panic!("{other:?}"),
        };
    let mut subject = mk_plain();
    subject.distinguished_name.push(DnType::CommonName, "node-8");
    assert_eq!(refused(&subject), RequestError::OtherSubject { id: NODE.to_owned() });
    for other in ["node/node-8", "server/node-7", "user/node-7"] {
        let mut params = mk_plain();
        params.subject_alt_names = vec![uri(&format!("spiffe://{FLEET}/{other}"))];
        let identity = format!("spiffe://{FLEET}/node/{NODE}");
        assert_eq!(refused(&params), RequestError::OtherIdentity { identity });
    }
}

#[test]
fn invalid_certificate_parameters_are_rejected() {
    let fleet = mk_fleet();
    let mut terms = LeafParams::node(NODE);
    terms.names = vec!["api.example".to_owned()];
    assert!(matches!(fleet.issue(&terms, NOW_MS), Err(PkiError::NamesForRole { role: Role::Node })));
    let terms = LeafParams::server("1", vec!["not a name".to_owned()]);
    assert!(matches!(fleet.issue(&terms, NOW_MS), Err(PkiError::Name { .. })));
    assert!(matches!(fleet.issue(&LeafParams::node("Not/an id"), NOW_MS), Err(PkiError::Identity(_))));
    let mut terms = LeafParams::node(NODE);
    terms.lifetime_ms = 999;
    assert!(matches!(fleet.issue(&terms, NOW_MS), Err(PkiError::Lifetime)));
    assert!(matches!(FleetPki::generate("Not a fleet", NOW_MS), Err(PkiError::Identity(_))));
    assert!(matches!(FleetPki::generate(FLEET, u64::MAX), Err(PkiError::Time { .. })));
}

#[test]
fn common_name_is_omitted_from_a_certificate_if_the_node_id_is_too_long_for_it() {
    let fleet = mk_fleet();
    let id = "n".repeat(65);
    let certified = fleet.issue(&LeafParams::node(&id), NOW_MS).unwrap().certified;
    let peer =
        fleet.anchors().unwrap().role_verifier(Role::Node).unwrap().check(&certified.chain[0], at(NOW_MS)).unwrap();
    assert_eq!(peer.spiffe.id(), id);
    let parsed = certificate::parse(&certified.chain[0]).unwrap();
    assert_eq!(parsed.subject().iter().count(), 0);
}

#[test]
fn certificates_stay_within_ca_validity_period() {
    let fleet = mk_fleet();
    let (from_ms, until_ms) = fleet.ca(Role::Node).dates_ms();
    let last = fleet.issue(&LeafParams::node(NODE), until_ms - 60_000).unwrap().certified;
    assert_eq!(last.not_after_ms, until_ms);
    let first = fleet.issue(&LeafParams::node(NODE), from_ms).unwrap().certified;
    assert_eq!(first.not_before_ms, from_ms);
    for now_ms in [until_ms, from_ms - 1] {
        let refused = fleet.issue(&LeafParams::node(NODE), now_ms);
        assert!(matches!(refused, Err(PkiError::CaDates { role: Role::Node })));
    }
}

#[test]
fn cas_last_ten_years_and_constrain_path_length() {
    let fleet = mk_fleet();
    for (der, below) in [
        (fleet.root(), 1),
        (fleet.ca(Role::Server).certificate(), 0),
        (fleet.ca(Role::Node).certificate(), 0),
        (fleet.ca(Role::User).certificate(), 0),
    ] {
        let parsed = certificate::parse(der).unwrap();
        let constraints = parsed.basic_constraints().unwrap().unwrap();
        assert!(constraints.critical && constraints.value.ca);
        assert_eq!(constraints.value.path_len_constraint, Some(below));
        let (from_ms, until_ms) = certificate::dates_ms(&parsed);
        assert_eq!(until_ms - from_ms - BACKDATE_MS, CA_LIFETIME_MS);
        assert!(parsed.key_usage().unwrap().unwrap().value.key_cert_sign());
    }
}

#[test]
fn certificates_have_unique_random_serial_numbers() {
    let fleet = mk_fleet();
    let request = mk_request(&mk_plain()).unwrap();
    let mut serials = std::collections::BTreeSet::new();
    for _ in 0..20 {
        let certified = fleet.certify(&request, &LeafParams::node(NODE), NOW_MS).unwrap();
        let parsed = certificate::parse(&certified.chain[0]).unwrap();
        assert_eq!(parsed.raw_serial().len(), 16);
        serials.insert(parsed.raw_serial().to_vec());
    }
    assert_eq!(serials.len(), 20);
}

fn parts_of(fleet: &FleetPki) -> FleetParts {
    let copy = |role| {
        let ca = fleet.ca(role);
        CertificateAuthority::from_parts(ca.certificate().clone(), &ca.key()).unwrap()
    };
    FleetParts {
        root: fleet.root().clone(),
        server: copy(Role::Server),
        node: copy(Role::Node),
        user: copy(Role::User),
    }
}

#[test]
fn certificate_issued_for_one_fleet_is_rejected_by_another_fleet_with_the_same_cas() {
    let fleet = mk_fleet();
    let restored = FleetPki::from_parts("restored", parts_of(&fleet)).unwrap();
    assert_eq!(restored.anchors().unwrap().pin(), fleet.anchors().unwrap().pin());
    let leaf = &restored.issue(&LeafParams::node(NODE), NOW_MS).unwrap().certified.chain[0];
    assert_eq!(Peer::of_certificate(leaf).unwrap().spiffe.fleet(), "restored");
    restored.anchors().unwrap().role_verifier(Role::Node).unwrap().check(leaf, at(NOW_MS)).unwrap();
    let old = fleet.anchors().unwrap().role_verifier(Role::Node).unwrap().check(leaf, at(NOW_MS));
    assert!(matches!(old, Err(VerifyError::WrongFleet { .. })));
}

#[test]
fn loading_a_ca_fails_if_it_does_not_match_its_key_or_its_role_or_the_root_ca() {
    let (fleet, other) = (mk_fleet(), mk_fleet());
    let mismatch = |parts| match FleetPki::from_parts(FLEET, parts) {
        Err(PkiError::Mismatch { what }) => what,
        other => panic!("{other:?}"),
    };
    let foreign_root = FleetParts { root: other.root().clone(), ..parts_of(&fleet) };
    assert_eq!(mismatch(foreign_root), "an intermediate was not signed by the root");
    let mut swapped = parts_of(&fleet);
    std::mem::swap(&mut swapped.server, &mut swapped.node);
    assert_eq!(mismatch(swapped), "an intermediate has the wrong key usage for its role");
    let of = |certificate: &CertificateDer<'static>, key| CertificateAuthority::from_parts(certificate.clone(), &key);
    let node = fleet.ca(Role::Node);
    let wrong_key = of(node.certificate(), other.ca(Role::Node).key());
    assert!(matches!(wrong_key, Err(PkiError::Mismatch { what: "a key does not belong to its certificate" })));
    let no_key = of(node.certificate(), SecretBytes::from(vec![1, 2, 3]));
    assert!(matches!(no_key, Err(PkiError::Mismatch { .. })));
    let leaf = fleet.issue(&LeafParams::node(NODE), NOW_MS).unwrap();
    let no_ca = of(&leaf.certified.chain[0], leaf.key.clone());
    assert!(matches!(no_ca, Err(PkiError::Mismatch { what: "a certificate is not a CA certificate" })));
}

#[test]
fn debug_output_does_not_contain_private_keys() {
    let new = FleetPki::generate(FLEET, NOW_MS).unwrap();
    CertificateAuthority::from_parts(new.pki.root().clone(), &new.root_key).unwrap();
    let issued = new.pki.issue(&LeafParams::user("o"), NOW_MS).unwrap();
    let output = format!("{new:?} {issued:?}");
    for key in [&new.root_key, &new.pki.ca(Role::Node).key(), &issued.key] {
        let list = format!("{:?}", key.expose());
        assert!(!output.contains(&list[1..list.len() - 1]) && !output.contains(&hex::encode(key.expose())));
    }
    assert_eq!(Pin::of_certificate(new.pki.root()).unwrap(), new.pki.anchors().unwrap().pin());
}

#[test]
fn restored_fleet_rejects_client_certificates_issued_by_the_original_fleet() {
    const RESTORED: &str = "0d7c3b1a-0000-4000-8000-000000000002";
    const LATER_MS: u64 = NOW_MS + 400 * 24 * 3600 * 1000;
    let generated = FleetPki::generate(FLEET, NOW_MS).unwrap();
    let root = CertificateAuthority::from_parts(generated.pki.root().clone(), &generated.root_key).unwrap();
    let restored = FleetPki::with_existing_root(&root, RESTORED, LATER_MS).unwrap();
    let anchors = restored.anchors().unwrap();
    assert_eq!(anchors.pin(), generated.pki.anchors().unwrap().pin());
    let server = restored.issue(&LeafParams::server("1", Vec::new()), LATER_MS).unwrap().certified.chain;
    let verifier = ServerVerifier::new(Anchor::Pin(anchors.pin()));
    assert_eq!(verifier.check(&server[0], &server[1..], at(LATER_MS)).unwrap().spiffe.fleet(), RESTORED);
    for role in [Role::Node, Role::User] {
        let old = LeafParams { role, id: "a".into(), names: Vec::new(), votes: false, lifetime_ms: 3_600_000 };
        let old = generated.pki.issue(&old, LATER_MS).unwrap().certified.chain;
        assert!(anchors.role_verifier(role).unwrap().check(&old[0], at(LATER_MS)).is_err(), "{role}");
    }
    // Intermediates do not outlive the root, which is reissued if it is due for renewal.
    let (_, root_until_ms) = root.dates_ms();
    assert_eq!(restored.ca(Role::Node).dates_ms().1, root_until_ms);
    let late = FleetPki::with_existing_root(&root, RESTORED, root_until_ms + 1000).unwrap();
    assert_eq!(late.anchors().unwrap().pin(), anchors.pin());
    assert!(!late.needs_renewal(root_until_ms + 1000));
}

#[test]
fn ca_certificates_are_renewed_with_the_same_keys_if_they_expire_soon_or_have_wrong_dates() {
    const YEAR_MS: u64 = 365 * 24 * 3600 * 1000;
    // CAs generated with a clock in 1970, with a clock 20 years ahead, and nearly 10 years ago.
    for created_ms in [3_600_000, NOW_MS + 20 * YEAR_MS, NOW_MS - 9 * YEAR_MS - YEAR_MS / 2] {
        let NewFleet { pki: old, root_key } = FleetPki::generate(FLEET, created_ms).unwrap();
        assert!(old.needs_renewal(NOW_MS) && !old.needs_renewal(created_ms));
        let new = old.renewed(&root_key, NOW_MS).unwrap();
        assert!(!new.needs_renewal(NOW_MS) && new.needs_renewal(NOW_MS + 9 * YEAR_MS + 1000));
        let (known, output) = (old.anchors().unwrap(), new.anchors().unwrap());
        assert_eq!(known.pin(), output.pin());

        // A client that trusts the old root accepts a server certificate from the renewed CAs.
        let chain = new.issue(&LeafParams::server("1", Vec::new()), NOW_MS).unwrap().certified.chain;
        for anchor in [Anchor::Pin(known.pin()), Anchor::Root(known.root().clone())] {
            ServerVerifier::new(anchor).check(&chain[0], &chain[1..], at(NOW_MS)).unwrap();
        }
        // Old and renewed CA certificates each verify leaf certificates issued by the other.
        let node = |pki: &FleetPki, ms| pki.issue(&LeafParams::node(NODE), ms).unwrap().certified.chain[0].clone();
        known.role_verifier(Role::Node).unwrap().check(&node(&new, NOW_MS), at(NOW_MS)).unwrap();
        output.role_verifier(Role::Node).unwrap().check(&node(&old, created_ms), at(created_ms)).unwrap();
    }
}

#[test]
fn clients_that_pin_the_old_root_ca_still_trust_the_servers_after_ca_rotation() {
    let NewFleet { pki: old, root_key } = FleetPki::generate(FLEET, NOW_MS).unwrap();
    let Successor { fleet, mut crossing } = old.successor(&root_key, NOW_MS).unwrap();
    crossing.push(old.root().clone());
    let new = fleet.pki.with_cross_signed(crossing);
    let (old_pin, new_pin) = (old.anchors().unwrap().pin(), new.anchors().unwrap().pin());
    assert_ne!(old_pin, new_pin);
    let chain = new.issue(&LeafParams::voter("2", Vec::new()), NOW_MS).unwrap().certified.chain;
    let (leaf, rest) = chain.split_first().unwrap();
    for pin in [old_pin, new_pin] {
        let verifier = ServerVerifier::new(Anchor::Pin(pin)).expecting_fleet(FLEET);
        assert_eq!(verifier.check(leaf, rest, at(NOW_MS)).unwrap().spiffe.id(), "2");
    }
    assert_eq!(successor(old_pin, rest).as_ref(), Some(new.root()));
    assert_eq!(successor(new_pin, rest), None);

    // Old certificates are accepted only while the old CAs are still among the anchors.
    let node = old.issue(&LeafParams::node("n"), NOW_MS).unwrap().certified.chain;
    let both = new.anchors().unwrap().with_former(old.anchors().unwrap());
    both.role_verifier(Role::Node).unwrap().check(&node[0], at(NOW_MS)).unwrap();
    assert!(new.anchors().unwrap().role_verifier(Role::Node).unwrap().check(&node[0], at(NOW_MS)).is_err());
    let server = old.issue(&LeafParams::voter("3", Vec::new()), NOW_MS).unwrap().certified.chain;
    both.server_verifier().check(&server[0], &server[1..], at(NOW_MS)).unwrap();
    assert!(new.anchors().unwrap().server_verifier().check(&server[0], &server[1..], at(NOW_MS)).is_err());
}

/// An attacker, such as a removed learner or anyone with an intermediate CA's key, can create a new
/// root CA and present it together with the fleet's old root CA.
#[test]
fn successor_root_is_accepted_only_if_the_old_root_signed_it() {
    let NewFleet { pki: old, root_key: _ } = FleetPki::generate(FLEET, NOW_MS).unwrap();
    let pin = old.anchors().unwrap().pin();
    let attacker = FleetPki::generate(FLEET, NOW_MS).unwrap();
    let forged = attacker.pki.successor(&attacker.root_key, NOW_MS).unwrap();
    let output = [old.issuer_chain(Role::Server), forged.crossing, vec![forged.fleet.pki.root().clone()]].concat();
    assert_eq!(successor(pin, &output), None);
    // The server intermediate is signed by the old root, but that does not make its key a successor
    // root.
    let own = old.ca(Role::Server);
    let selfmade = CertificateAuthority::from_parts(own.certificate().clone(), &own.key()).unwrap();
    let selfmade = mk_root(selfmade.copy_key().unwrap(), NOW_MS).unwrap();
    let output = [old.issuer_chain(Role::Server), vec![selfmade.certificate().clone()]].concat();
    assert_eq!(successor(pin, &output), None);
}
