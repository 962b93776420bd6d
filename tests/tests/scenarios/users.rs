//! Tests user accounts: roles, revocation and the audit log.

use std::fs;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use muster_tests::{ClusterFile, Fleet, SHORT_TIMEOUT, Server, eventually};

/// Time limit for a revocation to take effect.
const REVOCATION_DELAY_MAX: Duration = Duration::from_secs(5);

/// Adds a user and returns the path of the user's config file.
fn add(server: &Server, name: &str, role: &str) -> Result<String> {
    let directory = server.home().join(name).display().to_string();
    server.done(&["user", "add", name, "--role", role, "--to", &directory])?;
    Ok(format!("{directory}/config.toml"))
}

#[test]
#[ignore = "e2e: slow"]
fn revoking_a_user_closes_their_open_watch_streams() -> Result<()> {
    let server = Server::bootstrap()?;
    ClusterFile::new("prod").pool("worker", "worker", "token", &[]).apply(&server)?;
    let ann = add(&server, "ann", "viewer")?;
    let status = server.muster(&["status", "--config", &ann])?;
    ensure!(status.code == 0, "{status:?}");
    let refused = server.muster(&["token", "create", "--pool", "worker", "--config", &ann])?;
    ensure!(refused.code != 0 && refused.stderr.contains("user ann may not do this"), "{refused:?}");
    let (watched, after) = thread::scope(|scope| -> Result<_> {
        let watching = scope.spawn(|| server.muster(&["get", "nodes", "-w", "--config", &ann]));
        eventually("an open stream", SHORT_TIMEOUT, || {
            let (_, metrics) = server.http("/metrics").map_err(|error| format!("{error:#}"))?;
            let is_open = metrics.lines().any(|line| line.contains("started") && line.contains("\"Watch\""));
            is_open.then_some(()).ok_or_else(|| "none".to_owned())
        })?;
        let started_at = Instant::now();
        server.done(&["user", "revoke", "ann", "--yes"])?;
        let watched = watching.join().map_err(|_| anyhow::anyhow!("the watch panicked"))??;
        Ok((watched, started_at.elapsed()))
    })?;
    ensure!(watched.stderr.contains("it was revoked") && after < REVOCATION_DELAY_MAX, "{after:?}: {watched:?}");
    let refused = server.muster(&["status", "--config", &ann])?;
    ensure!(refused.code != 0 && refused.stderr.contains("it was revoked"), "{refused:?}");
    let listed = server.done(&["get", "users"])?;
    ensure!(listed.contains("ann") && listed.contains("server-1") && listed.contains("admin"), "{listed}");
    Ok(())
}

#[test]
#[ignore = "e2e: slow"]
fn root_on_a_server_host_can_regain_admin_access_after_it_was_revoked() -> Result<()> {
    let server = Server::bootstrap()?;
    let last = server.muster(&["user", "revoke", "server-1", "--yes"])?;
    ensure!(last.code != 0 && last.stderr.contains("last administrator"), "{last:?}");
    let bob = add(&server, "bob", "admin")?;
    server.done(&["user", "revoke", "server-1", "--yes", "--config", &bob])?;
    ensure!(server.muster(&["status"])?.code != 0, "the host's user was revoked");
    // An empty key file requests a new key.
    let config = server.user_config();
    fs::write(config.with_file_name("local.key"), "")?;
    eventually("a new user of the host", 2 * SHORT_TIMEOUT, || {
        let status = server.muster(&["status"]).map_err(|error| format!("{error:#}"))?;
        if status.code == 0 { Ok(()) } else { Err(format!("{status:?}")) }
    })?;
    let events = server.events()?;
    let event_count = events.iter().filter(|event| event["reason"] == "UserAdded").count();
    ensure!(event_count == 3, "{events:?}");
    Ok(())
}

#[test]
fn tampered_audit_export_is_detected_offline() -> Result<()> {
    let mut server = Server::bootstrap()?;
    ClusterFile::new("prod").pool("worker", "worker", "token", &[]).apply(&server)?;
    add(&server, "ann", "viewer")?;
    server.done(&["user", "revoke", "ann", "--yes"])?;
    let listed = server.done(&["fleet", "audit", "list"])?;
    ensure!(listed.contains("CreateCluster") && listed.contains("RevokeUser"), "{listed}");
    let (export, edited) = (server.home().join("audit.jsonl"), server.home().join("edited.jsonl"));
    let text = server.done(&["fleet", "audit", "export"])?;
    fs::write(&export, &text)?;
    fs::write(&edited, text.replace("user ann", "user bob"))?;
    server.stop()?;
    let whole = server.done(&["fleet", "audit", "verify", &export.display().to_string()])?;
    ensure!(whole.contains("intact") && whole.contains("signed by server 1"), "{whole}");
    let refused = server.muster(&["fleet", "audit", "verify", &edited.display().to_string()])?;
    ensure!(refused.code != 0 && refused.stderr.contains("does not follow from the one before it"), "{refused:?}");
    Ok(())
}

#[test]
#[ignore = "e2e: slow"]
fn credentials_created_by_revoked_user_are_listed_and_revocable() -> Result<()> {
    let server = Server::bootstrap()?;
    ClusterFile::new("prod").pool("worker", "worker", "token", &[]).apply(&server)?;
    let at = |name: &str| server.home().join(name).display().to_string();
    let (ann, bot) = (add(&server, "ann", "admin")?, at("bot/config.toml"));
    let by = |config: &str, command: &[&str]| server.done(&[command, &["--config", config]].concat());
    by(&ann, &["user", "add", "bot", "--role", "admin", "--to", &at("bot")])?;
    by(&ann, &["server", "token", "create"])?;
    by(&ann, &["node", "join-command", "--cluster", "prod", "--node-name", "w9"])?;
    by(&ann, &["fleet", "backup", &at("backup"), "--key-file", &at("backup.key")])?;
    let token = by(&bot, &["token", "create", "--pool", "worker", "--quiet"])?;
    server.done(&["token", "create", "--pool", "worker"])?;

    let listed = server.done(&["user", "revoke", "ann", "--yes"])?;
    for what in ["user/bot", "\ntoken/", "server-token/", "join-line/", "backups: 1"] {
        ensure!(listed.matches(what).count() == 1, "{what}: {listed}");
    }
    by(&bot, &["status"])?;
    let output = server.muster(&["user", "revoke", "ann", "--with-grants"])?;
    ensure!(output.code == 2 && output.stderr.contains("user/bot"), "the prompt lists what is revoked: {output:?}");
    let ended = server.done(&["user", "revoke", "ann", "--with-grants", "--yes"])?;
    ensure!(
        ended.matches(" revoked").count() == 5 && ended.contains("backups: 1") && !ended.contains("revoke "),
        "{ended}"
    );
    ensure!(by(&bot, &["status"]).is_err());
    let mut machine = server.machine("late")?;
    machine.run(&server.endpoint()?, Some(token.trim()), &[])?;
    machine.wait_log(SHORT_TIMEOUT, &["was revoked"])?;
    Ok(())
}

#[test]
#[ignore = "e2e: slow"]
fn revoking_own_access_requires_force() -> Result<()> {
    let fleet = Fleet::of(2)?;
    let bob = add(&fleet.servers[0], "bob", "admin")?;
    for command in [["server", "remove", "1", "--yes"], ["user", "revoke", "server-1", "--yes"]] {
        let refused = fleet.muster(&command)?;
        let words = ["your own access as user server-1", "muster user add", "--force"];
        ensure!(refused.code == 4 && words.iter().all(|word| refused.stderr.contains(word)), "{refused:?}");
    }
    fleet.run_ok(&["user", "revoke", "server-1", "--yes", "--force"])?;
    let out = fleet.muster(&["status"])?;
    ensure!(out.code == 8 && out.stderr.contains("root on a voter's host"), "{out:?}");
    fleet.run_ok(&["server", "remove", "1", "--yes", "--config", &bob])?;
    Ok(())
}

#[test]
fn denied_calls_are_logged_once_with_user_and_rpc() -> Result<()> {
    let server = Server::bootstrap()?;
    let ann = add(&server, "ann", "viewer")?;
    for _ in 0..3 {
        ensure!(server.muster(&["fleet", "seal", "rotate", "--config", &ann])?.code == 8);
    }
    server.done(&["user", "revoke", "ann", "--yes"])?;
    ensure!(server.muster(&["status", "--config", &ann])?.code == 8);
    let log = server.log();
    let lines: Vec<&str> = log.lines().filter(|line| line.contains("refused") && line.contains("/user/ann")).collect();
    ensure!(lines.len() == 2 && lines[0].contains("RotateDataKey") && lines[1].contains("GetStatus"), "{lines:?}");
    Ok(())
}
