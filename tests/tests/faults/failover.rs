//! Repeatedly kills the leader under load and checks that another server takes over without losing
//! acknowledged writes.
//!
//! Failover time is measured by a benchmark, not asserted here: `cargo bench -p muster-tests
//! --bench failover`.

use std::time::Duration;

use anyhow::Result;
use muster_tests::{FailOverTest, Fleet, LoadProfile};

/// Default number of leaders to kill. Override with `LEADERS_KILLED=100`.
const KILLS: usize = 4;

const LOAD_PROFILE: LoadProfile = LoadProfile { users: 6, each: Duration::from_millis(20), per_token: 2 };

#[test]
fn leader_failover_under_load_keeps_acknowledged_writes() -> Result<()> {
    let kills = std::env::var("LEADERS_KILLED").ok().and_then(|kills| kills.parse().ok()).unwrap_or(KILLS);
    let mut fail_over_test = FailOverTest::begin(Fleet::of(3)?, LOAD_PROFILE)?;
    for kill in 0..kills {
        let fail_over = fail_over_test.kill_leader()?;
        println!("kill {kill}: {fail_over:?}");
        assert!(fail_over.terms >= 1, "another leader was elected");
        fail_over_test.check_no_lost_writes(&[kill % 3])?;
    }
    let (changes, tokens) = fail_over_test.end()?;
    println!("{kills} leaders killed, {changes} acknowledged changes, {tokens} tokens looked for, none lost");
    Ok(())
}
