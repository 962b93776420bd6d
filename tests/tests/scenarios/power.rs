//! Tests power control, fencing and provisioning with the real binaries, against fake BMCs.

mod bmc;
mod passwords;

use anyhow::{Context, Result, ensure};
use muster_tests::{Fleet, LONG_TIMEOUT, Output, eventually};
use serde_json::{Value, json};

use crate::maintenance::form_cluster;
use bmc::{FakeBmc, PASSWORD, Tls, Vendor};

/// Creates a cluster whose file lists these workers by their serial numbers, and the control plane `cp`.
fn list_rows(fleet: &Fleet, workers: &[&str]) -> Result<()> {
    let row = |name: &&str| json!({ "name": name, "match": { "serial": muster_agent::facts::simulated(name).serial } });
    let pools = json!([
        { "name": "cp", "role": "control-plane", "nodes": [row(&"cp")] },
        { "name": "w", "role": "worker", "nodes": Vec::from_iter(workers.iter().map(row)) },
    ]);
    let kubernetes = json!({ "version": "v1.36.2", "endpoint": "prod.example:6443" });
    let spec =
        json!({ "kubernetes": kubernetes, "keyAlgorithm": "ECDSA-P256", "admission": "approve", "pools": pools });
    let file = json!({ "apiVersion": "muster/v1", "kind": "Cluster", "metadata": { "name": "prod" }, "spec": spec });
    let applied = fleet.servers[0].muster_with(&["cluster", "apply", "-f", "-"], &file.to_string())?;
    ensure!(applied.code == 0, "{applied:?}");
    Ok(())
}

fn try_bind(fleet: &Fleet, name: &str, bmc: &FakeBmc, options: &[&str]) -> Result<Output> {
    let address = bmc.address.to_string();
    let arguments = ["node", "bmc", "bind", name, &address, "--username", "muster", "--password-file", "-"];
    fleet.servers[0].muster_with(&[&arguments, options].concat(), PASSWORD)
}

fn bind(fleet: &Fleet, name: &str, vendor: Vendor) -> Result<FakeBmc> {
    let bmc = FakeBmc::start(vendor, name)?;
    let bound = try_bind(fleet, name, &bmc, &["--yes"])?;
    ensure!(bound.code == 0, "{vendor:?}: {bound:?}");
    Ok(bmc)
}

fn expect_failure(output: &Output, text: &str) -> Result<()> {
    ensure!(
        output.code != 0 && output.stderr.contains(text) && !output.stderr.contains(PASSWORD),
        "{text}: {output:?}"
    );
    Ok(())
}

fn wait_for(what: &str, holds: impl Fn() -> bool) -> Result<()> {
    eventually(what, LONG_TIMEOUT, || holds().then_some(()).ok_or_else(String::new))
}

fn node(fleet: &Fleet, name: &str) -> Value {
    fleet.json(&["get", "nodes", name]).unwrap_or_default()
}

#[test]
#[ignore = "e2e: slow"]
fn each_vendors_bmc_is_identified_cycled_and_booted_from_the_network() -> Result<()> {
    let vendors = [
        ("idrac9", Vendor::Idrac9),
        ("idrac10", Vendor::Idrac10),
        ("smc", Vendor::Supermicro),
        ("hpe", Vendor::Hpe),
        ("ilo4", Vendor::Ilo4),
    ];
    let (fleet, names) = (Fleet::of(1)?, vendors.map(|(name, _)| name));
    list_rows(&fleet, &names)?;
    let bmcs = vendors.iter().map(|(name, vendor)| bind(&fleet, name, *vendor)).collect::<Result<Vec<_>>>()?;
    bmcs.iter().for_each(|bmc| bmc.machine().is_on = true);
    fleet.run_ok(&[&["node", "power", "cycle", "--network-boot", "--yes"][..], &names].concat())?;
    let once = json!({ "BootSourceOverrideEnabled": "Once", "BootSourceOverrideTarget": "Pxe", "BootSourceOverrideMode": "UEFI" });
    for (machine, (_, vendor)) in bmcs.iter().map(FakeBmc::machine).zip(vendors) {
        let on = if vendor == Vendor::Supermicro { "ForceOn" } else { "On" };
        ensure!(machine.is_on && machine.boot == once && machine.resets == ["ForceOff", on], "{vendor:?}: {machine:?}");
    }
    let table = fleet.run_ok(&["node", "power", "status"])?;
    ensure!(table.lines().filter(|line| line.contains(" On ")).count() == vendors.len(), "{table}");
    Ok(())
}

#[test]
#[ignore = "e2e: slow"]
fn bmc_with_an_outdated_tls_is_bound_or_told_what_to_enable() -> Result<()> {
    let (fleet, bmc) = (Fleet::of(1)?, FakeBmc::start(Vendor::Generic, "w1")?);
    list_rows(&fleet, &["w1"])?;
    for version in [&rustls::version::TLS12, &rustls::version::TLS13] {
        bmc.replace_certificate(Tls::StolenVersion1(version))?;
        let (pin, logins) = {
            let machine = bmc.machine();
            (machine.certificate.clone(), machine.logins)
        };
        expect_failure(&try_bind(&fleet, "w1", &bmc, &["--certificate", &pin])?, "whose key Muster cannot verify")?;
        ensure!(bmc.machine().logins == logins, "the password was sent to a peer without the pinned key");
        bmc.replace_certificate(Tls::Version1(version))?;
        let bound = try_bind(&fleet, "w1", &bmc, &["--yes"])?;
        ensure!(bound.code == 0, "{version:?}: {bound:?}");
    }
    bmc.replace_certificate(Tls::NoCommonSuite)?;
    let refused = try_bind(&fleet, "w1", &bmc, &["--yes"])?;
    expect_failure(&refused, "has no cipher suite or TLS version in common")?;
    expect_failure(&refused, "ECDHE-RSA-AES256-GCM-SHA384")
}

#[test]
#[ignore = "e2e: slow"]
fn wrong_password_certificate_or_identity_changes_nothing() -> Result<()> {
    let fleet = Fleet::of(1)?;
    list_rows(&fleet, &["w1", "w2"])?;
    let bmc = FakeBmc::start(Vendor::Generic, "w1")?;
    expect_failure(&try_bind(&fleet, "w1", &bmc, &[])?, &bmc.machine().certificate.clone())?;
    expect_failure(&try_bind(&fleet, "w1", &bmc, &["--certificate", &"0".repeat(64)])?, "wrong certificate")?;
    ensure!(bmc.machine().logins == 0, "a password was sent before the certificate was confirmed");
    expect_failure(&try_bind(&fleet, "w2", &bmc, &["--yes"])?, "wrong identity")?;
    ensure!(try_bind(&fleet, "w1", &bmc, &["--yes"])?.code == 0);
    let outside = ["node", "bmc", "bind", "w2", "192.0.2.7", "--username", "u", "--password-file", "-", "--yes"];
    expect_failure(&fleet.servers[0].muster_with(&outside, PASSWORD)?, "bmc.networks")?;

    let power_on = || fleet.muster(&["node", "power", "on", "w1"]);
    let logins = bmc.machine().logins;
    bmc.machine().password = "changed".into();
    expect_failure(&power_on()?, "wrong user name or password")?;
    ensure!(bmc.machine().logins == logins + 1, "repeated logins lock an account");
    expect_failure(&fleet.muster(&["node", "reinstall", "w1", "--yes"])?, "wrong user name or password")?;
    bmc.machine().password = PASSWORD.into();
    let serial = std::mem::replace(&mut bmc.machine().serial, "OTHER".into());
    expect_failure(&power_on()?, "wrong identity")?;
    bmc.machine().serial = serial;
    bmc.machine().reset_target = "https://192.0.2.7/redfish/v1/Reset".into();
    expect_failure(&power_on()?, "outside /redfish/v1/")?;
    bmc.machine().fixed_response = Some((307, String::new()));
    expect_failure(&power_on()?, "follows no redirect")?;
    for response in [(503, String::new()), (200, format!("{{\"PowerState\": \"Off\"{}}}", " ".repeat(2 << 20)))] {
        bmc.machine().fixed_response = Some(response);
        let status = fleet.muster(&["node", "power", "status"])?;
        ensure!(status.code != 0 && status.stdout.contains("Unknown"), "{status:?}");
    }
    bmc.replace_certificate(Tls::Usual)?;
    let logins = bmc.machine().logins;
    expect_failure(&power_on()?, "wrong certificate")?;
    let machine = bmc.machine();
    ensure!(machine.resets.is_empty() && machine.logins == logins, "{machine:?}");
    let data = fleet.run_ok(&["events"])? + &fleet.run_ok(&["fleet", "audit", "export"])? + &fleet.servers[0].log();
    ensure!(data.contains("SetBmc") && !data.contains(PASSWORD));
    Ok(())
}

#[test]
#[ignore = "e2e: slow"]
fn provisioning_is_batched_and_approves_only_a_sole_claimant_of_a_trusted_network() -> Result<()> {
    let fleet = Fleet::of(1)?;
    list_rows(&fleet, &["w1", "w2"])?;
    let [cp, w1, w2] = ["cp", "w1", "w2"].map(|name| bind(&fleet, name, Vendor::Generic));
    let (cp, w1, w2, endpoint) = (cp?, w1?, w2?, fleet.endpoint()?);
    let mut machines = ["cp", "w1", "w2"].iter().map(|name| fleet.machine(name)).collect::<Result<Vec<_>>>()?;

    fleet.run_ok(&[
        "node",
        "provision",
        "cp",
        "w1",
        "--batch-size",
        "1",
        "--trust-boot-network",
        "--yes",
        "--no-wait",
    ])?;
    fleet.wait_for_output(
        &["describe", "operation", "op-1"],
        &["cp: waiting for the machine", "w1: waiting for a place"],
    )?;
    ensure!(cp.machine().is_on && !w1.machine().is_on);
    machines[0].run(&endpoint, None, &[])?;
    wait_for("the second batch starts", || w1.machine().is_on)?;
    machines[1].run(&endpoint, None, &[])?;
    fleet.run_ok(&["operation", "wait", "op-1"])?;
    let audit = fleet.run_ok(&["fleet", "audit", "export"])?;
    ensure!(audit.contains("approval is waived") && audit.matches("approved machine").count() == 2, "{audit}");

    let mut impostor = fleet.machine("impostor")?.with_hardware_of(&machines[1]);
    impostor.run(&endpoint, None, &[])?;
    wait_for("a second claimant locks the first", || node(&fleet, "w1")["locked"] == true)?;

    fleet.run_ok(&["node", "provision", "--all", "--yes", "--no-wait"])?;
    wait_for("the last row is powered on", || w2.machine().is_on)?;
    machines[2].run(&endpoint, None, &[])?;
    fleet.wait_for_output(&["describe", "operation", "op-2"], &["w2: waiting for approval"])?;
    fleet.run_ok(&["node", "power", "off", "w2", "--yes"])?;
    let early = fleet.muster(&["node", "provision", "w2", "--trust-boot-network", "--yes"])?;
    expect_failure(&early, "before its power-on")
}

#[test]
#[ignore = "e2e: slow"]
fn fence_ends_with_a_sign_of_life_and_a_removal_reads_off_again() -> Result<()> {
    let fleet = Fleet::of(1)?;
    let (mut machines, _) = form_cluster(&fleet, &["cp"], &["w1"], 0)?;
    expect_failure(&fleet.muster(&["node", "fence", "w1", "--yes"])?, "--powered-off")?;
    let bmc = bind(&fleet, "w1", Vendor::Generic)?;
    let fence = || -> Result<()> {
        bmc.machine().is_on = true;
        fleet.run_ok(&["node", "fence", "w1", "--yes", "--no-wait"])?;
        wait_for("w1 is fenced", || node(&fleet, "w1")["fenced"] == true && !bmc.machine().is_on)
    };
    machines[1].kill()?;
    fence()?;
    expect_failure(&fleet.muster(&["node", "power", "on", "w1"])?, "muster node unfence w1")?;
    machines[1].run_with_saved_config()?;
    fleet.wait_for_output(&["events"], &["no longer fenced: its agent is connected"])?;
    machines[1].kill()?;
    fence()?;
    bmc.machine().is_on = true;
    fleet.wait_for_output(&["events"], &["no longer fenced: its BMC reports that it is on"])?;

    fence()?;
    bmc.machine().fixed_response = Some((503, String::new()));
    let logins = bmc.machine().logins;
    wait_for("the last reading is outdated", || bmc.machine().logins > logins + 4)?;
    fleet.run_ok(&["node", "remove", "w1", "--yes", "--no-wait"])?;
    fleet.wait_for_output(&["describe", "operation", "op-4"], &["must report Off again"])?;
    fleet.wait_for_output(&["get", "nodes", "-o", "wide"], &["must report Off again"])?;
    expect_failure(&fleet.muster(&["node", "unfence", "w1"])?, "relies on it being off")?;
    bmc.machine().fixed_response = None;
    fleet.wait_for_output(&["events"], &["deleted these Nodes: w1"]).map(drop)
}

/// The simulated API server sends no watch event for a taint, like a real one whose watch has stalled.
#[test]
#[ignore = "e2e: slow"]
fn unfence_removes_a_taint_that_no_watch_has_shown() -> Result<()> {
    let fleet = Fleet::of(1)?;
    let (mut machines, _) = form_cluster(&fleet, &["cp"], &["w1"], 0)?;
    let bmc = bind(&fleet, "w1", Vendor::Generic)?;
    bmc.machine().is_on = true;
    machines[1].kill()?;
    fleet.run_ok(&["node", "fence", "w1", "--yes"])?;
    fleet.run_ok(&["node", "unfence", "w1", "--timeout", "30s"]).map(drop)
}

#[test]
#[ignore = "e2e: slow"]
fn leader_that_is_frozen_after_it_committed_a_power_off_sends_nothing_when_it_resumes() -> Result<()> {
    let mut fleet = Fleet::of(5)?;
    list_rows(&fleet, &["w1"])?;
    let (bmc, old) = (bind(&fleet, "w1", Vendor::Generic)?, fleet.leader()?);
    let [successor, paused @ ..] = [1, 2, 3, 4].map(|offset| (old + offset) % 5);
    bmc.machine().is_on = true;
    bmc.machine().is_stalled = true;
    fleet.run_ok(&["node", "power", "off", "w1", "--yes", "--no-wait"])?;
    wait_for("the leader reads the system", || bmc.machine().stalled > 0)?;

    // The metric is up to a second old, so it cannot tell where the log ends now.
    let status = fleet.servers[old].json(&["status"])?;
    let applied: f64 = status["appliedIndex"].as_str().context("no index")?.parse()?;
    // Only two of five servers get the entry, so it commits only after the leader is frozen.
    paused.iter().try_for_each(|at| fleet.servers[*at].pause())?;
    bmc.machine().is_stalled = false;
    wait_for("a follower has the leader's request", || {
        fleet.metric(successor, "muster_raft_last_log_index").is_ok_and(|it| it > applied)
    })?;
    fleet.servers[old].pause()?;
    // With three servers running, an election needs the successor's vote, which goes to no server that lacks the entry.
    let [returning @ .., last] = paused;
    returning.iter().try_for_each(|at| fleet.servers[*at].resume())?;
    wait_for("the entry is committed", || {
        fleet.metric(successor, "muster_raft_applied_index").is_ok_and(|it| it > applied)
    })?;
    fleet.servers[last].resume()?;
    fleet.leader_other_than(old)?;
    wait_for("the new leader cuts the power", || !bmc.machine().is_on)?;
    let audit = fleet.run_ok(&["fleet", "audit", "export"])?;
    ensure!(audit.matches("powering off").count() == 2, "the old leader's request was not committed: {audit}");

    fleet.run_ok(&["node", "power", "on", "w1", "--no-wait"])?;
    fleet.wait_for_output(&["describe", "operation", "op-2"], &["is unanswered, and must expire first"])?;
    fleet.servers[old].resume()?;
    fleet.run_ok(&["operation", "wait", "op-2"])?;
    fleet.settle()?;
    ensure!(bmc.machine().resets == ["ForceOff", "On"], "{:?}", bmc.machine());
    Ok(())
}

#[test]
#[ignore = "e2e: slow"]
fn bmc_of_a_removed_node_is_not_used_until_it_is_bound_again() -> Result<()> {
    let fleet = Fleet::of(1)?;
    let (_machines, _) = form_cluster(&fleet, &["cp"], &["w1"], 0)?;
    let bmc = bind(&fleet, "w1", Vendor::Generic)?;
    bmc.machine().is_on = true;
    fleet.run_ok(&["node", "remove", "w1", "--yes"])?;
    let logins = bmc.machine().logins;
    expect_failure(&fleet.muster(&["node", "power", "off", "w1", "--now", "--yes"])?, "muster node bmc bind w1")?;
    expect_failure(&fleet.muster(&["node", "power", "status"])?, "suspended")?;
    ensure!(bmc.machine().logins == logins);
    ensure!(try_bind(&fleet, "w1", &bmc, &["--yes"])?.code == 0);
    fleet.run_ok(&["node", "power", "off", "w1", "--yes"])?;
    ensure!(!bmc.machine().is_on);
    Ok(())
}
