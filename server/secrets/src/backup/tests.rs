use std::io::{Cursor, Read as _};
use std::os::unix::fs::PermissionsExt as _;
use std::process::Command;

use muster_bytes::Digest;
use sha2::{Digest as _, Sha256};

use super::archive::tar_entries;
use super::manifest::{Manifest, SIGNED_MANIFEST};
use super::stream::CHUNK_BYTES;
use super::testing::{archive_input, backup_bytes, mk_head, mk_snapshot, root_pin};
use super::*;
use crate::seal::KeySourceError;

type Files = Vec<(String, Vec<u8>)>;

fn backup(key: &BackupKey, chunks: usize) -> Vec<u8> {
    backup_bytes(key.recipient().unwrap(), archive_input(&mk_snapshot(chunks)), &[])
}

fn open(bytes: &[u8], key: &BackupKey) -> Result<BackupFile, BackupError> {
    BackupFile::open(Cursor::new(bytes.to_vec()), key, ExpectedSigner::Pin(root_pin()))
}

fn encrypt(key: &BackupKey, plain: &[u8]) -> Vec<u8> {
    Encryptor::new(key).unwrap().push(plain, true).unwrap()
}

fn passphrase(text: &str) -> BackupKey {
    BackupKey::from_passphrase(text.to_owned().into()).unwrap()
}

fn snapshot_input(cluster: &str, stored: &[u8]) -> SnapshotInput {
    let sha256 = Digest(Sha256::digest(stored).into());
    SnapshotInput { cluster: cluster.into(), bytes: stored.len() as u64, sha256, key: vec![9; 32].into() }
}

fn backup_with_snapshots(key: &BackupKey, stored: &[&[u8]]) -> Vec<u8> {
    let snapshots = stored.iter().enumerate().map(|(n, bytes)| snapshot_input(&format!("c{n}"), bytes)).collect();
    backup_bytes(key.recipient().unwrap(), ArchiveInput { snapshots, ..archive_input(&mk_snapshot(1)) }, stored)
}

fn unpack(bytes: &[u8], key: &BackupKey) -> Files {
    let mut archive = tar::Archive::new(key.decrypt(age::Decryptor::new(bytes).unwrap()).unwrap());
    let read = |mut entry: tar::Entry<'_, _>| {
        let mut content = Vec::new();
        entry.read_to_end(&mut content).unwrap();
        (entry.path().unwrap().display().to_string(), content)
    };
    archive.entries().unwrap().map(Result::unwrap).map(read).collect()
}

fn pack(files: &Files) -> Vec<u8> {
    let files: Vec<_> = files.iter().map(|(path, content)| (path.as_str(), content.as_slice())).collect();
    [tar_entries(&files, 0).unwrap().as_slice(), &[0; 1024]].concat()
}

#[test]
fn backup_round_trips() {
    let key = BackupKey::generate();
    for chunks in 1..4 {
        let file = open(&backup(&key, chunks), &key).unwrap();
        assert_eq!((file.head(), file.signer()), (&mk_head(), root_pin()));
        let contents = file.contents().unwrap();
        assert_eq!(contents.state, mk_snapshot(chunks));
        let keys: Vec<_> = contents.keys.iter().map(|key| (key.epoch(), key.expose())).collect();
        assert_eq!(keys, [(1, &[7; 32][..])]);
    }
}

#[test]
fn opening_a_backup_with_a_wrong_key_or_a_wrong_type_of_key_gives_different_errors() {
    let bytes = backup(&BackupKey::generate(), 1);
    assert!(matches!(open(&bytes, &BackupKey::generate()), Err(BackupError::WrongKey)));
    assert!(matches!(open(&bytes, &passphrase("correct horse battery")), Err(BackupError::OtherKind)));
}

#[test]
#[ignore = "e2e: slow"]
fn reencrypted_backup_opens_only_with_the_new_passphrase() {
    let (key, correct, mut bytes) = (BackupKey::generate(), passphrase("correct horse battery"), Vec::new());
    reencrypt(Cursor::new(backup(&key, 2)), &key, &mut bytes, &correct).unwrap();
    assert_eq!(open(&bytes, &correct).unwrap().contents().unwrap().state, mk_snapshot(2));
    assert!(matches!(open(&bytes, &passphrase("incorrect horse battery")), Err(BackupError::WrongKey)));
    assert!(matches!(open(&bytes, &key), Err(BackupError::OtherKind)));
}

/// The attacker knows the recipient and the pin, and signs with their own key.
#[test]
fn backup_signed_by_another_key_is_rejected() {
    let (key, state) = (BackupKey::generate(), mk_snapshot(1));
    let root_key = rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap().serialize_der().into();
    let forged = backup_bytes(key.recipient().unwrap(), ArchiveInput { root_key, ..archive_input(&state) }, &[]);
    BackupFile::open(Cursor::new(forged.clone()), &key, ExpectedSigner::Any).expect("it is well-formed");
    assert!(matches!(open(&forged, &key), Err(BackupError::UnknownSigner { .. })));

    let mut files = unpack(&forged, &key);
    files[2] = unpack(&backup(&key, 1), &key).remove(2);
    assert!(matches!(open(&encrypt(&key, &pack(&files)), &key), Err(BackupError::Forged)), "with the real public key");
}

/// The attacker also has the plaintext of a real backup, and reuses its signature.
#[test]
fn modified_archive_is_rejected() {
    let key = BackupKey::generate();
    let files = unpack(&backup_with_snapshots(&key, &[b"snapshot"]), &key);
    let open_changed = |change: &dyn Fn(&mut Files)| {
        let mut files = files.clone();
        change(&mut files);
        open(&encrypt(&key, &pack(&files)), &key)
    };
    open_changed(&|_| ()).expect("repacking alone changes nothing");
    for (at, (path, content)) in files.iter().enumerate() {
        let error = open_changed(&|files| files[at].1.insert(content.len() / 2, b'A')).unwrap_err();
        assert!(matches!(error, BackupError::Forged), "longer {path}: {error}");
        let error = open_changed(&|files| drop(files.remove(at))).unwrap_err();
        assert!(matches!(error, BackupError::Forged | BackupError::NotABackup), "without {path}: {error}");
    }
    for at in (3..files.len()).filter(|at| !files[*at].1.is_empty()) {
        assert!(matches!(open_changed(&|files| files[at].1[0] ^= 1), Err(BackupError::Forged)), "{}", files[at].0);
    }
    let extra = (".bashrc".to_owned(), b"x".to_vec());
    assert!(matches!(open_changed(&|files| files.push(extra.clone())), Err(BackupError::Forged)));
    let concatenated = [pack(&files), pack(&vec![extra])].concat();
    assert!(matches!(open(&encrypt(&key, &concatenated), &key), Err(BackupError::Forged)));
}

#[test]
fn truncation_at_any_offset_is_reported() {
    let key = BackupKey::generate();
    let bytes = backup(&key, 2);
    let header = bytes.windows(4).position(|window| window == b"\n---").unwrap() + 49 + 16;
    let first_chunk = header + CHUNK_BYTES + 16;
    for at in (1..header).step_by(7).chain((header..bytes.len()).step_by(19_997)).chain([bytes.len() - 1]) {
        let error = open(&bytes[..at], &key).unwrap_err().to_string();
        assert!(error.contains("truncated"), "at {at}: {error}");
    }
    assert!(matches!(open(&bytes[..first_chunk], &key), Err(BackupError::Truncated)));
}

#[test]
fn corruption_at_any_offset_is_rejected() {
    let key = BackupKey::generate();
    let bytes = backup(&key, 2);
    for at in (0..400).step_by(23).chain((400..bytes.len()).step_by(19_997)).chain([bytes.len() - 1]) {
        let mut damaged = bytes.clone();
        damaged[at] ^= 0x10;
        match open(&damaged, &key).unwrap_err() {
            BackupError::Damaged => {}
            BackupError::NotABackup if at < 22 => {}
            BackupError::WrongKey if at < 120 => {}
            error => panic!("byte {at}: {error}"),
        }
    }
    assert!(matches!(open(&[bytes.as_slice(), &[0]].concat(), &key), Err(BackupError::Damaged)));
}

#[test]
fn files_that_are_not_backups_or_have_a_newer_format_are_rejected() {
    let key = BackupKey::generate();
    for foreign in [Vec::new(), b"PK\x03\x04".to_vec(), encrypt(&key, b"text"), encrypt(&key, &[b'x'; 2048])] {
        assert!(matches!(open(&foreign, &key), Err(BackupError::NotABackup)));
    }
    let endless_header = [b"age-encryption.org/v1\n-> ".as_slice(), &[b'a'; 100_000]].concat();
    assert!(matches!(open(&endless_header, &key), Err(BackupError::Damaged)));
    let manifest = Manifest { format: 2, head: mk_head(), files: Vec::new() };
    let signed = manifest.sign(archive_input(&[]).root_key.expose()).unwrap();
    let newer = pack(&SIGNED_MANIFEST.map(str::to_owned).into_iter().zip(signed).collect());
    assert!(matches!(open(&encrypt(&key, &newer), &key), Err(BackupError::Format { found: 2 })));
}

#[test]
fn malformed_data_keys_are_rejected() {
    let malformed = contents::parse_data_keys(b"1 07\n").unwrap_err();
    assert!(malformed.to_string().contains("data keys are malformed"));
}

#[test]
fn backup_file_and_debug_output_contain_no_plaintext() {
    let key = BackupKey::generate();
    let bytes = backup(&key, 1);
    let archive = Archive::new(key.recipient().unwrap(), archive_input(&mk_snapshot(1))).unwrap();
    let text = format!("{} {archive:?} {key:?} {:?}", String::from_utf8_lossy(&bytes), open(&bytes, &key).unwrap());
    for word in ["clusters", "epochs", "0707070707", "7, 7, 7", "AGE-SECRET-KEY"] {
        assert!(!text.contains(word), "{word}");
    }
}

#[test]
fn etcd_snapshots_can_be_read_from_a_backup_in_any_order() {
    let (key, large) = (BackupKey::generate(), (0..=250).cycle().take(2 * CHUNK_BYTES + 1).collect::<Vec<u8>>());
    let stored: [&[u8]; 3] = [b"first", &large, &[3; 512]];
    let snapshots = open(&backup_with_snapshots(&key, &stored), &key).unwrap().contents().unwrap().snapshots;
    for at in [2, 0, 1, 2, 1] {
        let mut bytes = Vec::new();
        snapshots[at].read_with(|reader| reader.read_to_end(&mut bytes)).unwrap();
        assert!(bytes == stored[at], "snapshot {at}");
    }
}

#[test]
fn backup_fails_if_an_etcd_snapshot_does_not_have_its_declared_size() {
    let key = BackupKey::generate();
    for actual in [b"four".as_slice(), b"too long"] {
        let input = ArchiveInput { snapshots: vec![snapshot_input("prod", b"12345")], ..archive_input(b"{}") };
        let written = Archive::new(key.recipient().unwrap(), input).unwrap().write_to(Vec::new(), [Ok(actual)]);
        assert!(matches!(written, Err(BackupError::SnapshotSize)));
    }
}

#[test]
fn data_encrypted_in_chunks_decrypts_to_the_original_unless_it_is_truncated() {
    let key = || BackupKey::for_snapshot(&[1; 32]);
    let decrypt = |key, file: &[u8]| {
        let (mut decryptor, mut plain) = (Decryptor::new(key), Vec::new());
        for piece in file.chunks(10_000) {
            plain.extend_from_slice(&decryptor.push(piece, false)?);
            assert!(file.len() < 2 * CHUNK_BYTES || plain.len() % CHUNK_BYTES == 0);
        }
        decryptor.push(&[], true).map(|last| [plain.as_slice(), &last].concat())
    };
    for size in [0, 1, CHUNK_BYTES, 2 * CHUNK_BYTES + 1] {
        let (plain, mut encryptor) =
            ((0..=250).cycle().take(size).collect::<Vec<u8>>(), Encryptor::new(&key()).unwrap());
        let (first, second) = plain.split_at(size / 3);
        let file = [encryptor.push(first, false).unwrap(), encryptor.push(second, true).unwrap()].concat();
        assert!(decrypt(key(), &file).unwrap() == plain, "{size} bytes");
        for missing in [1, 17] {
            assert!(decrypt(key(), &file[..file.len() - missing]).unwrap_err().to_string().contains("truncated"));
        }
        assert!(matches!(decrypt(BackupKey::for_snapshot(&[2; 32]), &file), Err(BackupError::WrongKey)));
    }
}

#[test]
fn key_file_is_an_age_identity_file() {
    use age::secrecy::ExposeSecret as _;
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("key");
    let created = BackupKey::new_file(&path).unwrap();
    assert_eq!(path.metadata().unwrap().permissions().mode() & 0o777, 0o600);
    open(&backup(&created, 1), &BackupKey::from_key_file(&path).unwrap()).unwrap();
    assert!(matches!(BackupKey::new_file(&path), Err(KeySourceError::Exists { .. })));

    std::fs::write(&path, age::pq::Identity::generate().to_string().expose_secret()).unwrap();
    let post_quantum = BackupKey::from_key_file(&path).unwrap();
    open(&backup(&post_quantum, 1), &post_quantum).unwrap();
    for invalid in ["", "# comment\n", &"07".repeat(32)] {
        std::fs::write(&path, invalid).unwrap();
        assert!(matches!(BackupKey::from_key_file(&path), Err(KeySourceError::NotAnIdentity { .. })));
    }
}

#[test]
fn malformed_recipients_are_rejected() {
    let encode = |point: &[u8]| bech32::encode::<bech32::Bech32>(bech32::Hrp::parse("age").unwrap(), point).unwrap();
    assert!(encode(&[9; 32]).parse::<Recipient>().is_ok());
    for text in [String::new(), "age1".to_owned(), encode(&[9; 31])] {
        assert!(matches!(text.parse::<Recipient>(), Err(BackupError::Recipient)), "{text}");
    }
}

#[test]
#[ignore = "e2e: needs age, openssl and script"]
fn backup_can_be_extracted_and_verified_with_age_tar_and_openssl() {
    let directory = tempfile::tempdir().unwrap();
    let path = |name: &str| directory.path().join(name);
    let shell = |script: &str| {
        let output =
            Command::new("bash").args(["-euo", "pipefail", "-c", script]).current_dir(path("")).output().unwrap();
        assert!(output.status.success(), "{script}: {output:?}");
        String::from_utf8(output.stdout).unwrap()
    };
    shell("age-keygen -o key");
    let key = BackupKey::from_key_file(&path("key")).unwrap();
    let bytes = backup_with_snapshots(&key, &[&encrypt(&BackupKey::for_snapshot(&[9; 32]), b"database")]);
    std::fs::write(path("backup"), &bytes).unwrap();
    shell("age -d -i key backup | tar -x");
    assert_eq!(std::fs::read(path("state.json")).unwrap(), mk_snapshot(1));
    assert_eq!(shell("cd etcd-snapshots/c0; age -d -i identity.txt snapshot.tar.age"), "database");
    shell("openssl dgst -sha256 -verify root-ca.pub -signature manifest.sig manifest.json");
    let digest = shell("openssl pkey -pubin -in root-ca.pub -outform DER | sha256sum");
    assert_eq!(format!("sha256:{}", &digest[..64]), root_pin().to_string());

    // Changing the key does not invalidate the signature.
    let new_key = BackupKey::new_file(&path("new-key")).unwrap();
    shell("age -d -i key backup | age -e -i new-key -o rekeyed");
    open(&std::fs::read(path("rekeyed")).unwrap(), &new_key).unwrap();

    let protected = std::fs::File::create(path("protected")).unwrap();
    reencrypt(Cursor::new(bytes), &key, protected, &passphrase("correct horse battery")).unwrap();
    // age reads a passphrase only from a terminal.
    shell("echo 'correct horse battery' | script -qec 'age -d -o protected.tar protected' /dev/null");
    assert!(shell("tar -tf protected.tar").contains("state.json"));
}

#[test]
fn audit_log_is_streamed_and_must_not_change_between_its_two_readings() {
    let (key, state) = (BackupKey::generate(), mk_snapshot(1));
    let pages = |count| -> Pages { Box::new(vec!["7\n"; count].into_iter().map(|it| Ok(it.into()))) };
    let input = ArchiveInput { audit: Box::new(|| pages(3)), ..archive_input(&state) };
    let file = open(&backup_bytes(key.recipient().unwrap(), input, &[]), &key).unwrap();
    let mut read = Vec::new();
    let store = |page: &[u8]| {
        read.extend_from_slice(page);
        Ok(())
    };
    file.contents().unwrap().audit.read_audit_records(store).unwrap();
    assert_eq!(read, [7; 3]);

    let readings = std::cell::Cell::new(1);
    let input = ArchiveInput { audit: Box::new(|| pages(readings.replace(2))), ..archive_input(&state) };
    let archive = Archive::new(key.recipient().unwrap(), input).unwrap();
    let error = archive.write_to(std::io::sink(), Vec::<std::io::Result<&[u8]>>::new()).unwrap_err();
    assert!(error.to_string().contains("take another backup"), "{error}");
}
