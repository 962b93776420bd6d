//! Tests recovery from permanent quorum loss: the surviving server produces a backup and continues
//! as the only voter.

use anyhow::Result;
use muster_tests::{ClusterFile, Fleet, LONG_TIMEOUT, MEDIUM_TIMEOUT, Machine, eventually};

/// Starts 3 servers, joins a machine, then kills 2 of the servers.
fn survivor_of_three() -> Result<(Fleet, Machine)> {
    let mut fleet = Fleet::of(3)?;
    let lines = ClusterFile::new("prod").pool("cp", "control-plane", "bound", &["cp-1"]).apply(&fleet.servers[0])?;
    let mut machine = fleet.servers[0].machine("cp-1")?;
    machine.paste(&lines[0].line, "")?;
    fleet.run_ok(&["wait", "cluster/prod", "--for", "control-planes=1", "--timeout", "2m"])?;
    fleet.settle()?;
    for lost in [1, 2] {
        fleet.servers[lost].kill()?;
    }
    Ok((fleet, machine))
}

#[test]
#[ignore = "e2e: slow"]
fn only_surviving_server_can_be_forced_to_continue_alone_after_quorum_is_lost() -> Result<()> {
    let (mut fleet, machine) = survivor_of_three()?;
    let before = machine.simulated_steps();
    let path = |name: &str| fleet.servers[0].home().join(name).display().to_string();
    let (file, key) = (path("fleet.muster"), path("backup.key"));
    // The first call may arrive before the leader has detected the quorum loss, in which case its
    // outcome is unknown.
    eventually("an error that names the fix", MEDIUM_TIMEOUT, || {
        match fleet.muster(&["fleet", "backup", &file, "--key-file", &key]) {
            Ok(refused) if refused.code == 5 && refused.stderr.contains("muster fleet storage backup") => Ok(()),
            other => Err(format!("{other:?}")),
        }
    })?;
    let runs = fleet.servers[0].storage(&["backup", &file, "--key-file", &key])?;
    assert!(runs.code == 1 && runs.stderr.contains("in use"), "{runs:?}");

    fleet.servers[0].kill()?;
    let saved = fleet.servers[0].storage(&["backup", &file, "--key-file", &key])?;
    assert_eq!(saved.code, 0, "{saved:?}");
    let verified = fleet.run_ok(&["fleet", "backup", "verify", &file, "--key-file", &key])?;
    assert!(verified.contains("and decrypted: 1 clusters, 1 nodes"), "{verified}");

    let output = fleet.servers[0].storage(&["force-new-cluster"])?;
    assert_eq!(output.code, 2, "{output:?}");
    for words in ["server 2 at", "server 3 at", "are lost", "nothing was changed", "force-new-cluster --yes"] {
        assert!(output.stderr.contains(words), "{words}: {}", output.stderr);
    }
    assert_eq!(fleet.servers[0].storage(&["force-new-cluster", "--yes"])?.code, 0);
    fleet.servers[0].start()?;
    fleet.servers[0].wait_ready()?;
    let again = fleet.list()?;
    let states: Vec<_> = again.iter().map(|server| (server["id"].as_str(), server["state"].as_str())).collect();
    assert_eq!(states, [(Some("1"), Some("Leader"))], "{again:?}");
    // The user's and the machine's certificates remain valid.
    fleet.server_token()?;
    eventually("the machine is back", LONG_TIMEOUT, || match fleet.json(&["status"]) {
        Ok(status) if status["connectedAgents"] == 1 => Ok(()),
        other => Err(format!("{other:?}")),
    })?;
    assert_eq!(machine.simulated_steps(), before, "the machine does not repeat its join");

    // The 2 lost servers would form a quorum of the old membership, so they must refuse to run.
    for lost in [1, 2] {
        fleet.servers[lost].start()?;
    }
    for lost in [1, 2] {
        let code = fleet.servers[lost].wait_for_exit(MEDIUM_TIMEOUT)?;
        let log = fleet.servers[lost].log();
        assert!(code != 0 && log.contains("was removed from the fleet"), "{code}: {log}");
    }
    assert_eq!(fleet.list()?.len(), 1);
    Ok(())
}
