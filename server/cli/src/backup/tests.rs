use std::os::unix::fs::PermissionsExt as _;
use std::path::PathBuf;

use muster_secrets::backup::testing::{archive_input, backup_bytes, mk_snapshot, root_pin};
use muster_secrets::backup::{ArchiveInput, Counts};

use super::key;
use super::*;
use crate::args::{BackupCommand, Cli, Command};
use crate::client::testing::{Fake, World, mk_session};
use crate::common_args::Format;
use crate::console::testing::{Written, mk_console, mk_terminal};

struct BackupFixture {
    directory: tempfile::TempDir,
}

impl BackupFixture {
    fn new() -> Self {
        Self { directory: tempfile::tempdir().unwrap() }
    }

    fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    fn backup(&self) -> PathBuf {
        self.path("fleet.muster")
    }

    /// Returns the sorted names of the files in the test directory.
    fn names(&self) -> Vec<String> {
        let names = std::fs::read_dir(self.directory.path()).unwrap();
        let mut names: Vec<_> = names.map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect();
        names.sort();
        names
    }

    fn args(&self, line: &str) -> BackupArgs {
        let line = line.replace("FILE", &self.backup().display().to_string());
        let line = line.replace("KEY", &self.path("key").display().to_string());
        let line = line.replace("WORDS", &self.path("words").display().to_string());
        let cli = <Cli as clap::Parser>::try_parse_from(std::iter::once("muster").chain(line.split(' '))).unwrap();
        let Command::Fleet(crate::args::FleetCommand::Backup(args)) = cli.command else { panic!("{line}") };
        args
    }

    fn write_passphrase(&self, text: &str) {
        std::fs::write(self.path("words"), text).unwrap();
        std::fs::set_permissions(self.path("words"), std::fs::Permissions::from_mode(0o600)).unwrap();
    }

    async fn run(&self, line: &str, world: World) -> (Result<Exit, Failure>, Written, Fake) {
        let (session, fake) = mk_session(world).await;
        let (mut console, written) = mk_console(Format::Table);
        (run(&self.args(line), &session, &mut console).await, written, fake)
    }

    async fn verify(&self, line: &str) -> (Result<Exit, Failure>, Written) {
        let (mut console, written) = mk_console(Format::Table);
        let Some(BackupCommand::Verify(args)) = self.args(line).command else { panic!("{line}") };
        let count: CountBackup =
            |file| file.contents().map(|_| Counts { clusters: 1, nodes: 0, secrets: 6, snapshots: 0 });
        (verify(&args, root_pin(), count, &mut console).await, written)
    }
}

#[tokio::test]
async fn truncated_snapshot_export_leaves_no_file() {
    let directory = tempfile::tempdir().unwrap();
    let (file, (session, _fake)) = (directory.path().join("prod.tar"), mk_session(World::default()).await);
    let export =
        crate::args::SnapshotCommand::Export { name: "prod".into(), file, number: None, key: BackupKeyArgs::default() };
    let (command, (mut console, _)) = (crate::args::ClusterCommand::Snapshot(export), mk_console(Format::Table));
    let failure = Box::pin(crate::cluster::run(command, &session, None, &mut console)).await.unwrap_err();
    assert!(failure.message.contains("ended before the last part"), "{failure}");
    assert_eq!(std::fs::read_dir(directory.path()).unwrap().count(), 0);
}

fn parts(recipient: &str) -> Vec<BackupPart> {
    let bytes = backup_bytes(&recipient.parse().unwrap(), archive_input(&mk_snapshot(3)), &[]);
    bytes.chunks(50_000).map(|chunk| BackupPart { part: Some(Part::Chunk(chunk.to_vec())) }).collect()
}

fn parts_cut_short(recipient: &str) -> Vec<BackupPart> {
    let mut all = parts(recipient);
    all.pop();
    all
}

fn parts_for_wrong_key(_: &str) -> Vec<BackupPart> {
    parts(&BackupKey::generate().recipient().unwrap().to_string())
}

fn mk_world(backup: fn(&str) -> Vec<BackupPart>) -> World {
    World { backup: Some(backup), ..World::default() }
}

#[tokio::test]
async fn backup_is_readable_only_by_its_owner_and_verifies_with_its_key() {
    let fixture = BackupFixture::new();
    let (outcome, written, fake) = fixture.run("fleet backup FILE --key-file KEY", mk_world(parts)).await;
    assert_eq!(outcome, Ok(Exit::Done));
    assert_eq!(fake.world().changes, ["take-backup"]);
    assert_eq!(fixture.names(), ["fleet.muster", "key"]);
    assert_eq!(std::fs::metadata(fixture.backup()).unwrap().permissions().mode() & 0o777, 0o600);
    assert!(written.out().contains("written; fleet fleet at 2026-11-22T00:00:00Z (log entry 42"), "{}", written.out());
    assert!(written.err().contains("cannot be decrypted without this key"), "{}", written.err());
    assert_eq!(BackupKey::recorded_pin(&fixture.path("key")).unwrap(), Some(root_pin()));
    let (outcome, written) = fixture.verify("fleet backup verify FILE --key-file KEY").await;
    assert_eq!(outcome, Ok(Exit::Done));
    assert!(written.out().contains("and decrypted: 1 clusters, 0 nodes, 6 secrets"), "{}", written.out());
}

#[tokio::test]
#[ignore = "e2e: slow"]
async fn passphrase_is_read_from_file_stdin_or_prompt() {
    let fixture = BackupFixture::new();
    fixture.write_passphrase("correct horse battery\nsecond line");
    fixture.run("fleet backup FILE --passphrase-file WORDS", mk_world(parts)).await.0.unwrap();
    assert_eq!(fixture.verify("fleet backup verify FILE --passphrase-file WORDS").await.0, Ok(Exit::Done));
    fixture.write_passphrase("incorrect horse battery");
    let failure = fixture.verify("fleet backup verify FILE --passphrase-file WORDS").await.0.unwrap_err();
    assert_eq!(failure.exit, Exit::Invalid);
    assert!(failure.message.contains("another key file or passphrase"), "{failure}");
    let (mut console, _) = mk_terminal("correct horse battery\n");
    open(&fixture.backup(), &OpenBackupArgs::default(), root_pin(), &mut console).await.unwrap();
    let (mut console, _) = mk_terminal("correct horse battery");
    let piped = BackupKeyArgs { passphrase_file: Some("-".into()), ..BackupKeyArgs::default() };
    let piped = OpenBackupArgs { key: piped, ..OpenBackupArgs::default() };
    open(&fixture.backup(), &piped, root_pin(), &mut console).await.unwrap();
    assert_eq!(fixture.names(), ["fleet.muster", "words"], "no temporary file remains");
}

#[tokio::test]
async fn new_passphrase_requires_confirmation_and_minimum_length() {
    let refused = |typed: &str| key::for_new_backup(&BackupKeyArgs::default(), &mut mk_terminal(typed).0).unwrap_err();
    assert!(refused("correct horse battery\ncorrect horse batteri\n").message.contains("differ"));
    assert!(refused("short\nshort\n").message.contains("at least 16 characters"));
    assert!(
        key::for_new_backup(
            &BackupKeyArgs::default(),
            &mut mk_terminal("correct horse battery\ncorrect horse battery\n").0
        )
        .is_ok()
    );
    let (mut console, _) = mk_console(Format::Table);
    let failure = key::for_new_backup(&BackupKeyArgs::default(), &mut console).unwrap_err();
    assert_eq!(failure.exit, Exit::Usage);
    assert!(failure.next.unwrap().contains("--key-file"));
}

#[tokio::test]
async fn existing_file_is_never_overwritten() {
    let fixture = BackupFixture::new();
    std::fs::write(fixture.backup(), "precious").unwrap();
    let (outcome, _, fake) = fixture.run("fleet backup FILE --key-file KEY", mk_world(parts)).await;
    assert_eq!(outcome.unwrap_err().exit, Exit::Conflict);
    assert_eq!(fake.world().calls, 0);
    assert_eq!(std::fs::read(fixture.backup()).unwrap(), b"precious");
    assert_eq!(fixture.names(), ["fleet.muster"], "no unused key file is created");
}

#[tokio::test]
async fn incomplete_backup_leaves_no_files() {
    for broken in [parts_cut_short, parts_for_wrong_key, |_: &str| Vec::new()] {
        let fixture = BackupFixture::new();
        let (outcome, _, _) = fixture.run("fleet backup FILE --key-file KEY", mk_world(broken)).await;
        let failure = outcome.unwrap_err();
        assert_eq!(failure.exit, Exit::Failed);
        assert!(failure.message.starts_with("backup failed"), "{failure}");
        assert!(fixture.names().is_empty(), "the new key file is removed too");
    }
}

#[tokio::test]
async fn backup_verification_distinguishes_corrupt_truncated_forged_and_unrelated_files() {
    let fixture = BackupFixture::new();
    fixture.run("fleet backup FILE --key-file KEY", mk_world(parts)).await.0.unwrap();
    let whole = std::fs::read(fixture.backup()).unwrap();
    let says = async |bytes: &[u8], says: &str| {
        std::fs::write(fixture.backup(), bytes).unwrap();
        let failure = fixture.verify("fleet backup verify FILE --key-file KEY").await.0.unwrap_err();
        assert_eq!(failure.exit, Exit::Invalid);
        assert!(failure.message.contains(says), "{failure}");
    };
    says(&whole[..whole.len() - 1], "truncated").await;
    let mut damaged = whole.clone();
    damaged[1000] ^= 1;
    says(&damaged, "damaged").await;
    let (key, state) = (BackupKey::from_key_file(&fixture.path("key")).unwrap(), mk_snapshot(1));
    let root_key = rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap().serialize_der().into();
    says(&backup_bytes(key.recipient().unwrap(), ArchiveInput { root_key, ..archive_input(&state) }, &[]), "forged")
        .await;
    says(b"PK\x03\x04 something else", "not a Muster backup").await;
    std::fs::remove_file(fixture.backup()).unwrap();
    assert_eq!(fixture.verify("fleet backup verify FILE --key-file KEY").await.0.unwrap_err().exit, Exit::Conflict);
}

#[test]
fn key_command_keeps_the_key_and_replaces_another_pin_only_on_request() {
    let (fixture, rotated) = (BackupFixture::new(), Pin::from_spki(b"rotated"));
    let create = |line: &str, pin| {
        let (mut console, written) = mk_console(Format::Table);
        let Some(BackupCommand::Key(args)) = fixture.args(line).command else { panic!("{line}") };
        key::create(&args, pin, &mut console).map(|_| written.out())
    };
    let recipient = create("fleet backup key KEY", root_pin()).unwrap();
    assert!(recipient.trim().parse::<Recipient>().is_ok(), "{recipient}");
    assert_eq!(create("fleet backup key KEY", rotated).unwrap_err().exit, Exit::Conflict);
    assert_eq!(BackupKey::recorded_pin(&fixture.path("key")).unwrap(), Some(root_pin()));
    assert_eq!(create("fleet backup key KEY --replace-pin", rotated).unwrap(), recipient);
    assert_eq!(BackupKey::recorded_pin(&fixture.path("key")).unwrap(), Some(rotated));
}
