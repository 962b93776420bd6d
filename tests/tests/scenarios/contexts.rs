//! Checks that a client context still finds the fleet after servers are added, moved or lost.

use std::fs;
use std::path::Path;

use anyhow::{Context as _, Result};
use muster_tests::{Fleet, Server};

/// Copies the user's configuration directory, as if to another machine. Returns the path of the
/// copied config file.
fn copy_context(server: &Server) -> Result<String> {
    let (from, to) = (server.user_config(), server.home().join("laptop"));
    fs::create_dir_all(&to)?;
    for file in fs::read_dir(from.parent().context("a directory")?)? {
        let file = file?;
        fs::copy(file.path(), to.join(file.file_name()))?;
    }
    Ok(to.join("config.toml").display().to_string())
}

#[test]
#[ignore = "e2e: slow"]
fn cli_context_keeps_working_after_it_is_copied_or_the_server_port_changes() -> Result<()> {
    let mut server = Server::bootstrap()?;
    let config = copy_context(&server)?;
    let text = fs::read_to_string(&config)?;
    assert!(!text.contains(&*server.home().to_string_lossy()), "it points to where it was copied from: {text}");
    assert!(server.muster(&["status", "--config", &config])?.code == 0);
    server.stop()?;

    // Change the port while the server is stopped. The local context must be updated on the very
    // next start.
    let settings = server.settings_file();
    let text = fs::read_to_string(&settings)?;
    fs::write(&settings, text.replace("[log]", "[server.ports]\nusers = 9455\n[log]"))?;
    server.start()?;
    server.wait_ready()?;
    let output = server.muster(&["status"])?;
    assert_eq!(output.code, 0, "{output:?}");
    Ok(())
}

#[test]
#[ignore = "e2e: slow"]
fn cli_context_learns_all_server_addresses_and_fails_over_between_them() -> Result<()> {
    let mut fleet = Fleet::of(3)?;
    let config = copy_context(&fleet.servers[0])?;
    let only_first = format!("learned = [\"https://{}:9445\"]", fleet.servers[0].address());
    forget_all_but(&config, &only_first)?;
    assert_eq!(fleet.muster(&["get", "clusters", "--config", &config])?.code, 0);
    let learned = fs::read_to_string(&config)?;
    for server in &fleet.servers {
        assert!(learned.contains(&server.address().to_string()), "{learned}");
    }
    fleet.servers[0].kill()?;
    let output = fleet.muster(&["get", "servers", "--config", &config])?;
    assert_eq!(output.code, 0, "{output:?}");
    let learned = fs::read_to_string(&config)?;
    let first = learned.lines().find(|line| line.starts_with("learned")).context("a list")?;
    assert!(!first.starts_with(only_first.trim_end_matches(']')), "the stopped server is still tried first: {first}");

    // A context that lists only the dead server gets a hint to use `--server`.
    forget_all_but(&config, &only_first)?;
    let lost = fleet.muster(&["status", "--config", &config])?;
    assert_eq!(lost.code, 5, "{lost:?}");
    assert!(lost.stderr.contains("--server https://HOST:9445"), "{lost:?}");
    Ok(())
}

fn forget_all_but(config: impl AsRef<Path>, learned: &str) -> Result<()> {
    let text = fs::read_to_string(&config)?;
    let line = |line: &str| if line.starts_with("learned") { learned.to_owned() } else { line.to_owned() };
    Ok(fs::write(&config, text.lines().map(|one| line(one) + "\n").collect::<String>())?)
}

#[test]
#[ignore = "e2e: slow"]
fn user_must_select_a_cli_context_after_adding_a_second_one() -> Result<()> {
    let (test, prod) = (Server::bootstrap()?, Server::bootstrap()?);
    let home = test.home().join(".config/muster").display().to_string();
    // `cp -r` would put the second fleet's directory here.
    let (config, second) = (format!("{home}/config.toml"), format!("{home}/ann"));
    test.done(&["user", "add", "ann", "--role", "viewer", "--to", &home])?;
    prod.done(&["user", "add", "ann", "--role", "viewer", "--to", &second])?;
    fs::write(&config, format!("# mine\n{}", fs::read_to_string(&config)?))?;
    let ann = |command: &[&str]| test.muster(&[command, &["--config", &config]].concat());
    let reaches = |server: &Server, options: &[&str]| -> Result<bool> {
        Ok(ann(&[&["status"], options].concat())?.stdout.contains(&server.endpoint()?.pin))
    };
    let unclear = ann(&["status"])?;
    assert!(unclear.code == 3 && unclear.stderr.contains("muster context add"), "{unclear:?}");
    assert_eq!(ann(&["context", "add", "fleet", &second])?.code, 4, "the name is taken by the first context");
    for _ in 0..2 {
        let added = ann(&["context", "add", "prod", &second])?;
        assert_eq!(added.code, 0, "{added:?}");
    }
    fs::remove_dir_all(&second)?;
    let unclear = ann(&["status"])?;
    assert!(unclear.code == 3 && unclear.stderr.contains("muster context use"), "{unclear:?}");
    assert_eq!((ann(&["context", "use", "nope"])?.code, ann(&["context", "use", "prod"])?.code), (4, 0));
    assert!(reaches(&prod, &[])? && reaches(&test, &["--context", "fleet"])?);

    prod.done(&["user", "revoke", "ann", "--yes"])?;
    prod.done(&["user", "add", "ann", "--role", "viewer", "--to", &second])?;
    assert_eq!(ann(&["context", "add", "prod", &second, "--replace"])?.code, 0);
    assert!(reaches(&prod, &[])? && fs::read_to_string(&config)?.contains("# mine\n"));

    let new = format!("--config={}/new/config.toml", test.home().display());
    test.done(&["context", "add", "only", &second, &new])?;
    test.done(&["status", &new])?;
    Ok(())
}
