use super::*;
use crate::backup::testing::{mk_archive, mk_head, mk_snapshot};

fn mk_passphrase(text: &str) -> BackupKey {
    BackupKey::from_passphrase(Zeroizing::new(text.to_owned())).unwrap()
}

fn mk_key(byte: u8) -> BackupKey {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("key");
    std::fs::write(&path, [byte; 32]).unwrap();
    std::fs::set_permissions(&path, std::os::unix::fs::PermissionsExt::from_mode(0o600)).unwrap();
    BackupKey::from_key_file(&path).unwrap()
}

fn mk_file(key: &BackupKey, chunks: usize) -> Vec<u8> {
    let private = SealingPrivateKey::generate().unwrap();
    let archive = mk_archive(&private.public(), chunks);
    let mut writer = Writer::new(Vec::new(), key, private).unwrap();
    assert_eq!(writer.header(archive.header()).unwrap(), mk_head());
    archive.for_each(|chunk| writer.chunk(&chunk.unwrap()).unwrap());
    let (bytes, length) = writer.finish().unwrap();
    assert_eq!(bytes.len() as u64, length);
    bytes
}

#[test]
fn backup_opens_with_key_file_or_passphrase() {
    for key in [mk_key(1), mk_passphrase("correct horse battery")] {
        let file = BackupFile::parse(mk_file(&key, 2)).unwrap();
        assert_eq!(file.head(), &mk_head());
        assert_eq!(file.open(&key).unwrap().state.to_snapshot().unwrap(), mk_snapshot(2));
    }
}

#[test]
fn wrong_key_and_wrong_key_kind_give_distinct_errors() {
    let file = BackupFile::parse(mk_file(&mk_key(1), 1)).unwrap();
    assert!(matches!(file.open(&mk_key(2)), Err(BackupError::WrongKey)));
    let other = mk_passphrase("correct horse battery");
    assert!(matches!(file.open(&other), Err(BackupError::OtherKind)));
    let file = BackupFile::parse(mk_file(&other, 1)).unwrap();
    assert!(matches!(file.open(&mk_passphrase("incorrect horse battery")), Err(BackupError::WrongKey)));
}

#[test]
fn truncation_at_any_offset_is_reported() {
    let bytes = mk_file(&mk_key(1), 2);
    for at in (1..200).chain((200..bytes.len()).step_by(997)).chain(bytes.len() - 40..bytes.len()) {
        let error = BackupFile::parse(bytes[..at].to_vec()).unwrap_err();
        assert!(matches!(error, BackupError::Truncated { bytes } if bytes == at), "cut at {at}: {error}");
    }
    assert!(matches!(BackupFile::parse(Vec::new()), Err(BackupError::NotABackup)));
}

#[test]
fn corruption_at_any_offset_is_rejected() {
    let (key, bytes) = (mk_key(1), mk_file(&mk_key(1), 2));
    for at in (0..400).chain((400..bytes.len()).step_by(613)).chain(bytes.len() - 40..bytes.len()) {
        let mut damaged = bytes.clone();
        damaged[at] ^= 0x10;
        let error = BackupFile::parse(damaged).unwrap_err();
        let damage = matches!(error, BackupError::Damaged | BackupError::Truncated { .. });
        let foreign = matches!(error, BackupError::NotABackup | BackupError::Format { .. }) && at < 12;
        assert!(damage || foreign, "byte {at}: {error}");
    }
    let mut longer = bytes;
    longer.push(0);
    assert!(matches!(BackupFile::parse(longer), Err(BackupError::Damaged)));
    let _ = key;
}

/// An attacker with write access can recompute the checksum, but decryption must still fail.
#[test]
fn tampering_is_detected_despite_recomputed_checksum() {
    let (key, bytes) = (mk_key(1), mk_file(&mk_key(1), 2));
    let file = BackupFile::parse(bytes.clone()).unwrap();
    for at in [file.header.start + 40, file.chunks[0].start, file.chunks[1].end - 1, 20, 60] {
        let mut altered = bytes.clone();
        altered[at] ^= 1;
        let end = altered.len() - DIGEST_BYTES;
        let digest = Sha256::digest(&altered[..end]);
        altered[end..].copy_from_slice(&digest);
        let opened = BackupFile::parse(altered).and_then(|file| file.open(&key));
        assert!(opened.is_err(), "byte {at}");
    }
}

#[test]
fn writer_rejects_missing_or_out_of_order_parts() {
    let key = mk_key(1);
    let mk_writer = || {
        let private = SealingPrivateKey::generate().unwrap();
        let archive = mk_archive(&private.public(), 2);
        (Writer::new(Vec::new(), &key, private).unwrap(), archive)
    };
    let (mut writer, mut archive) = mk_writer();
    let (header, first) = (archive.header().to_vec(), archive.next().unwrap().unwrap());
    assert!(writer.chunk(&first).is_err(), "a chunk before the header");
    writer.header(&header).unwrap();
    assert!(writer.header(&header).is_err(), "a second header");
    writer.chunk(&first).unwrap();
    assert!(writer.chunk(&first).is_err(), "a chunk twice");
    assert!(matches!(writer.finish().map(|_| ()), Err(BackupError::Incomplete)));
    let (mut writer, _) = mk_writer();
    let (_, foreign) = mk_writer();
    assert!(writer.header(foreign.header()).is_err(), "an archive that was sealed to somebody else");
}

#[test]
fn backup_file_contains_no_plaintext() {
    let bytes = mk_file(&mk_key(1), 2);
    let text = String::from_utf8_lossy(&bytes);
    for word in ["clusters", "enrolment_tokens", "prod", "epochs"] {
        assert!(!text.contains(word), "{word}");
    }
}

/// Opens a golden format 4 backup whose key is 32 bytes of 0x01. All future versions must be able
/// to open it.
#[test]
#[expect(clippy::disallowed_methods, reason = "MUSTER_BLESS lets the test write its golden file")]
fn golden_format_4_backup_still_opens() {
    let path = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("src/backup/file/format-4.muster");
    if std::env::var_os("MUSTER_BLESS").is_some_and(|word| word == "1") && !path.exists() {
        std::fs::write(&path, mk_file(&mk_key(1), 1)).unwrap();
    }
    let contents = BackupFile::read(&path).unwrap().open(&mk_key(1)).unwrap();
    assert_eq!(contents.head, mk_head());
    assert!(contents.state.cluster_named("prod").is_some());
    assert_eq!(contents.keys.iter().map(crate::seal::DataKey::epoch).collect::<Vec<_>>(), [1]);
}

#[test]
fn pre_release_backup_is_rejected_with_hint() {
    let old = include_bytes!("format-2.muster").as_slice();
    let with_snapshots = [b"MUSTBKUP\0\0\0\x03".as_slice(), &[0; 8], old].concat();
    let file = tempfile::NamedTempFile::new().unwrap();
    for bytes in [old, &with_snapshots] {
        std::fs::write(file.path(), bytes).unwrap();
        let refused = BackupFile::read(file.path()).unwrap_err().to_string();
        assert!(refused.contains("pre-release build (format 2)") && refused.contains("cluster import"), "{refused}");
    }
}

#[test]
fn etcd_snapshots_round_trip_and_corruption_is_detected() {
    let (key, private, folder) = (mk_key(1), SealingPrivateKey::generate().unwrap(), tempfile::tempdir().unwrap());
    let archive = mk_archive(&private.public(), 1);
    let mut writer = Writer::new(Vec::new(), &key, private).unwrap();
    for snapshot in [b"first", b"other"] {
        writer.snapshot(5).unwrap();
        assert!(writer.snapshot(5).is_err(), "before the last one is whole");
        snapshot.chunks(3).for_each(|data| writer.snapshot_data(data).unwrap());
    }
    writer.header(archive.header()).unwrap();
    archive.for_each(|chunk| writer.chunk(&chunk.unwrap()).unwrap());
    let (mut bytes, length) = writer.finish().unwrap();
    let read = |bytes: &[u8]| {
        std::fs::write(folder.path().join("file"), bytes).unwrap();
        BackupFile::read(&folder.path().join("file"))
    };
    let file = read(&bytes).unwrap();
    let snapshots = file.open(&key).unwrap().snapshots;
    let texts: Vec<String> = snapshots.iter().map(|it| std::io::read_to_string(it.open().unwrap()).unwrap()).collect();
    assert_eq!((texts.join(" ").as_str(), file.bytes()), ("first other", length));
    for at in 12..130 {
        assert!(matches!(read(&bytes[..at]), Err(BackupError::Truncated { bytes }) if bytes == at), "cut at {at}");
    }
    bytes[21] ^= 1;
    assert!(matches!(read(&bytes), Err(BackupError::Damaged)));
}
