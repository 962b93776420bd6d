//! Tests the backups that the leader writes to a directory and to a real S3 server.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, ensure};
use muster_backup_store::{Author, Destination, S3Access};
use muster_secrets::backup::testing::{archive_input, backup_bytes, mk_snapshot};
use muster_secrets::backup::{Receipt, SignedReceipt};
use muster_state::Digest;
use muster_tests::{ClusterFile, Fleet, LONG_TIMEOUT, Machine, S3Server, Server, eventually};
use serde_json::Value;
use sha2::{Digest as _, Sha256};

/// A destination, which the tests read and modify without Muster.
#[derive(Clone, Copy)]
enum Store<'a> {
    Directory(&'a Path),
    S3(&'a S3Server),
}

impl Store<'_> {
    fn url(self) -> String {
        match self {
            Self::Directory(path) => path.display().to_string(),
            Self::S3(server) => server.url(),
        }
    }

    /// Returns the settings that give access to the destination, as keys and values.
    fn access(self) -> Vec<(&'static str, String)> {
        let Self::S3(server) = self else { return Vec::new() };
        let files = [("s3_credentials_file", "credentials"), ("s3_ca_file", "ca.crt")];
        files.map(|(key, name)| (key, server.file(name).display().to_string())).into()
    }

    /// Returns the sorted names of the backups of `fleet` that have a receipt.
    fn backups_of(self, fleet: &str) -> Result<Vec<String>> {
        let names = match self {
            Self::Directory(path) => {
                fs::read_dir(path)?.map(|it| Ok(it?.file_name().to_string_lossy().into_owned())).collect()
            }
            Self::S3(server) => server.names(),
        }?;
        let names = names.iter().filter_map(|name| name.strip_suffix(".receipt").filter(|name| name.contains(fleet)));
        let mut names: Vec<_> = names.map(str::to_owned).collect();
        names.sort();
        Ok(names)
    }

    fn get(self, name: &str) -> Result<Vec<u8>> {
        match self {
            Self::Directory(path) => Ok(fs::read(path.join(name))?),
            Self::S3(server) => server.get(name),
        }
    }

    fn put(self, name: &str, content: &[u8]) -> Result<()> {
        match self {
            Self::Directory(path) => Ok(fs::write(path.join(name), content)?),
            Self::S3(server) => server.put(name, content),
        }
    }

    /// Runs `muster COMMAND URL` with the key file and the access to the destination.
    fn muster(self, server: &Server, command: &[&str], key: &Key) -> Result<muster_tests::Output> {
        let mut args = vec![self.url(), format!("--key-file={}", key.file.display())];
        args.extend(self.access().iter().map(|(key, value)| format!("--{}={value}", key.replace('_', "-"))));
        server.muster(&command.iter().copied().chain(args.iter().map(String::as_str)).collect::<Vec<_>>())
    }
}

/// A fleet's backup key.
struct Key {
    file: PathBuf,
    recipient: String,
    fleet: String,
}

impl Key {
    fn create(server: &Server, directory: &Path) -> Result<Self> {
        let fleet = text(&server.json(&["status"])?["fleet"])?;
        let file = directory.join(format!("{fleet}.key"));
        let recipient = server.done(&["fleet", "backup", "key", &file.display().to_string()])?.trim().to_owned();
        Ok(Self { file, recipient, fleet })
    }
}

fn text(value: &Value) -> Result<String> {
    value.as_str().map(str::to_owned).with_context(|| format!("{value} is not text"))
}

/// Restarts `server` with a schedule that keeps 2 backups.
fn schedule(server: &mut Server, store: Store<'_>, key: &Key, interval: &str) -> Result<()> {
    let shared = [("destination", store.url()), ("recipient", key.recipient.clone()), ("interval", interval.into())];
    let keys = shared.into_iter().chain(store.access()).map(|(key, value)| format!("{key} = {value:?}\n"));
    let before = fs::read_to_string(server.settings_file())?;
    let others = before.split("[backups]").next().unwrap_or_default();
    fs::write(server.settings_file(), format!("{others}[backups]\nkeep = 2\n{}", keys.collect::<String>()))?;
    server.stop()?;
    server.start()?;
    server.wait_ready()
}

/// Waits until `is` holds for the output of `muster status`, and returns that output.
fn wait_for_status(server: &Server, what: &str, is: impl Fn(&Value) -> bool) -> Result<Value> {
    eventually(what, LONG_TIMEOUT, || {
        let status = server.json(&["status"]).map_err(|error| format!("{error:#}"))?;
        if is(&status) { Ok(status) } else { Err(format!("{} {}", status["backups"], status["verdict"])) }
    })
}

fn problem<'a>(status: &'a Value, kind: &str) -> Option<&'a Value> {
    status["verdict"]["problems"].as_array()?.iter().find(|problem| problem["kind"] == kind)
}

fn wait_for_metric(server: &Server, line: &str) -> Result<()> {
    eventually(line, LONG_TIMEOUT, || {
        let (_, metrics) = server.http("/metrics").map_err(|error| format!("{error:#}"))?;
        if metrics.lines().any(|it| it == line) { Ok(()) } else { Err("another value".to_owned()) }
    })
}

/// Takes a backup and returns its name.
fn back_up(server: &Server) -> Result<String> {
    text(&server.json(&["fleet", "backup", "now"])?["name"])
}

/// Creates a cluster with 1 control plane and an etcd snapshot.
fn add_cluster(server: &Server) -> Result<Machine> {
    let lines = ClusterFile::new("prod").pool("cp", "control-plane", "bound", &["cp-1"]).apply(server)?;
    let mut machine = server.machine("cp-1")?;
    machine.paste(&lines[0].line, "")?;
    server.done(&["wait", "cluster/prod", "--for", "control-planes=1", "--timeout", "2m"])?;
    server.done(&["cluster", "snapshot", "take", "prod"])?;
    Ok(machine)
}

/// Writes what an attacker with access to the destination can: a well-formed backup for the public
/// recipient with a receipt from another key, and a genuine backup under a later name.
fn forge(store: Store<'_>, key: &Key, genuine: &str) -> Result<[String; 2]> {
    let names = [2098, 2099].map(|year| format!("{year}0101T000000.000Z-{}.muster", key.fleet));
    let (state, receipt) = (mk_snapshot(1), store.get(&format!("{genuine}.receipt"))?);
    let content = backup_bytes(&key.recipient.parse()?, archive_input(&state), &[]);
    let (name, bytes, sha256) = (names[0].clone(), content.len() as u64, Digest(Sha256::digest(&content).into()));
    let original = SignedReceipt::verify(&receipt).context("invalid receipt")?.receipt;
    let forged = Receipt { name, bytes, sha256, taken_ms: original.taken_ms * 2, ..original };
    store.put(&names[0], &content)?;
    store.put(&format!("{}.receipt", names[0]), &forged.sign(archive_input(&state).root_key.expose())?)?;
    store.put(&names[1], &store.get(genuine)?)?;
    store.put(&format!("{}.receipt", names[1]), &receipt)?;
    Ok(names)
}

/// Checks that retention keeps the fleet's 2 newest backups, forged objects and another fleet's
/// backups. Returns the fleet's backups, oldest first.
fn check_retention(server: &Server, store: Store<'_>, key: &Key) -> Result<[String; 2]> {
    let mut other = Server::bootstrap()?;
    let other_key = Key::create(&other, other.home())?;
    schedule(&mut other, store, &other_key, "1h")?;
    let status = wait_for_status(&other, "the other fleet's backup", |it| it["backups"]["last"].is_object())?;
    let forged = forge(store, key, &back_up(server)?)?;
    let kept = [back_up(server)?, back_up(server)?];
    assert_eq!(store.backups_of(&key.fleet)?, [kept.clone(), forged].concat());
    assert_eq!(store.backups_of(&other_key.fleet)?, [text(&status["backups"]["last"]["name"])?]);
    let listed = store.muster(server, &["fleet", "backup", "list"], key)?;
    let names: Vec<_> = listed.stdout.lines().filter_map(|line| line.split(' ').next()).collect();
    assert_eq!(names, ["NAME", &kept[1], &kept[0]], "{listed:?}");
    // The key file's pin, not the context, selects the fleet.
    let verified = store.muster(server, &["fleet", "backup", "verify"], &other_key)?;
    ensure!(verified.code == 0 && verified.stdout.contains(&other_key.fleet), "{verified:?}");
    Ok(kept)
}

/// Damages the newest backup and destroys `server`'s data and context. Then checks that the
/// destination and the key file restore the fleet, and that its machine reconnects.
fn check_restore(server: &mut Server, store: Store<'_>, key: &Key, [older, newest]: &[String; 2]) -> Result<()> {
    let mut damaged = store.get(newest)?;
    damaged[500] ^= 1;
    store.put(newest, &damaged)?;
    ["data", "data-seal", "user"].iter().try_for_each(|name| fs::remove_dir_all(server.home().join(name)))?;
    let settings = server.settings_file().display().to_string();
    let restored = store.muster(server, &["fleet", "restore", "--config", &settings], key)?;
    ensure!(restored.code == 0, "{restored:?}");
    for expected in [&format!("skipping {newest}"), &format!("using {older}, taken"), "have another signer"] {
        ensure!(restored.stderr.contains(expected), "{expected}: {restored:?}");
    }
    let before = store.backups_of(&key.fleet)?;
    server.start()?;
    server.wait_ready()?;
    server.done(&["cluster", "snapshot", "export", "prod", &server.home().join("prod.tar").display().to_string()])?;
    eventually("the machine in the approval queue", LONG_TIMEOUT, || {
        let nodes = server.nodes().map_err(|error| format!("{error:#}"))?;
        let is_back = |node: &Value| node["next"].as_str().is_some_and(|next| next.contains("--replace"));
        if nodes.iter().any(is_back) { Ok(()) } else { Err(format!("{nodes:?}")) }
    })?;
    let status = wait_for_status(server, "the restored fleet's backup", |it| it["backups"]["last"].is_object())?;
    let kept = [back_up(server)?, back_up(server)?];
    assert_eq!(store.backups_of(&text(&status["fleet"])?)?, kept);
    assert_eq!(store.backups_of(&key.fleet)?, before, "the restored fleet deleted its predecessor's backups");
    store.put(&kept[1], &store.get(&kept[1])?[..100])?;
    let verified = store.muster(server, &["fleet", "backup", "verify"], key)?;
    ensure!(verified.stdout.starts_with(&kept[0]) && verified.stdout.contains("1 etcd snapshots"), "{verified:?}");
    Ok(())
}

#[test]
fn fleet_is_backed_up_to_a_directory_on_schedule_and_restored_from_it() -> Result<()> {
    let (mut server, elsewhere) = (Server::bootstrap()?, tempfile::tempdir()?);
    let (key, directory) = (Key::create(&server, elsewhere.path())?, elsewhere.path().join("backups"));
    let (store, refused) = (Store::Directory(&directory), server.muster(&["fleet", "backup", "now"])?);
    ensure!(refused.code != 0 && refused.stderr.contains("no voter has a backup destination"), "{refused:?}");

    schedule(&mut server, store, &key, "1s")?;
    let status = wait_for_status(&server, "overdue backups", |status| problem(status, "BackupOld").is_some())?;
    ensure!(text(&status["backups"]["error"])?.contains("create or mount the directory"), "{status}");
    wait_for_metric(&server, "muster_backup_overdue 1")?;
    fs::create_dir(&directory)?;
    let mut name = Value::Null;
    for _ in 0..2 {
        let is_newer = |it: &Value| it["backups"]["last"]["name"] != name && problem(it, "BackupOld").is_none();
        name = wait_for_status(&server, "the next backup", is_newer)?["backups"]["last"]["name"].clone();
    }

    schedule(&mut server, store, &key, "1h")?;
    let _machine = add_cluster(&server)?;
    wait_for_metric(&server, "muster_backup_overdue 0")?;
    let kept = check_retention(&server, store, &key)?;
    server.kill()?;
    check_restore(&mut server, store, &key, &kept)
}

/// Checks that an object of several parts is stored intact, and that a failed upload leaves none.
#[tokio::main(flavor = "current_thread")]
async fn check_multipart_upload(s3: &S3Server) -> Result<()> {
    let access = S3Access { credentials_file: Some(s3.file("credentials")), ca_file: Some(s3.file("ca.crt")) };
    let destination = Destination::open(&s3.url().parse().map_err(anyhow::Error::msg)?, &access)?;
    let root_key = archive_input(&[]).root_key;
    let author = Author { fleet: "large", fleet_created_ms: 0, missing_snapshots: &[], root_key: root_key.expose() };
    let chunks = || (0..20).map(|byte| vec![byte; 1_000_003]);
    let broken = chunks().map(Ok).chain([Err(anyhow::anyhow!("unreadable"))]);
    ensure!(destination.store(&author, 1, Box::pin(tokio_stream::iter(broken))).await.is_err());
    let stored = destination.store(&author, 2, Box::pin(tokio_stream::iter(chunks().map(Ok)))).await?;
    ensure!(s3.get(&stored.receipt.name)? == chunks().collect::<Vec<_>>().concat());
    assert_eq!(s3.names()?.iter().filter(|name| name.contains("large")).count(), 2, "a backup and its receipt");
    Ok(())
}

/// Checks that an untrusted certificate and a wrong secret key are errors that show no credentials.
fn check_access_errors(fleet: &Fleet, s3: &S3Server) -> Result<()> {
    let (file, server) = (s3.file("credentials"), &fleet.servers[0]);
    let untrusted =
        server.muster(&["fleet", "backup", "list", &s3.url(), "--s3-credentials-file", &file.to_string_lossy()])?;
    ensure!(untrusted.code != 0 && untrusted.stderr.contains("certificate"), "{untrusted:?}");
    let credentials = fs::read_to_string(&file)?;
    fs::write(&file, credentials.replace("SECRET_ACCESS_KEY=", "SECRET_ACCESS_KEY=wrong"))?;
    let refused = fleet.muster(&["fleet", "backup", "now"])?;
    fs::write(&file, &credentials)?;
    ensure!(refused.code != 0 && refused.stderr.contains("SignatureDoesNotMatch"), "{refused:?}");
    let settings =
        server.done(&["server", "run", "--print-config", "--config", &server.settings_file().to_string_lossy()])?;
    let shown = fleet.servers.iter().map(Server::log).chain([refused.stderr, settings]).collect::<String>();
    let mut secrets = credentials.lines().filter_map(|line| line.split_once('='));
    ensure!(secrets.all(|(_, secret)| !shown.contains(secret)), "a credential was shown");
    Ok(())
}

#[test]
#[ignore = "e2e: needs SeaweedFS"]
fn backups_to_s3_survive_an_outage_and_a_failover_and_restore_the_fleet() -> Result<()> {
    let (mut s3, mut fleet, elsewhere) = (S3Server::start()?, Fleet::of(3)?, tempfile::tempdir()?);
    check_multipart_upload(&s3)?;
    let (key, _machine) = (Key::create(&fleet.servers[0], elsewhere.path())?, add_cluster(&fleet.servers[0])?);
    for (number, interval, expected) in [
        (2, "2h", "no backup destination is set on server 1, 2"),
        (1, "1h", "no backup destination is set on server 1"),
        (0, "1h", "the voters' backup settings differ"),
        (2, "1h", ""),
    ] {
        schedule(&mut fleet.servers[number], Store::S3(&s3), &key, interval)?;
        let shown = |it: &Value| problem(it, "BackupSettingsMismatch").map_or("".into(), |it| it["what"].clone());
        wait_for_status(&fleet.servers[0], expected, |it| it["stale"] != true && shown(it) == expected)?;
    }
    check_access_errors(&fleet, &s3)?;

    let before = back_up(&fleet.servers[0])?;
    s3.stop()?;
    let failed = fleet.muster(&["fleet", "backup", "now"])?;
    let status = fleet.json(&["status"])?;
    ensure!(failed.code != 0 && problem(&status, "BackupFailed").is_some(), "{failed:?} {status}");
    assert_eq!(status["backups"]["last"]["name"], before);
    s3.restart()?;

    let leader = fleet.leader()?;
    fleet.servers[leader].kill()?;
    let successor = fleet.leader_other_than(leader)?;
    let after = text(&fleet.json(&["fleet", "backup", "now"])?["name"])?;
    ensure!(fleet.servers[successor].log().contains(&after), "server {successor} did not take {after}");
    fleet.servers[leader].start()?;
    fleet.servers[leader].wait_ready()?;
    fleet.settle()?;

    let kept = check_retention(&fleet.servers[0], Store::S3(&s3), &key)?;
    fleet.servers.iter_mut().try_for_each(Server::kill)?;
    check_restore(&mut fleet.servers[0], Store::S3(&s3), &key, &kept)
}
