//! Tests a typical lab cycle: a worker gets a new disk and returns under its old name, then the
//! cluster is deleted and recreated with the same name and machines.

use anyhow::{Context as _, Result, ensure};
use muster_tests::{ClusterFile, MEDIUM_TIMEOUT, Machine, Server, eventually};

/// Creates the cluster `lab` and joins both machines to it.
fn build(server: &Server, control_plane: &mut Machine, worker: &mut Machine) -> Result<()> {
    let file =
        ClusterFile::new("lab").pool("cp", "control-plane", "bound", &["cp-1"]).pool("w", "worker", "token", &[]);
    let enrolments = file.apply(server)?;
    control_plane.paste(&enrolments.first().context("a join command for cp-1")?.line, "")?;
    let created = server.json(&["token", "create", "--pool", "w"])?;
    worker.run(&server.endpoint()?, created["token"].as_str(), &[])?;
    server.done(&["wait", "cluster/lab", "--for", "control-planes=1,workers=1", "--timeout", "1m"])?;
    Ok(())
}

fn worker_name(server: &Server) -> Result<String> {
    let nodes = server.json(&["get", "nodes", "--pool", "w", "--phase", "Ready"])?;
    Ok(nodes["items"][0]["name"].as_str().with_context(|| format!("no worker is Ready: {nodes}"))?.to_owned())
}

/// Waits for the approve command that `muster get nodes` suggests, and returns its arguments.
fn printed_command(server: &Server) -> Result<Vec<String>> {
    eventually("a command for the pending machine", MEDIUM_TIMEOUT, || {
        let listed = server.muster(&["get", "nodes"]).map_err(|error| error.to_string())?;
        let command = listed.stderr.lines().find_map(|line| line.strip_prefix("  muster node approve"));
        let words =
            |rest: &str| ["node", "approve"].into_iter().chain(rest.split_whitespace()).map(str::to_owned).collect();
        command.map(words).ok_or_else(|| format!("{listed:?}"))
    })
}

#[test]
#[ignore = "e2e: slow"]
fn deleted_cluster_can_be_recreated_with_same_name_and_machines() -> Result<()> {
    let server = Server::bootstrap()?;
    let (mut control_plane, mut worker) = (server.machine("h1")?, server.machine("h2")?);
    build(&server, &mut control_plane, &mut worker)?;

    let before = worker_name(&server)?;
    worker.lose_state()?;
    worker.run(&server.endpoint()?, None, &[])?;
    let command = printed_command(&server)?;
    server.done(&command.iter().map(String::as_str).collect::<Vec<_>>())?;
    server.done(&["wait", &format!("node/{before}"), "--for", "phase=Ready", "--timeout", "1m"])?;
    ensure!(server.nodes()?.len() == 2, "the old record stayed: {:?}", server.nodes()?);

    let refused = server.muster(&["cluster", "delete", "lab", "--yes"])?;
    ensure!(refused.code == 4 && refused.stderr.contains("is in use"), "{refused:?}");
    control_plane.report_fault(&server, "ApiServerDown")?;
    control_plane.lose_state()?;
    worker.lose_state()?;
    let deleted = eventually("nobody is attached", MEDIUM_TIMEOUT, || {
        match server.muster(&["cluster", "delete", "lab", "--yes"]) {
            // Exit code 1: the API server is gone, so automatic approval of certificate renewals
            // cannot be restored.
            Ok(deleted) if deleted.code == 1 && deleted.stdout.contains("deleted") => Ok(deleted),
            other => Err(format!("{other:?}")),
        }
    })?;
    ensure!(deleted.stderr.contains("Only a fleet backup"), "{deleted:?}");

    build(&server, &mut control_plane, &mut worker)?;
    ensure!(server.json(&["get", "clusters"])?["items"].as_array().map(Vec::len) == Some(1), "the old one is listed");
    Ok(())
}
