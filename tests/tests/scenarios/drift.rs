//! Tests drift correction after a manual cluster upgrade, and the loss of a control plane, with the
//! real binaries.

use anyhow::{Result, ensure};
use muster_tests::{ClusterFile, Server};

#[test]
#[ignore = "e2e: slow"]
fn muster_detects_and_adapts_to_a_cluster_that_was_upgraded_manually() -> Result<()> {
    let server = Server::bootstrap()?;
    let file = ClusterFile::new("prod").pool("cp", "control-plane", "bound", &["cp1", "cp2"]);
    let file = file.pool("w", "worker", "bound", &["w1"]);
    let lines = file.apply(&server)?;
    let (mut first, mut second, mut worker) = (server.machine("cp1")?, server.machine("cp2")?, server.machine("w1")?);
    worker.set_fault("Runs=v1.37.0")?;
    first.paste(&lines[0].line, "")?;
    second.paste(&lines[1].line, "")?;
    worker.paste(&lines[2].line, "")?;
    server.done(&["wait", "cluster/prod", "--for", "control-planes=2", "--timeout", "2m"])?;
    server.wait_for_output(&["describe", "node", "w1"], &["is newer than the control plane's"])?;

    for plane in [&first, &second] {
        plane.set_fault("Runs=v1.37.0 Approves")?;
    }
    server.done(&["wait", "cluster/prod", "--for", "workers=1", "--timeout", "2m"])?;
    server.wait_for_output(&["events"], &["the control planes now run v1.37.0"])?;
    server.wait_for_output(&["events"], &["deleted ClusterRoleBinding kubeadm:"])?;
    let again = server.muster_with(&["cluster", "apply", "-f", "-"], &file.text())?;
    let printed = format!("{}{}", again.stdout, again.stderr);
    ensure!(again.code == 0 && printed.contains("unchanged") && printed.contains("upgraded to v1.37.0"), "{again:?}");

    // Only now, because `wait` does not succeed while the cluster is unhealthy.
    first.set_fault("Runs=v1.37.0 Approves NoNode=cp2")?;
    second.kill()?;
    let status = server.wait_for_output(&["status"], &["member cp2 of the etcd of prod has no Node"])?.stdout;
    ensure!(status.contains("muster node remove cp2"), "{status}");
    Ok(())
}
