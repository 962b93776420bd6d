//! Checks what the CLI says about a Kubernetes version that has reached its end of life, or has never run.

use std::fs;

use anyhow::{Result, ensure};
use muster_tests::{ClusterFile, Server};

/// Writes a cluster file for `version`, and returns its path.
fn write_file(server: &Server, version: &str) -> Result<String> {
    let path = server.home().join("prod.yaml");
    fs::write(&path, ClusterFile::new("prod").pool("w", "worker", "approve", &[]).text().replace("v1.36.2", version))?;
    Ok(path.display().to_string())
}

#[test]
fn end_of_life_is_named_but_changes_no_exit_code() -> Result<()> {
    const ENDED: &str = "Kubernetes 1.31 reached its end of life on 2025-11-11";
    let server = Server::bootstrap()?;
    let file = write_file(&server, "v1.31.4")?;
    for command in [&["validate"][..], &["apply", "--dry-run"], &["apply"]] {
        let output = server.muster(&[&["cluster"][..], command, &["-f", file.as_str()]].concat())?;
        ensure!(output.code == 0 && output.stderr.contains(ENDED), "{command:?}: {output:?}");
    }
    let status = server.muster(&["status"])?;
    ensure!(status.code == 0 && status.stdout.starts_with("No problems"), "{status:?}");
    ensure!(status.stdout.lines().any(|line| line.contains(ENDED) && line.ends_with("upgrade prod")), "{status:?}");

    let output = server.muster(&["cluster", "validate", "-f", &write_file(&server, "v1.99.0")?])?;
    ensure!(output.code == 0 && output.stderr.contains("does not know Kubernetes 1.99"), "{output:?}");
    Ok(())
}
