//! Tests that sign-in codes are single-use, expire and are rate-limited.

use std::time::Duration;

use muster_secrets::pki::{FleetPki, LeafParams, certificates_to_pem, key_to_pem};

use super::*;
use crate::clock::now_ms;

const LOCALHOST: IpAddr = IpAddr::V4(std::net::Ipv4Addr::LOCALHOST);

/// Returns a `SignIn` whose certificate was issued at `created_ms`, and a user.
fn mk_sign_in(created_ms: u64) -> (SignIn, Peer) {
    let pki = FleetPki::generate("web", created_ms).unwrap().pki;
    let identity = pki.issue(&LeafParams::server("1", vec!["muster.prod".into()]), created_ms).unwrap();
    let directory = tempfile::tempdir().unwrap();
    let (certificate, key) = (directory.path().join("crt"), directory.path().join("key"));
    std::fs::write(&certificate, certificates_to_pem(&identity.certified.chain[..1])).unwrap();
    std::fs::write(&key, key_to_pem(&identity.key).as_bytes()).unwrap();
    let user = pki.issue(&LeafParams::user("ann"), created_ms).unwrap();
    let certificate = WebCertificate::read("dashboard", (certificate, key)).unwrap();
    let user = Peer::of_certificate(&user.certified.chain[0]).unwrap();
    (SignIn::new("muster.prod:9448", Arc::new(certificate)), user)
}

fn code(link: &str) -> &str {
    link.strip_prefix("https://muster.prod:9448/sign-in?code=").unwrap()
}

#[tokio::test(start_paused = true)]
async fn sign_in_code_is_single_use_and_expires() {
    let (sign_in, ann) = mk_sign_in(now_ms());
    let (first, second) = (sign_in.link(&ann).unwrap(), sign_in.link(&ann).unwrap());
    assert_eq!(sign_in.redeem(code(&first), LOCALHOST), Ok(ann));
    assert_eq!(sign_in.redeem(code(&first), LOCALHOST), Err(Refused::Unknown));
    tokio::time::advance(CODE_TTL).await;
    assert_eq!(sign_in.redeem(code(&second), LOCALHOST), Err(Refused::Unknown));
}

#[tokio::test(start_paused = true)]
async fn failed_attempts_are_rate_limited_per_network() {
    let (sign_in, ann) = mk_sign_in(now_ms());
    let (links, elsewhere) = ([(); 2].map(|()| sign_in.link(&ann).unwrap()), IpAddr::from([192, 0, 2, 1]));
    for _ in 0..MAX_FAILED_ATTEMPTS {
        assert_eq!(sign_in.redeem("guess", LOCALHOST), Err(Refused::Unknown));
    }
    assert_eq!(sign_in.redeem(code(&links[0]), LOCALHOST), Err(Refused::TooMany));
    assert!(sign_in.redeem(code(&links[0]), elsewhere).is_ok());
    tokio::time::advance(FAILED_ATTEMPT_WINDOW).await;
    assert!(sign_in.redeem(code(&links[1]), LOCALHOST).is_ok());
}

#[test]
fn no_sign_in_link_is_issued_when_the_dashboard_certificate_has_expired() {
    let (sign_in, ann) = mk_sign_in(now_ms() - 400 * 24 * 3600 * 1000);
    let refused = sign_in.link(&ann).unwrap_err().to_string();
    assert!(refused.contains("has expired: renew it"), "{refused}");
}

#[tokio::test(start_paused = true)]
async fn expiring_map_evicts_the_entry_closest_to_expiry_when_it_is_full() {
    let (mut map, later) =
        (ExpiringMap::new(2, |_: &u64| "ann"), |seconds| Instant::now() + Duration::from_secs(seconds));
    let secrets = [20, 10, 30].map(|seconds| map.insert(later(seconds), seconds).unwrap());
    let found = secrets.each_ref().map(|secret| map.find(secret, Instant::now()).copied());
    assert_eq!(found, [Some(20), None, Some(30)], "the entry that expires first was evicted");
    assert!(!format!("{map:?}").contains(&secrets[0]));
    tokio::time::advance(Duration::from_secs(20)).await;
    assert_eq!(map.find(&secrets[0], Instant::now()), None, "it has run out");
    assert_eq!(map.take(&secrets[2], Instant::now()), Some(30));
    assert_eq!(map.take(&secrets[2], Instant::now()), None);
}

#[tokio::test(start_paused = true)]
async fn user_who_fills_an_expiring_map_evicts_only_its_own_entries() {
    let (mut map, until) = (ExpiringMap::new(4, String::as_str), Instant::now() + CODE_TTL);
    let secret = map.insert(until, "ann".to_owned()).unwrap();
    for _ in 0..10 {
        map.insert(until + CODE_TTL, "bob".to_owned()).unwrap();
    }
    assert!(map.find(&secret, Instant::now()).is_some());
    assert_eq!(map.all().count(), 4);
}
