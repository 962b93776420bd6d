//! Checks that a server without its seal key serves no requests and changes nothing, and that only
//! one server can use a data directory.

use std::fs;
use std::net::{SocketAddr, TcpStream};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;

use anyhow::{Context as _, Result};
use muster_state::State;
use muster_tests::raw::{Listener, connect, full_error_text, user};
use muster_tests::secrets::state_of;
use muster_tests::{ClusterFile, MEDIUM_TIMEOUT, Server, eventually};
use serde_json::Value;

/// Returns a stopped server whose fleet has a cluster with secrets.
fn stopped_server() -> Result<Server> {
    let mut server = Server::bootstrap()?;
    ClusterFile::new("prod").pool("cp", "control-plane", "bound", &["cp-1"]).apply(&server)?;
    server.kill()?;
    Ok(server)
}

fn write_key(path: &Path, text: &str) -> Result<()> {
    use std::io::Write as _;
    let mut file = fs::OpenOptions::new().write(true).create(true).truncate(true).mode(0o600).open(path)?;
    Ok(file.write_all(text.as_bytes())?)
}

/// Returns the parts of the state that a missing or wrong key must not change.
///
/// Omits the time and the fields that every start changes: a start is recorded with an event, adds
/// to the state size, and may trigger a consistency check.
fn secrets_of(state: State) -> Result<Value> {
    let mut state = serde_json::to_value(state)?;
    let fields = state.as_object_mut().context("a state is an object")?;
    for changing in ["now_ms", "servers", "events", "last_event", "comparisons", "weight"] {
        fields.remove(changing);
    }
    Ok(state)
}

/// Waits until the server reports that it is sealed (cannot decrypt its secrets), and checks that
/// no listener serves requests.
async fn expect_sealed(server: &mut Server, words: &[&str]) -> Result<()> {
    let body = eventually("a sealed server", MEDIUM_TIMEOUT, || match server.http("/readyz") {
        Ok((503, body)) if body.contains("[-]seal failed") && !body.contains("looking for") => Ok(body),
        other => Err(format!("{other:?}")),
    })?;
    assert!(words.iter().all(|word| body.contains(word)), "{words:?} not in: {body}");
    assert_eq!(server.http("/livez")?.0, 200, "a restart would not unseal it, so it must count as alive");
    assert!(server.http("/metrics")?.1.contains("muster_sealed 1"));
    for listener in Listener::ALL {
        let identity = (listener == Listener::Users).then(|| user(server)).transpose()?;
        // The port may accept a TCP connection, but the server must not respond.
        let attempt =
            tokio::time::timeout(std::time::Duration::from_secs(2), connect(server, listener, identity)).await;
        let served = matches!(attempt, Ok(Ok(_)));
        assert!(!served, "{listener:?} is served");
        if let Ok(Err(error)) = attempt {
            assert!(!full_error_text(&error).contains("certificate"), "it presents a certificate: {error:#}");
        }
    }
    assert_eq!(server.try_wait()?, None, "it gave up; it must wait for its key");
    Ok(())
}

#[tokio::test]
#[ignore = "e2e: slow"]
async fn server_started_with_the_wrong_seal_key_stays_sealed_and_does_not_modify_its_data() -> Result<()> {
    let mut server = stopped_server()?;
    let (before, own) = (secrets_of(state_of(&server.data_dir(), 1).await?)?, fs::read_to_string(server.seal_key())?);
    write_key(&server.seal_key(), &format!("{}\n", "5a".repeat(32)))?;
    server.start()?;
    expect_sealed(&mut server, &[]).await?;
    assert!(!server.log().contains(&"5a".repeat(32)), "the wrong key is in the log");
    server.stop()?;
    assert_eq!(secrets_of(state_of(&server.data_dir(), 1).await?)?, before, "the state was changed");
    assert_eq!(fs::read_to_string(server.seal_key())?, format!("{}\n", "5a".repeat(32)), "the key file was changed");

    write_key(&server.seal_key(), &own)?;
    server.start()?;
    server.wait_ready()?;
    assert_eq!(server.json(&["get", "clusters"])?["items"][0]["spec"]["name"], "prod");
    Ok(())
}

#[tokio::test]
#[ignore = "e2e: slow"]
async fn server_waits_for_a_missing_seal_key_instead_of_generating_a_new_one() -> Result<()> {
    let mut server = stopped_server()?;
    let (before, own) = (secrets_of(state_of(&server.data_dir(), 1).await?)?, fs::read_to_string(server.seal_key())?);
    fs::remove_file(server.seal_key())?;
    server.start()?;
    let path = server.seal_key();
    expect_sealed(&mut server, &[&path.to_string_lossy()]).await?;
    assert!(!server.seal_key().exists(), "an existing fleet got a new seal key");

    // Restoring the key file needs no restart.
    write_key(&server.seal_key(), &own)?;
    server.wait_ready()?;
    assert_eq!(server.json(&["get", "clusters"])?["items"][0]["spec"]["name"], "prod");
    server.stop()?;
    assert_eq!(secrets_of(state_of(&server.data_dir(), 1).await?)?, before, "the state was changed");
    Ok(())
}

#[tokio::test]
#[ignore = "e2e: slow"]
async fn world_readable_seal_key_is_rejected() -> Result<()> {
    use std::os::unix::fs::PermissionsExt as _;
    let mut server = stopped_server()?;
    fs::set_permissions(server.seal_key(), fs::Permissions::from_mode(0o644))?;
    server.start()?;
    let path = server.seal_key();
    expect_sealed(&mut server, &[&path.to_string_lossy()]).await
}

#[test]
fn second_server_on_same_data_directory_exits_with_error() -> Result<()> {
    let mut server = Server::bootstrap()?;
    let mut second = server.with_same_data_dir()?;
    second.start()?;
    assert_eq!(second.wait_for_exit(MEDIUM_TIMEOUT)?, 1, "{}", second.log());
    let (log, directory) = (second.log(), server.data_dir());
    let last = log.lines().last().context("it logged nothing")?;
    assert!(last.contains(&*directory.to_string_lossy()), "the directory is not named: {last}");
    // The first server is unaffected.
    assert_eq!(server.try_wait()?, None);
    server.wait_ready()?;
    let address = SocketAddr::from((server.address(), 9443));
    TcpStream::connect(address)?;
    Ok(())
}

#[test]
fn commands_run_outside_systemd_reject_settings_that_need_a_systemd_credential() -> Result<()> {
    let host = Server::prepared("info")?;
    let (settings, data_dir) = (host.home().join("packaged.toml"), host.home().join("packaged-data"));
    fs::write(&settings, format!("[server]\ndata_dir = {data_dir:?}\n[seal]\nkind = \"credential\"\n"))?;
    let pin = format!("sha256:{}", "0".repeat(64));
    for (command, fix) in [
        (&["server", "run"][..], "Next: start the service, as root: muster server init"),
        (&["server", "join", "https://127.0.0.1:1", "--ca", &pin], "`muster-on-disk`"),
        (&["fleet", "storage", "force-new-cluster"], "`muster-on-disk`"),
    ] {
        let output = host.muster(&[command, &["--config", &settings.to_string_lossy()]].concat())?;
        assert!(output.code != 0 && output.stderr.contains(fix), "{output:?}");
        assert!(!data_dir.exists(), "{command:?} created the data directory");
    }
    Ok(())
}
