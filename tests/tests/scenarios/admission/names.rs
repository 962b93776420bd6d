//! Tests admitting a rack of machines without a cluster file, using host names as node names.

use anyhow::{Result, ensure};
use muster_tests::{Machine, Server};

use super::{Fixture, text};

/// Creates a fleet with an empty cluster `prod` and starts the unapproved machine `a1`.
fn new_fleet() -> Result<Fixture> {
    let server = Server::bootstrap()?;
    let control_plane = server.machine("a1")?;
    let mut fixture = Fixture { server, control_plane };
    ensure!(fixture.run("get nodes")?.contains("Next: muster cluster create"));
    let created =
        fixture.run("cluster create prod --endpoint k8s.prod:6443 --kubernetes v1.36.2 --key-algorithm ECDSA-P256")?;
    ensure!(fixture.run("get nodes")?.contains("Next: muster snippet"));
    // Both suggested commands must work, although this server has no boot files.
    let next = created.split_once("Next: ").and_then(|(_, next)| next.split_once(", or: "));
    let (snippet, token) = next.unwrap_or_default();
    for advice in [snippet, token] {
        fixture.run(advice.split(" for ").next().unwrap_or_default())?;
    }
    fixture.refused("node join-command", "--node-name")?;
    let endpoint = fixture.endpoint()?;
    fixture.control_plane.run(&endpoint, None, &[])?;
    Ok(fixture)
}

fn boot(fixture: &Fixture, names: &[&str], token: Option<&str>) -> Result<Vec<Machine>> {
    names.iter().map(|name| fixture.boot(fixture.machine(name)?, token)).collect()
}

#[test]
#[ignore = "e2e: slow"]
fn machines_admitted_by_approval_or_token_are_named_after_their_host_names() -> Result<()> {
    let fixture = new_fleet()?;
    let mut rack = boot(&fixture, &["w1", "w2.dc1.example"], None)?;
    rack.iter().chain([&fixture.control_plane]).try_for_each(|machine| fixture.waiting(machine).map(drop))?;
    fixture.refused("node approve a1 --role control-plane --yes", "only claims it")?;
    fixture.refused("node approve --all --role control-plane --yes", "gets its cluster's keys")?;
    let key = fixture.control_plane.fingerprint()?;
    ensure!(
        fixture.run(&format!("node approve a1 --role control-plane --fingerprint {key}"))?.contains("approved as a1")
    );
    let listed = fixture.run("node approve --all --role worker --yes")?;
    ensure!(listed.contains(&rack[0].fingerprint()?) && listed.contains("approved as w2"), "{listed}");

    let token = fixture.token("--pool worker --uses 9")?;
    let more = boot(&fixture, &["w3", "a1.elsewhere"], Some(&token))?;
    fixture.run("wait cluster/prod --for control-planes=1,workers=3 --timeout 2m")?;
    fixture.ready("w3")?;
    let id = text(&fixture.waiting(&more[1])?, "id").to_owned();
    ensure!(fixture.run("get nodes -o wide")?.contains("the name a1 is taken"));
    fixture.run(&format!("node approve {id} --name w4 --yes"))?;

    // A diskless machine keeps its name after a reboot.
    rack[0].lose_state()?;
    rack[0].run(&fixture.endpoint()?, Some(&token), &[])?;
    fixture.node("w1 is back", |node| node["previousName"] == "w1")?;
    fixture.refused("node approve --all --yes", "--returned")?;
    ensure!(fixture.run("node approve --returned --yes")?.contains("approved as w1"));

    fixture.run("node lock w2 w3")?;
    fixture
        .until("both are locked", |all| (all.iter().filter(|it| it["locked"] == true).count() == 2).then_some(()))?;
    fixture.run(&format!("user add ann.miller --role viewer --to {}", fixture.home().join("ann").display()))?;
    fixture.run(&format!("get nodes --config {}", fixture.home().join("ann/config.toml").display()))?;
    ensure!(fixture.run("server finish-upgrade")?.contains("no upgrade to finish"));
    check_inventory_mismatch_is_reported(&fixture)
}

fn check_inventory_mismatch_is_reported(fixture: &Fixture) -> Result<()> {
    let machine = fixture.boot(fixture.machine("n5")?, None)?;
    let uuid = text(&fixture.waiting(&machine)?["facts"], "uuid").to_owned();
    let inventory = fixture.file("rack.csv", &format!("name;uuid;mac\r\nw5;{uuid};52:54:00:ee:ee:ee\r\n"))?;
    fixture.run(&format!("node import {inventory}"))?;
    let why = "listed for w5, but not mac=52:54:00:ee:ee:ee";
    ensure!(fixture.run("get nodes -o wide")?.contains(why));
    fixture.refused("node approve --matching --yes", why)?;
    fixture.refused("node approve --all --role worker --yes", "read its note").map(drop)
}
