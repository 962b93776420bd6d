//! Tests fleet membership through the CLI: joining, promotion, leadership transfer and removal of
//! servers.

use anyhow::Result;
use muster_tests::{Fleet, MEDIUM_TIMEOUT, eventually};
use serde_json::Value;

fn text<'a>(server: &'a Value, field: &str) -> &'a str {
    server[field].as_str().unwrap_or_default()
}

fn states(servers: &[Value]) -> Vec<(&str, &str)> {
    servers.iter().map(|server| (text(server, "id"), text(server, "state"))).collect()
}

fn reasons(fleet: &Fleet) -> Result<Vec<String>> {
    let events = fleet.json(&["get", "events"])?;
    let items = events["items"].as_array().cloned().unwrap_or_default();
    Ok(items.iter().map(|event| text(event, "reason").to_owned()).collect())
}

#[test]
#[ignore = "e2e: slow"]
fn removed_leader_leaves_fleet_and_its_id_is_not_reused() -> Result<()> {
    let mut fleet = Fleet::of(3)?;
    let listed = fleet.list()?;
    assert_eq!(states(&listed), [("1", "Leader"), ("2", "Follower"), ("3", "Follower")]);
    for server in &listed {
        assert_eq!((text(server, "role"), server["hasDataKeys"].as_bool()), ("voter", Some(true)), "{server}");
        assert!(server["lagEntries"].is_string() && server["index"].is_string(), "{server}");
    }

    fleet.run_ok(&["server", "transfer-leader", "2"])?;
    fleet.wait_server("server 2 leads", |server| text(server, "id") == "2" && text(server, "state") == "Leader")?;

    fleet.run_ok(&["server", "remove", "2", "--yes", "--reason", "its machine is stopped"])?;
    eventually("server 2 has left", MEDIUM_TIMEOUT, || match fleet.list() {
        Ok(servers) if servers.len() == 2 && servers.iter().all(|server| text(server, "id") != "2") => Ok(()),
        other => Err(format!("{other:?}")),
    })?;
    eventually("a new epoch", MEDIUM_TIMEOUT, || match reasons(&fleet) {
        Ok(reasons) if reasons.iter().any(|reason| reason == "EpochStarted") => Ok(()),
        other => Err(format!("{other:?}")),
    })?;
    let gone = fleet.json(&["get", "server", "2"])?;
    assert_eq!((text(&gone, "state"), gone["hasDataKeys"].as_bool().unwrap_or(false)), ("Removed", false), "{gone}");

    let next = fleet.add_learner(&muster_tests::ServerSettings::default())?;
    assert_eq!(fleet.id(next), 4, "a server ID is never reused");
    let listed = fleet.list()?;
    assert!(states(&listed).contains(&("4", "Learner")), "{listed:?}");
    let learner = listed.iter().find(|server| text(server, "id") == "4").expect("it is listed");
    assert!(!learner["hasDataKeys"].as_bool().unwrap_or(false), "a learner holds no keys");
    Ok(())
}

/// Lists the servers by querying only server `number`, and checks that this server answered.
fn list_servers_via(fleet: &Fleet, number: usize) -> Result<Vec<Value>> {
    let url = format!("https://{}:9445", fleet.servers[number].address());
    let list = fleet.json(&["get", "servers", "--server", &url])?;
    anyhow::ensure!(text(&list, "answeredBy") == fleet.id(number).to_string(), "another server answered: {list}");
    Ok(list["items"].as_array().cloned().unwrap_or_default())
}

#[test]
#[ignore = "e2e: slow"]
fn removing_a_server_is_refused_if_it_would_break_quorum() -> Result<()> {
    let mut fleet = Fleet::of(3)?;
    for number in 0..3 {
        for server in list_servers_via(&fleet, number)? {
            assert!(server["lagEntries"].is_string() && server["lastContactAgeMs"].is_string(), "{server}");
        }
    }
    let follower = format!("https://{}:9445", fleet.servers[1].address());
    fleet.run_ok(&["server", "transfer-leader", "3", "--server", &follower])?;
    fleet.wait_server("server 3 leads", |server| text(server, "id") == "3" && text(server, "state") == "Leader")?;

    fleet.servers[0].kill()?;
    fleet.wait_server("server 1 is unreachable", |server| text(server, "state") == "Unreachable")?;
    let status = fleet.json(&["status", "--server", &follower])?;
    let shown = status["servers"].as_array().cloned().unwrap_or_default();
    assert_eq!(states(&shown), [("1", "Unreachable"), ("2", "Follower"), ("3", "Leader")]);
    let refused = fleet.muster(&["server", "remove", "2", "--yes", "--server", &follower])?;
    assert_eq!(refused.code, 4, "{refused:?}");
    assert!(refused.stderr.contains("only 1 of 2 voters would be reachable, and quorum needs 2"), "{refused:?}");
    fleet.run_ok(&["server", "remove", "1", "--yes"])?;
    eventually("server 1 has left", MEDIUM_TIMEOUT, || match fleet.list() {
        Ok(servers) if states(&servers).iter().all(|(id, _)| *id != "1") => Ok(()),
        other => Err(format!("{other:?}")),
    })?;
    // The test's context may now belong to server 2, and users cannot remove their own access.
    let bob = fleet.servers[1].home().join("bob").display().to_string();
    eventually("another administrator", MEDIUM_TIMEOUT, || {
        fleet.run_ok(&["user", "add", "bob", "--role", "admin", "--to", &bob]).map_err(|error| error.to_string())
    })?;
    let refused = fleet.muster(&["server", "remove", "2", "--yes", "--config", &format!("{bob}/config.toml")])?;
    assert_eq!(refused.code, 0, "one voter that has the keys is left: {refused:?}");
    Ok(())
}

#[test]
#[ignore = "e2e: slow"]
fn reads_without_quorum_are_marked_stale() -> Result<()> {
    let mut fleet = Fleet::of(3)?;
    for number in [1, 2] {
        fleet.servers[number].kill()?;
    }
    let listed = fleet.muster(&["get", "servers"])?;
    assert_eq!(listed.code, 5, "{listed:?}");
    assert!(listed.stderr.contains("muster get servers --stale"), "{listed:?}");
    let stale = fleet.muster(&["get", "servers", "--stale"])?;
    assert_eq!(stale.code, 0, "{stale:?}");
    assert!(stale.stderr.contains("stale: local state of server 1"), "{stale:?}");
    assert_eq!(stale.stdout.lines().count(), 4, "{stale:?}");

    // Every command reports the quorum loss. A load balancer can exclude the quorum check and keep
    // forwarding to this server.
    let status = fleet.muster(&["status"])?;
    assert_eq!(status.code, 5, "{status:?}");
    assert!(status.stdout.contains("none with quorum"), "{status:?}");
    eventually("readiness without a majority", MEDIUM_TIMEOUT, || match fleet.servers[0].http("/readyz") {
        Ok((503, body)) if body.contains("[-]quorum failed: no quorum") => Ok(()),
        other => Err(format!("{other:?}")),
    })?;
    assert_eq!(fleet.servers[0].http("/readyz?exclude=quorum")?.0, 200);
    let nodes = fleet.muster(&["get", "nodes"])?;
    assert_eq!(nodes.code, 0, "{nodes:?}");
    assert!(nodes.stderr.contains("as of") && nodes.stderr.contains("no quorum"), "{nodes:?}");

    // A server that restarts without quorum reports the same state.
    fleet.servers[0].kill()?;
    fleet.servers[0].start()?;
    eventually("the server list from a restarted server", MEDIUM_TIMEOUT, || {
        match fleet.muster(&["get", "servers", "--stale"]) {
            Ok(stale) if stale.code == 0 && stale.stdout.lines().count() == 4 => Ok(()),
            other => Err(format!("{other:?}")),
        }
    })?;
    let refused = fleet.muster(&["status"])?;
    assert_eq!(refused.code, 5, "{refused:?}");
    assert!(refused.stderr.contains("has no Raft leader yet"), "{refused:?}");
    for number in [1, 2] {
        fleet.servers[number].start()?;
    }
    fleet.wait_server("a leader", |server| text(server, "state") == "Leader")?;
    Ok(())
}

#[test]
#[ignore = "e2e: slow"]
fn leader_transfers_leadership_on_graceful_shutdown() -> Result<()> {
    let mut fleet = Fleet::of(3)?;
    let leader = fleet.leader()?;
    fleet.servers[leader].stop()?;
    let log = fleet.servers[leader].log();
    assert!(!log.contains("leadership transfer failed"), "{log}");
    Ok(())
}
