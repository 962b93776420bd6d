//! Tests the CLI as a new user meets it: first-start hints, node lookup, completion in a real
//! shell, and `--timeout`.

use std::fs;
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use muster_tests::{Fleet, MEDIUM_TIMEOUT, Server, Terminal, binaries, eventually};

/// Allowance for process startup and exit on a busy host.
const SLACK: Duration = Duration::from_secs(4);

/// Returns the completions that bash offers at the end of `line`.
fn bash_completions(server: &Server, line: &str) -> Result<String> {
    let script = r#"muster() { "$MUSTER" "$@"; }
        eval "$(muster completion bash)"
        COMP_LINE=$1 COMP_POINT=${#1} COMP_WORDS=($1) COMP_CWORD=$((${#COMP_WORDS[@]} - 1))
        _muster muster "${COMP_WORDS[-1]}" "${COMP_WORDS[-2]}"
        echo -n "${COMPREPLY[*]}""#;
    let mut bash = Command::new("bash");
    bash.args(["-c", script, "bash", line]).env("MUSTER", &binaries()?.muster);
    let output = bash.env("MUSTER_CONFIG", server.user_config()).output()?;
    ensure!(output.stderr.is_empty(), "{output:?}");
    Ok(String::from_utf8(output.stdout)?)
}

#[test]
#[ignore = "e2e: slow"]
fn new_server_prints_the_next_steps_for_a_first_time_user() -> Result<()> {
    let mut server = Server::bootstrap()?;
    let (log, key) = (server.log(), server.seal_key());
    ensure!(log.contains("Next: leave it running") && log.contains("\n  muster cluster create NAME"), "{log}");
    ensure!(log.contains(&format!("Copy its seal key to a safe place: {}", key.display())), "{log}");
    server.done(&[
        "cluster",
        "create",
        "prod",
        "--endpoint",
        "k8s.prod:6443",
        "--kubernetes",
        "v1.36.2",
        "--key-algorithm",
        "ECDSA-P256",
    ])?;
    let mut machine = server.machine("rack7-3")?;
    machine.run(&server.endpoint()?, None, &[])?;
    let node = eventually("the machine", MEDIUM_TIMEOUT, || {
        server.json(&["describe", "rack7-3"]).map_err(|it| it.to_string())
    })?;
    let (id, serial) = (node["id"].as_str().unwrap_or_default(), node["facts"]["serial"].as_str().unwrap_or_default());
    for name in [&id[..8], serial, &serial.to_lowercase()] {
        ensure!(server.json(&["describe", name])?["id"] == id, "{name}");
    }
    let refused = server.muster(&["node", "deny", serial, "--yes"])?;
    ensure!(refused.code == 4 && refused.stderr.contains("only claims it"), "{refused:?}");

    assert_eq!(bash_completions(&server, "muster describe cluster pr")?, "prod");
    assert_eq!(bash_completions(&server, &format!("muster node approve {}", &id[..2]))?, id);
    assert_eq!(bash_completions(&server, "muster node appr")?, "approve");
    server.pause()?;
    let started_at = Instant::now();
    assert_eq!(bash_completions(&server, "muster describe cluster pr")?, "");
    ensure!(
        started_at.elapsed() < Duration::from_secs(1) + SLACK,
        "an unresponsive server blocks shell completion: {:?}",
        started_at.elapsed()
    );
    server.resume()?;

    server.kill_and_restart()?;
    server.wait_ready()?;
    ensure!(
        server.log().matches("Next: leave it running").count() == 1,
        "a fleet with a cluster prints no first-start hint"
    );
    Ok(())
}

#[test]
fn server_startup_failure_prints_cause_and_fix() -> Result<()> {
    let host = Server::prepared("info")?;
    // Even root cannot create a directory in `/sys`.
    let settings = host.home().join("elsewhere.toml");
    let ports = "enrolment = 0\nnodes = 0\nusers = 0\npeers = 0\nhttp = 0";
    fs::write(
        &settings,
        format!("[server]\nlisten = \"127.0.0.1\"\ndata_dir = \"/sys/muster\"\n[server.ports]\n{ports}\n"),
    )?;
    let output = host.muster(&["server", "run", "--config", &settings.to_string_lossy()])?;
    ensure!(output.code == 1 && output.stderr.contains("cannot create /sys/muster-seal"), "{output:?}");
    ensure!(output.stderr.contains("Next: run it as root"), "{output:?}");
    for command in [&["server", "run"][..], &["fleet", "storage", "force-new-cluster"], &["status"]] {
        let output = host.muster(&[command, &["--config", "/no/such.toml"]].concat())?;
        ensure!(output.code == 3 && output.stderr.contains("/no/such.toml"), "{command:?}: {output:?}");
    }
    ensure!(host.muster(&["server", "run", "--timeout", "1s"])?.code == 2);
    let scoped = host.muster(&["user", "add", "team", "--role=admin", "--to=team", "--cluster=dev"])?;
    ensure!(scoped.code == 2 && scoped.stderr.contains("--cluster"), "{scoped:?}");
    Ok(())
}

#[test]
#[ignore = "e2e: slow"]
fn timeout_flag_limits_total_command_duration() -> Result<()> {
    let mut fleet = Fleet::of(3)?;
    fleet.update_cli_config()?;
    let ends = |fleet: &Fleet, line: &str, seconds: u64| {
        let (limit, started_at) = (format!("--timeout={seconds}s"), Instant::now());
        let output = fleet.muster(&line.split(' ').chain([limit.as_str()]).collect::<Vec<_>>())?;
        ensure!(started_at.elapsed() < Duration::from_secs(seconds) + SLACK, "{line} took {:?}", started_at.elapsed());
        Ok(output)
    };
    for stream in ["get nodes --watch", "events --watch", "dashboard"] {
        let output = ends(&fleet, stream, 2)?;
        ensure!(output.code == 7 && output.stderr.contains("timed out after 2s"), "{stream}: {output:?}");
    }
    // The command blocks on stdin, which never gets input.
    let terminal = Terminal::of(&fleet.servers[0], &["cluster", "ca-pin", "-", "--timeout", "1s"])?;
    terminal.reads(MEDIUM_TIMEOUT, "timed out after 1s")?;

    fleet.servers[0].kill()?;
    fleet.servers[1].pause()?;
    fleet.servers[2].pause()?;
    let output = ends(&fleet, "status", 4)?;
    ensure!(output.code == 5 && output.stderr.contains("no server is available"), "{output:?}");
    let output = ends(&fleet, "doctor", 4)?;
    ensure!(output.code == 3 && output.stdout.contains("PROBLEM"), "there is time left for a diagnosis: {output:?}");
    Ok(())
}
