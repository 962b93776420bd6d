//! Checks that commands report success only when the cluster's observed state confirms it.

use anyhow::{Result, ensure};
use muster_tests::{ClusterFile, Server};

const DATA_DIR: &str = "  kubeadm: { cluster: { etcd: { local: { dataDir: /data/etcd } } } }\n";

fn apply(server: &Server, file: &str, options: &[&str]) -> Result<(i32, String)> {
    let output = server.muster_with(&[&["cluster", "apply", "-f", "-"], options].concat(), file)?;
    Ok((output.code, output.stdout + &output.stderr))
}

#[test]
#[ignore = "e2e: slow"]
fn apply_rejects_changes_that_would_have_no_effect_on_a_running_cluster() -> Result<()> {
    let server = Server::bootstrap()?;
    let file = ClusterFile::new("prod").pool("cp", "control-plane", "bound", &["cp1"]);
    let (lines, text) = (file.apply(&server)?, file.text());
    let wait_for = |version: &str| {
        let condition = format!("version={version}");
        server.muster(&["wait", "cluster/prod", "--for", &condition, "--timeout", "1s"]).map(|output| output.code)
    };
    let (tuned, bumped) = (text.clone() + DATA_DIR, text.replace("v1.36.2", "v1.36.3"));
    // Before the first control plane starts, any field can change and no version is reported as
    // running.
    for file in [&tuned, &bumped, &text] {
        assert_eq!(apply(&server, file, &[])?.0, 0);
    }
    assert_eq!(wait_for("v1.36.2")?, 7);
    ensure!(!server.done(&["get", "clusters"])?.contains("v1.36.2"));

    let mut machine = server.machine("cp1")?;
    machine.paste(&lines[0].line, "")?;
    server.done(&["wait", "cluster/prod", "--for", "version=v1.36.2", "--timeout", "2m"])?;
    let older = text.replace("v1.36.2", "v1.36.1");
    for (file, option, expected) in [
        (&tuned, "--yes", "spec.kubeadm.cluster.etcd"),
        (&tuned, "--dry-run", "spec.kubeadm.cluster.etcd"),
        (&older, "--yes", "cannot be downgraded"),
        (&older, "--already-applied", "cannot be downgraded"),
    ] {
        let (code, printed) = apply(&server, file, &[option])?;
        ensure!(code == 3 && printed.contains(expected), "{option}: {code}: {printed}");
    }
    // A newer version is an upgrade, which needs confirmation and is never merely recorded.
    for options in [&[][..], &["--already-applied"]] {
        let (code, printed) = apply(&server, &bumped, options)?;
        ensure!(code != 0 && printed.contains("v1.36.2"), "{options:?}: {code}: {printed}");
    }
    ensure!(apply(&server, &text, &[])?.1.contains("unchanged"));
    ensure!(server.done(&["get", "clusters"])?.contains("v1.36.2"));

    let join = text + "  kubeadm: { join: { nodeRegistration: { ignorePreflightErrors: [Mem] } } }\n";
    for (file, option, expected) in [(&join, "--yes", "later joins"), (&tuned, "--already-applied", "recorded as")] {
        let (code, printed) = apply(&server, file, &[option])?;
        ensure!(code == 0 && printed.contains(expected), "{option}: {code}: {printed}");
    }
    Ok(())
}

#[test]
#[ignore = "e2e: slow"]
fn status_reports_etcd_quorum_loss_as_the_only_problem_when_the_api_server_is_also_down() -> Result<()> {
    let server = Server::bootstrap()?;
    let lines = ClusterFile::new("prod").pool("cp", "control-plane", "bound", &["cp1"]).apply(&server)?;
    let mut machine = server.machine("cp1")?;
    machine.paste(&lines[0].line, "")?;
    server.wait_for_output(&["status"], &["No problems: 1 machine Ready"])?;
    machine.set_fault("ApiServerDown EtcdNoQuorum")?;
    assert_eq!(server.wait_for_output(&["status"], &["1 problem: the etcd of prod has lost its quorum"])?.code, 9);
    machine.set_fault("")?;
    assert_eq!(server.wait_for_output(&["status"], &["No problems"])?.code, 0);
    Ok(())
}
