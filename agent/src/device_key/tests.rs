//! Device key tests that need no TPM. The `diskless` scenarios cover TPMs.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::os::unix::net::UnixListener;

use super::*;

const SUBJECT: Subject<'static> = Subject::Renewal { certificate: b"c", csr: b"r", sealing_key: b"s" };

#[test]
fn tpm_key_template_is_stable_across_releases() {
    let known = [
        "8002 00000055 00000131 40000001", // CreatePrimary in the storage hierarchy,
        "00000009 40000009 0000 00 0000",  // with the empty password,
        "0004 0000 0000",                  // of a key without a password:
        "002c 0023 000b 00040472 0000 0010 0018 000b 0003 0010",
        "0014 6d75737465722f6465766963652d6b65792f7631 0000",
        "0000 00000000",
    ];
    assert_eq!(
        hex::encode(tpm::frame(&tpm::create_primary().unwrap(), true).unwrap()),
        known.concat().replace(' ', "")
    );
}

#[tokio::test]
async fn key_stored_in_uefi_is_created_only_when_allowed_and_is_never_overwritten() {
    let dir = tempfile::tempdir().unwrap();
    let (locations, file) =
        (DeviceKeyLocations { tpm: None, variables: Some(dir.path().into()) }, dir.path().join(firmware::VARIABLE));
    assert_eq!(DeviceKey::start(&locations).sign(SUBJECT, false).await, SignResult::NoKey);
    assert!(!file.exists());
    let first = DeviceKey::start(&locations).sign(SUBJECT, true).await.proof().unwrap();
    fs::set_permissions(&file, fs::Permissions::from_mode(0o644)).unwrap();
    for may_make in [false, true] {
        let again = DeviceKey::start(&locations).sign(SUBJECT, may_make).await.proof().unwrap();
        assert!(again.public_key == first.public_key && again.in_firmware);
    }
    assert_eq!(fs::metadata(&file).unwrap().permissions().mode() & 0o777, 0o600);
    fs::write(&file, "damaged").unwrap();
    assert_eq!(DeviceKey::start(&locations).sign(SUBJECT, true).await, SignResult::NoKey);
    assert_eq!(fs::read(&file).unwrap(), b"damaged");
}

#[tokio::test(start_paused = true)]
async fn signing_times_out_on_a_hung_tpm_instead_of_falling_back_to_a_key_in_uefi() {
    let dir = tempfile::tempdir().unwrap();
    let _silent = UnixListener::bind(dir.path().join("tpm")).unwrap();
    let key =
        DeviceKey::start(&DeviceKeyLocations { tpm: Some(dir.path().join("tpm")), variables: Some(dir.path().into()) });
    for _ in 0..2 * REQUEST_QUEUE_CAPACITY {
        assert_eq!(key.sign(SUBJECT, true).await, SignResult::Late);
    }
    assert!(!dir.path().join(firmware::VARIABLE).exists());
}

#[tokio::test]
async fn regular_file_given_as_the_tpm_path_is_not_written_to() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let key = DeviceKey::start(&DeviceKeyLocations { tpm: Some(file.path().into()), variables: None });
    assert_eq!(key.sign(SUBJECT, false).await, SignResult::NoKey);
    assert!(fs::read(file.path()).unwrap().is_empty());
}
