//! Tests rejected enrolments with the real binaries. Each must end with the documented exit code
//! and a message that names the problem and the fix.

use anyhow::{Context as _, Result};
use muster_tests::{ClusterFile, EnrolmentEndpoint, MEDIUM_TIMEOUT, Machine, SHORT_TIMEOUT, Server, eventually};
use serde_json::Value;

/// Exit code of an agent that the fleet rejected.
const REFUSED: i32 = 8;
/// Exit code for invalid input.
const INVALID: i32 = 3;
/// Exit code for a command that conflicts with the current state.
const CONFLICT: i32 = 4;

/// Starts a server with 2 clusters: `prod` with approval and token pools, and `other` with one
/// token pool.
fn two_clusters() -> Result<(Server, EnrolmentEndpoint)> {
    let server = Server::bootstrap()?;
    ClusterFile::new("prod")
        .pool("cp", "control-plane", "approve", &[])
        .pool("worker", "worker", "token", &["worker-1", "worker-2"])
        .pool("queue", "worker", "approve", &[])
        .apply(&server)?;
    ClusterFile::new("other").pool("worker", "worker", "token", &["worker-9"]).apply(&server)?;
    let endpoint = server.endpoint()?;
    Ok((server, endpoint))
}

/// Returns the ID of a token, which is its public part.
fn id_of(token: &str) -> &str {
    token.split('-').nth(1).unwrap_or_default()
}

/// Runs the agent until it exits. Checks that it was rejected, that its last log line contains
/// `words`, and that it did not log the token.
fn refused(
    machine: &mut Machine,
    endpoint: &EnrolmentEndpoint,
    token: &str,
    more: &[&str],
    words: &[&str],
) -> Result<()> {
    machine.run(endpoint, Some(token), &[&["--once"], more].concat())?;
    let code = machine.wait_for_exit(MEDIUM_TIMEOUT)?;
    let log = machine.log();
    let last = log.lines().last().unwrap_or_default();
    assert_eq!(code, REFUSED, "{}: {log}", machine.name());
    assert!(words.iter().all(|word| last.contains(word)), "{}: {words:?} not in: {last}", machine.name());
    assert!(!log.contains(token), "the token is in the agent's log: {log}");
    Ok(())
}

fn node_of(server: &Server, fingerprint: &str) -> Result<Option<Value>> {
    Ok(server.nodes()?.into_iter().find(|node| node["keyFingerprint"] == fingerprint))
}

/// Waits until the machine is pending approval and returns its node.
fn pending(server: &Server, machine: &Machine) -> Result<Value> {
    machine.wait_log(MEDIUM_TIMEOUT, &["waiting for approval"])?;
    let fingerprint = machine.fingerprint()?;
    let node = node_of(server, &fingerprint)?.context("the machine is not in the queue")?;
    assert_eq!(node["phase"], "PendingApproval", "{node}");
    Ok(node)
}

fn wait_phase(server: &Server, fingerprint: &str, phase: &str) -> Result<Value> {
    eventually(&format!("phase {phase}"), MEDIUM_TIMEOUT, || match node_of(server, fingerprint) {
        Ok(Some(node)) if node["phase"] == phase => Ok(node),
        Ok(node) => Err(format!("{node:?}")),
        Err(error) => Err(format!("{error:#}")),
    })
}

#[test]
#[ignore = "e2e: slow"]
fn invalid_or_mismatched_tokens_are_rejected_with_reason() -> Result<()> {
    let (server, endpoint) = two_clusters()?;
    let prod = |args: &[&str]| server.token(&[args, &["--cluster", "prod"]].concat());

    let spent = prod(&["--pool", "worker"])?;
    let mut first = server.machine("first")?;
    first.run(&endpoint, Some(&spent), &[])?;
    wait_phase(&server, &first.wait_for_fingerprint()?, "WaitingForInit")?;
    let words = [id_of(&spent), "has already been used", "muster token create"];
    refused(&mut server.machine("second")?, &endpoint, &spent, &[], &words)?;

    let expired = prod(&["--pool", "worker", "--ttl", "1s"])?;
    eventually("the expiry", SHORT_TIMEOUT, || {
        let tokens = server.json(&["get", "tokens"]).map_err(|error| error.to_string())?;
        let state = tokens["items"].as_array().into_iter().flatten().find(|token| token["id"] == id_of(&expired));
        if state.is_some_and(|token| token["state"] == "Expired") { Ok(()) } else { Err(format!("{state:?}")) }
    })?;
    refused(
        &mut server.machine("late")?,
        &endpoint,
        &expired,
        &[],
        &[id_of(&expired), "has expired", "muster token create"],
    )?;

    let revoked = prod(&["--pool", "worker"])?;
    server.done(&["token", "revoke", id_of(&revoked), "--yes"])?;
    refused(
        &mut server.machine("void")?,
        &endpoint,
        &revoked,
        &[],
        &[id_of(&revoked), "was revoked", "muster token create"],
    )?;

    let malformed = ["the token is malformed", "mst-<8 characters>-<32 characters>"];
    refused(&mut server.machine("typo")?, &endpoint, "mst-abcdefgh-tooshort", &[], &malformed)?;
    let unknown = format!("mst-abcdefgh-{}", "0".repeat(32));
    refused(&mut server.machine("guess")?, &endpoint, &unknown, &[], &["is not known", "muster token create"])?;

    let elsewhere = server.token(&["--cluster", "other", "--node", "worker-9"])?;
    let words = ["is bound to node worker-9", "requests \"worker-1\""];
    refused(&mut server.machine("lost")?, &endpoint, &elsewhere, &["--node", "worker-1"], &words)?;
    let worker = prod(&["--pool", "worker"])?;
    let words = ["it is for a worker", "requests control-plane"];
    refused(&mut server.machine("climber")?, &endpoint, &worker, &["--role", "control-plane"], &words)?;

    // The rejections created no nodes and did not consume the mismatched tokens.
    assert_eq!(server.nodes()?.len(), 1);
    for (token, name) in [(&elsewhere, "worker-9"), (&worker, "")] {
        let mut rightful = server.machine(&format!("rightful-{}", id_of(token)))?;
        let more: &[&str] = if name.is_empty() { &[] } else { &["--node", name] };
        rightful.run(&endpoint, Some(token), more)?;
        wait_phase(&server, &rightful.wait_for_fingerprint()?, "WaitingForInit")?;
    }
    // Each use of a spent, expired or revoked token raises an event. The event for the spent token
    // belongs to the node that consumed it.
    let events = server.events()?;
    let misuses: Vec<&Value> = events.iter().filter(|event| event["reason"] == "TokenMisused").collect();
    assert_eq!(misuses.len(), 3, "{events:?}");
    assert!(misuses.iter().all(|event| event["type"] == "Warning"), "{misuses:?}");
    let winner = node_of(&server, &first.fingerprint()?)?.context("the first is gone")?;
    assert_eq!(misuses[0]["nodeId"], winner["id"], "{misuses:?}");
    let text = misuses[0]["message"].as_str().unwrap_or_default();
    assert!(text.contains(id_of(&spent)) && !text.contains(&spent), "{text}");
    Ok(())
}

#[test]
#[ignore = "e2e: slow"]
fn ca_pin_mismatch_leaves_the_token_unused_and_reports_the_expected_and_actual_pins() -> Result<()> {
    let (server, endpoint) = two_clusters()?;
    let token = server.token(&["--cluster", "prod", "--pool", "worker"])?;
    let wrong = EnrolmentEndpoint { pin: format!("sha256:{}", "ab".repeat(32)), ..endpoint.clone() };
    let mut machine = server.machine("deceived")?;
    machine.run(&wrong, Some(&token), &["--once", "--connect-timeout", "2"])?;
    assert_eq!(machine.wait_for_exit(MEDIUM_TIMEOUT)?, 5, "{}", machine.log());
    let log = machine.log();
    let last = log.lines().last().unwrap_or_default();
    assert!(
        last.contains(&wrong.pin) && last.contains(&endpoint.pin),
        "expected and actual values are not both in: {last}"
    );
    // The token is still unused.
    let mut undeceived = server.machine("undeceived")?;
    undeceived.run(&endpoint, Some(&token), &[])?;
    wait_phase(&server, &undeceived.wait_for_fingerprint()?, "WaitingForInit")?;

    let nonsense = EnrolmentEndpoint { pin: "sha256:123".to_owned(), ..endpoint };
    machine.run(&nonsense, Some(&token), &["--once"])?;
    assert_eq!(machine.wait_for_exit(MEDIUM_TIMEOUT)?, INVALID, "{}", machine.log());
    Ok(())
}

#[test]
#[ignore = "e2e: slow"]
fn machine_with_duplicate_hardware_ids_stays_pending_until_approved_as_a_replacement() -> Result<()> {
    let (server, endpoint) = two_clusters()?;
    let prod = |args: &[&str]| server.token(&[args, &["--cluster", "prod"]].concat());
    let mut first = server.machine("first")?;
    first.run(&endpoint, Some(&prod(&["--node", "worker-1"])?), &[])?;
    let first_key = first.wait_for_fingerprint()?;
    wait_phase(&server, &first_key, "WaitingForInit")?;

    // Another machine with the same UUID only reaches the approval queue, even with a valid token.
    let mut clone = server.machine("clone")?.with_hardware_of(&first);
    clone.run(&endpoint, Some(&prod(&["--node", "worker-2"])?), &[])?;
    let node = pending(&server, &clone)?;
    let message = node["message"].as_str().unwrap_or_default();
    assert!(message.contains("same UUID") && message.contains("worker-1"), "the first node is not named: {message}");
    clone.wait_log(MEDIUM_TIMEOUT, &["waiting for approval", "same UUID", "worker-1"])?;
    let id = node["id"].as_str().context("no id")?;
    let fingerprint = clone.fingerprint()?;
    let refused = server.muster(&["node", "approve", id, "--fingerprint", &fingerprint])?;
    assert_eq!(refused.code, CONFLICT, "{refused:?}");
    assert!(refused.stderr.contains("--alongside"), "{refused:?}");
    server.done(&["node", "deny", id, "--reason", "a clone", "--yes"])?;

    // The original machine returns with a new disk.
    first.lose_state()?;
    first.run(&endpoint, Some(&prod(&["--pool", "worker"])?), &[])?;
    let node = pending(&server, &first)?;
    let (id, fingerprint) = (node["id"].as_str().context("no id")?, first.fingerprint()?);
    assert_ne!(fingerprint, first_key);
    let approve = |more: &[&str]| {
        let args = [&["node", "approve", id, "--fingerprint", &fingerprint, "--name", "worker-1"], more].concat();
        server.muster(&args)
    };
    let refused = approve(&[])?;
    assert_eq!(refused.code, CONFLICT, "{refused:?}");
    assert!(node_of(&server, &first_key)?.is_some(), "the old node changed before approval");
    let replaced = approve(&["--replace"])?;
    assert_eq!(replaced.code, 0, "{replaced:?}");
    assert_eq!(wait_phase(&server, &fingerprint, "WaitingForInit")?["name"], "worker-1");
    assert_eq!(node_of(&server, &first_key)?, None, "the old node is still there");
    Ok(())
}

#[test]
fn denied_machine_cannot_enrol_and_approval_with_a_wrong_fingerprint_fails() -> Result<()> {
    let (server, endpoint) = two_clusters()?;
    let mut denied = server.machine("denied")?;
    denied.run(&endpoint, None, &["--once"])?;
    let id = pending(&server, &denied)?["id"].as_str().context("no id")?.to_owned();
    server.done(&["node", "deny", &id, "--reason", "not one of ours", "--yes"])?;
    assert_eq!(denied.wait_for_exit(MEDIUM_TIMEOUT)?, REFUSED, "{}", denied.log());
    let last = denied.log().lines().last().unwrap_or_default().to_owned();
    assert!(last.contains("a user denied this machine: not one of ours"), "{last}");
    // The denial persists, even with a valid token.
    let token = server.token(&["--cluster", "prod", "--pool", "worker"])?;
    refused(&mut denied, &endpoint, &token, &[], &["a user denied this machine"])?;
    assert!(!denied.state_dir().join("identity.json").exists());

    // Approval fails if the given fingerprint differs from the machine's.
    let mut changed = server.machine("changed")?;
    changed.run(&endpoint, None, &["--labels", "rack=r1"])?;
    let seen = pending(&server, &changed)?;
    let id = seen["id"].as_str().context("no id")?;
    let other = format!("sha256:{}", "cd".repeat(32));
    let refused =
        server.muster(&["node", "approve", id, "--fingerprint", &other, "--pool", "queue", "--cluster", "prod"])?;
    assert_eq!(refused.code, CONFLICT, "{refused:?}");
    assert!(refused.stderr.contains("the fingerprints differ") && refused.stderr.contains(&other), "{refused:?}");
    assert_eq!(wait_phase(&server, &changed.fingerprint()?, "PendingApproval")?["id"], id);
    Ok(())
}

#[test]
#[ignore = "e2e: slow"]
fn quarantined_node_runs_no_join_steps_until_the_quarantine_is_lifted() -> Result<()> {
    let server = Server::bootstrap()?;
    let lines = ClusterFile::new("prod").pool("cp", "control-plane", "bound", &["cp-1"]).apply(&server)?;
    let endpoint = server.endpoint()?;
    let mut machine = server.machine("cp-1")?;
    machine.paste(&lines[0].line, "")?;
    machine.wait_log(MEDIUM_TIMEOUT, &["step started", "init"])?;
    server.done(&["node", "lock", "cp-1", "--reason", "under suspicion"])?;
    let fingerprint = machine.fingerprint()?;
    let node = wait_phase(&server, &fingerprint, "Locked")?;
    assert!(node["message"].as_str().is_some_and(|text| text.contains("under suspicion")), "{node}");
    // The restarted agent is rejected and runs no further step.
    machine.kill()?;
    let before = machine.simulated_steps();
    machine.run(&endpoint, None, &["--once"])?;
    assert_eq!(machine.wait_for_exit(MEDIUM_TIMEOUT)?, REFUSED, "{}", machine.log());
    assert!(machine.log().lines().last().is_some_and(|line| line.contains("under suspicion")), "{}", machine.log());
    assert_eq!(machine.simulated_steps(), before);
    server.done(&["node", "unlock", "cp-1"])?;
    machine.run(&endpoint, None, &["--once"])?;
    assert_eq!(machine.wait_for_exit(MEDIUM_TIMEOUT)?, 0, "{}", machine.log());

    server.done(&["node", "remove", "cp-1", "--forget", "--yes", "--force"])?;
    machine.run(&endpoint, None, &["--once"])?;
    machine.wait_log(MEDIUM_TIMEOUT, &["waiting for approval"])?;
    Ok(())
}
