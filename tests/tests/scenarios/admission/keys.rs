//! A control plane receives its cluster's keys, so admitting one requires the `administer` role and
//! more than an unverified claim.

use anyhow::{Result, ensure};
use muster_agent::facts;

use super::{Site, text};

#[test]
#[ignore = "e2e: slow"]
fn approve_role_can_admit_workers_but_not_control_planes() -> Result<()> {
    let site = Site::new()?;
    let folder = site.home().join("ann").display().to_string();
    site.run(&format!("operator add ann --role approve --to {folder}"))?;
    let ann = format!("--config {folder}/config.toml");
    let laptop = site.boot(site.machine("laptop")?, Some(&site.token("--pool cp")?))?;
    let id = text(&site.waiting(&laptop)?, "id").to_owned();
    for place in ["", "--pool cp", "--role control-plane", "--name cp-1 --replace", "--pool worker --force"] {
        site.refused(&format!("node approve {id} {place} --yes {ann}"), "role administer")?;
    }
    ensure!(site.run("get nodes")?.contains("--fingerprint"));
    ensure!(!site.run(&format!("get nodes {ann}"))?.contains("--fingerprint"));
    site.run(&format!("node approve {id} --pool worker --yes {ann}"))?;
    site.refused(&format!("node lock cp-1 {ann}"), "role administer")?;
    site.run("node lock cp-1")?;
    site.refused(&format!("node unlock cp-1 {ann}"), "role administer").map(drop)
}

/// Imports an inventory that lists the machine `name` in `pool`.
fn import(site: &Site, name: &str, pool: &str) -> Result<()> {
    let rack =
        site.file("rack.csv", &format!("name,pool,serial\n{name},{pool},{}\n", facts::simulated(name).serial))?;
    site.run(&format!("node import {rack}")).map(drop)
}

#[test]
#[ignore = "e2e: slow"]
fn bulk_approval_of_control_plane_requires_fingerprint() -> Result<()> {
    let site = Site::new()?;
    import(&site, "cp-2", "cp")?;
    let machine = site.boot(site.machine("cp-2")?, None)?;
    site.waiting(&machine)?;
    site.refused("node approve --matching --yes", "needs its fingerprint")?;
    let with = |lines: &str| {
        Ok::<_, anyhow::Error>(format!("node approve --matching --yes --fingerprints {}", site.file("keys", lines)?))
    };
    let key = machine.fingerprint()?;
    site.refused(&with(&format!("w7 {key}"))?, "needs its fingerprint")?;
    site.refused(&with(&format!("cp-2 sha256:{}", "0".repeat(64)))?, "not the one in the file")?;
    site.refused(&with(&key)?, "line 1")?;
    site.run(&with(&format!("# rack 7\r\ncp-2 {key}\r\n"))?)?;
    site.ready("cp-2").map(drop)
}

#[test]
#[ignore = "e2e: slow"]
fn conflicting_claims_to_one_name_require_fingerprint() -> Result<()> {
    let site = Site::new()?;
    import(&site, "w1", "worker")?;
    let real = site.boot(site.machine("w1")?, None)?;
    site.waiting(&real)?;
    let stranger = site.boot(site.machine("stranger")?.with_hardware_of(&real), None)?;
    site.waiting(&stranger)?;
    site.waiting(&real)?;
    site.refused("node approve --matching --yes", "2 machines claim this name")?;
    let keys = site.file("keys", &format!("w1 {}\n", real.fingerprint()?))?;
    site.refused(&format!("node approve --matching --yes --fingerprints {keys}"), "1 were not approved")?;
    ensure!(site.ready("w1")?["keyFingerprint"] == real.fingerprint()?);
    Ok(())
}

#[test]
#[ignore = "e2e: slow"]
fn copied_control_plane_hardware_does_not_imply_its_pool() -> Result<()> {
    let site = Site::new()?;
    let stranger = site.boot(site.machine("stranger")?.with_hardware_of(&site.control_plane), None)?;
    let entry = site.waiting(&stranger)?;
    ensure!(text(&entry, "next").ends_with("--pool POOL --beside"), "{entry}");
    site.refused(&format!("node approve {} --beside --yes", text(&entry, "id")), "pool: is required").map(drop)
}
