//! Tests admitting a rack of machines without a cluster file, using host names as node names.

use anyhow::{Result, ensure};
use muster_tests::{Machine, Server};

use super::{Site, text};

/// Creates a fleet with an empty cluster `prod` and starts the unapproved machine `a1`.
fn new_fleet() -> Result<Site> {
    let server = Server::founded()?;
    let control_plane = server.machine("a1")?;
    let mut site = Site { server, control_plane };
    ensure!(site.run("get nodes")?.contains("Next: muster cluster create"));
    let made =
        site.run("cluster create prod --endpoint k8s.prod:6443 --kubernetes v1.36.2 --key-algorithm ECDSA-P256")?;
    ensure!(site.run("get nodes")?.contains("Next: muster snippet"));
    // Both suggested commands must work, although this server has no boot files.
    let next = made.split_once("Next: ").and_then(|(_, next)| next.split_once(", or: "));
    let (snippet, token) = next.unwrap_or_default();
    for advice in [snippet, token] {
        site.run(advice.split(" for ").next().unwrap_or_default())?;
    }
    site.refused("join-command", "--node-name")?;
    let endpoint = site.endpoint()?;
    site.control_plane.run(&endpoint, None, &[])?;
    Ok(site)
}

fn boot(site: &Site, names: &[&str], token: Option<&str>) -> Result<Vec<Machine>> {
    names.iter().map(|name| site.boot(site.machine(name)?, token)).collect()
}

#[test]
#[ignore = "e2e: slow"]
fn rack_is_admitted_by_approval_or_token_under_host_names() -> Result<()> {
    let site = new_fleet()?;
    let mut rack = boot(&site, &["w1", "w2.dc1.example"], None)?;
    rack.iter().chain([&site.control_plane]).try_for_each(|machine| site.waiting(machine).map(drop))?;
    site.refused("node approve a1 --role control-plane --yes", "only claims it")?;
    site.refused("node approve --all --role control-plane --yes", "gets its cluster's keys")?;
    let key = site.control_plane.fingerprint()?;
    ensure!(site.run(&format!("node approve a1 --role control-plane --fingerprint {key}"))?.contains("approved as a1"));
    let listed = site.run("node approve --all --role worker --yes")?;
    ensure!(listed.contains(&rack[0].fingerprint()?) && listed.contains("approved as w2"), "{listed}");

    let token = site.token("--pool worker --uses 9")?;
    let more = boot(&site, &["w3", "a1.elsewhere"], Some(&token))?;
    site.run("wait cluster/prod --for control-planes=1,workers=3 --timeout 2m")?;
    site.ready("w3")?;
    let id = text(&site.waiting(&more[1])?, "id").to_owned();
    ensure!(site.run("get nodes")?.contains("the name a1 is taken"));
    site.run(&format!("node approve {id} --name w4 --yes"))?;

    // A diskless machine keeps its name after a reboot.
    rack[0].lose_state()?;
    rack[0].run(&site.endpoint()?, Some(&token), &[])?;
    site.node("w1 is back", |node| node["returnsAs"] == "w1")?;
    site.refused("node approve --all --yes", "--returned")?;
    ensure!(site.run("node approve --returned --yes")?.contains("approved as w1"));

    site.run("node lock w2 w3")?;
    site.until("both are locked", |all| (all.iter().filter(|it| it["locked"] == true).count() == 2).then_some(()))?;
    site.run(&format!("operator add ann.miller --role look --to {}", site.home().join("ann").display()))?;
    site.run(&format!("get nodes --config {}", site.home().join("ann/config.toml").display()))?;
    ensure!(site.run("server finish-upgrade")?.contains("no upgrade to finish"));
    check_inventory_mismatch_is_reported(&site)
}

fn check_inventory_mismatch_is_reported(site: &Site) -> Result<()> {
    let machine = site.boot(site.machine("n5")?, None)?;
    let uuid = text(&site.waiting(&machine)?["facts"], "uuid").to_owned();
    let inventory = site.file("rack.csv", &format!("name;uuid;mac\r\nw5;{uuid};52:54:00:ee:ee:ee\r\n"))?;
    site.run(&format!("node import {inventory}"))?;
    let why = "listed for w5, but not mac=52:54:00:ee:ee:ee";
    ensure!(site.run("get nodes")?.contains(why));
    site.refused("node approve --matching --yes", why)?;
    site.refused("node approve --all --role worker --yes", "read its note").map(drop)
}
