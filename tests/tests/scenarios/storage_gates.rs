//! Runs the commands of the page "Protect storage during maintenance" on simulated machines, and checks its output.

use std::fs;

use anyhow::{Context as _, Result, ensure};
use muster_tests::repository::root;
use muster_tests::{ClusterFile, Fleet, Machine, Shell};

use crate::maintenance::form_cluster;

/// Returns the content of each code block in this language, without the indentation of a list item.
fn blocks(page: &str, language: &str) -> Vec<String> {
    let unindent = |block: &str| -> String {
        let indent = block.len() - block.trim_start_matches(' ').len();
        block.trim_end().lines().map(|line| format!("{}\n", &line[indent..])).collect()
    };
    let opening = format!("```{language}\n");
    page.split(opening.as_str()).skip(1).filter_map(|rest| rest.split("```").next()).map(unindent).collect()
}

fn one_line(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// Forms the cluster `prod` with a degraded volume, and writes `prod.yaml` with the page's gate on the workers' pool.
fn degraded_cluster(fleet: &Fleet, page: &str) -> Result<Vec<Machine>> {
    let (machines, _) = form_cluster(fleet, &["cp1"], &["w1", "w2"], 0)?;
    machines[0].report_fault(&fleet.servers[0], "Volume=degraded")?;
    let example = blocks(page, "yaml").remove(0);
    let (_, gate) = example.split_once("      role: worker\n").context("the page has no pool")?;
    let file = ClusterFile::new("prod").pool("cp", "control-plane", "bound", &["cp1"]);
    let file = file.pool("w", "worker", "bound", &["w1", "w2"]).text();
    fs::write(fleet.servers[0].home().join("prod.yaml"), format!("{file}{gate}        settle: 5s\n"))?;
    Ok(machines)
}

fn page() -> Result<String> {
    Ok(fs::read_to_string(root().join("docs/clusters/protect-storage.md"))?)
}

#[test]
#[ignore = "e2e: slow"]
fn commands_of_the_manual_wait_for_a_degraded_volume() -> Result<()> {
    let (fleet, page) = (Fleet::of(1)?, page()?);
    let machines = degraded_cluster(&fleet, &page)?;
    let run = |block: &str| -> Result<String> {
        let output = Shell::at(fleet.servers[0].home()).run_line(&block.trim().replace('\n', " && "))?;
        ensure!(output.code == 0, "{block}: {output:?}");
        Ok(one_line(&format!("{}{}", output.stdout, output.stderr)))
    };
    let (commands, outputs) = (blocks(&page, "sh"), blocks(&page, "text"));
    let ([apply, plan, reboot, status, urgent], [warning, notice]) = (commands.as_slice(), outputs.as_slice()) else {
        anyhow::bail!("the page has other blocks than this test runs");
    };
    for block in [apply, plan] {
        let printed = run(block)?;
        ensure!(printed.contains(&one_line(warning)), "{printed}");
    }
    run(reboot)?;
    fleet.wait_for_output(&status.split_whitespace().skip(1).collect::<Vec<_>>(), &[notice.as_str()])?;
    ensure!(run(urgent)?.contains("w2 rebooted"));
    fleet.wait_for_output(&["status"], &[notice.as_str()])?;
    fleet.wait_for_output(&["get", "nodes", "-o", "wide"], &["its reboot has not begun yet"])?;

    machines[0].report_fault(&fleet.servers[0], "Volume=healthy")?;
    fleet.wait_for_output(&["describe", "node", "w1"], &["last reboot ended"]).map(drop)
}

#[test]
#[ignore = "e2e: slow"]
fn closed_gate_holds_back_neither_the_reboot_nor_the_removal_of_a_node_that_is_down() -> Result<()> {
    let (fleet, page) = (Fleet::of(1)?, page()?);
    let machines = degraded_cluster(&fleet, &page)?;
    fleet.run_ok(&["cluster", "apply", "-f", &fleet.servers[0].home().join("prod.yaml").to_string_lossy()])?;
    machines[1].set_fault("KubeletDown")?;
    fleet.run_ok(&["node", "reboot", "w1", "--yes", "--no-wait"])?;
    fleet.wait_for_output(&["events"], &["cordoning and draining the node: reboot"])?;
    machines[1].set_fault("")?;
    fleet.wait_for_output(&["describe", "node", "w1"], &["last reboot ended"])?;

    machines[2].set_fault("KubeletDown")?;
    fleet.run_ok(&["node", "remove", "w2", "--yes", "--timeout", "2m"]).map(drop)
}

#[test]
fn validate_names_a_wrong_expression_and_refuses_secrets() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let gate = "      healthGate: { objects: [{ resource: secrets, all: stats.ok }] }\n";
    let file = ClusterFile::new("prod").pool("cp", "control-plane", "bound", &["cp1"]).text();
    fs::write(directory.path().join("prod.yaml"), format!("{file}{gate}"))?;
    let output = Shell::at(directory.path()).run_line("muster cluster validate -f prod.yaml")?;
    let printed = one_line(&format!("{}{}", output.stdout, output.stderr));
    let reasons = ["prod.yaml:13:57: the expression names stats", "cannot read Secrets"];
    ensure!(output.code != 0 && reasons.iter().all(|reason| printed.contains(reason)), "{output:?}");
    Ok(())
}
