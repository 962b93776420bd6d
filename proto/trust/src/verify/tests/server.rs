use rcgen::{BasicConstraints, ExtendedKeyUsagePurpose, IsCa, KeyPair};
use rustls_pki_types::{CertificateDer, UnixTime};
use std::time::Duration;

use crate::pin::Pin;
use crate::spiffe::{Role, SpiffeError};
use crate::testing::{
    CertificateAuthority, FLEET, Fleet, NOW_S, at, mk_fleet, mk_intermediate, mk_leaf, mk_leaf_params, mk_params,
    mk_root, now, uri,
};
use crate::verify::{Anchor, ServerVerifier, VerifyError};

fn pin_of(ca: &CertificateAuthority) -> Pin {
    Pin::of_certificate(ca.der()).unwrap()
}

fn pinned(fleet: &Fleet) -> ServerVerifier {
    ServerVerifier::new(Anchor::Pin(pin_of(&fleet.root)))
}

/// Returns 2 verifiers for `fleet`: one anchored on the pin and one on the root certificate.
fn verifiers(fleet: &Fleet) -> [ServerVerifier; 2] {
    [pinned(fleet), ServerVerifier::new(Anchor::Root(fleet.root.der().clone()))]
}

fn is_chain_error(result: Result<crate::Peer, VerifyError>) -> bool {
    matches!(result, Err(VerifyError::Chain { .. }))
}

#[test]
fn server_is_accepted_if_its_certificate_chains_to_the_pinned_root_ca() {
    let fleet = mk_fleet();
    let leaf = fleet.leaf(Role::Server, "1");
    for verifier in verifiers(&fleet) {
        let verifier = verifier.expecting_fleet(FLEET).expecting_server("1");
        let peer = verifier.check(&leaf.der, &fleet.rest(), now()).unwrap();
        assert_eq!(peer.spiffe.to_string(), format!("spiffe://{FLEET}/server/1"));
        assert_eq!(peer.spki_fingerprint, Pin::of_certificate(&leaf.der).unwrap());
        assert_eq!(peer.not_after_ms, (NOW_S + 24 * 3600) * 1000);
        assert_eq!(peer.not_before_ms, (NOW_S - 3600) * 1000);
    }
}

/// A removed server's certificate may remain valid for hours.
#[test]
fn removed_server_is_rejected_while_other_servers_are_accepted() {
    let fleet = mk_fleet();
    for verifier in verifiers(&fleet) {
        let verifier = verifier.refusing(["2".to_owned()]);
        verifier.check(&fleet.leaf(Role::Server, "1").der, &fleet.rest(), now()).unwrap();
        let refused = verifier.check(&fleet.leaf(Role::Server, "2").der, &fleet.rest(), now());
        assert_eq!(refused, Err(VerifyError::Removed { server: "2".to_owned() }));
    }
}

#[test]
fn chain_is_accepted_with_its_ca_certificates_in_any_order() {
    let fleet = mk_fleet();
    let mut rest = fleet.rest();
    rest.reverse();
    pinned(&fleet).check(&fleet.leaf(Role::Server, "1").der, &rest, now()).unwrap();
}

#[test]
fn forged_chain_with_real_root_appended_is_rejected() {
    let (fleet, attacker) = (mk_fleet(), mk_fleet());
    let forged = attacker.leaf(Role::Server, "1");
    let rest = [attacker.server.der().clone(), attacker.root.der().clone(), fleet.root.der().clone()];
    for verifier in verifiers(&fleet) {
        assert!(is_chain_error(verifier.check(&forged.der, &rest, now())));
    }
    // Adding the real intermediate does not help, because it did not sign the leaf.
    let rest = [fleet.server.der().clone(), fleet.root.der().clone()];
    for verifier in verifiers(&fleet) {
        assert!(is_chain_error(verifier.check(&forged.der, &rest, now())));
    }
}

#[test]
fn root_with_same_name_and_different_key_is_rejected() {
    let fleet = mk_fleet();
    let fake_root = mk_root("fleet root");
    let fake = mk_intermediate(&fake_root, Role::Server, 1000);
    let leaf = mk_leaf(&mk_leaf_params(Role::Server, "1"), &fake);
    let rest = [fake.der().clone(), fake_root.der().clone()];
    let error = pinned(&fleet).check(&leaf.der, &rest, now()).unwrap_err();
    let (expected, seen) = (pin_of(&fleet.root), pin_of(&fake_root));
    let issuer = crate::x509::parse(fake.der()).unwrap().subject().to_string();
    let text = error.to_string();
    assert!(!issuer.is_empty() && text.contains(&issuer), "{text}");
    assert_eq!(error, VerifyError::PinMismatch { expected, seen: vec![seen], issuer });
    assert!(text.contains(&expected.to_string()) && text.contains(&seen.to_string()), "{text}");
}

#[test]
fn chain_without_root_reports_pin_mismatch() {
    let fleet = mk_fleet();
    let leaf = fleet.leaf(Role::Server, "1");
    let error = pinned(&fleet).check(&leaf.der, &[fleet.server.der().clone()], now()).unwrap_err();
    let issuer = crate::x509::parse(fleet.server.der()).unwrap().subject().to_string();
    assert_eq!(error, VerifyError::PinMismatch { expected: pin_of(&fleet.root), seen: vec![], issuer });
    assert!(error.to_string().contains("no self-signed certificate"));
}

#[test]
fn root_reissued_with_same_key_is_accepted() {
    let fleet = mk_fleet();
    let mut params = mk_params("fleet root", 100_000);
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(1));
    let key = KeyPair::try_from(fleet.root.key().serialize_der()).unwrap();
    let reissued = CertificateAuthority::self_signed(params, key).unwrap();
    // Long after the original root has expired.
    let (at, hours) = (at(2_000 * 3600), 3_000);
    let server = mk_intermediate(&reissued, Role::Server, hours);
    let mut params = mk_leaf_params(Role::Server, "1");
    params.not_after = mk_params("", hours).not_after;
    let leaf = mk_leaf(&params, &server);
    for verifier in verifiers(&fleet) {
        verifier.check(&leaf.der, &[server.der().clone(), reissued.der().clone()], at).unwrap();
        let old = verifier.check(&leaf.der, &[server.der().clone(), fleet.root.der().clone()], at).unwrap_err();
        assert!(matches!(old, VerifyError::Expired { .. }), "{old}");
    }
}

#[test]
fn server_is_rejected_if_the_client_pins_an_intermediate_instead_of_the_root() {
    let fleet = mk_fleet();
    let expected = pin_of(&fleet.server);
    for anchor in [Anchor::Pin(expected), Anchor::Root(fleet.server.der().clone())] {
        let checked = ServerVerifier::new(anchor).check(&fleet.leaf(Role::Server, "1").der, &fleet.rest(), now());
        assert_eq!(checked.unwrap_err(), VerifyError::PinOfNonRoot { expected });
    }
}

#[test]
fn pinned_root_must_be_self_signed() {
    let fleet = mk_fleet();
    let mut params = mk_params("fleet root", 100_000);
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(1));
    let prolonged = params.signed_by(fleet.root.key(), &mk_root("fleet root")).unwrap();
    let rest = [fleet.server.der().clone(), prolonged.der().clone()];
    for verifier in verifiers(&fleet) {
        let error = verifier.check(&fleet.leaf(Role::Server, "1").der, &rest, now()).unwrap_err();
        assert_eq!(error, VerifyError::PinOfNonRoot { expected: pin_of(&fleet.root) });
    }
}

#[test]
fn chain_with_two_roots_that_have_the_pinned_key_is_rejected_as_ambiguous() {
    let fleet = mk_fleet();
    let mut params = mk_params("fleet root", 2000);
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    let second = params.self_signed(fleet.root.key()).unwrap();
    let mut rest = fleet.rest();
    rest.push(second.der().clone());
    let error = pinned(&fleet).check(&fleet.leaf(Role::Server, "1").der, &rest, now()).unwrap_err();
    assert_eq!(error, VerifyError::PinAmbiguous { count: 2 });
}

#[test]
fn pinned_non_ca_certificate_is_rejected() {
    let fleet = mk_fleet();
    let not_ca = mk_params("fleet root", 1000).self_signed(fleet.root.key()).unwrap();
    let rest = [fleet.server.der().clone(), not_ca.der().clone()];
    let error = pinned(&fleet).check(&fleet.leaf(Role::Server, "1").der, &rest, now()).unwrap_err();
    assert_eq!(error, VerifyError::AnchorNotCa);
}

#[test]
fn self_signed_leaf_with_pinned_key_is_rejected() {
    let fleet = mk_fleet();
    let leaf = mk_leaf_params(Role::Server, "1").self_signed(fleet.root.key()).unwrap();
    assert!(pinned(&fleet).check(leaf.der(), &[], now()).is_err());
    assert!(pinned(&fleet).check(leaf.der(), &[leaf.der().clone()], now()).is_err());
}

#[test]
fn leaf_signed_directly_by_root_is_rejected() {
    let fleet = mk_fleet();
    let leaf = mk_leaf(&mk_leaf_params(Role::Server, "1"), &fleet.root);
    for verifier in verifiers(&fleet) {
        let error = verifier.check(&leaf.der, &fleet.rest(), now()).unwrap_err();
        assert_eq!(error, VerifyError::Depth { intermediates: 0 });
    }
}

#[test]
fn other_roles_cannot_impersonate_server() {
    let fleet = mk_fleet();
    for role in [Role::Node, Role::User] {
        let rest = [fleet.issuer(role).der().clone(), fleet.root.der().clone()];
        for verifier in verifiers(&fleet) {
            // An unmodified certificate of that role.
            let error = verifier.check(&fleet.leaf(role, "n").der, &rest, now()).unwrap_err();
            assert_eq!(error, VerifyError::WrongUsage { expected: "server authentication" });
            // A server's identity and usages, wrongly signed by that role's intermediate.
            let leaf = mk_leaf(&mk_leaf_params(Role::Server, "1"), fleet.issuer(role));
            let error = verifier.check(&leaf.der, &rest, now()).unwrap_err();
            assert_eq!(error, VerifyError::WrongUsage { expected: "server authentication" });
        }
    }
    // A node's identity with server usage, signed by the server intermediate.
    let mut params = mk_leaf_params(Role::Node, "n");
    params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
    let leaf = mk_leaf(&params, &fleet.server);
    let error = pinned(&fleet).check(&leaf.der, &fleet.rest(), now()).unwrap_err();
    assert_eq!(error, VerifyError::WrongRole { expected: Role::Server, seen: Role::Node });
}

#[test]
fn leaf_cannot_act_as_ca() {
    let fleet = mk_fleet();
    let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
    let middle_params = mk_leaf_params(Role::Server, "1");
    let middle = middle_params.signed_by(&key, &fleet.server).unwrap();
    let issuer = rcgen::Issuer::from_params(&middle_params, &key);
    let leaf = mk_leaf_params(Role::Server, "2")
        .signed_by(&KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap(), &issuer)
        .unwrap();
    let mut rest = fleet.rest();
    rest.push(middle.der().clone());
    assert!(is_chain_error(pinned(&fleet).check(leaf.der(), &rest, now())));
}

#[test]
fn certificate_without_the_server_auth_key_usage_is_rejected() {
    let fleet = mk_fleet();
    for usages in [vec![], vec![ExtendedKeyUsagePurpose::ClientAuth], vec![ExtendedKeyUsagePurpose::Any]] {
        let mut params = mk_leaf_params(Role::Server, "1");
        params.extended_key_usages = usages;
        let leaf = mk_leaf(&params, &fleet.server);
        let error = pinned(&fleet).check(&leaf.der, &fleet.rest(), now()).unwrap_err();
        assert_eq!(error, VerifyError::WrongUsage { expected: "server authentication" });
    }
}

#[test]
fn expired_or_not_yet_valid_leaf_is_rejected() {
    let fleet = mk_fleet();
    let leaf = fleet.leaf(Role::Server, "1");
    let day = 24 * 3600;
    pinned(&fleet).check(&leaf.der, &fleet.rest(), at(day)).unwrap();
    let error = pinned(&fleet).check(&leaf.der, &fleet.rest(), at(day + 1)).unwrap_err();
    assert_eq!(error, VerifyError::Expired { now_s: NOW_S + day + 1, not_after_s: NOW_S + day });
    let mut params = mk_leaf_params(Role::Server, "1");
    params.not_before += time::Duration::hours(2);
    let leaf = mk_leaf(&params, &fleet.server);
    let error = pinned(&fleet).check(&leaf.der, &fleet.rest(), now()).unwrap_err();
    assert_eq!(error, VerifyError::NotYetValid { now_s: NOW_S, not_before_s: NOW_S + 3600 });
}

#[test]
fn verifier_that_ignores_validity_dates_still_rejects_other_fleets() {
    let (fleet, other_fleet) = (mk_fleet(), mk_fleet());
    let (leaf, other) = (fleet.leaf(Role::Server, "1"), other_fleet.leaf(Role::Server, "1"));
    let verifier = pinned(&fleet).at_any_time();
    for years in [-10_i64, 10] {
        let when = NOW_S.checked_add_signed(years * 365 * 24 * 3600).unwrap();
        let when = UnixTime::since_unix_epoch(Duration::from_secs(when));
        assert_eq!(verifier.check(&leaf.der, &fleet.rest(), when).unwrap().spiffe.id(), "1");
        assert!(verifier.check(&other.der, &other_fleet.rest(), when).is_err());
        let error = pinned(&fleet).check(&leaf.der, &fleet.rest(), when).unwrap_err();
        assert!(error.day_of_clock().is_some_and(|day| day.len() == "2016-12-19".len()), "{error}");
    }
}

#[test]
fn verification_error_mentions_the_local_clock_only_if_the_certificate_chain_is_trusted() {
    let (fleet, other_fleet) = (mk_fleet(), mk_fleet());
    let mut params = mk_leaf_params(Role::Server, "1");
    params.not_before += time::Duration::hours(2);
    let error_for = |issuer| pinned(&fleet).check(&mk_leaf(&params, issuer).der, &fleet.rest(), now()).unwrap_err();
    let (own, others) = (error_for(&fleet.server), error_for(&other_fleet.server));
    assert!(own.to_string().contains("this machine's clock says") && own.to_string().contains("2027"), "{own}");
    assert!(is_chain_error(Err(others.clone())), "{others}");
}

#[test]
fn expired_intermediate_or_root_is_rejected() {
    let root = mk_root("fleet root");
    let short = mk_intermediate(&root, Role::Server, 1);
    let leaf = mk_leaf(&mk_leaf_params(Role::Server, "1"), &short);
    let rest = [short.der().clone(), root.der().clone()];
    let verifier = ServerVerifier::new(Anchor::Pin(pin_of(&root)));
    verifier.check(&leaf.der, &rest, now()).unwrap();
    let error = verifier.check(&leaf.der, &rest, at(3601)).unwrap_err();
    assert_eq!(error, VerifyError::Expired { now_s: NOW_S + 3601, not_after_s: NOW_S + 3600 });

    let fleet = mk_fleet();
    let mut params = mk_leaf_params(Role::Server, "1");
    params.not_after += time::Duration::days(365);
    let leaf = mk_leaf(&params, &fleet.server);
    for verifier in verifiers(&fleet) {
        let error = verifier.check(&leaf.der, &fleet.rest(), at(1001 * 3600)).unwrap_err();
        assert!(matches!(error, VerifyError::Expired { .. }), "{error}");
    }
}

#[test]
fn server_certificate_is_rejected_unless_it_has_exactly_one_spiffe_id() {
    let fleet = mk_fleet();
    let mut params = mk_leaf_params(Role::Server, "1");
    params.subject_alt_names.push(uri("spiffe://other/server/1"));
    let leaf = mk_leaf(&params, &fleet.server);
    let error = pinned(&fleet).check(&leaf.der, &fleet.rest(), now()).unwrap_err();
    assert_eq!(error, VerifyError::Identity(SpiffeError::UriCount { count: 2 }));
    params.subject_alt_names.clear();
    let leaf = mk_leaf(&params, &fleet.server);
    let error = pinned(&fleet).check(&leaf.der, &fleet.rest(), now()).unwrap_err();
    assert_eq!(error, VerifyError::Identity(SpiffeError::UriCount { count: 0 }));
}

#[test]
fn unexpected_fleet_or_server_id_is_rejected() {
    let fleet = mk_fleet();
    let leaf = fleet.leaf(Role::Server, "1");
    let error = pinned(&fleet).expecting_fleet("restored").check(&leaf.der, &fleet.rest(), now()).unwrap_err();
    assert_eq!(error, VerifyError::WrongFleet { expected: "restored".to_owned(), seen: FLEET.to_owned() });
    let error = pinned(&fleet).expecting_server("2").check(&leaf.der, &fleet.rest(), now()).unwrap_err();
    assert_eq!(error, VerifyError::WrongServer { expected: "2".to_owned(), seen: "1".to_owned() });
}

#[test]
fn oversized_or_malformed_chain_is_rejected() {
    let fleet = mk_fleet();
    let leaf = fleet.leaf(Role::Server, "1");
    let many = vec![fleet.server.der().clone(); 8];
    let error = pinned(&fleet).check(&leaf.der, &many, now()).unwrap_err();
    assert_eq!(error, VerifyError::ChainTooLong { count: 9, max: 8 });
    let junk = [CertificateDer::from(vec![0x30, 0])];
    let error = pinned(&fleet).check(&leaf.der, &junk, now()).unwrap_err();
    assert_eq!(error, VerifyError::Unreadable(crate::NotACertificate));
    assert!(pinned(&fleet).check(&junk[0], &fleet.rest(), now()).is_err());
}
