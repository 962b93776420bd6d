//! Tests that stop the agent while `kubeadm join` runs as a real process.

use std::fs;

use muster_agent::RealHost;
use tokio_util::sync::CancellationToken;

use super::*;
use muster_proto::join::v1;

/// Stops an agent without a grace period during a join that ends with the shell command `last`.
/// Checks that kubeadm gets that far, and that the next run completes the join without a reset.
async fn stop_during_join(last: &str) {
    let (fleet, dir) = (Fleet::start(1).await, tempfile::tempdir().unwrap());
    let at = |name: &str| dir.path().join(name);
    let wait = |name: &str| format!("until [ -e {} ]; do sleep 0.02; done", at(name).display());
    let (first, second, done) = (wait("first"), wait("second"), at("done"));
    let script = format!("echo begun; {first}; echo running; {second}; touch {}; {last}", done.display());
    fs::write(at("script"), format!("#!/bin/sh\n{script}\n")).unwrap();
    // Copy the script with another process: executing a file that this process has written can fail
    // with ETXTBSY.
    let install = std::process::Command::new("install").arg(at("script")).arg(at("kubeadm")).status();
    assert!(install.unwrap().success());
    let shutdown = CancellationToken::new();
    let real = RealHost::new("/".into(), dir.path().to_str().unwrap(), String::new()).with_shutdown(shutdown.clone());
    let machine = Arc::new(MachineInMemory::joining_on(real));
    let settings = Settings { grace: Duration::ZERO, ..fleet.settings(dir.path(), "n1") };
    let agent = fleet.agent_on(settings.clone(), machine.clone());

    fleet.until("kubeadm runs", |world| world.lines.iter().any(|line| line == "begun")).await;
    shutdown.cancel();
    agent.shutdown.cancel();
    fs::write(at("first"), "").unwrap();
    fleet.until("kubeadm still runs", |world| world.lines.iter().any(|line| line == "running")).await;
    fs::write(at("second"), "").unwrap();
    assert!(matches!(agent.end().await, Ok(Outcome::Stopped)) && done.exists());
    assert!(fleet.world().reports_of("ready", v1::Outcome::Started).is_empty(), "it started another job");

    must_be_ready(fleet.agent_on(settings, machine.clone()).end().await);
    assert!(fleet.world().reports_of("join", v1::Outcome::Failed).is_empty());
    assert_eq!(machine.joins(), 1);
}

#[tokio::test]
async fn shutdown_waits_for_kubeadm_to_finish() {
    stop_during_join("exit 0").await;
}

#[tokio::test]
async fn join_is_not_reported_as_failed_if_kubeadm_fails_during_agent_shutdown() {
    stop_during_join("kill -TERM $$").await;
    stop_during_join("exit 1").await;
}
