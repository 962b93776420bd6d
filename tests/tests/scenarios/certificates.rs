//! Tests certificate renewal and CA rotation on simulated control planes with the real binaries.

use anyhow::{Result, ensure};
use muster_tests::{ClusterFile, MEDIUM_TIMEOUT, Server, eventually};
use serde_json::Value;

/// Returns the completed renewal jobs, oldest first.
fn renewals(server: &Server) -> Result<Vec<Value>> {
    let listed: Value = serde_json::from_str(&server.done(&["get", "jobs", "-o", "json"])?)?;
    let jobs = listed["items"].as_array().into_iter().flatten();
    Ok(jobs.filter(|job| job["kind"] == "renew-certificates" && job["state"] == "Done").cloned().collect())
}

#[test]
#[ignore = "e2e: slow"]
fn control_planes_renew_their_certificates_one_at_a_time() -> Result<()> {
    let server = Server::bootstrap()?;
    let file = ClusterFile::new("prod").pool("cp", "control-plane", "bound", &["cp1", "cp2"]);
    let lines = file.apply(&server)?;
    let (mut first, mut second) = (server.machine("cp1")?, server.machine("cp2")?);
    first.paste(&lines[0].line, "")?;
    second.paste(&lines[1].line, "")?;
    server.done(&["wait", "cluster/prod", "--for", "control-planes=2"])?;
    server.wait_for_output(&["describe", "node", "cp1"], &["Certificate:", "etcd/peer.crt"])?;
    server.wait_for_output(
        &["describe", "cluster", "prod"],
        &["Certificates of control planes", "apiserver.crt", "due 2"],
    )?;

    first.set_fault("RenewalFails")?;
    let failed = server.muster(&["cluster", "renew", "prod"])?;
    ensure!(failed.code == 1 && failed.stderr.contains("1 of 2") && failed.stderr.contains("no space"), "{failed:?}");
    server.wait_for_output(&["status"], &["certificates of cp1 in prod are not renewed"])?;

    second.kill()?;
    server.wait_for_output(&["get", "clusters"], &["1 disconnected"])?;
    first.set_fault("")?;
    let short = file.text() + "  kubeadm: { cluster: { certificateValidityPeriod: 12s } }\n";
    let applied = server.muster_with(&["cluster", "apply", "-f", "-"], &short)?;
    ensure!(applied.code == 0, "{applied:?}");
    let held = server.muster(&["cluster", "renew", "prod"])?;
    ensure!(held.code == 1 && held.stderr.contains("cp2 is down") && held.stderr.contains("--force"), "{held:?}");
    let forced = server.muster(&["cluster", "renew", "prod", "--force"])?;
    ensure!(
        forced.code == 1 && forced.stdout.contains("cp1 has new") && forced.stderr.contains("1 of 2"),
        "{forced:?}"
    );

    // Renewal is now automatic: cp2 is renewed when it reconnects, and cp1 after 8 seconds.
    second.paste(&lines[1].line, "")?;
    let done = eventually("both are renewed twice", MEDIUM_TIMEOUT, || {
        let done = renewals(&server).map_err(|error| format!("{error:#}"))?;
        let twice = |name: &&str| done.iter().filter(|job| job["nodeName"] == **name).count() >= 2;
        if ["cp1", "cp2"].iter().all(twice) { Ok(done) } else { Err(format!("{done:?}")) }
    })?;
    let time = |job: &Value, field: &str| {
        serde_json::from_value(job[field].clone()).map(|at: muster_proto::Timestamp| (at.seconds, at.nanos))
    };
    for pair in done.windows(2) {
        ensure!(time(&pair[0], "finished")? <= time(&pair[1], "created")?, "{pair:?}");
    }
    Ok(())
}

#[test]
fn ca_rotation_stops_between_passes_and_can_be_undone() -> Result<()> {
    let server = Server::bootstrap()?;
    let lines = ClusterFile::new("prod").pool("cp", "control-plane", "bound", &["cp1"]).apply(&server)?;
    let mut machine = server.machine("cp1")?;
    machine.paste(&lines[0].line, "")?;
    server.done(&["wait", "cluster/prod", "--for", "ready"])?;
    let rotate = |options: &[&str]| server.done(&[&["cluster", "rotate-ca", "prod", "--yes"], options].concat());
    let pins = || -> Result<Vec<String>> {
        let json = server.done(&["get", "clusters", "prod", "-o", "json"])?;
        Ok(json.split('"').filter(|word| word.starts_with("sha256:")).map(str::to_owned).collect())
    };
    let before = pins()?;
    ensure!(!before.is_empty());

    rotate(&["--keys", "cluster", "--until", "trust"])?;
    let other = server.muster(&["cluster", "rotate-ca", "prod", "--yes", "--keys", "etcd"])?;
    ensure!(other.code != 0 && other.stderr.contains("has other keys"), "{other:?}");
    // The standby key must follow a new data key.
    server.done(&["fleet", "seal", "rotate"])?;
    rotate(&["--until", "reissue"])?;
    ensure!(pins()? != before);
    rotate(&["--undo"])?;
    ensure!(pins()? == before);

    rotate(&["--compromised"])?;
    ensure!(pins()?.iter().all(|pin| !before.contains(pin)));
    Ok(())
}
