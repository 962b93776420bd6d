use rcgen::ExtendedKeyUsagePurpose;
use rustls_pki_types::CertificateDer;

use crate::spiffe::{Role, SpiffeError};
use crate::testing::{FLEET, Fleet, NOW_S, at, mk_fleet, mk_intermediate, mk_leaf, mk_leaf_params, now, uri};
use crate::verify::{RoleVerifier, VerifyError};

fn listener(fleet: &Fleet, role: Role) -> RoleVerifier {
    RoleVerifier::new(role, FLEET, vec![fleet.issuer(role).der().clone()]).unwrap()
}

#[test]
fn listener_accepts_only_certificates_with_the_role_that_it_serves() {
    let fleet = mk_fleet();
    for listening in Role::ALL {
        for calling in Role::ALL {
            let leaf = fleet.leaf(calling, "x");
            let result = listener(&fleet, listening).check(&leaf.der, now());
            if listening == calling {
                assert_eq!(result.unwrap().spiffe.role(), calling);
            } else {
                assert!(matches!(result, Err(VerifyError::Chain { .. })), "{calling} at {listening}");
            }
        }
    }
}

#[test]
fn certificate_with_the_wrong_role_is_rejected_even_if_its_issuer_is_trusted() {
    let fleet = mk_fleet();
    let leaf = mk_leaf(&mk_leaf_params(Role::User, "o"), &fleet.node);
    let error = listener(&fleet, Role::Node).check(&leaf.der, now()).unwrap_err();
    assert_eq!(error, VerifyError::WrongRole { expected: Role::Node, seen: Role::User });
}

#[test]
fn leaf_signed_directly_by_root_is_rejected() {
    let fleet = mk_fleet();
    let leaf = mk_leaf(&mk_leaf_params(Role::Node, "n"), &fleet.root);
    let error = listener(&fleet, Role::Node).check(&leaf.der, now()).unwrap_err();
    assert!(matches!(error, VerifyError::Chain { .. }), "{error}");
}

#[test]
fn certificate_from_another_fleets_intermediate_with_the_same_name_is_rejected() {
    let (fleet, other) = (mk_fleet(), mk_fleet());
    let error = listener(&fleet, Role::Node).check(&other.leaf(Role::Node, "n").der, now()).unwrap_err();
    assert!(matches!(error, VerifyError::Chain { .. }), "{error}");
}

#[test]
fn intermediate_is_rejected_as_client_certificate() {
    let fleet = mk_fleet();
    assert!(listener(&fleet, Role::Node).check(fleet.node.der(), now()).is_err());
}

#[test]
fn wrong_fleet_id_is_rejected() {
    let fleet = mk_fleet();
    let mut params = mk_leaf_params(Role::Node, "n");
    params.subject_alt_names = vec![uri("spiffe://other/node/n")];
    let leaf = mk_leaf(&params, &fleet.node);
    let error = listener(&fleet, Role::Node).check(&leaf.der, now()).unwrap_err();
    assert_eq!(error, VerifyError::WrongFleet { expected: FLEET.to_owned(), seen: "other".to_owned() });
}

#[test]
fn certificate_without_the_client_auth_key_usage_is_rejected() {
    let fleet = mk_fleet();
    for usages in [vec![], vec![ExtendedKeyUsagePurpose::ServerAuth], vec![ExtendedKeyUsagePurpose::Any]] {
        let mut params = mk_leaf_params(Role::Node, "n");
        params.extended_key_usages = usages;
        let leaf = mk_leaf(&params, &fleet.node);
        let error = listener(&fleet, Role::Node).check(&leaf.der, now()).unwrap_err();
        assert_eq!(error, VerifyError::WrongUsage { expected: "client authentication" });
    }
}

#[test]
fn certificate_with_two_spiffe_ids_is_rejected() {
    let fleet = mk_fleet();
    let mut params = mk_leaf_params(Role::Node, "n");
    params.subject_alt_names.push(uri(&format!("spiffe://{FLEET}/node/m")));
    let leaf = mk_leaf(&params, &fleet.node);
    let error = listener(&fleet, Role::Node).check(&leaf.der, now()).unwrap_err();
    assert_eq!(error, VerifyError::Identity(SpiffeError::UriCount { count: 2 }));
}

#[test]
fn leaf_expiry_is_checked_but_intermediate_expiry_is_not() {
    let fleet = mk_fleet();
    let day = 24 * 3600;
    let leaf = fleet.leaf(Role::Node, "n");
    let error = listener(&fleet, Role::Node).check(&leaf.der, at(day + 1)).unwrap_err();
    assert_eq!(error, VerifyError::Expired { now_s: NOW_S + day + 1, not_after_s: NOW_S + day });

    let short = mk_intermediate(&fleet.root, Role::Node, 1);
    let leaf = mk_leaf(&mk_leaf_params(Role::Node, "n"), &short);
    let verifier = RoleVerifier::new(Role::Node, FLEET, vec![short.der().clone()]).unwrap();
    // By then, the intermediate would have been reissued with the same key.
    verifier.check(&leaf.der, at(3601)).unwrap();
    assert!(verifier.check(&leaf.der, at(day + 1)).is_err());
}

#[test]
fn unexpired_certificates_from_either_of_two_trusted_intermediates_are_accepted() {
    let fleet = mk_fleet();
    let next = mk_intermediate(&fleet.root, Role::Node, 1000);
    let both = vec![fleet.node.der().clone(), next.der().clone()];
    let verifier = RoleVerifier::new(Role::Node, FLEET, both).unwrap();
    verifier.check(&fleet.leaf(Role::Node, "n").der, now()).unwrap();
    verifier.check(&mk_leaf(&mk_leaf_params(Role::Node, "n"), &next).der, now()).unwrap();
    let mut params = mk_leaf_params(Role::Node, "n");
    params.not_after = params.not_before + time::Duration::minutes(1);
    for issuer in [&fleet.node, &next] {
        let error = verifier.check(&mk_leaf(&params, issuer).der, now()).unwrap_err();
        assert!(matches!(error, VerifyError::Expired { .. }), "{error}");
    }
}

#[test]
fn creating_a_verifier_fails_unless_its_trust_anchor_is_a_valid_ca_certificate() {
    let fleet = mk_fleet();
    let make = |anchors| RoleVerifier::new(Role::Node, FLEET, anchors).unwrap_err();
    assert_eq!(make(vec![]), VerifyError::NoAnchor);
    assert_eq!(make(vec![fleet.leaf(Role::Node, "n").der]), VerifyError::AnchorNotCa);
    assert_eq!(make(vec![CertificateDer::from(vec![1])]), VerifyError::Unreadable(crate::NotACertificate));
}

#[test]
fn certificate_with_a_corrupt_signature_is_rejected_even_if_the_original_was_accepted() {
    let fleet = mk_fleet();
    let (listener, leaf) = (listener(&fleet, Role::Node), fleet.leaf(Role::Node, "n").der);
    listener.check(&leaf, now()).unwrap();
    // The signature is the last field of a certificate.
    let mut corrupt = leaf.to_vec();
    *corrupt.last_mut().unwrap() ^= 1;
    let error = listener.check(&CertificateDer::from(corrupt), now()).unwrap_err();
    assert!(matches!(error, VerifyError::Chain { .. }), "{error}");
}
