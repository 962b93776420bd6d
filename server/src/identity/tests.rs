use std::os::unix::fs::PermissionsExt as _;

use super::*;

fn mk_seal_key(byte: u8) -> SealKey {
    SealKey::from_bytes(&[byte; 32]).unwrap()
}

fn mk_membership() -> Membership {
    Membership {
        server: 2,
        fleet: "f".into(),
        root: Bytes(vec![1]),
        intermediates: BTreeMap::from([("server".into(), Bytes(vec![2]))]),
        chain: vec![Bytes(vec![3]), Bytes(vec![2]), Bytes(vec![1])],
        servers: BTreeMap::from([(1, KnownServer { address: "192.0.2.1:9446".into(), enrolment_urls: Vec::new() })]),
    }
}

#[test]
fn stored_identity_can_be_decrypted_only_with_the_original_seal_key() {
    let temp_dir = tempfile::tempdir().unwrap();
    assert!(Identity::read(temp_dir.path()).unwrap().is_none());
    let (mut identity, private) =
        Identity::create(temp_dir.path(), mk_seal_key(1), MembershipStatus::Applicant).unwrap();
    identity.store_membership_status(MembershipStatus::Member(mk_membership())).unwrap();
    let again = Identity::read(temp_dir.path()).unwrap().unwrap();
    assert_eq!((again.membership(), again.fingerprint()), (Some(&mk_membership()), private.identity.fingerprint()));
    let opened = again.open(mk_seal_key(1)).unwrap();
    assert_eq!(opened.identity.pkcs8(), private.identity.pkcs8());
    assert_eq!(opened.own.sealing.public(), private.own.sealing.public());
    assert!(matches!(again.open(mk_seal_key(2)), Err(IdentityError::Seal(UnwrapError::WrongKey))));
}

#[test]
fn identity_file_is_private_and_has_no_plaintext_keys() {
    let temp_dir = tempfile::tempdir().unwrap();
    let (_, private) = Identity::create(temp_dir.path(), mk_seal_key(1), MembershipStatus::Founder).unwrap();
    let path = temp_dir.path().join(FILE);
    assert_eq!(fs::metadata(&path).unwrap().permissions().mode() & 0o777, 0o600);
    let text = fs::read_to_string(path).unwrap();
    // The scalar of a P-256 key in PKCS#8 begins after 36 bytes.
    for secret in [&private.identity.pkcs8()[36..68], private.own.sealing.to_bytes().as_slice()] {
        let stored: IdentityFile = serde_json::from_str(&text).unwrap();
        for stored_bytes in [stored.identity_key.0, stored.sealing_key.0, text.clone().into_bytes()] {
            assert!(!stored_bytes.windows(secret.len()).any(|window| window == secret));
        }
    }
    assert!(!format!("{private:?}").contains(&hex::encode(&private.identity.pkcs8()[36..68])));
}

#[test]
fn encrypted_key_copied_from_the_identity_file_of_another_server_is_rejected() {
    let (temp_dir, other) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let (mut identity, _) = Identity::create(temp_dir.path(), mk_seal_key(1), MembershipStatus::Applicant).unwrap();
    let (other_identity, _) = Identity::create(other.path(), mk_seal_key(1), MembershipStatus::Applicant).unwrap();
    identity.stored.sealing_key = other_identity.stored.sealing_key;
    assert!(matches!(identity.open(mk_seal_key(1)), Err(IdentityError::Seal(UnwrapError::Altered))));
}

#[test]
fn keys_can_be_rewrapped_with_new_seal_key() {
    let temp_dir = tempfile::tempdir().unwrap();
    let (mut identity, private) =
        Identity::create(temp_dir.path(), mk_seal_key(1), MembershipStatus::Applicant).unwrap();
    let own = OwnKeys { seal: mk_seal_key(2), before: None, sealing: private.own.sealing };
    identity.rewrap_keys(&private.identity, &own).unwrap();
    let again = Identity::read(temp_dir.path()).unwrap().unwrap();
    assert!(again.open(mk_seal_key(1)).is_err());
    assert_eq!(again.open(mk_seal_key(2)).unwrap().identity.pkcs8(), private.identity.pkcs8());
}

#[test]
fn damaged_identity_file_is_rejected() {
    let temp_dir = tempfile::tempdir().unwrap();
    for text in ["", "{}", "not json", r#"{"format":9}"#] {
        fs::write(temp_dir.path().join(FILE), text).unwrap();
        let error = Identity::read(temp_dir.path()).unwrap_err().to_string();
        assert!(error.contains("identity.json is damaged") && error.contains("muster server remove"), "{error}");
    }
}

#[test]
fn identity_format_1_matches_golden_json() {
    let stored = IdentityFile {
        format: 1,
        approval_status: MembershipStatus::Member(mk_membership()),
        fingerprint: Digest([7; 32]),
        identity_key: Bytes(vec![1, 2]),
        sealing_key: Bytes(vec![3, 4]),
    };
    let golden = concat!(
        r#"{"format":1,"approval_status":{"member":{"server":2,"fleet":"f","root":"AQ==","intermediates":{"server":"Ag=="},"#,
        r#""chain":["Aw==","Ag==","AQ=="],"servers":{"1":{"address":"192.0.2.1:9446","enrolment_urls":[]}}}},"#,
        r#""fingerprint":"0707070707070707070707070707070707070707070707070707070707070707","#,
        r#""identity_key":"AQI=","sealing_key":"AwQ="}"#
    );
    assert_eq!(serde_json::to_string(&stored).unwrap(), golden);
    assert_eq!(serde_json::to_string(&MembershipStatus::Applicant).unwrap(), r#""applicant""#);
    assert_eq!(serde_json::to_string(&MembershipStatus::Founder).unwrap(), r#""founder""#);
    serde_json::from_str::<IdentityFile>(golden).unwrap();
}
