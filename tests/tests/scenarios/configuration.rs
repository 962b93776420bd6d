//! Tests rollouts of cluster file changes to simulated machines with the real binaries.

use std::fs;

use anyhow::{Context as _, Result, ensure};
use muster_tests::secrets::Inventory;
use muster_tests::{ClusterFile, Fleet, Output};
use serde_json::Value;

use crate::maintenance::form_cluster;

const WAIT: [&str; 6] = ["wait", "cluster/prod", "--for", "ready", "--timeout", "2m"];
const DESCRIBE: [&str; 3] = ["describe", "cluster", "prod"];
const AUDIT_FLAG: &str =
    "  kubeadm: { cluster: { apiServer: { extraArgs: [{ name: audit-log-maxage, value: '7' }] } } }\n";

/// Returns the cluster file of [`form_cluster`] for the control plane `cp1` and these workers.
fn cluster_file(workers: &[&str]) -> String {
    ClusterFile::new("prod").pool("cp", "control-plane", "bound", &["cp1"]).pool("w", "worker", "bound", workers).text()
}

fn with_max_pods(file: &str) -> String {
    file.replace("role: worker", "role: worker\n      kubelet: { maxPods: 200 }")
}

pub(crate) fn apply(fleet: &Fleet, text: &str, options: &[&str]) -> Result<Output> {
    let path = fleet.servers[0].home().join("changed.yaml");
    fs::write(&path, text)?;
    fleet.muster(&[&["cluster", "apply", "-f", &*path.to_string_lossy()], options].concat())
}

pub(crate) fn apply_ok(fleet: &Fleet, text: &str, options: &[&str]) -> Result<String> {
    let output = apply(fleet, text, options)?;
    ensure!(output.code == 0, "{output:?}");
    Ok(output.stdout + &output.stderr)
}

/// Returns the sorted names of the nodes that were given a job of this kind, once per job.
pub(crate) fn nodes_with_job(fleet: &Fleet, kind: &str) -> Result<Vec<String>> {
    let jobs = fleet.json(&["get", "jobs"])?;
    let of_kind = jobs["items"].as_array().into_iter().flatten().filter(|job| job["kind"] == kind);
    let mut names: Vec<String> = of_kind.filter_map(|job| job["nodeName"].as_str().map(str::to_owned)).collect();
    names.sort();
    Ok(names)
}

fn cluster_generation(fleet: &Fleet) -> Result<Value> {
    Ok(fleet.json(&["get", "clusters"])?["items"][0]["configuration"]["generation"].clone())
}

fn node_generation(fleet: &Fleet, name: &str) -> Result<Value> {
    let nodes = fleet.json(&["get", "nodes"])?;
    let node = nodes["items"].as_array().into_iter().flatten().find(|node| node["name"] == name);
    Ok(node.with_context(|| format!("no node {name} in {nodes}"))?["configurationGeneration"].clone())
}

#[test]
#[ignore = "e2e: slow"]
fn configuration_change_is_rolled_out_to_affected_nodes_and_to_a_worker_that_joins_later() -> Result<()> {
    let (fleet, workers) = (Fleet::of(1)?, ["w1", "w2", "w3"]);
    let (mut machines, lines) = form_cluster(&fleet, &["cp1"], &workers, 1)?;
    let (file, before) = (with_max_pods(&cluster_file(&workers)), cluster_generation(&fleet)?);
    let asked = apply(&fleet, &file, &[])?;
    let expected = ["maxPods", "kubelet restart", "repeat the command with --yes"];
    ensure!(asked.code == 2 && expected.iter().all(|text| asked.stderr.contains(text)), "{asked:?}");
    ensure!(apply_ok(&fleet, &file, &["--dry-run"])?.contains("kubelet restart"));
    assert_eq!(cluster_generation(&fleet)?, before);

    machines[0].report_fault(&fleet.servers[0], "Blocks=w2")?;
    ensure!(apply_ok(&fleet, &file, &["--yes"])?.contains("muster operation wait op-"));
    fleet.wait_for_output(&DESCRIBE, &["allows no eviction"])?;
    let waited = fleet.muster(&["wait", "cluster/prod", "--for", "ready", "--timeout", "3s"])?;
    ensure!(waited.code == 7 && waited.stderr.contains("allows no eviction"), "{waited:?}");
    ensure!(apply_ok(&fleet, &file, &[])?.contains("unchanged"), "repeated while the rollout runs");

    machines[0].set_fault("")?;
    fleet.run_ok(&["wait", "cluster/prod", "--for", "condition=ConfigurationApplied", "--timeout", "2m"])?;
    ensure!(apply_ok(&fleet, &file, &[])?.contains("unchanged"), "repeated after the rollout");
    machines[3].paste(&lines[3].line, "")?;
    fleet.run_ok(&["wait", "node/w3", "--for", "phase=Ready", "--timeout", "2m"])?;
    fleet.run_ok(&WAIT)?;
    let after = cluster_generation(&fleet)?;
    assert_ne!(after, before);
    for worker in workers {
        assert_eq!(node_generation(&fleet, worker)?, after, "{worker}");
    }
    assert_eq!(nodes_with_job(&fleet, "update-kubelet")?, ["w1", "w2"]);
    ensure!(nodes_with_job(&fleet, "update-control-plane")?.is_empty());

    apply_ok(&fleet, &(file + AUDIT_FLAG), &["--yes"])?;
    fleet.run_ok(&WAIT)?;
    assert_eq!(node_generation(&fleet, "cp1")?, cluster_generation(&fleet)?);
    assert_eq!(nodes_with_job(&fleet, "update-control-plane")?, ["cp1"]);
    assert_eq!(nodes_with_job(&fleet, "update-kubelet")?, ["w1", "w2"]);
    fleet.run_ok(&["wait", "cluster/prod", "--for", "version=v1.36.2", "--timeout", "10s"]).map(drop)
}

#[test]
#[ignore = "e2e: slow"]
fn waiting_for_a_ready_cluster_fails_if_its_rollout_is_stopped_or_cancelled() -> Result<()> {
    let (fleet, workers) = (Fleet::of(1)?, ["w1", "w2"]);
    let (machines, _) = form_cluster(&fleet, &["cp1"], &workers, 0)?;
    let file = with_max_pods(&cluster_file(&workers));
    machines[1..].iter().try_for_each(|machine| machine.set_fault("Fails=update-kubelet"))?;
    apply_ok(&fleet, &file, &["--yes"])?;
    let stopped = fleet.muster(&WAIT)?;
    ensure!(stopped.code == 1 && stopped.stderr.contains("muster node retry"), "{stopped:?}");
    assert_eq!(nodes_with_job(&fleet, "update-kubelet")?.len(), 1, "the rollout stops at the first node");
    fleet.wait_for_output(&["status"], &["the rollout of prod has stopped", "no space left"])?;

    machines[1..].iter().try_for_each(|machine| machine.set_fault(""))?;
    ensure!(fleet.run_ok(&["node", "retry", "--all"])?.contains("retried"));
    fleet.run_ok(&WAIT)?;

    let file = file + AUDIT_FLAG;
    fleet.run_ok(&["cluster", "pause"])?;
    apply_ok(&fleet, &file, &["--yes"])?;
    let operations = fleet.json(&["get", "operations"])?;
    let open = operations["items"].as_array().into_iter().flatten().find(|it| it["done"] != true);
    fleet.run_ok(&["operation", "cancel", open.and_then(|it| it["id"].as_str()).unwrap_or_default(), "--yes"])?;
    fleet.run_ok(&["cluster", "resume"])?;
    let cancelled = fleet.muster(&WAIT)?;
    ensure!(cancelled.code == 1 && cancelled.stderr.contains("cancelled"), "{cancelled:?}");
    apply_ok(&fleet, &file, &["--yes"])?;
    fleet.run_ok(&WAIT)?;
    assert_eq!(nodes_with_job(&fleet, "update-control-plane")?, ["cp1"]);
    Ok(())
}

#[test]
#[ignore = "e2e: slow"]
fn new_endpoint_takes_effect_after_its_rollout_and_the_former_one_stays_until_it_is_dropped() -> Result<()> {
    const NEXT: &str = "next.site.example:6443";
    let fleet = Fleet::of(1)?;
    let (machines, _) = form_cluster(&fleet, &["cp1"], &["w1"], 0)?;
    let field = |name: &str| anyhow::Ok(fleet.json(&["get", "clusters"])?["items"][0]["configuration"][name].clone());
    let old = field("endpoint")?.as_str().context("the cluster has no endpoint")?.to_owned();
    let file = cluster_file(&["w1"]).replace(&old, NEXT);
    let plan = apply_ok(&fleet, &file, &["--dry-run"])?;
    let steps = ["add next.site.example to", "check from each node", "without drains: cp1, w1", "cluster-info"];
    ensure!(steps.iter().all(|step| plan.contains(step)), "{plan}");

    machines[1].set_fault("Fails=prepare-update")?;
    apply_ok(&fleet, &file, &["--yes"])?;
    assert_eq!(fleet.muster(&WAIT)?.code, 1);
    ensure!(nodes_with_job(&fleet, "update-kubeconfigs")?.is_empty());
    let join = ["node", "join-command", "--cluster", "prod"];
    ensure!(fleet.run_ok(&join)?.contains(&old));

    machines[1].set_fault("")?;
    fleet.run_ok(&["node", "retry", "--all"])?;
    fleet.run_ok(&WAIT)?;
    assert_eq!(nodes_with_job(&fleet, "update-kubeconfigs")?, ["cp1", "w1"]);
    ensure!(nodes_with_job(&fleet, "update-kubelet")?.is_empty());
    ensure!(fleet.run_ok(&join)?.contains(NEXT));
    ensure!(apply_ok(&fleet, &file, &[])?.contains("unchanged"));

    let host = old.trim_end_matches(":6443");
    let listed = format!("{file}  kubeadm: {{ cluster: {{ apiServer: {{ certSANs: [{host}] }} }} }}\n");
    apply_ok(&fleet, &listed, &[])?;
    assert_eq!(field("formerEndpoints")?, serde_json::json!([old]));
    apply_ok(&fleet, &file, &["--yes"])?;
    fleet.run_ok(&WAIT)?;
    assert_eq!((field("endpoint")?, field("formerEndpoints")?), (NEXT.into(), Value::Array(Vec::new())));
    assert_eq!(nodes_with_job(&fleet, "update-control-plane")?, ["cp1", "cp1"]);
    Ok(())
}

#[test]
#[ignore = "e2e: slow"]
fn cluster_file_that_changes_an_immutable_field_is_rejected_without_applying_other_changes() -> Result<()> {
    let fleet = Fleet::of(1)?;
    let _machines = form_cluster(&fleet, &["cp1"], &["w1"], 0)?;
    let (file, before) = (cluster_file(&["w1"]), cluster_generation(&fleet)?);
    let moved = with_max_pods(&file) + "  kubeadm: { cluster: { etcd: { local: { dataDir: /data/etcd } } } }\n";
    let refused = apply(&fleet, &moved, &["--yes"])?;
    ensure!(refused.code == 3 && refused.stderr.contains("spec.kubeadm.cluster.etcd"), "{refused:?}");
    assert_eq!(cluster_generation(&fleet)?, before);
    ensure!(apply_ok(&fleet, &file, &[])?.contains("unchanged"));
    Ok(())
}

#[test]
#[ignore = "e2e: slow"]
fn managed_file_content_never_leaks_into_cli_output_or_logs_or_the_data_directory() -> Result<()> {
    const CONTENTS: [&str; 2] = ["first-canary-7d1e0b52c9a4", "second-canary-3f68a1d07be5"];
    let mut fleet = Fleet::of(1)?;
    let (machines, _) = form_cluster(&fleet, &["cp1"], &["w1"], 0)?;
    let file = cluster_file(&["w1"]) + "  files: [{ path: /etc/kubernetes/files/tokens.csv, source: tokens.csv }]\n";
    let (mut inventory, mut printed) = (Inventory::default(), String::new());
    for content in CONTENTS {
        inventory.add_text("a managed file", content);
        fs::write(fleet.servers[0].home().join("tokens.csv"), content)?;
        for options in [&["--dry-run"][..], &["--dry-run", "-o", "json"], &["--yes"]] {
            printed += &apply_ok(&fleet, &file, options)?;
        }
        fleet.run_ok(&WAIT)?;
    }
    assert_eq!(nodes_with_job(&fleet, "update-control-plane")?, ["cp1", "cp1"]);
    ensure!(apply_ok(&fleet, &file, &[])?.contains("unchanged"));
    for command in [
        &DESCRIBE[..],
        &["get", "clusters", "-o", "yaml"],
        &["get", "nodes", "-o", "yaml"],
        &["get", "jobs", "-o", "yaml"],
        &["events"],
        &["fleet", "audit", "export"],
    ] {
        printed += &fleet.run_ok(command)?;
    }
    ensure!(printed.contains("/etc/kubernetes/files/tokens.csv"), "{printed}");

    let server = &mut fleet.servers[0];
    server.stop()?;
    let output = server.home().join("output.txt");
    fs::write(&output, printed)?;
    let paths = [output, server.data_dir(), server.log_file(), machines[0].log_file()];
    let hits = inventory.scan(&paths.each_ref().map(|path| path.as_path()))?;
    ensure!(hits.is_empty(), "{hits:?}");
    ensure!(!inventory.scan(&[server.home().join("tokens.csv").as_path()])?.is_empty(), "the scan finds nothing");
    Ok(())
}

#[test]
#[ignore = "e2e: slow"]
fn host_settings_reach_a_canary_first_and_a_later_worker_before_its_join() -> Result<()> {
    const PASSWORD: &str = "a registry's password";
    let (fleet, workers) = (Fleet::of(1)?, ["w1", "w2", "w3"]);
    let (mut machines, lines) = form_cluster(&fleet, &["cp1"], &workers, 1)?;
    let file = cluster_file(&workers)
        + "  host: { registries: [{ name: r.example.org, username: ann, passwordFile: password }] }\n";
    let source = fleet.servers[0].home().join("password");
    fs::write(&source, "two\nlines")?;
    let refused = apply(&fleet, &file, &["--yes"])?;
    ensure!(refused.code != 0 && refused.stderr.contains("spec.host.registries[0].passwordFile"), "{refused:?}");

    fs::write(&source, PASSWORD)?;
    machines[1..3].iter().try_for_each(|machine| machine.set_fault("Fails=update-host"))?;
    let mut printed = apply_ok(&fleet, &file, &["--yes"])?;
    ensure!(printed.contains("host update, without drains") && printed.contains("cp1, w1, w2"), "{printed}");
    assert_eq!(fleet.muster(&WAIT)?.code, 1);
    assert_eq!(nodes_with_job(&fleet, "update-host")?, ["w1"]);
    machines[1..3].iter().try_for_each(|machine| machine.set_fault(""))?;
    fleet.run_ok(&["node", "retry", "--all"])?;
    fleet.run_ok(&["wait", "cluster/prod", "--for", "condition=ConfigurationApplied", "--timeout", "2m"])?;
    machines[3].paste(&lines[3].line, "")?;
    fleet.run_ok(&["wait", "node/w3", "--for", "phase=Ready", "--timeout", "2m"])?;
    fleet.run_ok(&WAIT)?;
    assert_eq!(nodes_with_job(&fleet, "update-host")?, ["cp1", "w1", "w1", "w2"]);
    assert_eq!(
        (nodes_with_job(&fleet, "prepare-host")?, nodes_with_job(&fleet, "update-kubelet")?),
        (vec!["w3".to_owned()], vec![])
    );

    let exported = fleet.run_ok(&["cluster", "export", "prod"])?;
    ensure!(
        exported.contains("sealed://password") && apply_ok(&fleet, &exported, &[])?.contains("unchanged"),
        "{exported}"
    );
    fs::write(&source, format!("{PASSWORD}2"))?;
    printed += &apply_ok(&fleet, &file, &["--yes"])?;
    ensure!(printed.contains("the content of password has changed"), "{printed}");
    fleet.run_ok(&WAIT)?;
    assert_eq!(node_generation(&fleet, "w3")?, cluster_generation(&fleet)?);
    printed += &(exported + &fleet.run_ok(&["events"])? + &fleet.run_ok(&["get", "clusters", "-o", "json"])?);
    ensure!(!printed.contains(PASSWORD));
    Ok(())
}
