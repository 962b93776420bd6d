mod against_server;

use super::data_dir_check;
use super::*;

#[test]
fn url_scheme_and_port_are_optional() {
    for (text, expected) in [
        ("https://192.0.2.1:9443", "https://192.0.2.1:9443/"),
        ("boot.prod", "https://boot.prod:9443/"),
        ("[2001:db8::1]", "https://[2001:db8::1]:9443/"),
    ] {
        assert_eq!(parse_url(text).unwrap().to_string(), expected);
    }
    for text in ["", "http://a", "https://a/b", "u@a", "a b"] {
        assert_eq!(parse_url(text).unwrap_err().exit, Exit::Usage, "{text}");
    }
}

#[test]
fn server_awaiting_approval_shows_the_approve_command_only_if_its_fingerprint_matches() {
    let seen = Pending { server: 4, fingerprint: "sha256:aa".into() };
    assert!(pending_message(&seen, "sha256:aa").contains("muster server approve 4 --fingerprint sha256:aa"));
    assert!(pending_message(&seen, "sha256:bb").contains("do not approve it"));
}

#[test]
fn server_cannot_join_if_its_peer_port_is_zero() {
    let mut config = Config::default();
    check_ports(&config).unwrap();
    assert_eq!(config.server.peer_address().rsplit_once(':').unwrap().1, "9446");
    config.server.ports.peers = 0;
    assert!(check_ports(&config).is_err());
}

#[tokio::test]
async fn interrupted_join_resumes_with_same_keys() {
    let temp_dir = tempfile::tempdir().unwrap();
    let mut config = Config::default();
    config.server.data_dir = temp_dir.path().join("data");
    drop(DataDirectory::open(&config.server.data_dir).unwrap());
    let (first, private) = load_or_create_identity(&config).unwrap();
    data_dir_check::prepare_data_dir(&config, Pin::from_spki(b"a fleet"), true).await.unwrap();
    assert!(!data_dir_check::has_server(&config).unwrap(), "an applicant is not a server yet");
    let (again, same) = load_or_create_identity(&config).unwrap();
    assert_eq!((first.fingerprint(), private.own.sealing.public()), (again.fingerprint(), same.own.sealing.public()));
    std::fs::remove_file(config.server.data_dir.join("identity.json")).unwrap();
    std::fs::write(config.server.data_dir.join("CURRENT"), "x").unwrap();
    assert!(!data_dir_check::has_server(&config).unwrap(), "a lost identity needs manual recovery");
    let refused = data_dir_check::prepare_data_dir(&config, Pin::from_spki(b"a fleet"), true).await.unwrap_err();
    assert_eq!(refused.downcast::<Failure>().unwrap().exit, Exit::Conflict);
}
