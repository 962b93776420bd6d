//! The conditions of a simulated cluster follow its faults, across a failover and a full restart.

use anyhow::{Context as _, Result, ensure};
use muster_tests::{Fleet, LONG_TIMEOUT, MEDIUM_TIMEOUT, eventually};
use serde_json::Value;

use crate::maintenance::form_cluster;

const DNS: &str = "DNSReady";
/// A condition that no injected fault in these tests affects.
const QUORUM: &str = "EtcdQuorum";

fn condition(fleet: &Fleet, kind: &str) -> Result<Value> {
    let clusters = fleet.json(&["get", "clusters"])?;
    let mut all = clusters["items"][0]["conditions"].as_array().into_iter().flatten();
    all.find(|condition| condition["type"] == kind).cloned().with_context(|| format!("no {kind} in {clusters}"))
}

fn wait_for_reason(fleet: &Fleet, kind: &str, reason: &str) -> Result<Value> {
    eventually(&format!("{kind} has the reason {reason}"), LONG_TIMEOUT, || match condition(fleet, kind) {
        Ok(condition) if condition["reason"] == reason => Ok(condition),
        other => Err(format!("{other:?}")),
    })
}

fn wait_until_healthy(fleet: &Fleet, kind: &str) -> Result<()> {
    fleet.run_ok(&["wait", "cluster/prod", "--for", &format!("condition={kind}"), "--timeout", "2m"]).map(drop)
}

/// Waits until every running server exports `status`, and no other, for DNS.
fn wait_for_metric(fleet: &Fleet, status: &str) -> Result<()> {
    let series = format!(r#"muster_cluster_condition{{cluster="prod",type="{DNS}","#);
    let expected = format!(r#"{series}status="{status}"}} 1"#);
    fleet.servers.iter().filter(|server| server.runs()).try_for_each(|server| {
        eventually(&expected, MEDIUM_TIMEOUT, || {
            let (_, text) = server.http("/metrics").map_err(|error| format!("{error:#}"))?;
            let set: Vec<&str> = text.lines().filter(|it| it.starts_with(&series) && !it.ends_with(" 0")).collect();
            if set == [&expected] { Ok(()) } else { Err(format!("{set:?}")) }
        })
    })
}

#[test]
#[ignore = "e2e: slow"]
fn dns_failure_keeps_blocking_drains_after_a_leader_failover() -> Result<()> {
    let mut fleet = Fleet::of(3)?;
    let (machines, _) = form_cluster(&fleet, &["cp1"], &["w1"], 0)?;
    [DNS, QUORUM].into_iter().try_for_each(|kind| wait_until_healthy(&fleet, kind))?;
    wait_for_metric(&fleet, "true")?;

    machines[0].set_fault("DnsDown")?;
    let (failed, quorum) = (wait_for_reason(&fleet, DNS, "NoEndpoints")?, condition(&fleet, QUORUM)?);
    let status = fleet.muster(&["status"])?;
    ensure!(status.code == 9 && status.stdout.contains("the DNS of prod has no ready endpoints"), "{status:?}");
    let waited = fleet.muster(&["wait", "cluster/prod", "--for", "condition=DNSReady", "--timeout", "3s"])?;
    ensure!(waited.code != 0 && waited.stderr.contains("NoEndpoints"), "{waited:?}");
    wait_for_metric(&fleet, "false")?;
    fleet.run_ok(&["node", "drain", "w1", "--no-wait"])?;
    let held_back = ["w1 waits until the cluster is healthy: DNSReady is False"];
    fleet.wait_for_output(&["describe", "cluster", "prod"], &held_back)?;

    let leader = fleet.leader()?;
    fleet.servers[leader].kill()?;
    fleet.leader_other_than(leader)?;
    fleet.wait_for_output(&["describe", "cluster", "prod"], &held_back)?;
    ensure!(condition(&fleet, DNS)? == failed, "the failover has changed {failed}");

    machines[0].set_fault("")?;
    wait_until_healthy(&fleet, DNS)?;
    wait_for_metric(&fleet, "true")?;
    fleet.wait_for_output(&["describe", "node", "w1"], &["drain, Drained"])?;
    ensure!(condition(&fleet, QUORUM)? == quorum, "the failover has changed {quorum}");
    fleet.run_ok(&["node", "uncordon", "w1"])?;
    fleet.servers[leader].start()?;
    fleet.wait_for_output(&["status"], &["No problems"]).map(drop)
}

#[test]
#[ignore = "e2e: slow"]
fn cluster_health_is_unknown_after_all_servers_restart_until_it_is_checked_again() -> Result<()> {
    let mut fleet = Fleet::of(3)?;
    let (machines, _) = form_cluster(&fleet, &["cp1"], &[], 0)?;
    [DNS, QUORUM].into_iter().try_for_each(|kind| wait_until_healthy(&fleet, kind))?;
    let (before, leader) = (condition(&fleet, QUORUM)?, fleet.leader()?);

    // The servers stop before the fault is confirmed, so the last recorded DNS status is True.
    machines[0].report_fault(&fleet.servers[0], "DnsDown")?;
    fleet.servers.iter_mut().try_for_each(|server| server.kill())?;
    // Restart all servers except the old leader, which the others still have on disk as their
    // leader.
    for (_, server) in fleet.servers.iter_mut().enumerate().filter(|(number, _)| *number != leader) {
        server.start()?;
    }
    let stale = wait_for_reason(&fleet, DNS, "Stale")?;
    ensure!(stale["status"].as_str().is_none_or(|status| status == "Unknown"), "{stale}");

    wait_for_reason(&fleet, DNS, "NoEndpoints")?;
    wait_until_healthy(&fleet, QUORUM)?;
    let after = condition(&fleet, QUORUM)?;
    ensure!(after["lastTransitionTime"] != before["lastTransitionTime"], "it was never Unknown: {after}");
    Ok(())
}
