//! Real Kubernetes, each time: `tests/lab/run.sh` has Muster form a cluster of two control planes
//! and two workers by the printed lines, kills an agent and the server half-way, and then looks at
//! what Kubernetes says.

use anyhow::{Context as _, Result, ensure};
use muster_tests::Kubernetes;

/// Runs a script on that version, and wants `yes` to everything that it looks at. `None`: there is
/// no real Kubernetes here.
fn all_holds(version: &str, line: &str) -> Result<Option<String>> {
    let Some(kubernetes) = Kubernetes::version(version)? else { return Ok(None) };
    let words: Vec<&str> = line.split(' ').collect();
    let said = kubernetes.run(words[0], &words[1..])?;
    let is_time = |line: &str| line.starts_with("all Ready after") || line.starts_with("upgraded after");
    let of_interest = |line: &&str| is_time(line) || line.ends_with(": yes") || line.contains(": NO");
    let answers: Vec<&str> = said.lines().filter(of_interest).collect();
    muster_tests::report(&format!("Kubernetes {version}: {}", answers.join("; ")));
    ensure!(answers.len() > 2 && !answers.iter().any(|answer| answer.contains(": NO")), "{said}");
    Ok(Some(said))
}

fn forms_a_cluster(version: &str) -> Result<()> {
    let Some(said) = all_holds(version, "run.sh")? else { return Ok(()) };
    ensure!(said.contains(" secrets, 0 hits"), "{said}");
    Ok(())
}

/// Its kubeadm can join in three steps, of which only etcd's has to wait for its turn.
#[test]
#[ignore = "e2e: needs root and real Kubernetes"]
fn kubernetes_1_34_forms_although_an_agent_and_the_server_are_killed() -> Result<()> {
    forms_a_cluster("1.34.3")
}

/// Here one call of kubeadm joins from end to end.
#[test]
#[ignore = "e2e: needs root and real Kubernetes"]
fn kubernetes_1_33_forms_although_an_agent_and_the_server_are_killed() -> Result<()> {
    forms_a_cluster("1.33.4")
}

#[test]
#[ignore = "e2e: needs root and real Kubernetes"]
fn a_second_control_plane_joins_although_its_agent_is_killed_while_it_is_a_learner() -> Result<()> {
    all_holds("1.33.4", "interrupted-join.sh lock").map(drop)
}

#[test]
#[ignore = "e2e: needs root and real Kubernetes"]
fn a_second_control_plane_joins_although_it_loses_power_after_its_promotion() -> Result<()> {
    all_holds("1.33.4", "interrupted-join.sh quorum").map(drop)
}

#[test]
#[ignore = "e2e: needs root and real Kubernetes"]
fn a_second_control_plane_joins_although_the_server_is_down_during_its_last_step() -> Result<()> {
    all_holds("1.34.3", "interrupted-join.sh server").map(drop)
}

#[test]
#[ignore = "e2e: needs root and real Kubernetes"]
fn a_voter_resumes_its_join_after_kubeadm_fails_and_leaves_etcd_before_a_reset() -> Result<()> {
    all_holds("1.34.3", "interrupted-join.sh kubeadm").map(drop)
}

/// Copies of static Pods, certificates of an earlier cluster, and half of one after a power cut.
/// Also manifests and kubectl, in a linked cluster.
#[test]
#[ignore = "e2e: needs root and real Kubernetes"]
fn what_a_machine_had_before_never_wins_over_its_join() -> Result<()> {
    all_holds("1.34.3", "leftovers.sh").map(drop)
}

/// Also manifests and kubectl, in a detached cluster.
#[test]
#[ignore = "e2e: needs root and real Kubernetes"]
fn a_cluster_that_muster_has_left_renews_the_certificates_of_its_kubelets() -> Result<()> {
    all_holds("1.33.4", "leaving.sh").map(drop)
}

/// With the step for etcd between, and with all that kubeadm undoes set again.
#[test]
#[ignore = "e2e: needs root and real Kubernetes"]
fn a_control_plane_and_a_worker_are_upgraded_from_1_33_to_1_34() -> Result<()> {
    all_holds("1.33.4", "upgrade.sh small").map(drop)
}

/// The command of README.md, and the desk that it leaves.
#[test]
#[ignore = "e2e: needs root and real Kubernetes"]
fn one_command_goes_from_nothing_to_four_ready_nodes() -> Result<()> {
    let Some(kubernetes) = Kubernetes::version("1.34.3")? else { return Ok(()) };
    // If this fails, it ends its machines itself.
    let said = kubernetes.run_in_common_lab("try.sh", &[])?;
    let name = kubernetes.run_in_common_lab("try.sh", &["desk", "machine", "n3", "cat", "/etc/hostname"]);
    kubernetes.run_in_common_lab("try.sh", &["end"])?;
    let (_, nodes) = said.split_once("$ kubectl get nodes").with_context(|| said.clone())?;
    let ready = nodes.lines().filter(|line| line.split_whitespace().nth(1) == Some("Ready"));
    ensure!(ready.count() == 4 && name? == "n3\n", "{said}");
    Ok(())
}
