//! Tests the jobs that precede a join with the real binaries and simulated machines.

use anyhow::{Result, ensure};
use muster_tests::{ClusterFile, Server};

#[test]
fn failing_install_is_reported_with_its_fix_and_the_join_follows_its_success() -> Result<()> {
    let server = Server::bootstrap()?;
    let file = ClusterFile::new("prod").pool("cp", "control-plane", "bound", &["cp1"]);
    let lines = file.clone().with_software("bundle").apply(&server)?;
    let mut machine = server.machine("cp1")?;
    machine.set_fault("Fails=install-software")?;
    machine.paste(&lines[0].line, "")?;
    server.wait_for_output(&["status"], &["no bundle for v1.36.2"])?;
    file.with_software("packages").apply(&server)?;
    server.wait_for_output(&["status"], &["no space left"])?;
    let refused = server.muster(&["node", "wipe-disk", "cp1", "no-such-disk", "--yes"])?;
    ensure!(refused.code != 0 && refused.stderr.contains("has no disk"), "{refused:?}");
    server.done(&["node", "wipe-disk", "cp1", "--cancel"])?;
    machine.set_fault("")?;
    // This only skips the backoff, and is refused if the automatic retry has already begun.
    server.muster(&["node", "retry", "cp1"])?;
    server.done(&["wait", "node/cp1", "--for", "phase=Ready", "--timeout", "1m"])?;
    let steps = machine.simulated_steps();
    ensure!(steps[0].starts_with("0 job-") && steps[1..] == ["1 init", "1 ready"], "{steps:?}");
    Ok(())
}
