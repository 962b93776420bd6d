//! Tests backup and restore of a lost fleet. The pin stays valid, earlier credentials do not, and a
//! backup is unreadable without its key.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, ensure};
use muster_secrets::backup::testing::{archive_input, backup_bytes, mk_snapshot};
use muster_secrets::backup::{BackupFile, BackupKey, ExpectedSigner};
use muster_tests::raw::Applicant;
use muster_tests::secrets::{Inventory, state_of};
use muster_tests::{ClusterFile, LONG_TIMEOUT, MEDIUM_TIMEOUT, Machine, Server, eventually};
use serde_json::Value;

/// A backed-up fleet with 2 joined machines, a spent token and an unused token.
struct Fleet {
    server: Server,
    machines: Vec<Machine>,
    spent: String,
    live: String,
    status: Value,
    /// A copy of the user's context from before the restore.
    old_context: PathBuf,
}

fn token_of(line: &str) -> Result<String> {
    line.split_whitespace().nth(1).map(str::to_owned).context("no token in the command")
}

impl Fleet {
    fn backed_up() -> Result<Self> {
        let server = Server::bootstrap()?;
        let file = ClusterFile::new("prod")
            .pool("cp", "control-plane", "bound", &["cp-1"])
            .pool("worker", "worker", "bound", &["worker-1"])
            .pool("queue", "worker", "token", &[]);
        let lines = file.apply(&server)?;
        let mut machines = Vec::new();
        for enrolment in &lines {
            let mut machine = server.machine(&enrolment.node)?;
            machine.paste(&enrolment.line, "")?;
            machines.push(machine);
        }
        server.done(&["wait", "cluster/prod", "--for", "control-planes=1,workers=1", "--timeout", "2m"])?;
        let created = server.json(&["token", "create", "--pool", "queue", "--uses", "5"])?;
        let fleet = Self {
            spent: token_of(&lines[0].line)?,
            live: created["token"].as_str().context("no token")?.to_owned(),
            status: server.json(&["status"])?,
            old_context: server.home().join("old-user"),
            server,
            machines,
        };
        fleet.done(&["fleet", "backup", &fleet.backup(), "--key-file", &fleet.key()])?;
        fs::create_dir(&fleet.old_context)?;
        for file in fs::read_dir(fleet.server.home().join("user"))? {
            let file = file?;
            fs::copy(file.path(), fleet.old_context.join(file.file_name()))?;
        }
        Ok(fleet)
    }

    fn path(&self, name: &str) -> String {
        self.server.home().join(name).display().to_string()
    }

    fn backup(&self) -> String {
        self.path("fleet.muster")
    }

    fn key(&self) -> String {
        self.path("backup.key")
    }

    fn done(&self, args: &[&str]) -> Result<String> {
        self.server.done(args)
    }

    /// Runs `muster fleet restore` into the server's data directory.
    fn restore(&self, file: &str, key: &str) -> Result<muster_tests::Output> {
        self.server.muster(&["fleet", "restore", file, "--key-file", key, "--config", &self.path("server.toml")])
    }

    /// Kills the server and deletes its data and seal key.
    fn lose(&mut self) -> Result<()> {
        self.server.kill()?;
        fs::remove_dir_all(self.server.data_dir())?;
        Ok(fs::remove_dir_all(self.server.seal_key().parent().context("no directory")?)?)
    }
}

/// Checks that invalid backups and keys are rejected with a reason and create no data directory.
fn check_invalid_backups_are_rejected(fleet: &Fleet) -> Result<()> {
    let whole = fs::read(fleet.backup())?;
    let (other_key, bad) = (fleet.path("other.key"), fleet.path("bad.muster"));
    BackupKey::new_file(Path::new(&other_key))?;
    let key = BackupKey::from_key_file(Path::new(&fleet.key()))?;
    let forged = backup_bytes(key.recipient().context("no recipient")?, archive_input(&mk_snapshot(1)), &[]);
    let mut damaged = whole.clone();
    damaged[whole.len() / 2] ^= 1;
    for (what, bytes, key, expected) in [
        ("another key", &whole[..], &other_key, "created with another key file or passphrase"),
        ("a damaged file", &damaged, &fleet.key(), "damaged"),
        ("a forged file", &forged, &fleet.key(), "not signed by the root CA"),
        ("a file that is cut off", &whole[..whole.len() - 100], &fleet.key(), "truncated"),
        ("a foreign file", b"something else", &fleet.key(), "not a Muster backup"),
    ] {
        fs::write(&bad, bytes)?;
        let refused = fleet.restore(&bad, key)?;
        assert_eq!(refused.code, 3, "{what}: {}", refused.stderr);
        assert!(refused.stderr.contains(expected), "{what}: {}", refused.stderr);
        assert!(!fleet.server.data_dir().exists(), "{what} left something behind");
    }
    Ok(())
}

async fn check_old_tokens_are_rejected(fleet: &Fleet) -> Result<()> {
    let refused = Applicant::new("thief-1")?.enrol(&fleet.server, &fleet.spent).await?;
    assert_eq!(refused.word(), "TokenSpent", "{refused:?}");
    let refused = Applicant::new("thief-2")?.enrol(&fleet.server, &fleet.live).await?;
    assert_eq!(refused.word(), "TokenRevoked", "{refused:?}");
    Ok(())
}

/// Checks that each machine reconnects, is matched to its node in the backup, and resumes after
/// approval without rejoining.
fn machines_come_back(fleet: &Fleet) -> Result<()> {
    let before: Vec<Vec<String>> = fleet.machines.iter().map(Machine::simulated_steps).collect();
    let waiting = |node: &Value| node["next"].as_str().is_some_and(|next| next.contains("--replace"));
    let nodes = eventually("the machines in the queue", LONG_TIMEOUT, || {
        let nodes = fleet.server.nodes().map_err(|error| format!("{error:#}"))?;
        if nodes.iter().filter(|node| waiting(node)).count() == 2 { Ok(nodes) } else { Err(format!("{nodes:?}")) }
    })?;
    assert_eq!(nodes.len(), 4, "two restored records and two pending machines");
    for node in nodes.iter().filter(|node| waiting(node)) {
        assert!(node["message"].as_str().is_some_and(|text| text.contains("the backup has")), "{node}");
        let next = node["next"].as_str().context("no command")?;
        fleet.done(&next.split(' ').skip(1).collect::<Vec<_>>())?;
    }
    fleet.done(&["wait", "cluster/prod", "--for", "control-planes=1,workers=1", "--timeout", "2m"])?;
    let nodes = fleet.server.nodes()?;
    let names: Vec<&str> = nodes.iter().filter_map(|node| node["name"].as_str()).collect();
    assert_eq!((nodes.len(), names.contains(&"cp-1"), names.contains(&"worker-1")), (2, true, true), "{names:?}");
    let after: Vec<Vec<String>> = fleet.machines.iter().map(Machine::simulated_steps).collect();
    assert_eq!(after, before, "a machine rejoined a cluster that it already belongs to");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn lost_fleet_is_restored_from_backup() -> Result<()> {
    let mut fleet = tokio::task::spawn_blocking(Fleet::backed_up).await??;
    fleet.lose()?;
    check_invalid_backups_are_rejected(&fleet)?;
    let restored = fleet.restore(&fleet.backup(), &fleet.key())?;
    assert_eq!(restored.code, 0, "{}", restored.stderr);
    assert!(restored.stdout.contains("pin sha256:") && restored.stderr.contains("muster server run"), "{restored:?}");
    assert_eq!(fleet.restore(&fleet.backup(), &fleet.key())?.code, 1, "twice into one directory");
    fleet.server.start()?;
    fleet.server.wait_ready()?;

    let status = fleet.server.json(&["status"])?;
    assert_eq!(status["rootPin"], fleet.status["rootPin"], "a restore must keep the pin");
    assert_ne!(status["fleet"], fleet.status["fleet"]);
    let cluster = fleet.server.json(&["get", "cluster", "prod"])?;
    assert!(cluster["caPins"][0].as_str().is_some_and(|pin| pin.starts_with("sha256:")), "{cluster}");
    let old = fleet.old_context.join("config.toml").display().to_string();
    let refused = fleet.server.muster(&["--config", &old, "status"])?;
    // Exit code 8 if the client reads the rejection, or 5 if the server closes the connection
    // first.
    let (code, words) = (refused.code, refused.stdout + &refused.stderr);
    assert!([5, 8].contains(&code), "the old user's certificate: {code} {words}");
    let events = fleet.server.events()?;
    assert!(events.iter().any(|event| event["reason"] == "FleetRestored"), "{events:?}");
    check_old_tokens_are_rejected(&fleet).await?;
    machines_come_back(&fleet)?;

    // A new machine can enrol, and the state survives a restart.
    let created = fleet.server.json(&["token", "create", "--pool", "queue"])?;
    let token = created["token"].as_str().context("no token")?;
    Applicant::new("newcomer")?.admitted(&fleet.server, token).await?;
    fleet.server.stop()?;
    fleet.server.start()?;
    fleet.server.wait_ready()?;
    assert_eq!(fleet.server.nodes()?.len(), 3);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: slow"]
async fn backup_and_restored_data_contain_no_plaintext_secrets() -> Result<()> {
    let mut fleet = tokio::task::spawn_blocking(Fleet::backed_up).await??;
    fleet.machines.clear();
    fleet.server.stop()?;
    let mut inventory = Inventory::of_server(&fleet.server.data_dir(), &fleet.server.seal_key(), 1).await?;
    inventory.add_token(&fleet.spent);
    inventory.add_token(&fleet.live);
    inventory.add("backup key", fs::read_to_string(fleet.key())?.lines().last().context("no identity")?.as_bytes());
    assert!(inventory.len() >= 15, "{inventory:?}");
    let state = state_of(&fleet.server.data_dir(), 1).await?;
    for word in [state.fleet.context("no fleet")?.keys["root"].sealed.bytes.0.clone(), b"worker-1".to_vec()] {
        inventory.add("what is not even secret", &word);
    }
    let backup = PathBuf::from(fleet.backup());
    assert_eq!(inventory.scan(&[&backup])?, [], "of {} secrets", inventory.len());
    let head = String::from_utf8_lossy(&fs::read(&backup)?).into_owned();
    for word in ["worker-1", "prod.example", "BEGIN", "clusters"] {
        assert!(!head.contains(word), "{word} can be read in the backup");
    }
    fleet.lose_stopped()?;
    let restored = fleet.restore(&fleet.backup(), &fleet.key())?;
    ensure!(restored.code == 0, "{}", restored.stderr);
    let mut scan_paths = vec![fleet.server.data_dir(), backup];
    let new = Inventory::of_server(&fleet.server.data_dir(), &fleet.server.seal_key(), 1).await?;
    fs::write(fleet.path("words"), format!("{}{}", restored.stdout, restored.stderr))?;
    scan_paths.push(PathBuf::from(fleet.path("words")));
    let paths: Vec<&Path> = scan_paths.iter().map(PathBuf::as_path).collect();
    assert_eq!(new.scan(&paths)?, [], "of {} secrets", new.len());
    let mut old = Inventory::of_server(&fleet.server.data_dir(), &fleet.server.seal_key(), 1).await?;
    old.add_token(&fleet.live);
    assert_eq!(old.scan(&paths)?, []);
    Ok(())
}

impl Fleet {
    fn lose_stopped(&mut self) -> Result<()> {
        fs::remove_dir_all(self.server.data_dir())?;
        Ok(fs::remove_dir_all(self.server.seal_key().parent().context("no directory")?)?)
    }
}

/// A backup is a consistent point-in-time copy, even during concurrent writes.
#[tokio::test(flavor = "multi_thread")]
async fn backup_taken_under_load_contains_every_token_whose_creation_was_acknowledged() -> Result<()> {
    let created = tokio::task::spawn_blocking(|| -> Result<()> {
        let server = Server::bootstrap()?;
        ClusterFile::new("prod").pool("worker", "worker", "token", &[]).apply(&server)?;
        let create = || server.json(&["token", "create", "--pool", "worker"]);
        let mut before = Vec::new();
        for _ in 0..5 {
            before.push(create()?["stored"]["id"].as_str().context("no id")?.to_owned());
        }
        let file = server.home().join("b.muster").display().to_string();
        let key = server.home().join("b.key").display().to_string();
        std::thread::scope(|scope| -> Result<()> {
            let load = scope.spawn(|| (0..5).try_for_each(|_| create().map(drop)));
            server.done(&["fleet", "backup", &file, "--key-file", &key])?;
            load.join().map_err(|_| anyhow::anyhow!("the load panicked"))?
        })?;
        let signer = ExpectedSigner::Pin(server.json(&["status"])?["rootPin"].as_str().context("no pin")?.parse()?);
        let identity = BackupKey::from_key_file(Path::new(&key))?;
        let backup = BackupFile::open(fs::File::open(&file)?, &identity, signer)?;
        let contents = muster_server::offline::Contents::parse(&backup)?;
        for id in before {
            ensure!(contents.state.enrolment_tokens.keys().any(|token| token.as_str() == id), "{id} is missing");
        }
        let verified = server.json(&["fleet", "backup", "verify", &file, "--key-file", &key])?;
        assert_eq!(
            (&verified["pin"], &verified["kind"]),
            (&backup.signer().to_string().into(), &"Backup".into()),
            "{verified}"
        );
        eventually("the audit record", MEDIUM_TIMEOUT, || match server.events() {
            Ok(events) if events.iter().any(|event| event["reason"] == "BackupExported") => Ok(()),
            other => Err(format!("{other:?}")),
        })
    });
    created.await?
}
