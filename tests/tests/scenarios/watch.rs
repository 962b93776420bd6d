//! Tests the watch API across a server failover and with a third-party client.

use std::fs;

use anyhow::{Context as _, Result, ensure};
use muster_proto::AdminClient;
use muster_proto::admin::v1::{Kind, WatchRequest, watch_response::Change};
use muster_tests::raw::{self, Listener};
use muster_tests::repository::root;
use muster_tests::runbook::{Action, output_matches, steps};
use muster_tests::{ClusterFile, Fleet, LONG_TIMEOUT, MEDIUM_TIMEOUT, Server, Shell, eventually, eventually_async};

/// Watches clusters from `revision`. Returns the changes before the first `Synced` message, and
/// that message's revision.
async fn clusters(server: &Server, revision: &str) -> Result<(Vec<Change>, String)> {
    let channel = raw::connect(server, Listener::Users, Some(raw::user(server)?)).await?;
    let request = WatchRequest { kinds: vec![Kind::Cluster.into()], revision: revision.into(), ..Default::default() };
    let (mut stream, mut changes) = (AdminClient::new(channel).fleet().watch(request).await?.into_inner(), Vec::new());
    loop {
        match stream.message().await?.and_then(|message| message.change).context("the watch has ended")? {
            Change::Synced(synced) => return Ok((changes, synced.revision)),
            change => changes.push(change),
        }
    }
}

#[test]
#[ignore = "e2e: slow"]
fn watch_that_reconnects_to_another_server_reports_the_deletion_that_it_missed() -> Result<()> {
    let (mut fleet, runtime) = (Fleet::of(3)?, tokio::runtime::Runtime::new()?);
    ClusterFile::new("prod").pool("worker", "worker", "token", &[]).apply(&fleet.servers[0])?;
    let (list, revision) = runtime.block_on(clusters(&fleet.servers[0], ""))?;
    let [Change::Reset(_), Change::Put(prod)] = &list[..] else { anyhow::bail!("{list:?}") };
    fleet.update_cli_config()?;
    let shell = Shell::at(fleet.servers[0].home());
    let log = fleet.servers[0].home().join("watch.log");
    let line = format!("exec muster get clusters -w -o name --config {}", fleet.user_config().display());
    let _watching = shell.spawn_line(&line, &log)?;
    wait_for_lines(&log, &["cluster/prod".into()])?;

    fleet.servers[0].kill()?;
    eventually("a deletion", MEDIUM_TIMEOUT, || {
        fleet.run_ok(&["cluster", "delete", "prod", "--yes"]).map_err(|error| format!("{error:#}"))
    })?;
    let received = runtime.block_on(eventually_async("a server that has applied it", MEDIUM_TIMEOUT, async || {
        let (received, _) = clusters(&fleet.servers[1], &revision).await.map_err(|error| format!("{error:#}"))?;
        if matches!(received[..], [Change::Put(_)] | []) { Err(format!("{received:?}")) } else { Ok(received) }
    }))?;
    ensure!(matches!(&received[..], [Change::Removed(gone)] if gone.id == prod.id), "{received:?}");
    wait_for_lines(&log, &["cluster/prod is no longer in this list".into()])
}

fn wait_for_lines(log: &std::path::Path, lines: &[String]) -> Result<()> {
    eventually(&format!("{lines:?}"), LONG_TIMEOUT, || {
        let text = fs::read_to_string(log).unwrap_or_default();
        if output_matches(&text, lines) { Ok(()) } else { Err(text) }
    })
}

#[test]
#[ignore = "e2e: needs grpcurl and jq"]
fn documented_grpcurl_watch_commands_work() -> Result<()> {
    let here = tempfile::tempdir()?;
    let shell = Shell::at(here.path());
    let has_tools = shell.run_line("command -v grpcurl && command -v jq")?.code == 0;
    ensure!(has_tools, "grpcurl or jq is not installed; run this test with `tests/run`");
    let server = Server::bootstrap()?;
    let lines = ClusterFile::new("prod").pool("cp", "control-plane", "bound", &["cp-1"]).apply(&server)?;
    let mut machine = server.machine("cp-1")?;
    machine.paste(&lines[0].line, "")?;
    fs::create_dir(here.path().join(".config"))?;
    let settings = here.path().join(".config/muster").display().to_string();
    server.done(&["user", "add", "you", "--role", "admin", "--to", &settings])?;

    let (mut script, mut expected) = (String::new(), Vec::new());
    for step in steps(&fs::read_to_string(root().join("docs/reference/api.md"))?)? {
        if let Action::Command { text, expected_output, .. } = step.does {
            script += &format!("{text}\n");
            expected.extend(expected_output);
        }
    }
    let log = here.path().join("log");
    let _following = shell.spawn_line(&script, &log)?;
    // Wait for all lines except the last, which reports the removal.
    wait_for_lines(&log, &expected[..expected.len() - 1])?;
    server.done(&["node", "remove", "cp-1", "--forget", "--force", "--yes"])?;
    wait_for_lines(&log, &expected)?;
    let all = fs::read_to_string(&log)?;
    ensure!(all.matches(r#"{"reset":"#).count() == 1, "the second watch did not resume from its revision: {all}");
    Ok(())
}
