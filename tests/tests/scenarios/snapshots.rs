//! Tests etcd snapshots from simulated machines: storage on real servers and export by a user.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::PathBuf;
use std::process::Command;

use anyhow::{Context as _, Result, ensure};
use muster_tests::{Clock, ClusterFile, Fleet, LONG_TIMEOUT, Server, ServerSettings, eventually};
use serde_json::{Value, json};

/// Marker text in a simulated machine's etcd database.
const SIMULATED_SNAPSHOT_MARKER: &str = "this snapshot is made up";
const LIST: [&str; 4] = ["get", "snapshots", "--cluster", "prod"];

fn cluster_file() -> ClusterFile {
    ClusterFile::new("prod").pool("cp", "control-plane", "bound", &["cp1"])
}

/// Waits until the command's JSON output has `value` at the JSON pointer `json_path`.
fn wait_for_json(server: &Server, command: &[&str], json_path: &str, value: &Value) -> Result<()> {
    eventually(&format!("{command:?} has {value} at {json_path}"), LONG_TIMEOUT, || {
        let printed = server.muster(&[command, &["-o", "json"]].concat()).map_err(|error| error.to_string())?;
        let json: Value = serde_json::from_str(&printed.stdout).unwrap_or_default();
        if json.pointer(json_path) == Some(value) { Ok(()) } else { Err(format!("{printed:?}")) }
    })
}

fn copies(server: &Server) -> Result<Vec<PathBuf>> {
    fs::read_dir(server.data_dir().join("etcd-snapshots"))?.map(|entry| Ok(entry?.path())).collect()
}

/// Exports the newest etcd snapshot from `server` to the file `name` and checks its contents with
/// tar.
fn export_and_check(server: &Server, name: &str) -> Result<()> {
    let file = server.home().join(name).display().to_string();
    let url = format!("https://{}:9445", server.address());
    server.done(&["cluster", "snapshot", "export", "prod", &file, "--server", &url])?;
    assert_eq!(fs::metadata(&file)?.permissions().mode() & 0o777, 0o600);
    for (path, text) in [
        ("etcd.db", SIMULATED_SNAPSHOT_MARKER),
        ("kubeadm.yaml", "name: cp1"),
        ("files/etc/kubernetes/pki/etcd/ca.key", "PRIVATE KEY"),
    ] {
        let read = Command::new("tar").args(["-xOf", &file, path]).output()?;
        let content = String::from_utf8_lossy(&read.stdout).replace('"', "");
        ensure!(read.status.success() && content.contains(text), "{path}: {}", String::from_utf8_lossy(&read.stderr));
    }
    Ok(())
}

#[test]
#[ignore = "e2e: slow"]
fn etcd_snapshot_remains_available_when_one_of_its_copies_is_corrupted_or_lost() -> Result<()> {
    let mut fleet = Fleet::of(3)?;
    let lines = cluster_file().apply(&fleet.servers[0])?;
    let refused = fleet.muster(&["cluster", "snapshot", "take", "prod"])?;
    ensure!(refused.code != 0 && refused.stderr.contains("no joined control plane"), "{refused:?}");
    let mut machine = fleet.machine("cp1")?;
    machine.paste(&lines[0].line, "")?;
    fleet.run_ok(&["wait", "cluster/prod", "--for", "control-planes=1", "--timeout", "2m"])?;
    let taken = fleet.run_ok(&["cluster", "snapshot", "take", "prod"])?;
    ensure!(taken.contains("cp1 (simulated)"), "{taken}");
    wait_for_json(&fleet.servers[0], &LIST, "/items/0/servers", &json!(["1", "2", "3"]))?;
    let described = fleet.run_ok(&["describe", "cluster", "prod"])?;
    ensure!(described.contains("ago by cp1 (simulated), on servers 1,2,3"), "{described}");
    let copy = copies(&fleet.servers[0])?.pop().context("no copy")?;
    let whole = fs::read(&copy)?;
    ensure!(!String::from_utf8_lossy(&whole).contains(SIMULATED_SNAPSHOT_MARKER), "it is not encrypted");

    let home = fleet.servers[0].home().to_owned();
    let path = |name: &str| home.join(name).display().to_string();
    fleet.run_ok(&["user", "add", "ann", "--role", "approver", "--to", &path("ann")])?;
    let as_ann = ["cluster", "snapshot", "export", "prod", &path("ann.tar"), "--config", &path("ann/config.toml")];
    let refused = fleet.servers[0].muster(&as_ann)?;
    ensure!(refused.stderr.contains("may not do this") && !home.join("ann.tar").exists(), "{refused:?}");

    fs::write(&copy, &whole[..whole.len() - 1])?;
    export_and_check(&fleet.servers[0], "first.tar")?;
    ensure!(fleet.run_ok(&["fleet", "audit", "list"])?.contains("etcd snapshot 1 and the keys of cluster prod"));

    // Removing a server also rotates the data key.
    let lost = if fleet.leader()? == 2 { 1 } else { 2 };
    fleet.servers[lost].kill()?;
    fleet.run_ok(&["server", "remove", &fleet.id(lost).to_string(), "--yes"])?;
    let new = fleet.add_learner(&ServerSettings::default())?;
    fleet.promote(new)?;
    wait_for_json(&fleet.servers[0], &LIST, "/items/0/servers", &json!(["1", fleet.id(3 - lost).to_string(), "4"]))?;
    wait_for_json(&fleet.servers[0], &["fleet", "seal", "status"], "/dataKeys/0/number", &json!(2))?;
    assert_eq!(copies(&fleet.servers[new])?.len(), 1);
    let is_repaired = || fs::read(&copy).is_ok_and(|now| now == whole);
    eventually("the damaged copy is replaced", LONG_TIMEOUT, || is_repaired().then_some(()).ok_or(String::new()))?;
    export_and_check(&fleet.servers[0], "second.tar")?;

    let key = ["--key-file", &path("backup.key")];
    let status = fleet.json(&["status"])?;
    let pin = ["--ca", status["rootPin"].as_str().context("no pin")?];
    fleet.run_ok(&[&["fleet", "backup", &path("fleet.muster")], key.as_slice()].concat())?;
    machine.kill()?;
    fleet.servers.iter_mut().filter(|server| server.runs()).try_for_each(Server::kill)?;
    let (server, settings) = (&mut fleet.servers[0], ["--config", &path("server.toml")]);
    server.done(&[&["fleet", "storage", "backup", &path("stopped.muster")], key.as_slice(), &settings].concat())?;
    let verified = server.done(&[&["fleet", "backup", "verify", &path("stopped.muster")], key.as_slice()].concat())?;
    ensure!(verified.contains("1 etcd snapshots"), "{verified}");
    ["data", "data-seal", "user"].iter().try_for_each(|directory| fs::remove_dir_all(home.join(directory)))?;
    server.done(&[&["fleet", "restore", &path("fleet.muster")], key.as_slice(), &pin, &settings].concat())?;
    server.start()?;
    server.wait_ready()?;
    wait_for_json(server, &LIST, "/items/0/servers", &json!(["1"]))?;
    export_and_check(server, "third.tar")?;

    // Exits with 1, because no agent is left to restore automatic approval of certificate renewals.
    server.muster(&["cluster", "delete", "prod", "--force", "--yes"])?;
    eventually("the file is deleted with its cluster", LONG_TIMEOUT, || {
        if copy.exists() { Err("it is there".into()) } else { Ok(()) }
    })
}

#[test]
#[ignore = "e2e: slow"]
fn snapshot_without_quorum_is_taken_by_the_chosen_control_plane() -> Result<()> {
    let server = Server::bootstrap()?;
    let mut machine = server.machine("cp1")?;
    machine.paste(&cluster_file().apply(&server)?[0].line, "")?;
    server.done(&["wait", "cluster/prod", "--for", "control-planes=1", "--timeout", "2m"])?;
    server.done(&["cluster", "snapshot", "take", "prod"])?;
    let salvage = ["cluster", "snapshot", "take", "prod", "--without-quorum", "--node"];
    let refused = server.muster(&[salvage.as_slice(), &["cp9"]].concat())?;
    ensure!(refused.code != 0 && refused.stderr.contains("there is no node"), "{refused:?}");
    let taken = server.done(&[salvage.as_slice(), &["cp1"]].concat())?;
    ensure!(taken.contains("(without quorum)") && taken.contains("v1."), "{taken}");
    wait_for_json(&server, &LIST, "/items/1/withoutQuorum", &json!(true))
}

#[test]
#[ignore = "e2e: needs age"]
fn backups_and_etcd_snapshots_can_be_extracted_with_the_standard_age_and_tar_tools() -> Result<()> {
    let server = Server::bootstrap()?;
    let mut machine = server.machine("cp1")?;
    machine.paste(&cluster_file().apply(&server)?[0].line, "")?;
    server.done(&["wait", "cluster/prod", "--for", "control-planes=1", "--timeout", "2m"])?;
    server.done(&["cluster", "snapshot", "take", "prod"])?;
    let directory = server.home().join("stock");
    fs::create_dir(&directory)?;
    let path = |name: &str| directory.join(name).display().to_string();
    let check = |script: &str, expected: &str| {
        let output = Command::new("bash").args(["-euo", "pipefail", "-c", script]).current_dir(&directory).output()?;
        let is_found = String::from_utf8_lossy(&output.stdout).contains(expected);
        ensure!(output.status.success() && is_found, "{script}: {}", String::from_utf8_lossy(&output.stderr));
        Ok(())
    };
    check("age-keygen -o key; age-keygen -y key", "age1")?;
    server.done(&["fleet", "backup", &path("backup"), "--key-file", &path("key")])?;
    check("age -d -i key backup | tar -x; cat state.json", "prod")?;
    check(
        "cd etcd-snapshots/prod; age -d -i identity.txt snapshot.tar.age | tar -xO etcd.db",
        SIMULATED_SNAPSHOT_MARKER,
    )?;
    server.done(&["cluster", "snapshot", "export", "prod", &path("export"), "--key-file", &path("key")])?;
    check("age -d -i key export | tar -xO etcd.db", SIMULATED_SNAPSHOT_MARKER)
}

#[test]
#[ignore = "e2e: slow"]
fn status_reports_a_cluster_that_has_had_no_etcd_snapshot_for_hours() -> Result<()> {
    let clock = Clock::new()?;
    let settings = ServerSettings { clock: Some(clock.clone()), ..ServerSettings::default() };
    let mut fleet = Fleet::with(1, &settings)?;
    fleet.add_learner(&settings)?;
    let (voter, file) = (&fleet.servers[0], cluster_file());
    let line = file.apply(voter)?.remove(0).line;
    let mut machine = fleet.machine("cp1")?;
    machine.set_clock(&clock);
    machine.paste(&line, "")?;
    fleet.run_ok(&["wait", "cluster/prod", "--for", "control-planes=1", "--timeout", "2m"])?;
    ensure!(fleet.run_ok(&["describe", "cluster", "prod"])?.contains("none yet"));
    clock.set(3_600)?;
    wait_for_json(voter, &LIST, "/items/0/servers", &json!(["1", "2"]))?;

    machine.kill()?;
    clock.set(5 * 3_600)?;
    let is_reported =
        || fleet.muster(&["status"]).map(|status| status.stdout.contains("prod has had no etcd snapshot"));
    eventually("status says that it is too old", LONG_TIMEOUT, || {
        is_reported().unwrap_or_default().then_some(()).ok_or(String::new())
    })?;
    let off = file.text().replace("spec:\n", "spec:\n  etcdSnapshots: false\n");
    ensure!(voter.muster_with(&["cluster", "apply", "-f", "-"], &off)?.code == 0 && !is_reported()?);
    export_and_check(voter, "kept.tar")
}
