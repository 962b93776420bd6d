//! Tests key and certificate rotation on a running 3-server fleet. No command may fail, no machine
//! may be disrupted, and replaced credentials must stop working.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread;

use anyhow::{Context as _, Result, ensure};
use muster_tests::raw::{self, Outcome};
use muster_tests::secrets::state_of;
use muster_tests::{ClusterFile, Fleet, LONG_TIMEOUT, MEDIUM_TIMEOUT, Machine, Server, ServerSettings, eventually};
use serde_json::Value;

/// Starts a 3-server fleet with a cluster and a control plane, so that it has secrets in use.
fn fleet_with_control_plane() -> Result<(Fleet, Machine)> {
    let fleet = Fleet::of(3)?;
    let file = ClusterFile::new("prod").pool("cp", "control-plane", "bound", &["cp-1"]);
    let lines = file.pool("worker", "worker", "token", &[]).apply(&fleet.servers[0])?;
    let mut machine = fleet.servers[0].machine("cp-1")?;
    machine.paste(&lines[0].line, "")?;
    fleet.run_ok(&["wait", "cluster/prod", "--for", "control-planes=1", "--timeout", "2m"])?;
    Ok((fleet, machine))
}

/// Creates tokens continuously while `work` runs. Fails if any creation fails.
fn under_load<T>(fleet: &Fleet, work: impl FnOnce() -> Result<T>) -> Result<T> {
    let (over, created) = (AtomicBool::new(false), AtomicU64::new(0));
    let (done, loaded) = thread::scope(|scope| {
        let load = scope.spawn(|| -> Result<()> {
            while !over.load(Ordering::Relaxed) {
                fleet.run_ok(&["token", "create", "--cluster", "prod", "--pool", "worker"])?;
                created.fetch_add(1, Ordering::Relaxed);
            }
            Ok(())
        });
        let done = work();
        over.store(true, Ordering::Relaxed);
        (done, load.join())
    });
    loaded.map_err(|_| anyhow::anyhow!("the load panicked"))?.context("a command failed meanwhile")?;
    ensure!(created.load(Ordering::Relaxed) > 0, "there was no load");
    done
}

fn data_keys(seal: &Value) -> Vec<(u64, u64)> {
    let number = |value: &Value| value.as_u64().or_else(|| value.as_str()?.parse().ok()).unwrap_or(0);
    let keys = seal["dataKeys"].as_array().cloned().unwrap_or_default();
    keys.iter().map(|key| (number(&key["number"]), number(&key["secrets"]))).collect()
}

#[test]
#[ignore = "e2e: slow"]
fn rotating_the_data_key_reencrypts_all_secrets_and_deletes_the_old_key() -> Result<()> {
    let (mut fleet, _machine) = fleet_with_control_plane()?;
    let before = data_keys(&fleet.json(&["fleet", "seal", "status"])?);
    ensure!(before.len() == 1 && before[0].0 == 1 && before[0].1 > 5, "{before:?}");
    under_load(&fleet, || {
        for last in [2, 3] {
            fleet.run_ok(&["fleet", "seal", "rotate"])?;
            eventually("only the new data key", LONG_TIMEOUT, || {
                let keys = fleet.json(&["fleet", "seal", "status"]).map(|seal| data_keys(&seal));
                let keys = keys.map_err(|error| format!("{error:#}"))?;
                let is_done = keys.len() == 1 && keys[0].0 == last && keys[0].1 >= before[0].1;
                if is_done { Ok(()) } else { Err(format!("{keys:?}")) }
            })?;
        }
        Ok(())
    })?;
    // Operations that need secrets still work after every server has restarted.
    for server in &mut fleet.servers {
        server.stop()?;
        server.start()?;
        server.wait_ready()?;
    }
    fleet.run_ok(&["node", "join-command", "--cluster", "prod"])?;
    let events = fleet.servers[0].events()?;
    let count_events = |reason: &str| events.iter().filter(|event| event["reason"] == reason).count();
    assert_eq!((count_events("EpochStarted"), count_events("EpochEnded")), (2, 2), "{events:?}");
    Ok(())
}

fn with_seal(server: &Server, lines: &str) -> Result<()> {
    let path = server.home().join("server.toml");
    let text = fs::read_to_string(&path)?;
    let rest = text.split("[seal]").next().context("settings")?;
    Ok(fs::write(path, format!("{rest}\n[seal]\n{lines}\n"))?)
}

fn new_key(server: &Server) -> Result<PathBuf> {
    use std::os::unix::fs::PermissionsExt as _;
    let path = server.home().join("new-seal.key");
    let mut key = [0_u8; 32];
    std::io::Read::read_exact(&mut fs::File::open("/dev/urandom")?, &mut key)?;
    fs::write(&path, key)?;
    fs::set_permissions(&path, fs::Permissions::from_mode(0o600))?;
    Ok(path)
}

fn restart(server: &mut Server) -> Result<()> {
    server.stop()?;
    server.start()?;
    server.wait_ready()
}

fn wait_for_log(server: &Server, what: &str) -> Result<()> {
    eventually(what, LONG_TIMEOUT, || if server.log().contains(what) { Ok(()) } else { Err("not yet".to_owned()) })
}

#[test]
#[ignore = "e2e: slow"]
fn old_seal_key_can_be_deleted_after_restarting_with_a_new_one() -> Result<()> {
    let (mut fleet, _machine) = fleet_with_control_plane()?;
    for number in 0..3 {
        let server = &mut fleet.servers[number];
        let (old, new) = (server.seal_key(), new_key(server)?);
        let both = format!("path = {:?}\nprevious = {:?}", new.display().to_string(), old.display().to_string());
        with_seal(server, &both)?;
        restart(server)?;
        wait_for_log(server, "this server's seal key was changed")?;
        with_seal(server, &format!("path = {:?}", new.display().to_string()))?;
        fs::remove_file(&old)?;
        restart(server)?;
        fleet.run_ok(&["node", "join-command", "--cluster", "prod"])?;
    }
    // Restart the leader and create a join command, to check that the next leader can also unseal
    // its secrets.
    for _ in 0..2 {
        let leader = fleet.leader()?;
        restart(&mut fleet.servers[leader])?;
        fleet.run_ok(&["node", "join-command", "--cluster", "prod"])?;
    }
    Ok(())
}

/// Wrong current and previous seal keys leave the server sealed and its identity file unchanged.
#[tokio::test]
#[ignore = "e2e: slow"]
async fn wrong_seal_key_leaves_identity_file_unchanged() -> Result<()> {
    let (mut server, old, new) = tokio::task::spawn_blocking(|| -> Result<_> {
        let mut server = Server::bootstrap()?;
        let (old, new) = (server.seal_key(), new_key(&server)?);
        server.stop()?;
        Ok((server, old, new))
    })
    .await??;
    let identity = server.data_dir().join("identity.json");
    let before = fs::read(&identity)?;
    let copies = state_of(&server.data_dir(), 1).await?.fleet.context("no fleet")?.epochs;
    tokio::task::spawn_blocking(move || -> Result<()> {
        let only_new = format!("path = {:?}", new.display().to_string());
        let in_vain = format!("{only_new}\nprevious = {:?}", new.display().to_string());
        for settings in [&only_new, &in_vain] {
            with_seal(&server, settings)?;
            server.start()?;
            wait_for_log(&server, "this server is sealed")?;
            server.kill()?;
            assert_eq!(fs::read(&identity)?, before, "{settings}");
        }
        with_seal(&server, &format!("path = {:?}", old.display().to_string()))?;
        server.start()?;
        server.wait_ready()?;
        server.stop()
    })
    .await??;
    assert!(!copies.is_empty());
    Ok(())
}

#[test]
#[ignore = "e2e: slow"]
fn user_keeps_the_same_private_key_after_renewing_their_certificate() -> Result<()> {
    let (fleet, _machine) = fleet_with_control_plane()?;
    let user = fleet.servers[0].home().join("user");
    let read = |end: &str| -> Result<Vec<(PathBuf, Vec<u8>)>> {
        let files = fs::read_dir(&user)?.map(|file| Ok(file?.path())).collect::<Result<Vec<_>>>()?;
        let files = files.into_iter().filter(|path| path.extension().is_some_and(|found| found == end));
        files.map(|path| Ok((path.clone(), fs::read(Path::new(&path))?))).collect()
    };
    let (certificates, keys) = (read("crt")?, read("key")?);
    ensure!(!certificates.is_empty() && !keys.is_empty(), "{certificates:?}");
    under_load(&fleet, || fleet.run_ok(&["user", "renew"]))?;
    assert_ne!(read("crt")?, certificates);
    assert_eq!(read("key")?, keys);
    fleet.run_ok(&["get", "servers"])?;
    let events = fleet.servers[0].events()?;
    assert!(events.iter().any(|event| event["reason"] == "UserRenewed"), "{events:?}");
    Ok(())
}

/// Simulates the response to a compromised voter.
#[test]
#[ignore = "e2e: slow"]
fn ca_rotation_keeps_machines_connected_and_invalidates_old_certificates() -> Result<()> {
    let (mut fleet, machine) = fleet_with_control_plane()?;
    let learner = fleet.add_learner(&ServerSettings::default())?;
    let old = fleet.endpoint()?;
    // An attacker with the old keys can impersonate a voter and keep that connection open.
    let runtime = tokio::runtime::Runtime::new()?;
    let attacker = runtime.block_on(raw::connect_as_peer(&fleet.servers[0], &fleet.servers[2]))?;
    let call_peer = || runtime.block_on(raw::call(attacker.clone(), "/muster.internal.raft.v1.PeerService/Invoke"));
    under_load(&fleet, || {
        fleet.run_ok(&["fleet", "ca", "rotate"])?;
        eventually("all clients follow the rotation", LONG_TIMEOUT, || {
            let now = fleet.json(&["fleet", "ca", "status"]).map_err(|error| format!("{error:#}"))?;
            let is_done =
                now["previousPin"] != "" && now["serversBehind"] == serde_json::json!([]) && now["nodesBehind"] == "0";
            if is_done { Ok(()) } else { Err(now.to_string()) }
        })
    })?;
    let new = fleet.endpoint()?;
    ensure!(old.pin != new.pin, "{}", old.pin);
    // Both pins are valid during the rotation, and a restarted server can rejoin.
    for (name, endpoint) in [("old", &old), ("new", &new)] {
        let mut another = fleet.machine(name)?;
        another.run(endpoint, None, &[])?;
        another.wait_log(MEDIUM_TIMEOUT, &["waiting for approval"])?;
    }
    restart(&mut fleet.servers[1])?;
    ensure!(matches!(call_peer()?, Outcome::Served(_)));
    under_load(&fleet, || {
        fleet.run_ok(&["fleet", "ca", "finish", "--yes"])?;
        eventually("the attacker's connection to be closed", MEDIUM_TIMEOUT, || match call_peer() {
            Ok(Outcome::Rejected(_)) => Ok(()),
            other => Err(format!("{other:?}")),
        })
    })?;
    let mut late = fleet.machine("late")?;
    late.run(&old, None, &[])?;
    late.wait_log(MEDIUM_TIMEOUT, &["the pin does not match"])?;
    for number in [0, learner] {
        restart(&mut fleet.servers[number])?;
    }
    let nodes = fleet.json(&["get", "nodes"])?;
    let joined = nodes["items"].as_array().into_iter().flatten().find(|node| node["name"] == "cp-1");
    ensure!(joined.is_some_and(|node| node["phase"] == "Ready"), "{nodes}");
    ensure!(machine.log().matches("enrolled").count() == 1, "{}", machine.log());
    // The host's local user has also moved to the new CAs.
    fleet.servers[0].done(&["status"])?;
    // A new server can replay a log that starts with the old CAs.
    fleet.add_learner(&ServerSettings::default())?;
    Ok(())
}
