//! Tests of token verification and access rules. The scenarios test sign-ins with real providers.

use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD};
use jsonwebtoken::{Algorithm, EncodingKey, Header};
use muster_state::{
    Digest,
    record::{AccessRule, IssuerSpec, UserRole, UserScope},
};
use rcgen::KeyPair;
use serde_json::{Value, json};

use super::{
    exchange::user_name,
    rules,
    token::{self, Expected, Rejection},
};

const NOW: u64 = 1_800_000_000;

fn jwk(key: &KeyPair) -> Value {
    let (x, y) = key.public_key_raw()[1..].split_at(32);
    json!({ "kty": "EC", "crv": "P-256", "x": URL_SAFE_NO_PAD.encode(x), "y": URL_SAFE_NO_PAD.encode(y) })
}

fn sign(key: &KeyPair, header: &Header, changes: &Value) -> String {
    let mut claims =
        json!({ "iss": "https://id", "aud": "us", "sub": "ann", "iat": NOW, "exp": NOW + 300, "nonce": "n" });
    json_patch::merge(&mut claims, changes);
    jsonwebtoken::encode(header, &claims, &EncodingKey::from_ec_der(&key.serialize_der())).unwrap()
}

fn accept(token: &str, keys: &[Value]) -> Result<u64, Rejection> {
    let expected = Expected { issuer: "https://id", audience: "us", nonce: Some("n"), now_ms: NOW * 1000 };
    token::verify(token, keys)?.check(&expected).map(|end_ms| end_ms / 1000 - NOW)
}

#[test]
fn token_is_accepted_only_with_the_expected_claims_and_for_at_most_an_hour() {
    let (key, audience) =
        (KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap(), || Err(Rejection::WrongAudience("us".into())));
    for (changes, outcome) in [
        (json!({}), Ok(360)),
        (json!({ "exp": NOW * 2 }), Ok(3660)),
        (json!({ "aud": ["us", "them"], "azp": "us" }), Ok(360)),
        (json!({ "aud": ["us", "them"] }), audience()),
        (json!({ "aud": "them", "azp": "us" }), audience()),
        (json!({ "aud": null }), audience()),
        (json!({ "iss": "https://id/" }), Err(Rejection::WrongIssuer)),
        (json!({ "exp": NOW - 60 }), Err(Rejection::TokenExpired)),
        (json!({ "iat": NOW - 3660 }), Err(Rejection::TokenExpired)),
        (json!({ "iat": NOW + 61 }), Err(Rejection::TokenNotYetValid)),
        (json!({ "nbf": NOW + 61 }), Err(Rejection::TokenNotYetValid)),
        (json!({ "nonce": null }), Err(Rejection::WrongNonce)),
        (json!({ "exp": null }), Err(Rejection::MalformedToken)),
        (json!({ "sub": "a\nb" }), Err(Rejection::MalformedToken)),
    ] {
        assert_eq!(accept(&sign(&key, &Header::new(Algorithm::ES256), &changes), &[jwk(&key)]), outcome, "{changes}");
    }
}

#[test]
fn only_an_asymmetric_key_of_the_issuer_verifies_a_token() {
    let [own, other] = [(); 2].map(|()| KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap());
    let keys = [json!({ "kty": "future" }), json!(7), jwk(&own)];
    let mut header = Header::new(Algorithm::ES256);
    header.jwk = serde_json::from_value(jwk(&other)).unwrap();
    assert_eq!(accept(&sign(&other, &header, &json!({})), &keys), Err(Rejection::BadSignature));
    let [first, second] = [(); 2].map(|()| sign(&own, &header, &json!({})));
    let digest = |token: &str| token::verify(token, &keys).unwrap().digest;
    assert!(first != second && digest(&first) == digest(&second), "another signature makes no new token");
    for name in ["none", "HS256"] {
        let header = URL_SAFE_NO_PAD.encode(json!({ "alg": name }).to_string());
        assert_eq!(accept(&format!("{header}.e30."), &keys), Err(Rejection::WrongAlgorithm));
    }
    assert_eq!(accept("text", &keys), Err(Rejection::MalformedToken));
}

fn scope(clusters: &[&str]) -> UserScope {
    UserScope::Clusters(clusters.iter().map(|id| (*id).into()).collect())
}

fn rule(claims: Value, role: UserRole, scope: UserScope) -> AccessRule {
    AccessRule { claims: serde_json::from_value(claims).unwrap(), role, scope }
}

#[test]
fn rules_never_combine_the_role_of_one_with_the_clusters_of_a_weaker_one() {
    let rules = vec![
        rule(json!({ "groups": "a" }), UserRole::Admin, scope(&["a"])),
        rule(json!({ "groups": "b" }), UserRole::Admin, scope(&["b"])),
        rule(json!({ "groups": "staff" }), UserRole::Viewer, UserScope::Fleet),
    ];
    let spec = IssuerSpec { client_id: Some("us".into()), rules, ..IssuerSpec::default() };
    let access =
        |groups: Value| rules::access(&spec, &json!({ "groups": groups }), |_| true).map(|it| (it.role, it.scope));
    let after_deletion =
        rules::access(&spec, &json!({ "groups": ["a", "staff"] }), |_| false).map(|it| (it.role, it.scope));
    assert_eq!(after_deletion, Some((UserRole::Viewer, UserScope::Fleet)));
    assert_eq!(access(json!(["staff", "b", "a"])), Some((UserRole::Admin, scope(&["a", "b"]))));
    assert_eq!(access(json!("staff")), Some((UserRole::Viewer, UserScope::Fleet)));
    assert_eq!([json!(["A", "ab"]), json!([]), Value::Null].map(access), [None, None, None]);
    assert!(rules::validate(&spec, &rule(json!({ "email": "a@b" }), UserRole::Viewer, scope(&[]))).is_err());
    assert!(rules::validate(&spec, &rule(json!({}), UserRole::Viewer, scope(&[]))).is_err());
}

fn spec_for_people(claims: &[Value]) -> IssuerSpec {
    let rules = claims.iter().map(|claims| rule(claims.clone(), UserRole::Viewer, UserScope::Fleet)).collect();
    IssuerSpec { client_id: Some("us".into()), rules, ..IssuerSpec::default() }
}

#[test]
fn rule_matches_a_nested_claim_unless_the_token_has_a_claim_of_that_name() {
    let matches = |name: &str, claims: Value| {
        rules::access(&spec_for_people(&[json!({ name: "ops" })]), &claims, |_| true).is_some()
    };
    assert!(matches("realm_access.roles", json!({ "realm_access": { "roles": ["dev", "ops"] } })));
    assert!(matches("resource_access.a.b.roles", json!({ "resource_access": { "a.b": { "roles": ["ops"] } } })));
    assert!(matches("https://example.org/groups", json!({ "https://example.org/groups": ["ops"] })));
    assert!(!matches("a.b", json!({ "a.b": "dev", "a": { "b": "ops" } })));
    assert!(!matches("realm_access.roles", json!({ "realm_access": "ops", "roles": "ops" })));
    let spec = spec_for_people(&[json!({ "profile.email": "a@b" })]);
    assert!(rules::validate(&spec, &spec.rules[0]).unwrap_err().contains("profile.email can change"));
}

#[test]
fn refusal_lists_the_values_that_the_token_has_for_the_rules_claims_and_no_others() {
    let spec = spec_for_people(&[json!({ "groups": "wanted" }), json!({ "roles": "wanted" })]);
    let describe = |claims: Value| rules::describe_claims(&spec, &claims);
    assert_eq!(
        describe(json!({ "groups": ["/platform", "a\nb"], "nonce": "private" })),
        r#"your token has groups "/platform", "a\nb"; your token has no roles"#
    );
    assert!(describe(json!({ "_claim_names": { "groups": "src1" } })).starts_with("the issuer has omitted groups"));
    let long = describe(json!({ "groups": vec!["g".repeat(5000); 200] }));
    assert!(long.len() < 1000 && long.contains("and 192 more"), "{long}");
}

#[test]
fn pipeline_needs_an_immutable_repository_id_a_protected_ref_and_on_github_an_event() {
    let token = json!({ "sub": "repo:a/b", "repository": "a/b", "repository_id": 7, "ref_protected": true, "event_name": "push" });
    for (claims, is_valid, matches) in [
        (json!({ "repository_id": "7", "ref_protected": "true", "event_name": "push" }), true, true),
        (json!({ "repository_id": "8", "ref_protected": "true", "event_name": "push" }), true, false),
        (json!({ "repository_id": "7", "ref_protected": "true" }), false, true),
        (json!({ "project_id": "7", "ref_protected": "true" }), true, false),
        (json!({ "sub": "repo:a/b" }), true, false),
        (json!({ "repository_id": "7", "event_name": "push" }), false, true),
        (json!({ "repository": "a/b", "ref_protected": "true" }), false, false),
    ] {
        let spec = IssuerSpec { rules: vec![rule(claims, UserRole::Admin, UserScope::Fleet)], ..IssuerSpec::default() };
        let found = (rules::validate(&spec, &spec.rules[0]).is_ok(), rules::access(&spec, &token, |_| true).is_some());
        assert_eq!(found, (is_valid, matches), "{spec:?}");
    }
}

#[test]
fn user_name_is_valid_for_any_claims_and_differs_by_subject() {
    for label in ["Ann.Miller@example.org", "--", "", "安", &"x-".repeat(200)] {
        let [one, other] = ["#", "$"].map(|sub| user_name(&json!({ "email": label, "sub": sub }), &Digest([0; 32])));
        assert_eq!(muster_model::names::check_user_name(&one), Ok(()));
        assert_ne!(one, other);
    }
}
