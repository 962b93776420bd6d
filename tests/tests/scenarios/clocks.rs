//! Checks that a fleet recovers from wrong clocks and from certificates that expire during
//! downtime, without intervention and with the same pin.

use std::time::{SystemTime, UNIX_EPOCH};

use anyhow::{Context as _, Result};
use muster_tests::{Clock, ClusterFile, DAY, Fleet, MEDIUM_TIMEOUT, Server, ServerSettings, eventually};
use serde_json::Value;

fn settings_with_clock(clock: &Clock) -> ServerSettings {
    ServerSettings { clock: Some(clock.clone()), ..ServerSettings::default() }
}

fn now_s() -> Result<i64> {
    Ok(i64::try_from(SystemTime::now().duration_since(UNIX_EPOCH)?.as_secs())?)
}

/// Waits until the server accepts a write.
fn wait_for_write(server: &Server, name: &str) -> Result<()> {
    let applied = || ClusterFile::new(name).pool("worker", "worker", "token", &[]).apply(server);
    eventually("a write is accepted", MEDIUM_TIMEOUT, || applied().map(drop).map_err(|error| format!("{error:#}")))
}

#[test]
#[ignore = "e2e: slow"]
fn servers_set_up_with_the_clock_at_1970_keep_working_after_the_clock_is_corrected() -> Result<()> {
    let clock = Clock::new()?;
    clock.set(DAY - now_s()?)?;
    let mut server = Server::prepared_with(&settings_with_clock(&clock))?;
    server.start()?;
    server.wait_ready()?;
    wait_for_write(&server, "early")?;
    let pin = server.endpoint()?.pin;

    // Correct the clock while the server runs. Clients must get currently valid certificates under
    // the same pin.
    clock.set(0)?;
    wait_for_write(&server, "late")?;
    assert_eq!(server.endpoint()?.pin, pin);
    let mut machine = server.machine("m1")?;
    machine.run(&server.endpoint()?, None, &[])?;
    eventually("a machine requests approval", MEDIUM_TIMEOUT, || match server.nodes() {
        Ok(nodes) if !nodes.is_empty() => Ok(()),
        other => Err(format!("{other:?}; {}", machine.log())),
    })
}

#[test]
#[ignore = "e2e: slow"]
fn servers_and_user_credentials_still_work_after_400_days_offline() -> Result<()> {
    let clock = Clock::new()?;
    let mut fleet = Fleet::with(1, &settings_with_clock(&clock))?;
    let learner = fleet.add_learner(&settings_with_clock(&clock))?;
    for server in &mut fleet.servers {
        server.stop()?;
    }
    clock.set(400 * DAY)?;
    for server in &mut fleet.servers {
        server.start()?;
    }
    for server in &mut fleet.servers {
        server.wait_ready()?;
    }
    wait_for_write(&fleet.servers[0], "prod")?;
    let id = fleet.id(learner).to_string();
    let back = |server: &Value| server["id"] == id.as_str() && server["state"] == "Learner";
    fleet.wait_server("the learner follows", back).context("400 days later")?;
    Ok(())
}

#[test]
fn wrong_machine_clock_is_reported_until_corrected() -> Result<()> {
    let mut server = Server::prepared("info")?;
    server.start()?;
    server.wait_ready()?;
    let clock = Clock::new()?;
    clock.set(-10 * 365 * DAY)?;
    let mut machine = server.machine("m1")?;
    machine.set_clock(&clock);
    machine.run(&server.endpoint()?, None, &[])?;
    let waits = |for_clock: bool| {
        eventually("what the user sees", MEDIUM_TIMEOUT, || match server.nodes() {
            Ok(nodes) if nodes.iter().any(|node| node.to_string().contains("its clock shows 20") == for_clock) => {
                Ok(())
            }
            other => Err(format!("{other:?}; {}", machine.log())),
        })
    };
    waits(true)?;
    let screen = std::fs::read_to_string(machine.state_dir().join("status.json"))?;
    assert!(screen.contains("this machine's clock says"), "{screen}");
    clock.set(0)?;
    waits(false)
}

#[test]
#[ignore = "e2e: slow"]
fn follower_whose_clock_is_one_hour_ahead_is_reported_but_keeps_working() -> Result<()> {
    let clock = Clock::new()?;
    let mut fleet = Fleet::of(2)?;
    let third = fleet.add_learner(&settings_with_clock(&clock))?;
    fleet.promote(third)?;
    fleet.servers[third].stop()?;
    clock.set(3600)?;
    fleet.servers[third].start()?;
    let id = fleet.id(third).to_string();
    let is_named = |message: &str| message.contains("its clock is") && message.contains("correct it");
    let follows = |server: &Value| {
        server["id"] == id.as_str() && server["state"] == "Follower" && server["message"].as_str().is_some_and(is_named)
    };
    fleet.wait_server("the server is a follower, and its clock skew is reported", follows)?;
    Ok(())
}

#[test]
#[ignore = "e2e: slow"]
fn leader_keeps_leading_after_two_day_clock_jump() -> Result<()> {
    let clock = Clock::new()?;
    let mut fleet = Fleet::of(2)?;
    let third = fleet.add_learner(&settings_with_clock(&clock))?;
    fleet.promote(third)?;
    fleet.run_ok(&["server", "transfer-leader", &fleet.id(third).to_string()])?;
    let id = fleet.id(third).to_string();
    let leads = |server: &Value| server["id"] == id.as_str() && server["state"] == "Leader";
    fleet.wait_server("it is the leader", leads)?;
    clock.set(2 * DAY)?;
    // Restart a follower so that it opens new connections to the leader.
    fleet.servers[1].stop()?;
    fleet.servers[1].start()?;
    fleet.servers[1].wait_ready()?;
    wait_for_write(&fleet.servers[1], "prod")?;
    fleet.wait_server("it is still the leader", leads)?;
    Ok(())
}
