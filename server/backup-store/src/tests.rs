use std::fs;
use std::num::NonZeroUsize;
use std::os::unix::fs::PermissionsExt as _;

use futures_util::{StreamExt as _, stream};
use muster_secrets::backup::SignedReceipt;
use rcgen::KeyPair;

use super::*;

struct Fixture {
    directory: tempfile::TempDir,
    destination: Destination,
    root_key: Vec<u8>,
}

fn mk_key() -> Vec<u8> {
    KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap().serialize_der()
}

impl Fixture {
    fn new() -> Self {
        let directory = tempfile::tempdir().unwrap();
        let location = directory.path().to_str().unwrap().parse().unwrap();
        Self { destination: Destination::open(&location, &S3Access::default()).unwrap(), directory, root_key: mk_key() }
    }

    fn author(&self) -> Author<'_> {
        Author { fleet: "a", fleet_created_ms: 0, missing_snapshots: &[], root_key: &self.root_key }
    }

    async fn store(&self, author: Author<'_>, taken_ms: u64) -> SignedReceipt {
        let content = stream::iter([Ok(b"backup ".to_vec()), Ok(taken_ms.to_string().into_bytes())]);
        self.destination.store(&author, taken_ms, content.boxed()).await.unwrap()
    }

    async fn prune(&self, verified: &SignedReceipt, keep: usize) -> anyhow::Result<()> {
        self.destination.prune(verified, NonZeroUsize::new(keep).unwrap()).await
    }

    fn path(&self, backup: &SignedReceipt, suffix: &str) -> std::path::PathBuf {
        self.directory.path().join(format!("{}{suffix}", backup.receipt.name))
    }

    fn exists(&self, backup: &SignedReceipt) -> bool {
        self.path(backup, "").exists() || self.path(backup, ".receipt").exists()
    }
}

#[tokio::test]
async fn retention_deletes_only_older_backups_with_the_same_fleet_and_signer() {
    let (fixture, other_key) = (Fixture::new(), mk_key());
    let own = fixture.author();
    let oldest = fixture.store(own, 10).await;
    let kept = [
        fixture.store(Author { fleet: "restored", ..own }, 1).await,
        fixture.store(Author { root_key: &other_key, ..own }, 2).await,
        fixture.store(Author { root_key: &other_key, ..own }, 98).await,
        fixture.store(Author { root_key: &other_key, ..own }, 99).await,
        fixture.store(own, 20).await,
        fixture.store(own, 50).await,
    ];
    let verified = fixture.store(own, 30).await;
    fixture.prune(&verified, 2).await.unwrap();
    assert!(!fixture.exists(&oldest));
    assert!(kept.iter().chain([&verified]).all(|backup| fixture.exists(backup)));
}

#[tokio::test]
async fn truncated_backup_does_not_count_towards_retention() {
    let fixture = Fixture::new();
    let (intact, truncated) = (fixture.store(fixture.author(), 1).await, fixture.store(fixture.author(), 2).await);
    fs::write(fixture.path(&truncated, ""), "back").unwrap();
    fixture.prune(&fixture.store(fixture.author(), 3).await, 2).await.unwrap();
    assert!(fixture.exists(&intact));
}

#[tokio::test]
async fn retention_deletes_nothing_if_the_new_backup_has_disappeared() {
    let fixture = Fixture::new();
    let (old, new) = (fixture.store(fixture.author(), 1).await, fixture.store(fixture.author(), 2).await);
    fs::remove_file(fixture.path(&new, "")).unwrap();
    fixture.prune(&new, 1).await.unwrap_err();
    assert!(fixture.exists(&old));
}

#[tokio::test]
async fn renamed_or_edited_receipt_is_not_genuine() {
    let fixture = Fixture::new();
    let backup = fixture.store(fixture.author(), 1234).await;
    for suffix in ["", ".receipt"] {
        fs::copy(fixture.path(&backup, suffix), fixture.directory.path().join(format!("9.muster{suffix}"))).unwrap();
    }
    assert_eq!(fixture.destination.catalog(backup.signer).await.unwrap().genuine.len(), 1);
    let receipt = fixture.path(&backup, ".receipt");
    fs::write(&receipt, fs::read_to_string(&receipt).unwrap().replace(": 1234,", ": 9999,")).unwrap();
    assert!(fixture.destination.catalog(backup.signer).await.unwrap().genuine.is_empty());
}

#[tokio::test]
async fn failed_upload_is_never_listed_and_is_discarded_unlike_a_finished_one() {
    let fixture = Fixture::new();
    let finished = fixture.store(fixture.author(), 1).await;
    let content = stream::iter([Ok(b"start".to_vec()), Err(anyhow::anyhow!("damaged snapshot"))]);
    fixture.destination.store(&fixture.author(), 2, content.boxed()).await.unwrap_err();
    assert_eq!(fixture.destination.catalog(finished.signer).await.unwrap().genuine.len(), 1);
    for taken_ms in [1, 2] {
        fixture.destination.discard_unfinished("a", taken_ms).await.unwrap();
    }
    assert!(fixture.exists(&finished));
    assert_eq!(fs::read_dir(fixture.directory.path()).unwrap().count(), 2);
}

#[tokio::test]
async fn restored_fleet_has_a_rival_only_if_the_original_fleet_kept_running() {
    let fixture = Fixture::new();
    let restored = Author { fleet: "restored", fleet_created_ms: 20, ..fixture.author() };
    fixture.store(fixture.author(), 10).await;
    let newest = fixture.store(restored, 40).await;
    assert_eq!(fixture.destination.catalog(newest.signer).await.unwrap().rival_of(&newest.receipt), None);
    let later = fixture.store(fixture.author(), 30).await;
    let catalog = fixture.destination.catalog(newest.signer).await.unwrap();
    assert_eq!(catalog.rival_of(&newest.receipt), Some(&later.receipt));
}

#[test]
fn location_round_trips_and_its_errors_do_not_quote_credentials() {
    for text in ["/srv/backups", "s3://b/", "s3://b/p/q?endpoint=http://[::1]:9000&region=r", "s3://b/p?region=r"] {
        assert_eq!(text.parse::<Location>().unwrap().to_string(), text);
    }
    for text in [
        "hunter2",
        "https://hunter2/b",
        "s3://id:hunter2@b/p",
        "s3://b/p?secret=hunter2",
        "s3://b/p?endpoint=https://id:hunter2%40host",
        "s3://b/p?endpoint=https://host/hunter2",
        "s3://hunter2:9000/b",
        "s3://b/hunter2//p",
    ] {
        assert!(!text.parse::<Location>().unwrap_err().contains("hunter2"), "{text}");
    }
}

#[test]
fn credentials_file_must_be_private_and_have_a_default_profile() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("credentials");
    let access = S3Access { credentials_file: Some(file.clone()), ca_file: None };
    let open = |profile: &str, mode| {
        fs::write(&file, format!("[{profile}]\naws_access_key_id = id\naws_secret_access_key = hunter2\n")).unwrap();
        fs::set_permissions(&file, fs::Permissions::from_mode(mode)).unwrap();
        let opened = Destination::open(&"s3://b?endpoint=http://127.0.0.1:1".parse().unwrap(), &access);
        opened.map(drop).map_err(|error| format!("{error:#}"))
    };
    assert_eq!(open("default", 0o600), Ok(()));
    assert!(open("default", 0o644).unwrap_err().contains("chmod 600"));
    let error = open("other", 0o600).unwrap_err();
    assert!(error.contains("aws_access_key_id") && !error.contains("hunter2"), "{error}");
}
