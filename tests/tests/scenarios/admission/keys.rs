//! A control plane receives its cluster's keys, so admitting one requires the `admin` role and
//! more than an unverified claim.

use anyhow::{Result, ensure};
use muster_agent::facts;

use super::{Fixture, text};

#[test]
#[ignore = "e2e: slow"]
fn user_with_the_approve_role_can_admit_workers_but_not_control_planes() -> Result<()> {
    let fixture = Fixture::new()?;
    let directory = fixture.home().join("ann").display().to_string();
    fixture.run(&format!("user add ann --role approver --to {directory}"))?;
    let ann = format!("--config {directory}/config.toml");
    let laptop = fixture.boot(fixture.machine("laptop")?, Some(&fixture.token("--pool cp")?))?;
    let id = text(&fixture.waiting(&laptop)?, "id").to_owned();
    for place in ["", "--pool cp", "--role control-plane", "--name cp-1 --replace", "--pool worker --force"] {
        fixture.refused(&format!("node approve {id} {place} --yes {ann}"), "role admin")?;
    }
    ensure!(fixture.run("get nodes")?.contains("--fingerprint"));
    ensure!(!fixture.run(&format!("get nodes {ann}"))?.contains("--fingerprint"));
    fixture.run(&format!("node approve {id} --pool worker --yes {ann}"))?;
    fixture.refused(&format!("node lock cp-1 {ann}"), "role admin")?;
    fixture.run("node lock cp-1")?;
    fixture.refused(&format!("node unlock cp-1 {ann}"), "role admin").map(drop)
}

/// Imports an inventory that lists the machine `name` in `pool`.
fn import(fixture: &Fixture, name: &str, pool: &str) -> Result<()> {
    let rack =
        fixture.file("rack.csv", &format!("name,pool,serial\n{name},{pool},{}\n", facts::simulated(name).serial))?;
    fixture.run(&format!("node import {rack}")).map(drop)
}

#[test]
#[ignore = "e2e: slow"]
fn bulk_approval_of_control_plane_requires_fingerprint() -> Result<()> {
    let fixture = Fixture::new()?;
    import(&fixture, "cp-2", "cp")?;
    let machine = fixture.boot(fixture.machine("cp-2")?, None)?;
    fixture.waiting(&machine)?;
    fixture.refused("node approve --matching --yes", "needs its fingerprint")?;
    let with = |lines: &str| {
        Ok::<_, anyhow::Error>(format!("node approve --matching --yes --fingerprints {}", fixture.file("keys", lines)?))
    };
    let key = machine.fingerprint()?;
    fixture.refused(&with(&format!("w7 {key}"))?, "needs its fingerprint")?;
    fixture.refused(&with(&format!("cp-2 sha256:{}", "0".repeat(64)))?, "not the one in the file")?;
    fixture.refused(&with(&key)?, "line 1")?;
    fixture.run(&with(&format!("# rack 7\r\ncp-2 {key}\r\n"))?)?;
    fixture.ready("cp-2").map(drop)
}

#[test]
#[ignore = "e2e: slow"]
fn approval_requires_a_fingerprint_when_two_machines_match_the_same_node_name() -> Result<()> {
    let fixture = Fixture::new()?;
    import(&fixture, "w1", "worker")?;
    let real = fixture.boot(fixture.machine("w1")?, None)?;
    fixture.waiting(&real)?;
    let stranger = fixture.boot(fixture.machine("stranger")?.with_hardware_of(&real), None)?;
    fixture.waiting(&stranger)?;
    fixture.waiting(&real)?;
    fixture.refused("node approve --matching --yes", "2 machines claim this name")?;
    let keys = fixture.file("keys", &format!("w1 {}\n", real.fingerprint()?))?;
    fixture.refused(&format!("node approve --matching --yes --fingerprints {keys}"), "not approved: 1")?;
    ensure!(fixture.ready("w1")?["keyFingerprint"] == real.fingerprint()?);
    Ok(())
}

#[test]
#[ignore = "e2e: slow"]
fn machine_with_the_hardware_ids_of_a_control_plane_does_not_inherit_its_pool() -> Result<()> {
    let fixture = Fixture::new()?;
    let stranger = fixture.boot(fixture.machine("stranger")?.with_hardware_of(&fixture.control_plane), None)?;
    let entry = fixture.waiting(&stranger)?;
    ensure!(text(&entry, "next").ends_with("--pool POOL --alongside"), "{entry}");
    fixture.refused(&format!("node approve {} --alongside --yes", text(&entry, "id")), "pool: is required").map(drop)
}
