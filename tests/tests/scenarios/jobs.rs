//! Tests jobs on joined machines and stuck locks with the real binaries.

use std::process::Command;

use anyhow::{Context as _, Result, ensure};
use muster_tests::raw::{Applicant, Attached};
use muster_tests::{ClusterFile, MEDIUM_TIMEOUT, Server, eventually};

/// Waits until one line of the command's output contains all of `words`.
fn wait_for_line(server: &Server, command: &[&str], words: &[&str]) -> Result<()> {
    eventually(&format!("{command:?} shows {words:?}"), MEDIUM_TIMEOUT, || {
        let printed = server.done(command).map_err(|error| format!("{error:#}"))?;
        let is_there = printed.lines().any(|line| words.iter().all(|word| line.split(' ').any(|it| it == *word)));
        if is_there { Ok(()) } else { Err(printed) }
    })
}

/// Checks whether the leader has recorded that it patched Nodes. This is visible only in its Raft
/// log.
fn has_relabelled(server: &Server) -> bool {
    Command::new("grep").args(["-rqs", "RecordLabels"]).arg(server.data_dir()).status().unwrap().success()
}

fn add_user(server: &Server, name: &str, role: &str) -> Result<String> {
    let directory = server.home().join(name).display().to_string();
    server.done(&["user", "add", name, "--role", role, "--to", &directory])?;
    Ok(format!("{directory}/config.toml"))
}

#[test]
#[ignore = "e2e: slow"]
fn worker_runs_its_queued_job_after_reconnecting() -> Result<()> {
    let server = Server::bootstrap()?;
    let file =
        ClusterFile::new("prod").pool("cp", "control-plane", "bound", &["cp1"]).pool("w", "worker", "bound", &["w1"]);
    let lines = file.apply(&server)?;
    let (mut plane, mut worker) = (server.machine("cp1")?, server.machine("w1")?);
    plane.paste(&lines[0].line, "")?;
    worker.paste(&lines[1].line, "")?;
    wait_for_line(&server, &["get", "nodes"], &["w1", "Ready"])?;
    worker.kill()?;

    let (ann, bob) = (add_user(&server, "ann", "approver")?, add_user(&server, "bob", "viewer")?);
    for (node, who, why) in [("cp1", &ann, "role admin"), ("w1", &bob, "may not do this")] {
        let refused = server.muster(&["node", "inspect", node, "--config", who])?;
        ensure!(refused.code != 0 && refused.stderr.contains(why), "{refused:?}");
    }
    let name = server.done(&["node", "inspect", "w1", "-o", "name", "--config", &ann])?;
    let job = name.trim().strip_prefix("job/").context("no name of a job")?;
    worker.paste(&lines[1].line, "")?;
    wait_for_line(&server, &["get", "jobs", "--node", "w1", "--config", &bob], &[job, "inspect", "Done"])?;
    assert_eq!(worker.simulated_steps(), ["1 join", "1 ready", &format!("1 {job}")]);

    let labelled = file.text().replace("role: worker", "role: worker\n      labels: { rack: r7 }");
    ensure!(!has_relabelled(&server));
    let applied = server.muster_with(&["cluster", "apply", "-f", "-"], &labelled)?;
    ensure!(applied.code == 0, "{applied:?}");
    eventually("the Nodes have their labels", MEDIUM_TIMEOUT, || {
        has_relabelled(&server).then_some(()).ok_or("no".to_owned())
    })?;

    for (taints, why) in [
        (r#"["a:NoExecute"]"#, "evicts Pods from w1"),
        (r#"["a=1:NoSchedule", "a=2:NoSchedule"]"#, "the same key and effect as an earlier taint"),
    ] {
        let tainted = labelled.replace("role: worker", &format!("role: worker\n      taints: {taints}"));
        let refused = server.muster_with(&["cluster", "apply", "-f", "-"], &tainted)?;
        ensure!(refused.code != 0 && refused.stderr.contains(why), "{refused:?}");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "e2e: slow"]
async fn only_an_administrator_can_release_a_lock_held_by_a_disconnected_machine() -> Result<()> {
    let server = Server::bootstrap()?;
    let lines = ClusterFile::new("prod").pool("cp", "control-plane", "bound", &["cp1", "cp2"]).apply(&server)?;
    // This machine takes the lock and never runs its step.
    let (first, token) = (Applicant::new("cp1")?, lines[0].line.split_whitespace().nth(1).context("no token")?);
    let stream = Attached::open(&server, &first.admitted(&server, token).await?, &first).await?;
    wait_for_line(&server, &["get", "locks"], &["init", "cp1"])?;
    let mut second = server.machine("cp2")?;
    second.paste(&lines[1].line, "")?;
    let refused = server.muster(&["node", "release-lock", "init", "--yes"])?;
    ensure!(refused.code != 0 && refused.stderr.contains("cp1 is connected"), "{refused:?}");
    drop(stream);
    let refused = server.muster(&[
        "node",
        "release-lock",
        "init",
        "--yes",
        "--config",
        &add_user(&server, "ann", "approver")?,
    ])?;
    ensure!(refused.code != 0 && refused.stderr.contains("may not do this"), "{refused:?}");
    eventually("the lock is freed", MEDIUM_TIMEOUT, || {
        server.done(&["node", "release-lock", "init", "--yes"]).map_err(|error| format!("{error:#}"))
    })?;
    wait_for_line(&server, &["get", "nodes"], &["cp2", "Ready"])
}
