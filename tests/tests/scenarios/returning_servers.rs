//! Tests servers that are restarted, replaced, moved or cloned.

use std::fs;

use anyhow::Result;
use muster_tests::{ClusterFile, Fleet, MEDIUM_TIMEOUT, Server, ServerSettings, eventually};

/// Performs a write, which requires a leader with a quorum.
fn commit_write(fleet: &Fleet) -> Result<()> {
    fleet.run_ok(&["server", "token", "create"]).map(drop)
}

#[test]
#[ignore = "e2e: slow"]
fn single_voter_becomes_leader_after_a_restart_even_if_its_learner_is_down() -> Result<()> {
    let mut fleet = Fleet::of(1)?;
    let second = fleet.add_approved(&ServerSettings::default())?;
    fleet.servers[0].kill_and_restart()?;
    commit_write(&fleet)?;
    fleet.wait_server("one that never started", |server| server["id"] == "2" && server["state"] == "Approved")?;

    // The learner starts late and receives the log.
    fleet.start_learner(second)?;
    fleet.servers[second].kill()?;
    fleet.servers[0].kill_and_restart()?;
    commit_write(&fleet)?;
    fleet.start_learner(second)?;
    fleet.servers[second].kill()?;
    fleet.run_ok(&["server", "remove", "2", "--yes"])?;
    Ok(())
}

#[test]
#[ignore = "e2e: slow"]
fn host_with_lost_data_rejoins_under_new_server_id() -> Result<()> {
    let mut fleet = Fleet::of(1)?;
    let second = fleet.add_learner(&ServerSettings::default())?;
    fleet.servers[second].kill()?;
    fs::remove_dir_all(fleet.servers[second].data_dir())?;
    fleet.servers[second].start()?;
    assert_eq!(fleet.servers[second].wait_for_exit(MEDIUM_TIMEOUT)?, 1, "it created a fleet or reused its old ID");
    fleet.servers[second].forget_process();
    let log = fleet.servers[second].log();
    assert!(log.contains("muster server remove 2") && log.contains("muster server join"), "{log}");

    fleet.run_ok(&["server", "remove", "2", "--yes"])?;
    let host = fleet.take(second);
    fleet.join(second, host, &[])?;
    fleet.start_learner(second)?;
    assert_eq!(fleet.id(second), 3);
    fleet.promote(second)?;
    Ok(())
}

/// Waits until the fleet lists the server at its current address as a follower or leader.
fn wait_for_new_address(fleet: &Fleet, number: usize) -> Result<()> {
    let (id, address) = (fleet.id(number).to_string(), format!("{}:9446", fleet.servers[number].address()));
    fleet.wait_server("a server that moved", |server| {
        let works = server["state"] == "Follower" || server["state"] == "Leader";
        server["id"] == id.as_str() && server["address"] == address.as_str() && works
    })?;
    Ok(())
}

#[test]
#[ignore = "e2e: slow"]
fn fleet_recovers_when_leader_or_all_servers_change_address() -> Result<()> {
    let mut fleet = Fleet::of(3)?;
    let leader = fleet.leader()?;
    fleet.servers[leader].stop()?;
    fleet.servers[leader].change_address()?;
    fleet.servers[leader].start()?;
    fleet.update_cli_config()?;
    wait_for_new_address(&fleet, leader)?;

    for server in &mut fleet.servers {
        server.kill()?;
        server.change_address()?;
    }
    let others: Vec<_> = fleet.servers[1..].iter().map(|server| server.address()).collect();
    fleet.servers[0].add_peer_addresses(&others)?;
    for server in &mut fleet.servers {
        server.start()?;
    }
    fleet.update_cli_config()?;
    (0..3).try_for_each(|number| wait_for_new_address(&fleet, number))
}

#[test]
#[ignore = "e2e: slow"]
fn clone_of_running_server_is_always_rejected() -> Result<()> {
    let mut fleet = Fleet::of(1)?;
    let second = fleet.add_learner(&ServerSettings::default())?;
    for number in [0, second] {
        let mut copy = fleet.servers[number].copied()?;
        for _ in 0..3 {
            copy.start()?;
            assert_eq!(copy.wait_for_exit(MEDIUM_TIMEOUT)?, 1, "{}", copy.log());
            copy.forget_process();
        }
        assert!(copy.log().contains("another process runs as this server"), "{}", copy.log());
        let log = &fleet.servers[number];
        eventually("a message in the server's own log", MEDIUM_TIMEOUT, || match log.log() {
            log if log.contains("a copy of its data") => Ok(()),
            log => Err(log),
        })?;
        fleet.servers[number].kill_and_restart()?;
    }
    commit_write(&fleet)?;
    let events = fleet.json(&["get", "events"])?;
    let warned = |id: &&str| {
        let items = events["items"].as_array().into_iter().flatten();
        items.filter(|event| event["reason"] == "ServerCopied").any(|event| event["message"].to_string().contains(*id))
    };
    assert_eq!(["server 1", "server 2"].iter().filter(|id| warned(id)).count(), 2, "{events}");
    Ok(())
}

#[test]
#[ignore = "e2e: slow"]
fn server_that_accidentally_created_its_own_fleet_can_discard_it_and_join_another() -> Result<()> {
    let mut fleet = Fleet::of(1)?;
    let mut newcomer = Server::bootstrap()?;
    let (endpoint, token) = (fleet.endpoint()?, fleet.server_token()?);
    let refusal = |newcomer: &mut Server, options: &[&str]| -> Result<String> {
        let before = newcomer.log().len();
        newcomer.start_join(&endpoint, &token, options)?;
        assert_eq!(newcomer.wait_for_exit(MEDIUM_TIMEOUT)?, 4, "{}", newcomer.log());
        newcomer.forget_process();
        Ok(newcomer.log()[before..].to_owned())
    };
    let running = newcomer.copied()?;
    ClusterFile::new("prod").pool("worker", "worker", "token", &[]).apply(&newcomer)?;
    newcomer.stop()?;
    let used = refusal(&mut newcomer, &["--discard-fleet"])?;
    assert!(
        used.contains("created by this machine") && used.contains("clusters: 1") && used.contains("rm -r"),
        "{used}"
    );
    assert!(!used.contains("muster server run") && !used.contains("server remove"), "{used}");

    // Continue with the copy made before the cluster was created.
    let mut newcomer = running;
    let unused = refusal(&mut newcomer, &[])?;
    assert!(unused.contains("--discard-fleet"), "{unused}");
    fleet.join(1, newcomer, &["--discard-fleet"])?;
    let joined = &mut fleet.servers[1];
    joined.start_join(&endpoint, &token, &["--if-new"])?;
    assert_eq!(joined.wait_for_exit(MEDIUM_TIMEOUT)?, 0, "{}", joined.log());
    joined.forget_process();
    fleet.start_learner(1)
}

#[test]
#[ignore = "e2e: slow"]
fn single_voter_exits_if_a_learner_has_log_entries_that_the_voter_has_lost() -> Result<()> {
    let mut fleet = Fleet::of(1)?;
    let learner = fleet.add_learner(&ServerSettings::default())?;
    let (data, snapshot) = (fleet.servers[0].data_dir(), fleet.servers[0].home().join("snapshot"));
    fleet.servers[0].pause()?;
    assert!(std::process::Command::new("cp").arg("-a").args([&data, &snapshot]).status()?.success());
    fleet.servers[0].resume()?;
    (0..20).try_for_each(|_| commit_write(&fleet))?;
    fleet.settle()?;
    fleet.servers[0].kill()?;
    fs::remove_dir_all(&data)?;
    fs::rename(snapshot, data)?;
    fleet.servers[0].start()?;
    assert_eq!(fleet.servers[0].wait_for_exit(MEDIUM_TIMEOUT)?, 1);
    let log = fleet.servers[0].log();
    assert!(log.contains("has lost acknowledged Raft entries") && log.contains("keep its data"), "{log}");

    // To continue with the old data, stop the learner and remove it.
    fleet.servers[0].forget_process();
    fleet.servers[learner].kill()?;
    fleet.servers[0].start()?;
    fleet.servers[0].wait_ready()?;
    fleet.run_ok(&["server", "remove", "2", "--yes"]).map(drop)
}
