//! Checks that acknowledged writes survive when all servers lose power at once.
//!
//! Clients create enrolment tokens on all 3 servers concurrently, over real mutual TLS and Raft,
//! until power to all 3 disks is cut at the same instant. Each disk keeps either only its synced
//! data, or also a random part of the unsynced data. After a restart, every acknowledged token must
//! be listed.
//!
//! `FLEET_POWER_CUTS=1000` sets the number of cuts. `TEST_SEED` reproduces a run's random
//! choices.

use anyhow::Result;
use muster_tests::disk::{Cut, Fault, PowerSupply, SeededRng};
use muster_tests::{Fleet, MEDIUM_TIMEOUT, Server, ServerSettings, Users, eventually};

const SERVERS: usize = 3;
const ALL: [usize; SERVERS] = [0, 1, 2];

/// Maximum number of acknowledgements before a power cut. The actual number is random.
const ACKS_BEFORE_CUT_MAX: u64 = 60;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "e2e: slow"]
async fn fleet_wide_power_cut_keeps_acknowledged_writes() {
    run_fleet_power_cuts().await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "e2e: slow"]
async fn server_exits_on_failed_fsync_while_others_keep_serving() {
    fail_one_disk_after_another().await.unwrap();
}

/// Starts a fleet on disks that support simulated power cuts.
fn fleet_with_faulty_disks() -> Result<(Fleet, PowerSupply, Users)> {
    let mut fleet = Fleet::with(SERVERS, &ServerSettings::default())?;
    let (mut power_supply, users) = (PowerSupply::new()?, Users::of(&fleet)?);
    for server in &mut fleet.servers {
        server.stop()?;
        server.plug_into(&mut power_supply)?;
        server.start()?;
    }
    Ok((fleet, power_supply, users))
}

async fn run_fleet_power_cuts() -> Result<()> {
    let cuts = std::env::var("FLEET_POWER_CUTS").ok().and_then(|cuts| cuts.parse().ok()).unwrap_or(25);
    let mut rng = SeededRng::new();
    let (mut fleet, power_supply, mut users) = fleet_with_faulty_disks()?;
    for round in 0..cuts {
        // Verify a different server in each round.
        users.check_no_lost_writes(&fleet, &[round % SERVERS], &format!("after cut {round}")).await?;
        users.wait_until_reachable(&fleet, &ALL).await?;
        let mut work = users.work(&fleet, &ALL).await?;
        users.count(&mut work, 1 + rng.below(ACKS_BEFORE_CUT_MAX)).await?;
        power_supply.cut()?;
        fleet.servers.iter().try_for_each(Server::kill_process)?;
        users.wait_for_clients(work).await;
        for server in &mut fleet.servers {
            server.kill()?;
        }
        power_supply.restore(if rng.coin() { Cut::Strict } else { Cut::Torn }, &mut rng)?;
        for server in &mut fleet.servers {
            server.start()?;
        }
    }
    users.check_no_lost_writes(&fleet, &ALL, "after the last cut").await?;
    let acknowledged = users.acknowledged();
    println!("{cuts} cuts of {SERVERS} servers at once, {acknowledged} acknowledged tokens, none lost");
    Ok(())
}

async fn fail_one_disk_after_another() -> Result<()> {
    let mut rng = SeededRng::new();
    let (mut fleet, _power_supply, mut users) = fleet_with_faulty_disks()?;
    for number in ALL {
        let others: Vec<usize> = ALL.into_iter().filter(|other| *other != number).collect();
        users.check_no_lost_writes(&fleet, &ALL, "before a disk fails").await?;
        let failing = &mut fleet.servers[number];
        failing.kill()?;
        failing.break_disk(&Fault::FailAt(60 + rng.below(60)));
        failing.start()?;
        users.wait_until_reachable(&fleet, &ALL).await?;
        let work = users.work(&fleet, &ALL).await?;
        eventually("the server exits after a disk failure", MEDIUM_TIMEOUT, || {
            match fleet.servers[number].try_wait() {
                Ok(Some(code)) if code != 0 => Ok(()),
                other => Err(format!("{other:?}")),
            }
        })?;
        users.abort_clients(work).await;
        users.check_no_lost_writes(&fleet, &others, "while a server is gone").await?;
        let failing = &mut fleet.servers[number];
        failing.kill()?;
        failing.clear_disk_fault();
        failing.start()?;
    }
    users.check_no_lost_writes(&fleet, &ALL, "in the end").await
}
