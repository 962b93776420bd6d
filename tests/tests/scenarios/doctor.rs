//! Tests the troubleshooting commands `muster doctor` and `muster fleet support`.

use std::fs;
use std::net::TcpListener;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, Result, ensure};
use muster_tests::secrets::Inventory;
use muster_tests::{ClusterFile, Enrolment, Fleet, MEDIUM_TIMEOUT, Machine, Server, ServerSettings, eventually};
use serde_json::Value;

/// Returns the findings on the topic `about` from the JSON output of `muster doctor`.
fn findings(output: &muster_tests::Output, about: &str) -> Result<Vec<Value>> {
    let diagnosis: Value = serde_json::from_str(&output.stdout).with_context(|| format!("no JSON: {output:?}"))?;
    assert_eq!(diagnosis["kind"], "Diagnosis", "{diagnosis}");
    let findings = diagnosis["problems"].as_array().cloned().unwrap_or_default();
    Ok(findings.into_iter().filter(|finding| finding["subject"] == about).collect())
}

#[test]
fn doctor_detects_a_port_conflict_or_invalid_setting_before_the_server_first_starts() -> Result<()> {
    let server = Server::prepared("info")?;
    let settings = server.settings_file().display().to_string();
    let doctor = ["doctor", "--settings", &settings, "-o", "json"];
    let output = server.muster(&doctor)?;
    for about in ["ports", "settings", "data", "seal key", "context"] {
        assert_eq!(findings(&output, about)?, [] as [Value; 0], "{output:?}");
    }
    assert!(!server.data_dir().exists(), "doctor created the data directory");

    let _other = TcpListener::bind((server.address(), 9444))?;
    let output = server.muster(&doctor)?;
    let found = findings(&output, "ports")?;
    assert_eq!((output.code, found.len()), (3, 1), "{output:?}");
    assert_eq!(found[0]["what"], "in use by another process: port 9444 (nodes)");

    let contexts = server.home().join("contexts.toml");
    fs::write(&contexts, "current_context = prod")?;
    let output = server.muster(&[&doctor[..], &["--config", &contexts.display().to_string()]].concat())?;
    let found = findings(&output, "context")?;
    assert!(
        found.len() == 1 && found[0]["what"].as_str().is_some_and(|what| what.contains("contexts.toml")),
        "{output:?}"
    );

    fs::write(&settings, fs::read_to_string(&settings)?.replace("data_dir", "data_dri"))?;
    let output = server.muster(&["doctor", "--settings", &settings])?;
    assert_eq!(output.code, 3, "{output:?}");
    assert!(output.stdout.contains("did you mean server.data_dir?"), "{output:?}");
    Ok(())
}

/// A fleet of 2 servers with a cluster, unused tokens and joined machines.
struct Fixture {
    fleet: Fleet,
    lines: Vec<Enrolment>,
    machines: Vec<Machine>,
    /// The directory of the unpacked support bundle.
    archive: PathBuf,
}

fn collect() -> Result<Fixture> {
    let mut fleet = Fleet::with(1, &ServerSettings::default())?;
    let file = ClusterFile::new("prod").pool("cp", "control-plane", "bound", &["cp-1"]);
    let lines = file.pool("worker", "worker", "bound", &["worker-1", "worker-2"]).apply(&fleet.servers[0])?;
    let mut machines = Vec::new();
    for enrolment in &lines[..2] {
        let mut machine = fleet.machine(&enrolment.node)?;
        machine.paste(&enrolment.line, "")?;
        machines.push(machine);
    }
    fleet.add_learner(&ServerSettings::default())?;
    fleet.run_ok(&["wait", "cluster/prod", "--for", "control-planes=1,workers=1", "--timeout", "2m"])?;
    fleet.servers[1].stop()?;
    check_stopped_server_is_reported(&fleet)?;
    let archive = support(&fleet)?;
    Ok(Fixture { fleet, lines, machines, archive })
}

fn check_stopped_server_is_reported(fleet: &Fleet) -> Result<()> {
    let settings = fleet.servers[0].settings_file().display().to_string();
    let found = eventually("doctor names the server that was stopped", MEDIUM_TIMEOUT, || {
        let output = fleet.muster(&["doctor", "--settings", &settings, "-o", "json"]);
        let output = output.map_err(|error| format!("{error:#}"))?;
        let found = findings(&output, &format!("server {}", fleet.id(1))).map_err(|error| format!("{error:#}"))?;
        match found.into_iter().find(|finding| finding["severity"] == "broken") {
            Some(finding) if output.code == 3 => Ok(finding),
            _ => Err(format!("{output:?}")),
        }
    })?;
    let text = |key: &str| found[key].as_str().unwrap_or_default().to_owned();
    let name = format!("server {} ({}:9446) does not answer", fleet.id(1), fleet.servers[1].address());
    assert!(text("what").starts_with(&name) && text("reason").contains("nothing listens on the port"), "{found}");
    assert!(found["fix"][0]["commands"][0] == "systemctl start muster", "{found}");
    Ok(())
}

/// Creates, unpacks and checks a support bundle. Returns its directory.
fn support(fleet: &Fleet) -> Result<PathBuf> {
    let home = fleet.servers[0].home();
    let (path, directory) = (home.join("bundle.tar.gz"), home.join("bundle"));
    let (file, log) = (path.display().to_string(), fleet.servers[0].log_file().display().to_string());
    let settings = fleet.servers[0].settings_file().display().to_string();
    let args = ["fleet", "support", &file, "--settings", &settings, "--log-file", &log];
    let printed = fleet.run_ok(&args)?;
    assert_eq!(fs::metadata(&path)?.permissions().mode() & 0o777, 0o600);
    let again = fleet.muster(&args)?;
    assert_eq!(again.code, 4, "the existing bundle was overwritten: {again:?}");
    fs::create_dir(&directory)?;
    let unpacked = Command::new("tar").arg("-xzf").arg(&path).arg("-C").arg(&directory).status()?;
    ensure!(unpacked.success(), "{} can't be unpacked", path.display());
    let inside = directory.join("muster-support");
    let contents = fs::read_to_string(inside.join("CONTENTS.txt"))?;
    assert!(printed.contains(&contents), "the output differs from CONTENTS.txt: {printed}\n{contents}");
    assert!(contents.contains("nothing listens on the port"), "an unresponsive server must be listed: {contents}");
    for file in ["doctor.txt", "host/server.toml", "host/server.log", "host/metrics.txt", "fleet/events.json"] {
        assert!(fs::metadata(inside.join(file))?.len() > 100, "{file}");
    }
    assert_eq!(fs::read_to_string(inside.join("fleet/facts.txt"))?.matches("UUID:").count(), 2);
    let nodes: Value = serde_json::from_str(&fs::read_to_string(inside.join("fleet/nodes.json"))?)?;
    assert_eq!(nodes["items"].as_array().map(Vec::len), Some(2), "{nodes}");
    Ok(inside)
}

/// Concatenates the names and contents of all files under a directory.
fn texts(directory: &Path) -> Result<String> {
    let mut all = String::new();
    for entry in fs::read_dir(directory)? {
        let path = entry?.path();
        all.push_str(&format!("\n{}\n", path.file_name().unwrap_or_default().to_string_lossy()));
        all.push_str(&if path.is_dir() { texts(&path)? } else { fs::read_to_string(&path)? });
    }
    Ok(all)
}

async fn inventory(fixture: &Fixture) -> Result<Inventory> {
    let server = &fixture.fleet.servers[0];
    let mut inventory = Inventory::of_server(&server.data_dir(), &server.seal_key(), 1).await?;
    for enrolment in &fixture.lines {
        inventory.add_token(enrolment.line.split_whitespace().nth(1).context("no token in the command")?);
    }
    for machine in &fixture.machines {
        let key = fs::read(machine.state_dir().join("identity-1.key"))?;
        inventory.add_private_key(machine.name(), &key)?;
    }
    inventory.add_private_key("user's key", &fs::read(server.home().join("user/local.key"))?)?;
    Ok(inventory)
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: slow"]
async fn support_bundle_contains_no_secrets() -> Result<()> {
    let mut fixture = tokio::task::spawn_blocking(collect).await??;
    fixture.fleet.servers[0].kill()?;
    let inventory = inventory(&fixture).await?;
    assert!(inventory.len() > 10, "only {} secrets are known", inventory.len());
    assert_eq!(inventory.scan(&[fixture.archive.as_path()])?, [], "of {} secrets", inventory.len());

    let text = texts(&fixture.archive)?;
    for expected in ["cp-1", "worker-1", "prod.example", "The bundle is not anonymous"] {
        assert!(text.contains(expected), "{expected} is missing from the bundle");
    }
    Ok(())
}
