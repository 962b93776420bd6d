//! Tests clients against a malicious server that holds a real server key: a learner or a removed
//! voter.

use anyhow::{Result, ensure};
use muster_tests::{
    Archive, ClusterFile, CompromisedServer, EnrolmentEndpoint, Fleet, MEDIUM_TIMEOUT, ServerSettings, eventually,
};

const PKI: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/vectors/cluster-rsa/pki");
const IMPORT: &[&str] =
    &["cluster", "import", "old", "--pki", PKI, "--endpoint", "127.0.0.1:1", "--kubernetes", "v1.34.3"];
const TOKEN: &[&str] = &["token", "create", "--cluster", "prod", "--pool", "worker"];

fn with_cluster(voters: usize) -> Result<Fleet> {
    let fleet = Fleet::of(voters)?;
    ClusterFile::new("prod").pool("worker", "worker", "token", &[]).apply(&fleet.servers[0])?;
    Ok(fleet)
}

fn with_malicious_learner() -> Result<(Fleet, CompromisedServer)> {
    let mut fleet = with_cluster(1)?;
    let learner = fleet.add_learner(&ServerSettings::default())?;
    let malicious = CompromisedServer::impersonate(&mut fleet.servers[learner])?;
    Ok((fleet, malicious))
}

fn malicious_first(fleet: &Fleet, malicious: &CompromisedServer) -> String {
    format!("--server={},https://{}:9445", malicious.url, fleet.servers[0].address())
}

/// Checks that each command skips the malicious server, which is listed first, sends it no RPC and
/// succeeds on the voter.
fn check_malicious_server_is_skipped(fleet: &Fleet, malicious: &CompromisedServer) -> Result<()> {
    let (servers, archive) = (malicious_first(fleet, malicious), fleet.secret_file().display().to_string());
    let commands: [&[&str]; 8] = [
        IMPORT,
        TOKEN,
        &["server", "token", "create"],
        &["server", "ca"],
        &["get", "nodes"],
        &["user", "renew"],
        &["doctor"],
        &["fleet", "support", &archive],
    ];
    for command in commands {
        let output = fleet.muster(&[command, &[&servers]].concat())?;
        assert_eq!(malicious.take_calls(), [""; 0], "{command:?}");
        ensure!(output.code == 0 || command == ["doctor"], "{command:?}: {output:?}");
    }
    Ok(())
}

#[test]
#[ignore = "e2e: slow"]
fn malicious_learner_receives_no_requests_and_cannot_redirect_clients() -> Result<()> {
    let (fleet, malicious) = with_malicious_learner()?;
    check_malicious_server_is_skipped(&fleet, &malicious)?;
    let alone = fleet.muster(&["get", "nodes", "--server", &malicious.url])?;
    ensure!(
        alone.code == 5 && alone.stderr.contains("is a learner") && !alone.stderr.contains(CompromisedServer::HOST),
        "{alone:?}"
    );
    Ok(())
}

#[test]
#[ignore = "e2e: slow"]
fn malicious_voter_cannot_put_its_own_ca_fingerprint_into_a_join_command() -> Result<()> {
    let mut fleet = with_cluster(3)?;
    let malicious = CompromisedServer::impersonate(&mut fleet.servers[2])?;
    let line = fleet.run_ok(&[TOKEN, &[&malicious_first(&fleet, &malicious)]].concat())?;
    ensure!(line.contains(&fleet.endpoint()?.pin) && !line.contains(CompromisedServer::PIN), "{line}");
    fleet.run_ok(&["server", "remove", "3", "--yes"])?;
    ensure!(!malicious.take_calls().is_empty());
    check_malicious_server_is_skipped(&fleet, &malicious)?;
    let alone = fleet.muster(&["status", "--server", &malicious.url])?;
    ensure!(alone.stderr.contains("server 3 was removed") && malicious.take_calls().is_empty(), "{alone:?}");
    Ok(())
}

#[test]
#[ignore = "e2e: slow"]
fn learner_serves_neither_boot_files_nor_enrolments_until_it_is_promoted() -> Result<()> {
    const AGENT: &str = "/boot/current/SHA256SUMS";
    let archive = Archive::new(16)?;
    let settings = ServerSettings { boot_files: Some(archive.directory().to_owned()), ..ServerSettings::default() };
    let mut fleet = Fleet::with(1, &settings)?;
    let learner = fleet.add_learner(&settings)?;
    let (voter, second) = (&fleet.servers[0], &fleet.servers[learner]);
    let script = || voter.http("/boot/ipxe?kernel=http://a/k&initrd=http://a/i").map(|(_, script)| script);
    let [of_voter, of_learner] = [voter, second].map(|server| format!("http://{}:", server.address()));
    for text in [script()?, fleet.run_ok(&["snippet", "ipxe"])?] {
        ensure!(text.contains(&of_voter) && !text.contains(&of_learner), "{text}");
    }
    assert_eq!(second.http(AGENT)?.0, 503);
    let mut machine = fleet.machine("m1")?;
    machine.run(&EnrolmentEndpoint { server: format!("{}:9443", second.address()), ..fleet.endpoint()? }, None, &[])?;
    machine.wait_log(MEDIUM_TIMEOUT, &["is a learner"])?;
    let doctor = fleet.muster(&["doctor"])?;
    ensure!(!doctor.stdout.contains("server 2"), "{doctor:?}");

    fleet.promote(learner)?;
    eventually("machines boot from the new voter", MEDIUM_TIMEOUT, || match (script(), second.http(AGENT)) {
        (Ok(script), Ok((200, _))) if script.contains(&of_learner) => Ok(()),
        other => Err(format!("{other:?}")),
    })
}
